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
use std::os::unix::fs::{
    DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, chown, symlink,
};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use nix::unistd::{Uid, User};
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use super::app::write_private;
use super::{print_notice, random_token};
use crate::cli::database::URL_FILE;

const FOLDER: &str = ".waxwing";
const VERSION_MIN: u32 = 14;
/// Folders with a PostgreSQL in each subfolder whose name has this prefix: those of Debian, of the
/// project's own RPM packages, and of Homebrew.
const INSTALLATIONS: [(&str, &str); 4] = [
    ("/usr/lib/postgresql", ""),
    ("/usr", "pgsql-"),
    ("/opt/homebrew/opt", "postgresql"),
    ("/usr/local/opt", "postgresql"),
];
/// Package managers, and their commands that install PostgreSQL.
const INSTALLERS: [(&str, &str); 5] = [
    ("apt", "sudo apt install postgresql"),
    ("dnf", "sudo dnf install postgresql-server"),
    ("pacman", "sudo pacman -S postgresql"),
    ("apk", "sudo apk add postgresql"),
    ("brew", "brew install postgresql@17"),
];
/// Runs its arguments, and sends SIGINT to its own process group when its input closes.
const WRAPPER: &str =
    r#"trap : INT; exec 3<&0; (read -r _ <&3; kill -INT 0) >/dev/null 2>&1 & "$@"; exit $?"#;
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
        let user = server_user()?;
        let installed = installed(user.as_ref()).await;
        let newest = choose(&installed, None)?;
        let own = create_own_folder().with_context(|| format!("create the folder {FOLDER}"))?;
        let log_path = own.join("postgres.log");
        let log = lock_log(&log_path).await?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, port)).with_context(|| {
            format!("the port {port} for PostgreSQL is not free; choose another --base-port")
        })?;
        let folder = server_folder(&own, user.as_ref()).context("create PostgreSQL's folder")?;
        let data = folder.join("data");
        if !data.exists() {
            print_notice(format_args!("creating a database in {}", folder.display()));
            create_data(newest, &folder, user.as_ref()).await?;
        }
        let read = |path: PathBuf| {
            let next = format!("delete {FOLDER} to start with an empty database");
            fs::read_to_string(&path).with_context(|| format!("read {}; {next}", path.display()))
        };
        let programs = choose(&installed, Some(read(data.join("PG_VERSION"))?.trim()))?;
        let password = read(folder.join("password"))?;
        let wrapper = command(Path::new("/bin/sh"), user.as_ref())
            .args(["-c", WRAPPER, "sh"])
            .arg(programs.join("postgres"))
            .arg("-D")
            .arg(&data)
            .args(["-h", "127.0.0.1", "-p", &port.to_string(), "-k", ""])
            .args(["-c", "logging_collector=off"])
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0)
            .spawn()
            .context("start PostgreSQL")?;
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

/// The user for the server, if this process is root. PostgreSQL refuses to run as root.
fn server_user() -> anyhow::Result<Option<User>> {
    if !Uid::effective().is_root() {
        return Ok(None);
    }
    let user = ["postgres", "nobody"].into_iter().find_map(|name| User::from_name(name).ok()?);
    user.map(Some).context("PostgreSQL does not run as root; add a user with: useradd -r postgres")
}

fn command(program: &Path, user: Option<&User>) -> Command {
    let mut command = Command::new(program);
    command.current_dir("/").env("LC_ALL", "C").stdin(Stdio::null());
    if let Some(user) = user {
        command.uid(user.uid.as_raw()).gid(user.gid.as_raw());
    }
    command
}

fn search_path() -> Vec<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).filter(|folder| folder.is_absolute()).collect()
}

/// The major version and the folder of each PostgreSQL that this user can run.
async fn installed(user: Option<&User>) -> Vec<(u32, PathBuf)> {
    let mut folders = search_path();
    for (parent, prefix) in INSTALLATIONS {
        let entries = fs::read_dir(parent).into_iter().flatten().flatten();
        let entries = entries.filter(|it| it.file_name().to_string_lossy().starts_with(prefix));
        folders.extend(entries.map(|entry| entry.path().join("bin")));
    }
    let mut found = Vec::new();
    for folder in folders.into_iter().filter(|folder| folder.join("initdb").is_file()) {
        let output = command(&folder.join("postgres"), user).arg("--version").output().await;
        let text = output.map(|output| output.stdout).unwrap_or_default();
        // The text is like `postgres (PostgreSQL) 15.4 (Debian 15.4-1)`.
        let text = String::from_utf8_lossy(&text);
        let version = text.split(|c: char| !c.is_ascii_digit()).find_map(|it| it.parse().ok());
        found.extend(version.map(|version| (version, folder)));
    }
    found
}

/// The folder of the version that has written the data, or of the newest one.
fn choose<'a>(installed: &'a [(u32, PathBuf)], of_data: Option<&str>) -> anyhow::Result<&'a Path> {
    let fitting = installed.iter().filter(|(version, _)| {
        *version >= VERSION_MIN && of_data.is_none_or(|wanted| wanted == version.to_string())
    });
    let newest = fitting.rev().max_by_key(|(version, _)| *version);
    newest.map(|(_, folder)| folder.as_path()).ok_or_else(|| match of_data {
        Some(version) => anyhow!(
            "the data in {FOLDER} needs PostgreSQL {version}; install this version, or delete \
             {FOLDER} to start with an empty database"
        ),
        None => anyhow!(
            "found no PostgreSQL {VERSION_MIN} or later; name a server with --database URL, or \
             install one:\n  {}",
            install_command()
        ),
    })
}

fn install_command() -> &'static str {
    let folders = search_path();
    let has = |program: &str| folders.iter().any(|folder| folder.join(program).is_file());
    let found = INSTALLERS.into_iter().find(|(program, _)| has(program));
    let command = found.map_or("see https://www.postgresql.org/download/", |(_, command)| command);
    command.strip_prefix("sudo ").filter(|_| Uid::effective().is_root()).unwrap_or(command)
}

/// Returns the absolute path.
fn create_own_folder() -> anyhow::Result<PathBuf> {
    fs::create_dir_all(FOLDER)?;
    let own = fs::canonicalize(FOLDER)?;
    if !own.join(".gitignore").exists() {
        write_private(&own.join(".gitignore"), "*\n")?;
    }
    Ok(own)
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
fn server_folder(own: &Path, user: Option<&User>) -> anyhow::Result<PathBuf> {
    let usual = own.join("postgres");
    if let Ok(existing) = fs::canonicalize(&usual) {
        return Ok(existing);
    }
    if usual.is_symlink() {
        fs::remove_file(&usual)?;
    }
    let is_open = |folder: &Path| folder.metadata().is_ok_and(|it| it.mode() & 0o001 != 0);
    let folder = if user.is_none() || own.ancestors().all(is_open) {
        usual.clone()
    } else {
        PathBuf::from(format!("/var/lib/waxwing-dev-{}", random_token()?))
    };
    DirBuilder::new().mode(0o700).create(&folder)?;
    give(&folder, user)?;
    if folder != usual {
        symlink(&folder, &usual)?;
    }
    Ok(folder)
}

fn give(path: &Path, user: Option<&User>) -> std::io::Result<()> {
    user.map_or(Ok(()), |user| chown(path, Some(user.uid.as_raw()), Some(user.gid.as_raw())))
}

/// Creates `password` and `data` in the folder. `data` exists only when it is complete.
async fn create_data(programs: &Path, folder: &Path, user: Option<&User>) -> anyhow::Result<()> {
    let (password, new) = (folder.join("password"), folder.join("data.new"));
    // These remain after an interrupted start.
    let _ = (fs::remove_file(&password), fs::remove_dir_all(&new));
    let file = File::options().write(true).create_new(true).mode(0o600).open(&password);
    let mut file = file.with_context(|| format!("create {}", password.display()))?;
    writeln!(file, "{}", random_token()?)?;
    give(&password, user)?;
    let output = command(&programs.join("initdb"), user)
        .args(["--username=postgres", "--auth=scram-sha-256", "--encoding=UTF8", "--no-locale"])
        .args(["--no-sync", "--pwfile"])
        .arg(&password)
        .arg("--pgdata")
        .arg(&new)
        .output()
        .await
        .context("run initdb")?;
    if !output.status.success() {
        bail!("initdb failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(fs::rename(new, folder.join("data"))?)
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};

    use super::choose;

    #[test]
    fn version_fits_the_data_or_is_newest() {
        let installed = [13, 16, 15].map(|version| (version, PathBuf::from(format!("/{version}"))));
        assert_eq!(choose(&installed, None).unwrap(), Path::new("/16"));
        assert_eq!(choose(&installed, Some("15")).unwrap(), Path::new("/15"));
        let other = choose(&installed, Some("17")).unwrap_err().to_string();
        assert!(other.contains("needs PostgreSQL 17"), "{other}");
        let too_old = choose(&installed[..1], None).unwrap_err().to_string();
        assert!(too_old.contains("install one:\n"), "{too_old}");
    }
}
