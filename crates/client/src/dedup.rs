//! Drops messages that were already delivered.
//!
//! Two consecutive attachments of a session may receive the same message, for example during a
//! move. A single attachment never receives a message twice.
//!
//! The filter remembers one id for each topic and incarnation of an origin: the last one delivered.
//! An attachment receives the messages of one origin and topic in order. Ids from one incarnation
//! rise in string order. So lower ids were delivered before. After a restart, an origin may create
//! lower ids if its clock was corrected.

use std::collections::HashMap;

use super::scan::Batch;

/// Length of the id prefix that holds the incarnation of its origin.
const INCARNATION_LEN: usize = 13;
/// The filter remembers at least this many pairs of topic and incarnation, and at most twice as
/// many. A move can repeat messages of a forgotten pair.
const PAIRS_MAX: usize = 32_768;

/// The last id of each pair of topic and incarnation, in two generations. A full young generation
/// replaces the old one.
#[derive(Debug, Default)]
pub(crate) struct Deduplicator {
    young: Generation,
    old: Generation,
    /// Buffer for the lookup key: the id prefix, followed by the origin's name.
    incarnation: String,
}

/// The last id, by incarnation and topic.
type Generation = HashMap<Box<str>, HashMap<Box<str>, Box<str>, foldhash::fast::RandomState>>;

impl Deduplicator {
    /// Hides the messages of `batch` that were already delivered, and remembers the others.
    pub(crate) fn filter(&mut self, batch: &mut Batch) {
        let Some((first, last)) = batch.id_span().filter(|(first, _)| !first.is_empty()) else {
            return;
        };
        let Self { young, old, incarnation } = self;
        incarnation.clear();
        incarnation.push_str(first.get(..INCARNATION_LEN).unwrap_or_default());
        incarnation.push_str(batch.origin());
        if let Some(known) = get(young, incarnation, batch.topic()) {
            if first > &**known {
                remember(known, last);
            } else {
                hide(batch, known);
            }
            return;
        }
        let mut known = match get(old, incarnation, batch.topic()) {
            Some(known) => std::mem::take(known),
            None => Box::default(),
        };
        if first > &*known {
            remember(&mut known, last);
        } else {
            hide(batch, &mut known);
        }
        if young.values().map(HashMap::len).sum::<usize>() >= PAIRS_MAX {
            *old = std::mem::take(young);
        }
        let topics = young.entry(incarnation.as_str().into()).or_default();
        topics.insert(batch.topic().into(), known);
    }

    /// Lets earlier messages of the topic pass again, for a new subscription that requests them.
    pub(crate) fn forget(&mut self, topic: &str) {
        for topics in self.young.values_mut().chain(self.old.values_mut()) {
            topics.remove(topic);
        }
    }
}

fn get<'a>(seen: &'a mut Generation, incarnation: &str, topic: &str) -> Option<&'a mut Box<str>> {
    seen.get_mut(incarnation)?.get_mut(topic)
}

fn hide(batch: &mut Batch, known: &mut Box<str>) {
    batch.hide_through(known);
    if let Some((_, last)) = batch.id_span() {
        remember(known, last);
    }
}

/// Reuses the allocation if both ids have the same length, which is the normal case.
fn remember(known: &mut Box<str>, last: &str) {
    if known.len() == last.len() {
        // Safe Rust can't overwrite a `str` in place. Converting it to a `String` and back
        // allocates nothing.
        let mut text = std::mem::take(known).into_string();
        text.clear();
        text.push_str(last);
        *known = text.into_boxed_str();
    } else {
        *known = last.into();
    }
}
