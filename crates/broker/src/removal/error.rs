//! Why a user was not removed, in the same words for all fronts.

use waxwing_base::types::NodeName;
use waxwing_control::model::Refusal;
use waxwing_control::model::refused_tokens::ListError;
use waxwing_control::raft::calls::ProposalError;
use waxwing_control::service::{FormatError, RemovalError};

use crate::BrokerError;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemoveError {
    Broker(BrokerError),
    Failed { kind: RemoveFailure, code: &'static str, message: String, hint: &'static str },
}

/// Fronts map this to the status codes of their protocols.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemoveFailure {
    Invalid,
    Forbidden,
    /// An operator must act first.
    Precondition,
    Limit,
    /// The same request can succeed later.
    Unavailable,
    /// The removal may be stored.
    Unknown,
}

impl RemoveError {
    pub(super) const fn bad_user(message: String) -> Self {
        Self::Failed { kind: RemoveFailure::Invalid, code: "bad_user", message, hint: "" }
    }

    pub(super) fn keys_required(member: &NodeName) -> Self {
        Self::Failed {
            kind: RemoveFailure::Forbidden,
            code: "keys_required",
            message: format!("node {member} requires access keys, and this node checks none"),
            hint: "send the request with a key to that node",
        }
    }

    pub(super) fn not_durable() -> Self {
        Self::Failed {
            kind: RemoveFailure::Precondition,
            code: "no_data_dir",
            message: "the user is not removed, because a restart of the nodes would undo that"
                .to_owned(),
            hint: "start the nodes with --data-dir DIR, or with a database",
        }
    }
}

impl From<BrokerError> for RemoveError {
    fn from(error: BrokerError) -> Self {
        Self::Broker(error)
    }
}

impl From<RemovalError> for RemoveError {
    fn from(error: RemovalError) -> Self {
        use FormatError::{OldMembers, Proposal, Refused};
        use RemovalError::{Group, List};
        use RemoveFailure::{Limit, Precondition, Unavailable, Unknown};
        let (kind, code, hint) = match &error {
            List(ListError::Full) => (
                Limit,
                "too_many_removals",
                "earlier removals must expire first; shorten token_lifetime or refuse_for",
            ),
            Group(Refused(Refusal::TooMany { .. })) => {
                (Limit, "control_full", "delete namespaces or keys that are not in use")
            }
            Group(Proposal(ProposalError::TooMuch(_))) => {
                (Limit, "control_too_much", "nothing was changed")
            }
            Group(OldMembers(_)) => (Precondition, "old_members", ""),
            Group(Proposal(ProposalError::Unknown(_))) => {
                (Unknown, "control_unknown", "repeat the request")
            }
            Group(Proposal(ProposalError::Stopped(_))) => {
                (Unavailable, "control_stopped", "use another node")
            }
            Group(
                Proposal(ProposalError::NoLeader | ProposalError::NoQuorum)
                | Refused(Refusal::NoGroup | Refusal::Dissolved(_)),
            ) => (
                Unavailable,
                "no_quorum",
                "the user is not removed; try again or use another node; see: waxwing control status",
            ),
            List(ListError::Unreadable(_)) | Group(Refused(_)) => {
                (Precondition, "invalid_state", "see: waxwing control status")
            }
        };
        Self::Failed { kind, code, message: error.to_string(), hint }
    }
}
