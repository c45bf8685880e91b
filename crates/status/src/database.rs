//! The database of jobs and the outbox: its part of the report, its gauges and its problems.
//!
//! Invariant: the figures are the last ones that the node has read. No report waits for the
//! database.

use std::collections::BTreeMap;

use metrics::gauge;
use serde::{Deserialize, Serialize};
use waxwing_database::{DatabaseError, Dispatcher, DroppedMessages, QueueTotals, UnservedQueue};
use waxwing_runtime::metrics::names;
use waxwing_runtime::problem_codes as codes;

use super::StatusDeps;
use super::inputs::StatusInputs;
use super::problems::{DetectedProblem, problem};
use super::words::{argument, counted, first_words, lasting, quoted};

/// An outbox row is a problem from this age on. A new dispatcher takes over long before.
const OUTBOX_LATE_S: f64 = 30.0;
/// An open transaction is a problem from this age on.
const TRANSACTION_LONG_S: f64 = 300.0;
/// Failed jobs are a problem from this number on.
const FAILED_MANY: u64 = 10;
/// A pull queue in which no job runs lacks a worker if a job has waited this long.
const WORKER_LATE_S: f64 = 60.0;
/// The maximum number of queues or topics that are reported with one kind of problem.
const UNSERVED_MAX: usize = 20;
/// The database stops counting at this number.
pub const COUNT_MAX: u64 = 10_000;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DatabaseStatus {
    /// The address without its password.
    pub address: String,
    /// Why this node can't use the database. Empty if it can.
    pub error: String,
    /// The code of `error`.
    pub error_code: String,
    pub is_dispatcher: bool,
    /// The name of the node that dispatches. Empty if this node knows none.
    pub dispatcher: String,
    /// Jobs whose result this node has yet to store.
    pub calls: u64,
    /// `None` if this node has no current figures.
    pub backlog: Option<BacklogStatus>,
}

/// The rows in the database, of all namespaces. Counts end at 10,000, for jobs in each queue.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct BacklogStatus {
    pub outbox_rows: u64,
    /// 0 if the outbox is empty.
    pub outbox_oldest_s: f64,
    pub scheduled_jobs: u64,
    pub ready_jobs: u64,
    pub running_jobs: u64,
    pub failed_jobs: u64,
    /// The longest wait of a ready job, in queues that are not paused. 0 without such a job.
    pub ready_oldest_s: f64,
    /// Whether a count is 10,000 or more. The true number can then be higher.
    pub is_cut: bool,
}

/// Where an operator sets the rules of a namespace.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RuleSource {
    AppFile,
    AccessFile,
    #[default]
    Cluster,
    /// The cluster, after the namespace is created.
    Missing,
}

#[derive(Debug, Clone, Default)]
pub(super) struct DatabaseInputs {
    pub address: String,
    pub error: Option<DatabaseError>,
    pub is_dispatcher: bool,
    pub calls: u64,
    pub unserved: Vec<UnservedQueue>,
    /// For the namespaces of `unserved`.
    pub rule_sources: BTreeMap<String, RuleSource>,
    pub crowding: Option<(String, String)>,
    pub dropped: Vec<DroppedMessages>,
    pub unlinked: Vec<String>,
    pub refuses_leases: bool,
    pub overview: Option<DatabaseOverview>,
}

/// The totals in the result of the SQL function `overview`.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct DatabaseOverview {
    pub dispatcher: Option<String>,
    pub outbox: u64,
    pub outbox_oldest_seconds: Option<f64>,
    pub scheduled: u64,
    pub ready: u64,
    pub running: u64,
    pub failed: u64,
    pub oldest_seconds: Option<f64>,
    pub oldest_transaction: Option<OpenTransaction>,
    #[serde(default)]
    pub blocked_topics: Vec<BlockedTopic>,
    /// The queues of topics with state whose handler is down.
    #[serde(default)]
    pub outages: Vec<UnservedQueue>,
    #[serde(default)]
    pub unsafe_watches: Vec<UnsafeWatch>,
    #[serde(default)]
    pub restore_steps: Vec<RestoreStep>,
    /// The queues with the longest waits.
    #[serde(default)]
    pub queues: Vec<QueueFigures>,
    #[serde(default)]
    pub queue_totals: Vec<QueueTotals>,
    #[serde(default)]
    pub unknown_kinds: Vec<UnknownKind>,
    #[serde(default)]
    pub full_queues: Vec<FullQueue>,
    #[serde(default)]
    pub failed_timers: Vec<FailedTimer>,
}

/// A queue whose ready jobs wait for a slot, with its oldest running job.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct FullQueue {
    pub namespace: String,
    pub queue: String,
    pub id: u64,
    pub kind: String,
    pub running_seconds: f64,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct FailedTimer {
    pub namespace: String,
    pub topic: String,
    pub id: u64,
    pub event: String,
    pub error: Option<String>,
}

/// A kind whose jobs wait, because the workers of their queue take only other kinds.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct UnknownKind {
    pub namespace: String,
    pub queue: String,
    pub kind: String,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct QueueFigures {
    pub namespace: String,
    pub name: String,
    pub pull: bool,
    pub paused: bool,
    pub running: u64,
    pub rate: Option<f64>,
    pub oldest_seconds: Option<f64>,
}

/// A right, owner or watch that a restored database lacks.
#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct RestoreStep {
    pub subject: String,
    pub message: String,
    pub hint: String,
}

/// A watch that sends rows as they were written, in spite of row security.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct UnsafeWatch {
    pub namespace: String,
    pub table: String,
    /// `no_primary_key`, or `leak_hidden_versions` if the table's owner accepts the risk.
    pub reason: String,
}

/// A topic with state whose first event has failed, and waits for its next attempt.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(super) struct BlockedTopic {
    pub namespace: String,
    /// The members of a job have other names.
    #[serde(alias = "group")]
    pub topic: String,
    pub id: u64,
    #[serde(alias = "kind")]
    pub event: String,
    pub error: Option<String>,
}

impl BlockedTopic {
    /// The end of a sentence about the topic.
    pub(super) fn cause(&self) -> String {
        let error = without_hint(self.error.as_deref().unwrap_or("no error is stored"));
        format!("is blocked, because its event {} fails: {error}", quoted(&self.event))
    }

    pub(super) fn show_command(&self) -> String {
        show_command(&self.namespace, &self.topic)
    }
}

/// What keeps the events of a topic waiting, from the result of the SQL function `state_show`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(super) struct TopicDelay {
    pub namespace: String,
    pub topic: String,
    pub blocked: Option<BlockedTopic>,
    /// The error of the handler, if it is down.
    pub outage: Option<String>,
}

/// A hint follows the semicolon. `show_command` prints all of the error.
pub(super) fn without_hint(error: &str) -> String {
    first_words(error.split("; ").next().unwrap_or(error), 16)
}

pub(super) fn show_command(namespace: &str, topic: &str) -> String {
    let (topic, namespace) = (argument(topic, "TOPIC"), argument(namespace, "NAMESPACE"));
    format!("waxwing state show {topic} -n {namespace}")
}

#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct OpenTransaction {
    pub pid: i64,
    pub seconds: Option<f64>,
}

impl RuleSource {
    fn of(namespace: &str, deps: &StatusDeps) -> Self {
        let authenticator = deps.broker.authenticator();
        if authenticator.is_of_app(namespace) {
            Self::AppFile
        } else if authenticator.policy().is_some_and(|it| it.overrides_namespace(namespace)) {
            Self::AccessFile
        } else if deps.control.read(|state| state.namespace(namespace).is_some()) {
            Self::Cluster
        } else {
            Self::Missing
        }
    }
}

impl DatabaseInputs {
    pub(super) fn of(dispatcher: &Dispatcher, deps: &StatusDeps) -> Self {
        let mut report = dispatcher.report();
        report.unserved.truncate(UNSERVED_MAX);
        let namespaces = report.unserved.iter().map(|queue| &queue.namespace);
        let rule_sources = namespaces.map(|it| (it.clone(), RuleSource::of(it, deps))).collect();
        Self {
            address: dispatcher.address().to_string(),
            overview: report.overview.and_then(|json| serde_json::from_str(&json).ok()),
            error: report.error,
            is_dispatcher: report.is_dispatcher,
            calls: report.calls,
            crowding: report.crowding,
            dropped: report.dropped,
            unlinked: report.unlinked,
            refuses_leases: report.refuses_leases,
            unserved: report.unserved,
            rule_sources,
        }
    }

    pub(super) fn set_queue_gauges(&self) {
        let overview = self.current_overview().filter(|_| self.is_dispatcher);
        QueueTotals::set_gauges(overview.map_or(&[], |overview| &overview.queue_totals));
    }

    /// Figures from before an error are out of date.
    fn current_overview(&self) -> Option<&DatabaseOverview> {
        self.overview.as_ref().filter(|_| self.error.is_none())
    }
}

pub(super) fn assemble(inputs: &StatusInputs) -> Option<DatabaseStatus> {
    let database = inputs.database.as_ref()?;
    let (error, overview) = (database.error.as_ref(), database.current_overview());
    let dispatcher = if database.is_dispatcher {
        inputs.node.name.to_string()
    } else {
        overview.and_then(|overview| overview.dispatcher.clone()).unwrap_or_default()
    };
    Some(DatabaseStatus {
        address: database.address.clone(),
        error: error.map(|error| error.message.clone()).unwrap_or_default(),
        error_code: error.map_or("", |error| error.code).to_owned(),
        is_dispatcher: database.is_dispatcher,
        dispatcher,
        calls: database.calls,
        backlog: overview.map(|overview| BacklogStatus {
            outbox_rows: overview.outbox,
            outbox_oldest_s: overview.outbox_oldest_seconds.unwrap_or(0.0).max(0.0),
            scheduled_jobs: overview.scheduled,
            ready_jobs: overview.ready,
            running_jobs: overview.running,
            failed_jobs: overview.failed,
            ready_oldest_s: overview.oldest_seconds.unwrap_or(0.0).max(0.0),
            is_cut: [
                overview.outbox,
                overview.scheduled,
                overview.ready,
                overview.running,
                overview.failed,
            ]
            .iter()
            .any(|count| *count >= COUNT_MAX),
        }),
    })
}

/// Only the dispatcher shows the backlog, so that a sum over all nodes counts each row once.
pub(super) fn set_gauges(status: &DatabaseStatus) {
    gauge!(names::DATABASE_FAILING).set(f64::from(u8::from(!status.error_code.is_empty())));
    gauge!(names::DISPATCHER).set(f64::from(u8::from(status.is_dispatcher)));
    let backlog = status.backlog.filter(|_| status.is_dispatcher).unwrap_or_default();
    gauge!(names::OUTBOX_ROWS).set(backlog.outbox_rows as f64);
    gauge!(names::OUTBOX_OLDEST).set(backlog.outbox_oldest_s);
    gauge!(names::JOBS_OLDEST).set(backlog.ready_oldest_s);
    for (state, jobs) in [
        ("scheduled", backlog.scheduled_jobs),
        ("ready", backlog.ready_jobs),
        ("running", backlog.running_jobs),
        ("failed", backlog.failed_jobs),
    ] {
        gauge!(names::JOBS_STORED, "state" => state).set(jobs as f64);
    }
}

pub(super) fn add_problems(inputs: &StatusInputs, all: &mut Vec<DetectedProblem>) {
    let Some(database) = &inputs.database else {
        all.extend(inputs.needs_database.then(no_database));
        return all.extend(refuses_removals(inputs));
    };
    all.extend(database.dropped.iter().map(dropped));
    if let Some(DatabaseError { code, message, hint }) = &database.error {
        let message = format!("jobs and the outbox fail on this node: {message}");
        all.push(problem(codes::DATABASE_FAILING, code, message, hint.as_str()));
        return;
    }
    all.extend(overlap(database));
    all.extend(database.crowding.as_ref().map(crowding));
    let unserved = |queue: &UnservedQueue| {
        let source = database.rule_sources.get(&queue.namespace).copied().unwrap_or_default();
        unserved(queue, (!inputs.auth.ignores_rules).then_some(source))
    };
    all.extend(database.unserved.iter().map(unserved));
    let Some(overview) = &database.overview else { return };
    all.extend(unlisted(database, overview));
    // The dispatcher has newer knowledge of its own.
    if !database.is_dispatcher {
        all.extend(overview.outages.iter().map(unserved));
    }
    all.extend(overview.blocked_topics.iter().map(blocked));
    all.extend(overview.failed_timers.iter().map(failed_timer));
    all.extend(overview.full_queues.iter().map(full_queue));
    all.extend(overview.unknown_kinds.iter().map(unknown_kind));
    all.extend(without_worker(overview).take(UNSERVED_MAX));
    if overview.failed >= FAILED_MANY {
        let message = "many jobs have failed, and get no further attempt".to_owned();
        let hint = "run `waxwing job errors`, correct the cause, and retry or delete the jobs";
        all.push(problem(codes::JOBS_FAILED, "", message, hint));
    }
    let watches = overview.unsafe_watches.iter();
    all.extend(watches.filter(|watch| watch.reason == "no_primary_key").map(without_key));
    for RestoreStep { subject, message, hint } in &overview.restore_steps {
        let found = problem(codes::RESTORE_INCOMPLETE, subject, message.clone(), hint.as_str());
        all.push(found.only_for_admins());
    }
    if let Some(age) = overview.outbox_oldest_seconds.filter(|age| *age >= OUTBOX_LATE_S) {
        let message = format!("a message has waited in the outbox for {}", lasting(age));
        let hint = match &overview.dispatcher {
            Some(node) => format!("look at the end of the log of node {node}, which dispatches"),
            None => "look at the end of each node's log, because no node dispatches".to_owned(),
        };
        all.push(problem(codes::OUTBOX_LATE, "", message, hint));
    }
    if let Some(OpenTransaction { pid, seconds: Some(age) }) = overview.oldest_transaction
        && age >= TRANSACTION_LONG_S
    {
        let message = format!(
            "a transaction in the database has been open for {}, which slows jobs down",
            lasting(age)
        );
        let hint = format!(
            "look at its session, and end it if it hangs: `SELECT * FROM pg_stat_activity WHERE pid = {pid}`"
        );
        all.push(problem(codes::TRANSACTION_LONG, "", message, hint));
    }
}

/// Reports that a list of problems has reached its limit.
fn unlisted(database: &DatabaseInputs, overview: &DatabaseOverview) -> Vec<DetectedProblem> {
    let DatabaseOverview {
        outages, unknown_kinds, blocked_topics, full_queues, failed_timers, ..
    } = overview;
    let late = without_worker(overview).count();
    let queues = database.unserved.len().max(outages.len()).max(unknown_kinds.len()).max(late);
    let lists = [
        (queues, codes::QUEUE_UNSERVED, "jobs may wait in more queues", "queue list"),
        (
            blocked_topics.len(),
            codes::TOPIC_BLOCKED,
            "more topics may be blocked",
            "job list --status held",
        ),
        (full_queues.len(), codes::QUEUE_FULL, "more queues may be full", "queue list"),
        (failed_timers.len(), codes::TIMER_FAILED, "more timers may have failed", "job errors"),
    ];
    let full = lists.into_iter().filter(|(len, ..)| *len >= UNSERVED_MAX);
    full.map(|(_, code, what, command)| {
        let message = format!("{what} than the {UNSERVED_MAX} in this list");
        problem(code, "more", message, format!("run `waxwing {command}`")).only_for_admins()
    })
    .collect()
}

/// A worker serves a queue in many namespaces, so a job that runs in any of them shows a worker.
fn without_worker(overview: &DatabaseOverview) -> impl Iterator<Item = DetectedProblem> {
    let DatabaseOverview { queues, unknown_kinds, .. } = overview;
    let waiting = queues.iter().filter(move |queue| {
        let is_open = queue.pull && !queue.paused && queue.rate.is_none();
        is_open
            && queue.oldest_seconds.is_some_and(|age| age >= WORKER_LATE_S)
            && !queues.iter().any(|other| other.name == queue.name && other.running > 0)
            && !unknown_kinds
                .iter()
                .any(|it| (&it.namespace, &it.queue) == (&queue.namespace, &queue.name))
    });
    waiting.map(|QueueFigures { namespace, name, .. }| {
        let message = format!(
            "jobs wait in the queue {name} of the namespace {namespace}: no worker takes them"
        );
        let hint = "start a worker for this queue, or look at the log of the one that runs";
        let found = problem(codes::QUEUE_UNSERVED, &format!("{namespace} {name}"), message, hint);
        DetectedProblem { namespace: namespace.clone(), ..found }
    })
}

fn unknown_kind(UnknownKind { namespace, queue, kind }: &UnknownKind) -> DetectedProblem {
    let message = format!(
        "jobs wait in the queue {queue} of the namespace {namespace}: no free worker knows the kind {}",
        quoted(kind)
    );
    let hint = "start a worker that has this kind, or delete the jobs with `waxwing job cancel`";
    let subject = format!("{namespace} {queue} {kind}");
    let found = problem(codes::QUEUE_UNSERVED, &subject, message, hint);
    DetectedProblem { namespace: namespace.clone(), ..found }
}

fn full_queue(full: &FullQueue) -> DetectedProblem {
    let FullQueue { namespace, queue, id, kind, running_seconds } = full;
    let message = format!(
        "jobs wait for a slot in the queue {queue} of the namespace {namespace}: the job {id} of the kind {} has run for {}",
        quoted(kind),
        lasting(*running_seconds)
    );
    let hint = format!(
        "run `waxwing job show {id}`, and restart its worker if it hangs; otherwise raise the concurrency of the queue or its workers"
    );
    let found = problem(codes::QUEUE_FULL, &format!("{namespace} {queue}"), message, hint);
    DetectedProblem { namespace: namespace.clone(), ..found }
}

fn failed_timer(timer: &FailedTimer) -> DetectedProblem {
    let FailedTimer { namespace, topic, id, event, error } = timer;
    let message = format!(
        "the timer {} of the topic {} in the namespace {namespace} has failed, and does not fire again: {}",
        quoted(event),
        quoted(topic),
        without_hint(error.as_deref().unwrap_or("no error is stored"))
    );
    let hint = format!(
        "correct the handler and run `waxwing job retry {id}`, or drop the timer: `waxwing job cancel {id}`"
    );
    let found = problem(codes::TIMER_FAILED, &format!("{namespace} {id}"), message, hint);
    DetectedProblem { namespace: namespace.clone(), ..found }
}

/// The template of a watch is no tenant's namespace, so only the view of all namespaces shows it.
fn dropped(
    DroppedMessages { namespace, count, topic, reason }: &DroppedMessages,
) -> DetectedProblem {
    let message = format!(
        "this node has dropped {} of the outbox in the namespace {namespace}, the last for the topic {}: {reason}",
        counted(*count, "message"),
        quoted(topic)
    );
    let hint = "correct the call of waxwing.publish, the watch or the row; this problem ends an hour after the last drop";
    let found = problem(codes::OUTBOX_DROPPED, namespace, message, hint);
    DetectedProblem { namespace: namespace.clone(), ..found }
}

fn no_database() -> DetectedProblem {
    let message = "this node runs no jobs and no events, because it has no database; the application's file needs one";
    let hint = "add the setting database.url, and restart the node";
    problem(codes::NO_DATABASE, "", message.to_owned(), hint)
}

fn refuses_removals(inputs: &StatusInputs) -> Option<DetectedProblem> {
    let mut stores = inputs.members.iter().filter_map(|member| member.control);
    let has_disk = inputs.control.durable || stores.any(|store| store.durable);
    let message = "the cluster refuses to remove users, because it has neither a data directory nor a database";
    let hint = "add the setting node.data_dir or database.url, and restart the node";
    (inputs.auth.issuers > 0 && !has_disk)
        .then(|| problem(codes::REMOVALS_NOT_STORED, "", message.to_owned(), hint))
}

fn overlap(database: &DatabaseInputs) -> Option<DetectedProblem> {
    let (message, hint) = match database.unlinked.join(", ").as_str() {
        "" if database.refuses_leases => (
            "this node grants no leases, because those of an earlier instance may still be held"
                .to_owned(),
            "wait for their longest TTL; if their holders have stopped, run: `UPDATE waxwing.grantors SET until = now()`",
        ),
        "" => return None,
        nodes => (
            format!(
                "another instance of this cluster overlaps with this one ({nodes}): presence does not cross"
            ),
            "wait until the deployment has ended; if it has, stop the other instance",
        ),
    };
    Some(problem(codes::INSTANCES_OVERLAP, "", message, hint))
}

fn blocked(blocked: &BlockedTopic) -> DetectedProblem {
    let BlockedTopic { namespace, topic, id, .. } = blocked;
    let message =
        format!("the topic {} of the namespace {namespace} {}", quoted(topic), blocked.cause());
    let hint = format!(
        "run `{}` and correct the handler, or drop the event: `waxwing job cancel {id}`",
        blocked.show_command()
    );
    let found = problem(codes::TOPIC_BLOCKED, &format!("{namespace} {topic}"), message, hint);
    DetectedProblem { namespace: namespace.clone(), ..found }
}

fn without_key(UnsafeWatch { namespace, table, .. }: &UnsafeWatch) -> DetectedProblem {
    let message = format!(
        "the watch of {} in the namespace {namespace} is unsafe: users may receive values that were removed before they got access",
        quoted(table)
    );
    let hint = "give the table a primary key";
    let found = problem(codes::WATCH_UNSAFE, &format!("{namespace} {table}"), message, hint);
    DetectedProblem { namespace: namespace.clone(), ..found }
}

fn crowding((namespace, queue): &(String, String)) -> DetectedProblem {
    let message = format!(
        "slow jobs of the queue {queue} in the namespace {namespace} run in the web server, so pages may wait"
    );
    let hint = "let workers run them, or add pushed_jobs = 2 to the app in waxwing.app.toml";
    let found = problem(codes::JOBS_CROWD_PAGES, namespace, message, hint);
    DetectedProblem { namespace: namespace.clone(), ..found }
}

/// `source` is `None` if the node ignores rules.
fn unserved(unserved: &UnservedQueue, source: Option<RuleSource>) -> DetectedProblem {
    let UnservedQueue { namespace, queue, reason } = unserved;
    let has_events = queue.starts_with("_state:");
    let what = if has_events { "events of topics with state" } else { "jobs" };
    let message =
        format!("{what} wait in the queue {queue} of the namespace {namespace}: {reason}");
    let hint = if has_events {
        format!(
            "start the handler of these topics; to see them, run: `waxwing job list {} -n {}`",
            argument(queue, "QUEUE"),
            argument(namespace, "NAMESPACE"),
        )
    } else {
        handler_hint(namespace, queue, source)
    };
    let found = problem(codes::QUEUE_UNSERVED, &format!("{namespace} {queue}"), message, hint);
    DetectedProblem { namespace: namespace.clone(), ..found }
}

fn handler_hint(namespace: &str, queue: &str, source: Option<RuleSource>) -> String {
    let (namespace, pattern) = (argument(namespace, "NAMESPACE"), format!("jobs:{queue}"));
    let rule = format!(
        "`waxwing namespace rule {namespace} {} --handler URL --handler-secret-file FILE`",
        argument(&pattern, "jobs:QUEUE"),
    );
    let how = match source {
        None => return "start the nodes with an application's file that has a handler; without keys, they ignore rules".to_owned(),
        Some(RuleSource::AppFile) => "add `handler` to the app in the application's file".to_owned(),
        Some(RuleSource::AccessFile) => format!("add a rule for {} to the access file", quoted(&pattern)),
        Some(RuleSource::Cluster) => rule,
        Some(RuleSource::Missing) => format!("`waxwing namespace create {namespace}`, then {rule}"),
    };
    format!("check the handler, or set one: {how}")
}
