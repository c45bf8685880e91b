//! The list of this node's peers.
//!
//! Invariant: the list is sorted by name, and each new state of a peer gets a new number.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use parking_lot::{RwLock, RwLockReadGuard};
use waxwing_base::types::NodeName;
use waxwing_pubsub::interest::InterestTable;

use super::peer::PeerState;

type PeerList = Arc<[Arc<PeerState>]>;

#[derive(Debug, Default)]
pub(super) struct Peers {
    list: RwLock<PeerList>,
    next_number: AtomicU32,
    /// The topics in the interest of all peers.
    pub(super) topics: Arc<InterestTable>,
    forwarded: Arc<AtomicU64>,
}

impl Peers {
    /// The current list, for callers that must not hold its lock.
    pub(super) fn all(&self) -> PeerList {
        self.list.read().clone()
    }

    #[inline]
    pub(super) fn read(&self) -> RwLockReadGuard<'_, PeerList> {
        self.list.read()
    }

    pub(super) fn find(&self, name: &NodeName) -> Option<Arc<PeerState>> {
        let list = self.list.read();
        search(&list, name).ok().map(|at| list[at].clone())
    }

    /// Returns the state of a peer, and creates it if necessary. The limit for members bounds the
    /// number of peers too.
    pub(super) fn find_or_add(&self, name: &NodeName) -> Arc<PeerState> {
        if let Some(peer) = self.find(name) {
            return peer;
        }
        let mut list = self.list.write();
        let (before, after) = match search(&list, name) {
            Ok(at) => return list[at].clone(),
            Err(at) => list.split_at(at),
        };
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let peer = Arc::new(PeerState::new(name, number, self.topics.clone(), &self.forwarded));
        *list = before.iter().chain([&peer]).chain(after).cloned().collect();
        peer
    }

    /// Like `find_or_add`, but the peer stays in the list while `act` runs.
    pub(super) fn with<R>(&self, name: &NodeName, act: impl FnOnce(&PeerState) -> R) -> R {
        loop {
            if let Some(peer) = self.list.read().iter().find(|peer| peer.name == *name) {
                return act(peer);
            }
            self.find_or_add(name);
        }
    }

    pub(super) fn retain(&self, stays: impl Fn(&PeerState) -> bool) {
        let mut list = self.list.write();
        if !list.iter().all(|peer| stays(peer)) {
            *list = list.iter().filter(|peer| stays(peer)).cloned().collect();
        }
    }

    /// Number of messages sent to all peers, including removed ones.
    pub(super) fn forwarded(&self) -> u64 {
        self.forwarded.load(Ordering::Relaxed)
    }
}

fn search(list: &PeerList, name: &NodeName) -> Result<usize, usize> {
    list.binary_search_by(|peer| peer.name.cmp(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returning_peer_gets_a_new_number() {
        let peers = Peers::default();
        let add = |name| peers.find_or_add(&NodeName::parse(name).unwrap()).number;
        assert_eq!(["c", "a", "b", "c"].map(add), [0, 1, 2, 0]);
        peers.retain(|peer| peer.name.as_str() != "b");
        assert_eq!(["a", "b", "c"].map(add), [1, 3, 0]);
        assert!(peers.all().iter().map(|peer| peer.name.as_str()).eq(["a", "b", "c"]));
    }
}
