//! Problems with the other members, and with the links to them.

use std::time::Duration;

use waxwing_link::{Direction, LinkState};
use waxwing_membership::{Member, MemberState, RememberedMember};

use super::place::place;
use super::{DetectedProblem, WAIT, codes, problem};
use crate::inputs::{StatusInputs, link_state};

/// Peers that are found down within this time have probably fallen silent together.
const TOGETHER: Duration = Duration::from_secs(5);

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
    all.extend(cut_off(inputs));
    // A member without a disk has no state, so any other node replaces it.
    let is_complete = (1..=inputs.live()).contains(&inputs.node.expect);
    let lost = inputs.lost.iter().filter(|(_, member)| member.is_durable || !is_complete);
    for (name, RememberedMember { address, .. }) in lost {
        let message = format!("the former member {name} does not answer at {address}");
        let hint = format!(
            "start it, or check the network; if it is gone for good, run: waxwing leave {name}"
        );
        all.push(problem(codes::MEMBER_LOST, name.as_str(), message, hint));
    }
    for member in inputs.members.iter().filter(|member| !member.me) {
        let is_replaced = is_complete && !member.may_be_durable() && !member.network.is_unreachable;
        if member.state == MemberState::Down && !is_replaced {
            let message = format!("{} is down: {}", member.name, why_down(member));
            let hint = if member.network.is_unreachable {
                format!(
                    "allow TCP between all nodes and {}, in both directions",
                    member.addresses.peer
                )
            } else if inputs.live() == 1 && member.network.silent_since.is_some() {
                format!("check the network to {}, and that the node runs", place(member))
            } else {
                format!(
                    "look at {}: does it run, and what is at the end of its log?",
                    place(member)
                )
            };
            all.push(problem(codes::MEMBER_DOWN, member.name.as_str(), message, hint));
        }
        if member.state.is_live() {
            add_link_problem(inputs, member, all);
            all.extend(path_problem(inputs, member));
            if member.version != inputs.node.version {
                let message = format!("{} runs version {}", member.name, member.version);
                let hint = "wait for the end of the upgrade, or upgrade the older node";
                all.push(problem(codes::VERSIONS_DIFFER, member.name.as_str(), message, hint));
            }
        }
    }
}

/// Reports that the last peers of this node have fallen silent together.
fn cut_off(inputs: &StatusInputs) -> Option<DetectedProblem> {
    let times = || inputs.members.iter().filter_map(|member| member.network.silent_since);
    let last = times().max().filter(|_| inputs.live() == 1)?;
    let peers = times().filter(|since| last.since(*since) <= TOGETHER).count();
    let message =
        format!("this node has lost its {peers} peers at once, so its own network may have failed");
    let hint = format!(
        "check the network of {}; if the other nodes see each other, send the clients there",
        place(&inputs.me)
    );
    (peers > 1).then(|| problem(codes::CUT_OFF, "", message, hint))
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

/// The problem of a path on which links connect.
fn path_problem(inputs: &StatusInputs, peer: &Member) -> Option<DetectedProblem> {
    let (name, address) = (&peer.name, &peer.addresses.peer);
    let links = [Direction::In, Direction::Out].map(|direction| inputs.link(name, direction));
    let are_up = links.iter().all(|link| link.is_some_and(|link| link.state == LinkState::Up));
    let (code, message, hint) = if links.iter().flatten().any(|link| link.is_restarting) {
        (
            codes::LINK_RESTARTING,
            format!("the link with {name} connects and breaks again and again"),
            format!(
                "check that large packets reach {}: ping -M do -s 1472 HOST; if not, lower the MTU",
                place(peer)
            ),
        )
    } else if peer.network.is_relayed {
        (
            codes::LINK_RELAYED,
            format!("TCP is blocked from this node to {name}; a third node relays their link"),
            format!("allow TCP from {} to {address}", place(&inputs.me)),
        )
    } else if peer.network.is_slow && are_up {
        (
            codes::MEMBER_SLOW,
            format!("{name} answers late; joins, reads and confirmed publishes don't wait for it"),
            format!(
                "check the load on {}, and the bandwidth and loss on the way to it",
                place(peer)
            ),
        )
    } else {
        return None;
    };
    Some(problem(code, name.as_str(), message, hint))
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
