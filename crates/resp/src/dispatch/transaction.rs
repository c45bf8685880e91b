//! Queues and executes the commands of a transaction.
//!
//! A publish that would be refused is refused when it is queued. `EXEC` then publishes nothing, and
//! the client can send the transaction again.

use waxwing_broker::{BrokerError, DisconnectReason};

use super::{CommandBatch, REPLIES_BYTES_MAX, error_text};
use crate::command::Verb;
use crate::frame::{Arguments, Command, FrameLimits, Parsed};
use crate::script::ScriptCall;
use crate::session::Transaction;

impl CommandBatch<'_> {
    /// Queues a command. `call` is the script of an `EVAL` or `EVALSHA`.
    pub(super) fn queue(
        &mut self,
        verb: Option<Verb>,
        call: Option<ScriptCall>,
        command: Command<'_>,
    ) {
        let check = |sharded| self.check_publish(sharded, command.get(1), command.get(2));
        let checked = match (call, verb) {
            (Some(call), _) => self.check_script(call, command),
            (None, Some(Verb::Publish)) => check(false),
            (None, Some(Verb::Spublish)) => check(true),
            (None, _) => Ok(()),
        };
        let session = &mut self.connection.session;
        match checked {
            Ok(()) => session.queue(command, &mut self.replies),
            Err(error) => session.refuse(verb, &error, &mut self.replies),
        }
    }

    /// Returns the error reply to a publish that would be refused. The rate of the namespace is not
    /// checked.
    pub(super) fn check_publish(
        &self,
        sharded: bool,
        channel: &[u8],
        payload: &[u8],
    ) -> Result<(), String> {
        let (size, max) = (payload.len(), self.limits.payload);
        let checked = if size > max {
            Err(BrokerError::PayloadTooLarge { size, max })
        } else {
            self.topic(sharded, channel).map_err(BrokerError::from).and_then(|topic| {
                let client = self.connection.client.as_ref();
                client.map_or(Ok(()), |client| client.auth().may_publish_to(&topic))
            })
        };
        checked.map_err(|error| {
            error.count();
            error_text(&error)
        })
    }

    /// Executes a transaction. Its replies are one array.
    pub(super) async fn exec(&mut self, transaction: &Transaction) -> Result<(), DisconnectReason> {
        self.reply(|printer| printer.array(transaction.len()));
        self.connection.session.is_in_exec = true;
        // Messages must not come between the elements of the array. So clients with subscriptions
        // get the complete array at once.
        let is_subscribed = self.connection.session.attributes().is_subscribed();
        let output_max = self.connection.shared.deps.config.output_hard;
        let limits = FrameLimits::new(usize::MAX);
        let (mut arguments, mut rest, mut executed) =
            (Arguments::default(), transaction.commands(), 0);
        while !rest.is_empty() {
            let Ok(Parsed::Command(bytes)) = arguments.parse(rest, &limits) else {
                return Err(DisconnectReason::Failed);
            };
            let command = arguments.command(rest);
            let verb = Verb::of(command.get(0));
            rest = &rest[bytes..];
            let bytes_after = rest.len().min(REPLIES_BYTES_MAX);
            if !self.joins_run(verb, command, bytes_after) {
                self.process(verb, command, bytes_after).await?;
            }
            executed += bytes;
            if executed >= REPLIES_BYTES_MAX {
                executed = 0;
                self.finish_group().await?;
                self.pause().await?;
            }
            if self.replies.len() > output_max {
                return Err(DisconnectReason::OutputLimit);
            }
            if self.replies.len() >= REPLIES_BYTES_MAX && !is_subscribed {
                self.finish_group().await?;
                self.flush().await?;
            }
        }
        self.finish_group().await?;
        self.connection.session.is_in_exec = false;
        self.send_own_messages().await
    }

    /// Gives slow subscribers and other tasks time, as after each read. Call this regularly while
    /// the client's messages come from memory.
    pub(super) async fn pause(&mut self) -> Result<(), DisconnectReason> {
        let client = self.connection.client.as_mut();
        if let Some(pace) = client.and_then(|client| client.attachment.pace()) {
            self.connection.wait(pace).await?;
        }
        tokio::task::yield_now().await;
        Ok(())
    }
}
