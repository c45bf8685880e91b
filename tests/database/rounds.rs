//! Tests of the SQL of rounds, for situations that are hard to cause with a node.

use cluster_tests::postgres::{Postgres, Sql};

use crate::app::assert_contains;

/// Stores an empty answer for each running event, and returns the events that start.
async fn round(sql: &Sql) -> Vec<String> {
    sql.column(
        r#"SELECT kind FROM (
             SELECT coalesce(array_agg(id), '{}') AS ids, array_agg(ticket) AS tickets,
               array_agg('answer'::text) AS outcomes,
               array_agg('{"version": 0, "answer": {}}'::text) AS details
             FROM waxwing.jobs WHERE status = 'running' AND queue = '_state:game'
           ) r, waxwing._run_round('me', 5, (ids, tickets, outcomes, details), false,
             (10, '{default}', '{_state:game}', '{10}'), ('', ''))
           WHERE type = 'event'"#,
    )
    .await
}

#[tokio::test]
async fn rounds_keep_order_and_bounded_cost() {
    let postgres = Postgres::start().await;
    let (sql, other) = (postgres.connect().await, postgres.connect().await);
    sql.run(
        "UPDATE waxwing.meta SET dispatcher = 'me', until = now() + '1 h';
         SELECT waxwing.send('game:z', kind) FROM unnest('{one,two}'::text[]) kind",
    )
    .await;
    other.run("BEGIN; SELECT id FROM waxwing.jobs WHERE kind = 'one' FOR UPDATE").await;
    assert_eq!(round(&sql).await, [""; 0], "a locked event is not overtaken");
    other.run("COMMIT").await;
    for expected in [&["one"][..], &["two"], &[]] {
        assert_eq!(round(&sql).await, expected);
    }
    let multixacts = "SELECT mxid_age(relminmxid) FROM pg_class WHERE relname = 'jobs'";
    assert_eq!(sql.text(multixacts).await, "0");

    // A round passes 200 blocked topics at most, and the next one continues behind them.
    sql.run(
        "SELECT waxwing.send('game:zz' || n, kind)
           FROM generate_series(1, 300) n, unnest('{fails,waits}'::text[]) kind;
         UPDATE waxwing.jobs SET status = 'held' WHERE kind = 'fails';
         SELECT waxwing.send('game:zzz', 'last')",
    )
    .await;
    for expected in [&[][..], &["last"]] {
        assert_eq!(round(&sql).await, expected);
    }

    sql.run(r#"SELECT waxwing.queue_set('default', 'q', '{"pull": true}')"#).await;
    sql.run("SELECT waxwing.enqueue('q', 'pulled')").await;
    let finish = r#"SELECT waxwing.job_finish('default', id::text, json_build_object(
          'ticket', ticket, 'status', 'done',
          'effects', json '[{"type": "send", "topic": "game:z", "event": "e"}]')::text)
        FROM waxwing.take('q')"#;
    assert_contains(&sql.error(finish).await, &["cannot use the effect send"]);
}

#[tokio::test]
async fn sweeps_follow_until_old_jobs_are_deleted() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(
        "SELECT waxwing.enqueue('q', 'k') FROM generate_series(1, 1501);
         UPDATE waxwing.jobs SET status = 'done', due = now() - '1 s'::interval WHERE id <= 1500;
         INSERT INTO waxwing.job_records (job_id) SELECT id FROM waxwing.jobs;
         INSERT INTO waxwing.job_traces SELECT id, '' FROM waxwing.jobs; BEGIN",
    )
    .await;
    let left = "SELECT concat_ws(' ', (SELECT count(*) FROM waxwing.jobs),
        (SELECT count(*) FROM waxwing.job_records), (SELECT count(*) FROM waxwing.job_traces))";
    for (has_more, expected) in [("1", "501 501 501"), ("0", "1 1 1")] {
        assert_eq!(sql.text("SELECT waxwing._sweep()::integer").await, has_more);
        assert_eq!(sql.text(left).await, expected);
    }
    sql.run("DELETE FROM waxwing.jobs").await;
    assert_eq!(sql.text(left).await, "0 0 0");
}

#[tokio::test]
async fn unreadable_error_text_keeps_its_status() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(r#"SELECT waxwing.queue_set('default', 'q', '{"pull": true}')"#).await;
    for finish in ["finish(id, ticket, answer::json)", "job_finish('default', id::text, answer)"] {
        for (sent, stored) in [
            (r"a\u0000\u0000b", "a\u{fffd}\u{fffd}b"),
            (r"\\u0000 \\\u0000", "\\u0000 \\\u{fffd}"),
            (r"\ud83d\ud83d\ude00\uDC80", "\u{fffd}\u{1f600}\u{fffd}"),
        ] {
            let id = sql.text("SELECT waxwing.enqueue('q', 'k')").await;
            sql.run(&format!(
                r#"SELECT waxwing.{finish} FROM waxwing.take('q'),
                   format('{{"ticket":"%s","status":"failed","error":"{sent}"}}', ticket) answer"#
            ))
            .await;
            let job = sql.json(&format!("SELECT waxwing.job_show(NULL, '{id}')")).await;
            assert_eq!([&job["status"], &job["error"]], ["failed", stored], "{finish}");
        }
    }
    let with_effect = r#"SELECT waxwing.enqueue('q', 'k');
        SELECT waxwing.finish(id, ticket, '{"status": "done", "effects": ["\u0000"]}')
        FROM waxwing.take('q')"#;
    assert_contains(&sql.error(with_effect).await, &["the member effects", "base64"]);
}

#[tokio::test]
async fn migration_lets_answers_cancel_failed_timers() {
    let postgres = Postgres::start_empty().await;
    let sql = postgres.connect().await;
    sql.run(include_str!("../../testdata/schemas/2.sql")).await;
    sql.run(
        "INSERT INTO waxwing.jobs (namespace, queue, grp, status, kind, key, payload)
         SELECT 'default', '_state:', 'game', status, kind, key, waxwing._call(type, kind, '{}', '')
         FROM (VALUES ('timer', 'failed', 'a', NULL), ('timer', 'failed', 'a', NULL),
           ('timer', 'failed', 'b', NULL), ('timer', 'scheduled', 'b', 'b'),
           ('event', 'failed', 'a', NULL)) rows (type, status, kind, key)",
    )
    .await;
    sql.run(&waxwing_database::migration_sql()).await;
    let keys = "SELECT concat(id, key) FROM waxwing.jobs ORDER BY id";
    assert_eq!(sql.column(keys).await, ["2a", "4b", "5"]);
}
