//! Prints the error of a failed command, and returns the exit code.

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::{Duration, UNIX_EPOCH};

use anstyle::{AnsiColor, Style};
use waxwing_config::Faults;
use waxwing_runtime::supervise::Clock;

use super::output::escape;

pub(super) const FAILED: u8 = 1;
pub(super) const USAGE: u8 = 64;

/// Wrong arguments that only the command itself detects, after parsing.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Usage(pub String);

/// An error with a hint about what to do.
#[derive(Debug, thiserror::Error)]
#[error("{what}")]
pub(crate) struct Hinted {
    pub(crate) what: String,
    pub(crate) hint: String,
}

/// Ends the program with this exit code. Everything is already printed.
#[derive(Debug, thiserror::Error)]
#[error("exit code {0}")]
pub(crate) struct Ended(pub(crate) u8);

/// Prints the error, and returns the exit code.
pub(super) fn tell(error: &anyhow::Error) -> ExitCode {
    if is_broken_pipe(error) {
        // The reader of this program's output, such as `head`, needs no more.
        return ExitCode::SUCCESS;
    }
    if let Some(Ended(code)) = error.downcast_ref::<Ended>() {
        return ExitCode::from(*code);
    }
    // If stderr is closed, the error can't be reported.
    let _ = print_error(error);
    ExitCode::from(exit_code(error))
}

/// Prints the error like an event of the JSON log. Returns an error that prints nothing.
pub(super) fn tell_as_log_line(error: anyhow::Error) -> anyhow::Error {
    if error.is::<Ended>() {
        return error;
    }
    let hinted = error.chain().find_map(|cause| cause.downcast_ref::<Hinted>());
    let now = UNIX_EPOCH + Duration::from_millis(Clock::new().unix_ms());
    let line = serde_json::json!({
        "timestamp": humantime::format_rfc3339_micros(now).to_string(),
        "level": "ERROR",
        "message": format!("{error:#}"),
        "hint": hinted.map(|hinted| &hinted.hint),
        "target": "waxwing",
    });
    let _ = writeln!(io::stderr(), "{line}");
    Ended(exit_code(&error)).into()
}

fn exit_code(error: &anyhow::Error) -> u8 {
    if error.is::<Usage>() || error.is::<Faults>() { USAGE } else { FAILED }
}

fn print_error(error: &anyhow::Error) -> io::Result<()> {
    let mut stderr = anstream::stderr().lock();
    let red = Style::new().bold().fg_color(Some(AnsiColor::Red.into()));
    if let Some(faults) = error.downcast_ref::<Faults>() {
        let count = faults.iter().count();
        let noun = if count == 1 { "fault" } else { "faults" };
        writeln!(stderr, "{red}error:{red:#} {count} {noun} in the configuration")?;
        for fault in faults.iter() {
            writeln!(stderr, "{}", escape(&fault.to_string()))?;
        }
        return Ok(());
    }
    let chain: Vec<String> = error.chain().map(ToString::to_string).collect();
    writeln!(stderr, "{red}error:{red:#} {}", escape(&chain.join(": ")))?;
    if let Some(hinted) = error.chain().find_map(|cause| cause.downcast_ref::<Hinted>()) {
        let cyan = Style::new().fg_color(Some(AnsiColor::Cyan.into()));
        writeln!(stderr, "{cyan}hint:{cyan:#} {}", escape(&hinted.hint))?;
    }
    Ok(())
}

fn is_broken_pipe(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        cause
            .downcast_ref::<io::Error>()
            .is_some_and(|error| error.kind() == io::ErrorKind::BrokenPipe)
    })
}
