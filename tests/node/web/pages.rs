//! Tests of pages that have the same secret: copies, and pages that follow each other.

use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::in_process::{Cluster, topic};
use cluster_tests::wait::within;
use serde_json::{Value, json};
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_presence::{Owner, VisiblePresence};
use waxwing_replicator::Query;

use super::channels::{TAB, join, push};
use super::polling::Poller;
use super::{backend, config, publish, token};

async fn cluster(names: &[&str], linger: Duration) -> Cluster {
    let change = |it: &mut Config| {
        (it.listen.web, it.web.development) = (config("a").listen.web, true);
        it.limits.linger = linger;
    };
    Cluster::start_with(names, change).await
}

fn query() -> String {
    format!("{}{TAB}", token("ann"))
}

/// A page that is online in the room.
async fn page(node: &NodeHandle) -> Browser {
    let mut page = Browser::connect(node, &query()).await;
    join(&mut page, "1", json!({ "watch": "none", "presence": {} })).await;
    page
}

fn listed(node: &NodeHandle) -> Vec<VisiblePresence> {
    let entries = node.replicator().list(&topic(node, "room"), &Query::default()).entries;
    entries.into_iter().map(|entry| entry.shown).collect()
}

fn superseded() -> Value {
    json!(["1", "1", "room", "phx_error", { "reason": "superseded" }])
}

/// The owner answers pings while it reads. The copy is loaded twice, and finds its session again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copied_page_leaves_its_owner_connected() {
    let cluster = cluster(&["a", "b"], Duration::from_secs(600)).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let mut owner = page(&a).await;
    let copies = async {
        drop(page(&a).await);
        let mut copy = page(&b).await;
        publish(&backend(&a).await, "room", "moved", &[b"{}"]).await;
        (copy.json().await, copy)
    };
    let (of_owner, (of_copy, _copy)) = tokio::join!(owner.json(), copies);
    let moved = json!([null, null, "room", "moved", {}]);
    assert_eq!((&of_owner, &of_copy), (&moved, &moved));
    let nodes = |node: &NodeHandle| {
        let mut nodes: Vec<_> = listed(node).iter().map(|it| it.node().to_string()).collect();
        nodes.sort();
        nodes
    };
    cluster.eventually("each window is listed once", |node| nodes(node) == ["a", "b"]).await;
}

/// A phone changes its network, so the node does not notice the end of the first connection.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_takes_over_from_silent_connection() {
    let cluster = cluster(&["a", "b"], Duration::from_secs(600)).await;
    let (a, b) = (cluster.node("a"), cluster.node("b"));
    let mut silent = page(&a).await;
    let session = listed(&a)[0].session();
    let _next = page(&b).await;
    assert_eq!(listed(&b).iter().map(VisiblePresence::session).collect::<Vec<_>>(), [session]);
    assert_eq!(silent.json().await, superseded());
}

/// Pages that poll are not closed: each one takes the session from the last.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn presence_ends_while_further_pages_follow() {
    let linger = Duration::from_secs(1);
    let cluster = cluster(&["a", "b"], linger).await;
    let nodes = [cluster.node("a"), cluster.node("b")];
    for polls in [false, true] {
        let first = page(&nodes[0]).await;
        cluster.eventually("the page is listed", |node| listed(node).len() == 1).await;
        let left = nodes[0].clock().now();
        drop(first);
        let clicks = async {
            let mut pace = tokio::time::interval(linger / 5);
            for node in nodes.iter().cycle().take_while(|node| !listed(node).is_empty()) {
                pace.tick().await;
                if polls {
                    Poller::connect(node, &query()).await.join("lobby").await;
                } else {
                    Browser::connect(node, &query()).await.join("lobby").await;
                }
            }
        };
        within("the presence of the first page ends", clicks).await;
        assert!(nodes[0].clock().now() - left >= linger, "it ends too early");
        cluster.eventually("no node lists it", |node| listed(node).is_empty()).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_is_listed_on_starting_node() {
    let mut cluster = cluster(&["a"], Duration::from_secs(600)).await;
    for _ in 0..3 {
        page(&cluster.node("a")).await;
    }
    cluster.join(config("b")).await;
    let _page = page(&cluster.node("b")).await;
    let is_of_b =
        |node: &NodeHandle| matches!(&listed(node)[..], [it] if it.node().as_str() == "b");
    cluster.eventually("the page is listed", is_of_b).await;
}

/// An earlier attachment with a higher epoch was on a node that did not answer. It takes the
/// presence, or this node hears of it before the page tracks again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn page_that_loses_its_presence_joins_again() {
    for is_taken in [true, false] {
        let cluster = cluster(&["a", "b"], Duration::from_secs(600)).await;
        let (a, b) = (cluster.node("a"), cluster.node("b"));
        let mut page = page(&a).await;
        let session = listed(&a)[0].session();
        if is_taken {
            b.replicator().attached(&Owner { session, epoch: 9, linger: Duration::ZERO });
        } else {
            a.replicator().moved(session, 9);
            push(&mut page, "2", "track", json!({})).await;
            assert_eq!(page.json().await[4]["response"]["reason"], "superseded");
        }
        assert_eq!(page.json().await, superseded());
        join(&mut page, "3", json!({ "watch": "none", "presence": { "n": 3 } })).await;
        let has_it = |node: &NodeHandle| listed(node).iter().any(|it| it.meta() == br#"{"n":3}"#);
        cluster.eventually("the page is listed", has_it).await;
    }
}
