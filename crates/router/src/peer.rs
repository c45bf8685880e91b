//! What this node keeps for one peer: its interest, the send queue to it, and how far it has
//! applied this node's interest.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use metrics::Counter;
use parking_lot::{Mutex, RwLock};
use waxwing_base::types::{Incarnation, NodeName, Pattern, Time, Topic};
use waxwing_link::{Direction, LinkInfo};
use waxwing_membership::Members;
use waxwing_pubsub::history::Start;
use waxwing_pubsub::interest::{InterestTable, PeerInterest};
use waxwing_pubsub::mailbox::Closed;
use waxwing_pubsub::{Gap, GapReason, Mailbox};
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;

use super::codec::Control;
use super::source::Source;

/// Limit for subscriptions that are remembered until a peer confirms them. Above the limit, all
/// subscribers get a gap.
const UNCONFIRMED_MAX: usize = 10_000;
/// A sender drops queued messages after one window age, and reports the loss at its next link. If
/// no link comes for this many ages, the receiver reports the loss itself.
const AGES_UNREPORTED_MAX: u32 = 2;
/// Limit for the topics that a gap names. Above the limit, the gap is about any topic.
const GAP_TOPICS_MAX: usize = 100;

#[derive(Debug)]
pub(super) struct PeerState {
    pub(super) name: NodeName,
    /// The peer's name, as batches carry it.
    pub(super) origin: Arc<str>,
    /// Identifies the peer in the `InterestTable`.
    pub(super) number: u32,
    pub(super) interest: RwLock<PeerInterest>,
    /// Queue of messages for the peer, whether a link to it is up or not. `None` while the peer's
    /// interest is unknown.
    pub(super) send_queue: RwLock<Option<Arc<Mailbox>>>,
    /// See `is_linked`.
    pub(super) linked: AtomicBool,
    /// The membership reports the peer as down, or doesn't list it. See `may_receive`.
    is_down: AtomicBool,
    /// The peer is down, and nothing proves its death. So its link may only be cut.
    is_silent: AtomicBool,
    is_slow: AtomicBool,
    pub(super) state: Mutex<PeerInner>,
    pub(super) forwarded: Forwarded,
}

/// Messages sent to one peer, and to all.
#[derive(Debug, Clone)]
pub(super) struct Forwarded {
    pub(super) peer: Counter,
    pub(super) all: Arc<AtomicU64>,
}

/// A link that is up.
pub(super) struct ActiveLink {
    pub(super) link: LinkInfo,
    pub(super) source: Arc<Source>,
}

impl std::fmt::Debug for ActiveLink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.link.fmt(f)
    }
}

/// The gap that the peer's subscribers need for messages published before this node has their
/// interest.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum PendingGap {
    #[default]
    Nothing,
    /// A gap if anything was published.
    IfPublished,
    /// A gap in any case: queued messages were dropped, and no subscriber has a gap for them.
    Gap,
}

#[derive(Debug, Default)]
pub(super) struct PeerInner {
    pub(super) out: Option<ActiveLink>,
    pub(super) inward: Option<ActiveLink>,
    /// Incarnations of this node and the peer. `PeerState::interest` and the send queue belong to
    /// this pair.
    pub(super) pair: Option<(Incarnation, Incarnation)>,
    /// The queue from which links to the peer send. `PeerState::send_queue` is the same queue, once
    /// the peer's interest is known.
    pub(super) send_queue: Option<Arc<Mailbox>>,
    /// Messages dropped by earlier send queues.
    pub(super) dropped: u64,
    pub(super) pending_gap: PendingGap,
    /// Since when there has been no link to the peer, after there was one.
    pub(super) out_gone_since: Option<Time>,
    /// The version of this node's interest that the peer has applied on the current link.
    pub(super) applied: Option<u64>,
    /// The version by which the peer selected the content that arrives on the current link. It may
    /// be lower than `applied`.
    pub(super) barrier: Option<u64>,
    /// Version of this node's interest when the peer missed the time limit for a confirmation.
    /// Subscribers do not wait for the peer until it has applied this version.
    pub(super) missed: Option<u64>,
    pub(super) unconfirmed: VecDeque<Unconfirmed>,
    /// Set if there are too many unconfirmed subscriptions. All subscribers get a gap at every
    /// barrier up to this version.
    pub(super) unconfirmed_beyond: Option<u64>,
    /// The incarnation that last had a link to this node. Its death may have cost messages.
    pub(super) heard: Option<Incarnation>,
    /// Since when there has been no link from the peer, after there was one.
    pub(super) gone_since: Option<Time>,
    /// Since the last link, subscribers got a gap for everything that this incarnation may still
    /// send.
    pub(super) loss_reported: bool,
    /// The peer left over a working link, so it had sent all of its messages.
    pub(super) leaving: bool,
    pub(super) has_sent_marker: bool,
    /// The start of the incarnation in `heard`, from its last marker.
    pub(super) start: Option<Start>,
}

/// Subscriptions of one request that were acknowledged before the peer confirmed them. They get a
/// gap at the place where the peer starts to select content for them.
#[derive(Debug, Clone)]
pub(super) struct Unconfirmed {
    mailbox: Weak<Mailbox>,
    /// Each topic with the version of this node's interest that contains it. The peer may learn of
    /// one topic long before the others, so each topic has its own place for the gap.
    topics: Vec<(Topic, u64)>,
    /// The version of this node's interest that contains the patterns. Some messages may arrive
    /// earlier, because others subscribe to their topics. Every barrier up to this version
    /// therefore gets a gap.
    by_pattern: Option<u64>,
}

impl Unconfirmed {
    pub(super) fn of(
        mailbox: &Arc<Mailbox>,
        topics: Vec<(Topic, u64)>,
        patterns: Vec<(Pattern, u64)>,
    ) -> Self {
        let by_pattern = patterns.into_iter().map(|(_, version)| version).max();
        Self { mailbox: Arc::downgrade(mailbox), topics, by_pattern }
    }

    fn version(&self) -> u64 {
        self.topics.iter().map(|(_, version)| *version).chain(self.by_pattern).max().unwrap_or(0)
    }

    fn is_over(&self) -> bool {
        self.topics.is_empty() && self.by_pattern.is_none()
    }

    /// Removes the subscriptions whose gap belongs at this barrier. Returns the topics that the gap
    /// names, or an empty list for any topic. Returns `None` if there is no gap here.
    fn pass(&mut self, version: u64) -> Option<Vec<Topic>> {
        let (here, still): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.topics).into_iter().partition(|(_, own)| *own <= version);
        self.topics = still;
        let any = self.by_pattern.is_some();
        self.by_pattern = self.by_pattern.filter(|own| *own > version);
        if any {
            return Some(Vec::new());
        }
        let here: Vec<Topic> = here.into_iter().map(|(topic, _)| topic).collect();
        (!here.is_empty()).then(|| PeerState::named_topics(here))
    }
}

/// Mailboxes that get a gap because of a late confirmation.
pub(super) enum GapRecipients {
    /// Each mailbox with the topics that its gap names. An empty list means any topic.
    These(Vec<(Weak<Mailbox>, Vec<Topic>)>),
    All,
}

impl PeerState {
    /// Whether a link to the peer is up. The peer's interest and send queue outlive the link.
    pub(super) fn is_linked(&self) -> bool {
        self.linked.load(Ordering::Acquire)
    }

    /// Whether messages may still reach the peer's subscribers. Its interest is kept for a while if
    /// it is down, because it may return.
    pub(super) fn may_receive(&self) -> bool {
        self.is_linked() || !self.is_down.load(Ordering::Relaxed)
    }

    pub(super) fn is_silent(&self) -> bool {
        self.is_silent.load(Ordering::Relaxed)
    }

    pub(super) fn set_silent(&self, is_silent: bool) {
        self.is_silent.store(is_silent, Ordering::Relaxed);
    }

    /// Whether the membership reports the peer as slow.
    pub(super) fn is_slow(&self) -> bool {
        self.is_slow.load(Ordering::Relaxed)
    }

    /// Whether subscribes with a later version than this one wait for the peer.
    pub(super) fn is_awaited_after(&self, version: Option<u64>, members: &Members) -> bool {
        let state = self.state.lock();
        // Subscribes also wait for a killed member, until it counts as down.
        let is_live = || members.get(&self.name).is_some_and(|member| member.state.is_live());
        let is_healthy = !self.is_down.load(Ordering::Relaxed) && !self.is_slow();
        is_healthy
            && state.missed.is_none()
            && state.applied <= version
            && (state.inward.is_some() || is_live())
    }

    /// Sends an answer over the link of its request.
    pub(super) fn answer(&self, direction: Direction, answer: &Control) {
        let state = self.state.lock();
        let link = if direction == Direction::In { &state.inward } else { &state.out };
        if link.as_ref().is_some_and(|up| !up.source.send(answer)) {
            log::warn!(peer = %self.name, "dropped an answer to the peer: the link is too far behind");
        }
    }

    pub(super) fn set_slow(&self, is_slow: bool) {
        self.is_slow.store(is_slow, Ordering::Relaxed);
    }

    pub(super) fn set_live(&self, is_live: bool) {
        self.is_down.store(!is_live, Ordering::Relaxed);
    }

    pub(super) fn new(
        name: &NodeName,
        number: u32,
        table: Arc<InterestTable>,
        forwarded: &Arc<AtomicU64>,
    ) -> Self {
        Self {
            name: name.clone(),
            origin: name.as_str().into(),
            number,
            interest: RwLock::new(PeerInterest::new(table, number)),
            send_queue: RwLock::default(),
            linked: AtomicBool::new(false),
            is_down: AtomicBool::new(false),
            is_silent: AtomicBool::new(false),
            is_slow: AtomicBool::new(false),
            state: Mutex::default(),
            forwarded: Forwarded {
                peer: metrics::counter!(names::MESSAGES_FORWARDED, "peer" => name.as_str().to_owned()),
                all: forwarded.clone(),
            },
        }
    }

    /// Drops the send queue and the peer's interest. A publish that has read the interest, but not
    /// yet the queue, finds the queue closed.
    pub(super) fn give_up(&self, state: &mut PeerInner, now: Time) {
        state.pair = None;
        self.send_queue.write().take();
        if let Some(send_queue) = state.send_queue.take() {
            send_queue.expire(now, Duration::ZERO);
            state.dropped += send_queue.report().dropped;
            send_queue.close(Closed::Reason("the queue for the peer was dropped".to_owned()));
        }
        self.interest.write().clear();
    }

    /// Opens the send queue once the peer's interest is known. Matching messages are queued from
    /// here on. A gap for earlier messages comes first. It is content, so it arrives even if the
    /// link breaks.
    pub(super) fn open_send_queue(
        &self,
        state: &mut PeerInner,
        has_published: impl FnOnce() -> bool,
    ) {
        let mut open = self.send_queue.write();
        if open.is_some() {
            return;
        }
        let Some(send_queue) = &state.send_queue else { return };
        let has_pending_gap = match std::mem::take(&mut state.pending_gap) {
            PendingGap::Nothing => false,
            // Checked under the lock, because a publish that finds no queue has set `has_published`
            // before.
            PendingGap::IfPublished => has_published(),
            PendingGap::Gap => true,
        };
        if has_pending_gap {
            send_queue.push_gap(Gap::possible(None, GapReason::Link));
        }
        *open = Some(send_queue.clone());
    }

    /// The topics that a gap names. An empty list means any topic.
    pub(super) fn named_topics(topics: Vec<Topic>) -> Vec<Topic> {
        if topics.len() > GAP_TOPICS_MAX { Vec::new() } else { topics }
    }

    /// A gap for messages lost with a member that is gone, or whose link has been down for too
    /// long.
    pub(super) fn lost(&self, reason: GapReason) -> Gap {
        Gap::possible(Some(self.origin.clone()), reason)
    }

    /// A gap for messages of this peer that may be missing from these topics.
    pub(super) fn possible_gap(&self, topics: &[Topic]) -> Gap {
        Gap { topics: topics.to_vec(), ..Gap::possible(Some(self.origin.clone()), GapReason::Link) }
    }
}

impl PeerInner {
    /// Whether this incarnation is linked, and has applied this version of this node's interest.
    pub(super) fn has_applied(&self, incarnation: Incarnation, version: u64) -> bool {
        self.inward.as_ref().is_some_and(|up| up.link.incarnation == incarnation)
            && self.applied >= Some(version)
    }

    /// Whether the peer has had no link to this node for so long that its sender has dropped its
    /// messages.
    pub(super) fn is_gone_for(&self, now: Time, window_age: Duration) -> bool {
        self.gone_since.is_some_and(|since| now - since >= window_age * AGES_UNREPORTED_MAX)
    }

    /// The peer has applied this node's interest up to `version`.
    pub(super) fn caught_up(&mut self, version: u64) {
        self.applied = Some(version);
        self.missed = self.missed.filter(|missed| *missed > version);
    }

    /// Stores subscriptions until the peer confirms them. If their barrier has already passed,
    /// returns the topics for a gap that is due at once. An empty list means any topic.
    pub(super) fn remember(&mut self, mut unconfirmed: Unconfirmed) -> Option<Vec<Topic>> {
        let version = unconfirmed.version();
        if let Some(barrier) = self.barrier {
            if barrier >= version {
                return unconfirmed.pass(barrier);
            }
            // The peer already selects content for these topics. The gap of the others shows that
            // the peer has confirmed.
            unconfirmed.topics.retain(|(_, own)| *own > barrier);
        }
        if self.unconfirmed.len() >= UNCONFIRMED_MAX {
            self.unconfirmed.retain(|one| one.mailbox.strong_count() > 0);
        }
        if self.unconfirmed.len() < UNCONFIRMED_MAX {
            self.unconfirmed.push_back(unconfirmed);
        } else {
            self.unconfirmed_beyond = self.unconfirmed_beyond.max(Some(version));
        }
        None
    }

    /// Handles a barrier: the peer selected all later content by `version`. Returns who gets a gap
    /// here.
    pub(super) fn on_interest_barrier(&mut self, version: u64) -> GapRecipients {
        self.barrier = Some(version);
        let mut recipients = Vec::new();
        self.unconfirmed.retain_mut(|one| {
            recipients.extend(one.pass(version).map(|topics| (one.mailbox.clone(), topics)));
            !one.is_over()
        });
        match self.unconfirmed_beyond {
            Some(beyond) => {
                self.unconfirmed_beyond = Some(beyond).filter(|beyond| *beyond > version);
                GapRecipients::All
            }
            None => GapRecipients::These(recipients),
        }
    }
}

#[cfg(test)]
mod tests;
