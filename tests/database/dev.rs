//! Tests of `waxwing dev --database`.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use cluster_tests::cli;
use cluster_tests::ports::reserve_row;
use cluster_tests::postgres::Sql;
use cluster_tests::wait::{TIMEOUT, until, within};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

const APP: &str = "[[app]]\nname = \"shop\"\n";
const QUEUE: &str = "[[app.queue]]\nname = \"mail\"\nconcurrency = 7\n";

/// A private folder, as `/root` is. For root, `dev` keeps the server's data elsewhere.
struct Project(TempDir);

impl Project {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o700)).unwrap();
        Self(folder)
    }

    fn file(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        let _ = fs::canonicalize(self.file(".waxwing/postgres")).and_then(fs::remove_dir_all);
    }
}

struct Dev {
    child: Child,
    /// `dev` ends if it can't print.
    _stdout: Lines<BufReader<ChildStdout>>,
    url: String,
}

impl Dev {
    async fn start(folder: &Path, base_port: u16) -> Self {
        let port = base_port.to_string();
        let dev = cli::waxwing(&["dev", "--nodes", "1", "--base-port", &port, "--database"]);
        let mut child = Command::from(dev)
            .current_dir(folder)
            // A killed `dev` leaves its logs there.
            .env("TMPDIR", folder)
            // These describe another server.
.envs([("PGSSLMODE", "require"), ("PGSERVICE", "other"), ("PGPORT", "1,2")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::inherit())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut stdout = BufReader::new(child.stdout.take().unwrap()).lines();
        let printed = async {
            loop {
                let line = stdout.next_line().await.unwrap().expect("dev runs");
                if let Some(url) = line.strip_prefix("database: ") {
                    return url.to_owned();
                }
            }
        };
        // This includes initdb.
        let url = tokio::time::timeout(4 * TIMEOUT, printed).await.expect("dev prints the URL");
        Self { child, _stdout: stdout, url }
    }
}

#[tokio::test]
async fn own_server_keeps_data_and_ends_with_dev() {
    let (project, base_port) = (Project::new(), reserve_row(10));
    let is_listening = || TcpStream::connect(("127.0.0.1", base_port + 5)).is_ok();
    fs::write(project.file("waxwing.app.toml"), APP).unwrap();
    let mut first = Dev::start(project.0.path(), base_port).await;
    let env = fs::read_to_string(project.file(".env")).unwrap();
    assert!(env.contains(&format!("http=127.0.0.1:{}", base_port + 2)), "{env}");
    let url_file = project.file(".waxwing/database-url");
    assert_eq!(fs::read_to_string(&url_file).unwrap().trim(), first.url);
    assert_eq!(url_file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(fs::read_to_string(project.file(".waxwing/.gitignore")).unwrap(), "*\n");
    let guessed = format!("postgres://postgres:guess@127.0.0.1:{}/postgres", base_port + 5);
    assert!(Sql::connect(&guessed).await.is_err());

    let sql = Sql::connect(&first.url).await.unwrap();
    sql.run("CREATE TABLE orders AS SELECT 7 AS id; SELECT waxwing.publish('room:1', 'hi')").await;
    sql.until("SELECT count(*) FROM waxwing.outbox", "0").await;
    fs::write(project.file("waxwing.app.toml"), [APP, QUEUE].concat()).unwrap();
    sql.until("SELECT count(*) FROM waxwing.queues WHERE concurrency = 7", "1").await;

    first.child.kill().await.unwrap();
    let is_free = |port: u16| std::net::TcpListener::bind(("127.0.0.1", port)).is_ok();
    until("the node has ended", async || (base_port..base_port + 5).all(is_free)).await;
    // A new checkout has another secret.
    fs::remove_file(project.file(".env")).unwrap();
    let mut second = Dev::start(project.0.path(), base_port).await;
    assert_eq!(second.url, first.url);
    let sql = Sql::connect(&second.url).await.unwrap();
    assert_eq!(sql.text("SELECT id FROM orders").await, "7");
    sql.run("SELECT waxwing.publish('room:1', 'hi')").await;
    sql.until("SELECT count(*) FROM waxwing.outbox", "0").await;

    assert!(is_listening());
    second.child.stdin.as_mut().unwrap().write_all(b"q\n").await.unwrap();
    assert!(within("dev ends", second.child.wait()).await.unwrap().success());
    assert!(!is_listening());
}
