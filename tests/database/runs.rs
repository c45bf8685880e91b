//! Tests of runs: the events of a topic that share a commit.

use cluster_tests::postgres::{Postgres, Sql};
use cluster_tests::wait::eventually;
use serde_json::{Value, json};

use crate::app::App;
use crate::state::{post, send, show, timer, until_state};

/// The handler takes lists only for the second one.
const TOPICS: [&str; 2] = ["game:single", "game:list"];

/// Lets the node try its longest runs, and deletes the state.
async fn warm_up(app: &App, topic: &str) {
    for _ in 0..7 {
        post(&app.node, topic, json!({"event": "warm"})).await;
    }
    app.sql.run(&format!("SELECT waxwing.state_delete('default', '{topic}')")).await;
}

/// Sends the events in one transaction, and returns their ids.
async fn send_all(sql: &Sql, topic: &str, events: &[(&str, Value)]) -> Vec<String> {
    sql.run("BEGIN").await;
    let mut ids = Vec::new();
    for (event, payload) in events {
        ids.push(send(sql, topic, event, payload.clone()).await);
    }
    sql.run("COMMIT").await;
    ids
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn burst_shares_commits_and_requests() {
    let app = App::start().await;
    for topic in TOPICS {
        // A busy machine can end each run of single calls after its first event.
        eventually("events share a commit", async || {
            warm_up(&app, topic).await;
            let burst = format!(
                "DELETE FROM waxwing.jobs;
                 SELECT waxwing.send('{topic}', 'e' || n, once => n::text) FROM generate_series(1, 40) n"
            );
            app.sql.run(&burst).await;
            until_state(&app.sql, topic, (1..=40).map(|it| format!("e{it}")).collect()).await;
            let versions = "SELECT reply->>'version' FROM waxwing.jobs ORDER BY id";
            let expected: Vec<_> = (1..=40).map(|it| it.to_string()).collect();
            assert_eq!(app.sql.column(versions).await, expected);
            let commits = app.sql.text("SELECT count(DISTINCT due) FROM waxwing.jobs").await;
            if commits == "40" { Err("each has its own".to_owned()) } else { Ok(()) }
        })
        .await;
        let has_lists = app.handler.requests().iter().any(|it| it["run"]["topic"] == topic);
        assert_eq!(has_lists, topic == "game:list");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failure_in_a_run_affects_one_event() {
    let app = App::start().await;
    app.set_queue("_state:game", json!({"attempts": 1})).await;
    let failed = json!({"answers": [{"status": "failed", "error": "boom"}]});
    for topic in TOPICS {
        for (event, payload, fails) in [
            ("throw", failed.clone(), true),
            ("crash", json!({}), true),
            ("grow", json!({}), true),
            ("node-refuses", json!({"effects": [{"type": "dance"}]}), true),
            ("database-refuses", json!({"effects": [timer("late", "soon")]}), true),
            ("unknown", json!({}), false),
        ] {
            warm_up(&app, topic).await;
            let none = || json!({});
            let events = [("a", none()), ("b", none()), (event, payload), ("c", none())];
            let ids = send_all(&app.sql, topic, &events).await;
            let state = if fails { json!(["a", "b", "c"]) } else { json!(["a", "b", event, "c"]) };
            let shown = until_state(&app.sql, topic, state.clone()).await;
            assert_eq!(shown["version"], state.as_array().unwrap().len(), "{topic} {event}");
            let left = format!(
                "SELECT concat_ws(' ', id, status, attempt) FROM waxwing.jobs WHERE grp = '{topic}'"
            );
            let expected = Vec::from_iter(fails.then(|| format!("{} failed 1", ids[2])));
            assert_eq!(app.sql.column(&left).await, expected, "{topic} {event}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_follower_delays_no_earlier_answer() {
    let (app, topic) = (App::start().await, TOPICS[0]);
    warm_up(&app, topic).await;
    send_all(&app.sql, topic, &["a", "hold", "b"].map(|event| (event, json!({})))).await;
    until_state(&app.sql, topic, json!(["a"])).await;
    app.sql
        .until("SELECT string_agg(kind, ' ') FROM waxwing.jobs WHERE status = 'running'", "hold")
        .await;
    assert_eq!(show(&app.sql, topic).await["waiting"], 1);
    app.handler.release(1);
    until_state(&app.sql, topic, json!(["a", "hold", "b"])).await;
    let holds = app.handler.calls(topic).into_iter().filter(|it| it["event"] == "hold");
    assert_eq!(holds.count(), 1);
}

/// A database whose dispatcher is `me`.
async fn without_node() -> (Postgres, Sql) {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run("UPDATE waxwing.meta SET dispatcher = 'me', until = now() + '1 h'").await;
    (postgres, sql)
}

const TAKE: &str = "SELECT string_agg(kind, ' ') FROM waxwing._run_round('me', 6,
    ('{}', '{}', '{}', '{}'), false, (9, '{default}', '{_state:game}', '{9}'), ('', ''),
    followers => '{3}')";

/// Sends the events `a` to `e`, for which a node waits.
const SEND: &str = "TRUNCATE waxwing.jobs, waxwing.queues, waxwing.states, waxwing.outbox RESTART IDENTITY;
    SELECT waxwing._send('default', 'game:1', waxwing._call('event', kind, '{}', ''), NULL, NULL, 'node 1')
    FROM unnest('{a,b,c,d,e}'::text[]) kind";

#[tokio::test]
async fn followers_end_before_events_that_run_alone() {
    let (_postgres, sql) = without_node().await;
    let set = |value| format!("UPDATE waxwing.jobs SET {value} WHERE kind = 'c'");
    for (change, expected, marked) in [
        (set("priority = 0"), "a b c d", ""),
        (set("key = 'timer'"), "a b", ""),
        (set("error = 'boom'"), "a b", ""),
        (set("payload = to_json(repeat('x', 262144))"), "a b", ""),
        (set("expires = now() + '100 ms'"), "a b", ""),
        (set("expires = now() + '1 h'"), "a b c d", "c"),
        (r#"SELECT waxwing.queue_set('default', '_state:game', '{"rate": 1000}')"#.into(), "a", ""),
    ] {
        sql.run(&format!("{SEND}; {change}")).await;
        assert_eq!(sql.text(TAKE).await, expected, "{change}");
        let seen =
            "SELECT kind FROM waxwing.jobs WHERE status = 'ready' AND ready_since IS NOT NULL";
        assert_eq!(sql.column(seen).await.concat(), marked, "{change}");
    }
}

#[tokio::test]
async fn run_commits_completely_with_replies_in_order() {
    let (_postgres, sql) = without_node().await;
    // The second answer has these effects. Returns the notices.
    let store = async |effects: &str| {
        let round = format!(
            r#"SELECT type FROM waxwing.jobs j, waxwing._run_round('me', 6, (
                 '{{1,2,3}}', array_fill(j.ticket, '{{3}}'), '{{event,follower,follower}}', ARRAY[
                   '{{"version": 0, "after": 1, "answer": {{}}}}',
                   '{{"version": 1, "answer": {{"state": 7, "effects": {effects}}}}}',
                   '{{"version": 2, "answer": {{}}}}']),
                 false, (0, '{{}}', '{{}}', '{{}}'), ('', ''))
               WHERE j.id = 1 AND type IN ('reply', 'refused')"#
        );
        sql.column(&round).await.join(" ")
    };
    let overlap = "INSERT INTO waxwing.nodes (id, tags, until, applied)
        VALUES ('me', '{a}', now(), 0), ('other', '{b}', now(), 0)";
    for (change, effects, notices, outbox, version) in [
        ("", "[]", "reply reply reply", "", "2"),
        ("", r#"[{"type": "publish", "event": "m"}]"#, "reply", "m reply reply", "2"),
        ("", r#"[{"type": "timer", "event": "t"}]"#, "refused", "", ""),
        ("DELETE FROM waxwing.jobs WHERE kind = 'c'", "[]", "refused", "", ""),
        (
            "INSERT INTO waxwing.states VALUES ('default', 'game:1', 9, '0', now())",
            "[]",
            "refused",
            "",
            "9",
        ),
        (overlap, "[]", "", "reply reply reply", "2"),
    ] {
        sql.run(&format!("{SEND}; {TAKE}; {change}")).await;
        assert_eq!(store(effects).await, notices, "{change} {effects}");
        let events = sql.column("SELECT event FROM waxwing.outbox ORDER BY id").await;
        let versions = sql.column("SELECT version FROM waxwing.states").await;
        assert_eq!([events.join(" "), versions.concat()], [outbox, version], "{change} {effects}");
    }
}

#[tokio::test]
async fn reply_passes_the_messages_of_other_tenants() {
    let (_postgres, sql) = without_node().await;
    let passed = "SELECT event FROM waxwing._next_messages('me', '{}') WHERE namespace <> 'other'";
    let fill = format!(
        "{SEND}; SELECT waxwing.publish('bulk', 'row', '1', 'other') FROM generate_series(1, 3000);
         SELECT waxwing.publish('game:1', 'earlier');
         SELECT waxwing._reply(j, 'failure', '1') FROM waxwing.jobs j WHERE kind = 'a';
         SELECT waxwing.publish('game:1', 'later')"
    );
    sql.run(&fill).await;
    assert_eq!(sql.column(passed).await, ["earlier", "reply"]);
    // This change could be for any tenant.
    sql.run(
        "CREATE TABLE games (id int PRIMARY KEY, team text);
         SELECT waxwing.watch('games', 'games', namespace => '{team}');
         UPDATE waxwing.outbox SET namespace = '{team}' WHERE id = 2000",
    )
    .await;
    assert_eq!(sql.column(passed).await, [""; 0]);
}

#[tokio::test]
async fn page_learns_that_its_follower_may_have_run() {
    let (_postgres, sql) = without_node().await;
    sql.run(&format!("{SEND}; UPDATE waxwing.jobs SET expires = now() + '1 h'; {TAKE}")).await;
    let failures = "SELECT payload->>'failure' FROM waxwing.outbox ORDER BY id";
    // Only `e` is no follower.
    sql.run("UPDATE waxwing.jobs SET expires = now(); SELECT waxwing._sweep()").await;
    assert_eq!(sql.column(failures).await, ["busy"]);
    sql.run("SELECT waxwing._store('{4}', '{NULL}', '{unseen}', '{NULL}'), waxwing._sweep()").await;
    assert_eq!(sql.column(failures).await, ["busy", "busy"]);
    let unsent = "SELECT waxwing._store(ARRAY[id], ARRAY[ticket], '{unsent}', '{refused}')
        FROM waxwing.jobs WHERE status = 'running'";
    sql.run(&format!("{unsent}; {TAKE}; {unsent}")).await;
    assert_eq!(sql.column(failures).await, ["busy", "busy", "down", "failed"]);
}

#[tokio::test]
async fn take_of_unanalyzed_backlog_reads_few_entries() {
    let (_postgres, sql) = without_node().await;
    sql.run(
        "ANALYZE waxwing.jobs; SELECT waxwing.send('game:1', 'e') FROM generate_series(1, 5000)",
    )
    .await;
    let read = "SELECT sum(pg_stat_get_xact_tuples_returned(indexrelid)) FROM pg_index
        WHERE indrelid = 'waxwing.jobs'::regclass";
    sql.run("BEGIN").await;
    let before: u64 = sql.text(read).await.parse().unwrap();
    assert_eq!(sql.text(TAKE).await, "e e e e");
    let after: u64 = sql.text(read).await.parse().unwrap();
    assert!((1..100).contains(&(after - before)), "{before} to {after}");
}
