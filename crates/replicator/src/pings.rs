//! Finds out from pings whether two nodes have to compare their version vectors.
//!
//! Linked nodes receive each other's operations directly. So a ping covers only the sender's own
//! operations that it has already sent, and the replicas from which it has no link. Changes that
//! are on their way cause no comparison, and the cost of a ping does not depend on the number of
//! linked nodes.

use std::hash::Hasher as _;
use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes};
use siphasher::sip::SipHasher13;
use waxwing_base::types::Replica;
use waxwing_link::LinkInfo;
use waxwing_presence::SHARDS;

use super::Replicator;
use super::codec::CodecError;
use super::peer::{PeerInner, ShardSet};

/// Minimum time between two comparisons with one peer that pings cause.
const VERSIONS_EVERY: Duration = Duration::from_millis(600);

/// The state bytes of a ping.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ping {
    /// The link does not carry the state.
    Empty,
    Partial {
        /// The shards in which the sender has sent all its operations.
        sent: ShardSet,
        /// A hash of the sender's own entries in these shards.
        own: u64,
        /// A hash of the entries of the replicas that are not linked to the sender.
        unlinked: u64,
    },
}

impl Ping {
    pub(super) fn encode(self) -> Bytes {
        let mut bytes = Vec::new();
        match self {
            Self::Empty => {}
            Self::Partial { sent, own, unlinked } => {
                bytes.put_u16(sent);
                bytes.put_u64(own);
                bytes.put_u64(unlinked);
            }
        }
        bytes.into()
    }

    pub(super) fn decode(mut bytes: &[u8]) -> Result<Self, CodecError> {
        match bytes.len() {
            0 => Ok(Self::Empty),
            18 => Ok(Self::Partial {
                sent: bytes.get_u16(),
                own: bytes.get_u64(),
                unlinked: bytes.get_u64(),
            }),
            _ => Err(CodecError::Bad("hash")),
        }
    }
}

impl Replicator {
    /// The ping for a link that carries the state.
    pub(super) fn partial_ping(&self, peer: &PeerInner) -> Ping {
        let (me, mut sent, mut hash) = (self.shards.me(), 0, SipHasher13::new());
        for shard in 0..SHARDS {
            let version = self.shards.lock(shard).tracker.version_of(&me);
            if version.is_some_and(|(counter, _)| peer.has_sent(shard, counter)) {
                sent |= 1 << shard;
                add_version(&mut hash, version);
            }
        }
        Ping::Partial { sent, own: hash.finish(), unlinked: self.unlinked_hash() }
    }

    /// Starts a comparison if the ping differs from this node's state.
    pub(super) fn on_ping(&self, link: &LinkInfo, ping: Ping) {
        let Ping::Partial { sent, own, unlinked } = ping else { return };
        let sender = Replica { name: link.peer.clone(), incarnation: link.incarnation };
        let mut hash = SipHasher13::new();
        for shard in (0..SHARDS).filter(|shard| sent & (1 << shard) != 0) {
            add_version(&mut hash, self.shards.lock(shard).tracker.version_of(&sender));
        }
        let (lacks_own, differs) = (own != hash.finish(), unlinked != self.unlinked_hash());
        if !lacks_own && !differs {
            return;
        }
        let (peer, now) = (self.peer(&link.peer), self.now());
        let mut state = peer.state.lock();
        let is_due = |last: Option<_>| last.is_none_or(|at| now.since(at) >= VERSIONS_EVERY);
        if lacks_own && is_due(state.versions_requested) {
            state.versions_request_due = true;
            state.versions_requested = Some(now);
        }
        state.versions_due |= differs && is_due(state.versions_sent);
        peer.wake(state);
    }

    /// Updates the list of the replicas whose operations reach this node only through others. The
    /// result of concurrent calls may be outdated, so the replicator's task repeats it every second.
    pub(super) fn note_unlinked(&self) {
        let peers = self.peers();
        let linked = peers.iter().filter(|peer| peer.state.lock().is_up());
        let mut linked: Vec<_> = linked.map(|peer| &peer.name).collect();
        linked.sort_unstable();
        let is_linked = |replica: &Replica| linked.binary_search(&&replica.name).is_ok();
        let mut unlinked = Vec::new();
        for shard in 0..SHARDS {
            unlinked.extend(self.shards.lock(shard).tracker.unlinked(is_linked).cloned());
        }
        unlinked.sort_unstable();
        unlinked.dedup();
        *self.unlinked.write() = unlinked.into();
    }

    fn unlinked_hash(&self) -> u64 {
        let (unlinked, mut hash) = (self.unlinked.read().clone(), SipHasher13::new());
        for replica in unlinked.iter() {
            for shard in 0..SHARDS {
                let version = self.shards.lock(shard).tracker.version_of(replica);
                if version.is_some() {
                    hash.write(replica.name.as_str().as_bytes());
                    hash.write(&replica.incarnation.0.to_le_bytes());
                    add_version(&mut hash, version);
                }
            }
        }
        hash.finish()
    }
}

fn add_version(hash: &mut SipHasher13, version: Option<(u64, u64)>) {
    let (counter, digest) = version.unwrap_or_default();
    hash.write(&counter.to_le_bytes());
    hash.write(&digest.to_le_bytes());
}
