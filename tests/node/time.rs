//! Controls the monotonic time of a test and of its node. The runtime must have one thread.

use std::net::SocketAddr;
use std::sync::mpsc;
use std::time::Duration;

use cluster_tests::http::request;
use cluster_tests::wait::{TIMEOUT, within};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// A limit for a test to skip. It is longer than a wait, so it never expires by itself.
pub(crate) const SKIPPED_LIMIT: Duration = TIMEOUT.saturating_mul(2);

/// The real time after which frozen time continues.
const FROZEN_MAX: Duration = Duration::from_secs(300);

/// Advances the time, so that a token or a linger ends when the set-up is complete. The wall-clock
/// time of the node advances only if its clock is `Clock::at`.
pub(crate) async fn skip(time: Duration) {
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}

/// Sends bytes to a port for HTTP, and skips [`SKIPPED_LIMIT`]. Returns all that the node has sent
/// when it closes the connection.
pub(crate) async fn closed_after_skip(port: SocketAddr, sent: &[u8]) -> String {
    let mut io = TcpStream::connect(port).await.unwrap();
    io.write_all(sent).await.unwrap();
    // The node has read these bytes when it answers a later connection.
    let later = within("the node responds", request(port, "GET /healthz", "", "")).await;
    assert_eq!(later.unwrap().status, 200);
    skip(SKIPPED_LIMIT).await;
    let mut received = Vec::new();
    // The node may also reset the connection.
    _ = within("the node closes the connection", io.read_to_end(&mut received)).await;
    String::from_utf8_lossy(&received).into_owned()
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
