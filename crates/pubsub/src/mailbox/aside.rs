//! Messages for a subscription whose answer can take seconds, and can be a refusal.
//!
//! Invariants:
//!
//! - The writer gets no message and no gap of such a topic before `Mailbox::answer`.
//! - Messages of other topics pass, and new messages leave half of the mailbox to them.

use waxwing_base::types::Topic;

use super::behind::wake_after_change;
use super::entry::GAP_COST;
use super::queue::QueueState;
use super::{Mailbox, MailboxEntry};
use crate::Gap;

impl Mailbox {
    /// Keeps the topic's messages apart until `answer` or `drop_aside`. Call this before the
    /// subscription begins.
    pub fn set_aside(&self, topic: &Topic) {
        self.state.lock().held.get_or_insert_default().aside.entry(topic.clone()).or_default();
    }

    /// Drops what is set aside for a subscription that has ended.
    pub fn drop_aside(&self, topic: &Topic) {
        let mut state = self.state.lock();
        if let Some(entries) = state.held.as_mut().and_then(|held| held.aside.remove(topic)) {
            state.bytes -= entries.iter().map(MailboxEntry::cost).sum::<usize>();
            state.release();
            state.end_dropping();
            wake_after_change(state);
        }
    }
}

impl QueueState {
    pub(super) fn is_aside(&self, topic: &Topic) -> bool {
        self.held.as_ref().is_some_and(|held| held.aside.contains_key(topic))
    }

    /// Adds a gap to each topic that is set aside and that this gap concerns. Returns the gap for
    /// the other topics, if it has any.
    pub(super) fn set_gap_aside(&mut self, mut gap: Gap) -> Option<Gap> {
        let Some(held) = &mut self.held else { return Some(gap) };
        let (is_for_all, mut added) = (gap.topics.is_empty(), 0);
        for (topic, entries) in &mut held.aside {
            let follows_gap = matches!(entries.last(), Some(MailboxEntry::Gap(_)));
            if !follows_gap && (is_for_all || gap.topics.contains(topic)) {
                let own = Gap { topics: vec![topic.clone()], ..Gap::possible(None, gap.reason) };
                entries.push(MailboxEntry::gap(own));
                added += 1;
            }
        }
        gap.topics.retain(|topic| !held.aside.contains_key(topic));
        self.add_bytes(added * GAP_COST);
        (0..added).for_each(|_| self.count_gap(gap.reason));
        (is_for_all || !gap.topics.is_empty()).then_some(gap)
    }
}
