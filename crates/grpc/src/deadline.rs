//! Ends a call that has no response at its deadline with `DEADLINE_EXCEEDED`.
//!
//! The timer ends a little before that of the client, which may report `CANCELLED`.

use std::time::Duration;

use http::{HeaderMap, HeaderName};
use tonic::{Code, Status};
use waxwing_runtime::supervise;

use super::convert::status;

/// The time limit of a unary call, and of the start of a stream.
pub const CALL_MAX: Duration = Duration::from_secs(60);

static TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");

/// How much earlier than the client's timer this one ends, at most.
const EARLIER: Duration = Duration::from_millis(5);

/// How long a call may take until its response begins.
pub(super) fn time_left(headers: &HeaderMap) -> Duration {
    client_timeout(headers).map_or(CALL_MAX, |left| (left - EARLIER.min(left / 20)).min(CALL_MAX))
}

/// Waits for the response of a call for the time `left`.
pub(super) async fn within<F: Future + Unpin>(
    left: Duration,
    call: F,
) -> Result<F::Output, Status> {
    supervise::within(left, call).await.ok_or_else(|| {
        let late = "the call did not finish before its deadline";
        status(Code::DeadlineExceeded, "deadline_exceeded", late)
    })
}

/// The time that the client has left for the call: a number and a unit, such as `100m`.
fn client_timeout(headers: &HeaderMap) -> Option<Duration> {
    let timeout = headers.get(&TIMEOUT)?.to_str().ok()?;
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
    use std::future::pending;

    use waxwing_runtime::supervise::Clock;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn late_call_ends_with_deadline_exceeded() {
        let clock = Clock::new();
        for (timeout, expected_ms) in
            [("100m", 95), ("10000u", 9), ("2S", 1_995), ("2M", 60_000), ("soon", 60_000)]
        {
            let request =
                http::Request::post("/").header("grpc-timeout", timeout).body(()).unwrap();
            let began = clock.now();
            let status = within(time_left(request.headers()), pending::<()>()).await.unwrap_err();
            assert_eq!(status.code(), Code::DeadlineExceeded);
            let took = (clock.now() - began).as_millis();
            assert!((expected_ms..expected_ms + 3).contains(&took), "{timeout}: {took} ms");
        }
    }
}
