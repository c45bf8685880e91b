//! How late the tasks of a node run. The samples come from wake-ups that happen anyway.

use std::collections::VecDeque;
use std::time::Duration;

use waxwing_base::types::Time;

/// A delay of this length is a pause.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const KEPT: Duration = Duration::from_secs(60);

/// The pauses of the last minute.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pauses {
    pub count: usize,
    pub longest: Duration,
}

/// The time and the length of each recent pause, the oldest first.
#[derive(Debug, Default)]
pub(super) struct PauseLog(VecDeque<(Time, Duration)>);

impl PauseLog {
    pub(super) fn note(&mut self, delay: Duration, now: Time) {
        self.0.retain(|(at, _)| now.since(*at) < KEPT);
        self.0.extend((delay >= PAUSE_MIN).then_some((now, delay)));
    }

    pub(super) fn recent(&self) -> Pauses {
        let longest = self.0.iter().map(|(_, delay)| *delay).max().unwrap_or_default();
        Pauses { count: self.0.len(), longest }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::Time;

    use super::{PauseLog, Pauses};

    #[test]
    fn long_delays_count_for_a_minute() {
        let mut log = PauseLog::default();
        for (second, delay_ms, count, longest_ms) in
            [(1, 499, 0, 0), (2, 900, 1, 900), (30, 500, 2, 900), (62, 1, 1, 500), (90, 1, 0, 0)]
        {
            log.note(Duration::from_millis(delay_ms), Time::from_millis(second * 1_000));
            let longest = Duration::from_millis(longest_ms);
            assert_eq!(log.recent(), Pauses { count, longest }, "{second}");
        }
    }
}
