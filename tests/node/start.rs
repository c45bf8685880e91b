//! Tests of starting nodes and of their discovery.

use cluster_tests::in_process::{Cluster, TestNode, has_quorum, wait_for_quorum};
use cluster_tests::ports::Ports;
use tokio::net::TcpListener;
use waxwing_config::Config;
use waxwing_membership::MemberState;
use waxwing_node::telemetry::LogLevel;
use waxwing_node::{Node, NodeHandle};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_seeds_becomes_ready() {
    let cluster = Cluster::start(&["a"]).await;
    assert_eq!(cluster.node("a").membership().me().state, MemberState::Ready);
    let report = cluster.node("a").status().report();
    assert_eq!((report.cluster.members, report.cluster.ready), (1, 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_find_each_other() {
    let cluster = Cluster::start(&["a", "b", "c"]).await;
    cluster.eventually("they converge", |node| node.status().report().cluster.converged).await;
    for name in ["a", "b", "c"] {
        let report = cluster.node(name).status().report();
        assert_eq!((report.cluster.members, report.cluster.ready), (3, 3), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_with_itself_as_seed_starts_group() {
    let node = TestNode::with_config(|config| {
        config.listen.peer = Ports::reserve().peer;
        config.cluster.seeds = vec![config.listen.peer.to_string()];
        config.cluster.expect = 1;
    })
    .await;
    wait_for_quorum(&node.handle()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_follow_the_expect_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("expect");
    std::fs::write(&file, "3").unwrap();
    let cluster = Cluster::start_with(&["a", "b"], |config| {
        config.cluster.expect = 3;
        config.cluster.expect_file = Some(file.clone());
    })
    .await;
    let awaits = |text: &'static str| {
        move |node: &NodeHandle| {
            node.status().report().problems.iter().any(|it| it.message.contains(text))
        }
    };
    cluster.eventually("a third node is missing", awaits("2 of 3 expected")).await;
    assert!(!has_quorum(&cluster.node("a")));

    std::fs::write(&file, "\u{feff}2\r\n").unwrap();
    cluster.eventually("two nodes start the group", has_quorum).await;
    std::fs::write(&file, "4").unwrap();
    cluster.eventually("two nodes are missing", awaits("2 of 4 expected")).await;
}

#[tokio::test]
async fn start_error_names_flags_of_used_ports() {
    let grpc = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut config = Config::for_test("a");
    config.listen.grpc = grpc.local_addr().unwrap();
    config.listen.peer = peer.local_addr().unwrap();
    let error = Node::start(config, LogLevel::detached()).await.unwrap_err().to_string();
    assert!(error.contains(&format!("--listen-grpc {}", grpc.local_addr().unwrap())), "{error}");
    assert!(error.contains(&format!("--listen-peer {}", peer.local_addr().unwrap())), "{error}");
}
