//! Tests of `POST /v1/work`.

use std::sync::Arc;
use std::time::Duration;

use cluster_tests::http;
use cluster_tests::in_process::TestNode;
use cluster_tests::postgres::Postgres;
use cluster_tests::wait::eventually;
use serde_json::{Value, json};
use waxwing_config::{Config, Secret};
use waxwing_rights::AccessPolicy;
use waxwing_rights::apps::Apps;
use waxwing_rights::derive::ClusterSecret;

use crate::app::{App, Key, assert_contains};

const WORK: &str = "POST /v1/work";

async fn start() -> App {
    let app = App::start().await;
    app.set_queue("mail", json!({"pull": true, "attempts": 1})).await;
    app
}

async fn work(app: &App, key: Key, mut body: Value) -> Value {
    body["queues"] = json!(["mail"]);
    let (status, answer) = app.http(key, WORK, body).await;
    assert_eq!(status, 200, "{answer}");
    answer
}

/// Enqueues and takes a job. Returns its id, and `answer` with the id and the ticket.
async fn started(app: &App, mut answer: Value) -> (String, Value) {
    let id = app.enqueue("mail", Value::Null).await;
    let job = work(app, Key::Mailer, json!({"count": 1})).await["jobs"][0].take();
    (answer["id"], answer["ticket"]) = (job["id"].clone(), job["ticket"].clone());
    (id, answer)
}

#[tokio::test]
async fn results_follow_the_rules_of_handlers() {
    let app = start().await;
    let send = json!([{"type": "send", "topic": "game:1", "event": "e"}]);
    let sends = json!({"status": "done", "effects": send});
    for (key, answer, status, error) in [
        (Key::Mailer, json!({"status": "done"}), "done", "null"),
        (Key::Other, json!({"status": "done"}), "running", "null"),
        (Key::Other, json!({"status": "failed"}), "running", "null"),
        (Key::Mailer, json!({"status": "error", "error": "a\0b"}), "failed", "a\u{fffd}b"),
        (Key::Mailer, json!({"status": "later", "after": "1h"}), "scheduled", "null"),
        (Key::Mailer, json!({"status": "done", "namespace": "other"}), "failed", "unknown member"),
        (Key::Mailer, sends.clone(), "failed", "cannot use the effect send"),
        (Key::Backend, sends.clone(), "done", "null"),
    ] {
        let (id, result) = started(&app, answer).await;
        work(&app, key, json!({"results": [result, result]})).await;
        assert_contains(&app.job(&id, status).await["error"], &[error]);
    }
    for (key, answer, expected) in [
        (Key::Backend, json!({"status": "done", "namespace": "other"}), 400),
        (Key::Mailer, sends.clone(), 403),
        (Key::Backend, sends, 200),
    ] {
        let (id, result) = started(&app, answer).await;
        assert_eq!(app.http(key, &format!("POST /v1/jobs/{id}/finish"), result).await.0, expected);
    }
    assert_eq!(app.handler.until("game:1", 2, "event").await, ["e", "e"]);

    for (key, body, expected) in [
        (Key::Page, json!({"queues": ["mail"]}), 403),
        (Key::Mailer, json!({"queues": ["mail", "bills"]}), 403),
        (Key::Mailer, json!({"count": 1}), 403),
        (Key::Backend, json!({"queues": ["bills"], "count": 1}), 409),
        (Key::Backend, json!({"count": 1001}), 400),
        (Key::Backend, json!({"wait": -1}), 400),
        (Key::Backend, json!({"kinds": [""]}), 400),
        (Key::Backend, json!({"namespace": "other"}), 400),
        (Key::Backend, json!({"results": [{"status": "done"}]}), 400),
    ] {
        assert_eq!(app.http(key, WORK, body.clone()).await.0, expected, "{body}");
    }
}

#[tokio::test]
async fn worker_learns_of_cancelled_and_locked_jobs() {
    let app = start().await;
    let ((id, cancelled), (_, long)) =
        (started(&app, json!({})).await, started(&app, json!({})).await);
    app.sql.run(&format!("SELECT waxwing.job_cancel(NULL, '{id}')")).await;
    app.set_queue("mail", json!({"timeout": 900})).await;
    let answer = work(&app, Key::Mailer, json!({"running": [cancelled, long]})).await;
    assert_eq!(answer["lost"], json!([cancelled["ticket"]]));
    assert_eq!(app.sql.text("SELECT due > now() + '10 min' FROM waxwing.jobs").await, "t");

    let (id, locked) = started(&app, json!({"status": "done"})).await;
    let (other, free) = started(&app, json!({"status": "done"})).await;
    let open = app.postgres.connect().await;
    open.run(&format!("BEGIN; SELECT waxwing.job_cancel(NULL, '{id}')")).await;
    let answer = work(&app, Key::Mailer, json!({"results": [locked, free]})).await;
    assert_eq!(answer, json!({"jobs": [], "lost": [], "again": [locked["ticket"]]}));
    app.job(&other, "done").await;
}

#[tokio::test]
async fn unknown_kind_waits_and_is_reported() {
    let app = start().await;
    let add = "SELECT waxwing.enqueue('mail', k) FROM generate_series(1, 8), \
               unnest('{new,old}'::text[]) k; UPDATE waxwing.jobs SET due = now() - interval '1 h'";
    app.sql.run(add).await;
    let take = async |kind: &str| {
        let answer = work(&app, Key::Mailer, json!({"count": 4, "kinds": [kind]})).await;
        answer["jobs"].as_array().unwrap().iter().map(|it| it["kind"].clone()).collect::<Vec<_>>()
    };
    for count in [4, 4, 0] {
        assert_eq!(take("old").await, vec!["old"; count]);
    }
    eventually("the status names the kind", async || {
        let status = app.http(Key::Backend, "GET /status", Value::Null).await.1.to_string();
        if status.contains("knows the kind") { Ok(()) } else { Err(status) }
    })
    .await;
    assert_eq!(take("new").await, ["new"; 4]);
    assert_eq!(app.sql.json("SELECT waxwing.overview(NULL)").await["unknown_kinds"], json!([]));
}

#[tokio::test]
async fn record_keeps_result_and_last_errors() {
    let app = start().await;
    app.set_queue("mail", json!({"attempts": 9})).await;
    let id = app.enqueue("mail", Value::Null).await;
    let uid = app.job(&id, "ready").await["uid"].take();
    let error = json!({"status": "error", "traceback": format!("top{}end", "x".repeat(20_000))});
    let crash = json!({"status": "error", "crashed": true});
    let done = json!({"status": "done", "result": {"rows": 3}});
    let mut crashes = Vec::new();
    for mut result in [&error, &error, &error, &error, &crash, &crash, &done].map(Value::clone) {
        app.sql.run("UPDATE waxwing.jobs SET status = 'ready'").await;
        let take = json!({"count": 1, "wait": 20, "worker": "host:1"});
        let job = work(&app, Key::Mailer, take).await["jobs"][0].take();
        assert_eq!(job["uid"], uid);
        crashes.push(job["crashes"].as_u64().unwrap_or(0));
        (result["id"], result["ticket"]) = (job["id"].clone(), job["ticket"].clone());
        work(&app, Key::Mailer, json!({"results": [result]})).await;
    }
    assert_eq!(crashes, [0, 0, 0, 0, 0, 1, 2]);
    let job = app.job(&id, "done").await;
    let oldest = &job["errors"][0];
    assert_eq!(
        json!([job["result"], job["worker"], job["reply"], oldest["attempt"], oldest["worker"]]),
        json!([done["result"], "host:1", null, 2, "host:1"])
    );
    assert!(job["started_at"].is_string() && oldest.to_string().len() < 8_500, "{job}");
    assert_contains(&oldest["traceback"], &["top", "end"]);
    for (key, traceback) in [(Key::Admin, &oldest["traceback"]), (Key::Backend, &Value::Null)] {
        let found = app.http(key, "GET /status/jobs/search", Value::Null).await.1;
        assert_eq!(found["jobs"][0]["errors"][0].get("traceback"), Some(traceback), "{found}");
    }

    // A replica that has missed the job repeats its id.
    app.sql.run("DELETE FROM waxwing.jobs; SELECT setval('waxwing.jobs_id_seq', 1, false)").await;
    let (_, large) = started(&app, json!({"status": "done", "result": "x".repeat(65_536)})).await;
    work(&app, Key::Mailer, json!({"results": [large]})).await;
    let job = app.job(&id, "done").await;
    assert_ne!(job["uid"], uid);
    assert_eq!(json!([job["result"], job["errors"]]), json!([null, []]));
    assert_contains(&job["error"], &["exceeds 64 KiB"]);

    let pushed = app.enqueue("pushed", json!([done])).await;
    assert_eq!(app.job(&pushed, "done").await["result"], done["result"]);
}

#[tokio::test]
async fn results_of_one_request_stay_with_their_jobs() {
    let app = start().await;
    let nested = "[".repeat(100) + &"]".repeat(100);
    let (mut results, mut expected) = (Vec::new(), Vec::new());
    for (sent, stored) in [
        (json!(7), json!(7)),
        (json!(null), json!(null)),
        (json!({"name": "\"ä'"}), json!({"name": "\"ä'"})),
        (json!("a\0b"), json!("a\u{fffd}b")),
        (json!("x".repeat(5_000)), json!("x".repeat(5_000))),
        (nested.parse().unwrap(), nested.parse().unwrap()),
    ] {
        let (id, result) = started(&app, json!({"status": "done", "result": sent})).await;
        results.push(result);
        expected.push((id, stored));
    }
    // This lock makes the node store the results one by one.
    let (id, locked) = started(&app, json!({"status": "done", "result": 8})).await;
    let open = app.postgres.connect().await;
    open.run(&format!("BEGIN; SELECT id FROM waxwing.jobs WHERE id = {id} FOR UPDATE")).await;
    let answer = work(&app, Key::Mailer, json!({"results": [results[0], locked]})).await;
    assert_eq!(answer["again"], json!([locked["ticket"]]));
    open.run("ROLLBACK").await;
    results.push(locked);
    expected.push((id, json!(8)));
    work(&app, Key::Mailer, json!({"results": results})).await;
    for (id, stored) in expected {
        assert_eq!(app.job(&id, "done").await["result"], stored);
    }
}

/// Counts the statements, with nested ones, that take and finish 60 jobs. `result` is the detail of
/// each outcome, and `options` are further arguments of `_work`, with `FIRST` for the first take.
async fn statements(schema: &str, result: &str, options: &str) -> u64 {
    let mut postgres = Postgres::start_empty().await;
    let load = "ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements";
    postgres.connect().await.run(load).await;
    postgres.restart().await;
    let sql = postgres.connect().await;
    sql.run(schema).await;
    sql.run(
        r#"SELECT waxwing.queue_set('default', 'mail', '{"pull": true}');
        SELECT waxwing.enqueue('mail', 'k') FROM generate_series(1, 1000);
        CREATE EXTENSION pg_stat_statements; SET pg_stat_statements.track = 'all';
        SELECT pg_stat_statements_reset()"#,
    )
    .await;
    for round in 0..=20 {
        // A larger take leaves a bookmark, whose duration would vary the counts.
        let wanted = if round < 20 { 3 } else { 0 };
        let options = options.replace("FIRST", &(round == 0).to_string());
        sql.run(&format!(
            "SELECT answer FROM (
               SELECT array_agg(id), array_agg(ticket), array_agg('done'::text), array_agg({result}::text)
               FROM waxwing.jobs WHERE status = 'running') r (ids, tickets, outcomes, details),
             waxwing._work(('{{default}}', '{{mail}}', false), (ids, tickets, outcomes, details), '{{}}',
               {wanted}, 'take-{round}', ('default', 'mail'), false{options})"
        ))
        .await;
    }
    let statements = sql.text("SELECT sum(calls) FROM pg_stat_statements").await;
    let done = sql.text("SELECT count(*) FROM waxwing.jobs WHERE status = 'done'").await;
    assert_eq!(done, "60");
    statements.parse().unwrap()
}

#[tokio::test]
async fn short_jobs_need_few_statements() {
    let (current, options) = (waxwing_database::migration_sql(), ", 'worker', '{k}', FIRST");
    let limit = statements(include_str!("../../testdata/schemas/3.sql"), "NULL", "").await;
    for result in ["NULL", "'7'"] {
        let count = statements(&current, result, options).await;
        assert!(count <= limit, "{count} statements with the result {result}, and {limit} before");
    }
}

#[tokio::test]
async fn tickets_get_time_after_an_outage() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(
        r#"BEGIN; SELECT waxwing.queue_set('default', 'q', '{"pull": true}');
        SELECT waxwing.enqueue('q', 'k'); SELECT waxwing.take('q')"#,
    )
    .await;
    // The seconds that are left of the dispatcher's role, and of the ticket.
    for (role, before, after) in [(4, 1, "1"), (-1, -1, "15"), (-60, 6, "15"), (-60, 20, "20")] {
        let left = format!(
            "UPDATE waxwing.meta SET dispatcher = 'a', until = now() + '{role} s';
            UPDATE waxwing.jobs SET due = now() + '{before} s'; SELECT waxwing._request_role('a', 'c', '{{}}', 0)"
        );
        sql.run(&left).await;
        let seconds = sql.text("SELECT date_part('epoch', due - now()) FROM waxwing.jobs").await;
        assert_eq!(seconds, after, "{left}");
    }
}

#[tokio::test]
async fn unused_take_costs_no_attempt() {
    let app = start().await;
    let (other, _) = started(&app, json!({})).await;
    let (id, hand_back) = started(&app, json!({"status": "later", "after": 0})).await;
    let take = "0123456789abcdef";
    let body = json!({"results": [hand_back], "count": 1, "take": take});
    assert_eq!(work(&app, Key::Mailer, body).await["jobs"][0]["attempt"], 1);
    work(&app, Key::Mailer, json!({"abandoned": [take]})).await;
    assert_eq!(app.job(&id, "ready").await["attempt"], 0);
    app.job(&other, "running").await;

    // The worker leaves while the database starts its job.
    app.sql
        .run(
            "CREATE TABLE starts (); SELECT pg_advisory_lock(1);
             CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0 AS $$ BEGIN
               PERFORM pg_advisory_xact_lock(1);
               INSERT INTO public.starts DEFAULT VALUES; RETURN NULL; END $$;
             CREATE TRIGGER hold AFTER UPDATE ON waxwing.jobs
               FOR EACH ROW WHEN (NEW.status = 'running') EXECUTE FUNCTION hold()",
        )
        .await;
    let waiting = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted";
    let watcher = app.postgres.connect().await;
    tokio::select! {
        answer = work(&app, Key::Mailer, json!({"count": 1})) => panic!("{answer}"),
        () = watcher.until(waiting, "1") => {}
    }
    // The node has seen the closed connection when it answers a later one.
    work(&app, Key::Mailer, json!({})).await;
    app.sql.run("SELECT pg_advisory_unlock(1)").await;
    app.sql.until("SELECT count(*) FROM starts", "1").await;
    assert_eq!(app.job(&id, "ready").await["attempt"], 0);
}

#[tokio::test]
async fn waiting_take_ends_with_job_or_drain() {
    let app = start().await;
    let take = || Box::pin(work(&app, Key::Mailer, json!({"count": 1, "wait": 25})));
    app.sql.run("SELECT waxwing.enqueue('mail', 'late', run_at => now() + '500 ms')").await;
    let (first, second) = futures_util::future::select(take(), take()).await.factor_first();
    assert_eq!(first["jobs"][0]["kind"], "late");
    let (second, ()) = tokio::join!(second, app.node.drain(Duration::from_secs(20)));
    assert_eq!(second["jobs"], json!([]));
}

#[tokio::test]
async fn namespaces_of_an_app_take_turns() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let secret = ClusterSecret::new(&[b'x'; 32]).unwrap();
    let key = secret.app_secret("shop", 1).key("shop");
    let apps = Apps::parse("[[app]]\nname = 'shop'\nnamespaces = ['t_*']", None).unwrap();
    let access = AccessPolicy::default().with_apps(&apps, &[secret]).unwrap();
    let mut config = Config::for_test("a");
    config.security.access = Some(Arc::new(access));
    config.database.url = Some(Secret::new(postgres.url().into()));
    let node = Box::pin(TestNode::ready(config)).await;
    sql.until("SELECT waxwing.overview(NULL)->>'dispatcher'", "a").await;
    sql.run(
        r#"SELECT waxwing.queue_set('*', 'q', '{"pull": true}');
           SELECT waxwing.enqueue(q, 'k', namespace => n) FROM generate_series(1, 2),
             unnest('{a,t_1,t_2,t_3,tx4}'::text[]) n, unnest('{pushed,q}'::text[]) q"#,
    )
    .await;
    for (header, count, expected) in [
        ("waxwing-namespace: t_2\r\n", 9, &["t_2", "t_2"][..]),
        ("", 1, &["t_1"]),
        ("", 1, &["t_3"]),
        ("", 9, &["t_1", "t_3"]),
        ("", 9, &[]),
    ] {
        let headers =
            format!("{header}authorization: Bearer {key}\r\ncontent-type: application/json\r\n");
        let body = json!({"count": count}).to_string();
        let response = http::request(node.bound().http.unwrap(), WORK, &headers, &body).await;
        let answer: Value = serde_json::from_str(&response.unwrap().body).unwrap();
        let jobs = answer["jobs"].as_array().unwrap_or_else(|| panic!("{answer}"));
        let taken: Vec<_> = jobs.iter().map(|job| job["namespace"].clone()).collect();
        assert_eq!(taken, expected);
    }
    for (header, of_job, expected) in
        [("", "t_3", 200), ("", "tx4", 404), ("waxwing-namespace: t_2\r\n", "t_3", 404)]
    {
        let id = format!("SELECT min(id) FROM waxwing.jobs WHERE namespace = '{of_job}'");
        let line = format!("GET /v1/jobs/{}", sql.text(&id).await);
        let headers = format!("{header}authorization: Bearer {key}\r\n");
        let response = http::request(node.bound().http.unwrap(), &line, &headers, "").await;
        assert_eq!(response.unwrap().status, expected, "{header} {of_job}");
    }
}

#[tokio::test]
async fn locked_table_invites_workers_to_retry() {
    let app = start().await;
    let (id, result) = started(&app, json!({"status": "done"})).await;
    let ticket = json!({"ticket": result["ticket"], "status": "done"});
    let upkeep = app.postgres.connect().await;
    upkeep.run("BEGIN; LOCK waxwing.jobs IN SHARE MODE").await;
    for (line, body) in [
        (format!("POST /v1/jobs/{id}/extend"), ticket.clone()),
        (format!("POST /v1/jobs/{id}/finish"), ticket),
        (WORK.to_owned(), json!({"queues": ["mail"], "results": [result]})),
    ] {
        let (status, answer) = app.http(Key::Mailer, &line, body).await;
        assert_eq!((status, &answer["error"]["code"]), (503, &json!("database_busy")), "{line}");
    }
    upkeep.run("LOCK waxwing.queues").await;
    let (status, answer) = app.http(Key::Mailer, "POST /v1/queues/mail/take", json!({})).await;
    assert_eq!(status, 503, "{answer}");
    upkeep.run("COMMIT").await;
    work(&app, Key::Mailer, json!({"results": [result]})).await;
    app.job(&id, "done").await;
}

#[tokio::test]
async fn pause_of_sweeps_ends_no_ticket() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(
        r#"SELECT waxwing.queue_set('default', 'pulled', '{"pull": true, "timeout": 3}'),
             waxwing._lock_queue('default', 'pushed'), waxwing._lock_queue('default', '_state:')"#,
    )
    .await;
    // The seconds since the last sweep, and since the end of the ticket.
    for (queue, swept, ended, expected) in [
        ("pulled", 0.0, 0.0, "scheduled"),
        ("pulled", 3.0, 1.0, "running"),
        ("pulled", 25.0, 23.0, "running"),
        ("pushed", 0.0, 0.0, "ready"),
        ("pushed", 25.0, 12.0, "running"),
        ("_state:", 7.0, 2.0, "running"),
    ] {
        let status = format!(
            "DELETE FROM waxwing.jobs; DELETE FROM waxwing.last_sweep;
            INSERT INTO waxwing.last_sweep (at) VALUES (now() - interval '{swept} s');
            INSERT INTO waxwing.jobs (namespace, queue, status, ticket, kind, payload, ready_since, due)
            VALUES ('default', '{queue}', 'running', gen_random_uuid(), 'k', '{{}}', now(),
              now() - interval '{ended} s');
            UPDATE waxwing.meta SET dispatcher = 'a', until = now() + '5 s';
            SELECT waxwing._run_round('a', 5, ('{{}}', '{{}}', '{{}}', '{{}}'), true,
              (0, '{{}}', '{{}}', '{{}}'), ('', ''));
            SELECT status FROM waxwing.jobs"
        );
        assert_eq!(sql.text(&status).await, expected, "{queue} after {swept} s");
    }
}
