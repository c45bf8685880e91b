//! Tests of long polling, with the requests of phoenix.js.

use std::pin::pin;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::wait::until;
use serde_json::{Value, json};
use waxwing_node::NodeHandle;

use super::{backend, publish, request, start, token};

/// A client that polls.
pub(crate) struct Poller<'a> {
    node: &'a NodeHandle,
    query: String,
    /// The token of the session.
    token: String,
}

impl<'a> Poller<'a> {
    pub(crate) async fn connect(node: &'a NodeHandle, query: &str) -> Self {
        let query = format!("{query}&vsn=2.0.0");
        let mut poller = Self { node, query, token: String::new() };
        let answer = poller.exchange("GET", "").await;
        assert_eq!((&answer["status"], &answer["messages"]), (&json!(410), &json!([])), "{answer}");
        answer["token"].as_str().unwrap().clone_into(&mut poller.token);
        poller
    }

    /// Sends a request, and returns the JSON of the answer.
    async fn exchange(&self, method: &str, body: &str) -> Value {
        let token =
            if self.token.is_empty() { String::new() } else { format!("token={}", self.token) };
        let line = format!("{method} /socket/longpoll?{}&{token}", self.query);
        let headers = "content-type: application/x-ndjson\r\n";
        let (status, response) = request(self.node, &line, headers, body).await;
        assert_eq!(status, 200, "{response}");
        serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
    }

    pub(crate) async fn push(&self, lines: &[String]) {
        assert_eq!(self.exchange("POST", &lines.join("\n")).await, json!({ "status": 200 }));
    }

    /// Polls until this many messages have arrived. Texts are decoded.
    pub(crate) async fn messages(&self, count: usize) -> Vec<Value> {
        let mut messages = Vec::new();
        while messages.len() < count {
            let answer = self.exchange("GET", "").await;
            assert!(answer["status"] == 200 || answer["status"] == 204, "{answer}");
            assert_eq!(answer["token"], self.token);
            let each = answer["messages"].as_array().unwrap().iter();
            messages.extend(each.map(|message| match message.as_str() {
                Some(text) => serde_json::from_str(text).unwrap(),
                None => message.clone(),
            }));
        }
        assert_eq!(messages.len(), count, "{messages:?}");
        messages
    }

    pub(crate) async fn join(&self, topic: &str) {
        self.push(&[json!(["1", "1", topic, "phx_join", { "watch": "none" }]).to_string()]).await;
        let reply = json!(["1", "1", topic, "phx_reply", { "status": "ok", "response": {} }]);
        assert_eq!(self.messages(1).await, [reply]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn channel_works_over_long_polling() {
    let node = start(|config| config.limits.web_events = 1_000).await;
    let client = Poller::connect(&node, &token("ann")).await;
    client.join("room").await;
    let payloads = [br#"{"n":1}"#.as_slice(), b"\xff", br#"{"n":2}"#];
    publish(&backend(&node).await, "room", "moved", &payloads).await;
    let binary = STANDARD.encode(b"\x02\x04\x05roommoved\xff");
    let expected = [
        json!([null, null, "room", "moved", { "n": 1 }]),
        json!({ "binary": binary }),
        json!([null, null, "room", "moved", { "n": 2 }]),
    ];
    assert_eq!(client.messages(3).await, expected);

    // One request brings 100 messages, of which one is binary. Each gets its reply.
    let mut lines: Vec<String> =
        (100..199).map(|n| json!(["1", n.to_string(), "room", "typing", {}]).to_string()).collect();
    lines.push(STANDARD.encode(b"\x00\x01\x03\x04\x061199roomtyping\x07"));
    client.push(&lines).await;
    let replies = client.messages(100).await;
    let mut references: Vec<&str> = replies.iter().filter_map(|reply| reply[1].as_str()).collect();
    references.sort_unstable();
    assert_eq!(references, (100..200).map(|n| n.to_string()).collect::<Vec<_>>());
    assert!(replies.iter().all(|reply| reply[4]["status"] == "ok"), "{replies:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn returning_client_polls_what_it_missed() {
    let node = start(|_| ()).await;
    publish(&backend(&node).await, "history:room", "moved", &[b"{}"]).await;
    let client = Poller::connect(&node, &token("ann")).await;
    let wishes = json!({ "watch": "none", "since": "5m" });
    client.push(&[json!(["1", "1", "history:room", "phx_join", wishes]).to_string()]).await;
    let messages = client.messages(2).await;
    assert_eq!(messages[0][4]["response"]["recovered"], true, "{messages:?}");
    assert_eq!(messages[1][3], "moved");
    assert!(messages[1][1].is_string(), "the message has its position");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ended_and_foreign_sessions_are_unknown() {
    let (node, other) = (start(|_| ()).await, start(|_| ()).await);
    let (node, other) = (node.handle(), other.handle());
    // Applications have a parameter of the same name.
    let mut client = Poller::connect(&node, &token("ann")).await;
    client.join("room").await;
    client.node = &other;
    for method in ["GET", "POST"] {
        assert_eq!(client.exchange(method, "[]").await["status"], 410);
    }
    client.node = &node;
    // An invalid message ends the session, as it ends a WebSocket.
    assert_eq!(client.exchange("POST", "[]").await["status"], 410);
    assert_eq!(client.exchange("GET", "").await["status"], 410);
    assert_eq!(node.broker().attached(), 0);

    let refused = Poller { node: &node, query: "vsn=1.0.0".to_owned(), token: String::new() };
    assert_eq!(refused.exchange("GET", "").await["status"], 403);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_without_token_sends_only_short_requests() {
    let node = start(|_| ()).await;
    let more = "x".repeat(100_000);
    let long = json!([null, "1", "phoenix", "heartbeat", { "more": more }]).to_string();
    for (query, expected) in [(String::new(), 410), (token("ann"), 200)] {
        let client = Poller::connect(&node, &query).await;
        assert_eq!(client.exchange("POST", &long).await["status"], expected, "{query}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_takes_no_answers_has_to_wait() {
    // More answers than one request takes.
    const HEARTBEATS: usize = 5_000;
    let node = start(|_| ()).await;
    let client = Poller::connect(&node, &token("ann")).await;
    let heartbeat = |n: usize| json!([null, n.to_string(), "phoenix", "heartbeat", {}]).to_string();
    let lines: Vec<String> = (0..HEARTBEATS).map(heartbeat).collect();
    let mut push = pin!(client.push(&lines));
    let done = tokio::time::timeout(Duration::from_secs(1), push.as_mut()).await;
    assert!(done.is_err(), "the node keeps any number of answers");
    tokio::join!(push, client.messages(HEARTBEATS));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_stops_polling_leaves() {
    let node = start(|_| ()).await;
    Poller::connect(&node, &token("ann")).await.join("room").await;
    assert_eq!(node.broker().attached(), 1);
    until("the session ends", async || node.broker().attached() == 0).await;
}
