//! Tests of topics with state. The state of a topic is the list of its events: see `Handler`.

use cluster_tests::browser::Browser;
use cluster_tests::in_process::{Cluster, TestNode};
use cluster_tests::postgres::{Postgres, Sql};
use cluster_tests::wait::eventually;
use futures_util::future::join_all;
use serde_json::{Value, json};
use waxwing_node::NodeHandle;
use waxwing_rights::development;
use waxwing_runtime::supervise::Clock;

use crate::app::{App, Handler, Key, assert_contains, request};

struct Page(Browser);

impl Page {
    async fn join(node: &NodeHandle, user: &str, topic: &str) -> Self {
        let token = development::token(user, Clock::new().unix_ms() / 1_000 + 3_600);
        let mut page = Self(Browser::connect(node, &format!("token={token}")).await);
        let (_, reply) = page.send(topic, "phx_join", json!({"watch": "none"})).await;
        assert_eq!(reply["status"], "ok", "{reply}");
        page
    }

    /// Returns the names of the messages before the reply, and the reply. Repeats an event that a
    /// busy machine could not start in time.
    async fn send(&mut self, topic: &str, event: &str, payload: impl ToString) -> (Value, Value) {
        let frame = format!(r#"["1","2","{topic}","{event}",{}]"#, payload.to_string());
        let mut before = Vec::new();
        let reply = eventually("the event starts", async || {
            self.0.send(frame.clone()).await;
            loop {
                let message = self.0.json().await;
                if message[3] != "phx_reply" {
                    before.push(message[3].clone());
                } else if message[4]["response"]["reason"] == "busy" {
                    return Err(message.to_string());
                } else {
                    return Ok(message[4].clone());
                }
            }
        })
        .await;
        (before.into(), reply)
    }

    /// Returns the response to an event that must fail.
    async fn error(&mut self, topic: &str, event: &str, payload: impl ToString) -> Value {
        let (_, reply) = self.send(topic, event, payload).await;
        assert_eq!(reply["status"], "error", "{reply}");
        reply["response"].clone()
    }
}

pub(crate) async fn post(node: &NodeHandle, topic: &str, body: Value) -> (u16, Value) {
    request(node, Key::Backend, &format!("POST /v1/topics/{topic}/events"), body).await
}

/// Sends an event in SQL, and returns its id.
pub(crate) async fn send(sql: &Sql, topic: &str, event: &str, payload: Value) -> String {
    sql.text(&format!("SELECT waxwing.send('{topic}', '{event}', '{payload}')")).await
}

pub(crate) async fn show(sql: &Sql, topic: &str) -> Value {
    sql.json(&format!("SELECT waxwing.state_show('default', '{topic}')")).await
}

/// Waits until a topic has this state, and returns all about the topic.
pub(crate) async fn until_state(sql: &Sql, topic: &str, state: Value) -> Value {
    eventually(&format!("{topic} has the state {state}"), async || {
        let shown = show(sql, topic).await;
        if shown["state"] == state { Ok(shown) } else { Err(shown.to_string()) }
    })
    .await
}

pub(crate) fn timer(event: &str, after: impl Into<Value>) -> Value {
    json!({"type": "timer", "event": event, "after": after.into()})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_of_all_sources_run_in_order() {
    let (postgres, handler) = (Postgres::start().await, Handler::start());
    let sql = postgres.connect().await;
    let mut cluster = Cluster::of([handler.config("a", &postgres.url())]).await;
    sql.until("SELECT waxwing.overview(NULL)->>'dispatcher'", "a").await;
    Box::pin(cluster.join(handler.config("b", &postgres.url()))).await;
    cluster.converged(&["a", "b"]).await;
    let node = cluster.node("b");

    // Each source sends the events `SOURCE0` to `SOURCE4`. A reply has the place of its event.
    let names = |source: &'static str| (0..5).map(move |number| format!("{source}{number}"));
    let from_page = async |user| {
        let mut page = Page::join(&node, user, "game:1").await;
        let mut places = Vec::new();
        for event in names(user) {
            let (_, reply) = page.send("game:1", &event, "{}").await;
            places.push((event, reply));
        }
        places
    };
    let from_http = async {
        let mut places = Vec::new();
        for event in names("http") {
            let (_, reply) = post(&node, "game:1", json!({"event": event, "user": "max"})).await;
            assert_eq!(reply["version"], reply["response"]["count"], "{reply}");
            places.push((event, reply));
        }
        places
    };
    let from_sql = sql.run(
        "BEGIN; SELECT waxwing.send('game:1', 'lost'); ROLLBACK;
         SELECT waxwing.send('game:1', 'sql' || n) FROM generate_series(0, 4) n",
    );
    let (pages, http, ()) =
        tokio::join!(join_all(["ann", "bob"].map(from_page)), Box::pin(from_http), from_sql);
    sql.until("SELECT version FROM waxwing.states", "20").await;
    let (_, read) = request(&node, Key::Backend, "GET /v1/topics/game:1/state", Value::Null).await;
    let state: Vec<String> = serde_json::from_value(read["state"].clone()).unwrap();
    assert_eq!((state.len(), &read["version"]), (20, &json!(20)));
    for source in ["ann", "bob", "http", "sql"] {
        let own = state.iter().filter(|event| event.starts_with(source)).cloned();
        assert!(own.eq(names(source)), "{state:?}");
    }
    for (event, reply) in pages.into_iter().flatten().chain(http) {
        let place = state.iter().position(|it| *it == event).unwrap() + 1;
        assert_eq!((&reply["status"], &reply["response"]["count"]), (&json!("ok"), &json!(place)));
    }
    // Two calls at a time would have the same version.
    assert_eq!(handler.until("game:1", 20, "version").await, (0..20).collect::<Vec<_>>());
    for (event, user) in [("ann0", json!("ann")), ("http0", json!("max")), ("sql0", Value::Null)] {
        let call = handler.calls("game:1").into_iter().find(|it| it["event"] == event).unwrap();
        assert_eq!((&call["type"], &call["user"]), (&json!("event"), &user), "{call}");
        assert_eq!(call["client"].is_string(), user == "ann", "{call}");
    }

    // The reply follows the effects, and only the page of the event receives a push.
    let mut ann = Page::join(&node, "ann", "game:2").await;
    let mut bob = Page::join(&node, "bob", "game:2").await;
    let effects = json!([{"type": "publish", "event": "all"}, {"type": "push", "event": "own"}]);
    for _ in 0..3 {
        let (before, _) = ann.send("game:2", "move", json!({"effects": effects})).await;
        assert!(before == json!(["all", "own"]) || before == json!(["own", "all"]), "{before}");
        assert_eq!(bob.send("game:2", "look", "{}").await.0, json!(["all"]));
    }
}

#[tokio::test]
async fn answer_commits_completely_or_not_at_all() {
    let app = App::start().await;
    app.set_queue("_state:game", json!({"attempts": 1})).await;
    let mut events = app.subscribe(&["game:1"]).await;
    let effects = |name: &str, last: Value| {
        json!({"effects": [
            {"type": "publish", "event": name},
            {"type": "job", "queue": "mail", "kind": name},
            {"type": "send", "topic": "game:2", "event": name},
            timer(name, "1h"),
            last,
        ]})
    };
    let ignored = json!({"type": "push", "event": "ignored"});
    for (event, last, expected) in [
        ("try", json!({"type": "dance"}), "effect 5"),
        ("try", json!({"type": "job", "queue": "a b"}), "'a b' is invalid"),
        ("try", timer("late", "soon"), "give seconds"),
        ("grow", ignored.clone(), "256 KiB"),
    ] {
        let id = send(&app.sql, "game:1", event, effects("lost", last)).await;
        assert_contains(&app.job(&id, "failed").await["error"], &[expected]);
    }
    assert_eq!(show(&app.sql, "game:1").await["version"], 0);
    assert_eq!(app.sql.text("SELECT count(*) FROM waxwing.jobs").await, "4");

    send(&app.sql, "game:1", "try", effects("kept", ignored)).await;
    let shown = until_state(&app.sql, "game:1", json!(["try"])).await;
    assert_eq!((&shown["version"], &shown["timers"][0]["event"]), (&json!(1), &json!("kept")));
    events.expect_event("kept").await;
    assert_eq!(app.handler.until("mail", 1, "kind").await, ["kept"]);
    until_state(&app.sql, "game:2", json!(["kept"])).await;
    assert_eq!(app.handler.calls("game:2")[0]["from"], "game:1");

    // A job can send an event, too.
    let effect = json!({"type": "send", "topic": "game:2", "event": "mailed"});
    app.enqueue("mail", json!([{"status": "done", "effects": [effect]}])).await;
    until_state(&app.sql, "game:2", json!(["kept", "mailed"])).await;

    // An answer without a state keeps it, and null deletes it.
    for (answer, status, version) in
        [(json!({"status": "error"}), "error", 1), (json!({"state": null}), "ok", 0)]
    {
        let body = json!({"event": "e", "payload": {"answers": [answer]}});
        let (_, reply) = post(&app.node, "game:1", body).await;
        assert_eq!((&reply["status"], &reply["version"]), (&json!(status), &json!(version)));
    }
    assert_eq!(app.sql.column("SELECT topic FROM waxwing.states").await, ["game:2"]);

    // A repeated request receives the first reply.
    let body = json!({"event": "pay", "once": "order-7"});
    let first = post(&app.node, "game:3", body.clone()).await;
    assert_eq!((first.0, &first.1["response"]), (200, &json!({"count": 1})));
    app.sql.run("SELECT waxwing.send('game:3', 'pay', once => 'order-7')").await;
    post(&app.node, "game:3", json!({"event": "next"})).await;
    assert_eq!(post(&app.node, "game:3", body).await, first);
    until_state(&app.sql, "game:3", json!(["pay", "next"])).await;
}

#[tokio::test]
async fn event_waits_for_upkeep_of_the_table() {
    let app = App::start().await;
    let upkeep = app.postgres.connect().await;
    upkeep.run("BEGIN; LOCK waxwing.jobs").await;
    let (status, error) = post(&app.node, "game:1", json!({"event": "refused"})).await;
    assert_eq!((status, &error["error"]["code"]), (503, &json!("database_busy")));
    let ends = async {
        let waits = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'
            AND query LIKE '%store_events%' AND clock_timestamp() - query_start > '500 ms'";
        app.sql.until(waits, "1").await;
        upkeep.run("COMMIT").await;
    };
    let ((status, _), ()) = tokio::join!(post(&app.node, "game:1", json!({"event": "kept"})), ends);
    assert_eq!(status, 200);
    until_state(&app.sql, "game:1", json!(["kept"])).await;
}

#[tokio::test]
async fn timers_fire_unless_replaced_or_cancelled() {
    let app = App::start().await;
    let effects = [timer("moved", "1h"), timer("cancelled", "1h"), timer("kept", 3_600)];
    send(&app.sql, "game:1", "set", json!({"effects": effects})).await;
    let effects = [timer("moved", "500ms"), timer("cancelled", Value::Null)];
    send(&app.sql, "game:1", "change", json!({"effects": effects})).await;
    let shown = until_state(&app.sql, "game:1", json!(["set", "change", "moved"])).await;
    let timers = shown["timers"].as_array().unwrap();
    assert_eq!(timers.iter().map(|it| &it["event"]).collect::<Vec<_>>(), ["kept"]);
    let calls = app.handler.calls("game:1");
    let time = |index: usize| calls[index]["time"].as_u64().unwrap();
    assert!(calls[2]["type"] == "timer" && time(2) >= time(1) + 500, "{calls:?}");

    // These timers are due, and wait behind the event that ends them.
    let effects = [timer("moved", 0.1), timer("cancelled", 0.1)];
    app.sql.run("BEGIN").await;
    send(&app.sql, "game:2", "set", json!({"effects": effects})).await;
    let effects = [timer("moved", "1h"), timer("cancelled", Value::Null)];
    send(&app.sql, "game:2", "hold", json!({"effects": effects})).await;
    app.sql.run("COMMIT").await;
    let due = "SELECT count(*) FROM waxwing.jobs WHERE key IS NOT NULL AND status = 'ready'";
    app.sql.until(due, "2").await;
    send(&app.sql, "game:2", "last", json!({})).await;
    app.handler.release(5);
    let shown = until_state(&app.sql, "game:2", json!(["set", "hold", "last"])).await;
    assert_eq!((&shown["waiting"], &shown["timers"][0]["event"]), (&json!(0), &json!("moved")));
}

#[tokio::test]
async fn failed_timer_is_retried_unless_cancelled() {
    let app = App::start().await;
    app.set_queue("_state:game", json!({"attempts": 1})).await;
    let effects = ["cancelled", "kept", "moved"].map(|name| {
        let mut effect = timer(name, 0);
        effect["payload"] = json!({"answers": [{"status": "failed", "error": "not yet"}]});
        effect
    });
    send(&app.sql, "game:1", "set", json!({"effects": effects})).await;
    let failed = "FROM waxwing.jobs WHERE status = 'failed'";
    app.sql.until(&format!("SELECT count(*) {failed}"), "3").await;
    let effects = [timer("moved", "1h"), timer("cancelled", Value::Null)];
    send(&app.sql, "game:1", "change", json!({"effects": effects})).await;
    until_state(&app.sql, "game:1", json!(["set", "change"])).await;
    let retry = format!("SELECT waxwing.job_retry(NULL, id::text)->>'kind' {failed}");
    assert_eq!(app.sql.column(&retry).await, ["kept"]);
    until_state(&app.sql, "game:1", json!(["set", "change", "kept"])).await;
}

#[tokio::test]
async fn state_and_timers_survive_crash_of_everything() {
    let mut app = App::start().await;
    let mut page = Page::join(&app.node, "ann", "game:1").await;
    page.send("game:1", "set", json!({"effects": [timer("ring", "3s")]})).await;

    app.postgres.stop();
    assert_eq!(page.error("game:1", "lost", "{}").await["reason"], "database_down");
    let (status, error) = post(&app.node, "game:1", json!({"event": "lost"})).await;
    assert_eq!((status, &error["error"]["code"]), (503, &json!("database_down")));

    let App { node, handler, mut postgres, .. } = app;
    drop(node);
    postgres.restart().await;
    let _node = Box::pin(TestNode::ready(handler.config("a", &postgres.url()))).await;
    until_state(&postgres.connect().await, "game:1", json!(["set", "ring"])).await;
    let times = handler.until("game:1", 2, "time").await;
    assert!(times[1].as_u64().unwrap() >= times[0].as_u64().unwrap() + 3_000, "{times:?}");
}

#[tokio::test]
async fn join_reads_state_and_leave_changes_it() {
    let app = App::start().await;
    post(&app.node, "table:1", json!({"event": "open"})).await;
    // The handler's answer to the join has a state, which must not count.
    let mut page = Page::join(&app.node, "ann", "table:1").await;
    let join = app.handler.calls("table:1").pop().unwrap();
    assert_eq!(json!([join["type"], join["state"], join["version"]]), json!(["join", ["open"], 1]));

    page.send("table:1", "phx_leave", "{}").await;
    until_state(&app.sql, "table:1", json!(["open", "leave"])).await;
    let leave = app.handler.calls("table:1").pop().unwrap();
    for member in ["user", "client", "epoch"] {
        assert_eq!(leave[member], join[member], "{leave}");
    }
    // A node repeats a leave with the same value of `once`.
    let once = app.sql.text("SELECT once FROM waxwing.jobs WHERE status = 'done'").await;
    app.sql.run(&format!("SELECT waxwing.send('table:1', 'again', once => '{once}')")).await;
    post(&app.node, "table:1", json!({"event": "close"})).await;
    until_state(&app.sql, "table:1", json!(["open", "leave", "close"])).await;
}

#[tokio::test]
async fn delete_discards_answer_of_running_call() {
    let app = App::start().await;
    send(&app.sql, "game:1", "old", json!({"effects": [timer("ring", "1h")]})).await;
    let effect = json!({"type": "job", "queue": "mail", "kind": "lost"});
    send(&app.sql, "game:1", "hold", json!({"effects": [effect]})).await;
    send(&app.sql, "game:1", "waiting", json!({})).await;
    app.handler.until("game:1", 2, "event").await;
    let (status, body) =
        app.http(Key::Backend, "DELETE /v1/topics/game:1/state", Value::Null).await;
    assert_eq!((status, &body["deleted"]), (200, &json!(true)));

    app.handler.release(5);
    for event in ["new", "newer"] {
        post(&app.node, "game:1", json!({"event": event})).await;
    }
    until_state(&app.sql, "game:1", json!(["new", "newer"])).await;
    assert_eq!(app.sql.column("SELECT kind FROM waxwing.jobs").await, [""; 0]);
}

#[tokio::test]
async fn failing_event_blocks_only_its_topic() {
    let app = App::start().await;
    let id = send(&app.sql, "game:1", "crash", json!({})).await;
    let line = "POST /v1/topics/game:1/events?wait=false";
    assert_eq!(app.http(Key::Backend, line, json!({"event": "next"})).await.0, 202);
    assert_contains(&app.job(&id, "held").await["error"], &["500"]);
    assert_eq!(post(&app.node, "game:2", json!({"event": "free"})).await.0, 200);
    eventually("the operator sees the event", async || {
        let (shown, overview) =
            (show(&app.sql, "game:1").await, app.sql.json("SELECT waxwing.overview(NULL)").await);
        assert_eq!(shown["version"], 0, "{shown}");
        let seen = json!([shown["blocked"]["kind"], overview["blocked_topics"][0]["topic"]]);
        if seen == json!(["crash", "game:1"]) { Ok(()) } else { Err(seen.to_string()) }
    })
    .await;

    app.set_queue("_state:game", json!({"attempts": 2})).await;
    let shown = until_state(&app.sql, "game:1", json!(["next"])).await;
    assert_eq!(json!([shown["blocked"], shown["failed"][0]["kind"]]), json!([null, "crash"]));
    assert_eq!(app.handler.until("game:1", 3, "attempt").await[..2], [1, 2]);

    // The event of a page has one attempt.
    let mut page = Page::join(&app.node, "ann", "game:3").await;
    assert_eq!(page.error("game:3", "crash", "{}").await["reason"], "handler_no_answer");
    page.send("game:3", "next", "{}").await;
    assert_eq!(app.handler.until("game:3", 2, "event").await, ["crash", "next"]);

    let error = page.error("game:3", "grow", "{}").await;
    assert_contains(error, &["payload_too_large", "changed nothing", "256 KiB"]);

    app.set_queue("_state:game", json!({"paused": true})).await;
    page.0.send(r#"["1","2","game:3","late",{}]"#.to_owned()).await;
    assert_contains(page.0.json().await, &[r#""reason":"busy""#, "waxwing state show"]);
}

#[tokio::test]
async fn endless_chain_fails_and_topic_continues() {
    let app = App::start().await;
    let to_itself = json!({"type": "send", "topic": "game:send", "event": "again"});
    let at_once = json!({"type": "timer", "event": "again", "run_at": "2000-01-01T00:00:00Z"});
    for (topic, effect) in [("game:send", to_itself), ("game:timer", at_once)] {
        // The chain is short, because it shares the 1,000 events with 49 others.
        let mut effects = vec![json!({"type": "send", "topic": "idle", "event": "e"}); 49];
        effects.push(effect.clone());
        effects[49]["payload"] = json!({"repeat": effect});
        send(&app.sql, topic, "start", json!({"effects": effects})).await;
        let failed =
            format!("SELECT kind FROM waxwing.jobs WHERE grp = '{topic}' AND status = 'failed'");
        app.sql.until(&failed, "again").await;
        let shown = show(&app.sql, topic).await;
        assert_contains(&shown["failed"][0]["error"], &["without end", "100 ms"]);
        assert!((15..=22).contains(&shown["version"].as_u64().unwrap()), "{shown}");
        assert_eq!(post(&app.node, topic, json!({"event": "next"})).await.1["status"], "ok");
    }
}

#[tokio::test]
async fn bad_event_receives_error_and_changes_nothing() {
    let app = App::start().await;
    let mut page = Page::join(&app.node, "ann", "game:1").await;
    let deep = format!(r#"{{"a":{}{}}}"#, "[".repeat(100_000), "]".repeat(100_000));
    let large = json!({"text": "x".repeat(256 << 10)}).to_string();
    for (payload, reason) in
        [(r#"{"text":"\u0000"}"#, "invalid"), (&deep, "invalid"), (&large, "payload_too_large")]
    {
        let error = page.error("game:1", "bad", payload).await;
        assert_eq!(error["reason"], reason, "{payload:.20}: {error}");
    }
    for (key, topic, body, expected) in [
        (Key::Backend, "room", json!({"event": "bad"}), (409, "no_state")),
        (Key::Backend, "game:1", json!({"event": "bad", "payload": "\0"}), (400, "invalid")),
        (Key::Backend, "game:1", json!({}), (400, "invalid")),
        (Key::Mailer, "game:1", json!({"event": "bad"}), (403, "forbidden")),
    ] {
        let (status, error) = app.http(key, &format!("POST /v1/topics/{topic}/events"), body).await;
        assert_eq!((status, error["error"]["code"].as_str().unwrap()), expected, "{error}");
    }

    app.sql
        .run(r#"CREATE ROLE guest; CREATE ROLE shop; SELECT waxwing.allow('shop', '["shop"]')"#)
        .await;
    for (role, statement, expected) in [
        ("guest", "SELECT waxwing.send('game:1', 'bad')", "42501"),
        ("shop", "SELECT waxwing.send('game:1', 'bad', namespace => 'default')", "--grant shop"),
        ("shop", "SELECT state FROM waxwing.states", "42501"),
        ("shop", "SELECT waxwing.state_show('default', 'game:1')", "42501"),
    ] {
        let error = app.sql.error(&format!("SET LOCAL ROLE {role}; {statement}")).await;
        assert_contains(error, &[expected]);
    }
    page.send("game:1", "good", "{}").await;
    assert_eq!(app.handler.until("game:1", 1, "event").await, ["good"]);

    let mut config = app.handler.config("b", "");
    config.database.url = None;
    let node = Box::pin(TestNode::ready(config)).await;
    let mut page = Page::join(&node, "ann", "game:1").await;
    assert_eq!(page.error("game:1", "lost", "{}").await["reason"], "no_database");
    assert_contains(post(&node, "game:1", json!({"event": "lost"})).await.1, &["no_database"]);
}
