//! The hosts that keep querying a node without a majority. Such a host has probably found no other
//! Sentinel, so the node answers it.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use waxwing_base::types::Time;

/// A host receives answers after it has queried for this time, in this many rounds.
const ANSWER_AFTER: Duration = Duration::from_secs(20);
const ROUNDS_MIN: u8 = 3;
/// Queries within this time belong to one round, because an application has several connections.
const ROUND: Duration = Duration::from_secs(2);
/// A host starts again after this pause. ioredis waits 10 s for each silent Sentinel.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// Further hosts receive no answers until others have stopped querying.
const HOSTS_MAX: usize = 16_384;

#[derive(Debug, Default)]
pub(super) struct ReturningHosts(HashMap<IpAddr, Queries>);

#[derive(Debug)]
struct Queries {
    first: Time,
    last_round: Time,
    rounds: u8,
}

impl ReturningHosts {
    /// Records a query, and returns whether the node answers it.
    pub(super) fn admit(&mut self, host: IpAddr, now: Time) -> bool {
        if self.0.len() >= HOSTS_MAX && !self.0.contains_key(&host) {
            return false;
        }
        let queries =
            self.0.entry(host).or_insert(Queries { first: now, last_round: now, rounds: 1 });
        if now.since(queries.last_round) >= ROUND {
            (queries.last_round, queries.rounds) = (now, queries.rounds.saturating_add(1));
        }
        queries.rounds >= ROUNDS_MIN && now.since(queries.first) >= ANSWER_AFTER
    }

    /// Forgets the hosts that have stopped querying.
    pub(super) fn expire(&mut self, now: Time) {
        self.0.retain(|_, queries| now.since(queries.last_round) < PAUSE_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_persistent_host_is_answered() {
        for (seconds, expected) in [
            (&[0, 5, 10, 19][..], false),
            (&[0, 5, 10, 20], true),
            (&[0, 21, 42], true),
            (&[0, 0, 1, 25, 25], false),
            (&[0, 5, 10, 20, 55], false),
        ] {
            let mut hosts = ReturningHosts::default();
            let mut query = |host: u8, second: u64| {
                let now = Time::from_millis(second * 1_000);
                hosts.expire(now);
                hosts.admit([10, 0, 0, host].into(), now)
            };
            let answers: Vec<_> = seconds.iter().map(|second| query(1, *second)).collect();
            assert_eq!(answers.last(), Some(&expected), "{seconds:?}");
            assert!(!query(2, seconds[seconds.len() - 1]));
        }
    }
}
