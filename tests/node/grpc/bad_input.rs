//! Tests of invalid input. The sender gets an error, and other clients notice nothing.

use std::time::Duration;

use bytes::Bytes;
use cluster_tests::caller::Caller;
use cluster_tests::grpc::{Session, code, confirmed, names, pairs, publish, to};
use cluster_tests::http::closed_after;
use cluster_tests::in_process::{Cluster, TestNode, metrics};
use cluster_tests::stream::{encode, frame};
use cluster_tests::wait::until;
use cluster_tests::witness::Witness;
use tonic::Code;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use waxwing_config::Limits;
use waxwing_proto::v1;
use waxwing_proto::v1::request::Kind;
use waxwing_runtime::metrics::names::LIMIT_REJECTIONS;

use crate::time::Frozen;

#[tokio::test]
async fn first_request_must_be_hello() {
    let node = TestNode::start().await;
    let mut client = node.stream().await;
    client.send(vec![(1, publish("t", "x"))]).await;
    assert_eq!(client.end_codes().await, (Code::FailedPrecondition, "no_hello".to_owned()));
    let mut silent = node.stream().await;
    silent.half_close();
    assert_eq!(silent.end_codes().await, (Code::FailedPrecondition, "no_hello".to_owned()));
}

#[tokio::test]
async fn connection_without_hello_is_closed() {
    let limits = Limits { handshake: Duration::from_millis(200), ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let frozen = Frozen::new();
    let mut idle = node.session().await;
    let mut client = node.stream().await;
    drop(frozen);
    assert_eq!(client.end_codes().await, (Code::FailedPrecondition, "no_hello".to_owned()));
    // No byte, an incomplete preface, and another protocol.
    for sent in [&b""[..], b"PRI * HTTP/2.0\r\n", b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"] {
        closed_after(node.bound().grpc, sent).await;
    }
    // The limit has closed younger connections, so it doesn't apply after the hello.
    idle.subscribe(&["t"], &[]).await;
}

#[tokio::test]
async fn invalid_hello_is_rejected() {
    let node = TestNode::start().await;
    let check = async |hello: v1::Hello, code: &str| {
        let mut client = node.stream().await;
        client.send_one(1, Kind::Hello(hello)).await;
        assert_eq!(client.end_codes().await, (Code::InvalidArgument, code.to_owned()));
    };
    let hello = v1::Hello::default;
    check(v1::Hello { resume_token: vec![1; 15].into(), ..hello() }, "bad_resume_token").await;
    check(v1::Hello { resume_token: vec![1; 17].into(), ..hello() }, "bad_resume_token").await;
    check(v1::Hello { epoch: u64::MAX, ..hello() }, "invalid").await;
    let linger = Some(prost_types::Duration { seconds: -1, nanos: 0 });
    check(v1::Hello { linger, ..hello() }, "invalid").await;
}

#[tokio::test]
async fn invalid_requests_fail_without_ending_the_session() {
    let limits = Limits { payload: 10, headers: 20, topic: 8, ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let mut client = node.session().await;
    let header = v1::PublishRequest { event: "e".repeat(21), ..to("t", "") };
    let confirm = v1::PublishRequest { confirm: 9, ..to("t", "") };
    let bad_node = v1::PublishRequest { only_node: "a b".to_owned(), ..to("t", "") };
    let invalid = vec![
        (1, Kind::Hello(v1::Hello::default()), "invalid"),
        (2, publish("", "x"), "topic_empty"),
        (3, publish("too long:", "x"), "topic_too_long"),
        (4, publish("a\0b", "x"), "topic_control_character"),
        (5, publish("t", "elevenbytes"), "payload_too_large"),
        (6, Kind::Publish(header), "headers_too_large"),
        (7, Kind::Publish(confirm), "invalid"),
        (8, Kind::Publish(bad_node), "invalid"),
        (9, Kind::Subscribe(names(&[], &[])), "invalid"),
        (10, Kind::Publish(v1::PublishRequest { text: "x".to_owned(), ..to("t", "y") }), "invalid"),
        // The node reports errors of requests without an id, too.
        (0, publish("", "x"), "topic_empty"),
    ];
    let expected: Vec<_> = invalid.iter().map(|(id, _, code)| (*id, (*code).to_owned())).collect();
    client.send(invalid.into_iter().map(|(id, kind, _)| (id, kind)).collect()).await;
    for expected in expected {
        assert_eq!(client.error_code().await, expected);
    }
    let unknown = v1::Request { id: 11, kind: None, prefetch: 0 };
    client.send_frame(encode(vec![unknown])).await;
    assert_eq!(client.error_code().await, (11, "invalid".to_owned()));
    client.subscribe(&["t"], &[]).await;
    client.send(vec![(0, publish("t", "tenbytes!!"))]).await;
    assert_eq!(client.messages(1).await, pairs(&[("t", "tenbytes!!")]));
}

#[tokio::test]
async fn subscribe_reply_has_result_for_each_topic() {
    let limits = Limits { subscriptions: 4, patterns: 1, ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let mut client = node.session().await;
    let codes = async |client: &mut Session| -> Vec<String> {
        let reply = client.reply().await;
        assert!(reply.error.is_none(), "{reply:?}");
        reply.topics.into_iter().map(|topic| topic.error.unwrap_or_default().code).collect()
    };
    client.send_one(1, Kind::Subscribe(names(&["a", ""], &["p*", "q*"]))).await;
    assert_eq!(codes(&mut client).await, ["", "topic_empty", "", "too_many_patterns"]);
    client.send_one(2, Kind::Subscribe(names(&["a", "b", "c", "d"], &[]))).await;
    assert_eq!(codes(&mut client).await, ["", "", "", "too_many_subscriptions"]);
    client.send_one(3, Kind::Subscribe(names(&["e"], &["\n"]))).await;
    assert_eq!(codes(&mut client).await, ["too_many_subscriptions", "topic_control_character"]);
    client.send_one(4, Kind::Subscribe(names(&["1", "2", "3", "4", "5"], &[]))).await;
    assert_eq!(client.error_code().await, (4, "too_many_subscriptions".to_owned()));
    // An unsubscribe makes room for another subscription.
    client.send_one(5, Kind::Unsubscribe(names(&["b"], &[]))).await;
    assert_eq!(codes(&mut client).await, [""]);
    client.send_one(6, Kind::Subscribe(names(&["d"], &[]))).await;
    assert_eq!(codes(&mut client).await, [""]);
}

#[tokio::test]
async fn session_beyond_limit_is_rejected() {
    let mut cluster = Cluster::start_with(&["a", "b"], |config| config.limits.sessions = 2).await;
    let (node, other) = (cluster.take("a"), cluster.take("b"));
    let (first, second) = (node.session().await, node.session().await);
    let mut third = node.stream().await;
    third.send_one(0, Kind::Hello(v1::Hello::default())).await;
    assert_eq!(third.end_codes().await, (Code::ResourceExhausted, "too_many_sessions".to_owned()));
    assert!(metrics(&node).await.sum(LIMIT_REJECTIONS, &[("limit", "sessions")]) >= 1.0);
    other.session().await;
    // A lost connection makes room, and so does a bye.
    drop(first);
    until("the first session is gone", async || node.broker().attached() == 1).await;
    let _fourth = node.session().await;
    second.bye().await;
    until("the second session is gone", async || node.broker().attached() == 1).await;
    node.session().await;
}

/// The name, the frames and the error code of each case, for a node with the default limits.
fn invalid_frames() -> Vec<(&'static str, Vec<Bytes>, &'static str)> {
    let hello = || (1, Kind::Hello(v1::Hello::default()));
    let with_hello = |kind| vec![frame(vec![hello(), (2, kind)])];
    let after_hello = |bytes: &[u8]| vec![frame(vec![hello()]), Bytes::copy_from_slice(bytes)];
    let topic = |name: &str| with_hello(Kind::Subscribe(names(&[name], &[])));
    let pattern = |glob: &str| with_hello(Kind::Subscribe(names(&[], &[glob])));
    let message = |change: fn(&mut v1::PublishRequest)| {
        let mut request = v1::PublishRequest { confirm: v1::Confirm::Node.into(), ..to("t", "") };
        change(&mut request);
        with_hello(Kind::Publish(request))
    };
    let many_headers = message(|it| {
        it.headers = (0..2_000).map(|i| (format!("key-{i}"), "v".repeat(9))).collect();
    });
    let mut not_text = topic("MARK")[0].to_vec();
    let mark = not_text.windows(4).position(|bytes| bytes == b"MARK").unwrap();
    not_text[mark] = 0xff;
    vec![
        ("subscribe: empty", topic(""), "topic_empty"),
        ("subscribe: long", topic(&"x".repeat(1_025)), "topic_too_long"),
        ("subscribe: line break", topic("a\nb"), "topic_control_character"),
        ("subscribe: NUL", topic("a\0b"), "topic_control_character"),
        ("subscribe: C1 control", topic("a\u{85}b"), "topic_control_character"),
        ("subscribe: not UTF-8", vec![not_text.into()], "malformed"),
        ("pattern: empty", pattern(""), "topic_empty"),
        ("pattern: long", pattern(&"*".repeat(1_025)), "topic_too_long"),
        ("pattern: 64 KiB", pattern(&"a*".repeat(32 << 10)), "topic_too_long"),
        ("publish: empty", message(|it| it.topic.clear()), "topic_empty"),
        ("publish: long", message(|it| it.topic = "é".repeat(513)), "topic_too_long"),
        ("publish: DEL", message(|it| it.topic = "\u{7f}".into()), "topic_control_character"),
        ("payload", message(|it| it.payload = vec![0; (1 << 20) + 1].into()), "payload_too_large"),
        ("text", message(|it| it.text = "x".repeat((1 << 20) + 1)), "payload_too_large"),
        ("event", message(|it| it.event = "x".repeat((16 << 10) + 1)), "headers_too_large"),
        ("many headers", many_headers, "headers_too_large"),
        ("unknown node", message(|it| it.only_node = "missing".into()), "unknown_node"),
        ("invalid node", message(|it| it.only_node = "no name\n".into()), "invalid"),
        ("credit without hello", vec![frame(vec![(1, Kind::Credit(1))])], "no_hello"),
        ("two hellos in one frame", with_hello(hello().1), "invalid"),
        // Field 1 (requests), 4 bytes: field 99 of a request.
        ("unknown kind", after_hello(b"\x0a\x04\x9a\x06\x01\x00"), "invalid"),
        ("endless tag", vec![vec![0xff; 64].into()], "malformed"),
        ("length 2^63", after_hello(b"\x0a\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01"), "malformed"),
        ("large frame", vec![vec![0; 5 << 20].into()], "frame_too_large"),
    ]
}

/// The code of the first error in a reply, or of the status that ends the stream.
async fn first_error(client: &mut Session) -> String {
    loop {
        match client.next().await {
            Ok(v1::event::Kind::Reply(reply)) => {
                let of_topic = reply.topics.into_iter().find_map(|result| result.error);
                if let Some(error) = reply.error.or(of_topic) {
                    return error.code;
                }
            }
            Ok(_) => {}
            Err(status) => return code(&status),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_frames_affect_only_their_sender() {
    let cluster = Cluster::start(&["a", "b"]).await;
    let node = cluster.node("a");
    let mut witness = Witness::connect(cluster.node("b").bound().grpc, node.bound().grpc).await;
    for (name, frames, expected) in invalid_frames() {
        let mut client = Session::without_hello(&Caller::default(), &node).await.unwrap();
        for frame in frames {
            client.send_frame(frame).await;
        }
        assert_eq!(first_error(&mut client).await, expected, "{name}");
        witness.expect_undisturbed(name).await;
    }
    let counted = metrics(&node).await.sum(LIMIT_REJECTIONS, &[]);
    assert!(counted >= 5.0, "{counted} rejections by limits were counted");
}

/// Sends messages on a new stream and returns the status and error code that end it.
async fn end_after(node: &TestNode, messages: Vec<Vec<u8>>) -> (Code, String) {
    let mut client = node.stream().await;
    for message in messages {
        client.send_frame(message.into()).await;
    }
    client.end_codes().await
}

#[tokio::test]
async fn malformed_message_ends_only_its_stream() {
    let limits = Limits { frame: 1 << 16, payload: 1 << 10, ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let mut other = node.session().await;
    other.subscribe(&["t"], &[]).await;
    let hello = || frame(vec![(0, Kind::Hello(v1::Hello::default()))]).to_vec();
    let malformed = (Code::InvalidArgument, "malformed".to_owned());
    assert_eq!(end_after(&node, vec![b"\x0a\x7fjunk".to_vec()]).await, malformed);
    assert_eq!(end_after(&node, vec![hello(), b"\x0a\x7fjunk".to_vec()]).await, malformed);
    // The topic isn't valid UTF-8.
    let invalid_utf8 = b"\x0a\x07\x2a\x05\x0a\x03\xff\xfe\xfd".to_vec();
    assert_eq!(end_after(&node, vec![hello(), invalid_utf8]).await, malformed);
    let too_large = (Code::ResourceExhausted, "frame_too_large".to_owned());
    assert_eq!(end_after(&node, vec![hello(), vec![0; (1 << 16) + 1]]).await, too_large);
    assert_eq!(end_after(&node, vec![vec![0; (1 << 16) + 1]]).await, too_large);

    other.send(vec![(1, confirmed("t", "as ever"))]).await;
    assert_eq!(other.messages(1).await, pairs(&[("t", "as ever")]));
}

#[tokio::test]
async fn stalled_client_is_disconnected() {
    let limits =
        Limits { mailbox_stall: Duration::from_millis(300), mailbox: 1 << 20, ..Limits::default() };
    let node = TestNode::with_limits(limits).await;
    let mut stalled = node.session().await;
    stalled.subscribe(&["t"], &[]).await;
    let mut reader = node.session().await;
    reader.subscribe(&["t"], &[]).await;
    let broker = node.broker().clone();
    // `stalled` isn't polled, so its HTTP/2 windows and its mailbox fill up.
    let text = "x".repeat(100_000);
    let mut sent = 0_u64;
    while broker.attached() == 2 {
        sent += 1;
        reader.send(vec![(sent, confirmed("t", &text))]).await;
        let mut received = (false, false);
        while received != (true, true) {
            match reader.event().await {
                waxwing_proto::v1::event::Kind::Reply(reply) => received.0 = reply.id == sent,
                waxwing_proto::v1::event::Kind::Batch(_) => received.1 = true,
                other => panic!("{other:?}"),
            }
        }
        assert!(sent < 100_000, "the stalled client is still connected");
    }
    assert_eq!(stalled.end_codes().await, (Code::Aborted, "stalled".to_owned()));
}

#[tokio::test]
async fn error_of_too_large_message_names_limit() {
    let node = TestNode::with_limits(Limits { frame: 1 << 16, ..Limits::default() }).await;
    let too_large = "x".repeat(1 << 17);
    let mut pubsub = v1::pub_sub_client::PubSubClient::new(node.channel().await);
    let mut admin = v1::admin_client::AdminClient::new(node.channel().await);
    let described = v1::DescribeTopicRequest { topic: too_large.clone() };
    for refused in [
        pubsub.publish(to("t", &too_large)).await.unwrap_err(),
        admin.describe_topic(described).await.unwrap_err(),
    ] {
        assert_eq!(refused.code(), Code::ResourceExhausted, "{refused:?}");
        assert_eq!(refused.metadata().get("waxwing-code").unwrap(), "frame_too_large");
        assert!(refused.message().contains("limits.frame, 65536 bytes"), "{refused:?}");
    }
    let mut health = HealthClient::new(node.channel().await);
    let refused = health.check(HealthCheckRequest { service: too_large }).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted, "{refused:?}");
    assert!(refused.message().contains("16384 bytes"), "{refused:?}");
}
