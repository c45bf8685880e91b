//! The folder in which CI runs, and the records of the steps that have passed there.
//!
//! Invariant: at the start of a run, the folder has exactly the user's files that git does not
//! ignore, and its `target`. Git writes only the files that differ, so Cargo builds only the crates
//! that a change affects. One run at a time uses the folder.

use std::fs::{self, File};
use std::io::Result;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::report::Verdict;
use super::{CiStep, When};
use crate::shell::{Run as _, command};

/// Copies the clone `$0`, with its uncommitted changes, and lists the files with their hashes. The
/// history comes too, because some steps need the commits of releases.
const COPY: &str = r#"
    git init -q
    rm -f .git/*.lock
    git fetch -q --no-tags --depth=2147483647 "$0" HEAD
    tree=$(
        export GIT_INDEX_FILE="$PWD/.git/source-index" GIT_OBJECT_DIRECTORY="$PWD/.git/objects"
        cd "$0" && git read-tree HEAD && git add --all && git write-tree
    )
    git update-ref --no-deref HEAD FETCH_HEAD
    git read-tree --reset -u "$tree"
    git clean -qffdx -e /target
    git ls-files -z --stage"#;

pub(crate) struct Checkout {
    pub(crate) folder: PathBuf,
    /// The output of `git ls-files --stage`.
    files: String,
    _lock: File,
}

impl Checkout {
    /// Brings the checkout in `cache` to the state of a clone. Waits if another run uses it.
    pub(crate) fn of(clone: &Path, cache: &Path) -> Result<Self> {
        let folder = cache.join("checkout");
        fs::create_dir_all(&folder)?;
        let lock = File::create(folder.with_extension("lock"))?;
        if lock.try_lock().is_err() {
            eprintln!("xtask: waiting for another run in {}", folder.display());
            lock.lock()?;
        }
        let files = command("sh -ec").arg(COPY).arg(clone).current_dir(&folder).read()?;
        Ok(Self { folder, files, _lock: lock })
    }

    /// Lets a command run in the checkout, without the user's programs and build folder.
    pub(crate) fn enter<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.current_dir(&self.folder).env_remove("CARGO_TARGET_DIR").env_remove("WAXWING_BIN");
        // Earlier releases and the examples would have debug information.
        command.env("CARGO_INCREMENTAL", "0").env("CARGO_PROFILE_DEV_DEBUG", "false")
    }

    fn records(&self, is_packaged: bool) -> PathBuf {
        self.folder.join("target/ci").join(if is_packaged { "passed-packaged" } else { "passed" })
    }

    /// Returns what a pass depends on: the version, and all files or a slow step's own script.
    fn inputs(&self, step: &CiStep) -> String {
        let is_input = |line: &&str| {
            step.when == When::Gate || line.split_once('\t').is_some_and(|it| step.owns(it.1))
        };
        self.files.split('\0').filter(is_input).chain([env!("CARGO_PKG_VERSION")]).collect()
    }

    pub(crate) fn has_passed(&self, step: &CiStep) -> bool {
        let record = fs::read_to_string(self.records(step.is_packaged).join(step.name));
        record.is_ok_and(|inputs| inputs == self.inputs(step))
    }

    pub(crate) fn record(&self, step: &CiStep, verdict: Verdict) -> Result<()> {
        let folder = self.records(step.is_packaged);
        fs::create_dir_all(&folder)?;
        // A sweep with other seeds would not show that a failed seed is fixed.
        let is_done =
            verdict == Verdict::Passed || verdict == Verdict::Failed && step.when == When::Sweep;
        fs::write(folder.join(step.name), if is_done { self.inputs(step) } else { "no".into() })
    }

    /// Forgets the passes of the packaged program, or those of the debug program.
    pub(crate) fn forget_passes(&self, is_packaged: bool) -> Result<()> {
        let folder = self.records(is_packaged);
        if folder.exists() { fs::remove_dir_all(folder) } else { Ok(()) }
    }
}
