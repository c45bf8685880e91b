//! The log and a copy of it, against a model that keeps everything.

mod model;

use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use waxwing_base::history_rules::{HistoryRules, Keep, PatternHistory};
use waxwing_base::types::{
    ClusterName, Incarnation, Namespace, NodeName, Time, Topic, TopicHasher,
};

use self::model::{EPOCH_MS, Model, Op, op};
use super::{Content, Deletion, Downtime, FEW_TRACES, Log, LogLimits, Rank};
use crate::batch::Head;
use crate::history::{Position, Since, Stamp};
use crate::{Batch, MessagesBuilder, OnceKey, Origin};

pub(crate) fn origin(incarnation: u64) -> Arc<Origin> {
    Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(incarnation)))
}

pub(crate) fn topic(namespace: &str, name: &str) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::parse(namespace).unwrap(), name, 100).unwrap()
}

/// A batch of equal messages.
pub(crate) fn batch(
    origin: &Arc<Origin>,
    topic: &Topic,
    (first, count): (u64, u32),
    time_ms: u64,
    payload: usize,
) -> Batch {
    let mut builder = MessagesBuilder::default();
    for _ in 0..count {
        builder.push(&vec![b'x'; payload], "", []);
    }
    let head = Head { topic: topic.clone(), first, count, time_ms, exclude: None, ticket: 0 };
    Batch::local(head, builder.finish(), origin.clone()).with_history(origin.start())
}

/// Rules that give all topics of the default namespace these settings.
pub(crate) fn rules_for_all(keep: Keep) -> HistoryRules {
    HistoryRules::of_default_namespace(&[PatternHistory::keeping("*", keep)])
}

pub(crate) const LATEST: Keep = Keep { latest: true, ..Keep::DEFAULT };

/// A log with one value of 1,000 bytes for each of these topics. All have this stamp.
pub(crate) fn log_of_values(incarnation: u64, topics: &[Topic], stamp: u64) -> Log {
    let origin = origin(incarnation);
    let mut log = Log::new(origin.start());
    for (number, topic) in (1..).zip(topics) {
        let batch = batch(&origin, topic, (number, 1), 0, 1_000);
        let batch = batch.with_stamped_history(origin.start(), Some(Stamp(stamp)));
        log.append(&batch, None, LATEST, Time::ZERO);
    }
    log
}

pub(crate) fn numbers(batches: &[Arc<Batch>]) -> Vec<u64> {
    batches.iter().flat_map(|batch| batch.head().first..=batch.last()).collect()
}

proptest! {
    // Each case is long, so a tenth of `PROPTEST_CASES` is enough.
    #![proptest_config(ProptestConfig::with_cases((ProptestConfig::default().cases / 10).max(128)))]

    /// After any evictions, deletions and copies, a read has every message above its floor, and
    /// none that is deleted.
    #[test]
    fn reads_are_complete_above_their_floor(ops in prop::collection::vec(op(), 1..50)) {
        let mut model = Model::new();
        for (step, op) in ops.iter().enumerate() {
            model.apply(op);
            model.check(model.next * (step as u64 % 7) / 7)?;
        }
        model.apply(&Op::Copy { bytes: usize::MAX });
        prop_assert_eq!(model.copy.upto(), model.log.upto());
        for since in (0..model.next).step_by(4) {
            model.check(since)?;
        }
        model.check_newer_topics()?;
    }
}

/// A log of one topic, with a message of 100 bytes each second.
fn filled(keep: Keep, messages: u64) -> (Log, Topic) {
    let (origin, topic) = (origin(7), topic("default", "room:1"));
    let mut log = Log::new(origin.start());
    for number in 1..=messages {
        let now = Time::from_millis(number * 1_000);
        let batch = batch(&origin, &topic, (number, 1), EPOCH_MS + now.as_millis(), 100);
        log.append(&batch, None, keep, now);
    }
    (log, topic)
}

fn read(log: &Log, topic: &Topic) -> (Vec<u64>, u64) {
    let items = log.read(topic, &Since::Position(Position::default()), usize::MAX);
    (numbers(&items.batches), items.floor)
}

#[test]
fn topic_keeps_messages_within_its_rule() {
    let rule = |messages, secs, bytes| {
        let age = Duration::from_secs(secs);
        Keep { messages, age, bytes, latest: false, store: false }
    };
    let (log, _) = filled(Keep::DEFAULT, 1);
    let cost = log.report().bytes;
    for (keep, expected) in [
        (rule(100, 300, 1 << 20), (vec![1, 2, 3, 4, 5], 0)),
        (rule(2, 300, 1 << 20), (vec![4, 5], 3)),
        (rule(100, 300, 3 * cost), (vec![3, 4, 5], 2)),
        (rule(100, 300, 1), (vec![5], 4)),
        (rule(100, 10, 1 << 20), (vec![3, 4, 5], 2)),
    ] {
        let (mut log, topic) = filled(keep, 5);
        assert!(!log.expire(Time::from_millis(12_000)));
        assert_eq!(read(&log, &topic), expected, "{keep:?}");
    }
}

#[test]
fn latest_message_stays() {
    let (mut log, topic) = filled(Keep { latest: true, ..Keep::DEFAULT }, 3);
    for hours in [1, 100, 1_000] {
        log.expire(Time::from_millis(hours * 3_600_000));
        assert_eq!(read(&log, &topic), (vec![3], 2));
    }
    let later = log.read(&topic, &Since::Time(u64::MAX), usize::MAX);
    assert!(later.batches.is_empty(), "any time is valid");
}

#[test]
fn superseded_value_goes_first_and_grows_old() {
    let topics = ["kept", "superseded", "also superseded"].map(|name| topic("default", name));
    let mut log = log_of_values(7, &topics, 10);
    for (topic, stamp) in topics.iter().zip([10, 11, 11]) {
        log.supersede(topic, Stamp(stamp));
    }
    let mut copy = Log::new(log.start());
    copy.extend(log.after(0, usize::MAX), &rules_for_all(LATEST));
    for log in [&mut log, &mut copy] {
        let messages = |log: &Log| topics.each_ref().map(|topic| read(log, topic).0.len());
        let bytes = log.report().bytes - 1;
        log.set_limits(LogLimits { bytes, namespace_bytes: bytes, ..LogLimits::NONE });
        log.expire(Time::ZERO);
        assert_eq!(messages(log), [1, 0, 1]);
        log.expire(Time::ZERO + LATEST.age);
        assert_eq!(messages(log), [1, 0, 0]);
    }
}

/// An older version has copied the batch, and has dropped its stamp.
#[test]
fn value_without_stamp_does_not_supersede_itself() {
    let (mut log, topic) = filled(LATEST, 1);
    for (ahead_ms, is_superseded) in [(30_000, false), (90_000, true)] {
        log.supersede(&topic, Stamp::at(EPOCH_MS + ahead_ms));
        assert_eq!(log.largest(None).unwrap().0 == Rank::Superseded, is_superseded, "{ahead_ms}");
    }
}

#[test]
fn deleted_value_is_still_announced() {
    let topics = ["deleted", "kept", "unconfirmed"].map(|name| topic("default", name));
    let mut log = log_of_values(7, &topics, 10);
    let (namespace, topic) = (Namespace::default(), Some(topics[0].clone()));
    let deletion = Arc::new(Deletion { namespace, topic, message: None, user: None, key: None });
    assert_eq!(log.delete(4, &deletion, Time::ZERO).get(), 1);
    let stamps = log.latest_after(0, 2);
    let expected: Vec<_> = topics[..2].iter().map(|topic| (topic.clone(), Stamp(10))).collect();
    assert_eq!((stamps.topics, stamps.upto), (expected, 2));
}

#[test]
fn kept_messages_follow_a_changed_rule() {
    let long = Keep { age: Keep::MAX.age, ..Keep::DEFAULT };
    for (keep, expected) in [
        (Some(long), (vec![1, 2, 3], 0)),
        (Some(Keep { messages: 1, ..long }), (vec![3], 2)),
        (Some(Keep { age: Duration::from_secs(10), ..long }), (vec![2, 3], 1)),
        (None, (vec![], 3)),
    ] {
        let (mut log, topic) = filled(long, 3);
        log.set_keep(&topic, keep);
        log.expire(Time::from_millis(11_000));
        assert_eq!(read(&log, &topic), expected, "{keep:?}");
    }
}

#[test]
fn largest_topic_loses_messages_first() {
    let origin = origin(7);
    let (large, small) = (topic("default", "large"), topic("default", "small"));
    let other = topic("other", "small");
    let mut log = Log::new(origin.start());
    let mut first = 1;
    for (topic, messages) in [(&small, 5), (&large, 50), (&other, 5)] {
        for _ in 0..messages {
            let batch = batch(&origin, topic, (first, 1), 0, 1_000);
            log.append(&batch, None, Keep::DEFAULT, Time::ZERO);
            first += 1;
        }
    }
    let bytes = log.report().bytes;
    let messages = |log: &Log| [&large, &small, &other].map(|topic| read(log, topic).0.len());
    log.set_limits(LogLimits { bytes: bytes / 2, namespace_bytes: bytes, ..LogLimits::NONE });
    assert!(!log.expire(Time::ZERO) && log.report().bytes <= bytes / 2);
    assert_eq!(messages(&log), [20, 5, 5]);
    log.set_limits(LogLimits { bytes, namespace_bytes: bytes / 60 * 7, ..LogLimits::NONE });
    assert!(!log.expire(Time::ZERO));
    let [large, small, other] = messages(&log);
    assert!(large + small == 7 && large.abs_diff(small) <= 2 && other == 5);
}

#[test]
fn copy_keeps_user_and_order() {
    let (origin, topic) = (origin(7), topic("default", "room:1"));
    let mut log = Log::new(origin.start());
    for (first, user) in [(1, None), (3, Some("ann")), (5, Some("bob"))] {
        let batch = batch(&origin, &topic, (first, 2), 0, 10);
        log.append(&batch, user.map(Into::into), Keep::DEFAULT, Time::ZERO);
    }
    let user = Some("ann".into());
    let namespace = Namespace::default();
    let deletion = Arc::new(Deletion { namespace, topic: None, message: None, user, key: None });
    assert_eq!(log.delete(7, &deletion, Time::ZERO).get(), 2);
    let items = log.after(0, usize::MAX);
    let seen: Vec<_> =
        items.items.iter().map(|it| (it.last, it.before, it.user.as_deref())).collect();
    assert_eq!(seen, [(2, 0, None), (6, 2, Some("bob")), (7, 0, None)]);
    assert!(matches!(items.items[2].content, Content::Deletion(_)) && items.upto == 7);
}

/// The copy comes past an evicted message before the next one of its topic is deleted.
#[test]
fn copy_knows_evictions_before_deleted_message() {
    let (origin, room, other) = (origin(7), topic("default", "room:1"), topic("default", "other"));
    let (mut log, mut copy) = (Log::new(origin.start()), Log::new(origin.start()));
    let keep = Keep { messages: 1, ..Keep::DEFAULT };
    for (number, topic) in (1..).zip([&room, &room, &other, &room]) {
        let now = Time::from_millis(number * 1_000);
        let batch = batch(&origin, topic, (number, 1), EPOCH_MS + now.as_millis(), 10);
        log.append(&batch, None, keep, now);
        if number == 1 {
            copy.extend(log.after(0, usize::MAX), &HistoryRules::default());
        }
    }
    copy.extend(log.after(1, 1), &HistoryRules::default());
    assert_eq!((copy.upto(), read(&copy, &room)), (3, (vec![1], 0)));
    let (namespace, message) = (Namespace::default(), Some((origin.start(), 4)));
    let deletion =
        Deletion { namespace, topic: Some(room.clone()), message, user: None, key: None };
    assert_eq!(log.delete(5, &Arc::new(deletion), Time::from_millis(5_000)).get(), 1);
    copy.extend(log.after(3, usize::MAX), &HistoryRules::default());
    // The deleted message is no hole.
    assert_eq!([read(&log, &room), read(&copy, &room)], [(vec![], 2), (vec![], 2)]);
    assert_eq!(log.read(&room, &Since::Time(EPOCH_MS + 3_000), usize::MAX).floor, 0);
}

/// Each log has 100 messages of 1,000 bytes, and the second log has the older ones.
fn two_logs() -> ([Log; 2], Topic) {
    let topic = topic("default", "room:1");
    let logs = [(7, 1_000), (8, 0)].map(|(incarnation, from_ms)| {
        let origin = origin(incarnation);
        let mut log = Log::new(origin.start());
        for number in 1..=100 {
            log.append(
                &batch(&origin, &topic, (number, 1), from_ms + number, 1_000),
                None,
                Keep::DEFAULT,
                Time::ZERO,
            );
        }
        log
    });
    (logs, topic)
}

#[test]
fn read_spends_its_bytes_on_needed_messages() {
    let ([newer, older], topic) = two_logs();
    let cost = newer.report().bytes as usize / 100;
    for (since, bytes_max, expected) in [
        (Since::Time(0), 50 * cost, [(1, true), (50, true)]),
        (Since::Time(0), 150 * cost, [(50, true), (100, false)]),
        (Since::Last(20), usize::MAX, [(20, false), (0, false)]),
        (Since::Last(120), usize::MAX, [(100, false), (21, false)]),
        (Since::Last(1), 0, [(1, false), (1, false)]),
    ] {
        let all = Log::read_all(&[&newer, &older], &topic, &since, bytes_max);
        let found: Vec<_> = all.iter().map(|it| (it.batches.len(), it.more)).collect();
        assert_eq!(found, expected, "{since:?}");
    }
}

#[test]
fn large_batches_of_several_logs_fit_into_frame() {
    let topic = topic("default", "room:1");
    let logs = [(7, 20), (8, 10)].map(|(incarnation, time_ms)| {
        let mut log = Log::new(origin(incarnation).start());
        log.append(
            &batch(&origin(incarnation), &topic, (1, 1), time_ms, 5 << 20),
            None,
            Keep::MAX,
            Time::ZERO,
        );
        log
    });
    let all = Log::read_all(&logs.each_ref(), &topic, &Since::Last(2), 1);
    let found: Vec<_> = all.iter().map(|it| (it.batches.len(), it.next)).collect();
    assert_eq!(found, [(0, Stamp::at(20)), (1, Stamp::default())]);
}

#[test]
fn deletion_with_key_covers_repeats_in_other_logs() {
    let (topic, key) = (topic("default", "room:1"), OnceKey::from_bits(5));
    let [mut first, mut other] = [7, 8].map(|incarnation| {
        let mut log = Log::new(origin(incarnation).start());
        for (number, key) in [(1, None), (2, key)] {
            let mut batch = batch(&origin(incarnation), &topic, (number, 1), 0, 10);
            batch.set_key(key, None);
            log.append(&batch, None, Keep::DEFAULT, Time::ZERO);
        }
        log
    });
    let (message, key) = (Some((first.start(), 2)), first.key_of(&topic, 2));
    let deletion =
        Arc::new(Deletion { topic: Some(topic.clone()), message, key, ..Deletion::default() });
    for log in [&mut first, &mut other] {
        assert_eq!(log.delete(3, &deletion, Time::ZERO).get(), 1);
        assert_eq!(read(log, &topic), (vec![1], 0));
    }
}

#[test]
fn keys_outlast_evicted_messages_and_have_pages() {
    let (origin, topic) = (origin(7), topic("default", "room:1"));
    let mut log = Log::new(origin.start());
    for number in 1..=6_000 {
        let mut batch = batch(&origin, &topic, (number, 1), EPOCH_MS, 10);
        batch.set_key(OnceKey::from_bits(number), None);
        log.append(&batch, None, Keep { messages: 10, ..Keep::DEFAULT }, Time::ZERO);
    }
    let first = log.keys_after(&topic, 0, 0);
    let second = log.keys_after(&topic, first.upto, 0);
    assert_eq!((first.more, second.more), (true, false));
    assert!(first.keys.iter().chain(&second.keys).map(|used| used.first).eq(1..=6_000));

    while log.evicted_keys.expire(Time::from_millis(crate::once::WINDOW_MS)) {}
    assert_eq!(log.keys_after(&topic, 0, 0).keys.len(), 10);
    assert_eq!(log.evicted_keys.memory(), 0);
}

#[test]
fn flood_of_evicted_keys_spares_other_namespaces() {
    let (mut keys, origin) = (super::EvictedKeys::default(), origin(7));
    let [quiet, busy] = ["quiet", "busy"].map(|namespace| topic(namespace, "room"));
    for number in 1..=5_000 {
        let mut batch = batch(&origin, if number == 1 { &quiet } else { &busy }, (number, 1), 0, 1);
        batch.set_key(OnceKey::from_bits(number), None);
        let (batch, at) = (Arc::new(batch), Time::ZERO);
        keys.add(&super::topic::LoggedBatch { last: number, batch, at, user: None }, 100_000);
    }
    assert!(keys.memory() <= 100_000);
    assert_eq!(keys.of(&quiet).unwrap().len(), 1);
    assert_eq!(keys.of(&busy).unwrap().back().unwrap().first, 5_000);
}

/// A log with messages of the minutes 0 and 3, whose rule keeps them for five.
fn restored_log(keep: Keep) -> Log {
    let (origin, room) = (origin(1), topic("default", "room"));
    let mut log = Log::new(origin.start());
    for (number, minute) in [(1, 0), (2, 3)] {
        let batch = batch(&origin, &room, (number, 1), minute * 60_000, 1);
        log.append(&batch, None, keep, Time::ZERO + Duration::from_mins(minute));
    }
    log.set_downtime(Downtime::default());
    log
}

#[test]
fn downtime_in_doubt_hides_messages_and_evicts_none() {
    let (room, now) = (topic("default", "room"), Time::ZERO + Duration::from_mins(4));
    let (mut log, mut values) = (restored_log(Keep::DEFAULT), restored_log(LATEST));
    for (minutes, is_in_doubt, floor, kept) in
        [(120, true, 2, 2), (2, true, 1, 2), (0, true, 0, 2), (2, false, 1, 1), (9, false, 2, 0)]
    {
        let downtime = Downtime { length: Duration::from_mins(minutes), is_in_doubt, at: now };
        for log in [&mut log, &mut values] {
            log.follow_clock(minutes * 60_000, downtime);
            while log.expire(now) {}
        }
        let read = log.read(&room, &Since::Position(Position::default()), usize::MAX);
        let found = (read.floor, numbers(&read.batches), log.report().messages);
        assert_eq!(found, (floor, Vec::from_iter(floor + 1..=2), kept), "{downtime:?}");
        assert_eq!(numbers(&values.read(&room, &Since::Latest, usize::MAX).batches), [2]);
    }
}

#[test]
fn read_since_a_time_follows_a_jump_of_the_clock() {
    let (mut log, hours) = (restored_log(Keep::DEFAULT), 2 * 3_600_000);
    log.follow_clock(hours, Downtime::default());
    let read = log.read(&topic("default", "room"), &Since::Time(hours + 60_000), usize::MAX);
    assert_eq!(numbers(&read.batches), [2]);
}

#[test]
fn most_expired_topics_leave_after_a_few_ages() {
    let (origin, age) = (origin(1), Duration::from_secs(10));
    let mut log = Log::new(origin.start());
    log.set_limits(LogLimits { age, ..LogLimits::NONE });
    for number in 1..=10_000 {
        let batch =
            batch(&origin, &topic("default", &format!("order:{number}")), (number, 1), 0, 1);
        log.append(&batch, None, Keep { age, ..Keep::DEFAULT }, Time::ZERO);
    }
    for (seconds, traces) in [(59, 10_000), (60, FEW_TRACES)] {
        while log.expire(Time::ZERO + Duration::from_secs(seconds)) {}
        assert_eq!(log.traces(), traces);
    }
}

#[test]
fn flood_of_small_topics_spares_a_lighter_namespace() {
    let (origin, room) = (origin(1), topic("shop", "room"));
    for keep in [Keep::DEFAULT, LATEST] {
        let mut log = Log::new(origin.start());
        log.set_limits(LogLimits { memory: 1 << 20, ..LogLimits::NONE });
        for number in 1..=5_000 {
            let flood = topic("flood", &number.to_string());
            let (topic, bytes, keep) =
                if number <= 20 { (&room, 10_000, Keep::DEFAULT) } else { (&flood, 1, keep) };
            log.append(&batch(&origin, topic, (number, 1), 0, bytes), None, keep, Time::ZERO);
        }
        assert!(log.usage().memory <= 1 << 20);
        assert_eq!(log.read(&room, &Since::Last(100), usize::MAX).batches.len(), 20);
    }
}
