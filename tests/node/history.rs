//! Topics with history in a cluster: clients that return, links that break, and nodes that end.

use std::pin::pin;
use std::time::Duration;

use cluster_tests::in_process::{Cluster, connect, options, publish, texts};
use cluster_tests::wait::within;
use futures_util::poll;
use waxwing_base::history_rules::{HistoryRules, Keep, PatternHistory};
use waxwing_base::types::Namespace;
use waxwing_broker::AuthContext;
use waxwing_client::{Client, Event, Events, Options, Publish};
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_pubsub::Messages;
use waxwing_router::{Confirm, DeliveryScope};

/// The nodes keep the messages of this topic.
const KEPT: &str = "history:room";

/// Connects a client that subscribes with `since`.
async fn returned(cluster: &Cluster, node: &str, topic: &str, since: &str) -> (Client, Events) {
    let (client, events) = cluster.client(node).await;
    let results = within("a subscribe is answered", client.subscribe_since([(topic, since)])).await;
    assert_eq!(results.expect("the client subscribes")[0].error, None);
    (client, events)
}

/// The text and the id of the next message.
async fn next(events: &mut Events) -> (String, String) {
    match within("a message arrives", events.next()).await {
        Some(Event::Messages(batch)) => {
            let message = batch.messages().next().expect("the batch has a message");
            let text = String::from_utf8_lossy(message.payload());
            (text.into_owned(), message.id().to_owned())
        }
        other => panic!("{other:?} instead of a message"),
    }
}

fn numbers(range: std::ops::RangeInclusive<u32>) -> Vec<String> {
    range.map(|number| number.to_string()).collect()
}

/// Lets a node keep the messages of all topics.
pub(crate) fn keep_all(node: &NodeHandle, keep: Keep) {
    let all = PatternHistory::keeping("*", keep);
    node.router().history().set_rules(HistoryRules::of_default_namespace(&[all]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_returns_to_another_node_during_publishes() {
    let cluster = Cluster::with_history(&["a", "b", "c"]).await;
    let (on_a, _) = cluster.client("a").await;
    let (on_b, _) = cluster.client("b").await;
    let (client, mut events) = cluster.subscriber("a", KEPT).await;
    publish(&on_a, KEPT, "1").await;
    publish(&on_b, KEPT, "2").await;
    let ((first, of_a), (second, of_b)) = (next(&mut events).await, next(&mut events).await);
    assert_eq!((&*first, &*second), ("1", "2"));
    drop((client, events));

    let publishing = async {
        for number in numbers(3..=40) {
            publish(&on_a, KEPT, &number).await;
        }
    };
    let returning = async {
        let since = format!("{of_a}.{of_b}");
        let (_client, mut events) = returned(&cluster, "c", KEPT, &since).await;
        texts(&mut events, 38).await
    };
    let ((), received) = tokio::join!(publishing, returning);
    assert_eq!(received, numbers(3..=40));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn confirmed_messages_survive_their_node() {
    let mut cluster = Cluster::with_history(&["a", "b", "c"]).await;
    cluster.eventually("all logs have a copy", |node| node.router().history().is_copied()).await;
    let (on_a, _) = cluster.client("a").await;
    let (_here, mut here) = cluster.subscriber("b", KEPT).await;
    for number in numbers(1..=5) {
        assert_eq!(publish(&on_a, KEPT, &number).await.copies, 2);
    }
    let (first, since) = next(&mut here).await;
    assert_eq!(first, "1");
    drop(on_a);
    cluster.kill("a").await;
    let mut missed = numbers(2..=5);
    for node in ["b", "c"] {
        let (_client, mut events) = returned(&cluster, node, KEPT, &since).await;
        assert_eq!(texts(&mut events, missed.len()).await, missed, "{node}");
        let (publisher, _) = cluster.client(node).await;
        publish(&publisher, KEPT, node).await;
        assert_eq!(texts(&mut events, 1).await, [node]);
        missed.push(node.to_owned());
    }
    // The subscriber that stayed gets everything once, too.
    assert_eq!(texts(&mut here, 6).await, ["2", "3", "4", "5", "b", "c"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_subscriber_misses_nothing() {
    let cluster = Cluster::start_with(&["a"], |config| config.limits.mailbox = 64 << 10).await;
    let node = cluster.node("a");
    keep_all(&node, Keep { messages: 10_000, bytes: 64 << 20, ..Keep::DEFAULT });
    let options = Options { inbox_bytes: 10_000, ..options(&node) };
    let (client, mut events) = connect(options).await;
    within("a subscribe is answered", client.subscribe(["room"], [""; 0])).await.unwrap();
    let (publisher, _) = cluster.client("a").await;
    // More than all buffers on the way to the client.
    let padding = "x".repeat(32 << 10);
    for number in numbers(1..=300) {
        publish(&publisher, "room", &format!("{number} {padding}")).await;
    }
    for number in numbers(1..=300) {
        let (text, _) = next(&mut events).await;
        assert_eq!(text.split(' ').next(), Some(&*number));
    }
    assert!(node.router().history().report().caught_up > 0, "the client was not slow");
}

/// The publisher's node drops messages for the other node, because its window is full.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscriber_misses_nothing_after_a_lost_link() {
    let cluster = Cluster::proxied(["b", "a"].map(|name| {
        let mut config = Config::for_test(name);
        (config.web.development, config.limits.link_window) = (true, 64 << 10);
        config
    }))
    .await;
    let (_client, mut events) = cluster.subscriber("b", KEPT).await;
    let (publisher, _) = cluster.client("a").await;
    publish(&publisher, KEPT, "1").await;

    let connections = cluster.connections("a", "b");
    connections.cut();
    let padding = "x".repeat(2 << 10);
    for number in numbers(2..=80) {
        let text = format!("{number} {padding}");
        let publish = Publish::new(KEPT, text.as_bytes());
        within("the client publishes", publisher.publish(publish)).await.unwrap();
    }
    publish(&publisher, KEPT, "81").await;
    let dropped = cluster.node("a").router().report().dropped_for_links;
    assert!(dropped > 0, "the window was large enough");
    connections.heal();
    // One batch can have several messages.
    let received = texts(&mut events, 81).await;
    let received: Vec<_> = received.iter().filter_map(|text| text.split(' ').next()).collect();
    assert_eq!(received, numbers(1..=81));
}

/// The client may have sent a topic with history that the node has not read yet.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gap_of_a_dead_node_names_its_topics() {
    let mut cluster = Cluster::with_history(&["a", "b"]).await;
    let (_client, mut events) = cluster.subscriber("b", "news").await;
    cluster.kill("a").await;
    let first = within("an event arrives", events.next()).await;
    assert!(matches!(&first, Some(Event::Gap(gap)) if gap.topics == ["news"]), "{first:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_before_the_rule_count_as_missing() {
    let cluster = Cluster::start(&["a"]).await;
    let (publisher, _) = cluster.client("a").await;
    publish(&publisher, "room", "before").await;
    keep_all(&cluster.node("a"), Keep::DEFAULT);
    let (_client, mut events) = returned(&cluster, "a", "room", "1h").await;
    let first = within("an event arrives", events.next()).await;
    assert!(matches!(&first, Some(Event::Gap(gap)) if gap.topics == ["room"]), "{first:?}");

    // Some publishes may still follow the former rules for a short time.
    let returns_without_gap = async {
        loop {
            publish(&publisher, "room", "one").await;
            let (_, since) = next(&mut events).await;
            publish(&publisher, "room", "two").await;
            assert_eq!(next(&mut events).await.0, "two");
            let (_client, mut events) = returned(&cluster, "a", "room", &since).await;
            match within("an event arrives", events.next()).await {
                Some(Event::Messages(_)) => return,
                Some(Event::Gap(_)) => tokio::time::sleep(Duration::from_millis(100)).await,
                other => panic!("{other:?}"),
            }
        }
    };
    within("the node can prove that nothing is missing", returns_without_gap).await;
}

/// The node receives the rule while it waits for the other node.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_to_starting_node_follows_later_rule() {
    let mut cluster = Cluster::default();
    let mut config = Config::for_test("a");
    config.cluster.expect = 2;
    cluster.add_with(config).await;
    let node = cluster.node("a");
    let (auth, message) =
        (AuthContext::anonymous(Namespace::default()), Messages::single("1".into()));
    let (reach, confirm) = (DeliveryScope::Cluster, Confirm::None);
    let mut publish = pin!(node.broker().publish_once(&auth, "room", message, reach, confirm));
    assert!(poll!(&mut publish).is_pending(), "the node is ready too early");
    keep_all(&node, Keep::DEFAULT);
    cluster.add("b").await;
    let published = within("the node becomes ready", publish).await.unwrap();
    assert_eq!(published.copies, 1);
}
