//! Limits how often the node logs what clients cause.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use waxwing_base::types::Time;

/// Allows one log line, and the next one only after a pause.
#[derive(Debug)]
pub struct LogLimit {
    pause: Duration,
    /// In microseconds.
    quiet_until: AtomicU64,
}

impl LogLimit {
    pub const fn new(pause: Duration) -> Self {
        Self { pause, quiet_until: AtomicU64::new(0) }
    }

    pub fn allows(&self, now: Time) -> bool {
        let next = (now + self.pause).as_micros();
        let due = |quiet_until| (quiet_until <= now.as_micros()).then_some(next);
        self.quiet_until.try_update(Ordering::Relaxed, Ordering::Relaxed, due).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::Time;

    use super::LogLimit;

    #[test]
    fn burst_is_logged_once() {
        let limit = LogLimit::new(Duration::from_secs(10));
        let allowed = (0..25_u64).filter(|s| limit.allows(Time::from_millis(s * 1_000)));
        assert_eq!(allowed.collect::<Vec<_>>(), [0, 10, 20]);
    }
}
