//! A node that starts may have missed complete starts of the others. It has *witnesses* once it has
//! learned the starts of enough nodes. Until then, its reads report `no_answer`.
//!
//! Invariant: a node never loses its witnesses. A later partition is a matter of `cut_off_since`.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_pubsub::history::Loss;
use waxwing_runtime::log;

use crate::HistoryService;

/// Over half of the members are enough after this time. The others may be gone for good.
const MAJORITY_TIME: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct Witnesses {
    /// `cluster.expect`.
    expected: OnceLock<Arc<AtomicUsize>>,
    are_enough: AtomicBool,
    has_warned: AtomicBool,
    /// Since when this node meets over half of the members.
    majority_since: Mutex<Option<Time>>,
}

/// The nodes whose starts this node has just learned.
#[derive(Debug, Clone, Copy)]
struct Meeting {
    peers: usize,
    /// One of the peers has witnesses.
    has_witness: bool,
    /// The size of the cluster, with this node.
    members: usize,
}

impl Meeting {
    const fn is_majority(self) -> bool {
        self.peers > 0 && (self.peers + 1) * 2 > self.members
    }

    /// Two nodes have each confirmed message, so all members but one know its start.
    fn is_enough(self, majority_for: Duration) -> bool {
        debug_assert!(self.peers > 0 || !self.has_witness);
        self.has_witness
            || self.peers > 0 && self.peers + 2 >= self.members
            || self.is_majority() && majority_for >= MAJORITY_TIME
    }
}

impl HistoryService {
    /// Sets where this node reads `cluster.expect`. Call this before the first client.
    pub fn set_expected_nodes(&self, expected: Arc<AtomicUsize>) {
        let _ = self.witnesses.expected.set(expected);
    }

    fn expected_nodes(&self) -> usize {
        self.witnesses.expected.get().map_or(1, |it| it.load(Ordering::Relaxed))
    }

    /// Whether this node has met enough members. A single node always has.
    pub(crate) fn has_witnesses(&self) -> bool {
        let are_enough = &self.witnesses.are_enough;
        if !are_enough.load(Ordering::Acquire)
            && self.expected_nodes() <= 1
            && !self.membership.has_other_seeds()
        {
            are_enough.store(true, Ordering::Release);
        }
        are_enough.load(Ordering::Acquire)
    }

    /// The loss of each read that begins without witnesses.
    pub(crate) fn unwitnessed_loss(&self) -> Option<Loss> {
        if self.has_witnesses() {
            return None;
        }
        if !self.witnesses.has_warned.swap(true, Ordering::Relaxed) {
            log::warn!(
                "reads of history report no_answer: this node has met too few members; start \
                 the others, or restart it without cluster.seeds and cluster.expect"
            );
        }
        Some(Loss::NoAnswer)
    }

    /// Call this when this node has learned the starts of so many peers.
    pub(crate) fn count_witnesses(&self, peers: usize, has_witness: bool) {
        if self.has_witnesses() {
            return;
        }
        let mut names = BTreeSet::from_iter(self.membership.remembered().into_keys());
        names.extend(self.membership.members().iter().map(|member| member.name.clone()));
        let meeting =
            Meeting { peers, has_witness, members: names.len().max(self.expected_nodes()) };
        let (mut since, now) = (self.witnesses.majority_since.lock(), self.clock.now());
        *since = meeting.is_majority().then(|| since.unwrap_or(now));
        if meeting.is_enough(now.since(since.unwrap_or(now))) {
            self.witnesses.are_enough.store(true, Ordering::Release);
            if self.witnesses.has_warned.load(Ordering::Relaxed) {
                log::info!("this node has met enough members for reads of history");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_members_or_one_witness_are_enough() {
        for (members, peers, has_witness, seconds, expected) in [
            (1, 0, false, 600, false),
            (2, 0, false, 600, false),
            (2, 1, false, 0, true),
            (3, 1, false, 0, true),
            (4, 1, false, 600, false),
            (5, 1, true, 0, true),
            (5, 2, false, 59, false),
            (5, 2, false, 60, true),
            (5, 3, false, 0, true),
        ] {
            let meeting = Meeting { peers, has_witness, members };
            let is_enough = meeting.is_enough(Duration::from_secs(seconds));
            assert_eq!(is_enough, expected, "{meeting:?} for {seconds} s");
        }
    }
}
