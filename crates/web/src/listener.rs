//! Accepts connections, and answers their HTTP requests until one of them becomes a WebSocket.
//!
//! A connection is encrypted with the certificate for browsers, or it is plain text from a load
//! balancer in `web.proxies` or from this host. Every other plain connection is closed, unless
//! `security.allow_plaintext` allows it. A load balancer with the PROXY protocol may forward the
//! client's own bytes, so its plain text counts only on a port without a certificate. On a
//! platform, each connection comes from its proxy.
//!
//! Thousands of clients can connect within a second, for example after another node was killed. So
//! TLS handshakes leave half of the processors to the clients that are connected.

mod port;
mod proxy;
mod spare;

use std::convert::Infallible;
use std::fmt;
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use axum::body::Body;
use futures_util::FutureExt as _;
use futures_util::future::OptionFuture;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioTimer;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::coop::unconstrained;
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::{AcceptLoop, Violation};
use waxwing_runtime::supervise::descriptors::{Descriptor, Place};
use waxwing_runtime::supervise::{Shutdown, Task, boxed, within};
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::{WebTls, count_failure};

use super::http_io::HttpIo;
use super::limits::AddressPermit;
use super::{FRONT, WebInner, respond};
use port::Stream;
pub use port::WebPort;
use spare::{SparePlace, SparePlaces};

/// Size limit of a request's head.
const HEAD_BYTES_MAX: usize = 16 << 10;
/// Maximum number of headers in a request.
const HEADERS_MAX: usize = 100;
/// The first byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 0x16;
/// Time that requests in progress have to finish when the node stops.
const STOP_WITHIN: Duration = Duration::from_secs(1);

/// What a request knows of its connection.
#[derive(Debug)]
pub(super) struct Peer {
    /// The other end of the connection, or the client that its PROXY header names.
    pub(super) address: SocketAddr,
    /// Whether this node or a load balancer has ended TLS.
    pub(super) is_encrypted: bool,
    /// Held by the request's task too, if it outlives the HTTP connection.
    _permits: Permits,
    upgrade: Mutex<Option<Upgrade>>,
}

/// Serves a WebSocket. It receives the socket, and the bytes that were read with the request.
pub(super) type ServeSocket = Box<dyn FnOnce(Arc<Peer>, Io, &[u8]) + Send>;

/// What follows the response that opens a WebSocket.
struct Upgrade(OnUpgrade, ServeSocket);

impl fmt::Debug for Upgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Upgrade").finish_non_exhaustive()
    }
}

impl Peer {
    fn new(address: SocketAddr, is_encrypted: bool, permits: Permits) -> Self {
        Self { address, is_encrypted, _permits: permits, upgrade: Mutex::default() }
    }

    /// Stores `serve`. The connection's task calls it after writing the response.
    pub(super) fn after_upgrade(&self, upgrade: OnUpgrade, serve: ServeSocket) {
        *self.upgrade.lock() = Some(Upgrade(upgrade, serve));
    }

    /// Call this when hyper's connection has ended.
    fn finish_upgrade(self: &Arc<Self>) -> Option<()> {
        let Upgrade(mut upgrade, serve) = self.upgrade.lock().take()?;
        // An error means that the connection was lost before the response.
        let upgraded = unconstrained(&mut upgrade).now_or_never()?.ok()?;
        let parts = upgraded.downcast::<HttpIo>().ok()?;
        serve(self.clone(), parts.io.io, &parts.read_buf);
        Some(())
    }
}

type Permits = (AddressPermit, Descriptor);

/// Why a connection ends before its first request.
#[derive(Debug, PartialEq, Eq)]
enum NotOpened {
    /// There is nothing to report, or it is reported already.
    Closed,
    /// The text names the setting that would allow the connection.
    Refused(&'static str),
}

impl From<io::Error> for NotOpened {
    fn from(_: io::Error) -> Self {
        Self::Closed
    }
}

/// How many TLS handshakes may use the processors at the same time.
pub(super) fn handshakes_max() -> usize {
    std::thread::available_parallelism().map_or(1, |processors| processors.get().div_ceil(2))
}

pub(super) async fn run(shared: &Arc<WebInner>, listener: WebPort, shutdown: Shutdown) {
    let port_closed = shared.deps.broker.drain_signals().ports_closed.clone();
    let permit = |_: &Stream, from: SocketAddr| shared.take_socket(from.ip());
    let mut spares = SparePlaces::new(shared.deps.descriptors.reserved_max());
    let mut accept_loop = AcceptLoop::new(FRONT);
    loop {
        let next = accept_loop.next(|| listener.accept(), permit);
        let Some((stream, from, socket)) = port_closed.run_until_cancelled(next).await else {
            break;
        };
        let has_room = shared.deps.descriptors.has_room_for_page();
        let spare = if has_room { None } else { Some(spares.take().await) };
        let (Place::Client(descriptor) | Place::Reserved(descriptor)) =
            shared.deps.descriptors.take_place();
        let (of_task, shutdown) = (shared.clone(), shutdown.clone());
        let connection = || async move {
            let permits = (socket, descriptor);
            tokio::select! {
                biased;
                () = serve(of_task, stream, from, permits, spare.as_ref(), shutdown) => {}
                Some(()) = OptionFuture::from(spare.as_ref().map(SparePlace::evicted)) => {}
            }
        };
        // Boxed, because the task of a WebSocket would keep the memory.
        shared.deps.supervisor.spawn_for_client(Task::WebClient(from), boxed(connection));
    }
    drop(listener);
    shutdown.cancelled().await;
}

async fn serve(
    shared: Arc<WebInner>,
    stream: Stream,
    from: SocketAddr,
    permits: Permits,
    spare: Option<&SparePlace>,
    shutdown: Shutdown,
) {
    let limits = shared.deps.limits.get();
    let opened = within(limits.handshake, pin!(open(&shared, stream, from, permits))).await;
    let (io, peer) = match opened {
        Some(Ok((io, peer))) => (io, Arc::new(peer)),
        Some(Err(NotOpened::Closed)) => return,
        Some(Err(NotOpened::Refused(why))) => {
            count_failure(FRONT, &io::Error::new(io::ErrorKind::InvalidData, why));
            if shared.transport_log.allows(shared.deps.clock.now()) {
                let address = from.ip().to_canonical();
                log::warn!(%address, "refused a connection to the port for browsers: {why}");
            }
            return;
        }
        None => {
            metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "handshake").increment(1);
            return;
        }
    };
    let io = HttpIo::new(io, limits.idle);
    // Boxed, so that a connection reserves no memory for hyper during its handshake.
    boxed(|| serve_http(&shared, io, &peer, spare, shutdown)).await;
}

/// Serves HTTP until the connection ends or becomes a WebSocket.
async fn serve_http(
    shared: &Arc<WebInner>,
    io: HttpIo,
    peer: &Arc<Peer>,
    spare: Option<&SparePlace>,
    shutdown: Shutdown,
) {
    let (limits, from, requested) = (shared.deps.limits.get(), peer.address, Notify::new());
    let service = service_fn(|request: hyper::Request<Incoming>| {
        requested.notify_one();
        let (shared, peer) = (shared.clone(), peer.clone());
        async move {
            let request = request.map(Body::new);
            if spare.is_some_and(|it| !it.admits(&shared, &request)) {
                return Ok(Box::pin(spare::refuse(&shared, from, request)).await);
            }
            let response = respond::respond(&shared, &peer, request).await;
            Ok::<_, Infallible>(response)
        }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        // hyper's limit for a head includes the time since the last response.
        .header_read_timeout(limits.http_idle.max(limits.handshake))
        .max_buf_size(HEAD_BYTES_MAX)
        .max_headers(HEADERS_MAX)
        .serve_connection(io, service)
        .with_upgrades();
    tokio::pin!(connection);
    let ended = tokio::select! {
        biased;
        ended = connection.as_mut() => ended,
        Err(_) = tokio::time::timeout(limits.handshake, requested.notified()) => return,
        () = shared.deps.broker.departure() => {
            // The connection ends after its current response.
            connection.as_mut().graceful_shutdown();
            let stopped = async {
                shutdown.cancelled().await;
                tokio::time::sleep(STOP_WITHIN).await;
            };
            tokio::select! {
                ended = connection => ended,
                () = stopped => return,
            }
        }
    };
    if let Err(error) = ended {
        match Violation::of(&error) {
            Some(violation) => violation.report("web", &from),
            None => log::debug!(%error, "a connection to the port for browsers failed"),
        }
    }
    peer.finish_upgrade();
}

/// Reads the PROXY header if there must be one. Then does the TLS handshake, or accepts plain text.
async fn open(
    shared: &WebInner,
    stream: Stream,
    from: SocketAddr,
    mut permits: Permits,
) -> Result<(Io, Peer), NotOpened> {
    let mut stream = match stream {
        Stream::Tcp(stream) => stream,
        Stream::Memory(socket) => return Ok((Io::Memory(socket), Peer::new(from, false, permits))),
    };
    stream.set_nodelay(true)?;
    let sender = Sender::of(shared, from.ip());
    let mut address = from;
    if sender == Sender::TcpProxy
        && let Some(client) = proxy::read_client(&mut stream).await?
    {
        address = client;
        permits.0 = shared.take_socket(client.ip()).ok_or(NotOpened::Closed)?;
    }
    let mut first = [0; proxy::BEGINNING_BYTES];
    let arrived = stream.peek(&mut first).await?;
    // Some load balancers check a node by a connection without any bytes.
    if arrived == 0 {
        return Err(NotOpened::Closed);
    }
    let tls = shared.deps.tls.as_ref();
    let is_tls =
        check_transport(&first[..arrived], sender, tls.is_some(), shared.deps.allow_plaintext)
            .map_err(NotOpened::Refused)?;
    let io = Io::new(stream, tls.filter(|_| is_tls).map(WebTls::server))?;
    if is_tls {
        handshake(shared, &io).await.inspect_err(|error| count_failure(FRONT, error))?;
    }
    let is_encrypted = is_tls || sender.ends_tls(tls.is_some());
    Ok((io, Peer::new(address, is_encrypted, permits)))
}

/// The other end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sender {
    /// A load balancer in `web.proxies`, or a platform's proxy.
    HttpProxy,
    /// The same with `web.proxy_protocol`.
    TcpProxy,
    ThisHost,
    Other,
}

impl Sender {
    fn of(shared: &WebInner, address: IpAddr) -> Self {
        let config = &shared.deps.config;
        match (config.proxy_hops.is_some() || shared.is_proxy(address), config.proxy_protocol) {
            (true, false) => Self::HttpProxy,
            (true, true) => Self::TcpProxy,
            (false, _) if address.to_canonical().is_loopback() => Self::ThisHost,
            (false, _) => Self::Other,
        }
    }

    /// Whether the sender's plain text is that of a TLS connection.
    const fn ends_tls(self, has_certificate: bool) -> bool {
        match self {
            Self::HttpProxy => true,
            Self::TcpProxy => !has_certificate,
            Self::ThisHost | Self::Other => false,
        }
    }
}

/// Returns whether a connection with these first bytes uses TLS. An error names the setting that
/// would allow the connection.
fn check_transport(
    first: &[u8],
    sender: Sender,
    has_certificate: bool,
    allow_plaintext: bool,
) -> Result<bool, &'static str> {
    if proxy::begins_header(first) {
        return Err(match sender {
            Sender::TcpProxy => "it has a second PROXY header; only one load balancer may send one",
            _ => {
                "it has a PROXY header; if it comes from your load balancer, add the address to web.proxies, and set web.proxy_protocol"
            }
        });
    }
    let is_tls = first.first() == Some(&TLS_HANDSHAKE);
    let may_be_plain =
        allow_plaintext || sender == Sender::ThisHost || sender.ends_tls(has_certificate);
    match (is_tls, has_certificate, may_be_plain) {
        (true, true, _) | (false, _, true) => Ok(is_tls),
        (true, false, _) => Err("it uses TLS, and this port has no certificate; set web.cert"),
        (false, _, false) if sender == Sender::TcpProxy => Err(
            "it does not use TLS behind its PROXY header; if your load balancer ends TLS, remove web.cert",
        ),
        (false, _, false) => Err(
            "it does not use TLS; if it comes from your load balancer, add the address to web.proxies",
        ),
    }
}

/// The client's first message has arrived. The response to it needs a signature, which takes longer
/// than everything else.
async fn handshake(shared: &WebInner, io: &Io) -> io::Result<()> {
    let mut handshake = pin!(io.handshake());
    let responded = {
        // The semaphore is never closed.
        let _turn = shared.handshakes.acquire().await;
        poll_fn(|cx| Poll::Ready(handshake.as_mut().poll(cx))).await
    };
    match responded {
        Poll::Ready(done) => done,
        Poll::Pending => handshake.await,
    }
}

#[cfg(test)]
mod tests {
    use super::Sender::{HttpProxy, Other, TcpProxy, ThisHost};
    use super::check_transport;

    #[test]
    fn refused_connection_names_the_setting() {
        let [tls, plain, proxy]: [&[u8]; 3] = [b"\x16\x03", b"POST /", b"PROXY "];
        // The first bytes, the sender, the port's certificate, `allow_plaintext`, and the refusal.
        for (first, sender, has_certificate, allow_plaintext, expected) in [
            (tls, Other, true, false, None),
            (tls, TcpProxy, true, false, None),
            (tls, ThisHost, false, true, Some("set web.cert")),
            (plain, ThisHost, true, false, None),
            (plain, HttpProxy, true, false, None),
            (plain, Other, false, true, None),
            (plain, Other, true, false, Some("web.proxies")),
            (plain, Other, false, false, Some("web.proxies")),
            (plain, TcpProxy, false, false, None),
            (plain, TcpProxy, true, false, Some("remove web.cert")),
            (proxy, Other, false, true, Some("web.proxies")),
            (proxy, ThisHost, false, false, Some("web.proxies")),
            (proxy, HttpProxy, false, false, Some("web.proxy_protocol")),
            (proxy, TcpProxy, false, false, Some("second")),
        ] {
            let checked = check_transport(first, sender, has_certificate, allow_plaintext);
            match (checked, expected) {
                (Ok(is_tls), None) => assert_eq!(is_tls, first == tls),
                (Err(why), Some(setting)) => assert!(why.contains(setting), "{why}"),
                _ => panic!("{first:?} of {sender:?}: {checked:?}"),
            }
        }
    }
}
