//! Tests of the presence module, and the helpers that they share.

#![allow(clippy::print_stdout, reason = "prints the steps of a walk if its seed is given")]

mod abandoned;
mod exhaustive;
mod incarnations;
mod injected_bugs;
mod laws;
mod lingers;
mod phoenix;
mod pieces;
mod scenarios;
mod tiny;
mod walks;
mod wishes;

use std::time::Duration;

use waxwing_base::types::{
    ClusterName, Incarnation, Namespace, NodeName, Replica, SessionId, Time, Topic, TopicHasher,
};

use super::*;

pub(super) fn topic(name: &str) -> Topic {
    let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
    hasher.topic(&Namespace::default(), name, 1_024).unwrap()
}

pub(super) fn replica(name: &str, incarnation: u64) -> Replica {
    Replica { name: NodeName::parse(name).unwrap(), incarnation: Incarnation(incarnation) }
}

pub(super) fn session(number: u8) -> SessionId {
    SessionId([number; 16])
}

pub(super) fn owner(number: u8, epoch: u64, linger_ms: u64) -> Owner {
    Owner { session: session(number), epoch, linger: Duration::from_millis(linger_ms) }
}

pub(super) fn track(key: &str, id: &str, meta: &str, revision: u64) -> Track {
    Track {
        topic: topic("room"),
        key: key.into(),
        id: Some(id.into()),
        meta: bytes::Bytes::copy_from_slice(meta.as_bytes()),
        revision,
    }
}

pub(super) fn untrack(key: &str, id: &str, release_ms: u64) -> Untrack {
    Untrack {
        topic: topic("room"),
        key: key.into(),
        id: Some(id.into()),
        release: (release_ms > 0).then(|| Duration::from_millis(release_ms)),
    }
}

/// Several trackers with one clock, and the events that their watchers received.
pub(super) struct Nodes {
    pub(super) all: Vec<Tracker>,
    pub(super) now: Time,
    pub(super) events: Vec<Vec<String>>,
}

impl Nodes {
    /// Nodes named a, b, c and so on. All of them are up and know each other.
    pub(super) fn new(count: usize) -> Self {
        Self::with_injected_bug(count, None)
    }

    pub(super) fn with_injected_bug(count: usize, injected_bug: Option<InjectedBug>) -> Self {
        let names: Vec<Replica> =
            (0..count).map(|at| replica(&char::from(b'a' + at as u8).to_string(), 1)).collect();
        let all: Vec<Tracker> = names
            .iter()
            .map(|name| Tracker::with_injected_bug(name.clone(), injected_bug))
            .collect();
        let mut nodes =
            Self { all, now: Time::from_millis(1_000), events: vec![Vec::new(); count] };
        for at in 0..count {
            for other in names.iter().filter(|name| *name != &names[at]) {
                nodes.on(at, |node, now, diff| {
                    node.replica_up(other, now, diff);
                });
            }
        }
        nodes
    }

    /// Calls a node, records its events, and checks its indexes.
    pub(super) fn on<R>(
        &mut self,
        at: usize,
        act: impl FnOnce(&mut Tracker, Time, &mut Diff) -> R,
    ) -> R {
        let mut diff = Diff::new();
        let result = act(&mut self.all[at], self.now, &mut diff);
        while self.all[at].next_deadline().is_some_and(|due| due <= self.now) {
            self.all[at].tick(self.now, &mut diff);
        }
        for change in diff.0 {
            let name = |shown: &VisiblePresence| {
                format!("{}/{}={}", shown.key(), shown.id(), String::from_utf8_lossy(shown.meta()))
            };
            self.events[at].push(match (&change.before, &change.after) {
                (None, Some(after)) => format!("+{}", name(after)),
                (Some(before), None) => format!("-{}", name(before)),
                (Some(_), Some(after)) => format!("~{}", name(after)),
                (None, None) => unreachable!("a change of nothing"),
            });
        }
        self.all[at].check().unwrap();
        result
    }

    pub(super) fn track(&mut self, at: usize, owner: &Owner, track: &Track) -> Tracked {
        self.on(at, |node, now, diff| node.track(owner, track, now, 7, diff)).unwrap()
    }

    /// `to` gets the data of one replica that `from` has and `to` lacks.
    pub(super) fn pull(&mut self, to: usize, from: usize, of: &Replica) {
        for _ in 0..1_000 {
            let have = self.all[to].counter_of(of).unwrap();
            let source = self.all[from].me().name.clone();
            match self.all[from].interval(of, have, 100, self.now) {
                Answer::UpToDate | Answer::Unknown => return,
                Answer::Interval(delta) => {
                    self.on(to, |node, now, diff| node.merge(&source, delta, now, diff)).unwrap();
                }
                Answer::FullState(delta) => {
                    for part in delta.into_parts(500) {
                        self.on(to, |node, now, diff| node.merge(&source, part, now, diff))
                            .unwrap();
                    }
                }
            }
        }
        panic!("the transfer does not end");
    }

    /// `to` gets the version vector of `from`.
    pub(super) fn compare(&mut self, to: usize, from: usize) {
        let (versions, source) =
            (self.all[from].version_vector(), self.all[from].me().name.clone());
        self.on(to, |node, now, _| drop(node.delta_requests(&versions, &source, now)));
    }

    /// `to` gets all data that `from` has.
    pub(super) fn pull_all(&mut self, to: usize, from: usize) {
        for version in self.all[from].version_vector() {
            if version.replica != *self.all[to].me()
                && self.all[to].counter_of(&version.replica).is_some()
            {
                self.pull(to, from, &version.replica);
            }
        }
    }

    /// All nodes exchange all data. Several rounds are needed, because new claims cause
    /// withdrawals.
    pub(super) fn sync(&mut self) {
        for _ in 0..3 {
            for to in 0..self.all.len() {
                for from in (0..self.all.len()).filter(|from| *from != to) {
                    self.pull_all(to, from);
                }
            }
        }
    }

    pub(super) fn sleep(&mut self, ms: u64) {
        self.now = self.now + Duration::from_millis(ms);
        for at in 0..self.all.len() {
            self.on(at, |_, _, _| ());
        }
    }

    pub(super) fn list(&self, at: usize) -> Vec<String> {
        let name = |shown: &VisiblePresence| {
            format!("{}/{}={}", shown.key(), shown.id(), String::from_utf8_lossy(shown.meta()))
        };
        self.all[at].snapshot(&topic("room")).iter().map(name).collect()
    }

    pub(super) fn events(&mut self, at: usize) -> Vec<String> {
        std::mem::take(&mut self.events[at])
    }
}
