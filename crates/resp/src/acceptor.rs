//! Accepts connections on its own thread, and reads the first command of each.
//!
//! A connection moves to the node's runtime after its first complete command. Invalid data,
//! half-open connections and bursts of new connections therefore don't reach the broker. They
//! compete with established connections only for CPU time.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use waxwing_base::types::Time;
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::AcceptLoop;
use waxwing_runtime::supervise::descriptors::Descriptor;
use waxwing_runtime::supervise::{RedisClient, Shutdown};
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::{Front, count_failure};

use super::RespInner;
use super::connection::{CLOSE_TIME_MAX, Connection, UNAUTHENTICATED_BYTES_MAX, limits_of};
use super::frame::{Arguments, Parsed};
use super::input::{Input, Read};
use super::server::ConnectionPermit;

/// At least this many connections can be open beyond `limits.sessions`, because they have sent no
/// command yet or are being closed.
const PENDING_MIN: usize = 100;

pub(super) struct Acceptor {
    shared: Arc<RespInner>,
    /// The node's runtime. It serves connections after their first command.
    node: Handle,
    shutdown: Shutdown,
}

/// A connection that has not sent a command.
pub(super) struct PendingConnection {
    pub(super) io: Io,
    pub(super) from: SocketAddr,
    pub(super) local: SocketAddr,
    pub(super) since: Time,
    pub(super) permit: ConnectionPermit,
}

/// Result of waiting for the first command.
enum FirstRead {
    /// A complete command, or one that is so long that the session has to check it.
    Command,
    /// A protocol error.
    Invalid(String),
    /// The client disconnected.
    Closed,
}

impl Acceptor {
    pub(super) const fn new(shared: Arc<RespInner>, node: Handle, shutdown: Shutdown) -> Self {
        Self { shared, node, shutdown }
    }

    /// Accepts connections until the port closes. Runs until the node stops, and then closes the
    /// connections without a command.
    pub(super) async fn run(self: Arc<Self>, listener: std::net::TcpListener) {
        let listener = match TcpListener::from_std(listener) {
            Ok(listener) => listener,
            Err(error) => return log::error!(%error, "can't listen on the Redis port"),
        };
        let permit = |stream: &TcpStream, from| {
            let descriptor = self.shared.descriptors.take("Redis", from);
            if descriptor.is_none() && self.shared.deps.tls.is_none() {
                // Best effort: the connection closes at once.
                let _ = SockRef::from(stream).send(b"-ERR max number of clients reached\r\n");
            }
            descriptor
        };
        let mut accept_loop = AcceptLoop::new("Redis");
        let mut prepared_for = None;
        loop {
            let idle = self.shared.deps.limits.get().idle;
            if prepared_for.replace(idle) != Some(idle) {
                prepare(&listener, idle);
            }
            let next = accept_loop.next(|| listener.accept(), permit);
            let port_closed = &self.shared.deps.broker.drain_signals().ports_closed;
            let Some(accepted) = port_closed.run_until_cancelled(next).await else { break };
            self.accept(accepted);
        }
        // Load balancers, and clients with several addresses, use another node if this one refuses
        // connections. Other clients try again. An error reply would end their subscriptions.
        drop(listener);
        self.shutdown.cancelled().await;
    }

    fn accept(self: &Arc<Self>, (io, from, descriptor): (TcpStream, SocketAddr, Descriptor)) {
        let shared = &self.shared;
        let limits = shared.deps.limits.get();
        let (permit, number) = ConnectionPermit::take(shared, descriptor);
        let tls = shared.deps.tls.as_ref().map(|tls| tls.server(Front::Redis));
        let Ok(io) = Io::new(io, tls) else { return };
        let Ok(local) = io.local_addr() else { return };
        let pending = PendingConnection { io, from, local, since: shared.deps.clock.now(), permit };
        let (supervisor, task) = (&shared.deps.supervisor, RedisClient::new(from));
        // The broker limits sessions. `connections_max` also limits connections that have sent no
        // command or are being closed.
        let connections_max = limits.sessions + (limits.sessions / 10).max(PENDING_MIN);
        let is_full = shared.deps.broker.attached() >= limits.sessions as u64;
        if is_full || number > connections_max {
            metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "sessions").increment(1);
            supervisor.spawn_unlisted(task, reject(pending, "max number of clients reached"));
        } else {
            supervisor.spawn_unlisted(task, self.clone().handle_pending(pending));
        }
    }

    async fn handle_pending(self: Arc<Self>, pending: PendingConnection) {
        let mut input = Input::default();
        let io = &pending.io;
        if self.shared.deps.tls.is_some() && !self.handshake(io).await {
            return;
        }
        let outcome = if self.shared.requires_auth() {
            let handshake = self.shared.deps.limits.get().handshake;
            match tokio::time::timeout(handshake, self.read_first_command(io, &mut input)).await {
                Ok(outcome) => outcome,
                Err(_) => {
                    metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "handshake").increment(1);
                    return;
                }
            }
        } else {
            self.read_first_command(io, &mut input).await
        };
        match outcome {
            FirstRead::Closed => {}
            // Boxed to keep the task small: many connections wait, and few are rejected.
            FirstRead::Invalid(why) => {
                Box::pin(reject(pending, &format!("Protocol error: {why}"))).await;
            }
            FirstRead::Command => self.start_connection(pending, input),
        }
    }

    /// Does the TLS handshake. Returns false if it failed.
    async fn handshake(&self, io: &Io) -> bool {
        let handshake = self.shared.deps.limits.get().handshake;
        match tokio::time::timeout(handshake, Box::pin(io.handshake())).await {
            Ok(Ok(())) => true,
            Ok(Err(error)) => {
                count_failure(super::FRONT, &error);
                false
            }
            Err(_) => {
                metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "handshake").increment(1);
                false
            }
        }
    }

    /// Waits until the client has sent a complete command or an error.
    async fn read_first_command(&self, io: &Io, input: &mut Input) -> FirstRead {
        let mut arguments = Arguments::default();
        loop {
            match input.read(io, UNAUTHENTICATED_BYTES_MAX) {
                Ok(Read::Some { .. }) => {}
                Ok(Read::Nothing) => {
                    input.shrink();
                    if io.readable().await.is_err() {
                        return FirstRead::Closed;
                    }
                    continue;
                }
                Ok(Read::End) | Err(_) => return FirstRead::Closed,
            }
            let is_unauthenticated = self.shared.requires_auth();
            let (limits, _) = limits_of(is_unauthenticated, &self.shared.deps.limits.get());
            let unread = input.unread();
            // The session checks the size of a long command. Inline commands have their own limit.
            let is_long = unread.len() >= UNAUTHENTICATED_BYTES_MAX && unread.starts_with(b"*");
            match arguments.parse(unread, &limits) {
                Ok(Parsed::Partial(_)) if !is_long => {}
                Ok(Parsed::Partial(_) | Parsed::Command(_) | Parsed::TooLong(_)) => {
                    return FirstRead::Command;
                }
                Err(error) => return FirstRead::Invalid(error.to_string()),
            }
        }
    }

    fn start_connection(&self, pending: PendingConnection, mut input: Input) {
        input.shrink();
        let PendingConnection { io, from, local, since, permit } = pending;
        let Ok(io) = io.detach() else { return };
        let supervisor = &self.shared.deps.supervisor;
        let _runtime = self.node.enter();
        let Ok(io) = Io::attach(io) else { return };
        let pending = PendingConnection { io, from, local, since, permit };
        let connection = Connection::new(pending, input);
        supervisor.spawn_for_client(RedisClient::new(from), connection.run());
    }
}

/// Sends an error as a session would, and closes the connection.
async fn reject(pending: PendingConnection, why: &str) {
    let text = format!("-ERR {why}\r\n");
    let _ = pending.io.write(&[io::IoSlice::new(text.as_bytes())]);
    let _ = tokio::time::timeout(CLOSE_TIME_MAX, pending.io.close_gracefully()).await;
}

/// Sets socket options that accepted connections inherit: no send delay, and TCP keepalive. Redis
/// clients can be idle forever, so keepalive notices that their host is gone.
fn prepare(listener: &TcpListener, idle: Duration) {
    let third = (idle / 3).max(Duration::from_secs(1));
    let keepalive = TcpKeepalive::new().with_time(third).with_interval(third).with_retries(2);
    let socket = SockRef::from(listener);
    let prepared = socket.set_tcp_nodelay(true).and_then(|()| socket.set_tcp_keepalive(&keepalive));
    if let Err(error) = prepared {
        log::warn!(%error, "can't set TCP_NODELAY and keepalive on the Redis port");
    }
}
