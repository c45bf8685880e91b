//! Tests that a watch has no gap: for random changes, ticks and watchers, the updates of a watcher
//! add up to the list.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use waxwing_base::types::{Time, Topic};
use waxwing_presence::{Count, Owner, Reference, SHARDS, Track, Untrack, shard_of};

use super::nodes::{replica, session, topic};
use crate::shard::Shards;
use crate::update::{Listed, Update, UpdateKind, WatchId, Watcher, Watching};
use crate::watch::{Ticker, Watches};

const INTERVAL: Duration = Duration::from_millis(50);

/// A watcher with room for `room` updates.
struct Mailbox {
    room: usize,
    waiting: Mutex<VecDeque<Arc<Update>>>,
}

impl Watcher for Mailbox {
    fn push(&self, update: &Arc<Update>) -> bool {
        let mut waiting = self.waiting.lock();
        let takes = waiting.len() < self.room;
        if takes {
            waiting.push_back(update.clone());
        }
        takes
    }

    fn has_room(&self) -> bool {
        self.waiting.lock().len() < self.room
    }
}

/// What one watcher knows from its updates.
struct Reader {
    mailbox: Arc<Mailbox>,
    id: WatchId,
    watching: Watching,
    list: BTreeMap<(String, String), Reference>,
    count: Option<Count>,
    /// More parts of a snapshot follow.
    open: bool,
    begun: bool,
    version: Option<Arc<str>>,
}

fn identity(listed: &Listed) -> (String, String) {
    (listed.shown.key().to_owned(), listed.shown.id().to_owned())
}

impl Reader {
    fn has_key(&self, key: &str) -> bool {
        self.list.keys().any(|(other, _)| other == key)
    }

    fn join(&mut self, listed: &Listed) -> Result<(), String> {
        let identity = identity(listed);
        if listed.first_of_key == self.has_key(&identity.0) {
            return Err(format!("{identity:?} joins, first of key: {}", listed.first_of_key));
        }
        let before = self.list.insert(identity.clone(), listed.shown.reference());
        before.map_or(Ok(()), |_| Err(format!("{identity:?} joins and is there")))
    }

    fn read(&mut self, update: &Update) -> Result<(), String> {
        self.count = Some(update.count);
        self.version = Some(update.version.clone());
        match &update.kind {
            UpdateKind::Snapshot { entries, first, more, reset } => {
                if *first {
                    if self.begun != *reset {
                        return Err(format!("a snapshot with reset {reset}"));
                    }
                    self.list.clear();
                } else if !self.open {
                    return Err("a part without a beginning".to_owned());
                }
                self.begun = true;
                self.open = *more;
                entries.iter().try_for_each(|listed| self.join(listed))?;
            }
            UpdateKind::Diff { joins, updates, leaves } => {
                if !self.begun || self.open {
                    return Err("changes before the list".to_owned());
                }
                joins.iter().try_for_each(|listed| self.join(listed))?;
                for (listed, before) in updates {
                    let had = self.list.insert(identity(listed), listed.shown.reference());
                    let before = before.reference();
                    if had != Some(before) {
                        return Err(format!(
                            "{:?} is updated from {before}, had {had:?}",
                            identity(listed)
                        ));
                    }
                }
                for listed in leaves {
                    let identity = identity(listed);
                    let had = self.list.remove(&identity);
                    if had.is_none() {
                        return Err(format!("{identity:?} leaves and is not there"));
                    }
                    if listed.last_of_key == self.has_key(&identity.0) {
                        return Err(format!(
                            "{identity:?} leaves, last of key: {}",
                            listed.last_of_key
                        ));
                    }
                }
            }
            UpdateKind::Count if self.watching.counts_only || (self.begun && !self.open) => {}
            UpdateKind::Count => return Err("counts before the list".to_owned()),
        }
        Ok(())
    }

    fn read_all(&mut self) -> Result<(), String> {
        loop {
            let next = self.mailbox.waiting.lock().pop_front();
            let Some(update) = next else { return Ok(()) };
            self.read(&update)?;
        }
    }

    /// Whether the watcher gets a list of this length.
    fn takes(&self, len: usize) -> bool {
        !self.watching.counts_only && self.watching.list_max.is_none_or(|max| len <= max)
    }

    /// A watcher that has read everything up to this version must have the list.
    fn check(&self, shards: &Shards, topic: &Topic) -> Result<(), String> {
        let (all, count, version) = shards.peek(topic);
        if self.version.as_ref() != Some(&version) {
            return Ok(());
        }
        if self.count != Some(count) {
            return Err(format!("counts {:?} in place of {count:?}", self.count));
        }
        let list = all
            .iter()
            .map(|shown| ((shown.key().to_owned(), shown.id().to_owned()), shown.reference()));
        let mut list: BTreeMap<_, _> = list.collect();
        if !self.takes(list.len()) {
            list.clear();
        }
        if self.open || list == self.list {
            return Ok(());
        }
        Err(format!("has {:?} in place of {list:?}", self.list))
    }
}

struct Simulation {
    rng: SmallRng,
    now: Time,
    shards: Shards,
    watches: Watches,
    tickers: [Ticker; SHARDS],
    topics: Vec<Topic>,
    readers: Vec<Reader>,
}

impl Simulation {
    fn new(seed: u64) -> Self {
        Self {
            rng: SmallRng::seed_from_u64(seed),
            now: Time::from_millis(1_000),
            shards: Shards::new(&replica("a", 1)),
            // Small chunks, so that lists change while they are read.
            watches: Watches::with_chunk_size(1 + (seed % 4) as usize),
            tickers: std::array::from_fn(|shard| Ticker::new(shard, INTERVAL)),
            topics: ["room", "hall", "attic"].map(topic).into(),
            readers: Vec::new(),
        }
    }

    fn run_tickers(&mut self) {
        for ticker in &mut self.tickers {
            let _next = ticker.run(&self.shards, &self.watches, self.now);
        }
    }

    fn tick(&mut self) -> Result<(), String> {
        self.run_tickers();
        for reader in &mut self.readers {
            if self.rng.random_ratio(2, 3) {
                reader.read_all()?;
                reader.check(&self.shards, &reader.id.topic.clone())?;
            }
        }
        Ok(())
    }

    fn change(&mut self) {
        let topic = self.topics[self.rng.random_range(0..self.topics.len())].clone();
        let key: Box<str> = ["ann", "ben", "cai"][self.rng.random_range(0..3)].into();
        let id: Option<Box<str>> = Some(["1", "2"][self.rng.random_range(0..2)].into());
        let owner = Owner {
            session: session(self.rng.random_range(0..3)),
            epoch: 1,
            linger: Duration::from_secs(5),
        };
        let now = self.now;
        let leaves = self.rng.random_ratio(1, 3);
        let meta = [b"x", b"y"][self.rng.random_range(0..2)].to_vec();
        let (result, _) = self.shards.change(shard_of(&topic), now, |tracker, diff| {
            if leaves {
                let untrack = Untrack { topic: topic.clone(), key, id, release: None };
                let _done = tracker.untrack(owner.session, &untrack, now, diff);
                Ok(())
            } else {
                let track = Track { topic: topic.clone(), key, id, meta: meta.into(), revision: 0 };
                tracker.track(&owner, &track, now, 7, diff).map(|_| ())
            }
        });
        // Another session may hold the presence, so a refusal is valid too.
        let _refused = result;
    }

    fn step(&mut self) -> Result<(), String> {
        match self.rng.random_range(0..12) {
            0 => {
                let topic = self.topics[self.rng.random_range(0..self.topics.len())].clone();
                let counts_only = self.rng.random_ratio(1, 5);
                let list_max = [None, None, Some(2)][self.rng.random_range(0..3)];
                let watching = Watching { counts_only, list_max };
                let room = [1, 2, 5, 1_000][self.rng.random_range(0..4)];
                let mailbox = Arc::new(Mailbox { room, waiting: Mutex::default() });
                let id = self.watches.watch(&self.shards, &topic, watching, mailbox.clone());
                self.readers.push(Reader {
                    mailbox,
                    id,
                    watching,
                    list: BTreeMap::new(),
                    count: None,
                    open: false,
                    begun: false,
                    version: None,
                });
            }
            1 if !self.readers.is_empty() => {
                let reader = self.readers.swap_remove(self.rng.random_range(0..self.readers.len()));
                self.watches.unwatch(&self.shards, &reader.id);
                assert_eq!(self.watches.count(), self.readers.len() as u64);
            }
            2..=3 => {
                self.now = self.now + Duration::from_millis(self.rng.random_range(0..60));
                self.tick()?;
            }
            4 if !self.readers.is_empty() => {
                let reader = &self.readers[self.rng.random_range(0..self.readers.len())];
                self.watches.repeat_counts(&reader.id);
            }
            _ => self.change(),
        }
        Ok(())
    }

    /// Stops all changes. Every watcher must then get the complete list.
    fn settle(&mut self) -> Result<(), String> {
        for _ in 0..60 {
            self.now = self.now + INTERVAL;
            self.run_tickers();
            self.readers.iter_mut().try_for_each(Reader::read_all)?;
        }
        for reader in &self.readers {
            let topic = &reader.id.topic;
            if reader.open || reader.count.is_none() {
                return Err("a watcher has an incomplete snapshot".to_owned());
            }
            reader.check(&self.shards, topic)?;
            let (all, ..) = self.shards.peek(topic);
            let expected = if reader.takes(all.len()) { all.len() } else { 0 };
            if reader.list.len() != expected {
                return Err(format!("{} presences in place of {expected}", reader.list.len()));
            }
        }
        Ok(())
    }
}

fn run(seed: u64, has_bug: bool) -> Result<(), String> {
    let mut simulation = Simulation::new(seed);
    simulation.watches.admits_mid_tick.store(has_bug, Ordering::Relaxed);
    for _ in 0..200 {
        simulation.step()?;
    }
    simulation.settle()
}

#[test]
fn updates_add_up_to_the_list() {
    for seed in 0..400 {
        run(seed, false).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
    }
}

#[test]
fn admission_between_two_ticks_is_detected() {
    assert!((0..400).any(|seed| run(seed, true).is_err()), "the injected bug was not found");
}

fn track_many(shards: &Shards, topic: &Topic, count: usize) {
    let owner = Owner { session: session(1), epoch: 1, linger: Duration::ZERO };
    for number in 0..count {
        let track = Track {
            topic: topic.clone(),
            key: format!("key{number:06}").into(),
            id: None,
            meta: vec![b'm'; 32].into(),
            revision: 1,
        };
        let (tracked, _) = shards.change(shard_of(topic), Time::ZERO, |tracker, diff| {
            tracker.track(&owner, &track, Time::ZERO, 0, diff)
        });
        tracked.expect("no other session has it");
    }
}

#[test]
fn new_watchers_of_a_tick_share_one_snapshot() {
    let (shards, watches, mut ticker) = (
        Shards::new(&replica("a", 1)),
        Watches::new(),
        Ticker::new(shard_of(&topic("room")), INTERVAL),
    );
    let topic = topic("room");
    track_many(&shards, &topic, 2_500);
    let mailboxes: Vec<_> =
        (0..3).map(|_| Arc::new(Mailbox { room: 100, waiting: Mutex::default() })).collect();
    for mailbox in &mailboxes {
        let _id = watches.watch(&shards, &topic, Watching::default(), mailbox.clone());
    }
    while ticker.run(&shards, &watches, Time::ZERO) == Some(Time::ZERO) {}
    let first: Vec<_> = mailboxes[0].waiting.lock().iter().cloned().collect();
    assert_eq!(
        first.iter().map(|update| update.entries()).collect::<Vec<_>>(),
        [1_000, 1_000, 500]
    );
    for mailbox in &mailboxes {
        let waiting = mailbox.waiting.lock();
        assert!(waiting.iter().zip(&first).all(|(one, other)| Arc::ptr_eq(one, other)));
    }
}

#[test]
fn watcher_with_bound_gets_counts_of_long_list() {
    let (shards, watches, mut ticker) = (
        Shards::new(&replica("a", 1)),
        Watches::new(),
        Ticker::new(shard_of(&topic("room")), INTERVAL),
    );
    let (topic, mut now) = (topic("room"), Time::ZERO);
    let mailbox = Arc::new(Mailbox { room: 1_000, waiting: Mutex::default() });
    let watching = Watching { counts_only: false, list_max: Some(20) };
    let _id = watches.watch(&shards, &topic, watching, mailbox.clone());
    let mut kinds = |change: &dyn Fn()| {
        change();
        for _ in 0..3 {
            now = now + INTERVAL;
            let _next = ticker.run(&shards, &watches, now);
        }
        let updates = std::mem::take(&mut *mailbox.waiting.lock());
        let kind = |update: &Arc<Update>| match &update.kind {
            UpdateKind::Snapshot { entries, .. } => format!("list of {}", entries.len()),
            UpdateKind::Diff { joins, .. } => format!("{} joins", joins.len()),
            UpdateKind::Count => format!("count {}", update.count.presences),
        };
        updates.iter().map(kind).collect::<Vec<_>>()
    };
    let leave = |numbers: std::ops::Range<usize>| {
        for number in numbers {
            let key = format!("key{number:06}").into();
            let untrack = Untrack { topic: topic.clone(), key, id: None, release: None };
            let (_done, _) = shards.change(shard_of(&topic), Time::ZERO, |tracker, diff| {
                tracker.untrack(session(1), &untrack, Time::ZERO, diff)
            });
        }
    };
    assert_eq!(kinds(&|| ()), ["list of 0"]);
    assert_eq!(kinds(&|| track_many(&shards, &topic, 20)), ["20 joins"]);
    assert_eq!(kinds(&|| track_many(&shards, &topic, 21)), ["list of 0", "count 21"]);
    assert_eq!(kinds(&|| leave(0..2)), ["count 19"]);
    assert_eq!(kinds(&|| leave(2..3)), ["list of 18"]);
}

#[test]
fn stuck_watcher_releases_its_snapshot() {
    let (shards, watches, mut ticker) = (
        Shards::new(&replica("a", 1)),
        Watches::new(),
        Ticker::new(shard_of(&topic("room")), INTERVAL),
    );
    let topic = topic("room");
    track_many(&shards, &topic, 1_500);
    let stuck = Arc::new(Mailbox { room: 1, waiting: Mutex::default() });
    let _id = watches.watch(&shards, &topic, Watching::default(), stuck.clone());
    let mut now = Time::ZERO;
    let _next = ticker.run(&shards, &watches, now);
    let first = stuck.waiting.lock()[0].clone();
    for _ in 0..200 {
        now = now + INTERVAL;
        let _next = ticker.run(&shards, &watches, now);
    }
    // One reference is the mailbox's, and one is this test's.
    assert_eq!(Arc::strong_count(&first), 2);
    stuck.waiting.lock().clear();
    now = now + INTERVAL;
    let _next = ticker.run(&shards, &watches, now);
    let next = stuck.waiting.lock()[0].clone();
    assert!(matches!(next.kind, UpdateKind::Snapshot { reset: true, more: true, .. }));
}
