//! The interface between links and the membership.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;
use waxwing_base::types::{Incarnation, NodeName};
use waxwing_membership::{LinkEvidence, Member, MembershipHandle, SharedMembers};

use crate::Pause;

/// Looks up cluster members, and receives evidence about them.
pub trait PeerDirectory: Send + Sync + 'static {
    /// This node's own entry. Its incarnation may rise while the node runs.
    fn me(&self) -> Member;
    /// Notifies at every change of the members.
    fn watch(&self) -> watch::Receiver<SharedMembers>;
    /// `host:port` of the member's peer port.
    fn dial_address(&self, peer: &NodeName) -> Option<String>;
    /// Reports what a link shows about the peer.
    fn evidence(&self, peer: &NodeName, incarnation: Incarnation, evidence: LinkEvidence);
    /// Extra time for the distance, added to each time limit.
    fn margin(&self) -> Duration {
        Duration::ZERO
    }
    /// The members that can relay connections to the peer. Empty unless it needs a relay.
    fn relays(&self, _peer: &NodeName) -> Vec<NodeName> {
        Vec::new()
    }
    /// Whether the peer has answered at its own address since its last link ended.
    fn has_direct_path(&self, _peer: &NodeName) -> bool {
        true
    }
    /// Receives a gossip datagram. The link reads on when the result is complete.
    fn gossip(&self, _peer: &NodeName, _datagram: Bytes) -> Option<Pause> {
        None
    }
}

impl PeerDirectory for MembershipHandle {
    fn me(&self) -> Member {
        Self::me(self)
    }

    fn watch(&self) -> watch::Receiver<SharedMembers> {
        Self::watch(self)
    }

    fn dial_address(&self, peer: &NodeName) -> Option<String> {
        Self::dial_address(self, peer)
    }

    fn evidence(&self, peer: &NodeName, incarnation: Incarnation, evidence: LinkEvidence) {
        Self::evidence(self, peer, incarnation, evidence);
    }

    fn margin(&self) -> Duration {
        Self::margin(self)
    }

    fn relays(&self, peer: &NodeName) -> Vec<NodeName> {
        Self::relays(self, peer)
    }

    fn has_direct_path(&self, peer: &NodeName) -> bool {
        Self::has_direct_path(self, peer)
    }

    fn gossip(&self, peer: &NodeName, datagram: Bytes) -> Option<Pause> {
        let (membership, peer) = (self.clone(), peer.clone());
        Some(Box::pin(async move { membership.receive(&peer, &datagram).await }))
    }
}
