//! Tells the requests of backends from those of pages, on the public port of a platform.
//!
//! Invariant: a page reaches no path of backends, whatever key it has. Neither does a token, or a
//! key that may serve nothing, because pages can have these.

use std::net::SocketAddr;

use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use serde_json::json;
use waxwing_broker::bearer;
use waxwing_front::json::Json;
use waxwing_front::request::accepts_events;
use waxwing_rights::{Action, Principal, Right, key};

use super::listener::Peer;
use super::refusal::Refusal;
use super::route::Route;
use super::topics::counted;
use super::{BackendApi, WebInner};

#[derive(Debug, PartialEq, Eq)]
enum Caller {
    Page,
    Backend,
    /// It reaches the paths of backends, so that it receives the HTTP port's error.
    InvalidKey,
    /// A program without the header `Authorization`.
    Anonymous,
}

impl Caller {
    fn of(shared: &WebInner, headers: &HeaderMap) -> Self {
        // Browsers send no `Origin` when a page reads from its own host.
        if headers.contains_key(header::ORIGIN) || headers.contains_key("sec-fetch-site") {
            return Self::Page;
        }
        match headers.get(header::AUTHORIZATION).and_then(|value| bearer(value.as_bytes())) {
            None => Self::Anonymous,
            Some(credential) => Self::with_credential(shared, credential),
        }
    }

    fn with_credential(shared: &WebInner, credential: &[u8]) -> Self {
        let (Some(_), Some(policy)) = (key::id_of(credential), shared.deps.authenticator.policy())
        else {
            return Self::Page;
        };
        let Ok(grant) = policy.authenticate(credential, shared.deps.clock.unix_ms() / 1_000) else {
            return Self::InvalidKey;
        };
        let serves = grant.rules.allowed(Right::Serve).next().is_some();
        let is_backend = matches!(grant.principal, Principal::Key(_))
            && (serves
                || [Action::Admin, Action::Observe].into_iter().any(|it| grant.rules.allows(it)));
        if is_backend { Self::Backend } else { Self::Page }
    }
}

/// Whether the request has the valid key of a backend or an operator.
pub(super) fn is_backend(shared: &WebInner, headers: &HeaderMap) -> bool {
    Caller::of(shared, headers) == Caller::Backend
}

fn is_backend_path(path: &str) -> bool {
    path.starts_with("/v1/") || matches!(path, "/status" | "/status/usage")
}

/// The API that answers this request. `None` if the routes of pages answer it.
pub(super) fn api_for<'a>(
    shared: &'a WebInner,
    route: Option<Route<'_>>,
    request: &Request,
) -> Option<&'a BackendApi> {
    let (path, caller) = (request.uri().path(), || Caller::of(shared, request.headers()));
    shared.deps.backend.as_ref().filter(|_| match route {
        Some(Route::Topics(rest)) => {
            rest == path && matches!(caller(), Caller::Backend | Caller::InvalidKey)
        }
        // A queue or a topic of a backend can have the name `app` or `cable`.
        None | Some(Route::Pusher(_) | Route::Cable(_)) => {
            is_backend_path(path) && caller() != Caller::Page
        }
        Some(_) => false,
    })
}

/// The refusal of a path that pages don't have.
pub(super) fn unknown_path(shared: &WebInner, path: &str) -> Refusal {
    let message = match shared.deps.backend {
        None => {
            "this path does not exist on the port for browsers; backends and operators use \
                 the HTTP port (listen.http, 7402 by default)"
        }
        Some(_) if is_backend_path(path) => {
            "this path does not exist for pages and their tokens; \
                 send the app's key from your backend, or the admin key for /status"
        }
        Some(_) => {
            "this path does not exist on the public port; check the health at /readyz, \
                 and use the HTTP port (listen.http) for the paths of operators"
        }
    };
    Refusal::new(StatusCode::NOT_FOUND, "not_found", message)
}

/// Responds within the limits of the client's address.
pub(super) async fn respond(
    shared: &WebInner,
    api: &BackendApi,
    peer: &Peer,
    request: Request,
) -> Result<Response, Refusal> {
    let address = shared.address_of(peer, request.headers());
    // A worker that can't extend its tickets loses its jobs. It often shares the backend's address.
    if request.uri().path() != "/v1/work"
        || Caller::of(shared, request.headers()) != Caller::Backend
    {
        shared.take_request(address)?;
    }
    let permit = accepts_events(request.headers()).then(|| shared.take_connection(address));
    let permit = permit.transpose()?;
    let response = api(request, SocketAddr::new(address, peer.address.port())).await;
    Ok(match permit {
        Some(permit) => response.map(|body| counted(body, permit)),
        None => response,
    })
}

/// The refusal of `respond` in the form of the HTTP port.
pub(super) fn refuse(Refusal { status, code, message, .. }: Refusal) -> Response {
    let hint = "try again, or raise limits.web_requests or limits.web_connections";
    let body = json!({ "error": { "code": code, "message": message, "hint": hint } });
    (status, [(header::RETRY_AFTER, "1")], Json(body)).into_response()
}
