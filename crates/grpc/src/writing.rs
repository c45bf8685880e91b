//! The writing half of a stream. HTTP/2 takes events directly from the mailbox, without a task or a
//! channel in between.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::{HeaderValue, Response, header};
use tokio::sync::oneshot;
use tonic::Status;
use tonic::body::Body;
use waxwing_broker::EventReceiver;
use waxwing_proto::frames::{FrameBody, FrameSource};
use waxwing_pubsub::mailbox::{JoinRuns, concat_runs};
use waxwing_runtime::memory::Holding;
use waxwing_runtime::supervise::Shutdown;

use super::codec::EMPTY_FRAME;
use super::pulse::Pulse;
use super::{Caller, convert};

/// HTTP/2 receives at most this much at once. Then other streams have their turn.
const WRITE_BYTES_MAX: usize = 256 << 10;

/// Receives the result when the reading half has opened the attachment.
pub(super) type Opened = oneshot::Sender<Result<EventReceiver, Status>>;

#[derive(Debug)]
enum Source {
    /// The attachment is not open yet.
    Opening(oneshot::Receiver<Result<EventReceiver, Status>>, JoinRuns),
    Open {
        receiver: EventReceiver,
        join: JoinRuns,
        has_sent: bool,
    },
    Ended,
}

/// Reports bytes to the memory budget until HTTP/2 has sent them.
struct HeldSource {
    source: Source,
    taken: Holding,
    connection: Shutdown,
    /// Set if the client continues to send on this stream.
    sender: Option<(Caller, Arc<Pulse>)>,
    /// An empty frame comes first, before the attachment is open.
    has_early_frame: bool,
}

impl FrameSource for HeldSource {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        if std::mem::take(&mut self.has_early_frame) {
            return Poll::Ready(Some(Ok(Bytes::from_static(EMPTY_FRAME))));
        }
        match (self.source.poll_next(cx), &self.source, &self.sender) {
            (Poll::Pending, Source::Open { .. }, Some((caller, pulse))) => {
                if caller.poll_progress(cx).is_pending() {
                    ready!(pulse.poll_due(cx));
                }
                pulse.note_sent();
                Poll::Ready(Some(Ok(Bytes::from_static(EMPTY_FRAME))))
            }
            (next, _, sender) => next.map_ok(|bytes| {
                if let Some((caller, pulse)) = sender {
                    caller.note_sent();
                    pulse.note_sent();
                }
                self.taken.track(bytes, &self.connection)
            }),
        }
    }
}

/// Returns the frames of a response. They begin when `Opened` has received the result.
pub(super) fn frames(
    connection: Shutdown,
    sender: Option<(Caller, Arc<Pulse>)>,
    has_early_frame: bool,
    join: JoinRuns,
) -> (Opened, impl FrameSource + Unpin) {
    let (opened, opening) = oneshot::channel();
    let source = Source::Opening(opening, join);
    (opened, HeldSource { source, taken: Holding::default(), connection, sender, has_early_frame })
}

pub(super) fn response_from(source: impl FrameSource + Unpin) -> Response<Body> {
    let mut response = Response::new(Body::new(FrameBody::response(source)));
    let grpc = const { HeaderValue::from_static("application/grpc") };
    response.headers_mut().insert(header::CONTENT_TYPE, grpc);
    response
}

impl FrameSource for Source {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        loop {
            match self {
                Self::Opening(opening, join) => {
                    let opened = ready!(std::pin::Pin::new(opening).poll(cx));
                    match opened {
                        Ok(Ok(receiver)) => {
                            *self = Self::Open { receiver, join: *join, has_sent: false }
                        }
                        Ok(Err(status)) => {
                            *self = Self::Ended;
                            return Poll::Ready(Some(Err(status)));
                        }
                        Err(_) => {
                            // The task has ended without a result, because it panicked or the node
                            // stops.
                            *self = Self::Ended;
                            let status =
                                Status::unavailable("the node ended the stream; connect again");
                            return Poll::Ready(Some(Err(status)));
                        }
                    }
                }
                Self::Open { receiver, join, has_sent } => {
                    // Programs wait for the welcome or the reply by skipping the first frame.
                    let join = if *has_sent { *join } else { concat_runs };
                    return match ready!(receiver.poll_take(cx, WRITE_BYTES_MAX, join)) {
                        Ok(bytes) => {
                            *has_sent = true;
                            Poll::Ready(Some(Ok(bytes)))
                        }
                        Err(reason) => {
                            *self = Self::Ended;
                            Poll::Ready(convert::status_of_ending(&reason).map(Err))
                        }
                    };
                }
                Self::Ended => return Poll::Ready(None),
            }
        }
    }
}
