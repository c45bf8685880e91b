//! The keys that this node has seen, and which of their messages a kill can still lose.
//!
//! Invariant: at the limit, the largest group loses its oldest keys. A group has the keys of a
//! namespace's backends, of its users, or of its outbox.

use std::collections::{BTreeMap, HashMap, VecDeque};

use foldhash::fast::RandomState;
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{Namespace, Topic};

use super::{KeyUse, OnceKey, WINDOW_MS};
use crate::history::{Position, Start};

/// How long a key stays. The extra minute is for clocks that differ.
const KEPT_MS: u64 = WINDOW_MS + 60_000;
/// Receipts of one topic. Each makes a position 27 characters longer.
const RECEIPTS_MAX: usize = 64;
/// Keys that are evicted together, because the search for the largest group visits all groups.
const EVICTED_AT_ONCE: usize = 256;
/// `SeenKeys::repeated` has at most one entry for so many keys of the limit.
const REPEATED_SHARE: usize = 16;

/// Up to which numbers the messages of a start survive its end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Durability {
    /// Includes all messages of a lone node.
    pub copied: u64,
    /// `None` if the node has no store.
    pub stored: Option<u64>,
}

impl Durability {
    /// Of a deleted message, which no repeat may replace.
    pub const DELETED: Self = Self { copied: u64::MAX, stored: Some(u64::MAX) };

    /// `store` is the setting of the message's topic.
    pub fn covers(self, number: u64, store: bool) -> bool {
        number <= self.copied && (!store || self.stored.is_none_or(|stored| number <= stored))
    }
}

/// The last batch with a key, and the time of the first one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SeenKey {
    pub used: KeyUse,
    pub durability: Durability,
    /// Its node has died, and no log has it.
    pub is_lost: bool,
}

#[derive(Debug, Default)]
pub struct SeenKeys {
    groups: HashMap<(Namespace, u64), Group, RandomState>,
    len: usize,
    limit: Option<usize>,
    /// The time of the newest key that the limit has evicted.
    evicted_ms: Option<u64>,
    now_ms: u64,
    starts: HashMap<Start, StartState, RandomState>,
    uncopied: Option<Start>,
    /// The keys of deleted messages, each with the time of the deletion.
    deleted: HashMap<OnceKey, (KeyUse, u64), RandomState>,
    /// The same keys, by the ids of their messages.
    deleted_ids: HashMap<(Start, u64), KeyUse, RandomState>,
    /// Delivered batches that a kill can still lose, each with the setting `store` of its topic.
    receipts: HashMap<Topic, VecDeque<(KeyUse, bool)>>,
    /// The batches that have the same key as another one, by their ids. `groups` has only one of
    /// them.
    repeated: HashMap<Topic, BTreeMap<(Start, u64), KeyUse>, RandomState>,
    repeated_len: usize,
}

#[derive(Debug, Default)]
struct Group {
    uses: HashMap<OnceKey, KeyUse, RandomState>,
    /// With the times of their batches, in the order of their arrival.
    order: VecDeque<(OnceKey, u64)>,
}

#[derive(Debug, Clone, Copy, Default)]
struct StartState {
    durability: Durability,
    has_ended: bool,
    /// Set by the first `expire` after a change.
    changed_ms: Option<u64>,
}

impl Group {
    /// Removes the oldest key, and returns its time.
    fn pop(&mut self) -> Option<u64> {
        let (key, time_ms) = self.order.pop_front()?;
        if self.uses.get(&key).is_some_and(|used| used.time_ms == time_ms) {
            self.uses.remove(&key);
        }
        Some(time_ms)
    }
}

impl SeenKeys {
    /// `time_ms` is the time of the batch that may be a repeat.
    pub fn get(&self, namespace: &Namespace, key: OnceKey, time_ms: u64) -> Option<SeenKey> {
        if let Some((used, _)) = self.deleted.get(&key)
            && used.time_ms.abs_diff(time_ms) < WINDOW_MS
        {
            return Some(SeenKey { used: *used, durability: Durability::DELETED, is_lost: false });
        }
        let used = *self.groups.get(&(namespace.clone(), key.kind()))?.uses.get(&key)?;
        let StartState { durability, has_ended, .. } =
            self.starts.get(&used.start).copied().unwrap_or_default();
        let is_lost = has_ended && used.first > durability.copied;
        (used.time_ms.abs_diff(time_ms) < WINDOW_MS).then_some(SeenKey {
            used,
            durability,
            is_lost,
        })
    }

    /// Returns what this node knew of the key before.
    pub fn insert(&mut self, namespace: &Namespace, mut used: KeyUse) -> Option<SeenKey> {
        let seen = self.get(namespace, used.key, used.time_ms);
        if seen.is_some_and(|seen| self.deleted.get(&used.key).is_some_and(|it| it.0 == seen.used))
        {
            return seen;
        }
        if seen.is_none() && self.limit.is_some_and(|limit| self.len >= limit) {
            self.evict();
        }
        let group = self.groups.entry((namespace.clone(), used.key.kind())).or_default();
        if let Some(seen) = seen {
            used.time_ms = seen.used.time_ms;
        } else {
            group.order.push_back((used.key, used.time_ms));
            self.len += 1;
        }
        group.uses.insert(used.key, used);
        seen
    }

    /// Like `insert`, for a batch in a log. It replaces only a lost one. Returns the batch that
    /// this node knew before.
    pub fn learn(&mut self, namespace: &Namespace, used: KeyUse, now_ms: u64) -> Option<KeyUse> {
        if now_ms.saturating_sub(used.time_ms) >= WINDOW_MS {
            return None;
        }
        let seen = self.get(namespace, used.key, now_ms);
        if seen.is_none_or(|seen| seen.is_lost) {
            self.insert(namespace, used);
        }
        seen.map(|seen| seen.used)
    }

    /// Notes two batches of the topic that have the same key.
    pub(crate) fn add_repeated(&mut self, topic: &Topic, uses: [KeyUse; 2]) {
        if self.limit.is_some_and(|limit| self.repeated_len > limit / REPEATED_SHARE) {
            self.evict_repeated();
        }
        let known = self.repeated.entry(topic.clone()).or_default();
        for used in uses {
            self.repeated_len +=
                usize::from(known.insert((used.start, used.first), used).is_none());
        }
    }

    /// Drops half of `repeated` in each topic of the namespace that has the most.
    fn evict_repeated(&mut self) {
        let mut counts = BTreeMap::<_, usize>::new();
        for (topic, known) in &self.repeated {
            *counts.entry(topic.namespace().clone()).or_default() += known.len();
        }
        let Some((largest, _)) = counts.into_iter().max_by_key(|(_, count)| *count) else { return };
        self.repeated.retain(|topic, known| {
            if *topic.namespace() == largest {
                for _ in 0..known.len().div_ceil(2) {
                    self.repeated_len -= usize::from(known.pop_first().is_some());
                }
            }
            !known.is_empty()
        });
        self.evicted_ms = self.evicted_ms.max(Some(self.now_ms));
    }

    /// The batches of the topic that have the same key as another one.
    pub fn repeated(&self, topic: &Topic) -> impl Iterator<Item = KeyUse> {
        self.repeated.get(topic).into_iter().flat_map(|known| known.values().copied())
    }

    /// The message is deleted, so no repeat is published.
    pub fn set_deleted(&mut self, used: KeyUse, now_ms: u64) {
        self.deleted.insert(used.key, (used, now_ms));
        self.deleted_ids.insert((used.start, used.first), used);
    }

    /// The key of a message that was deleted a moment ago.
    pub fn of_deleted(&self, id: (Start, u64)) -> Option<KeyUse> {
        self.deleted_ids.get(&id).copied()
    }

    fn evict(&mut self) {
        let Some(group) = self.groups.values_mut().max_by_key(|it| it.order.len()) else { return };
        for _ in 0..EVICTED_AT_ONCE.min(group.order.len().div_ceil(2)) {
            // The outbox repeats only its newest keys.
            let is_needed = group.order.front().is_some_and(|(key, _)| !key.is_of_outbox());
            self.evicted_ms = self.evicted_ms.max(group.pop().filter(|_| is_needed));
            self.len -= 1;
        }
    }

    /// Whether the limit has evicted keys that would still be valid.
    pub fn is_full(&self) -> bool {
        self.evicted_ms.is_some_and(|ms| self.now_ms.saturating_sub(ms) < WINDOW_MS)
    }

    /// Removes old keys, and sets the limit for their number. Call it once a second.
    pub fn expire(&mut self, limit: usize, now_ms: u64) {
        (self.limit, self.now_ms) = (Some(limit), now_ms);
        let is_old = |time_ms: u64| now_ms.abs_diff(time_ms) >= KEPT_MS;
        self.groups.retain(|_, group| {
            while group.order.front().is_some_and(|(_, time_ms)| is_old(*time_ms)) {
                group.pop();
                self.len -= 1;
            }
            shrink_map(&mut group.uses);
            group.order.shrink_to(group.uses.capacity() * 2);
            !group.order.is_empty()
        });
        self.deleted.retain(|_, (_, deleted_ms)| !is_old(*deleted_ms));
        self.deleted_ids.retain(|_, used| self.deleted.contains_key(&used.key));
        self.starts.retain(|_, state| !is_old(*state.changed_ms.get_or_insert(now_ms)));
        self.receipts.retain(|_, receipts| {
            receipts
                .retain(|it| !is_old(it.0.time_ms) && is_at_risk(&self.starts, self.uncopied, it));
            !receipts.is_empty()
        });
        shrink_map(&mut self.receipts);
        self.repeated.retain(|_, known| {
            known.retain(|_, used| !is_old(used.time_ms));
            !known.is_empty()
        });
        self.repeated_len = self.repeated.values().map(BTreeMap::len).sum();
        shrink_map(&mut self.repeated);
    }

    pub fn set_durability(&mut self, start: Start, durability: Durability) {
        self.starts.insert(start, StartState { durability, ..StartState::default() });
    }

    /// Sets this node's start while the node lacks a keeper. The start's batches then keep their
    /// receipts, because no other member knows their keys.
    pub(crate) fn set_uncopied(&mut self, start: Option<Start>) {
        self.uncopied = start;
    }

    /// The start has ended, and the copy of its log goes up to this number.
    pub(crate) fn set_ended(&mut self, start: Start, copied: u64) {
        let stored = self.starts.get(&start).map_or(Some(0), |it| it.durability.stored);
        let durability = Durability { copied, stored };
        self.starts.insert(start, StartState { durability, has_ended: true, changed_ms: None });
    }

    /// Whether a kill can still lose the batch.
    pub(crate) fn is_at_risk(&self, used: KeyUse, store: bool) -> bool {
        is_at_risk(&self.starts, self.uncopied, &(used, store))
    }

    pub(crate) fn add_receipt(&mut self, topic: &Topic, used: KeyUse, store: bool) {
        let receipts = self.receipts.entry(topic.clone()).or_default();
        receipts.retain(|(other, _)| other.key != used.key);
        if receipts.len() == RECEIPTS_MAX {
            receipts.pop_front();
        }
        receipts.push_back((used, store));
    }

    pub(crate) fn put_receipts(&mut self, topic: &Topic, position: &mut Position) {
        let Some(receipts) = self.receipts.get_mut(topic) else { return };
        receipts.retain(|receipt| is_at_risk(&self.starts, self.uncopied, receipt));
        receipts.iter().for_each(|(used, _)| position.receipts.add(used.key, used.time_ms));
    }

    /// The topics that have a receipt for a selected batch.
    pub(crate) fn topics_with(&self, is_selected: impl Fn(&KeyUse) -> bool) -> Vec<Topic> {
        let all = self.receipts.iter();
        let found = all.filter(|(_, receipts)| receipts.iter().any(|(used, _)| is_selected(used)));
        found.map(|(topic, _)| topic.clone()).collect()
    }

    pub(crate) fn remove_receipts(&mut self, topic: &Topic, is_selected: impl Fn(&KeyUse) -> bool) {
        if let Some(receipts) = self.receipts.get_mut(topic) {
            receipts.retain(|(used, _)| !is_selected(used));
        }
    }
}

fn is_at_risk(
    starts: &HashMap<Start, StartState, RandomState>,
    uncopied: Option<Start>,
    (used, store): &(KeyUse, bool),
) -> bool {
    uncopied == Some(used.start)
        || starts.get(&used.start).is_none_or(|it| !it.durability.covers(used.first, *store))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn used(index: usize, time_ms: u64) -> KeyUse {
        let key = OnceKey::parse(b"key").unwrap().numbered(index);
        KeyUse { key, start: Start::default(), first: 1, time_ms }
    }

    #[test]
    fn flood_of_repeats_spares_other_namespaces() {
        let mut keys = SeenKeys { limit: Some(1_600), ..SeenKeys::default() };
        let [quiet, busy] =
            ["quiet", "busy"].map(|it| crate::history::log::tests::topic(it, "room"));
        let pair = |n: u64| [2 * n, 2 * n + 1].map(|first| KeyUse { first, ..used(0, 0) });
        (0..1_000).for_each(|n| keys.add_repeated(&busy, pair(n)));
        keys.add_repeated(&quiet, pair(0));
        (1_000..2_000).for_each(|n| keys.add_repeated(&busy, pair(n)));
        assert_eq!(keys.repeated(&quiet).count(), 2);
        assert!(keys.repeated(&busy).count() <= 102 && keys.is_full());
    }

    #[test]
    fn repeat_does_not_extend_the_window() {
        let (mut keys, namespace) = (SeenKeys::default(), Namespace::default());
        assert!(keys.insert(&namespace, used(0, 0)).is_none());
        assert!(keys.insert(&namespace, used(0, WINDOW_MS - 1)).is_some());
        assert!(keys.insert(&namespace, used(0, WINDOW_MS)).is_none());
        keys.expire(10, KEPT_MS);
        assert!(keys.insert(&namespace, used(0, KEPT_MS)).is_some());
        keys.expire(10, WINDOW_MS + KEPT_MS);
        assert!(keys.groups.is_empty() && keys.len == 0);
    }

    #[test]
    fn flood_evicts_only_its_own_keys() {
        let [quiet, noisy] = ["quiet", "noisy"].map(|name| Namespace::parse(name).unwrap());
        let mut keys = SeenKeys::default();
        keys.expire(100, 0);
        keys.insert(&quiet, used(0, 0));
        assert!((0..1_000).all(|index| keys.insert(&noisy, used(index, 0)).is_none()));
        assert!(keys.len <= 100 && keys.is_full());
        assert!(keys.insert(&quiet, used(0, 0)).is_some());
        assert!(keys.insert(&noisy, used(999, 0)).is_some());
    }
}
