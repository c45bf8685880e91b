//! The steps that compare the program and the clients with the latest release. Each release has
//! a folder `testdata/released/VERSION-COMMIT`.

use std::fs;
use std::io::{Error, Result};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::cache;
use super::steps::{node, python_script, script};
use crate::apt::{self, optional};
use crate::shell::{Run as _, command, is_not_run, not_run};
use crate::workspace::{names_in, target};

/// Runs `check` for the latest release, if this clone has its commit.
fn with_latest(check: impl FnOnce(&Release) -> Result<()>) -> Result<()> {
    let release = Release::latest()?;
    let commit = &release.commit;
    if !command("git cat-file -e").arg(format!("{commit}^{{commit}}")).succeeds() {
        println!("release {commit}: not run (it needs a clone with the complete history)");
        return Err(not_run());
    }
    check(&release)
}

/// Adds the sources of the latest release to the arguments of a check, if this clone has them.
fn add_sources(purpose: &str, check: &mut Command) -> Result<()> {
    let added = with_latest(|release| release.extract(purpose).map(|it| _ = check.arg(it)));
    added.or_else(|error| if is_not_run(&error) { Ok(()) } else { Err(error) })
}

struct Release {
    version: Vec<u32>,
    commit: String,
    files: PathBuf,
}

impl Release {
    fn latest() -> Result<Self> {
        let folder = Path::new("testdata/released");
        let release = |name: &String| {
            let (version, commit) = name.rsplit_once('-')?;
            let version = version.split('.').map_while(|number| number.parse().ok()).collect();
            Some(Self { version, commit: commit.to_owned(), files: folder.join(name) })
        };
        let latest =
            names_in(folder)?.iter().filter_map(release).max_by_key(|it| it.version.clone());
        latest.ok_or_else(|| Error::other("testdata/released has no release"))
    }

    /// Extracts the sources, and returns their folder. Each `purpose` has a folder of its own.
    fn extract(&self, purpose: &str) -> Result<PathBuf> {
        let sources = target(format!("ci/released/{}-{purpose}", self.commit));
        let archive = sources.with_extension("tar");
        fs::create_dir_all(&sources)?;
        command("git archive --output").arg(&archive).arg(&self.commit).run()?;
        // With the old times of the files, Cargo would use any earlier build of the same version.
        command("tar --touch -xf").arg(&archive).arg("-C").arg(&sources).run()?;
        fs::remove_file(archive)?;
        Ok(sources)
    }

    fn program(&self) -> PathBuf {
        target(format!("ci/released/waxwing-{}", self.commit))
    }
}

pub(super) fn build() -> Result<()> {
    let folder = target("ci/released/target");
    with_latest(|release| {
        let cached = cache::file("waxwing", &release.commit)?;
        if !cached.exists() {
            let mut cargo = command("cargo build --locked --bin waxwing --target-dir");
            cargo.arg(&folder).current_dir(release.extract("program")?).run()?;
            cache::copy_atomically(&folder.join("debug/waxwing"), &cached)?;
        }
        fs::create_dir_all(target("ci/released"))?;
        fs::copy(cached, release.program()).map(drop)
    })
}

pub(super) fn interface() -> Result<()> {
    let mut program = script("scripts/checks/interface.py");
    program.arg(node()).arg("--released");
    program.arg(Release::latest()?.files.join("interface.txt"));
    let mut clients = python_script("scripts/checks/released_clients.py items");
    add_sources("items", &mut clients)?;
    program.run().and(clients.run())
}

pub(super) fn upgrade() -> Result<()> {
    with_latest(|release| {
        let program = release.program();
        if fs::read(&program)? == fs::read(node())? {
            return Err(Error::other(format!("{} is a released program", node().display())));
        }
        script("scripts/checks/upgrade.py").args([&program, &node(), &release.files]).run()
    })
}

pub(super) fn kubernetes() -> Result<()> {
    apt::install(&[optional("test -x /usr/sbin/nft", "nftables")])?;
    with_latest(|release| {
        let arguments = [release.program(), release.extract("chart")?, node()];
        python_script("scripts/checks/deploy_kubernetes.py").args(arguments).run()
    })
}

pub(super) fn database_upgrade() -> Result<()> {
    with_latest(|release| {
        python_script("scripts/checks/database_upgrade.py").args([release.program(), node()]).run()
    })
}

pub(super) fn state() -> Result<()> {
    with_latest(|release| {
        let mut check = python_script("scripts/checks/state_faults.py");
        check.arg(node()).env("RELEASED_BIN", release.program()).run()
    })
}

pub(super) fn rollback() -> Result<()> {
    with_latest(|release| {
        python_script("scripts/checks/deploy_rollback.py").args([node(), release.program()]).run()
    })
}

pub(super) fn latest_clients() -> Result<()> {
    with_latest(|release| {
        let arguments = [node(), release.extract("clients")?];
        python_script("scripts/checks/released_clients.py tests").args(arguments).run()
    })
}

pub(super) fn untidy() -> Result<()> {
    let mut check = script("scripts/checks/untidy/run.mjs");
    check.arg(node()).arg(".");
    add_sources("untidy", &mut check)?;
    check.run()
}
