//! Executes the commands of a client in order. Consecutive publishes to one channel become one
//! batch. Consecutive subscribes and unsubscribes wait for the other nodes together.

mod client;
mod introspection;
mod order;
mod publish;
mod script;
mod subscribe;
mod transaction;

use std::sync::Arc;

use waxwing_base::types::topic::BadTopic;
use waxwing_base::types::{Namespace, Time, Topic};
use waxwing_broker::{AuthContext, BrokerError, DisconnectReason, PendingSubscribe};
use waxwing_config::Limits;
use waxwing_pubsub::Resp;
use waxwing_runtime::metrics::names;

use super::command::Verb;
use super::connection::{Connection, limits_of};
use super::frame::{Arguments, Command, FrameLimits, Parsed};
use super::input::Input;
use super::node_context::NodeContext;
use super::print::Printer;
use super::session::{Action, ServerContext as _, Transaction};
use crate::command::Unsupported;
use crate::frame::FrameError;
use order::HeldMessages;
use publish::{Publish, Run};

/// Replies are sent when they have this size, or when all commands are executed.
const REPLIES_BYTES_MAX: usize = 64 << 10;

/// Size limit of a subscribe or an unsubscribe. Redis disconnects a client whose acknowledgements
/// are larger.
const CHANGE_BYTES_MAX: usize = 32 << 20;

/// Consecutive commands that are executed together.
#[derive(Debug)]
enum Group {
    None,
    Publishes(Run),
    Changes(Changes),
}

/// Subscribes and unsubscribes. `CommandBatch::replies` holds their acknowledgements, and nothing
/// else, until the other nodes have confirmed all of them.
#[derive(Debug, Default)]
struct Changes {
    subscribes: Option<PendingSubscribe>,
    /// The version of this node's interest without the ended subscriptions.
    ended: Option<u64>,
}

impl Group {
    /// Whether a command belongs to this group, so that both wait together.
    fn is_joined_by(&self, verb: Option<Verb>, command: Command<'_>) -> bool {
        is_change(verb, command) && matches!(self, Self::Changes(_))
    }
}

/// Whether the command subscribes or unsubscribes.
fn is_change(verb: Option<Verb>, command: Command<'_>) -> bool {
    match verb {
        Some(Verb::Subscribe | Verb::Psubscribe | Verb::Ssubscribe) => command.len() > 1,
        Some(Verb::Unsubscribe | Verb::Punsubscribe | Verb::Sunsubscribe) => true,
        _ => false,
    }
}

/// The commands of one read.
struct CommandBatch<'a> {
    connection: &'a mut Connection,
    group: Group,
    replies: Vec<u8>,
    /// Present if messages wait for answers to these commands.
    held: Option<Box<HeldMessages>>,
    limits: Arc<Limits>,
    now: Time,
}

impl Connection {
    /// Executes the complete commands in `input`.
    pub(super) async fn dispatch(&mut self, input: &mut Input) -> Result<(), DisconnectReason> {
        let limits = match &self.client {
            Some(client) => client.attachment.limits(),
            None => self.shared.deps.limits.get(),
        };
        let now = self.shared.deps.clock.now();
        let mut batch = CommandBatch {
            connection: self,
            group: Group::None,
            replies: Vec::new(),
            held: None,
            limits,
            now,
        };
        let processed = batch.process_all(input).await;
        let finished = match processed {
            Ok(()) => batch.finish_group().await,
            Err(reason) => Err(reason),
        };
        let CommandBatch { replies, held, .. } = batch;
        let has_room = self.send(replies);
        self.update_activity(now);
        finished?;
        let Some(client) = &mut self.client else { return Ok(()) };
        if let Some(held) = held {
            held.release(&client.attachment);
        }
        if let Some(pace) = client.attachment.pace() {
            self.wait(pace).await?;
        } else if !has_room {
            let room = client.attachment.room();
            self.wait(room).await?;
        }
        Ok(())
    }
}

impl CommandBatch<'_> {
    async fn process_all(&mut self, input: &mut Input) -> Result<(), DisconnectReason> {
        if !Self::continue_skipping(input)? {
            return Ok(());
        }
        let mut arguments = Arguments::default();
        loop {
            self.add_repeated(input);
            let is_unauthenticated = self.connection.session.is_unauthenticated();
            let (limits, bytes_max) = limits_of(is_unauthenticated, &self.limits);
            let unread = input.unread();
            if unread.is_empty() {
                return Ok(());
            }
            let bytes = match arguments.parse(unread, &limits) {
                Ok(Parsed::Command(bytes)) if bytes <= bytes_max => bytes,
                Ok(Parsed::Partial(bytes)) if bytes <= bytes_max => return Ok(()),
                Ok(_) if !is_unauthenticated && is_large_change(&arguments, unread) => {
                    match arguments.parse(unread, &FrameLimits::new(CHANGE_BYTES_MAX)) {
                        Ok(Parsed::Command(bytes)) if bytes <= CHANGE_BYTES_MAX => bytes,
                        Ok(Parsed::Partial(bytes)) if bytes <= CHANGE_BYTES_MAX => return Ok(()),
                        Ok(_) => {
                            let limit = CHANGE_BYTES_MAX >> 20;
                            let text =
                                format!("the names exceed {limit} MiB; send several commands");
                            return self.fail(text).await;
                        }
                        Err(error) => return self.fail(error.to_string()).await,
                    }
                }
                Ok(Parsed::TooLong(size)) => {
                    let error = BrokerError::PayloadTooLarge { size, max: self.limits.payload };
                    error.count();
                    if self.refuse_large(input, &arguments, &error_text(&error)).await? {
                        continue;
                    }
                    return Ok(());
                }
                Ok(Parsed::Command(_) | Parsed::Partial(_)) => {
                    metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "frame").increment(1);
                    if is_unauthenticated || !unread.starts_with(b"*") {
                        return self.fail("too big a command".to_owned()).await;
                    }
                    let error = format!(
                        "ERR a command is larger than the limit of {bytes_max} bytes; \
                         send several commands, or raise limits.frame"
                    );
                    if self.refuse_large(input, &arguments, &error).await? {
                        continue;
                    }
                    return Ok(());
                }
                Err(error) => return self.fail(error.to_string()).await,
            };
            let command = arguments.command(unread);
            if command.len() > 0 {
                let verb = Verb::of(command.get(0));
                let bytes_after = unread.len() - bytes;
                // Joining a run has no await, so it is faster than `process`.
                if !self.joins_run(verb, command, bytes_after)
                    && let Some(transaction) = self.process(verb, command, bytes_after).await?
                {
                    // Boxed, because few clients have transactions.
                    Box::pin(self.exec(&transaction)).await?;
                }
            }
            input.consume(bytes);
            if self.replies.len() >= REPLIES_BYTES_MAX {
                self.finish_group().await?;
                self.flush().await?;
            }
        }
    }

    /// Replies with a protocol error and ends the connection. The rest of the input is ignored.
    async fn fail(&mut self, why: String) -> Result<(), DisconnectReason> {
        self.finish_group().await?;
        Printer::new(&mut self.replies, Resp::Two).error(&format!("ERR Protocol error: {why}"));
        Err(DisconnectReason::Malformed(why))
    }

    /// Sends the replies, and waits until there is room for more.
    async fn flush(&mut self) -> Result<(), DisconnectReason> {
        let replies = std::mem::take(&mut self.replies);
        if !self.connection.send(replies)
            && let Some(client) = &self.connection.client
        {
            let room = client.attachment.room();
            self.connection.wait(room).await?;
        }
        Ok(())
    }

    /// Executes a command. `bytes_after` is the number of unread bytes after it. If the command is
    /// an `EXEC`, returns the transaction, which the caller has to execute.
    async fn process(
        &mut self,
        verb: Option<Verb>,
        command: Command<'_>,
        bytes_after: usize,
    ) -> Result<Option<Box<Transaction>>, DisconnectReason> {
        if let Some(publish) = Publish::of(verb, command)
            && self.connection.session.may_publish()
        {
            let wants_reply = self.connection.session.begin();
            self.publish(publish, wants_reply, bytes_after).await?;
            return Ok(None);
        }
        // Subscribes and unsubscribes wait together. Any other command waits for them.
        let action = {
            if !self.group.is_joined_by(verb, command) {
                self.finish_group().await?;
            }
            let Connection { session, shared, entry, client, .. } = &mut *self.connection;
            let before = (session.resp(), self.replies.len());
            let context = NodeContext::of(shared, entry, client.as_deref());
            let action = session.handle(verb, command, &context, &mut self.replies);
            if session.resp() != before.0 {
                // Earlier replies and messages still use the old protocol version.
                let reply = self.replies.split_off(before.1);
                self.flush().await?;
                self.connection.flush_protocol();
                self.replies = reply;
            }
            action
        };
        if let Some(error) = self.missing_right(&action) {
            self.reply_error(&error);
            return Ok(None);
        }
        match action {
            Action::Done => {}
            Action::OpenSession(auth) => Box::pin(self.open_session(auth)).await?,
            Action::Quit => {
                return Err(DisconnectReason::Bye);
            }
            Action::Publish { sharded } => {
                let wants_reply = self.connection.session.wants_reply();
                self.publish(Publish::new(sharded, command), wants_reply, bytes_after).await?
            }
            Action::Script(call) => Box::pin(self.run_script(call, command)).await?,
            Action::Queue(call) => self.queue(verb, call, command),
            Action::Exec(transaction) => return Ok(Some(transaction)),
            Action::Subscribe(kind) => Box::pin(self.subscribe(kind, command)).await?,
            Action::Unsubscribe(kind) => Box::pin(self.unsubscribe(kind, command)).await?,
            Action::Reset => Box::pin(self.reset()).await?,
            Action::Channels { sharded } => Box::pin(self.channels(sharded, command)).await?,
            Action::Subscribers { sharded } => self.subscribers(sharded, command).await?,
            Action::Patterns => self.patterns().await?,
            Action::ClientInfo => self.client_info(),
            Action::ClientList(filter) => self.client_list(&filter),
            Action::ClientKill(request) => Box::pin(self.client_kill(request)).await?,
        }
        Ok(None)
    }

    fn reply(&mut self, reply: impl FnOnce(&mut Printer<'_>)) {
        self.connection.session.reply(&mut self.replies, reply);
    }

    fn reply_error(&mut self, error: &BrokerError) {
        let text = error_text(error);
        self.connection.session.reply_error(&mut self.replies, &text);
    }

    async fn open_session(&mut self, auth: AuthContext) -> Result<(), DisconnectReason> {
        if let Err(reason) = self.connection.open_session(auth).await {
            // Drop the success reply. The client gets only the error.
            self.replies.clear();
            return Err(reason);
        }
        Ok(())
    }

    /// Executes the current group.
    async fn finish_group(&mut self) -> Result<(), DisconnectReason> {
        match std::mem::replace(&mut self.group, Group::None) {
            Group::None => Ok(()),
            Group::Publishes(run) => {
                self.publish_run(run).await?;
                self.send_own_messages().await
            }
            // Boxed, because each read allocates and copies this future.
            Group::Changes(changes) => Box::pin(self.confirm(changes)).await,
        }
    }

    /// The client's namespace. Without a session it is the default one, which such a client can't
    /// use.
    fn namespace(&self, sharded: bool) -> &Namespace {
        let Connection { client, shared, .. } = &*self.connection;
        let default = if sharded { &shared.sharded } else { &shared.channels };
        client.as_ref().map_or(default, |client| client.namespace(sharded))
    }

    fn topic(&self, sharded: bool, name: &[u8]) -> Result<Topic, BadTopic> {
        let shared = &self.connection.shared;
        let namespace = self.namespace(sharded);
        shared.deps.router.hasher().binary_topic(namespace, name, self.limits.topic)
    }
}

/// Whether the beginning of a command above the usual limits is that of a subscribe or unsubscribe.
#[cold]
fn is_large_change(arguments: &Arguments, unread: &[u8]) -> bool {
    use Verb::{Psubscribe, Punsubscribe, Ssubscribe, Subscribe, Sunsubscribe, Unsubscribe};
    let verb = Verb::of(arguments.command(unread).get(0));
    matches!(
        verb,
        Some(Subscribe | Psubscribe | Ssubscribe | Unsubscribe | Punsubscribe | Sunsubscribe)
    )
}

fn error_text(error: &BrokerError) -> String {
    let kind = match error {
        BrokerError::Auth(_) => "NOAUTH",
        BrokerError::Forbidden(_)
        | BrokerError::OtherNamespace
        | BrokerError::Removed
        | BrokerError::TopicOff
        | BrokerError::HandlerOnly => "NOPERM",
        _ => "ERR",
    };
    match error.hint() {
        "" => format!("{kind} {error}"),
        hint => format!("{kind} {error}; {hint}"),
    }
}

impl CommandBatch<'_> {
    /// Replies with the error, and skips the first command in the input. `arguments` has those that
    /// came before the limit. Returns false if more of the command has to arrive.
    async fn refuse_large(
        &mut self,
        input: &mut Input,
        arguments: &Arguments,
        error: &str,
    ) -> Result<bool, DisconnectReason> {
        self.finish_group().await?;
        let command = arguments.command(input.unread());
        let name = command.get(0);
        // The node would refuse a data command of any size.
        let unsupported = Unsupported::of(name).map(|unsupported| {
            let Connection { shared, entry, client, .. } = &*self.connection;
            let context = NodeContext::of(shared, entry, client.as_deref());
            context.note_unsupported(unsupported.name, command);
            unsupported.error(command)
        });
        let session = &mut self.connection.session;
        session.begin();
        session.refuse(Verb::of(name), unsupported.as_deref().unwrap_or(error), &mut self.replies);
        input.skip_command().map_err(malformed)
    }

    /// Skips more of a command that `refuse_large` has refused. Returns true if it has none left.
    fn continue_skipping(input: &mut Input) -> Result<bool, DisconnectReason> {
        input.continue_skipping().map_err(malformed)
    }
}

/// The client already has a reply, so the connection ends without another one.
fn malformed(error: FrameError) -> DisconnectReason {
    DisconnectReason::Malformed(error.to_string())
}
