//! Compares a mailbox with a model. The model has the logs, and knows what the client has received.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use proptest::prelude::*;
use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, SessionId, TopicHasher};

use super::*;
use crate::batch::Head;
use crate::history::{Stamp, Start};
use crate::mailbox::Unanswered;
use crate::mailbox::tests::Wakes;
use crate::once::OnceKey;
use crate::{Messages, Origin};

const NOW: Time = Time::from_millis(1);

#[derive(Debug, Clone, Copy)]
enum Op {
    Publish {
        topic: usize,
        start: usize,
        bytes: usize,
        arrives: bool,
    },
    /// While the client is connected to another node, it gets a message that this node gets later.
    Overtake {
        topic: usize,
        start: usize,
    },
    /// The overtaken messages of a start arrive.
    Arrive(usize),
    Mark(usize),
    /// The task for slow subscribers reads the next topic.
    CatchUp,
    /// A read returns some of the missing messages, or all.
    Finish {
        at: usize,
        most: usize,
    },
    Take(usize),
    Unsubscribe(usize),
    /// The client subscribes again, with what it has.
    Return(usize),
    /// The other nodes have confirmed the subscription.
    Confirm(usize),
}

fn op() -> impl Strategy<Value = Op> {
    let (topic, small) = (|| 0_usize..2, || 0_usize..4);
    prop_oneof![
        12 => (topic(), 0_usize..2, 0_usize..1_500, prop::bool::weighted(0.9))
            .prop_map(|(topic, start, bytes, arrives)| Op::Publish { topic, start, bytes, arrives }),
        3 => (topic(), 0_usize..2).prop_map(|(topic, start)| Op::Overtake { topic, start }),
        1 => (0_usize..2).prop_map(Op::Arrive),
        1 => topic().prop_map(Op::Mark),
        3 => Just(Op::CatchUp),
        4 => (small(), small()).prop_map(|(at, most)| Op::Finish { at, most }),
        4 => (1_usize..8_000).prop_map(Op::Take),
        1 => topic().prop_map(Op::Unsubscribe),
        2 => topic().prop_map(Op::Return),
        3 => topic().prop_map(Op::Confirm),
    ]
}

fn topic(at: usize) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::default(), &format!("t{at}"), 100).unwrap()
}

fn origin(at: usize) -> Arc<Origin> {
    Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(at as u64 + 1)))
}

fn batch(topic_at: usize, start: usize, number: u64, bytes: usize) -> Batch {
    let messages = Messages::single(vec![b'x'; bytes].into());
    let topic = topic(topic_at);
    let head = Head { topic, first: number, count: 1, time_ms: 0, exclude: None, ticket: 0 };
    Batch::local(head, messages, origin(start)).with_history(origin(start).start())
}

#[derive(Debug, Default)]
struct TopicModel {
    is_subscribed: bool,
    /// Everything that was published, in one order.
    log: Vec<Arc<Batch>>,
    received: Vec<(Start, u64)>,
    /// What the client had when it returned.
    since: Position,
    /// The last return of the client.
    join: Option<u64>,
}

#[derive(Debug)]
struct Model {
    mailbox: Mailbox,
    topics: [TopicModel; 2],
    /// The last number of each start on this node.
    numbers: [u64; 2],
    /// Messages of each start that other nodes have, with their topics.
    overtaken: [VecDeque<(usize, Arc<Batch>)>; 2],
    /// Whether the task for slow subscribers knows of the mailbox.
    is_listed: bool,
    /// Reads that are on their way.
    reads: Vec<(usize, Hole)>,
}

impl Model {
    fn new(limit: usize) -> Self {
        let subscribed = || TopicModel { is_subscribed: true, ..TopicModel::default() };
        Self {
            mailbox: Mailbox::new(1, SessionId([1; 16]), limit),
            topics: [subscribed(), subscribed()],
            numbers: [0; 2],
            overtaken: [VecDeque::new(), VecDeque::new()],
            is_listed: false,
            reads: Vec::new(),
        }
    }

    /// The position of a topic is the same for all topics, because every loss is known at once.
    fn position(&self) -> Position {
        let mut position = Position::default();
        for (at, number) in self.numbers.iter().enumerate() {
            position.set(origin(at).start(), *number);
        }
        position
    }

    fn note(&mut self, is_new: bool) {
        assert!(!(is_new && self.is_listed), "the mailbox is listed twice");
        self.is_listed |= is_new;
    }

    fn overtake(&mut self, at: usize, start: usize) {
        let topic_model = &mut self.topics[at];
        if topic_model.is_subscribed {
            return;
        }
        let overtaken = &mut self.overtaken[start];
        let number = self.numbers[start] + overtaken.len() as u64 + 1;
        let batch = Arc::new(batch(at, start, number, 10));
        topic_model.log.push(batch.clone());
        overtaken.push_back((at, batch));
        // The other node has the earlier messages too.
        for batch in &topic_model.log {
            let message = (batch.start().unwrap(), batch.last());
            if !topic_model.received.contains(&message) {
                topic_model.received.push(message);
            }
        }
    }

    fn arrive(&mut self, start: usize) {
        while let Some((at, batch)) = self.overtaken[start].pop_front() {
            self.numbers[start] = batch.last();
            if self.topics[at].is_subscribed {
                batch.set_position(self.position());
                let pushed = self.mailbox.push_kept(&batch, &|| false, NOW);
                self.note(matches!(pushed, PushOutcome::Behind { is_new: true }));
            }
        }
    }

    fn publish(&mut self, at: usize, start: usize, bytes: usize, arrives: bool) {
        self.arrive(start);
        let before = self.position();
        self.numbers[start] += 1;
        let batch = Arc::new(batch(at, start, self.numbers[start], bytes));
        self.topics[at].log.push(batch.clone());
        if !self.topics[at].is_subscribed {
            return;
        }
        let is_new = if arrives {
            batch.set_position(self.position());
            matches!(
                self.mailbox.push_kept(&batch, &|| false, NOW),
                PushOutcome::Behind { is_new: true }
            )
        } else {
            self.mailbox.fall_behind(&topic(at), before)
        };
        self.note(is_new);
    }

    fn mark(&self, at: usize) {
        if self.topics[at].is_subscribed {
            let mark = Arc::new(Batch::mark(topic(at), origin(0), self.position()));
            let pushed = self.mailbox.push_kept(&mark, &|| false, NOW);
            assert_ne!(pushed, PushOutcome::Behind { is_new: true }, "a mark causes no read");
        }
    }

    fn begin(&mut self, at: usize, join: Option<u64>) {
        let hole = self.mailbox.begin_fill(&topic(at), self.position(), join);
        self.reads.extend(hole.map(|hole| (at, hole)));
    }

    /// Returns whether there was anything to read.
    fn catch_up(&mut self) -> bool {
        let behind = if self.is_listed { self.mailbox.take_behind() } else { Vec::new() };
        self.is_listed = !behind.is_empty();
        let Some(next) = behind.first() else { return false };
        self.begin((0..2).find(|at| topic(*at) == *next).unwrap(), None);
        true
    }

    fn finish(&mut self, read: usize, most: usize) {
        if self.reads.is_empty() {
            return;
        }
        let (at, hole) = self.reads.remove(read % self.reads.len());
        let TopicModel { log, since, .. } = &self.topics[at];
        let mut reached = hole.after.clone().unwrap_or_else(|| since.clone());
        let number = |position: &Position, start| position.get(start).unwrap_or(0);
        let is_missing = |batch: &&Arc<Batch>| {
            let start = batch.start().unwrap();
            batch.last() > number(&reached, start) && batch.last() <= number(&hole.upto, start)
        };
        let missing: Vec<_> = log.iter().filter(is_missing).cloned().collect();
        let is_whole = missing.len() <= most;
        let batches: Vec<_> = missing.into_iter().take(most).collect();
        batches.iter().for_each(|batch| reached.advance(batch.start().unwrap(), batch.last()));
        let fill = Fill { batches, reached: (!is_whole).then_some(reached), ..Fill::default() };
        let is_new = self.mailbox.fill(&topic(at), &hole, fill);
        self.note(is_new);
    }

    fn take(&mut self, bytes: usize) {
        let topics = &mut self.topics;
        self.mailbox.take_entries(bytes, &mut |entry| {
            let batch = entry.batch().expect("the client gets no gap");
            let at = (0..2).find(|at| topic(*at) == *batch.topic()).unwrap();
            let received = &mut topics[at].received;
            if batch.count() > 0 {
                received.push((batch.start().unwrap(), batch.last()));
            } else {
                let mark = batch.position().unwrap();
                let has = |(start, number): &(Start, u64)| mark.get(*start) >= Some(*number);
                assert!(received.iter().all(has), "a mark never takes a client back");
            }
        });
    }

    /// Messages that are on their way still arrive.
    fn unsubscribe(&mut self, at: usize) {
        self.mailbox.forget_behind(&topic(at));
        self.topics[at].is_subscribed = false;
        self.take(usize::MAX);
    }

    fn subscribe_again(&mut self, at: usize) {
        let topic_model = &mut self.topics[at];
        if topic_model.is_subscribed {
            return;
        }
        topic_model.is_subscribed = true;
        topic_model.since = Position::default();
        for (start, number) in &topic_model.received {
            topic_model.since.advance(*start, *number);
        }
        let has = topic_model.since.clone();
        topic_model.join = Some(self.mailbox.begin_join(&topic(at), has));
    }

    /// Starts the read for a client that has returned, unless it has started already.
    fn confirm(&mut self, at: usize) {
        let join = self.topics[at].join;
        if join.is_some() {
            self.begin(at, join);
        }
    }

    fn run(&mut self, op: Op) {
        match op {
            Op::Publish { topic, start, bytes, arrives } => {
                self.publish(topic, start, bytes, arrives);
            }
            Op::Overtake { topic, start } => self.overtake(topic, start),
            Op::Arrive(start) => self.arrive(start),
            Op::Mark(topic) => self.mark(topic),
            Op::CatchUp => {
                self.catch_up();
            }
            Op::Finish { at, most } => self.finish(at, most),
            Op::Take(bytes) => self.take(bytes),
            Op::Unsubscribe(topic) => self.unsubscribe(topic),
            Op::Return(topic) => self.subscribe_again(topic),
            Op::Confirm(topic) => self.confirm(topic),
        }
    }
}

proptest! {
    /// In the end, the client has each message once, in the order of its start.
    #[test]
    fn client_gets_each_message_once(ops in prop::collection::vec(op(), 0..200), limit in 1_500_usize..12_000) {
        let mut model = Model::new(limit);
        ops.into_iter().for_each(|op| model.run(op));
        (0..2).for_each(|start| model.arrive(start));
        for at in 0..2 {
            model.subscribe_again(at);
            model.confirm(at);
        }
        loop {
            while !model.reads.is_empty() {
                model.finish(0, usize::MAX);
            }
            if !model.catch_up() {
                break;
            }
        }
        model.take(usize::MAX);
        prop_assert_eq!(model.mailbox.report().bytes, 0);
        for TopicModel { log, received, .. } in &model.topics {
            for start in [0, 1].map(|at| origin(at).start()) {
                let expected = log.iter().filter(|batch| batch.start() == Some(start));
                let expected: Vec<u64> = expected.map(|batch| batch.last()).collect();
                let received = received.iter().filter(|(of, _)| *of == start);
                let received: Vec<u64> = received.map(|(_, number)| *number).collect();
                prop_assert_eq!(received, expected);
            }
        }
        prop_assert!(model.mailbox.take_behind().is_empty());
    }
}

#[test]
fn freed_messages_make_room_for_waiting_task() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 4_000);
    let join = Some(mailbox.begin_join(&topic(0), Position::default()));
    assert!(mailbox.begin_fill(&topic(0), Position::default(), join).is_some());
    let later = batch(0, 0, 1, 3_000);
    later.set_position(Position::default());
    assert_eq!(mailbox.push_kept(&Arc::new(later), &|| false, NOW), PushOutcome::Queued);
    let mut half_empty = pin!(mailbox.half_empty());
    let wakes = Arc::new(Wakes::default());
    let waker = Waker::from(wakes.clone());
    let mut cx = Context::from_waker(&waker);
    assert!(half_empty.as_mut().poll(&mut cx).is_pending());
    mailbox.forget_behind(&topic(0));
    assert_eq!(wakes.0.load(Ordering::Relaxed), 1);
    assert_eq!(half_empty.as_mut().poll(&mut cx), Poll::Ready(()));
}

/// The client unsubscribes and joins again before the first join is over. Meanwhile, the task for
/// slow subscribers still has the topic on its list.
#[test]
fn only_own_request_reads_for_a_join() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 4_000);
    assert!(mailbox.fall_behind(&topic(0), Position::default()));
    assert_eq!(mailbox.take_behind(), [topic(0)]);
    mailbox.forget_behind(&topic(0));
    let first = mailbox.begin_join(&topic(0), Position::default());
    mailbox.forget_behind(&topic(0));
    let second = mailbox.begin_join(&topic(0), Position::default());
    let begin = |join| mailbox.begin_fill(&topic(0), Position::default(), join).is_some();
    assert_eq!([None, Some(first), Some(second)].map(begin), [false, false, true]);
}

/// A client that gives a join up and joins again gets the missed messages from the second join.
#[test]
fn discarded_join_delivers_nothing() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let request = Unanswered::new(vec![topic(0)], Vec::new());
    let join = Some(mailbox.begin_join(&topic(0), Position::default()));
    mailbox.await_answer(&request);
    let hole = mailbox.begin_fill(&topic(0), Position::default(), join).unwrap();
    let missed = Arc::new(batch(0, 0, 1, 10));
    let other = Arc::new(batch(1, 0, 2, 10));
    other.set_position(Position::default());
    mailbox.fill(&topic(0), &hole, Fill { batches: vec![missed], ..Fill::default() });
    mailbox.push_kept(&other, &|| false, NOW);
    mailbox.forget_behind(&topic(0));
    mailbox.discard(&request);
    let mut taken = Vec::new();
    mailbox.take_entries(usize::MAX, &mut |entry| taken.push(entry));
    assert!(
        matches!(&taken[..], [MailboxEntry::Batch(batch)] if Arc::ptr_eq(batch, &other)),
        "{taken:?}"
    );
    assert_eq!(mailbox.report().bytes, 0);
}

/// The client has message 5 of a member that this node does not hear.
#[test]
fn position_never_falls_while_members_are_silent() {
    let position = |of_silent, own| {
        let mut position = Position::default();
        position.set(origin(0).start(), of_silent);
        position.set(origin(1).start(), own);
        position
    };
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let publish = |number| {
        let batch = batch(0, 1, number, 10);
        batch.set_position(position(3, number));
        mailbox.push_kept(&Arc::new(batch), &|| false, NOW);
    };
    let join = Some(mailbox.begin_join(&topic(0), position(5, 0)));
    let hole = mailbox.begin_fill(&topic(0), position(3, 0), join).unwrap();
    publish(1);
    mailbox.fill(&topic(0), &hole, Fill { position: position(5, 0), ..Fill::default() });
    publish(2);
    assert_eq!(take_positions(&mailbox), [position(5, 1), position(5, 2)]);
}

/// The numbers of the starts 0 and 1.
fn two_starts(numbers: [u64; 2]) -> Position {
    let mut position = Position::default();
    (0..).zip(numbers).for_each(|(start, number)| position.set(origin(start).start(), number));
    position
}

fn with_position(start: usize, numbers: [u64; 2]) -> Arc<Batch> {
    let batch = batch(0, start, numbers[start], 10);
    batch.set_position(two_starts(numbers));
    Arc::new(batch)
}

fn take_positions(mailbox: &Mailbox) -> Vec<Position> {
    let mut positions = Vec::new();
    mailbox.take_entries(usize::MAX, &mut |entry| {
        if let MailboxEntry::Batch(batch) = entry {
            positions.extend(batch.position().cloned());
        }
    });
    positions
}

/// The node has passed 5 of start 0, whose copy ends at 3.
#[test]
fn ceiling_lowers_positions_until_its_start_returns() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let join = Some(mailbox.begin_join(&topic(0), two_starts([1, 0])));
    let hole = mailbox.begin_fill(&topic(0), two_starts([5, 0]), join).unwrap();
    mailbox.fill(&topic(0), &hole, Fill { position: two_starts([3, 0]), ..Fill::default() });
    mailbox.push_kept(&with_position(1, [5, 1]), &|| false, NOW);
    mailbox.push_kept(&with_position(0, [6, 1]), &|| false, NOW);
    assert_eq!(take_positions(&mailbox), [two_starts([3, 1])]);
    let hole = mailbox.begin_fill(&topic(0), two_starts([6, 1]), None).unwrap();
    assert_eq!(hole.after, Some(two_starts([3, 1])));
}

/// The read has found the value 2 of start 1. The value 1 of start 0 has arrived meanwhile.
#[test]
fn value_does_not_overtake_a_waiting_one() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let stamped = |start: usize, numbers: [u64; 2], stamp| {
        let batch = batch(0, start, numbers[start], 10);
        let batch = batch.with_stamped_history(origin(start).start(), Some(Stamp(stamp)));
        batch.set_position(two_starts(numbers));
        Arc::new(batch)
    };
    let join = Some(mailbox.begin_join(&topic(0), Position::default()));
    let hole = mailbox.begin_fill(&topic(0), two_starts([0, 0]), join).unwrap();
    mailbox.push_kept(&stamped(0, [1, 0], 1), &|| false, NOW);
    let (batches, position) = (vec![stamped(1, [0, 2], 2)], two_starts([0, 2]));
    let fill = Fill { batches, beyond: position.clone(), position, ..Fill::default() };
    mailbox.fill(&topic(0), &hole, fill);
    mailbox.push_kept(&stamped(1, [1, 2], 2), &|| false, NOW);
    assert_eq!(take_positions(&mailbox), [two_starts([1, 1]), two_starts([1, 2])]);
}

/// The read has found a value of start 1. An earlier value and a repeat of the found one have
/// arrived meanwhile, so the node drops the found one when it arrives.
#[test]
fn repeat_replaces_a_value_that_has_to_wait() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 10_000);
    let value = |start: usize, numbers: [u64; 2], stamp, key| {
        let batch = batch(0, start, numbers[start], 10);
        let mut batch = batch.with_stamped_history(origin(start).start(), Some(Stamp(stamp)));
        batch.set_key(OnceKey::from_bits(key), None);
        batch.set_position(two_starts(numbers));
        Arc::new(batch)
    };
    let join = Some(mailbox.begin_join(&topic(0), Position::default()));
    let hole = mailbox.begin_fill(&topic(0), two_starts([0, 0]), join).unwrap();
    mailbox.push_kept(&value(0, [1, 0], 1, 1), &|| false, NOW);
    mailbox.push_kept(&value(0, [2, 0], 3, 2), &|| false, NOW);
    let (found, position) = (value(1, [0, 1], 2, 2), two_starts([0, 1]));
    let (keys, batches) = (found.key_use().into_iter().collect(), vec![found]);
    let fill = Fill { batches, beyond: position.clone(), position, keys, ..Fill::default() };
    mailbox.fill(&topic(0), &hole, fill);
    assert_eq!(take_positions(&mailbox), [two_starts([1, 0]), two_starts([2, 0])]);
}

#[test]
fn topic_that_has_waited_longest_reads_first() {
    let mailbox = Mailbox::new(1, SessionId([1; 16]), 100_000);
    (0..3).for_each(|at| _ = mailbox.fall_behind(&topic(at), Position::default()));
    let mut served = Vec::new();
    for number in 1..=6 {
        // Each page has room for one topic, which remains behind.
        let first = mailbox.take_behind().remove(0);
        let at = (0..3).find(|at| topic(*at) == first).unwrap();
        let hole = mailbox.begin_fill(&first, Position::default(), None).unwrap();
        let (batches, reached) = (vec![Arc::new(batch(at, 0, number, 10))], hole.after.clone());
        mailbox.fill(&first, &hole, Fill { batches, reached, ..Fill::default() });
        served.push(at);
    }
    assert_eq!(served[..3], served[3..]);
    served[..3].sort_unstable();
    assert_eq!(served[..3], [0, 1, 2]);
}
