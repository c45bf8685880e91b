//! The totals of each namespace.

use cluster_tests::caller::Caller;
use cluster_tests::in_process::{Cluster, TestNode, metrics, publish};
use cluster_tests::wait::{TIMEOUT, until, within};
use waxwing_base::types::Namespace;
use waxwing_broker::View;
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_status::StartId;

use super::send;
use crate::rights::Keys;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn totals_cover_all_nodes_and_name_missing_ones() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let (publisher, _events) = cluster.subscriber("a", "room").await;
    let _remote = [cluster.subscriber("b", "room").await, cluster.subscriber("b", "room").await];
    for (topic, len) in [("room", 0), ("room", 5), ("room", 300), ("empty", 7)] {
        publish(&publisher, topic, &"x".repeat(len)).await;
    }
    let node = cluster.node("a");
    let usage = async || node.status().usage(&View::All).await;
    until("all copies are counted", async || usage().await.namespaces["default"].delivered == 9)
        .await;
    let first = usage().await;
    let totals = first.namespaces["default"];
    assert_eq!((first.namespaces.len(), first.nodes.len(), first.silent.len()), (1, 2, 0));
    assert_eq!((totals.published, totals.published_bytes), (4, 312));
    assert_eq!((totals.delivered_bytes, totals.connections), (3 * 305, 3));
    let grows = async || usage().await.namespaces["default"].connection_ms > totals.connection_ms;
    until("open connections count", grows).await;

    cluster.kill("b").await;
    let is_down = async || usage().await.silent.iter().any(|it| it.reason == "it is down");
    until("b is named", is_down).await;
    cluster.add("b").await;
    until("b answers", async || usage().await.silent.is_empty()).await;
    let second = usage().await;
    assert_eq!(second.nodes[0].since, first.nodes[0].since);
    assert!(second.nodes[1].since > first.nodes[1].since);
    assert_eq!(
        second.lost,
        [StartId { name: "b".to_owned(), since: first.nodes[1].since.clone() }]
    );
}

async fn publish_as(node: &NodeHandle, namespace: &str) {
    let header = format!("waxwing-namespace: {namespace}\r\n");
    assert_eq!(send(node, "POST /v1/topics/t/publish", &header, "hello").await.status, 200);
}

async fn drain(node: TestNode) {
    within("the node drains", node.drain(TIMEOUT)).await;
    within("the node ends", node.ended()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn totals_survive_rolling_restart_without_disks() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    for name in ["a", "b", "a"] {
        publish_as(&cluster.node(name), "acme").await;
        publish_as(&cluster.node(name), "shop").await;
        drain(cluster.take(name)).await;
        cluster.add(name).await;
        cluster.converged(&["a", "b"]).await;
    }
    // Only `b` has received the last totals.
    let report =
        cluster.node("a").status().usage(&View::Namespace(Namespace::parse("acme").unwrap())).await;
    let published =
        Vec::from_iter(report.namespaces.iter().map(|(name, it)| (&**name, it.published)));
    assert_eq!((published, report.silent.len(), report.lost.len()), (vec![("acme", 3)], 0, 0));
    assert_eq!(report.nodes.iter().filter(|node| !node.until.is_empty()).count(), 3);
}

#[tokio::test]
async fn disk_keeps_totals_and_reveals_a_kill() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let start = |at: usize| {
        let dir = dirs[at].path().to_owned();
        Box::pin(TestNode::with_config(|config| config.node.data_dir = Some(dir)))
    };
    let first = start(0).await;
    publish_as(&first, "acme").await;
    drain(first).await;
    // Each copy has what a process leaves when it ends.
    let copy = |from: usize, to: usize| {
        std::fs::copy(dirs[from].path().join("usage.json"), dirs[to].path().join("usage.json"))
            .unwrap()
    };
    copy(0, 1);
    let killed = start(1).await;
    publish_as(&killed, "acme").await;
    let before = killed.status().usage(&View::All).await;
    assert_eq!((before.namespaces["acme"].published, before.lost.len()), (2, 0));

    copy(1, 2);
    let after = start(2).await.status().usage(&View::All).await;
    assert_eq!(after.namespaces["acme"].published, 1);
    assert_eq!(
        after.lost,
        [StartId { name: "a".to_owned(), since: before.nodes[1].since.clone() }]
    );
}

#[tokio::test]
async fn metrics_name_only_the_first_hundred_namespaces() {
    let node = TestNode::ready(Config::for_test("a")).await;
    for number in 0..103 {
        let header = format!("waxwing-namespace: metered-{number}\r\n");
        assert_eq!(send(&node, "POST /v1/topics/t/publish", &header, "hello").await.status, 200);
    }
    let page = metrics(&node).await;
    let bytes = |tenant| page.sum("waxwing_namespace_bytes_total", &[("tenant", tenant)]);
    assert_eq!((bytes("metered-99"), bytes("metered-100")), (5.0, 0.0));
    // The nodes of all tests share their counters.
    assert!(bytes("(other)") >= 15.0);
    assert_eq!(node.status().usage(&View::All).await.namespaces.len(), 103);
}

#[tokio::test]
async fn observer_of_tenant_reads_only_its_totals() {
    let mut keys = Keys::default();
    let mut headers =
        |namespace, rights| Caller::with_key(&keys.add(namespace, rights)).http_headers();
    let tenants = ["acme", "acme-2"];
    let publishers = tenants.map(|tenant| headers(tenant, "publish = [\"*\"]"));
    let readers = [
        (headers("acme", "observe = true"), [true, false]),
        (headers("acme", "admin = true"), [true, true]),
        (headers("default", "observe = true"), [true, true]),
    ];
    let node = TestNode::ready(keys.config("a")).await;
    for publisher in publishers {
        assert_eq!(send(&node, "POST /v1/topics/t/publish", &publisher, "hello").await.status, 200);
    }
    for (reader, expected) in readers {
        let page = send(&node, "GET /metrics", &reader, "").await.body;
        assert_eq!(tenants.map(|it| page.contains(&format!("tenant=\"{it}\""))), expected);
        let usage = send(&node, "GET /status/usage", &reader, "").await.body;
        assert_eq!(tenants.map(|it| usage.contains(&format!("\"{it}\":"))), expected);
    }
}
