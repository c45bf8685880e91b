//! Accepts client connections. A connection without a valid request is closed after
//! `limits.handshake`, and a silent one after `limits.idle`.
//!
//! If clients have all of their file descriptors, a new connection uses a reserved one. It is
//! served separately, and only health checks and operators get an answer there.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::Extension;
use futures_util::task::AtomicWaker;
use futures_util::{FutureExt as _, Stream};
use tokio::io::{AsyncRead as _, AsyncReadExt as _, ReadBuf, Take};
use tokio::sync::mpsc;
use tokio::time::Sleep;
use tonic::Code;
use tonic::body::Body;
use waxwing_base::silence::Silence;
use waxwing_base::types::Time;
use waxwing_config::limits::LimitsHandle;
use waxwing_runtime::memory::{Holding, Pressure};
use waxwing_runtime::net::{self, AcceptLoop, Guard, Guarded, Violation};
use waxwing_runtime::supervise::descriptors::{
    Descriptor, Descriptors, Place, ReservedConnections,
};
use waxwing_runtime::supervise::{Cancelled, Shutdown};
use waxwing_runtime::tls::{Front, Tls};

use super::convert;
use super::server::TURN_BYTES;

/// HTTP/2 queues up to this much for a stream while the socket is full.
pub(super) const SEND_BUFFER_BYTES: usize = 400 << 10;
/// While memory is short, a connection pauses after reading this much.
const BURST_BYTES: usize = 32 << 10;
/// The pause is this long for each connection that pauses. So all read 130 MB a second together.
const BURST_PAUSE: Duration = Duration::from_micros(250);
/// The bytes and the time after which a client that only uploads receives an empty frame.
const PROGRESS: (usize, Duration) = (16 << 10, Duration::from_millis(500));

/// Each connection that pauses has a clone.
static PAUSING: LazyLock<Arc<()>> = LazyLock::new(Arc::default);

/// The connection that a request arrived on.
#[derive(Debug, Clone)]
pub struct Caller {
    pub address: SocketAddr,
    auth: Arc<AuthState>,
}

#[derive(Debug, Default)]
struct AuthState {
    is_authenticated: AtomicBool,
    /// Wakes the reader, which may have reached the limit for unauthenticated clients.
    reader: AtomicWaker,
    /// Ends the connection.
    cut: Shutdown,
    /// An empty frame is due; see `PROGRESS`.
    has_progress: AtomicBool,
    progress: AtomicWaker,
    has_sent: AtomicBool,
    turn_bytes: AtomicUsize,
}

impl Caller {
    /// Ready when an uploading client should receive an empty frame.
    pub(super) fn poll_progress(&self, cx: &Context<'_>) -> Poll<()> {
        self.auth.progress.register(cx.waker());
        if self.auth.has_progress.swap(false, Ordering::AcqRel) {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    /// Notes that the client has received a frame, so it needs no empty one.
    pub(super) fn note_sent(&self) {
        self.auth.has_sent.store(true, Ordering::Relaxed);
    }

    /// The bytes that the connection has read since `begin_turn`. At `TURN_BYTES`, reads are
    /// pending, and wake no task.
    pub(super) fn turn_bytes(&self) -> usize {
        self.auth.turn_bytes.load(Ordering::Relaxed)
    }

    pub(super) fn begin_turn(&self) {
        self.auth.turn_bytes.store(0, Ordering::Relaxed);
    }

    /// The signal that ends the connection.
    pub(super) fn cut(&self) -> &Shutdown {
        &self.auth.cut
    }

    /// Ends the limits for unauthenticated clients on this connection.
    pub(super) fn mark_authenticated(&self) {
        self.auth.is_authenticated.store(true, Ordering::Release);
        self.auth.reader.wake();
    }

    pub(super) fn is_authenticated(&self) -> bool {
        self.auth.is_authenticated.load(Ordering::Acquire)
    }
}

pub(super) type Connection = Guarded<ClientGuard>;

/// Ends a client's connection if no valid request arrives in time, and when `cut` is cancelled.
#[derive(Debug)]
pub(super) struct ClientGuard {
    caller: Caller,
    /// Set until the client is authenticated.
    deadline: Option<Pin<Box<Sleep>>>,
    /// How many more bytes are read before the client is authenticated.
    unauthenticated_bytes: usize,
    cut: Cancelled,
    output: Holding,
    /// Bytes since the last pause.
    burst: usize,
    pause: Option<(Pin<Box<Sleep>>, Arc<()>)>,
    silence: Silence,
    /// The bytes since the node's last frame, and the time of the last empty one.
    unreported: (usize, Time),
    _descriptor: Descriptor,
}

/// Accepts connections of one port.
struct Acceptor {
    accept_loop: AcceptLoop,
    listener: net::Listener,
    tls: Option<Tls>,
    limits: LimitsHandle,
    unauthenticated_bytes: usize,
    cut: Shutdown,
    descriptors: Descriptors,
    reserved: ReservedConnections,
    /// Receives the connections with reserved descriptors.
    to_reserved: mpsc::Sender<Connection>,
}

/// An endless stream of new connections. Those with reserved descriptors go to `to_reserved`
/// instead.
pub(super) fn connections(
    listener: net::Listener,
    tls: Option<Tls>,
    limits: LimitsHandle,
    unauthenticated_bytes: usize,
    cut: Shutdown,
    descriptors: Descriptors,
    to_reserved: mpsc::Sender<Connection>,
) -> impl Stream<Item = Connection> + Send {
    let acceptor = Acceptor {
        accept_loop: AcceptLoop::new("gRPC"),
        listener,
        tls,
        limits,
        unauthenticated_bytes,
        cut,
        reserved: ReservedConnections::new(&descriptors),
        descriptors,
        to_reserved,
    };
    futures_util::stream::unfold(acceptor, async |mut acceptor| {
        let connection = acceptor.next().await;
        Some((connection, acceptor))
    })
}

impl Acceptor {
    async fn next(&mut self) -> Connection {
        loop {
            let permit = |_: &net::Stream, _| Some(self.descriptors.take_place());
            let accepted = self.accept_loop.next(|| self.listener.accept(), permit).await;
            let (tcp, address, place) = accepted;
            match place {
                Place::Client(descriptor) => {
                    return self.connection(tcp, address, descriptor, self.cut.child_token());
                }
                Place::Reserved(descriptor) => {
                    let cut = self.reserved.add(&self.cut);
                    let connection = self.connection(tcp, address, descriptor, cut);
                    // If the channel is full, this closes the connection.
                    let _ = self.to_reserved.try_send(connection);
                }
            }
        }
    }

    fn connection(
        &self,
        tcp: net::Stream,
        address: SocketAddr,
        descriptor: Descriptor,
        cut: Shutdown,
    ) -> Connection {
        let stream = match &self.tls {
            Some(tls) => tls.accept(Front::Grpc, tcp),
            None => tcp,
        };
        let auth = AuthState { cut: cut.clone(), ..AuthState::default() };
        let guard = ClientGuard {
            caller: Caller { address, auth: Arc::new(auth) },
            // The TLS handshake also counts against the deadline.
            deadline: Some(Box::pin(tokio::time::sleep(self.limits.get().handshake))),
            unauthenticated_bytes: self.unauthenticated_bytes,
            cut: Cancelled::new(cut),
            output: Holding::default(),
            burst: 0,
            pause: None,
            silence: Silence::new(super::server::silence_max(&self.limits.get())),
            unreported: (0, Time::ZERO),
            _descriptor: descriptor,
        };
        Guarded::new(stream, guard)
    }
}

/// Refuses a call on a connection with a reserved descriptor.
pub(super) async fn refuse(Extension(caller): Extension<Caller>) -> http::Response<Body> {
    Descriptors::of_process().report_refusal("gRPC", caller.address);
    let message =
        "this node has no memory or no file descriptors left for clients; use another node";
    convert::status(Code::Unavailable, "too_many_connections", message).into_http()
}

impl ClientGuard {
    pub(super) const fn caller(&self) -> &Caller {
        &self.caller
    }

    fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if self.cut.poll_unpin(cx).is_ready() {
            return Err(io::Error::new(io::ErrorKind::ConnectionAborted, "closed by the node"));
        }
        let Some(deadline) = &mut self.deadline else { return Ok(()) };
        self.caller.auth.reader.register(cx.waker());
        if self.caller.is_authenticated() {
            self.deadline = None;
            return Ok(());
        }
        if deadline.as_mut().poll(cx).is_ready() {
            if self.unauthenticated_bytes == 0 {
                Violation::HandshakeBytes.report(super::FRONT, &self.caller.address);
            }
            return Err(io::Error::new(
                io::ErrorKind::TimedOut,
                "no request within limits.handshake",
            ));
        }
        Ok(())
    }

    fn note_bytes(&mut self, bytes: usize) {
        let now = self.silence.reset();
        self.caller.auth.turn_bytes.fetch_add(bytes, Ordering::Relaxed);
        if self.caller.auth.has_sent.swap(false, Ordering::Relaxed) {
            self.unreported.0 = 0;
        }
        self.unreported.0 += bytes;
        if self.unreported.0 >= PROGRESS.0 && now >= self.unreported.1 + PROGRESS.1 {
            self.unreported = (0, now);
            self.caller.auth.has_progress.store(true, Ordering::Release);
            self.caller.auth.progress.wake();
        }
    }

    fn poll_read_within_limits(
        &mut self,
        stream: &mut Take<&mut net::Stream>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.deadline.is_some() {
            // Check before each read, so that slowly arriving bytes cannot keep the connection
            // open.
            self.check(cx)?;
        }
        if self.deadline.is_some() && self.unauthenticated_bytes < usize::MAX {
            return self.poll_read_unauthenticated(stream, cx, buf);
        }
        if Pressure::Medium.is_reached() {
            return self.poll_read_slowly(stream, cx, buf);
        }
        self.pause = None;
        match Pin::new(stream).poll_read(cx, buf) {
            Poll::Pending => {
                self.check(cx)?;
                Poll::Pending
            }
            ready @ Poll::Ready(_) => ready,
        }
    }

    /// HTTP/2 would read its complete window before a stream reports the bytes to the memory budget.
    fn poll_read_slowly(
        &mut self,
        stream: &mut Take<&mut net::Stream>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(cx)?;
        if self.burst >= BURST_BYTES {
            let (pause, _) = self.pause.get_or_insert_with(|| {
                let time = BURST_PAUSE * Arc::strong_count(&PAUSING) as u32;
                (Box::pin(tokio::time::sleep(time)), PAUSING.clone())
            });
            ready!(pause.as_mut().poll(cx));
            (self.burst, self.pause) = (0, None);
        }
        self.burst += ready!(poll_read_part(stream, cx, buf, usize::MAX))?;
        Poll::Ready(Ok(()))
    }

    /// Reads at most `unauthenticated_bytes` in total. The rest stays in the kernel until the
    /// client is authenticated or its deadline passes.
    fn poll_read_unauthenticated(
        &mut self,
        stream: &mut Take<&mut net::Stream>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.unauthenticated_bytes -=
            ready!(poll_read_part(stream, cx, buf, self.unauthenticated_bytes))?;
        Poll::Ready(Ok(()))
    }
}

/// Reads at most `most` bytes and 4 KiB, and returns their number.
fn poll_read_part(
    stream: &mut Take<&mut net::Stream>,
    cx: &mut Context<'_>,
    buf: &mut ReadBuf<'_>,
    most: usize,
) -> Poll<io::Result<usize>> {
    let mut room = [0; 4 << 10];
    let most = room.len().min(most).min(buf.remaining());
    if most == 0 {
        return Poll::Pending;
    }
    let mut part = ReadBuf::new(&mut room[..most]);
    ready!(Pin::new(stream).poll_read(cx, &mut part))?;
    buf.put_slice(part.filled());
    Poll::Ready(Ok(part.filled().len()))
}

impl Guard for ClientGuard {
    fn poll_read(
        &mut self,
        stream: &mut net::Stream,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let left = TURN_BYTES - self.caller.turn_bytes();
        if left == 0 {
            self.check(cx)?;
            return Poll::Pending;
        }
        let read = self.poll_read_within_limits(&mut stream.take(left as u64), cx, buf);
        if read.is_ready() {
            self.note_bytes(buf.filled().len() - before);
        } else if self.deadline.is_none() && self.pause.is_none() {
            self.silence.check(cx)?;
        }
        read
    }

    fn hold_output(&mut self, cx: &Context<'_>, bytes: usize) -> io::Result<()> {
        self.output.check(cx, if bytes == 0 { 0 } else { bytes.max(SEND_BUFFER_BYTES) })
    }

    fn check_write(&mut self, cx: &mut Context<'_>, is_pending: bool) -> io::Result<()> {
        if is_pending && self.deadline.is_some() { self.check(cx) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::StreamExt;
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::mpsc;
    use waxwing_config::Limits;
    use waxwing_config::limits::LimitsHandle;
    use waxwing_runtime::supervise::Shutdown;
    use waxwing_runtime::supervise::descriptors::Descriptors;

    use super::connections;

    #[tokio::test]
    async fn client_over_descriptor_limit_uses_a_reserved_one() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let limits = LimitsHandle::new(Limits::default());
        let descriptors = Descriptors::new(65);
        let (to_reserved, mut reserved) = mpsc::channel(1);
        let mut connections = pin!(connections(
            listener.into(),
            None,
            limits,
            usize::MAX,
            Shutdown::new(),
            descriptors.clone(),
            to_reserved,
        ));
        let _first = TcpStream::connect(address).await.unwrap();
        let taken = connections.next().await.unwrap();
        assert!(descriptors.take("test", address).is_none());

        let _second = TcpStream::connect(address).await.unwrap();
        tokio::select! {
            _ = connections.next() => panic!("a second client was accepted"),
            second = reserved.recv() => assert!(second.is_some()),
        }
        drop(taken);
        let _third = TcpStream::connect(address).await.unwrap();
        assert!(connections.next().await.is_some());
    }
}
