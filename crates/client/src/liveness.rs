//! Pings a node with requests, and notices its silence. A proxy would answer the pings of HTTP/2.
//!
//! Invariants: time in which the process did not run counts as one check. After such a pause, the
//! node may have ended the stream, so nothing is sent before a new ping is answered.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use tokio::time::{Interval, MissedTickBehavior};
use tonic::Status;
use waxwing_base::clock::BootClock;
use waxwing_base::types::Time;
use waxwing_proto::frames::{FrameSource, PREFIX_LEN};

use crate::codec::put_request;
use crate::frame_watch::Arrivals;
use crate::session::Request;
use crate::unconfirmed::{FENCE_IDS, PING_TOPIC};

/// The time between two checks. Every other check sends a ping.
const CHECK: Duration = Duration::from_millis(2_500);
const SILENT_CHECKS_MAX: u32 = 4;
const SILENCE_MAX: Duration = CHECK.saturating_mul(SILENT_CHECKS_MAX);
const PING_IDS: u64 = FENCE_IDS / 2;
const EMPTY_FRAME: &[u8] = &[0; PREFIX_LEN];

/// The pings of one stream. Its reader and its writer share them.
#[derive(Debug)]
pub(crate) struct Pings {
    state: Mutex<State>,
    clock: BootClock,
}

#[derive(Debug, Default)]
struct State {
    /// `None` before the welcome.
    checked: Option<Time>,
    sent: u64,
    unsent: Option<Bytes>,
    /// The writer waits for the answer to the ping with this id, or to a later one.
    awaited: Option<u64>,
    writer: Option<Waker>,
}

impl State {
    fn queue(&mut self, frame: Bytes) {
        self.unsent = Some(frame);
        self.writer.take().into_iter().for_each(Waker::wake);
    }

    fn ping(&mut self) -> u64 {
        self.sent += 1;
        let (id, mut frame) = (PING_IDS + self.sent, BytesMut::new());
        put_request(&mut frame, Request::Unwatch { id, topic: PING_TOPIC.to_owned() });
        self.queue(frame.freeze());
        id
    }

    fn notice_pause(&mut self, now: Time) {
        if self.checked.is_some_and(|checked| now.since(checked) > SILENCE_MAX) {
            (self.checked, self.awaited) = (Some(now), Some(self.ping()));
        }
    }
}

impl Pings {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { state: Mutex::default(), clock: BootClock::new() })
    }

    pub(crate) fn send_empty_frame(&self) {
        self.state.lock().queue(Bytes::from_static(EMPTY_FRAME));
    }

    /// Returns false if the reply is not that of a ping.
    pub(crate) fn on_reply(&self, id: u64) -> bool {
        let is_ping = (PING_IDS..FENCE_IDS).contains(&id);
        if is_ping {
            let mut state = self.state.lock();
            if state.awaited.take_if(|awaited| *awaited <= id).is_some() {
                state.writer.take().into_iter().for_each(Waker::wake);
            }
        }
        is_ping
    }

    pub(crate) fn is_awaited(&self) -> bool {
        self.state.lock().awaited.is_some()
    }
}

/// The body of a request, with pings between its frames.
pub(crate) struct Pinging<S> {
    pub(crate) source: S,
    pub(crate) pings: Arc<Pings>,
}

impl<S: FrameSource> FrameSource for Pinging<S> {
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Status>>> {
        let mut state = self.pings.state.lock();
        state.notice_pause(self.pings.clock.now());
        // The source comes first, so that no ping follows the bye.
        if state.awaited.is_none()
            && let Poll::Ready(next) = self.source.poll_next(cx)
        {
            return Poll::Ready(next);
        }
        state.writer = Some(cx.waker().clone());
        state.unsent.take().map_or(Poll::Pending, |ping| Poll::Ready(Some(Ok(ping))))
    }
}

/// Checks a stream after its welcome.
#[derive(Debug)]
pub(crate) struct Liveness {
    pings: Arc<Pings>,
    timer: Interval,
    checks: u64,
    silent_checks: u32,
    seen_reads: u32,
    /// The client has read frames since the last check.
    pub(crate) has_frames: bool,
}

impl Liveness {
    pub(crate) fn new(pings: Arc<Pings>) -> Self {
        pings.state.lock().checked = Some(pings.clock.now());
        let mut timer = tokio::time::interval(CHECK);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        timer.reset();
        Self { pings, timer, checks: 0, silent_checks: 0, seen_reads: 0, has_frames: false }
    }

    /// A stream that the client does not read may be silent. It gets no ping, because the reply
    /// would stay unread.
    pub(crate) fn check(
        &mut self,
        cx: &mut Context<'_>,
        is_read: bool,
        arrivals: &Arrivals,
    ) -> Result<(), Status> {
        while self.timer.poll_tick(cx).is_ready() {
            let (mut state, now) = (self.pings.state.lock(), self.pings.clock.now());
            state.notice_pause(now);
            state.checked = Some(now);
            let is_read = is_read || state.awaited.is_some();
            let has_heard = arrivals.has_session_bytes(&mut self.seen_reads)
                | std::mem::take(&mut self.has_frames);
            self.silent_checks = if has_heard || !is_read { 0 } else { self.silent_checks + 1 };
            if self.silent_checks >= SILENT_CHECKS_MAX {
                let limit = humantime::format_duration(SILENCE_MAX);
                return Err(Status::unavailable(format!("no answer within {limit}")));
            }
            self.checks += 1;
            match (self.checks.is_multiple_of(2), is_read) {
                (true, true) => {
                    state.ping();
                    arrivals.note_ping();
                }
                (true, false) => state.queue(Bytes::from_static(EMPTY_FRAME)),
                (false, _) => {}
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PUBLISH: Bytes = Bytes::from_static(b"publish");

    fn next(body: &mut Pinging<Option<Bytes>>) -> Option<Bytes> {
        match body.poll_next(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(frame) => frame.map(Result::unwrap),
            Poll::Pending => None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn four_silent_checks_end_a_read_stream() {
        // The seconds between two checks, whether the client reads, and the check that fails.
        for (seconds, is_read, expected) in
            [(3, true, Some(4)), (60, true, Some(4)), (3, false, None)]
        {
            let (mut liveness, mut failed) = (Liveness::new(Pings::new()), None);
            for check in 1..10 {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                let mut cx = Context::from_waker(Waker::noop());
                failed = failed.or(liveness
                    .check(&mut cx, is_read, &Arrivals::default())
                    .err()
                    .map(|_| check));
            }
            assert_eq!(failed, expected, "{seconds} s, {is_read}");
        }
    }

    #[tokio::test]
    async fn publish_after_thaw_awaits_a_new_ping() {
        let pings = Pings::new();
        let _liveness = Liveness::new(Arc::clone(&pings));
        let earlier = pings.state.lock().ping();
        pings.clock.jump(SILENCE_MAX * 2);
        let mut body = Pinging { source: Some(PUBLISH), pings: Arc::clone(&pings) };
        assert!(next(&mut body).unwrap().ends_with(PING_TOPIC.as_bytes()));
        assert!(pings.on_reply(earlier));
        assert_eq!(next(&mut body), None);
        assert!(pings.on_reply(earlier + 1));
        assert_eq!(next(&mut body), Some(PUBLISH));
    }
}
