//! A hash map in parts. Growing and shrinking move the values of one part, so that no call takes
//! long, however many values there are. A small map has only one part.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::{BuildHasher, Hash};
use std::net::IpAddr;
use std::sync::Arc;

use foldhash::fast::{FixedState, RandomState};
use waxwing_base::shrink::shrink_map;
use waxwing_base::slices::SLICE;
use waxwing_base::types::{SessionId, Topic};

/// Number of parts. `part_of` returns 6 bits.
pub(super) const PARTS: usize = 1 << 6;
/// A map of this length splits into its parts.
const SPLIT_AT: usize = if cfg!(test) { 64 } else { SLICE };

/// A key of a `SplitMap`.
pub trait SplitKey: Eq + Hash {
    /// A hash of the key. Its high bits select the part.
    fn split_hash(&self) -> u64 {
        FixedState::default().hash_one(self)
    }
}

impl SplitKey for SessionId {}
impl SplitKey for str {}
impl SplitKey for Box<str> {}
impl SplitKey for IpAddr {}

impl<K: SplitKey + ?Sized> SplitKey for Arc<K> {
    fn split_hash(&self) -> u64 {
        K::split_hash(self)
    }
}

impl SplitKey for u64 {
    fn split_hash(&self) -> u64 {
        *self
    }
}

impl SplitKey for Topic {
    fn split_hash(&self) -> u64 {
        self.hash64()
    }
}

#[derive(Debug)]
pub struct SplitMap<K, V> {
    /// One part, or `PARTS`.
    parts: Box<[HashMap<K, V, RandomState>]>,
    len: usize,
}

impl<K, V> Default for SplitMap<K, V> {
    fn default() -> Self {
        Self { parts: Box::new([HashMap::default()]), len: 0 }
    }
}

impl<K: SplitKey, V> FromIterator<(K, V)> for SplitMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Self {
        let mut map = Self::default();
        for (key, value) in pairs {
            map.insert(key, value);
        }
        map
    }
}

pub(super) fn part_of(key: &(impl SplitKey + ?Sized)) -> usize {
    (key.split_hash() >> 58) as usize
}

impl<K: SplitKey, V> SplitMap<K, V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    fn index_of(&self, key: &(impl SplitKey + ?Sized)) -> usize {
        if self.parts.len() == PARTS { part_of(key) } else { 0 }
    }

    /// Like `index_of`, for a key that may be added.
    fn index_for(&mut self, key: &K) -> usize {
        if self.len >= SPLIT_AT && self.parts.len() < PARTS {
            let all = std::mem::take(&mut self.parts[0]);
            self.parts = (0..PARTS).map(|_| HashMap::default()).collect();
            for (key, value) in all {
                self.parts[part_of(&key)].insert(key, value);
            }
        }
        self.index_of(key)
    }

    pub fn get<Q: SplitKey + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.parts[self.index_of(key)].get(key)
    }

    pub fn get_mut<Q: SplitKey + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.parts[self.index_of(key)].get_mut(key)
    }

    pub fn contains_key<Q: SplitKey + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    /// Does nothing if the key is missing.
    pub fn modify(&mut self, key: &K, change: impl FnOnce(&mut V)) {
        self.get_mut(key).map(change);
    }

    /// The value of the key. `new` creates a missing one.
    pub fn get_or_insert_with(&mut self, key: K, new: impl FnOnce() -> V) -> &mut V {
        let index = self.index_for(&key);
        self.parts[index].entry(key).or_insert_with(|| {
            self.len += 1;
            new()
        })
    }

    /// Returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let index = self.index_for(&key);
        let before = self.parts[index].insert(key, value);
        self.len += usize::from(before.is_none());
        before
    }

    pub fn remove<Q: SplitKey + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let part = &mut self.parts[self.index_of(key)];
        let removed = part.remove(key)?;
        shrink_map(part);
        self.len -= 1;
        Some(removed)
    }

    /// All values, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.parts.iter().flatten()
    }

    /// The values of one of the `PARTS`, in no particular order.
    pub(super) fn part(&self, part: usize) -> impl Iterator<Item = (&K, &V)> {
        self.parts[part % self.parts.len()].iter().filter(move |(key, _)| part_of(*key) == part)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;

    use super::{PARTS, SplitMap};

    /// A key of the part `n % PARTS`.
    fn key(n: u64) -> u64 {
        n.rotate_right(6)
    }

    fn room(map: &SplitMap<u64, u64>) -> usize {
        map.parts.iter().map(HashMap::capacity).sum()
    }

    /// The size of each part's table. `capacity` is lower after a removal, depending on the random
    /// hash.
    fn slots(map: &SplitMap<u64, u64>) -> Vec<usize> {
        map.parts.iter().map(|part| part.capacity().next_power_of_two()).collect()
    }

    proptest! {
        #[test]
        fn split_map_agrees_with_hash_map(ops in prop::collection::vec((0..4_u8, 0..200_u64), 0..400)) {
            let (mut map, mut model) = (SplitMap::default(), HashMap::new());
            for (value, (op, n)) in (0_u64..).zip(ops) {
                match op {
                    0 => prop_assert_eq!(map.insert(key(n), value), model.insert(key(n), value)),
                    1 => {
                        *map.get_or_insert_with(key(n), || 0) += 1;
                        *model.entry(key(n)).or_default() += 1;
                    }
                    _ => prop_assert_eq!(map.remove(&key(n)), model.remove(&key(n))),
                }
                prop_assert_eq!(map.get(&key(n)), model.get(&key(n)));
                prop_assert_eq!(map.len(), model.len());
            }
            let all = (0..PARTS).flat_map(|part| map.part(part)).map(|(key, value)| (*key, *value));
            prop_assert_eq!(all.collect::<HashMap<_, _>>(), model);
        }
    }

    #[test]
    fn borrowed_key_finds_its_value_after_split() {
        let mut map = SplitMap::<Box<str>, usize>::default();
        for n in 0..1_000 {
            map.insert(n.to_string().into(), n);
        }
        assert!((0..1_000).all(|n| map.get(n.to_string().as_str()) == Some(&n)));
        assert!(map.parts.iter().all(|part| part.len() < 100), "one part has most values");
    }

    #[test]
    fn emptied_map_gives_memory_back() {
        let mut map = SplitMap::default();
        for n in 0..100_000 {
            map.insert(key(n), n);
        }
        assert!(map.parts.iter().all(|part| part.len() < 2_000), "one part has most values");
        assert!(room(&map) >= 100_000);
        for n in 1_000..100_000 {
            map.remove(&key(n));
        }
        assert!(room(&map) < 16_000, "{}", room(&map));
        assert_eq!(map.get(&key(999)), Some(&999));
    }

    #[test]
    fn map_that_changes_little_keeps_its_room() {
        let mut map = SplitMap::default();
        for n in 0..1_000 {
            map.insert(key(n), n);
        }
        let before = slots(&map);
        for n in 0..1_000 {
            map.remove(&key(n));
            assert_eq!(slots(&map), before, "without {n}");
            map.insert(key(n), n);
        }
        assert_eq!(slots(&map), before);
    }
}
