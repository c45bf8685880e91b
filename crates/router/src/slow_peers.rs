//! How long this node waits for its peers, and for which of them.
//!
//! Invariant: joins, reads and confirmed publishes don't wait for a peer that the membership
//! reports as slow, and their answers report it as not confirmed. It still receives messages and
//! interest.

use std::time::Duration;

use waxwing_base::types::NodeName;
use waxwing_membership::Member;

use super::Router;

/// Whether requests wait for the member.
pub(super) fn is_healthy(member: &Member) -> bool {
    member.state.is_live() && !member.network.is_slow
}

impl Router {
    /// `limits.confirm` with the margin for the distance.
    pub(super) fn confirm_limit(&self) -> Duration {
        self.limits.get().confirm + self.membership.margin()
    }

    pub(super) fn has_slow_peer(&self) -> bool {
        self.membership.members().live_peers().any(|member| member.network.is_slow)
    }

    /// Runs `work` while `is_awaited` holds for the peer. Returns `None` if it ends before.
    pub(super) async fn while_member<T>(
        &self,
        peer: &NodeName,
        is_awaited: impl Fn(&Member) -> bool,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let mut members = self.membership.watch();
        tokio::select! {
            biased;
            _ = members.wait_for(|members| !members.get(peer).is_some_and(&is_awaited)) => None,
            result = work => Some(result),
        }
    }
}
