//! `grpc.health.v1`: the state of `/readyz`, for the node and for each service.

use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::{Stream, stream};
use tokio::sync::{Notify, watch};
use tonic::{Code, Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::Health;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use waxwing_broker::keep_alive_interval;
use waxwing_proto::v1::{admin_server, control_server};

use super::GrpcDeps;
use super::convert::status;
use super::{presence, pubsub, session};

/// The services that clients can check. The empty name stands for the node.
const SERVICES: [&str; 6] = [
    "",
    session::NAME,
    pubsub::NAME,
    presence::NAME,
    admin_server::SERVICE_NAME,
    control_server::SERVICE_NAME,
];

/// How often the state is updated while a client watches it.
const UPDATE_INTERVAL: Duration = Duration::from_millis(200);

/// Whether the node serves. Dropping it ends the streams of the watchers.
#[derive(Debug)]
pub(super) struct HealthState {
    deps: Arc<GrpcDeps>,
    /// Each watcher has a receiver.
    is_serving: watch::Sender<bool>,
    new_watcher: Notify,
}

impl HealthState {
    pub(super) fn new(deps: Arc<GrpcDeps>) -> Arc<Self> {
        Arc::new(Self { deps, is_serving: watch::Sender::new(false), new_watcher: Notify::new() })
    }

    pub(super) fn service(self: &Arc<Self>) -> HealthService {
        HealthService { state: Arc::downgrade(self) }
    }

    /// Returns whether the node serves, and sends a change to the watchers.
    fn refresh(&self) -> bool {
        let mut is_serving = false;
        // Read under the lock, so that an older value can't replace a newer one.
        self.is_serving.send_if_modified(|before| {
            is_serving = self.deps.status.ready().is_ok() && !self.deps.broker.is_draining();
            std::mem::replace(before, is_serving) != is_serving
        });
        is_serving
    }

    /// Keeps the state up to date for the watchers. Never returns.
    pub(super) async fn update(&self) {
        let mut ticks = self.deps.clock.ticks(UPDATE_INTERVAL);
        loop {
            while self.is_serving.receiver_count() == 0 {
                self.new_watcher.notified().await;
            }
            let serves = self.refresh();
            tokio::select! {
                _ = ticks.tick() => {}
                // Load balancers must learn of a drain at once.
                () = self.deps.broker.drain_signals().begun.cancelled(), if serves => {}
            }
        }
    }
}

/// Without a state, it reports that the node does not serve.
#[derive(Debug, Clone, Default)]
pub(super) struct HealthService {
    state: Weak<HealthState>,
}

#[tonic::async_trait]
impl Health for HealthService {
    type WatchStream = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        if !SERVICES.contains(&&*request.get_ref().service) {
            let unknown = "this node has no service with this name";
            return Err(status(Code::NotFound, "unknown_service", unknown));
        }
        let is_serving = self.state.upgrade().is_some_and(|state| state.refresh());
        Ok(Response::new(response(true, is_serving)))
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let is_known = SERVICES.contains(&&*request.get_ref().service);
        let Some(state) = self.state.upgrade() else {
            return Ok(Response::new(Box::pin(stream::iter([Ok(response(is_known, false))]))));
        };
        state.refresh();
        let mut is_serving = state.is_serving.subscribe();
        state.new_watcher.notify_one();
        // The first response comes at once.
        is_serving.mark_changed();
        let repeat = keep_alive_interval(&state.deps.limits.get());
        let responses = stream::unfold(is_serving, move |mut is_serving| async move {
            // Repeats the status of a quiet stream, because some proxies close such streams.
            if let Ok(Err(_)) = tokio::time::timeout(repeat, is_serving.changed()).await {
                // The node stops.
                return None;
            }
            let now = *is_serving.borrow_and_update();
            Some((Ok(response(is_known, now)), is_serving))
        });
        let responses: Self::WatchStream = Box::pin(responses);
        Ok(Response::new(responses))
    }
}

fn response(is_known: bool, is_serving: bool) -> HealthCheckResponse {
    let status = match (is_known, is_serving) {
        (false, _) => ServingStatus::ServiceUnknown,
        (true, false) => ServingStatus::NotServing,
        (true, true) => ServingStatus::Serving,
    };
    HealthCheckResponse { status: status.into() }
}
