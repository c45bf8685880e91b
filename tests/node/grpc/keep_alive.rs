//! Tests that clients receive something on quiet streams. Some proxies close quiet streams.

use std::time::Duration;

use cluster_tests::grpc::names;
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::within;
use tonic::Streaming;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use waxwing_config::Limits;
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;
use waxwing_proto::v1::presence_client::PresenceClient;
use waxwing_proto::v1::pub_sub_client::PubSubClient;
use waxwing_proto::v1::session_client::SessionClient;

async fn next<T>(stream: &mut Streaming<T>) -> T {
    let message = within("a message arrives", stream.message()).await;
    message.expect("the stream has no error").expect("the stream continues")
}

#[tokio::test]
async fn early_frame_precedes_the_hello_on_request() {
    let node = TestNode::with_limits(Limits::default()).await;
    let mut request = tonic::Request::new(futures_util::stream::pending::<v1::ClientFrame>());
    request.metadata_mut().insert("x-waxwing-early-frame", 1.into());
    let mut frames = SessionClient::new(node.channel().await).open(request).await.unwrap();
    assert_eq!(next(frames.get_mut()).await, v1::ServerFrame::default());
}

#[tokio::test]
async fn quiet_streams_receive_keep_alives() {
    // Keep-alives then have their shortest interval.
    let limits = Limits { idle: Duration::from_secs(3), ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let channel = node.channel().await;
    let mut session = node.session().await;

    let mut calls = PubSubClient::new(channel.clone());
    let mut messages = calls.subscribe(names(&["t"], &[])).await.unwrap().into_inner();
    assert_eq!(next(&mut messages).await.events.len(), 1, "the reply");

    let mut calls = PresenceClient::new(channel.clone());
    let watch = v1::WatchRequest { topic: "t".to_owned(), counts_only: false };
    let mut presences = calls.watch(watch).await.unwrap().into_inner();
    let snapshot = next(&mut presences).await;
    assert!(snapshot.snapshot, "{snapshot:?}");

    let mut calls = ControlClient::new(channel.clone());
    let watch = v1::WatchLeasesRequest::default();
    let mut leases = calls.watch_leases(watch).await.unwrap().into_inner();

    let request = HealthCheckRequest { service: "unknown".to_owned() };
    let mut health = HealthClient::new(channel).watch(request).await.unwrap().into_inner();
    assert_eq!(next(&mut health).await.status(), ServingStatus::ServiceUnknown);

    assert_eq!(session.frame().await, v1::ServerFrame::default());
    assert_eq!(next(&mut messages).await, v1::ServerFrame::default());
    // An empty event would look like an empty topic.
    let counts = v1::PresenceEvent { snapshot: false, ..snapshot };
    assert_eq!(next(&mut presences).await, counts);
    while next(&mut leases).await.kind.is_some() {}
    assert_eq!(next(&mut health).await.status(), ServingStatus::ServiceUnknown);
}
