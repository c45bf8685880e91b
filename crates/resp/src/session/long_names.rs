//! The subscriptions of a client whose names exceed `limits.topic`. They deliver nothing, but the
//! client's counts include them, because some clients stop reading at a count of 0.

use std::collections::BTreeSet;

use super::Kind;

/// After this many bytes, further names are acknowledged and not counted.
const BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct LongNames {
    /// By `Kind`.
    names: [BTreeSet<Box<[u8]>>; 3],
    pub(super) bytes: usize,
}

impl LongNames {
    /// Returns whether the count rises.
    pub(super) fn insert(&mut self, kind: Kind, name: &[u8]) -> bool {
        let is_new = self.bytes < BYTES_MAX && self.names[kind as usize].insert(name.into());
        self.bytes += if is_new { name.len() } else { 0 };
        is_new
    }

    /// Returns whether the count falls.
    pub(super) fn remove(&mut self, kind: Kind, name: &[u8]) -> bool {
        let was_there = self.names[kind as usize].remove(name);
        self.bytes -= if was_there { name.len() } else { 0 };
        was_there
    }

    pub(super) fn of(&self, kind: Kind) -> Vec<Box<[u8]>> {
        self.names[kind as usize].iter().cloned().collect()
    }
}
