//! Removes messages because of rules and limits. Each step is small, so that publishes never wait
//! long for the log.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use waxwing_base::history_rules::Keep;
use waxwing_base::types::{Namespace, Time, Topic};

use super::topic::Floor;
use super::{Content, Item, Log, Rank, Size, Stamp, TRACE_MEMORY};

/// The topic has left `Log::quiet`.
pub(super) fn uncount(counts: &mut HashMap<Namespace, usize, RandomState>, topic: &Topic) {
    if let Some(count) = counts.get_mut(topic.namespace()) {
        *count -= 1;
        if *count == 0 {
            counts.remove(topic.namespace());
        }
    }
}

impl Log {
    /// Some topics with messages, the oldest first.
    pub fn first_topics(&self, most: usize) -> Vec<Topic> {
        self.sizes.topics_after(None, 0).map(|(_, topic)| topic.clone()).take(most).collect()
    }

    /// Whether the log has an item for a topic of the namespace.
    pub(super) fn has_items_of(&self, namespace: &Namespace) -> bool {
        self.bytes_of(namespace) > 0 || self.quiet_counts.contains_key(namespace)
    }

    /// A namespace whose size has changed since this call last returned it.
    pub(in crate::history) fn take_resized(&mut self) -> Option<Namespace> {
        self.sizes.take_resized()
    }

    /// The namespaces that have messages, with their bytes.
    pub(in crate::history) fn namespaces(&self) -> impl Iterator<Item = (&Namespace, u64)> {
        self.sizes.namespaces()
    }

    pub(in crate::history) fn bytes_of(&self, namespace: &Namespace) -> u64 {
        self.sizes.bytes_of(namespace)
    }

    /// The namespace that takes the most memory.
    pub(in crate::history) fn heaviest(&self) -> Option<&Namespace> {
        self.sizes.heaviest()
    }

    pub(in crate::history) fn weight_of(&self, namespace: &Namespace) -> u64 {
        self.sizes.weight_of(namespace)
    }

    pub(in crate::history) fn has_superseded(&self) -> bool {
        self.sizes.has_superseded()
    }

    /// The topic that loses messages first, in one namespace or in all, with its bytes.
    pub(in crate::history) fn largest(
        &self,
        namespace: Option<&Namespace>,
    ) -> Option<(Rank, &Topic, u64)> {
        let topic = self.sizes.largest(namespace)?;
        self.topics.get(topic).map(|log| (log.rank(), topic, log.size.bytes))
    }

    /// The stamp of the topic's oldest batch, unless that is its latest value.
    pub(in crate::history) fn oldest(&self, topic: &Topic) -> Option<Stamp> {
        let log = self.topics.get(topic).filter(|log| log.rank() != Rank::Value)?;
        Some(log.batches.front()?.batch.stamp())
    }

    /// Number of items without messages.
    pub(in crate::history) fn traces(&self) -> u64 {
        self.traces.len() as u64
    }

    /// At most so many topics that have grown since the last call, and whether there are more.
    pub(in crate::history) fn take_grown(&mut self, most: usize) -> (Vec<Topic>, bool) {
        let newer = self.topics_after(self.grown, most);
        self.grown = newer.upto;
        (newer.topics.into_iter().map(|(topic, _)| topic).collect(), newer.more)
    }

    /// Evicts what the topic's rule has no room for, because later starts keep so much. Returns the
    /// sum with this log. A latest value stays until it is superseded, because a kill can still
    /// lose the later messages.
    pub(in crate::history) fn fit_before(&mut self, topic: &Topic, later: Size) -> Size {
        while let Some(log) = self.topics.get(topic)
            && log.has_too_much(later)
            && log.rank() != Rank::Value
        {
            self.evict(topic);
        }
        self.topics.get(topic).map_or(later, |log| log.size + later)
    }

    /// Changes what a topic keeps. `None` evicts all its messages.
    pub(super) fn set_keep(&mut self, topic: &Topic, keep: Option<Keep>) {
        let Some(keep) = keep else { return self.clear_topic(topic) };
        let Some(log) = self.topics.get_mut(topic) else { return };
        (log.keep, self.grown) = (keep, 0);
        while log.has_too_much(Size::default())
            && let Some(oldest) = log.pop()
        {
            self.batches.remove(&oldest.last);
            self.journal.note(oldest.last);
            if log.keeps_keys() {
                self.evicted_keys.add(&oldest, self.sizes.limits().for_keys());
            }
        }
        self.sizes.update(topic, log);
        self.schedule(topic);
    }

    fn clear_topic(&mut self, topic: &Topic) {
        if let Some(log) = self.topics.get_mut(topic) {
            log.highest = Stamp::default();
        }
        self.evict_all(topic);
    }

    /// Lets `evict_old` find the topic when its oldest batch is too old.
    pub(super) fn schedule(&mut self, topic: &Topic) {
        if let Some(log) = self.topics.get_mut(topic) {
            log.schedule(topic, &mut self.due);
        }
    }

    /// Evicts the oldest batch of the largest topic if the topics exceed a limit together.
    pub(super) fn make_room(&mut self) -> bool {
        let is_full = !self.limits().has_room(self.usage());
        if is_full && self.has_too_many_traces() {
            return self.forget_trace();
        }
        let Some(topic) = self.sizes.largest_above_limit(is_full) else { return false };
        self.evict(&topic);
        true
    }

    /// Evicts a batch that is too old.
    pub(super) fn evict_old(&mut self, now: Time) -> bool {
        let Some((&(due, id), topic)) = self.due.first_key_value() else { return false };
        if due > now {
            return false;
        }
        let topic = topic.clone();
        let Some(log) = self.topics.get_mut(&topic) else { return false };
        let ends = log.ends().unwrap_or(now);
        if ends <= now && log.rank() != Rank::Value {
            self.evict(&topic);
            return true;
        }
        self.due.remove(&(due, id));
        log.due = if ends > now { ends } else { now + log.keep.age };
        self.due.insert((log.due, id), topic);
        true
    }

    fn has_too_many_traces(&self) -> bool {
        self.traces() * TRACE_MEMORY > self.limits().for_traces()
    }

    /// Like `forget_trace`, if the item is very old or if there are too many.
    pub(super) fn forget_old_trace(&mut self, now: Time) -> bool {
        let age = self.limits().trace_age(self.traces());
        let is_old = |item: &Item| now.since(item.at) >= age && !item.is_lost_value();
        (self.has_too_many_traces() || self.traces.values().next().is_some_and(is_old))
            && self.forget_trace()
    }

    /// Removes the oldest item without messages. Returns false if there is none.
    pub(in crate::history) fn forget_trace(&mut self) -> bool {
        let Some((_, item)) = self.traces.pop_first() else { return false };
        self.has_lost_values |= item.is_lost_value();
        let Item { last, at, content, .. } = item;
        self.journal.note(last);
        if let Content::Evicted(topic) = content
            && self.quiet.remove(&topic).is_some()
        {
            uncount(&mut self.quiet_counts, &topic);
        }
        if last > self.floor.number {
            self.floor = Floor { number: last, at };
        }
        true
    }

    /// Evicts the oldest batch of a topic.
    pub(in crate::history) fn evict(&mut self, topic: &Topic) {
        let Some(log) = self.topics.get_mut(topic) else { return };
        if log.batches.len() == 1 && log.is_superseded() {
            // See `Item::is_lost_value`.
            log.highest = Stamp::default();
        }
        if let Some(oldest) = log.pop() {
            self.batches.remove(&oldest.last);
            self.journal.note(oldest.last);
            if log.keeps_keys() {
                self.evicted_keys.add(&oldest, self.sizes.limits().for_keys());
            }
        }
        self.sizes.update(topic, log);
        if log.batches.is_empty() {
            let Floor { number, at } = log.floor;
            self.retire(topic, (number, at));
        }
    }

    pub(super) fn evict_all(&mut self, topic: &Topic) {
        while self.topics.get(topic).is_some() {
            self.evict(topic);
        }
    }

    /// Replaces a topic without messages by an item in the place of the last one, which was evicted
    /// or deleted. A copy may have passed the floor, but not that place, and then learns the floor
    /// from this item. For a topic with `latest`, the item keeps earlier values from being read.
    pub(super) fn retire(&mut self, topic: &Topic, last: (u64, Time)) {
        let Some(log) = self.topics.remove(topic) else { return };
        self.due.remove(&(log.due, log.listed.id));
        if (log.floor.number > 0 || log.keep.latest) && last.0 > self.floor.number {
            let highest = log.latest_stamp().unwrap_or_default();
            self.leave_trace(topic.clone(), last, log.floor, highest);
        }
    }

    /// The topic has no messages up to `last`, which was published at `at`. Those up to the floor
    /// are evicted, and the others are deleted.
    pub(super) fn leave_trace(
        &mut self,
        topic: Topic,
        (last, at): (u64, Time),
        floor: Floor,
        highest: Stamp,
    ) {
        if let Some((former, _)) = self.quiet.insert(topic.clone(), (last, floor)) {
            self.traces.remove(&former);
            self.journal.note(former);
        } else {
            *self.quiet_counts.entry(topic.namespace().clone()).or_default() += 1;
        }
        let content = Content::Evicted(topic);
        let item =
            Item { last, before: floor.number, at, user: None, highest, keys: Vec::new(), content };
        self.traces.insert(last, item);
    }
}
