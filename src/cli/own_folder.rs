//! The folder `.waxwing` of a project. It has secrets and data, so Git must ignore it.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

/// Creates the folder if it is missing, and returns its absolute path.
pub(super) fn create(folder: &Path) -> anyhow::Result<PathBuf> {
    let create = || {
        fs::create_dir_all(folder)?;
        if !folder.join(".gitignore").exists() {
            fs::write(folder.join(".gitignore"), "*\n")?;
        }
        fs::canonicalize(folder)
    };
    create().with_context(|| format!("create the folder {}", folder.display()))
}
