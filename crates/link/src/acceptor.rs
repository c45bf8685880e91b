//! The peer port: authenticates callers and reads their links.
//!
//! The tonic service is written by hand, so that this module controls the HTTP bodies.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};

use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tonic::transport::Server;
use tower_service::Service;
use waxwing_base::types::{LinkEpoch, NodeName};
use waxwing_membership::LinkEvidence;
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::Listener;
use waxwing_runtime::supervise::{Shutdown, Task};

use super::calls::CallService;
use super::epochs::CurrentIncarnations;
use super::error::LinkError;
use super::fence::ReaderGuard;
use super::frame::{Refusal, RefusalCode};
use super::guard;
use super::handshake::{Admission, Handshake};
use super::links::is_unreachable;
use super::monitor::{PeerName, bytes_counter};
use super::session::{Session, Up};
use super::stream::LinkReader;
use super::{Direction, FRAME_LEN_MAX, LinksInner, OPEN_PATH, SERVICE_NAME};

/// Connections have this much time to end after the node starts to stop.
const STOP_MAX: std::time::Duration = std::time::Duration::from_secs(2);

/// Accepts links and calls until `shutdown`.
pub(super) async fn serve(shared: Arc<LinksInner>, listener: Listener, shutdown: Shutdown) {
    let limits = shared.config.limits.clone();
    let incoming = guard::accept_all(listener, limits.clone(), shared.config.tls.clone());
    let service = LinkService { shared: shared.clone(), shutdown: shutdown.clone() };
    let calls = CallService::new(shared.clone(), shutdown.clone());
    let served = Server::builder()
        .initial_stream_window_size(limits.stream_window)
        .initial_connection_window_size(limits.connection_window)
        .max_frame_size(limits.http2_frame)
        .max_concurrent_streams(limits.http2_streams)
        .http2_max_header_list_size(limits.http2_headers)
        .http2_max_pending_accept_reset_streams(Some(limits.http2_resets))
        // h2 would count each late frame of a finished call, for the life of the connection.
        .http2_max_local_error_reset_streams(None)
        .add_service(service)
        .add_service(calls)
        .serve_with_incoming_shutdown(incoming, shutdown.cancelled());
    tokio::select! {
        served = served => {
            if let Err(err) = served {
                shared.supervisor.fail(format!("the peer port failed: {err}"));
            }
        }
        () = async {
            shutdown.cancelled().await;
            tokio::time::sleep(STOP_MAX).await;
        } => {}
    }
}

#[derive(Clone)]
struct LinkService {
    shared: Arc<LinksInner>,
    shutdown: Shutdown,
}

impl NamedService for LinkService {
    const NAME: &'static str = SERVICE_NAME;
}

impl Service<http::Request<Body>> for LinkService {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        ready(Ok(self.open(request).unwrap_or_else(Status::into_http)))
    }
}

impl LinkService {
    fn open(&self, request: http::Request<Body>) -> Result<http::Response<Body>, Status> {
        if request.uri().path() != OPEN_PATH {
            return Err(Status::unimplemented("unknown method: this service has only Open"));
        }
        let (handshake, response) = Handshake::open(&self.shared, &self.shutdown, request)?;
        self.shared.supervisor.spawn(Task::LinkHandshake, accept(handshake));
        Ok(response)
    }
}

async fn accept(mut handshake: Handshake) {
    match handshake.run(handshake.shared.credentials()).await {
        Ok((session, up, reader_guard)) => start_reader(handshake, session, up, reader_guard),
        Err(LinkError::Stopped) => {}
        Err(error) => {
            let Handshake { shared, caller, .. } = &handshake;
            let name = match &caller.name {
                Some(name) if caller.is_proven => PeerName::Known(name),
                name => PeerName::Claimed(name.as_ref()),
            };
            shared.monitor.problem(name, Direction::In, &error, shared.clock.now());
        }
    }
}

fn start_reader(handshake: Handshake, mut session: Session, up: Up, reader_guard: ReaderGuard) {
    let Handshake { shared, shutdown, mut frames, ending, .. } = handshake;
    let must_end = reader_guard.end();
    let supervisor = shared.supervisor.clone();
    frames.proven(FRAME_LEN_MAX, bytes_counter(&up.peer, Direction::In));
    // This must precede the accepted frame, after which the dialer may send more.
    ending.guard.proven();
    supervisor.spawn(Task::LinkReader(up.peer.clone()), async move {
        let ending = ending;
        let writer = ending.writer.clone();
        let reader = LinkReader::accepted(shared.clone(), up, writer, reader_guard, &mut session);
        let error = reader.read(&mut session, &mut frames, ending.guard.received(), must_end).await;
        let peer = reader.link().peer.clone();
        drop(reader);
        if shutdown.is_cancelled() {
            return;
        }
        let now = shared.clock.now();
        shared.monitor.problem(PeerName::Known(&peer), Direction::In, &error, now);
    });
}

impl Admission for ReaderGuard {
    /// Claims the peer's epoch, and waits until the older epoch's reader has ended.
    async fn admit(
        shared: &LinksInner,
        shutdown: &Shutdown,
        peer: &NodeName,
        epoch: LinkEpoch,
    ) -> Result<Self, Refusal> {
        let directory = &shared.directory;
        let current = directory.watch().borrow().get(peer).map(|member| member.incarnation);
        let known = CurrentIncarnations { own: directory.me().incarnation, peer: current };
        if let Some(current) = current
            && current < epoch.sender
        {
            directory.evidence(peer, current, LinkEvidence::OtherIncarnation(epoch.sender));
        }
        if current == Some(epoch.sender) && is_unreachable(&directory.watch().borrow(), peer) {
            let reason = format!("no member reaches {peer} over TCP");
            return Err(Refusal::new(RefusalCode::Unreachable, reason));
        }
        let reader_guard = shared.fence.begin_epoch(peer, epoch, known, shutdown)?;
        if reader_guard.has_older_reader() {
            metrics::counter!(names::LINK_SUPERSEDED, "peer" => peer.as_str().to_owned())
                .increment(1);
        }
        reader_guard.wait_for_older().await;
        if reader_guard.is_over() {
            let reason = "replaced by a newer connection from the same node";
            return Err(Refusal::new(RefusalCode::StaleIncarnation, reason));
        }
        Ok(reader_guard)
    }

    fn had_epoch(&self) -> bool {
        self.had_epoch
    }
}
