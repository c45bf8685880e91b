//! Tests of `waxwing database`, `queue`, `job` and `cron`, with a database and no node.

use std::fs;
use std::process::Command;

use cluster_tests::postgres::Postgres;
use serde_json::{Value, json};
use tempfile::TempDir;

const APP: &str = r#"[[app]]
name = "shop"
namespaces = ["shop", "team-*"]

[[app.queue]]
name = "mail"
rate = "30/m"
timeout = "2m"
"#;

const CRON: &str = r#"
[[app.cron]]
name = "nightly"
pattern = "30 2 * * *"
zone = "Europe/Berlin"
queue = "reports"
kind = "build"
overlap = false
payload = { text = "it's a \\ and a \"" }
"#;

/// The folder of an application.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn of(postgres: &Postgres) -> Self {
        let folder = Self::new();
        fs::create_dir(folder.0.path().join(".waxwing")).unwrap();
        folder.write(".waxwing/database-url", &format!("{}\n", postgres.url()));
        folder
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    /// Returns stdout and stderr. In `line`, `~` stands for a space inside an argument.
    fn run(&self, line: &str, code: i32) -> (String, String) {
        let output = Command::new(env!("CARGO_BIN_EXE_waxwing"))
            .args(line.split(' ').map(|word| word.replace('~', " ")))
            .current_dir(self.0.path())
            .env_clear()
            .output()
            .unwrap();
        let [stdout, stderr] =
            [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        assert_eq!(output.status.code(), Some(code), "waxwing {line}: {stderr}");
        (stdout, stderr)
    }

    fn json(&self, line: &str) -> Value {
        let (stdout, _) = self.run(&format!("{line} -o json"), 0);
        assert_eq!(stdout.lines().count(), 1, "{stdout}");
        serde_json::from_str(&stdout).unwrap()
    }

    fn fails(&self, line: &str, code: i32, expected: &str) {
        let (_, stderr) = self.run(line, code);
        assert!(stderr.contains(expected), "waxwing {line}: {stderr}");
    }
}

#[tokio::test]
async fn migration_applies_the_file_until_removed() {
    let postgres = Postgres::start_empty().await;
    let (folder, sql) = (Folder::of(&postgres), postgres.connect().await);
    let schemas = "SELECT count(*) FROM pg_namespace WHERE nspname = 'waxwing'";
    folder.fails("queue list", 1, "waxwing database migrate");
    folder.write("waxwing.app.toml", &format!("{APP}{}", CRON.replace("30 2", "30 25")));
    folder.fails("database migrate", 64, "line 12");
    assert_eq!(sql.text(schemas).await, "0");

    folder.write("waxwing.app.toml", &format!("{APP}{CRON}"));
    sql.run("CREATE ROLE app").await;
    let (_, notices) = folder.run("database migrate --grant app", 0);
    assert!(notices.contains("next times of nightly") && notices.contains("skips 02:30"));
    assert_eq!(sql.text("SELECT namespaces FROM waxwing.grants").await, "{shop,team-*}");
    assert_eq!(folder.json("cron list")[0]["namespace"], "shop");
    assert_eq!(folder.json("cron list")[0]["overlap"], false);
    folder.run("job add mail welcome -n team-7", 0);
    assert_eq!(folder.json("queue list -n team-7")[0]["rate"], 0.5);
    let paused = folder.json("queue set mail --pause --attempts 3");
    assert_eq!([&paused["namespace"], &paused["timeout"]], [&json!("shop"), &json!(120)]);

    folder.write("waxwing.app.toml", APP);
    assert_eq!(folder.json("database migrate"), json!({ "changed": false }));
    assert_eq!(folder.json("cron list"), json!([]));
    let queue = &folder.json("queue list -n shop")[0];
    assert_eq!([&queue["paused"], &queue["attempts"]], [&json!(true), &json!(20)]);

    folder.fails("database remove", 64, "1 job and 0 messages that wait; add --yes");
    assert_eq!(sql.text(schemas).await, "1");
    folder.run("database remove --yes", 0);
    assert_eq!(sql.text(schemas).await, "0");

    let offline = Folder::new();
    offline.write("waxwing.app.toml", &format!("{APP}{CRON}"));
    sql.run(&offline.run("database migrate --print --grant app --namespaces team-1", 0).0).await;
    assert_eq!(folder.json("cron list")[0]["payload"]["text"], "it's a \\ and a \"");
    assert_eq!(sql.text("SELECT namespaces FROM waxwing.grants").await, "{team-1}");
}

#[tokio::test]
async fn pull_jobs_covers_old_new_and_listed_queues() {
    let postgres = Postgres::start().await;
    let (folder, sql) = (Folder::of(&postgres), postgres.connect().await);
    let migrate = |pull_jobs: bool| {
        let app = APP.replacen("\n\n", &format!("\npull_jobs = {pull_jobs}\n"), 1);
        folder
            .write("waxwing.app.toml", &format!("{app}[[app.queue]]\nname = 'push'\npull = false"));
        folder.run("database migrate", 0);
    };
    let pulled = "SELECT concat(n, '/', q) FROM unnest('{shop,team-7,blog}'::text[]) n, \
                  unnest('{old,new,mail,push,_state:a}'::text[]) q \
                  WHERE NOT waxwing._is_dispatched(n, q) ORDER BY 1";
    migrate(false);
    folder.run("queue set old --attempts 3 -n team-7", 0);
    migrate(true);
    let expected = "shop/mail shop/new shop/old team-7/mail team-7/new team-7/old";
    assert_eq!(sql.column(pulled).await.join(" "), expected);
    folder.run("job add new welcome -n team-7", 0);
    assert_eq!(sql.text("SELECT kind FROM waxwing.take('new', 1, 'team-7')").await, "welcome");
    sql.run("UPDATE waxwing.pulled SET app = 'former-name'").await;
    migrate(false);
    assert_eq!(sql.column(pulled).await, [""; 0]);
}

#[tokio::test]
async fn list_keeps_its_order_and_group_limits() {
    let postgres = Postgres::start().await;
    let sql = postgres.connect().await;
    sql.run(r#"SELECT waxwing.queue_set('default', 'q', '{"pull": true}')"#).await;
    let enqueue = |jobs: Value| format!("SELECT waxwing.enqueue_all('{jobs}')");
    let job = |group: &str, limit: Value| -> Value {
        json!({ "queue": "q", "kind": "k", "group": group, "group_limit": limit })
    };
    let take = "SELECT grp FROM waxwing.take('q', 10) ORDER BY grp";

    // A backlog of one group is the case in which takes use a bookmark.
    sql.run(&enqueue(json!(vec![job("a", json!(5)); 20]))).await;
    for _ in 0..3 {
        assert_eq!(sql.column(take).await.concat(), "aaaaa");
        assert_eq!(sql.column(take).await, [""; 0]);
        sql.run("SELECT waxwing.finish(id, ticket) FROM waxwing.jobs WHERE status = 'running'")
            .await;
    }
    let [one, free] = [job("b", json!(1)), job("c", Value::Null)];
    sql.run(&enqueue(json!([one, one, free, free]))).await;
    assert_eq!(sql.column(take).await.concat(), "aaaaabcc");

    let (plain, once) =
        (json!({ "queue": "q", "kind": "k" }), json!({ "queue": "r", "kind": "k", "once": "x" }));
    assert_eq!(sql.text(&enqueue(json!([plain, plain]))).await, "{25,26}");
    assert_eq!(sql.text(&enqueue(json!([once, plain, once]))).await, "{27,28,27}");
    assert_eq!(sql.text(&enqueue(json!([]))).await, "{}");
    for jobs in [json!({}), json!([job("a", json!(0))]), json!([job("", json!(1))]), json!([{}])] {
        assert!(sql.error(&enqueue(jobs.clone())).await.contains("WX400"), "{jobs}");
    }
}

#[tokio::test]
async fn commands_manage_queues_jobs_and_cron() {
    let postgres = Postgres::start().await;
    let folder = Folder::of(&postgres);
    folder.run("queue set mail --group-limit 4 --rate 5/m --timeout 5s", 0);
    let (table, _) = folder.run("queue set mail --group-limit default --calls 10", 0);
    assert!(
        table.contains("concurrency 32, rate 5/m, timeout 5s, attempts 20, calls 10"),
        "{table}"
    );
    folder.fails("queue set mail --calls 101", 1, "from 1 to 100");

    let payload = r#"{"z":12345678901234567890123,"a":1}"#;
    let (id, _) = folder.run(&format!("job add mail welcome {payload} --after 1h -n acme"), 0);
    let id = id.trim();
    assert!(folder.run(&format!("job show {id}"), 0).0.contains(payload));
    assert!(folder.run("job list mail --status scheduled", 0).0.contains("welcome"));
    folder.fails(&format!("job retry {id} -n other"), 1, "there is no job");
    assert_eq!(folder.json(&format!("job retry {id}"))["status"], "ready");
    folder.run(&format!("job cancel {id}"), 0);
    assert_eq!(folder.json("job list"), json!([]));

    let set = "cron set nightly --queue reports --kind build";
    folder.fails(&format!("{set} 0~0~30~2~*"), 64, "matches no date");
    folder.fails(&format!("{set} 0~3~*~*~* --zone Berlin"), 64, "Europe/Berlin");
    let next = &folder.json(&format!("{set} 0~3~*~*~* --zone Asia/Tokyo"))["next"];
    assert!(next[2].as_str().unwrap().ends_with("T03:00:00+09:00"), "{next}");
    assert!(folder.run("cron list", 0).0.contains("Asia/Tokyo"));
    assert_eq!(folder.json("cron list")[0]["overlap"], true);
    folder.run(&format!("{set} @daily --no-overlap"), 0);
    assert_eq!(folder.json("cron list")[0]["overlap"], false);
    folder.run("cron remove nightly", 0);
    folder.fails("cron remove nightly", 1, "waxwing cron list");

    let wrong = postgres.url_of("postgres", "canary");
    for (url, code) in [(wrong.clone(), 1), (wrong.replace("://", "-x://"), 64)] {
        let (_, stderr) = folder.run(&format!("job list --database {url}"), code);
        assert!(!stderr.contains("canary"), "{stderr}");
    }
    Folder::new().fails("job list", 64, "WAXWING_DATABASE_URL");
}

#[tokio::test]
async fn filters_find_and_change_many_jobs() {
    let postgres = Postgres::start().await;
    let (folder, sql) = (Folder::of(&postgres), postgres.connect().await);
    sql.run(
        "INSERT INTO waxwing.jobs (namespace, queue, kind, grp, status, error, due, payload)
        SELECT namespace, queue, kind, 'g' || n % 2, status, error || n, now() + due::interval, '{}'
        FROM (VALUES ('a', 'mail', 'hi', 'failed', 'No user ', '14 days', 2100),
          ('b', 'mail', 'bill', 'failed', 'it''s 100% ', '13 days', 4),
          ('a', 'video', 'cut', 'scheduled', NULL, '1 day', 3),
          ('a', 'video', 'cut', 'done', NULL, '1 day', 2),
          ('a', '_state:game', 'move', 'ready', NULL, '0', 1)
        ) kinds (namespace, queue, kind, status, error, due, count), generate_series(1, count) n",
    )
    .await;
    for line in ["job errors", "job retry --kind cut"] {
        assert!(folder.run(line, 0).1.contains("add --status scheduled"), "{line}");
    }
    assert!(!folder.run("job errors --status scheduled", 0).1.contains("add --status"));
    let errors = folder.json("job errors");
    assert_eq!(json!([errors[0]["count"], errors[1]["count"], errors[2]]), json!([2100, 4, null]));
    for (filter, count) in [
        ("--status failed --since 1h", 2100),
        ("--until 1h", 4),
        ("--until 2020-01-31T12:00:00Z", 0),
        ("--error %", 4),
        ("--error IT'S --group g1", 2),
        ("--kind cut", 5),
        ("mail -n b", 4),
        ("--before-id 8", 7),
    ] {
        let jobs = folder.json(&format!("job list --limit 5000 {filter}"));
        assert_eq!(jobs.as_array().unwrap().len(), count, "{filter}");
    }
    folder.fails("job cancel", 64, "--all");
    folder.fails("job delete --since soon", 1, "is not a time");
    folder.fails("job delete --status ready", 1, "cannot delete");
    sql.run("BEGIN; SELECT id FROM waxwing.jobs WHERE id = 1 FOR UPDATE").await;
    assert!(folder.run("job retry 1 2", 1).1.contains("hold 1 of the jobs"));
    sql.run("COMMIT").await;
    assert!(folder.run("job retry 1 job_2", 1).1.contains("cannot retry 1 of the jobs"));
    for (command, count) in [
        ("retry --all -n a", 2098),
        ("retry --status scheduled", 3),
        ("delete --queue video", 2),
        ("cancel --all", 2103),
        ("delete --all", 4),
        ("cancel --queue _state:game", 1),
    ] {
        assert_eq!(folder.json(&format!("job {command}"))["count"], count, "{command}");
    }
    assert_eq!(folder.json("job list"), json!([]));
}

#[tokio::test]
async fn pause_covers_app_and_resume_keeps_others() {
    let postgres = Postgres::start_empty().await;
    let folder = Folder::of(&postgres);
    folder
        .write("waxwing.app.toml", &format!("{APP}[[app]]\nname = 'blog'\nnamespaces = ['blog']"));
    folder.run("database migrate", 0);
    // The last tenant has its first job during the pause.
    let mut tenants = vec!["blog", "shop", "team-1", "team-2"];
    for (line, expected) in [
        ("-n team-1 --pause", &["team-1"][..]),
        ("--pause", &["shop", "team-1", "team-2", "team-3"]),
        ("-n team-2 --resume", &["shop", "team-1", "team-3"]),
        ("--resume", &["team-1"]),
        ("--namespaces team-* --pause", &["team-1", "team-2", "team-3"]),
        ("--resume", &["team-1", "team-2", "team-3"]),
        ("--namespaces team-* --resume", &["team-1"]),
        ("-n team-1 --resume", &[]),
    ] {
        let (_, notices) = folder.run(&format!("queue set other {line}"), 0);
        assert_eq!(
            notices.contains("in the namespaces shop, team-*"),
            !line.contains(' '),
            "{notices}"
        );
        assert_eq!(notices.contains("stays paused in team-"), line == "--resume", "{notices}");
        tenants.extend((line == "--pause").then_some("team-3"));
        let is_paused = |tenant: &&str| {
            folder.run(&format!("job add other welcome -n {tenant}"), 0);
            let queues = folder.json(&format!("queue list -n {tenant}"));
            queues
                .as_array()
                .unwrap()
                .iter()
                .any(|it| it["name"] == "other" && it["paused"] == true)
        };
        assert_eq!(Vec::from_iter(tenants.iter().copied().filter(is_paused)), expected, "{line}");
    }
}

#[tokio::test]
async fn pauses_of_schema_5_stay_until_their_resume() {
    let postgres = Postgres::start_empty().await;
    let (folder, sql) = (Folder::of(&postgres), postgres.connect().await);
    sql.run(include_str!("../../testdata/schemas/5.sql")).await;
    sql.run(
        r#"SELECT waxwing.queue_set('team-1', 'mail', '{}'), waxwing.queue_set(n, 'mail', '{"paused": true}')
        FROM unnest('{team-*,shop}'::text[]) n"#,
    )
    .await;
    folder.run("database migrate", 0);
    let paused = "SELECT namespace FROM waxwing.queues WHERE paused ORDER BY 1";
    assert_eq!(sql.column(paused).await, ["shop", "team-*", "team-1"]);
    folder.run("queue set mail --namespaces team-* --resume", 0);
    assert_eq!(sql.column(paused).await, ["shop"]);
}
