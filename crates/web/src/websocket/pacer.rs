//! Passes what is known of a client's line to its mailbox. Only clients with live parts or latest
//! values have a pacer.

use std::pin::Pin;
use std::task::Context;

use bytes::Bytes;
use futures_util::FutureExt as _;
use tokio::task::coop::unconstrained;
use tokio::time::Sleep;
use waxwing_pubsub::Mailbox;
use waxwing_runtime::supervise::Clock;

use super::line::Line;

#[derive(Debug)]
pub(super) struct Pacer {
    line: Line,
    clock: Clock,
    timer: Option<Pin<Box<Sleep>>>,
}

impl Pacer {
    pub(super) fn new(clock: Clock) -> Self {
        Self { line: Line::default(), clock, timer: None }
    }

    /// See `Line::count`. `unused` is the rest of the last result of `update`.
    pub(super) fn count(&mut self, bytes: usize, unused: u16) -> Option<Bytes> {
        self.line.end_quiet(unused);
        self.line.count(bytes, self.clock.now())
    }

    pub(super) fn note_pong(&mut self, payload: &[u8]) {
        self.line.note_pong(payload, self.clock.now());
    }

    /// See `Line::ping`.
    pub(super) fn ping(&mut self) -> Option<Bytes> {
        self.line.ping(self.clock.now())
    }

    /// Call this before taking entries, and when the socket accepts no more. Returns how many bytes
    /// the connection can write without any call.
    pub(super) fn update(
        &mut self,
        cx: &mut Context<'_>,
        mailbox: &Mailbox,
        can_write: bool,
    ) -> u16 {
        let now = self.clock.now();
        let is_idle = self.line.slow(can_write, now).is_some_and(|line| mailbox.pace(line, now));
        if is_idle && self.line.recover(now) {
            mailbox.end_pacing();
        }
        let Some(wait) = self.line.next_change(now) else {
            self.timer = None;
            return self.line.begin_quiet();
        };
        let timer = self.timer.get_or_insert_with(|| Box::pin(tokio::time::sleep(wait)));
        // Without budget, Tokio would not start the timer.
        if unconstrained(timer.as_mut()).poll_unpin(cx).is_ready() {
            self.timer = None;
            cx.waker().wake_by_ref();
        }
        0
    }
}
