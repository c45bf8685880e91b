//! Subscribers of one node, while others publish, lose messages, fall silent and restart.
//!
//! The model does what the registry and the router do with `Progress`. All logs and copies are
//! complete.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::history::log::tests::{batch, origin, rules_for_all, topic};

const TOPICS: usize = 3;
const NODES: usize = 2;

#[derive(Debug, Clone, Copy)]
enum Op {
    /// A link can lose the message. Then the receiver gets a gap in its place.
    Publish {
        node: usize,
        topic: usize,
        is_lost: bool,
    },
    /// Publishes on topics without history.
    Skip {
        node: usize,
    },
    Deliver {
        node: usize,
        items: usize,
    },
    /// Requests a marker from all live nodes.
    Sync,
    /// A node has confirmed a subscription late.
    Doubt {
        node: usize,
    },
    /// Requests the unread ends from the logs.
    AskForEnds,
    /// Takes the answers.
    ReadEnds,
    CatchUp {
        topic: usize,
    },
    /// The others take the node for dead.
    Silence {
        node: usize,
    },
    Return {
        node: usize,
    },
    Restart {
        node: usize,
    },
    Forget,
}

fn op() -> impl Strategy<Value = Op> {
    let (node, topic) = (0..NODES, 0..TOPICS);
    prop_oneof![
        12 => (node.clone(), topic.clone(), prop::bool::weighted(0.2))
            .prop_map(|(node, topic, is_lost)| Op::Publish { node, topic, is_lost }),
        2 => node.clone().prop_map(|node| Op::Skip { node }),
        8 => (node.clone(), 1_usize..6).prop_map(|(node, items)| Op::Deliver { node, items }),
        4 => Just(Op::Sync),
        1 => node.clone().prop_map(|node| Op::Doubt { node }),
        4 => Just(Op::AskForEnds),
        4 => Just(Op::ReadEnds),
        4 => topic.prop_map(|topic| Op::CatchUp { topic }),
        1 => node.clone().prop_map(|node| Op::Silence { node }),
        2 => node.clone().prop_map(|node| Op::Return { node }),
        1 => node.prop_map(|node| Op::Restart { node }),
        1 => Just(Op::Forget),
    ]
}

#[derive(Debug, Clone, Copy)]
enum Item {
    Batch { start: Start, topic: usize, number: u64 },
    Gap,
    Marker { start: Start, next: u64, ticket: u64 },
}

#[derive(Debug)]
struct Node {
    name: Arc<str>,
    start: Start,
    next: u64,
    link: VecDeque<Item>,
    is_live: bool,
}

/// The answer of a log: the newest number of each topic, and where the log ends.
type End = (UnreadEnd, Vec<(usize, u64)>, u64);

#[derive(Debug)]
struct Model {
    progress: Progress,
    topics: Vec<Topic>,
    nodes: Vec<Node>,
    /// Topics and numbers of each start.
    logs: BTreeMap<Start, Vec<(usize, u64)>>,
    starts: u64,
    /// What the subscribers of each topic have.
    got: Vec<BTreeSet<(Start, u64)>>,
    /// What they had when they fell behind.
    behind: Vec<Option<Position>>,
    ends: Vec<End>,
    ticket: u64,
    /// What was published before the last request for markers.
    before_sync: Vec<(usize, Start, u64)>,
    has_forgotten: bool,
}

impl Model {
    fn new() -> Self {
        let names = ["room:1", "room:2", "room:3"];
        let mut model = Self {
            progress: Progress::default(),
            topics: names.map(|name| topic("default", name)).into(),
            nodes: Vec::new(),
            logs: BTreeMap::new(),
            starts: 0,
            got: vec![BTreeSet::new(); TOPICS],
            behind: vec![None; TOPICS],
            ends: Vec::new(),
            ticket: 0,
            before_sync: Vec::new(),
            has_forgotten: false,
        };
        for name in ["b", "c"] {
            let name = Arc::from(name);
            let (start, link) = (model.new_start(&name), VecDeque::new());
            model.nodes.push(Node { name, start, next: 1, link, is_live: true });
        }
        model
    }

    fn new_start(&mut self, name: &Arc<str>) -> Start {
        self.starts += 1;
        let start = origin(self.starts).start();
        self.logs.insert(start, Vec::new());
        self.progress.hear_of(start, name, Time::ZERO);
        start
    }

    fn live(&self) -> BTreeSet<Arc<str>> {
        self.nodes.iter().filter(|node| node.is_live).map(|node| node.name.clone()).collect()
    }

    fn apply(&mut self, op: Op) -> Result<(), TestCaseError> {
        match op {
            Op::Publish { node, topic, is_lost } => {
                let node = &mut self.nodes[node];
                // Nothing is confirmed while the others take the node for dead.
                if node.is_live {
                    let (start, number) = (node.start, node.next);
                    node.next += 1;
                    self.logs.entry(start).or_default().push((topic, number));
                    let batch = Item::Batch { start, topic, number };
                    node.link.push_back(if is_lost { Item::Gap } else { batch });
                }
            }
            Op::Skip { node } => self.nodes[node].next += 2,
            Op::Deliver { node, .. } if !self.nodes[node].is_live => {}
            Op::Deliver { node, items } => {
                let count = items.min(self.nodes[node].link.len());
                let items: Vec<_> = self.nodes[node].link.drain(..count).collect();
                for item in items {
                    self.deliver(node, item)?;
                }
            }
            Op::Sync => {
                self.ticket += 1;
                for Node { start, next, link, .. } in self.nodes.iter_mut().filter(|it| it.is_live)
                {
                    let (start, next, ticket) = (*start, *next, self.ticket);
                    link.push_back(Item::Marker { start, next, ticket });
                }
                let all = self
                    .logs
                    .iter()
                    .flat_map(|(start, log)| log.iter().map(move |it| (*start, it)));
                self.before_sync =
                    all.map(|(start, (topic, number))| (*topic, start, *number)).collect();
            }
            Op::Doubt { node } => self.progress.doubt(&self.nodes[node].name),
            Op::AskForEnds => {
                let ends = self.progress.unread_ends(&self.live());
                self.ends = ends.into_iter().filter_map(|end| self.answer(end)).collect();
            }
            Op::ReadEnds => {
                for (end, topics, upto) in std::mem::take(&mut self.ends) {
                    for (topic, last) in topics {
                        if !self.progress.has(end.start, &self.topics[topic], last) {
                            self.fall_behind(topic);
                            self.progress.skip(end.start, &self.topics[topic], last);
                        }
                    }
                    self.progress.end_is_read(&end, upto, Time::ZERO);
                }
            }
            Op::CatchUp { topic } => self.catch_up(topic)?,
            Op::Silence { node } => self.nodes[node].is_live = false,
            Op::Return { node } => {
                // A subscriber that is behind all the time while a node is forgotten and comes back
                // may get messages again.
                for topic in 0..TOPICS {
                    self.catch_up(topic)?;
                }
                let Node { name, start, is_live, .. } = &mut self.nodes[node];
                *is_live = true;
                self.progress.on_marker(name, Some(*start), 0, 0, Time::ZERO);
            }
            Op::Restart { node } => {
                let start = self.new_start(&self.nodes[node].name.clone());
                let node = &mut self.nodes[node];
                (node.start, node.next, node.is_live) = (start, 1, true);
                node.link.clear();
            }
            Op::Forget => {
                // No subscriber is behind for as long as positions keep the start of a lost node.
                for topic in 0..TOPICS {
                    self.catch_up(topic)?;
                }
                self.has_forgotten = true;
                self.progress.forget_ended(Time::from_millis(1));
            }
        }
        Ok(())
    }

    fn deliver(&mut self, node: usize, item: Item) -> Result<(), TestCaseError> {
        let name = &self.nodes[node].name;
        match item {
            Item::Gap => self.progress.doubt(name),
            Item::Marker { start, next, ticket } => {
                self.progress.on_marker(name, Some(start), next, ticket, Time::ZERO);
            }
            Item::Batch { start, topic, number } => {
                match self.progress.receive(start, name, &self.topics[topic], number, Time::ZERO) {
                    Arrival::Next if self.behind[topic].is_none() => {
                        prop_assert!(self.got[topic].insert((start, number)), "twice");
                    }
                    Arrival::Next | Arrival::Known => {}
                    Arrival::AfterDoubt => {
                        self.fall_behind(topic);
                        self.progress.skip(start, &self.topics[topic], number);
                    }
                }
            }
        }
        Ok(())
    }

    /// The answer of the log or the copy. A node that has restarted doesn't have its former log.
    fn answer(&self, end: UnreadEnd) -> Option<End> {
        let node = self.nodes.iter().find(|node| node.name == end.node)?;
        if end.is_live && node.start != end.start {
            return None;
        }
        let later = self.logs[&end.start].iter().filter(|(_, number)| *number > end.upto);
        let topics: BTreeMap<usize, u64> = later.copied().collect();
        let last = topics.values().copied().max().unwrap_or(end.upto);
        let upto = if end.is_live { node.next - 1 } else { last };
        Some((end, topics.into_iter().collect(), upto))
    }

    fn fall_behind(&mut self, topic: usize) {
        let position = || self.progress.position(&self.topics[topic]);
        self.behind[topic].get_or_insert_with(position);
    }

    fn catch_up(&mut self, topic: usize) -> Result<(), TestCaseError> {
        let Some(behind) = self.behind[topic].take() else { return Ok(()) };
        let now = self.progress.position(&self.topics[topic]);
        let starts: BTreeSet<Start> = now.iter().chain(behind.iter()).map(|it| it.0).collect();
        for start in starts {
            let after = behind.get(start).unwrap_or_default();
            // A start that positions omit is read to its end.
            let upto = now.get(start).unwrap_or(u64::MAX);
            for (_, number) in self.logs[&start].iter().filter(|it| it.0 == topic) {
                if *number > after && *number <= upto {
                    prop_assert!(self.got[topic].insert((start, *number)), "twice");
                }
            }
        }
        Ok(())
    }

    /// The subscribers of a topic have exactly what its position says, or what it was when they
    /// fell behind.
    fn check(&self) -> Result<(), TestCaseError> {
        for (topic, got) in self.got.iter().enumerate() {
            let now = self.progress.position(&self.topics[topic]);
            for (start, upto) in self.behind[topic].as_ref().unwrap_or(&now).iter() {
                let log = self.logs[&start].iter().filter(|it| it.0 == topic && it.1 <= upto);
                let expected: Vec<u64> = log.map(|it| it.1).collect();
                let found: Vec<u64> =
                    got.iter().filter(|it| it.0 == start).map(|it| it.1).collect();
                prop_assert_eq!(found, expected, "{:?} up to {}", start, upto);
            }
        }
        if self.progress.is_settled(self.ticket, &self.live()) {
            for (topic, start, number) in &self.before_sync {
                let position = self.progress.position(&self.topics[*topic]);
                let has = position.get(*start).map_or(self.has_forgotten, |upto| upto >= *number);
                prop_assert!(has, "{:?} {}", start, number);
            }
        }
        Ok(())
    }
}

proptest! {
    #[test]
    fn subscribers_have_all_or_are_behind(ops in prop::collection::vec(op(), 1..120)) {
        let mut model = Model::new();
        for op in ops {
            model.apply(op)?;
            model.check()?;
        }
        // Every doubt ends.
        for _ in 0..3 {
            for node in 0..NODES {
                model.apply(Op::Return { node })?;
            }
            model.apply(Op::Sync)?;
            for node in 0..NODES {
                model.apply(Op::Deliver { node, items: usize::MAX })?;
            }
            model.apply(Op::AskForEnds)?;
            model.apply(Op::ReadEnds)?;
            model.check()?;
        }
        prop_assert!(model.progress.is_settled(model.ticket, &model.live()));
    }
}

/// Its first messages come before its marker. The end of its log must not be looked for.
#[test]
fn node_that_has_just_started_is_not_over() {
    let (mut progress, name, room) = (Progress::default(), "b".into(), topic("default", "room:1"));
    let (old, new) = (origin(1).start(), origin(2).start());
    progress.on_marker(&name, Some(old), 5, 1, Time::ZERO);
    assert_eq!(progress.receive(new, &name, &room, 1, Time::ZERO), Arrival::Next);
    let unread = progress.unread_ends(&[name].into());
    let unread: Vec<_> = unread.iter().map(|end| (end.start, end.is_live)).collect();
    assert_eq!(unread, [(old, false)]);
}

#[test]
fn position_omits_start_by_age_of_its_topic() {
    let mut progress = Progress::default();
    progress.learn(origin(1).start(), &"b".into(), 5, Time::ZERO);
    let age = Duration::from_secs(10);
    let rules = Arc::new(rules_for_all(Keep { age, ..Keep::DEFAULT }));
    let (short, other) = (topic("default", "room:1"), topic("other", "room:1"));
    for (ago, expected) in [(OMITTED_AFTER + age, [1, 1]), (OMITTED_AFTER + 2 * age, [0, 1])] {
        progress.set_ages(rules.clone(), Time::ZERO + ago);
        assert_eq!([&short, &other].map(|topic| progress.position(topic).iter().len()), expected);
    }
}

/// Start 1 has announced the stamp 5.
#[test]
fn value_replaces_only_announced_messages() {
    let (mut progress, first) = (Progress::default(), origin(1));
    progress.hear_of(first.start(), &first.name, Time::ZERO);
    progress.on_stamp(&first.name, Stamp(5));
    for (value, incarnation, stamp, is_replaced) in
        [(9, 1, 5, true), (9, 1, 6, false), (4, 1, 3, true), (4, 1, 4, false), (9, 2, 3, false)]
    {
        let origin = origin(incarnation);
        let message = batch(&origin, &topic("default", "price"), (1, 1), 0, 1)
            .with_stamped_history(origin.start(), Some(Stamp(stamp)));
        let found = progress.replaced_by(Stamp(value)).has(&message);
        assert_eq!(found, is_replaced, "value {value}, start {incarnation}, stamp {stamp}");
    }
}

#[test]
fn longer_log_returns_unused_start_to_positions() {
    let (mut progress, start) = (Progress::default(), origin(1).start());
    let [used, other] = ["used", "other"].map(|name| topic("default", name));
    progress.learn(start, &"a".into(), 5, Time::ZERO);
    let hashes = Some(vec![used.hash64()]);
    progress.set_used(start, UsedTopics { hashes, upto: 5, ..UsedTopics::default() });
    for (found, expected) in [(5, None), (6, Some(5))] {
        progress.find_end(start, found);
        assert_eq!([&used, &other].map(|it| progress.position(it).get(start)), [Some(5), expected]);
    }
}
