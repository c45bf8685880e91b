//! One table with the topics of all peers, so that a publish searches once.
//!
//! A peer has up to two copies of its interest in the table: the current one, and a snapshot that
//! is arriving. Invariant: a new copy is complete before the old one is removed. So a search finds
//! the peer for each topic that both copies have.

use std::hash::BuildHasher as _;
use std::sync::atomic::{AtomicUsize, Ordering};

use foldhash::fast::RandomState;
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use parking_lot::RwLock;
use smallvec::SmallVec;
use waxwing_base::shrink::is_sparse;

use crate::split_map::{PARTS, part_of};

/// Identifies a copy of a peer's interest: twice the peer's number, plus 0 or 1.
pub(super) type CopyId = u32;

/// The subscriptions of all peers, by `Topic::interest_hash`. Each part has a lock of its own.
#[derive(Debug)]
pub struct InterestTable {
    parts: Box<[RwLock<HashTable<Row>>; PARTS]>,
    hasher: RandomState,
    /// Number of patterns in all copies. The copies keep the patterns themselves.
    pub(super) patterns: AtomicUsize,
    /// The same for the patterns of groups.
    pub(super) groups: AtomicUsize,
}

#[derive(Debug)]
struct Row {
    topic: u64,
    copy: CopyId,
    subscriptions: u32,
}

/// The result of a search for one topic.
#[derive(Debug)]
pub struct TopicSearch {
    /// The subscriptions of each copy that has the topic, sorted by copy.
    copies: SmallVec<(CopyId, u32), 8>,
    has_patterns: bool,
}

impl Default for InterestTable {
    fn default() -> Self {
        Self {
            parts: Box::new(std::array::from_fn(|_| RwLock::default())),
            hasher: RandomState::default(),
            patterns: AtomicUsize::new(0),
            groups: AtomicUsize::new(0),
        }
    }
}

impl InterestTable {
    #[inline]
    pub fn has_groups(&self) -> bool {
        self.groups.load(Ordering::Acquire) > 0
    }

    pub fn find(&self, topic: u64) -> TopicSearch {
        // This comes first, because a topic can replace a pattern during the search.
        let has_patterns = self.patterns.load(Ordering::Acquire) > 0;
        let mut copies: SmallVec<(CopyId, u32), 8> = SmallVec::new();
        let part = self.parts[part_of(&topic)].read();
        for row in part.iter_hash(self.hasher.hash_one(topic)).filter(|row| row.topic == topic) {
            copies.push((row.copy, row.subscriptions));
        }
        drop(part);
        copies.sort_unstable();
        TopicSearch { copies, has_patterns }
    }

    pub(super) fn get(&self, copy: CopyId, topic: u64) -> u32 {
        let part = self.parts[part_of(&topic)].read();
        let row = part.find(self.hasher.hash_one(topic), |row| row.is(copy, topic));
        row.map_or(0, |row| row.subscriptions)
    }

    /// Sets a number of subscriptions, and returns the previous one.
    pub(super) fn set(&self, copy: CopyId, topic: u64, subscriptions: u32) -> u32 {
        let hash = |row: &Row| self.hasher.hash_one(row.topic);
        let mut part = self.parts[part_of(&topic)].write();
        match part.entry(self.hasher.hash_one(topic), |row| row.is(copy, topic), hash) {
            Entry::Occupied(row) if subscriptions == 0 => {
                let (row, _) = row.remove();
                self.shrink(&mut part);
                row.subscriptions
            }
            Entry::Occupied(row) => {
                std::mem::replace(&mut row.into_mut().subscriptions, subscriptions)
            }
            Entry::Vacant(_) if subscriptions == 0 => 0,
            Entry::Vacant(place) => {
                place.insert(Row { topic, copy, subscriptions });
                0
            }
        }
    }

    /// Visits the rows of all peers. It is called only when a link or a peer has ended.
    pub(super) fn remove_copy(&self, copy: CopyId) {
        for part in self.parts.iter() {
            let mut part = part.write();
            part.retain(|row| row.copy != copy);
            self.shrink(&mut part);
        }
    }

    fn shrink(&self, part: &mut HashTable<Row>) {
        if is_sparse(part.len(), part.capacity()) {
            part.shrink_to(2 * part.len(), |row| self.hasher.hash_one(row.topic));
        }
    }
}

impl Row {
    fn is(&self, copy: CopyId, topic: u64) -> bool {
        self.topic == topic && self.copy == copy
    }
}

impl TopicSearch {
    /// Whether the peer with this number has the topic itself in one of its copies.
    pub fn has_peer(&self, peer: u32) -> bool {
        self.copies.binary_search_by_key(&peer, |(copy, _)| copy / 2).is_ok()
    }

    /// Whether the peer with this number may subscribe to the topic, or to a pattern that matches
    /// it. `PeerInterest::subscriptions_in` decides.
    pub fn may_match(&self, peer: u32) -> bool {
        self.has_patterns || self.has_peer(peer)
    }

    pub(super) fn of_copy(&self, copy: CopyId) -> Option<u32> {
        let at = self.copies.binary_search_by_key(&copy, |(copy, _)| *copy).ok()?;
        Some(self.copies[at].1)
    }
}
