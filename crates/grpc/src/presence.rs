//! `Presence`: unary lists and counts, and streams that watch a topic.
//!
//! Such a stream is a session that cannot be resumed, like a stream of `PubSub.Subscribe`. It
//! carries events that are already encoded.

pub(super) mod codec;

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use http::{Request, Response};
use tonic::body::Body;
use tonic::server::{NamedService, UnaryService};
use tonic::{Code, Status};
use tower_service::Service;
use waxwing_broker::{
    Attachment, ConnectRequest, EventEncoder, GoAway, KeepAlive, Welcome, parse_page,
};
use waxwing_proto::v1;
use waxwing_replicator::{Query, Update};

use super::GrpcDeps;
use super::calls::{BoxFuture, Call, stream, unary};
use super::convert::{self, status};

#[derive(Debug, Clone)]
pub(super) struct PresenceService {
    pub(super) deps: Arc<GrpcDeps>,
}

impl NamedService for PresenceService {
    const NAME: &'static str = "waxwing.v1.Presence";
}

impl Service<Request<Body>> for PresenceService {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Response<Body>, Infallible>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let deps = self.deps.clone();
        Box::pin(async move {
            Ok(match request.uri().path() {
                "/waxwing.v1.Presence/List" => unary::<v1::ListRequest>(deps, request).await,
                "/waxwing.v1.Presence/Count" => unary::<v1::CountRequest>(deps, request).await,
                "/waxwing.v1.Presence/Watch" => stream(deps, request, watch),
                _ => Status::unimplemented("the methods are List, Count and Watch").into_http(),
            })
        })
    }
}

impl UnaryService<v1::ListRequest> for Call {
    type Response = v1::ListResponse;
    type Future = BoxFuture<tonic::Response<v1::ListResponse>, Status>;

    fn call(&mut self, request: tonic::Request<v1::ListRequest>) -> Self::Future {
        let v1::ListRequest { topic, key, limit, page } = request.into_inner();
        let (deps, auth) = (self.deps.clone(), self.auth.clone());
        Box::pin(async move {
            let after = match page.as_str() {
                "" => None,
                page => Some(parse_page(page).ok_or_else(|| {
                    let message = "unknown page; send next_page of the last response, or no page for the first one";
                    status(Code::InvalidArgument, "bad_page", message)
                })?),
            };
            let key = Some(key).filter(|key| !key.is_empty());
            let query = Query { key, limit: limit as usize, after };
            let page = deps
                .broker
                .presence_list(&auth, &topic, &query)
                .map_err(|error| convert::status_of(&error))?;
            Ok(tonic::Response::new(codec::page(&page)))
        })
    }
}

impl UnaryService<v1::CountRequest> for Call {
    type Response = v1::CountResponse;
    type Future = BoxFuture<tonic::Response<v1::CountResponse>, Status>;

    fn call(&mut self, request: tonic::Request<v1::CountRequest>) -> Self::Future {
        let topic = request.into_inner().topic;
        let counted = self.deps.broker.presence_count(&self.auth, &topic);
        Box::pin(async move {
            let counted = counted.map_err(|error| convert::status_of(&error))?;
            Ok(tonic::Response::new(codec::count(counted)))
        })
    }
}

/// For streams that only watch a topic.
#[derive(Debug)]
struct WatcherEncoder;

impl EventEncoder for WatcherEncoder {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    /// `PresenceEvent` cannot express a GOAWAY. The stream ends instead, and the client connects to
    /// another node.
    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }

    fn presence(&self, update: &Update) -> Option<Bytes> {
        Some(codec::event(update))
    }

    /// An empty `PresenceEvent` would look like an empty topic.
    fn keep_alive(&self) -> Option<KeepAlive> {
        Some(KeepAlive::Counts)
    }
}

async fn watch(
    deps: Arc<GrpcDeps>,
    connect_request: ConnectRequest,
    request: v1::WatchRequest,
) -> Result<Attachment, Status> {
    let refuse = |error| convert::status_of(&error);
    let attachment = deps.broker.open(connect_request, &WatcherEncoder).await.map_err(refuse)?;
    let pending = attachment.watch(&request.topic, request.counts_only).map_err(refuse)?;
    attachment.begin_watch(pending);
    Ok(attachment)
}
