//! Server-Sent Events. A stream of presence sends the current presences, then each change, until
//! the client disconnects or the node ends the session.
//!
//! Such a stream is a session that can't be resumed. It needs the same rights as a watch over gRPC,
//! and counts against the same quotas.

use std::convert::Infallible;
use std::pin::Pin;
use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use serde::Serialize;
use waxwing_broker::{
    AuthContext, ConnectRequest, DisconnectReason, EventEncoder, GoAway, Welcome,
};
use waxwing_front::request::EVENT_STREAM;
use waxwing_presence::VisiblePresence;
use waxwing_pubsub::mailbox::concat_runs;
use waxwing_replicator::{Listed, Update, UpdateKind};
use waxwing_runtime::log;

use super::context::HttpContext;
use super::error::{ApiError, ErrorBody};
use super::presence::{CountRow, KeyRow, MetaRow, by_key, meta_row};
use super::server::ClientAddress;

/// Encoded events. An `Err` is the last item and ends the stream.
pub(super) type Events = Pin<Box<dyn Stream<Item = Result<Bytes, DisconnectReason>> + Send>>;

/// The stream sends a comment after this time without an event. Some proxies close idle connections
/// after 30 s.
const QUIET_MAX: Duration = Duration::from_secs(15);
const COMMENT: &[u8] = b":\n\n";
/// Number of bytes of events to send in one chunk.
const WRITE_BYTES_MAX: usize = 256 << 10;

/// A client that watches a topic's presence.
#[derive(Debug)]
pub(super) struct PresenceWatcher {
    pub counts_only: bool,
    /// The `User-Agent` header.
    pub client: String,
    pub address: ClientAddress,
}

/// Data of a `snapshot` event. The complete list comes in one or more of them, and replaces the
/// client's list.
#[derive(Debug, Serialize)]
struct SnapshotRow<'a> {
    topic: String,
    keys: Vec<KeyRow>,
    count: CountRow,
    version: &'a str,
    /// The next event continues the list.
    more: bool,
    /// The client fell behind, so the node sends the list again.
    reset: bool,
}

/// Data of a `diff` event: the changes since the last event.
#[derive(Debug, Serialize)]
struct DiffRow<'a> {
    topic: String,
    joins: Vec<EntryRow>,
    updates: Vec<EntryRow>,
    leaves: Vec<EntryRow>,
    count: CountRow,
    version: &'a str,
}

#[derive(Debug, Serialize)]
struct EntryRow {
    key: String,
    #[serde(flatten)]
    meta: MetaRow,
    /// In updates: the reference before the update.
    #[serde(skip_serializing_if = "Option::is_none")]
    prev_ref: Option<String>,
    /// In joins: whether the key had no presence before.
    #[serde(skip_serializing_if = "Option::is_none")]
    first_of_key: Option<bool>,
    /// In leaves: whether the key has no presence left.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_of_key: Option<bool>,
}

/// Encodes the broker's events for an HTTP client.
#[derive(Debug)]
struct SseEncoder;

impl EventEncoder for SseEncoder {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    /// HTTP has no GOAWAY event. The stream ends, and the client reconnects.
    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }

    fn presence(&self, update: &Update) -> Option<Bytes> {
        Some(update.text(encode).clone())
    }
}

/// Opens a session that watches the topic. The session ends with the stream.
pub(super) async fn watch_presence(
    context: &HttpContext,
    auth: AuthContext,
    topic: &str,
    watcher: PresenceWatcher,
) -> Result<Events, ApiError> {
    let permit = context.stream_permit()?;
    let PresenceWatcher { counts_only, client, address } = watcher;
    let connect_request = ConnectRequest {
        auth,
        front: context.front,
        client,
        address: address.0.to_string(),
        token: Vec::new(),
        epoch: 0,
        // The client gets no token, so it can't resume the session.
        linger: Some(Duration::ZERO),
        overlap: false,
    };
    let attachment = context.broker.open(connect_request, &SseEncoder).await?;
    let pending_watch = attachment.watch(topic, counts_only)?;
    attachment.begin_watch(pending_watch);
    let mut receiver = attachment.receiver();
    Ok(Box::pin(stream::poll_fn(move |cx| {
        // The closure owns both, so that they end with the stream.
        let _ = (&attachment, &permit);
        receiver.poll_take(cx, WRITE_BYTES_MAX, concat_runs).map(Some)
    })))
}

pub(super) fn response(events: Events) -> Response {
    let parts = stream::unfold(Some(events), async |events| {
        let mut events = events?;
        match tokio::time::timeout(QUIET_MAX, events.next()).await {
            Err(_) => Some((Bytes::from_static(COMMENT), Some(events))),
            Ok(event) => match event? {
                Ok(event) => Some((event, Some(events))),
                Err(reason) => Some((end(&reason)?, None)),
            },
        }
    });
    let headers = [
        (header::CONTENT_TYPE.as_str(), EVENT_STREAM),
        // Keeps nginx from buffering events.
        ("x-accel-buffering", "no"),
    ];
    (headers, Body::from_stream(parts.map(Ok::<_, Infallible>))).into_response()
}

/// Returns the last event, or `None` if the client has disconnected.
fn end(reason: &DisconnectReason) -> Option<Bytes> {
    if let DisconnectReason::Bye | DisconnectReason::Lost = reason {
        return None;
    }
    let hint = "reconnect, to this or another node".to_owned();
    let error = ErrorBody { code: reason.label(), message: reason.to_string(), hint };
    Some(event("end", &serde_json::json!({ "error": error })))
}

fn encode(update: &Update) -> Bytes {
    let (topic, version, count) = (update.topic.to_string(), &*update.version, update.count.into());
    match &update.kind {
        UpdateKind::Snapshot { entries, more, reset, .. } => {
            let (keys, more, reset) = (by_key(entries, None), *more, *reset);
            event("snapshot", &SnapshotRow { topic, keys, count, version, more, reset })
        }
        UpdateKind::Diff { joins, updates, leaves } => {
            let joins = joins.iter().map(|listed| EntryRow {
                first_of_key: Some(listed.first_of_key),
                ..entry(listed)
            });
            let leaves = leaves
                .iter()
                .map(|listed| EntryRow { last_of_key: Some(listed.last_of_key), ..entry(listed) });
            let row = DiffRow {
                topic,
                joins: joins.collect(),
                updates: updates.iter().map(updated).collect(),
                leaves: leaves.collect(),
                count,
                version,
            };
            event("diff", &row)
        }
        UpdateKind::Count => event("count", &count),
    }
}

fn updated((after, before): &(Listed, VisiblePresence)) -> EntryRow {
    EntryRow { prev_ref: Some(before.reference().to_string()), ..entry(after) }
}

/// Leaves out how long an orphan stays, because an event is encoded once for all clients.
fn entry(listed: &Listed) -> EntryRow {
    EntryRow {
        key: listed.shown.key().to_owned(),
        meta: meta_row(&listed.shown, None),
        prev_ref: None,
        first_of_key: None,
        last_of_key: None,
    }
}

fn event(name: &str, row: &impl Serialize) -> Bytes {
    let json = serde_json::to_string(row).unwrap_or_else(|error| {
        log::error!(%error, "can't encode a presence event");
        "null".to_owned()
    });
    event_of(name, &json)
}

/// Formats an event. The JSON has no line breaks, so it fits into one `data` line.
pub(super) fn event_of(name: &str, json: &str) -> Bytes {
    format!("event: {name}\ndata: {json}\n\n").into()
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn idle_stream_sends_comments() {
        let first = stream::iter([Ok(Bytes::from_static(b"event: count\n\n"))]);
        let mut body = response(Box::pin(first.chain(stream::pending()))).into_body();
        for expected in [&b"event: count\n\n"[..], COMMENT, COMMENT] {
            let frame = tokio::time::timeout(2 * QUIET_MAX, body.frame()).await;
            let frame = frame.expect("a frame in time").expect("the stream continues").unwrap();
            assert_eq!(frame.data_ref().map(|data| &data[..]), Some(expected));
        }
    }
}
