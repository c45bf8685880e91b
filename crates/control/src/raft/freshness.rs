//! Decides whether this member's copy of the state is fresh: a leader with a quorum has recently
//! confirmed that the copy lacks nothing. This is the read index of Ongaro's thesis on Raft, so it
//! writes no entry.
//!
//! Invariant: evidence has the time of its request, not of its reply. So it expires even if
//! openraft hangs on the disk, and replies from before a pause of the process prove nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;
use waxwing_base::types::Time;

use super::calls::{Reply, RpcRequest};
use super::group::Group;
use super::network::Network;
use super::types::RaftId;

/// How often a member with a fresh copy requests the next confirmation.
pub(crate) const CONFIRM_EVERY: Duration = Duration::from_secs(2);
/// A copy is fresh for this time after its confirmation, plus the margin for the distance.
const FRESH_FOR: Duration = Duration::from_secs(5);
/// Limit for the leader's reply.
const REPLY_MAX: Duration = Duration::from_secs(1);

/// For each member, when this member sent the last append or vote request that it has accepted.
#[derive(Debug, Default)]
pub(super) struct Accepted(Mutex<BTreeMap<RaftId, Time>>);

impl Accepted {
    pub(super) fn note(&self, by: RaftId, sent: Time) {
        let mut all = self.0.lock();
        all.retain(|_, at| sent.since(*at) < FRESH_FOR * 2);
        all.entry(by).and_modify(|at| *at = sent.max(*at)).or_insert(sent);
    }
}

impl Network {
    /// Whether a majority of the voters has accepted requests that are younger than `age_max`.
    pub(super) fn is_followed_within(&self, age_max: Duration) -> bool {
        let Some(metrics) = self.metrics.get() else { return false };
        let config = metrics.borrow().membership_config.clone();
        let (accepted, now) = (self.accepted.0.lock(), self.clock.now());
        let follows = |id: &&RaftId| {
            **id == self.me || accepted.get(id).is_some_and(|at| now.since(*at) <= age_max)
        };
        let sets = config.membership().get_joint_config();
        sets.iter().all(|set| set.iter().filter(follows).count() * 2 > set.len())
    }
}

impl Group {
    /// Requests a confirmation of this member's copy. Returns whether it has arrived.
    pub(crate) async fn confirm_copy(&self) -> bool {
        let (began, mut applied) = (self.shared.clock.now(), self.reader().watch());
        let has_all = async {
            let needed = self.needed_index().await?;
            applied.wait_for(|index| *index >= needed).await.ok().map(drop)
        };
        let is_confirmed = timeout(self.fresh_for(), has_all).await == Ok(Some(()));
        if is_confirmed {
            *self.shared.confirmed_at.lock() = Some(began);
        }
        is_confirmed
    }

    /// When a leader with a quorum last confirmed that this copy lacks nothing.
    pub(crate) fn confirmed_at(&self) -> Option<Time> {
        *self.shared.confirmed_at.lock()
    }

    pub(crate) fn is_fresh(&self) -> bool {
        self.confirmed_at().is_some_and(|at| self.shared.clock.now().since(at) < self.fresh_for())
    }

    fn fresh_for(&self) -> Duration {
        FRESH_FOR + self.shared.network.margin()
    }

    /// The index that a complete copy has. `None` if no leader with a quorum answers.
    async fn needed_index(&self) -> Option<u64> {
        let report = self.report();
        if report.leads {
            return self.commit_index().await;
        }
        let id = self.shared.raft.metrics().borrow().current_leader?;
        let leader = report.leader.filter(|_| report.stopped.is_none())?;
        match self.shared.network.call(id, &leader, RpcRequest::CommitIndex, REPLY_MAX).await {
            Ok(Reply::CommitIndex(index)) => index,
            _ => None,
        }
    }

    /// The index of the last committed entry, if this member leads with a quorum. It does not
    /// return while openraft waits for the disk.
    pub(super) async fn commit_index(&self) -> Option<u64> {
        let committed = self.shared.raft.with_raft_state(|state| state.committed).await.ok()??;
        let report = self.report();
        // A new leader knows all committed entries only once it has committed one of its own.
        let is_complete = committed.leader_id.term == report.term;
        (report.leads && report.quorum && is_complete).then_some(committed.index)
    }
}
