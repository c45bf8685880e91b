//! The wall clock of messages, stamps and idempotency keys. Nodes compare these times, so one node
//! with a wrong clock would forget keys and reorder messages on all of them.
//!
//! Invariant: this clock ignores a jump of the host's clock until a peer confirms it, or until it
//! has lasted.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_membership::SKEW_MAX_MS;
use waxwing_runtime::log;

use crate::HistoryService;
use crate::storing::codec::Moment;

/// A node trusts its clock after this time.
pub(crate) const DOUBT_TIME: Duration = Duration::from_hours(1);
/// `DOUBT_TIME` for a node that has met no peer. Its earlier time is often the wrong one, as after a
/// boot.
const LONE_DOUBT_TIME: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct WallClock {
    /// The trusted time at `Time::ZERO`, in milliseconds since 1970.
    epoch_ms: AtomicU64,
    jump: Mutex<Option<Jump>>,
}

/// A jump that this node does not trust yet.
#[derive(Debug, Clone, Copy)]
struct Jump {
    noticed: Time,
    /// `MembershipHandle::clock_confirmations` at that time.
    confirmations: u64,
}

impl Jump {
    fn is_trusted(self, now: Time, confirmations: u64) -> bool {
        let lasting = if self.confirmations > 0 { DOUBT_TIME } else { LONE_DOUBT_TIME };
        confirmations > self.confirmations || now.since(self.noticed) >= lasting
    }
}

impl WallClock {
    pub(crate) fn new(host: Moment) -> Self {
        Self { epoch_ms: host.unix_ms_of(Time::ZERO).into(), jump: Mutex::default() }
    }

    #[inline]
    fn trusted(&self, host: Moment) -> Moment {
        let expected = self.epoch_ms.load(Ordering::Relaxed) + host.now.as_millis();
        let has_jumped = host.unix_ms.abs_diff(expected) > SKEW_MAX_MS;
        Moment { unix_ms: if has_jumped { expected } else { host.unix_ms }, ..host }
    }

    /// Follows the drift of the host's clock, and a jump that is trusted. Call this once a second.
    fn follow(&self, host: Moment, confirmations: u64) {
        let mut jump = self.jump.lock();
        if self.trusted(host).unix_ms != host.unix_ms {
            let jump = jump.get_or_insert_with(|| {
                log::warn!("the host's clock has jumped; history follows it once it is trusted");
                Jump { noticed: host.now, confirmations }
            });
            if !jump.is_trusted(host.now, confirmations) {
                return;
            }
        }
        *jump = None;
        self.epoch_ms.store(host.unix_ms_of(Time::ZERO), Ordering::Relaxed);
    }
}

impl HistoryService {
    /// The time for messages, in milliseconds since 1970.
    pub fn now_ms(&self) -> u64 {
        self.moment().unix_ms
    }

    /// Like `now_ms`, for a caller that has just read the monotonic clock.
    #[inline]
    pub fn ms_at(&self, now: Time) -> u64 {
        self.wall_clock.trusted(Moment { now, unix_ms: self.clock.unix_ms() }).unix_ms
    }

    pub(crate) fn moment(&self) -> Moment {
        self.wall_clock.trusted(Moment::of(self.clock))
    }

    pub(crate) fn follow_host_clock(&self) {
        self.wall_clock.follow(Moment::of(self.clock), self.membership.clock_confirmations());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 86_400_000;

    #[test]
    fn jump_needs_a_peer_or_time() {
        // The confirmations before the jump, and so many seconds after it.
        for (before, after, seconds, is_trusted) in [
            (5, 5, 3_599, false),
            (5, 5, 3_600, true),
            (5, 6, 1, true),
            (0, 0, 9, false),
            (0, 0, 10, true),
            (0, 1, 1, true),
        ] {
            let host = |seconds: u64, days: u64| Moment {
                now: Time::from_millis(seconds * 1_000),
                unix_ms: days * DAY_MS + seconds * 1_000,
            };
            for days in [9, 11] {
                let clock = WallClock::new(host(0, 10));
                clock.follow(host(0, days), before);
                clock.follow(host(seconds, days), after);
                let expected = host(seconds, if is_trusted { days } else { 10 }).unix_ms;
                assert_eq!(
                    clock.trusted(host(seconds, days)).unix_ms,
                    expected,
                    "{before} {after} {seconds}"
                );
            }
        }
    }
}
