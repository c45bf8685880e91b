//! Refuses requests that are not gRPC with the HTTP status 415, so that no client of plain HTTP
//! takes the answer for a success.
//!
//! Invariant: a call with gRPC messages works with any content type.

use std::pin::Pin;
use std::time::Duration;

use futures_util::StreamExt as _;
use http::{HeaderMap, Request, Response, StatusCode, header};
use http_body_util::{BodyStream, StreamBody};
use tonic::Code;
use tonic::body::Body;

use super::convert::status;
use super::deadline::time_left;

/// The client of a stream may wait for the response headers before it sends its first message.
const FIRST_BYTE_WITHIN: Duration = Duration::from_millis(200);

pub(super) fn is_grpc(headers: &HeaderMap) -> bool {
    let content_type = headers.get(header::CONTENT_TYPE);
    content_type.is_some_and(|it| it.as_bytes().starts_with(b"application/grpc"))
}

/// Returns the request unless its body begins with something other than a gRPC message.
pub(super) async fn if_body_is_grpc(request: Request<Body>) -> Option<Request<Body>> {
    let has_length = request.headers().contains_key(header::CONTENT_LENGTH);
    let limit = if has_length { time_left(request.headers()) } else { FIRST_BYTE_WITHIN };
    let mut request = request.map(|body| BodyStream::new(body).peekable());
    let first = tokio::time::timeout(limit, Pin::new(request.body_mut()).peek()).await;
    if let Ok(frame) = first {
        frame?.as_ref().ok()?.data_ref()?.first().filter(|flags| **flags <= 1)?;
    }
    Some(request.map(|frames| Body::new(StreamBody::new(frames))))
}

pub(super) fn refusal() -> Response<Body> {
    let text = "this port accepts only application/grpc; send JSON to the HTTP port";
    let mut response = status(Code::InvalidArgument, "malformed", text).into_http();
    *response.status_mut() = StatusCode::UNSUPPORTED_MEDIA_TYPE;
    response
}
