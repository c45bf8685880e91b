//! One start as this node knows it, with this node's copy of the log.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::{NodeName, Replica, Time};

use super::OMITTED_AFTER;
use crate::history::log::{Log, LogReport};
use crate::history::position::Start;

/// A copy that has never counted is dropped after this time without a new part.
const IDLE_MAX: Duration = Duration::from_secs(60);
/// A copy is old after the longest age and this time. Nodes notice the end of a start at different
/// times, so this is shorter than `OMITTED_AFTER`.
pub const OLD_AFTER: Duration = Duration::from_secs(30);
/// Positions of clients may have a start for this many ages after its end.
const AGES_NEEDED: u32 = 3;

#[derive(Debug)]
pub(super) struct KnownStart {
    pub(super) node: Arc<str>,
    /// Like `node`, also for the start of another instance.
    pub(super) name: Arc<str>,
    /// The highest generation that this node knows. 0: none.
    pub(super) heard: u64,
    pub(super) ended: Option<End>,
    /// When the start ended, if this node has learned of it only afterwards.
    pub(super) inherited_end: Option<Time>,
    /// New positions omit the start.
    pub(super) is_old: bool,
    /// See `Copies::is_missing`.
    pub(super) is_missing: bool,
    pub(super) copy: Option<LogCopy>,
}

/// When this node noticed the end of a start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct End {
    /// The number that this node's own start took then. Positions from before and after the end
    /// differ in it.
    pub number: u64,
    pub at: Time,
}

#[derive(Debug)]
pub(super) struct LogCopy {
    pub(super) log: Log,
    /// `None` until the copy counts.
    pub(super) generation: Option<u64>,
    /// A copy that began again. It replaces `log` once it counts.
    renewed: Option<Log>,
    /// The generation for which the node of the start sends items.
    pub(super) building: u64,
    /// The start has ended, so the copy takes no more items of this generation.
    pub(super) is_closed: bool,
    /// Since when no part has arrived.
    pub(super) idle_since: Option<Time>,
    /// Higher for a copy that began later.
    pub(super) number: u64,
    /// For a spare copy, the member with the first one.
    pub(super) first_holder: Option<Replica>,
    /// The members that may have a spare copy of this one.
    pub(super) spare_holders: BTreeSet<NodeName>,
}

impl KnownStart {
    pub(super) fn new(node: &Arc<str>) -> Self {
        let (ended, inherited_end, copy) = (None, None, None);
        let ([node, name], is_old, is_missing) = ([node; 2].map(Arc::clone), false, false);
        Self { node, name, heard: 0, ended, inherited_end, is_old, is_missing, copy }
    }

    /// When the start ended. `None` if it has not ended.
    pub(super) fn ended_at(&self) -> Option<Time> {
        self.ended.map(|noticed| self.inherited_end.unwrap_or(noticed.at))
    }

    /// What `Copies::forgotten` must cover if this node forgets the start. A node that has just
    /// learned of an old start leaves it out. Otherwise clients that left a moment ago would count
    /// as having missed its messages.
    pub(super) fn end_to_remember(&self, age: Duration, now: Time) -> Option<End> {
        self.ended.filter(|noticed| now.since(noticed.at) >= age)
    }

    pub(super) fn has_messages(&self) -> bool {
        self.copy.as_ref().is_some_and(|copy| !copy.log.is_empty())
    }

    /// The copy, if it is the one that counts.
    pub(super) fn counting(&self) -> Option<&LogCopy> {
        self.copy.as_ref().filter(|copy| copy.generation == Some(self.heard))
    }

    /// No copy has a higher generation than `heard`, and a missing start has none that counts.
    pub(super) fn is_consistent(&self) -> bool {
        let generation = self.copy.as_ref().and_then(|copy| copy.generation);
        generation <= Some(self.heard) && !(self.is_missing && self.counting().is_some())
    }

    /// Evicts old messages. Returns whether there are more.
    pub(super) fn expire(&mut self, age: Duration, now: Time) -> bool {
        self.is_old = self.ended_at().is_some_and(|at| now.since(at) >= age + OLD_AFTER);
        debug_assert!(self.is_consistent(), "{self:?}");
        let Some(copy) = &mut self.copy else { return false };
        let idle_since = *copy.idle_since.get_or_insert(now);
        if copy.generation.is_none() && now.since(idle_since) >= IDLE_MAX {
            self.copy = None;
            return false;
        }
        let more = copy.log.expire(now);
        copy.renewed.as_mut().is_some_and(|log| log.expire(now)) || more
    }

    /// Whether no position needs the start any more.
    pub(super) fn is_past(&self, age: Duration, now: Time) -> bool {
        self.ended_at().is_some_and(|at| now.since(at) >= age * AGES_NEEDED + OMITTED_AFTER)
    }

    /// Whether the copy has something that outlasts the positions, such as a latest value.
    pub(super) fn has_needed_copy(&self) -> bool {
        self.copy.as_ref().is_some_and(|copy| copy.log.is_needed())
    }
}

impl LogCopy {
    pub(super) fn new(start: Start, number: u64) -> Self {
        Self {
            log: Log::new(start),
            generation: None,
            renewed: None,
            building: 0,
            is_closed: false,
            idle_since: None,
            number,
            first_holder: None,
            spare_holders: BTreeSet::new(),
        }
    }

    pub(super) fn logs(&mut self) -> impl Iterator<Item = &mut Log> {
        [&mut self.log].into_iter().chain(&mut self.renewed)
    }

    /// The log that takes new items.
    pub(super) fn growing(&mut self) -> &mut Log {
        self.renewed.as_mut().unwrap_or(&mut self.log)
    }

    pub(super) fn upto(&self) -> u64 {
        self.renewed.as_ref().unwrap_or(&self.log).upto()
    }

    pub(super) fn reports(&self) -> impl Iterator<Item = LogReport> {
        [&self.log].into_iter().chain(&self.renewed).map(Log::report)
    }

    /// A complete copy stays until the new one counts.
    pub(super) fn begin_again(&mut self) {
        let log = Log::new(self.log.start());
        if self.generation.is_some() {
            self.renewed = Some(log);
        } else {
            self.log = log;
        }
    }

    /// The copy is complete.
    pub(super) fn count(&mut self, generation: u64) {
        if let Some(log) = self.renewed.take() {
            self.log = log;
        }
        self.generation = Some(generation);
    }
}
