//! Long polling for Phoenix clients that can't open a WebSocket.
//!
//! The first `GET` opens a session and returns its token. Later ones wait for messages, and each
//! `POST` brings some. `session` is the task that keeps the channels between the requests.
//!
//! Invariants:
//!
//! - Each request is answered with HTTP status 200. The `status` in the body is the protocol's, and
//!   clients know only 200, 204, 403, 410 and 500. After any other one they never poll again.
//! - A session belongs to one node. Every other node answers 410, and the client joins again there.

mod session;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use waxwing_front::request::read_body;
use waxwing_pubsub::split_map::SplitMap;

use super::WebInner;
use super::admission::admit;
use super::channel::Channels;
use super::identity::parameter;
use super::limits::UNKNOWN_BYTES_MAX;
use super::listener::Peer;
use super::phoenix::{ClientMessage, Version, decode_binary, decode_text};
use super::refusal::Refusal;
use session::{Push, SessionHandle};

/// A request without messages is answered after this time. Clients give up after 20 s.
const POLL_TIME: Duration = Duration::from_secs(10);
/// How much longer a request waits while the node drains. The client's next request may find the
/// port closed, and a handler can take this long.
const DRAIN_TIME: Duration = Duration::from_secs(9);
/// What each token begins with. Applications can have a parameter `token` of their own.
const TOKEN_PREFIX: &str = "poll.";
/// The token of a client whose session this node does not know.
const GONE: &str = "poll.gone";

/// The sessions of this node by their tokens. A token is a secret.
#[derive(Default)]
pub(super) struct PollTable(Mutex<SplitMap<Arc<str>, SessionHandle>>);

impl fmt::Debug for PollTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PollTable").field(&self.0.lock().len()).finish()
    }
}

impl PollTable {
    fn get(&self, token: &str) -> Option<SessionHandle> {
        self.0.lock().get(token).cloned()
    }

    /// Returns `false` if the node has `most` sessions.
    fn insert(&self, token: Arc<str>, session: SessionHandle, most: usize) -> bool {
        let mut table = self.0.lock();
        let has_room = table.len() < most;
        if has_room {
            table.insert(token, session);
        }
        has_room
    }

    fn remove(&self, token: &str) {
        self.0.lock().remove(token);
    }
}

pub(super) async fn respond(
    shared: &Arc<WebInner>,
    peer: &Peer,
    request: Request,
) -> Result<Response, Refusal> {
    let (parts, body) = request.into_parts();
    let token = token_of(&parts.headers, parts.uri.query().unwrap_or_default());
    let session = token.as_deref().and_then(|token| shared.polls.get(token));
    if let Some(session) = &session
        && shared.named_namespace(&parts)?.is_some_and(|named| session.named != Some(named))
    {
        let message =
            "the first request of this session did not name this namespace; connect again";
        return Err(Refusal::new(StatusCode::FORBIDDEN, "other_namespace", message));
    }
    match (&parts.method, token.as_deref(), session) {
        (&Method::GET, Some(token), Some(session)) => {
            Ok(poll(token, &session, || shared.deps.broker.is_draining()).await)
        }
        (&Method::GET, Some(token), None) => Ok(gone(token)),
        (&Method::GET, None, _) => match connect(shared, peer, &parts) {
            Ok(token) => Ok(answer(410, &token, b"")),
            Err(refusal) => {
                Refusal::delay().await;
                Err(refusal)
            }
        },
        (&Method::POST, _, Some(session)) => Ok(push(shared, &session, body).await),
        (&Method::POST, _, None) => Ok(answer(410, GONE, b"")),
        _ => {
            let message = "this path requires GET or POST";
            Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", message))
        }
    }
}

/// The refusal of any request to this path.
pub(super) fn refuse(refusal: &Refusal) -> Response {
    // After both, clients connect again.
    let status = match refusal.status {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => 403,
        _ => 500,
    };
    let Refusal { code, message, .. } = refusal;
    let body = serde_json::json!({
        "status": status,
        "token": null,
        "messages": [],
        "reason": code,
        "message": message,
    });
    Json(body).into_response()
}

/// Whether the request is of a session of this node.
pub(super) fn has_session(shared: &WebInner, request: &Request) -> bool {
    let token = token_of(request.headers(), request.uri().query().unwrap_or_default());
    token.is_some_and(|token| shared.polls.get(&token).is_some())
}

/// The token of a session. The client adds it behind the parameters of the application.
fn token_of(headers: &HeaderMap, query: &str) -> Option<String> {
    let is_ours = |token: &String| token.starts_with(TOKEN_PREFIX);
    let of_header = headers.get("x-phoenix-longpoll-token").and_then(|token| token.to_str().ok());
    of_header.map(str::to_owned).filter(is_ours).or_else(|| {
        let parameters = form_urlencoded::parse(query.as_bytes());
        let tokens = parameters.filter(|(name, _)| name == "token");
        tokens.map(|(_, token)| token.into_owned()).filter(is_ours).last()
    })
}

/// Opens a session and returns its token.
fn connect(shared: &Arc<WebInner>, peer: &Peer, parts: &Parts) -> Result<Arc<str>, Refusal> {
    let vsn = parameter(parts.uri.query().unwrap_or_default(), "vsn");
    if Version::parse(vsn.as_deref()) != Some(Version::V2) {
        let message = "long polling requires vsn=2.0.0";
        return Err(Refusal::new(StatusCode::FORBIDDEN, "unknown_version", message));
    }
    let (start, permit) = admit(shared, peer, parts, Channels::long_poll())?;
    let mut random = [0; 16];
    getrandom::fill(&mut random).expect("the operating system provides random numbers");
    let token: Arc<str> = format!("{TOKEN_PREFIX}{}", URL_SAFE_NO_PAD.encode(random)).into();
    if session::open(shared, peer.address, token.clone(), start, permit) {
        return Ok(token);
    }
    let message = "this node has its maximum of sessions";
    Err(Refusal::limit("sessions", "too_many_sessions", message))
}

/// Clients since phoenix.js 1.8 close after 410 and join again. Older ones continue with the token
/// of this answer, as if they were still joined. They close after 500.
fn gone(token: &str) -> Response {
    answer(if token == GONE { 500 } else { 410 }, GONE, b"")
}

/// Waits for messages.
async fn poll(token: &str, session: &SessionHandle, is_draining: impl Fn() -> bool) -> Response {
    let (waiting, mut messages) = oneshot::channel();
    if session.polls.send(waiting).await.is_err() {
        return gone(token);
    }
    let mut received = tokio::time::timeout(POLL_TIME, &mut messages).await;
    if received.is_err() && is_draining() {
        received = tokio::time::timeout(DRAIN_TIME, &mut messages).await;
    }
    let received = match received {
        Ok(Ok(received)) => received,
        Ok(Err(_)) => return gone(token),
        Err(_) => {
            // The messages can arrive in this moment.
            messages.close();
            messages.try_recv().unwrap_or_default()
        }
    };
    answer(if received.is_empty() { 204 } else { 200 }, token, &received)
}

/// Hands the client's messages to the session, and waits until they are carried out.
async fn push(shared: &WebInner, session: &SessionHandle, body: Body) -> Response {
    let limits = shared.deps.limits.get();
    let is_known = session.is_known.load(Ordering::Relaxed);
    let bytes_max = if is_known { limits.frame } else { UNKNOWN_BYTES_MAX };
    // Without a body, the request is invalid.
    let body = read_body(body, bytes_max, limits.idle).await.unwrap_or_default();
    let (done, carried_out) = oneshot::channel();
    let push = Push { messages: decode(&body), len: body.len(), done };
    let is_open = session.pushes.send(push).await.is_ok() && carried_out.await.is_ok();
    let status = if is_open { 200 } else { 410 };
    Json(serde_json::json!({ "status": status })).into_response()
}

/// The messages of a request: a line that begins with `[` is text, and any other one is binary in
/// base64. `None` if the request has no message, or an invalid one.
fn decode(body: &Bytes) -> Option<Vec<ClientMessage>> {
    let lines = body.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let messages = lines.filter(|line| !line.is_empty()).map(|line| {
        if line.starts_with(b"[") {
            decode_text(&body.slice_ref(line)).ok()
        } else {
            decode_binary(&STANDARD.decode(line).ok()?.into()).ok()
        }
    });
    messages.collect::<Option<Vec<_>>>().filter(|messages| !messages.is_empty())
}

/// `messages` are the elements of an array, each with a comma behind it.
fn answer(status: u16, token: &str, messages: &[u8]) -> Response {
    let messages = messages.strip_suffix(b",").unwrap_or(messages);
    let head = format!("{{\"status\":{status},\"token\":\"{token}\",\"messages\":[");
    let body = [head.as_bytes(), messages, b"]}"].concat();
    ([(header::CONTENT_TYPE, "application/json")], body).into_response()
}

#[cfg(test)]
mod tests;
