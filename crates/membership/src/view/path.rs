//! The network path to one member, as its links show it: how long it is, and whether it works.
//!
//! Invariant: a member that has died is down by its silence before it counts as slow or
//! unreachable.

use std::collections::VecDeque;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Time;

use crate::LinkEvidence;

/// The distance is the shortest of this many round trips, so that queues don't add to it.
const SAMPLES: usize = 8;
/// A longer round trip raises the time limits no further.
const DISTANCE_MAX: Duration = Duration::from_millis(500);
/// An exchange takes this many round trips if TCP has to send a packet a third time.
pub(crate) const MARGIN_ROUND_TRIPS: u32 = 4;
/// A pong that takes longer is late.
const PONG_MAX: Duration = Duration::from_secs(1);
/// Links ping every second, and a pong waits up to a second for the next write.
const PONG_OVERDUE: Duration = Duration::from_millis(2_250);
/// A member is slow if its pongs were overdue for this long.
const SLOW_AFTER: Duration = Duration::from_secs(3);
/// The other members learn of a failed path before any of them chooses a relay for it.
const ANNOUNCE_AFTER: Duration = Duration::from_millis(400);
const RELAY_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
pub(super) struct Path {
    round_trips: VecDeque<Duration>,
    /// The last pong that was not late, on the accepted link and on the dialed one.
    pongs: Option<[Time; 2]>,
    /// Rises while pongs are overdue, and falls four times more slowly. So a path that works only
    /// for moments is slow, too.
    lateness: Duration,
    /// Since when the dialed link is up.
    linked_since: Option<Time>,
    /// Since when the member has not answered at its own address.
    no_direct_since: Option<Time>,
    /// Since when it has not answered through a relay either.
    unanswered_since: Option<Time>,
    /// Stays set until the member answers, so that single datagrams don't bring it back.
    pub(super) is_unreachable: bool,
    /// The member reports that it can connect to no other one.
    pub(super) reaches_none: bool,
}

impl Path {
    pub(super) fn evidence(&mut self, evidence: LinkEvidence, now: Time) {
        let pongs = self.pongs.get_or_insert([now; 2]);
        match evidence {
            LinkEvidence::Pong { round_trip, is_dialed } => {
                if round_trip <= PONG_MAX {
                    pongs[usize::from(is_dialed)] = now;
                    self.round_trips.truncate(SAMPLES - 1);
                    self.round_trips.push_front(round_trip);
                }
            }
            LinkEvidence::Up => {
                (self.unanswered_since, self.is_unreachable) = (None, false);
                self.linked_since = Some(now);
            }
            LinkEvidence::Answered { is_direct } => {
                (self.unanswered_since, self.is_unreachable) = (None, false);
                self.no_direct_since.take_if(|_| is_direct);
            }
            LinkEvidence::Ended | LinkEvidence::Unanswered => {
                self.linked_since = None;
                self.no_direct_since.get_or_insert(now);
                self.unanswered_since.get_or_insert(now);
            }
            LinkEvidence::Refused | LinkEvidence::OtherIncarnation(_) => {}
        }
    }

    /// Restarts the timers while the member is down.
    pub(super) fn tick(&mut self, is_down: bool, passed: Duration, now: Time) {
        if is_down {
            self.pongs = self.pongs.map(|_| [now; 2]);
            self.unanswered_since = self.unanswered_since.map(|_| now);
            self.lateness = Duration::ZERO;
        } else if self.is_overdue(now) {
            self.lateness = (self.lateness + passed).min(SLOW_AFTER * 2);
        } else {
            self.lateness = self.lateness.saturating_sub(passed / 4);
        }
    }

    pub(super) fn distance(&self) -> Duration {
        self.round_trips.iter().min().map_or(Duration::ZERO, |it| DISTANCE_MAX.min(*it))
    }

    /// Extra time for the distance, added to a time limit.
    pub(super) fn margin(&self) -> Duration {
        self.distance() * MARGIN_ROUND_TRIPS
    }

    fn is_overdue(&self, now: Time) -> bool {
        self.pongs.is_some_and(|[a, b]| now.since(a.min(b)) > PONG_OVERDUE + self.margin())
    }

    pub(super) fn is_slow(&self, now: Time) -> bool {
        self.lateness >= SLOW_AFTER
            && self.is_overdue(now)
            && !injected_bugs::is(InjectedBug::WaitsForSlowPeer)
    }

    pub(super) fn linked_for(&self, now: Time) -> Option<Duration> {
        self.linked_since.map(|since| now.since(since))
    }

    pub(super) const fn is_direct(&self) -> bool {
        self.no_direct_since.is_none()
    }

    /// Whether this node's record lists the member.
    pub(super) fn has_failed(&self, now: Time) -> bool {
        self.no_direct_since.is_some_and(|since| now.since(since) >= ANNOUNCE_AFTER)
    }

    pub(super) fn needs_relay(&self, now: Time) -> bool {
        self.no_direct_since.is_some_and(|since| now.since(since) >= RELAY_AFTER)
    }

    pub(super) fn is_unanswered_for(&self, time: Duration, now: Time) -> bool {
        self.unanswered_since.is_some_and(|since| now.since(since) >= time + self.margin())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the path after one pong a second with these round trips, and in which seconds it was
    /// slow.
    fn play(round_trips_ms: &[u64]) -> (Path, Vec<u64>) {
        let (mut path, mut slow) = (Path::default(), Vec::new());
        for (second, ms) in (0..).zip(round_trips_ms) {
            let (now, round_trip) = (Time::from_millis(second * 1_000), Duration::from_millis(*ms));
            for is_dialed in [false, true] {
                path.evidence(LinkEvidence::Pong { round_trip, is_dialed }, now);
            }
            path.tick(false, Duration::from_secs(1), now);
            slow.extend(path.is_slow(now).then_some(second));
        }
        (path, slow)
    }

    #[test]
    fn distance_ignores_queues_and_follows_changes() {
        for (round_trips, wanted) in [
            (&[80, 400, 900][..], 80),
            (&[1, 250, 250, 250, 250], 250),
            (&[900], 500),
            (&[5_000], 0),
        ] {
            assert_eq!(play(round_trips).0.distance().as_millis(), wanted, "{round_trips:?}");
        }
    }

    #[test]
    fn only_lasting_delays_make_a_member_slow() {
        const LATE: u64 = 1_500;
        for (round_trips, wanted) in [
            (&[300; 8][..], &[][..]),
            (&[1, LATE, LATE, LATE, LATE, 1], &[]),
            (&[1, LATE, LATE, LATE, LATE, LATE, LATE, 1], &[5, 6]),
            (&[1, LATE, LATE, LATE, LATE, 1, LATE, LATE, LATE, LATE], &[9]),
        ] {
            assert_eq!(play(round_trips).1, wanted, "{round_trips:?}");
        }
    }
}
