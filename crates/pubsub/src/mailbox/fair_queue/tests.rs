//! Tests of a send queue that namespaces share, against a model of what each of them pushed.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use waxwing_base::types::{
    ClusterName, Incarnation, Namespace, NodeName, Time, Topic, TopicHasher,
};

use super::QUANTUM_BYTES;
use crate::batch::Head;
use crate::mailbox::{Mailbox, MailboxEntry, PushOutcome};
use crate::{Batch, Messages, Origin};

const NOW: Time = Time::from_micros(1_000);

fn topic(tenant: u8, topic: u8) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    let namespace = Namespace::parse(&format!("n{tenant}")).unwrap();
    // Sharded channels belong to the same namespace.
    let namespace = if topic == 2 { namespace.sharded() } else { namespace };
    hasher.topic(&namespace, &format!("t{topic}"), 100).unwrap()
}

fn batch(topic: Topic, first: u64, payload: usize) -> Arc<Batch> {
    let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1)));
    let messages = Messages::single(vec![b'x'; payload].into());
    let head = Head { topic, first, count: 1, time_ms: 0, exclude: None, ticket: 0 };
    Arc::new(Batch::local(head, messages, origin))
}

#[derive(Debug, Clone)]
enum Op {
    Push { tenant: u8, topic: u8, payload: usize },
    Barrier,
    Event,
    Take { most: usize },
    Settle,
    Expire,
}

fn op() -> impl Strategy<Value = Op> {
    let payload = prop_oneof![4 => 0usize..400, 1 => 4_000usize..20_000];
    // One namespace publishes far more than the others.
    let tenant = prop_oneof![4 => Just(0u8), 1 => 1u8..4];
    prop_oneof![
        12 => (tenant, 0u8..3, payload).prop_map(|(tenant, topic, payload)| Op::Push { tenant, topic, payload }),
        1 => Just(Op::Barrier),
        1 => Just(Op::Event),
        4 => (1usize..40_000).prop_map(|most| Op::Take { most }),
        2 => Just(Op::Settle),
        1 => Just(Op::Expire),
    ]
}

/// Model of the entries that were taken.
#[derive(Default)]
struct QueueModel {
    /// For each topic: the number of pushed messages, and of those that were taken or counted in a
    /// gap.
    topics: HashMap<Topic, (u64, u64)>,
    /// Position of each message within its topic, by the number of its operation.
    numbers: HashMap<u64, u64>,
    /// Number of the newest message that was taken, for each namespace and for all.
    newest: HashMap<Namespace, u64>,
    newest_of_all: u64,
    /// Number of the newest entry for all namespaces that was taken.
    barrier: u64,
    unsettled: usize,
}

impl QueueModel {
    fn push(&mut self, topic: &Topic, number: u64) {
        let (pushed, _) = self.topics.entry(topic.clone()).or_default();
        self.numbers.insert(number, *pushed);
        *pushed += 1;
    }

    fn take(&mut self, entry: &MailboxEntry) -> Result<(), TestCaseError> {
        self.unsettled += entry.cost();
        match entry {
            MailboxEntry::Batch(batch) => {
                let number = batch.head().first;
                let (_, taken) = self.topics.get_mut(batch.topic()).unwrap();
                prop_assert_eq!(
                    self.numbers[&number],
                    *taken,
                    "in order within the topic, or counted in a gap"
                );
                *taken += 1;
                let newest = self.newest.entry(batch.topic().namespace().tenant()).or_default();
                prop_assert!(number > *newest, "in order within the namespace");
                prop_assert!(number > self.barrier, "after earlier barriers");
                *newest = number;
                self.newest_of_all = self.newest_of_all.max(number);
            }
            MailboxEntry::Gap(gap) => {
                let (_, taken) = self.topics.get_mut(&gap.topics[0]).unwrap();
                *taken += gap.missing.unwrap();
            }
            MailboxEntry::InterestBarrier(number) => self.take_barrier(*number)?,
            MailboxEntry::Event(event) => {
                self.take_barrier(u64::from_be_bytes(event[..].try_into().unwrap()))?
            }
            MailboxEntry::Match(_) => unreachable!("links get each batch once"),
            MailboxEntry::Marker(marker) => self.take_barrier(marker.ticket)?,
        }
        Ok(())
    }

    fn take_barrier(&mut self, number: u64) -> Result<(), TestCaseError> {
        prop_assert!(number > self.newest_of_all, "before later messages");
        prop_assert!(number > self.barrier);
        self.barrier = number;
        Ok(())
    }
}

fn take(mailbox: &Mailbox, model: &mut QueueModel, most: usize) -> Result<usize, TestCaseError> {
    let mut entries = Vec::new();
    mailbox.take_entries(most, &mut |entry| entries.push(entry));
    entries.iter().try_for_each(|entry| model.take(entry))?;
    Ok(entries.len())
}

proptest! {
    #[test]
    fn shared_queue_keeps_order_and_counts_losses(
        ops in prop::collection::vec(op(), 0..300),
        limit in 10_000usize..200_000,
    ) {
        let mailbox = Mailbox::send_queue(1, limit);
        let mut model = QueueModel::default();
        for (number, op) in (1..).zip(ops) {
            match op {
                Op::Push { tenant, topic: name, payload } => {
                    let topic = topic(tenant, name);
                    model.push(&topic, number);
                    let batch = batch(topic, number, payload);
                    let before = mailbox.report();
                    let pushed = mailbox.push(&batch, NOW);
                    if matches!(pushed, PushOutcome::Queued | PushOutcome::Slow) {
                        prop_assert!(before.bytes + before.unsettled + batch.cost() <= limit);
                    }
                }
                Op::Barrier => mailbox.push_interest_barrier(number),
                Op::Event => {
                    mailbox.push_event(Bytes::copy_from_slice(&number.to_be_bytes()));
                }
                Op::Take { most } => {
                    take(&mailbox, &mut model, most)?;
                }
                Op::Settle => mailbox.settle(std::mem::take(&mut model.unsettled)),
                Op::Expire => mailbox.expire(NOW, std::time::Duration::ZERO),
            }
            prop_assert_eq!(mailbox.report().unsettled, model.unsettled);
        }
        loop {
            mailbox.settle(std::mem::take(&mut model.unsettled));
            if take(&mailbox, &mut model, 1 << 20)? == 0 {
                break;
            }
        }
        prop_assert_eq!(mailbox.report().bytes, 0);
        for (topic, (pushed, taken)) in model.topics {
            prop_assert_eq!(pushed, taken, "{:?}", topic);
        }
    }
}

fn take_numbers(mailbox: &Mailbox, most: usize) -> Vec<u64> {
    let mut numbers = Vec::new();
    mailbox.take_entries(most, &mut |entry| {
        numbers.extend(match entry {
            MailboxEntry::Batch(batch) => Some(batch.head().first),
            _ => None,
        });
    });
    numbers
}

#[test]
fn quiet_namespace_waits_for_one_turn() {
    let mailbox = Mailbox::send_queue(1, 64 << 20);
    for number in 0..10_000 {
        mailbox.push(&batch(topic(0, 0), number, 1_000), NOW);
    }
    for number in 10_000..10_010 {
        mailbox.push(&batch(topic(1, 0), number, 100), NOW);
    }
    let taken = take_numbers(&mailbox, 2 * QUANTUM_BYTES as usize);
    assert!((10_000..10_010).all(|number| taken.contains(&number)), "{taken:?}");
    assert!(taken.contains(&0));
    // Only one namespace is left, and its messages are in order.
    let rest = take_numbers(&mailbox, 64 << 20);
    assert!(rest.is_sorted() && rest.last() == Some(&9_999));
}

#[test]
fn large_entries_shorten_later_turns() {
    let mailbox = Mailbox::send_queue(1, 64 << 20);
    for number in 0..20 {
        mailbox.push(&batch(topic(0, 0), number, 64 << 10), NOW);
    }
    for number in 100..1_000 {
        mailbox.push(&batch(topic(1, 0), number, 1_000), NOW);
    }
    let taken = take_numbers(&mailbox, 600 << 10);
    let large = taken.iter().filter(|number| **number < 100).count();
    let small = taken.len() - large;
    assert!((3..=6).contains(&large) && small > 200, "{large} large, {small} small");
}

#[test]
fn flooding_namespace_loses_only_its_own_messages() {
    let limit = 1 << 20;
    let mailbox = Mailbox::send_queue(1, limit);
    let mut lost = [0; 2];
    let mut number = 0;
    let mut push = |tenant: u8, payload| {
        number += 1;
        let pushed = mailbox.push(&batch(topic(tenant, 0), number, payload), NOW);
        lost[usize::from(tenant)] += u64::from(pushed == PushOutcome::Dropped);
        pushed
    };
    push(0, 1_000);
    for _ in 0..200 {
        assert_eq!(push(1, 100), PushOutcome::Queued, "no loss and no slowdown");
        // Twice as much as the link takes.
        for _ in 0..40 {
            push(0, 2_000);
        }
        let mut cost = 0;
        mailbox.take_entries(40_000, &mut |entry| cost += entry.cost());
        mailbox.settle(cost);
    }
    let [flooding, quiet] = lost;
    assert!(flooding > 1_000 && quiet == 0, "{flooding} and {quiet} were dropped");
    let report = mailbox.report();
    assert!(report.bytes <= limit && report.dropped == flooding);
}
