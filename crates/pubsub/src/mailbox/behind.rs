//! Topics with history of which a mailbox misses messages.
//!
//! A mailbox is *behind* on such a topic if it has no room for a message, or if messages were lost
//! on their way to this node. It then gets no messages of the topic, and no gap either. Later it
//! *catches up*:
//!
//! 1. `begin_fill` returns what is missing. The registry calls it under the topic's lock, so it
//!    knows which messages arrive from here on. These wait.
//! 2. The missing messages are read from the logs.
//! 3. `fill` appends them, and those that waited.
//!
//! If the later messages find no room, or if more are missing than fit, the mailbox is behind again
//! from where it is.
//!
//! The mailbox of a client that returns is behind from the beginning, and catches up from the
//! client's position.
//!
//! After a read, the client's position can differ from that of the node (`difference`). If a node
//! falls silent, some of its last messages may have reached only the client's former node, or only
//! this one.
//!
//! Invariant: a mailbox gets each message of the topic once, in the order of its start, in spite of
//! all events between the steps. Messages that fill a hole may come after later ones of other
//! topics.

mod difference;

use std::collections::HashMap;
use std::sync::Arc;
use std::task::Waker;

use foldhash::fast::RandomState;
use parking_lot::MutexGuard;
use waxwing_base::types::{Time, Topic};

use self::difference::Difference;
use super::queue::QueueState;
use super::{Mailbox, MailboxEntry, PushOutcome, wake, wake_writer};
use crate::history::merge::follow;
use crate::history::{Position, Receipts, ReplacedValues};
use crate::once::KeyUse;
use crate::{Batch, Gap, GapReason};

/// The topics that a mailbox is behind on.
#[derive(Debug, Default)]
pub(super) struct Behind {
    topics: HashMap<Topic, Missing, RandomState>,
    /// The topics in which the client's position differs from that of this node.
    differences: HashMap<Topic, Difference, RandomState>,
    /// For topics with `latest`, the messages that a fill leaves out.
    replaced: HashMap<Topic, ReplacedValues, RandomState>,
    /// The number of the last hole in which each topic has received messages.
    served: HashMap<Topic, u64, RandomState>,
    /// Whether a task knows of the mailbox and will read for it.
    is_listed: bool,
    /// Number of calls of `begin_join` and `begin_fill`.
    begun: u64,
    /// `begun` at the last call of `note_return`.
    outdated: u64,
}

#[derive(Debug)]
enum Missing {
    /// The client has everything up to this position, and gets nothing for now.
    /// If the logs lack messages, the gap has this reason.
    Since(Position, GapReason),
    /// A client that returns, until its subscription is confirmed.
    Joining {
        /// Identifies the join.
        number: u64,
        /// What the client has.
        has: Position,
    },
    /// Missing messages are being read.
    Filling {
        hole: Hole,
        /// Later messages. `None` if they found no room.
        later: Option<Vec<Arc<Batch>>>,
    },
}

/// Messages of a topic that a mailbox misses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hole {
    /// The client has everything up to this position. `None` for a client that returns.
    pub after: Option<Position>,
    /// Everything behind this position arrives by itself.
    pub upto: Position,
    /// For a gap if the logs lack messages.
    pub reason: GapReason,
    number: u64,
}

/// What was read for a hole.
#[derive(Debug, Clone, Default)]
pub struct Fill {
    pub batches: Vec<Arc<Batch>>,
    /// The position after these messages, if more are missing. `None` if they fill the hole.
    pub reached: Option<Position>,
    /// For messages that no node has any more.
    pub gap: Option<Gap>,
    /// The client's position at the end of the hole. The positions of later messages follow it.
    pub position: Position,
    /// See `MissedMessages::beyond`.
    pub beyond: Position,
    /// See `MissedMessages::replaced`.
    pub replaced: Option<ReplacedValues>,
    /// See `MissedMessages::keys`.
    pub keys: Arc<[KeyUse]>,
}

impl Mailbox {
    /// Like `push`, for a topic that can have history and that the mailbox subscribes to by name.
    /// `is_value` returns whether the topic keeps only its latest message. It runs under the lock.
    pub(crate) fn push_kept(
        &self,
        batch: &Arc<Batch>,
        is_value: &dyn Fn() -> bool,
        now: Time,
    ) -> PushOutcome {
        if self.wants_each_match() {
            return self.push(batch, now);
        }
        if batch.start().is_some() && batch.position().is_none() {
            return PushOutcome::Behind { is_new: false };
        }
        let mut state = self.state.lock();
        let pushed = state.push_kept(batch, is_value, now);
        if matches!(pushed, PushOutcome::Behind { .. }) {
            wake_after_change(state);
        } else {
            wake_writer(state);
        }
        pushed
    }

    /// Like `push_kept`, for events that the topic's rule does not keep. They are lost without a
    /// gap if they find no room, or if the mailbox has yet to read earlier messages.
    pub(crate) fn push_unkept(&self, batch: &Arc<Batch>, now: Time) -> PushOutcome {
        let mut state = self.state.lock();
        let pushed = state.push_unkept(batch, now);
        wake_writer(state);
        pushed
    }

    /// A client returns to the topic with this position, which may be empty. The mailbox gets
    /// nothing of the topic before `begin_fill` with the returned number. Call this before the
    /// subscription begins.
    pub fn begin_join(&self, topic: &Topic, has: Position) -> u64 {
        let mut state = self.state.lock();
        if state.is_closed() {
            return 0;
        }
        let behind = state.behind.get_or_insert_default();
        behind.begun += 1;
        let number = behind.begun;
        behind.replaced.remove(topic);
        behind.topics.insert(topic.clone(), Missing::Joining { number, has });
        number
    }

    /// Messages after this position may be missing. Returns true if no task reads for the mailbox
    /// yet.
    pub(crate) fn fall_behind(&self, topic: &Topic, position: Position) -> bool {
        let mut state = self.state.lock();
        let is_new = !state.is_closed() && state.fall_behind(topic, position, GapReason::Link);
        wake_after_change(state);
        is_new
    }

    /// A log may have returned. Returns the topics in which the client's position has a ceiling.
    /// Reads that have begun are repeated if they end with one.
    pub(crate) fn note_return(&self) -> Vec<Topic> {
        let mut state = self.state.lock();
        state.behind.iter_mut().for_each(|behind| behind.outdated = behind.begun);
        let all = state.behind.iter().flat_map(|behind| &behind.differences);
        let mut topics = Vec::from_iter(all.filter(|it| it.1.has_ceiling()).map(|it| it.0.clone()));
        // A simulation must repeat exactly.
        topics.sort_unstable_by_key(Topic::hash64);
        topics
    }

    /// The topics that this mailbox is behind on, apart from joins and those that are being read.
    /// The topic that has waited longest is first. If there are none, the mailbox is listed again
    /// when it next falls behind.
    pub fn take_behind(&self) -> Vec<Topic> {
        let mut state = self.state.lock();
        let Some(behind) = &mut state.behind else { return Vec::new() };
        let waiting = behind.topics.iter().filter(|(_, one)| matches!(one, Missing::Since(..)));
        let mut topics: Vec<Topic> = waiting.map(|(topic, _)| topic.clone()).collect();
        // The order of the map differs between runs, and a simulation must repeat exactly.
        topics.sort_by_cached_key(|topic| (behind.served.get(topic).copied(), topic.hash64()));
        behind.is_listed = !topics.is_empty();
        if behind.topics.is_empty() {
            // Frees the memory.
            (behind.topics, behind.served) = Default::default();
        }
        topics
    }

    /// From here on, messages of the topic wait for `fill`. `upto` is what the mailbox would have
    /// if nothing were missing. `join` is the result of `begin_join`, and `None` for a subscriber
    /// that fell behind. Returns `None` if nothing is missing, if a task is reading it, or if the
    /// client has unsubscribed since.
    pub(crate) fn begin_fill(
        &self,
        topic: &Topic,
        mut upto: Position,
        join: Option<u64>,
    ) -> Option<Hole> {
        let mut state = self.state.lock();
        let Behind { topics, differences, begun, .. } = &mut **state.behind.as_mut()?;
        let missing = topics.get_mut(topic)?;
        let (has, reason) = match missing {
            Missing::Since(has, reason) if join.is_none() => (std::mem::take(has), *reason),
            Missing::Joining { number, has } if join == Some(*number) => {
                (std::mem::take(has), GapReason::Link)
            }
            Missing::Since(..) | Missing::Joining { .. } | Missing::Filling { .. } => return None,
        };
        let beyond = has.beyond(&upto);
        upto.raise(&beyond);
        if beyond.is_empty() {
            differences.remove(topic);
        } else {
            differences.insert(topic.clone(), Difference::new(beyond));
        }
        *begun += 1;
        let hole = Hole { after: join.is_none().then_some(has), upto, reason, number: *begun };
        *missing = Missing::Filling { hole: hole.clone(), later: Some(Vec::new()) };
        Some(hole)
    }

    /// Appends what was read for the hole, and the messages that waited for it. Returns true if the
    /// mailbox is behind again and no task reads for it yet. Does nothing if the subscription has
    /// ended.
    pub fn fill(&self, topic: &Topic, hole: &Hole, fill: Fill) -> bool {
        let mut state = self.state.lock();
        let is_new = !state.is_closed() && state.fill(topic, hole, fill);
        wake_after_change(state);
        is_new
    }

    /// The subscription to the topic has ended.
    pub(crate) fn forget_behind(&self, topic: &Topic) {
        let mut state = self.state.lock();
        let missing = state.behind.as_mut().and_then(|behind| {
            behind.differences.remove(topic);
            behind.replaced.remove(topic);
            behind.served.remove(topic);
            behind.topics.remove(topic)
        });
        state.forget_values(topic);
        if let Some(Missing::Filling { later, .. }) = missing {
            state.bytes -= cost_of(later.as_deref());
        }
        wake_after_change(state);
    }
}

/// Wakes the writer if there is an entry for it, and the tasks that wait for room. Later messages
/// that leave the mailbox make room, although the writer has not taken them.
pub(super) fn wake_after_change(mut state: MutexGuard<'_, QueueState>) {
    let (waker, waiters) = (state.waker(), state.ready_waiters());
    drop(state);
    wake(waker);
    waiters.into_iter().for_each(Waker::wake);
}

impl Fill {
    fn is_repeated_by(&self, batch: &Batch) -> bool {
        batch.key_use().is_some_and(|used| self.keys.iter().any(|other| other.repeats(&used)))
    }

    /// Drops a value from beyond the hole if the read has missed an earlier message. The value
    /// or its repeat then arrives by itself.
    fn let_earlier_values_pass(&mut self, later: &[Arc<Batch>]) {
        let is_unseen =
            |it: &Batch| it.start().is_some_and(|at| self.beyond.get(at) < Some(it.last()));
        if let [value] = &self.batches[..]
            && value.start().is_some()
            && !is_unseen(value)
            && later
                .iter()
                .any(|it| is_unseen(it) && it.precedes(value.stamp()) && !self.is_repeated_by(it))
        {
            let dropped = value.key_use();
            self.keys = self.keys.iter().copied().filter(|it| Some(*it) != dropped).collect();
            self.beyond = value.excluded_from(std::mem::take(&mut self.beyond));
            self.position = value.position_before();
            self.batches.clear();
        }
    }
}

impl Behind {
    fn holds_back(&self, batch: &Batch) -> bool {
        self.differences.get(batch.topic()).is_some_and(|it| it.holds_back(batch))
    }

    /// The part of a batch or mark that is new to the client.
    fn new_part(&mut self, batch: &Arc<Batch>) -> Option<Arc<Batch>> {
        let topic = batch.topic();
        let Some(difference) = self.differences.get_mut(topic) else { return Some(batch.clone()) };
        let part = difference.new_part(batch);
        if difference.is_empty() {
            self.differences.remove(topic);
        }
        part
    }
}

impl QueueState {
    fn push_kept(
        &mut self,
        batch: &Arc<Batch>,
        is_value: &dyn Fn() -> bool,
        now: Time,
    ) -> PushOutcome {
        if self.is_closed() {
            return PushOutcome::Closed;
        }
        if batch.start().is_none() {
            return self.push_without_log(batch, now);
        }
        match self.behind.as_mut().filter(|behind| !behind.differences.is_empty()) {
            None => self.push_logged(batch, is_value, now),
            Some(behind) if behind.holds_back(batch) => {
                let is_new =
                    self.fall_behind(batch.topic(), batch.position_before(), GapReason::Link);
                PushOutcome::Behind { is_new }
            }
            Some(behind) => match behind.new_part(batch) {
                Some(part) => self.push_logged(&part, is_value, now),
                None => PushOutcome::Behind { is_new: false },
            },
        }
    }

    fn push_logged(
        &mut self,
        batch: &Arc<Batch>,
        is_value: &dyn Fn() -> bool,
        now: Time,
    ) -> PushOutcome {
        let (cost, skipped) = (batch.cost(), PushOutcome::Behind { is_new: false });
        let has_room = self.pinned() + cost <= self.current_limit();
        // A later mark replaces one that is left out.
        let (is_mark, is_crowded) = (batch.count() == 0, self.pinned() > self.half());
        let missing = self.behind.as_mut().and_then(|behind| behind.topics.get_mut(batch.topic()));
        if is_mark && (is_crowded || missing.is_some()) {
            return skipped;
        }
        if let Some(missing) = missing {
            let Missing::Filling { later, .. } = missing else { return skipped };
            if let Some(later) = later.as_mut().filter(|_| has_room) {
                later.push(batch.clone());
                self.add_bytes(cost);
                return PushOutcome::Queued;
            }
            self.bytes -= cost_of(later.take().as_deref());
            return skipped;
        }
        if self.pacing().is_some() && !self.is_aside(batch.topic()) {
            if is_mark && self.delays(batch.topic()) {
                return skipped;
            }
            if !is_mark && is_value() && self.delay(batch, now) {
                return PushOutcome::Queued;
            }
        }
        if !self.is_too_much(batch, cost) {
            return self.push(|| MailboxEntry::Batch(batch.clone()), batch, cost, now);
        }
        if is_mark {
            return skipped;
        }
        let is_new =
            self.fall_behind(batch.topic(), batch.position_before(), GapReason::SlowSubscriber);
        PushOutcome::Behind { is_new }
    }

    fn push_unkept(&mut self, batch: &Arc<Batch>, now: Time) -> PushOutcome {
        if self.is_closed() {
            return PushOutcome::Closed;
        }
        let cost = batch.cost();
        if !self.is_too_much(batch, cost) {
            match self.behind.as_mut().and_then(|behind| behind.topics.get_mut(batch.topic())) {
                None => return self.push(|| MailboxEntry::Batch(batch.clone()), batch, cost, now),
                Some(Missing::Filling { later: Some(later), .. }) => {
                    later.push(batch.clone());
                    self.add_bytes(cost);
                    return PushOutcome::Queued;
                }
                Some(Missing::Joining { .. }) => return PushOutcome::Behind { is_new: false },
                Some(Missing::Since(..) | Missing::Filling { later: None, .. }) => {}
            }
        }
        self.count_dropped(batch.count().into());
        PushOutcome::Dropped
    }

    /// Queues a message that no log has. It was published for one node only, or while the topic's
    /// rule changed. If the mailbox is behind on the topic, a gap replaces the message. Otherwise,
    /// the client would receive earlier messages after it, and drop them as duplicates.
    fn push_without_log(&mut self, batch: &Arc<Batch>, now: Time) -> PushOutcome {
        let is_behind = |behind: &Behind| behind.topics.contains_key(batch.topic());
        if !self.behind.as_deref().is_some_and(is_behind) {
            return self.push(|| MailboxEntry::Batch(batch.clone()), batch, batch.cost(), now);
        }
        let missing = u64::from(batch.count());
        self.count_dropped(missing);
        self.push_gap(Gap {
            topics: vec![batch.topic().clone()],
            origin: Some(batch.origin().clone()),
            missing: Some(missing),
            reason: GapReason::SlowSubscriber,
            certain: true,
        });
        PushOutcome::Dropped
    }

    /// Returns true if no task reads for the mailbox yet.
    fn fall_behind(&mut self, topic: &Topic, mut position: Position, reason: GapReason) -> bool {
        let behind = self.behind.get_or_insert_default();
        match behind.topics.get_mut(topic) {
            // The task that reads continues after the hole.
            Some(Missing::Filling { later, .. }) => {
                self.bytes -= cost_of(later.take().as_deref());
                false
            }
            Some(Missing::Since(..) | Missing::Joining { .. }) => false,
            None => {
                if let Some(difference) = behind.differences.get(topic) {
                    difference.correct(&mut position);
                }
                behind.topics.insert(topic.clone(), Missing::Since(position, reason));
                !std::mem::replace(&mut behind.is_listed, true)
            }
        }
    }

    fn fill(&mut self, topic: &Topic, filled: &Hole, mut fill: Fill) -> bool {
        let Some(behind) = &mut self.behind else { return false };
        let is_same = |missing: &Missing| match missing {
            Missing::Filling { hole, .. } => hole.number == filled.number,
            Missing::Since(..) | Missing::Joining { .. } => false,
        };
        if !behind.topics.get(topic).is_some_and(is_same) {
            return false;
        }
        let mut later = match behind.topics.remove(topic) {
            Some(Missing::Filling { later, .. }) => later,
            _ => None,
        };
        self.bytes -= cost_of(later.as_deref());
        if let Some(later) = &mut later {
            fill.let_earlier_values_pass(later);
            later.retain(|batch| !fill.is_repeated_by(batch));
        }
        if let Some(replaced) = fill.replaced {
            behind.replaced.insert(topic.clone(), replaced);
        } else if let Some(replaced) = behind.replaced.get(topic) {
            fill.batches.retain(|batch| !replaced.has(batch));
        }
        // Joins leave no entry, because no task would free it.
        if filled.after.is_some() && !fill.batches.is_empty() {
            behind.served.insert(topic.clone(), filled.number);
        }
        let mut difference = behind.differences.remove(topic).unwrap_or_default();
        let mut end = filled.upto.clone();
        if fill.reached.is_none() {
            if fill.gap.is_some() {
                fill.position.raise(&end);
            }
            difference.cover(fill.position, &fill.beyond, &end);
        }
        if difference.has_ceiling() {
            let is_outdated = filled.number <= behind.outdated;
            later.take_if(|later| is_outdated || later.iter().any(|it| difference.holds_back(it)));
            // The node may have had receipts for messages above the ceiling.
            end.receipts = Receipts::default();
        }
        if !difference.is_empty() {
            // These positions may be raised, so they don't show that the node has caught up.
            let mut copy = difference.clone();
            later = later.map(|later| later.iter().filter_map(|it| copy.new_part(it)).collect());
            difference.receipts = copy.receipts;
            behind.differences.insert(topic.clone(), difference);
        }
        debug_assert!(follow(filled.after.as_ref(), &fill.batches), "a fill repeats messages");
        debug_assert!(later.iter().all(|it| follow(Some(&end), it)), "a hole has a later message");
        if let Some(gap) = fill.gap {
            self.push_gap(gap);
        }
        for batch in fill.batches {
            self.append(MailboxEntry::Batch(batch));
        }
        match (fill.reached, later) {
            (Some(reached), _) => self.fall_behind(topic, reached, filled.reason),
            (None, None) => self.fall_behind(topic, end, filled.reason),
            (None, Some(later)) => {
                later.into_iter().for_each(|batch| self.append(MailboxEntry::Batch(batch)));
                false
            }
        }
    }
}

fn cost_of(batches: Option<&[Arc<Batch>]>) -> usize {
    batches.into_iter().flatten().map(|batch| batch.cost()).sum()
}

#[cfg(test)]
mod tests;
