//! Tests of the lists of all nodes: they become equal.

use cluster_tests::check::presence::List;
use cluster_tests::client::TIMEOUT;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::watching::Watcher;
use waxwing_client::{Track, Untrack};

use super::{
    TOPIC, eventually_lists, expect_no_errors, has, key, listed, sequence_errors, tracker, watchers,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_nodes_list_the_same_presences() {
    let cluster = Cluster::start(3, Options::default()).await;
    let watchers = watchers(&cluster, &[0, 1, 2]).await;
    let mut clients = Vec::new();
    for node in 0..3 {
        clients.push(tracker(&cluster, node, ["x", "y", "z"][node], 50).await);
    }
    // Each client updates some presences and untracks others. One client takes over a presence of
    // another.
    for (client, prefix) in clients.iter().zip(["x", "y", "z"]) {
        for number in 0..20 {
            let track = Track::new(TOPIC, key(prefix, number)).id("1").meta("\"changed\"");
            client.update(track).await.unwrap();
        }
        for number in 20..30 {
            client.untrack(Untrack::new(TOPIC, key(prefix, number)).id("1")).await.unwrap();
        }
    }
    clients[0].track(Track::new(TOPIC, "y0000").id("1").meta("\"taken\"")).await.unwrap();
    eventually_lists(&cluster, "all watchers see 120 presences", TIMEOUT, &watchers, has(120))
        .await;
    let same = async || {
        let lists =
            [listed(&cluster, 0).await, listed(&cluster, 1).await, listed(&cluster, 2).await];
        let equal = lists[0].len() == 120 && lists.windows(2).all(|pair| pair[0] == pair[1]);
        equal.then_some(()).ok_or_else(|| format!("{:?}", lists.map(|list| list.len())))
    };
    cluster.eventually("all nodes list the same presences", TIMEOUT, same).await;
    let lists: Vec<List> = watchers.iter().map(Watcher::list).collect();
    cluster
        .eventually("all watchers have the same list", TIMEOUT, async || {
            let lists: Vec<List> = watchers.iter().map(Watcher::list).collect();
            let equal = lists.windows(2).all(|pair| pair[0] == pair[1]);
            equal.then_some(()).ok_or_else(|| "the lists differ".to_owned())
        })
        .await;
    assert_eq!(lists[0].len(), 120);
    expect_no_errors(&watchers, sequence_errors);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partitioned_nodes_converge_after_healing() {
    let cluster = Cluster::start(3, Options::proxied()).await;
    let watchers = watchers(&cluster, &[0, 1, 2]).await;
    let here = tracker(&cluster, 0, "here", 20).await;
    let there = tracker(&cluster, 1, "there", 20).await;
    eventually_lists(&cluster, "all watchers see all presences", TIMEOUT, &watchers, has(40)).await;
    for proxy in cluster.mesh().of_node(0) {
        proxy.cut();
    }
    // Clients on both sides change presences during the partition.
    for number in 0..10 {
        here.untrack(Untrack::new(TOPIC, key("here", number)).id("1")).await.unwrap();
        there.untrack(Untrack::new(TOPIC, key("there", number)).id("1")).await.unwrap();
        here.track(Track::new(TOPIC, key("newhere", number)).id("1")).await.unwrap();
        there.track(Track::new(TOPIC, key("newthere", number)).id("1")).await.unwrap();
    }
    let apart = async || {
        let sides = [listed(&cluster, 0).await, listed(&cluster, 1).await];
        let own_side =
            sides[0].contains_key("newhere0009") && !sides[0].contains_key("newthere0009");
        let other_side =
            sides[1].contains_key("newthere0009") && !sides[1].contains_key("newhere0009");
        (own_side && other_side)
            .then_some(())
            .ok_or_else(|| "the sides are not separated yet".to_owned())
    };
    cluster.eventually("each side lists only its own changes", TIMEOUT, apart).await;
    for proxy in cluster.mesh().all() {
        proxy.heal();
    }
    eventually_lists(
        &cluster,
        "all watchers see all presences again",
        TIMEOUT * 3,
        &watchers,
        has(40),
    )
    .await;
    let lists = async || {
        let lists =
            [listed(&cluster, 0).await, listed(&cluster, 1).await, listed(&cluster, 2).await];
        let equal = lists[0].len() == 40 && lists.windows(2).all(|pair| pair[0] == pair[1]);
        equal.then_some(()).ok_or_else(|| format!("{:?}", lists.map(|list| list.len())))
    };
    cluster.eventually("all nodes list the same presences", TIMEOUT * 2, lists).await;
    expect_no_errors(&watchers, sequence_errors);
}
