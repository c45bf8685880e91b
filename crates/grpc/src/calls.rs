//! The calls with one request, which `PubSub` and `Presence` share: unary calls and streams.
//!
//! Invariant: the node authenticates the client before it reads the request.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderMap, Request, Response};
use prost::Message;
use tonic::body::Body;
use tonic::{Code, Status};
use waxwing_broker::{Attachment, AuthContext, ConnectRequest};
use waxwing_proto::frames::{PREFIX_LEN, message_bytes};
use waxwing_pubsub::mailbox::JoinRuns;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{LogLimit, Task, boxed};

use super::convert::{authenticate, status};
use super::reading::{FrameReader, ReadError};
use super::routes::Answer;
use super::session::status_of_reading;
use super::{Caller, GrpcDeps, deadline, writing};

/// A call of a client, before its authentication.
pub(super) struct Call {
    pub(super) deps: Arc<GrpcDeps>,
    pub(super) caller: Caller,
    pub(super) request: Request<Body>,
}

/// The request of a unary call.
pub(super) trait Unary: Message + Default + 'static {
    type Response: Message;

    fn answer(
        self,
        deps: &GrpcDeps,
        auth: &AuthContext,
        metadata: &HeaderMap,
    ) -> impl Future<Output = Result<Self::Response, Status>> + Send;
}

pub(super) fn unary<R: Unary>(Call { deps, caller, request }: Call) -> Answer {
    let (parts, body) = request.into_parts();
    let (metadata, mut reader) = (parts.headers, FrameReader::new(body, caller.cut().clone()));
    boxed(|| async move {
        let answer = pin!(async {
            let auth = authenticate(deps.broker.authenticator(), &metadata)?;
            let frame_max = deps.limits.get().frame;
            let request: R = read_request(&deps, &mut reader, frame_max).await?;
            if !reader.is_at_end() {
                let rest = reader.discard_rest(request.encoded_len(), frame_max);
                if rest.await.map_err(unreadable)? {
                    warn_of_extra_messages(&deps);
                }
            }
            let response = request.answer(&deps, &auth, &metadata).await?;
            Ok(message_bytes(&response))
        });
        Ok(match deadline::within(deadline::time_left(&metadata), answer).await {
            Ok(Ok(message)) => writing::response_from(Some(message)),
            Ok(Err(status)) | Err(status) => status.into_http(),
        })
    })
}

/// Answers with the events of a session that cannot be resumed. `open` opens this session.
pub(super) fn stream<R, F>(
    Call { deps, caller, request }: Call,
    open: fn(Arc<GrpcDeps>, ConnectRequest, R) -> F,
    join: JoinRuns,
) -> Result<Response<Body>, Status>
where
    R: Message + Default + 'static,
    F: Future<Output = Result<Attachment, Status>> + Send + 'static,
{
    let auth = authenticate(deps.broker.authenticator(), request.headers())?;
    let address = caller.address.to_string();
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
        linger: Some(Duration::ZERO),
        overlap: false,
    };
    let (mut opened, frames) = writing::frames(caller.cut().clone(), None, false, join);
    let mut reader = FrameReader::new(request.into_body(), caller.cut().clone());
    let task = Task::Session(format!("grpc {address}"));
    deps.supervisor.clone().spawn_session(task, async move {
        let result = tokio::select! {
            biased;
            () = opened.closed() => return,
            result = async move {
                let limits = deps.limits.get();
                let request = read_request(&deps, &mut reader, limits.frame);
                let request = tokio::time::timeout(limits.handshake, request).await.map_err(|_| {
                    status(Code::FailedPrecondition, "no_request", "no request within limits.handshake")
                })??;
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
    Ok(writing::response_from(frames))
}

/// Reads the first message. The call has only one.
async fn read_request<R: Message + Default>(
    deps: &GrpcDeps,
    reader: &mut FrameReader,
    frame_max: usize,
) -> Result<R, Status> {
    let missing = || status(Code::InvalidArgument, "malformed", "the request is missing");
    let frames = reader.read(frame_max).await.map_err(unreadable)?.ok_or_else(missing)?;
    let len = frames[1..PREFIX_LEN].iter().fold(0, |len, byte| len << 8 | usize::from(*byte));
    if frames.len() > PREFIX_LEN + len {
        warn_of_extra_messages(deps);
    }
    R::decode(frames.slice(PREFIX_LEN..PREFIX_LEN + len))
        .map_err(|error| status(Code::InvalidArgument, "malformed", error.to_string()))
}

/// gRPC's specification would refuse such a call, but released nodes answer its first message.
fn warn_of_extra_messages(deps: &GrpcDeps) {
    static WARNING: LogLimit = LogLimit::new(Duration::from_secs(60));
    if WARNING.allows(deps.clock.now()) {
        log::warn!("ignored the further messages of a gRPC call that takes one; use Session.Open");
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn unreadable(error: ReadError) -> Status {
    match error {
        ReadError::TooLarge { max, .. } => {
            status(Code::ResourceExhausted, "frame_too_large", super::frame_too_large(max))
        }
        _ => status_of_reading(&error),
    }
}
