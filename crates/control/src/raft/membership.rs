//! Reads the configuration of the Raft group, and changes it one step at a time.
//!
//! Behaviour of openraft 0.9 that this code relies on:
//!
//! - A configuration takes effect when it is in a member's log, committed or not. openraft refuses
//!   the next one until it is committed.
//! - `change_membership` writes two entries when the voters change: a joint configuration of the
//!   old and new voters, then the new voters alone. It writes the second entry only if its future
//!   still runs, on the same leader, when the first entry is committed. Otherwise the group stays
//!   in the joint configuration until a leader requests another change of the voters. It needs a
//!   majority of both sets meanwhile.
//! - A request for the new voters of a joint configuration writes the second entry alone.
//! - Entries for one node (`add_learner`, `SetNodes`, `RemoveNodes`) keep the voters as they are,
//!   even in a joint configuration. `add_learner` keeps an existing entry of the node.
//!   `RemoveNodes` refuses voters.
//! - With `retain`, a voter that loses its vote becomes a learner. A leader without a vote
//!   continues to lead until its node entry is removed.
//!
//! A change can be interrupted at any moment: the leader dies or loses its term, or `PROPOSE_MAX`
//! is over and the future is dropped.
//!
//! | Interrupted | What is left | What happens next |
//! | --- | --- | --- |
//! | before the first entry is in a log | the old voters | the next round requests the change again, if it is still due |
//! | before the first entry is committed | the old voters or the joint configuration | the next leader overwrites the entry, or commits it with its own first entry |
//! | before the second entry is in a log | the joint configuration | `group_config::next` requests its new voters, before anything else |
//! | before the second entry is committed | the joint configuration or the new voters | as with the first entry, then as above |
//!
//! The last two rows also apply to a group that an older version left in a joint configuration.

use std::collections::{BTreeMap, BTreeSet};

use waxwing_runtime::log;

use super::group::{Group, GroupError, PROPOSE_MAX};
use super::group_config::{ConfigStep, GroupConfig};
use crate::model::ControlState;

/// A learner that lacks more entries than this does not vote yet.
const BEHIND_MAX: u64 = 100;

impl Group {
    /// The configuration as this member knows it. Only the leader fills in `behind`.
    pub fn group_config(&self) -> GroupConfig {
        let metrics = self.shared.raft.metrics().borrow().clone();
        let membership = metrics.membership_config.membership();
        let last = metrics.last_log_index.unwrap_or_default();
        let is_behind = |at: Option<u64>| at.is_none_or(|at| at + BEHIND_MAX < last);
        let replication = metrics.replication.iter().flatten();
        let behind = replication
            .filter(|(_, at)| is_behind(at.as_ref().map(|at| at.index)))
            .map(|(id, _)| *id);
        // Applied entries are committed.
        let changing = metrics.membership_config.log_id().map(|at| at.index)
            > metrics.last_applied.map(|at| at.index);
        let configs = membership.get_joint_config();
        GroupConfig {
            members: membership.nodes().map(|(id, member)| (*id, member.clone())).collect(),
            voters: membership.voter_ids().collect(),
            leader: metrics.current_leader,
            changing,
            unfinished: configs.last().filter(|_| configs.len() > 1).cloned(),
            behind: behind.collect(),
            format: self.reader().read(ControlState::format),
        }
    }

    /// Applies one step as the leader. After an error the configuration may still have changed: see
    /// the table above.
    pub async fn change_config(&self, step: ConfigStep) -> Result<(), GroupError> {
        use openraft::ChangeMembers::{RemoveNodes, ReplaceAllVoters, SetNodes};
        let raft = &self.shared.raft;
        let changes_voters = matches!(step, ConfigStep::SetVoters(_));
        if changes_voters {
            log::debug!("control: voter change begins");
        }
        let changed = async {
            match step {
                ConfigStep::AddLearner(id, member) => raft.add_learner(id, member, false).await,
                ConfigStep::Update(id, member) => {
                    raft.change_membership(SetNodes(BTreeMap::from([(id, member)])), true).await
                }
                ConfigStep::SetVoters(voters) => {
                    raft.change_membership(ReplaceAllVoters(voters), true).await
                }
                ConfigStep::Remove(id) => {
                    raft.change_membership(RemoveNodes(BTreeSet::from([id])), true).await
                }
            }
        };
        // A change of the voters has two entries.
        let limit = PROPOSE_MAX + self.shared.network.margin() * 2;
        let changed = tokio::time::timeout(limit, changed).await;
        if changes_voters {
            log::debug!("control: voter change ends");
        }
        match changed {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(GroupError::Raft(error.to_string())),
            Err(_) => Err(GroupError::Raft("the change took too long".to_owned())),
        }
    }
}
