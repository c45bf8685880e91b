//! Interest: the topics and patterns that a node has subscribers for, and how peers learn of them.
//!
//! A node numbers the changes of its interest from 1. The *version* of the interest is the number
//! of the last change. A peer at version n knows the interest after change n. Nodes compare digests
//! to check that they have the same interest at the same version.

mod local;
mod peer;
mod snapshot;
mod table;

use std::hash::Hasher as _;

use siphasher::sip::SipHasher24;
use waxwing_base::types::Pattern;

pub use local::LocalInterest;
pub use peer::{InterestMismatch, PeerInterest};
pub use snapshot::{Snapshot, SnapshotPart};
pub use table::{InterestTable, TopicSearch};

/// Topic or pattern in an interest. Topics are counted by hash. A hash collision can cause a
/// message to be sent in vain, but never to be lost.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Subject {
    Topic(u64),
    Pattern(Pattern),
}

/// A subject and its new number of subscriptions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub subject: Subject,
    pub subscriptions: u32,
}

/// Part of the digest for one subject. The digest is the exclusive or of these parts, so their
/// order doesn't matter.
fn digest_of(subject: &Subject, subscriptions: u32) -> u64 {
    if subscriptions == 0 {
        return 0;
    }
    let mut hash = SipHasher24::new();
    match subject {
        Subject::Topic(topic) => {
            hash.write_u8(0);
            hash.write_u64(*topic);
        }
        Subject::Pattern(pattern) => {
            hash.write_u8(1);
            hash.write_u64(pattern.namespace.as_str().len() as u64);
            hash.write(pattern.namespace.as_str().as_bytes());
            hash.write(&pattern.glob);
        }
    }
    hash.write_u32(subscriptions);
    hash.finish()
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
