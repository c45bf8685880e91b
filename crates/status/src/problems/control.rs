//! Problems with the Raft group.

use std::time::Duration;

use waxwing_control::raft::VotersProblem;
use waxwing_control::service::{GroupStatus, WaitReason};
use waxwing_membership::{Member, MemberState};

use super::place::place;
use super::{DetectedProblem, WAIT, codes, problem};
use crate::inputs::StatusInputs;

/// A node without a Raft group is reported only after this time. Nodes normally create or join a
/// group sooner.
const NO_GROUP_WITHIN: Duration = Duration::from_secs(10);
/// A copy without a confirmation is reported after this time, which exceeds an election.
const UNCONFIRMED_MAX: Duration = Duration::from_secs(10);
const EFFECT_WITHOUT_QUORUM: &str =
    "publish, subscribe and presence work; namespaces, keys and leases can't be changed";
const START_VOTERS: &str = "start the missing voters: waxwing control status lists them; if they are lost for good, see \"Recover from a lost majority\" in docs/operations.md";

pub(super) fn add(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let mut add = |code, message, hint: &str| {
        all.push(problem(code, "", message, hint));
    };
    if let GroupStatus::Clash(other) = inputs.control.status {
        let message = format!(
            "the cluster has a second Raft group, {other}; both have data, so they can't be merged, and only one grants leases"
        );
        let hint = "save the data of both groups, on a node of each: waxwing control backup FILE; then see \"Merge two clusters\" in docs/operations.md";
        add(codes::CONTROL_TWO_GROUPS, message, hint);
    }
    let Some(group) = &inputs.control.group else {
        if let Some((message, hint)) = without_group(inputs) {
            add(codes::CONTROL_NO_GROUP, format!("{message}; {EFFECT_WITHOUT_QUORUM}"), hint);
        }
        return;
    };
    let is_fresh = |member: &Member| {
        let other = member.control.and_then(|control| control.group);
        other.is_some_and(|it| it.id == group.group.0 && it.is_fresh)
    };
    let others_have_leader = inputs.members.live_peers().any(is_fresh);
    let own_hint =
        format!("check the disk on {}, and its network to the Raft leader", place(&inputs.me));
    let is_unconfirmed = !group.is_fresh && group.unconfirmed_for >= UNCONFIRMED_MAX;
    if let Some(why) = &group.stopped {
        let message = format!("Raft has stopped on this node: {why}");
        let me = place(&inputs.me);
        let hint = format!("look at the log and the free disk space on {me}, then restart it");
        add(codes::CONTROL_STOPPED, message, &hint);
    } else if !group.quorum {
        let message = format!("Raft has no quorum: {EFFECT_WITHOUT_QUORUM}");
        let is_cut = |it: &Member| it.network.is_slow || it.network.is_unreachable;
        let network =
            "check the network to the members that are slow or unreachable: waxwing members";
        let hint = if inputs.members.iter().any(is_cut) { network } else { START_VOTERS };
        let hint = if is_unconfirmed && others_have_leader { &own_hint } else { hint };
        add(codes::CONTROL_NO_QUORUM, message, hint);
    } else if let Some(problem) = group.voters_problem {
        let name = group.leader.as_ref().map(|leader| leader.name.as_str());
        let leader = inputs.members.iter().find(|member| Some(member.name.as_str()) == name);
        let leader = leader.map_or_else(|| "the host of the Raft leader".to_owned(), place);
        let mut hint = format!("look at the end of the log on {leader}");
        let (code, message) = match problem {
            VotersProblem::ZoneMajority => {
                "give a node in each zone a data directory, and run this version on all nodes"
                    .clone_into(&mut hint);
                (
                    codes::CONTROL_ZONE_MAJORITY,
                    "one zone has most Raft votes; its loss ends the quorum",
                )
            }
            VotersProblem::Unfinished => (
                codes::CONTROL_VOTERS_CHANGING,
                "Raft can't finish a change of its voters; new nodes don't become voters",
            ),
            VotersProblem::NoneToSpare => (
                codes::CONTROL_VOTERS_MISSING,
                "Raft loses its quorum if one more voter fails; ready nodes are not voters yet",
            ),
        };
        add(code, message.to_owned(), &hint);
    }
    if is_unconfirmed && group.stopped.is_none() && (group.quorum || others_have_leader) {
        let message =
            "no Raft leader confirms the log of this node, so it may lack keys, rules and removals";
        all.push(problem(
            codes::CONTROL_LAGGING,
            inputs.me.name.as_str(),
            message.to_owned(),
            own_hint,
        ));
    }
    let lags = |member: &&Member| group.lagging.iter().any(|name| name == member.name.as_str());
    for member in inputs.members.iter().filter(lags) {
        let name = member.name.as_str();
        let other = member.control.and_then(|it| it.group);
        if other.is_some_and(|it| it.written && it.id != group.group.0) {
            let message = format!("{name} is in another Raft group, with other keys and rules");
            let hint = format!("stop {name}, remove its control.redb, and start it again");
            all.push(problem(codes::CONTROL_TWO_GROUPS, name, message, &hint));
            continue;
        }
        let message =
            format!("the Raft log of {name} lags, so it may lack keys, rules and removals");
        let hint = format!("check the disk on {}, and the network to it", place(member));
        all.push(problem(codes::CONTROL_LAGGING, name, message, hint));
    }
}

/// Whether some peers are in a group, and a leader confirms none of their copies.
fn has_lost_quorum(inputs: &StatusInputs) -> bool {
    let groups = || inputs.members.live_peers().filter_map(|peer| peer.control?.group);
    groups().next().is_some() && groups().all(|group| !group.is_fresh)
}

/// Why this node has no group, and what to do. `None` if that is normal.
fn without_group(inputs: &StatusInputs) -> Option<(String, &'static str)> {
    let status = inputs.control.status;
    let since = inputs.now.since(inputs.started);
    let awaits_leader =
        matches!(status, GroupStatus::Waiting(WaitReason::Rejoining | WaitReason::ToBeAdded));
    if awaits_leader && since >= NO_GROUP_WITHIN && has_lost_quorum(inputs) {
        let message = "this node can't join the Raft group, because that has lost its quorum";
        let hint = "start the missing voters: waxwing control status on a member of the group lists them; if they are lost for good, or have restarted without their data, see \"Recover from a lost majority\" in docs/operations.md";
        return Some((message.to_owned(), hint));
    }
    if status == GroupStatus::Waiting(WaitReason::Rejoining) {
        let message = "this node deleted its control.redb, which was outdated, incomplete or copied, and is rejoining the Raft group";
        return Some((message.to_owned(), WAIT));
    }
    if inputs.me.state != MemberState::Ready || since < NO_GROUP_WITHIN {
        return None;
    }
    let (why, hint) = match status {
        GroupStatus::Waiting(WaitReason::Members(present)) => (
            format!("{present} of {} expected nodes are present", inputs.node.expect),
            "start the missing nodes",
        ),
        GroupStatus::Waiting(WaitReason::Operator) => (
            "no node has one, and no node may create one by itself".to_owned(),
            "run once, on any node: waxwing control init",
        ),
        GroupStatus::Waiting(WaitReason::ToBeAdded) => {
            ("the group's leader has not added it yet".to_owned(), WAIT)
        }
        _ => ("the group is being created".to_owned(), WAIT),
    };
    Some((format!("this node has no Raft group: {why}"), hint))
}
