//! Stores the highest incarnation that this node has used.
//!
//! Invariant: the stored number never falls, and it is durable before the node uses the
//! incarnation. So each start has a higher incarnation than the last, even after the clock was set
//! back. An unreadable file is an error and never counts as zero.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use waxwing_base::types::Incarnation;
use waxwing_membership::IncarnationStore;
use waxwing_runtime::files::{TEMPORARY, replace};

const FILE: &str = "incarnation";
const FIRST_WORD: &str = "waxwing-incarnation";
/// The file is one short line. Anything longer is another file.
const LEN_MAX: u64 = 128;

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("cannot create the data directory {path}")]
    Create { path: PathBuf, source: io::Error },
    #[error("cannot read {path}")]
    Read { path: PathBuf, source: io::Error },
    #[error("cannot write {path}, which an earlier start has left; remove it")]
    Write { path: PathBuf, source: io::Error },
    /// The file is unchanged.
    #[error(
        "{path} does not hold an incarnation (found {found:?}); if this node's past is of no \
         concern, remove the file"
    )]
    Corrupt { path: PathBuf, found: String },
}

/// The file in the data directory. One process at a time may use it.
#[derive(Debug)]
pub struct IncarnationFile {
    path: PathBuf,
    highest: AtomicU64,
    /// Held during a write, so that the lower of two numbers cannot be written last.
    writing: Mutex<()>,
}

impl IncarnationFile {
    /// Creates the directory if it is missing. A missing file counts as zero.
    #[expect(clippy::disallowed_methods, reason = "runs at the start")]
    pub fn open(data_dir: &Path) -> Result<Self, IdentityError> {
        fs::create_dir_all(data_dir)
            .map_err(|source| IdentityError::Create { path: data_dir.to_owned(), source })?;
        let path = data_dir.join(FILE);
        let highest = read(&path)?;
        Ok(Self { path, highest: highest.0.into(), writing: Mutex::default() })
    }

    /// Returns the error that `open` or the next write would return, but changes no file.
    #[expect(clippy::disallowed_methods, reason = "no node calls it")]
    pub fn check(data_dir: &Path) -> Result<(), IdentityError> {
        let path = data_dir.join(FILE);
        read(&path)?;
        let path = path.with_extension(TEMPORARY);
        match File::options().write(true).open(&path) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(IdentityError::Write { path, source })
            }
            _ => Ok(()),
        }
    }
}

impl IncarnationStore for IncarnationFile {
    fn highest(&self) -> Incarnation {
        Incarnation(self.highest.load(Ordering::Acquire))
    }

    fn store(&self, incarnation: Incarnation) -> io::Result<()> {
        let _writing = self.writing.lock();
        if incarnation <= self.highest() {
            return Ok(());
        }
        replace(&self.path, &format!("{FIRST_WORD} {incarnation}\n"))?;
        self.highest.store(incarnation.0, Ordering::Release);
        Ok(())
    }
}

#[expect(clippy::disallowed_methods, reason = "runs at the start")]
fn read(path: &Path) -> Result<Incarnation, IdentityError> {
    let failed = |source| IdentityError::Read { path: path.to_owned(), source };
    let corrupt = |found: &str| IdentityError::Corrupt {
        path: path.to_owned(),
        found: found.chars().take(40).collect(),
    };
    match fs::metadata(path) {
        Ok(meta) if meta.len() > LEN_MAX => return Err(corrupt("a file that is too long")),
        Ok(_) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Incarnation(0)),
        Err(error) => return Err(failed(error)),
    }
    let bytes = fs::read(path).map_err(failed)?;
    let text = String::from_utf8_lossy(&bytes);
    text.strip_suffix('\n')
        .and_then(|line| line.strip_prefix(FIRST_WORD)?.strip_prefix(' '))
        .filter(|number| number.bytes().all(|byte| byte.is_ascii_digit()))
        .and_then(|number| number.parse().ok())
        .map(Incarnation)
        .ok_or_else(|| corrupt(&text))
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "a test may wait for a disk")]
mod tests {
    use super::*;

    #[test]
    fn stored_incarnation_never_falls() {
        let dir = tempfile::tempdir().unwrap();
        let at = dir.path().join("deep/er");
        let file = IncarnationFile::open(&at).unwrap();
        assert_eq!(file.highest(), Incarnation(0));
        for (store, then) in [(7, 7), (3, 7), (u64::MAX, u64::MAX)] {
            file.store(Incarnation(store)).unwrap();
            assert_eq!(file.highest(), Incarnation(then));
            assert_eq!(IncarnationFile::open(&at).unwrap().highest(), Incarnation(then));
        }
        assert!(!at.join("incarnation.tmp").exists());
    }

    #[test]
    fn corrupt_file_is_reported_with_its_path() {
        let long = "9".repeat(500);
        for text in [
            "",
            "7",
            "waxwing-incarnation",
            "waxwing-incarnation 7",
            "waxwing-incarnation +7\n",
            "waxwing-incarnation -7\n",
            "waxwing-incarnation 99999999999999999999\n",
            "waxwing-incarnation 7\n\n",
            "\u{0}\u{0}\u{0}",
            &long,
        ] {
            let dir = tempfile::tempdir().unwrap();
            fs::write(dir.path().join(FILE), text).unwrap();
            let error = IncarnationFile::open(dir.path()).unwrap_err();
            assert!(matches!(error, IdentityError::Corrupt { .. }), "{text:?}: {error}");
            assert!(error.to_string().contains("incarnation"), "{error}");
        }
    }

    #[test]
    fn file_as_data_directory_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("file");
        fs::write(&file, "x").unwrap();
        assert!(matches!(IncarnationFile::open(&file), Err(IdentityError::Create { .. })));
    }
}
