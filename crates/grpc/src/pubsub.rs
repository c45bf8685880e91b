//! `PubSub`: unary publishes, history, and streams that only receive messages.
//!
//! Such a stream is a session that cannot be resumed. It carries frames that are already encoded.
//! So this service does not use the server that tonic generates, and neither does `Session`.

mod convert;

use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use http::{Request, Response};
use prost::Message;
use tonic::body::Body;
use tonic::server::{Grpc, NamedService, UnaryService};
use tonic::{Code, Status};
use tower_service::Service;
use waxwing_broker::{Attachment, AuthContext, ConnectRequest, HistoryDeletion};
use waxwing_proto::frames::PREFIX_LEN;
use waxwing_proto::v1;
use waxwing_runtime::supervise::Task;

use super::GrpcDeps;
use super::codec::{self, ListenerEncoder};
use super::convert::{authenticate, status, status_of};
use super::reading::FrameReader;
use super::session::{caller, status_of_reading};
use super::subscriptions::codec::{self as subscriptions, Names};
use super::subscriptions::parse;
use super::writing::{self, Opened};

type BoxFuture<T, E> = Pin<Box<dyn Future<Output = Result<T, E>> + Send>>;

#[derive(Debug, Clone)]
pub(super) struct PubSubService {
    pub(super) deps: Arc<GrpcDeps>,
}

impl NamedService for PubSubService {
    const NAME: &'static str = "waxwing.v1.PubSub";
}

impl Service<Request<Body>> for PubSubService {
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
                "/waxwing.v1.PubSub/Publish" => unary::<v1::PublishRequest>(deps, request).await,
                "/waxwing.v1.PubSub/History" => unary::<v1::HistoryRequest>(deps, request).await,
                "/waxwing.v1.PubSub/DeleteHistory" => {
                    unary::<v1::DeleteHistoryRequest>(deps, request).await
                }
                "/waxwing.v1.PubSub/Subscribe" => {
                    listen(&deps, request).unwrap_or_else(Status::into_http)
                }
                _ => Status::unimplemented(
                    "the methods are Publish, Subscribe, History and DeleteHistory",
                )
                .into_http(),
            })
        })
    }
}

async fn unary<R>(deps: Arc<GrpcDeps>, request: Request<Body>) -> Response<Body>
where
    R: Message + Default + 'static,
    Call: UnaryService<R, Response: Message + 'static>,
{
    let auth = match authenticate(deps.broker.authenticator(), request.headers()) {
        Ok(auth) => auth,
        Err(status) => return status.into_http(),
    };
    let frame_max = deps.limits.get().frame;
    let codec = tonic_prost::ProstCodec::<<Call as UnaryService<R>>::Response, R>::default();
    let mut grpc = Grpc::new(codec).max_decoding_message_size(frame_max);
    grpc.unary(Call { deps, auth }, request).await
}

/// A unary call of an authenticated client.
struct Call {
    deps: Arc<GrpcDeps>,
    auth: AuthContext,
}

impl UnaryService<v1::PublishRequest> for Call {
    type Response = v1::PublishResponse;
    type Future = BoxFuture<tonic::Response<v1::PublishResponse>, Status>;

    fn call(&mut self, request: tonic::Request<v1::PublishRequest>) -> Self::Future {
        let (deps, auth) = (self.deps.clone(), self.auth.clone());
        Box::pin(async move {
            let refuse = |error| status_of(&error);
            let publish = codec::publish(request.into_inner()).map_err(refuse)?;
            let reach = deps.broker.reach(&publish.flags.only_node).map_err(refuse)?;
            let published = deps
                .broker
                .publish_once(&auth, &publish.topic, publish.messages, reach, publish.flags.confirm)
                .await
                .map_err(refuse)?;
            let id = deps.router.message_id(published.first);
            Ok(tonic::Response::new(codec::publish_response(id, &published, publish.flags.trace)))
        })
    }
}

impl UnaryService<v1::HistoryRequest> for Call {
    type Response = v1::HistoryResponse;
    type Future = BoxFuture<tonic::Response<v1::HistoryResponse>, Status>;

    fn call(&mut self, request: tonic::Request<v1::HistoryRequest>) -> Self::Future {
        let (deps, auth) = (self.deps.clone(), self.auth.clone());
        Box::pin(async move {
            let v1::HistoryRequest { topic, since, limit } = request.into_inner();
            let page = deps.broker.read_history(&auth, &topic, &since, limit).await;
            let page = page.map_err(|error| status_of(&error))?;
            let frame_max = deps.limits.get().frame;
            Ok(tonic::Response::new(convert::history_response(page, frame_max)))
        })
    }
}

impl UnaryService<v1::DeleteHistoryRequest> for Call {
    type Response = v1::DeleteHistoryResponse;
    type Future = BoxFuture<tonic::Response<v1::DeleteHistoryResponse>, Status>;

    fn call(&mut self, request: tonic::Request<v1::DeleteHistoryRequest>) -> Self::Future {
        let (deps, auth) = (self.deps.clone(), self.auth.clone());
        Box::pin(async move {
            let v1::DeleteHistoryRequest { topic, id, user } = request.into_inner();
            let deletion = HistoryDeletion { topic: &topic, id: &id, user: &user };
            let deleted = deps.broker.delete_history(&auth, deletion).await;
            let deleted = deleted.map_err(|error| status_of(&error))?;
            Ok(tonic::Response::new(convert::deleted_response(&deleted)))
        })
    }
}

fn listen(deps: &Arc<GrpcDeps>, request: Request<Body>) -> Result<Response<Body>, Status> {
    let auth = authenticate(deps.broker.authenticator(), request.headers())?;
    let address = caller(&request);
    let client = request.headers().get(http::header::USER_AGENT);
    let client = client.map(|agent| String::from_utf8_lossy(agent.as_bytes()).into_owned());
    let connect_request = ConnectRequest {
        auth,
        front: super::FRONT,
        client: client.unwrap_or_default(),
        address: address.clone(),
        token: Vec::new(),
        epoch: 0,
        // The client does not receive the token, so it cannot resume.
        linger: Some(std::time::Duration::ZERO),
        overlap: false,
    };
    let (opened, response) = writing::response();
    let reader = FrameReader::new(request.into_body());
    let task = Task::Session(format!("grpc {address}"));
    deps.supervisor.spawn_session(task, run(deps.clone(), connect_request, reader, opened));
    Ok(response)
}

async fn run(
    deps: Arc<GrpcDeps>,
    connect_request: ConnectRequest,
    reader: FrameReader,
    mut opened: Opened,
) {
    let subscribed = tokio::select! {
        biased;
        () = opened.closed() => return,
        subscribed = subscribe(&deps, connect_request, reader) => subscribed,
    };
    match subscribed {
        Err(status) => {
            let _ = opened.send(Err(status));
        }
        Ok(attachment) => {
            if opened.send(Ok(attachment.receiver())).is_ok() {
                attachment.closed().cancelled().await;
            }
        }
    }
}

async fn subscribe(
    deps: &GrpcDeps,
    connect_request: ConnectRequest,
    mut reader: FrameReader,
) -> Result<Attachment, Status> {
    let limits = deps.limits.get();
    let first = tokio::time::timeout(limits.handshake, reader.read(limits.frame)).await;
    let first = first.map_err(|_| {
        status(Code::FailedPrecondition, "no_request", "no request within limits.handshake")
    })?;
    let missing = || status(Code::InvalidArgument, "malformed", "the request is missing");
    let frames = first.map_err(|error| status_of_reading(&error))?.ok_or_else(missing)?;
    let names = decode(&frames)?;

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

/// Decodes the first of the complete messages. The call has only one.
fn decode(frames: &[u8]) -> Result<Names, Status> {
    let len = frames[1..PREFIX_LEN].iter().fold(0, |len, byte| len << 8 | usize::from(*byte));
    let request = v1::SubscribeRequest::decode(&frames[PREFIX_LEN..PREFIX_LEN + len]);
    request
        .map(subscriptions::names)
        .map_err(|error| status(Code::InvalidArgument, "malformed", error.to_string()))
}
