//! The idempotency keys of a log's evicted messages. A subscriber may have such a message, so its
//! node must still recognize a repeat.
//!
//! Invariant: at the limit, the namespace with the most keys loses its oldest ones.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use foldhash::fast::RandomState;
use waxwing_base::shrink::{shrink_map, shrink_queue};
use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, Time, Topic};

use super::topic::LoggedBatch;
use crate::once::{KeyUse, WINDOW_MS};

/// Memory of a key, with the spare room of its queues.
const KEY_MEMORY: u64 = 96;
/// The same for a topic with keys.
const TOPIC_MEMORY: u64 = 256;
/// Keys that are dropped together, because the search for the largest namespace visits all.
const DROPPED_AT_ONCE: usize = 256;
const KEPT: Duration = Duration::from_millis(WINDOW_MS);

#[derive(Debug, Default)]
pub(super) struct EvictedKeys {
    /// In the order of their numbers.
    by_topic: HashMap<Topic, VecDeque<KeyUse>, RandomState>,
    /// The end and the topic of each key, in the order of the evictions.
    by_namespace: HashMap<Namespace, VecDeque<(Time, Topic)>, RandomState>,
    len: u64,
}

impl EvictedKeys {
    pub(super) fn of(&self, topic: &Topic) -> Option<&VecDeque<KeyUse>> {
        self.by_topic.get(topic)
    }

    pub(super) fn memory(&self) -> u64 {
        self.len * KEY_MEMORY + self.by_topic.len() as u64 * TOPIC_MEMORY
    }

    /// Keeps the batch's key, if it has one.
    pub(super) fn add(&mut self, evicted: &LoggedBatch, memory_max: u64) {
        if let Some(used) = evicted.batch.key_use() {
            self.insert(evicted.batch.topic(), used, evicted.at, memory_max);
        }
    }

    /// Keeps the key of a message that was published no later than `at`.
    pub(super) fn insert(&mut self, topic: &Topic, used: KeyUse, at: Time, memory_max: u64) {
        self.by_topic.entry(topic.clone()).or_default().push_back(used);
        let order = self.by_namespace.entry(topic.namespace().clone()).or_default();
        order.push_back((at + KEPT, topic.clone()));
        self.len += 1;
        if self.memory() > memory_max
            && let Some(order) = self.by_namespace.values_mut().max_by_key(|order| order.len())
        {
            let count = DROPPED_AT_ONCE.min(order.len().div_ceil(2));
            self.len -= drop_oldest(order, count, &mut self.by_topic);
        }
    }

    /// Drops a slice of the keys that are too old. Returns whether there may be more.
    pub(super) fn expire(&mut self, now: Time) -> bool {
        let mut left = SLICE;
        self.by_namespace.retain(|_, order| {
            let count = order.iter().take(left).take_while(|(end, _)| *end <= now).count();
            self.len -= drop_oldest(order, count, &mut self.by_topic);
            left -= count;
            !order.is_empty()
        });
        shrink_map(&mut self.by_topic);
        shrink_map(&mut self.by_namespace);
        left == 0
    }
}

/// Returns `count`.
fn drop_oldest(
    order: &mut VecDeque<(Time, Topic)>,
    count: usize,
    by_topic: &mut HashMap<Topic, VecDeque<KeyUse>, RandomState>,
) -> u64 {
    for (_, topic) in order.drain(..count) {
        if let Some(keys) = by_topic.get_mut(&topic).filter(|keys| keys.len() > 1) {
            keys.pop_front();
            shrink_queue(keys);
        } else {
            by_topic.remove(&topic);
        }
    }
    shrink_queue(order);
    count as u64
}
