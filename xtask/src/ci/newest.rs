//! The steps that test with the newest Python, Go and PostgreSQL of conda-forge. The gate has the
//! versions of Debian.

use std::io::Result;

use super::steps::script;
use crate::shell::{Run as _, command, not_run};
use crate::suite::DATABASE_TESTS;

/// Runs the commands with this package first on the `PATH`. `$0` is its temporary folder, which
/// the user of PostgreSQL can read too.
fn with_package(package: &str, commands: &str) -> Result<()> {
    if !command("micromamba --version").succeeds() {
        println!("{package}: not run (install micromamba)");
        return Err(not_run());
    }
    let prepare = r#"folder=$(mktemp -d); trap 'rm -rf "$folder"' EXIT; chmod 755 "$folder"
        micromamba create --quiet --yes -c conda-forge -p "$folder/env" "$1"
        PATH=$folder/env/bin:$PATH sh -exc "$2" "$folder""#;
    script("sh -ec").args([prepare, "sh", package, commands]).run()
}

pub(super) fn python() -> Result<()> {
    with_package(
        "python",
        "python --version; cd clients/python; python -m pip install --quiet -e '.[dev]'
        python -m pytest -q --numprocesses 2 --dist loadfile",
    )
}

/// The libraries stay those of Debian, so the step needs no proxy for modules.
pub(super) fn go() -> Result<()> {
    let test = "CGO_ENABLED=1 CC=cc clients/go/scripts/go.sh test -race -count=1 .";
    with_package("go-nocgo", &format!("go version; {test}"))
}

/// The tests choose the newest PostgreSQL that they find. They need the `openssl` of the system,
/// which can create a certificate of version 1.
pub(super) fn postgresql() -> Result<()> {
    let commands = r#"postgres --version; "$WAXWING_BIN" database installation | grep -F "$0""#;
    with_package(
        "postgresql",
        &format!("{commands}; PATH=/usr/bin:$PATH cargo xtask test {DATABASE_TESTS}"),
    )
}
