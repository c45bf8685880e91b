//! Tests of what operators see of the database.

use cluster_tests::http;
use cluster_tests::in_process::TestNode;
use cluster_tests::postgres::{PASSWORD, Postgres};
use cluster_tests::wait::{eventually, within};
use serde_json::{Value, json};
use waxwing_config::{Config, Secret};

use crate::app::{App, Key};

async fn send(node: &TestNode, line: &str, body: &str) -> (u16, Value) {
    let headers = "content-type: application/json\r\n";
    let request = http::request(node.bound().http.unwrap(), line, headers, body);
    let response = within(line, request).await.unwrap();
    assert!(!response.body.contains(PASSWORD), "{}", response.body);
    (response.status, serde_json::from_str(&response.body).unwrap())
}

pub(crate) async fn until_status(
    node: &TestNode,
    what: &str,
    is_met: impl Fn(&Value) -> bool,
) -> Value {
    eventually(what, async || {
        let (_, status) = send(node, "GET /status", "").await;
        let seen = json!([status["database"], status["problems"]]).to_string();
        if is_met(&status) { Ok(status) } else { Err(seen) }
    })
    .await
}

pub(crate) fn has_problem(status: &Value, code: &str) -> bool {
    status["problems"].as_array().unwrap().iter().any(|problem| problem["code"] == code)
}

#[tokio::test]
async fn operator_sees_and_retries_a_failed_job() {
    let mut postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let id = sql.text(r#"SELECT waxwing.enqueue('mail', 'hi', '"private"', namespace => 'shop')"#);
    let id: u64 = id.await.parse().unwrap();
    let answer = r#"{"status": "failed", "error": "no user"}"#;
    sql.run("SELECT waxwing.queue_set('shop', 'mail', '{\"pull\": true}')").await;
    let take = "waxwing.take('mail', 1, 'shop')";
    sql.run(&format!("SELECT waxwing.finish(id, ticket, '{answer}') FROM {take}")).await;
    sql.run("SELECT waxwing.queue_set('shop', 'mail', '{\"pull\": false}')").await;

    let mut config = Config::for_test("a");
    config.database.url = Some(Secret::new(postgres.url().into()));
    let node = Box::pin(TestNode::ready(config)).await;
    until_status(&node, "the status has the failed job", |status| {
        status["database"]["dispatcher"] == "a" && status["database"]["backlog"]["failed_jobs"] == 1
    })
    .await;
    assert_eq!(send(&node, "GET /status/cluster", "").await.1["has_database"], true);

    for (namespace, error) in
        [("", json!("no user")), ("shop", json!("no user")), ("x", json!(null))]
    {
        let (status, jobs) =
            send(&node, &format!("GET /status/jobs?namespace={namespace}"), "").await;
        assert_eq!((status, &jobs["failed_jobs"][0]["error"]), (200, &error), "{jobs}");
        assert_eq!(jobs["queues"][0].is_null(), error.is_null(), "{jobs}");
        assert!(!jobs.to_string().contains("private"), "{jobs}");
        assert_eq!(jobs["errors"][0]["error"], error);
        let search = format!("GET /status/jobs/search?namespace={namespace}&error=USER");
        let (status, found) = send(&node, &search, "").await;
        assert_eq!((status, &found["jobs"][0]["error"]), (200, &error), "{found}");
        assert!(!found.to_string().contains("private"), "{found}");
    }
    // None of these deletes the job.
    for (namespace, filter, expected) in [
        ("x", json!({}), 200),
        ("shop", json!({"cause": "other"}), 200),
        ("shop", json!({"qeue": "other"}), 400),
        ("shop", json!({"queue": null}), 400),
        ("shop", json!({"error": ""}), 400),
    ] {
        let body = json!({"namespace": namespace, "action": "delete", "filter": filter});
        let (status, answer) = send(&node, "POST /status/jobs/change", &body.to_string()).await;
        assert_eq!(status, expected, "{body}: {answer}");
    }
    for (body, expected) in [
        (json!({"id": id}), 400),
        (json!({"namespace": "x", "id": id}), 404),
        (json!({"namespace": "shop", "id": id}), 200),
        (json!({"namespace": "shop", "id": id}), 409),
    ] {
        let (status, answer) = send(&node, "POST /status/retry", &body.to_string()).await;
        assert_eq!(status, expected, "{body}: {answer}");
    }
    until_status(&node, "the queue lacks a handler", |it| has_problem(it, "queue_unserved")).await;

    postgres.stop();
    until_status(&node, "the database is down", |it| has_problem(it, "database_failing")).await;
    assert_eq!(send(&node, "GET /status/jobs", "").await.1["error"]["code"], "database_down");
}

#[tokio::test]
async fn tenant_sees_its_stuck_and_dropped_work() {
    let app = App::start().await;
    app.set_queue("mail", json!({"pull": true, "timeout": 900})).await;
    app.sql
        .run(
            r#"SELECT waxwing.enqueue('mail', kind) FROM unnest('{hung,newer,waiting}'::text[]) kind;
            SELECT waxwing.take('mail', 2);
            UPDATE waxwing.jobs SET due = now() - interval '2 min' WHERE kind = 'waiting';
            UPDATE waxwing.jobs SET reply = json_build_object('at', now() - interval '5 min')
            WHERE kind = 'hung';
            INSERT INTO waxwing.jobs (namespace, queue, grp, status, due, kind, payload, key, error)
            SELECT 'default', '_state:game', 'game:1', 'failed', now() + '1 d', kind, '{}', key, 'no'
            FROM (VALUES ('tick', 'tick'), ('move', NULL)) events (kind, key);
            INSERT INTO waxwing.outbox (namespace, topic, event, payload, size)
            SELECT namespace, namespace || ':big', 'e', to_json(repeat('x', 2000000)), 1
            FROM unnest('{default,other,default}'::text[]) namespace"#,
        )
        .await;
    let messages = async |key| {
        let (_, status) = app.http(key, "GET /status", Value::Null).await;
        let problems = status["problems"].as_array().unwrap().iter();
        problems.map(|it| format!("{}: {}\n", it["code"], it["message"])).collect::<String>()
    };
    let expected = [
        "the job 1 of the kind `hung` has run for 5 minutes",
        "the timer `tick` of the topic `game:1` in the namespace default has failed",
        "2 messages of the outbox in the namespace default, the last for the topic `default:big`: the payload",
    ];
    let seen = eventually("the status has all three problems", async || {
        let seen = messages(Key::Meter).await;
        if expected.iter().all(|it| seen.contains(it)) { Ok(seen) } else { Err(seen) }
    })
    .await;
    assert!(!seen.contains("other:big") && !seen.contains("`move`"), "{seen}");
}
