//! This node's copies of other logs.
//!
//! The node of a start names one other node as its keeper, and copies its log there. Each new copy
//! has a higher generation than the ones before. The copy with the highest generation *counts*. All
//! live nodes know this generation before the node confirms messages with the copy. So a node that
//! requests the generations from all others finds the copy that counts.
//!
//! - **A copy that begins again** does not replace a complete one before it counts.
//! - **When a start has ended**, its copies are closed: they take no more items of their
//!   generation. So their nodes can send them to others. If the start's node was only silent, it
//!   begins a new generation.
//! - **A spare copy** is the second one of an ended start. The member with the first copy has sent
//!   it, and sends it to others before it stops. So this node may drop it when room is short.
//! - **An outdated copy** has an earlier generation than the one that counts. It stays until this
//!   node finds a better one (`versions`).
//!
//! Invariant: a copy with a generation has everything that its start confirmed with this generation
//! and with all earlier ones.

mod cursor;
mod known;
mod plan;
mod restored;
mod spare;
#[cfg(test)]
mod tests;
mod versions;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Time;

pub use self::cursor::Cursor;
pub use self::known::End;
pub use self::known::OLD_AFTER;
use self::known::{KnownStart, LogCopy};
pub use self::plan::{Action, CopyPlan, KeeperCall};
use waxwing_base::history_rules::HistoryRules;

use super::OTHER_INSTANCE;
use super::budget::{HeldLog, NamespaceSums};
use super::log::{DeletedCount, Deletion, Downtime, Items, Log, LogLimits, LogReport, NewerTopics};
use super::position::Start;

/// New positions omit a start after the age of their topic and this time.
pub const OMITTED_AFTER: Duration = Duration::from_secs(90);
/// Limit for old copies. They only have messages of topics with `latest`. Above the limit, the
/// empty ones are dropped, and then the oldest ones.
const OLD_MAX: usize = 256;
/// How much later another node may receive a deletion. Until then, it can still send copies with
/// the deleted messages.
const DELETION_DELAY_MAX: Duration = Duration::from_secs(10);
/// Limit for deletions that are remembered for this time.
const DELETIONS_MAX: usize = 256;

#[derive(Debug, Default)]
pub struct Copies {
    starts: BTreeMap<Start, KnownStart>,
    /// The latest end of a start that `starts` no longer has.
    forgotten: Option<End>,
    /// The latest deletions, the oldest first. Copies from other holders may lack them.
    deleted: VecDeque<(Time, Deletion)>,
    limits: Option<LogLimits>,
    /// See `set_downtime`.
    downtime: Option<Downtime>,
    /// Number of copies that have begun so far.
    begun: u64,
    /// For these copies and this node's own log.
    pub(super) sums: NamespaceSums,
}

/// The copy of a start that counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountingCopy {
    pub generation: u64,
    /// The node that has the copy.
    pub keeper: Arc<str>,
    /// The node of the start.
    pub node: Arc<str>,
}

/// The node that sends items for a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sender {
    /// The node of the start.
    Origin,
    /// Another node with a copy, because the start has ended.
    Holder,
}

/// Consecutive items for a copy.
#[derive(Debug, Clone, Default)]
pub struct Part {
    /// They continue the copy behind this number. 0 begins it again.
    pub after: u64,
    pub items: Items,
    /// From the node of the start: the generation of the copy that it makes. From another holder:
    /// the generation of its own copy, which this copy then has too. Only its last part has it.
    pub generation: Option<u64>,
    /// From another holder: when the start ended.
    pub ended_at: Option<Time>,
}

/// Why a node does not take items for its copy. The sender then requests the state of the copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    #[error("the items don't follow the copy")]
    Hole,
    #[error("the copy is closed, or a later one has begun")]
    Closed,
}

/// The end of a start's log, as one node knows it.
#[derive(Debug, Clone, Default)]
pub struct Tail {
    /// The highest generation that this node knows. 0: none.
    pub heard: u64,
    /// Of this node's copy. `None` without one, and for the node's own log.
    pub generation: Option<u64>,
    pub topics: NewerTopics,
    /// The copy is from a store, so it lacks the topics without `store`.
    pub is_restored: bool,
}

/// A copy on this node that counts, or is outdated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldCopy {
    pub start: Start,
    pub node: Arc<str>,
    pub generation: u64,
    /// The start has ended, so this node can send the copy to others.
    pub is_closed: bool,
    pub is_spare: bool,
    /// A later generation counts.
    pub is_outdated: bool,
}

impl Copies {
    /// Up to which number this node has a copy of the start's log.
    pub fn upto(&self, start: Start) -> Option<u64> {
        self.starts.get(&start)?.copy.as_ref().map(LogCopy::upto)
    }

    /// Like `upto`, for the node of the start. It must not continue a restored copy, which lacks
    /// the topics without `store`.
    pub fn upto_for_origin(&self, start: Start) -> Option<u64> {
        let copy = self.starts.get(&start)?.copy.as_ref()?;
        Some(if copy.log.is_restored() { 0 } else { copy.upto() })
    }

    /// Continues a copy, or begins it. Returns up to which number the copy is complete.
    pub fn append(
        &mut self,
        start: Start,
        node: &Arc<str>,
        sender: Sender,
        part: Part,
        rules: &HistoryRules,
    ) -> Result<u64, AppendError> {
        let Part { after, items, generation, ended_at: sent_end } = part;
        if after > 0 && self.upto(start).is_none_or(|upto| upto < after) {
            return Err(AppendError::Hole);
        }
        let ended_at = sent_end.filter(|_| !injected_bugs::is(InjectedBug::EndOfStartForgotten));
        let new = || KnownStart { inherited_end: ended_at, ..KnownStart::new(node) };
        let known = self.starts.entry(start).or_insert_with(new);
        if sender == Sender::Origin && *known.node == *OTHER_INSTANCE {
            known.node = node.clone();
        }
        let copy = known.copy.get_or_insert_with(|| {
            self.begun += 1;
            LogCopy::new(start, self.begun)
        });
        let given = generation.unwrap_or_default();
        match sender {
            Sender::Origin if given > copy.building => {
                copy.building = given;
                (copy.is_closed, copy.first_holder) = (false, None);
            }
            Sender::Origin if given < copy.building || copy.is_closed => {
                return Err(AppendError::Closed);
            }
            Sender::Holder if generation.is_some() && copy.generation >= generation => {
                return Ok(copy.upto());
            }
            Sender::Origin | Sender::Holder => {}
        }
        // The copy of an empty log is still at its beginning.
        let is_replaced = sender == Sender::Origin && copy.log.is_restored();
        if after == 0 && (copy.upto() > 0 || is_replaced) {
            match sender {
                // What was confirmed with this generation must stay.
                Sender::Origin if copy.generation == generation => return Err(AppendError::Closed),
                // All holders have the same log, so the new items continue this copy too. The node
                // of the start may still be sending it.
                Sender::Holder if copy.generation.is_some() || copy.building > 0 => {}
                Sender::Origin | Sender::Holder => copy.begin_again(),
            }
        }
        copy.idle_since = None;
        let is_new_restored = copy.upto() == 0 && !items.coverage.is_complete();
        if let Some(downtime) = self.downtime.filter(|_| is_new_restored) {
            copy.growing().set_downtime(downtime);
        }
        copy.growing().set_limits(self.limits.unwrap_or(LogLimits::NONE));
        copy.growing().extend(items, rules);
        let upto = copy.upto();
        if sender == Sender::Holder && generation.is_some() {
            // The log itself has the deletions from before its end, and later messages.
            let is_missing = |at: &Time| sent_end.is_none_or(|ended| *at >= ended);
            for (_, deletion) in self.deleted.iter().filter(|(at, _)| is_missing(at)) {
                copy.growing().carry_out(deletion);
            }
            copy.count(given);
            known.is_missing &= given < known.heard;
            known.heard = known.heard.max(given);
        }
        Ok(upto)
    }

    /// The copy of this generation counts from here on. Earlier copies of the start are dropped.
    /// Returns false if the copy should be here, but is not.
    #[must_use]
    pub fn set_counting(&mut self, start: Start, counting: &CountingCopy, is_here: bool) -> bool {
        let known = self.starts.entry(start).or_insert_with(|| KnownStart::new(&counting.node));
        let generation = counting.generation;
        if generation < known.heard {
            return true;
        }
        match &mut known.copy {
            Some(copy) if copy.generation == Some(generation) => {}
            Some(copy) if is_here && copy.building == generation => copy.count(generation),
            _ if is_here => return false,
            Some(copy) if copy.generation.is_some() => known.copy = None,
            // An incomplete copy may have a later generation.
            Some(_) | None => {}
        }
        (known.heard, known.inherited_end, known.is_missing) = (generation, None, false);
        true
    }

    /// Deletes messages from copies of starts that have ended. Other copies follow the log of their
    /// start. Returns how many messages each log of a copy loses.
    pub fn delete(&mut self, deletion: &Deletion, now: Time) -> Vec<(Start, DeletedCount)> {
        let has_ended = |(start, _): (Start, u64)| {
            self.starts.get(&start).is_none_or(|known| known.ended.is_some())
        };
        if deletion.message.is_none_or(has_ended) || deletion.key.is_some() {
            self.deleted.push_back((now, deletion.clone()));
        }
        self.forget_deletions(now);
        let mut counts = Vec::new();
        for (start, known) in &mut self.starts {
            if let Some(copy) = known.copy.as_mut().filter(|_| known.ended.is_some()) {
                let of_logs = copy.logs().map(|log| log.carry_out(deletion));
                let of_logs = of_logs.filter(|deleted| deleted.get() > 0 || !deleted.is_final());
                counts.extend(of_logs.map(|deleted| (*start, deleted)));
            }
        }
        counts
    }

    /// Evicts all messages from the copies of ended starts. Returns whether there were any.
    pub fn clear_ended(&mut self) -> bool {
        let ended = self.starts.values_mut().filter(|known| known.ended.is_some());
        let mut had_messages = false;
        for log in ended.filter_map(|known| known.copy.as_mut()).flat_map(LogCopy::logs) {
            had_messages |= !log.is_empty();
            log.clear();
        }
        had_messages
    }

    /// Drops all copies.
    pub(super) fn clear(&mut self) {
        self.starts.values_mut().for_each(|known| known.copy = None);
    }

    /// The logs of all copies.
    pub fn logs(&mut self) -> impl Iterator<Item = &mut Log> {
        self.starts.values_mut().filter_map(|known| known.copy.as_mut()).flat_map(LogCopy::logs)
    }

    fn forget_deletions(&mut self, now: Time) {
        while self.deleted.len() > DELETIONS_MAX
            || self.deleted.front().is_some_and(|(at, _)| now.since(*at) >= DELETION_DELAY_MAX)
        {
            self.deleted.pop_front();
        }
    }

    pub(super) fn held_logs(&mut self) -> impl Iterator<Item = HeldLog<'_>> {
        self.starts.values_mut().flat_map(|KnownStart { name, copy, .. }| {
            let live_number = copy.as_ref().filter(|it| !it.is_closed).map_or(0, |it| it.number);
            let (logs, node) = (copy.iter_mut().flat_map(LogCopy::logs), &*name);
            logs.map(move |log| HeldLog { log, node, live_number })
        })
    }

    /// While this node doubts its downtime, it also doubts that of the restored logs that it
    /// receives, because the clocks of linked nodes agree.
    pub fn set_downtime(&mut self, downtime: Downtime) {
        self.downtime = downtime.is_in_doubt.then_some(downtime);
    }

    pub fn set_limits(&mut self, limits: LogLimits) {
        self.limits = Some(limits);
        self.logs().for_each(|log| log.set_limits(limits));
    }

    /// For a node that reads the end of a start.
    pub fn tail(&self, start: Start, after: u64, most: usize) -> Tail {
        let Some(known) = self.starts.get(&start) else { return Tail::default() };
        let copy = known.copy.as_ref().filter(|copy| copy.generation.is_some());
        Tail {
            heard: known.heard,
            generation: copy.and_then(|copy| copy.generation),
            topics: copy.map(|copy| copy.log.topics_after(after, most)).unwrap_or_default(),
            is_restored: copy.is_some_and(|copy| copy.log.is_restored()),
        }
    }

    /// The complete copies of these starts, each with its generation and `LogPart::is_old`.
    pub fn readable(&self, ended: &BTreeSet<Start>) -> impl Iterator<Item = (&Log, u64, bool)> {
        self.starts.iter().filter(|(start, _)| ended.contains(start)).filter_map(|(_, known)| {
            let copy = known.copy.as_ref()?;
            Some((&copy.log, copy.generation?, known.is_old))
        })
    }

    /// All starts that this node knows, with their nodes and the generations of the copies that
    /// count. 0: none has counted yet.
    pub fn heard(&self) -> impl Iterator<Item = (Start, &Arc<str>, u64)> {
        self.starts.iter().map(|(start, known)| (*start, &known.node, known.heard))
    }

    /// Like `heard`, for one start.
    pub fn generation(&self, start: Start) -> u64 {
        self.starts.get(&start).map_or(0, |known| known.heard)
    }

    /// When this node noticed the end of the start. `None` if it has not ended.
    pub fn end_of(&self, start: Start) -> Option<End> {
        self.starts.get(&start)?.ended
    }

    /// When the start ended, also if that was before this node began. `None` if it has not ended.
    pub fn ended_at(&self, start: Start) -> Option<Time> {
        self.starts.get(&start)?.ended_at()
    }

    /// Whether no live node had a log of the start when this node last searched for one.
    pub fn is_missing(&self, start: Start) -> bool {
        self.starts.get(&start).is_some_and(|known| known.is_missing)
    }

    /// The nodes of starts that ended at this time or later, apart from restored and missing ones.
    pub fn ended_since(&self, time: Time) -> impl Iterator<Item = &Arc<str>> {
        let ended = move |known: &&KnownStart| known.ended_at().is_some_and(|at| at >= time);
        let is_restored =
            |known: &KnownStart| known.counting().is_some_and(|it| it.log.is_restored());
        self.starts
            .values()
            .filter(ended)
            .filter(move |known| !is_restored(known) && !known.is_missing)
            .map(|known| &known.node)
    }

    /// The latest end of a start that this node has forgotten. A client that left earlier may have
    /// missed messages of that start.
    pub fn forgotten(&self) -> Option<End> {
        self.forgotten
    }

    /// Notes which starts have ended, and closes their copies. `take_number` takes a number of this
    /// node's own start.
    pub fn set_ended(
        &mut self,
        ended: &BTreeSet<Start>,
        now: Time,
        mut take_number: impl FnMut() -> u64,
    ) {
        for (start, known) in &mut self.starts {
            if !ended.contains(start) {
                (known.ended, known.is_missing) = (None, false);
                continue;
            }
            known.ended.get_or_insert_with(|| End { number: take_number(), at: now });
            if let Some(copy) = &mut known.copy {
                copy.is_closed = true;
            }
        }
    }

    /// Evicts old messages, and drops copies that no client can need. `age` is the longest time for
    /// which topics keep messages, and `may_return` tells whether a stopped node may bring a
    /// missing log back. Handles a limited number of messages, and returns whether there are more.
    pub fn expire(&mut self, age: Duration, now: Time, may_return: &dyn Fn(&str) -> bool) -> bool {
        self.forget_deletions(now);
        let mut more = false;
        for copy in self.starts.values_mut() {
            more |= copy.expire(age, now);
        }
        let mut forgotten = self.forgotten;
        self.starts.retain(|_, known| {
            let is_past = known.is_past(age, now);
            known.is_missing &= !is_past || may_return(&known.node);
            let is_needed = known.is_missing || !is_past || known.has_needed_copy();
            forgotten = forgotten.max(known.end_to_remember(age, now).filter(|_| !is_needed));
            is_needed
        });
        let old = self.starts.iter().filter(|(_, known)| known.is_old);
        let old = old.map(|(start, known)| {
            (known.has_messages() || known.is_missing, known.ended_at(), *start)
        });
        let mut old: Vec<_> = old.collect();
        old.sort();
        for (.., start) in &old[..old.len().saturating_sub(OLD_MAX)] {
            let known = self.starts.remove(start);
            forgotten = forgotten.max(known.and_then(|known| known.end_to_remember(age, now)));
        }
        self.forgotten = forgotten;
        more
    }

    pub fn held(&self) -> impl Iterator<Item = HeldCopy> {
        self.starts.iter().filter_map(|(start, known)| {
            let (copy, node) = (known.copy.as_ref()?, known.node.clone());
            let (is_closed, is_spare) = (copy.is_closed, copy.first_holder.is_some());
            let (start, generation) = (*start, copy.generation?);
            let is_outdated = generation < known.heard;
            Some(HeldCopy { start, node, generation, is_closed, is_spare, is_outdated })
        })
    }

    /// The log of a `held` copy, to send it to another node. The number rises when this node
    /// deletes messages from it. The other node then has to begin again.
    pub fn log(&self, start: Start) -> Option<(&Log, u64)> {
        let copy = self.starts.get(&start)?.copy.as_ref().filter(|it| it.generation.is_some())?;
        Some((&copy.log, copy.log.deleted_alone))
    }

    /// The last number and the generation of this node's copy, if that copy counts.
    pub fn counting_end(&self, start: Start) -> Option<(u64, u64)> {
        let known = self.starts.get(&start)?;
        Some((known.counting()?.log.upto(), known.heard))
    }

    /// Number of copies, and the sum of their reports.
    pub fn report(&self) -> (u64, LogReport) {
        let copies = self.starts.values().filter_map(|known| known.copy.as_ref());
        let logs = copies.clone().flat_map(LogCopy::reports);
        let sum = logs.fold(LogReport::default(), |sum, log| LogReport {
            topics: sum.topics + log.topics,
            messages: sum.messages + log.messages,
            bytes: sum.bytes + log.bytes,
            memory: sum.memory + log.memory,
            oldest: [sum.oldest, log.oldest].into_iter().flatten().min(),
        });
        (copies.count() as u64, sum)
    }
}
