//! The folders and packages of the workspace.

use std::io::{Error, Result};
use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::shell::{Run as _, command};

pub(crate) fn root() -> PathBuf {
    // The variable of the run comes first, because a build folder can be a copy from elsewhere.
    let folder = env::var_os("CARGO_MANIFEST_DIR");
    let mut folder = PathBuf::from(folder.unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into()));
    folder.pop();
    folder
}

/// Returns the full path of something in Cargo's build folder.
pub(crate) fn target(path: impl AsRef<Path>) -> PathBuf {
    root().join(env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into())).join(path)
}

/// Returns this machine's target, such as `x86_64-unknown-linux-gnu`.
pub(crate) fn host() -> Result<String> {
    command("rustc --print host-tuple").read()
}

/// Returns the names of the files and folders in a folder, sorted.
pub(crate) fn names_in(folder: &Path) -> Result<Vec<String>> {
    let entries = fs::read_dir(folder)
        .map_err(|error| Error::other(format!("can't read {}: {error}", folder.display())))?;
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<Result<Vec<_>>>()?;
    names.sort();
    Ok(names)
}

#[derive(Debug, PartialEq)]
pub(crate) struct Package {
    pub(crate) name: String,
    /// Relative to the root, and empty for the package `waxwing`.
    pub(crate) folder: PathBuf,
}

impl Package {
    pub(crate) fn has_library(&self) -> bool {
        self.folder.join("src/lib.rs").exists()
    }
}

pub(crate) fn packages() -> Result<Vec<Package>> {
    let root = root();
    let tree = command("cargo tree --workspace --depth 0 --prefix none").read()?;
    // A line is `NAME vVERSION (FOLDER)`.
    let package = |line: &str| {
        let (name, rest) = line.split_once(' ')?;
        let folder = Path::new(rest.split_once('(')?.1.strip_suffix(')')?);
        Some(Package { name: name.to_owned(), folder: folder.strip_prefix(&root).ok()?.into() })
    };
    Ok(tree.lines().filter_map(package).collect())
}

/// Returns Cargo's options for the integration tests and the examples that have `test = true`.
pub(crate) fn test_targets() -> Result<Vec<String>> {
    let metadata = command("cargo metadata --format-version=1 --no-deps").read()?;
    // A target is `{"kind":["test"],…,"name":"node",…,"test":true}`.
    let option = |target: &str| {
        let (kind, fields) = target.split_once('"')?;
        let name = fields.split_once(r#""name":""#)?.1.split_once('"')?.0;
        let has_tests = fields.split_once(r#""test":"#)?.1.starts_with("true");
        (has_tests && ["test", "example"].contains(&kind)).then(|| format!("--{kind}={name}"))
    };
    Ok(metadata.split(r#"{"kind":[""#).skip(1).filter_map(option).collect())
}

/// Returns the packages to which these files belong.
pub(crate) fn owners<'a>(packages: &'a [Package], files: &[&str]) -> Vec<&'a Package> {
    const OF_ALL: [&str; 4] = ["Cargo.toml", "Cargo.lock", "clippy.toml", "rustfmt.toml"];
    // Folders outside of a package that it compiles, or that its unit tests read.
    let others = |package: &Package| match package.name.as_str() {
        "waxwing" => &["src", "tests", "examples", "testdata", "fuzz"][..],
        "waxwing-proto" => &["proto"],
        "xtask" => &["scripts"],
        _ => &[],
    };
    let owns = |package: &Package, file: &str| {
        OF_ALL.contains(&file)
            || package.folder != Path::new("") && Path::new(file).starts_with(&package.folder)
            || others(package).iter().any(|folder| Path::new(file).starts_with(folder))
    };
    packages.iter().filter(|package| files.iter().any(|file| owns(package, file))).collect()
}
