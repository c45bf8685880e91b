//! Finds the files that a change touches, with git.

use std::io::{Error, Result};
use std::path::Path;
use std::process::Command;

use crate::shell::{Run as _, command};

fn git(repository: &Path, words: &str) -> Command {
    let mut git = command(&format!("git {words}"));
    git.current_dir(repository);
    git
}

fn files(git: &mut Command) -> Result<Vec<String>> {
    Ok(git.read()?.split_terminator('\0').map(str::to_owned).collect())
}

/// Returns the files that differ from the upstream main, with or without a commit. Returns `None`
/// if there is no main to compare with, as in a source archive.
pub(crate) fn against_main(repository: &Path) -> Result<Option<Vec<String>>> {
    let git = |words| git(repository, words);
    // An archive can be inside the repository of another project.
    if !repository.join(".git").exists() {
        return Ok(None);
    }
    let exists = |branch: &&str| git("merge-base HEAD").arg(branch).succeeds();
    let Some(main) = ["main@{upstream}", "origin/main", "main"].into_iter().find(exists) else {
        return Ok(None);
    };
    let mut changed = files(git("diff -z --name-only --no-renames --merge-base").arg(main))?;
    changed.extend(files(&mut git("ls-files -z --others --exclude-standard"))?);
    Ok(Some(changed))
}

/// Like [`against_main`]. If no file differs, returns the files of the last day's commits.
pub(crate) fn recent(repository: &Path) -> Result<Vec<String>> {
    const LAST_DAY: &str =
        "log -z --name-only --no-renames --format= --diff-merges=first-parent --since=24.hours";
    match against_main(repository)? {
        Some(changed) if changed.is_empty() => files(&mut git(repository, LAST_DAY)),
        changed => Ok(changed.unwrap_or_default()),
    }
}

/// Returns the current commit, or an error if the files differ from it.
pub(crate) fn clean_commit(repository: &Path) -> Result<String> {
    if !repository.join(".git").exists() {
        return Err(Error::other("this is no clone; clone the repository with git"));
    }
    let changes = git(repository, "status --porcelain --untracked-files=normal").read()?;
    if !changes.is_empty() {
        return Err(Error::other(format!("commit or remove these changes first:\n{changes}")));
    }
    git(repository, "rev-parse --short=8 HEAD").read()
}
