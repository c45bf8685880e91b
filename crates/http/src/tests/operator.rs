//! Tests of the paths for operators: rights, namespaces, the status page, and requests of other
//! pages.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use waxwing_base::types::{ClusterName, TopicHasher};
use waxwing_broker::{AuthContext, Authenticator, BrokerError, View};
use waxwing_rights::AccessPolicy;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};
use waxwing_runtime::supervise::Clock;
use waxwing_status::{Answer, Overview, OverviewStream, Question, TestResult, TopicName};

use super::super::operator::OperatorBackend;
use super::fake_node::FakeNode;
use super::{limited, serve};

const JSON: &str = "content-type: application/json\r\n";
const EVENTS: &str = "accept: text/event-stream\r\n";

/// Records the requests. The overview has the namespace of the view.
impl OperatorBackend for FakeNode {
    fn watch_overview(&self, view: View) -> OverviewStream {
        let document: Arc<str> = format!("{{\"namespace\":{:?}}}", name(&view)).into();
        Box::pin(futures_util::stream::iter([document.clone(), document]))
    }

    fn overview<'a>(&'a self, view: &'a View) -> BoxFuture<'a, Overview> {
        Box::pin(async move { Overview { namespace: name(view), ..Overview::default() } })
    }

    fn why<'a>(
        &'a self,
        question: &'a Question,
        view: &'a View,
    ) -> BoxFuture<'a, Result<Answer, BrokerError>> {
        Box::pin(async move {
            let Question { about, topic } = question;
            self.requests.lock().push(format!("why {about:?} {topic:?} in {:?}", name(view)));
            Ok(Answer { client: about.clone(), topic: topic.clone(), ..Answer::default() })
        })
    }

    fn follow(&self, topic: &TopicName, view: &View) -> Result<(), BrokerError> {
        let TopicName { namespace, topic } = topic;
        self.requests.lock().push(format!("follow {namespace} {topic} in {:?}", name(view)));
        Ok(())
    }

    fn send_test<'a>(
        &'a self,
        auth: &'a AuthContext,
        topic: &'a str,
    ) -> BoxFuture<'a, Result<TestResult, BrokerError>> {
        Box::pin(async move {
            let hasher = TopicHasher::new(&ClusterName::parse("test").unwrap());
            auth.may_publish_to(&hasher.topic(auth.namespace(), topic, 100)?)?;
            self.requests.lock().push(format!("test {} {topic}", auth.namespace()));
            Ok(TestResult { id: "id0".to_owned(), receivers: 7, nodes: Vec::new() })
        })
    }

    fn disconnect<'a>(&'a self, session: &'a str) -> BoxFuture<'a, Result<(), BrokerError>> {
        Box::pin(async move {
            self.requests.lock().push(format!("disconnect {session}"));
            Ok(())
        })
    }
}

fn name(view: &View) -> String {
    view.namespace().map(ToString::to_string).unwrap_or_default()
}

/// A node with three keys of the namespace `acme`. The headers belong to a client without a key, a
/// publisher, an observer and an administrator.
fn with_keys() -> (FakeNode, [String; 4]) {
    let mut file = String::new();
    let mut headers = [(); 4].map(|()| JSON.to_owned());
    let rights = ["publish = [\"*\"]", "observe = true", "admin = true"];
    for ((random, right), header) in (1..).zip(rights).zip(&mut headers[1..]) {
        let (id, key) = generate(&[random; RANDOM_LEN]);
        let hash = KeyHash::of(key.as_bytes());
        file +=
            &format!("[[key]]\nid = \"{id}\"\nhash = \"{hash}\"\nnamespace = \"acme\"\n{right}\n");
        *header += &format!("authorization: Bearer {key}\r\n");
    }
    let access = AccessPolicy::parse(&file, &|_, _| Err(String::new())).unwrap();
    let authenticator = Authenticator::new(Some(access.into()), Clock::new());
    (FakeNode { authenticator, ..FakeNode::default() }, headers)
}

#[tokio::test]
async fn each_path_requires_its_right() {
    let (node, clients) = with_keys();
    let server = serve(node).await;
    for (request, body, expected) in [
        ("GET /", "", [200, 200, 200, 200]),
        ("GET /status/cluster", "", [401, 403, 200, 200]),
        ("GET /status/why?about=42", "", [401, 403, 200, 200]),
        ("POST /status/follow", r#"{"topic":"t"}"#, [401, 403, 200, 200]),
        ("POST /status/test", r#"{"topic":"t"}"#, [401, 200, 403, 403]),
        ("POST /status/disconnect", r#"{"session":"s1"}"#, [401, 403, 403, 200]),
    ] {
        let (method, path) = request.split_once(' ').unwrap();
        let mut statuses = Vec::new();
        for headers in &clients {
            let response = server.request(method, path, headers, body.as_bytes()).await;
            statuses.push(response.status);
        }
        assert_eq!(statuses, expected, "{request}");
    }
}

#[tokio::test]
async fn observer_sees_its_own_namespace_only() {
    let (node, [_, _, observer, admin]) = with_keys();
    let server = serve(node).await;
    for (headers, query, expected) in [
        (&observer, "", Ok("acme")),
        (&observer, "?namespace=acme", Ok("acme")),
        (&observer, "?namespace=shop", Err((403, "other_namespace"))),
        (&admin, "", Ok("")),
        (&admin, "?namespace=", Ok("")),
        (&admin, "?namespace=shop", Ok("shop")),
        (&admin, "?namespace=a/b", Err((400, "bad_namespace"))),
        (&admin, "?namespce=shop", Err((400, "bad_query"))),
    ] {
        for path in ["/status/cluster", "/status/why"] {
            let response = server.request("GET", &format!("{path}{query}"), headers, b"").await;
            match expected {
                Err((status, code)) => response.assert_error(status, code, query),
                Ok(namespace) if path == "/status/cluster" => {
                    assert_eq!(response.json()["namespace"], namespace, "{query}");
                }
                Ok(namespace) => {
                    let request = server.node.requests.lock().pop().unwrap();
                    assert_eq!(request, format!("why \"\" \"\" in {namespace:?}"));
                }
            }
        }
    }
    let body = br#"{"namespace":"shop","topic":"t"}"#;
    let refused = server.request("POST", "/status/follow", &observer, body).await;
    refused.assert_error(403, "other_namespace", "follow");
}

#[tokio::test]
async fn requests_of_operators_reach_the_node_decoded() {
    let server = serve(FakeNode::default()).await;
    for (request, body, expected) in [
        ("GET /status/why?about=a%20b&topic=r%2B1", "", r#"why "a b" "r+1" in """#),
        ("GET /status/why?topic=t&namespace=shop", "", r#"why "" "t" in "shop""#),
        (
            "POST /status/follow",
            r#"{"namespace":"shop","topic":"t"}"#,
            r#"follow shop t in "shop""#,
        ),
        ("POST /status/test", r#"{"topic":"t"}"#, "test team t"),
        ("POST /status/disconnect", r#"{"session":"s1"}"#, "disconnect s1"),
    ] {
        let (method, path) = request.split_once(' ').unwrap();
        let headers = format!("{JSON}waxwing-namespace: team\r\n");
        let response = server.request(method, path, &headers, body.as_bytes()).await;
        assert_eq!(response.status, 200, "{request}: {response:?}");
        assert!(response.json().is_object(), "{request}");
        assert_eq!(server.node.requests.lock().pop().as_deref(), Some(expected), "{request}");
    }
}

#[tokio::test]
async fn only_the_status_page_changes_something() {
    let (with_keys, [.., admin]) = with_keys();
    for (node, headers) in [(FakeNode::default(), JSON), (with_keys, &*admin)] {
        let server = serve(node).await;
        for path in ["/status/follow", "/status/test", "/status/disconnect"] {
            for origin in ["http://evil.test", "http://x:81", "http://x.evil.test", "null"] {
                let headers = format!("{headers}origin: {origin}\r\n");
                let refused = server.request("POST", path, &headers, b"{}").await;
                refused.assert_error(403, "cross_origin", origin);
                assert!(!refused.head.contains("access-control"), "{refused:?}");
            }
            // Browsers send this request before they send JSON for another page.
            let asked = server.request("OPTIONS", path, "origin: http://evil.test\r\n", b"").await;
            assert!(asked.status >= 400 && !asked.head.contains("access-control"), "{asked:?}");
        }
        assert!(server.node.requests.lock().is_empty());
        let headers = format!("{headers}origin: http://x\r\n");
        let body = br#"{"session":"s1"}"#;
        let accepted = server.request("POST", "/status/disconnect", &headers, body).await;
        assert_eq!(accepted.status, 200, "{accepted:?}");
    }
}

#[tokio::test]
async fn bodies_must_be_small_json_objects() {
    let server = serve(FakeNode::default()).await;
    let topic = r#"{"topic":"t"}"#;
    let long = format!("{{\"topic\":{:?}}}", "t".repeat(16 << 10));
    for (headers, body, status, code) in [
        ("", topic, 415, "unsupported_media_type"),
        ("content-type: text/plain\r\n", topic, 415, "unsupported_media_type"),
        (
            "content-type: application/x-www-form-urlencoded\r\n",
            "topic=t",
            415,
            "unsupported_media_type",
        ),
        ("content-type: multipart/form-data; boundary=x\r\n", "", 415, "unsupported_media_type"),
        (&*format!("{JSON}content-encoding: gzip\r\n"), topic, 415, "unsupported_encoding"),
        (JSON, "", 400, "bad_json"),
        (JSON, "{}", 400, "bad_json"),
        (JSON, r#"{"topic":"t","later":1}"#, 400, "bad_json"),
        (JSON, &*long, 413, "payload_too_large"),
    ] {
        for path in ["/status/follow", "/status/test"] {
            let response = server.request("POST", path, headers, body.as_bytes()).await;
            response.assert_error(status, code, &format!("{path} {headers}"));
        }
    }
    assert!(server.node.requests.lock().is_empty());
}

#[tokio::test]
async fn browsers_get_the_page_and_programs_the_paths() {
    let server = serve(FakeNode::default()).await;
    let browser = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";
    let prometheus = "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;q=0.2,*/*;q=0.1";
    for (accept, is_page) in [(browser, true), ("*/*", false), (prometheus, false)] {
        let headers = format!("accept: {accept}\r\n");
        let page = server.request("GET", "/", &headers, b"").await;
        let head = server.request("HEAD", "/", &headers, b"").await;
        for response in [&page, &head] {
            assert_eq!(response.status, 200, "{accept}");
            assert!(response.head.contains("vary: accept"), "{response:?}");
            assert_eq!(response.head.contains("content-type: text/html"), is_page, "{response:?}");
            let has_policy = response.head.contains("content-security-policy: default-src 'none'");
            assert_eq!(has_policy, is_page, "{response:?}");
        }
        assert_eq!(page.body.contains("GET    /status"), !is_page, "{accept}");
        assert_eq!(head.body, "");
        let metrics = server.request("GET", "/metrics", &headers, b"").await;
        assert!(metrics.body.contains("waxwing_topics 1"), "{accept}");
    }
}

#[tokio::test]
async fn stream_sends_documents_until_it_ends() {
    let server = serve(FakeNode::default()).await;
    let stream = server.request("GET", "/status/cluster?namespace=shop", EVENTS, b"").await;
    for header in ["content-type: text/event-stream", "x-accel-buffering: no"] {
        assert!(stream.head.contains(header), "{stream:?}");
    }
    let event = "event: overview\ndata: {\"namespace\":\"shop\"}\n\n";
    assert_eq!(stream.body.matches(event).count(), 2, "{stream:?}");
    // An empty chunk ends the body.
    assert!(stream.body.ends_with("\r\n0\r\n\r\n"), "{stream:?}");
    let refused = server.request("GET", "/status/cluster?all", EVENTS, b"").await;
    refused.assert_error(400, "bad_query", "a stream of all");
}

#[tokio::test]
async fn stream_ends_with_the_key() {
    let server = serve(FakeNode { revokes_keys: true, ..FakeNode::default() }).await;
    let stream = server.request("GET", "/status/cluster", EVENTS, b"").await;
    assert!(!stream.body.contains("event: overview"), "{stream:?}");
    let end = "event: end\ndata: {\"error\":{\"code\":\"revoked\"";
    assert!(stream.body.contains(end), "{stream:?}");
}

#[tokio::test]
async fn single_document_replaces_a_stream_without_room() {
    let busy = serve(FakeNode { has_all_streams: true, ..FakeNode::default() }).await;
    let full = serve(limited(|limits| limits.http_connections = 1)).await;
    let _client = full.connect().await;
    for server in [busy, full] {
        let response = server.request("GET", "/status/cluster?namespace=shop", EVENTS, b"").await;
        assert_eq!(response.status, 200, "{response:?}");
        assert_eq!(response.json()["namespace"], "shop");
    }
}
