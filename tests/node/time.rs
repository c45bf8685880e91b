//! Controls the monotonic time of a test and of its node. The runtime must have one thread.

use std::sync::mpsc;
use std::time::Duration;

/// The real time after which frozen time continues.
const FROZEN_MAX: Duration = Duration::from_secs(300);

/// Advances the time, so that a token or a linger ends when the set-up is complete. The wall-clock
/// time of the node advances only if its clock is `Clock::at`.
pub(crate) async fn skip(time: Duration) {
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}

/// A guard that stops Tokio's clock. No rate recovers and no timer expires, however slow the
/// machine is. A timer, also that of `until` or `within`, waits for [`FROZEN_MAX`].
pub(crate) struct Frozen {
    _end: mpsc::Sender<()>,
}

impl Frozen {
    pub(crate) fn new() -> Self {
        // An idle runtime advances paused time, unless a blocking task runs.
        let (end, ended) = mpsc::channel();
        tokio::task::spawn_blocking(move || ended.recv_timeout(FROZEN_MAX));
        tokio::time::pause();
        Self { _end: end }
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        tokio::time::resume();
    }
}
