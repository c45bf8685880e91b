//! Ends a call that has no response at its deadline with `DEADLINE_EXCEEDED`.
//!
//! tonic also has a timer for the client's deadline, but ends the call with `CANCELLED`. The timer
//! here ends a little earlier, so that tonic's never does.

use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::Map;
use http::{HeaderMap, Request, Response};
use tokio::time::Timeout;
use tokio::time::error::Elapsed;
use tonic::Code;
use tonic::body::Body;
use tower::Layer;
use tower_service::Service;

use super::convert::status;

/// The time limit of a unary call, and of the start of a stream.
pub const CALL_MAX: Duration = Duration::from_secs(60);

/// How much earlier than tonic's timer this one ends, at most.
const EARLIER: Duration = Duration::from_millis(5);

#[derive(Debug, Clone, Copy)]
pub(super) struct DeadlineLayer;

impl<S> Layer<S> for DeadlineLayer {
    type Service = WithDeadline<S>;

    fn layer(&self, inner: S) -> WithDeadline<S> {
        WithDeadline { inner }
    }
}

/// A service whose calls end at their deadline.
#[derive(Debug, Clone)]
pub(super) struct WithDeadline<S> {
    inner: S,
}

type CallResult<E> = Result<Response<Body>, E>;
type Finish<E> = fn(Result<CallResult<E>, Elapsed>) -> CallResult<E>;

impl<S: Service<Request<Body>, Response = Response<Body>>> Service<Request<Body>>
    for WithDeadline<S>
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Map<Timeout<S::Future>, Finish<S::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let left = client_timeout(request.headers())
            .map_or(CALL_MAX, |left| (left - EARLIER.min(left / 20)).min(CALL_MAX));
        let finish: Finish<S::Error> = finish;
        tokio::time::timeout(left, self.inner.call(request)).map(finish)
    }
}

fn finish<E>(done: Result<CallResult<E>, Elapsed>) -> CallResult<E> {
    done.unwrap_or_else(|_| {
        let late = "the call did not finish before its deadline";
        Ok(status(Code::DeadlineExceeded, "deadline_exceeded", late).into_http())
    })
}

/// The time that the client has left for the call: a number and a unit, such as `100m`.
fn client_timeout(headers: &HeaderMap) -> Option<Duration> {
    let timeout = headers.get("grpc-timeout")?.to_str().ok()?;
    let (number, unit) = timeout.split_at_checked(timeout.len().checked_sub(1)?)?;
    let number = u64::from(number.parse::<u32>().ok()?);
    Some(match unit {
        "H" => Duration::from_secs(number * 3_600),
        "M" => Duration::from_secs(number * 60),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use tonic::Status;
    use waxwing_runtime::supervise::Clock;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn late_call_ends_with_deadline_exceeded() {
        let silent = tower::service_fn(|_: Request<Body>| {
            std::future::pending::<Result<Response<Body>, Infallible>>()
        });
        let mut service = DeadlineLayer.layer(silent);
        let clock = Clock::new();
        for (timeout, expected_ms) in
            [("100m", 95), ("10000u", 9), ("2S", 1_995), ("2M", 60_000), ("soon", 60_000)]
        {
            let request = Request::post("/").header("grpc-timeout", timeout);
            let began = clock.now();
            let response = service.call(request.body(Body::empty()).unwrap()).await.unwrap();
            let status = Status::from_header_map(response.headers()).unwrap();
            assert_eq!(status.code(), Code::DeadlineExceeded);
            let took = (clock.now() - began).as_millis();
            assert!((expected_ms..expected_ms + 3).contains(&took), "{timeout}: {took} ms");
        }
    }
}
