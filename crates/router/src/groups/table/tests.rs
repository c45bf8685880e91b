//! Members with real mailboxes, without a router.

use std::collections::BTreeMap;

use proptest::prelude::*;
use waxwing_base::types::{ClusterName, Incarnation, NodeName, SessionId, TopicHasher};
use waxwing_pubsub::batch::Head;
use waxwing_pubsub::groups::exact_pattern;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pubsub::{Batch, GapReason, Messages, Origin};

use super::*;

const LIMIT: usize = 20_000;

fn topic(name: &str) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::default(), name, 100).unwrap()
}

/// One message. A mailbox holds about 16 of them.
fn share(name: &str, number: u64) -> Share {
    let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1)));
    let head =
        Head { topic: topic(name), first: number, count: 1, time_ms: 0, exclude: None, ticket: 0 };
    let batch = Arc::new(Batch::local(head, Messages::single(vec![b'x'; 800].into()), origin));
    Share { group: "g".into(), batch, hops: 0, deadline: None }
}

/// A member is its index in `mailboxes`.
#[derive(Default)]
struct Node {
    groups: Groups,
    mailboxes: Vec<Arc<Mailbox>>,
    interest: BTreeMap<Pattern, i32>,
    published: u64,
    now: Time,
}

impl Node {
    fn with<T>(&mut self, change: impl FnOnce(&mut Groups, Announce<'_>, Time) -> T) -> T {
        let mut announce = |pattern, adds| {
            let count = self.interest.entry(pattern).or_default();
            *count += if adds { 1 } else { -1 };
            assert!(*count >= 0);
        };
        change(&mut self.groups, &mut announce, self.now)
    }

    fn join(&mut self, topics: &[&str], credit: u32) -> u64 {
        let id = self.mailboxes.len() as u64;
        self.mailboxes.push(Arc::new(Mailbox::new(id, SessionId([0; 16]), LIMIT)));
        self.groups.join(&self.mailboxes[id as usize], &Namespace::default(), "g", credit);
        self.groups.add_credit(id, credit, self.now);
        self.change(id, topics, true);
        id
    }

    fn change(&mut self, id: u64, topics: &[&str], adds: bool) {
        let topics = topics.iter().map(|name| (exact_pattern(&topic(name)), true));
        self.with(|groups, announce, now| groups.change(id, topics, adds, announce, now));
    }

    /// Returns whether the group has a member for the topic.
    fn publish(&mut self, name: &str, count: usize) -> bool {
        (0..count).all(|_| {
            self.published += 1;
            self.groups.offer(&share(name, self.published), self.now).is_some()
        })
    }

    /// The numbers of the member's new messages, and its gaps.
    fn read(&self, id: u64) -> (Vec<u64>, Vec<Gap>) {
        let (mut numbers, mut gaps) = (Vec::new(), Vec::new());
        self.mailboxes[id as usize].take_entries(usize::MAX, &mut |entry| match entry {
            MailboxEntry::Batch(batch) => numbers.push(batch.last()),
            MailboxEntry::Gap(gap) => gaps.push(*gap),
            other => panic!("{other:?}"),
        });
        (numbers, gaps)
    }

    /// Reads and finishes messages until none follows.
    fn work(&mut self, id: u64) -> Vec<u64> {
        let mut all = Vec::new();
        while let numbers @ [_, ..] = &self.read(id).0[..] {
            all.extend(numbers);
            self.groups.add_credit(id, numbers.len() as u32, self.now);
        }
        all
    }

    fn drain(&mut self, id: u64) {
        self.with(|groups, announce, now| {
            groups.begin_leaving(id, announce);
            groups.stop(id, now);
        });
    }
}

#[test]
fn member_with_fewest_unfinished_messages_comes_first() {
    let mut node = Node::default();
    let [frozen, healthy] = [(); 2].map(|()| node.join(&["price"], 64));
    for _ in 0..20 {
        node.publish("price", 1);
        node.work(healthy);
    }
    assert_eq!(node.read(frozen).0, [1]);
    node.now = node.now + STALLED_AFTER;
    node.with(Groups::tick);
    let ranks: Vec<_> = node.groups.ranks(&topic("price")).map(|(_, rank)| rank).collect();
    assert_eq!(ranks, [Load::Busy, Load::Ready].map(Rank::Member));
}

#[test]
fn idle_member_takes_backlog_behind_another_topic() {
    let mut node = Node::default();
    let hung = node.join(&["orders", "refunds"], 1);
    for (name, count) in [("orders", 1), ("refunds", 1), ("orders", 3)] {
        node.publish(name, count);
    }
    let idle = node.join(&["orders"], 1);
    assert_eq!((node.work(idle), node.work(hung)), (vec![3, 4, 5], vec![1, 2]));
}

#[test]
fn leaving_member_receives_only_what_others_cannot_hold() {
    for (count, has_rest) in [(6, false), (24, true)] {
        let mut node = Node::default();
        let [leaving, staying] = [(); 2].map(|()| node.join(&["orders"], 1));
        node.publish("orders", count);
        node.drain(leaving);
        let [taken, others] = [leaving, staying].map(|id| node.work(id).len());
        assert_eq!((taken > 1, taken + others), (has_rest, count));
    }
}

#[test]
fn frozen_member_with_full_mailbox_causes_no_loss() {
    let mut node = Node::default();
    node.join(&["orders"], 100);
    node.publish("orders", 40);
    let (healthy, dropped) = (node.join(&["orders"], 1), node.groups.totals.dropped);
    node.work(healthy);
    node.publish("orders", 5);
    assert_eq!((node.work(healthy).len(), node.groups.totals.dropped), (5, dropped));
}

#[test]
fn expired_request_reaches_no_member() {
    let mut node = Node::default();
    let member = node.join(&["price"], 0);
    for (number, ms) in [(1, 100), (2, 900), (3, 100)] {
        let request = share("price", number).until(Some(Time::from_millis(ms)));
        node.groups.offer(&request, Time::ZERO);
    }
    node.now = Time::from_millis(200);
    node.groups.add_credit(member, 3, node.now);
    assert_eq!(node.read(member).0, [2]);
    assert_eq!(node.mailboxes[0].report().bytes, 0);
}

#[test]
fn gap_reaches_only_members_of_the_lost_topics() {
    let mut node = Node::default();
    let [lost, replica, other] = ["resize", "resize", "price"].map(|it| node.join(&[it], 1));
    node.drain(lost);
    let (_, loss) = node.with(|groups, announce, now| groups.remove(lost, announce, now));
    node.groups.report_gap(&loss.unwrap(), &Gap::possible(None, GapReason::MemberLost));
    assert_eq!([replica, other].map(|id| node.read(id).1.len()), [1, 0]);
}

#[test]
fn full_backlog_spares_other_topics_of_the_group() {
    let mut node = Node::default();
    let [_hung, healthy] = ["resize", "price"].map(|it| node.join(&[it], 1));
    node.publish("resize", 100);
    node.publish("price", 3);
    assert_eq!(node.work(healthy).len(), 3);
    node.now = Time::from_millis(700);
    let reports = node.groups.reports(Some(&topic("resize")), node.now);
    let waiting = 99 - node.groups.totals(node.now).dropped;
    let oldest = Some((Duration::from_millis(700), "resize".to_owned()));
    assert_eq!(
        Vec::from_iter(reports.into_values()),
        [GroupReport { members: 1, waiting, oldest }]
    );
}

proptest! {
    /// Members join, change, work and drain in any order. Afterwards, the node is empty.
    #[test]
    fn each_message_arrives_once_or_is_counted(
        steps in prop::collection::vec((0..8, 0_u64..4, 0_usize..2, 0_usize..12), 0..60),
    ) {
        const TOPICS: [&str; 2] = ["a", "b"];
        let (mut node, mut accepted, mut received, mut missing) = (Node::default(), 0, Vec::new(), 0);
        let mut read = |node: &Node, id| {
            let (numbers, gaps) = node.read(id);
            missing += gaps.iter().filter_map(|gap| gap.missing).sum::<u64>();
            received.extend(numbers);
        };
        for (kind, id, name, count) in steps {
            match kind {
                _ if id >= node.mailboxes.len() as u64 => _ = node.join(&TOPICS[name..], count as u32 % 4),
                0 | 1 => accepted += (0..count).filter(|_| node.publish(TOPICS[name], 1)).count(),
                2 => read(&node, id),
                3 => node.groups.add_credit(id, count as u32, node.now),
                4 | 5 => node.change(id, &[TOPICS[name]], kind == 4),
                6 => _ = node.with(Groups::tick),
                _ => node.drain(id),
            }
        }
        for id in 0..node.mailboxes.len() as u64 {
            node.drain(id);
            read(&node, id);
            prop_assert!(node.with(|it, announce, now| it.remove(id, announce, now)).0.is_empty());
            prop_assert_eq!(node.mailboxes[id as usize].report().bytes, 0);
        }
        prop_assert_eq!(BTreeSet::from_iter(&received).len(), received.len());
        prop_assert_eq!(received.len() as u64 + missing, accepted as u64);
        prop_assert!(node.interest.values().all(|count| *count == 0));
        prop_assert!(node.groups.queues.is_empty() && node.groups.by_pattern.is_empty());
    }
}
