//! Tests that a database serves only its own cluster.

use std::fs;

use cluster_tests::cli;
use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::in_process::TestNode;
use cluster_tests::ports::reserve_row;
use cluster_tests::postgres::Postgres;
use cluster_tests::wait::until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use waxwing_config::Secret;

use crate::app::{Handler, Key, assert_contains, request};

const OLD: &str = "the old secret of the cluster";
const NEW: &str = "the new secret of the cluster";

#[tokio::test]
async fn name_and_one_secret_must_match() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let release = "UPDATE waxwing.meta SET cluster = NULL";
    let expire = "UPDATE waxwing.meta SET until = now()";
    // `now()` stands still in a transaction, so a role ends only with `expire`.
    sql.run("BEGIN").await;
    for (before, call, expected) in [
        // Only a dispatcher binds.
        ("", "_check_cluster('other', '{x}')", ""),
        ("", "_request_role('a', 'shop', '{}', 0)", "t"),
        ("", "_request_role('a', 'shop', '{old}', 0)", "t"),
        ("", "_request_role('b', 'shop', '{old,new}', 0)", "f"),
        ("", "_check_cluster('shop', '{new}')", "WXCLU"),
        ("", "_check_cluster('other', '{old}')", "WXCLU"),
        // A node without a secret needs only the name, and keeps the fingerprints.
        (expire, "_request_role('b', 'shop', '{}', 0)", "t"),
        (expire, "_request_role('a', 'shop', '{}', 0)", "t"),
        (expire, "_request_role('b', 'shop', '{new}', 0)", "WXCLU"),
        // The secret is replaced.
        ("", "_request_role('a', 'shop', '{new,old}', 0)", "t"),
        ("", "_check_cluster('shop', '{old}')", ""),
        ("", "_request_role('a', 'shop', '{new}', 0)", "t"),
        ("", "_check_cluster('shop', '{old}')", "WXCLU"),
        (release, "_request_role('a', 'shop', '{x}', 0)", "t"),
        (release, "_request_role('a', 'other', '{}', 0)", "t"),
        ("", "_request_role('a', 'other', '{y}', 0)", "t"),
        ("", "claim('shop')", "WX409"),
        (expire, "claim('shop')->>'jobs'", "0"),
        ("", "_request_role('a', 'other', '{y}', 0)", "WXCLU"),
        ("", "_request_role('b', 'shop', '{z}', 0)", "t"),
    ] {
        sql.run(&format!("{before}; SAVEPOINT step")).await;
        let result = sql.try_column(&format!("SELECT waxwing.{call}")).await;
        if result.is_err() {
            sql.run("ROLLBACK TO step").await;
        }
        let found = result.map_or_else(|error| error[..5].to_owned(), |rows| rows.concat());
        assert_eq!(found, expected, "{call}");
    }
}

#[tokio::test]
async fn migration_for_another_cluster_changes_nothing() {
    let postgres = Postgres::start().await;
    let (sql, url) = (postgres.connect().await, postgres.url());
    sql.run("CREATE ROLE tester; UPDATE waxwing.meta SET cluster = 'shop'").await;
    for (cluster, grants) in [("staging", "0"), ("shop", "1")] {
        let line = format!("database migrate --grant tester --database {url} --cluster {cluster}");
        let output = cli::run_async(&line.split(' ').collect::<Vec<_>>()).await;
        assert_eq!(output.stderr.contains("belongs to the cluster shop"), cluster == "staging");
        sql.until("SELECT count(*) FROM waxwing.grants WHERE role = 'tester'", grants).await;
    }
}

#[tokio::test]
async fn other_secret_uses_nothing_until_claimed() {
    let (postgres, handler) = (Postgres::start_empty().await, Handler::start());
    let (sql, url) = (postgres.connect().await, postgres.url());
    let mut config = handler.config("a", &url);
    config.cluster.secrets = vec![Secret::new(NEW.into())];
    let name = config.cluster.name.to_string();
    let node = Box::pin(TestNode::ready(config)).await;
    assert_eq!(request(&node, Key::Backend, "GET /v1/jobs/1", Value::Null).await.0, 503);

    // The copy appears between two of the node's requests for the role.
    sql.run(&format!(
        "{} SELECT waxwing._request_role('far/1', '{name}', '{{other}}', 0),
           waxwing.enqueue('mail', 'k'), waxwing.publish('t', 'a'), waxwing.publish('t', 'b')",
        waxwing_database::migration_sql()
    ))
    .await;
    for (line, body) in [
        ("POST /v1/topics/game:1/events", json!({"event": "move"})),
        ("GET /v1/topics/game:1/state", Value::Null),
        ("GET /v1/jobs/1", Value::Null),
        ("POST /v1/queues/mail/jobs", json!({"kind": "k"})),
        ("POST /v1/queues/mail/take", json!({})),
    ] {
        let (status, answer) = request(&node, Key::Backend, line, body).await;
        assert_eq!(status, 503, "{line}: {answer}");
        assert_contains(answer, &["another secret", &format!("waxwing database claim {name}")]);
    }

    let claim = ["database", "claim", &name, "--database", &url, "-o", "json", "--yes"];
    cli::run_async(&claim[..5]).await.expect_error(64, "1 job and 2 messages that wait; add --yes");
    assert!(handler.requests().is_empty());
    let claimed = cli::run_async(&claim).await.expect_code(0).json();
    assert_eq!(claimed, json!({"cluster": name, "jobs": 1, "messages": 2}));
    handler.until("mail", 1, "kind").await;
    sql.until("SELECT count(*) FROM waxwing.outbox", "0").await;
}

#[tokio::test]
async fn reloaded_secrets_reach_the_database_as_hashes() {
    let (postgres, file) = (Postgres::start().await, tempfile::NamedTempFile::new().unwrap());
    let (sql, url) = (postgres.connect().await, postgres.url());
    fs::write(&file, OLD).unwrap();
    let flags = ["--database-url", &url, "--secret-file", file.path().to_str().unwrap()];
    let cluster = Cluster::start(1, Options::with_flags(&flags)).await;
    for secrets in [&[OLD][..], &[OLD, NEW], &[NEW]] {
        fs::write(&file, secrets.join("\n")).unwrap();
        cluster.node(0).signal(Signal::SIGHUP);
        let are_stored = format!(
            "SELECT array(TABLE waxwing.fingerprints ORDER BY 1) = array(
               SELECT 'sha256:' || encode(sha256(
                 format('waxwing database %s %s', cluster, secret)::bytea), 'hex')
               FROM waxwing.meta, unnest('{{{}}}'::text[]) secret ORDER BY 1)",
            secrets.join(",")
        );
        sql.until(&are_stored, "t").await;
    }
    fs::write(&file, OLD).unwrap();
    cluster.node(0).signal(Signal::SIGHUP);
    until("the node is refused", async || cluster.node(0).log_text().contains("another secret"))
        .await;
}

#[tokio::test]
async fn dev_refuses_database_of_other_cluster() {
    let current = waxwing_database::migration_sql();
    for (schema, bind) in [
        (current.as_str(), "_request_role('a', 'waxwing', '{other}', 0)"),
        (include_str!("../../testdata/schemas/2.sql"), "_lead('a', 'prod', 0)"),
    ] {
        let postgres = Postgres::start_empty().await;
        let (sql, url, port) =
            (postgres.connect().await, postgres.url(), reserve_row(10).to_string());
        sql.run(&format!("{schema} SELECT waxwing.{bind}")).await;
        let before = sql.text("SELECT meta FROM waxwing.meta").await;
        let dev = ["dev", "--nodes", "1", "--base-port", &port, "--database", &url];
        let output = cli::run_async(&dev).await;
        assert_ne!(output.code, 0);
        assert_contains(output.stderr, &["the database belongs to"]);
        assert_eq!(sql.text("SELECT meta FROM waxwing.meta").await, before);
    }
}
