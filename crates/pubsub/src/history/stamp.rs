//! Stamps order the messages of different nodes. They come from a hybrid logical clock.
//!
//! Invariant: a message has a higher stamp than all stamps that its node had taken or observed
//! before, and than the node's wall clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use waxwing_base::injected_bugs::{self, InjectedBug};

use super::position::Start;
use crate::Batch;

/// Bits that count the messages of one millisecond. More messages use those of the next one.
const COUNTER_BITS: u32 = 16;

/// The place of a message among the messages of all nodes. The default is lower than all others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stamp(pub u64);

impl Stamp {
    /// The lowest stamp of a time in milliseconds since 1970.
    pub const fn at(time_ms: u64) -> Self {
        Self(time_ms.saturating_mul(1 << COUNTER_BITS))
    }

    /// `None` for the default.
    pub fn non_zero(self) -> Option<Self> {
        Some(self).filter(|stamp| stamp.0 > 0)
    }
}

/// Messages that a new subscriber's latest value has replaced, even if its read has missed them.
/// Each node has a last start and a limit for stamps, because a node's later messages can have
/// lower stamps than the value.
#[derive(Debug, Clone)]
pub struct ReplacedValues(pub(super) Arc<[(Arc<str>, Start, Stamp)]>);

impl ReplacedValues {
    pub fn has(&self, batch: &Batch) -> bool {
        self.0.iter().any(|(node, last, limit)| {
            node == batch.origin() && batch.start() <= Some(*last) && batch.precedes(*limit)
        })
    }
}

/// The hybrid logical clock of a node.
#[derive(Debug, Default)]
pub struct StampClock(AtomicU64);

impl StampClock {
    /// Takes consecutive stamps for `count` messages, and returns the last one.
    pub fn take(&self, now_ms: u64, count: u32) -> Stamp {
        let last = |highest: u64| highest.max(Stamp::at(now_ms).0).saturating_add(count.into());
        let before = self.0.try_update(Ordering::AcqRel, Ordering::Acquire, |it| Some(last(it)));
        Stamp(last(before.unwrap_or_default()))
    }

    /// Like `take`, for a latest value. The last byte of its stamp is the start's `suffix`, because
    /// neither of two values with equal stamps would supersede the other.
    pub fn take_for_value(&self, now_ms: u64, count: u32, suffix: u8) -> Stamp {
        let Stamp(lowest) = self.take(now_ms, count);
        let stamp = lowest.saturating_add(suffix.wrapping_sub(lowest as u8).into());
        self.0.fetch_max(stamp, Ordering::AcqRel);
        Stamp(stamp)
    }

    /// Notes a stamp of another node.
    pub fn observe(&self, stamp: Stamp) {
        if !injected_bugs::is(InjectedBug::WallClocksDecide) {
            self.0.fetch_max(stamp.0, Ordering::AcqRel);
        }
    }

    /// The highest stamp that this node has taken or observed.
    pub fn highest(&self) -> Stamp {
        Stamp(self.0.load(Ordering::Acquire))
    }
}

#[cfg(test)]
mod tests {
    use super::{Stamp, StampClock};

    #[test]
    fn stamps_rise_although_clocks_differ_or_step_back() {
        let (ahead, behind) = (StampClock::default(), StampClock::default());
        let first = ahead.take(30_000, 3);
        assert!(behind.take(1_000, 1) < first, "without contact, the wall clocks decide");
        behind.observe(ahead.highest());
        let second = behind.take(1_001, 1);
        let after_step_back = behind.take(0, 1);
        assert!(first < second && second < after_step_back);
        assert_eq!(behind.take(40_000, 1), Stamp(Stamp::at(40_000).0 + 1));
    }

    #[test]
    fn values_of_one_millisecond_have_different_stamps() {
        let (one, other) = (StampClock::default(), StampClock::default());
        let first = one.take_for_value(1_000, 1, 7);
        assert_ne!(first, other.take_for_value(1_000, 1, 0));
        assert!(first < one.take(1_000, 1) && first < one.take_for_value(1_000, 1, 7));
    }
}
