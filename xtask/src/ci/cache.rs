//! What CI keeps between runs, outside of the clone: its checkout, and the programs of releases.
//!
//! Invariant: all clones can share the folder, and it can be deleted.

use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::io::Result;
use std::path::{Path, PathBuf};
use std::{env, fs, process};

use crate::workspace::target;

/// Returns the user's cache. A user without a home has it in the build folder.
pub(crate) fn folder() -> Result<PathBuf> {
    let folder = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|it| it.is_absolute());
    let folder = folder.or_else(|| Some(env::home_dir()?.join(".cache")));
    let folder = folder.map(|it| it.join("waxwing-ci"));
    let folder = folder.filter(|it| fs::create_dir_all(it).is_ok());
    let folder = folder.unwrap_or_else(|| target("ci/cache"));
    fs::create_dir_all(&folder).map(|()| folder)
}

/// Returns the path of a file whose name has a hash of its inputs.
pub(super) fn file(name: &str, inputs: impl Hash) -> Result<PathBuf> {
    let mut hasher = DefaultHasher::new();
    inputs.hash(&mut hasher);
    Ok(folder()?.join(format!("{name}.{:016x}", hasher.finish())))
}

/// Copies a file, so that the copy appears only when it is complete.
pub(super) fn copy_atomically(from: &Path, to: &Path) -> Result<()> {
    let partial = to.with_extension(format!("partial-{}", process::id()));
    fs::copy(from, &partial).and_then(|_| fs::rename(&partial, to))
}
