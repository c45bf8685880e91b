//! Long random walks through the steps of `tiny`, and the bugs that they must find.

use std::collections::BTreeMap;

use super::super::InjectedBug;
use super::tiny::{RARE, Tiny, TinyStep};

/// Linear congruential generator. The stored seeds depend on its exact numbers.
pub(super) fn random(state: &mut u64, below: usize) -> usize {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) as usize % below
}

/// Weight of each step. Crashes and passing time are rare, because they would hide everything else.
fn weight(step: TinyStep) -> usize {
    match step {
        TinyStep::Deliver { .. } | TinyStep::Send { .. } | TinyStep::Pull { .. } => 12,
        TinyStep::PullWhole { .. } | TinyStep::PullDead { .. } => 6,
        TinyStep::Attach { .. }
        | TinyStep::Lingers { .. }
        | TinyStep::Stale { .. }
        | TinyStep::Moved { .. } => 4,
        TinyStep::Up { .. } => 2,
        TinyStep::Down { .. }
        | TinyStep::Crash { .. }
        | TinyStep::Forget { .. }
        | TinyStep::Drain { .. }
        | TinyStep::Reincarnate { .. } => 1,
        TinyStep::Pass => 0,
    }
}

/// Returns how often the walk met each rare situation.
fn walk(
    seed: u64,
    injected_bug: Option<InjectedBug>,
) -> Result<BTreeMap<&'static str, u64>, String> {
    let mut state = seed;
    random(&mut state, 1);
    let mut tiny = Tiny::new(injected_bug);
    let mut done = Vec::new();
    // Most walks have no crashes, so that no leave is excused.
    let is_allowed = |step: &TinyStep| match step {
        TinyStep::Crash { .. } | TinyStep::Forget { .. } => seed.is_multiple_of(4),
        TinyStep::Drain { .. } => seed % 4 != 2,
        TinyStep::Reincarnate { .. } => seed % 4 == 3,
        _ => true,
    };
    let length = 5 + random(&mut state, 40);
    for _ in 0..length {
        let choices: Vec<TinyStep> = tiny.choices().into_iter().filter(is_allowed).collect();
        let total: usize = choices.iter().map(|step| weight(*step)).sum();
        let mut at = random(&mut state, total);
        let chosen = choices.into_iter().find(|step| {
            let here = at < weight(*step);
            at = at.wrapping_sub(weight(*step));
            here
        });
        let Some(step) = chosen else { break };
        done.push(step);
        tiny.step(step).map_err(|error| format!("{error}, after {done:?}"))?;
    }
    let met = tiny.met.clone();
    tiny.agree().map_err(|error| format!("{error}, after {done:?}"))?;
    Ok(met)
}

#[test]
fn presence_never_leaves_during_walks() {
    let (from, count) = match std::env::var("SEED") {
        Ok(seed) => (seed.parse().unwrap(), 1),
        Err(_) => (0, 2_000),
    };
    let mut met = BTreeMap::from(RARE.map(|situation| (situation, 0)));
    for seed in from..from + count {
        let counts = walk(seed, None).unwrap_or_else(|error| panic!("seed {seed}: {error}\nrepeat it with: SEED={seed} cargo test -p waxwing-presence --lib presence_never_leaves"));
        for (situation, times) in counts {
            *met.entry(situation).or_default() += times;
        }
    }
    println!("{met:#?}");
    assert!(
        count == 1 || met.values().all(|times| *times > 0),
        "a situation never occurred: {met:?}"
    );
}

/// Bugs that walks find, each with a seed that found it. The search starts there, because another
/// seed may find the bug after a change of the code.
pub(super) const FOUND: [(InjectedBug, u64); 4] = [
    (InjectedBug::NoBecause, 5),
    (InjectedBug::LingerNotCancelled, 1_150),
    (InjectedBug::ForgottenTaken, 120),
    (InjectedBug::GapApplied, 3_692),
];

/// If no walk finds a bug, the walks prove nothing about it.
#[test]
fn walks_find_injected_bugs() {
    for (injected_bug, from) in FOUND {
        let found = (from..from + 2_000).find_map(|seed| {
            let error = walk(seed, Some(injected_bug)).err()?;
            walk(seed, None).is_ok().then_some((seed, error))
        });
        let (seed, error) = found.unwrap_or_else(|| panic!("{injected_bug:?} was not found"));
        println!("{injected_bug:?}: seed {seed}: {}", error.lines().next().unwrap_or_default());
    }
}
