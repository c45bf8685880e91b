//! Values of history for the status and the metrics.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use waxwing_base::types::{NodeName, Topic};
use waxwing_pubsub::history::{Loss, SecondCopy};

use crate::HistoryService;

/// Counts clients that have missed messages, by the result.
#[derive(Debug, Default)]
pub(super) struct Outcomes {
    recovered: AtomicU64,
    not_recovered: [AtomicU64; Loss::ALL.len()],
    caught_up: AtomicU64,
}

impl Outcomes {
    /// A client has returned to a topic.
    pub(super) fn returned(&self, recovered: Result<(), Loss>) {
        let counter = match recovered {
            Ok(()) => &self.recovered,
            Err(loss) => &self.not_recovered[loss as usize],
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// A connected subscriber has read what it had missed.
    pub(super) fn caught_up(&self) {
        self.caught_up.fetch_add(1, Ordering::Relaxed);
    }
}

/// Current values of this node, and counters since its start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HistoryReport {
    /// Whether any topic has history.
    pub is_on: bool,
    /// In this node's own log.
    pub topics: u64,
    pub messages: u64,
    pub bytes: u64,
    pub oldest: Duration,
    /// The node that has a copy of the log. `None` without one.
    pub keeper: Option<NodeName>,
    /// Whether other nodes also have everything that this node has confirmed, and its copies of
    /// starts that have ended. False on a lone node.
    pub is_copied: bool,
    /// Copies of other nodes' logs.
    pub copies: u64,
    pub copied_bytes: u64,
    /// Of the namespace that has the most, in all logs.
    pub namespace_bytes: u64,
    /// What the log and the copies take with their indexes, and what the node's memory allows.
    pub memory: u64,
    pub memory_limit: Option<u64>,
    /// Returns of clients to topics, with everything that they had missed.
    pub recovered: u64,
    /// The others, by reason.
    pub not_recovered: [u64; Loss::ALL.len()],
    /// Times that a connected subscriber read what it had missed.
    pub caught_up: u64,
    /// Whether a rule has `store`.
    pub has_stored_topics: bool,
    /// Why topics with `store` are not stored.
    pub store_error: Option<String>,
    /// Whether this node keeps stored messages for which it has no rules.
    pub lacks_rules: bool,
    /// Why this node could not restore all logs.
    pub store_damage: Option<String>,
    /// Whether keys of publishes are forgotten early.
    pub has_too_many_keys: bool,
}

impl HistoryService {
    /// The oldest topics with messages in this node's own log.
    pub fn kept_topics(&self, most: usize) -> Vec<Topic> {
        self.registry.history().own.lock().first_topics(most)
    }

    pub fn report(&self) -> HistoryReport {
        let history = self.registry.history();
        let has_too_many_keys = self.registry.has_keys() && self.registry.keys().is_full();
        if !history.is_on() {
            return HistoryReport { has_too_many_keys, ..HistoryReport::default() };
        }
        let own = history.own.lock().report();
        let (copies, copied) = history.copies.lock().report();
        let is_copied = matches!(history.acks.get(), SecondCopy::Upto(_));
        let count = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        HistoryReport {
            is_on: true,
            has_stored_topics: !self.storing.topics().is_empty(),
            store_error: self.storing.error(),
            lacks_rules: self.storing.spared_topics(self.clock.now()).is_some(),
            store_damage: self.storing.damage(),
            has_too_many_keys,
            topics: own.topics,
            messages: own.messages,
            bytes: own.bytes,
            oldest: own.oldest.map_or(Duration::ZERO, |oldest| self.clock.now() - oldest),
            keeper: self.copier.keeper.lock().clone(),
            is_copied: is_copied && self.copies_are_elsewhere(),
            copies,
            copied_bytes: copied.bytes,
            namespace_bytes: self.with_budget(|mut budget| budget.fullest_namespace()),
            memory: own.memory + copied.memory,
            memory_limit: Some(self.log_limits().memory).filter(|it| *it < u64::MAX),
            recovered: count(&self.outcomes.recovered),
            not_recovered: self.outcomes.not_recovered.each_ref().map(count),
            caught_up: count(&self.outcomes.caught_up),
        }
    }
}
