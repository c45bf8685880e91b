//! The state of all nodes, as an operator sees it on one of them.

use std::time::Duration;

use cluster_tests::browser::Browser;
use cluster_tests::in_process::{Cluster, metrics, publish};
use cluster_tests::wait::within;
use futures_util::StreamExt as _;
use waxwing_base::types::Namespace;
use waxwing_broker::View;
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_status::{NodeRow, Overview, OverviewStream};

/// Documents to wait for a condition. One comes each second.
const DOCUMENTS_MAX: usize = 60;

struct Documents(OverviewStream);

impl Documents {
    fn of(node: &NodeHandle, view: View) -> Self {
        Self(node.status().watch_overview(view))
    }

    /// `None` if the stream has ended.
    async fn next(&mut self) -> Option<Overview> {
        let json = within("a document arrives", self.0.next()).await?;
        Some(serde_json::from_str(&json).expect("the document is valid"))
    }

    /// The first document that fits, and the number of those before it.
    async fn until(&mut self, what: &str, fits: impl Fn(&Overview) -> bool) -> (Overview, usize) {
        let mut last = None;
        for before in 0..DOCUMENTS_MAX {
            let document = self.next().await.expect("the node runs");
            if fits(&document) {
                return (document, before);
            }
            last = Some(document);
        }
        panic!("not within {DOCUMENTS_MAX} documents: {what}; the last one is {last:#?}");
    }
}

fn row<'a>(document: &'a Overview, name: &str) -> Option<&'a NodeRow> {
    document.nodes.iter().find(|node| node.name == name)
}

fn is(document: &Overview, name: &str, state: &str) -> bool {
    row(document, name).is_some_and(|node| node.state == state)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_node_is_down_until_it_returns() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    let mut documents = Documents::of(&cluster.node("a"), View::All);
    let all_answer = |document: &Overview| {
        document.nodes.len() == 3 && document.nodes.iter().all(|node| node.answers)
    };
    let (document, _) =
        documents.until("all is well", |it| all_answer(it) && it.headline.level == "ok").await;
    assert_eq!(document.headline.text, "All well: 3 nodes, 0 connections");
    assert_eq!((&*document.node, &*document.namespace), ("a", ""));

    cluster.kill("c").await;
    let (document, before) = documents.until("c is down", |it| is(it, "c", "down")).await;
    // The others notice the death within 2 s.
    assert!(before <= 4, "{before} documents show a dead node as alive");
    assert!(row(&document, "b").is_some_and(|node| node.answers), "{document:#?}");
    let is_headline = |it: &Overview| it.headline.text.starts_with("c is down: it");
    let (document, _) = documents.until("the headline names c", is_headline).await;
    let (level, next_step) = (&*document.headline.level, &*document.headline.next_step);
    assert_eq!(level, "warning");
    assert!(next_step.starts_with("Look at host 127.0.0.1 of node c"), "{next_step}");

    cluster.add("c").await;
    let is_back = |it: &Overview| all_answer(it) && is(it, "c", "ready") && !is_headline(it);
    documents.until("c is back", is_back).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_collect_only_while_somebody_looks() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let node = cluster.node("a");
    let collects =
        |node: &NodeHandle| node.supervisor().report().iter().any(|task| task.kind == "overview");
    assert!(!collects(&node));
    for _ in 0..2 {
        let mut documents = Documents::of(&node, View::All);
        let mut others = Documents::of(&node, View::All);
        documents.next().await.expect("the node runs");
        others.next().await.expect("the node runs");
        assert!(collects(&node));
        drop(documents);
        others.next().await.expect("another watcher does not end the task");
        drop(others);
        cluster.eventually("the task ends", |node| !collects(node)).await;
    }
    let document = within("the node answers", node.status().overview(&View::All)).await;
    assert_eq!(document.nodes.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stream_ends_when_its_node_has_drained() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let draining = cluster.take("b");
    let handle = draining.handle();
    let mut documents = Documents::of(&handle, View::All);
    documents.next().await.expect("the node runs");
    let ended = async { while documents.next().await.is_some() {} };
    let drained = handle.drain(Duration::from_secs(20));
    within("the node drains", async { tokio::join!(ended, drained) }).await;
}

/// The connection to the peer stays open, but nothing comes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_peer_does_not_delay_documents() {
    let cluster = Cluster::proxied(["b", "a"].map(Config::for_test)).await;
    let mut documents = Documents::of(&cluster.node("a"), View::All);
    let answers = |it: &Overview| row(it, "b").is_some_and(|node| node.answers);
    documents.until("b answers", answers).await;
    let connections = cluster.connections("a", "b");
    connections.hold();
    let is_late = |it: &Overview| {
        row(it, "b").is_some_and(|node| node.silence.starts_with("no answer within"))
    };
    let (document, _) = documents.until("b is missing", is_late).await;
    assert!(row(&document, "a").is_some_and(|node| node.answers), "{document:#?}");
    connections.heal();
    documents.until("b answers again", answers).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn document_shows_busy_topics_of_its_view() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (_subscriber, _events) = cluster.subscriber("b", "room").await;
    let (publisher, _) = cluster.client("b").await;
    let node = cluster.node("a");
    let shop = View::Namespace(Namespace::parse("shop").unwrap());
    let (mut all, mut of_shop) = (Documents::of(&node, View::All), Documents::of(&node, shop));
    let is_busy = |it: &Overview| {
        let topic = it.topics.iter().find(|load| load.topic == "room");
        let is_shown = topic.is_some_and(|load| load.published > 0.0 && load.subscriptions == 1);
        is_shown && it.now.published > 0.0 && it.now.delivered > Some(0.0)
    };
    let publishing = async {
        for _ in 0..1_000_000 {
            publish(&publisher, "room", "text").await;
        }
    };
    let (document, _) = tokio::select! {
        found = all.until("the topic is busy", is_busy) => found,
        () = publishing => panic!("no topic is busy"),
    };
    assert_eq!((document.now.connections, document.topics.len()), (2, 1));
    // The clients are in the namespace `default`.
    let document = of_shop.next().await.expect("the node runs");
    assert_eq!((&*document.namespace, document.now.connections), ("shop", 0));
    assert_eq!((document.topics, document.now.delivered), (vec![], None));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deliveries_count_under_their_front() {
    let cluster = Cluster::of([crate::web::config("a")]).await;
    let node = cluster.node("a");
    let mut page = Browser::connect(&node, &crate::web::token("ann")).await;
    page.join("room").await;
    let (client, _events) = cluster.subscriber("a", "other").await;
    for topic in ["room", "room", "other"] {
        publish(&client, topic, "{}").await;
    }
    let page = metrics(&node).await.0;
    for (front, count) in [("web", 2), ("grpc", 1), ("http", 0)] {
        let line = format!("waxwing_messages_delivered_total{{front=\"{front}\"}} {count}");
        assert!(page.lines().any(|it| it == line), "{line}\n{page}");
    }
}
