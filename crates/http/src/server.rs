//! Accepted connections, their tasks, and checks that apply to every request.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use futures_util::FutureExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio_util::task::TaskTracker;
use tower::ServiceExt;
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, Authenticator, bearer};
use waxwing_config::limits::LimitsHandle;
use waxwing_front::headers::{self, DEV_TOKEN, EVENT};
use waxwing_front::request::{presence_path, publishes_body};
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::{self, AcceptLoop, Guarded, StallGuard};
use waxwing_runtime::supervise::descriptors::{Descriptors, Place, ReservedConnections};
use waxwing_runtime::supervise::{Cancelled, Shutdown, Supervisor, Task};
use waxwing_runtime::tls::{Front, Tls};
use waxwing_status::Developer;

use super::context::HttpContext;
use super::error::ApiError;
use super::history::history_path;
use super::jobs::workers;
use super::operator::{is_of_this_machine, is_own_page};
use super::{HEAD_BYTES_MAX, HEADERS_MAX, STOP_WITHIN, developer, publish};

/// Size of hyper's read buffer. A request head between `HEAD_BYTES_MAX` and this size gets a JSON
/// error. A longer one gets hyper's 431 response without a body.
const BUFFER_BYTES_MAX: usize = 64 << 10;

/// Remote address of a request's connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClientAddress(pub SocketAddr);

pub(super) struct Routes {
    pub(super) all: Service,
    /// For connections over a limit.
    pub(super) reserved: Service,
}

/// Answers the requests of a port. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Service {
    pub(super) context: Arc<HttpContext>,
    pub(super) routes: Router,
    /// The connection is over a limit. It can't publish, and ends after one response.
    pub(super) is_reserved: bool,
}

pub(super) async fn run(
    supervisor: &Supervisor,
    limits: &LimitsHandle,
    requires_auth: bool,
    tls: Option<&Tls>,
    routes: Routes,
    listener: TcpListener,
    shutdown: Shutdown,
) {
    let open = TaskTracker::new();
    // Without the connections over a limit.
    let clients = TaskTracker::new();
    // Unauthenticated clients get the smaller buffer.
    let buffer = if requires_auth { HEAD_BYTES_MAX } else { BUFFER_BYTES_MAX };
    let descriptors = Descriptors::of_process();
    let mut reserved = ReservedConnections::new(&descriptors);
    let permit = |_: &TcpStream, _| {
        let is_full = clients.len() >= limits.get().http_connections;
        Some(if is_full { descriptors.reserved_place() } else { descriptors.take_place() })
    };
    let mut accept_loop = AcceptLoop::new("HTTP");
    loop {
        let next = accept_loop.next(|| listener.accept(), permit);
        let Some((stream, from, place)) = shutdown.run_until_cancelled(next).await else {
            break;
        };
        let (routes, shutdown, client, descriptor) = match place {
            Place::Client(descriptor) => {
                (routes.all.clone(), shutdown.clone(), Some(clients.token()), descriptor)
            }
            Place::Reserved(descriptor) => {
                (routes.reserved.clone(), reserved.add(&shutdown), None, descriptor)
            }
        };
        let (limits, tls, token) = (limits.clone(), tls.cloned(), open.token());
        supervisor.spawn_session(Task::Session(format!("{} {from}", super::FRONT)), async move {
            let _open = (token, client, descriptor);
            connection(stream, from, tls.as_ref(), routes, (&limits, buffer), shutdown).await;
        });
    }
    drop(listener);
    open.close();
    let _ = tokio::time::timeout(STOP_WITHIN, open.wait()).await;
}

/// Refuses a request on a connection over a limit.
pub(super) async fn refuse(
    State(context): State<Arc<HttpContext>>,
    Extension(ClientAddress(from)): Extension<ClientAddress>,
) -> ApiError {
    let descriptors = Descriptors::of_process();
    let has = if descriptors.are_taken() {
        descriptors.report_refusal("HTTP", from);
        "no memory or no file descriptors left for clients".to_owned()
    } else {
        metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "http_connections").increment(1);
        format!("its {} HTTP connections", context.limits.get().http_connections)
    };
    let (status, message) = (StatusCode::SERVICE_UNAVAILABLE, format!("this node has {has}"));
    ApiError::new(status, "too_many_connections", message, "try again, or use another node")
}

async fn connection(
    stream: TcpStream,
    from: SocketAddr,
    tls: Option<&Tls>,
    service: Service,
    (limits, buffer): (&LimitsHandle, usize),
    shutdown: Shutdown,
) {
    let limits = limits.get();
    if let Err(error) = stream.set_nodelay(true) {
        log::debug!(%from, %error, "the client disconnected at once");
        return;
    }
    let stream = net::Stream::from(stream);
    // The time limit for the first request head includes the TLS handshake.
    let stream = match tls {
        Some(tls) => tls.accept(Front::Http, stream),
        None => stream,
    };
    // Reads have other limits: hyper's for heads, and those of `body` for bodies.
    let io = TokioIo::new(Guarded::new(stream, StallGuard::new(limits.idle)));
    let requested = Notify::new();
    let service = service_fn(|request: hyper::Request<Incoming>| {
        requested.notify_one();
        service.respond(request.map(Body::new), from).map(Ok::<_, Infallible>)
    });
    let serve = http1::Builder::new()
        .timer(TokioTimer::new())
        // hyper's limit for a head includes the time since the last response.
        .header_read_timeout(limits.http_idle.max(limits.handshake))
        .max_buf_size(buffer)
        .max_headers(HEADERS_MAX)
        .serve_connection(io, service);
    tokio::pin!(serve);
    let ended = tokio::select! {
        biased;
        ended = serve.as_mut() => ended,
        Err(_) = tokio::time::timeout(limits.handshake, requested.notified()) => return,
        () = Cancelled::new(shutdown) => {
            serve.as_mut().graceful_shutdown();
            match tokio::time::timeout(STOP_WITHIN, serve).await {
                Ok(ended) => ended,
                Err(_) => return,
            }
        }
    };
    if let Err(error) = ended {
        match net::Violation::of(&error) {
            Some(violation) => violation.report("http", &from),
            None => log::debug!(%from, %error, "connection failed"),
        }
    }
}

impl Service {
    /// Validates the request head, authenticates the client and forbids caching. While the node
    /// drains, the connection closes after the response.
    pub(super) async fn respond(&self, mut request: Request, from: SocketAddr) -> Response {
        let context = &*self.context;
        let mut response = match admit(context, &mut request) {
            Err(error) => error.into_response(),
            // The router and its layers would cost more than the publish.
            Ok(auth)
                if !self.is_reserved && publishes_body(request.method(), request.uri().path()) =>
            {
                publish::publish_one(context, &auth, &mut request).await.into_response()
            }
            Ok(auth) => {
                request.extensions_mut().insert(auth);
                request.extensions_mut().insert(ClientAddress(from));
                self.routes.clone().oneshot(request).await.into_response()
            }
        };
        let headers = response.headers_mut();
        headers.insert(header::CACHE_CONTROL, const { HeaderValue::from_static("no-store") });
        headers
            .insert(header::X_CONTENT_TYPE_OPTIONS, const { HeaderValue::from_static("nosniff") });
        if self.is_reserved || context.broker.is_draining() {
            // Behind a load balancer, the client's next connection reaches another node.
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

fn admit(context: &HttpContext, request: &mut Request) -> Result<AuthContext, ApiError> {
    let authenticator = context.broker.authenticator();
    if let Some(developer) = developer::identify(&context.status, request.headers()) {
        request.extensions_mut().insert(developer);
    }
    validate(request, authenticator.requires_auth())?;
    if context.is_local_only {
        require_this_machine(request)?;
    }
    authenticate(authenticator, request)
}

/// Authenticates the client. The index page, the health checks and the OpenAPI file need no key,
/// because orchestrators and generators have none.
fn authenticate(authenticator: &Authenticator, request: &Request) -> Result<AuthContext, ApiError> {
    if let "/" | "/healthz" | "/readyz" | super::pages::OPENAPI_PATH = request.uri().path() {
        return Ok(AuthContext::anonymous(Namespace::default()));
    }
    let headers = request.headers();
    let path = request.uri().path();
    headers::check(headers, |name| {
        name == DEV_TOKEN || name == EVENT && accepts_event(request.method(), path)
    })?;
    // These paths read their query themselves, because an operator's key may see other namespaces.
    let has_view = matches!(
        path,
        "/status/cluster"
            | "/status/usage"
            | "/status/why"
            | "/status/jobs"
            | "/status/jobs/search"
    );
    let requested = headers::namespace(headers, request.uri().query().filter(|_| !has_view))?;
    if is_of_developer(request) {
        return Ok(AuthContext::anonymous(requested.unwrap_or_default()));
    }
    let credential =
        headers.get(header::AUTHORIZATION).and_then(|credential| bearer(credential.as_bytes()));
    let requested = match requested {
        None if workers::spans_namespaces(request.method(), path) => {
            workers::home(authenticator, credential)
        }
        named => named,
    };
    let authenticate = match path {
        "/status"
        | "/status/cluster"
        | "/status/usage"
        | "/status/why"
        | "/status/follow"
        | "/status/disconnect"
        | "/status/jobs"
        | "/status/jobs/search"
        | "/status/jobs/change"
        | "/status/retry"
        | "/metrics" => Authenticator::authenticate_operator,
        _ => Authenticator::authenticate,
    };
    Ok(authenticate(authenticator, super::FRONT, credential, requested)?)
}

/// Whether the request is a publish, or one with a wrong method, which receives 405.
fn accepts_event(method: &Method, path: &str) -> bool {
    let has_no_other_use = || presence_path(path).is_none() && history_path(path).is_none();
    publishes_body(&Method::POST, path) && (method == Method::POST || has_no_other_use())
}

/// Keeps websites away from a development node, also under a name that they point to this machine.
fn require_this_machine(request: &Request) -> Result<(), ApiError> {
    let is_health_check = matches!(request.uri().path(), "/healthz" | "/readyz");
    if is_health_check || is_of_this_machine(request.headers()) {
        return Ok(());
    }
    let message = "a development node answers only pages of this machine";
    let hint = "use the address 127.0.0.1 or localhost, or run: waxwing dev --all-addresses";
    Err(ApiError::new(StatusCode::FORBIDDEN, "cross_origin", message, hint))
}

/// Whether the request has the token of `waxwing dev`, which replaces a key.
fn is_of_developer(request: &Request) -> bool {
    request.extensions().get::<Developer>().is_some()
}

fn validate(request: &Request, requires_auth: bool) -> Result<(), ApiError> {
    let uri = request.uri().path_and_query().map_or(0, |uri| uri.as_str().len());
    if uri > HEAD_BYTES_MAX / 2 {
        let message = format!("path and query are longer than {} bytes", HEAD_BYTES_MAX / 2);
        let hint = "POST /v1/publish accepts topics in its body";
        return Err(ApiError::new(StatusCode::URI_TOO_LONG, "uri_too_long", message, hint));
    }
    let lines = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len());
    if uri + lines.sum::<usize>() > HEAD_BYTES_MAX {
        let message = format!("the headers are longer than {HEAD_BYTES_MAX} bytes");
        let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
        return Err(ApiError::new(status, "headers_too_large", message, ""));
    }
    let changes = [Method::POST, Method::PUT, Method::DELETE].contains(request.method());
    if changes
        && request.headers().contains_key(header::ORIGIN)
        && !is_of_developer(request)
        && !is_own_page(request.uri().path(), request.headers(), requires_auth)
    {
        let (message, hint) = if request.uri().path().starts_with("/status/") {
            (
                "of all web pages, only the status page can do this",
                "open the status page under an IP address or localhost, or let the nodes require keys",
            )
        } else {
            (
                "requests from web pages can't publish or change presence",
                "send the request from your server, or to the port for browsers (listen.web)",
            )
        };
        return Err(ApiError::new(StatusCode::FORBIDDEN, "cross_origin", message, hint));
    }
    Ok(())
}
