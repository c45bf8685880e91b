//! Commands of the state machine, and their answers.
//!
//! bincode stores a variant by its position. So add new variants at the end, and never remove or
//! move one. A node must not propose a new variant before every member knows it. If an older member
//! receives one all the same, it can name the reason, because of `Change::format`.

use serde::{Deserialize, Serialize};
use waxwing_base::types::SessionId;

use super::fields::FIELDS_FORMAT;
use super::records::{GroupId, LeaseKey, MemberAt, Owner, OwnerId, QuotaRecord, RightsRecord};

/// One log entry: all commands that waited when it was written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The leader's Unix time in milliseconds. It appears in the audit log and decides nothing.
    pub at_ms: u64,
    pub commands: Vec<Command>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The author, for the audit log.
    pub by: Box<str>,
    pub change: Change,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Must come first. Fencing tokens start at `at_s`, the Unix time of the node that starts the
    /// group.
    Bootstrap {
        group: GroupId,
        at_s: u64,
    },
    /// Starts a new group with the state of a lost one.
    Recover {
        group: GroupId,
        at_s: u64,
    },
    CreateNamespace {
        name: Box<str>,
        quota: QuotaRecord,
    },
    /// With `expected`, this changes the namespace only if it still has that revision.
    UpdateNamespace {
        name: Box<str>,
        quota: QuotaRecord,
        expected: Option<u64>,
    },
    /// With `contents`, this also deletes the keys and leases of the namespace. Otherwise it must
    /// have none.
    DeleteNamespace {
        name: Box<str>,
        contents: bool,
    },
    CreateKey(NewKey),
    RevokeKey {
        id: Box<str>,
    },
    Acquire(Acquire),
    /// By the holder. Without `ttl_ms`, the TTL stays the same.
    Renew {
        lease: LeaseKey,
        owner: OwnerId,
        token: u64,
        ttl_ms: Option<u64>,
    },
    Release {
        lease: LeaseKey,
        owner: OwnerId,
        token: u64,
    },
    /// Proposed by the leader for leases whose TTL has passed.
    Expire(Vec<Due>),
    Sessions(Vec<SessionReport>),
    /// This incarnation of the member and all earlier ones are down. No session is attached there.
    MemberLost(MemberAt),
    /// Ends this group in favour of another one. Refused if a namespace, key or lease was ever
    /// created here. The group refuses all later commands.
    Dissolve {
        into: GroupId,
    },
    /// Stores the state in this format from here on. Members that do not read it can no longer take
    /// part.
    UseFormat(u16),
    /// Sets or deletes a field of a namespace. With `expected`, only if
    /// `ControlState::field_revision` is still the same.
    SetNamespaceField {
        name: Box<str>,
        field: u16,
        value: Option<Box<[u8]>>,
        expected: Option<u64>,
        /// The change in words, for the audit log. Older members do not know the field.
        what: Box<str>,
    },
}

impl Change {
    /// Whether a node that lacks this change may allow clients too much.
    pub const fn may_restrict_clients(&self) -> bool {
        matches!(
            self,
            Self::CreateNamespace { .. }
                | Self::UpdateNamespace { .. }
                | Self::DeleteNamespace { .. }
                | Self::SetNamespaceField { .. }
                | Self::RevokeKey { .. }
        )
    }

    /// The first format of log entries and calls that has this command.
    const fn format(&self) -> u16 {
        match self {
            Self::UseFormat(format) if *format > FIELDS_FORMAT => *format,
            Self::UseFormat(_) | Self::SetNamespaceField { .. } => FIELDS_FORMAT,
            _ => 1,
        }
    }
}

/// The first format of log entries and calls that has all of these commands.
pub fn format_of(commands: &[Command]) -> u16 {
    commands.iter().map(|command| command.change.format()).max().unwrap_or(1)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewKey {
    pub id: Box<str>,
    /// SHA-256 of the key's text.
    pub hash: [u8; 32],
    pub namespace: Box<str>,
    pub note: Box<str>,
    pub ends_s: Option<u64>,
    pub rights: RightsRecord,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acquire {
    pub lease: LeaseKey,
    pub owner: Owner,
    pub ttl_ms: u64,
    pub note: Box<str>,
}

/// A lease that may have expired. It has if its token and version are still the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Due {
    pub lease: LeaseKey,
    pub token: u64,
    pub version: u64,
}

/// State of a session, as member `at` reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionReport {
    pub session: SessionId,
    pub epoch: u64,
    pub at: MemberAt,
    pub what: SessionStatus,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SessionStatus {
    Attached,
    /// The connection is lost, but the session may resume.
    Lost,
    /// The session has ended, so its leases are free at once.
    Ended,
}

/// One answer per command, in the same order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answers(pub Vec<Answer>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Revision of the namespaces and keys after the change.
    Done { revision: u64 },
    /// The caller holds the lease.
    Granted { token: u64, version: u64 },
    /// Number of leases that changed.
    Changed { leases: u64 },
    /// The command changed nothing.
    Refused(Refusal),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    #[error("{0}")]
    Invalid(String),
    #[error("the Raft group has not started yet; try again")]
    NoGroup,
    #[error("this node belongs to another Raft group, {0}")]
    OtherGroup(GroupId),
    #[error("the Raft group is not empty, so it cannot end")]
    Written,
    #[error("this Raft group has ended; the group {0} replaces it")]
    Dissolved(GroupId),
    #[error("there is such a namespace")]
    NamespaceExists,
    #[error("there is no such namespace")]
    NoNamespace,
    #[error("the namespace still has {keys} keys and {leases} leases")]
    NamespaceInUse { keys: u64, leases: u64 },
    #[error("the namespace has changed: its revision is {revision}; read it again")]
    OtherRevision { revision: u64 },
    #[error("another key has this id; choose another id")]
    KeyExists,
    #[error("there is no such key")]
    NoKey,
    /// Another owner holds the lease.
    #[error("another owner holds the lease")]
    Held { token: u64 },
    /// The caller does not hold the lease, or not with this token.
    #[error("lease not held: it expired or has another holder; acquire it again")]
    NotHeld,
    #[error("the session has reconnected and has a newer epoch, {epoch}")]
    OldEpoch { epoch: u64 },
    #[error("limit reached: at most {max} {bound}")]
    TooMany { bound: Bound, max: u64 },
}

/// The limit that was reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Bound {
    Namespaces,
    Keys,
    Leases,
    LeasesOfNamespace,
    Bytes,
    Commands,
    Items,
    Tokens,
}

impl std::fmt::Display for Bound {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Namespaces => "namespaces",
            Self::Keys => "keys",
            Self::Leases => "leases",
            Self::LeasesOfNamespace => "leases of one namespace",
            Self::Bytes => "bytes of control state",
            Self::Commands => "commands in one log entry",
            Self::Items => "items in one command",
            Self::Tokens => "tokens",
        })
    }
}
