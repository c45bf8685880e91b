//! Checks the flags `first_of_key` and `last_of_key`. With these flags, a watcher can show a person
//! once, although each browser tab has its own presence.

use std::collections::BTreeSet;

use waxwing_base::types::Time;
use waxwing_client::{PresenceEntry, PresenceEvent};

use super::List;

pub(super) fn keys(list: &List) -> BTreeSet<String> {
    list.keys().map(|(key, _)| key.clone()).collect()
}

/// Finds wrong flags in a part of a snapshot. Only the first entry of each key has `first_of_key`.
/// `before` is the key of the last entry in the previous part.
pub(super) fn snapshot_errors(
    event: &PresenceEvent,
    before: Option<&str>,
    at: Time,
) -> Vec<String> {
    let previous_keys = std::iter::once(before)
        .chain(event.joins.iter().map(|entry| Some(entry.key.as_str())))
        .collect::<Vec<_>>();
    let pairs = event.joins.iter().zip(previous_keys);
    let wrong = pairs
        .filter(|(entry, previous)| entry.first_of_key != (*previous != Some(entry.key.as_str())));
    wrong.map(|(entry, _)| error(at, "first_of_key", entry, entry.first_of_key)).collect()
}

/// Finds wrong flags in changes. The first join of a new key has `first_of_key`. The last leave of
/// a key without remaining presences has `last_of_key`.
pub(super) fn change_errors(
    event: &PresenceEvent,
    had: &BTreeSet<String>,
    has: &BTreeSet<String>,
    at: Time,
) -> Vec<String> {
    let mut errors = Vec::new();
    let mut joined: BTreeSet<&str> = BTreeSet::new();
    for entry in &event.joins {
        let is_first = joined.insert(&entry.key) && !had.contains(&entry.key);
        if entry.first_of_key != is_first {
            errors.push(error(at, "first_of_key", entry, entry.first_of_key));
        }
    }
    let mut left: BTreeSet<&str> = BTreeSet::new();
    for entry in event.leaves.iter().rev() {
        let is_last = left.insert(&entry.key) && !has.contains(&entry.key);
        if entry.last_of_key != is_last {
            errors.push(error(at, "last_of_key", entry, entry.last_of_key));
        }
    }
    errors
}

fn error(at: Time, flag: &str, entry: &PresenceEntry, value: bool) -> String {
    format!("{at:?}: {:?} {:?} has the wrong {flag}: {value}", entry.key, entry.id)
}
