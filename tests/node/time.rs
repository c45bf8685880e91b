//! Lets a token or a linger end when the set-up of a test is complete.

use std::time::Duration;

/// Advances the monotonic time of the test and of its node. The runtime must have one thread. The
/// wall-clock time of the node advances only if its clock is `Clock::at`.
pub(crate) async fn skip(time: Duration) {
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}
