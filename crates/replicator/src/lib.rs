//! Replicates presence over links, and sends updates to watchers.
//!
//! - `shard` has sixteen trackers, each with its own lock. Every change goes through it, so
//!   watchers and links miss none. `session_shards` finds those that know a session.
//! - `peer` and `source` send this node's own operations from the log when a link can write.
//!   `sending` decides which peers need them at once.
//! - `links` compares version vectors with the peers, and requests what is missing. `pings` decides
//!   when that is necessary.
//! - `watch` sends a watcher a snapshot at a tick, and then the net changes of each tick.
//! - `members` and `run` follow the membership, and handle deadlines.
//! - `ends` ends the presences of a session. `adoptions` keeps them while another node adopts them.
//! - `records` passes changes of records to `handlers`. Records are presences that only nodes use.
//! - `joining` waits for the peers' presences when this node starts. `hand_over` gives its
//!   presences to a peer when it leaves.

mod adoptions;
mod codec;
mod ends;
pub mod fuzz;
mod hand_over;
mod joining;
mod links;
mod members;
mod partial_transfers;
mod peer;
mod pings;
mod records;
mod run;
mod sending;
mod session_shards;
mod shard;
mod source;
#[cfg(test)]
mod tests;
mod transfer;
mod update;
mod watch;

use std::collections::HashMap;
use std::collections::HashSet;
use std::hash::BuildHasher as _;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;
use waxwing_base::types::{
    ClusterName, Namespace, NodeName, Replica, SessionId, Time, Topic, TopicHasher,
};
use waxwing_link::{PeerDirectory, StateHandler, WatchInterest};
use waxwing_membership::SharedMembers;
use waxwing_presence::{
    Count, Diff, Owner, SHARDS, Track, TrackError, Tracked, Tracker, Untrack, Untracked, shard_of,
};
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor, Task, blocking_if_large};

use self::hand_over::PendingHandovers;
use self::joining::Joining;
use self::members::ReplicaStatuses;
use self::partial_transfers::PartialTransfers;
use self::peer::{ALL_SHARDS, Log, PeerState, ShardSet};
use self::sending::RecentOperations;
use self::shard::Shards;
use self::watch::Watches;

pub use waxwing_link::AnnouncedWatch;

pub use self::hand_over::HandoverResult;
pub use self::joining::MissingState;
pub use self::records::{RECORDS, RecordChange, Records};
pub use self::shard::PresenceObserver;
pub use self::update::{
    ENTRIES_MAX, Listed, Orphans, Page, PageToken, PresenceReport, Query, UPDATE_BYTES_MAX, Update,
    UpdateKind, WEB_FORMS, WatchId, Watcher, Watching,
};

/// Upper limit for the metadata that any node may allow. Longer metadata from a peer is rejected.
pub const META_LEN_MAX: usize = 64 << 10;

/// Setting that must be equal on two linked nodes.
pub const SHARDS_SETTING: (&str, usize) = ("presence_shards", SHARDS);

/// Requests that are processed under one lock.
const BATCH: usize = 500;

#[derive(Debug, Clone)]
pub struct ReplicatorConfig {
    pub cluster: ClusterName,
    /// Changes of a topic are collected for this long before its watchers get them.
    pub diff_interval: Duration,
    /// Limit in bytes for full states that peers have begun to send.
    pub transfer_max: usize,
}

impl ReplicatorConfig {
    pub const fn new(cluster: ClusterName) -> Self {
        Self { cluster, diff_interval: Duration::from_millis(50), transfer_max: 1 << 30 }
    }
}

#[derive(Debug, Clone)]
pub struct ReplicatorHandle(Arc<Replicator>);

/// The replicator of one node.
///
/// Lock order: a topic's watchers, a peer's `state`, then a shard. Never hold two locks of one
/// kind. `deltas_in_flight`, `partial_transfers` and the maps are locked briefly. `statuses` stays
/// locked while all shards process changed members. Call the router only without a lock, because
/// it calls `PostponedPresences` with its own.
pub struct Replicator {
    this: Weak<Replicator>,
    config: ReplicatorConfig,
    hasher: TopicHasher,
    directory: Arc<dyn PeerDirectory>,
    watch_interest: Arc<dyn WatchInterest>,
    clock: Clock,
    shards: Shards,
    watches: Watches,
    /// Sorted by name.
    peers: RwLock<Arc<[Arc<PeerState>]>>,
    /// Notified when a peer has to wait for an operation.
    has_postponed: Notify,
    recent_operations: Mutex<RecentOperations>,
    is_draining: AtomicBool,
    /// A peer may be waiting for the answer to a mark about adoptions.
    owes_answers: AtomicBool,
    statuses: Mutex<ReplicaStatuses>,
    /// See `note_unlinked`.
    unlinked: RwLock<Arc<[Replica]>>,
    /// Logs that were requested, with the peer and the time. Two peers do not get the same request.
    deltas_in_flight: Mutex<HashMap<Log, DeltaInFlight>>,
    partial_transfers: Mutex<PartialTransfers>,
    handovers: PendingHandovers,
    joining: Joining,
    /// Cancelled when `joining` is over.
    has_joined: Shutdown,
    handover_tickets: AtomicU64,
}

#[derive(Debug, Clone)]
struct DeltaInFlight {
    peer: NodeName,
    at: Time,
}

impl std::fmt::Debug for Replicator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replicator").field("config", &self.config).finish_non_exhaustive()
    }
}

impl Replicator {
    /// Starts the replicator's task, which runs until the supervisor's shutdown. Watchers get
    /// nothing until [`ReplicatorHandle::joined`].
    pub fn start(
        config: ReplicatorConfig,
        directory: Arc<dyn PeerDirectory>,
        watch_interest: Arc<dyn WatchInterest>,
        supervisor: &Supervisor,
        clock: Clock,
    ) -> ReplicatorHandle {
        let replicator = Self::new(config, directory, watch_interest, clock);
        replicator.watch_interest.set_postponed(replicator.this.clone());
        replicator.begin_to_join();
        let (runs, spawns) = (replicator.clone(), supervisor.clone());
        supervisor.spawn_restarting(Task::Replicator, move || runs.clone().run(spawns.clone()));
        ReplicatorHandle(replicator)
    }

    fn new(
        config: ReplicatorConfig,
        directory: Arc<dyn PeerDirectory>,
        watch_interest: Arc<dyn WatchInterest>,
        clock: Clock,
    ) -> Arc<Self> {
        let me = directory.me().replica();
        Arc::new_cyclic(|this| Self {
            this: this.clone(),
            hasher: TopicHasher::new(&config.cluster),
            config,
            directory,
            watch_interest,
            clock,
            shards: Shards::new(&me),
            watches: Watches::new(),
            peers: RwLock::default(),
            has_postponed: Notify::new(),
            recent_operations: Mutex::default(),
            is_draining: AtomicBool::new(false),
            owes_answers: AtomicBool::new(false),
            statuses: Mutex::default(),
            unlinked: RwLock::default(),
            deltas_in_flight: Mutex::default(),
            partial_transfers: Mutex::default(),
            handovers: PendingHandovers::default(),
            joining: Joining::default(),
            has_joined: Shutdown::new(),
            handover_tickets: AtomicU64::new(1),
        })
    }

    /// All members, including this node.
    fn members(&self) -> SharedMembers {
        self.directory.watch().borrow().clone()
    }

    fn me(&self) -> Arc<Self> {
        self.this.upgrade().expect("the caller holds the replicator")
    }

    fn now(&self) -> Time {
        self.clock.now()
    }

    fn peers(&self) -> Arc<[Arc<PeerState>]> {
        self.peers.read().clone()
    }

    /// Returns the state of a peer, and creates it if necessary. The limit for members bounds the
    /// number of peers too.
    fn peer(&self, name: &NodeName) -> Arc<PeerState> {
        let find = |peers: &[Arc<PeerState>]| {
            peers.binary_search_by(|it| it.name.cmp(name)).map(|at| peers[at].clone())
        };
        if let Ok(peer) = find(&self.peers.read()) {
            return peer;
        }
        let mut peers = self.peers.write();
        let (before, after) = match find(&peers) {
            Ok(peer) => return peer,
            Err(at) => peers.split_at(at),
        };
        let peer = Arc::new(PeerState::new(name));
        *peers = before.iter().chain([&peer]).chain(after).cloned().collect();
        peer
    }

    /// Changes one shard, and sends this node's new operations.
    fn change<R>(&self, shard: usize, act: impl FnOnce(&mut Tracker, &mut Diff, Time) -> R) -> R {
        let now = self.now();
        let (result, recipients) =
            self.shards.change(shard, now, |tracker, diff| act(tracker, diff, now));
        self.send(shard, recipients);
        result
    }

    fn change_all(&self, act: impl FnMut(&mut Tracker, &mut Diff, Time)) {
        self.change_some(ALL_SHARDS, act);
    }

    /// Changes the shards that know the session.
    fn change_session(&self, session: SessionId, act: impl FnMut(&mut Tracker, &mut Diff, Time)) {
        self.change_some(self.shards.of_sessions.of(session), act);
    }

    fn change_some(&self, shards: ShardSet, mut act: impl FnMut(&mut Tracker, &mut Diff, Time)) {
        let now = self.now();
        for shard in (0..SHARDS).filter(|shard| shards & (1 << shard) != 0) {
            let ((), recipients) =
                self.shards.change(shard, now, |tracker, diff| act(tracker, diff, now));
            self.send(shard, recipients);
        }
    }

    /// Runs `act` for each request in its shard, with many requests under one lock. Returns the
    /// results in the order of the requests.
    fn each<R>(
        &self,
        tracks: &[Track],
        act: impl Fn(&mut Tracker, &Track, &mut Diff, Time) -> R,
    ) -> Vec<R> {
        let mut of_shards: [Vec<usize>; SHARDS] = std::array::from_fn(|_| Vec::new());
        for (at, track) in tracks.iter().enumerate() {
            of_shards[shard_of(&track.topic)].push(at);
        }
        let mut results: Vec<Option<R>> = tracks.iter().map(|_| None).collect();
        for (shard, all) in of_shards.iter().enumerate() {
            for some in all.chunks(BATCH) {
                self.change(shard, |tracker, diff, now| {
                    for at in some {
                        results[*at] = Some(act(tracker, &tracks[*at], diff, now));
                    }
                });
            }
        }
        let results: Vec<R> = results.into_iter().flatten().collect();
        assert_eq!(results.len(), tracks.len(), "each request is in one shard");
        results
    }
}

/// Changes by the sessions of this node.
impl ReplicatorHandle {
    /// Tracks the presences in order, and returns a result for each.
    pub fn track_all(&self, owner: &Owner, tracks: &[Track]) -> Vec<Result<Tracked, TrackError>> {
        let unix_ms = self.0.clock.unix_ms();
        self.0.each(tracks, |tracker, track, diff, now| {
            tracker.track(owner, track, now, unix_ms, diff)
        })
    }

    /// Like `track_all`, for a session that returns. It takes no presence from another session.
    pub fn restore_all(&self, owner: &Owner, tracks: &[Track]) -> Vec<Result<Tracked, TrackError>> {
        let unix_ms = self.0.clock.unix_ms();
        self.0.each(tracks, |tracker, track, diff, now| {
            tracker.restore(owner, track, now, unix_ms, diff)
        })
    }

    /// Like `track_all`, for presences that this session already tracks.
    pub fn update_all(
        &self,
        owner: &Owner,
        tracks: &[Track],
        may_grow: bool,
    ) -> Vec<Result<Tracked, TrackError>> {
        self.0.each(tracks, |tracker, track, diff, now| {
            if !may_grow && tracker.would_grow(owner, track) {
                return Err(TrackError::Grows);
            }
            tracker.update(owner, track, now, diff)
        })
    }

    pub fn untrack(&self, session: SessionId, untrack: &Untrack) -> Untracked {
        self.0.change(shard_of(&untrack.topic), |tracker, diff, now| {
            tracker.untrack(session, untrack, now, diff)
        })
    }

    /// Ends the presences that the attachment has adopted and not tracked again. With `release`,
    /// they stay for this time, and no later attachment adopts them.
    pub fn untrack_forgotten(&self, owner: &Owner, release: Option<Duration>) {
        // The first attachment adopts nothing.
        if owner.epoch <= 1 {
            return;
        }
        self.0.change_session(owner.session, |tracker, diff, now| {
            tracker.untrack_forgotten(owner, release, now, diff);
        });
    }

    /// See [`Tracker::take_displaced`].
    pub fn take_displaced(&self) -> Vec<(SessionId, u64)> {
        (0..SHARDS).flat_map(|shard| self.0.shards.lock(shard).tracker.take_displaced()).collect()
    }

    /// The session was attached to this node, which owns all of its presences from here on.
    pub fn attached(&self, owner: &Owner) {
        self.0.change_all(|tracker, diff, now| tracker.attached(owner, now, diff));
    }

    /// The session is attached to another node. Presences that are not taken over there within its
    /// linger are removed.
    pub fn moved(&self, session: SessionId, epoch: u64) {
        self.0.change_session(session, |tracker, _, now| tracker.moved(session, epoch, now));
    }

    /// The peer that had the session last, as far as its presences show. `None` if they show none,
    /// or this node.
    pub fn last_peer(&self, session: SessionId) -> Option<NodeName> {
        let of_shard = |shard| {
            let guard = self.0.shards.lock(shard);
            guard.tracker.last_attachment(session).map(|(epoch, node)| (epoch, node.clone()))
        };
        let (_, node) = (0..SHARDS).filter_map(of_shard).max()?;
        Some(node).filter(|node| *node != self.0.shards.me().name)
    }

    /// The highest epoch of the session in the presences that this node knows. 0 if there are none.
    pub fn last_epoch(&self, session: SessionId) -> u64 {
        let of_shard = |shard| self.0.shards.lock(shard).tracker.last_epoch(session);
        (0..SHARDS).map(of_shard).max().unwrap_or(0)
    }

    /// The epoch for requests about this topic by a session that has no attachments.
    pub fn local_epoch(&self, session: SessionId, topic: &Topic) -> u64 {
        self.0.shards.lock(shard_of(topic)).tracker.local_epoch(session)
    }

    /// Whether the session holds anything in this shard of this node.
    pub fn is_tracking(&self, session: SessionId, shard: usize) -> bool {
        self.0.shards.lock(shard).tracker.tracked_by(session) > 0
    }

    /// Number of presences that the session holds on this node.
    pub fn tracked_by(&self, session: SessionId) -> usize {
        let known = self.0.shards.of_sessions.of(session);
        let shards = (0..SHARDS).filter(|shard| known & (1 << shard) != 0);
        shards.map(|shard| self.0.shards.lock(shard).tracker.tracked_by(session)).sum()
    }

    /// Number of different keys in the presences that the session holds on this node.
    pub fn users_of(&self, session: SessionId) -> u64 {
        let known = self.0.shards.of_sessions.of(session);
        let mut keys = HashSet::new();
        let hasher = keys.hasher().clone();
        blocking_if_large(self.tracked_by(session), || {
            for shard in (0..SHARDS).filter(|shard| known & (1 << shard) != 0) {
                let tracker = &self.0.shards.lock(shard).tracker;
                keys.extend(tracker.keys_of(session).map(|key| hasher.hash_one(key)));
            }
        });
        keys.len() as u64
    }
}

/// Lists, counts and watches.
impl ReplicatorHandle {
    pub fn list(&self, topic: &Topic, query: &Query) -> Page {
        let limit = match query.limit {
            0 => ENTRIES_MAX,
            limit => limit.min(ENTRIES_MAX),
        };
        let after = query.after.as_ref().map(|token| (&token.key[..], &token.id[..]));
        let (mut entries, count, version) = {
            let guard = self.0.shards.lock(shard_of(topic));
            let key = query.key.as_deref();
            let entries = guard.tracker.page(topic, key, after, limit + 1);
            (entries, guard.tracker.count(topic), guard.version(topic))
        };
        let more = entries.len() > limit;
        entries.truncate(limit);
        let next = entries
            .last()
            .filter(|_| more)
            .map(|last| PageToken { key: last.key().to_owned(), id: last.id().to_owned() });
        let entries = watch::pending::mark_firsts(entries, after.map(|(key, _)| key));
        Page { entries, next, count, version, at: self.0.now() }
    }

    pub fn count(&self, topic: &Topic) -> Count {
        self.0.shards.lock(shard_of(topic)).tracker.count(topic)
    }

    /// The topics with presences, on all nodes. Visits all of them, a slice under each lock.
    pub fn topics(&self) -> Vec<(Topic, Count)> {
        let mut all = Vec::new();
        blocking_if_large(self.0.shards.report().presences, || {
            for shard in 0..SHARDS {
                for slice in 0.. {
                    let tracker = &self.0.shards.lock(shard).tracker;
                    let Some(topics) = tracker.topic_slice(slice) else { break };
                    all.extend(topics.map(|(topic, count)| (topic.clone(), count)));
                }
            }
        });
        all
    }

    /// A presence with this key in one of the selected topics, and its session. Visits the topics
    /// as `topics` does.
    pub fn find_key(
        &self,
        key: &str,
        is_selected: impl Fn(&Topic) -> bool,
    ) -> Option<(Topic, SessionId)> {
        blocking_if_large(self.0.shards.report().presences, || {
            for shard in 0..SHARDS {
                for slice in 0.. {
                    let tracker = &self.0.shards.lock(shard).tracker;
                    let Some(topics) = tracker.topic_slice(slice) else { break };
                    for (topic, _) in topics.filter(|(topic, _)| is_selected(topic)) {
                        if let Some(found) = tracker.page(topic, Some(key), None, 1).pop() {
                            return Some((topic.clone(), found.session()));
                        }
                    }
                }
            }
            None
        })
    }

    /// Number of visible presences in the namespace, on all nodes.
    pub fn presences_in(&self, namespace: &Namespace) -> usize {
        self.0.shards.presences_in(namespace)
    }

    /// The first update comes at the topic's next tick. The tick comes at once if the topic was
    /// quiet.
    pub fn watch(&self, topic: &Topic, how: Watching, watcher: Arc<dyn Watcher>) -> WatchId {
        let id = self.0.watches.watch(&self.0.shards, topic, how, watcher);
        self.0.watches.announce(topic, || self.0.watch_interest.announce_watch(topic));
        id
    }

    /// Passes all later changes to the observer. Only the first call has an effect.
    pub fn observe(&self, observer: Arc<dyn PresenceObserver>) {
        let _ = self.0.shards.observer.set(observer);
    }

    /// Ends a watch. Nothing is pushed after this returns.
    pub fn unwatch(&self, id: &WatchId) {
        self.0.watches.unwatch(&self.0.shards, id);
    }

    /// Sends the counts of the last update again, unless further updates are on their way.
    pub fn repeat_counts(&self, id: &WatchId) {
        self.0.watches.repeat_counts(id);
    }

    /// Number of presences that belong to sessions of this node.
    pub fn own_presences(&self) -> u64 {
        self.0.shards.report().own as u64
    }

    pub fn report(&self) -> PresenceReport {
        let all = self.0.shards.report();
        let deltas_in_flight = self.0.deltas_in_flight.lock().len();
        let records = self.0.shards.record_count();
        let orphaned_records = self.0.shards.orphaned_records();
        let mut orphans = self.0.shards.orphans(self.0.now());
        for (node, of_node) in &mut orphans {
            let records = orphaned_records.get(node).copied().unwrap_or(0);
            of_node.presences = of_node.presences.saturating_sub(records);
        }
        orphans.retain(|_, of_node| of_node.presences > 0);
        PresenceReport {
            presences: all.presences.saturating_sub(records) as u64,
            keys: all.keys.saturating_sub(records) as u64,
            orphaned: (all.orphaned as u64).saturating_sub(orphaned_records.values().sum()),
            claims: all.claims as u64,
            pending_repairs: (all.waiting + deltas_in_flight) as u64,
            watches: self.0.watches.count(),
            transfer_bytes: self.0.partial_transfers.lock().bytes() as u64,
            orphans,
        }
    }

    /// The handler for the state frames of links.
    pub fn handler(&self) -> Arc<dyn StateHandler> {
        self.0.clone()
    }
}
