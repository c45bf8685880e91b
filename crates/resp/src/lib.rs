//! The Redis front: pub/sub for any Redis client, in RESP2 and RESP3, on the same topics as gRPC.
//!
//! - Channels are topics in the namespace of the client's key, or in the default namespace. Sharded
//!   channels have their own namespace, which no other front can name. Channel names can have any
//!   bytes.
//! - An acknowledged subscription is active on all nodes. `PUBLISH` returns the number of
//!   subscribers in the cluster.
//! - Replies come in the order of the commands. An unsupported command gets an error, and the
//!   connection stays open.
//! - Each connection is one task, and has no buffers while it is idle. A separate thread accepts
//!   connections and reads the first command.

mod acceptor;
mod clients;
mod cluster;
mod command;
mod connection;
mod dispatch;
mod frame;
mod input;
mod node_context;
mod print;
#[cfg(test)]
mod replies;
mod script;
mod sentinel;
mod server;
mod server_info;
mod session;
mod slot_moves;

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::net::TcpListener;
use waxwing_base::types::{Namespace, Time};
use waxwing_broker::{Broker, EventEncoder, GoAway, Welcome};
use waxwing_config::RedisConfig;
use waxwing_config::limits::LimitsHandle;
use waxwing_membership::{MemberState, MembershipHandle};
use waxwing_pubsub::Copies;
use waxwing_router::RouterHandle;
use waxwing_runtime::supervise::descriptors::Descriptors;
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor};
use waxwing_runtime::tls::Tls;
use waxwing_status::StatusHandle;

use clients::Clients;
use script::ScriptCache;
use sentinel::Sentinel;
use slot_moves::SlotSubscribers;

/// The front's name in metrics and reports.
const FRONT: &str = "redis";

pub struct RespDeps {
    pub status: StatusHandle,
    pub broker: Broker,
    pub router: RouterHandle,
    pub config: RedisConfig,
    /// The bound address of `listen.redis_cluster`.
    pub cluster_address: Option<SocketAddr>,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub clock: Clock,
    /// `None` without TLS.
    pub tls: Option<Tls>,
    pub membership: MembershipHandle,
    /// The current value of `cluster.expect`.
    pub expect: Arc<AtomicUsize>,
}

impl fmt::Debug for RespDeps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RespDeps").field("broker", &self.broker).finish_non_exhaustive()
    }
}

#[derive(Debug)]
pub struct RespFront {
    shared: Arc<RespInner>,
}

/// State that all connections share.
#[derive(Debug)]
struct RespInner {
    deps: RespDeps,
    clients: Clients,
    slot_subscribers: SlotSubscribers,
    sentinel: Sentinel,
    scripts: ScriptCache,
    /// Number of connections, including unauthenticated ones.
    connections: AtomicUsize,
    descriptors: Descriptors,
    channels: Namespace,
    sharded: Namespace,
    copies: Copies,
    started: Time,
    /// Redis run id: 40 hexadecimal digits, derived from the node's name.
    id: String,
}

impl RespFront {
    pub fn new(deps: RespDeps) -> Self {
        let config = &deps.config;
        let copies = Copies::EachMatch {
            hard: config.output_hard,
            soft: config.output_soft,
            soft_for: config.output_soft_for,
        };
        let started = deps.clock.now();
        let id = cluster::node_id(deps.broker.node());
        let shared = RespInner {
            deps,
            clients: Clients::default(),
            slot_subscribers: SlotSubscribers::default(),
            sentinel: Sentinel::default(),
            scripts: ScriptCache::default(),
            connections: AtomicUsize::new(0),
            descriptors: Descriptors::of_process(),
            channels: Namespace::default(),
            sharded: Namespace::default().sharded(),
            copies,
            started,
            id,
        };
        Self { shared: Arc::new(shared) }
    }

    /// Serves until `shutdown`, then closes all connections.
    pub fn run(self, listeners: Vec<TcpListener>, shutdown: Shutdown) -> BoxFuture<'static, ()> {
        // The box keeps `node` from compiling the server again.
        Box::pin(async move {
            server::run(&self.shared, listeners, shutdown).await;
        })
    }
}

impl RespInner {
    /// The nodes as a client sees them that has connected to `local`.
    fn layout(&self, local: SocketAddr) -> cluster::ClusterLayout {
        // A single node also names its cluster port, so its clients stay there when others join.
        let named = match self.deps.cluster_address {
            Some(_) => self.deps.membership.me().addresses.redis,
            None => String::new(),
        };
        let endpoint = cluster::parse_address(&named).map_or_else(
            || (local.ip().to_canonical().to_string(), local.port()),
            |(host, port)| (host.to_owned(), port),
        );
        cluster::ClusterLayout::new(&self.deps.membership.members(), &self.id, endpoint)
    }

    /// Whether a client that has connected to `local` adds up the counts of several nodes.
    fn client_adds_counts(&self, local: SocketAddr) -> bool {
        let is_local = |bound: SocketAddr| {
            bound == local || bound.ip().is_unspecified() && bound.port() == local.port()
        };
        self.deps.cluster_address.is_some_and(is_local) && self.layout(local).has_other_nodes()
    }

    /// Whether the node has not joined its peers yet, so that its publishes would miss them.
    fn is_loading(&self) -> bool {
        let is_starting = || self.deps.membership.me().state == MemberState::Joining;
        !self.deps.broker.is_ready() && is_starting() || self.deps.membership.has_failed_to_join()
    }

    /// Whether clients must authenticate.
    fn requires_auth(&self) -> bool {
        self.deps.broker.authenticator().requires_auth() || self.deps.config.password.is_some()
    }
}

/// Redis has no messages for the broker's `Welcome` and `GoAway` events.
struct RespEncoder;

impl EventEncoder for RespEncoder {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }
}
