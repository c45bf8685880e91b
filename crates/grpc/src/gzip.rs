//! Inflates requests with `grpc-encoding: gzip`, so that all services read plain messages.
//!
//! Invariant: a message is inflated only when its service reads it, and only up to the size limit.
//! The service receives just the prefix of a larger message, and refuses it like a plain one.

use std::io::Read as _;

use bytes::{Buf as _, Bytes, BytesMut};
use flate2::bufread::MultiGzDecoder;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody};
use tonic::body::Body;
use tonic::{Code, Status};
use waxwing_base::grpc::PREFIX_LEN;
use waxwing_config::limits::LimitsHandle;
use waxwing_runtime::memory::Holding;
use waxwing_runtime::supervise::Shutdown;

use super::reading::ReadError;
use super::{UNAUTHENTICATED_BYTES_MAX, convert};

static ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");

pub(super) fn has_unknown_encoding(headers: &HeaderMap) -> bool {
    headers.get(&ENCODING).is_some_and(|encoding| encoding != "gzip" && encoding != "identity")
}

pub(super) fn name_encodings(mut response: Response<Body>) -> Response<Body> {
    let known = HeaderValue::from_static("gzip,identity");
    response.headers_mut().insert("grpc-accept-encoding", known);
    response
}

pub(super) fn inflated(
    mut request: Request<Body>,
    connection: &Shutdown,
    limits: &LimitsHandle,
) -> Request<Body> {
    if request.headers().get(&ENCODING).is_none_or(|encoding| encoding != "gzip") {
        return request;
    }
    request.headers_mut().remove(&ENCODING);
    let limits = request.uri().path().starts_with("/waxwing.").then(|| limits.clone());
    let (connection, holding) = (connection.clone(), Holding::default());
    request.map(|body| {
        let inflater = Inflater { body, limits, unread: BytesMut::new(), holding, connection };
        let messages = futures_util::stream::try_unfold(inflater, |mut inflater| async move {
            Ok::<_, Status>(inflater.next().await?.map(|message| (Frame::data(message), inflater)))
        });
        Body::new(StreamBody::new(messages))
    })
}

struct Inflater {
    body: Body,
    /// `None` for the services that need no key, which have a fixed limit.
    limits: Option<LimitsHandle>,
    unread: BytesMut,
    holding: Holding,
    connection: Shutdown,
}

impl Inflater {
    /// Returns the next message with its prefix.
    async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        if self.unread.is_empty() {
            // An idle stream keeps no buffer.
            self.unread = BytesMut::new();
        } else {
            // One read can inflate to a thousand times its size.
            tokio::task::yield_now().await;
        }
        loop {
            self.holding.set(self.unread.len(), &self.connection);
            let max = self.limits.as_ref().map_or(UNAUTHENTICATED_BYTES_MAX, |it| it.get().frame);
            if self.unread.len() >= PREFIX_LEN {
                let len = (&self.unread[1..]).get_u32() as usize;
                if len > max {
                    return Ok(Some(self.end_with(len)));
                }
                if self.unread.len() >= PREFIX_LEN + len {
                    let message = self.unread.split_to(PREFIX_LEN + len);
                    return self.inflate(&message, max).map(Some);
                }
            }
            match self.body.frame().await.transpose()? {
                Some(frame) => {
                    self.unread.extend_from_slice(&frame.into_data().unwrap_or_default())
                }
                None if self.unread.is_empty() => return Ok(None),
                // The service reports that the stream has ended within a message.
                None => return Ok(Some(self.end_with(1))),
            }
        }
    }

    fn inflate(&mut self, message: &[u8], max: usize) -> Result<Bytes, Status> {
        // Clients may leave single messages uncompressed.
        if message[0] != 1 {
            return Ok(Bytes::copy_from_slice(message));
        }
        let mut plain = vec![0; PREFIX_LEN];
        let mut decoder = MultiGzDecoder::new(&message[PREFIX_LEN..]).take(max as u64 + 1);
        let len = decoder.read_to_end(&mut plain).map_err(|_| {
            convert::status(Code::InvalidArgument, "malformed", ReadError::BadGzip.to_string())
        })?;
        if len > max {
            return Ok(self.end_with(len));
        }
        plain[1..PREFIX_LEN].copy_from_slice(&(len as u32).to_be_bytes());
        Ok(plain.into_boxed_slice().into())
    }

    /// Drops the rest of the request, and returns the prefix of a message with this length.
    fn end_with(&mut self, len: usize) -> Bytes {
        (self.body, self.unread) = (Body::empty(), BytesMut::new());
        let mut prefix = BytesMut::new();
        waxwing_proto::frames::put_prefix(&mut prefix, len);
        prefix.freeze()
    }
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::bufread::GzEncoder;
    use waxwing_config::Limits;

    use super::*;
    use crate::reading::FrameReader;

    fn message(flags: u8, content: &[u8]) -> Vec<u8> {
        [&[flags][..], &(content.len() as u32).to_be_bytes(), content].concat()
    }

    fn compressed(content: &[u8]) -> Vec<u8> {
        let mut gzip = Vec::new();
        GzEncoder::new(content, Compression::best()).read_to_end(&mut gzip).unwrap();
        message(1, &gzip)
    }

    async fn read(sent: &[u8], chunk: usize) -> Result<Vec<u8>, ReadError> {
        let frame = |part| Ok::<_, Status>(Frame::data(Bytes::copy_from_slice(part)));
        let frames: Vec<_> = sent.chunks(chunk).map(frame).collect();
        let request = Request::post("/waxwing.v1.Session/Open").header(&ENCODING, "gzip");
        let request = request.body(Body::new(StreamBody::new(tokio_stream::iter(frames)))).unwrap();
        let limits = LimitsHandle::new(Limits { frame: 100, ..Limits::default() });
        let body = inflated(request, &Shutdown::new(), &limits).into_body();
        let (mut reader, mut all) = (FrameReader::new(body, Shutdown::new()), Vec::new());
        while let Some(messages) = reader.read(100).await? {
            all.extend_from_slice(&messages);
        }
        Ok(all)
    }

    #[tokio::test]
    async fn messages_inflate_up_to_frame_limit() {
        let mixed = [compressed(&[7; 100]), message(0, b"plain"), compressed(b"")].concat();
        let plain = [message(0, &[7; 100]), message(0, b"plain"), message(0, b"")].concat();
        for (sent, expected) in [
            (mixed, Ok(plain)),
            (compressed(&[7; 9_000]), Err(ReadError::TooLarge { size: 101, max: 100 })),
            (message(1, &[7; 200]), Err(ReadError::TooLarge { size: 200, max: 100 })),
            (message(1, b"this is no gzip"), Err(ReadError::BadGzip)),
            (compressed(b"cut")[..9].to_vec(), Err(ReadError::Cut)),
        ] {
            for chunk in [1, 7, 1_000] {
                assert_eq!(read(&sent, chunk).await, expected, "chunks of {chunk}");
            }
        }
    }
}
