//! Tests of the limits of a queue, and of the turns of its groups.

use cluster_tests::postgres::Postgres;
use serde_json::{Value, json};

use crate::app::App;

const RUNNING: &str = "SELECT string_agg(grp, '' ORDER BY grp) FROM waxwing.jobs \
                       WHERE queue = 'q' AND status = 'running'";

/// Returns after the dispatcher has had the chance to start more jobs.
async fn after_round(app: &App) {
    let id = app.enqueue("marker", Value::Null).await;
    app.job(&id, "done").await;
}

#[tokio::test]
async fn running_jobs_stay_within_limits() {
    let app = App::start().await;
    app.set_queue("q", json!({"concurrency": 3, "group_limit": 2})).await;
    for (group, running) in [("a", "aa"), ("b", "aab")] {
        let enqueue = format!("SELECT waxwing.enqueue('q', 'hold', grp => '{group}')");
        app.sql.run(&format!("{enqueue} FROM generate_series(1, 5)")).await;
        app.handler.until("q", running.len(), "id").await;
        after_round(&app).await;
        assert_eq!(app.sql.text(RUNNING).await, running);
        assert_eq!(app.handler.calls("q").len(), running.len());
    }
    app.handler.release(10);
    app.handler.until("q", 10, "id").await;

    // 3 jobs may start at once, and the other 10 take a second.
    app.set_queue("rated", json!({"rate": 10})).await;
    let now = "SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)";
    let start = app.sql.json(now).await.as_u64().unwrap();
    app.sql.run("SELECT waxwing.enqueue('rated', 'k') FROM generate_series(1, 13)").await;
    let times = app.handler.until("rated", 13, "time").await;
    assert!(times.iter().any(|time| time.as_u64().unwrap() >= start + 1_000), "{times:?}");
}

#[tokio::test]
async fn backlog_delays_other_group_by_one_job() {
    let app = App::start().await;
    app.set_queue("q", json!({"concurrency": 1})).await;
    app.sql
        .run(
            "INSERT INTO waxwing.jobs (namespace, queue, grp, status, priority, kind, payload)
             SELECT 'default', 'q', 'large', 'ready', -1, 'hold', '{}'
             FROM generate_series(1, 20000)",
        )
        .await;
    // The names of these groups sort before and after `large`.
    for (group, calls) in [("a", 1), ("z", 3)] {
        app.handler.until("q", calls, "group").await;
        app.sql.run(&format!("SELECT waxwing.enqueue('q', 'k', grp => '{group}')")).await;
        app.handler.release(1);
    }
    assert_eq!(app.handler.until("q", 5, "group").await, ["large", "a", "large", "z", "large"]);
}

#[tokio::test]
async fn bookmark_skips_dead_rows_and_keeps_limits() {
    let postgres = Postgres::start().await;
    let (sql, old) = (postgres.connect().await, postgres.connect().await);
    old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1").await;
    sql.run(
        r#"SELECT waxwing.queue_set('default', 'q', '{"pull": true, "concurrency": 1000}');
           SELECT waxwing.enqueue('q', 'k', grp => 'g') FROM generate_series(1, 1100);
           SELECT waxwing.take('q', 1000)"#,
    )
    .await;
    let mark = "UPDATE waxwing.jobs SET status = 'done' WHERE status = 'running';
                SELECT waxwing.take('q', 4); UPDATE waxwing.bookmarks SET until = 'infinity'";
    let take = "SELECT string_agg(kind, '' ORDER BY kind) FROM waxwing.take('q', 4)";
    let read = "SELECT sum(pg_stat_get_xact_tuples_returned(indexrelid)) FROM pg_index
                WHERE indrelid = 'waxwing.jobs'::regclass";
    sql.run(mark).await;
    sql.run("BEGIN").await;
    let before = sql.json(read).await.as_u64().unwrap();
    assert_eq!(sql.text(take).await, "kkkk");
    let entries = sql.json(read).await.as_u64().unwrap() - before;
    assert!((4..100).contains(&entries), "{entries}");
    sql.run("COMMIT").await;

    let hide = "UPDATE waxwing.jobs SET status = 'ready', kind = 'x' WHERE id = 1";
    for (change, expected) in [
        ("SELECT waxwing.enqueue('q', 'x', grp => 'a')", "kkkx"),
        ("SELECT waxwing.enqueue('q', 'x', grp => 'z')", "kkkx"),
        ("SELECT waxwing.enqueue('q', 'x', grp => 'g', priority => -1)", "kkkx"),
        (&format!("{hide}; UPDATE waxwing.bookmarks SET until = since"), "kkkx"),
        ("UPDATE waxwing.queues SET concurrency = 6", "kk"),
        ("UPDATE waxwing.queues SET group_limit = 5", "k"),
        (&format!("DELETE FROM waxwing.jobs WHERE status = 'ready'; {hide}"), "x"),
    ] {
        sql.run(&format!("{mark}; {change}")).await;
        assert_eq!(sql.text(take).await, expected, "{change}");
    }
}
