//! Applies `limits.streams` to the streams that stay open, such as subscriptions.
//!
//! gRPC's libraries queue each call above the limit that HTTP/2 announces, without an error. So the
//! node announces `SHORT_CALLS` more, and itself refuses the long streams above its limit.

use std::sync::Arc;
use std::time::Duration;

use http::request::Parts;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Code;
use waxwing_runtime::log;
use waxwing_runtime::supervise::{Clock, LogLimit};

use crate::convert::status;
use crate::routes::Answer;

pub(super) const SHORT_CALLS: u32 = 100;
const METHODS: [&str; 5] = ["/Open", "/Subscribe", "/Watch", "/WatchLeases", "/WatchCluster"];
/// A proxy opens another connection at the announced limit, but not after a refusal.
const PROXY_HEADERS: [&str; 4] = ["x-forwarded-for", "x-forwarded-proto", "forwarded", "via"];
/// A stream that the client has just cancelled may still have its place.
const PLACE_WAIT: Duration = Duration::from_millis(500);

/// The long streams of one connection.
pub(super) struct LongStreams {
    limit: u32,
    places: Arc<Semaphore>,
}

/// An extension of a response. Its stream counts until this is dropped.
#[derive(Clone)]
pub(super) struct Place {
    _permit: Arc<OwnedSemaphorePermit>,
}

impl LongStreams {
    pub(super) fn new(limit: u32) -> Self {
        Self { limit, places: Arc::new(Semaphore::new(limit as usize)) }
    }

    pub(super) fn applies_to(request: &Parts) -> bool {
        METHODS.iter().any(|method| request.uri.path().ends_with(method))
            && !PROXY_HEADERS.iter().any(|name| request.headers.contains_key(*name))
    }

    /// Returns the answer with a `Place`, or a refusal.
    pub(super) fn admit(&self, answer: Answer, clock: Clock) -> Answer {
        static WARNING: LogLimit = LogLimit::new(Duration::from_secs(60));
        let (limit, places) = (self.limit, self.places.clone());
        Box::pin(async move {
            let Ok(Ok(permit)) = tokio::time::timeout(PLACE_WAIT, places.acquire_owned()).await
            else {
                let text = format!(
                    "a gRPC connection has reached limits.streams, {limit}; \
                     use one Session.Open for all topics, or open another connection"
                );
                crate::count_limit("streams");
                if WARNING.allows(clock.now()) {
                    log::warn!("{text}");
                }
                return Ok(status(Code::ResourceExhausted, "too_many_streams", text).into_http());
            };
            let Ok(mut response) = answer.await;
            response.extensions_mut().insert(Place { _permit: Arc::new(permit) });
            Ok(response)
        })
    }
}
