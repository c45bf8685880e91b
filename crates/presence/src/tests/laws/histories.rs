//! Generated histories, and observers that receive them.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::{Strategy, prop, prop_oneof};
use waxwing_base::types::{NodeName, Replica, SessionId, Time};

use super::super::super::{Answer, Delta, Diff, MergeError, Owner, Reference, Tracker};
use super::super::{owner, replica, session, topic, track, untrack};

pub(super) const NODES: usize = 3;
const SESSIONS: usize = 3;
const NOW: Time = Time::from_millis(1_000);

#[derive(Debug, Clone)]
pub(super) enum Op {
    Track {
        session: usize,
        key: usize,
        meta: usize,
    },
    Untrack {
        session: usize,
        key: usize,
        released: bool,
    },
    Move {
        session: usize,
        node: usize,
        notified: bool,
    },
    End {
        session: usize,
    },
    /// One node gets everything that another one has.
    Sync {
        to: usize,
        from: usize,
    },
}

pub(super) fn history() -> impl Strategy<Value = Vec<Op>> {
    let (session, node, key) = (0..SESSIONS, 0..NODES, 0..2_usize);
    let op = prop_oneof![
        4 => (session.clone(), key.clone(), 0..3_usize)
            .prop_map(|(session, key, meta)| Op::Track { session, key, meta }),
        1 => (session.clone(), key, proptest::bool::ANY)
            .prop_map(|(session, key, released)| Op::Untrack { session, key, released }),
        2 => (session.clone(), node.clone(), proptest::bool::ANY)
            .prop_map(|(session, node, notified)| Op::Move { session, node, notified }),
        1 => session.prop_map(|session| Op::End { session }),
        3 => (node.clone(), node).prop_map(|(to, from)| Op::Sync { to, from }),
    ];
    prop::collection::vec(op, 0..40)
}

fn writer(node: usize) -> Replica {
    replica(["a", "b", "c"][node], 1)
}

/// A presence in a list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Listed {
    pub(super) key: String,
    pub(super) id: String,
    pub(super) meta: Vec<u8>,
    pub(super) session: SessionId,
    pub(super) node: String,
}

/// Result of receiving a delta.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Received {
    Nothing,
    Changes,
    Gap,
}

/// A node, and a list that is built from its events only. A node without sessions makes no
/// operations.
pub(super) struct Observer {
    pub(super) tracker: Tracker,
    listed: BTreeMap<(String, String), Reference>,
}

impl Observer {
    /// Knows all nodes that write, except itself.
    pub(super) fn new(name: &str) -> Self {
        Self::with(&replica(name, 1))
    }

    fn with(me: &Replica) -> Self {
        let mut node = Self { tracker: Tracker::new(me.clone()), listed: BTreeMap::new() };
        for other in (0..NODES).map(writer).filter(|other| other != me) {
            node.run(|tracker, diff| tracker.replica_up(&other, NOW, diff));
        }
        node
    }

    /// Calls the node. Its events, applied to the previous list, must give the new list.
    fn run<R>(&mut self, act: impl FnOnce(&mut Tracker, &mut Diff) -> R) -> (R, bool) {
        let mut diff = Diff::new();
        let result = act(&mut self.tracker, &mut diff);
        while self.tracker.next_deadline().is_some_and(|due| due <= NOW) {
            self.tracker.tick(NOW, &mut diff);
        }
        let changed = !diff.is_empty();
        for change in diff.0 {
            let shown = change.after.as_ref().or(change.before.as_ref()).unwrap();
            let name = (shown.key().to_owned(), shown.id().to_owned());
            let before =
                change.before.as_ref().map(super::super::super::VisiblePresence::reference);
            assert_eq!(self.listed.get(&name).copied(), before, "previous state of {name:?}");
            match &change.after {
                Some(after) => self.listed.insert(name, after.reference()),
                None => self.listed.remove(&name),
            };
        }
        let shown = self.tracker.snapshot(&topic("room"));
        let name = |one: &super::super::super::VisiblePresence| {
            ((one.key().to_owned(), one.id().to_owned()), one.reference())
        };
        assert_eq!(self.listed, shown.iter().map(name).collect(), "the events don't give the list");
        self.tracker.check().unwrap();
        (result, changed)
    }

    pub(super) fn receive(&mut self, delta: Delta) -> Received {
        let source = NodeName::parse("peer").unwrap();
        let (merged, changed) = self.run(|tracker, diff| tracker.merge(&source, delta, NOW, diff));
        match merged {
            Ok(_) if changed => Received::Changes,
            Ok(_) => Received::Nothing,
            Err(MergeError::Gap { .. }) => Received::Gap,
            Err(error) => panic!("rejected: {error}"),
        }
    }

    /// Gets all data that another node has and this one lacks, in intervals of a few entries.
    pub(super) fn pull(&mut self, from: &Tracker, few: usize) {
        for version in from.version_vector() {
            while let Some(have) = self.tracker.counter_of(&version.replica)
                && version.replica != *self.tracker.me()
                && have < version.counter
            {
                match from.interval(&version.replica, have, few, NOW) {
                    Answer::Interval(delta) => assert_ne!(self.receive(delta), Received::Gap),
                    Answer::FullState(_) | Answer::UpToDate | Answer::Unknown => {
                        panic!("no interval")
                    }
                }
            }
        }
    }

    /// Gets the full state of another node, in parts.
    pub(super) fn pull_full_state(&mut self, from: &Tracker, size: usize) {
        let Answer::FullState(full_state) = from.full_state(from.me(), NOW) else {
            panic!("no full state")
        };
        for part in full_state.into_parts(size) {
            self.receive(part);
        }
    }

    /// Compares with each node in turn until nothing is missing. Returns `None` if that takes too
    /// long.
    pub(super) fn repair(&mut self, nodes: &[&Tracker], few: usize) -> Option<usize> {
        for round in 0..200 {
            let mut is_missing = false;
            for node in nodes {
                let (versions, peer) = (node.version_vector(), node.me().name.clone());
                let behind = versions.iter().any(|version| {
                    self.tracker
                        .counter_of(&version.replica)
                        .is_some_and(|have| have < version.counter)
                });
                is_missing |= behind;
                for want in self.tracker.delta_requests(&versions, &peer, NOW) {
                    assert!(!want.is_full, "digests differ at equal counters");
                    match node.interval(&want.replica, want.from, few, NOW) {
                        Answer::Interval(delta) | Answer::FullState(delta) => {
                            self.receive(delta);
                        }
                        Answer::UpToDate | Answer::Unknown => (),
                    }
                }
            }
            if !is_missing {
                return Some(round);
            }
        }
        None
    }

    pub(super) fn list(&self) -> BTreeSet<Listed> {
        let listed = |one: super::super::super::VisiblePresence| Listed {
            key: one.key().to_owned(),
            id: one.id().to_owned(),
            meta: one.meta().to_vec(),
            session: one.session(),
            node: one.node().to_string(),
        };
        self.tracker.snapshot(&topic("room")).into_iter().map(listed).collect()
    }

    /// Everything that the observer knows of the writing nodes: counters, claims and visible
    /// presences.
    pub(super) fn state(&self) -> (Vec<String>, BTreeSet<Listed>) {
        let versions = self
            .tracker
            .version_vector()
            .into_iter()
            .filter(|version| version.replica != *self.tracker.me());
        let known = versions.map(|version| {
            let Answer::FullState(full_state) = self.tracker.full_state(&version.replica, NOW)
            else {
                return format!("{version:?}");
            };
            let waits = |counter| full_state.removes.iter().any(|one| one.counter == counter);
            let claims: Vec<_> = full_state
                .adds
                .iter()
                .map(|add| (add.counter, waits(add.counter), &add.claim))
                .collect();
            format!("{version:?} {claims:?}")
        });
        (known.collect(), self.list())
    }
}

/// Three nodes, and the deltas with all their operations.
pub(super) struct History {
    pub(super) nodes: Vec<Observer>,
    pub(super) logs: Vec<Vec<Delta>>,
    /// For each session, its node and its epoch.
    sessions: Vec<(usize, u64)>,
}

impl History {
    pub(super) fn of(ops: &[Op]) -> Self {
        let mut history = Self {
            nodes: (0..NODES).map(|node| Observer::with(&writer(node))).collect(),
            logs: vec![Vec::new(); NODES],
            sessions: (0..SESSIONS).map(|at| (at % NODES, 1)).collect(),
        };
        for op in ops {
            history.run(op);
            (0..NODES).for_each(|node| history.record(node));
        }
        history
    }

    /// Records the operations of a node since its last delta.
    fn record(&mut self, node: usize) {
        let from = self.logs[node].last().map_or(0, |delta| delta.to);
        let tracker = &self.nodes[node].tracker;
        if let Answer::Interval(delta) = tracker.interval(tracker.me(), from, 1_000, NOW) {
            self.logs[node].push(delta);
        }
    }

    fn owner(&self, session: usize) -> Owner {
        owner(session as u8 + 1, self.sessions[session].1, 5_000)
    }

    fn run(&mut self, op: &Op) {
        let key = |key: &usize| format!("key{key}");
        match op {
            Op::Track { session, key: of, meta } => {
                let owner = self.owner(*session);
                let track = track(&key(of), "1", &meta.to_string(), 0);
                let node = &mut self.nodes[self.sessions[*session].0];
                let (tracked, _) =
                    node.run(|tracker, diff| tracker.track(&owner, &track, NOW, 7, diff));
                tracked.unwrap();
            }
            Op::Untrack { session: of, key: name, released } => {
                let untrack = untrack(&key(name), "1", if *released { 3_000 } else { 0 });
                let node = &mut self.nodes[self.sessions[*of].0];
                let session = session(*of as u8 + 1);
                node.run(|tracker, diff| tracker.untrack(session, &untrack, NOW, diff));
            }
            Op::Move { session: of, node, notified } => {
                let (old, epoch) = self.sessions[*of];
                self.sessions[*of] = (*node, epoch + 1);
                let owner = self.owner(*of);
                self.nodes[*node].run(|tracker, diff| tracker.attached(&owner, NOW, diff));
                if *notified && old != *node {
                    let session = owner.session;
                    self.nodes[old].run(|tracker, _| tracker.moved(session, epoch + 1, NOW));
                }
            }
            Op::End { session: of } => {
                let node = &mut self.nodes[self.sessions[*of].0];
                let session = session(*of as u8 + 1);
                node.run(|tracker, diff| tracker.ended(session, NOW, diff));
                // The session returns with a later attachment.
                self.sessions[*of].1 += 1;
            }
            Op::Sync { to, from } if to != from => {
                let (to, from) = (*to, *from);
                for version in self.nodes[from].tracker.version_vector() {
                    let me = self.nodes[to].tracker.me().clone();
                    let have = self.nodes[to].tracker.counter_of(&version.replica);
                    let Some(have) = have.filter(|_| version.replica != me) else { continue };
                    let answer =
                        self.nodes[from].tracker.interval(&version.replica, have, 1_000, NOW);
                    if let Answer::Interval(delta) = answer {
                        self.nodes[to].receive(delta);
                    }
                }
            }
            Op::Sync { .. } => (),
        }
    }
}
