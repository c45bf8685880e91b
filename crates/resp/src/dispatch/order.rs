//! Order of answers and messages, as in Redis 7.2.
//!
//! - A message for a new subscription follows the answers to all commands that the client sent
//!   together with its `SUBSCRIBE`.
//! - What a client receives because of its own publish follows the answer to that publish.
//! - A message never follows the acknowledgement of an unsubscribe that ends its subscription.
//!   Only in a transaction, messages follow the reply to `EXEC`.
//!
//! The messages wait in the client's mailbox, and answers pass them.

use smallvec::SmallVec;
use waxwing_broker::{Attachment, DisconnectReason};
use waxwing_pubsub::mailbox::Unanswered;

use super::CommandBatch;

/// What a subscribed client's messages wait for.
#[derive(Debug, Default)]
pub(super) struct HeldMessages {
    /// Acknowledged subscriptions whose messages wait until all commands are answered.
    acknowledged: Unanswered,
    /// Numbers of the client's publishes whose answers are not sent yet.
    published: SmallVec<u64, 1>,
}

impl HeldMessages {
    /// Ends all waiting. Call it when all commands are answered.
    pub(super) fn release(&self, attachment: &Attachment) {
        attachment.mailbox().release(&self.acknowledged);
    }
}

impl CommandBatch<'_> {
    /// Lets messages for these subscriptions wait until all commands are answered.
    pub(super) fn note_acknowledged(&mut self, subscriptions: Unanswered) {
        self.held.get_or_insert_default().acknowledged.join(subscriptions);
    }

    /// Lets all messages wait, because the client is about to publish. Does nothing if the client
    /// has no subscriptions.
    pub(super) fn hold_messages(&mut self) {
        if self.connection.session.attributes().is_subscribed()
            && let Some(client) = &self.connection.client
        {
            client.attachment.mailbox().hold();
            self.held.get_or_insert_default();
        }
    }

    /// Ends `hold_messages`. Call it when the answers to publishes are sent, and before a command
    /// that waits for other nodes.
    pub(super) fn release_messages(&self) {
        if self.held.is_some()
            && !self.connection.session.is_in_exec
            && let Some(client) = &self.connection.client
        {
            client.attachment.mailbox().release(&Unanswered::default());
        }
    }

    /// Lets the messages pass that have arrived so far. Call it when subscriptions have ended, and
    /// before their acknowledgement. In a transaction, the messages follow the reply to `EXEC`.
    pub(super) fn release_arrived(&self) {
        if self.held.is_some()
            && !self.connection.session.is_in_exec
            && let Some(client) = &self.connection.client
        {
            client.attachment.mailbox().release_first(usize::MAX);
        }
    }

    /// `first` is the number of the first message.
    pub(super) fn note_published(&mut self, first: u64) {
        if let Some(held) = &mut self.held {
            held.published.push(first);
        }
    }

    /// If the client receives its own publishes, sends the answers and then these messages. Call it
    /// only between two complete answers.
    pub(super) async fn send_own_messages(&mut self) -> Result<(), DisconnectReason> {
        if self.connection.session.is_in_exec {
            // `exec` calls this when the answer is complete.
            return Ok(());
        }
        let Some(held) = &mut self.held else { return Ok(()) };
        let published = std::mem::take(&mut held.published);
        let Some(client) = &self.connection.client else { return Ok(()) };
        let own = client.attachment.mailbox().held_up_to(&published);
        if own > 0 {
            self.flush().await?;
            if let Some(client) = &self.connection.client {
                client.attachment.mailbox().release_first(own);
            }
        }
        Ok(())
    }
}
