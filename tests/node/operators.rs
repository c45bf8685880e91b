//! An operator's command does what it says, and a cluster finds itself again.

use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;

use cluster_tests::in_process::{
    Cluster, TestNode, has_quorum, metrics, publish, texts, wait_for_quorum,
};
use cluster_tests::ports::Ports;
use cluster_tests::wait::{eventually, until, within};
use cluster_tests::{cli, http};
use waxwing::proxy::FaultTarget::{Datagrams, Downstream, Upstream};
use waxwing::proxy::ProxyHandle;
use waxwing_config::Config;
use waxwing_link::LinkState;
use waxwing_membership::MemberState;
use waxwing_node::NodeHandle;

fn has_converged(node: &NodeHandle) -> bool {
    node.status().report().cluster.converged
}

fn with_disk(name: &str, dir: &Path) -> Config {
    let mut config = Config::for_test(name);
    config.node.data_dir = Some(dir.to_owned());
    config
}

/// Three nodes with disks and a namespace. Only `a` has no seeds.
async fn three(dir: &Path) -> Cluster {
    let names = ["a", "b", "c"];
    let cluster = Cluster::of(names.map(|name| with_disk(name, &dir.join(name)))).await;
    cluster.eventually("the group has a quorum", has_quorum).await;
    let _ = cluster.cli("a", &["namespace", "create", "shop"]).await.expect_code(0);
    cluster.eventually("the cluster converges", has_converged).await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_advertised_address_names_the_remedy() {
    let mut cluster = Cluster::start(&["a"]).await;
    let mut config = Config::for_test("b");
    config.advertise.grpc = Some(Ports::reserve().grpc.to_string());
    cluster.join(config).await;
    cluster.converged(&["a", "b"]).await;
    cluster.cli("a", &["drain", "b"]).await.expect_error(1, "forwarded to its pod");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn command_never_stops_another_node() {
    // The address that `c` advertises leads to `b`, as a load balancer's can.
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let mut config = Config::for_test("c");
    config.advertise.grpc = Some(cluster.node("b").bound().grpc.to_string());
    cluster.join(config).await;
    cluster.converged(&["a", "b", "c"]).await;
    for command in ["drain", "leave"] {
        cluster.cli("a", &[command, "c"]).await.expect_error(1, "this is node b");
    }
    assert!(metrics(&cluster.node("a")).await.0.contains("peer=\"c\""));

    cluster.kill("c").await;
    let is_down = |node: &NodeHandle| {
        node.membership().members().iter().any(|member| member.state == MemberState::Down)
    };
    cluster.eventually("c is down", is_down).await;
    cluster.cli("a", &["drain", "c"]).await.expect_error(1, "c is down");
    let forgotten = cluster.cli("a", &["leave", "c"]).await.expect_code(0);
    assert!(forgotten.stderr.contains("have forgotten it"), "{forgotten:?}");
    cluster.eventually("c is gone", |it| !is_down(it) && it.membership().lost().is_empty()).await;
    cluster.converged(&["a", "b"]).await;
    cluster.cli("a", &["leave", "c"]).await.expect_error(1, "knows no member named");
    assert!(!metrics(&cluster.node("a")).await.0.contains("peer=\"c\""));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn command_passes_a_frozen_node() {
    let node = TestNode::start().await;
    let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
    let nodes = format!("{},{}", frozen.local_addr().unwrap(), node.bound().grpc);
    let _ = cli::run_async(&["members", "--timeout", "2s", "--node", &nodes]).await.expect_code(0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_join_names_seed_and_keeps_nothing() {
    let cluster = Cluster::start(&["a"]).await;
    let seed = Ports::reserve().peer.to_string();
    cluster.cli("a", &["join", &seed]).await.expect_error(1, &format!("no answer from {seed}"));
    assert!(!cluster.node("a").membership().has_other_seeds());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn joined_groups_never_grant_one_lease_twice() {
    let mut cluster = Cluster::start(&["a"]).await;
    cluster.add_with(Config::for_test("b")).await;
    let acquire =
        async |node, lease| cluster.cli(node, &["lease", "acquire", lease, "--ttl", "10m"]).await;
    for name in ["a", "b"] {
        wait_for_quorum(&cluster.node(name)).await;
        let _ = acquire(name, name).await.expect_code(0);
    }
    let seed = cluster.node("a").bound().peer.to_string();
    let joined = cluster.cli("b", &["join", &seed]).await.expect_code(0);
    assert!(joined.stderr.contains("Merge two clusters"), "{joined:?}");
    cluster.converged(&["a", "b"]).await;
    cluster.eventually("the cluster converges", has_converged).await;

    let mut names = ["a", "b"];
    names.sort_by_key(|name| cluster.node(name).control().state().group());
    let [granting, yielding] = names;
    let tokens = |name| cluster.node(name).control().state().next_token();
    cluster.node(yielding).control().raise_tokens(tokens(granting)).await;
    until("no token goes back", async || tokens(granting) >= tokens(yielding)).await;
    until("one group grants leases", async || acquire(granting, "new").await.code == 0).await;
    acquire(yielding, "other").await.expect_error(1, "grants the leases");
    acquire(granting, yielding).await.expect_error(1, "has a holder of this lease");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_survives_kills_between_waits() {
    let names = ["a", "b", "c"];
    let mut cluster = Cluster::with_history(&names).await;
    for name in names {
        let publish = ["publish", "history:1", name, "--confirm", "cluster"];
        let _ = cluster.cli(name, &publish).await.expect_code(0);
    }
    for name in names {
        cluster.kill(name).await;
        let mut config = Config::for_test(name);
        config.web.development = true;
        cluster.join(config).await;
        let wait = ["wait", "--members", "3", "--converged", "--timeout", "40s"];
        let _ = cluster.cli(name, &wait).await.expect_code(0);
    }
    let listed = cluster.cli("a", &["history", "history:1", "-o", "json"]).await.expect_code(0);
    for name in names {
        assert!(listed.stdout.contains(&format!("\"{name}\"")), "{listed:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copied_directory_joins_only_after_join_command() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = three(dir.path()).await;
    let (original, copy) = (cluster.node("c").control().report().id, dir.path().join("copy"));
    std::fs::create_dir(&copy).unwrap();
    for file in ["control.redb", "incarnation", "members"] {
        std::fs::copy(dir.path().join("c").join(file), copy.join(file)).unwrap();
    }
    cluster.add_with(with_disk("d", &copy)).await;
    let is_forgotten = async || std::fs::read(copy.join("members")).unwrap().is_empty();
    until("d stops its search", is_forgotten).await;
    for (name, members) in [("a", 3), ("d", 1)] {
        assert_eq!(cluster.node(name).membership().members().iter().count(), members);
    }
    let seed = cluster.node("a").bound().peer.to_string();
    let _ = cluster.cli("d", &["join", &seed]).await.expect_code(0);
    cluster.converged(&["a", "b", "c", "d"]).await;
    until("d has its own id", async || cluster.node("d").control().report().id != original).await;
    cluster.eventually("the cluster converges", has_converged).await;
    let report = cluster.node("c").control().report();
    assert!(report.id == original && report.group.unwrap().voter);
    assert!(cluster.node("d").control().state().namespace("shop").is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn directory_without_members_file_finds_its_group() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = three(dir.path()).await;
    cluster.kill("c").await;
    // Version 0.4.0 writes no such file.
    std::fs::remove_file(dir.path().join("c/members")).unwrap();
    let config = with_disk("renamed", &dir.path().join("c"));
    let start = async || {
        let log = waxwing_node::telemetry::LogLevel::detached();
        waxwing_node::Node::start(config.clone(), log).await.map_err(|error| format!("{error:#}"))
    };
    let renamed = eventually("the store is free", start).await;
    until("it has a quorum", async || has_quorum(&renamed.handle())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peer_behind_cut_link_counts_as_unknown() {
    let cluster = Cluster::proxied(["a", "b"].map(Config::for_test)).await;
    let (_subscriber, mut events) = cluster.subscriber("b", "room").await;
    let paths = [cluster.connections("a", "b"), cluster.connections("b", "a")];
    let paths = paths.map(|path| path.only(&[Upstream, Downstream, Datagrams]));
    paths.iter().for_each(ProxyHandle::hold);
    cluster.eventually("the peer is down", |it| it.status().report().cluster.members == 1).await;
    let is_unlinked =
        |it: &NodeHandle| it.links().report().iter().all(|it| it.state != LinkState::Up);
    cluster.eventually("the links end", is_unlinked).await;
    let (publisher, _) = cluster.client("a").await;
    let published = publish(&publisher, "room", "late").await;
    assert_eq!((published.subscriptions, published.unknown), (0, 1));
    paths.iter().for_each(ProxyHandle::release);
    assert_eq!(texts(&mut events, 1).await, ["late"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_log_drops_and_counts_lines() {
    let Ports { grpc, peer, http: address, .. } = Ports::reserve();
    let flags = format!(
        "start --exit-with-parent --listen-grpc {grpc} --listen-peer {peer} --listen-http {address}"
    );
    let mut command = cli::waxwing(&flags.split(' ').collect::<Vec<_>>());
    let (_unread, output) = std::io::pipe().unwrap();
    command.stdin(Stdio::piped()).stdout(output.try_clone().unwrap()).stderr(output);
    let mut node = command.spawn().unwrap();
    until("it answers", async || http::get(address, "/readyz").await.is_ok()).await;
    let channel = tonic::transport::Channel::from_shared(format!("http://{grpc}")).unwrap();
    let mut admin = waxwing_proto::v1::admin_client::AdminClient::new(channel.connect_lazy());
    // Each request logs at least one line.
    for _ in 0..6_000 {
        let request =
            waxwing_proto::v1::SetLogLevelRequest { level: "info".into(), for_time: None };
        within("the node answers", admin.set_log_level(request)).await.unwrap();
    }
    let page = http::get(address, "/metrics").await.unwrap().body;
    let dropped = page.lines().find_map(|it| it.strip_prefix("waxwing_log_lines_dropped_total "));
    assert!(dropped.is_some_and(|count| count != "0"), "{dropped:?}");
    drop(node.stdin.take());
    until("the node exits", async || node.try_wait().unwrap().is_some()).await;
    assert_eq!(node.wait().unwrap().code(), Some(1));
}

#[test]
fn json_log_ends_with_a_json_error() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    for (flag, code) in [(address.as_str(), 1), ("nonsense", 64)] {
        let ended = cli::run(&["start", "--log-format", "json", "--listen-grpc", flag]);
        let parse = |line| serde_json::from_str::<serde_json::Value>(line).expect(line);
        let lines: Vec<_> = ended.stderr.lines().map(parse).collect();
        let last = lines.last().unwrap();
        assert_eq!((ended.code, &last["level"]), (code, &"ERROR".into()), "{ended:?}");
        assert!(last["message"].as_str().unwrap().contains(flag), "{ended:?}");
    }
}
