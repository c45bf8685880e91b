//! Tests of when peers receive an operation, and of what pings compare.

use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;
use waxwing_base::types::Namespace;
use waxwing_link::PostponedPresences as _;
use waxwing_membership::MemberState;
use waxwing_presence::{Owner, Track, Untrack};

use super::frames::track;
use super::nodes::{TestCluster, name, owner, session, topic};

/// Node a has dialed b, c and d.
fn linked() -> TestCluster {
    let mut cluster = TestCluster::new(&["a", "b", "c", "d"]);
    for peer in ["b", "c", "d"] {
        cluster.link("a", peer);
    }
    cluster.settle(|_, _| false);
    cluster
}

/// Delivers what node a sends at once, and returns the receivers. Then delivers the rest.
fn receivers(cluster: &TestCluster) -> Vec<&'static str> {
    let receives = |peer: &&str| {
        let frames = cluster.take_due("a", peer);
        frames.iter().for_each(|frame| cluster.give("a", peer, frame.clone()).unwrap());
        !frames.is_empty()
    };
    let receivers = ["b", "c", "d"].into_iter().filter(receives).collect();
    cluster.settle(|_, _| false);
    receivers
}

fn track_ann(cluster: &TestCluster, node: &str, owner: &Owner) {
    cluster.handle(node).track_all(owner, &[track(&topic("room"), "ann")]);
}

#[test]
fn only_watching_peer_receives_a_change_at_once() {
    let cluster = linked();
    cluster.watches.0.lock().insert(name("c"));
    track_ann(&cluster, "a", &owner(1));
    assert_eq!(receivers(&cluster), ["c"]);
    assert_eq!(cluster.handle("d").count(&topic("room")).presences, 1);
}

#[tokio::test(start_paused = true)]
async fn postponed_changes_share_a_frame_within_200_ms() {
    let cluster = linked();
    let mut timer = pin!(cluster.nodes["a"].replicator.send_postponed());
    let _ = timeout(Duration::from_millis(10), &mut timer).await;
    for number in 0..50 {
        track_ann(&cluster, "a", &owner(number));
    }
    assert!(cluster.take_due("a", "b").is_empty());
    let _ = timeout(Duration::from_millis(200), &mut timer).await;
    assert_eq!(cluster.take_due("a", "b").len(), 2, "one delta and one mark");
}

#[test]
fn new_watch_or_move_fetches_only_its_changes() {
    let cluster = linked();
    let a = &cluster.nodes["a"].replicator;
    let watch = |peer, room| {
        a.send_of_topics(&name(peer), &mut [topic(room).interest_hash()].into_iter());
    };
    track_ann(&cluster, "a", &owner(1));
    watch("b", "other room");
    a.send_of_session(&name("b"), session(2));
    watch("c", "room");
    a.send_of_session(&name("d"), session(1));
    assert_eq!(receivers(&cluster), ["c", "d"]);
}

#[tokio::test(start_paused = true)]
async fn control_frames_take_only_older_changes_along() {
    let cluster = linked();
    let mut timer = pin!(cluster.nodes["a"].replicator.send_postponed());
    let _ = timeout(Duration::from_millis(10), &mut timer).await;
    track_ann(&cluster, "a", &owner(1));
    assert!(cluster.take_with_control("a", "b").is_empty());
    let _ = timeout(Duration::from_millis(100), &mut timer).await;
    assert!(cluster.take_due("a", "b").is_empty());
    assert!(!cluster.take_with_control("a", "b").is_empty());
}

#[test]
fn one_peer_receives_an_untrack_at_once() {
    let cluster = linked();
    track_ann(&cluster, "a", &owner(1));
    assert!(receivers(&cluster).is_empty());
    let untrack = Untrack { topic: topic("room"), key: "ann".into(), id: None, release: None };
    let _ = cluster.handle("a").untrack(session(1), &untrack);
    assert!(!cluster.take_due("a", "b").is_empty());
    assert!(cluster.take_due("a", "c").is_empty());
    cluster.nodes["a"].replicator.send_of_session(&name("c"), session(1));
    assert!(!cluster.take_due("a", "c").is_empty(), "the session may resume there");
}

#[test]
fn all_peers_receive_what_decides_the_owner_at_once() {
    let mut cluster = linked();
    let shared = Track { id: Some("desk".into()), ..track(&topic("room"), "bob") };
    cluster.handle("a").track_all(&owner(2), &[shared]);
    assert_eq!(receivers(&cluster), ["b", "c", "d"], "an id that another session can use");

    track_ann(&cluster, "b", &owner(1));
    cluster.settle(|_, _| false);
    cluster.set("b", 1, MemberState::Down);
    cluster.settle(|_, _| false);
    cluster.handle("a").attached(&Owner { epoch: 2, ..owner(1) });
    assert!(receivers(&cluster).ends_with(&["c", "d"]), "they would hide the presence");
}

#[test]
fn move_concerns_only_both_nodes_and_watchers() {
    let cluster = linked();
    cluster.watches.0.lock().insert(name("c"));
    track_ann(&cluster, "b", &owner(1));
    cluster.settle(|_, _| false);
    assert_eq!(cluster.handle("a").last_peer(session(1)), Some(name("b")));
    cluster.handle("a").attached(&Owner { epoch: 2, ..owner(1) });
    assert_eq!(receivers(&cluster), ["b"], "watchers see no adoption");
    assert_eq!(cluster.handle("a").last_peer(session(1)), None);

    cluster.handle("b").attached(&Owner { epoch: 3, ..owner(1) });
    for frame in cluster.take_due("b", "a") {
        cluster.give("b", "a", frame).unwrap();
    }
    assert_eq!(receivers(&cluster), ["b", "c"], "the old claim must not delay a leave");
}

#[test]
fn records_are_never_postponed() {
    let cluster = linked();
    let _records = cluster.handle("a").records(&Namespace::default());
    track_ann(&cluster, "a", &owner(1));
    assert_eq!(receivers(&cluster), ["b", "c", "d"]);
}

#[test]
fn draining_node_postpones_nothing() {
    let mut cluster = linked();
    track_ann(&cluster, "a", &owner(1));
    cluster.set("a", 1, MemberState::Draining);
    assert_eq!(receivers(&cluster), ["b", "c", "d"]);
    track_ann(&cluster, "a", &owner(2));
    assert_eq!(receivers(&cluster), ["b", "c", "d"]);
}

#[test]
fn postponed_change_causes_no_comparison() {
    let mut cluster = TestCluster::new(&["a", "b"]);
    cluster.link("a", "b");
    cluster.settle(|_, _| false);
    track_ann(&cluster, "a", &owner(1));
    cluster.ping("a", "b");
    assert!(cluster.take("b", "a").is_empty());
    assert!(!cluster.take("a", "b").is_empty(), "the frames are lost");
    cluster.ping("a", "b");
    assert!(!cluster.take("b", "a").is_empty(), "b requests the version vector");
}
