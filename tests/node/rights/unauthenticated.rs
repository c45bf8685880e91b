//! Tests of clients without a valid key.

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::{Session, code};
use cluster_tests::in_process::TestNode;
use cluster_tests::redis::Redis;
use cluster_tests::wait::within;
use tokio::io::AsyncReadExt as _;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use waxwing_proto::v1;

use super::{ALL, Keys};
use crate::time::{SKIPPED_LIMIT, closed_after_skip, skip};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_keys_are_rejected_on_all_fronts() {
    let mut keys = Keys::default();
    let key = keys.add("acme", ALL);
    let expired = keys.add("acme", &format!("{ALL}\nexpires = 2020-01-01T00:00:00Z"));
    let node = TestNode::ready(keys.config("a")).await;
    let wrong = Caller::with_key(&format!("{}x", &key[..key.len() - 1]));
    let other_namespace = Caller { key: Some(key.clone()), namespace: Some("shop") };
    for (client, expected) in [
        (Caller::default(), "unauthenticated"),
        (Caller::with_key(""), "unauthenticated"),
        (wrong, "unauthenticated"),
        (Caller::with_key(&expired), "key_expired"),
        (other_namespace, "other_namespace"),
    ] {
        let rejected = Session::open(&client, &node, v1::Hello::default()).await.map(drop);
        assert_eq!(code(&rejected.unwrap_err()), expected, "{client:?}");
        for action in
            [Action::Publish("t"), Action::Subscribe("t"), Action::Track("t"), Action::Watch("t")]
        {
            let results =
                [client.run_calls(&node, action).await, client.run_http(&node, action).await];
            for result in results.into_iter().flatten().flatten() {
                assert_eq!(result, Err(expected.to_owned()), "{action:?} {client:?}");
            }
        }
        let reply = client.redis(&node).await.map(drop).unwrap_err();
        assert!(reply.starts_with("-WRONGPASS"), "{reply}");
    }
    let mut without_key = Redis::connect(&node).await;
    without_key.send(b"PUBLISH t x\r\n").await;
    assert_eq!(without_key.line().await, "-NOAUTH Authentication required.");
    // Health checks need no key.
    let channel = node.channel().await;
    let mut health = tonic_health::pb::health_client::HealthClient::new(channel);
    let serving = health.check(tonic_health::pb::HealthCheckRequest::default()).await.unwrap();
    assert_eq!(serving.into_inner().status, 1);
    assert_eq!(
        Caller::with_key(&key).run_http(&node, Action::Publish("t")).await,
        Some(vec![Ok(()), Ok(())])
    );
}

#[tokio::test]
async fn unauthenticated_connections_are_closed_after_timeout() {
    let mut keys = Keys::default();
    let client = Caller::with_key(&keys.add("default", ALL));
    let mut config = keys.config("a");
    config.limits.handshake = SKIPPED_LIMIT;
    config.limits.idle = 10 * SKIPPED_LIMIT;
    config.limits.http_idle = 10 * SKIPPED_LIMIT;
    let node = TestNode::ready(config).await;
    // The client sends valid HTTP/2 pings. They must not keep the connection open.
    let mut io = TcpStream::connect(node.bound().grpc).await.unwrap();
    io.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await.unwrap();
    let mut received = Vec::new();
    for _ in 0..4 {
        io.write_all(b"\0\0\x08\x06\0\0\0\0\0waxwings").await.unwrap();
        received.clear();
        while !received.ends_with(b"waxwings") {
            received.push(within("the node answers the ping", io.read_u8()).await.unwrap());
        }
        skip(SKIPPED_LIMIT / 4).await;
    }
    _ = within("the connection is closed", io.read_to_end(&mut received)).await;
    assert_eq!(closed_after_skip(node.bound().http.unwrap(), b"").await, "");
    // A client with a key can send a large first request.
    let mut pubsub = v1::pub_sub_client::PubSubClient::new(client.service(&node).await);
    let payload = vec![b'x'; 1 << 20];
    let publish =
        v1::PublishRequest { topic: "t".into(), payload: payload.into(), ..Default::default() };
    within("the publish succeeds", pubsub.publish(publish)).await.unwrap();
}
