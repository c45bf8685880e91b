//! Detects whether a handler is down, so that clients do not wait for its answers.
//!
//! Invariants:
//!
//! - A handler is down after `FAILURES_MAX` failures in a row, and up after one answer.
//! - While it is down, it receives one call in each `PROBE_INTERVAL`, even if earlier ones have no
//!   answer yet. So the node soon notices that the handler works again.

use std::time::Duration;

use waxwing_base::types::Time;

const FAILURES_MAX: u32 = 5;
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub struct Health {
    /// Failures since the last answer.
    failures: u32,
    /// When the handler went down, or when it last received a call since then.
    probed: Time,
}

impl Health {
    /// Whether the handler may receive the next call. If so, send it.
    pub fn allows(&mut self, now: Time) -> bool {
        if !self.is_down() {
            return true;
        }
        let is_due = now.since(self.probed) >= PROBE_INTERVAL;
        if is_due {
            self.probed = now;
        }
        is_due
    }

    /// Notes an answer of the handler. An error that the application itself returns is one, too.
    pub fn answered(&mut self) {
        self.failures = 0;
    }

    /// Notes a request whose `RequestError::is_down`.
    pub fn failed(&mut self, now: Time) {
        if self.is_down() {
            return;
        }
        self.failures += 1;
        if self.is_down() {
            self.probed = now;
        }
    }

    pub const fn is_down(&self) -> bool {
        self.failures >= FAILURES_MAX
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Time;

    use super::{FAILURES_MAX, Health};

    fn down_at(ms: u64) -> Health {
        let mut health = Health::default();
        for _ in 0..FAILURES_MAX {
            assert!(health.allows(Time::from_millis(ms)) && !health.is_down());
            health.failed(Time::from_millis(ms));
        }
        assert!(health.is_down());
        health
    }

    #[test]
    fn handler_that_is_down_receives_two_calls_per_second() {
        let mut health = down_at(1_000);
        let allowed = (1_000..4_000).filter(|ms| {
            let is_allowed = health.allows(Time::from_millis(*ms));
            if ms.is_multiple_of(3) {
                health.failed(Time::from_millis(*ms));
            }
            is_allowed
        });
        assert_eq!(allowed.collect::<Vec<_>>(), [1_500, 2_000, 2_500, 3_000, 3_500]);
    }

    #[test]
    fn handler_is_up_after_one_answer() {
        let mut health = down_at(1_000);
        assert!(!health.allows(Time::from_millis(1_001)));
        health.answered();
        assert!(!health.is_down() && health.allows(Time::from_millis(1_002)));
        for _ in 1..FAILURES_MAX {
            health.failed(Time::from_millis(1_003));
        }
        assert!(!health.is_down(), "failures before the answer count");
    }
}
