//! What a mailbox does while its client's line carries less than the node sends. The writer reports
//! the room on the line with `Mailbox::pace`.
//!
//! - *Values*, the messages of topics that keep only their latest one, wait for room. If the client
//!   lags by about two seconds, each topic keeps only its newest value, and the topics take turns.
//! - Live parts wait for room before they render again.
//! - All other entries pass as usual.
//!
//! Invariants:
//!
//! - No message or gap overtakes a value of its topic. Before the skipping, none overtakes any value.
//! - A topic that skips values has one gap before its next value, and one at the end of the skipping.
//!   Together they count the skipped values.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use foldhash::fast::RandomState;
use waxwing_base::types::{Time, Topic};

use super::behind::wake_after_change;
use super::queue::{Awaited, BURST_TIMES, QueueState};
use super::{Mailbox, MailboxEntry, wake_writer};
use crate::{Batch, Gap, GapReason};

/// The skipping begins when a value has waited this long. The line adds half a second.
const WAIT_MAX: Duration = Duration::from_millis(1_500);
/// The skipping ends when no value was skipped for this time.
const CALM: Duration = Duration::from_secs(5);

/// What the writer knows of a slow line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlowLine {
    /// The bytes of values and renders that the line can take.
    pub room: usize,
    /// The client lags so much that the skipping begins, even if no value has waited.
    pub is_late: bool,
}

/// The room of a slow line, and the values that wait for it. They don't count against the limit of
/// the mailbox, which other topics need.
#[derive(Debug, Default)]
pub(super) struct Pacing {
    room: usize,
    /// The values before the skipping, each with the time of its arrival.
    waiting: VecDeque<(Time, Arc<Batch>)>,
    waiting_bytes: usize,
    skipping: Option<Skipping>,
}

#[derive(Debug, Default)]
struct Skipping {
    topics: HashMap<Topic, SkippingTopic, RandomState>,
    /// The topics that have a value. The first one has waited longest.
    turns: VecDeque<Topic>,
    last_skip: Time,
}

#[derive(Debug, Default)]
struct SkippingTopic {
    newest: Option<Arc<Batch>>,
    /// Number of values since the last one that was queued.
    arrived: u64,
    /// Skipped values before that one which no gap has counted.
    missing: u64,
    has_gap: bool,
}

impl Mailbox {
    /// Begins or continues the pacing, and queues the values that have room. Returns `true` if no
    /// value waits and no topic skips.
    pub fn pace(&self, line: SlowLine, now: Time) -> bool {
        let mut state = self.state.lock();
        if state.is_closed() {
            return true;
        }
        let mut pacing = state.rare().pacing.take().unwrap_or_default();
        pacing.advance(&mut state, line, now);
        let is_idle = pacing.is_empty() && pacing.skipping.is_none();
        state.rare().pacing = Some(pacing);
        wake_after_change(state);
        is_idle
    }

    /// The line is fast again.
    pub fn end_pacing(&self) {
        let mut state = self.state.lock();
        if let Some(mut pacing) = state.rare().pacing.take() {
            while pacing.release_next(&mut state) {}
            pacing.end_skipping(&mut state);
        }
        wake_after_change(state);
    }

    /// Like `push_event`, for a frame of a live part. Returns false if the mailbox or the line is
    /// full. The part then awaits `room_for_render`.
    pub fn push_render(&self, run: Bytes) -> bool {
        let mut state = self.state.lock();
        if let Some(pacing) = state.pacing_mut() {
            pacing.room = pacing.room.saturating_sub(run.len());
        }
        if !state.is_closed() {
            state.append(MailboxEntry::event(run));
        }
        let has_room = state.has_room_for_render();
        wake_writer(state);
        has_room
    }

    pub fn has_room_for_render(&self) -> bool {
        self.state.lock().has_room_for_render()
    }

    pub async fn room_for_render(&self) {
        self.wait(Awaited::Render).await;
    }
}

impl QueueState {
    pub(super) fn has_room_for_render(&self) -> bool {
        self.has_room() && self.pacing().is_none_or(|pacing| pacing.room > 0)
    }

    /// Whether a value of this topic may be waiting.
    pub(super) fn delays(&self, topic: &Topic) -> bool {
        self.pacing().is_some_and(|pacing| match &pacing.skipping {
            None => !pacing.waiting.is_empty(),
            Some(skipping) => skipping.topics.get(topic).is_some_and(|it| it.newest.is_some()),
        })
    }

    /// Keeps a value that has no room on the line or in the mailbox. Returns false if it has room.
    pub(super) fn delay(&mut self, value: &Arc<Batch>, now: Time) -> bool {
        let (fits, limit) = (!self.is_too_much(value, value.cost()), self.limit);
        let Some(pacing) = self.pacing_mut() else { return false };
        if fits && pacing.room > 0 && pacing.is_empty() {
            pacing.room = pacing.room.saturating_sub(value.cost());
            return false;
        }
        if let Some(skipping) = &mut pacing.skipping {
            skipping.put(value.clone(), now);
        } else {
            pacing.waiting.push_back((now, value.clone()));
            pacing.waiting_bytes += value.cost();
            if pacing.waiting_bytes > limit.saturating_mul(BURST_TIMES) {
                pacing.begin_skipping(now);
            }
        }
        true
    }

    /// Queues the values that this entry must not overtake.
    #[cold]
    pub(super) fn release_before(&mut self, entry: &MailboxEntry) {
        let topics = match (entry, entry.batch()) {
            (MailboxEntry::Gap(gap), _) => &gap.topics[..],
            (_, Some(batch)) if batch.count() > 0 => std::slice::from_ref(batch.topic()),
            // No value of a mark's topic waits, and replies have no order with messages.
            _ => return,
        };
        let Some(mut pacing) = self.rare().pacing.take() else { return };
        match pacing.skipping.as_mut().filter(|_| !topics.is_empty()) {
            Some(skipping) => topics.iter().for_each(|topic| skipping.release_early(self, topic)),
            None => while pacing.release_next(self) {},
        }
        self.rare().pacing = Some(pacing);
    }

    /// The subscription to the topic has ended.
    pub(super) fn forget_values(&mut self, topic: &Topic) {
        let Some(pacing) = self.pacing_mut() else { return };
        pacing.waiting.retain(|(_, value)| value.topic() != topic);
        pacing.waiting_bytes = pacing.waiting.iter().map(|(_, value)| value.cost()).sum();
        if let Some(skipping) = &mut pacing.skipping {
            skipping.topics.remove(topic);
            skipping.turns.retain(|other| other != topic);
        }
    }
}

/// While these methods run, `state` lacks its `Pacing`. So `append` only appends.
impl Pacing {
    fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.skipping.as_ref().is_none_or(|it| it.turns.is_empty())
    }

    fn advance(&mut self, state: &mut QueueState, line: SlowLine, now: Time) {
        let waited = self.waiting.front().map(|(arrived, _)| now.since(*arrived));
        if line.is_late || waited >= Some(WAIT_MAX) {
            self.begin_skipping(now);
        }
        let before = state.bytes;
        while state.bytes - before < line.room && self.release_next(state) {}
        self.room = line.room.saturating_sub(state.bytes - before);
        let is_calm = self.skipping.as_ref().is_some_and(|it| now.since(it.last_skip) >= CALM);
        if is_calm && !line.is_late && self.is_empty() {
            self.end_skipping(state);
        }
    }

    /// Returns false if no value waits.
    fn release_next(&mut self, state: &mut QueueState) -> bool {
        if let Some(skipping) = &mut self.skipping {
            let Some(topic) = skipping.turns.pop_front() else { return false };
            skipping.release(state, &topic);
        } else {
            let Some((_, value)) = self.waiting.pop_front() else { return false };
            self.waiting_bytes -= value.cost();
            state.append(MailboxEntry::Batch(value));
        }
        true
    }

    fn begin_skipping(&mut self, now: Time) {
        let begin = || Skipping { last_skip: now, ..Skipping::default() };
        let skipping = self.skipping.get_or_insert_with(begin);
        std::mem::take(&mut self.waiting).into_iter().for_each(|(_, it)| skipping.put(it, now));
        self.waiting_bytes = 0;
    }

    /// No value may wait.
    fn end_skipping(&mut self, state: &mut QueueState) {
        let topics = self.skipping.take().into_iter().flat_map(|skipping| skipping.topics);
        for (topic, SkippingTopic { missing, .. }) in topics.filter(|(_, it)| it.has_gap) {
            state.append(gap(topic, missing));
        }
    }
}

impl Skipping {
    fn put(&mut self, values: Arc<Batch>, now: Time) {
        let topic = self.topics.entry(values.topic().clone()).or_default();
        if topic.newest.is_some() || values.count() > 1 {
            self.last_skip = now;
        }
        if topic.newest.is_none() {
            self.turns.push_back(values.topic().clone());
        }
        topic.arrived += u64::from(values.count());
        topic.newest = Some(values);
    }

    /// Queues the topic's value before its turn.
    fn release_early(&mut self, state: &mut QueueState, topic: &Topic) {
        if self.topics.get(topic).is_some_and(|it| it.newest.is_some()) {
            self.turns.retain(|other| other != topic);
            self.release(state, topic);
        }
    }

    fn release(&mut self, state: &mut QueueState, name: &Topic) {
        let Some(topic) = self.topics.get_mut(name) else { return };
        let Some(mut value) = topic.newest.take() else { return };
        if value.count() > 1 {
            let last = value.last();
            value = Arc::new(value.part(last..last + 1, value.position().cloned()));
        }
        let skipped = std::mem::take(&mut topic.arrived) - 1;
        state.count_dropped(skipped);
        topic.missing += skipped;
        if topic.missing > 0 && !std::mem::replace(&mut topic.has_gap, true) {
            state.append(gap(name.clone(), std::mem::take(&mut topic.missing)));
        }
        state.append(MailboxEntry::Batch(value));
    }
}

fn gap(topic: Topic, missing: u64) -> MailboxEntry {
    let (certain, reason) = (missing > 0, GapReason::SlowSubscriber);
    let missing = certain.then_some(missing);
    MailboxEntry::gap(Gap { topics: vec![topic], origin: None, missing, reason, certain })
}

#[cfg(test)]
mod tests;
