//! Tests of starting nodes and of their discovery.

use cluster_tests::in_process::Cluster;
use tokio::net::TcpListener;
use waxwing_config::Config;
use waxwing_membership::MemberState;
use waxwing_node::Node;
use waxwing_node::telemetry::LogLevel;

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
