//! The paths for operators: the state of all nodes, and why a client gets no messages. The status
//! page and programs use them.
//!
//! | Path | Right |
//! | --- | --- |
//! | `GET /status/cluster`, `GET /status/why`, `GET /status/jobs`, `POST /status/follow` | observe |
//! | `GET /status/jobs/search`, `GET /status/usage` | observe |
//! | `POST /status/test` | to publish to the topic |
//! | `POST /status/disconnect`, `POST /status/retry`, `POST /status/jobs/change` | to administer |

mod jobs;
mod own_page;
mod request;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse as _, Response};
use axum::{Extension, Router};
use futures_util::StreamExt as _;
use waxwing_broker::{AuthContext, BrokerError, DisconnectReason, View};
use waxwing_front::json::{Json, json_response};
use waxwing_front::request::accepts_events;
use waxwing_rights::AuthError;
use waxwing_runtime::log;
use waxwing_status::{Developer, Question, TopicName};

use super::context::HttpContext;
use super::error::ApiError;
use super::events;
use super::publish::wait_for_result;

pub(super) use own_page::{is_local_request, is_of_this_machine, is_own_page};
use request::{
    ClusterQuery, DisconnectRequest, FollowRequest, TestRequest, WhyQuery, read_json, view,
};
pub(super) use request::{Named, query};

/// The paths that read.
pub(super) fn reading_routes() -> Router<Arc<HttpContext>> {
    use axum::routing::get;
    Router::new()
        .route("/status/cluster", get(cluster))
        .route("/status/usage", get(usage))
        .route("/status/why", get(why))
        .route("/status/jobs", get(jobs::overview))
        .route("/status/jobs/search", get(jobs::search))
}

/// The paths that read, for connections over the limit. Only few such connections can exist, so
/// they have no streams.
pub(super) fn reserved_routes() -> Router<Arc<HttpContext>> {
    use axum::routing::get;
    Router::new()
        .route("/status/cluster", get(current_cluster))
        .route("/status/usage", get(usage))
        .route("/status/why", get(why))
        .route("/status/jobs", get(jobs::overview))
}

/// The paths that change something.
pub(super) fn changing_routes() -> Router<Arc<HttpContext>> {
    use axum::routing::post;
    Router::new()
        .route("/status/test", post(send_test))
        .route("/status/follow", post(follow))
        .route("/status/disconnect", post(disconnect))
        .route("/status/retry", post(jobs::retry))
        .route("/status/jobs/change", post(jobs::change))
}

/// Handles `GET /status/cluster?namespace=`. Returns an event stream if the client accepts one,
/// with an event `overview` every second, else the current document. If the port has its maximum of
/// event streams, all clients get the current document. A stream ends when the client's key does.
async fn cluster(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    developer: Option<Extension<Developer>>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let view = cluster_view(&auth, named, &uri)?;
    if accepts_events(&headers)
        && let Ok(permit) = context.stream_permit()
    {
        let documents = context.status.watch_overview(view);
        let events = documents.map(move |json| -> Result<_, DisconnectReason> {
            // The closure owns the permit, so that it ends with the stream.
            let _ = &permit;
            if developer.is_none() {
                context.broker.recheck_auth(&auth).map_err(|error| match error {
                    BrokerError::Auth(AuthError::Expired) => DisconnectReason::Expired,
                    _ => DisconnectReason::Revoked,
                })?;
            }
            Ok(events::event_of("overview", &json))
        });
        return Ok(events::response(Box::pin(events)));
    }
    Ok(json_response(serde_json::to_vec(&context.status.overview(&view).await)))
}

/// Like `cluster`, but never returns a stream.
async fn current_cluster(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    uri: Uri,
) -> Result<Response, ApiError> {
    let view = cluster_view(&auth, named, &uri)?;
    Ok(json_response(serde_json::to_vec(&context.status.overview(&view).await)))
}

/// Handles `GET /status/usage?namespace=`.
pub(super) async fn usage(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    uri: Uri,
) -> Result<Response, ApiError> {
    let ClusterQuery { namespace } = query(&uri, "?namespace=")?;
    let view = auth.view_of_totals()?.within(named.or_field(&namespace)?)?;
    Ok(json_response(serde_json::to_vec(&context.status.usage(&view).await)))
}

fn cluster_view(auth: &AuthContext, named: Named, uri: &Uri) -> Result<View, ApiError> {
    let ClusterQuery { namespace } = query(uri, "?namespace=")?;
    view(auth, named, &namespace)
}

/// Handles `GET /status/why?about=&topic=&namespace=`.
async fn why(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    uri: Uri,
) -> Result<Response, ApiError> {
    let WhyQuery { about, topic, namespace } = query(&uri, "?about=&topic=&namespace=")?;
    let view = view(&auth, named, &namespace)?;
    let answer = context.status.why(&Question { about, topic }, &view).await?;
    Ok(json_response(serde_json::to_vec(&answer)))
}

/// Handles `POST /status/test` with `{"topic"}`. Returns who has received the message. The topic is
/// in the client's namespace.
async fn send_test(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    let example = r#"{"topic":"room:1"}"#;
    let TestRequest { topic } = read_json(&context, &headers, body, example).await?;
    let result = wait_for_result(context.status.send_test(&auth, &topic)).await?;
    Ok(json_response(serde_json::to_vec(&result)))
}

/// Handles `POST /status/follow` with `{"namespace", "topic"}`. `GET /status/why` then lists the
/// messages of the next 5 minutes.
async fn follow(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    auth.may_observe()?;
    let example = r#"{"namespace":"default","topic":"room:1"}"#;
    let FollowRequest { namespace, topic } = read_json(&context, &headers, body, example).await?;
    let view = view(&auth, named, &namespace)?;
    context.status.follow(&TopicName { namespace, topic }, &view)?;
    Ok(Json(serde_json::json!({})).into_response())
}

/// Handles `POST /status/disconnect` with `{"session"}`.
async fn disconnect(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    named: Named,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, ApiError> {
    auth.may_admin()?;
    let example = r#"{"session":"SESSION"}"#;
    let DisconnectRequest { session } = read_json(&context, &headers, body, example).await?;
    if let Named(Some(namespace)) = named {
        let question = Question { about: session.clone(), topic: String::new() };
        let answer = context.status.why(&question, &View::Namespace(namespace)).await?;
        if !answer.clients.iter().any(|client| client.who.session == session) {
            return Err(BrokerError::UnknownSession(session).into());
        }
    }
    context.status.disconnect(&session).await?;
    log::audit(auth.principal().as_deref(), &format!("ended the session {session}"));
    Ok(Json(serde_json::json!({})).into_response())
}
