//! Tests of event streams, with a client that reads them like a browser.

use std::time::Duration;

use cluster_tests::http::closed_after;
use cluster_tests::in_process::Cluster;
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{TIMEOUT, until, within};
use futures_util::future::join_all;
use waxwing_node::NodeHandle;
use waxwing_rights::development;

use super::{backend, config, publish, request, start, token};
use crate::rights::tokens::now_s;
use crate::time::skip;

const ACCEPT: &str = "accept: text/event-stream\r\n";

pub(super) async fn open_stream(node: &NodeHandle, query: &str) -> EventSource {
    EventSource::open(node.bound().web.unwrap(), &format!("/app/v1/events?{query}"), "").await
}

/// Connects like a browser that has received an event with this id.
pub(super) async fn reopen_stream(node: &NodeHandle, query: &str, last_id: &str) -> EventSource {
    let (path, header) =
        (format!("/app/v1/events?{query}"), format!("last-event-id: {last_id}\r\n"));
    EventSource::open(node.bound().web.unwrap(), &path, &header).await
}

/// Returns the reason in the last event, which must have this name.
async fn ended(source: &mut EventSource, expected: &str) -> String {
    let data = source.expect_event(expected).await;
    assert!(source.retry_ms >= 500, "the client reconnects after {} ms", source.retry_ms);
    assert_eq!(source.next().await, None);
    data["reason"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fragments_of_html_arrive_unchanged() {
    const FRAGMENT: &str = "<ul id=\"news\">\n  <li>one: 1</li>\n\n  <li>two</li>\n</ul>\n";
    let node = start(|_| ()).await;
    let query = format!("topic=news&topic=room%3A1&{}", token("ann"));
    let mut source = open_stream(&node, &query).await;
    assert_eq!(source.status, 200);
    // Both topics are subscribed when the response begins.
    let backend = backend(&node).await;
    publish(&backend, "news", "", &[FRAGMENT.as_bytes()]).await;
    publish(&backend, "other", "", &[b"not subscribed"]).await;
    publish(&backend, "room:1", "typing", &[br#"{"who":"bob"}"#]).await;
    for (name, data) in [("message", FRAGMENT), ("typing", r#"{"who":"bob"}"#)] {
        assert_eq!(source.next().await, Some((name.to_owned(), data.to_owned())));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn temporary_refusal_is_a_stream() {
    let node = start(|config| config.limits.web_channels = 2).await;
    let valid = token("ann");
    let expired = format!("token={}", development::token("ann", 1));
    let cases = [
        ("GET", "topic=a", "token=wrong".to_owned(), 401),
        ("GET", "topic=", valid.clone(), 400),
        ("GET", "topics=a", valid.clone(), 400),
        ("GET", "topic=a&topic=b&topic=c", valid.clone(), 400),
        ("POST", "topic=a", valid, 405),
        ("GET", "topic=a", expired, 200),
    ];
    let refused = cases.map(|(method, topics, token, expected)| {
        let (node, line) = (&node, format!("{method} /v1/events?{topics}&{token}"));
        async move {
            let (status, response) = request(node, &line, ACCEPT, "").await;
            assert_eq!(status, expected, "{method} {topics}: {response}");
            assert_eq!(response.contains("event: token_expired\n"), status == 200, "{response}");
        }
    });
    join_all(refused).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn address_has_a_limited_number_of_streams() {
    let node = start(|config| config.limits.web_connections = 2).await;
    let query = format!("topic=a&{}", token("ann"));
    let open = async || open_stream(&node, &query).await;
    let (first, _second) = (open().await, open().await);
    assert_eq!(ended(&mut open().await, "close").await, "too_many_connections");
    drop(first);
    until("another stream can open", async || {
        let mut source = open().await;
        assert!(source.line().await.is_some_and(|line| line.starts_with("retry: ")));
        // A refusal continues with its event.
        source.line().await.as_deref() == Some("id: no_history")
    })
    .await;
}

#[tokio::test]
async fn last_event_says_why_a_stream_ends() {
    let node = start(|_| ()).await;
    let short = format!("token={}", development::token("bob", now_s() + TIMEOUT.as_secs()));
    let mut expiring = open_stream(&node, &format!("topic=a&{short}")).await;
    let mut source = open_stream(&node, &format!("topic=a&{}", token("ann"))).await;
    skip(TIMEOUT).await;
    assert_eq!(ended(&mut expiring, "token_expired").await, "token_expired");
    publish(&backend(&node).await, "a", "", &[b"open"]).await;
    assert_eq!(source.next().await, Some(("message".to_owned(), "open".to_owned())));

    let mut cluster = Cluster::of(["a", "b"].map(config)).await;
    let node = cluster.node("a");
    let mut source = open_stream(&node, &format!("topic=a&{}", token("ann"))).await;
    let _draining = cluster.take("a");
    let drain = within("the node drains", node.drain(Duration::from_secs(3)));
    let ((), reason) = tokio::join!(drain, ended(&mut source, "close"));
    assert_eq!(reason, "node_closes");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_reader_reconnects_after_passing_refusal() {
    const EVENT_SOURCE: &str = "origin: http://localhost\r\ncache-control: no-cache\r\n";
    const FETCH: &str = "origin: http://localhost\r\n";
    const DATASTAR: &str = "datastar-request: true\r\ncache-control: no-cache\r\n";
    let node = start(|config| config.limits.sessions = 1).await;
    let (valid, expired) = (token("ann"), format!("token={}", development::token("ann", 1)));
    let _only_session = open_stream(&node, &format!("topic=a&{valid}")).await;
    let (messages, presence) = ("GET /v1/events?topic=a&", "GET /v1/topics/a/presence?");
    let (close, status) = ("event: close\ndata: ", "HTTP/1.1 429");
    // The request, a part of the response, and whether the response is broken off.
    let cases = [
        (messages, &valid, EVENT_SOURCE, close, false),
        (messages, &valid, "", close, false),
        (messages, &valid, FETCH, close, true),
        (messages, &valid, DATASTAR, close, true),
        (messages, &expired, DATASTAR, "event: token_expired\n", false),
        (presence, &valid, EVENT_SOURCE, "\"reason\":\"too_many_sessions\"", false),
        (presence, &valid, FETCH, close, true),
        (presence, &valid, "", status, false),
        ("POST /v1/topics/a/publish?", &expired, DATASTAR, "HTTP/1.1 401", false),
    ];
    join_all(cases.map(async |(line, token, headers, expected, is_broken)| {
        let sent = format!("{line}{token} HTTP/1.1\r\nconnection: close\r\n{ACCEPT}{headers}\r\n");
        let response = closed_after(node.bound().web.unwrap(), sent.as_bytes()).await;
        let response = String::from_utf8(response).unwrap();
        assert!(response.contains(expected), "{line} {headers}: {response}");
        // Otherwise an empty chunk follows the last event.
        assert_eq!(response.ends_with("\n\n\r\n"), is_broken, "{line} {headers}: {response}");
    }))
    .await;
}
