//! *Notes* list the last deletions, the nodes that store on their disks, and the `Roster`. Each
//! node requests those of each new peer, and stores them if it has a store.
//!
//! Invariant: a node that has missed a deletion either applies it to its logs, or learns that the
//! others have forgotten it. It then drops the messages of all ended starts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use futures_util::future::join_all;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{Namespace, NodeName, Replica, TopicHasher};
use waxwing_membership::{Member, MemberState};
use waxwing_pubsub::history::{Deletion, Log, Stamp};
use waxwing_runtime::log;
use waxwing_store::{Changes, Key, Section, SharedStore};

use super::codec::{self, StoreNotes};
use super::roster::Roster;
use crate::HistoryService;
use crate::codec::{Call, Reply};

pub(crate) const DAY_MS: u64 = 24 * 3_600_000;
/// How long nodes remember a deletion, and a stopped node.
const KEPT_DAYS: u64 = 30;
/// The notes must fit into one frame of a link.
const DELETIONS_MAX: usize = 5_000;

#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// The deletions are sorted by their stamps.
    all: StoreNotes,
    /// The stamps of the deletions that the store lacks.
    unwritten: BTreeSet<Stamp>,
    /// The rest of `all`, as the store has it.
    written: StoreNotes,
    has_missed_forgotten: bool,
}

impl Notes {
    /// Returns false if the deletion is known.
    pub(crate) fn add(&mut self, stamp: Stamp, deletion: Deletion) -> bool {
        let deletions = &mut self.all.deletions;
        let at = deletions.partition_point(|(other, _)| *other < stamp);
        let mut same_stamp = deletions[at..].iter().take_while(|(other, _)| *other == stamp);
        if same_stamp.any(|(_, other)| *other == deletion) {
            return false;
        }
        deletions.insert(at, (stamp, deletion));
        self.unwritten.insert(stamp);
        if deletions.len() > DELETIONS_MAX {
            self.forget_oldest();
        }
        true
    }

    fn forget_oldest(&mut self) {
        let (stamp, _) = self.all.deletions.remove(0);
        self.all.forgotten = self.all.forgotten.max(stamp);
        self.has_missed_forgotten |= self.unwritten.remove(&stamp);
    }

    /// Applies the deletions that a stored log may lack. With `has_lag`, that includes the stored
    /// ones, because the rows follow another node's log.
    pub(super) fn apply(&self, log: &mut Log, has_lag: bool) {
        if self.has_missed_forgotten {
            log.clear();
        }
        let all = self.all.deletions.iter();
        for (stamp, deletion) in all.filter(|(it, _)| has_lag || self.unwritten.contains(it)) {
            log.delete_before(deletion, *stamp);
        }
    }

    /// Applies the deletions that the sender of a copy may have missed.
    pub(crate) fn apply_to_copy(&self, log: &mut Log) {
        if !self.all.deletions.is_empty()
            && let Some(first) = log.lowest_stamp()
        {
            self.apply_since(log, first);
        }
    }

    /// Applies the deletions that can concern messages from this stamp on.
    pub(crate) fn apply_since(&self, log: &mut Log, first: Stamp) {
        let later = self.all.deletions.iter().rev().take_while(|(stamp, _)| *stamp >= first);
        later.for_each(|(stamp, deletion)| log.delete_before(deletion, *stamp));
    }

    /// Forgets old entries, and returns what the store lacks.
    pub(super) fn take_changes(&mut self, hasher: &TopicHasher, now_ms: u64) -> Changes {
        let oldest = Stamp::at(now_ms.saturating_sub(KEPT_DAYS * DAY_MS));
        while self.all.deletions.first().is_some_and(|(stamp, _)| *stamp < oldest) {
            self.forget_oldest();
        }
        self.all.disk_nodes.retain(|_, day| (now_ms / DAY_MS).saturating_sub(*day) <= KEPT_DAYS);
        let (mut changes, unwritten) = (Changes::default(), std::mem::take(&mut self.unwritten));
        for one in self.all.deletions.iter().filter(|(stamp, _)| unwritten.contains(stamp)) {
            let notes = StoreNotes { deletions: vec![one.clone()], ..StoreNotes::default() };
            let row = codec::notes_row(&notes);
            let hash = hasher.hash(&Namespace::default(), &row).to_be_bytes();
            changes.rows.push(([&deletion_key(one.0)[..], &hash].concat(), Some(row)));
        }
        let (forgotten, disk_nodes) = (self.all.forgotten, self.all.disk_nodes.clone());
        let rest = StoreNotes {
            forgotten,
            disk_nodes,
            roster: self.all.roster.clone(),
            ..StoreNotes::default()
        };
        if rest != self.written {
            let end = deletion_key(Stamp(forgotten.0.saturating_add(1)));
            changes.cleared.push(Section::Deletions.all().start..end);
            changes.rows.push((Section::Notes.key(&[]), Some(codec::notes_row(&rest))));
            self.written = rest;
        }
        changes
    }

    pub(super) fn roster(&mut self) -> &mut Roster {
        &mut self.all.roster
    }

    pub(super) fn has_new_deletions(&self) -> bool {
        !self.unwritten.is_empty()
    }

    fn add_disk_nodes(&mut self, disk_nodes: BTreeMap<NodeName, u64>) {
        for (name, day) in disk_nodes {
            let known = self.all.disk_nodes.entry(name).or_default();
            *known = day.max(*known);
        }
    }
}

fn deletion_key(stamp: Stamp) -> Key {
    Section::Deletions.key(&[&stamp.0.to_be_bytes()])
}

impl HistoryService {
    /// Answers `Call::Notes`.
    pub(crate) fn store_notes(&self) -> StoreNotes {
        let storing = &self.storing;
        let (stage, has_none) = (*storing.stage.borrow(), storing.store.get().is_none());
        let mut all = storing.notes.lock().all.clone();
        all.roster.starts.clear();
        if !has_none && !storing.is_shared() {
            all.disk_nodes.insert(self.name.clone(), self.now_ms() / DAY_MS);
        }
        let (is_read, is_restored) =
            (has_none || stage.has_read_notes, has_none || stage.is_restored);
        let has_own_logs = is_restored || stage.has_own_logs;
        let (is_starting, lacks_witnesses) = (storing.is_awaited(), !self.has_witnesses());
        StoreNotes { is_read, has_own_logs, is_restored, is_starting, lacks_witnesses, ..all }
    }

    /// The nodes with a disk that are no members, or not in such a state.
    pub(crate) fn disk_nodes_without(&self, has_state: fn(MemberState) -> bool) -> Vec<NodeName> {
        let (members, notes) = (self.membership.members(), self.storing.notes.lock());
        let is_stopped = |name: &&NodeName| members.get(name).is_none_or(|it| !has_state(it.state));
        notes.all.disk_nodes.keys().filter(is_stopped).cloned().collect()
    }

    /// Reads and applies the deletions since a time in milliseconds.
    pub(crate) async fn read_deletions(
        &self,
        store: &SharedStore,
        since_ms: u64,
    ) -> Result<(), String> {
        self.read_notes(store, deletion_key(Stamp::at(since_ms))..Section::Deletions.all().end)
            .await
    }

    pub(super) async fn read_notes(
        &self,
        store: &SharedStore,
        keys: Range<Key>,
    ) -> Result<(), String> {
        for (_, row) in store.read(keys).await? {
            if let Some(notes) = self.valid(codec::parse_notes_row(&row, &self.hasher)) {
                self.merge_notes(notes, true);
            }
        }
        Ok(())
    }

    fn merge_notes(&self, other: StoreNotes, is_from_store: bool) {
        let (history, storing) = (self.registry.history(), &self.storing);
        let mut notes = storing.notes.lock();
        let mut stamps = notes.all.deletions.iter().map(|(stamp, _)| *stamp);
        let has_missed =
            other.forgotten > notes.all.forgotten && !stamps.any(|it| it == other.forgotten);
        if has_missed && !is_from_store && !storing.is_shared() {
            notes.has_missed_forgotten = true;
            self.close_ended_copies();
            // Without stored topics, nodes note different deletions.
            let is_stored = storing.is_used() || history.copies.lock().has_restored();
            let had_messages = is_stored && history.copies.lock().clear_ended();
            if storing.is_on_disk() && self.membership.times_forgotten() > 0 {
                history.own.lock().clear();
            }
            if had_messages || !storing.headers.lock().is_empty() {
                log::warn!(
                    "dropped the stored history of this node: it has missed too many deletions"
                );
            }
        }
        let forgotten = notes.all.forgotten;
        notes.all.forgotten = forgotten.max(other.forgotten);
        notes.add_disk_nodes(other.disk_nodes);
        let unlisted_ms = notes.roster().unlisted_ms.max(other.roster.unlisted_ms);
        if is_from_store && !other.roster.starts.is_empty() {
            *notes.roster() = other.roster;
        }
        notes.roster().unlisted_ms = unlisted_ms;
        if injected_bugs::is(InjectedBug::MissedDeletionIgnored) {
            return;
        }
        for (stamp, deletion) in other.deletions {
            if stamp > forgotten && notes.add(stamp, deletion.clone()) {
                history.stamps.observe(stamp);
                history.delete_before(&deletion, stamp);
                self.keep_key(deletion.key);
                if is_from_store {
                    notes.unwritten.remove(&stamp);
                }
            }
        }
    }

    /// Requests and applies the notes of the live peers that are not in `done`. Returns those whose
    /// answer `is_enough`, and whether no peer is left.
    pub(crate) async fn request_notes(
        &self,
        done: &BTreeSet<Replica>,
        mut is_enough: impl FnMut(&Replica, &StoreNotes) -> bool,
    ) -> (Vec<Replica>, bool) {
        let members = self.membership.members();
        let live = members.live_peers().map(Member::replica);
        let open: Vec<Replica> = live.filter(|peer| !done.contains(peer)).collect();
        let replies =
            join_all(open.iter().map(|it| self.call_in_time(&it.name, &Call::Notes))).await;
        let mut answered = Vec::new();
        for (peer, reply) in open.iter().zip(replies) {
            if let Ok(Reply::Notes(notes)) = reply {
                answered.extend(is_enough(peer, &notes).then(|| peer.clone()));
                self.merge_notes(notes, false);
            }
        }
        let has_all = answered.len() == open.len();
        (answered, has_all)
    }
}
