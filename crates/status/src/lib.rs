//! The status report of a node. `GET /status`, the admin service and the command line show the same
//! report.
//!
//! `StatusHandle::gather` collects plain `StatusInputs` from the node's modules. All decisions,
//! such as what is a problem and whether the cluster has converged, depend only on these inputs.
//!
//! `overview` shows all nodes at once, and `why` finds out why a client gets no messages.
//! `developer` lists topics, people and messages in `waxwing dev`. `rebalance` spreads sessions
//! over the nodes. `peers` calls the other nodes for them.

mod actions;
mod assemble;
mod database;
mod developer;
mod document;
mod follow;
mod gauges;
mod handlers;
mod inputs;
mod limits;
mod lists;
mod overview;
mod peers;
mod probe;
mod problems;
mod rebalance;
mod redis;
#[cfg(test)]
mod tests;
mod usage;
mod view;
mod why;
mod words;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

pub use actions::{TEST_EVENT, TestResult, TestedNode};
use database::DatabaseInputs;
pub use database::{BacklogStatus, COUNT_MAX, DatabaseStatus};
pub use developer::{Developer, Directory, PersonRow, TopicRow};
pub use document::{
    AddressesStatus, ClusterStatus, ControlStatus, HistoryStatus, LimitStatus, LinkStatus,
    LoadStatus, MemberStatus, NodeStatus, PresenceStatus, ProblemStatus, PubsubStatus,
    SessionsStatus, StatusReport, TaskStatus,
};
use follow::FollowedTopics;
pub use follow::{FOLLOW, FollowedContent};
pub use handlers::{HandlerStatus, HandlersStatus, LiveStatus};
pub use inputs::NodeInputs;
use inputs::{CertificateInputs, DiskInputs, ProcessInputs, Readiness, StatusInputs};
pub use overview::OverviewStream;
pub use overview::document::{
    Figures, HandlerRow, Headline, HistoryRow, LeasesRow, LinkRow, NodeRow, Overview, ProblemRow,
    ServerRow, SlowClient, TopicLoad,
};
use overview::samples::Samples;
use overview::{Overviews, ServerCache, WatchedNamespaces};
use parking_lot::Mutex;
use peers::StatusCallHandler;
pub use probe::{Probe, ProbeDeps};
use problems::ProblemLog;
pub use rebalance::{NodeShare, RATE_MAX, Rebalance};
use usage::starts::Starts;
pub use usage::{NodeUsage, StartId, UsageReport, UsageStorage};
use waxwing_base::types::Time;
use waxwing_broker::{Broker, View};
use waxwing_config::Faults;
use waxwing_config::limits::LimitsHandle;
use waxwing_control::service::ControlHandle;
use waxwing_handlers::Handlers;
use waxwing_link::LinksHandle;
use waxwing_live::LivePages;
use waxwing_membership::MembershipHandle;
use waxwing_occupancy::Occupancy;
use waxwing_replicator::ReplicatorHandle;
use waxwing_router::RouterHandle;
use waxwing_runtime::metrics::Exporter;
use waxwing_runtime::supervise::descriptors::Descriptors;
use waxwing_runtime::supervise::{Clock, Supervisor, TaskState};
use waxwing_runtime::tls::{Tls, WebTls};
pub use why::facts::{
    AccessRow, ClientRow, EndedRow, MessageRow, PartRow, RefusedRow, TopicFacts, TopicName, WhoRow,
};
pub use why::{Answer, Cause, Question, SilentNode};

#[derive(Debug, Clone)]
pub struct StatusDeps {
    pub node: NodeInputs,
    /// The current value of `node.expect`.
    pub expect: Arc<AtomicUsize>,
    pub membership: MembershipHandle,
    pub links: LinksHandle,
    pub router: RouterHandle,
    pub replicator: ReplicatorHandle,
    pub broker: Broker,
    pub handlers: Handlers,
    pub live: LivePages,
    /// `None` without an application's file.
    pub occupancy: Option<Occupancy>,
    /// `None` without a database.
    pub dispatcher: Option<waxwing_database::Dispatcher>,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub clock: Clock,
    pub tls: Option<Tls>,
    /// The certificate for browsers, if their port is on.
    pub web_tls: Option<WebTls>,
    pub control: ControlHandle,
    /// `None` without a data directory and a database.
    pub usage_storage: Option<UsageStorage>,
}

/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct StatusHandle {
    shared: Arc<StatusInner>,
}

#[derive(Debug)]
struct StatusInner {
    deps: StatusDeps,
    started: Time,
    started_at: SystemTime,
    problems: Mutex<ProblemLog>,
    reload_faults: Mutex<Faults>,
    /// The latest sample of the data directory.
    disk: Mutex<Option<DiskInputs>>,
    refused_commands: Mutex<redis::RefusedCommands>,
    probes: probe::ProbeCounter,
    published_by_http: AtomicU64,
    published_by_redis: AtomicU64,
    /// The inputs of the last `gather`. Some of them take too long to collect every second.
    latest: Mutex<Option<Arc<StatusInputs>>>,
    samples: Mutex<Samples>,
    overviews: Overviews,
    servers: ServerCache,
    active_run: rebalance::ActiveRun,
    watched_namespaces: WatchedNamespaces,
    followed: FollowedTopics,
    starts: Starts,
}

impl StatusHandle {
    /// Creates the handle. The node's uptime starts at this call.
    pub fn new(deps: StatusDeps) -> Self {
        let started = deps.clock.now();
        let started_at = SystemTime::UNIX_EPOCH + Duration::from_millis(deps.clock.unix_ms());
        let problems = Mutex::default();
        let probes = probe::ProbeCounter::default();
        let published_by_http = AtomicU64::new(0);
        let published_by_redis = AtomicU64::new(0);
        let shared = Arc::new(StatusInner {
            deps,
            started,
            started_at,
            problems,
            reload_faults: Mutex::default(),
            disk: Mutex::default(),
            refused_commands: Mutex::default(),
            probes,
            published_by_http,
            published_by_redis,
            latest: Mutex::default(),
            samples: Mutex::default(),
            overviews: Overviews::default(),
            servers: ServerCache::default(),
            active_run: rebalance::ActiveRun::default(),
            watched_namespaces: WatchedNamespaces::default(),
            followed: FollowedTopics::default(),
            starts: Starts::default(),
        });
        let handler = StatusCallHandler(Arc::downgrade(&shared));
        shared.deps.links.answer_status_calls(Arc::new(handler));
        Self { shared }
    }

    /// The report with all namespaces, for the node itself.
    pub fn report(&self) -> StatusReport {
        self.report_of(&self.gather())
    }

    /// The report for an operator.
    pub fn report_for(&self, view: &View) -> StatusReport {
        self.report().within(view)
    }

    /// Checks whether this node is ready for clients. Returns the reason if it is not.
    pub fn ready(&self) -> Result<(), String> {
        let deps = &self.shared.deps;
        let members = deps.membership.members();
        let unlinked: Vec<_> = members
            .live_peers()
            .filter(|peer| !deps.links.connected(&peer.name, peer.incarnation))
            .map(|peer| &peer.name)
            .collect();
        let lacking = deps.replicator.lacking().peers();
        let reason = inputs::not_ready(&Readiness {
            fatal: deps.supervisor.fatal().as_deref(),
            isolated: deps.membership.isolated().as_deref(),
            missing_rules: deps.broker.authenticator().missing_rules(),
            state: deps.membership.me().state,
            expect: deps.expect.load(Ordering::Relaxed),
            live: 1 + members.live_peers().count(),
            unlinked: &unlinked,
            lacking: &lacking.iter().collect::<Vec<_>>(),
        });
        reason.map_or(Ok(()), |reason| Err(reason.into_text()))
    }

    /// Renders the page `/metrics`, with current gauges and the series of the current members.
    pub fn render_metrics(&self, exporter: &Exporter, view: &View) -> String {
        let members = self.shared.deps.membership.members();
        let refresh = || {
            let inputs = self.gather();
            gauges::set(&inputs, &self.report_of(&inputs));
            gauges::set_tasks(self.shared.deps.supervisor.task_count());
            gauges::set_requests(self.shared.deps.broker.request_counts());
            self.set_usage_metrics();
        };
        let is_member = |peer: &str| members.iter().any(|it| it.name.as_str() == peer);
        view::metrics_within(exporter.render(refresh, is_member), view)
    }

    /// Notes the errors of a reload. They are a problem until a reload has none.
    pub fn set_reload_faults(&self, faults: Faults) {
        *self.shared.reload_faults.lock() = faults;
    }

    /// Counts messages as published over HTTP, because the router does not know the front. Call
    /// this before publishing: otherwise a report in between counts them as gRPC's.
    pub fn count_published_by_http(&self, messages: u64) {
        self.shared.published_by_http.fetch_add(messages, Ordering::Relaxed);
    }

    /// Counts messages as published over the Redis protocol.
    pub fn count_published_by_redis(&self, messages: u64) {
        self.shared.published_by_redis.fetch_add(messages, Ordering::Relaxed);
    }

    /// Undoes `count_published_by_http` if the publish was refused.
    pub fn uncount_published_by_http(&self, messages: u64) {
        self.shared.published_by_http.fetch_sub(messages, Ordering::Relaxed);
    }

    /// Finds problems and records the counters, so that an operator later sees when a problem
    /// began. Call this every few seconds.
    fn observe(&self) {
        let inputs = self.gather();
        self.shared.problems.lock().observe(problems::find(&inputs), inputs.now);
        let sample = self.sample(&inputs);
        self.shared.samples.lock().add(sample);
        self.shared.watched_namespaces.forget_old(inputs.now);
    }

    /// Reads the free space of the data directory. It does not return while the volume hangs.
    async fn sample_disk(&self) {
        if let Some(data_dir) = self.shared.deps.control.data_dir() {
            let disk = DiskInputs::of(data_dir).await;
            *self.shared.disk.lock() = disk;
        }
    }

    /// The node's own probes among the router's published messages.
    pub fn probes_published(&self) -> u64 {
        self.shared.probes.traffic().published
    }

    fn probes(&self) -> &probe::ProbeCounter {
        &self.shared.probes
    }

    fn report_of(&self, inputs: &StatusInputs) -> StatusReport {
        let found = problems::find(inputs);
        let problems = self.shared.problems.lock().observe(found, inputs.now);
        assemble::assemble(inputs, problems)
    }

    /// Collects all inputs. This visits the listed tasks, and open files before Linux 6.2.
    fn gather(&self) -> StatusInputs {
        let mut inputs = self.collect_inputs(None);
        let tasks = std::mem::take(&mut inputs.tasks);
        let failing = tasks.iter().filter(|task| task.state != TaskState::Running);
        let latest = StatusInputs { tasks: failing.cloned().collect(), ..inputs.clone() };
        *self.shared.latest.lock() = Some(Arc::new(latest));
        inputs.tasks = tasks;
        inputs
    }

    /// Collects what takes constant time. The other inputs are those of the last `gather`, and
    /// include only the failing tasks.
    fn gather_quickly(&self) -> StatusInputs {
        let latest = self.shared.latest.lock().clone();
        match latest.as_deref() {
            None => self.gather(),
            latest => self.collect_inputs(latest),
        }
    }

    fn collect_inputs(&self, latest: Option<&StatusInputs>) -> StatusInputs {
        let deps = &self.shared.deps;
        let members = deps.membership.members();
        let linked = members
            .live_peers()
            .filter(|peer| deps.links.connected(&peer.name, peer.incarnation))
            .map(|peer| peer.name.clone())
            .collect();
        StatusInputs {
            node: NodeInputs { expect: deps.expect.load(Ordering::Relaxed), ..deps.node.clone() },
            started: self.shared.started,
            now: deps.clock.now(),
            me: deps.membership.me(),
            linked,
            members,
            links: deps.links.report(),
            interests_exchanged: deps.router.connected_to_all(),
            isolated: deps.membership.isolated(),
            membership_problems: deps.membership.problems(),
            lost: deps.membership.lost(),
            // Read before the router's counts: a probe sent in between is briefly counted as a
            // client's message, but the difference can't become negative.
            probes: self.shared.probes.traffic(),
            published_by_http: self.shared.published_by_http.load(Ordering::Relaxed),
            published_by_redis: self.shared.published_by_redis.load(Ordering::Relaxed),
            published_by_web: deps.broker.client_events(),
            router: match latest {
                None => deps.router.report(),
                Some(_) => deps.router.recent_report(),
            },
            history: latest
                .map_or_else(|| deps.router.history().report(), |latest| latest.history.clone()),
            presence: latest
                .map_or_else(|| deps.replicator.report(), |latest| latest.presence.clone()),
            lacking: deps.replicator.lacking().peers(),
            control: deps.control.report(),
            auth: deps.broker.authenticator().report(),
            reload_faults: self.shared.reload_faults.lock().clone(),
            refused_commands: self.shared.refused_commands.lock().clone(),
            sessions: deps.broker.session_counts(),
            handlers: deps
                .handlers
                .report()
                .with(deps.occupancy.iter().flat_map(Occupancy::report)),
            live: deps.live.report(),
            database: deps.dispatcher.as_ref().map(|it| DatabaseInputs::of(it, deps)),
            needs_database: (deps.broker.authenticator().policy())
                .is_some_and(|policy| policy.needs_database()),
            limits: deps.limits.get(),
            tasks: latest.map_or_else(|| deps.supervisor.report(), |latest| latest.tasks.clone()),
            load: deps.supervisor.load(),
            pauses: deps.supervisor.pauses(),
            fatal: deps.supervisor.fatal(),
            process: latest.map_or_else(process, |latest| latest.process),
            disk: *self.shared.disk.lock(),
            file_call: waxwing_runtime::files::oldest_call(),
            certificate: deps.tls.as_ref().map(|tls| CertificateInputs {
                not_after: tls.material().not_after(),
                authority_not_after: tls.material().authority_not_after(),
                is_for_peers: tls.material().is_for_peers(),
            }),
            web_certificate: deps.web_tls.as_ref().map(|tls| tls.material().not_after()),
            unix_s: i64::try_from(deps.clock.unix_ms() / 1_000).unwrap_or(i64::MAX),
        }
    }
}

fn process() -> ProcessInputs {
    let process = waxwing_runtime::metrics::ProcessUsage::read();
    ProcessInputs {
        cpu: Duration::try_from_secs_f64(process.cpu_seconds.unwrap_or(0.0)).unwrap_or_default(),
        rss_bytes: process.resident_bytes.unwrap_or(0),
        open_fds: process.open_fds,
        max_fds: process.max_fds.filter(|max| *max > 0),
        refuses_clients: Descriptors::of_process().is_refusing(),
        is_memory_short: waxwing_runtime::memory::is_short(),
    }
}
