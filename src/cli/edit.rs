//! Changes files that nodes read, such as the access file. Each change is atomic, and only one
//! command at a time changes a file.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use waxwing_runtime::supervise::Clock;

/// How long to wait for the lock. A change takes milliseconds. But every process that can read the
/// directory can also lock it, for any time.
const LOCK_WAIT_MAX: Duration = Duration::from_secs(10);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Lock on a file that is being changed. It locks the directory, because each change replaces the
/// file and the first one creates it.
#[derive(Debug)]
pub(super) struct Editing {
    path: PathBuf,
    _folder: File,
}

impl Editing {
    /// Waits until no other command changes the file, for ten seconds at most.
    pub(super) fn begin(path: &Path) -> anyhow::Result<Self> {
        Self::begin_within(path, LOCK_WAIT_MAX)
    }

    fn begin_within(path: &Path, wait: Duration) -> anyhow::Result<Self> {
        // Follows symbolic links, so that the change does not replace the link.
        let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
        let folder = folder.unwrap_or_else(|| Path::new(".")).to_owned();
        let shown = folder.display();
        let open = File::open(&folder).with_context(|| format!("lock {shown}"))?;
        let clock = Clock::new();
        let until = clock.now() + wait;
        loop {
            match open.try_lock() {
                Ok(()) => return Ok(Self { path, _folder: open }),
                Err(TryLockError::WouldBlock) if clock.now() < until => pause(),
                Err(TryLockError::WouldBlock) => anyhow::bail!(
                    "another process has locked {shown} for {} s, so nothing was changed; find the process with: lsof {shown}",
                    wait.as_secs()
                ),
                Err(error) => return Err(error).with_context(|| format!("lock {shown}")),
            }
        }
    }

    pub(super) fn write(self, text: &str) -> anyhow::Result<()> {
        // Keeps the owner and the mode. The nodes may run as another user than this command.
        let as_before = |temporary: &Path| match fs::metadata(&self.path) {
            Ok(found) => {
                std::os::unix::fs::chown(temporary, Some(found.uid()), Some(found.gid()))?;
                fs::set_permissions(temporary, found.permissions())
            }
            Err(_) => Ok(()),
        };
        replace(&self.path, text, 0o600, as_before)
    }
}

/// Replaces a file atomically: a node reads either the old or the new content. `finish` can change
/// the new file before it replaces the old one.
pub(super) fn replace(
    path: &Path,
    text: &str,
    mode: u32,
    finish: impl FnOnce(&Path) -> io::Result<()>,
) -> anyhow::Result<()> {
    let temporary = path.with_extension("new");
    let write = || {
        // An interrupted run may have left this file, with another mode.
        match fs::remove_file(&temporary) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut file =
            OpenOptions::new().write(true).create_new(true).mode(mode).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        finish(&temporary)?;
        fs::rename(&temporary, path)
    };
    write().with_context(|| format!("write {}", path.display()))
}

#[expect(clippy::disallowed_methods, reason = "a file lock can't be awaited with a timeout")]
fn pause() {
    std::thread::sleep(LOCK_RETRY_INTERVAL);
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::Editing;

    #[test]
    fn held_lock_fails_after_the_timeout() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("access.toml");
        let held = Editing::begin(&path).unwrap();
        let refused = Editing::begin_within(&path, Duration::ZERO).unwrap_err();
        assert!(refused.to_string().contains("another process has locked"), "{refused}");
        drop(held);
        assert!(Editing::begin_within(&path, Duration::ZERO).is_ok());
    }
}
