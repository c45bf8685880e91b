//! Tests of `waxwing start --platform` and its public port.

use std::net::SocketAddr;
use std::process::Command;

use cluster_tests::browser::sign_token;
use cluster_tests::in_process::TestNode;
use cluster_tests::ports::reserve_tcp;
use cluster_tests::postgres::Postgres;
use cluster_tests::process::{Process, tail};
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{eventually, until};
use cluster_tests::{cli, http};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use waxwing_rights::derive::ClusterSecret;
use waxwing_runtime::supervise::Clock;

use crate::app::{App, Handler, Key, assert_contains};
use crate::backend::Backend;

const SECRET: &str = "0123456789abcdef0123456789abcdef";
/// The requests that only a backend can send, with their bodies.
const OF_BACKENDS: [(&str, &str); 10] = [
    ("POST /v1/publish", r#"[{"topic":"room","payload":"1","event":"hello"}]"#),
    ("POST /v1/remove", r#"{"user":"bob"}"#),
    ("POST /v1/queues/mail/jobs", r#"{"kind":"k"}"#),
    ("GET /v1/jobs/1", ""),
    ("POST /v1/work", r#"{"count":1}"#),
    ("POST /v1/jobs/1/progress", r#"{"progress":50}"#),
    ("POST /v1/batches", r#"{"jobs":[{"queue":"mail","kind":"k"}]}"#),
    ("GET /v1/batches/1", ""),
    ("POST /v1/topics/game:1/events?wait=false", r#"{"event":"move"}"#),
    ("DELETE /v1/topics/game:1/state", ""),
];

fn secret() -> ClusterSecret {
    ClusterSecret::new(SECRET.as_bytes()).unwrap()
}

fn bearer(credential: &str) -> String {
    format!("authorization: Bearer {credential}\r\ncontent-type: application/json\r\n")
}

fn backend() -> String {
    bearer(&secret().app_secret("shop", 1).key("shop"))
}

/// A database without a schema, and a folder with the application's file.
struct Platform {
    postgres: Postgres,
    folder: TempDir,
    _handler: Backend,
}

impl Platform {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let handler = Backend::start(|_: Value| async { (200, json!({})) });
        let file = format!(
            "[[app]]\nname = 'shop'\nhandler = 'http://{}/waxwing'\n\
             [[app.rule]]\npattern = 'game:*'\nstate = true\n\
             [[app.queue]]\nname = 'mail'\npull = true",
            handler.address()
        );
        std::fs::write(folder.path().join("waxwing.app.toml"), file).unwrap();
        Self { postgres: Postgres::start_empty().await, folder, _handler: handler }
    }

    fn command(&self, port: SocketAddr) -> Command {
        let mut command = cli::waxwing(&["start", "--platform", "--exit-with-parent"]);
        command.current_dir(&self.folder).env("WAXWING_LISTEN_WEB", port.to_string());
        command.env("DATABASE_URL", self.postgres.url()).env("WAXWING_CLUSTER_SECRET", SECRET);
        command
    }

    async fn start(&self, flags: &[&str]) -> (Process, SocketAddr) {
        let (port, log) = (reserve_tcp(), self.folder.path().join("log"));
        let mut command = self.command(port);
        command.args(flags);
        let process = Process::run(command, &log).unwrap();
        eventually("the instance is ready", async || {
            let (status, _) = http::exchange(port, "GET /readyz", "", "").await;
            if status == 200 { Ok(()) } else { Err(tail(&log, 20)) }
        })
        .await;
        (process, port)
    }
}

#[tokio::test]
async fn public_port_serves_pages_backend_and_status() {
    let platform = Platform::new().await;
    let (_process, port) = platform.start(&[]).await;
    let now = Clock::new().unix_ms() / 1_000;
    let claims = json!({"iss": "shop", "aud": "waxwing", "sub": "ann", "iat": now, "exp": now + 600,
        "subscribe": ["*"], "publish": ["*"]});
    let token = bearer(&sign_token(&secret().app_secret("shop", 1).token_secret(), &claims));
    let mut page = EventSource::open(port, "/v1/events?topic=room", &token).await;
    assert_eq!(page.status, 200);

    let [foreign, own] = ["origin: https://example.com\r\n", "sec-fetch-site: same-origin\r\n"];
    for (line, body) in OF_BACKENDS {
        for headers in [token.clone(), backend() + foreign, backend() + own] {
            let (_, response) = http::exchange(port, line, &headers, body).await;
            assert_contains(response, &[" 404 ", "for pages"]);
        }
        let (_, response) = http::exchange(port, line, &bearer("wx_app-shop_wrong"), body).await;
        assert_contains(response, &[" 401 ", r#""code":"#]);
        let (status, response) = http::exchange(port, line, &backend(), body).await;
        assert!(matches!(status, 200 | 202), "{line}: {response}");
    }
    page.expect_event("hello").await;

    let admin = bearer(&secret().admin_key());
    for (line, headers, expected) in [
        // The start has stored the file's queue.
        ("POST /v1/queues/mail/take", backend(), 200),
        ("GET /v1/topics/room/presence", backend(), 200),
        ("POST /v1/remove", String::new(), 401),
        ("GET /status", admin.clone(), 200),
        ("GET /status", admin.clone() + own, 404),
        ("GET /status", backend(), 403),
        ("GET /status", token, 404),
        ("GET /status", String::new(), 401),
        ("GET /", admin.clone(), 404),
        ("GET /metrics", admin.clone(), 404),
        ("GET /status/usage", admin.clone(), 200),
        ("GET /status/usage", admin.clone() + own, 404),
        ("GET /status/usage", backend(), 403),
        ("GET /status/cluster", admin.clone(), 404),
        ("POST /status/disconnect", admin, 404),
    ] {
        let (status, response) = http::exchange(port, line, &headers, "").await;
        assert_eq!(status, expected, "{line}: {response}");
    }
}

#[tokio::test]
async fn browser_port_names_the_port_for_backends() {
    let app = App::start().await;
    let (port, key) = (app.node.bound().web.unwrap(), bearer(&Key::Backend.text()));
    for (line, body) in OF_BACKENDS.into_iter().chain([("GET /status", "")]) {
        assert_contains(http::exchange(port, line, &key, body).await.1, &[" 404 ", "listen.http"]);
    }
}

#[tokio::test]
async fn key_that_serves_nothing_is_no_backend() {
    let (postgres, handler) = (Postgres::start().await, Handler::start());
    let mut config = handler.config("a", &postgres.url());
    config.node.platform = true;
    let node = Box::pin(TestNode::ready(config)).await;
    let (port, (line, body)) = (node.bound().web.unwrap(), OF_BACKENDS[0]);
    for (key, expected) in [(Key::Page, 404), (Key::Mailer, 200)] {
        assert_eq!(http::exchange(port, line, &bearer(&key.text()), body).await.0, expected);
    }
    let meter = bearer(&Key::Meter.text());
    for (line, expected) in [("GET /status/usage", 200), ("GET /status", 403)] {
        assert_eq!(http::exchange(port, line, &meter, "").await.0, expected, "{line}");
    }
}

#[tokio::test]
async fn limits_apply_to_the_address_behind_proxies() {
    let platform = Platform::new().await;
    let flags = [
        "--web-proxy-hops=2",
        "--limits-web-connections=2",
        "--limits-web-requests=1",
        "--limits-payload=1KiB",
    ];
    let (_process, port) = platform.start(&flags).await;
    let from = |n: u8| format!("{}x-forwarded-for: 10.0.0.9, 192.0.2.{n}, 10.0.0.1\r\n", backend());
    let (_, health) = http::exchange(port, "GET /healthz", &from(1), "").await;
    assert_contains(health, &["waxwing-client-address: 192.0.2.1"]);

    // The proxy has more sockets than one client may have.
    let mut streams = Vec::new();
    for client in [1, 1, 2, 2, 3] {
        streams.push(EventSource::open(port, "/v1/topics/a/presence", &from(client)).await);
    }
    assert!(streams.iter().all(|stream| stream.status == 200));
    let (publish, stream) = ("POST /v1/topics/a/publish", "accept: text/event-stream\r\n");
    for (line, headers, code) in [
        ("GET /v1/topics/a/presence", from(1) + stream, r#""code":"too_many_connections""#),
        (
            "POST /v1/work",
            from(6).replace(&backend(), &bearer("wx_app-shop_wrong")),
            "too_many_requests",
        ),
        (publish, from(4), r#""code":"too_many_requests""#),
    ] {
        until(code, async || http::exchange(port, line, &headers, "").await.1.contains(code)).await;
    }
    for _ in 0..10 {
        assert_eq!(http::exchange(port, "POST /v1/work", &from(4), "{}").await.0, 200);
    }
    for (size, expected) in [(1_024, 200), (1_025, 413)] {
        assert_eq!(http::exchange(port, publish, &from(5), &"x".repeat(size)).await.0, expected);
    }
}

#[tokio::test]
async fn instances_start_together_and_stay_apart() {
    let platform = Platform::new().await;
    let (a, b) = tokio::join!(platform.start(&[]), platform.start(&[]));
    for port in [a.1, b.1] {
        let status = http::request(port, "GET /status", &bearer(&secret().admin_key()), "").await;
        let status: Value = serde_json::from_str(&status.unwrap().body).unwrap();
        assert_eq!(status["members"].as_array().map(Vec::len), Some(1), "{status}");
    }
}

#[tokio::test]
async fn database_keeps_usage_of_drained_instance() {
    let platform = Platform::new().await;
    let (mut first, port) = platform.start(&[]).await;
    let (line, body) = OF_BACKENDS[0];
    assert_eq!(http::exchange(port, line, &backend(), body).await.0, 200);
    first.signal(Signal::SIGTERM);
    until("the instance has ended", async || first.exited().is_some()).await;

    let (_second, port) = platform.start(&[]).await;
    let usage = http::request(port, "GET /status/usage", &bearer(&secret().admin_key()), "").await;
    let usage: Value = serde_json::from_str(&usage.unwrap().body).unwrap();
    assert_eq!(usage["namespaces"]["default"]["published"], 1, "{usage}");
    assert_eq!(usage["lost"], json!([]), "{usage}");
}

#[tokio::test]
async fn wrong_database_ends_the_start() {
    let platform = Platform::new().await;
    let (postgres, sql) = (&platform.postgres, platform.postgres.connect().await);
    let old = include_str!("../../testdata/schemas/2.sql");
    sql.run(&format!("{old} SELECT waxwing._lead('a', 'other', 0)")).await;
    for (url, code, expected) in [
        ("mysql://user:hidden@127.0.0.1/shop".to_owned(), 64, "postgres://"),
        (postgres.url_of("nobody", "hidden"), 1, "password"),
        (postgres.url(), 1, "belongs to"),
    ] {
        let output = cli::output(platform.command(reserve_tcp()).env("DATABASE_URL", url));
        output.expect_error(code, "DATABASE_URL: ");
        assert_contains(&output.stderr, &[expected]);
        assert!(!output.stderr.contains("hidden"));
    }
    assert_eq!(sql.text("SELECT version FROM waxwing.meta").await, "2");
}
