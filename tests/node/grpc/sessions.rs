//! Tests of sessions: hello, resume, overlap and bye.

use cluster_tests::caller::Caller;
use cluster_tests::grpc::{Session, confirmed, names, pairs, publish, to};
use cluster_tests::in_process::TestNode;
use cluster_tests::wait::until;
use tonic::Code;
use waxwing_base::types::Time;
use waxwing_proto::v1;
use waxwing_proto::v1::event::Kind as EventKind;
use waxwing_proto::v1::request::Kind;
use waxwing_runtime::supervise::Clock;

fn resume(welcome: &v1::Welcome, overlap: bool) -> v1::Hello {
    v1::Hello {
        resume_token: welcome.resume_token.clone(),
        epoch: welcome.epoch,
        overlap,
        ..v1::Hello::default()
    }
}

const fn is_reconnect_gap(event: &EventKind) -> bool {
    matches!(event, EventKind::Gap(gap) if gap.reason == 4 && !gap.certain && gap.missing.is_none())
}

#[tokio::test]
async fn welcome_has_session_and_endpoints() {
    let node = TestNode::start().await;
    let mut client = node.stream().await;
    let welcome = client.hello(v1::Hello::default()).await;
    assert_eq!((welcome.session_id.len(), welcome.resume_token.len()), (32, 16));
    assert_eq!((welcome.resumed, welcome.epoch, &*welcome.node), (false, 1, "a"));
    assert_eq!(welcome.endpoints, [node.bound().grpc.to_string()]);
}

#[tokio::test]
async fn unknown_resume_token_starts_session_with_it() {
    let node = TestNode::start().await;
    let hello =
        || v1::Hello { resume_token: vec![9; 16].into(), epoch: 41, ..v1::Hello::default() };
    let mut first = node.stream().await;
    let welcome = first.hello(hello()).await;
    assert_eq!((welcome.resumed, welcome.epoch), (false, 42));
    assert_eq!(welcome.resume_token, vec![9; 16]);
    // The client had a session, which no longer exists. It may have missed messages.
    first.subscribe(&["t"], &[]).await;
    assert!(is_reconnect_gap(&first.event().await));
}

#[tokio::test]
async fn resumed_session_receives_one_gap() {
    let node =
        TestNode::with_config(|config| config.limits.linger = config.limits.linger_max).await;
    let mut first = node.stream().await;
    let welcome = first.hello(v1::Hello::default()).await;
    drop(first);
    until("the attachment is lost", async || node.broker().session_counts().lingering == 1).await;
    let mut second = node.stream().await;
    let again = second.hello(resume(&welcome, false)).await;
    assert_eq!((again.resumed, again.epoch), (true, 2));
    assert_eq!(again.session_id, welcome.session_id);
    second.subscribe(&["t"], &[]).await;
    assert!(is_reconnect_gap(&second.event().await));
    // Only the first subscribe causes a gap.
    second.subscribe(&["u"], &[]).await;
    second.send(vec![(0, publish("u", "x"))]).await;
    assert_eq!(second.messages(1).await, pairs(&[("u", "x")]));
}

#[tokio::test]
async fn second_attachment_replaces_first() {
    let node = TestNode::start().await;
    let mut first = node.stream().await;
    let welcome = first.hello(v1::Hello::default()).await;
    let mut second = node.stream().await;
    let again = second.hello(resume(&welcome, false)).await;
    assert!(again.resumed);
    assert_eq!(first.end_codes().await, (Code::Aborted, "superseded".to_owned()));
    assert_eq!(node.broker().session_counts().lingering, 0);
}

#[tokio::test]
async fn overlapped_attachment_can_only_receive() {
    let node = TestNode::start().await;
    let mut older = node.stream().await;
    let welcome = older.hello(v1::Hello::default()).await;
    older.subscribe(&["t"], &[]).await;
    let mut newer = node.stream().await;
    assert!(newer.hello(resume(&welcome, true)).await.resumed);
    newer.subscribe(&["t"], &[]).await;

    older.send(vec![(5, publish("t", "x")), (6, Kind::Subscribe(names(&["u"], &[])))]).await;
    assert_eq!(older.error_code().await, (5, "superseded".to_owned()));
    assert_eq!(older.error_code().await, (6, "superseded".to_owned()));
    newer.send(vec![(0, publish("t", "both"))]).await;
    assert_eq!(older.messages(1).await, pairs(&[("t", "both")]));
    // `messages` also checks that no gap arrived.
    assert_eq!(newer.messages(1).await, pairs(&[("t", "both")]));

    // The older attachment's bye doesn't end the session.
    older.send_one(8, Kind::Bye(v1::Bye { keep_session: false })).await;
    assert_eq!(older.error_code().await, (8, String::new()));
    assert_eq!(older.end_codes().await, (Code::Ok, String::new()));
    newer.send(vec![(0, publish("t", "one"))]).await;
    assert_eq!(newer.messages(1).await, pairs(&[("t", "one")]));
}

#[tokio::test]
async fn bye_ends_session_unless_kept() {
    let node =
        TestNode::with_config(|config| config.limits.linger = config.limits.linger_max).await;
    for keep_session in [false, true] {
        let mut client = node.stream().await;
        let welcome = client.hello(v1::Hello::default()).await;
        client.send_one(0, Kind::Bye(v1::Bye { keep_session })).await;
        assert_eq!(client.end_codes().await.0, Code::Ok);
        let mut again = node.stream().await;
        let resumed = again.hello(resume(&welcome, false)).await.resumed;
        assert_eq!(resumed, keep_session);
    }
}

#[tokio::test]
async fn node_waits_for_half_close_after_bye() {
    let node = TestNode::start().await;
    let mut client = node.session().await;
    let clock = Clock::new();
    client.send_one(0, Kind::Bye(v1::Bye::default())).await;
    assert_eq!(client.end_codes().await.0, Code::Ok);
    assert!(clock.now() >= Time::from_millis(100), "{:?}", clock.now());
}

#[tokio::test]
async fn half_closed_stream_receives_replies() {
    let node = TestNode::start().await;
    let mut client = node.session().await;
    let cluster = v1::PublishRequest { confirm: v1::Confirm::Cluster.into(), ..to("t", "y") };
    client.send(vec![(1, confirmed("t", "x")), (2, Kind::Publish(cluster))]).await;
    client.half_close();
    assert_eq!(client.reply().await.id, 1);
    assert_eq!(client.reply().await.id, 2);
    assert_eq!(client.end_codes().await, (Code::Ok, String::new()));
}

#[tokio::test]
async fn requests_in_frame_of_hello_are_answered() {
    let node = TestNode::start().await;
    let mut client = node.stream().await;
    client
        .send(vec![
            (1, Kind::Hello(v1::Hello::default())),
            (2, Kind::Subscribe(names(&["t"], &[]))),
            (3, confirmed("t", "x")),
        ])
        .await;
    assert!(matches!(client.event().await, EventKind::Welcome(_)));
    let mut answered = Vec::new();
    // The message can arrive between the replies.
    while answered.len() < 3 {
        match client.event().await {
            EventKind::Reply(reply) => answered.push(reply.id),
            EventKind::Batch(_) => {}
            other => panic!("{other:?}"),
        }
    }
    answered.sort_unstable();
    assert_eq!(answered, [1, 2, 3]);
}

#[tokio::test]
async fn namespaces_are_separate() {
    let node = TestNode::start().await;
    let mut first = node.session().await;
    let mut second = Session::without_hello(&Caller::in_namespace("other"), &node).await.unwrap();
    let _ = second.hello(v1::Hello::default()).await;
    first.subscribe(&["t"], &["*"]).await;
    second.subscribe(&["t"], &[]).await;
    second.send(vec![(0, publish("t", "second"))]).await;
    first.send(vec![(0, publish("t", "first"))]).await;
    assert_eq!(first.messages(1).await, pairs(&[("t", "first")]));
    assert_eq!(second.messages(1).await, pairs(&[("t", "second")]));
    let refused = Session::without_hello(&Caller::in_namespace("a b"), &node).await.err().unwrap();
    assert_eq!(refused.code(), Code::InvalidArgument);
}
