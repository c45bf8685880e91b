//! Lost messages: subscribers of topics with history read them, and the others get a gap.

use std::sync::Arc;

use waxwing_base::history_rules::Keep;
use waxwing_base::types::Topic;
use waxwing_pubsub::Gap;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::mailbox::Marker;

use super::super::Router;
use super::super::peer::PeerState;

impl Router {
    /// Messages of this peer may never arrive. Returns whether subscribers of topics with history
    /// read them from the logs. If not, they need a gap like all others.
    ///
    /// This node follows the log of a peer from its first marker on. While this node starts, no
    /// subscription to a topic with history is answered before that. So earlier losses affect no
    /// subscriber.
    pub(crate) fn doubt(&self, origin: &Arc<str>) -> bool {
        let history = self.registry.history();
        if !history.is_on() {
            return false;
        }
        let peers = self.peers.all();
        let peer = peers.iter().find(|peer| peer.origin == *origin);
        let has_marker = peer.is_some_and(|peer| peer.state.lock().has_sent_marker);
        if has_marker || self.history.knows_all_starts() {
            history.progress.lock().doubt(origin);
            self.history.note_doubt();
        }
        true
    }

    /// Messages of the gap's origin may have been lost, on any topic. Every attachment with a
    /// subscription gets this gap, apart from its topics with history.
    pub(crate) fn report_gap_to_all(&self, gap: &Gap) {
        let is_read = gap.origin.as_ref().is_some_and(|origin| self.doubt(origin));
        self.report_gap_unless(gap, |_| is_read);
    }

    /// `is_read` selects the topics whose subscribers read the messages from the logs.
    pub(super) fn report_gap_unless(&self, gap: &Gap, is_read: impl Fn(Keep) -> bool) {
        let history = self.registry.history();
        self.each_mailbox(|mailbox| {
            let subscriptions = mailbox.subscriptions.lock();
            if subscriptions.is_empty() {
                return;
            }
            let has_history = |topic: &&Topic| {
                !mailbox.wants_each_match()
                    && !mailbox.is_member()
                    && history.keep(topic).is_some_and(&is_read)
            };
            // A gap without topics would also cover those that a returning client has just sent.
            let may_return = history.is_on() && gap.topics.is_empty();
            if !may_return && !subscriptions.topics.iter().any(|topic| has_history(&topic)) {
                mailbox.push_gap(gap.clone());
                return;
            }
            let others = subscriptions.topics.iter().filter(|topic| !has_history(topic));
            let others: Vec<Topic> = others.cloned().collect();
            if !subscriptions.patterns.is_empty() {
                mailbox.push_gap(gap.clone());
            } else if !others.is_empty() {
                mailbox.push_gap(Gap { topics: PeerState::named_topics(others), ..gap.clone() });
            }
        });
    }

    /// No log has these messages any more. The subscribers of topics with history get the gap too,
    /// each for its own ones of the gap's topics.
    pub(crate) fn report_lost_history(&self, gap: &Gap) {
        self.report_lost_history_if(gap, |_| true);
    }

    /// Like `report_lost_history`, for the topics whose rules `is_lost` selects.
    pub(super) fn report_lost_history_if(&self, gap: &Gap, is_lost: impl Fn(Keep) -> bool) {
        let history = self.registry.history();
        self.each_mailbox(|mailbox| {
            if mailbox.wants_each_match() || mailbox.is_member() {
                return;
            }
            let subscriptions = mailbox.subscriptions.lock();
            let named = subscriptions
                .topics
                .iter()
                .filter(|topic| gap.topics.is_empty() || gap.topics.contains(topic));
            let lost = named.filter(|topic| history.keep(topic).is_some_and(&is_lost));
            let lost: Vec<Topic> = lost.cloned().collect();
            if !lost.is_empty() {
                let topics = PeerState::named_topics(lost);
                mailbox.push_gap(Gap { topics, ..gap.clone() });
            }
        });
    }

    /// Answers a request for a marker. `next` is from `Registry::watermark`.
    pub(crate) fn send_marker(&self, peer: &PeerState, ticket: u64, next: u64) {
        let durability = self.registry.has_keys().then(|| self.registry.durability());
        let state = peer.state.lock();
        let Some(send_queue) = &state.send_queue else { return };
        // Before the queue is open, no messages go into it.
        let is_open = peer.send_queue.read().is_some();
        let next = if is_open { next } else { 0 };
        send_queue.push_marker(Marker {
            ticket,
            start: self.registry.history().start(),
            next,
            durability,
        });
    }

    pub(crate) fn on_marker(&self, peer: &PeerState, ticket: u64, start: Option<Start>, next: u64) {
        if next > 0 {
            let mut state = peer.state.lock();
            (state.start, state.has_sent_marker) = (start, true);
            drop(state);
            let (history, now) = (self.registry.history(), self.clock.now());
            history.progress.lock().on_marker(&peer.origin, start, next, ticket, now);
        }
        let barrier = peer.state.lock().barrier.filter(|_| next > 0);
        self.requests.syncs.answer(ticket, &peer.name, barrier, self.clock.now());
    }
}
