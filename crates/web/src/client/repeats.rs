//! Events that a page repeats on another node if it has received no reply.
//!
//! The reply to a join names the events that can be repeated. The page sends such an event with a
//! `ref` that begins with `once:`, which is its idempotency key.
//!
//! Invariants:
//!
//! - The reply follows the copy of the event, so an event with a reply survives this node. A node
//!   without a ready peer replies at once, because the last node must still serve.
//! - The keys of a user belong to that user, and those of a guest to its tab.
//! - An event with a key waits for the connection's rate, because a page repeats many at once.

use std::time::Duration;

use futures_util::FutureExt as _;
use serde_json::{Value, json};
use waxwing_base::types::Topic;
use waxwing_broker::RepeatableEvents;
use waxwing_pubsub::OnceKey;

use super::{Client, Done};
use crate::channel::PublishStep;

/// The beginning of a `ref` with a key, in JSON.
const KEY_PREFIX: &str = "\"once:";

impl Client {
    /// The member `repeat` for the reply to a join.
    pub(super) fn repeatable_events(&self, topic: &Topic) -> Option<Value> {
        let session = self.session.as_ref()?;
        if session.auth().subject().is_none() && self.key_scope.is_none() {
            return None;
        }
        Some(match session.repeatable_events(topic)? {
            RepeatableEvents::Only(events) => json!({ "only": events }),
            RepeatableEvents::Except(events) => json!({ "except": events }),
        })
    }

    /// The key of an event. An event that can't be repeated has none.
    pub(super) fn key_of(&self, event: &PublishStep) -> Option<OnceKey> {
        let text = event.reply.as_ref()?.reference.strip_prefix(KEY_PREFIX)?;
        let (key, session) = (OnceKey::parse(text.as_bytes()).ok()?, self.session.as_ref()?);
        if !session.is_repeatable(&event.topic, &event.event) {
            return None;
        }
        match session.auth().subject() {
            Some(_) => Some(key),
            None => self.key_scope.map(|scope| key.numbered(scope.get())),
        }
    }

    /// Charges the rate for an event with a key. Returns `false` if the events must wait.
    pub(super) fn take_keyed_event(&mut self) -> bool {
        let (limits, now) = (self.shared.deps.limits.get(), self.shared.deps.clock.now());
        let Err(wait_us) = self.rates.take_event_or_wait(&limits, now) else { return true };
        self.work().is_publishing = true;
        self.run(tokio::time::sleep(Duration::from_micros(wait_us)).map(|()| Done::MayPublish));
        false
    }
}
