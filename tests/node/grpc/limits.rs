//! Tests of the limits for clients.

use std::time::Duration;

use cluster_tests::grpc::names;
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{until, within};
use waxwing_broker::{SessionFilter, View};
use waxwing_config::Limits;
use waxwing_proto::v1;
use waxwing_proto::v1::pub_sub_client::PubSubClient;
use waxwing_proto::v1::request::Kind;

/// Returns a subscribe request with 1,000 invalid topics. Its reply has an error for each.
fn subscribe_with_long_reply() -> Kind {
    let mut topics = vec!["\n"; 1_000];
    topics.push("t");
    Kind::Subscribe(names(&topics, &[]))
}

#[tokio::test]
async fn node_stops_reading_if_client_does_not_read() {
    let mailbox = 64 << 10;
    let node = TestNode::with_limits(Limits { mailbox, ..Limits::default() }).await;
    let lazy = node.session().await;
    let mut sent = 0;
    // A send blocks when the client's mailbox and the HTTP/2 windows are full.
    while tokio::time::timeout(
        Duration::from_millis(500),
        lazy.send_one(sent, subscribe_with_long_reply()),
    )
    .await
    .is_ok()
    {
        sent += 1;
        assert!(sent < 5_000, "the node still reads after {sent} requests");
    }
    let broker = node.broker().clone();
    let (sessions, _) =
        broker.list(&SessionFilter { limit: 1, ..SessionFilter::default() }, &View::All);
    let waiting = sessions[0].mailbox.bytes;
    assert!(waiting < mailbox + (1 << 20), "{waiting} bytes wait after {sent} requests");
}

#[tokio::test]
async fn subscribe_beyond_topic_limit_is_rejected() {
    let node = TestNode::with_limits(Limits { topics: 2, ..Limits::default() }).await;
    let mut client = node.session().await;
    client.subscribe(&["a", "b"], &[]).await;
    // The node counts its topics once a second, so it may accept a few more before.
    let mut n = 0;
    until("the node rejects a new topic", async || {
        n += 1;
        client.send_one(n, Kind::Subscribe(names(&[&format!("c{n}")], &[]))).await;
        let error = client.reply().await.topics.into_iter().find_map(|topic| topic.error);
        error.inspect(|error| assert_eq!(error.code, "too_many_topics")).is_some()
    })
    .await;
    // A subscription to an existing topic adds no topic.
    node.session().await.subscribe(&["a"], &[]).await;
}

#[tokio::test]
async fn linger_is_limited_to_linger_max() {
    let linger_max = Duration::from_millis(100);
    let limits = Limits { linger: linger_max, linger_max, ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let mut client = node.stream().await;
    client
        .hello(v1::Hello {
            linger: Some(prost_types::Duration { seconds: 3_600, nanos: 0 }),
            ..v1::Hello::default()
        })
        .await;
    drop(client);
    let broker = node.broker().clone();
    until("the session is gone", async || {
        let counts = broker.session_counts();
        counts.attached + counts.lingering == 0
    })
    .await;
}

#[tokio::test]
async fn stream_beyond_limit_fails_and_calls_continue() {
    let node = TestNode::with_limits(Limits { streams: 2, ..Limits::default() }).await;
    let mut calls = PubSubClient::new(node.channel().await);
    let subscriber = calls.clone();
    let subscribe = async |is_forwarded| {
        let mut request = tonic::Request::new(names(&["t"], &[]));
        if is_forwarded {
            request.metadata_mut().insert("x-forwarded-for", "192.0.2.1".parse().unwrap());
        }
        within("the node answers", subscriber.clone().subscribe(request)).await
    };
    let (first, _second) = (subscribe(false).await.unwrap(), subscribe(false).await.unwrap());
    let refusal = subscribe(false).await.unwrap_err();
    assert!(refusal.message().contains("limits.streams, 2"), "{refusal}");
    let publish = v1::PublishRequest { topic: "t".to_owned(), ..Default::default() };
    within("the node answers", calls.publish(publish)).await.unwrap();
    let _of_proxy = subscribe(true).await.unwrap();
    drop(first);
    subscribe(false).await.unwrap();
}
