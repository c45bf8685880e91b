//! The task that serves the channels with one role and the same tables. So a slow table delays only
//! the channels that have it.
//!
//! Invariant: a feed ends at its first gap or failure, and all its channels end with it.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};
use waxwing_base::types::Namespace;
use waxwing_pubsub::batch::Batch;
use waxwing_runtime::supervise::Task;

use crate::change::Change;
use crate::delivery::Delivery;
use crate::listeners::Listeners;
use crate::table::Table;
use crate::{ChangesError, Shared};

/// A table without changes can be dropped or lose its watch, too.
const DESCRIBE_INTERVAL: Duration = Duration::from_secs(5);
/// Limits for the changes that are checked together.
const CHANGES_MAX: usize = 100;
const BYTES_MAX: usize = 256 << 10;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct FeedKey {
    pub(crate) namespace: Namespace,
    pub(crate) role: Box<str>,
    /// `Bindings::names`
    pub(crate) names: String,
    pub(crate) tables: Vec<Table>,
    /// A client can make a pattern slow, so such channels have their own feed.
    pub(crate) has_patterns: bool,
}

#[derive(Debug)]
pub(crate) struct Feed {
    pub(crate) key: FeedKey,
    pub(crate) listeners: Mutex<Listeners>,
    is_subscribed: watch::Receiver<bool>,
}

/// Ends the feed when its task ends, also by a panic.
struct Running {
    shared: Arc<Shared>,
    feed: Arc<Feed>,
}

impl Feed {
    /// The feed with this key. Starts it if there is none.
    pub(crate) fn of(shared: &Arc<Shared>, key: FeedKey) -> Arc<Self> {
        let mut feeds = shared.feeds.lock();
        if let Some(feed) = feeds.get(&key) {
            return feed.clone();
        }
        let (subscribed, is_subscribed) = watch::channel(false);
        let feed = Arc::new(Self { key: key.clone(), listeners: Mutex::default(), is_subscribed });
        feeds.insert(key, feed.clone());
        drop(feeds);
        let running = Running { shared: shared.clone(), feed: feed.clone() };
        let shutdown = shared.deps.supervisor.shutdown().clone();
        shared.deps.supervisor.spawn_in(&feed.key.namespace, Task::TableChanges, async move {
            let ended = shutdown.run_until_cancelled(Box::pin(running.run(subscribed))).await;
            if let Some(Err(error)) = ended {
                running.feed.listeners.lock().end(error);
            }
        });
        feed
    }

    pub(crate) async fn until_subscribed(&self) -> Result<(), ChangesError> {
        let mut is_subscribed = self.is_subscribed.clone();
        is_subscribed.wait_for(|is| *is).await.map(drop).map_err(|_| ChangesError::Lost)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let mut feeds = self.shared.feeds.lock();
        if feeds.get(&self.feed.key).is_some_and(|feed| Arc::ptr_eq(feed, &self.feed)) {
            feeds.remove(&self.feed.key);
        }
        drop(feeds);
        self.feed.listeners.lock().end(ChangesError::Lost);
    }
}

impl Running {
    /// Returns `Ok` when the feed has no channels.
    async fn run(&self, subscribed: watch::Sender<bool>) -> Result<(), ChangesError> {
        let FeedKey { namespace, role, names, tables, .. } = &self.feed.key;
        let topics: Vec<String> = tables.iter().map(|it| format!("changes:{}", it.id)).collect();
        let mut messages = self.shared.deps.broker.subscribe_internal(&topics).await;
        subscribed.send_replace(true);
        let mut ticks = interval(DESCRIBE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.reset();
        loop {
            tokio::select! {
                taken = messages.next() => {
                    let has_gap = taken.iter().any(Option::is_none);
                    let batches: Vec<_> = taken.into_iter().map_while(|batch| batch).collect();
                    self.receive(&batches, &topics).await?;
                    if has_gap {
                        return Err(ChangesError::Lost);
                    }
                }
                _ = ticks.tick() => {
                    if self.ends_unused() {
                        return Ok(());
                    }
                    // Otherwise the gap would come only when the partition ends.
                    if self.shared.deps.dispatcher.misses_messages() {
                        return Err(ChangesError::Lost);
                    }
                    let current = self.shared.tables(namespace, role, names).await?;
                    let is_changed = |it: &&Table| !tables.contains(it) || !current.contains(it);
                    if let Some(table) = tables.iter().chain(&current).find(is_changed) {
                        return Err(table.changed());
                    }
                }
            }
        }
    }

    /// Removes the feed if only the node's list and this task have it.
    fn ends_unused(&self) -> bool {
        let mut feeds = self.shared.feeds.lock();
        Arc::strong_count(&self.feed) == 2 && feeds.remove(&self.feed.key).is_some()
    }

    async fn receive(&self, batches: &[Arc<Batch>], topics: &[String]) -> Result<(), ChangesError> {
        let messages: Vec<_> =
            batches.iter().map(|it| (it.topic().name(), it.messages())).collect();
        let delivery = Delivery { shared: &self.shared, feed: &self.feed };
        let (mut changes, mut bytes) = (Vec::new(), 0);
        for (topic, messages) in &messages {
            let at = topics.iter().position(|it| it.as_bytes() == *topic);
            let at = at.ok_or(ChangesError::Lost)?;
            let payloads: Vec<&[u8]> = messages.iter().map(|(payload, _)| payload).collect();
            for payload in payloads {
                match Change::read(payload, at, &self.feed.key.tables[at]) {
                    Ok(change) => changes.extend(change.removal().into_iter().chain([change])),
                    Err(error) => return delivery.deliver(&changes).await.and(Err(error)),
                }
                bytes += payload.len();
                if changes.len() >= CHANGES_MAX || bytes >= BYTES_MAX {
                    delivery.deliver(&changes).await?;
                    (changes, bytes) = (Vec::new(), 0);
                }
            }
        }
        delivery.deliver(&changes).await
    }
}
