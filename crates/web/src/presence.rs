//! Presence as Phoenix clients apply it: `presence_state`, then `presence_diff`.
//!
//! Clients compare nothing but `phx_ref`. It is the presence's reference, which all nodes compute in
//! the same way. So a client that reconnects to another node sees no change.
//!
//! Invariants:
//!
//! - A changed entry is in `joins` with its new reference, and in `leaves` with the old one.
//! - A list in several parts is one `presence_state`, and then a `presence_diff` with joins for each
//!   further part.
//! - Metadata keeps its bytes, in `joins` and in `leaves`. A short diff has no `phx_ref_prev`, and
//!   no metadata in `leaves`.
//! - Each message is encoded once for all clients that use the same form.

mod own;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::json;
use serde_json::value::RawValue;
use waxwing_presence::{RawMembers, VisiblePresence};
use waxwing_pubsub::{WebForm, WebMessage};
use waxwing_replicator::{Listed, Update, UpdateKind, WEB_FORMS};

use super::channel::wire_name;

pub(super) use own::{is_own_key, own_presence};

const _: () = assert!(WEB_FORMS == 2 * WebForm::COUNT, "each form has a long and a short encoding");

/// Keys that older clients mistake for members of every JavaScript object. They would show a wrong
/// list or none, so these keys are left out.
const REFUSED_KEYS: [&str; 13] = [
    "__defineGetter__",
    "__defineSetter__",
    "__lookupGetter__",
    "__lookupSetter__",
    "__proto__",
    "constructor",
    "hasOwnProperty",
    "isPrototypeOf",
    "propertyIsEnumerable",
    "prototype",
    "toLocaleString",
    "toString",
    "valueOf",
];

/// Clients for JavaScript copy the list recursively, and fail on some thousand levels of JSON.
const DEPTH_MAX: usize = 500;

pub(super) fn encode(update: &Update, form: WebForm, is_short: bool) -> Bytes {
    let is_short = is_short && matches!(update.kind, UpdateKind::Diff { .. });
    let place = 2 * form.index() + usize::from(is_short);
    update.web(place, |update| message(update, form, is_short)).clone()
}

fn message(update: &Update, form: WebForm, is_short: bool) -> Bytes {
    let (event, payload) = match &update.kind {
        UpdateKind::Snapshot { entries, first: true, .. } => {
            ("presence_state", by_key(entries.iter().map(listed)))
        }
        UpdateKind::Snapshot { entries, .. } => {
            ("presence_diff", diff(&by_key(entries.iter().map(listed)), "{}"))
        }
        UpdateKind::Diff { joins, updates, leaves } => {
            let changed = updates
                .iter()
                .map(|(after, before)| entry(&after.shown, (!is_short).then_some(before)));
            let joins = by_key(joins.iter().map(listed).chain(changed));
            let replaced = updates.iter().map(|(_, before)| before);
            let left = leaves.iter().map(|one| &one.shown).chain(replaced);
            let left =
                left.map(|shown| if is_short { reference(shown) } else { entry(shown, None) });
            ("presence_diff", diff(&joins, &by_key(left)))
        }
        UpdateKind::Count => {
            let (keys, presences) = (update.count.keys, update.count.presences);
            ("presence_count", json!({ "keys": keys, "presences": presences }).to_string())
        }
    };
    let topic = &wire_name(form, &update.topic.to_string());
    WebMessage { join_ref: None, reference: None, topic, event, payload: &payload }.encode(form)
}

fn diff(joins: &str, leaves: &str) -> String {
    format!(r#"{{"joins":{joins},"leaves":{leaves}}}"#)
}

/// Groups entries by their keys: `{"ann":{"metas":[..]}}`.
fn by_key<'a>(entries: impl Iterator<Item = (&'a str, String)>) -> String {
    let mut keys: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (key, meta) in entries.filter(|(key, _)| !REFUSED_KEYS.contains(key)) {
        keys.entry(key).or_default().push(meta);
    }
    let keys = keys.iter();
    let keys =
        keys.map(|(key, metas)| format!(r#"{}:{{"metas":[{}]}}"#, json!(key), metas.join(",")));
    format!("{{{}}}", keys.collect::<Vec<_>>().join(","))
}

fn listed(listed: &Listed) -> (&str, String) {
    entry(&listed.shown, None)
}

fn reference(shown: &VisiblePresence) -> (&str, String) {
    (shown.key(), format!(r#"{{"phx_ref":"{}"}}"#, shown.reference()))
}

/// The key, and the metadata with the references. Metadata that is not an object becomes the member
/// `meta`, or `meta_base64` if it is not JSON, or nested too deeply.
fn entry<'a>(shown: &'a VisiblePresence, before: Option<&VisiblePresence>) -> (&'a str, String) {
    let mut own = format!(r#""phx_ref":"{}""#, shown.reference());
    own.extend(before.map(|before| format!(r#","phx_ref_prev":"{}""#, before.reference())));
    let meta = shown.meta();
    let base64 = || format!(r#","meta_base64":"{}""#, STANDARD.encode(meta));
    if is_too_deep(meta) {
        return (shown.key(), format!("{{{own}{}}}", base64()));
    }
    if let Ok(mut members) = serde_json::from_slice::<RawMembers<'_>>(meta) {
        members.remove("phx_ref");
        members.remove("phx_ref_prev");
        return (shown.key(), members.encode(&own));
    }
    let other = match serde_json::from_slice::<Option<&RawValue>>(meta) {
        Ok(Some(json)) => format!(r#","meta":{json}"#),
        Err(_) if !meta.is_empty() => base64(),
        Ok(None) | Err(_) => String::new(),
    };
    (shown.key(), format!("{{{own}{other}}}"))
}

fn is_too_deep(json: &[u8]) -> bool {
    let (mut depth, mut is_in_text, mut is_escaped) = (0_usize, false, false);
    json.len() > 2 * DEPTH_MAX
        && json.iter().any(|byte| {
            match byte {
                _ if is_escaped => is_escaped = false,
                b'\\' => is_escaped = true,
                b'"' => is_in_text = !is_in_text,
                b'[' | b'{' if !is_in_text => depth += 1,
                b']' | b'}' if !is_in_text => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth > DEPTH_MAX
        })
}

#[cfg(test)]
mod tests;
