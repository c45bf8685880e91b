//! Recent removals of one replica, in order. A peer that missed some operations can get just these.
//! Added claims need no log, because existing claims are found by their counter.

use std::cell::LazyCell;
use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use waxwing_base::shrink::shrink_queue;
use waxwing_base::types::{Replica, Time};

use super::{Dot, Removal, UntrackRecord};

pub(super) const REMOVALS_MAX: usize = 65_536;
pub(super) const KEPT: Duration = Duration::from_secs(60);

/// Reason for a removal. Updates have a successor of the same replica, which needs no boxed
/// [`Dot`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum RemovalCause {
    Left,
    Untracked(Box<UntrackRecord>),
    Here(u64),
    Elsewhere(Box<Dot>),
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
struct RemovalEntry {
    /// Operation that removed the claim. If the removal is known from an interval only, it is any
    /// operation after `since` up to this one.
    at: u64,
    since: u64,
    /// Operation that added the claim.
    counter: u64,
    because: RemovalCause,
    when: Time,
}

#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Log {
    /// `entries` has all removals by operations after this one.
    start: u64,
    entries: VecDeque<RemovalEntry>,
}

impl Log {
    /// Whether an interval that starts at `from` can be served.
    pub(super) fn reaches(&self, from: u64) -> bool {
        from >= self.start
    }

    #[cfg(test)]
    pub(super) fn fingerprint(&self, hash: &mut impl std::hash::Hasher) {
        use std::hash::Hash;
        (self.start, &self.entries).hash(hash);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Records `removal` by one of the operations in (since, at]. `here` means that the successor
    /// is of the same replica.
    pub(super) fn push(
        &mut self,
        (since, at): (u64, u64),
        removal: &Removal,
        here: bool,
        now: Time,
    ) {
        let because = match &removal.because {
            None => match removal.untracked {
                Some(untracked) => RemovalCause::Untracked(Box::new(untracked)),
                None => RemovalCause::Left,
            },
            Some(dot) if here => RemovalCause::Here(dot.counter),
            Some(dot) => RemovalCause::Elsewhere(Box::new(dot.clone())),
        };
        self.entries.push_back(RemovalEntry {
            at,
            since,
            counter: removal.counter,
            because,
            when: now,
        });
        if self.entries.len() > REMOVALS_MAX {
            self.drop_first();
        }
    }

    fn drop_first(&mut self) {
        if let Some(entry) = self.entries.pop_front() {
            self.start = self.start.max(entry.at);
        }
    }

    /// Drops at most `most` entries that are too old.
    pub(super) fn trim(&mut self, now: Time, most: usize) {
        for _ in 0..most {
            match self.entries.front() {
                Some(entry) if now.since(entry.when) >= KEPT => self.drop_first(),
                _ => break,
            }
        }
        shrink_queue(&mut self.entries);
    }

    /// Restarts the log after a full state, which doesn't contain earlier removals.
    pub(super) fn restart(&mut self, at: u64) {
        self.start = self.start.max(at);
        self.entries = VecDeque::new();
    }

    /// Skips `most` removals after operation `from`. Returns the operation of the next removal.
    pub(super) fn nth_after(&self, from: u64, most: usize) -> Option<u64> {
        let first = self.entries.partition_point(|entry| entry.at <= from);
        self.entries.get(first + most).map(|entry| entry.at)
    }

    /// Removals that a receiver of the interval (from, to] needs:
    ///
    /// - Claims that existed at `from` and were removed by operations up to `to`.
    /// - Claims that were added in the interval and don't exist any more, even if they were removed
    ///   later. Another node may know such a claim and learn of its end from the receiver.
    /// - Claims that may have been removed by `to`. The receiver continues from `to`, possibly with
    ///   another node that knows the exact operation.
    ///
    /// Each removal names the last claim in its chain of successors. If a claim was replaced by a
    /// second one, which then yielded to a third, the removal of the first names the third.
    pub(super) fn removals(&self, replica: &Replica, from: u64, to: u64) -> Vec<Removal> {
        let first = self.entries.partition_point(|entry| entry.at <= from);
        let causes: LazyCell<HashMap<u64, &RemovalCause>, _> = LazyCell::new(|| {
            self.entries.iter().skip(first).map(|entry| (entry.counter, &entry.because)).collect()
        });
        let is_needed = |entry: &&RemovalEntry| {
            entry.at <= to || entry.counter <= to && (entry.counter > from || entry.since < to)
        };
        let removal = |entry: &RemovalEntry| {
            let mut cause = &entry.because;
            while let RemovalCause::Here(counter) = cause {
                match causes.get(counter) {
                    Some(next) => cause = next,
                    None => break,
                }
            }
            let because = match cause {
                RemovalCause::Left | RemovalCause::Untracked(_) => None,
                RemovalCause::Here(counter) => {
                    Some(Dot { actor: replica.clone(), counter: *counter })
                }
                RemovalCause::Elsewhere(dot) => Some(Dot::clone(dot)),
            };
            let untracked = match cause {
                RemovalCause::Untracked(untracked) => Some(**untracked),
                _ => None,
            };
            Removal { counter: entry.counter, because, untracked }
        };
        self.entries.iter().skip(first).filter(is_needed).map(removal).collect()
    }
}
