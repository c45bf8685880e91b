//! Merging of deltas. An interval that starts after the known operations is rejected, because
//! operations are missing. Known operations are skipped. Deltas may therefore arrive late, twice or
//! never: after repair, all nodes have the same state.

use std::collections::HashMap;

use waxwing_base::types::{NodeName, Time};

use super::super::claim_state::{ClaimEvent, ClaimState};
use super::super::replica::ReplicaStatus;
use super::super::{
    Delta, DeltaEntry, Diff, Dot, InjectedBug, Kind, MergeError, Merged, Removal, Tracker,
    UntrackRecord,
};
use crate::ids::{ReplicaId, SlotId};

/// Counters, claim numbers and revisions above this are invalid.
const ABSURD: u64 = 1 << 60;

/// Number of entries that are prefetched together. Their data must stay in the processor's cache
/// until it is used.
pub(super) const FETCH: usize = 64;

impl Tracker {
    /// `source` is the peer that sent the delta. All parts of a full state must come from the same
    /// peer.
    pub fn merge(
        &mut self,
        source: &NodeName,
        delta: Delta,
        now: Time,
        diff: &mut Diff,
    ) -> Result<Merged, MergeError> {
        check(&delta)?;
        if delta.replica == *self.me() {
            return Err(MergeError::Own);
        }
        if self.replicas.is_forgotten(&delta.replica) {
            if self.injected_bug != Some(InjectedBug::ForgottenTaken) {
                return Err(MergeError::Forgotten(delta.replica));
            }
            if self.replicas.find(&delta.replica).is_none() {
                self.replicas.insert(&delta.replica, ReplicaStatus::Up);
            }
        }
        let known = self.know(&delta.replica, now);
        let id = known.ok_or_else(|| MergeError::Unknown(delta.replica.clone()))?;
        if let Some(down_for) = delta.down_for {
            self.down_for(id, down_for, now);
        }
        let mut merged = Merged::default();
        match delta.kind {
            Kind::FullState { .. } => {
                merged = self.stage(id, source, delta, now)?;
            }
            Kind::Interval => {
                if let Some(delta) = self.queue_behind_full_state(id, delta) {
                    merged = self.merge_interval(id, delta, now)?;
                }
            }
        }
        let claims = self.set.slots.len();
        self.proceed(now, diff);
        merged.more = !self.work.is_empty();
        // A small full state has been applied at this point.
        merged.adds += self.set.slots.len().saturating_sub(claims);
        merged.removes += claims.saturating_sub(self.set.slots.len());
        Ok(merged)
    }

    pub(super) fn merge_interval(
        &mut self,
        id: ReplicaId,
        delta: Delta,
        now: Time,
    ) -> Result<Merged, MergeError> {
        let have = self.replicas[id].counter;
        let mut merged = Merged::default();
        if delta.to <= have {
            return Ok(merged);
        }
        if delta.from > have && self.injected_bug != Some(InjectedBug::GapApplied) {
            return Err(MergeError::Gap { have, from: delta.from });
        }
        let to = delta.to;
        for some in delta.adds.chunks(FETCH) {
            let near = self.set.fetch(some);
            for (entry, near) in some.iter().zip(near) {
                if entry.counter > have && self.add(id, entry, near, to, now) {
                    merged.adds += 1;
                }
            }
        }
        // Advance the counter first, because a successor may be in the same interval.
        self.advance(id, to);
        let known = |removal: &&Removal| self.slot_of(id, removal.counter).is_some();
        let relevant =
            delta.removes.iter().filter(|removal| removal.counter > have || known(removal));
        let untracked: Vec<_> = relevant.filter_map(|removal| removal.untracked).collect();
        self.untrack_adopted(untracked, now);
        // Handle claims that were added and removed in the interval first. A chain of successors
        // may lead through them.
        let (here, passed): (Vec<_>, Vec<_>) =
            delta.removes.iter().partition(|removal| self.slot_of(id, removal.counter).is_some());
        for removal in passed.into_iter().chain(here) {
            merged.removes += usize::from(self.remove(id, removal, (have, to), now));
        }
        let replica = delta.replica;
        self.resolve(&replica, to, now);
        Ok(merged)
    }

    /// Returns false if the replica already has a later claim of the same presence.
    pub(super) fn add(
        &mut self,
        id: ReplicaId,
        entry: &DeltaEntry,
        near: Option<usize>,
        to: u64,
        now: Time,
    ) -> bool {
        let presence = self.set.presence(&entry.topic, &entry.claim, near);
        self.touch(presence);
        let old = self.claim_of(presence, id);
        if let Some(old) = old {
            let counter = self.set.slots[old].counter;
            if counter >= entry.counter {
                return false;
            }
            // A replica has one claim per presence. The later claim replaces the earlier one.
            let replica = self.replicas[id].replica.clone();
            let because = Some(Dot { actor: replica, counter: entry.counter });
            let have = self.replicas[id].counter;
            self.log(id, (have, to), &Removal { counter, because, untracked: None }, now);
        }
        let slot = self.put(presence, entry.claim.clone(), id, entry.counter);
        if let Some(old) = old {
            self.take(old);
        }
        if self.replicas[id].status != ReplicaStatus::Up {
            // A claim whose linger is over must not begin to show.
            self.review_at(slot, now, now);
        }
        true
    }

    /// Applies one removal by operations in (have, to]. Returns true if a claim was removed.
    fn remove(
        &mut self,
        id: ReplicaId,
        removal: &Removal,
        (have, to): (u64, u64),
        now: Time,
    ) -> bool {
        let Some(slot) = self.slot_of(id, removal.counter) else {
            // The claim was added and removed before this node knew it. Other nodes may know the
            // claim, and other claims may have been withdrawn in favour of it.
            if removal.counter > have {
                self.log(id, (have, to), removal, now);
                if let Some(successor) = &removal.because {
                    let replica = self.replicas[id].replica.clone();
                    let dot = Dot { actor: replica, counter: removal.counter };
                    self.waiting.forward(dot, successor.clone());
                    self.schedule_housekeeping(now);
                }
            }
            return false;
        };
        if self.set.slots[slot].state == ClaimState::Withdrawn {
            return false;
        }
        if let Some(UntrackRecord { session, at, .. }) = removal.untracked {
            self.abandon_untracked(self.set.slots[slot].presence, session, at, now);
        }
        self.log(id, (have, to), removal, now);
        self.retire(slot, removal.because.as_ref(), now)
    }

    /// Removes a withdrawn claim, or lets it wait for its successor. Returns true if the claim was
    /// removed.
    pub(super) fn retire(&mut self, slot: SlotId, because: Option<&Dot>, now: Time) -> bool {
        self.touch(self.set.slots[slot].presence);
        let blocker = because.and_then(|dot| self.waiting.blocker(&self.replicas, dot));
        match blocker {
            Some(successor) if self.set.slots[slot].state != ClaimState::Hidden => {
                self.change_state(slot, ClaimEvent::Withdraw);
                self.waiting.add(slot, successor, now);
                self.review(slot, now);
                self.set.slots.get(slot).is_none()
            }
            // Hidden claims don't have to wait.
            _ => {
                self.take(slot);
                true
            }
        }
    }
}

/// Rejects deltas that no correct node sends.
fn check(delta: &Delta) -> Result<(), MergeError> {
    let is_full_state = matches!(delta.kind, Kind::FullState { .. });
    if delta.to > ABSURD || delta.from > delta.to {
        return Err(MergeError::Malformed("its counters are out of order"));
    }
    if is_full_state && delta.from != 0 {
        return Err(MergeError::Malformed("a full state must start at 0"));
    }
    let mut last = delta.from;
    for entry in &delta.adds {
        if entry.counter <= last || entry.counter > delta.to {
            return Err(MergeError::Malformed("its entries are out of order or out of range"));
        }
        if entry.claim.number() > ABSURD || entry.claim.revision() > ABSURD {
            return Err(MergeError::Malformed("the number or revision of a claim is too high"));
        }
        last = entry.counter;
    }
    for removal in &delta.removes {
        let mut is_valid = (1..=delta.to).contains(&removal.counter);
        if let Some(because) = &removal.because {
            // Successors are later operations, so every chain of them ends.
            is_valid &= (1..=ABSURD).contains(&because.counter)
                && (because.actor != delta.replica || because.counter > removal.counter);
        }
        if !is_valid {
            return Err(MergeError::Malformed("a removal has invalid counters"));
        }
    }
    Ok(())
}

/// Removals of a full state by counter.
pub(super) fn by_counter(removes: Vec<Removal>) -> HashMap<u64, Removal> {
    removes.into_iter().map(|removal| (removal.counter, removal)).collect()
}
