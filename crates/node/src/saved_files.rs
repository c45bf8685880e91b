//! Notices that the application's file or the cluster secret was saved, so that the node reads its
//! settings again without a command.
//!
//! Invariant: a change counts only after the files have stayed the same for `UNCHANGED_FOR`. A
//! file that is half written may lack a rule.

use std::time::Duration;

use waxwing_config::apps::FileStates;
use waxwing_runtime::supervise::Clock;

/// Other tasks wake the node at this interval too.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const UNCHANGED_FOR: Duration = Duration::from_millis(400);

#[derive(Debug)]
pub(super) struct SavedFiles {
    applied: FileStates,
    /// The state at the latest check.
    seen: FileStates,
}

impl SavedFiles {
    pub(super) fn since(read: &FileStates) -> Self {
        Self { applied: read.clone(), seen: read.clone() }
    }

    /// Waits until a file was saved. Never returns without files.
    pub(super) async fn changed(&mut self, clock: Clock) {
        if self.applied.is_empty() {
            return std::future::pending().await;
        }
        loop {
            if self.seen == self.applied {
                clock.next_tick(POLL_INTERVAL).await;
            } else {
                tokio::time::sleep(UNCHANGED_FOR).await;
            }
            let current = self.seen.sample().await;
            let before = std::mem::replace(&mut self.seen, current);
            if before == self.seen && before != self.applied {
                self.applied = before;
                return;
            }
        }
    }
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn growing_file_counts_once_it_is_complete() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("waxwing.app.toml");
        let mut saved = SavedFiles::since(&FileStates::of([file.clone()]));
        let clock = Clock::new();
        for len in 1..5 {
            std::fs::write(&file, "#".repeat(len)).unwrap();
            assert!(timeout(UNCHANGED_FOR * 3 / 2, saved.changed(clock)).await.is_err());
        }
        saved.changed(clock).await;
        assert!(timeout(POLL_INTERVAL * 100, saved.changed(clock)).await.is_err());
    }
}
