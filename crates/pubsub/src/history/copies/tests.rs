//! Copies one log to three nodes, while requests and answers get lost, arrive late, and nodes
//! restart. At each moment, the log's own node could die. The copy that counts must then have
//! everything that was confirmed.

use bytes::Bytes;
use proptest::prelude::*;
use waxwing_base::history_rules::Keep;
use waxwing_base::types::{
    ClusterName, Incarnation, Namespace, NodeName, Replica, Topic, TopicHasher,
};

use super::*;
use crate::batch::Head;
use crate::history::log::tests as logs;
use crate::history::{Position, SecondCopy, Since};
use crate::{Batch, Messages, Origin};

fn name(name: &str) -> NodeName {
    NodeName::parse(name).unwrap()
}

/// The node whose log is copied.
fn origin() -> Arc<Origin> {
    Arc::new(Origin::new(&name("a"), Incarnation(7)))
}

fn start() -> Start {
    origin().start()
}

fn topic() -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::default(), "room", 100).unwrap()
}

fn publish(log: &mut Log, number: u64) {
    let head =
        Head { topic: topic(), first: number, count: 1, time_ms: 1, exclude: None, ticket: 0 };
    let messages = Messages::single(Bytes::from_static(b"x"));
    let batch = Batch::local(head, messages, origin()).with_history(start());
    log.append(&batch, None, Keep::DEFAULT, Time::ZERO);
}

fn numbers(log: &Log) -> Vec<u64> {
    let read = log.read(&topic(), &Since::Position(Position::default()), usize::MAX);
    read.batches.iter().map(|batch| batch.last()).collect()
}

fn append(
    copies: &mut Copies,
    sender: Sender,
    after: u64,
    items: Items,
    generation: Option<u64>,
) -> Result<u64, AppendError> {
    let part = Part { after, items, generation, ended_at: None };
    copies.append(start(), &origin().name, sender, part, &HistoryRules::default())
}

fn counting(generation: u64, keeper: &str) -> CountingCopy {
    CountingCopy { generation, keeper: keeper.into(), node: origin().name.clone() }
}

#[derive(Debug)]
struct Peer {
    member: Replica,
    copies: Copies,
    is_ready: bool,
}

#[derive(Debug)]
enum Request {
    Append(Part),
    Count(CountingCopy),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Answered,
    AnswerLost,
    /// The request arrives when the sender has given up.
    Late,
}

#[derive(Debug, Clone, Copy)]
enum Event {
    Publish,
    Step(Fate),
    /// A node receives the call about the copy that counts.
    Hear(usize),
    /// A late request arrives.
    Arrive,
    Restart(usize),
    /// The node gets no new copies, or gets them again.
    Drain(usize),
    /// The node believes that the start has ended, or that it has not.
    Suspect(usize, bool),
    /// The first node sends its copy to the second one.
    SendCopy(usize, usize),
}

#[derive(Debug)]
struct Cluster {
    log: Log,
    plan: CopyPlan,
    peers: Vec<Peer>,
    late: Vec<(Replica, Request)>,
    /// The copy that counts, and the nodes that know it.
    known: Option<(CountingCopy, BTreeSet<Replica>)>,
    /// Messages up to this number were confirmed, the last ones with this generation.
    confirmed: (u64, u64),
}

impl Cluster {
    fn new() -> Self {
        let peer = |called: &str| Peer {
            member: Replica { name: name(called), incarnation: Incarnation(1) },
            copies: Copies::default(),
            is_ready: true,
        };
        Self {
            log: Log::new(start()),
            plan: CopyPlan::new(0),
            peers: ["b", "c", "d"].map(peer).into(),
            late: Vec::new(),
            known: None,
            confirmed: (0, 0),
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Publish => {
                let number = self.log.upto() + 1;
                publish(&mut self.log, number);
            }
            Event::Step(fate) => self.step(fate),
            Event::Hear(peer) => self.hear(peer),
            Event::Arrive => {
                if let Some((member, request)) = self.late.pop() {
                    self.deliver(&member, request);
                }
            }
            Event::Restart(peer) => {
                let peer = &mut self.peers[peer];
                peer.member.incarnation.0 += 1;
                peer.copies = Copies::default();
            }
            Event::Drain(peer) => self.peers[peer].is_ready ^= true,
            Event::Suspect(peer, is_over) => {
                let ended = if is_over { BTreeSet::from([start()]) } else { BTreeSet::new() };
                self.peers[peer].copies.set_ended(&ended, Time::ZERO, || 1);
            }
            Event::SendCopy(from, to) if from != to => self.send_copy(from, to),
            Event::SendCopy(..) => {}
        }
    }

    /// What `Router::copy_own_log` does.
    fn step(&mut self, fate: Fate) {
        let live: BTreeSet<Replica> = self.peers.iter().map(|peer| peer.member.clone()).collect();
        let keeper = self.peers.iter().find(|peer| peer.is_ready).map(|peer| peer.member.clone());
        self.plan.choose(keeper.as_ref(), &|member| live.contains(member));
        let known = self.known.as_ref().filter(|(_, heard)| live.is_subset(heard));
        let known = known.map(|(copy, _)| copy.generation);
        let step = self.plan.next(self.log.upto(), &|generation| known == Some(generation));
        if let SecondCopy::Upto(upto) = self.plan.second_copy() {
            let generation = self.known.as_ref().unwrap().0.generation;
            self.confirmed = (self.confirmed.0.max(upto), generation);
        }
        let Some(KeeperCall { keeper, generation, action }) = step.or_else(|| self.plan.check())
        else {
            return;
        };
        let copy = counting(generation, keeper.name.as_str());
        let request = match action {
            Action::Ask => {
                let peer = self.peers.iter().find(|peer| peer.member == keeper).unwrap();
                match fate {
                    Fate::Answered => self.plan.asked(generation, peer.copies.upto(start())),
                    Fate::AnswerLost | Fate::Late => self.plan.failed(generation),
                }
                return;
            }
            // Each part has one item.
            Action::Send => match self.plan.part(generation, &self.log, 1, Time::ZERO) {
                Some(part) => Request::Append(part),
                None => return,
            },
            Action::Name => Request::Count(copy.clone()),
        };
        if fate == Fate::Late {
            self.late.push((keeper, request));
            self.plan.failed(generation);
            return;
        }
        match self.deliver(&keeper, request).filter(|_| fate == Fate::Answered) {
            Some(upto) if action == Action::Send => self.plan.sent(generation, upto),
            Some(_) => {
                self.known = Some((copy, BTreeSet::from([keeper])));
                self.plan.named(generation);
            }
            None => self.plan.failed(generation),
        }
    }

    /// A node that has restarted meanwhile gets nothing. `None` is a refusal.
    fn deliver(&mut self, to: &Replica, request: Request) -> Option<u64> {
        let copies = &mut self.peers.iter_mut().find(|peer| peer.member == *to)?.copies;
        match request {
            Request::Append(Part { after, items, generation, .. }) => {
                append(copies, Sender::Origin, after, items, generation).ok()
            }
            Request::Count(copy) => copies.set_counting(start(), &copy, true).then_some(0),
        }
    }

    fn hear(&mut self, peer: usize) {
        let Peer { member, copies, .. } = &mut self.peers[peer];
        if let Some((copy, heard)) = &mut self.known {
            let is_here = *copy.keeper == *member.name.as_str();
            if copies.set_counting(start(), copy, is_here) {
                heard.insert(member.clone());
            }
        }
    }

    fn send_copy(&mut self, from: usize, to: usize) {
        let copies = &self.peers[from].copies;
        let Some(held) = copies.held().find(|held| held.is_closed) else { return };
        let items = copies.log(start()).unwrap().0.after(0, usize::MAX);
        let end = Items { items: Vec::new(), ..items.clone() };
        let to = &mut self.peers[to].copies;
        append(to, Sender::Holder, 0, items, None).unwrap();
        append(to, Sender::Holder, end.upto, end, Some(held.generation)).unwrap();
    }

    fn check(&mut self) {
        let heard = |peer: &Peer| peer.copies.heard().map(|(_, _, heard)| heard).max();
        let heard = self.peers.iter().filter_map(heard).max().unwrap_or_default();
        let (confirmed, generation) = self.confirmed;
        if heard < generation {
            // All nodes that knew the generation have restarted.
            return;
        }
        for peer in &self.peers {
            let held = peer.copies.held().find(|held| held.generation == heard);
            if held.is_some() {
                let has = numbers(peer.copies.log(start()).unwrap().0);
                assert!(
                    (1..=confirmed).all(|number| has.contains(&number)),
                    "{} has {has:?} of {confirmed}",
                    peer.member
                );
            }
        }
        let Some(keeper) = self.plan.keeper() else { return };
        if let Some(keeper) = self.peers.iter().find(|peer| peer.member == *keeper) {
            let held = keeper.copies.held().next().expect("the keeper has the copy");
            assert_eq!(held.generation, heard, "another copy would count");
        }
    }
}

fn event() -> impl Strategy<Value = Event> {
    let fate = prop_oneof![
        8 => Just(Fate::Answered),
        1 => Just(Fate::AnswerLost),
        1 => Just(Fate::Late),
    ];
    prop_oneof![
        6 => Just(Event::Publish),
        20 => fate.prop_map(Event::Step),
        10 => (0..3_usize).prop_map(Event::Hear),
        1 => Just(Event::Arrive),
        1 => (0..3_usize).prop_map(Event::Restart),
        1 => (0..3_usize).prop_map(Event::Drain),
        2 => (0..3_usize, any::<bool>()).prop_map(|(peer, is_over)| Event::Suspect(peer, is_over)),
        2 => (0..3_usize, 0..3_usize).prop_map(|(from, to)| Event::SendCopy(from, to)),
    ]
}

proptest! {
    #[test]
    fn copy_that_counts_has_everything_confirmed(events in prop::collection::vec(event(), 1..150)) {
        let mut cluster = Cluster::new();
        for event in events {
            cluster.handle(event);
            cluster.check();
        }
    }
}

/// Without faults, each publish is confirmed after a few steps, also while the keeper changes.
#[test]
fn publishes_are_confirmed_while_the_keeper_changes() {
    let mut cluster = Cluster::new();
    for number in 1..=40 {
        cluster.handle(Event::Publish);
        if number % 10 == 0 {
            cluster.handle(Event::Drain(0));
        }
        for _ in 0..12 {
            cluster.handle(Event::Step(Fate::Answered));
            (0..3).for_each(|peer| cluster.handle(Event::Hear(peer)));
            cluster.check();
        }
        assert_eq!(cluster.confirmed.0, number);
    }
    let keepers = cluster.peers.iter().filter(|peer| peer.copies.held().next().is_some());
    assert_eq!(keepers.count(), 1, "former keepers have dropped their copies");
}

fn deletion(message: Option<u64>) -> Deletion {
    Deletion {
        namespace: Namespace::default(),
        topic: Some(topic()),
        message: message.map(|number| (start(), number)),
        user: None,
        key: None,
    }
}

/// The other holder made the parts before it received the deletion.
#[test]
fn late_copy_lacks_deleted_messages() {
    let mut log = Log::new(start());
    (1..=3).for_each(|number| publish(&mut log, number));
    for (ended_ms, message, left) in [
        (0, Some(2), vec![1, 3]),
        (0, None, vec![]),
        // The log has the deletion, and later messages.
        (2, None, vec![1, 2, 3]),
    ] {
        let mut copies = Copies::default();
        copies.delete(&deletion(message), Time::from_millis(1));
        hold(&mut copies, &log, Time::from_millis(ended_ms), Time::from_millis(3));
        assert_eq!(numbers(copies.log(start()).unwrap().0), left);
    }
}

/// The log's next message names the deleted one as the one before it.
#[test]
fn deletion_in_a_copy_evicts_nothing_later() {
    let (mut log, mut copies) = (Log::new(start()), Copies::default());
    (1..=2).for_each(|number| publish(&mut log, number));
    hold(&mut copies, &log, Time::ZERO, Time::ZERO);
    copies.delete(&deletion(Some(2)), Time::ZERO);
    publish(&mut log, 3);
    append(&mut copies, Sender::Origin, 2, log.after(2, usize::MAX), Some(2)).unwrap();
    assert_eq!(numbers(copies.log(start()).unwrap().0), [1, 3]);
}

#[test]
fn ended_copy_loses_deleted_and_old_messages() {
    let (mut log, mut copies) = (Log::new(start()), Copies::default());
    (1..=3).for_each(|number| publish(&mut log, number));
    let items = log.after(0, usize::MAX);
    append(&mut copies, Sender::Holder, 0, items, None).unwrap();
    let end = Items { items: Vec::new(), ..log.after(3, 1) };
    append(&mut copies, Sender::Holder, 3, end, Some(4)).unwrap();
    copies.delete(&deletion(Some(2)), Time::ZERO);
    assert_eq!(numbers(copies.log(start()).unwrap().0), [1, 2, 3], "its node deletes for itself");
    let ended = BTreeSet::from([start()]);
    copies.set_ended(&ended, Time::ZERO, || 7);
    let ended_since = |ms| copies.ended_since(Time::from_millis(ms)).count();
    assert_eq!([0, 1].map(ended_since), [1, 0]);
    for _ in 0..2 {
        copies.delete(&deletion(Some(2)), Time::ZERO);
        let (log, deletions) = copies.log(start()).unwrap();
        assert_eq!((numbers(log), deletions), (vec![1, 3], 1));
    }

    let age = Keep::DEFAULT.age;
    let mut is_old_after = |time: Duration| {
        while copies.expire(age, Time::ZERO + time, &|_| false) {}
        copies.readable(&ended).next().map(|(.., is_old)| is_old)
    };
    assert_eq!(is_old_after(age), Some(false));
    assert_eq!(is_old_after(age + OMITTED_AFTER), Some(true));
    // This node has no rule for the topic, so it keeps messages for as long as any rule can.
    assert_eq!(is_old_after(Keep::MAX.age + age), None);
    assert_eq!(copies.forgotten().map(|end| end.number), Some(7));
}

/// Receives the log from another holder, and notices that its start has ended.
fn hold(copies: &mut Copies, log: &Log, ended: Time, now: Time) {
    let items = log.after(0, usize::MAX);
    let end = Items { items: Vec::new(), ..items.clone() };
    let rules = logs::rules_for_all(logs::LATEST);
    for (after, items, generation) in [(0, items, None), (log.upto(), end, Some(1))] {
        let part = Part { after, items, generation, ended_at: Some(ended) };
        copies.append(log.start(), &origin().name, Sender::Holder, part, &rules).unwrap();
    }
    let all = copies.heard().map(|(start, ..)| start).collect();
    copies.set_ended(&all, now, || 7);
}

#[test]
fn new_holder_knows_how_old_a_start_is() {
    let (mut copies, now) = (Copies::default(), Time::ZERO + Keep::MAX.age);
    let log = logs::log_of_values(7, &[topic()], 1);
    hold(&mut copies, &log, Time::ZERO, now);
    copies.expire(Keep::DEFAULT.age, now, &|_| false);
    let ended = BTreeSet::from([start()]);
    let held = copies.readable(&ended).map(|(log, _, is_old)| (is_old, numbers(log)));
    assert_eq!(held.collect::<Vec<_>>(), [(true, vec![1])]);

    let deleted = copies.delete(&deletion(None), now);
    assert!(deleted.iter().map(|(start, count)| (*start, count.get())).eq([(start(), 1)]));
    copies.expire(Keep::DEFAULT.age, now, &|_| false);
    assert_eq!(copies.heard().count(), 0);
    assert_eq!(copies.forgotten(), None, "clients that left a moment ago have missed nothing");
}

#[test]
fn outdated_restore_leaves_start_missing() {
    for (generation, is_missing) in [(1, true), (2, false)] {
        let (mut copies, noticed) = (Copies::default(), End { number: 7, at: Time::ZERO });
        copies.set_missing(start(), &origin().name, 2, Time::ZERO, noticed);
        copies.set_found(start(), generation);
        assert_eq!(copies.is_missing(start()), is_missing, "{generation:?}");
    }
}

#[test]
fn outdated_spare_copy_leaves_start_missing() {
    let (mut copies, noticed) = (Copies::default(), End { number: 7, at: Time::ZERO });
    copies.set_missing(start(), &origin().name, 2, Time::ZERO, noticed);
    for (generation, is_missing) in [(1, true), (2, false)] {
        let part = Part { generation: Some(generation), ..Part::default() };
        let rules = HistoryRules::default();
        copies.append(start(), &origin().name, Sender::Holder, part, &rules).unwrap();
        assert_eq!(copies.is_missing(start()), is_missing, "{generation}");
    }
}

#[test]
fn missing_start_stays_while_its_node_may_return() {
    let (mut copies, later) = (Copies::default(), Time::ZERO + Keep::MAX.age);
    copies.set_missing(start(), &origin().name, 1, Time::ZERO, End { number: 7, at: Time::ZERO });
    for may_return in [true, false] {
        copies.expire(Keep::DEFAULT.age, later, &|_| may_return);
        assert_eq!(copies.is_missing(start()), may_return);
    }
}
