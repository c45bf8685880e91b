//! A directory with the log and the data directory of each node. It is removed after a clean end,
//! and kept after a failure.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use waxwing_base::types::NodeName;

/// Lines of a log that are shown when its node fails.
const TAIL_LINES: usize = 5;
const TAIL_BYTES: u64 = 4_096;
const READ_BYTES_MAX: u64 = 1 << 20;
const TRIES_MAX: u32 = 100;

#[derive(Debug)]
pub(super) struct Logs {
    dir: PathBuf,
}

impl Logs {
    pub(super) fn create() -> io::Result<Self> {
        let mut tries = 0;
        loop {
            let name = match tries {
                0 => format!("waxwing-dev-{}", std::process::id()),
                n => format!("waxwing-dev-{}-{n}", std::process::id()),
            };
            let dir = std::env::temp_dir().join(name);
            // The directory is private, because logs show what clients do. An existing one is never
            // used, because another user may have created it.
            match DirBuilder::new().mode(0o700).create(&dir) {
                Ok(()) => return Ok(Self { dir }),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists && tries < TRIES_MAX => {
                    tries += 1;
                }
                Err(error) => return Err(error),
            }
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.dir
    }

    /// Opens a log for appending, so that a restarted node continues it.
    pub(super) fn open(&self, node: &NodeName) -> io::Result<File> {
        File::options().create(true).append(true).open(self.file(node))
    }

    /// The size of a log in bytes.
    pub(super) fn size(&self, node: &NodeName) -> u64 {
        fs::metadata(self.file(node)).map_or(0, |file| file.len())
    }

    /// The log from this byte on. Empty if it can't be read.
    pub(super) fn since(&self, node: &NodeName, start: u64) -> String {
        let read = || -> io::Result<Vec<u8>> {
            let mut file = File::open(self.file(node))?;
            file.seek(SeekFrom::Start(start))?;
            let mut text = Vec::new();
            file.take(READ_BYTES_MAX).read_to_end(&mut text)?;
            Ok(text)
        };
        String::from_utf8_lossy(&read().unwrap_or_default()).into_owned()
    }

    /// The last lines, indented.
    pub(super) fn tail(&self, node: &NodeName) -> String {
        let text = self.since(node, self.size(node).saturating_sub(TAIL_BYTES));
        let mut lines: Vec<&str> = text.lines().rev().take(TAIL_LINES).collect();
        lines.reverse();
        lines.into_iter().map(|line| format!("  {line}\n")).collect()
    }

    pub(super) fn remove(&self) {
        // If this fails, the files remain in the directory for temporary files.
        let _ = fs::remove_dir_all(&self.dir);
    }

    fn file(&self, node: &NodeName) -> PathBuf {
        self.dir.join(format!("{node}.log"))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use waxwing_base::types::NodeName;

    use super::Logs;

    #[test]
    fn logs_are_appended_and_removed() {
        let logs = Logs::create().unwrap();
        let other = Logs::create().unwrap();
        assert_ne!(logs.path(), other.path());
        let name = NodeName::parse("a").unwrap();
        assert_eq!(logs.tail(&name), "");
        for line in 1..=7 {
            writeln!(logs.open(&name).unwrap(), "line {line}").unwrap();
        }
        assert_eq!(logs.tail(&name), "  line 3\n  line 4\n  line 5\n  line 6\n  line 7\n");
        logs.remove();
        other.remove();
        assert!(!logs.path().exists());
    }
}
