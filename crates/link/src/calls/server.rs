//! Called side: authenticates callers and passes their calls to the handler.

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use http::{HeaderValue, header};
use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tower_service::Service;
use waxwing_base::types::{Incarnation, NodeName};
use waxwing_proto::frames::{FrameBody, FrameSource};
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Shutdown, Task};

use super::super::FRAME_LEN_MAX;
use super::super::acceptor::CloseOnDrop;
use super::super::codec;
use super::super::deframer::Deframer;
use super::super::error::LinkError;
use super::super::frame::{Accepted, Frame, Refusal, RefusalCode};
use super::super::guard::ConnectionGuard;
use super::super::links::{LinksInner, nonce};
use super::super::session::{Input, Output, Session, Up};
use super::super::stream::decode;
use super::super::writer::{WriterBody, WriterHandle};
use super::{CallKind, GREET_PATH, SERVICE_NAME, credentials};

#[derive(Clone)]
pub(crate) struct CallService {
    shared: Arc<LinksInner>,
    shutdown: Shutdown,
}

/// A body of one message.
struct Once(Option<Bytes>);

impl FrameSource for Once {
    fn poll_next(&mut self, _cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        Poll::Ready(self.0.take().map(Ok))
    }
}

impl NamedService for CallService {
    const NAME: &'static str = SERVICE_NAME;
}

type Answering = Pin<Box<dyn Future<Output = Result<http::Response<Body>, Infallible>> + Send>>;

impl Service<http::Request<Body>> for CallService {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Answering;

    fn poll_ready(&mut self, _cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> Answering {
        let this = self.clone();
        Box::pin(async move {
            let path = request.uri().path();
            let kind = CallKind::ALL.into_iter().find(|kind| kind.path() == path);
            let answered = match kind {
                Some(kind) => this.answer(kind, request).await,
                None if path == GREET_PATH => this.greet(request),
                None => Err(Status::unimplemented(
                    "unknown method: this service has only Greet, Call, History, Status and Removal",
                )),
            };
            Ok(answered.unwrap_or_else(Status::into_http))
        })
    }
}

impl CallService {
    pub(crate) fn new(shared: Arc<LinksInner>, shutdown: Shutdown) -> Self {
        Self { shared, shutdown }
    }

    fn greet(&self, request: http::Request<Body>) -> Result<http::Response<Body>, Status> {
        let guard = guard_of(&request)?;
        if !guard.begin() {
            return Err(Status::failed_precondition("this connection already had its handshake"));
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
        Ok(response(FrameBody::response(body)))
    }

    async fn answer(
        &self,
        kind: CallKind,
        request: http::Request<Body>,
    ) -> Result<http::Response<Body>, Status> {
        let guard = guard_of(&request)?;
        let caller = guard.caller().cloned();
        let Some((name, incarnation)) = caller else {
            return Err(Status::unauthenticated(
                "this connection is not authenticated; call Greet first",
            ));
        };
        if !is_current(&self.shared, &name, incarnation) {
            guard.end();
            return Err(Status::unauthenticated("the caller's incarnation is outdated"));
        }
        let Some(handler) = self.shared.calls.handler(kind) else {
            return Err(Status::unavailable("this node does not answer calls yet"));
        };
        let mut body = Deframer::new(request.into_body(), FRAME_LEN_MAX);
        let bad = |error: String| Status::invalid_argument(error);
        let message = body.next().await.map_err(|error| bad(error.to_string()))?;
        let payload = codec::payload(message).map_err(|error| bad(error.to_string()))?;
        let answer = handler.answer(name, incarnation, payload).await;
        Ok(response(FrameBody::response(Once(Some(codec::encode_payload(answer))))))
    }
}

fn guard_of(request: &http::Request<Body>) -> Result<ConnectionGuard, Status> {
    let guard = request.extensions().get::<ConnectionGuard>().cloned();
    guard.ok_or_else(|| Status::internal("the connection has no guard"))
}

fn response<S: FrameSource + Unpin>(body: FrameBody<S>) -> http::Response<Body> {
    let mut response = http::Response::new(Body::new(body));
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(header::CONTENT_TYPE, grpc);
    response
}

/// Whether this is the member's current incarnation.
fn is_current(shared: &LinksInner, name: &NodeName, incarnation: Incarnation) -> bool {
    let members = shared.directory.watch();
    let members = members.borrow();
    members.get(name).is_some_and(|member| !member.me && member.incarnation == incarnation)
}

/// One caller, during and after its handshake.
struct Handshake {
    shared: Arc<LinksInner>,
    shutdown: Shutdown,
    frames: Deframer<Body>,
    ending: CloseOnDrop,
}

impl Handshake {
    async fn run(mut self) {
        let limit = self.shared.config.limits.handshake;
        let shutdown = self.shutdown.clone();
        let mut caller = None;
        let result = tokio::select! {
            result = tokio::time::timeout(limit, self.handshake(&mut caller)) => {
                result.unwrap_or(Err(LinkError::HandshakeTimeout(limit)))
            }
            () = shutdown.cancelled() => return,
        };
        let error = match result {
            // The next frame ends the connection, because calls use streams of their own.
            Ok(()) => tokio::select! {
                _ = self.frames.next() => return,
                () = shutdown.cancelled() => return,
            },
            Err(error) => error,
        };
        if let LinkError::WeRefused(refusal) = &error {
            self.ending.writer.close(Some(Frame::Refused(refusal.clone())));
        }
        // Status and metrics omit this failure, because the links of the same members report it.
        log::debug!(?caller, %error, "handshake of a caller failed");
    }

    async fn handshake(&mut self, caller: &mut Option<NodeName>) -> Result<(), LinkError> {
        let own = self.shared.directory.me().incarnation;
        let mut session = Session::accept(credentials(&self.shared), own, nonce()?);
        let mut input = Input::Frame(decode(self.frames.next().await?)?);
        loop {
            if let Input::Frame(Frame::Hello(hello)) = &input {
                if !self.ending.guard.may_be(&hello.from) {
                    let reason = "the certificate names another node";
                    return Err(LinkError::WeRefused(Refusal::new(RefusalCode::WrongNode, reason)));
                }
                *caller = Some(hello.from.clone());
            }
            match session.handle(input)? {
                Output::Send(frame) => {
                    self.ending.writer.send_handshake(frame);
                    input = Input::Frame(decode(self.frames.next().await?)?);
                }
                Output::BeginEpoch { peer, epoch } => {
                    let known = is_current(&self.shared, &peer, epoch.sender);
                    let reason = "the caller's incarnation is not known here";
                    let unknown = || Refusal::new(RefusalCode::NotAMember, reason);
                    input = Input::EpochBegun(known.then_some(false).ok_or_else(unknown));
                }
                Output::Up(Up { peer, incarnation, .. }) => {
                    // This must precede the accepted frame, after which the caller may send calls.
                    self.ending.guard.proven_caller(peer, incarnation);
                    let accepted = Accepted { position: 0, had_epoch: false, lost: 0 };
                    self.ending.writer.send_handshake(Frame::Accepted(accepted));
                    return Ok(());
                }
                Output::Refuse { refusal, .. } => return Err(LinkError::WeRefused(refusal)),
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
}
