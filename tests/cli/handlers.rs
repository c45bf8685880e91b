//! Tests of `waxwing handler`, with an application on this machine.

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;

use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response};
use cluster_tests::cli::{Output, output, run, waxwing};
use cluster_tests::ports::reserve_tcp;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use waxwing_rights::development::HANDLER_SECRET;
use waxwing_rights::handler::{Handler, RawHandler};

use crate::mock_nodes::MockNodes;

/// An application that gives a different answer for each path, and checks the signatures. A query
/// replaces its secret.
struct Backend {
    _runtime: Runtime,
    address: SocketAddr,
    dir: tempfile::TempDir,
}

async fn respond(uri: Uri, headers: HeaderMap, body: Bytes) -> Response {
    let url = Some("http://localhost/".to_owned());
    let secret = Some(uri.query().unwrap_or(HANDLER_SECRET).to_owned());
    let key = Handler::new(&RawHandler { url, secret, ..RawHandler::default() }).expect("valid");
    let text = |name: &str| headers[name].to_str().expect("text");
    let at_s = text("webhook-timestamp").parse().expect("a time");
    if text("webhook-signature") != key.sign(text("webhook-id"), at_s, &body) {
        return StatusCode::UNAUTHORIZED.into_response();
    }
    let call: Value = serde_json::from_slice(&body).expect("JSON");
    match uri.path() {
        "/ok" => r#"{"response":{"title":"Chat"},"effects":[{"type":"close"}]}"#.into_response(),
        "/members" => r#"{"status":"error","response":{"reason":"members"}}"#.into_response(),
        "/typo" => r#"{"allowed":false,"effect":[]}"#.into_response(),
        "/join" if call["type"] == "join" => StatusCode::NO_CONTENT.into_response(),
        "/join" => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
        "/express" if call["type"] == "join" => "\u{feff}{}".into_response(),
        "/express" | "/text" => "OK".into_response(),
        "/live" if call["name"] != "Counter" => {
            r#"{"status":"error","response":{"reason":"unknown_part"}}"#.into_response()
        }
        "/live" => r#"{"html":"<b>\n  2</b>","state":{"n":2},"topics":["t"],
            "effects":[{"type":"publish","topic":"board","event":"e"}]}"#
            .into_response(),
        "/csrf" => StatusCode::FORBIDDEN.into_response(),
        "/old" => (StatusCode::FOUND, [(header::LOCATION, "/ok")]).into_response(),
        _ => "<html>".into_response(),
    }
}

impl Backend {
    fn start() -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        runtime.spawn(async move {
            axum::serve(listener, axum::Router::new().fallback(respond)).await.unwrap();
        });
        Self { _runtime: runtime, address, dir: tempfile::tempdir().unwrap() }
    }

    fn test(&self, path: &str, secret: &str, more: &[&str]) -> Output {
        self.test_at(self.address.port(), path, secret, more)
    }

    fn test_at(&self, port: u16, path: &str, secret: &str, more: &[&str]) -> Output {
        let file = self.dir.path().join("secret");
        std::fs::write(&file, format!("{secret}\n")).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).unwrap();
        let url = format!("http://127.0.0.1:{port}{path}");
        let args = ["handler", "test", &url, "--secret-file", file.to_str().unwrap()];
        run(&[&args, more].concat())
    }
}

#[test]
fn sample_call_explains_the_answer() {
    let backend = Backend::start();
    for (path, more, expected) in [
        ("/ok", &["--user", "ann"][..], r#"ann may join test; the page receives {"title":"Chat"}"#),
        ("/express", &["--user", "ann"], "ann may join test"),
        ("/members", &["--topic", "club"], "a client without a user may not join club"),
        ("/ok", &["--event", "vote", "--calls", "1"], "may send vote to test; the page receives"),
        ("/members", &["--event", "vote"], "a client without a user may not send vote to test"),
    ] {
        let ran = backend.test(path, HANDLER_SECRET, more);
        assert_eq!((ran.code, ran.stderr.as_str()), (0, ""), "{path}");
        assert!(ran.stdout.contains(expected), "{path}: {}", ran.stdout);
        let kind = if more.contains(&"--event") { "event" } else { "join" };
        assert!(ran.stdout.contains(&format!(r#""type":"{kind}""#)), "{path}: {}", ran.stdout);
    }
    let ran = backend.test("/members", HANDLER_SECRET, &["-o", "json"]);
    let result: Value = serde_json::from_str(&ran.stdout).unwrap();
    let answer = &result["answers"][0];
    assert_eq!((&answer["accepted"], &result["failure"]), (&false.into(), &Value::Null));
    assert_eq!(answer["response"]["reason"], "members");
    assert_eq!(result["request"]["topic"], "test");
    let ran = backend.test("/typo", HANDLER_SECRET, &[]);
    assert!(ran.code == 1 && ran.stderr.contains(": allowed, effect;"), "{}", ran.stderr);
}

#[test]
fn live_sample_shows_what_a_node_takes() {
    let backend = Backend::start();
    let test = |path, flags: &str| {
        backend.test(path, HANDLER_SECRET, &flags.split(' ').collect::<Vec<_>>())
    };
    let shown = "meaning  the part shows 11 bytes of HTML\nhtml     <b> 2</b>\n";
    for (flags, expected) in [
        ("--live Counter", format!("{shown}topics   [\"t\"]\n")),
        (
            "--live Counter --event add",
            format!("{shown}state    {{\"n\":2}}\ntopics   [\"t\"]\npublish  [\"board\"]\n"),
        ),
        (
            "--live Other",
            "the part shows nothing new; the page receives the error unknown_part".into(),
        ),
    ] {
        let ran = test("/live", flags).expect_code(0);
        assert!(ran.stdout.contains(&expected), "{flags}: {}", ran.stdout);
    }
    let flags = r#"--live Counter --args {"team":7} --user ann --event add --form a=1&a=2 -o json"#;
    let result = test("/live", flags).json();
    let call = &result["request"];
    assert_eq!(
        json!([call["type"], call["args"], call["state"], call["user"], call["form"]]),
        json!(["live_event", { "team": 7 }, {}, "ann", { "a": ["1", "2"] }])
    );
    assert_eq!(result["answers"][0]["state"]["n"], 2);
    test("/ok", "--live Counter").expect_error(1, "has no html");
    test("/csrf", "--live Counter --event add").expect_error(1, "the live_event call failed");
    test("/live", "--live Counter --payload {\"a\":1}").expect_error(64, "add --event");
}

#[test]
fn sample_without_secret_file_uses_the_app() {
    let backend = Backend::start();
    let url = format!("http://{}/ok", backend.address);
    let run = |args: &[&str]| output(waxwing(args).current_dir(&backend.dir));
    run(&["handler", "test", &url]).expect_error(64, "add --secret-file");
    let _ = run(&["init"]).expect_code(0);
    let app = run(&["app", "show", "-o", "json"]).json();
    let secret = app["handler_secret"].as_str().unwrap();
    run(&["handler", "test", &url]).expect_error(1, "the same secret");
    let _ = run(&["handler", "test", &format!("{url}?{secret}")]).expect_code(0);
}

#[test]
fn several_sample_calls_are_a_list() {
    let backend = Backend::start();
    let ran = backend.test("/join", HANDLER_SECRET, &["--calls", "2", "--event", "vote"]);
    assert!(ran.code == 1 && ran.stderr.contains("the event call failed"), "{}", ran.stderr);
    let ran = backend.test("/members", HANDLER_SECRET, &["--calls", "2"]);
    assert!(
        ran.stdout.starts_with("request  [{") && ran.stderr.contains("must be a list"),
        "{}",
        ran.stderr
    );
}

#[test]
fn failed_sample_call_has_a_hint() {
    let backend = Backend::start();
    let other = "whsec_b3RoZXItc2VjcmV0LW9mLXRoaXMtdGVzdC1jYW5hcnk=";
    for (path, secret, expected) in [
        ("/csrf", HANDLER_SECRET, "CSRF"),
        ("/ok", other, "the same secret"),
        ("/old", HANDLER_SECRET, "no redirects"),
        ("/page", HANDLER_SECRET, "answer with JSON"),
        ("/text", HANDLER_SECRET, "the join call failed"),
        ("/join", HANDLER_SECRET, "the leave call failed"),
    ] {
        let ran = backend.test(path, secret, &[]);
        assert_eq!(ran.code, 1, "{path}: {}", ran.stdout);
        assert!(
            ran.stderr.contains(expected) && ran.stderr.contains("hint:"),
            "{path}: {}",
            ran.stderr
        );
    }
    let page = backend.test("/page", HANDLER_SECRET, &[]);
    assert!(page.stdout.ends_with("answer   <html>\n"), "{}", page.stdout);
    let port = reserve_tcp().port();
    let refused = backend.test_at(port, "/ok", HANDLER_SECRET, &[]);
    assert!(
        refused.code == 1 && refused.stderr.contains("the application runs"),
        "{}",
        refused.stderr
    );
    let invalid = backend.test("/ok", "canary", &[]);
    assert_eq!(invalid.code, 64);
    assert!(
        invalid.stderr.contains("openssl") && !invalid.stderr.contains("canary"),
        "{}",
        invalid.stderr
    );
}

#[test]
fn called_handlers_are_listed() {
    let nodes = MockNodes::start();
    let listed = nodes.run(&["handler"]);
    assert_eq!(listed.code, 0, "{}", listed.stderr);
    for expected in [
        "https://app.example.com/waxwing",
        "down",
        "1,204",
        "12 ms",
        "1m12s",
        "cannot connect",
        "check the address",
    ] {
        assert!(listed.stdout.contains(expected), "{}", listed.stdout);
    }
    assert!(listed.stderr.contains("2 clients left"), "{}", listed.stderr);
    let json: Value = serde_json::from_str(&nodes.run(&["handlers", "-o", "json"]).stdout).unwrap();
    assert_eq!(json["called"][0]["failed_total"], 7);
}
