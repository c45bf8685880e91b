//! The paths for developers, and the token of `waxwing dev` that opens them.
//!
//! A request with the token may do everything on this port, in the namespace that it names. So the
//! status page reads history and presences, and publishes, through the usual paths.
//!
//! Invariants:
//!
//! - Without the token, these paths answer like paths that don't exist.
//! - The token counts only in its header, which no log has, and never from a foreign web page.

use std::sync::Arc;

use axum::http::{HeaderMap, Method, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use axum::{Extension, Router};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use waxwing_broker::AuthContext;
use waxwing_front::headers::DEV_TOKEN_HEADER;
use waxwing_front::json::Json;
use waxwing_status::{Developer, FollowedContent, StatusHandle};

use super::context::HttpContext;
use super::error::ApiError;
use super::operator::{Named, is_local_request, query};
use super::{history, pages};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct MessagesQuery {
    topic: String,
}

#[derive(Debug, Serialize)]
struct Messages {
    /// The oldest first, in the form of history.
    messages: Vec<Box<RawValue>>,
    /// As in `FollowedContent`.
    follower: String,
    more: u64,
}

/// `None` unless a local request has the token of `waxwing dev`.
pub(super) fn identify(status: &StatusHandle, headers: &HeaderMap) -> Option<Developer> {
    status
        .developer(headers.get(&DEV_TOKEN_HEADER)?.as_bytes())
        .filter(|_| is_local_request(headers))
}

pub(super) fn routes() -> Router<Arc<HttpContext>> {
    Router::new().route("/status/dev", any(directory)).route("/status/dev/messages", any(messages))
}

async fn require(
    developer: Option<Extension<Developer>>,
    method: &Method,
) -> Result<Developer, ApiError> {
    match developer {
        Some(Extension(developer)) if method == Method::GET => Ok(developer),
        _ => Err(pages::not_found().await),
    }
}

/// Handles `GET /status/dev`.
async fn directory(
    developer: Option<Extension<Developer>>,
    Named(named): Named,
    method: Method,
) -> Result<Response, ApiError> {
    let developer = require(developer, &method).await?;
    if named.is_some() {
        let message = "this path lists all namespaces";
        return Err(ApiError::bad_request("bad_namespace", message, "name no namespace"));
    }
    Ok(Json(developer.directory().await).into_response())
}

/// Handles `GET /status/dev/messages?topic=`. The first request follows the topic, and later ones
/// return the latest messages since then.
async fn messages(
    developer: Option<Extension<Developer>>,
    Extension(auth): Extension<AuthContext>,
    method: Method,
    uri: Uri,
) -> Result<Response, ApiError> {
    let developer = require(developer, &method).await?;
    let MessagesQuery { topic } = query(&uri, "?topic=")?;
    let FollowedContent { follower, batches, more } = developer.follow(auth.namespace(), &topic)?;
    let messages = batches.iter().flat_map(|batch| history::codec::encode(batch).0).collect();
    Ok(Json(Messages { messages, follower, more }).into_response())
}
