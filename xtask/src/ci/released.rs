//! The steps that compare the program and the clients with earlier releases. Each release has a
//! folder `testdata/released/VERSION-COMMIT`.

use std::fs::{self, Permissions};
use std::io::{Error, Result};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use super::steps::{node, python_script, script};
use crate::shell::{Run as _, command};
use crate::workspace::{names_in, root, target};

struct Release {
    files: PathBuf,
    commit: String,
}

impl Release {
    fn all() -> Result<Vec<Self>> {
        let folder = Path::new("testdata/released");
        let release = |name: &String| {
            Some(Self { files: folder.join(name), commit: name.rsplit_once('-')?.1.to_owned() })
        };
        Ok(names_in(folder)?.iter().filter_map(release).collect())
    }

    /// Returns the releases whose commits this clone has.
    fn extracted() -> Result<impl Iterator<Item = Self>> {
        Ok(Self::all()?.into_iter().filter(|release| release.sources().exists()))
    }

    fn sources(&self) -> PathBuf {
        target("ci").join(&self.commit)
    }

    fn program(&self) -> PathBuf {
        target(format!("ci/waxwing-{}", self.commit))
    }
}

pub(super) fn extract() -> Result<()> {
    for release in Release::all()?.iter().filter(|release| !release.sources().exists()) {
        let commit = &release.commit;
        if !command("git cat-file -e").arg(format!("{commit}^{{commit}}")).succeeds() {
            println!("upgrade and clients of {commit}: not run (this clone lacks the commit)");
            continue;
        }
        let (archive, unfinished) = (target("ci/release.tar"), target("ci/release"));
        fs::create_dir_all(&unfinished)?;
        command("git archive --output").arg(&archive).arg(commit).run()?;
        // With the old times of the files, Cargo would use any earlier build of the same version.
        command("tar --touch -xf").arg(&archive).arg("-C").arg(&unfinished).run()?;
        fs::remove_file(archive)?;
        fs::rename(unfinished, release.sources())?;
    }
    Ok(())
}

/// Builds the programs in the folder of the current build, to reuse its dependencies. So they get
/// the current features and profiles, but keep the released versions of the dependencies.
///
/// Crates that the current build lacks are not optimized. A profile can't say that: with another
/// one, Cargo would build the shared crates again. It does not notice a wrapper of the compiler.
pub(super) fn build() -> Result<()> {
    let unoptimized = target("ci/rustc-unoptimized");
    fs::write(&unoptimized, "#!/bin/sh\nexec \"$@\" -C opt-level=0\n")?;
    fs::set_permissions(&unoptimized, Permissions::from_mode(0o755))?;
    let current = fs::read_to_string("Cargo.toml")?;
    for release in Release::extracted()?.filter(|release| !release.program().exists()) {
        let name = format!("waxwing-{}", release.commit);
        let released = command("git show").arg(format!("{}:Cargo.toml", release.commit)).read()?;
        fs::write(release.sources().join("Cargo.toml"), manifest(&released, &current, &name))?;
        let locked = command("git show").arg(format!("{}:Cargo.lock", release.commit)).read()?;
        let current_lock = fs::read_to_string("Cargo.lock")?;
        // The current file also has the versions of the packages that `manifest` adds.
        let lock = if has_same_versions(&locked, &current_lock) { current_lock } else { locked };
        fs::write(release.sources().join("Cargo.lock"), lock)?;
        command("cargo build --workspace --example")
            .arg(&name)
            .current_dir(release.sources())
            .env("CARGO_TARGET_DIR", target(""))
            .env("RUSTC_WRAPPER", &unoptimized)
            .run()?;
        fs::copy(target("debug/examples").join(name), release.program())?;
    }
    Ok(())
}

/// Whether each package of a registry that both lock files have still has its released version.
pub(crate) fn has_same_versions(released: &str, current: &str) -> bool {
    let packages = released.split("[[package]]\n").filter(|entry| entry.contains("\nsource = "));
    packages.filter_map(|entry| entry.split_once("source = ")).all(|(name_and_version, _)| {
        let name = name_and_version.split_inclusive('\n').next().unwrap_or_default();
        current.contains(name_and_version) || !current.contains(name)
    })
}

/// Returns the released manifest with the current profiles, which are at the end of both.
///
/// The program becomes an example with another name, so that it does not replace the current one.
fn manifest(released: &str, current: &str, name: &str) -> String {
    let start = |manifest: &str| manifest.find("\n[profile.").unwrap_or(manifest.len());
    let (released, profiles) = (&released[..start(released)], &current[start(current)..]);
    let features = root().join("crates/test-features");
    format!(
        "{released}
        [dev-dependencies.current-features]
        package = 'test-features'
        path = {features:?}
        [[example]]
        name = '{name}'
        path = 'src/main.rs'
        {profiles}"
    )
}

pub(super) fn interface() -> Result<()> {
    Release::all()?.iter().try_for_each(|release| {
        let released = release.files.join("interface.txt");
        script("scripts/checks/interface.py").arg(node()).arg("--released").arg(released).run()
    })
}

pub(super) fn upgrade() -> Result<()> {
    Release::extracted()?.try_for_each(|release| {
        if fs::read(release.program())? == fs::read(node())? {
            return Err(Error::other(format!("{} is a released program", node().display())));
        }
        script("scripts/checks/upgrade.py").args([release.program(), node(), release.files]).run()
    })
}

pub(super) fn clients() -> Result<()> {
    Release::extracted()?.filter(|release| release.sources().join("clients").exists()).try_for_each(
        |release| {
            python_script("scripts/checks/released_clients.py").args([node(), release.sources()]).run()
        },
    )
}
