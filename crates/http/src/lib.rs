//! The HTTP/1.1 front. It serves status, metrics and health checks, and lets clients without gRPC
//! publish, read history and use presence with JSON.
//!
//! - Limits cover everything that a client can make grow: connections, the size and duration of a
//!   request's head and body, and the time to read a response.
//! - All responses except the plain-text pages are JSON, including errors.
//! - The status page (`page`, `operator`, `developer`) is the only web page that may use the
//!   front. The front sends no CORS headers, and refuses changes from other pages. So a foreign
//!   page can't publish through its visitor's machine.

mod batches;
mod body;
mod context;
mod developer;
mod error;
mod events;
mod history;
mod idempotency;
mod jobs;
mod operator;
mod page;
mod pages;
mod presence;
mod public;
mod publish;
mod remove;
mod server;
mod state;
mod topics;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use futures_util::future::BoxFuture;
use tokio::net::TcpListener;
use waxwing_broker::Broker;
use waxwing_config::limits::LimitsHandle;
use waxwing_database::Dispatcher;
use waxwing_router::RouterHandle;
use waxwing_runtime::metrics::Exporter;
use waxwing_runtime::supervise::{Shutdown, Supervisor};
use waxwing_runtime::tls::Tls;
use waxwing_status::StatusHandle;

use context::HttpContext;
pub use public::PublicRoutes;
pub use topics::TopicRoutes;

pub(crate) const FRONT: &str = "http";

/// Size limit of a request's path, query and headers together.
const HEAD_BYTES_MAX: usize = 16 << 10;
/// Maximum number of headers in one request.
const HEADERS_MAX: usize = 100;
/// Maximum number of messages in one `POST /v1/publish`.
const ITEMS_MAX: usize = 1_000;
/// Time limit for a publish after the request has arrived. It is long enough for a starting node,
/// which holds publishes until it is ready.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// Time that requests in progress have to finish when the node stops.
const STOP_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, Clone)]
pub struct HttpDeps {
    pub status: StatusHandle,
    pub broker: Broker,
    pub router: RouterHandle,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub exporter: Arc<Exporter>,
    /// `None` without a database.
    pub dispatcher: Option<Dispatcher>,
    /// `None` for plain HTTP.
    pub tls: Option<Tls>,
    /// Whether the port refuses web pages of other machines, as a development node does.
    pub is_local_only: bool,
}

#[derive(Debug)]
pub struct HttpFront {
    supervisor: Supervisor,
    tls: Option<Tls>,
    context: Arc<HttpContext>,
}

impl HttpFront {
    pub fn new(deps: HttpDeps) -> Self {
        let (supervisor, tls) = (deps.supervisor.clone(), deps.tls.clone());
        let streams = Some(Arc::default());
        let context = Arc::new(HttpContext { streams, ..HttpContext::new(deps, FRONT) });
        Self { supervisor, tls, context }
    }

    /// Serves until `shutdown`, then waits for requests in progress. The caller binds `listener`,
    /// so that a port in use makes the node's start fail.
    pub fn run(self, listener: TcpListener, shutdown: Shutdown) -> BoxFuture<'static, ()> {
        // The box keeps `node` from compiling the server again.
        Box::pin(async move {
            let service = |routes, is_reserved| server::Service {
                context: self.context.clone(),
                routes,
                is_reserved,
            };
            let routes = server::Routes {
                all: service(routes(self.context.clone()), false),
                reserved: service(reserved_routes(self.context.clone()), true),
            };
            let Self { supervisor, tls, context } = &self;
            let limits = &context.limits;
            let requires_auth = context.broker.authenticator().requires_auth();
            server::run(
                supervisor,
                limits,
                requires_auth,
                tls.as_ref(),
                routes,
                listener,
                shutdown,
            )
            .await;
        })
    }
}

/// The paths for backends, which `openapi.yaml` describes. The public port of a platform has them
/// too.
fn backend_routes(context: &Arc<HttpContext>) -> Router<Arc<HttpContext>> {
    use axum::routing::{get, post};
    let with_state = axum::middleware::from_fn_with_state(context.clone(), state::serve);
    Router::new()
        .route(pages::OPENAPI_PATH, get(pages::openapi))
        .route("/v1/publish", post(publish::publish_many))
        .route("/v1/remove", post(remove::remove))
        .merge(topics::routes().route_layer(with_state))
        .merge(jobs::routes())
        .merge(batches::routes())
}

fn routes(context: Arc<HttpContext>) -> Router {
    use axum::routing::get;
    backend_routes(&context)
        .route("/", get(pages::index))
        .route("/status", get(pages::status))
        .route("/metrics", get(pages::metrics))
        .route("/healthz", get(pages::healthz))
        .route("/readyz", get(pages::readyz))
        .merge(operator::reading_routes())
        .merge(operator::changing_routes())
        .merge(developer::routes())
        .fallback(pages::not_found)
        .method_not_allowed_fallback(pages::method_not_allowed)
        .with_state(context)
}

/// The paths of connections over a limit. So health checks, operators and Prometheus get answers
/// even if clients have all connections. The status page works, too.
fn reserved_routes(context: Arc<HttpContext>) -> Router {
    use axum::routing::get;
    Router::new()
        .route("/", get(pages::index))
        .merge(operator::reserved_routes())
        .route("/healthz", get(pages::healthz))
        .route("/readyz", get(pages::readyz))
        .route("/status", get(pages::status))
        .route("/metrics", get(pages::metrics))
        .fallback(server::refuse)
        .with_state(context)
}
