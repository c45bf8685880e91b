//! A simulated disk, which survives the crash of its host.
//!
//! Invariant: a write that a kill interrupts is applied completely or not at all.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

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
    pub(super) is_stalled: AtomicBool,
}

impl SimulatedDisk {
    pub(super) fn new(rng: Rng) -> Self {
        let (rows, snapshot, is_stalled) = Default::default();
        Self { rows, snapshot, rng: Mutex::new(rng), is_stalled }
    }

    /// Runs a scenario's step on this disk. Returns false for an unknown verb.
    pub(super) fn change(&self, verb: &str) -> bool {
        let [mut rows, mut snapshot] = [&self.rows, &self.snapshot]
            .map(|it| it.try_lock().expect("no task holds the lock between two ticks"));
        match verb {
            "stall" => self.is_stalled.store(true, Ordering::Relaxed),
            "wipe" => rows.clear(),
            "damage" => rows.range_mut(Section::Items.all()).for_each(|(_, row)| row.fill(0xff)),
            "snapshot" => snapshot.clone_from(&rows),
            "rewind" => rows.clone_from(&snapshot),
            _ => return false,
        }
        true
    }

    async fn apply(&self, changes: &Changes) {
        let mut rows = self.rows.lock().await;
        for range in &changes.cleared {
            rows.retain(|key, _| !range.contains(key));
        }
        for (key, value) in &changes.rows {
            match value {
                Some(value) => rows.insert(key.clone(), value.clone()),
                None => rows.remove(key),
            };
        }
    }
}

#[async_trait]
impl Store for SimulatedDisk {
    async fn read(&self, keys: Range<Key>) -> Result<Vec<(Key, Vec<u8>)>, String> {
        let rows = self.rows.lock().await;
        Ok(rows.range(keys).map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    async fn write(&self, changes: Arc<Changes>) -> Result<(), String> {
        let takes = self.rng.lock().await.ms(WRITE_MS);
        sleep(takes * 3 / 4).await;
        while self.is_stalled.load(Ordering::Relaxed) {
            sleep(takes).await;
        }
        self.apply(&changes).await;
        // A kill in this time leaves a write that is applied but not answered.
        sleep(takes / 4).await;
        Ok(())
    }
}
