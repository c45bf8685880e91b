//! Copies of logs: confirmed publishes, lost keepers, drains and deletions.

use std::time::Duration;

use cluster_tests::in_process::{Cluster, publish, topic};
use cluster_tests::wait::within;
use waxwing_base::history_rules::HistoryRules;
use waxwing_base::history_rules::Keep;
use waxwing_base::types::Namespace;
use waxwing_config::Config;
use waxwing_pubsub::history::{Deletion, Since};
use waxwing_router::{DeletionResult, HistoryPage};

use crate::history::keep_all;

/// The nodes keep the messages of this topic.
const KEPT: &str = "history:room";

async fn page(cluster: &Cluster, node: &str) -> HistoryPage {
    let node = cluster.node(node);
    let read = node.router().history().read_page(topic(&node, KEPT), Since::Last(u32::MAX), 1_000);
    let page = within("the history is read", read).await;
    assert_eq!((page.loss, page.more), (None, false));
    page
}

/// The messages that a client gets from this node.
async fn kept(cluster: &Cluster, node: &str) -> Vec<String> {
    let mut texts = Vec::new();
    for batch in page(cluster, node).await.batches {
        let messages = batch.messages();
        let payloads = messages.iter().map(|(payload, _)| payload);
        texts.extend(payloads.map(|payload| String::from_utf8_lossy(payload).into_owned()));
    }
    texts
}

async fn copied(cluster: &Cluster) {
    cluster.eventually("all logs are copied", |node| node.router().history().is_copied()).await;
}

fn keeper(cluster: &Cluster, node: &str) -> Option<String> {
    let report = cluster.node(node).router().history().report();
    report.keeper.map(|keeper| keeper.to_string())
}

/// Publishes through this node, and waits until a second node has the messages.
async fn publish_all(cluster: &Cluster, node: &str, texts: &[&str]) {
    let (client, _events) = cluster.client(node).await;
    for text in texts {
        publish(&client, KEPT, text).await;
    }
    copied(cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn next_member_becomes_keeper_after_a_kill() {
    let mut cluster = Cluster::with_history(&["a", "b", "c"]).await;
    publish_all(&cluster, "a", &["1", "2"]).await;
    assert_eq!(keeper(&cluster, "a").as_deref(), Some("b"));
    cluster.kill("b").await;
    cluster.converged(&["a", "c"]).await;
    copied(&cluster).await;
    assert_eq!(keeper(&cluster, "a").as_deref(), Some("c"));
    publish_all(&cluster, "a", &["3"]).await;
    cluster.kill("a").await;
    cluster.converged(&["c"]).await;
    assert_eq!(kept(&cluster, "c").await, ["1", "2", "3"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_of_a_killed_node_gets_a_copy() {
    let mut cluster = Cluster::with_history(&["a", "b", "c"]).await;
    publish_all(&cluster, "a", &["1", "2"]).await;
    for (killed, left) in [("a", &["b", "c"][..]), ("b", &["c"][..])] {
        cluster.kill(killed).await;
        cluster.converged(left).await;
        copied(&cluster).await;
        assert_eq!(kept(&cluster, "c").await, ["1", "2"], "after the end of {killed}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drained_nodes_leave_their_messages_behind() {
    let mut cluster = Cluster::with_history(&["a", "b", "c"]).await;
    publish_all(&cluster, "a", &["1"]).await;
    publish_all(&cluster, "b", &["2"]).await;
    for (drained, left) in [("a", &["b", "c"][..]), ("b", &["c"][..])] {
        let node = cluster.take(drained);
        within("the node drains", node.drain(Duration::from_secs(20))).await;
        within("the node stops", node.ended()).await;
        cluster.converged(left).await;
        assert_eq!(kept(&cluster, "c").await, ["1", "2"], "after the drain of {drained}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_message_does_not_come_back() {
    let mut cluster = Cluster::with_history(&["a", "b", "c"]).await;
    publish_all(&cluster, "a", &["1", "2", "3"]).await;
    let read = page(&cluster, "b").await;
    let second = &read.batches[1];
    let deletion = Deletion {
        namespace: Namespace::default(),
        topic: Some(second.topic().clone()),
        message: second.start().map(|start| (start, second.last())),
        key: None,
        user: None,
    };
    let node = cluster.node("c");
    let deleted = within("all nodes answer", node.router().history().delete(deletion)).await;
    assert_eq!(deleted, DeletionResult { messages: 1, missing: Vec::new(), stopped: Vec::new() });
    assert_eq!(kept(&cluster, "b").await, ["1", "3"]);
    for (killed, left) in [("b", &["a", "c"][..]), ("a", &["c"][..])] {
        cluster.kill(killed).await;
        cluster.converged(left).await;
        copied(&cluster).await;
        assert_eq!(kept(&cluster, "c").await, ["1", "3"], "after the end of {killed}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_node_gets_messages_from_before_its_start() {
    let mut cluster = Cluster::with_history(&["a"]).await;
    let (client, _events) = cluster.client("a").await;
    assert_eq!(publish(&client, KEPT, "1").await.copies, 1);
    let report = cluster.node("a").router().history().report();
    assert_eq!((report.messages, report.keeper, report.is_copied), (1, None, false));
    let mut config = Config::for_test("b");
    config.web.development = true;
    cluster.join(config).await;
    cluster.converged(&["a", "b"]).await;
    copied(&cluster).await;
    assert_eq!(publish(&client, KEPT, "2").await.copies, 2);
    drop(client);
    cluster.kill("a").await;
    cluster.converged(&["b"]).await;
    assert_eq!(kept(&cluster, "b").await, ["1", "2"]);
}

/// Two nodes have a copy of the killed node's log.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deletion_counts_messages_of_ended_start_once() {
    let mut cluster = Cluster::with_history(&["a", "b", "c"]).await;
    publish_all(&cluster, "a", &["1", "2"]).await;
    publish_all(&cluster, "b", &["3"]).await;
    cluster.kill("a").await;
    cluster.converged(&["b", "c"]).await;
    copied(&cluster).await;
    let node = cluster.node("c");
    let (namespace, topic) = (Namespace::default(), Some(topic(&node, KEPT)));
    let deletion = Deletion { namespace, topic, message: None, user: None, key: None };
    let deleted = within("all nodes answer", node.router().history().delete(deletion)).await;
    assert_eq!((deleted.messages, kept(&cluster, "b").await), (3, Vec::new()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_end_with_their_rule() {
    let mut cluster = Cluster::with_history(&["a", "b"]).await;
    publish_all(&cluster, "a", &["of an ended start"]).await;
    cluster.kill("a").await;
    cluster.converged(&["b"]).await;
    publish_all(&cluster, "b", &["of a live start"]).await;
    assert_eq!(kept(&cluster, "b").await.len(), 2);
    let node = cluster.node("b");
    node.router().history().set_rules(HistoryRules::default());
    keep_all(&node, Keep::DEFAULT);
    assert_eq!(kept(&cluster, "b").await, [""; 0]);
}
