//! The process of one node. It ends by itself when its standard input closes.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::sync::OnceLock;
use std::time::Duration;

use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;
use tokio::process::{Child, Command};

use crate::cli::handlers::NETWORKS_VARIABLE;

const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(2);
/// How long to wait until SIGSTOP has stopped all threads of a node.
const STOP_TIME_MAX: Duration = Duration::from_secs(1);
/// How long a node may take to end by itself before it is killed.
const END_TIME_MAX: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Process {
    child: Child,
    pid: Pid,
    stopped: bool,
}

impl Process {
    /// `variables` hold the secrets, because all users can read the flags of a process.
    pub(super) fn start(
        flags: &[String],
        variables: &[(&str, OsString)],
        log: File,
    ) -> io::Result<Self> {
        // After an upgrade has replaced the program, Linux no longer reports its path.
        static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
        let current = std::env::current_exe()?;
        let mut command = Command::new(PROGRAM.get_or_init(|| current));
        command
            .args(flags)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(log)
            // Ctrl-C on the terminal is only for `dev`. Otherwise every node would drain at once.
            .process_group(0)
            .kill_on_drop(true);
        // Variables of this shell may configure another node. The networks of handlers depend only
        // on this machine, and compression works on any node.
        for (name, _) in std::env::vars_os() {
            let is_kept = name == NETWORKS_VARIABLE || name == "WAXWING_WEB_COMPRESSION";
            if name.to_string_lossy().starts_with("WAXWING_") && !is_kept {
                command.env_remove(name);
            }
        }
        let child = command.envs(variables.iter().cloned()).spawn()?;
        let pid = child.id().and_then(|pid| i32::try_from(pid).ok());
        let pid = pid.ok_or_else(|| io::Error::other("the process ended at once"))?;
        Ok(Self { child, pid: Pid::from_raw(pid), stopped: false })
    }

    pub(super) fn pid(&self) -> i32 {
        self.pid.as_raw()
    }

    pub(super) const fn is_stopped(&self) -> bool {
        self.stopped
    }

    /// The exit status, if the process has ended.
    pub(super) fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Sends SIGSTOP, or SIGCONT if the process is stopped. After SIGSTOP, this waits until the
    /// process has stopped. If `dev` is killed before that, the kernel does not continue the
    /// orphaned process, which then never ends.
    pub(super) async fn stop_or_continue(&mut self) -> io::Result<()> {
        let signal = if self.stopped { Signal::SIGCONT } else { Signal::SIGSTOP };
        // The process has not been reaped, so no other process has its PID.
        if self.child.id().is_some() {
            signal::kill(self.pid, signal)?;
            self.stopped = !self.stopped;
        }
        if self.stopped {
            let stopping = async {
                while !all_threads_are_stopped(self.pid) {
                    tokio::time::sleep(STOP_CHECK_INTERVAL).await;
                }
            };
            // A process that takes longer stops as well.
            let _ = tokio::time::timeout(STOP_TIME_MAX, stopping).await;
        }
        Ok(())
    }

    /// Sends SIGHUP.
    pub(super) fn reload(&self) {
        if self.child.id().is_some() {
            // An error means that the process has just ended.
            let _ = signal::kill(self.pid, Signal::SIGHUP);
        }
    }

    /// Sends SIGKILL.
    pub(super) async fn kill(mut self) {
        // An error means that the process has already ended.
        let _ = self.child.kill().await;
    }

    /// Waits until the process ends by itself, or kills it if that takes too long.
    pub(super) async fn end(mut self) {
        if !self.stopped {
            drop(self.child.stdin.take());
            if tokio::time::timeout(END_TIME_MAX, self.child.wait()).await.is_ok() {
                return;
            }
        }
        self.kill().await;
    }
}

/// Also returns true if `/proc` has no information.
fn all_threads_are_stopped(pid: Pid) -> bool {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{pid}/task")) else { return true };
    threads.flatten().all(|thread| {
        let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        // The format is `PID (NAME) STATE ...`. NAME may contain parentheses, so it ends at the
        // last one.
        stat.rsplit_once(')').is_none_or(|(_, rest)| rest.trim_start().starts_with('T'))
    })
}
