//! A temporary PostgreSQL on loopback, and a client for it.
//!
//! Invariant: no server remains if the test process is killed.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::LazyLock;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};
use waxwing_dev::postgres::{Installation, search_path};
use waxwing_runtime::supervise::{Shutdown, Supervisor, Task};

use crate::ports::reserve_tcp;
use crate::process::tail;
use crate::wait::{eventually, within};

/// The password of the superuser `postgres`.
pub const PASSWORD: &str = "pw-7f3a9c";

/// A server that stops waits for the clients that have not logged in yet.
const SETTINGS: &str = "fsync = off\nshared_buffers = 16MB\ndynamic_shared_memory_type = mmap\n\
    authentication_timeout = 15s\n";

static PROGRAMS: LazyLock<Installation> =
    LazyLock::new(|| Installation::find(None).expect("find PostgreSQL"));

#[derive(Debug)]
pub struct Postgres {
    /// Declared before `dir`, because fields are dropped in order.
    server: Option<Server>,
    address: SocketAddr,
    paused: Vec<Pid>,
    dir: TempDir,
}

impl Postgres {
    /// Starts a server whose database `postgres` has the schema `waxwing`.
    pub async fn start() -> Self {
        let postgres = Self::start_empty().await;
        postgres.load_schema().await;
        postgres
    }

    /// Starts a server without the schema. Panics if PostgreSQL is not installed.
    pub async fn start_empty() -> Self {
        let dir = tempfile::Builder::new().prefix("waxwing-postgres-").tempdir();
        let dir = dir.expect("create a directory");
        let mut postgres = Self { server: None, address: reserve_tcp(), paused: Vec::new(), dir };
        postgres.create_data();
        postgres.restart().await;
        postgres
    }

    pub async fn load_schema(&self) {
        self.connect().await.run(&waxwing_database::migration_sql()).await;
    }

    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The URL of the superuser.
    pub fn url(&self) -> String {
        self.url_of("postgres", PASSWORD)
    }

    pub fn url_of(&self, role: &str, password: &str) -> String {
        format!("postgres://{role}:{password}@{}/postgres", self.address)
    }

    /// Connects as the superuser.
    pub async fn connect(&self) -> Sql {
        Sql::connect(&self.url()).await.expect("connect to PostgreSQL")
    }

    /// The server's data directory.
    pub fn data(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    /// Writes a file into the data directory that only the server can read.
    pub fn write_file(&self, name: &str, content: &str) -> PathBuf {
        let path = self.data().join(name);
        fs::write(&path, content).expect("write a file");
        hand_over(&path);
        path
    }

    /// Starts PgBouncer in transaction mode, and returns it with the URL of the superuser.
    pub fn start_pgbouncer(&self) -> (Server, String) {
        let (port, address) = (self.address.port(), reserve_tcp());
        let users = self.write_file("users", &format!("\"postgres\" \"{PASSWORD}\"\n"));
        let settings = format!(
            "[databases]\npostgres = host=127.0.0.1 port={port}\n[pgbouncer]\n\
             listen_addr = 127.0.0.1\nlisten_port = {}\nunix_socket_dir =\nserver_login_retry = 1\n\
             auth_type = scram-sha-256\nauth_file = {}\n\
             pool_mode = transaction\ndefault_pool_size = 2\nserver_round_robin = 1\n",
            address.port(),
            users.display()
        );
        let settings = self.write_file("pgbouncer.ini", &settings);
        let log = open_log(&self.data().join("pgbouncer.log"));
        // No other signal ends every version of PgBouncer at once.
        let pgbouncer = Server::start(PROGRAMS.wrapped(&pgbouncer(), "KILL", log).arg(settings));
        (pgbouncer, format!("postgres://postgres:{PASSWORD}@{address}/postgres"))
    }

    /// Stops the server without a checkpoint, like a crash.
    pub fn stop(&mut self) {
        self.resume();
        self.server = None;
    }

    /// Starts the server again on the same port, and waits until it accepts connections.
    pub async fn restart(&mut self) {
        self.stop();
        let (log, port) = (self.dir.path().join("postgres.log"), self.address.port());
        let mut server = PROGRAMS.server(&self.data(), port, "QUIT", open_log(&log));
        self.server = Some(Server::start(&mut server));
        eventually("PostgreSQL accepts connections", async || {
            Sql::connect(&self.url()).await.map_err(|error| format!("{error}\n{}", tail(&log, 10)))
        })
        .await;
    }

    /// Sends SIGSTOP to the server and its sessions. Their connections stay open.
    pub async fn pause(&mut self) {
        let sql = self.connect().await;
        let pid = |text: &str| Pid::from_raw(text.parse().expect("a process id"));
        let file = fs::read_to_string(self.data().join("postmaster.pid")).expect("read the id");
        let postmaster = pid(file.lines().next().unwrap_or_default());
        kill(postmaster, Signal::SIGSTOP).expect("pause the server");
        self.paused.push(postmaster);
        let sessions = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'client backend'";
        for session in sql.column(sessions).await.iter().map(|text| pid(text)) {
            if kill(session, Signal::SIGSTOP).is_ok() {
                self.paused.push(session);
            }
        }
    }

    pub fn resume(&mut self) {
        for process in self.paused.drain(..) {
            let _ = kill(process, Signal::SIGCONT);
        }
    }

    /// Copies a data directory that is kept beside the test programs, because `initdb` is slow.
    fn create_data(&self) {
        let exe = std::env::current_exe().expect("get the path of this test");
        let template = exe.with_file_name(format!("postgres-{}", PROGRAMS.version));
        let lock = File::create(exe.with_file_name("postgres.lock")).expect("create the lock");
        lock.lock().expect("lock the template");
        let (data, complete) = (self.data(), template.join("complete"));
        if complete.exists() {
            run(Command::new("cp").arg("-R").arg(&template).arg(&data));
        } else {
            let password = self.dir.path().join("password");
            fs::write(&password, PASSWORD).expect("write the password");
            hand_over(self.dir.path());
            PROGRAMS.initdb(&data, &password, &["--wal-segsize=1"]).expect("create the data");
            let _ = fs::remove_dir_all(&template);
            run(Command::new("cp").arg("-R").arg(&data).arg(&template));
            fs::write(complete, "").expect("mark the template");
        }
        fs::write(data.join("postgresql.auto.conf"), SETTINGS).expect("write the settings");
        hand_over(self.dir.path());
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.stop();
    }
}

/// PostgreSQL or PgBouncer, until this value is dropped.
#[derive(Debug)]
pub struct Server {
    shell: Child,
}

impl Server {
    fn start(wrapped: &mut Command) -> Self {
        Self { shell: wrapped.spawn().expect("start a shell") }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // This closes the standard input first.
        let _ = self.shell.wait();
    }
}

fn open_log(path: &Path) -> File {
    File::options().create(true).append(true).open(path).expect("open the log")
}

fn pgbouncer() -> PathBuf {
    let folders = search_path().into_iter().chain(["/usr/sbin".into()]);
    let found = folders.map(|folder| folder.join("pgbouncer")).find(|path| path.is_file());
    found.expect("find PgBouncer; run `sudo apt install pgbouncer` or `brew install pgbouncer`")
}

/// Makes the server's user the only one with access to `path`.
fn hand_over(path: &Path) {
    run(Command::new("chmod").args(["-R", "go-rwx"]).arg(path));
    PROGRAMS.give(path).expect("change the owner");
}

fn run(command: &mut Command) {
    let output = command.output().unwrap_or_else(|error| panic!("run {command:?}: {error}"));
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}

/// A session. A text may have several statements, and `BEGIN` lasts beyond its call.
#[derive(Debug)]
pub struct Sql {
    pub client: Client,
}

impl Sql {
    pub async fn connect(url: &str) -> Result<Self, String> {
        let connected = within("PostgreSQL responds", tokio_postgres::connect(url, NoTls)).await;
        let (client, connection) = connected.map_err(|error| describe(&error))?;
        // The task ends with the client.
        let task = Task::Client("postgres".to_owned());
        Supervisor::new(Shutdown::new()).spawn(task, async move {
            let _ = connection.await;
        });
        Ok(Self { client })
    }

    /// Returns the first column of all rows, with "" for NULL. An error has the form
    /// `SQLSTATE: message; hint`.
    pub async fn try_column(&self, sql: &str) -> Result<Vec<String>, String> {
        let messages = within(sql, self.client.simple_query(sql)).await;
        let first = |message: SimpleQueryMessage| match message {
            SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap_or_default().to_owned()),
            _ => None,
        };
        Ok(messages.map_err(|error| describe(&error))?.into_iter().filter_map(first).collect())
    }

    pub async fn column(&self, sql: &str) -> Vec<String> {
        self.try_column(sql).await.unwrap_or_else(|error| panic!("{sql:.300}: {error}"))
    }

    pub async fn run(&self, sql: &str) {
        self.column(sql).await;
    }

    /// Returns the first column of the last row, or "" if there is no row.
    pub async fn text(&self, sql: &str) -> String {
        self.column(sql).await.pop().unwrap_or_default()
    }

    pub async fn json(&self, sql: &str) -> Value {
        let text = self.text(sql).await;
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{sql}: {error}: {text}"))
    }

    /// Returns the error of a statement that must fail.
    pub async fn error(&self, sql: &str) -> String {
        match self.try_column(sql).await {
            Ok(rows) => panic!("{sql} succeeded with {rows:?}"),
            Err(error) => error,
        }
    }

    /// Waits until `text` returns `expected`.
    pub async fn until(&self, sql: &str, expected: &str) {
        eventually(&format!("{sql} returns {expected}"), async || match self.text(sql).await {
            text if text == expected => Ok(()),
            text => Err(text),
        })
        .await;
    }
}

fn describe(error: &tokio_postgres::Error) -> String {
    match error.as_db_error() {
        Some(it) => format!("{}: {}; {}", it.code().code(), it.message(), it.hint().unwrap_or("")),
        None => format!("{error:?}"),
    }
}
