//! The index, status, metrics and health pages, and the responses to unknown paths and methods.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use waxwing_broker::{AuthContext, bearer};
use waxwing_front::request::accepts_html;
use waxwing_runtime::log;

use super::context::HttpContext;
use super::error::ApiError;
use super::history::history_path;
use super::operator::Named;
use super::page;
use super::state::state_path;

pub(super) const OPENAPI_PATH: &str = "/v1/openapi.yaml";

const INDEX: &str = "\
This is a Waxwing node. It serves pub/sub and presence.

GET    /                                        the status page, in a browser
GET    /status                                  status of this node and its cluster, as JSON
GET    /status/cluster                          state of all nodes; ?namespace=
GET    /status/usage                            messages, bytes and connection time of each namespace; ?namespace=
GET    /status/why                              why a client gets no messages; ?about=&topic=&namespace=
POST   /status/test                             publish a test message; {\"topic\"}
POST   /status/follow                           record a topic's messages for 5 minutes; {\"namespace\",\"topic\"}
POST   /status/disconnect                       end a session; {\"session\"}
GET    /status/jobs                             queues and failed jobs; ?namespace=
GET    /status/jobs/search                      find jobs; ?namespace=&queue=&kind=&group=&status=&error=&since=&until=
POST   /status/jobs/change                      retry, cancel or delete jobs; {\"namespace\",\"action\",\"filter\"}
POST   /status/retry                            run a failed job again; {\"namespace\",\"id\"}
GET    /metrics                                 metrics in the Prometheus text format
GET    /healthz                                 200 if the process runs
GET    /readyz                                  200 if this node accepts clients, else 503
POST   /v1/topics/{topic}/publish               publish the body; ?confirm=none|node|cluster
POST   /v1/publish                              publish [{\"topic\",\"payload\"}, ...]; ?confirm= as above
GET    /v1/topics/{topic}/presence              list presences; ?key=&limit=&page=
GET    /v1/topics/{topic}/presence/count        count presences
PUT    /v1/topics/{topic}/presence/{key}/{id}   add a presence; the body is its metadata; ?ttl=30s
DELETE /v1/topics/{topic}/presence/{key}/{id}   remove a presence
GET    /v1/topics/{topic}/history               list kept messages; ?since=&limit=
DELETE /v1/topics/{topic}/history[/{id}]        delete all kept messages, or one
DELETE /v1/history?user={user}                  delete the kept messages of a user
POST   /v1/topics/{topic}/events                send {\"event\",\"payload\"} to a topic with state; ?wait=false
GET    /v1/topics/{topic}/state                 read the state of a topic
DELETE /v1/topics/{topic}/state                 delete the state, timers and waiting events
POST   /v1/remove                               remove a user from one topic or all; {\"user\",\"topic\"}
GET    /v1/openapi.yaml                         all paths below /v1/, also those of jobs, in OpenAPI 3.1

- The header Waxwing-Event names the event of a published body. Messages in an array can have
  \"payload_base64\" instead of \"payload\", and \"event\" and \"headers\".
- With \"Accept: text/event-stream\", list and count send the current state, then each change.
  /status/cluster sends the state every second.
- Repeat the PUT before the TTL ends to keep a presence.
- ?since= is the \"position\" of an earlier list, a time, an age like 5m, or a number of messages.
- Keys with the observe right learn from /readyz why a node does not accept clients.

curl -d hello localhost:7402/v1/topics/room:1/publish
curl -N -H 'Accept: text/event-stream' localhost:7402/v1/topics/room:1/presence
";

/// Browsers get the status page, and programs a list of all paths.
pub(super) async fn index(headers: HeaderMap) -> Response {
    let mut response =
        if accepts_html(&headers) { page::response() } else { INDEX.into_response() };
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("accept"));
    response
}

pub(super) async fn openapi() -> Response {
    ([(header::CONTENT_TYPE, "application/yaml")], include_str!("../openapi.yaml")).into_response()
}

pub(super) async fn status(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    Named(named): Named,
) -> Result<Response, ApiError> {
    let report = context.status.report_for(&auth.view()?.within(named)?);
    match serde_json::to_vec_pretty(&report) {
        Ok(mut json) => {
            json.push(b'\n');
            Ok(([(header::CONTENT_TYPE, "application/json")], json).into_response())
        }
        Err(error) => {
            log::error!(%error, "can't encode the status as JSON");
            let message = "the node can't encode its status";
            let hint = "check the node's log";
            Err(ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", message, hint))
        }
    }
}

pub(super) async fn metrics(
    State(context): State<Arc<HttpContext>>,
    Extension(auth): Extension<AuthContext>,
    Named(named): Named,
) -> Result<Response, ApiError> {
    let view = auth.view_of_totals()?.within(named)?;
    let kind = "text/plain; version=0.0.4; charset=utf-8";
    let metrics = context.status.render_metrics(&context.exporter, &view);
    Ok(([(header::CONTENT_TYPE, kind)], metrics).into_response())
}

pub(super) async fn healthz() -> &'static str {
    "ok\n"
}

/// Reports whether this node accepts clients. Only clients with the `observe` right get the reason.
pub(super) async fn readyz(
    State(context): State<Arc<HttpContext>>,
    headers: HeaderMap,
) -> Result<&'static str, ApiError> {
    context.status.ready().map(|()| "ready\n").map_err(|reason| {
        let credential =
            headers.get(header::AUTHORIZATION).and_then(|value| bearer(value.as_bytes()));
        let (reason, hint) = if context.broker.authenticator().may_observe("http", credential) {
            (reason, "see: waxwing status")
        } else {
            let reason = "this node does not accept clients".to_owned();
            (reason, "for the reason, use an access key with the observe right: waxwing status")
        };
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "not_ready", reason, hint)
    })
}

pub(super) async fn not_found() -> ApiError {
    let message = "this path does not exist";
    ApiError::new(StatusCode::NOT_FOUND, "not_found", message, "GET / lists all paths")
}

pub(super) async fn method_not_allowed(uri: Uri) -> ApiError {
    let Some(path) = uri.path().strip_prefix("/v1/topics/") else {
        return ApiError::method_not_allowed(None);
    };
    let allow = match (history_path(uri.path()), state_path(uri.path())) {
        _ if path.ends_with("/publish") => "POST",
        _ if path.ends_with("/presence") || path.ends_with("/presence/count") => "GET, HEAD",
        _ if path.rsplitn(3, '/').nth(2).is_some_and(|it| it.ends_with("/presence")) => {
            "PUT, DELETE"
        }
        (Some((_, Some(_))), _) => "DELETE",
        (_, Some((_, "events"))) => "POST",
        (Some(_), _) | (_, Some(_)) => "GET, HEAD, DELETE",
        (None, None) => return not_found().await,
    };
    ApiError::method_not_allowed(Some(allow))
}
