//! What a node does at each share of its memory.
//!
//! | Share | Rule |
//! | --- | --- |
//! | 45% | history may take less and less: 45% of the memory at first, and 3% at a share of 70%; it keeps what it had, up to 12% |
//! | 50% | slow clients may hold as much as is free below 80% |
//! | 55% | gRPC connections are read slowly |
//! | 70% | a new page needs the place of one that has left |
//! | 80% | pages add nothing |
//! | 88% | the peers add no presences, until the share is below 85% |
//! | 95% | backends add nothing |
//!
//! The share is measured, and what a client holds is an estimate: clients share their messages. So
//! the share alone decides how long a client may stall.

use std::cmp::Reverse;
use std::time::Duration;

use waxwing_runtime::memory::Pressure;

const HISTORY_PERCENT: u64 = 45;
const HISTORY_PERCENT_MIN: u64 = 3;
/// Other clients' memory takes nothing from a history of this size.
const HISTORY_PERCENT_KEPT: u64 = 12;
const TIGHT_PERCENT: u64 = 50;
const CROWDED_PERCENT: u64 = 70;
const SLOW_PERCENT: u64 = 55;
const HIGH_PERCENT: u64 = 80;
const FULL_PERCENT: u64 = 95;
/// Lower than `FULL_PERCENT`, because the peers learn it late.
const FULL_FOR_PEERS_PERCENT: u64 = 88;
const FREE_FOR_PEERS_PERCENT: u64 = 85;
/// Clients that keep up hold a little at any moment.
const HELD_PERCENT_MIN: u64 = 2;
/// How long a client may stall at `TIGHT_PERCENT`. The time falls to 0 at `HIGH_PERCENT`.
const PATIENCE: Duration = Duration::from_secs(2);
/// The least patience while the memory does not grow. A far client needs it for a round trip.
const PATIENCE_MIN: Duration = Duration::from_millis(500);
/// A page needs up to this much while it connects.
const PAGE_BYTES: u64 = 64 << 10;
/// The node measures often enough for memory that grows this fast.
const GROWTH_BYTES_PER_MS: u64 = 2 << 20;

/// A measurement, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    pub(super) used: u64,
    pub(super) limit: u64,
    /// `used` of the measurement before.
    pub(super) before: u64,
}

/// Bytes that wait for a slow client.
pub(super) struct Backlog<T> {
    pub(super) bytes: usize,
    /// Time without progress.
    pub(super) waited: Duration,
    pub(super) client: T,
}

impl Budget {
    const fn free_below(self, percent: u64) -> u64 {
        (self.limit / 100 * percent).saturating_sub(self.used)
    }

    pub(super) const fn is_tight(self) -> bool {
        self.free_below(TIGHT_PERCENT) == 0
    }

    pub(super) const fn pressure(self) -> Pressure {
        match (self.free_below(HIGH_PERCENT), self.free_below(FULL_PERCENT)) {
            (_, 0) => Pressure::Full,
            (0, _) => Pressure::High,
            _ if self.free_below(SLOW_PERCENT) == 0 => Pressure::Medium,
            _ => Pressure::Low,
        }
    }

    /// Whether the peers must add no presences. `was_full` is the last result.
    pub(super) const fn is_full_for_peers(self, was_full: bool) -> bool {
        self.free_below(if was_full { FREE_FOR_PEERS_PERCENT } else { FULL_FOR_PEERS_PERCENT }) == 0
    }

    /// Number of further pages. `None` if the last number of connections is the limit, because the
    /// allocator keeps the memory of pages that have left.
    pub(super) fn room_for_pages(self) -> Option<usize> {
        usize::try_from(self.free_below(CROWDED_PERCENT) / PAGE_BYTES).ok().filter(|it| *it > 0)
    }

    /// The memory that history may use. It depends on the share in use, because the allocator
    /// returns freed memory late.
    pub(super) fn room_for_history(self) -> u64 {
        let (percent, range) = (self.limit / 100, CROWDED_PERCENT - HISTORY_PERCENT);
        let free = self.free_below(CROWDED_PERCENT).min(percent * range);
        percent * HISTORY_PERCENT_MIN + free / range * (HISTORY_PERCENT - HISTORY_PERCENT_MIN)
    }

    /// What history may keep although `room_for_history` is less. `kept` is the last result, and
    /// `used` returns the memory of history. So history does not grow while memory is short.
    pub(super) fn kept_history(self, kept: Option<u64>, used: impl FnOnce() -> u64) -> Option<u64> {
        let most = self.limit / 100 * HISTORY_PERCENT_KEPT;
        (self.room_for_history() < most).then(|| kept.unwrap_or_else(|| used().min(most)))
    }

    /// Time until the next measurement.
    pub(super) fn pause(self) -> Duration {
        let free = self.free_below(HIGH_PERCENT).max(self.limit / 20);
        Duration::from_millis((free / GROWTH_BYTES_PER_MS).clamp(5, 5_000))
    }

    /// Selects the clients to close: first those that have held the most for the longest time.
    pub(super) fn evicted<T>(self, mut backlogs: Vec<Backlog<T>>) -> Vec<T> {
        let (free, percent) = (self.free_below(HIGH_PERCENT), self.limit / 100);
        let range = percent * (HIGH_PERCENT - TIGHT_PERCENT);
        let patience = PATIENCE.mul_f64(free as f64 / range.max(1) as f64);
        let grows = self.used > self.before + percent / 10;
        let patience = if grows { patience } else { patience.max(PATIENCE_MIN) };
        backlogs.retain(|it| it.waited > patience);
        backlogs.sort_unstable_by_key(|it| Reverse(it.bytes as u128 * it.waited.as_micros()));
        let mut held: u64 = backlogs.iter().map(|it| it.bytes as u64).sum();
        let excess = backlogs.into_iter().take_while(|backlog| {
            let is_too_much = held > free.max(percent * HELD_PERCENT_MIN);
            held -= backlog.bytes as u64;
            is_too_much
        });
        excess.map(|backlog| backlog.client).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn history_gives_way_before_pages_are_refused() {
        let room = |used| Budget { used, limit: 10_000, before: used }.room_for_history();
        assert_eq!([0, 4_500, 6_000, 7_000, 9_000].map(room), [4_500, 4_500, 1_980, 300, 300]);
    }

    #[test]
    fn full_node_keeps_history_without_growth() {
        let mut kept = None;
        for (used, history, expected) in [
            (6_000, 500, None),
            (9_000, 700, Some(700)),
            (9_000, 650, Some(700)),
            (4_000, 2_000, None),
            (7_000, 2_000, Some(1_200)),
        ] {
            kept = Budget { used, limit: 10_000, before: used }.kept_history(kept, || history);
            assert_eq!(kept, expected, "{used} {history}");
        }
    }

    #[test]
    fn fuller_node_evicts_more_and_sooner() {
        let clients =
            [("reads", 900, 300), ("old", 100, 9_000), ("new", 150, 900), ("small", 9, 5_000)];
        for (used, expected, pressure) in [
            (500, &[][..], Pressure::Low),
            (640, &[], Pressure::Medium),
            (700, &["old", "new"], Pressure::Medium),
            (800, &["old", "new"], Pressure::High),
            (1_200, &["old", "new"], Pressure::Full),
        ] {
            let backlogs = clients.map(|(client, bytes, ms)| Backlog {
                bytes,
                waited: Duration::from_millis(ms),
                client,
            });
            let budget = Budget { used, limit: 1_000, before: used };
            assert_eq!(budget.evicted(backlogs.into()), expected, "{used}");
            assert_eq!(budget.pressure(), pressure, "{used}");
        }
    }
}
