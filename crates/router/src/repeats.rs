//! Decides on the publisher's node whether a publish with a key is sent again.
//!
//! It is not if the first batch reaches all subscribers in any case: it is from this start, or a
//! second node or a store has it. Otherwise each node drops the repeat if it has the first batch.
//! That is too late for a latest value, so the node first looks its key up on the other nodes.
//!
//! Invariant: a node handles one publish with a key at a time.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use smallvec::SmallVec;
use waxwing_base::types::Topic;
use waxwing_history::ExpectedKeys;
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::once::{Durability, OnceKey, SeenKey};
use waxwing_pubsub::registry::KeptPublish;

use super::{DeliveryScope, Publish, Router, RouterHandle};

/// The other publish with the key waits only if a link or a large topic is busy.
const BUSY_PAUSE: Duration = Duration::from_millis(5);

/// The keys of the publishes that have no number yet.
pub(super) type BusyKeys = Arc<Mutex<HashSet<OnceKey>>>;

/// The right to publish with a key.
#[derive(Debug)]
pub(super) struct KeyGuard {
    busy: BusyKeys,
    pub(super) key: OnceKey,
    pub(super) seen: Option<SeenKey>,
}

impl Drop for KeyGuard {
    fn drop(&mut self) {
        self.busy.lock().remove(&self.key);
    }
}

impl RouterHandle {
    /// Whether `enqueue` would drop this publish of a client, because the node has seen its key.
    #[inline]
    pub fn is_repeat(&self, publish: &Publish) -> bool {
        let Publish { topic, messages, .. } = publish;
        let Some(key) = messages.once else { return false };
        let seen = self.0.seen(publish, key.scoped(topic, messages.sender()));
        seen.is_some_and(|seen| self.0.replaces(&seen, publish))
    }

    /// Whether the topic's rule has `latest`.
    pub fn has_latest(&self, topic: &Topic) -> bool {
        self.0.registry.history().keep(topic).is_some_and(|keep| keep.latest)
    }

    /// Lets the next publishes of a client share the lookups of their keys, until the result is
    /// dropped. `keys` are in the order of the publishes, and as the client has sent them.
    #[must_use]
    pub fn expect_keys(
        &self,
        keys: impl IntoIterator<Item = (Topic, OnceKey)>,
        user: Option<&str>,
    ) -> ExpectedKeys {
        let latest_keys = keys.into_iter().filter(|(topic, _)| self.has_latest(topic));
        let scoped = latest_keys.map(|(topic, key)| (topic.clone(), key.scoped(&topic, user)));
        self.0.history.expect_keys(scoped.collect())
    }
}

impl Router {
    fn seen(&self, publish: &Publish, key: OnceKey) -> Option<SeenKey> {
        let seen = self.registry.keys().get(publish.topic.namespace(), key, self.history.now_ms());
        seen.filter(|seen| !seen.is_lost)
    }

    /// `None` for a publish without a key.
    pub(super) async fn lock_key(&self, publish: &Publish) -> Option<KeyGuard> {
        let (key, busy) = (publish.messages.once?, self.busy_keys.clone());
        while !busy.lock().insert(key) {
            tokio::time::sleep(BUSY_PAUSE).await;
        }
        Some(KeyGuard { busy, key, seen: self.seen(publish, key) })
    }

    /// The earlier batch that makes the publish unnecessary.
    pub(super) async fn first_use(&self, guard: &KeyGuard, publish: &Publish) -> Option<SeenKey> {
        if let Some(seen) = guard.seen.filter(|seen| self.replaces(seen, publish)) {
            return Some(seen);
        }
        let keep = publish.history.as_ref()?.keep;
        let is_value = keep.latest && publish.reach == DeliveryScope::Cluster;
        if !is_value || guard.key.is_of_outbox() {
            return None;
        }
        self.history.find_value_key(&publish.topic, guard.key, keep.store).await
    }

    /// Whether the batch that this node has seen makes the publish unnecessary.
    pub(super) fn replaces(
        &self,
        SeenKey { used, durability, .. }: &SeenKey,
        publish: &Publish,
    ) -> bool {
        let is_safe = |kept: &KeptPublish| {
            durability.covers(used.first, kept.keep.store)
                && (!kept.keeps_order || *durability == Durability::DELETED)
        };
        used.start == self.origin.start() || publish.history.as_ref().is_some_and(is_safe)
    }

    /// All nodes receive a latest value that has a key, so that the key outlasts the start that has
    /// accepted it.
    pub(super) fn add_other_queues(&self, send_queues: &mut SmallVec<Arc<Mailbox>, 8>) {
        for queue in self.peers.all().iter().filter_map(|peer| peer.send_queue.read().clone()) {
            if !send_queues.iter().any(|other| Arc::ptr_eq(other, &queue)) {
                send_queues.push(queue);
            }
        }
    }

    pub(super) fn note_durability(&self, start: Option<Start>, durability: Option<Durability>) {
        if let Some((start, durability)) = start.zip(durability) {
            self.registry.keys().set_durability(start, durability);
        }
    }
}
