//! The members of the cluster, as the rest of the node sees them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use waxwing_base::types::{Incarnation, NodeName, Replica, Time};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub name: NodeName,
    pub incarnation: Incarnation,
    pub addresses: Addresses,
    /// The program's version, e.g. `0.1.0`.
    pub version: String,
    pub state: MemberState,
    pub load: Load,
    /// `None` for a member without control state.
    pub control: Option<RaftMembership>,
    /// Digest of the topic rules that the member applies. `None` if it applies none, as without
    /// keys.
    pub rules: Option<u64>,
    /// Digest of its application's file. `None` if it has none.
    pub apps: Option<u64>,
    pub traits: MemberTraits,
    pub network: MemberNetwork,
    pub me: bool,
    /// When this node first saw this incarnation.
    pub since: Time,
    /// Why the member is down or in conflict with another node, as text for people.
    pub problem: Option<String>,
}

impl Member {
    pub fn replica(&self) -> Replica {
        Replica { name: self.name.clone(), incarnation: self.incarnation }
    }

    /// `false` if the member has announced that it has no data directory.
    pub fn may_be_durable(&self) -> bool {
        self.control.is_none_or(|control| control.durable)
    }
}

/// What a member announces once, at its start. A node of 0.7.0 announces none of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MemberTraits {
    /// Its clients need an access key or a token.
    pub requires_keys: bool,
    /// It can read the encrypted state of a live page.
    pub decrypts_state: bool,
}

/// Where a member is, and how well it is connected.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MemberNetwork {
    /// Its `node.zone`, which can be empty.
    pub zone: String,
    /// The member is live, but has answered late or not at all for some seconds. Requests of
    /// clients don't wait for it.
    pub is_slow: bool,
    /// The member is down although its gossip arrives, because no peer can connect to it, or it
    /// to no peer.
    pub is_unreachable: bool,
    /// Since when the member is down, if it has fallen silent and nothing proves its death.
    pub silent_since: Option<Time>,
    /// This node's link to the member passes through a third one.
    pub is_relayed: bool,
    /// The `Members::digest` at which other nodes had copies of its history, or 0 while they lack
    /// some. `None` without history.
    pub history_digest: Option<u64>,
    /// The member has no memory for further presences.
    pub is_full: bool,
    /// The namespaces and master names that Sentinel clients use, as far as the member knows,
    /// separated by spaces.
    pub sentinel_names: String,
}

/// Addresses that the member advertises, as `host:port`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Addresses {
    pub grpc: String,
    pub peer: String,
    pub http: String,
    /// The address for Redis cluster clients. Empty without a Redis port.
    pub redis: String,
    /// The address for Sentinel clients. Empty without `listen.redis`.
    pub redis_plain: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberState {
    Joining,
    Ready,
    /// Moves its clients to other members.
    Draining,
    /// Leaves the cluster. Its silence is no failure.
    Leaving,
    /// Silent or unreachable. It may come back.
    Down,
}

impl MemberState {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Joining => "joining",
            Self::Ready => "ready",
            Self::Draining => "draining",
            Self::Leaving => "leaving",
            Self::Down => "down",
        }
    }

    /// Whether messages may start at the member and must reach it: joining, ready and draining.
    pub const fn is_live(self) -> bool {
        matches!(self, Self::Joining | Self::Ready | Self::Draining)
    }
}

impl fmt::Display for MemberState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// What a member announces about its Raft membership.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RaftMembership {
    /// Its Raft id.
    pub id: u64,
    /// Whether the member stores its Raft log on disk.
    pub durable: bool,
    pub group: Option<ControlGroup>,
    /// The newest format of the control state that the member reads.
    pub format: u16,
}

/// The Raft group that a member's store has joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ControlGroup {
    pub id: [u8; 16],
    /// Whether anything was ever written to the group.
    pub written: bool,
    /// The lost group that this one continues.
    pub continues: Option<[u8; 16]>,
    /// The member still receives its copy of the state.
    pub lacks_copy: bool,
    /// Whether a leader has recently confirmed the member's copy.
    pub is_fresh: bool,
}

/// Rounded, and updated every few seconds at most, because every update goes to all members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Load {
    pub sessions: u64,
    pub presences: u64,
    /// The part of `sessions` that `waxwing rebalance` can move. `None` if the member moves none.
    pub movable: Option<u64>,
}

/// The members of the cluster in one node's view, including that node. Each name has its highest
/// incarnation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Members {
    pub by_name: BTreeMap<NodeName, Member>,
}

impl Members {
    /// Whether this node has lost most of the others.
    pub fn is_cut_off(&self) -> bool {
        let live = self.iter().filter(|member| member.state.is_live()).count();
        let lost = self.iter().filter(|member| member.state == MemberState::Down).count();
        lost > live
    }

    /// Whether a live peer has no memory for further presences.
    pub fn has_full_peer(&self) -> bool {
        self.live_peers().any(|member| member.network.is_full)
    }

    /// A number that is the same on all nodes that see the same incarnations as ready.
    pub fn digest(&self) -> u64 {
        let ready = self.iter().filter(|member| member.state == MemberState::Ready);
        ready.fold(1, |sum, member| sum.wrapping_mul(1_000_003).wrapping_add(member.incarnation.0))
    }

    /// A member whose clients need keys, even if it is down.
    pub fn requiring_keys(&self) -> Option<&Member> {
        self.iter().find(|member| member.traits.requires_keys)
    }

    pub fn get(&self, name: &NodeName) -> Option<&Member> {
        self.by_name.get(name)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Member> {
        self.by_name.values()
    }

    /// Live members other than this node.
    pub fn live_peers(&self) -> impl Iterator<Item = &Member> {
        self.iter().filter(|member| !member.me && member.state.is_live())
    }

    pub fn me(&self) -> Option<&Member> {
        self.iter().find(|member| member.me)
    }
}

pub type SharedMembers = Arc<Members>;
