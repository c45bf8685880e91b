//! The port for browsers and phones: Phoenix Channels and Supabase clients over WebSocket and long
//! polling, Server-Sent Events, and REST.
//!
//! - `listener` accepts connections and answers HTTP requests. `route` finds the part that serves a
//!   path, `origin` decides which web pages may connect, and `identity` finds out who a client is.
//! - `phoenix` decodes what clients send. `channel` decides what it means, without sockets. `session`
//!   connects the channels of a client with the broker.
//! - `websocket` serves most clients, and `poll` and `events` those without WebSocket. `topics` and
//!   `broadcast` answer single requests, and `client_file` serves our own client.
//! - `signed` serves the clients of Pusher and Action Cable.
//! - `pubsub::web` encodes each message once for all clients that use the same form.
//!
//! Invariants:
//!
//! - The port serves no status, no metrics and no administration, and no namespace but the client's.
//!   Only on a platform, `backend` adds the paths of backends, and the status for the admin key.
//! - One client harms only itself. Each connection has its own rates and its own queue, and each
//!   address a limited number of connections.
//! - A query string is never logged, because it can contain a key.

mod admission;
mod backend;
mod broadcast;
mod channel;
mod client;
mod client_file;
mod deflate;
mod demo;
mod entry;
mod events;
mod frames;
pub mod fuzz;
mod http_io;
mod identity;
mod limits;
mod listener;
mod origin;
mod phoenix;
mod poll;
mod presence;
mod refusal;
mod respond;
mod route;
mod session;
mod signed;
mod topics;
mod websocket;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use waxwing_broker::{AuthContext, Authenticator, Broker};
use waxwing_changes::Changes;
use waxwing_config::WebConfig;
use waxwing_config::limits::LimitsHandle;
use waxwing_handlers::Handlers;
use waxwing_live::LivePages;
use waxwing_router::RouterHandle;
use waxwing_runtime::supervise::descriptors::Descriptors;
use waxwing_runtime::supervise::{Clock, LogLimit, Shutdown, Supervisor};
use waxwing_runtime::tls::WebTls;
use waxwing_status::StatusHandle;

pub use demo::demo_file;
use limits::{AddressTable, RequestTable};
pub use listener::WebPort;
use poll::PollTable;
use websocket::Alarms;

/// The front's name in metrics and reports.
const FRONT: &str = "web";
/// Clients try again without end. So each kind of refusal is logged once in this time.
const LOG_PAUSE: Duration = Duration::from_secs(60);

/// Serves `/v1/topics/...` for a client with these rights, from this address. The HTTP front
/// provides it.
pub type TopicApi = Arc<
    dyn Fn(
            Request,
            AuthContext,
            std::net::SocketAddr,
        ) -> futures_util::future::BoxFuture<'static, Response>
        + Send
        + Sync,
>;

/// Authenticates and serves a backend at this address. The HTTP front provides it.
pub type BackendApi =
    Arc<dyn Fn(Request, std::net::SocketAddr) -> BoxFuture<'static, Response> + Send + Sync>;

pub struct WebDeps {
    pub status: StatusHandle,
    pub broker: Broker,
    pub router: RouterHandle,
    pub config: WebConfig,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub clock: Clock,
    pub descriptors: Descriptors,
    /// `None` without a certificate for browsers.
    pub tls: Option<WebTls>,
    /// Whether every address may connect without TLS.
    pub allow_plaintext: bool,
    pub topics: TopicApi,
    /// `None` unless this is the public port of a platform.
    pub backend: Option<BackendApi>,
    /// The node's authenticator, or one that accepts development tokens.
    pub authenticator: Authenticator,
    pub handlers: Handlers,
    pub live: LivePages,
    /// `None` without a database.
    pub changes: Option<Changes>,
}

impl fmt::Debug for WebDeps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebDeps").field("broker", &self.broker).finish_non_exhaustive()
    }
}

#[derive(Debug)]
pub struct WebFront {
    shared: Arc<WebInner>,
}

/// State that all connections share.
#[derive(Debug)]
struct WebInner {
    deps: WebDeps,
    /// Lasting connections. `WebInner::take_connection` counts them.
    addresses: Arc<AddressTable>,
    /// Sockets of every kind.
    sockets: Arc<AddressTable>,
    requests: RequestTable,
    polls: PollTable,
    paces: signed::Paces,
    alarms: Alarms,
    /// Held while a TLS handshake needs the processor.
    handshakes: Semaphore,
    transport_log: LogLimit,
    origin_log: LogLimit,
    limit_log: LogLimit,
    handler_log: LogLimit,
    /// By the code of the refusal.
    signed_logs: Mutex<HashMap<&'static str, LogLimit>>,
}

impl WebFront {
    pub fn new(deps: WebDeps) -> Self {
        let shared = WebInner {
            addresses: Arc::default(),
            sockets: Arc::default(),
            requests: RequestTable::default(),
            polls: PollTable::default(),
            paces: signed::Paces::default(),
            alarms: Alarms::default(),
            handshakes: Semaphore::new(listener::handshakes_max()),
            transport_log: LogLimit::new(LOG_PAUSE),
            origin_log: LogLimit::new(LOG_PAUSE),
            limit_log: LogLimit::new(LOG_PAUSE),
            handler_log: LogLimit::new(LOG_PAUSE),
            signed_logs: Mutex::default(),
            deps,
        };
        Self { shared: Arc::new(shared) }
    }

    /// Serves until `shutdown`. Accepts no connections once the node has closed its ports.
    pub fn run(self, listener: WebPort, shutdown: Shutdown) -> BoxFuture<'static, ()> {
        // The box keeps `node` from compiling the server again.
        Box::pin(async move {
            // The alarms come first, because a full accept queue uses up the task's budget.
            tokio::select! {
                biased;
                never = self.shared.alarms.run(self.shared.deps.clock) => match never {},
                () = listener::run(&self.shared, listener, shutdown) => {}
            }
        })
    }
}
