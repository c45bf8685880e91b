//! The replicator's tasks. One follows the membership, and handles the deadlines in the shards.
//! Each shard also has a *ticker* for its watched topics, so that presence can use many cores.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_presence::SHARDS;
use waxwing_runtime::supervise::{Cancelled, LazyTicks, Supervisor, Task, Tick};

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
    pub(super) async fn run(self: Arc<Self>, supervisor: Supervisor) {
        // The tickers end with this task, and this task ends with any of them.
        let stop = supervisor.shutdown().child_token();
        let _stops_tickers = stop.clone().drop_guard();
        for shard in 0..SHARDS {
            let (this, stop) = (self.clone(), stop.clone());
            supervisor.spawn_unlisted(Task::PresenceTicker, async move {
                let _stops_all = stop.clone().drop_guard();
                tokio::select! {
                    biased;
                    () = Cancelled::new(stop) => {}
                    () = this.tick_watches(shard) => {}
                }
            });
        }
        tokio::select! {
            () = Cancelled::new(stop) => {}
            () = self.follow_changes() => {}
            () = self.send_postponed() => {}
        }
    }

    async fn follow_changes(&self) {
        let mut members = self.directory.watch();
        self.change_all(|tracker, _, _| tracker.end_lingers_until(Time::ZERO));
        self.follow_members();
        let mut checks = LazyTicks::new(self.clock, CHECK_EVERY);
        loop {
            let next_tick = self.tick_shards().await;
            let has_deadlines = next_tick != NextTick::Later;
            tokio::select! {
                biased;
                changed = members.changed() => match changed {
                    Ok(()) => self.follow_members(),
                    Err(_) => return,
                },
                check = checks.tick(has_deadlines, &self.shards.new_deadline) => {
                    if check == Tick::Round {
                        self.expire_statuses();
                        self.note_unlinked();
                        self.expire_requests();
                        self.expire_partial_transfers();
                    }
                }
                () = self.shards.has_work.notified() => {}
                () = tokio::task::yield_now(), if next_tick == NextTick::AtOnce => {}
            }
        }
    }

    /// Passes a shard's changes to its watchers.
    async fn tick_watches(&self, shard: usize) {
        let mut ticker = Ticker::new(shard, self.config.diff_interval);
        let (mut timer, mut timer_at) = (pin!(tokio::time::sleep(Duration::ZERO)), None);
        loop {
            let now = self.now();
            // The rest of a large change follows at once.
            if self.shards.deadlines(shard).0.is_some_and(|due| due <= now) {
                self.shards.has_work.notify_one();
            }
            let next = ticker.run(&self.shards, &self.watches, now);
            // A timer would round this up.
            if next.is_some_and(|at| at <= now) {
                tokio::task::yield_now().await;
                continue;
            }
            let due = async {
                match next {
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
                () = self.shards.changed[shard].notified() => {}
                () = due => {}
            }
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
