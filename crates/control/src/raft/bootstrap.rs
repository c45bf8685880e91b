//! Decides whether this node starts a Raft group, waits for one, or leaves its own.
//!
//! Invariants:
//!
//! - A node never starts a group while it has one or sees a member with one.
//! - A node with seeds and without `cluster.expect` starts a group only after `control init`.
//! - A node never leaves a group that was written to, with two exceptions: another group continues
//!   it, or its majority is gone for good and this node's own state is empty.
//!
//! A store joins only one group. So if two nodes start groups at the same time, at most one group
//! gets a majority of the same members. Two single nodes share no members: their groups meet later,
//! and one of them ends.

use std::collections::BTreeSet;
use std::time::Duration;

use waxwing_base::types::{NodeName, Time};

use super::types::RaftId;
use crate::model::GroupId;

/// The set of live members must not have changed for this long.
pub const SETTLED: Duration = Duration::from_secs(1);
/// A group without a quorum for this long is lost if another group continues it. An election takes
/// less time.
pub const GIVEN_UP: Duration = Duration::from_secs(5);
const VOTERS_MAX: usize = 5;

/// What the configuration and the operator request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BootstrapConfig {
    /// With `expect = 1`, this node's own address is no seed.
    pub has_seeds: bool,
    /// `cluster.expect`, or 0 if it is not set.
    pub expect: usize,
    /// An operator has called `control init` on this node.
    pub init: bool,
}

/// A live member, this node included: joining, ready or draining, as gossip reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveMember {
    pub name: NodeName,
    pub me: bool,
    /// `None` if it has no store yet, or if its version is too old.
    pub id: Option<RaftId>,
    pub group: Option<GroupInfo>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupInfo {
    pub id: GroupId,
    /// Whether a namespace, key or lease was ever created.
    pub written: bool,
    /// The lost group whose copy this group started from.
    pub continues: Option<GroupId>,
}

/// State of this node in its group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnGroup {
    pub group: GroupInfo,
    pub leads: bool,
    /// How long the group has had no quorum, as far as this node knows.
    pub without_quorum: Duration,
    /// The group that replaces this one, if this one has ended.
    pub dissolved: Option<GroupId>,
    /// Names and ids of the voters.
    pub voters: Vec<(NodeName, RaftId)>,
    /// The disk is older than what this node has confirmed, or is a copy of another member's.
    pub must_rejoin: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Nothing to do.
    Stay,
    Wait(WaitReason),
    /// Start a group with these voters.
    Bootstrap(BTreeSet<RaftId>),
    /// As the leader, end this group in favour of the other one.
    Dissolve(GroupId),
    /// Drop the store, take a new id, and wait for a group.
    Forget,
    /// Like `Forget`, but rejoin the same group: the disk is outdated, or is a copy of another
    /// member's.
    Rejoin,
    /// Both groups were written to, so an operator has to choose one.
    Clash(GroupId),
}

/// What a node without a group waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitReason {
    /// A member has a group. Its leader will add this node.
    ToBeAdded,
    /// Like `ToBeAdded`, after this node has dropped an outdated or incomplete store.
    Rejoining,
    /// `cluster.expect` members. This many are live.
    Members(usize),
    Settling,
    /// Another node, which will start the group.
    GroupStarter,
    /// An operator: no node will start a group. Status reports this as a problem.
    Operator,
}

/// `settled` is the time of the last change in `live`.
pub fn decide(
    config: BootstrapConfig,
    live: &[LiveMember],
    own: Option<&OwnGroup>,
    settled: Time,
    now: Time,
) -> Decision {
    match own {
        Some(own) => with_group(live, own),
        None => without_group(config, live, now.since(settled) >= SETTLED),
    }
}

fn with_group(live: &[LiveMember], own: &OwnGroup) -> Decision {
    if own.must_rejoin {
        return Decision::Rejoin;
    }
    if own.dissolved.is_some() {
        return Decision::Forget;
    }
    let others = live.iter().filter(|member| !member.me).filter_map(|member| member.group);
    // A group that this one continues has ended, or will end itself.
    let is_other =
        |group: &GroupInfo| group.id != own.group.id && own.group.continues != Some(group.id);
    let others: Vec<GroupInfo> = others.filter(is_other).collect();
    let is_continued = others.iter().any(|group| group.continues == Some(own.group.id));
    if is_continued && own.without_quorum >= GIVEN_UP {
        return Decision::Forget;
    }
    // Groups that were written to come first, then the lowest id.
    let rank = |group: &GroupInfo| (!group.written, group.id);
    let Some(best) = others.iter().copied().min_by_key(rank) else { return Decision::Stay };
    if is_lost(live, own) && !own.group.written {
        return Decision::Forget;
    }
    if best.written && own.group.written {
        return Decision::Clash(best.id);
    }
    if own.leads && rank(&best) < rank(&own.group) {
        return Decision::Dissolve(best.id);
    }
    Decision::Stay
}

/// Whether the group has lost its majority for good: at least half of its voters have a new id or
/// another group. An id never returns, and neither does a store to a group that it left.
fn is_lost(live: &[LiveMember], own: &OwnGroup) -> bool {
    let is_another = |(name, id): &&(NodeName, RaftId)| {
        let is_other = |member: &LiveMember| member.id.is_some_and(|now| now != *id);
        let has_other =
            |member: &LiveMember| member.group.is_some_and(|group| group.id != own.group.id);
        let is_renamed = |member: &LiveMember| member.id == Some(*id) && member.name != *name;
        !live.iter().any(is_renamed)
            && live.iter().any(|it| it.name == *name && (is_other(it) || has_other(it)))
    };
    let gone = own.voters.iter().filter(is_another).count();
    gone * 2 >= own.voters.len() && gone > 0
}

fn without_group(config: BootstrapConfig, live: &[LiveMember], is_settled: bool) -> Decision {
    if live.iter().any(|member| !member.me && member.group.is_some()) {
        return Decision::Wait(WaitReason::ToBeAdded);
    }
    let able: BTreeSet<(&NodeName, RaftId)> =
        live.iter().filter_map(|member| Some((&member.name, member.id?))).collect();
    let voters = || able.iter().take(odd(able.len())).map(|(_, id)| *id).collect();
    let me = live.iter().find(|member| member.me);
    let Some(me) = me.filter(|me| me.id.is_some()) else {
        return Decision::Wait(WaitReason::Settling);
    };
    if config.init {
        // An operator chose this node, so it becomes a voter in any case.
        let mut voters: BTreeSet<RaftId> = voters();
        if let Some(id) = me.id
            && !voters.contains(&id)
        {
            voters.pop_last();
            voters.insert(id);
        }
        return Decision::Bootstrap(voters);
    }
    if config.expect > 1 {
        return match able.len() {
            count if count < config.expect => Decision::Wait(WaitReason::Members(count)),
            _ if able.first().is_some_and(|(first, _)| **first != me.name) => {
                Decision::Wait(WaitReason::GroupStarter)
            }
            _ if !is_settled => Decision::Wait(WaitReason::Settling),
            _ => Decision::Bootstrap(voters()),
        };
    }
    let is_alone = live.iter().all(|member| member.me);
    match (config.has_seeds, is_alone) {
        (true, _) => Decision::Wait(WaitReason::Operator),
        (false, _) if !is_settled => Decision::Wait(WaitReason::Settling),
        (false, true) => Decision::Bootstrap(voters()),
        // Another node has joined before this one started a group. Only a node without seeds gets
        // here, so it starts the group alone.
        (false, false) => Decision::Bootstrap(me.id.into_iter().collect()),
    }
}

/// The greatest odd number of voters up to `VOTERS_MAX` among this many members.
const fn odd(members: usize) -> usize {
    let most = if members < VOTERS_MAX { members } else { VOTERS_MAX };
    if most == 0 { 0 } else { (most - 1) / 2 * 2 + 1 }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::{NodeName, Time};

    use super::{
        BootstrapConfig, Decision, GIVEN_UP, GroupInfo, LiveMember, OwnGroup, SETTLED, WaitReason,
        decide,
    };
    use crate::model::GroupId;

    const ALONE: BootstrapConfig = BootstrapConfig { has_seeds: false, expect: 0, init: false };
    const THREE: BootstrapConfig = BootstrapConfig { has_seeds: true, expect: 3, init: false };
    const SEEDED: BootstrapConfig = BootstrapConfig { has_seeds: true, expect: 0, init: false };

    fn name(name: char) -> NodeName {
        NodeName::parse(&name.to_string()).unwrap()
    }

    fn group(id: u8, written: bool) -> GroupInfo {
        GroupInfo { id: GroupId([id; 16]), written, continues: None }
    }

    fn id(name: char) -> u64 {
        u64::from(name)
    }

    /// Live members without a group. The first is this node.
    fn live(names: &str) -> Vec<LiveMember> {
        let member = |(at, letter): (usize, char)| LiveMember {
            name: name(letter),
            me: at == 0,
            id: Some(id(letter)),
            group: None,
        };
        names.chars().enumerate().map(member).collect()
    }

    fn settled(config: BootstrapConfig, live: &[LiveMember], own: Option<&OwnGroup>) -> Decision {
        decide(config, live, own, Time::ZERO, Time::ZERO + SETTLED)
    }

    fn bootstrap(names: &str) -> Decision {
        Decision::Bootstrap(names.chars().map(id).collect())
    }

    #[test]
    fn first_settled_node_bootstraps_and_others_wait() {
        let wait = Decision::Wait;
        for (config, names, expected) in [
            (ALONE, "a", bootstrap("a")),
            (SEEDED, "a", wait(WaitReason::Operator)),
            (SEEDED, "abc", wait(WaitReason::Operator)),
            (THREE, "a", wait(WaitReason::Members(1))),
            (THREE, "ab", wait(WaitReason::Members(2))),
            (THREE, "abc", bootstrap("abc")),
            (THREE, "bac", wait(WaitReason::GroupStarter)),
            (THREE, "abcd", bootstrap("abc")),
            (BootstrapConfig { expect: 6, ..THREE }, "abcdef", bootstrap("abcde")),
            (BootstrapConfig { init: true, ..SEEDED }, "abc", bootstrap("abc")),
            (BootstrapConfig { init: true, ..SEEDED }, "cab", bootstrap("abc")),
            (BootstrapConfig { init: true, ..SEEDED }, "bd", bootstrap("b")),
            (BootstrapConfig { init: true, ..SEEDED }, "db", bootstrap("d")),
            (BootstrapConfig { init: true, ..SEEDED }, "fabcde", bootstrap("abcdf")),
        ] {
            assert_eq!(settled(config, &live(names), None), expected, "{config:?} {names}");
        }
        let early = decide(THREE, &live("abc"), None, Time::ZERO, Time::from_millis(999));
        assert_eq!(early, wait(WaitReason::Settling));
        // A node never starts a group while a member has one.
        for config in [ALONE, THREE, BootstrapConfig { init: true, ..SEEDED }] {
            let mut all = live("abc");
            all[2].group = Some(group(1, false));
            assert_eq!(settled(config, &all, None), wait(WaitReason::ToBeAdded));
        }
        // A member without an id cannot vote, so it doesn't count.
        let mut all = live("abc");
        all[1].id = None;
        assert_eq!(settled(THREE, &all, None), wait(WaitReason::Members(2)));
    }

    /// Each row: own and other group as (id, written), whether this node leads, and the decision.
    #[test]
    fn lower_or_written_group_survives() {
        let other = |decision: fn(GroupId) -> Decision, id| decision(GroupId([id; 16]));
        for (own, theirs, leads, expected) in [
            ((2, false), (1, false), true, other(Decision::Dissolve, 1)),
            ((2, false), (1, false), false, Decision::Stay),
            ((1, false), (2, false), true, Decision::Stay),
            ((1, false), (2, true), true, other(Decision::Dissolve, 2)),
            ((2, true), (1, false), true, Decision::Stay),
            ((1, true), (2, true), true, other(Decision::Clash, 2)),
            ((2, true), (1, true), false, other(Decision::Clash, 1)),
            ((1, true), (1, true), true, Decision::Stay),
        ] {
            let mut all = live("ab");
            all[1].group = Some(group(theirs.0, theirs.1));
            let group = group(own.0, own.1);
            let voters = vec![(name('a'), id('a'))];
            let without_quorum = Duration::ZERO;
            let must_rejoin = false;
            let own =
                OwnGroup { group, leads, without_quorum, dissolved: None, voters, must_rejoin };
            assert_eq!(settled(ALONE, &all, Some(&own)), expected, "{own:?} {theirs:?}");
            let ended = OwnGroup { dissolved: Some(GroupId([9; 16])), ..own };
            assert_eq!(settled(ALONE, &all, Some(&ended)), Decision::Forget);
        }
    }

    #[test]
    fn members_of_a_lost_group_join_its_continuation() {
        let mut all = live("ab");
        let continuation = GroupInfo { continues: Some(GroupId([1; 16])), ..group(2, true) };
        all[1].group = Some(continuation);
        let voters = "acd".chars().map(|letter| (name(letter), id(letter))).collect();
        let own = |without_quorum| OwnGroup {
            group: group(1, true),
            leads: false,
            without_quorum,
            dissolved: None,
            voters: Vec::clone(&voters),
            must_rejoin: false,
        };
        assert_eq!(settled(THREE, &all, Some(&own(GIVEN_UP))), Decision::Forget);
        // The group was not lost after all, so an operator has to choose.
        let clash = Decision::Clash(GroupId([2; 16]));
        assert_eq!(settled(THREE, &all, Some(&own(Duration::from_secs(4)))), clash);
        // The node that continues the group waits for the others.
        all[1].group = Some(group(1, true));
        let continuing = OwnGroup { group: continuation, ..own(Duration::ZERO) };
        assert_eq!(settled(THREE, &all, Some(&continuing)), Decision::Stay);
    }

    #[test]
    fn member_leaves_only_a_lost_empty_group() {
        let mut all = live("abc");
        for other in &mut all[1..] {
            (other.id, other.group) = (Some(1), Some(group(1, true)));
        }
        let voters = "abc".chars().map(|letter| (name(letter), id(letter))).collect();
        let own = OwnGroup {
            group: group(2, false),
            leads: false,
            without_quorum: Duration::ZERO,
            dissolved: None,
            voters,
            must_rejoin: false,
        };
        assert_eq!(settled(THREE, &all, Some(&own)), Decision::Forget);
        let restored = OwnGroup { must_rejoin: true, ..own.clone() };
        assert_eq!(settled(THREE, &all, Some(&restored)), Decision::Rejoin);
        let written = OwnGroup { group: group(2, true), ..own.clone() };
        assert_eq!(settled(THREE, &all, Some(&written)), Decision::Clash(GroupId([1; 16])));
        // This voter may still belong to the group: its id is the same, and it has no other group.
        (all[1].id, all[1].group) = (Some(id('b')), None);
        assert_eq!(settled(THREE, &all, Some(&own)), Decision::Stay);
        all[1].group = Some(group(1, true));
        assert_eq!(settled(THREE, &all, Some(&own)), Decision::Forget);
    }
}
