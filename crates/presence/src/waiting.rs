//! Withdrawals that wait for their successor. A claim that was withdrawn in favour of another one
//! stays until the other claim is known. A presence that changes its node or session therefore
//! never seems to leave, in whatever order messages arrive.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{Replica, Time};

use super::Dot;
use super::ids::{Id as _, SlotId};
use super::replica::Replicas;

/// Time after which a withdrawal is applied if the replica of its successor is unknown. The claim's
/// linger applies if it is longer.
pub(super) const UNKNOWN_REPLICA_WAIT: std::time::Duration = std::time::Duration::from_secs(5);

/// Longest chain of successors that is followed.
const HOPS_MAX: usize = 64;

/// Number of successors that are kept for claims that were never seen.
const FORWARDS_MAX: usize = 65_536;

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct PendingWithdrawal {
    /// Claim that must be known first.
    pub(super) successor: Dot,
    pub(super) since: Time,
}

#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct PendingWithdrawals {
    by_slot: HashMap<SlotId, PendingWithdrawal, foldhash::fast::RandomState>,
    by_successor: BTreeSet<(Replica, u64, SlotId)>,
    /// Claims that were added and removed before this node knew them, and their successors. Other
    /// claims may have been withdrawn in favour of them.
    forwards: BTreeMap<Dot, Dot>,
}

impl PendingWithdrawals {
    pub(super) fn len(&self) -> usize {
        self.by_slot.len()
    }

    pub(super) fn get(&self, slot: SlotId) -> Option<&PendingWithdrawal> {
        self.by_slot.get(&slot)
    }

    /// The claim that must be known before a claim with this successor may be removed. `None` if
    /// nothing is missing.
    pub(super) fn blocker(&self, replicas: &Replicas, successor: &Dot) -> Option<Dot> {
        let mut dot = successor;
        for _ in 0..HOPS_MAX {
            if !replicas.covers(dot) {
                return Some(dot.clone());
            }
            dot = self.forwards.get(dot)?;
        }
        None
    }

    pub(super) fn add(&mut self, slot: SlotId, successor: Dot, since: Time) {
        self.remove(slot);
        self.by_successor.insert((successor.actor.clone(), successor.counter, slot));
        self.by_slot.insert(slot, PendingWithdrawal { successor, since });
    }

    pub(super) fn remove(&mut self, slot: SlotId) {
        if let Some(PendingWithdrawal { successor, .. }) = self.by_slot.remove(&slot) {
            self.by_successor.remove(&(successor.actor, successor.counter, slot));
            shrink_map(&mut self.by_slot);
        }
    }

    /// Claims that wait for operations of this replica up to `counter`.
    pub(super) fn on(&self, replica: &Replica, counter: u64) -> Vec<SlotId> {
        let range = (replica.clone(), 0, SlotId::new(0))..=(replica.clone(), counter, SlotId::NONE);
        self.by_successor.range(range).map(|(_, _, slot)| *slot).collect()
    }

    /// Records that `from`, which was never seen here, was withdrawn in favour of `to`.
    pub(super) fn forward(&mut self, from: Dot, to: Dot) {
        if self.forwards.len() >= FORWARDS_MAX {
            self.forwards.pop_first();
        }
        self.forwards.insert(from, to);
    }

    /// Drops chains that end in a known claim. Call it rarely, because it visits all of them.
    pub(super) fn prune(&mut self, replicas: &Replicas) {
        let known = |dot: &Dot| replicas.covers(dot);
        // A chain stays while its end is unknown.
        let open: Vec<bool> = {
            let is_open = |to: &Dot| {
                let mut dot = to;
                for _ in 0..HOPS_MAX {
                    if !known(dot) {
                        return true;
                    }
                    match self.forwards.get(dot) {
                        Some(next) => dot = next,
                        None => return false,
                    }
                }
                false
            };
            self.forwards.values().map(is_open).collect()
        };
        let mut open = open.into_iter();
        self.forwards.retain(|_, _| open.next().unwrap_or(true));
    }

    pub(super) fn all_forwards(&self) -> &BTreeMap<Dot, Dot> {
        &self.forwards
    }

    pub(super) fn forwards(&self) -> usize {
        self.forwards.len()
    }
}
