//! Events of a topic with history that its rule does not keep, such as `typing`.
//!
//! They are published like the messages of a topic without history. Their numbers are in the same
//! order as those of the kept messages, and clients raise their positions with each message id.
//!
//! Invariants:
//!
//! - Such an event never overtakes a kept message of its node. If it would, a subscriber by name
//!   does not receive it.
//! - Its loss causes no gap for a subscriber by name. So a gap always concerns kept messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;
use waxwing_base::history_rules::KeptEvents;
use waxwing_base::types::{Time, Topic};

use super::push::is_excluded;
use super::{Delivery, Registry};
use crate::web::{DEFAULT_EVENT, event_of};
use crate::{Batch, Mailbox, Messages};

#[derive(Debug, Default)]
pub(super) struct EventRules {
    /// Whether `rules` has a value. Otherwise, a publish costs only this load.
    is_on: AtomicBool,
    rules: RwLock<Option<Arc<dyn KeptEvents>>>,
}

impl Registry {
    /// Replaces the rules. `None` if no rule names events.
    pub fn set_kept_events(&self, rules: Option<Arc<dyn KeptEvents>>) {
        let mut current = self.event_rules.rules.write();
        self.event_rules.is_on.store(rules.is_some(), Ordering::Relaxed);
        *current = rules;
    }

    /// Whether any rule names events.
    #[inline]
    pub fn selects_events(&self) -> bool {
        self.event_rules.is_on.load(Ordering::Relaxed)
    }

    /// Calls `read` with the names of the kept events, unless the topic keeps all or has no
    /// history.
    fn with_names<R>(&self, topic: &Topic, read: impl FnOnce(&[String]) -> R) -> Option<R> {
        if !self.selects_events() || self.history.keep(topic).is_none() {
            return None;
        }
        self.event_rules.rules.read().as_ref()?.of_topic(topic).map(read)
    }

    /// Whether the topic has history, but keeps none of these messages.
    pub fn leaves_out(&self, topic: &Topic, messages: &Messages) -> bool {
        let none = |names: &[String]| !messages.iter().any(|(_, fields)| is_kept(names, fields));
        self.with_names(topic, none).unwrap_or_default()
    }

    /// Splits messages in their order, so that history keeps each part completely or not at all.
    /// `None` if they need no split.
    pub fn split_by_history(&self, topic: &Topic, messages: &Messages) -> Option<Vec<Messages>> {
        let split = |names: &[String]| {
            let are_kept: Vec<bool> = messages.iter().map(|(_, it)| is_kept(names, it)).collect();
            let lengths: Vec<usize> = are_kept.chunk_by(PartialEq::eq).map(<[_]>::len).collect();
            (lengths.len() > 1).then(|| messages.split(&lengths))
        };
        self.with_names(topic, split).flatten()
    }

    /// Whether no log has this batch, and its topic keeps only some events.
    #[inline]
    pub(super) fn is_unkept(&self, batch: &Batch) -> bool {
        self.selects_events()
            && batch.start().is_none()
            && self.with_names(batch.topic(), |_| ()).is_some()
    }

    /// Pushes such a batch to subscribers by name. Returns how many of them get one copy for each
    /// match.
    pub(super) fn push_all_unkept(
        &self,
        batch: &Arc<Batch>,
        mailboxes: &[Arc<Mailbox>],
        now: Time,
        delivery: &mut Delivery,
    ) -> u64 {
        let may_overtake =
            !batch.is_local() && self.history.progress.lock().is_doubted(batch.origin());
        let mut each_match = 0;
        for mailbox in mailboxes.iter().filter(|mailbox| !is_excluded(batch, mailbox)) {
            if mailbox.wants_each_match() {
                each_match += 1;
                self.record(mailbox.push(batch, now), batch, mailbox, delivery);
            } else if !may_overtake {
                self.record(mailbox.push_unkept(batch, now), batch, mailbox, delivery);
            }
        }
        each_match
    }
}

/// `fields` has the format of `Span::fields`.
fn is_kept(names: &[String], fields: &[u8]) -> bool {
    let event = Some(event_of(fields)).filter(|event| !event.is_empty()).unwrap_or(DEFAULT_EVENT);
    names.iter().any(|name| name == event)
}
