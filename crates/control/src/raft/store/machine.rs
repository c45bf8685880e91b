//! openraft's state machine: the applied state in memory, and snapshots of it in the store.
//!
//! After a start, the state is the last snapshot. openraft then applies the log from there up to
//! the last known commit. A snapshot is durable before it is reported, and before any entry that it
//! includes is deleted.
//!
//! Invariant: a start without a quorum has every topic rule and every revocation that the node had
//! applied. So the commit of such an entry is durable before the entry is applied.

use std::collections::BTreeSet;
use std::io::Cursor;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::storage::{RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder, StorageIOError};
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;
use waxwing_base::slices::drop_table;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{blocking, blocking_if_large};

use super::super::types::{Membership, Position, RaftId, SnapshotMeta, StorageError, TypeConfig};
use super::disk::Disk;
use super::error::StoreIoError;
use super::log::any;
use super::recent::{ChangeCursor, Recent};
use super::records::{self, LogEntry};
use crate::model::refused_tokens::UserKey;
use crate::model::{AccessChange, Answers, ControlState, LeaseKey};

/// The state after the last applied entry.
#[derive(Debug, Clone, Default)]
pub(super) struct AppliedState {
    state: Arc<ControlState>,
    applied: Option<Position>,
    membership: Membership,
}

/// Read access to the applied state, which never waits for the group. Cheap to clone. The default
/// reads an empty state that never changes.
#[derive(Debug, Clone, Default)]
pub struct StateReader {
    shared: Arc<Shared>,
}

/// Changes since the last call of `take_changes`.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ChangeSet {
    /// Any part of the state may have changed.
    pub all: bool,
    pub leases: BTreeSet<LeaseKey>,
}

#[derive(Debug, Default)]
struct Shared {
    me: RaftId,
    /// See `StateReader::has_joined`.
    has_joined: AtomicBool,
    applied_state: RwLock<AppliedState>,
    changes: Mutex<ChangeSet>,
    /// These change only while `applied_state` is locked for writing.
    recent_access: Mutex<Recent<AccessChange>>,
    recent_leases: Mutex<Recent<LeaseKey>>,
    recent_users: Mutex<Recent<UserKey>>,
    /// Index of the last applied entry. Wakes tasks that wait for an index.
    index: watch::Sender<u64>,
    changed: Changed,
}

/// Wakes the readers of the state. It outlives a change of the group.
pub type Changed = watch::Sender<()>;

#[derive(Debug)]
pub struct Machine {
    disk: Disk,
    /// The commit that the disk had when it was opened.
    committed_at_start: Option<Position>,
    shared: Arc<Shared>,
}

/// Builds a snapshot from a copy of the state.
#[derive(Debug)]
pub struct Builder {
    disk: Disk,
    applied_state: AppliedState,
}

impl StateReader {
    pub fn state(&self) -> Arc<ControlState> {
        self.shared.applied_state.read().state.clone()
    }

    /// Reads the state. Keep `read` short, because it blocks the application of new entries.
    pub fn read<T>(&self, read: impl FnOnce(&ControlState) -> T) -> T {
        read(&self.shared.applied_state.read().state)
    }

    /// Whether the member has a committed vote. In a joint configuration, only the old voters have
    /// one. `None` if no configuration was applied yet.
    pub fn votes(&self, id: RaftId) -> Option<bool> {
        let applied_state = self.shared.applied_state.read();
        let old = applied_state.membership.membership().get_joint_config().first();
        old.map(|voters| voters.contains(&id))
    }

    /// Whether an applied configuration has included this member. The state then has all changes
    /// from before the member was added.
    pub fn has_joined(&self) -> bool {
        self.shared.has_joined.load(Ordering::Acquire)
    }

    /// Index of the last applied entry, or 0.
    pub fn applied(&self) -> u64 {
        *self.shared.index.borrow()
    }

    #[cfg(test)]
    pub(super) fn applied_position(&self) -> Option<Position> {
        self.shared.applied_state.read().applied
    }

    pub fn watch(&self) -> watch::Receiver<u64> {
        self.shared.index.subscribe()
    }

    /// See `ControlHandle::leases_since`.
    pub fn leases_since(
        &self,
        cursor: &mut ChangeCursor,
        concerns: impl Fn(&LeaseKey) -> bool,
    ) -> Option<BTreeSet<LeaseKey>> {
        self.shared.recent_leases.lock().since(cursor, concerns)
    }

    /// See `ControlHandle::removed_since`.
    pub fn removed_since(&self, cursor: &mut ChangeCursor) -> Option<BTreeSet<UserKey>> {
        self.shared.recent_users.lock().since(cursor, |_| true)
    }

    /// See `ControlHandle::access_since`.
    pub fn access_since(&self, cursor: &mut ChangeCursor) -> Option<BTreeSet<AccessChange>> {
        let applied_state = self.shared.applied_state.read();
        let has_changes = applied_state.state.revision() > 0;
        if !has_changes && *cursor == ChangeCursor::default() {
            return Some(BTreeSet::new());
        }
        let changes = self.shared.recent_access.lock().since(cursor, |_| true);
        if !has_changes {
            *cursor = ChangeCursor::default();
        }
        changes
    }

    /// Takes the changes since the last call, for one reader only. They include at most the
    /// existing leases and those that ended since.
    pub fn take_changes(&self) -> ChangeSet {
        std::mem::take(&mut self.shared.changes.lock())
    }
}

impl Machine {
    pub(super) fn new(
        disk: Disk,
        me: RaftId,
        committed_at_start: Option<Position>,
        snapshot: Option<(SnapshotMeta, ControlState)>,
        changed: Changed,
    ) -> (Self, StateReader) {
        let applied_state =
            snapshot.map_or_else(AppliedState::default, |(meta, state)| AppliedState {
                state: Arc::new(state),
                applied: meta.last_log_id,
                membership: meta.last_membership,
            });
        let index = watch::Sender::new(index(applied_state.applied));
        let shared = Arc::new(Shared {
            me,
            has_joined: AtomicBool::new(includes(&applied_state.membership, me)),
            applied_state: RwLock::new(applied_state),
            changes: Mutex::new(ChangeSet { all: true, ..ChangeSet::default() }),
            recent_access: Mutex::default(),
            recent_leases: Mutex::default(),
            recent_users: Mutex::default(),
            index,
            changed,
        });
        (Self { disk, committed_at_start, shared: shared.clone() }, StateReader { shared })
    }

    /// Whether a start without a quorum must apply this entry.
    fn is_needed_at_start(&self, entry: &LogEntry) -> bool {
        let is_needed = match &entry.payload {
            EntryPayload::Blank => false,
            EntryPayload::Membership(membership) => {
                !self.shared.has_joined.load(Ordering::Acquire)
                    && membership.get_node(&self.shared.me).is_some()
            }
            EntryPayload::Normal(batch) => {
                batch.commands.iter().any(|command| command.change.may_restrict_clients())
            }
        };
        is_needed && Some(entry.log_id) > self.committed_at_start
    }
}

fn includes(membership: &Membership, id: RaftId) -> bool {
    membership.membership().get_node(&id).is_some()
}

fn index(applied: Option<Position>) -> u64 {
    applied.map_or(0, |position| position.index)
}

impl Shared {
    /// Copies the state if a snapshot is being built from it, which happens once per snapshot.
    /// Readers don't wait meanwhile. Only the caller's task changes the state.
    fn unshare(&self) {
        let state = self.applied_state.read().state.clone();
        if Arc::strong_count(&state) > 2 {
            let copy = blocking_if_large(state.record_count(), || ControlState::clone(&state));
            self.applied_state.write().state = Arc::new(copy);
            drop_table(state.record_count(), state);
        }
    }

    fn apply(&self, entries: impl Iterator<Item = LogEntry>) -> Vec<Answers> {
        self.unshare();
        let mut applied_state = self.applied_state.write();
        let mut changes = self.changes.lock();
        let mut recent_access = self.recent_access.lock();
        let mut recent_leases = self.recent_leases.lock();
        let mut answers = Vec::new();
        for entry in entries {
            applied_state.applied = Some(entry.log_id);
            answers.push(match entry.payload {
                EntryPayload::Blank => Answers::default(),
                EntryPayload::Membership(membership) => {
                    applied_state.membership = Membership::new(Some(entry.log_id), membership);
                    self.note_membership(&applied_state.membership);
                    Answers::default()
                }
                EntryPayload::Normal(batch) => {
                    let applied = Arc::make_mut(&mut applied_state.state).apply(&batch);
                    recent_access.note(&applied.touched.access);
                    recent_leases.note(&applied.touched.leases);
                    self.recent_users.lock().note(&applied.touched.users);
                    if !changes.all {
                        changes.leases.extend(applied.touched.leases);
                        changes.limit_size();
                    }
                    applied.answers
                }
            });
        }
        self.index.send_replace(index(applied_state.applied));
        self.changed.send_replace(());
        answers
    }

    fn note_membership(&self, membership: &Membership) {
        self.has_joined.fetch_or(includes(membership, self.me), Ordering::AcqRel);
    }

    fn replace(&self, new: AppliedState) {
        let mut applied_state = self.applied_state.write();
        let former = std::mem::replace(&mut *applied_state, new).state;
        drop_table(former.record_count(), former);
        self.note_membership(&applied_state.membership);
        *self.changes.lock() = ChangeSet { all: true, ..ChangeSet::default() };
        *self.recent_access.lock() = Recent::default();
        *self.recent_leases.lock() = Recent::default();
        *self.recent_users.lock() = Recent::default();
        self.index.send_replace(index(applied_state.applied));
        self.changed.send_replace(());
    }
}

impl ChangeSet {
    /// Without a reader, the set would grow without limit. At this size, reading all leases costs
    /// no more.
    fn limit_size(&mut self) {
        if self.leases.len() > crate::model::bounds::LEASES_MAX {
            *self = Self { all: true, leases: BTreeSet::new() };
        }
    }
}

/// What openraft 0.9.26 requires of a state machine, and how this one complies:
///
/// | Requirement | Here |
/// | --- | --- |
/// | Either the state or every snapshot is durable. | Every snapshot is. `apply` writes no state. |
/// | A restart begins with the last snapshot. | `new`; openraft then applies the log up to `committed`. |
/// | The entries after the snapshot are in the log. | `LogStore::purge` |
/// | When `install_snapshot` returns, the snapshot is durable, the only one, and the state. | One transaction, then `replace`. |
/// | A snapshot is built from a state that does not change meanwhile. | `Builder` has a copy. |
/// | Applying returns one answer for each entry. | `Shared::apply` |
impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<Position>, Membership), StorageError> {
        let applied_state = self.shared.applied_state.read();
        Ok((applied_state.applied, applied_state.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Answers>, StorageError>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<LogEntry> = entries.into_iter().collect();
        if entries.iter().any(|entry| self.is_needed_at_start(entry)) {
            let committed = entries.last().map(|entry| entry.log_id);
            let saved = self.disk.write(move |tables| records::put_committed(tables, committed));
            saved.await.map_err(|error| StorageIOError::<RaftId>::write(any(&error)))?;
        }
        Ok(self.shared.apply(entries.into_iter()))
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder { disk: self.disk.clone(), applied_state: self.shared.applied_state.read().clone() }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    /// Saves the snapshot and deletes the log that it includes, in one transaction. So a crash
    /// leaves either the old state or the new one.
    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let bytes = snapshot.into_inner();
        let upto = index(meta.last_log_id);
        log::debug!(upto, bytes = bytes.len(), "control: snapshot installation begins");
        let (disk, at) = (self.disk.clone(), meta.clone());
        let installed = async move {
            let state = blocking(|| ControlState::from_snapshot(&bytes))?;
            let install = move |tables: &redb::WriteTransaction| {
                records::put_snapshot(tables, &at, &bytes)?;
                at.last_log_id.map_or(Ok(()), |upto| records::purge(tables, &upto))
            };
            disk.write(install).await?;
            Ok::<_, StoreIoError>(state)
        };
        let state = installed.await.map_err(|error| {
            StorageIOError::<RaftId>::write_snapshot(Some(meta.signature()), any(&error))
        })?;
        self.shared.replace(AppliedState {
            state: Arc::new(state),
            applied: meta.last_log_id,
            membership: meta.last_membership.clone(),
        });
        log::debug!(upto, "control: snapshot installation ends");
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<TypeConfig>>, StorageError> {
        let read = self.disk.read(records::snapshot).await;
        let read = read.and_then(|read| {
            // Verifies the snapshot, so that no member receives one that the disk has damaged.
            if let Some((_, bytes)) = &read {
                blocking(|| ControlState::from_snapshot(bytes).map(drop))?;
            }
            Ok(read)
        });
        let read = read.map_err(|error| StorageIOError::read_snapshot(None, any(&error)))?;
        Ok(read.map(|(meta, bytes)| to_snapshot(meta, bytes)))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<TypeConfig>, StorageError> {
        let AppliedState { state, applied, membership } = self.applied_state.clone();
        let id = match &applied {
            Some(at) => format!("{}-{}-{}", at.leader_id.term, at.leader_id.node_id, at.index),
            None => "nothing".to_owned(),
        };
        let meta =
            SnapshotMeta { last_log_id: applied, last_membership: membership, snapshot_id: id };
        let at = meta.clone();
        let built = self
            .disk
            .write(move |tables| {
                // A store in memory runs this on the caller's thread.
                let bytes = blocking(|| state.to_snapshot())?;
                // A newer snapshot from the leader may have been installed meanwhile, and the log
                // before it deleted.
                if records::snapshot_end(tables)? <= at.last_log_id.map(|at| at.index) {
                    records::put_snapshot(tables, &at, &bytes)?;
                }
                Ok(bytes)
            })
            .await;
        let bytes = built
            .map_err(|error| StorageIOError::write_snapshot(Some(meta.signature()), any(&error)))?;
        Ok(to_snapshot(meta, bytes))
    }
}

fn to_snapshot(meta: SnapshotMeta, bytes: Vec<u8>) -> Snapshot<TypeConfig> {
    Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use openraft::{CommittedLeaderId, EntryPayload, LogId};

    use super::{AppliedState, ChangeCursor, StateReader};
    use crate::model::command::NewKey;
    use crate::model::records::RightsRecord;
    use crate::model::{AccessChange, Batch, Change, Command, GroupId};

    #[test]
    fn revoked_keys_are_unknown_after_a_snapshot() {
        let (reader, mut cursor) = (StateReader::default(), ChangeCursor::default());
        let apply = |changes: Vec<Change>| {
            let commands = changes.into_iter().map(|change| Command { by: "test".into(), change });
            let payload = EntryPayload::Normal(Batch { at_ms: 5, commands: commands.collect() });
            let log_id = LogId::new(CommittedLeaderId::new(1, 1), 1);
            reader.shared.apply(std::iter::once(openraft::Entry { log_id, payload }));
        };
        let create = |id: &str| {
            let (hash, rights) = ([1; 32], RightsRecord::default());
            let (namespace, note) = ("acme".into(), "".into());
            Change::CreateKey(NewKey { id: id.into(), hash, namespace, note, ends_s: None, rights })
        };
        let nothing = Some(BTreeSet::new());
        assert_eq!(reader.access_since(&mut cursor), nothing);
        apply(vec![Change::Bootstrap { group: GroupId([7; 16]), at_s: 100 }]);
        assert_eq!(reader.access_since(&mut cursor), nothing);
        apply(vec![create("a"), create("b")]);
        assert_eq!(reader.access_since(&mut cursor), None);
        apply(vec![create("c"), Change::RevokeKey { id: "b".into() }]);
        let revoked = BTreeSet::from([AccessChange::KeyRevoked("b".into())]);
        assert_eq!(reader.access_since(&mut cursor), Some(revoked));
        let snapshot = reader.shared.applied_state.read().clone();
        for state in [snapshot, AppliedState::default()] {
            reader.shared.replace(state);
            assert_eq!(reader.access_since(&mut cursor), None);
            assert_eq!(reader.access_since(&mut cursor), nothing);
        }
    }
}
