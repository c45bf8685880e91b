//! Carries gossip to members with which UDP fails.
//!
//! Invariant: a datagram travels against the direction of a link's content, so it never waits
//! behind messages.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use waxwing_base::types::NodeName;
use waxwing_membership::GossipCarrier;

use super::frame::Frame;
use super::writer::WriterHandle;

/// The writers of the links that this node has accepted. Clones share them.
#[derive(Clone, Default)]
pub(super) struct GossipWriters(Arc<Mutex<BTreeMap<NodeName, Weak<WriterHandle>>>>);

impl GossipWriters {
    pub(super) fn add(&self, peer: &NodeName, writer: &Arc<WriterHandle>) {
        let mut writers = self.0.lock();
        writers.retain(|_, writer| writer.strong_count() > 0);
        writers.insert(peer.clone(), Arc::downgrade(writer));
    }
}

impl GossipCarrier for GossipWriters {
    fn send(&self, peer: &NodeName, datagram: Vec<u8>) {
        let writer = self.0.lock().get(peer).and_then(Weak::upgrade);
        if let Some(writer) = writer {
            writer.send_or_drop(Frame::Gossip(datagram.into()));
        }
    }
}
