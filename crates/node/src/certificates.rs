//! Notices changed certificate files, so that the node uses renewed certificates without a command.
//!
//! The files are polled. File notifications would miss some changes: links that a mount replaces,
//! network file systems, and editors that rename files.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use waxwing_config::Config;

const POLL_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct Certificates {
    files: Vec<PathBuf>,
    /// Empty if the files must be read again.
    seen: Vec<Option<FileStamp>>,
}

/// Identifies the state of a file. For a link, it describes the target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FileStamp {
    inode: u64,
    len: u64,
    modified: (i64, i64),
    /// Also changes with the owner and the mode. So an unreadable file is tried again when its mode
    /// changes.
    changed: (i64, i64),
}

impl Certificates {
    /// The first check reports a change, because the files may have changed since they were read.
    pub(super) fn of(config: &Config) -> Self {
        let Config { tls, web, .. } = config;
        let files =
            [&tls.cert, &tls.key, &tls.client_ca, &tls.peer_ca, &web.cert, &web.key].into_iter();
        Self { files: files.flatten().cloned().collect(), seen: Vec::new() }
    }

    /// Waits until a file has changed. Never returns without TLS.
    pub(super) async fn changed(&mut self, is_on: bool) {
        loop {
            if !is_on {
                return std::future::pending().await;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            let now = stamps(&self.files);
            if now != self.seen {
                self.seen = now;
                return;
            }
        }
    }

    /// Makes the next check report a change, so that the files are read again.
    pub(super) fn forget(&mut self) {
        self.seen.clear();
    }
}

fn stamps(files: &[PathBuf]) -> Vec<Option<FileStamp>> {
    files.iter().map(|file| stamp(file)).collect()
}

fn stamp(file: &Path) -> Option<FileStamp> {
    let found = std::fs::metadata(file).ok()?;
    Some(FileStamp {
        inode: found.ino(),
        len: found.len(),
        modified: (found.mtime(), found.mtime_nsec()),
        changed: (found.ctime(), found.ctime_nsec()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn replaced_file_is_noticed_once() {
        let dir = tempfile::tempdir().unwrap();
        let [of_node, of_web] = ["node.pem", "web.pem"].map(|name| dir.path().join(name));
        let mut config = Config::for_test("a");
        config.tls.cert = Some(of_node.clone());
        config.web.cert = Some(of_web.clone());
        let mut certificates = Certificates::of(&config);
        certificates.changed(true).await;
        let quiet = Duration::from_secs(60);
        for file in [of_node, of_web] {
            assert!(tokio::time::timeout(quiet, certificates.changed(true)).await.is_err());
            std::fs::write(dir.path().join("new"), "two").unwrap();
            std::fs::rename(dir.path().join("new"), &file).unwrap();
            certificates.changed(true).await;
        }
        assert!(tokio::time::timeout(quiet, certificates.changed(true)).await.is_err());
        certificates.forget();
        certificates.changed(true).await;
        assert!(tokio::time::timeout(quiet, certificates.changed(false)).await.is_err());
    }
}
