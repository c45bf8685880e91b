//! The bytes of each namespace in all logs, as running totals.
//!
//! The logs report which namespaces have changed their size. A dropped copy reports nothing, so an
//! update also checks the largest sum, and one of the others in turn.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use waxwing_base::slices::SLICE;
use waxwing_base::types::Namespace;

use super::{HeldLog, bytes_of};

/// Invariant: both indexes have the same sums, and none of them is 0.
#[derive(Debug, Default)]
pub(in crate::history) struct NamespaceSums {
    by_name: BTreeMap<Namespace, u64>,
    by_size: BTreeSet<(u64, Namespace)>,
    /// The last namespace whose turn it was.
    checked: Option<Namespace>,
    /// Number of sums that were calculated so far.
    #[cfg(test)]
    pub(super) visits: usize,
}

impl NamespaceSums {
    /// Calculates at most a slice of sums. Returns whether another call is needed. After `false`,
    /// no sum is too low, and the largest one is exact.
    pub(super) fn update(&mut self, logs: &mut [HeldLog<'_>]) -> bool {
        let after = self.checked.as_ref().map_or(Unbounded, Excluded);
        self.checked = self.by_name.range((after, Unbounded)).next().map(|(name, _)| name.clone());
        if let Some(name) = self.checked.clone() {
            self.calculate(name, logs);
        }
        for _ in 0..SLICE {
            if let Some(name) = logs.iter_mut().find_map(|it| it.log.take_resized()) {
                self.calculate(name, logs);
            } else if !self.by_size.last().cloned().is_some_and(|it| self.calculate(it.1, logs)) {
                return false;
            }
        }
        true
    }

    /// Returns whether the sum has changed.
    fn calculate(&mut self, name: Namespace, logs: &[HeldLog<'_>]) -> bool {
        #[cfg(test)]
        {
            self.visits += 1;
        }
        let (bytes, former) =
            (bytes_of(logs, &name), self.by_name.get(&name).copied().unwrap_or(0));
        if bytes == former {
            return false;
        }
        self.by_size.remove(&(former, name.clone()));
        if bytes == 0 {
            self.by_name.remove(&name);
        } else {
            self.by_size.insert((bytes, name.clone()));
            self.by_name.insert(name, bytes);
        }
        true
    }

    pub(super) fn largest(&self) -> u64 {
        self.by_size.last().map_or(0, |(bytes, _)| *bytes)
    }

    /// The namespaces that may have more bytes, the largest first.
    pub(super) fn above(&self, bytes: u64) -> impl Iterator<Item = Namespace> {
        let larger = self.by_size.iter().rev().take_while(move |(sum, _)| *sum > bytes);
        larger.map(|(_, name)| name.clone())
    }
}
