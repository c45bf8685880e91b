//! Output formats of presences. Lists, events and HTTP use the same names.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};
use waxwing_base::date::rfc3339_millis;
use waxwing_client::{PresenceCount, PresenceEntry};

use super::reader::Listing;
use crate::cli::output::{Mark, Table, age, escape_line};

/// Maximum number of characters of metadata in a table.
const META_CHARS: usize = 60;

/// A JSON object with encoded members, so that metadata keeps its digits.
#[derive(Debug, Default, Serialize)]
pub(super) struct Row(BTreeMap<&'static str, Box<RawValue>>);

impl Row {
    fn put(&mut self, name: &'static str, value: impl Serialize) {
        self.0.extend(to_raw_value(&value).ok().map(|value| (name, value)));
    }
}

/// `{"topic","keys":[{"key","metas":[..]}],"count":{"keys","presences"}}`
pub(super) fn object(topic: &str, listing: &Listing) -> Row {
    let of_key = |entries: &[PresenceEntry]| {
        let mut row = Row::default();
        row.put("key", &entries[0].key);
        row.put("metas", entries.iter().map(meta).collect::<Vec<_>>());
        row
    };
    let keys = listing.entries.chunk_by(|a, b| a.key == b.key).map(of_key);
    let mut object = Row::default();
    object.put("topic", topic);
    object.put("keys", keys.collect::<Vec<_>>());
    object.put("count", count(listing.count));
    if listing.more {
        object.put("more", true);
    }
    object
}

pub(super) fn count(count: PresenceCount) -> Value {
    json!({ "keys": count.keys, "presences": count.presences })
}

/// The JSON object of one presence, an element of `metas`.
fn meta(entry: &PresenceEntry) -> Row {
    let mut row = Row::default();
    row.put("id", &entry.id);
    row.put("ref", &entry.reference);
    if !entry.reference_before.is_empty() {
        row.put("prev_ref", &entry.reference_before);
    }
    row.put("node", &entry.node);
    let since = SystemTime::UNIX_EPOCH + Duration::from_millis(entry.since_ms);
    row.put("since", rfc3339_millis(since));
    row.put("state", state(entry));
    if let Some(left) = entry.leaves_in {
        row.put("leaves_in_ms", u64::try_from(left.as_millis()).unwrap_or(u64::MAX));
    }
    if entry.meta.is_empty() || serde_json::from_slice::<Value>(&entry.meta).is_ok() {
        let line = String::from_utf8_lossy(&entry.meta).replace(['\r', '\n'], "");
        row.put("meta", RawValue::from_string(line).ok());
    } else {
        row.put("meta_base64", STANDARD.encode(&entry.meta));
    }
    row
}

/// The JSON object of one change.
pub(super) fn event(what: &str, topic: &str, entry: &PresenceEntry) -> Row {
    let mut row = meta(entry);
    row.put("event", what);
    row.put("topic", topic);
    row.put("key", &entry.key);
    if what == "join" {
        row.put("first_of_key", entry.first_of_key);
    } else if what == "leave" {
        row.put("last_of_key", entry.last_of_key);
    }
    row
}

const fn state(entry: &PresenceEntry) -> &'static str {
    if entry.orphaned { "orphaned" } else { "live" }
}

/// The state, with the remaining time of an orphaned presence.
fn shown_state(entry: &PresenceEntry) -> String {
    match entry.leaves_in {
        Some(left) => format!("{}, {} s left", state(entry), left.as_millis().div_ceil(1_000)),
        None => state(entry).to_owned(),
    }
}

pub(super) fn table(entries: &[PresenceEntry], now: SystemTime) -> String {
    let mut table = Table::new(&["KEY", "ID", "NODE", "FOR", "STATE", "REF", "META"]);
    for entry in entries {
        let since = SystemTime::UNIX_EPOCH + Duration::from_millis(entry.since_ms);
        let cells = [
            entry.key.clone(),
            entry.id.clone(),
            entry.node.clone(),
            age(now.duration_since(since).unwrap_or_default()),
            shown_state(entry),
            entry.reference.clone(),
            shown_meta(entry),
        ];
        table.row(cells, if entry.orphaned { Mark::Warn } else { Mark::Plain });
    }
    table.render()
}

/// `+ alice tab1 {"device":"phone"}`
pub(super) fn sign_line(sign: char, topic: &str, entry: &PresenceEntry) -> String {
    let line = format!("{sign} {topic} {} {} {}", entry.key, entry.id, shown_meta(entry));
    escape_line(line.trim_end())
}

fn shown_meta(entry: &PresenceEntry) -> String {
    match std::str::from_utf8(&entry.meta) {
        Ok(text) if text.chars().count() <= META_CHARS => text.to_owned(),
        Ok(text) => text.chars().take(META_CHARS).chain(['…']).collect(),
        Err(_) => format!("({} bytes)", entry.meta.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn presences_are_grouped_by_key() {
        let entry = |key: &str, id: &str, meta: &'static [u8]| PresenceEntry {
            key: key.to_owned(),
            id: id.to_owned(),
            reference: "Fz3".to_owned(),
            node: "a".to_owned(),
            meta: meta.into(),
            ..PresenceEntry::default()
        };
        let listing = Listing {
            entries: vec![
                entry("alice", "1", b"{\"x\":1}"),
                entry("alice", "2", b"\xff"),
                entry("bob", "1", b""),
            ],
            count: PresenceCount { presences: 3, keys: 2 },
            more: false,
        };
        let since = "1970-01-01T00:00:00.000Z";
        let expected = json!({
            "topic": "room:1",
            "keys": [
                { "key": "alice", "metas": [
                    { "id": "1", "ref": "Fz3", "node": "a", "since": since, "state": "live", "meta": { "x": 1 } },
                    { "id": "2", "ref": "Fz3", "node": "a", "since": since, "state": "live", "meta_base64": "/w==" },
                ]},
                { "key": "bob", "metas": [
                    { "id": "1", "ref": "Fz3", "node": "a", "since": since, "state": "live", "meta": null },
                ]},
            ],
            "count": { "keys": 2, "presences": 3 },
        });
        assert_eq!(json!(object("room:1", &listing)), expected);
        let exact = meta(&entry("eve", "1", b"[\n969.6119648827439]"));
        assert_eq!(exact.0["meta"].get(), "[969.6119648827439]");
    }

    #[test]
    fn orphaned_presence_shows_its_remaining_time() {
        let entry = PresenceEntry {
            key: "alice".to_owned(),
            orphaned: true,
            leaves_in: Some(Duration::from_millis(1_300)),
            ..PresenceEntry::default()
        };
        assert_eq!(json!(meta(&entry))["leaves_in_ms"], 1_300);
        let shown = table(&[entry], SystemTime::UNIX_EPOCH);
        assert!(shown.contains("orphaned, 2 s left"), "{shown}");
        let live = PresenceEntry { key: "bob".to_owned(), ..PresenceEntry::default() };
        assert!(!meta(&live).0.contains_key("leaves_in_ms"));
    }
}
