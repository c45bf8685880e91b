//! Schedules the ticks of watched topics. A topic that was quiet ticks at once, and any other a
//! full interval after its last tick.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use waxwing_base::types::{Time, Topic};

use super::{Next, Watches};
use crate::shard::Shards;

/// Lower limit, so that constant ticks still let other tasks run.
const INTERVAL_MIN: Duration = Duration::from_millis(1);

#[derive(Debug)]
pub(crate) struct Ticker {
    interval: Duration,
    due: BTreeSet<(Time, u64)>,
    /// Topics with a scheduled tick, or whose last tick is less than an interval ago.
    topics: HashMap<Topic, Entry>,
    by_number: HashMap<u64, Topic>,
    next: u64,
    changed: Vec<Topic>,
    /// Topics whose snapshot is being built.
    scanning: Vec<Topic>,
}

#[derive(Debug)]
struct Entry {
    number: u64,
    /// The topic needs a tick. Otherwise, the entry only marks the time of the last tick.
    wanted: bool,
}

impl Ticker {
    pub(crate) fn new(interval: Duration) -> Self {
        Self {
            interval: interval.max(INTERVAL_MIN),
            due: BTreeSet::new(),
            topics: HashMap::new(),
            by_number: HashMap::new(),
            next: 0,
            changed: Vec::new(),
            scanning: Vec::new(),
        }
    }

    /// Runs the ticks that are due, and reads a chunk of each snapshot in progress. Returns when to
    /// run again. That is `now` while there is more to do.
    pub(crate) fn run(&mut self, shards: &Shards, watches: &Watches, now: Time) -> Option<Time> {
        let mut changed = std::mem::take(&mut self.changed);
        shards.take_to_tick(&mut changed);
        for topic in changed.drain(..) {
            self.schedule(&topic, now);
        }
        self.changed = changed;
        self.scanning.retain(|topic| watches.scan_chunk(shards, topic));
        while let Some(topic) = self.pop(now) {
            let Next { waits, copies } = watches.tick(shards, &topic);
            self.ticked(&topic, now, waits);
            if copies && !self.scanning.contains(&topic) {
                self.scanning.push(topic);
            }
        }
        if self.scanning.is_empty() { self.due.first().map(|(at, _)| *at) } else { Some(now) }
    }

    /// Schedules a tick, because the topic has changes or a new watcher.
    fn schedule(&mut self, topic: &Topic, now: Time) {
        if let Some(entry) = self.topics.get_mut(topic) {
            entry.wanted = true;
            return;
        }
        self.next += 1;
        let number = self.next;
        self.topics.insert(topic.clone(), Entry { number, wanted: true });
        self.by_number.insert(number, topic.clone());
        self.due.insert((now, number));
    }

    /// Returns a topic whose tick is due. Removes topics that were quiet for an interval.
    fn pop(&mut self, now: Time) -> Option<Topic> {
        while let Some((at, number)) = self.due.first().copied().filter(|(at, _)| *at <= now) {
            self.due.remove(&(at, number));
            let Some(topic) = self.by_number.get(&number).cloned() else { continue };
            if self.topics.get(&topic).is_some_and(|entry| entry.wanted) {
                return Some(topic);
            }
            self.topics.remove(&topic);
            self.by_number.remove(&number);
        }
        None
    }

    fn ticked(&mut self, topic: &Topic, now: Time, again: bool) {
        if let Some(entry) = self.topics.get_mut(topic) {
            entry.wanted = again;
            self.due.insert((now + self.interval, entry.number));
        }
    }
}
