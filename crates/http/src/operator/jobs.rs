//! The paths behind the section Jobs of the status page. No response contains a payload.

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse as _, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use waxwing_base::types::Namespace;
use waxwing_broker::AuthContext;
use waxwing_front::json::{Json, json_response};

use super::super::context::HttpContext;
use super::super::error::ApiError;
use super::cluster_view;
use super::request::{Named, query, read_json, view};

/// The latest failed jobs whose errors the overview counts.
const COUNTED_MAX: &str = "10000";
/// The jobs that a search returns.
const FOUND_MAX: &str = "20";
/// The jobs that one request changes.
const CHANGED_MAX: &str = "2000";
const SEARCH_TIME_MAX: Duration = Duration::from_secs(5);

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
    /// From the SQL function `job_errors`.
    errors: Option<Box<RawValue>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ChangeRequest {
    /// Empty for all namespaces.
    namespace: String,
    action: String,
    filter: Value,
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
    let arguments = [namespace, Some("{}"), Some(COUNTED_MAX)];
    let errors = context.database()?.json("job_errors", &arguments).await?;
    Ok(json_response(serde_json::from_str(&json).and_then(|overview: JobsOverview| {
        serde_json::to_vec(&JobsOverview {
            errors: Some(RawValue::from_string(errors)?),
            ..overview
        })
    })))
}

/// Handles `GET /status/jobs/search?namespace=`. The other names of the query are a filter.
pub(super) async fn search(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    uri: Uri,
) -> Result<Response, ApiError> {
    let names = "?namespace=&queue=&kind=&group=&status=&error=&since=&until=&before_id=";
    let mut filter = Map::new();
    for (name, value) in query::<Vec<(String, String)>>(&uri, names)? {
        if filter.insert(name, Value::String(value)).is_some() {
            return Err(ApiError::bad_request("bad_query", "the query has a name twice", names));
        }
    }
    let namespace = filter.remove("namespace").unwrap_or_default();
    let view = view(&auth, named, namespace.as_str().unwrap_or_default())?;
    let filter = Value::Object(filter).to_string();
    // A result or a traceback may be as private as a payload.
    let with_results = auth.may_admin().is_ok().to_string();
    let arguments =
        [view.namespace().map_or("", Namespace::as_str), &filter, FOUND_MAX, &with_results];
    let jobs =
        context.database()?.read_within(SEARCH_TIME_MAX, "job_search_records", &arguments).await?;
    Ok(json_response(Ok(format!("{{\"jobs\":{jobs}}}").into_bytes())))
}

/// Handles `POST /status/jobs/change` with `{"namespace", "action", "filter"}`.
pub(super) async fn change(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    auth.may_admin()?;
    let example = r#"{"namespace":"default","action":"retry","filter":{"queue":"mail"}}"#;
    let ChangeRequest { namespace, action, filter } =
        read_json(&context, &headers, body, example).await?;
    let (view, filter) = (view(&auth, named, &namespace)?, filter.to_string());
    let namespace = view.namespace().map(Namespace::as_str);
    let arguments = [namespace, Some(&action), Some(&filter), Some(CHANGED_MAX)];
    let author = auth.principal();
    let changed = context.database()?.json_by(author.as_deref(), "job_change", &arguments).await?;
    Ok(json_response(Ok(changed.into_bytes())))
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
    context.database()?.json_by(auth.principal().as_deref(), "job_retry", &arguments).await?;
    Ok(Json(serde_json::json!({})).into_response())
}
