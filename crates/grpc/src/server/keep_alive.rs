//! Pings a quiet client, so that it sends something within `limits.idle`.
//!
//! The socket's guard notices silence only while h2 reads. h2 stops reading if it can't write its
//! answers, so such a connection ends here.

use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use h2::{Ping, PingPong};
use tokio::time::{Sleep, sleep};
use waxwing_base::types::Time;
use waxwing_config::Limits;
use waxwing_runtime::supervise::Clock;

/// This many intervals are three times `limits.idle`. A node that was paused counts only one.
const QUIET_INTERVALS_MAX: u8 = 9;

pub(super) struct KeepAlive {
    pings: Option<PingPong>,
    interval: Duration,
    clock: Clock,
    last_read: Time,
    quiet_intervals: u8,
    timer: Pin<Box<Sleep>>,
}

impl KeepAlive {
    pub(super) fn new(pings: Option<PingPong>, limits: &Limits, clock: Clock) -> Self {
        let interval = (limits.idle / 3).max(Duration::from_secs(1));
        let timer = Box::pin(sleep(interval));
        Self { pings, interval, clock, last_read: clock.now(), quiet_intervals: 0, timer }
    }

    /// Ready when the connection must end.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>, has_read: bool) -> Poll<()> {
        if has_read {
            (self.last_read, self.quiet_intervals) = (self.clock.now(), 0);
        }
        while self.quiet_intervals <= QUIET_INTERVALS_MAX {
            ready!(self.timer.as_mut().poll(cx));
            let mut wait = self.interval.saturating_sub(self.clock.now().since(self.last_read));
            if wait.is_zero() {
                self.ping();
                self.quiet_intervals += 1;
                wait = self.interval;
            }
            self.timer.set(sleep(wait));
        }
        Poll::Ready(())
    }

    /// Sends nothing while the previous ping has no answer.
    fn ping(&mut self) {
        if let Some(pings) = &mut self.pings {
            let _ = pings.poll_pong(&mut Context::from_waker(Waker::noop()));
            let _ = pings.send_ping(Ping::opaque());
        }
    }
}
