//! Forms of batches. A message of a topic with history contains the position of a client that has
//! received it. The position is the `ref` for Phoenix clients, `meta.position` for Supabase
//! clients, and the `id` of a Server-Sent Event.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::OnceLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use memchr::memchr2;
use serde_json::value::RawValue;
use smallvec::SmallVec;
use waxwing_base::grpc::PREFIX_LEN;
use waxwing_base::protobuf::Fields;

use super::custom::CustomForms;
use super::payload::{AS_BYTES, AS_MEMBERS, DATABASE_MEMBER, PayloadKind, header_of};
use super::{
    BINARY_NAME_LEN_MAX, DEFAULT_EVENT, MARK_EVENT, WebForm, WebFrame, WebMessage, details,
    ends_stream, put_frame, put_json,
};
use crate::batch::{Batch, ID_LEN};
use crate::encode::SENDER_FIELD;
use crate::history::Position;

/// Encoded forms of a batch, and what is known of its payloads. Created for the first web client
/// that receives the batch.
#[derive(Debug, Default)]
pub(crate) struct WebForms {
    forms: [OnceLock<Bytes>; WebForm::COUNT],
    kinds: OnceLock<SmallVec<PayloadKind, 4>>,
    /// `Phoenix` and `Poll` with details.
    detailed: OnceLock<Box<[OnceLock<Bytes>; 2]>>,
    pub(crate) custom: CustomForms,
}

impl WebForms {
    pub(crate) fn get(&self, form: WebForm, batch: &Batch) -> &Bytes {
        self.forms[form.index()].get_or_init(|| self.encode(form, batch))
    }

    /// Marks, and forms that our own client does not use, have no details.
    pub(crate) fn with_details(&self, form: WebForm, batch: &Batch) -> &Bytes {
        let has_details = matches!(form, WebForm::Phoenix | WebForm::Poll) && batch.count() > 0;
        if !has_details {
            return self.get(form, batch);
        }
        self.detailed.get_or_init(Box::default)[usize::from(form == WebForm::Poll)].get_or_init(
            || {
                let encode = |topic| details::encode(form, topic, batch, self.kinds(batch));
                batch.topic().as_str().map(encode).unwrap_or_default()
            },
        )
    }

    fn kinds(&self, batch: &Batch) -> &[PayloadKind] {
        self.kinds.get_or_init(|| {
            let mut kinds = SmallVec::new();
            batch.visit_messages(&mut |_, payload, fields| {
                let is_bytes = header_of(fields) == AS_BYTES.as_bytes();
                kinds.push(if is_bytes { PayloadKind::Bytes } else { PayloadKind::of(payload) });
            });
            kinds
        })
    }

    fn encode(&self, form: WebForm, batch: &Batch) -> Bytes {
        // Only Redis clients can subscribe to other names.
        let Some(name) = batch.topic().as_str() else { return Bytes::new() };
        let topic: Cow<'_, str> = match form.prefix() {
            "" => name.into(),
            prefix => [prefix, name].concat().into(),
        };
        let mut out = Vec::new();
        if batch.count() == 0 {
            put_mark(&mut out, form, &topic, batch.position());
            return out.into();
        }
        // Events have the same form for all kinds, so they don't need to check the payloads.
        let is_for_events = form == WebForm::Events;
        let mut kinds = if is_for_events { [].iter() } else { self.kinds(batch).iter() };
        let mut positions = batch.positions();
        batch.visit_messages(&mut |event, payload, fields| {
            let kind = kinds.next().copied().unwrap_or(PayloadKind::Bytes);
            let position = positions.next();
            let position = position.as_ref();
            let event = if event.is_empty() { DEFAULT_EVENT } else { event };
            match form {
                WebForm::Events => put_event(&mut out, event, payload, position),
                WebForm::Realtime | WebForm::RealtimeV1 => {
                    let meta = position.and_then(|position| Meta::of(batch, position));
                    let message = (payload, kind, header_of(fields));
                    put_realtime(&mut out, form, &topic, event, message, meta);
                }
                WebForm::Phoenix | WebForm::PhoenixV1 | WebForm::Poll => {
                    put_phoenix(&mut out, form, &topic, event, (payload, kind), position);
                }
            }
        });
        out.into()
    }
}

/// The member `meta` of a broadcast for Supabase clients, in a topic with history.
#[derive(Debug, Clone, Copy)]
struct Meta<'a> {
    id: [u8; ID_LEN],
    position: Option<&'a Position>,
    is_replayed: bool,
}

impl<'a> Meta<'a> {
    /// `position` is that of a client that has just received the message.
    fn of(batch: &Batch, position: &'a Position) -> Option<Self> {
        let start = batch.start()?;
        let id = start.id(position.get(start).unwrap_or_default());
        Some(Self { id, position: Some(position), is_replayed: batch.is_replayed() })
    }

    fn encode(self) -> String {
        let mut meta = format!(r#"{{"id":"{}""#, json(&self.id));
        meta.extend(self.position.map(|position| format!(r#","position":"{position}""#)));
        meta + if self.is_replayed { r#","replayed":true}"# } else { "}" }
    }

    /// Omits a position that is too long for a binary frame.
    fn encode_short(mut self) -> String {
        let meta = self.encode();
        if meta.len() <= BINARY_NAME_LEN_MAX {
            return meta;
        }
        self.position = None;
        self.encode()
    }
}

/// A position as the `ref` of a message.
fn reference(position: &Position) -> String {
    let mut text = String::with_capacity(position.iter().len() * (ID_LEN + 1) + 1);
    text.push('"');
    let _ = position.write_to(&mut text);
    text.push('"');
    text
}

/// Appends the client's position without a message. Phoenix clients ignore an event that they don't
/// know. Some Supabase clients log an error, so they receive no marks.
fn put_mark(out: &mut Vec<u8>, form: WebForm, topic: &str, position: Option<&Position>) {
    let Some(position) = position else { return };
    match form {
        WebForm::Events => {
            put_id(out, position);
            out.push(b'\n');
        }
        WebForm::Phoenix | WebForm::PhoenixV1 | WebForm::Poll => {
            let (reference, event) = (Some(&*reference(position)), MARK_EVENT);
            WebMessage { join_ref: None, reference, topic, event, payload: "{}" }.put(form, out);
        }
        WebForm::Realtime | WebForm::RealtimeV1 => {}
    }
}

/// Appends `[null,position,topic,event,payload]`, or a binary broadcast if the payload is no
/// object. A binary broadcast has no room for the position, so a mark follows it.
fn put_phoenix(
    out: &mut Vec<u8>,
    form: WebForm,
    topic: &str,
    event: &str,
    (payload, kind): (&[u8], PayloadKind),
    position: Option<&Position>,
) {
    if kind != PayloadKind::Object && !form.is_v1() && has_binary_names(topic, event) {
        put_binary(out, form, topic, event, payload);
        return put_mark(out, form, topic, position);
    }
    let payload = phoenix_payload(payload, kind);
    let reference = position.map(reference);
    WebMessage { join_ref: None, reference: reference.as_deref(), topic, event, payload: &payload }
        .put(form, out);
}

/// The payload of a text frame, which must be an object.
pub(super) fn phoenix_payload(payload: &[u8], kind: PayloadKind) -> Cow<'_, str> {
    if kind == PayloadKind::Object { json(payload) } else { base64_object(payload) }
}

/// Appends a binary broadcast of Phoenix. Check `has_binary_names` first.
pub(super) fn put_binary(
    out: &mut Vec<u8>,
    form: WebForm,
    topic: &str,
    event: &str,
    payload: &[u8],
) {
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
}

/// Appends a broadcast of Supabase: the event and the payload are in an envelope. Its clients
/// accept no binary frame but this one. `header` is the value of `PAYLOAD_HEADER`.
fn put_realtime(
    out: &mut Vec<u8>,
    form: WebForm,
    topic: &str,
    event: &str,
    (payload, kind, header): (&[u8], PayloadKind, &[u8]),
    meta: Option<Meta<'_>>,
) {
    if kind == PayloadKind::Bytes && !form.is_v1() && has_binary_names(topic, event) {
        let meta = meta.map(Meta::encode_short).unwrap_or_default();
        // The encoding 0 means bytes.
        let mut frame = vec![4, topic.len() as u8, event.len() as u8, meta.len() as u8, 0];
        for part in [topic.as_bytes(), event.as_bytes(), meta.as_bytes(), payload] {
            frame.extend_from_slice(part);
        }
        return put_frame(out, WebFrame::Binary, &frame);
    }
    let payload = if kind == PayloadKind::Bytes { base64_object(payload) } else { json(payload) };
    let mut envelope = b"{\"type\":\"broadcast\",\"event\":".to_vec();
    put_json(&mut envelope, event);
    let is_members = header == AS_MEMBERS.as_bytes() && kind == PayloadKind::Object;
    if is_members {
        put_members(&mut envelope, payload.as_bytes(), |name| name == "meta" && meta.is_some());
    } else {
        envelope.extend_from_slice(b",\"payload\":");
        envelope.extend_from_slice(payload.as_bytes());
        if !header.is_empty() {
            let is_taken = |name: &str| name == "payload" || (name == "meta" && meta.is_some());
            put_members(&mut envelope, header, is_taken);
        }
    }
    if let Some(meta) = meta {
        envelope.extend_from_slice(b",\"meta\":");
        envelope.extend_from_slice(meta.encode().as_bytes());
    }
    envelope.push(b'}');
    let payload = &json(&envelope);
    // The client for Python drops a broadcast that has a `ref`.
    WebMessage { join_ref: None, reference: None, topic, event: "broadcast", payload }
        .put(form, out);
}

/// Appends the members of a JSON object to an envelope. None of them replaces one of the node's.
fn put_members(envelope: &mut Vec<u8>, object: &[u8], is_taken: impl Fn(&str) -> bool) {
    let members: BTreeMap<String, &RawValue> = serde_json::from_slice(object).unwrap_or_default();
    for (name, value) in members {
        let is_of_node = match &*name {
            "type" | "event" | DATABASE_MEMBER => true,
            "meta" => imitates_meta(value),
            _ => false,
        };
        if !is_of_node && !is_taken(&name) {
            envelope.push(b',');
            put_json(envelope, &name);
            envelope.push(b':');
            envelope.extend_from_slice(value.get().as_bytes());
        }
    }
}

/// Whether clients could take a publisher's `meta` for that of the node.
fn imitates_meta(value: &RawValue) -> bool {
    match serde_json::from_str::<BTreeMap<String, &RawValue>>(value.get()) {
        Ok(members) => members.keys().any(|name| matches!(&**name, "id" | "position" | "replayed")),
        Err(_) => value.get().starts_with('{'),
    }
}

pub(super) const fn has_binary_names(topic: &str, event: &str) -> bool {
    topic.len() <= BINARY_NAME_LEN_MAX && event.len() <= BINARY_NAME_LEN_MAX
}

pub(super) fn json(payload: &[u8]) -> Cow<'_, str> {
    // This check is much faster for valid text.
    std::str::from_utf8(payload).map_or_else(|_| String::from_utf8_lossy(payload), Cow::Borrowed)
}

/// The payload as text. Other bytes become `{"binary":"BASE64"}`.
pub fn payload_text(payload: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(payload).map_or_else(|_| base64_object(payload), Cow::Borrowed)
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
fn put_id(out: &mut Vec<u8>, position: &Position) {
    out.extend_from_slice(b"id: ");
    out.extend_from_slice(position.to_string().as_bytes());
    out.push(b'\n');
}

/// Appends a Server-Sent Event with the lines of the payload. A payload that is not text is sent in
/// base64. Browsers use the event `message` if there is none.
pub fn put_event(out: &mut Vec<u8>, event: &str, payload: &[u8], position: Option<&Position>) {
    if let Some(position) = position {
        put_id(out, position);
    }
    if event != DEFAULT_EVENT {
        out.extend_from_slice(b"event: ");
        if ends_stream(event.trim()) {
            out.extend_from_slice(b"message:");
        }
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
pub fn event_of(fields: &[u8]) -> &str {
    let event = Fields::new(fields, 0..fields.len()).next_bytes(4);
    event.and_then(|event| std::str::from_utf8(&fields[event]).ok()).unwrap_or_default()
}

/// Receives the event, the payload and the encoded fields of a message.
pub type Visit<'a> = &'a mut dyn FnMut(&str, &[u8], &[u8]);

/// The sender in the gRPC form of a batch.
pub(crate) fn sender_of_grpc(grpc: &[u8]) -> Option<&str> {
    let event = Fields::new(grpc, PREFIX_LEN.min(grpc.len())..grpc.len()).next_bytes(1)?;
    let batch = Fields::new(grpc, event).next_bytes(3)?;
    std::str::from_utf8(&grpc[Fields::new(grpc, batch).next_bytes(SENDER_FIELD)?]).ok()
}

/// Calls `visit` for each message in a gRPC form.
pub(crate) fn visit_grpc(grpc: &Bytes, visit: Visit<'_>) {
    let fields = |at, number| {
        let mut fields = Fields::new(grpc, at);
        std::iter::from_fn(move || fields.next_bytes(number))
    };
    for event in fields(PREFIX_LEN.min(grpc.len())..grpc.len(), 1) {
        for batch in fields(event, 3) {
            for message in fields(batch, 3) {
                let name = fields(message.clone(), 4).last().unwrap_or_default();
                let payload = fields(message.clone(), 6).last().unwrap_or_default();
                let name = std::str::from_utf8(&grpc[name]).unwrap_or_default();
                visit(name, &grpc[payload], &grpc[message]);
            }
        }
    }
}
