//! The HTTP front over real sockets, with a fake node behind it.

mod fake_node;
mod history;
mod hostile;
mod operator;
mod presence;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use axum::response::IntoResponse as _;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use waxwing_base::types::topic::BadTopic;
use waxwing_broker::{Authenticator, BrokerError};
use waxwing_config::Limits;
use waxwing_config::limits::LimitsHandle;
use waxwing_pubsub::Messages;
use waxwing_rights::AccessPolicy;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};
use waxwing_router::Confirm;
use waxwing_runtime::supervise::{Clock, Shutdown, Supervisor, Task};

use super::error::{ApiError, UNKNOWN_OUTCOME};
use super::{HttpFront, ITEMS_MAX};
use fake_node::FakeNode;

struct Server {
    address: SocketAddr,
    node: Arc<FakeNode>,
    shutdown: Shutdown,
    supervisor: Supervisor,
}

async fn serve(node: FakeNode) -> Server {
    let node = Arc::new(node);
    let shutdown = Shutdown::new();
    let supervisor = Supervisor::new(shutdown.clone());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let front = HttpFront {
        supervisor: supervisor.clone(),
        limits: node.limits.clone(),
        tls: None,
        backend: node.clone(),
    };
    supervisor.spawn(Task::FrontHttp, front.run(listener, shutdown.clone()));
    Server { address, node, shutdown, supervisor }
}

fn limited(change: impl FnOnce(&mut Limits)) -> FakeNode {
    let mut limits = Limits::default();
    change(&mut limits);
    FakeNode { limits: LimitsHandle::new(limits), ..FakeNode::default() }
}

impl Server {
    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }

    /// Sends `request` and reads until the server closes the connection.
    async fn raw(&self, request: impl AsRef<[u8]>) -> String {
        let mut stream = self.connect().await;
        // The server may refuse the request and close the connection before it is sent.
        let _ = stream.write_all(request.as_ref()).await;
        read_to_end(&mut stream).await
    }

    async fn request(&self, method: &str, path: &str, headers: &str, body: &[u8]) -> Response {
        let length = body.len();
        let mut request = format!(
            "{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}\r\n"
        )
        .into_bytes();
        request.extend_from_slice(body);
        Response::parse(&self.raw(request).await)
    }

    async fn get(&self, path: &str) -> Response {
        self.request("GET", path, "", b"").await
    }

    fn published(&self) -> Vec<(String, String, Messages, Confirm)> {
        self.node.published.lock().clone()
    }
}

async fn read_to_end(stream: &mut TcpStream) -> String {
    let mut response = Vec::new();
    let read = tokio::time::timeout(Duration::from_secs(20), stream.read_to_end(&mut response));
    let _ = read.await.expect("the connection is closed in time");
    String::from_utf8(response).unwrap()
}

#[derive(Debug)]
struct Response {
    status: u16,
    head: String,
    body: String,
}

impl Response {
    fn parse(text: &str) -> Self {
        let (head, body) =
            text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("no head: {text:?}"));
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Self { status, head: head.to_lowercase(), body: body.to_owned() }
    }

    fn json(&self) -> Value {
        assert!(self.body.ends_with('\n'), "no line break at the end: {self:?}");
        serde_json::from_str(&self.body).unwrap_or_else(|_| panic!("not JSON: {self:?}"))
    }

    fn assert_error(&self, status: u16, code: &str, request: &str) {
        assert_eq!(self.status, status, "{request}: {self:?}");
        let error = &self.json()["error"];
        assert_eq!(error["code"], code, "{request}: {self:?}");
        assert!(error["message"].as_str().is_some_and(|text| !text.is_empty()), "{self:?}");
        assert!(error["hint"].is_string(), "{self:?}");
    }
}

#[tokio::test]
async fn pages_have_their_type_and_content() {
    let server = serve(FakeNode::default()).await;
    for (path, kind, text) in [
        ("/", "text/plain", "Waxwing node"),
        ("/status", "application/json", "\"problems\""),
        ("/metrics", "text/plain; version=0.0.4", "waxwing_topics 1"),
        ("/healthz", "text/plain", "ok"),
        ("/readyz", "text/plain", "ready"),
    ] {
        let response = server.get(path).await;
        assert_eq!(response.status, 200, "{path}");
        assert!(response.head.contains(&format!("content-type: {kind}")), "{response:?}");
        assert!(response.body.contains(text), "{response:?}");
        assert!(response.head.contains("cache-control: no-store"), "{response:?}");
        assert!(!response.head.contains("access-control"), "{response:?}");
        assert_eq!(server.request("HEAD", path, "", b"").await.body, "", "{path}");
    }
    *server.node.not_ready.lock() = Some("not linked yet with b".into());
    let response = server.get("/readyz").await;
    response.assert_error(503, "not_ready", "");
    assert!(response.body.contains("not linked yet with b"), "{response:?}");
    assert_eq!(server.get("/healthz").await.status, 200);
}

#[tokio::test]
async fn readyz_hides_reason_without_observe_right() {
    let (observer, publisher) = (generate(&[1; RANDOM_LEN]), generate(&[2; RANDOM_LEN]));
    let entry = |(id, text): &(String, String), right: &str| {
        let hash = KeyHash::of(text.as_bytes());
        format!("[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\n{right}\n")
    };
    let file = entry(&observer, "observe = true") + &entry(&publisher, "publish = [\"*\"]");
    let access = AccessPolicy::parse(&file, &|_, _| Err(String::new())).unwrap();
    let authenticator = Authenticator::new(Some(access.into()), Clock::new());
    let server = serve(FakeNode { authenticator, ..FakeNode::default() }).await;
    assert_eq!(server.get("/readyz").await.status, 200);
    *server.node.not_ready.lock() = Some("not linked yet with b".into());
    for (key, gets_reason) in
        [("", false), (&*publisher.1, false), ("wx_x_y", false), (&observer.1, true)]
    {
        let header = format!("authorization: Bearer {key}\r\n");
        let response = server.request("GET", "/readyz", &header, b"").await;
        response.assert_error(503, "not_ready", "");
        assert_eq!(response.body.contains("linked"), gets_reason, "{response:?}");
    }
    let response = server.get("/readyz").await;
    assert!(!response.body.contains("linked"), "{response:?}");
}

#[tokio::test]
async fn post_to_topic_publishes_the_body() {
    let server = serve(FakeNode::default()).await;
    let headers = "waxwing-event: saved\r\nwaxwing-namespace: shop\r\n";
    let path = "/v1/topics/room%3A1%2Fcaf%C3%A9/x+y/publish?confirm=cluster";
    let response = server.request("POST", path, headers, b"\x00hello\xff").await;
    assert_eq!(response.status, 200, "{response:?}");
    let expected =
        json!({"id": "id0", "members": 2, "subscriptions": 7, "unknown": 1, "copies": 2});
    assert_eq!(response.json(), expected);

    let (namespace, topic, messages, confirm) = server.published().remove(0);
    assert_eq!((namespace.as_str(), topic.as_str()), ("shop", "room:1/café/x+y"));
    assert_eq!(confirm, Confirm::Cluster);
    let (payload, fields) = messages.iter().next().unwrap();
    assert_eq!(payload, b"\x00hello\xff");
    assert_eq!(fields, b"\x22\x05saved");

    // Topics can end in "/publish" and contain path elements such as "..".
    for (path, topic) in [
        ("/v1/topics/a%2Fpublish/publish", "a/publish"),
        ("/v1/topics/../publish", ".."),
        ("/v1/topics/a//publish", "a/"),
    ] {
        assert_eq!(server.request("POST", path, "", b"").await.status, 200, "{path}");
        assert_eq!(server.published().pop().unwrap().1, topic);
    }
}

#[tokio::test]
async fn array_is_published_in_order_with_results() {
    let server = serve(limited(|limits| limits.payload = 8)).await;
    let items = json!([
        {"topic": "a", "payload": "1", "event": "e", "headers": {"k": "v"}},
        {"topic": "a", "payload_base64": "Mg=="},
        {"topic": "b", "payload": "3"},
        {"topic": "b", "payload": "far too long"},
        {"topic": "b", "payload": "4", "payload_base64": "NA=="},
        {"topic": "b", "payload_base64": "?"},
        {"topic": "", "payload": "5"},
        {"topic": "a"},
    ]);
    let kind = "content-type: application/json; charset=utf-8\r\n";
    let body = items.to_string();
    let response = server.request("POST", "/v1/publish?confirm=node", kind, body.as_bytes()).await;
    assert_eq!(response.status, 200, "{response:?}");
    let results = response.json()["results"].as_array().unwrap().clone();
    let short: Vec<_> = results
        .iter()
        .map(|r| r["id"].as_str().or(r["error"]["code"].as_str()).unwrap().to_owned())
        .collect();
    let expected = [
        "id0",
        "id1",
        "id0",
        "payload_too_large",
        "two_payloads",
        "bad_base64",
        "topic_empty",
        "id0",
    ];
    assert_eq!(short, expected);
    let published: Vec<_> = server
        .published()
        .iter()
        .map(|(_, topic, messages, confirm)| {
            assert_eq!(*confirm, Confirm::Node);
            let payloads: Vec<_> = messages.iter().map(|(payload, _)| payload.to_vec()).collect();
            (topic.clone(), payloads)
        })
        .collect();
    let expected: [(String, Vec<Vec<u8>>); 3] = [
        ("a".into(), vec![b"1".into(), b"2".into()]),
        ("b".into(), vec![b"3".into()]),
        ("a".into(), vec![b"".into()]),
    ];
    assert_eq!(published, expected);
}

#[tokio::test]
async fn message_over_quota_fails_alone() {
    let (id, key) = generate(&[1; RANDOM_LEN]);
    let hash = KeyHash::of(key.as_bytes());
    let file = format!(
        "[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\npublish = [\"*\"]\n[[namespace]]\nname = \"default\"\npayload = 4\n"
    );
    let access = AccessPolicy::parse(&file, &|_, _| Err(String::new())).unwrap();
    let authenticator = Authenticator::new(Some(access.into()), Clock::new());
    let node = limited(|limits| limits.headers = 18);
    let server = serve(FakeNode { authenticator, ..node }).await;
    // An event of 8 bytes and this header take 18 bytes when they are encoded.
    let headers = json!({"k": "v"});
    let items = json!([
        {"topic": "a", "payload": "1234"},
        {"topic": "a", "payload": "12345"},
        {"topic": "a", "event": "12345678", "headers": headers},
        {"topic": "a", "event": "123456789", "headers": headers},
        {"topic": "a"},
    ]);
    let head = format!("content-type: application/json\r\nauthorization: Bearer {key}\r\n");
    let response = server.request("POST", "/v1/publish", &head, items.to_string().as_bytes()).await;
    let results = response.json()["results"].as_array().unwrap().clone();
    let codes: Vec<_> = results.iter().map(|result| result["error"]["code"].as_str()).collect();
    let (payload, headers) = (Some("payload_too_large"), Some("headers_too_large"));
    assert_eq!(codes, [None, payload, None, headers, None], "{response:?}");
}

#[test]
fn unknown_outcome_invites_no_retry() {
    for (code, invites) in [("draining", true), (UNKNOWN_OUTCOME, false)] {
        let error = ApiError::new(StatusCode::SERVICE_UNAVAILABLE, code, "", "");
        let response = error.into_response();
        assert_eq!(response.headers().contains_key("retry-after"), invites, "{code}");
    }
}

#[tokio::test]
async fn invalid_http_requests_get_status_and_code() {
    let server = serve(limited(|limits| {
        limits.payload = 100;
        limits.frame = 4_096;
    }))
    .await;
    let json = "content-type: application/json\r\n";
    let long = "x".repeat(9_000);
    let big_header = format!("x-big: {}\r\n", "y".repeat(20_000));
    let too_many = format!("[{}]", vec!["{\"topic\":\"\"}"; ITEMS_MAX + 1].join(","));
    let one = "/v1/topics/a/publish";
    // Method, path, headers, body, expected status and error code.
    type Case<'a> = (&'a str, &'a str, &'a str, &'a [u8], u16, &'a str);
    let cases: &[Case<'_>] = &[
        ("GET", "/nowhere", "", b"", 404, "not_found"),
        ("POST", "/../etc/passwd", "", b"", 404, "not_found"),
        ("GET", "/v1/topics/a", "", b"", 404, "not_found"),
        ("POST", "/v1/topics/a", "", b"", 404, "not_found"),
        ("POST", "/status", "", b"", 405, "method_not_allowed"),
        ("DELETE", "/metrics", "", b"", 405, "method_not_allowed"),
        ("GET", one, "", b"", 405, "method_not_allowed"),
        ("GET", "/v1/publish", "", b"", 405, "method_not_allowed"),
        ("POST", "/v1/topics//publish", "", b"", 400, "topic_empty"),
        ("POST", "/v1/topics/publish", "", b"", 404, "not_found"),
        ("POST", "/v1/topics/a%00b/publish", "", b"", 400, "topic_control_character"),
        ("POST", "/v1/topics/a%0d%0ab/publish", "", b"", 400, "topic_control_character"),
        ("POST", "/v1/topics/a%/publish", "", b"", 400, "bad_topic_encoding"),
        ("POST", "/v1/topics/a%4/publish", "", b"", 400, "bad_topic_encoding"),
        ("POST", "/v1/topics/%zz/publish", "", b"", 400, "bad_topic_encoding"),
        ("POST", "/v1/topics/%ff/publish", "", b"", 400, "bad_topic_encoding"),
        ("POST", &format!("/v1/topics/{}/publish", &long[..2_000]), "", b"", 400, "topic_too_long"),
        ("POST", &format!("/v1/topics/{long}/publish"), "", b"", 414, "uri_too_long"),
        ("GET", &format!("/status?{long}"), "", b"", 414, "uri_too_long"),
        ("POST", &format!("{one}?confirm=all"), "", b"", 400, "bad_query"),
        ("POST", &format!("{one}?confirm=node&confirm=node"), "", b"", 400, "bad_query"),
        ("POST", &format!("{one}?comfirm=node"), "", b"", 400, "bad_query"),
        ("POST", one, "waxwing-namespace: a/b\r\n", b"", 400, "bad_namespace"),
        ("POST", one, "waxwing-namespace:\r\n", b"", 400, "bad_namespace"),
        ("POST", one, "content-encoding: gzip\r\n", b"", 415, "unsupported_encoding"),
        ("POST", one, "origin: https://evil.example\r\n", b"", 403, "cross_origin"),
        ("POST", one, &big_header, b"", 431, "headers_too_large"),
        ("GET", "/status", &big_header, b"", 431, "headers_too_large"),
        ("POST", one, "", &[b'x'; 101], 413, "payload_too_large"),
        ("POST", "/v1/publish", "", b"[]", 415, "unsupported_media_type"),
        (
            "POST",
            "/v1/publish",
            "content-type: text/plain\r\n",
            b"[]",
            415,
            "unsupported_media_type",
        ),
        ("POST", "/v1/publish", json, b"{}", 400, "bad_json"),
        ("POST", "/v1/publish", json, b"[{\"topic\":1}]", 400, "bad_json"),
        ("POST", "/v1/publish", json, b"[{\"topic\":\"a\",\"paylod\":\"\"}]", 400, "bad_json"),
        ("POST", "/v1/publish", json, b"[{\"topic\":\"a\"}", 400, "bad_json"),
        ("POST", "/v1/publish", json, b"\xff", 400, "bad_json"),
        ("POST", "/v1/publish", json, b"", 400, "bad_json"),
        ("POST", "/v1/publish", json, &[b'['; 4_000], 400, "bad_json"),
        ("POST", "/v1/publish", json, &[b' '; 5_000], 413, "payload_too_large"),
    ];
    for (method, path, headers, body, status, code) in cases {
        let response = server.request(method, path, headers, body).await;
        response.assert_error(*status, code, &format!("{method} {}", &path[..path.len().min(60)]));
    }
    assert_eq!(server.published().len(), 0);
    let allow = server.request("POST", "/status", "", b"").await.head;
    assert!(allow.contains("allow: get,head"), "{allow}");

    let server = serve(limited(|limits| limits.frame = 1 << 20)).await;
    server
        .request("POST", "/v1/publish", json, too_many.as_bytes())
        .await
        .assert_error(400, "bad_json", "");
}

#[tokio::test]
async fn draining_node_publishes_and_closes_connection() {
    let server = serve(FakeNode { draining: true, ..FakeNode::default() }).await;
    let request = "POST /v1/topics/a/publish HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\n\r\nx";
    let response = Response::parse(&server.raw(request).await);
    assert_eq!(response.status, 200, "{response:?}");
    assert!(response.head.contains("connection: close"), "{response:?}");
    assert_eq!(server.published().len(), 1);
}

#[test]
fn broker_errors_keep_their_codes() {
    for (error, status) in [
        (BrokerError::Topic(BadTopic::Empty), 400),
        (BrokerError::PayloadTooLarge { size: 2, max: 1 }, 413),
        (BrokerError::HeadersTooLarge { size: 2, max: 1 }, 431),
        (BrokerError::TooManyTopics { max: 1 }, 429),
        (BrokerError::UnknownSession("x".into()), 404),
        (BrokerError::Draining, 503),
    ] {
        let code = error.code();
        let mapped = super::error::ApiError::from(error);
        assert_eq!((mapped.status.as_u16(), mapped.body.code), (status, code));
    }
}
