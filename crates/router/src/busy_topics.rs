//! Estimates which topics have the most messages, while an operator watches.
//!
//! About one of 16 messages is a sample, so the other messages cost almost nothing. The estimate
//! covers only messages that were published on this node.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::{Time, Topic};

use super::RouterHandle;

/// One of 2^`SAMPLE_BITS` messages is a sample.
const SAMPLE_BITS: u32 = 4;
/// Sampling ends this long after the last request for busy topics.
const SAMPLED_FOR: Duration = Duration::from_secs(10);
/// A rate covers the samples of one to two windows.
const WINDOW: Duration = Duration::from_secs(5);
/// Without samples of at least this time, there are no rates.
const RATE_MIN: Duration = Duration::from_millis(500);
/// The maximum number of topics in one window. Above it, topics with few samples are dropped.
const TOPICS_MAX: usize = 1_024;

/// A topic, and how many messages per second it has.
#[derive(Debug, Clone, PartialEq)]
pub struct BusyTopic {
    pub topic: Topic,
    pub published: f64,
}

#[derive(Debug, Default)]
pub(super) struct BusyTopics {
    /// Until when to take samples, in milliseconds of the clock.
    until_ms: AtomicU64,
    samples: Mutex<Samples>,
}

#[derive(Debug, Default)]
struct Samples {
    current: Window,
    previous: Window,
}

#[derive(Debug, Default)]
struct Window {
    since: Time,
    by_topic: HashMap<Topic, u64>,
}

/// A pseudorandom number below 16 for a message. If it were regular, a publisher that alternates
/// between topics could have samples of only one.
const fn draw(before: u64) -> u32 {
    (before.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> (u64::BITS - SAMPLE_BITS)) as u32
}

/// Whether a publish of `count` messages has a sample. `before` is the number of messages that the
/// thread had published.
pub(super) const fn has_sample(before: u64, count: u32) -> bool {
    draw(before) < count
}

/// The number of samples in this publish. On average, it is a 16th of `count`.
fn samples(before: u64, count: u32) -> u64 {
    let rest = count % (1 << SAMPLE_BITS);
    u64::from(count >> SAMPLE_BITS) + u64::from(draw(before) < rest)
}

impl Window {
    fn add(&mut self, topic: &Topic, samples: u64) {
        if let Some(count) = self.by_topic.get_mut(topic) {
            *count += samples;
            return;
        }
        if self.by_topic.len() >= TOPICS_MAX {
            // All topics lose the same number, so the busy ones stay. This happens at most once for
            // `TOPICS_MAX` samples.
            self.by_topic.retain(|_, count| {
                *count -= 1;
                *count > 0
            });
        }
        if self.by_topic.len() < TOPICS_MAX {
            self.by_topic.insert(topic.clone(), samples);
        }
    }
}

impl Samples {
    /// Begins a new window if the current one is long enough.
    fn rotate(&mut self, now: Time) {
        if now - self.current.since >= WINDOW {
            let next = Window { since: now, by_topic: HashMap::new() };
            self.previous = std::mem::replace(&mut self.current, next);
        }
    }

    fn busiest(&self, now: Time, most: usize, is_shown: impl Fn(&Topic) -> bool) -> Vec<BusyTopic> {
        let elapsed = now - self.previous.since;
        if elapsed < RATE_MIN {
            return Vec::new();
        }
        let (current, previous) = (&self.current.by_topic, &self.previous.by_topic);
        let all = current
            .iter()
            .map(|(topic, count)| (topic, count + previous.get(topic).copied().unwrap_or(0)));
        let ended = previous.iter().filter(|(topic, _)| !current.contains_key(*topic));
        let all = all.chain(ended.map(|(topic, count)| (topic, *count)));
        let mut all: Vec<_> = all.filter(|(topic, _)| is_shown(topic)).collect();
        all.sort_unstable_by_key(|(topic, count)| (Reverse(*count), topic.hash64()));
        let published = |count: u64| (count << SAMPLE_BITS) as f64 / elapsed.as_secs_f64();
        let busiest = all.into_iter().take(most);
        busiest
            .map(|(topic, count)| BusyTopic { topic: topic.clone(), published: published(count) })
            .collect()
    }
}

impl BusyTopics {
    /// Counts a publish with a sample.
    #[cold]
    pub(super) fn add(&self, topic: &Topic, before: u64, count: u32, now: Time) {
        if now.as_millis() >= self.until_ms.load(Ordering::Relaxed) {
            return;
        }
        // A publisher never waits for this lock, so the estimate can miss a sample.
        if let Some(mut all) = self.samples.try_lock() {
            all.current.add(topic, samples(before, count));
        }
    }

    fn busiest(&self, now: Time, most: usize, is_shown: impl Fn(&Topic) -> bool) -> Vec<BusyTopic> {
        let mut samples = self.samples.lock();
        let until_ms = self.until_ms.swap((now + SAMPLED_FOR).as_millis(), Ordering::Relaxed);
        if now.as_millis() >= until_ms {
            let begin = || Window { since: now, by_topic: HashMap::new() };
            *samples = Samples { current: begin(), previous: begin() };
        }
        samples.rotate(now);
        samples.busiest(now, most, is_shown)
    }
}

impl RouterHandle {
    /// The busiest topics of the last seconds, at most `most`. The first call starts the sampling.
    /// It ends soon after the last call.
    pub fn busy_topics(&self, most: usize, is_shown: impl Fn(&Topic) -> bool) -> Vec<BusyTopic> {
        self.0.busy_topics.busiest(self.0.clock.now(), most, is_shown)
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{ClusterName, Namespace, Time, Topic, TopicHasher};

    use super::{BusyTopics, TOPICS_MAX, has_sample, samples};

    fn topic(name: &str) -> Topic {
        let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
        hasher.topic(&Namespace::default(), name, 100).unwrap()
    }

    /// Publishes as the router does.
    fn publish(busy: &BusyTopics, topic: &Topic, published: &mut u64, count: u32, now: Time) {
        if has_sample(*published, count) {
            busy.add(topic, *published, count, now);
        }
        *published += u64::from(count);
    }

    fn busiest(busy: &BusyTopics, most: usize, now: Time) -> Vec<(String, f64)> {
        let rows = busy.busiest(now, most, |_| true);
        rows.into_iter().map(|row| (row.topic.to_string(), row.published)).collect()
    }

    #[test]
    fn one_of_sixteen_messages_is_a_sample() {
        // Also for a publisher that takes turns between 16 topics.
        for (first, step, expected) in [(0, 1, 1_000), (3, 16, 62), (11, 16, 62)] {
            let messages = (first..16_000).step_by(step);
            let found = messages.filter(|before| has_sample(*before, 1)).count();
            assert!(found.abs_diff(expected) <= 5, "{found} instead of {expected}");
        }
        for count in [0, 1, 5, 16, 24, 1_000] {
            let mut found = 0;
            for before in (0..1_600).map(|n| n * u64::from(count)) {
                assert_eq!(has_sample(before, count), samples(before, count) > 0);
                found += samples(before, count);
            }
            assert!(found.abs_diff(100 * u64::from(count)) <= 10, "{found} for {count}");
        }
    }

    #[test]
    fn busiest_topics_come_first_with_their_rates() {
        let (busy, mut published) = (BusyTopics::default(), 0);
        let [room, lobby, rare] = ["room", "lobby", "rare"].map(topic);
        let at = |s: u64| Time::from_millis(1_000_000 + s * 1_000);
        publish(&busy, &rare, &mut published, 1_600, at(0));
        assert_eq!(busiest(&busy, 9, at(0)), [], "samples begin with the first request");
        for second in 0..20 {
            for _ in 0..100 {
                publish(&busy, &lobby, &mut published, 1, at(second));
                publish(&busy, &room, &mut published, 16, at(second));
            }
            let rows = busiest(&busy, 2, at(second + 1));
            let names: Vec<_> = rows.iter().map(|(name, _)| name.as_str()).collect();
            assert_eq!(names, ["room", "lobby"]);
            assert_eq!(rows[0].1, 1_600.0);
            assert!((30.0..200.0).contains(&rows[1].1), "{rows:?}");
        }
        let only_lobby = busy.busiest(at(20), 9, |topic| *topic == lobby);
        assert_eq!(only_lobby.len(), 1);
        // There was no request for 10 s.
        publish(&busy, &rare, &mut published, 1_600, at(30));
        assert_eq!(busiest(&busy, 9, at(31)), []);
        assert_eq!(busiest(&busy, 9, at(32)), []);
    }

    #[test]
    fn busy_topic_stays_among_very_many() {
        let (busy, mut published) = (BusyTopics::default(), 0);
        let (now, later) = (Time::from_millis(1_000), Time::from_millis(2_000));
        assert_eq!(busiest(&busy, 1, now), []);
        let room = topic("room");
        for number in 0..4 * TOPICS_MAX {
            publish(&busy, &topic(&number.to_string()), &mut published, 16, now);
            publish(&busy, &room, &mut published, 16, now);
        }
        let rows = busiest(&busy, 1, later);
        assert!(rows[0].0 == "room" && rows[0].1 > 60_000.0, "{rows:?}");
        assert!(busy.samples.lock().current.by_topic.len() <= TOPICS_MAX);
    }
}
