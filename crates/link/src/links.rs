//! All links of this node: one dialer task for each member, and one acceptor for all.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::RwLock;
use waxwing_base::types::{Incarnation, NodeName};
use waxwing_config::Secret;
use waxwing_membership::{GossipCarrier, MemberState, SharedMembers};
use waxwing_runtime::net::{Listener, SharedNetwork};
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor, Task, TaskHandle};

use super::calls::{CallError, CallHandler, CallKind, Calls};
use super::error::LinkError;
use super::fence::ReaderFence;
use super::frame::{NONCE_LEN, Nonce};
use super::gossip::GossipWriters;
use super::monitor::LinkMonitor;
use super::proof::Keys;
use super::session::Credentials;
use super::windows::Windows;
use super::{
    LinkConfig, LinkHandler, LinkReport, PeerDirectory, StateHandler, acceptor, calls, dialer,
};

/// Interval between checks for expired content.
const EXPIRE_EVERY: Duration = Duration::from_secs(1);

/// State that the tasks of this module share.
pub(super) struct LinksInner {
    pub config: LinkConfig,
    credentials: RwLock<Arc<Credentials>>,
    pub directory: Arc<dyn PeerDirectory>,
    pub network: SharedNetwork,
    pub supervisor: Supervisor,
    pub clock: Clock,
    pub handler: Arc<dyn LinkHandler>,
    pub state: Arc<dyn StateHandler>,
    pub monitor: LinkMonitor,
    pub fence: ReaderFence,
    pub windows: Windows,
    pub calls: Calls,
    pub gossip: GossipWriters,
    attempts: AtomicU64,
}

impl fmt::Debug for LinksInner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("name", &self.config.name).finish_non_exhaustive()
    }
}

impl LinksInner {
    pub(super) fn credentials(&self) -> Arc<Credentials> {
        self.credentials.read().clone()
    }

    /// The time for a dialer's handshake. It is shorter than for unauthenticated callers, because
    /// the dialer tries again at once. If handshake packets get lost, a long wait would keep two
    /// reachable nodes apart.
    pub(super) fn dial_limit(&self) -> Duration {
        self.config.limits.handshake.min(self.config.limits.silence) + self.directory.margin()
    }

    /// Returns the number of the next dial attempt. One counter serves all peers and incarnations.
    pub(super) fn next_attempt(&self) -> u64 {
        self.attempts.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// Returns random bytes from the operating system.
pub(super) fn nonce() -> Result<Nonce, LinkError> {
    let mut nonce = [0; NONCE_LEN];
    getrandom::fill(&mut nonce).map_err(|err| LinkError::Random(err.to_string()))?;
    Ok(nonce)
}

/// Calls members about topics with history. Its reference to the links is weak, because the links
/// keep its owner.
#[derive(Debug, Clone)]
pub struct HistoryCaller(Weak<LinksInner>);

impl HistoryCaller {
    /// The call has no time limit of its own.
    pub async fn call(&self, peer: &NodeName, payload: Bytes) -> Result<Bytes, CallError> {
        let stopped = || CallError::NotSent("this node has stopped".to_owned());
        let shared = self.0.upgrade().ok_or_else(stopped)?;
        calls::call(&shared, CallKind::History, peer, payload).await
    }
}

#[derive(Debug)]
pub struct Links {
    shared: Arc<LinksInner>,
}

#[derive(Debug, Clone)]
pub struct LinksHandle {
    shared: Arc<LinksInner>,
}

impl Links {
    pub fn new(
        config: LinkConfig,
        directory: Arc<dyn PeerDirectory>,
        network: SharedNetwork,
        supervisor: Supervisor,
        clock: Clock,
        handler: Arc<dyn LinkHandler>,
        state: Arc<dyn StateHandler>,
    ) -> Self {
        let credentials = Credentials {
            cluster: config.cluster.clone(),
            name: config.name.clone(),
            keys: Keys::derive(&config.cluster, &config.secrets),
            versions: config.versions.clone(),
            settings: config.settings.clone(),
        };
        Self {
            shared: Arc::new(LinksInner {
                config,
                credentials: RwLock::new(Arc::new(credentials)),
                directory,
                network,
                supervisor,
                clock,
                handler,
                state,
                monitor: LinkMonitor::default(),
                fence: ReaderFence::default(),
                windows: Windows::default(),
                calls: Calls::default(),
                gossip: GossipWriters::default(),
                attempts: AtomicU64::new(0),
            }),
        }
    }

    pub fn handle(&self) -> LinksHandle {
        LinksHandle { shared: self.shared.clone() }
    }

    /// Dials and accepts until `shutdown`. Returns when all links have ended.
    pub fn run(self, listener: Listener, shutdown: Shutdown) -> BoxFuture<'static, ()> {
        // The box keeps `node` from compiling both ends of a link again.
        Box::pin(async move {
            let accepting = acceptor::serve(self.shared.clone(), listener, shutdown.clone());
            let dialing = follow_members(self.shared, shutdown);
            tokio::join!(Box::pin(accepting), dialing);
        })
    }
}

impl LinksHandle {
    /// Two entries for each other member, sorted by name.
    pub fn report(&self) -> Vec<LinkReport> {
        self.shared.monitor.report(&self.shared.windows, self.shared.clock.now())
    }

    /// Whether the links with this incarnation are up in both directions.
    pub fn connected(&self, peer: &NodeName, incarnation: Incarnation) -> bool {
        self.shared.monitor.connected(peer, incarnation)
    }

    /// Sets the handler for Raft calls from other members. The first handler stays.
    pub fn answer_calls(&self, handler: Arc<dyn CallHandler>) {
        self.shared.calls.answer_with(CallKind::Control, handler);
    }

    /// Calls the Raft handler of a member. The call has no time limit of its own.
    pub async fn call(&self, peer: &NodeName, payload: Bytes) -> Result<Bytes, CallError> {
        calls::call(&self.shared, CallKind::Control, peer, payload).await
    }

    /// Like `answer_calls`, for calls about topics with history.
    pub fn answer_history_calls(&self, handler: Arc<dyn CallHandler>) {
        self.shared.calls.answer_with(CallKind::History, handler);
    }

    /// Like `answer_calls`, for what operators want to know of all nodes.
    pub fn answer_status_calls(&self, handler: Arc<dyn CallHandler>) {
        self.shared.calls.answer_with(CallKind::Status, handler);
    }

    /// Calls the handler of `answer_status_calls` of a member. The call has no time limit of its
    /// own.
    pub async fn call_status(&self, peer: &NodeName, payload: Bytes) -> Result<Bytes, CallError> {
        calls::call(&self.shared, CallKind::Status, peer, payload).await
    }

    /// Like `answer_calls`, for confirmations that a user is removed.
    pub fn answer_removal_calls(&self, handler: Arc<dyn CallHandler>) {
        self.shared.calls.answer_with(CallKind::Removal, handler);
    }

    /// Like `call_status`, for the handler of `answer_removal_calls`.
    pub async fn call_removal(&self, peer: &NodeName, payload: Bytes) -> Result<Bytes, CallError> {
        calls::call(&self.shared, CallKind::Removal, peer, payload).await
    }

    /// Extra time for the distance, added to each time limit for an answer.
    pub fn margin(&self) -> Duration {
        self.shared.directory.margin()
    }

    pub fn gossip_carrier(&self) -> Box<dyn GossipCarrier> {
        Box::new(self.shared.gossip.clone())
    }

    pub fn history_caller(&self) -> HistoryCaller {
        HistoryCaller(Arc::downgrade(&self.shared))
    }

    /// Applies to future handshakes. Links that are up stay up.
    pub fn set_secrets(&self, secrets: &[Secret]) {
        let keys = Keys::derive(&self.shared.config.cluster, secrets);
        let mut credentials = self.shared.credentials.write();
        *credentials = Arc::new(Credentials { keys, ..(**credentials).clone() });
    }
}

/// Runs one dialer for each member, and ends links whose incarnations are outdated.
async fn follow_members(shared: Arc<LinksInner>, shutdown: Shutdown) {
    let mut dialers = BTreeMap::<NodeName, TaskHandle>::new();
    let mut view = shared.directory.watch();
    let mut expiry = shared.clock.ticks(EXPIRE_EVERY);
    loop {
        let members = view.borrow_and_update().clone();
        for gone in retain_members(&shared, &members, &mut dialers) {
            gone.abort();
            gone.ended().await;
        }
        let own = shared.directory.me().incarnation;
        shared.fence.retain(
            |peer, epoch| {
                let current = members.get(peer).map(|member| member.incarnation);
                epoch.receiver == own
                    && current == Some(epoch.sender)
                    && !is_unreachable(&members, peer)
            },
            |peer| is_peer(&members, peer),
        );
        let changed = loop {
            tokio::select! {
                changed = view.changed() => break Some(changed),
                () = shutdown.cancelled() => break None,
                _ = expiry.tick() => {
                    let age = shared.config.limits.window_age;
                    shared.windows.expire(shared.clock.now(), age);
                }
            }
        };
        let Some(changed) = changed else { break };
        if changed.is_err() {
            shutdown.cancelled().await;
            break;
        }
    }
    for (_, dialer) in dialers {
        dialer.abort();
        dialer.ended().await;
    }
}

/// Starts dialers for new members. Returns the dialers of peers that have left.
fn retain_members(
    shared: &Arc<LinksInner>,
    members: &SharedMembers,
    dialers: &mut BTreeMap<NodeName, TaskHandle>,
) -> Vec<TaskHandle> {
    let gone: Vec<_> = dialers.keys().filter(|peer| !is_peer(members, peer)).cloned().collect();
    let gone = gone.iter().filter_map(|peer| dialers.remove(peer)).collect();
    shared.monitor.retain(|peer| is_peer(members, peer));
    shared.windows.retain(|peer| is_peer(members, peer));
    for member in members.iter().filter(|member| !member.me) {
        let peer = &member.name;
        shared.monitor.add(peer);
        // A leaving member keeps its link, and gets no new one.
        if member.state != MemberState::Leaving && !dialers.contains_key(peer) {
            let (shared, name) = (shared.clone(), peer.clone());
            let task = Task::LinkDialer(peer.clone());
            let dialer = shared.supervisor.clone().spawn_restarting(task, move || {
                Box::pin(dialer::keep_link(shared.clone(), name.clone()))
            });
            dialers.insert(peer.clone(), dialer);
        }
    }
    gone
}

fn is_peer(members: &SharedMembers, peer: &NodeName) -> bool {
    members.get(peer).is_some_and(|member| !member.me)
}

/// An unreachable member may open no link and make no call. Otherwise it could still publish and
/// lead the Raft group while it counts as down. A node without a live peer refuses no member,
/// because the fault may be its own.
pub(super) fn is_unreachable(members: &SharedMembers, peer: &NodeName) -> bool {
    members.get(peer).is_some_and(|member| member.network.is_unreachable)
        && members.live_peers().next().is_some()
}
