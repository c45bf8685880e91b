//! Reads a topic's list in chunks while the list changes. The result is the list as it was when the
//! scan began. So a change of a huge topic waits for one chunk at most.

use std::collections::BTreeMap;

use waxwing_base::types::Topic;
use waxwing_presence::{Change, Tracker, VisiblePresence};

use super::pending::PresenceKey;

/// Its size is limited by the topic's presences, before and after the changes.
#[derive(Debug, Default)]
pub(crate) struct SnapshotScan {
    /// The last entry that was read.
    upto: Option<PresenceKey>,
    /// Entries after `upto` that have changed since the scan began, as they were then.
    before: BTreeMap<PresenceKey, Option<VisiblePresence>>,
}

/// Entries sorted by key and id.
#[derive(Debug)]
pub(crate) struct SnapshotChunk {
    pub(crate) entries: Vec<VisiblePresence>,
    pub(crate) is_last: bool,
}

impl SnapshotScan {
    /// Records a change since the scan began. The changes must come in order.
    pub(crate) fn note(&mut self, change: &Change) {
        let Some(shown) = change.after.as_ref().or(change.before.as_ref()) else { return };
        let key = PresenceKey(shown.clone());
        if self.upto.as_ref().is_none_or(|upto| key > *upto) {
            self.before.entry(key).or_insert_with(|| change.before.clone());
        }
    }

    /// Reads about `most` further entries.
    pub(crate) fn read(&mut self, tracker: &Tracker, topic: &Topic, most: usize) -> SnapshotChunk {
        let after = self.upto.as_ref().map(PresenceKey::parts);
        let mut now = tracker.page(topic, None, after, most + 1);
        let is_last = now.len() <= most;
        now.truncate(most);
        let mut was = std::mem::take(&mut self.before);
        if !is_last && let Some(last) = now.last() {
            let last = PresenceKey(last.clone());
            self.before = was.split_off(&last);
            if let Some(before) = self.before.remove(&last) {
                was.insert(PresenceKey(last.0.clone()), before);
            }
            self.upto = Some(last);
        }
        let mut entries = Vec::with_capacity(now.len());
        let mut was = was.into_iter().peekable();
        for shown in now {
            let key = PresenceKey(shown);
            while let Some((_, before)) = was.next_if(|(other, _)| *other < key) {
                entries.extend(before);
            }
            match was.next_if(|(other, _)| *other == key) {
                Some((_, before)) => entries.extend(before),
                None => entries.push(key.0),
            }
        }
        entries.extend(was.filter_map(|(_, before)| before));
        SnapshotChunk { entries, is_last }
    }
}
