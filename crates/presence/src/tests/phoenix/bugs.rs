//! Bugs that users of Phoenix found.

use super::*;

/// Presences of a restarted node return through a third node that was disconnected.
#[test]
fn no_zombies_through_third_nodes() {
    let mut nodes = Nodes::new(3);
    ["alice", "bob"].iter().for_each(|key| join(&mut nodes, 0, key));
    nodes.sync();
    // c is disconnected while a stops and starts again.
    [(2, 0), (2, 1), (1, 2)].into_iter().for_each(|(at, of)| down(&mut nodes, at, of));
    let old = nodes.all[0].me().clone();
    nodes.all[0] = Tracker::new(replica("a", 2));
    up(&mut nodes, 0, 1);
    up(&mut nodes, 1, 0);
    nodes.sleep(11_000);
    assert_eq!(nodes.all[1].counter_of(&old), None, "b has forgotten it");
    (0..3).for_each(|at| drop(nodes.events(at)));
    // c is back and still has the presences of the old incarnation. No node accepts them from c.
    [(2, 0), (2, 1), (1, 2), (0, 2)].into_iter().for_each(|(at, of)| up(&mut nodes, at, of));
    for _ in 0..3 {
        for (to, from) in [(0, 2), (1, 2), (2, 1), (2, 0)] {
            compare(&mut nodes, to, from);
        }
    }
    nodes.sleep(11_000);
    for at in 0..3 {
        assert!(nodes.list(at).is_empty(), "at {at}");
        assert!(nodes.events(at).is_empty(), "at {at}");
        assert_eq!(nodes.all[at].report().claims, 0, "at {at}");
    }
}

/// Two nodes with more than 50 presences each never get the same list.
#[test]
fn nodes_with_over_thousand_presences_exchange_all() {
    const EACH: usize = 1_200;
    let mut nodes = Nodes::new(2);
    for at in 0..2 {
        (0..EACH).for_each(|number| {
            let key = format!("{}{number:04}", ["left", "right"][at]);
            nodes.all[at]
                .track(
                    &owner(at as u8 + 1, 1, 0),
                    &track(&key, "1", "", 0),
                    nodes.now,
                    7,
                    &mut Diff::new(),
                )
                .unwrap();
        });
    }
    for (to, from) in [(0, 1), (1, 0)] {
        // Usually the link delivers this data. Here the second comparison requests it.
        assert_eq!(compare(&mut nodes, to, from).0, 0);
        assert_eq!(compare(&mut nodes, to, from), (1, EACH));
    }
    assert_eq!(nodes.list(0), nodes.list(1));
    assert_eq!(nodes.all[0].count(&topic("room")).presences, 2 * EACH);
    assert_eq!(nodes.all[0].version_vector_hash(), nodes.all[1].version_vector_hash());
    assert_eq!((compare(&mut nodes, 0, 1), compare(&mut nodes, 1, 0)), ((0, 0), (0, 0)));
    // After that, one change causes one event.
    leave(&mut nodes, 0, "left0007");
    nodes.sync();
    assert_eq!(nodes.all[1].count(&topic("room")).presences, 2 * EACH - 1);
}

/// A forgotten presence returns, and nothing removes it.
#[test]
fn no_ghosts_after_forgetting() {
    let mut nodes = Nodes::new(3);
    join(&mut nodes, 0, "alice");
    nodes.sync();
    // b considers a dead and forgets it. c doesn't, and a continues to run behind a partition.
    let a = nodes.all[0].me().clone();
    down(&mut nodes, 1, 0);
    nodes.on(1, |node, now, diff| node.forget(&a, now, diff));
    // Alice leaves, and only c learns of it.
    leave(&mut nodes, 0, "alice");
    nodes.events(1);
    compare(&mut nodes, 1, 2);
    compare(&mut nodes, 1, 2);
    assert!(nodes.list(1).is_empty() && nodes.events(1).is_empty());
    // a learns that it was forgotten, and continues under a new incarnation.
    let new = replica("a", 2);
    nodes.on(0, |node, now, diff| node.reincarnate(&new, now, diff));
    join(&mut nodes, 0, "bob");
    (1..3).for_each(|at| up(&mut nodes, at, 0));
    nodes.sync();
    nodes.sleep(11_000);
    nodes.sync();
    for at in 0..3 {
        assert_eq!(nodes.list(at), ["bob/1="], "at {at}");
        assert_eq!(nodes.all[at].report().claims, 1, "at {at}");
    }
}

/// Other nodes don't see the last update before an exit.
#[test]
fn update_then_exit() {
    // Once with all changes in one delta, and once in separate deltas.
    for separate in [false, true] {
        let mut nodes = Nodes::new(3);
        let ann = owner(1, 1, 0);
        nodes.track(0, &ann, &track("alice", "1", "here", 0));
        nodes.sync();
        nodes.events(1);
        nodes.track(0, &ann, &track("alice", "1", "typing", 0));
        nodes.track(0, &ann, &track("alice", "1", "bye", 0));
        if separate {
            nodes.pull_all(1, 0);
            assert_eq!(nodes.events(1), ["~alice/1=bye"]);
        }
        nodes.on(0, |node, now, diff| node.ended(session(1), now, diff));
        nodes.sync();
        assert_eq!(
            nodes.events(1).last().map(String::as_str),
            Some(if separate { "-alice/1=bye" } else { "-alice/1=here" })
        );
        for (at, node) in nodes.all.iter().enumerate() {
            assert_eq!(node.report().claims, 0, "at {at}");
        }
    }
    // Only b has received the last update before the node died. c gets the update from b. The
    // presence leaves after its linger.
    let mut nodes = Nodes::new(3);
    let ann = owner(1, 1, 5_000);
    nodes.track(0, &ann, &track("alice", "1", "here", 0));
    nodes.sync();
    nodes.track(0, &ann, &track("alice", "1", "last", 0));
    nodes.pull_all(1, 0);
    down(&mut nodes, 1, 0);
    down(&mut nodes, 2, 0);
    assert_eq!(compare(&mut nodes, 2, 1), (1, 1));
    nodes.sleep(6_000);
    assert_eq!(nodes.events(2), ["+alice/1=here", "~alice/1=last", "-alice/1=last"]);
}

/// The list grows with every update.
#[test]
fn no_list_growth_on_update() {
    let mut nodes = Nodes::new(2);
    let ann = owner(1, 1, 0);
    for revision in 0..500 {
        nodes.track(0, &ann, &track("alice", "1", &revision.to_string(), 0));
        if revision % 3 == 0 {
            nodes.pull_all(1, 0);
        }
        for node in &nodes.all[..1] {
            assert_eq!((node.report().claims, node.count(&topic("room")).presences), (1, 1));
        }
    }
    nodes.sync();
    for at in 0..2 {
        assert_eq!(nodes.list(at), ["alice/1=499"]);
        assert_eq!(nodes.all[at].report().claims, 1);
    }
    // A new node gets one entry, not 500.
    let a = nodes.all[0].me().clone();
    let Answer::Interval(delta) = nodes.all[0].interval(&a, 0, 1_000, nodes.now) else { panic!() };
    assert_eq!(delta.adds.len(), 1);
}

/// Traffic increases for 20 minutes after each restart.
#[test]
fn no_traffic_after_restart() {
    let mut nodes = Nodes::new(3);
    for at in 0..3 {
        (0..20).for_each(|number| join(&mut nodes, at, &format!("user{at}-{number}")));
    }
    nodes.sync();
    restart(&mut nodes, 0);
    (0..20).for_each(|number| join(&mut nodes, 0, &format!("user0-{number}")));
    let round = |nodes: &mut Nodes| {
        let pairs = (0..3).flat_map(|to| (0..3).map(move |from| (to, from)));
        let each = pairs.filter(|(to, from)| to != from);
        each.map(|(to, from)| compare(nodes, to, from))
            .fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1))
    };
    // The nodes catch up with each other. No node gets an entry twice, including those of the old
    // incarnation.
    let mut entries = 0;
    for _ in 0..4 {
        entries += round(&mut nodes).1;
    }
    assert!(entries <= 2 * 20 + 20 + 2 * 20, "{entries} entries were sent");
    let hashes: Vec<u64> = nodes.all.iter().map(Tracker::version_vector_hash).collect();
    // After that, nothing is requested. This holds while the old incarnation is known, and when it
    // is forgotten.
    for _ in 0..15 {
        assert_eq!(round(&mut nodes), (0, 0));
        nodes.sleep(1_000);
    }
    assert_eq!(
        nodes
            .all
            .iter()
            .map(Tracker::version_vector_hash)
            .collect::<std::collections::BTreeSet<_>>()
            .len(),
        1,
        "{hashes:?}"
    );
    (0..3).for_each(|at| assert_eq!(nodes.list(at).len(), 60));
}
