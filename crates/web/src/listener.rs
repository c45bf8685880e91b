//! Accepts connections, and answers their HTTP requests until one of them becomes a WebSocket.
//!
//! A connection is encrypted with the certificate for browsers, or it is plain text from a load
//! balancer in `web.proxies` or from this host. Every other plain connection is closed, unless
//! `security.allow_plaintext` allows it.
//!
//! Thousands of clients can connect within a second, for example after another node was killed. So
//! TLS handshakes leave half of the processors to the clients that are connected.

use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use axum::body::Body;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioTimer;
use tokio::net::{TcpListener, TcpStream};
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::AcceptLoop;
use waxwing_runtime::supervise::descriptors::Descriptor;
use waxwing_runtime::supervise::{Shutdown, Task};
use waxwing_runtime::tls::client_socket::Io;
use waxwing_runtime::tls::{WebTls, count_failure};

use super::http_io::HttpIo;
use super::limits::AddressPermit;
use super::{FRONT, WebInner, respond};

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
    pub(super) address: SocketAddr,
    /// Held by the request's task too, if it outlives the HTTP connection.
    _permits: (AddressPermit, Descriptor),
}

/// How many TLS handshakes may use the processors at the same time.
pub(super) fn handshakes_max() -> usize {
    std::thread::available_parallelism().map_or(1, |processors| processors.get().div_ceil(2))
}

pub(super) async fn run(shared: &Arc<WebInner>, listener: TcpListener, shutdown: Shutdown) {
    let port_closed = shared.deps.broker.drain_signals().ports_closed.clone();
    let permit = |_: &TcpStream, from: SocketAddr| {
        Some((shared.take_socket(from.ip())?, shared.descriptors.take(FRONT, from)?))
    };
    let mut accept_loop = AcceptLoop::new(FRONT);
    loop {
        let next = accept_loop.next(|| listener.accept(), permit);
        let Some((stream, from, permits)) = port_closed.run_until_cancelled(next).await else {
            break;
        };
        let peer = Arc::new(Peer { address: from, _permits: permits });
        let connection = serve(shared.clone(), stream, peer, shutdown.clone());
        // Boxed, because the task of a WebSocket would keep the memory.
        shared.deps.supervisor.spawn_for_client(Task::WebClient(from), Box::pin(connection));
    }
    drop(listener);
    shutdown.cancelled().await;
}

async fn serve(shared: Arc<WebInner>, stream: TcpStream, peer: Arc<Peer>, shutdown: Shutdown) {
    let limits = shared.deps.limits.get();
    let opened = tokio::time::timeout(limits.handshake, open(&shared, stream, &peer)).await;
    let io = match opened {
        Ok(Some(io)) => io,
        Ok(None) => return,
        Err(_) => {
            metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "handshake").increment(1);
            return;
        }
    };
    let broker = shared.deps.broker.clone();
    let service = service_fn(move |request: hyper::Request<Incoming>| {
        let (shared, peer) = (shared.clone(), peer.clone());
        async move {
            let response = respond::respond(&shared, &peer, request.map(Body::new)).await;
            Ok::<_, Infallible>(response)
        }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        // hyper also applies this limit between requests, so it closes idle connections.
        .header_read_timeout(limits.handshake)
        .max_buf_size(HEAD_BYTES_MAX)
        .max_headers(HEADERS_MAX)
        .serve_connection(HttpIo::new(io, limits.idle), service)
        .with_upgrades();
    tokio::pin!(connection);
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        () = broker.departure() => {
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
        log::debug!(%error, "a connection to the port for browsers failed");
    }
}

/// Does the TLS handshake, or accepts plain text. `None` if the connection is not allowed.
async fn open(shared: &WebInner, stream: TcpStream, peer: &Peer) -> Option<Io> {
    stream.set_nodelay(true).ok()?;
    let mut first = [0];
    // Some load balancers check a node by a connection without any bytes.
    if stream.peek(&mut first).await.ok()? == 0 {
        return None;
    }
    let is_tls = first[0] == TLS_HANDSHAKE;
    let address = peer.address.ip().to_canonical();
    let may_be_plain =
        shared.deps.allow_plaintext || address.is_loopback() || shared.is_proxy(address);
    let tls = shared.deps.tls.as_ref();
    if let Err(why) = check_transport(is_tls, tls.is_some(), may_be_plain) {
        count_failure(FRONT, &io::Error::new(io::ErrorKind::InvalidData, why));
        if shared.transport_log.allows(shared.deps.clock.now()) {
            log::warn!(%address, "refused a connection to the port for browsers: {why}");
        }
        return None;
    }
    let io = Io::new(stream, tls.filter(|_| is_tls).map(WebTls::server)).ok()?;
    if is_tls && let Err(error) = handshake(shared, &io).await {
        count_failure(FRONT, &error);
        return None;
    }
    Some(io)
}

/// Whether a connection may use TLS, or plain text. The error names the setting that would allow it.
const fn check_transport(
    is_tls: bool,
    has_certificate: bool,
    may_be_plain: bool,
) -> Result<(), &'static str> {
    match (is_tls, has_certificate, may_be_plain) {
        (true, true, _) | (false, _, true) => Ok(()),
        (true, false, _) => Err("it uses TLS, and this port has no certificate; set web.cert"),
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
    use super::check_transport;

    #[test]
    fn refused_connection_names_the_setting() {
        for (is_tls, has_certificate, may_be_plain, expected) in [
            (true, true, false, None),
            (true, true, true, None),
            (true, false, true, Some("web.cert")),
            (true, false, false, Some("web.cert")),
            (false, true, true, None),
            (false, false, true, None),
            (false, true, false, Some("web.proxies")),
            (false, false, false, Some("web.proxies")),
        ] {
            let refused = check_transport(is_tls, has_certificate, may_be_plain).err();
            assert_eq!(refused.is_some(), expected.is_some());
            assert!(refused.zip(expected).is_none_or(|(why, setting)| why.contains(setting)));
        }
    }
}
