//! The presence state that one link sends. Frames are built when the link can write.

use std::sync::Arc;
use std::task::Context;

use bytes::Bytes;
use waxwing_base::types::LinkEpoch;
use waxwing_link::{Direction, StateSource};
use waxwing_presence::SHARDS;

use super::peer::PeerState;
use super::{Replicator, codec};

/// The source of one link during one epoch.
pub(super) struct Source {
    pub(super) replicator: Arc<Replicator>,
    pub(super) peer: Arc<PeerState>,
    pub(super) link: (Direction, LinkEpoch),
}

impl StateSource for Source {
    fn take_state(&self, out: &mut Vec<Bytes>, bytes_max: usize) {
        let replicator = &self.replicator;
        let now = replicator.now();
        let again = self.peer.state.lock().fill(self.link, &replicator.shards, now, bytes_max, out);
        if again {
            self.peer.wake();
        }
    }

    fn ping(&self) -> Bytes {
        codec::encode_hash(self.replicator.version_vector_hash())
    }

    fn register(&self, cx: &mut Context<'_>) {
        self.peer.register(self.link.0, cx.waker());
    }
}

impl Replicator {
    /// Hash of all shards' version vectors. Two nodes with the same state have the same hash.
    pub(super) fn version_vector_hash(&self) -> u64 {
        (0..SHARDS).fold(0, |all, shard| {
            let hash = self.shards.lock(shard).tracker.version_vector_hash();
            all ^ hash.rotate_left(u32::try_from(shard * 4).unwrap_or(0))
        })
    }
}
