//! Tests of the connection to the database: wrong settings, TLS, PgBouncer and outages.

use std::path::Path;
use std::process::Command;

use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::ports::reserve_tcp;
use cluster_tests::postgres::{PASSWORD, Postgres};
use cluster_tests::wait::{eventually, until};
use cluster_tests::{cli, http};
use futures_util::FutureExt as _;
use futures_util::future::{join_all, select_all};
use serde_json::{Value, json};
use waxwing_database::{Address, Database};

use crate::app::{App, Key, assert_contains};

/// Returns whether a connection with this URL is encrypted, or the error.
async fn connect(postgres: &Postgres, url: &str) -> Result<bool, String> {
    let name = reserve_tcp().port();
    let database = Database::new(&Address::parse(&format!("{url}&application_name={name}"))?);
    database.json("queue_list", &[None]).await.map_err(|error| error.to_string())?;
    let ssl = "SELECT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid)";
    let sql = postgres.connect().await;
    Ok(sql.text(&format!("{ssl} WHERE application_name = '{name}'")).await == "t")
}

#[tokio::test]
async fn node_reports_unusable_database_without_password() {
    let postgres = Postgres::start_empty().await;
    let sql = postgres.connect().await;
    let role = |password| format!("ALTER ROLE node LOGIN PASSWORD '{password}'");
    sql.run(&format!("CREATE ROLE node; {}", role("other"))).await;
    let url = postgres.url_of("node", "canary");
    let cluster = Cluster::start(1, Options::with_flags(&["--database-url", &url])).await;
    let node = cluster.node(0);
    let add_job = async || {
        let json = "content-type: application/json\r\n";
        let line = "POST /v1/queues/q/jobs";
        http::exchange(node.ports.http, line, json, r#"{"kind":"k"}"#).await
    };
    let reports = async |cause: &str, next_step: &str| {
        until(&format!("the log has {cause}"), async || node.log_text().contains(cause)).await;
        // The heartbeat may log a new cause while requests still receive the previous one.
        let response = eventually(&format!("the answer has {cause}"), async || {
            let (status, response) = add_job().await;
            assert_eq!(status, 503, "{response}");
            let all = format!("{response} {} {}", cluster.status(0).await.0, node.log_text());
            assert!(!all.contains("canary"), "{all}");
            if response.contains(cause) { Ok(response) } else { Err(response) }
        })
        .await;
        assert_contains(&response, &[next_step]);
    };

    reports("password authentication failed", "check the user and the password").await;
    sql.run(&role("canary")).await;
    reports("no current schema", "waxwing database migrate").await;
    postgres.load_schema().await;
    reports("permission denied", "the role that owns the schema").await;
    sql.run("UPDATE waxwing.meta SET version = 9, lowest = 9; GRANT postgres TO node").await;
    reports("the schema has version 9", "upgrade").await;
    // This node can use a newer schema that allows it.
    sql.run("UPDATE waxwing.meta SET lowest = 1, cluster = 'production'").await;
    reports("belongs to the cluster production", "its own database").await;
    sql.run("UPDATE waxwing.meta SET cluster = NULL").await;
    until("the node accepts a job", async || add_job().await.0 == 200).await;
    assert_eq!(sql.text("SELECT count(*) FROM waxwing.jobs").await, "1");

    let output =
        cli::run_async(&["start", "--database-url", "mysql://node:canary@localhost"]).await;
    assert_ne!(output.code, 0);
    assert_contains(&output.stderr, &["must look like postgres://"]);
    assert!(!format!("{output:?}").contains("canary"), "{output:?}");
}

#[tokio::test]
async fn commands_read_the_variables_of_libpq() {
    let postgres = Postgres::start().await;
    let url = format!("postgres://127.0.0.1:{}", postgres.address().port());
    let mut list = cli::waxwing(&["queue", "list", "--database", &url]);
    list.envs([("PGUSER", "postgres"), ("PGPASSWORD", PASSWORD)]);
    _ = cli::output(&mut list).expect_code(0);
    let refused = cli::output(list.env("PGCHANNELBINDING", "require"));
    assert_contains(&refused.stderr, &["did not use channel binding"]);
}

/// Creates `NAME.crt` and `NAME.key` for the common name `localhost`.
fn create_certificate(dir: &Path, name: &str, signer: &str, options: &str) {
    let script = format!(
        "openssl req -new -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout {name}.key \
         -subj /O={name}/CN=localhost | openssl x509 -req -out {name}.crt {signer} {options}"
    );
    let output = Command::new("sh").args(["-c", &script]).current_dir(dir).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn sslmode_checks_what_libpq_checks() {
    let mut postgres = Postgres::start().await;
    let port = postgres.address().port();
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name);
    let url = |host: &str, mode: &str, root: &str| {
        let base = format!("postgres://postgres:{PASSWORD}@{host}:{port}/postgres");
        let path = file(root).with_extension("crt");
        let root = if root.is_empty() { String::new() } else { path.display().to_string() };
        let option = if root.is_empty() { "" } else { "&sslrootcert=" };
        format!("{base}?hostaddr=127.0.0.1&sslmode={mode}{option}{root}")
    };
    assert_eq!(connect(&postgres, &url("localhost", "prefer", "")).await, Ok(false));
    let error = connect(&postgres, &url("localhost", "require", "")).await.unwrap_err();
    assert_contains(error, &["does not support TLS", "check sslmode"]);
    let no_password = format!("postgres://postgres@127.0.0.1:{port}/postgres");
    assert_contains(connect(&postgres, &no_password).await.unwrap_err(), &["add the password"]);

    std::fs::write(file("authority"), "basicConstraints = CA:TRUE").unwrap();
    std::fs::write(file("names"), "subjectAltName = IP:127.0.0.1").unwrap();
    let signed = "-CA ca.crt -CAkey ca.key -set_serial 1";
    for (name, signer, options) in [
        ("ca", "-signkey ca.key", "-extfile authority"),
        ("other", "-signkey other.key", "-extfile authority"),
        ("expired", "-signkey expired.key", "-extfile authority -days 0"),
        ("named", signed, "-extfile names"),
        ("version1", signed, ""),
    ] {
        create_certificate(dir.path(), name, signer, options);
    }
    postgres.connect().await.run("ALTER SYSTEM SET ssl = on").await;
    let mut served = "";
    for (certificate, host, mode, root, expected) in [
        ("named", "localhost", "disable", "", Ok(false)),
        ("named", "localhost", "prefer", "", Ok(true)),
        ("named", "localhost", "require&channel_binding=require", "", Ok(true)),
        ("named", "localhost", "no-verify", "", Ok(true)),
        ("named", "localhost", "require", "other", Err("sslrootcert")),
        ("named", "localhost", "verify-ca", "", Err("add sslrootcert")),
        ("named", "localhost", "verify-ca", "missing", Err("missing.crt")),
        ("named", "localhost", "verify-ca", "other", Err("sslrootcert")),
        ("named", "localhost", "verify-ca", "ca", Ok(true)),
        ("named", "localhost", "verify-full", "ca", Err("not valid for name")),
        ("named", "127.0.0.1", "verify-full", "", Err("sslrootcert")),
        ("named", "127.0.0.1", "verify-full", "ca", Ok(true)),
        ("ca", "localhost", "verify-full", "ca", Ok(true)),
        ("ca", "127.0.0.1", "verify-full", "ca", Err("not valid for name")),
        ("ca", "localhost", "verify-ca", "other", Err("sslrootcert")),
        ("version1", "localhost", "require", "", Ok(true)),
        ("version1", "localhost", "require&ssl_max_protocol_version=TLSv1.2", "", Err("TLS")),
        ("expired", "localhost", "verify-ca", "expired", Err("expired")),
    ] {
        if std::mem::replace(&mut served, certificate) != certificate {
            for ending in ["crt", "key"] {
                let text = std::fs::read_to_string(file(certificate).with_extension(ending));
                postgres.write_file(&format!("server.{ending}"), &text.unwrap());
            }
            postgres.restart().await;
        }
        let url = url(host, mode, root);
        // The last certificate is valid during the second in which it was created.
        eventually(&format!("{certificate} with {url} gives {expected:?}"), async || {
            match (connect(&postgres, &url).await, expected) {
                (Ok(is_encrypted), Ok(expected)) if is_encrypted == expected => Ok(()),
                (Err(error), Err(part)) if error.contains(part) => Ok(()),
                (result, _) if certificate == "expired" => Err(format!("{result:?}")),
                (result, _) => panic!("{certificate} with {url}: {result:?}, not {expected:?}"),
            }
        })
        .await;
    }
}

#[tokio::test]
async fn pgbouncer_in_transaction_mode_works() {
    let postgres = Postgres::start().await;
    let (_pgbouncer, url) = postgres.start_pgbouncer();
    let app = Box::pin(App::with(postgres, &url)).await;

    let mut events = app.subscribe(&["page"]).await;
    let effects = json!([{"type": "publish", "topic": "page", "event": "ready"}]);
    let job =
        json!({"kind": "k", "payload": {"answers": [{"status": "done", "effects": effects}]}});
    for _ in 0..5 {
        assert_eq!(app.http(Key::Backend, "POST /v1/queues/q/jobs", job.clone()).await.0, 200);
        events.expect_event("ready").await;
    }

    let polls = "SELECT count(*) > 0 FROM pg_stat_activity WHERE query LIKE 'SELECT WHERE%'";
    app.sql.until(polls, "t").await;
    app.sql.run("SELECT waxwing.publish('page', 'after_idle')").await;
    events.expect_event("after_idle").await;
    let log = std::fs::read_to_string(app.postgres.data().join("pgbouncer.log")).unwrap();
    assert!(!log.contains("got packet 'A'"), "a pooled connection listens: {log}");
}

#[tokio::test]
async fn small_strict_database_fails_no_request() {
    // The node finds the limit, follows a stated one, or meets the server's refusal.
    for (allowed, option) in [(20, ""), (90, "?connection_limit=3"), (3, "?connection_limit=17")] {
        let postgres = Postgres::start().await;
        let role = format!(
            "CREATE ROLE node LOGIN PASSWORD 'p' CONNECTION LIMIT {allowed} IN ROLE postgres;
             ALTER ROLE node SET default_transaction_isolation = serializable;
             ALTER TABLE waxwing.jobs
               ADD CHECK (current_setting('transaction_isolation') = 'read committed')"
        );
        postgres.connect().await.run(&role).await;
        let url = postgres.url_of("node", "p") + option;
        let app = Box::pin(App::with(postgres, &url)).await;
        let add = |_| app.http(Key::Backend, "POST /v1/queues/q/jobs", json!({"kind": "k"}));
        for (status, body) in join_all((0..16).map(add)).await {
            assert_eq!(status, 200, "{allowed}: {body}");
        }
        app.sql.until("SELECT count(*) FROM waxwing.jobs WHERE status = 'done'", "16").await;
        app.sql
            .until("SELECT count(*) <= 3 FROM pg_stat_activity WHERE usename = 'node'", "t")
            .await;
    }
}

#[tokio::test]
async fn slow_requests_leave_the_dispatcher_a_connection() {
    let postgres = Postgres::start().await;
    let url = postgres.url() + "?connection_limit=3";
    let app = Box::pin(App::with(postgres, &url)).await;
    app.sql.run("ALTER TABLE waxwing.jobs ADD CHECK (pg_sleep(60)::text = '')").await;
    let mut events = app.subscribe(&["page"]).await;
    let add =
        |_| app.http(Key::Backend, "POST /v1/queues/q/jobs", json!({"kind": "k"})).boxed_local();
    let publishing = async {
        let sleepers = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        app.sql.until(sleepers, "1").await;
        app.sql.run("SELECT waxwing.publish('page', 'passed')").await;
        events.expect_event("passed").await;
    };
    tokio::select! {
        (response, ..) = select_all((0..4).map(add)) => panic!("{response:?}"),
        () = publishing.boxed_local() => {}
    }
}

#[tokio::test]
async fn idle_node_only_renews_its_role() {
    let app = App::start().await;
    until_idle(&app, "_run_round|_next_batch|crons|_request_role").await;
    app.sql.run("SET waxwing.notify = off").await;
    let id = app.enqueue("q", Value::Null).await;
    app.job(&id, "done").await;
}

#[tokio::test]
async fn jobs_that_cannot_start_leave_node_idle() {
    let app = App::start().await;
    // Without notifications, only the node's search can end the idle time.
    app.sql
        .run(
            r#"SET waxwing.notify = off;
            SELECT waxwing.queue_set('default', name, settings) FROM (VALUES
              ('paused', '{"paused": true}'), ('mail', '{"pull": true}'), ('fax', '{"pull": true}')
            ) queues (name, settings);
            SELECT waxwing.enqueue(queue, 'removed') FROM unnest('{paused,mail,fax}'::text[]) queue;
            SELECT waxwing.enqueue('q', 'k', namespace => 'without-handler')"#,
        )
        .await;
    let take = json!({"queues": ["mail"], "kinds": ["known"], "count": 1, "wait": 25});
    let worker = async {
        loop {
            let answer = app.http(Key::Mailer, "POST /v1/work", take.clone()).await.1;
            if let Some(job) = answer["jobs"].get(0) {
                break job["kind"].clone();
            }
        }
    };
    let (kind, ()) = tokio::join!(worker, async {
        app.sql.until("SELECT count(*) > 0 FROM waxwing.recent_takes", "t").await;
        until_idle(&app, "waxwing._work|_next_batch|crons|_request_role").await;
        eventually("the status names the queue without a handler", async || {
            let status = app.http(Key::Admin, "GET /status", Value::Null).await.1.to_string();
            if status.contains("the queue has no handler") { Ok(()) } else { Err(status) }
        })
        .await;
        app.sql.run("SELECT waxwing.enqueue('mail', 'known')").await;
        app.sql.until("SELECT status FROM waxwing.jobs WHERE kind = 'known'", "running").await;
    });
    assert_eq!(kind, "known");
    app.sql.run("DELETE FROM waxwing.jobs WHERE status = 'running'").await;
    until_idle(&app, "_next_batch|crons|_request_role").await;
    app.set_queue("paused", json!({"paused": false})).await;
    app.sql.until("SELECT status FROM waxwing.jobs WHERE queue = 'paused'", "done").await;
}

/// Waits for a time in which the node sends none of these statements.
async fn until_idle(app: &App, statements: &str) {
    let polls = format!(
        "SELECT max(query_start) FROM pg_stat_activity
        WHERE application_name = 'waxwing' AND query ~ '{statements}'"
    );
    until("two renewals pass without a poll", async || {
        let (since, end) = (
            app.sql.text("SELECT now()").await,
            app.sql.text("SELECT until FROM waxwing.meta").await,
        );
        let mut has_polled = false;
        until("the role is renewed", async || {
            has_polled |=
                app.sql.text(&format!("SELECT (({polls}) > '{since}') IS TRUE")).await == "t";
            app.sql.text(&format!("SELECT until - '{end}' > '1.5 s' FROM waxwing.meta")).await
                == "t"
        })
        .await;
        !has_polled
    })
    .await;
}

#[tokio::test]
async fn writer_without_notify_keeps_nodes_polling() {
    let postgres = Postgres::start().await;
    let (sql, first, second) =
        (postgres.connect().await, postgres.connect().await, postgres.connect().await);
    let is_idle = "SELECT waxwing._enter_idle('a', 'c', '{}', 5, true) IS NOT NULL
        FROM waxwing._request_role('a', 'c', '{}', 0)";
    for writer in [&first, &second] {
        writer.run("BEGIN; SELECT waxwing.publish('page', 'e')").await;
    }
    assert_eq!(sql.text(is_idle).await, "f");
    second.run("ROLLBACK").await;
    assert_eq!(sql.text(is_idle).await, "t");
}

#[tokio::test]
async fn watch_refuses_virtual_columns() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    // Only PostgreSQL 18 has the syntax.
    sql.run(
        "CREATE TABLE t (id int, twice int GENERATED ALWAYS AS (id * 2) STORED);
         UPDATE pg_attribute SET attgenerated = 'v' WHERE attname = 'twice';
         SELECT waxwing.watch('t', 'a:{id}', '{id}')",
    )
    .await;
    for rest in ["'a', '{twice}'", "'a:{twice}', '{id}'"] {
        let error = sql.error(&format!("SELECT waxwing.watch('t', {rest})")).await;
        assert_contains(error, &["WX400", "twice", "STORED"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_database_delays_no_ordinary_publish() {
    let mut app = App::start().await;
    let (add, job) = ("POST /v1/queues/q/jobs", json!({"kind": "k"}));
    let publishes = async |app: &App| {
        let mut events = app.subscribe(&["room"]).await;
        let line = "POST /v1/topics/room/publish?confirm=cluster";
        assert_eq!(app.http(Key::Backend, line, json!(1)).await.0, 200);
        assert_eq!(events.expect_event("message").await, 1);
    };
    let held = app.sql.text("SELECT waxwing.enqueue('held', 'hold')").await;
    app.handler.until("held", 1, "id").await;

    // The publish overtakes a request that waits for the database.
    app.postgres.pause().await;
    tokio::select! {
        biased;
        response = app.http(Key::Backend, add, job.clone()).boxed_local() => panic!("{response:?}"),
        () = publishes(&app).boxed_local() => {}
    }

    app.postgres.stop();
    let (status, error) = app.http(Key::Backend, add, job).await;
    assert_eq!((status, &error["error"]["code"]), (503, &json!("database_down")));
    publishes(&app).await;

    // The node stores the result that it has received during the outage.
    app.handler.release(2);
    app.postgres.restart().await;
    app.sql = app.postgres.connect().await;
    app.job(&held, "done").await;
    let id = app.enqueue("q", Value::Null).await;
    app.job(&id, "done").await;
}
