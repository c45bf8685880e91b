//! Topics with history: publishes that the log keeps, and subscribers that are behind.
//!
//! - **Number first, receivers after.** A publish takes its number and appends to the log before it
//!   reads the interest of the peers. So a peer whose interest is new either gets the message, or
//!   finds it in the log up to the number of a later `watermark`.
//! - **Positions.** Under a topic's lock, all subscribers have the messages up to the topic's
//!   position, apart from subscribers that are behind. During a push in slices, it includes the
//!   batch that some subscribers still have to get. `position_of` takes that into account.

use std::cell::LazyCell;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use smallvec::SmallVec;
use waxwing_base::history_rules::Keep;
use waxwing_base::types::{Time, Topic};

use super::push::{is_excluded, push_send_queues};
use super::{Delivery, Registry, TopicEntry};
use crate::history::progress::Arrival;
use crate::history::{DeletedCount, Deletion, History, Position, Start};
use crate::mailbox::{Fill, Hole};
use crate::{Batch, Mailbox};

/// A publish to a topic with history.
#[derive(Debug, Clone)]
pub struct KeptPublish {
    pub keep: Keep,
    /// The user who publishes, if a token names one.
    pub user: Option<Arc<str>>,
    /// A repeat is published again even if another node's first message is safe. A subscriber who
    /// lacks that message would otherwise receive it after the publisher's next ones.
    pub keeps_order: bool,
}

impl Registry {
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Like `publish`, for a topic with history. `choose` selects the send queues of interested
    /// peers. It is called under the topic's lock, after the message has its number.
    pub async fn publish_kept(
        &self,
        topic: &Topic,
        count: u32,
        now: Time,
        publish: KeptPublish,
        choose: impl FnOnce() -> SmallVec<Arc<Mailbox>, 8> + Send,
        make: impl FnOnce(u64) -> Batch + Send,
    ) -> (u64, Delivery) {
        let turn = {
            let mut stripe = self.stripe(topic).lock();
            match stripe.get_mut(topic).filter(|entry| entry.needs_slices()) {
                None => {
                    let (batch, mut delivery) = self.keep(count, now, publish, choose, make);
                    self.deliver_at_once(&batch, &stripe, now, &mut delivery);
                    return (batch.head().first, delivery);
                }
                Some(entry) => entry.turn(),
            }
        };
        self.push_in_slices(&turn, topic, now, || self.keep(count, now, publish, choose, make))
            .await
    }

    /// Numbers and logs the messages, then pushes them to send queues. The caller has the topic's
    /// lock.
    fn keep(
        &self,
        count: u32,
        now: Time,
        KeptPublish { keep, user, .. }: KeptPublish,
        choose: impl FnOnce() -> SmallVec<Arc<Mailbox>, 8>,
        make: impl FnOnce(u64) -> Batch,
    ) -> (Arc<Batch>, Delivery) {
        let _keeping = self.keeping.read();
        let mut batch = {
            let mut log = self.history.own.lock();
            let first = self.numbers.fetch_add(count.into(), Ordering::Relaxed);
            let batch = make(first);
            let (stamps, time_ms) = (&self.history.stamps, batch.head().time_ms);
            let stamp = if keep.latest {
                stamps.take_for_value(time_ms, count, self.history.start().suffix())
            } else {
                stamps.take(time_ms, count)
            };
            let batch = batch.with_stamped_history(self.history.start(), Some(stamp));
            log.append(&batch, user, keep, now);
            batch
        };
        batch.set_key(batch.once(), batch.once().map(|_| self.durability()));
        let batch = Arc::new(batch);
        let mut delivery = Delivery::default();
        push_send_queues(&batch, &choose(), now, &mut delivery);
        (batch, delivery)
    }

    /// Deletes messages from this node's log.
    pub fn delete_kept(&self, deletion: Deletion, now: Time) -> DeletedCount {
        let mut log = self.history.own.lock();
        log.delete(self.numbers.fetch_add(1, Ordering::Relaxed), &Arc::new(deletion), now)
    }

    /// Notes a batch of a topic with history under the topic's lock. If it is the next one for the
    /// topic's subscribers, it gets its position. Subscribers by name skip a batch without a
    /// position: they have its messages, or will read them. Others get it in any case.
    #[inline]
    pub(super) fn arrive(&self, batch: &Batch, entry: Option<&TopicEntry>, now: Time) {
        if batch.once().is_some() {
            self.arrive_keyed(batch, entry, now);
        } else if batch.start().is_some_and(|start| self.is_next(start, batch, entry, now)) {
            batch.set_position(self.position_of_topic(batch.topic()));
        }
    }

    /// Notes the progress of the batch's start, and returns whether it is `Arrival::Next`.
    pub(super) fn is_next(
        &self,
        start: Start,
        batch: &Batch,
        entry: Option<&TopicEntry>,
        now: Time,
    ) -> bool {
        if start == self.history.start() {
            return true;
        }
        self.history.turn_on();
        self.history.stamps.observe(batch.stamp());
        let (topic, last) = (batch.topic(), batch.last());
        let arrival = self.history.progress.lock().receive(start, batch.origin(), topic, last, now);
        if arrival == Arrival::AfterDoubt {
            self.read_from_logs(start, topic, entry, last);
        }
        arrival == Arrival::Next
    }

    /// Completes the position of a topic whose lock the caller has.
    fn with_own(&self, mut position: Position) -> Position {
        position.set(self.history.start(), self.next_number() - 1);
        position
    }

    /// Number of this node's next message.
    pub fn next_number(&self) -> u64 {
        self.numbers.load(Ordering::Relaxed)
    }

    /// Takes a number without a message. Positions from before and after this call then differ.
    pub fn take_number(&self) -> u64 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns a number such that all messages with lower numbers, on topics with history, are in
    /// the send queues of the peers that had interest. Call it without any lock.
    pub fn watermark(&self) -> u64 {
        let _no_publish = self.keeping.write();
        self.next_number()
    }

    /// The position of the topic's subscribers. A mailbox that subscribes after this call gets
    /// everything after it.
    pub fn position(&self, topic: &Topic) -> Position {
        let _stripe = self.stripe(topic).lock();
        self.position_of_topic(topic)
    }

    pub(super) fn position_of_topic(&self, topic: &Topic) -> Position {
        let mut position = self.history.progress.lock().position(topic);
        self.put_receipts(topic, &mut position);
        self.with_own(position)
    }

    /// The position of this subscriber, if it is not behind.
    fn position_of(&self, entry: &TopicEntry, topic: &Topic, mailbox: &Mailbox) -> Position {
        let position = self.position_of_topic(topic);
        match entry.subscribers.batch_in_slices() {
            Some(batch) if entry.subscribers.awaits_slice(mailbox.id()) => {
                batch.excluded_from(position)
            }
            _ => position,
        }
    }

    /// The log of a start has messages of the topic up to this number. If this node may lack some,
    /// the topic's subscribers fall behind, and read them.
    pub fn catch_up_to(&self, start: Start, topic: &Topic, last: u64) {
        let stripe = self.stripe(topic).lock();
        if !self.history.progress.lock().has(start, topic, last) {
            self.read_from_logs(start, topic, stripe.get(topic), last);
        }
    }

    /// The caller has the topic's lock.
    pub(super) fn read_from_logs(
        &self,
        start: Start,
        topic: &Topic,
        entry: Option<&TopicEntry>,
        upto: u64,
    ) {
        if let Some(entry) = entry {
            for mailbox in entry.subscribers.as_slice() {
                self.fall_behind(entry, mailbox, topic);
            }
        }
        self.history.progress.lock().skip(start, topic, upto);
    }

    /// Lets the mailbox read the messages above its ceilings.
    pub fn read_again(&self, mailbox: &Arc<Mailbox>) {
        for topic in &mailbox.note_return() {
            let stripe = self.stripe(topic).lock();
            let is_subscribed = |it: &&TopicEntry| it.subscribers.position(mailbox.id()).is_some();
            if let Some(entry) = stripe.get(topic).filter(is_subscribed) {
                self.fall_behind(entry, mailbox, topic);
            }
        }
    }

    /// Redis clients have no positions, so they never fall behind.
    fn fall_behind(&self, entry: &TopicEntry, mailbox: &Arc<Mailbox>, topic: &Topic) {
        if !mailbox.wants_each_match()
            && mailbox.fall_behind(topic, self.position_of(entry, topic, mailbox))
        {
            self.history.catch_up.add(mailbox);
        }
    }

    /// Prepares a read for a mailbox that is behind on the topic. Messages that arrive from here on
    /// wait for `fill`. `join` is the result of `Mailbox::begin_join`, if a client returns. Returns
    /// `None` if there is nothing to read.
    pub fn begin_fill(&self, mailbox: &Mailbox, topic: &Topic, join: Option<u64>) -> Option<Hole> {
        let mut stripe = self.stripe(topic).lock();
        let entry = stripe.get_mut(topic)?;
        let hole = mailbox.begin_fill(topic, self.position_of_topic(topic), join)?;
        if entry.subscribers.batch_in_slices().is_some() {
            // The hole includes the batch that is being pushed in slices. The mailbox must not get
            // it again.
            entry.subscribers.leave_out(mailbox.id());
        }
        Some(hole)
    }

    /// Gives a mailbox what was read after `begin_fill`, apart from messages that its session must
    /// not get.
    pub fn fill(&self, mailbox: &Arc<Mailbox>, topic: &Topic, hole: &Hole, mut fill: Fill) {
        fill.batches.retain(|batch| !is_excluded(batch, mailbox));
        fill.batches.iter().for_each(|batch| self.meters.count_delivered(batch, 1));
        self.remove_known(topic, &hole.upto, &mut fill.position.receipts);
        if mailbox.fill(topic, hole, fill) {
            self.history.catch_up.add(mailbox);
        }
    }

    /// Pushes the batch to subscribers by name. Returns how many of them get one copy for each
    /// match.
    pub(super) fn push_all_kept(
        &self,
        batch: &Arc<Batch>,
        mailboxes: &[Arc<Mailbox>],
        now: Time,
        delivery: &mut Delivery,
    ) -> u64 {
        let mut each_match = 0;
        // Only mailboxes with a slow line look the rule up.
        let is_value = LazyCell::new(|| self.history.keeps_only_latest(batch.topic()));
        for mailbox in mailboxes.iter().filter(|mailbox| !is_excluded(batch, mailbox)) {
            each_match += u64::from(mailbox.wants_each_match());
            self.record(mailbox.push_kept(batch, &|| *is_value, now), batch, mailbox, delivery);
        }
        each_match
    }
}
