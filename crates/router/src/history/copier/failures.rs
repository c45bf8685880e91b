//! Members that failed as keepers, and are avoided for some time.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::{Replica, Time};

use super::PART_MAX;

/// How long a member that did not answer is the last choice.
const AVOIDED_FOR: Duration = Duration::from_secs(10);
/// The time doubles with each failure, because the copy itself may overload a narrow path.
const AVOIDED_MAX: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct KeeperFailures {
    /// Members that fail, since when.
    failing: BTreeMap<Replica, Time>,
    /// Members that have failed for too long, each with the end and the length of its time.
    avoided: BTreeMap<Replica, (Time, Duration)>,
}

impl KeeperFailures {
    /// Chooses the first good candidate.
    pub(super) fn choose(
        &self,
        candidates: impl Iterator<Item = Replica>,
        now: Time,
    ) -> Option<Replica> {
        let candidates: Vec<Replica> = candidates.collect();
        candidates.iter().find(|it| self.is_good(it, now)).or(candidates.first()).cloned()
    }

    pub(super) fn is_good(&self, member: &Replica, now: Time) -> bool {
        self.avoided.get(member).is_none_or(|(until, _)| now >= *until)
    }

    /// A call that began at this time has failed.
    pub(super) fn note(&mut self, keeper: Replica, began: Time, now: Time) {
        let since = *self.failing.entry(keeper.clone()).or_insert(began);
        if now - since >= PART_MAX {
            self.failing.remove(&keeper);
            self.avoid(keeper, now);
        }
    }

    pub(super) fn avoid(&mut self, keeper: Replica, now: Time) {
        self.avoided.retain(|_, (until, _)| now < *until + AVOIDED_MAX);
        let time = match self.avoided.get(&keeper) {
            None => AVOIDED_FOR,
            Some((until, time)) if now < *until => *time,
            Some((_, time)) => AVOIDED_MAX.min(*time * 2),
        };
        self.avoided.insert(keeper, (now + time, time));
    }

    /// A call has succeeded.
    pub(super) fn end(&mut self, keeper: &Replica) {
        self.failing.remove(keeper);
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Incarnation, NodeName, Replica, Time};

    use super::KeeperFailures;

    #[test]
    fn next_member_replaces_a_silent_keeper() {
        let [b, c, d] = ["b", "c", "d"].map(|name| Replica {
            name: NodeName::parse(name).unwrap(),
            incarnation: Incarnation(1),
        });
        let at = Time::from_millis;
        let choose = |failures: &KeeperFailures, ms| {
            let candidates = [&b, &c, &d].into_iter().cloned();
            failures.choose(candidates, at(ms)).unwrap().name.to_string()
        };
        let mut failures = KeeperFailures::default();
        failures.note(b.clone(), at(0), at(100));
        assert_eq!(choose(&failures, 100), "b", "a short interruption changes nothing");
        failures.end(&b);
        failures.note(b.clone(), at(1_000), at(2_500));
        assert_eq!(choose(&failures, 2_500), "b");
        failures.note(b.clone(), at(2_600), at(3_000));
        assert_eq!(choose(&failures, 3_000), "c");
        assert_eq!(choose(&failures, 13_000), "b");
        failures.note(c.clone(), at(3_000), at(5_000));
        failures.note(d.clone(), at(3_000), at(5_000));
        assert_eq!(choose(&failures, 5_000), "b", "no other member is better");
    }
}
