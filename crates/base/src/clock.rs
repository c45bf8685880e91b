//! The only module that reads clocks. `Clock` uses Tokio's time, which tests can pause.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::time::{ClockId, clock_gettime};
use tokio::time::{Instant, Interval, MissedTickBehavior};

use crate::types::Time;

/// Monotonic time, which begins when the clock is created, and wall-clock time. Clones share the same start.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    start: Instant,
    /// Time at `start`.
    first: Time,
    /// Wall-clock time at `start`, if `at` set it. `None` means the host's clock.
    unix_ms: Option<&'static AtomicU64>,
}

impl Clock {
    #[expect(clippy::disallowed_methods, reason = "only this module reads clocks")]
    #[expect(clippy::new_without_default, reason = "each clock starts at a different time")]
    pub fn new() -> Self {
        Self { start: Instant::now(), first: Time::ZERO, unix_ms: None }
    }

    /// Clock whose wall-clock time starts at `unix_ms` and advances with monotonic time. Changes of
    /// the host's wall clock have no effect. For tests: each call leaks 8 bytes.
    pub fn at(unix_ms: u64) -> Self {
        Self { unix_ms: Some(Box::leak(Box::new(unix_ms.into()))), ..Self::new() }
    }

    /// Moves the wall clock of a clock from `at`, and of its clones.
    pub fn jump(&self, ms: i64) {
        self.unix_ms.inspect(|it| _ = it.fetch_add(ms.cast_unsigned(), Ordering::Relaxed));
    }

    /// The clock of a node. It began at `Time::NODE_START`.
    #[must_use]
    pub fn of_node(self) -> Self {
        Self { first: Time::NODE_START, ..self }
    }

    #[expect(clippy::disallowed_methods, reason = "only this module reads clocks")]
    pub fn now(&self) -> Time {
        self.first + Instant::now().saturating_duration_since(self.start)
    }

    /// Returns an interval that ticks at once, and then at multiples of `period` since the clock's
    /// start. So the second tick can follow soon after the first. Tasks with the same clock tick
    /// together, which wakes the process less often. A task that misses several ticks gets only one
    /// of them.
    #[expect(clippy::disallowed_methods, reason = "only this module reads clocks")]
    pub fn ticks(&self, period: Duration) -> Interval {
        let now = Instant::now();
        let since = now.saturating_duration_since(self.start).as_nanos() % period.as_nanos();
        let last = now.checked_sub(Duration::from_nanos(since as u64)).unwrap_or(now);
        let mut ticks = tokio::time::interval_at(last, period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        ticks
    }

    /// The next time at which `ticks(period)` ticks.
    pub fn next_multiple(&self, period: Duration) -> Time {
        let since = self.now().since(self.first);
        let past = Duration::from_nanos((since.as_nanos() % period.as_nanos()) as u64);
        self.first + (since - past + period)
    }

    /// Waits for `next_multiple`. A periodic task that calls it shares its wake-ups with others.
    pub async fn next_tick(&self, period: Duration) {
        tokio::time::sleep(self.next_multiple(period).since(self.now())).await;
    }

    /// Wall-clock time of this host, in milliseconds since 1970. Use it for display and for ids,
    /// never for timeouts.
    #[expect(clippy::disallowed_methods, reason = "only this module reads clocks")]
    pub fn unix_ms(&self) -> u64 {
        if let Some(at_start) = self.unix_ms {
            return at_start.load(Ordering::Relaxed)
                + self.now().since(self.first).as_millis() as u64;
        }
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO);
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }
}

/// System clock that advances while the machine is suspended.
#[cfg(any(target_os = "linux", target_os = "android"))]
const WITH_SLEEP: ClockId = ClockId::CLOCK_BOOTTIME;
/// On macOS this clock advances while the machine is suspended. The clock that Tokio uses does not.
#[cfg(not(any(target_os = "linux", target_os = "android")))]
const WITH_SLEEP: ClockId = ClockId::CLOCK_MONOTONIC;

/// Interval at which `BootClock` checks the time. Timers stop while the machine is suspended.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Monotonic time that includes suspension of the machine. `BootClock` measures deadlines that
/// other machines enforce, such as the end of a lease. Its times and those of `Clock` can't be
/// compared.
#[derive(Debug, Clone)]
pub struct BootClock {
    start: Duration,
    /// Microseconds that `jump` has added.
    #[cfg(any(test, feature = "testing"))]
    jumped: std::sync::Arc<AtomicU64>,
}

impl BootClock {
    #[expect(clippy::new_without_default, reason = "each clock starts at a different time")]
    pub fn new() -> Self {
        Self {
            start: since_boot(),
            #[cfg(any(test, feature = "testing"))]
            jumped: std::sync::Arc::default(),
        }
    }

    pub fn now(&self) -> Time {
        let us = since_boot().saturating_sub(self.start).as_micros();
        #[cfg(any(test, feature = "testing"))]
        let us = us + u128::from(self.jumped.load(Ordering::Relaxed));
        Time::from_micros(u64::try_from(us).unwrap_or(u64::MAX))
    }

    /// Returns at `at`. If the machine was suspended then, returns within a second of waking up.
    pub async fn sleep_until(&self, at: Time) {
        loop {
            let left = at.since(self.now());
            if left.is_zero() {
                return;
            }
            tokio::time::sleep(left.min(CHECK_EVERY)).await;
        }
    }

    /// Advances this clock and its clones by `by`, as if the machine had been suspended.
    #[cfg(any(test, feature = "testing"))]
    pub fn jump(&self, by: Duration) {
        let us = u64::try_from(by.as_micros()).unwrap_or(u64::MAX);
        self.jumped.fetch_add(us, Ordering::Relaxed);
    }
}

fn since_boot() -> Duration {
    // Kernels before 2.6.39 have no CLOCK_BOOTTIME.
    let now = clock_gettime(WITH_SLEEP).or_else(|_| clock_gettime(ClockId::CLOCK_MONOTONIC));
    now.expect("every system has a monotonic clock").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn tasks_tick_together() {
        let clock = Clock::new();
        let mut early = clock.ticks(Duration::from_millis(100));
        early.tick().await;
        tokio::time::sleep(Duration::from_millis(130)).await;
        let mut late = clock.ticks(Duration::from_millis(50));
        late.tick().await;
        assert_eq!(clock.now(), Time::from_millis(130));
        late.tick().await;
        assert_eq!(clock.now(), Time::from_millis(150));
        early.tick().await;
        assert_eq!(clock.now(), Time::from_millis(150));
        tokio::join!(early.tick(), late.tick());
        assert_eq!(clock.now(), Time::from_millis(200));
    }

    #[tokio::test]
    async fn boot_clock_wait_ends_after_a_jump() {
        let clock = BootClock::new();
        let long = Duration::from_secs(3_600);
        let wait = clock.sleep_until(clock.now() + long);
        let jump = async {
            tokio::task::yield_now().await;
            clock.jump(long);
        };
        let both = async { tokio::join!(wait, jump) };
        tokio::time::timeout(10 * CHECK_EVERY, both).await.expect("the wait ends");
        assert!(clock.now() >= Time::ZERO + long);
    }
}
