//! The interface of WebSocket protocols whose backends sign each subscription: Pusher's, and Action
//! Cable's for Turbo. A protocol decides and encodes. `waxwing_web` has the socket and the session.
//!
//! Invariant: the commands of a connection are carried out in order, one at a time.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use waxwing_pubsub::Batch;
use waxwing_pubsub::web::{WebFrame, put_frame};
use waxwing_replicator::Update;

/// The state of one connection. All returned bytes are complete WebSocket frames.
pub trait SignedProtocol: Send + 'static {
    /// The time between two heartbeats, if the protocol needs more than WebSocket pings.
    const HEARTBEAT: Option<Duration> = None;

    fn welcome(&self) -> Bytes;

    fn heartbeat(_unix_s: u64) -> Bytes {
        Bytes::new()
    }

    /// Decodes a message, and checks its signature.
    fn receive(&mut self, text: &[u8], subscriptions_max: usize) -> Command;

    /// Undoes a `Command::Subscribe` that the node has refused. Returns the reply.
    fn subscribe_failed(&mut self, topic: &str, status: u16, message: &str) -> Bytes;

    /// The reply to a `Command::Publish` that the node has refused.
    fn publish_failed(_status: u16, _message: &str) -> Bytes {
        Bytes::new()
    }

    /// The error for an invalid or too large frame. The connection then closes.
    fn bad_frame(message: &str) -> Bytes;

    /// Passes the frames of a batch to `write`.
    fn messages<'a>(&self, batch: &'a Batch, write: impl FnMut(Cow<'a, Bytes>));

    /// Reports lost messages to the subscriptions whose topics are affected.
    fn gap(&self, is_affected: impl Fn(&str) -> bool) -> Bytes;

    fn presence(_update: &Update) -> Option<Bytes> {
        None
    }

    /// The last frames of a connection, including the close frame.
    fn close(next: Reconnect, message: &str) -> Bytes;
}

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

/// Why a protocol refuses a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rejection {
    /// A stable code for programs.
    pub code: &'static str,
    pub message: &'static str,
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

/// When a client should connect again after the node has closed its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reconnect {
    AtOnce,
    Later,
    Never,
}

pub const TOO_MANY_CHANNELS: Rejection = Rejection {
    code: "too_many_channels",
    message: "this connection has too many subscriptions; end some, or raise limits.web_channels",
};

/// A text frame with this JSON.
pub fn json_frame(value: &serde_json::Value) -> Bytes {
    let mut frame = Vec::new();
    put_frame(&mut frame, WebFrame::Text, value.to_string().as_bytes());
    frame.into()
}
