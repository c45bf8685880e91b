//! `Session.Open`: one stream with one attachment. A task of its own reads the stream, so that a
//! panic there ends only this session.

use std::pin::pin;
use std::sync::Arc;

use http::Response;
use tonic::body::Body;
use tonic::{Code, Status};
use waxwing_broker::{Attachment, AuthContext, ConnectRequest};
use waxwing_runtime::supervise::Task;

use super::GrpcDeps;
use super::calls::Call;
use super::codec::{Hello, SessionEncoder, SessionRequest};
use super::convert::{self, status};
use super::decode::{Decoder, Part};
use super::dispatch::{self, RequestReader};
use super::fragments::{self, Fragments};
use super::joining::join_frames;
use super::pending::Pending;
use super::pulse::Pulse;
use super::reading::{FrameReader, ReadError};
use super::routes::{Answer, in_own_task};
use super::writing::{self, Opened};

pub(super) const NAME: &str = "waxwing.v1.Session";
/// With this header, the response begins with an empty frame before the hello. nginx with TLS
/// passes the headers of a response only together with data.
const EARLY_FRAME_HEADER: &str = "x-waxwing-early-frame";

pub(super) fn call(call: Call) -> Answer {
    in_own_task(|| open(call))
}

fn open(Call { deps, caller, request }: Call) -> Result<Response<Body>, Status> {
    if request.uri().path() != "/waxwing.v1.Session/Open" {
        return Err(Status::unimplemented("the session service has one method, Open"));
    }
    let auth = convert::authenticate(deps.broker.authenticator(), request.headers())?;
    let address = caller.address.to_string();
    let wants_fragments = request.headers().contains_key(fragments::HEADER);
    let wants_early_frame = request.headers().contains_key(EARLY_FRAME_HEADER);
    let (pulse, cut) = (Arc::new(Pulse::default()), caller.cut().clone());
    let body = pulse.clone().watch_upload(request.into_body(), deps.clock);
    let reader = FrameReader::new(body, cut.clone());
    let (opened, frames) =
        writing::frames(cut, Some((caller, pulse.clone())), wants_early_frame, join_frames);
    // The response starts before the hello, so that clients can find a running node first.
    let mut response = if wants_fragments {
        let mut response = writing::response_from(Fragments::new(frames));
        response.headers_mut().insert(fragments::HEADER, 1.into());
        response
    } else {
        writing::response_from(frames)
    };
    // A larger message ends the stream, so clients must know the limit before they send.
    response.headers_mut().insert(waxwing_proto::FRAME_MAX_HEADER, deps.limits.get().frame.into());
    // A client that has named none doesn't know the default of its key.
    if let Ok(namespace) = auth.namespace().as_str().parse() {
        response.headers_mut().insert("waxwing-namespace", namespace);
    }
    let (supervisor, task) = (deps.supervisor.clone(), Task::Session(format!("grpc {address}")));
    supervisor.spawn_session(task, run(deps, auth, address, reader, opened, pulse));
    Ok(response)
}

async fn run(
    deps: Arc<GrpcDeps>,
    auth: AuthContext,
    address: String,
    reader: FrameReader,
    mut opened: Opened,
    pulse: Arc<Pulse>,
) {
    let decoder = Decoder::new(auth.namespace().clone(), deps.router.hasher().clone());
    let mut request_reader = RequestReader::new(reader, decoder);
    let session = tokio::select! {
        biased;
        // The client has disconnected.
        () = opened.closed() => return,
        session = open_session(&deps, auth, address, &mut request_reader) => session,
    };
    match session {
        Err(status) => {
            let _ = opened.send(Err(status));
        }
        Ok((attachment, id)) => {
            let mut pending = Pending::new(attachment);
            if id != 0 {
                pending.events.done(id);
                pending.flush();
            }
            // If this fails, the client has disconnected, and its attachment has ended.
            if opened.send(Ok(pending.attachment.receiver())).is_ok() {
                pulse
                    .accompany(pin!(dispatch::run(&deps, &mut request_reader, pending, &pulse)))
                    .await;
            }
        }
    }
}

/// Reads the hello and opens the attachment. Also returns the id of the hello.
async fn open_session(
    deps: &GrpcDeps,
    auth: AuthContext,
    address: String,
    request_reader: &mut RequestReader,
) -> Result<(Attachment, u64), Status> {
    let handshake = deps.limits.get().handshake;
    let first = tokio::time::timeout(handshake, request_reader.first(deps)).await;
    let first = first.map_err(|_| {
        let late = format!("no hello within limits.handshake, {} s", handshake.as_secs_f64());
        status(Code::FailedPrecondition, "no_hello", late)
    })?;
    let (id, hello) = match first? {
        Some(Part::Request { id, request: SessionRequest::Hello(hello) }) => (id, hello),
        Some(Part::Refused { error, .. }) => return Err(convert::status_of(&error)),
        Some(Part::Run(_) | Part::Request { .. }) => {
            let early = "the first request must be hello";
            return Err(status(Code::FailedPrecondition, "no_hello", early));
        }
        None => {
            let early = "the stream ended without a hello";
            return Err(status(Code::FailedPrecondition, "no_hello", early));
        }
    };
    let Hello { token, client, linger, epoch, overlap, name, can_move } = hello;
    let token = token.0.to_vec();
    let connect_request = ConnectRequest {
        auth,
        front: super::FRONT,
        client,
        address,
        token,
        epoch,
        linger,
        overlap,
    };
    let attachment = deps
        .broker
        .open(connect_request, &SessionEncoder)
        .await
        .map_err(|error| convert::status_of(&error))?;
    attachment.set_server(&name, can_move);
    Ok((attachment, id))
}

/// The status of a stream that cannot be read before its session is open.
pub(super) fn status_of_reading(error: &ReadError) -> Status {
    match error {
        ReadError::TooLarge { .. } => {
            super::count_limit("frame");
            status(Code::ResourceExhausted, "frame_too_large", error.to_string())
        }
        ReadError::Compressed => Status::unimplemented(error.to_string()),
        ReadError::BadGzip | ReadError::BadPrefix(_) | ReadError::Cut => {
            status(Code::InvalidArgument, "malformed", error.to_string())
        }
        ReadError::Broken => Status::cancelled(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    fn size_returned<A, B, C, D, E, F, R>(_: fn(A, B, C, D, E, F) -> R) -> usize {
        size_of::<R>()
    }

    /// 7 KiB is a size class of the allocator. The supervisor adds 32 bytes, and the allocator 7.
    #[test]
    fn idle_session_task_fits_into_7_kib() {
        let size = size_returned(super::run) + 32 + 7;
        assert!(size <= 7 << 10, "{size} bytes");
    }
}
