//! Publishes the rows of the outbox, and then deletes them. A node does the same with the rows that
//! the dispatcher of another instance has relayed to it.
//!
//! Invariants:
//!
//! - A row is deleted only when the cluster has confirmed its message. If history keeps the
//!   message, a second node has it too, unless this node is alone.
//! - A batch that was not deleted returns with the same rows, so its messages have the same keys.
//! - A reply leaves only when the cluster has confirmed the messages of its batch. Links and nodes
//!   keep no order between namespaces.
//! - A row that can never be published is reported and deleted, so it blocks no other row.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;
use tokio_postgres::Row;
use tokio_postgres::types::Type;
use waxwing_base::traceparent;
use waxwing_base::types::{Namespace, Time};
use waxwing_pubsub::{Messages, MessagesBuilder, OnceKey};
use waxwing_router::EnqueuedPublish;
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;

use crate::changes::{Change, Message};
use crate::connection::Argument;
use crate::dispatcher::{POLL_MAX, POLL_MIN, RETRY_PAUSE, Shared};

const NEXT: &str = "SELECT id, namespace, topic, event, payload::text, old::text, columns, keys,
    too_large, keys IS NOT NULL AS is_change, int8send(id) || timestamptz_send(at) AS identity,
    CASE WHEN keys IS NULL THEN old #>> '{}' END AS traceparent
    FROM waxwing._next_batch($1, $2, $3, $4)";
/// Size limit of the messages that are published together.
const RUN_BYTES_MAX: usize = 64 << 10;
/// How long a node reports a namespace after its last dropped message.
const DROP_TIME: Duration = Duration::from_hours(1);
/// The number of namespaces whose dropped messages a node reports.
const DROPS_MAX: usize = 20;

pub(crate) async fn run(shared: Arc<Shared>) {
    let mut pause = POLL_MIN;
    loop {
        if !shared.is_idle() && shared.reads_messages() && empty(&shared).await {
            shared.wake();
            pause = POLL_MIN;
        }
        pause = tokio::select! {
            () = shared.new_messages.notified() => { shared.wake(); POLL_MIN }
            () = sleep(pause) => POLL_MAX.min(pause * 2),
        };
    }
}

/// Publishes batches until none is left. Returns whether there was one.
async fn empty(shared: &Shared) -> bool {
    let _publishing = shared.publishing.lock().await;
    let (mut published, mut had_rows) = (Vec::<i64>::new(), false);
    while shared.reads_messages() || !published.is_empty() {
        let dispatches = shared.dispatches();
        let epoch = shared.instances.view.lock().epoch.clone();
        let arguments: [Argument<'_>; 4] = [
            (&shared.me, Type::TEXT),
            (&epoch, Type::TEXT),
            (&dispatches, Type::BOOL),
            (&published, Type::INT8_ARRAY),
        ];
        let Some(rows) = shared.note("outbox", shared.database.rows(NEXT, &arguments).await) else {
            sleep(RETRY_PAUSE).await;
            continue;
        };
        let Some(is_relayed) = rows.first().map(|row| row.get::<_, i64>("id") < 0) else { break };
        let may_publish = is_relayed || shared.dispatches();
        if !may_publish || !publish(shared, &rows, is_relayed).await {
            break;
        }
        (published, had_rows) = (rows.iter().map(|row| row.get("id")).collect(), true);
    }
    had_rows
}

/// Returns false if the node has lost its role before the messages were safe.
async fn publish(shared: &Shared, rows: &[Row], is_relayed: bool) -> bool {
    let broker = &shared.deps.broker;
    let mut dropped = Dropped::default();
    let mut messages = Vec::with_capacity(rows.len());
    for row in rows {
        let of_row = read(shared, row).unwrap_or_else(|why| {
            dropped.add(1, row.get("namespace"), row.get("topic"), why);
            Vec::new()
        });
        let trace: Option<&str> = row.get("traceparent");
        for message in of_row {
            match namespace_of(row, &message.namespace) {
                Ok(namespace) => messages.push((namespace, message, trace)),
                Err(why) => dropped.add(1, row.get("namespace"), &message.topic, why),
            }
        }
    }
    let (mut enqueued, mut bytes) = (Vec::new(), 0);
    let runs = messages.chunk_by(|(namespace, one, _), (of_next, next, _)| {
        bytes += next.payload.len();
        let continues = (namespace, &one.topic, one.event) == (of_next, &next.topic, next.event)
            && bytes + one.payload.len() <= RUN_BYTES_MAX;
        bytes = if continues { bytes } else { 0 };
        continues
    });
    let is_reply = |(namespace, message, _): &(Namespace, Message<'_>, _)| {
        (namespace.as_str(), message.event) == ("_waxwing", "reply")
    };
    let (mut runs, mut confirmed): (Vec<_>, _) = (runs.enumerate().collect(), Vec::new());
    runs.sort_by_key(|(_, run)| is_reply(&run[0]));
    let first_reply = runs.partition_point(|(_, run)| !is_reply(&run[0]));
    // The time tells rows apart whose ids repeat after a restore of the database.
    let identities: Vec<&[u8]> = rows.iter().map(|row| row.get("identity")).collect();
    let key = OnceKey::of_outbox(&identities.concat());
    let router = &shared.deps.router;
    let followed =
        if is_relayed { router.history().stored_by_other_instance().await } else { None };
    for (place, (index, run)) in runs.into_iter().enumerate() {
        if place == first_reply {
            confirmed = join_all(enqueued.drain(..).map(EnqueuedPublish::confirmed)).await;
        }
        // After a pause of this process, another node may have published later changes.
        if !is_relayed && !shared.has_role() {
            return false;
        }
        let (namespace, Message { topic, event, .. }, _) = &run[0];
        let mut batch = if run.iter().all(|(.., trace)| trace.is_none()) {
            Messages::of_event(event, run.iter().map(|(_, it, _)| it.payload.as_bytes()))
        } else {
            let mut builder = MessagesBuilder::default();
            for (_, message, trace) in run {
                builder.push(
                    message.payload.as_bytes(),
                    event,
                    trace.map(|it| (traceparent::NAME, it)),
                );
            }
            builder.finish()
        };
        batch.once = Some(key.numbered(index));
        let served =
            if is_relayed { waxwing_router::Served::Unknown } else { waxwing_router::Served::None };
        match broker.publish_for_database(namespace, topic, batch, followed.as_ref(), served).await
        {
            Ok(publish) => enqueued.extend(publish),
            Err(error) => dropped.add(
                run.len(),
                namespace.as_str(),
                topic,
                format!("{error}; {}", error.hint()),
            ),
        }
    }
    confirmed.extend(join_all(enqueued.into_iter().map(EnqueuedPublish::confirmed)).await);
    if confirmed.iter().any(|published| published.copies == 1) {
        while !router.history().is_copied() {
            if !is_relayed && !shared.has_role() {
                return false;
            }
            sleep(POLL_MAX / 10).await;
        }
    }
    let published = messages.len().saturating_sub(dropped.count) as u64;
    metrics::counter!(names::OUTBOX_MESSAGES, "reason" => "published").increment(published);
    dropped.report(shared);
    if let Some(slow) = confirmed.into_iter().find_map(|published| published.slow) {
        waxwing_router::pace(slow).await;
    }
    true
}

/// The value of a column must not select a namespace of the node itself.
fn namespace_of(row: &Row, name: &str) -> Result<Namespace, String> {
    if name == row.get::<_, &str>("namespace") {
        Namespace::parse_internal(name).map_err(|bad| bad.to_string())
    } else if name.starts_with('_') {
        Err("namespaces that start with _ are reserved; correct the row".to_owned())
    } else {
        Namespace::parse(name).map_err(|bad| bad.to_string())
    }
}

fn read<'a>(shared: &Shared, row: &'a Row) -> Result<Vec<Message<'a>>, String> {
    let (namespace, topic): (&str, &str) = (row.get("namespace"), row.get("topic"));
    let new: Option<&str> = row.get("payload");
    let payload_max = |name: &str| {
        namespace_of(row, name).map_or(usize::MAX, |it| shared.deps.broker.payload_max(&it))
    };
    if row.get("is_change") {
        let change = Change {
            namespace,
            topic,
            new,
            old: row.get("old"),
            columns: row.get("columns"),
            keys: row.get("keys"),
            too_large: row.get("too_large"),
        };
        return change.messages(payload_max).map_err(|error| error.to_string());
    }
    let (payload, payload_max) = (new.unwrap_or("null"), payload_max(namespace));
    if payload.len() > payload_max {
        return Err(format!(
            "the payload has more than {payload_max} bytes; send less, or raise the limit"
        ));
    }
    let (namespace, topic) = (namespace.into(), topic.into());
    Ok(vec![Message { namespace, topic, event: row.get("event"), payload: payload.into() }])
}

/// The messages of a batch that can't be published. The log gets one line for all of them.
#[derive(Debug, Default)]
struct Dropped {
    count: usize,
    by_namespace: RecentDrops,
}

impl Dropped {
    fn add(&mut self, count: usize, namespace: &str, topic: &str, why: String) {
        self.count += count;
        let (namespace, topic) = (namespace.to_owned(), topic.chars().take(100).collect());
        let dropped = DroppedMessages { namespace, count: count as u64, topic, reason: why };
        self.by_namespace.add(dropped, Time::ZERO);
    }

    fn report(self, shared: &Shared) {
        let Self { count, by_namespace: RecentDrops(all) } = self;
        let Some((DroppedMessages { namespace, topic, reason, .. }, _)) = all.front() else {
            return;
        };
        metrics::counter!(names::OUTBOX_MESSAGES, "reason" => "dropped").increment(count as u64);
        log::warn!(count, %namespace, %topic, "dropped messages of the outbox: {reason}");
        let (mut drops, now) = (shared.drops.lock(), shared.deps.clock.now());
        all.into_iter().for_each(|(dropped, _)| drops.add(dropped, now));
    }
}

/// The messages that a node has dropped in one namespace, with the topic and reason of the last.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DroppedMessages {
    /// For a watch, this can be a template.
    pub namespace: String,
    pub count: u64,
    pub topic: String,
    pub reason: String,
}

/// One entry for each namespace, the latest at the end. A new one displaces the oldest.
#[derive(Debug, Default)]
pub(crate) struct RecentDrops(VecDeque<(DroppedMessages, Time)>);

impl RecentDrops {
    fn add(&mut self, mut dropped: DroppedMessages, now: Time) {
        self.0.retain(|(_, at)| now.since(*at) < DROP_TIME);
        let known = self.0.iter().position(|(it, _)| it.namespace == dropped.namespace);
        if let Some((earlier, _)) = known.and_then(|place| self.0.remove(place)) {
            dropped.count += earlier.count;
        } else if self.0.len() == DROPS_MAX {
            self.0.pop_front();
        }
        self.0.push_back((dropped, now));
    }

    pub(crate) fn current(&self, now: Time) -> Vec<DroppedMessages> {
        let current = self.0.iter().filter(|(_, at)| now.since(*at) < DROP_TIME);
        current.map(|(dropped, _)| dropped.clone()).collect()
    }
}
