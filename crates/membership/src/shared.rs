//! State that the tasks and handles of one node's membership share.
//!
//! Lock order: `core`, then any lock inside `gossip_socket`. No lock is held across an await.

use std::collections::{BTreeSet, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc, watch};
use waxwing_base::types::{Incarnation, NodeName, Time};
use waxwing_runtime::log;
use waxwing_runtime::problem_codes::SEEDS_UNREACHABLE;
use waxwing_runtime::supervise::Clock;

use super::config::MembershipConfig;
use super::envelope::{Answer, Control, INCARNATION_MAX, Refusal};
use super::expected::ExpectedMembers;
use super::gossip::{Inbox, Saved};
use super::gossip_socket::GossipSocket;
use super::isolation;
use super::member::{MemberState, Members, SharedMembers};
use super::own_address::ProbeReplies;
use super::partitions::Partitions;
use super::problems::{self, Findings, Problem};
use super::record::{self, NodeRecord};
use super::remembered::{self, RememberedMember, RememberedMembers};
use super::seeds::Lookup;
use super::tombstones::Tombstone;
use super::view::{GossipEntry, LocalNode, PeerLinkStatus, View};
use super::{Load, own_address, seeds};

/// How long a refusal stays valid. A node that refuses repeats it every second.
const REFUSED_FOR: Duration = Duration::from_secs(4);
/// Interval between queries to an address that has not answered.
const QUERY_EVERY: Duration = Duration::from_millis(250);
const QUERIES_MAX: usize = 256;
/// Time for seeds to answer before their silence is a problem.
const ALONE_FOR: Duration = Duration::from_secs(3);
/// Time without UDP, and with a link, after which the status reports it.
const UDP_BLOCKED_AFTER: Duration = Duration::from_secs(6);
const LOG_ALONE_EVERY: Duration = Duration::from_secs(600);
/// Time without any member after which the seeds are probed. It ends well before a starting node is
/// ready without them.
const PROBE_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct MembershipInner {
    pub(super) config: MembershipConfig,
    pub(super) clock: Clock,
    pub(super) gossip_socket: Arc<GossipSocket>,
    pub(super) inbox: Arc<Inbox>,
    pub(super) core: Mutex<Core>,
    pub(super) members: watch::Sender<SharedMembers>,
    /// Wakes the driver before its next tick, for example because this node's record has changed.
    pub(super) wake: Notify,
    /// Starts a search for seeds at once.
    pub(super) seek: Notify,
    /// The round trip to the farthest member.
    pub(super) distance_us: AtomicU64,
    pub(super) has_failed_to_join: AtomicBool,
    pending_queries: Mutex<HashMap<u64, PendingQuery>>,
}

#[derive(Debug)]
pub(super) struct Core {
    pub(super) me: LocalNode,
    pub(super) view: View,
    pub(super) seeds: Vec<String>,
    pub(super) remembered: RememberedMembers,
    pub(super) load: Load,
    load_published: Option<Time>,
    /// This node's record as chitchat has it.
    announced: Option<NodeRecord>,
    pub(super) isolated: Option<String>,
    pub(super) has_had_link: bool,
    pub(super) problems: Vec<Problem>,
    refused: Option<(Refusal, Time)>,
    /// An incarnation of this node that others know, and that is at least as high as its own.
    newer_incarnation: Option<Incarnation>,
    pub(super) partitions: Partitions,
    pub(super) times_forgotten: u64,
    pub(super) left: bool,
    pub(super) saved: Option<Saved>,
    pub(super) not_stored: Option<String>,
    pub(super) expected: ExpectedMembers,
    /// Results of the last lookup of the seeds.
    lookups: Vec<Lookup>,
    /// Since when no other member is known, not even one that is down.
    alone_since: Option<Time>,
    alone_logged: Option<Time>,
    pub(super) probe_replies: ProbeReplies,
}

impl Core {
    /// Ignores incarnations that leave no room for a higher one.
    pub(super) fn note_newer_incarnation(&mut self, other: Incarnation) {
        if other.0 < INCARNATION_MAX {
            self.newer_incarnation = self.newer_incarnation.max(Some(other));
        }
    }

    pub(super) fn has_other_seeds(&self) -> bool {
        self.lookups.len() < self.seeds.len() || self.lookups.iter().any(Lookup::may_be_other)
    }

    pub(super) fn other_seeds(&self) -> BTreeSet<String> {
        let of_seed = |seed: &String| match self.lookups.iter().find(|it| it.seed == *seed) {
            Some(Lookup { addresses, failed: None, .. }) => {
                addresses.iter().map(ToString::to_string).collect()
            }
            _ => vec![seed.clone()],
        };
        self.seeds.iter().flat_map(of_seed).collect()
    }

    pub(super) fn is_missing_in_dns(&self) -> bool {
        matches!(&self.lookups[..], [only] if only.lacks_own)
    }

    pub(super) fn update_remembered(&mut self, members: &Members, unix_s: u64) {
        remembered::update(&mut self.remembered, members, |name, incarnation| {
            if self.view.has_left(name) {
                self.view.tombstones.add(name, Tombstone { incarnation, unix_s });
            }
            self.view.tombstones.covers(name, incarnation)
        });
    }

    /// Logs that no seed answers: once, and then rarely.
    fn log_alone(&mut self, now: Time) {
        let problem = self.problems.iter().find(|problem| problem.code == SEEDS_UNREACHABLE);
        let Some(Problem { message, hint, .. }) = problem else {
            if self.alone_since.is_none() {
                self.alone_logged = None;
            }
            return;
        };
        if self.alone_logged.is_none_or(|at| now.since(at) >= LOG_ALONE_EVERY) {
            self.alone_logged = Some(now);
            log::warn!(hint, "{message}");
        }
    }
}

#[derive(Debug)]
struct PendingQuery {
    address: SocketAddr,
    reply: mpsc::Sender<Reply>,
}

/// The answer of one seed.
#[derive(Debug, Clone)]
pub(super) struct Reply {
    pub(super) address: SocketAddr,
    pub(super) name: NodeName,
    pub(super) answer: Answer,
}

/// What the driver does after a tick.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TickOutcome {
    Continue,
    Left,
    /// Restart gossip with an incarnation above this one.
    Reincarnate(Incarnation),
}

impl MembershipInner {
    pub(super) fn new(
        config: MembershipConfig,
        clock: Clock,
        gossip_socket: GossipSocket,
        me: LocalNode,
        view: View,
    ) -> Self {
        let seeds = config.seeds.clone();
        let core = Core {
            me,
            view,
            seeds,
            remembered: config.remembered.clone(),
            load: Load::default(),
            load_published: None,
            announced: None,
            isolated: None,
            has_had_link: false,
            problems: Vec::new(),
            refused: None,
            newer_incarnation: None,
            partitions: Partitions::default(),
            times_forgotten: 0,
            left: false,
            saved: None,
            not_stored: None,
            expected: ExpectedMembers::default(),
            lookups: Vec::new(),
            alone_since: None,
            alone_logged: None,
            probe_replies: ProbeReplies::default(),
        };
        Self {
            config,
            clock,
            gossip_socket: Arc::new(gossip_socket),
            inbox: Arc::default(),
            core: Mutex::new(core),
            members: watch::Sender::default(),
            wake: Notify::new(),
            seek: Notify::new(),
            distance_us: AtomicU64::new(0),
            has_failed_to_join: AtomicBool::new(false),
            pending_queries: Mutex::default(),
        }
    }

    /// The record that this node announces.
    pub(super) fn own_record(&self) -> NodeRecord {
        let now = self.clock.now();
        let mut core = self.core.lock();
        let coarse = record::quantised(core.load);
        let due = core.load_published.is_none_or(|at| now.since(at) >= record::LOAD_EVERY);
        if due && coarse != core.me.record.load {
            core.me.record.load = coarse;
            core.load_published = Some(now);
        }
        core.me.record.failed_paths = core.view.failed_paths(now);
        let record = core.me.record.clone();
        if core.announced.replace(record.clone()).is_none_or(|it| record.has_news_since(&it)) {
            core.view.note_news(now);
        }
        record
    }

    /// Wakes the driver, unless it ticks soon anyway.
    pub(super) fn wake_if_quiet(&self) {
        if self.core.lock().view.is_quiet() {
            self.wake.notify_one();
        }
    }

    /// Decides whether this node is settled, and whether gossip is quiet.
    fn set_pace(&self, core: &mut Core, now: Time) {
        let peers = self.gossip_socket.peers().lock();
        let is_settled = core.me.record.state == MemberState::Ready
            && core.view.is_settled(|address| Some(peers.history(address, now)?.ago));
        if std::mem::replace(&mut core.me.record.is_settled, is_settled) != is_settled {
            self.wake.notify_one();
        }
        core.view.set_pace(is_settled, now);
    }

    /// Merges the entries of chitchat into the view, and publishes the view if it has changed.
    pub(super) fn merge(&self, entries: &[GossipEntry], saved: Saved) -> TickOutcome {
        let now = self.clock.now();
        let mut core = self.core.lock();
        let core = &mut *core;
        core.saved = Some(saved);
        let merged = core.view.tick(now, &core.me, entries);
        self.set_pace(core, now);
        core.partitions.note(&merged.members, self.config.forget_after, now);
        self.gossip_socket.set_routes(core.view.all_addresses());
        self.distance_us.store(core.view.distance(now).as_micros() as u64, Ordering::Relaxed);
        let before = self.live_peers();
        let changed = self.members.send_if_modified(|members| {
            let changed = **members != *merged.members;
            *members = merged.members.clone();
            changed
        });
        if changed {
            core.update_remembered(&merged.members, self.clock.unix_ms() / 1_000);
            self.gossip_socket.set_names(core.view.addresses());
        }
        if changed && before > 0 && self.live_peers() == 0 {
            self.seek.notify_one();
        }
        core.refused = core.refused.filter(|(_, at)| now.since(*at) < REFUSED_FOR);
        let alone = merged.members.iter().count() == 1;
        let unreachable = core.probe_replies.proof(now).filter(|_| alone).map(|source| {
            let why = problems::unreachable(&self.config.advertised.peer, source);
            if core.isolated.is_none() {
                log::warn!("{why}");
            }
            why
        });
        let is_unreachable = unreachable.is_some();
        core.isolated = core
            .refused
            .map(|(refusal, _)| problems::refused(&core.me.replica.name, refusal))
            .or_else(|| self.isolation_reason(&core.view, now))
            .or(unreachable);
        let has_peers = core.has_other_seeds() || !self.config.remembered.is_empty();
        let has_failed = has_peers && core.isolated.is_some() && !core.has_had_link;
        self.has_failed_to_join.store(has_failed, Ordering::Relaxed);
        let unanswered = self.unanswered(core, alone, now).filter(|_| !is_unreachable);
        let has_far_seed =
            || seeds::addresses(&core.lookups).iter().any(|it| !it.ip().is_loopback());
        let is_loopback = alone && core.me.address.ip().is_loopback() && has_far_seed();
        let findings = Findings {
            conflicts: &merged.conflicts,
            left_out: &merged.left_out,
            members_max: self.config.members_max,
            isolated: core.isolated.as_deref(),
            is_refused: core.refused.is_some(),
            skewed: &self.gossip_socket.skewed(),
            unknown_key: self.gossip_socket.unknown_key(),
            unanswered: unanswered.as_deref(),
            loopback: is_loopback.then_some(&self.config.advertised.peer),
            without_udp: &self.without_udp(&core.view, now),
            not_stored: core.not_stored.as_deref(),
        };
        let problems = problems::list(&findings, &core.problems, now);
        core.problems = problems;
        core.log_alone(now);
        if core.left {
            return TickOutcome::Left;
        }
        match core.newer_incarnation.take().max(merged.newer_incarnation) {
            Some(other) if other >= core.me.replica.incarnation => TickOutcome::Reincarnate(other),
            _ => TickOutcome::Continue,
        }
    }

    /// Performs the tick of a node without seeds and peers, which has nothing to merge. Returns
    /// `false` for any other node.
    pub(super) fn tick_alone(&self, now: Time) -> bool {
        let mut core = self.core.lock();
        core.seeds.is_empty() && core.view.tick_alone(now)
    }

    /// Describes the seeds that do not answer while no other member is known.
    fn unanswered(&self, core: &mut Core, alone: bool, now: Time) -> Option<String> {
        if !alone || core.left || core.me.record.state == MemberState::Leaving {
            core.alone_since = None;
            return None;
        }
        let since = *core.alone_since.get_or_insert(now);
        if now.since(since) < ALONE_FOR {
            return None;
        }
        let peers = self.gossip_socket.peers().lock();
        let heard = |address| peers.history(address, now).is_some_and(|it| it.ago < ALONE_FOR);
        seeds::unanswered(&core.lookups, heard)
    }

    /// The linked members with which UDP fails.
    fn without_udp(&self, view: &View, now: Time) -> Vec<(NodeName, SocketAddr)> {
        let peers = self.gossip_socket.peers().lock();
        let linked = view.linked(UDP_BLOCKED_AFTER, now).filter(|_| !view.muted(now));
        let blocked =
            linked.filter(|(_, address)| peers.lacks_udp(*address, UDP_BLOCKED_AFTER, now));
        blocked.map(|(name, address)| (name.clone(), address)).collect()
    }

    fn live_peers(&self) -> usize {
        self.members.borrow().live_peers().count()
    }

    fn isolation_reason(&self, view: &View, now: Time) -> Option<String> {
        // After a pause, this node first reads datagrams from before the pause.
        if view.muted(now) {
            return None;
        }
        let link_statuses: Vec<_> = view.link_statuses(now).collect();
        let peers = self.gossip_socket.peers().lock();
        // A peer that considers this node down also seems down from here, but may still be heard.
        let history = |status: &PeerLinkStatus| {
            let mut history = peers.history(status.address, now)?;
            // A linked peer hears this node over the link.
            history.heard_us = status.is_linked.then_some(Duration::ZERO).or(history.heard_us);
            Some(history)
        };
        let heard: Vec<_> = link_statuses.iter().filter_map(history).collect();
        drop(peers);
        let links: Vec<_> = link_statuses
            .iter()
            .filter(|status| status.live || status.is_unreachable)
            .map(|status| status.failing)
            .collect();
        isolation::isolation_reason(&heard, &links, view.timing().detection)
    }

    /// Queries these addresses about this node's name. Returns when `enough` have answered, or
    /// after `within`.
    pub(super) async fn query(
        &self,
        addresses: &[SocketAddr],
        within: Duration,
        enough: usize,
    ) -> Vec<Reply> {
        let (reply, mut replies) = mpsc::channel(QUERIES_MAX);
        let queried: Vec<_> = addresses
            .iter()
            .take(QUERIES_MAX)
            .filter_map(|address| Some((getrandom::u64().ok()?, *address)))
            .collect();
        self.pending_queries.lock().extend(queried.iter().map(|(nonce, address)| {
            (*nonce, PendingQuery { address: *address, reply: reply.clone() })
        }));
        let mut got: Vec<Reply> = Vec::new();
        let querying = async {
            let mut again = tokio::time::interval(QUERY_EVERY);
            while got.len() < enough.min(queried.len()) {
                tokio::select! {
                    Some(reply) = replies.recv() => {
                        if got.iter().all(|earlier| earlier.address != reply.address) {
                            got.push(reply);
                        }
                    }
                    _ = again.tick() => {
                        for (nonce, address) in &queried {
                            if got.iter().all(|reply| reply.address != *address) {
                                self.gossip_socket.send_query(*address, *nonce).await;
                            }
                        }
                    }
                }
            }
        };
        let _ = tokio::time::timeout(within, querying).await;
        let mut all = self.pending_queries.lock();
        queried.iter().for_each(|(nonce, _)| drop(all.remove(nonce)));
        drop(all);
        got
    }

    pub(super) fn answered(&self, nonce: u64, name: &NodeName, answer: Answer) {
        if let Some(pending) = self.pending_queries.lock().get(&nonce) {
            let reply = Reply { address: pending.address, name: name.clone(), answer };
            // The channel is full if enough answers have arrived.
            let _ = pending.reply.try_send(reply);
        }
    }

    pub(super) fn refused(&self, by: &NodeName, incarnation: u64, refusal: Refusal) {
        let now = self.clock.now();
        let mut core = self.core.lock();
        // A refusal of an earlier run with this name and address is outdated.
        if core.me.replica.incarnation.0 != incarnation || core.left {
            return;
        }
        match refusal {
            Refusal::Floor(floor) => {
                core.times_forgotten += u64::from(core.partitions.has_outnumbered(by).is_none());
                core.note_newer_incarnation(Incarnation(floor));
            }
            Refusal::NameInUse(_) | Refusal::Full { .. } => core.refused = Some((refusal, now)),
        }
        self.wake.notify_one();
    }

    /// A node of the larger side of a partition has forgotten this incarnation.
    pub(super) fn outnumbered(&self, by: &NodeName, incarnation: u64) {
        let mut core = self.core.lock();
        // Both nodes can have a majority if only their own connection was broken.
        let is_larger = core.partitions.has_outnumbered(by) == Some(true);
        core.times_forgotten +=
            u64::from(core.me.replica.incarnation.0 == incarnation && !is_larger);
    }

    /// Probes the seeds if this node has known no other member for some time.
    pub(super) async fn probe_seeds(&self) {
        let now = self.clock.now();
        let seeds = {
            let core = self.core.lock();
            if core.alone_since.is_none_or(|since| now.since(since) < PROBE_AFTER) {
                return;
            }
            seeds::addresses(&core.lookups)
        };
        for seed in seeds {
            self.gossip_socket.send_control(seed, &Control::Probe).await;
        }
    }

    /// Records the reply to a probe. `source` is where the probe came from.
    pub(super) fn probe_answered(&self, boot: u64, source: SocketAddr) {
        if boot != self.gossip_socket.boot() {
            return;
        }
        let now = self.clock.now();
        if self.core.lock().probe_replies.add(source, now) {
            // If the seeds can reach this node, it has a member before the next reply.
            self.seek.notify_one();
        }
    }

    /// Returns this node's new address, if DNS has changed.
    pub(super) async fn new_address(&self) -> Option<SocketAddr> {
        let is_wrong = self.core.lock().probe_replies.proof(self.clock.now()).is_some();
        let own = self.gossip_socket.own();
        if own_address::is_loopback_name(&self.config.advertised.peer, own) {
            let core = self.core.lock();
            let mut others = seeds::addresses(&core.lookups);
            others.extend(core.view.all_addresses().map(|(_, address)| address));
            drop(core);
            if let Some(address) = own_address::towards(&others, own) {
                return Some(address);
            }
        }
        own_address::changed(&self.config.advertised.peer, own, is_wrong).await
    }

    /// Resolves the seeds, and stores the results.
    pub(super) async fn look_up_seeds(&self, seeds: &[String]) -> Vec<SocketAddr> {
        let lookups = seeds::look_up(seeds, self.gossip_socket.own()).await;
        let found = seeds::addresses(&lookups);
        self.core.lock().lookups = lookups;
        found
    }

    pub(super) fn lost(&self) -> Vec<(NodeName, RememberedMember)> {
        let members = self.members.borrow().clone();
        remembered::lost(&self.core.lock().remembered, &members)
    }

    /// Resolves the addresses of the remembered members that the view lacks.
    pub(super) async fn resolve_lost(&self) -> Vec<SocketAddr> {
        let lost: Vec<_> = self.lost().into_iter().map(|(_, member)| member.address).collect();
        self.resolve(&lost).await
    }

    pub(super) async fn resolve(&self, seeds: &[String]) -> Vec<SocketAddr> {
        seeds::resolve(seeds, self.gossip_socket.own()).await
    }
}
