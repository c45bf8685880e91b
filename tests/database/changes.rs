//! Tests of `postgres_changes`, with the frames of a Supabase client.
//!
//! A channel receives changes in order. So a test shows that a change was not sent by expecting a
//! later one next.

mod versions;

use cluster_tests::browser::{Browser, sign_token};
use cluster_tests::cli;
use cluster_tests::postgres::{Postgres, Sql};
use cluster_tests::wait::eventually;
use futures_util::future::join_all;
use serde_json::{Value, json};
use waxwing_rights::development::{AUDIENCE, ISSUER, SECRET};
use waxwing_runtime::supervise::Clock;

use crate::app::{App, Key, assert_contains};

/// The role `node` owns the schema `waxwing`, and `shop` the tables. Neither is a superuser.
const ROLES: &str = "
    CREATE ROLE authenticated; CREATE ROLE anon; CREATE ROLE staff; CREATE ROLE auditor;
    CREATE ROLE node LOGIN PASSWORD 'node' IN ROLE authenticated, anon, staff;
    CREATE ROLE shop IN ROLE authenticated, anon, staff, auditor;
    GRANT CREATE ON DATABASE postgres TO node; GRANT CREATE ON SCHEMA public TO shop, node;
    SET ROLE node;";

/// `create_table` creates a watched table. A user sees the own rows, without `secret`. The policy
/// runs a title that ends with a semicolon as a statement.
const TABLES: &str = r#"
    SELECT waxwing.allow('shop', '["default"]');
    SET ROLE shop;
    CREATE FUNCTION sees(author text, title text) RETURNS boolean LANGUAGE plpgsql AS $$
    DECLARE
      claims json := current_setting('request.jwt.claims');
    BEGIN
      IF author = claims->>'sub' AND title LIKE '%;' THEN EXECUTE title; END IF;
      RETURN author IN (claims->>'sub', claims->>'team');
    END $$;
    CREATE PROCEDURE create_table(name text) LANGUAGE plpgsql AS $$
    BEGIN
      EXECUTE format('CREATE TABLE %1$I (id int8 PRIMARY KEY, author text, title text, secret text);
        ALTER TABLE %1$I ENABLE ROW LEVEL SECURITY;
        CREATE POLICY own ON %1$I TO authenticated USING (sees(author, title));
        CREATE POLICY open ON %1$I TO anon, staff USING (true);
        GRANT SELECT (id, author, title) ON %1$I TO authenticated, anon', name);
      PERFORM waxwing.watch(name::regclass, roles => '{authenticated,anon}');
    END $$;
    CALL create_table('todos');"#;

async fn database() -> Postgres {
    database_with(&waxwing_database::migration_sql()).await
}

async fn database_with(schema: &str) -> Postgres {
    let postgres = Postgres::start_empty().await;
    let sql = postgres.connect().await;
    for statements in [ROLES, schema, TABLES] {
        sql.run(statements).await;
    }
    postgres
}

/// Returns an application, and a session of the role `shop`.
async fn start() -> (App, Sql) {
    start_with(database().await).await
}

async fn start_with(postgres: Postgres) -> (App, Sql) {
    let (url, shop) = (postgres.url_of("node", "node"), postgres.connect().await);
    shop.run("SET ROLE shop").await;
    (Box::pin(App::with(postgres, &url)).await, shop)
}

/// A token of the role `authenticated` without a right to a topic, unless `claims` differ.
fn token(user: &str, mut claims: Value) -> String {
    let now = Clock::new().unix_ms() / 1_000;
    let usual = json!({
        "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + 3_600,
        "sub": user, "role": "authenticated",
    });
    for (name, value) in usual.as_object().unwrap() {
        claims.as_object_mut().unwrap().entry(name).or_insert(value.clone());
    }
    sign_token(SECRET, &claims)
}

fn all_of(table: &str) -> Value {
    json!([{"event": "*", "schema": "public", "table": table}])
}

fn todos_with(member: &str, value: impl Into<Value>) -> Value {
    let mut bindings = all_of("todos");
    bindings[0][member] = value.into();
    bindings
}

/// A connection with one channel.
struct Page {
    browser: Browser,
    channel: &'static str,
    joins: u32,
}

impl Page {
    async fn connect(app: &App, credential: &str) -> Self {
        let browser = Browser::connect(&app.node, &format!("apikey={credential}")).await;
        Self { browser, channel: "room", joins: 0 }
    }

    async fn of(app: &App, user: &str) -> Self {
        Self::connect(app, &token(user, json!({}))).await
    }

    async fn subscribed(app: &App, user: &str, bindings: Value) -> Self {
        let mut page = Self::of(app, user).await;
        page.subscribe(bindings).await;
        page
    }

    /// A frame of the latest join.
    fn frame(&self, reference: impl Into<Value>, event: &str, payload: Value) -> Value {
        let topic = format!("realtime:{}", self.channel);
        let join_ref = self.joins.to_string().into();
        Value::Array(vec![join_ref, reference.into(), topic.into(), event.into(), payload])
    }

    /// Returns the next frame, except for the end of an earlier join.
    async fn next(&mut self) -> Value {
        loop {
            let frame = self.browser.json().await;
            if frame[3] != "phx_close" {
                return frame;
            }
        }
    }

    /// Returns the reply, which must be the next frame.
    async fn push(&mut self, event: &str, payload: Value) -> Value {
        self.browser.send(self.frame("7", event, payload).to_string()).await;
        let reply = self.next().await;
        assert_eq!(reply, self.frame("7", "phx_reply", reply[4].clone()));
        reply[4].clone()
    }

    /// Returns the response, or the refusal.
    async fn join(&mut self, bindings: Value) -> Result<Value, Value> {
        self.joins += 1;
        let config = json!({
            "broadcast": {"ack": true}, "presence": {"enabled": false}, "postgres_changes": bindings
        });
        let reply = self.push("phx_join", json!({"config": config})).await;
        if reply["status"] != "ok" {
            return Err(reply["response"].clone());
        }
        let system = json!({
            "extension": "postgres_changes", "status": "ok",
            "message": "Subscribed to PostgreSQL", "channel": self.channel,
        });
        assert_eq!(self.next().await, self.frame(Value::Null, "system", system));
        Ok(reply["response"].clone())
    }

    async fn subscribe(&mut self, bindings: Value) -> Value {
        self.join(bindings).await.unwrap()
    }

    async fn refusal(&mut self, bindings: Value) -> Value {
        self.join(bindings.clone()).await.expect_err(&bindings.to_string())
    }

    async fn renew(&mut self, token: String) {
        let frame = self.frame("7", "access_token", json!({"access_token": token}));
        self.browser.send(frame.to_string()).await;
    }

    /// Returns the payload of the next frame, which must be a change.
    async fn change(&mut self) -> Value {
        let frame = self.next().await;
        let topic = format!("realtime:{}", self.channel);
        assert_eq!(frame, json!([null, null, topic, "postgres_changes", frame[4]]));
        frame[4].clone()
    }

    async fn expect_row(&mut self, id: u32) {
        let change = self.change().await;
        assert_eq!(change["data"]["record"]["id"], id, "{change}");
    }

    /// Expects the frame that ends a channel, and returns its message.
    async fn expect_end(&mut self, reason: &str) -> Value {
        let frame = self.next().await;
        let message = frame[4]["message"].clone();
        let payload = json!({"reason": reason, "message": message});
        assert_eq!(frame, self.frame(self.joins.to_string(), "phx_error", payload));
        message
    }
}

#[tokio::test]
async fn changes_have_supabase_frames_and_commit_order() {
    let (app, shop) = start().await;
    let bindings = json!([
        {"event": "*", "schema": "public", "table": "todos"},
        {"event": "DELETE", "schema": "public", "table": "todos", "filter": "title=eq.b"},
    ]);
    let mut ann = Page::of(&app, "ann").await;
    let mut numbered = bindings.clone();
    (numbered[0]["id"], numbered[1]["id"]) = (1.into(), 2.into());
    assert_eq!(ann.subscribe(bindings).await, json!({"postgres_changes": numbered}));
    shop.run("BEGIN; INSERT INTO todos VALUES (9, 'ann'); ROLLBACK").await;
    let mut statements = [
        "INSERT INTO todos VALUES (2, 'bob', 'b', 's'), (1, 'ann', 'a', 's')",
        "UPDATE todos SET title = 'b'",
        "DELETE FROM todos",
    ]
    .into_iter();
    let row = |title| json!({"id": 1, "author": "ann", "title": title});
    for (ids, mut expected) in [
        (json!([1]), json!({"type": "INSERT", "record": row("a")})),
        (json!([1]), json!({"type": "UPDATE", "record": row("b"), "old_record": {"id": 1}})),
        (json!([1, 2]), json!({"type": "DELETE", "old_record": {"id": 1}})),
    ] {
        shop.run(statements.next().unwrap()).await;
        let change = ann.change().await;
        let time = change["data"]["commit_timestamp"].as_str().unwrap();
        assert_eq!(time.replace(char::is_numeric, "0"), "0000-00-00T00:00:00.000Z");
        expected["commit_timestamp"] = time.into();
        (expected["schema"], expected["table"]) = ("public".into(), "todos".into());
        expected["errors"] = Value::Null;
        expected["columns"] = [("id", "int8"), ("author", "text"), ("title", "text")]
            .map(|(name, kind)| json!({"name": name, "type": kind}))
            .into();
        assert_eq!(change, json!({"ids": ids, "data": expected}));
    }

    // The table without row security needs no check, and still does not overtake the other one.
    shop.run("CALL create_table('notes'); ALTER TABLE notes DISABLE ROW LEVEL SECURITY").await;
    let mut bob = Page::subscribed(&app, "bob", all_of("*")).await;
    let table = |id: u32| if id % 3 == 1 { "todos" } else { "notes" };
    for id in 0..30 {
        shop.run(&format!("INSERT INTO {} VALUES ({id}, 'bob')", table(id))).await;
    }
    for id in 0..30 {
        let data = &bob.change().await["data"];
        assert_eq!([&data["table"], &data["record"]["id"]], [&json!(table(id)), &json!(id)]);
    }

    // A join replaces the bindings of the earlier one, and a leave ends them.
    ann.subscribe(todos_with("filter", "id=gt.100")).await;
    shop.run("INSERT INTO todos VALUES (100, 'ann'), (101, 'ann'), (102, 'ann')").await;
    ann.expect_row(101).await;
    ann.expect_row(102).await;
    assert_eq!(ann.push("phx_leave", json!({})).await["status"], "ok");
    ann.channel = "second";
    ann.subscribe(all_of("notes")).await;
    shop.run("INSERT INTO todos VALUES (103, 'ann'); INSERT INTO notes VALUES (104)").await;
    ann.expect_row(104).await;
}

#[tokio::test]
async fn bad_join_is_refused_with_its_cause() {
    let (app, shop) = start().await;
    shop.run(
        "CREATE TABLE plain (id int); GRANT SELECT ON plain TO authenticated;
         CALL create_table('closed'); REVOKE ALL ON closed FROM authenticated",
    )
    .await;
    let filter = |text: &str| todos_with("filter", text);
    let member = "authenticated";
    let cases = [
        (member, filter("colour=eq.red"), "invalid_filter", "colour"),
        (member, filter("secret=like.a%"), "invalid_filter", "secret"),
        (member, todos_with("select", ["secret"]), "invalid_filter", "secret"),
        (member, filter("id=eq.seven"), "invalid_filter", "seven"),
        (member, filter("id=gt.0 OR true"), "invalid_filter", "0 OR true"),
        (member, filter("true OR id=eq.1"), "invalid_filter", "true OR id"),
        (member, filter("title"), "invalid_changes", "filter"),
        (member, filter("title=match.(?=a)"), "invalid_changes", "lookaround"),
        (member, filter("title=match.[a"), "invalid_filter", "regular expression"),
        (member, filter(&format!("title=eq.{:1024}.", "a")), "invalid_changes", "filter"),
        (member, filter(&format!("id=in.({}1)", "1,".repeat(100))), "invalid_changes", "100"),
        (member, vec![all_of("todos")[0].clone(); 101].into(), "invalid_changes", "100"),
        (member, all_of("plain"), "not_watched", "waxwing.watch"),
        (member, all_of("missing"), "not_watched", "waxwing.watch"),
        (member, all_of("closed"), "forbidden", "SELECT"),
        ("staff", all_of("todos"), "not_watched", "staff"),
        ("node", all_of("todos"), "not_watched", "node"),
        ("none", all_of("todos"), "not_watched", "none"),
    ];
    join_all(cases.map(async |(role, bindings, reason, cause)| {
        let mut page = Page::connect(&app, &token("ann", json!({"role": role}))).await;
        let refusal = page.refusal(bindings).await;
        assert_eq!(refusal["reason"], reason, "{cause}: {refusal}");
        assert_contains(&refusal["message"], &[cause]);
    }))
    .await;

    // `*` leaves out the table that the role may not read.
    Page::subscribed(&app, "ann", all_of("*")).await;

    // SQL in a value or in a claim stays text.
    let text = "' OR true --%s $1";
    let mut page = Page::subscribed(&app, text, filter(&format!("id=gt.0,title=eq.{text}"))).await;
    let insert = "INSERT INTO todos VALUES (1, 'ann', TEXT), (2, TEXT, 'a'), (3, TEXT, TEXT)";
    shop.run(&insert.replace("TEXT", &format!("$${text}$$"))).await;
    page.expect_row(3).await;

    // The table's owner and the node must both be members of a role.
    for role in ["node", "postgres", "auditor"] {
        let watch = format!("SELECT waxwing.watch('todos', roles => '{{{role}}}')");
        assert_contains(shop.error(&watch).await, &["WX403", role]);
    }
}

#[tokio::test]
async fn changed_table_ends_only_its_channels() {
    let (app, shop) = start().await;
    let mut bob = Page::subscribed(&app, "bob", all_of("todos")).await;
    let large = "INSERT INTO # VALUES (1, 'ann', repeat('x', 1100000))";
    // The table, the statement, the end of the channel, and the refusal of the next join.
    let changed = "table_changed";
    let cases = [
        ("altered", "ALTER TABLE # DROP secret, ALTER id TYPE text", changed, None),
        ("narrowed", "REVOKE SELECT (title) ON # FROM authenticated", changed, None),
        ("renamed", "ALTER TABLE # RENAME TO other", changed, Some("not_watched")),
        ("dropped", "DROP TABLE #", changed, Some("not_watched")),
        ("unwatched", "SELECT waxwing.unwatch('#')", changed, Some("not_watched")),
        ("unlisted", "SELECT waxwing.watch('#', roles => '{anon}')", changed, Some("not_watched")),
        ("revoked", "REVOKE ALL ON # FROM authenticated", changed, Some("forbidden")),
        ("large", large, "row_too_large", None),
    ];
    for (table, ..) in cases {
        shop.run(&format!("CALL create_table('{table}')")).await;
    }
    join_all(cases.map(async |(table, statement, reason, refusal)| {
        let mut ann = Page::subscribed(&app, "ann", all_of(table)).await;
        shop.run(&statement.replace('#', table)).await;
        // The node notices the other cases without a change.
        if matches!(table, "narrowed" | "unlisted" | "revoked") {
            shop.run(&format!("INSERT INTO {table} VALUES (2, 'ann', 'hidden')")).await;
        }
        ann.expect_end(reason).await;
        if let Some(refusal) = refusal {
            return assert_eq!(ann.refusal(all_of(table)).await["reason"], refusal, "{table}");
        }
        ann.subscribe(all_of(table)).await;
        shop.run(&format!("INSERT INTO {table} VALUES (3, 'ann', 'a')")).await;
        let expected = match table {
            "altered" => json!({"id": "3", "author": "ann", "title": "a"}),
            "narrowed" => json!({"id": 3, "author": "ann"}),
            _ => json!({"id": 3, "author": "ann", "title": "a"}),
        };
        let mut record = ann.change().await["data"]["record"].take();
        // A new channel may also receive a change from shortly before its join.
        if record == json!({"id": 2, "author": "ann"}) {
            record = ann.change().await["data"]["record"].take();
        }
        assert_eq!(record, expected);
    }))
    .await;
    assert_eq!(shop.text("SELECT length(title) FROM large WHERE id = 1").await, "1100000");
    shop.run("INSERT INTO todos VALUES (1, 'bob')").await;
    bob.expect_row(1).await;
}

#[tokio::test]
async fn bad_policy_ends_only_its_users_channel() {
    let (app, shop) = start().await;
    shop.run("CREATE TABLE log (id int); GRANT ALL ON log TO authenticated").await;
    let mut bob = Page::subscribed(&app, "bob", all_of("todos")).await;
    for (id, statement, reason) in [
        (1, "SELECT 'canary'::int;", "policy_failed"),
        (2, "INSERT INTO log VALUES (1);", "policy_failed"),
        (3, "SET transaction_read_only = off; INSERT INTO log VALUES (1);", "policy_failed"),
        (4, "RESET ROLE;", "policy_failed"),
        (5, "SELECT set_config('role', 'node', true);", "policy_failed"),
        (6, "SET SESSION AUTHORIZATION DEFAULT;", "policy_failed"),
        (7, "SELECT FROM waxwing.outbox;", "policy_failed"),
        (8, "SELECT pg_sleep(60);", "policy_slow"),
    ] {
        let mut ann = Page::subscribed(&app, "ann", all_of("todos")).await;
        // The policy also runs a statement for bob, which is allowed.
        let rows = format!("(-{id}, 'ann', $${statement}$$), ({id}, 'bob', 'SELECT 1;')");
        shop.run(&format!("INSERT INTO todos VALUES {rows}")).await;
        let message = ann.expect_end(reason).await;
        assert!(!message.to_string().contains("canary"), "{message}");
        if reason == "policy_slow" {
            assert_eq!(ann.refusal(all_of("todos")).await["reason"], reason);
        }
        bob.expect_row(id).await;
    }
    assert_eq!(shop.text("SELECT count(*) FROM log").await, "0");
}

#[tokio::test]
async fn policy_keeps_nothing_for_the_next_user() {
    let (app, shop) = start().await;
    shop.run(
        "CREATE FUNCTION claim(name text) RETURNS text LANGUAGE sql STABLE
           RETURN current_setting('request.jwt.claims')::json->>name;
         CREATE FUNCTION cached() RETURNS text LANGUAGE sql RETURN coalesce(
           nullif(current_setting('shop.me', true), ''), set_config('shop.me', claim('sub'), true));
         CREATE FUNCTION folded(name text) RETURNS text LANGUAGE plpgsql IMMUTABLE
           AS 'BEGIN RETURN claim(name); END'",
    )
    .await;
    let mut ann = Page::subscribed(&app, "ann", all_of("todos")).await;
    let mut bob = Page::subscribed(&app, "bob", all_of("todos")).await;
    for (id, user) in [(10, "cached()"), (20, "folded('sub')")] {
        shop.run(&format!(
            "ALTER POLICY own ON todos USING (author = {user});
             INSERT INTO todos VALUES ({id}, 'ann'), ({id} + 1, 'bob'), ({id} + 2, 'ann')"
        ))
        .await;
        ann.expect_row(id).await;
        bob.expect_row(id + 1).await;
        ann.expect_row(id + 2).await;
    }
}

#[tokio::test]
async fn large_rows_arrive_until_too_many_wait() {
    let (app, shop) = start().await;
    let mut ann = Page::subscribed(&app, "ann", all_of("todos")).await;
    shop.run(
        "INSERT INTO todos SELECT id, 'ann', repeat('x', 900000) FROM generate_series(1, 2) id",
    )
    .await;
    ann.expect_row(1).await;
    ann.expect_row(2).await;

    // Each different `select` has its own copy of the row, and bob reads none of them yet.
    let columns = (0..7).map(|at| format!("ADD c{at} int")).collect::<Vec<_>>().join(", ");
    shop.run(&format!("ALTER TABLE todos {columns}; GRANT SELECT ON todos TO authenticated")).await;
    let binding = |bits: u32| {
        let names = (0..7).filter(|at| bits >> at & 1 == 1).map(|at| format!("c{at}"));
        todos_with("select", names.chain(["title".to_owned()]).collect::<Value>())[0].take()
    };
    let mut bob = Page::subscribed(&app, "bob", (0..100).map(binding).collect()).await;
    shop.run("INSERT INTO todos VALUES (3, 'bob', repeat('x', 900000))").await;
    // The second row is in a later batch, so the node has finished with bob.
    let mut max = Page::subscribed(&app, "max", all_of("todos")).await;
    for id in [4, 5] {
        shop.run(&format!("INSERT INTO todos VALUES ({id}, 'max')")).await;
        max.expect_row(id).await;
    }
    let mut frame = bob.next().await;
    while frame[3] == "postgres_changes" {
        frame = bob.next().await;
    }
    assert_eq!(frame[4]["reason"], "too_slow", "{frame}");
}

#[tokio::test]
async fn writer_with_snapshot_before_watch_causes_gap() {
    let (app, shop) = start().await;
    shop.run("SELECT waxwing.unwatch('todos')").await;
    app.sql.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1").await;
    shop.run("SELECT waxwing.watch('todos', roles => '{authenticated}')").await;
    let mut ann = Page::subscribed(&app, "ann", all_of("todos")).await;
    app.sql.run("INSERT INTO todos VALUES (1, 'ann'); COMMIT").await;
    ann.expect_end("changes_lost").await;
}

#[tokio::test]
async fn unseen_changes_end_the_channel() {
    let (app, shop) = start().await;
    shop.run(
        "CREATE TABLE logs (id int) PARTITION BY RANGE (id); GRANT SELECT ON logs TO authenticated;
         CREATE TABLE all_logs PARTITION OF logs DEFAULT;
         SELECT waxwing.watch('logs', roles => '{authenticated}')",
    )
    .await;
    let mut ann = Page::subscribed(&app, "ann", all_of("logs")).await;
    shop.run(
        "ALTER TABLE all_logs DISABLE TRIGGER USER; INSERT INTO logs VALUES (1);
         ALTER TABLE all_logs ENABLE TRIGGER USER; INSERT INTO logs VALUES (2)",
    )
    .await;
    ann.expect_end("table_changed").await;

    // The dispatcher is on the other side of a network partition.
    ann.subscribe(all_of("logs")).await;
    app.sql.run("UPDATE waxwing.meta SET dispatcher = 'far/1', until = now() + '1 h'").await;
    ann.expect_end("changes_lost").await;
}

#[tokio::test]
async fn slow_patterns_and_joins_spare_other_channels() {
    let (app, shop) = start().await;
    let mut plain = Vec::new();
    for user in ["ann", "bob", "max", "eve"] {
        plain.push(Page::subscribed(&app, user, all_of("todos")).await);
    }
    let pattern = || todos_with("filter", "title=like.%");
    let slow = join_all(["x", "y"].map(|user| Page::subscribed(&app, user, pattern()))).await;
    shop.run(
        "INSERT INTO todos SELECT -n, author, 'SELECT pg_sleep(1.1);'
           FROM unnest('{x,y}'::text[]) WITH ORDINALITY _ (author, n);
         INSERT INTO todos SELECT n, author
           FROM unnest('{ann,bob,max,eve}'::text[]) WITH ORDINALITY _ (author, n)",
    )
    .await;
    for (id, page) in (1..).zip(&mut plain) {
        page.expect_row(id).await;
    }
    for mut page in slow {
        page.expect_end("policy_slow").await;
    }

    shop.run(
        "CALL create_table('notes'); CREATE TABLE teams (); GRANT SELECT ON teams TO authenticated;
         ALTER POLICY own ON notes USING (EXISTS (SELECT FROM teams))",
    )
    .await;
    let mut joining = join_all((0..6).map(|_| Page::of(&app, "ann"))).await;
    shop.run("BEGIN; LOCK teams").await;
    let joins = join_all(joining.iter_mut().map(|page| page.join(all_of("notes"))));
    let meanwhile = async {
        let waiting = "SELECT count(*) FROM pg_locks WHERE NOT granted";
        app.sql.until(waiting, "1").await;
        app.sql.run("INSERT INTO todos VALUES (9, 'ann')").await;
        plain[0].expect_row(9).await;
        let waiting = app.sql.text(waiting).await;
        shop.run("COMMIT").await;
        waiting
    };
    let (_, waiting) = tokio::join!(joins, meanwhile);
    assert!(matches!(&*waiting, "0" | "1"), "{waiting} connections wait for the lock");
}

#[tokio::test]
async fn slow_join_refuses_waiting_joins_of_its_token() {
    let (app, shop) = start().await;
    shop.run(
        "CREATE FUNCTION slow_to_plan() RETURNS boolean IMMUTABLE LANGUAGE plpgsql
           AS 'BEGIN PERFORM pg_sleep(60); RETURN true; END';
         ALTER POLICY own ON todos USING (slow_to_plan())",
    )
    .await;
    let token = token("ann", json!({}));
    // If each join ran until its time limit of 2 s, the last ones would miss their deadline.
    let mut pages = join_all((0..25).map(|_| Page::connect(&app, &token))).await;
    for refusal in join_all(pages.iter_mut().map(|page| page.refusal(all_of("todos")))).await {
        assert_eq!(refusal["reason"], "policy_slow", "{refusal}");
    }
}

#[tokio::test]
async fn topic_needs_its_own_right() {
    let (app, shop) = start().await;
    let rights = json!({"subscribe": ["*"], "publish": ["*"]});
    let mut ann = Page::of(&app, "ann").await;
    let mut bob = Page::connect(&app, &token("bob", rights)).await;
    for page in [&mut ann, &mut bob] {
        page.channel = "game:1";
        page.subscribe(all_of("todos")).await;
    }
    let broadcast = |event| json!({"type": "broadcast", "event": event, "payload": {"n": 1}});
    assert_eq!(ann.push("broadcast", broadcast("ann")).await["status"], "error");
    assert_eq!(ann.push("presence", json!({"event": "track"})).await["status"], "error");
    assert_eq!(bob.push("broadcast", broadcast("bob")).await["status"], "ok");
    assert_eq!(app.handler.until("game:1", 1, "event").await, ["bob"]);

    // The schema's owner owns the trigger's function, and the writer has no grant.
    app.sql
        .run(
            "SET ROLE node;
             CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
             BEGIN
               PERFORM waxwing.realtime_send('{}', 'without topic', '');
               PERFORM waxwing.realtime_send(jsonb_build_object('n', NEW.id), 'sql', 'game:1');
               RETURN NULL;
             END $$;
             SET ROLE shop; GRANT INSERT ON todos TO authenticated;
             CREATE TRIGGER announce AFTER INSERT ON todos FOR EACH ROW EXECUTE FUNCTION announce();
             CREATE POLICY adds ON todos FOR INSERT WITH CHECK (true);
             SET ROLE authenticated; INSERT INTO todos VALUES (1, 'eve')",
        )
        .await;
    assert_eq!(bob.next().await[4], broadcast("sql"));
    assert_contains(
        app.sql.error("SELECT waxwing.realtime_send('{}', 'e', 't')").await,
        &["42501"],
    );
    shop.run("DROP TRIGGER announce ON todos; INSERT INTO todos VALUES (2, 'ann'), (3, 'bob')")
        .await;
    ann.expect_row(2).await;
    bob.expect_row(3).await;

    // A join without bindings ends those of the earlier join.
    bob.joins += 1;
    let config = json!({"config": {"presence": {"enabled": false}}});
    assert_eq!(bob.push("phx_join", config).await["status"], "ok");
    shop.run("INSERT INTO todos VALUES (4, 'bob'), (5, 'ann')").await;
    ann.expect_row(5).await;
    shop.run(r#"SELECT waxwing.realtime_send('{"n": 1}', 'last', 'game:1')"#).await;
    assert_eq!(bob.next().await[4], broadcast("last"));
    assert_eq!(ann.refusal(json!([])).await["reason"], "forbidden");

    // A topic with a handler for joins does not learn of a channel for changes only.
    ann.channel = "table:1";
    ann.subscribe(all_of("todos")).await;
    assert_eq!(app.handler.calls("table:1"), [Value::Null; 0]);
    shop.run("INSERT INTO todos VALUES (7, 'ann')").await;
    ann.expect_row(7).await;
}

#[tokio::test]
async fn watch_serves_only_its_namespace() {
    let (app, shop) = start().await;
    let mut other = Page::connect(&app, &Key::Other.text()).await;
    assert_eq!(other.refusal(all_of("todos")).await["reason"], "not_watched");
    let watch = "SELECT waxwing.watch('notes', roles => '{anon}', namespace => 'other')";
    shop.run("CALL create_table('notes')").await;
    assert_contains(shop.error(watch).await, &["WX403"]);
    app.sql.run(watch).await;
    other.subscribe(all_of("*")).await;
    // A key has the role `anon`.
    let mut own = Page::connect(&app, &Key::Page.text()).await;
    own.subscribe(all_of("*")).await;
    shop.run("INSERT INTO todos VALUES (1); INSERT INTO notes VALUES (2), (3)").await;
    for (page, first) in [(&mut own, 1), (&mut other, 2)] {
        for id in first..=3 {
            page.expect_row(id).await;
        }
    }

    let internal = token("ann", json!({"namespace": "_waxwing", "subscribe": ["*"]}));
    let mut page = Page::connect(&app, &internal).await;
    assert_eq!(page.refusal(json!([])).await["reason"], "unauthenticated");
}

#[tokio::test]
async fn channel_follows_its_token_until_removal() {
    let (app, shop) = start().await;
    let mut ann = Page::subscribed(&app, "ann", all_of("todos")).await;
    for (id, team, other) in [(1, "red", "blue"), (2, "blue", "red")] {
        ann.renew(token("ann", json!({"team": team}))).await;
        // A token has no reply.
        ann.browser.send_heartbeat("8", 0).await;
        ann.browser.expect_heartbeat("8").await;
        shop.run(&format!("INSERT INTO todos VALUES (-{id}, '{other}'), ({id}, '{team}')")).await;
        ann.expect_row(id).await;
    }
    ann.renew(token("ann", json!({"role": "anon"}))).await;
    ann.expect_end("role_changed").await;
    ann.subscribe(all_of("todos")).await;

    let removals = [("bob", None, "unauthenticated"), ("eve", Some("room"), "removed")];
    let removals = removals.map(async |(user, topic, reason)| {
        let old = token(user, json!({}));
        let mut page = Page::connect(&app, &old).await;
        page.subscribe(all_of("todos")).await;
        let removal = json!({"user": user, "topic": topic});
        let response = app.http(Key::Backend, "POST /v1/remove", removal).await;
        assert_eq!(response, (200, json!({"unconfirmed": []})));
        assert_eq!(page.next().await[3], "phx_error", "{user}");
        assert_eq!(page.refusal(all_of("todos")).await["reason"], reason, "{user}");
        Page::subscribed(&app, user, all_of("todos")).await
    });
    let [mut bob, mut eve] = join_all(removals).await.try_into().ok().unwrap();
    shop.run("INSERT INTO todos VALUES (5, 'bob'), (6, 'eve')").await;
    ann.expect_row(5).await;
    bob.expect_row(5).await;
    eve.expect_row(6).await;
}

#[tokio::test]
async fn channel_behind_pgbouncer_returns_after_outage() {
    let postgres = database().await;
    let (_pgbouncer, url) = postgres.start_pgbouncer();
    let mut app = Box::pin(App::with(postgres, &url)).await;
    let mut ann = Page::subscribed(&app, "ann", todos_with("filter", "id=gt.0")).await;
    for id in 1..=5 {
        app.sql.run(&format!("INSERT INTO todos VALUES (1{id}, 'bob'), ({id}, 'ann')")).await;
        ann.expect_row(id).await;
    }
    // This node is a superuser.
    app.sql.run("INSERT INTO todos VALUES (7, 'ann', 'RESET ROLE;')").await;
    ann.expect_end("policy_failed").await;
    ann.subscribe(all_of("todos")).await;

    // A crash repeats the rows that are still in the outbox.
    app.sql.until("SELECT count(*) FROM waxwing.outbox", "0").await;
    app.postgres.stop();
    ann.expect_end("database_down").await;
    assert_eq!(ann.refusal(all_of("todos")).await["reason"], "database_down");
    app.postgres.restart().await;
    let join = async || ann.join(all_of("todos")).await.map_err(|refusal| refusal.to_string());
    eventually("the channel joins again", join).await;
    let sql = app.postgres.connect().await;
    sql.run("INSERT INTO todos VALUES (6, 'ann')").await;
    ann.expect_row(6).await;
}

#[tokio::test]
async fn database_remove_leaves_tables_writable() {
    let (app, shop) = start().await;
    let mut ann = Page::subscribed(&app, "ann", all_of("todos")).await;
    let url = app.postgres.url_of("node", "node");
    // Another migration keeps the watch and its channels.
    Sql::connect(&url).await.unwrap().run(&waxwing_database::migration_sql()).await;
    shop.run("INSERT INTO todos VALUES (1, 'ann')").await;
    ann.expect_row(1).await;
    let output = cli::run_async(&["database", "remove", "--yes", "--database", &url]).await;
    assert_eq!(output.code, 0, "{output:?}");
    shop.run("INSERT INTO todos VALUES (2, 'ann')").await;
    let rest = "SELECT nspname FROM pg_namespace WHERE nspname LIKE 'waxwing%' UNION ALL
                SELECT tgname FROM pg_trigger WHERE tgname LIKE '%waxwing%' UNION ALL
                SELECT proname FROM pg_proc WHERE proname LIKE '%check_rows%'";
    assert_eq!(shop.column(rest).await, [""; 0]);
    ann.expect_end("database_down").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replication_is_ready_after_the_join() {
    let (app, _shop) = start().await;
    let mut page = Page::of(&app, "ann").await.browser;
    let config =
        json!({ "broadcast": { "replication_ready": true }, "postgres_changes": all_of("todos") });
    page.send(json!(["1", "1", "realtime:room", "phx_join", { "config": config }]).to_string())
        .await;
    assert_eq!(page.json().await[4]["status"], "ok");
    let event = page.json().await;
    assert_eq!([&event[4]["extension"], &event[4]["status"]], ["system", "ok"]);
}
