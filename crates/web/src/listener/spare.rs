//! Connections that arrive while the node has no room for pages. Only their first request shows
//! whether they are of a health check or a backend.
//!
//! Invariant: such a connection has `TURN` for its request, and silent ones can't block the port.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use waxwing_front::request::accepts_events;
use waxwing_runtime::supervise::Shutdown;

use crate::events::Reader;
use crate::refusal::Refusal;
use crate::route::Route;
use crate::signed::pusher_api;
use crate::{FRONT, WebInner, backend, events, poll};

/// A new connection waits this long for a place. Then the node closes those that have one.
const TURN: Duration = Duration::from_millis(200);

/// Further time for the response to an admitted request.
const RESPONSE_TIME: Duration = Duration::from_secs(1);

/// The limited places for such connections.
#[derive(Debug)]
pub(super) struct SparePlaces {
    free: Arc<Semaphore>,
    evict: Shutdown,
}

#[derive(Debug)]
pub(super) struct SparePlace {
    /// `None` once the connection is an ordinary one.
    permit: Mutex<Option<OwnedSemaphorePermit>>,
    is_admitted: AtomicBool,
    evict: Shutdown,
}

impl SparePlaces {
    pub(super) fn new(places: usize) -> Self {
        Self { free: Arc::new(Semaphore::new(places)), evict: Shutdown::new() }
    }

    pub(super) async fn take(&mut self) -> SparePlace {
        loop {
            if let Ok(permit) = tokio::time::timeout(TURN, self.free.clone().acquire_owned()).await
            {
                return SparePlace {
                    permit: Mutex::new(permit.ok()),
                    is_admitted: false.into(),
                    evict: self.evict.clone(),
                };
            }
            std::mem::take(&mut self.evict).cancel();
        }
    }
}

impl SparePlace {
    /// Completes when the connection must close.
    pub(super) async fn evicted(&self) {
        self.evict.cancelled().await;
        if self.is_admitted.load(Ordering::Relaxed) {
            tokio::time::sleep(RESPONSE_TIME).await;
        }
        if self.permit.lock().is_none() {
            std::future::pending::<()>().await;
        }
    }

    /// Returns false for the request of a page, unless there is room again.
    pub(super) fn admits(&self, shared: &WebInner, request: &Request) -> bool {
        let (descriptors, headers) = (&shared.deps.descriptors, request.headers());
        let is_backend = backend::is_backend(shared, headers);
        let route = Route::of(request.uri().path());
        let is_connected = route == Some(Route::LongPoll) && poll::has_session(shared, request);
        if descriptors.has_room_for_page()
            || ((is_backend || is_connected) && !descriptors.are_taken())
        {
            *self.permit.lock() = None;
            return true;
        }
        let is_health_check = matches!(route, Some(Route::Healthz | Route::Readyz));
        let is_upgrade = route.is_some_and(Route::is_websocket);
        let is_admitted = is_health_check
            || (is_backend && !is_upgrade)
            || pusher_api::is_for(request, route.is_some());
        self.is_admitted.store(is_admitted, Ordering::Relaxed);
        is_admitted
    }
}

/// Refuses a page at once, in a form after which it tries again.
pub(super) async fn refuse(shared: &WebInner, from: SocketAddr, request: Request) -> Response {
    shared.deps.descriptors.report_refusal(FRONT, from);
    let message = "this node has no room for more pages; try again";
    let refusal = Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "node_full", message);
    let (parts, _) = request.into_parts();
    let mut response = if Route::of(parts.uri.path()) == Some(Route::LongPoll) {
        poll::refuse(&refusal)
    } else if accepts_events(&parts.headers) && Reader::of(&parts.headers) == Reader::EventSource {
        events::answer(Reader::EventSource, Err(refusal)).await
    } else {
        refusal.into_response()
    };
    shared.allow_origin(&mut response, parts.headers.get(header::ORIGIN).cloned());
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}
