//! Tests of a node with an application's file: tenants, the keys of apps, and saved changes.

mod cable;
mod namespaces;
mod occupancy;
mod origins;
mod pusher;
mod tenants;
mod turbo;

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use cluster_tests::cli;
use cluster_tests::http::{exchange, get};
use cluster_tests::ports::reserve_tcp;
use cluster_tests::process::Process;
use cluster_tests::wait::{eventually, until};
use tempfile::TempDir;
use waxwing_base::app::AppVariable;
use waxwing_rights::derive::ClusterSecret;

const SECRET: &str = "canary-of-a-cluster-secret-that-is-long";
const FILE: &str = "\
[[app]]
name = \"shop\"
namespaces = [\"default\", \"tenant-*\"]
origins = [\"${SHOP_URL}\"]
publish_rate = 1
publish_burst = 3

[[app.rule]]
pattern = \"room:*\"
history = \"10 5m\"

[[app]]
name = \"blog\"
namespaces = [\"blog\"]
";

struct AppNode {
    process: Process,
    dir: TempDir,
    grpc: SocketAddr,
    peer: SocketAddr,
    http: SocketAddr,
    web: SocketAddr,
    redis: SocketAddr,
}

fn secret() -> ClusterSecret {
    ClusterSecret::new(SECRET.as_bytes()).unwrap()
}

fn key(app: &str, number: u64) -> String {
    secret().app_secret(app, number).key(app)
}

impl AppNode {
    async fn start(file: &[u8]) -> Self {
        Self::start_with(file, &["--name=a"]).await
    }

    async fn start_with(file: &[u8], flags: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("waxwing.app.toml"), file).unwrap();
        let [grpc, peer, http, web, redis] = [(); 5].map(|()| reserve_tcp());
        let mut command = cli::waxwing(&["start", "--app-file", "waxwing.app.toml"]);
        for (port, address) in
            [("grpc", grpc), ("peer", peer), ("http", http), ("web", web), ("redis", redis)]
        {
            command.arg(format!("--listen-{port}={address}"));
        }
        command.args(flags).current_dir(&dir).env("WAXWING_CLUSTER_SECRET", SECRET);
        command.env("SHOP_URL", "https://shop.example.com");
        let process = Process::run(command, &dir.path().join("node.log")).unwrap();
        let is_ready = async || get(http, "/readyz").await.is_ok_and(|it| it.status == 200);
        until("the node is ready", is_ready).await;
        Self { process, dir, grpc, peer, http, web, redis }
    }

    fn file(&self) -> PathBuf {
        self.dir.path().join("waxwing.app.toml")
    }

    /// The value of `WAXWING_APP`.
    fn variable(&self, app: &str) -> String {
        let variable = AppVariable {
            name: app.to_owned(),
            grpc: vec![self.grpc.to_string()],
            http: vec![self.http.to_string()],
            pages: vec![format!("http://{}", self.web)],
            authorities: Vec::new(),
            secret: secret().app_secret(app, 1),
        };
        variable.expose()
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("node.log")).unwrap()
    }

    async fn call(&self, key: &str, namespace: &str, line: &str, body: &str) -> (u16, String) {
        let headers = format!("authorization: Bearer {key}\r\nwaxwing-namespace: {namespace}\r\n");
        exchange(self.http, line, &headers, body).await
    }

    async fn publish(&self, key: &str, namespace: &str) -> u16 {
        let body = format!("text of {namespace}");
        self.call(key, namespace, "POST /v1/topics/room:1/publish", &body).await.0
    }

    fn run(&self, key: &str, args: &[&str]) -> cli::Output {
        let mut command = cli::waxwing(&[args, &["--node", &self.grpc.to_string()]].concat());
        cli::output(command.env("WAXWING_KEY", key))
    }

    async fn allows_origin(&self, origin: &str) -> bool {
        let headers = format!("origin: {origin}\r\n");
        exchange(self.web, "OPTIONS /v1/events", &headers, "").await.0 != 403
    }
}

#[tokio::test]
async fn tenants_have_separate_topics_and_quotas() {
    let (node, shop) = (AppNode::start(FILE.as_bytes()).await, key("shop", 1));
    until("tenant-1 is over its rate", async || node.publish(&shop, "tenant-1").await == 429).await;
    assert_eq!(node.publish(&shop, "tenant-2").await, 200);
    for (tenant, other) in [("tenant-1", "tenant-2"), ("tenant-2", "tenant-1")] {
        let kept = node.run(&shop, &["history", "room:1", "-n", tenant]).expect_code(0).stdout;
        assert!(kept.contains(&format!("text of {tenant}")) && !kept.contains(other), "{kept}");
    }
}

#[tokio::test]
async fn app_opens_no_other_app_or_admin_call() {
    let (node, shop) = (AppNode::start(FILE.as_bytes()).await, key("shop", 1));
    assert_eq!(node.publish(&shop, "blog").await, 403);
    assert_eq!(node.publish(&key("blog", 1), "tenant-1").await, 403);
    assert_eq!(node.publish(&key("blog", 1), "blog").await, 200);
    assert_eq!(node.call(&shop, "default", "GET /metrics", "").await.0, 403);
    let admin = secret().admin_key();
    for args in [&["members"][..], &["key", "list"], &["namespace", "create", "tenant-9"]] {
        node.run(&shop, args).expect_error(1, "this key may not");
        let _ = node.run(&admin, args).expect_code(0);
    }
    let rule = ["namespace", "rule", "tenant-9", "room:*", "--join", "off"];
    node.run(&admin, &rule).expect_error(1, "application's file");
    assert!(!node.log().contains("canary") && !node.log().contains(&shop));
}

#[tokio::test]
async fn saved_file_applies_unless_it_has_a_mistake() {
    // As an editor on Windows saves it.
    let utf16 = format!("\u{feff}{}", FILE.replace('\n', "\r\n"));
    let utf16: Vec<u8> = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let node = AppNode::start(&utf16).await;
    assert!(node.allows_origin("https://shop.example.com").await);
    assert!(!node.allows_origin("https://blog.example.com").await);

    let changed = format!("{FILE}secrets = [2]\norigins = [\"blog.example.com\"]\n");
    std::fs::write(node.file(), changed.replace("10 5m", "many")).unwrap();
    eventually("the log names the line", async || match node.log() {
        log if log.contains("waxwing.app.toml:8: rule \"room:*\"") => Ok(()),
        log => Err(log),
    })
    .await;
    assert_eq!(node.publish(&key("blog", 1), "blog").await, 200);
    let admin = secret().admin_key();
    let status = || node.run(&admin, &["status"]).expect_code(0).stdout;
    assert!(status().contains("previous settings: waxwing.app.toml:8: rule"), "{}", status());
    for (namespace, is_shown) in [("", true), ("blog", false)] {
        let line = format!("GET /status/cluster?namespace={namespace}");
        let headers = format!("authorization: Bearer {admin}\r\n");
        eventually("only operators of all namespaces see the mistake", async || {
            match exchange(node.http, &line, &headers, "").await {
                (200, page) if page.contains("settings_invalid") == is_shown => Ok(()),
                (status, page) => Err(format!("{status} {page}")),
            }
        })
        .await;
    }

    std::fs::write(node.file(), changed).unwrap();
    until("the new secret works", async || node.publish(&key("blog", 2), "blog").await == 200)
        .await;
    assert_eq!(node.publish(&key("blog", 1), "blog").await, 401);
    assert!(node.allows_origin("https://blog.example.com").await);
    assert!(!status().contains("previous settings"), "{}", status());
}

#[tokio::test]
async fn disconnect_uses_the_default_namespace_of_the_app() {
    let node = AppNode::start(b"[[app]]\nname = \"blog\"\nnamespaces = [\"blog\"]\n").await;
    let dotenv = format!("WAXWING_APP={}\n", node.variable("blog"));
    for (user, more) in [("ann", String::new()), ("bob", format!("WAXWING_DEV_SECRET={SECRET}"))] {
        std::fs::write(node.dir.path().join(".env"), format!("{dotenv}{more}")).unwrap();
        let run = |args: &[&str]| cli::output(cli::waxwing(args).current_dir(&node.dir));
        let token = run(&["token", "create", "--subject", user, "--subscribe", "*"]).stdout;
        let read = async || node.call(token.trim(), "blog", "GET /v1/topics/a/history", "").await.0;
        assert_ne!(read().await, 401);
        until("the Raft group stores it", async || run(&["disconnect", user]).code == 0).await;
        assert_eq!(read().await, 401, "{user}");
    }
}

#[test]
fn start_refuses_weak_secret_and_unset_variable() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("waxwing.app.toml"), FILE).unwrap();
    // Only `waxwing dev` reads this file.
    std::fs::write(dir.path().join(".env"), "SHOP_URL=http://localhost:8000\n").unwrap();
    let mut command = cli::waxwing(&["start", "--app-file", "waxwing.app.toml"]);
    let refused =
        cli::output(command.current_dir(&dir).env("WAXWING_CLUSTER_SECRET", &SECRET[..31]));
    for expected in ["waxwing.app.toml:4: the variable SHOP_URL is not set", "has 31 characters"] {
        assert!(refused.code != 0 && refused.stderr.contains(expected), "{}", refused.stderr);
    }
    assert!(!refused.stderr.contains("canary"));
}

#[tokio::test]
async fn secret_opens_node_without_tls_on_request() {
    let node = AppNode::start(FILE.as_bytes()).await;
    let file = node.dir.path().join("secret");
    std::fs::write(&file, SECRET).unwrap();
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).unwrap();
    for command in [&["status"][..], &["publish", "room", "x"]] {
        let run = |flags: &[&str]| node.run("unused", &[command, flags].concat());
        let flags = ["--cluster-secret-file", file.to_str().unwrap(), "--no-tls"];
        let _ = run(&flags).expect_code(0);
        run(&flags[..2]).expect_error(1, "add --no-tls");
        run(&flags[2..]).expect_error(64, "--cluster-secret-file");
    }
}
