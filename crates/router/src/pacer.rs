//! Decides when a *round* begins: one write to each peer, with all subscribes and requests that
//! wait, and one answer from each.
//!
//! Invariants:
//!
//! - A page's request waits for `GATHER`, so that its other joins share the round. While several
//!   pages join, it waits longer: the time grows with the cluster, up to `GAP_MAX`.
//! - The stamps of confirmed publishes can wait for such a round.
//! - Any other request waits for `WAIT` at most.
//! - After a pause, the first `BURST` requests go at once. So do those after a wait that no other
//!   request has shared, because a client that waits for each answer gains nothing from waiting.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use waxwing_base::types::{SessionId, Time};

use super::Router;

/// Timers round up to the next millisecond, so a request waits for 5 ms at most.
const WAIT: Duration = Duration::from_millis(4);
const PAUSE: Duration = Duration::from_millis(10);
const BURST: u32 = 32;
/// A page sends each join in a frame of its own.
const GATHER: Duration = Duration::from_millis(1);
const GAP_PER_PEER: Duration = Duration::from_millis(2);
const GAP_MAX: Duration = Duration::from_millis(24);
/// For this time after a shared round, further requests will probably share the next one.
pub(super) const BUSY_FOR: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(super) struct Pacer {
    pace: Mutex<Pace>,
    has_waiting: Notify,
    pages: Mutex<PagePace>,
    has_waiting_page: Notify,
}

#[derive(Debug, Default)]
struct PagePace {
    waiting: Pages,
    /// The pages of the last round, and its time.
    last: (Pages, Time),
    /// `BUSY_FOR` after the last round of several pages.
    busy_until: Time,
    has_stamps: bool,
}

/// The pages that share a round.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Pages {
    #[default]
    None,
    One(SessionId),
    Several,
}

impl PagePace {
    fn is_empty(&self) -> bool {
        self.waiting == Pages::None && !self.has_stamps
    }

    /// Returns whether this is the first request of the next round.
    fn add(&mut self, session: SessionId) -> bool {
        let is_first = self.is_empty();
        let is_alone = self.waiting == Pages::None || self.waiting == Pages::One(session);
        self.waiting = if is_alone { Pages::One(session) } else { Pages::Several };
        is_first
    }

    /// The time until the next round.
    fn wait(&self, peers: u32, now: Time) -> Duration {
        let gap = GAP_MAX.min(GAP_PER_PEER * peers);
        match self.last {
            _ if now < self.busy_until => GATHER.max(gap),
            (Pages::None, _) => GATHER,
            (same @ Pages::One(_), _) if same == self.waiting => GATHER,
            (_, at) => GATHER.max((at + gap).since(now)),
        }
    }

    fn end_wait(&mut self, now: Time) {
        if self.waiting == Pages::Several {
            self.busy_until = now + BUSY_FOR;
        }
        (self.last, self.has_stamps) = ((std::mem::take(&mut self.waiting), now), false);
    }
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

    /// Like `wake_links_soon`, for a request of the page that has this session.
    pub(super) fn wake_links_for_page(&self, session: SessionId) {
        if !self.peers.read().is_empty() && self.pacer.pages.lock().add(session) {
            self.pacer.has_waiting_page.notify_one();
        }
    }

    pub(super) fn pages_share_rounds(&self) -> bool {
        self.clock.now() < self.pacer.pages.lock().busy_until
    }

    /// Lets the next round of pages begin, even if no page joins.
    pub(super) fn wake_links_with_pages(&self) {
        let mut pages = self.pacer.pages.lock();
        if pages.is_empty() {
            self.pacer.has_waiting_page.notify_one();
        }
        pages.has_stamps = true;
    }

    /// Like `pace_links`, for the requests of pages.
    pub(super) async fn pace_pages(&self) {
        loop {
            self.pacer.pages.lock().end_wait(self.clock.now());
            self.wake_links();
            self.pacer.has_waiting_page.notified().await;
            let peers = self.peers.read().len() as u32;
            let wait = self.pacer.pages.lock().wait(peers, self.clock.now());
            tokio::time::sleep(wait).await;
        }
    }

    pub(super) fn wake_links(&self) {
        self.send_history_round();
        self.send_stamp_round();
        let version = self.version_for_round();
        for peer in self.peers.all().iter() {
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
    fn page_waits_only_behind_rounds_of_others() {
        // The pages of the last round, the milliseconds since then, the peers, and page 1's wait.
        for (last, since_ms, peers, wait_ms) in [
            (&[][..], 0, 15, 1),
            (&[1, 1], 0, 15, 1),
            (&[2], 100, 15, 1),
            (&[2], 4, 15, 20),
            (&[1, 2], 0, 200, 24),
            (&[2], 0, 2, 4),
            (&[2, 3], 50, 2, 4),
            (&[2, 3], 100, 2, 1),
        ] {
            let mut pace = PagePace::default();
            last.iter().for_each(|page| _ = pace.add(SessionId([*page; 16])));
            pace.end_wait(Time::ZERO);
            assert!(pace.add(SessionId([1; 16])));
            let wait = pace.wait(peers, Time::from_millis(since_ms));
            assert_eq!(wait, Duration::from_millis(wait_ms), "{last:?}");
        }
    }

    #[test]
    fn single_client_seldom_waits() {
        let mut pace = busy();
        assert!(!pace.admit(Time::from_millis(1)));
        pace.end_wait();
        assert!((0..BURST).all(|_| pace.admit(Time::from_millis(5))));
    }
}
