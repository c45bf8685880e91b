//! The commands of Action Cable's client, and the frames that answer them.

use std::sync::Arc;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use waxwing_front::signed::{Reconnect, json_frame};
use waxwing_pubsub::web::{WebFrame, close_frame, put_frame};

/// The WebSocket subprotocol. The client gives up unless the server selects it.
pub const SUB_PROTOCOL: &str = "actioncable-v1-json";
const IDENTIFIER_LEN_MAX: usize = 2 << 10;
/// The code of the close frame. The client ignores it.
const GOING_AWAY: u16 = 1001;

#[derive(Debug, Deserialize)]
pub(crate) struct Message {
    pub(crate) command: Verb,
    pub(crate) identifier: Arc<str>,
    pub(crate) data: Option<String>,
    /// The gem's script adds it to Turbo's subscribes.
    pub(crate) since: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verb {
    Subscribe,
    Unsubscribe,
    Message,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Identifier {
    pub(crate) channel: String,
    pub(crate) signed_stream_name: Option<String>,
}

impl Identifier {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        (text.len() <= IDENTIFIER_LEN_MAX).then(|| serde_json::from_str(text).ok())?
    }
}

pub fn ping(unix_s: u64) -> Bytes {
    json_frame(&json!({ "type": "ping", "message": unix_s }))
}

/// The error for an invalid or too large frame. The close frame follows it.
pub fn bad_frame(message: &str) -> Bytes {
    disconnect_frame("invalid_request", false, message)
}

/// The last frames of a connection, including the close frame.
pub fn close(next: Reconnect, message: &str) -> Bytes {
    closing(&match next {
        Reconnect::AtOnce => disconnect_frame("server_restart", true, message),
        Reconnect::Later => disconnect_frame("remote", true, message),
        Reconnect::Never => disconnect_frame("unauthorized", false, message),
    })
}

fn disconnect_frame(reason: &str, reconnect: bool, message: &str) -> Bytes {
    let frame = json!({ "type": "disconnect", "reason": reason, "reconnect": reconnect, "message": message });
    json_frame(&frame)
}

pub(crate) fn text_frames(values: &[Box<RawValue>]) -> Vec<u8> {
    let mut frames = Vec::new();
    values.iter().for_each(|it| put_frame(&mut frames, WebFrame::Text, it.get().as_bytes()));
    frames
}

pub(crate) fn closing(frames: &[u8]) -> Bytes {
    [frames, &close_frame(GOING_AWAY, "")].concat().into()
}

pub(crate) fn rejection(identifier: &str) -> Bytes {
    json_frame(&json!({ "identifier": identifier, "type": "reject_subscription" }))
}
