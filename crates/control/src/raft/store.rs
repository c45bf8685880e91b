//! The control store of one node: its identity, vote, log and last snapshot, in one redb file or in
//! memory.
//!
//! Invariants:
//!
//! - Acknowledged data is durable. Each write is one two-phase transaction, with an fsync per
//!   phase.
//! - The last complete transaction is always the state of the file. So data that does not verify
//!   was changed by something else. The store refuses it and never rolls back.
//! - `open` checks the complete content before anything uses it.
//!
//! `disk` wraps redb, and `records` defines the content. `log` and `machine` implement openraft's
//! storage traits.

mod disk;
mod error;
mod log;
mod machine;
mod recent;
mod records;
#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::Path;

pub use error::{StoreError, StoreIoError};
pub use log::LogStore;
pub use machine::{ChangeSet, Changed, Machine, StateReader};
pub use recent::ChangeCursor;
pub use records::{DurableProgress, Identity};

use openraft::CommittedLeaderId;
use waxwing_base::types::ClusterName;

use super::types::{Ballot, Membership, Position, RaftId, RaftMember, SnapshotMeta};
use crate::model::{ControlState, GroupId};
use disk::Disk;
use records::StoreContents;

/// Name of the file in the data directory.
pub const FILE: &str = "control.redb";

/// An open store whose content was checked.
#[derive(Debug)]
pub struct Store {
    disk: Disk,
    identity: Identity,
    contents: StoreContents,
    was_reset: bool,
}

impl Store {
    /// Opens the file, or creates it if it is missing. `new_id` is a random id for a new store.
    #[expect(
        clippy::disallowed_methods,
        reason = "runs at the start, or in `files::call_in_place`"
    )]
    pub fn open(path: &Path, cluster: &ClusterName, new_id: RaftId) -> Result<Self, StoreError> {
        let is_new = !path.try_exists().is_ok_and(|exists| exists);
        if is_new {
            Self::create_file(path, cluster, new_id)?;
        }
        let mut store = Self::load_existing(&Disk::open(path)?, cluster, new_id)?;
        if is_new {
            store.contents.durable_progress = None;
        }
        Ok(store)
    }

    /// Returns the error that `open` would return, but takes no lock and changes no file.
    #[expect(clippy::disallowed_methods, reason = "no node calls it")]
    pub fn check(path: &Path, cluster: &ClusterName) -> Result<(), StoreError> {
        if !path.try_exists().is_ok_and(|exists| exists) {
            return Ok(());
        }
        // A node that writes to the file has checked it at its start.
        let Some(copy) = Disk::open_copy(path)? else { return Ok(()) };
        Self::load_existing(&copy, cluster, 0).map(drop)
    }

    fn load_existing(
        disk: &Disk,
        cluster: &ClusterName,
        new_id: RaftId,
    ) -> Result<Self, StoreError> {
        // The file got its name only when it was complete. So an empty one has lost its content.
        let empty =
            || StoreError::Corrupt { path: disk.path().to_owned(), what: "it is empty".to_owned() };
        Self::load(disk, cluster)?.ok_or_else(empty)?.reset_if_incomplete(new_id)
    }

    /// Creates the file under another name, and renames it when it is complete. redb cannot read a
    /// file if the power failed while it was created.
    #[expect(
        clippy::disallowed_methods,
        reason = "runs at the start, or in `files::call_in_place`"
    )]
    fn create_file(path: &Path, cluster: &ClusterName, new_id: RaftId) -> Result<(), StoreError> {
        let failed =
            |error: io::Error| StoreError::Open { path: path.to_owned(), why: error.to_string() };
        let new = path.with_extension("new");
        match fs::remove_file(&new) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
            _ => {}
        }
        drop(Self::load_or_create(Disk::create(&new)?, cluster, new_id)?);
        fs::rename(&new, path).map_err(failed)?;
        match path.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            // The new name is durable after an fsync of the directory.
            Some(parent) => File::open(parent).and_then(|parent| parent.sync_all()).map_err(failed),
            None => Ok(()),
        }
    }

    /// Creates a store that ends with the process.
    pub fn in_memory(cluster: &ClusterName, new_id: RaftId) -> Result<Self, StoreError> {
        Self::load_or_create(Disk::in_memory()?, cluster, new_id)
    }

    fn load_or_create(
        disk: Disk,
        cluster: &ClusterName,
        new_id: RaftId,
    ) -> Result<Self, StoreError> {
        if let Some(store) = Self::load(&disk, cluster)? {
            return store.reset_if_incomplete(new_id);
        }
        let cluster = cluster.as_str().to_owned();
        let identity = Identity { cluster, raft_id: new_id, group: None };
        let written = disk.write_now(|tables| records::reset(tables, &identity));
        written.map_err(|error| StoreError::of(disk.path(), error))?;
        Ok(Self { disk, identity, contents: StoreContents::default(), was_reset: false })
    }

    /// Resets a store that lacks log entries.
    ///
    /// Version 0.1.0 deleted the log before the snapshot that replaced it was durable. If a member
    /// was killed in between, it lacks entries that it may have confirmed. So it joins again as a
    /// new member with an empty store.
    fn reset_if_incomplete(mut self, new_id: RaftId) -> Result<Self, StoreError> {
        if !self.contents.lacks_entries {
            return Ok(self);
        }
        let me = self.identity.raft_id;
        let mut voters = self.contents.membership.voter_ids();
        let path = self.disk.path().to_owned();
        // No other member has the entries.
        if voters.next() == Some(me) && voters.next().is_none() {
            let what = "it lacks log entries, and this node is the only voter".to_owned();
            return Err(StoreError::Corrupt { path, what });
        }
        drop(voters);
        waxwing_runtime::log::warn!(
            path = %path.display(),
            "control: this node was stopped while it installed a snapshot; it drops its store and rejoins as a new member"
        );
        self.forget(new_id).map_err(|error| StoreError::of(&path, error))?;
        self.was_reset = true;
        Ok(self)
    }

    /// Whether `open` has dropped the content because log entries were missing.
    pub const fn was_reset(&self) -> bool {
        self.was_reset
    }

    /// Reads and checks the content. Returns `None` if nothing was ever written.
    fn load(disk: &Disk, cluster: &ClusterName) -> Result<Option<Self>, StoreError> {
        let path = disk.path();
        let loaded = disk.read_now(records::load).map_err(|error| StoreError::of(path, error))?;
        let Some((identity, contents)) = loaded else { return Ok(None) };
        if identity.cluster != cluster.as_str() {
            return Err(StoreError::OtherCluster {
                path: path.to_owned(),
                found: identity.cluster,
                expected: cluster.as_str().to_owned(),
            });
        }
        Ok(Some(Self { disk: disk.clone(), identity, contents, was_reset: false }))
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The members in the last known configuration. Read them before `split`.
    pub fn members(&self) -> impl Iterator<Item = (&RaftId, &RaftMember)> {
        self.contents.membership.nodes()
    }

    /// Binds the store to this group.
    pub fn join(&mut self, group: GroupId) -> Result<(), StoreIoError> {
        let identity = Identity { group: Some(group), ..self.identity.clone() };
        self.disk.write_now(|tables| records::put_identity(tables, &identity))?;
        self.identity = identity;
        Ok(())
    }

    /// Drops the content, so that the node can join a group as a new member.
    pub fn forget(&mut self, new_id: RaftId) -> Result<(), StoreIoError> {
        // Writes of the old log and state machine must not reach the new content.
        self.disk.close();
        self.disk = self.disk.reopened();
        let cluster = self.identity.cluster.clone();
        let identity = Identity { cluster, raft_id: new_id, group: None };
        self.disk.write_now(|tables| records::reset(tables, &identity))?;
        self.identity = identity;
        self.contents = StoreContents::default();
        Ok(())
    }

    /// Makes this node the only voter of a new group that starts with `state`. The earlier content
    /// is lost. One transaction does all of it, so a crash leaves the old content or the new.
    pub fn recover(
        &mut self,
        (id, member): (RaftId, RaftMember),
        group: GroupId,
        state: &ControlState,
    ) -> Result<(), StoreIoError> {
        let cluster = self.identity.cluster.clone();
        let identity = Identity { cluster, raft_id: id, group: Some(group) };
        let bytes = state.to_snapshot()?;
        // As if the group had written one entry, its configuration, and included it in a snapshot.
        let at = Position::new(CommittedLeaderId::new(1, id), 1);
        let voters = [BTreeSet::from([id])].to_vec();
        let membership = openraft::Membership::new(voters, BTreeMap::from([(id, member)]));
        let meta = SnapshotMeta {
            last_log_id: Some(at),
            last_membership: Membership::new(Some(at), membership),
            snapshot_id: format!("recovered-{group}"),
        };
        self.disk.close();
        self.disk = self.disk.reopened();
        self.disk.write_now(|tables| {
            records::reset(tables, &identity)?;
            records::put_snapshot(tables, &meta, &bytes)?;
            records::purge(tables, &at)?;
            records::put_committed(tables, Some(at))?;
            records::put_vote(tables, &Ballot::new(1, id))
        })?;
        self.identity = identity;
        let snapshot = Some((meta, state.clone()));
        self.contents = StoreContents { committed: Some(at), snapshot, ..StoreContents::default() };
        Ok(())
    }

    /// Whether the store has neither vote nor entries. Such a member has confirmed nothing to any
    /// other.
    pub fn is_blank(&self) -> bool {
        self.contents.is_blank
    }

    /// What the file had when it was opened. `None` if this process created the store. Read it
    /// before `split`.
    pub fn durable_progress(&self) -> Option<DurableProgress> {
        self.contents.durable_progress
    }

    /// Returns openraft's log and state machine, and a reader of the state. Call it once per group,
    /// because it takes the content that was read when the store was opened.
    pub fn split(&mut self, changed: Changed) -> (LogStore, Machine, StateReader) {
        let contents = std::mem::take(&mut self.contents);
        let log = LogStore::new(self.disk.clone(), contents.committed);
        let (machine, reader) = Machine::new(
            self.disk.clone(),
            self.identity().raft_id,
            contents.committed,
            contents.snapshot,
            changed,
        );
        (log, machine, reader)
    }
}
