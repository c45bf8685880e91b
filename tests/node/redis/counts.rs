//! Tests of the subscriptions that nodes count for Redis clients, and of their limit.

use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::redis::{Redis, Reply, array, command};
use cluster_tests::wait::TIMEOUT;
use waxwing_runtime::metrics::Exporter;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_matching_subscription_receives_and_counts() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let mut subscriber = Redis::connect(&cluster.node("a")).await;
    // The client sends all commands in one write.
    let mut commands = command(&[b"SUBSCRIBE", b"news", b"other"]);
    commands.extend(command(&[b"PSUBSCRIBE", b"n*", b"*s"]));
    commands.extend(command(&[b"SSUBSCRIBE", b"news"]));
    commands.extend(command(&[b"PING", b"x"]));
    subscriber.send(&commands).await;
    for (word, name, count) in [
        ("subscribe", "news", ":1"),
        ("subscribe", "other", ":2"),
        ("psubscribe", "n*", ":3"),
        ("psubscribe", "*s", ":4"),
        ("ssubscribe", "news", ":1"),
    ] {
        let parts = [word, name, count].map(str::as_bytes);
        subscriber.expect(&array(b'*', &parts)).await;
    }
    subscriber.expect(&array(b'*', &[b"pong", b"x"])).await;

    let mut publisher = Redis::connect(&cluster.node("b")).await;
    publisher.expect_reply(&[b"PUBLISH", b"news", b"1"], b":3\r\n").await;
    publisher.expect_reply(&[b"SPUBLISH", b"news", b"2"], b":1\r\n").await;
    publisher.expect_reply(&[b"PUBLISH", b"none", b"3"], b":1\r\n").await;
    publisher.expect_reply(&[b"PUBLISH", b"x", b"4"], b":0\r\n").await;
    subscriber.expect(&array(b'*', &[b"message", b"news", b"1"])).await;
    subscriber.expect(&array(b'*', &[b"pmessage", b"n*", b"news", b"1"])).await;
    subscriber.expect(&array(b'*', &[b"pmessage", b"*s", b"news", b"1"])).await;
    subscriber.expect(&array(b'*', &[b"smessage", b"news", b"2"])).await;
    subscriber.expect(&array(b'*', &[b"pmessage", b"n*", b"none", b"3"])).await;

    publisher.expect_reply(&[b"PUBSUB", b"NUMPAT"], b":2\r\n").await;
    let counts = array(b'*', &[b"news", b":1", b"x", b":0"]);
    publisher.expect_reply(&[b"PUBSUB", b"NUMSUB", b"news", b"x"], &counts).await;
    publisher
        .expect_reply(&[b"PUBSUB", b"SHARDNUMSUB", b"news"], &array(b'*', &[b"news", b":1"]))
        .await;
    publisher.expect_reply(&[b"PUBSUB", b"CHANNELS"], &array(b'*', &[b"news", b"other"])).await;
    publisher.expect_reply(&[b"PUBSUB", b"CHANNELS", b"o*"], &array(b'*', &[b"other"])).await;
    publisher.expect_reply(&[b"PUBSUB", b"SHARDCHANNELS"], &array(b'*', &[b"news"])).await;

    // The node counts a second subscriber at once. The other node learns the count later.
    let mut second = Redis::connect(&cluster.node("b")).await;
    second
        .expect_reply(&[b"SUBSCRIBE", b"news"], &array(b'*', &[b"subscribe", b"news", b":1"]))
        .await;
    publisher.expect_reply(&[b"PUBSUB", b"NUMSUB", b"news"], &array(b'*', &[b"news", b":2"])).await;
    let mut elsewhere = Redis::connect(&cluster.node("a")).await;
    elsewhere
        .wait_for_reply(&[b"PUBSUB", b"NUMSUB", b"news"], &array(b'*', &[b"news", b":2"]))
        .await;

    // The client receives no message after the acknowledgement of its unsubscribe.
    subscriber
        .expect_reply(&[b"UNSUBSCRIBE", b"news"], &array(b'*', &[b"unsubscribe", b"news", b":3"]))
        .await;
    subscriber.expect_reply(&[b"RESET"], b"+RESET\r\n").await;
    // The other node learns of the reset later.
    let one = array(b'*', &[b"news", b":1"]);
    publisher.wait_for_reply(&[b"PUBSUB", b"NUMSUB", b"news"], &one).await;
    publisher.wait_for_reply(&[b"PUBSUB", b"NUMPAT"], b":0\r\n").await;
    publisher.expect_reply(&[b"PUBLISH", b"news", b"5"], b":1\r\n").await;
    subscriber.expect_reply(&[b"PUBLISH", b"news", b"6"], b":1\r\n").await;
    second.expect(&array(b'*', &[b"message", b"news", b"5"])).await;
    second.expect(&array(b'*', &[b"message", b"news", b"6"])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscriptions_of_killed_node_are_not_counted() {
    let mut cluster = Cluster::start(&["a", "b", "c"]).await;
    let subscribe = [command(&[b"SUBSCRIBE", b"n"]), command(&[b"SSUBSCRIBE", b"s"])].concat();
    let acknowledged =
        [array(b'*', &[b"subscribe", b"n", b":1"]), array(b'*', &[b"ssubscribe", b"s", b":1"])];
    let mut subscribers = Vec::new();
    for name in ["a", "b"] {
        let mut subscriber = Redis::connect(&cluster.node(name)).await;
        subscriber.send(&subscribe).await;
        subscriber.expect(&acknowledged.concat()).await;
        subscribers.push(subscriber);
    }
    let mut client = Redis::connect(&cluster.node("c")).await;
    let counted = |count: &'static [u8]| [array(b'*', &[b"n", count]), array(b'*', &[b"s", count])];
    let questions: [[&[u8]; 3]; 2] =
        [[b"PUBSUB", b"NUMSUB", b"n"], [b"PUBSUB", b"SHARDNUMSUB", b"s"]];
    for (question, answer) in questions.iter().zip(&counted(b":2")) {
        client.wait_for_reply(question, answer).await;
    }
    // The other nodes keep the interest of a killed node for its return, but don't count it.
    cluster.kill("b").await;
    for (question, answer) in questions.iter().zip(&counted(b":1")) {
        client.wait_for_reply(question, answer).await;
    }
    client.expect_reply(&[b"SPUBLISH", b"s", b"x"], b":1\r\n").await;
    subscribers[0].expect(&array(b'*', &[b"smessage", b"s", b"x"])).await;
    let mut moved = Redis::connect(&cluster.node("c")).await;
    moved.send(&subscribe).await;
    moved.expect(&acknowledged.concat()).await;
    for (question, answer) in questions.iter().zip(&counted(b":2")) {
        client.expect_reply(question, answer).await;
    }
}

/// A client that publishes until a subscriber exists must not lose the message.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn counted_publish_arrives_after_acknowledgement() {
    let cluster = Cluster::start(&["a", "b"]).await;
    for publish_on in ["a", "b"] {
        let mut publisher = Redis::connect(&cluster.node(publish_on)).await;
        for (subscribe, publish, message) in [
            ("SUBSCRIBE", "PUBLISH", "message"),
            ("PSUBSCRIBE", "PUBLISH", "pmessage"),
            ("SSUBSCRIBE", "SPUBLISH", "smessage"),
        ] {
            for round in 0..20 {
                let channel = format!("{publish_on}:{subscribe}:{round}");
                let mut subscriber = Redis::connect(&cluster.node("a")).await;
                // The reply to PING must still come first.
                let commands =
                    [command(&[b"PING"]), command(&[subscribe.as_bytes(), channel.as_bytes()])];
                subscriber.send(&commands.concat()).await;
                let mut sent: u32 = 0;
                let publish = publish.as_bytes();
                while publisher
                    .call(&[publish, channel.as_bytes(), sent.to_string().as_bytes()])
                    .await
                    != Reply::Number(1)
                {
                    sent += 1;
                }
                let (channel, text) = (channel.as_bytes(), sent.to_string());
                subscriber.expect(b"+PONG\r\n").await;
                let word = subscribe.to_ascii_lowercase();
                subscriber.expect(&array(b'*', &[word.as_bytes(), channel, b":1"])).await;
                let mut parts = vec![message.as_bytes(), channel, text.as_bytes()];
                if message == "pmessage" {
                    parts.insert(1, channel);
                }
                subscriber.expect(&array(b'*', &parts)).await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_unsubscribe_is_not_counted() {
    // After this time an unsubscribe is acknowledged even if the other node still counts it.
    let cluster = Cluster::start_with(&["a", "b"], |config| config.limits.confirm = TIMEOUT).await;
    let mut subscriber = Redis::connect(&cluster.node("a")).await;
    let mut publisher = Redis::connect(&cluster.node("b")).await;
    for (kind, publish) in [("", "PUBLISH"), ("P", "PUBLISH"), ("S", "SPUBLISH")] {
        for round in 0..50 {
            let channel = format!("c{kind}{round}");
            let channel = channel.as_bytes();
            let [subscribe, unsubscribe] =
                ["SUBSCRIBE", "UNSUBSCRIBE"].map(|verb| format!("{kind}{verb}"));
            for (verb, count) in [(subscribe, b":1"), (unsubscribe, b":0")] {
                let word = verb.to_ascii_lowercase();
                let expected = array(b'*', &[word.as_bytes(), channel, count]);
                subscriber.expect_reply(&[verb.as_bytes(), channel], &expected).await;
            }
            publisher.expect_reply(&[publish.as_bytes(), channel, b"x"], b":0\r\n").await;
        }
    }
    let subscribed = array(b'*', &[b"subscribe", b"c", b":1"]);
    subscriber.expect_reply(&[b"SUBSCRIBE", b"c"], &subscribed).await;
    subscriber.expect_reply(&[b"RESET"], b"+RESET\r\n").await;
    publisher.expect_reply(&[b"PUBLISH", b"c", b"x"], b":0\r\n").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn subscribe_over_limit_is_rejected_and_counted() {
    let node = TestNode::with_config(|config| config.limits.subscriptions = 2).await;
    let metrics = Exporter::install();
    let counted = || {
        let page = metrics.render(|| (), |_| true);
        let name = "waxwing_limit_rejections_total{limit=\"subscriptions\"} ";
        let value = page.lines().find_map(|line| line.strip_prefix(name));
        value.map_or(0, |value| value.parse::<u64>().expect("a number"))
    };
    let before = counted();
    let mut client = Redis::connect(&node).await;
    let refused = b"-ERR a session may have at most 2 subscriptions; ";
    client.expect_reply(&[b"SUBSCRIBE", b"a", b"b", b"c"], refused).await;
    assert!(counted() > before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn list_of_channels_is_complete() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let names = Vec::from_iter((0..20_000).map(|n| format!("a-long-name-of-a-channel:{n}")));
    let (client, _events) = cluster.client("a").await;
    client.subscribe(names.clone(), [""; 0]).await.unwrap();
    let mut redis = Redis::connect(&cluster.node("b")).await;
    let Reply::Array(listed) = redis.call(&[b"PUBSUB", b"CHANNELS"]).await else { panic!() };
    assert_eq!(listed.len(), names.len());
}
