//! Problems with the other members, and with the links to them.

use waxwing_link::{Direction, LinkState};
use waxwing_membership::{Member, MemberState};

use super::place::place;
use super::{DetectedProblem, WAIT, codes, problem};
use crate::inputs::{StatusInputs, link_state};

pub(super) fn add(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    if inputs.live() < inputs.node.expect {
        let message =
            format!("{} of {} expected members are live", inputs.live(), inputs.node.expect);
        let address = match inputs.me.addresses.peer.as_str() {
            "" => "ADDRESS",
            address => address,
        };
        let hint = format!(
            "start the missing nodes; if one runs alone, run there: waxwing join {address}"
        );
        all.push(problem(codes::MEMBERS_MISSING, "", message, hint));
    }
    for member in inputs.members.iter().filter(|member| !member.me) {
        if member.state == MemberState::Down {
            let message = format!("{} is down: {}", member.name, why_down(member));
            let hint = format!(
                "look at {}: does it run, and what is at the end of its log?",
                place(member)
            );
            all.push(problem(codes::MEMBER_DOWN, member.name.as_str(), message, hint));
        }
        if member.state.is_live() {
            add_link_problem(inputs, member, all);
            if member.version != inputs.node.version {
                let message = format!("{} runs version {}", member.name, member.version);
                let hint = "wait for the end of the upgrade, or upgrade the older node";
                all.push(problem(codes::VERSIONS_DIFFER, member.name.as_str(), message, hint));
            }
        }
    }
}

/// The cause as a sentence. Tables of members have the short form.
fn why_down(member: &Member) -> &str {
    match member.problem.as_deref() {
        None | Some("silent") => "it does not answer",
        Some("silent since this node first learned of it") => "it has never answered",
        Some("silent; connection refused") => "its address refuses connections",
        Some("silent; another incarnation answers at its address") => {
            "another process answers at its address"
        }
        Some(other) => other,
    }
}

/// Adds at most one problem per peer: the worse of its two links. If both are equally bad, that is
/// the link this node dials.
fn add_link_problem(inputs: &StatusInputs, peer: &Member, all: &mut Vec<DetectedProblem>) {
    let (name, me) = (&peer.name, &inputs.me);
    let worst = [Direction::In, Direction::Out]
        .into_iter()
        .map(|direction| {
            let link = inputs.link(name, direction);
            let state = link.map_or(LinkState::Connecting, |link| link.state);
            (rank(state), state, direction, link.and_then(|link| link.problem.as_deref()))
        })
        .max_by_key(|(rank, ..)| *rank);
    let Some((_, state, direction, why)) = worst else { return };
    let (ends, from, to) = match direction {
        Direction::In => (format!("from {name} to this node"), peer, me),
        Direction::Out => (format!("from this node to {name}"), me, peer),
    };
    let why = why.map(|why| format!(": {why}")).unwrap_or_default();
    let message = format!("the link {ends} is {}{why}", link_state(state));
    let (code, hint) = match state {
        LinkState::Up => return,
        LinkState::Refused => (
            codes::LINK_REFUSED,
            "compare the cluster name, the secret and the version of both nodes".to_owned(),
        ),
        LinkState::Down => {
            let to = match to.addresses.peer.as_str() {
                "" => "the peer port of the other node",
                address => address,
            };
            (codes::LINK_DOWN, format!("check on {} that TCP reaches {to}", place(from)))
        }
        LinkState::Connecting => (codes::LINK_CONNECTING, WAIT.to_owned()),
    };
    all.push(problem(code, name.as_str(), message, hint));
}

pub(crate) const fn rank(state: LinkState) -> u8 {
    match state {
        LinkState::Up => 0,
        LinkState::Connecting => 1,
        LinkState::Down => 2,
        LinkState::Refused => 3,
    }
}
