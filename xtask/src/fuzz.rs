//! The command `fuzz`.

use std::fs;
use std::io::Result;
use std::path::{Path, PathBuf};

use crate::shell::{Run as _, command, program, usage};
use crate::workspace::{host, names_in, target};

pub(crate) const HELP: &str = "\
Fuzzes the parsers with libFuzzer, on stable Rust. Needs a C++ compiler.

Usage: cargo xtask fuzz [SECONDS] [PARSER ...] [-OPTION ...]

  SECONDS  the time for each parser; default: 20
  PARSER   a folder of fuzz/corpus, such as resp or link-frame; default: all
  -OPTION  an option of libFuzzer, such as -jobs=2

New inputs are stored in fuzz/corpus/PARSER, and an ordinary test replays them. An input that causes
an error is stored there as crash-*. Keep it.
";

const RUSTFLAGS: &str = "--cfg fuzzing -Cpasses=sancov-module \
    -Cllvm-args=-sanitizer-coverage-level=4 -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
    -Cllvm-args=-sanitizer-coverage-pc-table -Cllvm-args=-sanitizer-coverage-trace-compares";

pub(crate) fn fuzz(arguments: &[&str]) -> Result<()> {
    let (seconds, arguments) = match arguments {
        [seconds, rest @ ..] if seconds.parse::<u32>().is_ok() => (*seconds, rest),
        _ => ("20", arguments),
    };
    let (options, mut parsers): (Vec<&str>, Vec<&str>) =
        arguments.iter().partition(|it| it.starts_with('-'));
    let all = names_in(Path::new("fuzz/corpus"))?;
    if let Some(name) = parsers.iter().find(|name| !all.iter().any(|known| known == *name)) {
        return Err(usage(format!("there is no parser {name:?}, only {}", all.join(", "))));
    }
    if parsers.is_empty() {
        parsers.extend(all.iter().map(String::as_str));
    }
    for name in parsers {
        // The parser of the Redis port has a small program of its own.
        let fuzzer = match name {
            "resp" => build("fuzz", "resp")?,
            _ => build("fuzz/parsers", "parsers")?,
        };
        program(fuzzer)
            .env("WAXWING_PARSER", name)
            .args([format!("-max_total_time={seconds}"), format!("-artifact_prefix={name}/")])
            .args(["-max_len=4096", "-timeout=5", "-print_final_stats=1"])
            .args(&options)
            .arg(name)
            .current_dir("fuzz/corpus")
            .run()?;
    }
    Ok(())
}

fn build(package: &str, example: &str) -> Result<PathBuf> {
    let host = host()?;
    // The fuzzer gets the versions of the dependencies that the node has.
    fs::copy("Cargo.lock", Path::new(package).join("Cargo.lock"))?;
    // With `--target`, the flags don't apply to build scripts.
    command(&format!("cargo build --release --example {example} --target {host}"))
        .current_dir(package)
        .env("CARGO_TARGET_DIR", target("fuzz"))
        .env("RUSTFLAGS", RUSTFLAGS)
        .run()?;
    Ok(target(format!("fuzz/{host}/release/examples/{example}")))
}
