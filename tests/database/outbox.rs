//! Tests of `waxwing.publish` and `waxwing.watch`.

use cluster_tests::postgres::{Postgres, Sql};
use serde_json::{Value, json};

use crate::app::{App, Key, assert_contains};

/// Whether the server has virtual columns and keys `WITHOUT OVERLAPS`.
pub(crate) async fn is_postgres_18(sql: &Sql) -> bool {
    sql.text("SELECT current_setting('server_version_num')::int >= 180000").await == "t"
}

#[tokio::test]
async fn only_committed_messages_are_published() {
    let app = App::start().await;
    let mut events = app.subscribe(&["room"]).await;
    let publish = |event: &str| format!("SELECT waxwing.publish('room', '{event}', '{{\"n\":1}}')");

    // The first row commits last, and an open transaction delays no other.
    let slow = app.postgres.connect().await;
    slow.run(&format!("BEGIN; {}", publish("slow"))).await;
    app.sql.run(&format!("BEGIN; {}; ROLLBACK", publish("lost"))).await;
    app.sql.run(&format!("{}; {}", publish("first"), publish("second"))).await;
    assert_eq!(events.expect_event("first").await, json!({"n": 1}));
    events.expect_event("second").await;
    slow.run("COMMIT").await;
    events.expect_event("slow").await;

    // The dispatcher polls, and a message that it can't publish blocks no other.
    app.sql.run("SET waxwing.notify = off").await;
    let bad = "INSERT INTO waxwing.outbox (namespace, topic, event, payload, size) \
               VALUES ('no such namespace', '', '', '1', 1)";
    app.sql.run(&format!("{bad}; {}", publish("polled"))).await;
    events.expect_event("polled").await;
    app.sql.until("SELECT count(*) FROM waxwing.outbox", "0").await;

    for (arguments, expected) in [
        ("'', 'e'", ["WX400", "topic has 0 bytes"]),
        ("NULL, 'e'", ["WX400", "topic has 0 bytes"]),
        ("'room', repeat('e', 256)", ["WX400", "event has 256 bytes"]),
        ("'room', ' gap'", ["WX400", "use another name"]),
        ("'room', 'phx_close'", ["WX400", "use another name"]),
        ("'room', 'e', to_json(repeat('x', 262144))", ["WX413", "send its id"]),
        (r#"'room', 'e', '"\u0000"'"#, ["WX400", "base64"]),
        ("'room', 'e', namespace => '_internal'", ["WX400", "do not begin with _"]),
    ] {
        let error = app.sql.error(&format!("SELECT waxwing.publish({arguments})")).await;
        assert_contains(error, &expected);
    }
    app.sql.run(r#"SELECT waxwing.publish('room', 'gaps', '"\\u0000"')"#).await;
    events.expect_event("gaps").await;
}

#[tokio::test]
async fn watch_publishes_changed_rows() {
    let app = App::start().await;
    let sql = &app.sql;
    sql.run(
        "CREATE TABLE orders (id int PRIMARY KEY, shop text, status text, secret text, doc json);
         SELECT waxwing.watch('orders', 'history:{shop}', '{id,status}')",
    )
    .await;
    let (mut a, mut b) = (app.subscribe(&["history:a"]).await, app.subscribe(&["history:b"]).await);
    let row = |id: u32, status: &str| json!({"id": id, "status": status});
    let change = |event: Value| [event["new"].clone(), event["old"].clone()];

    sql.run("BEGIN; INSERT INTO orders VALUES (9, 'a', 'lost'); ROLLBACK").await;
    sql.run("INSERT INTO orders VALUES (1, 'a', 'new', 'hidden')").await;
    assert_eq!(change(a.expect_event("insert").await), [row(1, "new"), Value::Null]);
    sql.run("UPDATE orders SET status = 'paid'").await;
    assert_eq!(change(a.expect_event("update").await), [row(1, "paid"), row(1, "new")]);

    // Neither topic receives the values that the row had in the other.
    sql.run("UPDATE orders SET shop = 'b', status = 'moved'").await;
    assert_eq!(change(a.expect_event("delete").await), [Value::Null, row(1, "paid")]);
    assert_eq!(change(b.expect_event("insert").await), [row(1, "moved"), Value::Null]);
    sql.run("DELETE FROM orders").await;
    assert_eq!(change(b.expect_event("delete").await), [Value::Null, row(1, "moved")]);

    let (_, history) =
        app.http(Key::Backend, "GET /v1/topics/history:a/history", Value::Null).await;
    let kept: Vec<_> =
        history["messages"].as_array().unwrap().iter().map(|m| &m["event"]).collect();
    assert_eq!(kept, ["insert", "update", "delete"]);

    sql.run("INSERT INTO orders VALUES (2, 'a', repeat('x', 1100000))").await;
    let large = a.expect_event("insert").await;
    assert_eq!([&large["too_large"], &large["new"]], [&json!(true), &json!({"id": 2})]);

    sql.run(
        r#"INSERT INTO orders VALUES (3, NULL, 'no topic'), (4, repeat('x', 2000), 'long');
               INSERT INTO orders VALUES (5, 'a', 'zero', '', '{"text": "\u0000"}')"#,
    )
    .await;
    assert_eq!(a.expect_event("insert").await["new"], row(5, "zero"));

    sql.run(
        "SELECT waxwing.unwatch('orders');
         INSERT INTO orders VALUES (6, 'a', 'unwatched');
         CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id);
         SELECT waxwing.watch('parts', 'history:a');
         CREATE TABLE part PARTITION OF parts DEFAULT;
         INSERT INTO parts VALUES (7)",
    )
    .await;
    assert_eq!(a.expect_event("insert").await["new"], json!({"id": 7}));
    let triggers = "SELECT count(*) FROM pg_trigger WHERE tgrelid = 'orders'::regclass";
    assert_eq!(sql.text(triggers).await, "0");

    let error = sql.error("SELECT waxwing.watch('orders', 'orders:{tenant}')").await;
    assert_contains(error, &["WX400", "no column 'tenant'"]);
}

#[tokio::test]
async fn column_selects_the_namespace_of_a_row() {
    let app = App::start().await;
    let mut events = app.subscribe(&["orders"]).await;
    app.sql
        .run(
            "CREATE TABLE orders (id int PRIMARY KEY, team text, note text);
             SELECT waxwing.watch('orders', 'orders', '{id}', namespace => '{team}');
             INSERT INTO orders VALUES (1, 'other'), (2, NULL), (3, 'no name'), (4, 'default/shard');
             INSERT INTO orders VALUES (5, 'default', repeat('x', 1100000));
             UPDATE orders SET team = 'default' WHERE id = 3;
             UPDATE orders SET team = 'other' WHERE id = 3",
        )
        .await;
    assert_eq!(events.expect_event("insert").await["new"], json!({"id": 5}));
    assert_eq!(events.expect_event("insert").await["new"], json!({"id": 3}));
    assert_eq!(events.expect_event("delete").await["old"], json!({"id": 3}));
}

#[tokio::test]
async fn settings_of_writer_change_no_json() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    // The cast shows the locale for `money`. A machine may have no locale with another currency.
    sql.run(
        "CREATE TYPE locale AS ENUM ('money'); CREATE ROLE reader;
         CREATE FUNCTION shown(locale) RETURNS json RETURN to_json(current_setting('lc_monetary'));
         CREATE CAST (locale AS json) WITH FUNCTION shown;
         CREATE TABLE samples AS SELECT now(), daterange(current_date, NULL), interval '1 day 2 h',
           0.1::float8 + 0.2 AS sum, bytea 'a', 'shown'::regproc, locale 'money';
         SELECT waxwing.watch('samples', 'samples', roles => '{reader}');
         UPDATE samples SET sum = sum",
    )
    .await;
    let forms = "SELECT count(DISTINCT concat(payload::jsonb - 'time', old)) FROM waxwing.outbox";
    for (name, value) in [
        ("TimeZone", "Asia/Tokyo"),
        ("DateStyle", "German, DMY"),
        ("IntervalStyle", "iso_8601"),
        ("extra_float_digits", "0"),
        ("bytea_output", "escape"),
        ("quote_all_identifiers", "on"),
        ("search_path", "other"),
        ("lc_monetary", "POSIX"),
    ] {
        sql.run(&format!("BEGIN; SET LOCAL {name} = '{value}'")).await;
        sql.run("UPDATE public.samples SET sum = sum").await;
        assert_eq!(sql.text(&format!("SELECT current_setting('{name}')")).await, value);
        sql.run("COMMIT").await;
        assert_eq!(sql.text(forms).await, "2", "one form for each kind of watch, with {name}");
    }
}

#[tokio::test]
async fn watch_follows_renamed_and_replaced_columns() {
    let app = App::start().await;
    let sql = &app.sql;
    let mut events = app.subscribe(&["orders:a"]).await;
    sql.run(
        "CREATE TABLE orders (id int PRIMARY KEY, team text DEFAULT 'default',
           shop text DEFAULT 'a', status text DEFAULT 'new', card text) PARTITION BY RANGE (id);
         CREATE TABLE part (card text, status text, shop text, team text, id int NOT NULL);
         ALTER TABLE orders ATTACH PARTITION part DEFAULT;
         SELECT waxwing.watch('orders', 'orders:{shop}', '{id,status}', '{team}')",
    )
    .await;
    let large = "ALTER card SET DEFAULT repeat('x', 1100000)";
    let replace = "DROP store, ADD shop text DEFAULT 'a', ADD status int DEFAULT 7";
    let cases = [
        ("RENAME team TO tenant", json!({"id": 0, "status": "new"})),
        ("RENAME shop TO store", json!({"id": 1, "status": "new"})),
        ("RENAME status TO state", json!({"id": 2, "state": "new"})),
        ("RENAME id TO number", json!({"number": 3, "state": "new"})),
        (large, json!({"number": 4})),
        ("DROP card", json!({"number": 5, "state": "new"})),
        (replace, json!({"number": 6, "status": 7})),
        ("RENAME shop TO store", json!({"number": 7, "status": 7})),
    ];
    for (id, (change, expected)) in cases.into_iter().enumerate() {
        sql.run(&format!("ALTER TABLE orders {change}; INSERT INTO orders VALUES ({id})")).await;
        assert_eq!(events.expect_event("insert").await["new"], expected, "{change}");
    }
    assert_eq!(sql.text("SELECT waxwing.restore_steps()").await, "[]");

    sql.run("SELECT waxwing.watch('orders', 'orders:{store}', '{status}', '{tenant}')").await;
    assert_eq!(sql.column("SELECT topic FROM waxwing.watches").await, ["orders:{store}"]);
    sql.run("ALTER TABLE orders DROP status, DROP tenant; INSERT INTO orders VALUES (8)").await;
    let steps = sql.text("SELECT waxwing.overview(NULL)->'restore_steps'").await;
    assert_contains(steps, &["column tenant", "publishes nothing", "column status", "without it"]);
    sql.run("ALTER TABLE orders RENAME store TO s; SELECT waxwing.unwatch('orders', 'orders:{s}')")
        .await;
    let triggers = "SELECT count(*) FROM pg_trigger WHERE tgname ~ 'waxwing'";
    assert_eq!(sql.text(triggers).await, "0");
}

#[tokio::test]
async fn writer_with_snapshot_before_rename_publishes() {
    let app = App::start().await;
    let mut events = app.subscribe(&["orders:a"]).await;
    app.sql
        .run(
            "CREATE TABLE orders (id int PRIMARY KEY, shop text, note text, unused text);
             SELECT waxwing.watch('orders', 'orders:{shop}', '{id}')",
        )
        .await;
    let writer = app.postgres.connect().await;
    writer.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1").await;
    app.sql.run("ALTER TABLE orders RENAME shop TO store; ALTER TABLE orders DROP unused").await;
    app.sql.run("INSERT INTO orders VALUES (1, 'a')").await;
    writer.run("INSERT INTO orders VALUES (2, 'a', repeat('x', 1100000)); COMMIT").await;
    for id in [1, 2] {
        assert_eq!(events.expect_event("insert").await["new"], json!({"id": id}));
    }
}

#[tokio::test]
async fn messages_lack_virtual_columns() {
    let app = App::start().await;
    if !is_postgres_18(&app.sql).await {
        return;
    }
    let mut events = app.subscribe(&["all", "listed"]).await;
    app.sql
        .run(
            "CREATE TABLE orders (id int PRIMARY KEY, note text, total int);
             SELECT waxwing.watch('orders', 'all'), waxwing.watch('orders', 'listed', '{id,total}');
             ALTER TABLE orders DROP total, ADD total int GENERATED ALWAYS AS (id * 2);
             INSERT INTO orders VALUES (1)",
        )
        .await;
    for expected in [json!({"id": 1, "note": null}), json!({"id": 1})] {
        assert_eq!(events.expect_event("insert").await["new"], expected);
    }
    app.sql.run("SELECT waxwing.watch('orders', 'all')").await;
    for arguments in ["'t:{total}'", "'t', '{total}'"] {
        let error = app.sql.error(&format!("SELECT waxwing.watch('orders', {arguments})")).await;
        assert_contains(error, &["WX400", "total", "is virtual"]);
    }
}
