//! State of a mailbox, and its rules for taking, adding and dropping entries. `rare` has
//! what few mailboxes need.
//!
//! Batches and gaps exceed the limit only in a burst. Replies can, so a session that causes replies
//! awaits `Awaited::Room`.

mod rare;

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::task::{Context, Waker};
use std::time::Duration;

use waxwing_base::injected_bugs;
use waxwing_base::injected_bugs::InjectedBug;
use waxwing_base::types::Time;

use super::behind::Behind;
use super::fair_queue::SharedQueue;
use super::unanswered::HeldMessages;
use super::{Closed, MailboxEntry, Marker, PushOutcome};
use crate::mailbox::entry::GAP_COST;
use crate::{Batch, Gap, GapReason};
use rare::RareState;

/// Entries of at least this size are taken alone, so that their bytes are not copied. Smaller ones
/// are joined.
const ALONE_BYTES: usize = 16 * 1024;
/// An empty queue with such a capacity belongs to a busy client, and is kept for its next messages.
/// `Mailbox::close_if_stalled` frees it.
const KEPT_ENTRIES: RangeInclusive<usize> = 5..=256;
/// A burst can be this many times as large as the limit.
pub(super) const BURST_TIMES: usize = 16;
/// A receiver that has taken nothing for this long no longer slows its publishers down.
const PACE_PATIENCE: Duration = Duration::from_millis(100);

/// The value of `QueueState::credit` for a client that never sent credit. Only HTTP/2 limits the
/// writer then.
pub(super) const UNLIMITED: i64 = i64::MAX;

/// State of a mailbox. A node has very many mailboxes and most are idle, so fields that few need
/// are boxed.
#[derive(Debug)]
pub(super) struct QueueState {
    pub(super) queue: VecDeque<MailboxEntry>,
    /// Number of `MailboxEntry::Event` in `queue`.
    pub(super) events: u32,
    pub(super) bytes: usize,
    /// Present in send queues only.
    pub(super) shared: Option<Box<SharedQueue>>,
    pub(super) limit: usize,
    /// An empty queue accepts a batch that is larger than the limit.
    pub(super) accepts_large: bool,
    /// See `Mailbox::allow_bursts`.
    pub(super) allows_bursts: bool,
    /// The mailbox allows bursts, and its writer is awake and has yet to take the entries.
    pub(super) is_writer_due: bool,
    /// Soft limit of `Copies::EachMatch`. The mailbox closes if it is above this for `soft_for_ms`.
    pub(super) soft_limit: Option<NonZeroUsize>,
    pub(super) soft_for_ms: u32,
    /// Present only while the answer to a subscribe is missing.
    pub(super) held: Option<Box<HeldMessages>>,
    /// Present once the mailbox has missed messages of a topic with history.
    pub(super) behind: Option<Box<Behind>>,
    /// Number of messages that the writer may take, or `UNLIMITED`.
    pub(super) credit: i64,
    pub(super) writer: Option<Waker>,
    pub(super) delivered: u64,
    /// Number of calls that took entries. After `u32::MAX` it continues with 1, because 0 means
    /// that there was no such call yet.
    takes: u32,
    /// When `progress` first noticed the last take. Zero if it has not noticed it yet.
    pub(super) seen_at: Time,
    /// The active mailboxes of this one's block in a `MailboxList`, and its bit there.
    pub(super) active_mask: Option<Arc<AtomicU64>>,
    pub(super) bit: u8,
    pub(super) is_active: bool,
    rare: Option<Box<RareState>>,
}

impl QueueState {
    pub(super) fn new(limit: usize) -> Self {
        Self {
            queue: VecDeque::new(),
            events: 0,
            bytes: 0,
            shared: None,
            limit,
            accepts_large: false,
            allows_bursts: false,
            is_writer_due: false,
            soft_limit: None,
            soft_for_ms: 0,
            held: None,
            behind: None,
            credit: UNLIMITED,
            writer: None,
            delivered: 0,
            takes: 0,
            seen_at: Time::ZERO,
            active_mask: None,
            bit: 0,
            is_active: false,
            rare: None,
        }
    }

    /// Reason of the gaps that this mailbox creates.
    fn reason(&self) -> GapReason {
        if self.shared.is_some() { GapReason::Link } else { GapReason::SlowSubscriber }
    }

    #[inline]
    pub(super) fn add_bytes(&mut self, bytes: usize) {
        self.bytes += bytes;
        self.activate();
    }

    pub(super) fn append(&mut self, entry: MailboxEntry) {
        if self.pacing().is_some() {
            self.release_before(&entry);
        }
        match &entry {
            MailboxEntry::Gap(gap) => self.count_gap(gap.reason),
            MailboxEntry::Event(_) => self.events += 1,
            MailboxEntry::Batch(_)
            | MailboxEntry::Match(_)
            | MailboxEntry::InterestBarrier(_)
            | MailboxEntry::Marker(_) => {}
        }
        self.add_bytes(entry.cost());
        if let Some(held) = &mut self.held {
            if let Some(aside) = entry.batch().and_then(|it| held.aside.get_mut(it.topic())) {
                return aside.push(entry);
            }
            if held.must_hold(&entry) {
                return held.queue.push_back(entry);
            }
        }
        match self.shared.as_mut().and_then(|shared| shared.fair_queue.as_mut()) {
            Some(fair_queue) => fair_queue.push(entry),
            None => self.queue.push_back(entry),
        }
    }

    /// The newest entry, if it can be determined. In a queue of several namespaces, only entries
    /// for all of them can.
    fn last(&mut self) -> Option<&mut MailboxEntry> {
        if let Some(held) = self.held.as_mut().filter(|held| !held.queue.is_empty()) {
            return held.queue.back_mut();
        }
        match self.shared.as_mut().and_then(|shared| shared.fair_queue.as_mut()) {
            Some(fair_queue) => fair_queue.last(),
            None => self.queue.back_mut(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
            && self.shared.as_ref().is_none_or(|shared| shared.fair_queue.is_none())
    }

    fn cost_of(&self, at: usize) -> Option<usize> {
        match self.shared.as_ref().and_then(|shared| shared.fair_queue.as_ref()) {
            Some(fair_queue) => fair_queue.next().map(MailboxEntry::cost),
            None => self.queue.get(at).map(MailboxEntry::cost),
        }
    }

    fn remove(&mut self, at: usize) -> Option<MailboxEntry> {
        if let Some(fair_queue) = self.shared.as_mut().map(|shared| &mut shared.fair_queue)
            && let Some(queue) = fair_queue
        {
            let entry = queue.pop();
            if queue.is_empty() {
                *fair_queue = None;
            }
            return entry;
        }
        // Almost always the first one, which is faster to remove this way.
        if at == 0 { self.queue.pop_front() } else { self.queue.remove(at) }
    }

    /// Whether the limit leaves no room for a batch of this cost.
    pub(super) fn is_too_much(&mut self, batch: &Batch, cost: usize) -> bool {
        let (pinned, is_dropping) = (self.pinned(), self.is_dropping());
        if self.is_aside(batch.topic()) {
            return pinned + cost > self.half();
        }
        let for_namespace = self.shared.as_mut().and_then(|shared| {
            let namespace = batch.topic().namespace();
            shared.note(namespace, &mut self.queue, is_dropping);
            let free = self.limit.saturating_sub(pinned);
            shared.is_too_much(namespace, cost, self.bytes, free)
        });
        for_namespace.unwrap_or_else(|| {
            let is_first = pinned == 0 || (self.is_writer_due && pinned <= self.half());
            let fits = pinned + cost <= self.current_limit() || (is_first && self.accepts_large);
            is_dropping || !fits
        })
    }

    /// The limit for new batches.
    pub(super) fn current_limit(&self) -> usize {
        if self.is_writer_due { self.limit.saturating_mul(BURST_TIMES) } else { self.limit }
    }

    /// Whether the publisher of this batch should slow down.
    fn is_slow(&mut self, batch: &Batch, now: Time) -> bool {
        let pinned = self.pinned();
        if self.is_writer_due {
            return pinned > self.current_limit() / 2;
        }
        if pinned <= self.half() || self.progress(now) >= PACE_PATIENCE {
            return false;
        }
        self.shared.as_ref().is_none_or(|shared| {
            let free = self.limit.saturating_sub(pinned);
            shared.is_filling(batch.topic().namespace(), self.bytes, free)
        })
    }

    /// Queues an entry that carries `batch` in some form. `cost` is the cost of the entry.
    pub(super) fn push(
        &mut self,
        entry: impl FnOnce() -> MailboxEntry,
        batch: &Batch,
        cost: usize,
        now: Time,
    ) -> PushOutcome {
        if self.is_closed() {
            return PushOutcome::Closed;
        }
        if self.soft_limit.is_some() {
            let bytes = self.bytes + cost;
            if bytes > self.limit || self.is_over_soft_limit(bytes, now) {
                self.overflow();
                return PushOutcome::Closed;
            }
        }
        if self.is_too_much(batch, cost) {
            let messages = u64::from(batch.count());
            self.count_dropped(messages);
            if self.is_aside(batch.topic()) {
                let topics = vec![batch.topic().clone()];
                self.push_gap(Gap { topics, ..Gap::possible(None, self.reason()) });
                return PushOutcome::Dropped;
            }
            let dropping = self.rare().dropping.get_or_insert_default();
            dropping.count(batch.topic(), batch.origin(), messages);
            self.end_dropping();
            if injected_bugs::is(InjectedBug::DeliveryAfterGap) {
                self.append(entry());
            }
            return PushOutcome::Dropped;
        }
        self.append(entry());
        if self.is_slow(batch, now) { PushOutcome::Slow } else { PushOutcome::Queued }
    }

    /// See `Mailbox::reserve`.
    pub(super) fn reserve(&mut self, batch: &Batch, now: Time) -> PushOutcome {
        if self.is_closed() {
            return PushOutcome::Closed;
        }
        if self.is_too_much(batch, batch.cost()) {
            self.count_dropped(batch.count().into());
            let dropping = self.rare().dropping.get_or_insert_default();
            dropping.count(batch.topic(), batch.origin(), batch.count().into());
            self.end_dropping();
            return PushOutcome::Dropped;
        }
        self.add_bytes(batch.cost());
        if self.is_slow(batch, now) { PushOutcome::Slow } else { PushOutcome::Queued }
    }

    /// Bytes that count against the limit.
    pub(super) fn pinned(&self) -> usize {
        self.bytes + self.unsettled()
    }

    /// Bytes that were taken from a send queue and that the peer has not acknowledged.
    pub(super) fn unsettled(&self) -> usize {
        self.shared.as_ref().map_or(0, |shared| shared.unsettled)
    }

    /// Frees `cost` bytes that were taken.
    pub(super) fn settle(&mut self, cost: usize) {
        if let Some(shared) = &mut self.shared {
            shared.unsettled = shared.unsettled.saturating_sub(cost);
        }
        self.end_dropping();
    }

    /// Size above which publishers should slow down.
    pub(super) fn half(&self) -> usize {
        self.soft_limit.map_or(self.limit, |soft_limit| soft_limit.get().min(self.limit)) / 2
    }

    /// Closes the mailbox and discards its entries, since its writer will not take them.
    pub(super) fn overflow(&mut self) {
        self.close(Closed::Overflow);
        self.held = None;
        self.behind = None;
        self.queue = VecDeque::new();
        self.events = 0;
        self.bytes = 0;
    }

    pub(super) fn push_interest_barrier(&mut self, version: u64) {
        if self.is_closed() {
            return;
        }
        match self.last() {
            Some(MailboxEntry::InterestBarrier(last)) => *last = version,
            _ => self.append(MailboxEntry::InterestBarrier(version)),
        }
    }

    pub(super) fn push_marker(&mut self, marker: Marker) {
        if self.is_closed() {
            return;
        }
        let is_whole = !self.is_dropping();
        let marker = if is_whole { marker } else { marker.without_claim() };
        self.append(MailboxEntry::Marker(Box::new(marker)));
    }

    /// Time since the last take that a call of this function has noticed.
    pub(super) fn progress(&mut self, now: Time) -> Duration {
        if self.seen_at == Time::ZERO {
            self.seen_at = now;
        }
        now - self.seen_at
    }

    /// Takes the waker of a sleeping writer if there is an entry for it or the mailbox is closed.
    pub(super) fn waker(&mut self) -> Option<Waker> {
        if self.writer.is_some() && (self.next().is_some() || self.is_closed()) {
            self.is_writer_due = self.allows_bursts;
            self.writer.take()
        } else {
            None
        }
    }

    pub(super) fn note_awake(&mut self) {
        (self.writer, self.is_writer_due) = (None, self.allows_bursts);
    }

    /// Position of the next entry that may be taken.
    pub(super) fn next(&self) -> Option<usize> {
        if self.shared.as_ref().is_some_and(|shared| shared.fair_queue.is_some()) {
            return Some(0);
        }
        if self.queue.is_empty() {
            return None;
        }
        if self.credit > 0 {
            return Some(0);
        }
        if self.events == 0 {
            // Don't search the queue. Pushes to a client without credit must not cost more than
            // others.
            return None;
        }
        // Messages wait for credit, but replies may pass them. Otherwise a client that waits for a
        // reply before it sends credit would wait forever.
        self.queue.iter().position(|entry| matches!(entry, MailboxEntry::Event(_)))
    }

    pub(super) fn take(
        &mut self,
        bytes_max: usize,
        large_alone: bool,
        take: &mut dyn FnMut(MailboxEntry),
    ) -> bool {
        if self.queue.is_empty() && self.shared.is_none() && self.soft_limit.is_none() {
            return false;
        }
        // The rest of a burst would leave no room for new messages.
        let bytes_max = if self.is_writer_due { usize::MAX } else { bytes_max };
        let mut bytes = 0;
        let mut any = !large_alone && self.bytes <= bytes_max && self.take_all(take);
        while let Some(at) = self.next() {
            let Some(cost) = self.cost_of(at) else { break };
            let alone = large_alone && cost >= ALONE_BYTES;
            if any && (alone || bytes + cost > bytes_max) {
                break;
            }
            let Some(entry) = self.remove(at) else { break };
            bytes += cost;
            self.bytes -= cost;
            if let Some(shared) = &mut self.shared {
                shared.unsettled += cost;
            }
            any = true;
            let messages = entry.messages();
            self.events -= u32::from(matches!(entry, MailboxEntry::Event(_)));
            self.delivered += messages;
            if self.credit != UNLIMITED {
                self.credit -= messages.cast_signed();
            }
            take(entry);
            if alone {
                break;
            }
        }
        if any {
            self.note_take();
            self.end_dropping();
        }
        if self.soft_limit.is_some_and(|soft_limit| self.bytes <= soft_limit.get()) {
            self.note_under_soft_limit();
        }
        any
    }

    /// The fast path of `take`, for a client that keeps up. Returns whether it has taken entries.
    fn take_all(&mut self, take: &mut dyn FnMut(MailboxEntry)) -> bool {
        let has_only_queue = self.shared.is_none() && self.held.is_none() && self.behind.is_none();
        if !has_only_queue || self.credit != UNLIMITED || self.queue.is_empty() {
            return false;
        }
        (self.bytes, self.events) = (0, 0);
        for entry in self.queue.drain(..) {
            self.delivered += entry.messages();
            take(entry);
        }
        true
    }

    #[inline]
    fn note_take(&mut self) {
        // The writer is awake and checks the mailbox again without a wake-up.
        (self.writer, self.is_writer_due) = (None, false);
        self.takes = self.takes.wrapping_add(1).max(1);
        self.seen_at = Time::ZERO;
    }

    /// Number of calls that took entries. `None` if the writer can take another entry now.
    pub(super) fn takes_if_idle(&self) -> Option<u32> {
        (!self.is_closed() && self.next().is_none()).then_some(self.takes)
    }

    pub(super) fn sleep(&mut self, cx: &Context<'_>) {
        self.is_writer_due = false;
        self.forget_end_waiter(cx.waker());
        if KEPT_ENTRIES.contains(&self.queue.capacity()) {
            self.shrink_rare();
        } else {
            self.rest();
        }
        if !self.writer.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
            self.writer = Some(cx.waker().clone());
        }
    }

    /// Frees memory that an idle connection doesn't need.
    pub(super) fn rest(&mut self) {
        if self.queue.is_empty() && self.queue.capacity() > 0 {
            self.queue = VecDeque::new();
        }
        self.shrink_rare();
    }
}

impl QueueState {
    pub(in crate::mailbox) fn push_gap(&mut self, gap: Gap) {
        if self.is_closed() {
            return;
        }
        let Some(gap) = self.set_gap_aside(gap) else { return };
        // A gap that must wait for an answer must not join a gap that the client may get before the
        // answer.
        // Nor may it pass values that wait for the line.
        let may_join = !self.is_dropping()
            && self.pacing().is_none()
            && self.held.as_ref().is_none_or(|held| !held.begins_with(&gap));
        let repeats = !gap.certain
            && may_join
            && matches!(self.last(), Some(MailboxEntry::Gap(last)) if **last == gap);
        if repeats {
            return;
        }
        if may_join && self.joins_last(&gap) {
            return;
        }
        if !self.is_dropping() && self.pinned() + GAP_COST <= self.current_limit() {
            self.append(MailboxEntry::gap(gap));
            return;
        }
        // The gap follows the losses that are counted already, with the same limits.
        self.rare().dropping.get_or_insert_default().add_gap(gap);
        self.end_dropping();
    }

    /// Adds the count of `gap` to the last entry if that is a gap for the same topics and origin.
    fn joins_last(&mut self, gap: &Gap) -> bool {
        let Some(MailboxEntry::Gap(last)) = self.last().filter(|_| gap.certain) else {
            return false;
        };
        let same = (last.reason, last.certain, &last.origin, &last.topics)
            == (gap.reason, gap.certain, &gap.origin, &gap.topics);
        match (last.missing, gap.missing) {
            (Some(before), Some(more)) if same => last.missing = Some(before + more),
            _ => return false,
        }
        true
    }

    /// Drops and counts all waiting batches. Gaps and replies stay.
    pub(in crate::mailbox) fn give_up(&mut self) {
        let mut dropped = self.rare().dropping.take().unwrap_or_default();
        let mut waiting = std::mem::take(&mut self.queue);
        if let Some(mut fair_queue) =
            self.shared.as_mut().and_then(|shared| shared.fair_queue.take())
        {
            waiting.extend(std::iter::from_fn(|| fair_queue.pop()));
        }
        for entry in waiting {
            let Some(batch) = entry.batch() else {
                self.queue.push_back(match entry {
                    // The gap for the messages before it follows it.
                    MailboxEntry::Marker(marker) => {
                        MailboxEntry::Marker(Box::new(marker.without_claim()))
                    }
                    other => other,
                });
                continue;
            };
            self.bytes -= entry.cost();
            self.count_dropped(batch.count().into());
            dropped.count(batch.topic(), batch.origin(), batch.count().into());
            if let Some(shared) = &mut self.shared {
                shared.note_dropped(batch.topic().namespace());
            }
        }
        self.rare().dropping = Some(dropped);
        self.end_dropping();
    }

    /// Accepts messages again if the queue is half empty. Gaps take the place of the dropped
    /// messages.
    #[inline]
    pub(super) fn end_dropping(&mut self) {
        if self.is_dropping() && self.pinned() <= self.limit / 2 {
            self.append_dropped();
        }
    }

    pub(super) fn append_dropped(&mut self) {
        if let Some(dropped) = self.rare.as_mut().and_then(|rare| rare.dropping.take()) {
            if let Some(shared) = &mut self.shared {
                shared.dropping.clear();
            }
            for gap in (*dropped).into_gaps(self.reason()) {
                self.append(MailboxEntry::gap(gap));
            }
        }
    }
}

/// Condition that a task waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::mailbox) enum Awaited {
    /// The session may cause one more reply.
    Room,
    /// A live part may send more.
    Render,
    HalfEmpty,
    /// The mailbox is closed.
    End,
}

impl QueueState {
    /// A full mailbox without a reply has room for one. The writer takes replies without credit,
    /// but not messages. The session must read on to receive credit, and it reads only if there is
    /// room.
    pub(in crate::mailbox) fn has_room(&self) -> bool {
        self.bytes <= self.limit || self.events == 0
    }

    fn is_met(&self, awaited: Awaited) -> bool {
        match awaited {
            Awaited::Room => self.has_room(),
            Awaited::Render => self.has_room_for_render(),
            Awaited::HalfEmpty => self.pinned() <= self.half(),
            Awaited::End => false,
        }
    }

    /// Returns true if the condition is met or the mailbox is closed. Stores the waker otherwise.
    pub(in crate::mailbox) fn wait(&mut self, awaited: Awaited, cx: &Context<'_>) -> bool {
        if self.is_met(awaited) || self.is_closed() {
            return true;
        }
        let waiting = &mut self.rare().waiting;
        waiting.retain(|(_, waker)| !waker.will_wake(cx.waker()));
        waiting.push((awaited, cx.waker().clone()));
        false
    }

    /// Wakers of the tasks whose condition is met.
    #[inline]
    pub(in crate::mailbox) fn ready_waiters(&mut self) -> Vec<Waker> {
        if self.rare.is_none() { Vec::new() } else { self.find_ready_waiters() }
    }

    fn find_ready_waiters(&mut self) -> Vec<Waker> {
        if self.rare().waiting.is_empty() {
            return Vec::new();
        }
        let waiting = std::mem::take(&mut self.rare().waiting);
        let closed = self.is_closed();
        let (ready, still): (Vec<_>, Vec<_>) =
            waiting.into_iter().partition(|(awaited, _)| closed || self.is_met(*awaited));
        self.rare().waiting = still;
        ready.into_iter().map(|(_, waker)| waker).collect()
    }
}
