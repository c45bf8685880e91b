//! The members of the cluster: chitchat gossip over sealed UDP.
//!
//! - `seal`, `envelope`, `replay`, `fragment`, `bucket` and `check` validate datagrams.
//!   `gossip_socket` and `receiver` apply them to the socket.
//! - `gossip` runs chitchat. `view` decides who is a member and in which state.
//! - `isolation` decides whether this node is cut off. `own_address` finds the address that others
//!   use for this node, and decides whether it is wrong.
//! - `remembered` lists former members, and `tombstones` those that are gone for good. `search`
//!   finds the others again, and recognizes them by their `introduction`.
//! - `start` chooses this node's incarnation, and `driver` keeps gossip and view running.
//! - `MembershipHandle` is the interface for the rest of the node.

mod bucket;
mod check;
mod codec;
mod config;
mod driver;
mod envelope;
mod expected;
mod fragment;
pub mod fuzz;
mod gossip;
mod gossip_socket;
mod introduction;
mod isolation;
mod member;
mod own_address;
mod partitions;
mod peers;
mod problems;
mod receiver;
mod record;
mod rejected;
mod remembered;
mod replay;
mod seal;
mod search;
mod seeds;
mod shared;
mod start;
mod tombstones;
mod view;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::watch;
use waxwing_base::types::{Incarnation, NodeName, Replica};
use waxwing_config::Secret;
use waxwing_runtime::log;

use self::envelope::Control;
use self::seal::Keyring;
use self::shared::{MembershipInner, Reply};
use self::tombstones::Tombstone;
pub use config::{IncarnationStore, MembershipConfig, MembershipError};
pub use envelope::SKEW_MAX_MS;
pub use member::{
    Addresses, ControlGroup, Load, Member, MemberNetwork, MemberState, MemberTraits, Members,
    RaftMembership, SharedMembers,
};
pub use problems::Problem;
pub use remembered::{RememberedMember, RememberedMembers};
pub use start::Membership;

/// Time for the first seed to answer, and then for its members to become visible.
const JOIN_WITHIN: Duration = Duration::from_secs(5);
const SEE_WITHIN: Duration = Duration::from_secs(3);
const SEEDS_MAX: usize = 64;
const LEAVE_ROUNDS: u32 = 3;

/// What a link shows about a peer. The view uses it to detect a death early, and to judge the path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkEvidence {
    /// The link to that incarnation is up and answers.
    Up,
    /// The link to that incarnation ended.
    Ended,
    /// Its address refused a connection.
    Refused,
    /// Another incarnation answered at that address.
    OtherIncarnation(Incarnation),
    /// The peer has answered a dial, perhaps with a refusal. If not `is_direct`, through a relay.
    Answered { is_direct: bool },
    /// A dial has failed without an answer from the peer.
    Unanswered,
    /// The peer has answered a ping, on the link that this node dialed or on the other one.
    Pong { round_trip: Duration, is_dialed: bool },
}

/// Carries gossip datagrams over links.
pub trait GossipCarrier: Send + Sync + 'static {
    /// Drops the datagram if no link has room for it.
    fn send(&self, peer: &NodeName, datagram: Vec<u8>);
}

#[derive(Debug, Clone)]
pub struct MembershipHandle {
    view: watch::Receiver<SharedMembers>,
    shared: Arc<MembershipInner>,
}

impl MembershipHandle {
    fn new(shared: Arc<MembershipInner>) -> Self {
        Self { view: shared.members.subscribe(), shared }
    }

    /// The current view, including this node.
    pub fn members(&self) -> SharedMembers {
        self.view.borrow().clone()
    }

    /// Whether this node has seen all members that the seeds named when it started. Missing members
    /// are expected for five seconds only.
    pub fn sees_expected(&self) -> bool {
        let (members, now) = (self.members(), self.shared.clock.now());
        self.shared.core.lock().expected.are_seen(&members, now)
    }

    /// Whether this node knows of no other member, not even from its seeds.
    pub fn is_alone(&self) -> bool {
        self.members().iter().all(|member| member.me) && self.sees_expected()
    }

    /// Whether a seed may be another node than this one.
    pub fn has_other_seeds(&self) -> bool {
        self.shared.core.lock().has_other_seeds()
    }

    /// The addresses of the seeds, without this node's own. An unresolved seed has its name.
    pub fn other_seeds(&self) -> BTreeSet<String> {
        self.shared.core.lock().other_seeds()
    }

    /// Whether this peer has shown a sign of life just now. Peers that fall silent together are
    /// down one after the other, but none of them is heard when the first one is down.
    pub fn is_heard(&self, peer: &NodeName) -> bool {
        self.shared.core.lock().view.is_heard(peer, self.shared.clock.now())
    }

    /// Whether the only seed is a DNS name that does not list this node. If the name stands for all
    /// nodes, its answer is outdated.
    pub fn is_missing_in_dns(&self) -> bool {
        self.shared.core.lock().is_missing_in_dns()
    }

    /// Whether a seed may be another node, or this node remembers one.
    pub fn knows_of_others(&self) -> bool {
        let core = self.shared.core.lock();
        core.has_other_seeds() || !core.remembered.is_empty()
    }

    /// The members that this node has seen, and that have not left.
    pub fn remembered(&self) -> RememberedMembers {
        self.shared.core.lock().remembered.clone()
    }

    /// The remembered members that the view lacks.
    pub fn lost(&self) -> Vec<(NodeName, RememberedMember)> {
        self.shared.lost()
    }

    /// Forgets a member that is down or lost. Returns `false` for any other name. Other nodes learn
    /// of this when they miss the member.
    pub fn forget(&self, name: &NodeName) -> bool {
        let (members, now) = (self.members(), self.shared.clock.now());
        let member = members.get(name);
        if member.is_some_and(|member| member.state != MemberState::Down) {
            return false;
        }
        let mut core = self.shared.core.lock();
        if let Some(member) = member {
            core.view.forget(name, member.incarnation, now);
            self.shared.wake.notify_one();
        }
        let remembered = core.remembered.remove(name).map(|it| it.incarnation);
        let Some(incarnation) = remembered.max(member.map(|it| it.incarnation)) else {
            return false;
        };
        let unix_s = self.shared.clock.unix_ms() / 1_000;
        core.view.tombstones.add(name, Tombstone { incarnation, unix_s });
        true
    }

    /// Notifies at every change of the view. Clone the borrowed value, and release the borrow
    /// before any other call. A change holds `core` while it waits for the borrow, so another call
    /// would deadlock.
    pub fn watch(&self) -> watch::Receiver<SharedMembers> {
        self.view.clone()
    }

    /// This node's own entry.
    pub fn me(&self) -> Member {
        self.shared.core.lock().me.member()
    }

    /// Sets joining, ready, draining or leaving. A node cannot report itself as down. After it has
    /// left, its state is final.
    pub fn set_state(&self, state: MemberState) {
        let mut core = self.shared.core.lock();
        if state == MemberState::Down || core.left {
            log::warn!(%state, "ignored a state that this node cannot have");
            return;
        }
        core.me.record.state = state;
        self.shared.wake.notify_one();
    }

    /// The other members receive a changed value at once.
    pub fn set_control(&self, membership: RaftMembership) {
        let mut core = self.shared.core.lock();
        if core.me.record.control != Some(membership) {
            core.me.record.control = Some(membership);
            self.shared.wake.notify_one();
        }
    }

    /// Sets the digests of the topic rules and of the application's file that this node applies.
    pub fn set_rules(&self, rules: Option<u64>, apps: Option<u64>) {
        let mut core = self.shared.core.lock();
        if (core.me.record.rules, core.me.record.apps) != (rules, apps) {
            core.me.record.rules = rules;
            core.me.record.apps = apps;
            self.shared.wake.notify_one();
        }
    }

    /// Sets `MemberNetwork::history_digest`.
    pub fn set_history_digest(&self, digest: Option<u64>) {
        let mut core = self.shared.core.lock();
        if std::mem::replace(&mut core.me.record.history_digest, digest) != digest {
            self.shared.wake.notify_one();
        }
    }

    /// A number that rises whenever the clock of another node agrees with this one's.
    pub fn clock_confirmations(&self) -> u64 {
        self.shared.gossip_socket.accepted.load(Ordering::Relaxed)
    }

    /// Sets `MemberNetwork::is_full`.
    pub fn set_full(&self, is_full: bool) {
        if std::mem::replace(&mut self.shared.core.lock().me.record.is_full, is_full) != is_full {
            self.shared.wake.notify_one();
        }
    }

    /// Sets `MemberNetwork::sentinel_names`. Returns `false` if they don't fit into a record.
    pub fn set_sentinel_names(&self, names: String) -> bool {
        let fits = record::is_valid(record::SENTINEL_NAMES, &names);
        if fits {
            self.shared.core.lock().me.record.sentinel_names = names;
            self.shared.wake.notify_one();
        }
        fits
    }

    /// The other members receive the load rounded, and at intervals of a few seconds.
    pub fn set_load(&self, load: Load) {
        self.shared.core.lock().load = load;
    }

    /// Records what a link to this incarnation of a peer shows.
    pub fn evidence(&self, peer: &NodeName, incarnation: Incarnation, evidence: LinkEvidence) {
        let now = self.shared.clock.now();
        let mut core = self.shared.core.lock();
        core.view.evidence(peer, incarnation, evidence, now);
        core.has_had_link |= evidence == LinkEvidence::Up;
        drop(core);
        if !matches!(evidence, LinkEvidence::Pong { .. }) {
            self.shared.wake_if_quiet();
        }
    }

    /// The round trip to the farthest member, without queues.
    pub fn distance(&self) -> Duration {
        Duration::from_micros(self.shared.distance_us.load(Ordering::Relaxed))
    }

    /// Extra time for the distance, added to each time limit for an answer of other members.
    pub fn margin(&self) -> Duration {
        self.distance() * view::MARGIN_ROUND_TRIPS
    }

    /// The members that can relay connections to this peer. Empty unless it needs a relay.
    pub fn relays(&self, peer: &NodeName) -> Vec<NodeName> {
        if self.shared.config.dial.contains_key(peer) {
            return Vec::new();
        }
        self.shared.core.lock().view.relays(peer, self.shared.clock.now())
    }

    /// Whether the peer has answered at its own address since its last link ended.
    pub fn has_direct_path(&self, peer: &NodeName) -> bool {
        self.shared.core.lock().view.has_direct_path(peer)
    }

    /// Sets the way for gossip to members without UDP. The first carrier stays.
    pub fn set_carrier(&self, carrier: Box<dyn GossipCarrier>) {
        let _ = self.shared.gossip_socket.carrier.set(carrier);
    }

    /// Receives a datagram that the link with this peer has carried.
    pub async fn receive(&self, peer: &NodeName, datagram: &[u8]) {
        receiver::receive_from_link(&self.shared, peer, datagram).await;
    }

    /// Whether all members are ready, linked and of a version with quiet gossip, and nothing has
    /// changed for some seconds.
    pub fn is_quiet(&self) -> bool {
        self.shared.core.lock().view.is_quiet()
    }

    /// Whether the incarnation is dead, forgotten or replaced, and therefore cannot come back. A
    /// member that is only silent can.
    pub fn confirmed_dead(&self, replica: &Replica) -> bool {
        let now = self.shared.clock.now();
        self.shared.core.lock().view.confirmed_dead(replica, now)
    }

    /// Whether the last known run of this node has announced its end, as after a drain. A node that
    /// was forgotten after a silence may still run.
    pub fn has_left(&self, name: &NodeName) -> bool {
        self.shared.core.lock().view.has_left(name)
    }

    /// A number that rises when this node learns that the cluster has forgotten it. It rises before
    /// the node is linked again.
    pub fn times_forgotten(&self) -> u64 {
        self.shared.core.lock().times_forgotten
    }

    /// The address to dial for this member's peer port: its override, else the advertised address.
    pub fn dial_address(&self, peer: &NodeName) -> Option<String> {
        let to = self.shared.config.dial.get(peer).map(ToString::to_string);
        to.or_else(|| Some(self.view.borrow().get(peer)?.addresses.peer.clone()))
    }

    /// Gossips with these seeds at once. Returns when one has answered, with the names of the
    /// members that are then visible. After an error, the node does not try these seeds again.
    pub async fn join(&self, seeds: Vec<String>) -> anyhow::Result<Vec<NodeName>> {
        let shared = &self.shared;
        let found = shared.resolve(&seeds).await;
        anyhow::ensure!(
            !found.is_empty(),
            "{} has no address other than this node's own",
            seeds.join(", ")
        );
        anyhow::ensure!(!shared.core.lock().left, "this node has left the cluster");
        let replies = shared.query(&found, JOIN_WITHIN, 1).await;
        let Some(reply) = replies.first() else {
            if let Some(why) = self.isolated() {
                anyhow::bail!("no answer from {}: {why}", seeds.join(", "));
            }
            anyhow::bail!(
                "no answer from {}; check that the node runs, and has the same cluster.name and cluster.secret",
                seeds.join(", ")
            );
        };
        if let Some(error) =
            start::in_use(&replies, shared.gossip_socket.address(), &shared.config.name)
        {
            return Err(error.into());
        }
        let mut added = seeds;
        {
            let mut core = shared.core.lock();
            added.retain(|seed| !core.seeds.contains(seed));
            added.truncate(SEEDS_MAX.saturating_sub(core.seeds.len()));
            core.seeds.extend_from_slice(&added);
        }
        shared.seek.notify_one();
        let seen = self.see(reply).await;
        if seen.is_err() {
            shared.core.lock().seeds.retain(|seed| !added.contains(seed));
        }
        seen
    }

    /// Waits until the node that answered, and the members that it sees, are members here too.
    async fn see(&self, reply: &Reply) -> anyhow::Result<Vec<NodeName>> {
        let all: BTreeSet<_> =
            reply.answer.members.iter().filter_map(|name| NodeName::parse(name).ok()).collect();
        let live = |members: &SharedMembers| {
            let live = members.iter().filter(|member| member.me || member.state.is_live());
            live.map(|member| member.name.clone()).collect::<BTreeSet<_>>()
        };
        let mut view = self.view.clone();
        let seen = view.wait_for(|members| all.is_subset(&live(members)));
        // After a timeout, the members seen so far count.
        let _ = tokio::time::timeout(SEE_WITHIN, seen).await;
        let seen = live(&self.members());
        if !seen.contains(&reply.name) {
            let why = self.isolated().unwrap_or_else(|| "its gossip does not arrive".to_owned());
            anyhow::bail!(
                "`{}` answered, but this node does not see it as a member: {why}",
                reply.name
            );
        }
        Ok(seen.into_iter().collect())
    }

    /// Announces that this node leaves, waits for three gossip rounds, and stops gossip.
    pub async fn leave(&self) {
        let shared = &self.shared;
        self.set_state(MemberState::Leaving);
        tokio::time::sleep(shared.config.gossip_interval * LEAVE_ROUNDS).await;
        let incarnation = self.me().incarnation.0;
        // Sent twice, because nothing acknowledges it. A node that misses both messages removes
        // the leaving member after a short silence.
        for _ in 0..2 {
            driver::send_to_all(shared, &Control::Farewell { incarnation }).await;
        }
        shared.core.lock().left = true;
        shared.wake.notify_one();
    }

    /// Why this node considers itself isolated, if it does.
    pub fn isolated(&self) -> Option<String> {
        self.shared.core.lock().isolated.clone()
    }

    /// Whether this node searches for peers, is isolated, and has never had a link.
    pub fn has_failed_to_join(&self) -> bool {
        self.shared.has_failed_to_join.load(Ordering::Relaxed)
    }

    pub fn problems(&self) -> Vec<Problem> {
        self.shared.core.lock().problems.clone()
    }

    /// Counts of rejected datagrams and messages, by reason.
    pub fn gossip_rejected(&self) -> Vec<(&'static str, u64)> {
        self.shared.gossip_socket.rejections().all()
    }

    /// The first secret seals from here on, and every secret opens. Without secrets, the key is
    /// derived from the cluster's name.
    pub fn set_secrets(&self, secrets: &[Secret]) {
        self.shared.gossip_socket.set_keyring(Keyring::new(&self.shared.config.cluster, secrets));
    }
}

#[cfg(test)]
mod tests;
