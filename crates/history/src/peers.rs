//! How long this node waits for its peers, and for which of them.
//!
//! Invariant: joins, reads and confirmed publishes don't wait for a peer that the membership
//! reports as slow, and their answers report it as not confirmed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::MutexGuard;
use waxwing_base::types::{Namespace, NodeName, Replica, Time, Topic};
use waxwing_membership::{Member, MemberState};
use waxwing_pubsub::history::Start;
use waxwing_pubsub::{Gap, Mailbox};

use crate::joins::JOIN_MAX;
use crate::{HistoryService, Relayed};

/// What history needs from the links of the router, and from its subscribers.
#[async_trait]
pub trait Links: Send + Sync {
    /// Whether this node has published to the cluster.
    fn has_published(&self) -> bool;
    /// Requests a marker from all peers, waits for them, and returns the number of the request.
    async fn sync(&self) -> u64;
    /// Waits until this peer, or all that are not slow, have applied this node's current interest.
    /// Returns whether all live peers have.
    async fn until_applied(&self, by: Option<&NodeName>) -> bool;
    /// Whether messages of peers wait to be put in order.
    fn has_backlogs(&self) -> bool;
    /// The start of a member, once it has sent a marker.
    fn start_of(&self, member: &Member) -> Option<Start>;
    /// Whether a peer will not come back with the messages that this node lacks.
    fn is_gone(&self, node: &str) -> bool;
    /// Visits the mailboxes of all clients, without holding a lock.
    fn each_mailbox(&self, visit: &mut dyn FnMut(Arc<Mailbox>));
    /// Reports a gap to the subscribers of topics with history.
    fn report_lost_history(&self, gap: &Gap);
    /// The same, only for topics without `store`.
    fn report_unstored_history(&self, gap: &Gap);
    /// Reports a gap to all subscribers. With `has_stored`, stored topics have none.
    fn report_unlinked(&self, has_stored: bool);
    /// Reports a gap to the members of groups that take the topic.
    fn report_gap_to_groups(&self, topic: &Topic);
    /// Reports a gap to the members of a group that has lost messages on another instance.
    fn report_relayed_loss(&self, namespace: Namespace, group: Arc<str>);
    /// Publishes what another instance has published.
    async fn publish(&self, relayed: Relayed);
}

/// After a cut, the other members return within this time after the first one.
const RETURN_MAX: Duration = Duration::from_secs(3);

/// What this node has noticed of the members that are down.
#[derive(Debug, Default)]
pub(crate) struct Absences {
    down: Vec<Replica>,
    cut_off: Option<Time>,
    /// When one of several members last returned.
    returned: Option<Time>,
}

pub(super) fn is_live(member: &Member) -> bool {
    member.state.is_live()
}

/// Whether requests wait for the member.
pub(super) fn is_healthy(member: &Member) -> bool {
    member.state.is_live() && !member.network.is_slow
}

impl HistoryService {
    pub(super) fn links(&self) -> Arc<dyn Links> {
        self.links.upgrade().expect("each caller and task holds the router")
    }

    /// Names of the live peers, as batches carry them.
    pub(super) fn live_origins(&self) -> BTreeSet<Arc<str>> {
        self.membership.members().live_peers().map(|member| member.name.as_str().into()).collect()
    }

    /// Members that are down, and may come back with their logs.
    pub fn silent_members(&self) -> Vec<NodeName> {
        let members = self.membership.members();
        let down = members.iter().filter(|member| member.state == MemberState::Down);
        let silent = down.filter(|member| !self.membership.confirmed_dead(&member.replica()));
        silent.map(|member| member.name.clone()).collect()
    }

    /// Notes the changes among the members that are down. Call this when the members change.
    pub(super) fn absences(&self) -> MutexGuard<'_, Absences> {
        let (members, now) = (self.membership.members(), self.clock.now());
        let down = members.iter().filter(|member| member.state == MemberState::Down);
        let down: Vec<Replica> = down.map(Member::replica).collect();
        let is_cut_off =
            2 * down.len() >= members.iter().count() && !self.silent_members().is_empty();
        let mut absences = self.subscribers.absences.lock();
        if absences.down.len() > 1
            && members.live_peers().any(|it| absences.down.contains(&it.replica()))
        {
            absences.returned = Some(now);
        }
        absences.cut_off = is_cut_off.then(|| absences.cut_off.unwrap_or(now));
        absences.down = down;
        absences
    }

    /// Since when at least half of the members are down, if some may come back. Perhaps only the
    /// network is down.
    pub(super) fn cut_off_since(&self) -> Option<Time> {
        self.absences().cut_off
    }

    /// Whether several members are returning. Their messages interleave, so subscribers read only
    /// after all have returned.
    pub(super) fn awaits_returns(&self) -> bool {
        let (returned, limit) = (self.absences().returned, RETURN_MAX + self.membership.margin());
        returned.is_some_and(|at| self.clock.now().since(at) < limit)
    }

    /// Call this when subscribers can read the messages of all linked members.
    pub(super) fn end_returns(&self) {
        let mut absences = self.absences();
        if absences.down.is_empty() {
            absences.returned = None;
        }
    }

    /// A node that is cut off waits for the others once. `None` if it is not cut off.
    pub(super) fn awaits_others(&self) -> Option<bool> {
        self.cut_off_since().map(|since| self.clock.now().since(since) < JOIN_MAX)
    }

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
