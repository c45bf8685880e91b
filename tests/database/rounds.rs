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
           ) r, waxwing._run_round('me', 3, (ids, tickets, outcomes, details), false,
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
