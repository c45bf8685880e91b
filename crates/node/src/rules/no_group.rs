//! The file by which a node remembers that its cluster had no Raft group. Such a node has no rules
//! to wait for if it restarts while all other members are down.

use std::path::Path;

use crate::background_file::BackgroundFile;

const FILE: &str = "no-group";

#[derive(Debug)]
pub(super) struct NoGroupFile {
    /// `None` without a data directory.
    file: Option<BackgroundFile>,
    exists: bool,
}

impl NoGroupFile {
    #[expect(clippy::disallowed_methods, reason = "runs at the start")]
    pub(super) fn open(data_dir: Option<&Path>) -> Self {
        let path = data_dir.map(|dir| dir.join(FILE));
        Self {
            exists: path.as_deref().is_some_and(Path::exists),
            file: path.map(BackgroundFile::new),
        }
    }

    pub(super) const fn exists(&self) -> bool {
        self.exists
    }

    /// Creates or removes the file. A failure is logged, and not repeated.
    pub(super) fn set(&mut self, exists: bool) {
        if let Some(file) = self.file.as_ref().filter(|_| exists != self.exists) {
            self.exists = exists;
            file.set(exists.then(String::new));
        }
    }
}
