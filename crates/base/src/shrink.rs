//! Gives memory back when a collection is much emptier than before.
//!
//! A collection shrinks when less than an eighth of its room is used, and keeps room for twice its
//! content. So it moves at most one value for each value that was removed.

use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::{BuildHasher, Hash};

/// Collections with at most this much room keep it.
const ROOM_MIN: usize = 16;

/// Whether a collection with this length and room should shrink.
pub fn is_sparse(len: usize, room: usize) -> bool {
    room > ROOM_MIN && len < room / 8
}

pub fn shrink_map<K: Eq + Hash, V, S: BuildHasher>(map: &mut HashMap<K, V, S>) {
    if is_sparse(map.len(), map.capacity()) {
        map.shrink_to(2 * map.len());
    }
}

pub fn shrink_set<T: Eq + Hash, S: BuildHasher>(set: &mut HashSet<T, S>) {
    if is_sparse(set.len(), set.capacity()) {
        set.shrink_to(2 * set.len());
    }
}

pub fn shrink_list<T>(list: &mut Vec<T>) {
    if is_sparse(list.len(), list.capacity()) {
        list.shrink_to(2 * list.len());
    }
}

pub fn shrink_queue<T>(queue: &mut VecDeque<T>) {
    if is_sparse(queue.len(), queue.capacity()) {
        queue.shrink_to(2 * queue.len());
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::shrink_map;

    #[test]
    fn emptied_map_moves_few_values() {
        let mut map: HashMap<u32, u32> = (0..100_000).map(|n| (n, n)).collect();
        let mut moved = 0;
        for n in 0..100_000 {
            let before = map.capacity();
            map.remove(&n);
            shrink_map(&mut map);
            if map.capacity() < before / 2 {
                moved += map.len();
            }
            assert!(map.len() >= map.capacity() / 8 || map.capacity() <= super::ROOM_MIN);
        }
        assert!((1..20_000).contains(&moved), "{moved}");
    }
}
