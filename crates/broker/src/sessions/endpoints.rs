//! Addresses for clients: this node, then the other ready nodes in random order. The order spreads
//! the clients of a failed node over all others.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::Ordering;

use waxwing_membership::{Member, MemberState, Members};

use crate::sessions::state::AttachmentState;

/// A fast random number generator, unsuitable for secrets. The simulation's stored seeds depend on
/// its exact numbers, which a release of `rand` may change.
#[derive(Debug)]
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn new() -> Self {
        Self(getrandom::u64().expect("the operating system provides random numbers"))
    }

    /// splitmix64.
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    /// A number below `end`.
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        ((u128::from(self.next()) * u128::from(end)) >> 64) as u64
    }

    pub(crate) fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = self.below(last as u64 + 1) as usize;
            items.swap(last, other);
        }
    }
}

/// The addresses of all ready nodes. This node comes first, unless it drains.
pub(crate) fn all(members: &Members) -> Vec<String> {
    let me = members.me().filter(|me| me.state != MemberState::Draining);
    let me = me.map(|me| me.addresses.grpc.clone()).filter(|grpc| !grpc.is_empty());
    me.into_iter().chain(others(members, &mut Random::new())).collect()
}

pub(crate) fn others(members: &Members, random: &mut Random) -> Vec<String> {
    let takes_clients = |member: &&Member| !member.me && member.state == MemberState::Ready;
    let mut others: Vec<_> = members
        .iter()
        .filter(takes_clients)
        .map(|member| member.addresses.grpc.clone())
        .filter(|grpc| !grpc.is_empty())
        .collect();
    random.shuffle(&mut others);
    others
}

/// The addresses of the ready nodes, for sessions whose list is outdated.
///
/// A failed node causes no update, because this node may be the one that is cut off. Its clients
/// then need the other addresses.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Announcement {
    ready: Vec<String>,
    /// The digests of `ready`, and of those with the nodes that are down.
    current: [u32; 2],
}

impl Announcement {
    /// `None` if no other node is ready.
    pub(crate) fn of(members: &Members) -> Option<Self> {
        let having = |state| {
            let all =
                members.iter().filter(|it| it.state == state && !it.addresses.grpc.is_empty());
            all.map(|member| member.addresses.grpc.clone()).collect::<Vec<_>>()
        };
        let (mut ready, down) = (having(MemberState::Ready), having(MemberState::Down));
        let current = [digest(&ready), digest(&ready).wrapping_add(digest(&down))];
        let me = members.me()?;
        let own = ready.iter().position(|address| *address == me.addresses.grpc)?;
        ready.rotate_left(own);
        (me.state == MemberState::Ready && ready.len() > 1).then_some(Self { ready, current })
    }

    /// Sends the addresses, unless the client has them.
    pub(crate) fn send(&self, state: &AttachmentState) {
        if state.is_welcomed()
            && let Some(known) = state.endpoints()
            && !self.current.contains(&known.load(Ordering::Relaxed))
            && let Some(event) = state.encoder.endpoints(&self.ready)
        {
            known.store(self.current[0], Ordering::Relaxed);
            state.mailbox.push_event(event);
        }
    }
}

/// The same for each order of the addresses.
pub(crate) fn digest(addresses: &[String]) -> u32 {
    let hashes = addresses.iter().map(|address| {
        let mut hasher = DefaultHasher::new();
        address.hash(&mut hasher);
        hasher.finish() as u32
    });
    hashes.fold(0, u32::wrapping_add)
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Incarnation, NodeName, Time};
    use waxwing_membership::{Addresses, Load, Member, MemberState, Members};

    use super::{Announcement, Random, all, digest, others};

    fn members(rows: &[(&str, MemberState, bool)]) -> Members {
        let by_name = rows.iter().map(|(name, state, me)| {
            let name = NodeName::parse(name).unwrap();
            let grpc = format!("{name}:7400");
            let member = Member {
                name: name.clone(),
                incarnation: Incarnation(1),
                addresses: Addresses { grpc, ..Addresses::default() },
                version: String::new(),
                state: *state,
                load: Load::default(),
                control: None,
                rules: None,
                apps: None,
                traits: Default::default(),
                me: *me,
                since: Time::ZERO,
                problem: None,
                network: Default::default(),
            };
            (name, member)
        });
        Members { by_name: by_name.collect() }
    }

    #[test]
    fn this_node_precedes_other_ready_nodes() {
        let members = members(&[
            ("a", MemberState::Ready, false),
            ("b", MemberState::Draining, false),
            ("c", MemberState::Joining, true),
            ("d", MemberState::Down, false),
            ("e", MemberState::Ready, false),
        ]);
        let mut seen = all(&members);
        assert_eq!(seen.remove(0), "c:7400");
        seen.sort();
        assert_eq!(seen, ["a:7400", "e:7400"]);
    }

    #[test]
    fn only_arrivals_and_departures_are_announced() {
        use MemberState::{Down, Draining, Joining, Ready};
        // The states of b and c, the nodes that a client knows, and whether it receives others.
        for (b, c, known, is_due) in [
            (Ready, Ready, "cab", false),
            (Ready, Ready, "ab", true),
            (Ready, Joining, "ab", false),
            (Ready, Draining, "abc", true),
            (Ready, Down, "abc", false),
            (Ready, Down, "a", true),
            (Down, Down, "ab", false),
        ] {
            let members = members(&[("a", Ready, true), ("b", b, false), ("c", c, false)]);
            let known = digest(&Vec::from_iter(known.chars().map(|name| format!("{name}:7400"))));
            let due = Announcement::of(&members).is_some_and(|it| !it.current.contains(&known));
            assert_eq!(due, is_due, "{b} {c}");
        }
    }

    #[test]
    fn draining_node_names_only_other_nodes() {
        let members =
            members(&[("a", MemberState::Ready, false), ("b", MemberState::Draining, true)]);
        assert_eq!(all(&members), ["a:7400"]);
    }

    #[test]
    fn other_members_come_first_equally_often() {
        let members = members(&[
            ("a", MemberState::Ready, false),
            ("b", MemberState::Ready, false),
            ("c", MemberState::Ready, false),
        ]);
        let mut random = Random(7);
        let mut first = std::collections::BTreeMap::<String, usize>::new();
        for _ in 0..3_000 {
            *first.entry(others(&members, &mut random).remove(0)).or_default() += 1;
        }
        assert!(first.values().all(|times| (900..1_100).contains(times)), "{first:?}");
    }
}
