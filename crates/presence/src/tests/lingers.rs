//! Lingers that wait for adoptions, and the size of the steps that adopt and end many presences.

use std::collections::HashMap;

use waxwing_base::slices::SLICE;

use super::*;

/// Lets Ann's presence linger. Returns the node that shows it meanwhile.
type Departure = fn(&mut Nodes) -> usize;

const DEPARTURES: [(&str, Departure); 3] = [
    ("moved", |nodes| {
        nodes.on(0, |node, now, _| node.moved(session(1), 2, now));
        0
    }),
    ("held", |nodes| {
        let entries = nodes.on(0, |node, now, _| node.hand_over(&HashMap::new(), now));
        nodes.on(2, |node, now, diff| node.adopt(entries, now, diff));
        nodes.sync();
        2
    }),
    ("orphaned", |nodes| {
        let a = nodes.all[0].me().clone();
        nodes.on(2, |node, now, diff| node.replica_down(&a, now, now, diff));
        2
    }),
];

#[test]
fn linger_waits_until_adoptions_are_known() {
    for (name, depart) in DEPARTURES {
        for is_adopted in [true, false] {
            let mut nodes = Nodes::new(3);
            nodes.all.iter_mut().for_each(|node| node.end_lingers_until(Time::ZERO));
            nodes.track(0, &owner(1, 1, 1_000), &track("ann", "1", "x", 0));
            nodes.sync();
            let at = depart(&mut nodes);
            if is_adopted {
                nodes.on(1, |node, now, diff| node.attached(&owner(1, 2, 1_000), now, diff));
            }
            nodes.sleep(9_000);
            assert_eq!(nodes.events(at), ["+ann/1=x"], "{name}");
            assert!(nodes.all[at].waiting_linger().is_some_and(|due| due < nodes.now), "{name}");

            nodes.pull_all(at, 1);
            nodes.on(at, |node, now, _| node.end_lingers_until(now));
            let expected: &[&str] = if is_adopted { &[] } else { &["-ann/1=x"] };
            assert_eq!(nodes.events(at), expected, "{name}");
        }
    }
}

/// Node a has three sessions with a slice of presences each.
fn crowded() -> Nodes {
    let (mut nodes, mut diff) = (Nodes::new(2), Diff::new());
    for number in 0..3 * SLICE {
        let (owner, track) =
            (owner((number % 3) as u8 + 1, 1, 1_000), track(&number.to_string(), "1", "", 0));
        nodes.all[0].track(&owner, &track, nodes.now, 7, &mut diff).unwrap();
    }
    nodes.sync();
    nodes
}

#[test]
fn slow_adoption_outlasts_linger_of_dead_node() {
    let (mut nodes, mut diff) = (crowded(), Diff::new());
    let a = nodes.all[0].me().clone();
    nodes.on(1, |node, now, diff| {
        node.end_lingers_until(now);
        node.replica_down(&a, now, now, diff);
    });
    nodes.events(1);
    for number in 1..=3 {
        nodes.all[1].attached(&owner(number, 2, 1_000), nodes.now, &mut diff);
    }
    assert!(nodes.all[1].report().own <= 3 * SLICE / SHARDS && nodes.all[1].is_adopting());

    nodes.sleep(9_000);
    assert!(!nodes.all[1].is_adopting());
    nodes.on(1, |node, now, _| node.end_lingers_until(now));
    assert_eq!((nodes.all[1].report().own, nodes.events(1).len()), (3 * SLICE, 0));
}

#[test]
fn tick_ends_one_slice_of_moved_presences() {
    let (mut nodes, mut diff) = (crowded(), Diff::new());
    (1..=3).for_each(|number| nodes.all[0].moved(session(number), 2, nodes.now));
    for ticks in 1..=3 {
        nodes.all[0].tick(nodes.now + Duration::from_secs(1), &mut diff);
        assert_eq!(diff.0.len(), ticks * SLICE);
    }
}

#[test]
fn handover_visits_one_slice_at_once() {
    let (mut nodes, mut scan, lingering) = (crowded(), HandoverScan::default(), HashMap::new());
    let slices =
        std::iter::from_fn(|| nodes.all[0].hand_over_slice(&mut scan, &lingering, nodes.now));
    assert_eq!(Vec::from_iter(slices.map(|entries| entries.len())), [SLICE; 3]);
}

#[test]
fn untrack_during_adoption_leaves_at_once() {
    let (mut nodes, mut diff) = (crowded(), Diff::new());
    let owner = owner(1, 2, 1_000);
    nodes.all[1].attached(&owner, nodes.now, &mut diff);
    nodes.all[1].untrack(session(1), &untrack("0", "1", 0), nodes.now, &mut diff);
    nodes.sync();
    assert_eq!(nodes.list(0).len(), 3 * SLICE - 1);

    let owner = Owner { session: session(2), ..owner };
    nodes.all[1].attached(&owner, nodes.now, &mut diff);
    nodes.all[1].untrack_forgotten(&owner, None, nodes.now, &mut diff);
    nodes.sync();
    assert_eq!(nodes.list(0).len(), 2 * SLICE - 1);
}
