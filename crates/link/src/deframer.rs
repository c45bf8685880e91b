//! Reads gRPC messages from an HTTP/2 body.
//!
//! The length limit can change during the stream, because unauthenticated callers have a small one.
//! The deframer buffers at most one message.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Body;
use waxwing_base::grpc::{InvalidPrefix, MessageSplitter};
use waxwing_runtime::log;
use waxwing_runtime::net::Violation;

use super::error::LinkError;

#[derive(Debug)]
pub(super) struct Deframer<B> {
    body: B,
    splitter: MessageSplitter,
    len_max: usize,
    received: metrics::Counter,
    /// The other end of the connection, if this stream reports its violations.
    peer: Option<String>,
}

impl<B> Deframer<B>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: std::error::Error + 'static,
{
    pub(super) fn new(body: B, len_max: usize) -> Self {
        let received = metrics::Counter::noop();
        Self { body, splitter: MessageSplitter::default(), len_max, received, peer: None }
    }

    /// Like `new`, for the stream that lasts as long as its connection.
    pub(super) fn first(body: B, len_max: usize, peer: &impl ToString) -> Self {
        Self { peer: Some(peer.to_string()), ..Self::new(body, len_max) }
    }

    /// The peer is authenticated: sets another limit, and counts bytes from here on.
    pub(super) fn proven(&mut self, len_max: usize, received: metrics::Counter) {
        self.len_max = len_max;
        self.received = received;
    }

    /// Returns the next message, without its prefix. Cancel safe.
    pub(super) async fn next(&mut self) -> Result<Bytes, LinkError> {
        std::future::poll_fn(|cx| self.poll_next(cx)).await
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes, LinkError>> {
        loop {
            let next = self.splitter.next_message(self.len_max).map_err(|invalid| match invalid {
                InvalidPrefix::Flags(_) => LinkError::Malformed("compressed message".into()),
                InvalidPrefix::TooLong(len) => LinkError::TooLong { len, max: self.len_max },
            });
            if let Some(message) = next? {
                return Poll::Ready(Ok(message));
            }
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                None => return Poll::Ready(Err(closed(""))),
                Some(Err(err)) => {
                    match Violation::of(&err).zip(self.peer.take()) {
                        Some((violation, peer)) => violation.report("peer", &peer),
                        None => log::debug!(%err, "a link's connection broke"),
                    }
                    return Poll::Ready(Err(LinkError::Broke));
                }
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => {
                        self.received.increment(data.len() as u64);
                        self.splitter.push(data);
                    }
                    Err(other) => {
                        let trailers = other.into_trailers().unwrap_or_default();
                        let status = tonic::Status::from_header_map(&trailers);
                        let message =
                            status.map_or_else(String::new, |status| status.message().to_owned());
                        return Poll::Ready(Err(closed(&message)));
                    }
                },
            }
        }
    }
}

fn closed(message: &str) -> LinkError {
    LinkError::Closed(message.chars().filter(|c| !c.is_control()).take(300).collect())
}
