//! What the WebSocket protocols have in common whose backends sign each subscription: Pusher's, and
//! Action Cable's.

use bytes::Bytes;
use waxwing_pubsub::web::{WebFrame, put_frame};

/// Why a protocol refuses a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rejection {
    /// A stable code for programs.
    pub code: &'static str,
    pub message: &'static str,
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
