//! Waits for futures and conditions, with a deadline.

use std::time::Duration;

use tokio::time::timeout;
use waxwing_runtime::supervise::Clock;

/// Limit for each wait of a test. It is long enough for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// Longest pause between two checks of a condition. The first checks follow each other faster.
const PAUSE_MAX: Duration = Duration::from_millis(20);

/// Returns the result of `future`. Panics after [`TIMEOUT`]. `what` is the expected event.
pub async fn within<T>(what: &str, future: impl Future<Output = T>) -> T {
    timeout(TIMEOUT, future).await.unwrap_or_else(|_| panic!("not within {TIMEOUT:?}: {what}"))
}

/// Waits until `condition` holds. Panics after [`TIMEOUT`].
pub async fn until(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    eventually(what, async || condition().await.then_some(()).ok_or("false".to_owned())).await;
}

/// Calls `attempt` until it returns `Ok`, and returns its value. Panics with the last error after
/// [`TIMEOUT`].
pub async fn eventually<T>(what: &str, mut attempt: impl AsyncFnMut() -> Result<T, String>) -> T {
    match poll(Clock::new(), TIMEOUT, async || within(what, attempt()).await).await {
        Ok((value, _)) => value,
        Err(last) => panic!("not within {TIMEOUT:?}: {what}; the last result: {last}"),
    }
}

/// Calls `condition` until it returns `Ok`. Returns its value and the time that took. Fails with
/// the last error of `condition` after `within`.
pub async fn poll<T>(
    clock: Clock,
    within: Duration,
    mut condition: impl AsyncFnMut() -> Result<T, String>,
) -> Result<(T, Duration), String> {
    let start = clock.now();
    let mut pause = Duration::from_millis(1);
    loop {
        let reason = match condition().await {
            Ok(value) => return Ok((value, clock.now().since(start))),
            Err(reason) => reason,
        };
        if clock.now().since(start) > within {
            return Err(reason);
        }
        tokio::time::sleep(pause).await;
        pause = PAUSE_MAX.min(pause * 2);
    }
}
