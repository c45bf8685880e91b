//! The watchers of one topic: how far each one is, and what it gets next.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use waxwing_base::types::Topic;
use waxwing_presence::Count;

use super::snapshot::{Backlog, Snapshot};
use crate::shard::{Shards, TopicTick};
use crate::update::{Update, UpdateKind, Watcher, Watching};

/// A watcher that takes no part of its snapshot for this many ticks must start again, so that it
/// holds no memory.
const STUCK_TICKS_MAX: u32 = 100;

#[derive(Debug, Default)]
pub(super) struct TopicWatchers {
    watches: BTreeMap<u64, Watch>,
    /// The snapshot that is being built.
    snapshot: Option<Snapshot>,
    /// The counts and the version after the last tick.
    last_tick: Option<(Count, Arc<str>)>,
    closed: bool,
}

struct Watch {
    watcher: Arc<dyn Watcher>,
    list_max: Option<usize>,
    state: State,
}

impl std::fmt::Debug for Watch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.state.fmt(f)
    }
}

#[derive(Debug)]
enum State {
    /// Starts at the next tick.
    New { reset: bool },
    /// Gets the snapshot that is being built, and has taken `taken` of its parts.
    Scanning { taken: usize, reset: bool, stuck: u32 },
    /// The snapshot is complete. `waiting` has the rest of it, and the updates after it.
    Receiving { waiting: VecDeque<Arc<Update>>, behind: Backlog, stuck: u32 },
    /// Has everything.
    Settled,
    /// Had no room. It gets nothing until it has room again.
    Lagging,
    /// Gets counts only, if they differ from the last ones sent.
    Counts { sent: Option<Count> },
    /// The list is too long for this watcher. It gets an empty list first, and then counts.
    TooLong { reset: bool, emptied: bool, sent: Option<Count> },
}

/// What a topic needs after a tick, or after a chunk of a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Next {
    /// A watcher waits for room.
    pub(crate) waits: bool,
    /// A snapshot is being built.
    pub(crate) copies: bool,
}

impl TopicWatchers {
    pub(super) const fn is_closed(&self) -> bool {
        self.closed
    }

    pub(super) fn enter(&mut self, number: u64, how: Watching, watcher: Arc<dyn Watcher>) {
        let state = if how.counts_only {
            State::Counts { sent: None }
        } else {
            State::New { reset: false }
        };
        self.watches.insert(number, Watch { watcher, list_max: how.list_max, state });
    }

    pub(super) fn leave(&mut self, number: u64) -> bool {
        self.watches.remove(&number).is_some()
    }

    /// Sends the counts of the last tick again to a watcher that has everything. Any other watcher
    /// has updates to come, and receives nothing here.
    pub(super) fn repeat_counts(&self, topic: &Topic, number: u64) {
        if let Some(watch) = self.watches.get(&number)
            && matches!(watch.state, State::Settled | State::Counts { sent: Some(_) })
            && let Some((count, version)) = &self.last_tick
        {
            let counts = Update::new(topic.clone(), UpdateKind::Count, version.clone(), *count);
            watch.watcher.push(&Arc::new(counts));
        }
    }

    pub(super) fn close_if_empty(&mut self) -> bool {
        self.closed = self.watches.is_empty();
        self.closed
    }

    /// `chunk` is the number of snapshot entries that are read at once.
    pub(super) fn tick(&mut self, topic: &Topic, shards: &Shards, chunk: usize) -> Next {
        let mut has_new = false;
        let last_count = self.last_tick.as_ref().map(|(count, _)| *count).unwrap_or_default();
        for watch in self.watches.values_mut() {
            if matches!(watch.state, State::Lagging) && watch.watcher.has_room() {
                watch.state = State::New { reset: true };
            }
            has_new |= matches!(watch.state, State::New { .. }) && watch.takes_list(last_count);
        }
        let begins = has_new && self.snapshot.is_none();
        let TopicTick { step, chunk: first, count, version } =
            shards.take_tick(topic, begins.then_some(chunk));
        self.last_tick = Some((count, version.clone()));
        let update = |kind| Arc::new(Update::new(topic.clone(), kind, version.clone(), count));
        let updates: Vec<_> = step.into_kinds().into_iter().map(update).collect();
        let entries: usize = updates.iter().map(|update| update.entries()).sum();
        if let Some(first) = first {
            self.snapshot = Some(Snapshot::new(topic.clone(), version.clone(), count, first));
        } else if let Some(snapshot) = &mut self.snapshot {
            snapshot.add_updates(&updates, entries);
        }
        let (mut counts, mut empty_lists) = (None, [None, None]);
        for watch in self.watches.values_mut() {
            watch.choose_list_or_counts(count);
            let watcher = &*watch.watcher;
            match &mut watch.state {
                State::Settled => {
                    if !updates.iter().all(|update| watcher.push(update)) {
                        watch.state = State::Lagging;
                    }
                }
                State::New { reset } => {
                    // New watchers join a snapshot in progress. They get later changes together
                    // with all others.
                    if self
                        .snapshot
                        .as_ref()
                        .is_some_and(|snapshot| !snapshot.behind().is_too_far())
                    {
                        watch.state = State::Scanning { taken: 0, reset: *reset, stuck: 0 };
                    }
                }
                State::Receiving { waiting, behind, .. } => {
                    behind.add(updates.len(), entries);
                    waiting.extend(updates.iter().cloned());
                    watch.deliver_waiting();
                }
                State::Scanning { .. } | State::Lagging => {}
                State::Counts { sent } => {
                    if *sent != Some(count) {
                        let counts = counts.get_or_insert_with(|| update(UpdateKind::Count));
                        if watcher.push(counts) {
                            *sent = Some(count);
                        }
                    }
                }
                State::TooLong { reset, emptied, sent } => {
                    let (entries, reset) = (Vec::new(), *reset);
                    let empty = empty_lists[usize::from(reset)].get_or_insert_with(|| {
                        update(UpdateKind::Snapshot { entries, first: true, more: false, reset })
                    });
                    *emptied = *emptied || watcher.push(empty);
                    if *emptied && *sent != Some(count) {
                        let counts = counts.get_or_insert_with(|| update(UpdateKind::Count));
                        if watcher.push(counts) {
                            *sent = Some(count);
                        }
                    }
                }
            }
        }
        self.deliver_snapshot(topic, shards, true);
        let settled = |watch: &Watch| match watch.state {
            State::Settled => true,
            State::Counts { sent } | State::TooLong { sent, .. } => sent == Some(count),
            _ => false,
        };
        Next {
            waits: !self.watches.values().all(settled),
            copies: self.snapshot.as_ref().is_some_and(|snapshot| !snapshot.is_complete()),
        }
    }

    /// Reads the next chunk of the snapshot, unless all of its watchers have enough parts to take.
    /// Returns `true` while the snapshot is needed.
    pub(super) fn scan_chunk(&mut self, topic: &Topic, shards: &Shards, chunk: usize) -> bool {
        let Some(snapshot) = &mut self.snapshot else { return false };
        let taken = self.watches.values().filter_map(|watch| match watch.state {
            State::Scanning { taken, .. } => Some(taken),
            _ => None,
        });
        if !taken.max().is_some_and(|taken| snapshot.needs_more(taken)) {
            return false;
        }
        match shards.next_chunk(topic, chunk) {
            Some(chunk) => snapshot.add(chunk),
            None => self.snapshot = None,
        }
        self.deliver_snapshot(topic, shards, false);
        self.snapshot.is_some()
    }

    /// Pushes available parts of the snapshot to the watchers that have room. When the snapshot is
    /// complete, each watcher gets a queue with the rest.
    fn deliver_snapshot(&mut self, topic: &Topic, shards: &Shards, at_tick: bool) {
        let mut is_used = false;
        for watch in self.watches.values_mut() {
            watch.deliver_parts(self.snapshot.as_ref(), at_tick);
            is_used |= matches!(watch.state, State::Scanning { .. });
        }
        if !is_used
            && let Some(snapshot) = self.snapshot.take()
            && !snapshot.is_complete()
        {
            shards.stop_scan(topic);
        }
    }

    /// The injected bug: a new watcher gets the current list, and then the changes since the last
    /// tick again.
    #[cfg(test)]
    pub(super) fn admit_at_once(&mut self, topic: &Topic, shards: &Shards) {
        let (entries, count, version) = shards.peek(topic);
        let chunk = crate::watch::scan::SnapshotChunk { entries, is_last: true };
        let snapshot = Snapshot::new(topic.clone(), version, count, chunk);
        for watch in self.watches.values_mut() {
            if let State::New { reset } = watch.state {
                watch.state = State::Scanning { taken: 0, reset, stuck: 0 };
                watch.deliver_parts(Some(&snapshot), true);
            }
        }
    }
}

impl Watch {
    fn takes_list(&self, count: Count) -> bool {
        self.list_max.is_none_or(|max| count.presences <= max)
    }

    /// Changes to counts if the list is too long for this watcher. Changes back if the list is a
    /// tenth shorter than that, so that a few joins and leaves don't cause many lists.
    fn choose_list_or_counts(&mut self, count: Count) {
        let Some(max) = self.list_max else { return };
        match &self.state {
            State::Counts { .. } => {}
            State::TooLong { reset, emptied, .. } => {
                if count.presences <= max - max / 10 {
                    self.state = State::New { reset: *reset || *emptied };
                }
            }
            _ if count.presences <= max => {}
            State::New { reset } | State::Scanning { taken: 0, reset, .. } => {
                self.state = State::TooLong { reset: *reset, emptied: false, sent: None };
            }
            _ => self.state = State::TooLong { reset: true, emptied: false, sent: None },
        }
    }

    /// Pushes available parts of the snapshot while the watcher has room.
    fn deliver_parts(&mut self, snapshot: Option<&Snapshot>, at_tick: bool) {
        let State::Scanning { taken, reset, stuck } = &mut self.state else { return };
        let Some(snapshot) = snapshot.filter(|snapshot| !snapshot.behind().is_too_far()) else {
            self.state = State::Lagging;
            return;
        };
        if snapshot.is_complete() {
            let (waiting, behind) = (snapshot.rest(*taken, *reset), snapshot.behind().clone());
            self.state = State::Receiving { waiting, behind, stuck: *stuck };
            self.deliver_waiting();
            return;
        }
        let before = *taken;
        while let Some(part) = snapshot.part(*taken, *reset) {
            if !self.watcher.push(part) {
                break;
            }
            *taken += 1;
        }
        let moves = *taken > before || snapshot.part(*taken, *reset).is_none();
        *stuck = if moves { 0 } else { *stuck + u32::from(at_tick) };
        if *stuck > STUCK_TICKS_MAX {
            self.state = State::Lagging;
        }
    }

    /// Pushes waiting updates while the watcher has room.
    fn deliver_waiting(&mut self) {
        let State::Receiving { waiting, behind, stuck } = &mut self.state else { return };
        let before = waiting.len();
        while let Some(update) = waiting.front() {
            if !self.watcher.push(update) {
                break;
            }
            waiting.pop_front();
        }
        *stuck = if waiting.len() < before { 0 } else { *stuck + 1 };
        if waiting.is_empty() {
            self.state = State::Settled;
        } else if behind.is_too_far() || *stuck > STUCK_TICKS_MAX {
            self.state = State::Lagging;
        }
    }
}
