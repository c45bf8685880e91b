//! The progress of a copy on another node.

use std::collections::HashMap;
use std::time::Duration;

use waxwing_base::types::{Time, Topic};

use super::Part;
use crate::history::log::Log;

/// A copy that gets no part for this time may have to start again.
const INTERRUPTED_MAX: Duration = Duration::from_secs(60);

/// A place in a log, from which the copy on another node continues.
///
/// A log forgets topics that have had no messages for a long time, or if there are too many. A copy
/// that has not passed their last messages does not know whether it has all messages of its older
/// topics (`Log::extend`). So after a long interruption, the copy starts again. While it grows, it
/// continues. Otherwise, the copy of a large log could start again forever.
#[derive(Debug, Clone, Default)]
pub struct Cursor {
    /// The other node has everything up to this number.
    pub upto: u64,
    /// The last part had everything that the log had.
    pub has_all: bool,
    /// The end of the last part.
    sent_upto: u64,
    /// The other node has the keys of all evicted messages up to this number. They travel with the
    /// oldest item of their topic, so this number rises only after a part reaches the log's end.
    keys_upto: u64,
    /// Until then, the last such key that was sent of each topic.
    sent_keys: HashMap<Topic, u64>,
    /// When the copy last got a part. `None` if that is unknown.
    continued: Option<Time>,
}

impl Cursor {
    /// For a node that has the log up to this number. 0 for a node without a copy.
    pub fn at(upto: u64) -> Self {
        Self { upto, ..Self::default() }
    }

    /// The next part. It begins the copy again if the log no longer goes back far enough.
    pub fn part(&mut self, log: &Log, bytes_max: usize, now: Time) -> Part {
        let is_late = self.continued.is_none_or(|at| now.since(at) >= INTERRUPTED_MAX);
        if is_late && self.upto < log.floor() {
            *self = Self::at(0);
        }
        let has_arrived = self.upto >= self.sent_upto;
        if has_arrived && self.has_all {
            self.keys_upto = self.sent_upto;
        }
        if !has_arrived || self.has_all {
            self.sent_keys = HashMap::new();
        }
        self.continued = Some(now);
        let keys_upto = |topic: &Topic| *self.sent_keys.get(topic).unwrap_or(&self.keys_upto);
        let items = log.after_with_keys(self.upto, |it| keys_upto(it).min(self.upto), bytes_max);
        for item in &items.items {
            if let Some((used, topic)) = item.keys.last().zip(item.topic()) {
                self.sent_keys.insert(topic.clone(), used.first);
            }
        }
        (self.has_all, self.sent_upto) = (items.upto >= log.upto(), items.upto);
        Part { after: self.upto, items, generation: None, ended_at: None }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::history_rules::{HistoryRules, Keep};
    use waxwing_base::types::Time;

    use super::Cursor;
    use crate::history::log::Log;
    use crate::history::log::tests::{batch, origin, topic};
    use crate::once::OnceKey;

    /// Each part has one item, so the copy passes the evicted messages before their keys arrive.
    #[test]
    fn copy_receives_each_evicted_key_once() {
        let (origin, rules) = (origin(7), HistoryRules::default());
        let [kept, gone, other] = ["kept", "gone", "other"].map(|name| topic("default", name));
        let (mut log, mut copy) = (Log::new(origin.start()), Log::new(origin.start()));
        let (mut cursor, mut number, mut sent) = (Cursor::at(0), 0, 0);
        for topics in [&[&kept, &gone, &other, &kept, &gone][..], &[&kept, &kept], &[&kept]] {
            for topic in topics {
                number += 1;
                let mut batch = batch(&origin, topic, (number, 1), 0, 10);
                batch.set_key(OnceKey::from_bits(number), None);
                log.append(&batch, None, Keep { messages: 1, ..Keep::DEFAULT }, Time::ZERO);
            }
            log.evict(&gone);
            while cursor.upto < log.upto() {
                let items = cursor.part(&log, 1, Time::ZERO).items;
                sent += items.items.iter().map(|item| item.keys.len()).sum::<usize>();
                cursor.upto = items.upto;
                copy.extend(items, &rules);
            }
        }
        let numbers = |topic| copy.keys_after(topic, 0, 0).keys.into_iter().map(|it| it.first);
        assert_eq!(Vec::from_iter(numbers(&kept)), [1, 4, 6, 7, 8]);
        assert_eq!(Vec::from_iter(numbers(&gone)), [2, 5]);
        assert_eq!(sent, 4);
    }

    /// The topic evicts a message after each part, so each part begins with its oldest item.
    #[test]
    fn copy_of_busy_topic_receives_no_key_again() {
        let (origin, topic) = (origin(7), topic("default", "busy"));
        let (mut log, mut cursor, mut sent) = (Log::new(origin.start()), Cursor::at(0), Vec::new());
        for number in 1..=30 {
            let mut batch = batch(&origin, &topic, (number, 1), 0, 10);
            batch.set_key(OnceKey::from_bits(number), None);
            log.append(&batch, None, Keep { messages: 5, ..Keep::DEFAULT }, Time::ZERO);
            if number >= 20 {
                let items = cursor.part(&log, 1, Time::ZERO).items;
                sent.extend(items.items.iter().flat_map(|item| &item.keys).map(|used| used.first));
                cursor.upto = items.upto;
            }
        }
        assert_eq!(sent, Vec::from_iter(1..=25));
    }

    /// The log has forgotten a topic whose last message was later than all others.
    #[test]
    fn only_interrupted_copy_starts_again() {
        let origin = origin(7);
        let mut log = Log::new(origin.start());
        for (number, name) in (1..).zip(["a", "b", "c", "d", "forgotten"]) {
            let keep = Keep { latest: name != "forgotten", ..Keep::DEFAULT };
            let batch = batch(&origin, &topic("default", name), (number, 1), 0, 10);
            log.append(&batch, None, keep, Time::ZERO);
        }
        let mut now = Time::ZERO + 2 * Keep::MAX.age;
        while log.expire(now) {}
        assert_eq!(log.floor(), 5);
        let mut cursor = Cursor::at(0);
        let after = [0, 40, 40, 61].map(|seconds| {
            now = now + Duration::from_secs(seconds);
            let part = cursor.part(&log, 1, now);
            cursor.upto = part.items.upto;
            part.after
        });
        assert_eq!(after, [0, 1, 2, 0]);
    }
}
