//! Lets subscribes and requests about sessions share frames while there are many.
//!
//! Invariants:
//!
//! - A request waits for `WAIT` at most.
//! - After a pause, the first `BURST` requests go at once. So do those after a wait that no other
//!   request has shared, because a client that waits for each answer gains nothing from waiting.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use waxwing_base::types::Time;

use super::Router;

/// Timers round up to the next millisecond, so a request waits for 5 ms at most.
const WAIT: Duration = Duration::from_millis(4);
const PAUSE: Duration = Duration::from_millis(10);
const BURST: u32 = 32;

#[derive(Debug, Default)]
pub(super) struct Pacer {
    pace: Mutex<Pace>,
    has_waiting: Notify,
}

#[derive(Debug, Default)]
struct Pace {
    /// Requests that have gone at once in the current burst.
    sent: u32,
    waiting: u32,
    last: Time,
}

impl Pace {
    /// Returns whether the request goes at once. Otherwise it waits for `end_wait`.
    fn admit(&mut self, now: Time) -> bool {
        if now.since(std::mem::replace(&mut self.last, now)) >= PAUSE {
            self.sent = 0;
        }
        let is_admitted = self.waiting == 0 && self.sent < BURST;
        if is_admitted {
            self.sent += 1;
        } else {
            self.waiting += 1;
        }
        is_admitted
    }

    fn end_wait(&mut self) {
        if std::mem::take(&mut self.waiting) < 2 {
            self.sent = 0;
        }
    }
}

impl Router {
    /// Wakes the links that have control frames or interest to send, at once or within `WAIT`.
    pub(super) fn wake_links_soon(&self) {
        if self.peers.read().is_empty() {
            return;
        }
        let mut pace = self.pacer.pace.lock();
        if pace.admit(self.clock.now()) {
            drop(pace);
            self.wake_links();
        } else if pace.waiting == 1 {
            self.pacer.has_waiting.notify_one();
        }
    }

    /// Sends the requests that wait. Never returns.
    pub(super) async fn pace_links(&self) {
        loop {
            // This comes first, because a task that restarts may find waiting requests.
            self.pacer.pace.lock().end_wait();
            self.wake_links();
            self.pacer.has_waiting.notified().await;
            tokio::time::sleep(WAIT).await;
        }
    }

    fn wake_links(&self) {
        let version = self.interest.lock().version();
        for peer in self.peers().iter() {
            let state = peer.state.lock();
            for up in state.out.iter().chain(&state.inward) {
                up.source.wake_if_behind(version);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a pace whose burst is used up at time 0.
    fn busy() -> Pace {
        let mut pace = Pace::default();
        assert!((0..BURST).all(|_| pace.admit(Time::ZERO)));
        pace
    }

    #[test]
    fn requests_wait_while_they_share_frames() {
        let mut pace = busy();
        for ms in [1, 6, 11] {
            assert!(!pace.admit(Time::from_millis(ms)));
            assert!(!pace.admit(Time::from_millis(ms + 1)));
            pace.end_wait();
        }
    }

    #[test]
    fn request_after_a_pause_goes_at_once() {
        assert!(busy().admit(Time::ZERO + PAUSE));
    }

    #[test]
    fn single_client_seldom_waits() {
        let mut pace = busy();
        assert!(!pace.admit(Time::from_millis(1)));
        pace.end_wait();
        assert!((0..BURST).all(|_| pace.admit(Time::from_millis(5))));
    }
}
