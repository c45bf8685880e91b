//! The parts of the node that requests use, and the count of event streams.

use std::sync::Arc;

use axum::http::StatusCode;
use waxwing_broker::Broker;
use waxwing_config::limits::LimitsHandle;
use waxwing_database::Dispatcher;
use waxwing_router::RouterHandle;
use waxwing_runtime::metrics::{Exporter, names};
use waxwing_status::StatusHandle;

use super::HttpDeps;
use super::error::ApiError;

/// Shared by all requests of one port.
#[derive(Debug)]
pub(super) struct HttpContext {
    pub status: StatusHandle,
    pub broker: Broker,
    pub router: RouterHandle,
    pub limits: LimitsHandle,
    pub exporter: Arc<Exporter>,
    /// As in `HttpDeps`.
    pub dispatcher: Option<Dispatcher>,
    /// The front's name in metrics and reports.
    pub front: &'static str,
    /// As in `HttpDeps`.
    pub is_local_only: bool,
    /// Each `StreamPermit` has a clone, so the reference count gives their number. `None` if the
    /// port limits event streams itself.
    pub streams: Option<Arc<()>>,
}

/// Counts an event stream against the maximum of the port. The stream owns its permit.
#[derive(Debug)]
pub(super) struct StreamPermit {
    _counted: Option<Arc<()>>,
}

impl HttpContext {
    /// The context of a port that limits event streams itself.
    pub(super) fn new(deps: HttpDeps, front: &'static str) -> Self {
        let HttpDeps {
            status, broker, router, limits, exporter, dispatcher, is_local_only, ..
        } = deps;
        let streams = None;
        Self { status, broker, router, limits, exporter, dispatcher, front, is_local_only, streams }
    }

    /// Fails if the port has its maximum of event streams.
    pub(super) fn stream_permit(&self) -> Result<StreamPermit, ApiError> {
        let counted = self.streams.clone();
        let max = self.limits.get().http_connections.div_ceil(2);
        // The context has a reference, and so has the new permit.
        if counted.as_ref().is_some_and(|counted| Arc::strong_count(counted) - 2 >= max) {
            metrics::counter!(names::LIMIT_REJECTIONS, "limit" => "http_connections").increment(1);
            let message = format!(
                "this node has {max} event streams, the limit is half of its HTTP connections"
            );
            let hint = "try again, use another node, or raise limits.http_connections";
            let status = StatusCode::SERVICE_UNAVAILABLE;
            return Err(ApiError::new(status, "too_many_connections", message, hint));
        }
        Ok(StreamPermit { _counted: counted })
    }
}
