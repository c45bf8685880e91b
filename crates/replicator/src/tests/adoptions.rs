//! The marks by which a node learns that its peers have finished their adoptions.

use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_presence::{Owner, Track};

use super::nodes::{TestCluster, owner, topic};

const PRESENCES: usize = 3_000;

/// A session has moved from a to b, which has begun to adopt. Also returns the time of the move.
async fn adopting() -> (TestCluster, Time) {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("a", "b");
    let track = |number: usize| Track {
        topic: topic("room"),
        key: number.to_string().into(),
        id: None,
        meta: Default::default(),
        revision: 0,
    };
    cluster.handle("a").track_all(&owner(1), &Vec::from_iter((0..PRESENCES).map(track)));
    cluster.settle(|_, _| false);
    tokio::time::advance(Duration::from_secs(1)).await;
    cluster.handle("b").attached(&Owner { epoch: 2, ..owner(1) });
    let now = cluster.nodes["a"].replicator.now();
    (cluster, now)
}

fn a_knows_adoptions(cluster: &TestCluster, moved: Time) -> bool {
    let a = &cluster.nodes["a"].replicator;
    a.adoptions_known_until(moved, a.now()) >= moved
}

/// Passes frames in both directions, without work in the shards.
fn exchange(cluster: &TestCluster) {
    for frame in cluster.take_due("a", "b") {
        cluster.give("a", "b", frame).unwrap();
    }
    for frame in cluster.take_due("b", "a") {
        cluster.give("b", "a", frame).unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn peer_answers_mark_after_its_last_adoption() {
    let (cluster, moved) = adopting().await;
    let mut ticks = 0;
    while !a_knows_adoptions(&cluster, moved) {
        assert!(ticks < 20, "b does not answer");
        exchange(&cluster);
        cluster.nodes["b"].replicator.tick_shards().await;
        ticks += 1;
    }
    let own = |node| cluster.handle(node).own_presences();
    assert_eq!((own("a"), own("b")), (0, PRESENCES as u64));
}

#[tokio::test(start_paused = true)]
async fn peer_without_link_delays_no_linger() {
    let (mut cluster, moved) = adopting().await;
    assert!(!a_knows_adoptions(&cluster, moved));
    cluster.cut("a", "b");
    assert!(a_knows_adoptions(&cluster, moved));
}

#[tokio::test(start_paused = true)]
async fn lost_mark_is_repeated() {
    let (cluster, moved) = adopting().await;
    cluster.settle(|_, _| false);
    assert!(!a_knows_adoptions(&cluster, moved));
    assert!(!cluster.take_due("a", "b").is_empty());
    for (waited_ms, is_known) in [(900, false), (100, true)] {
        tokio::time::advance(Duration::from_millis(waited_ms)).await;
        assert!(!a_knows_adoptions(&cluster, moved));
        exchange(&cluster);
        assert_eq!(a_knows_adoptions(&cluster, moved), is_known, "{waited_ms}");
    }
}
