//! Presences as readers see them.

use std::fmt;
use std::hash::Hasher;

use siphasher::sip::SipHasher13;
use waxwing_base::types::{NodeName, SessionId, Time, Topic};

use super::Claim;

/// Identifies a state of a presence: a hash of (namespace, topic, key, id, revision, metadata). All
/// nodes compute the same reference, whichever node has the claim. Displayed as 11 characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reference(pub u64);

impl Reference {
    pub(super) fn of(topic: &Topic, claim: &Claim) -> Self {
        let mut hash = SipHasher13::new_with_keys(topic.hash64(), 0x7761_7877_696e_6721);
        for part in [claim.key().as_bytes(), claim.id().as_bytes(), claim.meta()] {
            hash.write_u64(part.len() as u64);
            hash.write(part);
        }
        hash.write_u64(claim.revision());
        Self(hash.finish())
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const DIGITS: &[u8; 64] =
            b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
        let bits = u128::from(self.0) << 2;
        let text: [u8; 11] =
            std::array::from_fn(|at| DIGITS[(bits >> (60 - 6 * at)) as usize & 63]);
        f.write_str(std::str::from_utf8(&text).map_err(|_| fmt::Error)?)
    }
}

/// A visible presence. The value is immutable, and cloning copies two pointers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VisiblePresence {
    pub(super) claim: Claim,
    pub(super) node: NodeName,
    pub(super) session: SessionId,
    pub(super) since_ms: u64,
    pub(super) reference: Reference,
    pub(super) leaves_at: Option<Time>,
}

impl VisiblePresence {
    pub fn key(&self) -> &str {
        self.claim.key()
    }

    pub fn id(&self) -> &str {
        self.claim.id()
    }

    pub fn meta(&self) -> &[u8] {
        self.claim.meta()
    }

    pub fn revision(&self) -> u64 {
        self.claim.revision()
    }

    pub fn reference(&self) -> Reference {
        self.reference
    }

    /// Time when the presence was first tracked, in milliseconds since 1970.
    pub fn since_ms(&self) -> u64 {
        self.since_ms
    }

    /// Node that has the visible claim.
    pub fn node(&self) -> &NodeName {
        &self.node
    }

    /// The owner, or [`super::NO_SESSION`] if the presence was released and not adopted.
    pub fn session(&self) -> SessionId {
        self.session
    }

    /// Whether the node is down and the linger is running.
    pub fn orphaned(&self) -> bool {
        self.leaves_at.is_some()
    }

    /// Time when an orphaned presence leaves, unless it is adopted.
    pub fn leaves_at(&self) -> Option<Time> {
        self.leaves_at
    }
}

/// Counters of one topic, stored so that reading them takes one look-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Count {
    pub presences: usize,
    pub keys: usize,
}

/// Counters of one shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Report {
    /// Visible presences.
    pub presences: usize,
    pub keys: usize,
    /// Visible presences whose node is down.
    pub orphaned: usize,
    /// Withdrawn claims that wait for their successor.
    pub waiting: usize,
    /// All stored claims, including hidden ones and those that lost.
    pub claims: usize,
    /// Claims of this node's sessions.
    pub own: usize,
}
