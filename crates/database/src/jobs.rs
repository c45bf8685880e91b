//! Runs jobs and events in rounds. A round stores all waiting results, and fills the free slots.
//!
//! The database lists the queues with ready jobs. The next round *offers* those that have a working
//! handler. So a job that can't be sent keeps its place and its `key`.
//!
//! Invariant: a result stays in memory until a round has stored it, also without the role.

mod lanes;
mod requests;
mod results;
mod topics;

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use waxwing_base::types::{Namespace, Time};
use waxwing_rights::Handler;
use waxwing_runtime::supervise::Task;
use waxwing_webhook::{Call, Health};

use crate::DatabaseError;
use crate::calls::{Outcome, Ticket, call_of, settings_of};
use crate::connection::Argument;
use crate::dispatcher::{NO_HANDLER, POLL_MAX, POLL_MIN, RETRY_PAUSE, Shared};
use crate::events::deliver;
use crate::runs::Run;
use crate::schema::VERSION;
use crate::totals::count_ended;
use lanes::Lanes;
use requests::Target;
use results::Results;
use topics::{Pace, drive, run_of};

const CALLS_MAX: usize = 1_024;
/// As in `waxwing._ready_queues`.
const LISTED_MAX: usize = 64;
/// Number of queues that are offered without being listed. That saves their next job one round.
const RECENT_MAX: usize = 4;
/// A list of calls grows only up to this size, which common web servers accept.
const LIST_BYTES_MAX: usize = 512 << 10;
/// A third of the time for which the database holds an event.
const EXTEND_INTERVAL: Duration = Duration::from_secs(2);
const SWEEP_PAUSE_MAX: Duration = Duration::from_secs(1);
/// The node forgets the health and the pace of a queue's handler after this time without news.
const OUTAGE_TIME: Duration = Duration::from_secs(60);
/// After a round has started this many calls, the next one waits for most of their results.
const GATHERED_MIN: usize = 8;
const GATHER_TIME_MAX: Duration = Duration::from_millis(10);
/// The first pause after this node's own work. Only a notification means that further commits may
/// follow without one.
const POLL_AFTER_WORK: Duration = Duration::from_millis(16);
const ROUND: &str = "SELECT * FROM waxwing._run_round(me => $1, node_version => $2,
    results => ($3, $4::uuid[], $5, $6), sweeps => $7, offers => ($8, $9, $10, $11),
    lists_after => ($12, $13), lanes => $14, rooms => $15, followers => $16)";
/// Precedes `ROUND` if the round has new events.
const WITH_EVENTS: &str =
    "SELECT * FROM waxwing._store_for_round($17, $18, $19, $20, $21, $22, $23) UNION ALL ";
const NO_STATE: &str = "no rule gives this topic a state and a handler; set state = true in its \
                        rule in waxwing.app.toml; without that file: waxwing namespace rule --state";

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct QueueName {
    pub(crate) namespace: String,
    pub(crate) queue: String,
}

impl QueueName {
    /// As `waxwing._is_state`.
    fn is_state(&self) -> bool {
        self.queue.starts_with("_state:")
    }

    fn of(row: &Row) -> Self {
        Self { namespace: row.get("namespace"), queue: row.get("queue") }
    }
}

/// The rows of a round by their type. `waxwing.round_row` explains the types.
#[derive(Debug, Default)]
struct RoundRows {
    postponed: HashSet<String>,
    refused: Vec<Row>,
    revoked: HashSet<String>,
    replies: Vec<Row>,
    has_effects: bool,
    stored: Vec<i64>,
    sweeps_again: bool,
    /// The jobs or events of one queue follow each other.
    started: Vec<Row>,
    /// By the ticket of their first event.
    followers: HashMap<String, Vec<Row>>,
    listed: Vec<QueueName>,
}

impl RoundRows {
    fn of(rows: Vec<Row>) -> Self {
        let mut round = Self::default();
        for row in rows {
            match row.get::<_, &str>("type") {
                "postponed" => {
                    round.postponed.insert(row.get("ticket"));
                }
                "revoked" => {
                    round.revoked.insert(row.get("ticket"));
                }
                "refused" => round.refused.push(row),
                "stored" => round.stored.push(row.get("id")),
                "reply" => round.replies.push(row),
                "effects" => round.has_effects = true,
                "follower" => round.followers.entry(row.get("ticket")).or_default().push(row),
                "sweep_again" => round.sweeps_again = true,
                "job" | "event" => round.started.push(row),
                "ready_queue" => round.listed.push(QueueName::of(&row)),
                // A newer schema may add types.
                _ => {}
            }
        }
        round
    }
}

#[derive(Debug)]
struct Offer {
    name: QueueName,
    /// `None` for events, whose handlers depend on their topics.
    handler: Option<Arc<Handler>>,
    count: usize,
}

/// The results of a request.
#[derive(Debug)]
struct Ended {
    name: QueueName,
    /// Why the handler seems to be down.
    outage: Option<String>,
    results: Vec<(Ticket, Outcome)>,
}

#[derive(Debug, Default)]
struct Outage {
    health: Health,
    reason: String,
    last_failure: Time,
    /// A proxy answers in place of the handler, so a probe precedes each request.
    has_proxy: bool,
}

#[derive(Debug)]
struct Rounds {
    shared: Arc<Shared>,
    ended: mpsc::Sender<Ended>,
    /// A request is closed when none of its tickets is left here.
    running: HashMap<Ticket, Arc<oneshot::Sender<()>>>,
    lanes: Lanes,
    results: Results,
    paces: HashMap<QueueName, Arc<Mutex<Pace>>>,
    outages: HashMap<QueueName, Outage>,
    listed: Vec<QueueName>,
    /// The next list begins after this queue.
    cursor: QueueName,
    /// The queues that have last started jobs, the latest at the end.
    recent: VecDeque<QueueName>,
    /// The number of calls that the last round has started, and its duration.
    last_round: (usize, Duration),
    next_sweep: Time,
    next_extension: Time,
}

/// Lets another task run a round, between those of `run`.
#[derive(Debug, Default)]
pub(crate) struct RoundsHandle(Mutex<Weak<tokio::sync::Mutex<Rounds>>>);

impl RoundsHandle {
    /// Stores new events and starts them in one statement, which saves a lone event a round trip.
    /// Returns their ids, or none if they are not stored.
    pub(crate) async fn store(&self, events: &[Argument<'_>]) -> Result<Vec<i64>, DatabaseError> {
        let rounds = self.0.lock().upgrade().and_then(|it| it.try_lock_owned().ok());
        let Some(mut rounds) = rounds.filter(|it| it.shared.dispatches()) else {
            return Ok(Vec::new());
        };
        rounds.shared.wake();
        let round = rounds.round(events).await;
        if !matches!(round, Ok((false, _))) {
            rounds.shared.events.stored.notify_one();
        }
        match round {
            Err(error) if error.is_refusal() => Ok(Vec::new()),
            round => round.map(|(_, stored)| stored),
        }
    }
}

pub(crate) async fn run(shared: Arc<Shared>) {
    let (ended, mut ends) = mpsc::channel(CALLS_MAX);
    let rounds = Rounds {
        shared: shared.clone(),
        ended,
        running: HashMap::new(),
        lanes: Lanes::default(),
        results: Results::default(),
        paces: HashMap::new(),
        outages: HashMap::new(),
        listed: Vec::new(),
        cursor: QueueName::default(),
        recent: VecDeque::new(),
        last_round: (0, Duration::ZERO),
        next_sweep: Time::ZERO,
        next_extension: Time::ZERO,
    };
    let locked = Arc::new(tokio::sync::Mutex::new(rounds));
    *shared.events.rounds.0.lock() = Arc::downgrade(&locked);
    let (clock, mut pause) = (shared.deps.clock, POLL_MIN);
    loop {
        let mut rounds = locked.lock().await;
        rounds.gather(&mut ends).await;
        // An idle node still checks whether its listed queues have jobs and lack a handler.
        let checks_queues = !rounds.listed.is_empty() && clock.now() >= rounds.next_extension;
        if shared.dispatches() && (checks_queues || !shared.is_idle()) || rounds.open() > 0 {
            let began = clock.now();
            let Some((has_more, _)) = shared.note("jobs", rounds.round(&[]).await) else {
                drop(rounds);
                sleep(RETRY_PAUSE).await;
                continue;
            };
            if has_more {
                continue;
            }
            // An old transaction makes rounds slow. Polls then take half of the time at most.
            pause = pause.max(clock.now().since(began));
        }
        drop(rounds);
        pause = tokio::select! {
            Some(ended) = ends.recv() => {
                locked.lock().await.note_end(ended);
                POLL_AFTER_WORK
            }
            () = shared.events.stored.notified() => {
                shared.wake();
                POLL_AFTER_WORK
            }
            () = shared.new_jobs.notified() => {
                shared.wake();
                POLL_MIN
            }
            () = sleep(pause) => POLL_MAX.min(pause * 2),
        };
    }
}

impl Rounds {
    fn open(&self) -> usize {
        self.running.len() + self.results.waiting() + self.results.postponed()
    }

    /// Takes the ended requests. Half of a small round's cost is fixed, so a busy node waits for
    /// more of them, up to twice as long as its last round.
    async fn gather(&mut self, ends: &mut mpsc::Receiver<Ended>) {
        let (started, time) = self.last_round;
        if started >= GATHERED_MIN {
            let most = async {
                while self.running.len() > started / 4
                    && let Some(ended) = ends.recv().await
                {
                    self.note_end(ended);
                }
            };
            _ = timeout(GATHER_TIME_MAX.min(2 * time), most).await;
        }
        while let Ok(ended) = ends.try_recv() {
            self.note_end(ended);
        }
    }

    fn note_end(&mut self, Ended { name, outage, results }: Ended) {
        if let Some(reason) = outage {
            let (outage, now) =
                (self.outages.entry(name.clone()).or_default(), self.shared.deps.clock.now());
            outage.health.failed(now);
            outage.has_proxy |=
                results.iter().any(|(_, it)| matches!(it, Outcome::Unclear(_) | Outcome::Down(_)));
            (outage.reason, outage.last_failure) = (reason, now);
        } else {
            self.outages.remove(&name);
        }
        for (ticket, outcome) in results {
            let answers = if let Outcome::Run(answers) = &outcome { Some(answers) } else { None };
            if outcome != Outcome::Unseen {
                let count = answers.map_or(1, |it| it.len() as u64);
                count_ended(Some(&name.queue), outcome.label(), count);
            }
            if let Some(open) = self.running.remove(&ticket)
                && let Some(job) = answers.and_then(|it| it.next)
            {
                self.running.insert(Ticket { job, ..ticket.clone() }, open);
            }
            self.results.add(ticket, outcome);
        }
    }

    fn handler(&self, name: &QueueName) -> Option<Arc<Handler>> {
        let namespace = Namespace::parse(&name.namespace).ok()?;
        self.shared.deps.broker.authenticator().job_handler(&namespace, &name.queue)
    }

    /// The queues that may start jobs. They share the slots, and the last one served goes last.
    fn offers(&mut self, slots: usize, now: Time) -> Vec<Offer> {
        let mut names = self.listed.clone();
        if let Some(last) = self.recent.back() {
            let served = names.partition_point(|name| name <= last);
            names.rotate_left(served);
        }
        names.extend(self.recent.iter().filter(|name| !self.listed.contains(name)).cloned());
        let (share, mut offers) = (slots.div_ceil(self.listed.len().max(1)), Vec::new());
        for name in names {
            let is_listed = self.listed.contains(&name);
            let handler = if name.is_state() { None } else { self.handler(&name) };
            if handler.is_none() && !name.is_state() {
                if is_listed {
                    self.shared.note_unserved(&name, NO_HANDLER);
                }
                continue;
            }
            match self.outages.get_mut(&name).filter(|outage| outage.health.is_down()) {
                None => offers.push(Offer { name, handler, count: share }),
                Some(outage) if is_listed => {
                    self.shared.note_unserved(&name, &outage.reason);
                    if outage.health.allows(now) {
                        offers.push(Offer { name, handler, count: 1 });
                    }
                }
                Some(_) => {}
            }
        }
        offers
    }

    /// The arguments `lanes` and `rooms` of `waxwing._start_offered`.
    fn rooms(&self, offers: &[Offer]) -> (Vec<Option<i32>>, Vec<i32>) {
        let authenticator = self.shared.deps.broker.authenticator();
        let (mut numbers, mut rooms) = (HashMap::new(), Vec::new());
        let lanes = offers.iter().map(|offer| {
            let handler = offer.handler.as_ref()?;
            let (_, limit) = authenticator.pushed_jobs(&offer.name.namespace, handler);
            let room = self.lanes.room(handler.url(), limit)?;
            Some(*numbers.entry(handler.url()).or_insert_with(|| {
                rooms.push(room as i32);
                rooms.len() as i32
            }))
        });
        (lanes.collect(), rooms)
    }

    /// Returns whether the next round should follow at once, and the ids of the new `events`.
    async fn round(&mut self, events: &[Argument<'_>]) -> Result<(bool, Vec<i64>), DatabaseError> {
        let (now, dispatches) = (self.shared.deps.clock.now(), self.shared.dispatches());
        let slots = if dispatches {
            CALLS_MAX.saturating_sub(self.running.len() + self.results.postponed())
        } else {
            0
        };
        let offers = self.offers(slots, now);
        let (sweeps, extends) = (now >= self.next_sweep, now >= self.next_extension);
        if extends {
            self.results.retry_postponed();
        }
        let mut round = self.call(&offers, slots, sweeps, extends, events).await?;
        self.settle(&mut round);
        let RoundRows { revoked, sweeps_again, started, followers, listed, stored, .. } = round;
        self.last_round = (started.len(), self.shared.deps.clock.now().since(now));
        if extends {
            self.next_extension = now + EXTEND_INTERVAL;
            self.running.retain(|ticket, _| !revoked.contains(&ticket.text));
            self.lanes.forget_idle();
            self.outages.retain(|_, outage| now.since(outage.last_failure) < OUTAGE_TIME);
            self.paces.retain(|_, pace| now.since(pace.lock().last_run) < OUTAGE_TIME);
        }
        if sweeps && !sweeps_again {
            // An old transaction makes sweeps slow.
            let pause = 10 * self.shared.deps.clock.now().since(now);
            self.next_sweep = now + pause.clamp(POLL_MAX / 2, SWEEP_PAUSE_MAX);
        }
        let mut has_more = sweeps_again;
        let of_one_queue = |one: &Row, next: &Row| {
            let is_equal = |name: &str| one.get::<_, &str>(name) == next.get::<_, &str>(name);
            is_equal("namespace") && is_equal("queue")
        };
        for rows in started.chunk_by(of_one_queue) {
            let name = QueueName::of(&rows[0]);
            if let Some(offer) = offers.iter().find(|offer| offer.name == name) {
                self.start(offer, rows, &followers);
                has_more |= rows.len() == offer.count;
            }
        }
        has_more |= self.results.waiting() > 0;
        let is_complete = self.cursor == QueueName::default() && listed.len() < LISTED_MAX;
        let is_new = |name| !self.listed.contains(name) && offers.iter().all(|it| it.name != *name);
        has_more |= is_complete && listed.iter().any(is_new);
        self.cursor = listed.get(LISTED_MAX - 1).cloned().unwrap_or_default();
        self.listed = listed;
        self.shared.calls.store(self.open() as u64, Ordering::Relaxed);
        Ok((has_more, stored))
    }

    /// Acts on what the round has done with the results.
    fn settle(&mut self, round: &mut RoundRows) {
        deliver(&self.shared, &round.replies);
        if round.has_effects || self.results.may_have_effects() {
            self.shared.new_messages.notify_one();
            self.shared.workers.new_jobs.notify_waiters();
        }
        let refused: Vec<_> =
            round.refused.iter().map(|it| (it.get("ticket"), it.get("id"))).collect();
        for (at, last) in self.results.settle(&round.postponed, &refused) {
            let row = &round.refused[at];
            if let Some(pace) = self.paces.get(&QueueName::of(row)) {
                pace.lock().suspect(row.get("grp"), last);
            }
        }
        // An open follower has its ticket only when the earlier answers are stored.
        for ticket in refused.iter().map(|(ticket, _)| ticket).chain(&round.postponed) {
            round.revoked.remove(ticket);
        }
    }

    async fn call(
        &self,
        offers: &[Offer],
        slots: usize,
        sweeps: bool,
        extends: bool,
        events: &[Argument<'_>],
    ) -> Result<RoundRows, DatabaseError> {
        let (ids, tickets, outcomes, details) =
            self.results.columns(self.running.keys().filter(|_| extends));
        let (namespaces, queues, counts): (Vec<&str>, Vec<&str>, Vec<i32>) = (offers.iter())
            .map(|Offer { name, count, .. }| (&*name.namespace, &*name.queue, *count as i32))
            .collect();
        let slots = slots as i32;
        let (lanes, rooms) = self.rooms(offers);
        let followers = offers.iter().map(|offer| self.paces.get(&offer.name));
        let followers = Vec::from_iter(followers.map(|it| Some(it?.lock().followers as i32)));
        let arguments: [Argument<'_>; 16] = [
            (&self.shared.me, Type::TEXT),
            (&VERSION, Type::INT4),
            (&ids, Type::INT8_ARRAY),
            (&tickets, Type::TEXT_ARRAY),
            (&outcomes, Type::TEXT_ARRAY),
            (&details, Type::TEXT_ARRAY),
            (&sweeps, Type::BOOL),
            (&slots, Type::INT4),
            (&namespaces, Type::TEXT_ARRAY),
            (&queues, Type::TEXT_ARRAY),
            (&counts, Type::INT4_ARRAY),
            (&self.cursor.namespace, Type::TEXT),
            (&self.cursor.queue, Type::TEXT),
            (&lanes, Type::INT4_ARRAY),
            (&rooms, Type::INT4_ARRAY),
            (&followers, Type::INT4_ARRAY),
        ];
        let sql = [if events.is_empty() { "" } else { WITH_EVENTS }, ROUND].concat();
        let arguments = [&arguments, events].concat();
        self.shared.database.rows(&sql, &arguments).await.map(RoundRows::of)
    }

    /// Sends the calls for some jobs of one queue.
    fn start(&mut self, offer: &Offer, rows: &[Row], followers: &HashMap<String, Vec<Row>>) {
        self.recent.retain(|name| *name != offer.name);
        self.recent.push_back(offer.name.clone());
        if self.recent.len() > RECENT_MAX {
            self.recent.pop_front();
        }
        if let Some(handler) = &offer.handler {
            return self.start_jobs(&offer.name, handler, rows);
        }
        let authenticator = self.shared.deps.broker.authenticator();
        let namespace = Namespace::parse(&offer.name.namespace).ok();
        let handler_of =
            |row: &Row| authenticator.state_handler(namespace.as_ref()?, row.get("grp"));
        let events: Vec<_> = rows.iter().map(|row| (handler_of(row), row)).collect();
        for events in events.chunk_by(|one, next| one.0 == next.0) {
            let rows = events.iter().map(|(_, row)| *row);
            match &events[0].0 {
                Some(handler) => self.start_runs(&offer.name, handler, rows.collect(), followers),
                None => rows.for_each(|row| {
                    self.results.add(Ticket::of(row), Outcome::Error(NO_STATE.into()));
                }),
            }
        }
    }

    fn start_jobs(&mut self, name: &QueueName, handler: &Arc<Handler>, rows: &[Row]) {
        let (timeout, list_len) = settings_of(&rows[0]);
        let (list_len, now_ms) =
            (list_len.unwrap_or(handler.calls()), self.shared.deps.clock.unix_ms());
        let jobs = rows.iter().map(|row| (Ticket::of(row), call_of(row, now_ms)));
        // A suspect fills a list.
        let bytes = |(ticket, call): &(Ticket, Call)| {
            if ticket.runs_alone { LIST_BYTES_MAX + 1 } else { call.body.len() }
        };
        for jobs in lists(jobs, list_len, bytes) {
            let (tickets, calls): (Vec<_>, Vec<_>) = jobs.into_iter().unzip();
            let target = self.target(name, handler, &tickets, list_len, timeout);
            let place = self.lanes.enter(handler.url(), tickets.len(), tickets[0].runs_alone);
            let (shared, ended) = (self.shared.clone(), self.ended.clone());
            self.spawn(tickets.clone(), async move {
                // Without a receiver, the tickets end and the jobs run again.
                _ = ended.send(target.send_jobs(&shared, place, (tickets, calls)).await).await;
            });
        }
    }

    fn start_runs(
        &mut self,
        name: &QueueName,
        handler: &Arc<Handler>,
        rows: Vec<&Row>,
        followers: &HashMap<String, Vec<Row>>,
    ) {
        let list_len = settings_of(rows[0]).1.unwrap_or(handler.calls());
        let pace = self.paces.entry(name.clone()).or_default().clone();
        pace.lock().last_run = self.shared.deps.clock.now();
        let runs = rows.into_iter().map(|row| {
            run_of(row, followers.get(row.get::<_, &str>("ticket")).map_or(&[], Vec::as_slice))
        });
        for runs in lists(runs, list_len, Run::bytes) {
            let tickets: Vec<_> = runs.iter().map(|run| run.ticket.clone()).collect();
            let target = self.target(name, handler, &tickets, list_len, handler.timeout());
            let (shared, ended, pace) = (self.shared.clone(), self.ended.clone(), pace.clone());
            self.spawn(tickets, async move { drive(&shared, target, &pace, runs, &ended).await });
        }
    }

    fn target(
        &self,
        name: &QueueName,
        handler: &Arc<Handler>,
        tickets: &[Ticket],
        list_len: usize,
        timeout: Duration,
    ) -> Target {
        let needs_probe = tickets.iter().any(|ticket| ticket.needs_probe)
            || self.outages.get(name).is_some_and(|outage| outage.has_proxy);
        let (name, handler) = (name.clone(), handler.clone());
        Target { name, handler, is_list: list_len > 1, timeout, needs_probe }
    }

    /// Runs the requests for these tickets, until none of them is `running`.
    fn spawn(&mut self, tickets: Vec<Ticket>, requests: impl Future<Output = ()> + Send + 'static) {
        let (open, closed) = oneshot::channel();
        let open = Arc::new(open);
        self.running.extend(tickets.into_iter().map(|ticket| (ticket, open.clone())));
        let supervisor = &self.shared.deps.supervisor;
        let shutdown = supervisor.shutdown().clone();
        supervisor.spawn_unlisted(Task::HandlerCalls, async move {
            tokio::select! {
                () = requests => {}
                _ = closed => {}
                () = shutdown.cancelled() => {}
            }
        });
    }
}

/// Divides calls or replies into lists of up to `len_max`, within the limit of their size.
pub(crate) fn lists<T>(
    calls: impl Iterator<Item = T>,
    len_max: usize,
    bytes_of: impl Fn(&T) -> usize,
) -> Vec<Vec<T>> {
    let (mut lists, mut bytes) = (Vec::<Vec<T>>::new(), 0);
    for call in calls {
        bytes += bytes_of(&call);
        match lists.last_mut() {
            Some(list) if list.len() < len_max && bytes <= LIST_BYTES_MAX => list.push(call),
            _ => {
                bytes = bytes_of(&call);
                lists.push(vec![call]);
            }
        }
    }
    lists
}
