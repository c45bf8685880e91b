//! Tracks which presences of its peers a new node still lacks.
//!
//! Until all have arrived, this node's lists are incomplete. Watchers get their first snapshot
//! after that.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use waxwing_base::types::NodeName;
use waxwing_presence::VersionEntry;

use super::peer::Log;
use super::{Replicator, ReplicatorHandle};

/// `None` before the node begins to join, and after it has joined.
#[derive(Debug, Default)]
pub(super) struct Joining(Mutex<Option<BTreeMap<NodeName, PeerProgress>>>);

/// A peer's position in each log, when it first reported its version vector.
#[derive(Debug, Default)]
struct PeerProgress {
    counters: BTreeMap<Log, u64>,
    is_complete: bool,
}

/// What this node lacks of its live peers' state.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MissingState {
    /// Peers that had more than has arrived.
    pub of: Vec<NodeName>,
    /// Peers that have not reported what they have.
    pub silent: Vec<NodeName>,
    /// Missing operations in the logs that peers have.
    pub operations: u64,
    /// Received bytes of full states that are not complete.
    pub bytes: u64,
}

impl MissingState {
    /// All peers that this node waits for.
    pub fn peers(self) -> Vec<NodeName> {
        [self.of, self.silent].concat()
    }
}

impl Joining {
    pub(super) fn begin(&self) {
        self.0.lock().get_or_insert_default();
    }

    pub(super) fn is_on(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Records a part of a peer's version vector. Call this after the comparison, through which
    /// this node learns of the replicas.
    pub(super) fn heard(&self, peer: &NodeName, versions: &[(usize, VersionEntry)], last: bool) {
        let mut joining = self.0.lock();
        let Some(peers) = joining.as_mut() else { return };
        let had = peers.entry(peer.clone()).or_default();
        if had.is_complete {
            return;
        }
        // A log without live entries has nothing to wait for.
        let logs = versions.iter().filter(|(_, row)| row.digest != 0);
        let logs = logs.map(|(shard, row)| ((row.replica.clone(), *shard), row.counter));
        had.counters.extend(logs);
        had.is_complete = last;
    }

    /// `have` returns this node's position in a log, or `None` if the log will not arrive.
    fn lacking(
        &self,
        live: impl Iterator<Item = NodeName>,
        have: impl Fn(&Log) -> Option<u64>,
    ) -> MissingState {
        let mut lacking = MissingState::default();
        let mut joining = self.0.lock();
        let Some(peers) = joining.as_mut() else { return lacking };
        for peer in live {
            let Some(had) = peers.get_mut(&peer) else {
                lacking.silent.push(peer);
                continue;
            };
            had.counters.retain(|log, counter| {
                let left = have(log).map_or(0, |have| counter.saturating_sub(have));
                lacking.operations += left;
                left > 0
            });
            if !had.is_complete {
                lacking.silent.push(peer);
            } else if !had.counters.is_empty() {
                lacking.of.push(peer);
            }
        }
        lacking
    }
}

impl ReplicatorHandle {
    /// What this node still lacks of the state that its live peers had when it joined. Empty after
    /// `joined`.
    pub fn lacking(&self) -> MissingState {
        let replicator = &self.0;
        if !replicator.joining.is_on() {
            return MissingState::default();
        }
        let members = replicator.members();
        let live = members.live_peers().map(|member| member.name.clone());
        let me = replicator.shards.me();
        let have = |(replica, shard): &Log| {
            if *replica == me {
                return None;
            }
            let guard = replicator.shards.lock(*shard);
            let tracker = &guard.tracker;
            // The membership has not reported this replica yet, so its log can still arrive.
            let to_come = || (!tracker.is_outdated(replica)).then_some(0);
            tracker.counter_of(replica).or_else(to_come)
        };
        let lacking = replicator.joining.lacking(live, have);
        MissingState { bytes: replicator.partial_transfers.lock().bytes() as u64, ..lacking }
    }

    /// Ends the wait for the peers' presences. From here on, watchers get what this node has.
    pub fn joined(&self) {
        *self.0.joining.0.lock() = None;
        self.0.watches.admit();
        self.0.has_joined.cancel();
    }

    /// Waits for `joined`.
    pub async fn until_joined(&self) {
        self.0.has_joined.cancelled().await;
    }
}

impl Replicator {
    /// Holds watchers back until `joined`.
    pub(super) fn begin_to_join(&self) {
        self.joining.begin();
        self.watches.hold_back();
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Incarnation, Replica};

    use super::*;

    fn name(name: &str) -> NodeName {
        NodeName::parse(name).unwrap()
    }

    fn row(of: &str, shard: usize, counter: u64) -> (usize, VersionEntry) {
        let replica = Replica { name: name(of), incarnation: Incarnation(1) };
        (shard, VersionEntry { replica, counter, digest: counter, settled: true })
    }

    #[test]
    fn peer_is_awaited_until_its_first_state_arrives() {
        let joining = Joining::default();
        let lacking = |have: u64| {
            let live = ["b", "c"].map(name).into_iter();
            joining.lacking(live, |log| (log.0.name != name("gone")).then_some(have))
        };
        let lacks = |of: &[&str], silent: &[&str], operations| MissingState {
            of: of.iter().copied().map(name).collect(),
            silent: silent.iter().copied().map(name).collect(),
            operations,
            bytes: 0,
        };
        assert_eq!(lacking(0), lacks(&[], &[], 0), "no peer is awaited before the start");
        joining.begin();
        assert_eq!(lacking(0), lacks(&[], &["b", "c"], 0));
        joining.heard(&name("c"), &[], true);
        joining.heard(&name("b"), &[row("b", 0, 5), row("gone", 1, 9)], false);
        assert_eq!(lacking(5), lacks(&[], &["b"], 0), "the rest of the version vector is missing");
        joining.heard(&name("b"), &[row("b", 3, 7)], true);
        joining.heard(&name("b"), &[row("b", 3, 700)], true);
        assert_eq!(lacking(5), lacks(&["b"], &[], 2));
        assert_eq!(lacking(7), lacks(&[], &[], 0));
    }
}
