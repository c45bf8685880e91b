//! Executes `PUBLISH` and `SPUBLISH`. Consecutive publishes to one channel become one batch.

mod repeated;

use std::pin::pin;

use waxwing_broker::{BrokerError, DisconnectReason, PublishOptions, RateDecision};
use waxwing_config::Limits;
use waxwing_pubsub::resp::{RespMessagesBuilder, put_decimal};
use waxwing_pubsub::{Messages, Resp};
use waxwing_router::Confirm;

use super::{CommandBatch, Group, error_text};
use crate::command::Verb;
use crate::frame::Command;
use crate::input::Input;
use crate::print::Printer;
use crate::session::Session;

#[derive(Clone, Copy)]
pub(super) struct Publish<'a> {
    sharded: bool,
    /// The command's bytes up to the end of its channel.
    beginning: &'a [u8],
    channel: &'a [u8],
    payload: &'a [u8],
}

impl<'a> Publish<'a> {
    /// Returns `None` unless the command is a publish with the right number of arguments.
    #[inline]
    pub(super) fn of(verb: Option<Verb>, command: Command<'a>) -> Option<Self> {
        let sharded = match verb {
            Some(Verb::Publish) => false,
            Some(Verb::Spublish) => true,
            _ => return None,
        };
        (command.len() == 3).then(|| Self::new(sharded, command))
    }

    pub(super) fn new(sharded: bool, command: Command<'a>) -> Self {
        let (channel, payload) = (command.get(1), command.get(2));
        Self { sharded, beginning: command.up_to(1), channel, payload }
    }
}

/// Consecutive publishes to one channel.
#[derive(Debug)]
pub(super) struct Run {
    sharded: bool,
    /// The first command up to its channel. Most later commands start with the same bytes.
    beginning: Vec<u8>,
    /// Start of the channel in `beginning`.
    channel_at: usize,
    messages: RespMessagesBuilder,
    /// Number of publishes that need a reply.
    replies: usize,
}

impl Run {
    fn new(publish: Publish<'_>, wants_reply: bool) -> Self {
        let Publish { sharded, beginning, channel, payload } = publish;
        Self {
            sharded,
            beginning: beginning.to_vec(),
            channel_at: beginning.len() - channel.len(),
            messages: RespMessagesBuilder::new(sharded, channel, payload),
            replies: usize::from(wants_reply),
        }
    }

    fn channel(&self) -> &[u8] {
        &self.beginning[self.channel_at..]
    }

    #[inline]
    fn takes(&self, publish: Publish<'_>) -> bool {
        self.sharded == publish.sharded && self.channel() == publish.channel
    }

    /// Adds a publish if it has the same channel. Returns false and does nothing for any other
    /// command.
    #[inline]
    fn try_add(
        &mut self,
        verb: Option<Verb>,
        command: Command<'_>,
        bytes_after: usize,
        limits: &Limits,
        session: &mut Session,
    ) -> bool {
        let Some(publish) = Publish::of(verb, command) else { return false };
        let joins =
            self.takes(publish) && publish.payload.len() <= limits.payload && session.may_publish();
        if joins {
            let wants_reply = session.begin();
            self.add(publish.payload, wants_reply, bytes_after);
        }
        joins
    }

    /// Adds a publish. `bytes_after` is the number of unread bytes after this command, which may
    /// all belong to this run.
    #[inline]
    fn add(&mut self, payload: &[u8], wants_reply: bool, bytes_after: usize) {
        // A message has the size of its command, unless the command is inline. Then it is larger.
        self.messages.push(payload, bytes_after);
        self.replies += usize::from(wants_reply);
    }
}

impl CommandBatch<'_> {
    /// Adds a publish to the current run, or starts a run with it.
    pub(super) async fn publish(
        &mut self,
        publish: Publish<'_>,
        wants_reply: bool,
        bytes_after: usize,
    ) -> Result<(), DisconnectReason> {
        let size = publish.payload.len();
        // A payload that is longer than `limits.topic` as well does not get here: `refuse_large`
        // has refused it.
        if size > self.limits.payload {
            self.finish_group().await?;
            let error = BrokerError::PayloadTooLarge { size, max: self.limits.payload };
            error.count();
            if wants_reply {
                Printer::new(&mut self.replies, Resp::Two).error(&error_text(&error));
            }
            return Ok(());
        }
        if let Group::Publishes(run) = &mut self.group
            && run.takes(publish)
        {
            run.add(publish.payload, wants_reply, bytes_after);
            return Ok(());
        }
        self.finish_group().await?;
        self.group = Group::Publishes(Run::new(publish, wants_reply));
        Ok(())
    }

    /// Adds the next commands to the current run for as long as they start like its first one. This
    /// is the fast path of busy publishers.
    #[inline]
    pub(super) fn add_repeated(&mut self, input: &mut Input) {
        if let Group::Publishes(run) = &mut self.group {
            let session = &mut self.connection.session;
            let bytes = run.add_repeated(input.unread(), &self.limits, session);
            input.consume(bytes);
        }
    }

    /// Adds a publish to the current run if it has the same channel. Returns false and does nothing
    /// for any other command.
    #[inline]
    pub(super) fn joins_run(
        &mut self,
        verb: Option<Verb>,
        command: Command<'_>,
        bytes_after: usize,
    ) -> bool {
        let Group::Publishes(run) = &mut self.group else { return false };
        run.try_add(verb, command, bytes_after, &self.limits, &mut self.connection.session)
    }

    /// Publishes a run as one batch. Each reply has the number of subscribers in the cluster.
    pub(super) async fn publish_run(&mut self, run: Run) -> Result<(), DisconnectReason> {
        let Run { sharded, beginning, channel_at, messages, replies } = run;
        let channel = &beginning[channel_at..];
        match self.publish_messages(sharded, channel, messages.finish()).await? {
            Err(error) => {
                error.count();
                let text = error_text(&error);
                for _ in 0..replies {
                    Printer::new(&mut self.replies, Resp::Two).error(&text);
                }
            }
            Ok(_) if replies == 0 => {}
            Ok(subscriptions) => {
                let at = self.replies.len();
                self.replies.push(b':');
                put_decimal(&mut self.replies, subscriptions);
                self.replies.extend_from_slice(b"\r\n");
                let reply = at..self.replies.len();
                self.replies.reserve(reply.len() * replies);
                for _ in 1..replies {
                    self.replies.extend_from_within(reply.clone());
                }
            }
        }
        Ok(())
    }

    /// Publishes messages as one batch. Returns the number of subscribers in the cluster.
    pub(super) async fn publish_messages(
        &mut self,
        sharded: bool,
        channel: &[u8],
        messages: Messages,
    ) -> Result<Result<u64, BrokerError>, DisconnectReason> {
        let shared = self.connection.shared.clone();
        if !shared.deps.broker.is_ready() {
            self.connection.wait(shared.deps.broker.until_ready()).await?;
        }
        let topic = match self.topic(sharded, channel) {
            Ok(topic) => topic,
            Err(error) => return Ok(Err(error.into())),
        };
        self.hold_messages();
        let count = messages.len() as u64;
        let Some(client) = &self.connection.client else {
            return Ok(Err(BrokerError::Invalid("not authenticated".to_owned())));
        };
        let options = PublishOptions { confirm: Confirm::None, ..PublishOptions::default() };
        let (decision, now) = (&mut RateDecision::default(), self.now);
        let publish = match client.attachment.check_publish(topic, messages, options, decision, now)
        {
            Ok(publish) => publish,
            Err(error) => return Ok(Err(error)),
        };
        shared.deps.status.count_published_by_redis(count);
        match self.connection.wait(pin!(shared.deps.router.enqueue(publish, self.now))).await? {
            Err(error) => Ok(Err(error.into())),
            Ok(mut enqueued) => {
                if let Some(client) = &mut self.connection.client {
                    client.attachment.note_slow(&mut enqueued);
                }
                // Returns at once, because no confirmation was requested.
                let published = enqueued.confirmed().await;
                self.note_published(published.first);
                self.connection.should_yield |= published.should_yield(count as usize);
                Ok(Ok(published.subscriptions))
            }
        }
    }
}
