//! The paths of topics with state. Only backends can use them.
//!
//! Invariant: each call names the client's namespace, after a check of its right to the topic.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Query, Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use serde::Deserialize;
use waxwing_base::traceparent;
use waxwing_broker::AuthContext;
use waxwing_front::request::presence_path;

use super::context::HttpContext;
use super::error::ApiError;
use super::history::history_path;
use super::idempotency::Once;
use super::jobs::{call, read, respond};
use super::publish::{percent_decode, trace_in};

const EVENT: &str = r#"{"event":"move","payload":{"x":1}}"#;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct SendQuery {
    wait: Option<bool>,
}

/// Middleware of the paths of topics. It answers those that end in `/events` or `/state`.
pub(super) async fn serve(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let Some((encoded, last)) = state_path(request.uri().path()) else {
        return Ok(next.run(request).await);
    };
    let topic = percent_decode(encoded)?;
    auth.may_use_state(&topic)?;
    match (last, request.method().clone()) {
        ("events", Method::POST) => send(&context, &auth, &topic, request).await,
        ("events", _) => Err(ApiError::method_not_allowed(Some("POST"))),
        (_, Method::GET | Method::HEAD) => {
            Ok(respond(context.dispatcher()?.read_state(auth.namespace(), &topic).await?))
        }
        (_, Method::DELETE) => call(&context, &auth, "state_delete", &[&topic]).await.map(respond),
        _ => Err(ApiError::method_not_allowed(Some("GET, HEAD, DELETE"))),
    }
}

/// Takes the place of `serve` for the requests of pages.
pub(super) async fn refuse(request: Request, next: Next) -> Result<Response, ApiError> {
    if state_path(request.uri().path()).is_none() {
        return Ok(next.run(request).await);
    }
    let message = "this path does not exist for pages";
    let hint = "send the app's key from your backend to the HTTP port (listen.http), or to the \
                public port of a node with --platform";
    Err(ApiError::new(StatusCode::NOT_FOUND, "not_found", message, hint))
}

/// The encoded topic and the last part. A path that can name a presence or a kept message does so.
pub(super) fn state_path(path: &str) -> Option<(&str, &str)> {
    let (topic, last) = path.strip_prefix("/v1/topics/")?.rsplit_once('/')?;
    let is_own = matches!(last, "events" | "state")
        && presence_path(path).is_none()
        && history_path(path).is_none();
    is_own.then_some((topic, last))
}

async fn send(
    context: &HttpContext,
    auth: &AuthContext,
    topic: &str,
    request: Request,
) -> Result<Response, ApiError> {
    let Query(SendQuery { wait }) = Query::try_from_uri(request.uri()).map_err(|_| {
        let message = "invalid query; it may only have wait";
        ApiError::bad_request("bad_query", message, "?wait=true or false")
    })?;
    let (trace, once) = (trace_in(request.headers()), Once::of(request.headers())?);
    let json = once.in_object(read(context, request, EVENT).await?);
    let json = traceparent::with_member(json, trace.as_deref());
    context.broker.recheck_auth(auth)?;
    let dispatcher = context.dispatcher()?;
    if !auth.has_state(topic) {
        let message = "no rule gives this topic a state";
        let hint = "check the topic and the namespace, or set state = true in the topic's rule";
        return Err(ApiError::new(StatusCode::CONFLICT, "no_state", message, hint));
    }
    let sent = dispatcher.send_event(auth.namespace(), topic, &json, wait.unwrap_or(true)).await?;
    let reply = sent.reply.as_deref().and_then(|reply| reply.trim_start().strip_prefix('{'));
    let (status, members) = match reply {
        Some(members) => (StatusCode::OK, members),
        None => (StatusCode::ACCEPTED, r#""status":"waiting"}"#),
    };
    let mut response = respond(format!(r#"{{"id":{},{members}"#, sent.id));
    *response.status_mut() = status;
    Ok(response)
}
