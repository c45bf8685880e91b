//! Tracks how a log differs from its rows in the store. Each item of a stored topic has a row.
//!
//! Invariant: the journal is no larger than the log, however long the store fails.

use std::collections::BTreeSet;
use std::sync::Arc;

use waxwing_base::history_rules::{Coverage, HistoryRules, StoredTopics};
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
    keys: Vec<(Namespace, KeyUse)>,
    /// While another instance reads the rows, new batches get one even if they are evicted at once.
    pub(super) appended: Vec<Item>,
    /// Bytes that `appended` may still take.
    room: usize,
}

/// Unwritten changes of a log.
#[derive(Debug, Default)]
pub struct LogChanges {
    /// Rows that the store already has for the start are from another copy.
    pub is_new: bool,
    pub items: Vec<Item>,
    pub removed: Vec<u64>,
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
        self.journal = Journal::default();
    }

    /// Like `extend`, for items from this node's store.
    pub fn restore(&mut self, items: Items, rules: &HistoryRules) {
        self.journal.rows.extend(items.items.iter().map(|item| item.last));
        (self.journal.is_begun, self.journal.cursor) = (true, self.upto.max(items.upto));
        self.extend(items, rules);
    }

    /// The caller must write the result before any later one. Rows from the number `unread` on stay
    /// as they are until a later call. `None` if the log has no rows, and needs none.
    pub fn take_changes(
        &mut self,
        rules: &HistoryRules,
        topics: &Arc<StoredTopics>,
        unread: u64,
    ) -> Option<LogChanges> {
        if topics.is_empty() && !self.journal.is_begun {
            return None;
        }
        if self.journal.topics.replace(topics.clone()).as_ref() != Some(topics) {
            self.drop_unstored(rules, topics);
            self.journal.cursor = 0;
        }
        let mut journal = std::mem::take(&mut self.journal);
        let later = journal.changed.split_off(&unread);
        let mut numbers = std::mem::replace(&mut journal.changed, later);
        let is_stored = |entry: LogContent<'_>| entry.topic().is_some_and(|it| topics.has(it));
        let entries = self.entries(journal.cursor);
        let differing = entries.filter(|(last, it)| is_stored(*it) != journal.rows.contains(last));
        numbers.extend(differing.map(|(last, _)| last));
        let coverage = self.coverage.clone();
        let mut changes = LogChanges {
            is_new: !journal.is_begun,
            keys: std::mem::take(&mut journal.keys),
            upto: self.upto,
            floor: self.floor.number,
            has_lost_values: self.has_lost_values,
            coverage: if self.is_restored() { coverage } else { coverage.limited_to(topics) },
            ..LogChanges::default()
        };
        for number in numbers {
            let batch = self.batches.get(&number).map(LogContent::Batch);
            let entry = batch.or_else(|| self.traces.get(&number).map(LogContent::Trace));
            if let Some(item) =
                entry.filter(|it| is_stored(*it)).and_then(|it| self.item(number, it))
            {
                journal.rows.insert(number);
                changes.items.push(item);
            } else if journal.rows.remove(&number) {
                changes.removed.push(number);
            }
        }
        for item in journal.appended.drain(..).filter(|item| journal.rows.insert(item.last)) {
            journal.changed.insert(item.last);
            changes.items.push(item);
        }
        changes.items.sort_by_key(|item| item.last);
        let room = if unread == u64::MAX { 0 } else { APPENDED_BYTES };
        self.journal = Journal { is_begun: true, cursor: self.upto, room, ..journal };
        Some(changes)
    }

    /// Lets a restored log follow rules that may have changed while it was in the store.
    fn drop_unstored(&mut self, rules: &HistoryRules, topics: &Arc<StoredTopics>) {
        if !self.is_restored() {
            return;
        }
        let is_dropped = |topic| !topics.has(topic) && self.coverage.has(topic);
        if self.entries(0).any(|(_, entry)| entry.topic().is_some_and(is_dropped)) {
            self.coverage = self.coverage.clone().limited_to(topics);
        }
        for topic in self.topics(|_| true) {
            self.set_keep(&topic, rules.of(&topic).filter(|keep| keep.store));
        }
    }
}
