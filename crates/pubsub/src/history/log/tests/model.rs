//! The model: all messages and deletions, the log, and a copy and a store that follow it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use waxwing_base::history_rules::{
    HistoryRules, Keep, NamespaceHistory, PatternHistory, StoredTopics,
};
use waxwing_base::types::{Time, Topic};

use super::{batch, numbers, origin, topic};
use crate::history::log::{Deletion, Item, Items, Log, LogChanges, LogLimits};
use crate::history::{Position, Since};

/// Wall-clock time at `Time::ZERO`.
pub(super) const EPOCH_MS: u64 = 1_700_000_000_000;

/// Namespace, name, and what is kept.
const TOPICS: [(&str, &str, Keep); 4] = [
    ("default", "few", keep(3, 60, 1 << 20)),
    ("default", "short", keep(100, 10, 2_000)),
    ("default", "latest", Keep { latest: true, ..keep(1, 10, 1 << 20) }),
    ("other", "long", keep(100, 24 * 3600, 1 << 20)),
];

const fn keep(messages: u32, secs: u64, bytes: u64) -> Keep {
    Keep { messages, age: Duration::from_secs(secs), bytes, latest: false, store: false }
}

#[derive(Debug, Clone)]
pub(super) enum Op {
    Publish {
        topic: usize,
        count: u32,
        payload: usize,
        by_user: bool,
    },
    /// Publishes on topics without history.
    Skip(u64),
    /// `message` selects one of those that were published.
    Delete {
        topic: Option<usize>,
        message: Option<usize>,
        by_user: bool,
    },
    Wait {
        secs: u64,
    },
    Limit {
        bytes: u64,
    },
    Copy {
        bytes: usize,
    },
}

pub(super) fn op() -> impl Strategy<Value = Op> {
    let topic = 0..TOPICS.len();
    let message = prop::option::of(0_usize..1_000);
    prop_oneof![
        12 => (topic.clone(), 1_u32..4, 0_usize..600, any::<bool>()).prop_map(
            |(topic, count, payload, by_user)| Op::Publish { topic, count, payload, by_user }
        ),
        1 => (1_u64..9).prop_map(Op::Skip),
        2 => (prop::option::of(topic), message, any::<bool>())
            .prop_map(|(topic, message, by_user)| Op::Delete { topic, message, by_user }),
        3 => prop_oneof![Just(1), Just(11), Just(61), Just(40 * 3600)]
            .prop_map(|secs| Op::Wait { secs }),
        1 => (2_000_u64..20_000).prop_map(|bytes| Op::Limit { bytes }),
        4 => prop_oneof![Just(1), Just(2_000), Just(usize::MAX)].prop_map(|bytes| Op::Copy { bytes }),
    ]
}

#[derive(Debug)]
struct Published {
    topic: usize,
    numbers: std::ops::RangeInclusive<u64>,
    at: Time,
    cost: u64,
    by_user: bool,
}

#[derive(Debug)]
pub(super) struct Model {
    pub(super) log: Log,
    pub(super) copy: Log,
    /// What the log had as its floor when the copy last grew.
    copied_floor: u64,
    /// Confirmed messages are read from a copy only up to here.
    complete: u64,
    rows: BTreeMap<u64, Item>,
    rules: HistoryRules,
    topics: Vec<Topic>,
    published: Vec<Published>,
    /// Deleted messages with the numbers of their deletions.
    deleted: HashMap<u64, u64>,
    is_limited: bool,
    /// The next number.
    pub(super) next: u64,
    now: Time,
}

impl Model {
    pub(super) fn new() -> Self {
        let mut by_name = HashMap::<Box<str>, Vec<PatternHistory>>::new();
        for (namespace, name, keep) in TOPICS {
            by_name.entry(namespace.into()).or_default().push(PatternHistory {
                glob: name.as_bytes().into(),
                history: Some(Some(keep)),
                latest: Some(keep.latest),
                store: Some(true),
            });
        }
        let mut rules = HistoryRules::default();
        for (name, patterns) in by_name {
            rules.set(&name, Some(NamespaceHistory(patterns.into())));
        }
        let start = origin(7).start();
        Self {
            log: Log::new(start),
            copy: Log::new(start),
            copied_floor: 0,
            complete: 0,
            rows: BTreeMap::new(),
            rules,
            topics: TOPICS.map(|(namespace, name, _)| topic(namespace, name)).into(),
            published: Vec::new(),
            deleted: HashMap::new(),
            is_limited: false,
            next: 1,
            now: Time::ZERO,
        }
    }

    pub(super) fn apply(&mut self, op: &Op) {
        match *op {
            Op::Publish { topic, count, payload, by_user } => {
                let (first, time_ms) = (self.next, EPOCH_MS + self.now.as_millis());
                let batch =
                    batch(&origin(7), &self.topics[topic], (first, count), time_ms, payload);
                let user = by_user.then(|| "ann".into());
                self.log.append(&batch, user, TOPICS[topic].2, self.now);
                self.next += u64::from(count);
                let (numbers, cost) = (first..=batch.last(), batch.cost() as u64);
                self.published.push(Published { topic, numbers, at: self.now, cost, by_user });
            }
            Op::Skip(numbers) => self.next += numbers,
            Op::Delete { topic, message, by_user } => self.delete(topic, message, by_user),
            Op::Wait { secs } => {
                self.now = self.now + Duration::from_secs(secs);
                while self.log.expire(self.now) || self.copy.expire(self.now) {}
            }
            Op::Limit { bytes } => {
                self.is_limited = true;
                self.log.set_limits(LogLimits {
                    bytes,
                    namespace_bytes: bytes / 2,
                    ..LogLimits::NONE
                });
                while self.log.expire(self.now) {}
                assert!(self.log.report().bytes <= bytes);
            }
            Op::Copy { bytes } => {
                if self.log.floor() > self.copied_floor.max(self.copy.upto()) {
                    self.copy = Log::new(self.log.start());
                    self.complete = 0;
                }
                let items = self.log.after(self.copy.upto(), bytes);
                self.copied_floor = items.floor;
                if items.upto == self.log.upto() {
                    self.complete = items.upto;
                }
                self.copy.extend(items, &self.rules);
                self.store();
            }
        }
    }

    /// Writes the changes. The rows must then restore the same log as a new copy.
    fn store(&mut self) {
        let topics = Arc::new(StoredTopics::of(&self.rules));
        let mut changes = LogChanges::default();
        assert!(self.log.take_changes(&self.rules, &topics, u64::MAX, &mut changes));
        let LogChanges { rows, floor, has_lost_values, coverage, .. } = changes;
        for (number, item) in rows {
            self.rows.remove(&number);
            self.rows.extend(item.map(|item| (number, item)));
        }
        let [mut restored, mut copy] = [(); 2].map(|()| Log::new(self.log.start()));
        let items = self.rows.values().cloned().collect();
        restored.restore(
            Items { items, upto: self.log.upto(), floor, has_lost_values, coverage },
            &self.rules,
        );
        copy.extend(self.log.after(0, usize::MAX), &self.rules);
        for topic in &self.topics {
            let [restored, copy] = [&restored, &copy].map(|log| {
                let items = log.read(topic, &Since::Last(u32::MAX), usize::MAX);
                (numbers(&items.batches), items.floor)
            });
            assert_eq!(restored, copy, "{topic:?}");
        }
    }

    fn delete(&mut self, topic: Option<usize>, message: Option<usize>, by_user: bool) {
        let all: Vec<u64> = self.published.iter().flat_map(|it| it.numbers.clone()).collect();
        let message = message.filter(|_| !all.is_empty()).map(|index| all[index % all.len()]);
        let deletion = Deletion {
            namespace: self.topics[topic.unwrap_or(0)].namespace().clone(),
            topic: topic.map(|topic| self.topics[topic].clone()),
            message: message.map(|number| (self.log.start(), number)),
            user: by_user.then(|| "ann".into()),
            key: None,
        };
        let concerned = self.published.iter().filter(|it| {
            self.topics[it.topic].namespace() == &deletion.namespace
                && topic.is_none_or(|topic| topic == it.topic)
                && (it.by_user || !by_user)
        });
        for number in concerned.flat_map(|it| it.numbers.clone()) {
            if message.is_none_or(|message| message == number) {
                self.deleted.entry(number).or_insert(self.next);
            }
        }
        let before = self.log.report().messages;
        let deleted = self.log.delete(self.next, &Arc::new(deletion), self.now).get();
        assert_eq!(before - deleted, self.log.report().messages);
        self.next += 1;
    }

    /// Compares what a client gets that has everything up to `since`.
    pub(super) fn check(&self, since: u64) -> Result<(), TestCaseError> {
        for log in [&self.log, &self.copy] {
            let (mut topics, mut messages, mut bytes) = (0, 0, 0);
            for topic in 0..TOPICS.len() {
                self.check_topic(log, topic, since)?;
                let all = log.read(&self.topics[topic], &Since::Last(u32::MAX), usize::MAX);
                topics += u64::from(!all.batches.is_empty());
                messages += numbers(&all.batches).len() as u64;
                bytes += all.batches.iter().map(|batch| batch.cost() as u64).sum::<u64>();
            }
            let report = log.report();
            prop_assert_eq!((report.topics, report.messages), (topics, messages));
            prop_assert_eq!(report.bytes, bytes);
        }
        Ok(())
    }

    fn check_topic(&self, log: &Log, topic: usize, since: u64) -> Result<(), TestCaseError> {
        let published = || self.published.iter().filter(move |it| it.topic == topic);
        // A copy carries out a deletion when it gets there. Deleted messages can be missing before.
        let (mut possible, mut needed) = (BTreeSet::new(), BTreeSet::new());
        let complete = if std::ptr::eq(log, &self.log) { u64::MAX } else { self.complete };
        for number in published().flat_map(|it| it.numbers.clone()).filter(|it| *it <= log.upto()) {
            let deletion = self.deleted.get(&number);
            if deletion.is_none_or(|deletion| *deletion > log.upto()) {
                possible.insert(number);
            }
            if deletion.is_none() && number <= complete {
                needed.insert(number);
            }
        }
        let name = &self.topics[topic];
        let position = |number| {
            let mut position = Position::default();
            position.set(log.start(), number);
            Since::Position(position)
        };

        let items = log.read(name, &position(since), usize::MAX);
        let found = numbers(&items.batches);
        prop_assert!(found.is_sorted_by(|one, next| one < next) && !items.more);
        prop_assert!(found.iter().all(|it| *it > since && possible.contains(it)), "{:?}", found);
        if since >= items.floor {
            let is_found = |number: &u64| found.contains(number);
            prop_assert!(needed.range(since + 1..).all(is_found), "{:?} of {:?}", found, needed);
        }

        // Pages have the same messages.
        let (mut paged, mut after, mut more) = (Vec::new(), since, true);
        while more {
            let page = log.read(name, &position(after), 1);
            paged.extend(numbers(&page.batches));
            (after, more) = (paged.last().copied().unwrap_or(since), page.more);
        }
        prop_assert_eq!(&paged, &found);

        let all = numbers(&log.read(name, &Since::Last(u32::MAX), usize::MAX).batches);
        let newest = numbers(&log.read(name, &Since::Last(2), usize::MAX).batches);
        prop_assert_eq!(&newest, &all[all.len().saturating_sub(2)..]);

        let Some(from) = published().find(|it| *it.numbers.end() > since) else { return Ok(()) };
        let items = log.read(name, &Since::Time(EPOCH_MS + from.at.as_millis()), usize::MAX);
        let found = numbers(&items.batches);
        let later = published().filter(|it| it.at >= from.at).flat_map(|it| it.numbers.clone());
        let later: BTreeSet<u64> = later.collect();
        prop_assert!(found.iter().all(|number| later.contains(number)));
        if items.floor == 0 {
            prop_assert!(later.intersection(&needed).all(|number| found.contains(number)));
        }
        if self.is_limited || !std::ptr::eq(log, &self.log) {
            return Ok(());
        }
        self.check_rule(topic, &all)
    }

    /// Without a limit for all topics, a topic has all that its rule keeps.
    fn check_rule(&self, topic: usize, found: &[u64]) -> Result<(), TestCaseError> {
        let keep = TOPICS[topic].2;
        let (mut messages, mut bytes) = (0, 0);
        for batch in self.published.iter().rev().filter(|it| it.topic == topic) {
            let newer_batches = messages;
            let is_young = batch.at + keep.age > self.now;
            // A batch whose middle is deleted becomes two, which are evicted one after the other.
            let is_cut = batch.numbers.clone().any(|number| self.deleted.contains_key(&number));
            bytes += batch.cost + if is_cut { 400 } else { 0 };
            for number in batch.numbers.clone().rev() {
                let newer = if is_cut { messages } else { newer_batches };
                let is_newest = newer == 0;
                let fits = is_newest || (newer < keep.messages as usize && bytes <= keep.bytes);
                let is_kept = (fits && is_young) || (is_newest && keep.latest);
                let is_found = found.contains(&number);
                prop_assert!(!is_kept || is_found || self.deleted.contains_key(&number));
                messages += 1;
            }
        }
        Ok(())
    }

    /// A read of the log's end returns all topics that have messages there.
    pub(super) fn check_newer_topics(&self) -> Result<(), TestCaseError> {
        for (number, most) in (0..self.next).zip((1..5).cycle()) {
            let (mut last, mut upto, mut more) = (BTreeMap::new(), number, true);
            while more {
                let newer = self.log.topics_after(upto, most);
                prop_assert!(newer.topics.len() <= most && (newer.upto > upto || !newer.more));
                last.extend(newer.topics.iter().map(|(topic, last)| (topic.to_string(), *last)));
                (upto, more) = (newer.upto, newer.more);
            }
            prop_assert_eq!(upto, self.log.upto().max(number));
            for it in &self.published {
                let needed = |it: &u64| *it > number.max(self.log.floor());
                let newest =
                    it.numbers.clone().rfind(|it| needed(it) && !self.deleted.contains_key(it));
                let listed = last.get(TOPICS[it.topic].1);
                prop_assert!(newest.is_none_or(|newest| listed.is_some_and(|it| *it >= newest)));
            }
        }
        Ok(())
    }
}
