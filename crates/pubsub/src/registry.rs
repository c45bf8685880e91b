//! Registry of local subscriptions, which delivers the messages of a topic to all subscribers in
//! one order.
//!
//! A topic belongs to one of many stripes by its hash, and each stripe has a lock. The lock is held
//! while a batch is pushed to send queues, to pattern subscribers and to the topic's own
//! subscribers. A topic with very many subscribers is pushed to in slices, with its stripe unlocked
//! in between. Other publishers to the topic wait for their turn.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock};
use smallvec::SmallVec;
use waxwing_base::counters::Counters;
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{Pattern, Time, Topic};

use super::history::{History, Start};
use super::mailbox::PushOutcome;
use super::once::SeenKeys;
use super::pattern::PatternMap;
use super::subscribers::{PatternSubscribers, Subscribers};
use super::usage::Meters;
use super::{Batch, Mailbox};
use namespace_topics::NamespaceTopics;
use push::{Slices, push_send_queues};

mod kept;
mod marks;
mod matches;
mod namespace_topics;
mod push;
mod queries;
mod repeats;
mod unkept;

pub use kept::KeptPublish;
pub use marks::Periods;
pub use queries::{NamesPage, RegistryCounts};

/// Number of stripes, for `Registry::push_marks`.
pub const STRIPES: usize = 1024;
/// Size of a slice. Topics with at most this many subscribers are pushed to without slices.
const SLICE: usize = 4_096;

/// Receivers of a batch that is published on this node.
#[derive(Debug, Clone, Copy)]
pub struct Targets<'a> {
    /// Whether the subscribers of this node receive the batch.
    pub local: bool,
    /// Send queues of interested peers. The registry pushes to them first, so that links start to
    /// send early.
    pub send_queues: &'a [Arc<Mailbox>],
}

#[derive(Debug, Default)]
struct TopicEntry {
    subscribers: Subscribers,
}

type Stripe = HashMap<Topic, TopicEntry, foldhash::fast::RandomState>;

/// Result of a publish or a delivery.
#[derive(Debug, Default)]
pub struct Delivery {
    /// Copies put into mailboxes of this node: one for each attachment, or one for each match.
    pub mailboxes: u64,
    /// Copies for the web and HTTP fronts that the registry has not counted yet.
    to_web: u32,
    to_http: u32,
    /// Result for each send queue, in the order of `Targets`.
    pub send_queues: SmallVec<PushOutcome, 8>,
    /// The batch, if there are send queues.
    pub sent: Option<Arc<Batch>>,
    /// A mailbox that is over half full and makes progress. Publishers should wait for it.
    pub slow: Option<Arc<Mailbox>>,
}

/// Local subscriptions by topic and pattern.
#[derive(Debug)]
pub struct Registry {
    stripes: Box<[Mutex<Stripe>]>,
    /// For each stripe, the `Periods` that its topics may have.
    periods: Box<[AtomicU16]>,
    /// Its locks are taken after the locks of the stripes.
    namespace_topics: NamespaceTopics,
    patterns: RwLock<PatternMap<PatternSubscribers>>,
    /// Increases with every subscription to a pattern.
    pattern_clock: AtomicU64,
    /// Next number of a message that is published on this node.
    numbers: AtomicU64,
    /// A publish with history holds it from taking its number until it is in the send queues.
    keeping: RwLock<()>,
    topics: AtomicU64,
    subscriptions: AtomicU64,
    /// Topics with more than `SLICE` subscribers.
    large_topics: AtomicU64,
    /// Delivered messages: in total, to subscribers of each match, to the web and to HTTP.
    delivered: Counters<4>,
    dropped: AtomicU64,
    meters: Meters,
    history: History,
    keys: Mutex<SeenKeys>,
    has_keys: AtomicBool,
    has_receipts: AtomicBool,
    event_rules: unkept::EventRules,
}

impl Default for Registry {
    fn default() -> Self {
        Self::new(Start::default())
    }
}

impl Registry {
    /// `start` is what the ids of this node's messages begin with.
    pub fn new(start: Start) -> Self {
        Self {
            stripes: (0..STRIPES).map(|_| Mutex::default()).collect(),
            periods: (0..STRIPES).map(|_| AtomicU16::new(0)).collect(),
            namespace_topics: NamespaceTopics::default(),
            patterns: RwLock::default(),
            pattern_clock: AtomicU64::new(0),
            keeping: RwLock::default(),
            numbers: AtomicU64::new(1),
            topics: AtomicU64::new(0),
            subscriptions: AtomicU64::new(0),
            large_topics: AtomicU64::new(0),
            delivered: Counters::default(),
            dropped: AtomicU64::new(0),
            meters: Meters::default(),
            history: History::new(start),
            keys: Mutex::default(),
            has_keys: AtomicBool::new(false),
            has_receipts: AtomicBool::new(false),
            event_rules: unkept::EventRules::default(),
        }
    }
}

impl Registry {
    pub const fn meters(&self) -> &Meters {
        &self.meters
    }

    fn stripe_of(topic: &Topic) -> usize {
        // The high bits, because the hash table of a stripe uses the low ones.
        (topic.hash64() >> 54) as usize % STRIPES
    }

    fn stripe(&self, topic: &Topic) -> &Mutex<Stripe> {
        &self.stripes[Self::stripe_of(topic)]
    }

    /// Returns false if the mailbox was subscribed already.
    pub fn subscribe(&self, mailbox: &Arc<Mailbox>, topic: &Topic) -> bool {
        let mut stripe = self.stripe(topic).lock();
        mailbox.note_topic();
        let entry = stripe.entry(topic.clone()).or_insert_with(|| {
            self.topics.fetch_add(1, Ordering::Relaxed);
            TopicEntry::default()
        });
        let added = entry.subscribers.add(mailbox);
        if added && entry.subscribers.len() == 1 {
            self.namespace_topics.add(topic);
            self.note_period(topic);
        }
        if added && entry.subscribers.len() == SLICE + 1 {
            self.large_topics.fetch_add(1, Ordering::Relaxed);
        }
        self.subscriptions.fetch_add(u64::from(added), Ordering::Relaxed);
        added
    }

    /// Nothing is pushed after this returns. Returns false if the mailbox was not subscribed.
    pub fn unsubscribe(&self, mailbox: &Mailbox, topic: &Topic) -> bool {
        let mut stripe = self.stripe(topic).lock();
        let Some(entry) = stripe.get_mut(topic) else { return false };
        let removed = entry.subscribers.remove(mailbox.id());
        if removed && self.history.is_on() {
            mailbox.forget_behind(topic);
        }
        self.subscriptions.fetch_sub(u64::from(removed), Ordering::Relaxed);
        if removed && entry.subscribers.len() == SLICE {
            self.large_topics.fetch_sub(1, Ordering::Relaxed);
        }
        if removed && entry.subscribers.is_empty() {
            self.namespace_topics.remove(topic);
        }
        if entry.subscribers.is_empty() && !entry.subscribers.in_slices() {
            self.remove_topic(&mut stripe, topic);
        }
        removed
    }

    /// Whether a push to the topic needs slices. Takes no lock on a node without such topics.
    #[inline]
    pub fn is_large(&self, topic: &Topic) -> bool {
        self.large_topics.load(Ordering::Relaxed) > 0
            && self.stripe(topic).lock().get(topic).is_some_and(TopicEntry::needs_slices)
    }

    /// Removes a topic without subscribers.
    fn remove_topic(&self, stripe: &mut Stripe, topic: &Topic) {
        stripe.remove(topic);
        shrink_map(stripe);
        self.topics.fetch_sub(1, Ordering::Relaxed);
    }

    /// Returns false if the mailbox was subscribed already.
    pub fn subscribe_pattern(&self, mailbox: &Arc<Mailbox>, pattern: &Pattern) -> bool {
        let number = self.pattern_clock.fetch_add(1, Ordering::Relaxed);
        let mut patterns = self.patterns.write();
        if let Some(subscribers) = patterns.get_mut(pattern) {
            return subscribers.add(mailbox, number);
        }
        let mut subscribers = PatternSubscribers::default();
        subscribers.add(mailbox, number);
        patterns.insert(pattern, subscribers);
        true
    }

    /// Returns false if the mailbox was not subscribed.
    pub fn unsubscribe_pattern(&self, mailbox: &Mailbox, pattern: &Pattern) -> bool {
        let mut patterns = self.patterns.write();
        let Some(subscribers) = patterns.get_mut(pattern) else { return false };
        let removed = subscribers.remove(mailbox.id());
        if subscribers.is_empty() {
            patterns.remove(pattern);
        }
        removed
    }

    /// Takes `count` message numbers and pushes a batch to send queues and subscribers. `make`
    /// creates the batch from its first number, and is not called if there are no receivers.
    /// Returns the first number and the result.
    pub async fn publish(
        &self,
        topic: &Topic,
        count: u32,
        now: Time,
        targets: Targets<'_>,
        make: impl FnOnce(u64) -> Batch + Send,
    ) -> (u64, Delivery) {
        let turn = {
            let mut stripe = self.stripe(topic).lock();
            match stripe.get_mut(topic).filter(|entry| entry.needs_slices() && targets.local) {
                None => return self.publish_at_once(topic, &stripe, count, now, targets, make),
                Some(entry) => entry.turn(),
            }
        };
        let number = move || {
            let batch = Arc::new(make(self.numbers.fetch_add(count.into(), Ordering::Relaxed)));
            let mut delivery = Delivery::default();
            push_send_queues(&batch, targets.send_queues, now, &mut delivery);
            (batch, delivery)
        };
        // Boxed, so that the future of a publish to few subscribers is small.
        Box::pin(self.push_in_slices(&turn, topic, now, number)).await
    }

    /// Waits for the topic's turn, calls `make` under the topic's lock, and pushes its batch to the
    /// subscribers. Returns the first number and the result.
    async fn push_in_slices(
        &self,
        turn: &tokio::sync::Mutex<()>,
        topic: &Topic,
        now: Time,
        make: impl FnOnce() -> (Arc<Batch>, Delivery) + Send,
    ) -> (u64, Delivery) {
        let _turn = turn.lock().await;
        let (batch, served, delivery) = {
            let mut stripe = self.stripe(topic).lock();
            let (batch, mut delivery) = make();
            let Some(entry) = stripe.get_mut(topic).filter(|entry| entry.needs_slices()) else {
                self.deliver_at_once(&batch, &stripe, now, &mut delivery);
                return (batch.head().first, delivery);
            };
            self.arrive(&batch, Some(entry), now);
            let served = self.push_patterns(&batch, &entry.subscribers, now, &mut delivery);
            entry.begin(&batch);
            (batch, served, delivery)
        };
        (batch.head().first, Slices::new(self, &batch, served, now, delivery).push_all().await)
    }

    fn publish_at_once(
        &self,
        topic: &Topic,
        stripe: &Stripe,
        count: u32,
        now: Time,
        targets: Targets<'_>,
        make: impl FnOnce(u64) -> Batch,
    ) -> (u64, Delivery) {
        let first = self.numbers.fetch_add(count.into(), Ordering::Relaxed);
        let mut delivery = Delivery::default();
        let local =
            targets.local && (stripe.contains_key(topic) || !self.patterns.read().is_empty());
        if local || !targets.send_queues.is_empty() {
            let batch = Arc::new(make(first));
            push_send_queues(&batch, targets.send_queues, now, &mut delivery);
            if local {
                self.deliver_at_once(&batch, stripe, now, &mut delivery);
            }
        }
        (first, delivery)
    }

    /// Delivers a batch from a peer to the subscribers of this node.
    pub async fn deliver(&self, batch: &Arc<Batch>, now: Time) -> Delivery {
        let turn = match self.try_deliver(batch, now) {
            Ok(delivery) => return delivery,
            Err(turn) => turn,
        };
        let arrived = || (batch.clone(), Delivery::default());
        self.push_in_slices(&turn, batch.topic(), now, arrived).await.1
    }

    /// Like `deliver`, but returns the topic's turn if the caller has to wait for it.
    pub fn try_deliver(
        &self,
        batch: &Arc<Batch>,
        now: Time,
    ) -> Result<Delivery, Arc<tokio::sync::Mutex<()>>> {
        let mut stripe = self.stripe(batch.topic()).lock();
        match stripe.get_mut(batch.topic()).filter(|entry| entry.needs_slices()) {
            Some(entry) => Err(entry.turn()),
            None => {
                let mut delivery = Delivery::default();
                self.deliver_at_once(batch, &stripe, now, &mut delivery);
                Ok(delivery)
            }
        }
    }

    fn deliver_at_once(
        &self,
        batch: &Arc<Batch>,
        stripe: &Stripe,
        now: Time,
        delivery: &mut Delivery,
    ) {
        let entry = stripe.get(batch.topic());
        self.arrive(batch, entry, now);
        let none = Subscribers::default();
        let subscribers = entry.map_or(&none, |entry| &entry.subscribers);
        let served = self.push_patterns(batch, subscribers, now, delivery);
        self.push_others(batch, subscribers.as_slice(), &served, now, delivery);
    }
}

impl TopicEntry {
    fn needs_slices(&self) -> bool {
        self.subscribers.len() > SLICE || self.subscribers.in_slices()
    }

    fn turn(&mut self) -> Arc<tokio::sync::Mutex<()>> {
        self.subscribers.turn()
    }

    /// Starts a push in slices. The caller has the topic's turn.
    fn begin(&mut self, batch: &Arc<Batch>) {
        self.subscribers.begin(batch.position().map(|_| batch.clone()));
    }
}

#[cfg(test)]
mod tests;
