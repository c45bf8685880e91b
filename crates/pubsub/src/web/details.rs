//! Forms of batches for pages that have requested the details of messages, as our own client does.
//!
//! The `ref` of a message is the list `[id, time, sender, position, is_replayed]`. `time` has
//! milliseconds since 1970, and `sender` and `position` can be null. A binary frame has no `ref`, so
//! an event `phx_details` with the list precedes it.
//!
//! Invariant: only the node writes a `ref`, so no payload or header can imitate the details.

use bytes::Bytes;

use super::forms::{has_binary_names, json, phoenix_payload, put_binary};
use super::payload::PayloadKind;
use super::{DEFAULT_EVENT, WebForm, WebMessage, put_json};
use crate::batch::Batch;

const DETAILS_EVENT: &str = "phx_details";

/// `form` is `Phoenix` or `Poll`, and `kinds` has one entry for each message.
pub(super) fn encode(form: WebForm, topic: &str, batch: &Batch, kinds: &[PayloadKind]) -> Bytes {
    let mut common = format!(",{},", batch.head().time_ms).into_bytes();
    match batch.sender() {
        Some(sender) => put_json(&mut common, sender),
        None => common.extend_from_slice(b"null"),
    }
    let end: &[u8] = if batch.is_from_log() { b",true]" } else { b",false]" };
    let (mut out, mut details) = (Vec::new(), Vec::with_capacity(common.len() + 64));
    let (mut kinds, mut positions, mut number) =
        (kinds.iter(), batch.positions(), batch.head().first);
    batch.visit_messages(&mut |event, payload, fields| {
        details.clear();
        details.push(b'[');
        put_json(&mut details, &batch.id(number, fields).as_ref().map_or("".into(), |id| json(id)));
        number = number.wrapping_add(1);
        details.extend_from_slice(&common);
        match positions.next() {
            Some(position) => details.extend_from_slice(format!(",\"{position}\"").as_bytes()),
            None => details.extend_from_slice(b",null"),
        }
        details.extend_from_slice(end);
        let details = json(&details);
        let (join_ref, reference) = (None, Some(&*details));
        let alone = WebMessage { join_ref, reference, topic, event: DETAILS_EVENT, payload: "{}" };
        let kind = kinds.next().copied().unwrap_or(PayloadKind::Bytes);
        let event = if event.is_empty() { DEFAULT_EVENT } else { event };
        if kind != PayloadKind::Object && has_binary_names(topic, event) {
            alone.put(form, &mut out);
            put_binary(&mut out, form, topic, event, payload);
        } else {
            let payload = phoenix_payload(payload, kind);
            WebMessage { event, payload: &payload, ..alone }.put(form, &mut out);
        }
    });
    out.into()
}
