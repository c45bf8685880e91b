//! Signed stream names, and the messages of streams.
//!
//! Rails publishes HTML as a JSON string. Other publishers may send the HTML itself.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use waxwing_front::signed::{Rejection, json_frame};
use waxwing_pubsub::Batch;
use waxwing_pubsub::web::{
    DEFAULT_EVENT, FormId, WebForm, WebFrame, put_event, put_frame, put_json,
};
use waxwing_rights::signatures::Verifier;

use crate::routes::Style;

const EVENTS: FormId = FormId(*b"turbo sse events");
const BAD_SIGNATURE: Rejection = Rejection {
    code: "bad_signature",
    message: "the signed stream name is invalid; set config.turbo.signed_stream_verifier_key to \
              the key of `waxwing app show --for rails`",
};
const UNCHECKED: Rejection = Rejection {
    code: "needs_check",
    message: "this stream opens only after Rails' connection class has accepted the socket; use \
              turbo_stream_from, and the address of action_cable_meta_tag",
};

/// The name of the stream in `DATA--DIGEST`. `is_accepted` is whether Rails has accepted the page.
pub fn verified_stream(
    verifier: &Verifier,
    signed: &str,
    is_accepted: bool,
) -> Result<String, Rejection> {
    let (data, digest) = signed.rsplit_once("--").ok_or(BAD_SIGNATURE)?;
    if !verifier.verifies(data, digest) {
        if !verifier.verifies_for_checked_page(data, digest) {
            return Err(BAD_SIGNATURE);
        } else if !is_accepted {
            return Err(UNCHECKED);
        }
    }
    decode_name(data).ok_or(BAD_SIGNATURE)
}

pub(crate) fn decode_name(data: &str) -> Option<String> {
    serde_json::from_slice(&STANDARD_NO_PAD.decode(data.trim_end_matches('=')).ok()?).ok()
}

/// The message for a page that has lost updates.
pub fn loss_action(verifier: &Verifier) -> &'static str {
    if verifier.refreshes() {
        r#"<turbo-stream action="refresh"></turbo-stream>"#
    } else {
        r#"<turbo-stream action="waxwing_gap"></turbo-stream>"#
    }
}

/// Whether a backend has published the batch. Turbo runs the scripts in its messages, so it must
/// never receive the events of other pages.
fn is_of_backend(batch: &Batch) -> bool {
    batch.sender().is_none()
}

/// `None` if the payload is data for other clients. It may contain the text of users unescaped.
fn html(payload: &[u8]) -> Option<Cow<'_, str>> {
    match payload.trim_ascii_start().first() {
        Some(b'<') => std::str::from_utf8(payload).ok().map(Cow::Borrowed),
        _ => serde_json::from_slice::<String>(payload).ok().map(Cow::Owned),
    }
}

/// The batch as Server-Sent Events for `<turbo-stream-source>`, which reads only unnamed events.
pub fn events(batch: &Batch) -> Cow<'_, Bytes> {
    if batch.count() == 0 {
        return Cow::Borrowed(batch.web(WebForm::Events));
    }
    batch.custom_form(EVENTS, || {
        let (mut out, mut positions) = (Vec::new(), batch.positions());
        if is_of_backend(batch) {
            batch.visit_messages(&mut |_, payload, _| {
                let position = positions.next();
                if let Some(html) = html(payload) {
                    put_event(&mut out, DEFAULT_EVENT, html.as_bytes(), position.as_ref());
                }
            });
        }
        out.into()
    })
}

/// The batch as frames for one subscription.
pub(crate) fn frames(batch: &Batch, identifier: &str, style: Style) -> Bytes {
    if batch.count() == 0 || !is_of_backend(batch) {
        // The client takes a frame without `type` for a message.
        let position = batch.position().filter(|_| style.has_positions).map(|it| it.to_string());
        let frame =
            |position| json!({ "type": "ping", "identifier": identifier, "position": position });
        return position.map(|it| json_frame(&frame(it))).unwrap_or_default();
    }
    let (mut out, mut text) = (Vec::new(), b"{\"identifier\":".to_vec());
    put_json(&mut text, identifier);
    text.extend_from_slice(b",\"message\":");
    let (head_len, mut positions) = (text.len(), batch.positions());
    batch.visit_messages(&mut |_, payload, _| {
        let position = style.has_positions.then(|| positions.next()).flatten();
        text.truncate(head_len);
        if style.has_json && serde_json::from_slice::<&RawValue>(payload).is_ok() {
            text.extend_from_slice(payload);
        } else if let Some(html) = html(payload) {
            put_json(&mut text, &html);
        } else {
            return;
        }
        if let Some(position) = position {
            text.extend_from_slice(b",\"position\":");
            put_json(&mut text, &position.to_string());
        }
        text.push(b'}');
        put_frame(&mut out, WebFrame::Text, &text);
    });
    out.into()
}

/// Whether the page may reconnect, if the batch has a `remote_connections.disconnect` of Rails.
pub(crate) fn remote_disconnect(batch: &Batch) -> Option<bool> {
    #[derive(Deserialize)]
    struct Notice {
        r#type: String,
        reconnect: Option<bool>,
    }
    let mut found = None;
    if is_of_backend(batch) {
        batch.visit_messages(&mut |_, payload, _| {
            let notice = serde_json::from_slice::<Notice>(payload).ok();
            let notice = notice.filter(|it| it.r#type == "disconnect");
            found = found.or(notice.map(|it| it.reconnect.unwrap_or(true)));
        });
    }
    found
}
