//! Runs slow seeds and those of earlier bugs, and searches for each injected bug. These simulations
//! take minutes, so `cargo xtask test` leaves them to `.ci/run --full`.

use std::process::Command;

use super::{PROGRAM, are_seeds_exact, expect_no_violation, expect_repeatable};

#[test]
fn regression_seeds_break_no_guarantee() {
    for line in include_str!("../../regressions.txt").lines().filter(|line| !line.starts_with('#'))
    {
        let seed = line.split_whitespace().next().and_then(|seed| seed.parse().ok());
        expect_no_violation(seed.expect("a line starts with a seed"), &[]);
    }
}

#[test]
fn same_seed_repeats_simulation_with_history() {
    expect_repeatable(1_000_002);
}

/// The clocks of this simulation differ, and its values are older than positions last.
#[test]
fn new_subscribers_receive_the_latest_value() {
    expect_no_violation(1_000_000, &[]);
}

/// A cut pair, and a lost zone between regions. A sweep of 110 seeds has all other faults.
#[test]
fn majority_progresses_on_half_broken_networks() {
    for seed in [3_000_005, 3_000_008] {
        expect_no_violation(seed, &[]);
    }
}

#[test]
fn group_handles_each_message_once() {
    let verdict = expect_repeatable(6_000_000);
    assert!(verdict["delivered"].as_u64() > Some(100), "too few messages: {verdict}");
}

/// A power cut without seeds, new names for all nodes, and wiped disks.
#[test]
fn operator_keeps_changes_and_quorum() {
    for seed in [7_000_006, 7_000_014, 7_000_017, 7_200_001, 7_200_004, 7_200_008] {
        expect_no_violation(seed, &[]);
    }
}

/// Topics with the same hash share their interest. This seed finds the bug `interest-by-topic`.
#[test]
fn topics_with_equal_hashes_lose_nothing() {
    expect_no_violation(3, &["--bug", "equal-hashes"]);
}

#[test]
fn sweep_fails_on_injected_repeats() {
    let sweep = ["sweep", "1000008", "12", "--bug=reads-keep-repeats"];
    let output = Command::new(&*PROGRAM).args(sweep).output().expect("the simulation runs");
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.ends_with("FAILED\n") && !report.contains("BROKEN"), "{report}");
}

/// Number of seeds that a search tries. A change of the code changes the run of each seed.
const SEARCHED: &str = "120";

/// Defines a test for each injected bug, with the name of the bug and the first seed of its search.
macro_rules! seeds_that_find {
    ($($bug:ident: $seed:literal,)*) => {
        mod injected_bug_is_found {
            $(
                #[test]
                fn $bug() {
                    super::expect_found(&stringify!($bug).replace('_', "-"), $seed);
                }
            )*
        }
    };
}

fn expect_found(bug: &str, seed: u64) {
    if !are_seeds_exact(bug) {
        return;
    }
    let output = Command::new(&*PROGRAM).args(["find", bug, &seed.to_string(), SEARCHED]).output();
    let output = output.expect("the simulation runs");
    assert!(output.status.success(), "no simulation finds {bug}: {output:?}");
}

// Seed 3 is one of the fastest simulations.
seeds_that_find! {
    gap_count_off_by_one: 3,
    delivery_after_gap: 3,
    interest_by_topic: 3,
    window_dropped_at_down: 3,
    end_unreported: 3,
    move_ends: 6,
    ghost_after_restart: 3,
    counted_too_early: 0,
    confirmed_too_early: 3,
    receivers_before_number: 1_000_008,
    answer_before_interest: 1_000_008,
    copy_with_hole: 1_000_001,
    wall_clocks_decide: 1_000_000,
    end_of_start_forgotten: 1_000_000,
    superseded_value_stays: 1_000_009,
    deletion_uncovers_value: 1_000_003,
    open_without_rules: 9_000_000,
    vote_lost_at_restart: 9_000_000,
    postponed_forever: 10,
    gossip_stays_quiet: 3_000_008,
    no_relay: 3_000_005,
    gossip_needs_udp: 3_000_000,
    unreachable_stays_live: 3_000_004,
    appends_time_out: 3_000_033,
    waits_for_slow_peer: 3_000_007,
    stale_summary: 1_000_027,
    join_before_session: 4_000_000,
    session_stays_shared: 4_000_000,
    closed_page_keeps_interest: 4_000_000,
    adoption_postponed: 4_000_000,
    stored_before_sync: 1_000_004,
    key_stays_at_origin: 1_000_008,
    keys_not_stored: 1_000_004,
    reads_keep_repeats: 1_000_008,
    no_receipts: 1_000_004,
    missed_deletion_ignored: 1_000_021,
    unstored_topic_recovered: 1_000_004,
    leaving_member_drops_backlog: 6_000_001,
    lost_member_without_gap: 6_000_000,
    drain_without_gap: 6_000_000,
}
