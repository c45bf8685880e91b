//! Queues the data that one attachment sends: requests first, then publishes if the attachment owns
//! them, and the bye last.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tonic::Status;
use waxwing_proto::frames::{FrameSource, PREFIX_LEN};

use super::codec::{put_request, too_large};
use super::publish_queue::PublishQueue;
use super::session::{AttachmentId, Reply, Request};

/// The driver's handle. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct RequestQueue {
    shared: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    requests: BytesMut,
    bye: Option<Bytes>,
    /// Nothing more is sent, because the bye was sent or the attachment was dropped.
    done: bool,
    waker: Option<Waker>,
}

impl RequestQueue {
    pub(crate) fn new() -> Self {
        Self { shared: Arc::default() }
    }

    /// Queues the request. Returns a refusal instead if the request is larger than `frame_max`.
    pub(crate) fn send(&self, request: Request, frame_max: usize) -> Option<Reply> {
        let mut state = self.shared.lock();
        if matches!(request, Request::Bye { .. }) {
            let mut bye = BytesMut::new();
            put_request(&mut bye, request);
            state.bye = Some(bye.freeze());
        } else {
            let start = state.requests.len();
            put_request(&mut state.requests, request);
            if state.requests.len() - start - PREFIX_LEN > frame_max {
                let message = state.requests.split_off(start).freeze();
                drop(state);
                return Some(too_large(message.slice(PREFIX_LEN..), frame_max));
            }
        }
        wake(&mut state);
        None
    }

    /// Wakes the writer, because the attachment may have become the owner of the publishes.
    pub(crate) fn wake(&self) {
        wake(&mut self.shared.lock());
    }

    /// Whether the bye was sent, or the queue was stopped.
    pub(crate) fn is_done(&self) -> bool {
        self.shared.lock().done
    }

    pub(crate) fn stop(&self) {
        let mut state = self.shared.lock();
        state.done = true;
        wake(&mut state);
    }

    pub(crate) fn source(&self, id: AttachmentId, publish_queue: Arc<PublishQueue>) -> Source {
        Source { id, shared: Arc::clone(&self.shared), publish_queue }
    }
}

fn wake(state: &mut State) {
    if let Some(waker) = state.waker.take() {
        waker.wake();
    }
}

/// The body of the HTTP/2 request.
#[derive(Debug)]
pub(crate) struct Source {
    id: AttachmentId,
    shared: Arc<Mutex<State>>,
    publish_queue: Arc<PublishQueue>,
}

impl FrameSource for Source {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        // The lock stays until the end, so no publish passes a request that was queued before it.
        let mut state = self.shared.lock();
        if state.done {
            return Poll::Ready(None);
        }
        if !state.requests.is_empty() {
            return Poll::Ready(Some(Ok(std::mem::take(&mut state.requests).freeze())));
        }
        if state.bye.is_some() && self.publish_queue.is_empty_for(self.id) {
            state.done = true;
            return Poll::Ready(state.bye.take().map(Ok));
        }
        state.waker = Some(cx.waker().clone());
        self.publish_queue.poll_take(self.id, cx).map(|frame| Some(Ok(frame)))
    }
}
