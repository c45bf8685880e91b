//! The mailbox of a group's member. The group counts the credit, and keeps the messages that wait
//! for it. They are *reserved*: their bytes count against the mailbox, which doesn't have them.
//!
//! Invariant: each reservation ends with an `unreserve` of the same size.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Waker;

use waxwing_base::types::Time;

use super::queue::UNLIMITED;
use super::{Mailbox, MailboxEntry, PushOutcome, wake_writer};
use crate::Batch;

impl Mailbox {
    /// Call this before the first subscription. Returns the credit that the client has sent so far.
    pub fn set_member(&self) -> Option<i64> {
        self.is_member.store(true, Ordering::Relaxed);
        // With `UNLIMITED`, the writer would take the reserved bytes too.
        let credit = std::mem::replace(&mut self.state.lock().credit, UNLIMITED - 1);
        (credit != UNLIMITED).then_some(credit)
    }

    pub fn is_member(&self) -> bool {
        self.is_member.load(Ordering::Relaxed)
    }

    pub fn is_almost_full(&self) -> bool {
        let state = self.state.lock();
        state.bytes > state.limit / 4 * 3 || state.is_dropping()
    }

    /// Lower for a mailbox with more room.
    pub fn fullness(&self) -> (bool, usize) {
        let state = self.state.lock();
        (state.is_dropping(), state.bytes)
    }

    /// Queues the gaps for dropped messages at once, because no message follows.
    pub fn report_dropped(&self) {
        let mut state = self.state.lock();
        state.append_dropped();
        wake_writer(state);
    }

    /// Whether the mailbox is open and at most half full, apart from these reserved bytes.
    pub fn has_room_beside(&self, reserved: usize) -> bool {
        let state = self.state.lock();
        !state.is_closed() && state.bytes.saturating_sub(reserved) <= state.half()
    }

    /// Like `push`, but only the batch's bytes count.
    pub fn reserve(&self, batch: &Batch, now: Time) -> PushOutcome {
        let mut state = self.state.lock();
        let reserved = state.reserve(batch, now);
        wake_writer(state);
        reserved
    }

    /// Reserves bytes in place of another mailbox, unless this one would be almost full.
    pub fn take_over(&self, bytes: usize) -> bool {
        let mut state = self.state.lock();
        let fits = !state.is_closed() && state.bytes + bytes <= state.limit / 4 * 3;
        state.add_bytes(if fits { bytes } else { 0 });
        fits
    }

    pub fn unreserve(&self, bytes: usize) {
        let mut state = self.state.lock();
        state.bytes = state.bytes.saturating_sub(bytes);
        state.end_dropping();
        let waiters = state.ready_waiters();
        wake_writer(state);
        waiters.into_iter().for_each(Waker::wake);
    }

    /// Queues a batch that was reserved, whatever the limit.
    pub fn push_reserved(&self, batch: &Arc<Batch>) {
        let mut state = self.state.lock();
        if !state.is_closed() {
            state.append(MailboxEntry::Batch(batch.clone()));
        }
        wake_writer(state);
    }
}
