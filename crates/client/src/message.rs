//! Events, publishes and their results.

use std::fmt;
use std::time::Duration;

use super::presence::PresenceEvent;
use super::scan::Batch;

/// An event, in the order of its occurrence.
#[derive(Debug, Clone)]
pub enum Event {
    Messages(Batch),
    Gap(Gap),
    /// The presences of a watched topic have changed.
    Presence(PresenceEvent),
    /// The connection broke. The client tries all addresses until it reconnects or is closed.
    Disconnected {
        reason: String,
    },
    /// The client has reconnected and restores its subscriptions. `resumed` is false if the node no
    /// longer knew the session.
    Reconnected {
        node: String,
        resumed: bool,
    },
    /// The client moved to a new connection, because its node drains or a proxy sent GOAWAY.
    /// Losses during a move are reported as gaps.
    Moved {
        from: String,
        to: String,
        reason: String,
    },
    /// A node rejected a request that has no caller: a publish without confirmation, or a request
    /// that the client repeated after a reconnect. In the second case, `topic` is no longer
    /// subscribed, tracked or watched.
    Refused {
        topic: Option<String>,
        error: ServerError,
    },
}

/// A report of lost messages. It is final: no message that it covers arrives later.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Gap {
    /// Empty: all subscribed topics.
    pub topics: Vec<String>,
    /// The node whose messages are lost. `None`: any node.
    pub origin: Option<String>,
    /// The number of lost messages. `None`: unknown.
    pub missing: Option<u64>,
    pub reason: GapReason,
    /// False: messages may be missing.
    pub certain: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum GapReason {
    #[default]
    Unspecified,
    SlowSubscriber,
    Link,
    MemberLost,
    Reconnected,
}

impl fmt::Display for GapReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unspecified => "no reason given",
            Self::SlowSubscriber => "slow subscriber",
            Self::Link => "link lost",
            Self::MemberLost => "member lost",
            Self::Reconnected => "reconnected",
        })
    }
}

impl Gap {
    /// A possible loss of unknown size after a change of the connection.
    pub(crate) fn reconnected(topics: Vec<String>) -> Self {
        Self { topics, reason: GapReason::Reconnected, ..Self::default() }
    }
}

/// An error that a node returned. `code` is stable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message} ({code})")]
pub struct ServerError {
    pub code: String,
    pub message: String,
    /// What the user can do. May be empty.
    pub hint: String,
}

/// The result for one topic or pattern. Every publish that starts at one of the `confirmed` members
/// from now on arrives.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicResult {
    pub topic: String,
    pub confirmed: u32,
    pub members: u32,
    pub error: Option<ServerError>,
    /// The topic has a latest value. The node does not send it again, because the session has
    /// subscribed before.
    pub lacks_latest: bool,
}

/// The outcome of a publish.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Queued without a request for a confirmation.
    Sent,
    Confirmed(Published),
    /// The connection broke before the answer, so the message may have been published or not. Only
    /// `Client::publish_once` repeats a publish.
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Published {
    pub id: String,
    pub members: u32,
    /// Subscriptions that the message was queued for.
    pub subscriptions: u64,
    /// Interested members without an answer in time, or without a request.
    pub unknown: u32,
    /// Nodes that keep the message for later readers. 0: the topic has no history.
    pub copies: u32,
    /// The message is on the disk or in the database. Needs `Confirm::Cluster` and a rule with
    /// `store`.
    pub stored: bool,
    /// The node knew the key of `Client::publish_once`, so its subscribers received nothing new.
    pub repeated: bool,
    pub trace: Vec<MemberTrace>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MemberTrace {
    pub node: String,
    pub subscriptions: u64,
    /// Time until the member's answer. `None`: no answer in time.
    pub took: Option<Duration>,
    pub interested: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Confirm {
    /// No reply unless the publish fails. The failure is an `Event::Refused`.
    #[default]
    None,
    /// The node has queued the message for its subscribers and peers.
    Node,
    /// All interested members have queued the message for their subscribers, or the node's time
    /// limit has passed.
    Cluster,
}

/// A message to publish, with its options.
#[derive(Debug, Clone, Copy, Default)]
pub struct Publish<'a> {
    pub topic: &'a str,
    pub payload: &'a [u8],
    pub event: &'a str,
    pub headers: &'a [(&'a str, &'a str)],
    pub confirm: Confirm,
    /// Skips the subscriptions of this client.
    pub exclude_self: bool,
    /// Delivers the message on this node only. Empty: on all nodes.
    pub only_node: &'a str,
    /// Adds the result of each member to the confirmation.
    pub trace: bool,
}

impl<'a> Publish<'a> {
    pub fn new(topic: &'a str, payload: &'a [u8]) -> Self {
        Self { topic, payload, ..Self::default() }
    }

    #[must_use]
    pub fn event(self, event: &'a str) -> Self {
        Self { event, ..self }
    }

    #[must_use]
    pub fn headers(self, headers: &'a [(&'a str, &'a str)]) -> Self {
        Self { headers, ..self }
    }

    #[must_use]
    pub fn confirm(self, confirm: Confirm) -> Self {
        Self { confirm, ..self }
    }
}

/// Why a call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// No node accepted the session.
    #[error("can't connect to any node: {}", .tried.iter().map(|(address, why)| format!("{address}: {why}")).collect::<Vec<_>>().join("; "))]
    Unreachable { tried: Vec<(String, String)> },
    /// Nothing was sent.
    #[error("invalid client option {address:?}: {reason}")]
    BadAddress { address: String, reason: String },
    /// The node rejected the request and changed nothing. Only the code `outcome_unknown` of
    /// `Client::flush` leaves open what the node has received.
    #[error(transparent)]
    Refused(#[from] ServerError),
    /// Nothing was sent.
    #[error(
        "publish of {size} bytes is larger than limits.frame, {max}; send a smaller payload, or a reference"
    )]
    TooLarge { size: usize, max: usize },
    /// Nothing was sent, or the answer was lost.
    #[error("the client is closed")]
    Closed,
}
