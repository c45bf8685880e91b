//! Tests of the schema that need no node.

use std::process::Command;

use cluster_tests::postgres::{Postgres, Sql};
use serde_json::json;
use waxwing_database::{Address, Database};

use crate::app::assert_contains;

/// A released commit with version 1 of the schema.
const VERSION_1: &str = "6c057171";

fn released_sql() -> String {
    let files = ["schema", "jobs", "outbox", "operators"];
    let files = files.map(|name| format!("{VERSION_1}:crates/database/sql/{name}.sql"));
    let mut git = Command::new("git");
    let output = git.arg("show").args(files).current_dir(env!("CARGO_MANIFEST_DIR")).output();
    let output = output.unwrap();
    assert!(output.status.success(), "run `git fetch --unshallow`: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Runs a round as a node of version 1 does, which offers the queue `mail`. Returns the queue of
/// each row, with the kind if the row is a job.
async fn old_round(sql: &Sql) -> Vec<String> {
    sql.column(
        "SELECT concat_ws(' ', of_queue, job_kind) FROM waxwing._lead('old', 'c', 0) leads,
         waxwing._round(CASE WHEN leads THEN 'old' END, '{}', '{}', '{}', '{}', true, 10,
           '{default}', '{mail}', '{1}', '', '')",
    )
    .await
}

#[tokio::test]
async fn migration_keeps_data_grants_and_old_nodes() {
    let postgres = Postgres::start_empty().await;
    let sql = postgres.connect().await;
    sql.run(&released_sql()).await;
    sql.run(
        r#"CREATE ROLE shop; SELECT waxwing.allow('shop', '["default"]');
        CREATE TABLE orders (id int PRIMARY KEY); SELECT waxwing.watch('orders', 'orders');
        SELECT waxwing.queue_set('default', 'mail', '{"attempts": 3}');
        SELECT waxwing.enqueue('mail', 'job' || n) FROM generate_series(1, 3) n"#,
    )
    .await;
    assert_eq!(old_round(&sql).await, ["mail job1", "mail"]);
    let running =
        sql.text("SELECT format('%s, %L', id, ticket) FROM waxwing.jobs WHERE id = 1").await;

    let database = Database::new(&Address::parse(&postgres.url()).unwrap());
    assert_eq!((database.migrate().await, database.migrate().await), (Ok(true), Ok(false)));
    assert_eq!(sql.text("SELECT (version, lowest) FROM waxwing.meta").await, "(2,1)");
    assert_eq!(sql.text("SELECT attempts FROM waxwing.queues").await, "3");
    sql.run("INSERT INTO orders VALUES (7)").await;
    assert_eq!(sql.json("SELECT payload FROM waxwing.outbox").await, json!({"id": 7}));
    sql.run(&format!("SET LOCAL ROLE shop; SELECT waxwing.finish({running})")).await;
    sql.run("SET LOCAL ROLE shop; SELECT waxwing.send('game:1', 'move')").await;
    assert_eq!(old_round(&sql).await, ["mail job2", "mail"]);
    let jobs = sql.column("SELECT kind || ' ' || status FROM waxwing.jobs ORDER BY id").await;
    assert_eq!(jobs, ["job1 done", "job2 running", "job3 ready", "move ready"]);
    let public = "SELECT proname FROM pg_proc WHERE pronamespace = 'waxwing'::regnamespace \
                  AND has_function_privilege('public', oid, 'EXECUTE')";
    assert_eq!(sql.column(public).await, [""; 0]);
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
    sql.run(&waxwing_database::migration_sql()).await;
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
