//! Stores the events that this node receives for topics with state, and waits for their replies.
//!
//! One task stores all waiting events with one statement. A reply travels to an internal topic of
//! this node: through the outbox if it must follow messages, and else right after its commit.
//!
//! Invariants:
//!
//! - Events are stored in the order in which the node has received them.
//! - `StateBusy` and `Down` mean that the event has changed nothing, and never will.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{sleep, timeout};
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use waxwing_base::types::{Namespace, Time};
use waxwing_handlers::{Answer, Channel, HandlerError, StateStore};
use waxwing_pubsub::Messages;
use waxwing_router::Served;
use waxwing_runtime::supervise::Task;

use crate::calls::Json;
use crate::connection::Argument;
use crate::dispatcher::Shared;
use crate::jobs::{RoundsHandle, lists};
use crate::{DatabaseError, Dispatcher};

/// Clients stop waiting after 10 s.
const REPLY_WITHIN: Duration = Duration::from_secs(9);
/// The event of a page is dropped if it has not started after this time.
const START_WITHIN: Duration = Duration::from_secs(4);
/// Limits for the events that are not stored yet.
const WAITING_MAX: usize = 10_000;
const WAITING_BYTES_MAX: usize = 64 << 20;
/// Each event is a subtransaction, and PostgreSQL gets slower with more than 64 of them.
const BATCH_MAX: usize = 60;
/// After a batch for this many topics, a pause lets the next one grow. Half of a small batch's cost
/// is fixed.
const BUSY_TOPICS: usize = 3;
const BUSY_PAUSE: Duration = Duration::from_millis(5);
const STORE: &str = "SELECT * FROM waxwing._store_events($1, $2, $3, $4, $5, $6, $7, $8)";
const OVERSIZE: &str = "the event has changed nothing, because the new state or an effect exceeds \
                        256 KiB; store less, and run `waxwing state show` for the details";

/// An event that is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SentEvent {
    pub id: i64,
    /// A JSON object with `status`, `response` and `version`. `None` while the event waits.
    pub reply: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Source {
    Page,
    /// A `leave`, with the id of its call.
    Leave(String),
    Request,
}

impl Source {
    const fn name(&self) -> &'static str {
        match self {
            Self::Page => "page",
            Self::Leave(_) => "leave",
            Self::Request => "request",
        }
    }
}

#[derive(Debug)]
struct Unstored {
    namespace: Namespace,
    topic: String,
    body: String,
    source: Source,
    reply_to: Option<String>,
    since: Time,
    stored: oneshot::Sender<Result<Stored, DatabaseError>>,
    _room: OwnedSemaphorePermit,
}

#[derive(Debug, Clone)]
struct Stored {
    event: SentEvent,
    /// False if the event repeats the `once` of an earlier one.
    will_reply: bool,
}

/// What `waxwing._reply` sends.
#[derive(Debug, Deserialize)]
struct Reply {
    number: u64,
    answer: Option<Box<RawValue>>,
    failure: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Events {
    unstored: mpsc::Sender<Unstored>,
    to_store: tokio::sync::Mutex<mpsc::Receiver<Unstored>>,
    room: Arc<Semaphore>,
    /// Notified when this node has stored events.
    pub(crate) stored: Notify,
    pub(crate) rounds: RoundsHandle,
    next_number: AtomicU64,
    waiters: Mutex<HashMap<u64, oneshot::Sender<Reply>>>,
}

/// Waits for the reply to one event.
#[derive(Debug)]
struct Waiter {
    shared: Arc<Shared>,
    number: u64,
    reply: oneshot::Receiver<Reply>,
}

impl Default for Events {
    fn default() -> Self {
        let (unstored, to_store) = mpsc::channel(WAITING_MAX);
        Self {
            unstored,
            to_store: to_store.into(),
            room: Arc::new(Semaphore::new(WAITING_BYTES_MAX)),
            stored: Notify::new(),
            rounds: RoundsHandle::default(),
            next_number: AtomicU64::new(0),
            waiters: Mutex::default(),
        }
    }
}

impl Events {
    fn receive(&self, reply: &[u8]) {
        if let Ok(reply) = serde_json::from_slice::<Reply>(reply)
            && let Some(waiter) = self.waiters.lock().remove(&reply.number)
        {
            let _ = waiter.send(reply);
        }
    }
}

impl Waiter {
    fn new(shared: &Arc<Shared>) -> Self {
        let number = shared.events.next_number.fetch_add(1, Ordering::Relaxed);
        let (sender, reply) = oneshot::channel();
        shared.events.waiters.lock().insert(number, sender);
        Self { shared: shared.clone(), number, reply }
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        self.shared.events.waiters.lock().remove(&self.number);
    }
}

fn reply_topic(shared: &Shared) -> String {
    format!("replies:{}", shared.me)
}

fn busy() -> DatabaseError {
    DatabaseError::new("busy", "too many events wait for the database", "try again")
}

impl Dispatcher {
    /// Sends the event of a backend. `request` is a JSON object, as for `waxwing.state_send`.
    pub async fn send_event(
        &self,
        namespace: &Namespace,
        topic: &str,
        request: &str,
        waits: bool,
    ) -> Result<SentEvent, DatabaseError> {
        let sent = self.send(namespace, topic, request.to_owned(), Source::Request, waits);
        let (event, reply) = sent.await.map_err(DatabaseError::with_lock_as_busy)?;
        let answer = reply.and_then(|reply| reply.answer).map(|answer| answer.get().to_owned());
        Ok(SentEvent { reply: answer.or(event.reply), ..event })
    }

    /// A JSON object with `state` and `version`.
    pub async fn read_state(
        &self,
        namespace: &Namespace,
        topic: &str,
    ) -> Result<String, DatabaseError> {
        self.database()?.json("state_read", &[Some(namespace.as_str()), Some(topic)]).await
    }

    /// The event gets its place in the order at once, and is stored even if the future is dropped.
    fn send(
        &self,
        namespace: &Namespace,
        topic: &str,
        body: String,
        source: Source,
        waits: bool,
    ) -> impl Future<Output = Result<(SentEvent, Option<Reply>), DatabaseError>> + Send + use<>
    {
        let (shared, clock) = (&self.0, self.0.deps.clock);
        let (since, waiter) = (clock.now(), waits.then(|| Waiter::new(shared)));
        let reply_to = waiter.as_ref().map(|it| format!("{} {}", reply_topic(shared), it.number));
        let (stored, is_stored) = oneshot::channel();
        let queued = self.database().and_then(|_| {
            // PostgreSQL would refuse the complete batch.
            if topic.contains('\0') || body.contains('\0') {
                return Err(DatabaseError::zero_byte());
            }
            let bytes = u32::try_from(body.len() + topic.len()).map_err(|_| busy())?;
            let room = shared.events.room.clone().try_acquire_many_owned(bytes);
            let (namespace, topic, _room) =
                (namespace.clone(), topic.to_owned(), room.map_err(|_| busy())?);
            let event = Unstored { namespace, topic, body, source, reply_to, since, stored, _room };
            shared.events.unstored.try_send(event).map_err(|_| busy())
        });
        async move {
            queued?;
            let left = || (since + REPLY_WITHIN).since(clock.now());
            let Ok(Ok(stored)) = timeout(left(), is_stored).await else {
                return Err(DatabaseError::down("it has not confirmed the event in time"));
            };
            let Stored { event, will_reply } = stored?;
            let Some(mut waiter) = waiter.filter(|_| will_reply) else { return Ok((event, None)) };
            Ok((event, timeout(left(), &mut waiter.reply).await.ok().and_then(Result::ok)))
        }
    }
}

/// Pages don't learn the details of the database.
impl From<DatabaseError> for HandlerError {
    fn from(error: DatabaseError) -> Self {
        match error.code {
            "busy" | "conflict" => Self::StateBusy,
            code if error.is_refusal() => Self::Refused { code, message: error.to_string().into() },
            _ => Self::DatabaseDown,
        }
    }
}

impl StateStore for Dispatcher {
    fn read(&self, channel: &Channel) -> BoxFuture<'static, Result<String, HandlerError>> {
        let (this, Channel { namespace, topic, .. }) = (self.clone(), channel.clone());
        Box::pin(async move {
            let read = timeout(START_WITHIN / 2, this.read_state(&namespace, &topic)).await;
            Ok(read.map_err(|_| HandlerError::DatabaseDown)??)
        })
    }

    fn event(
        &self,
        channel: &Channel,
        call: String,
    ) -> BoxFuture<'static, Result<Answer, HandlerError>> {
        let sent = self.send(&channel.namespace, &channel.topic, call, Source::Page, true);
        Box::pin(async move {
            let Reply { answer, failure, .. } = sent.await?.1.ok_or(HandlerError::NoAnswer)?;
            match (answer, failure.as_deref()) {
                (Some(answer), _) => Answer::read(&answer).map_err(|_| HandlerError::NoAnswer),
                (None, Some("busy")) => Err(HandlerError::StateBusy),
                (None, Some("down")) => Err(HandlerError::Down),
                (None, Some("oversize")) => Err(HandlerError::Refused {
                    code: "payload_too_large",
                    message: OVERSIZE.into(),
                }),
                (None, _) => Err(HandlerError::NoAnswer),
            }
        })
    }

    fn leave(
        &self,
        channel: &Channel,
        call: String,
        id: &str,
    ) -> BoxFuture<'static, Result<(), HandlerError>> {
        let source = Source::Leave(id.to_owned());
        let sent = self.send(&channel.namespace, &channel.topic, call, source, false);
        Box::pin(async move { Ok(sent.await.map(drop)?) })
    }
}

/// Passes on the replies that a round has returned. If one is lost, its waiter reaches its limit.
pub(crate) fn deliver(shared: &Arc<Shared>, replies: &[Row]) {
    let (own, mut of_others) = (reply_topic(shared), HashMap::<&str, Vec<_>>::new());
    for row in replies {
        match (row.get("grp"), row.get("payload")) {
            (topic, Json(reply)) if topic == own => shared.events.receive(reply.as_bytes()),
            (topic, Json(reply)) => of_others.entry(topic).or_default().push(reply.as_bytes()),
        }
    }
    for (topic, replies) in of_others {
        let (broker, topic) = (shared.deps.broker.clone(), topic.to_owned());
        let batches = lists(replies.into_iter(), usize::MAX, |reply| reply.len());
        let batches = Vec::from_iter(batches.into_iter().map(|it| Messages::of_event("reply", it)));
        shared.deps.supervisor.spawn_unlisted(Task::HandlerCalls, async move {
            let namespace = Namespace::parse_internal("_waxwing").expect("the name is valid");
            for batch in batches {
                let sent =
                    broker.publish_for_database(&namespace, &topic, batch, None, Served::None);
                if let Ok(Some(publish)) = sent.await {
                    publish.confirmed().await;
                }
            }
        });
    }
}

/// Stores the events, and passes the replies on.
pub(crate) async fn run(shared: Arc<Shared>) {
    // No event is stored before its reply can arrive.
    let mut replies = shared.deps.broker.subscribe_internal(&[reply_topic(&shared)]).await;
    let receiving = async {
        loop {
            // After a gap, the waiters reach their time limit.
            for batch in replies.next().await.into_iter().flatten() {
                for (payload, _) in batch.messages().iter() {
                    shared.events.receive(payload);
                }
            }
        }
    };
    let storing = async {
        let (mut to_store, mut batch) = (shared.events.to_store.lock().await, Vec::new());
        while to_store.recv_many(&mut batch, BATCH_MAX).await > 0 {
            let topics = batch.chunk_by(|one, next| one.topic == next.topic).count();
            store(&shared, std::mem::take(&mut batch)).await;
            if topics >= BUSY_TOPICS && to_store.len() < BATCH_MAX / 2 {
                sleep(BUSY_PAUSE).await;
            }
        }
    };
    tokio::select! {
        () = receiving => {}
        () = storing => {}
    }
}

async fn store(shared: &Shared, batch: Vec<Unstored>) {
    let now = shared.deps.clock.now();
    let (late, batch): (Vec<_>, Vec<_>) =
        batch.into_iter().partition(|event| now.since(event.since) >= START_WITHIN);
    for event in late {
        let _ = event.stored.send(Err(busy()));
    }
    if batch.is_empty() {
        return;
    }
    let texts = |of: fn(&Unstored) -> Option<&str>| batch.iter().map(of).collect::<Vec<_>>();
    let namespaces = texts(|it| Some(it.namespace.as_str()));
    let (topics, bodies) = (texts(|it| Some(&it.topic)), texts(|it| Some(&it.body)));
    let onces = texts(|it| if let Source::Leave(id) = &it.source { Some(id) } else { None });
    let replies_to = texts(|it| it.reply_to.as_deref());
    let sources = texts(|it| Some(it.source.name()));
    let left = |it: &Unstored| (it.since + START_WITHIN).since(now).as_secs_f64();
    let seconds: Vec<_> = batch.iter().map(left).collect();
    let notifies = !shared.dispatches();
    let arguments: [Argument<'_>; 8] = [
        (&namespaces, Type::TEXT_ARRAY),
        (&topics, Type::TEXT_ARRAY),
        (&bodies, Type::TEXT_ARRAY),
        (&sources, Type::TEXT_ARRAY),
        (&onces, Type::TEXT_ARRAY),
        (&replies_to, Type::TEXT_ARRAY),
        (&seconds, Type::FLOAT8_ARRAY),
        (&notifies, Type::BOOL),
    ];
    let plain = |(id, event): (i64, &Unstored)| {
        Ok(Stored { event: SentEvent { id, reply: None }, will_reply: event.reply_to.is_some() })
    };
    let mut results: Result<Vec<_>, _> = (shared.events.rounds.store(&arguments[..7]).await)
        .map(|ids| ids.into_iter().zip(&batch).map(plain).collect());
    if results.as_ref().is_ok_and(Vec::is_empty) {
        let rows = shared.database.rows(STORE, &arguments).await;
        shared.events.stored.notify_one();
        results = rows.map(|rows| rows.iter().map(read).collect());
    }
    for (at, event) in batch.into_iter().enumerate() {
        let stored = results.as_ref().map_err(Clone::clone).and_then(|all| all[at].clone());
        let _ = event.stored.send(stored);
    }
}

/// Reads a row of `waxwing._store_events`.
fn read(row: &Row) -> Result<Stored, DatabaseError> {
    let outcome: &str = row.get("outcome");
    if outcome == "refused" {
        let [state, text, hint] = ["error_state", "error_text", "error_hint"].map(|it| row.get(it));
        return Err(DatabaseError::of_state(state, text, hint));
    }
    let reply = (outcome == "answered").then(|| row.get("earlier_reply"));
    Ok(Stored {
        event: SentEvent { id: row.get("event_id"), reply },
        will_reply: outcome == "awaited",
    })
}
