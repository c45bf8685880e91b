//! The paths of queues and jobs. Functions of the database read the bodies, and write the answers.
//!
//! Invariant: each call names the client's namespace, after a check of its right to the queue.

pub(super) mod workers;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Extension, Router};
use serde::Deserialize;
use serde_json::value::RawValue;
use waxwing_broker::{AuthContext, BrokerError};
use waxwing_database::{Database, DatabaseError, Dispatcher};
use waxwing_front::json::json_response;

use super::body::{self, Bound};
use super::context::HttpContext;
use super::error::ApiError;
use super::idempotency::Once;
use super::publish::{percent_decode, refuse_encoded, trace_in};

type Context = State<Arc<HttpContext>>;
type Auth = Extension<AuthContext>;

const JOB: &str = r#"{"kind":"welcome","payload":{"user":7}}"#;
const TICKET: &str = r#"{"ticket":"...","status":"done"}"#;

pub(super) fn routes() -> Router<Arc<HttpContext>> {
    let with_job = |function| {
        move |State(context): Context, Extension(auth): Auth, uri: Uri| async move {
            let (id, _) = permitted_job(&context, &auth, &uri).await?;
            call(&context, &auth, function, &[&id]).await.map(respond)
        }
    };
    let with_ticket = |function: fn(&AuthContext) -> &'static str| {
        move |State(context): Context, Extension(auth): Auth, request: Request| async move {
            let uri = request.uri().clone();
            let json = read(&context, request, TICKET).await?;
            let (id, _) = permitted_job(&context, &auth, &uri).await?;
            call_for_worker(&context, &auth, function(&auth), &[&id, &json]).await.map(respond)
        }
    };
    Router::new()
        .route("/v1/queues/{queue}/jobs", post(add))
        .route("/v1/queues/{queue}/take", post(take))
        .route("/v1/jobs/{id}", get(show).delete(with_job("job_cancel")))
        .route("/v1/jobs/{id}/retry", post(with_job("job_retry")))
        .route("/v1/jobs/{id}/extend", post(with_ticket(|_| "job_extend")))
        .route("/v1/jobs/{id}/finish", post(with_ticket(finish_function)))
        .route("/v1/jobs/{id}/progress", post(with_ticket(|_| "job_progress")))
        .route(workers::PATH, post(workers::work))
}

/// A queue that begins with `_` requires the right `serve` for all topics.
fn may_serve_all(auth: &AuthContext) -> Result<(), BrokerError> {
    auth.may_use_queue("_")
}

fn finish_function(auth: &AuthContext) -> &'static str {
    if may_serve_all(auth).is_ok() { "job_finish_with_send" } else { "job_finish" }
}

async fn add(
    State(context): Context,
    Extension(auth): Auth,
    request: Request,
) -> Result<Response, ApiError> {
    let queue = permitted_queue(&auth, request.uri())?;
    let (trace, once) = (trace_in(request.headers()), Once::of(request.headers())?);
    let json = read(&context, request, JOB).await?;
    if json.starts_with('[') {
        let json = once.in_list(json);
        let ids = call_in_trace(&context, &auth, trace, "job_add", &[&queue, &json]).await?;
        return Ok(respond(format!(r#"{{"ids":{ids}}}"#)));
    }
    let json = format!("[{}]", once.in_object(json));
    let ids = call_in_trace(&context, &auth, trace, "job_add", &[&queue, &json]).await?;
    Ok(respond(format!(r#"{{"id":{}}}"#, ids.trim_matches(['[', ']']))))
}

async fn show(
    State(context): Context,
    Extension(auth): Auth,
    headers: HeaderMap,
    uri: Uri,
) -> Result<Response, ApiError> {
    auth.may_use_queues()?;
    let auth = workers::auth_for_job(&context, &headers, &uri).await?.unwrap_or(auth);
    permitted_job(&context, &auth, &uri).await.map(|(_, job)| respond(job))
}

async fn take(
    State(context): Context,
    Extension(auth): Auth,
    request: Request,
) -> Result<Response, ApiError> {
    let queue = permitted_queue(&auth, request.uri())?;
    let json = read(&context, request, r#"{"count":1}"#).await?;
    call_for_worker(&context, &auth, "job_take", &[&queue, &json]).await.map(respond)
}

/// The third part of the path.
fn name_in(uri: &Uri) -> Result<String, ApiError> {
    percent_decode(uri.path().split('/').nth(3).unwrap_or_default())
}

fn permitted_queue(auth: &AuthContext, uri: &Uri) -> Result<String, ApiError> {
    let queue = name_in(uri)?;
    auth.may_use_queue(&queue)?;
    Ok(queue)
}

/// Returns the id and the JSON of the job.
async fn permitted_job(
    context: &HttpContext,
    auth: &AuthContext,
    uri: &Uri,
) -> Result<(String, String), ApiError> {
    #[derive(Deserialize)]
    struct Job {
        queue: String,
        group: Option<String>,
    }
    auth.may_use_queues()?;
    let id = name_in(uri)?;
    let job = call(context, auth, "job_show", &[&id]).await?;
    let Job { queue, group } = body::parse_json(job.as_bytes(), JOB)?;
    if queue.starts_with("_state:") {
        // The job is an event, and its group is its topic.
        auth.may_use_state(&group.unwrap_or_default())?;
    } else {
        auth.may_use_queue(&queue)?;
    }
    Ok((id, job))
}

/// Returns the body, which is one JSON value without space around it. An empty one is `{}`.
pub(super) async fn read(
    context: &HttpContext,
    request: Request<Body>,
    example: &'static str,
) -> Result<String, ApiError> {
    refuse_encoded(request.headers())?;
    body::require_json(request.headers())?;
    let limits = context.limits.get();
    let bound = Bound { bytes_max: limits.frame, limit: Some("frame"), within: limits.idle };
    let bytes = body::read(request.into_body(), bound).await?;
    let json = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&bytes).trim_ascii();
    if json.is_empty() {
        return Ok("{}".to_owned());
    }
    Ok(body::parse_json::<Box<RawValue>>(json, example)?.get().to_owned())
}

pub(super) async fn call(
    context: &HttpContext,
    auth: &AuthContext,
    function: &'static str,
    arguments: &[&str],
) -> Result<String, ApiError> {
    context.broker.recheck_auth(auth)?;
    Ok(call_in_namespace(context.database()?, auth, function, arguments).await?)
}

/// Like `call`, but a lock timeout has the status 503.
async fn call_for_worker(
    context: &HttpContext,
    auth: &AuthContext,
    function: &'static str,
    arguments: &[&str],
) -> Result<String, ApiError> {
    context.broker.recheck_auth(auth)?;
    let answer = call_in_namespace(context.database()?, auth, function, arguments).await;
    Ok(answer.map_err(DatabaseError::with_lock_as_busy)?)
}

async fn call_in_namespace(
    database: &Database,
    auth: &AuthContext,
    function: &'static str,
    arguments: &[&str],
) -> Result<String, DatabaseError> {
    let all = std::iter::once(auth.namespace().as_str()).chain(arguments.iter().copied());
    let all: Vec<_> = all.map(Some).collect();
    database.json_by(auth.principal().as_deref(), function, &all).await
}

/// Like `call`, for a function that enqueues jobs.
pub(super) async fn call_in_trace(
    context: &HttpContext,
    auth: &AuthContext,
    trace: Option<String>,
    function: &'static str,
    arguments: &[&str],
) -> Result<String, ApiError> {
    let Some(trace) = trace else { return call(context, auth, function, arguments).await };
    let all = [[trace.as_str(), function].as_slice(), arguments].concat();
    call(context, auth, "call_in_trace", &all).await
}

pub(super) fn respond(json: String) -> Response {
    json_response(Ok(json.into_bytes()))
}

impl HttpContext {
    pub(super) fn database(&self) -> Result<&Database, ApiError> {
        Ok(self.dispatcher()?.database()?)
    }

    pub(super) fn dispatcher(&self) -> Result<&Dispatcher, ApiError> {
        let Some(dispatcher) = &self.dispatcher else {
            let (message, hint) =
                ("this node has no database", "set database.url, or run: waxwing dev --database");
            return Err(ApiError::new(StatusCode::NOT_IMPLEMENTED, "no_database", message, hint));
        };
        Ok(dispatcher)
    }
}

impl From<DatabaseError> for ApiError {
    fn from(DatabaseError { code, message, hint }: DatabaseError) -> Self {
        let status = match code {
            "invalid" => StatusCode::BAD_REQUEST,
            "forbidden" => StatusCode::FORBIDDEN,
            "not_found" => StatusCode::NOT_FOUND,
            "conflict" => StatusCode::CONFLICT,
            "payload_too_large" => StatusCode::PAYLOAD_TOO_LARGE,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, code, message, hint)
    }
}
