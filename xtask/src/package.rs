//! The command `package`.

use std::env;
use std::io::{Error, Result};
use std::path::PathBuf;

use crate::shell::{Run as _, command, path_with, program, python, usage};
use crate::workspace::{host, target};

pub(crate) const HELP: &str = "\
Builds the program of a release, and packages for pip, npm, RubyGems, Debian, Docker and Helm.

Usage: cargo xtask package [OPTION ...]

  --target TARGET  build for this target; default: this machine's. May be repeated
  --binary FILE    package this program. May be repeated
  --out DIR        default: target/packages
  --program        build only the program, and print its path

The program runs on every Linux with glibc 2.17 or later. For another processor, first run
`rustup target add TARGET`. The command installs Zig into target/release-tools, to link against that
glibc. It needs Python, npm, Ruby, dpkg-deb and buildah.
";

/// The oldest version of glibc that Rust supports is 2.17.
///
/// A static program is no alternative. It crashes when it looks up a host name on a system whose
/// `/etc/nsswitch.conf` names modules of another glibc, such as `mdns4_minimal` or `resolve`.
const GLIBC_MINOR: u32 = 17;

pub(crate) fn package(mut arguments: &[&str]) -> Result<()> {
    let (mut targets, mut binaries) = (Vec::new(), Vec::new());
    let (mut out, mut only_program) = (target("packages"), false);
    while let [option, rest @ ..] = arguments {
        arguments = rest;
        let mut value = || {
            let value = arguments.split_off_first();
            value.copied().ok_or_else(|| usage(format!("{option} needs a value")))
        };
        match *option {
            "--target" => targets.push(value()?.to_owned()),
            "--binary" => binaries.push(PathBuf::from(value()?)),
            "--out" => out = value()?.into(),
            "--program" => only_program = true,
            _ => return Err(usage(format!("unknown argument {option:?}"))),
        }
    }
    if targets.is_empty() && binaries.is_empty() {
        targets.push(host()?);
    }
    if let Some(other) = targets.iter().find(|target| !target.ends_with("-linux-gnu")) {
        return Err(usage(format!("programs are for Linux with glibc, not for {other}")));
    }
    for target in targets {
        binaries.push(build(&target)?);
    }
    if only_program {
        binaries.iter().for_each(|binary| println!("{}", binary.display()));
        return Ok(());
    }
    command("scripts/packages/build.sh").arg(out).args(binaries).replace()
}

/// Builds the program for a target, and returns its path.
pub(crate) fn build(triple: &str) -> Result<PathBuf> {
    let tools = target("release-tools");
    if !tools.join("bin/cargo-zigbuild").exists() {
        python().args(["-m", "venv"]).arg(&tools).run()?;
        let packages = ["cargo-zigbuild==0.24.1", "ziglang==0.17.1"];
        program(tools.join("bin/pip")).args(["install", "--quiet"]).args(packages).run()?;
    }
    command("cargo zigbuild --profile dist --locked --bin waxwing --target")
        .arg(format!("{triple}.2.{GLIBC_MINOR}"))
        .env("PATH", path_with(tools.join("bin")))
        // Zig refuses the macro `__DATE__`, which mimalloc uses.
        .env("CFLAGS", env::var("CFLAGS").unwrap_or_default() + " -Wno-date-time")
        .run()?;
    let binary = target(format!("{triple}/dist/waxwing"));
    let versions = command("readelf -W --version-info").arg(&binary).read()?;
    if let Some(minor) = newest_glibc(&versions).filter(|minor| *minor > GLIBC_MINOR) {
        let binary = binary.display();
        return Err(Error::other(format!("{binary} needs glibc 2.{minor}, not 2.{GLIBC_MINOR}")));
    }
    if triple == host()? {
        eprintln!("{}", program(&binary).arg("--version").read()?);
    }
    Ok(binary)
}

/// Returns the highest minor version of glibc in the output of `readelf`.
pub(crate) fn newest_glibc(versions: &str) -> Option<u32> {
    let minor = |rest: &str| rest.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok();
    versions.split("GLIBC_2.").skip(1).filter_map(minor).max()
}
