//! The role of the dispatcher. Each node tries once a second to take it for 5 s.
//!
//! Invariant: a node considers the role its own only until 5 s after it has *sent* its request. So
//! it stops before the database gives the role to another node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_postgres::types::Type;
use waxwing_base::types::Time;
use waxwing_broker::Broker;
use waxwing_config::Secret;
use waxwing_control::service::ControlHandle;
use waxwing_membership::{MemberState, MembershipHandle};
use waxwing_router::RouterHandle;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Clock, Supervisor, Task};
use waxwing_webhook::Transport;

use crate::connection::Argument;
use crate::events::Events;
use crate::idle::{self, Idleness};
use crate::instances::{self, Instances, ThroughDatabase};
use crate::jobs::QueueName;
use crate::outbox::{DroppedMessages, RecentDrops};
use crate::pool::CONNECTIONS_MIN;
use crate::workers::Workers;
use crate::{
    Address, ClusterIdentity, Database, DatabaseError, cron, events, jobs, outbox, progress,
};

/// As in `waxwing._request_role`.
const ROLE_TIME: Duration = Duration::from_secs(5);
const TRY_INTERVAL: Duration = Duration::from_secs(1);
const OVERVIEW_INTERVAL: Duration = Duration::from_secs(5);
/// How long a report lists a queue after the node has last seen that its jobs can't start.
const UNSERVED_TIME: Duration = Duration::from_secs(5);
/// How long a report names a queue whose jobs have crowded its app's handler.
const CROWDING_TIME: Duration = Duration::from_secs(300);
const UNSERVED_MAX: usize = 100;
pub(crate) const NO_HANDLER: &str = "the queue has no handler";
/// The time between two polls doubles from the first to the second while there is no work.
pub(crate) const POLL_MIN: Duration = Duration::from_millis(1);
pub(crate) const POLL_MAX: Duration = Duration::from_millis(100);
const REQUEST_ROLE: &str = "SELECT waxwing._request_role($1, $2, $3, $4) AS has_role";
const DISPATCHER: &str = "SELECT split_part(dispatcher, '/', 1) AS name FROM waxwing.meta
    WHERE until > now() AND dispatcher NOT IN (SELECT id FROM waxwing._unlinked($1))";
/// Pause after a failed call to the database.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub struct DispatcherDeps {
    pub address: Address,
    pub cluster: Arc<ClusterIdentity>,
    pub transport: Arc<dyn Transport>,
    pub broker: Broker,
    pub router: RouterHandle,
    pub membership: MembershipHandle,
    pub control: ControlHandle,
    /// The configuration names no other node.
    pub starts_alone: bool,
    pub is_on_platform: bool,
    pub supervisor: Supervisor,
    pub clock: Clock,
}

/// This node's use of the database, whether or not it has the role. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Dispatcher(pub(crate) Arc<Shared>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DispatcherReport {
    pub is_dispatcher: bool,
    pub error: Option<DatabaseError>,
    /// Jobs whose result this node has yet to store.
    pub calls: u64,
    pub unserved: Vec<UnservedQueue>,
    /// The namespace and the name of a queue whose slow jobs may have made pages wait.
    pub crowding: Option<(String, String)>,
    pub dropped: Vec<DroppedMessages>,
    /// The nodes of other instances.
    pub unlinked: Vec<String>,
    pub refuses_leases: bool,
    /// The JSON of `waxwing.overview`. The dispatcher reads it each 5 s, and others each 15 s.
    pub overview: Option<Arc<str>>,
}

/// A queue whose jobs wait, because it has no handler or its handler is down.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct UnservedQueue {
    pub namespace: String,
    pub queue: String,
    pub reason: String,
}

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) deps: DispatcherDeps,
    /// The node's name and its start.
    pub(crate) me: String,
    /// The connections of the dispatcher's tasks. Requests of clients can't use them up.
    pub(crate) database: Database,
    for_requests: Database,
    pub(crate) events: Events,
    pub(crate) instances: Instances,
    pub(crate) workers: Workers,
    pub(crate) new_jobs: Notify,
    pub(crate) new_messages: Notify,
    /// Locked while published messages are still in the outbox.
    pub(crate) publishing: tokio::sync::Mutex<()>,
    pub(crate) drops: Mutex<RecentDrops>,
    pub(crate) calls: AtomicU64,
    is_draining: AtomicBool,
    pub(crate) idleness: Mutex<Idleness>,
    /// Ends the pause between two requests for the role.
    role_changed: Notify,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The end of this node's role. `None` after it has resigned.
    until: Option<Time>,
    /// The name of another node that has the role, unless it relays the outbox to this one.
    other: Option<String>,
    /// The last error of each task.
    errors: BTreeMap<&'static str, DatabaseError>,
    unserved: BTreeMap<QueueName, (String, Time)>,
    crowding: Option<(QueueName, Time)>,
    overview: Option<Arc<str>>,
}

impl Dispatcher {
    pub fn start(deps: DispatcherDeps) -> Self {
        if deps.address.connection_limit.is_some_and(|limit| limit < CONNECTIONS_MIN) {
            log::warn!(
                "connection_limit is too low: a node uses {CONNECTIONS_MIN}; raise it in the URL"
            );
        }
        let database = Database::new(&deps.address).only_for(&deps.cluster);
        let shared = Arc::new(Shared {
            me: format!("{}/{}", deps.broker.node(), deps.router.start()),
            for_requests: database.share(),
            database,
            deps,
            events: Events::default(),
            instances: Instances::default(),
            workers: Workers::default(),
            new_jobs: Notify::new(),
            new_messages: Notify::new(),
            publishing: tokio::sync::Mutex::default(),
            drops: Mutex::default(),
            calls: AtomicU64::new(0),
            is_draining: AtomicBool::new(false),
            idleness: Mutex::default(),
            role_changed: Notify::new(),
            state: Mutex::default(),
        });
        let broker = &shared.deps.broker;
        broker.authenticator().set_awaits_removals(true);
        broker.set_other_instances(Box::new(ThroughDatabase(Arc::downgrade(&shared))));
        spawn(&shared, "heartbeat", instances::run);
        spawn(&shared, "role", hold_role);
        spawn(&shared, "listener", idle::listen);
        spawn(&shared, "idle", idle::watch);
        spawn(&shared, "upkeep", upkeep);
        spawn(&shared, "jobs", jobs::run);
        spawn(&shared, "outbox", outbox::run);
        spawn(&shared, "events", events::run);
        spawn(&shared, "progress", progress::run);
        Self(shared)
    }

    pub fn address(&self) -> &Address {
        &self.0.deps.address
    }

    /// A share of the node's connections, for calls that must not delay the dispatcher.
    pub fn new_pool(&self) -> Database {
        self.0.database.share()
    }

    /// Replaces the cluster secrets after a reload.
    pub fn set_secrets(&self, secrets: &[Secret]) {
        self.0.deps.cluster.set_secrets(secrets);
    }

    /// The connections for requests. Fails if the database is not for this node or cluster.
    pub fn database(&self) -> Result<&Database, DatabaseError> {
        match self.0.state.lock().errors.get("role") {
            Some(error)
                if matches!(error.code, "database_of_other_cluster" | "database_too_new") =>
            {
                Err(error.clone())
            }
            _ => Ok(&self.0.for_requests),
        }
    }

    /// Whether a node that this one can't reach publishes the outbox.
    pub fn misses_messages(&self) -> bool {
        let Some(other) = self.0.state.lock().other.clone() else { return false };
        let members = self.0.deps.membership.members();
        !members.iter().any(|it| it.name.as_str() == other && it.state != MemberState::Down)
    }

    /// Gives the role up for good. The node still stores the results of its calls.
    pub fn drain(&self) {
        self.0.is_draining.store(true, Ordering::Relaxed);
        self.0.role_changed.notify_one();
    }

    /// What a drain waits for: jobs without a stored result, and the role.
    pub fn open_calls(&self) -> u64 {
        self.0.calls.load(Ordering::Relaxed) + u64::from(self.0.has_role())
    }

    pub fn report(&self) -> DispatcherReport {
        let (is_dispatcher, now) = (self.0.has_role(), self.0.deps.clock.now());
        let view = self.0.instances.view.lock();
        let state = self.0.state.lock();
        let current = state.unserved.iter().filter(|(_, (_, at))| now.since(*at) < UNSERVED_TIME);
        let unserved = current.map(|(name, (reason, _))| UnservedQueue {
            namespace: name.namespace.clone(),
            queue: name.queue.clone(),
            reason: reason.clone(),
        });
        let of_others = state.errors.values().next().filter(|_| is_dispatcher);
        DispatcherReport {
            is_dispatcher,
            error: state.errors.get("role").or(of_others).cloned(),
            calls: self.0.calls.load(Ordering::Relaxed),
            unserved: unserved.collect(),
            crowding: (state.crowding.clone())
                .filter(|(_, at)| now.since(*at) < CROWDING_TIME)
                .map(|(name, _)| (name.namespace, name.queue)),
            dropped: self.0.drops.lock().current(now),
            unlinked: view.others.clone(),
            refuses_leases: view.refuses_leases,
            overview: state.overview.clone(),
        }
    }
}

fn spawn<F>(shared: &Arc<Shared>, name: &'static str, run: fn(Arc<Shared>) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let of_task = shared.clone();
    shared.deps.supervisor.spawn_restarting(Task::Database(name), move || {
        let shutdown = of_task.deps.supervisor.shutdown().clone();
        let running = Box::pin(run(of_task.clone()));
        async move {
            shutdown.run_until_cancelled(running).await;
        }
    });
}

impl Shared {
    pub(crate) fn has_role(&self) -> bool {
        self.state.lock().until.is_some_and(|until| self.deps.clock.now() < until)
    }

    /// Whether the node may start jobs and take messages.
    pub(crate) fn dispatches(&self) -> bool {
        self.has_role() && !self.is_draining.load(Ordering::Relaxed)
    }

    /// Whether the node reads the outbox, or the rows that another instance relays from it.
    pub(crate) fn reads_messages(&self) -> bool {
        self.dispatches()
            || self.instances.view.lock().expects_relayed
                && self.deps.broker.authenticator().missing_rules().is_none()
    }

    /// Keeps the error of a task for the status, and logs each new one.
    pub(crate) fn note<T>(
        &self,
        task: &'static str,
        result: Result<T, DatabaseError>,
    ) -> Option<T> {
        let errors = &mut self.state.lock().errors;
        match result {
            Ok(value) => {
                if errors.remove(task).is_some() && task == "role" {
                    log::info!(database = %self.deps.address, "the database works");
                }
                Some(value)
            }
            Err(error) => {
                if errors.values().all(|known| known.code != error.code) {
                    log::warn!(database = %self.deps.address, code = error.code, "{error}");
                }
                errors.insert(task, error);
                None
            }
        }
    }

    pub(crate) fn note_unserved(&self, name: &QueueName, reason: &str) {
        let (unserved, now) = (&mut self.state.lock().unserved, self.deps.clock.now());
        unserved.retain(|_, (_, at)| now.since(*at) < UNSERVED_TIME);
        let is_known = unserved.contains_key(name);
        if is_known || unserved.len() < UNSERVED_MAX {
            if !is_known {
                log::warn!(namespace = %name.namespace, queue = %name.queue, "jobs wait: {reason}");
            }
            unserved.insert(name.clone(), (reason.to_owned(), now));
        }
    }

    /// The argument of `waxwing._may_start`.
    pub(crate) fn without_handler(&self) -> Option<Vec<String>> {
        let (has_role, now) = (self.has_role(), self.deps.clock.now());
        let state = self.state.lock();
        let queues = (state.unserved.iter())
            .filter(|(_, (reason, at))| reason == NO_HANDLER && now.since(*at) < UNSERVED_TIME)
            .map(|(name, _)| format!("{} {}", name.namespace, name.queue));
        has_role.then(|| queues.collect())
    }

    pub(crate) fn note_crowding(&self, name: &QueueName) {
        self.state.lock().crowding = Some((name.clone(), self.deps.clock.now()));
    }

    fn has_lost_most_members(&self) -> bool {
        let members = self.deps.membership.members();
        let down = members.iter().filter(|member| member.state == MemberState::Down).count();
        down > members.live_peers().count() + 1
    }

    /// Whether a heartbeat may replace the requests for the role.
    pub(crate) fn is_settled(&self) -> bool {
        let has_errors = !self.state.lock().errors.is_empty();
        !has_errors
            && !self.is_draining.load(Ordering::Relaxed)
            && self.deps.broker.authenticator().missing_rules().is_none()
    }

    /// Takes the answer of `waxwing._enter_idle`.
    pub(crate) fn note_idle(&self, dispatcher: Option<&str>, sent: Time) {
        let mut state = self.state.lock();
        let is_unchanged = match (dispatcher, &mut state.until) {
            (Some(id), Some(until)) if id == self.me => {
                *until = (*until).max(sent + ROLE_TIME);
                true
            }
            (Some(id), None) => id.split('/').next() == state.other.as_deref(),
            _ => false,
        };
        drop(state);
        if is_unchanged {
            self.become_idle(sent);
        } else if self.is_idle() {
            self.wake();
            self.role_changed.notify_one();
        }
    }

    /// Learns which other node has the role.
    async fn follow(&self) -> Result<(), DatabaseError> {
        self.state.lock().until = None;
        let arguments: [Argument<'_>; 1] = [(&self.me, Type::TEXT)];
        let row = self.database.rows(DISPATCHER, &arguments).await?.pop();
        self.state.lock().other = row.and_then(|row| row.get("name"));
        Ok(())
    }

    /// Keeps the role, or takes it if it has been free for the time `wait`.
    async fn request_role(&self, wait: Duration) -> Result<(), DatabaseError> {
        let cluster = &self.deps.cluster;
        let (name, fingerprints, wait) =
            (cluster.name.as_str(), cluster.fingerprints(), wait.as_secs_f64());
        let arguments: [Argument<'_>; 4] = [
            (&self.me, Type::TEXT),
            (&name, Type::TEXT),
            (&fingerprints, Type::TEXT_ARRAY),
            (&wait, Type::FLOAT8),
        ];
        let (had_role, sent) = (self.has_role(), self.deps.clock.now());
        let rows = self.database.rows(REQUEST_ROLE, &arguments).await?;
        if !rows.first().is_some_and(|row| row.get("has_role")) {
            return self.follow().await;
        }
        self.state.lock().other = None;
        self.state.lock().until = Some(sent + ROLE_TIME);
        if !had_role {
            log::info!("this node is the dispatcher");
            self.new_jobs.notify_one();
            self.new_messages.notify_one();
        }
        Ok(())
    }

    async fn resign(&self) {
        let arguments: [Argument<'_>; 1] = [(&self.me, Type::TEXT)];
        // If the call fails, the role ends by itself.
        let _ = self.database.rows("SELECT waxwing._resign($1)", &arguments).await;
        self.state.lock().until = None;
    }
}

async fn hold_role(shared: Arc<Shared>) {
    let DispatcherDeps { broker, clock, .. } = &shared.deps;
    let (mut was_cut_off, mut rests_until) = (false, Time::ZERO);
    broker.until_ready().await;
    while !shared.is_draining.load(Ordering::Relaxed) {
        let is_cut_off = shared.has_lost_most_members();
        if is_cut_off && !was_cut_off && shared.has_role() {
            shared.resign().await;
            rests_until = clock.now() + ROLE_TIME;
        }
        was_cut_off = is_cut_off;
        // Without the topic rules, the node would not know handlers and history.
        let may_try =
            broker.authenticator().missing_rules().is_none() && clock.now() >= rests_until;
        let wait = if is_cut_off { ROLE_TIME } else { Duration::ZERO };
        if !shared.is_idle() {
            let result = match shared.database.check_schema().await {
                Ok(()) if may_try => shared.request_role(wait).await,
                Ok(()) => shared.follow().await,
                unusable => unusable,
            };
            shared.note("role", result);
        }
        let _ = timeout(TRY_INTERVAL, shared.role_changed.notified()).await;
    }
    if shared.has_role() {
        // The next dispatcher would repeat a batch that is not deleted yet.
        drop(timeout(TRY_INTERVAL, shared.publishing.lock()).await);
        shared.resign().await;
    }
    std::future::pending::<()>().await;
}

/// Advances cron entries, and reads the overview.
async fn upkeep(shared: Arc<Shared>) {
    let DispatcherDeps { clock, transport, .. } = &shared.deps;
    let mut read_at = None;
    loop {
        sleep(RETRY_PAUSE).await;
        let dispatches = shared.dispatches();
        if dispatches && !shared.is_idle() {
            shared.note("cron", cron::advance(&shared.database).await);
        }
        let interval = if dispatches { OVERVIEW_INTERVAL } else { 3 * OVERVIEW_INTERVAL };
        if shared.state.lock().errors.contains_key("role") {
            (shared.state.lock().overview, read_at) = (None, None);
        } else if read_at.is_none_or(|at| clock.now().since(at) >= interval) {
            let overview = shared.note("overview", shared.database.json("overview", &[None]).await);
            shared.state.lock().overview = overview.map(Arc::from);
            transport.close_idle();
            read_at = Some(clock.now());
        }
    }
}
