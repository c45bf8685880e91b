//! Tests of single requests: what the port serves, to which pages, and how often.

use std::time::Duration;

use cluster_tests::caller::{Action, Caller};
use cluster_tests::grpc::Session;
use cluster_tests::in_process::TestNode;
use cluster_tests::sse::EventSource;
use futures_util::future::join_all;
use waxwing_node::NodeHandle;
use waxwing_proto::v1;
use waxwing_runtime::supervise::Clock;

use super::{request, setting, start, token};
use crate::rights::Keys;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_request_reaches_the_pages_of_operators() {
    let mut keys = Keys::default();
    let key = keys.add("default", "admin = true");
    let node = start(|config| config.security.access = Some(keys.access())).await;
    let headers = format!("authorization: Bearer {key}\r\n");
    let http = node.bound().http.unwrap();
    let mut lines = vec![format!("CONNECT {http}"), format!("GET http://{http}/status")];
    for path in [
        "/status",
        "/metrics",
        "/v1/publish",
        "/waxwing.v1.Admin/Status",
        "/socket/status",
        "/realtime/v1/metrics",
        "/app/v1/publish",
        "//status",
        "/./status",
        "/%73tatus",
        "/status/",
        "/status?/healthz",
        "/status;/healthz",
        "/status%3F/healthz",
        "/healthz/../status",
        "/healthz%2F..%2Fstatus",
        "/socket/websocket/../../metrics",
        "/v1/topics/../../status",
        "/v1/topics/%2e%2e/%2E%2E/status",
        "/v1/topics/x/presence/../../../../metrics",
        "/v1/topics/..%2F..%2Fstatus",
    ] {
        lines.extend(["GET", "POST", "PUT", "DELETE"].map(|method| format!("{method} {path}")));
    }
    for line in lines {
        let (status, response) = request(&node, &line, &headers, "").await;
        assert!((400..500).contains(&status), "{line}: {response}");
        for secret in ["waxwing_", "incarnation", "uptime"] {
            assert!(!response.contains(secret), "{line}: {response}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn key_reaches_only_its_own_namespace() {
    let mut keys = Keys::default();
    let rights = "publish = [\"*\"]\nsubscribe = [\"*\"]";
    let [acme, shop] = ["acme", "shop"].map(|namespace| keys.add(namespace, rights));
    let node = start(|config| config.security.access = Some(keys.access())).await;
    let mut sessions = Vec::new();
    for key in [&acme, &shop] {
        let client = Caller::with_key(key);
        let mut session = Session::open(&client, &node, v1::Hello::default()).await.unwrap();
        session.run(Action::Subscribe("room")).await.unwrap();
        sessions.push(session);
    }
    let headers = format!("authorization: Bearer {acme}\r\n");
    let of_shop = format!("{headers}waxwing-namespace: shop\r\n");
    assert_eq!(request(&node, "POST /v1/topics/room/publish", &of_shop, "to shop").await.0, 403);
    for prefix in ["", "/shop", "/socket"] {
        let line = format!("POST {prefix}/v1/topics/room/publish");
        let (status, response) = request(&node, &line, &headers, "to acme").await;
        assert_eq!(status, 200, "{response}");
    }
    for key in [&acme, &shop] {
        let line = format!("POST /v1/topics/room/publish?apikey={key}");
        assert_eq!(request(&node, &line, "", "end").await.0, 200);
    }
    assert_eq!(sessions[0].texts_until("end").await, ["to acme", "to acme", "to acme", "end"]);
    assert_eq!(sessions[1].texts_until("end").await, ["end"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn foreign_page_is_refused_after_a_delay() {
    let open = start(|config| config.web.development = false).await;
    let development = start(|_| ()).await;
    // Any client can create this token.
    let list = format!("GET /v1/topics/room/presence?{}", token("ann"));
    let foreign = "host: localhost\r\norigin: https://evil.test\r\n";
    let local = "host: localhost\r\norigin: http://localhost:3000\r\n";
    for node in [&open, &development].map(TestNode::handle) {
        let clock = Clock::new();
        let began = clock.now();
        let (status, response) = request(&node, &list, foreign, "").await;
        assert!(clock.now() - began >= Duration::from_millis(500), "the refusal came at once");
        assert_eq!(status, 403);
        assert!(response.ends_with("\r\n\r\n"), "the response has a body: {response}");
        assert!(!response.contains("access-control"), "{response}");

        let (status, response) = request(&node, &list, local, "").await;
        assert_eq!(status, 200);
        let may_read = "access-control-allow-origin: http://localhost:3000\r\n";
        assert!(response.contains(may_read), "{response}");
    }

    let node = open.handle();
    let (status, response) = request(&node, "OPTIONS /v1/topics/room/publish", local, "").await;
    assert_eq!(status, 204);
    assert!(response.contains("access-control-allow-methods: GET, POST"), "{response}");

    // Load balancers check a node under its address.
    for path in ["/healthz", "/readyz"] {
        let (status, response) =
            request(&node, &format!("GET {path}"), "host: 192.0.2.7:7404\r\n", "").await;
        assert_eq!(status, 200, "{response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_listed_pages_may_send_cookies() {
    let page = "origin: https://app.example.com\r\n";
    let requested = "access-control-request-headers: hx-request,X-Forwarded-For,*,traceparent\r\n";
    for listed in ["", "app.example.com"] {
        let node = with_origins(listed).await;
        let headers = format!("{page}{requested}");
        let (status, response) = request(&node, "OPTIONS /v1/events", &headers, "").await;
        assert_eq!(status, 204);
        assert!(response.contains("allow-headers: hx-request, traceparent\r\n"), "{response}");
        assert_eq!(response.contains("allow-credentials: true"), !listed.is_empty(), "{response}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn app_connects_with_origin_of_the_node() {
    let node = with_origins("app.example.com").await;
    let upgrade = "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
                   sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    let cases = [
        ("/socket/websocket", "192.0.2.7:7404", 101),
        ("/socket/websocket", "evil.test:7404", 403),
        ("/socket/longpoll", "192.0.2.7:7404", 403),
    ];
    join_all(cases.map(async |(path, host, expected)| {
        let headers = format!("host: {host}\r\norigin: http://{host}\r\n{upgrade}");
        let opened = EventSource::open(node.bound().web.unwrap(), path, &headers).await;
        assert_eq!(opened.status, expected, "{path} {host}");
    }))
    .await;
}

/// Starts a node that requires keys.
async fn with_origins(listed: &str) -> TestNode {
    let mut keys = Keys::default();
    keys.add("default", "admin = true");
    start(|config| {
        config.web.development = false;
        config.security.access = Some(keys.access());
        config.web.origins = setting("ORIGINS", listed).origins;
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_development_node_accepts_every_page() {
    let node = start(|config| config.web.open_development = true).await;
    let list = format!("GET /v1/topics/room/presence?{}", token("ann"));
    let headers = "host: waxwing:7404\r\norigin: http://app:3000\r\n";
    let (status, response) = request(&node, &list, headers, "").await;
    assert_eq!(status, 200, "{response}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_listed_load_balancers_name_clients() {
    for proxies in ["", "127.0.0.1"] {
        let node = start(|config| {
            config.web.proxies = setting("PROXIES", proxies).proxies;
            (config.limits.web_requests, config.limits.web_connections) = (1, 10);
        })
        .await;
        let node = node.handle();
        assert_eq!(is_limited(&node, |n| n).await, proxies.is_empty(), "{proxies:?}");
        assert!(is_limited(&node, |_| 200).await, "{proxies:?}");
        assert_eq!(request(&node, "GET /readyz", "", "").await.0, 200);
    }
}

/// Sends requests that name these clients, until one is refused. Returns whether that happened.
async fn is_limited(node: &NodeHandle, client: impl Fn(u8) -> u8) -> bool {
    for n in 0..30 {
        let headers = format!("x-forwarded-for: 192.0.2.{}\r\n", client(n));
        if request(node, "GET /nothing", &headers, "").await.0 == 429 {
            return true;
        }
    }
    false
}

#[tokio::test]
async fn port_without_keys_opens_no_tenant() {
    let node = start(|config| config.web.development = false).await;
    for (namespace, expected) in [("default", 200), ("shop", 403)] {
        let headers = format!("waxwing-namespace: {namespace}\r\n");
        assert_eq!(request(&node, "GET /v1/topics/a/presence", &headers, "").await.0, expected);
    }
}
