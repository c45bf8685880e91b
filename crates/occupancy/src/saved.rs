//! Carries the open reports across an orderly restart of the only node, in one row of its store.
//!
//! Invariant: the next node continues with the same progress, so repeated events keep their ids.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;
use waxwing_runtime::log;
use waxwing_store::{Changes, Section};

use crate::OccupancyDeps;
use crate::record::{Record, Recorded};
use crate::subject::{Progress, Subject};

/// In a shared store, the row of an instance appears while the next one runs.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) async fn save(deps: &OccupancyDeps, open: Vec<(Subject, Progress)>) {
    let Some(store) = deps.router.history().store().filter(|_| !open.is_empty()) else { return };
    let records: Vec<_> = open.iter().map(|(subject, it)| Record::of(subject, *it)).collect();
    let key = Section::Occupancy.key(&[deps.router.start().to_string().as_bytes()]);
    let rows = vec![(key, Some(serde_json::to_vec(&records).expect("texts have a JSON form")))];
    if let Err(error) = store.write(Arc::new(Changes { rows, cleared: Vec::new() })).await {
        log::warn!("cannot store the open occupancy reports: {error}");
    }
}

/// Waits for saved reports, and removes them from the store.
pub(crate) async fn take(deps: &OccupancyDeps) -> Vec<Recorded> {
    while let Some(store) = deps.router.history().store() {
        match store.read(Section::Occupancy.all()).await {
            Ok(saved) if saved.is_empty() && !store.is_shared() => break,
            Ok(saved) if !saved.is_empty() => {
                let rows = saved.iter().map(|(key, _)| (key.clone(), None)).collect();
                if store.write(Arc::new(Changes { rows, cleared: Vec::new() })).await.is_ok() {
                    let lists = saved
                        .iter()
                        .flat_map(|(_, row)| serde_json::from_slice::<Vec<Record>>(row));
                    return lists
                        .flatten()
                        .filter_map(|it| Recorded::of(it, deps.router.hasher()))
                        .collect();
                }
            }
            Ok(_) | Err(_) => {}
        }
        sleep(POLL_INTERVAL).await;
    }
    std::future::pending().await
}
