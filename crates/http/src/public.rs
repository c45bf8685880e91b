//! The paths that backends have on the public port of a platform.
//!
//! Invariant: of the operators' paths, only `/status` and `/status/usage` exist, and `/status`
//! requires the admin key.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::response::Response;
use waxwing_broker::AuthContext;

use super::context::HttpContext;
use super::error::ApiError;
use super::operator::{self, Named};
use super::server::Service;
use super::{FRONT, HttpDeps, backend_routes, pages};

/// Authenticates and answers as the HTTP port does. Cheap to clone.
#[derive(Debug, Clone)]
pub struct PublicRoutes(Service);

impl PublicRoutes {
    pub fn new(deps: HttpDeps) -> Self {
        let context = Arc::new(HttpContext::new(deps, FRONT));
        let routes = backend_routes(&context)
            .route("/status", axum::routing::get(status))
            .route("/status/usage", axum::routing::get(operator::usage))
            .fallback(pages::not_found)
            .method_not_allowed_fallback(pages::method_not_allowed)
            .with_state(context.clone());
        Self(Service { context, routes, is_reserved: false })
    }

    /// The caller keeps pages away, and limits the requests and event streams of the address.
    pub async fn respond(self, request: Request, from: SocketAddr) -> Response {
        self.0.respond(request, from).await
    }
}

async fn status(
    context: State<Arc<HttpContext>>,
    auth: Extension<AuthContext>,
    named: Named,
) -> Result<Response, ApiError> {
    auth.may_admin()?;
    pages::status(context, auth, named).await
}
