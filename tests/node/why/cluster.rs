//! Troubles in the cluster: links, nodes that drain or are down, and topics that nobody uses.

use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::in_process::Cluster;
use waxwing_proto::v1;

use super::{all_name, start_with_tokens};
use crate::rights::tokens::with_claims;
use crate::web::{self, token};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cut_link_is_named() {
    let cluster = Cluster::proxied(["b", "a"].map(web::config)).await;
    let nodes = [cluster.node("a"), cluster.node("b")];
    let mut page = Browser::connect(&nodes[1], &token("ann")).await;
    page.join("room").await;
    all_name(&nodes, ("ann", "room"), "no_messages", "ann receives `room`").await;

    let connections = cluster.connections("a", "b");
    connections.cut();
    // Node `a` can't ask `b` any more.
    all_name(&nodes[..1], ("ann", "room"), "link_down", "ann may be connected to b").await;
    all_name(&nodes[1..], ("ann", "room"), "link_down", "ann is connected to b").await;
    connections.heal();
    all_name(&nodes, ("ann", "room"), "no_messages", "ann receives `room`").await;
}

/// The client ignores the request to move.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_stays_on_draining_node_is_named() {
    let mut cluster = start_with_tokens(&["a", "b"]).await;
    let draining = cluster.take("b");
    let nodes = [cluster.node("a"), draining.handle()];
    let client = Caller::with_key(&with_claims(|_| ()));
    let opened = Session::open(&client, &nodes[1], v1::Hello::default()).await;
    let mut alice = opened.expect("the node accepts the token");
    alice.run(Action::Subscribe("room:7")).await.unwrap();
    let text = "b is draining, and alice is still connected to it.";
    tokio::select! {
        () = nodes[1].drain(Duration::from_secs(3_000)) => panic!("the node has drained"),
        () = all_name(&nodes, ("alice", "room:7"), "draining", text) => {}
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_subscribers_and_clients_are_named() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    let nodes = [cluster.node("a"), cluster.node("b")];
    let text = "No client is subscribed to `room:7`.";
    all_name(&nodes, ("room:7", ""), "no_subscribers", text).await;
    let (_client, _events) = cluster.subscriber("b", "rooms:7").await;
    let text = "No client is subscribed to `room:7`, but clients are in `rooms:7`.";
    all_name(&nodes, ("room:7", ""), "no_subscribers", text).await;
    all_name(&nodes, ("42", "room:7"), "not_connected", "No node knows 42.").await;
    cluster.kill("c").await;
    all_name(&nodes, ("42", "room:7"), "node_down", "c is down, and ").await;
}
