//! Decides which side of a long partition counts as the cluster.
//!
//! The sides forget each other, and refuse each other's incarnations when they meet again. A node
//! then counts as forgotten by the cluster only if the other side had more than half of the
//! members, or half of them with the first name. A node that was paused has noticed no partition,
//! and counts as forgotten at any refusal.
//!
//! Invariant: after a partition, the nodes of at least one side do not count as forgotten.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::{NodeName, Time};

use super::member::{MemberState, Members};

/// For how long a member that is live again may still refuse this node.
const RETURN_MAX: Duration = Duration::from_secs(10);
/// Limit for absent members. Above the limit, the one that was in the view longest ago is dropped.
const ABSENT_MAX: usize = 1_024;

#[derive(Debug, Default)]
pub(super) struct Partitions {
    absent: BTreeMap<NodeName, Absence>,
}

/// A member that is down, forgotten, or has just returned.
#[derive(Debug)]
struct Absence {
    since: Time,
    /// When the member was last down in the view.
    last_down: Time,
    returned: Option<Time>,
    /// Whether this node was on the larger side. `None` while the absence is short.
    is_outnumbered: Option<bool>,
}

impl Partitions {
    /// Call this with each view. The sides are counted halfway to `forget_after`: all nodes of the
    /// other side are down by then, and none is forgotten.
    pub(super) fn note(&mut self, members: &Members, forget_after: Duration, now: Time) {
        for member in members.iter() {
            if member.state != MemberState::Down {
                if let Some(absence) = self.absent.get_mut(&member.name) {
                    absence.returned.get_or_insert(now);
                }
                continue;
            }
            let new =
                || Absence { since: now, last_down: now, returned: None, is_outnumbered: None };
            let absence = self.absent.entry(member.name.clone()).or_insert_with(new);
            if absence.returned.is_some() {
                *absence = Absence { is_outnumbered: absence.is_outnumbered, ..new() };
            }
            let is_due = |at: Time| at.since(absence.since) >= forget_after / 2;
            if is_due(now) && !is_due(absence.last_down) {
                absence.is_outnumbered = Some(is_larger_side(members));
            }
            absence.last_down = now;
        }
        self.absent.retain(|_, it| it.returned.is_none_or(|at| now.since(at) < RETURN_MAX));
        if self.absent.len() > ABSENT_MAX {
            let oldest = self.absent.values().map(|it| it.last_down).min();
            self.absent.retain(|_, it| Some(it.last_down) != oldest);
        }
    }

    /// Whether this node was on the larger side while the member was absent. `None` if the member
    /// was not absent for long.
    pub(super) fn has_outnumbered(&self, name: &NodeName) -> Option<bool> {
        self.absent.get(name)?.is_outnumbered
    }
}

fn is_larger_side(members: &Members) -> bool {
    let is_down = || members.iter().map(|member| member.state == MemberState::Down);
    let (down, all) = (is_down().filter(|is_down| *is_down).count(), is_down().count());
    2 * down < all || (2 * down == all && is_down().next() == Some(false))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::{Incarnation, NodeName, Replica, Time};

    use super::Partitions;
    use crate::member::{MemberState, Members};
    use crate::record::{FailedPaths, NodeRecord};
    use crate::view::LocalNode;
    use crate::{Addresses, Load};

    const FORGET_AFTER: Duration = Duration::from_secs(60);

    fn name(letter: char) -> NodeName {
        NodeName::parse(&letter.to_ascii_lowercase().to_string()).unwrap()
    }

    /// Each letter is a member. Those in upper case are down.
    fn members(letters: &str) -> Members {
        let member = |letter: char| {
            let state = if letter.is_uppercase() { MemberState::Down } else { MemberState::Ready };
            let record = NodeRecord {
                addresses: Addresses::default(),
                version: String::new(),
                state,
                load: Load::default(),
                control: None,
                rules: None,
                apps: None,
                traits: Default::default(),
                is_settled: false,
                history_digest: None,
                is_full: false,
                sentinel_names: String::new(),
                failed_paths: FailedPaths::of([]),
                zone: String::new(),
            };
            let node = LocalNode {
                replica: Replica { name: name(letter), incarnation: Incarnation(1) },
                address: ([127, 0, 0, 1], 1).into(),
                record,
                since: Time::ZERO,
            };
            (name(letter), node.member())
        };
        Members { by_name: letters.chars().map(member).collect() }
    }

    #[test]
    fn only_larger_side_of_long_partition_outnumbers() {
        // Each view lasts 20 seconds. The last member of the first view then refuses this node.
        let cases: [(&[&str], Option<bool>); 8] = [
            (&["abC", "abC", "abC", "ab"], Some(true)),
            (&["aBC", "aBC", "aBC", "aC", "a"], Some(false)),
            (&["aB", "aB", "a"], Some(true)),
            (&["bA", "bA", "b"], Some(false)),
            (&["abC", "ab"], None),
            (&["abc", "abc"], None),
            (&["abC", "abC", "ab", "abc"], None),
            (&["abC", "abc", "abC", "ab"], None),
        ];
        for (views, expected) in cases {
            let mut partitions = Partitions::default();
            for second in 0..20 * views.len() {
                let now = Time::from_millis(second as u64 * 1_000);
                partitions.note(&members(views[second / 20]), FORGET_AFTER, now);
            }
            let other = name(views[0].chars().last().unwrap());
            assert_eq!(partitions.has_outnumbered(&other), expected, "{views:?}");
        }
    }
}
