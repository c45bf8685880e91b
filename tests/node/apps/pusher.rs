//! Tests of Pusher's protocol, above all with input that its libraries never send.

use std::time::Duration;

use cluster_tests::browser::sign_token;
use cluster_tests::http::{exchange, request};
use cluster_tests::wait::{until, within};
use cluster_tests::websocket::{UPGRADE, WebSocket};
use md5::{Digest as _, Md5};
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use waxwing_base::types::Namespace;
use waxwing_rights::signatures::{SignatureScheme, sign, tenant_secret};
use waxwing_runtime::supervise::Clock;

use super::{AppNode, key, secret};

const FILE: &str = r#"[[app]]
name = "blog"
namespaces = ["blog"]
pusher = {}

[[app]]
name = "shop"
namespaces = ["default", "tenant-*"]
payload = 1000
pusher = { public = ["news"] }
rule = [
  { pattern = "*", client_events = ["client-typing", "paid"] },
  { pattern = "private-closed", join = "off" },
]
"#;
const SUBSCRIBED: &str = "pusher_internal:subscription_succeeded";

/// Signs with the secret of a key such as `shop` or `shop.tenant-7`.
fn signature(key: &str, text: &str) -> String {
    let of_app = |app| SignatureScheme::Pusher.secret(&secret().app_secret(app, 1));
    let secret = match key.split_once('.') {
        Some((app, tenant)) => tenant_secret(&of_app(app), &Namespace::parse(tenant).unwrap()),
        None => of_app(key),
    };
    sign(&secret, text.as_bytes())
}

pub(super) struct Page {
    socket: WebSocket,
    id: String,
    /// The key whose secret signs the page's channels.
    signer: &'static str,
}

impl Page {
    async fn open(node: &AppNode, path: &str) -> Self {
        let socket = WebSocket::connect(node.web, path).await.unwrap();
        Self { socket, id: String::new(), signer: "" }
    }

    pub(super) async fn connect(node: &AppNode) -> Self {
        Self::with_key(node, "shop").await
    }

    async fn with_key(node: &AppNode, key: &'static str) -> Self {
        let mut page = Self::open(node, &format!("/app/{key}?protocol=7")).await;
        let welcome = page.expect("pusher:connection_established").await;
        Self { id: welcome["socket_id"].as_str().unwrap().to_owned(), signer: key, ..page }
    }

    pub(super) async fn send(&mut self, event: &str, channel: &str, data: Value) {
        let frame = json!({ "event": event, "channel": channel, "data": data });
        self.socket.send([frame.to_string()]).await.unwrap();
    }

    /// Returns the data of the next frame, which must have this event.
    pub(super) async fn expect(&mut self, event: &str) -> Value {
        let text = within(event, self.socket.text()).await.unwrap();
        let frame: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(frame["event"], event, "{frame}");
        let inner = frame["data"].as_str().and_then(|text| serde_json::from_str(text).ok());
        inner.unwrap_or_else(|| frame["data"].clone())
    }

    pub(super) async fn expect_nothing(&mut self) {
        self.send("pusher:ping", "", json!({})).await;
        self.expect("pusher:pong").await;
    }

    async fn request_channel(&mut self, channel: &str, user: Option<u32>) {
        self.request_as(channel, user.map(|id| json!({ "user_id": id, "user_info": [id] }))).await;
    }

    async fn request_as(&mut self, channel: &str, member: Option<Value>) {
        let data = member.map(|member| member.to_string());
        let text =
            Vec::from_iter([&*self.id, channel].into_iter().chain(data.as_deref())).join(":");
        let auth = format!("shop:{}", signature(self.signer, &text));
        let data = json!({ "channel": channel, "auth": auth, "channel_data": data });
        self.send("pusher:subscribe", "", data).await;
    }

    pub(super) async fn subscribe(&mut self, channel: &str, user: Option<u32>) -> Value {
        self.request_channel(channel, user).await;
        self.expect(SUBSCRIBED).await
    }
}

/// The request line for a POST with `key` that `signer` has signed `age_s` seconds ago.
fn signed_post(key: &str, signer: &str, path: &str, body: &str, age_s: u64) -> String {
    let (time, md5) = (Clock::new().unix_ms() / 1_000 - age_s, hex::encode(Md5::digest(body)));
    let query = format!("auth_key={key}&auth_timestamp={time}&auth_version=1.0&body_md5={md5}");
    let signature = signature(signer, &format!("POST\n/apps/1/{path}\n{query}"));
    format!("POST /prefix/apps/1/{path}?{query}&auth_signature={signature}")
}

async fn post(node: &AppNode, path: &str, body: Value) -> u16 {
    post_with(node, "shop", path, body).await
}

async fn post_with(node: &AppNode, key: &str, path: &str, body: Value) -> u16 {
    let body = body.to_string();
    request(node.web, &signed_post(key, key, path, &body, 0), "", &body).await.unwrap().status
}

async fn get(node: &AppNode, path: &str) -> Value {
    let query = format!("auth_key=shop&auth_timestamp={}", Clock::new().unix_ms() / 1_000);
    let signature = signature("shop", &format!("GET\n/apps/1/{path}\n{query}"));
    let line = format!("GET /apps/1/{path}?{query}&auth_signature={signature}");
    let body = request(node.web, &line, "", "").await.unwrap().body;
    // An error is plain text.
    serde_json::from_str(&body).unwrap_or(Value::String(body))
}

async fn trigger(node: &AppNode, channel: &str, data: &str) {
    let event = json!({ "name": "changed", "channel": channel, "data": data });
    assert_eq!(post(node, "events", event).await, 200);
}

/// Publishes the event `changed` with Waxwing's own API, and waits for all confirmations.
pub(super) async fn publish_event(node: &AppNode, channel: &str, text: &str) {
    let line = format!("POST /v1/topics/{channel}/publish?confirm=cluster");
    let headers = format!("authorization: Bearer {}\r\nwaxwing-event: changed\r\n", key("shop", 1));
    let (status, answer) = exchange(node.http, &line, &headers, &json!(text).to_string()).await;
    assert_eq!(status, 200, "{answer}");
}

fn token(mut claims: Value) -> String {
    let now = Clock::new().unix_ms() / 1_000;
    (claims["iss"], claims["aud"]) = (json!("shop"), json!("waxwing"));
    (claims["iat"], claims["exp"]) = (json!(now), json!(now + 600));
    sign_token(&secret().app_secret("shop", 1).token_secret(), &claims)
}

/// Sends an event as a page with a token and without a user.
async fn send_with_token(node: &AppNode, channel: &str, event: &str) {
    let token = token(json!({ "subscribe": ["*"] }));
    let line = format!("POST /api/broadcast/{channel}/events/{event}?token={token}");
    let answer = request(node.web, &line, "content-type: application/json\r\n", "{}").await;
    assert_eq!(answer.unwrap().status, 202);
}

#[tokio::test]
async fn bad_connection_receives_the_protocols_code() {
    let node = AppNode::start(FILE.as_bytes()).await;
    for (path, code) in
        [("/app/other", 4001), ("/app/shop.blog", 4001), ("/app/shop?protocol=8", 4007)]
    {
        assert_eq!(Page::open(&node, path).await.expect("pusher:error").await["code"], code);
    }
}

#[tokio::test]
async fn large_frame_receives_error_and_close() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let mut page = Page::connect(&node).await;
    page.send("client-typing", "news", "x".repeat(70_000).into()).await;
    assert!(page.expect("pusher:error").await.to_string().contains("too large"));
    let close = within("the node closes", page.socket.next()).await.unwrap();
    assert!(close.is_close() && close.to_string().contains("too large"), "{close:?}");
}

#[tokio::test]
async fn refused_subscription_opens_nothing() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let (mut page, other) = (Page::connect(&node).await, Page::connect(&node).await);
    let id = page.id.clone();
    for (channel, app, signed, status) in [
        ("private-a", "shop", format!("{}:private-a", other.id), 401),
        ("private-a", "blog", format!("{id}:private-a"), 401),
        ("private-a", "shop", format!("{id}:private-b"), 401),
        ("private-*", "shop", format!("{id}:private-*"), 400),
        ("room:1", "shop", format!("{id}:room:1"), 400),
        ("presence-a", "shop", format!("{id}:presence-a"), 400),
        ("private-closed", "shop", format!("{id}:private-closed"), 403),
        ("unlisted", "shop", String::new(), 403),
        ("#server-to-user-7", "shop", format!("{id}:#server-to-user-7"), 403),
    ] {
        let auth = format!("shop:{}", signature(app, &signed));
        page.send("pusher:subscribe", "", json!({ "channel": channel, "auth": auth })).await;
        assert_eq!(page.expect("pusher:subscription_error").await["status"], status, "{signed}");
    }
    let sign_in = json!({ "auth": "shop:00", "user_data": r#"{"id":"7"}"# });
    page.send("pusher:signin", "", sign_in).await;
    assert_eq!(page.expect("pusher:error").await["code"], 4009);
    for channel in ["private-a", "presence-a", "private-closed", "unlisted", "#server-to-user-7"] {
        trigger(&node, channel, "secret").await;
    }
    page.expect_nothing().await;
}

#[tokio::test]
async fn only_allowed_client_events_reach_others() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let (mut ann, mut bob) = (Page::connect(&node).await, Page::connect(&node).await);
    for channel in ["private-a", "news", "private-encrypted-a"] {
        ann.subscribe(channel, None).await;
        bob.subscribe(channel, None).await;
    }
    bob.subscribe("private-b", None).await;
    for (event, channel) in [
        ("client-typing", "private-b"),
        ("client-typing", "news"),
        ("client-typing", "private-encrypted-a"),
        ("pusher_internal:member_added", "private-a"),
    ] {
        ann.send(event, channel, json!({})).await;
        ann.expect("pusher:error").await;
    }
    ann.send("client-unlisted", "private-a", json!({})).await;
    assert!(ann.expect("pusher:error").await.to_string().contains("client-unlisted"));
    let headers =
        format!("authorization: Bearer {}\r\nwaxwing-event: pusher:error\r\n", key("shop", 1));
    let internal = request(node.http, "POST /v1/topics/private-a/publish", &headers, "{}").await;
    assert_eq!(internal.unwrap().status, 200);
    send_with_token(&node, "private-a", "paid").await;
    trigger(&node, "private-a", "last").await;
    assert_eq!(bob.expect("changed").await, "last");
}

#[tokio::test]
async fn large_client_event_is_refused_alone() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let (mut ann, mut bob) = (Page::connect(&node).await, Page::connect(&node).await);
    ann.subscribe("private-a", None).await;
    bob.subscribe("private-a", None).await;
    // The node reads these together.
    let all = [json!(1), json!(null), json!("x".repeat(2_000)), json!({ "a": 2 })];
    let frame = |data| json!({ "event": "client-typing", "channel": "private-a", "data": data });
    ann.socket.send(all.iter().map(|data| frame(data).to_string())).await.unwrap();
    for at in [0, 1, 3] {
        assert_eq!(bob.expect("client-typing").await, all[at]);
    }
    ann.expect("pusher:error").await;
    ann.expect_nothing().await;
}

#[tokio::test]
async fn refused_request_publishes_nothing() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let mut page = Page::connect(&node).await;
    page.subscribe("news", None).await;
    let event = json!({ "name": "changed", "channel": "news", "data": "1" });
    let body = &*event.to_string();
    for (app, signed_body, age_s) in [("blog", body, 0), ("shop", "{}", 0), ("shop", body, 700)] {
        let line = signed_post("shop", app, "events", signed_body, age_s);
        assert_eq!(request(node.web, &line, "", body).await.unwrap().status, 401, "{line}");
    }
    for (member, value, status) in [
        ("channels", json!(["n*"]), 400),
        ("name", json!(SUBSCRIBED), 400),
        ("socket_id", json!("undefined"), 400),
        ("data", json!("x".repeat(2_000)), 413),
    ] {
        let mut changed = event.clone();
        changed[member] = value;
        assert_eq!(post(&node, "events", changed).await, status, "{member}");
    }
    let large = json!({ "name": "changed", "channel": "news", "data": "x".repeat(2_000) });
    assert_eq!(post(&node, "batch_events", json!({ "batch": [event, large] })).await, 413);
    trigger(&node, "news", "last").await;
    assert_eq!(page.expect("changed").await, "last");
}

#[tokio::test]
async fn event_skips_the_named_socket() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let (mut ann, mut bob) = (Page::connect(&node).await, Page::connect(&node).await);
    ann.subscribe("news", None).await;
    bob.subscribe("news", None).await;
    let event = json!({ "name": "changed", "channel": "news", "data": "1", "socket_id": ann.id });
    assert_eq!(post(&node, "events", event).await, 200);
    bob.expect("changed").await;
    ann.expect_nothing().await;
}

#[tokio::test]
async fn fast_client_events_receive_rate_error() {
    let node = AppNode::start_with(FILE.as_bytes(), &["--name=a", "--limits-web-events=1"]).await;
    let mut page = Page::connect(&node).await;
    page.subscribe("private-a", None).await;
    let frame = json!({ "event": "client-typing", "channel": "private-a" }).to_string();
    page.socket.send(vec![frame; 20]).await.unwrap();
    assert_eq!(page.expect("pusher:error").await["code"], 4301);
}

#[tokio::test]
async fn user_receives_only_own_events() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let (mut page, user) = (Page::connect(&node).await, r#"{"id":"7"}"#);
    let auth = format!("shop:{}", signature("shop", &format!("{}::user::{user}", page.id)));
    page.send("pusher:signin", "", json!({ "auth": auth, "user_data": user })).await;
    page.expect("pusher:signin_success").await;
    page.request_channel("#server-to-user-8", None).await;
    assert_eq!(page.expect("pusher:subscription_error").await["status"], 403);
    page.subscribe("#server-to-user-7", None).await;
    trigger(&node, "#server-to-user-8", "other").await;
    trigger(&node, "#server-to-user-7", "own").await;
    assert_eq!(page.expect("changed").await, "own");
}

#[tokio::test]
async fn tenant_has_own_secret_and_channels() {
    let (node, own) = (AppNode::start(FILE.as_bytes()).await, "shop.tenant-7");
    let mut page = Page::with_key(&node, own).await;
    for signer in ["shop", "shop.tenant-8"] {
        page.signer = signer;
        page.request_channel("private-a", None).await;
        assert_eq!(page.expect("pusher:subscription_error").await["status"], 401, "{signer}");
    }
    page.signer = own;
    page.subscribe("private-a", None).await;
    for key in ["shop", "shop.tenant-8", own] {
        let event = json!({ "name": "changed", "channel": "private-a", "data": key });
        assert_eq!(post_with(&node, key, "events", event).await, 200);
    }
    assert_eq!(page.expect("changed").await, own);
}

#[tokio::test]
async fn full_quota_is_logged_and_delays_reconnect() {
    let node = AppNode::start(format!("{FILE}sessions = 1").as_bytes()).await;
    let (mut ann, mut bob) = (Page::connect(&node).await, Page::connect(&node).await);
    ann.subscribe("news", None).await;
    let clock = Clock::new();
    let start = clock.now();
    bob.request_channel("news", None).await;
    until("the log has the refusal", async || node.log().contains("refused a client")).await;
    assert_eq!(bob.expect("pusher:error").await["code"], 4100);
    assert!(clock.now().since(start) >= Duration::from_secs(10));
}

#[tokio::test]
async fn long_list_of_members_arrives_complete() {
    // The replicator splits a list at 256 KiB.
    const MEMBERS: usize = 80;
    let (node, mut pages) = (AppNode::start(FILE.as_bytes()).await, Vec::new());
    for id in 1..=MEMBERS {
        let mut page = Page::connect(&node).await;
        let member = json!({ "user_id": id, "user_info": "x".repeat(4_000) });
        page.request_as("presence-a", Some(member)).await;
        assert_eq!(page.expect(SUBSCRIBED).await["presence"]["count"], id);
        pages.push(page);
    }
}

#[tokio::test]
async fn cache_survives_a_kill_only_with_store() {
    let file = b"[[app]]\nname = 'shop'\npusher = {}\n\
        rule = [{ pattern = 'private-cache-stored', latest = true, store = true }]";
    let dir = tempfile::tempdir().unwrap();
    let data_dir = format!("--data-dir={}", dir.path().display());
    let mut node = AppNode::start_with(file, &["--name=a", &data_dir]).await;
    for text in ["old", "new"] {
        publish_event(&node, "private-cache-memory", text).await;
        publish_event(&node, "private-cache-stored", text).await;
    }
    node.process.kill9();

    let node = AppNode::start_with(file, &["--name=a", &data_dir]).await;
    let mut page = Page::connect(&node).await;
    page.subscribe("private-cache-stored", None).await;
    assert_eq!(page.expect("changed").await, "new");
    page.subscribe("private-cache-memory", None).await;
    page.expect("pusher:cache_miss").await;
}

#[tokio::test]
async fn cache_has_the_backends_last_event() {
    let (node, channel) = (AppNode::start(FILE.as_bytes()).await, "private-cache-a");
    let (mut ann, mut bob) = (Page::connect(&node).await, Page::connect(&node).await);
    ann.subscribe(channel, None).await;
    ann.expect("pusher:cache_miss").await;
    for data in ["old", "new"] {
        trigger(&node, channel, data).await;
        assert_eq!(ann.expect("changed").await, data);
    }
    ann.send("client-typing", channel, json!({})).await;
    ann.expect_nothing().await;
    send_with_token(&node, channel, "client-typing").await;
    ann.expect("client-typing").await;
    let of_user = token(json!({ "sub": "eve", "publish": ["*"] }));
    let line = format!("POST /v1/topics/{channel}/publish");
    assert_eq!(node.call(&of_user, "default", &line, "{}").await.0, 200);
    bob.subscribe(channel, None).await;
    assert_eq!(bob.expect("changed").await, "new");
    bob.expect_nothing().await;
}

#[tokio::test]
async fn full_channel_admits_only_its_members() {
    let node =
        AppNode::start_with(FILE.as_bytes(), &["--name=a", "--limits-web-presences=1"]).await;
    let (mut first, mut second) = (Page::connect(&node).await, Page::connect(&node).await);
    let list = first.subscribe("presence-a", Some(7)).await;
    assert_eq!(list["presence"], json!({ "count": 1, "ids": ["7"], "hash": { "7": [7] } }));
    second.request_channel("presence-a", Some(8)).await;
    assert_eq!(second.expect("pusher:subscription_error").await["status"], 429);
    trigger(&node, "presence-a", "1").await;
    assert_eq!(second.subscribe("presence-a", Some(7)).await, list);
}

#[tokio::test]
async fn termination_ends_only_that_users_connections() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let (mut ann, mut bob) = (Page::connect(&node).await, Page::connect(&node).await);
    ann.subscribe("news", None).await;
    ann.subscribe("presence-a", Some(7)).await;
    bob.subscribe("presence-b", Some(8)).await;
    assert_eq!(post(&node, "users/7/terminate_connections", json!({})).await, 200);
    assert_eq!(ann.expect("pusher:error").await["code"], 4009);
    Page::connect(&node).await.subscribe("presence-a", Some(7)).await;
    bob.expect_nothing().await;
}

#[tokio::test]
async fn removal_from_one_topic_makes_page_reconnect() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let mut page = Page::connect(&node).await;
    page.subscribe("presence-a", Some(7)).await;
    let headers =
        format!("authorization: Bearer {}\r\ncontent-type: application/json\r\n", key("shop", 1));
    let body = r#"{"user":"7","topic":"presence-a"}"#;
    assert_eq!(request(node.http, "POST /v1/remove", &headers, body).await.unwrap().status, 200);
    let code = page.expect("pusher:error").await["code"].as_u64().unwrap();
    assert!((4100..4300).contains(&code), "pusher-js gives up after {code}");
}

#[tokio::test]
async fn new_secret_makes_pages_reconnect() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let mut page = Page::connect(&node).await;
    page.subscribe("presence-a", Some(7)).await;
    std::fs::write(node.file(), format!("{FILE}secrets = [2]")).unwrap();
    assert_eq!(page.expect("pusher:error").await["code"], 4100);
}

#[tokio::test]
async fn offered_subprotocol_is_selected() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let headers = format!("{UPGRADE}sec-websocket-protocol: pusher-channels-protocol-7\r\n");
    let io = TcpStream::connect(node.web).await.unwrap();
    let (head, _) = WebSocket::request(io, "/app/shop", &headers).await.unwrap();
    assert!(head.contains("pusher-channels-protocol-7"), "{head}");
}

#[tokio::test]
async fn only_changed_user_info_replaces_the_member() {
    let (node, mut tabs) = (AppNode::start(FILE.as_bytes()).await, Vec::new());
    let mut bob = Page::connect(&node).await;
    bob.subscribe("presence-a", Some(8)).await;
    for name in ["old", "old", "new"] {
        let mut tab = Page::connect(&node).await;
        tab.request_as("presence-a", Some(json!({ "user_id": 7, "user_info": name }))).await;
        assert_eq!(tab.expect(SUBSCRIBED).await["presence"]["hash"]["7"], name);
        tabs.push(tab);
    }
    assert_eq!(bob.expect("pusher_internal:member_added").await["user_info"], "old");
    bob.expect("pusher_internal:member_removed").await;
    assert_eq!(bob.expect("pusher_internal:member_added").await["user_info"], "new");
}

#[tokio::test]
async fn other_node_counts_confirmed_members() {
    let a = AppNode::start_with(FILE.as_bytes(), &["--name=a"]).await;
    let b =
        AppNode::start_with(FILE.as_bytes(), &["--name=b", &format!("--join={}", a.peer)]).await;
    let mut page = Page::connect(&a).await;
    page.subscribe("presence-a", Some(7)).await;
    assert_eq!(get(&b, "channels/presence-a/users").await["users"], json!([{ "id": "7" }]));
    until("b counts the page", async || get(&b, "connections").await["connections"] == 1).await;
}

#[tokio::test]
async fn frozen_node_fails_the_count_of_connections() {
    let is_refused = async || {
        let a = AppNode::start_with(FILE.as_bytes(), &["--name=a"]).await;
        let seed = format!("--join={}", a.peer);
        let b = AppNode::start_with(FILE.as_bytes(), &["--name=b", &seed]).await;
        a.process.stop();
        get(&b, "connections").await == "node a has not sent its count; try again"
    };
    // On a busy machine, the node may be down before the answer. The test then tries other nodes.
    until("b refuses an incomplete count", is_refused).await;
}

#[tokio::test]
async fn cache_follows_the_list_of_members() {
    let node = AppNode::start(FILE.as_bytes()).await;
    for expected in ["pusher:cache_miss", "changed"] {
        let mut page = Page::connect(&node).await;
        page.subscribe("presence-cache-a", Some(7)).await;
        page.expect(expected).await;
        trigger(&node, "presence-cache-a", "1").await;
    }
}

#[tokio::test]
async fn repeated_batch_with_key_arrives_once() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let mut page = Page::connect(&node).await;
    page.subscribe("news", None).await;
    let batch =
        ["a", "b"].map(|data| json!({ "name": "changed", "channel": "news", "data": data }));
    let body = json!({ "batch": batch }).to_string();
    let line = signed_post("shop", "shop", "batch_events", &body, 0);
    for (key, status) in [("k", 200), ("\"k\"", 200), ("\"\"", 400)] {
        let header = format!("idempotency-key: {key}\r\n");
        assert_eq!(request(node.web, &line, &header, &body).await.unwrap().status, status);
    }
    trigger(&node, "news", "last").await;
    for data in ["a", "b", "last"] {
        assert_eq!(page.expect("changed").await, data);
    }
}

#[tokio::test]
async fn failing_webhook_shares_one_request_at_most() {
    const CHANNELS: usize = 30;
    const FAILING: &str = r#""private-a7""#;
    for (option, largest) in [("", 1..=1), ("webhook_batch = 5", 2..=5)] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, (sender, mut bodies)) =
            (listener.local_addr().unwrap(), tokio::sync::mpsc::channel(CHANNELS));
        let hook = axum::routing::post(move |body: String| async move {
            let status = if body.contains(FAILING) { 500 } else { 200 };
            sender.send(body).await.unwrap();
            axum::http::StatusCode::from_u16(status).unwrap()
        });
        let file = format!(
            "[[app]]\nname = 'shop'\n[app.pusher]\nwebhook = 'http://{address}/'\n{option}\n\
             webhook_channels = ['private-a*']"
        );
        let node = AppNode::start(file.as_bytes()).await;
        let mut page = Page::connect(&node).await;
        page.subscribe("private-b", None).await;
        for number in 0..CHANNELS {
            page.request_channel(&format!("private-a{number}"), None).await;
        }
        let receive = async {
            let (mut handled, mut failed) = (Vec::new(), Vec::new());
            while handled.iter().sum::<usize>() < CHANNELS - 1 || failed.len() < 3 {
                let body: String = bodies.recv().await.unwrap();
                assert!(!body.contains("private-b"), "{body}");
                let sizes = if body.contains(FAILING) { &mut failed } else { &mut handled };
                sizes.push(body.matches("channel_occupied").count());
            }
            assert_eq!(failed[1..3], [1, 1], "{option}");
            let most = handled.iter().chain(&failed).max().unwrap();
            assert!(largest.contains(most), "{option}: {handled:?}");
        };
        let backend = axum::serve(listener, axum::Router::new().route("/", hook)).into_future();
        tokio::select! {
                _ = backend => panic!("the backend has ended"),
            () = within("all webhooks arrive", receive) => {}
        }
    }
}
