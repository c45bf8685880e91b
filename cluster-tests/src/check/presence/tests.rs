//! Tests the checkers with valid and invalid events of one watcher.

mod validated;

use std::collections::BTreeSet;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_client::{PresenceCount, PresenceEntry, PresenceEvent};

use super::*;

/// Parses a list of events, separated by `; ` and a second apart. `[a1 b1]` is a snapshot, `[a1 ..`
/// a part of one, and `![a1]` a reset. `+a1`, `~a2` and `-a` are changes; changes with a space
/// between them are one event. `>` is a move to another node. Counts and flags are correct.
fn history(story: &str) -> Vec<WatchRecord> {
    let mut list = List::new();
    let mut records = Vec::new();
    let entry = |text: &str| PresenceEntry {
        key: text[..1].to_owned(),
        id: "1".to_owned(),
        reference: text[1..].to_owned(),
        ..PresenceEntry::default()
    };
    for (n, word) in story.split("; ").enumerate() {
        let at = Time::from_millis(1_000 * (n as u64 + 1));
        if word == ">" {
            records.push(WatchRecord { at, event: WatchEvent::Moved });
            continue;
        }
        let mut event = PresenceEvent { topic: "t".to_owned(), ..Default::default() };
        let (reset, word) = match word.strip_prefix('!') {
            Some(word) => (true, word),
            None => (false, word),
        };
        if let Some(inside) = word.strip_prefix('[') {
            event.snapshot = true;
            event.reset = reset;
            event.more = inside.ends_with("..");
            let inside = inside.trim_end_matches([']', '.']);
            event.joins = inside.split_whitespace().map(entry).collect();
            let mut before = String::new();
            for one in &mut event.joins {
                one.first_of_key = one.key != before;
                before.clone_from(&one.key);
            }
            list = event.joins.iter().map(|e| (name(e), e.reference.clone())).collect();
        } else {
            let had = key_flags::keys(&list);
            for word in word.split(' ') {
                let mut one = entry(&word[1..]);
                match &word[..1] {
                    "+" => {
                        list.insert(name(&one), one.reference.clone());
                        one.first_of_key = !had.contains(&one.key);
                        event.joins.push(one);
                    }
                    "~" => {
                        one.reference_before = list.get(&name(&one)).cloned().unwrap_or_default();
                        list.insert(name(&one), one.reference.clone());
                        event.updates.push(one);
                    }
                    _ => {
                        list.remove(&name(&one));
                        event.leaves.push(one);
                    }
                }
            }
        }
        let has = key_flags::keys(&list);
        for one in &mut event.leaves {
            one.last_of_key = !has.contains(&one.key);
        }
        let count = list.len() as u64;
        event.count = PresenceCount { presences: count, keys: count };
        records.push(WatchRecord { at, event: WatchEvent::Presence(event) });
    }
    records
}

fn names(keys: &str) -> BTreeSet<Name> {
    keys.chars().map(|key| (key.to_string(), "1".to_owned())).collect()
}

#[test]
fn invalid_event_sequences_are_found() {
    let check = |story: &str, wrong: usize| {
        let found = sequence_errors(&history(story));
        assert_eq!(found.len(), wrong, "{story}: {found:?}");
    };
    check("[a1 b1]; +c1; ~a2; -b; +b3 -c", 0);
    check("[a1]; >; [a1]; -a", 0);
    check("[a1]; ![a1 b1]; -b", 0);
    check("[]", 0);
    check("[a1]; +a1", 1);
    check("[a1]; -b", 1);
    check("[a1]; -a; -a", 1);
    check("[a1]; ~b2", 1);
    check("[a1]; ~a1", 1);
    check("[a1]; [a1]", 1);
    check("+a1", 1);
    check("[a1]; >; -a", 1);
    check("[a1 a2]", 1);
    check("[a1]; +b1 -b", 1);
}

#[test]
fn wrong_count_and_previous_reference_are_found() {
    let mut invalid = history("[a1]; +b1");
    let Some(WatchEvent::Presence(event)) = invalid.last_mut().map(|record| &mut record.event)
    else {
        panic!("not a presence event")
    };
    event.count.presences = 3;
    assert_eq!(sequence_errors(&invalid).len(), 1);
    let mut invalid = history("[a1]; ~a2");
    let Some(WatchEvent::Presence(event)) = invalid.last_mut().map(|record| &mut record.event)
    else {
        panic!("not a presence event")
    };
    event.updates[0].reference_before = "7".to_owned();
    assert_eq!(sequence_errors(&invalid).len(), 1);
}

#[test]
fn wrong_flags_and_intermediate_counts_are_found() {
    let change_event =
        |record: &mut WatchRecord, change: fn(&mut PresenceEvent)| match &mut record.event {
            WatchEvent::Presence(event) => change(event),
            WatchEvent::Moved => panic!("not a presence event"),
        };
    let check = |story: &str, at: usize, change: fn(&mut PresenceEvent)| {
        let mut invalid = history(story);
        assert_eq!(sequence_errors(&invalid), Vec::<String>::new(), "{story}");
        change_event(&mut invalid[at], change);
        assert_eq!(sequence_errors(&invalid).len(), 1, "{story}");
    };
    check("[a1 b1]; +c1", 0, |event| event.joins[1].first_of_key = false);
    check("[a1 b1]; +c1", 1, |event| event.joins[0].first_of_key = false);
    check("[a1 b1]; -b", 1, |event| event.leaves[0].last_of_key = false);
    check("[a1 b1]; +c1; +d1", 1, |event| event.count.presences += 1);
    check("[a1 b1]; +c1; +d1", 0, |event| event.count.keys -= 1);
}

#[test]
fn changes_after_first_snapshot_are_found() {
    let check = |story: &str, still: bool| {
        let found = unexpected_changes(&history(story));
        assert_eq!(found.is_empty(), still, "{story}: {found:?}");
    };
    check("[a1 b1]; >; [a1 b1]; ![b1 a1]", true);
    check("[a1]; >; [a2]", false);
    check("[a1 b1]; >; [a1]", false);
    check("[a1]; +b1", false);
    check("[a1]; -a; +a1", false);
}

#[test]
fn missing_and_repeated_leaves_are_found() {
    let check = |story: &str, dead: &str, wrong: usize| {
        let found = one_leave_each(&history(story), &names(dead), Time::from_millis(1_500));
        assert_eq!(found.len(), wrong, "{story}: {found:?}");
    };
    check("[a1 b1 c1]; -a; -b", "ab", 0);
    check("[a1 b1]; >; [b1]", "a", 0);
    check("[a1 b1]; -a", "ab", 1);
    check("[a1]; -a; +a1; -a", "a", 2);
    check("[a1 b1]; -a -b", "a", 1);
    check("[a1 b1]; -a; ~b2", "a", 1);
}

#[test]
fn false_leaves_and_ghosts_are_found() {
    assert_eq!(no_false_leaves(&history("[a1 b1]; -b"), &names("a")).len(), 0);
    assert_eq!(no_false_leaves(&history("[a1 b1]; -a; +a1"), &names("a")).len(), 1);
    assert_eq!(no_false_leaves(&history("[a1 b1]; >; [b1]"), &names("a")).len(), 1);
    let check = |story: &str, wrong: usize| {
        let died = [(("a".to_owned(), "1".to_owned()), Time::from_millis(1_500))].into();
        let found = no_ghosts(&history(story), &died, Duration::from_millis(1_000));
        assert_eq!(found.len(), wrong, "{story}: {found:?}");
    };
    check("[a1]; -a", 0);
    check("[b1]; -b", 0);
    check("[a1]; +b1", 1);
    check("[a1]; +b1; -a", 1); // left too late
    check("[a1]; -a; +a1; -a", 2); // returned, and left too late
}
