//! Executes subscribes, unsubscribes and `RESET`. Their replies wait until the other nodes have
//! confirmed the change.

use bytes::Bytes;
use futures_util::future::OptionFuture;
use waxwing_base::types::topic::BadTopic;
use waxwing_base::types::{Pattern, Topic};
use waxwing_broker::{BrokerError, DisconnectReason, ParsedNames, Unsubscribed};
use waxwing_pubsub::Resp;

use super::{Changes, CommandBatch, Group, error_text};
use crate::connection::{ClientSession, Connection};
use crate::frame::Command;
use crate::node_context::NodeContext;
use crate::print::Printer;
use crate::session::Kind;

impl CommandBatch<'_> {
    fn pattern(&self, glob: &[u8]) -> Result<Pattern, BadTopic> {
        Pattern::binary(self.namespace(false), glob, self.limits.topic)
    }

    /// Parses all names of a command. Fails if one is invalid, before anything has changed.
    fn names(&self, kind: Kind, command: Command<'_>) -> Result<ParsedNames, BrokerError> {
        let mut names = ParsedNames::default();
        for name in command.from(1) {
            match kind {
                Kind::Pattern => names.patterns.push(Ok(self.pattern(name)?)),
                Kind::Channel => names.topics.push(Ok(self.topic(false, name)?)),
                Kind::Sharded => names.topics.push(Ok(self.topic(true, name)?)),
            }
        }
        Ok(names)
    }

    pub(super) async fn subscribe(
        &mut self,
        kind: Kind,
        command: Command<'_>,
    ) -> Result<(), DisconnectReason> {
        self.send_earlier_replies().await?;
        let Some(client) = &self.connection.client else { return Ok(()) };
        let names = self.names(kind, command).inspect_err(BrokerError::count);
        let pending = match names {
            Ok(names) => client.attachment.subscribe_all(names).await,
            Err(error) => Err(error),
        };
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
            shared.switches.add(entry.id, self.namespace(false), command);
        }
        for (name, result) in command.from(1).zip(&pending.results) {
            match result {
                Ok(is_new) => {
                    self.connection.session.subscribed(kind, name, *is_new, &mut self.replies);
                }
                Err(error) => Printer::new(&mut self.replies, Resp::Two).error(&error_text(error)),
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
        if matches!(self.group, Group::None) {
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
        let named = command.len() > 1;
        let names = if named { self.names(kind, command) } else { Ok(all_of(client, kind)) };
        let checked = names.and_then(|names| {
            client.attachment.check_unsubscribe()?;
            Ok(names)
        });
        let mut steps = match checked {
            Ok(names) => names.into_steps(),
            Err(error) => {
                self.reply_error(&error);
                return Ok(());
            }
        };
        if steps.is_done() {
            self.connection.session.unsubscribed(kind, None, false, &mut self.replies);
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
            let was_subscribed = matches!(result, Ok(true));
            session.unsubscribed(kind, Some(name), was_subscribed, &mut self.replies);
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
