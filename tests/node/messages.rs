//! Tests of messages between nodes.

use std::time::Duration;

use cluster_tests::in_process::{Cluster, publish, texts, topic};
use cluster_tests::wait::{TIMEOUT, within};
use waxwing_client::Event;
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_proto::v1::Confirm;
use waxwing_proto::v1::gap::Reason;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_without_subscribers_is_not_forwarded() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let (publisher, _) = cluster.client("a").await;
    let published = publish(&publisher, "empty", "hello?").await;
    assert_eq!(published.subscriptions, 0);
    // The status doesn't count the node's own probes.
    let forwarded = cluster.node("a").status().report().pubsub.forwarded_total;
    assert_eq!(forwarded, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_does_not_count_dead_member() {
    let keep_long = |config: &mut Config| config.limits.link_window_age = 10 * TIMEOUT;
    let mut cluster = Cluster::start_with(&["a", "b"], keep_long).await;
    let subscriber = cluster.subscriber("b", "room").await;
    let (publisher, _) = cluster.client("a").await;
    assert_eq!(publish(&publisher, "room", "x").await.members, 1);
    cluster.kill("b").await;
    // The client would connect to the other node.
    drop(subscriber);
    within("the node notices the failure", async {
        loop {
            let published = publish(&publisher, "room", "x").await;
            if (published.members, published.subscriptions, published.unknown) == (0, 0, 0) {
                return;
            }
        }
    })
    .await;
    let a = cluster.node("a");
    let topic = topic(&a, "room");
    assert!(a.router().describe_topic(&topic).members.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscriber_receives_messages_from_later_node() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let (_client, mut events) = cluster.subscriber("a", "room").await;
    cluster.add("c").await;
    cluster.converged(&["a", "b", "c"]).await;
    let (publisher, _) = cluster.client("c").await;
    let published = publish(&publisher, "room", "from the new node").await;
    assert_eq!(published.subscriptions, 1);
    assert_eq!(texts(&mut events, 1).await, ["from the new node"]);
}

#[tokio::test]
async fn members_report_session_count_of_each_node() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let _one = cluster.subscriber("a", "t").await;
    let _other = cluster.subscriber("a", "t").await;
    cluster
        .eventually("both nodes report two sessions for a", |node| {
            let members = node.status().report().members;
            members.iter().any(|member| member.name == "a" && member.sessions == 2)
        })
        .await;
}

/// The client subscribes as soon as the node listens, long before the node has links to the others.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscription_on_starting_node_receives_all_messages() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let (on_a, _) = cluster.client("a").await;
    let (on_b, _) = cluster.client("b").await;
    let mut config = Config::for_test("c");
    // The new node learns of b by gossip.
    config.cluster.seeds = vec![cluster.node("a").bound().peer.to_string()];
    cluster.add_with(config).await;
    let (_client, mut events) = cluster.subscriber("c", "room").await;
    for publisher in [&on_a, &on_b] {
        assert_eq!(publish(publisher, "room", "x").await.subscriptions, 1);
    }
    assert_eq!(texts(&mut events, 2).await, ["x", "x"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscriber_after_a_kill_receives_no_gap() {
    let mut cluster = Cluster::start(&["a", "b"]).await;
    let (_earlier, mut earlier_events) = cluster.subscriber("a", "room").await;
    cluster.kill("b").await;
    let gap = within("the death is reported", earlier_events.next()).await;
    assert!(matches!(gap, Some(Event::Gap(_))), "{gap:?}");
    let is_alone = |node: &NodeHandle| node.membership().members().live_peers().count() == 0;
    cluster.eventually("b is down", is_alone).await;
    let (client, mut events) = cluster.subscriber("a", "room").await;
    publish(&client, "room", "x").await;
    let first = within("an event arrives", events.next()).await;
    assert!(matches!(first, Some(Event::Messages(_))), "{first:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_with_dead_seeds_answers_subscribes() {
    // The seed's port is open, but never answers.
    let silent = tokio::net::UdpSocket::bind("127.0.0.1:0").await.expect("a port is free");
    let seed = silent.local_addr().expect("the socket has an address").to_string();
    let answered_before_ready = async {
        loop {
            let mut cluster = Cluster::default();
            let mut config = Config::for_test("a");
            config.cluster.seeds = vec![seed.clone()];
            cluster.add_with(config).await;
            let (client, _events) = cluster.client("a").await;
            let results =
                within("the client subscribes", client.subscribe(["room"], [""; 0])).await;
            assert_eq!(results.expect("the client subscribes").len(), 1);
            // On a busy machine, the node may already be ready. The test then tries another node.
            if cluster.node("a").status().ready().is_err() {
                return;
            }
        }
    };
    within("a subscribe is answered before the node is ready", Box::pin(answered_before_ready))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_cut_causes_gap_before_and_after_return() {
    let cluster = Cluster::proxied(["b", "a"].map(|name| {
        let mut config = Config::for_test(name);
        config.limits.confirm = Duration::from_secs(3_600);
        config.limits.link_window_age = Duration::from_secs(1);
        config
    }))
    .await;
    let mut subscriber = cluster.recorded("b", "subscriber").await;
    subscriber.subscribe_everywhere(&["t"], &[]).await.unwrap();
    let mut publisher = cluster.recorded("a", "publisher").await;
    let mut expect_gap = async || {
        let gap = subscriber.gap().await.unwrap();
        assert_eq!((gap.reason(), gap.certain, gap.origin.as_str()), (Reason::Link, false, "a"));
    };
    let connections = cluster.connections("a", "b");
    connections.cut();
    expect_gap().await;
    // The first gap can't cover this message.
    publisher.publish_numbered("t", Confirm::Node).await.unwrap();
    connections.heal();
    expect_gap().await;
}
