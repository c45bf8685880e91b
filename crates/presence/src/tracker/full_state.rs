//! Full states: all claims of one replica, received in parts. The node collects the parts until the
//! last one has arrived, and then applies the state in steps: claims are added first, and then
//! missing claims are removed. Until that is done, the replica's counter stays unchanged, the node
//! serves no data of the replica, and new deltas are queued.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use waxwing_base::types::{NodeName, Replica, Time};

use super::super::claim_state::ClaimState;
use super::super::{Delta, DeltaEntry, Dot, Kind, MergeError, Merged, Removal, Tracker};
use super::merge::{FETCH, by_counter};
use super::work::Work;
use crate::ids::ReplicaId;

/// An incomplete full state is dropped if no part arrives for this time.
const STAGE_KEPT: Duration = Duration::from_secs(2);

/// Largest number and size of the deltas that are queued behind a full state. Further deltas are
/// requested again later.
const BEHIND_MAX: usize = 256;
const BEHIND_BYTES_MAX: usize = 16 << 20;

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct IncomingFullState {
    to: u64,
    adds: Vec<DeltaEntry>,
    removes: Vec<Removal>,
    received_at: Time,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct ApplyingFullState {
    to: u64,
    adds: Vec<DeltaEntry>,
    removes: HashMap<u64, Removal>,
    /// Number of `adds` that are applied.
    added: usize,
    /// Set when all `adds` are applied. Existing claims up to this counter have been checked.
    swept: Option<u64>,
    behind: VecDeque<Delta>,
    behind_bytes: usize,
}

impl Tracker {
    /// Gives each part of a full state more time to arrive.
    pub const fn set_part_margin(&mut self, margin: Duration) {
        self.part_margin = margin;
    }

    /// Whether a full state of this replica is being received or applied.
    pub(super) fn awaits_full_state(&self, replica: ReplicaId, now: Time) -> bool {
        let fresh = |stage: &IncomingFullState| {
            now.since(stage.received_at) < STAGE_KEPT + self.part_margin
        };
        self.applying.contains_key(&replica)
            || self.stages.iter().any(|((of, _), stage)| *of == replica && fresh(stage))
    }

    pub(super) fn stage(
        &mut self,
        id: ReplicaId,
        source: &NodeName,
        delta: Delta,
        now: Time,
    ) -> Result<Merged, MergeError> {
        let Kind::FullState { first, last } = delta.kind else { return Ok(Merged::default()) };
        self.stages.retain(|_, stage| now.since(stage.received_at) < STAGE_KEPT + self.part_margin);
        let key = (id, source.clone());
        if first {
            let stage = IncomingFullState {
                to: delta.to,
                adds: delta.adds,
                removes: delta.removes,
                received_at: now,
            };
            self.stages.insert(key.clone(), stage);
        } else {
            let stage = self.stages.get_mut(&key).ok_or(MergeError::NoBeginning)?;
            let after = stage.adds.last().map_or(0, |entry| entry.counter);
            let ordered = delta.adds.first().is_none_or(|entry| entry.counter > after);
            if stage.to != delta.to || !ordered {
                self.stages.remove(&key);
                return Err(MergeError::Malformed("parts of different full states"));
            }
            stage.adds.extend(delta.adds);
            stage.removes.extend(delta.removes);
            stage.received_at = now;
        }
        if !last {
            return Ok(Merged::default());
        }
        let Some(stage) = self.stages.remove(&key) else { return Ok(Merged::default()) };
        let known = &self.replicas[id];
        let is_newer = stage.to > known.counter || (known.repairing && stage.to == known.counter);
        if is_newer && !self.applying.contains_key(&id) {
            let applying = ApplyingFullState {
                to: stage.to,
                adds: stage.adds,
                removes: by_counter(stage.removes),
                added: 0,
                swept: None,
                behind: VecDeque::new(),
                behind_bytes: 0,
            };
            self.applying.insert(id, applying);
            self.work.push_front(Work::FullState { replica: id });
        }
        Ok(Merged::default())
    }

    /// Drops the parts of a full state that a peer has sent. The other parts will not arrive, or
    /// exceed a limit.
    pub fn abandon(&mut self, replica: &Replica, source: &NodeName) {
        if let Some(id) = self.replicas.find(replica) {
            self.stages.remove(&(id, source.clone()));
        }
    }

    /// Queues an interval if a full state is being applied. Otherwise returns the interval.
    pub(super) fn queue_behind_full_state(&mut self, id: ReplicaId, delta: Delta) -> Option<Delta> {
        match self.applying.get_mut(&id) {
            None => Some(delta),
            Some(applying) => {
                let bytes = applying.behind_bytes + delta.size();
                if applying.behind.len() < BEHIND_MAX && bytes <= BEHIND_BYTES_MAX {
                    applying.behind_bytes = bytes;
                    applying.behind.push_back(delta);
                }
                None
            }
        }
    }

    /// Returns true if there is more to apply.
    pub(super) fn apply_full_state(&mut self, id: ReplicaId, left: &mut usize, now: Time) -> bool {
        let Some(mut applying) = self.applying.remove(&id) else { return false };
        let (have, repairing) = (self.replicas[id].counter, self.replicas[id].repairing);
        let to = applying.to;
        if applying.swept.is_none() {
            let most = applying.adds.len().min(applying.added + *left);
            for some in applying.adds[applying.added..most].chunks(FETCH) {
                let near = self.set.fetch(some);
                for (entry, near) in some.iter().zip(near) {
                    // A known claim that is missing here has been removed, unless the data of this
                    // node is known to be wrong.
                    let lacks = || self.slot_of(id, entry.counter).is_none();
                    if entry.counter > have || repairing && lacks() {
                        self.add(id, entry, near, to, now);
                    }
                }
            }
            *left -= most - applying.added;
            applying.added = most;
            if applying.added == applying.adds.len() {
                let known = &mut self.replicas[id];
                known.covered = known.covered.max(to);
                applying.swept = Some(0);
                let replica = known.replica.clone();
                self.add_forwards(id, &applying, have, now);
                self.resolve(&replica, to, now);
            }
        }
        if let Some(swept) = applying.swept
            && *left > 0
        {
            let limit = *left;
            let slots = self.next_of(id, swept, limit);
            *left -= slots.len();
            let mut done = slots.len() < limit;
            let mut untracked = Vec::new();
            for slot in slots {
                let counter = self.set.slots[slot].counter;
                applying.swept = Some(counter);
                if counter > to {
                    done = true;
                    break;
                }
                let exists =
                    applying.adds.binary_search_by_key(&counter, |add| add.counter).is_ok();
                let removal = applying.removes.get(&counter);
                // The state has the claim and its removal, because the sender also waits for the
                // successor.
                if self.set.slots[slot].state != ClaimState::Withdrawn
                    && (!exists || removal.is_some())
                {
                    untracked.extend(removal.and_then(|removal| removal.untracked));
                    self.retire(slot, removal.and_then(|removal| removal.because.as_ref()), now);
                }
            }
            self.untrack_adopted(untracked, now);
            if done {
                self.applied(id, applying, now);
                return false;
            }
        }
        self.applying.insert(id, applying);
        true
    }

    /// Handles claims that were added and removed before this node knew them, and records their
    /// successors.
    fn add_forwards(&mut self, id: ReplicaId, applying: &ApplyingFullState, have: u64, now: Time) {
        let replica = self.replicas[id].replica.clone();
        let mut untracked = Vec::new();
        for (counter, removal) in &applying.removes {
            let exists = applying.adds.binary_search_by_key(counter, |add| add.counter).is_ok();
            if *counter > have && !exists {
                untracked.extend(removal.untracked);
            }
            if let Some(successor) = &removal.because
                && *counter > have
                && !exists
            {
                let dot = Dot { actor: replica.clone(), counter: *counter };
                self.waiting.forward(dot, successor.clone());
                self.schedule_housekeeping(now);
            }
        }
        self.untrack_adopted(untracked, now);
    }

    fn applied(&mut self, id: ReplicaId, applying: ApplyingFullState, now: Time) {
        let to = applying.to;
        self.advance(id, to);
        let known = &mut self.replicas[id];
        known.repairing = false;
        known.full_states += 1;
        known.log.restart(to);
        // In the order of counters, so that nodes that apply the same state have the same log.
        let mut removes: Vec<_> = applying.removes.into_iter().collect();
        removes.sort_unstable_by_key(|(counter, _)| *counter);
        for (_, removal) in removes.iter().filter(|(_, removal)| removal.has_reason()) {
            self.log(id, (0, to), removal, now);
        }
        for delta in applying.behind {
            // Deltas that don't fit are requested again.
            let _ = self.merge_interval(id, delta, now);
        }
    }
}
