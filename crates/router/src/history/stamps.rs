//! Carries this node's clock for stamps to its peers.
//!
//! A peer receives the highest stamp when its link comes up, and before a publish is confirmed by
//! the cluster. Publishes that wait at the same time share one request.

use waxwing_base::types::NodeName;
use waxwing_membership::{Member, MemberState};
use waxwing_pubsub::history::Stamp;

use super::super::Router;
use super::super::codec::Control;
use super::super::peer::PeerState;
use super::super::source::Source;

impl Router {
    /// Waits until all linked peers that are not slow have observed this node's stamps so far, or
    /// until the confirm limit. Their later messages then have higher stamps. Returns the number of
    /// members that accept publishes, and may lack the stamps.
    pub(crate) async fn spread_stamp(&self) -> u32 {
        let lacking = |answered: &[NodeName]| {
            // A joining member receives the stamps before it is ready.
            let lacks =
                |it: &&Member| it.state != MemberState::Joining && !answered.contains(&it.name);
            self.membership.members().live_peers().filter(lacks).count() as u32
        };
        let request = async {
            lacking(&self.request_sync(Some(self.registry.history().stamps.highest())).await.1)
        };
        let spread = self.history_links.spreading.begin_or_join(request);
        tokio::time::timeout(self.confirm_limit(), spread).await.unwrap_or(1)
    }

    /// Answers the request of a peer's `spread_stamp`.
    pub(crate) fn observe_stamp(&self, peer: &PeerState, ticket: u64, stamp: Stamp) {
        self.registry.history().stamps.observe(stamp);
        if let Some(up) = &peer.state.lock().out {
            up.source.send(&Control::StampSeen { ticket });
        }
    }

    /// Sends the highest stamp over a new link, ahead of this node's interest. So a new node knows
    /// it before it is ready.
    pub(crate) fn send_stamp(&self, source: &Source) {
        if let Some(stamp) = self.registry.history().stamps.highest().non_zero() {
            source.send(&Control::Sync { ticket: 0, stamp: Some(stamp) });
        }
    }
}
