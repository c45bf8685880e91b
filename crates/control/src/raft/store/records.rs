//! Tables and records of the store, and the check of all of them when it is opened.

use redb::{
    ReadTransaction, ReadableTable as _, TableDefinition, TableError, TableHandle as _,
    WriteTransaction,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use openraft::EntryPayload;

use super::super::types::{
    Ballot, Membership, Position, RaftId, SnapshotMeta, TypeConfig, format_of_entry,
};
use super::error::StoreIoError;
use crate::codec::{Kind, open, seal, seal_as};
use crate::model::{ControlState, GroupId};

pub(super) type LogEntry = openraft::Entry<TypeConfig>;

const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");
const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
const SNAPSHOT: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("snapshot");

const IDENTITY: &str = "identity";
const VOTE: &str = "vote";
const COMMITTED: &str = "committed";
const PURGED: &str = "purged";
const SNAPSHOT_META: &str = "meta";
const SNAPSHOT_STATE: &str = "state";

/// The node that a store belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub cluster: String,
    pub raft_id: RaftId,
    /// The group that the store has joined.
    pub group: Option<GroupId>,
}

/// What the log and the state machine start with.
#[derive(Debug, Default)]
pub(super) struct StoreContents {
    pub(super) committed: Option<Position>,
    pub(super) snapshot: Option<(SnapshotMeta, ControlState)>,
    pub(super) is_blank: bool,
    /// Vote and last log position of a file that an earlier process wrote.
    pub(super) durable_progress: Option<DurableProgress>,
    /// Some entries are in neither the log nor the snapshot.
    pub(super) lacks_entries: bool,
    /// The last known configuration.
    pub(super) membership: Membership,
}

/// What a member has confirmed to others, as its own disk has it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DurableProgress {
    pub vote: Ballot,
    pub last: Option<Position>,
}

/// Reads and checks the complete content. Returns `None` if nothing was ever written.
pub(super) fn load(
    tables: &ReadTransaction,
) -> Result<Option<(Identity, StoreContents)>, StoreIoError> {
    let names: Vec<String> = tables.list_tables()?.map(|table| table.name().to_owned()).collect();
    if names.is_empty() {
        return Ok(None);
    }
    let known = [META.name(), LOG.name(), SNAPSHOT.name()];
    if !known.iter().all(|name| names.iter().any(|found| found == name)) {
        return Err(StoreIoError::Foreign);
    }
    let identity: Option<Identity> = meta(tables, IDENTITY, Kind::Identity)?;
    let Some(identity) = identity else {
        return Err(StoreIoError::Invalid("it has no identity".to_owned()));
    };
    let vote: Option<Ballot> = vote(tables)?;
    let committed = meta(tables, COMMITTED, Kind::Committed)?;
    let purged: Option<Position> = purged(tables)?;
    let snapshot = match snapshot(tables)? {
        Some((meta, bytes)) => Some((meta, ControlState::from_snapshot(&bytes)?)),
        None => None,
    };
    let in_snapshot = snapshot.as_ref().and_then(|(meta, _)| meta.last_log_id);
    let lacks_entries = index(purged) > index(in_snapshot);
    let membership = snapshot.as_ref().map(|(meta, _)| meta.last_membership.clone());
    let mut membership = membership.unwrap_or_default();
    let mut last = purged.max(in_snapshot);
    let first = purged.map_or(0, |purged| purged.index + 1);
    let mut is_blank = vote.is_none() && purged.is_none() && snapshot.is_none();
    for (next, entry) in (first..).zip(tables.open_table(LOG)?.range(..)?) {
        let (index, record) = entry?;
        if index.value() != next {
            let why = format!("entry {next} is missing before {}", index.value());
            return Err(StoreIoError::Invalid(why));
        }
        let entry = entry_of(index.value(), record.value())?;
        last = last.max(Some(entry.log_id));
        if let EntryPayload::Membership(config) = entry.payload {
            membership = Membership::new(Some(entry.log_id), config);
        }
        is_blank = false;
    }
    let durable_progress = Some(DurableProgress { vote: vote.unwrap_or_default(), last });
    let contents = StoreContents {
        committed,
        snapshot,
        is_blank,
        durable_progress,
        lacks_entries,
        membership,
    };
    Ok(Some((identity, contents)))
}

fn index(position: Option<Position>) -> Option<u64> {
    position.map(|position| position.index)
}

/// Replaces all content by the identity.
pub(super) fn reset(tables: &WriteTransaction, identity: &Identity) -> Result<(), StoreIoError> {
    tables.open_table(META)?.retain(|_, _| false)?;
    tables.open_table(LOG)?.retain(|_, _| false)?;
    tables.open_table(SNAPSHOT)?.retain(|_, _| false)?;
    put_identity(tables, identity)
}

pub(super) fn put_identity(
    tables: &WriteTransaction,
    identity: &Identity,
) -> Result<(), StoreIoError> {
    put_meta(tables, IDENTITY, Kind::Identity, identity)
}

pub(super) fn vote(tables: &ReadTransaction) -> Result<Option<Ballot>, StoreIoError> {
    meta(tables, VOTE, Kind::Vote)
}

pub(super) fn put_vote(tables: &WriteTransaction, vote: &Ballot) -> Result<(), StoreIoError> {
    put_meta(tables, VOTE, Kind::Vote, vote)
}

pub(super) fn put_committed(
    tables: &WriteTransaction,
    committed: Option<Position>,
) -> Result<(), StoreIoError> {
    match committed {
        Some(committed) => put_meta(tables, COMMITTED, Kind::Committed, &committed),
        None => Ok(()),
    }
}

pub(super) fn purged(tables: &ReadTransaction) -> Result<Option<Position>, StoreIoError> {
    meta(tables, PURGED, Kind::Purged)
}

/// Deletes all entries up to `upto`, inclusive.
pub(super) fn purge(tables: &WriteTransaction, upto: &Position) -> Result<(), StoreIoError> {
    tables.open_table(LOG)?.retain_in(..=upto.index, |_, _| false)?;
    let purged: Option<Position> = {
        let meta = tables.open_table(META)?;
        let record = meta.get(PURGED)?;
        record.map(|record| open(Kind::Purged, record.value())).transpose()?
    };
    if index(purged) >= Some(upto.index) {
        return Ok(());
    }
    put_meta(tables, PURGED, Kind::Purged, upto)
}

/// Deletes all entries from `from`.
pub(super) fn truncate(tables: &WriteTransaction, from: u64) -> Result<(), StoreIoError> {
    tables.open_table(LOG)?.retain_in(from.., |_, _| false)?;
    Ok(())
}

pub(super) fn append(
    tables: &WriteTransaction,
    records: &[(u64, Vec<u8>)],
) -> Result<(), StoreIoError> {
    let mut log = tables.open_table(LOG)?;
    for (index, record) in records {
        log.insert(index, record.as_slice())?;
    }
    Ok(())
}

pub(super) fn record_of(entry: &LogEntry) -> Result<(u64, Vec<u8>), StoreIoError> {
    Ok((entry.log_id.index, seal_as(Kind::Entry, format_of_entry(entry), entry)?))
}

/// The existing entries of `range`.
pub(super) fn entries(
    tables: &ReadTransaction,
    range: impl std::ops::RangeBounds<u64>,
) -> Result<Vec<LogEntry>, StoreIoError> {
    let log = tables.open_table(LOG)?;
    let range = log.range((range.start_bound().cloned(), range.end_bound().cloned()))?;
    range
        .map(|record| {
            let (index, record) = record?;
            entry_of(index.value(), record.value())
        })
        .collect()
}

pub(super) fn last(tables: &ReadTransaction) -> Result<Option<Position>, StoreIoError> {
    let log = tables.open_table(LOG)?;
    let last = log.last()?;
    let entry = last.map(|(index, record)| entry_of(index.value(), record.value())).transpose()?;
    Ok(entry.map(|entry| entry.log_id))
}

fn entry_of(index: u64, record: &[u8]) -> Result<LogEntry, StoreIoError> {
    let entry: LogEntry = open(Kind::Entry, record)?;
    if entry.log_id.index != index {
        let why = format!("entry {} is in the place of entry {index}", entry.log_id.index);
        return Err(StoreIoError::Invalid(why));
    }
    Ok(entry)
}

/// The last snapshot. The caller must decode and check its state.
pub(super) fn snapshot(
    tables: &ReadTransaction,
) -> Result<Option<(SnapshotMeta, Vec<u8>)>, StoreIoError> {
    let table = tables.open_table(SNAPSHOT)?;
    match (table.get(SNAPSHOT_META)?, table.get(SNAPSHOT_STATE)?) {
        (Some(meta), Some(state)) => {
            Ok(Some((open(Kind::SnapshotMeta, meta.value())?, state.value().to_vec())))
        }
        (None, None) => Ok(None),
        _ => Err(StoreIoError::Invalid("the snapshot is incomplete".to_owned())),
    }
}

/// Last log index that the snapshot includes.
pub(super) fn snapshot_end(tables: &WriteTransaction) -> Result<Option<u64>, StoreIoError> {
    let table = tables.open_table(SNAPSHOT)?;
    let Some(meta) = table.get(SNAPSHOT_META)? else { return Ok(None) };
    let meta: SnapshotMeta = open(Kind::SnapshotMeta, meta.value())?;
    Ok(index(meta.last_log_id))
}

pub(super) fn put_snapshot(
    tables: &WriteTransaction,
    meta: &SnapshotMeta,
    state: &[u8],
) -> Result<(), StoreIoError> {
    let meta = seal(Kind::SnapshotMeta, meta)?;
    let mut table = tables.open_table(SNAPSHOT)?;
    table.insert(SNAPSHOT_META, meta.as_slice())?;
    table.insert(SNAPSHOT_STATE, state)?;
    Ok(())
}

fn meta<T: DeserializeOwned>(
    tables: &ReadTransaction,
    key: &str,
    kind: Kind,
) -> Result<Option<T>, StoreIoError> {
    let table = match tables.open_table(META) {
        Ok(table) => table,
        Err(TableError::TableDoesNotExist(_)) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let record = table.get(key)?;
    record.map(|record| Ok(open(kind, record.value())?)).transpose()
}

fn put_meta(
    tables: &WriteTransaction,
    key: &str,
    kind: Kind,
    value: &impl Serialize,
) -> Result<(), StoreIoError> {
    tables.open_table(META)?.insert(key, seal(kind, value)?.as_slice())?;
    Ok(())
}
