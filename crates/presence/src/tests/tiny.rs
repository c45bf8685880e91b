//! A small cluster in which every step is a choice: three nodes, and two sessions that track the
//! same presence. Time passes only in the step `Pass`. `walks` chooses steps at random, and
//! `exhaustive` tries all of them.
//!
//! These rules must hold:
//!
//! - No node sees the presence leave before a linger or another deadline has passed. Messages may
//!   arrive late, twice or never.
//! - No node accepts data again that it has forgotten.
//! - From every state, all nodes agree when everything is delivered.

mod act;
mod validate;

use std::collections::BTreeMap;
use std::sync::Arc;

use waxwing_base::types::{Replica, SessionId, Time};

use super::super::*;
use super::replica;

pub(super) const NODES: usize = 3;
pub(super) const SESSIONS: usize = 2;
const LINGER: u64 = 5_000;

const ADOPTED: &str = "presence adopted in a drain";
const FULL_STATE: &str = "full state merged";
const WAITING: &str = "withdrawal waited for its successor";
const REINCARNATED: &str = "claim continued under a new incarnation";
const RETURNED: &str = "forgotten node returned with a claim";
/// Situations that `Tiny::met` counts. The simulation of complete nodes counts the others.
pub(super) const RARE: [&str; 5] = [ADOPTED, FULL_STATE, WAITING, REINCARNATED, RETURNED];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum TinyStep {
    /// A session attaches and tracks the presence again.
    Attach {
        session: usize,
        node: usize,
    },
    /// A session tracks the presence through an older attachment, whose connection doesn't know of
    /// the latest one.
    Stale {
        session: usize,
        node: usize,
    },
    /// A node learns that a session is attached to another node.
    Moved {
        session: usize,
        node: usize,
    },
    /// The linger of a lost attachment ends on a node.
    Lingers {
        session: usize,
        node: usize,
    },
    /// A node sends its new operations to another node. An earlier message that was not delivered
    /// is lost.
    Send {
        from: usize,
        to: usize,
    },
    /// The last message arrives, for the first time or again.
    Deliver {
        from: usize,
        to: usize,
    },
    /// A node gets the missing data of a replica from another node.
    Pull {
        to: usize,
        from: usize,
        of: usize,
    },
    /// A node gets the missing data of dead incarnations from another node.
    PullDead {
        to: usize,
        from: usize,
    },
    /// A node gets the full state of a replica from another node.
    PullWhole {
        to: usize,
        from: usize,
        of: usize,
    },
    /// A node crashes and restarts.
    Crash {
        node: usize,
    },
    /// A node considers another node down.
    Down {
        at: usize,
        node: usize,
    },
    Up {
        at: usize,
        node: usize,
    },
    Forget {
        at: usize,
    },
    /// A node continues under a new incarnation. Another node may have forgotten the old one.
    Reincarnate {
        node: usize,
        forgotten_at: Option<usize>,
    },
    /// A node hands its presences over to another node before it stops.
    Drain {
        from: usize,
        to: usize,
    },
    /// The time of a linger passes on all nodes.
    Pass,
}

/// Cheap to clone, because a step copies only the nodes that it changes.
#[derive(Debug, Clone)]
pub(super) struct Tiny {
    pub(super) nodes: Vec<Arc<Tracker>>,
    /// Fingerprint of each node.
    prints: Vec<u64>,
    injected_bug: Option<InjectedBug>,
    now: Time,
    sessions: Vec<Client>,
    /// `sent[from][to]`: the operations that `from` has sent to `to`, and the last message.
    sent: Vec<Vec<u64>>,
    in_transit: Vec<Vec<Option<Arc<Delta>>>>,
    dead: Vec<Replica>,
    forgotten: Vec<(usize, Replica)>,
    /// Whether a leave is allowed.
    excused: bool,
    incarnations: u64,
    pub(super) passes: usize,
    pub(super) crashes: usize,
    /// Number of occurrences of each situation in `RARE`.
    pub(super) met: BTreeMap<&'static str, u64>,
}

#[derive(Debug, Clone, Default, Hash)]
struct Client {
    epoch: u64,
    node: Option<usize>,
    /// Nodes that know an attachment of the session, and its epoch.
    known: Vec<(usize, u64)>,
    latest: Option<Dot>,
}

fn id(session: usize) -> SessionId {
    super::session(session as u8 + 1)
}

fn owner(session: usize, epoch: u64) -> Owner {
    super::owner(session as u8 + 1, epoch, LINGER)
}

fn name(node: usize) -> String {
    char::from(b'a' + node as u8).to_string()
}

impl Tiny {
    pub(super) fn new(injected_bug: Option<InjectedBug>) -> Self {
        let replicas: Vec<Replica> = (0..NODES).map(|at| replica(&name(at), 1)).collect();
        let nodes = replicas
            .iter()
            .map(|replica| Tracker::with_injected_bug(replica.clone(), injected_bug));
        let mut tiny = Self {
            nodes: nodes.map(Arc::new).collect(),
            prints: vec![0; NODES],
            injected_bug,
            now: Time::from_millis(1_000_000),
            sessions: vec![Client::default(); SESSIONS],
            sent: vec![vec![0; NODES]; NODES],
            in_transit: vec![vec![None; NODES]; NODES],
            dead: Vec::new(),
            forgotten: Vec::new(),
            excused: false,
            incarnations: 1,
            passes: 0,
            crashes: 0,
            met: BTreeMap::new(),
        };
        for at in 0..NODES {
            for other in &replicas {
                if *other != replicas[at] {
                    let node = Arc::make_mut(&mut tiny.nodes[at]);
                    let _ = node.replica_up(other, tiny.now, &mut Diff::new());
                }
            }
        }
        tiny
    }

    /// Steps that are possible in this state.
    pub(super) fn choices(&self) -> Vec<TinyStep> {
        let mut steps = Vec::new();
        let pairs = (0..NODES).flat_map(|one| (0..NODES).map(move |other| (one, other)));
        let pairs: Vec<_> = pairs.filter(|(one, other)| one != other).collect();
        for (session, client) in self.sessions.iter().enumerate() {
            for node in 0..NODES {
                steps.push(TinyStep::Attach { session, node });
                if client.known.iter().any(|(at, epoch)| *at == node && *epoch < client.epoch) {
                    steps.push(TinyStep::Stale { session, node });
                    steps.push(TinyStep::Moved { session, node });
                    steps.push(TinyStep::Lingers { session, node });
                }
            }
        }
        for (from, to) in pairs {
            if self.nodes[from].own_counter() > self.sent[from][to] {
                steps.push(TinyStep::Send { from, to });
            }
            if self.in_transit[from][to].is_some() {
                steps.push(TinyStep::Deliver { from, to });
            }
            for of in (0..NODES).filter(|of| *of != to) {
                let replica = self.nodes[of].me();
                let has = |at: usize| self.nodes[at].counter_of(replica).unwrap_or(0);
                if has(from) > has(to) {
                    steps.push(TinyStep::Pull { to, from, of });
                    steps.push(TinyStep::PullWhole { to, from, of });
                }
            }
            if !self.dead.is_empty() {
                steps.push(TinyStep::PullDead { to, from });
            }
            steps.push(TinyStep::Down { at: from, node: to });
            steps.push(TinyStep::Up { at: from, node: to });
            steps.push(TinyStep::Drain { from, to });
            steps.push(TinyStep::Reincarnate { node: from, forgotten_at: Some(to) });
        }
        for node in 0..NODES {
            steps.push(TinyStep::Crash { node });
            steps.push(TinyStep::Reincarnate { node, forgotten_at: None });
            if !self.dead.is_empty() {
                steps.push(TinyStep::Forget { at: node });
            }
        }
        steps.push(TinyStep::Pass);
        steps
    }
}
