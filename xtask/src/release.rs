//! The command `release`.
//!
//! Invariant: a version is released once, from a commit whose packages have passed the checks. The
//! user's files change only after the last check.

use std::fs;
use std::io::{Error, Result};
use std::path::Path;

use crate::changes::clean_commit;
use crate::ci::checkout::Checkout;
use crate::ci::plan::Plan;
use crate::ci::steps::PACKAGED_PROGRAM;
use crate::ci::{cache, run_plan};
use crate::shell::{Run as _, command, program, usage};
use crate::workspace::{names_in, root, target};

pub(crate) const HELP: &str = "\
Prepares the release of the current commit, with the version in Cargo.toml.

Usage: cargo xtask release [--trial] [--continue]

  --trial     run all checks, but write no release files and no packages into this folder
  --continue  after an interruption or a fix: omit the slow steps that have passed

The command runs the gate, builds the packages once, and checks their program. It then dates the
entry in CHANGELOG.md, adds the version to docs/upgrading.md, records files in testdata, and tests
those. The packages are in target/packages. It commits and publishes nothing.
It needs root, and a clone without changes. testdata/released/README.md has all steps of a release.
";

const VERSION: &str = env!("CARGO_PKG_VERSION");
const RELEASES: &str = "testdata/released";
const CHANGELOG: &str = "CHANGELOG.md";
const VERSIONS_PAGE: &str = "docs/upgrading.md";
const VERSIONS_HEAD: &str = "| Version | Commit | Database schema |\n| --- | --- | --- |\n";
const SCHEMA_SOURCE: &str = "crates/database/src/schema.rs";
/// The tests that read the recorded files.
const RECORDED_TESTS: &str = "cargo xtask test -- released:: recorded_frames schema::";

pub(crate) fn release(arguments: &[&str]) -> Result<()> {
    if let Some(other) = arguments.iter().find(|it| !["--trial", "--continue"].contains(it)) {
        return Err(usage(format!("unknown argument {other:?}")));
    }
    let is_trial = arguments.contains(&"--trial");
    let commit = clean_commit(&root())?;
    check_unreleased(&names_in(Path::new(RELEASES))?, &fs::read_to_string(CHANGELOG)?)?;
    let checkout = Checkout::of(&root(), &cache::folder()?)?;
    if !arguments.contains(&"--continue") {
        checkout.forget_passes(true)?;
    }
    let again = format!("cargo xtask release{} --continue", if is_trial { " --trial" } else { "" });
    run_plan(&Plan::release(|step| checkout.has_passed(step)), Some(&checkout), &again)?;
    if clean_commit(&checkout.folder)? != commit {
        return Err(Error::other(format!("the commit changed before the checks; run `{again}`")));
    }
    record(&checkout, &commit)?;
    checkout.enter(&mut command(RECORDED_TESTS)).run()?;
    checkout.forget_passes(true)?;
    if is_trial {
        checkout.enter(&mut command("sh -c")).arg("git reset -q --hard && git clean -qfd").run()?;
        println!("The trial of version {VERSION} has passed. No file has changed.");
        return Ok(());
    }
    if clean_commit(&root())? != commit {
        return Err(Error::other(format!("the commit changed during the checks; run `{again}`")));
    }
    adopt(&checkout, &root(), &target(""))?;
    println!("Version {VERSION} is commit {commit}. Commit the changes in `git status`.");
    Ok(())
}

/// Copies the recorded files to a clone, and the packages to its build folder.
pub(crate) fn adopt(checkout: &Checkout, clone: &Path, target: &Path) -> Result<()> {
    const COPY: &str = r#"
        rm -rf "$1/packages"
        cp -r target/packages "$1"
        git add --all
        git diff-index --cached --binary --patch HEAD | git -C "$0" apply --whitespace=nowarn"#;
    checkout.enter(&mut command("sh -ec")).arg(COPY).args([clone, target]).read().map(drop)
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

/// Writes all files of the release into the checkout, with the packaged program.
fn record(checkout: &Checkout, commit: &str) -> Result<()> {
    let (name, folder) = (format!("{VERSION}-{commit}"), &checkout.folder);
    let node = folder.join("target").join(PACKAGED_PROGRAM);
    let schema = record_schema(folder, &node)?;
    let mut python = program(folder.join("target/ci/venv/bin/python"));
    python.arg("scripts/checks/released_state.py").args([node, Path::new(RELEASES).join(&name)]);
    checkout.enter(&mut python).run()?;
    // The folder exists only if this version has new frames.
    let frames = folder.join("testdata/frames").join(VERSION);
    if frames.exists() {
        fs::rename(&frames, frames.with_file_name(&name))?;
    }
    let row = format!("| {VERSION} | `{commit}` | {schema} |\n");
    edit(&folder.join(VERSIONS_PAGE), VERSIONS_HEAD, &format!("{VERSIONS_HEAD}{row}"))?;
    let date = command("date -u +%F").read()?;
    edit(&folder.join(CHANGELOG), &undated_heading(), &format!("\n## {VERSION} - {date}\n"))
}

/// Writes the program's SQL schema, and returns its version.
fn record_schema(folder: &Path, node: &Path) -> Result<u32> {
    let version = schema_version(&fs::read_to_string(folder.join(SCHEMA_SOURCE))?)
        .ok_or_else(|| Error::other(format!("{SCHEMA_SOURCE} has no constant VERSION")))?;
    let printed = program(node).args(["database", "migrate", "--print"]).read()? + "\n";
    // The first line is a comment of the command.
    let sql: String = printed.split_inclusive('\n').skip(1).collect();
    let file = format!("testdata/schemas/{version}.sql");
    if fs::read_to_string(folder.join(&file)).is_ok_and(|released| released != sql) {
        let fault = format!("the schema differs from {file}; raise VERSION in {SCHEMA_SOURCE}");
        return Err(Error::other(fault));
    }
    fs::write(folder.join(file), sql)?;
    Ok(version)
}

fn schema_version(source: &str) -> Option<u32> {
    source.split_once("const VERSION: i32 = ")?.1.split_once(';')?.0.parse().ok()
}

fn edit(file: &Path, old: &str, new: &str) -> Result<()> {
    let text = fs::read_to_string(file)?;
    if !text.contains(old) {
        return Err(Error::other(format!("{} lacks the text {old:?}", file.display())));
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
            ("clients/ruby/lib/waxwing/version.rb", "VERSION = \""),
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
