//! The requests of workers, on any node. Equal takes wait in a line, and only the first one polls.
//!
//! Invariant: the jobs of a take become ready again if its worker leaves before the answer.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Task;
use waxwing_webhook::random_id;

use crate::calls::Outcome;
use crate::connection::Argument;
use crate::dispatcher::{POLL_MAX, POLL_MIN};
use crate::jobs::QueueName;
use crate::totals::count_ended;
use crate::{Database, DatabaseError, Dispatcher};

const LIST_MAX: usize = 1_000;
/// Proxies of platforms end a request after 30 s.
const WAIT_MAX: Duration = Duration::from_secs(25);
/// The node drops the unused lines when it has this many.
const LINES_MAX: usize = 256;
/// How long the node listens for new jobs after a take has begun to wait.
const LISTEN_TIME: Duration = Duration::from_secs(60);
/// How often a line adds a row to `waxwing.recent_takes`.
const NOTE_INTERVAL: Duration = Duration::from_secs(10);
const WORK: &str = "SELECT * FROM waxwing._work(scope => ($1, $2, $3),
    results => ($4, $5::uuid[], $6, $7), abandoned => $8, wanted => $9, take => $10,
    served => ($11, $12), checks => $13, worker => $14, kinds => $15, notes_take => $16)";

/// The jobs that a worker may take and finish.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct WorkScope {
    /// Names, and templates with `*`.
    pub namespaces: Vec<String>,
    /// `None` stands for all pull queues.
    pub queues: Option<Vec<String>>,
    /// `None` stands for all kinds. Results may be of any kind.
    pub kinds: Option<Vec<String>>,
    /// Whether results may have the effect `send`.
    pub may_send: bool,
}

/// The body of `POST /v1/work`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WorkRequest {
    pub queues: Option<Vec<String>>,
    pub kinds: Option<Vec<String>>,
    pub count: u16,
    worker: Option<String>,
    wait: f64,
    take: Option<Box<str>>,
    results: Vec<Box<RawValue>>,
    running: Vec<Running>,
    abandoned: Vec<Box<str>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Running {
    id: i64,
    ticket: String,
}

/// A request that has passed its checks.
#[derive(Debug, Default)]
struct Work {
    count: i32,
    worker: Option<String>,
    wait: Duration,
    take: Box<str>,
    reports: Vec<(i64, String, Outcome)>,
    abandoned: Vec<Box<str>>,
}

impl Work {
    fn of(request: WorkRequest) -> Result<Self, DatabaseError> {
        let WorkRequest { queues, kinds, count, worker, wait, take, results, running, abandoned } =
            request;
        let invalid = |message: &str, hint| Err(DatabaseError::new("invalid", message, hint));
        let kinds = kinds.unwrap_or_default();
        let lengths = [count.into(), kinds.len(), results.len(), running.len(), abandoned.len()];
        if lengths.into_iter().any(|length| length > LIST_MAX) {
            return invalid("count or a list exceeds 1,000", "send several requests");
        }
        if queues.is_some_and(|queues| !(1..=LIST_MAX).contains(&queues.len())) {
            return invalid("queues must have 1 to 1,000 names", "leave it out for all queues");
        }
        if kinds.iter().chain(&worker).any(|name| !(1..=255).contains(&name.len())) {
            return invalid("worker or a kind is empty or too long", "give each 1 to 255 bytes");
        }
        let Some(wait) = Duration::try_from_secs_f64(wait).ok().filter(|it| *it <= WAIT_MAX) else {
            return invalid("wait is out of range", "give 0 to 25 seconds");
        };
        if take.iter().chain(&abandoned).any(|take| !(16..=64).contains(&take.len())) {
            return invalid("the id of a take must have 16 to 64 bytes", "use a random UUID");
        }
        let running = running.into_iter().map(|it| Some((it.id, it.ticket, Outcome::Running)));
        let Some(reports) = results.iter().map(|it| report_of(it.get())).chain(running).collect()
        else {
            return invalid("a result has no id or no ticket", "copy both from its job");
        };
        let take = take.unwrap_or_else(|| random_id("take"));
        Ok(Self { count: count.into(), worker, wait, take, reports, abandoned })
    }

    const fn only_takes(&self) -> bool {
        self.count > 0 && self.reports.is_empty() && self.abandoned.is_empty()
    }
}

fn report_of(answer: &str) -> Option<(i64, String, Outcome)> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Plain<'a> {
        id: i64,
        ticket: String,
        status: &'a str,
        #[serde(borrow)]
        result: Option<&'a RawValue>,
        #[serde(rename = "effects")]
        _no_effects: Option<[(); 0]>,
    }
    #[derive(Deserialize)]
    struct Any {
        id: i64,
        ticket: String,
    }
    if let Ok(Plain { id, ticket, status: "done", result, .. }) = serde_json::from_str(answer) {
        return Some((id, ticket, Outcome::done(answer, result)));
    }
    let Any { id, ticket } = serde_json::from_str(answer).ok()?;
    Some((id, ticket, Outcome::Answer(answer.to_owned())))
}

#[derive(Debug, Default)]
pub(crate) struct Workers {
    pub(crate) new_jobs: Notify,
    lines: Mutex<HashMap<WorkScope, Arc<Line>>>,
    listens_until: Mutex<Time>,
}

impl Workers {
    pub(crate) fn may_wait(&self, now: Time) -> bool {
        now < *self.listens_until.lock()
    }

    fn line(&self, scope: WorkScope) -> Arc<Line> {
        let mut lines = self.lines.lock();
        if lines.len() >= LINES_MAX {
            lines.retain(|_, line| Arc::strong_count(line) > 1);
        }
        let new = |scope: &WorkScope| {
            let (front, served, next_note) = Default::default();
            Arc::new(Line { scope: scope.clone(), front, served, next_note })
        };
        lines.entry(scope).or_insert_with_key(new).clone()
    }
}

/// The workers that have the same scope.
#[derive(Debug)]
struct Line {
    scope: WorkScope,
    /// Locked by the take that polls.
    front: tokio::sync::Mutex<()>,
    /// The next take begins after this queue.
    served: Mutex<QueueName>,
    next_note: Mutex<Time>,
}

#[derive(Debug)]
struct Answer {
    json: String,
    has_jobs: bool,
}

impl Line {
    fn claim_note(&self, now: Time) -> bool {
        let mut next = self.next_note.lock();
        let is_due = *next <= now;
        if is_due {
            *next = now + NOTE_INTERVAL;
        }
        is_due
    }

    async fn call(
        &self,
        database: &Database,
        work: &Work,
        checks: bool,
        now: Time,
    ) -> Result<Answer, DatabaseError> {
        let for_like = |name: &String| name.replace('_', "\\_").replace('*', "%");
        let namespaces: Vec<_> = self.scope.namespaces.iter().map(for_like).collect();
        let (ids, tickets): (Vec<i64>, Vec<&str>) =
            work.reports.iter().map(|(id, ticket, _)| (*id, ticket.as_str())).unzip();
        let (outcomes, details): (Vec<&str>, Vec<Option<&str>>) =
            work.reports.iter().map(|(_, _, outcome)| outcome.columns()).unzip();
        let served = self.served.lock().clone();
        let notes_take = work.count > 0 && self.claim_note(now);
        let arguments: [Argument<'_>; 16] = [
            (&namespaces, Type::TEXT_ARRAY),
            (&self.scope.queues, Type::TEXT_ARRAY),
            (&self.scope.may_send, Type::BOOL),
            (&ids, Type::INT8_ARRAY),
            (&tickets, Type::TEXT_ARRAY),
            (&outcomes, Type::TEXT_ARRAY),
            (&details, Type::TEXT_ARRAY),
            (&work.abandoned, Type::TEXT_ARRAY),
            (&work.count, Type::INT4),
            (&work.take, Type::TEXT),
            (&served.namespace, Type::TEXT),
            (&served.queue, Type::TEXT),
            (&checks, Type::BOOL),
            (&work.worker, Type::TEXT),
            (&self.scope.kinds, Type::TEXT_ARRAY),
            (&notes_take, Type::BOOL),
        ];
        let rows = database.rows(WORK, &arguments).await;
        if notes_take && rows.is_err() {
            // Without the note, an idle node would not look for the jobs of this line.
            *self.next_note.lock() = now;
        }
        let row = rows.map_err(DatabaseError::with_lock_as_busy)?.pop();
        let row = row.ok_or_else(DatabaseError::no_schema)?;
        count_results(work, &row);
        let queue: Option<String> = row.get("queue");
        let has_jobs = queue.is_some();
        if let Some(queue) = queue {
            *self.served.lock() = QueueName { namespace: row.get("namespace"), queue };
        }
        Ok(Answer { json: row.get("answer"), has_jobs })
    }
}

/// Counts the results of a request in the metrics. `row` is from `waxwing._work`.
fn count_results(work: &Work, row: &Row) {
    let places = row.get::<_, Option<Vec<i32>>>("stored_places").unwrap_or_default();
    let queues = row.get::<_, Option<Vec<Option<&str>>>>("stored_queues").unwrap_or_default();
    let queues: HashMap<_, _> = places.into_iter().zip(queues).collect();
    let ended = (1..).zip(&work.reports).filter(|(_, it)| it.2 != Outcome::Running);
    let ended: Vec<_> =
        ended.map(|(place, it)| (queues.get(&place).copied().flatten(), it.2.label())).collect();
    for equal in ended.chunk_by(PartialEq::eq) {
        count_ended(equal[0].0, equal[0].1, equal.len() as u64);
    }
}

impl Dispatcher {
    /// Returns the answer as JSON. A take waits for jobs only as long as `may_take` holds.
    pub async fn work(
        &self,
        scope: WorkScope,
        request: WorkRequest,
        may_take: impl Fn() -> bool + Send + Sync,
    ) -> Result<String, DatabaseError> {
        let (workers, clock) = (&self.0.workers, self.0.deps.clock);
        let (work, line) = (Arc::new(Work::of(request)?), workers.line(scope));
        let deadline = clock.now() + work.wait;
        let mut answer = self.try_work(&line, &work, work.only_takes()).await?;
        if answer.has_jobs || !work.only_takes() || work.wait.is_zero() {
            return Ok(answer.json);
        }
        *workers.listens_until.lock() = clock.now() + LISTEN_TIME;
        let Ok(_front) = timeout(work.wait, line.front.lock()).await else {
            return Ok(answer.json);
        };
        let mut pause = POLL_MIN;
        while clock.now() < deadline && may_take() {
            // This future also sees the notifications that arrive during the call.
            let (woken, began) = (workers.new_jobs.notified(), clock.now());
            if !self.0.is_idle() {
                answer = self.try_work(&line, &work, false).await?;
            }
            if answer.has_jobs {
                break;
            }
            // Not each commit notifies. Slow polls take half of the time at most.
            let is_woken = timeout(pause.max(clock.now().since(began)), woken).await.is_ok();
            pause = if is_woken { POLL_MIN } else { POLL_MAX.min(pause * 4) };
        }
        Ok(answer.json)
    }

    /// Calls the database in a task that outlives the request.
    async fn try_work(
        &self,
        line: &Arc<Line>,
        work: &Arc<Work>,
        checks: bool,
    ) -> Result<Answer, DatabaseError> {
        let database = self.database()?;
        // Slow requests must not make a ticket expire.
        let extends = work.count == 0 && work.reports.iter().any(|it| it.2 == Outcome::Running);
        let database = if extends { &self.0.database } else { database };
        let (database, line, work) = (database.clone(), line.clone(), work.clone());
        let ((send, answered), (confirm, confirmed)) = (oneshot::channel(), oneshot::channel());
        let now = self.0.deps.clock.now();
        self.0.deps.supervisor.spawn_unlisted(Task::HandlerCalls, async move {
            let answer = line.call(&database, &work, checks, now).await;
            let has_jobs = answer.as_ref().is_ok_and(|answer| answer.has_jobs);
            let _ = send.send(answer);
            if has_jobs && confirmed.await.is_err() {
                let undo = Work { abandoned: vec![work.take.clone()], ..Work::default() };
                // If this fails, the worker abandons the take, or the tickets end.
                let _ = line.call(&database, &undo, false, now).await;
            }
        });
        let answer = answered.await.map_err(|_| DatabaseError::down("this node stops"))?;
        let _ = confirm.send(());
        answer
    }
}
