//! Subscribers catch up: after a loss on the way to this node, and after a phase in which they were
//! too slow. Clients that return do the same (`joins`), but first wait until this node is
//! `settled`.
//!
//! 1. `Registry::begin_fill`: from here on, new messages arrive by themselves. The result shows
//!    exactly what is missing.
//! 2. Read the missing messages from all live nodes.
//! 3. `Registry::fill`. If there are too many, the mailbox is behind again, from where it is.
//!
//! Invariant: every `begin_fill` is followed by a `fill`. Otherwise the subscriber would get
//! nothing more of the topic. `OpenHole` ensures it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{Time, Topic};
use waxwing_pubsub::Mailbox;
use waxwing_pubsub::history::{Loss, MissedMessages, Since};
use waxwing_pubsub::mailbox::Fill;

use super::COPY_MAX;
use super::fill::{OpenHole, Page, end_of, gap};
use crate::HistoryService;

/// Pause between two attempts while a member does not answer.
pub(super) const RETRY: Duration = Duration::from_millis(100);
/// How long a subscriber waits for a member that does not answer. Then it gets a gap.
const PATIENCE: Duration = Duration::from_secs(30);
/// Topics that are read at the same time for one mailbox.
const TOPICS_MAX: usize = 100;

/// Topics that can't be read, and since when.
type StuckTopics = HashMap<Topic, Time>;

impl HistoryService {
    /// Waits until this node has everything that live members had published before the call, on all
    /// topics that it had subscribed to. If a member dies meanwhile, the copy of its log replaces
    /// it. Returns false if that takes too long, and at once if a slow peer or a missing copy
    /// prevents it.
    pub(super) async fn settled(&self, until: Time) -> bool {
        if injected_bugs::is(InjectedBug::AnswerBeforeInterest) {
            return true;
        }
        let settling = self.subscribers.settling.begin_or_join(self.settle());
        tokio::time::timeout(until - self.clock.now(), settling).await == Ok(true)
    }

    async fn settle(&self) -> bool {
        let is_applied = self.links().until_applied(None).await;
        loop {
            // After the members have applied the interest. So what they publish behind the marker
            // arrives by itself.
            let ticket = self.links().sync().await;
            let live = self.live_origins();
            let is_settled = self.registry.history().progress.lock().is_settled(ticket, &live);
            if is_settled {
                return is_applied;
            }
            self.note_doubt();
            if self.has_slow_peer() || self.lacks_copy() {
                return false;
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Whether a log and its copy are both silent. A node that was just cut off waits for them.
    fn lacks_copy(&self) -> bool {
        let is_missing = !self.subscribers.missing_ends.lock().is_empty();
        is_missing && self.awaits_others() != Some(true)
    }

    /// Runs `deliver`, which delivers what peers have queued during a break of their links. Then
    /// finds what the links have lost, until `until` at most. Subscribers catch up only afterwards,
    /// so that one read puts the messages of all peers in order.
    pub async fn with_backlogs(&self, until: Time, deliver: impl Future<Output = ()>) {
        self.subscribers.has_backlogs.send_replace(true);
        self.read_again();
        deliver.await;
        let reading = async {
            while self.read_ends().await {
                tokio::time::sleep(RETRY).await;
            }
        };
        let _ = tokio::time::timeout(until.since(self.clock.now()), reading).await;
        let live = self.live_origins();
        if self.registry.history().progress.lock().unread_ends(&live).is_empty() {
            self.end_returns();
        }
        self.subscribers.has_backlogs.send_replace(false);
    }

    /// Lets all mailboxes read above their ceilings, because a log may have returned.
    pub(super) fn read_again(&self) {
        self.links().each_mailbox(&mut |mailbox| self.registry.read_again(&mailbox));
    }

    /// Calls `read_again` if a member has become live since the last call.
    pub(super) fn note_returns(&self) {
        // With this lock, no caller returns before the mailboxes are behind.
        let (mut known, live) = (self.subscribers.live.lock(), self.live_origins());
        if !live.is_subset(&known) {
            self.read_again();
        }
        *known = live;
    }

    /// Reads for mailboxes that fell behind. Never returns.
    pub(super) async fn catch_up_all(self: Arc<Self>) {
        let service = &*self;
        let queue = &service.registry.history().catch_up;
        // After a restart of this task, no other task knows these mailboxes.
        let unfinished: Vec<_> = service.subscribers.catching_up.lock().values().cloned().collect();
        let mut running: FuturesUnordered<_> =
            unfinished.into_iter().map(|mailbox| service.catch_up(mailbox)).collect();
        loop {
            tokio::select! {
                mailboxes = queue.next() => {
                    let mut catching_up = service.subscribers.catching_up.lock();
                    for mailbox in mailboxes {
                        catching_up.insert(mailbox.id(), mailbox.clone());
                        running.push(service.catch_up(mailbox));
                    }
                }
                Some(()) = running.next() => {}
            }
        }
    }

    /// Reads for one mailbox until it is no longer behind. It has to be half empty for each page.
    async fn catch_up(&self, mailbox: Arc<Mailbox>) {
        let mut stuck = StuckTopics::new();
        loop {
            mailbox.half_empty().await;
            while self.awaits_returns() {
                tokio::time::sleep(RETRY).await;
            }
            let _ = self.subscribers.has_backlogs.subscribe().wait_for(|has| !has).await;
            let behind = mailbox.take_behind();
            if behind.is_empty() || mailbox.is_closed() {
                self.subscribers.catching_up.lock().remove(&mailbox.id());
                return;
            }
            let mut page = Page::new(&mailbox);
            let room = page.room;
            let holes = behind.iter().take(TOPICS_MAX);
            let holes = holes.filter_map(|topic| OpenHole::begin(self, &mailbox, topic, None));
            let reads = holes.filter_map(|hole| {
                let since = Since::Position(hole.hole.after.clone()?);
                let read = self.read(hole.topic.clone(), hole.wanted(since), room);
                Some(async move { (hole, read.await) })
            });
            let mut is_waiting = false;
            for (hole, missed) in join_all(reads).await {
                is_waiting |= !self.fill_hole(hole, &missed, &mut page, &mut stuck);
            }
            if is_waiting {
                tokio::time::sleep(RETRY).await;
            }
        }
    }

    /// Returns false if a member has not answered yet. The mailbox then keeps its position.
    fn fill_hole(
        &self,
        hole: OpenHole<'_>,
        missed: &MissedMessages,
        page: &mut Page,
        stuck: &mut StuckTopics,
    ) -> bool {
        let (topic, now) = (hole.topic.clone(), self.clock.now());
        let has_none = missed.batches.is_empty() && missed.more;
        let loss = missed.loss.or(has_none.then_some(Loss::NoAnswer));
        if loss == Some(Loss::NoAnswer) {
            let since = *stuck.entry(topic.clone()).or_insert(now);
            // The copy of a slow peer's log has its confirmed messages after `COPY_MAX`.
            let patience = if self.has_slow_peer() { COPY_MAX } else { PATIENCE };
            if now.since(self.cut_off_since().map_or(since, |it| it.min(since))) < patience {
                return false;
            }
        }
        let (batches, reached) = page.take(missed);
        if batches.is_empty() && !missed.batches.is_empty() {
            // Other topics have filled the page. A gap waits for this topic's turn, too.
            return true;
        }
        let reached = reached.filter(|_| !has_none);
        if reached.is_none() {
            stuck.remove(&topic);
        }
        if reached.is_none() && loss.is_none() {
            self.outcomes.caught_up();
        }
        let gap = loss.map(|loss| gap(&topic, &hole.hole, loss));
        hole.fill(Fill { batches, reached, gap, ..end_of(missed) });
        true
    }
}
