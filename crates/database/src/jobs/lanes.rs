//! The jobs at each handler address. Queues and namespaces with one address share its processes, so
//! they share its limit and its crashes.
//!
//! Invariant: no other job is sent to an address while a suspect runs there.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::sync::{Mutex, RwLock};
use tokio::time::timeout;

/// How long a suspect waits for the end of other jobs. No job starts meanwhile.
const WAIT_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct Lanes(HashMap<String, Arc<Lane>>);

#[derive(Debug, Default)]
struct Lane {
    jobs: AtomicUsize,
    suspects: AtomicUsize,
    /// Held by the suspect whose turn it is.
    turn: Mutex<()>,
    /// Shared by ordinary requests.
    handler: RwLock<()>,
}

/// A request that counts in its lane until it is dropped.
#[derive(Debug)]
pub(crate) struct Place {
    lane: Arc<Lane>,
    jobs: usize,
    runs_alone: bool,
}

impl Lanes {
    /// How many further jobs may start at this address. `None` is any number.
    pub(crate) fn room(&self, url: &str, limit: Option<usize>) -> Option<usize> {
        let Some(lane) = self.0.get(url) else { return limit };
        if lane.suspects.load(Relaxed) > 0 {
            return Some(0);
        }
        limit.map(|limit| limit.saturating_sub(lane.jobs.load(Relaxed)))
    }

    pub(crate) fn enter(&mut self, url: &str, jobs: usize, runs_alone: bool) -> Place {
        let lane = self.0.get(url).cloned();
        let lane = lane.unwrap_or_else(|| self.0.entry(url.to_owned()).or_default().clone());
        lane.jobs.fetch_add(jobs, Relaxed);
        lane.suspects.fetch_add(runs_alone.into(), Relaxed);
        Place { lane, jobs, runs_alone }
    }

    pub(crate) fn forget_idle(&mut self) {
        self.0.retain(|_, lane| Arc::strong_count(lane) > 1);
    }
}

impl Place {
    /// The requests in this lane, without those of suspects.
    pub(crate) fn requests(&self) -> usize {
        Arc::strong_count(&self.lane).saturating_sub(1 + self.lane.suspects.load(Relaxed))
    }

    /// Waits until the request may be sent. Keep the result until it has ended.
    pub(crate) async fn turn(&self) -> impl Send {
        let Lane { turn, handler, .. } = &*self.lane;
        if self.runs_alone {
            (Some((turn.lock().await, timeout(WAIT_MAX, handler.write()).await)), None)
        } else {
            drop(turn.lock().await);
            (None, Some(handler.read().await))
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.lane.jobs.fetch_sub(self.jobs, Relaxed);
        self.lane.suspects.fetch_sub(self.runs_alone.into(), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::Lanes;

    #[tokio::test]
    async fn suspect_shares_its_address_with_no_job() {
        for (first, second, url, overlaps) in [
            (false, false, "a", true),
            (false, true, "a", false),
            (true, false, "a", false),
            (true, true, "a", false),
            (true, true, "b", true),
        ] {
            let mut lanes = Lanes::default();
            let (one, other) = (lanes.enter("a", 1, first), lanes.enter(url, 1, second));
            assert_eq!(lanes.room("a", None), (first || second).then_some(0));
            let turn = one.turn().await;
            assert_eq!(other.turn().now_or_never().is_some(), overlaps, "{first} {second} {url}");
            drop(turn);
            assert!(other.turn().now_or_never().is_some());
        }
    }
}
