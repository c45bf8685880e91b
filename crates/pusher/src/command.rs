//! What the node does for the messages of a client. All bytes are complete WebSocket frames.

use std::sync::Arc;

use bytes::Bytes;
use waxwing_front::signed::Rejection;

/// The action of the node for one message of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    Reply(Bytes),
    /// Sends the reply, and records the reason for operators.
    Refuse {
        topic: String,
        reason: Rejection,
        reply: Bytes,
    },
    /// Changes the connection's user, and then sends the reply.
    SignIn {
        user: Arc<str>,
        reply: Bytes,
    },
    Subscribe(Box<Subscription>),
    Unsubscribe {
        topic: Arc<str>,
        member: Option<Arc<str>>,
    },
    /// Sends a payload to the other subscribers.
    Publish(EventHead, Bytes),
    /// Sends these last frames.
    Close(Bytes),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subscription {
    pub topic: Arc<str>,
    /// Precedes the first message.
    pub confirmation: Bytes,
    /// The key and the metadata of the client's presence. The client also watches the topic.
    pub member: Option<(Arc<str>, Bytes)>,
    /// If set, the client first receives the newest kept message, or else these frames.
    pub cache_miss: Option<Bytes>,
}

/// The fields that the client events of one batch share.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventHead {
    pub topic: Arc<str>,
    pub event: Box<str>,
    /// The sender, if it is a member of the topic.
    pub member: Option<Arc<str>>,
}
