//! Ticks for a periodic task that has nothing to do most of the time.
//!
//! Each tick takes a processor from clients for a moment. If several tasks tick together, Tokio
//! also wakes another thread. So a task without work ticks only once a second.

use std::time::Duration;

use tokio::sync::Notify;
use waxwing_base::types::Time;

use super::Clock;

/// The longest time between two ticks.
const ROUND: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tick {
    /// The task has work.
    Work,
    /// The first tick, and then one each second. The task may have work too.
    Round,
}

/// Like `Clock::ticks`, without the ticks at which the task has no work.
#[derive(Debug)]
pub struct LazyTicks {
    clock: Clock,
    period: Duration,
    work_due: Option<Time>,
    round_due: Time,
}

impl LazyTicks {
    pub fn new(clock: Clock, period: Duration) -> Self {
        Self { clock, period, work_due: None, round_due: clock.now() }
    }

    /// Waits for the next multiple of the period if the task has work, or after `new_work` was
    /// notified. Otherwise waits for the next round. Cancelling it loses no tick.
    pub async fn tick(&mut self, mut has_work: bool, new_work: &Notify) -> Tick {
        let until_round = self.round_due.since(self.clock.now());
        if !has_work && self.work_due.is_none() && !until_round.is_zero() {
            has_work = tokio::time::timeout(until_round, new_work.notified()).await.is_ok();
        }
        self.tick_if(has_work).await
    }

    /// Like `tick`, for a task that waits for new work itself.
    pub async fn tick_if(&mut self, has_work: bool) -> Tick {
        if has_work && self.work_due.is_none() {
            self.work_due = Some(self.clock.next_multiple(self.period));
        }
        let due = self.work_due.map_or(self.round_due, |due| due.min(self.round_due));
        let wait = due.since(self.clock.now());
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        self.work_due = None;
        if self.clock.now() < self.round_due {
            return Tick::Work;
        }
        self.round_due = self.clock.next_multiple(ROUND);
        Tick::Round
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;

    const PERIOD: Duration = Duration::from_millis(100);

    /// Returns ticks after their first one.
    async fn started() -> (Clock, LazyTicks, Notify) {
        let (clock, new_work) = (Clock::new(), Notify::new());
        let mut ticks = LazyTicks::new(clock, PERIOD);
        assert_eq!(ticks.tick(false, &new_work).await, Tick::Round);
        assert_eq!(clock.now(), Time::ZERO);
        (clock, ticks, new_work)
    }

    #[tokio::test(start_paused = true)]
    async fn task_ticks_often_only_while_it_has_work() {
        let (clock, mut ticks, new_work) = started().await;
        for (has_work, tick, at_ms) in [
            (false, Tick::Round, 1_000),
            (true, Tick::Work, 1_100),
            (true, Tick::Work, 1_200),
            (false, Tick::Round, 2_000),
        ] {
            assert_eq!(ticks.tick(has_work, &new_work).await, tick);
            assert_eq!(clock.now(), Time::from_millis(at_ms));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn cancelled_wait_keeps_new_work() {
        let (clock, mut ticks, new_work) = started().await;
        let notify = async {
            sleep(Duration::from_millis(230)).await;
            new_work.notify_one();
        };
        let cancelled = timeout(Duration::from_millis(260), ticks.tick(false, &new_work));
        assert!(tokio::join!(cancelled, notify).0.is_err());
        assert_eq!(ticks.tick(false, &new_work).await, Tick::Work);
        assert_eq!(clock.now(), Time::from_millis(300));
    }

    #[tokio::test(start_paused = true)]
    async fn busy_task_has_a_round_each_second() {
        let (clock, mut ticks, new_work) = started().await;
        let mut rounds = 0;
        for _ in 0..30 {
            rounds += usize::from(ticks.tick(true, &new_work).await == Tick::Round);
        }
        assert_eq!((rounds, clock.now()), (3, Time::from_millis(3_000)));
    }
}
