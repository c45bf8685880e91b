//! Requests and replies between members of a Raft group, and the transport that carries them.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use super::confirmed::Confirmed;
use super::types::{Ballot, RaftId, RaftMember, SnapshotMeta, TypeConfig, format_of_entry};
use crate::model::command::format_of;
use crate::model::{Answers, Command, GroupId, LeaseKey};

/// Sends a frame to a member and returns the reply. The transport has authenticated the member as
/// part of the cluster, but the reply must still be validated.
#[async_trait]
pub trait RpcTransport: fmt::Debug + Send + Sync + 'static {
    async fn send(&self, to: &RaftMember, frame: Vec<u8>) -> Result<Vec<u8>, SendError>;
    /// Extra time for the distance, added to each time limit.
    fn margin(&self) -> Duration {
        Duration::ZERO
    }

    /// The names of the linked members that announce this id. A renamed member has another name
    /// than the group's configuration, and a copied data directory gives an id two names.
    fn names_of(&self, _id: RaftId) -> Vec<String> {
        Vec::new()
    }
}

/// Why a call has no reply.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// The member cannot have handled the request.
    #[error("not sent: {0}")]
    NotSent(String),
    /// The member may have handled the request.
    #[error("no answer: {0}")]
    NoAnswer(String),
}

impl SendError {
    pub(super) fn after(limit: Duration) -> Self {
        Self::NoAnswer(format!("nothing within {} ms", limit.as_millis()))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Call {
    pub(super) group: GroupId,
    pub(super) from: RaftId,
    pub(super) to: RaftId,
    pub(super) request: RpcRequest,
}

/// A member refuses a variant that it does not know as invalid.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum RpcRequest {
    Append(AppendEntriesRequest<TypeConfig>),
    Vote(VoteRequest<RaftId>),
    Part(SnapshotPart),
    Propose(Vec<Command>),
    /// Requests what the caller has confirmed, as far as the receiver remembers.
    Recall,
    /// Tells the receiver what other members have confirmed to the caller.
    Remember(Vec<(RaftId, Confirmed)>),
    /// Pre-vote: the receiver reports whether it has a leader.
    HasLeader,
    /// Requests whether a lease is held, from a group that grants none.
    IsHeld(LeaseKey),
    /// Requests the last committed index, from a leader with a quorum.
    CommitIndex,
    /// Requests a part of a backup, from a member with a fresh copy. Since version 0.7.0.
    Backup {
        offset: u64,
    },
}

impl RpcRequest {
    /// The first format of calls that has this request. A member that does not read the format
    /// names it in its refusal.
    pub(super) fn format(&self) -> u16 {
        match self {
            Self::Append(rpc) => rpc.entries.iter().map(format_of_entry).max().unwrap_or(1),
            Self::Propose(commands) => format_of(commands),
            Self::Vote(_)
            | Self::Part(_)
            | Self::Recall
            | Self::Remember(_)
            | Self::HasLeader
            | Self::IsHeld(_)
            | Self::CommitIndex
            | Self::Backup { .. } => 1,
        }
    }
}

/// A part of a snapshot. Parts arrive in order.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SnapshotPart {
    pub(super) vote: Ballot,
    pub(super) meta: SnapshotMeta,
    pub(super) offset: u64,
    pub(super) bytes: Vec<u8>,
    pub(super) done: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    Append(AppendEntriesResponse<RaftId>),
    Vote(VoteResponse<RaftId>),
    /// Reply to the last part of a snapshot.
    Installed(SnapshotResponse<RaftId>),
    /// Requests the next part of a snapshot.
    Part,
    Proposed(Result<Done, ProposalError>),
    Refused(Refused),
    Recalled(Option<Confirmed>),
    Remembered,
    HasLeader(bool),
    IsHeld(OtherLeases),
    CommitIndex(Option<u64>),
    Backup(Option<Vec<u8>>),
}

/// What a group that grants no leases tells the group that does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherLeases {
    pub is_held: bool,
    /// Higher than all fencing tokens of that group.
    pub next_token: u64,
}

/// The result of a proposal that was applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Done {
    pub index: u64,
    pub answers: Answers,
}

/// Why a proposal has no result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ProposalError {
    #[error("no quorum: the Raft group has no known leader")]
    NoLeader,
    #[error("no quorum: most voters of the Raft group are unreachable")]
    NoQuorum,
    #[error("limit reached: {0}")]
    TooMuch(String),
    /// The change may have happened. Repeat the command to find out.
    #[error("the change may have happened: {0}")]
    Unknown(String),
    #[error("Raft has stopped on this node: {0}")]
    Stopped(String),
}

/// Why a member did not handle a call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refused {
    #[error("the member belongs to the group {0}")]
    OtherGroup(GroupId),
    #[error("the call is for another member")]
    OtherMember,
    #[error("invalid call: {0}")]
    Invalid(String),
    #[error("the member has stopped: {0}")]
    Stopped(String),
}
