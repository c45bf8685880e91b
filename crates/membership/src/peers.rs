//! Datagram history by advertised address: when this node last heard a peer, and when the peer last
//! heard this node.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;

use waxwing_base::types::{NodeName, Time};

use super::envelope::Sender;
use super::isolation::DatagramHistory;

#[derive(Debug)]
pub(super) struct Peers {
    by_address: HashMap<SocketAddr, Peer>,
    max: usize,
}

#[derive(Debug, Clone)]
struct Peer {
    name: NodeName,
    boot: u64,
    first: Time,
    last: Time,
    heard_us: Option<Duration>,
    refused: Option<Time>,
}

/// A peer receives at most one refusal in this time.
const REFUSE_EVERY: Duration = Duration::from_secs(1);

impl Peers {
    pub(super) fn new(max: usize) -> Self {
        Self { by_address: HashMap::new(), max }
    }

    /// Records a datagram from this sender. `heard_ms` is the sender's report about this node's
    /// datagrams.
    pub(super) fn opened(&mut self, sender: &Sender, heard_ms: Option<u32>, now: Time) {
        if self.by_address.len() >= self.max && !self.by_address.contains_key(&sender.address) {
            let stalest = self.by_address.iter().min_by_key(|(_, peer)| peer.last);
            if let Some(stalest) = stalest.map(|(address, _)| *address) {
                self.by_address.remove(&stalest);
            }
        }
        let heard_us = heard_ms.map(|ms| Duration::from_millis(ms.into()));
        let new = Peer {
            name: sender.name.clone(),
            boot: sender.boot,
            first: now,
            last: now,
            heard_us,
            refused: None,
        };
        let peer = self.by_address.entry(sender.address).or_insert_with(|| new.clone());
        if peer.boot != sender.boot || peer.name != sender.name {
            *peer = new;
        }
        peer.last = now;
        peer.heard_us = heard_us;
    }

    /// Records the report in a datagram that a link has carried.
    pub(super) fn reported(&mut self, sender: &Sender, heard_ms: Option<u32>) {
        if let Some(peer) = self.by_address.get_mut(&sender.address) {
            peer.heard_us = heard_ms.map(|ms| Duration::from_millis(ms.into()));
        }
    }

    /// Whether no datagram has passed over UDP for this time, in at least one direction.
    pub(super) fn lacks_udp(&self, address: SocketAddr, time: Duration, now: Time) -> bool {
        let history = self.history(address, now);
        history.is_none_or(|it| it.ago >= time || it.heard_us.unwrap_or(it.known_for) >= time)
    }

    /// How long ago this address was last heard, for the header of the next datagram to it.
    pub(super) fn heard_ms(&self, address: SocketAddr, now: Time) -> Option<u32> {
        let ago = now.since(self.by_address.get(&address)?.last);
        Some(u32::try_from(ago.as_millis()).unwrap_or(u32::MAX))
    }

    pub(super) fn history(&self, address: SocketAddr, now: Time) -> Option<DatagramHistory> {
        let peer = self.by_address.get(&address)?;
        Some(DatagramHistory {
            known_for: now.since(peer.first),
            ago: now.since(peer.last),
            heard_us: peer.heard_us,
        })
    }

    /// Whether a refusal may be sent to this address.
    pub(super) fn may_refuse(&mut self, address: SocketAddr, now: Time) -> bool {
        let Some(peer) = self.by_address.get_mut(&address) else { return false };
        if peer.refused.is_some_and(|at| now.since(at) < REFUSE_EVERY) {
            return false;
        }
        peer.refused = Some(now);
        true
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::Incarnation;

    use super::*;

    fn sender(port: u16, boot: u64) -> Sender {
        Sender {
            name: NodeName::parse("a").unwrap(),
            incarnation: Incarnation(1),
            boot,
            address: SocketAddr::from(([127, 0, 0, 1], port)),
        }
    }

    #[test]
    fn new_run_at_an_address_resets_its_history() {
        let mut peers = Peers::new(8);
        let at = Time::from_millis;
        peers.opened(&sender(1, 1), None, at(1_000));
        peers.opened(&sender(1, 1), Some(7), at(9_000));
        let heard = peers.history(sender(1, 1).address, at(9_500)).unwrap();
        assert_eq!(heard.known_for, Duration::from_millis(8_500));
        assert_eq!((heard.ago.as_millis(), heard.heard_us.unwrap().as_millis()), (500, 7));
        peers.opened(&sender(1, 2), None, at(10_000));
        let heard = peers.history(sender(1, 2).address, at(10_000)).unwrap();
        assert_eq!((heard.known_for, heard.heard_us), (Duration::ZERO, None));
        assert_eq!(peers.heard_ms(sender(1, 2).address, at(10_250)), Some(250));
        assert_eq!(peers.heard_ms(sender(9, 2).address, at(10_250)), None);
    }

    #[test]
    fn table_is_bounded_and_refusals_are_limited() {
        let mut peers = Peers::new(8);
        for port in 1..100 {
            peers.opened(&sender(port, 1), None, Time::from_millis(port.into()));
        }
        assert_eq!(peers.by_address.len(), 8);
        let last = sender(99, 1).address;
        assert!(!peers.may_refuse(sender(1, 1).address, Time::ZERO));
        let at = [1_000, 1_500, 2_000].map(|ms| peers.may_refuse(last, Time::from_millis(ms)));
        assert_eq!(at, [true, false, true]);
    }
}
