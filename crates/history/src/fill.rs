//! Puts missed messages into a mailbox.

use std::sync::Arc;

use waxwing_base::types::Topic;
use waxwing_pubsub::history::{Loss, MissedMessages, Position, ReadRange, Since};
use waxwing_pubsub::mailbox::{Fill, Hole};
use waxwing_pubsub::{Batch, Gap, GapReason, Mailbox};

use crate::HistoryService;

/// A topic of which a mailbox gets nothing until the missing messages are there. If it is dropped
/// before `fill`, the mailbox is behind again. A client that returns gets a gap then.
#[derive(Debug)]
pub(super) struct OpenHole<'a> {
    service: &'a HistoryService,
    mailbox: &'a Arc<Mailbox>,
    pub(super) topic: Topic,
    pub(super) hole: Hole,
    is_filled: bool,
}

impl<'a> OpenHole<'a> {
    /// `join` is `Join::number`, if a client returns. Returns `None` if nothing is missing, or if
    /// the subscription has ended.
    pub(super) fn begin(
        service: &'a HistoryService,
        mailbox: &'a Arc<Mailbox>,
        topic: &Topic,
        join: Option<u64>,
    ) -> Option<Self> {
        let hole = service.registry.begin_fill(mailbox, topic, join)?;
        Some(Self { service, mailbox, topic: topic.clone(), hole, is_filled: false })
    }

    pub(super) fn wanted(&self, since: Since) -> ReadRange {
        ReadRange { since, upto: Some(self.hole.upto.clone()), most: u32::MAX }
    }

    pub(super) fn fill(mut self, fill: Fill) {
        self.put(fill);
    }

    fn put(&mut self, fill: Fill) {
        self.is_filled = true;
        self.service.registry.fill(self.mailbox, &self.topic, &self.hole, fill);
    }
}

impl Drop for OpenHole<'_> {
    fn drop(&mut self) {
        if !self.is_filled {
            let reached = self.hole.after.clone();
            let gap = reached.is_none().then(|| gap(&self.topic, &self.hole, Loss::NoAnswer));
            self.put(Fill { reached, gap, ..Fill::default() });
        }
    }
}

/// Messages of the hole may be missing, and no log has them.
pub(super) fn gap(topic: &Topic, hole: &Hole, loss: Loss) -> Gap {
    let reason = match loss {
        Loss::NoAnswer => GapReason::Link,
        Loss::UnknownStart => GapReason::MemberLost,
        Loss::Evicted | Loss::RuleIsNewer | Loss::InvalidPosition => hole.reason,
    };
    Gap { topics: vec![topic.clone()], ..Gap::possible(None, reason) }
}

/// The part of a mailbox that missed messages may use at a time. New messages of other topics need
/// the rest.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) room: usize,
    is_empty: bool,
}

impl Page {
    pub(super) fn new(mailbox: &Mailbox) -> Self {
        Self { room: mailbox.report().limit / 4, is_empty: true }
    }

    /// Takes the messages that fit. The first batch always does. Also returns the position after
    /// them, if others follow.
    pub(super) fn take(&mut self, missed: &MissedMessages) -> (Vec<Arc<Batch>>, Option<Position>) {
        let mut taken = Vec::new();
        for batch in &missed.batches {
            if !self.is_empty && batch.cost() > self.room {
                return (taken, Some(batch.position_before()));
            }
            self.is_empty = false;
            self.room = self.room.saturating_sub(batch.cost());
            taken.push(batch.clone());
        }
        (taken, missed.more.then(|| missed.position.clone()))
    }
}

/// The position of a client before it receives these messages. `None` if it misses nothing.
pub(super) fn begin_of(missed: &MissedMessages) -> Option<Position> {
    match missed.batches.first() {
        Some(first) => Some(first.position_before()),
        // All missing messages follow in a later page.
        None => missed.more.then(|| missed.position.clone()),
    }
}

/// The parts of a fill that keep the client from receiving these messages or their repeats later.
pub(super) fn end_of(missed: &MissedMessages) -> Fill {
    let (position, beyond) = (missed.position.clone(), missed.beyond.clone());
    let (replaced, keys) = (missed.replaced.clone(), missed.keys.clone());
    Fill { position, beyond, replaced, keys, ..Fill::default() }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::SessionId;
    use waxwing_pubsub::Mailbox;

    use super::super::tests::{batch, position};
    use super::{MissedMessages, Page, begin_of};

    #[test]
    fn page_takes_at_least_one_batch() {
        let mailbox = Mailbox::new(1, SessionId([1; 16]), 16_000);
        let read = |first: u64, count| batch(first, count).part(0..100, Some(position(99))).into();
        let missed = MissedMessages {
            batches: vec![read(5, 1), read(7, 1), read(8, 3), read(20, 1)],
            position: position(30),
            more: true,
            ..MissedMessages::default()
        };
        let mut page = Page::new(&mailbox);
        let mut take = |missed| {
            let (taken, reached) = page.take(missed);
            (taken.len(), reached)
        };
        assert_eq!(take(&missed), (2, Some(position(7))));
        assert_eq!(take(&missed), (0, Some(position(4))), "all topics share the room");
        let large = MissedMessages { batches: vec![read(1, 10)], ..MissedMessages::default() };
        let (taken, reached) = Page::new(&mailbox).take(&large);
        assert_eq!((taken.len(), reached), (1, None));
    }

    #[test]
    fn reply_never_claims_messages_of_later_pages() {
        let batch = batch(7, 1).part(0..100, Some(position(99))).into();
        for (batches, more, expected) in [
            (vec![batch], true, Some(position(6))),
            (vec![], true, Some(position(30))),
            (vec![], false, None),
        ] {
            let missed = MissedMessages {
                batches,
                position: position(30),
                more,
                ..MissedMessages::default()
            };
            assert_eq!(begin_of(&missed), expected);
        }
    }
}
