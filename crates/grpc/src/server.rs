//! Serves HTTP/2 connections. Every limit of HTTP/2 is set here.
//!
//! tonic's server runs connections and calls as tasks of Tokio. Here they are tasks of the
//! scheduler, so that they take turns with those of other namespaces.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Poll, ready};
use std::time::Duration;

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio_util::task::TaskTracker;
use tonic::body::Body;
use waxwing_config::Limits;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Cancelled, Shutdown, Supervisor, Task};

use super::accept::Connection;
use super::routes::Services;

/// Flow control. The windows are large enough for a fast, distant client. They also bound the
/// memory that a malicious one can occupy.
const STREAM_WINDOW: u32 = 1 << 20;
const CONNECTION_WINDOW: u32 = 4 << 20;
const HTTP2_FRAME_MAX: u32 = 1 << 20;
const HEADERS_MAX: u32 = 16 << 10;

/// Limits on streams that the client resets before the node has processed them (CVE-2023-44487),
/// and on streams that the node resets because of client errors.
const PENDING_RESETS_MAX: usize = 20;
const ERROR_RESETS_MAX: usize = 256;

/// Starts the task of each call, in the namespace of its connection.
#[derive(Debug, Clone)]
struct Calls(Supervisor);

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Calls {
    fn execute(&self, call: F) {
        self.0.spawn_for_client(Task::GrpcCall, call);
    }
}

/// Serves until `stop` is cancelled. Then sends GOAWAY, and waits until the open calls have ended.
pub(super) async fn serve(
    services: Services,
    connections: impl Stream<Item = Connection>,
    stop: Shutdown,
) {
    let deps = services.deps.clone();
    let builder = builder(&deps.supervisor, &deps.limits.get());
    let open = TaskTracker::new();
    let mut connections = pin!(connections.take_until(stop.cancelled()));
    while let Some(connection) = connections.next().await {
        let (caller, services) = (connection.guard().caller().clone(), services.clone());
        let from = caller.address;
        let service = service_fn(move |request: Request<Incoming>| {
            services.call(&caller, request.map(Body::new))
        });
        let mut served = Box::pin(builder.serve_connection(TokioIo::new(connection), service));
        let mut stopped = Some(Cancelled::new(stop.clone()));
        let task = open.track_future(poll_fn(move |cx| {
            if stopped.take_if(|stopped| stopped.poll_unpin(cx).is_ready()).is_some() {
                served.as_mut().graceful_shutdown();
            }
            if let Err(error) = ready!(served.poll_unpin(cx)) {
                log::debug!(%from, %error, "a gRPC connection failed");
            }
            Poll::Ready(())
        }));
        deps.supervisor.spawn_for_client(Task::Session(format!("grpc {from}")), task);
    }
    open.close();
    open.wait().await;
}

/// How long a connection may be silent. A ping makes a quiet client answer before that.
pub(super) fn silence_max(limits: &Limits) -> Duration {
    limits.idle.max(Duration::from_secs(2))
}

/// Sets every limit, because hyper and h2 disable some of them by default.
fn builder(supervisor: &Supervisor, limits: &Limits) -> http2::Builder<Calls> {
    let ping = (limits.idle / 3).max(Duration::from_secs(1));
    let mut builder = http2::Builder::new(Calls(supervisor.clone()));
    builder
        .timer(TokioTimer::new())
        // gRPC has no use for it.
        .auto_date_header(false)
        .max_concurrent_streams(limits.streams)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_frame_size(HTTP2_FRAME_MAX)
        .max_header_list_size(HEADERS_MAX)
        .max_pending_accept_reset_streams(PENDING_RESETS_MAX)
        .max_local_error_reset_streams(ERROR_RESETS_MAX)
        .keep_alive_interval(ping)
        // On a slow line, the ping waits behind the messages.
        .keep_alive_timeout(silence_max(limits) * 3);
    builder
}
