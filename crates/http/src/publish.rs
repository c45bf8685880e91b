//! Publishing with `POST`: one payload to the topic in the path, or an array of messages.

use core::fmt::NumBuffer;
use std::collections::BTreeMap;
use std::fmt;
use std::pin::{Pin, pin};
use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderName, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::join_all;
use prost::encoding::encoded_len_varint;
use serde::de::{Deserializer, Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Serialize};
use waxwing_base::traceparent;
use waxwing_broker::{AuthContext, BrokerError, RateDecision, check_event, check_sizes};
use waxwing_config::Limits;
use waxwing_front::headers::EVENT_HEADER;
use waxwing_front::json::{Json, json_response};
use waxwing_front::request::{self, BadName};
use waxwing_pubsub::{Messages, MessagesBuilder, OnceKey};
use waxwing_router::{Confirm, DeliveryScope, EnqueuedPublish};
use waxwing_runtime::supervise::within;

use super::body::{self, Bound};
use super::context::HttpContext;
use super::error::{ApiError, ErrorBody, UNKNOWN_OUTCOME};
use super::idempotency::{key_in, parse_key};
use super::{ANSWER_WITHIN, ITEMS_MAX, pages};

/// Size limit of a run. A run is sent as one gRPC message to subscribers and as one item over
/// links, and both have size limits far above this.
const RUN_BYTES_MAX: usize = 256 << 10;
/// Runs of an array that wait for their confirmations together.
const OPEN_RUNS_MAX: usize = 32;
static TRACEPARENT: HeaderName = HeaderName::from_static(traceparent::NAME);

#[derive(Debug, Clone, Serialize, PartialEq, Eq)]
struct Published {
    id: String,
    members: u32,
    subscriptions: u64,
    unknown: u32,
    copies: u32,
    stored: bool,
    repeated: bool,
}

impl Published {
    fn of(published: &waxwing_router::Published, index: u64) -> Self {
        let waxwing_router::Published { members, subscriptions, unknown, copies, .. } = *published;
        let (stored, repeated) = (published.is_stored, published.is_repeated);
        Self { id: published.id(index), members, subscriptions, unknown, copies, stored, repeated }
    }

    /// The same JSON as serde's, but faster. `id` needs no escaping.
    fn json(&self) -> Vec<u8> {
        let Self { id, members, subscriptions, unknown, copies, stored, repeated } = self;
        let mut json = String::with_capacity(160);
        let truth = |is_true: bool| if is_true { "true" } else { "false" };
        json += r#"{"id":""#;
        json += id;
        json += r#"","members":"#;
        json += members.format_into(&mut NumBuffer::new());
        json += r#","subscriptions":"#;
        json += subscriptions.format_into(&mut NumBuffer::new());
        json += r#","unknown":"#;
        json += unknown.format_into(&mut NumBuffer::new());
        json += r#","copies":"#;
        json += copies.format_into(&mut NumBuffer::new());
        json += r#","stored":"#;
        json += truth(*stored);
        json += r#","repeated":"#;
        json += truth(*repeated);
        (json + "}").into_bytes()
    }
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum ItemResult {
    Published(Published),
    Refused { error: ErrorBody },
}

/// Handles `POST /v1/topics/{topic}/publish`.
pub(super) async fn publish_one(
    context: &HttpContext,
    auth: &AuthContext,
    request: &mut Request,
) -> Result<Response, ApiError> {
    let body = std::mem::take(request.body_mut());
    let (uri, headers) = (request.uri(), request.headers());
    let Some(encoded) =
        uri.path().strip_prefix("/v1/topics/").and_then(|p| p.strip_suffix("/publish"))
    else {
        return Err(pages::method_not_allowed(uri.clone()).await);
    };
    let topic = percent_decode(encoded)?;
    let confirm = confirm(uri)?;
    let event = match headers.get(&EVENT_HEADER).map(|value| std::str::from_utf8(value.as_bytes()))
    {
        None => "",
        Some(Ok(event)) => event,
        Some(Err(_)) => {
            return Err(ApiError::bad_request(
                "bad_event",
                "the header Waxwing-Event is not UTF-8",
                "encode the event name as UTF-8",
            ));
        }
    };
    refuse_encoded(headers)?;
    let once = key_in(headers)?;
    let limits = context.limits.get();
    let bound = Bound { bytes_max: limits.payload, limit: Some("payload"), within: limits.idle };
    let payload = body::read(body, bound).await?;

    let trace = trace_in(headers);
    let mut messages = if event.is_empty() && trace.is_none() {
        Messages::single(payload)
    } else {
        let mut builder = MessagesBuilder::default();
        builder.push(&payload, event, trace.as_deref().map(|it| (traceparent::NAME, it)));
        builder.finish()
    };
    messages.once = once;
    let publish =
        pin!(context.broker.publish_once(auth, &topic, messages, DeliveryScope::Cluster, confirm));
    let mut published = counted(context, 1, publish).await?;
    if let Some(slow) = published.slow.take() {
        waxwing_router::pace(slow).await;
    }
    Ok(json_response(Ok(Published::of(&published, 0).json())))
}

/// Handles `POST /v1/publish`. Publishes the messages in their order. The results have the same
/// order, with an error for each message that failed.
pub(super) async fn publish_many(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    let confirm = confirm(&uri)?;
    refuse_encoded(&headers)?;
    body::require_json(&headers)?;
    let limits = auth.limits(&context.limits);
    let bound = Bound { bytes_max: limits.frame, limit: Some("frame"), within: limits.idle };
    let json = body::read(body, bound).await?;
    let example = "[{\"topic\":\"room:1\",\"payload\":\"hello\"}]";
    let mut items: Items = body::parse_json(&json, example)?;
    if let Some(trace) = trace_in(&headers) {
        for item in &mut items.0 {
            item.headers.entry(traceparent::NAME.to_owned()).or_insert_with(|| trace.clone());
        }
    }

    let (mut results, mut open) = (Vec::new(), Vec::new());
    let (broker, decision) = (&context.broker, &mut RateDecision::default());
    let runs = runs(items.0, key_in(&headers)?, &limits);
    let keys = runs.iter().filter_map(|run| {
        let Run::Valid { topic, messages } = run else { return None };
        let (key, hasher) = (messages.once?, context.router.hasher());
        Some((hasher.topic(auth.namespace(), topic, limits.topic).ok()?, key))
    });
    let _expected_keys = context.router.expect_keys(keys, auth.subject());
    for run in runs {
        match run {
            Run::Invalid(error) => open.push(results_of(1, Err(error))),
            Run::Valid { topic, messages } => {
                for messages in split(&context, &auth, &topic, messages) {
                    let count = messages.len() as u64;
                    let enqueue =
                        pin!(broker.enqueue_once(&auth, &topic, messages, confirm, decision));
                    let mut enqueued = counted(&context, count, enqueue).await;
                    if let Some(slow) = enqueued.as_mut().ok().and_then(EnqueuedPublish::take_slow)
                    {
                        waxwing_router::pace(slow).await;
                    }
                    open.push(results_of(count, enqueued));
                }
            }
        }
        if open.len() >= OPEN_RUNS_MAX {
            results.extend(join_all(open.drain(..)).await.into_iter().flatten());
            tokio::task::yield_now().await;
        }
    }
    results.extend(join_all(open).await.into_iter().flatten());
    Ok(Json(serde_json::json!({ "results": results })).into_response())
}

/// Splits messages into the parts that are published together, because history keeps each part
/// completely or not at all.
fn split(
    context: &HttpContext,
    auth: &AuthContext,
    topic: &str,
    messages: Messages,
) -> Vec<Messages> {
    let HttpContext { router, limits, .. } = context;
    let topic = router.hasher().topic(auth.namespace(), topic, limits.get().topic);
    let parts = topic.ok().and_then(|topic| router.split_by_history(&topic, &messages));
    parts.unwrap_or_else(|| vec![messages])
}

/// Waits for the confirmation of a run. Returns one result for each of its messages.
async fn results_of(count: u64, enqueued: Result<EnqueuedPublish, ApiError>) -> Vec<ItemResult> {
    match enqueued {
        Ok(enqueued) => {
            let published = enqueued.confirmed().await;
            (0..count).map(|at| ItemResult::Published(Published::of(&published, at))).collect()
        }
        Err(error) => {
            (0..count).map(|_| ItemResult::Refused { error: error.body.clone() }).collect()
        }
    }
}

/// Counts the messages of a publish. It is pinned, because each function that takes a future makes
/// room for a copy.
async fn counted<T>(
    context: &HttpContext,
    count: u64,
    publish: Pin<&mut impl Future<Output = Result<T, BrokerError>>>,
) -> Result<T, ApiError> {
    context.status.count_published_by_http(count);
    let mut publish_count = PublishCount { context, count, is_refused: false };
    wait_for_result(async { publish.await.inspect_err(|_| publish_count.is_refused = true) }).await
}

/// Takes messages out of the count if the node has not published them.
struct PublishCount<'a> {
    context: &'a HttpContext,
    count: u64,
    is_refused: bool,
}

impl Drop for PublishCount<'_> {
    fn drop(&mut self) {
        // Publishes wait until the node is ready. Before that, a timeout or the end of the
        // connection drops them.
        if self.is_refused || !self.context.broker.is_ready() {
            self.context.status.uncount_published_by_http(self.count);
        }
    }
}

/// Waits for the result of a publish. A timeout does not undo the publish, so that error reports an
/// unknown result.
pub(super) async fn wait_for_result<T>(
    publish: impl Future<Output = Result<T, BrokerError>>,
) -> Result<T, ApiError> {
    match within(ANSWER_WITHIN, pin!(publish)).await {
        Some(result) => Ok(result?),
        None => {
            let message = format!("no result within {} s", ANSWER_WITHIN.as_secs());
            let hint = "the messages may have been published; repeat the request only if it has an Idempotency-Key";
            Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, UNKNOWN_OUTCOME, message, hint))
        }
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Item {
    topic: String,
    payload: Option<String>,
    payload_base64: Option<String>,
    once: Option<String>,
    #[serde(default)]
    event: String,
    #[serde(default)]
    headers: BTreeMap<String, String>,
}

/// Up to `ITEMS_MAX` items. The limit is checked while parsing.
#[derive(Debug)]
struct Items(Vec<Item>);

impl<'de> Deserialize<'de> for Items {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Bounded;
        impl<'de> Visitor<'de> for Bounded {
            type Value = Items;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an array of messages")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Items, A::Error> {
                let mut items = Vec::new();
                while let Some(item) = seq.next_element()? {
                    if items.len() == ITEMS_MAX {
                        let message = format!("more than {ITEMS_MAX} messages in one request");
                        return Err(A::Error::custom(message));
                    }
                    items.push(item);
                }
                Ok(Items(items))
            }
        }
        deserializer.deserialize_seq(Bounded)
    }
}

/// Consecutive messages that share one result.
#[derive(Debug)]
enum Run {
    /// One message that can't be published.
    Invalid(ApiError),
    /// Messages to one topic, published together.
    Valid { topic: String, messages: Messages },
}

/// Splits the array into runs, in order. A new run starts when the topic changes, when the run gets
/// too large and at an invalid message. A message with a key has a run of its own.
fn runs(items: Vec<Item>, of_request: Option<OnceKey>, limits: &Limits) -> Vec<Run> {
    let mut runs = Vec::new();
    let mut open: Option<(String, MessagesBuilder, usize)> = None;
    let close = |open: &mut Option<(String, MessagesBuilder, usize)>, runs: &mut Vec<Run>| {
        if let Some((topic, builder, _)) = open.take() {
            runs.push(Run::Valid { topic, messages: builder.finish() });
        }
    };
    for (index, item) in items.into_iter().enumerate() {
        let own = item.once.as_ref().map(|key| parse_key(key.as_bytes())).transpose();
        let (payload, once) = match own.and_then(|own| Ok((payload(&item, limits)?, own))) {
            Ok((payload, own)) => (payload, own.or(of_request.map(|key| key.numbered(index)))),
            Err(error) => {
                close(&mut open, &mut runs);
                runs.push(Run::Invalid(error));
                continue;
            }
        };
        let size = payload.len() + fields_len(&item);
        let ends =
            |topic: &String, bytes: usize| *topic != item.topic || bytes + size > RUN_BYTES_MAX;
        if once.is_some() || open.as_ref().is_some_and(|(topic, _, bytes)| ends(topic, *bytes)) {
            close(&mut open, &mut runs);
        }
        let (_, builder, bytes) =
            open.get_or_insert_with(|| (item.topic, MessagesBuilder::default(), 0));
        *bytes += size;
        let headers = item.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        builder.push(&payload, &item.event, headers);
        if let Some((topic, builder, _)) = open.take_if(|_| once.is_some()) {
            let mut messages = builder.finish();
            messages.once = once;
            runs.push(Run::Valid { topic, messages });
        }
    }
    close(&mut open, &mut runs);
    runs
}

/// The traceparent of a request. If a package and an instrumented HTTP client have both added one,
/// the first applies.
pub(super) fn trace_in(headers: &HeaderMap) -> Option<String> {
    traceparent::parse(headers.get(&TRACEPARENT)?.as_bytes().split(|byte| *byte == b',').next()?)
}

/// Decodes the payload of an item. It also checks the sizes, so that one message that is too large
/// does not fail the complete run.
fn payload(item: &Item, limits: &Limits) -> Result<Vec<u8>, ApiError> {
    let payload = match (&item.payload, &item.payload_base64) {
        (Some(text), None) => text.as_bytes().to_vec(),
        (None, Some(base64)) => STANDARD.decode(base64).map_err(|error| {
            let message = format!("payload_base64 is not base64: {error}");
            let hint = "use the standard alphabet, with padding";
            ApiError::bad_request("bad_base64", message, hint)
        })?,
        (None, None) => Vec::new(),
        (Some(_), Some(_)) => {
            let message = "a message can't have both payload and payload_base64";
            return Err(ApiError::bad_request("two_payloads", message, "remove one of them"));
        }
    };
    check_sizes(payload.len(), fields_len(item), limits).inspect_err(BrokerError::count)?;
    check_event(&item.event)?;
    Ok(payload)
}

/// The encoded size of the event and the headers, which `limits.headers` limits.
fn fields_len(item: &Item) -> usize {
    let field = |len: usize| 1 + encoded_len_varint(len as u64) + len;
    let event = if item.event.is_empty() { 0 } else { field(item.event.len()) };
    let headers = item.headers.iter();
    event
        + headers.map(|(name, value)| field(field(name.len()) + field(value.len()))).sum::<usize>()
}

pub(super) fn refuse_encoded(headers: &HeaderMap) -> Result<(), ApiError> {
    match headers.get(header::CONTENT_ENCODING) {
        Some(encoding) if !encoding.as_bytes().eq_ignore_ascii_case(b"identity") => {
            let message = "compressed bodies are not supported";
            Err(ApiError::new(
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "unsupported_encoding",
                message,
                "send the body without Content-Encoding",
            ))
        }
        _ => Ok(()),
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Query {
    confirm: Option<String>,
}

fn confirm(uri: &Uri) -> Result<Confirm, ApiError> {
    if uri.query().is_none() {
        return Ok(Confirm::None);
    }
    let bad = |message: &str| {
        ApiError::bad_request("bad_query", message, "?confirm=none, node or cluster")
    };
    let query = axum::extract::Query::<Query>::try_from_uri(uri)
        .map_err(|_| bad("invalid query; it may only have one confirm"))?;
    match query.0.confirm.as_deref() {
        None | Some("none") => Ok(Confirm::None),
        Some("node") => Ok(Confirm::Node),
        Some("cluster") => Ok(Confirm::Cluster),
        Some(_) => Err(bad("confirm must be none, node or cluster")),
    }
}

/// Decodes a percent-encoded name in a path.
pub(super) fn percent_decode(text: &str) -> Result<String, ApiError> {
    request::percent_decode(text).map_err(|bad| {
        let message = match bad {
            BadName::Percent => "a % in the path needs two hexadecimal digits after it",
            BadName::Utf8 => "a name in the path is not UTF-8",
        };
        let hint = "percent-encode names as UTF-8: caf%C3%A9";
        ApiError::bad_request("bad_topic_encoding", message, hint)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_result_equals_that_in_an_array() {
        let published = waxwing_router::Published {
            members: 2,
            subscriptions: 30_000,
            unknown: 4,
            copies: 1,
            is_stored: true,
            ..Default::default()
        };
        let published = Published::of(&published, 7);
        assert_eq!(published.json(), serde_json::to_vec(&published).unwrap());
    }

    #[test]
    fn query_chooses_the_confirmation() {
        for (uri, expected) in [
            ("/", Confirm::None),
            ("/?confirm=none", Confirm::None),
            ("/?confirm=node", Confirm::Node),
            ("/?confirm=cluster", Confirm::Cluster),
        ] {
            assert_eq!(confirm(&Uri::from_static(uri)).unwrap(), expected, "{uri}");
        }
    }

    #[test]
    fn consecutive_messages_of_a_topic_stay_together() {
        let items = r#"[{"topic":"a"},{"topic":"a"},{"topic":"b"},{"topic":"a"}]"#;
        let runs = runs(serde_json::from_str(items).unwrap(), None, &Limits::default());
        let sizes = runs.iter().map(|run| match run {
            Run::Valid { topic, messages } => (topic.as_str(), messages.len()),
            Run::Invalid(error) => panic!("{error:?}"),
        });
        assert_eq!(sizes.collect::<Vec<_>>(), [("a", 2), ("b", 1), ("a", 1)]);
    }
}
