//! Carries this node's clock for stamps to its peers.
//!
//! A peer receives the highest stamp when its link comes up, and before a publish is confirmed by
//! the cluster. Publishes that wait at the same time share one request.

use waxwing_pubsub::history::Stamp;

use super::super::Router;
use super::super::codec::Control;
use super::super::peer::PeerState;
use super::super::source::Source;

impl Router {
    /// Waits until all linked peers that are not slow have observed this node's stamps so far, or
    /// until the confirm limit. Their later messages then have higher stamps.
    pub(crate) async fn spread_stamp(&self) {
        let request = async {
            self.request_sync(Some(self.registry.history().stamps.highest())).await;
        };
        let spread = self.history_links.spreading.begin_or_join(request);
        let _ = tokio::time::timeout(self.confirm_limit(), spread).await;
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
