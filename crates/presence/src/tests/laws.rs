//! Properties of merging, checked on generated histories. Three sessions track, move, untrack and
//! take over on three nodes. Observers receive these operations in different ways.
//!
//! The state of an observer depends only on the operations that it has received. The order,
//! grouping and repetition of operations don't matter, and neither does their form: deltas or full
//! states.
//!
//! Two models provide the expected results. `naive` keeps all claims in two plain maps. `oracle`
//! uses the observed-remove set of the crate `crdts` for the part that both have in common.
//!
//! By default, a few dozen cases run. `PROPTEST_CASES=5000 cargo test -p waxwing-presence --release
//! --lib laws` runs more.

mod histories;
mod naive;
mod oracle;

use proptest::prelude::{
    ProptestConfig, Strategy, any, prop, prop_assert, prop_assert_eq, proptest,
};

use super::super::*;
use histories::{History, NODES, Observer, Received};
use naive::Naive;

fn cases() -> ProptestConfig {
    let few = std::env::var_os("PROPTEST_CASES").is_none();
    let all = ProptestConfig::default();
    ProptestConfig { cases: if few { 24 } else { all.cases }, ..all }
}

/// Choices for the order in which an observer receives the deltas.
fn order_choices() -> impl Strategy<Value = Vec<u16>> {
    prop::collection::vec(any::<u16>(), 0..60)
}

/// All deltas, interleaved by `choices`. The deltas of one node stay in order.
fn interleaved(logs: &[Vec<Delta>], choices: &[u16]) -> Vec<Delta> {
    let mut left: Vec<std::slice::Iter<'_, Delta>> = logs.iter().map(|log| log.iter()).collect();
    let mut all = Vec::new();
    let mut choices = choices.iter().cycle();
    while left.iter().any(|log| log.len() > 0) {
        let first = choices.next().map_or(0, |choice| usize::from(*choice)) % NODES;
        let log = (first..first + NODES).find_map(|at| left[at % NODES].next());
        all.extend(log.cloned());
    }
    all
}

/// The first deltas of each node. `lengths` has their number.
fn cut(logs: &[Vec<Delta>], lengths: [usize; NODES]) -> Vec<Vec<Delta>> {
    let part = |(log, length): (&Vec<Delta>, usize)| log[..length.min(log.len())].to_vec();
    logs.iter().zip(lengths).map(part).collect()
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn merging_is_commutative(history in histories::history(), lengths in [0..20_usize, 0..20, 0..20], order in order_choices()) {
        let logs = cut(&History::of(&history).logs, lengths);
        let mut one = Observer::new("x");
        let mut other = Observer::new("x");
        for delta in logs.iter().flatten() {
            one.receive(delta.clone());
        }
        for delta in interleaved(&logs, &order) {
            other.receive(delta);
        }
        prop_assert_eq!(one.state(), other.state());
    }

    #[test]
    fn merging_is_idempotent(history in histories::history(), order in order_choices()) {
        let mut x = Observer::new("x");
        for delta in interleaved(&History::of(&history).logs, &order) {
            x.receive(delta.clone());
            let before = (x.tracker.fingerprint(), x.tracker.version());
            prop_assert_eq!(x.receive(delta), Received::Nothing);
            prop_assert_eq!((x.tracker.fingerprint(), x.tracker.version()), before);
        }
    }

    /// (a · b) · c = a · (b · c): another observer merges two of the logs first.
    #[test]
    fn merging_is_associative(history in histories::history(), small in 1..5_usize) {
        let logs = History::of(&history).logs;
        let mut all = Observer::new("x");
        for delta in logs.iter().flatten() {
            all.receive(delta.clone());
        }
        let mut between = Observer::new("y");
        for delta in logs[1..].iter().flatten() {
            between.receive(delta.clone());
        }
        let mut other = Observer::new("x");
        for delta in &logs[0] {
            other.receive(delta.clone());
        }
        other.pull(&between.tracker, small);
        prop_assert_eq!(all.state(), other.state());
    }

    #[test]
    fn deltas_and_full_states_give_same_result(history in histories::history(), order in order_choices(), early in 0..40_usize, size in 100..2_000_usize) {
        let history = History::of(&history);
        let mut by_deltas = Observer::new("x");
        let mut by_state = Observer::new("x");
        for (at, delta) in interleaved(&history.logs, &order).into_iter().enumerate() {
            by_deltas.receive(delta.clone());
            // The observer may receive the first deltas before it misses the rest.
            if at < early {
                by_state.receive(delta);
            }
        }
        for node in &history.nodes {
            by_state.pull_full_state(&node.tracker, size);
        }
        prop_assert_eq!(by_deltas.state(), by_state.state());
    }

    /// Deltas arrive in any order, twice or never. Then the observer compares with the nodes until
    /// nothing is missing.
    #[test]
    fn lost_and_late_deltas_are_repaired(history in histories::history(), order in order_choices(), small in 1..5_usize) {
        let history = History::of(&history);
        let mut complete = Observer::new("x");
        for delta in history.logs.iter().flatten() {
            complete.receive(delta.clone());
        }
        let all: Vec<&Delta> = history.logs.iter().flatten().collect();
        let mut other = Observer::new("x");
        for choice in &order {
            if !all.is_empty() {
                other.receive(all[usize::from(*choice) % all.len()].clone());
            }
        }
        let nodes: Vec<&Tracker> = history.nodes.iter().map(|node| &node.tracker).collect();
        let rounds = other.repair(&nodes, small);
        prop_assert!(rounds.is_some(), "the repair does not end");
        prop_assert_eq!(complete.state(), other.state());
    }

    #[test]
    fn visible_presences_agree_with_naive_model(history in histories::history(), lengths in [0..20_usize, 0..20, 0..20], order in order_choices()) {
        let logs = cut(&History::of(&history).logs, lengths);
        let mut x = Observer::new("x");
        let mut naive = Naive::default();
        for delta in interleaved(&logs, &order) {
            naive.receive(&delta);
            x.receive(delta);
            prop_assert_eq!(x.list(), naive.list());
        }
    }
}
