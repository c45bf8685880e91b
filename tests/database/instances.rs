//! Tests of instances that share a database, and have neither a disk nor a link.

use std::time::Duration;

use cluster_tests::in_process::{Cluster, TestNode, options, wait_for_quorum};
use cluster_tests::postgres::Postgres;
use cluster_tests::sse::EventSource;
use cluster_tests::wait::{eventually, until, within};
use serde_json::{Value, json};
use waxwing_client::{Acquire, Leases};
use waxwing_config::{Config, Secret};
use waxwing_node::NodeHandle;
use waxwing_rights::development::token;

use crate::app::{App, Handler, Key, assert_contains, request};

async fn until_overlap(node: &NodeHandle) {
    let is_named = async || json!(node.status().report()).to_string().contains("instances_overlap");
    until("the status names the overlap", is_named).await;
}

async fn page(node: &NodeHandle, user: &str) -> EventSource {
    page_with_headers(node, user, "").await
}

async fn page_with_headers(node: &NodeHandle, user: &str, headers: &str) -> EventSource {
    let token = token(user, node.clock().unix_ms() / 1_000 + 600);
    let path = format!("/v1/events?topic=history:1&access_token={token}");
    EventSource::open(node.bound().web.unwrap(), &path, headers).await
}

async fn remove(node: &NodeHandle, user: &str) -> Value {
    wait_for_quorum(node).await;
    let (_, answer) = request(node, Key::Backend, "POST /v1/remove", json!({"user": user})).await;
    answer["unconfirmed"].clone()
}

fn without_keys(name: &str, postgres: &Postgres) -> Config {
    let mut config = Config::for_test(name);
    config.database.url = Some(Secret::new(postgres.url().into()));
    config
}

async fn acquire(node: &NodeHandle, name: &str) -> Result<u64, String> {
    let leases = Leases::new(&options(node)).unwrap();
    let answer = leases.acquire(&Acquire::new(name, Duration::from_secs(600))).await;
    Ok(answer.map_err(|error| error.to_string())?.unwrap().token)
}

#[tokio::test]
async fn both_instances_receive_messages_replies_and_removals() {
    let App { node: old, handler, sql, postgres } = App::start().await;
    let new = Box::pin(TestNode::ready(handler.config("a", &postgres.url()))).await;
    until_overlap(&old).await;
    until_overlap(&new).await;
    let (mut ann, mut bob) = (page(&new, "ann").await, page(&old, "bob").await);
    sql.run("SELECT waxwing.publish('history:1', 'e', to_json(n)) FROM generate_series(1, 50) n")
        .await;
    for number in 1..=50 {
        assert_eq!(ann.expect_event("e").await, number);
        assert_eq!(bob.expect_event("e").await, number);
    }
    let line = "POST /v1/topics/game:1/events";
    let (_, reply) = request(&new, Key::Backend, line, json!({"event": "move"})).await;
    assert_eq!(reply["response"], json!({"count": 1}), "{reply}");

    assert_eq!(remove(&new, "bob").await, json!([]));
    assert_eq!(page(&old, "bob").await.status, 401);
    within("the stream ends", async { while bob.next().await.is_some() {} }).await;

    old.drain(Duration::from_secs(5)).await;
    sql.run("SELECT waxwing.publish('history:1', 'later')").await;
    ann.expect_event("later").await;
}

#[tokio::test]
async fn page_absent_at_kill_receives_gap() {
    let App { node: old, handler, sql, postgres } = App::start().await;
    let new = Box::pin(TestNode::ready(handler.config("a", &postgres.url()))).await;
    until_overlap(&new).await;
    let mut ann = page(&new, "ann").await;
    sql.run("SELECT waxwing.publish('history:1', 'first')").await;
    ann.expect_event("first").await;
    let before = format!("last-event-id: {}\r\n", ann.last_id);

    drop(old);
    assert_eq!(ann.expect_event("gap").await["reason"], "member_lost");
    page_with_headers(&new, "bob", &before).await.expect_event("gap").await;

    sql.run("SELECT waxwing.publish('history:1', e) FROM unnest('{later,last}'::text[]) e").await;
    ann.expect_event("later").await;
    let after = format!("last-event-id: {}\r\n", ann.last_id);
    page_with_headers(&new, "bob", &after).await.expect_event("last").await;
}

#[tokio::test]
async fn gap_precedes_messages_after_unrelayed_ones() {
    let app = App::start().await;
    let mut ann = page(&app.node, "ann").await;
    app.sql.until("SELECT count(*) FROM waxwing.nodes", "1").await;
    // Another instance has considered this one dead. The lock waits for a read of the outbox that
    // has found the node listed, because that read would also find the new row.
    let forget = "BEGIN; LOCK waxwing.nodes; DELETE FROM waxwing.nodes";
    app.sql.run(&format!("{forget}; SELECT waxwing.publish('history:1', 'later'); COMMIT")).await;
    ann.expect_event("gap").await;
    ann.expect_event("later").await;
}

#[tokio::test]
async fn removal_outlives_outage_and_instance() {
    let App { node: old, handler, mut postgres, .. } = App::start().await;
    postgres.stop();
    assert_eq!(remove(&old, "bob").await, json!(["(database)"]));
    postgres.restart().await;
    let sql = postgres.connect().await;
    sql.until("SELECT count(*) FROM waxwing.removals", "1").await;
    drop(old);

    sql.run("BEGIN; LOCK waxwing.removals").await;
    let mut config = handler.config("b", &postgres.url());
    config.security.app_file = Some(postgres.write_file("app.toml", ""));
    let new = Box::pin(TestNode::launch(config)).await;
    wait_for_quorum(&new).await;
    assert_eq!(page(&new, "bob").await.expect_event("close").await["reason"], "rules_unknown");
    assert!(new.status().ready().is_err());
    sql.run("COMMIT").await;
    until("the node is ready", async || new.status().ready().is_ok()).await;
    assert_eq!([page(&new, "bob").await.status, page(&new, "ann").await.status], [401, 200]);
}

#[tokio::test]
async fn one_instance_grants_leases_with_rising_tokens() {
    let mut postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let start = async |name| {
        let mut config = without_keys(name, &postgres);
        config.node.platform = true;
        Box::pin(TestNode::ready(config)).await
    };
    // The clock of an earlier instance was far ahead.
    sql.run("INSERT INTO waxwing.grantors VALUES ('x', '{x}', now(), 2 ^ 50)").await;
    let (old, new) = (start("old").await, start("new").await);
    assert_contains(acquire(&new, "job").await.unwrap_err(), &["another instance"]);
    let first = eventually("the old one grants", async || acquire(&old, "job").await).await;
    assert!(first >= 1 << 50);
    drop(old);
    sql.until("SELECT count(*) FROM waxwing.nodes", "1").await;
    assert_contains(acquire(&new, "job").await.unwrap_err(), &["another instance"]);

    sql.run("UPDATE waxwing.grantors SET until = until - interval '600 s'").await;
    assert!(eventually("the new one grants", async || acquire(&new, "job").await).await > first);
    postgres.stop();
    assert_contains(acquire(&new, "other").await.unwrap_err(), &["database has not confirmed"]);
}

#[tokio::test]
async fn linked_nodes_grant_leases_without_database() {
    let mut postgres = Postgres::start().await;
    let cluster = Cluster::of(["a", "b"].map(|name| without_keys(name, &postgres))).await;
    postgres.stop();
    for name in ["a", "b"] {
        eventually("the node grants", async || acquire(&cluster.node(name), name).await).await;
    }
}

#[tokio::test]
async fn linked_nodes_receive_no_copy_or_gap() {
    let (postgres, handler) = (Postgres::start().await, Handler::start());
    let (sql, config) = (postgres.connect().await, |name| handler.config(name, &postgres.url()));
    let mut cluster = Cluster::of(["a", "b"].map(config)).await;
    let mut ann = page(&cluster.node("b"), "ann").await;
    Box::pin(cluster.join(config("c"))).await;
    cluster.converged(&["a", "b", "c"]).await;
    sql.run("SELECT waxwing.publish('history:1', 'first')").await;
    ann.expect_event("first").await;
    sql.until("SELECT count(*) FROM waxwing.outbox", "0").await;
    cluster.take("a").drain(Duration::from_secs(20)).await;
    // As after an outage of the database.
    sql.run(
        "SELECT pg_advisory_xact_lock(7400, 2);
         UPDATE waxwing.nodes SET until = until - interval '1 h'",
    )
    .await;
    sql.until("SELECT count(*) FROM waxwing.nodes WHERE until > now()", "2").await;
    sql.run("SELECT waxwing.publish('history:1', 'second')").await;
    ann.expect_event("second").await;
}

#[tokio::test]
async fn new_dispatcher_publishes_relayed_rows_first() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    let beat = |me| format!("SELECT waxwing._heartbeat('{me}', '{{{me}}}', 600, 0, 0, 0);");
    let lead = |me| format!("UPDATE waxwing.meta SET dispatcher = '{me}', until = 'infinity';");
    let publish = |event| format!("SELECT waxwing.publish('t', '{event}');");
    for (before, me, published, expected) in [
        ([beat("a"), beat("b"), lead("a"), publish("x")].concat(), "a", "", "1x"),
        (publish("y"), "a", "1", "2y"),
        (lead("b"), "b", "", "-1x"),
        // The role has ended, so the row stays.
        (String::new(), "a", "2", ""),
        (String::new(), "b", "-1", "2y"),
        (String::new(), "b", "2", ""),
        (String::new(), "a", "", "-2y"),
        ("SELECT waxwing._heartbeat('b', '{a,b}', 600, 0, 0, 0)".to_owned(), "a", "", ""),
    ] {
        sql.run(&before).await;
        let next = format!(
            "SELECT concat(b.id, event) FROM waxwing.nodes n,
               waxwing._next_batch('{me}', epoch::text, true, '{{{published}}}') b
             WHERE n.id = '{me}'"
        );
        assert_eq!(sql.column(&next).await.concat(), expected, "{me} after {published}");
    }
}
