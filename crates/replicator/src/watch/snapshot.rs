//! The snapshot that new watchers of a topic share. It is built in parts, and only a little ahead
//! of the fastest watcher.

use std::collections::VecDeque;
use std::sync::Arc;

use waxwing_base::types::Topic;
use waxwing_presence::Count;

use super::pending::snapshot_parts;
use super::scan::SnapshotChunk;
use crate::update::{ENTRIES_MAX, Update, UpdateKind};

/// Limits for the updates and entries that wait behind a watcher's snapshot. A watcher that exceeds
/// them starts again. The updates are shared, so a slow watcher holds little memory of its own. The
/// limits are higher for a long list, which takes more time.
const BEHIND_UPDATES_MAX: usize = 128;
const BEHIND_ENTRIES_MAX: usize = 65_536;
/// Parts that are built ahead of the fastest watcher.
const AHEAD: usize = 16;

#[derive(Debug, Clone)]
pub(super) struct Backlog {
    updates: usize,
    entries: usize,
    /// Length of the list at its beginning.
    list: usize,
}

#[derive(Debug)]
pub(super) struct Snapshot {
    topic: Topic,
    /// Version of the list when the snapshot began. The snapshot has the list of that moment.
    version: Arc<str>,
    count: Count,
    parts: Vec<Arc<Update>>,
    /// Replaces the first part for watchers that had a list before.
    reset: Arc<Update>,
    last_key: Option<Box<str>>,
    is_complete: bool,
    /// Updates since the snapshot began.
    after: Vec<Arc<Update>>,
    behind: Backlog,
}

impl Backlog {
    pub(super) fn add(&mut self, updates: usize, entries: usize) {
        self.updates += updates;
        self.entries += entries;
    }

    pub(super) fn is_too_far(&self) -> bool {
        self.updates > BEHIND_UPDATES_MAX + self.list / ENTRIES_MAX
            || self.entries > BEHIND_ENTRIES_MAX.max(self.list)
    }
}

impl Snapshot {
    pub(super) fn new(topic: Topic, version: Arc<str>, count: Count, first: SnapshotChunk) -> Self {
        let nothing =
            UpdateKind::Snapshot { entries: Vec::new(), first: true, more: true, reset: true };
        let reset = Arc::new(Update::new(topic.clone(), nothing, version.clone(), count));
        let behind = Backlog { updates: 0, entries: 0, list: count.presences };
        let (parts, after) = (Vec::new(), Vec::new());
        let mut snapshot = Self {
            topic,
            version,
            count,
            parts,
            reset,
            last_key: None,
            is_complete: false,
            after,
            behind,
        };
        snapshot.add(first);
        if let Some(UpdateKind::Snapshot { entries, more, .. }) =
            snapshot.parts.first().map(|part| &part.kind)
        {
            let (entries, more) = (entries.clone(), *more);
            let kind = UpdateKind::Snapshot { entries, first: true, more, reset: true };
            snapshot.reset = Arc::new(snapshot.update(kind));
        }
        snapshot
    }

    fn update(&self, kind: UpdateKind) -> Update {
        Update::new(self.topic.clone(), kind, self.version.clone(), self.count)
    }

    pub(super) fn add(&mut self, chunk: SnapshotChunk) {
        let SnapshotChunk { entries, is_last } = chunk;
        let last_key = entries.last().map(|last| last.key().into());
        let parts = snapshot_parts(entries, self.last_key.as_deref());
        let len = parts.len();
        for (at, entries) in parts.into_iter().enumerate() {
            let more = at + 1 < len || !is_last;
            // A chunk is empty if all of its entries are newer than the snapshot. Only the last
            // part must be sent even if it is empty.
            if !(entries.is_empty() && more && !self.parts.is_empty()) {
                let first = self.parts.is_empty();
                let kind = UpdateKind::Snapshot { entries, first, more, reset: false };
                let mut part = self.update(kind);
                if !more {
                    part.earlier_parts = self.parts.as_slice().into();
                }
                self.parts.push(Arc::new(part));
            }
        }
        self.last_key = last_key.or(self.last_key.take());
        self.is_complete = is_last;
    }

    /// Adds the updates of a tick that came while the snapshot was being built.
    pub(super) fn add_updates(&mut self, updates: &[Arc<Update>], entries: usize) {
        self.after.extend(updates.iter().cloned());
        self.behind.add(updates.len(), entries);
    }

    pub(super) const fn is_complete(&self) -> bool {
        self.is_complete
    }

    pub(super) const fn behind(&self) -> &Backlog {
        &self.behind
    }

    /// Whether to build more parts. The fastest watcher has taken `taken` of them.
    pub(super) const fn needs_more(&self, taken: usize) -> bool {
        !self.is_complete && self.parts.len() < taken + AHEAD
    }

    pub(super) fn part(&self, at: usize, reset: bool) -> Option<&Arc<Update>> {
        if reset && at == 0 { Some(&self.reset) } else { self.parts.get(at) }
    }

    /// Returns everything after the parts that a watcher has taken. The snapshot must be complete.
    pub(super) fn rest(&self, taken: usize, reset: bool) -> VecDeque<Arc<Update>> {
        let mut rest: VecDeque<_> =
            self.parts.get(taken..).unwrap_or_default().iter().cloned().collect();
        if reset
            && taken == 0
            && let Some(first) = rest.front_mut()
        {
            *first = self.reset.clone();
        }
        rest.extend(self.after.iter().cloned());
        rest
    }
}
