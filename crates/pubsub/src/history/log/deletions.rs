//! Deletes messages from a log. The deletion of a user's messages visits all topics of a namespace,
//! so it is one of the `passes`.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use waxwing_base::types::{Time, Topic};

use super::passes::Change;
use super::topic::LoggedBatch;
use super::{Content, Deletion, Item, Log, Stamp};
use crate::once::KeyUse;

/// Number of messages that a deletion has removed from a log. The pass of the deletion
/// has the only other reference.
#[derive(Debug, Clone, Default)]
pub struct DeletedCount(Arc<AtomicU64>);

impl DeletedCount {
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Whether the deletion has visited all its topics.
    pub fn is_final(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }
}

/// A deletion in one log.
#[derive(Debug, Clone)]
pub(super) struct DeletionWork {
    deletion: Arc<Deletion>,
    reach: Reach,
    count: DeletedCount,
}

/// The messages that a deletion can remove.
#[derive(Debug, Clone, Copy)]
enum Reach {
    /// Those before its item, which has this number.
    Item(u64),
    /// Those up to this stamp. The log that this one copies may still have them.
    Stamp(Stamp),
}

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
    /// Deletes messages, and appends the deletion under this number. Appends nothing if the log has
    /// the number already.
    pub fn delete(&mut self, number: u64, deletion: &Arc<Deletion>, now: Time) -> DeletedCount {
        if number > self.upto {
            self.upto = number;
            let content = Content::Deletion(deletion.clone());
            let highest = Stamp::default();
            let item = Item {
                last: number,
                before: 0,
                at: now,
                user: None,
                highest,
                keys: Vec::new(),
                content,
            };
            self.traces.insert(number, item);
        }
        self.begin_deletion(deletion.clone(), Reach::Item(number))
    }

    /// Deletes messages without an item for copies. Nothing is missing afterwards: the messages
    /// around them follow each other.
    pub(in crate::history) fn carry_out(&mut self, deletion: &Deletion) -> DeletedCount {
        self.begin_deletion(Arc::new(deletion.clone()), Reach::Stamp(Stamp(u64::MAX)))
    }

    /// Like `carry_out`, for an earlier deletion. Messages with a higher stamp stay.
    pub fn delete_before(&mut self, deletion: &Deletion, stamp: Stamp) {
        self.begin_deletion(Arc::new(deletion.clone()), Reach::Stamp(stamp));
    }

    /// The lowest stamp of the messages. An earlier deletion concerns none of them.
    pub fn lowest_stamp(&self) -> Option<Stamp> {
        // The stamps of a start rise with its numbers.
        let oldest = self.topics.get(self.batches.values().next()?)?;
        oldest.batches.front().map(|logged| logged.batch.stamp())
    }

    fn begin_deletion(&mut self, deletion: Arc<Deletion>, reach: Reach) -> DeletedCount {
        let work = DeletionWork { deletion, reach, count: DeletedCount::default() };
        let Deletion { namespace, topic, message, key, .. } = &*work.deletion;
        match topic {
            _ if key.is_none() && message.is_some_and(|(start, _)| start != self.start) => {}
            Some(topic) => {
                self.finish_topic(topic);
                self.delete_in(topic, &work);
            }
            None => self.begin_pass(Change::Delete(work.clone()), Some(namespace)),
        }
        work.count
    }

    pub(super) fn delete_in(&mut self, topic: &Topic, work: &DeletionWork) {
        let Some(log) = self.topics.get(topic) else { return };
        let user = &work.deletion.user;
        if user.is_some() && log.batches.iter().all(|logged| logged.user != *user) {
            return;
        }
        let deleted = match work.reach {
            Reach::Item(number) => self.delete_from(topic, &work.deletion, number),
            Reach::Stamp(stamp) => {
                let last = log.batches.iter().rev().find(|logged| logged.batch.stamp() <= stamp);
                let (former, number) = (log.last(), last.map_or(0, |logged| logged.last));
                let deleted = self.delete_from(topic, &work.deletion, number);
                if self.topics.get(topic).is_none_or(|log| log.last() != former) {
                    self.deleted_ends.insert(former);
                }
                self.deleted_alone += deleted;
                deleted
            }
        };
        work.count.0.fetch_add(deleted, Ordering::Relaxed);
    }

    /// The key of the message with this number. Its `first` is that number.
    pub(in crate::history) fn key_of(&self, topic: &Topic, number: u64) -> Option<KeyUse> {
        let log = self.topics.get(topic)?;
        let used = log.batches.get(log.index_after(number.checked_sub(1)?))?.batch.key_use()?;
        (used.first <= number).then_some(KeyUse { first: number, ..used })
    }

    /// Deletes messages of one topic. `number` is that of the deletion, so later messages stay.
    /// Returns how many messages were deleted.
    fn delete_from(&mut self, topic: &Topic, deletion: &Deletion, number: u64) -> u64 {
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
