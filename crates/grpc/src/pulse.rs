//! Empty frames for a session whose ping can't be answered yet.
//!
//! Clients end a stream that is silent for 10 seconds. Their ping is a request, so it waits while
//! the node delays earlier requests, or while they are still on their way. A proxy can send many
//! sessions over one connection, so the progress frames of `accept` may reach another one.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::task::AtomicWaker;
use http_body_util::BodyExt as _;
use tokio::time::sleep;
use tonic::body::Body;
use waxwing_runtime::supervise::Clock;

const INTERVAL: Duration = Duration::from_secs(2);
/// An upload causes an empty frame only after this many bytes without a frame from the node.
const UPLOAD_BYTES: usize = 8 << 10;

#[derive(Debug, Default)]
pub(super) struct Pulse {
    is_due: AtomicBool,
    writer: AtomicWaker,
    /// The bytes that have arrived since the node's last frame.
    uploaded: AtomicUsize,
    /// The session has processed all requests that have arrived.
    is_idle: AtomicBool,
}

impl Pulse {
    /// Ready when the client should receive an empty frame.
    pub(super) fn poll_due(&self, cx: &Context<'_>) -> Poll<()> {
        self.writer.register(cx.waker());
        if self.is_due.swap(false, Ordering::AcqRel) { Poll::Ready(()) } else { Poll::Pending }
    }

    pub(super) fn note_sent(&self) {
        self.uploaded.store(0, Ordering::Relaxed);
    }

    /// Returns the same body, which causes empty frames during a long upload.
    pub(super) fn watch_upload(self: Arc<Self>, body: Body, clock: Clock) -> Body {
        let mut last = clock.now();
        Body::new(body.map_frame(move |frame| {
            let bytes = frame.data_ref().map_or(0, |data| data.len());
            let is_long = self.uploaded.fetch_add(bytes, Ordering::Relaxed) >= UPLOAD_BYTES;
            if is_long && clock.now().since(last) >= INTERVAL {
                last = clock.now();
                self.request_frame();
            }
            frame
        }))
    }

    /// Awaits the next requests. The session is idle while none has arrived.
    pub(super) fn idle_until<F: Future>(
        &self,
        mut read: Pin<&mut F>,
    ) -> impl Future<Output = F::Output> {
        poll_fn(move |cx| {
            let requests = read.as_mut().poll(cx);
            self.is_idle.store(requests.is_pending(), Ordering::Relaxed);
            requests
        })
    }

    /// Runs a session, and causes empty frames while it is not idle. An idle one has no timer.
    pub(super) fn accompany(
        &self,
        mut session: Pin<&mut impl Future<Output = ()>>,
    ) -> impl Future<Output = ()> {
        let mut timer = None;
        poll_fn(move |cx| {
            let ended = session.as_mut().poll(cx);
            if ended.is_ready() || self.is_idle.load(Ordering::Relaxed) {
                timer = None;
                return ended;
            }
            let timer = timer.get_or_insert_with(|| Box::pin(sleep(INTERVAL)));
            while timer.as_mut().poll(cx).is_ready() {
                self.request_frame();
                timer.set(sleep(INTERVAL));
            }
            Poll::Pending
        })
    }

    fn request_frame(&self) {
        self.is_due.store(true, Ordering::Release);
        self.writer.wake();
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::pin::pin;

    use bytes::Bytes;
    use futures_util::StreamExt as _;
    use http_body::Frame;
    use http_body_util::StreamBody;
    use tokio::time::timeout;

    use super::*;

    /// Counts the empty frames of 9 seconds.
    async fn frames_during(pulse: &Pulse, work: impl Future<Output = ()>) -> usize {
        let mut frames = 0;
        let write = async {
            loop {
                poll_fn(|cx| pulse.poll_due(cx)).await;
                pulse.note_sent();
                frames += 1;
            }
        };
        let _ = timeout(Duration::from_secs(9), async { tokio::join!(work, write) }).await;
        frames
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_delayed_session_gets_frames() {
        let pulse = Pulse::default();
        let mut read = pin!(pending());
        let idle = pin!(pulse.idle_until(read.as_mut()));
        assert_eq!(frames_during(&pulse, pulse.accompany(idle)).await, 0);
        // As with a quota: each request has arrived already, and waits for a second.
        let delayed = pin!(async {
            loop {
                pulse.idle_until(pin!(async {})).await;
                sleep(Duration::from_secs(1)).await;
            }
        });
        assert_eq!(frames_during(&pulse, pulse.accompany(delayed)).await, 4);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_long_upload_gets_frames() {
        for (bytes_per_second, expected) in [(100, 0), (UPLOAD_BYTES, 4)] {
            let frames = futures_util::stream::repeat(()).then(move |()| async move {
                sleep(Duration::from_secs(1)).await;
                Ok::<_, tonic::Status>(Frame::data(Bytes::from(vec![0; bytes_per_second])))
            });
            let pulse = Arc::new(Pulse::default());
            let body = pulse.clone().watch_upload(Body::new(StreamBody::new(frames)), Clock::new());
            let read = async { drop(body.collect().await) };
            assert_eq!(frames_during(&pulse, read).await, expected, "{bytes_per_second}");
        }
    }
}
