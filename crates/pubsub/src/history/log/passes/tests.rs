//! Logs with more topics than one slice has.

use std::collections::BTreeMap;
use std::sync::Arc;

use waxwing_base::history_rules::{
    HistoryRules, Keep, NamespaceHistory, PatternHistory, StoredTopics,
};
use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, Time, Topic};

use crate::history::log::tests::{batch, numbers, origin, rules_for_all, topic};
use crate::history::log::{Deletion, Log, LogChanges};
use crate::history::{Since, Stamp};

const TOPICS: u64 = 3 * SLICE as u64 + 7;
const STORED: Keep = Keep { store: true, ..Keep::DEFAULT };

fn user(number: u64) -> Topic {
    topic("default", &format!("user:{number}"))
}

fn append(log: &mut Log, topic: &Topic, payload: usize) {
    let batch = batch(&origin(7), topic, (log.upto() + 1, 1), 0, payload);
    log.append(&batch, Some("ann".into()), STORED, Time::ZERO);
}

/// The topic `user(n)` has the message `n`. The topics are in several size classes.
fn large_log() -> Log {
    let mut log = Log::new(origin(7).start());
    (1..=TOPICS).for_each(|number| append(&mut log, &user(number), 10 << (number % 7)));
    log
}

fn of_ann() -> Deletion {
    Deletion { user: Some("ann".into()), ..Deletion::default() }
}

fn read(log: &mut Log, topic: &Topic) -> (Vec<u64>, u64) {
    log.finish_topic(topic);
    let items = log.read(topic, &Since::Last(u32::MAX), usize::MAX);
    (numbers(&items.batches), items.floor)
}

/// A way to remove all messages.
type Removal = fn(&mut Log);

const REMOVALS: [(&str, Removal); 4] = [
    ("deletion", |log| drop(log.delete(log.upto() + 1, &Arc::new(of_ann()), Time::ZERO))),
    ("missed deletion", |log| log.delete_before(&of_ann(), Stamp(1))),
    ("clear", Log::clear),
    ("removed rule", |log| {
        let changed = [Namespace::default()];
        log.follow_rules(&rules_for_all(STORED).into(), &Arc::default(), Some(&changed));
    }),
];

#[test]
fn each_step_visits_one_slice() {
    for (name, remove) in REMOVALS {
        let mut log = large_log();
        let mut left = vec![log.report().topics];
        remove(&mut log);
        left.push(log.report().topics);
        while log.has_passes() {
            log.continue_passes();
            left.push(log.report().topics);
        }
        let visited = Vec::from_iter(left.windows(2).map(|pair| (pair[0] - pair[1]) as usize));
        assert_eq!(visited, [SLICE, SLICE, SLICE, 7], "{name}");
    }
}

#[test]
fn unfinished_pass_hides_only_earlier_messages() {
    for (name, remove) in REMOVALS {
        let mut log = large_log();
        remove(&mut log);
        assert!(read(&mut log, &user(TOPICS)).0.is_empty(), "{name}");
        let busy = user(TOPICS - 1);
        append(&mut log, &busy, 5_000);
        while log.continue_passes() {}
        assert_eq!(read(&mut log, &busy).0, [log.upto()], "{name}");
        assert_eq!(log.report().messages, 1, "{name}");
    }
}

#[test]
fn pass_finds_topics_that_change_their_size() {
    let mut log = large_log();
    let large = user(TOPICS);
    append(&mut log, &large, 100_000);
    append(&mut log, &large, 1);
    let deleted = log.delete(log.upto() + 1, &Arc::new(of_ann()), Time::ZERO);
    log.evict(&large);
    log.evict(&large);
    while log.continue_passes() {}
    assert_eq!((deleted.get(), log.report().messages), (TOPICS, 0));
}

#[test]
fn copy_follows_an_unfinished_deletion_without_loss() {
    let (mut log, rules) = (large_log(), rules_for_all(STORED));
    let mut copy = Log::new(log.start());
    copy.extend(log.after(0, usize::MAX), &rules);
    log.delete(TOPICS + 1, &Arc::new(of_ann()), Time::ZERO);
    append(&mut log, &user(TOPICS), 10);
    copy.extend(log.after(copy.upto(), usize::MAX), &rules);
    assert_eq!(copy.report().topics, TOPICS - SLICE as u64);
    assert_eq!(read(&mut copy, &user(TOPICS)), (vec![TOPICS + 2], 0));
    assert_eq!(read(&mut copy, &user(TOPICS - 1)), (vec![], 0));
}

#[test]
fn copy_receives_nothing_of_a_cleared_log() {
    let mut log = large_log();
    log.clear();
    let mut copy = Log::new(log.start());
    copy.extend(log.after(0, usize::MAX), &rules_for_all(STORED));
    assert_eq!(read(&mut copy, &user(TOPICS)), (vec![], TOPICS));
}

#[test]
fn rule_of_another_namespace_begins_no_pass() {
    let (mut log, former) = (large_log(), rules_for_all(STORED));
    let mut rules = former.clone();
    rules.set("shop", Some(NamespaceHistory([PatternHistory::keeping("*", STORED)].into())));
    let changed = rules.differences(&former);
    log.follow_rules(&former.into(), &rules.into(), changed.as_deref());
    assert!(!log.has_passes());
}

/// Applies the changes to `rows`. Returns the number of rows in each step.
fn store(log: &mut Log, rules: &HistoryRules, rows: &mut BTreeMap<u64, bool>) -> Vec<usize> {
    let topics = Arc::new(StoredTopics::of(rules));
    let (mut changes, mut steps) = (LogChanges::default(), Vec::new());
    while !changes.is_complete {
        assert!(log.take_changes(rules, &topics, u64::MAX, &mut changes));
        steps.push(changes.rows.len() - steps.iter().sum::<usize>());
    }
    rows.extend(changes.rows.into_iter().map(|(number, item)| (number, item.is_some())));
    rows.retain(|_, exists| *exists);
    steps
}

#[test]
fn store_takes_one_slice_in_each_step() {
    let (mut log, mut rules, mut rows) = (large_log(), rules_for_all(STORED), BTreeMap::new());
    let all = [SLICE, SLICE, SLICE, 7];
    assert_eq!(store(&mut log, &rules, &mut rows), all);
    assert_eq!(rows.len() as u64, TOPICS);

    rules.set("shop", Some(NamespaceHistory([PatternHistory::keeping("*", STORED)].into())));
    assert_eq!(store(&mut log, &rules, &mut rows), [0], "a new namespace visits no topic");

    let mut unstored = rules.clone();
    unstored.set("default", None);
    assert_eq!(store(&mut log, &unstored, &mut rows), all);
    assert!(rows.is_empty());
    assert_eq!(store(&mut log, &rules, &mut rows), all);

    log.delete(TOPICS + 1, &Arc::new(of_ann()), Time::ZERO);
    while log.continue_passes() {}
    assert_eq!(store(&mut log, &rules, &mut rows), all);
    assert!(rows.is_empty());
}

#[test]
fn store_overtakes_a_fast_publisher() {
    let (mut log, rules, mut changes) = (large_log(), rules_for_all(STORED), LogChanges::default());
    let topics = Arc::new(StoredTopics::of(&rules));
    let is_complete = (0..4).any(|_| {
        (0..2 * SLICE).for_each(|_| append(&mut log, &user(1), 10));
        log.take_changes(&rules, &topics, u64::MAX, &mut changes) && changes.is_complete
    });
    assert!(is_complete);
}

#[test]
fn deletion_in_one_topic_is_final_during_pass() {
    let mut log = large_log();
    let of_user = log.delete(TOPICS + 1, &Arc::new(of_ann()), Time::ZERO);
    let of_topic = Deletion { topic: Some(user(1)), ..Deletion::default() };
    assert!(log.delete(TOPICS + 2, &Arc::new(of_topic), Time::ZERO).is_final());
    assert!(!of_user.is_final());
    while log.continue_passes() {}
    assert!(of_user.is_final());
}

#[test]
fn slices_restore_the_same_log() {
    let (log, rules) = (large_log(), rules_for_all(STORED));
    let mut restored = Log::new(log.start());
    for slice in log.after(0, usize::MAX).into_slices() {
        assert!(slice.items.len() <= SLICE);
        restored.restore(slice, &rules);
    }
    assert_eq!((restored.report(), restored.upto()), (log.report(), log.upto()));
}
