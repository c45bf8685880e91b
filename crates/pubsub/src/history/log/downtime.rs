//! Ages of a restored log. Only the wall clock shows how long its node was stopped, and that clock
//! can be wrong. So the log has its times as if there had been no stop, and adds the `Downtime`.
//!
//! Invariant: a downtime in doubt evicts nothing. It hides the messages that it makes too old, and
//! reads report them like evicted ones.

use std::time::Duration;

use waxwing_base::types::{Time, Topic};

use super::Log;
use super::topic::Floor;

/// The smallest change of the wall clock that counts as a jump.
pub const CLOCK_JUMP: Duration = Duration::from_secs(120);

/// How long the node was stopped before this start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Downtime {
    pub length: Duration,
    pub is_in_doubt: bool,
    /// When the node has last compared its clocks.
    pub at: Time,
}

impl Downtime {
    /// Converts a time of a restored log for other logs, and for the store.
    pub(super) fn added_to(self, at: Time) -> Time {
        Time::from_micros(at.as_micros().saturating_sub(self.length.as_micros() as u64))
    }
}

impl Log {
    /// Call this before `extend`, or after `restore` with times that are later by its length.
    pub fn set_downtime(&mut self, downtime: Downtime) {
        self.downtime = Some(downtime);
    }

    /// `epoch_ms` is the wall clock's time at `Time::ZERO`. Call this once a second.
    pub fn follow_clock(&mut self, epoch_ms: u64, downtime: Downtime) {
        self.downtime = self.downtime.and(Some(downtime));
        let length = self.downtime.map_or(Duration::ZERO, |it| it.length);
        let epoch_ms = epoch_ms.saturating_sub(length.as_millis() as u64);
        let difference = Duration::from_millis(self.epoch_ms.abs_diff(epoch_ms));
        if self.epoch_ms != u64::MAX && difference > CLOCK_JUMP {
            self.epoch_ms = epoch_ms;
        }
    }

    /// The time by which messages are too old to stay.
    pub(super) fn eviction_time(&self, now: Time) -> Time {
        self.downtime.filter(|it| !it.is_in_doubt).map_or(now, |it| now + it.length)
    }

    /// The last hidden message of the topic.
    pub(super) fn hidden_of(&self, topic: &Topic) -> Option<Floor> {
        let Downtime { length, at: now, .. } = self.downtime.filter(|it| it.is_in_doubt)?;
        let log = self.topics.get(topic)?;
        let old = log.batches.partition_point(|it| it.at + log.keep.age <= now + length);
        let values = usize::from(log.keep.latest && !log.is_superseded());
        let last = log.batches.get(old.min(log.batches.len() - values).checked_sub(1)?)?;
        // If the clock is wrong, the message is younger.
        Some(Floor { number: last.last, at: last.at + length })
    }
}
