//! Accepted connections of the peer port, and their limits before authentication.
//!
//! An unauthenticated connection has a deadline and a byte limit on the socket itself. Both limits
//! hold for any protocol. A connection carries one link. When the link ends, the connection stays
//! open for a moment, so that the last frame can leave.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use futures_util::{Stream, stream};
use tokio::io::{AsyncRead as _, ReadBuf};
use tokio::time::Sleep;
use tonic::transport::server::Connected;
use waxwing_base::types::{Incarnation, NodeName};
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::{self, AcceptLoop, Guard, Guarded, Violation};
use waxwing_runtime::tls::{CallerName, Tls};

use super::LinkLimits;
use super::received_bytes::ReceivedBytes;
use super::writer::WriterHandle;

/// Time for the last frame to leave.
const GOODBYE: Duration = Duration::from_secs(1);

const UNAUTHENTICATED: u8 = 0;
const GREETING: u8 = 1;
const PROVEN: u8 = 2;
const ENDING: u8 = 3;

/// The stage of a connection. Clones refer to the same connection.
#[derive(Debug, Clone)]
pub(super) struct ConnectionGuard(Arc<GuardState>);

#[derive(Debug)]
struct GuardState {
    address: SocketAddr,
    stage: AtomicU8,
    reader: AtomicWaker,
    /// The name in the caller's certificate, if links use TLS.
    certified: Option<CallerName>,
    /// The authenticated caller, if the connection carries calls.
    caller: OnceLock<ProvenCaller>,
    received: ReceivedBytes,
}

#[derive(Debug)]
pub(super) struct ProvenCaller {
    pub(super) name: NodeName,
    pub(super) incarnation: Incarnation,
    /// Writes to the handshake's stream.
    pub(super) writer: Arc<WriterHandle>,
}

impl ConnectionGuard {
    pub(super) fn address(&self) -> SocketAddr {
        self.0.address
    }

    /// Whether the caller's certificate names `node`. Always true if no certificate is required.
    pub(super) fn may_be(&self, node: &NodeName) -> bool {
        self.0.certified.as_ref().is_none_or(|name| name.get() == Some(node))
    }

    /// Whether a certificate has proven the caller's name.
    pub(super) fn has_certificate(&self) -> bool {
        self.0.certified.is_some()
    }

    /// Begins the connection's only link. Returns `false` if it already had one.
    #[must_use]
    pub(super) fn begin(&self) -> bool {
        let stage = &self.0.stage;
        stage
            .compare_exchange(UNAUTHENTICATED, GREETING, Ordering::AcqRel, Ordering::Acquire)
            .is_ok()
    }

    /// Allows calls on this connection.
    pub(super) fn proven_caller(&self, caller: ProvenCaller) {
        let _ = self.0.caller.set(caller);
        self.proven();
    }

    /// The caller whose calls this connection carries. `None` before the handshake and after the
    /// end.
    pub(super) fn caller(&self) -> Option<&ProvenCaller> {
        self.0.caller.get().filter(|_| self.0.stage.load(Ordering::Acquire) == PROVEN)
    }

    /// The bytes since the authentication.
    pub(super) fn received(&self) -> &ReceivedBytes {
        &self.0.received
    }

    pub(super) fn proven(&self) {
        let stage = &self.0.stage;
        let _ = stage.compare_exchange(GREETING, PROVEN, Ordering::AcqRel, Ordering::Acquire);
    }

    pub(super) fn end(&self) {
        self.0.stage.store(ENDING, Ordering::Release);
        self.0.reader.wake();
    }
}

/// Applies the limits of a connection's stage to its socket.
#[derive(Debug)]
pub(super) struct StageLimits {
    guard: ConnectionGuard,
    deadline: Pin<Box<Sleep>>,
    ending: bool,
    /// Bytes that an unauthenticated caller may still send.
    budget: usize,
    _counted: Counted,
}

/// Counts an open connection against a limit.
#[derive(Debug)]
struct Counted(Arc<AtomicUsize>);

impl Counted {
    fn try_new(open: &Arc<AtomicUsize>, max: usize) -> Option<Self> {
        let this = Self(open.clone());
        if open.fetch_add(1, Ordering::Relaxed) < max {
            return Some(this);
        }
        metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "peer_connections").increment(1);
        None
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// An endless stream of new connections.
pub(super) fn accept_all(
    listener: net::Listener,
    limits: LinkLimits,
    tls: Option<Tls>,
) -> impl Stream<Item = Result<Guarded<StageLimits>, io::Error>> + Send {
    let open = Arc::new(AtomicUsize::new(0));
    let all = (AcceptLoop::new("peer"), listener, limits, tls, open);
    stream::unfold(all, async |mut all| {
        let (accept_loop, listener, limits, tls, open) = &mut all;
        let permit = |_: &net::Stream, _| Counted::try_new(open, limits.connections);
        let (tcp, address, counted) = accept_loop.next(|| listener.accept(), permit).await;
        let (tcp, certified) = start_tls(tcp, tls.as_ref());
        let stream = Guarded::new(tcp, StageLimits::new(address, certified, limits, counted));
        Some((Ok(stream), all))
    })
}

/// Prepares TLS. The TLS handshake runs with the first read, within the guard's deadline.
fn start_tls(tcp: net::Stream, tls: Option<&Tls>) -> (net::Stream, Option<CallerName>) {
    let Some(tls) = tls else { return (tcp, None) };
    match tls.accept_peer(tcp) {
        Ok((stream, name)) => (stream, Some(name)),
        Err(tcp) => (tcp, None),
    }
}

impl StageLimits {
    fn new(
        address: SocketAddr,
        certified: Option<CallerName>,
        limits: &LinkLimits,
        counted: Counted,
    ) -> Self {
        let state = GuardState {
            address,
            stage: AtomicU8::new(UNAUTHENTICATED),
            reader: AtomicWaker::new(),
            certified,
            caller: OnceLock::new(),
            received: ReceivedBytes::default(),
        };
        Self {
            guard: ConnectionGuard(Arc::new(state)),
            deadline: Box::pin(tokio::time::sleep(limits.handshake)),
            ending: false,
            budget: limits.handshake_bytes,
            _counted: counted,
        }
    }

    fn poll_deadline(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        match self.deadline.as_mut().poll(cx) {
            Poll::Ready(()) => Err(io::ErrorKind::TimedOut.into()),
            Poll::Pending => Ok(()),
        }
    }
}

impl Guard for StageLimits {
    fn poll_read(
        &mut self,
        stream: &mut net::Stream,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.guard.0.reader.register(cx.waker());
        let stage = self.guard.0.stage.load(Ordering::Acquire);
        match stage {
            PROVEN => return self.guard.received().read(stream, cx, buf),
            ENDING if !self.ending => {
                self.ending = true;
                self.deadline = Box::pin(tokio::time::sleep(GOODBYE));
            }
            _ => {}
        }
        self.poll_deadline(cx)?;
        let before = buf.filled().len();
        ready!(Pin::new(stream).poll_read(cx, buf))?;
        let read = buf.filled().len() - before;
        if read > self.budget {
            if stage != ENDING {
                Violation::HandshakeBytes.report("peer", &self.guard.address());
            }
            let err = "too much data before authentication";
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, err)));
        }
        self.budget -= read;
        Poll::Ready(Ok(()))
    }

    fn check_write(&mut self, cx: &mut Context<'_>, is_pending: bool) -> io::Result<()> {
        if is_pending
            && matches!(self.guard.0.stage.load(Ordering::Acquire), UNAUTHENTICATED | GREETING)
        {
            self.poll_deadline(cx)?;
        }
        Ok(())
    }
}

impl Connected for StageLimits {
    type ConnectInfo = ConnectionGuard;

    fn connect_info(&self) -> ConnectionGuard {
        self.guard.clone()
    }
}
