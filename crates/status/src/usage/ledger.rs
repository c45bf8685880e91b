//! The starts of nodes that this node knows, with the final totals of those that have drained.
//!
//! A start without final totals is *open*: it still runs, or it was killed.
//!
//! Invariant: final totals never change. No clock decides what the ledger forgets.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::NodeUsage;

/// Beyond one of these limits, the ledger forgets the starts that have ended first.
const STARTS_MAX: usize = 200;
const ROWS_MAX: usize = 100_000;

/// One run of a node's process.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct StartId {
    pub name: String,
    /// As in `NodeUsage`.
    pub since: String,
}

/// Starts, and whether the totals of each are final.
pub(crate) type Index = Vec<(StartId, bool)>;

#[derive(Debug, Clone, Default)]
pub(super) struct Ledger(BTreeMap<StartId, Arc<NodeUsage>>);

impl NodeUsage {
    pub(super) fn id(&self) -> StartId {
        StartId { name: self.name.clone(), since: self.since.clone() }
    }

    pub(super) const fn is_final(&self) -> bool {
        !self.until.is_empty()
    }
}

impl From<StartId> for NodeUsage {
    fn from(StartId { name, since }: StartId) -> Self {
        Self { name, since, ..Self::default() }
    }
}

impl Ledger {
    /// Whether another start like the largest one would replace an old one.
    pub(crate) fn is_full(&self) -> bool {
        let rows = || self.iter().map(|start| start.namespaces.len());
        self.0.len() >= STARTS_MAX || rows().chain(rows().max()).sum::<usize>() > ROWS_MAX
    }

    /// Keeps totals only if they are final. Returns whether the ledger has changed.
    pub(super) fn add(&mut self, start: Arc<NodeUsage>) -> bool {
        let id = start.id();
        if !self.lacks(&id, start.is_final()) {
            return false;
        }
        let start = if start.is_final() { start } else { Arc::new(id.clone().into()) };
        self.0.insert(id.clone(), start);
        while self.0.len() > STARTS_MAX
            || self.iter().map(|start| start.namespaces.len()).sum::<usize>() > ROWS_MAX
        {
            // An open start has no rows.
            let has_too_many = self.0.len() > STARTS_MAX;
            let first = self
                .iter()
                .filter(|it| has_too_many || it.is_final())
                .min_by_key(|it| it.since.as_str().max(&it.until));
            first.map(|it| it.id()).and_then(|id| self.0.remove(&id));
        }
        self.0.contains_key(&id)
    }

    pub(super) fn lacks(&self, id: &StartId, is_final: bool) -> bool {
        self.0.get(id).is_none_or(|known| is_final && !known.is_final())
    }

    pub(super) fn get(&self, id: &StartId) -> Option<&Arc<NodeUsage>> {
        self.0.get(id)
    }

    /// By name, the earlier start first.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<NodeUsage>> {
        self.0.values()
    }

    pub(super) fn index(&self) -> Index {
        self.0.iter().map(|(id, start)| (id.clone(), start.is_final())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(since: usize, until: Option<usize>, rows: usize) -> Arc<NodeUsage> {
        Arc::new(NodeUsage {
            name: "a".to_owned(),
            since: format!("{since:04}"),
            until: until.map(|until| format!("{until:04}")).unwrap_or_default(),
            overflowed: false,
            namespaces: (0..rows).map(|row| (row.to_string(), Default::default())).collect(),
        })
    }

    #[test]
    fn only_final_totals_are_kept() {
        let (mut ledger, id) = (Ledger::default(), start(1, None, 0).id());
        for (added, changes, rows) in [
            (start(1, None, 3), true, 0),
            (start(1, None, 4), false, 0),
            (start(1, Some(2), 5), true, 5),
            (start(1, None, 6), false, 5),
        ] {
            assert_eq!(ledger.add(added), changes);
            assert_eq!(ledger.get(&id).unwrap().namespaces.len(), rows);
        }
    }

    #[test]
    fn many_rows_displace_no_open_start() {
        let mut ledger = Ledger::default();
        ledger.add(start(0, None, 0));
        (1..4).for_each(|at| assert!(ledger.add(start(at, Some(at + 1), ROWS_MAX / 2))));
        assert_eq!(Vec::from_iter(ledger.iter().map(|it| &*it.since)), ["0000", "0002", "0003"]);
    }

    #[test]
    fn full_ledger_forgets_what_ended_first() {
        for (starts, rows, kept) in [(STARTS_MAX + 5, 0, STARTS_MAX), (6, ROWS_MAX / 4, 4)] {
            let mut ledger = Ledger::default();
            ledger.add(start(0, Some(9_000), rows));
            (1..starts).for_each(|at| assert!(ledger.add(start(at, Some(at + 1), rows))));
            let left: Vec<usize> = ledger.iter().map(|it| it.since.parse().unwrap()).collect();
            assert_eq!(left, Vec::from_iter([0].into_iter().chain(starts - kept + 1..starts)));
            assert!(!ledger.add(start(1, Some(2), rows)), "a forgotten start stays forgotten");
        }
    }
}
