//! Deadlines. Each deadline names an item to review. Reviewing an item that is not due has no
//! effect.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use waxwing_base::shrink::is_sparse;
use waxwing_base::types::{SessionId, Time};

use super::ids::{ReplicaId, SlotId};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Due {
    Claim(SlotId),
    Session(SessionId),
    Replica(ReplicaId),
    /// Trim logs, and drop successors that no claim waits for.
    Housekeeping,
}

#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Timers(BinaryHeap<Reverse<(Time, Due)>>);

impl Timers {
    pub(super) fn set(&mut self, at: Time, due: Due) {
        self.0.push(Reverse((at, due)));
    }

    pub(super) fn next(&self) -> Option<Time> {
        self.0.peek().map(|Reverse((at, _))| *at)
    }

    pub(super) fn pop(&mut self, now: Time) -> Option<Due> {
        if self.next()? > now {
            return None;
        }
        if is_sparse(self.0.len(), self.0.capacity()) {
            self.0.shrink_to(2 * self.0.len());
        }
        self.0.pop().map(|Reverse((_, due))| due)
    }
}
