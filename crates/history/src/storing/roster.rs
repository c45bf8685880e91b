//! The *roster* lists the starts that may have confirmed messages. After a restart of all nodes, it
//! shows which logs are missing, so that reads report a loss.
//!
//! Invariant: a roster is only used while all nodes still know the starts that were live in it.

use std::sync::Arc;

use waxwing_pubsub::history::Start;

/// Nodes whose clocks differ by more than this refuse each other, in milliseconds.
const CLOCKS_DIFFER_MS: u64 = 30_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ListedStart {
    pub(super) start: Start,
    pub(super) node: Arc<str>,
    pub(super) ended_ms: Option<u64>,
    /// Of the copy that counts. Earlier copies can lack confirmed messages.
    pub(super) generation: u64,
}

/// See `StoreNotes` in history.proto.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Roster {
    /// Sorted.
    pub(super) starts: Vec<ListedStart>,
    pub(super) listed_ms: u64,
    pub(super) unlisted_ms: u64,
}

impl Roster {
    /// Changes only if a start has begun, ended, changed its keeper or left the list of any node.
    pub(super) fn update(&mut self, starts: Vec<ListedStart>, now_ms: u64) {
        let state = |it: &ListedStart| (it.start, it.ended_ms.is_some(), it.generation);
        if self.is_outdated() || !self.starts.iter().map(state).eq(starts.iter().map(state)) {
            let is_gone = |old: &&ListedStart| {
                starts.binary_search_by_key(&old.start, |it| it.start).is_err()
            };
            let ends = self.starts.iter().filter(is_gone).filter_map(|it| it.ended_ms);
            self.unlisted_ms = ends.fold(self.unlisted_ms, u64::max);
            (self.starts, self.listed_ms) = (starts, now_ms);
        }
    }

    /// The starts that a restore has to find. None if other nodes have run on and forgotten some.
    pub(super) fn take_needed(&mut self) -> Vec<ListedStart> {
        let starts = std::mem::take(&mut self.starts);
        if self.is_outdated() { Vec::new() } else { starts }
    }

    /// The listed start. `None` if the roster is outdated.
    pub(super) fn get(&self, start: Start) -> Option<&ListedStart> {
        self.starts.iter().find(|it| it.start == start).filter(|_| !self.is_outdated())
    }

    fn is_outdated(&self) -> bool {
        self.unlisted_ms.saturating_add(CLOCKS_DIFFER_MS) >= self.listed_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    fn listed(incarnation: u64, ended_ms: Option<u64>) -> ListedStart {
        ListedStart { start: Start::new(incarnation, 0), node: "a".into(), ended_ms, generation: 1 }
    }

    #[test]
    fn roster_is_outdated_when_peers_forget_its_starts() {
        let mut stopped = Roster::default();
        stopped.update(vec![listed(1, None)], HOUR);
        stopped.update(vec![listed(1, None)], 2 * HOUR);
        assert_eq!(stopped.listed_ms, HOUR, "an unchanged list needs no write");
        let mut running = stopped.clone();
        running.update(vec![listed(1, Some(3 * HOUR)), listed(2, None)], 3 * HOUR);
        assert_eq!(
            Roster { unlisted_ms: running.unlisted_ms, ..stopped.clone() }.take_needed().len(),
            1
        );
        running.update(vec![listed(2, None)], 4 * HOUR);
        assert_eq!(Roster { unlisted_ms: running.unlisted_ms, ..stopped }.take_needed(), []);
        assert_eq!(running.take_needed(), [listed(2, None)]);
    }

    #[test]
    fn running_node_keeps_its_roster_valid() {
        let (mut roster, starts) = (Roster::default(), vec![listed(1, Some(HOUR))]);
        roster.update(starts.clone(), HOUR);
        // A peer without a copy has forgotten the start.
        roster.unlisted_ms = HOUR;
        roster.update(starts.clone(), 2 * HOUR);
        assert_eq!(roster.take_needed(), starts);
    }
}
