//! Supabase's `postgres_changes`: sends the changed rows of watched tables to the channels that may
//! see them. The triggers and the policy check are in `database/sql/changes/`.
//!
//! The dispatcher publishes each change to an internal topic of its table. A node's channels with
//! the same role and tables share a *feed*, which subscribes to these topics.
//!
//! - `binding` and `filter` read what a client requests. `table` compares it with the columns.
//! - `feed` has the task of a feed, and `delivery` handles each of its batches. `listeners` finds
//!   the channels for a change, `check` lets PostgreSQL decide, and `change` reads and encodes
//!   rows.
//!
//! Invariants:
//!
//! - A channel receives each change in order, or it ends.
//! - A row reaches a channel only after a check of this row with the channel's role and claims.
//! - With `Table::looks_up`, a channel receives a row as its user's SELECT returns it. Of a deleted
//!   or old row, it receives only the key.
//! - Without such channels, this crate has no task and no connection.

mod binding;
mod change;
mod check;
mod delivery;
mod error;
mod feed;
mod filter;
mod listeners;
mod table;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};
use waxwing_base::types::{Namespace, Time};
use waxwing_broker::Broker;
use waxwing_database::{Database, Dispatcher};
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Clock, Supervisor};

pub use binding::Bindings;
pub use error::ChangesError;
pub use listeners::Recipient;

use check::Check;
use feed::{Feed, FeedKey};
use listeners::Listener;
use table::Selector;

/// A token whose check was too slow can't join for this time.
const SLOW_PAUSE: Duration = Duration::from_secs(30);
/// Half of the connections.
const SIDE_CALLS_MAX: usize = 2;
const LOG_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct ChangesDeps {
    pub dispatcher: Dispatcher,
    pub broker: Broker,
    pub supervisor: Supervisor,
    pub clock: Clock,
}

/// The feeds of a node. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Changes(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    deps: ChangesDeps,
    /// Its own connections, so that a slow policy delays no job.
    database: Database,
    feeds: Mutex<HashMap<FeedKey, Arc<Feed>>>,
    /// For joins and for feeds with patterns. They leave the other connections to other feeds.
    side_calls: Semaphore,
    /// The joins of a watch are checked one at a time, so a locked table holds one connection.
    join_turns: Mutex<HashMap<i64, Arc<tokio::sync::Mutex<()>>>>,
    /// Until when joins are refused.
    slow: Mutex<HashMap<SlowJoin, Time>>,
    next_log: Mutex<Time>,
}

/// The id of a watch, `FeedKey::has_patterns`, and claims.
type SlowJoin = (i64, bool, Arc<str>);

/// A client as PostgreSQL sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Viewer {
    role: Box<str>,
    claims: Arc<str>,
}

/// Valid bindings, whose feed is subscribed.
#[derive(Debug)]
pub struct Opened {
    feed: Arc<Feed>,
    selectors: Vec<Selector>,
}

/// A channel that receives changes until this value is dropped.
#[derive(Debug)]
pub struct Subscription {
    feed: Arc<Feed>,
    listener: Arc<Listener>,
}

impl Viewer {
    /// `claims` is the JSON of a verified token, and `None` for a key.
    pub fn new(claims: Option<&str>) -> Self {
        let claims = claims.unwrap_or(r#"{"role":"anon"}"#);
        let members: serde_json::Value = serde_json::from_str(claims).unwrap_or_default();
        let role = match &members["role"] {
            serde_json::Value::Null => "anon",
            // No watch lists the empty name.
            role => role.as_str().unwrap_or_default(),
        };
        Self { role: role.into(), claims: claims.into() }
    }
}

impl Changes {
    pub fn new(deps: ChangesDeps) -> Self {
        let database = deps.dispatcher.new_pool();
        let (feeds, join_turns, slow, next_log) = Default::default();
        let side_calls = Semaphore::new(SIDE_CALLS_MAX);
        Self(Arc::new(Shared { deps, database, feeds, side_calls, join_turns, slow, next_log }))
    }

    /// Checks the bindings of a join. Returns when this node receives the changes of their tables.
    pub async fn open(
        self,
        namespace: Namespace,
        viewer: Viewer,
        bindings: Bindings,
    ) -> Result<Opened, ChangesError> {
        let (shared, names) = (&self.0, bindings.names());
        let permit = shared.side_permit().await;
        let tables = shared.tables(&namespace, &viewer.role, &names).await?;
        drop(permit);
        let selectors = table::selectors(&tables, &bindings, &viewer.role)?;
        let has_patterns = bindings.have_patterns();
        let key = FeedKey { namespace, role: viewer.role, names, tables, has_patterns };
        for at in 0..key.tables.len() {
            // `*` also matches tables that the role may not read.
            if selectors.iter().all(|selector| selector.table != at) {
                continue;
            }
            let check = Check::new(&key, at, &viewer.claims, table::filters(&selectors, at));
            shared.check_join(&key, at, &viewer.claims, &check).await?;
        }
        let feed = Feed::of(shared, key);
        feed.until_subscribed().await?;
        Ok(Opened { feed, selectors })
    }
}

impl Shared {
    /// Finds the faults of policies and filters, by a check without rows.
    async fn check_join(
        &self,
        key: &FeedKey,
        at: usize,
        claims: &Arc<str>,
        check: &Check,
    ) -> Result<(), ChangesError> {
        self.refuse_slow(key, at, claims)?;
        let is_needed = || check.has_filters() || !self.feeds.lock().contains_key(key);
        if !is_needed() {
            return Ok(());
        }
        let turn = self.join_turns.lock().entry(key.tables[at].id).or_default().clone();
        let _turn = turn.lock().await;
        // An earlier join with the same claims may have been slow meanwhile.
        self.refuse_slow(key, at, claims)?;
        if is_needed() {
            let _permit = self.side_permit().await;
            check::run(self, key, at, &[], &[(check, &[])]).await?.pop().transpose()?;
        }
        Ok(())
    }

    fn refuse_slow(&self, key: &FeedKey, at: usize, claims: &Arc<str>) -> Result<(), ChangesError> {
        match self.slow.lock().get(&(key.tables[at].id, key.has_patterns, claims.clone())) {
            Some(until) if self.deps.clock.now() < *until => Err(ChangesError::PolicySlow),
            _ => Ok(()),
        }
    }

    async fn side_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.side_calls.acquire().await.ok()
    }

    fn note_slow(&self, watch: i64, has_patterns: bool, claims: Option<&Arc<str>>) {
        let (mut slow, now) = (self.slow.lock(), self.deps.clock.now());
        slow.retain(|_, until| now < *until);
        slow.extend(claims.map(|it| ((watch, has_patterns, it.clone()), now + SLOW_PAUSE)));
    }

    /// Logs an error that may contain values of a row. So the client learns only its kind.
    fn hide_details(&self, table: &str, error: ChangesError) -> ChangesError {
        let (mut next_log, now) = (self.next_log.lock(), self.deps.clock.now());
        if now >= *next_log {
            *next_log = now + LOG_INTERVAL;
            let (code, error) = (error.code(), error.to_string());
            log::warn!(table, code, ?error, "cannot check a row for a channel");
        }
        match error {
            ChangesError::PolicyFailed(_) | ChangesError::InvalidFilter(_) => {
                ChangesError::PolicyFailed("the log of the node has the cause".to_owned())
            }
            other => other,
        }
    }
}

impl Opened {
    /// Call this before the client can have the reply to its join. The future ends with the reason
    /// why the channel must join again, or with `None` when the subscription is dropped.
    pub fn start(
        self,
        viewer: &Viewer,
        recipient: Recipient,
    ) -> (Subscription, impl Future<Output = Option<ChangesError>> + Send + use<>) {
        let Self { feed, selectors } = self;
        let (end, ended) = oneshot::channel();
        let listener = Arc::new(Listener::new(selectors, viewer.claims.clone(), recipient, end));
        let subscription = Subscription { feed, listener };
        // The client may have sent another token since the join.
        subscription.renew(viewer);
        subscription.feed.listeners.lock().add(&subscription.listener);
        (subscription, async move { ended.await.ok() })
    }
}

impl Subscription {
    /// Continues with the claims of another token. The channel ends if the role differs.
    pub fn renew(&self, viewer: &Viewer) {
        if viewer.role == self.feed.key.role {
            self.listener.set_claims(viewer.claims.clone());
        } else {
            self.listener.end(&ChangesError::RoleChanged);
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.listener.close();
        self.feed.listeners.lock().remove(&self.listener);
    }
}
