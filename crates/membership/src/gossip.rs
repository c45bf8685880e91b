//! Runs chitchat over the sealed gossip socket. Each run belongs to one incarnation.
//!
//! chitchat's own timer gives the rounds of quiet gossip. `driver` adds those of fast gossip.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use chitchat::transport::{Socket, Transport};
use chitchat::{
    ChitchatConfig, ChitchatHandle, ChitchatId, ChitchatMessage, Deserializable,
    FailureDetectorConfig, ListenerHandle, NodeState, Serializable,
};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use waxwing_base::types::{Incarnation, NodeName, Replica};

use super::check::{self, Bounds};
use super::envelope::Kind;
use super::gossip_socket::GossipSocket;
use super::record::{self, NodeRecord};
use super::rejected::Rejected;
use super::view::{GossipEntry, LocalNode};

/// Limit for messages that wait for chitchat. Further messages are dropped, as the network might
/// drop them.
const INBOX: usize = 256;
/// Limit for a decompressed message, as a multiple of its size on the network.
const INFLATION: usize = 16;
/// Entries per member. Restarts leave old entries behind for a while.
const ROWS: usize = 4;
const PHI: f64 = 8.0;
const WINDOW: usize = 100;
const MAX_INTERVAL: Duration = Duration::from_secs(5);
/// Quiet gossip is this many times slower than fast gossip.
const QUIET_FACTOR: u32 = 10;
/// Quiet gossip has at least this many rounds in `forget_after`, because chitchat needs some rounds
/// to notice a dead node and to drop its entry.
const QUIET_ROUNDS_MIN: u32 = 50;

type Received = (SocketAddr, ChitchatMessage);

/// Passes messages from the receiver to the current run of chitchat.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    to: Mutex<Option<mpsc::Sender<Received>>>,
    /// Incarnations that chitchat has entries for. Above the limit, messages about further
    /// incarnations are rejected.
    known: Mutex<HashSet<ChitchatId>>,
}

impl Inbox {
    fn open(&self) -> mpsc::Receiver<Received> {
        let (sender, receiver) = mpsc::channel(INBOX);
        *self.to.lock() = Some(sender);
        receiver
    }

    /// Closes the channel of the current run of chitchat, which ends the run.
    #[cfg(test)]
    pub(super) fn break_for_test(&self) {
        self.to.lock().take();
    }

    /// `from` is the advertised address of the authenticated sender. chitchat answers to it.
    pub(super) fn put(
        &self,
        from: SocketAddr,
        bytes: &[u8],
        message_max: usize,
        members_max: usize,
    ) -> Result<(), Rejected> {
        let rows_max = members_max * ROWS;
        let bounds = Bounds { inflated: message_max * INFLATION, nodes: rows_max };
        let mentioned = check::check(bytes, bounds)?;
        {
            let known = self.known.lock();
            if known.len() >= rows_max && mentioned.iter().any(|id| !known.contains(id)) {
                return Err(Rejected::Content);
            }
        }
        let message =
            ChitchatMessage::deserialize(&mut &bytes[..]).map_err(|_| Rejected::Content)?;
        match self.to.lock().as_ref().map(|to| to.try_send((from, message))) {
            Some(Err(mpsc::error::TrySendError::Full(_))) => Err(Rejected::Overrun),
            // Between two runs of chitchat, messages are dropped.
            Some(Ok(()) | Err(mpsc::error::TrySendError::Closed(_))) | None => Ok(()),
        }
    }
}

struct SealedTransport {
    gossip_socket: Arc<GossipSocket>,
    inbox: Arc<Inbox>,
}

struct SealedSocket {
    gossip_socket: Arc<GossipSocket>,
    inbox: mpsc::Receiver<Received>,
}

#[async_trait]
impl Transport for SealedTransport {
    async fn open(&self, _listen: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        Ok(Box::new(SealedSocket {
            gossip_socket: self.gossip_socket.clone(),
            inbox: self.inbox.open(),
        }))
    }
}

#[async_trait]
impl Socket for SealedSocket {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        self.gossip_socket.send(to, Kind::Gossip, &message.serialize_to_vec()).await;
        Ok(())
    }

    async fn recv(&mut self) -> anyhow::Result<Received> {
        self.inbox
            .recv()
            .await
            .ok_or_else(|| anyhow::anyhow!("another run of chitchat has replaced this one"))
    }
}

pub(super) struct Gossip {
    handle: ChitchatHandle,
    incarnation: Incarnation,
    inbox: Arc<Inbox>,
}

/// The state of this node in an earlier run of chitchat. A run with the same incarnation must
/// continue from it, because peers accept only rising heartbeats and versions.
#[derive(Debug, Clone)]
pub(super) struct Saved {
    incarnation: Incarnation,
    state: NodeState,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct GossipTiming {
    pub(super) interval: Duration,
    pub(super) forget_after: Duration,
}

impl GossipTiming {
    fn quiet_interval(self) -> Duration {
        (self.interval * QUIET_FACTOR).min(self.forget_after / QUIET_ROUNDS_MIN).max(self.interval)
    }
}

impl Gossip {
    pub(super) async fn start(
        gossip_socket: &Arc<GossipSocket>,
        inbox: &Arc<Inbox>,
        cluster: &str,
        me: &LocalNode,
        timing: GossipTiming,
        saved: Option<Saved>,
    ) -> anyhow::Result<Self> {
        let incarnation = me.replica.incarnation;
        let id = ChitchatId::new(me.replica.name.as_str(), incarnation.0, me.address);
        let interval = timing.quiet_interval();
        let config = ChitchatConfig {
            chitchat_id: id,
            cluster_id: cluster.to_owned(),
            gossip_interval: interval,
            listen_addr: me.address,
            // `driver::seek` resolves the seeds. chitchat would do so only once a minute.
            seed_nodes: Vec::new(),
            failure_detector_config: FailureDetectorConfig {
                phi_threshold: PHI,
                sampling_window_size: WINDOW,
                max_interval: MAX_INTERVAL.max(interval * 4),
                initial_interval: interval * 2,
                dead_node_grace_period: timing.forget_after,
            },
            marked_for_deletion_grace_period: timing.forget_after,
            catchup_callback: None,
            extra_liveness_predicate: None,
        };
        let keys = me.record.to_keys().map(|(key, value)| (key.to_owned(), value));
        let transport =
            SealedTransport { gossip_socket: gossip_socket.clone(), inbox: inbox.clone() };
        let handle = chitchat::spawn_chitchat(config, keys.into(), &transport).await?;
        let gossip = Self { handle, incarnation, inbox: inbox.clone() };
        if let Some(saved) = saved.filter(|saved| saved.incarnation == incarnation) {
            gossip
                .handle
                .with_chitchat(|chitchat| *chitchat.self_node_state() = saved.state.clone())
                .await;
        }
        Ok(gossip)
    }

    /// Exchanges states with the node at this address.
    pub(super) fn exchange_with(&self, address: SocketAddr) {
        // This fails only if chitchat has ended, which `ended` reports.
        let _ = self.handle.gossip(address);
    }

    /// Calls `notify` when a record has news, until the result is dropped.
    pub(super) async fn on_news(
        &self,
        notify: impl Fn() + Send + Sync + 'static,
    ) -> ListenerHandle {
        self.handle.chitchat().lock().await.subscribe_event("", move |change| {
            if ![record::LOAD, record::MOVABLE].contains(&change.key) {
                notify();
            }
        })
    }

    /// Waits until chitchat's task has ended, and returns the reason.
    pub(super) async fn ended(&self) -> String {
        match self.handle.termination_watcher().await {
            Ok(()) => "it stopped".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    pub(super) fn stop(&self) {
        self.handle.abort();
    }

    /// Updates this node's entry if it has changed, and reads the entries of all others.
    pub(super) async fn exchange(&self, record: &NodeRecord) -> (Vec<GossipEntry>, Saved) {
        let chitchat = self.handle.chitchat();
        let mut chitchat = chitchat.lock().await;
        let own = chitchat.self_node_state();
        for (key, value) in record.to_keys() {
            own.set(key, value);
        }
        let saved = Saved { incarnation: self.incarnation, state: own.clone() };
        let me = chitchat.self_chitchat_id();
        let live: HashSet<_> = chitchat.live_nodes().collect();
        let others = chitchat.node_states().iter().filter(|(id, _)| *id != me);
        let entries =
            others.filter_map(|(id, state)| entry(id, state, live.contains(id))).collect();
        *self.inbox.known.lock() = chitchat.node_states().keys().cloned().collect();
        (entries, saved)
    }
}

fn entry(id: &ChitchatId, state: &NodeState, live: bool) -> Option<GossipEntry> {
    Some(GossipEntry {
        replica: Replica {
            name: NodeName::parse(&id.node_id).ok()?,
            incarnation: Incarnation(id.generation_id),
        },
        address: id.gossip_advertise_addr,
        heartbeat: state.heartbeat().into(),
        live,
        record: NodeRecord::from_keys(|key| state.get(key)),
    })
}

impl std::fmt::Debug for Gossip {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Gossip").field("incarnation", &self.incarnation).finish_non_exhaustive()
    }
}
