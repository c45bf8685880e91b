//! The paths of batches.
//!
//! Invariant: a client needs the right to each queue that the batch has or gets.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{StatusCode, Uri};
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Extension, Router};
use serde::Deserialize;
use waxwing_broker::AuthContext;

use super::ITEMS_MAX;
use super::body::parse_json;
use super::context::HttpContext;
use super::error::ApiError;
use super::idempotency::Once;
use super::jobs::{call, call_in_trace, read, respond};
use super::publish::trace_in;

type Context = State<Arc<HttpContext>>;
type Auth = Extension<AuthContext>;

const EXAMPLE: &str = r#"{"jobs":[{"queue":"mail","kind":"welcome"}]}"#;

pub(super) fn routes() -> Router<Arc<HttpContext>> {
    Router::new()
        .route("/v1/batches", post(create))
        .route("/v1/batches/{id}", get(show))
        .route("/v1/batches/{id}/jobs", post(add))
}

async fn create(context: Context, auth: Auth, request: Request) -> Result<Response, ApiError> {
    let (trace, once) = (trace_in(request.headers()), Once::of(request.headers())?);
    let json = once.in_object(permitted_body(&context, &auth, request).await?);
    call_in_trace(&context, &auth, trace, "batch_create", &[&json]).await.map(respond)
}

async fn add(context: Context, auth: Auth, request: Request) -> Result<Response, ApiError> {
    let (uri, trace) = (request.uri().clone(), trace_in(request.headers()));
    let once = Once::of(request.headers())?;
    let json = once.in_addition(permitted_body(&context, &auth, request).await?, id_in(&uri));
    permitted_batch(&context, &auth, &uri).await?;
    call_in_trace(&context, &auth, trace, "batch_add", &[id_in(&uri), &json]).await.map(respond)
}

async fn show(context: Context, auth: Auth, uri: Uri) -> Result<Response, ApiError> {
    permitted_batch(&context, &auth, &uri).await.map(respond)
}

fn id_in(uri: &Uri) -> &str {
    uri.path().split('/').nth(3).unwrap_or_default()
}

/// An empty list requires the right to all queues.
fn check_queues(auth: &AuthContext, queues: &[String]) -> Result<(), ApiError> {
    if queues.is_empty() {
        auth.may_use_queue("_")?;
    }
    Ok(queues.iter().try_for_each(|queue| auth.may_use_queue(queue))?)
}

async fn permitted_batch(
    context: &HttpContext,
    auth: &AuthContext,
    uri: &Uri,
) -> Result<String, ApiError> {
    #[derive(Deserialize)]
    struct Batch {
        queues: Vec<String>,
    }
    auth.may_use_queues()?;
    let json = call(context, auth, "batch_show", &[id_in(uri)]).await?;
    check_queues(auth, &parse_json::<Batch>(json.as_bytes(), EXAMPLE)?.queues)?;
    Ok(json)
}

async fn permitted_body(
    context: &HttpContext,
    auth: &AuthContext,
    request: Request,
) -> Result<String, ApiError> {
    #[derive(Deserialize)]
    struct Job {
        queue: String,
    }
    #[derive(Deserialize)]
    struct Batch {
        jobs: Vec<Job>,
        then: Option<Job>,
    }
    auth.may_use_queues()?;
    let json = read(context, request, EXAMPLE).await?;
    let Batch { jobs, then } = parse_json(json.as_bytes(), EXAMPLE)?;
    if jobs.len() > ITEMS_MAX {
        return Err(ApiError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "payload_too_large",
            "the list has more than 1,000 jobs",
            "call waxwing.enqueue_batch in SQL, or let a job of the batch add the others",
        ));
    }
    let mut queues: Vec<_> = jobs.into_iter().chain(then).map(|job| job.queue).collect();
    queues.dedup();
    check_queues(auth, &queues)?;
    Ok(json)
}
