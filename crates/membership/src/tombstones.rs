//! The members that have left, or that an operator has removed. A node that has missed this learns
//! of it from the answer to a query.
//!
//! Invariant: a tombstone covers one incarnation and the earlier ones, so the name can return.

use std::collections::BTreeMap;

use waxwing_base::types::{Incarnation, NodeName};

/// The newest tombstones stay. They fit into a few datagrams.
const TOMBSTONES_MAX: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Tombstone {
    pub(super) incarnation: Incarnation,
    pub(super) unix_s: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Tombstones(BTreeMap<NodeName, Tombstone>);

impl Tombstones {
    pub(super) fn add(&mut self, name: &NodeName, tombstone: Tombstone) {
        self.0.entry(name.clone()).and_modify(|it| *it = tombstone.max(*it)).or_insert(tombstone);
        if self.0.len() > TOMBSTONES_MAX {
            let oldest = self.iter().min_by_key(|(_, it)| it.unix_s).map(|(name, _)| name.clone());
            self.0.retain(|name, _| Some(name) != oldest.as_ref());
        }
    }

    pub(super) fn covers(&self, name: &NodeName, incarnation: Incarnation) -> bool {
        self.0.get(name).is_some_and(|tombstone| incarnation <= tombstone.incarnation)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&NodeName, Tombstone)> {
        self.0.iter().map(|(name, tombstone)| (name, *tombstone))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_tombstones_spare_later_incarnations() {
        let name = |number: u64| NodeName::parse(&format!("n{number}")).unwrap();
        let mut tombstones = Tombstones::default();
        for unix_s in (0..100).rev() {
            tombstones.add(&name(unix_s), Tombstone { incarnation: Incarnation(7), unix_s });
        }
        for (number, incarnation, is_covered) in
            [(36, 7, true), (36, 6, true), (36, 8, false), (35, 7, false)]
        {
            assert_eq!(tombstones.covers(&name(number), Incarnation(incarnation)), is_covered);
        }
    }
}
