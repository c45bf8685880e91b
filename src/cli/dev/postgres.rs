//! The PostgreSQL server that `dev --database` starts, with its data in `.waxwing/postgres`.
//!
//! Invariants:
//!
//! - The server ends when this process does, also after SIGKILL.
//! - This process and the server share a lock on the log. So a start waits for the previous server,
//!   and never sends a signal to a process id from a file.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::Write as _;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use nix::unistd::Uid;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use super::app::write_private;
use waxwing_config::OWN_FOLDER as FOLDER;

use super::{print_notice, random_token};
use crate::cli::database::URL_FILE;
use crate::cli::own_folder;
use crate::postgres::Installation;

const READY_LINE: &str = "database system is ready to accept connections";
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// Includes the recovery after a crash.
const START_TIME_MAX: Duration = Duration::from_secs(120);
const STOP_TIME_MAX: Duration = Duration::from_secs(30);
/// Lines of the log that are shown when the server fails.
const TAIL_LINES: usize = 5;

pub(super) struct Postgres {
    wrapper: Child,
    log: PathBuf,
    url: String,
}

impl Postgres {
    /// Creates the data on the first start, and returns when the server accepts connections.
    pub(super) async fn start(port: u16) -> anyhow::Result<Self> {
        let newest = Installation::find(None)
            .map_err(|error| anyhow!("{error}\nor name a server with --database URL"))?;
        let own = own_folder::create(FOLDER.as_ref())?;
        let log_path = own.join("postgres.log");
        let log = lock_log(&log_path).await?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).with_context(|| {
            format!("the port {port} for PostgreSQL is not free; choose another --base-port")
        })?;
        let folder = server_folder(&own, &newest).context("create PostgreSQL's folder")?;
        let data = folder.join("data");
        if !data.exists() {
            print_notice(format_args!("creating a database in {}", folder.display()));
            create_data(&newest, &folder)?;
        }
        let next = format!("delete {FOLDER} to start with an empty database");
        let read = |path: PathBuf| {
            fs::read_to_string(&path).with_context(|| format!("read {}; {next}", path.display()))
        };
        let programs = Installation::find(Some(read(data.join("PG_VERSION"))?.trim()))
            .map_err(|error| anyhow!("{error}, or {next}"))?;
        let password = read(folder.join("password"))?;
        let mut wrapper = Command::from(programs.server(&data, port, "INT", log));
        let wrapper = wrapper.spawn().context("start PostgreSQL")?;
        // A role named `waxwing` would create the application's tables in the schema of this name.
        let url = format!("postgres://postgres:{}@127.0.0.1:{port}/postgres", password.trim());
        let mut server = Self { wrapper, log: log_path, url };
        server.wait_until_ready().await?;
        write_private(Path::new(URL_FILE), &format!("{}\n", server.url))?;
        Ok(server)
    }

    /// The URL with the password.
    pub(super) fn url(&self) -> &str {
        &self.url
    }

    /// A message with the end of the log, if the server has ended.
    pub(super) fn ended(&mut self) -> Option<String> {
        self.wrapper.try_wait().ok().flatten()?;
        let log = self.read_log();
        let lines: Vec<&str> = log.lines().collect();
        let tail = lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n  ");
        Some(format!("PostgreSQL has ended; the end of {} is:\n  {tail}", self.log.display()))
    }

    pub(super) async fn stop(mut self) {
        drop(self.wrapper.stdin.take());
        if timeout(STOP_TIME_MAX, self.wrapper.wait()).await.is_err() {
            print_notice(format_args!("PostgreSQL is still stopping; see {}", self.log.display()));
        }
    }

    async fn wait_until_ready(&mut self) -> anyhow::Result<()> {
        let ready = async {
            while !self.read_log().contains(READY_LINE) {
                if let Some(message) = self.ended() {
                    return Err(anyhow::Error::msg(message));
                }
                sleep(CHECK_INTERVAL).await;
            }
            Ok(())
        };
        let outcome = timeout(START_TIME_MAX, ready).await;
        outcome.with_context(|| format!("PostgreSQL is not ready; see {}", self.log.display()))?
    }

    fn read_log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }
}

/// Opens the log, waits until no other process has its lock, and empties it.
async fn lock_log(path: &Path) -> anyhow::Result<File> {
    let log = File::options().create(true).append(true).mode(0o600).open(path);
    let log = log.with_context(|| format!("open {}", path.display()))?;
    let is_locked = || matches!(log.try_lock(), Err(TryLockError::WouldBlock));
    if is_locked() {
        print_notice(format_args!(
            "waiting until the previous PostgreSQL of this folder has ended"
        ));
    }
    let free = async {
        while is_locked() {
            sleep(CHECK_INTERVAL).await;
        }
    };
    if timeout(STOP_TIME_MAX, free).await.is_err() {
        bail!(
            "the PostgreSQL of this folder still runs; end the other `waxwing dev`, or the process \
             in the first line of {FOLDER}/postgres/data/postmaster.pid"
        );
    }
    log.set_len(0)?;
    Ok(log)
}

/// Returns the private folder of the server. It is a link to a folder in `/var/lib` if the user
/// can't reach `own`, as below `/root`.
fn server_folder(own: &Path, programs: &Installation) -> anyhow::Result<PathBuf> {
    let usual = own.join("postgres");
    if let Ok(existing) = fs::canonicalize(&usual) {
        return Ok(existing);
    }
    if usual.is_symlink() {
        fs::remove_file(&usual)?;
    }
    let is_open = |folder: &Path| folder.metadata().is_ok_and(|it| it.mode() & 0o001 != 0);
    let folder = if !Uid::effective().is_root() || own.ancestors().all(is_open) {
        usual.clone()
    } else {
        PathBuf::from(format!("/var/lib/waxwing-dev-{}", random_token()?))
    };
    DirBuilder::new().mode(0o700).create(&folder)?;
    programs.give(&folder)?;
    if folder != usual {
        symlink(&folder, &usual)?;
    }
    Ok(folder)
}

/// Creates `password` and `data` in the folder. `data` exists only when it is complete.
fn create_data(programs: &Installation, folder: &Path) -> anyhow::Result<()> {
    let (password, new) = (folder.join("password"), folder.join("data.new"));
    // These remain after an interrupted start.
    let _ = (fs::remove_file(&password), fs::remove_dir_all(&new));
    let file = File::options().write(true).create_new(true).mode(0o600).open(&password);
    let mut file = file.with_context(|| format!("create {}", password.display()))?;
    writeln!(file, "{}", random_token()?)?;
    programs.give(&password)?;
    programs.initdb(&new, &password, &[])?;
    Ok(fs::rename(new, folder.join("data"))?)
}
