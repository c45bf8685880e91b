//! Schedules the ticks of the watched topics in one shard. A topic that was quiet ticks at once,
//! and any other a full interval after its last tick.

use std::collections::BTreeMap;
use std::time::Duration;

use foldhash::HashMap;
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{Time, Topic};

use super::{Next, Watches};
use crate::shard::Shards;

/// Lower limit, so that constant ticks still let other tasks run.
const INTERVAL_MIN: Duration = Duration::from_millis(1);
/// Limit for the topics of one run. Other tasks may wait for one run of each shard.
const TOPICS_MAX: usize = 16;

#[derive(Debug)]
pub(crate) struct Ticker {
    shard: usize,
    interval: Duration,
    /// The number orders topics with the same time.
    due: BTreeMap<(Time, u64), Topic>,
    /// Whether each topic of `due` needs a tick. If not, its entry only marks the end of the
    /// interval after its last tick.
    is_wanted: HashMap<Topic, bool>,
    next: u64,
    changed: Vec<Topic>,
    /// Topics whose snapshot is being built.
    scanning: Vec<Topic>,
}

impl Ticker {
    pub(crate) fn new(shard: usize, interval: Duration) -> Self {
        Self {
            shard,
            interval: interval.max(INTERVAL_MIN),
            due: BTreeMap::new(),
            is_wanted: HashMap::default(),
            next: 0,
            changed: Vec::new(),
            scanning: Vec::new(),
        }
    }

    /// Runs the ticks that are due, and reads a chunk of each snapshot in progress. Returns when to
    /// run again. That is `now` while there is more to do.
    pub(crate) fn run(&mut self, shards: &Shards, watches: &Watches, now: Time) -> Option<Time> {
        let mut changed = std::mem::take(&mut self.changed);
        shards.take_to_tick(self.shard, &mut changed);
        for topic in changed.drain(..) {
            self.schedule(topic, now, true);
        }
        changed.shrink_to(TOPICS_MAX);
        self.changed = changed;
        self.scanning.retain(|topic| watches.scan_chunk(shards, topic));
        for _ in 0..TOPICS_MAX {
            let Some(first) = self.due.first_entry().filter(|it| it.key().0 <= now) else { break };
            let topic = first.remove();
            if self.is_wanted.remove(&topic) != Some(true) {
                // The topic was quiet for an interval.
                shrink_map(&mut self.is_wanted);
                continue;
            }
            let Next { waits, copies } = watches.tick(shards, &topic);
            if copies && !self.scanning.contains(&topic) {
                self.scanning.push(topic.clone());
            }
            self.schedule(topic, now + self.interval, waits);
        }
        if self.scanning.is_empty() { self.due.keys().next().map(|(at, _)| *at) } else { Some(now) }
    }

    /// A topic that is scheduled already keeps its time.
    fn schedule(&mut self, topic: Topic, at: Time, is_wanted: bool) {
        if self.is_wanted.insert(topic.clone(), is_wanted).is_none() {
            self.next += 1;
            self.due.insert((at, self.next), topic);
        }
    }
}
