//! Evicts messages that are too old or too many. Each function does a small step, so that publishes
//! never wait long for the log.

use waxwing_base::types::{Namespace, Time, Topic};

use super::topic::Floor;
use super::{Content, Item, Keep, Log, Stamp, TRACE_AGE, TRACE_BYTES, TRACES_SHARE};

impl Log {
    /// The topics with messages, of the selected namespaces.
    pub fn topics(&self, is_selected: impl Fn(&Namespace) -> bool) -> Vec<Topic> {
        let namespaces = self.sizes.namespaces().filter(|namespace| is_selected(namespace));
        namespaces.flat_map(|namespace| self.sizes.topics_of(namespace)).collect()
    }

    /// Changes what a topic keeps. `None` evicts all its messages.
    pub fn set_keep(&mut self, topic: &Topic, keep: Option<Keep>) {
        let Some(keep) = keep else { return self.evict_all(topic) };
        let Some(log) = self.topics.get_mut(topic) else { return };
        log.keep = keep;
        while log.has_too_much()
            && let Some(oldest) = log.pop()
        {
            self.batches.remove(&oldest.last);
        }
        self.sizes.update(topic, log);
        self.schedule(topic);
    }

    /// Evicts all messages. They supersede no message of another log afterwards.
    pub fn clear(&mut self) {
        for topic in self.topics(|_| true) {
            if let Some(log) = self.topics.get_mut(&topic) {
                log.highest = Stamp::default();
            }
            self.evict_all(&topic);
        }
    }

    /// Lets `evict_old` find the topic when its oldest batch is too old.
    pub(super) fn schedule(&mut self, topic: &Topic) {
        if let Some(log) = self.topics.get_mut(topic) {
            log.schedule(topic, &mut self.due);
        }
    }

    /// Evicts the oldest batch of the largest topic if the topics exceed a limit together.
    pub(super) fn make_room(&mut self) -> bool {
        let Some(topic) = self.sizes.largest_above_limit() else { return false };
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
        let is_latest = log.keep.latest && log.batches.len() == 1 && !log.is_superseded();
        if ends <= now && !is_latest {
            self.evict(&topic);
            return true;
        }
        self.due.remove(&(due, id));
        log.due = if ends > now { ends } else { now + log.keep.age };
        self.due.insert((log.due, id), topic);
        true
    }

    /// Removes the oldest item without messages, if it is very old or if there are too many.
    pub(super) fn forget_trace(&mut self, now: Time) -> bool {
        let bytes = self.traces.len() as u64 * TRACE_BYTES;
        let are_too_many = bytes > self.sizes.limits().bytes / TRACES_SHARE;
        let Some(first) = self.traces.first_entry() else { return false };
        if !are_too_many && now.since(first.get().at) < TRACE_AGE {
            return false;
        }
        let Item { last, at, content, .. } = first.remove();
        if let Content::Evicted(topic) = content {
            self.quiet.remove(&topic);
        }
        if last > self.floor.number {
            self.floor = Floor { number: last, at };
        }
        true
    }

    /// Evicts the oldest batch of a topic.
    pub(super) fn evict(&mut self, topic: &Topic) {
        let Some(log) = self.topics.get_mut(topic) else { return };
        if let Some(oldest) = log.pop() {
            self.batches.remove(&oldest.last);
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
        }
        let content = Content::Evicted(topic);
        let item = Item { last, before: floor.number, at, user: None, highest, content };
        self.traces.insert(last, item);
    }
}
