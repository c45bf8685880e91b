//! What the links do for topics with history. The crate `history` has the rest.
//!
//! - `rounds`: requests markers and summaries together with subscribes.
//! - `losses`: reports gaps, or lets subscribers read the lost messages.
//! - `stamps`: lets later messages of all nodes sort after a confirmed one.
//! - `backlogs`: puts the messages of all peers in order after a break.

mod backlogs;
mod losses;
mod rounds;
mod stamps;

use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use waxwing_base::types::{Namespace, NodeName, Topic};
use waxwing_history::{HistoryService, Links, Relayed};
use waxwing_membership::Member;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::registry::KeptPublish;
use waxwing_pubsub::{Gap, GapReason, Mailbox};

use super::{Confirm, DeliveryScope, Publish, Router, RouterHandle};

/// The state of this module.
#[derive(Debug, Default)]
pub(super) struct HistoryLinks {
    next_round: Mutex<Option<rounds::NextRound>>,
    stamp_exchanges: stamps::StampExchanges,
    pub(super) backlogs: backlogs::HeldBacklogs,
}

#[async_trait]
impl Links for Router {
    fn has_published(&self) -> bool {
        Self::has_published(self)
    }

    async fn sync(&self) -> u64 {
        Self::sync(self).await
    }

    async fn until_applied(&self, by: Option<&NodeName>) -> bool {
        let version = self.interest.lock().version();
        Self::until_applied(self, version, by).await
    }

    fn has_backlogs(&self) -> bool {
        self.history_links.backlogs.is_on()
    }

    fn start_of(&self, member: &Member) -> Option<Start> {
        let peer = self.peers.find(&member.name)?;
        let state = peer.state.lock();
        state.start.filter(|_| state.heard == Some(member.incarnation))
    }

    fn is_gone(&self, origin: &str) -> bool {
        let peers = self.peers.all();
        let Some(peer) = peers.iter().find(|peer| *peer.origin == *origin) else { return true };
        let age = self.limits.get().link_window_age;
        let (heard, is_gone) = {
            let state = peer.state.lock();
            (state.heard, state.is_gone_for(self.clock.now(), age))
        };
        is_gone || heard.is_some_and(|heard| self.is_dead(&peer.name, heard))
    }

    fn each_mailbox(&self, visit: &mut dyn FnMut(Arc<Mailbox>)) {
        Self::each_mailbox(self, visit);
    }

    fn report_lost_history(&self, gap: &Gap) {
        Self::report_lost_history(self, gap);
    }

    fn report_unstored_history(&self, gap: &Gap) {
        self.report_lost_history_if(gap, |keep| !keep.store);
    }

    fn report_unlinked(&self, has_stored: bool) {
        let gap = Gap::possible(None, GapReason::MemberLost);
        self.report_gap_unless(&gap, |keep| has_stored && keep.store);
    }

    fn report_gap_to_groups(&self, topic: &Topic) {
        self.groups.report_gap_in(topic);
    }

    fn report_relayed_loss(&self, namespace: Namespace, group: Arc<str>) {
        self.groups.report_relayed_loss(namespace, group);
    }

    async fn publish(&self, Relayed { topic, messages, exclude, is_kept, served }: Relayed) {
        let router = RouterHandle(self.me());
        let history = router.kept(&topic, messages.sender()).filter(|_| is_kept);
        let (reach, confirm) =
            (DeliveryScope::Instance(crate::Served::These(served.into())), Confirm::None);
        let publish = Publish { topic, messages, exclude, reach, confirm, history };
        if let Ok(Some(slow)) = router.publish(publish, self.clock.now()).await.map(|it| it.slow) {
            super::pace(slow).await;
        }
    }
}

impl RouterHandle {
    pub fn history(&self) -> &Arc<HistoryService> {
        &self.0.history
    }

    /// How a publish to this topic is kept. `None` if the topic has no history. `user` is the user
    /// that the publisher's token names.
    pub fn kept(&self, topic: &Topic, user: Option<&str>) -> Option<KeptPublish> {
        let keep = self.0.registry.history().keep(topic)?;
        Some(KeptPublish { keep, user: user.map(Into::into), keeps_order: false })
    }
}
