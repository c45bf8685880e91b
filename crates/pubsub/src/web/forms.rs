//! Forms of batches. A message of a topic with history contains the position of a client that has
//! received it. The position is the `ref` of a channel's message, or the `id` of a Server-Sent
//! Event.

use std::borrow::Cow;
use std::sync::OnceLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use memchr::memchr2;
use serde::de::IgnoredAny;
use smallvec::SmallVec;
use waxwing_base::grpc::PREFIX_LEN;
use waxwing_base::protobuf::Fields;

use super::{
    BINARY_NAME_LEN_MAX, DEFAULT_EVENT, MARK_EVENT, WebForm, WebFrame, WebMessage, put_frame,
    put_json,
};
use crate::Batch;

/// What a payload is. It decides the kind of frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PayloadKind {
    /// Phoenix clients accept only objects as JSON payloads.
    Object,
    /// Another JSON value. Only envelopes can contain it.
    Json,
    Bytes,
}

impl PayloadKind {
    fn of(payload: &[u8]) -> Self {
        let first = payload.iter().find(|byte| !byte.is_ascii_whitespace());
        let may_be_json = |byte: &u8| {
            matches!(byte, b'{' | b'[' | b'"' | b'-' | b'0'..=b'9' | b't' | b'f' | b'n')
        };
        let Some(first) = first.filter(|byte| may_be_json(byte)) else { return Self::Bytes };
        // serde_json ignores invalid UTF-8 in strings that it skips.
        let Ok(text) = std::str::from_utf8(payload) else { return Self::Bytes };
        match serde_json::from_str::<IgnoredAny>(text) {
            Ok(_) if *first == b'{' => Self::Object,
            Ok(_) => Self::Json,
            Err(_) => Self::Bytes,
        }
    }
}

/// Encoded forms of a batch, and what is known of its payloads. Created for the first web client
/// that receives the batch.
#[derive(Debug, Default)]
pub(crate) struct WebForms {
    forms: [OnceLock<Bytes>; WebForm::COUNT],
    kinds: OnceLock<SmallVec<[PayloadKind; 4]>>,
}

impl WebForms {
    pub(crate) fn get(&self, form: WebForm, batch: &Batch) -> &Bytes {
        self.forms[form.index()].get_or_init(|| self.encode(form, batch))
    }

    fn encode(&self, form: WebForm, batch: &Batch) -> Bytes {
        // Only Redis clients can subscribe to other names.
        let Some(name) = batch.topic().as_str() else { return Bytes::new() };
        let topic = format!("{}{name}", form.prefix());
        let mut out = Vec::new();
        if batch.count() == 0 {
            let position = batch.position().map(ToString::to_string);
            put_mark(&mut out, form, &topic, position.as_deref());
            return out.into();
        }
        let kinds = || {
            let mut kinds = SmallVec::new();
            batch.visit_messages(&mut |_, payload| kinds.push(PayloadKind::of(payload)));
            kinds
        };
        // Events have the same form for all kinds, so they don't need to check the payloads.
        let is_for_events = form == WebForm::Events;
        let mut kinds =
            if is_for_events { [].iter() } else { self.kinds.get_or_init(kinds).iter() };
        let mut positions = batch.positions();
        batch.visit_messages(&mut |event, payload| {
            let kind = kinds.next().copied().unwrap_or(PayloadKind::Bytes);
            let position = positions.next().map(|position| position.to_string());
            let position = position.as_deref();
            let event = if event.is_empty() { DEFAULT_EVENT } else { event };
            match form {
                WebForm::Events => put_event(&mut out, event, payload, position),
                WebForm::Realtime | WebForm::RealtimeV1 => {
                    put_realtime(&mut out, form, &topic, event, (payload, kind), position);
                }
                WebForm::Phoenix | WebForm::PhoenixV1 | WebForm::Poll => {
                    put_phoenix(&mut out, form, &topic, event, (payload, kind), position);
                }
            }
        });
        out.into()
    }
}

/// Appends the client's position without a message. Clients ignore an event that they don't know.
fn put_mark(out: &mut Vec<u8>, form: WebForm, topic: &str, position: Option<&str>) {
    let Some(position) = position else { return };
    if form == WebForm::Events {
        put_id(out, position);
        out.push(b'\n');
        return;
    }
    let (reference, event, payload) = (Some(position), MARK_EVENT, "{}");
    WebMessage { join_ref: None, reference, topic, event, payload }.put(form, out);
}

/// Appends `[null,position,topic,event,payload]`, or a binary broadcast if the payload is no
/// object. A binary broadcast has no room for the position, so a mark follows it.
fn put_phoenix(
    out: &mut Vec<u8>,
    form: WebForm,
    topic: &str,
    event: &str,
    (payload, kind): (&[u8], PayloadKind),
    position: Option<&str>,
) {
    if kind != PayloadKind::Object && !form.is_v1() && has_binary_names(topic, event) {
        let mut frame = vec![2, topic.len() as u8, event.len() as u8];
        for part in [topic.as_bytes(), event.as_bytes(), payload] {
            frame.extend_from_slice(part);
        }
        if form == WebForm::Poll {
            put_base64(out, &frame);
            out.push(b',');
        } else {
            put_frame(out, WebFrame::Binary, &frame);
        }
        return put_mark(out, form, topic, position);
    }
    let payload = if kind == PayloadKind::Object { json(payload) } else { base64_object(payload) };
    WebMessage { join_ref: None, reference: position, topic, event, payload: &payload }
        .put(form, out);
}

/// Appends a broadcast of Supabase: the event and the payload are in an envelope. Its clients
/// accept no binary frame but this one, which a mark follows, too.
fn put_realtime(
    out: &mut Vec<u8>,
    form: WebForm,
    topic: &str,
    event: &str,
    (payload, kind): (&[u8], PayloadKind),
    position: Option<&str>,
) {
    if kind == PayloadKind::Bytes && !form.is_v1() && has_binary_names(topic, event) {
        // Without metadata, and with the encoding 0 for bytes.
        let mut frame = vec![4, topic.len() as u8, event.len() as u8, 0, 0];
        for part in [topic.as_bytes(), event.as_bytes(), payload] {
            frame.extend_from_slice(part);
        }
        put_frame(out, WebFrame::Binary, &frame);
        return put_mark(out, form, topic, position);
    }
    let payload = if kind == PayloadKind::Bytes { base64_object(payload) } else { json(payload) };
    let mut envelope = b"{\"type\":\"broadcast\",\"event\":".to_vec();
    put_json(&mut envelope, event);
    envelope.extend_from_slice(b",\"payload\":");
    envelope.extend_from_slice(payload.as_bytes());
    envelope.push(b'}');
    let payload = &json(&envelope);
    WebMessage { join_ref: None, reference: position, topic, event: "broadcast", payload }
        .put(form, out);
}

const fn has_binary_names(topic: &str, event: &str) -> bool {
    topic.len() <= BINARY_NAME_LEN_MAX && event.len() <= BINARY_NAME_LEN_MAX
}

fn json(payload: &[u8]) -> Cow<'_, str> {
    // This check is much faster for valid text.
    std::str::from_utf8(payload).map_or_else(|_| String::from_utf8_lossy(payload), Cow::Borrowed)
}

/// `{"binary":"BASE64"}`, for bytes where a client accepts no binary frame.
fn base64_object(bytes: &[u8]) -> Cow<'static, str> {
    let mut out = Vec::new();
    put_base64(&mut out, bytes);
    json(&out).into_owned().into()
}

fn put_base64(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(b"{\"binary\":\"");
    out.extend_from_slice(STANDARD.encode(bytes).as_bytes());
    out.extend_from_slice(b"\"}");
}

/// The line of a Server-Sent Event with the position. A browser that reconnects sends the last one.
/// No other line begins like this.
fn put_id(out: &mut Vec<u8>, position: &str) {
    out.extend_from_slice(b"id: ");
    out.extend_from_slice(position.as_bytes());
    out.push(b'\n');
}

/// Appends a Server-Sent Event with the lines of the payload. A payload that is not text is sent in
/// base64. Browsers use the event `message` if there is none.
fn put_event(out: &mut Vec<u8>, event: &str, payload: &[u8], position: Option<&str>) {
    if let Some(position) = position {
        put_id(out, position);
    }
    if event != DEFAULT_EVENT {
        out.extend_from_slice(b"event: ");
        out.extend(
            event.bytes().map(|byte| if matches!(byte, b'\r' | b'\n') { b' ' } else { byte }),
        );
        out.push(b'\n');
    }
    let base64;
    let text = if let Ok(text) = std::str::from_utf8(payload) {
        text
    } else {
        base64 = STANDARD.encode(payload);
        &*base64
    };
    let mut rest = text;
    loop {
        let end = memchr2(b'\r', b'\n', rest.as_bytes()).unwrap_or(rest.len());
        out.extend_from_slice(b"data: ");
        out.extend_from_slice(&rest.as_bytes()[..end]);
        out.push(b'\n');
        let line_end = if rest[end..].starts_with("\r\n") { 2 } else { 1 };
        match rest.get(end + line_end..) {
            Some(more) if end < rest.len() => rest = more,
            _ => break,
        }
    }
    out.push(b'\n');
}

/// The event name in encoded fields, as `Span::fields` has them.
pub(crate) fn event_of(fields: &[u8]) -> &str {
    let event = Fields::new(fields, 0..fields.len()).next_bytes(4);
    event.and_then(|event| std::str::from_utf8(&fields[event]).ok()).unwrap_or_default()
}

/// Calls `visit` with the event and the payload of each message in a gRPC form.
pub(crate) fn visit_grpc(grpc: &Bytes, visit: &mut dyn FnMut(&str, &[u8])) {
    let fields = |at, number| {
        let mut fields = Fields::new(grpc, at);
        std::iter::from_fn(move || fields.next_bytes(number))
    };
    for event in fields(PREFIX_LEN.min(grpc.len())..grpc.len(), 1) {
        for batch in fields(event, 3) {
            for message in fields(batch, 3) {
                let name = fields(message.clone(), 4).last().unwrap_or_default();
                let payload = fields(message, 6).last().unwrap_or_default();
                visit(std::str::from_utf8(&grpc[name]).unwrap_or_default(), &grpc[payload]);
            }
        }
    }
}
