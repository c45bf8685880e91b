//! Tests of jobs that crash or crowd their handler, and of a clock that jumps.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use cluster_tests::in_process::TestNode;
use cluster_tests::postgres::{Postgres, Sql};
use cluster_tests::wait::{eventually, within};
use serde_json::{Value, json};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpListener;
use tokio::sync::Barrier;
use waxwing_config::{Config, Secret};
use waxwing_rights::AccessPolicy;
use waxwing_rights::apps::Apps;
use waxwing_rights::derive::ClusterSecret;

use crate::backend::Backend;

const JOBS: &str =
    "SELECT string_agg(concat_ws(' ', kind, status, attempt), ', ' ORDER BY id) FROM waxwing.jobs";

async fn start_node(postgres: &Postgres, change: impl FnOnce(&mut Config)) -> TestNode {
    let mut config = Config::for_test("a");
    config.database.url = Some(Secret::new(postgres.url().into()));
    change(&mut config);
    Box::pin(TestNode::ready(config)).await
}

/// Makes all retries ready together.
async fn skip_waits(sql: &Sql) {
    sql.run("UPDATE waxwing.jobs SET status = 'ready' WHERE status = 'scheduled'").await;
}

#[tokio::test]
async fn poison_job_fails_without_its_neighbours() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    // A proxy with a second worker, which answers probes. The first two requests crash together.
    let shared = Arc::new((AtomicUsize::new(0), Barrier::new(2)));
    let backend = Backend::start(move |body: Value| {
        let shared = shared.clone();
        async move {
            if body[0]["type"] == "job" && shared.0.fetch_add(1, SeqCst) < 2 {
                shared.1.wait().await;
                return (502, Value::Null);
            }
            let status = if body.to_string().contains("poison") { 502 } else { 200 };
            (status, json!([{"status": "done"}]))
        }
    });
    sql.run(
        r#"SELECT waxwing.queue_set('default', q, '{"attempts": 1, "calls": 9}')
           FROM unnest('{a,b}'::text[]) q;
           SELECT waxwing.enqueue('a', 'poison'), waxwing.enqueue('a', 'x'), waxwing.enqueue('b', 'y')"#,
    )
    .await;
    let _node = start_node(&postgres, |config| backend.use_in(config)).await;
    sql.until("SELECT count(*) FROM waxwing.suspects", "3").await;
    skip_waits(&sql).await;
    sql.until(JOBS, "poison failed 1, x done 1, y done 1").await;
    sql.until("SELECT count(*) FROM waxwing.suspects", "0").await;
}

#[tokio::test]
async fn crash_behind_proxy_counts_unlike_outage() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let is_down = Arc::new(AtomicBool::new(true));
    let of_proxy = is_down.clone();
    let backend = Backend::start(move |call: Value| {
        of_proxy.fetch_or(call["kind"] == "poison", SeqCst);
        std::future::ready((
            if of_proxy.load(SeqCst) { 502 } else { 200 },
            json!({"status": "done"}),
        ))
    });
    sql.run(r#"SELECT waxwing.queue_set('default', 'q', '{"attempts": 1}')"#).await;
    sql.run("SELECT waxwing.enqueue('q', 'good')").await;
    let _node = start_node(&postgres, |config| backend.use_in(config)).await;
    backend.until("job", 6).await;
    is_down.store(false, SeqCst);
    sql.until(JOBS, "good done 1").await;

    sql.run("SELECT waxwing.enqueue('q', 'poison')").await;
    eventually("the job fails", async || {
        // Restarts the worker, but only between two calls.
        let jobs = sql.text(JOBS).await;
        is_down.fetch_and(jobs.contains("running"), SeqCst);
        if jobs.ends_with("poison failed 1") { Ok(()) } else { Err(jobs) }
    })
    .await;
}

#[tokio::test]
async fn suspects_of_dead_worker_are_taken_alone() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let take =
        "SELECT waxwing._take_work(('{default}', '{q}', false), 9, NULL, NULL, NULL, ('', ''))";
    let die =
        "UPDATE waxwing.jobs SET due = now() WHERE status = 'running'; SELECT waxwing._sweep()";
    sql.run(r#"SELECT waxwing.queue_set('default', 'q', '{"attempts": 1, "pull": true}')"#).await;
    sql.run("SELECT waxwing.enqueue('q', 'poison'), waxwing.enqueue('q', 'good')").await;
    for (step, expected) in [
        (take, "poison running 1, good running 1"),
        (die, "poison ready 0, good ready 0"),
        (take, "poison running 1, good ready 0"),
        (die, "poison failed 1, good ready 0"),
    ] {
        sql.run(step).await;
        skip_waits(&sql).await;
        assert_eq!(sql.text(JOBS).await, expected);
    }
}

#[tokio::test]
async fn app_limits_its_jobs_until_cancelled() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let listen = async || TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (pages, exports) = (listen().await, listen().await);
    let file = format!(
        "[[app]]\nname = 'a'\nnamespaces = ['t*']\nhandler = 'http://{}/'\npushed_jobs = 2\n\
         [[app.rule]]\npattern = 'jobs:export'\nhandler = {{ url = 'http://${{EXPORTS}}/' }}",
        pages.local_addr().unwrap()
    );
    let apps = Apps::parse(&file, Some(&|_: &str| Some(exports.local_addr().unwrap().to_string())));
    let secrets = [ClusterSecret::new(&[b'a'; 32]).unwrap()];
    let access = AccessPolicy::default().with_apps(&apps.unwrap(), &secrets).unwrap();
    sql.run(
        "SELECT waxwing.enqueue(q, 'k', namespace => 't' || n)
         FROM unnest('{export,mail}'::text[]) q, generate_series(1, 3) n",
    )
    .await;
    let _node = start_node(&postgres, |it| it.security.access = Some(Arc::new(access))).await;
    let running =
        "SELECT string_agg(queue, ' ' ORDER BY queue) FROM waxwing.jobs WHERE status = 'running'";
    sql.until(running, "export export export mail mail").await;
    let _export = within("an export arrives", exports.accept()).await.unwrap();
    let (mut call, _) = within("a mail arrives", pages.accept()).await.unwrap();

    sql.run("SELECT waxwing.job_cancel(NULL, id::text) FROM waxwing.jobs WHERE status = 'running'")
        .await;
    within("the node closes the call", call.read_to_end(&mut Vec::new())).await.unwrap();
    sql.until(running, "mail").await;
}

#[tokio::test]
async fn stored_times_follow_the_clock() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    // The rows that a dead node has left while the clock was a day ahead.
    sql.run(
        r#"SELECT waxwing.queue_set('default', 'q', '{"rate": 1, "pull": true}'),
             waxwing.cron_set('default', 'c', '{"pattern": "* * * * *", "queue": "q", "kind": "k"}'),
             waxwing._heartbeat('dead', '{a}', 86405, 0, 10, 1);
           UPDATE waxwing.meta SET dispatcher = 'dead', until = now() + '86405 s';
           UPDATE waxwing.queues SET tokens_at = now() + '24 h';
           UPDATE waxwing.crons SET next_at = now() + '24 h';
           INSERT INTO waxwing.jobs (namespace, queue, payload, due, kind, status, ready_since)
           SELECT 'default', 'q', '{}', now() + '86420 s', * FROM (VALUES ('ticket', 'running', now()),
             ('retry', 'scheduled', now()), ('tomorrow', 'scheduled', NULL)) jobs"#,
    )
    .await;
    let request = "SELECT waxwing._request_role('me', 'c', '{}', 0)::text";
    assert_eq!(sql.text(request).await, "false", "the other node may be alive");
    let late = "SELECT kind FROM (SELECT kind, due FROM waxwing.jobs
          UNION SELECT 'role', until FROM waxwing.meta UNION SELECT 'node', until FROM waxwing.nodes
          UNION SELECT 'leases', until FROM waxwing.grantors
          UNION SELECT 'rate', tokens_at FROM waxwing.queues
          UNION SELECT 'cron', next_at FROM waxwing.crons) times WHERE due > now() + '1 min'";
    assert_eq!(sql.column(late).await, ["tomorrow"]);

    // A jump forward does not end a worker's ticket.
    sql.run("UPDATE waxwing.meta SET until = until - interval '1 h'").await;
    sql.run("UPDATE waxwing.jobs SET due = due - interval '1 h'").await;
    assert_eq!(sql.text(request).await, "true");
    sql.run("SELECT waxwing._sweep()").await;
    assert_eq!(sql.text(JOBS).await, "ticket running 0, retry ready 0, tomorrow scheduled 0");
}
