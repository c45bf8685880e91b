//! The command after `--`: the application's server, which runs beside the nodes.
//!
//! Invariant: its variables describe the nodes and the database of this run, whatever `.env` has.

use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;
use tokio::process::{Child, Command};

/// How long the command may take to end after SIGTERM.
const END_TIME_MAX: Duration = Duration::from_secs(5);

pub(super) struct Backend(Option<Child>);

impl Backend {
    /// Starts nothing if the command is empty.
    pub(super) fn start(
        command: &[OsString],
        variables: impl Iterator<Item = (&'static str, OsString)>,
    ) -> anyhow::Result<Self> {
        let Some((program, args)) = command.split_first() else { return Ok(Self(None)) };
        let mut command = Command::new(program);
        // `dev` reads its keys from standard input.
        command.args(args).envs(variables).stdin(Stdio::null()).kill_on_drop(true);
        let child = command.spawn().with_context(|| format!("start {}", program.display()))?;
        Ok(Self(Some(child)))
    }

    /// Waits until the command ends. Ctrl-C is no failure.
    pub(super) async fn wait(&mut self) -> anyhow::Result<()> {
        let Some(child) = &mut self.0 else { return std::future::pending().await };
        let status = child.wait().await?;
        let is_interrupted = status.signal().map(Signal::try_from) == Some(Ok(Signal::SIGINT));
        ensure!(status.success() || is_interrupted, "the backend ended ({status}); see its output");
        Ok(())
    }

    pub(super) async fn end(self) {
        let Some(mut child) = self.0 else { return };
        if let Some(pid) = child.id().and_then(|id| i32::try_from(id).ok()) {
            let _ = signal::kill(Pid::from_raw(pid), Signal::SIGTERM);
            let _ = tokio::time::timeout(END_TIME_MAX, child.wait()).await;
        }
    }
}
