//! Tests of jobs that nodes send to a handler.

use std::time::Duration;

use cluster_tests::in_process::Cluster;
use cluster_tests::postgres::Postgres;
use cluster_tests::wait::within;
use serde_json::{Value, json};

use crate::app::{App, Handler, assert_contains};

#[tokio::test]
async fn committed_jobs_reach_the_handler() {
    let app = App::start().await;
    app.sql.run("BEGIN; SELECT waxwing.enqueue('mail', 'lost'); ROLLBACK").await;
    let id = app.sql.text(r#"SELECT waxwing.enqueue('mail', 'hi', '{"user":7}', 'acme')"#).await;
    app.job(&id, "done").await;
    // The handler records only signed requests.
    let mut requests = app.handler.requests();
    assert!(requests[0]["time"].take().is_u64());
    let expected = json!({
        "id": format!("job_{id}"), "type": "job", "time": null, "namespace": "default",
        "queue": "mail", "kind": "hi", "group": "acme", "attempt": 1, "payload": {"user": 7},
        "timeout": 30, "concurrency": 32, "uid": app.job(&id, "done").await["uid"].as_str().unwrap(),
    });
    assert_eq!(requests, [expected]);

    // Each job of a list has its own answer.
    app.set_queue("lists", json!({"calls": 3, "paused": true})).await;
    let failed = app.enqueue("lists", json!([{"status": "failed", "error": "no user"}])).await;
    app.sql.run("SELECT waxwing.enqueue('lists', 'k') FROM generate_series(1, 5)").await;
    app.set_queue("lists", json!({"paused": false})).await;
    assert_eq!(app.job(&failed, "failed").await["error"], "no user");
    let done = "SELECT count(*) FROM waxwing.jobs WHERE queue = 'lists' AND status = 'done'";
    app.sql.until(done, "5").await;
    let requests = app.handler.requests();
    let sizes: Vec<_> = requests[1..].iter().map(|body| body.as_array().unwrap().len()).collect();
    assert_eq!((sizes.iter().max(), sizes.iter().sum()), (Some(&3), 6));

    for (arguments, expected) in [
        ("'a b', 'k'", ["WX400", "the queue 'a b' is invalid"]),
        ("'_state', 'k'", ["WX400", "do not begin with _"]),
        ("'mail', ''", ["WX400", "kind has 0 bytes"]),
        ("'mail', 'k', to_json(repeat('x', 262144))", ["WX413", "send its id"]),
        (r#"'mail', 'k', '"\u0000"'"#, ["WX400", "base64"]),
        ("'mail', 'k', key => 'a', once => 'b'", ["WX400", "both key and once"]),
    ] {
        let error = app.sql.error(&format!("SELECT waxwing.enqueue({arguments})")).await;
        assert_contains(error, &expected);
    }
}

#[tokio::test]
async fn crossed_keys_fail_no_transaction() {
    let postgres = cluster_tests::postgres::Postgres::start().await;
    let (first, second) = (postgres.connect().await, postgres.connect().await);
    let [a, b] = ["a", "b"].map(|key| format!("SELECT waxwing.enqueue('q', 'k', key => '{key}')"));
    first.run(&format!("BEGIN; {a}")).await;
    second.run(&format!("BEGIN; {b}")).await;
    let (a, b) = (format!("{a}; COMMIT"), format!("{b}; COMMIT"));
    tokio::join!(first.run(&b), second.run(&a));
    assert_eq!(first.text("SELECT (count(*), count(key)) FROM waxwing.jobs").await, "(3,2)");
}

#[tokio::test]
async fn answer_decides_result_and_effects() {
    let app = App::start().await;
    let mut events = app.subscribe(&["page"]).await;
    let publish = |event| json!({"type": "publish", "topic": "page", "event": event, "payload": 1});
    let done = |effects| json!({"status": "done", "effects": effects});
    let error = json!({"status": "error", "error": "no luck"});

    let repeated = app.enqueue("repeated", json!([error])).await;
    let later = app.enqueue("later", json!([{"status": "later", "after": "100ms"}])).await;
    let slow = "SELECT waxwing.queue_set('default', 'slow', '{\"timeout\": 1, \"attempts\": 1}');
                SELECT waxwing.enqueue('slow', 'hold')";
    let slow = app.sql.text(slow).await;

    app.set_queue("single", json!({"attempts": 1})).await;
    for (answer, expected) in [
        (error, "no luck"),
        (done(json!([{"type": "publish", "namespace": "other"}])), "another namespace"),
        (json!({}), r#"answer {"status": "done"}"#),
        (json!({"status": "later", "after": "soon"}), "give seconds"),
        (done(json!([publish("lost"), {"type": "dance"}])), "use publish, job or send"),
        (done(json!([publish("lost"), {"type": "job", "queue": "a b"}])), "'a b' is invalid"),
    ] {
        let id = app.enqueue("single", json!([answer])).await;
        assert_contains(app.job(&id, "failed").await["error"].as_str().unwrap(), &[expected]);
    }

    let next = json!({"type": "job", "queue": "next", "kind": "second"});
    app.enqueue("first", json!([done(json!([publish("ready"), next]))])).await;
    assert_eq!(events.expect_event("ready").await, 1);
    assert_eq!(app.handler.until("next", 1, "kind").await, ["second"]);
    let failed = json!({"status": "failed", "effects": [publish("sorry")]});
    let id = app.enqueue("first", json!([failed])).await;
    events.expect_event("sorry").await;
    assert_eq!(app.job(&id, "failed").await["attempt"], 1);

    app.job(&later, "done").await;
    assert_eq!(app.handler.until("later", 2, "attempt").await, [1, 1]);
    assert_eq!(app.job(&slow, "failed").await["attempt"], 1);
    app.job(&repeated, "done").await;
    assert_eq!(app.handler.until("repeated", 2, "attempt").await, [1, 2]);
    let times = app.handler.until("repeated", 2, "time").await;
    assert!(times[1].as_u64().unwrap() >= times[0].as_u64().unwrap() + 2_000, "{times:?}");
}

#[tokio::test]
async fn options_decide_order_and_uniqueness() {
    let app = App::start().await;
    app.set_queue("q", json!({"concurrency": 1})).await;
    app.sql
        .run(
            "SELECT waxwing.enqueue('q', 'tomorrow', run_at => now() + '1 day', priority => -9);
             SELECT waxwing.enqueue('q', 'low', priority => 5);
             SELECT waxwing.enqueue('q', 'replaced', key => 'k');
             SELECT waxwing.enqueue('q', 'replacement', key => 'k');
             SELECT waxwing.enqueue('q', 'once', once => 'o');
             SELECT waxwing.enqueue('q', 'twice', once => 'o');
             SELECT waxwing.enqueue('q', 'high', priority => -1)",
        )
        .await;
    assert_eq!(app.handler.until("q", 4, "kind").await, ["high", "replacement", "once", "low"]);

    // A key is free when its job has started, and a value of `once` is not.
    app.sql
        .run(
            "SELECT waxwing.enqueue('q', 'thrice', once => 'o');
             SELECT waxwing.enqueue('q', 'again', key => 'k');
             SELECT waxwing.enqueue('q', 'delayed', run_at => now() + '1 s')",
        )
        .await;
    assert_eq!(app.handler.until("q", 6, "kind").await[4..], ["again", "delayed"]);
    let due = "SELECT floor(extract(epoch FROM created) * 1000) + 1000 FROM waxwing.jobs \
               WHERE kind = 'delayed'";
    let due = app.sql.json(due).await.as_u64().unwrap();
    assert!(app.handler.calls("q")[5]["time"].as_u64().unwrap() >= due);
}

/// The effect must wait for the transaction that has locked its key.
#[tokio::test]
async fn locked_key_blocks_no_other_job() {
    let app = App::start().await;
    let open = app.postgres.connect().await;
    open.run("BEGIN; SELECT waxwing.enqueue('next', 'k', key => 'locked')").await;
    let effect = json!({"type": "job", "queue": "next", "kind": "k", "key": "locked"});
    let answer = json!({"status": "done", "effects": [effect]});
    let blocked = app.enqueue("first", json!([answer])).await;
    app.handler.until("first", 1, "id").await;
    for _ in 0..3 {
        let other = app.enqueue("other", Value::Null).await;
        app.job(&other, "done").await;
    }
    app.job(&blocked, "running").await;
    open.run("ROLLBACK").await;
    app.job(&blocked, "done").await;
    assert_eq!(app.handler.until("next", 1, "kind").await, ["k"]);
}

#[tokio::test]
async fn cron_enqueues_one_job_after_outage() {
    let app = App::start().await;
    for (name, pattern) in [("bad", "61 * * * *"), ("yearly", "0 3 1 1 *")] {
        let entry = json!({"pattern": pattern, "zone": "Asia/Tokyo", "queue": "q", "kind": name});
        app.sql.run(&format!("SELECT waxwing.cron_set('default', '{name}', '{entry}')")).await;
    }
    let next = "SELECT to_char(next_at AT TIME ZONE 'UTC', 'MM-DD HH24:MI') FROM waxwing.crons \
                WHERE name = 'yearly' AND next_at > now()";
    app.sql.until(next, "12-31 18:00").await;
    app.sql.until("SELECT name FROM waxwing.crons WHERE error IS NOT NULL", "bad").await;

    app.sql
        .run("UPDATE waxwing.crons SET next_at = next_at - interval '3 years' WHERE error IS NULL")
        .await;
    app.sql.until(next, "12-31 18:00").await;
    assert_eq!(app.handler.until("q", 1, "kind").await, ["yearly"]);
    assert_eq!(app.sql.text("SELECT count(*) FROM waxwing.jobs").await, "1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn draining_dispatcher_finishes_its_calls() {
    let (postgres, handler) = (Postgres::start().await, Handler::start());
    let sql = postgres.connect().await;
    let dispatcher = "SELECT waxwing.overview(NULL)->>'dispatcher'";
    let mut cluster = Cluster::of([handler.config("a", &postgres.url())]).await;
    sql.until(dispatcher, "a").await;
    Box::pin(cluster.join(handler.config("b", &postgres.url()))).await;
    cluster.converged(&["a", "b"]).await;
    sql.run("SELECT waxwing.enqueue('q', 'hold')").await;
    handler.until("q", 1, "kind").await;

    let a = cluster.node("a");
    let drain = within("the node drains", a.drain(Duration::from_secs(20)));
    let meanwhile = async {
        sql.until(dispatcher, "b").await;
        sql.run("SELECT waxwing.enqueue('q', 'next')").await;
        handler.until("q", 2, "kind").await;
        handler.release(1);
        sql.until("SELECT count(*) FROM waxwing.jobs WHERE status = 'done'", "2").await;
    };
    tokio::join!(drain, meanwhile);
    assert_eq!(handler.until("q", 2, "kind").await, ["hold", "next"]);
}

#[tokio::test]
async fn cron_without_overlap_awaits_its_last_job() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let tick = "UPDATE waxwing.crons SET next_at = now();
        SELECT waxwing._advance_cron(namespace, name, pattern, zone, NULL, NULL) FROM waxwing.crons;
        SELECT count(*) FROM waxwing.jobs, waxwing.crons WHERE next_at > now()";
    for (overlap, status, jobs) in [
        (json!(false), "scheduled", "1"),
        (json!(false), "ready", "1"),
        (json!(false), "running", "1"),
        (json!(false), "done", "2"),
        (json!(false), "failed", "2"),
        (json!(null), "running", "2"),
    ] {
        let entry = json!({"pattern": "* * * * *", "queue": "q", "kind": "k", "overlap": overlap});
        sql.run(&format!("SELECT waxwing.cron_set('default', 'c', '{entry}')")).await;
        sql.run(&format!("DELETE FROM waxwing.jobs; {tick}")).await;
        sql.run(&format!("UPDATE waxwing.jobs SET status = '{status}'")).await;
        assert_eq!(sql.text(tick).await, jobs, "{entry} after a job that is {status}");
    }
}

#[tokio::test]
async fn list_stores_what_single_jobs_would() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(&format!("SET waxwing.traceparent = '00-{}-{}-01'", "1".repeat(32), "2".repeat(16)))
        .await;
    let stored = "SELECT concat_ws(' ', queue, grp, status, priority, kind, payload, key, once, budget,
          waxwing._trace_of(id), round(extract(epoch FROM due - now()) / 3600), turn - min(turn) OVER ())
        FROM waxwing.jobs ORDER BY id";
    let long = |bytes| "x".repeat(bytes);
    for (job, is_one_statement) in [
        (json!({"kind": "k"}), true),
        (json!({"kind": 7, "payload": null, "group": null, "key": null, "after": null}), true),
        (json!({"kind": "k", "payload": "a\"\\u0000", "group": "g", "priority": -3}), true),
        (json!({"kind": long(255), "payload": [1.5], "group": long(1024), "after": "2h"}), true),
        (json!({"kind": "k", "run_at": "2001-01-01T00:00:00Z", "after": 0}), true),
        (json!({"kind": "k", "run_at": "2101-01-01T00:00:00Z", "after": 5}), true),
        (json!({"kind": "k", "key": "a"}), false),
        (json!({"kind": "k", "once": "a"}), false),
        (json!({"kind": "k", "queue": "other"}), false),
        (json!({"kind": "k", "after": "soon"}), false),
        (json!({"kind": "k", "priority": 1.5}), false),
        (json!({"kind": "k", "group": long(1025)}), false),
        (json!({"kind": "k", "payload": long(256 << 10)}), false),
        (json!({"kind": long(256)}), false),
        (json!({"kind": ""}), false),
        (json!({}), false),
        (json!([]), false),
        (json!(null), false),
    ] {
        let list = json!([{"kind": "first"}, job]);
        let outcome = async |add: &str| {
            sql.run("DELETE FROM waxwing.jobs").await;
            sql.try_column(&format!("SELECT count(*) > 0 FROM ({add} OFFSET 0) a; {stored}")).await
        };
        let singly = format!(
            "SELECT waxwing._enqueue_json('default', 'q', job, '{{}}')
            FROM json_array_elements('{list}') job"
        );
        let expected = outcome(&singly).await;
        let add = format!("SELECT waxwing.job_add('default', 'q', '{list}')");
        assert_eq!(outcome(&add).await, expected, "{:.100}", job.to_string());
        let at_once =
            format!("SELECT ids FROM waxwing._enqueue_list('default', 'q', '{list}', NULL)");
        let has_ids = sql.try_column(&at_once).await.is_ok_and(|ids| ids != [""]);
        assert_eq!(has_ids, is_one_statement, "{:.100}", job.to_string());
    }
}

#[tokio::test]
async fn enqueue_warns_once_without_a_dispatcher() {
    let postgres = Postgres::start().await;
    let log = postgres.data().with_file_name("postgres.log");
    for (until, warnings) in [("now()", 0), ("NULL", 1), ("now() - interval '2 min'", 2)] {
        let enqueue = format!(
            "UPDATE waxwing.meta SET until = {until};
            SELECT waxwing.enqueue('q', 'k') FROM generate_series(1, 3)"
        );
        postgres.connect().await.run(&enqueue).await;
        let log = std::fs::read_to_string(&log).unwrap();
        assert_eq!(log.matches("so jobs wait").count(), warnings, "{until}: {log}");
    }
}
