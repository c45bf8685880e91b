//! Cheaper forms of common futures, for the path of each request.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::task::coop::unconstrained;
use tokio_util::sync::WaitForCancellationFutureOwned;

use super::Shutdown;

/// Completes when a `Shutdown` is cancelled. It registers its task once, not in each poll.
#[derive(Debug)]
pub struct Cancelled {
    signal: Shutdown,
    wait: Pin<Box<WaitForCancellationFutureOwned>>,
    registered: Option<Waker>,
}

impl Cancelled {
    pub fn new(signal: Shutdown) -> Self {
        Self { wait: Box::pin(signal.clone().cancelled_owned()), signal, registered: None }
    }
}

impl Future for Cancelled {
    type Output = ();

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if self.registered.as_ref().is_some_and(|it| it.will_wake(cx.waker())) {
            return if self.signal.is_cancelled() { Poll::Ready(()) } else { Poll::Pending };
        }
        self.registered = Some(cx.waker().clone());
        self.wait.as_mut().poll(cx)
    }
}

/// Like `Box::pin`, but creates the future in its box. `Box::pin` copies all of it there, including
/// the room for its later states.
#[inline(always)]
pub fn boxed<F: Future>(create: impl FnOnce() -> F) -> Pin<Box<F>> {
    Box::into_pin(Box::write(Box::new_uninit(), create()))
}

/// Like Tokio's `timeout`, but the time starts when the future first has to wait. Returns `None` if
/// the time is over.
pub async fn within<F: Future + Unpin>(limit: Duration, mut future: F) -> Option<F::Output> {
    let mut timer = pin!(None);
    poll_fn(|cx| {
        if let Poll::Ready(done) = future.poll_unpin(cx) {
            return Poll::Ready(Some(done));
        }
        if timer.is_none() {
            // A future that uses all of Tokio's budget must not stop its timer.
            timer.set(Some(unconstrained(tokio::time::sleep(limit))));
        }
        timer.as_mut().as_pin_mut().map_or(Poll::Pending, |timer| timer.poll(cx).map(|()| None))
    })
    .await
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;
    use crate::supervise::Clock;

    #[tokio::test(start_paused = true)]
    async fn cancellation_wakes_the_task_that_polled_last() {
        let (signal, clock) = (Shutdown::new(), Clock::new());
        let mut cancelled = Cancelled::new(signal.clone());
        assert!(cancelled.poll_unpin(&mut Context::from_waker(Waker::noop())).is_pending());
        let cancel = async {
            sleep(Duration::from_secs(1)).await;
            signal.cancel();
        };
        let (waited, ()) = tokio::join!(within(Duration::from_secs(9), cancelled), cancel);
        assert_eq!((waited, clock.now().as_millis()), (Some(()), 1_000));
    }

    #[tokio::test(start_paused = true)]
    async fn only_late_future_is_dropped() {
        for (takes_s, expected) in [(0, Some(())), (1, Some(())), (3, None)] {
            let work = pin!(sleep(Duration::from_secs(takes_s)));
            assert_eq!(within(Duration::from_secs(2), work).await, expected, "{takes_s} s");
        }
    }
}
