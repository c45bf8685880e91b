//! Starts a group at an operator's request: `control init` and `control restore`.

use std::time::Duration;

use waxwing_runtime::supervise::blocking;

use super::super::model::{ControlState, GroupId};
use super::ControlHandle;

/// Limit for starting a group. The members must settle, and the other voters must answer.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Why no new group has started.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BootstrapError {
    #[error("this node is in the group {0} already")]
    HasGroup(GroupId),
    #[error("the group {0} exists already and will add this node; wait for it")]
    OthersHave(GroupId),
    #[error("this node has no group to recover; run the command on a node of the lost group")]
    NoCopy,
    #[error("the group {0} has a quorum, so it needs no recovery")]
    HasQuorum(GroupId),
    #[error("the group {0} is not empty, so no backup can replace it")]
    Written(GroupId),
    #[error("not a complete backup: {0}")]
    BadBackup(String),
    #[error(
        "these nodes run an earlier version than the backup, and can't read it: {}",
        .0.join(", ")
    )]
    OldMembers(Vec<String>),
    #[error("{0}")]
    Failed(String),
    #[error("the group has started but has no leader yet: most of its voters do not answer")]
    NoLeader,
}

impl ControlHandle {
    /// Starts a group with the live members. Returns when it has a leader.
    pub async fn init(&self) -> Result<GroupId, BootstrapError> {
        if let Some(group) = self.shared.group() {
            return Err(BootstrapError::HasGroup(group.id()));
        }
        let others = self.shared.cluster_view.live_members();
        if let Some(group) =
            others.iter().filter(|member| !member.me).find_map(|member| member.group)
        {
            return Err(BootstrapError::OthersHave(group.id));
        }
        self.request_init();
        self.wait_for_leader().await
    }

    /// Starts a new group from this node's copy of a group that has lost its majority for good.
    /// Changes that this copy lacks are lost, but no fencing token is given twice. The remaining
    /// members of the old group join the new one.
    pub async fn init_from_copy(&self, by: &str) -> Result<GroupId, BootstrapError> {
        let group = self.shared.group().ok_or(BootstrapError::NoCopy)?;
        if group.report().quorum {
            return Err(BootstrapError::HasQuorum(group.id()));
        }
        let state = (*group.reader().state()).clone();
        self.recover(by, state).await
    }

    /// Starts a group from a backup, if no group here was written to. Leases from the backup expire
    /// unless their holders renew them.
    pub async fn restore(&self, by: &str, backup: &[u8]) -> Result<GroupId, BootstrapError> {
        let state = blocking(|| ControlState::from_snapshot(backup))
            .map_err(|error| BootstrapError::BadBackup(error.to_string()))?;
        let own = self.shared.group();
        let own = own
            .filter(|group| group.reader().read(ControlState::is_written))
            .map(|group| group.id());
        let others = self.shared.cluster_view.live_members();
        let mut others =
            others.iter().filter_map(|member| member.group).filter(|group| group.written);
        if let Some(group) = own.or_else(|| others.next().map(|group| group.id)) {
            return Err(BootstrapError::Written(group));
        }
        let old = self.members_below(state.format());
        if !old.is_empty() {
            return Err(BootstrapError::OldMembers(old));
        }
        self.recover(by, state).await
    }

    async fn recover(&self, by: &str, state: ControlState) -> Result<GroupId, BootstrapError> {
        let recovered = self.shared.recover(by, state).await;
        recovered.map_err(|error| BootstrapError::Failed(format!("{error:#}")))?;
        self.wait_for_leader().await
    }

    async fn wait_for_leader(&self) -> Result<GroupId, BootstrapError> {
        let leader = async {
            loop {
                let report = self.report().group;
                if let Some(report) = report.filter(|report| report.leader.is_some()) {
                    return report.group;
                }
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        };
        tokio::time::timeout(LEADER_WAIT_MAX, leader).await.map_err(|_| BootstrapError::NoLeader)
    }
}
