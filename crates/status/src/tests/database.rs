//! Tests of the report and the problems of a node with a database.

use waxwing_database::{DatabaseError, DroppedMessages, UnservedQueue};

use super::{codes, healthy, report};
use crate::database::{
    BlockedTopic, DatabaseInputs, DatabaseOverview, FailedTimer, FullQueue, OpenTransaction,
    QueueFigures, RestoreStep, RuleSource, UnsafeWatch,
};
use crate::inputs::StatusInputs;

/// Node `b` dispatches. The oldest outbox row and the oldest transaction have these ages.
pub(super) fn with_ages(outbox_s: f64, transaction_s: f64) -> DatabaseInputs {
    let overview = DatabaseOverview {
        dispatcher: Some("b".to_owned()),
        outbox_oldest_seconds: Some(outbox_s),
        failed: 3,
        oldest_transaction: Some(OpenTransaction { pid: 77, seconds: Some(transaction_s) }),
        ..DatabaseOverview::default()
    };
    DatabaseInputs { overview: Some(overview), ..DatabaseInputs::default() }
}

pub(super) fn unserved() -> DatabaseInputs {
    let queue =
        UnservedQueue { namespace: "shop".into(), queue: "mail".into(), reason: "down".into() };
    DatabaseInputs { unserved: vec![queue], ..DatabaseInputs::default() }
}

/// The database has stored the error of a handler that is down.
fn outage(is_dispatcher: bool) -> DatabaseInputs {
    let overview = DatabaseOverview { outages: unserved().unserved, ..DatabaseOverview::default() };
    DatabaseInputs { overview: Some(overview), is_dispatcher, ..DatabaseInputs::default() }
}

pub(super) fn with_failed(failed: u64) -> DatabaseInputs {
    let overview = DatabaseOverview { failed, ..DatabaseOverview::default() };
    DatabaseInputs { overview: Some(overview), ..DatabaseInputs::default() }
}

/// Before `change`, a job has waited for a minute in a pull queue.
fn pulled(change: fn(&mut QueueFigures)) -> DatabaseInputs {
    let mut queue =
        QueueFigures { pull: true, oldest_seconds: Some(60.0), ..QueueFigures::default() };
    change(&mut queue);
    let overview = DatabaseOverview { queues: vec![queue], ..DatabaseOverview::default() };
    DatabaseInputs { overview: Some(overview), ..DatabaseInputs::default() }
}

pub(super) fn crowding() -> DatabaseInputs {
    DatabaseInputs { crowding: Some(("shop".into(), "mail".into())), ..DatabaseInputs::default() }
}

pub(super) fn blocked() -> DatabaseInputs {
    let blocked_topics = vec![BlockedTopic::default()];
    let overview = DatabaseOverview { blocked_topics, ..DatabaseOverview::default() };
    DatabaseInputs { overview: Some(overview), ..DatabaseInputs::default() }
}

/// A queue is full, a timer has failed, and the node has dropped a message.
pub(super) fn stuck_and_dropped() -> DatabaseInputs {
    let overview = DatabaseOverview {
        full_queues: vec![FullQueue::default()],
        failed_timers: vec![FailedTimer::default()],
        ..DatabaseOverview::default()
    };
    let dropped = vec![DroppedMessages::default()];
    DatabaseInputs { overview: Some(overview), dropped, ..DatabaseInputs::default() }
}

pub(super) fn unsafe_watch(reason: &str) -> DatabaseInputs {
    let watch =
        UnsafeWatch { namespace: "shop".into(), table: "logs".into(), reason: reason.into() };
    let overview = DatabaseOverview { unsafe_watches: vec![watch], ..DatabaseOverview::default() };
    DatabaseInputs { overview: Some(overview), ..DatabaseInputs::default() }
}

pub(super) fn overlap(unlinked: Vec<String>) -> DatabaseInputs {
    DatabaseInputs { unlinked, refuses_leases: true, ..DatabaseInputs::default() }
}

pub(super) fn restored() -> DatabaseInputs {
    let step =
        RestoreStep { hint: "run `waxwing database migrate`".into(), ..RestoreStep::default() };
    let overview = DatabaseOverview { restore_steps: vec![step], ..DatabaseOverview::default() };
    DatabaseInputs { overview: Some(overview), ..DatabaseInputs::default() }
}

/// The other inputs are from before the error.
pub(super) fn failing() -> DatabaseInputs {
    let (message, hint) = ("connection refused".into(), "start PostgreSQL".into());
    let error = Some(DatabaseError { code: "database_down", message, hint });
    DatabaseInputs { error, unserved: unserved().unserved, ..with_ages(1e3, 1e3) }
}

fn inputs(database: DatabaseInputs) -> StatusInputs {
    StatusInputs { database: Some(database), ..healthy() }
}

#[test]
fn database_faults_are_reported_as_their_problems() {
    for (database, expected) in [
        (DatabaseInputs::default(), &[][..]),
        (with_ages(29.0, 299.0), &[]),
        (with_ages(30.0, 0.0), &["warning outbox_late"]),
        (with_ages(0.0, 300.0), &["warning transaction_long"]),
        (unserved(), &["warning queue_unserved"]),
        (outage(false), &["warning queue_unserved"]),
        (outage(true), &[]),
        (with_failed(9), &[]),
        (with_failed(10), &["warning jobs_failed"]),
        (pulled(|_| ()), &["warning queue_unserved"]),
        (pulled(|queue| queue.running = 1), &[]),
        (pulled(|queue| queue.paused = true), &[]),
        (pulled(|queue| queue.rate = Some(0.01)), &[]),
        (pulled(|queue| queue.oldest_seconds = Some(59.0)), &[]),
        (crowding(), &["warning jobs_crowd_pages"]),
        (blocked(), &["warning topic_blocked"]),
        (unsafe_watch("no_primary_key"), &["warning watch_unsafe"]),
        (unsafe_watch("leak_hidden_versions"), &[]),
        (restored(), &["warning restore_incomplete"]),
        (failing(), &["error database_failing"]),
    ] {
        let inputs = inputs(database);
        assert_eq!(codes(&inputs), expected);
        assert!(inputs.not_ready().is_none());
    }
    for (ignores_rules, step) in [(false, "rule shop jobs:mail"), (true, "application's file")] {
        let mut inputs = inputs(unserved());
        inputs.auth.ignores_rules = ignores_rules;
        let problem = report(&inputs).problems.remove(0);
        assert!(problem.namespace == "shop" && problem.hint.contains(step), "{problem:?}");
    }
}

#[test]
fn app_with_jobs_needs_a_database() {
    let mut inputs = StatusInputs { needs_database: true, ..healthy() };
    assert_eq!(codes(&inputs), ["warning no_database"]);
    inputs.database = Some(DatabaseInputs::default());
    assert_eq!(codes(&inputs), [""; 0]);
}

#[test]
fn report_has_only_current_figures() {
    assert!(serde_json::to_value(report(&healthy())).unwrap().get("database").is_none());
    let status = |database| report(&inputs(database)).database.unwrap();
    let other = status(with_ages(2.0, 0.0));
    assert_eq!((other.dispatcher.as_str(), other.backlog.unwrap().failed_jobs), ("b", 3));
    let own = status(DatabaseInputs { is_dispatcher: true, ..with_ages(2.0, 0.0) });
    assert_eq!(own.dispatcher, "a");
    let failing = status(failing());
    assert_eq!((failing.error_code.as_str(), failing.backlog), ("database_down", None));
}

#[test]
fn hint_for_missing_handler_fits_the_namespace() {
    for (source, expected) in [
        (RuleSource::AppFile, "add `handler` to the app"),
        (RuleSource::Cluster, "set one: `waxwing namespace rule shop jobs:mail"),
        (RuleSource::Missing, "`waxwing namespace create shop`, then `waxwing namespace rule shop"),
    ] {
        let rule_sources = [("shop".to_owned(), source)].into();
        let found = crate::problems::find(&inputs(DatabaseInputs { rule_sources, ..unserved() }));
        assert!(found[0].hint.contains(expected), "{}", found[0].hint);
    }
}

#[test]
fn full_list_of_queues_says_so() {
    let unserved = vec![unserved().unserved.remove(0); 20];
    let found = crate::problems::find(&inputs(DatabaseInputs { unserved, ..with_failed(0) }));
    assert_eq!(found[20].message, "jobs may wait in more queues than the 20 in this list");
}
