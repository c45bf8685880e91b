//! Bounded outgoing queue of an attachment or a link.
//!
//! - A full mailbox drops new messages until it is half empty. Gaps with exact counts take their
//!   place.
//! - A push wakes the writer only if the writer sleeps. The mailbox keeps no waker of an awake
//!   writer.
//! - A busy node can push more than the limit before a woken writer runs. A mailbox that allows
//!   bursts accepts that, because its client is not slow.
//! - Protocols that can't report gaps get their mailbox closed instead: at once above a hard limit,
//!   and after some time above a soft limit.
//! - On a slow line, latest values and renders wait or are skipped (`pacing`).
//! - Replies and other encoded messages are never dropped. A session awaits `room` before it causes
//!   more replies.
//!
//! One mutex guards the complete state, so each call is atomic. Tests of call sequences therefore
//! cover every interleaving.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use smallvec::SmallVec;
use waxwing_base::types::{SessionId, Time};

use super::gap::GapCounts;
use super::{Batch, Gap, GapReason, PatternRun, Subscriptions};
use entry::run_of;
use queue::{Awaited, QueueState, UNLIMITED};

pub use behind::{Fill, Hole};
pub use entry::{JoinRuns, MailboxEntry, Marker, concat_runs};
pub use list::{MailboxList, Selection};
pub use pacing::SlowLine;
pub use unanswered::Unanswered;

mod aside;
mod behind;
mod entry;
mod fair_queue;
mod list;
mod member;
mod pacing;
mod queue;
mod unanswered;

/// Bounded outgoing queue. The module documentation describes its rules.
#[derive(Debug)]
pub struct Mailbox {
    id: u64,
    session: SessionId,
    kind: Kind,
    /// A `Front`.
    front: AtomicU8,
    is_member: AtomicBool,
    has_topics: AtomicBool,
    /// Its block in a `MailboxList`.
    block: u32,
    /// What the mailbox subscribes to. Empty for a link.
    ///
    /// The broker locks the subscriptions until the router has carried out a change of them. So a
    /// subscribe and an unsubscribe of the same name never overlap. A request with many names has
    /// several steps, and the lock is free between them.
    pub subscriptions: Mutex<Subscriptions>,
    state: Mutex<QueueState>,
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    Plain,
    Page,
    EachMatch,
}

/// The front whose label counts a mailbox's messages.
#[derive(Debug, Clone, Copy)]
pub enum Front {
    /// gRPC or Redis.
    Other,
    Web,
    Http,
}

/// Reason why a mailbox accepts no more entries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Closed {
    /// The broker closed it: the session moved or was killed, or the node is draining.
    Reason(String),
    /// Messages were waiting, and the writer took none for too long.
    Stalled,
    /// The mailbox exceeded its limit and discarded its entries.
    Overflow,
}

/// How many copies of a message an attachment gets, and what happens if it reads too slowly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copies {
    /// One copy, even if several subscriptions match. Above `limits.mailbox`, the newest messages
    /// are dropped and a gap takes their place.
    One,
    /// One copy for each subscription that matches. The mailbox closes above `hard` bytes, and
    /// after `soft_for` above `soft` bytes.
    EachMatch { hard: usize, soft: usize, soft_for: Duration },
    /// For web pages: like `One`, with a limit of its own in bytes. An empty mailbox accepts a
    /// larger message.
    OneWithin(usize),
}

/// Result of a push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PushOutcome {
    Queued,
    /// Queued. The mailbox is over half full and its writer makes progress, so the publisher should
    /// slow down.
    Slow,
    /// Dropped, and counted for a gap.
    Dropped,
    /// Left out, because the mailbox will read it from the logs, or because its client has it.
    /// `is_new` if no task reads for the mailbox yet.
    Behind {
        is_new: bool,
    },
    /// Not queued, because the mailbox is closed.
    Closed,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct MailboxReport {
    pub bytes: usize,
    /// Bytes that were taken and not settled.
    pub unsettled: usize,
    pub limit: usize,
    /// Messages that the writer has taken.
    pub delivered: u64,
    pub dropped: u64,
    /// Since the last call of `take_gaps`.
    pub gaps: GapCounts,
    pub is_closed: bool,
}

impl Mailbox {
    /// `id` is unique on this node. `limit` is in bytes.
    pub fn new(id: u64, session: SessionId, limit: usize) -> Self {
        Self {
            id,
            session,
            kind: Kind::Plain,
            front: AtomicU8::new(Front::Other as u8),
            is_member: AtomicBool::new(false),
            has_topics: AtomicBool::new(false),
            block: 0,
            subscriptions: Mutex::default(),
            state: Mutex::new(QueueState::new(limit)),
        }
    }

    /// `limit` applies to `Copies::One` only.
    pub fn with_copies(id: u64, session: SessionId, limit: usize, copies: Copies) -> Self {
        match copies {
            Copies::One => Self::new(id, session, limit),
            Copies::OneWithin(own_limit) => {
                let mut mailbox = Self::new(id, session, own_limit);
                mailbox.kind = Kind::Page;
                mailbox.set_front(Front::Web);
                mailbox.state.get_mut().accepts_large = true;
                mailbox
            }
            Copies::EachMatch { hard, soft, soft_for } => {
                let mut mailbox = Self::new(id, session, hard);
                mailbox.kind = Kind::EachMatch;
                let state = mailbox.state.get_mut();
                state.soft_limit = NonZeroUsize::new(soft.max(1));
                let soft_for_ms = soft_for.as_nanos().div_ceil(1_000_000);
                state.soft_for_ms = u32::try_from(soft_for_ms).unwrap_or(u32::MAX);
                mailbox
            }
        }
    }

    /// Send queue for the links to a peer. Taken entries count against the limit until they are
    /// settled. Namespaces take turns, and a namespace that fills the queue loses only its own
    /// messages.
    pub fn send_queue(id: u64, limit: usize) -> Self {
        let mut mailbox = Self::new(id, SessionId([0; 16]), limit);
        mailbox.state.get_mut().shared = Some(Box::default());
        mailbox
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    pub fn session(&self) -> SessionId {
        self.session
    }

    /// Whether the mailbox uses `Copies::EachMatch`.
    pub fn wants_each_match(&self) -> bool {
        matches!(self.kind, Kind::EachMatch)
    }

    /// Records that the mailbox subscribes to a topic by its name.
    pub(super) fn note_topic(&self) {
        self.has_topics.store(true, Ordering::Relaxed);
    }

    /// Whether the mailbox ever subscribed to a topic by its name.
    pub(super) fn has_topics(&self) -> bool {
        self.has_topics.load(Ordering::Relaxed)
    }

    /// Lets the mailbox exceed its limit while its writer only waits for a thread. The writer must
    /// then take the entries, or call `poll_closed` if its socket is full.
    pub fn allow_bursts(&self) {
        self.state.lock().allows_bursts = true;
    }

    /// `now` is used to check whether the writer makes progress.
    pub fn push(&self, batch: &Arc<Batch>, now: Time) -> PushOutcome {
        self.push_entry(|| MailboxEntry::Batch(batch.clone()), batch, batch.cost(), now)
    }

    /// Pushes copies for pattern subscriptions.
    pub(super) fn push_match(&self, run: &Arc<PatternRun>, now: Time) -> PushOutcome {
        self.push_entry(|| MailboxEntry::Match(run.clone()), run.batch(), run.cost(), now)
    }

    /// Records that the writer is awake, and checks the mailbox before it sleeps. So pushes need
    /// not wake it. Returns whether entries wait for it.
    pub fn note_awake(&self) -> bool {
        let mut state = self.state.lock();
        state.note_awake();
        state.next().is_some()
    }

    /// Records that the client reads, although the writer takes nothing. It still has the rest of a
    /// burst.
    pub fn note_progress(&self) {
        self.state.lock().seen_at = Time::ZERO;
    }

    fn push_entry(
        &self,
        entry: impl FnOnce() -> MailboxEntry,
        batch: &Batch,
        cost: usize,
        now: Time,
    ) -> PushOutcome {
        let mut state = self.state.lock();
        let pushed = state.push(entry, batch, cost, now);
        let waker = state.waker();
        let waiters = if state.is_closed() { state.ready_waiters() } else { Vec::new() };
        drop(state);
        wake(waker);
        waiters.into_iter().for_each(Waker::wake);
        pushed
    }

    /// Appends a gap. Gaps are never dropped. A gap that repeats the last entry is left out.
    pub fn push_gap(&self, gap: Gap) {
        let mut state = self.state.lock();
        state.push_gap(gap);
        wake_writer(state);
    }

    /// Counts a gap that is part of an encoded event.
    pub fn count_gap(&self, reason: GapReason) {
        self.state.lock().count_gap(reason);
    }

    /// Appends encoded messages, such as a reply or a GOAWAY. Encoded messages are never dropped.
    /// Returns false if the mailbox is full. The caller then awaits `room`.
    pub fn push_event(&self, run: Bytes) -> bool {
        let mut state = self.state.lock();
        if !state.is_closed() {
            state.append(MailboxEntry::event(run));
        }
        let has_room = state.has_room();
        wake_writer(state);
        has_room
    }

    /// Marks where the peer's interest of this version takes effect. A marker replaces one that is
    /// directly before it, so the queue never has many more markers than batches.
    pub fn push_interest_barrier(&self, version: u64) {
        let mut state = self.state.lock();
        state.push_interest_barrier(version);
        wake_writer(state);
    }

    /// Appends a marker to a send queue. If the queue is dropping messages, `next` of the marker is
    /// 0.
    pub fn push_marker(&self, marker: Marker) {
        let mut state = self.state.lock();
        state.push_marker(marker);
        wake_writer(state);
    }

    /// Closes the mailbox. Queued entries can still be taken. The first reason is kept.
    pub fn close(&self, why: Closed) {
        let mut state = self.state.lock();
        state.close(why);
        state.drop_unanswered();
        let writer = state.writer.take();
        let waiters = state.ready_waiters();
        drop(state);
        wake(writer);
        waiters.into_iter().for_each(Waker::wake);
    }

    pub const fn is_of_page(&self) -> bool {
        matches!(self.kind, Kind::Page)
    }

    pub fn set_front(&self, front: Front) {
        self.front.store(front as u8, Ordering::Relaxed);
    }

    pub(crate) fn is_of(&self, front: Front) -> bool {
        self.front.load(Ordering::Relaxed) == front as u8
    }

    pub fn is_closed(&self) -> bool {
        self.state.lock().is_closed()
    }

    /// Reason why the mailbox is closed, or `None` if it is open.
    pub fn closed(&self) -> Option<Closed> {
        self.state.lock().closed().cloned()
    }

    /// Closes the mailbox if messages have waited for `limit` and the writer took none. A mailbox
    /// with a soft limit closes if it was above that limit for too long. Also frees the queue of
    /// an empty mailbox.
    pub fn close_if_stalled(&self, now: Time, limit: Duration) {
        let mut state = self.state.lock();
        state.rest();
        let bytes = state.bytes;
        if state.soft_limit.is_some() {
            if state.is_over_soft_limit(bytes, now) {
                state.overflow();
                drop(state);
                self.close(Closed::Overflow);
            }
            return;
        }
        // Held messages wait for an answer, not for the client.
        let waiting = !state.queue.is_empty() && state.credit > 0;
        let idle = state.progress(now);
        if !waiting {
            state.seen_at = now;
        } else if idle >= limit && !state.is_closed() {
            drop(state);
            self.close(Closed::Stalled);
        }
    }

    /// Replaces the waiting messages by gaps if the writer took nothing for `age`.
    pub fn expire(&self, now: Time, age: Duration) {
        let mut state = self.state.lock();
        let idle = state.progress(now);
        if state.is_empty() {
            state.seen_at = now;
        } else if idle >= age {
            state.give_up();
            state.seen_at = now;
        }
        wake_writer(state);
    }

    /// The bytes that wait for the client, and the time since the writer has taken any. `None` if
    /// the writer only waits for a thread.
    pub fn backlog(&self, now: Time) -> Option<(usize, Duration)> {
        let mut state = self.state.lock();
        if state.queue.is_empty() && !(self.is_member() && state.bytes > 0) {
            state.seen_at = Time::ZERO;
            return None;
        }
        (!state.is_writer_due).then(|| (state.bytes, state.progress(now)))
    }

    /// Frees the entries of a closed mailbox.
    pub fn free_entries(&self) {
        self.state.lock().overflow();
    }

    pub fn report(&self) -> MailboxReport {
        let state = self.state.lock();
        MailboxReport {
            bytes: state.bytes,
            unsettled: state.unsettled(),
            limit: state.limit,
            delivered: state.delivered,
            dropped: state.dropped(),
            gaps: state.gaps(),
            is_closed: state.is_closed(),
        }
    }
}

/// Unlocks the mailbox, and wakes its writer if it has something to do.
fn wake_writer(mut state: MutexGuard<'_, QueueState>) {
    let waker = state.waker();
    drop(state);
    wake(waker);
}

fn wake(waker: Option<Waker>) {
    if let Some(waker) = waker {
        waker.wake();
    }
}

impl Mailbox {
    /// Takes queued entries as one buffer of about `bytes_max` bytes. `join` combines several
    /// entries. Returns `Err` if the mailbox is closed and has no more entries.
    pub fn poll_take(
        &self,
        cx: &mut Context<'_>,
        bytes_max: usize,
        join: JoinRuns,
    ) -> Poll<Result<Bytes, Closed>> {
        let mut taken = SmallVec::<MailboxEntry, 16>::new();
        {
            let mut state = self.state.lock();
            if !state.take(bytes_max, true, &mut |entry| taken.push(entry)) {
                if let Some(closed) = state.closed() {
                    return Poll::Ready(Err(closed.clone()));
                }
                state.sleep(cx);
                return Poll::Pending;
            }
            let waiters = state.ready_waiters();
            drop(state);
            waiters.into_iter().for_each(Waker::wake);
        }
        // Encode without the lock. The first subscriber encodes a batch, and the others share the
        // bytes.
        if taken.len() == 1 {
            return Poll::Ready(Ok(run_of(&taken[0])));
        }
        let runs: SmallVec<Bytes, 16> = taken.iter().map(run_of).collect();
        Poll::Ready(Ok(join(&runs)))
    }

    /// Passes about `bytes_max` bytes of entries to `take`. Links use it and call `register`
    /// before.
    pub fn take_entries(&self, bytes_max: usize, take: &mut dyn FnMut(MailboxEntry)) {
        let mut state = self.state.lock();
        if state.take(bytes_max, false, take) {
            let waiters = state.ready_waiters();
            drop(state);
            waiters.into_iter().for_each(Waker::wake);
        }
    }

    /// Frees `cost` bytes of a send queue that were taken and are no longer pinned.
    pub fn settle(&self, cost: usize) {
        let mut state = self.state.lock();
        state.settle(cost);
        let waker = state.waker();
        let waiters = state.ready_waiters();
        drop(state);
        wake(waker);
        waiters.into_iter().for_each(Waker::wake);
    }

    /// Like `poll_take`, but passes the entries to `take`.
    pub fn poll_entries(
        &self,
        cx: &Context<'_>,
        bytes_max: usize,
        take: &mut dyn FnMut(MailboxEntry),
    ) -> Poll<Result<(), Closed>> {
        let mut state = self.state.lock();
        if !state.take(bytes_max, false, take) {
            if let Some(closed) = state.closed() {
                return Poll::Ready(Err(closed.clone()));
            }
            state.sleep(cx);
            return Poll::Pending;
        }
        let waiters = state.ready_waiters();
        drop(state);
        waiters.into_iter().for_each(Waker::wake);
        Poll::Ready(Ok(()))
    }

    /// Stores the waker for the next push. Taking entries removes it.
    pub fn register(&self, cx: &Context<'_>) {
        self.state.lock().sleep(cx);
    }

    /// Number of calls that took entries. `None` if the writer can take another entry now, or if
    /// the mailbox is closed.
    pub fn takes_if_idle(&self) -> Option<u32> {
        self.state.lock().takes_if_idle()
    }

    /// Whether the session may cause one more reply.
    pub fn has_room(&self) -> bool {
        self.state.lock().has_room()
    }

    /// Waits until the mailbox has room or is closed. A session awaits this before it reads more
    /// requests, so that replies can't accumulate.
    pub async fn room(&self) {
        self.wait(Awaited::Room).await;
    }

    /// Waits until the mailbox is at most half full or closed. With a soft limit, half of the soft
    /// limit counts.
    pub async fn half_empty(&self) {
        self.wait(Awaited::HalfEmpty).await;
    }

    async fn wait(&self, awaited: Awaited) {
        std::future::poll_fn(|cx| match self.state.lock().wait(awaited, cx) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        })
        .await;
    }

    /// For writers that can't take entries at the moment. Only closing the mailbox wakes them.
    pub fn poll_closed(&self, cx: &Context<'_>) -> Poll<Closed> {
        let mut state = self.state.lock();
        if state.wait(Awaited::End, cx) {
            return state.closed().cloned().map_or(Poll::Pending, Poll::Ready);
        }
        state.is_writer_due = false;
        Poll::Pending
    }

    /// Allows the writer to take `messages` more messages. Without any call, their number is
    /// unlimited.
    pub fn add_credit(&self, messages: u32) {
        let mut state = self.state.lock();
        let before = if state.credit == UNLIMITED { 0 } else { state.credit };
        state.credit = before.saturating_add(i64::from(messages));
        wake_writer(state);
    }
}

#[cfg(test)]
mod tests;
