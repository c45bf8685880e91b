//! A few simulations for every test run. `scripts/simulate.sh` runs many.

use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::LazyLock;

static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| cluster_tests::binary::example("simulation"));

fn simulation(arguments: &[&str]) -> Output {
    let mut command = Command::new(&*PROGRAM);
    command.args(arguments).output().expect("the simulation runs")
}

fn verdict(seed: &str) -> serde_json::Value {
    let output = simulation(&["run", seed]);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| {
        panic!("seed {seed}: {error}: {}", String::from_utf8_lossy(&output.stderr))
    })
}

fn expect_no_violation(seed: &str) {
    let verdict = verdict(seed);
    let violations = verdict["violations"].as_array().expect("violations are a list");
    assert!(
        violations.is_empty(),
        "repeat it: scripts/simulate.sh run {seed} --log\n{violations:#?}"
    );
    assert!(verdict["delivered"].as_u64() > Some(100), "too few messages: {verdict}");
    // Simulations with history have no presences.
    let has_presences = seed.parse::<u64>().is_ok_and(|seed| seed < 1_000_000);
    let events = verdict["told"].as_u64();
    assert!(!has_presences || events > Some(100), "too few presence events: {verdict}");
}

/// A seed is only useful if it repeats its simulation exactly.
#[test]
fn same_seed_repeats_simulation() {
    let (once, again) = (verdict("3"), verdict("3"));
    assert_eq!(once, again);
    assert_ne!(once["trace"], verdict("4")["trace"]);
    // The nodes of this seed bootstrap a Raft group.
    assert_eq!(verdict("1"), verdict("1"));
    // The topics of this one have history.
    assert_eq!(verdict("1000000"), verdict("1000000"));
}

#[test]
fn regression_seeds_break_no_guarantee() {
    let text = include_str!("../regressions.txt");
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let seed = line.split_whitespace().next().expect("a line starts with a seed");
        expect_no_violation(seed);
    }
}

/// These simulations have topics with history.
#[test]
fn returning_subscribers_miss_nothing() {
    for seed in ["1000000", "1000001"] {
        expect_no_violation(seed);
    }
}

/// The clocks of this simulation differ, and all nodes restart twice.
#[test]
fn new_subscribers_receive_the_latest_value() {
    expect_no_violation("2000000");
}

/// These simulations have topic rules, and no messages.
#[test]
fn nodes_without_quorum_keep_topics_closed() {
    for seed in ["9000001", "9000003"] {
        assert_eq!(verdict(seed)["violations"], serde_json::json!([]), "seed {seed}");
    }
}

#[test]
fn other_seeds_break_no_guarantee() {
    for seed in ["100", "101", "102"] {
        expect_no_violation(seed);
    }
}

/// `simulation find BUG` detects each bug within 200 seeds. The table has the first that does.
#[test]
fn injected_bugs_are_detected() {
    for (bug, seed) in [
        ("gap-count-off-by-one", "3"),
        ("delivery-after-gap", "3"),
        ("interest-by-topic", "0"),
        ("window-dropped-at-down", "0"),
        ("end-unreported", "0"),
        ("move-ends", "6"),
        ("ghost-after-restart", "8"),
        ("counted-too-early", "8"),
        ("confirmed-too-early", "8"),
        ("receivers-before-number", "1000001"),
        ("answer-before-interest", "1000000"),
        ("copy-with-hole", "1000000"),
        ("wall-clocks-decide", "2000000"),
        ("end-of-start-forgotten", "2000000"),
        ("superseded-value-stays", "2000000"),
        ("deletion-uncovers-value", "2000000"),
        ("open-without-rules", "9000000"),
        ("vote-lost-at-restart", "9000000"),
    ] {
        let output = simulation(&["find", bug, seed, "1"]);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    }
}

/// Topics with the same hash share their interest.
#[test]
fn topics_with_equal_hashes_lose_nothing() {
    let output = simulation(&["find", "equal-hashes", "0", "2"]);
    assert!(!output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}
