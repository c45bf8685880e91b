//! Reads complete gRPC messages from a response. Only a message that spans several HTTP/2 frames is
//! copied.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Body as _;
use tonic::{Code, Status};
use waxwing_base::grpc::MessageSplitter;

/// Size limit for messages from a node. It exceeds the largest payload that a node can be
/// configured for.
pub(crate) const FRAME_BYTES_MAX: usize = 64 << 20;

#[derive(Debug)]
pub(crate) struct Reader {
    body: tonic::body::Body,
    splitter: MessageSplitter,
    ended: bool,
    /// Size of the largest message that the node accepts on this stream.
    pub(crate) node_frame_max: usize,
}

impl Reader {
    pub(crate) fn new(body: tonic::body::Body, node_frame_max: usize) -> Self {
        Self { body, splitter: MessageSplitter::default(), ended: false, node_frame_max }
    }

    /// The next run, which is one or more complete gRPC messages. `messages` splits it. `None`: the
    /// node ended the stream without an error.
    pub(crate) fn poll_run(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        loop {
            match self.splitter.next_run(FRAME_BYTES_MAX) {
                Ok(Some(run)) => return Poll::Ready(Some(Ok(run))),
                Ok(None) => {}
                Err(invalid) => {
                    self.ended = true;
                    return Poll::Ready(Some(Err(Status::internal(invalid.to_string()))));
                }
            }
            if self.ended {
                return Poll::Ready(None);
            }
            let frame = match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) => frame,
                Some(Err(status)) => {
                    self.ended = true;
                    return Poll::Ready(Some(Err(status)));
                }
                None => {
                    self.ended = true;
                    let status = Status::unavailable("the connection broke");
                    return Poll::Ready(Some(Err(status)));
                }
            };
            match frame.into_data() {
                Ok(data) => self.splitter.push(data),
                Err(frame) => {
                    self.ended = true;
                    let status = frame.trailers_ref().and_then(Status::from_header_map);
                    match status {
                        Some(status) if status.code() != Code::Ok => {
                            return Poll::Ready(Some(Err(status)));
                        }
                        _ => {}
                    }
                }
            }
        }
    }
}
