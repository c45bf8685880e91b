//! Lists the idempotency keys that a log has of a topic, also those of evicted messages.
//!
//! A read lists the last keys before its messages. The reader requests the others once, in pages.
//! A copy receives the keys of the messages that were evicted before it could receive them.

use std::collections::VecDeque;

use waxwing_base::types::{Time, Topic};

use super::Log;
use super::topic::LoggedBatch;
use crate::once::KeyUse;

/// Number of messages before a read whose keys it lists.
const LISTED_MAX: usize = 200;
/// Number of messages that a page covers.
const PAGE_MAX: usize = 5_000;
/// Number of a topic's evicted keys that a copy receives. They fit into a frame beside any batch.
const COPIED_MAX: usize = 20_000;

/// Consecutive keys of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicKeys {
    pub keys: Vec<KeyUse>,
    /// The page covers the log up to this number.
    pub upto: u64,
    pub more: bool,
}

impl Log {
    /// The keys of the messages after a number and from a time on.
    pub fn keys_after(&self, topic: &Topic, after: u64, from_ms: u64) -> TopicKeys {
        let none = (VecDeque::new(), VecDeque::new());
        let evicted = self.evicted_keys.of(topic).unwrap_or(&none.0);
        let batches = self.batches_with_keys(topic).unwrap_or(&none.1);
        let is_before = |number: u64, time_ms: u64| number <= after || time_ms < from_ms;
        let evicted =
            evicted.range(evicted.partition_point(|it| is_before(it.first, it.time_ms))..);
        let first = batches.partition_point(|it| is_before(it.last, it.batch.head().time_ms));
        let kept = batches.range(first..).map(|it| (it.last, it.batch.key_use()));
        let mut all = evicted.map(|used| (used.first, Some(*used))).chain(kept);
        let mut page = TopicKeys::default();
        for (number, used) in all.by_ref().take(PAGE_MAX) {
            page.upto = number;
            page.keys.extend(used);
        }
        page.more = all.next().is_some();
        TopicKeys { upto: if page.more { page.upto } else { self.upto }, ..page }
    }

    /// The last keys up to a number, and the number up to which the log has further ones. All
    /// evicted messages count as being before the number.
    pub(super) fn last_keys(&self, topic: &Topic, upto: u64) -> (Vec<KeyUse>, u64) {
        let (evicted, batches) = (self.evicted_keys.of(topic), self.batches_with_keys(topic));
        let kept = batches.into_iter().flat_map(|batches| {
            let before = batches.range(..batches.partition_point(|logged| logged.last <= upto));
            before.map(|logged| (logged.last, logged.batch.key_use()))
        });
        let evicted = evicted.into_iter().flatten().map(|used| (used.first, Some(*used)));
        let mut newest = evicted.chain(kept).rev();
        let mut keys = Vec::from_iter(newest.by_ref().take(LISTED_MAX).filter_map(|(_, it)| it));
        keys.reverse();
        (keys, newest.next().map_or(0, |(number, _)| number))
    }

    /// The newest evicted keys after a number, if `last` belongs to the topic's oldest item.
    pub(super) fn keys_before(
        &self,
        topic: &Topic,
        last: u64,
        after: impl FnOnce() -> u64,
    ) -> Vec<KeyUse> {
        let Some(keys) = self.evicted_keys.of(topic) else { return Vec::new() };
        let oldest = self.topics.get(topic).and_then(|log| log.batches.front());
        if oldest.is_some_and(|oldest| oldest.last != last) {
            return Vec::new();
        }
        let after = after();
        let first = keys.partition_point(|used| used.first <= after);
        keys.range(first.max(keys.len().saturating_sub(COPIED_MAX))..).copied().collect()
    }

    /// Adds `Item::keys` to a copy. A copy that has the previous message has these keys too.
    pub(super) fn adopt_keys(&mut self, topic: &Topic, keys: &[KeyUse], at: Time) {
        if keys.is_empty() || self.topics.get(topic).is_some() {
            return;
        }
        let newest = self.evicted_keys.of(topic).and_then(VecDeque::back).map_or(0, |it| it.first);
        for used in keys.iter().filter(|used| used.first > newest) {
            self.evicted_keys.insert(topic, *used, at, self.sizes.limits().for_keys());
        }
    }

    fn batches_with_keys(&self, topic: &Topic) -> Option<&VecDeque<LoggedBatch>> {
        self.topics.get(topic).filter(|log| log.has_keys).map(|log| &log.batches)
    }
}
