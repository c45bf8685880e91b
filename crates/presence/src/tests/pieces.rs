//! A full state that is read in pieces during changes equals one that is read at once.

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;

/// A session at node a tracks, updates or untracks. Or a session at node c takes over, or a gets
/// the data of c.
fn random_change(nodes: &mut Nodes, rng: &mut SmallRng) {
    let key = format!("key{:02}", rng.random_range(0..30));
    let number = rng.random_range(1..=3_u8);
    match rng.random_range(0..8) {
        0..4 => {
            let meta = ["x", "y"][rng.random_range(0..2_usize)];
            nodes.track(0, &owner(number, 1, 5_000), &track(&key, "1", meta, 0));
        }
        4..6 => {
            let untrack = untrack(&key, "1", 0);
            nodes.on(0, |node, now, diff| node.untrack(session(number), &untrack, now, diff));
        }
        6 => {
            nodes.track(2, &owner(number + 3, 1, 5_000), &track(&key, "1", "x", 0));
        }
        _ => nodes.pull_all(0, 2),
    }
}

#[test]
fn full_state_read_in_pieces_is_consistent() {
    for seed in 0..200 {
        let (mut nodes, mut rng) = (Nodes::new(3), SmallRng::seed_from_u64(seed));
        for _ in 0..60 {
            random_change(&mut nodes, &mut rng);
        }
        let a = nodes.all[0].me().clone();
        let mut scan = FullStateScan::new(&a);
        let piece = rng.random_range(1..=6_usize);
        let mut in_pieces = loop {
            match nodes.all[0].read_full_state(&mut scan, piece, nodes.now) {
                // New claims are read last, so the scan ends only if changes are few.
                ScanProgress::More => {
                    (0..rng.random_range(0..3)).for_each(|_| random_change(&mut nodes, &mut rng))
                }
                ScanProgress::FullState(full_state) => break full_state,
                ScanProgress::Nothing => panic!("seed {seed}: nothing"),
            }
        };
        let Answer::FullState(mut at_once) = nodes.all[0].full_state(&a, nodes.now) else {
            panic!("seed {seed}: no full state")
        };
        for full_state in [&mut in_pieces, &mut at_once] {
            full_state.removes.sort_by_key(|removal| removal.counter);
        }
        assert_eq!(in_pieces, at_once, "seed {seed}");
        // A node that receives the parts has the same state.
        for part in in_pieces.into_parts(300) {
            nodes.on(1, |node, now, diff| node.merge(&a.name, part, now, diff)).unwrap();
        }
        nodes.sync();
        assert_eq!(
            nodes.all[1].version_vector_hash(),
            nodes.all[0].version_vector_hash(),
            "seed {seed}"
        );
    }
}
