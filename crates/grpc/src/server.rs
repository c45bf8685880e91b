//! Serves HTTP/2 connections. Every limit of HTTP/2 is set here.
//!
//! Connections and calls are tasks of the scheduler, so that they take turns with those of other
//! namespaces. A connection reads `TURN_BYTES` at most. Then it starts the new calls, and takes the
//! unread frames out of h2. So the backlog after a pause never collects in h2, whose guards would
//! take it for a flood.
//!
//! Invariant: flow control slows a sender, and unread data never ends its connection.

mod cancellations;
mod keep_alive;
mod long_streams;
mod request_body;
mod response;

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use h2::server::{Builder, SendResponse};
use h2::{Reason, RecvStream};
use http::Request;
use tokio_util::task::TaskTracker;
use tonic::body::Body;
use waxwing_config::Limits;
use waxwing_runtime::log;
use waxwing_runtime::net::Violation;
use waxwing_runtime::supervise::{Cancelled, Shutdown, Task};

use self::cancellations::Cancellations;
use self::keep_alive::KeepAlive;
use self::long_streams::{LongStreams, SHORT_CALLS};
use self::request_body::RequestBodies;
use super::accept::{Caller, Connection, SEND_BUFFER_BYTES};
use super::routes::Services;

/// Flow control. The windows are large enough for a fast, distant client. They also bound the
/// memory that a malicious one can occupy.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 4 << 20;
const HTTP2_FRAME_MAX: u32 = 1 << 20;
const HEADERS_MAX: u32 = 16 << 10;

pub(super) const TURN_BYTES: usize = 64 << 10;

/// The limit for streams that the node resets because of client errors.
const ERROR_RESETS_MAX: usize = 256;
/// h2 remembers at least this many streams that the node has reset.
const KNOWN_RESETS_MIN: usize = 1_000;

/// Serves until `stop` is cancelled. Then sends GOAWAY, and waits until the open calls have ended.
pub(super) async fn serve(
    services: Services,
    connections: impl Stream<Item = Connection>,
    stop: Shutdown,
) {
    let deps = services.deps.clone();
    let builder = builder(&deps.limits.get());
    let open = TaskTracker::new();
    let mut connections = pin!(connections.take_until(stop.cancelled()));
    while let Some(connection) = connections.next().await {
        let caller = connection.guard().caller().clone();
        let (from, services, stop) = (caller.address, services.clone(), stop.clone());
        // The box frees the handshake's memory while the connection continues.
        let handshake = Box::pin(builder.handshake(connection));
        let task = open.track_future(async move {
            let mut served = match handshake.await {
                Ok(http2) => Box::new(Served::new(http2, caller, services, stop)),
                Err(error) => {
                    return match Violation::of(&error) {
                        Some(violation) => violation.report(super::FRONT, &from),
                        None => log::debug!(%from, %error, "a gRPC handshake failed"),
                    };
                }
            };
            if let Err(violation) = poll_fn(|cx| served.poll(cx)).await {
                violation.report(super::FRONT, &from);
            }
        });
        deps.supervisor.spawn_for_client(Task::Session(format!("grpc {from}")), task);
    }
    open.close();
    open.wait().await;
}

type Http2 = h2::server::Connection<Connection, Bytes>;

/// A connection after its handshake.
struct Served {
    http2: Http2,
    caller: Caller,
    services: Services,
    bodies: RequestBodies,
    cancellations: Arc<Cancellations>,
    keep_alive: KeepAlive,
    long_streams: LongStreams,
    /// `None` after the GOAWAY.
    stop: Option<Cancelled>,
}

impl Served {
    fn new(mut http2: Http2, caller: Caller, services: Services, stop: Shutdown) -> Self {
        let (limits, clock) = (services.deps.limits.get(), services.deps.clock);
        Self {
            keep_alive: KeepAlive::new(http2.ping_pong(), &limits, clock),
            cancellations: Arc::new(Cancellations::new(limits.streams)),
            long_streams: LongStreams::new(limits.streams),
            bodies: RequestBodies::default(),
            stop: Some(Cancelled::new(stop)),
            http2,
            caller,
            services,
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Violation>> {
        if self.stop.take_if(|stop| stop.poll_unpin(cx).is_ready()).is_some() {
            self.http2.graceful_shutdown();
        }
        if self.caller.turn_bytes() == TURN_BYTES {
            self.begin_turn(cx)?;
        }
        let read_before = self.caller.turn_bytes();
        while let Poll::Ready(next) = self.http2.poll_accept(cx) {
            match next {
                Some(Ok((request, respond))) => self.start_call(request, respond),
                Some(Err(error)) => return Poll::Ready(self.violation(&error).map_or(Ok(()), Err)),
                None => return Poll::Ready(Ok(())),
            }
        }
        let read = self.caller.turn_bytes();
        if read == TURN_BYTES {
            cx.waker().wake_by_ref();
        }
        self.keep_alive.poll(cx, read > read_before).map(|()| Err(Violation::Silence))
    }

    fn begin_turn(&mut self, cx: &mut Context<'_>) -> Result<(), Violation> {
        if self.cancellations.is_flood(self.services.deps.clock.now()) {
            self.http2.abrupt_shutdown(Reason::ENHANCE_YOUR_CALM);
            // This client may never read, so the GOAWAY has one attempt.
            let _ = self.http2.poll_closed(cx);
            return Err(Violation::CancelledCalls);
        }
        self.bodies.compact();
        self.caller.begin_turn();
        Ok(())
    }

    fn start_call(&mut self, request: Request<RecvStream>, mut respond: SendResponse<Bytes>) {
        let (head, stream) = request.into_parts();
        let (body, rest) = self.bodies.add(stream);
        let is_long = LongStreams::applies_to(&head);
        let answer = self.services.call(&self.caller, Request::from_parts(head, Body::new(body)));
        let (cancellations, deps) = (self.cancellations.clone(), &self.services.deps);
        let clock = deps.clock;
        let answer = if is_long { self.long_streams.admit(answer, clock) } else { answer };
        deps.supervisor.spawn_for_client(Task::GrpcCall, async move {
            let Ok(body) = response::begin(answer, &mut respond).await else {
                return cancellations.note_cancelled(clock.now());
            };
            cancellations.note_answered();
            if body.await.is_ok() {
                rest.discard().await;
            }
        });
    }

    fn violation(&self, error: &h2::Error) -> Option<Violation> {
        log::debug!(from = %self.caller.address, %error, "a gRPC connection failed");
        let is_silent = error.get_io().is_some_and(|it| it.kind() == io::ErrorKind::TimedOut);
        // A channel without calls ends after `limits.handshake`, which is usual and loses nothing.
        if is_silent && self.caller.is_authenticated() {
            return Some(Violation::Silence);
        }
        Violation::of(error)
    }
}

/// How long a connection may be silent. A ping makes a quiet client answer before that.
pub(super) fn silence_max(limits: &Limits) -> Duration {
    limits.idle.max(Duration::from_secs(2))
}

/// Sets every limit, because h2 disables some of them by default.
fn builder(limits: &Limits) -> Builder {
    let (mut builder, streams) = (Builder::new(), limits.streams + SHORT_CALLS);
    builder
        .max_concurrent_streams(streams)
        .initial_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_frame_size(HTTP2_FRAME_MAX)
        .max_header_list_size(HEADERS_MAX)
        .max_send_buffer_size(SEND_BUFFER_BYTES)
        // `TURN_BYTES` bounds the memory of both, and `Cancellations` ends a flood of resets.
        .data_frame_budget(usize::MAX)
        .max_pending_accept_reset_streams(usize::MAX)
        // A late frame of a stream that the node has reset is no error while h2 knows the stream.
        .max_concurrent_reset_streams(KNOWN_RESETS_MIN.max(streams as usize))
        .reset_stream_duration(silence_max(limits))
        .max_local_error_reset_streams(Some(ERROR_RESETS_MAX));
    builder
}
