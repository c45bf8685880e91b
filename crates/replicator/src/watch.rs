//! The watchers of each topic, and what they get at its ticks.
//!
//! A new watcher starts at a tick. Under one lock of the shard, the tick takes the net changes
//! since the last one and starts to read the list. The result is the list right after those
//! changes, however long reading takes (`scan`). The changes of the next tick continue from there.

pub(super) mod pending;
pub(super) mod scan;
mod snapshot;
mod ticker;
mod topic_watchers;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

pub(super) use self::ticker::Ticker;
use waxwing_base::types::Topic;
use waxwing_link::AnnouncedWatch;
use waxwing_presence::{SHARDS, shard_of};

use self::topic_watchers::{Next, TopicWatchers};
use super::shard::Shards;
use super::update::{ENTRIES_MAX, WatchId, Watcher, Watching};

/// All watches of this node. Lock order: a topic's watchers, then its shard. The maps are locked
/// briefly. Under a map's lock, only new `TopicWatchers` may be locked.
#[derive(Debug)]
pub(super) struct Watches {
    topics: [Mutex<HashMap<Topic, Arc<Watched>>>; SHARDS],
    numbers: AtomicU64,
    count: AtomicU64,
    /// New watchers get no list yet, because this node's presences are incomplete.
    holds_back: AtomicBool,
    /// Entries of a list that are read under one lock of its shard.
    chunk: usize,
    /// An injected bug that the tests must find: a new watcher starts between two ticks.
    #[cfg(test)]
    pub(super) admits_mid_tick: AtomicBool,
}

/// A topic with watchers.
#[derive(Debug)]
pub(super) struct Watched {
    pub(super) topic: Topic,
    topic_watchers: Mutex<TopicWatchers>,
    announced: OnceLock<AnnouncedWatch>,
}

impl Watches {
    pub(super) fn new() -> Self {
        Self {
            topics: std::array::from_fn(|_| Mutex::default()),
            numbers: AtomicU64::new(1),
            count: AtomicU64::new(0),
            holds_back: AtomicBool::new(false),
            chunk: ENTRIES_MAX,
            #[cfg(test)]
            admits_mid_tick: AtomicBool::new(false),
        }
    }

    /// Like `new`, with another number of entries per chunk.
    #[cfg(test)]
    pub(super) fn with_chunk_size(chunk: usize) -> Self {
        Self { chunk, ..Self::new() }
    }

    pub(super) fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    /// New watchers wait until `admit`.
    pub(super) fn hold_back(&self) {
        self.holds_back.store(true, Ordering::Release);
    }

    /// Waiting watchers get their lists at the next tick of their topics.
    pub(super) fn admit(&self) {
        self.holds_back.store(false, Ordering::Release);
    }

    fn find(&self, topic: &Topic) -> Option<Arc<Watched>> {
        self.topics[shard_of(topic)].lock().get(topic).cloned()
    }

    /// The watcher gets its snapshot at the topic's next tick.
    pub(super) fn watch(
        &self,
        shards: &Shards,
        topic: &Topic,
        how: Watching,
        watcher: Arc<dyn Watcher>,
    ) -> WatchId {
        let number = self.numbers.fetch_add(1, Ordering::Relaxed);
        loop {
            let watched = self.topics[shard_of(topic)]
                .lock()
                .entry(topic.clone())
                .or_insert_with(|| {
                    let topic_watchers = Mutex::new(TopicWatchers::default());
                    Arc::new(Watched {
                        topic: topic.clone(),
                        topic_watchers,
                        announced: OnceLock::new(),
                    })
                })
                .clone();
            let mut topic_watchers = watched.topic_watchers.lock();
            if topic_watchers.is_closed() {
                // The last watcher has just left, and the caller that closed the entry is about to
                // remove it.
                drop(topic_watchers);
                self.remove(&watched);
                continue;
            }
            topic_watchers.enter(number, how, watcher);
            shards.watch(topic);
            #[cfg(test)]
            if self.admits_mid_tick.load(Ordering::Relaxed) {
                topic_watchers.admit_at_once(topic, shards);
            }
            self.count.fetch_add(1, Ordering::Relaxed);
            return WatchId { topic: topic.clone(), number };
        }
    }

    /// Calls `announce` if the topic is watched and not announced. Keeps its result until the last
    /// watch ends.
    pub(super) fn announce(&self, topic: &Topic, announce: impl FnOnce() -> AnnouncedWatch) {
        if let Some(watched) = self.find(topic) {
            watched.announced.get_or_init(announce);
        }
    }

    pub(super) fn unwatch(&self, shards: &Shards, id: &WatchId) {
        let Some(watched) = self.find(&id.topic) else { return };
        let mut topic_watchers = watched.topic_watchers.lock();
        if !topic_watchers.leave(id.number) {
            return;
        }
        self.count.fetch_sub(1, Ordering::Relaxed);
        if topic_watchers.close_if_empty() {
            shards.unwatch(&id.topic);
            drop(topic_watchers);
            self.remove(&watched);
        }
    }

    pub(super) fn repeat_counts(&self, id: &WatchId) {
        if let Some(watched) = self.find(&id.topic) {
            watched.topic_watchers.lock().repeat_counts(&id.topic, id.number);
        }
    }

    fn remove(&self, watched: &Arc<Watched>) {
        let mut topics = self.topics[shard_of(&watched.topic)].lock();
        if topics.get(&watched.topic).is_some_and(|current| Arc::ptr_eq(current, watched)) {
            topics.remove(&watched.topic);
        }
    }

    /// Runs one tick of a topic.
    pub(super) fn tick(&self, shards: &Shards, topic: &Topic) -> Next {
        let Some(watched) = self.find(topic) else { return Next::default() };
        let mut topic_watchers = watched.topic_watchers.lock();
        if topic_watchers.is_closed() {
            return Next::default();
        }
        if self.holds_back.load(Ordering::Acquire) {
            return Next { waits: true, copies: false };
        }
        topic_watchers.tick(topic, shards, self.chunk)
    }

    /// Reads one chunk of the snapshot for new watchers. Returns `true` if another chunk should
    /// follow soon.
    pub(super) fn scan_chunk(&self, shards: &Shards, topic: &Topic) -> bool {
        let Some(watched) = self.find(topic) else { return false };
        let mut topic_watchers = watched.topic_watchers.lock();
        !topic_watchers.is_closed() && topic_watchers.scan_chunk(topic, shards, self.chunk)
    }
}
