//! Notices a connection that receives no bytes.
//!
//! The answer to an HTTP/2 ping waits behind all earlier data, so a time limit for that answer also
//! ends slow connections that work. Pings here only make a quiet peer send something.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Waker};
use std::time::Duration;

use tokio::task::coop::unconstrained;
use tokio::time::Sleep;

use crate::clock::Clock;
use crate::types::Time;

/// The time since a connection has received bytes.
#[derive(Debug)]
pub struct Silence {
    half: Duration,
    clock: Clock,
    heard: Time,
    /// The first half of the limit is over. The second half starts when this process notices that,
    /// so a process that was suspended has time for a ping.
    is_second_half: bool,
    timer: Pin<Box<Sleep>>,
    /// The task that `timer` wakes.
    registered: Option<Waker>,
}

impl Silence {
    pub fn new(limit: Duration) -> Self {
        let (half, clock) = (limit / 2, Clock::new());
        let timer = Box::pin(tokio::time::sleep(half));
        Self { half, clock, heard: Time::ZERO, is_second_half: false, timer, registered: None }
    }

    /// Notes that bytes have arrived, and returns the time since `new`.
    pub fn reset(&mut self) -> Time {
        (self.heard, self.is_second_half) = (self.clock.now(), false);
        self.heard
    }

    /// Fails if the limit is over. Call it when a read is pending.
    pub fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let is_registered = self.registered.as_ref().is_some_and(|it| it.will_wake(cx.waker()));
        if is_registered && !self.timer.is_elapsed() {
            return Ok(());
        }
        self.registered = Some(cx.waker().clone());
        // Without budget, Tokio would not start the timer.
        while pin!(unconstrained(self.timer.as_mut())).poll(cx).is_ready() {
            if self.is_second_half {
                let text =
                    format!("no answer within {}", humantime::format_duration(self.half * 2));
                return Err(io::Error::new(io::ErrorKind::TimedOut, text));
            }
            let now = self.clock.now();
            self.is_second_half = self.heard + self.half <= now;
            let start = if self.is_second_half { now } else { self.heard };
            self.timer.set(tokio::time::sleep((start + self.half).since(now)));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_noticed_silence_reaches_the_limit() {
        let mut silence = Silence::new(Duration::from_secs(10));
        // Seconds that pass, whether bytes arrive then, and whether the connection remains.
        let steps = [(5, false, true), (4, true, true), (5, false, true), (4, true, true)];
        let after_suspension = [(60, false, true), (4, false, true), (1, false, false)];
        for (seconds, has_bytes, remains) in steps.into_iter().chain(after_suspension) {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            if has_bytes {
                silence.reset();
            }
            let checked = silence.check(&mut Context::from_waker(Waker::noop()));
            assert_eq!(checked.is_ok(), remains, "after {seconds} s");
        }
    }
}
