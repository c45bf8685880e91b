//! The command `check`.

use std::io::Result;

use crate::changes;
use crate::shell::{Run as _, command, usage};
use crate::suite::{DATABASE_TESTS, has_nextest, runner};
use crate::workspace::{self, Package};

pub(crate) const HELP: &str = "\
Checks format, lints and unit tests of the crates that you have changed.

Usage: cargo xtask check [--all] [--fix]

  --all  all crates
  --fix  first fix the format and simple lints

A crate has changed if one of its files differs from the upstream main, with or without a commit.
Crates that depend on it are not checked. `cargo xtask ci` checks all crates.
";

pub(crate) fn check(arguments: &[&str]) -> Result<()> {
    if let Some(other) = arguments.iter().find(|it| !["--all", "--fix"].contains(it)) {
        return Err(usage(format!("unknown argument {other:?}")));
    }
    let packages = workspace::packages()?;
    let changed = match changes::against_main(&workspace::root())? {
        Some(files) if !arguments.contains(&"--all") => {
            workspace::owners(&packages, &files.iter().map(String::as_str).collect::<Vec<_>>())
        }
        _ => packages.iter().collect(),
    };
    if changed.is_empty() {
        println!("check: no crate differs from main; --all checks all of them");
        return Ok(());
    }
    let all = select(changed.iter().copied());
    if arguments.contains(&"--fix") {
        command("cargo clippy --all-targets --fix --allow-dirty --allow-staged")
            .args(&all)
            .run()?;
        command("cargo fmt").args(&all).run()?;
    }
    command("cargo fmt --check").args(&all).run()?;
    command("cargo clippy --locked --all-targets").args(&all).args(["--", "-Dwarnings"]).run()?;
    if changed.iter().any(|package| package.name == "waxwing") {
        command("cargo clippy --locked").args([DATABASE_TESTS, "--", "-Dwarnings"]).run()?;
    }
    let libraries = select(changed.iter().copied().filter(|package| package.has_library()));
    if !libraries.is_empty() {
        let has_nextest = has_nextest();
        let may_be_empty = has_nextest.then_some("--no-tests=pass");
        runner(has_nextest).arg("--lib").args(may_be_empty).args(libraries).run()?;
    }
    println!("check: passed");
    Ok(())
}

fn select<'a>(packages: impl Iterator<Item = &'a Package>) -> Vec<&'a str> {
    packages.flat_map(|package| ["-p", &package.name]).collect()
}
