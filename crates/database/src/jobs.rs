//! Runs jobs and events in rounds. A round stores all waiting results, and fills the free slots.
//!
//! The database lists the queues with ready jobs. The next round *offers* those that have a working
//! handler. So a job that can't be sent keeps its place and its `key`.
//!
//! Invariant: a result stays in memory until a round has stored it, also without the role.

mod lanes;

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use waxwing_base::types::{Namespace, Time};
use waxwing_rights::Handler;
use waxwing_runtime::supervise::Task;
use waxwing_webhook::{Call, Health, Request};

use crate::DatabaseError;
use crate::calls::{
    Diagnosis, Outcome, Ticket, call_of, diagnose, outage, outcomes, probe, settings_of,
};
use crate::connection::Argument;
use crate::dispatcher::{NO_HANDLER, POLL_MAX, POLL_MIN, RETRY_PAUSE, Shared};
use crate::schema::VERSION;
use crate::totals::count_ended;
use lanes::{Lanes, Place};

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
/// The health of a queue's handler is dropped if it has had no failure for this time.
const OUTAGE_TIME: Duration = Duration::from_secs(60);
/// This many requests fill a small web server. Pages notice that if a request is slow.
const CROWD: usize = 3;
const SLOW_REQUEST: Duration = Duration::from_secs(1);
const ROUND: &str = "SELECT * FROM waxwing._run_round(me => $1, node_version => $2,
    results => ($3, $4::uuid[], $5, $6), sweeps => $7, offers => ($8, $9, $10, $11),
    lists_after => ($12, $13), lanes => $14, rooms => $15)";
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
    revoked: HashSet<String>,
    sweeps_again: bool,
    /// The jobs or events of one queue follow each other.
    started: Vec<Row>,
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

/// A request that has yet to be sent.
#[derive(Debug)]
struct Outgoing {
    name: QueueName,
    handler: Arc<Handler>,
    tickets: Vec<Ticket>,
    calls: Vec<Call>,
    is_list: bool,
    timeout: Duration,
}

/// A request that has ended.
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
    results: Vec<(Ticket, Outcome)>,
    /// Results whose effects wait for a lock. They are stored again with the next extension.
    postponed: Vec<(Ticket, Outcome)>,
    outages: HashMap<QueueName, Outage>,
    listed: Vec<QueueName>,
    /// The next list begins after this queue.
    cursor: QueueName,
    /// The queues that have last started jobs, the latest at the end.
    recent: VecDeque<QueueName>,
    next_sweep: Time,
    next_extension: Time,
}

pub(crate) async fn run(shared: Arc<Shared>) {
    let (ended, mut ends) = mpsc::channel(CALLS_MAX);
    let mut rounds = Rounds {
        shared: shared.clone(),
        ended,
        running: HashMap::new(),
        lanes: Lanes::default(),
        results: Vec::new(),
        postponed: Vec::new(),
        outages: HashMap::new(),
        listed: Vec::new(),
        cursor: QueueName::default(),
        recent: VecDeque::new(),
        next_sweep: Time::ZERO,
        next_extension: Time::ZERO,
    };
    let (clock, mut pause) = (shared.deps.clock, POLL_MIN);
    loop {
        while let Ok(ended) = ends.try_recv() {
            rounds.note_end(ended);
        }
        // An idle node still checks whether its listed queues have jobs and lack a handler.
        let checks_queues = !rounds.listed.is_empty() && clock.now() >= rounds.next_extension;
        if shared.dispatches() && (checks_queues || !shared.is_idle()) || rounds.open() > 0 {
            let began = clock.now();
            let Some(has_more) = shared.note("jobs", rounds.round().await) else {
                sleep(RETRY_PAUSE).await;
                continue;
            };
            if has_more {
                continue;
            }
            // An old transaction makes rounds slow. Polls then take half of the time at most.
            pause = pause.max(clock.now().since(began));
        }
        pause = tokio::select! {
            Some(ended) = ends.recv() => {
                rounds.note_end(ended);
                POLL_MIN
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
        self.running.len() + self.results.len() + self.postponed.len()
    }

    fn note_end(&mut self, Ended { name, outage, results }: Ended) {
        if let Some(reason) = outage {
            let (outage, now) =
                (self.outages.entry(name.clone()).or_default(), self.shared.deps.clock.now());
            outage.health.failed(now);
            outage.has_proxy |=
                matches!(results[..], [(_, Outcome::Unclear(_) | Outcome::Down(_)), ..]);
            (outage.reason, outage.last_failure) = (reason, now);
        } else {
            self.outages.remove(&name);
        }
        for (ticket, outcome) in results {
            count_ended(Some(&name.queue), outcome.label(), 1);
            self.running.remove(&ticket);
            self.results.push((ticket, outcome));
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

    /// Returns whether the next round should follow at once.
    async fn round(&mut self) -> Result<bool, DatabaseError> {
        let (now, dispatches) = (self.shared.deps.clock.now(), self.shared.dispatches());
        let slots = if dispatches {
            CALLS_MAX.saturating_sub(self.running.len() + self.postponed.len())
        } else {
            0
        };
        let offers = self.offers(slots, now);
        let (sweeps, extends) = (now >= self.next_sweep, now >= self.next_extension);
        if extends {
            self.results.append(&mut self.postponed);
        }
        let RoundRows { postponed, revoked, sweeps_again, started, listed } =
            self.call(&offers, slots, sweeps, extends).await?;
        // Results can add messages, replies and jobs.
        if self.results.iter().any(|(_, outcome)| !matches!(outcome, Outcome::Done(_))) {
            self.shared.new_messages.notify_one();
            self.shared.workers.new_jobs.notify_waiters();
        }
        let results = self.results.drain(..);
        self.postponed.extend(results.filter(|(ticket, _)| postponed.contains(&ticket.text)));
        if extends {
            self.next_extension = now + EXTEND_INTERVAL;
            self.running.retain(|ticket, _| !revoked.contains(&ticket.text));
            self.lanes.forget_idle();
            self.outages.retain(|_, outage| now.since(outage.last_failure) < OUTAGE_TIME);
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
                self.start(offer, rows);
                has_more |= rows.len() == offer.count || !self.results.is_empty();
            }
        }
        let is_complete = self.cursor == QueueName::default() && listed.len() < LISTED_MAX;
        let is_new = |name| !self.listed.contains(name) && offers.iter().all(|it| it.name != *name);
        has_more |= is_complete && listed.iter().any(is_new);
        self.cursor = listed.get(LISTED_MAX - 1).cloned().unwrap_or_default();
        self.listed = listed;
        self.shared.calls.store(self.open() as u64, Ordering::Relaxed);
        Ok(has_more)
    }

    async fn call(
        &self,
        offers: &[Offer],
        slots: usize,
        sweeps: bool,
        extends: bool,
    ) -> Result<RoundRows, DatabaseError> {
        let running = self.running.keys().filter(|_| extends);
        let ended = self.results.iter().map(|(ticket, outcome)| (ticket, outcome.columns()));
        let all = ended.chain(running.map(|ticket| (ticket, Outcome::Running.columns())));
        let (all, columns): (Vec<&Ticket>, Vec<_>) = all.unzip();
        let (ids, tickets): (Vec<i64>, Vec<&str>) =
            all.iter().map(|it| (it.job, &*it.text)).unzip();
        let (outcomes, details): (Vec<&str>, Vec<Option<&str>>) = columns.into_iter().unzip();
        let (namespaces, queues, counts): (Vec<&str>, Vec<&str>, Vec<i32>) = (offers.iter())
            .map(|Offer { name, count, .. }| (&*name.namespace, &*name.queue, *count as i32))
            .collect();
        let slots = slots as i32;
        let (lanes, rooms) = self.rooms(offers);
        let arguments: [Argument<'_>; 15] = [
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
        ];
        self.shared.database.rows(ROUND, &arguments).await.map(RoundRows::of)
    }

    /// Sends the calls for some jobs of one queue.
    fn start(&mut self, offer: &Offer, rows: &[Row]) {
        self.recent.retain(|name| *name != offer.name);
        self.recent.push_back(offer.name.clone());
        if self.recent.len() > RECENT_MAX {
            self.recent.pop_front();
        }
        if let Some(handler) = &offer.handler {
            return self.send_all(&offer.name, handler, rows.iter());
        }
        let authenticator = self.shared.deps.broker.authenticator();
        let namespace = Namespace::parse(&offer.name.namespace).ok();
        let handler_of =
            |row: &Row| authenticator.state_handler(namespace.as_ref()?, row.get("grp"));
        let events: Vec<_> = rows.iter().map(|row| (handler_of(row), row)).collect();
        for events in events.chunk_by(|one, next| one.0 == next.0) {
            let rows = events.iter().map(|(_, row)| *row);
            match &events[0].0 {
                Some(handler) => self.send_all(&offer.name, handler, rows),
                None => (self.results)
                    .extend(rows.map(|row| (call_of(row, 0).0, Outcome::Error(NO_STATE.into())))),
            }
        }
    }

    fn send_all<'a>(
        &mut self,
        name: &QueueName,
        handler: &Arc<Handler>,
        rows: impl Iterator<Item = &'a Row>,
    ) {
        let mut rows = rows.peekable();
        let Some((timeout, list_len)) = rows.peek().map(|row| settings_of(row)) else { return };
        let timeout = if name.is_state() { handler.timeout() } else { timeout };
        let list_len = list_len.unwrap_or(handler.calls());
        let now_ms = self.shared.deps.clock.unix_ms();
        let mut jobs = rows.map(|row| call_of(row, now_ms)).peekable();
        while let Some((ticket, call)) = jobs.next() {
            let (mut bytes, mut tickets, mut calls) = (call.body.len(), vec![ticket], vec![call]);
            while let Some((ticket, call)) = jobs.next_if(|(next, call): &(Ticket, Call)| {
                !tickets[0].runs_alone
                    && !next.runs_alone
                    && calls.len() < list_len
                    && bytes + call.body.len() <= LIST_BYTES_MAX
            }) {
                bytes += call.body.len();
                tickets.push(ticket);
                calls.push(call);
            }
            let (name, handler) = (name.clone(), handler.clone());
            self.send(Outgoing { name, handler, tickets, calls, is_list: list_len > 1, timeout });
        }
    }

    fn send(&mut self, request: Outgoing) {
        let Outgoing { name, handler, tickets, .. } = &request;
        let (open, closed) = oneshot::channel();
        let open = Arc::new(open);
        self.running.extend(tickets.iter().map(|ticket| (ticket.clone(), open.clone())));
        let place = (!name.is_state())
            .then(|| self.lanes.enter(handler.url(), tickets.len(), tickets[0].runs_alone));
        let needs_probe = tickets.iter().any(|ticket| ticket.needs_probe)
            || self.outages.get(name).is_some_and(|outage| outage.has_proxy);
        let (shared, ended) = (self.shared.clone(), self.ended.clone());
        self.shared.deps.supervisor.spawn_unlisted(Task::HandlerCalls, async move {
            tokio::select! {
                // Without a receiver, the tickets end and the jobs run again.
                end = request.send(&shared, place, needs_probe) => drop(ended.send(end).await),
                _ = closed => {}
                () = shared.deps.supervisor.shutdown().cancelled() => {}
            }
        });
    }
}

impl Outgoing {
    async fn send(self, shared: &Shared, place: Option<Place>, needs_probe: bool) -> Ended {
        let Self { name, handler, tickets, calls, is_list, timeout } = self;
        let (transport, clock) = (&shared.deps.transport, shared.deps.clock);
        let request =
            |calls: &[Call]| Request::of(handler.clone(), calls, clock.unix_ms(), is_list);
        let probe = || transport.send(request(&[probe(&name.namespace, clock.unix_ms())]));
        let _turn = if let Some(place) = &place { Some(place.turn().await) } else { None };
        let was_up =
            if needs_probe { Some(!probe().await.is_err_and(|it| it.is_down())) } else { None };
        let (began, sent) = (clock.now(), transport.send(Request { timeout, ..request(&calls) }));
        drop(calls);
        let answer = sent.await;
        let time = clock.now().since(began);
        let diagnosis = match &answer {
            Ok(_) => Diagnosis::Working,
            Err(error) => diagnose(error, was_up, probe).await,
        };
        if time >= SLOW_REQUEST
            && diagnosis == Diagnosis::Working
            && place.as_ref().is_some_and(|place| place.requests() >= CROWD)
            && shared.deps.broker.authenticator().pushed_jobs(&name.namespace, &handler)
                == (true, None)
        {
            shared.note_crowding(&name);
        }
        let outcomes = outcomes(&answer, &tickets, is_list, diagnosis, time);
        let outage = answer.as_ref().err().and_then(|error| outage(error, diagnosis));
        Ended { name, outage, results: tickets.into_iter().zip(outcomes).collect() }
    }
}
