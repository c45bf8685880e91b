//! Decides whether a copy of the Raft state, its latest changes or a vote are on their way to a
//! live member. If so, the loss of another node could cost the state or the quorum.
//!
//! Invariant: without a live majority, the wait is unlimited only while a member has a written
//! state on its disk. Other clusters converge, because messages and presence need no quorum.

use std::time::Duration;

use waxwing_membership::Member;

use super::super::raft::GroupReport;
use super::super::raft::bootstrap::WaitReason;
use super::super::raft::group_config::{has_live_majority, is_vote_due};
use super::super::raft::leader_tasks::Members as _;
use super::{ControlInner, GroupStatus};

/// A group with a quorum starts, ends or calls a new member within this time.
const CALLED_WITHIN: Duration = Duration::from_secs(10);

impl ControlInner {
    /// Describes what is on its way.
    pub(super) fn awaited(&self) -> Option<String> {
        let (view, now) = (&self.cluster_view, self.clock.now());
        let mut live = view.all_members();
        live.retain(|member| member.state.is_live());
        let group_of = |member: &Member| member.control?.group;
        let is_new = |it: &Member| now.since(it.since) < CALLED_WITHIN + view.margin() * 3;
        let has_new_peer = live.len() > 1 && live.iter().any(is_new);
        let is_stored = live.iter().any(|member| {
            member.control.is_some_and(|it| it.durable && it.group.is_some_and(|it| it.written))
        });
        let no_copy = |name| format!("{name} has no copy of the Raft state");

        let Some(group) = self.group() else {
            let may_start = !matches!(
                *self.status.lock(),
                GroupStatus::Waiting(WaitReason::Operator | WaitReason::Members(_))
            );
            let has_group = live.iter().any(|it| it.control.is_none() || group_of(it).is_some());
            let is_coming = has_new_peer && (may_start || has_group);
            return (is_stored || is_coming).then(|| no_copy(&self.config.name));
        };
        let (config, seen) = (group.group_config(), view.observed_members());
        // A member that has just been called has no configuration yet.
        let can_commit = config.voters.is_empty() || has_live_majority(&config, &seen, now);
        let rivals = self.rivals().groups;
        let lacks_copy = |member: &&Member| match (member.control, group_of(member)) {
            (Some(control), _) if control.format < config.format => false,
            (_, Some(other)) if rivals.keys().any(|id| id.0 == other.id) => false,
            (Some(control), Some(own)) if own.id == group.id().0 => {
                (own.lacks_copy || !config.members.contains_key(&control.id))
                    && (is_stored || can_commit)
            }
            (_, Some(_)) => is_stored || has_new_peer,
            (_, None) => is_stored || can_commit,
        };
        if let Some(member) = live.iter().find(lacks_copy) {
            return Some(no_copy(&member.name));
        }
        let GroupReport { quorum, leader, is_fresh, lagging, .. } = group.report();
        let freshness = |member: &Member| match (member.control?, group_of(member)?) {
            _ if member.me => Some(is_fresh),
            (control, own) if control.format < config.format || own.id != group.id().0 => None,
            _ if lagging.iter().any(|name| name == member.name.as_str()) => Some(false),
            (_, own) => Some(own.is_fresh),
        };
        let stale = live.iter().find(|member| freshness(member) == Some(false));
        let stale = stale.map(|it| format!("{} may lack changes of the Raft state", it.name));
        if !can_commit || config.members.len() == 1 {
            // The voters in this node's copy may be outdated.
            return stale.filter(|_| live.iter().any(|member| freshness(member) == Some(true)));
        }
        let is_live = |name: &str| live.iter().any(|member| member.name.as_str() == name);
        if !quorum || !leader.is_some_and(|leader| is_live(&leader.name)) {
            return Some("Raft has no leader".to_owned());
        }
        // The members of another group can take no vote.
        let is_due = rivals.is_empty() && is_vote_due(&config, seen, now);
        is_due.then(|| "a Raft vote moves to another node".to_owned()).or(stale)
    }
}
