//! openraft's log and vote, in the store.
//!
//! Every write is durable before it returns, so `append` runs its callback at once. The committed
//! position needs no fsync of its own. It is saved with the next write, and after a crash it is
//! only older. `Machine` saves it earlier for the entries that a start needs.
//!
//! Invariant: each entry up to the last one is in the log or in the snapshot, after a crash at any
//! moment. openraft 0.9.26 purges the log while the state machine still installs the snapshot that
//! replaces it. So `purge` deletes no entry that the durable snapshot lacks: it hides those
//! entries, and the transaction that saves the snapshot deletes them.

use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{AnyError, OptionalSend, RaftLogReader, StorageIOError};
use parking_lot::Mutex;
use waxwing_runtime::log;

use super::super::types::{Ballot, Position, RaftId, StorageError, TypeConfig};
use super::disk::Disk;
use super::error::StoreIoError;
use super::records::{self, LogEntry};

/// Cheap to clone. Clones share the same log.
#[derive(Debug, Clone)]
pub struct LogStore {
    disk: Disk,
    committed: Arc<Mutex<Option<Position>>>,
    /// openraft has purged the log up to here. The disk may still have those entries.
    purged: Arc<Mutex<Option<Position>>>,
}

impl LogStore {
    pub(super) fn new(disk: Disk, committed: Option<Position>) -> Self {
        Self { disk, committed: Arc::new(Mutex::new(committed)), purged: Arc::default() }
    }

    /// Writes one transaction, which also saves the committed position.
    async fn write(
        &self,
        write: impl FnOnce(&redb::WriteTransaction) -> Result<(), StoreIoError> + Send + 'static,
    ) -> Result<(), StoreIoError> {
        let committed = *self.committed.lock();
        self.disk
            .write(move |tables| {
                write(tables)?;
                records::put_committed(tables, committed)
            })
            .await
    }

    /// First index that openraft may still read.
    fn first(&self) -> u64 {
        self.purged.lock().map_or(0, |purged| purged.index + 1)
    }
}

pub(super) fn any(error: &StoreIoError) -> AnyError {
    AnyError::new(error)
}

fn read_failed(error: &StoreIoError) -> StorageError {
    StorageIOError::read_logs(any(error)).into()
}

fn write_failed(error: &StoreIoError) -> StorageError {
    StorageIOError::write_logs(any(error)).into()
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<LogEntry>, StorageError> {
        // redb panics at a range that ends before it starts.
        let first = match range.start_bound() {
            Bound::Included(first) => *first,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let first = first.max(self.first());
        if first >= end {
            return Ok(Vec::new());
        }
        let read = self.disk.read(move |tables| records::entries(tables, first..end)).await;
        read.map_err(|error| read_failed(&error))
    }
}

/// What openraft 0.9.26 requires of a log, and how this one complies:
///
/// | Requirement | Here |
/// | --- | --- |
/// | A vote is durable before `save_vote` returns. | One transaction. |
/// | Entries are readable when `append` returns, and durable when its callback runs. | One transaction, then the callback. |
/// | Writes are serialized. | redb has one writer. |
/// | The log has no hole, even after a crash in `truncate` or `purge`. | One transaction each; see `purge`. |
/// | `purge` may delete entries later. `get_log_state` reports them as purged at once. | `purged` hides them. |
/// | `last_log_id` is the purged position if the log is empty. | `get_log_state` |
/// | `committed` may be older after a restart, but never newer than the log. | Saved with the next write. |
impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError> {
        let read =
            |tables: &redb::ReadTransaction| Ok((records::purged(tables)?, records::last(tables)?));
        let (purged, last) = self.disk.read(read).await.map_err(|error| read_failed(&error))?;
        let purged = purged.max(*self.purged.lock());
        let last = last.filter(|last| last.index >= self.first()).or(purged);
        Ok(LogState { last_purged_log_id: purged, last_log_id: last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Ballot) -> Result<(), StorageError> {
        let vote = *vote;
        let written = self.write(move |tables| records::put_vote(tables, &vote)).await;
        written.map_err(|error| StorageIOError::<RaftId>::write_vote(any(&error)).into())
    }

    async fn read_vote(&mut self) -> Result<Option<Ballot>, StorageError> {
        let read = self.disk.read(records::vote).await;
        read.map_err(|error| StorageIOError::<RaftId>::read_vote(any(&error)).into())
    }

    async fn save_committed(&mut self, committed: Option<Position>) -> Result<(), StorageError> {
        *self.committed.lock() = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<Position>, StorageError> {
        Ok(*self.committed.lock())
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<TypeConfig>,
    ) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let records: Result<Vec<_>, _> =
            entries.into_iter().map(|entry| records::record_of(&entry)).collect();
        let records = records.map_err(|error| write_failed(&error))?;
        let written = self.write(move |tables| records::append(tables, &records)).await;
        written.map_err(|error| write_failed(&error))?;
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: Position) -> Result<(), StorageError> {
        let written = self.write(move |tables| records::truncate(tables, from.index)).await;
        written.map_err(|error| write_failed(&error))
    }

    /// openraft calls this in two cases:
    ///
    /// - After it has built a snapshot that includes `upto`. The entries are deleted here.
    /// - After it has requested the installation of a snapshot, and before that is done.
    ///   `Machine::install_snapshot` deletes the entries. Until then, openraft neither appends nor
    ///   answers the leader.
    async fn purge(&mut self, upto: Position) -> Result<(), StorageError> {
        log::debug!(upto = upto.index, "control: log purge begins");
        *self.purged.lock() = Some(upto);
        let purge = move |tables: &redb::WriteTransaction| {
            if records::snapshot_end(tables)? >= Some(upto.index) {
                records::purge(tables, &upto)?;
            }
            Ok(())
        };
        self.write(purge).await.map_err(|error| write_failed(&error))?;
        log::debug!(upto = upto.index, "control: log purge ends");
        Ok(())
    }
}
