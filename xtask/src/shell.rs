//! Runs other programs. A program that fails becomes an error that names its command.

use std::ffi::{OsStr, OsString};
use std::io::{self, Error, ErrorKind, Read as _, Result, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;
use std::{env, fmt};

/// The exit code of a script that could check nothing, as in Automake.
pub(crate) const NOT_RUN_CODE: u8 = 77;

/// The error for that exit code.
#[derive(Debug)]
struct NotRun;

impl fmt::Display for NotRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("nothing was checked")
    }
}

impl std::error::Error for NotRun {}

pub(crate) fn not_run() -> Error {
    Error::other(NotRun)
}

pub(crate) fn is_not_run(error: &Error) -> bool {
    error.get_ref().is_some_and(|it| it.is::<NotRun>())
}

/// Returns the result for a program's exit status.
pub(crate) fn result_of(status: ExitStatus, failed: impl FnOnce() -> Error) -> Result<()> {
    match status.code() {
        Some(0) => Ok(()),
        Some(code) if code == i32::from(NOT_RUN_CODE) => Err(not_run()),
        _ => Err(failed()),
    }
}

/// Returns the error for wrong arguments.
pub(crate) fn usage(text: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, text.into())
}

/// Returns the command for a program and its arguments, which are separated by spaces.
pub(crate) fn command(words: &str) -> Command {
    let mut words = words.split_whitespace();
    let mut command = program(words.next().unwrap_or_default());
    command.args(words);
    command
}

/// Returns the command for a program. It has no input, and also finds the programs in `/usr/sbin`.
pub(crate) fn program(path: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(path);
    let mut folders = env::var_os("PATH").unwrap_or_default();
    folders.push(":/usr/local/sbin:/usr/sbin");
    command.env("PATH", folders).env("PIP_DISABLE_PIP_VERSION_CHECK", "1").stdin(Stdio::null());
    // `cargo run` sets these for xtask. Some build scripts would run again because of them.
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(name);
        }
    }
    command
}

/// Returns the command for `$PYTHON`, or for `python3`.
pub(crate) fn python() -> Command {
    program(env::var_os("PYTHON").unwrap_or_else(|| "python3".into()))
}

/// Returns the folders of programs with one more, in which programs are found first.
pub(crate) fn path_with(folder: impl Into<OsString>) -> OsString {
    let mut folders = folder.into();
    folders.push(":");
    folders.push(env::var_os("PATH").unwrap_or_default());
    folders.push(":/usr/local/sbin:/usr/sbin");
    folders
}

/// Formats a time as in `12:05`.
pub(crate) fn minutes(time: Duration) -> String {
    format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60)
}

pub(crate) trait Run {
    /// Prints the command and runs it.
    fn run(&mut self) -> Result<()>;
    /// Like `run`, but prints all output in one piece, so that it doesn't mix with other output.
    fn run_with_output_at_end(&mut self) -> Result<()>;
    /// Runs the command and returns its output.
    fn read(&mut self) -> Result<String>;
    /// Runs the command without any output.
    fn succeeds(&mut self) -> bool;
    /// Replaces xtask with the command, so that its exit code and its signals are those of xtask.
    fn replace(&mut self) -> Result<()>;
}

impl Run for Command {
    fn run(&mut self) -> Result<()> {
        eprintln!("$ {}", text(self));
        let status = self.status().map_err(|error| cannot_run(self, &error))?;
        result_of(status, || failed(self))
    }

    fn run_with_output_at_end(&mut self) -> Result<()> {
        let (mut reader, writer) = io::pipe()?;
        let child = self.stdout(writer.try_clone()?).stderr(writer).spawn();
        // The pipe ends only when the command has dropped its ends too.
        self.stdout(Stdio::null()).stderr(Stdio::null());
        let mut child = child.map_err(|error| cannot_run(self, &error))?;
        let mut output = format!("$ {}\n", text(self)).into_bytes();
        reader.read_to_end(&mut output)?;
        io::stdout().write_all(&output)?;
        result_of(child.wait()?, || failed(self))
    }

    fn read(&mut self) -> Result<String> {
        let output = self.stderr(Stdio::inherit()).output();
        let output = output.map_err(|error| cannot_run(self, &error))?;
        if !output.status.success() {
            return Err(failed(self));
        }
        Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
    }

    fn succeeds(&mut self) -> bool {
        self.output().is_ok_and(|output| output.status.success())
    }

    fn replace(&mut self) -> Result<()> {
        eprintln!("$ {}", text(self));
        let error = self.exec();
        Err(cannot_run(self, &error))
    }
}

fn text(command: &Command) -> String {
    let words = [command.get_program()].into_iter().chain(command.get_args());
    words.map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ")
}

fn failed(command: &Command) -> Error {
    Error::other(format!("failed: {}", text(command)))
}

fn cannot_run(command: &Command, error: &Error) -> Error {
    Error::other(format!("can't run {}: {error}", command.get_program().display()))
}
