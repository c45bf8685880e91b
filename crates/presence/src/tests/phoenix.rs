//! Tests of Phoenix's tracker, under their original names. `bugs` has the bugs that users of
//! Phoenix found.
//!
//! Phoenix hides the presences of a silent node at once, and Waxwing keeps them for their linger.
//! The sessions in these tests have no linger unless it matters.

mod bugs;

use super::*;

/// Node `at` considers node `of` down from this moment on.
fn down(nodes: &mut Nodes, at: usize, of: usize) {
    let gone = nodes.all[of].me().clone();
    nodes.on(at, |node, now, diff| node.replica_down(&gone, now, now, diff));
}

fn up(nodes: &mut Nodes, at: usize, of: usize) {
    let back = nodes.all[of].me().clone();
    nodes.on(at, |node, now, diff| node.replica_up(&back, now, diff));
}

fn join(nodes: &mut Nodes, at: usize, key: &str) {
    nodes.track(at, &owner(at as u8 + 1, 1, 0), &track(key, "1", "", 0));
}

fn leave(nodes: &mut Nodes, at: usize, key: &str) {
    let gone = untrack(key, "1", 0);
    nodes.on(at, |node, now, diff| node.untrack(session(at as u8 + 1), &gone, now, diff));
}

/// Restarts a node under its name. All nodes know each other afterwards. Returns the old
/// incarnation.
fn restart(nodes: &mut Nodes, at: usize) -> Replica {
    let old = nodes.all[at].me().clone();
    let new = Replica { incarnation: Incarnation(old.incarnation.0 + 1), ..old.clone() };
    nodes.all[at] = Tracker::new(new);
    for other in (0..nodes.all.len()).filter(|other| *other != at) {
        up(nodes, at, other);
        up(nodes, other, at);
    }
    old
}

/// One comparison: `to` requests the data that it lacks, and gets it from `from`. Returns the
/// number of requests and of received entries.
fn compare(nodes: &mut Nodes, to: usize, from: usize) -> (usize, usize) {
    let (versions, peer) = (nodes.all[from].version_vector(), nodes.all[from].me().name.clone());
    let requests = nodes.on(to, |node, now, _| node.delta_requests(&versions, &peer, now));
    let mut entries = 0;
    for request in &requests {
        let now = nodes.now;
        let answer = if request.is_full {
            nodes.all[from].full_state(&request.replica, now)
        } else {
            nodes.all[from].interval(&request.replica, request.from, 10_000, now)
        };
        if let Answer::Interval(delta) | Answer::FullState(delta) = answer {
            entries += delta.adds.len();
            nodes.on(to, |node, now, diff| node.merge(&peer, delta, now, diff)).unwrap();
        }
    }
    (requests.len(), entries)
}

#[test]
fn that_this_is_set_up_correctly() {
    let nodes = Nodes::new(2);
    for node in &nodes.all {
        assert!(node.version_vector().iter().all(|version| version.counter == 0));
        assert_eq!(node.interval(node.me(), 0, 10, nodes.now), Answer::UpToDate);
        assert_eq!(node.report(), Report::default());
    }
}

#[test]
fn users_from_other_servers_merge() {
    let mut nodes = Nodes::new(2);
    join(&mut nodes, 0, "alice");
    join(&mut nodes, 1, "bob");
    let (a, b) = (nodes.all[0].me().clone(), nodes.all[1].me().clone());
    // The same delta twice causes one event.
    let Answer::Interval(delta) = nodes.all[0].interval(&a, 0, 10, nodes.now) else { panic!() };
    for _ in 0..2 {
        let delta = delta.clone();
        nodes.on(1, |node, now, diff| node.merge(&a.name, delta, now, diff)).unwrap();
    }
    assert_eq!(nodes.events(1), ["+bob/1=", "+alice/1="]);
    nodes.pull(0, 1, &b);
    assert_eq!(nodes.list(0), nodes.list(1));
    leave(&mut nodes, 0, "alice");
    nodes.pull(1, 0, &a);
    assert_eq!(nodes.events(1), ["-alice/1="]);
    // Phoenix reports an update as a leave and a join. Waxwing reports one event.
    nodes.track(1, &owner(2, 1, 0), &track("bob", "1", "away", 0));
    nodes.events(0);
    nodes.pull(0, 1, &b);
    assert_eq!(nodes.events(0), ["~bob/1=away"]);
}

#[test]
fn basic_netsplit() {
    let mut nodes = Nodes::new(2);
    ["alice", "carol"].iter().for_each(|key| join(&mut nodes, 0, key));
    ["bob", "david"].iter().for_each(|key| join(&mut nodes, 1, key));
    nodes.sync();
    (0..2).for_each(|at| drop(nodes.events(at)));
    down(&mut nodes, 0, 1);
    down(&mut nodes, 1, 0);
    assert_eq!(nodes.events(0), ["-bob/1=", "-david/1="]);
    assert_eq!(nodes.events(1), ["-alice/1=", "-carol/1="]);
    // Both sides continue.
    leave(&mut nodes, 0, "alice");
    join(&mut nodes, 0, "eve");
    join(&mut nodes, 1, "frank");
    assert_eq!(nodes.list(0), ["carol/1=", "eve/1="]);
    // Data that arrives from a third node stays hidden while its node is down.
    (0..2).for_each(|at| drop(nodes.events(at)));
    nodes.pull_all(1, 0);
    assert!(nodes.events(1).is_empty());
    assert_eq!(nodes.list(1), ["bob/1=", "david/1=", "frank/1="]);
    up(&mut nodes, 1, 0);
    up(&mut nodes, 0, 1);
    nodes.compare(1, 0);
    nodes.compare(0, 1);
    nodes.sync();
    assert_eq!(nodes.events(1), ["+carol/1=", "+eve/1="]);
    for at in 0..2 {
        assert_eq!(nodes.list(at), ["bob/1=", "carol/1=", "david/1=", "eve/1=", "frank/1="]);
    }
}

#[test]
fn joins_and_removes_are_observed_via_other_node() {
    let mut nodes = Nodes::new(3);
    join(&mut nodes, 0, "alice");
    nodes.sync();
    // a and c can't reach each other, but don't consider each other down.
    join(&mut nodes, 0, "bob");
    leave(&mut nodes, 0, "alice");
    nodes.pull_all(1, 0);
    nodes.events(2);
    nodes.pull_all(2, 1);
    let mut events = nodes.events(2);
    events.sort();
    assert_eq!(events, ["+bob/1=", "-alice/1="]);
}

#[test]
fn lists_and_counts_hide_down_replicas() {
    for gone in 0..3 {
        let mut nodes = Nodes::new(3);
        for (at, key) in ["alice", "bob", "carol"].into_iter().enumerate() {
            join(&mut nodes, at, key);
        }
        nodes.sync();
        (1..=gone).for_each(|of| down(&mut nodes, 0, of));
        let left = ["alice/1=", "bob/1=", "carol/1="];
        let left: Vec<&str> = left
            .into_iter()
            .enumerate()
            .filter(|(at, _)| *at == 0 || *at > gone)
            .map(|(_, one)| one)
            .collect();
        assert_eq!(nodes.list(0), left);
        assert_eq!(nodes.all[0].count(&topic("room")).presences, left.len());
        let shows = usize::from(gone == 0);
        assert_eq!(nodes.all[0].count_of_key(&topic("room"), "bob"), shows);
    }
}

#[test]
fn remove_down_replicas() {
    let mut nodes = Nodes::new(2);
    ["alice", "carol"].iter().for_each(|key| join(&mut nodes, 1, key));
    nodes.sync();
    let b = nodes.all[1].me().clone();
    down(&mut nodes, 0, 1);
    nodes.on(0, |node, now, diff| node.forget(&b, now, diff));
    assert_eq!(nodes.all[0].report().claims, 0);
    // The old incarnation can't return, whichever node sends its data.
    assert!(!nodes.on(0, |node, now, diff| node.replica_up(&b, now, diff)));
    nodes.events(0);
    let Answer::FullState(full_state) = nodes.all[1].full_state(&b, nodes.now) else { panic!() };
    let rejected = nodes.on(0, |node, now, diff| node.merge(&b.name, full_state, now, diff));
    assert_eq!(rejected, Err(MergeError::Forgotten(b)));
    assert!(nodes.events(0).is_empty() && nodes.list(0).is_empty());
}

#[test]
fn deltas_are_not_merged_for_non_contiguous_ranges() {
    let mut nodes = Nodes::new(2);
    let a = nodes.all[0].me().clone();
    let mut deltas = Vec::new();
    for (at, key) in ["alice", "bob", "carol"].into_iter().enumerate() {
        join(&mut nodes, 0, key);
        let Answer::Interval(delta) = nodes.all[0].interval(&a, at as u64, 10, nodes.now) else {
            panic!()
        };
        deltas.push(delta);
    }
    for (at, known) in [(2, 0), (1, 0), (0, 1), (2, 1), (1, 2), (2, 3), (0, 3)] {
        let delta = deltas[at].clone();
        let merged = nodes.on(1, |node, now, diff| node.merge(&a.name, delta, now, diff));
        let before = nodes.all[1].counter_of(&a).unwrap();
        assert_eq!(before, known, "after delta {at}");
        assert_eq!(merged.is_ok(), (at as u64) < known, "delta {at}: {merged:?}");
    }
    assert_eq!(nodes.list(1).len(), 3);
}

#[test]
fn extracted_state_contains_only_replicas_known_to_remote_replica() {
    let mut nodes = Nodes::new(2);
    let unknown = replica("z", 1);
    nodes.on(0, |node, now, diff| node.replica_up(&unknown, now, diff));
    let claim = Claim::new(&Fields {
        key: "zoe",
        id: "1",
        meta: b"",
        session: session(9),
        epoch: 1,
        number: 1,
        revision: 1,
        base: 0,
        since_ms: 0,
        requested: RequestStamp { epoch: 1, counter: 1 },
        linger: Duration::ZERO,
    });
    let entry = DeltaEntry { counter: 1, topic: topic("room"), claim: claim.unwrap() };
    let delta = Delta {
        replica: unknown.clone(),
        from: 0,
        to: 1,
        adds: vec![entry],
        removes: Vec::new(),
        kind: Kind::Interval,
        down_for: None,
    };
    let name = nodes.all[1].me().name.clone();
    let taken = delta.clone();
    nodes.on(0, |node, now, diff| node.merge(&name, taken, now, diff)).unwrap();
    // b doesn't know z as a member, so it requests and accepts no data of z.
    assert_eq!(compare(&mut nodes, 1, 0).0, 0);
    let rejected = nodes.on(1, |node, now, diff| node.merge(&name, delta, now, diff));
    assert_eq!(rejected, Err(MergeError::Unknown(unknown)));
}

/// Phoenix: "concurrent add wins".
#[test]
fn merging_deltas_with_removes() {
    let mut nodes = Nodes::new(2);
    join(&mut nodes, 0, "alice");
    nodes.sync();
    (0..2).for_each(|at| drop(nodes.events(at)));
    // The presence leaves on one side, while a session tracks it on the other.
    leave(&mut nodes, 0, "alice");
    join(&mut nodes, 1, "alice");
    nodes.sync();
    for at in 0..2 {
        assert_eq!(nodes.list(at), ["alice/1="]);
        assert_eq!(nodes.all[at].report().claims, 1);
    }
    // A presence that both nodes know leaves.
    leave(&mut nodes, 1, "alice");
    nodes.sync();
    assert!(nodes.list(0).is_empty() && nodes.list(1).is_empty());
}

/// Phoenix: "old pids from a node are permdowned when the node comes back up".
#[test]
fn old_presences_of_a_node_go_when_it_comes_back_up() {
    let mut nodes = Nodes::new(3);
    join(&mut nodes, 0, "alice");
    nodes.sync();
    let old = restart(&mut nodes, 0);
    join(&mut nodes, 0, "bob");
    nodes.sync();
    nodes.sleep(11_000);
    nodes.sync();
    for at in 0..3 {
        assert_eq!(nodes.list(at), ["bob/1="], "at {at}");
        assert!(
            nodes.all[at].version_vector().iter().all(|version| version.replica != old),
            "at {at}"
        );
    }
}

#[test]
fn tempdowns_with_nodeups_of_new_incarnation_and_permdowns() {
    let mut nodes = Nodes::new(2);
    join(&mut nodes, 1, "alice");
    nodes.sync();
    nodes.events(0);
    down(&mut nodes, 0, 1);
    up(&mut nodes, 0, 1);
    nodes.compare(0, 1);
    assert_eq!(nodes.events(0), ["-alice/1=", "+alice/1="]);
    let old = restart(&mut nodes, 1);
    assert_eq!(nodes.events(0), ["-alice/1="]);
    join(&mut nodes, 1, "bob");
    nodes.pull_all(0, 1);
    assert_eq!(nodes.events(0), ["+bob/1="]);
    nodes.sleep(11_000);
    assert_eq!(nodes.all[0].counter_of(&old), None, "the old incarnation is still known");
    assert!(nodes.events(0).is_empty());
}

/// Phoenix: "graceful exits with permdown", "graceful_permdown then restart is empty".
#[test]
fn graceful_exits() {
    let mut nodes = Nodes::new(2);
    join(&mut nodes, 1, "alice");
    nodes.sync();
    nodes.events(0);
    let b = nodes.all[1].me().clone();
    nodes.on(0, |node, now, diff| node.replica_gone(&b, now, now, diff));
    assert_eq!(nodes.events(0), ["-alice/1="]);
    nodes.sleep(11_000);
    assert_eq!(nodes.all[0].counter_of(&b), None);
    restart(&mut nodes, 1);
    nodes.sync();
    assert!(nodes.list(0).is_empty() && nodes.list(1).is_empty());
}

/// Phoenix: "gossip from unseen node triggers nodeup and transfer request", "requests for transfer
/// collapses clocks". A new node that compares with two complete nodes requests each log once.
#[test]
fn requests_for_transfer_collapse() {
    let mut nodes = Nodes::new(3);
    (0..50).for_each(|at| join(&mut nodes, 0, &format!("user{at}")));
    nodes.pull_all(1, 0);
    // c has missed everything. Data of a live node usually arrives without a request, so only the
    // second comparison requests it.
    assert_eq!(compare(&mut nodes, 2, 1), (0, 0));
    assert_eq!(compare(&mut nodes, 2, 1), (1, 50));
    assert_eq!(compare(&mut nodes, 2, 0), (0, 0));
    assert_eq!(nodes.list(2).len(), 50);
}

/// Phoenix: "rolling node update". A node that joins after another one went down requests that
/// one's data once.
#[test]
fn rolling_node_update() {
    let mut nodes = Nodes::new(3);
    nodes.track(0, &owner(1, 1, 5_000), &track("alice", "1", "", 0));
    nodes.pull_all(1, 0);
    down(&mut nodes, 1, 0);
    // c starts, and the membership reports that a existed.
    let c = replica("c", 2);
    nodes.all[2] = Tracker::new(c.clone());
    up(&mut nodes, 2, 1);
    nodes.on(1, |node, now, diff| node.replica_up(&c, now, diff));
    down(&mut nodes, 2, 0);
    let mut requests = 0;
    for _ in 0..10 {
        requests += compare(&mut nodes, 2, 1).0;
        nodes.sleep(250);
    }
    assert_eq!(requests, 1);
    assert_eq!(nodes.list(2), ["alice/1="]);
    nodes.sleep(6_000);
    assert!(nodes.list(1).is_empty() && nodes.list(2).is_empty());
    assert_eq!(compare(&mut nodes, 2, 1), (0, 0));
}

#[test]
fn tracking_twice_updating_nothing_and_untracking_nothing() {
    let mut nodes = Nodes::new(1);
    let ann = owner(1, 1, 0);
    let gone = untrack("alice", "1", 0);
    let left = nodes.on(0, |node, now, diff| node.untrack(session(1), &gone, now, diff));
    assert_eq!(left, Untracked::Nothing);
    let updated =
        nodes.on(0, |node, now, diff| node.update(&ann, &track("alice", "1", "", 0), now, diff));
    assert_eq!(updated, Err(TrackError::NotTracked));
    let first = nodes.track(0, &ann, &track("alice", "1", "x", 0));
    let again = nodes.track(0, &ann, &track("alice", "1", "x", 0));
    assert_eq!((again.outcome, again.reference), (Outcome::Unchanged, first.reference));
    nodes.track(0, &ann, &track("alice", "2", "x", 0));
    assert_eq!(nodes.events(0), ["+alice/1=x", "+alice/2=x"]);
}
