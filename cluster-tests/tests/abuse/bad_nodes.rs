//! Nodes that a cluster must reject, and nodes that can't start.

use std::net::TcpListener;
use std::time::Duration;

use cluster_tests::cli;
use cluster_tests::client::TIMEOUT;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::documents::Metrics;
use cluster_tests::ports::Ports;
use cluster_tests::witness::Witness;
use waxwing_runtime::metrics::names;

fn rejections(metrics: &Metrics) -> f64 {
    metrics.sum(names::GOSSIP_REJECTED, &[])
        + metrics.sum(names::LINK_REFUSED, &[])
        + metrics.sum(names::AUTH_FAILURES, &[])
}

/// Starts node c, which must not join a and b. Node a must count a rejection. Nodes a and b must
/// stay a cluster of two, and c must list neither of them as ready.
async fn expect_rejected(members: Options, rejected_node: Options) {
    let mut cluster = Cluster::start(2, members.patient()).await;
    let before = rejections(&cluster.metrics(0).await);
    let c = cluster.add(&rejected_node);
    let mut witness = Witness::start(&cluster, 1, 0).await;
    cluster
        .eventually("a counts a rejection", Duration::from_secs(15), async || {
            let count = rejections(&cluster.metrics(0).await) - before;
            (count > 0.0).then_some(()).ok_or_else(|| "none yet".to_owned())
        })
        .await;
    // c runs, but lists neither a nor b as ready.
    cluster
        .eventually("c answers", Duration::from_secs(15), async || {
            cluster.node(c).status().await.map(drop).map_err(|error| format!("{error:#}"))
        })
        .await;
    for i in 0..2 {
        let seen = cluster.status(i).await;
        assert_eq!(seen.ready(), ["a", "b"], "{:?}", seen.members());
    }
    let ready = cluster.status(c).await.ready();
    assert!(!ready.iter().any(|name| name == "a" || name == "b"), "c lists {ready:?}");
    witness.expect_undisturbed("a rejected node").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_of_another_cluster_is_rejected() {
    let rejected_node = Options { cluster_name: Some("another".to_owned()), ..Options::default() };
    expect_rejected(Options::default(), rejected_node).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_with_wrong_secret_is_rejected() {
    let with = |secret: &str| Options { secret: Some(secret.to_owned()), ..Options::default() };
    let ours = with("the secret of this very cluster");
    expect_rejected(ours, with("the secret of some other cluster")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_secret_is_rejected() {
    let secret = Some("the secret of this very cluster".to_owned());
    expect_rejected(Options { secret, ..Options::default() }, Options::default()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_with_used_name_is_rejected() {
    let mut cluster = Cluster::start(2, Options::default().patient()).await;
    let mut witness = Witness::start(&cluster, 1, 0).await;
    // A second node b on other ports, while the first one runs.
    let before = cluster.status(0).await.member("b").unwrap();
    let other = Options { node_name: Some("b".to_owned()), ..Options::default() };
    let second = cluster.add(&other);
    cluster
        .eventually("the second b logs the conflict", Duration::from_secs(15), async || {
            let log = cluster.node(second).log_text();
            log.contains("in use").then_some(()).ok_or_else(|| "not logged yet".to_owned())
        })
        .await;
    witness.expect_undisturbed("a second b").await;
    let after = cluster.status(0).await.member("b").unwrap();
    assert_eq!((after.state.as_str(), &after.peer), ("ready", &before.peer));
    assert_eq!(after.incarnation, before.incarnation, "the first b is still the member");
    assert!(cluster.node(1).exited().is_none(), "the first b exited");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn start_error_names_used_port() {
    for flag in ["--listen-grpc", "--listen-peer", "--listen-http"] {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = taken.local_addr().unwrap().to_string();
        let free = Ports::reserve();
        let (grpc, peer, http) =
            (free.grpc.to_string(), free.peer.to_string(), free.http.to_string());
        let mut args = vec!["start", "--name", "a"];
        for (name, own) in
            [("--listen-grpc", &grpc), ("--listen-peer", &peer), ("--listen-http", &http)]
        {
            args.extend([name, if name == flag { &address } else { own }]);
        }
        let output = cli::run_async(&args).await.expect_code(1);
        assert!(output.stderr.contains(&address), "{flag}: {output:?}");
        assert!(!output.stderr.contains("panicked"), "{flag}: {output:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn own_address_as_seed_is_ignored() {
    let mut cluster = Cluster::start(2, Options::default()).await;
    let with_itself = |ports: Ports| Options {
        ports: Some(ports),
        seeds: vec![ports.peer.to_string()],
        ..Options::default()
    };
    let c = cluster.add(&with_itself(Ports::reserve()));
    cluster
        .eventually("c lists three members", Duration::from_secs(20), async || {
            let seen = cluster.node(c).status().await.map_err(|error| format!("{error:#}"))?;
            let all = seen.ready() == ["a", "b", "c"];
            all.then_some(()).ok_or_else(|| format!("{:?}", seen.members()))
        })
        .await;

    // A node that has only itself as seed forms a cluster of one.
    let lone = Cluster::start(1, with_itself(Ports::reserve())).await;
    lone.eventually_all_see("the single node is ready", TIMEOUT, &["a"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreachable_seeds_do_not_block_start() {
    let seeds = vec![Ports::reserve().peer.to_string(), "no-such-host.invalid:7401".to_owned()];
    let cluster = Cluster::start(2, Options { seeds, ..Options::default() }).await;
    let status = cluster.status(0).await;
    assert_eq!(status.node_state(), "ready", "{}", status.problems());
}
