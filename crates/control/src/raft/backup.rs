//! Transfers a backup from a member with a fresh copy to another member, in parts.

use std::time::Duration;

use bytes::Bytes;
use waxwing_runtime::supervise::blocking;

use super::calls::{Reply, RpcRequest};
use super::group::Group;
use super::types::{RaftId, RaftMember};
use crate::codec::FRAME_LEN_MAX;
use crate::model::ControlState;

/// Limit for the confirmation of a copy, and for one part, which may need a confirmation. A command
/// waits 5 s by default.
const CONFIRM_TIME_MAX: Duration = Duration::from_secs(1);
const PART_TIME_MAX: Duration = Duration::from_millis(1_500);
const PART_BYTES: usize = 256 << 10;

impl Group {
    /// This member's state, if a leader confirms that it has all changes from before this call.
    pub(crate) async fn fresh_backup(&self) -> Option<Bytes> {
        let limit = CONFIRM_TIME_MAX + self.shared.network.margin();
        tokio::time::timeout(limit, self.confirm_copy()).await.ok()?.then_some(())?;
        let state = self.reader().state();
        blocking(|| state.to_snapshot()).ok().map(Bytes::from)
    }

    /// The part of a fresh backup at this offset. An empty part follows the last one.
    pub(super) async fn backup_part(&self, reader: RaftId, offset: u64) -> Option<Vec<u8>> {
        if offset == 0 {
            let backup = self.fresh_backup().await?;
            self.shared.outgoing.lock().insert(reader, backup);
        }
        let mut outgoing = self.shared.outgoing.lock();
        let rest = outgoing.get(&reader)?.get(usize::try_from(offset).ok()?..)?;
        let part = rest[..rest.len().min(PART_BYTES)].to_vec();
        if part.is_empty() {
            outgoing.remove(&reader);
        }
        Some(part)
    }

    /// Requests a fresh backup from another member.
    pub(crate) async fn backup_from(&self, id: RaftId, name: &str) -> Option<Bytes> {
        let member = RaftMember { name: name.to_owned(), ..RaftMember::default() };
        let mut backup = Vec::new();
        while backup.len() <= FRAME_LEN_MAX {
            let request = RpcRequest::Backup { offset: backup.len() as u64 };
            let reply = self.shared.network.call(id, &member, request, PART_TIME_MAX).await;
            let Ok(Reply::Backup(Some(part))) = reply else { return None };
            if part.is_empty() {
                // Another request of this node may have replaced the backup in between.
                blocking(|| ControlState::from_snapshot(&backup).map(drop)).ok()?;
                return Some(backup.into());
            }
            backup.extend(part);
        }
        None
    }
}
