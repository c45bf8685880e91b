//! Tests of Turbo's signed streams, over Action Cable's protocol and as Server-Sent Events.

use std::time::Duration;

use cluster_tests::http::get;
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{until, within};
use cluster_tests::websocket::WebSocket;
use serde_json::{Value, json};
use waxwing_rights::signatures::{SignatureScheme, sign};
use waxwing_runtime::supervise::Clock;

use super::pusher::{Page, publish_event};
use super::{AppNode, key, secret};

const FILE: &[u8] = br#"[[app]]
name = "shop"
handler = "http://127.0.0.1:1/never-called"
turbo = {}
pusher = {}
rule = [{ pattern = "*", history = "10", client_events = ["client-a"] }, { pattern = "guarded:*", join = "handler" }]
"#;
pub(super) const TURBO: &str = "Turbo::StreamsChannel";
const STREAM: &str = "private-orders";

pub(super) fn turbo_secret(app: &str) -> String {
    SignatureScheme::Turbo.secret(&secret().app_secret(app, 1))
}

pub(super) fn signed_with(secret: &str, stream: &str) -> String {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    let data = BASE64_STANDARD.encode(json!(stream).to_string());
    format!("{data}--{}", sign(secret, data.as_bytes()))
}

fn signed(app: &str, stream: &str) -> String {
    signed_with(&turbo_secret(app), stream)
}

fn identifier(channel: &str, app: &str, stream: &str) -> String {
    json!({ "channel": channel, "signed_stream_name": signed(app, stream) }).to_string()
}

pub(super) fn command(command: &str, identifier: &str) -> String {
    json!({ "command": command, "identifier": identifier }).to_string()
}

/// The next frame that is no heartbeat.
pub(super) async fn next(socket: &mut WebSocket) -> Value {
    let frame = async {
        loop {
            let frame: Value = serde_json::from_str(&socket.text().await.unwrap()).unwrap();
            if frame["type"] != "ping" {
                return frame;
            }
        }
    };
    within("a frame arrives", frame).await
}

async fn connect(node: &AppNode) -> WebSocket {
    let mut socket = WebSocket::connect(node.web, "/cable/shop").await.unwrap();
    assert_eq!(next(&mut socket).await["type"], "welcome");
    socket
}

async fn publish(node: &AppNode, payload: &str) {
    let line = format!("POST /v1/topics/{STREAM}/publish");
    assert_eq!(node.call(&key("shop", 1), "default", &line, payload).await.0, 200);
}

#[tokio::test]
async fn signed_name_opens_only_its_own_stream() {
    let node = AppNode::start(FILE).await;
    let mut socket = connect(&node).await;
    for (identifier, expected) in [
        (identifier(TURBO, "blog", STREAM), "reject_subscription"),
        (identifier("AdminChannel", "shop", STREAM), "reject_subscription"),
        (identifier(TURBO, "shop", "guarded:1"), "reject_subscription"),
        (identifier(TURBO, "shop", ""), "reject_subscription"),
        (identifier(TURBO, "shop", "*"), "confirm_subscription"),
        ("{".to_owned(), "reject_subscription"),
    ] {
        socket.send([command("subscribe", &identifier)]).await.unwrap();
        assert_eq!(next(&mut socket).await, json!({ "identifier": identifier, "type": expected }));
        publish(&node, "secret").await;
    }
    until("the log names the class", async || node.log().contains("AdminChannel")).await;
    socket.send(["no command"]).await.unwrap();
    assert_eq!(next(&mut socket).await["reason"], "invalid_request");
    let path = format!("/v1/events?app=shop&signed_stream_name={}", signed("blog", STREAM));
    assert_eq!(get(node.web, &path).await.unwrap().status, 403);
}

#[tokio::test]
async fn commands_keep_their_order_and_identifiers() {
    let (node, one) = (AppNode::start(FILE).await, identifier(TURBO, "shop", STREAM));
    let (mut socket, spaced) = (connect(&node).await, format!(" {one}"));
    let verbs = ["subscribe", "unsubscribe", "subscribe", "subscribe"];
    socket.send(verbs.map(|verb| command(verb, &one))).await.unwrap();
    socket.send([command("subscribe", &spaced)]).await.unwrap();
    for _ in 0..4 {
        assert_eq!(next(&mut socket).await["type"], "confirm_subscription");
    }
    for payload in [r#""\u003cb>""#, "<b>"] {
        publish(&node, payload).await;
        for identifier in [&one, &spaced] {
            assert_eq!(
                next(&mut socket).await,
                json!({ "identifier": identifier, "message": "<b>" })
            );
        }
    }
    assert!(within("a heartbeat arrives", socket.text()).await.unwrap().contains("\"ping\""));
}

#[tokio::test]
async fn pages_receive_only_the_html_of_backends() {
    let node = AppNode::start(FILE).await;
    let (mut socket, mut other) = (connect(&node).await, Page::connect(&node).await);
    socket.send([command("subscribe", &identifier(TURBO, "shop", STREAM))]).await.unwrap();
    assert_eq!(next(&mut socket).await["type"], "confirm_subscription");
    other.subscribe(STREAM, None).await;
    other.send("client-a", STREAM, json!("<script>")).await;
    other.expect_nothing().await;
    publish(&node, r#"{"note":"<script>"}"#).await;
    publish(&node, r#""<b>""#).await;
    assert_eq!(next(&mut socket).await["message"], "<b>");
    let path = format!("/v1/events?app=shop&since=5&signed_stream_name={}", signed("shop", STREAM));
    assert_eq!(EventSource::open(node.web, &path, "").await.next().await.unwrap().1, "<b>");
}

/// Subscribes as the gem's script does. Returns the position of the confirmation.
async fn follow(node: &AppNode, since: &Value) -> (WebSocket, Value) {
    let (mut socket, identifier) = (connect(node).await, identifier(TURBO, "shop", STREAM));
    let subscribe = json!({ "command": "subscribe", "identifier": identifier, "since": since });
    socket.send([subscribe.to_string()]).await.unwrap();
    let mut confirmation = next(&mut socket).await;
    assert_eq!(confirmation["type"], "confirm_subscription");
    (socket, confirmation["position"].take())
}

#[tokio::test]
async fn returning_page_catches_up_or_learns_of_loss() {
    let node = AppNode::start(FILE).await;
    publish(&node, "<first>").await;
    let (mut socket, before) = follow(&node, &json!("2020-01-01T00:00:00.000Z")).await;
    let first = next(&mut socket).await;
    assert_eq!(first["message"], "<first>");
    publish(&node, "<second>").await;
    assert_eq!(next(&mut socket).await["message"], "<second>", "a first connect has no action");
    for (since, expected) in [(&before, "<first>"), (&first["position"], "<second>")] {
        assert_eq!(next(&mut follow(&node, since).await.0).await["message"], expected);
    }
    for _ in 0..20 {
        publish(&node, "<later>").await;
    }
    let (mut socket, position) = follow(&node, &first["position"]).await;
    assert!(position.is_null());
    while !next(&mut socket).await["message"].to_string().contains("waxwing_gap") {}
    let path = format!("/v1/events?app=shop&signed_stream_name={}", signed("shop", STREAM));
    let header = format!("last-event-id: {}\r\n", first["position"].as_str().unwrap());
    let mut events = EventSource::open(node.web, &path, &header).await;
    let action = async { while !events.next().await.unwrap().1.contains("waxwing_gap") {} };
    within("the event stream has the action", action).await;
}

#[tokio::test]
async fn returning_pages_refresh_at_limited_pace() {
    let file = b"[[app]]\nname = 'shop'\nturbo = { refresh = true, refresh_rate = 4 }";
    let (node, mut sockets) = (AppNode::start(file).await, Vec::new());
    let clock = Clock::new();
    let began = clock.now();
    for _ in 0..5 {
        sockets.push(follow(&node, &json!("lost")).await.0);
    }
    for socket in &mut sockets {
        assert!(next(socket).await["message"].to_string().contains("refresh"));
    }
    let took = clock.now().since(began);
    assert!(took >= Duration::from_millis(990), "{took:?}");
}

#[tokio::test]
async fn large_frame_receives_disconnect() {
    let node = AppNode::start(FILE).await;
    let mut socket = connect(&node).await;
    socket.send([command("subscribe", &"x".repeat(70_000))]).await.unwrap();
    assert_eq!(next(&mut socket).await["reason"], "invalid_request");
}

#[tokio::test]
async fn killed_node_causes_gap_action() {
    assert!(after_loss(b"[[app]]\nname = 'shop'\nturbo = {}").await.contains("waxwing_gap"));
}

#[tokio::test]
async fn killed_node_causes_refresh_if_requested() {
    let file = b"[[app]]\nname = 'shop'\nturbo = { refresh = true }";
    assert!(after_loss(file).await.contains("refresh"));
}

/// The message that a page receives when another node dies.
async fn after_loss(file: &[u8]) -> String {
    let a = AppNode::start_with(file, &["--name=a"]).await;
    let mut b = AppNode::start_with(file, &["--name=b", &format!("--join={}", a.peer)]).await;
    let mut socket = connect(&a).await;
    socket.send([command("subscribe", &identifier(TURBO, "shop", STREAM))]).await.unwrap();
    assert_eq!(next(&mut socket).await["type"], "confirm_subscription");
    publish(&b, "<b>").await;
    while next(&mut socket).await["message"] != "<b>" {}
    b.process.kill9();
    next(&mut socket).await["message"].to_string()
}

#[tokio::test]
async fn signed_pages_get_replays_only_while_connected() {
    // More messages of 64 KiB than the buffers of the operating system hold.
    const BURST: usize = 200;
    let file = b"[[app]]\nname = 'shop'\nturbo = {}\npusher = {}\n\
        rule = [{ pattern = '*', history = '1000 10m 64MB' }]";
    let node = AppNode::start_with(file, &["--name=a", "--limits-mailbox-stall=10m"]).await;
    let open = async || {
        let (mut turbo, mut pusher) = (connect(&node).await, Page::connect(&node).await);
        turbo.send([command("subscribe", &identifier(TURBO, "shop", STREAM))]).await.unwrap();
        assert_eq!(next(&mut turbo).await["type"], "confirm_subscription");
        pusher.subscribe(STREAM, None).await;
        (turbo, pusher)
    };
    let text = |n: usize| format!("{n}{}", "x".repeat(64 << 10));

    let mut slow = open().await;
    for n in 0..BURST {
        publish_event(&node, STREAM, &text(n)).await;
    }
    let mut returned = open().await;
    publish_event(&node, STREAM, &text(BURST)).await;
    for ((turbo, pusher), first) in [(&mut slow, 0), (&mut returned, BURST)] {
        for n in first..=BURST {
            let received = [next(turbo).await["message"].take(), pusher.expect("changed").await];
            assert!(received.iter().all(|it| *it == text(n)), "message {n} is missing");
        }
    }
}
