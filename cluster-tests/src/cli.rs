//! Runs `waxwing` commands.

use std::os::unix::process::ExitStatusExt as _;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use crate::binary;

/// Longer than the timeout of any command.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub struct Output {
    /// See [`exit_code`].
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Output {
    /// Returns the JSON on standard output.
    #[track_caller]
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout)
            .unwrap_or_else(|error| panic!("stdout is not JSON ({error}): {self:?}"))
    }

    /// Returns the output. Panics if the exit code is not `code`.
    #[must_use]
    #[track_caller]
    pub fn expect_code(self, code: i32) -> Self {
        assert_eq!(self.code, code, "exit code of {self:?}");
        self
    }

    /// Checks the exit code and a part of the error message.
    #[track_caller]
    pub fn expect_error(&self, code: i32, expected: &str) {
        let is_expected = self.code == code && self.stderr.contains(expected);
        assert!(is_expected, "expected the exit code {code} and {expected:?}: {self:?}");
    }
}

impl From<std::process::Output> for Output {
    fn from(output: std::process::Output) -> Self {
        let text = |bytes| String::from_utf8(bytes).expect("the output is text");
        let code = exit_code(output.status);
        Self { code, stdout: text(output.stdout), stderr: text(output.stderr) }
    }
}

/// The exit code as a shell reports it: 128 and the number of the signal, if one ended the process.
pub fn exit_code(status: ExitStatus) -> i32 {
    status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default())
}

/// `waxwing ARGS` with an empty environment and no input.
pub fn waxwing(args: &[&str]) -> Command {
    let mut command = Command::new(binary::path());
    command.args(args).env_clear().stdin(Stdio::null());
    command
}

/// Runs a command, and blocks this thread until its end.
pub fn output(command: &mut Command) -> Output {
    command.output().expect("run the command").into()
}

/// Runs `waxwing ARGS`, and blocks this thread until its end.
pub fn run(args: &[&str]) -> Output {
    output(&mut waxwing(args))
}

/// Like `run`, for tests whose other futures must continue.
pub async fn run_async(args: &[&str]) -> Output {
    let mut command = tokio::process::Command::from(waxwing(args));
    let output = tokio::time::timeout(TIMEOUT, command.kill_on_drop(true).output()).await;
    let output = output.unwrap_or_else(|_| panic!("waxwing {args:?} runs after {TIMEOUT:?}"));
    output.expect("run waxwing").into()
}
