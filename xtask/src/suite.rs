//! The command `test`.
//!
//! Invariant: with and without nextest, the command runs the same tests. Its last lines name those
//! that it has left out.

use std::io::{Error, Result};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use crate::apt::{self, Need};
use crate::shell::{Run as _, command, minutes};
use crate::workspace::{self, Package, target};

pub(crate) const HELP: &str = "\
Runs the tests of all crates, or those of one crate.

Usage: cargo xtask test [CRATE] [FILTER] [OPTION ...]

  CRATE   a package, with or without `waxwing-`; default: all
  FILTER  only tests with this text in their names
  OPTION  an option of the test runner, such as --no-capture or --test node

The runner is cargo-nextest if it is installed, and `cargo test` if not. In a run of all crates,
tests that wait run beside tests that compute. The command ends with the time of each phase.

The long simulations run the seeds of earlier bugs, and search for injected bugs. The command leaves
them out if it has no arguments. `.ci/run --full` and the filter `long_simulations` run them.

The tests in tests/database start their own PostgreSQL and PgBouncer. They run with the crates
`waxwing` and `database`. The command installs missing programs with apt, through sudo if need be.
If it can't, it runs the other tests, and ends with a list of those that it has left out.

Examples:
  cargo xtask test presence
  cargo xtask test router interest
  cargo xtask test released::
  cargo xtask test --test database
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
pub(crate) const GO: Need = apt::required("command -v go", "golang-go");
pub(crate) const GO_GRPC: Need = apt::required(
    "test -d /usr/share/gocode/src/google.golang.org/grpc",
    "golang-google-grpc-dev golang-google-protobuf-dev golang-github-golang-protobuf-1-5-dev",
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

/// The module of `simulation/tests/seeds` that a run of all tests leaves out.
pub(crate) const LONG_SIMULATIONS: &str = "long_simulations";

/// Packages whose tests start `waxwing` or the simulation as a process.
const STARTS_PROGRAMS: [&str; 3] = ["waxwing", "cluster-tests", "simulation"];

/// The targets whose tests mostly wait, with their threads for each processor. The tests of
/// `cluster` come last, because some of them need all processors.
const WAITING: [(&str, usize); 3] =
    [("--test=node", 3), (DATABASE_TESTS, 2), ("--test=cluster", 1)];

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
    let mut phases = Phases::default();
    let run = phases.time("install", || TestRun::prepare(package, arguments))?;
    let built = phases.time("build", || run.build());
    let result = built.and_then(|()| {
        let tests = phases.time("tests", || run.tests());
        if run.has_doctests() {
            tests.and(phases.time("doctests", || run.doctests()))
        } else {
            tests
        }
    });
    phases.print();
    run.left_out.iter().for_each(|line| println!("{line}"));
    result
}

/// The phases that have ended, with their times.
#[derive(Default)]
struct Phases(Vec<(&'static str, Duration)>);

impl Phases {
    #[expect(clippy::disallowed_methods, reason = "the clock of a node is not needed here")]
    fn time<T>(&mut self, name: &'static str, phase: impl FnOnce() -> T) -> T {
        let start = Instant::now();
        let result = phase();
        self.0.push((name, start.elapsed()));
        result
    }

    fn print(&self) {
        let all = ("all", self.0.iter().map(|(_, time)| *time).sum());
        println!("\n{:9} {:>6}", "phase", "time");
        for (name, time) in self.0.iter().chain([&all]) {
            println!("{name:9} {:>6}", minutes(*time));
        }
    }
}

/// The tests that one command runs.
struct TestRun<'a> {
    /// `None` stands for the workspace.
    package: Option<&'a Package>,
    /// The user's filters and options.
    arguments: &'a [&'a str],
    adds_database: bool,
    /// Parts of the names of the tests that don't run.
    skipped: Vec<&'static str>,
    /// Lines for the user about the tests that don't run.
    left_out: Vec<String>,
    has_nextest: bool,
}

impl<'a> TestRun<'a> {
    /// Installs the programs that the tests start, and leaves out the tests of missing ones.
    fn prepare(package: Option<&'a Package>, arguments: &'a [&'a str]) -> Result<Self> {
        let mut adds_database = !selects_targets(arguments)
            && package.is_none_or(|it| ["waxwing", "waxwing-database"].contains(&it.name.as_str()));
        let (mut skipped, mut left_out) = (Vec::new(), Vec::new());
        if arguments.join("=").contains(DATABASE_TESTS) {
            apt::install(&[POSTGRESQL, PGBOUNCER, OPENSSL].map(Need::required))?;
        } else if adds_database || package.is_none() {
            let needs =
                if adds_database { &[POSTGRESQL, PGBOUNCER, OPENSSL, GIT][..] } else { &[GIT] };
            apt::install(needs)?;
            if adds_database && POSTGRESQL.is_missing() {
                adds_database = false;
                left_out.push(not_run("the tests in tests/database", &POSTGRESQL));
            }
            for (need, name) in TOOLS.iter().filter(|(need, _)| need.is_missing()) {
                skipped.push(*name);
                left_out.push(not_run(&format!("the tests with {name:?} in their names"), need));
            }
        }
        if package.is_none() && arguments.is_empty() {
            skipped.push(LONG_SIMULATIONS);
            left_out
                .push(format!("To run the long simulations: cargo xtask test {LONG_SIMULATIONS}"));
        }
        Ok(Self {
            package,
            arguments,
            adds_database,
            skipped,
            left_out,
            has_nextest: has_nextest(),
        })
    }

    fn scope(&self) -> Vec<&'a str> {
        self.package.map_or(vec!["--workspace"], |package| vec!["--package", &package.name])
    }

    /// Builds the programs that tests start, and the tests. If the user's arguments select targets,
    /// the runner builds their tests.
    fn build(&self) -> Result<()> {
        let is_workspace = self.package.is_none() && !selects_targets(self.arguments);
        if self.adds_database || self.package.is_none_or(|it| STARTS_PROGRAMS.contains(&&*it.name))
        {
            let mut programs = build("cargo build --workspace --bins --example=simulation");
            programs.args(is_workspace.then_some("--tests")).run()?;
        }
        if self.package.is_some() && !selects_targets(self.arguments) {
            build("cargo build --tests").args(self.scope()).run()?;
        }
        if self.adds_database {
            build("cargo build --workspace").arg(DATABASE_TESTS).run()?;
        }
        Ok(())
    }

    fn tests(&self) -> Result<()> {
        if selects_targets(self.arguments) {
            return self.runner(&self.scope()).run();
        }
        if self.package.is_some() {
            let mut tests = self.runner(&[&self.scope()[..], &["--tests"]].concat()).run();
            if self.adds_database {
                tests = tests.and(self.runner(&["--workspace", DATABASE_TESTS]).run());
            }
            return tests;
        }
        let targets = workspace::test_targets()?;
        let mut selection = vec!["--workspace", "--lib", "--bins"];
        selection.extend(targets.iter().map(String::as_str));
        selection.extend(self.adds_database.then_some(DATABASE_TESTS));
        if self.has_nextest { self.runner(&selection).run() } else { self.side_by_side(&selection) }
    }

    /// `cargo test` runs one target after another. So one such command runs the targets that
    /// compute, while others run those that wait.
    fn side_by_side(&self, selection: &[&str]) -> Result<()> {
        let processors = thread::available_parallelism().map_or(1, usize::from);
        let is_waiting = |target: &&str| WAITING.iter().any(|(waiting, _)| waiting == target);
        let computing: Vec<_> = selection.iter().copied().filter(|it| !is_waiting(it)).collect();
        let run_waiting = |(target, threads): &(&str, usize)| {
            if !selection.contains(target) {
                return Ok(());
            }
            let threads = (threads * processors).to_string();
            self.runner(&["--workspace", target]).env("RUST_TEST_THREADS", threads).run()
        };
        let [waiting @ .., last] = &WAITING;
        let (computed, waited) = thread::scope(|scope| {
            let computed = scope.spawn(|| self.runner(&computing).run_with_output_at_end());
            let waited: Vec<_> = waiting.iter().map(run_waiting).collect();
            (computed.join().unwrap_or_else(|_| Err(Error::other("a thread has panicked"))), waited)
        });
        waited.into_iter().chain([computed, run_waiting(last)]).collect()
    }

    fn runner(&self, selection: &[&str]) -> Command {
        let mut runner = runner(self.has_nextest);
        // A filter may match tests in only one of a package's two runs.
        if self.has_nextest && self.adds_database && self.package.is_some() {
            runner.arg("--no-tests=warn");
        }
        runner.args(selection).args(self.arguments);
        if !self.skipped.is_empty() && !self.arguments.contains(&"--") {
            runner.arg("--");
        }
        runner.args(self.skipped.iter().flat_map(|name| ["--skip", name]));
        runner
    }

    fn has_doctests(&self) -> bool {
        self.arguments.is_empty() && self.package.is_none_or(Package::has_library)
    }

    fn doctests(&self) -> Result<()> {
        command("cargo test --locked --doc --quiet").args(self.scope()).run()
    }
}

/// Returns a command of Cargo that compiles.
pub(crate) fn build(words: &str) -> Command {
    let mut cargo = command(words);
    cargo.arg("--locked");
    // The compiler is faster with huge pages.
    if cfg!(target_os = "linux") {
        cargo.env("MALLOC_CONF", "thp:always,metadata_thp:always");
    }
    cargo
}

pub(crate) fn has_nextest() -> bool {
    command("cargo nextest --version").succeeds()
}

pub(crate) fn runner(has_nextest: bool) -> Command {
    let mut runner = command(if has_nextest { "cargo nextest run" } else { "cargo test" });
    runner.args(["--locked", "--no-fail-fast"]).env("WAXWING_BIN", target("debug/waxwing"));
    runner
}
