//! Tests of batches and progress.

use cluster_tests::postgres::{Postgres, Sql};
use serde_json::{Value, json};

use crate::app::{App, Key, assert_contains};

const THEN: &str = r#"{"queue": "then", "kind": "k", "payload": { "user": 7}}"#;

fn jobs(count: usize) -> Value {
    json!(vec![json!({"queue": "q", "kind": "k"}); count])
}

fn create(jobs: &Value) -> String {
    format!("SELECT waxwing.enqueue_batch('{jobs}', '{THEN}')")
}

/// Runs a round. Removes the jobs `then`, and returns their counts.
async fn ends(sql: &Sql) -> Vec<String> {
    sql.run(
        "UPDATE waxwing.meta SET dispatcher = 'a', until = now() + '5 s';
        SELECT waxwing._run_round('a', 5, ('{}', '{}', '{}', '{}'), true, (0, '{}', '{}', '{}'), ('', ''))",
    )
    .await;
    sql.column(
        "DELETE FROM waxwing.jobs WHERE queue = 'then' RETURNING concat_ws(' ',
            payload#>>'{batch,total}', payload#>>'{batch,done}', payload#>>'{batch,failed}',
            payload#>>'{batch,cancelled}')",
    )
    .await
}

#[tokio::test]
async fn batch_ends_once_however_its_jobs_end() {
    let postgres = Postgres::start().await;
    let (sql, other) = (postgres.connect().await, postgres.connect().await);
    sql.run(r#"SELECT waxwing.queue_set('default', 'q', '{"pull": true, "attempts": 1}')"#).await;
    let finish = |status: &str| {
        let answer = json!({"status": status});
        format!("SELECT waxwing.finish(id, ticket, '{answer}') FROM waxwing.take('q')")
    };
    let (done, failed, error) = (&*finish("done"), &*finish("failed"), &*finish("error"));
    let cancel = "SELECT waxwing.job_cancel(NULL, min(id)::text) FROM waxwing.jobs";
    let retry = "SELECT waxwing.job_retry(NULL, min(id)::text) FROM waxwing.jobs";
    let (take, delete) = ("SELECT waxwing.take('q')", "DELETE FROM waxwing.jobs");
    let unique = json!({"queue": "q", "kind": "k", "once": "a"});
    for (list, steps, counts) in [
        (jobs(0), vec![], "0 0 0 0"),
        (jobs(4), vec![cancel, done, failed, error], "4 1 2 1"),
        (jobs(2), vec![failed, retry, done, done], "2 2 0 0"),
        (jobs(2), vec![failed, cancel, done], "2 1 1 0"),
        (jobs(2_000), vec![done, take, delete], "2000 1 0 1999"),
        (json!([unique, unique]), vec![failed], "1 0 1 0"),
    ] {
        sql.run(&format!("{delete}; {}", create(&list))).await;
        for step in steps {
            assert!(ends(&sql).await.is_empty(), "{counts} before {step}");
            sql.run(step).await;
        }
        assert_eq!(ends(&sql).await, [counts]);
    }
    sql.run(&format!(
        "{retry}; {done}; SELECT waxwing._follow('{{default}}', '{{batch}}', '{{6}}')"
    ))
    .await;
    assert!(ends(&sql).await.is_empty());

    // A transaction that adds jobs delays the end, but no result, round or other addition.
    let id = sql.text(&create(&jobs(1))).await;
    let add = format!("SELECT waxwing.add_to_batch({id}, '{}')", jobs(1));
    other.run(&format!("BEGIN; {add}")).await;
    sql.run(&format!("SET LOCAL lock_timeout = 5000; {add}; {done}; {done}")).await;
    assert!(ends(&sql).await.is_empty());
    other.run(&format!("COMMIT; {done}")).await;
    assert_eq!(ends(&sql).await, ["3 3 0 0"]);
    assert_contains(sql.error(&add).await, &["WX409", "has ended"]);

    sql.run(&format!("{delete}; UPDATE waxwing.batches SET ended = ended - interval '15 d'")).await;
    ends(&sql).await;
    for table in ["batches", "batch_changes", "tracked_jobs"] {
        assert_eq!(sql.text(&format!("SELECT count(*) FROM waxwing.{table}")).await, "0");
    }
}

#[tokio::test]
async fn batch_routes_check_rights_and_input() {
    let app = App::start().await;
    let (post, mail) = ("POST /v1/batches", json!({"queue": "mail", "kind": "hold"}));
    let batch = json!({"jobs": [mail], "then": THEN.parse::<Value>().unwrap(), "once": "a"});
    for _ in 0..2 {
        assert_eq!(app.http(Key::Backend, post, batch.clone()).await, (200, json!({"id": 1})));
    }
    let (add, more) = ("POST /v1/batches/1/jobs", json!({"jobs": [mail]}));
    for (key, line, body, status) in [
        (Key::Mailer, post, &batch, 403),
        (Key::Mailer, post, &json!({"jobs": jobs(1)}), 403),
        (Key::Page, post, &json!({"jobs": []}), 403),
        (Key::Mailer, add, &more, 403),
        (Key::Other, add, &more, 404),
        (Key::Mailer, "GET /v1/batches/1", &Value::Null, 403),
        (Key::Other, "GET /v1/batches/1", &Value::Null, 404),
        (Key::Backend, "GET /v1/batches/x", &Value::Null, 404),
        (Key::Backend, add, &more, 200),
    ] {
        assert_eq!(app.http(key, line, body.clone()).await.0, status, "{line} with {key:?}");
    }
    let then = |name: &str, value: Value| {
        let job = json!({"queue": "q", "kind": "k", name: value});
        json!({"jobs": [], "then": job})
    };
    for (body, part) in [
        (json!({"jobs": [mail, {"queue": "q", "kind": "k", "key": "a"}]}), "has a key"),
        (json!({"jobs": [], "than": mail}), "unknown member 'than'"),
        (json!({"jobs": jobs(1_001)}), "1,000"),
        (then("kind", json!("")), "kind has 0 bytes"),
        (then("priority", json!("high")), "high"),
        (then("payload", json!([])), "JSON object"),
        (then("payload", json!({"batch": 1})), "without the member batch"),
        (then("payload", json!({"a": "x".repeat(262_100)})), "payload of then"),
    ] {
        assert_contains(app.http(Key::Backend, post, body).await.1, &[part]);
    }
    app.handler.release(2);
    let mut counts = json!({"id": 1, "total": 2, "done": 2, "failed": 0, "cancelled": 0});
    let payloads = app.handler.until("then", 1, "payload").await;
    assert_eq!(payloads, [json!({"user": 7, "batch": counts})]);

    app.sql.until("SELECT count(*) FROM waxwing.outbox", "0").await;
    counts["status"] = "ended".into();
    assert_eq!(app.subscribe(&["waxwing:batch:1"]).await.expect_event("progress").await, counts);
}

#[tokio::test]
async fn late_subscriber_receives_current_progress() {
    let app = App::start().await;
    app.sql.run("SELECT waxwing.enqueue('q', 'hold')").await;
    app.job("1", "running").await;
    for (key, body, status) in [
        (Key::Backend, json!({"progress": 10}), 200),
        (Key::Backend, json!({"progress": 40, "attempt": 1}), 200),
        (Key::Backend, json!({"progress": 1, "attempt": 2}), 409),
        (Key::Backend, json!({"progress": "x".repeat(4_096)}), 400),
        (Key::Backend, json!({}), 400),
        (Key::Mailer, json!({"progress": 1}), 403),
        (Key::Other, json!({"progress": 1}), 404),
    ] {
        assert_eq!(app.http(key, "POST /v1/jobs/job_1/progress", body).await.0, status);
    }
    assert_eq!(app.job("1", "running").await["progress"], 40);
    for table in ["job_reports", "outbox"] {
        app.sql.until(&format!("SELECT count(*) FROM waxwing.{table}"), "0").await;
    }
    let mut events = app.subscribe(&["waxwing:job:1"]).await;
    let job = |status| json!({"id": 1, "status": status, "attempt": 1, "progress": 40});
    assert_eq!(events.expect_event("progress").await, job("running"));
    app.handler.release(1);
    assert_eq!(events.expect_event("progress").await, job("done"));

    // A job needs no report to be followed, but it must be in the subscriber's namespace.
    let later = "SELECT waxwing.enqueue('q', 'k', run_at => now() + '1 h', namespace => n) \
                 FROM unnest('{other,default}'::text[]) n";
    app.sql.run(later).await;
    for (topic, status) in [("waxwing:job:2", "unknown"), ("waxwing:job:3", "scheduled")] {
        events = app.subscribe(&[topic]).await;
        assert_eq!(events.expect_event("progress").await["status"], status);
    }
    app.sql.run("SELECT waxwing.job_cancel(NULL, '3')").await;
    assert_eq!(events.expect_event("progress").await["status"], "cancelled");
}
