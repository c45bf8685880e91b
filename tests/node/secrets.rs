//! Tests that secrets and keys appear in no output, log, response or process title. The log level
//! is `trace`.

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use cluster_tests::caller::Caller;
use cluster_tests::cli::{self, Output};
use cluster_tests::http::{closed_after, exchange};
use cluster_tests::ports::reserve_tcp;
use cluster_tests::process::Process;
use cluster_tests::wait::eventually;
use nix::sys::signal::Signal;
use waxwing_base::types::{ClusterName, NodeName};
use waxwing_runtime::tls::issue::{Authority, Validity, authority};

const CLUSTER_SECRET: &str = "canary-of-the-cluster-secret";
const PASSWORD: &str = "canary-of-the-password";
const WRONG_PASSWORD: &str = "canary-of-a-wrong-password";

fn private(dir: &Path, name: &str, text: &str) -> String {
    let path = dir.join(name);
    std::fs::write(&path, text).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    path.to_str().unwrap().to_owned()
}

/// A node that logs at the level `trace`.
struct Verbose {
    process: Process,
    log: PathBuf,
    grpc: SocketAddr,
    http: SocketAddr,
    redis: SocketAddr,
}

impl Verbose {
    /// Returns when the node is ready.
    async fn start(dir: &Path, flags: &[&str]) -> Self {
        let [grpc, peer, http, redis] = [(); 4].map(|()| reserve_tcp());
        let mut command = cli::waxwing(&["start", "--name", "a", "--log-level", "trace"]);
        for (port, address) in [("grpc", grpc), ("peer", peer), ("http", http), ("redis", redis)] {
            command.arg(format!("--listen-{port}={address}"));
        }
        command.args(flags);
        let log = dir.join("node.log");
        let node = Self { process: Process::run(command, &log).unwrap(), log, grpc, http, redis };
        let is_ready = |line: &str| line.contains("ready") && line.contains("took_ms");
        eventually("the node is ready", async || match node.log_text() {
            log if log.lines().any(is_ready) => Ok(()),
            log => Err(log),
        })
        .await;
        node
    }

    fn log_text(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap()).into_owned()
    }

    /// Lets the node reload its files and end. Returns its process title and its log.
    async fn end(mut self) -> [String; 2] {
        let title = cluster_tests::process::command_line(self.process.id());
        self.process.signal(Signal::SIGHUP);
        self.process.signal(Signal::SIGTERM);
        let exited = async || self.process.exited().ok_or_else(|| "it runs".to_owned());
        assert!(eventually("the node ends", exited).await.success());
        let log = self.log_text();
        assert!(log.len() > 1_000, "the node logs at level trace");
        [title, log]
    }
}

fn both_streams(output: Output) -> String {
    output.stdout + &output.stderr
}

fn expect_no_canary(outputs: &[String], canaries: &[&str]) {
    for text in outputs {
        for canary in canaries {
            assert!(!text.contains(canary), "{canary} appears in:\n{text}");
        }
    }
}

#[tokio::test]
async fn secrets_do_not_leak() {
    let dir = tempfile::tempdir().unwrap();
    let unix_s = i64::try_from(waxwing_runtime::supervise::Clock::new().unix_ms() / 1_000).unwrap();
    let valid = Validity { unix_s, days: 10 };
    let ca = authority("test", valid).unwrap();
    let signer = Authority::read(&ca.cert, &ca.key).unwrap();
    let cluster = ClusterName::parse("waxwing").unwrap();
    let own = signer.node(&cluster, &NodeName::parse("a").unwrap(), &[], valid).unwrap();
    let key_canary = own.key.lines().nth(1).unwrap().to_owned();
    let canaries = [CLUSTER_SECRET, PASSWORD, WRONG_PASSWORD, &key_canary];
    let files: &[&str] = &[
        "--secret-file",
        &private(dir.path(), "gossip.keys", CLUSTER_SECRET),
        "--redis-password-file",
        &private(dir.path(), "password", PASSWORD),
        "--tls-cert",
        &private(dir.path(), "a.pem", &own.cert),
        "--tls-key",
        &private(dir.path(), "a.key", &own.key),
        "--tls-peer-ca",
        &private(dir.path(), "ca.pem", &ca.cert),
    ];
    let mut outputs = Vec::new();
    for words in [&["config", "show"][..], &["check-config"]] {
        let args = [words, &["--name", "a"], files].concat();
        outputs.push(both_streams(cli::run(&args).expect_code(0)));
    }
    let node = Verbose::start(dir.path(), files).await;
    // The client sends its password without TLS. The node must not repeat it.
    let answer = closed_after(node.redis, format!("AUTH {WRONG_PASSWORD}\r\n").as_bytes()).await;
    outputs.push(answer.escape_ascii().to_string());
    outputs.extend(node.end().await);
    expect_no_canary(&outputs, &canaries);
}

/// A key appears only in the output of the command that creates it.
#[tokio::test]
async fn keys_do_not_leak() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("access.toml");
    let file = file.to_str().unwrap();
    let [admin, observer] = ["--admin", "--observe"].map(|rights| {
        cli::run(&["key", "create", rights, "--file", file]).expect_code(0).stdout.trim().to_owned()
    });
    let wrong = format!("{}canary", &admin[..admin.len() - 6]);
    // The last characters of a key are secret.
    let canaries = [&admin, &observer, &wrong].map(|key| &key[key.len() - 20..]);
    let key_file = private(dir.path(), "admin.key", &admin);
    let mut outputs = vec![std::fs::read_to_string(file).unwrap()];
    for args in [
        &["key", "list", "--file", file][..],
        &["config", "show", "--access-file", file],
        &["check-config", "--access-file", file],
    ] {
        outputs.push(both_streams(cli::run(args).expect_code(0)));
    }
    let node = Verbose::start(dir.path(), &["--access-file", file]).await;
    for (key, expected) in [(&admin, "+OK"), (&wrong, "-WRONGPASS")] {
        let commands = format!("AUTH default {key}\r\nINFO\r\nCLIENT LIST\r\nQUIT\r\n");
        let answer = closed_after(node.redis, commands.as_bytes()).await.escape_ascii().to_string();
        assert!(answer.starts_with(expected), "{answer}");
        outputs.push(answer);
    }
    for (key, expected) in [(&observer, 200), (&wrong, 401)] {
        for line in ["GET /status", "GET /metrics"] {
            let headers = Caller::with_key(key).http_headers();
            let (status, response) = exchange(node.http, line, &headers, "").await;
            assert_eq!(status, expected, "{response}");
            outputs.push(response);
        }
    }
    let grpc = node.grpc.to_string();
    for words in [
        &["status", "-o", "json"][..],
        &["sessions", "list"],
        &["publish", "t", "x", "--confirm", "node"],
    ] {
        let output = cli::run(&[words, &["--node", &grpc, "--key-file", &key_file]].concat());
        // An admin key can't publish.
        assert_eq!(output.code == 0, words[0] != "publish", "{output:?}");
        outputs.push(both_streams(output));
    }
    let rejected =
        cli::output(cli::waxwing(&["status", "--node", &grpc]).env("WAXWING_KEY", &wrong));
    assert_ne!(rejected.code, 0);
    outputs.push(both_streams(rejected));
    outputs.extend(node.end().await);
    expect_no_canary(&outputs, &canaries);
}
