//! Presences that their session has given up, while the node that has them can't remove them.

use std::collections::HashMap;

use super::*;

fn lose_a(nodes: &mut Nodes, at: usize) {
    let (a, now) = (nodes.all[0].me().clone(), nodes.now);
    nodes.on(at, |node, _, diff| node.replica_down(&a, now, now, diff));
}

#[test]
fn ended_session_leaves_with_its_dead_node() {
    for known_as_down in [true, false] {
        let mut nodes = Nodes::new(3);
        nodes.track(0, &owner(1, 1, 30_000), &track("ann", "1", "x", 0));
        nodes.track(0, &owner(2, 1, 30_000), &track("bob", "1", "x", 0));
        nodes.sync();
        for at in 1..3 {
            if known_as_down {
                lose_a(&mut nodes, at);
            }
            nodes.on(at, |node, now, diff| node.ended_everywhere(session(1), 1, now, diff));
            // While a is up, it withdraws the claim itself.
            assert_eq!(nodes.all[at].awaits_withdrawal(session(1)).is_none(), known_as_down);
            lose_a(&mut nodes, at);
            assert_eq!(nodes.list(at), ["bob/1=x"], "at {at}, {known_as_down}");
            assert_eq!(nodes.all[at].awaits_withdrawal(session(1)), None);
        }
        // The next request of the session makes a new claim.
        let epoch = nodes.all[1].local_epoch(session(1));
        nodes.track(1, &owner(1, epoch, 30_000), &track("ann", "1", "y", 0));
        nodes.pull_all(2, 1);
        for at in 1..3 {
            assert_eq!(nodes.list(at), ["ann/1=y", "bob/1=x"]);
        }
    }
}

/// The session has returned on another node, and leaves the topic there.
#[test]
fn untracked_presence_leaves_although_first_node_is_down() {
    let mut nodes = Nodes::new(3);
    nodes.track(0, &owner(1, 1, 30_000), &track("ann", "1", "x", 1));
    nodes.sync();
    (1..3).for_each(|at| lose_a(&mut nodes, at));
    nodes.on(1, |node, now, diff| node.attached(&owner(1, 2, 30_000), now, diff));
    nodes.pull_all(2, 1);
    nodes.on(1, |node, now, diff| node.untrack(session(1), &untrack("ann", "1", 0), now, diff));
    nodes.pull_all(2, 1);
    for at in 1..3 {
        assert_eq!(nodes.events(at), ["+ann/1=x", "-ann/1=x"], "at {at}");
        assert!(nodes.list(at).is_empty());
    }
}

/// A drained node has handed the presence over, and the session ends before it attaches again.
#[test]
fn presence_held_after_drain_ends_with_its_session() {
    let mut nodes = Nodes::new(2);
    nodes.track(0, &owner(1, 1, 30_000), &track("ann", "1", "x", 0));
    nodes.sync();
    let entries = nodes.on(0, |node, now, _| node.hand_over(&HashMap::new(), now));
    nodes.on(1, |node, now, diff| node.adopt(entries, now, diff));
    nodes.sync();
    for at in 0..2 {
        assert_eq!(nodes.list(at), ["ann/1=x"]);
        nodes.on(at, |node, now, diff| node.ended_everywhere(session(1), 1, now, diff));
    }
    nodes.sync();
    for at in 0..2 {
        assert!(nodes.list(at).is_empty(), "at {at}");
    }
}
