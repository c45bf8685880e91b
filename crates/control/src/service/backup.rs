//! Saves the state. A backup of an outdated copy would revive revoked keys, so it comes from a
//! fresh copy if this node has or reaches one.

use std::time::Duration;

use bytes::Bytes;
use waxwing_membership::Member;
use waxwing_runtime::supervise::blocking;

use super::ControlHandle;
use crate::codec::CodecError;
use crate::raft::Group;

/// The number of other members that the node tries.
const PEERS_MAX: usize = 2;
/// Limit for all tries. Commands before version 0.7.0 wait 5 s by default.
const FRESH_TIME_MAX: Duration = Duration::from_millis(3_500);

#[derive(Debug)]
pub struct Backup {
    pub bytes: Bytes,
    /// Whether it has all changes from before its request.
    pub is_fresh: bool,
}

impl ControlHandle {
    pub async fn backup(&self) -> Result<Backup, CodecError> {
        if let Some(group) = self.shared.group()
            && let Ok(Some(bytes)) =
                tokio::time::timeout(FRESH_TIME_MAX, self.fresh_backup(&group)).await
        {
            return Ok(Backup { bytes, is_fresh: true });
        }
        let state = self.state();
        Ok(Backup { bytes: blocking(|| state.to_snapshot())?.into(), is_fresh: false })
    }

    async fn fresh_backup(&self, group: &Group) -> Option<Bytes> {
        let id_if_fresh = |peer: &Member| {
            let (id, other) = peer.control.and_then(|it| Some((it.id, it.group?)))?;
            (other.id == group.id().0 && other.is_fresh).then_some(id)
        };
        let members = self.shared.cluster_view.members();
        let peers = members.live_peers().filter_map(|peer| Some((id_if_fresh(peer)?, &peer.name)));
        let peers: Vec<_> = peers.take(PEERS_MAX).collect();
        if (group.is_fresh() || peers.is_empty())
            && let Some(backup) = group.fresh_backup().await
        {
            return Some(backup);
        }
        for (id, name) in peers {
            if let Some(backup) = group.backup_from(id, name.as_str()).await {
                return Some(backup);
            }
        }
        None
    }
}
