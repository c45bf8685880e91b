//! Tests of topics with history: positions, subscribers that read what they miss, and marks.

use std::collections::BTreeSet;

use waxwing_base::history_rules::{HistoryRules, Keep, PatternHistory};

use super::*;
use crate::MessagesBuilder;
use crate::history::Position;
use crate::mailbox::{Fill, Hole};

const NOW: Time = Time::from_millis(1);
const OWN: u64 = 1;
const PEER: u64 = 2;

/// A node's start. `OWN` is that of the registry.
fn origin(incarnation: u64) -> Arc<Origin> {
    Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(incarnation)))
}

fn registry() -> Arc<Registry> {
    Arc::new(Registry::new(origin(OWN).start()))
}

fn position(entries: &[(u64, u64)]) -> Position {
    let mut position = Position::default();
    for (incarnation, number) in entries {
        position.set(origin(*incarnation).start(), *number);
    }
    position
}

fn batch(incarnation: u64, topic: &Topic, first: u64) -> Batch {
    let topic = topic.clone();
    let head = Head { topic, first, count: 1, time_ms: 0, exclude: None, ticket: 0 };
    let origin = origin(incarnation);
    let start = origin.start();
    Batch::local(head, Messages::single("x".into()), origin).with_history(start)
}

async fn publish_kept(registry: &Registry, topic: &Topic, send_queue: Option<&Arc<Mailbox>>) {
    let publish = KeptPublish { keep: Keep::DEFAULT, user: None, keeps_order: false };
    let choose = || send_queue.into_iter().cloned().collect();
    let make = |first| batch(OWN, topic, first);
    registry.publish_kept(topic, 1, NOW, publish, choose, make).await;
}

async fn deliver(registry: &Registry, topic: &Topic, number: u64) {
    registry.deliver(&Arc::new(batch(PEER, topic, number)), NOW).await;
}

fn numbers(mailbox: &Mailbox) -> Vec<u64> {
    received(mailbox).into_iter().map(|(_, number)| number).collect()
}

#[tokio::test]
async fn each_batch_brings_the_position_of_its_topic() {
    let (registry, topic) = (registry(), topic("t"));
    let (by_name, by_pattern, redis) = (mailbox(1), mailbox(2), each_match(3));
    registry.subscribe(&by_name, &topic);
    registry.subscribe(&redis, &topic);
    registry.subscribe_pattern(&by_pattern, &pattern("*"));
    publish_kept(&registry, &topic, None).await;
    deliver(&registry, &topic, 5).await;
    // The node was taken for dead, and the copy of its log was read.
    deliver(&registry, &topic, 5).await;
    publish_kept(&registry, &topic, None).await;
    let mut positions = Vec::new();
    by_name.take_entries(usize::MAX, &mut |entry| {
        let MailboxEntry::Batch(batch) = entry else { return };
        positions.extend(batch.position().cloned());
    });
    let expected = [&[(OWN, 1)][..], &[(OWN, 1), (PEER, 5)], &[(OWN, 2), (PEER, 5)]].map(position);
    assert_eq!(positions, expected);
    for mailbox in [by_pattern, redis] {
        assert_eq!(numbers(&mailbox), [1, 5, 5, 2], "others have no positions");
    }
}

/// A peer that has a watermark has everything below it, or its interest came later.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn watermark_follows_all_lower_numbers() {
    const EACH: usize = 200;
    let (registry, send_queue) = (registry(), mailbox(1));
    let publishers: Vec<_> = (0..3)
        .map(|_| {
            let (registry, send_queue) = (registry.clone(), send_queue.clone());
            #[expect(clippy::disallowed_methods, reason = "tasks of this test, awaited by it")]
            tokio::spawn(async move {
                for i in 0..EACH {
                    let topic = topic(&format!("t{}", i % 7));
                    publish_kept(&registry, &topic, Some(&send_queue)).await;
                }
            })
        })
        .collect();
    let mut arrived = BTreeSet::new();
    loop {
        let is_over = publishers.iter().all(tokio::task::JoinHandle::is_finished);
        let next = registry.watermark();
        arrived.extend(numbers(&send_queue));
        assert!((1..next).all(|number| arrived.contains(&number)), "all below {next}: {arrived:?}");
        if is_over {
            break;
        }
        tokio::task::yield_now().await;
    }
    assert_eq!(arrived.len(), 3 * EACH);
}

#[tokio::test]
async fn full_mailbox_reads_what_it_misses() {
    let (registry, topic) = (registry(), topic("t"));
    let slow = Arc::new(Mailbox::new(1, SessionId([1; 16]), 2_000));
    registry.subscribe(&slow, &topic);
    for _ in 0..20 {
        publish_kept(&registry, &topic, None).await;
    }
    let behind = registry.history().catch_up.next().await;
    assert_eq!(behind.iter().map(|mailbox| mailbox.id()).collect::<Vec<_>>(), [1]);
    assert_eq!(slow.take_behind(), std::slice::from_ref(&topic));
    let got = numbers(&slow).len() as u64;
    assert!((1..20).contains(&got), "{got} messages fit");
    let hole = registry.begin_fill(&slow, &topic, None).unwrap();
    let (after, upto) = (Some(position(&[(OWN, got)])), position(&[(OWN, 20)]));
    assert_eq!((&hole.after, &hole.upto), (&after, &upto));
    publish_kept(&registry, &topic, None).await;
    let missing = (got + 1..=20).map(|number| Arc::new(batch(OWN, &topic, number)));
    let fill = Fill { batches: missing.collect(), ..Fill::default() };
    registry.fill(&slow, &topic, &hole, fill);
    assert_eq!(numbers(&slow), (got + 1..=21).collect::<Vec<_>>());
}

/// The peer fell silent. The client has two of its last messages from another node. This node gets
/// them when the peer is back.
#[tokio::test]
async fn client_gets_overtaken_messages_once() {
    let (registry, topic, client) = (registry(), topic("t"), mailbox(1));
    deliver(&registry, &topic, 3).await;
    let has = position(&[(OWN, 0), (PEER, 5)]);
    let join = Some(client.begin_join(&topic, has.clone()));
    registry.subscribe(&client, &topic);
    let hole = registry.begin_fill(&client, &topic, join).unwrap();
    assert_eq!(hole.upto, has, "the client keeps its position");
    registry.fill(&client, &topic, &hole, Fill::default());
    let mut messages = MessagesBuilder::default();
    (0..3).for_each(|_| messages.push(b"x", "", []));
    let head = Head { first: 4, count: 3, ..batch(PEER, &topic, 4).head().clone() };
    let overtaken = Batch::local(head, messages.finish(), origin(PEER));
    let overtaken = overtaken.with_history(origin(PEER).start());
    registry.deliver(&Arc::new(overtaken), NOW).await;
    deliver(&registry, &topic, 7).await;
    assert_eq!(numbers(&client), [6, 7]);
}

/// Fills a hole from logs with one message of this node, and messages 6 and 7 of the peer.
fn fill(registry: &Registry, mailbox: &Arc<Mailbox>, topic: &Topic, hole: &Hole) {
    let before = hole.after.clone().unwrap_or_else(|| position(&[(OWN, 0), (PEER, 5)]));
    let mut batches = Vec::new();
    for (incarnation, last) in [(OWN, 1), (PEER, 7)] {
        let start = origin(incarnation).start();
        assert_eq!(hole.upto.get(start), Some(last));
        let missing = before.get(start).unwrap() + 1..=last;
        batches.extend(missing.map(|number| Arc::new(batch(incarnation, topic, number))));
    }
    registry.fill(mailbox, topic, hole, Fill { batches, ..Fill::default() });
}

/// The subscribers learn of lost messages while a batch is pushed in slices, and read them before
/// the last slice.
#[tokio::test]
async fn reader_gets_batch_in_slices_once() {
    let (registry, topic) = (registry(), topic("huge"));
    let mailboxes: Vec<_> = (1..=3 * SLICE as u64).map(mailbox).collect();
    mailboxes.iter().for_each(|mailbox| assert!(registry.subscribe(mailbox, &topic)));
    deliver(&registry, &topic, 5).await;
    let (first, last) = (&mailboxes[0], &mailboxes[mailboxes.len() - 1]);
    let returning = mailbox(100_000);
    let mut publishing = Box::pin(publish_kept(&registry, &topic, None));
    assert!(futures_util::poll!(&mut publishing).is_pending(), "the push yields");
    registry.catch_up_to(origin(PEER).start(), &topic, 7);
    let join = Some(returning.begin_join(&topic, Position::default()));
    registry.subscribe(&returning, &topic);
    for (reader, own, join) in
        [(first, Some(1), None), (last, Some(0), None), (&returning, None, join)]
    {
        let hole = registry.begin_fill(reader, &topic, join).unwrap();
        let after = own.map(|own| position(&[(OWN, own), (PEER, 5)]));
        assert_eq!(hole.after, after, "mailbox {}", reader.id());
        fill(&registry, reader, &topic, &hole);
    }
    publishing.await;
    publish_kept(&registry, &topic, None).await;
    assert_eq!(numbers(first), [5, 1, 6, 7, 2]);
    assert_eq!(numbers(last), [5, 1, 6, 7, 2]);
    assert_eq!(numbers(&returning), [1, 6, 7, 2]);
    let waiting = &mailboxes[1];
    let hole = registry.begin_fill(waiting, &topic, None).unwrap();
    assert_eq!(hole.after, Some(position(&[(OWN, 1), (PEER, 5)])), "it had its slice");
}

/// Messages for one node only are in no log. Clients drop earlier messages that follow later ones.
#[tokio::test]
async fn reader_gets_gap_for_message_without_log() {
    let (registry, topic) = (registry(), topic("huge"));
    let mailboxes: Vec<_> = (1..=3 * SLICE as u64).map(mailbox).collect();
    mailboxes.iter().for_each(|mailbox| assert!(registry.subscribe(mailbox, &topic)));
    deliver(&registry, &topic, 5).await;
    registry.catch_up_to(origin(PEER).start(), &topic, 7);
    let mut publishing = Box::pin(publish(&registry, &topic, &[], None));
    assert!(futures_util::poll!(&mut publishing).is_pending(), "the push yields");
    let last = &mailboxes[mailboxes.len() - 1];
    assert!(registry.begin_fill(last, &topic, None).is_some());
    publishing.await;
    let mut received = Vec::new();
    last.take_entries(usize::MAX, &mut |entry| received.push(entry));
    let [MailboxEntry::Batch(first), MailboxEntry::Gap(gap)] = &received[..] else {
        panic!("{received:?}")
    };
    assert_eq!((first.last(), &gap.topics[..], gap.missing), (5, &[topic][..], Some(1)));
    let other = mailbox(100_000);
    registry.subscribe(&other, &gap.topics[0]);
    publish(&registry, &gap.topics[0], &[], None).await;
    assert_eq!(numbers(&other), [2], "this subscriber is not behind");
}

#[test]
fn marks_reach_subscribers_that_have_everything() {
    let registry = registry();
    let rules =
        HistoryRules::of_default_namespace(&[PatternHistory::keeping("kept*", Keep::DEFAULT)]);
    registry.history().rules.write().replace(Arc::new(rules), 1);

    let kept = topic("kept");
    let (reader, redis, by_pattern, joining) = (mailbox(1), each_match(2), mailbox(3), mailbox(4));
    joining.begin_join(&kept, Position::default());
    for mailbox in [&reader, &redis, &joining] {
        registry.subscribe(mailbox, &kept);
    }
    registry.subscribe_pattern(&by_pattern, &pattern("*"));
    let other = mailbox(5);
    registry.subscribe(&other, &topic("other"));
    let many: Vec<_> = (10..20 + 2 * SLICE as u64).map(mailbox).collect();
    many.iter().for_each(|mailbox| assert!(registry.subscribe(mailbox, &topic("kept:huge"))));

    (0..STRIPES)
        .for_each(|it| registry.push_marks(it, crate::registry::Periods::ALL, &origin(OWN), NOW));
    let mut marks = Vec::new();
    reader.take_entries(usize::MAX, &mut |entry| {
        let MailboxEntry::Batch(mark) = entry else { return };
        marks.push((mark.count(), mark.topic().clone(), mark.position().cloned()));
    });
    assert_eq!(marks, [(0, kept, Some(position(&[(OWN, 0)])))]);
    assert!(many.iter().all(|mailbox| numbers(mailbox).len() == 1));
    for mailbox in [redis, by_pattern, joining, other] {
        assert_eq!(mailbox.report().bytes, 0, "mailbox {}", mailbox.id());
    }
}

#[test]
fn marks_follow_each_topics_age_limit() {
    let registry = registry();
    let rule = |glob, seconds| {
        let age = std::time::Duration::from_secs(seconds);
        PatternHistory::keeping(glob, Keep { age, ..Keep::DEFAULT })
    };
    let set_rules = |rules: &[PatternHistory]| {
        let rules = HistoryRules::of_default_namespace(rules);
        registry.history().rules.write().replace(Arc::new(rules), 1);
    };
    registry.history().turn_on();
    set_rules(&[rule("short", 10), rule("long:*", 3_600)]);
    let (short, long, late) = (mailbox(1), mailbox(2), mailbox(3));
    registry.subscribe(&short, &topic("short"));
    registry.subscribe(&late, &topic("late"));
    for number in 0..200 {
        registry.subscribe(&long, &topic(&format!("long:{number}")));
    }
    // Returns the visited stripes, and the marks of each mailbox.
    let run = || {
        let (mut visits, mut marks) = (0, [0; 3]);
        for (stripe, due) in (0..1_024).flat_map(|second| registry.due_marks(second)) {
            registry.push_marks(stripe, due, &origin(OWN), NOW);
            visits += 1;
            for (count, mailbox) in marks.iter_mut().zip([&short, &long, &late]) {
                mailbox.take_entries(usize::MAX, &mut |_| *count += 1);
            }
        }
        (visits, marks)
    };
    let (visits, marks) = run();
    assert_eq!(marks, [256, 200, 0]);
    assert!(visits <= 256 + 200, "{visits}");

    set_rules(&[rule("late", 10)]);
    registry.note_rules(Some(&[waxwing_base::types::Namespace::default()]));
    assert_eq!(run().1, [0, 0, 256]);
}

#[test]
fn only_lone_member_reports_messages_as_copied() {
    let registry = registry();
    let number = registry.take_number();
    assert!(registry.durability().covers(number, false));
    registry.history().acks.set_has_peers(true);
    assert!(!registry.durability().covers(number, false));
}
