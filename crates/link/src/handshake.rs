//! The called side of a handshake, which links and calls share.
//!
//! Invariant: a connection has one handshake, and ends when its `CloseOnDrop` is dropped.

use std::sync::Arc;

use http::{HeaderValue, header};
use tonic::Status;
use tonic::body::Body;
use waxwing_base::types::{LinkEpoch, NodeName};
use waxwing_proto::frames::{FrameBody, FrameSource};
use waxwing_runtime::supervise::Shutdown;

use super::deframer::Deframer;
use super::error::LinkError;
use super::frame::{Frame, Refusal, RefusalCode};
use super::guard::ConnectionGuard;
use super::session::{Credentials, Input, Output, Session, Up};
use super::stream::decode;
use super::writer::{WriterBody, WriterHandle};
use super::{LinksInner, nonce};

/// The stream on which a caller authenticates.
pub(super) struct Handshake {
    pub(super) shared: Arc<LinksInner>,
    pub(super) shutdown: Shutdown,
    pub(super) frames: Deframer<Body>,
    pub(super) ending: CloseOnDrop,
    pub(super) caller: Caller,
}

/// Name of a caller. The hello claims it, and a certificate or the proof proves it.
#[derive(Default)]
pub(super) struct Caller {
    pub(super) name: Option<NodeName>,
    pub(super) is_proven: bool,
}

/// The permission of an authenticated caller to continue.
pub(super) trait Admission: Sized {
    async fn admit(
        shared: &LinksInner,
        shutdown: &Shutdown,
        peer: &NodeName,
        epoch: LinkEpoch,
    ) -> Result<Self, Refusal>;

    /// Whether an earlier connection of the caller had the same epoch.
    fn had_epoch(&self) -> bool;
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
    /// Also returns the response, which carries this node's frames.
    pub(super) fn open(
        shared: &Arc<LinksInner>,
        shutdown: &Shutdown,
        request: http::Request<Body>,
    ) -> Result<(Self, http::Response<Body>), Status> {
        let guard = guard_of(&request)?;
        if !guard.begin() {
            return Err(Status::failed_precondition("this connection already had its handshake"));
        }
        let limits = &shared.config.limits;
        let writer = WriterHandle::new(limits);
        let body = WriterBody::new(writer.clone(), shared.clock, limits.clone());
        let handshake = Self {
            shared: shared.clone(),
            shutdown: shutdown.clone(),
            frames: Deframer::first(request.into_body(), limits.handshake_bytes, &guard.address()),
            ending: CloseOnDrop { writer, guard },
            caller: Caller::default(),
        };
        Ok((handshake, response(body)))
    }

    /// Authenticates the caller within the time limit. Sends a refusal, but no accepted frame.
    pub(super) async fn run<A: Admission>(
        &mut self,
        credentials: Arc<Credentials>,
    ) -> Result<(Session, Up, A), LinkError> {
        let limit = self.shared.config.limits.handshake;
        let shutdown = self.shutdown.clone();
        let result = tokio::select! {
            result = tokio::time::timeout(limit, self.exchange(credentials)) => {
                result.unwrap_or(Err(LinkError::HandshakeTimeout(limit)))
            }
            () = shutdown.cancelled() => Err(LinkError::Stopped),
        };
        if let Err(LinkError::WeRefused(refusal)) = &result {
            self.ending.writer.close(Some(Frame::Refused(refusal.clone())));
        }
        result
    }

    async fn exchange<A: Admission>(
        &mut self,
        credentials: Arc<Credentials>,
    ) -> Result<(Session, Up, A), LinkError> {
        let own = self.shared.directory.me().incarnation;
        let mut session = Session::accept(credentials, own, nonce()?);
        let mut input = Input::Frame(decode(self.frames.next().await?)?);
        let mut admission = None;
        loop {
            if let Input::Frame(Frame::Hello(hello)) = &input {
                if !self.ending.guard.may_be(&hello.from) {
                    let reason = "the certificate names another node";
                    return Err(LinkError::WeRefused(Refusal::new(RefusalCode::WrongNode, reason)));
                }
                let is_proven = self.ending.guard.has_certificate();
                self.caller = Caller { name: Some(hello.from.clone()), is_proven };
            }
            match session.handle(input)? {
                Output::Send(frame) => {
                    self.ending.writer.send_handshake(frame);
                    input = Input::Frame(decode(self.frames.next().await?)?);
                }
                Output::BeginEpoch { peer, epoch } => {
                    self.caller.is_proven = true;
                    let new = A::admit(&self.shared, &self.shutdown, &peer, epoch).await;
                    input = Input::EpochBegun(new.map(|new| admission.insert(new).had_epoch()));
                }
                Output::Up(up) => {
                    let admission = admission.expect("a session is up only after its admission");
                    return Ok((session, up, admission));
                }
                Output::Refuse { refusal, is_proven, .. } => {
                    self.caller.is_proven |= is_proven;
                    return Err(LinkError::WeRefused(refusal));
                }
                Output::Refused(refusal) => return Err(LinkError::PeerRefused(refusal)),
                output @ (Output::Control(_)
                | Output::State(_)
                | Output::Content { .. }
                | Output::Ping { .. }
                | Output::Pong { .. }
                | Output::Gossip(_)
                | Output::Acknowledged { .. }) => {
                    unreachable!("{output:?} before the link is up")
                }
            }
        }
    }
}

pub(super) fn guard_of(request: &http::Request<Body>) -> Result<ConnectionGuard, Status> {
    let guard = request.extensions().get::<ConnectionGuard>().cloned();
    guard.ok_or_else(|| Status::internal("the connection has no guard"))
}

pub(super) fn response(frames: impl FrameSource + Unpin) -> http::Response<Body> {
    let mut response = http::Response::new(Body::new(FrameBody::response(frames)));
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(header::CONTENT_TYPE, grpc);
    response
}
