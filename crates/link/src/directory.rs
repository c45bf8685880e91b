//! The interface between links and the membership.

use tokio::sync::watch;
use waxwing_base::types::{Incarnation, NodeName};
use waxwing_membership::{LinkEvidence, Member, MembershipHandle, SharedMembers};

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
}
