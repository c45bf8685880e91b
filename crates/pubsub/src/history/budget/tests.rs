//! The logs of a node `a`, with messages of 1,000 bytes.

use std::collections::BTreeSet;

use waxwing_base::history_rules::Keep;
use waxwing_base::types::{Incarnation, NodeName, Replica, Time};

use super::*;
use crate::history::copies::{Part, Sender};
use crate::history::log::tests::{LATEST, batch, origin, rules_for_all, topic};
use crate::history::{Since, Stamp};

struct Node {
    own: Log,
    copies: Copies,
    keep: Keep,
    /// Each message has the next time.
    time_ms: u64,
}

impl Node {
    fn new(keep: Keep) -> Self {
        Self { own: Log::new(origin(99).start()), copies: Copies::default(), keep, time_ms: 0 }
    }

    /// A log with one message for each letter, which is its topic.
    fn log(&mut self, incarnation: u64, topics: &str) -> Log {
        let origin = origin(incarnation);
        let mut log = Log::new(origin.start());
        for (number, name) in (1..).zip(topics.chars()) {
            self.time_ms += 1;
            let batch = batch(
                &origin,
                &topic("default", &name.to_string()),
                (number, 1),
                self.time_ms,
                1_000,
            );
            let batch = batch.with_stamped_history(origin.start(), Some(Stamp::at(self.time_ms)));
            log.append(&batch, None, self.keep, Time::ZERO);
        }
        log
    }

    fn hold(&mut self, incarnation: u64, node: &str, topics: &str) {
        let items = self.log(incarnation, topics).after(0, usize::MAX);
        let part = Part { after: 0, items, generation: Some(1), ended_at: None };
        let (start, rules) = (origin(incarnation).start(), rules_for_all(self.keep));
        self.copies.append(start, &node.into(), Sender::Holder, part, &rules).unwrap();
    }

    fn end(&mut self, incarnations: &[u64]) {
        let ended: BTreeSet<_> = incarnations.iter().map(|it| origin(*it).start()).collect();
        self.copies.set_ended(&ended, Time::ZERO, || 1);
    }

    /// Returns the times of the messages that are left.
    fn trim(&mut self, limits: impl Fn(u64) -> LogLimits) -> Vec<u64> {
        let limits = limits(self.log(0, "x").report().bytes);
        self.own.set_limits(limits);
        let mut budget = Budget { node: &"a".into(), own: &mut self.own, copies: &mut self.copies };
        while budget.trim() {}
        let read = |log: &Log, topic| log.read(&topic, &Since::Last(u32::MAX), usize::MAX).batches;
        let logs = budget.logs();
        let batches = logs.iter().flat_map(|it| {
            it.log.first_topics(usize::MAX).into_iter().flat_map(|topic| read(it.log, topic))
        });
        BTreeSet::from_iter(batches.map(|it| it.head().time_ms)).into_iter().collect()
    }
}

fn room_for(messages: u64) -> impl Fn(u64) -> LogLimits {
    move |cost| LogLimits { bytes: messages * cost, ..LogLimits::NONE }
}

#[test]
fn largest_topic_loses_its_oldest_in_any_log() {
    let in_namespace = |cost| LogLimits { namespace_bytes: 7 * cost, ..LogLimits::NONE };
    for limits in [&room_for(7) as &dyn Fn(u64) -> LogLimits, &in_namespace] {
        let mut node = Node::new(Keep::DEFAULT);
        node.hold(1, "b", "qxx");
        node.hold(2, "c", "xx");
        node.own = node.log(99, "xxxx");
        assert_eq!(node.trim(limits), [1, 4, 5, 6, 7, 8, 9]);
    }
}

#[test]
fn memory_limits_many_small_topics() {
    let mut node = Node::new(Keep::DEFAULT);
    node.hold(1, "b", "abcdefghij");
    let memory = node.copies.report().1.memory * 3 / 4;
    assert!(node.copies.report().1.bytes < memory);
    assert_eq!(node.trim(|_| LogLimits { memory, ..LogLimits::NONE }), [5, 6, 7, 8, 9, 10]);
}

#[test]
fn rule_counts_all_starts_of_a_node() {
    let mut node = Node::new(Keep { messages: 3, ..Keep::DEFAULT });
    node.hold(1, "a", "xxx");
    node.hold(2, "b", "x");
    node.hold(3, "a", "x");
    node.own = node.log(99, "x");
    assert_eq!(node.trim(room_for(100)), [3, 4, 5, 6]);
}

#[test]
fn value_outlasts_the_count_until_it_is_superseded() {
    let mut node = Node::new(Keep { messages: 2, ..LATEST });
    node.hold(1, "a", "xx");
    node.own = node.log(99, "xx");
    assert_eq!(node.trim(room_for(100)), [2, 3, 4]);

    node.copies.logs().for_each(|log| log.supersede(&topic("default", "x"), Stamp::at(4)));
    node.own = node.log(99, "xx");
    assert_eq!(node.trim(room_for(100)), [6, 7]);
}

#[test]
fn superseded_and_spare_values_go_before_others() {
    let mut node = Node::new(LATEST);
    node.hold(1, "b", "ab");
    node.hold(2, "c", "cd");
    node.hold(3, "d", "e");
    node.hold(4, "e", "fg");
    node.own = node.log(99, "hha");
    node.end(&[1, 2]);
    let holder = Replica { name: NodeName::parse("c").unwrap(), incarnation: Incarnation(1) };
    node.copies.set_first_holder(origin(2).start(), Some(holder));
    node.copies.logs().for_each(|log| log.supersede(&topic("default", "a"), Stamp::at(10)));
    for (room, left, what) in [
        (9, &[2, 3, 4, 5, 6, 7, 8, 9, 10][..], "the superseded value"),
        (8, &[2, 5, 6, 7, 8, 9, 10], "the spare copy"),
        (6, &[2, 5, 6, 7, 9, 10], "an earlier value"),
        (4, &[2, 5, 9, 10], "the newest copy of a live start"),
        (3, &[2, 9, 10], "the other one"),
    ] {
        assert_eq!(node.trim(room_for(room)), left, "{what}");
    }
}

#[test]
fn renewed_copy_counts_once() {
    let mut node = Node::new(LATEST);
    node.hold(1, "b", "x");
    node.hold(2, "b", "y");
    let (start, name) = (origin(2).start(), "b".into());
    let items = node.log(2, "y").after(0, usize::MAX);
    let part = Part { after: 0, items, generation: Some(2), ended_at: None };
    node.copies.append(start, &name, Sender::Origin, part, &rules_for_all(LATEST)).unwrap();
    assert_eq!(node.trim(room_for(100)), [1, 2, 3]);
}

#[test]
fn spare_copy_makes_room_only_for_first_copies() {
    let in_namespace = |cost| LogLimits { namespace_bytes: 3 * cost, ..LogLimits::NONE };
    for limits in [&room_for(3) as &dyn Fn(u64) -> LogLimits, &in_namespace] {
        let mut node = Node::new(LATEST);
        node.hold(1, "b", "ab");
        let holder = Replica { name: NodeName::parse("c").unwrap(), incarnation: Incarnation(1) };
        node.copies.set_first_holder(origin(1).start(), Some(holder));
        node.trim(limits);
        let offered = node.log(2, "cd");
        let mut budget = Budget { node: &"a".into(), own: &mut node.own, copies: &mut node.copies };
        let has_room = [true, false].map(|is_spare| budget.has_room(Offer::of(&offered, is_spare)));
        assert_eq!(has_room, [false, true]);
        node.own = node.log(99, "ef");
        assert_eq!(node.trim(limits).len(), 2, "the whole spare copy is gone");
        assert!(node.copies.log(origin(1).start()).is_none());
    }
}

#[test]
fn copy_with_spare_elsewhere_stays_first() {
    let [c, d] = ["c", "d"].map(|name| NodeName::parse(name).unwrap());
    let (start, holder) =
        (origin(1).start(), Replica { name: c.clone(), incarnation: Incarnation(1) });
    for (offered_to, is_full, is_spare) in [(&c, false, true), (&d, false, false), (&d, true, true)]
    {
        let mut node = Node::new(LATEST);
        node.hold(1, "b", "ab");
        assert!(node.copies.add_spare_holder(start, offered_to));
        if is_full {
            node.copies.remove_spare_holder(start, offered_to);
        }
        node.copies.set_first_holder(start, Some(holder.clone()));
        let case = format!("offered to {offered_to}, which is full: {is_full}");
        assert_eq!(node.copies.spare().count(), usize::from(is_spare), "{case}");
        assert_eq!(node.copies.add_spare_holder(start, &d), !is_spare, "{case}");
    }
}

#[test]
fn idle_budget_visits_two_of_many_namespaces() {
    let (mut node, origin) = (Node::new(Keep::DEFAULT), origin(99));
    for number in 1..=3_000 {
        let batch = batch(&origin, &topic(&format!("team-{number}"), "a"), (number, 1), 0, 100);
        node.own.append(&batch, None, Keep::DEFAULT, Time::ZERO);
    }
    node.hold(7, "b", "abc");
    let of_copy = node.copies.report().1.bytes;
    let of_team = node.own.report().bytes / 3_000;
    let mut budget = Budget { node: &"a".into(), own: &mut node.own, copies: &mut node.copies };
    while budget.trim() {}
    assert_eq!(budget.fullest_namespace(), of_copy);

    budget.copies.sums.visits = 0;
    assert!(!budget.trim());
    assert_eq!(budget.copies.sums.visits, 2);

    budget.copies.clear();
    assert!(budget.fullest_namespace().abs_diff(of_team) < 10);
}
