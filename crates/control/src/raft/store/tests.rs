//! Tests of the store: openraft's own suite, power cuts, damaged files, and files of releases.

mod crashes;
mod faulty;
mod files;
mod released;
mod suite;

use std::io::Cursor;

use openraft::entry::RaftEntry as _;
use openraft::storage::{RaftLogStorage as _, RaftLogStorageExt as _, RaftStateMachine as _};
use openraft::{
    CommittedLeaderId, EntryPayload, LogId, Membership, RaftLogReader as _,
    RaftSnapshotBuilder as _, StoredMembership, Vote,
};
use waxwing_base::types::ClusterName;

use super::super::types::{Position, RaftMember, SnapshotMeta};
use super::disk::Disk;
use super::records::LogEntry;
use super::{Changed, LogStore, Machine, StateReader, Store};
use crate::model::{Acquire, Batch, Change, Command, ControlState, GroupId, LeaseKey, Owner};

fn cluster() -> ClusterName {
    ClusterName::parse("test").unwrap()
}

fn position(term: u64, index: u64) -> Position {
    LogId::new(CommittedLeaderId::new(term, 1), index)
}

/// The first entry starts the group, and the second is the configuration. Each other entry acquires
/// its own lease.
fn entry(term: u64, index: u64) -> LogEntry {
    if index == 1 {
        let member = RaftMember { name: "a".to_owned(), ..RaftMember::default() };
        let members = std::collections::BTreeMap::from([(1, member)]);
        let voters = vec![std::collections::BTreeSet::from([1])];
        return LogEntry::new_membership(position(term, 1), Membership::new(voters, members));
    }
    let change = match index {
        0 => Change::Bootstrap { group: GroupId([7; 16]), at_s: 100 },
        _ => Change::Acquire(Acquire {
            lease: LeaseKey { namespace: "acme".into(), name: format!("{index}").into() },
            owner: Owner::Alone { id: [1; 16] },
            ttl_ms: 5_000,
            note: format!("by term {term}").into(),
        }),
    };
    let commands = vec![Command { by: "test".into(), change }];
    LogEntry {
        log_id: position(term, index),
        payload: EntryPayload::Normal(Batch { at_ms: 5, commands }),
    }
}

/// What a store must contain.
#[derive(Debug, Clone, Default, PartialEq)]
struct Expected {
    vote: Option<Vote<u64>>,
    purged: Option<Position>,
    log: Vec<LogEntry>,
    snapshot: Option<(Position, ControlState)>,
}

/// What the store contains.
async fn contents_of(mut store: Store) -> Expected {
    let (mut log, _, reader) = store.split(Changed::default());
    let state = log.get_log_state().await.unwrap();
    let entries = log.try_get_log_entries(..).await.unwrap();
    let applied = reader.applied_position();
    Expected {
        vote: log.read_vote().await.unwrap(),
        purged: state.last_purged_log_id,
        log: entries,
        snapshot: applied.map(|at| (at, (*reader.state()).clone())),
    }
}

/// One step in the history of a member.
#[derive(Debug, Clone)]
enum StoreStep {
    Vote(u64),
    Append(u64, std::ops::Range<u64>),
    Truncate(u64),
    Apply(u64),
    Snapshot,
    Purge(u64),
    /// Installs the leader's snapshot up to `upto`. openraft purges the log before the installation
    /// ends, or after it.
    Install {
        term: u64,
        upto: u64,
        purges_first: bool,
    },
}

/// A history with every kind of step except `Install`.
fn steps() -> Vec<StoreStep> {
    use StoreStep::{Append, Apply, Purge, Snapshot, Truncate, Vote};
    vec![
        Vote(1),
        Append(1, 0..1),
        Append(1, 1..4),
        Apply(2),
        Append(1, 4..8),
        Vote(2),
        Truncate(6),
        Append(2, 6..9),
        Apply(7),
        Snapshot,
        Purge(5),
        Append(2, 9..40),
        Vote(5),
        Apply(20),
        Snapshot,
        Purge(20),
        Append(5, 40..41),
    ]
}

/// Adds what a leader does to a member that was away. Its snapshots end after the log, within the
/// log, or after entries that conflict.
fn steps_with_installations() -> Vec<StoreStep> {
    use StoreStep::{Append, Apply, Install, Purge, Snapshot, Truncate, Vote};
    let mut all = steps();
    all.extend([
        Vote(6),
        Install { term: 6, upto: 60, purges_first: true },
        Append(6, 61..70),
        Apply(63),
        Vote(7),
        Truncate(64),
        Install { term: 7, upto: 66, purges_first: true },
        Append(7, 67..72),
        Install { term: 7, upto: 69, purges_first: false },
        Append(7, 72..75),
        Apply(73),
        Truncate(74),
        Append(7, 74..76),
        Snapshot,
        Purge(71),
        Install { term: 7, upto: 90, purges_first: false },
        Append(7, 91..92),
    ]);
    all
}

/// The leader's snapshot after these entries.
fn snapshot_of_leader(term: u64, upto: u64) -> (SnapshotMeta, ControlState) {
    let mut state = ControlState::default();
    let mut membership = StoredMembership::default();
    for entry in (0..=upto).map(|index| entry(term, index)) {
        match entry.payload {
            EntryPayload::Normal(batch) => drop(state.apply(&batch)),
            EntryPayload::Membership(config) => {
                membership = StoredMembership::new(Some(entry.log_id), config);
            }
            EntryPayload::Blank => {}
        }
    }
    let last_log_id = Some(position(term, upto));
    let snapshot_id = format!("{term}-{upto}");
    (SnapshotMeta { last_log_id, last_membership: membership, snapshot_id }, state)
}

struct TestMember {
    disk: Disk,
    log: LogStore,
    machine: Machine,
    reader: StateReader,
    /// Acknowledged content.
    expected: Expected,
    applied: u64,
}

impl TestMember {
    fn of(mut store: Store) -> Self {
        let disk = store.disk.clone();
        let (log, machine, reader) = store.split(Changed::default());
        Self { disk, log, machine, reader, expected: Expected::default(), applied: 0 }
    }

    /// The expected content after this step.
    fn after(&self, step: &StoreStep) -> Expected {
        let mut after = self.expected.clone();
        match step {
            StoreStep::Vote(term) => after.vote = Some(Vote::new(*term, 1)),
            StoreStep::Append(term, range) => {
                after.log.extend(range.clone().map(|index| entry(*term, index)));
            }
            StoreStep::Truncate(from) => after.log.retain(|entry| entry.log_id.index < *from),
            StoreStep::Apply(_) => {}
            StoreStep::Snapshot => {
                let at = self.reader.applied_position();
                after.snapshot = at.map(|at| (at, (*self.reader.state()).clone()));
            }
            StoreStep::Purge(upto) => {
                let at = after.log.iter().find(|entry| entry.log_id.index == *upto);
                after.purged = at.map(|entry| entry.log_id);
                after.log.retain(|entry| entry.log_id.index > *upto);
            }
            StoreStep::Install { term, upto, .. } => {
                let at = position(*term, *upto);
                after.snapshot = Some((at, snapshot_of_leader(*term, *upto).1));
                after.purged = Some(at);
                after.log.retain(|entry| entry.log_id.index > *upto);
            }
        }
        after
    }

    /// Performs a step. Returns `false` if the disk has failed.
    async fn perform(&mut self, step: &StoreStep) -> bool {
        let after = self.after(step);
        let find = |index| {
            let entry = self.expected.log.iter().find(|entry| entry.log_id.index == index);
            entry.expect("an entry of this history").log_id
        };
        let is_done = match step {
            StoreStep::Vote(term) => self.log.save_vote(&Vote::new(*term, 1)).await.is_ok(),
            StoreStep::Append(term, range) => {
                let entries: Vec<_> = range.clone().map(|index| entry(*term, index)).collect();
                self.log.blocking_append(entries).await.is_ok()
            }
            StoreStep::Truncate(from) => self.log.truncate(find(*from)).await.is_ok(),
            StoreStep::Apply(upto) => {
                let next = self.reader.applied_position().map_or(0, |at| at.index + 1);
                let entries: Vec<_> = after.log.clone();
                let entries = entries
                    .into_iter()
                    .filter(|entry| (next..=*upto).contains(&entry.log_id.index));
                self.log.save_committed(Some(find(*upto))).await.unwrap();
                self.applied = *upto;
                self.machine.apply(entries.collect::<Vec<_>>()).await.is_ok()
            }
            StoreStep::Snapshot => {
                let mut builder = self.machine.get_snapshot_builder().await;
                builder.build_snapshot().await.is_ok()
            }
            StoreStep::Purge(upto) => self.log.purge(find(*upto)).await.is_ok(),
            StoreStep::Install { term, upto, purges_first } => {
                let (meta, state) = snapshot_of_leader(*term, *upto);
                let bytes = Box::new(Cursor::new(state.to_snapshot().unwrap()));
                let at = position(*term, *upto);
                let purged = !*purges_first || self.log.purge(at).await.is_ok();
                purged
                    && self.machine.install_snapshot(&meta, bytes).await.is_ok()
                    && (*purges_first || self.log.purge(at).await.is_ok())
            }
        };
        if is_done {
            self.expected = after;
        }
        is_done
    }
}
