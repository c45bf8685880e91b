//! `PubSub`: unary publishes, history, and streams that only receive messages.
//!
//! Such a stream is a session that cannot be resumed. It carries frames that are already encoded.

mod convert;

use std::sync::Arc;

use http::{HeaderMap, HeaderName};
use tonic::Status;
use waxwing_base::traceparent;
use waxwing_broker::{Attachment, AuthContext, ConnectRequest, HistoryDeletion};
use waxwing_proto::v1;

use super::GrpcDeps;
use super::calls::{Call, Unary, stream, unary};
use super::codec::{self, ListenerEncoder};
use super::convert::status_of;
use super::joining::join_frames;
use super::routes::{Answer, in_own_task};
use super::subscriptions::codec as subscriptions;
use super::subscriptions::parse;

pub(super) const NAME: &str = "waxwing.v1.PubSub";

static TRACEPARENT: HeaderName = HeaderName::from_static(traceparent::NAME);

pub(super) fn call(call: Call) -> Answer {
    match call.request.uri().path() {
        "/waxwing.v1.PubSub/Publish" => unary::<v1::PublishRequest>(call),
        "/waxwing.v1.PubSub/History" => unary::<v1::HistoryRequest>(call),
        "/waxwing.v1.PubSub/DeleteHistory" => unary::<v1::DeleteHistoryRequest>(call),
        "/waxwing.v1.PubSub/Subscribe" => in_own_task(|| stream(call, subscribe, join_frames)),
        _ => in_own_task(|| {
            Err(Status::unimplemented(
                "the methods are Publish, Subscribe, History and DeleteHistory",
            ))
        }),
    }
}

impl Unary for v1::PublishRequest {
    type Response = v1::PublishResponse;

    async fn answer(
        mut self,
        deps: &GrpcDeps,
        auth: &AuthContext,
        metadata: &HeaderMap,
    ) -> Result<Self::Response, Status> {
        let refuse = |error| status_of(&error);
        let trace = metadata.get(&TRACEPARENT).and_then(|it| traceparent::parse(it.as_bytes()));
        if let Some(trace) = trace {
            self.headers.entry(traceparent::NAME.to_owned()).or_insert(trace);
        }
        let publish = codec::publish(self).map_err(refuse)?;
        let reach = deps.broker.reach(&publish.flags.only_node).map_err(refuse)?;
        let published = deps
            .broker
            .publish_once(auth, &publish.topic, publish.messages, reach, publish.flags.confirm)
            .await
            .map_err(refuse)?;
        Ok(codec::publish_response(published.id(0), &published, publish.flags.trace))
    }
}

impl Unary for v1::HistoryRequest {
    type Response = v1::HistoryResponse;

    async fn answer(
        self,
        deps: &GrpcDeps,
        auth: &AuthContext,
        _: &HeaderMap,
    ) -> Result<Self::Response, Status> {
        let Self { topic, since, limit } = self;
        let page = deps.broker.read_history(auth, &topic, &since, limit).await;
        let page = page.map_err(|error| status_of(&error))?;
        Ok(convert::history_response(page, deps.limits.get().frame))
    }
}

impl Unary for v1::DeleteHistoryRequest {
    type Response = v1::DeleteHistoryResponse;

    async fn answer(
        self,
        deps: &GrpcDeps,
        auth: &AuthContext,
        _: &HeaderMap,
    ) -> Result<Self::Response, Status> {
        let Self { topic, id, user } = self;
        let deletion = HistoryDeletion { topic: &topic, id: &id, user: &user };
        let deleted = deps.broker.delete_history(auth, deletion).await;
        Ok(convert::deleted_response(&deleted.map_err(|error| status_of(&error))?))
    }
}

async fn subscribe(
    deps: Arc<GrpcDeps>,
    connect_request: ConnectRequest,
    request: v1::SubscribeRequest,
) -> Result<Attachment, Status> {
    let names = subscriptions::names(request);
    let refuse = |error| status_of(&error);
    let attachment = deps.broker.open(connect_request, &ListenerEncoder).await.map_err(refuse)?;
    let parsed = parse(&attachment, &names).map_err(refuse)?;
    let mut pending = attachment.subscribe_all(parsed).await.map_err(refuse)?;
    if pending.is_refused()
        && let Some(Err(error)) = pending.results.pop()
    {
        return Err(status_of(&error));
    }
    let (pending, confirmed) = attachment.confirmed(pending).await;
    // The client has sent no request id, but it always receives a reply.
    let answer = subscriptions::listening(&names, &pending, &confirmed);
    attachment.activate(pending, &confirmed, answer);
    Ok(attachment)
}
