//! Broadcasts of Supabase clients over HTTP, without a channel: one message whose payload is the
//! body, or several in an array. Their topics have no prefix.
//!
//! Invariant: as in a channel, a user can only send events that a rule lists. A backend, which may
//! publish to the topic, can send all.

use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use waxwing_broker::{AuthContext, ClientEvent};
use waxwing_config::Limits;
use waxwing_front::headers::same_namespace;
use waxwing_front::json::Json;
use waxwing_front::request::{BodyError, percent_decode, read_body};
use waxwing_pubsub::web::{header_for_bytes, is_of_channels, is_reserved};
use waxwing_router::pace;

use super::WebInner;
use super::refusal::Refusal;
use super::topics::is_backend_of;

/// Where the path sends a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target<'a> {
    /// The messages in the body name their topics.
    Many,
    /// Still percent-encoded.
    One { topic: &'a str, event: &'a str },
}

/// The body of a request with several messages. Members such as `private` change nothing here: the
/// rights decide for every topic.
#[derive(Deserialize)]
struct Batch {
    messages: Vec<Message>,
    namespace: Option<String>,
}

#[derive(Deserialize)]
struct Message {
    topic: String,
    event: String,
    payload: Box<RawValue>,
    namespace: Option<String>,
}

/// Handles `POST api/broadcast` and `POST api/broadcast/T/events/E`.
pub(super) async fn respond(
    shared: &WebInner,
    request: Request,
    target: Target<'_>,
) -> Result<Response, Refusal> {
    match send(shared, request, target).await {
        Ok(()) => Ok(StatusCode::ACCEPTED.into_response()),
        Err(refusal) => {
            if refusal.status == StatusCode::UNAUTHORIZED {
                Refusal::delay().await;
            }
            Err(refusal)
        }
    }
}

/// The refusal of any request to these paths. supabase-js passes `error` to the application, so it
/// is a text here.
pub(super) fn refuse(refusal: &Refusal) -> Response {
    let body = serde_json::json!({ "error": refusal.message, "reason": refusal.code });
    let mut response = (refusal.status, Json(body)).into_response();
    if matches!(refusal.status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    }
    response
}

async fn send(shared: &WebInner, request: Request, target: Target<'_>) -> Result<(), Refusal> {
    let (parts, body) = request.into_parts();
    if parts.method != Method::POST {
        let message = "this path requires POST";
        return Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", message));
    }
    let auth = shared.authenticate_request(&parts)?;
    let is_json = is_json(&parts.headers, target)?;
    if wants_storage(parts.uri.query().unwrap_or_default()) {
        return Err(invalid("not_stored", "this server does not store broadcasts"));
    }
    let limits = auth.limits(&shared.deps.limits);
    let (limit, bytes_max) = match target {
        Target::Many => ("frame", limits.frame),
        Target::One { .. } => ("payload", limits.payload),
    };
    let body = read_body(body, bytes_max, limits.idle).await;
    let body = body.map_err(|error| refused_body(error, limit))?;
    match target {
        Target::Many => send_many(shared, &auth, &body, &limits).await,
        Target::One { topic, event } => {
            if is_json && serde_json::from_slice::<&RawValue>(&body).is_err() {
                return Err(invalid("bad_json", "the payload is not JSON"));
            }
            let name = |encoded| {
                percent_decode(encoded)
                    .map_err(|_| invalid("bad_name", "a name in the path is not encoded correctly"))
            };
            let (topic, event) = (name(topic)?, name(event)?);
            let header = if is_json { None } else { header_for_bytes(&body) };
            let event = ClientEvent { topic: &topic, event: &event, payload: &body, header };
            send_one(shared, &auth, event).await
        }
    }
}

/// Sends the messages in their order, up to the first one that is refused.
async fn send_many(
    shared: &WebInner,
    auth: &AuthContext,
    body: &Bytes,
    limits: &Limits,
) -> Result<(), Refusal> {
    let Batch { messages, namespace } = serde_json::from_slice(body).map_err(|error| {
        let message: String = error.to_string().chars().take(200).collect();
        Refusal { message: message.into(), ..invalid("bad_json", "") }
    })?;
    if messages.len() > limits.web_events {
        let message = "the request has more messages than limits.web_events allows";
        return Err(Refusal::limit("web_events", "too_many_events", message));
    }
    for named in messages.iter().filter_map(|it| it.namespace.as_ref()).chain(&namespace) {
        same_namespace(Some(auth.namespace().clone()), named)?;
    }
    let count = messages.len();
    for (at, Message { topic, event, payload, .. }) in messages.iter().enumerate() {
        let event = ClientEvent { topic, event, payload: payload.get().as_bytes(), header: None };
        send_one(shared, auth, event).await.map_err(|refusal| {
            let message = format!("message {} of {count}: {}", at + 1, refusal.message);
            Refusal { message: message.into(), ..refusal }
        })?;
    }
    Ok(())
}

async fn send_one(
    shared: &WebInner,
    auth: &AuthContext,
    event: ClientEvent<'_>,
) -> Result<(), Refusal> {
    let is_refused = is_reserved(event.event)
        && (is_of_channels(event.event) || !is_backend_of(shared, auth, event.topic));
    if event.event.is_empty() || is_refused {
        return Err(invalid("bad_event", "the event has no name, or a reserved one"));
    }
    let published = shared.deps.broker.send_event_once(auth, event).await.map_err(|error| {
        let refusal = Refusal::from(error);
        // Supabase has this status for every request that can't succeed.
        let is_invalid = refusal.status == StatusCode::BAD_REQUEST;
        let status = if is_invalid { StatusCode::UNPROCESSABLE_ENTITY } else { refusal.status };
        Refusal { status, ..refusal }
    })?;
    if let Some(slow) = published.slow {
        pace(slow).await;
    }
    Ok(())
}

const fn invalid(code: &'static str, message: &'static str) -> Refusal {
    Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, code, message)
}

fn refused_body(error: BodyError, limit: &'static str) -> Refusal {
    match error {
        BodyError::TooLarge => {
            let message = "the body is larger than a limit of this server";
            Refusal {
                status: StatusCode::PAYLOAD_TOO_LARGE,
                ..Refusal::limit(limit, "payload_too_large", message)
            }
        }
        BodyError::Late => {
            let message = "the body did not arrive in time";
            Refusal::new(StatusCode::REQUEST_TIMEOUT, "request_timeout", message)
        }
        BodyError::Broken => invalid("bad_body", "the body is incomplete or malformed"),
    }
}

/// Whether the body is JSON. A single payload can also be bytes.
fn is_json(headers: &HeaderMap, target: Target<'_>) -> Result<bool, Refusal> {
    let value = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let kind = value.unwrap_or_default().split(';').next().unwrap_or_default().trim();
    if kind.eq_ignore_ascii_case("application/json") {
        return Ok(true);
    }
    if target != Target::Many && kind.eq_ignore_ascii_case("application/octet-stream") {
        return Ok(false);
    }
    let message = "the content type must be application/json; one payload can also be \
                   application/octet-stream";
    Err(Refusal::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_media_type", message))
}

/// Whether the client wants to read the message again later: `persist=true` or `persist[ttl]=60`.
fn wants_storage(query: &str) -> bool {
    form_urlencoded::parse(query.as_bytes())
        .any(|(name, value)| name.split('[').next() == Some("persist") && value != "false")
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderMap, HeaderValue, StatusCode, header};

    use super::{Batch, Target, is_json, wants_storage};

    #[test]
    fn only_single_payload_can_be_bytes() {
        let one = Target::One { topic: "t", event: "e" };
        for (kind, of_many, of_one) in [
            ("application/json", Some(true), Some(true)),
            ("Application/JSON; charset=utf-8", Some(true), Some(true)),
            ("application/octet-stream", None, Some(false)),
            ("text/plain", None, None),
            ("", None, None),
        ] {
            let headers =
                HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static(kind))]);
            for (target, expected) in [(Target::Many, of_many), (one, of_one)] {
                let found = is_json(&headers, target).map_err(|refusal| refusal.status);
                let expected = expected.ok_or(StatusCode::UNSUPPORTED_MEDIA_TYPE);
                assert_eq!(found, expected, "{kind} {target:?}");
            }
        }
    }

    #[test]
    fn payload_keeps_its_bytes() {
        let body =
            br#"{"messages":[{"topic":"a","event":"b","payload":{"n": 1.0},"private":true}]}"#;
        let Batch { messages, .. } = serde_json::from_slice(body).unwrap();
        assert_eq!(messages[0].payload.get(), r#"{"n": 1.0}"#);
    }

    #[test]
    fn stored_broadcasts_are_recognized() {
        for (query, expected) in [
            ("persist=true", true),
            ("private=true&persist%5Bttl%5D=60", true),
            ("persist=false", false),
            ("apikey=k&persistent=1", false),
        ] {
            assert_eq!(wants_storage(query), expected, "{query}");
        }
    }
}
