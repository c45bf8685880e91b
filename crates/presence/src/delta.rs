//! Data that nodes exchange: entries, removals, the intervals that they cover, and version vectors.

use std::time::Duration;

use waxwing_base::types::{Replica, SessionId, Topic};

use super::{Claim, RequestStamp};

/// Identifies one operation: number `counter` of the replica `actor` in this shard. Counters start
/// at 1.
pub type Dot = crdts::OrdDot<Replica>;

/// A claim that exists, and the operation that made it. The replica is that of the delta.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeltaEntry {
    pub counter: u64,
    pub topic: Topic,
    pub claim: Claim,
}

/// A claim that was withdrawn or replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Removal {
    /// Operation that made the claim. The replica is that of the delta.
    pub counter: u64,
    /// Claim that replaced this one. `None` if the presence left.
    pub because: Option<Dot>,
    /// Set if the claim has no successor and its owner untracked the presence.
    pub untracked: Option<UntrackRecord>,
}

/// Record that a session untracked a presence. Nodes that adopted the presence without a request
/// also remove it, even if they didn't know the untracked claim.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct UntrackRecord {
    pub session: SessionId,
    /// Later requests of the session remain valid.
    pub at: RequestStamp,
    /// Hash of (topic, key, id), which is the same on all nodes.
    pub presence: u64,
}

impl Removal {
    /// Whether the removal has a successor or an untrack record.
    pub(super) fn has_reason(&self) -> bool {
        self.because.is_some() || self.untracked.is_some()
    }
}

/// Operations of one replica in this shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delta {
    pub replica: Replica,
    /// The delta covers operations after this counter (0 for a full state) ...
    pub from: u64,
    /// ... up to this one.
    pub to: u64,
    /// In the order of their counters.
    pub adds: Vec<DeltaEntry>,
    pub removes: Vec<Removal>,
    pub kind: Kind,
    /// How long the replica has been down, as seen by the sender.
    pub down_for: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Operations in (from, to]: claims that were added and still exist, and removals.
    Interval,
    /// All claims of the replica at `to`, in parts. The parts from the first to the last are
    /// applied as one unit.
    FullState { first: bool, last: bool },
}

/// Approximate size of an encoded removal, in bytes.
const REMOVAL_SIZE: usize = 40;

impl DeltaEntry {
    /// Approximate encoded size in bytes.
    pub fn size(&self) -> usize {
        let names = self.topic.name().len() + self.claim.key().len() + self.claim.id().len();
        84 + names + self.claim.meta().len()
    }
}

impl Delta {
    /// Approximate encoded size in bytes.
    pub fn size(&self) -> usize {
        let adds = self.adds.iter().map(DeltaEntry::size).sum::<usize>();
        adds + self.removes.len() * REMOVAL_SIZE
    }

    /// Splits a full state into parts of about `size_max` bytes. An interval is one part. No lock
    /// is needed, because the entries are shared and not copied.
    pub fn into_parts(self, size_max: usize) -> Parts {
        let is_full_state = matches!(self.kind, Kind::FullState { .. });
        let Self { replica, from, to, adds, removes, kind, down_for } = self;
        let (no_adds, no_removes) = (Vec::new(), Vec::new());
        let frame = Self { replica, from, to, adds: no_adds, removes: no_removes, kind, down_for };
        Parts {
            frame,
            adds: adds.into_iter(),
            removes: removes.into_iter(),
            size_max: if is_full_state { size_max } else { usize::MAX },
            started: false,
            done: false,
        }
    }
}

/// Parts of a delta, created on demand.
#[derive(Debug)]
pub struct Parts {
    frame: Delta,
    adds: std::vec::IntoIter<DeltaEntry>,
    removes: std::vec::IntoIter<Removal>,
    size_max: usize,
    started: bool,
    done: bool,
}

impl Parts {
    pub const fn is_done(&self) -> bool {
        self.done
    }
}

impl Iterator for Parts {
    type Item = Delta;

    fn next(&mut self) -> Option<Delta> {
        if self.done {
            return None;
        }
        let mut part = self.frame.clone();
        let mut size = 0;
        while size < self.size_max {
            let Some(entry) = self.adds.next() else { break };
            size += entry.size();
            part.adds.push(entry);
        }
        while size < self.size_max {
            let Some(removal) = self.removes.next() else { break };
            size += REMOVAL_SIZE;
            part.removes.push(removal);
        }
        self.done = self.adds.len() == 0 && self.removes.len() == 0;
        if let Kind::FullState { first, last } = &mut part.kind {
            (*first, *last) = (!std::mem::replace(&mut self.started, true), self.done);
        }
        Some(part)
    }
}

/// Answer for a node that knows a replica up to `from` and requests the rest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// Nothing is missing, or the other node is ahead of this one.
    UpToDate,
    /// An interval that starts at `from`. If it ends too early, request the rest from its `to`.
    Interval(Delta),
    /// All claims in one part, because the log doesn't reach back to `from`. See
    /// [`Delta::into_parts`].
    FullState(Delta),
    /// The replica is unknown or forgotten.
    Unknown,
}

/// Entry of a version vector: the operations of one replica that this node knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionEntry {
    pub replica: Replica,
    pub counter: u64,
    /// Hash of the claims at `counter`. Only settled entries with equal counters can be compared.
    pub digest: u64,
    /// False while a full state is being applied.
    pub settled: bool,
}

/// Data that a peer has and this node lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeltaRequest {
    pub replica: Replica,
    /// Counter after which the missing data starts. 0 if `is_full` is set.
    pub from: u64,
    /// The digests differ at equal counters. A full state is needed, even if the log could serve an
    /// interval.
    pub is_full: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Merged {
    /// Number of claims that were new.
    pub adds: usize,
    /// Number of claims that were removed.
    pub removes: usize,
    /// The call could not apply everything. `next_deadline` has passed, and `tick` continues.
    pub more: bool,
}

/// Reason why a delta was rejected. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MergeError {
    #[error("the delta starts after operation {from}, but only {have} operations are known")]
    Gap { have: u64, from: u64 },
    #[error("{0} is not a known member")]
    Unknown(Replica),
    #[error("{0} was forgotten")]
    Forgotten(Replica),
    #[error("the delta is about this node's own presences")]
    Own,
    #[error("malformed: {0}")]
    Malformed(&'static str),
    #[error("the first part of the full state is missing")]
    NoBeginning,
}

impl MergeError {
    /// Label value in metrics.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Gap { .. } => "gap",
            Self::Unknown(_) => "unknown_replica",
            Self::Forgotten(_) => "forgotten",
            Self::Own => "own",
            Self::Malformed(_) => "malformed",
            Self::NoBeginning => "no_beginning",
        }
    }
}
