//! Tests of the mailbox against a model, over sequences of calls. Each call is atomic, so the
//! sequences cover all interleavings.

mod bursts;
mod held;

use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Wake};

use proptest::prelude::*;
use prost::Message as _;
use waxwing_base::types::{
    ClusterName, Incarnation, Namespace, NodeName, Pattern, Topic, TopicHasher,
};
use waxwing_proto::v1;

use super::entry::{EVENT_OVERHEAD, run_of};
use super::*;
use crate::batch::Head;
use crate::pattern::COMPARISONS;
use crate::{Messages, Origin};

#[derive(Default)]
pub(super) struct Wakes(pub(super) AtomicU64);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

fn topic(n: u8) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::default(), &format!("t{n}"), 100).unwrap()
}

fn batch(topic_n: u8, first: u64, payload: usize) -> Arc<Batch> {
    let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1)));
    let messages = Messages::single(vec![b'x'; payload].into());
    let head =
        Head { topic: topic(topic_n), first, count: 1, time_ms: 0, exclude: None, ticket: 0 };
    Arc::new(Batch::local(head, messages, origin))
}

fn secs(seconds: u64) -> Time {
    Time::from_millis(seconds * 1_000)
}

fn events(run: &Bytes) -> Vec<v1::event::Kind> {
    let mut kinds = Vec::new();
    let mut rest = &run[..];
    while !rest.is_empty() {
        let length = u32::from_be_bytes(rest[1..5].try_into().unwrap()) as usize;
        let frame = v1::ServerFrame::decode(&rest[5..5 + length]).unwrap();
        kinds.extend(frame.events.into_iter().map(|event| event.kind.unwrap()));
        rest = &rest[5 + length..];
    }
    kinds
}

#[derive(Debug, Clone)]
enum Op {
    Push { topic: u8, payload: usize },
    Take { most: usize },
    Await,
    Answer,
    Credit(u32),
    Gap,
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![
        6 => (0u8..3, prop_oneof![3 => 0usize..400, 1 => 17_000usize..20_000]).prop_map(|(topic, payload)| Op::Push { topic, payload }),
        4 => (1usize..30_000).prop_map(|most| Op::Take { most }),
        1 => Just(Op::Await),
        1 => Just(Op::Answer),
        1 => (1u32..20).prop_map(Op::Credit),
        1 => Just(Op::Gap),
    ]
}

/// Output of a mailbox in a form that is easy to compare.
#[derive(Debug, PartialEq, Eq)]
enum Out {
    Message(String, u64),
    Missing(String, u64),
    Possible,
    Answer,
}

fn outs(kinds: Vec<v1::event::Kind>) -> Vec<Out> {
    kinds
        .into_iter()
        .flat_map(|kind| match kind {
            v1::event::Kind::Batch(batch) => batch
                .messages
                .iter()
                .map(|message| Out::Message(batch.topic.clone(), message.seq))
                .collect(),
            v1::event::Kind::Gap(gap) if gap.certain => {
                vec![Out::Missing(gap.topics[0].clone(), gap.missing.unwrap())]
            }
            v1::event::Kind::Gap(_) => vec![Out::Possible],
            _ => vec![Out::Answer],
        })
        .collect()
}

proptest! {
    /// Each message is taken in order or counted in a gap of its topic. A push wakes a sleeping
    /// writer if there is something to take, and never wakes an awake one.
    #[test]
    fn mailbox_counts_losses_and_wakes_sleeping_writer(ops in prop::collection::vec(op(), 0..150), limit in 2_000usize..60_000) {
        let mailbox = Arc::new(Mailbox::new(1, SessionId([1; 16]), limit));
        let wakes = Arc::new(Wakes::default());
        let waker = Waker::from(wakes.clone());
        let mut cx = Context::from_waker(&waker);
        let mut asleep = false;
        let mut woken = 0;
        let mut unanswered = None;
        // For each answer, the first message number that must follow it.
        let mut awaited_from = Vec::new();
        let mut pushed: Vec<(u8, u64)> = Vec::new();
        let mut out = Vec::new();
        let mut credit: Option<i64> = None;
        for op in ops {
            match op {
                Op::Push { topic, payload } => {
                    let first = pushed.len() as u64;
                    pushed.push((topic, first));
                    mailbox.push(&batch(topic, first, payload), Time::from_millis(1));
                }
                Op::Take { most } => match mailbox.poll_take(&mut cx, most, concat_runs) {
                    Poll::Ready(Ok(run)) => {
                        let new = outs(events(&run));
                        if let Some(credit) = &mut credit {
                            let messages = new.iter().filter(|one| matches!(one, Out::Message(..))).count() as i64;
                            prop_assert!(messages == 0 || *credit > 0, "no message without credit");
                            *credit -= messages;
                        }
                        out.extend(new);
                        asleep = false;
                    }
                    Poll::Ready(Err(closed)) => prop_assert!(false, "closed: {:?}", closed),
                    Poll::Pending => {
                        asleep = true;
                        woken = wakes.0.load(Ordering::Relaxed);
                    }
                },
                Op::Await if unanswered.is_none() => {
                    let request = Unanswered::new(vec![topic(1)], Vec::new());
                    mailbox.await_answer(&request);
                    awaited_from.push(pushed.len() as u64);
                    unanswered = Some(request);
                }
                Op::Await => {}
                Op::Answer => {
                    if let Some(request) = unanswered.take() {
                        mailbox.answer(answer(), &request);
                    }
                }
                Op::Credit(more) => {
                    mailbox.add_credit(more);
                    credit = Some(credit.unwrap_or(0) + i64::from(more));
                }
                Op::Gap => mailbox.push_gap(Gap::possible(None, GapReason::Link)),
            }
            let now = wakes.0.load(Ordering::Relaxed);
            if !asleep {
                prop_assert_eq!(now, woken, "an awake writer is not woken");
            } else if now > woken {
                prop_assert_eq!(now, woken + 1, "woken once");
                woken = now;
                asleep = false;
            } else {
                prop_assert!(mailbox.state.lock().next().is_none(), "the writer sleeps although it could take an entry");
            }
        }
        if let Some(request) = unanswered.take() {
            mailbox.answer(answer(), &request);
        }
        mailbox.add_credit(1_000_000);
        while let Poll::Ready(Ok(run)) = mailbox.poll_take(&mut cx, 50_000, concat_runs) {
            out.extend(outs(events(&run)));
        }
        let mut answers = 0;
        for one in &out {
            match one {
                Out::Answer => answers += 1,
                Out::Message(topic, number) if topic == "t1" => {
                    let due = awaited_from.iter().filter(|from| *from <= number).count();
                    prop_assert!(answers >= due, "message {} came before an answer", number);
                }
                _ => {}
            }
        }
        prop_assert_eq!(answers, awaited_from.len());
        let report = mailbox.report();
        prop_assert_eq!(report.bytes, 0);
        for n in 0..3 {
            let name = format!("t{n}");
            let sent: Vec<u64> = pushed.iter().filter(|(topic, _)| *topic == n).map(|(_, number)| *number).collect();
            let got: Vec<u64> = out.iter().filter_map(|one| match one { Out::Message(topic, number) if *topic == name => Some(*number), _ => None }).collect();
            let missing: u64 = out.iter().filter_map(|one| match one { Out::Missing(topic, count) if *topic == name => Some(*count), _ => None }).sum();
            prop_assert!(got.windows(2).all(|pair| pair[0] < pair[1]), "in order");
            prop_assert_eq!(sent.len() as u64, got.len() as u64 + missing, "all messages of {} are taken or counted", name);
            // A gap takes the place of its messages, so the counts must be exact at every position.
            let mut seen = 0;
            for one in &out {
                match one {
                    Out::Message(topic, number) if *topic == name => {
                        let at = sent.iter().position(|one| one == number).unwrap();
                        prop_assert_eq!(at, seen, "earlier gaps have exact counts");
                        seen += 1;
                    }
                    Out::Missing(topic, count) if *topic == name => seen += usize::try_from(*count).unwrap(),
                    _ => {}
                }
            }
        }
    }
}

#[test]
fn full_mailbox_drops_newest_until_half_empty() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let wakes = Arc::new(Wakes::default());
    let waker = Waker::from(wakes);
    let mut cx = Context::from_waker(&waker);
    let mut dropped = 0;
    for number in 0..100 {
        if mailbox.push(&batch(0, number, 500), Time::from_millis(1)) == PushOutcome::Dropped {
            dropped += 1;
        }
    }
    let mut out = Vec::new();
    while let Poll::Ready(Ok(run)) = mailbox.poll_take(&mut cx, 1_000, concat_runs) {
        out.extend(outs(events(&run)));
    }
    let kept = 100 - dropped;
    assert!(kept > 8, "{kept} fit");
    let mut expected: Vec<Out> =
        (0..kept).map(|number| Out::Message("t0".to_owned(), number)).collect();
    expected.push(Out::Missing("t0".to_owned(), dropped));
    assert_eq!(out, expected);
}

#[test]
fn stalled_receiver_no_longer_slows_publishers() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let waker = Waker::from(Arc::new(Wakes::default()));
    let mut cx = Context::from_waker(&waker);
    let push = |number, ms| mailbox.push(&batch(0, number, 2_900), Time::from_millis(ms));
    assert_eq!(push(0, 10), PushOutcome::Queued);
    assert_eq!(push(1, 20), PushOutcome::Slow);
    assert_eq!(push(2, 90), PushOutcome::Slow);
    assert!(mailbox.poll_take(&mut cx, 1, concat_runs).is_ready());
    assert_eq!(push(3, 150), PushOutcome::Slow, "the receiver has taken an entry");
    assert!(mailbox.poll_take(&mut cx, 1, concat_runs).is_ready());
    assert_eq!(push(4, 200), PushOutcome::Slow);
    assert!(matches!(push(5, 210), PushOutcome::Dropped));
    assert!(mailbox.poll_take(&mut cx, 1, concat_runs).is_ready());
    assert!(mailbox.poll_take(&mut cx, 1, concat_runs).is_ready());
    assert_eq!(push(6, 400), PushOutcome::Slow, "the receiver has taken an entry");
    let small = batch(0, 7, 10);
    assert_eq!(mailbox.push(&small, Time::from_millis(499)), PushOutcome::Slow);
    assert_eq!(
        mailbox.push(&small, Time::from_millis(501)),
        PushOutcome::Queued,
        "nothing was taken for over 100 ms"
    );
}

#[test]
fn mailbox_closes_when_receiver_stalls() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let waker = Waker::from(Arc::new(Wakes::default()));
    let mut cx = Context::from_waker(&waker);
    let limit = Duration::from_secs(30);
    mailbox.close_if_stalled(Time::from_millis(1), limit);
    mailbox.close_if_stalled(Time::from_millis(100_000), limit);
    assert!(!mailbox.is_closed(), "nothing waits");
    mailbox.push(&batch(0, 0, 10), Time::from_millis(100_000));
    mailbox.close_if_stalled(Time::from_millis(129_000), limit);
    assert!(!mailbox.is_closed());
    mailbox.close_if_stalled(Time::from_millis(131_000), limit);
    assert!(mailbox.is_closed());
    assert!(
        matches!(mailbox.poll_take(&mut cx, 1_000, concat_runs), Poll::Ready(Ok(_))),
        "queued entries can still be taken"
    );
    assert!(matches!(
        mailbox.poll_take(&mut cx, 1_000, concat_runs),
        Poll::Ready(Err(Closed::Stalled))
    ));
}

#[test]
fn expired_messages_become_gap_in_their_place() {
    let mailbox = Mailbox::send_queue(1, 100_000);
    let waker = Waker::from(Arc::new(Wakes::default()));
    let mut cx = Context::from_waker(&waker);
    let age = Duration::from_secs(30);
    mailbox.expire(Time::from_millis(1), age);
    for number in 0..5 {
        mailbox.push(&batch(0, number, 10), Time::from_millis(1_000));
    }
    mailbox.expire(Time::from_millis(30_000), age);
    assert_eq!(mailbox.report().dropped, 0);
    mailbox.expire(Time::from_millis(31_001), age);
    mailbox.push(&batch(0, 5, 10), Time::from_millis(31_002));
    let Poll::Ready(Ok(run)) = mailbox.poll_take(&mut cx, 10_000, concat_runs) else {
        panic!("there is a gap")
    };
    assert_eq!(
        outs(events(&run)),
        [Out::Missing("t0".to_owned(), 5), Out::Message("t0".to_owned(), 5)]
    );
}

#[test]
fn interest_barriers_keep_order_and_replace_adjacent_ones() {
    let mailbox = Mailbox::send_queue(1, 2_000);
    let mut pushed = Vec::new();
    mailbox.push_interest_barrier(1);
    for number in 0..20 {
        // The queue is full for most of these batches.
        mailbox.push(&batch(0, number, 300), Time::from_millis(1));
        mailbox.push_interest_barrier(2 * number);
        mailbox.push_interest_barrier(2 * number + 1);
    }
    mailbox.take_entries(1 << 20, &mut |entry| match entry {
        MailboxEntry::Batch(batch) => pushed.push(format!("message {}", batch.head().first)),
        MailboxEntry::InterestBarrier(version) => pushed.push(format!("barrier {version}")),
        MailboxEntry::Gap(gap) => pushed.push(format!("gap {:?}", gap.missing)),
        other => panic!("{other:?}"),
    });
    let kept = pushed.iter().filter(|one| one.starts_with("message")).count();
    let mut expected = vec!["barrier 1".to_owned()];
    for number in 0..kept - 1 {
        expected.extend([format!("message {number}"), format!("barrier {}", 2 * number + 1)]);
    }
    expected.extend([format!("message {}", kept - 1), "barrier 39".to_owned()]);
    assert_eq!(pushed, expected);
    assert!((2..10).contains(&kept), "{kept}");
}

fn answer() -> Bytes {
    let reply = v1::event::Kind::Reply(v1::Reply::default());
    let frame = v1::ServerFrame { events: vec![v1::Event { kind: Some(reply) }] };
    waxwing_proto::frames::message_bytes(&frame)
}

/// A session that waits for room reads nothing, not even the credit that would make room.
#[test]
fn full_mailbox_without_credit_has_room_for_reply() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let waker = Waker::from(Arc::new(Wakes::default()));
    let mut cx = Context::from_waker(&waker);
    mailbox.add_credit(0);
    let mut number = 0;
    while mailbox.push(&batch(0, number, 10), Time::from_millis(1)) != PushOutcome::Dropped {
        number += 1;
    }
    let woken = Arc::new(Wakes::default());
    let session = Waker::from(woken.clone());
    let mut room = std::pin::pin!(mailbox.room());
    assert!(!mailbox.push_event(answer()), "over its limit, with a reply in it");
    assert!(room.as_mut().poll(&mut Context::from_waker(&session)).is_pending());
    let Poll::Ready(Ok(run)) = mailbox.poll_take(&mut cx, 1, concat_runs) else {
        panic!("a reply needs no credit")
    };
    assert_eq!(outs(events(&run)), [Out::Answer]);
    assert_eq!(woken.0.load(Ordering::Relaxed), 1, "the session continues to read");
    assert!(room.as_mut().poll(&mut Context::from_waker(&session)).is_ready());
    assert!(mailbox.poll_take(&mut cx, 1, concat_runs).is_pending(), "messages wait for credit");
    mailbox.add_credit(1);
    assert!(mailbox.poll_take(&mut cx, 1, concat_runs).is_ready());
}

#[test]
fn gaps_respect_limit_and_keep_counts() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let waker = Waker::from(Arc::new(Wakes::default()));
    let mut cx = Context::from_waker(&waker);
    let gap = |n: u64| Gap {
        topics: vec![topic((n % 3) as u8)],
        missing: Some(1),
        certain: true,
        ..Gap::possible(Some(format!("n{}", n % 500).into()), GapReason::Link)
    };
    for n in 0..3_000 {
        mailbox.push_gap(gap(n));
        mailbox.push_gap(Gap::possible(Some(format!("m{n}").into()), GapReason::MemberLost));
    }
    assert!(mailbox.report().bytes <= 10_000, "{:?}", mailbox.report());
    let mut missing = 0;
    let mut unknown = false;
    while let Poll::Ready(Ok(run)) = mailbox.poll_take(&mut cx, 50_000, concat_runs) {
        for kind in events(&run) {
            let v1::event::Kind::Gap(gap) = kind else { panic!("only gaps were put in") };
            missing += gap.missing.unwrap_or(0);
            unknown |= !gap.certain && gap.origin.is_empty();
        }
    }
    assert_eq!(missing, 3_000);
    assert!(unknown, "merged gaps have no origin");
}

#[test]
fn small_replies_count_their_overhead() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let pushed = (0..10_000).take_while(|_| mailbox.push_event(answer())).count();
    assert!(pushed < 10_000 / EVENT_OVERHEAD, "{pushed} fit");
}

/// Mailbox of a Redis client.
fn soft_limit() -> Mailbox {
    let copies = Copies::EachMatch { hard: 10_000, soft: 4_000, soft_for: Duration::from_secs(60) };
    Mailbox::with_copies(1, SessionId([1; 16]), 1, copies)
}

fn taken(mailbox: &Mailbox) -> Poll<Result<usize, Closed>> {
    let cx = Context::from_waker(Waker::noop());
    let mut entries = 0;
    mailbox.poll_entries(&cx, usize::MAX, &mut |_| entries += 1).map_ok(|()| entries)
}

#[test]
fn mailbox_over_hard_limit_closes_and_frees_memory() {
    let mailbox = soft_limit();
    assert_eq!(mailbox.push(&batch(0, 0, 4_000), secs(1)), PushOutcome::Slow);
    assert_eq!(mailbox.push(&batch(0, 1, 4_000), secs(1)), PushOutcome::Slow);
    assert_eq!(mailbox.push(&batch(0, 2, 4_000), secs(1)), PushOutcome::Closed);
    assert_eq!(mailbox.report().bytes, 0);
    assert_eq!(taken(&mailbox), Poll::Ready(Err(Closed::Overflow)));
    assert!(mailbox.push_event(Bytes::from_static(b"+OK\r\n")));
    assert_eq!(taken(&mailbox), Poll::Ready(Err(Closed::Overflow)), "later entries are ignored");
}

#[test]
fn mailbox_over_soft_limit_closes_after_delay() {
    let over = |mailbox: &Mailbox| {
        mailbox.push(&batch(0, 0, 5_000), secs(10));
        mailbox.close_if_stalled(secs(69), Duration::ZERO);
        assert!(!mailbox.is_closed());
    };
    let mailbox = soft_limit();
    over(&mailbox);
    mailbox.close_if_stalled(secs(70), Duration::ZERO);
    assert_eq!(mailbox.closed(), Some(Closed::Overflow));

    let mailbox = soft_limit();
    over(&mailbox);
    assert_eq!(mailbox.push(&batch(0, 1, 10), secs(70)), PushOutcome::Closed);

    let mailbox = soft_limit();
    over(&mailbox);
    assert_eq!(taken(&mailbox), Poll::Ready(Ok(1)));
    mailbox.push(&batch(0, 1, 5_000), secs(70));
    mailbox.close_if_stalled(secs(129), Duration::ZERO);
    assert!(!mailbox.is_closed(), "the delay restarts");
}

/// Takes all available entries.
fn take_all(mailbox: &Mailbox) -> Vec<Out> {
    let mut runs = Vec::new();
    mailbox.take_entries(usize::MAX, &mut |entry| runs.push(run_of(&entry)));
    runs.iter().flat_map(|run| outs(events(run))).collect()
}

fn pattern(glob: &str) -> Pattern {
    Pattern::parse(&Namespace::default(), glob, 100).unwrap()
}

fn message(topic: u8, number: u64) -> Out {
    Out::Message(format!("t{topic}"), number)
}

#[test]
fn messages_wait_for_their_own_answer_only() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 1 << 20);
    let first = Unanswered::new(vec![topic(1)], Vec::new());
    let second = Unanswered::new(Vec::new(), vec![pattern("t2*")]);
    mailbox.await_answer(&first);
    mailbox.await_answer(&second);
    let push = |topic, number| mailbox.push(&batch(topic, number, 1), secs(1));
    push(0, 1);
    assert_eq!(take_all(&mailbox), [message(0, 1)], "other subscriptions continue");
    push(0, 2);
    push(1, 3);
    push(0, 4);
    push(2, 5);
    push(0, 6);
    assert_eq!(take_all(&mailbox), [message(0, 2)]);
    mailbox.answer(answer(), &first);
    assert_eq!(take_all(&mailbox), [Out::Answer, message(1, 3), message(0, 4)]);
    mailbox.answer(answer(), &second);
    assert_eq!(take_all(&mailbox), [Out::Answer, message(2, 5), message(0, 6)]);
    push(1, 7);
    assert_eq!(take_all(&mailbox), [message(1, 7)]);
}

#[test]
fn replies_keep_their_order_and_pass_held_messages() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 1 << 20);
    let taken = || {
        let mut taken = Vec::new();
        mailbox.take_entries(usize::MAX, &mut |entry| {
            taken.push(match entry {
                MailboxEntry::Event(run) => String::from_utf8(run.to_vec()).unwrap(),
                MailboxEntry::Batch(batch) => format!("message {}", batch.head().first),
                other => panic!("{other:?}"),
            });
        });
        taken
    };
    let request = Unanswered::new(vec![topic(1)], Vec::new());
    mailbox.push(&batch(1, 1, 1), secs(1));
    mailbox.await_answer(&request);
    mailbox.push(&batch(1, 2, 1), secs(1));
    mailbox.push(&batch(0, 3, 1), secs(1));
    mailbox.push_event("unsubscribed".into());
    assert_eq!(taken(), ["message 1", "unsubscribed"]);
    mailbox.push_event("published".into());
    mailbox.answer("subscribed".into(), &request);
    mailbox.push_event("done".into());
    assert_eq!(taken(), ["published", "subscribed", "message 2", "message 3", "done"]);
}

#[test]
fn repeated_gap_is_reported_again_behind_missing_answer() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 1 << 20);
    let request = Unanswered::new(vec![topic(1)], Vec::new());
    let gap = Gap::possible(None, GapReason::Link);
    mailbox.push_gap(gap.clone());
    mailbox.await_answer(&request);
    mailbox.push_gap(gap.clone());
    mailbox.push_gap(gap);
    assert_eq!(take_all(&mailbox), [Out::Possible]);
    mailbox.answer(answer(), &request);
    assert_eq!(take_all(&mailbox), [Out::Answer, Out::Possible]);
}

/// A push compares the topic only with patterns that have its literal prefix. The number of
/// patterns and requests does not matter.
#[test]
fn push_cost_is_independent_of_unanswered_patterns() {
    let comparisons = |patterns: u32, requests: usize| {
        let mailbox = Mailbox::new(1, SessionId([1; 16]), 1 << 20);
        let globs: Vec<Pattern> = (0..patterns).map(|i| pattern(&format!("p{i}:*"))).collect();
        let requests: Vec<Unanswered> = globs
            .chunks(globs.len() / requests)
            .map(|some| Unanswered::new(Vec::new(), some.to_vec()))
            .collect();
        requests.iter().for_each(|request| mailbox.await_answer(request));
        let before = COMPARISONS.get();
        for number in 0..100 {
            mailbox.push(&batch(0, number, 1), secs(1));
        }
        assert_eq!(take_all(&mailbox).len(), 100, "none of them waits");
        requests.iter().for_each(|request| mailbox.answer(answer(), request));
        assert!(mailbox.state.lock().held.is_none(), "nothing is left of the requests");
        COMPARISONS.get() - before
    };
    assert_eq!(comparisons(10, 1), 0);
    assert_eq!(comparisons(10_000, 1), 0);
    assert_eq!(comparisons(10_000, 1_000), 0);
}

/// Each answer compares the messages that it releases, and one more.
#[test]
fn answers_do_not_compare_long_queue_again() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 1 << 30);
    let requests: Vec<Unanswered> =
        (0..100).map(|n| Unanswered::new(Vec::new(), vec![pattern(&format!("t{n}"))])).collect();
    requests.iter().for_each(|request| mailbox.await_answer(request));
    let before = COMPARISONS.get();
    for number in 0..10_000 {
        mailbox.push(&batch((number / 100) as u8, number, 1), secs(1));
    }
    for request in &requests {
        mailbox.answer(answer(), request);
        assert_eq!(take_all(&mailbox).len(), 101);
    }
    let comparisons = COMPARISONS.get() - before;
    assert!(comparisons < 1_000, "{comparisons} comparisons");
}

#[test]
fn closed_mailbox_drops_unanswered_messages() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 1 << 20);
    mailbox.await_answer(&Unanswered::new(vec![topic(1)], Vec::new()));
    for number in 0..4 {
        mailbox.push(&batch(number % 2, number.into(), 1), secs(1));
    }
    mailbox.close(Closed::Reason("test".to_owned()));
    assert_eq!(take_all(&mailbox), [message(0, 0), message(0, 2)]);
    assert_eq!(mailbox.report().bytes, 0);
}

/// A node has very many mailboxes. With the counters of an `Arc`, each fills a size class of the
/// allocator.
#[test]
fn mailbox_has_240_bytes_at_most() {
    assert!(size_of::<Mailbox>() <= 240, "{}", size_of::<Mailbox>());
}

#[test]
fn end_wakes_sleeping_writer_once() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let wakes = Arc::new(Wakes::default());
    let waker = Waker::from(wakes.clone());
    let mut cx = Context::from_waker(&waker);
    assert!(mailbox.poll_closed(&cx).is_pending(), "the socket accepts nothing");
    assert!(
        mailbox.poll_take(&mut cx, 1_000, concat_runs).is_pending(),
        "the socket accepts data again"
    );
    mailbox.close(Closed::Stalled);
    assert_eq!(wakes.0.load(Ordering::Relaxed), 1);
}
