//! The command `release`.
//!
//! Invariant: a version is released once, from a commit that has passed all checks.

use std::fs;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{Error, Result};
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::changes::clean_commit;
use crate::ci::cache::{Cache, write_atomically};
use crate::ci::steps::SIMULATION_VARIABLE;
use crate::runs::optimized_simulation;
use crate::shell::{Run as _, command, program, usage};
use crate::workspace::{names_in, root, target};

pub(crate) const HELP: &str = "\
Prepares the release of the current commit, with the version in Cargo.toml.

Usage: cargo xtask release

The command runs 2,000 simulations of history with fresh seeds, all steps of `cargo xtask ci`, and
`cargo xtask bench instructions`. It then dates the entry in CHANGELOG.md, adds the version to
docs/upgrading.md, and records files in testdata for the tests of later versions. It commits and
publishes nothing. testdata/released/README.md has all steps of a release.

A second run omits the steps that have passed on the same commit, and the sweep if the same program
has passed one. Delete ~/.cache/waxwing-ci to repeat them.
";

const VERSION: &str = env!("CARGO_PKG_VERSION");
const RELEASES: &str = "testdata/released";
const CHANGELOG: &str = "CHANGELOG.md";
const VERSIONS_PAGE: &str = "docs/upgrading.md";
const VERSIONS_HEAD: &str = "| Version | Commit | Database schema |\n| --- | --- | --- |\n";
const SCHEMA_SOURCE: &str = "crates/database/src/schema.rs";
/// The seeds that simulate history, without those that CI runs.
const HISTORY_SEEDS: Range<u64> = 1_100_000..3_000_000;
const SWEPT: u64 = 2_000;

pub(crate) fn release(arguments: &[&str]) -> Result<()> {
    if let [argument, ..] = arguments {
        return Err(usage(format!("unknown argument {argument:?}")));
    }
    let commit = clean_commit(&root())?;
    check_unreleased(&names_in(Path::new(RELEASES))?, &fs::read_to_string(CHANGELOG)?)?;
    // The sweep comes first: its cases are new, so it is the most likely check to fail.
    let simulation = swept_simulation()?;
    command("cargo xtask ci --continue").env(SIMULATION_VARIABLE, simulation).run()?;
    // An earlier run may have passed these steps in another checkout.
    command("cargo xtask ci build pip").run()?;
    command("cargo xtask bench instructions").env("PYTHON", target("ci/venv/bin/python")).run()?;
    if clean_commit(&root())? != commit {
        return Err(Error::other("the commit changed during the checks; run the command again"));
    }
    record(&commit).map_err(|error| {
        Error::other(format!("{error}; undo the changes in `git status` before you try again"))
    })?;
    println!("Version {VERSION} is commit {commit}. Commit the changes in `git status`.");
    Ok(())
}

/// Returns a copy of the optimized simulation. The cache has the last program that passed a sweep.
fn swept_simulation() -> Result<PathBuf> {
    let (built, swept) = (optimized_simulation()?, Cache::open()?.file("swept-simulation", ()));
    // The build of `ci` replaces the program with an unoptimized one.
    let copy = target("optimized-simulation");
    fs::copy(built, &copy)?;
    if swept.exists() && fs::read(&swept)? == fs::read(&copy)? {
        println!("sweep: not run (the same program has passed one)");
    } else {
        program(&copy).args(["sweep", &first_seed().to_string(), &SWEPT.to_string()]).run()?;
        write_atomically(&swept, |to| fs::copy(&copy, to).map(drop))?;
    }
    Ok(copy)
}

/// Returns a random seed at which a sweep begins.
fn first_seed() -> u64 {
    HISTORY_SEEDS.start
        + RandomState::new().hash_one(()) % (HISTORY_SEEDS.end - HISTORY_SEEDS.start - SWEPT)
}

fn check_unreleased(releases: &[String], changelog: &str) -> Result<()> {
    let fault = if releases.iter().any(|name| name.starts_with(&format!("{VERSION}-"))) {
        format!("version {VERSION} is released already; raise the version in Cargo.toml")
    } else if !changelog.contains(&undated_heading()) {
        format!("{CHANGELOG} needs the heading `## {VERSION}`, without a date")
    } else {
        return Ok(());
    };
    Err(Error::other(fault))
}

fn undated_heading() -> String {
    format!("\n## {VERSION}\n")
}

/// Writes all files of the release, with the program and the Python that `ci` has prepared.
fn record(commit: &str) -> Result<()> {
    let (name, node) = (format!("{VERSION}-{commit}"), target("debug/waxwing"));
    let schema = record_schema(&node)?;
    program(target("ci/venv/bin/python"))
        .arg("scripts/checks/released_state.py")
        .args([node, Path::new(RELEASES).join(&name)])
        .run()?;
    // The folder exists only if this version has new frames.
    let frames = Path::new("testdata/frames").join(VERSION);
    if frames.exists() {
        fs::rename(&frames, frames.with_file_name(&name))?;
    }
    let row = format!("| {VERSION} | `{commit}` | {schema} |\n");
    edit(VERSIONS_PAGE, VERSIONS_HEAD, &format!("{VERSIONS_HEAD}{row}"))?;
    let date = command("date -u +%F").read()?;
    edit(CHANGELOG, &undated_heading(), &format!("\n## {VERSION} - {date}\n"))
}

/// Writes the program's SQL schema, and returns its version.
fn record_schema(node: &Path) -> Result<u32> {
    let version = schema_version(&fs::read_to_string(SCHEMA_SOURCE)?)
        .ok_or_else(|| Error::other(format!("{SCHEMA_SOURCE} has no constant VERSION")))?;
    let printed = program(node).args(["database", "migrate", "--print"]).read()? + "\n";
    // The first line is a comment of the command.
    let sql: String = printed.split_inclusive('\n').skip(1).collect();
    let file = format!("testdata/schemas/{version}.sql");
    if fs::read_to_string(&file).is_ok_and(|released| released != sql) {
        let fault = format!("the schema differs from {file}; raise VERSION in {SCHEMA_SOURCE}");
        return Err(Error::other(fault));
    }
    fs::write(file, sql)?;
    Ok(version)
}

fn schema_version(source: &str) -> Option<u32> {
    source.split_once("const VERSION: i32 = ")?.1.split_once(';')?.0.parse().ok()
}

fn edit(file: &str, old: &str, new: &str) -> Result<()> {
    let text = fs::read_to_string(file)?;
    if !text.contains(old) {
        return Err(Error::other(format!("{file} lacks the text {old:?}")));
    }
    fs::write(file, text.replacen(old, new, 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(file: &str) -> String {
        fs::read_to_string(root().join(file)).unwrap()
    }

    /// The packages of the server take their version from the program.
    #[test]
    fn clients_and_changelog_have_the_workspace_version() {
        const LOCKED: &str = "\"waxwing-client\",\n      \"version\": \"";
        for (file, before) in [
            (CHANGELOG, "\n## "),
            ("clients/go/client.go", "\"waxwing-go/"),
            ("clients/python/pyproject.toml", "\nversion = \""),
            ("clients/python/src/waxwing_client/session/session.py", "\"waxwing-python/"),
            ("clients/typescript/package.json", "\"version\": \""),
            ("clients/typescript/package-lock.json", "\"version\": \""),
            ("clients/typescript/package-lock.json", LOCKED),
            ("examples/web/package-lock.json", LOCKED),
        ] {
            let text = read(file);
            let version = text.split_once(before).expect(file).1.split(['"', ' ', '\n']).next();
            assert_eq!(version, Some(VERSION), "{file}");
        }
    }

    #[test]
    fn only_an_undated_new_version_is_released() {
        for (released, heading, is_accepted) in [
            ("0.0.1", VERSION, true),
            (VERSION, VERSION, false),
            ("0.0.1", &format!("{VERSION} - 2026-12-28"), false),
            ("0.0.1", "Unreleased", false),
        ] {
            let checked =
                check_unreleased(&[format!("{released}-abc")], &format!("\n## {heading}\n"));
            assert_eq!(checked.is_ok(), is_accepted, "{released}, {heading}");
        }
    }

    #[test]
    fn release_finds_schema_version_and_table() {
        assert!(schema_version(&read(SCHEMA_SOURCE)).is_some());
        assert!(read(VERSIONS_PAGE).contains(VERSIONS_HEAD));
    }
}
