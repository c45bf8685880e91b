//! Scenarios that Phoenix doesn't have: sessions that move, and presences that change their
//! session. The scenarios of Phoenix are in `phoenix`.

use std::collections::HashMap;

use super::*;

#[test]
fn track_and_untrack_reach_all_nodes() {
    let mut nodes = Nodes::new(3);
    let ann = owner(1, 1, 5_000);
    assert_eq!(nodes.track(0, &ann, &track("ann", "1", "x", 1)).outcome, Outcome::Joined);
    nodes.sync();
    for at in 0..3 {
        assert_eq!(nodes.list(at), ["ann/1=x"]);
        assert_eq!(nodes.events(at), ["+ann/1=x"]);
    }
    assert_eq!(nodes.track(0, &ann, &track("ann", "1", "y", 2)).outcome, Outcome::Updated);
    nodes.sync();
    for at in 0..3 {
        assert_eq!(nodes.events(at), ["~ann/1=y"]);
    }
    nodes.on(0, |node, now, diff| node.untrack(ann.session, &untrack("ann", "1", 0), now, diff));
    nodes.sync();
    for at in 0..3 {
        assert_eq!(nodes.events(at), ["-ann/1=y"]);
        assert!(nodes.list(at).is_empty());
    }
}

#[test]
fn moving_session_causes_no_events() {
    let mut nodes = Nodes::new(3);
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "x", 1));
    nodes.sync();
    let reference = nodes.all[2].snapshot(&topic("room"))[0].reference();
    (0..3).for_each(|at| drop(nodes.events(at)));
    let moved = owner(1, 2, 5_000);
    nodes.on(1, |node, now, diff| node.attached(&moved, now, diff));
    nodes.on(0, |node, now, _| node.moved(moved.session, 2, now));
    // c learns of the withdrawal before it learns of the new claim.
    let a = nodes.all[0].me().clone();
    nodes.pull_all(0, 1);
    nodes.pull(2, 0, &a);
    assert_eq!(nodes.all[2].report().waiting, 1);
    nodes.sync();
    nodes.sleep(20_000);
    nodes.sync();
    for at in 0..3 {
        assert_eq!(nodes.list(at), ["ann/1=x"]);
        assert!(nodes.events(at).is_empty());
        let shown = &nodes.all[at].snapshot(&topic("room"))[0];
        assert_eq!((shown.node().as_str(), shown.reference()), ("b", reference));
        assert_eq!(nodes.all[at].report().claims, 1);
    }
}

/// b still lists the presence of another session and continues its revisions. a starts again.
#[test]
fn later_request_wins_over_higher_revision() {
    let mut nodes = Nodes::new(2);
    let other = owner(2, 1, 5_000);
    nodes.track(0, &other, &track("ann", "1", "x", 12));
    nodes.sync();
    nodes.on(0, |node, now, diff| node.untrack(other.session, &untrack("ann", "1", 0), now, diff));
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "y", 5));
    nodes.track(1, &owner(1, 2, 5_000), &track("ann", "1", "y", 5));
    let back = owner(1, 3, 5_000);
    nodes.on(0, |node, now, diff| node.attached(&back, now, diff));
    assert_eq!(nodes.track(0, &back, &track("ann", "1", "z", 6)).outcome, Outcome::Updated);
    nodes.on(1, |node, now, _| node.moved(back.session, 3, now));
    let reference = nodes.all[0].snapshot(&topic("room"))[0].reference();
    nodes.sync();
    nodes.sleep(20_000);
    nodes.sync();
    for at in 0..2 {
        assert_eq!(nodes.list(at), ["ann/1=z"]);
        let shown = &nodes.all[at].snapshot(&topic("room"))[0];
        assert_eq!((shown.node().as_str(), shown.reference()), ("a", reference));
        assert_eq!(nodes.all[at].report().claims, 1);
    }
}

#[test]
fn taken_over_presence_rejects_updates_of_first_session() {
    let mut nodes = Nodes::new(2);
    nodes.track(0, &owner(1, 1, 0), &track("ann", "1", "x", 4));
    nodes.sync();
    let taken = nodes.track(1, &owner(2, 1, 0), &track("ann", "1", "x", 1));
    assert_eq!(taken.outcome, Outcome::Adopted);
    nodes.sync();
    assert!(nodes.events(0).len() == 1 && nodes.events(1).len() == 1);
    let late = nodes.on(0, |node, now, diff| {
        node.update(&owner(1, 1, 0), &track("ann", "1", "y", 5), now, diff)
    });
    assert_eq!(late, Err(TrackError::NotOwner));
    // The client of the new owner counts from its own start.
    let updated = nodes.track(1, &owner(2, 1, 0), &track("ann", "1", "z", 2));
    assert_eq!(updated.outcome, Outcome::Updated);
    let stale = nodes.track(1, &owner(2, 1, 0), &track("ann", "1", "x", 1));
    assert_eq!((stale.outcome, stale.reference), (Outcome::Ignored, updated.reference));
    nodes.on(0, |node, now, diff| node.ended(session(1), now, diff));
    nodes.sync();
    assert_eq!(nodes.list(0), ["ann/1=z"]);
}

#[test]
fn presences_of_dead_node_linger_and_leave_once() {
    let mut nodes = Nodes::new(3);
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
    nodes.track(0, &owner(2, 1, 0), &track("bob", "1", "", 1));
    nodes.track(0, &owner(3, 1, 5_000), &track("cid", "1", "", 1));
    nodes.sync();
    let a = nodes.all[0].me().clone();
    let now = nodes.now;
    for at in 1..3 {
        nodes.events(at);
        nodes.on(at, |node, _, diff| node.replica_down(&a, now, now, diff));
        assert_eq!(nodes.events(at), ["-bob/1="]);
    }
    nodes.sleep(4_900);
    // One session attaches to another node in time.
    nodes.on(1, |node, now, diff| node.attached(&owner(1, 2, 5_000), now, diff));
    nodes.sleep(800);
    nodes.pull_all(2, 1);
    nodes.sleep(5_000);
    for at in 1..3 {
        assert_eq!(nodes.events(at), ["-cid/1="]);
        assert_eq!(nodes.list(at), ["ann/1="]);
    }
    // The node returns with its claims. Only presences that were not taken over show again.
    for at in 1..3 {
        nodes.on(at, |node, now, diff| node.replica_up(&a, now, diff));
        nodes.compare(at, 0);
        assert_eq!(nodes.events(at), ["+bob/1=", "+cid/1="]);
    }
    nodes.sync();
    for at in 0..3 {
        assert_eq!(nodes.list(at), ["ann/1=", "bob/1=", "cid/1="]);
        let shown = &nodes.all[at].snapshot(&topic("room"))[0];
        assert_eq!(shown.node().as_str(), "b");
    }
}

#[test]
fn returning_node_hides_clients_that_left() {
    let mut nodes = Nodes::new(2);
    let a = nodes.all[0].me().clone();
    for (number, key) in [(1, "ann"), (2, "bob")] {
        nodes.track(0, &owner(number, 1, 5_000), &track(key, "1", "", 1));
    }
    nodes.sync();
    nodes.on(1, |node, now, diff| node.replica_down(&a, now, now, diff));
    nodes.sleep(20_000);
    nodes.on(0, |node, now, diff| node.ended(session(1), now, diff));
    nodes.events(1);
    // The node is up for a moment only. Presences that were hidden before don't linger again.
    nodes.on(1, |node, now, diff| node.replica_up(&a, now, diff));
    nodes.on(1, |node, now, diff| node.replica_down(&a, now, now, diff));
    nodes.on(1, |node, now, diff| node.replica_up(&a, now, diff));
    nodes.compare(1, 0);
    assert!(nodes.events(1).is_empty());
    nodes.pull(1, 0, &a);
    assert_eq!(nodes.events(1), ["+bob/1="]);
}

/// A session untracks on one node and attaches to another before the record arrives there. The
/// other node adopts the presence and then removes it.
#[test]
fn untracked_presence_is_not_adopted_back() {
    for by_full_state in [false, true] {
        for updated in [false, true] {
            for tracked_again in [false, true] {
                let mut nodes = Nodes::new(3);
                nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "x", 1));
                nodes.sync();
                let a = nodes.all[0].me().clone();
                if updated {
                    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "y", 2));
                }
                let gone = untrack("ann", "1", 0);
                let done =
                    nodes.on(0, |node, now, diff| node.untrack(session(1), &gone, now, diff));
                assert_eq!(done, Untracked::Done);
                let next = owner(1, 2, 5_000);
                nodes.on(1, |node, now, diff| node.attached(&next, now, diff));
                nodes.on(0, |node, now, _| node.moved(session(1), 2, now));
                if tracked_again {
                    nodes.track(1, &next, &track("ann", "1", "x", 1));
                }
                assert_eq!(nodes.list(1), ["ann/1=x"], "the record has not arrived yet");
                if by_full_state {
                    let Answer::FullState(full_state) = nodes.all[0].full_state(&a, nodes.now)
                    else {
                        panic!()
                    };
                    nodes
                        .on(1, |node, now, diff| node.merge(&a.name, full_state, now, diff))
                        .unwrap();
                }
                nodes.sync();
                let left: &[&str] = if tracked_again { &["ann/1=x"] } else { &[] };
                for at in 0..3 {
                    assert_eq!(
                        nodes.list(at),
                        left,
                        "at {at}, {by_full_state} {updated} {tracked_again}"
                    );
                }
            }
        }
    }
}

/// A page is loaded again, and then shows another room.
#[test]
fn presence_not_tracked_again_can_be_removed() {
    let mut nodes = Nodes::new(2);
    for key in ["left", "stays"] {
        nodes.track(0, &owner(1, 1, 5_000), &track(key, "1", "x", 0));
    }
    nodes.on(0, |node, now, diff| node.untrack_forgotten(&owner(1, 1, 5_000), None, now, diff));
    nodes.sync();
    let back = owner(1, 2, 5_000);
    nodes.on(1, |node, now, diff| node.attached(&back, now, diff));
    nodes.on(0, |node, now, _| node.moved(session(1), 2, now));
    nodes.track(1, &back, &track("stays", "1", "x", 0));
    nodes.on(1, |node, now, diff| node.untrack_forgotten(&back, None, now, diff));
    nodes.sync();
    nodes.sleep(20_000);
    nodes.sync();
    for at in 0..2 {
        assert_eq!(nodes.list(at), ["stays/1=x"]);
        let mut events = nodes.events(at);
        events.sort();
        assert_eq!(events, ["+left/1=x", "+stays/1=x", "-left/1=x"]);
    }
}

/// The presence of the earlier page is on a node that was cut off.
#[test]
fn loaded_page_adopts_no_late_presence() {
    let mut nodes = Nodes::new(2);
    nodes.track(0, &owner(1, 1, 5_000), &track("left", "1", "x", 0));
    let back = owner(1, 2, 5_000);
    nodes.on(1, |node, now, diff| node.attached(&back, now, diff));
    nodes.on(1, |node, now, diff| node.untrack_forgotten(&back, None, now, diff));
    nodes.sync();
    nodes.on(0, |node, now, diff| node.ended(session(1), now, diff));
    nodes.sync();
    assert!(nodes.list(1).is_empty(), "{:?}", nodes.list(1));
}

/// Node 0 was cut off, so the client's next attachment has got a lower epoch.
#[test]
fn attachment_that_loses_presence_is_reported() {
    for has_untracked in [false, true] {
        let mut nodes = Nodes::new(2);
        let old = owner(1, 3, 5_000);
        nodes.on(0, |node, now, diff| node.attached(&old, now, diff));
        if has_untracked {
            nodes.track(0, &old, &track("ann", "1", "x", 0));
            nodes.on(0, |node, now, diff| {
                node.untrack(session(1), &untrack("ann", "1", 0), now, diff)
            });
        }
        nodes.track(1, &owner(1, 1, 5_000), &track("ann", "1", "x", 0));
        nodes.sync();
        let displaced = [0, 1].map(|at| Vec::from_iter(nodes.all[at].take_displaced()));
        assert_eq!(displaced, [vec![], vec![(session(1), 1)]], "{has_untracked}");
    }
}

/// During a partition, sessions on both sides track the same presence without knowing of each
/// other. When the partition ends, one of the two sessions has ended. The other one must keep the
/// presence.
#[test]
fn attached_session_keeps_presence_after_partition() {
    // With equal claim numbers, and with more takeovers on the side that ends.
    for takeovers in [1, 2, 5] {
        let mut nodes = Nodes::new(3);
        nodes.track(0, &owner(9, 1, 0), &track("old", "1", "", 1));
        nodes.sync();
        // a is isolated. b and c continue.
        nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "", 1));
        for takeover in 0..takeovers {
            nodes.track(1, &owner(2 + takeover, 1, 5_000), &track("ann", "1", "", 1));
        }
        nodes.pull_all(2, 1);
        for (to, from) in [(0, 1), (1, 0)] {
            let (versions, peer) =
                (nodes.all[from].version_vector(), nodes.all[from].me().name.clone());
            nodes.on(to, |node, now, _| node.delta_requests(&versions, &peer, now));
        }
        nodes.sync();
        (0..3).for_each(|at| drop(nodes.events(at)));
        let last = session(1 + takeovers);
        nodes.on(1, |node, now, diff| node.ended(last, now, diff));
        nodes.sync();
        for at in 0..3 {
            assert_eq!(nodes.list(at), ["ann/1=", "old/1="], "{takeovers} takeovers, at {at}");
            assert!(nodes.events(at).is_empty(), "{takeovers} takeovers, at {at}");
        }
        // The presence leaves when the other session ends too.
        nodes.on(0, |node, now, diff| node.ended(session(1), now, diff));
        nodes.sync();
        assert_eq!(nodes.list(2), ["old/1="]);
        // A session that knew of the presence takes it over. The presence leaves when that session
        // ends.
        nodes.track(0, &owner(1, 2, 5_000), &track("ann", "1", "", 1));
        nodes.sync();
        nodes.track(1, &owner(7, 1, 5_000), &track("ann", "1", "", 1));
        nodes.sync();
        nodes.on(1, |node, now, diff| node.ended(session(7), now, diff));
        nodes.sync();
        assert_eq!(nodes.list(0), ["old/1="]);
    }
}

/// A drain doesn't grant time again that has passed.
#[test]
fn handover_keeps_remaining_linger() {
    let mut nodes = Nodes::new(3);
    for number in 1..=3 {
        nodes.track(0, &owner(number, 1, 5_000), &track("ann", &number.to_string(), "", 1));
    }
    nodes.sync();
    // The first session is attached. The second has lost its connection and has 2 s left. The third
    // belongs to a writer, which has its own time.
    let lingering = [(session(2), nodes.now + Duration::from_secs(2))].into();
    nodes.on(0, |node, now, _| node.expire(session(3), now + Duration::from_secs(9)));
    let entries = nodes.on(0, |node, now, _| node.hand_over(&lingering, now));
    let left: Vec<u64> = entries.iter().map(|one| one.remaining.as_secs()).collect();
    assert_eq!(left, [5, 2, 9]);
    nodes.on(1, |node, now, diff| node.adopt(entries, now, diff));
    nodes.sync();
    // Handed over again a second later, each entry has one second less.
    nodes.sleep(1_000);
    let entries = nodes.on(1, |node, now, _| node.hand_over(&HashMap::new(), now));
    let left: Vec<u64> = entries.iter().map(|one| one.remaining.as_secs()).collect();
    assert_eq!(left, [4, 1, 8]);
    nodes.on(2, |node, now, diff| node.adopt(entries, now, diff));
    nodes.sync();
    for (ms, listed) in [(900, 3), (200, 2), (2_800, 2), (200, 1), (3_800, 1), (200, 0)] {
        nodes.sleep(ms);
        nodes.sync();
        assert_eq!(nodes.list(2).len(), listed, "{ms} ms later");
    }
}

/// A node that received many operations at once doesn't know which of them removed a claim. Another
/// node may get some of the operations from it and the rest from a third node. It must not keep a
/// removed claim.
#[test]
fn partial_interval_from_one_node_leaves_no_claims() {
    let mut nodes = Nodes::new(3);
    let (a, ann) = (nodes.all[0].me().clone(), owner(1, 1, 5_000));
    for at in 0..4 {
        nodes.track(0, &ann, &track("ann", &at.to_string(), "", 1));
    }
    nodes.pull(2, 0, &a);
    for at in 0..4 {
        let gone = untrack("ann", &at.to_string(), 0);
        nodes.on(0, |node, now, diff| node.untrack(session(1), &gone, now, diff));
    }
    nodes.pull(1, 0, &a);
    let now = nodes.now;
    let Answer::Interval(part) = nodes.all[1].interval(&a, 4, 1, now) else { panic!() };
    nodes.on(2, |node, now, diff| node.merge(&a.name, part, now, diff)).unwrap();
    nodes.pull(2, 0, &a);
    assert!(nodes.list(2).is_empty());
    assert_eq!(nodes.all[2].version_vector()[0], nodes.all[0].version_vector()[0]);
}

/// A writer without a session may renew on any node. The node of its last request has the presence,
/// whatever the names of the nodes are. If the time or the grant of the writer ends on another
/// node, the presence stays.
#[test]
fn writer_presence_is_on_node_of_last_request() {
    let mut nodes = Nodes::new(3);
    let writer = session(1);
    let put = |nodes: &mut Nodes, at: usize, ttl_s: u64| {
        let epoch = nodes.all[at].local_epoch(writer);
        let owner = Owner { session: writer, epoch, linger: Duration::from_secs(5) };
        nodes.track(at, &owner, &track("ann", "1", "x", 0));
        nodes.on(at, |node, now, _| node.expire(writer, now + Duration::from_secs(ttl_s)));
        epoch
    };
    let owning = |nodes: &Nodes| -> Vec<String> {
        let shown = nodes.all.iter().map(|node| node.snapshot(&topic("room")));
        shown.flatten().map(|shown| shown.node().to_string()).collect()
    };
    for (at, name) in [(1, "b"), (0, "a"), (2, "c"), (1, "b"), (0, "a")] {
        let epoch = put(&mut nodes, at, 10);
        nodes.sync();
        assert_eq!(owning(&nodes), [name; 3]);
        assert_eq!(put(&mut nodes, at, 10), epoch, "a renewal on the same node keeps the epoch");
    }
    assert_eq!(nodes.events[0], ["+ann/1=x"], "a change of the node is not visible");
    assert_eq!(
        [1, 2].map(|at| nodes.all[at].sessions_known()),
        [0, 0],
        "the other nodes keep no session"
    );
    nodes.on(1, |node, now, diff| node.ended(writer, now, diff));
    nodes.sleep(8_000);
    put(&mut nodes, 0, 10);
    nodes.sync();
    nodes.sleep(8_000);
    nodes.sync();
    assert_eq!(owning(&nodes), ["a"; 3], "the times on the other nodes have passed");
    nodes.on(0, |node, now, diff| node.ended(writer, now, diff));
    nodes.sync();
    assert_eq!(owning(&nodes), Vec::<String>::new());
}

#[test]
fn release_during_move_keeps_its_linger() {
    let mut nodes = Nodes::new(2);
    nodes.track(0, &owner(1, 1, 5_000), &track("ann", "1", "x", 1));
    nodes.sync();
    nodes.on(1, |node, now, diff| node.attached(&owner(1, 2, 5_000), now, diff));
    // a withdraws its claim, but b releases the presence before it learns that.
    nodes.pull_all(0, 1);
    nodes.on(1, |node, now, diff| node.untrack(session(1), &untrack("ann", "1", 5_000), now, diff));
    for (ms, listed) in [(4_000, 1), (2_000, 0)] {
        nodes.sleep(ms);
        nodes.sync();
        assert_eq!([nodes.list(0).len(), nodes.list(1).len()], [listed; 2]);
    }
}

/// The session may have tracked the presence again on a node that was then killed.
#[test]
fn update_of_released_presence_is_not_tracked() {
    let (mut nodes, ann) = (Nodes::new(2), track("ann", "1", "x", 1));
    nodes.track(0, &owner(1, 1, 5_000), &ann);
    nodes.on(0, |node, now, diff| node.untrack(session(1), &untrack("ann", "1", 5_000), now, diff));
    nodes.sync();
    let restored = nodes.on(1, |node, now, diff| node.update(&owner(1, 2, 5_000), &ann, now, diff));
    assert_eq!(restored, Err(TrackError::NotTracked));
}
