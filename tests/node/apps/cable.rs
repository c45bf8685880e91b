//! Tests of the calls that run Rails' connection and channel classes. A backend stands in for the gem.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use cluster_tests::http::get;
use cluster_tests::ports::reserve_tcp;
use cluster_tests::wait::{eventually, until};
use cluster_tests::websocket::{UPGRADE, WebSocket};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use waxwing_rights::signatures::sign;

use super::turbo::{TURBO, command, next, signed_with, turbo_secret};
use super::{AppNode, key, secret};
use crate::backend::Backend;

const CHAT: &str = r#"{"channel":"ChatChannel"}"#;
const COOKIE: &str = "session=canary-of-a-cookie";

/// Records the calls. The state of a subscription is its number of actions.
#[derive(Clone)]
struct Rails {
    address: SocketAddr,
    calls: Arc<Mutex<Vec<Value>>>,
    /// A request with the word `slow` waits until this is closed.
    gate: Arc<Semaphore>,
}

impl Rails {
    fn new() -> Self {
        Self { address: reserve_tcp(), calls: Arc::default(), gate: Arc::new(Semaphore::new(0)) }
    }

    fn file(&self) -> Vec<u8> {
        let handler = format!("http://{}/waxwing", self.address);
        format!("[[app]]\nname = 'shop'\nnamespaces = ['default', 't-*']\nhandler = '{handler}'\nturbo = {{ requests = 2 }}").into()
    }

    async fn start(&self) -> Backend {
        let (rails, secrets) = (self.clone(), [secret().app_secret("shop", 1).handler_secret()]);
        Backend::start_raw(self.address, &secrets, move |calls| rails.clone().respond(calls)).await
    }

    async fn respond(self, calls: Value) -> (u16, Vec<u8>) {
        let calls = calls.as_array().unwrap();
        self.calls.lock().unwrap().extend(calls.iter().cloned());
        if calls.iter().any(|call| call.to_string().contains("slow")) {
            assert!(self.gate.acquire().await.is_err());
        }
        let status = if calls.iter().any(|call| call["data"] == "crash") { 502 } else { 200 };
        // Like the gem, it runs only the beginning of a long list.
        let again = calls.iter().skip(8).map(|_| json!({ "status": "again" }));
        (status, Value::from_iter(calls.iter().take(8).map(answer).chain(again)).to_string().into())
    }

    fn calls(&self, command: &str) -> Vec<Value> {
        self.calls.lock().unwrap().iter().filter(|it| it["command"] == command).cloned().collect()
    }

    async fn until(&self, command: &str) -> Value {
        let first = async || self.calls(command).first().cloned().ok_or_else(String::new);
        eventually(&format!("Rails receives {command}"), first).await
    }
}

fn answer(call: &Value) -> Value {
    let identifier = &call["identifier"];
    let actions = call["state"].as_str().map_or(0, |it| it.parse::<u32>().unwrap());
    match (call["command"].as_str().unwrap(), call["headers"]["cookie"].as_str()) {
        ("connect", Some(COOKIE)) => {
            json!({ "status": "ok", "connection": "ann", "streams": ["action_cable/ann"] })
        }
        ("subscribe", _) if *identifier == CHAT => {
            json!({ "status": "ok", "state": "0", "streams": ["chat"], "leave": true })
        }
        ("connect", None) | ("subscribe", _) => json!({ "status": "rejected" }),
        ("message", _) => {
            let mut answer = json!({
                "status": "ok", "state": (actions + 1).to_string(),
                "frames": [{ "identifier": identifier, "message": actions + 1 }],
            });
            match call["data"].as_str() {
                Some("move") => answer["streams"] = json!(["other"]),
                Some("tick") => answer["timers"] = json!([600_000, 1]),
                _ => {}
            }
            answer
        }
        // For a connect with another cookie, this is a handler that accepts every call.
        _ => json!({ "status": "ok" }),
    }
}

async fn open(node: &AppNode, path: &str, cookie: Option<&str>) -> WebSocket {
    let cookie = cookie.map(|it| format!("Cookie: {it}\r\n")).unwrap_or_default();
    let io = TcpStream::connect(node.web).await.unwrap();
    WebSocket::request(io, path, &format!("{UPGRADE}{cookie}")).await.unwrap().1
}

async fn open_checked(node: &AppNode) -> WebSocket {
    open(node, "/cable/shop?classes=1", Some(COOKIE)).await
}

async fn chat(node: &AppNode) -> WebSocket {
    let mut socket = open_checked(node).await;
    assert_eq!(next(&mut socket).await["type"], "welcome");
    socket.send([command("subscribe", CHAT), command("subscribe", CHAT)]).await.unwrap();
    assert_eq!(next(&mut socket).await["type"], "confirm_subscription");
    socket
}

async fn act(socket: &mut WebSocket, data: &str) {
    let action = json!({ "command": "message", "identifier": CHAT, "data": data });
    socket.send([action.to_string()]).await.unwrap();
}

async fn publish(node: &AppNode, stream: &str, payload: &str) {
    let line = format!("POST /v1/topics/{}/publish?confirm=cluster", stream.replace('/', "%2F"));
    assert_eq!(node.call(&key("shop", 1), "default", &line, payload).await.0, 200);
}

#[tokio::test]
async fn checked_name_opens_only_after_rails_accepts() {
    let rails = Rails::new();
    let (node, _backend) = (AppNode::start(&rails.file()).await, rails.start().await);
    let name = signed_with(&sign(&turbo_secret("shop"), b"checked by Rails"), "inbox");
    let identifier = json!({ "channel": TURBO, "signed_stream_name": name }).to_string();
    for (path, cookie, expected) in [
        ("/cable/shop?classes=1", Some(COOKIE), "confirm_subscription"),
        ("/cable/shop", Some(COOKIE), "reject_subscription"),
        ("/cable/shop?classes=1", None, "disconnect"),
        ("/cable/shop?classes=1", Some("session=other"), "disconnect"),
    ] {
        let mut socket = open(&node, path, cookie).await;
        socket.send([command("subscribe", &identifier)]).await.unwrap();
        let mut frame = next(&mut socket).await;
        if frame["type"] == "welcome" {
            frame = next(&mut socket).await;
        }
        assert_eq!(frame["type"], expected, "{path} {cookie:?}");
    }
    assert!(rails.calls("subscribe").is_empty());
    let path = format!("/v1/events?app=shop&signed_stream_name={name}");
    assert_eq!(get(node.web, &path).await.unwrap().status, 403);
    assert!(!node.log().contains("canary"));
}

#[tokio::test]
async fn call_names_only_a_tenant() {
    let rails = Rails::new();
    let (node, _backend) = (AppNode::start(&rails.file()).await, rails.start().await);
    for (app, expected) in [("shop", Value::Null), ("shop.t-1", json!("t-1"))] {
        let mut socket = open(&node, &format!("/cable/{app}?classes=1"), Some(COOKIE)).await;
        assert_eq!(next(&mut socket).await["type"], "welcome");
        assert_eq!(rails.calls("connect").pop().unwrap()["tenant"], expected);
    }
}

#[tokio::test]
async fn busy_page_delays_no_refresh_of_others() {
    let rails = Rails::new();
    let file = String::from_utf8(rails.file()).unwrap().replace("requests", "refresh_rate");
    let (node, _backend) = (AppNode::start(file.as_bytes()).await, rails.start().await);
    let name = signed_with(&turbo_secret("shop"), "inbox");
    let identifier = json!({ "channel": TURBO, "signed_stream_name": name }).to_string();
    let lost = json!({ "command": "subscribe", "identifier": identifier, "since": "lost" });
    let mut pages = [chat(&node).await, chat(&node).await, chat(&node).await];
    for (at, page) in pages.iter_mut().enumerate() {
        page.send([lost.to_string()]).await.unwrap();
        assert_eq!(next(page).await["type"], "confirm_subscription");
        if at == 1 {
            act(page, "slow").await;
        }
    }
    assert!(next(&mut pages[2]).await["message"].to_string().contains("waxwing_gap"));
    rails.gate.close();
    assert_eq!(next(&mut pages[1]).await["message"], 1, "the action was still running");
}

#[tokio::test]
async fn answers_change_state_streams_and_timers() {
    let rails = Rails::new();
    let (node, _backend) = (AppNode::start(&rails.file()).await, rails.start().await);
    let mut socket = chat(&node).await;
    publish(&node, "chat", r#"{"text":"hi"}"#).await;
    assert_eq!(next(&mut socket).await, json!({ "identifier": CHAT, "message": { "text": "hi" } }));
    act(&mut socket, "move").await;
    assert_eq!(next(&mut socket).await["message"], 1);
    publish(&node, "chat", "true").await;
    publish(&node, "other", "[7]").await;
    assert_eq!(next(&mut socket).await["message"], json!([7]));
    act(&mut socket, "tick").await;
    let tick = rails.until("tick").await;
    assert_eq!(
        [&tick["timer"], &tick["state"], &tick["connection"]],
        [&json!(1), &json!("2"), &json!("ann")]
    );
    // A timer that is always due leaves room for the page's commands.
    socket.send([command("unsubscribe", CHAT)]).await.unwrap();
    assert_eq!(rails.until("unsubscribe").await["state"], "2");
    assert_eq!(rails.calls("subscribe").len(), 1);
}

#[tokio::test]
async fn remote_disconnect_closes_socket_and_leaves() {
    let rails = Rails::new();
    let (node, _backend) = (AppNode::start(&rails.file()).await, rails.start().await);
    let mut socket = chat(&node).await;
    publish(&node, "action_cable/ann", r#"{"type":"disconnect","reconnect":false}"#).await;
    let expected = json!({ "type": "disconnect", "reason": "remote", "reconnect": false });
    assert_eq!(next(&mut socket).await, expected);
    assert!(socket.text().await.is_err());
    assert_eq!(rails.until("disconnect").await["subscriptions"][0]["identifier"], CHAT);
}

#[tokio::test]
async fn restart_of_rails_delays_actions_and_welcomes() {
    let rails = Rails::new();
    let (node, backend) = (AppNode::start(&rails.file()).await, rails.start().await);
    let mut socket = chat(&node).await;
    drop(backend);
    until("Rails is down", async || TcpStream::connect(rails.address).await.is_err()).await;
    let mut late = open_checked(&node).await;
    assert!(late.text().await.unwrap().contains("ping"));
    act(&mut socket, "speak").await;
    publish(&node, "chat", "true").await;
    assert_eq!(next(&mut socket).await["message"], true);
    let _backend = rails.start().await;
    assert_eq!(next(&mut socket).await["message"], 1);
    assert_eq!(next(&mut late).await["type"], "welcome");
    act(&mut socket, "crash").await;
    assert_eq!(next(&mut socket).await["reconnect"], true);
    assert_eq!(rails.calls("message").len(), 2, "no action is repeated");
}

#[tokio::test]
async fn storm_of_connects_uses_few_requests() {
    let rails = Rails::new();
    let (node, _backend) = (AppNode::start(&rails.file()).await, rails.start().await);
    let mut sockets = Vec::new();
    for _ in 0..80 {
        sockets.push(open(&node, "/cable/shop?classes=1&slow", Some(COOKIE)).await);
    }
    assert!(sockets[79].text().await.unwrap().contains("ping"));
    assert_eq!(rails.calls("connect").len(), 2);
    rails.gate.close();
    for socket in &mut sockets {
        assert_eq!(next(socket).await["type"], "welcome");
    }
}

#[tokio::test]
async fn page_that_leaves_during_action_keeps_its_state() {
    let rails = Rails::new();
    let (node, _backend) = (AppNode::start(&rails.file()).await, rails.start().await);
    let mut socket = chat(&node).await;
    act(&mut socket, "slow").await;
    rails.until("message").await;
    publish(&node, "action_cable/ann", r#"{"type":"disconnect"}"#).await;
    assert_eq!(next(&mut socket).await["type"], "disconnect");
    rails.gate.close();
    assert_eq!(rails.until("disconnect").await["subscriptions"][0]["state"], "1");
}

#[tokio::test]
async fn other_node_sends_disconnect_after_kill() {
    let (rails, linger) = (Rails::new(), "--presence-linger=1s");
    let _backend = rails.start().await;
    let a = AppNode::start_with(&rails.file(), &["--name=a", linger]).await;
    let seed = format!("--join={}", a.peer);
    let mut b = AppNode::start_with(&rails.file(), &["--name=b", linger, &seed]).await;
    let (mut survivor, mut socket) = (chat(&a).await, chat(&b).await);
    act(&mut socket, "speak").await;
    assert_eq!(next(&mut socket).await["message"], 1);
    publish(&b, "chat", "true").await;
    assert_eq!(next(&mut survivor).await["message"], true);
    // A record is a presence, so it arrives no later than one that follows it.
    let (key, presence) = (key("shop", 1), "/v1/topics/later/presence");
    assert_eq!(b.call(&key, "default", &format!("PUT {presence}/ann/1"), "{}").await.0, 200);
    let list = async || a.call(&key, "default", &format!("GET {presence}"), "").await.1;
    until("the presence arrives", async || list().await.contains("ann")).await;
    b.process.kill9();
    assert_eq!(
        next(&mut survivor).await["reconnect"],
        true,
        "a channel class has no frame for a loss"
    );
    let has_state = |call: &Value| call["subscriptions"][0]["state"] == "1";
    until("Rails receives the disconnect", async || {
        rails.calls("disconnect").iter().any(has_state)
    })
    .await;
}

#[tokio::test]
async fn end_of_development_node_sends_disconnect() {
    let rails = Rails::new();
    let _backend = rails.start().await;
    let mut node = AppNode::start_with(&rails.file(), &["--name=a", "--exit-with-parent"]).await;
    let _socket = chat(&node).await;
    node.process.close_input();
    until("the node ends", async || node.process.exited().is_some()).await;
    assert_eq!(rails.calls("disconnect").len(), 1);
}
