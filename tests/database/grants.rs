//! Tests of what a database role can reach.

use cluster_tests::postgres::{Postgres, Sql};

use crate::app::assert_contains;

/// Starts a server with the roles `shop` and `blog`, and `guest`, which has no grant.
async fn start() -> (Postgres, Sql, Sql) {
    let postgres = Postgres::start().await;
    let owner = postgres.connect().await;
    owner
        .run(
            r#"CREATE ROLE shop LOGIN PASSWORD 'shop'; CREATE ROLE blog; CREATE ROLE guest;
            GRANT CREATE ON SCHEMA public TO shop, blog;
            SELECT waxwing.allow('shop', '["team-*", "my_shop"]');
            SELECT waxwing.allow('blog', '["blog"]')"#,
        )
        .await;
    let shop = Sql::connect(&postgres.url_of("shop", "shop")).await.unwrap();
    (postgres, owner, shop)
}

#[tokio::test]
async fn watch_needs_every_namespace_of_its_template() {
    let (_postgres, _, shop) = start().await;
    shop.run("CREATE TABLE orders (id int, team text)").await;
    let watch =
        |template| format!("SELECT waxwing.watch('orders', 't', namespace => '{template}')");
    shop.run(&watch("team-1")).await;
    assert_contains(shop.error(&watch("team-{team}")).await, &["WX409", "unwatch"]);
    shop.run("SELECT waxwing.unwatch('orders', 't')").await;
    for (template, expected) in [
        ("{team}", ["WX403", "all of *"]),
        ("team{team}", ["WX403", "--grant shop --namespaces 'team-*,my_shop,team*'"]),
        ("team-*{team}", ["WX400", "is invalid"]),
        ("team-{tenant}", ["WX400", "no column 'tenant'"]),
    ] {
        assert_contains(shop.error(&watch(template)).await, &expected);
    }
    shop.run(&format!("{0}; {0}", watch("team-{team}"))).await;
}

#[tokio::test]
async fn role_reaches_only_its_namespaces() {
    let (postgres, owner, shop) = start().await;
    shop.run("CREATE TABLE orders (id int)").await;
    owner.run(r#"SELECT waxwing.queue_set('*', 'q', '{"pull": true}')"#).await;
    let with_role = postgres.connect().await;
    with_role.run("SET ROLE shop").await;
    for session in [&shop, &with_role] {
        for call in ["publish('t', 'e'", "enqueue('q', 'k'", "take('q'", "watch('orders', 't'"] {
            let select = |namespace| format!("SELECT waxwing.{call}, namespace => '{namespace}')");
            session.run(&select("team-1")).await;
            for namespace in ["blog", "default", "team", "my-shop"] {
                let grant = format!("--grant shop --namespaces 'team-*,my_shop,{namespace}'");
                assert_contains(session.error(&select(namespace)).await, &["WX403", &grant]);
            }
        }
    }
    let id = shop.text("SELECT waxwing.enqueue('q', 'k')").await;
    assert_eq!(
        owner.json(&format!("SELECT waxwing.job_show(NULL, '{id}')")).await["namespace"],
        "my_shop"
    );

    for call in
        ["enqueue_all('[]'", "enqueue_batch('[]'", "add_to_batch(1, '[]'", "progress(1, '1'"]
    {
        let error = shop.error(&format!("SELECT waxwing.{call}, namespace => 'blog')")).await;
        assert_contains(error, &["WX403"]);
    }

    // A ticket is not enough.
    with_role.run("SET ROLE blog; SELECT waxwing.enqueue('q', 'k')").await;
    let held = with_role.text("SELECT format('%s, %L', id, ticket) FROM waxwing.take('q')").await;
    for function in ["extend", "finish"] {
        assert_contains(
            shop.error(&format!("SELECT waxwing.{function}({held})")).await,
            &["WX403"],
        );
    }
    for call in ["watch('orders', 't')", "unwatch('orders')", "watch('waxwing.jobs', 't')"] {
        let error = with_role.error(&format!("SELECT waxwing.{call}")).await;
        assert_contains(error, &["WX403", "as its owner"]);
    }

    with_role.run("SET ROLE guest").await;
    assert_contains(with_role.error("SELECT waxwing.publish('t', 'e')").await, &["42501"]);
    let functions = "SELECT proname FROM pg_proc WHERE pronamespace = 'waxwing'::regnamespace \
                     AND has_function_privilege(oid, 'EXECUTE') ORDER BY proname";
    assert_eq!(
        shop.column(functions).await.join(" "),
        "add_to_batch changed delete_roles delete_watches enqueue enqueue_all enqueue_batch extend \
         finish progress publish read_change read_row realtime_send row_changed send store_roles \
         store_watch take unwatch watch"
    );
    let tables = "SELECT relname FROM pg_class WHERE relnamespace = 'waxwing'::regnamespace \
                  AND has_table_privilege(oid, 'SELECT, INSERT, UPDATE, DELETE, TRIGGER')";
    assert_eq!(shop.column(tables).await, [""; 0]);
}

#[tokio::test]
async fn triggers_give_no_further_rights() {
    let (_postgres, owner, shop) = start().await;
    let outbox = "SELECT concat_ws(' ', namespace, payload) FROM waxwing.outbox ORDER BY id";

    // A role's own trigger names the watch of another role.
    owner
        .run(
            "SET ROLE blog; CREATE TABLE posts (id int);
             SELECT waxwing.watch('posts', 't'); RESET ROLE",
        )
        .await;
    let watch = owner.text("SELECT id FROM waxwing.watches").await;
    shop.run(&format!(
        "CREATE TABLE own (id int);
         CREATE TRIGGER a AFTER INSERT ON own
           FOR EACH ROW EXECUTE FUNCTION waxwing.read_change('t');
         CREATE TRIGGER b AFTER INSERT ON own
           FOR EACH ROW EXECUTE FUNCTION waxwing.changed({watch});
         INSERT INTO own VALUES (1)"
    ))
    .await;
    assert_eq!(owner.column(outbox).await, [""; 0]);

    // `to_json` calls the cast of a column's type, which must run as the writer.
    shop.run(
        "CREATE TYPE who AS ENUM ('me');
         CREATE FUNCTION writer(who) RETURNS json LANGUAGE sql AS 'SELECT to_json(current_user)';
         CREATE CAST (who AS json) WITH FUNCTION writer(who);
         CREATE TABLE notes (author who);
         SELECT waxwing.watch('notes', 't');
         GRANT INSERT ON notes TO guest;
         INSERT INTO notes VALUES ('me')",
    )
    .await;
    // A writer needs no grant.
    owner.run("SET ROLE guest; INSERT INTO notes VALUES ('me'); RESET ROLE").await;
    let expected = [r#"my_shop {"author":"shop"}"#, r#"my_shop {"author":"guest"}"#];
    assert_eq!(owner.column(outbox).await, expected);
}

#[tokio::test]
async fn narrower_grant_needs_the_end_of_watches() {
    let (_postgres, owner, shop) = start().await;
    shop.run("CREATE TABLE orders (id int, team text)").await;
    shop.run("SELECT waxwing.watch('orders', 't', namespace => 'team-{team}')").await;
    owner.run(r#"SELECT waxwing.allow('shop', '["team-*"]')"#).await;
    let narrow = r#"SELECT waxwing.allow('shop', '["team-1"]')"#;
    assert_contains(owner.error(narrow).await, &["WX409", "orders", "unwatch"]);
    shop.run("SELECT waxwing.unwatch('orders', 't')").await;
    owner.run(narrow).await;
}
