//! Nodes that start a new incarnation while two sessions claim one presence.

use super::*;

/// The node of a session that keeps its presence starts a new incarnation. This happens after a
/// partition, if the other nodes forgot the old incarnation.
#[test]
fn new_incarnation_keeps_presence_of_attached_session() {
    // The other claim arrives before or after the start of the new incarnation.
    for arrives_before in [true, false] {
        let mut nodes = Nodes::new(3);
        for revision in 1..=5 {
            nodes.track(0, &owner(9, 1, 0), &track("old", "1", "", revision));
        }
        nodes.sync();
        // a is isolated. b and c continue.
        nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
        for takeover in 2..=3 {
            nodes.track(1, &owner(takeover, 1, 5_000), &track("ann", "1", "", 1));
        }
        nodes.compare(0, 1);
        if arrives_before {
            nodes.sync();
        }
        start_new_incarnation(&mut nodes, 0);
        nodes.sync();
        nodes.on(1, |node, now, diff| node.ended(session(3), now, diff));
        nodes.sync();
        for at in 0..3 {
            assert_eq!(nodes.list(at), ["ann/1=", "old/1="], "at {at}, before: {arrives_before}");
        }
    }
}

/// A session takes over a presence that it knows, and then the first node starts a new incarnation.
#[test]
fn new_incarnation_yields_to_earlier_takeover() {
    let mut nodes = Nodes::new(2);
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
    nodes.sync();
    nodes.compare(0, 1);
    nodes.track(1, &owner(2, 1, 5_000), &track("ann", "1", "", 1));
    start_new_incarnation(&mut nodes, 0);
    nodes.compare(0, 1);
    nodes.sync();
    nodes.on(1, |node, now, diff| node.ended(session(2), now, diff));
    nodes.sync();
    assert!(nodes.list(0).is_empty());
}

fn start_new_incarnation(nodes: &mut Nodes, at: usize) {
    let name = nodes.all[at].me().name.to_string();
    let new = replica(&name, 2);
    nodes.on(at, |node, now, diff| node.reincarnate(&new, now, diff));
    for other in (0..nodes.all.len()).filter(|other| *other != at) {
        nodes.on(other, |node, now, diff| node.replica_up(&new, now, diff));
    }
}

/// A change of metadata is no takeover.
#[test]
fn update_by_other_session_keeps_presence() {
    let mut nodes = Nodes::new(2);
    for takeover in 2..=3 {
        nodes.track(1, &owner(takeover, 1, 5_000), &track("ann", "1", "", 1));
    }
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
    nodes.compare(0, 1);
    nodes.sync();
    nodes.track(1, &owner(3, 1, 5_000), &track("ann", "1", "new", 2));
    nodes.sync();
    nodes.on(1, |node, now, diff| node.ended(session(3), now, diff));
    nodes.sync();
    assert_eq!(nodes.list(0), ["ann/1="]);
}
