//! Decides whether a node may lack topic rules of the cluster, from its copy of the Raft state and
//! from what its peers report.
//!
//! Invariant: no time limit opens a node that has seen a written state and has no copy of one.

use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_membership::{Member, MemberState, SharedMembers};

/// How long a node may take to receive changes that its peers already have. The rules differ for
/// longer without a quorum, or if the nodes have different access files.
const CATCH_UP_MAX: Duration = Duration::from_secs(5);

/// This node's copy of the Raft state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OwnCopy {
    None,
    /// No namespace, key or lease was ever created in it.
    Empty,
    Written,
}

/// What the node sees at one moment.
#[derive(Debug, Clone)]
pub(super) struct Observation {
    pub(super) copy: OwnCopy,
    /// Digest of the rules that this node applies.
    pub(super) rules: Option<u64>,
    /// The node sees the members that its seeds have named.
    pub(super) sees_expected: bool,
    /// The node is linked with its peers, or has tried for long enough.
    pub(super) has_tried_to_connect: bool,
    /// The configuration names other nodes.
    pub(super) expects_others: bool,
    /// The cluster had no Raft group when this node last saw other members.
    pub(super) had_no_group: bool,
    pub(super) members: SharedMembers,
}

/// Why the node may lack rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClosedReason {
    /// This ends within seconds.
    Starting,
    /// The node has no copy, and has found none of the other nodes.
    Alone,
    /// A peer has reported a written state.
    NoCopy,
}

#[derive(Debug, Default)]
pub(super) enum Knowledge {
    #[default]
    Unknown,
    /// None of these members had a written state, so there were no rules.
    NoRules(SharedMembers),
    /// The first change was written at this time, while the node was open. The node receives it a
    /// moment later, like any other change.
    FirstChange(Time),
    /// A peer has reported a written state.
    Awaited,
    /// The node has a written copy since this time. It may be outdated.
    CatchingUp(Time),
    Known,
}

impl Observation {
    fn written_peers(&self) -> impl Iterator<Item = &Member> {
        let is_written = |member: &&Member| {
            member.control.and_then(|control| control.group).is_some_and(|group| group.written)
        };
        self.members.iter().filter(|member| !member.me).filter(is_written)
    }

    /// Whether a peer with a written state applies other rules than this node.
    pub(super) fn has_other_rules(&self) -> bool {
        self.written_peers().any(|peer| peer.rules != self.rules)
    }

    /// Whether this node applies the rules of a ready peer, if any has rules.
    fn is_current(&self) -> bool {
        let ready = self.members.live_peers().filter(|peer| peer.state == MemberState::Ready);
        let mut rules = ready.filter_map(|peer| peer.rules).peekable();
        self.sees_expected && (rules.peek().is_none() || rules.any(|it| Some(it) == self.rules))
    }

    /// Why a written state may exist, although no peer has reported one.
    fn closed_reason(&self) -> Option<ClosedReason> {
        let needs_peers = self.copy == OwnCopy::None && self.expects_others;
        // A peer that has just started reports its state a moment later.
        let has_reports = self.members.live_peers().all(|peer| peer.control.is_some());
        if !self.sees_expected || !has_reports || needs_peers && !self.has_tried_to_connect {
            return Some(ClosedReason::Starting);
        }
        let is_alone = self.members.live_peers().next().is_none();
        (needs_peers && is_alone && !self.had_no_group).then_some(ClosedReason::Alone)
    }

    /// Whether the cluster has no Raft group. `None` while the node has no reports to tell by.
    pub(super) fn has_no_group(&self) -> Option<bool> {
        let mut reports = self.members.iter().filter(|it| !it.me).filter_map(|it| it.control);
        if self.copy != OwnCopy::None || reports.any(|report| report.group.is_some()) {
            return Some(false);
        }
        let mut peers = self.members.live_peers().peekable();
        let has_reports = peers.peek().is_some() && peers.all(|peer| peer.control.is_some());
        (self.sees_expected && has_reports).then_some(true)
    }
}

impl Knowledge {
    /// Whether the node stays open for the rest of its run.
    pub(super) const fn is_final(&self) -> bool {
        matches!(self, Self::Known)
    }

    /// Whether the answer can change without a change of the members or of the Raft state.
    pub(super) const fn needs_time(&self) -> bool {
        !matches!(self, Self::NoRules(_) | Self::Known)
    }

    /// Returns why the node must be closed, or `None` if it may be open.
    pub(super) fn update(&mut self, seen: &Observation, now: Time) -> Option<ClosedReason> {
        let is_late = |since: &Time| now.since(*since) >= CATCH_UP_MAX;
        let has_written_peer = seen.written_peers().next().is_some();
        let is_written = seen.copy == OwnCopy::Written;
        *self = match &*self {
            Self::Known => Self::Known,
            Self::NoRules(_) | Self::FirstChange(_) if is_written => Self::Known,
            Self::CatchingUp(since) if is_late(since) => Self::Known,
            _ if is_written && seen.is_current() => Self::Known,
            Self::CatchingUp(since) => Self::CatchingUp(*since),
            _ if is_written => Self::CatchingUp(now),
            Self::FirstChange(since) if !is_late(since) => Self::FirstChange(*since),
            Self::FirstChange(_) | Self::Awaited => Self::Awaited,
            Self::NoRules(before) if has_written_peer => {
                let was_empty = |peer: &Member| {
                    before.get(&peer.name).is_some_and(|before| {
                        before.incarnation == peer.incarnation
                            && before.state.is_live()
                            && before.control.is_some()
                    })
                };
                match seen.written_peers().all(was_empty) {
                    true => Self::FirstChange(now),
                    false => Self::Awaited,
                }
            }
            Self::Unknown if has_written_peer => Self::Awaited,
            Self::Unknown if seen.closed_reason().is_some() => Self::Unknown,
            Self::Unknown | Self::NoRules(_) => Self::NoRules(seen.members.clone()),
        };
        match self {
            Self::Unknown => seen.closed_reason(),
            Self::Awaited => Some(ClosedReason::NoCopy),
            Self::CatchingUp(_) => Some(ClosedReason::Starting),
            Self::NoRules(_) | Self::FirstChange(_) | Self::Known => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use waxwing_base::types::{Incarnation, NodeName, Time};
    use waxwing_membership::{
        Addresses, ControlGroup, Load, Member, MemberState, Members, RaftMembership,
    };

    use super::{ClosedReason, Knowledge, Observation, OwnCopy};

    /// A ready peer that has not reported its state (`?`), has no group (`-`), an `e`mpty state, a
    /// `w`ritten one, or one with `r`ules.
    fn peer((at, kind): (usize, char)) -> (NodeName, Member) {
        let name = NodeName::parse(&format!("n{at}")).unwrap();
        let group = ControlGroup { id: [1; 16], written: kind != 'e', ..ControlGroup::default() };
        let group = (kind != '-').then_some(group);
        let member = Member {
            name: name.clone(),
            incarnation: Incarnation(1),
            addresses: Addresses::default(),
            version: String::new(),
            state: MemberState::Ready,
            load: Load::default(),
            control: (kind != '?').then_some(RaftMembership {
                id: 1,
                durable: true,
                group,
                format: 2,
            }),
            rules: (kind == 'r').then_some(7),
            apps: None,
            traits: Default::default(),
            me: false,
            since: Time::ZERO,
            problem: None,
            network: Default::default(),
        };
        (name, member)
    }

    /// The second, this node's copy, its peers, and the expected answer.
    type Step = (u64, OwnCopy, &'static str, Option<ClosedReason>);

    /// The node has tried to connect from second 1 on.
    fn check(story: &str, expects_others: bool, steps: &[Step]) {
        let mut knowledge = Knowledge::default();
        for (second, copy, peers, expected) in steps {
            let seen = Observation {
                copy: *copy,
                rules: None,
                sees_expected: true,
                has_tried_to_connect: *second > 0,
                expects_others,
                had_no_group: false,
                members: Arc::new(Members {
                    by_name: peers.chars().enumerate().map(peer).collect(),
                }),
            };
            let reason = knowledge.update(&seen, Time::from_millis(second * 1_000));
            assert_eq!(reason, *expected, "{story}, second {second}");
        }
    }

    #[test]
    fn node_opens_only_if_it_lacks_no_rules() {
        use OwnCopy::{Empty, None as No, Written};
        let [starting, alone, no_copy] =
            [ClosedReason::Starting, ClosedReason::Alone, ClosedReason::NoCopy].map(Some);
        let stories: [(&str, &[Step]); 11] = [
            ("no group", &[(0, No, "--", starting), (1, No, "--", None), (9, No, "", None)]),
            ("empty group", &[(1, No, "?", starting), (2, No, "e", None)]),
            (
                "no seed answers",
                &[(0, No, "", starting), (99, No, "", alone), (100, Empty, "", None)],
            ),
            (
                "no quorum",
                &[(0, No, "w", no_copy), (99, No, "w", no_copy), (100, Written, "w", None)],
            ),
            (
                "the peer dies",
                &[(1, No, "w", no_copy), (2, No, "-", no_copy), (99, Empty, "e", no_copy)],
            ),
            ("own disk", &[(0, Written, "", None), (1, Written, "r", None)]),
            ("empty disk", &[(0, Empty, "", None), (1, Empty, "w", no_copy)]),
            (
                "older disk",
                &[
                    (0, Written, "r", starting),
                    (4, Written, "r", starting),
                    (5, Written, "r", None),
                ],
            ),
            ("old nodes appear", &[(1, No, "-", None), (2, No, "-w", no_copy)]),
            ("first change", &[(1, No, "-", None), (2, No, "w", None), (3, Written, "r", None)]),
            (
                "first change is missed",
                &[(1, No, "e", None), (2, No, "w", None), (7, No, "w", no_copy)],
            ),
        ];
        for (story, steps) in stories {
            check(story, true, steps);
        }
        check("single node", false, &[(0, No, "", None), (1, No, "w", no_copy)]);
    }
}
