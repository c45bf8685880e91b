//! Signed stream names, and the messages of streams.
//!
//! Rails publishes HTML as a JSON string. Other publishers may send the HTML itself.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use bytes::Bytes;
use waxwing_front::signed::Rejection;
use waxwing_pubsub::Batch;
use waxwing_pubsub::web::{
    DEFAULT_EVENT, FormId, WebForm, WebFrame, put_event, put_frame, put_json,
};
use waxwing_rights::signatures::Verifier;

const EVENTS: FormId = FormId(*b"turbo sse events");
const BAD_SIGNATURE: Rejection = Rejection {
    code: "bad_signature",
    message: "the signed stream name is invalid; set config.turbo.signed_stream_verifier_key to \
              the key of `waxwing app show --for rails`",
};

/// The name of the stream in `DATA--DIGEST`.
pub fn verified_stream(verifier: &Verifier, signed: &str) -> Result<String, Rejection> {
    let parts = signed.rsplit_once("--").filter(|(data, digest)| verifier.verifies(data, digest));
    parts.and_then(|(data, _)| decode_name(data)).ok_or(BAD_SIGNATURE)
}

pub(crate) fn decode_name(data: &str) -> Option<String> {
    serde_json::from_slice(&STANDARD_NO_PAD.decode(data.trim_end_matches('=')).ok()?).ok()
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

/// The batch as frames for the subscriptions with this identifier.
pub(crate) fn frames(batch: &Batch, identifier: &str) -> Bytes {
    if !is_of_backend(batch) {
        return Bytes::new();
    }
    let (mut out, mut text) = (Vec::new(), b"{\"identifier\":".to_vec());
    put_json(&mut text, identifier);
    text.extend_from_slice(b",\"message\":");
    let head_len = text.len();
    batch.visit_messages(&mut |_, payload, _| {
        let Some(html) = html(payload) else { return };
        text.truncate(head_len);
        put_json(&mut text, &html);
        text.push(b'}');
        put_frame(&mut out, WebFrame::Text, &text);
    });
    out.into()
}
