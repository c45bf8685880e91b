//! Inputs and outputs of a session.

use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::TokenBytes;

use super::presences::{PresenceAnswers, PresenceRequest};
use crate::message::{Event, Published, ServerError, TopicResult};
use crate::presence::{Track, Untrack};
use crate::round::Try;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct AttachmentId(pub(crate) u32);

/// Identifies a call of the application that waits for its result.
pub(crate) type CallId = u64;

#[derive(Debug, Clone)]
pub(crate) struct Settings {
    pub(crate) addresses: Vec<String>,
    pub(crate) client: String,
    pub(crate) name: String,
    pub(crate) linger: Option<Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Welcome {
    pub(crate) token: TokenBytes,
    pub(crate) resumed: bool,
    pub(crate) epoch: u64,
    pub(crate) node: String,
    pub(crate) session_id: String,
    pub(crate) endpoints: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Reply {
    pub(crate) id: u64,
    pub(crate) error: Option<ServerError>,
    pub(crate) topics: Vec<TopicResult>,
    /// In the order of `topics`. Empty: none of them has history.
    pub(crate) starts: Vec<TopicStart>,
    pub(crate) publish: Option<Published>,
    /// The reference of a presence.
    pub(crate) reference: String,
    /// The response to a call.
    pub(crate) payload: bytes::Bytes,
}

/// Where the messages of a subscription begin.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct TopicStart {
    /// Empty: the topic has no history.
    pub(crate) position: String,
    /// Everything that the client has missed follows.
    pub(crate) is_recovered: bool,
}

/// How far the client has a topic, as a node has sent it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicPosition {
    pub(crate) topic: String,
    /// Empty: the topic has no history.
    pub(crate) position: String,
    /// The application has just subscribed, so it may receive earlier messages again.
    pub(crate) is_new: bool,
}

/// A call of the application that changes its subscriptions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct SubscriptionRequest {
    pub(crate) unsubscribe: bool,
    pub(crate) topics: Vec<String>,
    pub(crate) patterns: Vec<String>,
    /// What the application has of each topic. Empty: it requests no earlier messages.
    pub(crate) since: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct GoAway {
    pub(crate) reason: String,
    pub(crate) endpoints: Vec<String>,
}

impl GoAway {
    /// The node that has room, if an operator spreads the clients.
    pub(crate) fn target(&self) -> Option<&String> {
        self.endpoints.first().filter(|_| self.reason == "rebalance")
    }
}

/// A request to the node. Publishes have their own queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Request {
    Hello {
        id: u64,
        token: TokenBytes,
        client: String,
        name: String,
        can_move: bool,
        linger: Option<Duration>,
        epoch: u64,
        overlap: bool,
    },
    Subscribe {
        id: u64,
        topics: Vec<String>,
        patterns: Vec<String>,
        /// What the client has of each topic. It may be shorter than `topics`. Without a text, the
        /// client requests no earlier messages.
        since: Vec<String>,
    },
    Unsubscribe {
        id: u64,
        topics: Vec<String>,
        patterns: Vec<String>,
    },
    Track {
        id: u64,
        update: bool,
        /// The request takes no presence from another session.
        restores: bool,
        track: Arc<Track>,
        revision: u64,
    },
    Untrack {
        id: u64,
        untrack: Untrack,
    },
    Watch {
        id: u64,
        topic: String,
        counts_only: bool,
    },
    Unwatch {
        id: u64,
        topic: String,
    },
    Bye {
        keep_session: bool,
    },
}

#[derive(Debug, Clone)]
pub(crate) enum Input {
    Start,
    /// A node has started its response, and waits for the hello.
    Connected(AttachmentId),
    Welcomed(AttachmentId, Welcome),
    /// A reply to a request of the session. The publish queue handles replies to confirmed
    /// publishes.
    Replied(AttachmentId, Reply),
    GoAway(AttachmentId, GoAway),
    /// The addresses of the ready nodes have changed.
    Endpoints(Vec<String>),
    /// An attachment, or an attempt to open one, has ended. `Ok`: the node ended the stream without
    /// an error.
    Ended(AttachmentId, Result<(), String>),
    Subscribe {
        call: CallId,
        request: SubscriptionRequest,
    },
    Presence {
        call: CallId,
        request: PresenceRequest,
    },
    /// The event queue dropped an event of this watched topic.
    WatchLost(String),
    /// The attachment has no unanswered publishes.
    AllAnswered(AttachmentId),
    /// The limit for held messages is reached.
    HeldFull(AttachmentId),
    Close,
    Tick,
}

#[derive(Debug, Clone)]
pub(crate) enum Output {
    Connect {
        attachment: AttachmentId,
        to: Try,
    },
    Send {
        attachment: AttachmentId,
        request: Request,
    },
    /// The attachment that sends publishes from now on. This output precedes requests that must
    /// follow the publishes sent so far.
    Publishes(Option<AttachmentId>),
    /// Delivers the held messages of this attachment, and then its further messages.
    Deliver(AttachmentId),
    /// Closes the attachment. The outcome of its unanswered publishes is unknown.
    Drop(AttachmentId),
    Event(Event),
    /// New positions, in order with the messages of this attachment.
    Positions {
        attachment: AttachmentId,
        positions: Vec<TopicPosition>,
    },
    /// A possible loss, in order with the messages of this attachment.
    Missed {
        attachment: AttachmentId,
        topics: Vec<String>,
    },
    Answer {
        call: CallId,
        result: Result<Vec<TopicResult>, ServerError>,
    },
    AnswerPresence {
        call: CallId,
        answers: PresenceAnswers,
    },
    /// The topic's next event from this attachment starts a snapshot.
    Watching {
        attachment: AttachmentId,
        topic: String,
    },
    /// A node has welcomed the session for the first time.
    Started,
    /// No address accepted the client in the first round.
    GaveUp(Vec<(String, String)>),
    /// `clean`: the node has received all publishes, and the session has ended.
    Closed {
        clean: bool,
    },
}
