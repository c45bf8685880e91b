//! Carries this node's clock for stamps to its peers.
//!
//! A peer receives the highest stamp when its link comes up, and before a publish is confirmed by
//! the cluster. This exchange costs two writes for each peer, so publishes share it. Their messages
//! never wait for it.
//!
//! - Usually, an exchange begins as soon as the last one has ended.
//! - While pages share rounds, it travels in the next round. It begins at once for a lone
//!   publisher, and when all publishers of the last exchange have returned.

use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use waxwing_base::types::Time;
use waxwing_membership::{Member, MemberState};
use waxwing_pubsub::history::Stamp;
use waxwing_runtime::supervise::SharedRun;

use super::super::Router;
use super::super::codec::Control;
use super::super::pacer::BUSY_FOR;
use super::super::peer::PeerState;
use super::super::pending_requests::SyncRequest;
use super::super::source::Source;

/// The exchange begins at once when this many publishes wait for a round.
const WAITING_MAX: u32 = 32;
/// A publisher that waits for each answer publishes again within this time.
const RETURN_MAX: Duration = Duration::from_millis(5);

#[derive(Debug, Default)]
pub(super) struct StampExchanges {
    without_round: SharedRun<u32>,
    with_round: Mutex<(StampPace, Option<NextExchange>)>,
}

#[derive(Debug)]
struct NextExchange {
    sent: oneshot::Sender<SyncRequest>,
    /// The result of `Router::spread_stamp`.
    lacking: Shared<BoxFuture<'static, Option<u32>>>,
}

/// Decides whether publishes wait for the next round.
#[derive(Debug, Default)]
struct StampPace {
    /// Publishes whose exchange has not begun.
    waiting: u32,
    /// Publishes whose exchange has not ended.
    unanswered: u32,
    /// The highest value of `unanswered` since the last exchange began.
    expected: u32,
    answered_at: Time,
}

impl StampPace {
    /// Adds a publish, and returns whether the exchange begins at once.
    fn add(&mut self, now: Time) -> bool {
        let pause = now.since(self.answered_at);
        if self.unanswered == 0 && pause > BUSY_FOR {
            self.expected = 0;
        }
        (self.waiting, self.unanswered) = (self.waiting + 1, self.unanswered + 1);
        self.expected = self.expected.max(self.unanswered);
        let have_returned = self.waiting >= self.expected && pause <= RETURN_MAX;
        self.expected == 1 || have_returned || self.waiting >= WAITING_MAX
    }

    fn begin_exchange(&mut self) {
        (self.waiting, self.expected) = (0, self.unanswered);
    }

    fn answer(&mut self, now: Time) {
        (self.unanswered, self.answered_at) = (self.unanswered - 1, now);
    }
}

/// Counts a publish as answered when it is dropped.
struct PacedPublish<'a>(&'a Router);

impl Drop for PacedPublish<'_> {
    fn drop(&mut self) {
        self.0.history_links.stamp_exchanges.with_round.lock().0.answer(self.0.clock.now());
    }
}

impl Router {
    /// Waits until all linked peers that are not slow have observed this node's stamps so far, or
    /// until the confirm limit. Their later messages then have higher stamps. Returns the number of
    /// members that accept publishes, and may lack the stamps. After the limit, that is at least 1.
    pub(crate) async fn spread_stamp(&self) -> u32 {
        let exchange = async {
            if self.pages_share_rounds() {
                return self.spread_with_round().await;
            }
            let run = async {
                let request = self.queue_sync(Some(self.registry.history().stamps.highest()));
                self.wake_links();
                self.lacking_stamps(request).await
            };
            Some(self.history_links.stamp_exchanges.without_round.begin_or_join(run).await)
        };
        tokio::time::timeout(self.confirm_limit(), exchange).await.ok().flatten().unwrap_or(1)
    }

    async fn spread_with_round(&self) -> Option<u32> {
        let (is_due, lacking) = {
            let (pace, next) = &mut *self.history_links.stamp_exchanges.with_round.lock();
            let next = next.get_or_insert_with(|| self.next_exchange());
            (pace.add(self.clock.now()), next.lacking.clone())
        };
        let _paced = PacedPublish(self);
        self.wake_links_with_pages();
        if is_due {
            // The other publishes of the same request join meanwhile.
            waxwing_scheduler::yield_now().await;
            self.wake_links();
        }
        lacking.await
    }

    fn next_exchange(&self) -> NextExchange {
        let ((sent, is_sent), router) = (oneshot::channel::<SyncRequest>(), self.this.clone());
        let lacking = async move {
            let (request, router) = (is_sent.await.ok()?, router.upgrade()?);
            Some(router.lacking_stamps(request).await)
        };
        NextExchange { sent, lacking: lacking.boxed().shared() }
    }

    /// Queues the highest stamp if a publish waits for the round. The caller wakes the links.
    pub(crate) fn send_stamp_round(&self) {
        let next = {
            let (pace, next) = &mut *self.history_links.stamp_exchanges.with_round.lock();
            let Some(next) = next.take() else { return };
            pace.begin_exchange();
            next
        };
        let _ = next.sent.send(self.queue_sync(Some(self.registry.history().stamps.highest())));
    }

    async fn lacking_stamps(&self, request: SyncRequest) -> u32 {
        let answered = request.answered_by(self.confirm_limit()).await;
        // A joining member receives the stamps before it is ready.
        let lacks = |it: &&Member| {
            it.state != MemberState::Joining && answered.binary_search(&it.name).is_err()
        };
        self.membership.members().live_peers().filter(lacks).count() as u32
    }

    /// Answers the request of a peer's `spread_stamp`.
    pub(crate) fn observe_stamp(&self, peer: &PeerState, ticket: u64, stamp: Stamp) {
        let history = self.registry.history();
        history.stamps.observe(stamp);
        history.progress.lock().on_stamp(&peer.origin, stamp);
        if let Some(up) = &peer.state.lock().out {
            up.source.send(&Control::StampSeen { ticket });
        }
    }

    /// Sends the highest stamp over a new link, ahead of this node's interest. So a new node knows
    /// it before it is ready.
    pub(crate) fn send_stamp(&self, source: &Source) {
        if let Some(stamp) = self.registry.history().stamps.highest().non_zero() {
            source.send(&Control::Sync { ticket: 0, stamp: Some(stamp) });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns for publishes at these milliseconds whether they begin an exchange.
    fn begins(pace: &mut StampPace, times: &[u64]) -> Vec<bool> {
        let add = |ms: &u64| {
            let is_due = pace.add(Time::from_millis(*ms));
            is_due.then(|| pace.begin_exchange()).is_some()
        };
        times.iter().map(add).collect()
    }

    /// Returns a pace whose last exchange has answered three publishes at time 0.
    fn after_three() -> StampPace {
        let mut pace = StampPace::default();
        assert_eq!(begins(&mut pace, &[0, 0, 0]), [true, false, false]);
        pace.begin_exchange();
        (0..3).for_each(|_| pace.answer(Time::ZERO));
        pace
    }

    #[test]
    fn lone_publisher_never_waits() {
        let mut pace = StampPace::default();
        for ms in [0, 0, 1, 10, 100] {
            assert_eq!(begins(&mut pace, &[ms]), [true]);
            pace.answer(Time::from_millis(ms));
        }
    }

    #[test]
    fn publishes_wait_unless_all_return_at_once() {
        for (times, expected) in [
            (&[1, 1, 2][..], &[false, false, true][..]),
            (&[2, 4, 6, 8], &[false; 4]),
            (&[200], &[true]),
        ] {
            assert_eq!(begins(&mut after_three(), times), expected, "{times:?}");
        }
    }

    #[test]
    fn many_publishes_wait_for_no_round() {
        let began = begins(&mut after_three(), &[10; WAITING_MAX as usize]);
        assert_eq!(began.iter().position(|it| *it), Some(began.len() - 1));
    }
}
