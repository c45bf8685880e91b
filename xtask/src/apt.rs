//! Installs missing packages of Debian.

use std::io::{Error, Result};

use crate::shell::{Run as _, command};

/// Installs its arguments. The exit code 101 of the policy prevents packages from starting servers.
const INSTALL: &str = r#"
    policy=/usr/sbin/policy-rc.d
    if [ ! -e $policy ]; then
        trap 'rm -f $policy' EXIT
        trap 'exit 1' HUP INT TERM
        printf '#!/bin/sh\nexit 101\n' >$policy
        chmod +x $policy
    fi
    DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends "$@""#;

pub(crate) struct Need {
    /// A command of the shell that succeeds if the packages are not needed.
    probe: &'static str,
    pub(crate) packages: &'static str,
    is_required: bool,
}

pub(crate) const fn required(probe: &'static str, packages: &'static str) -> Need {
    Need { probe, packages, is_required: true }
}

/// Packages without which a check reports that it has not run.
pub(crate) const fn optional(probe: &'static str, packages: &'static str) -> Need {
    Need { probe, packages, is_required: false }
}

impl Need {
    pub(crate) const fn required(self) -> Self {
        required(self.probe, self.packages)
    }

    pub(crate) fn is_missing(&self) -> bool {
        !command("sh -c").arg(self.probe).succeeds()
    }
}

/// Returns the program that runs its arguments as root, or the reason why apt can't be used.
fn as_root() -> std::result::Result<&'static str, &'static str> {
    if !command("apt-get --version").succeeds() {
        Err("this machine has no apt")
    } else if command("id -u").read().is_ok_and(|id| id == "0") {
        Ok("env")
    } else if command("sudo true").status().is_ok_and(|it| it.success()) {
        // sudo has asked for the password on the terminal, and remembers it.
        Ok("sudo")
    } else {
        Err("apt needs root or sudo")
    }
}

/// Installs what is missing. Fails if it can't install a required package.
pub(crate) fn install(needs: &[Need]) -> Result<()> {
    let missing: Vec<_> = needs.iter().filter(|need| need.is_missing()).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let packages: Vec<_> = missing.iter().map(|need| need.packages).collect();
    eprintln!("xtask: missing packages: {}", packages.join(" "));
    let root = as_root();
    let install = |packages: &str| {
        let shell = |root| command(&format!("{root} sh -ec"));
        root.map(shell).is_ok_and(|mut shell| {
            let status = shell.args([INSTALL, "sh"]).args(packages.split(' ')).status();
            status.is_ok_and(|it| it.success())
        })
    };
    if let Ok(root) = root
        && let Err(error) = command(&format!("{root} apt-get update -q")).run()
    {
        eprintln!("xtask: {error}");
    }
    if install(&packages.join(" ")) {
        return Ok(());
    }
    // One package that can't be installed prevents all others of the same command.
    for need in missing.iter().filter(|need| !install(need.packages)) {
        let reason = root.err().unwrap_or("apt has failed");
        let text = format!("can't install {}: {reason}", need.packages);
        if need.is_required {
            return Err(Error::other(format!("{text}. Install it, and run the command again")));
        }
        eprintln!("xtask: {text}");
    }
    Ok(())
}
