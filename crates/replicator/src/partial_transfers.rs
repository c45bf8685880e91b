//! Limits the memory for full states that peers have not completely sent. The parts are useless
//! until the last one arrives. Each peer may send one full state at a time, and all peers share a
//! limit.

use std::collections::BTreeMap;
use std::time::Duration;

use waxwing_base::types::{NodeName, Time};
use waxwing_presence::{Delta, Kind};

use super::peer::Log;

/// A transfer without a new part in this time is dropped, because its sender has stopped it.
const STALE_AFTER: Duration = Duration::from_secs(2);
/// Approximate memory for an entry or a removal, beside its names and metadata.
const EACH: usize = 96;

#[derive(Debug, Default)]
pub(super) struct PartialTransfers {
    of_peers: BTreeMap<NodeName, PartialTransfer>,
    bytes: usize,
}

#[derive(Debug)]
struct PartialTransfer {
    log: Log,
    bytes: usize,
    heard: Time,
}

/// What to do with a part of a full state.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct PartCheck {
    /// Without room, reject the part and drop those that have arrived.
    pub(super) has_room: bool,
    /// Log of the peer's earlier transfer, which has ended unfinished. Drop its parts too.
    pub(super) replaced: Option<Log>,
}

impl PartialTransfers {
    /// Checks the next delta of a peer. Only parts of full states count.
    pub(super) fn part(
        &mut self,
        peer: &NodeName,
        log: &Log,
        delta: &Delta,
        most: usize,
        now: Time,
    ) -> PartCheck {
        let Kind::FullState { first, last } = delta.kind else {
            return PartCheck { has_room: true, replaced: None };
        };
        let bytes = delta.size() + (delta.adds.len() + delta.removes.len()) * EACH;
        let before = if first { self.remove(peer) } else { None };
        let replaced = before.filter(|before| before != log);
        if first {
            let held = PartialTransfer { log: log.clone(), bytes: 0, heard: now };
            self.of_peers.insert(peer.clone(), held);
        }
        // A part that has no beginning is rejected when it is merged.
        let Some(held) = self.of_peers.get_mut(peer).filter(|held| held.log == *log) else {
            return PartCheck { has_room: true, replaced };
        };
        if self.bytes + bytes > most {
            self.remove(peer);
            return PartCheck { has_room: false, replaced };
        }
        held.bytes += bytes;
        held.heard = now;
        self.bytes += bytes;
        if last {
            self.remove(peer);
        }
        PartCheck { has_room: true, replaced }
    }

    /// Removes the transfer of a peer, and returns its log.
    pub(super) fn remove(&mut self, peer: &NodeName) -> Option<Log> {
        let held = self.of_peers.remove(peer)?;
        self.bytes -= held.bytes;
        Some(held.log)
    }

    /// Removes stale transfers, and returns them.
    pub(super) fn sweep(&mut self, margin: Duration, now: Time) -> Vec<(NodeName, Log)> {
        let stale =
            self.of_peers.iter().filter(|(_, held)| now.since(held.heard) >= STALE_AFTER + margin);
        let stale: Vec<NodeName> = stale.map(|(peer, _)| peer.clone()).collect();
        stale.into_iter().filter_map(|peer| Some((peer.clone(), self.remove(&peer)?))).collect()
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Incarnation, Replica};
    use waxwing_presence::{Dot, Removal};

    use super::*;

    const EACH_PART: usize = 10 * (40 + EACH);

    fn name(name: &str) -> NodeName {
        NodeName::parse(name).unwrap()
    }

    fn log(shard: usize) -> Log {
        (Replica { name: name("o"), incarnation: Incarnation(1) }, shard)
    }

    fn part(first: bool, last: bool) -> Delta {
        let because: Option<Dot> = None;
        Delta {
            replica: log(0).0,
            from: 0,
            to: 100,
            adds: Vec::new(),
            removes: vec![Removal { counter: 1, because, untracked: None }; 10],
            kind: Kind::FullState { first, last },
            down_for: None,
        }
    }

    #[test]
    fn peers_share_one_transfer_limit() {
        let mut partial_transfers = PartialTransfers::default();
        let most = 3 * EACH_PART;
        // Returns whether there was room, the shard of the replaced log, and the bytes held.
        let mut send = |peer: &str, shard, first, last| {
            let (peer, part) = (name(peer), part(first, last));
            let check = partial_transfers.part(&peer, &log(shard), &part, most, Time::ZERO);
            let replaced = check.replaced.map(|(_, shard)| shard);
            (check.has_room, replaced, partial_transfers.bytes() / EACH_PART)
        };
        assert_eq!(send("a", 0, true, false), (true, None, 1));
        assert_eq!(send("b", 0, true, false), (true, None, 2));
        // Another transfer of the same peer replaces its first one.
        assert_eq!(send("b", 1, true, false), (true, Some(0), 2));
        assert_eq!(send("b", 1, false, false), (true, None, 3));
        // There is no more room. This transfer is dropped and cannot continue, and the others stay.
        assert_eq!(send("b", 1, false, false), (false, None, 1));
        assert_eq!(send("b", 1, false, true), (true, None, 1));
        // The last part of a transfer frees its memory.
        assert_eq!(send("a", 0, false, true), (true, None, 0));
        assert_eq!(send("b", 0, true, true), (true, None, 0));
    }

    #[test]
    fn transfer_without_room_still_replaces_another() {
        let mut partial_transfers = PartialTransfers::default();
        let mut send = |shard, most| {
            partial_transfers.part(&name("a"), &log(shard), &part(true, false), most, Time::ZERO)
        };
        assert_eq!(send(0, EACH_PART), PartCheck { has_room: true, replaced: None });
        assert_eq!(send(1, EACH_PART - 1), PartCheck { has_room: false, replaced: Some(log(0)) });
        assert_eq!(partial_transfers.bytes(), 0);
    }

    #[test]
    fn stale_transfer_is_dropped() {
        let mut partial_transfers = PartialTransfers::default();
        let most = 3 * EACH_PART;
        let _ = partial_transfers.part(&name("a"), &log(0), &part(true, false), most, Time::ZERO);
        let later = Time::ZERO + STALE_AFTER / 2;
        let _ = partial_transfers.part(&name("b"), &log(7), &part(true, false), most, later);
        assert_eq!(
            partial_transfers.sweep(Duration::ZERO, Time::ZERO + STALE_AFTER),
            [(name("a"), log(0))]
        );
        assert_eq!(partial_transfers.bytes(), EACH_PART);
        assert_eq!(
            partial_transfers.sweep(Duration::ZERO, later + STALE_AFTER),
            [(name("b"), log(7))]
        );
        assert_eq!(partial_transfers.bytes(), 0);
    }
}
