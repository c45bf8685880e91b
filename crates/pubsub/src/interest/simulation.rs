//! Simulation of a node's interest and a peer's copy of it, over links that break. The peer must
//! know each confirmed topic until its last subscription ends. The test must find injected bugs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use proptest::prelude::{Just, Strategy, prop, prop_oneof, proptest};
use proptest::strategy::ValueTree;
use proptest::test_runner::{Config, RngAlgorithm, TestCaseError, TestRng, TestRunner};

use super::{Change, LocalInterest, PeerInterest, Snapshot, SnapshotPart, Subject};

/// Number of changes in one frame.
const FRAME: usize = 3;

/// Injected bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Bug {
    None,
    /// Parts of a snapshot take effect as they arrive.
    SnapshotByChunks,
    /// The end of a topic also ends the interest in the other topic with the same hash.
    CountedByTopic,
    /// The peer forgets the interest when the link goes down.
    ForgottenAtDown,
}

#[derive(Debug, Clone)]
enum Op {
    Subscribe(u8),
    Unsubscribe(u8),
    Counts,
    Send,
    Arrive,
    Cut,
}

fn ops() -> impl Strategy<Value = Vec<Op>> {
    let op = prop_oneof![
        5 => (0u8..24).prop_map(Op::Subscribe),
        2 => (0u8..24).prop_map(Op::Unsubscribe),
        1 => Just(Op::Counts),
        4 => Just(Op::Send),
        4 => Just(Op::Arrive),
        1 => Just(Op::Cut),
    ];
    prop::collection::vec(op, 1..200)
}

enum Frame {
    Part(SnapshotPart),
    Changes { from: u64, changes: Vec<Change> },
}

/// Two topics share each hash. A snapshot reads each hash in another step.
fn hash(topic: u8) -> u64 {
    u64::from(topic / 2).rotate_right(6)
}

#[derive(Default)]
struct Simulation {
    subscriptions: BTreeMap<u8, u32>,
    local: LocalInterest,
    peer: PeerInterest,
    wire: VecDeque<Frame>,
    /// The snapshot that this link is sending.
    snapshot: Option<Snapshot>,
    /// Version up to which this link has sent the interest.
    sent: Option<u64>,
    /// Version that announced the first subscription of each topic.
    since: BTreeMap<u8, u64>,
    confirmed: BTreeSet<u8>,
}

impl Simulation {
    fn act(&mut self, op: &Op, bug: Bug) {
        match *op {
            Op::Subscribe(topic) => {
                let count = self.subscriptions.entry(topic).or_default();
                *count += 1;
                let first = *count == 1;
                if bug != Bug::CountedByTopic || (first && self.others(topic) == 0) {
                    self.local.add(Subject::Topic(hash(topic)));
                }
                if first {
                    self.since.insert(topic, self.local.version());
                }
            }
            Op::Unsubscribe(topic) => {
                let Some(count) = self.subscriptions.get_mut(&topic).filter(|count| **count > 0)
                else {
                    return;
                };
                *count -= 1;
                let last = *count == 0;
                if last {
                    self.confirmed.remove(&topic);
                }
                if bug != Bug::CountedByTopic || last {
                    self.local.remove(Subject::Topic(hash(topic)));
                }
            }
            Op::Counts => {
                self.local.announce_counts(2);
            }
            Op::Send => self.send(),
            Op::Arrive => self.arrive(bug),
            Op::Cut => {
                self.wire.clear();
                self.snapshot = None;
                self.sent = None;
                if bug == Bug::ForgottenAtDown {
                    self.peer = PeerInterest::default();
                }
            }
        }
    }

    /// Subscriptions to the other topic of the same hash.
    fn others(&self, topic: u8) -> u32 {
        self.subscriptions.get(&(topic ^ 1)).copied().unwrap_or(0)
    }

    fn send(&mut self) {
        let from = *self.sent.get_or_insert_with(|| {
            let snapshot = self.snapshot.insert(self.local.snapshot());
            snapshot.version()
        });
        if let Some(snapshot) = &mut self.snapshot {
            let part = self.local.next_part(snapshot, FRAME).expect("the log is long enough");
            if part.last.is_some() {
                self.snapshot = None;
            }
            self.wire.push_back(Frame::Part(part));
            return;
        }
        let changes = self.local.changes_since(from, FRAME).expect("the log is long enough");
        if !changes.is_empty() {
            self.sent = Some(from + changes.len() as u64);
            self.wire.push_back(Frame::Changes { from, changes });
        }
    }

    fn arrive(&mut self, bug: Bug) {
        match self.wire.pop_front() {
            None => return,
            Some(Frame::Part(SnapshotPart { version, first, changes, .. }))
                if bug == Bug::SnapshotByChunks =>
            {
                if first {
                    self.peer.current = self.peer.current.next(version);
                    self.peer.complete = true;
                }
                changes.iter().for_each(|change| self.peer.current.apply(change));
            }
            Some(Frame::Part(SnapshotPart { version, first, last, changes })) => {
                let applied = self.peer.snapshot_part(version, first, last, &changes);
                assert_eq!(applied, Ok(last.is_some()));
            }
            // Changes that the peer has applied already are skipped.
            Some(Frame::Changes { from, changes }) => {
                let applied = self.peer.changes(from, &changes);
                assert!(bug != Bug::None || applied.is_ok(), "{applied:?}");
            }
        }
        let Some(version) = self.peer.version() else { return };
        let held = self.subscriptions.iter().filter(|(_, count)| **count > 0);
        let now = held.filter(|(topic, _)| self.since[*topic] <= version).map(|(topic, _)| *topic);
        self.confirmed.extend(now);
    }

    /// A publish must reach every confirmed topic.
    fn check(&self) -> Result<(), String> {
        for topic in &self.confirmed {
            if self.peer.current.topic(hash(*topic)) == 0 {
                return Err(format!("topic {topic} is confirmed, but the peer does not send it"));
            }
        }
        Ok(())
    }
}

fn run(ops: &[Op], bug: Bug) -> Result<(), String> {
    let mut simulation = Simulation::default();
    for op in ops {
        simulation.act(op, bug);
        simulation.check()?;
    }
    Ok(())
}

proptest! {
    #[test]
    fn confirmed_topics_survive_broken_links(ops in ops()) {
        run(&ops, Bug::None).map_err(TestCaseError::fail)?;
    }
}

#[test]
fn simulation_finds_injected_bugs() {
    const SEEDS: u64 = 200;
    for bug in [Bug::SnapshotByChunks, Bug::CountedByTopic, Bug::ForgottenAtDown] {
        let found = (0..SEEDS).find(|seed| {
            let mut bytes = [0; 32];
            bytes[..8].copy_from_slice(&seed.to_be_bytes());
            let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &bytes);
            let mut runner = TestRunner::new_with_rng(Config::default(), rng);
            let ops = ops().new_tree(&mut runner).unwrap().current();
            assert_eq!(run(&ops, Bug::None), Ok(()), "seed {seed} without a bug");
            run(&ops, bug).is_err()
        });
        assert!(found.is_some(), "{bug:?} was not found in {SEEDS} seeds");
    }
}
