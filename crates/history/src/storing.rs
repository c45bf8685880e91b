//! Lets the topics with `store` survive the stop of all nodes.
//!
//! - `restore` reads the logs of earlier starts. They return as copies of ended starts.
//! - `writer` writes this node's log and its copies.
//! - `room` removes rows from a full disk.
//! - `last_run` protects the logs from a start with a wrong clock, or without rules.
//! - `notes` brings deletions to the nodes that were stopped.
//! - `roster` lists the starts whose logs a restore has to find.
//! - `codec` has the rows.
//!
//! Invariants:
//!
//! - No delivery waits for the store, and no client reads from it.
//! - Nothing is written before the logs are restored and the rules are known.
//! - A message is answered as stored only if it has a copy, or if this node was alone. So a restore
//!   can end a log where its copy ends, as the clients of other nodes have seen it.

pub(super) mod codec;
mod last_run;
pub(super) mod notes;
mod restore;
mod room;
mod roster;
mod writer;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use waxwing_base::history_rules::{HistoryRules, StoredTopics};
use waxwing_pubsub::history::{Acks, SecondCopy, Start};
use waxwing_runtime::log;
use waxwing_runtime::supervise::Task;
use waxwing_store::SharedStore;

use self::codec::Header;
use crate::HistoryService;

/// How long a request waits for a write. After a write that takes longer, requests don't wait.
const WRITE_WAIT: Duration = Duration::from_secs(2);
/// How long clients wait for the stored logs.
const RESTORE_WAIT: Duration = Duration::from_secs(15);
/// Pause after an error of the store.
pub(super) const ERROR_PAUSE: Duration = Duration::from_millis(500);
const NO_STORE: &str = "this node has neither a data directory nor a database";

#[derive(Debug, Default)]
pub(crate) struct Storing {
    store: OnceLock<SharedStore>,
    rules: Mutex<(Arc<HistoryRules>, Arc<StoredTopics>)>,
    stage: watch::Sender<Stage>,
    /// The logs in the store that this node maintains. `None` for one that it has not restored.
    headers: Mutex<BTreeMap<Start, Option<Header>>>,
    pub(super) notes: Mutex<notes::Notes>,
    last_run: Mutex<last_run::LastRun>,
    /// Acknowledgements of the store.
    acks: Acks,
    /// What the store has in the header of this node's log.
    written: Mutex<Written>,
    /// The number up to which the store has each copy.
    written_copies: Mutex<BTreeMap<Start, u64>>,
    has_work: Notify,
    /// Number of calls of `flush`.
    flushes: AtomicU64,
    error: Mutex<Option<String>>,
    /// Set if a row is invalid.
    damage: OnceLock<String>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Written {
    generation: u64,
    /// A restore keeps the messages up to this number in any case.
    alone: u64,
}

/// The progress of the node's start, and of the writer.
#[derive(Debug, Clone, Copy, Default)]
struct Stage {
    has_read_notes: bool,
    is_connected: bool,
    has_own_logs: bool,
    is_restored: bool,
    /// Clients no longer wait for the restore.
    is_open: bool,
    knows_rules: bool,
    /// Number of calls of `flush` that are done.
    flushed: u64,
}

impl Storing {
    pub(super) fn set_rules(&self, rules: &Arc<HistoryRules>) {
        *self.rules.lock() = (rules.clone(), Arc::new(StoredTopics::of(rules)));
        self.wake();
    }

    pub(super) fn topics(&self) -> Arc<StoredTopics> {
        self.rules.lock().1.clone()
    }

    pub(crate) fn wake(&self) {
        self.has_work.notify_one();
    }

    pub(super) fn is_shared(&self) -> bool {
        self.store.get().is_some_and(|store| store.is_shared())
    }

    /// See `Store::hides_loss`.
    pub(super) fn hides_loss(&self) -> bool {
        self.store.get().is_some_and(|store| store.hides_loss())
    }

    /// Whether this node stores topics on a disk of its own.
    pub(super) fn is_on_disk(&self) -> bool {
        self.store.get().is_some_and(|store| !store.is_shared()) && !self.topics().is_empty()
    }

    fn is_used(&self) -> bool {
        !self.topics().is_empty() || !self.headers.lock().is_empty()
    }

    /// Whether a store of the cluster may have messages.
    pub(super) fn may_have_logs(&self) -> bool {
        self.is_used() || self.store.get().is_some() && !self.stage.borrow().is_restored
    }

    /// Whether clients still wait for the stored logs.
    fn is_awaited(&self) -> bool {
        // A database must not delay a node that stores nothing.
        let is_needed = |store: &SharedStore| !store.is_shared() || self.is_used();
        let is_open = self.stage.borrow().is_open;
        !is_open && self.store.get().is_some_and(is_needed)
    }

    async fn until(&self, is_reached: impl FnMut(&Stage) -> bool) {
        // This cannot fail: `self` owns the sender.
        let _ = self.stage.subscribe().wait_for(is_reached).await;
    }

    /// Waits until the store has all changes so far. Returns false if that takes too long.
    pub(super) async fn flush(&self) -> bool {
        if self.store.get().is_none() || !self.is_used() {
            return true;
        }
        let number = self.flushes.fetch_add(1, Ordering::SeqCst) + 1;
        self.wake();
        timeout(WRITE_WAIT, self.until(|stage| stage.flushed >= number)).await.is_ok()
    }

    fn fail(&self, error: String) {
        self.acks.set(SecondCopy::Alone);
        if self.is_used() && self.error.lock().is_none() {
            log::warn!("history is not stored: {error}");
        }
        *self.error.lock() = Some(error);
    }

    pub(super) fn error(&self) -> Option<String> {
        let error = self.error.lock().clone();
        error
            .or_else(|| self.store.get().is_none().then(|| NO_STORE.into()))
            .filter(|_| self.is_used())
    }

    pub(super) fn damage(&self) -> Option<String> {
        self.store.get()?.damage().or_else(|| self.damage.get().cloned())
    }
}

/// Closes the store when its task ends in any way.
struct OpenStore(SharedStore);

impl Drop for OpenStore {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl HistoryService {
    /// Returns whether the store has received the message with this number in time.
    pub(crate) async fn until_written(&self, number: u64) -> bool {
        timeout(WRITE_WAIT, self.storing.acks.acknowledged(number)).await == Ok(true)
    }

    /// The number up to which the store has a log. `None` if this node does not store the log.
    pub(crate) fn stored_end(&self, start: Start) -> Option<u64> {
        let (history, storing) = (self.registry.history(), &self.storing);
        let own = (*history.stored.lock())?;
        if storing.topics().is_empty() || self.overlap.follows(start) {
            None
        } else if start == history.start() {
            Some(own)
        } else {
            Some(storing.written_copies.lock().get(&start).copied().unwrap_or_default())
        }
    }

    /// Whether a restore keeps a message that the store has.
    pub(crate) async fn survives_restore(&self, number: u64, is_copied: bool) -> bool {
        let generation = self.listed_generation(self.registry.history().start());
        let survives = || {
            let written = *self.storing.written.lock();
            number <= written.alone || is_copied && written.generation >= generation
        };
        // The keeper has changed since the write, or is gone.
        let needs_header = || is_copied || self.registry.history().acks.get() == SecondCopy::Alone;
        survives() || needs_header() && self.storing.flush().await && survives()
    }

    /// Waits a moment until the store has this node's copies, and lists their starts.
    pub(crate) async fn until_copies_stored(&self) {
        let (storing, stage) = (&self.storing, *self.storing.stage.borrow());
        if stage.is_restored
            && stage.knows_rules
            && !storing.is_shared()
            && storing.error.lock().is_none()
        {
            let _ = timeout(WRITE_WAIT / 2, storing.flush()).await;
        }
    }

    /// Waits until the stored logs are in memory, or the store has failed.
    pub(super) async fn until_restored(&self) {
        let storing = &self.storing;
        if storing.is_awaited() {
            let _ = Box::pin(timeout(RESTORE_WAIT, storing.until(|stage| stage.is_open))).await;
            storing.stage.send_modify(|stage| stage.is_open = true);
        }
    }

    async fn run_store(self: Arc<Self>, store: OpenStore) {
        self.restore(&store.0).await;
        self.write_changes(&store.0).await;
    }

    /// Call this once, before the first client. `finish_restore` and `begin_storing` must follow.
    pub fn set_store(self: &Arc<Self>, store: SharedStore) {
        let _ = self.storing.store.set(store.clone());
        *self.registry.history().stored.lock() = Some(0);
        self.storing.acks.set(SecondCopy::Incomplete);
        self.spawn(Task::HistoryStore, move |service| service.run_store(OpenStore(store.clone())));
    }

    pub fn store(&self) -> Option<SharedStore> {
        self.storing.store.get().cloned()
    }

    /// Call this when the node is connected to its peers, and before it accepts publishes.
    pub async fn finish_restore(&self) {
        self.storing.stage.send_modify(|stage| stage.is_connected = true);
        self.until_restored().await;
        // The notes have the keys of deleted messages, whose repeats this node must not publish.
        self.until_met().await;
    }

    /// Call this when the node knows the rules. The writer then removes topics without a rule.
    pub fn begin_storing(&self) {
        let storing = &self.storing;
        if storing.store.get().is_none() && storing.is_used() {
            log::warn!("history is not stored: {NO_STORE}; set node.data_dir or database.url");
        }
        storing.stage.send_modify(|stage| stage.knows_rules = true);
    }

    /// Waits until the store has all changes so far, for `WRITE_WAIT` at most.
    pub async fn flush(&self) {
        self.storing.flush().await;
    }

    /// Writes what the store and other instances lack. Call this when the node has no clients left.
    pub async fn finish(&self) {
        if self.storing.flush().await {
            let _ = timeout(WRITE_WAIT, self.finish_relay()).await;
        } else {
            log::warn!("this node stops before its last messages are stored");
        }
    }
}
