//! Members that failed as keepers, and are avoided for some time.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::{Replica, Time};

use super::PART_MAX;

/// A smaller part overloads no path, so its failure does not speak against the member.
const LOAD_BYTES: usize = 16 << 10;
/// How long a member that has failed with a large part is the last choice.
const AVOIDED_FOR: Duration = Duration::from_secs(10);
/// The time doubles with each failure, because the copy itself may overload a narrow path.
const AVOIDED_MAX: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct KeeperFailures {
    /// Members that fail, since when.
    failing: BTreeMap<Replica, Time>,
    /// Members that have failed for too long, each with the end and the length of its time.
    avoided: BTreeMap<Replica, (Time, Duration)>,
    /// Size of the last part.
    load: usize,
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
            Some((until, time)) if now < *until => *time,
            _ if self.load < LOAD_BYTES => PART_MAX,
            last => {
                last.map_or(AVOIDED_FOR, |(_, time)| (*time * 2).clamp(AVOIDED_FOR, AVOIDED_MAX))
            }
        };
        self.avoided.insert(keeper, (now + time, time));
    }

    pub(super) fn set_load(&mut self, bytes: usize) {
        self.load = bytes;
    }

    /// A member that is down has not failed because of the copy. It is a good one when it returns.
    pub(super) fn forget(&mut self, is_down: impl Fn(&Replica) -> bool) {
        self.avoided.retain(|member, _| !is_down(member));
        self.failing.retain(|member, _| !is_down(member));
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
        failures.set_load(1 << 20);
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
        failures.forget(|member| *member == d);
        assert_eq!(choose(&failures, 5_000), "d", "it was down, and has returned");
        failures.set_load(100);
        failures.avoid(b.clone(), at(20_000));
        assert_eq!([21_000, 22_000].map(|ms| choose(&failures, ms)), ["c", "b"], "a small part");
    }
}
