//! The order in which members keep copies of a node's log.
//!
//! Invariant: without zones, or with zones of equal size, each node is the first choice of one
//! other node. A change of the members moves few copies.

use waxwing_membership::Member;

/// Sorts members, which are in the order of their names, for the log of `node` in `zone`:
///
/// 1. The other zones, beginning with the next one by name. The third node of a zone begins with
///    the third of these members.
/// 2. Its own zone, beginning after `node`.
///
/// Slow members come last.
pub(super) fn ranked<'a>(members: Vec<&'a Member>, node: &str, zone: &str) -> Vec<&'a Member> {
    let (mut own, mut others): (Vec<_>, Vec<_>) =
        members.into_iter().partition(|member| member.network.zone == zone);
    others.sort_by_key(|member| (*member.network.zone < *zone, &member.network.zone));
    let place = own.iter().filter(|member| member.name.as_str() < node).count();
    let first = place.checked_rem(others.len()).unwrap_or_default();
    others.rotate_left(first);
    own.sort_by_key(|member| member.name.as_str() <= node);
    others.extend(own);
    others.sort_by_key(|member| member.network.is_slow);
    others
}

/// Sorts `ranked` members for a second copy of a start that has ended. `me` has the first one.
pub(super) fn for_spare<'a>(mut ranked: Vec<&'a Member>, me: &Member) -> Vec<&'a Member> {
    ranked.retain(|it| it.name != me.name);
    ranked.sort_by_key(|it| (it.network.is_slow, it.network.zone == me.network.zone));
    ranked
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Incarnation, NodeName, Time};
    use waxwing_membership::{Addresses, Load, MemberNetwork, MemberState};

    use super::*;

    /// `a1` is the node `a` in zone 1, and `a1!` is slow.
    fn member(text: &str) -> Member {
        let (zone, is_slow) = (text[1..].replace('!', ""), text.ends_with('!'));
        Member {
            name: NodeName::parse(&text[..1]).unwrap(),
            incarnation: Incarnation(1),
            addresses: Addresses::default(),
            version: String::new(),
            state: MemberState::Ready,
            load: Load::default(),
            control: None,
            rules: None,
            apps: None,
            traits: Default::default(),
            network: MemberNetwork { zone, is_slow, ..MemberNetwork::default() },
            me: false,
            since: Time::ZERO,
            problem: None,
        }
    }

    #[test]
    fn copies_go_to_healthy_members_of_other_zones() {
        for (members, keepers, holders_of_first) in [
            ("a b c", "bca", "bc"),
            ("a b! c", "cca", "ca"),
            ("a1 b1 c2 d2 e3 f3", "cdefab", "ce"),
            ("a1 b1 c2", "cca", "cb"),
            ("a1 b1 c2!", "baa", "ba"),
        ] {
            let all: Vec<_> = members.split(' ').map(member).collect();
            let of = |it: &Member| ranked(all.iter().collect(), it.name.as_str(), &it.network.zone);
            let first: String = all.iter().map(|it| of(it)[0].name.as_str()).collect();
            let keeper = of(&all[0])[0];
            let two = format!("{}{}", keeper.name, for_spare(of(&all[0]), keeper)[0].name);
            assert_eq!((&*first, &*two), (keepers, holders_of_first), "{members}");
        }
    }
}
