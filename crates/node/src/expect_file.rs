//! Follows `cluster.expect_file`, so that a cluster changes its size without restarts.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use waxwing_config::read_expect_file;
use waxwing_runtime::supervise::Clock;
use waxwing_runtime::{files, log};

const INTERVAL: Duration = Duration::from_secs(2);

/// Keeps the last number while the file has an error. Never returns.
pub(super) async fn follow(path: PathBuf, expect: Arc<AtomicUsize>, clock: Clock) {
    let (mut ticks, mut has_failed) = (clock.ticks(INTERVAL), false);
    loop {
        ticks.tick().await;
        let file = path.clone();
        #[expect(clippy::disallowed_methods, reason = "runs in `files::call`")]
        let read = files::call(&path, move || read_expect_file(&file)).await;
        match &read {
            Ok(nodes) if expect.swap(*nodes, Ordering::Relaxed) != *nodes => {
                log::info!(nodes, "the expected number of nodes has changed");
            }
            Err(error) if !has_failed => {
                log::warn!(path = %path.display(), "cluster.expect_file {error}");
            }
            _ => {}
        }
        has_failed = read.is_err();
    }
}
