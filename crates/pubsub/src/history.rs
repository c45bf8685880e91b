//! History of topics: this node's log, its copies of other logs, and the positions of its
//! subscribers.
//!
//! The glossary in ARCHITECTURE.md explains *start*, *log*, *copy*, *keeper* and *position*. The
//! message numbers of a start rise over all topics.
//!
//! A subscriber that misses messages of a topic is *behind*. It gets no messages of the topic until
//! it has read the missing ones from the logs. This covers slow subscribers, lost links, ended
//! nodes and clients that return.
//!
//! Lock order: a topic's stripe, then `Registry::keeping`, then one of the locks here, then a
//! mailbox. Only `own` and `copies` are held together, in this order. The number of a message is
//! taken under the lock of `own`, so the log has everything below the counter.
//!
//! A topic without history costs a publish one relaxed load (`is_on`).

pub mod acks;
pub mod budget;
pub mod copies;
pub mod log;
pub mod merge;
pub mod position;
pub mod progress;
mod receipts;
mod rule_log;
pub mod stamp;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard, RwLock};
use tokio::sync::Notify;
use waxwing_base::history_rules::{HistoryRules, Keep};
use waxwing_base::types::Topic;

use super::Mailbox;
use super::once::{KeyUse, OnceKey};
pub use acks::{Acks, SecondCopy};
pub use copies::Copies;
pub use log::{DeletedCount, Deletion, Log, LogLimits};
pub use merge::{Answers, LogPart, Loss, MissedMessages, ReadRange, StartInfo, merge};
pub use position::{Position, Since, Start};
pub use progress::Progress;
pub use receipts::Receipts;
pub use rule_log::RuleLog;
pub use stamp::{ReplacedValues, Stamp, StampClock};

/// The node of all starts that are known from the database. Instances can have equal names.
pub const OTHER_INSTANCE: &str = "waxwing-other-instance";

/// The history of one node. The registry owns it.
#[derive(Debug)]
pub struct History {
    /// Whether any topic has history, here or on another node.
    is_on: AtomicBool,
    start: Start,
    pub stamps: StampClock,
    pub rules: RwLock<RuleLog>,
    pub own: Mutex<Log>,
    pub progress: Mutex<Progress>,
    pub copies: Mutex<Copies>,
    pub acks: Acks,
    /// The store has `own` up to this number. `None` without a store.
    pub stored: Mutex<Option<u64>>,
    pub catch_up: CatchUpQueue,
}

impl History {
    pub fn new(start: Start) -> Self {
        Self {
            is_on: AtomicBool::new(false),
            start,
            stamps: StampClock::default(),
            rules: RwLock::default(),
            own: Mutex::new(Log::new(start)),
            progress: Mutex::default(),
            copies: Mutex::default(),
            acks: Acks::default(),
            stored: Mutex::default(),
            catch_up: CatchUpQueue::default(),
        }
    }

    /// This node's start.
    pub fn start(&self) -> Start {
        self.start
    }

    pub fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    /// Call this when the rules have a topic with history, and when another node mentions one.
    /// History stays on until the process ends.
    pub fn turn_on(&self) {
        if !self.is_on() {
            self.is_on.store(true, Ordering::Relaxed);
        }
    }

    /// What is kept of the topic. `None` if it has no history.
    pub fn keep(&self, topic: &Topic) -> Option<Keep> {
        if !self.is_on() {
            return None;
        }
        self.rules.read().now().of(topic)
    }

    /// Whether each message of the topic makes the earlier ones outdated.
    pub fn keeps_only_latest(&self, topic: &Topic) -> bool {
        self.keep(topic).is_some_and(|keep| keep.latest && keep.messages == 1)
    }

    /// Lets the messages in all logs follow changed rules.
    pub fn apply_rules(&self, former: &Arc<HistoryRules>, rules: &Arc<HistoryRules>) {
        let changed = rules.differences(former);
        self.each_log(|log| log.follow_rules(former, rules, changed.as_deref()));
    }

    /// Whether a topic with messages has begun to keep its latest one since the last call.
    pub fn take_new_latest(&self) -> bool {
        let mut has_any = false;
        self.each_log(|log| has_any |= std::mem::take(&mut log.has_new_latest));
        has_any
    }

    /// Handles one slice of an unfinished pass. Returns false if no log has one.
    pub fn continue_passes(&self) -> bool {
        let mut has_worked = false;
        self.each_log(|log| {
            if !has_worked && log.has_passes() {
                log.continue_passes();
                has_worked = true;
            }
        });
        has_worked
    }

    /// The topic has, or had, a confirmed message with this stamp. Earlier messages are no longer
    /// its latest value.
    pub fn supersede(&self, topic: &Topic, stamp: Stamp) {
        self.stamps.observe(stamp);
        self.each_log(|log| log.supersede(topic, stamp));
    }

    /// The highest stamp that a log knows of the topic, and whether its message has this key.
    pub fn value_has_key(&self, topic: &Topic, key: OnceKey) -> (Stamp, bool) {
        let mut value = (Stamp::default(), false);
        self.each_log(|log| {
            let (stamp, of_value) = log.value_key(topic);
            value = value.max((stamp, of_value == Some(key)));
        });
        value
    }

    /// Applies a deletion that this node has missed to all logs.
    pub fn delete_before(&self, deletion: &Deletion, stamp: Stamp) {
        self.each_log(|log| log.delete_before(deletion, stamp));
    }

    /// The key of the one message that a deletion names, if a log of this node has the message.
    pub fn key_of(&self, deletion: &Deletion) -> Option<KeyUse> {
        let ((start, number), topic, mut key) = (deletion.message?, deletion.topic.as_ref()?, None);
        self.each_log(|log| key = key.or(log.key_of(topic, number).filter(|it| it.start == start)));
        key
    }

    /// Evicts all messages of this node's log, and drops its copies.
    pub fn clear(&self) {
        self.own.lock().clear();
        self.copies.lock().clear();
    }

    /// Visits this node's log and its copies.
    pub fn each_log(&self, mut visit: impl FnMut(&mut Log)) {
        let mut own = self.own.lock();
        visit(&mut own);
        // A publish that waits gets the log before the next slice of a pass.
        MutexGuard::unlock_fair(own);
        self.copies.lock().logs().for_each(visit);
    }
}

/// Mailboxes that fell behind, for the task that reads what they miss.
#[derive(Debug, Default)]
pub struct CatchUpQueue {
    mailboxes: Mutex<Vec<Weak<Mailbox>>>,
    added: Notify,
}

impl CatchUpQueue {
    /// A mailbox is added once, until `Mailbox::take_behind` finds nothing more.
    pub(super) fn add(&self, mailbox: &Arc<Mailbox>) {
        self.mailboxes.lock().push(Arc::downgrade(mailbox));
        self.added.notify_one();
    }

    /// Waits for mailboxes. Only one task may call this.
    pub async fn next(&self) -> Vec<Arc<Mailbox>> {
        loop {
            let waiting = std::mem::take(&mut *self.mailboxes.lock());
            let open: Vec<_> = waiting.iter().filter_map(Weak::upgrade).collect();
            if !open.is_empty() {
                return open;
            }
            self.added.notified().await;
        }
    }
}
