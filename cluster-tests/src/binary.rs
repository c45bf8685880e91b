//! Builds the programs under test: `waxwing` and examples of the workspace.
//!
//! Cargo does not build another package's binary for a test, and an existing binary in the target
//! directory may be stale. So each program is built once per test run. `WAXWING_BIN` names a
//! `waxwing` to use instead.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Returns the path of `waxwing`. Panics if it can't be built; cargo prints the reason to stderr.
pub fn path() -> &'static Path {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    // The runner of the tests sets the second variable for tests of the package `waxwing`.
    let given = || ["WAXWING_BIN", "CARGO_BIN_EXE_waxwing"].into_iter().find_map(std::env::var_os);
    BINARY.get_or_init(|| match given() {
        Some(path) => PathBuf::from(path),
        // Including a small test enables the same features as `cargo test --workspace`, so that
        // nothing is built twice.
        None => build(&["--bin", "waxwing", "--test", "layers"]).join("waxwing"),
    })
}

/// Builds an example of any package of the workspace and returns its path. Panics if it can't be
/// built.
pub fn example(name: &str) -> PathBuf {
    build(&["--example", name]).join("examples").join(name)
}

/// Builds `targets` in the target directory and with the profile of this test, to reuse what has
/// been built. Returns the folder of the profile.
fn build(targets: &[&str]) -> PathBuf {
    let exe = std::env::current_exe().expect("get the path of this test");
    // TARGET[/TRIPLE]/PROFILE/build/PACKAGE/HASH/out/cluster-HASH
    let profile_dir =
        exe.ancestors().nth(5).expect("tests are built below PROFILE/build").to_path_buf();
    let parent_dir = profile_dir.parent().expect("the profile's folder is in the target directory");
    let profile = match profile_dir.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "dev",
        Some(name) => name,
    };

    // nextest runs each test in a process of its own. The first one builds, and notes the run.
    let note = profile_dir.join(format!(".{}-built", targets[1]));
    let lock = File::options().create(true).append(true).open(&note).expect("open the note");
    lock.lock().expect("lock the note");
    let run = std::env::var("NEXTEST_RUN_ID").ok();
    if run.is_some() && run == std::fs::read_to_string(&note).ok() {
        return profile_dir;
    }

    let mut cargo = Command::new(env!("CARGO"));
    // The packages in a build determine the features of its dependencies, so build the workspace.
    cargo.args(["build", "--quiet", "--workspace"]).args(targets);
    cargo.args(["--profile", profile]);
    cargo.current_dir(
        Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package is in the workspace"),
    );
    // Cargo writes `.rustc_info.json` only at the top of the target directory. `CACHEDIR.TAG` is
    // missing if cargo did not create the directory.
    let is_top = |dir: &Path| dir.join(".rustc_info.json").exists();
    match (parent_dir.file_name(), parent_dir.parent()) {
        (Some(triple), Some(target)) if !is_top(parent_dir) && is_top(target) => {
            cargo.arg("--target").arg(triple).arg("--target-dir").arg(target);
        }
        _ => {
            cargo.arg("--target-dir").arg(parent_dir);
        }
    }
    // Cargo sets these for the test. With them, it would build `ring` and all its users again.
    for (name, _) in std::env::vars() {
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    let status = cargo.status().expect("run cargo");
    assert!(status.success(), "cargo could not build {targets:?}: {status}");
    std::fs::write(&note, run.unwrap_or_default()).expect("write the note");
    profile_dir
}
