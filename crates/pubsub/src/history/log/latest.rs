//! Topics with `latest`. Several logs can have messages of such a topic, but only one message is
//! its value.
//!
//! Each log knows the highest stamp of its topics, from its own messages and from other logs. Its
//! messages are *superseded* if they precede this stamp. They then stay only for the age of the
//! rule, and they are evicted first if room is short. The stamp outlasts its message, so a deletion
//! uncovers no earlier value. A value that is evicted leaves an item, so that readers learn of the
//! loss.

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Topic;

use super::{Item, LatestStamps, Log, LogContent, Stamp};
use crate::OnceKey;

/// Number of items that one call of `latest_after` visits at most.
const VISITED_MAX: usize = 2_000;

impl Item {
    /// Whether the item stands for a latest value that was evicted, and not deleted or superseded.
    pub(super) fn is_lost_value(&self) -> bool {
        self.before == self.last && self.highest.non_zero().is_some()
    }
}

impl Log {
    /// The topic has, or had, a message with this stamp.
    pub fn supersede(&mut self, topic: &Topic, stamp: Stamp) {
        if injected_bugs::is(InjectedBug::SupersededValueStays) {
            return;
        }
        if let Some(log) = self.topics.get_mut(topic).filter(|log| log.highest < stamp) {
            if !log.is_superseded() {
                self.journal.note(log.last());
            }
            log.highest = stamp;
            self.sizes.update(topic, log);
            log.schedule(topic, &mut self.due);
        } else if let Some(item) = self.quiet.get(topic).and_then(|it| self.traces.get_mut(&it.0))
            && item.is_lost_value()
            && item.highest < stamp
        {
            item.highest = Stamp::default();
            self.journal.note(item.last);
        }
    }

    /// The topics with `latest` whose last item is after `number`, and not after `upto`. The result
    /// ends earlier if the log has many items there.
    pub fn latest_after(&self, number: u64, upto: u64) -> LatestStamps {
        let mut stamps = LatestStamps { topics: Vec::new(), upto: upto.min(self.upto) };
        let entries = self.entries(number).take_while(|(last, _)| *last <= upto);
        for (visited, (last, entry)) in (1..).zip(entries) {
            let stamp = match entry {
                LogContent::Batch(topic) => {
                    let log = self.topics.get(topic).filter(|log| log.last() == last);
                    log.and_then(|log| log.latest_stamp())
                }
                LogContent::Trace(item) => item.highest.non_zero(),
            };
            stamps.topics.extend(entry.topic().zip(stamp).map(|(it, stamp)| (it.clone(), stamp)));
            if visited == VISITED_MAX {
                stamps.upto = last;
                break;
            }
        }
        stamps
    }

    /// Whether the log has messages, or has to report the loss of a latest value.
    pub(in crate::history) fn is_needed(&self) -> bool {
        !self.is_empty() || self.has_lost_values || self.traces.values().any(Item::is_lost_value)
    }

    /// The highest stamp of the topic, and the key of its message if this log has it.
    pub(in crate::history) fn value_key(&self, topic: &Topic) -> (Stamp, Option<OnceKey>) {
        let (highest, _) = self.value_of(topic);
        let newest = self.topics.get(topic).and_then(|log| log.batches.back());
        (highest, newest.filter(|it| !it.batch.precedes(highest)).and_then(|it| it.batch.once()))
    }

    /// `TopicItems::highest` and `TopicItems::is_value_lost`.
    pub(super) fn value_of(&self, topic: &Topic) -> (Stamp, bool) {
        let trace = || self.traces.get(&self.quiet.get(topic)?.0);
        let of_trace = || trace().map(|item| (item.highest, item.is_lost_value()));
        let known = self.topics.get(topic).map(|log| (log.highest, false)).or_else(of_trace);
        known.unwrap_or((Stamp::default(), self.has_lost_values))
    }
}
