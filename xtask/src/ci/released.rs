//! The steps that compare the program and the clients with earlier releases. Each release has a
//! folder `testdata/released/VERSION-COMMIT`.

use std::fs;
use std::io::{Error, Result};
use std::path::{Path, PathBuf};

use super::cache::{Cache, write_atomically};
use super::steps::{eslint, node, python_script, script};
use crate::apt::{self, optional};
use crate::shell::{Run as _, command, is_not_run, not_run};
use crate::workspace::{names_in, target};

/// The releases that a step checks.
#[derive(Clone, Copy)]
pub(super) enum Releases {
    Latest,
    Older,
    /// The releases from this version on.
    Since([u32; 3]),
}

impl Releases {
    /// Runs `check` for each release whose commit this clone has.
    fn each(self, mut check: impl FnMut(&Release) -> Result<()>) -> Result<()> {
        let all = Release::all()?;
        let (older, latest) = all.split_at(all.len().saturating_sub(1));
        let releases = match self {
            Self::Latest => latest,
            Self::Older => older,
            Self::Since(version) => &all[all.partition_point(|it| *it.version < version[..])..],
        };
        let mut result = Err(not_run());
        for release in releases {
            let commit = &release.commit;
            if command("git cat-file -e").arg(format!("{commit}^{{commit}}")).succeeds() {
                check(release)?;
                result = Ok(());
            } else {
                println!("release {commit}: not run (it needs a clone with the complete history)");
            }
        }
        result
    }
}

struct Release {
    version: Vec<u32>,
    commit: String,
    files: PathBuf,
}

impl Release {
    /// Returns the releases, sorted by version.
    fn all() -> Result<Vec<Self>> {
        let folder = Path::new("testdata/released");
        let release = |name: &String| {
            let (version, commit) = name.rsplit_once('-')?;
            let version = version.split('.').map_while(|number| number.parse().ok()).collect();
            Some(Self { version, commit: commit.to_owned(), files: folder.join(name) })
        };
        let mut all: Vec<_> = names_in(folder)?.iter().filter_map(release).collect();
        all.sort_by(|one, other| one.version.cmp(&other.version));
        Ok(all)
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
    Releases::Latest.each(|release| {
        let cached = Cache::open()?.file(&format!("waxwing-{}", release.commit), ());
        if !cached.exists() {
            let mut cargo = command("cargo build --locked --bin waxwing --target-dir");
            cargo.arg(&folder).current_dir(release.extract("program")?).run()?;
            write_atomically(&cached, |to| fs::copy(folder.join("debug/waxwing"), to).map(drop))?;
        }
        fs::create_dir_all(target("ci/released"))?;
        fs::copy(cached, release.program()).map(drop)
    })
}

pub(super) fn interface() -> Result<()> {
    Release::all()?.iter().try_for_each(|release| {
        let released = release.files.join("interface.txt");
        script("scripts/checks/interface.py").arg(node()).arg("--released").arg(released).run()
    })
}

pub(super) fn upgrade() -> Result<()> {
    Releases::Latest.each(|release| {
        let program = release.program();
        if fs::read(&program)? == fs::read(node())? {
            return Err(Error::other(format!("{} is a released program", node().display())));
        }
        script("scripts/checks/upgrade.py").args([&program, &node(), &release.files]).run()
    })
}

pub(super) fn kubernetes() -> Result<()> {
    apt::install(&[optional("test -x /usr/sbin/nft", "nftables")])?;
    Releases::Latest.each(|release| {
        let arguments = [release.program(), release.extract("chart")?, node()];
        python_script("scripts/checks/deploy_kubernetes.py").args(arguments).run()
    })
}

pub(super) fn database_upgrade() -> Result<()> {
    Releases::Latest.each(|release| {
        python_script("scripts/checks/database_upgrade.py").args([release.program(), node()]).run()
    })
}

pub(super) fn rollback() -> Result<()> {
    Releases::Latest.each(|release| {
        python_script("scripts/checks/deploy_rollback.py").args([node(), release.program()]).run()
    })
}

pub(super) fn clients(releases: Releases) -> Result<()> {
    releases.each(|release| {
        let sources = release.extract("clients")?;
        // The first release has no clients.
        if !sources.join("clients").exists() {
            return Ok(());
        }
        python_script("scripts/checks/released_clients.py").args([node(), sources]).run()
    })
}

pub(super) fn untidy() -> Result<()> {
    let mut check = script("scripts/checks/untidy/run.mjs");
    check.arg(node()).arg(".");
    let extracted = Releases::Since([0, 3, 0]).each(|release| {
        check.arg(release.extract("untidy")?);
        Ok(())
    });
    // A shallow clone can still check the current packages.
    let extracted = extracted.or_else(|error| if is_not_run(&error) { Ok(()) } else { Err(error) });
    extracted.and(eslint("scripts/checks/untidy/**")).and(check.run())
}
