//! Tests of the schema and its migrations.

use std::path::Path;

use cluster_tests::in_process::TestNode;
use cluster_tests::postgres::{Postgres, Sql};
use serde_json::json;
use waxwing_database::{Address, Database, migration_sql};

use crate::app::{App, Handler, assert_contains};

const VERSION: &str = "SELECT version FROM waxwing.meta";

/// The version and the SQL text of each released schema.
fn released_schemas() -> Vec<(u32, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata/schemas");
    let read = |file: &Path| {
        let version = file.file_stem().unwrap().to_str().unwrap().parse().unwrap();
        (version, std::fs::read_to_string(file).unwrap())
    };
    folder.read_dir().unwrap().map(|entry| read(&entry.unwrap().path())).collect()
}

/// Migrates a released schema, which changes it unless it is the current one.
async fn migrate(postgres: &Postgres, released: &str) {
    let database = Database::new(&Address::parse(&postgres.url()).unwrap());
    assert_eq!(database.migrate().await, Ok(released != migration_sql()));
    assert_eq!(database.migrate().await, Ok(false));
}

/// The id of a node of the last release.
const OLD_NODE: &str = "old/0123456789ABCDEFGH";

/// Runs a round as a node of the last release does, which offers the queue `mail`. Returns the queue
/// of each row, with the kind if the row is a job.
async fn old_round(sql: &Sql) -> Vec<String> {
    sql.column(&format!(
        "SELECT concat_ws(' ', queue, kind) FROM waxwing._request_role('{OLD_NODE}', 'c', '{{}}', 0) leads,
         waxwing._run_round(CASE WHEN leads THEN '{OLD_NODE}' END, 4, ('{{}}', '{{}}', '{{}}', '{{}}'),
           true, (10, '{{default}}', '{{mail}}', '{{1}}'), ('', ''))"
    ))
    .await
}

#[tokio::test]
async fn released_version_keeps_its_sql_text() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let current: u32 = sql.text(VERSION).await.parse().unwrap();
    let released = released_schemas();
    for version in 1..current {
        assert!(released.iter().any(|it| it.0 == version), "add testdata/schemas/{version}.sql");
    }
    for (version, text) in released {
        assert!(
            version < current || text == migration_sql(),
            "the SQL differs from the released version {version}; raise the version in \
             crates/database/sql/schema.sql and crates/database/src/schema.rs"
        );
    }
    // The program has the same version as its SQL, and the SQL can run twice.
    let database = Database::new(&Address::parse(&postgres.url()).unwrap());
    assert_eq!(database.migrate().await, Ok(false));
    sql.run("UPDATE waxwing.meta SET version = version - 1").await;
    assert_eq!(database.migrate().await, Ok(true));
    assert_eq!(sql.text(VERSION).await, current.to_string());
}

#[tokio::test]
async fn migration_keeps_data_grants_and_old_nodes() {
    for (_, released) in released_schemas() {
        migrate_with_jobs(&released).await;
    }
}

async fn migrate_with_jobs(released: &str) {
    let postgres = Postgres::start_empty().await;
    let sql = postgres.connect().await;
    sql.run(released).await;
    sql.run(
        r#"CREATE ROLE shop; SELECT waxwing.allow('shop', '["default"]');
        CREATE TABLE orders (id int PRIMARY KEY); SELECT waxwing.watch('orders', 'orders');
        INSERT INTO orders VALUES (6);
        SELECT waxwing.queue_set('default', 'mail', '{"attempts": 3}');
        SELECT waxwing.enqueue('mail', 'job' || n) FROM generate_series(1, 3) n"#,
    )
    .await;
    sql.run("SELECT waxwing._take(waxwing._lock_queue('default', 'mail'), 1, '1 h')").await;
    let running =
        sql.text("SELECT format('%s, %L', id, ticket) FROM waxwing.jobs WHERE id = 1").await;

    migrate(&postgres, released).await;
    assert_eq!(sql.text("SELECT lowest FROM waxwing.meta").await, "4");
    assert_eq!(sql.text("SELECT attempts FROM waxwing.queues").await, "3");
    sql.run("INSERT INTO orders VALUES (7)").await;
    let messages = sql.json("SELECT json_agg(payload ORDER BY id) FROM waxwing.outbox").await;
    assert_eq!(messages, json!([{"id": 6}, {"id": 7}]));
    sql.run(&format!("SET LOCAL ROLE shop; SELECT waxwing.finish({running})")).await;
    sql.run("SET LOCAL ROLE shop; SELECT waxwing.send('game:1', 'move')").await;
    assert_eq!(old_round(&sql).await, ["mail job2", "_state:game", "mail"]);
    let jobs = sql.column("SELECT kind || ' ' || status FROM waxwing.jobs ORDER BY id").await;
    assert_eq!(jobs, ["job1 done", "job2 running", "job3 ready", "move ready"]);
    let public = "SELECT proname FROM pg_proc WHERE pronamespace = 'waxwing'::regnamespace \
                  AND has_function_privilege('public', oid, 'EXECUTE')";
    assert_eq!(sql.column(public).await, [""; 0]);
}

#[tokio::test]
async fn migration_refuses_nodes_before_last_release() {
    for (version, released) in released_schemas().into_iter().filter(|it| it.1 != migration_sql()) {
        let postgres = Postgres::start_empty().await;
        let sql = postgres.connect().await;
        sql.run(&released).await;
        let database = Database::new(&Address::parse(&postgres.url()).unwrap());
        let expect_refusal = async |name: &str| {
            assert_contains(database.migrate().await.unwrap_err(), &[name, "0.4.0 first"]);
            assert_eq!(sql.text(VERSION).await, version.to_string());
        };
        sql.run("UPDATE waxwing.meta SET dispatcher = 'a/start_x', until = now() + '30 s'").await;
        expect_refusal("the node a ").await;
        sql.run(&format!("UPDATE waxwing.meta SET dispatcher = '{OLD_NODE}'")).await;
        if version >= 3 {
            sql.run("SELECT waxwing._heartbeat('b/start_x', '{}', 30, 0, 0, 0)").await;
            expect_refusal("the node b ").await;
            sql.run("UPDATE waxwing.nodes SET until = now()").await;
        }
        migrate(&postgres, &released).await;
    }
}

/// A topic with a state, a timer and an event whose handler is down, and a table with a policy.
const STATE_AND_POLICY: &str = r#"
    SELECT waxwing.send('game:1', 'first');
    SELECT waxwing._answer_event(j, '{"version": 0, "answer": {"state": 7,
      "effects": [{"type": "timer", "event": "end", "after": "1h"}]}}') FROM waxwing.jobs j;
    SELECT waxwing.send('game:1', 'second');
    SELECT waxwing._store(ARRAY[id], ARRAY[ticket], '{unsent}', '{refused}')
      FROM waxwing._take(waxwing._lock_queue('default', '_state:game'), 1, '1 h');
    CREATE ROLE reader; CREATE TABLE notes (id int); ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own ON notes USING (id > 1);
    UPDATE waxwing.meta SET dispatcher = 'old', until = now() + '1 h'"#;

#[tokio::test]
async fn migration_keeps_states_timers_and_role_watches() {
    let show = "SELECT waxwing.state_show('default', 'game:1')";
    let check = r#"SELECT waxwing.changes_check('default', 'reader', '1', '{
        "rows": ["(1)", "(2)", "(3)"], "viewers": [{"claims": "{}", "rows": [1, 2, 3],
        "filters": [[{"column": "id", "operator": "lt", "values": ["3"]}]]}]}')"#;
    let round = "SELECT json_build_array(kind, state, version) FROM waxwing._run_round('old', 4,
        ('{}', '{}', '{}', '{}'), true, (10, '{default}', '{_state:game}', '{1}'), ('', ''))
        WHERE type = 'event'";
    for (version, released) in released_schemas().into_iter().filter(|it| it.0 >= 2) {
        let postgres = Postgres::start_empty().await;
        let sql = postgres.connect().await;
        sql.run(&released).await;
        sql.run(STATE_AND_POLICY).await;
        // Version 2 watches a table without a primary key in this way by default.
        let option = if version > 2 { ", leak_hidden_versions => true" } else { "" };
        sql.run(&format!("SELECT waxwing.watch('notes', roles => '{{reader}}'{option})")).await;
        let (mut state, checked) = (sql.json(show).await, sql.json(check).await);
        assert_eq!(state["outage"], "the handler is down: refused");
        // Version 2 lacks this member.
        state["running"] = json!(null);
        assert_eq!(checked["viewers"], json!([{"rows": [2, 3], "filters": [[2]]}]));

        migrate(&postgres, &released).await;
        assert_eq!(sql.json(show).await, state);
        assert_eq!(sql.json(check).await["viewers"], checked["viewers"]);
        assert_eq!(sql.json(round).await, json!(["second", 7, 1]));
        // PostgreSQL drops only a role that has no rights left.
        sql.run("SELECT waxwing.unwatch('notes'); DROP ROLE reader").await;
    }
}

/// A job, a later job, a message, a changed row, and a state with a timer and an event.
const WAITING_WORK: &str = r#"
    SELECT waxwing.send('game:1', 'first');
    SELECT waxwing._answer_event(j, '{"version": 0, "answer": {"state": ["first"],
      "effects": [{"type": "timer", "event": "end", "after": "1h"}]}}') FROM waxwing.jobs j;
    SELECT waxwing.send('game:1', 'second'), waxwing.publish('orders', 'note', '"kept"');
    SELECT waxwing.job_add('default', 'mail', '[{"kind": "a"}, {"kind": "b", "after": "1h"}]');
    CREATE TABLE orders (id int PRIMARY KEY); SELECT waxwing.watch('orders', 'orders');
    INSERT INTO orders VALUES (6);"#;

#[tokio::test]
async fn node_finishes_work_from_before_the_migration() {
    for (_, released) in released_schemas().into_iter().filter(|(version, _)| *version >= 2) {
        let (postgres, handler) = (Postgres::start_empty().await, Handler::start());
        let (sql, config) = (postgres.connect().await, handler.config("a", &postgres.url()));
        sql.run(&released).await;
        sql.run(WAITING_WORK).await;
        sql.run(&format!("UPDATE waxwing.meta SET cluster = '{}'", config.cluster.name)).await;
        // The old node has the role until the subscriber is there.
        sql.run("UPDATE waxwing.meta SET dispatcher = 'old', until = now() + '1 h'").await;
        migrate(&postgres, &released).await;
        let app = App { node: Box::pin(TestNode::ready(config)).await, handler, sql, postgres };
        let mut events = app.subscribe(&["orders"]).await;
        app.sql.run("INSERT INTO orders VALUES (7); SELECT waxwing._resign('old')").await;

        for (event, payload) in [("note", "kept"), ("insert", r#""id":6"#), ("insert", r#""id":7"#)]
        {
            assert_contains(events.expect_event(event).await, &[payload]);
        }
        app.sql.until("SELECT count(*) FROM waxwing.jobs WHERE status <> 'done'", "2").await;
        app.sql.run("UPDATE waxwing.jobs SET due = now() WHERE status = 'scheduled'").await;
        assert_eq!(app.handler.until("mail", 2, "kind").await, ["a", "b"]);
        app.sql.until("SELECT state FROM waxwing.states", r#"["first","second","end"]"#).await;
    }
}

#[tokio::test]
async fn migration_passes_transactions_with_any_order() {
    let (enqueue, publish) =
        ("SELECT waxwing.enqueue('q', 'k')", "SELECT waxwing.publish('t', 'e')");
    for (first, second) in [(enqueue, publish), (publish, enqueue)] {
        let postgres = Postgres::start_empty().await;
        let (sql, application) = (postgres.connect().await, postgres.connect().await);
        sql.run(include_str!("../../testdata/schemas/5.sql")).await;
        application.run(&format!("BEGIN; {first}")).await;
        let continues = async {
            let waits = "SELECT FROM pg_locks WHERE NOT granted";
            application
                .run(&format!("DO $$ BEGIN WHILE NOT EXISTS ({waits}) LOOP END LOOP; END $$"))
                .await;
            application.run(&format!("{second}; COMMIT")).await;
        };
        let migration = migration_sql();
        tokio::join!(sql.run(&migration), continues);
    }
}

#[tokio::test]
async fn migration_refuses_other_encodings() {
    let postgres = Postgres::start_empty().await;
    postgres.connect().await.run("CREATE DATABASE old ENCODING LATIN1 TEMPLATE template0").await;
    let url = format!("{}old", postgres.url().strip_suffix("postgres").unwrap());
    let error = Database::new(&Address::parse(&url).unwrap()).migrate().await.unwrap_err();
    assert_contains(error, &["not supported", "UTF8"]);
}

#[tokio::test]
async fn uncounted_start_keeps_age_of_job() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(
        "SELECT waxwing.enqueue('mail', 'k'); UPDATE waxwing.jobs SET due = due - interval '1 h'",
    )
    .await;
    let job = "SELECT (status, attempt, due) FROM waxwing.jobs";
    let before = sql.text(job).await;
    let store = |outcome| {
        format!(
            "SELECT waxwing._store(ARRAY[id], ARRAY[ticket], '{{{outcome}}}', '{{NULL}}')
             FROM waxwing.jobs"
        )
    };
    let expire = "UPDATE waxwing.jobs SET due = now(); SELECT waxwing._sweep()".to_owned();
    for end in [store("unsent"), store("down"), expire] {
        assert_eq!(old_round(&sql).await, ["mail k"]);
        sql.run(&end).await;
        assert_eq!(sql.text(job).await, before, "{end}");
    }
}

#[tokio::test]
async fn job_list_has_no_payload() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(r#"SELECT waxwing.enqueue('mail', 'k', '"private"')"#).await;
    let list = sql.json("SELECT waxwing.job_list(NULL, NULL, NULL, NULL)").await;
    assert_eq!((&list[0]["kind"], list[0].get("payload")), (&json!("k"), None));
    assert_eq!(sql.json("SELECT waxwing.job_show(NULL, '1')").await["payload"], "private");
}

#[tokio::test]
async fn search_path_changes_no_function_and_is_kept() {
    let postgres = Postgres::start_empty().await;
    let sql = postgres.connect().await;
    sql.run("BEGIN; SET LOCAL search_path = shop, public").await;
    sql.run(&migration_sql()).await;
    assert_eq!(sql.text("SELECT current_setting('search_path')").await, "shop, public");
    sql.run(
        "COMMIT; CREATE FUNCTION public.to_json(bigint[]) RETURNS json LANGUAGE sql RETURN json 'null'",
    )
    .await;
    assert_eq!(
        sql.text(r#"SELECT waxwing.job_add('default', 'q', '[{"kind":"k"}]')"#).await,
        "[1]"
    );
}
