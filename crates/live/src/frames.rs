//! Writes what the page of a part receives, in the form that LiveView expects.
//!
//! The HTML is the only dynamic value of LiveView's template. Our script expands a delta to it.
//!
//! Invariant: the reply to an event has the status `ok`. After `error`, LiveView leaves the button
//! disabled.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use serde_json::{Value, json};
use waxwing_pubsub::{Mailbox, WebForm, WebMessage};

use super::answer::Rendered;
use super::{PartError, delta};

const ERROR_EVENT: &str = "waxwing:error";

/// Where the frames of a part go.
#[derive(Debug)]
pub struct Page {
    /// The mailbox of the connection's session.
    pub mailbox: Arc<Mailbox>,
    pub form: WebForm,
    /// JSON.
    pub join_ref: Box<str>,
    /// The path of the page's address.
    pub path: Box<str>,
    /// Whether the page has our script.
    pub wants_deltas: bool,
    /// Whether the script applies streamed output and rows.
    pub wants_pieces: bool,
}

/// Identifies one `Html` on this node, so that parts can share a diff without comparing texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct HtmlId(pub(crate) u64);

/// The result of a render. All parts that show it share it.
#[derive(Debug)]
pub(crate) struct Html {
    pub(crate) id: HtmlId,
    text: Box<str>,
    title: Option<String>,
    /// The bytes that the node keeps. `None` if there is no room for this text.
    kept: Option<Arc<AtomicU64>>,
}

impl Html {
    pub(crate) fn new(
        id: HtmlId,
        text: String,
        title: Option<String>,
        kept: &Arc<AtomicU64>,
        max: usize,
    ) -> Self {
        let len = (text.len() + title.as_ref().map_or(0, String::len)) as u64;
        let add = |bytes: u64| Some(bytes + len).filter(|sum| *sum <= max as u64);
        let has_room = kept.try_update(Ordering::Relaxed, Ordering::Relaxed, add).is_ok();
        Self { id, text: text.into(), title, kept: has_room.then(|| kept.clone()) }
    }

    /// Whether a part may keep this for its next delta.
    pub(crate) const fn is_kept(&self) -> bool {
        self.kept.is_some()
    }

    pub(crate) fn len(&self) -> usize {
        self.text.len()
    }

    /// The members of a diff that turn `old` into this HTML. Empty if both are the same,
    /// unless rows have changed the page since `old`.
    pub(crate) fn diff(
        &self,
        old: Option<&Self>,
        has_rows: bool,
        wants_delta: bool,
    ) -> Vec<String> {
        let mut members = Vec::new();
        if has_rows || old.is_none_or(|old| old.text != self.text) {
            members.push(if wants_delta {
                format!(r#""delta":{}"#, delta::encode(old.map_or("", |old| &old.text), &self.text))
            } else {
                format!(r#""0":{}"#, json!(self.text))
            });
        }
        let title = self.title.as_ref().filter(|_| old.is_none_or(|old| old.title != self.title));
        members.extend(title.map(|title| format!(r#""t":{}"#, json!(title))));
        members
    }
}

impl Drop for Html {
    fn drop(&mut self) {
        let len = self.text.len() + self.title.as_ref().map_or(0, String::len);
        self.kept.iter().for_each(|kept| _ = kept.fetch_sub(len as u64, Ordering::Relaxed));
    }
}

impl Page {
    /// A frame that is the same for all pages with this form.
    pub(crate) fn broadcast(&self, topic: &str, event: &str, payload: &str) -> Bytes {
        WebMessage { join_ref: None, reference: None, topic, event, payload }.encode(self.form)
    }

    pub(crate) fn reply(&self, topic: &str, reference: Option<&str>, response: &str) -> Bytes {
        let payload = &format!(r#"{{"status":"ok","response":{response}}}"#);
        let join_ref = Some(&*self.join_ref);
        WebMessage { join_ref, reference, topic, event: "phx_reply", payload }.encode(self.form)
    }

    /// The response to an event. `diff` has the members for the HTML.
    pub(crate) fn event_response(
        &self,
        mut diff: Vec<String>,
        seal: Option<String>,
        answer: &Rendered,
    ) -> String {
        diff.extend(seal.map(|seal| format!(r#""seal":{}"#, json!(seal))));
        diff.extend(answer.response.as_ref().map(|response| format!(r#""r":{response}"#)));
        if !answer.pushes.is_empty() {
            let push = |(event, payload): &(Box<str>, Bytes)| {
                format!("[{},{}]", json!(event), String::from_utf8_lossy(payload))
            };
            let pushes: Vec<String> = answer.pushes.iter().map(push).collect();
            diff.push(format!(r#""e":[{}]"#, pushes.join(",")));
        }
        let mut members = vec![format!(r#""diff":{}"#, object(&diff))];
        if let Some(to) = &answer.redirect {
            members.push(format!(r#""redirect":{}"#, json!({ "to": to })));
        } else if let Some(query) = &answer.url {
            let kind = if answer.replaces_url { "replace" } else { "push" };
            let patch = json!({ "to": format!("{}{query}", self.path), "kind": kind });
            members.push(format!(r#""live_patch":{patch}"#));
        }
        object(&members)
    }
}

pub(crate) fn object(members: &[String]) -> String {
    format!("{{{}}}", members.join(","))
}

/// The response to a join. `diff` has the members for the first HTML, with commas between them.
pub(crate) fn join_response(diff: &str, version: Option<&str>) -> String {
    format!(r#"{{"liveview_version":{},"rendered":{{"s":["",""],{diff}}}}}"#, json!(version))
}

/// The event that reports an error to the page: its name and its payload.
pub(crate) fn error_event(event: Option<&str>, error: &PartError) -> (&'static str, Value) {
    (ERROR_EVENT, json!({ "reason": error.reason(), "message": error.to_string(), "event": event }))
}

/// The response to an event that has failed. Its reply must have the status `ok`.
pub fn failure_response(event: Option<&str>, error: &PartError) -> Value {
    json!({ "diff": { "e": [error_event(event, error)] } })
}
