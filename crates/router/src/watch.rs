//! The router's periodic work, and its reaction to changed members.

use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::{Incarnation, NodeName, Replica};
use waxwing_membership::{MemberState, Members};
use waxwing_pubsub::GapReason;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{LazyTicks, Shutdown, Tick};

use super::Router;
use super::peer::PeerState;

const COUNTS_EVERY: Duration = Duration::from_millis(100);
/// A leaving node closes its links last. If its link was down for longer than this, the node could
/// not send its last messages.
const LEAVING_MAX: Duration = Duration::from_secs(3);

impl Router {
    pub(super) async fn watch(self: Arc<Self>, shutdown: Shutdown) {
        tokio::select! {
            () = self.follow_members_and_ticks(shutdown) => {}
            () = self.pace_links() => {}
            () = self.pace_pages() => {}
            () = self.groups.balance(&self.limits) => {}
            () = self.release_backlogs() => {}
        }
    }

    async fn follow_members_and_ticks(&self, shutdown: Shutdown) {
        let mut members = self.membership.watch();
        let mut ticks = LazyTicks::new(self.clock, COUNTS_EVERY);
        // A statement of its own, so that the borrow ends before `members_changed` reads the
        // members again.
        let view = members.borrow_and_update().clone();
        self.members_changed(&view);
        loop {
            tokio::select! {
                () = shutdown.cancelled() => return,
                changed = members.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let view = members.borrow_and_update().clone();
                    self.members_changed(&view);
                }
                tick = ticks.tick(false, &self.stale_counts) => {
                    self.announce_counts().await;
                    if tick == Tick::Round {
                        let limits = self.limits.get();
                        self.check_mailboxes(limits.mailbox_stall).await;
                        self.expire_send_queues(limits.link_window_age);
                        self.drop_unlinked_queues(limits.link_window_age);
                        self.forget_sent_interest();
                        self.new_pages.forget_older();
                        for peer in self.peers.all().iter() {
                            self.report_lost_peer(peer);
                        }
                    }
                }
            }
        }
    }

    fn members_changed(&self, view: &Members) {
        for member in view.live_peers() {
            self.peers.find_or_add(&member.name);
        }
        for peer in self.peers.all().iter() {
            peer.set_live(view.get(&peer.name).is_some_and(|member| member.state.is_live()));
            let network = view.get(&peer.name).map(|member| &member.network);
            peer.set_silent(
                network.is_some_and(|it| it.silent_since.is_some() || it.is_unreachable),
            );
            if let Some(member) = view.get(&peer.name) {
                peer.set_slow(member.network.is_slow);
                let mut state = peer.state.lock();
                let now = self.clock.now();
                let is_heard = state.inward.is_some()
                    || state.gone_since.is_some_and(|since| now - since < LEAVING_MAX);
                state.leaving |= member.state == MemberState::Leaving && is_heard;
                if state.pair.is_some_and(|(_, peer)| peer < member.incarnation) {
                    // The old incarnation will not be linked again.
                    peer.give_up(&mut state, self.clock.now());
                }
            }
            self.report_lost_peer(peer);
        }
        let has_link = |peer: &PeerState| {
            let state = peer.state.lock();
            state.out.is_some() || state.inward.is_some()
        };
        self.peers.retain(|peer| view.get(&peer.name).is_some() || has_link(peer));
        self.progress.notify_waiters();
        self.confirmed_by_all.notify_waiters();
    }

    /// Drops the queues of peers that had no link for `age`. When such a peer is linked again, it
    /// first gets a gap.
    fn drop_unlinked_queues(&self, age: Duration) {
        let now = self.clock.now();
        for peer in self.peers.all().iter() {
            let mut state = peer.state.lock();
            let gone = state.out_gone_since.is_some_and(|since| now - since >= age);
            if gone && state.out.is_none() && state.pair.is_some() {
                log::info!(peer = %peer.name, "dropped the queue for a peer without a link");
                peer.give_up(&mut state, now);
            }
        }
    }

    /// Reports a gap to all subscribers if a member may have been lost with unsent messages. This
    /// happens once after each link of the member.
    ///
    /// A member is lost if its death is confirmed, or if its link was down for longer than it keeps
    /// messages. A member that left over a working link had sent everything. A member that is only
    /// silent may come back, and then its next link continues. Later losses are reported when it
    /// comes back.
    pub(super) fn report_lost_peer(&self, peer: &PeerState) {
        let Some(heard) = peer.state.lock().heard else { return };
        let dead = self.is_dead(&peer.name, heard);
        let (now, age) = (self.clock.now(), self.limits.get().link_window_age);
        let mut state = peer.state.lock();
        let gone = state.is_gone_for(now, age);
        let reported = state.loss_reported || state.leaving || state.heard != Some(heard);
        if state.inward.is_some() || reported || !(dead || gone) {
            return;
        }
        state.loss_reported = true;
        state.unconfirmed.clear();
        state.unconfirmed_beyond = None;
        drop(state);
        let reason = if dead { GapReason::MemberLost } else { GapReason::Link };
        self.report_gap_to_all(&peer.lost(reason));
    }

    /// Whether this incarnation of a member can't come back.
    pub(super) fn is_dead(&self, name: &NodeName, incarnation: Incarnation) -> bool {
        let replica = Replica { name: name.clone(), incarnation };
        let members = self.membership.members();
        members.get(name).is_none_or(|member| member.incarnation > incarnation)
            || self.membership.confirmed_dead(&replica)
    }
}
