//! Allows an election only if a majority has lost the leader. This is the pre-vote of Ongaro's
//! thesis on Raft, which openraft 0.9 lacks.
//!
//! Without it, a voter that is slow, cut off or just started raises its term, and so deposes a
//! leader that all others hear.
//!
//! Invariant: the check only delays openraft's own elections, so Raft's safety does not depend on
//! it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::calls::{Reply, RpcRequest};
use super::group::{ELECTION_MS, Group};
use super::network::{CALL_MAX, Failed};

/// Pause between two checks while there is no leader.
const PAUSE: Duration = Duration::from_millis(100);

impl Group {
    /// Whether this member leads with a quorum, or is within the lease of a leader.
    pub(super) fn has_leader(&self) -> bool {
        let report = self.report();
        if report.leads { report.quorum } else { self.has_heard_within(ELECTION_MS.1) }
    }

    /// Allows or forbids elections, until this member has a leader or has stopped. Call it again
    /// within the shortest election timeout.
    pub(crate) async fn guard_elections(&self) {
        let (raft, network) = (&self.shared.raft, &self.shared.network);
        raft.runtime_config().elect(false);
        while !self.has_leader() && self.report().stopped.is_none() {
            let term = self.report().term;
            // Calls of openraft also check the disk, but end before a far member answers.
            let is_checked = network.check_disk(None).await.is_ok();
            if is_checked && self.majority_lacks_leader().await && !self.has_leader() {
                raft.runtime_config().elect(true);
                let mut metrics = raft.metrics();
                let begun = metrics.wait_for(|it| it.current_term != term);
                let _ = tokio::time::timeout(Duration::from_millis(ELECTION_MS.1), begun).await;
                raft.runtime_config().elect(false);
                if self.report().term != term {
                    // The election ends before the next one begins.
                    tokio::time::sleep(network.margin()).await;
                }
            } else {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    async fn majority_lacks_leader(&self) -> bool {
        let network = &self.shared.network;
        let (others, voters) = network.members();
        if !voters.contains(&network.me) || self.report().leads {
            return false;
        }
        let config = self.shared.raft.metrics().borrow().membership_config.clone();
        let others = others.iter().filter(|(id, _)| voters.contains(id));
        let mut answers: FuturesUnordered<_> = others
            .map(|(id, member)| async move {
                (*id, network.call(*id, member, RpcRequest::HasLeader, CALL_MAX).await)
            })
            .collect();
        let mut agreed = BTreeSet::from([network.me]);
        let sets = config.membership().get_joint_config();
        while !sets.iter().all(|set| set.intersection(&agreed).count() * 2 > set.len()) {
            match answers.next().await {
                // Members without a group refuse this request.
                Some((id, Ok(Reply::HasLeader(false)) | Err(Failed::Refused(_)))) => {
                    agreed.insert(id);
                }
                Some(_) => {}
                None => return false,
            }
        }
        true
    }
}
