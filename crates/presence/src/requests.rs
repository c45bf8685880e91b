//! Requests of sessions on this node, and their results.

use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::{SessionId, Topic};

use super::{BadName, Claim, Reference};

/// A session that is attached to this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Owner {
    pub session: SessionId,
    pub epoch: u64,
    pub linger: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Track {
    pub topic: Topic,
    pub key: Box<str>,
    /// `None` means the session's id as text.
    pub id: Option<Box<str>>,
    pub meta: Bytes,
    /// Revision that the client counts for this entry. With 0, the node counts.
    pub revision: u64,
}

/// Owner of released presences.
pub const NO_SESSION: SessionId = SessionId([0; 16]);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Untrack {
    pub topic: Topic,
    pub key: Box<str>,
    /// `None` means the session's id as text.
    pub id: Option<Box<str>>,
    /// Keeps the presence for this time, so that another session can adopt it. `None` or zero
    /// removes it at once.
    pub release: Option<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tracked {
    pub reference: Reference,
    pub outcome: Outcome,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The presence was not visible before.
    Joined,
    /// The metadata or the revision changed.
    Updated,
    /// The session already had the presence in this state.
    Unchanged,
    /// Another node or session had the presence. Nothing visible changed.
    Adopted,
    /// The request is older than the known state. `reference` is that of the known state.
    Ignored,
}

/// Reason why a request was rejected. Nothing was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TrackError {
    #[error("this session does not track the presence")]
    NotTracked,
    #[error("another session has taken the presence over")]
    NotOwner,
    #[error("the session has a newer attachment")]
    Moved,
    #[error("the metadata is larger than before")]
    Grows,
    #[error("the revision is too high; count from 1")]
    BadRevision,
    #[error("the presence key {0}")]
    BadKey(BadName),
    #[error("the id {0}")]
    BadId(BadName),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Untracked {
    /// The session had the presence.
    Done,
    /// The session didn't have the presence here, so nothing changed. The request is remembered,
    /// because the presence may still arrive from another node.
    Nothing,
}

/// A presence that a stopping node hands over to another node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandoverEntry {
    pub topic: Topic,
    pub claim: Claim,
    /// Remaining linger of the session. The other node removes the presence after this time.
    pub remaining: Duration,
}
