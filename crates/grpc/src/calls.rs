//! The calls with one request, which `PubSub` and `Presence` share: unary calls and streams.
//!
//! Invariant: the node authenticates the client before it reads the request.

use std::pin::Pin;
use std::sync::Arc;

use http::{Request, Response};
use prost::Message;
use tonic::body::Body;
use tonic::server::{Grpc, UnaryService};
use tonic::{Code, Status};
use waxwing_broker::{Attachment, AuthContext, ConnectRequest};
use waxwing_proto::frames::PREFIX_LEN;
use waxwing_runtime::supervise::Task;

use super::GrpcDeps;
use super::convert::{authenticate, status};
use super::reading::FrameReader;
use super::session::{caller, status_of_reading};
use super::writing;

pub(super) type BoxFuture<T, E> = Pin<Box<dyn Future<Output = Result<T, E>> + Send>>;

/// A unary call of an authenticated client.
pub(super) struct Call {
    pub(super) deps: Arc<GrpcDeps>,
    pub(super) auth: AuthContext,
}

pub(super) async fn unary<R>(deps: Arc<GrpcDeps>, request: Request<Body>) -> Response<Body>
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

/// Answers with the events of a session that cannot be resumed. `open` opens this session.
pub(super) fn stream<R, F>(
    deps: Arc<GrpcDeps>,
    request: Request<Body>,
    open: fn(Arc<GrpcDeps>, ConnectRequest, R) -> F,
) -> Response<Body>
where
    R: Message + Default + 'static,
    F: Future<Output = Result<Attachment, Status>> + Send + 'static,
{
    let auth = match authenticate(deps.broker.authenticator(), request.headers()) {
        Ok(auth) => auth,
        Err(status) => return status.into_http(),
    };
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
    let (mut opened, response) = writing::response(super::Caller::cut_of(&request), None);
    let mut reader = FrameReader::new(request);
    let task = Task::Session(format!("grpc {address}"));
    deps.supervisor.clone().spawn_session(task, async move {
        let result = tokio::select! {
            biased;
            () = opened.closed() => return,
            result = async move {
                let request = read_request(&deps, &mut reader).await?;
                open(deps, connect_request, request).await
            } => result,
        };
        match result {
            Err(status) => {
                let _ = opened.send(Err(status));
            }
            Ok(attachment) => {
                if opened.send(Ok(attachment.receiver())).is_ok() {
                    attachment.closed().cancelled().await;
                }
            }
        }
    });
    response
}

/// Reads the first message. The call has only one.
async fn read_request<R: Message + Default>(
    deps: &GrpcDeps,
    reader: &mut FrameReader,
) -> Result<R, Status> {
    let limits = deps.limits.get();
    let first = tokio::time::timeout(limits.handshake, reader.read(limits.frame)).await;
    let first = first.map_err(|_| {
        status(Code::FailedPrecondition, "no_request", "no request within limits.handshake")
    })?;
    let missing = || status(Code::InvalidArgument, "malformed", "the request is missing");
    let frames = first.map_err(|error| status_of_reading(&error))?.ok_or_else(missing)?;
    let len = frames[1..PREFIX_LEN].iter().fold(0, |len, byte| len << 8 | usize::from(*byte));
    R::decode(&frames[PREFIX_LEN..PREFIX_LEN + len])
        .map_err(|error| status(Code::InvalidArgument, "malformed", error.to_string()))
}
