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
    packages: &'static str,
    is_required: bool,
}

pub(crate) const fn required(probe: &'static str, packages: &'static str) -> Need {
    Need { probe, packages, is_required: true }
}

/// Packages without which a check reports that it has not run.
pub(crate) const fn optional(probe: &'static str, packages: &'static str) -> Need {
    Need { probe, packages, is_required: false }
}

/// Installs what is missing. Fails if it can't install a required package.
pub(crate) fn install(needs: &[Need]) -> Result<()> {
    let is_missing = |need: &&Need| !command("sh -c").arg(need.probe).succeeds();
    let missing: Vec<_> = needs.iter().filter(is_missing).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let can_install = command("id -u").read()? == "0" && command("apt-get --version").succeeds();
    let install = |needs: &[&Need]| {
        let packages = needs.iter().flat_map(|need| need.packages.split(' '));
        can_install
            && command("sh -ec")
                .args([INSTALL, "sh"])
                .args(packages)
                .status()
                .is_ok_and(|it| it.success())
    };
    if can_install && let Err(error) = command("apt-get update -q").run() {
        eprintln!("xtask: {error}");
    }
    if install(&missing) {
        return Ok(());
    }
    // One package that can't be installed prevents all others of the same command.
    for need in missing {
        if !install(&[need]) {
            let text = format!(
                "can't install {0}; that needs apt and root. Run `sudo apt-get install {0}`",
                need.packages
            );
            if need.is_required {
                return Err(Error::other(text));
            }
            eprintln!("xtask: {text}");
        }
    }
    Ok(())
}
