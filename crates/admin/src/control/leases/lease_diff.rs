//! Decides which events a watcher of leases receives.
//!
//! There is no queue of changes, only a set of names to check. So a slow watcher needs at most one
//! entry for each lease that exists or that it still knows.

use std::collections::{BTreeMap, BTreeSet};

type Name = Box<str>;

#[derive(Debug, Default)]
pub(super) struct LeaseDiff {
    /// The leases that the watcher knows, each with the fingerprint of its last event.
    sent: BTreeMap<Name, u64>,
    /// The leases that existed at the start and have not been checked yet.
    first: BTreeSet<Name>,
    current: bool,
    pending: BTreeSet<Name>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum DiffStep {
    /// Look up this lease and pass it to `update`.
    Check(Name),
    /// Tell the watcher that it has received all leases that existed at the start.
    Current,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum LeaseUpdate<T> {
    Held(T),
    Free,
}

impl LeaseDiff {
    /// Checks all leases, because changes may have been missed. `existing` are the present ones.
    pub(super) fn check_all(&mut self, existing: impl IntoIterator<Item = Name>) {
        let waiting = if self.current { &mut self.pending } else { &mut self.first };
        waiting.extend(existing);
        waiting.extend(self.sent.keys().cloned());
    }

    /// Checks leases that have changed.
    pub(super) fn check(&mut self, changed: impl IntoIterator<Item = Name>) {
        self.pending.extend(changed);
    }

    pub(super) fn next(&mut self) -> Option<DiffStep> {
        if let Some(name) = self.first.pop_first() {
            return Some(DiffStep::Check(name));
        }
        if !self.current {
            self.current = true;
            return Some(DiffStep::Current);
        }
        self.pending.pop_first().map(DiffStep::Check)
    }

    /// Returns the event for a lease, if the watcher needs one. `now` is the lease with its
    /// fingerprint, or `None` if the lease is free.
    pub(super) fn update<T>(
        &mut self,
        name: Name,
        now: Option<(u64, T)>,
    ) -> Option<LeaseUpdate<T>> {
        match now {
            Some((fingerprint, lease)) => {
                let before = self.sent.insert(name, fingerprint);
                (before != Some(fingerprint)).then_some(LeaseUpdate::Held(lease))
            }
            None => self.sent.remove(&name).map(|_| LeaseUpdate::Free),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::{DiffStep, LeaseDiff, LeaseUpdate};

    fn name(n: u8) -> Box<str> {
        format!("{n:03}").into()
    }

    proptest! {
        /// Leases change at random, some changes are missed, and the watcher takes an event now and
        /// then.
        #[test]
        fn watcher_learns_all_changes(
            steps in prop::collection::vec(any::<(u8, u8, bool)>(), 0..300),
        ) {
            let mut leases: BTreeMap<Box<str>, u64> = BTreeMap::new();
            let mut seen: BTreeMap<Box<str>, u64> = BTreeMap::new();
            let mut diff = LeaseDiff::default();
            let mut currents = 0;
            let mut take = |diff: &mut LeaseDiff, leases: &BTreeMap<Box<str>, u64>| {
                let Some(step) = diff.next() else { return Ok(false) };
                match step {
                    DiffStep::Current => currents += 1,
                    DiffStep::Check(name) => {
                        let now = leases.get(&name).map(|version| (*version, *version));
                        match diff.update(name.clone(), now) {
                            None => {}
                            Some(LeaseUpdate::Held(version)) => {
                                let before = seen.insert(name, version);
                                prop_assert_ne!(before, Some(version), "no change");
                            }
                            Some(LeaseUpdate::Free) => prop_assert!(seen.remove(&name).is_some()),
                        }
                    }
                }
                if currents == 1 && !diff.current {
                    prop_assert!(false, "current came too early");
                }
                Ok(true)
            };
            diff.check_all([]);
            for (lease, action, sent) in steps {
                let lease = name(lease % 16);
                match action % 8 {
                    0 => { leases.remove(&lease); }
                    1..4 => { leases.insert(lease.clone(), u64::from(action)); }
                    _ => { take(&mut diff, &leases)?; }
                }
                if sent {
                    diff.check([lease]);
                } else {
                    diff.check_all(leases.keys().cloned());
                }
            }
            while take(&mut diff, &leases)? {}
            prop_assert_eq!(currents, 1);
            prop_assert_eq!(seen, leases);
        }
    }

    #[test]
    fn existing_leases_precede_current_and_changes() {
        let mut diff = LeaseDiff::default();
        diff.check_all([name(1), name(2)]);
        diff.check([name(0)]);
        let steps: Vec<_> = std::iter::from_fn(|| diff.next()).collect();
        let check = |n| DiffStep::Check(name(n));
        assert_eq!(steps, [check(1), check(2), DiffStep::Current, check(0)]);
    }
}
