//! Makes a busy task yield to others after a time.
//!
//! Reading and writing HTTP/2 bodies costs none of Tokio's own budget. So a client that always has
//! more data would block all other tasks on the thread, until its flow-control window is full.

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use waxwing_base::types::Time;

use super::Clock;

/// How long other tasks may wait for this one.
const BUDGET: Duration = Duration::from_micros(200);

#[derive(Debug)]
pub struct YieldBudget {
    clock: Clock,
    since: Time,
}

impl YieldBudget {
    pub fn new(clock: Clock) -> Self {
        Self { clock, since: clock.now() }
    }

    /// Awaits the next piece of work. If the budget is used up, this first yields to other tasks.
    /// Waiting for `future` also renews the budget.
    pub async fn next<F: Future>(&mut self, future: F) -> F::Output {
        if self.clock.now() - self.since >= BUDGET {
            tokio::task::yield_now().await;
            self.since = self.clock.now();
        }
        let mut future = pin!(future);
        let mut waited = false;
        let done = poll_fn(|cx| {
            let polled = future.as_mut().poll(cx);
            waited |= polled.is_pending();
            polled
        });
        let done = done.await;
        if waited {
            self.since = self.clock.now();
        }
        done
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::YieldBudget;
    use crate::supervise::Clock;

    #[tokio::test(start_paused = true)]
    async fn busy_task_yields_only_after_its_budget() {
        let clock = Clock::new();
        let others = Arc::new(AtomicU64::new(0));
        let counting = others.clone();
        let other = async move {
            loop {
                counting.fetch_add(1, Ordering::Relaxed);
                tokio::task::yield_now().await;
            }
        };
        let busy = async {
            let mut budget = YieldBudget::new(clock);
            for _ in 0..100 {
                budget.next(std::future::ready(())).await;
            }
            assert!(others.load(Ordering::Relaxed) <= 1);
            for _ in 0..10 {
                tokio::time::advance(super::BUDGET).await;
                budget.next(std::future::ready(())).await;
            }
            assert!(others.load(Ordering::Relaxed) >= 10);
        };
        tokio::select! {
            () = busy => {}
            () = other => {}
        }
    }
}
