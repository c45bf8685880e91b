//! The bodies of requests, with the frames that their calls have not read yet.
//!
//! h2 needs about 256 bytes for each unread frame, however small it is. Flow control counts only
//! payloads, so it does not bound that memory. Here, a small frame needs one byte beside its
//! payload.
//!
//! Invariants: a call reads the frames as the client has sent them, because the wait for a quota
//! applies to each read. A frame counts against the client's windows until the call reads it.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use h2::RecvStream;
use http_body::Frame;
use parking_lot::Mutex;
use tonic::Status;
use waxwing_runtime::supervise::within;

use crate::reading::COPIED_BELOW;

/// How long the node discards the rest of a request after its response.
const DISCARD_MAX: Duration = Duration::from_secs(1);

/// The open requests of a connection.
#[derive(Default)]
pub(super) struct RequestBodies(Vec<Weak<Mutex<Shared>>>);

pub(super) struct RequestBody(Arc<Mutex<Shared>>);

/// The part of a request that its call leaves unread.
pub(super) struct RequestRest(Arc<Mutex<Shared>>);

struct Shared {
    stream: RecvStream,
    /// Frames that precede those in `stream`. `None` if there are none.
    backlog: Option<Box<Backlog>>,
    /// The `RequestBody` exists.
    has_reader: bool,
    /// The task that waits for the drop of the `RequestBody`.
    discarder: Option<Waker>,
}

impl RequestBodies {
    pub(super) fn add(&mut self, stream: RecvStream) -> (RequestBody, RequestRest) {
        if self.0.len() == self.0.capacity() {
            self.0.retain(|body| body.strong_count() > 0);
            self.0.reserve(self.0.len());
        }
        let shared = Shared { stream, backlog: None, has_reader: true, discarder: None };
        let shared = Arc::new(Mutex::new(shared));
        self.0.push(Arc::downgrade(&shared));
        (RequestBody(shared.clone()), RequestRest(shared))
    }

    /// Takes all unread frames out of h2.
    pub(super) fn compact(&mut self) {
        self.0.retain(|body| body.upgrade().map(|body| body.lock().compact()).is_some());
    }
}

impl Shared {
    fn compact(&mut self) {
        let unread = self.stream.flow_control().used_capacity();
        // This polls only while h2 has a frame, so it never replaces the reader's waker.
        let mut cx = Context::from_waker(Waker::noop());
        while self.backlog.as_ref().map_or(0, |backlog| backlog.bytes) < unread
            && let Poll::Ready(Some(Ok(frame))) = self.stream.poll_data(&mut cx)
        {
            self.backlog.get_or_insert_default().push(frame);
        }
        if !self.has_reader {
            self.drop_backlog();
        }
    }

    fn drop_backlog(&mut self) {
        if let Some(backlog) = self.backlog.take() {
            let _ = self.stream.flow_control().release_capacity(backlog.bytes);
        }
    }

    fn poll_data(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, h2::Error>>> {
        let next = match self.backlog.as_mut().and_then(|backlog| backlog.pop()) {
            Some(frame) => Some(Ok(frame)),
            None => ready!(self.stream.poll_data(cx)),
        };
        self.backlog.take_if(|backlog| backlog.bytes == 0);
        if let Some(Ok(frame)) = &next {
            let _ = self.stream.flow_control().release_capacity(frame.len());
        }
        Poll::Ready(next)
    }
}

impl http_body::Body for RequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        Poll::Ready(match ready!(self.0.lock().poll_data(cx)) {
            Some(Err(error)) if error.reason() == Some(h2::Reason::NO_ERROR) => None,
            next => next.map(|data| data.map(Frame::data).map_err(Status::from)),
        })
    }

    fn is_end_stream(&self) -> bool {
        let shared = self.0.lock();
        shared.backlog.is_none() && shared.stream.is_end_stream()
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        let mut shared = self.0.lock();
        shared.has_reader = false;
        shared.drop_backlog();
        if let Some(discarder) = shared.discarder.take() {
            discarder.wake();
        }
    }
}

impl RequestRest {
    /// Waits for the end of the request. h2 resets a stream that is dropped earlier, and a proxy
    /// then replaces the response by `CANCELLED`.
    pub(super) async fn discard(self) {
        let ended = poll_fn(|cx| {
            let mut shared = self.0.lock();
            if shared.has_reader {
                shared.discarder = Some(cx.waker().clone());
                return Poll::Pending;
            }
            while let Some(Ok(_)) = ready!(shared.poll_data(cx)) {}
            Poll::Ready(())
        });
        within(DISCARD_MAX, ended).await;
    }
}

/// A queue of frames.
#[derive(Default)]
struct Backlog {
    /// The length and the payload of each small frame. A 0 stands for the next frame in `large`.
    small: VecDeque<u8>,
    large: VecDeque<Bytes>,
    /// The size of all payloads.
    bytes: usize,
}

impl Backlog {
    fn push(&mut self, frame: Bytes) {
        self.bytes += frame.len();
        let len = u8::try_from(frame.len()).unwrap_or(0);
        self.small.push_back(len);
        match (len, frame.len()) {
            (1.., _) => self.small.extend(&*frame),
            // Without the copy, the frame would keep a much larger receive buffer in memory.
            (0, ..COPIED_BELOW) => self.large.push_back(Bytes::copy_from_slice(&frame)),
            (0, _) => self.large.push_back(frame),
        }
    }

    fn pop(&mut self) -> Option<Bytes> {
        let frame = match self.small.pop_front()? {
            0 => self.large.pop_front()?,
            len => self.small.copy_to_bytes(len.into()),
        };
        self.bytes -= frame.len();
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;

    use super::*;

    #[tokio::test]
    async fn compaction_keeps_frames_and_their_window() {
        let (near, far) = tokio::io::duplex(1 << 20);
        let (mut client, connection) = h2::client::handshake(near).await.unwrap();
        let request = http::Request::post("http://a/").body(()).unwrap();
        let (_response, mut sender) = client.send_request(request, false).unwrap();
        let frames = [1, 255, 256, 7, 9_000, 1].map(|len| Bytes::from(vec![len as u8; len]));
        frames.iter().for_each(|frame| sender.send_data(frame.clone(), false).unwrap());
        let mut server = h2::server::handshake(far).await.unwrap();
        let (request, _respond) = tokio::select! {
            call = server.accept() => call.unwrap().unwrap(),
            ended = connection => panic!("{ended:?}"),
        };
        let mut bodies = RequestBodies::default();
        let (mut body, rest) = bodies.add(request.into_body());
        let mut unread: usize = frames.iter().map(Bytes::len).sum();
        for frame in frames {
            bodies.compact();
            assert_eq!(rest.0.lock().backlog.as_ref().unwrap().bytes, unread);
            assert_eq!(rest.0.lock().stream.flow_control().used_capacity(), unread);
            assert_eq!(body.frame().await.unwrap().unwrap().into_data().unwrap(), frame);
            unread -= frame.len();
        }
        assert!(rest.0.lock().backlog.is_none());
    }
}
