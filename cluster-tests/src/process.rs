//! A `waxwing start` as a child process.
//!
//! Dropping a `Process` kills the child. If the test process itself is killed, the child's standard
//! input closes and the child exits.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::binary;

#[derive(Debug)]
pub struct Process {
    child: Child,
}

impl Process {
    /// Starts `waxwing` with `args` and appends its output to `log`. `prefix` is a command that
    /// runs it elsewhere. `descriptors` is the hard limit of its open files. The soft limit is lower.
    /// Both are ignored if there is a prefix.
    pub fn spawn(
        prefix: &[String],
        args: &[String],
        log: &Path,
        descriptors: Option<u64>,
    ) -> io::Result<Self> {
        let mut command = match (prefix, descriptors) {
            ([], None) => Command::new(binary::path()),
            ([program, rest @ ..], _) => {
                let mut command = Command::new(program);
                command.args(rest).arg(binary::path());
                command
            }
            ([], Some(count)) => {
                let mut shell = Command::new("sh");
                let limits = format!("ulimit -Sn 80; ulimit -Hn {count}");
                shell.args(["-c", &format!("{limits}; exec \"$0\" \"$@\"")]);
                shell.arg(binary::path());
                shell
            }
        };
        isolate_environment(&mut command);
        command.args(args);
        Self::run(command, log)
    }

    /// Starts any command and appends its output to `log`.
    pub fn run(mut command: Command, log: &Path) -> io::Result<Self> {
        let out = OpenOptions::new().create(true).append(true).open(log)?;
        let err = out.try_clone()?;
        let child = command.stdin(Stdio::piped()).stdout(out).stderr(err).spawn()?;
        Ok(Self { child })
    }

    pub fn close_input(&mut self) {
        drop(self.child.stdin.take());
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    pub fn signal(&self, signal: Signal) {
        let pid =
            Pid::from_raw(i32::try_from(self.child.id()).expect("a process id fits into i32"));
        // This fails only if the process has exited. The caller notices that when it waits for the
        // exit.
        let _ = kill(pid, signal);
    }

    /// Sends SIGSTOP and returns when all threads have stopped. The kernel stops them one after
    /// another.
    pub fn stop(&self) {
        self.signal(Signal::SIGSTOP);
        let is_stopped = |stat: &str| {
            // The format is `PID (NAME) STATE ...`. Threads that have ended count as stopped.
            let state = stat.rsplit_once(')').map_or("", |(_, rest)| rest.trim_start());
            state.is_empty() || state.starts_with(['T', 'Z', 'X'])
        };
        let all_stopped = || {
            let Ok(threads) = std::fs::read_dir(format!("/proc/{}/task", self.child.id())) else {
                return true;
            };
            let stat = |thread: std::fs::DirEntry| {
                std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default()
            };
            threads.flatten().all(|thread| is_stopped(&stat(thread)))
        };
        while !all_stopped() {
            std::thread::yield_now();
        }
    }

    /// Returns `None` while the process runs.
    pub fn exited(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("wait for a child")
    }

    /// Kills the process and waits for its end.
    pub fn kill9(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Resident memory in bytes.
    pub fn resident_bytes(&self) -> Option<u64> {
        resident_bytes(self.id())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill9();
    }
}

/// Resident memory of any process, in bytes.
pub fn resident_bytes(id: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{id}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.trim().trim_end_matches("kB").trim().parse().ok()?;
    Some(kib * 1024)
}

/// Removes environment variables that would change what `command` does or prints.
pub fn isolate_environment(command: &mut Command) {
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("WAXWING_") {
            command.env_remove(name);
        }
    }
    // A failed test shows the last lines of the log. A backtrace would displace the panic message.
    command.env("NO_COLOR", "1").env_remove("RUST_LOG").env_remove("RUST_BACKTRACE");
}

/// Returns the last `lines` lines of a file, or the reason why there are none.
pub fn tail(path: &Path, lines: usize) -> String {
    const BYTES_MAX: u64 = 64 * 1024;
    let read = || -> io::Result<String> {
        let mut file = File::open(path)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(BYTES_MAX)))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    };
    match read() {
        Ok(text) => {
            let all: Vec<&str> = text.lines().collect();
            all[all.len().saturating_sub(lines)..].join("\n")
        }
        Err(error) => format!("(no log: {error})"),
    }
}

/// The program and the arguments of a running process, as other users of the host see them.
pub fn command_line(id: impl std::fmt::Display) -> String {
    let listed = if cfg!(target_os = "linux") {
        std::fs::read(format!("/proc/{id}/cmdline"))
    } else {
        let mut ps = std::process::Command::new("ps");
        ps.args(["-ww", "-o", "args=", "-p", &id.to_string()]).output().map(|it| it.stdout)
    };
    let title = String::from_utf8_lossy(&listed.expect("the process runs")).into_owned();
    assert!(!title.is_empty(), "process {id} has ended");
    title
}
