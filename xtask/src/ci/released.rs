//! The steps that compare the program and the clients with earlier releases. Each release has a
//! folder `testdata/released/VERSION-COMMIT`.

use std::fs;
use std::io::{Error, Result};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::cache;
use super::steps::{node, python_script, script};
use crate::apt::{self, optional};
use crate::shell::{Run as _, command, is_not_run, not_run};
use crate::workspace::{names_in, target};

/// The first release with clients.
const OLDEST_CLIENTS: Releases = Releases::Commit("dead7dc0");
/// Release 0.2.0, whose clients know no public address.
const BEFORE_PUBLIC_ADDRESS: Releases = Releases::Commit("e086df64");
/// Release 0.3.0, for which the untidy applications are written.
const OLDEST_UNTIDY: Releases = Releases::Commit("aa30eb8a");

/// The releases that a step checks.
#[derive(Clone, Copy)]
enum Releases {
    All,
    Latest,
    Commit(&'static str),
}

impl Releases {
    /// Runs `check` for each release whose commit this clone has.
    fn each(self, mut check: impl FnMut(&Release) -> Result<()>) -> Result<()> {
        let mut releases = Release::all()?;
        match self {
            Self::All => {}
            Self::Latest => releases = Vec::from_iter(releases.pop()),
            Self::Commit(commit) => releases.retain(|it| it.commit == commit),
        }
        let mut result = Err(not_run());
        for release in &releases {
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

    /// Adds the sources of each release that this clone has to the arguments of a check.
    fn add_sources(self, purpose: &str, check: &mut Command) -> Result<()> {
        let added = self.each(|release| release.extract(purpose).map(|it| _ = check.arg(it)));
        added.or_else(|error| if is_not_run(&error) { Ok(()) } else { Err(error) })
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
    program.args(Release::all()?.iter().map(|release| release.files.join("interface.txt")));
    let mut clients = python_script("scripts/checks/released_clients.py items");
    Releases::All.add_sources("items", &mut clients)?;
    program.run().and(clients.run())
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

fn clients(releases: Releases, check: &str, program: Option<&Path>) -> Result<()> {
    releases.each(|release| {
        let mut script = python_script("scripts/checks/released_clients.py");
        script.arg(check).args(program).arg(release.extract("clients")?).run()
    })
}

pub(super) fn latest_clients() -> Result<()> {
    clients(Releases::Latest, "tests", Some(&node()))
}

pub(super) fn older_clients() -> Result<()> {
    let oldest = clients(OLDEST_CLIENTS, "tests", Some(&node()));
    oldest.and(clients(BEFORE_PUBLIC_ADDRESS, "public-address", None))
}

pub(super) fn untidy() -> Result<()> {
    let mut check = script("scripts/checks/untidy/run.mjs");
    check.arg(node()).arg(".");
    OLDEST_UNTIDY.add_sources("untidy", &mut check)?;
    Releases::Latest.add_sources("untidy", &mut check)?;
    check.run()
}
