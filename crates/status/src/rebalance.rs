//! Moves the surplus sessions of application servers to the nodes with fewer, as a drain does.
//!
//! Invariant: a run moves only attachments that are older than its plan. So it moves each session
//! at most once, even if a load balancer sends it back.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use waxwing_base::types::Time;
use waxwing_broker::{MOVE_MAX, Movable, MoveRequest};
use waxwing_membership::{Member, MemberState};

use super::peers::{Call, Reply};
use super::{SilentNode, StatusHandle};

/// Sessions that leave each node in a second, by default and at most.
const RATE: u32 = 20;
pub const RATE_MAX: u32 = 1_000;
const ANSWER_MAX: Duration = Duration::from_secs(2);
const STEP: Duration = Duration::from_secs(1);
/// A run whose node has died blocks other runs for this time.
const CLAIM: Duration = Duration::from_secs(15);
/// The interval of the checks whether all sessions have left.
const CHECK: Duration = Duration::from_millis(200);

/// The run that has reserved the cluster, and until when. Only the first node by name has one.
#[derive(Debug, Default)]
pub(super) struct ActiveRun(Mutex<(String, Time)>);

/// The JSON document of `waxwing rebalance`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rebalance {
    pub nodes: Vec<NodeShare>,
    /// Nodes that take no part, or that have stopped answering.
    pub skipped: Vec<SilentNode>,
    /// Sessions that should move.
    pub planned: u64,
    /// Sessions that have received a request to move.
    pub requested: u64,
    /// The part of `requested` that is on its old node again, or still, by the name of the server.
    pub returned: BTreeMap<String, u64>,
    /// Whether this run has done nothing, because another one is active.
    pub is_refused: bool,
    /// Whether this is the last document of the run, also of a dry one.
    pub is_done: bool,
}

/// The numbers of a node's sessions that can move.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeShare {
    pub name: String,
    pub before: u64,
    pub share: u64,
    /// `None` before the end, and if the node has not answered.
    pub after: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum MoveCall {
    Count,
    /// Reserves the cluster for a run, or ends that.
    Claim {
        run: String,
        is_active: bool,
    },
    /// As in `MoveRequest`.
    Move {
        after: u64,
        until: u64,
        most: u64,
        keep: u64,
        address: String,
    },
    /// As in `Broker::end_moves`.
    End {
        from: u64,
    },
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct MoveReply {
    /// As in `Movable`, after the call.
    count: u64,
    next: u64,
    leaving: u64,
    /// Whether another run has reserved the cluster.
    is_taken: bool,
    /// The rank of the last attachment that should move.
    last: Option<u64>,
    /// The sessions that the call has returned, by name.
    names: BTreeMap<String, u64>,
}

/// The moves away from one node.
struct Source<'a> {
    member: &'a Member,
    keep: u64,
    /// As in `MoveRequest`.
    after: u64,
    until: u64,
    /// How many sessions each node has yet to receive.
    targets: Vec<(&'a Member, u64)>,
    requested: BTreeMap<String, u64>,
}

/// An even share for each count. The fullest nodes keep the remainder, so that the fewest move.
fn shares(counts: &[u64]) -> Vec<u64> {
    let (total, nodes) = (counts.iter().sum::<u64>(), counts.len().max(1) as u64);
    let mut fullest = Vec::from_iter(0..counts.len());
    fullest.sort_by_key(|at| Reverse(counts[*at]));
    let mut shares = vec![total / nodes; counts.len()];
    fullest.into_iter().take((total % nodes) as usize).for_each(|at| shares[at] += 1);
    shares
}

/// For each node, the nodes that receive its surplus, with their numbers of sessions.
fn moves(counts: &[u64], shares: &[u64]) -> Vec<Vec<(usize, u64)>> {
    let mut room = Vec::from_iter(counts.iter().zip(shares).map(|(n, it)| it.saturating_sub(*n)));
    let of_node = |(count, share): (&u64, &u64)| {
        let (mut surplus, mut moves) = (count.saturating_sub(*share), Vec::new());
        for (to, room) in room.iter_mut().enumerate() {
            let sessions = surplus.min(*room);
            (surplus, *room) = (surplus - sessions, *room - sessions);
            moves.extend((sessions > 0).then_some((to, sessions)));
        }
        moves
    };
    counts.iter().zip(shares).map(of_node).collect()
}

impl StatusHandle {
    /// Sends the plan to `reports`, then the progress of each second, and last the result. No
    /// further session moves when `reports` is closed. A `rate` of 0 means the default.
    pub fn rebalance(
        &self,
        is_dry_run: bool,
        rate: u32,
        reports: mpsc::Sender<Rebalance>,
    ) -> BoxFuture<'_, ()> {
        let rate = if rate == 0 { RATE } else { rate };
        Box::pin(async move {
            let members = self.shared.deps.membership.members();
            let mut report = Rebalance::default();
            let (members, mut sources) = self.plan(members.iter().collect(), &mut report).await;
            let deps = &self.shared.deps;
            let run = format!("{} {:?}", deps.node.name, deps.clock.now());
            let claim = async |is_active| {
                let call = MoveCall::Claim { run: run.clone(), is_active };
                let Some(first) = members.first() else { return true };
                !self.call_moves(first, call).await.is_ok_and(|reply| reply.is_taken)
            };
            report.is_refused = !is_dry_run && !claim(true).await;
            if is_dry_run || report.is_refused {
                _ = reports.send(Rebalance { is_done: true, ..report }).await;
                return;
            }
            while reports.send(report.clone()).await.is_ok()
                && sources.iter().any(|source| !source.targets.is_empty())
            {
                if report.requested > 0 {
                    tokio::time::sleep(STEP).await;
                }
                let steps = sources.iter_mut().map(|source| self.step(source, rate.into()));
                for silent in join_all(steps).await.into_iter().filter_map(Result::err) {
                    if report.skipped.iter().all(|other| other.name != silent.name) {
                        report.skipped.push(silent);
                    }
                }
                claim(true).await;
                report.requested = sources.iter().flat_map(|it| it.requested.values()).sum();
            }
            for returned in join_all(sources.iter().map(|source| self.finish(source))).await {
                for (name, sessions) in returned {
                    *report.returned.entry(name).or_default() += sessions;
                }
            }
            claim(false).await;
            let counts = members.iter().map(|member| self.call_moves(member, MoveCall::Count));
            for (node, reply) in report.nodes.iter_mut().zip(join_all(counts).await) {
                node.after = reply.ok().map(|reply| reply.count);
            }
            _ = reports.send(Rebalance { is_done: true, ..report }).await;
        })
    }

    /// Returns the members of `Rebalance::nodes`, and those with a surplus.
    async fn plan<'a>(
        &self,
        all: Vec<&'a Member>,
        report: &mut Rebalance,
    ) -> (Vec<&'a Member>, Vec<Source<'a>>) {
        let replies = join_all(all.iter().map(|it| self.call_moves(it, MoveCall::Count))).await;
        let (mut members, mut counts, mut ends) = (Vec::new(), Vec::new(), Vec::new());
        for (member, reply) in all.into_iter().zip(replies) {
            match reply {
                Ok(MoveReply { count, next, .. }) => {
                    members.push(member);
                    counts.push(count);
                    ends.push(next);
                }
                Err(silent) => report.skipped.push(silent),
            }
        }
        let (shares, mut sources) = (shares(&counts), Vec::new());
        for (at, moves) in moves(&counts, &shares).into_iter().enumerate() {
            let (member, before, share) = (members[at], counts[at], shares[at]);
            report.nodes.push(NodeShare {
                name: member.name.to_string(),
                before,
                share,
                after: None,
            });
            report.planned += before.saturating_sub(share);
            let targets = Vec::from_iter(moves.into_iter().map(|(to, it)| (members[to], it)));
            if !targets.is_empty() {
                let (until, requested) = (ends[at], BTreeMap::new());
                sources.push(Source { member, keep: share, after: 0, until, targets, requested });
            }
        }
        (members, sources)
    }

    /// Moves at most `left` sessions of one node.
    async fn step(&self, source: &mut Source<'_>, mut left: u64) -> Result<(), SilentNode> {
        while left > 0
            && let Some((target, wanted)) = source.targets.pop()
        {
            self.check_ready(target)?;
            let (most, address) = (wanted.min(left), target.addresses.grpc.clone());
            let Source { after, until, keep, .. } = *source;
            let call = MoveCall::Move { after, until, most, keep, address };
            let reply = self.call_moves(source.member, call).await;
            let MoveReply { last, names, .. } = reply.inspect_err(|_| source.targets.clear())?;
            let moved: u64 = names.values().sum();
            source.after = last.unwrap_or(after);
            for (name, sessions) in names {
                *source.requested.entry(name).or_default() += sessions;
            }
            left -= most;
            if moved < most {
                source.targets.clear();
            } else if moved < wanted {
                source.targets.push((target, wanted - moved));
            }
        }
        Ok(())
    }

    /// Waits for the moves of one node. Returns the sessions that are there again, or still.
    async fn finish(&self, source: &Source<'_>) -> BTreeMap<String, u64> {
        let left = async {
            let count = || self.call_moves(source.member, MoveCall::Count);
            while count().await.is_ok_and(|reply| reply.leaving > 0) {
                tokio::time::sleep(CHECK).await;
            }
        };
        _ = tokio::time::timeout(MOVE_MAX, left).await;
        let end = self.call_moves(source.member, MoveCall::End { from: source.until }).await;
        let here = end.map(|reply| reply.names).unwrap_or_default().into_iter();
        here.filter_map(|(name, it)| Some((name.clone(), it.min(*source.requested.get(&name)?))))
            .collect()
    }

    /// Fails unless this start of the member takes clients.
    fn check_ready(&self, member: &Member) -> Result<(), SilentNode> {
        let members = self.shared.deps.membership.members();
        let reason = match members.get(&member.name) {
            Some(now) if now.incarnation != member.incarnation => "it has restarted".to_owned(),
            Some(now) if now.state != MemberState::Ready => format!("it is {}", now.state.as_str()),
            Some(now) if now.addresses.grpc.is_empty() => "it has no gRPC address".to_owned(),
            Some(_) => return Ok(()),
            None => "it has left".to_owned(),
        };
        Err(SilentNode { name: member.name.to_string(), reason })
    }

    async fn call_moves(&self, member: &Member, call: MoveCall) -> Result<MoveReply, SilentNode> {
        self.check_ready(member)?;
        if member.me {
            return Ok(self.moves_here(call));
        }
        let reason = match self.call_peer(&member.name, &Call::Moves(call), ANSWER_MAX).await {
            Ok(Reply::Moves(reply)) => return Ok(reply),
            Ok(_) => "its answer belongs to another call".to_owned(),
            Err(reason) => reason,
        };
        Err(SilentNode { name: member.name.to_string(), reason })
    }

    pub(super) fn moves_here(&self, call: MoveCall) -> MoveReply {
        let (broker, mut reply) = (&self.shared.deps.broker, MoveReply::default());
        match call {
            MoveCall::Count => {}
            MoveCall::Claim { run, is_active } => {
                let (mut active, now) =
                    (self.shared.active_run.0.lock(), self.shared.deps.clock.now());
                reply.is_taken = active.0 != run && now < active.1;
                if !reply.is_taken {
                    *active = (run, if is_active { now + CLAIM } else { now });
                }
            }
            MoveCall::Move { after, until, most, keep, address } => {
                let request = MoveRequest { after, until, most, keep, address };
                for (rank, name) in broker.move_sessions(&request) {
                    reply.last = Some(rank);
                    *reply.names.entry(name).or_default() += 1;
                }
            }
            MoveCall::End { from } => reply.names = broker.end_moves(from),
        }
        let Movable { count, next, leaving } = broker.movable();
        MoveReply { count, next, leaving, ..reply }
    }
}

#[cfg(test)]
mod tests {
    use super::{moves, shares};

    #[test]
    fn fewest_sessions_move_for_even_shares() {
        for (counts, expected) in [
            (&[][..], &[][..]),
            (&[5], &[&[][..]]),
            (&[1, 0, 1], &[&[], &[], &[]]),
            (&[19, 11, 0], &[&[(2, 9)], &[(2, 1)], &[]]),
            (&[0, 301, 0], &[&[], &[(0, 100), (2, 100)], &[]]),
        ] {
            assert_eq!(moves(counts, &shares(counts)), expected, "{counts:?}");
        }
    }
}
