//! The commands `test` and `check`.

use std::io::Result;
use std::process::Command;

use crate::apt::{self, Need};
use crate::changes;
use crate::shell::{Run as _, command, usage};
use crate::workspace::{self, Package, target};

pub(crate) const TEST_HELP: &str = "\
Runs all tests, or those of one crate.

Usage: cargo xtask test [CRATE] [FILTER] [OPTION ...]

  CRATE   a package, with or without `waxwing-`; default: all
  FILTER  only tests with this text in their names
  OPTION  an option of the test runner, such as --no-capture or --test node

The runner is cargo-nextest if it is installed, and `cargo test` if not. nextest is faster, because
it runs the tests that wait side by side.

The tests in tests/database start their own PostgreSQL and PgBouncer. They run with the crates
`waxwing` and `database`. The command installs missing programs with apt, through sudo if need be.
If it can't, it runs the other tests, and ends with a list of those that it has left out.

Examples:
  cargo xtask test presence
  cargo xtask test router interest
  cargo xtask test released::
  cargo xtask test --test database
";

pub(crate) const CHECK_HELP: &str = "\
Checks format, lints and unit tests of the crates that you have changed.

Usage: cargo xtask check [--all] [--fix]

  --all  all crates
  --fix  first fix the format and simple lints

A crate has changed if one of its files differs from the upstream main, with or without a commit.
Crates that depend on it are not checked. `cargo xtask ci` checks all crates.
";

/// Selects the tests that need PostgreSQL. Cargo's `--tests` and `--all-targets` leave them out,
/// and override this option, so they need a command of their own.
pub(crate) const DATABASE_TESTS: &str = "--test=database";

/// Debian and Homebrew do not put the server on the PATH.
pub(crate) const POSTGRESQL: Need = apt::optional(
    "ls /usr/lib/postgresql/*/bin/initdb || ls /opt/homebrew/opt/*/bin/initdb \
        || ls /usr/local/opt/*/bin/initdb || command -v initdb",
    "postgresql",
);
pub(crate) const PGBOUNCER: Need = apt::optional("command -v pgbouncer", "pgbouncer");
pub(crate) const OPENSSL: Need = apt::optional("command -v openssl", "openssl");
pub(crate) const GIT: Need = apt::optional("command -v git", "git");

/// Programs that single tests start, and a part of the names of these tests.
const TOOLS: [(Need, &str); 4] = [
    (GIT, "with_git"),
    (GIT, "private_ignored_files"),
    (PGBOUNCER, "pgbouncer"),
    (OPENSSL, "connections::sslmode"),
];

/// Builds the program, the examples and the tests. Some tests start the program or an example.
pub(crate) fn build_all() -> Result<()> {
    command("cargo build --workspace --locked --bins --examples --tests").run()?;
    command("cargo build --workspace --locked").arg(DATABASE_TESTS).run()
}

/// Whether the runner's arguments select targets, as `--lib` and `--test node` do.
pub(crate) fn selects_targets(arguments: &[&str]) -> bool {
    const OPTIONS: &str = "--lib --bin --bins --test --tests --example --examples --doc";
    let mut options = arguments.iter().take_while(|it| **it != "--");
    options.any(|it| OPTIONS.split(' ').any(|option| it.split('=').next() == Some(option)))
}

/// Returns the line for tests that lack a program.
fn not_run(tests: &str, need: &Need) -> String {
    let package = need.packages;
    format!(
        "{tests}: not run ({package} is missing; `apt-get install {package}` as root, \
         or `brew install {package}`, installs it)"
    )
}

pub(crate) fn test(arguments: &[&str]) -> Result<()> {
    let packages = workspace::packages()?;
    let is_named = |package: &&Package| {
        let short = package.name.strip_prefix("waxwing-").unwrap_or(&package.name);
        arguments.first().is_some_and(|name| [short, &package.name].contains(name))
    };
    let package = packages.iter().find(is_named);
    let arguments = &arguments[usize::from(package.is_some())..];
    let mut adds_database = !selects_targets(arguments)
        && package.is_none_or(|it| ["waxwing", "waxwing-database"].contains(&it.name.as_str()));
    let mut left_out = Vec::new();
    let mut arguments_and_skips = arguments.to_vec();
    if arguments.join("=").contains(DATABASE_TESTS) {
        apt::install(&[POSTGRESQL, PGBOUNCER, OPENSSL].map(Need::required))?;
    } else if adds_database || package.is_none() {
        apt::install(if adds_database { &[POSTGRESQL, PGBOUNCER, OPENSSL, GIT] } else { &[GIT] })?;
        if adds_database && POSTGRESQL.is_missing() {
            adds_database = false;
            left_out.push(not_run("the tests in tests/database", &POSTGRESQL));
        }
        arguments_and_skips.extend((!arguments.contains(&"--")).then_some("--"));
        for (need, name) in TOOLS.iter().filter(|(need, _)| need.is_missing()) {
            arguments_and_skips.extend(["--skip", name]);
            left_out.push(not_run(&format!("the tests with {name:?} in their names"), need));
        }
    }
    let selection = match package {
        Some(package) => {
            if adds_database || STARTS_PROGRAMS.contains(&package.name.as_str()) {
                command("cargo build --workspace --locked --bins --examples").run()?;
            }
            vec!["--package", &package.name]
        }
        None => {
            build_all()?;
            vec!["--workspace"]
        }
    };
    let has_nextest = has_nextest();
    // A filter may match tests in only one of the two runs.
    let may_be_empty = (has_nextest && adds_database).then_some("--no-tests=warn");
    let run = |selection: &[&str]| {
        runner(has_nextest).args(may_be_empty).args(selection).args(&arguments_and_skips).run()
    };
    let mut tests = run(&selection);
    if adds_database {
        tests = tests.and(run(&["--workspace", DATABASE_TESTS]));
    }
    // nextest runs no doctests.
    if has_nextest && arguments.is_empty() && package.is_none_or(Package::has_library) {
        tests = tests.and(command("cargo test --locked --doc --quiet").args(&selection).run());
    }
    left_out.iter().for_each(|line| println!("{line}"));
    tests
}

/// Packages whose tests start `waxwing` or an example as a process.
const STARTS_PROGRAMS: [&str; 3] = ["waxwing", "cluster-tests", "simulation"];

fn has_nextest() -> bool {
    command("cargo nextest --version").succeeds()
}

fn runner(has_nextest: bool) -> Command {
    let mut runner = command(if has_nextest { "cargo nextest run" } else { "cargo test" });
    runner.args(["--locked", "--no-fail-fast"]).env("WAXWING_BIN", target("debug/waxwing"));
    runner
}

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
