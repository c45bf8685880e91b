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
use waxwing_store::{Changes, Key, Store};

const WRITE_MS: Range<usize> = 5..200;

#[derive(Debug)]
pub(super) struct SimulatedDisk {
    rows: Mutex<BTreeMap<Key, Vec<u8>>>,
    rng: Mutex<Rng>,
    /// Writes wait while this is set.
    pub(super) is_stalled: AtomicBool,
}

impl SimulatedDisk {
    pub(super) fn new(rng: Rng) -> Self {
        Self { rows: Mutex::default(), rng: Mutex::new(rng), is_stalled: AtomicBool::new(false) }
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
