//! Notices that the application's file or the cluster secret was saved, so that the node reads its
//! settings again without a command.
//!
//! Invariant: a change counts only after the files have stayed the same for one interval. A file
//! that is half written may lack a rule.

use std::time::Duration;

use waxwing_config::apps::FileStates;

const POLL_INTERVAL: Duration = Duration::from_millis(400);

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
    pub(super) async fn changed(&mut self) {
        if self.applied.is_empty() {
            return std::future::pending().await;
        }
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let current = self.seen.current();
            let before = std::mem::replace(&mut self.seen, current);
            if before == self.seen && before != self.applied {
                self.applied = before;
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::{FileStates, POLL_INTERVAL, SavedFiles};

    #[tokio::test(start_paused = true)]
    async fn growing_file_counts_once_it_is_complete() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("waxwing.app.toml");
        let mut saved = SavedFiles::since(&FileStates::of([file.clone()]));
        for len in 1..5 {
            std::fs::write(&file, "#".repeat(len)).unwrap();
            assert!(timeout(POLL_INTERVAL * 3 / 2, saved.changed()).await.is_err());
        }
        saved.changed().await;
        assert!(timeout(POLL_INTERVAL * 100, saved.changed()).await.is_err());
    }
}
