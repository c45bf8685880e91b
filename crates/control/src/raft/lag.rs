//! Finds the members whose log lags behind the leader's.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::Time;

use super::types::RaftId;

/// Longer than a new connection and an append take at any supported distance.
const LAGS_AFTER: Duration = Duration::from_secs(10);

/// For each member that lacks entries: the leader's last index at some time, and that time.
#[derive(Debug, Default)]
pub(super) struct Lag(BTreeMap<RaftId, (u64, Time)>);

impl Lag {
    /// Takes the last index of the leader and of each live member.
    pub(super) fn note(
        &mut self,
        last: u64,
        members: impl Iterator<Item = (RaftId, u64)>,
        now: Time,
    ) {
        let awaited = |(id, has): (RaftId, u64)| {
            let earlier = self.0.get(&id).copied().filter(|(index, _)| has < *index);
            (has < last).then(|| (id, earlier.unwrap_or((last, now))))
        };
        self.0 = members.filter_map(awaited).collect();
    }

    pub(super) fn lagging(&self, now: Time) -> impl Iterator<Item = RaftId> {
        self.0.iter().filter(move |(_, (_, at))| now.since(*at) >= LAGS_AFTER).map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_lags_while_it_lacks_old_entries() {
        let mut lag = Lag::default();
        // Member 1 always lacks the newest entry. Member 2 stops, and then catches up.
        for (second, last, of_two, wanted) in
            [(0, 10, 5, &[][..]), (9, 20, 6, &[]), (10, 30, 9, &[2]), (11, 40, 40, &[])]
        {
            let now = Time::ZERO + Duration::from_secs(second);
            lag.note(last, [(1, last - 1), (2, of_two)].into_iter(), now);
            assert_eq!(lag.lagging(now).collect::<Vec<_>>(), wanted, "at {second} s");
        }
    }
}
