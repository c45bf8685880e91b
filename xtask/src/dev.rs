//! The command `dev`.

use std::io::Result;
use std::process::Stdio;

use crate::shell::{Run as _, program};
use crate::suite;
use crate::workspace::target;

pub(crate) const HELP: &str = "\
Builds target/debug/waxwing, and starts three nodes with the demo.

Usage: cargo xtask dev [OPTION ...]

  OPTION  an option of `waxwing dev`, such as --database

The program is not optimized. `cargo xtask test` reuses this build.
";

pub(crate) fn dev(arguments: &[&str]) -> Result<()> {
    // With `--workspace`, the dependencies get the features that they have in the tests.
    suite::build("cargo build --workspace --bin waxwing").run()?;
    program(target("debug/waxwing")).arg("dev").args(arguments).stdin(Stdio::inherit()).replace()
}
