//! Tests of which version of a row a channel receives.
//!
//! The statements of one `run` are one transaction, so the node checks them after the last one.

use cluster_tests::postgres::Sql;
use serde_json::{Value, json};

use super::{Page, all_of, database_with, start, start_with, todos_with};
use crate::app::assert_contains;
use crate::outbox::is_postgres_18;

const CLEAN: &str =
    "INSERT INTO todos VALUES (1, 'bob', 'SECRET'); UPDATE todos SET title = 'clean'";
const CLEANED: [&str; 2] = ["INSERT 1 clean <-", "UPDATE 1 clean <- 1"];
const LEAKED: [&str; 2] = ["INSERT 1 SECRET <-", "UPDATE 1 clean <- 1 SECRET"];
const FULL: &str = "ALTER TABLE todos REPLICA IDENTITY FULL";
const UNSAFE: &str = "SELECT waxwing.overview(NULL)->'unsafe_watches'";

/// Runs statements. Returns the changes that bob receives, with the id and title of the new and of
/// the old row. Then empties `todos`.
async fn received(bob: &mut Page, shop: &Sql, statements: &str) -> Vec<String> {
    shop.run(statements).await;
    shop.run("INSERT INTO todos VALUES (99, 'bob', 'clean')").await;
    let mut changes = Vec::new();
    loop {
        let data = bob.change().await["data"].take();
        let (new, old, arrow) = (&data["record"], &data["old_record"], json!("<-"));
        if new["id"] == 99 {
            shop.run("TRUNCATE todos").await;
            return changes;
        }
        let words = [&data["type"], &new["id"], &new["title"], &arrow, &old["id"], &old["title"]];
        let words: Vec<_> =
            words.into_iter().filter(|it| !it.is_null()).map(Value::to_string).collect();
        changes.push(words.join(" ").replace('"', ""));
    }
}

#[tokio::test]
async fn user_receives_only_what_select_returns() {
    let (app, shop) = start().await;
    shop.run(FULL).await;
    shop.run(
        "CREATE TABLE shares (author text); GRANT SELECT ON shares TO authenticated;
         CREATE POLICY shared ON todos USING (author IN (TABLE shares))",
    )
    .await;
    let mut bob = Page::subscribed(&app, "bob", all_of("todos")).await;
    for (author, statements, expected) in [
        ("bob", "UPDATE todos SET title = 'clean'", &CLEANED[..]),
        ("ann", "UPDATE todos SET title = 'clean', author = 'bob'", &CLEANED),
        ("eve", "UPDATE todos SET title = 'clean'; INSERT INTO shares VALUES ('eve')", &CLEANED),
        ("bob", "UPDATE todos SET author = 'ann'", &[]),
        ("bob", "DELETE FROM todos", &["DELETE <- 1"]),
        ("ann", "DELETE FROM todos", &[]),
        ("bob", "UPDATE todos SET id = 2, title = 'a'", &["UPDATE 2 a <- 1"]),
        ("ann", "UPDATE todos SET id = 2, title = 'a', author = 'bob'", &["UPDATE 2 a <-"]),
        ("bob", "UPDATE todos SET id = 2; DELETE FROM todos", &["DELETE <- 1", "DELETE <- 2"]),
    ] {
        let statements =
            format!("INSERT INTO todos VALUES (1, '{author}', 'SECRET'); {statements}");
        assert_eq!(received(&mut bob, &shop, &statements).await, expected, "{statements}");
    }
}

#[tokio::test]
async fn filter_matches_no_hidden_version() {
    let (app, shop) = start().await;
    for (filter, expected) in [
        ("title=eq.SECRET", &[][..]),
        ("title=like.S%", &[]),
        ("title=like.c%", &CLEANED),
        ("author=eq.bob", &CLEANED),
        ("title=eq.clean", &CLEANED[1..]),
    ] {
        let bindings = [filter, "id=eq.99"].map(|it| todos_with("filter", it)[0].take());
        let mut bob = Page::subscribed(&app, "bob", bindings.into()).await;
        assert_eq!(received(&mut bob, &shop, CLEAN).await, expected, "{filter}");
    }
}

#[tokio::test]
async fn newer_version_has_same_json_and_limit() {
    let postgres = super::database().await;
    let settings = "ALTER ROLE node SET TimeZone = 'Asia/Kolkata';
        ALTER ROLE node SET DateStyle = SQL; ALTER ROLE node SET extra_float_digits = 0";
    postgres.connect().await.run(settings).await;
    let (app, shop) = start_with(postgres).await;
    shop.run(
        "ALTER TABLE todos ADD at timestamptz DEFAULT now(), ADD doc json DEFAULT '[\"\\u0000\"]',
           ADD sum float8 DEFAULT 0.1::float8 + 0.2;
         GRANT SELECT (at, doc, sum) ON todos TO authenticated",
    )
    .await;
    let mut bob = Page::subscribed(&app, "bob", all_of("todos")).await;
    shop.run(CLEAN).await;
    assert_eq!(bob.change().await["data"]["record"], bob.change().await["data"]["record"]);
    shop.run("UPDATE todos SET title = 'a'; UPDATE todos SET title = repeat('x', 1100000)").await;
    bob.expect_end("row_too_large").await;
}

#[tokio::test]
async fn option_sends_written_rows_until_next_watch() {
    let (app, shop) = start().await;
    shop.run(FULL).await;
    let listed = json!([{"namespace": "default", "table": "public.todos", "reason": "leak_hidden_versions"}]);
    for (option, expected, listed) in
        [(", leak_hidden_versions => true", LEAKED, listed), ("", CLEANED, json!([]))]
    {
        shop.run(&format!("SELECT waxwing.watch('todos', roles => '{{authenticated}}'{option})"))
            .await;
        let mut bob = Page::subscribed(&app, "bob", all_of("todos")).await;
        assert_eq!(received(&mut bob, &shop, CLEAN).await, expected);
        assert_eq!(app.sql.json(UNSAFE).await, listed);
    }
    let without_roles = "SELECT waxwing.watch('todos', 't', leak_hidden_versions => true)";
    assert_contains(shop.error(without_roles).await, &["WX400", "needs roles"]);
}

#[tokio::test]
async fn later_row_security_requires_readable_key() {
    let (app, shop) = start().await;
    let watch = "SELECT waxwing.watch('todos', roles => '{authenticated}')";
    shop.run(&format!("{FULL}, DISABLE ROW LEVEL SECURITY, DROP CONSTRAINT todos_pkey; {watch}"))
        .await;
    let mut bob = Page::subscribed(&app, "bob", all_of("todos")).await;
    assert_eq!(received(&mut bob, &shop, CLEAN).await, LEAKED);

    shop.run(&format!("ALTER TABLE todos ENABLE ROW LEVEL SECURITY; {CLEAN}")).await;
    bob.expect_end("table_changed").await;
    assert_contains(bob.refusal(all_of("todos")).await, &["forbidden", "primary key"]);
    assert_contains(shop.error(watch).await, &["WX400", "primary key"]);
    shop.run("TRUNCATE todos; ALTER TABLE todos ADD k int DEFAULT 0, ADD PRIMARY KEY (id, k)")
        .await;
    assert_contains(bob.refusal(all_of("todos")).await, &["forbidden", "primary key"]);
    shop.run("GRANT SELECT (k) ON todos TO authenticated").await;
    bob.subscribe(all_of("todos")).await;
    assert_eq!(received(&mut bob, &shop, CLEAN).await, CLEANED);
}

#[tokio::test]
async fn migration_makes_watches_with_key_safe() {
    let postgres = database_with(include_str!("../../../testdata/schemas/2.sql")).await;
    let sql = postgres.connect().await;
    sql.run(&format!("SET ROLE shop; {FULL}; CALL create_table('logs')")).await;
    sql.run("ALTER TABLE logs DROP CONSTRAINT logs_pkey; SET ROLE node").await;
    sql.run(&waxwing_database::migration_sql()).await;

    let (app, shop) = start_with(postgres).await;
    let mut bob = Page::subscribed(&app, "bob", all_of("*")).await;
    assert_eq!(received(&mut bob, &shop, CLEAN).await, CLEANED);
    let clean_logs = CLEAN.replace("todos", "logs");
    assert_eq!(received(&mut bob, &shop, &clean_logs).await, [LEAKED[0], "UPDATE 1 clean <-"]);
    // An application may repeat its call in each deployment.
    shop.run("SELECT waxwing.watch('logs', roles => '{authenticated}')").await;
    let listed =
        json!([{"namespace": "default", "table": "public.logs", "reason": "no_primary_key"}]);
    assert_eq!(app.sql.json(UNSAFE).await, listed);

    shop.run("TRUNCATE logs; ALTER TABLE logs ADD PRIMARY KEY (id)").await;
    let mut bob = Page::subscribed(&app, "bob", all_of("*")).await;
    assert_eq!(received(&mut bob, &shop, &clean_logs).await, CLEANED);
    assert_eq!(app.sql.json(UNSAFE).await, json!([]));
}

#[tokio::test]
async fn virtual_column_reaches_policies_but_no_client() {
    let (app, shop) = start().await;
    if !is_postgres_18(&shop).await {
        return;
    }
    shop.run(
        "ALTER TABLE todos DROP secret, ADD is_draft bool GENERATED ALWAYS AS (title = 'draft'),
           ADD hidden int GENERATED ALWAYS AS (1);
         GRANT SELECT (is_draft) ON todos TO authenticated;
         CREATE POLICY final ON todos AS RESTRICTIVE USING (is_draft IS NOT TRUE)",
    )
    .await;
    let mut bob = Page::of(&app, "bob").await;
    for (column, cause) in [("is_draft", "is virtual"), ("hidden", "has no column")] {
        let refusal = bob.refusal(todos_with("select", [column])).await;
        assert_contains(refusal, &["invalid_filter", column, cause]);
    }
    bob.subscribe(all_of("todos")).await;
    shop.run("INSERT INTO todos VALUES (1, 'bob', 'draft'), (2, 'bob', 'tea')").await;
    let expected = json!({"id": 2, "author": "bob", "title": "tea"});
    assert_eq!(bob.change().await["data"]["record"], expected);
    assert_eq!(received(&mut bob, &shop, "DELETE FROM todos").await, ["DELETE <- 2"]);
}

#[tokio::test]
async fn key_without_overlaps_finds_only_its_row() {
    let (app, shop) = start().await;
    if !is_postgres_18(&shop).await {
        return;
    }
    app.sql.run("CREATE EXTENSION btree_gist").await;
    shop.run(
        "ALTER TABLE todos ADD during int4range DEFAULT '[1,5)', DROP CONSTRAINT todos_pkey,
           ADD PRIMARY KEY (id, during WITHOUT OVERLAPS);
         GRANT SELECT (during) ON todos TO authenticated",
    )
    .await;
    let mut bob = Page::subscribed(&app, "bob", all_of("*")).await;
    assert_eq!(received(&mut bob, &shop, CLEAN).await, CLEANED);
    let moved = "INSERT INTO todos VALUES (1, 'bob', 'a'); UPDATE todos SET during = '[2,9)'";
    assert_eq!(received(&mut bob, &shop, moved).await, ["UPDATE 1 a <- 1"]);
}
