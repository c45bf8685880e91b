//! Drops the repeats of batches, and gives positions their receipts.
//!
//! Invariant: a repeat reaches no subscriber, unless the first batch is lost. It then reaches the
//! subscribers with a position that have no receipt for it.

use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{Time, Topic};

use super::{Registry, TopicEntry};
use crate::Batch;
use crate::history::{Position, Receipts, SecondCopy, Start};
use crate::once::{Durability, KeyUse, SeenKeys};

/// The messages of the outbox have receipts only with `store`, because they all have keys.
fn has_receipt(used: KeyUse, store: bool) -> bool {
    store || !used.key.is_of_outbox()
}

impl Registry {
    /// Whether `keys` was ever called. Until then, markers skip the keys.
    pub fn has_keys(&self) -> bool {
        self.has_keys.load(Ordering::Relaxed)
    }

    /// Take this lock after that of a topic, and without any lock of the history.
    pub fn keys(&self) -> MutexGuard<'_, SeenKeys> {
        self.has_keys.store(true, Ordering::Relaxed);
        let (copy, lacks_keeper) = self.history.acks.copy_and_lacks_keeper();
        let own = self.durability_with(copy);
        let mut keys = self.keys.lock();
        keys.set_durability(self.history.start(), own);
        keys.set_uncopied(lacks_keeper.then(|| self.history.start()));
        keys
    }

    /// What this node reports of its start to its peers. Peers that drain still receive the batches
    /// of a node without a keeper, and must keep the receipts.
    pub fn durability(&self) -> Durability {
        let (copy, lacks_keeper) = self.history.acks.copy_and_lacks_keeper();
        self.durability_with(if lacks_keeper { SecondCopy::Incomplete } else { copy })
    }

    fn durability_with(&self, copy: SecondCopy) -> Durability {
        let copied = match copy {
            SecondCopy::Alone => self.next_number() - 1,
            SecondCopy::Incomplete => 0,
            SecondCopy::Upto(upto) => upto,
        };
        Durability { copied, stored: *self.history.stored.lock() }
    }

    /// `arrive` for a batch with a key.
    pub(super) fn arrive_keyed(&self, batch: &Batch, entry: Option<&TopicEntry>, now: Time) {
        let (Some(used), topic) = (batch.key_use(), batch.topic()) else { return };
        let is_next = batch.start().is_some_and(|start| self.is_next(start, batch, entry, now));
        let store = is_next && self.history.keep(topic).is_some_and(|keep| keep.store);
        let mut keys = self.keys();
        if let Some(durability) = batch.durability() {
            keys.set_durability(used.start, durability);
        }
        let seen = keys.get(topic.namespace(), used.key, used.time_ms);
        // This node's own batch stays the answer to later repeats.
        if seen.is_none_or(|seen| seen.used.start != self.history.start()) {
            keys.insert(topic.namespace(), used);
        }
        let earlier = seen.filter(|seen| {
            seen.used.repeats(&used) && !injected_bugs::is(InjectedBug::KeyStaysAtOrigin)
        });
        if let Some(earlier) = earlier.filter(|_| batch.start().is_some()) {
            keys.add_repeated(topic, [earlier.used, used]);
        }
        if is_next && has_receipt(used, store) {
            self.has_receipts.store(true, Ordering::Relaxed);
            keys.add_receipt(topic, used, store);
        }
        drop(keys);
        if earlier.is_some() {
            batch.set_repeat();
        }
        if is_next && entry.is_some() && earlier.is_none_or(|seen| seen.is_lost) {
            batch.set_position(self.position_of_topic(topic));
        }
    }

    pub(super) fn put_receipts(&self, topic: &Topic, position: &mut Position) {
        if self.has_receipts.load(Ordering::Relaxed) && !injected_bugs::is(InjectedBug::NoReceipts)
        {
            self.keys().put_receipts(topic, position);
        }
    }

    /// Gives the topic's positions receipts for batches that subscribers have or read from the logs
    /// of running nodes, if a kill can still lose them. Returns the topic's receipts.
    pub fn grant_receipts(&self, topic: &Topic, uses: &[KeyUse]) -> Receipts {
        let store = self.history.keep(topic).is_some_and(|keep| keep.store);
        let _stripe = self.stripe(topic).lock();
        let mut position = self.position_of_topic(topic);
        let mut keys = self.keys();
        for used in uses.iter().filter(|used| position.get(used.start) >= Some(used.first)) {
            if has_receipt(*used, store) && keys.is_at_risk(*used, store) {
                self.has_receipts.store(true, Ordering::Relaxed);
                keys.add_receipt(topic, *used, store);
            }
        }
        keys.put_receipts(topic, &mut position);
        position.receipts
    }

    /// Removes the receipts that a mailbox at this position can leave to the node.
    pub(super) fn remove_known(&self, topic: &Topic, position: &Position, receipts: &mut Receipts) {
        receipts.retain(|key, time_ms| {
            let seen = self.keys().get(topic.namespace(), key, time_ms);
            seen.is_none_or(|it| it.is_lost || position.get(it.used.start) < Some(it.used.first))
        });
    }

    /// Notes keys from the logs, as far as the topic's subscribers have or read their batches.
    pub fn learn_keys(&self, topic: &Topic, uses: &[KeyUse], now_ms: u64) {
        if !uses.is_empty() {
            let (position, mut keys) = (self.position(topic), self.keys());
            let arrived = uses.iter().filter(|used| position.get(used.start) >= Some(used.first));
            for used in arrived {
                let seen = keys.learn(topic.namespace(), *used, now_ms);
                if let Some(other) = seen.filter(|other| other.repeats(used)) {
                    keys.add_repeated(topic, [other, *used]);
                }
            }
        }
    }

    /// The start has ended, and no log has its messages after this number. Later subscribers need
    /// their repeats. The current ones fall behind, which moves the receipts into their mailboxes.
    pub fn lose_keys_after(&self, start: Start, copied: u64) {
        let is_lost = |used: &KeyUse| used.start == start && used.first > copied;
        let topics = self.keys().topics_with(is_lost);
        for topic in &topics {
            let stripe = self.stripe(topic).lock();
            self.read_from_logs(start, topic, stripe.get(topic), 0);
            self.keys().remove_receipts(topic, is_lost);
        }
        self.keys().set_ended(start, copied);
    }
}
