//! The peer port: authenticates callers and reads their links.
//!
//! The tonic service is written by hand, so that this module controls the HTTP bodies.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::sync::Arc;
use std::task::{Context, Poll};

use http::{HeaderValue, header};
use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tonic::transport::Server;
use tower_service::Service;
use waxwing_base::types::{LinkEpoch, NodeName};
use waxwing_membership::LinkEvidence;
use waxwing_proto::frames::FrameBody;
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::Listener;
use waxwing_runtime::supervise::{Shutdown, Task};

use super::calls::CallService;
use super::deframer::Deframer;
use super::epochs::CurrentIncarnations;
use super::error::LinkError;
use super::fence::ReaderGuard;
use super::frame::{Frame, Refusal, RefusalCode};
use super::guard::{self, ConnectionGuard};
use super::monitor::{PeerName, bytes_counter};
use super::session::{Input, Output, Session, Up};
use super::stream::{LinkReader, decode};
use super::writer::{WriterBody, WriterHandle};
use super::{Direction, FRAME_LEN_MAX, LinksInner, OPEN_PATH, SERVICE_NAME, nonce};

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
        .http2_max_local_error_reset_streams(Some(limits.http2_resets))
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
        ready(Ok(self.open(request)))
    }
}

impl LinkService {
    fn open(&self, request: http::Request<Body>) -> http::Response<Body> {
        if request.uri().path() != OPEN_PATH {
            return Status::unimplemented("unknown method: this service has only Open").into_http();
        }
        let Some(guard) = request.extensions().get::<ConnectionGuard>().cloned() else {
            return Status::internal("the connection has no guard").into_http();
        };
        if !guard.begin() {
            return Status::failed_precondition("this connection already has a link").into_http();
        }
        let limits = &self.shared.config.limits;
        let writer = WriterHandle::new(limits);
        let body = WriterBody::new(writer.clone(), self.shared.clock, limits.clone());
        let handshake = Handshake {
            shared: self.shared.clone(),
            shutdown: self.shutdown.clone(),
            frames: Deframer::new(request.into_body(), limits.handshake_bytes),
            ending: CloseOnDrop { writer, guard },
        };
        self.shared.supervisor.spawn(Task::LinkHandshake, handshake.run());
        let mut response = http::Response::new(Body::new(FrameBody::response(body)));
        let grpc = HeaderValue::from_static("application/grpc");
        response.headers_mut().insert(header::CONTENT_TYPE, grpc);
        response
    }
}

/// One caller, before its link is up.
struct Handshake {
    shared: Arc<LinksInner>,
    shutdown: Shutdown,
    frames: Deframer<Body>,
    ending: CloseOnDrop,
}

/// Name of a caller. The hello claims it, and a certificate or the proof proves it.
#[derive(Default)]
struct Caller {
    name: Option<NodeName>,
    is_proven: bool,
}

/// Ends the stream and then the connection when dropped, however the task ended.
pub(super) struct CloseOnDrop {
    pub(super) writer: Arc<WriterHandle>,
    pub(super) guard: ConnectionGuard,
}

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.writer.close(None);
        self.guard.end();
    }
}

impl Handshake {
    async fn run(mut self) {
        let limit = self.shared.config.limits.handshake;
        let shutdown = self.shutdown.clone();
        let mut caller = Caller::default();
        let result = tokio::select! {
            result = tokio::time::timeout(limit, self.handshake(&mut caller)) => {
                result.unwrap_or(Err(LinkError::HandshakeTimeout(limit)))
            }
            () = shutdown.cancelled() => Err(LinkError::Stopped),
        };
        match result {
            Ok((session, up, reader_guard)) => self.begin(session, up, reader_guard),
            Err(LinkError::Stopped) => {}
            Err(error) => {
                if let LinkError::WeRefused(refusal) = &error {
                    self.ending.writer.close(Some(Frame::Refused(refusal.clone())));
                }
                let now = self.shared.clock.now();
                let name = match &caller.name {
                    Some(name) if caller.is_proven => PeerName::Known(name),
                    name => PeerName::Claimed(name.as_ref()),
                };
                self.shared.monitor.problem(name, Direction::In, &error, now);
            }
        }
    }

    async fn handshake(
        &mut self,
        caller: &mut Caller,
    ) -> Result<(Session, Up, ReaderGuard), LinkError> {
        let credentials = self.shared.credentials();
        let own = self.shared.directory.me().incarnation;
        let mut session = Session::accept(credentials, own, nonce()?);
        let mut input = Input::Frame(decode(self.frames.next().await?)?);
        let mut reader_guard = None;
        loop {
            if let Input::Frame(Frame::Hello(hello)) = &input {
                if !self.ending.guard.may_be(&hello.from) {
                    let reason = "the certificate names another node";
                    return Err(LinkError::WeRefused(Refusal::new(RefusalCode::WrongNode, reason)));
                }
                let is_proven = self.ending.guard.has_certificate();
                *caller = Caller { name: Some(hello.from.clone()), is_proven };
            }
            match session.handle(input)? {
                Output::Send(frame) => {
                    self.ending.writer.send_handshake(frame);
                    input = Input::Frame(decode(self.frames.next().await?)?);
                }
                Output::BeginEpoch { peer, epoch } => {
                    caller.is_proven = true;
                    let new = self::begin_epoch(&self.shared, &self.shutdown, &peer, epoch).await;
                    input = Input::EpochBegun(new.map(|new| reader_guard.insert(new).had_epoch));
                }
                Output::Up(up) => {
                    let reader_guard = reader_guard.expect("a link is up only after its claim");
                    return Ok((session, up, reader_guard));
                }
                Output::Refuse { refusal, is_proven, .. } => {
                    caller.is_proven |= is_proven;
                    return Err(LinkError::WeRefused(refusal));
                }
                Output::Refused(refusal) => return Err(LinkError::PeerRefused(refusal)),
                output @ (Output::Control(_)
                | Output::State(_)
                | Output::Content { .. }
                | Output::Ping { .. }
                | Output::Pong { .. }
                | Output::Acknowledged { .. }) => {
                    unreachable!("{output:?} before the link is up")
                }
            }
        }
    }

    fn begin(self, mut session: Session, up: Up, reader_guard: ReaderGuard) {
        let Self { shared, shutdown, mut frames, ending } = self;
        let must_end = reader_guard.end();
        let supervisor = shared.supervisor.clone();
        frames.proven(FRAME_LEN_MAX, bytes_counter(&up.peer, Direction::In));
        // This must precede the accepted frame, after which the dialer may send more.
        ending.guard.proven();
        supervisor.spawn(Task::LinkReader(up.peer.clone()), async move {
            let ending = ending;
            let writer = ending.writer.clone();
            let reader =
                LinkReader::accepted(shared.clone(), up, writer, reader_guard, &mut session);
            let error = reader.read(&mut session, &mut frames, must_end).await;
            let peer = reader.link().peer.clone();
            drop(reader);
            if shutdown.is_cancelled() {
                return;
            }
            let now = shared.clock.now();
            shared.monitor.problem(PeerName::Known(&peer), Direction::In, &error, now);
        });
    }
}

/// Claims the epoch of an authenticated peer, and waits until the older epoch's reader has ended.
async fn begin_epoch(
    shared: &LinksInner,
    shutdown: &Shutdown,
    peer: &NodeName,
    epoch: LinkEpoch,
) -> Result<ReaderGuard, Refusal> {
    let directory = &shared.directory;
    let current = directory.watch().borrow().get(peer).map(|member| member.incarnation);
    let known = CurrentIncarnations { own: directory.me().incarnation, peer: current };
    if let Some(current) = current
        && current < epoch.sender
    {
        directory.evidence(peer, current, LinkEvidence::OtherIncarnation(epoch.sender));
    }
    let reader_guard = shared.fence.begin_epoch(peer, epoch, known, shutdown)?;
    if reader_guard.has_older_reader() {
        metrics::counter!(names::LINK_SUPERSEDED, "peer" => peer.as_str().to_owned()).increment(1);
    }
    reader_guard.wait_for_older().await;
    if reader_guard.is_over() {
        let reason = "replaced by a newer connection from the same node";
        return Err(Refusal::new(RefusalCode::StaleIncarnation, reason));
    }
    Ok(reader_guard)
}
