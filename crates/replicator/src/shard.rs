//! The sixteen shards of presence. Each one has a tracker and the changes that watchers have not
//! received yet, under one lock.
//!
//! Every change of a tracker goes through this module, so that watchers and links miss none.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fmt::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use metrics::Counter;
use parking_lot::{Mutex, MutexGuard, RwLock};
use waxwing_base::shrink::{shrink_list, shrink_map};
use waxwing_base::types::{Namespace, NodeName, Replica, Time, Topic};
use waxwing_presence::{
    Change, Count, Diff, Recipients, Report, SHARDS, Tracker, Urgency, shard_of,
};
use waxwing_runtime::metrics::names;

use super::codec::EncodedClaims;
use super::records::RecordChanges;
use super::session_shards::SessionShards;
use super::update::Orphans;
use super::watch::pending::{NetChanges, PendingChanges};
use super::watch::scan::{SnapshotChunk, SnapshotScan};

/// Limit for the remembered times of own operations. They show how long the oldest operation has
/// waited that a link sends.
const MARKS_MAX: usize = 256;

/// Receives the visible changes of all topics. The replicator calls it with the lock of a shard
/// held, so it must not block and must not call the replicator.
pub trait PresenceObserver: std::fmt::Debug + Send + Sync {
    fn changed(&self, changes: &[Change]);
}

#[derive(Debug)]
pub(super) struct Shards {
    shards: [Mutex<Shard>; SHARDS],
    /// The number of this node's last operation in each shard, readable without the lock.
    own: [AtomicU64; SHARDS],
    pub(super) encoded_claims: [Mutex<EncodedClaims>; SHARDS],
    me: RwLock<Replica>,
    counters: Counters,
    /// Number of visible presences in each namespace that has any.
    namespaces: Mutex<foldhash::HashMap<Namespace, isize>>,
    pub(super) of_sessions: SessionShards,
    /// For each shard, notified when a watched topic has changes or a new watcher.
    pub(super) changed: [tokio::sync::Notify; SHARDS],
    /// Notified when a shard has work that must not wait for the next check.
    pub(super) has_work: tokio::sync::Notify,
    /// Notified when the first deadline of a shard becomes earlier.
    pub(super) new_deadline: tokio::sync::Notify,
    /// Empty until `ReplicatorHandle::records` is called.
    pub(super) records: OnceLock<Arc<RecordChanges>>,
    pub(super) observer: OnceLock<Arc<dyn PresenceObserver>>,
}

#[derive(Debug)]
pub(super) struct Shard {
    pub(super) tracker: Tracker,
    watched: HashMap<Topic, WatchedTopic>,
    /// Watched topics that had changes or a new watcher since the ticker last ran.
    to_tick: Vec<Topic>,
    /// The newest interval of own operations that was encoded. Peers at the same position get the
    /// same bytes.
    pub(super) sent: Option<EncodedDelta>,
    /// Numbers of own operations, with the time when each was reached.
    marks: VecDeque<(u64, Time)>,
}

#[derive(Debug, Default)]
struct WatchedTopic {
    /// Changes since the last tick.
    pending: PendingChanges,
    /// The list is being read for new watchers.
    scan: Option<SnapshotScan>,
}

#[derive(Debug, Clone)]
pub(super) struct EncodedDelta {
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) bytes: Bytes,
}

#[derive(Debug)]
struct Counters {
    joins: Counter,
    leaves: Counter,
    updates: Counter,
}

/// A watched topic at one tick.
#[derive(Debug)]
pub(super) struct TopicTick {
    /// Net changes since the last tick.
    pub(super) step: NetChanges,
    /// The first chunk of the list after those changes, if it was requested.
    pub(super) chunk: Option<SnapshotChunk>,
    pub(super) count: Count,
    pub(super) version: Arc<str>,
}

impl Shards {
    pub(super) fn new(me: &Replica) -> Self {
        let count = |kind| metrics::counter!(names::PRESENCE_CHANGES, "kind" => kind);
        Self {
            shards: std::array::from_fn(|_| {
                let mut tracker = Tracker::new(me.clone());
                drop(tracker.take_session_changes());
                Mutex::new(Shard {
                    tracker,
                    watched: HashMap::new(),
                    to_tick: Vec::new(),
                    sent: None,
                    marks: VecDeque::new(),
                })
            }),
            own: std::array::from_fn(|_| AtomicU64::new(0)),
            encoded_claims: Default::default(),
            me: RwLock::new(me.clone()),
            counters: Counters {
                joins: count("join"),
                leaves: count("leave"),
                updates: count("update"),
            },
            namespaces: Mutex::default(),
            of_sessions: SessionShards::default(),
            changed: Default::default(),
            has_work: tokio::sync::Notify::new(),
            new_deadline: tokio::sync::Notify::new(),
            records: OnceLock::new(),
            observer: OnceLock::new(),
        }
    }

    pub(super) fn me(&self) -> Replica {
        self.me.read().clone()
    }

    /// Locks a shard for reading.
    pub(super) fn lock(&self, shard: usize) -> MutexGuard<'_, Shard> {
        self.shards[shard].lock()
    }

    pub(super) fn own_counter(&self, shard: usize) -> u64 {
        self.own[shard].load(Ordering::Acquire)
    }

    /// When the shard needs a tick, and its first linger that waits for adoptions.
    pub(super) fn deadlines(&self, shard: usize) -> (Option<Time>, Option<Time>) {
        let tracker = &self.lock(shard).tracker;
        (tracker.next_deadline(), tracker.waiting_linger())
    }

    /// Changes a shard. There is no other way to change one. If this node has new operations, also
    /// returns the peers that need them at once.
    pub(super) fn change<R>(
        &self,
        shard: usize,
        now: Time,
        act: impl FnOnce(&mut Tracker, &mut Diff) -> R,
    ) -> (R, Option<Recipients>) {
        let mut diff = Diff::new();
        let mut guard = self.shards[shard].lock();
        let first_deadline =
            |it: &Tracker| it.next_deadline().into_iter().chain(it.waiting_linger()).min();
        let deadline = first_deadline(&guard.tracker);
        let result = act(&mut guard.tracker, &mut diff);
        for (session, is_known) in guard.tracker.take_session_changes() {
            self.of_sessions.set(session, shard, is_known);
        }
        if first_deadline(&guard.tracker).is_some_and(|new| deadline.is_none_or(|old| new < old)) {
            self.new_deadline.notify_one();
        }
        let own = guard.tracker.own_counter();
        let has_operations = self.own[shard].swap(own, Ordering::AcqRel) != own;
        if !has_operations && diff.is_empty() {
            return (result, None);
        }
        if has_operations {
            guard.mark(own, now);
        }
        let mut recipients = guard.tracker.take_recipients();
        let has_news = guard.note(&diff);
        if let Some(observer) = self.observer.get() {
            observer.changed(&diff.0);
        }
        if let Some(records) = self.records.get() {
            records.note(&diff);
            if recipients.topics.iter().any(|(topic, _)| topic.namespace() == records.namespace()) {
                recipients.urgency = Urgency::All;
            }
        }
        drop(guard);
        self.count(&diff);
        if has_news {
            self.changed[shard].notify_one();
        }
        (result, has_operations.then_some(recipients))
    }

    /// This node becomes a new replica, so its counters restart.
    pub(super) fn reincarnate(&self, me: &Replica, now: Time) {
        *self.me.write() = me.clone();
        for shard in 0..SHARDS {
            let ((), _) = self.change(shard, now, |tracker, diff| {
                tracker.reincarnate(me, now, diff);
            });
            let mut guard = self.shards[shard].lock();
            guard.sent = None;
            guard.marks.clear();
        }
    }

    pub(super) fn presences_in(&self, namespace: &Namespace) -> usize {
        self.namespaces
            .lock()
            .get(namespace)
            .map_or(0, |count| usize::try_from(*count).unwrap_or(0))
    }

    /// Number of records. Reports leave them out.
    pub(super) fn record_count(&self) -> usize {
        self.records.get().map_or(0, |records| self.presences_in(records.namespace()))
    }

    /// Updates the number of presences by namespace. Most changes of one operation share a
    /// namespace.
    fn count_namespaces(&self, diff: &Diff) {
        let step = |change: &Change| match (&change.before, &change.after) {
            (None, Some(_)) => 1_isize,
            (Some(_), None) => -1,
            _ => 0,
        };
        for run in diff.0.chunk_by(|a, b| a.topic.namespace() == b.topic.namespace()) {
            let by: isize = run.iter().map(step).sum();
            if by == 0 {
                continue;
            }
            let namespace = run[0].topic.namespace();
            let mut namespaces = self.namespaces.lock();
            // Counted without the shard's lock, so a leave can be counted before its join. The
            // count is then negative for a moment.
            let count = namespaces.entry(namespace.clone()).or_default();
            *count += by;
            if *count == 0 {
                namespaces.remove(namespace);
            }
        }
    }

    fn count(&self, diff: &Diff) {
        self.count_namespaces(diff);
        let (mut joins, mut leaves, mut updates) = (0, 0, 0);
        for change in &diff.0 {
            match (&change.before, &change.after) {
                (None, _) => joins += 1,
                (_, None) => leaves += 1,
                _ => updates += 1,
            }
        }
        let counters = [
            (&self.counters.joins, joins),
            (&self.counters.leaves, leaves),
            (&self.counters.updates, updates),
        ];
        for (counter, by) in counters {
            if by > 0 {
                counter.increment(by);
            }
        }
    }

    /// From here on, the topic's changes are collected for its watchers. Its next tick comes soon.
    pub(super) fn watch(&self, topic: &Topic) {
        let mut shard = self.shards[shard_of(topic)].lock();
        shard.watched.entry(topic.clone()).or_default();
        shard.to_tick.push(topic.clone());
        drop(shard);
        self.changed[shard_of(topic)].notify_one();
    }

    pub(super) fn unwatch(&self, topic: &Topic) {
        let mut shard = self.shards[shard_of(topic)].lock();
        shard.watched.remove(topic);
        shrink_map(&mut shard.watched);
        shrink_list(&mut shard.to_tick);
    }

    pub(super) fn take_to_tick(&self, shard: usize, into: &mut Vec<Topic>) {
        into.append(&mut self.lock(shard).to_tick);
    }

    /// `copy` starts to read the list, with about this many entries in the first chunk.
    pub(super) fn take_tick(&self, topic: &Topic, copy: Option<usize>) -> TopicTick {
        let mut guard = self.shards[shard_of(topic)].lock();
        let Shard { tracker, watched, .. } = &mut *guard;
        let mut watched = watched.get_mut(topic);
        let pending = watched.as_mut().map(|watched| std::mem::take(&mut watched.pending));
        let chunk = copy.map(|most| {
            let mut scan = SnapshotScan::default();
            let chunk = scan.read(tracker, topic, most);
            if let Some(watched) = watched {
                watched.scan = (!chunk.is_last).then_some(scan);
            }
            chunk
        });
        let (count, version) = (guard.tracker.count(topic), guard.version(topic));
        drop(guard);
        TopicTick { step: pending.unwrap_or_default().into_step(), chunk, count, version }
    }

    /// Returns the next chunk of the list that is being read. `None` if none is being read.
    pub(super) fn next_chunk(&self, topic: &Topic, most: usize) -> Option<SnapshotChunk> {
        let mut guard = self.shards[shard_of(topic)].lock();
        let Shard { tracker, watched, .. } = &mut *guard;
        let scan = &mut watched.get_mut(topic)?.scan;
        let chunk = scan.as_mut()?.read(tracker, topic, most);
        scan.take_if(|_| chunk.is_last);
        Some(chunk)
    }

    pub(super) fn stop_scan(&self, topic: &Topic) {
        let mut guard = self.shards[shard_of(topic)].lock();
        let scan = guard.watched.get_mut(topic).and_then(|watched| watched.scan.take());
        drop(guard);
        drop(scan);
    }

    /// The list between two ticks.
    #[cfg(test)]
    pub(super) fn peek(
        &self,
        topic: &Topic,
    ) -> (Vec<waxwing_presence::VisiblePresence>, Count, Arc<str>) {
        let guard = self.shards[shard_of(topic)].lock();
        (guard.tracker.snapshot(topic), guard.tracker.count(topic), guard.version(topic))
    }

    /// Number of records of each node that is down.
    pub(super) fn orphaned_records(&self) -> BTreeMap<NodeName, u64> {
        let mut all: BTreeMap<NodeName, u64> = BTreeMap::new();
        for shard in self.shards.iter().filter(|_| self.records.get().is_some()) {
            for (node, claims) in shard.lock().tracker.orphaned_records() {
                *all.entry(node.clone()).or_default() += claims as u64;
            }
        }
        all
    }

    pub(super) fn orphans(&self, now: Time) -> BTreeMap<NodeName, Orphans> {
        let mut all: BTreeMap<NodeName, Orphans> = BTreeMap::new();
        for shard in &self.shards {
            for (node, claims, until) in shard.lock().tracker.orphans() {
                let of = all.entry(node.clone()).or_default();
                of.presences += claims as u64;
                of.left = of.left.max(until.since(now));
            }
        }
        all
    }

    pub(super) fn report(&self) -> Report {
        let mut all = Report::default();
        for shard in &self.shards {
            let Report { presences, keys, orphaned, waiting, claims, own } =
                shard.lock().tracker.report();
            all.presences += presences;
            all.keys += keys;
            all.orphaned += orphaned;
            all.waiting += waiting;
            all.claims += claims;
            all.own += own;
        }
        all
    }
}

impl Shard {
    /// Collects changes for the watchers. Returns `true` if a topic had no collected changes
    /// before.
    fn note(&mut self, diff: &Diff) -> bool {
        if self.watched.is_empty() {
            return false;
        }
        let mut has_news = false;
        for change in &diff.0 {
            let Change { topic, .. } = change;
            if let Some(WatchedTopic { pending, scan }) = self.watched.get_mut(topic) {
                if pending.is_empty() {
                    self.to_tick.push(topic.clone());
                    has_news = true;
                }
                pending.note(change);
                if let Some(scan) = scan {
                    scan.note(change);
                }
            }
        }
        has_news
    }

    fn mark(&mut self, own: u64, now: Time) {
        if self.marks.len() == MARKS_MAX {
            self.marks.pop_front();
        }
        self.marks.push_back((own, now));
    }

    /// Since when the oldest own operation after `from` has waited.
    pub(super) fn waiting_since(&self, from: u64) -> Option<Time> {
        let at = self.marks.partition_point(|(upto, _)| *upto <= from);
        self.marks.get(at).map(|(_, time)| *time)
    }

    /// The version of a topic's list: this node's incarnation, the shard, and the number of its
    /// changes.
    pub(super) fn version(&self, topic: &Topic) -> Arc<str> {
        let incarnation = self.tracker.me().incarnation;
        let mut text = String::with_capacity(48);
        let _ = write!(text, "{incarnation}-{}-{}", shard_of(topic), self.tracker.version());
        text.into()
    }
}

/// Rounds up, so that no time runs out too early.
pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros().div_ceil(1_000)).unwrap_or(u64::MAX)
}
