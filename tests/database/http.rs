//! Tests of the HTTP routes for jobs, and of workers that pull.

use serde_json::{Value, json};

use crate::app::{App, Key, assert_contains};

#[tokio::test]
async fn routes_check_rights_and_input() {
    let app = App::start().await;
    let (mail, null) = ("POST /v1/queues/mail/jobs", Value::Null);
    let job = json!({"kind": "hi", "payload": {"user": 7}, "group": "acme", "after": "1h"});
    let (status, added) = app.http(Key::Mailer, mail, job.clone()).await;
    assert_eq!(status, 200, "{added}");
    let id = added["id"].to_string();
    let (_, shown) = app.http(Key::Mailer, &format!("GET /v1/jobs/{id}"), null.clone()).await;
    assert_eq!([&shown["status"], &shown["payload"]], [&json!("scheduled"), &job["payload"]]);
    app.http(Key::Mailer, &format!("POST /v1/jobs/{id}/retry"), json!({})).await;
    assert_eq!(app.handler.until("mail", 1, "group").await, ["acme"]);

    let (_, added) = app.http(Key::Backend, "POST /v1/queues/bills/jobs", json!([job, job])).await;
    let id = &added["ids"][1];
    let ticket = json!({"ticket": "00000000-0000-0000-0000-000000000000"});
    for (line, body) in [
        (format!("GET /v1/jobs/{id}"), &null),
        (format!("DELETE /v1/jobs/{id}"), &null),
        (format!("POST /v1/jobs/{id}/retry"), &json!({})),
        (format!("POST /v1/jobs/{id}/extend"), &ticket),
        (format!("POST /v1/jobs/{id}/finish"), &ticket),
    ] {
        for key in [Key::Page, Key::Mailer, Key::Other] {
            let (status, error) = app.http(key, &line, body.clone()).await;
            assert!(matches!(status, 403 | 404), "{line} with {key:?}: {status} {error}");
        }
    }
    for line in ["POST /v1/queues/bills/jobs", "POST /v1/queues/bills/take"] {
        for key in [Key::Page, Key::Mailer] {
            assert_eq!(app.http(key, line, job.clone()).await.0, 403, "{line} with {key:?}");
        }
    }
    for status in [200, 404] {
        let line = format!("DELETE /v1/jobs/{id}");
        assert_eq!(app.http(Key::Backend, &line, null.clone()).await.0, status);
    }

    for (body, expected, part) in [
        (json!([job, {"payload": 1}]), 400, "kind"),
        (json!({"kind": "k", "delay": 5}), 400, "unknown member 'delay'"),
        (json!({"kind": "k", "after": "soon"}), 400, "give seconds"),
        (json!({"kind": "k", "run_at": "never"}), 400, "never"),
        (json!({"kind": "k", "priority": "high"}), 400, "high"),
        (json!({"kind": "k", "payload": "\0"}), 400, "base64"),
        (json!({"kind": "k", "payload": "x".repeat(262_144)}), 413, "256 KiB"),
        (json!(vec![&job; 1_001]), 413, "several lists"),
    ] {
        let (status, error) = app.http(Key::Backend, mail, body).await;
        assert_eq!(status, expected, "{error}");
        assert_contains(error, &[part]);
    }
    assert_eq!(app.sql.text("SELECT count(*) FROM waxwing.jobs").await, "2");
}

#[tokio::test]
async fn only_current_ticket_finishes_pulled_job() {
    let app = App::start().await;
    let sql = &app.sql;
    assert_contains(sql.error("SELECT waxwing.take('long')").await, &["WX409", "--pull"]);
    app.set_queue("long", json!({"pull": true, "timeout": 900})).await;
    let id = app.enqueue("long", Value::Null).await;
    let old = sql.text("SELECT ticket FROM waxwing.take('long')").await;
    assert_eq!(sql.text("SELECT count(*) FROM waxwing.take('long')").await, "0");

    // A worker's result commits with its transaction.
    let finish = format!("SELECT waxwing.finish({id}, '{old}')");
    sql.run(&format!("BEGIN; {finish}; ROLLBACK")).await;
    let extend = format!("SELECT waxwing.extend({id}, '{old}')");
    sql.run(&format!("UPDATE waxwing.jobs SET due = now(); {extend}")).await;
    assert_eq!(sql.text("SELECT due > now() + '10 min' FROM waxwing.jobs").await, "t");

    // The ticket ends, and another worker takes the job.
    sql.run("UPDATE waxwing.jobs SET due = now()").await;
    assert_contains(&app.job(&id, "ready").await["error"], &["not finished or extended"]);
    let (_, taken) = app.http(Key::Backend, "POST /v1/queues/long/take", json!({"count": 5})).await;
    let job = &taken["jobs"][0];
    assert_eq!((job["id"].to_string(), &job["attempt"]), (id.clone(), &json!(2)));
    for statement in [finish, extend] {
        assert_contains(sql.error(&statement).await, &["WX409", "stop this attempt"]);
    }
    let mut events = app.subscribe(&["page"]).await;
    let effects = json!([{"type": "publish", "topic": "page", "event": "ready"}]);
    let answer = |ticket: &Value| json!({"ticket": ticket, "status": "done", "effects": effects});
    for (action, body, expected) in [
        ("extend", json!({"ticket": old}), 409),
        ("finish", answer(&json!(old)), 409),
        ("finish", answer(&json!("no ticket")), 400),
        ("extend", json!({"ticket": job["ticket"]}), 200),
        ("finish", answer(&job["ticket"]), 200),
        ("finish", answer(&job["ticket"]), 409),
    ] {
        let line = format!("POST /v1/jobs/{id}/{action}");
        let (status, response) = app.http(Key::Backend, &line, body).await;
        assert_eq!(status, expected, "{line}: {response}");
    }
    events.expect_event("ready").await;
    app.job(&id, "done").await;
    assert!(app.handler.requests().is_empty());
}
