//! Tests that one transaction or group delays no other work.

use serde_json::json;

use crate::app::{App, assert_contains};

#[tokio::test]
async fn open_transaction_delays_only_its_own_jobs() {
    let app = App::start().await;
    let other = app.postgres.connect().await;
    app.sql.run(r#"SELECT waxwing.queue_set('d*', 'pulled', '{"pull": true}')"#).await;
    other.run("BEGIN; SELECT waxwing.enqueue('next', 'k', key => 'held')").await;
    // The first take creates the row of the queue.
    other.run("SELECT waxwing.take('pulled')").await;
    app.sql.run("SELECT waxwing.enqueue('pulled', 'k')").await;

    let effect = json!({"type": "job", "queue": "next", "kind": "k", "key": "held"});
    let waiting = app.enqueue("first", json!([{"status": "done", "effects": [effect]}])).await;
    app.handler.until("first", 1, "attempt").await;
    let free = app.enqueue("second", json!([{"status": "done"}])).await;
    app.job(&free, "done").await;
    let add = r#"SELECT waxwing.job_add('default', 'next', '[{"kind": "k", "key": "held"}]')"#;
    assert_contains(app.sql.error(add).await, &["55P03"]);

    other.run("ROLLBACK").await;
    assert_eq!(app.job(&waiting, "done").await["attempt"], 1);
    assert_eq!(app.handler.calls("first").len(), 1);
}

#[tokio::test]
async fn many_due_jobs_delay_no_other_group() {
    let postgres = cluster_tests::postgres::Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(
        "INSERT INTO waxwing.jobs (namespace, queue, grp, status, due, kind, payload)
         SELECT 'default', 'mail', CASE n WHEN 0 THEN 'small' ELSE 'large' END, 'scheduled',
           now() - n * interval '1 ms', 'k', '{}'
         FROM generate_series(0, 3000) n;
         SELECT waxwing._sweep()",
    )
    .await;
    let ready = "SELECT grp || ' ' || count(*) FROM waxwing.jobs WHERE status = 'ready'
                 GROUP BY grp ORDER BY grp";
    assert_eq!(sql.column(ready).await, ["large 1000", "small 1"]);
}
