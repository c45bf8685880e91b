//! Problems of the membership as this node sees it, for status reports.

use std::net::SocketAddr;

use waxwing_base::types::{NodeName, Time};
use waxwing_runtime::problem_codes::{self as codes, ProblemCode};

use super::envelope::Refusal;
use super::gossip_socket::Skew;
use super::view::Conflict;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub code: &'static ProblemCode,
    pub message: String,
    pub hint: String,
    pub since: Time,
}

#[derive(Debug)]
pub(super) struct Findings<'a> {
    pub(super) conflicts: &'a [Conflict],
    pub(super) left_out: &'a [NodeName],
    pub(super) members_max: usize,
    pub(super) isolated: Option<&'a str>,
    /// Whether this node is isolated because other members refuse it.
    pub(super) is_refused: bool,
    pub(super) skewed: &'a [Skew],
    /// Recent source of datagrams that no key of this node opens.
    pub(super) unknown_key: Option<SocketAddr>,
    /// Seeds that do not answer while no other member is known.
    pub(super) unanswered: Option<&'a str>,
    /// The advertised peer address, if it is on loopback and a seed is not.
    pub(super) loopback: Option<&'a str>,
    /// Linked members with which UDP fails.
    pub(super) without_udp: &'a [(NodeName, SocketAddr)],
    pub(super) not_stored: Option<&'a str>,
}

/// Lists the current problems. A problem that was in `before` keeps its `since`.
pub(super) fn list(found: &Findings<'_>, before: &[Problem], now: Time) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut report = |code: &'static ProblemCode, message: String, hint: &str| {
        let known = before.iter().find(|old| old.code == code && old.message == message);
        let since = known.map_or(now, |old| old.since);
        problems.push(Problem { code, message, hint: hint.to_owned(), since });
    };
    for Conflict { name, holder, claimant } in found.conflicts {
        report(
            codes::NAME_IN_USE,
            format!("name `{name}` is in use by two nodes, at {holder} and at {claimant}"),
            &format!("give the node at {claimant} another node.name, and start it again"),
        );
    }
    for name in found.left_out {
        let max = found.members_max;
        report(
            codes::TOO_MANY_MEMBERS,
            format!("`{name}` cannot join: the cluster has its maximum of {max} members"),
            "raise limits.members on every node, and restart the nodes",
        );
    }
    if let Some(why) = found.isolated {
        let hint = if found.is_refused {
            "change node.name or limits.members if the message names them, and start this node again"
        } else {
            "check from another host that TCP and UDP reach the peer port of this node"
        };
        report(codes::ISOLATED, why.to_owned(), hint);
    }
    for Skew { name, ahead_ms, .. } in found.skewed {
        // Rounded to tens of seconds, because every new text counts as a new problem.
        let tens = ahead_ms.unsigned_abs() / 10_000 * 10;
        let side = if *ahead_ms > 0 { "ahead of" } else { "behind" };
        report(
            codes::CLOCK_SKEW,
            format!(
                "the clock of `{name}` is over {tens} s {side} this node's; its gossip is dropped"
            ),
            "run date -u on both hosts, and set the wrong clock with NTP",
        );
    }
    if let Some(source) = found.unknown_key {
        report(
            codes::UNKNOWN_KEY,
            format!(
                "gossip from {source} is dropped: it is sealed with another secret or cluster name"
            ),
            &format!(
                "look at host {}: if it runs a node of this cluster, compare cluster.name and the secret",
                source.ip()
            ),
        );
    }
    if let Some(seeds) = found.unanswered {
        report(
            codes::SEEDS_UNREACHABLE,
            format!("this node is alone: no answer from its seeds {seeds}"),
            "look at the hosts of the seeds: do they run, with the same cluster.name and secret, and \
             does UDP reach their peer addresses?",
        );
    }
    if let Some(address) = found.loopback {
        report(
            codes::LOOPBACK_ADDRESS,
            format!("this node's peer address {address} is on loopback, but its seeds are not"),
            "set listen.peer and advertise.peer to an address that other hosts reach; for a name, \
             check its line in /etc/hosts",
        );
    }
    for (name, address) in found.without_udp {
        report(
            codes::UDP_BLOCKED,
            format!("UDP is blocked between this node and {name}; their gossip uses TCP"),
            &format!(
                "allow UDP in both directions between this node's peer port and {address}; a node \
                 that restarts needs UDP to join"
            ),
        );
    }
    if let Some(why) = found.not_stored {
        report(
            codes::INCARNATION_NOT_STORED,
            format!("cannot store this node's incarnation on disk: {why}"),
            "check the free space and the permissions of node.data_dir",
        );
    }
    problems
}

/// Describes that other nodes cannot reach this node. `source` is where its datagrams come from.
pub(super) fn unreachable(advertised: &str, source: SocketAddr) -> String {
    format!(
        "other nodes cannot reach this node at its advertised peer address {advertised}; its \
         datagrams come from {source}"
    )
}

/// Describes why other members refuse this node.
pub(super) fn refused(name: &NodeName, refusal: Refusal) -> String {
    let why = match refusal {
        Refusal::NameInUse(holder) => format!("name `{name}` is in use by {}", holder.address),
        Refusal::Floor(floor) => format!("incarnations of `{name}` up to {floor} are outdated"),
        Refusal::Full { max } => format!("it has its maximum of {max} members"),
    };
    format!("refused by the cluster: {why}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nothing() -> Findings<'static> {
        Findings {
            conflicts: &[],
            left_out: &[],
            members_max: 3,
            isolated: None,
            is_refused: false,
            skewed: &[],
            unknown_key: None,
            unanswered: None,
            not_stored: None,
            loopback: None,
            without_udp: &[],
        }
    }

    #[test]
    fn problem_keeps_its_age_until_it_ends() {
        let isolated = Findings { isolated: Some("why"), ..nothing() };
        let first = list(&isolated, &[], Time::from_millis(5));
        let second = list(&isolated, &first, Time::from_millis(9));
        assert_eq!(first, second);
        let other = Findings { isolated: Some("else"), ..nothing() };
        assert_eq!(list(&other, &first, Time::from_millis(9))[0].since, Time::from_millis(9));
        assert!(list(&nothing(), &first, Time::from_millis(9)).is_empty());
    }

    #[test]
    fn every_problem_has_a_first_step() {
        let (node, address) = (|name| NodeName::parse(name).unwrap(), "10.0.0.7:7401");
        let [holder, claimant] = [address, "10.0.0.8:7401"].map(|it| it.parse().unwrap());
        let found = Findings {
            conflicts: &[Conflict { name: node("b"), holder, claimant }],
            left_out: &[node("d")],
            isolated: Some("no member hears it"),
            unknown_key: Some(claimant),
            unanswered: Some(address),
            not_stored: Some("disk full"),
            loopback: Some("web-a:7401"),
            without_udp: &[(node("c"), holder)],
            ..nothing()
        };
        let refused = refused(&node("a"), Refusal::Full { max: 3 });
        let refused = Findings { isolated: Some(refused.as_str()), is_refused: true, ..nothing() };
        let problems = [found, refused].map(|found| list(&found, &[], Time::ZERO)).concat();
        assert_eq!(problems.len(), 9);
        for Problem { hint, .. } in problems {
            let verb = hint.split(' ').next().unwrap();
            let verbs = ["allow", "change", "check", "give", "look", "raise", "set"];
            assert!(verbs.contains(&verb), "{hint}");
        }
    }
}
