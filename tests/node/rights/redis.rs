//! Tests of Redis clients with keys.

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::in_process::TestNode;
use cluster_tests::redis::{Redis, Reply, command};
use waxwing_proto::v1;

use super::{ALL, Keys};

/// Sends a command and returns the text of its reply.
async fn text(redis: &mut Redis, arguments: &[&[u8]]) -> String {
    match redis.call(arguments).await {
        Reply::Bulk(text) => String::from_utf8(text).unwrap(),
        other => panic!("{other:?} is no text"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn info_reports_own_namespace_without_observe_right() {
    let mut keys = Keys::default();
    keys.entries.push("[[namespace]]\nname = \"*\"\nsessions = 9\n".to_owned());
    let (acme, shop) =
        (Caller::with_key(&keys.add("acme", ALL)), Caller::with_key(&keys.add("shop", ALL)));
    let observer = Caller::with_key(&keys.add("default", "observe = true"));
    let node = TestNode::ready(keys.config("a")).await;
    let mut shop_session = Session::open(&shop, &node, v1::Hello::default()).await.unwrap();
    for topic in ["a", "b", "c"] {
        assert_eq!(shop_session.run(Action::Subscribe(topic)).await, Ok(()));
    }
    assert_eq!(shop_session.run(Action::Publish("a")).await, Ok(()));
    let mut acme_session = Session::open(&acme, &node, v1::Hello::default()).await.unwrap();
    assert_eq!(acme_session.run(Action::Subscribe("a")).await, Ok(()));
    let own = text(&mut acme.redis(&node).await.unwrap(), &[b"INFO"]).await;
    for line in ["connected_clients:1", "maxclients:9", "pubsub_channels:1"] {
        assert!(own.contains(&format!("{line}\r\n")), "{line} is not in {own}");
    }
    for field in ["pubsub_patterns", "waxwing_messages"] {
        assert!(!own.contains(field), "{own}");
    }
    let all = text(&mut observer.redis(&node).await.unwrap(), &[b"INFO", b"stats"]).await;
    for line in ["pubsub_channels:4", "waxwing_messages_published:1"] {
        assert!(all.contains(&format!("{line}\r\n")), "{line} is not in {all}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reset_connection_still_counts_as_one_session() {
    let mut keys = Keys::default();
    keys.entries.push("[[namespace]]\nname = \"*\"\nsessions = 1\n".to_owned());
    let key = keys.add("default", &format!("{ALL}\nobserve = true"));
    let other = keys.add("shop", "observe = true");
    let node = TestNode::ready(keys.config("a")).await;
    let mut redis = Caller::with_key(&key).redis(&node).await.unwrap();
    // The client sends all commands at once. The reset doesn't drop the earlier reply.
    let commands = [
        command(&[b"SUBSCRIBE", b"t"]),
        command(&[b"RESET"]),
        command(&[b"AUTH", b"default", key.as_bytes()]),
        command(&[b"PING"]),
    ];
    redis.send(&commands.concat()).await;
    for line in ["*3", "$9", "subscribe", "$1", "t", ":1", "+RESET", "+OK", "+PONG"] {
        assert_eq!(redis.line().await, line);
    }
    let listed = text(&mut redis, &[b"CLIENT", b"LIST"]).await;
    assert_eq!(listed.matches("id=").count(), 1, "{listed}");
    // The client can also authenticate with another key.
    redis
        .send(&[command(&[b"RESET"]), command(&[b"AUTH", b"default", other.as_bytes()])].concat())
        .await;
    assert_eq!(redis.line().await, "+RESET");
    assert_eq!(redis.line().await, "+OK");
    let listed = text(&mut redis, &[b"CLIENT", b"LIST"]).await;
    assert_eq!(listed.matches("id=").count(), 1, "{listed}");
    let again = Session::open(&Caller::with_key(&key), &node, v1::Hello::default()).await;
    assert!(again.is_ok(), "the namespace has room for a session");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_without_right_is_discarded() {
    let mut keys = Keys::default();
    let client = Caller::with_key(&keys.add("default", "publish = [\"allowed\"]"));
    let node = TestNode::ready(keys.config("a")).await;
    let mut redis = client.redis(&node).await.unwrap();
    let commands = [
        command(&[b"MULTI"]),
        command(&[b"PUBLISH", b"allowed", b"x"]),
        command(&[b"PUBLISH", b"other", b"x"]),
        command(&[b"EXEC"]),
    ];
    redis.send(&commands.concat()).await;
    for line in [
        "+OK",
        "+QUEUED",
        "-NOPERM this key may not publish to this topic; create the key or token with --publish 'PATTERN'",
        "-EXECABORT Transaction discarded because of previous errors.",
    ] {
        assert_eq!(redis.line().await, line);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_name_needs_a_right_to_subscribe() {
    let mut keys = Keys::default();
    let cases = [("publish = [\"*\"]", "-NOPERM"), ("subscribe = [\"room:*\"]", "*3")];
    let cases = cases.map(|(rights, start)| (keys.add("default", rights), start));
    let node = TestNode::ready(keys.config("a")).await;
    for (key, start) in cases {
        let mut redis = Caller::with_key(&key).redis(&node).await.unwrap();
        let reply = redis.first_line(&["SUBSCRIBE", &format!("room:{}", "x".repeat(1_024))]).await;
        assert!(reply.starts_with(start), "{reply}");
    }
}
