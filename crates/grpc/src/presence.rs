//! `Presence`: unary lists and counts, and streams that watch a topic.
//!
//! Such a stream is a session that cannot be resumed, like a stream of `PubSub.Subscribe`. It
//! carries events that are already encoded.

pub(super) mod codec;

use std::sync::Arc;

use bytes::Bytes;
use http::HeaderMap;
use tonic::{Code, Status};
use waxwing_broker::{
    Attachment, AuthContext, ConnectRequest, EventEncoder, GoAway, KeepAlive, Welcome, parse_page,
};
use waxwing_proto::v1;
use waxwing_pubsub::mailbox::concat_runs;
use waxwing_replicator::{Query, Update};

use super::GrpcDeps;
use super::calls::{Call, Unary, stream, unary};
use super::convert::{self, status};
use super::routes::{Answer, in_own_task};

pub(super) const NAME: &str = "waxwing.v1.Presence";

pub(super) fn call(call: Call) -> Answer {
    match call.request.uri().path() {
        "/waxwing.v1.Presence/List" => unary::<v1::ListRequest>(call),
        "/waxwing.v1.Presence/Count" => unary::<v1::CountRequest>(call),
        "/waxwing.v1.Presence/Watch" => in_own_task(|| stream(call, watch, concat_runs)),
        _ => in_own_task(|| Err(Status::unimplemented("the methods are List, Count and Watch"))),
    }
}

impl Unary for v1::ListRequest {
    type Response = v1::ListResponse;

    async fn answer(
        self,
        deps: &GrpcDeps,
        auth: &AuthContext,
        _: &HeaderMap,
    ) -> Result<Self::Response, Status> {
        let Self { topic, key, limit, page } = self;
        let after = match page.as_str() {
            "" => None,
            page => Some(parse_page(page).ok_or_else(|| {
                let message = "unknown page; send next_page of the last response, or no page for the first one";
                status(Code::InvalidArgument, "bad_page", message)
            })?),
        };
        let key = Some(key).filter(|key| !key.is_empty());
        let query = Query { key, limit: limit as usize, after };
        deps.broker.until_presences_known().await;
        let page = deps.broker.presence_list(auth, &topic, &query);
        Ok(codec::page(&page.map_err(|error| convert::status_of(&error))?))
    }
}

impl Unary for v1::CountRequest {
    type Response = v1::CountResponse;

    async fn answer(
        self,
        deps: &GrpcDeps,
        auth: &AuthContext,
        _: &HeaderMap,
    ) -> Result<Self::Response, Status> {
        deps.broker.until_presences_known().await;
        let counted = deps.broker.presence_count(auth, &self.topic);
        Ok(codec::count(counted.map_err(|error| convert::status_of(&error))?))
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
