//! Wakes each WebSocket when its next ping is due.
//!
//! Tokio's timers don't suit millions of connections. Each takes 112 bytes. Every 262 s, Tokio
//! sorts many of them again under its only timer lock. An alarm is a waker in the list of its
//! *slot*.
//!
//! Invariants:
//!
//! - An alarm is never early.
//! - A connection has one alarm, which outlasts it by one ping interval at most.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::task::Waker;

use parking_lot::Mutex;
use tokio::sync::Notify;
use waxwing_base::slices::SLICE;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Clock;

/// An alarm is at most this late.
const SLOT_US: u64 = 100_000;

#[derive(Debug, Default)]
pub(crate) struct Alarms {
    by_slot: Mutex<BTreeMap<Time, Vec<Waker>>>,
    has_new_first: Notify,
}

impl Alarms {
    /// Wakes the task soon after `at`. Returns the time of the alarm.
    pub(super) fn set(&self, at: Time, task: &Waker) -> Time {
        let slot = Time::from_micros(at.as_micros().next_multiple_of(SLOT_US));
        let mut by_slot = self.by_slot.lock();
        if by_slot.first_key_value().is_none_or(|(first, _)| slot < *first) {
            self.has_new_first.notify_one();
        }
        by_slot.entry(slot).or_default().push(task.clone());
        slot
    }

    pub(crate) async fn run(&self, clock: Clock) -> Infallible {
        loop {
            let first = self.by_slot.lock().keys().next().copied();
            match first.map(|slot| (slot, slot.since(clock.now()))) {
                None => self.has_new_first.notified().await,
                Some((slot, wait)) if wait.is_zero() => self.wake(slot).await,
                Some((_, wait)) => {
                    let _ = tokio::time::timeout(wait, self.has_new_first.notified()).await;
                }
            }
        }
    }

    async fn wake(&self, slot: Time) {
        let mut tasks = self.by_slot.lock().remove(&slot).unwrap_or_default().into_iter();
        while tasks.len() > 0 {
            tasks.by_ref().take(SLICE).for_each(Waker::wake);
            tokio::task::yield_now().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::task::Wake;
    use std::time::Duration;

    use tokio::sync::mpsc;

    use super::*;

    struct Reporter(Clock, mpsc::Sender<u64>);

    impl Wake for Reporter {
        fn wake(self: Arc<Self>) {
            self.1.try_send(self.0.now().as_millis()).unwrap();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn alarms_wake_at_their_next_slot() {
        let (clock, alarms, (report, mut woken)) =
            (Clock::new(), Alarms::default(), mpsc::channel(2 * SLICE));
        let task = Waker::from(Arc::new(Reporter(clock, report)));
        let check = async {
            alarms.set(Time::from_millis(25_000), &task);
            tokio::time::sleep(Duration::from_secs(1)).await;
            // More than a slice, and earlier than the alarm that `run` waits for.
            (0..=SLICE).for_each(|_| _ = alarms.set(Time::from_millis(3_001), &task));
            for expected in [3_100; SLICE + 1].into_iter().chain([25_000]) {
                assert_eq!(woken.recv().await, Some(expected));
            }
        };
        tokio::select! {
            never = alarms.run(clock) => match never {},
            () = check => {}
        }
    }
}
