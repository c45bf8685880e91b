//! Operators see application servers, and spread them over the nodes.

use std::collections::HashSet;
use std::time::Duration;

use cluster_tests::caller::Caller;
use cluster_tests::grpc::Session;
use cluster_tests::in_process::{Cluster, connect, metrics, options, publish, texts};
use cluster_tests::wait::{until, within};
use futures_util::future::join_all;
use serde_json::{Value, json};
use waxwing_client::{Call, Client, Error, Event, Events, Options, Serve, Track};
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_proto::v1;

const ROOM: &str = "history:room";

async fn named(node: &NodeHandle, name: &str) -> (Client, Events) {
    connect(Options { name: name.to_owned(), ..options(node) }).await
}

async fn cli_json(cluster: &Cluster, node: &str, args: &[&str]) -> Value {
    cluster.cli(node, &[args, &["-o", "json"]].concat()).await.expect_code(0).json()
}

fn column(report: &Value, name: &str) -> Vec<u64> {
    report["nodes"].as_array().unwrap().iter().map(|node| node[name].as_u64().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn observers_see_name_groups_and_users() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (gateway, _events) = named(&cluster.node("b"), "gateway@web-1").await;
    for (topic, key) in [("room:1", "alice"), ("room:2", "alice"), ("room:1", "bob")] {
        gateway.track(Track::new(topic, key)).await.unwrap();
    }
    let serve = Serve::new("prices").group("billing");
    let _service = gateway.serve(serve, async |_| Ok::<_, Error>("")).await.unwrap();

    let sessions = cluster.cli("b", &["sessions", "list"]).await.expect_code(0).stdout;
    let has = |cells: [&str; 5]| {
        sessions.lines().any(|line| line.split_whitespace().skip(2).take(5).eq(cells))
    };
    assert!(has(["default", "grpc", "gateway@web-1", "-", "2"]), "{sessions}");
    assert!(has(["default", "grpc", "gateway@web-1", "billing", "0"]), "{sessions}");
    let top = cli_json(&cluster, "a", &["top", "--once"]).await;
    let server = &top["servers"][0];
    assert_eq!(
        json!([server["name"], server["nodes"], server["groups"], server["users"]]),
        json!(["gateway@web-1", ["b"], ["billing"], 2])
    );
    let why = cli_json(&cluster, "a", &["why", "gateway@web-1"]).await;
    assert_eq!((&why["kind"], &why["total"]), (&json!("server"), &json!(2)));
    for question in [&["why", "bob"][..], &["why", "bob", "room:1"]] {
        let why = cli_json(&cluster, "b", question).await;
        assert_eq!(
            why["cause"]["text"],
            "bob is present in `room:1` through gateway@web-1 on node b."
        );
    }

    gateway.request(Call::new("prices", b"")).await.unwrap();
    gateway.request(Call::new("unserved", b"")).await.unwrap_err();
    let page = metrics(&cluster.node("b")).await;
    for result in ["sent", "no_responders"] {
        assert_eq!(page.sum("waxwing_requests_total", &[("result", result)]), 1.0, "{result}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn services_and_requests_share_a_connection() {
    let cluster = Cluster::start(&["a"]).await;
    let (worker, _events) = cluster.client("a").await;
    let serve = |topic| worker.serve(Serve::new(topic), async |_| Ok::<_, Error>("done"));
    let _services = join_all(["one", "two", "three"].map(serve)).await;
    worker.request(Call::new("one", b"")).await.unwrap();
    let list = cli_json(&cluster, "a", &["sessions", "list"]).await;
    let sessions = list["sessions"].as_array().unwrap();
    let connections = HashSet::<_>::from_iter(sessions.iter().map(|it| it["address"].as_str()));
    assert_eq!((sessions.len(), connections.len()), (5, 2), "{list}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rebalance_after_restarts_loses_nothing() {
    let mut cluster = Cluster::with_history(&["a", "b", "c"]).await;
    let mut clients = Vec::new();
    for n in 0..299 {
        let (client, events) = named(&cluster.node("a"), "gateway").await;
        client.subscribe([ROOM], [""; 0]).await.unwrap();
        client.track(Track::new("people", n.to_string())).await.unwrap();
        clients.push((client, events));
    }
    let (publisher, mut changes) = cluster.client("a").await;
    for name in ["a", "b", "c"] {
        let node = cluster.take(name);
        within("the node drains", node.drain(Duration::from_secs(20))).await;
        within("the node stops", node.run()).await;
        let mut config = Config::for_test(name);
        config.web.development = true;
        cluster.join(config).await;
        cluster.converged(&["a", "b", "c"]).await;
        // A restart changes the ports, so a client that missed all three would find no node.
        let attached = |name| cluster.node(name).broker().attached();
        let all = async || ["a", "b", "c"].map(attached).iter().sum::<u64>() == 300;
        until("all clients have a node", all).await;
    }
    publisher.watch("people").await.unwrap();
    let plan = cli_json(&cluster, "a", &["rebalance", "--dry-run"]).await;
    assert_eq!((column(&plan, "before")[2], &plan["requested"]), (0, &json!(0)), "{plan}");

    let (mut published, clock) = (Vec::new(), cluster.node("a").clock());
    let mut rebalance = std::pin::pin!(cli_json(&cluster, "b", &["rebalance", "--rate", "25"]));
    let report = loop {
        published.push(published.len().to_string());
        publish(&publisher, ROOM, published.last().unwrap()).await;
        tokio::select! {
            report = &mut rebalance => break report,
            () = clock.next_tick(Duration::from_millis(50)) => {}
        }
    };
    assert_eq!(column(&report, "after"), [100; 3], "{report}");
    // `texts` fails at a gap.
    let received = clients.iter_mut().map(|(_, events)| texts(events, published.len()));
    assert!(join_all(received).await.iter().all(|texts| *texts == published));
    publisher.track(Track::new("people", "last")).await.unwrap();
    loop {
        let Some(Event::Presence(change)) = within("a change", changes.next()).await else {
            continue;
        };
        assert!(change.leaves.is_empty(), "{change:?}");
        if change.joins.iter().any(|it| it.key == "last") {
            break;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rebalance_moves_services_and_leaves_other_clients() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (a, mut kept) = (cluster.node("a"), Vec::new());
    for _ in 0..4 {
        kept.push(Session::open(&Caller::default(), &a, v1::Hello::default()).await.unwrap());
    }
    let (worker, _events) = named(&a, "worker").await;
    let serve = |topic| worker.serve(Serve::new(topic), async |_| Ok::<_, Error>("done"));
    let _services = join_all(["one", "two", "three"].map(serve)).await;
    let report = cli_json(&cluster, "a", &["rebalance"]).await;
    assert_eq!((column(&report, "before"), column(&report, "after")), (vec![4, 0], vec![2, 2]));
    assert_eq!(a.broker().attached(), 6);
    assert_eq!(worker.request(Call::new("one", b"")).await.unwrap(), "done");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rebalance_reports_sessions_that_came_back() {
    // The address of `b` leads to `a`, as a load balancer's can.
    let mut cluster = Cluster::start(&["a"]).await;
    let (a, mut config) = (cluster.node("a"), Config::for_test("b"));
    config.advertise.grpc = Some(a.bound().grpc.to_string());
    cluster.join(config).await;
    cluster.converged(&["a", "b"]).await;
    let _clients = join_all((0..12).map(|_| named(&a, "gateway"))).await;
    until("the status suggests it", async || {
        a.status().report().problems.iter().any(|it| it.hint == "run: waxwing rebalance")
    })
    .await;
    let output = cluster.cli("a", &["rebalance"]).await.expect_code(1);
    assert!(output.stdout.contains("moved 0 of 6 sessions\ncame back: 6 of gateway"), "{output:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rebalance_refuses_a_namespace_and_a_second_run() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let a = cluster.node("a");
    let _clients = join_all((0..120).map(|_| named(&a, "gateway"))).await;
    cluster.cli("a", &["rebalance", "-n", "shop"]).await.expect_error(1, "leave out -n");
    let (sender, mut reports) = tokio::sync::mpsc::channel(100);
    let second = async move {
        reports.recv().await;
        cluster.cli("b", &["rebalance"]).await.expect_error(1, "another rebalance is running");
        cluster
    };
    let (_, cluster) = tokio::join!(a.status().rebalance(false, 1, sender), second);
    let report = cli_json(&cluster, "b", &["rebalance", "--rate", "1000"]).await;
    assert_eq!(column(&report, "after"), [60, 60]);
}
