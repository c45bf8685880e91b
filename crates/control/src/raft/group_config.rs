//! Decides which members vote and which only learn. The leader applies one step at a time, and none
//! while an entry of the last step is uncommitted.
//!
//! Invariants:
//!
//! - No step leaves a set of voters whose majority is down.
//! - A change that was interrupted is finished before the next one begins.
//! - The former id of a node is never added.
//! - When no step is left, the number of voters is odd and at most 5. All of them are ready, unless
//!   there are too few ready members.
//! - A live voter keeps its vote, unless its zone has two more voters than another, or three voters
//!   instead of five leave no zone a majority.
//! - A voter that is down for `REPLACE_AFTER` loses its vote to a ready member. Without such a
//!   member it keeps the vote for `DOWN_MAX`.
//! - A draining voter with a disk keeps its vote if no ready member can take it, and the other
//!   voters are a live majority. So a restart of one of three nodes leaves three voters.
//! - A member that does not read the group's state gets no vote, and loses the one that it has to a
//!   ready member. It can neither confirm a change nor lead.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Time;

use super::types::{RaftId, RaftMember};

const VOTERS_MAX: usize = 5;
/// Longer than a restart or a short partition. After this time, a ready member takes the vote of a
/// voter that is down.
pub const REPLACE_AFTER: Duration = Duration::from_secs(10);
/// A member that is down for this long is removed from the group.
pub const DOWN_MAX: Duration = Duration::from_secs(600);

/// Configuration of the group, as in the log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GroupConfig {
    pub members: BTreeMap<RaftId, RaftMember>,
    /// In a joint configuration, the voters of both sets.
    pub voters: BTreeSet<RaftId>,
    pub leader: Option<RaftId>,
    /// The last configuration entry is not committed yet, so openraft accepts no other.
    pub changing: bool,
    /// The new voters of a joint configuration. It stays until a leader writes the entry that ends
    /// it.
    pub unfinished: Option<BTreeSet<RaftId>>,
    /// Learners that lack too much of the log to vote.
    pub behind: BTreeSet<RaftId>,
    /// Format of the group's state. A member that does not read it is not added.
    pub format: u16,
}

/// A member as gossip reports it to this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedMember {
    /// `None` if it has no store yet.
    pub id: Option<RaftId>,
    pub member: RaftMember,
    pub health: MemberHealth,
    pub zone: String,
    pub since: Time,
    /// The newest format of the state that the member reads.
    pub format: u16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberHealth {
    Joining,
    Ready,
    /// Draining or leaving. It loses its vote at once, unless `keeps_vote` holds.
    Going,
    Down {
        since: Time,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigStep {
    AddLearner(RaftId, RaftMember),
    /// Updates the address or incarnation of a member.
    Update(RaftId, RaftMember),
    SetVoters(BTreeSet<RaftId>),
    Remove(RaftId),
}

impl fmt::Display for ConfigStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AddLearner(id, member) => write!(f, "add {} as member {id}", member.name),
            Self::Update(id, member) => {
                write!(f, "update member {id} to {} at {}", member.name, member.address)
            }
            Self::SetVoters(voters) => {
                let voters: Vec<String> = voters.iter().map(ToString::to_string).collect();
                write!(f, "set the voters to {}", voters.join(", "))
            }
            Self::Remove(id) => write!(f, "remove member {id}"),
        }
    }
}

/// What keeps the group from surviving the loss of another voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VotersProblem {
    /// A change of the voters has begun but is not finished.
    Unfinished,
    /// The loss of one more voter would cost the quorum, although ready members could vote.
    NoneToSpare,
    /// The live members are in three or more named zones, and one has a majority of the votes.
    ZoneMajority,
}

/// The next step, or `None` if nothing is due or possible. `seen` must list every member of the
/// group; see `Missing`.
pub fn next(group_config: &GroupConfig, seen: &[ObservedMember], now: Time) -> Option<ConfigStep> {
    if group_config.changing {
        return None;
    }
    // A leader has a majority of both sets, so it can always finish the change. Other voters need a
    // separate change.
    if let Some(voters) = &group_config.unfinished {
        return Some(ConfigStep::SetVoters(voters.clone()));
    }
    let view = View::of(seen, group_config.format, now);
    let may_learn =
        |seen: &&ObservedMember| matches!(seen.health, MemberHealth::Joining | MemberHealth::Ready);
    // The member with the known name runs, and a copy of its data directory has started earlier.
    let is_copied = |known: &RaftMember| {
        seen.iter().filter(may_learn).any(|it| it.id.is_none() && it.member.name == known.name)
    };
    for seen in seen.iter().filter(may_learn) {
        let Some(id) = seen.id else { continue };
        match group_config.members.get(&id) {
            None if seen.format >= group_config.format => {
                return Some(ConfigStep::AddLearner(id, seen.member.clone()));
            }
            Some(known) if *known != seen.member && !is_copied(known) => {
                return Some(ConfigStep::Update(id, seen.member.clone()));
            }
            _ => {}
        }
    }
    let target = view.voters(group_config);
    if target != group_config.voters && view.is_reachable(&target) {
        return Some(ConfigStep::SetVoters(target));
    }
    let gone = |id: &&RaftId| {
        !group_config.voters.contains(id) && view.tenure(group_config, **id).is_over()
    };
    group_config.members.keys().find(gone).map(|id| ConfigStep::Remove(*id))
}

/// Whether this draining voter keeps its vote, so that it need not wait for a change of the voters.
pub fn keeps_vote(
    group_config: &GroupConfig,
    seen: &[ObservedMember],
    id: RaftId,
    now: Time,
) -> bool {
    let is_settled = !group_config.changing && group_config.unfinished.is_none();
    is_settled && View::of(seen, group_config.format, now).keeps_vote(group_config, id)
}

/// Whether the group consists of exactly these members, all are ready, and no step is due.
pub fn has_all_members(group_config: &GroupConfig, seen: &[ObservedMember], now: Time) -> bool {
    let is_ready_member = |seen: &ObservedMember| {
        seen.health == MemberHealth::Ready
            && seen.id.is_some_and(|id| group_config.members.contains_key(&id))
    };
    !group_config.changing
        && group_config.behind.is_empty()
        && group_config.members.len() == seen.len()
        && seen.iter().all(is_ready_member)
        && next(group_config, seen, now).is_none()
}

/// The current problem with the voters, as any member can see it. Problems that last only seconds
/// are normal.
pub fn problem(
    group_config: &GroupConfig,
    seen: &[ObservedMember],
    now: Time,
) -> Option<VotersProblem> {
    if group_config.changing || group_config.unfinished.is_some() {
        return Some(VotersProblem::Unfinished);
    }
    let view = View::of(seen, group_config.format, now);
    // Counts all ready members, also those that the leader has not added or that lack the log. Both
    // are problems to report.
    let mut able = GroupConfig { behind: BTreeSet::new(), ..group_config.clone() };
    let is_able = |seen: &&ObservedMember| {
        seen.health == MemberHealth::Ready && seen.format >= group_config.format
    };
    for seen in seen.iter().filter(is_able) {
        able.members.extend(seen.id.map(|id| (id, seen.member.clone())));
    }
    let (spare, best) = (view.to_spare(&group_config.voters), view.to_spare(&view.voters(&able)));
    if spare == Some(0) && best > spare {
        return Some(VotersProblem::NoneToSpare);
    }
    let live = seen.iter().filter(|seen| seen.id.is_some_and(|id| view.is_live(id)));
    let zones: BTreeSet<_> = live.map(|seen| &seen.zone).filter(|zone| !zone.is_empty()).collect();
    (zones.len() >= 3 && view.has_zone_majority(&group_config.voters))
        .then_some(VotersProblem::ZoneMajority)
}

/// Whether a majority of the voters is live.
pub fn has_live_majority(group_config: &GroupConfig, seen: &[ObservedMember], now: Time) -> bool {
    View::of(seen, group_config.format, now).is_reachable(&group_config.voters)
}

/// Whether a member is about to gain a vote, or a dead one to lose it. That includes the changes
/// that wait for `REPLACE_AFTER`. All members give the same answer, whenever they have started.
pub fn is_vote_due(group_config: &GroupConfig, mut seen: Vec<ObservedMember>, now: Time) -> bool {
    Missing::default().add(group_config, &mut seen, now);
    for member in &mut seen {
        if let MemberHealth::Down { since } = &mut member.health {
            *since = now;
        }
    }
    let view = View::of(&seen, group_config.format, now + REPLACE_AFTER);
    let target = view.voters(&GroupConfig { behind: BTreeSet::new(), ..group_config.clone() });
    let is_due = |id: &RaftId| target.contains(id) || !view.is_live(*id);
    group_config.changing
        || group_config.unfinished.is_some()
        || view.is_reachable(&target)
            && target.symmetric_difference(&group_config.voters).any(is_due)
}

/// Members of the group that gossip does not list. A node that started after a member had died
/// never sees that member.
#[derive(Debug, Default)]
pub struct Missing(BTreeMap<RaftId, Time>);

impl Missing {
    /// Adds the missing members to `seen`, as down since they were first missed.
    pub fn add(&mut self, group_config: &GroupConfig, seen: &mut Vec<ObservedMember>, now: Time) {
        let is_listed = |id: RaftId, name: &str| {
            seen.iter().any(|seen| seen.id == Some(id) || seen.member.name == name)
        };
        let missing: BTreeMap<RaftId, &RaftMember> = group_config
            .members
            .iter()
            .filter(|(id, member)| !is_listed(**id, &member.name))
            .map(|(id, member)| (*id, member))
            .collect();
        self.0.retain(|id, _| missing.contains_key(id));
        for (id, member) in missing {
            let since = *self.0.entry(id).or_insert(now);
            let (member, health) = (member.clone(), MemberHealth::Down { since });
            let format = group_config.format;
            seen.push(ObservedMember {
                id: Some(id),
                member,
                health,
                zone: String::new(),
                since,
                format,
            });
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tenure {
    Stays,
    /// The member is down. A ready member takes its vote, but it stays in the group for some time.
    UntilReplaced,
    /// The member never returns, or does not read the group's state. It keeps its vote until a
    /// ready member takes it.
    Replaced,
    Over,
}

impl Tenure {
    /// Whether a member without a vote leaves the group.
    const fn is_over(self) -> bool {
        matches!(self, Self::Replaced | Self::Over)
    }
}

struct View<'a> {
    by_id: BTreeMap<RaftId, &'a ObservedMember>,
    by_name: BTreeMap<&'a str, &'a ObservedMember>,
    /// Format of the group's state.
    format: u16,
    now: Time,
}

impl<'a> View<'a> {
    fn of(seen: &'a [ObservedMember], format: u16, now: Time) -> Self {
        let by_id = seen.iter().filter_map(|seen| Some((seen.id?, seen))).collect();
        let by_name = seen.iter().map(|seen| (&*seen.member.name, seen)).collect();
        Self { by_id, by_name, format, now }
    }

    /// The member with this id, if it reads the group's state.
    fn reader(&self, id: RaftId) -> Option<&'a ObservedMember> {
        self.by_id.get(&id).copied().filter(|seen| seen.format >= self.format)
    }

    fn is_ready(&self, id: RaftId) -> bool {
        self.reader(id).is_some_and(|seen| seen.health == MemberHealth::Ready)
    }

    fn is_live(&self, id: RaftId) -> bool {
        let is_down = |seen: &ObservedMember| matches!(seen.health, MemberHealth::Down { .. });
        self.reader(id).is_some_and(|seen| !is_down(seen))
    }

    /// Whether a voter that drains keeps its vote. Other voters that drain do not count for the
    /// majority, because they are about to stop.
    fn keeps_vote(&self, group_config: &GroupConfig, id: RaftId) -> bool {
        let stays = |voter: &&RaftId| {
            self.reader(**voter).is_some_and(|seen| {
                matches!(seen.health, MemberHealth::Joining | MemberHealth::Ready)
            })
        };
        let others = group_config.voters.iter().filter(|voter| **voter != id);
        group_config.voters.contains(&id)
            && !injected_bugs::is(InjectedBug::VoteLostAtRestart)
            && group_config.members.get(&id).is_some_and(|member| member.durable)
            && self.candidates(group_config).next().is_none()
            && others.filter(stays).count() * 2 > group_config.voters.len()
    }

    /// The learners that can take a vote.
    fn candidates(&self, group_config: &GroupConfig) -> impl Iterator<Item = RaftId> {
        group_config.members.keys().copied().filter(|id| {
            !group_config.voters.contains(id)
                && !group_config.behind.contains(id)
                && self.is_ready(*id)
        })
    }

    /// How long a member may stay in the group and keep its vote.
    fn tenure(&self, group_config: &GroupConfig, id: RaftId) -> Tenure {
        let Some(member) = group_config.members.get(&id) else { return Tenure::Over };
        let seen = self.by_id.get(&id);
        // After a restart, gossip may bring the format later than the health.
        let is_known = seen.is_some_and(|seen| self.now.since(seen.since) >= REPLACE_AFTER);
        let is_too_old = is_known && self.reader(id).is_none();
        match seen.map(|seen| seen.health) {
            Some(MemberHealth::Joining | MemberHealth::Ready) if is_too_old => Tenure::Replaced,
            Some(MemberHealth::Joining | MemberHealth::Ready) => Tenure::Stays,
            Some(MemberHealth::Going) if self.keeps_vote(group_config, id) => Tenure::Stays,
            Some(MemberHealth::Going) => Tenure::Over,
            Some(MemberHealth::Down { since }) => match self.now.since(since) {
                down if down < REPLACE_AFTER => Tenure::Stays,
                down if down < DOWN_MAX => Tenure::UntilReplaced,
                _ => Tenure::Over,
            },
            None => match self.by_name.get(&*member.name) {
                // The node has restarted with a new id, so this id never returns.
                Some(seen) if seen.id.is_some() => Tenure::Replaced,
                Some(_) => Tenure::Stays,
                None => Tenure::Over,
            },
        }
    }

    fn voters(&self, group_config: &GroupConfig) -> BTreeSet<RaftId> {
        let (mut keep, mut dead) = (Vec::new(), Vec::new());
        for id in &group_config.voters {
            match self.tenure(group_config, *id) {
                Tenure::Stays => keep.push(*id),
                Tenure::UntilReplaced | Tenure::Replaced => dead.push(*id),
                Tenure::Over => {}
            }
        }
        let mut new: Vec<RaftId> = self.candidates(group_config).collect();
        new.sort_by_key(|id| {
            let member = &group_config.members[id];
            let since = self.by_id.get(id).map(|seen| seen.since);
            (!member.durable, since, member.name.clone(), *id)
        });
        // An even number of voters survives no more losses than the odd number below it. If there
        // is a dead voter, it fills the number up instead. Then two live voters of three still
        // store every change twice. And four of five need no new votes when the fifth returns.
        let size = match (keep.len() + new.len()).min(VOTERS_MAX) {
            odd if odd % 2 == 1 => odd,
            even if !dead.is_empty() => even + 1,
            even => even.saturating_sub(1),
        };
        // Ready voters come first, then live ones. The leader keeps its vote before its equals.
        let is_follower = |id| group_config.leader != Some(id);
        keep.sort_by_key(|id| {
            (Reverse(self.is_ready(*id)), Reverse(self.is_live(*id)), is_follower(*id), *id)
        });
        // A member without a disk takes no vote from one with a disk.
        let is_durable = |id: &RaftId| group_config.members[id].durable;
        let has_disks = keep.iter().chain(&new).any(is_durable);
        let (equal, others) = new.into_iter().partition(|id| is_durable(id) || !has_disks);
        let ranked = self.spread_over_zones([[keep, equal].concat(), others, dead]);
        let first = |size: usize| ranked.iter().copied().take(size).collect::<BTreeSet<_>>();
        let (all, three) = (first(size), first(3));
        let is_better = self.has_zone_majority(&all)
            && !self.has_zone_majority(&three)
            && three.iter().all(|id| is_durable(id) || !has_disks);
        let size = if is_better { size.min(3) } else { size };
        if !self.is_reachable(&group_config.voters) {
            return first(size);
        }
        // Voters that have just stopped must not outnumber the rest when more voters drain.
        let mut smaller = (1..=size).rev().step_by(2).map(first);
        smaller.find(|voters| self.is_reachable(voters)).unwrap_or_else(|| first(size))
    }

    /// Joins the lists. The next member of a list is its first one from the zones that have the
    /// fewest members so far.
    fn spread_over_zones(&self, lists: [Vec<RaftId>; 3]) -> Vec<RaftId> {
        let zone = |id: &RaftId| self.zone(*id);
        let mut ranked = Vec::new();
        for mut list in lists {
            while ranked.len() < VOTERS_MAX {
                let taken =
                    |at: &usize| ranked.iter().filter(|it| zone(it) == zone(&list[*at])).count();
                let Some(next) = (0..list.len()).min_by_key(taken) else { break };
                ranked.push(list.remove(next));
            }
        }
        ranked
    }

    fn zone(&self, id: RaftId) -> &str {
        self.by_id.get(&id).map_or("", |seen| &seen.zone)
    }

    fn has_zone_majority(&self, voters: &BTreeSet<RaftId>) -> bool {
        let votes = |zone| voters.iter().filter(|id| self.zone(**id) == zone).count();
        voters.iter().any(|id| votes(self.zone(*id)) * 2 > voters.len())
    }

    /// Whether a majority of these voters is live.
    fn is_reachable(&self, voters: &BTreeSet<RaftId>) -> bool {
        self.to_spare(voters).is_some()
    }

    /// How many voters can still fail before the majority is lost. `None` if it is lost already.
    fn to_spare(&self, voters: &BTreeSet<RaftId>) -> Option<usize> {
        let live = voters.iter().filter(|id| self.is_live(**id)).count();
        live.checked_sub(voters.len() / 2 + 1)
    }
}

#[cfg(test)]
mod tests;
