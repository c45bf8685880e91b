//! Tells calls that time out from a flood of resets (CVE-2023-44487).
//!
//! This is a leaky bucket. A call that the client cancels before its response adds one, and an
//! answered call removes one. Each second removes `limits.streams`.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use waxwing_base::types::Time;

/// The time in which a full bucket empties. Waxwing's clients leave a paused node sooner.
const CAPACITY: Duration = Duration::from_secs(20);
/// A client with few streams can still use each of them often.
const RATE_MIN: u32 = 1_000;

/// The cancelled calls of one connection. Times are in microseconds.
#[derive(Debug)]
pub(super) struct Cancellations {
    empty_at: AtomicU64,
    per_call: u64,
}

impl Cancellations {
    pub(super) fn new(streams: u32) -> Self {
        let per_call = 1_000_000_u32.div_ceil(streams.max(RATE_MIN)).into();
        Self { empty_at: AtomicU64::new(0), per_call }
    }

    pub(super) fn note_cancelled(&self, now: Time) {
        self.empty_at.fetch_max(now.as_micros(), Ordering::Relaxed);
        self.empty_at.fetch_add(self.per_call, Ordering::Relaxed);
    }

    pub(super) fn note_answered(&self) {
        let earlier = |time: u64| time.checked_sub(self.per_call);
        let _ = self.empty_at.try_update(Ordering::Relaxed, Ordering::Relaxed, earlier);
    }

    pub(super) fn is_flood(&self, now: Time) -> bool {
        self.empty_at.load(Ordering::Relaxed) > (now + CAPACITY).as_micros()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lasting_excess_of_cancellations_is_flood() {
        // `limits.streams`, seconds, and the cancelled and answered calls of each second.
        for (streams, seconds, cancelled, answered, expected) in [
            (1_000, 1, 20_000, 0, false),
            (1_000, 1, 20_001, 0, true),
            (1, 1, 20_000, 0, false),
            (2_000, 1, 40_000, 0, false),
            (1_000, 60, 1_000, 0, false),
            (1_000, 60, 2_000, 0, true),
            (1_000, 60, 2_000, 1_000, false),
        ] {
            let calls = Cancellations::new(streams);
            let is_flood = (1..=seconds).map(|it| Time::from_millis(it * 1_000)).any(|now| {
                (0..cancelled).for_each(|_| calls.note_cancelled(now));
                (0..answered).for_each(|_| calls.note_answered());
                calls.is_flood(now)
            });
            assert_eq!(is_flood, expected, "{:?}", (streams, seconds, cancelled, answered));
        }
    }
}
