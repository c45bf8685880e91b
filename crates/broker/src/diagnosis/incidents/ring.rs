//! A list with a limit in bytes. At the limit, it drops the entry that has not changed for the
//! longest time.
//!
//! Invariant: a client has at most `SHARE_MAX` entries. A further one replaces the client's own
//! oldest entry, so one client never displaces the entries of all others.

use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};

use waxwing_base::types::small_set::SmallSet;

/// The maximum number of entries of one client.
pub(super) const SHARE_MAX: usize = 16;

/// The memory of an entry besides its own size and its texts: its keys in `Ring`, and what the
/// allocator adds.
const ENTRY_OVERHEAD: usize = 256;

/// An entry of a `Ring`.
pub(super) trait Record: Clone {
    /// The length of all its texts, in bytes.
    fn text_len(&self) -> usize;

    fn bytes(&self) -> usize {
        size_of::<Self>() + ENTRY_OVERHEAD + self.text_len()
    }
}

/// Entries by number. The caller chooses the numbers of entries and clients, such as hashes.
#[derive(Debug)]
pub(super) struct Ring<T> {
    slots: HashMap<u64, Slot<T>>,
    by_client: HashMap<u64, SmallSet<u64>>,
    /// The number of each change, and the entry that it was made to. Only the last change of an
    /// entry counts.
    changes: VecDeque<(u64, u64)>,
    last_change: u64,
    bytes: usize,
    bytes_max: usize,
}

#[derive(Debug)]
struct Slot<T> {
    entry: Box<T>,
    client: u64,
    last_change: u64,
    bytes: usize,
}

impl<T: Record> Ring<T> {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            slots: HashMap::new(),
            by_client: HashMap::new(),
            changes: VecDeque::new(),
            last_change: 0,
            bytes: 0,
            bytes_max,
        }
    }

    /// Changes an entry, which becomes the latest one. Returns `false` if there is none with this
    /// number.
    pub(super) fn update(&mut self, number: u64, change: impl FnOnce(&mut T)) -> bool {
        let Some(slot) = self.slots.get_mut(&number) else { return false };
        change(&mut slot.entry);
        let bytes = slot.entry.bytes();
        self.bytes = self.bytes - std::mem::replace(&mut slot.bytes, bytes) + bytes;
        self.note_change(number);
        self.shrink();
        true
    }

    /// Adds the latest entry. It replaces one with the same number.
    pub(super) fn insert(&mut self, number: u64, client: u64, entry: T) {
        self.remove(number);
        if let Some((oldest, _)) = self.replaceable(client) {
            self.remove(oldest);
        }
        let bytes = entry.bytes();
        self.bytes += bytes;
        self.by_client.entry(client).or_default().insert(number);
        self.slots.insert(number, Slot { entry: Box::new(entry), client, last_change: 0, bytes });
        self.note_change(number);
        self.shrink();
    }

    /// Adds the latest entry under a number of its own. Don't use this with `insert`.
    pub(super) fn push(&mut self, client: u64, entry: T) {
        self.insert(self.last_change, client, entry);
    }

    /// The entry that has to go if this client gets another one. `None` while its share has room.
    pub(super) fn replaceable(&self, client: u64) -> Option<(u64, &T)> {
        let numbers = self.by_client.get(&client).filter(|numbers| numbers.len() >= SHARE_MAX)?;
        let slots = numbers.iter().filter_map(|number| Some((*number, self.slots.get(number)?)));
        let (number, slot) = slots.min_by_key(|(_, slot)| slot.last_change)?;
        Some((number, &*slot.entry))
    }

    /// Removes an entry of this client that matches.
    pub(super) fn take(&mut self, client: u64, matches: impl Fn(&T) -> bool) -> Option<T> {
        let is_match = |number: &&u64| self.slots.get(*number).is_some_and(|it| matches(&it.entry));
        let number = *self.by_client.get(&client)?.iter().find(is_match)?;
        self.remove(number)
    }

    /// Iterates in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.slots.values().map(|slot| &*slot.entry)
    }

    /// Copies of at most `most` entries that match, the latest first.
    pub(super) fn latest(&self, most: usize, matches: &dyn Fn(&T) -> bool) -> Vec<T> {
        let mut found: Vec<_> = self.slots.values().filter(|slot| matches(&slot.entry)).collect();
        found.sort_unstable_by_key(|slot| Reverse(slot.last_change));
        found.into_iter().take(most).map(|slot| T::clone(&slot.entry)).collect()
    }

    fn remove(&mut self, number: u64) -> Option<T> {
        let slot = self.slots.remove(&number)?;
        self.bytes -= slot.bytes;
        if let Some(numbers) = self.by_client.get_mut(&slot.client) {
            numbers.remove(&number);
            if numbers.is_empty() {
                self.by_client.remove(&slot.client);
            }
        }
        Some(*slot.entry)
    }

    fn note_change(&mut self, number: u64) {
        self.last_change += 1;
        if let Some(slot) = self.slots.get_mut(&number) {
            slot.last_change = self.last_change;
        }
        self.changes.push_back((self.last_change, number));
        if self.changes.len() > 2 * self.slots.len() + SHARE_MAX {
            let Self { changes, slots, .. } = self;
            changes.retain(|(change, number)| {
                slots.get(number).is_some_and(|slot| slot.last_change == *change)
            });
        }
    }

    /// Removes the oldest entries until the rest is within the limit.
    fn shrink(&mut self) {
        while self.bytes > self.bytes_max
            && let Some((change, number)) = self.changes.pop_front()
        {
            if self.slots.get(&number).is_some_and(|slot| slot.last_change == change) {
                self.remove(number);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{Record, Ring, SHARE_MAX};

    const BYTES_MAX: usize = 40 * (ENTRY + 100);
    const ENTRY: usize = size_of::<Entry>() + super::ENTRY_OVERHEAD;

    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    struct Entry {
        number: u64,
        text_len: usize,
    }

    impl Record for Entry {
        fn text_len(&self) -> usize {
            self.text_len
        }
    }

    /// All entries, the latest last.
    #[derive(Default)]
    struct Model(Vec<Entry>);

    impl Model {
        fn add(&mut self, entry: Entry) {
            self.0.retain(|other| other.number != entry.number);
            let is_of_client = |other: &Entry| client(other.number) == client(entry.number);
            if self.0.iter().filter(|other| is_of_client(other)).count() == SHARE_MAX {
                let oldest = self.0.iter().position(is_of_client).unwrap();
                self.0.remove(oldest);
            }
            self.0.push(entry);
            while self.0.iter().map(Record::bytes).sum::<usize>() > BYTES_MAX {
                self.0.remove(0);
            }
        }
    }

    fn client(number: u64) -> u64 {
        number % 5
    }

    proptest! {
        #[test]
        fn ring_agrees_with_a_list(
            entries in prop::collection::vec((0..120_u64, 0..400_usize, any::<bool>()), 0..200),
        ) {
            let (mut ring, mut model) = (Ring::new(BYTES_MAX), Model::default());
            for (number, text_len, is_update) in entries {
                let entry = Entry { number, text_len };
                let is_known = model.0.iter().any(|other| other.number == number);
                if is_update {
                    prop_assert_eq!(ring.update(number, |it| *it = entry), is_known);
                } else {
                    ring.insert(number, client(number), entry);
                }
                if is_known || !is_update {
                    model.add(entry);
                }
                let latest: Vec<Entry> = model.0.iter().rev().copied().collect();
                prop_assert_eq!(ring.latest(usize::MAX, &|_| true), latest);
                prop_assert_eq!(ring.iter().count(), model.0.len());
                prop_assert_eq!(ring.bytes, model.0.iter().map(Record::bytes).sum::<usize>());
                prop_assert!(ring.by_client.values().all(|numbers| !numbers.is_empty()));
                prop_assert!(ring.changes.len() <= 3 * model.0.len() + 2 * SHARE_MAX);
            }
        }
    }

    #[test]
    fn only_matching_entry_of_client_is_taken() {
        let mut ring = Ring::new(BYTES_MAX);
        for (client, number) in [(1, 1), (1, 2), (2, 3)] {
            ring.insert(number, client, Entry { number, text_len: 0 });
        }
        assert_eq!(ring.take(1, |it| it.number == 3), None);
        assert_eq!(ring.take(1, |it| it.number == 2).map(|it| it.number), Some(2));
        assert_eq!(ring.iter().count(), 2);
    }
}
