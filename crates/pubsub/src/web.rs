//! Forms of messages for web clients: Phoenix Channels, Supabase Realtime, long polling and
//! Server-Sent Events.
//!
//! A connection uses one form from its first join on. `Batch::web` encodes each form once for all
//! connections, with the head of the WebSocket frame. So a writer copies and encodes nothing.
//! `forms` has the forms of batches, `details` those with ids and senders, and `payload` tells JSON
//! from bytes. `custom` keeps the forms of other protocols.
//!
//! Invariant: the bytes of a form don't depend on the client. Whatever differs between clients,
//! such as a `join_ref`, is null in a batch, and set only in a `WebMessage` for one client.

mod custom;
mod details;
mod forms;
mod payload;

use bytes::Bytes;
use smallvec::SmallVec;

pub use custom::FormId;
pub use forms::{Visit, event_of, payload_text, put_event};
pub(super) use forms::{WebForms, sender_of_grpc, visit_grpc};
pub use payload::{AS_BYTES, AS_MEMBERS, DATABASE_MEMBER, PAYLOAD_HEADER, header_for_bytes};

/// What the topics of Supabase clients begin with.
pub const REALTIME_PREFIX: &str = "realtime:";

/// Event of a message that has none.
pub const DEFAULT_EVENT: &str = "message";

/// Event with a channel's position, for places where no message can contain it.
pub const MARK_EVENT: &str = "mark";

/// Whether clients of Phoenix take the event for the server's own.
pub fn is_of_channels(event: &str) -> bool {
    event.starts_with("phx_")
        || matches!(event, "presence_state" | "presence_diff" | "presence_count" | "gap")
}

/// Whether pages take the event for one of the node, of their library or of their `EventSource`. No
/// page may send it to others. Some readers of event streams trim the name.
pub fn is_reserved(event: &str) -> bool {
    let event = event.trim();
    is_of_channels(event)
        || event.starts_with("chan_reply_")
        || ends_stream(event)
        || matches!(event, MARK_EVENT | "error" | "open")
}

/// Whether a node ends an event stream with this event. A message with it gets a prefix there.
fn ends_stream(event: &str) -> bool {
    matches!(event, "token_expired" | "close")
}

/// Length of the longest topic and event in a binary frame.
pub const BINARY_NAME_LEN_MAX: usize = 255;

/// How a connection receives messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum WebForm {
    /// Phoenix Channels, version 2, in WebSocket frames.
    Phoenix,
    /// Phoenix Channels, version 1, in WebSocket frames.
    PhoenixV1,
    /// Supabase clients: version 2 with `realtime:` before the topic, and the event in an envelope.
    Realtime,
    /// The same with version 1.
    RealtimeV1,
    /// Version 2 as elements of a JSON array, each with a comma behind it.
    Poll,
    /// Server-Sent Events.
    Events,
}

impl WebForm {
    /// Number of forms.
    pub const COUNT: usize = 6;

    /// Position in a table of forms.
    pub const fn index(self) -> usize {
        self as usize
    }

    /// What precedes a topic's name on the wire.
    pub const fn prefix(self) -> &'static str {
        match self {
            Self::Realtime | Self::RealtimeV1 => REALTIME_PREFIX,
            Self::Phoenix | Self::PhoenixV1 | Self::Poll | Self::Events => "",
        }
    }

    pub const fn is_of_supabase(self) -> bool {
        matches!(self, Self::Realtime | Self::RealtimeV1)
    }

    const fn is_v1(self) -> bool {
        matches!(self, Self::PhoenixV1 | Self::RealtimeV1)
    }
}

/// Kind of a WebSocket frame from the server. Its number is the opcode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WebFrame {
    Text = 1,
    Binary = 2,
    Close = 8,
    Ping = 9,
    Pong = 10,
}

/// Appends a complete WebSocket frame. Frames of a server have no mask.
pub fn put_frame(out: &mut Vec<u8>, frame: WebFrame, payload: &[u8]) {
    out.extend_from_slice(&frame_head(frame, payload.len()));
    out.extend_from_slice(payload);
}

/// A complete close frame. `reason` has 123 bytes at most.
pub fn close_frame(code: u16, reason: &str) -> Bytes {
    let mut frame = Vec::new();
    put_frame(&mut frame, WebFrame::Close, &[&code.to_be_bytes()[..], reason.as_bytes()].concat());
    frame.into()
}

fn frame_head(frame: WebFrame, len: usize) -> SmallVec<u8, 10> {
    let mut head = SmallVec::from([0x80 | frame as u8]);
    if len < 126 {
        head.push(len as u8);
    } else if let Ok(len) = u16::try_from(len) {
        head.push(126);
        head.extend_from_slice_copy(&len.to_be_bytes());
    } else {
        head.push(127);
        head.extend_from_slice_copy(&(len as u64).to_be_bytes());
    }
    head
}

/// A message of the Phoenix protocol to one client, or to all clients of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WebMessage<'a> {
    /// JSON, as the client wrote it. Version 1 has no `join_ref` in messages of a server.
    pub join_ref: Option<&'a str>,
    /// JSON, too.
    pub reference: Option<&'a str>,
    /// The topic as the client names it, with its prefix.
    pub topic: &'a str,
    pub event: &'a str,
    /// A JSON object.
    pub payload: &'a str,
}

impl WebMessage<'_> {
    /// Appends the message. `WebForm::Events` has no such messages, so it appends nothing.
    pub fn put(&self, form: WebForm, out: &mut Vec<u8>) {
        let start = out.len();
        out.reserve(self.topic.len() + self.event.len() + self.payload.len() + 64);
        match form {
            WebForm::Events => {}
            WebForm::Poll => {
                self.put_text(form, out);
                let text = out.split_off(start);
                put_element(out, &text);
            }
            WebForm::Phoenix | WebForm::PhoenixV1 | WebForm::Realtime | WebForm::RealtimeV1 => {
                self.put_text(form, out);
                let head = frame_head(WebFrame::Text, out.len() - start);
                let end = out.len();
                out.extend_from_slice(&head);
                out.copy_within(start..end, start + head.len());
                out[start..][..head.len()].copy_from_slice(&head);
            }
        }
    }

    pub fn encode(&self, form: WebForm) -> Bytes {
        let mut out = Vec::new();
        self.put(form, &mut out);
        out.into()
    }

    fn put_text(&self, form: WebForm, out: &mut Vec<u8>) {
        let Self { join_ref, reference, topic, event, payload } = *self;
        if form.is_v1() {
            out.extend_from_slice(b"{\"topic\":");
            put_json(out, topic);
            out.extend_from_slice(b",\"event\":");
            put_json(out, event);
            out.extend_from_slice(b",\"payload\":");
            out.extend_from_slice(payload.as_bytes());
            out.extend_from_slice(b",\"ref\":");
            put_reference(out, reference);
            out.push(b'}');
            return;
        }
        out.push(b'[');
        put_reference(out, join_ref);
        out.push(b',');
        put_reference(out, reference);
        out.push(b',');
        put_json(out, topic);
        out.push(b',');
        put_json(out, event);
        out.push(b',');
        out.extend_from_slice(payload.as_bytes());
        out.push(b']');
    }
}

fn put_reference(out: &mut Vec<u8>, reference: Option<&str>) {
    out.extend_from_slice(reference.unwrap_or("null").as_bytes());
}

/// Appends a text as a JSON string.
pub fn put_json(out: &mut Vec<u8>, text: &str) {
    serde_json::to_writer(out, text).expect("a text has a JSON form, and a Vec accepts all bytes");
}

/// Appends the text of a frame as an element for long polling.
fn put_element(out: &mut Vec<u8>, text: &[u8]) {
    put_json(out, &String::from_utf8_lossy(text));
    out.push(b',');
}

#[cfg(test)]
mod tests;
