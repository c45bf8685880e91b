//! Deletes messages from a log. The deletion of a user's messages visits all topics of a namespace.
//! So it has steps, and publishes get the log in between.

use std::ops::Range;
use std::sync::Arc;

use waxwing_base::types::{Time, Topic};

use super::topic::LoggedBatch;
use super::{Content, Deletion, Item, Log, Stamp};
use crate::once::KeyUse;

impl Deletion {
    /// The messages of a batch that remain. `None` if the deletion does not concern the batch.
    fn remaining(&self, logged: &LoggedBatch) -> Option<[Range<u64>; 2]> {
        let (batch, none) = (&logged.batch, [0..0, 0..0]);
        let (first, end) = (batch.head().first, logged.last + 1);
        let is_repeat = self.key.zip(batch.key_use()).is_some_and(|(key, it)| key.repeats(&it));
        match self.message {
            _ if self.user.is_some() && self.user != logged.user => None,
            Some(_) if is_repeat => Some(none),
            Some((start, number)) if batch.start() == Some(start) && first <= number => {
                Some([first..number, number + 1..end])
            }
            Some(_) => None,
            None => Some(none),
        }
    }
}

impl Log {
    /// Deletes messages, and appends the deletion under this number. Returns how many messages were
    /// deleted. Appends nothing if the log has the number already.
    pub fn delete(&mut self, number: u64, deletion: &Arc<Deletion>, now: Time) -> u64 {
        let topics = self.begin_deletion(number, deletion.clone(), now);
        topics.iter().map(|topic| self.delete_from(topic, deletion, number)).sum()
    }

    /// The first step of `delete`. `delete_from` must follow for each of the returned topics.
    pub fn begin_deletion(
        &mut self,
        number: u64,
        deletion: Arc<Deletion>,
        now: Time,
    ) -> Vec<Topic> {
        let topics = self.topics_of(&deletion);
        if number > self.upto {
            self.upto = number;
            let content = Content::Deletion(deletion);
            let highest = Stamp::default();
            let item = Item { last: number, before: 0, at: now, user: None, highest, content };
            self.traces.insert(number, item);
        }
        topics
    }

    /// Deletes messages without an item for copies. Returns how many. Nothing is missing
    /// afterwards: the messages around them follow each other.
    pub(in crate::history) fn carry_out(&mut self, deletion: &Deletion) -> u64 {
        let topics = self.topics_of(deletion);
        topics.iter().map(|topic| self.delete_alone(topic, deletion, u64::MAX)).sum()
    }

    /// Like `carry_out`, for an earlier deletion. Messages with a higher stamp stay.
    pub fn delete_before(&mut self, deletion: &Deletion, stamp: Stamp) {
        for topic in self.topics_of(deletion) {
            let Some(log) = self.topics.get(&topic) else { continue };
            let last = log.batches.iter().rev().find(|logged| logged.batch.stamp() <= stamp);
            self.delete_alone(&topic, deletion, last.map_or(0, |logged| logged.last));
        }
    }

    /// The lowest stamp of the messages. An earlier deletion concerns none of them.
    pub fn lowest_stamp(&self) -> Option<Stamp> {
        let firsts = self.batches.values().filter_map(|it| self.topics.get(it)?.batches.front());
        firsts.map(|it| it.batch.stamp()).min()
    }

    /// Like `delete_from`, although the log that this one copies may still have the messages.
    fn delete_alone(&mut self, topic: &Topic, deletion: &Deletion, number: u64) -> u64 {
        let end = |all: &Self| all.topics.get(topic).map(|log| log.last());
        let (former, deleted) = (end(self), self.delete_from(topic, deletion, number));
        if end(self) != former {
            self.deleted_ends.extend(former);
        }
        deleted
    }

    /// The key of the message with this number. Its `first` is that number.
    pub(in crate::history) fn key_of(&self, topic: &Topic, number: u64) -> Option<KeyUse> {
        let log = self.topics.get(topic)?;
        let used = log.batches.get(log.index_after(number.checked_sub(1)?))?.batch.key_use()?;
        (used.first <= number).then_some(KeyUse { first: number, ..used })
    }

    /// The topics that can have messages for the deletion.
    fn topics_of(&self, deletion: &Deletion) -> Vec<Topic> {
        let is_elsewhere = deletion.message.is_some_and(|(start, _)| start != self.start);
        match &deletion.topic {
            _ if is_elsewhere && deletion.key.is_none() => Vec::new(),
            Some(topic) => vec![topic.clone()],
            None => self.sizes.topics_of(&deletion.namespace),
        }
    }

    /// Deletes messages of one topic. `number` is that of the deletion, so later messages stay.
    /// Returns how many messages were deleted.
    pub fn delete_from(&mut self, topic: &Topic, deletion: &Deletion, number: u64) -> u64 {
        let Some(log) = self.topics.get_mut(topic) else { return 0 };
        let Some(newest) = log.batches.back() else { return 0 };
        let last = (newest.last, newest.at);
        let before = log.size.messages;
        let concerned = match deletion.message {
            Some((start, number)) if start == self.start => {
                let at = log.index_after(number.saturating_sub(1));
                at..log.batches.len().min(at + 1)
            }
            _ => 0..log.index_after(number),
        };
        let mut removed = Vec::new();
        let mut later = log.batches.split_off(concerned.end);
        for logged in log.batches.split_off(concerned.start) {
            let Some(remaining) = deletion.remaining(&logged) else {
                log.batches.push_back(logged);
                continue;
            };
            log.subtract(&logged);
            self.batches.remove(&logged.last);
            removed.push(logged.last);
            for numbers in remaining.into_iter().filter(|it| !it.is_empty()) {
                let batch = Arc::new(logged.batch.part(numbers, None));
                self.batches.insert(batch.last(), topic.clone());
                self.journal.note_new(batch.last());
                log.push(LoggedBatch::new(batch, logged.at, logged.user.clone()));
            }
        }
        log.batches.append(&mut later);
        self.journal.appended.retain(|item| removed.binary_search(&item.last).is_err());
        for number in removed {
            // The next item names the one before it, and the last item has the highest stamp.
            let next = log.batches.get(log.index_after(number)).or(log.batches.back());
            self.journal.note(number);
            self.journal.note(next.map_or(number, |logged| logged.last));
        }
        let deleted = before - log.size.messages;
        self.sizes.update(topic, log);
        if log.batches.is_empty() {
            self.retire(topic, last);
        } else {
            self.schedule(topic);
        }
        deleted
    }
}
