//! The commands for developers. Each one only builds and starts other programs.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "this is a command line")]

mod apt;
mod changes;
mod check;
mod ci;
mod dev;
mod fuzz;
mod package;
mod release;
mod runs;
mod shell;
mod suite;
#[cfg(test)]
mod tests;
mod workspace;

use std::env;
use std::io::{ErrorKind, Result};
use std::process::ExitCode;

use crate::shell::usage;

const HELP: &str = "\
Builds, tests and packages Waxwing.

Usage: cargo xtask COMMAND [ARGUMENTS]

Commands:
  dev      Build the program quickly, and start three nodes with the demo
  test     Run the tests of all crates, or those of one crate
  check    Check format, lints and unit tests of the crates that you have changed
  ci       Run the checks of a change, or all checks
  sim      Simulate clusters with faults
  soak     Run real nodes under load and faults, for minutes
  bench    Measure speed and memory
  fuzz     Fuzz the parsers
  package  Build the program and the packages of a release
  release  Build and check the packages, and record the files of this version

`cargo xtask COMMAND --help` describes a command. Paths are relative to the repository.
";

/// A command, which takes the arguments after its name.
type Task = fn(&[&str]) -> Result<()>;

/// Runs the command of the program's arguments. Wrong arguments give the exit code 64.
pub fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match env::set_current_dir(workspace::root()).and_then(|()| run(&arguments)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error}");
            ExitCode::from(match error.kind() {
                ErrorKind::InvalidInput => 64,
                _ if shell::is_not_run(&error) => shell::NOT_RUN_CODE,
                _ => 1,
            })
        }
    }
}

fn run(arguments: &[&str]) -> Result<()> {
    let (name, arguments) = match arguments {
        [] | ["help" | "--help" | "-h"] => {
            print!("{HELP}");
            return Ok(());
        }
        ["help", name] => (*name, &["--help"][..]),
        [name, arguments @ ..] => (*name, arguments),
    };
    let (help, command): (String, Task) = match name {
        "dev" => (dev::HELP.into(), dev::dev),
        "test" => (suite::HELP.into(), suite::test),
        "check" => (check::HELP.into(), check::check),
        "ci" => (ci::help(), ci::ci),
        "sim" => (runs::SIM_HELP.into(), runs::sim),
        "soak" => (runs::SOAK_HELP.into(), runs::soak),
        "bench" => (runs::BENCH_HELP.into(), runs::bench),
        "fuzz" => (fuzz::HELP.into(), fuzz::fuzz),
        "package" => (package::HELP.into(), package::package),
        "release" => (release::HELP.into(), release::release),
        _ => return Err(usage(format!("there is no command {name:?}; see `cargo xtask --help`"))),
    };
    if let ["--help" | "-h", ..] = arguments {
        print!("{help}");
        return Ok(());
    }
    command(arguments).map_err(|error| match error.kind() {
        ErrorKind::InvalidInput => usage(format!("{error}; see `cargo xtask {name} --help`")),
        _ => error,
    })
}
