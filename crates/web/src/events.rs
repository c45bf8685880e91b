//! Server-Sent Events: the messages of topics, for pages without a client library.
//!
//! `GET v1/events?topic=T&topic=U` opens one session with all its topics. The response begins when
//! the cluster knows the subscriptions. A browser that reconnects gets what it has missed of topics
//! with history, and a gap for the others (`positions`).
//!
//! Invariants:
//!
//! - A browser reconnects after the end of a stream, but never after an error status. So a refusal
//!   that is temporary is a stream, too, with only its last event. `reader` ends a stream so that
//!   libraries reconnect, too.
//! - The last event is the reason why a stream ends: `token_expired`, if the page has to connect
//!   again with a new token, or `close`.
//! - Browsers reconnect after a random time, so that they don't come all at once.

mod positions;
mod reader;

use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, Stream, StreamExt as _, stream};
use waxwing_broker::{
    Attachment, BrokerError, ConnectRequest, DisconnectReason, EventEncoder, EventReceiver, GoAway,
    Welcome,
};
use waxwing_front::request::EVENT_STREAM;
use waxwing_pubsub::mailbox::MailboxEntry;
use waxwing_pubsub::{Copies, GapReason, WebForm};
use waxwing_rights::AuthError;

use super::admission::label_of;
use super::entry::encode_all;
use super::limits::AddressPermit;
use super::listener::Peer;
use super::refusal::Refusal;
use super::signed::{LossReporter, STREAM_PARAMETER};
use super::{FRONT, WebInner};
use positions::Positions;
pub(super) use reader::Reader;

/// The stream sends a comment after this time without an event. Some proxies close idle connections
/// after 30 s.
const QUIET_MAX: Duration = Duration::from_secs(25);
const COMMENT: &[u8] = b":\n\n";
/// Number of bytes of messages to send in one part.
const WRITE_BYTES_MAX: usize = 64 << 10;
/// The range of times in milliseconds after which a browser reconnects.
const RETRY_MIN_MS: u64 = 500;
const RETRY_MAX_MS: u64 = 5_000;
/// The same after `token_expired`. The browser itself only has the old token.
const RETRY_EXPIRED_MS: u64 = 60_000;
/// The code of an expired token, which is also the name of its event.
const TOKEN_EXPIRED: &str = "token_expired";
/// Size limit of an error of the HTTP front.
const ERROR_BYTES_MAX: usize = 16 << 10;

/// The subscription of one client. Dropping it ends the session.
struct Subscription {
    receiver: EventReceiver,
    positions: Positions,
    /// Present if the topics are signed streams of Turbo, which ignores the event `gap`.
    turbo: Option<LossReporter>,
    /// Completes with Turbo's action for a loss.
    loss: Option<BoxFuture<'static, &'static str>>,
    _attachment: Attachment,
    _permit: AddressPermit,
}

/// Presences have streams of their own, and a stream can't move to another node.
#[derive(Debug)]
pub(super) struct StreamEncoder;

impl EventEncoder for StreamEncoder {
    fn welcome(&self, _: &Welcome) -> Option<Bytes> {
        None
    }

    fn go_away(&self, _: &GoAway) -> Option<Bytes> {
        None
    }
}

/// Handles `GET v1/events`.
pub(super) async fn respond(
    shared: &Arc<WebInner>,
    peer: &Peer,
    request: Request,
) -> Result<Response, Refusal> {
    let (parts, _) = request.into_parts();
    match open(shared, peer, &parts).await {
        Ok(subscription) => Ok(response(events(subscription))),
        Err(refusal) => {
            Refusal::delay().await;
            Err(refusal)
        }
    }
}

/// The response to any request for an event stream, of messages or of presence.
pub(super) async fn answer(reader: Reader, result: Result<Response, Refusal>) -> Response {
    let last = match result {
        Ok(opened) if is_stream(&opened) => return reader.reconnect_after(opened),
        // A program uses its next node after this status.
        Ok(refused) if is_passing(refused.status()) && reader != Reader::Program => {
            Refusal::delay().await;
            close_event(refused).await
        }
        Ok(other) => return other,
        // Only the page can continue, with a new token.
        Err(refusal) if refusal.code == TOKEN_EXPIRED => {
            return response(stream::iter([last_event(&refusal)]));
        }
        Err(refusal) if is_passing(refusal.status) => last_event(&refusal),
        Err(refusal) => return refusal.into_response(),
    };
    reader.reconnect_after(response(stream::iter([last])))
}

fn is_stream(response: &Response) -> bool {
    response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == EVENT_STREAM)
}

/// The last event for an error of the HTTP front, which serves the streams of presence.
async fn close_event(refused: Response) -> Bytes {
    let body = to_bytes(refused.into_body(), ERROR_BYTES_MAX).await.unwrap_or_default();
    let error = &serde_json::from_slice::<serde_json::Value>(&body).unwrap_or_default()["error"];
    let data = serde_json::json!({ "reason": error["code"], "message": error["message"] });
    event("close", random_retry_ms(), &data)
}

async fn open(shared: &Arc<WebInner>, peer: &Peer, parts: &Parts) -> Result<Subscription, Refusal> {
    if parts.method != Method::GET {
        let message = "this path requires GET";
        return Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", message));
    }
    let limits = shared.deps.limits.get();
    let query = parts.uri.query().unwrap_or_default();
    let (topics, streams) = (values_of(query, "topic"), values_of(query, STREAM_PARAMETER));
    let is_turbo = !streams.is_empty();
    if is_turbo && !topics.is_empty() {
        let message = "a stream has topics or signed stream names; open one stream for each kind";
        return Err(Refusal::for_good("mixed_topics", message));
    }
    let topics = if is_turbo { streams } else { topics };
    if topics.is_empty() {
        let message = "the request names no topic; add ?topic=";
        return Err(Refusal::new(StatusCode::BAD_REQUEST, "no_topic", message));
    }
    if topics.len() > limits.web_channels {
        let message = "the request names more topics than limits.web_channels allows";
        let refusal = Refusal::limit("web_channels", "too_many_channels", message);
        return Err(Refusal { status: StatusCode::BAD_REQUEST, ..refusal });
    }
    let (auth, topics, turbo) = if is_turbo {
        let (auth, topics, turbo) = shared.verify_streams(parts, &topics)?;
        (auth, topics, Some(turbo))
    } else {
        (shared.authenticate_request(parts)?, topics, None)
    };
    let (address, label) = label_of(shared, peer, &parts.headers);
    let permit = shared.take_connection_of(&auth, address, &label)?;
    let connect_request = ConnectRequest {
        auth,
        front: FRONT,
        client: label.agent.to_string(),
        address: label.address.to_string(),
        token: Vec::new(),
        epoch: 0,
        // The client gets no token, so it can't resume the session.
        linger: Some(Duration::ZERO),
        overlap: false,
    };
    let copies = Copies::OneWithin(limits.web_waiting);
    let attachment = shared.deps.broker.open_with(connect_request, &StreamEncoder, copies).await?;
    let (positions, has_loss) = subscribe(&attachment, topics, parts).await?;
    let loss = turbo.as_ref().filter(|_| has_loss).map(|it| it.action().boxed());
    let receiver = attachment.receiver();
    Ok(Subscription { receiver, positions, turbo, loss, _attachment: attachment, _permit: permit })
}

/// Subscribes to the topics. The missed messages follow the client's positions. Also returns whether
/// a client that has had a stream before has lost messages.
async fn subscribe(
    attachment: &Attachment,
    topics: Vec<String>,
    parts: &Parts,
) -> Result<(Positions, bool), Refusal> {
    let query = parts.uri.query().unwrap_or_default();
    let since = positions::since_of(&parts.headers, query, topics.len());
    let mut names = attachment.parse(&topics, &[])?;
    for (topic, since) in names.topics.clone().iter().zip(&since) {
        if let (Ok(topic), Some(since)) = (topic, since) {
            attachment.set_since(&mut names, topic, since);
        }
    }
    let pending = attachment.subscribe(names)?;
    if let Some(refused) = pending.results.iter().find_map(|result| result.as_ref().err()) {
        return Err(refused.clone().into());
    }
    let (pending, confirmed) = attachment.confirmed(pending).await;
    let positions = Positions::new(topics, &pending.starts);
    let mut answer = format!("retry: {}\n{}\n", random_retry_ms(), positions.line());
    let without_gaps = answer.len();
    for start in &pending.starts {
        if let Some(Err(loss)) = start.recovered {
            answer += &positions::not_recovered(&start.topic.to_string(), loss.as_str());
        }
    }
    let is_return = positions::is_return(&parts.headers, query);
    if is_return {
        let gap = |topic| positions::not_recovered(topic, GapReason::Reconnected.as_str());
        answer.extend(positions.without_history().map(gap));
    }
    let has_loss = is_return && answer.len() > without_gaps;
    attachment.activate(pending, &confirmed, answer.into());
    Ok((positions, has_loss))
}

/// The values of a parameter, each once.
fn values_of(query: &str, parameter: &str) -> Vec<String> {
    let mut values = Vec::new();
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        if name == parameter && !values.iter().any(|known| *known == value) {
            values.push(value.into_owned());
        }
    }
    values
}

impl Subscription {
    /// Waits for the next events.
    async fn next(&mut self) -> Result<Bytes, DisconnectReason> {
        loop {
            let (mut entries, mut action) = (Vec::new(), None);
            let Self { receiver, positions, turbo, loss, .. } = &mut *self;
            poll_fn(|cx| {
                let read = receiver.poll_entries(cx, WRITE_BYTES_MAX, &mut |it| entries.push(it));
                if let Some(Poll::Ready(due)) = loss.as_mut().map(|it| it.poll_unpin(cx)) {
                    (*loss, action) = (None, Some(due));
                    return Poll::Ready(Ok(()));
                }
                read
            })
            .await?;
            if loss.is_none() && entries.iter().any(|it| matches!(it, MailboxEntry::Gap(_))) {
                *loss = turbo.as_ref().map(|it| it.action().boxed());
            }
            for entry in &mut entries {
                if let MailboxEntry::Batch(batch) = entry {
                    let events = if turbo.is_some() {
                        positions.note(batch);
                        waxwing_cable::events(batch).into_owned()
                    } else {
                        batch.web(WebForm::Events).clone()
                    };
                    *entry = MailboxEntry::event(positions.with_all_positions(batch, events));
                }
            }
            if let Some(action) = action {
                let event = format!("{}data: {action}\n\n", positions.line());
                entries.push(MailboxEntry::event(event.into()));
            }
            if loss.is_some() {
                entries.push(MailboxEntry::event(positions::lost().into()));
            }
            let events = encode_all(entries, WebForm::Events, || positions.topics());
            if !events.is_empty() {
                return Ok(events);
            }
        }
    }
}

fn events(subscription: Subscription) -> impl Stream<Item = Bytes> + Send + 'static {
    stream::unfold(Some(subscription), async |subscription| {
        let mut subscription = subscription?;
        match tokio::time::timeout(QUIET_MAX, subscription.next()).await {
            Err(_) => Some((Bytes::from_static(COMMENT), Some(subscription))),
            Ok(Ok(events)) => Some((events, Some(subscription))),
            Ok(Err(reason)) => Some((last_event(&refusal_of(&reason)?), None)),
        }
    })
}

fn response(events: impl Stream<Item = Bytes> + Send + 'static) -> Response {
    let headers = [
        (header::CONTENT_TYPE.as_str(), EVENT_STREAM),
        // Keeps nginx from buffering events.
        ("x-accel-buffering", "no"),
    ];
    (headers, Body::from_stream(events.map(Ok::<_, Infallible>))).into_response()
}

/// Why a stream ends. `None` if its client has gone.
fn refusal_of(reason: &DisconnectReason) -> Option<Refusal> {
    match reason {
        DisconnectReason::Bye | DisconnectReason::Lost => None,
        DisconnectReason::Expired => Some(BrokerError::Auth(AuthError::Expired).into()),
        other => Some(Refusal {
            code: other.label(),
            message: other.to_string().into(),
            is_final: false,
            is_removal: false,
            status: StatusCode::SERVICE_UNAVAILABLE,
        }),
    }
}

/// Whether the same request can succeed later.
const fn is_passing(status: StatusCode) -> bool {
    matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS)
}

fn last_event(refusal: &Refusal) -> Bytes {
    let (name, retry_ms) = if refusal.code == TOKEN_EXPIRED {
        (TOKEN_EXPIRED, RETRY_EXPIRED_MS)
    } else {
        ("close", random_retry_ms())
    };
    event(name, retry_ms, &serde_json::json!(refusal))
}

fn event(name: &str, retry_ms: u64, data: &serde_json::Value) -> Bytes {
    format!("retry: {retry_ms}\nevent: {name}\ndata: {data}\n\n").into()
}

fn random_retry_ms() -> u64 {
    RETRY_MIN_MS + getrandom::u64().unwrap_or_default() % (RETRY_MAX_MS - RETRY_MIN_MS)
}

#[cfg(test)]
mod tests {
    use axum::http::StatusCode;
    use waxwing_broker::DisconnectReason;

    use super::{Reader, answer, is_stream, last_event, refusal_of, values_of};
    use crate::refusal::Refusal;

    #[test]
    fn query_names_each_topic_once() {
        let topics =
            values_of("topic=room%3A1&access_token=k&topic=a+b&topic=room:1&topics=c", "topic");
        assert_eq!(topics, ["room:1", "a b"]);
        assert!(values_of("", "topic").is_empty());
    }

    #[test]
    fn last_event_names_reason() {
        let closed = DisconnectReason::ClosedByNode("the node drains".into());
        for (reason, expected) in [
            (DisconnectReason::Expired, Some(("token_expired", "token_expired"))),
            (DisconnectReason::Revoked, Some(("close", "revoked"))),
            (closed, Some(("close", "node_closes"))),
            (DisconnectReason::Lost, None),
        ] {
            let event = refusal_of(&reason).map(|refusal| last_event(&refusal));
            let event = event.map(|event| String::from_utf8(event.to_vec()).unwrap());
            let Some((name, code)) = expected else {
                assert_eq!(event, None);
                continue;
            };
            let event = event.unwrap();
            let (retry, event) = event.split_once('\n').unwrap();
            let retry_ms: u64 = retry.strip_prefix("retry: ").unwrap().parse().unwrap();
            assert!((500..=60_000).contains(&retry_ms), "{retry}");
            let data = event.strip_prefix(&format!("event: {name}\ndata: ")).unwrap();
            let data: serde_json::Value = serde_json::from_str(data).unwrap();
            assert_eq!(data["reason"], code);
        }
    }

    #[tokio::test]
    async fn browser_reconnects_only_if_it_can_help() {
        for (status, code, expected) in [
            (StatusCode::SERVICE_UNAVAILABLE, "draining", true),
            (StatusCode::TOO_MANY_REQUESTS, "too_many_connections", true),
            (StatusCode::UNAUTHORIZED, "token_expired", true),
            (StatusCode::UNAUTHORIZED, "unauthorized", false),
            (StatusCode::FORBIDDEN, "forbidden", false),
        ] {
            let response = answer(Reader::EventSource, Err(Refusal::new(status, code, ""))).await;
            assert_eq!(is_stream(&response), expected, "{status} {code}");
        }
    }
}
