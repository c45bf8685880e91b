//! Runs the PostgreSQL of this machine, for `waxwing dev --database`, tests and scripts.
//!
//! Invariant: a server listens only on loopback, and never runs as root.

#![expect(clippy::disallowed_methods, reason = "no node runs this code")]

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::lchown;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};
use nix::unistd::{Uid, User};
use serde_json::{Value, json};

const VERSION_MIN: u32 = 14;
/// Folders with a PostgreSQL in each subfolder whose name has this prefix: those of Debian, of the
/// project's own RPM packages, and of Homebrew.
const PLACES: [(&str, &str); 4] = [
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
const INITDB_FLAGS: [&str; 4] =
    ["--username=postgres", "--encoding=UTF8", "--no-locale", "--no-sync"];
const SERVER_FLAGS: [&str; 6] = ["-h", "127.0.0.1", "-k", "", "-c", "logging_collector=off"];

/// The programs of one major version.
#[derive(Debug)]
pub struct Installation {
    pub version: u32,
    folder: PathBuf,
    /// The user for the programs, if this process is root. PostgreSQL refuses to run as root.
    owner: Option<User>,
}

impl Installation {
    /// Finds the major version that has written some data, or the newest one.
    pub fn find(of_data: Option<&str>) -> anyhow::Result<Self> {
        let owner = owner()?;
        let mut folders = search_path();
        for (parent, prefix) in PLACES {
            let entries = fs::read_dir(parent).into_iter().flatten().flatten();
            let entries = entries.filter(|it| it.file_name().to_string_lossy().starts_with(prefix));
            folders.extend(entries.map(|entry| entry.path().join("bin")));
        }
        folders.retain(|folder| folder.join("initdb").is_file());
        let installed = folders.into_iter().filter_map(|folder| {
            let mut postgres = command(&folder.join("postgres"), owner.as_ref());
            // The text is like `postgres (PostgreSQL) 15.4 (Debian 15.4-1)`.
            let text = String::from_utf8(postgres.arg("--version").output().ok()?.stdout).ok()?;
            let version = text.split(|c: char| !c.is_ascii_digit()).find_map(|it| it.parse().ok());
            Some(Self { version: version?, folder, owner: owner.clone() })
        });
        choose(installed.collect(), of_data)
    }

    /// Makes the server's user the owner of a file, or of a folder and its contents.
    pub fn give(&self, path: &Path) -> io::Result<()> {
        let Some(owner) = &self.owner else { return Ok(()) };
        if path.symlink_metadata()?.is_dir() {
            fs::read_dir(path)?.try_for_each(|entry| self.give(&entry?.path()))?;
        }
        lchown(path, Some(owner.uid.as_raw()), Some(owner.gid.as_raw()))
    }

    /// Creates a data directory. The superuser `postgres` gets the password in this file.
    pub fn initdb(&self, data: &Path, password: &Path, flags: &[&str]) -> anyhow::Result<()> {
        let mut initdb = command(&self.folder.join("initdb"), self.owner.as_ref());
        initdb.args(INITDB_FLAGS).args(flags).args(["--auth=scram-sha-256", "--pwfile"]);
        let output = initdb.args([password, data]).output().context("run initdb")?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "initdb failed: {}", errors.trim());
        Ok(())
    }

    /// The command of a [wrapped](Self::wrapped) server. `INT` ends it cleanly, and `QUIT` at once.
    pub fn server(&self, data: &Path, port: u16, signal: &str, log: File) -> Command {
        let mut server = self.wrapped(&self.folder.join("postgres"), signal, log);
        server.args(SERVER_FLAGS).args(["-p", &port.to_string(), "-D"]).arg(data);
        server
    }

    /// A shell that runs a program as the server's user, and sends it the signal when the shell's
    /// input closes. So the program ends when this process does, also after SIGKILL.
    pub fn wrapped(&self, program: &Path, signal: &str, log: File) -> Command {
        let stop = format!("read -r _ <&3; kill -CONT 0; kill -{signal} 0");
        let script =
            format!(r#"trap : INT QUIT; exec 3<&0; ({stop}) 2>/dev/null & "$@" >&2; exit $?"#);
        let mut shell = command(Path::new("/bin/sh"), self.owner.as_ref());
        shell.args(["-c", &script, "sh"]).arg(program);
        // The shell sends the signal to its process group, so it needs a group of its own.
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log).process_group(0);
        shell
    }

    /// For `scripts/checks/postgres.py`, which kills servers and so must be their parent.
    pub fn describe(&self) -> Value {
        let owner = self.owner.as_ref().map(|it| [it.uid.as_raw(), it.gid.as_raw()]);
        let folder = self.folder.to_string_lossy();
        json!({ "folder": folder, "owner": owner, "initdb": INITDB_FLAGS, "server": SERVER_FLAGS })
    }
}

fn owner() -> anyhow::Result<Option<User>> {
    if !Uid::effective().is_root() {
        return Ok(None);
    }
    let user = ["postgres", "nobody"].into_iter().find_map(|name| User::from_name(name).ok()?);
    user.map(Some).context("PostgreSQL does not run as root; add a user with: useradd -r postgres")
}

fn command(program: &Path, user: Option<&User>) -> Command {
    let mut command = Command::new(program);
    command.current_dir("/").env("LC_ALL", "C").stdin(Stdio::null());
    // The server also reads variables such as PGPORT and PGCLIENTENCODING.
    for (name, _) in std::env::vars_os().filter(|it| it.0.as_encoded_bytes().starts_with(b"PG")) {
        command.env_remove(name);
    }
    if let Some(user) = user {
        command.uid(user.uid.as_raw()).gid(user.gid.as_raw());
    }
    command
}

/// The absolute folders of `PATH`.
pub fn search_path() -> Vec<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).filter(|folder| folder.is_absolute()).collect()
}

/// The first installation of the version that has written the data, or of the newest version.
fn choose(installed: Vec<Installation>, of_data: Option<&str>) -> anyhow::Result<Installation> {
    let fitting = installed.into_iter().filter(|it| {
        it.version >= VERSION_MIN && of_data.is_none_or(|wanted| wanted == it.version.to_string())
    });
    fitting.rev().max_by_key(|it| it.version).with_context(|| match of_data {
        Some(version) => format!("the data needs PostgreSQL {version}; install this version"),
        None => format!(
            "found no PostgreSQL {VERSION_MIN} or later; install one:\n  {}",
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

#[cfg(test)]
mod tests {
    use super::{Installation, choose};

    #[test]
    fn version_fits_the_data_or_is_newest() {
        let chosen = |versions: &[u32], of_data| {
            let one = |&version: &u32| Installation { version, folder: "/".into(), owner: None };
            choose(versions.iter().map(one).collect(), of_data).map(|it| it.version)
        };
        assert_eq!(chosen(&[13, 16, 15], None).unwrap(), 16);
        assert_eq!(chosen(&[13, 16, 15], Some("15")).unwrap(), 15);
        let other = chosen(&[13, 16, 15], Some("17")).unwrap_err().to_string();
        assert!(other.contains("needs PostgreSQL 17"), "{other}");
        let too_old = chosen(&[13], None).unwrap_err().to_string();
        assert!(too_old.contains("install one:\n"), "{too_old}");
    }
}
