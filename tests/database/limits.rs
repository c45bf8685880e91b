//! Tests of the limits of a queue, and of the turns of its groups.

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
