//! Called side: authenticates callers and passes their calls to the handler.

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use tonic::Status;
use tonic::body::Body;
use tonic::server::NamedService;
use tower_service::Service;
use waxwing_base::types::{Incarnation, LinkEpoch, NodeName};
use waxwing_proto::frames::FrameSource;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Shutdown, Task};

use super::super::FRAME_LEN_MAX;
use super::super::codec;
use super::super::deframer::Deframer;
use super::super::error::LinkError;
use super::super::frame::{Accepted, Frame, Refusal, RefusalCode};
use super::super::guard::{ConnectionGuard, ProvenCaller};
use super::super::handshake::{Admission, Handshake, guard_of, response};
use super::super::links::{LinksInner, is_unreachable};
use super::{CallKind, GREET_PATH, RELAY_PATH, SERVICE_NAME, credentials, relay};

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
                None if path == RELAY_PATH => this.relay(request).await,
                None => Err(Status::unimplemented(
                    "unknown method: this service has only Greet, Call, History, Status, Removal and Relay",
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
        let (handshake, response) = Handshake::open(&self.shared, &self.shutdown, request)?;
        self.shared.supervisor.spawn(Task::LinkHandshake, accept(handshake));
        Ok(response)
    }

    /// Returns the caller of a connection, if it may call.
    fn caller<'a>(&self, guard: &'a ConnectionGuard) -> Result<&'a ProvenCaller, Status> {
        let Some(caller) = guard.caller() else {
            return Err(Status::unauthenticated(
                "this connection is not authenticated; call Greet first",
            ));
        };
        if !is_current(&self.shared, &caller.name, caller.incarnation) {
            guard.end();
            return Err(Status::unauthenticated("the caller is outdated or unreachable"));
        }
        Ok(caller)
    }

    async fn relay(&self, request: http::Request<Body>) -> Result<http::Response<Body>, Status> {
        self.caller(&guard_of(&request)?)?;
        relay::serve(&self.shared, request).await
    }

    /// Acknowledges the bytes of a request while they arrive.
    async fn report_progress(&self, guard: &ConnectionGuard, caller: &ProvenCaller) -> Infallible {
        loop {
            let before = guard.received().count();
            self.shared.clock.next_tick(self.shared.config.limits.silence / 6).await;
            let upto = guard.received().count();
            if upto > before {
                caller.writer.send_or_drop(Frame::Ack { upto });
            }
        }
    }

    async fn answer(
        &self,
        kind: CallKind,
        request: http::Request<Body>,
    ) -> Result<http::Response<Body>, Status> {
        let guard = guard_of(&request)?;
        let caller = self.caller(&guard)?;
        let Some(handler) = self.shared.calls.handler(kind) else {
            return Err(Status::unavailable("this node does not answer calls yet"));
        };
        let mut body = Deframer::new(request.into_body(), FRAME_LEN_MAX);
        let bad = |error: String| Status::invalid_argument(error);
        let message = tokio::select! {
            biased;
            message = body.next() => message.map_err(|error| bad(error.to_string()))?,
            never = self.report_progress(&guard, caller) => match never {},
        };
        let payload = codec::payload(message).map_err(|error| bad(error.to_string()))?;
        let answer = handler.answer(caller.name.clone(), caller.incarnation, payload).await;
        Ok(response(Once(Some(codec::encode_payload(answer)))))
    }
}

/// Whether this is the member's current incarnation, and other members can reach it.
fn is_current(shared: &LinksInner, name: &NodeName, incarnation: Incarnation) -> bool {
    let members = shared.directory.watch();
    let members = members.borrow();
    members.get(name).is_some_and(|member| !member.me && member.incarnation == incarnation)
        && !is_unreachable(&members, name)
}

/// Only the current incarnation of a member may call.
struct CurrentMember;

impl Admission for CurrentMember {
    async fn admit(
        shared: &LinksInner,
        _: &Shutdown,
        peer: &NodeName,
        epoch: LinkEpoch,
    ) -> Result<Self, Refusal> {
        let reason = "the caller's incarnation is not known here";
        let unknown = || Refusal::new(RefusalCode::NotAMember, reason);
        is_current(shared, peer, epoch.sender).then_some(Self).ok_or_else(unknown)
    }

    fn had_epoch(&self) -> bool {
        false
    }
}

/// Authenticates a caller, and then keeps its connection open.
async fn accept(mut handshake: Handshake) {
    let up = match handshake.run(credentials(&handshake.shared)).await {
        Ok((_, up, CurrentMember)) => up,
        Err(LinkError::Stopped) => return,
        Err(error) => {
            // Status and metrics omit this, because the links of the same members report it.
            log::debug!(caller = ?handshake.caller.name, %error, "handshake of a caller failed");
            return;
        }
    };
    // This must precede the accepted frame, after which the caller may send calls.
    let writer = handshake.ending.writer.clone();
    let caller = ProvenCaller { name: up.peer, incarnation: up.incarnation, writer };
    handshake.ending.guard.proven_caller(caller);
    let accepted = Accepted { position: 0, had_epoch: false, lost: 0 };
    handshake.ending.writer.send_handshake(Frame::Accepted(accepted));
    // The next frame ends the connection, because calls use streams of their own.
    tokio::select! {
        _ = handshake.frames.next() => {}
        () = handshake.shutdown.cancelled() => {}
    }
}
