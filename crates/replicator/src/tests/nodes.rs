//! Replicators that are linked by function calls, for tests without sockets and time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::watch;
use waxwing_base::types::{
    ClusterName, Incarnation, LinkEpoch, Namespace, NodeName, Replica, SessionId, Time, Topic,
    TopicHasher,
};
use waxwing_link::{
    AnnouncedWatch, Direction, LinkInfo, PeerDirectory, ResumeState, StateHandler, StateSource,
    WatchInterest,
};
use waxwing_membership::{
    Addresses, LinkEvidence, Load, Member, MemberState, Members, SharedMembers,
};
use waxwing_presence::Owner;
use waxwing_runtime::supervise::Clock;

use crate::{Replicator, ReplicatorConfig, ReplicatorHandle};

pub(super) fn cluster() -> ClusterName {
    ClusterName::parse("test").expect("a name")
}

pub(super) fn hasher() -> TopicHasher {
    TopicHasher::new(&cluster())
}

pub(super) fn name(name: &str) -> NodeName {
    NodeName::parse(name).expect("a name")
}

pub(super) fn replica(called: &str, incarnation: u64) -> Replica {
    Replica { name: name(called), incarnation: Incarnation(incarnation) }
}

pub(super) fn topic(name: &str) -> Topic {
    hasher().topic(&Namespace::default(), name, 1_024).expect("a topic")
}

pub(super) fn session(number: u8) -> SessionId {
    SessionId([number; 16])
}

pub(super) fn owner(number: u8) -> Owner {
    Owner { session: session(number), epoch: 1, linger: std::time::Duration::from_secs(5) }
}

/// A membership that the test controls.
pub(super) struct TestDirectory {
    me: NodeName,
    view: watch::Sender<SharedMembers>,
}

impl PeerDirectory for TestDirectory {
    fn me(&self) -> Member {
        self.view.borrow().get(&self.me).cloned().expect("it is a member")
    }

    fn watch(&self) -> watch::Receiver<SharedMembers> {
        self.view.subscribe()
    }

    fn dial_address(&self, _: &NodeName) -> Option<String> {
        None
    }

    fn evidence(&self, _: &NodeName, _: Incarnation, _: LinkEvidence) {}
}

/// The peers that watch all topics.
#[derive(Default)]
pub(super) struct TestWatches(pub(super) Mutex<BTreeSet<NodeName>>);

impl WatchInterest for TestWatches {
    fn announce_watch(&self, _: &Topic) -> AnnouncedWatch {
        Box::new(())
    }

    fn watching_peers(&self, _: &Topic) -> Vec<NodeName> {
        self.0.lock().iter().cloned().collect()
    }

    fn set_postponed(&self, _: std::sync::Weak<dyn waxwing_link::PostponedPresences>) {}
}

pub(super) struct Node {
    pub(super) replicator: Arc<Replicator>,
    pub(super) handle: ReplicatorHandle,
    directory: Arc<TestDirectory>,
    sources: BTreeMap<String, (LinkInfo, Arc<dyn StateSource>)>,
}

/// Nodes that all know each other.
pub(super) struct TestCluster {
    pub(super) nodes: BTreeMap<String, Node>,
    members: BTreeMap<String, (u64, MemberState)>,
    attempts: u64,
    pub(super) watches: Arc<TestWatches>,
}

impl TestCluster {
    pub(super) fn new(names: &[&str]) -> Self {
        let members = names.iter().map(|name| ((*name).to_owned(), (1, MemberState::Ready)));
        let mut cluster = Self {
            nodes: BTreeMap::new(),
            members: members.collect(),
            attempts: 0,
            watches: Arc::default(),
        };
        for name in names {
            cluster.start(name);
        }
        cluster
    }

    /// Starts a new process of the node, with its current incarnation.
    pub(super) fn start(&mut self, called: &str) {
        let directory = Arc::new(TestDirectory {
            me: name(called),
            view: watch::Sender::new(self.view(called)),
        });
        let config = ReplicatorConfig::new(cluster());
        let replicator =
            Replicator::new(config, directory.clone(), self.watches.clone(), Clock::new());
        let handle = ReplicatorHandle(replicator.clone());
        let node = Node { replicator, handle, directory, sources: BTreeMap::new() };
        self.nodes.insert(called.to_owned(), node);
        self.publish_members();
    }

    fn view(&self, me: &str) -> SharedMembers {
        let all = self.members.iter().map(|(called, (incarnation, state))| {
            let member = Member {
                name: name(called),
                incarnation: Incarnation(*incarnation),
                addresses: Addresses::default(),
                version: String::new(),
                state: *state,
                load: Load::default(),
                control: None,
                rules: None,
                apps: None,
                traits: Default::default(),
                me: called == me,
                since: Time::ZERO,
                problem: None,
                network: Default::default(),
            };
            (name(called), member)
        });
        Arc::new(Members { by_name: all.collect() })
    }

    /// Shows the current members to all nodes.
    fn publish_members(&self) {
        for (called, node) in &self.nodes {
            let view = self.view(called);
            node.directory.view.send_replace(view);
            node.replicator.follow_members();
        }
    }

    pub(super) fn set(&mut self, called: &str, incarnation: u64, state: MemberState) {
        self.members.insert(called.to_owned(), (incarnation, state));
        self.publish_members();
    }

    pub(super) fn handle(&self, called: &str) -> &ReplicatorHandle {
        &self.nodes[called].handle
    }

    /// The link that `from` dialed to `to`. Both nodes send over it, because `to` dialed none.
    pub(super) fn link(&mut self, from: &str, to: &str) {
        self.attempts += 1;
        let incarnation = |called: &str| Incarnation(self.members[called].0);
        let epoch = LinkEpoch {
            sender: incarnation(from),
            receiver: incarnation(to),
            attempt: self.attempts,
        };
        for (me, peer, direction) in [(from, to, Direction::Out), (to, from, Direction::In)] {
            let link = LinkInfo {
                peer: name(peer),
                incarnation: incarnation(peer),
                direction,
                epoch,
                version: *waxwing_link::VERSIONS.end(),
                had_epoch: false,
                resume_state: ResumeState::Unknown,
            };
            let node = self.nodes.get_mut(me).expect("a node");
            let source = node.replicator.up(&link);
            node.sources.insert(peer.to_owned(), (link, source));
        }
    }

    pub(super) fn cut(&mut self, one: &str, other: &str) {
        for (me, peer) in [(one, other), (other, one)] {
            let node = self.nodes.get_mut(me).expect("a node");
            if let Some((link, _)) = node.sources.remove(peer) {
                node.replicator.down(&link);
            }
        }
    }

    /// Takes the frames that `from` has for `to`, including postponed ones.
    pub(super) fn take(&self, from: &str, to: &str) -> Vec<Bytes> {
        self.nodes[from].replicator.peer(&name(to)).state.lock().due = crate::peer::ALL_SHARDS;
        self.take_due(from, to)
    }

    /// Takes the frames that `from` adds to a write of control frames.
    pub(super) fn take_with_control(&self, from: &str, to: &str) -> Vec<Bytes> {
        self.nodes[from].sources[to].1.include_postponed();
        self.take_due(from, to)
    }

    /// Takes the frames that `from` sends to `to` at once.
    pub(super) fn take_due(&self, from: &str, to: &str) -> Vec<Bytes> {
        let mut frames = Vec::new();
        if let Some((_, source)) = self.nodes[from].sources.get(to) {
            source.take_state(&mut frames, 64 << 10);
        }
        frames
    }

    pub(super) fn give(&self, from: &str, to: &str, frame: Bytes) -> Result<(), String> {
        let node = &self.nodes[to];
        let (link, _) = &node.sources[from];
        node.replicator.state(link, frame).map(|_| ())
    }

    pub(super) fn ping(&self, from: &str, to: &str) {
        let hash = self.nodes[from].sources[to].1.ping();
        let node = &self.nodes[to];
        let (link, _) = &node.sources[from];
        node.replicator.ping(link, hash).expect("a hash");
    }

    /// Delivers frames until there are none left. A frame is lost if `lose` returns `true`.
    pub(super) fn settle(&self, mut lose: impl FnMut(&str, &str) -> bool) {
        for _ in 0..10_000 {
            let mut any = false;
            for from in self.nodes.keys() {
                for to in self.nodes.keys() {
                    for frame in self.take(from, to) {
                        any = true;
                        if !lose(from, to) {
                            self.give(from, to, frame).expect("the link stays up");
                        }
                    }
                }
            }
            self.work();
            if !any {
                return;
            }
        }
        panic!("the nodes never stop sending");
    }

    /// Handles what is due at once in the shards.
    fn work(&self) {
        for node in self.nodes.values() {
            node.replicator.change_all(|tracker, diff, now| {
                while tracker.next_deadline().is_some_and(|due| due <= now) {
                    tracker.tick(now, diff);
                }
            });
        }
    }

    /// Whether all nodes have the same version vectors.
    pub(super) fn agree(&self) -> bool {
        let shards = self.nodes.values().map(|node| &node.replicator.shards);
        let hashes: Vec<[u64; waxwing_presence::SHARDS]> = shards
            .map(|shards| std::array::from_fn(|at| shards.lock(at).tracker.version_vector_hash()))
            .collect();
        hashes.windows(2).all(|pair| pair[0] == pair[1])
    }
}
