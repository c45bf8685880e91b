//! Pushes of one batch. The caller holds the topic's lock, or its turn if the push is split into
//! slices.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;
use smallvec::SmallVec;
use waxwing_base::types::{Time, Topic};

use super::matches::Matching;
use super::{Delivery, Registry, SLICE};
use crate::mailbox::{Front, PushOutcome};
use crate::pieces::has_piece;
use crate::subscribers::Subscribers;
use crate::{Batch, Gap, Mailbox};

/// A push in slices that has started. The publisher may be cancelled between two slices, because
/// its client has disconnected. `drop` then pushes the other slices at once. Otherwise some
/// subscribers would miss a message without a gap.
pub(super) struct Slices<'a> {
    registry: &'a Registry,
    batch: &'a Arc<Batch>,
    /// Sorted ids of subscribers that have the batch already.
    served: Vec<u64>,
    now: Time,
    delivery: Delivery,
    done: bool,
}

impl<'a> Slices<'a> {
    /// Call it after `Subscribers::begin`, while holding the topic's turn. `served` is the result
    /// of `push_patterns`.
    pub(super) fn new(
        registry: &'a Registry,
        batch: &'a Arc<Batch>,
        served: Vec<u64>,
        now: Time,
        delivery: Delivery,
    ) -> Self {
        Self { registry, batch, served, now, delivery, done: false }
    }

    pub(super) async fn push_all(mut self) -> Delivery {
        while self.push_next() {
            tokio::task::yield_now().await;
        }
        std::mem::take(&mut self.delivery)
    }

    /// Returns false after the last slice.
    fn push_next(&mut self) -> bool {
        let (registry, batch) = (self.registry, self.batch);
        let mut stripe = registry.stripe(batch.topic()).lock();
        // A topic stays in its stripe during a push in slices, even without subscribers.
        let Some(entry) = stripe.get_mut(batch.topic()).filter(|_| !self.done) else {
            return false;
        };
        let slice = entry.subscribers.next_slice(SLICE);
        registry.push_others(batch, slice, &self.served, self.now, &mut self.delivery);
        if !entry.subscribers.end_if_pushed() {
            return true;
        }
        self.done = true;
        if entry.subscribers.is_empty() {
            registry.remove_topic(&mut stripe, batch.topic());
        }
        false
    }
}

impl Drop for Slices<'_> {
    fn drop(&mut self) {
        while self.push_next() {}
    }
}

impl Registry {
    /// Pushes the batch to the subscribers of all matching patterns. Returns the sorted ids of
    /// subscribers in `direct` that have the batch now. `push_others` leaves them out.
    pub(super) fn push_patterns(
        &self,
        batch: &Arc<Batch>,
        direct: &Subscribers,
        now: Time,
        delivery: &mut Delivery,
    ) -> Vec<u64> {
        let patterns = self.patterns.read();
        if patterns.is_empty() {
            return Vec::new();
        }
        let mut matching: SmallVec<Matching<'_>, 4> = patterns.matching(batch.topic()).collect();
        if matching.is_empty() || has_piece(batch) || batch.is_repeat() {
            return Vec::new();
        }
        if batch.topic().is_text() {
            self.push_single_copies(batch, &matching, direct, now, delivery);
        }
        matching.retain(|(_, subscribers)| subscribers.any_each_match());
        if matching.is_empty() {
            return Vec::new();
        }
        self.push_matches(batch, &matching, direct, now, delivery)
    }

    /// Pushes the batch to pattern subscribers that get one copy and don't subscribe to the topic
    /// itself.
    fn push_single_copies(
        &self,
        batch: &Arc<Batch>,
        matching: &[Matching<'_>],
        direct: &Subscribers,
        now: Time,
        delivery: &mut Delivery,
    ) {
        let before = delivery.mailboxes;
        let mut mailboxes: SmallVec<&Arc<Mailbox>, 16> = matching
            .iter()
            .flat_map(|(_, subscribers)| subscribers.as_slice())
            .filter(|one| !one.wants_each_match() && direct.position(one.id()).is_none())
            .collect();
        if matching.len() > 1 {
            mailboxes.sort_unstable_by_key(|mailbox| mailbox.id());
            mailboxes.dedup_by_key(|mailbox| mailbox.id());
        }
        for mailbox in mailboxes {
            self.push_one(batch, mailbox, now, delivery);
        }
        self.count_delivered(batch, delivery.mailboxes - before, delivery);
    }

    #[inline]
    fn count_delivered(&self, batch: &Batch, mailboxes: u64, delivery: &mut Delivery) {
        let count = u64::from(batch.count());
        self.meters.count_delivered(batch, mailboxes);
        let [all, _, to_web, to_http] = self.delivered.of_thread();
        all.fetch_add(mailboxes * count, Ordering::Relaxed);
        for (total, new) in [(to_web, &mut delivery.to_web), (to_http, &mut delivery.to_http)] {
            if *new > 0 {
                total.fetch_add(u64::from(std::mem::take(new)) * count, Ordering::Relaxed);
            }
        }
    }

    /// Pushes the batch to the mailboxes that are not in `served`.
    pub(super) fn push_others(
        &self,
        batch: &Arc<Batch>,
        mailboxes: &[Arc<Mailbox>],
        served: &[u64],
        now: Time,
        delivery: &mut Delivery,
    ) {
        if served.is_empty() {
            return self.push_all(batch, mailboxes, now, delivery);
        }
        for others in mailboxes.split(|mailbox| served.binary_search(&mailbox.id()).is_ok()) {
            self.push_all(batch, others, now, delivery);
        }
    }

    fn push_all(
        &self,
        batch: &Arc<Batch>,
        mailboxes: &[Arc<Mailbox>],
        now: Time,
        delivery: &mut Delivery,
    ) {
        let before = delivery.mailboxes;
        let mut each_match = 0;
        if batch.is_repeat() {
            // It has a position only if the first batch is lost.
            let groups = mailboxes.split(|mailbox| mailbox.wants_each_match());
            for by_name in groups.take_while(|_| batch.position().is_some()) {
                self.push_all_kept(batch, by_name, now, delivery);
            }
        } else if self.is_unkept(batch) {
            each_match = self.push_all_unkept(batch, mailboxes, now, delivery);
        } else if batch.start().is_some() || self.history.is_on() {
            // Subscribers can be behind on a topic although no log has this batch.
            each_match = self.push_all_kept(batch, mailboxes, now, delivery);
        } else {
            for mailbox in mailboxes {
                each_match += u64::from(mailbox.wants_each_match());
                self.push_one(batch, mailbox, now, delivery);
            }
        }
        let mailboxes = delivery.mailboxes - before;
        self.count_delivered(batch, mailboxes, delivery);
        if each_match > 0 {
            let messages = mailboxes.min(each_match) * u64::from(batch.count());
            let [_, for_each_match, ..] = self.delivered.of_thread();
            for_each_match.fetch_add(messages, Ordering::Relaxed);
        }
    }

    /// Counts a batch for a group as delivered. Call this once, even if it moves between members.
    pub fn count_share(&self, batch: &Batch) {
        self.meters.count_delivered(batch, 1);
        let [all, ..] = self.delivered.of_thread();
        all.fetch_add(batch.count().into(), Ordering::Relaxed);
    }

    fn push_one(
        &self,
        batch: &Arc<Batch>,
        mailbox: &Arc<Mailbox>,
        now: Time,
        delivery: &mut Delivery,
    ) {
        if !is_excluded(batch, mailbox) {
            let pushed = mailbox.push(batch, now);
            self.record(pushed, batch, mailbox, delivery);
        }
    }

    pub(super) fn record(
        &self,
        pushed: PushOutcome,
        batch: &Batch,
        mailbox: &Arc<Mailbox>,
        delivery: &mut Delivery,
    ) {
        match pushed {
            PushOutcome::Queued | PushOutcome::Slow => {
                delivery.mailboxes += 1;
                if !mailbox.is_of(Front::Other) {
                    delivery.to_web += u32::from(mailbox.is_of(Front::Web));
                    delivery.to_http += u32::from(mailbox.is_of(Front::Http));
                }
                if pushed == PushOutcome::Slow {
                    delivery.slow.get_or_insert_with(|| mailbox.clone());
                }
            }
            PushOutcome::Dropped => {
                self.dropped.fetch_add(batch.count().into(), Ordering::Relaxed);
            }
            PushOutcome::Behind { is_new: true } => self.history.catch_up.add(mailbox),
            PushOutcome::Behind { is_new: false } | PushOutcome::Closed => {}
        }
    }

    /// Reports a loss to the subscribers of `topic`, in slices. If the topic has history,
    /// subscribers by name read the messages and get no gap.
    pub fn push_gap(&self, topic: &Topic, gap: &Gap) {
        let has_history = self.history.keep(topic).is_some();
        let stripe = self.stripe(topic);
        let all = stripe.lock().get(topic).map(|it| it.subscribers.as_slice().to_vec());
        for slice in all.unwrap_or_default().chunks(SLICE) {
            let stripe = stripe.lock();
            let Some(entry) = stripe.get(topic) else { break };
            let stays = |it: &&Arc<Mailbox>| entry.subscribers.position(it.id()).is_some();
            let lost = slice.iter().filter(|it| !has_history || it.wants_each_match());
            lost.filter(stays).for_each(|mailbox| mailbox.push_gap(gap.clone()));
            MutexGuard::unlock_fair(stripe);
        }
        let stripe = stripe.lock();
        let direct = stripe.get(topic).map(|entry| &entry.subscribers);
        let patterns = self.patterns.read();
        let matching = patterns.matching(topic).flat_map(|(_, subscribers)| subscribers.as_slice());
        // Subscribers that can't receive the topic have lost none of its messages.
        let mut mailboxes: SmallVec<&Arc<Mailbox>, 16> = matching
            .filter(|mailbox| topic.is_text() || mailbox.wants_each_match())
            .filter(|one| direct.is_none_or(|direct| direct.position(one.id()).is_none()))
            .collect();
        // A mailbox lost one copy, however many of its patterns match.
        mailboxes.sort_unstable_by_key(|mailbox| mailbox.id());
        mailboxes.dedup_by_key(|mailbox| mailbox.id());
        for mailbox in mailboxes {
            mailbox.push_gap(gap.clone());
        }
    }
}

pub(super) fn is_excluded(batch: &Batch, mailbox: &Mailbox) -> bool {
    batch.head().exclude.is_some_and(|session| session == mailbox.session())
}

pub(super) fn push_send_queues(
    batch: &Arc<Batch>,
    send_queues: &[Arc<Mailbox>],
    now: Time,
    delivery: &mut Delivery,
) {
    delivery.sent = (!send_queues.is_empty()).then(|| batch.clone());
    for send_queue in send_queues {
        let pushed = send_queue.push(batch, now);
        if pushed == PushOutcome::Slow {
            delivery.slow.get_or_insert_with(|| send_queue.clone());
        }
        delivery.send_queues.push(pushed);
    }
}
