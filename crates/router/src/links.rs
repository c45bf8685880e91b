//! Handles what links receive: interest, content and answers. The links' own tasks call this
//! module.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use waxwing_base::types::Topic;
use waxwing_link::{Direction, LinkHandler, LinkInfo, LinkSource, Pace, ResumeState};
use waxwing_pubsub::{Batch, Gap, GapReason, Mailbox};
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;
use waxwing_runtime::supervise::Task;
use waxwing_runtime::supervise::blocking_if_large;

use super::codec::{self, Control, Item};
use super::peer::{ActiveLink, GapRecipients, PeerState, PendingGap};
use super::publish::COSTLY_MAILBOXES;
use super::source::Source;
use super::{PageState, Router};

impl LinkHandler for Router {
    fn up(&self, link: &LinkInfo) -> Arc<dyn LinkSource> {
        self.history.clear_if_forgotten();
        match link.direction {
            Direction::Out => self.peers.with(&link.peer, |peer| self.up_outgoing(peer, link)),
            Direction::In => {
                let (broke, (source, lost)) = self.peers.with(&link.peer, |peer| {
                    let state = peer.state.lock();
                    let is_return = state.heard == Some(link.incarnation);
                    let broke = is_return.then(|| state.gone_since.unwrap_or(self.clock.now()));
                    drop(state);
                    (broke, self.up_incoming(peer, link))
                });
                if let Some(broke) = broke {
                    self.hold_backlogs(broke);
                }
                if let Some(lost) = lost {
                    self.report_gap_to_all(&lost);
                }
                source
            }
        }
    }

    fn down(&self, link: &LinkInfo) {
        let peer = self.peers.find_or_add(&link.peer);
        let mut state = peer.state.lock();
        let is_this =
            |up: &Option<ActiveLink>| up.as_ref().is_some_and(|up| up.link.epoch == link.epoch);
        match link.direction {
            Direction::Out if is_this(&state.out) => {
                // The peer's interest and send queue stay, and the next link continues with them.
                if let Some(up) = state.out.take() {
                    up.source.retire();
                }
                peer.linked.store(false, Ordering::Release);
                state.out_gone_since = Some(self.clock.now());
                drop(state);
                self.requests.link_down(link);
            }
            Direction::In if is_this(&state.inward) => {
                state.inward = None;
                state.applied = None;
                state.gone_since = Some(self.clock.now());
                drop(state);
                self.requests.link_down(link);
                self.report_lost_peer(&peer);
            }
            Direction::Out | Direction::In => {}
        }
        self.progress.notify_waiters();
        self.confirmed_by_all.notify_waiters();
    }

    fn control(&self, link: &LinkInfo, payload: Bytes) -> Result<(), String> {
        let peer = self.peers.find_or_add(&link.peer);
        let control =
            codec::parse_control(payload).map_err(|error| format!("control frame: {error}"))?;
        match (link.direction, control) {
            (Direction::Out, Control::SnapshotPart { version, first, last, changes }) => {
                self.update_interest(&peer, &changes, |interest, range| {
                    let first = first && range.start == 0;
                    let last = last.filter(|_| range.end == changes.len());
                    interest.snapshot_part(version, first, last, &changes[range])
                });
                self.find_shared_sessions(&link.peer, &changes);
            }
            (Direction::Out, Control::Changes { from, changes }) => {
                self.update_interest(&peer, &changes, |interest, range| {
                    let from = from + range.start as u64;
                    interest.changes(from, &changes[range]).map(|()| true)
                });
                self.find_shared_sessions(&link.peer, &changes);
            }
            (Direction::Out, Control::Delivered { ticket, subscriptions }) => {
                self.requests.deliveries.answer(
                    ticket,
                    &link.peer,
                    subscriptions,
                    self.clock.now(),
                );
            }
            (_, Control::SessionKnown { ticket, known }) => {
                let answer = (known, PageState::Unknown);
                self.requests.session_lookups.answer(ticket, &link.peer, answer, self.clock.now());
            }
            (_, Control::PageKnown { ticket, known, state }) => {
                self.requests.session_lookups.answer(
                    ticket,
                    &link.peer,
                    (known, state),
                    self.clock.now(),
                );
            }
            (direction, Control::PageProbe { ticket, probe }) => {
                let (known, state) = self.probe_here(probe);
                self.send_presences_of(&link.peer, probe.session);
                peer.answer(direction, &Control::PageKnown { ticket, known, state });
            }
            (Direction::Out, Control::SummaryWanted { ticket, payload, may_omit }) => {
                // This comes first, so that the summary covers all that the marker covers.
                let next = self.registry.watermark();
                let payload = self
                    .history
                    .summarize(payload, may_omit)
                    .map_err(|error| format!("summary: {error}"))?;
                if let Some(up) = &peer.state.lock().out {
                    up.source.queue(codec::control(&Control::Summary { ticket, payload }));
                }
                self.send_marker(&peer, ticket, next);
            }
            (Direction::In, Control::Summary { ticket, payload }) => {
                self.requests.summaries.answer(ticket, &link.peer, payload, self.clock.now());
            }
            (Direction::Out, Control::Sync { ticket, stamp }) => match stamp {
                Some(stamp) => self.observe_stamp(&peer, ticket, stamp),
                None => self.send_marker(&peer, ticket, self.registry.watermark()),
            },
            (Direction::In, Control::StampSeen { ticket }) => {
                self.requests.syncs.answer(ticket, &link.peer, None, self.clock.now());
            }
            (Direction::Out, Control::Names { ticket, names, next }) => {
                self.requests.names.answer(ticket, &link.peer, (names, next), self.clock.now());
            }
            (Direction::In, Control::NamesWanted(wanted)) => {
                self.send_names(&peer, wanted);
            }
            (Direction::In, Control::Applied { version }) => {
                self.confirmed_by(&peer, link, version);
            }
            (Direction::In, Control::SnapshotWanted) => {
                if let Some(up) = &peer.state.lock().inward {
                    up.source.start_over();
                }
            }
            (direction, Control::SessionMoved { ticket, moved }) => {
                let known = self.moved_to(&link.peer, moved);
                if ticket != 0 {
                    peer.answer(direction, &Control::SessionKnown { ticket, known });
                }
            }
            (
                Direction::Out,
                Control::Applied { .. }
                | Control::SnapshotWanted
                | Control::StampSeen { .. }
                | Control::Summary { .. }
                | Control::NamesWanted(_),
            )
            | (
                Direction::In,
                Control::SnapshotPart { .. }
                | Control::Changes { .. }
                | Control::Delivered { .. }
                | Control::SummaryWanted { .. }
                | Control::Sync { .. }
                | Control::Names { .. },
            ) => return Err("the control frame is only valid in the other direction".to_owned()),
        }
        Ok(())
    }

    fn content(&self, link: &LinkInfo, items: Vec<Bytes>) -> Result<Pace, String> {
        let peer = self.peers.find_or_add(&link.peer);
        let mut items = items.into_iter();
        let (mut slow, mut needs_ack, mut has_held) = (None, false, false);
        while let Some(item) = items.next() {
            let bytes = item.len();
            let item = codec::parse_item(item, &peer.origin, &self.hasher)
                .map_err(|error| format!("content: {error}"))?;
            needs_ack |= !matches!(item, Item::Marker { .. } | Item::InterestBarrier { .. });
            match self.unless_held(&peer, item, bytes).map(|item| self.try_receive(&peer, item)) {
                None => has_held = true,
                Some(Ok(mailbox)) => slow = mailbox.or(slow),
                Some(Err(batch)) => {
                    // The rest of this frame waits for the topic, to keep the order.
                    let router = self.me();
                    return Ok(Pace::Wait(Box::pin(async move {
                        router.deliver_rest(&peer, batch, items).await
                    })));
                }
            }
        }
        Ok(match slow {
            _ if has_held => self.pace_backlog(),
            Some(slow) => Pace::Wait(Box::pin(super::pace(slow))),
            None if needs_ack => Pace::ReadOn,
            None => Pace::AckLater,
        })
    }

    fn on_sequence_gap(&self, link: &LinkInfo) {
        log::warn!(peer = %link.peer, "messages of the peer were skipped, or their delivery was cut off");
        metrics::counter!(names::LINK_SEQUENCE_GAPS, "peer" => link.peer.as_str().to_owned())
            .increment(1);
        let peer = self.peers.find_or_add(&link.peer);
        self.report_gap_to_all(&Gap::possible(Some(peer.origin.clone()), GapReason::Link));
    }

    fn ping(&self, link: &LinkInfo, payload: Bytes) -> Result<(), String> {
        if link.direction == Direction::In || payload.is_empty() {
            return Ok(());
        }
        let (version, digest) =
            codec::parse_ping(payload).map_err(|error| format!("ping: {error}"))?;
        let peer = self.peers.find_or_add(&link.peer);
        let checked = peer.interest.read().check(version, digest);
        if let Err(error) = checked {
            self.request_snapshot(&peer, &error.to_string());
        }
        Ok(())
    }
}

impl Router {
    fn up_outgoing(&self, peer: &PeerState, link: &LinkInfo) -> Arc<dyn LinkSource> {
        let pair = Some((link.epoch.sender, link.epoch.receiver));
        let mut state = peer.state.lock();
        if let Some(before) = state.out.take() {
            before.source.retire();
        }
        if link.resume_state != ResumeState::Kept || state.pair != pair {
            peer.give_up(&mut state, self.clock.now());
            state.pair = pair;
            // This also applies if the peer declared all content lost, even if some subscribers
            // have a gap. That gap cannot cover messages that are published before this node has
            // their interest again.
            state.pending_gap = if link.resume_state == ResumeState::Kept {
                PendingGap::Gap
            } else {
                PendingGap::IfPublished
            };
        }
        let send_queue = state.send_queue.get_or_insert_with(|| {
            Arc::new(Mailbox::send_queue(self.next_mailbox(), self.limits.get().link_window))
        });
        let source = Arc::new(Source::outgoing(send_queue.clone(), peer.forwarded.clone()));
        state.out = Some(ActiveLink { link: link.clone(), source: source.clone() });
        state.out_gone_since = None;
        peer.linked.store(true, Ordering::Release);
        source
    }

    /// Also returns a gap for all subscribers if an earlier incarnation was lost. A new incarnation
    /// may be linked before the death of the old one was noticed.
    fn up_incoming(&self, peer: &PeerState, link: &LinkInfo) -> (Arc<dyn LinkSource>, Option<Gap>) {
        let mut state = peer.state.lock();
        let replaced = state.heard.is_some_and(|heard| heard != link.incarnation);
        let lost = replaced && !state.loss_reported && !state.leaving;
        // A gap is final, so the messages that it covers must not arrive later. A peer that was
        // removed here counts as reported.
        let reported = state.loss_reported && !replaced || state.heard != Some(link.incarnation);
        // After this time, the peer has dropped some of its queue. Subscribers have no gap for it
        // yet, so the peer must send one where the loss ends.
        let (now, age) = (self.clock.now(), self.limits.get().link_window_age);
        let too_late = state.gone_since.is_some_and(|since| now - since >= age);
        let all_lost = link.had_epoch && (reported || too_late);
        let source = Arc::new(Source::incoming(self.interest.clone(), all_lost));
        self.send_stamp(&source);
        state.applied = None;
        state.barrier = None;
        if link.resume_state == ResumeState::Unknown || all_lost {
            // The peer then starts with a gap for all subscribers, if any subscription may have
            // missed messages.
            state.unconfirmed.clear();
            state.unconfirmed_beyond = None;
        }
        state.heard = Some(link.incarnation);
        state.gone_since = None;
        state.loss_reported = false;
        state.leaving = false;
        state.start = state.start.filter(|_| !replaced);
        state.inward = Some(ActiveLink { link: link.clone(), source: source.clone() });
        (source, lost.then(|| peer.lost(GapReason::MemberLost)))
    }

    /// The peer has applied this node's interest up to `version`. Messages that it published before
    /// may still arrive.
    fn confirmed_by(&self, peer: &PeerState, link: &LinkInfo, version: u64) {
        let mut state = peer.state.lock();
        if state.inward.as_ref().is_none_or(|up| up.link.epoch != link.epoch) {
            return;
        }
        let before = state.applied;
        state.caught_up(version);
        drop(state);
        self.progress.notify_waiters();
        // Otherwise the subscribes that have waited for this peer still wait for another one.
        // Answers tend to arrive in the order of the list, so the search begins at its end.
        let members = self.membership.members();
        if !self.peers.all().iter().rev().any(|other| other.is_awaited_after(before, &members)) {
            self.confirmed_by_all.notify_waiters();
        }
    }

    /// Everything that the peer published before it applied this version has arrived or is lost.
    /// Subscriptions that the peer confirmed late therefore get their gap here.
    fn on_interest_barrier(&self, peer: &PeerState, version: u64) {
        let recipients = peer.state.lock().on_interest_barrier(version);
        match recipients {
            GapRecipients::All => self.report_gap_to_all(&peer.possible_gap(&[])),
            GapRecipients::These(recipients) => {
                for (mailbox, topics) in recipients {
                    if let Some(mailbox) = mailbox.upgrade() {
                        mailbox.push_gap(peer.possible_gap(&topics));
                    }
                }
            }
        }
    }

    fn on_gap(&self, peer: &PeerState, topic: Option<Topic>, missing: u64, certain: bool) {
        let gap = codec::gap_of(topic.clone(), missing, certain, &peer.origin);
        match topic {
            Some(topic) => {
                let has_history = self.registry.history().keep(&topic).is_some();
                if has_history && !self.doubt(&peer.origin) {
                    self.report_lost_history(&gap);
                }
                let subscriptions = self.registry.counts().subscriptions as usize;
                blocking_if_large(subscriptions, || self.registry.push_gap(&topic, &gap));
            }
            // The topics are unknown, so all subscribers get a possible gap.
            None => self.report_gap_to_all(&Gap { certain: false, missing: None, ..gap }),
        }
    }

    fn delivered(&self, peer: &PeerState, batch: &Batch, subscriptions: u64) {
        let ticket = batch.head().ticket;
        if ticket == 0 {
            return;
        }
        let delivered = Control::Delivered { ticket, subscriptions };
        if subscriptions < COSTLY_MAILBOXES {
            return peer.answer(Direction::In, &delivered);
        }
        // The answer can return link credit, so it waits for the writers that the batch has woken.
        let peer = self.peers.find_or_add(&peer.name);
        let answer = async move { peer.answer(Direction::In, &delivered) };
        self.supervisor.spawn_in(&batch.topic().namespace().tenant(), Task::Checkpoint, answer);
    }

    /// Returns a slow receiver. Fails with a batch whose topic has very many subscribers.
    fn try_receive(
        &self,
        peer: &PeerState,
        item: Item,
    ) -> Result<Option<Arc<Mailbox>>, Arc<Batch>> {
        match item {
            Item::Batch(batch) => {
                let Ok(delivery) = self.registry.try_deliver(&batch, self.clock.now()) else {
                    return Err(batch);
                };
                self.delivered(peer, &batch, delivery.mailboxes);
                return Ok(delivery.slow);
            }
            Item::Share(share, timeout) => {
                let now = self.clock.now();
                return Ok(self
                    .groups
                    .receive_share(&share.until(timeout.map(|it| now + it)), now));
            }
            Item::GroupGap(gap) => self.groups.receive_gap(&peer.origin, *gap),
            Item::Marker { ticket, start, next, durability } => {
                self.note_durability(start, durability);
                self.on_marker(peer, ticket, start, next);
            }
            Item::InterestBarrier { version } => self.on_interest_barrier(peer, version),
            Item::Gap { topic, missing, certain } => self.on_gap(peer, topic, missing, certain),
            Item::Reply { namespace, inbox, event } => {
                self.groups.receive_reply(&namespace, inbox, event)
            }
        }
        Ok(None)
    }

    /// Like `try_receive`, but waits for a topic with very many subscribers.
    pub(super) async fn receive(&self, peer: &PeerState, item: Item) -> Option<Arc<Mailbox>> {
        let batch = match self.try_receive(peer, item) {
            Ok(slow) => return slow,
            Err(batch) => batch,
        };
        let delivery = self.registry.deliver(&batch, self.clock.now()).await;
        self.delivered(peer, &batch, delivery.mailboxes);
        delivery.slow
    }

    async fn deliver_rest(
        &self,
        peer: &PeerState,
        batch: Arc<Batch>,
        rest: std::vec::IntoIter<Bytes>,
    ) {
        self.receive(peer, Item::Batch(batch)).await;
        for item in rest {
            let bytes = item.len();
            match codec::parse_item(item, &peer.origin, &self.hasher)
                .map(|it| self.unless_held(peer, it, bytes))
            {
                Ok(Some(item)) => drop(self.receive(peer, item).await),
                Ok(None) => {}
                Err(error) => {
                    log::warn!(peer = %peer.name, %error, "skipped an invalid content item");
                    self.report_gap_to_all(&peer.possible_gap(&[]));
                }
            }
        }
    }
}
