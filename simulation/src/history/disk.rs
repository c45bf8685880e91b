//! A simulated disk, which survives the crash of its host.
//!
//! Invariant: a write that a kill interrupts is applied completely or not at all.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use async_trait::async_trait;
use cluster_tests::rng::Rng;
use tokio::sync::Mutex;
use tokio::time::sleep;
use waxwing_store::{Changes, Key, Section, Store};

const WRITE_MS: Range<usize> = 5..200;

type Rows = BTreeMap<Key, Vec<u8>>;

#[derive(Debug)]
pub(super) struct SimulatedDisk {
    rows: Mutex<Rows>,
    snapshot: Mutex<Rows>,
    rng: Mutex<Rng>,
    /// Writes wait while this is set.
    is_stalled: AtomicBool,
    is_read_only: AtomicBool,
    /// A write fails if the rows would have more bytes.
    capacity: AtomicUsize,
    is_full: AtomicBool,
    is_behind: AtomicBool,
    hides_loss: AtomicBool,
}

impl SimulatedDisk {
    pub(super) fn new(rng: Rng) -> Self {
        let (rows, snapshot, is_stalled, is_read_only, is_full, is_behind, hides_loss) =
            Default::default();
        let (rng, capacity) = (Mutex::new(rng), usize::MAX.into());
        Self {
            rows,
            snapshot,
            rng,
            is_stalled,
            is_read_only,
            capacity,
            is_full,
            is_behind,
            hides_loss,
        }
    }

    /// Ends the troubles that last until the next start.
    pub(super) fn restart(&self) {
        for flag in [&self.is_stalled, &self.is_read_only, &self.is_full, &self.hides_loss] {
            flag.store(false, Ordering::Relaxed);
        }
    }

    /// Runs a scenario's step on this disk. Returns false for an unknown verb.
    pub(super) fn change(&self, verb: &str) -> bool {
        let [mut rows, mut snapshot] = [&self.rows, &self.snapshot]
            .map(|it| it.try_lock().expect("no task holds the lock between two ticks"));
        match verb {
            "stall" => self.is_stalled.store(true, Ordering::Relaxed),
            "protect" => self.is_read_only.store(true, Ordering::Relaxed),
            "fill" => self.capacity.store(bytes_of(&rows), Ordering::Relaxed),
            "enlarge" => self.capacity.store(usize::MAX, Ordering::Relaxed),
            "wipe" => rows.clear(),
            "damage" => rows.range_mut(Section::Items.all()).for_each(|(_, row)| row.fill(0xff)),
            "snapshot" => snapshot.clone_from(&rows),
            "rewind" => rows.clone_from(&snapshot),
            _ => return false,
        }
        true
    }

    /// With `has_reserve`, the rows may exceed the capacity.
    async fn apply(&self, changes: &Changes, has_reserve: bool) -> Result<(), String> {
        let mut rows = self.rows.lock().await;
        if self.is_read_only.load(Ordering::Relaxed) {
            self.hides_loss.store(!self.is_behind(), Ordering::Relaxed);
            return Err("the disk is read-only".to_owned());
        }
        let capacity = self.capacity.load(Ordering::Relaxed);
        let before = (capacity < usize::MAX && !has_reserve).then(|| rows.clone());
        for range in &changes.cleared {
            rows.retain(|key, _| !range.contains(key));
        }
        for (key, value) in &changes.rows {
            match value {
                Some(value) => rows.insert(key.clone(), value.clone()),
                None => rows.remove(key),
            };
        }
        let before = before.filter(|_| bytes_of(&rows) > capacity);
        self.is_full.store(before.is_some(), Ordering::Relaxed);
        let Some(before) = before else { return Ok(()) };
        *rows = before;
        self.is_behind.store(true, Ordering::Relaxed);
        Err("the disk is full".to_owned())
    }

    async fn write_slowly(&self, changes: &Changes, has_reserve: bool) -> Result<(), String> {
        let takes = self.rng.lock().await.ms(WRITE_MS);
        sleep(takes * 3 / 4).await;
        while self.is_stalled.load(Ordering::Relaxed) {
            sleep(takes).await;
        }
        let result = self.apply(changes, has_reserve).await;
        // A kill in this time leaves a write that is applied but not answered.
        sleep(takes / 4).await;
        result
    }
}

fn bytes_of(rows: &Rows) -> usize {
    rows.iter().map(|(key, row)| key.len() + row.len()).sum()
}

#[async_trait]
impl Store for SimulatedDisk {
    async fn read(&self, keys: Range<Key>) -> Result<Vec<(Key, Vec<u8>)>, String> {
        let rows = self.rows.lock().await;
        Ok(rows.range(keys).map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    async fn write(&self, changes: Arc<Changes>) -> Result<(), String> {
        self.write_slowly(&changes, false).await
    }

    fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    async fn shrink(&self, changes: Changes) -> Result<(), String> {
        self.write_slowly(&changes, true).await
    }

    fn is_behind(&self) -> bool {
        self.is_behind.load(Ordering::Relaxed)
    }

    fn hides_loss(&self) -> bool {
        self.hides_loss.load(Ordering::Relaxed)
    }

    async fn set_caught_up(&self) {
        self.is_behind.store(false, Ordering::Relaxed);
    }
}
