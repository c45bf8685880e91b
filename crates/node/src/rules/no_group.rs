//! The file by which a node remembers that its cluster had no Raft group. Such a node has no rules
//! to wait for if it restarts while all other members are down.

use std::fs;
use std::path::{Path, PathBuf};

use waxwing_runtime::log;

const FILE: &str = "no-group";

#[derive(Debug)]
pub(super) struct NoGroupFile {
    /// `None` without a data directory.
    path: Option<PathBuf>,
    exists: bool,
}

impl NoGroupFile {
    pub(super) fn open(data_dir: Option<&Path>) -> Self {
        let path = data_dir.map(|dir| dir.join(FILE));
        Self { exists: path.as_deref().is_some_and(Path::exists), path }
    }

    pub(super) const fn exists(&self) -> bool {
        self.exists
    }

    /// Creates or removes the file. A failure is logged, and not repeated.
    pub(super) fn set(&mut self, exists: bool) {
        let Some(path) = self.path.as_ref().filter(|_| exists != self.exists) else { return };
        self.exists = exists;
        if let Err(error) = if exists { fs::write(path, "") } else { fs::remove_file(path) } {
            let path = path.display();
            log::warn!(%error, %path, "cannot store whether the cluster has a Raft group");
        }
    }
}
