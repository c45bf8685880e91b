//! Computes until when a holder can rely on its lease, and when to renew it.
//!
//! The TTL counts from the time when the last successful renewal was *sent*. The leader starts its
//! own count later. So no other client can acquire the lease before this count ends. All times come
//! from one `BootClock`, which includes the time that this machine sleeps.

use std::time::Duration;

use waxwing_base::types::Time;

/// The clocks of two hosts run at slightly different speeds. As a margin, the holder gives up this
/// fraction of the TTL.
const DRIFT: u32 = 128;
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);
const ANSWER_MIN: Duration = Duration::from_millis(250);
const ANSWER_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LeaseTimer {
    ttl: Duration,
    until: Time,
    due: Time,
}

impl LeaseTimer {
    /// `sent` is the time when the successful acquisition was sent.
    pub(super) fn new(ttl: Duration, sent: Time) -> Self {
        let mut timer = Self { ttl, until: Time::ZERO, due: Time::ZERO };
        timer.renewed(sent);
        timer
    }

    pub(super) fn renewed(&mut self, sent: Time) {
        self.until = self.until.max(sent + (self.ttl - self.ttl / DRIFT));
        self.due = sent + self.ttl / 3;
    }

    /// Schedules the next attempt. The delay is short enough for several attempts within the TTL.
    pub(super) fn failed(&mut self, now: Time) {
        self.due = now + (self.ttl / 12).clamp(PAUSE_MIN, PAUSE_MAX);
    }

    /// When the lease ends without a renewal.
    pub(super) const fn until(&self) -> Time {
        self.until
    }

    /// When to renew the lease.
    pub(super) const fn due(&self) -> Time {
        self.due
    }

    pub(super) fn is_over(&self, now: Time) -> bool {
        self.until <= now
    }

    /// How long one node may take to answer a renewal, before the client also tries another one.
    pub(super) fn answer_max(&self) -> Duration {
        (self.ttl / 6).clamp(ANSWER_MIN, ANSWER_MAX)
    }

    pub(super) const fn ttl(&self) -> Duration {
        self.ttl
    }

    /// Whether the answer to the acquisition took so long that a renewal is already due.
    pub(super) fn is_stale(&self, now: Time) -> bool {
        self.due <= now
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn lease_time_counts_from_sending() {
        let mut timer = LeaseTimer::new(Duration::from_secs(12), Time::from_millis(1_000));
        assert_eq!(timer.due(), Time::from_millis(5_000));
        assert!(!timer.is_over(Time::from_millis(12_900)));
        assert!(timer.is_over(Time::from_millis(13_000)));
        timer.failed(Time::from_millis(5_500));
        assert_eq!(timer.due(), Time::from_millis(6_500));
        timer.renewed(Time::from_millis(6_500));
        assert!(!timer.is_over(Time::from_millis(18_000)));
    }

    proptest! {
        /// In any order of answers, the lease ends within a TTL after the latest renewal was sent.
        /// There is always time for another attempt.
        #[test]
        fn lease_ends_within_ttl_of_last_renewal(
            ttl_ms in 1_000..86_400_000_u64,
            sent_ms in prop::collection::vec(0..1_000_000_u64, 1..20),
        ) {
            let ttl = Duration::from_millis(ttl_ms);
            let mut timer = LeaseTimer::new(ttl, Time::from_millis(sent_ms[0]));
            let mut latest = sent_ms[0];
            for sent in &sent_ms[1..] {
                timer.renewed(Time::from_millis(*sent));
                latest = latest.max(*sent);
            }
            let latest = Time::from_millis(latest);
            prop_assert!(timer.until() < latest + ttl);
            prop_assert!(latest + ttl / 2 < timer.until());
            prop_assert!(timer.due() < timer.until());
            prop_assert!(timer.answer_max() + ttl / 3 < ttl);
        }
    }
}
