//! The messages of one topic in a log.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use waxwing_base::history_rules::Keep;
use waxwing_base::types::{Time, Topic};

use super::sizes::{Rank, Size, SizeEntry};
use super::{Content, Item};
use crate::Batch;
use crate::history::stamp::Stamp;

/// Up to where messages of a topic may be missing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Floor {
    pub(super) number: u64,
    /// When the message with this number was published, at the latest.
    pub(super) at: Time,
}

#[derive(Debug, Clone)]
pub(super) struct LoggedBatch {
    /// Number of the last message.
    pub(super) last: u64,
    pub(super) batch: Arc<Batch>,
    pub(super) at: Time,
    pub(super) user: Option<Arc<str>>,
}

/// Invariant: between the floor and the last batch, no message is missing, apart from deleted ones.
#[derive(Debug)]
pub(super) struct TopicLog {
    /// In the order of their numbers. Empty only during a change.
    pub(super) batches: VecDeque<LoggedBatch>,
    pub(super) floor: Floor,
    pub(super) keep: Keep,
    /// See `TopicItems::highest`.
    pub(super) highest: Stamp,
    pub(super) size: Size,
    pub(super) listed: SizeEntry,
    /// When to look for old messages.
    pub(super) due: Time,
    pub(super) has_keys: bool,
}

impl LoggedBatch {
    pub(super) fn new(batch: Arc<Batch>, at: Time, user: Option<Arc<str>>) -> Self {
        Self { last: batch.last(), batch, at, user }
    }

    fn size(&self) -> Size {
        Size { messages: self.batch.count().into(), bytes: self.batch.cost() as u64 }
    }
}

impl TopicLog {
    /// `id` differs between all topics of a log.
    pub(super) fn new(id: u64, floor: Floor, keep: Keep, highest: Stamp) -> Self {
        let (batches, size, listed) =
            (VecDeque::with_capacity(1), Size::default(), SizeEntry::new(id));
        Self {
            batches,
            floor,
            keep,
            highest,
            size,
            listed,
            due: Time::from_micros(u64::MAX),
            has_keys: false,
        }
    }

    /// Number of the last message. The floor if there is none.
    pub(super) fn last(&self) -> u64 {
        self.batches.back().map_or(self.floor.number, |logged| logged.last)
    }

    pub(super) fn push(&mut self, logged: LoggedBatch) {
        self.add(&logged);
        self.has_keys |= logged.batch.once().is_some();
        self.highest = self.highest.max(logged.batch.stamp());
        self.batches.push_back(logged);
    }

    /// Whether keys outlast their messages. All nodes receive the keys of latest values.
    pub(super) const fn keeps_keys(&self) -> bool {
        self.has_keys && !self.keep.latest
    }

    /// Whether the topic has `latest`, and its value is a later message than those here.
    pub(super) fn is_superseded(&self) -> bool {
        let is_earlier = |newest: &LoggedBatch| newest.batch.precedes(self.highest);
        self.keep.latest && self.batches.back().is_some_and(is_earlier)
    }

    pub(super) fn rank(&self) -> Rank {
        match self.batches.len() {
            _ if !self.keep.latest => Rank::Messages,
            _ if self.is_superseded() => Rank::Superseded,
            1 => Rank::Value,
            _ => Rank::Messages,
        }
    }

    /// `highest`, for a topic with `latest`.
    pub(super) fn latest_stamp(&self) -> Option<Stamp> {
        self.keep.latest.then_some(self.highest)
    }

    /// Evicts the oldest batch.
    pub(super) fn pop(&mut self) -> Option<LoggedBatch> {
        let oldest = self.batches.pop_front()?;
        self.subtract(&oldest);
        self.floor = Floor { number: oldest.last, at: oldest.at };
        Some(oldest)
    }

    pub(super) fn add(&mut self, logged: &LoggedBatch) {
        self.size = self.size + logged.size();
    }

    pub(super) fn subtract(&mut self, logged: &LoggedBatch) {
        let Size { messages, bytes } = logged.size();
        self.size =
            Size { messages: self.size.messages - messages, bytes: self.size.bytes - bytes };
    }

    /// Whether the topic has more than its rule keeps, together with the `later` messages of other
    /// logs. Only complete batches are evicted, and never the newest one, so the topic can have
    /// slightly more.
    #[inline]
    pub(super) fn has_too_much(&self, later: Size) -> bool {
        let (all, Some(oldest)) = (self.size + later, self.batches.front()) else { return false };
        let others = all.messages - oldest.size().messages;
        others > 0 && (others >= u64::from(self.keep.messages) || all.bytes > self.keep.bytes)
    }

    /// When the oldest batch is too old.
    pub(super) fn ends(&self) -> Option<Time> {
        self.batches.front().map(|oldest| oldest.at + self.keep.age)
    }

    /// Moves the topic forward in `due` if its oldest batch is too old before its turn.
    pub(super) fn schedule(&mut self, topic: &Topic, due: &mut BTreeMap<(Time, u64), Topic>) {
        if let Some(ends) = self.ends().filter(|ends| *ends < self.due) {
            due.remove(&(self.due, self.listed.id));
            self.due = ends;
            due.insert((ends, self.listed.id), topic.clone());
        }
    }

    /// Index of the first batch with a higher number.
    pub(super) fn index_after(&self, number: u64) -> usize {
        self.batches.partition_point(|logged| logged.last <= number)
    }

    /// The number before the first message that was published at this time or later.
    pub(super) fn before_time(&self, time: Time) -> u64 {
        let at = self.batches.partition_point(|logged| logged.at < time);
        self.batches
            .get(at)
            .map_or(self.last(), |logged| logged.batch.head().first.saturating_sub(1))
    }

    /// Number of the last batch up to this stamp. 0 if there is none.
    pub(super) fn last_upto(&self, stamp: Option<Stamp>) -> u64 {
        let end =
            stamp.map_or(0, |stamp| self.batches.partition_point(|it| it.batch.stamp() <= stamp));
        end.checked_sub(1).map_or(0, |at| self.batches[at].last)
    }

    /// The number before the newest messages.
    pub(super) fn before_newest(&self, mut messages: u64) -> u64 {
        if messages >= self.size.messages {
            return 0;
        }
        for logged in self.batches.iter().rev() {
            let count = u64::from(logged.batch.count());
            if messages <= count {
                return logged.last - messages;
            }
            messages -= count;
        }
        0
    }

    /// When the batch that ends with this number was published.
    pub(super) fn published(&self, last: u64) -> Option<Time> {
        self.index_of(last).map(|at| self.batches[at].at)
    }

    /// The item that ends with this number.
    pub(super) fn item(&self, last: u64) -> Option<Item> {
        let index = self.index_of(last)?;
        let before = match index {
            0 => self.floor.number,
            _ => self.batches[index - 1].last,
        };
        let LoggedBatch { batch, at, user, .. } = &self.batches[index];
        // Encoded forms would stay in the log, so each copy gets a batch of its own.
        let content = Content::Batch(Arc::new(batch.without_forms()));
        let highest = self.latest_stamp().filter(|_| last == self.last()).unwrap_or_default();
        Some(Item { last, before, at: *at, user: user.clone(), highest, keys: Vec::new(), content })
    }

    fn index_of(&self, last: u64) -> Option<usize> {
        self.batches.binary_search_by_key(&last, |logged| logged.last).ok()
    }
}
