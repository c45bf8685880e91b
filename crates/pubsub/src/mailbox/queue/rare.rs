//! State that few mailboxes need: those that are closed, that have lost messages, that are too full,
//! whose line is slow, or that tasks wait for.

use std::task::Waker;
use std::time::Duration;

use waxwing_base::types::Time;

use super::{Awaited, QueueState};
use crate::GapReason;
use crate::gap::{Dropped, GapCounts};
use crate::mailbox::Closed;
use crate::mailbox::pacing::Pacing;

#[derive(Debug, Default)]
pub(in crate::mailbox) struct RareState {
    closed: Option<Closed>,
    /// Present while new messages are dropped.
    pub(super) dropping: Option<Box<Dropped>>,
    /// Present while the client's line is slow.
    pub(in crate::mailbox) pacing: Option<Box<Pacing>>,
    pub(super) waiting: Vec<(Awaited, Waker)>,
    /// Since when the mailbox is above its soft limit.
    pub(super) over_soft_limit_since: Option<Time>,
    pub(super) dropped: u64,
    pub(super) gaps: GapCounts,
}

impl RareState {
    /// Whether all fields have their initial values, so that the state can be freed.
    fn is_unused(&self) -> bool {
        self.closed.is_none()
            && self.dropping.is_none()
            && self.pacing.is_none()
            && self.waiting.is_empty()
            && self.over_soft_limit_since.is_none()
            && self.dropped == 0
            && self.gaps.iter().all(|count| *count == 0)
    }
}

impl QueueState {
    /// Creates the state on first use.
    pub(in crate::mailbox) fn rare(&mut self) -> &mut RareState {
        self.rare.get_or_insert_default()
    }

    /// Frees the memory if it is not needed any more.
    #[inline]
    pub(super) fn shrink_rare(&mut self) {
        if self.rare.as_ref().is_some_and(|rare| rare.is_unused()) {
            self.rare = None;
        }
    }

    /// Removes a writer that also waits for the end of the mailbox. The end wakes a sleeping writer
    /// in any case.
    #[inline]
    pub(super) fn forget_end_waiter(&mut self, writer: &Waker) {
        if let Some(rare) = &mut self.rare {
            let others = |(awaited, waker): &(Awaited, Waker)| {
                *awaited != Awaited::End || !waker.will_wake(writer)
            };
            rare.waiting.retain(others);
        }
    }

    /// Why the mailbox is closed. `None` if it is open.
    #[inline]
    pub(in crate::mailbox) fn closed(&self) -> Option<&Closed> {
        self.rare.as_ref()?.closed.as_ref()
    }

    #[inline]
    pub(in crate::mailbox) fn is_closed(&self) -> bool {
        self.closed().is_some()
    }

    /// Keeps the first reason. Values that wait for the line end with the connection.
    pub(in crate::mailbox) fn close(&mut self, why: Closed) {
        self.rare().closed.get_or_insert(why);
        self.rare().pacing = None;
        self.activate();
    }

    #[inline]
    pub(in crate::mailbox) fn pacing(&self) -> Option<&Pacing> {
        self.rare.as_ref()?.pacing.as_deref()
    }

    #[inline]
    pub(in crate::mailbox) fn pacing_mut(&mut self) -> Option<&mut Pacing> {
        self.rare.as_mut()?.pacing.as_deref_mut()
    }

    #[inline]
    pub(in crate::mailbox) fn is_dropping(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.dropping.is_some())
    }

    /// Number of messages that were dropped since the beginning.
    pub(in crate::mailbox) fn dropped(&self) -> u64 {
        self.rare.as_ref().map_or(0, |rare| rare.dropped)
    }

    pub(in crate::mailbox) fn count_dropped(&mut self, messages: u64) {
        self.rare().dropped += messages;
    }

    pub(in crate::mailbox) fn count_gap(&mut self, reason: GapReason) {
        self.rare().gaps[reason as usize] += 1;
        self.activate();
    }

    pub(in crate::mailbox) fn take_gaps(&mut self) -> GapCounts {
        self.rare.as_mut().map(|rare| std::mem::take(&mut rare.gaps)).unwrap_or_default()
    }

    pub(in crate::mailbox) fn gaps(&self) -> GapCounts {
        self.rare.as_ref().map(|rare| rare.gaps).unwrap_or_default()
    }

    /// Whether the mailbox has been above its soft limit for too long. `bytes` are in the mailbox
    /// now.
    pub(in crate::mailbox) fn is_over_soft_limit(&mut self, bytes: usize, now: Time) -> bool {
        if self.soft_limit.is_none_or(|soft_limit| bytes <= soft_limit.get()) {
            self.note_under_soft_limit();
            return false;
        }
        let soft_for = Duration::from_millis(self.soft_for_ms.into());
        now - *self.rare().over_soft_limit_since.get_or_insert(now) >= soft_for
    }

    #[inline]
    pub(super) fn note_under_soft_limit(&mut self) {
        if let Some(rare) = &mut self.rare {
            rare.over_soft_limit_since = None;
        }
    }
}
