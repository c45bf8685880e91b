//! The paths behind the section Jobs of the status page. No response contains a payload.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use waxwing_base::types::Namespace;
use waxwing_broker::AuthContext;
use waxwing_front::json::{Json, json_response};

use super::super::context::HttpContext;
use super::super::error::ApiError;
use super::cluster_view;
use super::request::{Named, read_json, view};

/// The members of the SQL function `overview` that every observer may see.
#[derive(Debug, Serialize, Deserialize)]
struct JobsOverview {
    dispatcher: Option<String>,
    outbox: u64,
    outbox_oldest_seconds: Option<f64>,
    scheduled: u64,
    ready: u64,
    running: u64,
    failed: u64,
    oldest_seconds: Option<f64>,
    queues: Box<RawValue>,
    failed_jobs: Box<RawValue>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct RetryRequest {
    namespace: String,
    id: u64,
}

/// Handles `GET /status/jobs?namespace=`.
pub(super) async fn overview(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    uri: Uri,
) -> Result<Response, ApiError> {
    let view = cluster_view(&auth, named, &uri)?;
    let namespace = view.namespace().map(Namespace::as_str);
    let json = context.database()?.json("overview", &[namespace]).await?;
    let overview = serde_json::from_str::<JobsOverview>(&json);
    Ok(json_response(overview.and_then(|overview| serde_json::to_vec(&overview))))
}

/// Handles `POST /status/retry` with `{"namespace", "id"}`.
pub(super) async fn retry(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    auth.may_admin()?;
    let example = r#"{"namespace":"default","id":812}"#;
    let RetryRequest { namespace, id } = read_json(&context, &headers, body, example).await?;
    let (view, id) = (view(&auth, named, &namespace)?, id.to_string());
    let arguments = [view.namespace().map(Namespace::as_str), Some(id.as_str())];
    context.database()?.json("job_retry", &arguments).await?;
    Ok(Json(serde_json::json!({})).into_response())
}
