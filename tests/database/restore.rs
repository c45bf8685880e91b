//! Tests of databases that `pg_restore` has written.

use std::path::Path;
use std::process::Command;

use cluster_tests::cli;
use cluster_tests::in_process::TestNode;
use cluster_tests::postgres::{Postgres, Sql};
use waxwing_config::{Config, Secret};
use waxwing_database::migration_sql;

use crate::app::assert_contains;
use crate::status::{has_problem, until_status};

/// The role `node` owns the schema, and is no superuser.
const ROLES: &str = "CREATE ROLE reader; CREATE ROLE shop;
    CREATE ROLE node LOGIN PASSWORD 'node' IN ROLE reader;
    GRANT CREATE ON DATABASE postgres TO node; SET ROLE node;";
const TABLES: &str = r#"SELECT waxwing.allow('shop', '["default"]'); CREATE SCHEMA app;
    CREATE TABLE app.notes (id int PRIMARY KEY); ALTER TABLE app.notes ENABLE ROW LEVEL SECURITY;"#;
const WATCH: &str = "SELECT waxwing.watch('app.notes', 'notes', roles => '{reader}')";
const WRITE: &str = "INSERT INTO app.notes VALUES (1); SELECT count(*) FROM waxwing.outbox";
/// The owner and the rights of each object.
const RIGHTS: &str = "SELECT concat_ws(' ', name, owner::regrole,
      array(SELECT unnest(acl)::text ORDER BY 1)) FROM (
    SELECT pronamespace, proname, proowner, proacl FROM pg_proc
    UNION ALL SELECT relnamespace, relname, relowner, relacl FROM pg_class
    UNION ALL SELECT typnamespace, typname, typowner, typacl FROM pg_type
    UNION ALL SELECT oid, nspname, nspowner, nspacl FROM pg_namespace
    ) objects (schema, name, owner, acl) WHERE schema = 'waxwing'::regnamespace ORDER BY 1";

async fn original(schema: &str) -> Postgres {
    let postgres = Postgres::start_empty().await;
    postgres.connect().await.run(&[ROLES, schema, TABLES, WATCH].concat()).await;
    postgres
}

/// Restores a dump into a new database, as the role of `url`. Returns the URL of the copy.
async fn restore(postgres: &Postgres, url: &str, flags: &[&str]) -> String {
    let sql = postgres.connect().await;
    sql.run("DROP DATABASE IF EXISTS postgres_copy (FORCE)").await;
    sql.run("CREATE DATABASE postgres_copy OWNER node").await;
    let folder = sql.text("SELECT setting FROM pg_config WHERE name = 'BINDIR'").await;
    let program = |name| Command::new(Path::new(&folder).join(name));
    let (dump, copy) = (postgres.data().join("dump"), format!("{url}_copy"));
    let dumped =
        cli::output(program("pg_dump").args(["-Fc", "-d", &postgres.url(), "-f"]).arg(&dump));
    let restored = cli::output(program("pg_restore").args(flags).args(["-d", &copy]).arg(&dump));
    assert_eq!((dumped.code, restored.code), (0, 0), "{dumped:?} {restored:?}");
    copy
}

async fn migrate(url: &str, flags: &[&str]) -> String {
    let args = [&["database", "migrate", "--database", url], flags].concat();
    cli::run_async(&args).await.expect_code(0).stderr
}

#[tokio::test]
async fn migration_repairs_rights_and_owners() {
    let expected = original(&migration_sql()).await.connect().await.column(RIGHTS).await;
    for schema in [migration_sql().as_str(), include_str!("../../testdata/schemas/2.sql")] {
        let postgres = original(schema).await;
        let (admin, node) = (postgres.url(), postgres.url_of("node", "node"));
        for (url, left_out, flags) in [
            (&admin, &["--no-acl"][..], &[][..]),
            (&node, &["--no-owner"], &[]),
            (&node, &["--no-owner", "--no-acl"], &[]),
            (&admin, &["--no-owner", "--no-acl"], &["--owner", "node"]),
        ] {
            let copy = restore(&postgres, url, left_out).await;
            assert_contains(migrate(&copy, flags).await, &["is migrated"]);
            let sql = Sql::connect(&copy).await.unwrap();
            assert_eq!(sql.column(RIGHTS).await, expected, "{left_out:?} {flags:?}");
            assert_eq!(sql.text(WRITE).await, "2");
            assert_eq!(migrate(&copy, &[]).await, "the schema waxwing is up to date\n");
        }
    }
}

#[tokio::test]
async fn dump_without_data_names_each_step() {
    let postgres = original(&migration_sql()).await;
    let copy = restore(&postgres, &postgres.url(), &["-s", "--no-owner", "--no-acl"]).await;
    let sql = Sql::connect(&copy).await.unwrap();
    let calls = ["enqueue('q', 'k')", "publish('t', 'e')", "send('game:1', 'e')"];
    for call in calls {
        let error = sql.error(&format!("SELECT waxwing.{call}")).await;
        assert_contains(error, &["run: waxwing database migrate"]);
    }
    assert_contains(migrate(&copy, &[]).await, &["warning", "waxwing.unwatch('app.notes')"]);
    // Other watches don't hide the loss.
    sql.run("SELECT waxwing.watch('app.notes', 'other', roles => '{reader}')").await;
    let write = ["-X", "-d", &copy, "-c", "BEGIN; INSERT INTO app.notes VALUES (1); ROLLBACK"];
    let folder = sql.text("SELECT setting FROM pg_config WHERE name = 'BINDIR'").await;
    let written = cli::output(Command::new(Path::new(&folder).join("psql")).args(write));
    assert_eq!(written.stderr.matches("a watch of app.notes is lost").count(), 2, "{written:?}");

    sql.run(&format!("SELECT waxwing.unwatch('app.notes'); {WATCH}")).await;
    assert_eq!(sql.text("SELECT waxwing.restore_steps()").await, "[]");
    assert_eq!(sql.text(WRITE).await, "2");
    sql.run(&format!("SELECT waxwing.{}", calls.join(", waxwing."))).await;
}

#[tokio::test]
async fn missing_roles_are_named_until_created() {
    let postgres = original(&migration_sql()).await;
    let node = postgres.url_of("node", "node");
    let copy = restore(&postgres, &node, &["--no-owner", "--no-acl"]).await;
    let sql = postgres.connect().await;
    sql.run("DROP OWNED BY reader, shop; DROP ROLE reader, shop").await;
    let create = "CREATE ROLE reader; GRANT reader TO node";
    assert_contains(migrate(&copy, &[]).await, &[create, "--grant shop --namespaces 'default'"]);
    sql.run(&format!("{create}; CREATE ROLE shop")).await;
    let said = migrate(&copy, &["--grant", "shop"]).await;
    assert!(said.contains("is migrated") && !said.contains("warning"), "{said}");
}

#[tokio::test]
async fn status_asks_for_the_repair() {
    let postgres = original(&migration_sql()).await;
    let copy = restore(&postgres, &postgres.url(), &["--no-acl"]).await;
    let mut config = Config::for_test("a");
    config.database.url = Some(Secret::new(copy.into()));
    let node = Box::pin(TestNode::ready(config)).await;
    let status =
        until_status(&node, "the problem appears", |it| has_problem(it, "restore_incomplete"));
    assert_contains(&status.await["problems"], &["rights or owners", "waxwing database migrate"]);
}

#[tokio::test]
async fn restored_watch_follows_no_other_column() {
    let postgres = original(&migration_sql()).await;
    // In the copy, `card` has the number that `shop` has here.
    let table = "CREATE TABLE app.orders (gone int, shop text, card text);
        SELECT waxwing.watch('app.orders', '{shop}', '{shop}'); ALTER TABLE app.orders DROP gone";
    postgres.connect().await.run(table).await;
    let write = "INSERT INTO app.orders VALUES ('a', '4242');";
    let rename = "ALTER TABLE app.orders RENAME shop TO store;";
    let last = "SELECT concat(topic, columns) FROM waxwing.outbox ORDER BY id DESC LIMIT 1";
    let elsewhere =
        "UPDATE waxwing.numbered_watches SET numbered_table = relation, numbered_server = 1;";
    for (first, expected, steps) in [
        ("SELECT waxwing.repair();", "{store}{store}", "0"),
        (write, "{store}{store}", "0"),
        ("", "{shop}{}", "1"),
        (elsewhere, "{shop}{}", "1"),
    ] {
        let sql = Sql::connect(&restore(&postgres, &postgres.url(), &[]).await).await.unwrap();
        assert_eq!(sql.text(&[first, rename, write, last].concat()).await, expected, "{first}");
        assert_eq!(sql.text("SELECT json_array_length(waxwing.restore_steps())").await, steps);
    }
    postgres.connect().await.run(&[rename, write].concat()).await;
    let sql = Sql::connect(&restore(&postgres, &postgres.url(), &[]).await).await.unwrap();
    assert_eq!(sql.text(&[write, last].concat()).await, "{store}{store}");
}

/// Each table has both kinds of watches, and a trigger that updates each new row. The role `node`
/// owns all tables but `other`.
const SLUGS: &str = "RESET ROLE;
    CREATE FUNCTION app.set_slug() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN EXECUTE format('UPDATE %s SET slug = id', TG_RELID::regclass); RETURN NULL; END $$;
    CREATE TABLE app.other (id int, slug text); SET ROLE node;
    CREATE TABLE app.busy (LIKE app.notes, slug text);
    CREATE TABLE app.posts (LIKE app.busy) PARTITION BY RANGE (id);
    CREATE TABLE app.part PARTITION OF app.posts DEFAULT; RESET ROLE;
    DO $$ DECLARE name text; BEGIN
      FOREACH name IN ARRAY '{app.other,app.busy,app.posts}'::text[] LOOP
        PERFORM waxwing.watch(name::regclass, 't', roles => '{reader}');
        EXECUTE format('CREATE TRIGGER set_slug AFTER INSERT ON %s
          FOR EACH ROW EXECUTE FUNCTION app.set_slug()', name);
      END LOOP;
    END $$";

#[tokio::test]
async fn migration_orders_triggers_or_names_the_step() {
    let postgres = original(include_str!("../../testdata/schemas/5.sql")).await;
    let (sql, node) = (postgres.connect().await, postgres.url_of("node", "node"));
    sql.run(SLUGS).await;
    sql.run("BEGIN; LOCK app.busy IN ACCESS SHARE MODE").await;
    let said = migrate(&node, &[]).await;
    assert_contains(&said, &["app.other may arrive in reverse", "app.busy may arrive in reverse"]);
    assert_eq!(said.matches("in reverse").count(), 2, "{said}");
    sql.run("COMMIT").await;
    assert_eq!(migrate(&node, &[]).await.matches("in reverse").count(), 1);
    let described = "SELECT json_array_length(waxwing.changes_tables('default', 'reader', '[[]]'))";
    assert_eq!(sql.text(described).await, "4");
    sql.run("SELECT waxwing.watch('app.other', 't', roles => '{reader}')").await;
    assert_eq!(sql.text("SELECT waxwing.restore_steps()").await, "[]");
    assert_eq!(sql.text(described).await, "4");

    let events = "SELECT lower(coalesce(payload->>'type', event)) FROM waxwing.outbox ORDER BY id";
    for table in ["other", "busy", "posts"] {
        sql.run(&format!("TRUNCATE waxwing.outbox; INSERT INTO app.{table} VALUES (1)")).await;
        assert_eq!(sql.column(events).await, ["insert", "insert", "update", "update"], "{table}");
    }
}

#[tokio::test]
async fn migration_needs_no_lock_on_watches() {
    let postgres = original(include_str!("../../testdata/schemas/5.sql")).await;
    let writer = postgres.connect().await;
    writer.run("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE waxwing.watches").await;
    migrate(&postgres.url(), &[]).await;
    assert_eq!(writer.text(WRITE).await, "2");
}
