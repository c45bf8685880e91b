//! The replicas that a tracker knows, the operations that it knows of each, and their status.

use std::collections::BTreeMap;
use std::time::Duration;

use crdts::{CmRDT as _, VClock};
use waxwing_base::types::{Incarnation, NodeName, Replica, Time};

use super::Dot;
use super::ids::ReplicaId;
use super::log::Log;
use super::slab::Slab;
use super::sorted::Sorted;

/// Time that an orphaned presence stays visible after it can be adopted, so that an adoption can
/// arrive. At most the linger of the presence.
pub(super) const ADOPTION_TRAVELS: Duration = Duration::from_millis(800);

/// A replica that can't return is kept for at least this time, because other nodes may still send
/// data of it.
pub(super) const GONE_KEPT: Duration = Duration::from_secs(10);

/// Time within which a replica that is up again reports its version vector.
pub(super) const RETURN_TAKES: Duration = Duration::from_secs(2);

/// Reports of a replica's end that differ by less than this are about the same end, because
/// messages take time.
const SAME_END_US: u64 = 1_000_000;

/// Time when a replica was last heard from, in microseconds of this node's clock. Negative if that
/// was before this node started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct LastHeard(i64);

impl LastHeard {
    /// The time `silent_for` before `now`.
    pub(super) fn before(now: Time, silent_for: Duration) -> Self {
        let silent_for = i64::try_from(silent_for.as_micros()).unwrap_or(i64::MAX);
        Self(now.as_micros().cast_signed().saturating_sub(silent_for))
    }

    /// Returns `Time::ZERO` for times before this node started.
    fn plus(self, time: Duration) -> Time {
        let time = i64::try_from(time.as_micros()).unwrap_or(i64::MAX);
        Time::from_micros(self.0.saturating_add(time).max(0).cast_unsigned())
    }

    pub(super) fn silent_for(self, now: Time) -> Duration {
        let silent_for = now.as_micros().cast_signed().saturating_sub(self.0);
        Duration::from_micros(silent_for.max(0).cast_unsigned())
    }
}

impl From<Time> for LastHeard {
    fn from(time: Time) -> Self {
        Self::before(time, Duration::ZERO)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReplicaStatus {
    Up,
    /// Down, and may return.
    Down {
        since: LastHeard,
    },
    /// Down, and can't return.
    Gone {
        since: LastHeard,
    },
    /// No longer accepted. The claims of the replica are being removed.
    Forgotten,
}

impl ReplicaStatus {
    pub(super) fn down_since(self) -> Option<LastHeard> {
        match self {
            Self::Down { since } | Self::Gone { since } => Some(since),
            Self::Up | Self::Forgotten => None,
        }
    }

    #[cfg(test)]
    pub(super) fn rank(self) -> u8 {
        match self {
            Self::Up => 0,
            Self::Down { .. } => 1,
            Self::Gone { .. } => 2,
            Self::Forgotten => 3,
        }
    }

    /// Time until which a claim of the replica can be adopted. `None` means that there is no limit.
    pub(super) fn adoptable_until(self, linger: Duration) -> Option<Time> {
        self.down_since().map(|since| since.plus(linger))
    }

    /// Time from which a claim of the replica is hidden.
    pub(super) fn hidden_from(self, linger: Duration) -> Option<Time> {
        self.down_since().map(|since| since.plus(linger + linger.min(ADOPTION_TRAVELS)))
    }
}

/// A replica that is up again after its claims were hidden. Some of its clients may have left, so
/// the claims stay hidden until this node has caught up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Rejoin {
    /// Counter of the replica itself. `None` until the replica has reported it.
    pub(super) counter: Option<u64>,
    /// The node waits for the report until this time.
    pub(super) until: Time,
    /// Time since which the replica had been down.
    pub(super) down_since: LastHeard,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct ReplicaState {
    pub(super) replica: Replica,
    pub(super) status: ReplicaStatus,
    /// This node has seen the replica up. The node's own observation of the replica's end then
    /// counts, not reports.
    pub(super) seen_up: bool,
    /// Another node has reported the replica's end.
    pub(super) end_reported: bool,
    pub(super) returning: Option<Rejoin>,
    /// All operations up to this one are known.
    pub(super) counter: u64,
    /// Like `counter`. Ahead of it only while a full state is being applied and all of its claims
    /// are added.
    pub(super) covered: u64,
    /// Claims of the replica, in the order of their counters.
    pub(super) dots: Sorted,
    pub(super) hidden: usize,
    /// Number of claims in the namespace of `Tracker::count_records` that are not hidden.
    pub(super) records: usize,
    /// Longest linger of all claims that the replica ever had on this node.
    pub(super) longest_linger: Duration,
    /// A counter of the replica, and the number of this node's operations that it knew at that
    /// time. Operations up to this counter were made without knowing more.
    pub(super) knew: Option<(u64, u64)>,
    /// Exclusive or of the hashes of the claims' counters. Claims that wait for their successor are
    /// left out, so nodes that have removed them have the same digest.
    pub(super) digest: u64,
    pub(super) log: Log,
    /// Number of full states of the replica that were applied.
    pub(super) full_states: u64,
    /// The digest differed from that of the replica itself. The next full state is accepted even if
    /// it contradicts known data.
    pub(super) repairing: bool,
}

impl ReplicaState {
    /// Returns true if the replica was returning and its claims can be shown again.
    pub(super) fn has_returned(&mut self, now: Option<Time>) -> bool {
        let has = |returning: &Rejoin| {
            returning.counter.is_some_and(|counter| self.counter >= counter)
                || now.is_some_and(|now| returning.until <= now)
        };
        let has_returned = self.returning.as_ref().is_some_and(has);
        self.returning = self.returning.filter(|_| !has_returned);
        has_returned
    }

    /// Handles a report of another node about the replica's end. The latest time is correct,
    /// because the other nodes lost contact earlier. Returns true if the lifetime of the replica's
    /// claims has changed.
    pub(super) fn report_end(&mut self, reported: LastHeard) -> bool {
        if self.seen_up {
            return false;
        }
        let (ReplicaStatus::Down { since } | ReplicaStatus::Gone { since }) = &mut self.status
        else {
            return false;
        };
        let is_first = !std::mem::replace(&mut self.end_reported, true);
        let is_same_end = since.0.abs_diff(reported.0) < SAME_END_US;
        let is_better = if reported < *since { is_same_end } else { !is_same_end };
        if is_first || is_better {
            *since = reported;
        }
        is_first || is_better
    }
}

#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Replicas {
    known: Slab<ReplicaId, ReplicaState>,
    by_name: BTreeMap<Replica, ReplicaId>,
    /// Highest forgotten incarnation of each name. Entries are never dropped, because they are
    /// small and few.
    forgotten: VClock<NodeName>,
}

/// Spreads the bits of a counter. Otherwise the exclusive or of consecutive counters would not
/// distinguish them.
pub(super) fn hash_of_counter(counter: u64) -> u64 {
    let mut x = counter.wrapping_add(0x9e37_79b9_7f4a_7c15);
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

impl Replicas {
    pub(super) fn find(&self, replica: &Replica) -> Option<ReplicaId> {
        self.by_name.get(replica).copied()
    }

    pub(super) fn insert(&mut self, replica: &Replica, status: ReplicaStatus) -> ReplicaId {
        let known = ReplicaState {
            replica: replica.clone(),
            status,
            seen_up: status == ReplicaStatus::Up,
            end_reported: false,
            returning: None,
            counter: 0,
            covered: 0,
            dots: Sorted::default(),
            hidden: 0,
            records: 0,
            longest_linger: Duration::ZERO,
            knew: None,
            digest: 0,
            log: Log::default(),
            full_states: 0,
            repairing: false,
        };
        let id = self.known.insert(known);
        self.by_name.insert(replica.clone(), id);
        id
    }

    /// Call it when nothing refers to the replica any more.
    pub(super) fn remove(&mut self, id: ReplicaId) {
        if let Some(known) = self.known.remove(id) {
            self.by_name.remove(&known.replica);
        }
    }

    pub(super) fn get(&self, id: ReplicaId) -> Option<&ReplicaState> {
        self.known.get(id)
    }

    /// Changes the numbers of this node's operations that other replicas know.
    pub(super) fn renumber_known(&mut self, renumber: impl Fn(u64) -> u64) {
        for id in self.by_name.values() {
            if let Some((_, ours)) = &mut self.known[*id].knew {
                *ours = renumber(*ours);
            }
        }
    }

    /// In the order of replicas.
    pub(super) fn iter(&self) -> impl Iterator<Item = (ReplicaId, &ReplicaState)> {
        self.by_name.values().map(|id| (*id, &self.known[*id]))
    }

    pub(super) fn of_name<'a>(
        &'a self,
        name: &'a NodeName,
    ) -> impl Iterator<Item = (ReplicaId, &'a ReplicaState)> {
        let first = Replica { name: name.clone(), incarnation: Incarnation(0) };
        let of = self.by_name.range(first..).take_while(move |(replica, _)| replica.name == *name);
        of.map(|(_, id)| (*id, &self.known[*id]))
    }

    /// Forgets this incarnation and older ones of the same name.
    pub(super) fn set_forgotten(&mut self, replica: &Replica) {
        self.forgotten.apply(crdts::Dot::new(replica.name.clone(), replica.incarnation.0));
    }

    #[cfg(test)]
    pub(super) fn forgotten(&self) -> &VClock<NodeName> {
        &self.forgotten
    }

    pub(super) fn is_forgotten(&self, replica: &Replica) -> bool {
        replica.incarnation.0 <= self.forgotten.get(&replica.name)
    }

    /// Whether a newer incarnation of the same name is or was known.
    pub(super) fn is_outdated(&self, replica: &Replica) -> bool {
        let newer = |(_, known): (ReplicaId, &ReplicaState)| {
            known.replica.incarnation > replica.incarnation
        };
        self.is_forgotten(replica) || self.of_name(&replica.name).any(newer)
    }

    /// Whether the claim that this operation made is or was known. Also true if no data of its
    /// replica can arrive any more.
    pub(super) fn covers(&self, dot: &Dot) -> bool {
        match self.find(&dot.actor) {
            Some(id) => {
                let known = &self.known[id];
                known.status == ReplicaStatus::Forgotten || known.covered >= dot.counter
            }
            None => self.is_forgotten(&dot.actor),
        }
    }
}

impl std::ops::Index<ReplicaId> for Replicas {
    type Output = ReplicaState;

    fn index(&self, id: ReplicaId) -> &ReplicaState {
        &self.known[id]
    }
}

impl std::ops::IndexMut<ReplicaId> for Replicas {
    fn index_mut(&mut self, id: ReplicaId) -> &mut ReplicaState {
        &mut self.known[id]
    }
}
