//! The replicator's task: ticks of watched topics, changes of the membership, and deadlines in the
//! shards.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_presence::SHARDS;
use waxwing_runtime::supervise::{Cancelled, LazyTicks, Shutdown, Tick};

use super::Replicator;
use super::adoptions::LEAD;
use super::watch::Ticker;

/// Deadlines in the shards may be handled this late. Lingers and orphans need no more precision.
const CHECK_EVERY: Duration = Duration::from_millis(100);
/// A later deadline needs no check before the next round of `LazyTicks`.
const SOON: Duration = Duration::from_secs(1);

/// When the shards need the next tick.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum NextTick {
    AtOnce,
    Soon,
    Later,
}

impl Replicator {
    pub(super) async fn run(self: Arc<Self>, shutdown: Shutdown) {
        tokio::select! {
            () = Cancelled::new(shutdown) => {}
            () = self.follow_changes() => {}
            () = self.send_postponed() => {}
        }
    }

    async fn follow_changes(&self) {
        let mut members = self.directory.watch();
        self.change_all(|tracker, _, _| tracker.end_lingers_until(Time::ZERO));
        self.follow_members();
        let mut ticker = Ticker::new(self.config.diff_interval);
        let mut checks = LazyTicks::new(self.clock, CHECK_EVERY);
        let mut next_tick = NextTick::Later;
        loop {
            let has_deadlines = next_tick != NextTick::Later;
            let check = async {
                tokio::select! {
                    changed = members.changed() => changed.map(|()| None),
                    check = checks.tick(has_deadlines, &self.shards.new_deadline) => Ok(Some(check)),
                }
            };
            match self.tick_watches_during(pin!(check), &mut ticker, next_tick).await {
                Err(_) => return,
                Ok(None) => self.follow_members(),
                Ok(Some(Tick::Work)) => {}
                Ok(Some(Tick::Round)) => {
                    self.expire_statuses();
                    self.note_unlinked();
                    self.expire_requests();
                    self.expire_partial_transfers();
                }
            }
            next_tick = self.tick_shards().await;
        }
    }

    /// Passes changes to watchers until `wait` completes. Its timers stay as they are meanwhile.
    async fn tick_watches_during<F: Future + Unpin>(
        &self,
        mut wait: F,
        ticker: &mut Ticker,
        mut next_tick: NextTick,
    ) -> F::Output {
        let (mut timer, mut timer_at) = (pin!(tokio::time::sleep(Duration::ZERO)), None);
        loop {
            let now = self.now();
            let next = ticker.run(&self.shards, &self.watches, now);
            let next = if next_tick == NextTick::AtOnce { Some(now) } else { next };
            let due = async {
                match next {
                    // A timer would round this up.
                    Some(at) if at <= now => tokio::task::yield_now().await,
                    Some(at) => {
                        if timer_at.replace(at) != next {
                            timer.set(tokio::time::sleep(at.since(now)));
                        }
                        timer.as_mut().await;
                    }
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                done = &mut wait => return done,
                () = self.shards.changed.notified() => {}
                () = due => {}
            }
            next_tick = self.tick_shards().await;
        }
    }

    /// Handles a slice of what is due in each shard. Other tasks run in between.
    pub(super) async fn tick_shards(&self) -> NextTick {
        let (mut next, mut now) = (NextTick::Later, self.now());
        let mut first_linger = None;
        for shard in 0..SHARDS {
            let (due, linger) = self.shards.deadlines(shard);
            first_linger = first_linger.into_iter().chain(linger).min();
            if due.is_some_and(|due| due <= now) {
                self.change(shard, |tracker, diff, now| tracker.tick(now, diff));
                tokio::task::yield_now().await;
                (next, now) = (NextTick::AtOnce, self.now());
            } else if due.into_iter().chain(linger).any(|at| at.since(now) <= SOON) {
                next = next.min(NextTick::Soon);
            }
        }
        self.continue_answers();
        if let Some(first) = first_linger.filter(|first| first.since(now) <= LEAD) {
            self.allow_lingers_to_end(first, now);
        }
        next
    }

    /// Drops requests without an answer. They can be repeated, and do not count as repairs in
    /// progress.
    fn expire_requests(&self) {
        let now = self.now();
        self.deltas_in_flight.lock().retain(|_, delta| {
            now.since(delta.at) < super::links::REQUEST_AGAIN + self.part_margin()
        });
    }
}
