//! Reads a topic from several logs. The bytes of an answer go to the oldest messages, because the
//! reader can take nothing behind the first message that it lacks.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashSet};
use std::sync::Arc;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::Topic;

use super::topic::{Floor, TopicLog};
use super::{Log, NOT_STORED, Since, Stamp, TopicItems};

/// Size of all batches in an answer. It must fit into a frame of a link.
const ANSWER_MAX: usize = 7 << 20;

impl Log {
    /// Messages of a topic, as far as they are newer than `since`. For a number of messages,
    /// returns the newest ones. Call `finish_topic` first, or the result can have deleted messages.
    pub fn read(&self, topic: &Topic, since: &Since, bytes_max: usize) -> TopicItems {
        Self::read_all(&[self], topic, since, bytes_max).pop().unwrap_or_default()
    }

    /// Like `read`, with one result for each log. The reader may not need the oldest messages, so
    /// each log returns its first batch even beyond `bytes_max`.
    pub fn read_all(
        logs: &[&Self],
        topic: &Topic,
        since: &Since,
        bytes_max: usize,
    ) -> Vec<TopicItems> {
        let is_unchecked = injected_bugs::is(InjectedBug::UnstoredTopicRecovered);
        let has = |log: &Self| log.coverage.has(topic) || is_unchecked;
        let topics: Vec<_> =
            logs.iter().map(|log| log.topics.get(topic).filter(|_| has(log))).collect();
        let oldest = match since {
            // A summary needs the newest message of each log.
            Since::Last(most @ 2..) | Since::Replay { most: most @ 2.., .. } if logs.len() > 1 => {
                stamp_before_newest(&topics, u64::from(*most))
            }
            _ => None,
        };
        let (mut all, mut next) = (Vec::with_capacity(logs.len()), BinaryHeap::new());
        for (index, (log, messages)) in logs.iter().zip(&topics).enumerate() {
            let unstored = || TopicItems { floor: NOT_STORED, ..TopicItems::default() };
            let mut items = if has(log) { log.state_of(topic, since) } else { unstored() };
            if let Some(messages) = messages {
                let after = log.number_before(messages, since).max(messages.last_upto(oldest));
                let hidden = log.hidden_of(topic).map_or(0, |hidden| hidden.number);
                items.has_hidden = hidden > after;
                let after = after.max(hidden);
                (items.keys, items.unlisted_upto) = log.last_keys(topic, after);
                let at = messages.index_after(after);
                next.extend(
                    messages
                        .batches
                        .get(at)
                        .map(|it| Reverse((it.batch.stamp(), index, at, after))),
                );
            } else if has(log) {
                (items.keys, items.unlisted_upto) = log.last_keys(topic, 0);
            }
            all.push(items);
        }
        let mut bytes = 0;
        while let Some(Reverse((_, index, first, after))) = next.pop() {
            let (items, Some(messages)) = (&mut all[index], topics[index]) else { continue };
            let other = next.peek().map(|Reverse((stamp, ..))| *stamp);
            for (at, logged) in (first..).zip(messages.batches.range(first..)) {
                let (batch, limit) =
                    (&logged.batch, if items.batches.is_empty() { ANSWER_MAX } else { bytes_max });
                if other.is_some_and(|other| other < batch.stamp()) {
                    next.push(Reverse((batch.stamp(), index, at, after)));
                    break;
                }
                if bytes > 0 && bytes + batch.cost() > limit {
                    (items.more, items.next) = (true, batch.stamp());
                    break;
                }
                bytes += batch.cost();
                // Encoded forms would stay in the log, so each reader gets batches of its own.
                items.batches.push(Arc::new(batch.part(after + 1..logged.last + 1, None)));
            }
        }
        all
    }

    /// The result of a read, without messages and keys.
    fn state_of(&self, topic: &Topic, since: &Since) -> TopicItems {
        let floor = self.floor_of(topic);
        let hidden = self.hidden_of(topic).filter(|hidden| hidden.number > floor.number);
        let Floor { number, at } = hidden.unwrap_or(floor);
        let is_older = matches!(since, Since::Time(ms) if at < self.time(*ms));
        let (highest, is_value_lost) = self.value_of(topic);
        TopicItems {
            floor: if is_older { 0 } else { number },
            highest,
            is_value_lost,
            ..TopicItems::default()
        }
    }

    fn number_before(&self, messages: &TopicLog, since: &Since) -> u64 {
        match since {
            Since::Position(position) => position.get(self.start).unwrap_or(0),
            Since::Time(ms) => messages.before_time(self.time(*ms)),
            Since::Last(most) | Since::Replay { most, .. } => {
                messages.before_newest(u64::from(*most))
            }
            Since::Latest => messages.before_newest(1),
        }
    }
}

/// A stamp in front of the `most` newest messages of all logs. A key counts once.
fn stamp_before_newest(topics: &[Option<&TopicLog>], most: u64) -> Option<Stamp> {
    let topics: Vec<&TopicLog> = topics.iter().flatten().copied().collect();
    if topics.iter().map(|it| it.size.messages).sum::<u64>() <= most {
        return None;
    }
    let before = |index: usize, end: usize| {
        Some((topics[index].batches.get(end.checked_sub(1)?)?.batch.stamp(), index, end - 1))
    };
    let mut next: BinaryHeap<_> =
        (0..topics.len()).filter_map(|it| before(it, topics[it].batches.len())).collect();
    let (mut found, mut keys) = (0, HashSet::new());
    while found < most {
        let (_, index, at) = next.pop()?;
        let batch = &topics[index].batches[at].batch;
        found += if batch.once().is_none_or(|key| keys.insert(key)) {
            u64::from(batch.count())
        } else {
            0
        };
        next.extend(before(index, at));
    }
    next.pop().map(|(stamp, ..)| Stamp(stamp.0.saturating_sub(1)))
}
