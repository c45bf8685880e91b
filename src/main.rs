//! The `waxwing` program: parses the command line, runs the command and returns its exit code.

use std::process::ExitCode;

fn main() -> ExitCode {
    match waxwing::cli::parse(std::env::args_os()) {
        Ok(cli) => waxwing::cli::run(cli),
        Err(code) => code,
    }
}
