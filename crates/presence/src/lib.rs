//! Presence: who is online in each topic, and how deltas from other nodes are merged. The module
//! takes and returns plain data.
//!
//! One [`Tracker`] is one shard. Each replica (a node in one incarnation) writes only its own
//! *claims*. Each operation of a replica takes the next counter. A replica's part of a shard is
//! therefore a numbered log. A version vector has the last known counter of each replica.
//!
//! A claim records that a session has a presence, with its metadata and a claim number. Several
//! claims of one presence are shown as one (see `order`). Nodes whose claims lose withdraw them and
//! name the successor. A withdrawal is applied when its successor is known. A presence that moves
//! to another node or session therefore causes no event.

mod claim;
mod claim_state;
mod delta;
mod diff;
mod ids;
mod injected_bug;
mod log;
mod metadata;
mod name;
mod names;
mod order;
mod owners;
mod replica;
mod requests;
mod sessions;
mod set;
mod slab;
mod sorted;
mod timers;
mod tracker;
mod urgency;
mod visible;
mod waiting;

use waxwing_base::types::Topic;

pub use claim::{BadName, Claim, Fields, RequestStamp};
pub use delta::{
    Answer, Delta, DeltaEntry, DeltaRequest, Dot, Kind, MergeError, Merged, Parts, Removal,
    UntrackRecord, VersionEntry,
};
pub use diff::{Change, Diff};
#[doc(hidden)]
pub use injected_bug::InjectedBug;
pub use metadata::RawMembers;
pub use requests::{
    HandoverEntry, NO_SESSION, Outcome, Owner, Track, TrackError, Tracked, Untrack, Untracked,
};
pub use tracker::{FullStateScan, HandoverScan, ScanProgress, Tracker};
pub use urgency::{Recipients, Urgency};
pub use visible::{Count, Reference, Report, VisiblePresence};

/// Number of shards. Links exchange this number, because all nodes must use the same one.
pub const SHARDS: usize = 16;

/// Length of the longest key and of the longest id, in bytes.
pub const KEY_LEN_MAX: usize = 256;

/// Shard of a topic.
pub fn shard_of(topic: &Topic) -> usize {
    (topic.hash64() % SHARDS as u64) as usize
}

#[cfg(test)]
mod tests;
