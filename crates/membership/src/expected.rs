//! Members that the seeds named when this node started, and that it has not seen yet.
//!
//! Gossip delivers one member after another. Without this list, a new node could confirm a
//! subscription that other members do not know yet.

use std::collections::BTreeSet;
use std::time::Duration;

use waxwing_base::types::{NodeName, Time};

use super::member::Members;

/// Members that the seeds named are expected for this long.
const EXPECTED_FOR: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct ExpectedMembers {
    names: BTreeSet<NodeName>,
    until: Time,
}

impl ExpectedMembers {
    pub(super) fn new(names: impl IntoIterator<Item = NodeName>, now: Time) -> Self {
        Self { names: names.into_iter().collect(), until: now + EXPECTED_FOR }
    }

    /// Whether no expected member is missing. A member that was seen once is not expected again.
    pub(super) fn are_seen(&mut self, members: &Members, now: Time) -> bool {
        if now >= self.until {
            self.names.clear();
        }
        self.names.retain(|name| members.get(name).is_none());
        self.names.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Incarnation;

    use super::*;
    use crate::{Addresses, Load, Member, MemberState};

    fn members(names: &[&str]) -> Members {
        let member = |name: &&str| {
            let name = NodeName::parse(name).unwrap();
            let member = Member {
                name: name.clone(),
                incarnation: Incarnation(1),
                addresses: Addresses::default(),
                version: String::new(),
                state: MemberState::Ready,
                load: Load::default(),
                control: None,
                rules: None,
                apps: None,
                traits: Default::default(),
                me: false,
                since: Time::ZERO,
                problem: None,
                network: Default::default(),
            };
            (name, member)
        };
        Members { by_name: names.iter().map(member).collect() }
    }

    #[test]
    fn named_members_are_expected_until_seen_once() {
        let names = ["a", "b"].map(|name| NodeName::parse(name).unwrap());
        let mut expected = ExpectedMembers::new(names, Time::ZERO);
        let now = Time::from_millis(100);
        assert!(!expected.are_seen(&members(&[]), now));
        assert!(!expected.are_seen(&members(&["a"]), now));
        assert!(expected.are_seen(&members(&["b"]), now));
        assert!(expected.are_seen(&members(&[]), now));
    }

    #[test]
    fn unseen_members_are_given_up_after_five_seconds() {
        let name = NodeName::parse("a").unwrap();
        let mut expected = ExpectedMembers::new([name], Time::from_millis(1_000));
        assert!(!expected.are_seen(&members(&[]), Time::from_millis(5_999)));
        assert!(expected.are_seen(&members(&[]), Time::from_millis(6_000)));
    }
}
