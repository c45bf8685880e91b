//! Tests of publishes with a key.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use cluster_tests::caller::Caller;
use cluster_tests::grpc::{Session, to};
use cluster_tests::http;
use cluster_tests::in_process::{Cluster, texts};
use cluster_tests::wait::within;
use futures_util::future::join_all;
use serde_json::{Value, json};
use waxwing_base::history_rules::Keep;
use waxwing_client::Event;
use waxwing_config::Config;
use waxwing_node::NodeHandle;
use waxwing_proto::v1::request::Kind;
use waxwing_proto::v1::{Confirm, Hello, PublishRequest};
use waxwing_rights::development::token;

use super::{JSON, assert_error, get, json_of, send, with_history};
use crate::history::keep_all;

/// The key is also the payload.
async fn publish(node: &NodeHandle, topic: &str, key: &str) -> Value {
    let line = format!("POST /v1/topics/{topic}/publish?confirm=cluster");
    json_of(&send(node, &line, &format!("idempotency-key: {key}\r\n"), key).await)
}

#[tokio::test]
async fn repeats_through_any_node_arrive_once() {
    let cluster = Cluster::with_history(&["a", "b", "c"]).await;
    let nodes = ["a", "a", "b", "c", "b"].map(|name| cluster.node(name));
    for topic in ["plain", "history:1"] {
        let (_client, mut events) = cluster.subscriber("c", topic).await;
        join_all(nodes.iter().map(|node| publish(node, topic, "together"))).await;
        for node in &nodes {
            publish(node, topic, "in-turn").await;
        }
        publish(&nodes[0], topic, "last").await;
        assert_eq!(texts(&mut events, 3).await, ["together", "in-turn", "last"], "{topic}");
    }
    let history = json_of(&get(&nodes[0], "/v1/topics/history:1/history").await);
    assert_eq!(history["messages"].as_array().unwrap().len(), 3, "{history}");
}

/// With a lookup for each of them, a test on `distant_nodes` exceeds its time limit.
const VALUES: u64 = 200;

fn keep_latest(node: &NodeHandle) {
    keep_all(node, Keep { messages: 1, latest: true, ..Keep::DEFAULT });
}

/// Nodes `a` and `b`, with a round trip of 400 ms.
async fn distant_nodes() -> Cluster {
    let cluster = Cluster::proxied(["a", "b"].map(Config::for_test)).await;
    for (name, other) in [("a", "b"), ("b", "a")] {
        keep_latest(&cluster.node(name));
        cluster.connections(name, other).delay(Duration::from_millis(200));
    }
    cluster
}

/// Publishes a value for each key in one request, and returns which ones were repeats.
async fn publish_values(node: &NodeHandle, keys: &[u64]) -> Vec<u64> {
    let item =
        |key: &u64| json!({ "topic": format!("price:{}", key % 3), "once": key.to_string() });
    let items = Value::from_iter(keys.iter().map(item)).to_string();
    let answer = json_of(&send(node, "POST /v1/publish", JSON, &items).await);
    let is_repeat = |index: &usize| {
        let result = &answer["results"][index];
        assert!(result["copies"].as_u64() > Some(0), "not kept: {result}");
        result["repeated"] == true
    };
    (0..keys.len()).filter(is_repeat).map(|index| keys[index]).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn values_of_one_request_share_a_lookup() {
    let cluster = distant_nodes().await;
    let repeats = publish_values(&cluster.node("a"), &Vec::from_iter(0..VALUES)).await;
    assert!(repeats.is_empty(), "{repeats:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publish_never_overtakes_the_lookup_of_a_key() {
    let cluster = Cluster::start(&["a", "b"]).await;
    ["a", "b"].iter().for_each(|name| keep_latest(&cluster.node(name)));
    let open = async |name: &str| {
        Session::open(&Caller::default(), &cluster.node(name), Hello::default()).await.unwrap()
    };
    let (publisher, mut subscriber) = (open("a").await, open("b").await);
    subscriber.subscribe(&[], &["price:*"]).await;
    let mut sent = Vec::new();
    for number in 0..30 {
        let (topic, text) = (format!("price:{}", number % 3), number.to_string());
        let once = if number % 2 == 0 { text.clone() } else { String::new() };
        publisher.send_one(0, Kind::Publish(PublishRequest { once, ..to(&topic, &text) })).await;
        sent.push((topic, text));
    }
    assert_eq!(subscriber.messages(sent.len()).await, sent);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn values_of_waiting_frames_share_a_lookup() {
    let cluster = distant_nodes().await;
    let session = Session::open(&Caller::default(), &cluster.node("a"), Hello::default()).await;
    let mut session = session.unwrap();
    for id in 1..=VALUES {
        let (once, confirm) = (id.to_string(), Confirm::Node.into());
        let request = PublishRequest { once, confirm, ..to(&format!("price:{}", id % 3), "") };
        session.send_one(id, Kind::Publish(request)).await;
    }
    within("all publishes have a reply", async {
        for id in 1..=VALUES {
            assert_eq!(session.error_code().await, (id, String::new()));
        }
    })
    .await;
}

/// The second repeat is in a later lookup than the first one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_node_finds_repeats_among_new_values() {
    let mut cluster = Cluster::start(&["a"]).await;
    keep_latest(&cluster.node("a"));
    publish_values(&cluster.node("a"), &[7, 550, 1_000, 1_001, 1_002]).await;
    let mut config = Config::for_test("b");
    // A slow member still answers in time.
    config.limits.confirm = Duration::from_secs(3_600);
    cluster.join(config).await;
    cluster.converged(&["a", "b"]).await;
    keep_latest(&cluster.node("b"));
    assert_eq!(publish_values(&cluster.node("b"), &Vec::from_iter(0..600)).await, [7, 550]);
}

#[tokio::test]
async fn repeat_is_answered_with_the_first_id() {
    let node = with_history(|_| {}).await;
    let first = publish(&node, "room", "k").await;
    let quoted = publish(&node, "room", "\"k\"").await;
    assert_eq!(json!([first["repeated"], quoted["repeated"]]), json!([false, true]));
    assert_eq!(first["id"], quoted["id"]);

    let items = r#"[{"topic":"room"}, {"topic":"room","once":"k"}, {"topic":"room"}]"#;
    let headers = format!("{JSON}idempotency-key: all\r\n");
    for expected in [[false, true, false], [true; 3]] {
        let answer = json_of(&send(&node, "POST /v1/publish", &headers, items).await);
        assert_eq!([0, 1, 2].map(|at| answer["results"][at]["repeated"] == true), expected);
    }
}

#[tokio::test]
async fn key_suppresses_no_other_sender() {
    let web = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    let node = with_history(|config| config.listen.web = Some(web)).await;
    let (line, key) = ("POST /v1/topics/room/publish", "idempotency-key: k\r\n");
    for (user, is_repeated) in [("ann", false), ("bob", false), ("ann", true)] {
        let token = token(user, node.clock().unix_ms() / 1_000 + 600);
        let headers = format!("{key}authorization: Bearer {token}\r\n");
        let answer = http::request(node.bound().web.unwrap(), line, &headers, "{}").await.unwrap();
        assert_eq!(json_of(&answer)["repeated"], is_repeated, "{user}: {answer:?}");
    }
    for namespace in ["default", "shop"] {
        let headers = format!("{key}waxwing-namespace: {namespace}\r\n");
        assert_eq!(json_of(&send(&node, line, &headers, "").await)["repeated"], false);
    }
}

#[tokio::test]
async fn invalid_key_is_refused() {
    let node = with_history(|_| {}).await;
    assert_eq!(publish(&node, "room", &"k".repeat(255)).await["repeated"], false);
    for (key, code) in
        [(&*"k".repeat(256), "invalid"), ("", "invalid"), ("a\r\nidempotency-key: b", "bad_header")]
    {
        let header = format!("idempotency-key: {key}\r\n");
        assert_error(
            &send(&node, "POST /v1/topics/room/publish", &header, "").await,
            400,
            code,
            key,
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeat_is_dropped_after_many_later_messages() {
    // With 10, history has evicted the messages, and keeps only their keys.
    for messages in [10_000, 10] {
        let mut cluster = Cluster::start(&["a", "b", "c"]).await;
        for name in ["a", "b", "c"] {
            keep_all(&cluster.node(name), Keep { messages, ..Keep::DEFAULT });
        }
        let (_client, mut events) = cluster.subscriber("a", "orders").await;
        for key in (0..300).map(|n| n.to_string()) {
            assert_eq!(publish(&cluster.node("a"), "orders", &key).await["copies"], 2);
        }
        texts(&mut events, 300).await;
        cluster.kill("a").await;
        let mut next = async || within("an event arrives", events.next()).await.unwrap();
        while !matches!(next().await, Event::Reconnected { .. }) {}
        for key in (0..=300).map(|n| n.to_string()) {
            publish(&cluster.node("b"), "orders", &key).await;
        }
        let mut others = Vec::new();
        let first = loop {
            match next().await {
                Event::Messages(batch) => {
                    break batch.messages().next().unwrap().payload().to_vec();
                }
                other => others.push(other),
            }
        };
        assert_eq!(String::from_utf8_lossy(&first), "300", "{messages} kept, after {others:?}");
    }
}
