//! Invalid requests over gRPC and HTTP.

use std::time::Duration;

use bytes::Bytes;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::{http, raw, witness::Witness};
use prost::Message;
use tonic::Code;
use waxwing_proto::v1::request::Kind;
use waxwing_proto::v1::{ClientFrame, Confirm, Hello, PublishRequest, Request, SubscribeRequest};
use waxwing_runtime::metrics::names;

const QUIET: Duration = Duration::from_secs(3);

struct Case {
    name: &'static str,
    frames: Vec<Bytes>,
    /// Accepted error codes in a reply. One of them must arrive ...
    errors: &'static [&'static str],
    /// ... or the stream must end with one of these statuses.
    statuses: &'static [Code],
}

const ENDS: &[Code] = &[Code::InvalidArgument, Code::FailedPrecondition];
const BAD_FRAME: &[Code] = &[Code::Internal, Code::InvalidArgument];
const TOO_LARGE: &[Code] = &[Code::ResourceExhausted, Code::OutOfRange];

fn frame(kinds: Vec<Kind>) -> Bytes {
    let numbered = (1..).zip(kinds);
    let requests = numbered.map(|(id, kind)| Request { id, kind: Some(kind) }).collect();
    ClientFrame { requests }.encode_to_vec().into()
}

fn hello() -> Kind {
    Kind::Hello(Hello { client: "abuser".to_owned(), ..Hello::default() })
}

fn subscribe(topic: &str) -> Vec<Bytes> {
    let request = SubscribeRequest { topics: vec![topic.to_owned()], ..Default::default() };
    vec![frame(vec![hello(), Kind::Subscribe(request)])]
}

fn pattern(pattern: &str) -> Vec<Bytes> {
    let request = SubscribeRequest { patterns: vec![pattern.to_owned()], ..Default::default() };
    vec![frame(vec![hello(), Kind::Subscribe(request)])]
}

fn publish(topic: &str, change: impl FnOnce(&mut PublishRequest)) -> Vec<Bytes> {
    let mut request = PublishRequest {
        topic: topic.to_owned(),
        confirm: Confirm::Node.into(),
        ..PublishRequest::default()
    };
    change(&mut request);
    vec![frame(vec![hello(), Kind::Publish(request)])]
}

fn cases() -> Vec<Case> {
    let case = |name, frames, errors, statuses| Case { name, frames, errors, statuses };
    let resume = |token: &'static [u8]| {
        vec![frame(vec![Kind::Hello(Hello {
            resume_token: Bytes::from_static(token),
            ..Hello::default()
        })])]
    };
    let plain = |_: &mut PublishRequest| {};
    let no_kind = ClientFrame { requests: vec![Request { id: 2, kind: None }] }.encode_to_vec();
    // Field 1 (requests), 4 bytes: field 99 of a request, which is an unknown kind.
    let unknown_kind: &'static [u8] = &[0x0a, 0x04, 0x9a, 0x06, 0x01, 0x00];
    // Field 1, length 2^63.
    let huge_length: &'static [u8] =
        &[0x0a, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x01];
    let mut not_text = subscribe("MARK")[0].to_vec();
    let mark = not_text.windows(4).position(|bytes| bytes == b"MARK").unwrap();
    not_text[mark] = 0xff;

    vec![
        case("subscribe: empty topic", subscribe(""), &["topic_empty"], &[]),
        case("subscribe: long topic", subscribe(&"x".repeat(1_025)), &["topic_too_long"], &[]),
        case("subscribe: control character", subscribe("a\nb"), &["topic_control_character"], &[]),
        case("subscribe: NUL", subscribe("a\0b"), &["topic_control_character"], &[]),
        case("subscribe: C1 control", subscribe("a\u{85}b"), &["topic_control_character"], &[]),
        case("subscribe: not UTF-8", vec![not_text.into()], &[], BAD_FRAME),
        case("pattern: empty", pattern(""), &["topic_empty"], &[]),
        case("pattern: long", pattern(&"*".repeat(1_025)), &["topic_too_long"], &[]),
        case("pattern: 64 KiB", pattern(&"a*".repeat(32 << 10)), &["topic_too_long"], &[]),
        case("publish: empty topic", publish("", plain), &["topic_empty"], &[]),
        case("publish: long topic", publish(&"é".repeat(513), plain), &["topic_too_long"], &[]),
        case("publish: control", publish("\u{7f}", plain), &["topic_control_character"], &[]),
        case(
            "publish: payload over the limit",
            publish("t", |request| request.payload = vec![0; (1 << 20) + 1].into()),
            &["payload_too_large"],
            &[],
        ),
        case(
            "publish: text over the limit",
            publish("t", |request| request.text = "x".repeat((1 << 20) + 1)),
            &["payload_too_large"],
            &[],
        ),
        case(
            "publish: long event",
            publish("t", |request| request.event = "x".repeat((16 << 10) + 1)),
            &["headers_too_large"],
            &[],
        ),
        case(
            "publish: many headers",
            publish("t", |request| {
                request.headers = (0..2_000).map(|i| (format!("key-{i}"), "v".repeat(9))).collect();
            }),
            &["headers_too_large"],
            &[],
        ),
        case(
            "publish: unknown node",
            publish("t", |request| request.only_node = "missing".to_owned()),
            &["unknown_node"],
            &[],
        ),
        case(
            "publish: invalid node name",
            publish("t", |request| request.only_node = "no name\n".to_owned()),
            &["unknown_node", "invalid"],
            &[],
        ),
        case(
            "publish without confirmation: errors are reported",
            publish("", |request| request.confirm = Confirm::None.into()),
            &["topic_empty"],
            &[],
        ),
        case(
            "publish: unknown confirmation",
            publish("t", |request| request.confirm = 77),
            &["invalid"],
            ENDS,
        ),
        case("hello: short token", resume(&[7; 15]), &["bad_resume_token"], ENDS),
        case("hello: long token", resume(&[7; 17]), &["bad_resume_token"], ENDS),
        case("no hello", vec![frame(vec![Kind::Credit(1)])], &["invalid"], ENDS),
        case(
            "a second hello",
            vec![frame(vec![hello()]), frame(vec![hello()])],
            &["invalid"],
            ENDS,
        ),
        case(
            "a second hello in one frame",
            vec![frame(vec![hello(), hello()])],
            &["invalid"],
            ENDS,
        ),
        case("no kind", vec![frame(vec![hello()]), no_kind.into()], &["invalid"], ENDS),
        case(
            "unknown kind",
            vec![frame(vec![hello()]), Bytes::from_static(unknown_kind)],
            &["invalid"],
            ENDS,
        ),
        case("invalid protobuf", vec![Bytes::from_static(&[0xff; 64])], &[], BAD_FRAME),
        case(
            "invalid protobuf after hello",
            vec![frame(vec![hello()]), Bytes::from_static(huge_length)],
            &[],
            BAD_FRAME,
        ),
        case("a frame over the limit", vec![vec![0; 5 << 20].into()], &[], TOO_LARGE),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_session_requests_get_errors_without_affecting_others() {
    let cluster = Cluster::start(2, Options::default()).await;
    let mut witness = Witness::start(&cluster, 1, 0).await;
    let node = cluster.node(0).ports.grpc.to_string();
    let mut failures = Vec::new();
    for case in cases() {
        let answer = match raw::converse(&node, case.frames, QUIET).await {
            Ok(answer) => answer,
            Err(error) => {
                failures.push(format!("{}: {error}", case.name));
                continue;
            }
        };
        let code_received = answer.codes().iter().any(|code| case.errors.contains(code));
        let ended = answer.status.as_ref().is_some_and(|end| case.statuses.contains(&end.code()));
        if !code_received && !ended {
            failures.push(format!("{}: {answer:?}", case.name));
        }
        witness.expect_undisturbed(&cluster, case.name).await;
    }
    assert!(failures.is_empty(), "{} unexpected answers:\n{}", failures.len(), failures.join("\n"));
    let counted = cluster.metrics(0).await.sum(names::LIMIT_REJECTIONS, &[]);
    assert!(counted >= 5.0, "{counted} rejections by limits were counted");
}

/// Names and payloads of the maximum length are accepted.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_at_limits_are_accepted() {
    let cluster = Cluster::start(2, Options::default()).await;
    let longest = "x".repeat(1_024);
    let mut subscriber = cluster.client(0, "subscriber").await;
    subscriber.subscribe_everywhere(&[&longest], &[&"?".repeat(1_024)]).await.unwrap();
    let mut publisher = cluster.client(1, "publisher").await;
    let request = PublishRequest {
        topic: longest.clone(),
        payload: vec![7; 1 << 20].into(),
        confirm: Confirm::Cluster.into(),
        ..PublishRequest::default()
    };
    assert_eq!(publisher.publish_request(request).await.unwrap().subscriptions, 1);
    let message = subscriber.message().await.unwrap();
    assert_eq!((message.topic, message.payload.len()), (longest, 1 << 20));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn invalid_http_requests_get_errors_without_affecting_others() {
    let cluster = Cluster::start(2, Options::default()).await;
    let mut witness = Witness::start(&cluster, 1, 0).await;
    let address = cluster.node(0).ports.http;
    let long_topic = format!("/v1/topics/{}/publish", "x".repeat(1_025));
    let big = "x".repeat((1 << 20) + 1);
    // Path, body, expected status, expected error code (empty: any).
    let cases: [(&str, &str, u16, &str); 6] = [
        ("/v1/topics/%0A/publish", "x", 400, "topic_control_character"),
        (&long_topic, "x", 400, "topic_too_long"),
        ("/v1/topics/%ff/publish", "x", 400, ""),
        ("/v1/topics/t/publish", &big, 413, ""),
        ("/v1/topics/t/publish?confirm=perhaps", "x", 400, ""),
        ("/v1/publish", "[]", 415, ""),
    ];
    for (path, body, status, code) in cases {
        let shown: String = path.chars().take(40).collect();
        let answer = http::post(address, path, "", body).await.unwrap();
        assert_eq!(answer.status, status, "{shown}: {answer:?}");
        let error: serde_json::Value = serde_json::from_str(&answer.body)
            .unwrap_or_else(|error| panic!("{shown}: {error}: {answer:?}"));
        let code_received = error["error"]["code"].as_str().unwrap_or_default();
        assert!(
            !code_received.is_empty() && (code.is_empty() || code_received == code),
            "{shown}: {answer:?}"
        );
        witness.expect_undisturbed(&cluster, &shown).await;
    }
    for path in ["/../../etc/passwd", "/v1", "/status/../metrics/x", "/debug"] {
        let answer = http::get(address, path).await.unwrap();
        assert_eq!(answer.status, 404, "{path}: {answer:?}");
    }
    let answer = http::get(address, "/v1/topics/t/publish").await.unwrap();
    assert_eq!(answer.status, 405, "{answer:?}");
    witness.expect_undisturbed(&cluster, "bad HTTP").await;
}
