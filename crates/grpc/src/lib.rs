//! The gRPC front. One port serves sessions, unary calls, admin, control, health and reflection.

mod accept;
mod calls;
mod codec;
mod content_type;
mod context;
pub mod convert;
mod deadline;
mod decode;
mod dispatch;
mod fragments;
pub mod fuzz;
mod gzip;
mod health;
mod joining;
pub mod pages;
mod pending;
mod presence;
mod pubsub;
mod pulse;
mod reading;
mod routes;
mod server;
mod session;
mod subscriptions;
mod tracks;
mod writing;

use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

pub use accept::Caller;
pub use codec::duration;
pub use context::RequestContext;
pub use deadline::CALL_MAX;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use health::HealthState;
use routes::Services;
use tokio::sync::mpsc;
use tonic::body::Body;
use tonic::server::NamedService;
use tonic::service::interceptor::InterceptedService;
use tonic::service::{Interceptor, LayerExt as _, Layered, Routes};
use tonic::{Code, Status};
use tonic_health::pb::health_server::HealthServer;
use tower::util::{MapResponse, MapResponseLayer};
use tower_service::Service;
use waxwing_broker::Broker;
use waxwing_config::limits::LimitsHandle;
use waxwing_control::service::ControlHandle;
use waxwing_membership::MembershipHandle;
use waxwing_router::RouterHandle;
use waxwing_runtime::metrics::names;
use waxwing_runtime::net::Listener;
use waxwing_runtime::supervise::descriptors::Descriptors;
use waxwing_runtime::supervise::{Clock, SharedCommands, Shutdown, Supervisor};
use waxwing_runtime::tls::Tls;
use waxwing_status::StatusHandle;

/// The front's name in metrics and reports.
pub const FRONT: &str = "grpc";

/// The limit for a call that needs no key, and for what the node reads from a client before it
/// authenticates.
pub const UNAUTHENTICATED_BYTES_MAX: usize = 16 << 10;

/// How long clients can read their last messages when the node stops.
const STOP_GRACE: Duration = Duration::from_secs(1);

/// Limit for connections with reserved file descriptors that wait to be served.
const RESERVED_BACKLOG: usize = 16;

/// What the front needs from the rest of the node.
pub struct GrpcDeps {
    pub broker: Broker,
    pub router: RouterHandle,
    pub status: StatusHandle,
    pub commands: SharedCommands,
    pub membership: MembershipHandle,
    pub limits: LimitsHandle,
    pub supervisor: Supervisor,
    pub clock: Clock,
    pub control: ControlHandle,
    /// `None` to serve without TLS.
    pub tls: Option<Tls>,
}

impl fmt::Debug for GrpcDeps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GrpcDeps").field("broker", &self.broker).finish_non_exhaustive()
    }
}

/// Adds a service to the routes of the port.
pub type AddService = fn(Routes, &Arc<GrpcDeps>) -> Routes;

/// Adds the services `Admin` and `Control`, and reflection. `waxwing-admin` has them.
#[derive(Debug, Clone, Copy)]
pub struct OperatorServices {
    pub add_admin: AddService,
    pub add_control: AddService,
    pub add_reflection: fn(Routes) -> Routes,
}

#[derive(Debug)]
pub struct GrpcFront {
    deps: Arc<GrpcDeps>,
    operator_services: OperatorServices,
}

impl GrpcFront {
    pub fn new(deps: GrpcDeps, operator_services: OperatorServices) -> Self {
        Self { deps: Arc::new(deps), operator_services }
    }

    /// Serves until the shutdown. Then ends all attachments, and closes the connections after
    /// `STOP_GRACE`. A drain closes the port earlier.
    pub fn run(self, listener: Listener, shutdown: Shutdown) -> BoxFuture<'static, ()> {
        // The box keeps `node` from compiling the server again.
        Box::pin(async move {
            let Self { deps, operator_services } = self;
            let OperatorServices { add_admin, add_control, add_reflection } = operator_services;
            let health_state = HealthState::new(deps.clone());
            let health = HealthServer::new(health_state.service());
            let health = without_key(health.max_decoding_message_size(UNAUTHENTICATED_BYTES_MAX));
            // On connections with reserved file descriptors, only these services answer.
            let reserved_routes = add_admin(Routes::new(health.clone()), &deps);
            let reserved_routes = reserved_routes.into_axum_router().fallback(accept::refuse);
            let routes = add_control(add_admin(Routes::default(), &deps), &deps);
            // These services need no key: an orchestrator's probe has none, and the descriptors are
            // public.
            let routes = add_reflection(routes.add_service(health)).prepare();

            let cut = Shutdown::new();
            let _cut_at_the_end = cut.clone().drop_guard();
            let (to_reserved, mut reserved) = mpsc::channel(RESERVED_BACKLOG);
            let connections = accept::connections(
                listener,
                deps.tls.clone(),
                deps.limits.clone(),
                if deps.broker.authenticator().requires_auth() {
                    UNAUTHENTICATED_BYTES_MAX
                } else {
                    usize::MAX
                },
                cut.clone(),
                Descriptors::of_process(),
                to_reserved,
            );
            let services =
                |generated, is_reserved| Services { deps: deps.clone(), is_reserved, generated };
            let serve_reserved = server::serve(
                services(Routes::from(reserved_routes).prepare(), true),
                futures_util::stream::poll_fn(move |cx| reserved.poll_recv(cx)),
                shutdown.clone(),
            );
            let serve_reserved = async {
                serve_reserved.await;
                // At the shutdown, the clients still have to read their last messages.
                std::future::pending::<()>().await;
            };
            let drain = deps.broker.drain_signals();
            // The stream continues without the listener. Its end would close the open connections.
            let connections = connections
                .take_until(drain.ports_closed.clone().cancelled_owned())
                .chain(futures_util::stream::pending());
            let serve =
                server::serve(services(routes, false), connections, drain.sessions_ended.clone());
            let stop = async {
                shutdown.cancelled().await;
                deps.broker.close_all("the node stops");
                tokio::time::sleep(STOP_GRACE).await;
            };
            tokio::select! {
                () = Box::pin(serve) => shutdown.cancelled().await,
                () = stop => {}
                () = health_state.update() => {}
                () = serve_reserved => {}
            }
        })
    }
}

/// A service with the current `limits.frame`, which SIGHUP can change.
#[derive(Clone)]
pub struct FrameLimited<F> {
    limits: LimitsHandle,
    /// Returns the service with this limit.
    service: F,
}

impl<F> fmt::Debug for FrameLimited<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FrameLimited").finish_non_exhaustive()
    }
}

impl<F: Fn(usize) -> S, S: NamedService> NamedService for FrameLimited<F> {
    const NAME: &'static str = S::NAME;
}

impl<F, S> Service<http::Request<Body>> for FrameLimited<F>
where
    F: Fn(usize) -> S,
    S: Service<http::Request<Body>>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = S::Future;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        // The generated services are always ready.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<Body>) -> S::Future {
        (self.service)(self.limits.get().frame).call(request)
    }
}

/// The interceptor authenticates the caller. Each method then checks the right that it needs.
pub fn authenticated<F>(
    deps: &Arc<GrpcDeps>,
    service: F,
) -> InterceptedService<FrameLimited<F>, impl Interceptor + Clone + use<F>> {
    let limited = FrameLimited { limits: deps.limits.clone(), service };
    InterceptedService::new(limited, authenticate_requests(deps))
}

fn authenticate_requests(deps: &Arc<GrpcDeps>) -> impl Interceptor + Clone + use<> {
    let authenticator = deps.broker.authenticator().clone();
    move |mut request: tonic::Request<()>| {
        let context = RequestContext::authenticate(&authenticator, request.metadata().as_ref())?;
        request.extensions_mut().insert(context);
        Ok(request)
    }
}

/// For a service that needs no key, and has the limit `UNAUTHENTICATED_BYTES_MAX`. Names the limit
/// in the error for a larger message.
pub fn without_key<S: NamedService>(service: S) -> Layered<MapResponse<S, NameLimit>, S> {
    let name: NameLimit = |response| {
        let max = UNAUTHENTICATED_BYTES_MAX;
        name_limit(response, || {
            format!("the message is larger than {max} bytes, the limit of this service")
        })
    };
    MapResponseLayer::new(name).named_layer(service)
}

type NameLimit = fn(http::Response<Body>) -> http::Response<Body>;

/// Counts a message that exceeds `limits.frame`, and returns the text of its error.
fn frame_too_large(max: usize) -> String {
    count_limit("frame");
    format!("the message is larger than limits.frame, {max} bytes; split it, or raise limits.frame")
}

/// tonic rejects a message that is too large with `OUT_OF_RANGE`, and does not name the limit. No
/// other error here has this code.
fn name_limit(
    response: http::Response<Body>,
    message: impl FnOnce() -> String,
) -> http::Response<Body> {
    match Status::from_header_map(response.headers()) {
        Some(refused) if refused.code() == Code::OutOfRange => {
            convert::status(Code::ResourceExhausted, "frame_too_large", message()).into_http()
        }
        _ => response,
    }
}

fn count_limit(limit: &'static str) {
    metrics::counter!(names::LIMIT_REJECTIONS, "limit" => limit).increment(1);
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use http_body_util::Full;
    use prost::Message as _;
    use tonic_health::pb::HealthCheckRequest;

    use waxwing_config::Limits;

    use super::*;

    #[tokio::test]
    async fn changed_frame_limit_applies_to_next_call() {
        let limits = LimitsHandle::new(Limits { frame: 4, ..Limits::default() });
        let health = HealthServer::new(health::HealthService::default());
        let service = move |frame_max| health.clone().max_decoding_message_size(frame_max);
        let mut limited = FrameLimited { limits: limits.clone(), service };
        let message = HealthCheckRequest { service: "unknown".to_owned() }.encode_to_vec();
        let frame = Bytes::from([&[0, 0, 0, 0, message.len() as u8], &*message].concat());
        for (frame_max, expected) in [(4, Code::OutOfRange), (100, Code::NotFound)] {
            limits.set(Limits { frame: frame_max, ..Limits::default() });
            let request = http::Request::post("/grpc.health.v1.Health/Check");
            let request = request.body(Body::new(Full::new(frame.clone()))).unwrap();
            let response = limited.call(request).await.unwrap();
            let status = Status::from_header_map(response.headers()).unwrap();
            assert_eq!(status.code(), expected, "{status:?}");
        }
    }
}
