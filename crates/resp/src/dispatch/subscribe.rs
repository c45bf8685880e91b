//! Executes subscribes, unsubscribes and `RESET`. Their replies wait until the other nodes have
//! confirmed the change.
//!
//! Only rights, quotas and the limits on subscriptions cause errors, because an error ends the
//! subscriber of many clients. No client can publish to a name above `limits.topic`, so the node
//! acknowledges it without an effect.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::OptionFuture;
use waxwing_base::types::topic::BadTopic;
use waxwing_base::types::{Pattern, Topic};
use waxwing_broker::{
    BrokerError, DisconnectReason, ParsedNames, Refusal, RequestKind, Unsubscribed,
};
use waxwing_pubsub::Resp;
use waxwing_runtime::log;
use waxwing_runtime::supervise::LogLimit;

use super::{Changes, CommandBatch, Group, error_text};
use crate::connection::{ClientSession, Connection};
use crate::frame::Command;
use crate::node_context::NodeContext;
use crate::print::Printer;
use crate::session::Kind;

/// The log and `waxwing why` show this many bytes of a long name.
const SHOWN_LEN: usize = 64;
static LONG_NAME_LOG: LogLimit = LogLimit::new(Duration::from_secs(60));

impl CommandBatch<'_> {
    /// Parses the names of a command, except those above this length.
    fn names(&self, kind: Kind, command: Command<'_>, len_max: usize) -> ParsedNames {
        let namespace = self.namespace(kind == Kind::Sharded);
        let hasher = self.connection.shared.deps.router.hasher();
        let mut names = ParsedNames::default();
        for name in command.from(1).filter(|name| name.len() <= len_max) {
            match kind {
                Kind::Pattern => names.patterns.push(Pattern::binary(namespace, name, len_max)),
                _ => names.topics.push(hasher.binary_topic(namespace, name, len_max)),
            }
        }
        names
    }

    /// Counts, records and logs a subscription without an effect, and acknowledges it.
    #[cold]
    fn subscribe_long(&mut self, kind: Kind, name: &[u8]) {
        let auth = self.connection.client.as_ref().map(|client| client.attachment.auth());
        if let Some(Err(error)) = auth.map(|auth| auth.may_subscribe_any()) {
            return Printer::new(&mut self.replies, Resp::Two).error(&error_text(&error));
        }
        let (len, max) = (name.len(), self.limits.topic);
        let error = BrokerError::from(BadTopic::TooLong { len, max });
        error.count();
        let start = String::from_utf8_lossy(&name[..len.min(SHOWN_LEN)]);
        if let Some(client) = &self.connection.client {
            client.attachment.note_refusal(&Refusal::of(RequestKind::Join, &start, &error));
        }
        if LONG_NAME_LOG.allows(self.now) {
            log::warn!(
                ?start, len, namespace = %self.namespace(false),
                "a Redis client has subscribed to a name above limits.topic, and receives nothing for it"
            );
        }
        self.connection.session.subscribed_long(kind, name, &mut self.replies);
    }

    pub(super) async fn subscribe(
        &mut self,
        kind: Kind,
        command: Command<'_>,
    ) -> Result<(), DisconnectReason> {
        self.send_earlier_replies().await?;
        let Some(client) = &self.connection.client else { return Ok(()) };
        let len_max = self.limits.topic;
        let pending = client.attachment.subscribe_all(self.names(kind, command, len_max)).await;
        let pending = match pending {
            Ok(pending) => pending,
            Err(error) => {
                self.reply_error(&error);
                return Ok(());
            }
        };
        let Connection { shared, entry, session, .. } = &*self.connection;
        if kind == Kind::Sharded {
            shared.slot_subscribers.add(entry, session.attributes().name(), command);
        } else {
            shared.sentinel.switches.add(entry.id, self.namespace(false), command);
        }
        let mut results = pending.results.iter();
        for name in command.from(1) {
            match (name.len() <= len_max).then(|| results.next()).flatten() {
                Some(Ok(is_new)) => {
                    self.connection.session.subscribed(kind, name, *is_new, &mut self.replies);
                }
                Some(Err(error)) => {
                    Printer::new(&mut self.replies, Resp::Two).error(&error_text(error));
                }
                None => self.subscribe_long(kind, name),
            }
        }
        self.change(|changes| match &mut changes.subscribes {
            Some(before) => before.join(pending),
            none => *none = Some(pending),
        });
        Ok(())
    }

    /// Replies before a group don't have to wait for the other nodes.
    async fn send_earlier_replies(&mut self) -> Result<(), DisconnectReason> {
        if self.connection.session.is_in_exec {
            // Messages must not come between the elements of the reply to `EXEC`.
            self.hold_messages();
        } else if matches!(self.group, Group::None) {
            self.flush().await?;
            self.release_messages();
        }
        Ok(())
    }

    fn change(&mut self, add: impl FnOnce(&mut Changes)) {
        let mut changes = match std::mem::replace(&mut self.group, Group::None) {
            Group::Changes(changes) => changes,
            Group::None | Group::Publishes(_) => Changes::default(),
        };
        add(&mut changes);
        self.group = Group::Changes(changes);
    }

    /// Waits until the other nodes know the changes.
    pub(super) async fn confirm(&mut self, changes: Changes) -> Result<(), DisconnectReason> {
        let Some(client) = &self.connection.client else { return Ok(()) };
        let uncounted = OptionFuture::from(changes.ended.map(|it| client.attachment.uncounted(it)));
        let confirmed = changes.subscribes.map(|pending| client.attachment.confirmed(pending));
        let both = futures_util::future::join(OptionFuture::from(confirmed), uncounted);
        if let (Some((pending, confirmed)), _) = self.connection.wait(both).await?
            && let Some(client) = &self.connection.client
        {
            let answer = Bytes::from(std::mem::take(&mut self.replies));
            let subscriptions = client.attachment.acknowledge(pending, &confirmed, answer);
            self.note_acknowledged(subscriptions);
        }
        Ok(())
    }

    pub(super) async fn unsubscribe(
        &mut self,
        kind: Kind,
        command: Command<'_>,
    ) -> Result<(), DisconnectReason> {
        self.send_earlier_replies().await?;
        let Some(client) = &self.connection.client else { return Ok(()) };
        if let Err(error) = client.attachment.check_unsubscribe() {
            self.reply_error(&error);
            return Ok(());
        }
        // The limit may have fallen since the subscribe, so the broker receives all names.
        let (names, long) = match command.len() {
            1 => (all_of(client, kind), self.connection.session.long_names(kind)),
            _ => (self.names(kind, command, usize::MAX), Vec::new()),
        };
        let mut steps = names.into_steps();
        let session = &mut self.connection.session;
        if steps.is_done() && long.is_empty() {
            session.unsubscribed(kind, None, false, &mut self.replies);
        }
        for name in long {
            let was_subscribed = session.remove_long(kind, &name);
            session.unsubscribed(kind, Some(&name), was_subscribed, &mut self.replies);
        }
        while let Some(names) = steps.next() {
            self.unsubscribe_step(kind, &names).await?;
            if !steps.is_done() {
                self.connection.wait(tokio::task::yield_now()).await?;
            }
        }
        Ok(())
    }

    /// Ends these subscriptions, and adds their acknowledgements to the replies.
    async fn unsubscribe_step(
        &mut self,
        kind: Kind,
        names: &ParsedNames,
    ) -> Result<(), DisconnectReason> {
        let Some(client) = &self.connection.client else { return Ok(()) };
        let Unsubscribed { results, version } = client.attachment.unsubscribe_step(names);
        let has_subscribes = matches!(&self.group, Group::Changes(it) if it.subscribes.is_some());
        if !has_subscribes {
            self.release_arrived();
        } else if client.attachment.mailbox().holds_messages() {
            // They belong between the acknowledgements of the subscribes and this one.
            self.finish_group().await?;
            self.release_arrived();
        }
        let topics = names.topics.iter().flatten().map(Topic::name);
        let patterns = names.patterns.iter().flatten().map(|one| &*one.glob);
        let session = &mut self.connection.session;
        for (name, result) in topics.chain(patterns).zip(&results) {
            let (had_effect, was_long) =
                (matches!(result, Ok(true)), session.remove_long(kind, name));
            if had_effect && was_long {
                // The limit has changed between two subscribes, so the name was counted twice.
                session.unsubscribed(kind, Some(name), true, &mut Vec::new());
            }
            session.unsubscribed(kind, Some(name), had_effect || was_long, &mut self.replies);
        }
        if version.is_some() {
            // Versions increase, so waiting for the last one covers the earlier ones.
            self.change(|changes| changes.ended = version);
        }
        Ok(())
    }

    /// Ends all subscriptions, and resets the client's state.
    pub(super) async fn reset(&mut self) -> Result<(), DisconnectReason> {
        self.flush().await?;
        self.release_messages();
        if let Some(client) = &self.connection.client {
            match client.attachment.unsubscribe_all().await {
                Ok(ended) => {
                    self.release_arrived();
                    self.confirm(Changes { subscribes: None, ended }).await?;
                }
                Err(error) => {
                    self.reply_error(&error);
                    return Ok(());
                }
            }
        }
        let Connection { session, shared, entry, client, .. } = &mut *self.connection;
        let resp = session.resp();
        let context = NodeContext::of(shared, entry, client.as_deref());
        let mut reply = Vec::new();
        session.finish_reset(&context, &mut reply);
        if resp != Resp::Two {
            let replies = std::mem::take(&mut self.replies);
            self.connection.send(replies);
            self.connection.flush_protocol();
        }
        self.replies.extend_from_slice(&reply);
        Ok(())
    }
}

fn all_of(client: &ClientSession, kind: Kind) -> ParsedNames {
    let ParsedNames { mut topics, mut patterns, since } = client.attachment.subscribed_names();
    match kind {
        Kind::Pattern => topics.clear(),
        Kind::Channel | Kind::Sharded => {
            let sharded = kind == Kind::Sharded;
            topics
                .retain(|topic| matches!(topic, Ok(it) if it.namespace().is_sharded() == sharded));
            patterns.clear();
        }
    }
    ParsedNames { topics, patterns, since }
}
