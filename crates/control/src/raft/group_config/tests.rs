//! The voters that the leader chooses, in single cases and in generated histories of a cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::{ProptestConfig, any, prop, prop_assert, prop_assert_eq, proptest};
use waxwing_base::types::Time;

use super::{
    ConfigStep, DOWN_MAX, GroupConfig, MemberHealth, Missing, ObservedMember, REPLACE_AFTER,
    RaftMember, VotersProblem, has_all_members, is_vote_due, keeps_vote, next, problem,
};

const LATE: Time = Time::from_millis(100_000_000);

fn seen(name: char, id: u64, health: MemberHealth) -> ObservedMember {
    let member = RaftMember {
        name: name.to_string(),
        incarnation: id,
        address: format!("{name}:1"),
        durable: true,
    };
    ObservedMember {
        id: Some(id),
        member,
        health,
        since: Time::from_millis(id),
        format: 1,
        zone: String::new(),
    }
}

fn apply(group_config: &mut GroupConfig, step: &ConfigStep) {
    match step {
        ConfigStep::AddLearner(id, member) | ConfigStep::Update(id, member) => {
            group_config.members.insert(*id, member.clone());
        }
        ConfigStep::SetVoters(voters) => {
            group_config.voters.clone_from(voters);
            group_config.unfinished = None;
        }
        ConfigStep::Remove(id) => drop(group_config.members.remove(id)),
    }
}

/// Like `apply`, but the change of the voters is interrupted after its first entry is committed.
fn apply_half(group_config: &mut GroupConfig, step: &ConfigStep) {
    match step {
        ConfigStep::SetVoters(voters) if group_config.unfinished.is_none() => {
            group_config.voters.extend(voters);
            group_config.unfinished = Some(voters.clone());
        }
        _ => apply(group_config, step),
    }
}

fn settle(group_config: &mut GroupConfig, seen: &[ObservedMember], now: Time) {
    for _ in 0..100 {
        let Some(step) = next(group_config, seen, now) else { return };
        apply(group_config, &step);
    }
    panic!("the steps never end: {group_config:?}");
}

#[test]
fn only_ready_members_complete_a_group() {
    use MemberHealth::{Down, Going, Joining, Ready};
    let all: Vec<_> = "abc".chars().zip(1..).map(|(name, id)| seen(name, id, Ready)).collect();
    let mut group_config = GroupConfig::default();
    assert!(!has_all_members(&group_config, &all, LATE));
    settle(&mut group_config, &all, LATE);
    assert!(has_all_members(&group_config, &all, LATE));

    for health in [Joining, Going, Down { since: LATE }] {
        let changed = [all[0].clone(), all[1].clone(), seen('c', 3, health)];
        assert!(!has_all_members(&group_config, &changed, LATE), "{health:?}");
    }
    assert!(!has_all_members(&group_config, &all[..2], LATE), "a member is missing");
    let more = [&all[..], &[seen('d', 4, Ready)]].concat();
    assert!(!has_all_members(&group_config, &more, LATE), "a member is new");
    let changing = GroupConfig { changing: true, ..group_config.clone() };
    assert!(!has_all_members(&changing, &all, LATE));
    let behind = GroupConfig { behind: BTreeSet::from([3]), ..group_config };
    assert!(!has_all_members(&behind, &all, LATE));
}

#[test]
fn member_unable_to_read_state_is_not_added() {
    let mut group_config = GroupConfig { format: 2, ..GroupConfig::default() };
    let mut all: Vec<_> =
        [('a', 1), ('b', 2), ('c', 3)].map(|(name, id)| seen(name, id, MemberHealth::Ready)).into();
    all[0].format = 2;
    apply(&mut group_config, &ConfigStep::AddLearner(1, all[0].member.clone()));
    apply(&mut group_config, &ConfigStep::SetVoters(BTreeSet::from([1])));
    assert_eq!(next(&group_config, &all, LATE), None);
    assert_eq!(problem(&group_config, &all, LATE), None);
    all[1].format = 2;
    let added = ConfigStep::AddLearner(2, all[1].member.clone());
    assert_eq!(next(&group_config, &all, LATE), Some(added));
}

/// A voter returns with an earlier version after the group has changed its format.
#[test]
fn voter_that_cannot_read_the_state_is_replaced() {
    let mut all: Vec<_> =
        "abc".chars().zip(1..).map(|(name, id)| seen(name, id, MemberHealth::Ready)).collect();
    let mut group_config = GroupConfig::default();
    settle(&mut group_config, &all, LATE);
    group_config.format = 2;
    (all[0].format, all[1].format) = (2, 2);
    settle(&mut group_config, &all, LATE);
    assert_eq!(group_config.voters, BTreeSet::from([1, 2, 3]), "no other node can vote");
    all[2].since = LATE;
    all.push(ObservedMember { format: 2, ..seen('d', 4, MemberHealth::Ready) });
    settle(&mut group_config, &all, LATE);
    assert_eq!(group_config.voters, BTreeSet::from([1, 2, 3]), "its format may be unknown yet");
    settle(&mut group_config, &all, LATE + REPLACE_AFTER);
    assert_eq!(group_config.voters, BTreeSet::from([1, 2, 4]));
    assert!(!group_config.members.contains_key(&3), "it would receive the state again and again");
}

/// Each case: the members as (name, id, health), and the expected voters.
#[test]
fn ready_members_vote_and_live_voters_stay() {
    use MemberHealth::{Down, Going, Joining, Ready};
    let mut group_config = GroupConfig::default();
    apply(&mut group_config, &ConfigStep::AddLearner(1, seen('a', 1, Ready).member));
    apply(&mut group_config, &ConfigStep::SetVoters(BTreeSet::from([1])));
    let ago = |ago: Duration| Time::from_micros(LATE.as_micros() - ago.as_micros() as u64);
    let (just, some, long) =
        (Down { since: LATE }, Down { since: ago(REPLACE_AFTER) }, Down { since: ago(DOWN_MAX) });
    let mut check = |all: &[(char, u64, MemberHealth)], expected: &[u64]| {
        let all: Vec<_> = all.iter().map(|(name, id, health)| seen(*name, *id, *health)).collect();
        settle(&mut group_config, &all, LATE);
        assert_eq!(group_config.voters, expected.iter().copied().collect(), "{all:?}");
    };
    check(&[('a', 1, Ready), ('b', 2, Ready)], &[1]);
    check(&[('a', 1, Ready), ('b', 2, Ready), ('c', 3, Joining)], &[1]);
    check(&[('a', 1, Ready), ('b', 2, Ready), ('c', 3, Ready)], &[1, 2, 3]);
    let four = |d| [('a', 1, Ready), ('b', 2, Ready), ('c', 3, Ready), ('d', 4, d)];
    check(&four(Ready), &[1, 2, 3]);
    // A voter that is down keeps its vote at first, even if another member is ready.
    check(&[('a', 1, Ready), ('b', 2, just), ('c', 3, Ready), ('d', 4, Ready)], &[1, 2, 3]);
    check(&[('a', 1, Ready), ('b', 2, some), ('c', 3, Ready), ('d', 4, Joining)], &[1, 2, 3]);
    check(&[('a', 1, Ready), ('b', 2, some), ('c', 3, Ready), ('d', 4, Ready)], &[1, 3, 4]);
    // A member that returns is a learner.
    check(&four(Ready), &[1, 3, 4]);
    // A draining voter loses its vote at once. So does the former id of a restarted node.
    check(&[('a', 1, Going), ('b', 2, Ready), ('c', 3, Ready), ('d', 4, Ready)], &[2, 3, 4]);
    check(&[('b', 5, Ready), ('c', 3, Ready), ('d', 4, Ready)], &[3, 4, 5]);
    // The former id keeps its vote until the restarted node is ready.
    check(&[('b', 5, Ready), ('c', 3, Ready), ('d', 6, Joining)], &[3, 4, 5]);
    check(&[('b', 5, Ready), ('c', 3, Ready), ('d', 6, Ready)], &[3, 5, 6]);
    // Fewer than three members have one voter, because two would need each other.
    check(&[('b', 5, Going), ('c', 3, Ready), ('d', 6, Going)], &[3]);
    // A voter that is down keeps its vote for a while.
    check(&[('c', 3, Ready), ('e', 7, Ready), ('f', 8, just)], &[3]);
    check(&[('c', 3, Ready), ('e', 7, Ready), ('f', 8, Ready)], &[3, 7, 8]);
    check(&[('c', 3, Ready), ('e', 7, just), ('f', 8, just)], &[3, 7, 8]);
    // Without a ready member, a dead one keeps its vote for ten minutes.
    check(&[('c', 3, Ready), ('e', 7, Ready), ('f', 8, some)], &[3, 7, 8]);
    check(&[('c', 3, Ready), ('e', 7, Ready), ('f', 8, long)], &[3]);
}

/// Each row: the voters that are down, and the expected voters.
#[test]
fn dead_voters_of_five_leave_a_majority() {
    let five = |down: &[u64]| -> Vec<ObservedMember> {
        let health = |id| match down.contains(&id) {
            true => MemberHealth::Down { since: LATE },
            false => MemberHealth::Ready,
        };
        ('a'..='e').zip(1..).map(|(name, id)| seen(name, id, health(id))).collect()
    };
    let mut five_voters = GroupConfig::default();
    settle(&mut five_voters, &five(&[]), LATE);
    let later = LATE + REPLACE_AFTER;
    let rows: [(&[u64], &[u64]); 3] =
        [(&[], &[1, 2, 3, 4, 5]), (&[5], &[1, 2, 3, 4, 5]), (&[2, 5], &[1, 3, 4])];
    for (down, expected) in rows {
        let mut group_config = five_voters.clone();
        settle(&mut group_config, &five(down), LATE);
        assert_eq!(group_config, five_voters, "too soon, {down:?} are down");
        settle(&mut group_config, &five(down), later);
        assert_eq!(group_config.voters, expected.iter().copied().collect(), "{down:?} are down");
        settle(&mut group_config, &five(&[]), later);
        assert_eq!(group_config, five_voters, "{down:?} came back");
    }
}

/// Each row: the health of the members, whether they have disks, and the expected voters. The
/// health is `r`eady, `j`oining, `g`oing or `d`own. Capitals are learners.
#[test]
fn draining_voter_keeps_vote_beside_a_majority() {
    let rows: [(&str, bool, &[u64]); 11] = [
        ("rrg", true, &[1, 2, 3]),
        ("rjg", true, &[1, 2, 3]),
        ("rrgJ", true, &[1, 2, 3]),
        ("rrg", false, &[1]),
        ("rrgR", true, &[1, 2, 4]),
        ("rgd", true, &[1]),
        ("rgg", true, &[1]),
        ("gR", true, &[2]),
        ("rrrgd", true, &[1, 2, 3, 4, 5]),
        ("rrgdd", true, &[1, 2, 4]),
        ("rggdd", true, &[1]),
    ];
    for (healths, durable, expected) in rows {
        let (mut group_config, mut all) = (GroupConfig::default(), Vec::new());
        for ((letter, name), id) in healths.chars().zip('a'..).zip(1..) {
            let health = match letter.to_ascii_lowercase() {
                'r' => MemberHealth::Ready,
                'j' => MemberHealth::Joining,
                'g' => MemberHealth::Going,
                _ => MemberHealth::Down { since: LATE },
            };
            let mut member = seen(name, id, health);
            member.member.durable = durable;
            group_config.members.insert(id, member.member.clone());
            group_config.voters.extend(letter.is_lowercase().then_some(id));
            all.push(member);
        }
        let draining = healths.find('g').unwrap() as u64 + 1;
        let keeps = keeps_vote(&group_config, &all, draining, LATE);
        assert_eq!(keeps, expected.contains(&draining), "{healths}");
        settle(&mut group_config, &all, LATE);
        assert_eq!(group_config.voters, expected.iter().copied().collect(), "{healths}");
    }
}

#[test]
fn unfinished_change_comes_before_others() {
    let all: Vec<_> =
        "abcd".chars().zip(1..).map(|(name, id)| seen(name, id, MemberHealth::Ready)).collect();
    let mut group_config = GroupConfig::default();
    settle(&mut group_config, &all[..3], LATE);
    apply_half(&mut group_config, &ConfigStep::SetVoters(BTreeSet::from([1])));
    assert_eq!(group_config.voters, BTreeSet::from([1, 2, 3]));
    assert_eq!(problem(&group_config, &all, LATE), Some(VotersProblem::Unfinished));
    assert_eq!(next(&group_config, &all, LATE), Some(ConfigStep::SetVoters(BTreeSet::from([1]))));
    assert_eq!(next(&GroupConfig { changing: true, ..group_config.clone() }, &all, LATE), None);
    settle(&mut group_config, &all, LATE);
    assert_eq!((group_config.voters.len(), group_config.members.len()), (3, 4));
    assert_eq!(problem(&group_config, &all, LATE), None);
}

#[test]
fn problem_names_ready_nodes_without_vote() {
    let mut all = vec![seen('a', 1, MemberHealth::Ready), seen('b', 2, MemberHealth::Ready)];
    let mut group_config = GroupConfig::default();
    settle(&mut group_config, &all, LATE);
    assert_eq!(problem(&group_config, &all, LATE), None, "two members cannot survive a loss");
    all.push(seen('c', 3, MemberHealth::Ready));
    settle(&mut group_config, &all, LATE);
    all[2].health = MemberHealth::Down { since: LATE };
    let later = LATE + REPLACE_AFTER;
    assert_eq!(problem(&group_config, &all, later), None, "there is no other node");
    all.push(seen('d', 4, MemberHealth::Ready));
    assert_eq!(problem(&group_config, &all, LATE), None, "the voter may return");
    let none_to_spare = Some(VotersProblem::NoneToSpare);
    assert_eq!(
        problem(&group_config, &all, later),
        none_to_spare,
        "the leader has not added the node"
    );
    group_config.members.insert(4, all[3].member.clone());
    group_config.behind.insert(4);
    assert_eq!(problem(&group_config, &all, later), none_to_spare, "the node lacks the log");
    group_config.behind.clear();
    settle(&mut group_config, &all, later);
    assert_eq!(problem(&group_config, &all, later), None);
}

#[test]
fn new_address_updates_the_member() {
    let all = [seen('a', 1, MemberHealth::Ready)];
    let mut group_config = GroupConfig::default();
    settle(&mut group_config, &all, LATE);
    let mut moved = all.clone();
    moved[0].member.address = "elsewhere:1".to_owned();
    let step = next(&group_config, &moved, LATE);
    assert_eq!(step, Some(ConfigStep::Update(1, moved[0].member.clone())));
    assert_eq!(next(&GroupConfig { changing: true, ..group_config }, &moved, LATE), None);
}

fn cases() -> ProptestConfig {
    let few = std::env::var_os("PROPTEST_CASES").is_none();
    let all = ProptestConfig::default();
    ProptestConfig { cases: if few { 256 } else { all.cases }, ..all }
}

proptest! {
    #![proptest_config(cases())]

    /// Members join, drain, fail and return, with the same id or a new one. The leader acts when it
    /// can, and is sometimes interrupted. No step costs the majority. When no step is left, the
    /// voters meet the invariants of `group_config`.
    #[test]
    fn voters_follow_the_members(turns in prop::collection::vec(any::<[u8; 4]>(), 1..60)) {
        let (mut group_config, mut missing) = (GroupConfig::default(), Missing::default());
        let mut all = vec![seen('a', 1, MemberHealth::Ready)];
        settle(&mut group_config, &all, LATE);
        // The old voters of a joint configuration.
        let mut old = group_config.voters.clone();
        let (mut now, mut ids) = (LATE, 1);
        for [who, what, steps, cut] in turns {
            let name = ['a', 'b', 'c', 'd', 'e', 'f', 'g'][usize::from(who) % 7];
            now = now + Duration::from_secs(u64::from(what) * 4);
            let position = all.iter().position(|seen| seen.member.name == name.to_string());
            match (position, what % 7) {
                (None, 0..3) => {
                    ids += 1;
                    all.push(seen(name, ids, MemberHealth::Ready));
                }
                (Some(at), 0) => {
                    ids += 1;
                    all[at] = seen(name, ids, MemberHealth::Joining);
                }
                (Some(at), 1 | 5) => all[at].health = MemberHealth::Ready,
                (Some(at), 2) => all[at].health = MemberHealth::Down { since: now },
                (Some(at), 3) => all[at].health = MemberHealth::Going,
                (Some(at), 4) if all[at].health != MemberHealth::Ready => drop(all.remove(at)),
                _ => {}
            }
            let live = |id: &u64| all.iter().any(|seen| {
                seen.id == Some(*id) && !matches!(seen.health, MemberHealth::Down { .. })
            });
            let answers = |voters: &BTreeSet<u64>| {
                voters.iter().filter(|id| live(id)).count() * 2 > voters.len()
            };
            let is_led = |old: &BTreeSet<u64>, group_config: &GroupConfig| {
                answers(old) && answers(group_config.unfinished.as_ref().unwrap_or(&group_config.voters))
            };
            let view = |missing: &mut Missing, group_config: &GroupConfig| {
                let mut all = all.clone();
                missing.add(group_config, &mut all, now);
                all
            };
            for left in (0..steps % 12).rev() {
                // Without a majority there is no leader.
                if !is_led(&old, &group_config) {
                    break;
                }
                let Some(step) = next(&group_config, &view(&mut missing, &group_config), now) else { break };
                if left == 0 && cut % 2 == 0 {
                    apply_half(&mut group_config, &step);
                } else {
                    apply(&mut group_config, &step);
                }
                if group_config.unfinished.is_none() {
                    old.clone_from(&group_config.voters);
                }
                prop_assert!(is_led(&old, &group_config), "{:?} by {:?}", group_config, step);
                prop_assert!(group_config.voters.iter().all(|id| group_config.members.contains_key(id)));
            }
            if !is_led(&old, &group_config) {
                continue;
            }
            let (mut settled, seen) = (group_config.clone(), view(&mut missing, &group_config));
            settle(&mut settled, &seen, now);
            prop_assert_eq!(problem(&settled, &seen, now), None, "{:?}", settled);
            let ready = |id: &u64| all.iter().any(|seen| {
                seen.id == Some(*id) && seen.health == MemberHealth::Ready
            });
            let voters = settled.voters.len();
            let waiting = settled.members.keys().filter(|id| !settled.voters.contains(id) && ready(id));
            prop_assert!(voters <= 5);
            prop_assert!(voters % 2 == 1, "{:?}", settled);
            prop_assert!(voters == 5 || waiting.count() < 2, "{:?}", settled);
            // The end of all drains leaves a majority, if any voter is left to take over.
            let going = |id: &u64| all.iter().any(|seen| seen.id == Some(*id) && seen.health == MemberHealth::Going);
            let staying = settled.voters.iter().filter(|id| live(id) && !going(id)).count();
            prop_assert!(staying * 2 > voters || !settled.voters.iter().any(&ready), "{:?}", settled);
        }
    }

    /// Nodes of a cluster of 3 to 5 fail one after another, in any order. A new node joins before
    /// or after each failure. It has some seconds before the next failure. The remaining nodes
    /// always have a quorum.
    #[test]
    fn replaced_nodes_keep_the_quorum(
        size in 3_usize..=5,
        deaths in prop::collection::vec((any::<prop::sample::Index>(), any::<bool>()), 1..20),
    ) {
        let (mut group_config, mut now) = (GroupConfig::default(), LATE);
        let mut names = 'a'..;
        let mut ids = 1..;
        let mut join = || seen(names.next().unwrap(), ids.next().unwrap(), MemberHealth::Ready);
        let mut all: Vec<ObservedMember> = (0..size).map(|_| join()).collect();
        settle(&mut group_config, &all, now);
        for (who, comes_first) in deaths {
            if comes_first {
                all.push(join());
                settle(&mut group_config, &all, now);
            }
            let is_live = |seen: &&mut ObservedMember| seen.health == MemberHealth::Ready;
            let mut live: Vec<_> = all.iter_mut().filter(is_live).collect();
            let at = who.index(live.len());
            live[at].health = MemberHealth::Down { since: now };
            let live: BTreeSet<_> =
                all.iter().filter(|seen| seen.health == MemberHealth::Ready).map(|seen| seen.id.unwrap()).collect();
            let voting = group_config.voters.intersection(&live).count();
            prop_assert!(voting * 2 > group_config.voters.len(), "{:?} of {:?}", live, group_config);
            if !comes_first {
                all.push(join());
            }
            now = now + REPLACE_AFTER;
            settle(&mut group_config, &all, now);
        }
    }
}

#[test]
fn voters_spread_over_zones_also_after_outage() {
    let in_zone = |(name, id): (char, u64)| ObservedMember {
        zone: ((id - 1) / 3).to_string(),
        ..seen(name, id, MemberHealth::Ready)
    };
    let mut all: Vec<_> = "abcdefghi".chars().zip(1..).map(in_zone).collect();
    let mut group_config = GroupConfig::default();
    let down = MemberHealth::Down { since: LATE };
    for (health, wanted) in
        [(MemberHealth::Ready, [1, 2, 2]), (down, [0, 2, 3]), (MemberHealth::Ready, [1, 2, 2])]
    {
        all[..3].iter_mut().for_each(|member| member.health = health);
        settle(&mut group_config, &all, LATE + REPLACE_AFTER);
        let mut votes = [1..4, 4..7, 7..10].map(|zone| group_config.voters.range(zone).count());
        votes.sort_unstable();
        assert_eq!(votes, wanted, "{health:?}");
    }
}

#[test]
fn crowded_zone_gives_up_a_followers_vote() {
    let in_zone = |(name, id, zone): (char, u64, &str)| ObservedMember {
        zone: zone.to_owned(),
        ..seen(name, id, MemberHealth::Ready)
    };
    let all = [('a', 1, "x"), ('b', 2, "x"), ('c', 3, "y"), ('d', 4, "z")].map(in_zone);
    for leader in [1, 2] {
        let mut group_config = GroupConfig { leader: Some(leader), ..GroupConfig::default() };
        settle(&mut group_config, &all[..3], LATE);
        settle(&mut group_config, &all, LATE);
        assert_eq!(group_config.voters, BTreeSet::from([leader, 3, 4]));
    }
}

/// Each letter is a ready member in that zone. Capitals have no disk.
fn in_zones(zones: &str) -> Vec<ObservedMember> {
    let member = |((zone, name), id): ((char, char), u64)| {
        let mut member = seen(name, id, MemberHealth::Ready);
        (member.zone, member.member.durable) = (zone.to_lowercase().collect(), zone.is_lowercase());
        member
    };
    zones.chars().zip('a'..).zip(1..).map(member).collect()
}

/// Each row: the zones, the number of voters, and whether a zone's majority is a problem.
#[test]
fn no_zone_has_an_avoidable_majority() {
    for (zones, voters, is_problem) in [
        ("xxxyz", 3, false),
        ("xxxxyz", 3, false),
        ("xxyyz", 5, false),
        ("xxxyyz", 5, false),
        ("xxxyy", 5, false),
        ("xxxxx", 5, false),
        ("xxxYZ", 5, true),
    ] {
        let (all, mut group_config) = (in_zones(zones), GroupConfig::default());
        settle(&mut group_config, &all, LATE);
        assert_eq!(group_config.voters.len(), voters, "{zones}");
        let expected = is_problem.then_some(VotersProblem::ZoneMajority);
        assert_eq!(problem(&group_config, &all, LATE), expected, "{zones}");
    }
}

#[test]
fn vote_is_due_only_if_it_will_move() {
    let (mut all, mut group_config) = (in_zones("xxxx"), GroupConfig::default());
    settle(&mut group_config, &all, LATE);
    assert!(!is_vote_due(&group_config, all.clone(), LATE));
    for since in [LATE, Time::ZERO] {
        all[0].health = MemberHealth::Down { since };
        assert!(is_vote_due(&group_config, all.clone(), LATE), "a learner takes the vote");
        assert!(!is_vote_due(&group_config, all[..3].to_vec(), LATE), "no member can take it");
    }
    assert!(is_vote_due(&group_config, all[1..].to_vec(), LATE), "gossip lacks the voter");

    // A leader of version 0.4.0 keeps five voters in these zones.
    settle(&mut group_config, &in_zones("xxxxx"), LATE);
    assert!(!is_vote_due(&group_config, in_zones("xxxyz"), LATE));
}

/// The other nodes of the zone may be as dead as the first, so they must not become a majority.
#[test]
fn failing_zone_never_gains_votes() {
    let (mut all, mut group_config) = (in_zones("xxxyz"), GroupConfig::default());
    settle(&mut group_config, &all, LATE);
    all[0].health = MemberHealth::Down { since: LATE };
    for (now, expected) in [(LATE, [1, 4, 5]), (LATE + REPLACE_AFTER, [2, 4, 5])] {
        settle(&mut group_config, &all, now);
        assert_eq!(group_config.voters, BTreeSet::from(expected));
    }
}
