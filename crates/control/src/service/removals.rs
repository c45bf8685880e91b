//! Stores which users are removed, and brings a node that has restarted up to date with them.

use std::collections::BTreeSet;
use std::time::Duration;

use super::super::model::refused_tokens::{ListError, Removal, UserKey};
use super::super::model::{Answer, Command, Refusal};
use super::super::raft::calls::ProposalError;
use super::{ChangeCursor, ControlHandle, FormatError};

/// How often a removal is repeated because its list has changed meanwhile.
const TRIES_MAX: usize = 20;
const TRY_INTERVAL: Duration = Duration::from_millis(50);
/// How long a node that has restarted waits for a leader. An election takes less.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long it waits for the entries of a leader.
const CATCH_UP_MAX: Duration = Duration::from_secs(30);

/// Why a removal is not stored, or may not be.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RemovalError {
    #[error(transparent)]
    List(#[from] ListError),
    #[error(transparent)]
    Group(#[from] FormatError),
}

impl ControlHandle {
    /// Stores a removal. See `changes_for` for `is_own`.
    pub async fn store_removal(
        &self,
        by: &str,
        removal: &Removal,
        is_own: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<(), RemovalError> {
        self.use_fields().await?;
        for _ in 0..TRIES_MAX {
            let now_s = self.shared.clock.unix_ms() / 1_000;
            let changes = self.read(|state| state.changes_for(removal, is_own, now_s))?;
            let command = |change| Command { by: by.into(), change };
            let commands = changes.into_iter().map(command).collect();
            let answers = self.submit(commands).await.map_err(FormatError::from)?;
            match answers.into_iter().find(|answer| matches!(answer, Answer::Refused(_))) {
                // Another client has changed the state, or this node has an older one.
                Some(Answer::Refused(Refusal::OtherRevision { .. } | Refusal::NoNamespace)) => {
                    tokio::time::sleep(TRY_INTERVAL).await;
                }
                Some(Answer::Refused(why)) => return Err(FormatError::from(why).into()),
                _ => return Ok(()),
            }
        }
        let busy = ProposalError::Unknown("other clients change the same list".to_owned());
        Err(FormatError::from(busy).into())
    }

    /// Users with a new removal since the last call with this cursor. `None` means that any user
    /// may have one.
    pub fn removed_since(&self, cursor: &mut ChangeCursor) -> Option<BTreeSet<UserKey>> {
        self.shared.reader().removed_since(cursor)
    }

    /// Waits until this node has applied all entries that the group had committed before the call.
    /// Returns `false` if it finds no leader, or if the entries don't arrive in time.
    pub async fn catch_up(&self) -> bool {
        let (clock, mut needed) = (self.shared.clock, None);
        let began = clock.now();
        loop {
            if let Some(group) = self.shared.group() {
                if needed.is_none() {
                    // An empty entry changes nothing, and comes after all committed ones.
                    needed = group.propose(Vec::new()).await.ok().map(|done| done.index);
                }
                if needed.is_some_and(|index| group.reader().applied() >= index) {
                    return true;
                }
            }
            let limit = if self.is_led() { CATCH_UP_MAX } else { LEADER_WAIT_MAX };
            // New connections and an election take about twelve round trips.
            if clock.now().since(began) >= limit + self.shared.cluster_view.margin() * 3 {
                return false;
            }
            tokio::time::sleep(TRY_INTERVAL).await;
        }
    }
}
