//! Exchanges messages with the other instances of this cluster, through the database.
//!
//! - `following` reads their stored logs. Messages keep their ids, so positions are valid on both.
//! - `relay` passes on all other publishes, which the other instance publishes again.
//!
//! Invariant: subscribers receive the messages of a listed instance, or a gap.

mod codec;
mod following;
mod relay;
mod rows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use waxwing_base::history_rules::Coverage;
use waxwing_pubsub::history::Start;
use waxwing_runtime::supervise::{SharedRun, Task};
use waxwing_store::SharedStore;

pub use self::codec::Relayed;
use super::storing::ERROR_PAUSE;
use crate::HistoryService;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A running instance notices a new one with its next heartbeat, which it sends each second.
const NOTICE_WAIT: Duration = Duration::from_millis(1_500);
/// Deletions reach the database within this time of their stamps, in milliseconds.
const DELETIONS_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct Overlap {
    database: OnceLock<SharedStore>,
    /// Whether another instance may run. Otherwise, a publish costs only this load.
    is_on: AtomicBool,
    state: Mutex<State>,
    changed: Notify,
    following: SharedRun<bool>,
    /// Set while publishes don't wait for the database.
    is_slow: AtomicBool,
    queue: Mutex<rows::RelayQueue>,
    writer: tokio::sync::Mutex<rows::RelayWriter>,
}

#[derive(Debug, Default)]
struct State {
    /// The starts of other instances. `None` before the first heartbeat.
    listed: Option<BTreeSet<Start>>,
    /// The starts whose stored logs may still grow, and how far this node has read them.
    logs: BTreeMap<Start, u64>,
    relays: BTreeMap<Start, rows::RelayReader>,
    /// The stored topics of the last listed start. `None` if it stores none in the database.
    coverage: Option<Coverage>,
}

impl Overlap {
    #[inline]
    pub(crate) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Relaxed)
    }

    /// A restored log may belong to an instance that still runs.
    pub(super) fn follow(&self, start: Start, upto: u64) {
        self.state.lock().logs.entry(start).or_insert(upto);
        self.changed.notify_one();
    }

    pub(super) fn follows(&self, start: Start) -> bool {
        self.state.lock().logs.contains_key(&start)
    }
}

impl HistoryService {
    /// Never returns.
    async fn exchange(self: Arc<Self>, database: SharedStore) {
        let overlap = &self.overlap;
        loop {
            overlap.changed.notified().await;
            self.until_restored().await;
            let mut has_relayed = false;
            while let Some(listed) = self.listed_while_busy() {
                has_relayed |= !listed.is_empty();
                let is_done = self.exchange_once(&database, &listed).await.is_some();
                sleep(if is_done { POLL_INTERVAL } else { ERROR_PAUSE }).await;
            }
            if has_relayed {
                self.clear_relay(&database).await;
            }
        }
    }

    /// `None` if there is nothing to exchange.
    fn listed_while_busy(&self) -> Option<BTreeSet<Start>> {
        let overlap = &self.overlap;
        let state = overlap.state.lock();
        let (listed, is_on) = (state.listed.clone()?, !state.logs.is_empty());
        overlap.is_on.store(is_on, Ordering::Relaxed);
        if !is_on {
            *overlap.queue.lock() = rows::RelayQueue::default();
        }
        is_on.then_some(listed)
    }

    /// Reads a start for the last time if it is not `listed`. `None` if the database fails.
    async fn exchange_once(&self, database: &SharedStore, listed: &BTreeSet<Start>) -> Option<()> {
        let overlap = &self.overlap;
        let starts: Vec<Start> = overlap.state.lock().logs.keys().copied().collect();
        self.write_relay(database, listed, false).await.ok()?;
        self.follow_logs().await.then_some(())?;
        let since_ms = self.now_ms().saturating_sub(DELETIONS_MS);
        self.read_deletions(database, since_ms).await.ok()?;
        for start in starts {
            self.read_relay(database, start).await.ok()?;
            let mut state = overlap.state.lock();
            if !state.listed.iter().chain([listed]).any(|it| it.contains(&start)) {
                state.logs.remove(&start);
                let is_cut = state.relays.remove(&start).is_some_and(|reader| !reader.has_last);
                drop(state);
                if is_cut {
                    self.report_unrelayed(start);
                }
            }
        }
        Some(())
    }

    /// Reports a gap, apart from the stored topics if this node has them from the start's log.
    fn report_unrelayed(&self, start: Start) {
        let storing = &self.storing;
        let own = Coverage::default().limited_to(&storing.topics());
        let theirs =
            self.registry.history().copies.lock().log(start).map(|it| it.0.coverage().clone());
        let has_stored = theirs == Some(own) && storing.damage().is_none();
        self.report_unlinked(has_stored);
    }

    /// Call this once, before the first client. Publishes wait in the relay until the first call of
    /// `set_other_instances`.
    pub fn start_relay(self: &Arc<Self>, database: SharedStore) {
        let _ = self.overlap.database.set(database.clone());
        self.overlap.is_on.store(true, Ordering::Relaxed);
        self.spawn(Task::InstanceRelay, move |service| service.exchange(database.clone()));
    }

    /// Whether publishes need `follow_other_instances` and `relay`.
    #[inline]
    pub fn has_other_instances(&self) -> bool {
        self.overlap.is_on()
    }

    /// Sets the starts of the unlinked nodes.
    pub fn set_other_instances(&self, starts: &[Start]) {
        let overlap = &self.overlap;
        let mut state = overlap.state.lock();
        if state.relays.is_empty() && !starts.is_empty() {
            state.coverage = None;
        }
        for start in starts {
            state.logs.entry(*start).or_default();
            state.relays.entry(*start).or_default();
            overlap.is_on.store(true, Ordering::Relaxed);
            self.storing.wake();
        }
        state.listed = Some(starts.iter().copied().collect());
        overlap.changed.notify_one();
    }

    /// Waits until the other instances relay to this node. A killed one stays listed for a while.
    pub async fn until_relayed(&self) {
        let state = &self.overlap.state;
        let all = async {
            while state.lock().relays.values().any(|reader| !reader.is_named) {
                sleep(POLL_INTERVAL).await;
            }
        };
        let _ = timeout(NOTICE_WAIT, all).await;
    }

    /// The topics whose messages this node reads from the stored log of another instance.
    pub async fn stored_by_other_instance(&self) -> Option<Coverage> {
        self.follow_logs().await;
        self.overlap.state.lock().coverage.clone()
    }
}
