//! Tests of the HTTP port. This file has their helpers, and the tests of the plain pages.

mod connections;
mod developer;
mod history;
mod operator;
mod presence;
mod publish;
mod repeats;
mod stored;
mod usage;

use std::net::SocketAddr;

use cluster_tests::caller::Caller;
use cluster_tests::http::{self, Response};
use cluster_tests::in_process::{TestNode, metrics};
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{until, within};
use serde_json::Value;
use waxwing_config::Config;
use waxwing_membership::MemberState;
use waxwing_node::NodeHandle;

use crate::rights::Keys;

const JSON: &str = "content-type: application/json\r\n";
const EVENTS: &str = "accept: text/event-stream\r\n";

fn address(node: &NodeHandle) -> SocketAddr {
    node.bound().http.unwrap()
}

/// `line` is a method and a path.
async fn send(node: &NodeHandle, line: &str, headers: &str, body: &str) -> Response {
    within("the node responds", http::request(address(node), line, headers, body)).await.unwrap()
}

async fn get(node: &NodeHandle, path: &str) -> Response {
    send(node, &format!("GET {path}"), "", "").await
}

/// Sends any bytes, and returns the response when the node has closed the connection.
async fn send_raw(node: &NodeHandle, request: &[u8]) -> Response {
    parse(&String::from_utf8(http::closed_after(address(node), request).await).unwrap())
}

fn parse(text: &str) -> Response {
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("no head: {text:?}"));
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    Response { status, head: head.to_owned(), body: body.to_owned() }
}

#[track_caller]
fn json_of(response: &Response) -> Value {
    assert!(response.body.ends_with('\n'), "no line break at the end: {response:?}");
    serde_json::from_str(&response.body).unwrap_or_else(|_| panic!("not JSON: {response:?}"))
}

#[track_caller]
fn assert_error(response: &Response, status: u16, code: &str, request: &str) {
    assert_eq!(response.status, status, "{request}: {response:?}");
    let error = &json_of(response)["error"];
    assert_eq!(error["code"], code, "{request}: {response:?}");
    assert!(error["message"].as_str().is_some_and(|text| !text.is_empty()), "{response:?}");
    assert!(error["hint"].is_string(), "{response:?}");
}

/// Starts a node that keeps the messages of topics with the beginning `history:`.
async fn with_history(change: impl FnOnce(&mut Config)) -> TestNode {
    TestNode::with_config(|config| {
        config.web.development = true;
        change(config);
    })
    .await
}

/// The payloads that the node keeps for a topic.
async fn kept(node: &NodeHandle, topic: &str) -> Vec<String> {
    let page = json_of(&get(node, &format!("/v1/topics/{topic}/history")).await);
    let messages = page["messages"].as_array().unwrap_or_else(|| panic!("{page}"));
    messages.iter().map(|message| message["payload"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn pages_have_their_type_and_content() {
    let node = TestNode::start().await;
    for (path, kind, text) in [
        ("/", "text/plain", "Waxwing node"),
        ("/status", "application/json", "\"problems\""),
        ("/metrics", "text/plain; version=0.0.4", "waxwing_topics "),
        ("/healthz", "text/plain", "ok"),
        ("/readyz", "text/plain", "ready"),
    ] {
        let response = get(&node, path).await;
        assert_eq!(response.status, 200, "{path}");
        assert!(response.head.contains(&format!("content-type: {kind}")), "{response:?}");
        assert!(response.body.contains(text), "{response:?}");
        assert!(response.head.contains("cache-control: no-store"), "{response:?}");
        assert!(!response.head.contains("access-control"), "{response:?}");
        assert_eq!(send(&node, &format!("HEAD {path}"), "", "").await.body, "", "{path}");
    }
}

#[tokio::test]
async fn task_gauge_follows_connections() {
    const CONNECTIONS: f64 = 100.0;
    let node = TestNode::start().await;
    let tasks = async || metrics(&node).await.sum("waxwing_tasks", &[]);
    let mut streams = Vec::new();
    while (streams.len() as f64) < CONNECTIONS {
        streams.push(EventSource::open(address(&node), "/v1/topics/a/presence", "").await);
    }
    assert!(tasks().await > CONNECTIONS);
    drop(streams);
    until("the tasks have ended", async || tasks().await < CONNECTIONS).await;
}

#[tokio::test]
async fn readyz_hides_reason_without_observe_right() {
    let mut keys = Keys::default();
    let observer = keys.add("default", "observe = true");
    let publisher = keys.add("default", "publish = [\"*\"]");
    let (with_keys, open) = (TestNode::ready(keys.config("a")).await, TestNode::start().await);
    for node in [&with_keys, &open] {
        assert_eq!(get(node, "/readyz").await.status, 200);
        node.membership().set_state(MemberState::Draining);
        until("the node is not ready", async || node.status().ready().is_err()).await;
    }
    for (node, key, gets_reason) in [
        (&open, None, true),
        (&with_keys, None, false),
        (&with_keys, Some(""), false),
        (&with_keys, Some(&*publisher), false),
        (&with_keys, Some("wx_x_y"), false),
        (&with_keys, Some(&*observer), true),
    ] {
        let headers = key.map(Caller::with_key).unwrap_or_default().http_headers();
        let response = send(node, "GET /readyz", &headers, "").await;
        assert_error(&response, 503, "not_ready", "");
        assert_eq!(response.body.contains("draining"), gets_reason, "{key:?}: {response:?}");
        assert_eq!(get(node, "/healthz").await.status, 200);
    }
}

#[tokio::test]
async fn browsers_get_the_page_and_programs_the_paths() {
    let node = TestNode::start().await;
    let browser = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";
    let prometheus = "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;q=0.2,*/*;q=0.1";
    for (accept, is_page) in [(browser, true), ("*/*", false), (prometheus, false)] {
        let headers = format!("accept: {accept}\r\n");
        let page = send(&node, "GET /", &headers, "").await;
        let head = send(&node, "HEAD /", &headers, "").await;
        for response in [&page, &head] {
            assert_eq!(response.status, 200, "{accept}");
            assert!(response.head.contains("vary: accept"), "{response:?}");
            assert_eq!(response.head.contains("content-type: text/html"), is_page, "{response:?}");
            let has_policy = response.head.contains("content-security-policy: default-src 'none'");
            assert_eq!(has_policy, is_page, "{response:?}");
        }
        assert_eq!(page.body.contains("GET    /status"), !is_page, "{accept}");
        assert_eq!(head.body, "");
        let metrics = send(&node, "GET /metrics", &headers, "").await;
        assert!(metrics.body.contains("waxwing_topics "), "{accept}");
    }
}
