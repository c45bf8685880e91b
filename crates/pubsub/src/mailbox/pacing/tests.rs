use proptest::prelude::*;
use waxwing_base::types::{ClusterName, Incarnation, Namespace, NodeName, SessionId, TopicHasher};

use self::Seen::{Gap as G, Message as M};
use super::*;
use crate::Origin;
use crate::batch::Head;
use crate::history::Position;
use crate::messages::MessagesBuilder;

/// This topic keeps more than its latest message. Those with lower numbers keep only that.
const CHAT: usize = 3;
const FULL: SlowLine = SlowLine { room: 0, is_late: false };
const ONE: SlowLine = SlowLine { room: 1, is_late: false };
const FREE: SlowLine = SlowLine { room: usize::MAX, is_late: false };
const LATE: SlowLine = SlowLine { room: 0, is_late: true };

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Seen {
    /// A topic, and the number of its message.
    Message(usize, u64),
    /// A topic, and how many messages are missing.
    Gap(usize, u64),
}

struct Viewer {
    mailbox: Mailbox,
    now: Time,
    last_number: u64,
}

fn topic(at: usize) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::default(), &at.to_string(), 100).unwrap()
}

impl Viewer {
    fn new(limit: usize) -> Self {
        let mailbox = Mailbox::new(1, SessionId([1; 16]), limit);
        Self { mailbox, now: Time::NODE_START, last_number: 0 }
    }

    fn publish(&mut self, at: usize, count: u32) {
        let origin = Arc::new(Origin::new(&NodeName::parse("a").unwrap(), Incarnation(1)));
        let mut messages = MessagesBuilder::default();
        (0..count).for_each(|_| messages.push(b"{}", "", []));
        let first = self.last_number + 1;
        self.last_number += u64::from(count);
        let head = Head { topic: topic(at), first, count, time_ms: 0, exclude: None, ticket: 0 };
        let start = origin.start();
        let batch = Batch::local(head, messages.finish(), origin).with_history(start);
        batch.set_position(Position::default());
        self.mailbox.push_kept(&Arc::new(batch), &|| at != CHAT, self.now);
    }

    fn publish_each(&mut self, topics: &[usize]) {
        topics.iter().for_each(|at| self.publish(*at, 1));
    }

    /// Reports the line after this time, and takes all entries.
    fn after(&mut self, ms: u64, line: SlowLine) -> Vec<Seen> {
        self.now = self.now + Duration::from_millis(ms);
        self.mailbox.pace(line, self.now);
        self.take()
    }

    fn take(&self) -> Vec<Seen> {
        let at = |topic: &Topic| topic.as_str().unwrap().parse().unwrap();
        let mut seen = Vec::new();
        self.mailbox.take_entries(usize::MAX, &mut |entry| match entry {
            MailboxEntry::Gap(gap) => {
                seen.push(Seen::Gap(at(&gap.topics[0]), gap.missing.unwrap_or_default()));
            }
            MailboxEntry::Batch(batch) => {
                let numbers = (batch.head().first..).take(batch.count() as usize);
                seen.extend(numbers.map(|number| Seen::Message(at(batch.topic()), number)));
            }
            _ => {}
        });
        seen
    }
}

#[test]
fn short_lag_skips_nothing() {
    let mut viewer = Viewer::new(100_000);
    viewer.after(0, FULL);
    viewer.publish_each(&[0, 1, 0]);
    assert_eq!(viewer.after(1_400, FULL), []);
    assert_eq!(viewer.after(0, FREE), [M(0, 1), M(1, 2), M(0, 3)]);
}

#[test]
fn skipping_has_gaps_at_both_ends() {
    let mut viewer = Viewer::new(100_000);
    viewer.after(0, FULL);
    viewer.publish_each(&[0, 0, 1]);
    assert_eq!(viewer.after(1_500, FREE), [G(0, 1), M(0, 2), M(1, 3)]);
    for last in [6, 9] {
        viewer.after(0, FULL);
        viewer.publish(0, 3);
        assert_eq!(viewer.after(100, FREE), [M(0, last)]);
    }
    assert_eq!(viewer.after(4_800, FREE), []);
    assert_eq!(viewer.after(100, FREE), [G(0, 4)]);
    assert_eq!(viewer.mailbox.report().dropped, 5);
}

#[test]
fn topics_take_turns() {
    let mut viewer = Viewer::new(100_000);
    viewer.after(0, LATE);
    let mut served = Vec::new();
    for _ in 0..6 {
        viewer.publish_each(&[0, 1, 2]);
        served.extend(viewer.after(10, ONE).into_iter().filter_map(|seen| match seen {
            M(at, _) => Some(at),
            G(..) => None,
        }));
    }
    assert_eq!(served, [0, 1, 2, 0, 1, 2]);
}

#[test]
fn other_topics_overtake_only_skipping_ones() {
    let mut viewer = Viewer::new(100_000);
    viewer.after(0, FULL);
    viewer.publish_each(&[0, CHAT]);
    assert_eq!(viewer.take(), [M(0, 1), M(CHAT, 2)]);
    viewer.after(0, LATE);
    viewer.publish_each(&[0, CHAT, CHAT]);
    assert_eq!(viewer.take(), [M(CHAT, 4), M(CHAT, 5)]);
}

#[test]
fn gap_follows_the_waiting_value() {
    let mut viewer = Viewer::new(100_000);
    viewer.after(0, LATE);
    let gap = Gap { topics: vec![topic(1)], ..Gap::possible(None, GapReason::Link) };
    viewer.mailbox.push_gap(gap.clone());
    viewer.publish_each(&[0, 1]);
    viewer.mailbox.push_gap(gap);
    assert_eq!(viewer.take(), [G(1, 0), M(1, 2), G(1, 0)]);
}

#[test]
fn left_topic_delivers_no_value() {
    for line in [FULL, LATE] {
        let mut viewer = Viewer::new(100_000);
        viewer.after(0, line);
        viewer.publish_each(&[0, 0, 1]);
        viewer.mailbox.forget_behind(&topic(0));
        assert_eq!(viewer.after(0, FREE), [M(1, 3)]);
    }
}

#[test]
fn flood_skips_at_once() {
    let mut viewer = Viewer::new(1_000);
    viewer.after(0, FULL);
    viewer.publish_each(&[0; 100]);
    assert_eq!(viewer.after(0, FREE), [G(0, 99), M(0, 100)]);
}

#[test]
fn render_waits_for_the_line() {
    let mut viewer = Viewer::new(100_000);
    viewer.after(0, SlowLine { room: 15, is_late: false });
    let render = || viewer.mailbox.push_render(Bytes::from_static(&[0; 10]));
    assert_eq!([render(), render()], [true, false]);
    assert!(viewer.mailbox.has_room(), "the node must still read the page's pongs");
    viewer.mailbox.end_pacing();
    assert!(viewer.mailbox.has_room_for_render());
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Publish(usize, u32),
    Pace(u64, SlowLine),
    End,
}

fn step() -> impl Strategy<Value = Step> {
    let line = (0_usize..1_500, prop::bool::weighted(0.1))
        .prop_map(|(room, is_late)| SlowLine { room: room.saturating_sub(500), is_late });
    prop_oneof![
        20 => (0..=CHAT, 1_u32..3).prop_map(|(at, count)| Step::Publish(at, count)),
        10 => (0_u64..3_000, line).prop_map(|(ms, line)| Step::Pace(ms, line)),
        1 => Just(Step::End),
    ]
}

proptest! {
    #[test]
    fn each_value_arrives_or_is_counted(steps in prop::collection::vec(step(), 0..80)) {
        let mut viewer = Viewer::new(1 << 20);
        let (mut seen, mut published) = (Vec::new(), [const { Vec::new() }; CHAT + 1]);
        for step in steps.into_iter().chain([Step::End]) {
            match step {
                Step::Publish(at, count) => {
                    published[at].extend((viewer.last_number + 1..).take(count as usize));
                    viewer.publish(at, count);
                }
                Step::Pace(ms, line) => seen.extend(viewer.after(ms, line)),
                Step::End => viewer.mailbox.end_pacing(),
            }
        }
        seen.extend(viewer.take());
        for (topic, published) in published.iter().enumerate() {
            let (mut received, mut missing) = (Vec::new(), None);
            for seen in &seen {
                match *seen {
                    M(at, number) if at == topic => {
                        let is_next = published[received.len()] == number;
                        prop_assert!(is_next || missing.is_some(), "a skip lacks its gap");
                        received.push(number);
                    }
                    G(at, more) if at == topic => *missing.get_or_insert(0) += more as usize,
                    _ => {}
                }
            }
            prop_assert!(received.is_sorted() && received.last() == published.last());
            prop_assert_eq!(received.len() + missing.unwrap_or_default(), published.len());
            prop_assert!(topic != CHAT || missing.is_none());
        }
        prop_assert_eq!(viewer.mailbox.report().bytes, 0);
    }
}
