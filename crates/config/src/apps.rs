//! Reads the application's file, and notices when it or the cluster secret changes.
//!
//! The files are polled. File notifications would miss some changes: links that a mount replaces,
//! network file systems, and editors that rename files.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use waxwing_base::dotenv;
use waxwing_rights::apps::{Apps, Variables};
use waxwing_runtime::files;

use super::fault::{Faults, Origin};
use super::load::read_file;

/// Reads and checks an application's file. See `Apps::parse` for `variables`.
pub fn read_apps(path: &Path, variables: Option<Variables<'_>>) -> Result<Apps, Faults> {
    let text = read_file(path).map_err(|what| vec![(0, what)]);
    text.and_then(|text| Apps::parse(&text, variables)).map_err(|errors| {
        let mut faults = Faults::default();
        for (line, what) in errors {
            faults.add(&Origin::File { path: path.into(), line }, "", what);
        }
        faults
    })
}

/// The `.env` beside an application's file.
pub fn dotenv_beside(app_file: &Path) -> PathBuf {
    app_file.with_file_name(dotenv::FILE)
}

/// The text of a `.env`. It is empty if there is no such file.
pub fn read_dotenv(path: &Path) -> Result<String, String> {
    // A virtual environment of Python can have this name.
    if !path.is_file() {
        return Ok(String::new());
    }
    read_file(path).map_err(|what| format!("{} {what}", path.display()))
}

/// Some files, and their state when they were last read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileStates(Vec<(PathBuf, Option<FileStamp>)>);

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

impl FileStamp {
    fn of(file: &Path) -> Option<Self> {
        let found = std::fs::metadata(file).ok()?;
        Some(Self {
            inode: found.ino(),
            len: found.len(),
            modified: (found.mtime(), found.mtime_nsec()),
            changed: (found.ctime(), found.ctime_nsec()),
        })
    }
}

impl FileStates {
    /// These files, as if they did not exist.
    pub fn unread(files: impl IntoIterator<Item = PathBuf>) -> Self {
        Self(files.into_iter().map(|file| (file, None)).collect())
    }

    pub fn of(files: impl IntoIterator<Item = PathBuf>) -> Self {
        Self(files.into_iter().map(|file| (file.clone(), FileStamp::of(&file))).collect())
    }

    /// The current state of the same files.
    #[must_use]
    pub fn current(&self) -> Self {
        Self::of(self.0.iter().map(|(file, _)| file.clone()))
    }

    /// Like `current`, outside the worker threads. It does not return while a volume hangs.
    pub async fn sample(&self) -> Self {
        let mut states = Vec::new();
        for (path, _) in &self.0 {
            // A cancelled sample may still have its thread.
            files::wait_while_hung(path).await;
            let file = path.clone();
            states.push(files::call(path, move || (file.clone(), FileStamp::of(&file))).await);
        }
        Self(states)
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
