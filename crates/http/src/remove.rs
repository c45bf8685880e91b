//! `POST /v1/remove`: a backend removes a user from one topic or from all.

use std::sync::Arc;

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use waxwing_broker::{AuthContext, RemoveError, RemoveFailure, RemoveRequest};
use waxwing_config::value::parse_duration;
use waxwing_front::json::Json;

use super::body::{self, Bound};
use super::context::HttpContext;
use super::error::ApiError;

const BODY_BYTES_MAX: usize = 64 << 10;
const EXAMPLE: &str = r#"{"user":"ann","topic":"board:1","refuse_for":"24h"}"#;

/// A misspelled `topic` must not remove the user from all topics.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Removal {
    user: String,
    topic: Option<String>,
    refuse_for: Option<String>,
}

pub(super) async fn remove(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    if uri.query().is_some_and(|query| !query.is_empty()) {
        let message = "this path has no query; name the user and the topic in the body";
        return Err(ApiError::bad_request("bad_query", message, EXAMPLE));
    }
    body::require_json(&headers)?;
    let bound = Bound { bytes_max: BODY_BYTES_MAX, limit: None, within: context.limits.get().idle };
    let json = body::read(body, bound).await?;
    let Removal { user, topic, refuse_for } = body::parse_json(&json, EXAMPLE)?;
    let refuse_for = refuse_for.as_deref().map(parse_duration).transpose();
    let refuse_for = refuse_for
        .map_err(|why| ApiError::bad_request("bad_json", format!("refuse_for {why}"), EXAMPLE))?;
    let (namespace, topic) = (auth.namespace(), topic.as_deref());
    let by = auth.principal().unwrap_or_else(|| "anonymous".to_owned());
    let request = RemoveRequest { namespace, user: &user, topic, refuse_for, by: &by };
    let unconfirmed = context.broker.remove_user(&auth, request).await?;
    Ok(Json(serde_json::json!({ "unconfirmed": unconfirmed })).into_response())
}

impl From<RemoveError> for ApiError {
    fn from(error: RemoveError) -> Self {
        match error {
            RemoveError::Broker(error) => error.into(),
            RemoveError::Failed { kind, code, message, hint } => {
                let status = match kind {
                    RemoveFailure::Invalid => StatusCode::BAD_REQUEST,
                    RemoveFailure::Forbidden => StatusCode::FORBIDDEN,
                    RemoveFailure::Precondition => StatusCode::CONFLICT,
                    RemoveFailure::Limit => StatusCode::TOO_MANY_REQUESTS,
                    RemoveFailure::Unavailable | RemoveFailure::Unknown => {
                        StatusCode::SERVICE_UNAVAILABLE
                    }
                };
                Self::new(status, code, message, hint)
            }
        }
    }
}
