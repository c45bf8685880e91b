//! Sends encoded gRPC messages over HTTP/2 without copying them.
//!
//! tonic's codec copies each message into its own buffer. Waxwing encodes a run of messages once
//! and shares it between all subscribers. `FrameBody` passes these bytes to HTTP/2 unchanged. They
//! include the gRPC prefixes.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes, BytesMut};
use http::{HeaderMap, HeaderValue};
use http_body::Frame;
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint};
use tonic::{Code, Status};
pub use waxwing_base::grpc::PREFIX_LEN;

use crate::v1;

/// Provides the data of a body. Each item is one or more complete gRPC messages.
pub trait FrameSource: Send + 'static {
    /// `None` ends the stream with `Status::ok`. `Err` ends it with that status.
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>>;
}

/// One message, as in the response of a unary call.
impl FrameSource for Option<Bytes> {
    fn poll_next(&mut self, _: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        Poll::Ready(self.take().map(Ok))
    }
}

/// An HTTP body of gRPC messages. Responses end with trailers, but requests do not.
pub struct FrameBody<S> {
    source: Option<S>,
    trailers: bool,
    ended: Option<Status>,
}

impl<S> fmt::Debug for FrameBody<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FrameBody").finish_non_exhaustive()
    }
}

impl<S: FrameSource + Unpin> FrameBody<S> {
    pub fn response(source: S) -> Self {
        Self { source: Some(source), trailers: true, ended: None }
    }

    pub fn request(source: S) -> Self {
        Self { source: Some(source), trailers: false, ended: None }
    }
}

impl<S: FrameSource + Unpin> http_body::Body for FrameBody<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = &mut *self;
        if let Some(source) = &mut this.source {
            match source.poll_next(cx) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Some(Ok(bytes))) => return Poll::Ready(Some(Ok(Frame::data(bytes)))),
                Poll::Ready(Some(Err(status))) => {
                    this.source = None;
                    if !this.trailers {
                        return Poll::Ready(Some(Err(status)));
                    }
                    this.ended = Some(status);
                }
                Poll::Ready(None) => {
                    this.source = None;
                    this.ended = this.trailers.then(|| Status::ok(""));
                }
            }
        }
        match this.ended.take() {
            Some(status) => {
                let mut trailers = HeaderMap::new();
                if status.code() == Code::Ok && status.message().is_empty() {
                    trailers.insert(Status::GRPC_STATUS, const { HeaderValue::from_static("0") });
                } else if status.add_header(&mut trailers).is_err() {
                    trailers.insert(Status::GRPC_STATUS, HeaderValue::from_static("13"));
                }
                Poll::Ready(Some(Ok(Frame::trailers(trailers))))
            }
            None => Poll::Ready(None),
        }
    }
}

/// Appends `message` with its gRPC prefix.
pub fn put_message(out: &mut BytesMut, message: &impl Message) {
    let len = message.encoded_len();
    out.reserve(PREFIX_LEN + len);
    put_prefix(out, len);
    message.encode_raw(out);
}

/// Encodes `message` with its gRPC prefix.
pub fn message_bytes(message: &impl Message) -> Bytes {
    let len = message.encoded_len();
    let mut out = BytesMut::with_capacity(PREFIX_LEN + len);
    put_prefix(&mut out, len);
    message.encode_raw(&mut out);
    out.freeze()
}

/// A `ServerFrame` with one event, and with its gRPC prefix.
pub fn event_bytes(kind: v1::event::Kind) -> Bytes {
    let event = v1::Event { kind: Some(kind) };
    let event_len = event.encoded_len();
    let len = 1 + encoded_len_varint(event_len as u64) + event_len;
    let mut out = BytesMut::with_capacity(PREFIX_LEN + len);
    put_prefix(&mut out, len);
    encode_key(1, WireType::LengthDelimited, &mut out);
    encode_varint(event_len as u64, &mut out);
    event.encode_raw(&mut out);
    out.freeze()
}

/// Appends the gRPC prefix of an uncompressed message with `len` bytes.
pub fn put_prefix(out: &mut BytesMut, len: usize) {
    out.put_u8(0);
    out.put_u32(u32::try_from(len).unwrap_or(u32::MAX));
}

/// A codec for `tonic::codec::Streaming` that returns each gRPC message as undecoded bytes.
#[derive(Debug, Clone, Copy, Default)]
pub struct RawDecoder;

impl tonic::codec::Decoder for RawDecoder {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, src: &mut tonic::codec::DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        use bytes::Buf;
        Ok(Some(src.copy_to_bytes(src.remaining())))
    }
}
