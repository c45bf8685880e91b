//! Marks: a quiet topic sends its position to its subscribers from time to time. Positions then
//! stay valid although old messages are evicted.
//!
//! Invariant: a topic gets a mark at least twice within its own age limit, whatever the rules of
//! other topics are.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use waxwing_base::history_rules::Keep;
use waxwing_base::types::{Namespace, Time, Topic};

use super::{Delivery, Registry, SLICE, STRIPES};
use crate::{Batch, Origin};

/// The longest period is 2 to this power in seconds. It visits one stripe each second.
const EXPONENT_MAX: u32 = STRIPES.ilog2();

/// A set of intervals between marks. Bit n stands for a period of 2^n seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Periods(u16);

impl Periods {
    pub const ALL: Self = Self(u16::MAX);

    fn of(keep: Keep) -> Self {
        let seconds = (keep.age / 2).as_secs().saturating_sub(1).max(1);
        Self(1 << seconds.ilog2().min(EXPONENT_MAX))
    }

    /// The periods whose turn it is in this stripe and second.
    fn due(stripe: usize, second: usize) -> Self {
        let is_due = |it: &u32| stripe >> (EXPONENT_MAX - it) == second % (1 << it);
        Self((0..=EXPONENT_MAX).filter(is_due).map(|exponent| 1 << exponent).sum())
    }
}

impl Registry {
    /// Notes the period of a topic that is new in its stripe.
    pub(super) fn note_period(&self, topic: &Topic) {
        if let Some(keep) = self.history.keep(topic) {
            self.periods[Self::stripe_of(topic)].fetch_or(Periods::of(keep).0, Ordering::Relaxed);
        }
    }

    /// Call this at a change of the rules, and again between two calls of `push_marks`. `changed`
    /// is the result of `HistoryRules::differences`.
    pub fn note_rules(&self, changed: Option<&[Namespace]>) {
        let has_topics = |name: &Namespace| self.namespace_topics.has_any(name);
        if changed.is_none_or(|names| names.len() > SLICE || names.iter().any(has_topics)) {
            self.periods.iter().for_each(|it| it.store(Periods::ALL.0, Ordering::Relaxed));
        }
    }

    /// The stripes whose topics may need marks in this second, with the periods of these topics.
    pub fn due_marks(&self, second: usize) -> Vec<(usize, Periods)> {
        let stripes = self.periods.iter().map(|it| it.load(Ordering::Relaxed)).enumerate();
        let used = stripes.filter(|(_, periods)| *periods != 0);
        let due = used.map(|(stripe, used)| (stripe, used & Periods::due(stripe, second).0));
        due.filter(|(_, due)| *due != 0).map(|(stripe, due)| (stripe, Periods(due))).collect()
    }

    /// Sends marks for the topics of a stripe that have one of these periods.
    pub fn push_marks(&self, stripe: usize, due: Periods, origin: &Arc<Origin>, now: Time) {
        let rules = self.history.rules.read().now().clone();
        let topics: Vec<Topic> = {
            let topics = self.stripes[stripe].lock();
            self.periods[stripe].store(0, Ordering::Relaxed);
            if rules.is_empty() { Vec::new() } else { topics.keys().cloned().collect() }
        };
        let mut used = 0;
        for topic in &topics {
            let period = rules.of(topic).map_or(0, |keep| Periods::of(keep).0);
            used |= period;
            if period & due.0 != 0 {
                self.push_mark(topic, origin, now);
            }
        }
        self.periods[stripe].fetch_or(used, Ordering::Relaxed);
    }

    /// Sends a mark to all subscribers that have everything, apart from Redis clients. The topic's
    /// lock is free after each `registry::SLICE` of them.
    fn push_mark(&self, topic: &Topic, origin: &Arc<Origin>, now: Time) {
        let (mut from, mut more) = (0, true);
        while more {
            let mut delivery = Delivery::default();
            {
                let stripe = self.stripe(topic).lock();
                // A push in slices carries a newer position to the same subscribers.
                let entry = stripe.get(topic).filter(|entry| !entry.subscribers.in_slices());
                let Some(entry) = entry else { return };
                let all = entry.subscribers.as_slice();
                let position = self.position_of_topic(topic);
                let mark = Arc::new(Batch::mark(topic.clone(), origin.clone(), position));
                let slice = all.iter().skip(from).take(SLICE);
                for mailbox in slice.filter(|mailbox| !mailbox.wants_each_match()) {
                    let pushed = mailbox.push_kept(&mark, &|| false, now);
                    self.record(pushed, &mark, mailbox, &mut delivery);
                }
                from += SLICE;
                more = from < all.len();
            }
        }
    }
}
