//! Tests of Pusher's protocol, above all with input that its libraries never send.

use cluster_tests::browser::sign_token;
use cluster_tests::http::request;
use cluster_tests::wait::within;
use cluster_tests::websocket::WebSocket;
use md5::{Digest as _, Md5};
use serde_json::{Value, json};
use waxwing_rights::signatures::{SignatureScheme, sign};
use waxwing_runtime::supervise::Clock;

use super::{AppNode, key, secret};

const FILE: &str = r#"[[app]]
name = "blog"
namespaces = ["blog"]
pusher = {}

[[app]]
name = "shop"
payload = 1000
pusher = { public = ["news"] }
rule = [
  { pattern = "*", client_events = ["client-typing", "paid"] },
  { pattern = "private-closed", join = "off" },
]
"#;
const SUBSCRIBED: &str = "pusher_internal:subscription_succeeded";

fn signature(app: &str, text: &str) -> String {
    sign(&SignatureScheme::Pusher.secret(&secret().app_secret(app, 1)), text.as_bytes())
}

pub(super) struct Page {
    socket: WebSocket,
    id: String,
}

impl Page {
    async fn open(node: &AppNode, path: &str) -> Self {
        Self { socket: WebSocket::connect(node.web, path).await.unwrap(), id: String::new() }
    }

    pub(super) async fn connect(node: &AppNode) -> Self {
        let mut page = Self::open(node, "/app/shop?protocol=7").await;
        let welcome = page.expect("pusher:connection_established").await;
        Self { id: welcome["socket_id"].as_str().unwrap().to_owned(), ..page }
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
        let data = user.map(|id| json!({ "user_id": id, "user_info": [id] }).to_string());
        let text =
            Vec::from_iter([&*self.id, channel].into_iter().chain(data.as_deref())).join(":");
        let auth = format!("shop:{}", signature("shop", &text));
        let data = json!({ "channel": channel, "auth": auth, "channel_data": data });
        self.send("pusher:subscribe", "", data).await;
    }

    pub(super) async fn subscribe(&mut self, channel: &str, user: Option<u32>) -> Value {
        self.request_channel(channel, user).await;
        self.expect(SUBSCRIBED).await
    }
}

/// The request line for a POST that `app` has signed `age_s` seconds ago.
fn signed_post(app: &str, path: &str, body: &str, age_s: u64) -> String {
    let (time, md5) = (Clock::new().unix_ms() / 1_000 - age_s, hex::encode(Md5::digest(body)));
    let query = format!("auth_key=shop&auth_timestamp={time}&auth_version=1.0&body_md5={md5}");
    let signature = signature(app, &format!("POST\n/apps/1/{path}\n{query}"));
    format!("POST /prefix/apps/1/{path}?{query}&auth_signature={signature}")
}

async fn post(node: &AppNode, path: &str, body: Value) -> u16 {
    let body = body.to_string();
    request(node.web, &signed_post("shop", path, &body, 0), "", &body).await.unwrap().status
}

async fn trigger(node: &AppNode, channel: &str, data: &str) {
    let event = json!({ "name": "changed", "channel": channel, "data": data });
    assert_eq!(post(node, "events", event).await, 200);
}

#[tokio::test]
async fn bad_connection_receives_the_protocols_code() {
    let node = AppNode::start(FILE.as_bytes()).await;
    for (path, code) in
        [("/app/other", 4001), ("/app/shop.blog", 4001), ("/app/shop?protocol=8", 4007)]
    {
        assert_eq!(Page::open(&node, path).await.expect("pusher:error").await["code"], code);
    }
    let mut page = Page::connect(&node).await;
    page.send("client-typing", "news", "x".repeat(70_000).into()).await;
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
        ("client-unlisted", "private-a"),
        ("pusher_internal:member_added", "private-a"),
    ] {
        ann.send(event, channel, json!({})).await;
        ann.expect("pusher:error").await;
    }
    let headers =
        format!("authorization: Bearer {}\r\nwaxwing-event: pusher:error\r\n", key("shop", 1));
    let internal = request(node.http, "POST /v1/topics/private-a/publish", &headers, "{}").await;
    assert_eq!(internal.unwrap().status, 200);

    let now = Clock::new().unix_ms() / 1_000;
    let claims = json!({ "iss": "shop", "aud": "waxwing", "iat": now, "exp": now + 600, "subscribe": ["*"] });
    let token = sign_token(&secret().app_secret("shop", 1).token_secret(), &claims);
    let line = format!("POST /api/broadcast/private-a/events/paid?token={token}");
    let of_page = request(node.web, &line, "content-type: application/json\r\n", "{}").await;
    assert_eq!(of_page.unwrap().status, 202);

    // The node reads these together, and refuses only the large one.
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
        let line = signed_post(app, "events", signed_body, age_s);
        assert_eq!(request(node.web, &line, "", body).await.unwrap().status, 401, "{line}");
    }
    for (member, value, status) in [
        ("channels", json!(["n*"]), 400),
        ("name", json!(SUBSCRIBED), 400),
        ("socket_id", json!("undefined"), 400),
        ("data", json!("x".repeat(2_000)), 413),
        ("socket_id", json!(page.id), 200),
    ] {
        let mut changed = event.clone();
        changed[member] = value;
        assert_eq!(post(&node, "events", changed).await, status, "{member}");
    }
    page.expect_nothing().await;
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
async fn removal_and_new_secret_end_connections() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let (mut ann, mut bob) = (Page::connect(&node).await, Page::connect(&node).await);
    ann.subscribe("news", None).await;
    ann.subscribe("presence-a", Some(7)).await;
    bob.subscribe("presence-b", Some(8)).await;
    assert_eq!(post(&node, "users/7/terminate_connections", json!({})).await, 200);
    assert_eq!(ann.expect("pusher:error").await["code"], 4009);
    Page::connect(&node).await.subscribe("presence-a", Some(7)).await;
    bob.expect_nothing().await;
    std::fs::write(node.file(), format!("{FILE}secrets = [2]")).unwrap();
    assert_eq!(bob.expect("pusher:error").await["code"], 4100);
}
