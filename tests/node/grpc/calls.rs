//! Tests of the `PubSub` and health services.

use std::time::Duration;

use cluster_tests::grpc::{names, to};
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::{until, within};
use tonic::{Code, Request};
use tonic_health::pb::health_client::HealthClient;
use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus};
use waxwing_broker::GoAway;
use waxwing_proto::v1;
use waxwing_proto::v1::event::Kind as EventKind;
use waxwing_proto::v1::pub_sub_client::PubSubClient;

#[tokio::test]
async fn subscribe_call_receives_published_message() {
    let node = TestNode::start().await;
    let mut calls = PubSubClient::new(node.channel().await);
    let subscribing = calls.subscribe(names(&["t", ""], &["u*"]));
    let mut events = within("response headers arrive", subscribing).await.unwrap().into_inner();
    let first = within("the reply arrives", events.message()).await.unwrap().unwrap();
    let [v1::Event { kind: Some(EventKind::Reply(reply)) }] = &first.events[..] else {
        panic!("{first:?}")
    };
    let results: Vec<_> = reply
        .topics
        .iter()
        .map(|topic| (&*topic.topic, topic.confirmed, topic.error.is_some()))
        .collect();
    assert_eq!(results, [("t", 1, false), ("", 0, true), ("u*", 1, false)]);

    let published = calls.publish(to("t", "hi")).await.unwrap().into_inner();
    assert_eq!((published.members, published.subscriptions), (1, 1));
    let second = within("the message arrives", events.message()).await.unwrap().unwrap();
    let [v1::Event { kind: Some(EventKind::Batch(batch)) }] = &second.events[..] else {
        panic!("{second:?}")
    };
    assert_eq!((&*batch.topic, &*batch.messages[0].id), ("t", &*published.id));
    drop(events);
    until("the subscriber's session is gone", async || {
        let counts = node.broker().session_counts();
        (counts.attached, counts.lingering) == (0, 0)
    })
    .await;
}

#[tokio::test]
async fn invalid_calls_are_rejected() {
    let node = TestNode::start().await;
    let mut calls = PubSubClient::new(node.channel().await);
    let refused = calls.publish(to("", "x")).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
    let large = v1::PublishRequest { payload: vec![0; (1 << 20) + 1].into(), ..to("t", "") };
    let refused = calls.publish(large).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
    assert!(refused.message().contains("limits.payload"), "{refused:?}");
    let elsewhere = v1::PublishRequest { only_node: "zz".to_owned(), ..to("t", "") };
    assert_eq!(calls.publish(elsewhere).await.unwrap_err().code(), Code::NotFound);

    let mut events = calls.subscribe(names(&[""], &[])).await.unwrap().into_inner();
    assert_eq!(events.message().await.unwrap_err().code(), Code::InvalidArgument);
    let mut request = Request::new(names(&["t"], &[]));
    request.metadata_mut().insert("waxwing-namespace", "a b".parse().unwrap());
    assert_eq!(calls.subscribe(request).await.unwrap_err().code(), Code::InvalidArgument);
}

#[tokio::test]
async fn health_of_unknown_service_can_be_watched() {
    let node = TestNode::start().await;
    let mut health = HealthClient::new(node.channel().await);
    let request = || HealthCheckRequest { service: "unknown".to_owned() };
    assert_eq!(health.check(request()).await.unwrap_err().code(), Code::NotFound);
    let mut watched = health.watch(request()).await.unwrap().into_inner();
    let first = watched.message().await.unwrap().unwrap();
    assert_eq!(first.status(), ServingStatus::ServiceUnknown);
}

#[tokio::test]
async fn health_reports_a_drain_to_watchers_and_checks() {
    let node = TestNode::start().await;
    let mut health = HealthClient::new(node.channel().await);
    let request = HealthCheckRequest::default;
    let checked = health.check(request()).await.unwrap().into_inner();
    assert_eq!(checked.status(), ServingStatus::Serving);
    let mut watched = health.watch(request()).await.unwrap().into_inner();
    assert_eq!(watched.message().await.unwrap().unwrap().status(), ServingStatus::Serving);

    let grace = Duration::from_secs(30);
    let away = GoAway { reason: "a test".to_owned(), grace, endpoints: Vec::new() };
    node.broker().drain(away);
    assert_eq!(watched.message().await.unwrap().unwrap().status(), ServingStatus::NotServing);
    let checked = health.check(request()).await.unwrap().into_inner();
    assert_eq!(checked.status(), ServingStatus::NotServing);
}

#[tokio::test]
async fn health_reports_readiness() {
    let node = TestNode::start().await;
    let mut health = HealthClient::new(node.channel().await);
    let services =
        ["", "waxwing.v1.Session", "waxwing.v1.PubSub", "waxwing.v1.Presence", "waxwing.v1.Admin"];
    for service in services {
        let request = HealthCheckRequest { service: service.to_owned() };
        let mut watched = health.watch(request).await.unwrap().into_inner();
        while watched.message().await.unwrap().unwrap().status() != ServingStatus::Serving {}
    }
}
