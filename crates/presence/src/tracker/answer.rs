//! Answers for nodes that lack data: version vectors, intervals and full states. A node answers for
//! every replica, not only for itself. The last operations of a dead node therefore reach all nodes
//! through any node that knows them.

use std::collections::HashSet;
use std::hash::Hasher;
use std::time::Duration;

use siphasher::sip::SipHasher13;
use waxwing_base::types::{Replica, Time};

use super::super::claim_state::ClaimState;
use super::super::replica::{ReplicaState, ReplicaStatus};
use super::super::{Answer, Delta, DeltaEntry, InjectedBug, Kind, Removal, Tracker, VersionEntry};
use crate::ids::ReplicaId;

/// Scan of a replica's full state. The caller locks the shard for one step at a time.
#[derive(Debug)]
pub struct FullStateScan {
    replica: Replica,
    start: Option<ScanStart>,
    /// All entries up to this counter have been read.
    after: u64,
    adds: Vec<DeltaEntry>,
    /// Removals of entries that waited for their successor when they were read.
    removes: Vec<Removal>,
}

#[derive(Debug, Clone, Copy)]
struct ScanStart {
    counter: u64,
    /// Number of full states that had been applied on this node.
    full_states: u64,
}

#[derive(Debug)]
pub enum ScanProgress {
    /// Continue the scan.
    More,
    /// The complete state as one part; see [`Delta::into_parts`].
    FullState(Delta),
    /// The replica is unknown, or a full state of it is being applied.
    Nothing,
}

impl FullStateScan {
    pub fn new(replica: &Replica) -> Self {
        let replica = replica.clone();
        Self { replica, start: None, after: 0, adds: Vec::new(), removes: Vec::new() }
    }
}

impl Tracker {
    /// Version vector: the operations of each replica that this node knows, itself included.
    /// Forgotten replicas are left out. The entries are sorted by replica.
    pub fn version_vector(&self) -> Vec<VersionEntry> {
        let entry = |(id, known): (ReplicaId, &ReplicaState)| VersionEntry {
            replica: known.replica.clone(),
            counter: known.counter,
            digest: known.digest,
            settled: !self.applying.contains_key(&id),
        };
        let all =
            self.replicas.iter().filter(|(_, known)| known.status != ReplicaStatus::Forgotten);
        all.map(entry).collect()
    }

    /// Replicas that are down and have left claims, with the time since a node last heard from
    /// them. Replicas are left out if this node neither saw their end nor received a report of it.
    pub fn down(&self, now: Time) -> Vec<(Replica, Duration)> {
        let left = self.replicas.iter().filter(|(_, known)| !known.dots.is_empty());
        left.filter_map(|(_, known)| Some((known.replica.clone(), down_for(known, now)?))).collect()
    }

    /// One hash of the complete version vector.
    pub fn version_vector_hash(&self) -> u64 {
        let mut hash = SipHasher13::new_with_keys(0, 0);
        for (_, known) in self.replicas.iter() {
            if needs_comparison(known) {
                hash.write(known.replica.name.as_str().as_bytes());
                hash.write_u64(known.replica.incarnation.0);
                hash.write_u64(known.counter);
                hash.write_u64(known.digest);
            }
        }
        hash.finish()
    }

    /// The counter and the digest of one entry of the version vector. `None` if the replica is
    /// unknown, or is not up and has left nothing to compare.
    pub fn version_of(&self, replica: &Replica) -> Option<(u64, u64)> {
        let (_, known) = self.served(replica)?;
        let matters = known.status == ReplicaStatus::Up || needs_comparison(known);
        matters.then_some((known.counter, known.digest))
    }

    /// Replicas other than this node that are not up, or for which `is_linked` returns `false`.
    pub fn unlinked(&self, is_linked: impl Fn(&Replica) -> bool) -> impl Iterator<Item = &Replica> {
        let unlinked = self.replicas.iter().filter(move |(id, known)| {
            *id != self.me && !(known.status == ReplicaStatus::Up && is_linked(&known.replica))
        });
        unlinked.map(|(_, known)| &known.replica)
    }

    /// Counter of this node's last operation.
    pub fn own_counter(&self) -> u64 {
        self.replicas[self.me].counter
    }

    /// Returns `None` if the replica is unknown or forgotten.
    pub fn counter_of(&self, replica: &Replica) -> Option<u64> {
        self.served(replica).map(|(_, known)| known.counter)
    }

    /// Whether the replica was forgotten, or its name has a newer incarnation.
    pub fn is_outdated(&self, replica: &Replica) -> bool {
        self.replicas.is_outdated(replica)
    }

    fn served(&self, replica: &Replica) -> Option<(ReplicaId, &ReplicaState)> {
        let id = self.replicas.find(replica)?;
        let known = &self.replicas[id];
        (known.status != ReplicaStatus::Forgotten).then_some((id, known))
    }

    /// Answers a node that knows the replica up to `from`. An interval has about `entries_max`
    /// entries and as many removals at most. A full state has no limit. While a full state of the
    /// replica is being applied here, the answer is `UpToDate`.
    pub fn interval(&self, replica: &Replica, from: u64, entries_max: usize, now: Time) -> Answer {
        let Some((id, known)) = self.served(replica) else { return Answer::Unknown };
        if from >= known.counter || self.applying.contains_key(&id) {
            return Answer::UpToDate;
        }
        if !known.log.reaches(from) {
            return self.full_state(replica, now);
        }
        let most = entries_max.max(1);
        let mut to = known.counter;
        if let Some(at) = known.log.nth_after(from, most) {
            // End before that removal, or after it if it belongs to a group of removals.
            to = if at - 1 > from { at - 1 } else { at };
        }
        let mut adds = self.entries(known, from, to, most + 1);
        if adds.len() > most {
            adds.truncate(most);
            to = adds.last().map_or(to, |entry| entry.counter);
        }
        let mut removes = known.log.removals(replica, from, to);
        removes.extend(self.withdrawn(&adds, known));
        let kind = Kind::Interval;
        let down_for = down_for(known, now);
        Answer::Interval(Delta {
            replica: replica.clone(),
            from,
            to,
            adds,
            removes,
            kind,
            down_for,
        })
    }

    /// Whether an interval from this counter can be served. Otherwise a full state is needed.
    pub fn reaches(&self, replica: &Replica, from: u64) -> bool {
        self.served(replica).is_none_or(|(_, known)| known.log.reaches(from))
    }

    /// Full state of the replica, even if the log could serve an interval. This answers requests
    /// with `is_full`.
    pub fn full_state(&self, replica: &Replica, now: Time) -> Answer {
        if self.served(replica).is_none() {
            return Answer::Unknown;
        }
        let mut scan = FullStateScan::new(replica);
        match self.read_full_state(&mut scan, usize::MAX, now) {
            ScanProgress::FullState(full_state) => Answer::FullState(full_state),
            ScanProgress::More | ScanProgress::Nothing => Answer::UpToDate,
        }
    }

    /// Reads about `most` more entries. The result is the full state at the time of the last call,
    /// whatever has changed since the first call.
    pub fn read_full_state(
        &self,
        scan: &mut FullStateScan,
        most: usize,
        now: Time,
    ) -> ScanProgress {
        let Some((id, known)) = self.served(&scan.replica) else { return ScanProgress::Nothing };
        if self.applying.contains_key(&id) {
            return ScanProgress::Nothing;
        }
        let start = scan.start.filter(|start| {
            // Otherwise it is unknown which of the entries have been removed.
            start.full_states == known.full_states && known.log.reaches(start.counter)
        });
        if start.is_none() {
            *scan = FullStateScan::new(&scan.replica);
            scan.start = Some(ScanStart { counter: known.counter, full_states: known.full_states });
            // Growing the list would copy all entries again and again.
            scan.adds.reserve_exact(known.dots.len() + known.dots.len() / 8);
        }
        let to = known.counter;
        let adds = self.entries(known, scan.after, to, most);
        scan.removes.extend(self.withdrawn(&adds, known));
        let is_last = adds.len() < most;
        if let Some(last) = adds.last() {
            scan.after = last.counter;
        }
        scan.adds.extend(adds);
        if !is_last {
            return ScanProgress::More;
        }
        let (mut adds, withdrawn) =
            (std::mem::take(&mut scan.adds), std::mem::take(&mut scan.removes));
        let mut removes = known.log.removals(&known.replica, 0, to);
        let was_read = |counter| adds.binary_search_by_key(&counter, |add| add.counter).is_ok();
        let gone = |counter| was_read(counter) && self.slot_of(id, counter).is_none();
        let logged = removes.iter().map(|removal| removal.counter);
        let (logged, gone): (HashSet<u64>, HashSet<u64>) =
            (logged.clone().collect(), logged.filter(|counter| gone(*counter)).collect());
        if !gone.is_empty() {
            adds.retain(|add| !gone.contains(&add.counter));
        }
        // A claim that left is missing in the full state, which is enough. Keep only removals with
        // a reason.
        removes.retain(Removal::has_reason);
        removes.extend(withdrawn.into_iter().filter(|one| !logged.contains(&one.counter)));
        let kind = Kind::FullState { first: true, last: true };
        let (replica, down_for) = (known.replica.clone(), down_for(known, now));
        ScanProgress::FullState(Delta { replica, from: 0, to, adds, removes, kind, down_for })
    }

    /// Claims that were added in (from, to] and still exist, withdrawn or not.
    fn entries(&self, known: &ReplicaState, from: u64, to: u64, most: usize) -> Vec<DeltaEntry> {
        let slots = &self.set.slots;
        let place = known.dots.seek(|slot| slots[slot].counter.cmp(&(from + 1)));
        let found = known.dots.iter_from(place).map(|slot| &slots[slot]);
        let found = found.take_while(|slot| slot.counter <= to);
        let found = found.filter(|slot| {
            slot.state != ClaimState::Withdrawn
                || self.injected_bug != Some(InjectedBug::WaitingLeftOut)
        });
        let entry = |slot: &super::Slot| DeltaEntry {
            counter: slot.counter,
            topic: self.set.topic(slot.presence).clone(),
            claim: slot.claim.clone(),
        };
        found.take(most).map(entry).collect()
    }

    /// Removals for entries that wait for their successor. A node that gets such an entry must also
    /// learn of the successor.
    fn withdrawn(&self, adds: &[DeltaEntry], known: &ReplicaState) -> Vec<Removal> {
        if self.waiting.len() == 0 {
            return Vec::new();
        }
        let slots = &self.set.slots;
        let waits = |entry: &DeltaEntry| {
            let slot = known.dots.find(|slot| slots[slot].counter.cmp(&entry.counter))?;
            let because = self.waiting.get(slot)?.successor.clone();
            Some(Removal { counter: entry.counter, because: Some(because), untracked: None })
        };
        adds.iter().filter_map(waits).collect()
    }
}

/// A replica without operations needs no comparison. Nor does one that can't return and has no
/// claims.
fn needs_comparison(known: &ReplicaState) -> bool {
    match known.status {
        ReplicaStatus::Up | ReplicaStatus::Down { .. } => known.counter > 0,
        ReplicaStatus::Gone { .. } => !known.dots.is_empty(),
        ReplicaStatus::Forgotten => false,
    }
}

fn down_for(known: &ReplicaState, now: Time) -> Option<Duration> {
    let since = known.status.down_since().filter(|_| known.seen_up || known.end_reported);
    since.map(|since| since.silent_for(now))
}
