//! The reasons why attachments end, as text and as stable names.

use std::fmt;
use std::time::Duration;

use crate::sessions::decisions::CloseReason;

/// Why an attachment ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DisconnectReason {
    /// The client said bye.
    Bye,
    /// The client's stream ended without a bye.
    Lost,
    /// The session has a newer attachment, here or on another node.
    Superseded,
    /// The overlap with a newer attachment is over.
    OverlapExpired,
    /// Another attachment ended the session with a bye.
    SessionEnded,
    Killed,
    /// The client's key was revoked or changed.
    Revoked,
    /// The client's user was removed from a topic.
    RightsChanged,
    /// A topic rule has closed a topic that the client had joined.
    TopicOff,
    /// Another node has sent the `leave` of this client to a handler, because this node was cut off.
    ReportedLeft,
    /// The client's key has expired.
    Expired,
    /// The client read nothing for this time while messages waited.
    Stalled(Duration),
    /// More output waited than the front allows.
    OutputLimit,
    /// The node was short of memory, and the client was slow or requested more.
    MemoryShort,
    /// Messages may be lost, and the client's protocol has no gap reports.
    Gap,
    /// The node closed the attachment, for example because it stops or has drained.
    ClosedByNode(String),
    /// The client sent bytes that cannot be decoded. Everything after them is unusable too.
    Malformed(String),
    /// A message from the client exceeded this limit.
    FrameTooLarge {
        size: usize,
        max: usize,
    },
    /// An internal error that affected only this session.
    Failed,
}

impl DisconnectReason {
    /// A stable name, for metrics and programs.
    pub const fn label(&self) -> &'static str {
        match self {
            Self::Bye => "bye",
            Self::Lost => "lost",
            Self::Superseded => "superseded",
            Self::OverlapExpired => "overlap_over",
            Self::SessionEnded => "session_ended",
            Self::Killed => "killed",
            Self::Revoked => "revoked",
            Self::RightsChanged => "rights_changed",
            Self::TopicOff => "topic_off",
            Self::ReportedLeft => "reported_left",
            Self::Expired => "expired",
            Self::Stalled(_) => "stalled",
            Self::OutputLimit => "output_limit",
            Self::MemoryShort => "memory_short",
            Self::Gap => "gap",
            Self::ClosedByNode(_) => "node_closes",
            Self::Malformed(_) => "malformed",
            Self::FrameTooLarge { .. } => "frame_too_large",
            Self::Failed => "failed",
        }
    }
}

impl fmt::Display for DisconnectReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bye => f.write_str("bye"),
            Self::Lost => f.write_str("the stream ended without a bye"),
            Self::Superseded => f.write_str("the session has a newer attachment"),
            Self::OverlapExpired => f.write_str("the overlap with the newer attachment is over"),
            Self::SessionEnded => f.write_str("the session was ended by another attachment"),
            Self::Killed => f.write_str("the session was killed"),
            Self::Revoked => f.write_str("the client's key was revoked or changed"),
            Self::RightsChanged => {
                f.write_str("the user was removed from a topic; connect and join the others again")
            }
            Self::TopicOff => {
                f.write_str("a topic of this client was closed; connect and join the others again")
            }
            Self::ReportedLeft => f.write_str(
                "this node was cut off, so a handler considers the client gone; connect and join again",
            ),
            Self::Expired => f.write_str("the key that let it in has expired"),
            Self::Stalled(after) => {
                write!(f, "the client read nothing for {} s while messages waited", after.as_secs())
            }
            Self::OutputLimit => {
                f.write_str("more output waited than redis.output_hard or redis.output_soft allows")
            }
            Self::MemoryShort => {
                f.write_str("the node is short of memory; connect again")
            }
            Self::Gap => f.write_str("messages may be lost, and redis.on_gap is disconnect"),
            Self::ClosedByNode(reason) | Self::Malformed(reason) => f.write_str(reason),
            Self::FrameTooLarge { size, max } => {
                write!(f, "a message of {size} bytes is larger than limits.frame, {max}")
            }
            Self::Failed => f.write_str("an internal error ended this session; connect again"),
        }
    }
}

impl From<CloseReason> for DisconnectReason {
    fn from(why: CloseReason) -> Self {
        match why {
            CloseReason::Superseded => Self::Superseded,
            CloseReason::OverlapExpired => Self::OverlapExpired,
            CloseReason::SessionEnded => Self::SessionEnded,
            CloseReason::Killed => Self::Killed,
        }
    }
}
