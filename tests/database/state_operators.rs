//! Tests of the HTTP routes, the commands and the reports for topics with state.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cluster_tests::in_process::TestNode;
use cluster_tests::postgres::{Postgres, Sql};
use cluster_tests::wait::{eventually, within};
use cluster_tests::{cli, http};
use serde_json::{Value, json};
use tokio::process::Command;
use waxwing_config::{Config, Secret};
use waxwing_rights::AccessPolicy;
use waxwing_rights::development::HANDLER_SECRET;
use waxwing_rights::key::{KeyHash, RANDOM_LEN, generate};

use crate::app::assert_contains;
use crate::backend::Backend;

/// The namespace and the rights of each key.
const KEYS: [(&str, &str); 4] = [
    ("default", "serve = ['game:*', 'chat:*']\nobserve = true"),
    ("default", "serve = ['jobs:*', 'game:9']"),
    ("default", "publish = ['*']\nsubscribe = ['*']"),
    ("other", "serve = ['*']\nobserve = true"),
];
const BACKEND: u8 = 0;
const WORKER: u8 = 1;
const CLIENT: u8 = 2;
const STRANGER: u8 = 3;

/// The id and the text of a key.
fn key(at: u8) -> (String, String) {
    generate(&[at + 1; RANDOM_LEN])
}

/// The event `add` counts, `refuse` and `zero` are refused, and others fail.
fn answer(call: &Value) -> (u16, Value) {
    let count = call["state"]["count"].as_u64().unwrap_or(0) + 1;
    let timer = json!({"type": "timer", "event": "end", "after": "1h"});
    let response = json!({"count": count, "user": call["user"]});
    let state = json!({"count": count});
    match call["event"].as_str() {
        Some("add") => {
            (200, json!({"status": "ok", "state": state, "response": response, "effects": [timer]}))
        }
        Some("refuse") => (200, json!({"status": "error", "response": {"reason": "full"}})),
        Some("zero") => (200, json!({"status": "error", "response": {"reason": "a\0"}})),
        Some("keep_zero") => (200, json!({"state": "a\0"})),
        _ => (500, json!({})),
    }
}

/// A node whose topics `game:*` have state.
struct Game {
    node: TestNode,
    backend: Option<Backend>,
    sql: Sql,
    postgres: Postgres,
}

impl Game {
    async fn start(postgres: Postgres) -> Self {
        let backend = Backend::start(|call: Value| std::future::ready(answer(&call)));
        let keys = (0..).zip(KEYS).map(|(at, (namespace, rights))| {
            let (id, text) = key(at);
            let hash = KeyHash::of(text.as_bytes());
            format!("[[key]]\nid = '{id}'\nnamespace = '{namespace}'\nhash = '{hash}'\n{rights}\n")
        });
        let file = format!(
            "{}[[namespace]]\nname = 'other'\n[[namespace]]\nname = 'default'\nrule = [\n\
             {{ pattern = 'game:*', state = true, join = 'handler', \
                handler = {{ url = 'http://{}/waxwing', secret_file = 'secret' }} }}]\n",
            keys.collect::<Vec<_>>().concat(),
            backend.address()
        );
        let access = AccessPolicy::parse(&file, &|_, _| Ok(HANDLER_SECRET.to_owned())).unwrap();
        let mut config = Config::for_test("a");
        config.security.access = Some(Arc::new(access));
        config.listen.web = Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)));
        config.database.url = Some(Secret::new(postgres.url().into()));
        let (node, sql) = (Box::pin(TestNode::ready(config)).await, postgres.connect().await);
        sql.until("SELECT waxwing.overview(NULL)->>'dispatcher'", "a").await;
        Self { node, backend: Some(backend), sql, postgres }
    }

    async fn http(&self, key: u8, line: &str, body: &str) -> (u16, Value) {
        request(self.node.bound().http.unwrap(), key, line, body).await
    }

    async fn run(&self, line: &str, code: i32) -> String {
        run(&self.postgres, line, code).await
    }

    /// Waits until the status page has a problem, and returns the output of `waxwing status`.
    async fn status_with(&self, code: &str) -> String {
        eventually(&format!("the status page has {code}"), async || {
            let (_, cluster) = self.http(BACKEND, "GET /status/cluster", "").await;
            let problems = cluster["problems"].to_string();
            if problems.contains(code) { Ok(()) } else { Err(problems) }
        })
        .await;
        self.report("status", BACKEND).await
    }

    /// Runs a command that connects to the node.
    async fn report(&self, line: &str, key_at: u8) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_waxwing"));
        command.args(line.split(' ')).env_clear().env("WAXWING_KEY", key(key_at).1);
        command.args(["--timeout", "60s", "--node", &self.node.bound().grpc.to_string()]);
        let output = command.output().await.unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }
}

async fn request(address: SocketAddr, key_at: u8, line: &str, body: &str) -> (u16, Value) {
    let headers =
        format!("authorization: Bearer {}\r\ncontent-type: application/json\r\n", key(key_at).1);
    let response = within(line, http::request(address, line, &headers, body)).await.unwrap();
    (response.status, serde_json::from_str(&response.body).unwrap_or_default())
}

/// Runs a command that connects to the database. Returns stdout, followed by stderr.
async fn run(postgres: &Postgres, line: &str, code: i32) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_waxwing"));
    command.args(line.split(' ')).env_clear().env("WAXWING_DATABASE_URL", postgres.url());
    let output = command.output().await.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "waxwing {line}: {text}");
    text
}

#[tokio::test]
async fn state_routes_check_rights_and_input() {
    let game = Game::start(Postgres::start().await).await;
    let (send, state) = ("POST /v1/topics/game:1/a%20b/events", "/v1/topics/game:1/a%20b/state");
    let (get, delete) = (&format!("GET {state}"), &format!("DELETE {state}"));
    let (none, add) = (json!({"state": null, "version": 0}), r#"{"event":"add","once":"1"}"#);
    assert_eq!(game.http(BACKEND, get, "").await, (200, none.clone()));
    let (status, stored) = game.http(BACKEND, &format!("{send}?wait=false"), add).await;
    let id = &stored["id"];
    assert_eq!((status, &stored), (202, &json!({"id": id, "status": "waiting"})));
    let job = &format!("GET /v1/jobs/{id}");
    game.sql.until(&format!("SELECT waxwing.job_show(NULL, '{id}')->>'status'"), "done").await;
    let response = json!({"count": 1, "user": null});
    let first = json!({"id": id, "status": "ok", "response": response, "version": 1});
    assert_eq!(game.http(BACKEND, send, add).await, (200, first));
    assert_eq!(game.http(BACKEND, job, "").await.1["reply"]["response"], response);

    for line in [send, get, delete, job, "POST /v1/queues/_state:game/take"] {
        for key in [WORKER, CLIENT] {
            assert_eq!(game.http(key, line, add).await.0, 403, "{line} with key {key}");
        }
    }
    for line in [send, get, delete] {
        let (status, error) = request(game.node.bound().web.unwrap(), BACKEND, line, add).await;
        assert!(matches!(status, 404 | 405), "{line} on the port for browsers: {status} {error}");
    }
    assert_eq!(game.http(STRANGER, get, "").await, (200, none.clone()));
    assert_eq!(game.http(STRANGER, delete, "").await.1["deleted"], false);
    for (line, body, expected, part) in [
        ("POST /v1/topics/chat:1/events", add, 409, "no_state"),
        ("POST /v1/topics/game:1/events?wait=maybe", add, 400, "bad_query"),
        ("POST /v1/topics/game:%ff/events", add, 400, "bad_topic_encoding"),
        ("GET /v1/topics/game:%00/state", "", 400, "invalid"),
        (send, "{", 400, "bad_json"),
        (send, "[]", 400, "invalid"),
        (send, "", 400, "event"),
        (send, r#"{"event":"add","after":5}"#, 400, "after"),
        ("GET /v1/topics/game:1/events", "", 405, "requires POST"),
        ("POST /v1/topics/game:1/state", "", 405, "requires GET or DELETE"),
    ] {
        let (status, error) = game.http(BACKEND, line, body).await;
        assert_eq!(status, expected, "{line} {body}: {error}");
        assert_contains(error, &[part]);
    }
    // These paths name a presence and a kept message with the id `state`.
    for path in ["presence/ann/state", "history/state"] {
        let line = format!("DELETE /v1/topics/game:1/{path}");
        let (_, answer) = game.http(BACKEND, &line, "").await;
        assert!(answer.get("events").is_none(), "{line}: {answer}");
    }

    let counted = json!({"state": {"count": 1}, "version": 1});
    assert_eq!(game.http(BACKEND, get, "").await, (200, counted));
    assert_eq!(game.http(BACKEND, delete, "").await.1["deleted"], true);
    assert_eq!(game.http(BACKEND, get, "").await, (200, none));
}

#[tokio::test]
async fn operator_finds_and_frees_a_blocked_topic() {
    let postgres = Postgres::start().await;
    let early = run(&postgres, "state send game:1 add --wait 100ms", 1).await;
    assert_contains(early, &["is stored and waits", "no node uses this database"]);
    let mut game = Game::start(postgres).await;
    let added = game.run("state send game:1 add --user ann --wait 60s", 0).await;
    assert_contains(added, &[r#""count":2"#, r#""user":"ann""#, "version 2"]);
    let refused = game.run("state send game:1 refuse --wait 60s -o json", 1).await;
    assert_contains(refused, &[r#""status":"error","response":{"reason":"full"}"#, "refused"]);

    game.run("queue set _state:game --attempts 1000", 0).await;
    let failed = game.run("state send game:1 crash --wait 60s", 1).await;
    assert_contains(failed, &["(crash) failed", "500", "blocks the topic", "waxwing job retry"]);
    let delay = "WITH held AS (UPDATE waxwing.jobs SET due = now() + '1 h' WHERE status = 'held' \
                 RETURNING id) SELECT count(*) FROM held";
    game.sql.until(delay, "1").await;
    let id = game.sql.text("SELECT id FROM waxwing.jobs WHERE kind = 'crash'").await;
    let cancel = &format!("waxwing job cancel {id}");
    let behind = game.run("state send game:1 add --wait 100ms", 1).await;
    assert_contains(behind, &["the topic is blocked", "(crash)", cancel]);
    let shown = game.run("state show game:1", 0).await;
    assert_contains(shown, &["timer      end at", "blocked    event", r#"{"count":2}"#, cancel]);
    assert_contains(game.run("job list --status held", 0).await, &["_state:game", "crash"]);

    let why = eventually("why names the event", async || {
        let why = game.report("why game:1", BACKEND).await;
        let is_named = why.starts_with("`game:1` is blocked, because its event `crash` fails");
        if is_named { Ok(why) } else { Err(why) }
    })
    .await;
    assert_contains(why, &["500", "waxwing state show game:1 -n default"]);
    assert_contains(game.report("why game:1", STRANGER).await, &["No client is subscribed"]);
    assert_contains(
        game.status_with("topic_blocked").await,
        &["`game:1`", "`crash`", "500", cancel],
    );
    let (_, of_other) = game.http(STRANGER, "GET /status/cluster", "").await;
    assert!(!of_other.to_string().contains("game:1"), "{of_other}");

    assert_eq!(game.sql.text("SELECT waxwing.overview(NULL)->>'outages'").await, "[]");

    game.run(&format!("job cancel {id}"), 0).await;
    assert_contains(game.run("state send game:1 add --wait 60s", 0).await, &[r#""count":4"#]);
    assert_contains(game.run("database remove", 64).await, &["the state of 1 topic"]);
    assert_contains(game.run("state delete game:1", 64).await, &["--yes"]);
    assert_contains(game.run("state delete game:1 --yes", 0).await, &["deleted the state"]);
    let shown = game.run("state show game:1 -o json", 0).await;
    assert_contains(shown, &[r#""version":0"#, r#""state":null"#, r#""timers":[]"#]);

    game.backend = None;
    game.run("state send game:2 add --no-wait", 0).await;
    let status = game.status_with("queue_unserved").await;
    assert_contains(status, &["events of topics with state wait in the queue _state:game"]);
    let down = "the handler is down: cannot connect";
    assert_contains(game.run("state show game:2", 0).await, &[&format!("outage     {down}")]);
    assert_contains(game.run("state show game:3 -o json", 0).await, &[r#""outage":null"#]);
    eventually("why names the handler", async || {
        let why = game.report("why game:2", BACKEND).await;
        let expected = format!("The events of `game:2` wait, because {down}");
        if why.starts_with(&expected) { Ok(()) } else { Err(why) }
    })
    .await;
    // Nodes that don't dispatch report this list.
    let outages = "SELECT waxwing.overview(NULL)->>'outages'";
    assert_contains(game.sql.text(outages).await, &["_state:game", down]);
    game.run("queue set _state:game --pause", 0).await;
    assert_eq!(game.sql.text(outages).await, "[]");
}

#[tokio::test]
async fn zero_byte_fails_state_but_no_response() {
    let game = Game::start(Postgres::start().await).await;
    let refused = game.run("state send game:1 zero --wait 60s -o json", 1).await;
    assert_contains(refused, &[r#""status":"error","response":{"reason":"a"#]);
    let failed = game.run("state send game:1 keep_zero --wait 60s", 1).await;
    assert_contains(failed, &["the member state contains", "base64"]);
}

#[tokio::test]
async fn outage_behind_proxy_costs_no_attempt() {
    let mut game = Game::start(Postgres::start().await).await;
    let address = game.backend.take().unwrap().address();
    let is_down = Arc::new(AtomicBool::new(true));
    let switch = is_down.clone();
    let proxy = Backend::start_at(address, move |call: Value| {
        let fails = is_down.load(Ordering::Relaxed) || call["event"] == "crash";
        std::future::ready(if fails { (502, json!({})) } else { answer(&call) })
    })
    .await;
    game.run("queue set _state:game --attempts 2", 0).await;
    game.sql.run("SELECT waxwing.send('game:1', e) FROM unnest('{add,crash}'::text[]) e").await;
    let calls = proxy.until("event", 7).await;
    assert!(calls.iter().all(|it| it["event"] == "add" && it["attempt"] == 1), "{calls:?}");
    assert_contains(game.run("state show game:1", 0).await, &["the handler is down", "502"]);

    // An event that fails alone uses its attempts.
    switch.store(false, Ordering::Relaxed);
    game.sql.until("SELECT kind FROM waxwing.jobs WHERE status = 'failed'", "crash").await;
    assert_eq!(game.sql.text("SELECT version FROM waxwing.states").await, "1");
}

#[tokio::test]
async fn show_lists_the_running_event() {
    let postgres = Postgres::start().await;
    let (sql, url) = (postgres.connect().await, postgres.url());
    sql.run("SELECT waxwing.send('game:1', 'move')").await;
    sql.run("UPDATE waxwing.jobs SET status = 'running', attempt = 3").await;
    let shown = cli::run_async(&["state", "show", "game:1", "--database", &url]).await;
    assert_contains(&shown.stdout, &["running    event 1 (move), attempt 3"]);
}
