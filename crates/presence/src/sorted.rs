//! Ids in an order that only their owner knows, stored in sorted runs of limited length. An id
//! takes little more than four bytes, which a tree can't achieve. Inserting in the middle takes a
//! search and a short move.

use std::cmp::Ordering;

use super::ids::SlotId;

const RUN_MAX: usize = 256;

/// Methods take a function that compares an element with the wanted one.
#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Sorted {
    runs: Vec<Vec<SlotId>>,
    len: usize,
}

/// Position of an element, or the position at which to insert it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Position {
    run: usize,
    at: usize,
}

impl Sorted {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The first position whose element is not less than the wanted one.
    pub(super) fn seek(&self, compare: impl Fn(SlotId) -> Ordering) -> Position {
        let before = |run: &Vec<SlotId>| run.last().is_some_and(|last| compare(*last).is_lt());
        // Ids that arrive in order belong after all others and need no search.
        if self.runs.last().is_none_or(before) {
            return Position { run: self.runs.len(), at: 0 };
        }
        let run = self.runs.partition_point(before);
        let at = self.runs[run].partition_point(|id| compare(*id).is_lt());
        Position { run, at }
    }

    pub(super) fn get(&self, place: Position) -> Option<SlotId> {
        self.runs.get(place.run)?.get(place.at).copied()
    }

    pub(super) fn find(&self, compare: impl Fn(SlotId) -> Ordering) -> Option<SlotId> {
        self.get(self.seek(&compare)).filter(|id| compare(*id).is_eq())
    }

    /// Inserts an id at the position that `seek` returned. Nothing may have changed since.
    pub(super) fn insert(&mut self, place: Position, id: SlotId) {
        self.len += 1;
        let behind = place.run == self.runs.len();
        if behind && self.runs.last().is_none_or(|last| last.len() >= RUN_MAX) {
            self.runs.push(vec![id]);
            return;
        }
        let (run, at) = match place {
            Position { run, .. } if behind => (run - 1, self.runs[run - 1].len()),
            Position { run, at } => (run, at),
        };
        self.runs[run].insert(at, id);
        if self.runs[run].len() > RUN_MAX {
            let mut upper = Vec::with_capacity(RUN_MAX + 1);
            upper.extend_from_slice(&self.runs[run][RUN_MAX / 2..]);
            self.runs[run].truncate(RUN_MAX / 2);
            self.runs.insert(run + 1, upper);
        }
    }

    /// Removes the element at this position.
    pub(super) fn remove(&mut self, place: Position) -> Option<SlotId> {
        let run = self.runs.get_mut(place.run)?;
        if place.at >= run.len() {
            return None;
        }
        let id = run.remove(place.at);
        self.len -= 1;
        if run.is_empty() {
            self.runs.remove(place.run);
        } else if run.len() < run.capacity() / 4 {
            run.shrink_to(run.len() * 2);
        }
        Some(id)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = SlotId> + '_ {
        self.runs.iter().flatten().copied()
    }

    pub(super) fn iter_from(&self, place: Position) -> impl Iterator<Item = SlotId> + '_ {
        let first = self.runs.get(place.run).map_or(&[][..], |run| &run[place.at..]);
        let rest = self.runs.get(place.run + 1..).unwrap_or_default();
        first.iter().chain(rest.iter().flatten()).copied()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::ids::Id as _;

    fn place(sorted: &Sorted, of: SlotId) -> Position {
        sorted.seek(|id| id.cmp(&of))
    }

    proptest! {
        #[test]
        fn sorted_agrees_with_btree_set(steps in prop::collection::vec((any::<bool>(), (0_u32..2_000).prop_map(SlotId::new)), 0..3_000)) {
            let mut sorted = Sorted::default();
            let mut model = std::collections::BTreeSet::new();
            for (add, id) in steps {
                let at = place(&sorted, id);
                let found = sorted.get(at) == Some(id);
                prop_assert_eq!(found, model.contains(&id));
                match (add, found) {
                    (true, false) => { sorted.insert(at, id); model.insert(id); }
                    (false, true) => { sorted.remove(at); model.remove(&id); }
                    _ => (),
                }
            }
            prop_assert_eq!(sorted.len(), model.len());
            prop_assert!(sorted.iter().eq(model.iter().copied()));
            let middle = place(&sorted, SlotId::new(1_000));
            prop_assert!(sorted.iter_from(middle).eq(model.range(SlotId::new(1_000)..).copied()));
        }
    }
}
