//! Tracks how a log differs from its rows in the store. Each item of a stored topic has a row.
//!
//! Invariant: the journal is no larger than the log, however long the store fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use waxwing_base::history_rules::{Coverage, HistoryRules, StoredTopics};
use waxwing_base::slices::{SLICE, drop_table};
use waxwing_base::types::Namespace;

use super::{Item, Items, Log, LogContent};
use crate::Batch;
use crate::once::KeyUse;

/// Keys that wait for a write. Further ones don't survive a restart.
const KEYS_MAX: usize = 100_000;
/// Size of `Journal::appended`.
const APPENDED_BYTES: usize = 4 << 20;

#[derive(Debug, Default)]
pub(super) struct Journal {
    is_begun: bool,
    /// Items after this number are new.
    cursor: u64,
    rows: BTreeSet<u64>,
    changed: BTreeSet<u64>,
    /// From the last call of `take_changes`.
    topics: Option<Arc<StoredTopics>>,
    /// After a change of `topics`, the items after this number have yet to follow it.
    unchecked: Option<u64>,
    /// The rows of these items must be written again.
    has_wrong_times: bool,
    keys: Vec<(Namespace, KeyUse)>,
    /// While another instance reads the rows, new batches get one even if they are evicted at once.
    pub(super) appended: Vec<Item>,
    /// Bytes that `appended` may still take.
    room: usize,
}

/// Unwritten changes of a log, which `Log::take_changes` collects in slices.
#[derive(Debug, Default)]
pub struct LogChanges {
    /// Rows that the store already has for the start are from another copy.
    pub is_new: bool,
    /// `None` removes the row.
    pub rows: BTreeMap<u64, Option<Item>>,
    /// Whether `rows` has all changes.
    pub is_complete: bool,
    /// Whether `rows` may change or remove rows that the store has. If false, `rows` has only new
    /// items, and the caller may write them without the header before `is_complete` is set.
    pub has_earlier: bool,
    /// Keys of new batches. They can outlive their messages.
    pub keys: Vec<(Namespace, KeyUse)>,
    pub upto: u64,
    pub floor: u64,
    pub has_lost_values: bool,
    pub coverage: Coverage,
}

impl Journal {
    /// The item with this number has changed, or is gone.
    #[inline]
    pub(super) fn note(&mut self, number: u64) {
        if number <= self.cursor && self.rows.contains(&number) {
            self.changed.insert(number);
        }
    }

    /// An item has appeared between others.
    pub(super) fn note_new(&mut self, number: u64) {
        self.changed.extend(Some(number).filter(|number| *number <= self.cursor));
    }
}

impl Log {
    /// Notes a batch of a stored topic that was just appended.
    pub(super) fn note_appended(&mut self, batch: &Batch) {
        let used = batch.key_use().filter(|_| self.journal.keys.len() < KEYS_MAX);
        self.journal.keys.extend(used.map(|used| (batch.topic().namespace().clone(), used)));
        if self.journal.room > 0 {
            self.journal.room = self.journal.room.saturating_sub(batch.cost());
            let item = self.item(batch.last(), LogContent::Batch(batch.topic()));
            self.journal.appended.extend(item);
        }
    }

    /// Whether the log was read from a store, by this node or another one.
    pub fn is_restored(&self) -> bool {
        !self.coverage.is_complete()
    }

    pub fn coverage(&self) -> &Coverage {
        &self.coverage
    }

    /// Whether this node's store has the log.
    pub fn is_in_store(&self) -> bool {
        self.journal.is_begun
    }

    /// The caller removes the rows of the log.
    pub fn leave_store(&mut self) {
        let journal = std::mem::take(&mut self.journal);
        drop_table(journal.rows.len(), journal);
    }

    /// Lets `take_changes` return all rows again, because they have the times of a wrong clock.
    pub fn rewrite_rows(&mut self) {
        if self.journal.is_begun {
            (self.journal.unchecked, self.journal.has_wrong_times) = (Some(0), true);
        }
    }

    /// A slice of the changed rows behind a number. `take_changes` returns them too.
    pub fn changed_rows(&self, after: u64) -> Vec<(u64, Option<Item>)> {
        let Some(topics) = &self.journal.topics else { return Vec::new() };
        let numbers = self.journal.changed.range(after + 1..).take(SLICE);
        numbers.map(|number| (*number, self.row(*number, topics))).collect()
    }

    /// See `Items::has_lost_values`.
    pub fn has_lost_values(&self) -> bool {
        self.has_lost_values
    }

    /// Like `extend`, for items from this node's store.
    pub fn restore(&mut self, items: Items, rules: &HistoryRules) {
        self.journal.rows.extend(items.items.iter().map(|item| item.last));
        (self.journal.is_begun, self.journal.cursor) = (true, self.upto.max(items.upto));
        self.extend(items, rules);
    }

    /// Adds a slice of the changes, and the current header. The caller must write them before any
    /// later ones. Rows from the number `unread` on stay as they are until a later call. Returns
    /// false if the log has no rows, and needs none.
    pub fn take_changes(
        &mut self,
        rules: &HistoryRules,
        topics: &Arc<StoredTopics>,
        unread: u64,
        changes: &mut LogChanges,
    ) -> bool {
        if topics.is_empty() && !self.journal.is_begun {
            return false;
        }
        if !std::mem::replace(&mut self.journal.is_begun, true) {
            *changes = LogChanges { is_new: true, ..LogChanges::default() };
        }
        self.note_topics(topics);
        // The slices must advance faster than the log. An append also changes the items that it
        // evicts.
        let appended = if changes.upto == 0 { 0 } else { self.entries(changes.upto).count() };
        let most = SLICE + 2 * appended;
        changes.is_complete = self.take_new(most, topics, changes) && {
            changes.has_earlier = true;
            self.take_unchecked(most, rules, topics, changes)
                && self.take_changed(most, topics, unread, changes)
        };
        let journal = &mut self.journal;
        if changes.is_complete {
            for item in journal.appended.drain(..).filter(|item| journal.rows.insert(item.last)) {
                journal.changed.insert(item.last);
                changes.rows.insert(item.last, Some(item));
            }
            journal.room = if unread == u64::MAX { 0 } else { APPENDED_BYTES };
            changes.keys = std::mem::take(&mut journal.keys);
        }
        let coverage = self.coverage.clone();
        changes.coverage = if self.is_restored() { coverage } else { coverage.limited_to(topics) };
        (changes.upto, changes.floor) = (self.upto, self.floor.number);
        changes.has_lost_values = self.has_lost_values;
        true
    }

    /// Checks all items again if the settings of their namespaces have changed.
    fn note_topics(&mut self, topics: &Arc<StoredTopics>) {
        let concerns_items = match self.journal.topics.replace(topics.clone()) {
            None => self.is_restored() || self.journal.cursor > 0,
            Some(former) if Arc::ptr_eq(&former, topics) => false,
            Some(former) => {
                let changed = topics.differences(&former);
                changed.is_none_or(|names| names.iter().any(|name| self.has_items_of(name)))
            }
        };
        if concerns_items {
            self.journal.unchecked = Some(0);
        }
    }

    /// Takes the next `most` new items. Returns whether they were the last ones.
    fn take_new(&mut self, most: usize, topics: &StoredTopics, changes: &mut LogChanges) -> bool {
        let (mut numbers, mut visited, mut cursor) = (Vec::new(), 0, self.journal.cursor);
        for (last, entry) in self.entries(cursor).take(most) {
            (visited, cursor) = (visited + 1, last);
            let is_stored = entry.topic().is_some_and(|topic| topics.has(topic));
            if is_stored && let Some(item) = self.item(last, entry) {
                changes.rows.insert(last, Some(item));
                numbers.push(last);
            }
        }
        self.journal.rows.extend(numbers);
        self.journal.cursor = if visited < most { self.upto } else { cursor };
        visited < most
    }

    /// Like `take_new`, for the items whose settings may have changed.
    fn take_unchecked(
        &mut self,
        most: usize,
        rules: &HistoryRules,
        topics: &Arc<StoredTopics>,
        changes: &mut LogChanges,
    ) -> bool {
        let Some(after) = self.journal.unchecked else { return true };
        let entries = self.entries(after).take(most);
        let slice = Vec::from_iter(entries.map(|(last, entry)| (last, entry.topic().cloned())));
        self.journal.unchecked = slice.get(most - 1).map(|(last, _)| *last);
        for (last, topic) in slice {
            let Some(topic) = topic else { continue };
            let is_stored = topics.has(&topic);
            // The rules may have changed while the log was in the store.
            if self.is_restored() {
                if !is_stored && self.coverage.has(&topic) {
                    self.coverage = self.coverage.clone().limited_to(topics);
                }
                // A start without rules stores all topics of restored logs.
                let keep = rules.of(&topic);
                if keep.is_some() || !is_stored {
                    self.set_keep(&topic, keep.filter(|keep| keep.store));
                }
            }
            if self.journal.has_wrong_times || is_stored != self.journal.rows.contains(&last) {
                self.take_row(last, topics, changes);
            }
        }
        self.journal.has_wrong_times &= self.journal.unchecked.is_some();
        self.journal.unchecked.is_none()
    }

    /// Like `take_new`, for the items that have changed, or are gone.
    fn take_changed(
        &mut self,
        most: usize,
        topics: &StoredTopics,
        unread: u64,
        changes: &mut LogChanges,
    ) -> bool {
        for _ in 0..most {
            let Some(&number) = self.journal.changed.first().filter(|it| **it < unread) else {
                return true;
            };
            self.journal.changed.remove(&number);
            self.take_row(number, topics, changes);
        }
        false
    }

    fn row(&self, number: u64, topics: &StoredTopics) -> Option<Item> {
        let batch = self.batches.get(&number).map(LogContent::Batch);
        let entry = batch.or_else(|| self.traces.get(&number).map(LogContent::Trace));
        let stored = entry.filter(|entry| entry.topic().is_some_and(|topic| topics.has(topic)));
        self.item(number, stored?)
    }

    fn take_row(&mut self, number: u64, topics: &StoredTopics, changes: &mut LogChanges) {
        let item = self.row(number, topics);
        if item.is_some() {
            self.journal.rows.insert(number);
        } else if !self.journal.rows.remove(&number) {
            return;
        }
        changes.rows.insert(number, item);
    }
}
