//! A few simulations for every test run, and the long ones. `cargo xtask sim` runs many.
//!
//! A simulation keeps one core busy for some seconds, so each seed has a test of its own.

mod long_simulations;
mod scenarios;

use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use serde_json::{Value, json};

/// The simulation's program. `SIMULATION_BIN` can name an optimized one.
static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| match std::env::var_os("SIMULATION_BIN") {
    Some(program) => program.into(),
    None => cluster_tests::binary::example("simulation"),
});

/// Runs `simulation run SEED FLAGS` and returns its verdict.
fn verdict(seed: u64, flags: &[&str]) -> Value {
    let output = Command::new(&*PROGRAM).args(["run", &seed.to_string()]).args(flags).output();
    let output = output.expect("the simulation runs");
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| {
        panic!("seed {seed}: {error}: {}", String::from_utf8_lossy(&output.stderr))
    })
}

fn expect_no_violation(seed: u64, flags: &[&str]) -> Value {
    let verdict = verdict(seed, flags);
    let repeat = format!("cargo xtask sim run {seed} --log {}", flags.join(" "));
    assert_eq!(verdict["violations"], json!([]), "repeat it: {repeat}");
    assert_eq!(verdict["counted"], json!([]), "repeat it: {repeat}");
    // Simulations with history have no presences. Those from tabs on need no messages.
    let is_enough = |figure: &str| verdict[figure].as_u64() > Some(100);
    assert!(seed >= 4_000_000 || is_enough("delivered"), "too few messages: {verdict}");
    assert!(seed >= 1_000_000 || is_enough("told"), "too few presence events: {verdict}");
    verdict
}

/// Whether the seed determines the run. The simulation replaces only Linux's random numbers.
fn are_seeds_exact(check: &str) -> bool {
    let is_linux = cfg!(target_os = "linux");
    if !is_linux {
        println!("{check}: not run (seeds repeat exactly only on Linux)");
    }
    is_linux
}

/// A seed is only useful if it repeats its simulation exactly.
fn expect_repeatable(seed: u64) -> Value {
    let once = expect_no_violation(seed, &[]);
    if are_seeds_exact("the repeat of a seed") {
        assert_eq!(once, verdict(seed, &[]));
    }
    once
}

#[test]
fn same_seed_repeats_simulation() {
    // The nodes of seed 1 bootstrap a Raft group.
    assert_ne!(expect_repeatable(1)["trace"], expect_repeatable(3)["trace"]);
}

#[test]
fn nodes_without_quorum_keep_topics_closed() {
    for seed in [9_000_001, 9_000_003] {
        expect_no_violation(seed, &[]);
    }
}

#[test]
fn each_tab_keeps_one_session() {
    expect_no_violation(4_000_000, &[]);
}

#[test]
fn restarts_of_one_node_lose_nothing() {
    expect_repeatable(1_000_004);
}
