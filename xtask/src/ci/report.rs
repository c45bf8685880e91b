//! The summary of a run of CI.
//!
//! Invariant: a step has `passed` only if all of its checks have run.

use std::io::Result;
use std::time::Duration;

use crate::shell::{is_not_run, minutes};

/// Begins the last line of a log, with the step's seconds in user and in system mode.
pub(super) const CPU_TIME: &str = "CPU seconds:";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Verdict {
    Passed,
    /// Some checks have not run, and the others have passed.
    PartlyRun,
    NotRun,
    Failed,
    /// A step that it needs has failed.
    Blocked,
    /// The gate had no time left for this slow step.
    Late,
}

impl Verdict {
    pub(crate) fn of(result: &Result<()>, log: &str) -> Self {
        match (result, checks_not_run(log).next()) {
            (Ok(()), None) => Self::Passed,
            (Ok(()), Some(_)) => Self::PartlyRun,
            (Err(error), Some(_)) if is_not_run(error) => Self::NotRun,
            (Err(_), _) => Self::Failed,
        }
    }

    pub(super) fn blocks_later_steps(self) -> bool {
        matches!(self, Self::Failed | Self::Blocked)
    }

    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::PartlyRun => "partly run",
            Self::NotRun => "not run",
            Self::Failed => "FAILED",
            Self::Blocked => "not run (a step that it needs has failed)",
            Self::Late => "not run (no time was left; run it by name)",
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Outcome {
    pub(crate) verdict: Verdict,
    pub(crate) start: Duration,
    pub(crate) end: Duration,
}

/// Returns the lines such as `WHAT: not run (REASON)`.
fn checks_not_run(log: &str) -> impl Iterator<Item = &str> {
    log.lines().filter(|line| line.to_lowercase().contains(": not run"))
}

fn cpu_time(log: &str) -> Duration {
    let seconds = log.rsplit_once(CPU_TIME).unwrap_or_default().1.split_whitespace().take(2);
    seconds.filter_map(|it| it.parse().ok()).map(Duration::from_secs).sum()
}

/// The lines of a log from its first failure on, or else its last ones. The errors of pytest
/// follow, because it prints them after the code of the test.
pub(crate) fn failure(log: &str) -> Vec<&str> {
    const LINES: usize = 15;
    let lines: Vec<_> = log.lines().collect();
    let first = lines.iter().position(|line| line.contains("FAIL") || line.contains("not ok "));
    let first = first.unwrap_or(lines.len().saturating_sub(LINES));
    let errors = lines.iter().skip(first + LINES).filter(|line| line.starts_with("E  "));
    lines.iter().skip(first).take(LINES).chain(errors.take(LINES)).copied().collect()
}

/// Prints a row for each name, outcome and log of a step, the checks that have not run, and how
/// steps have failed.
pub(super) fn print(steps: &[(&str, Outcome, String)]) {
    println!("{:20} {:>6} {:>6} {:>6}  result", "step", "start", "time", "CPU");
    for (name, Outcome { verdict, start, end }, log) in steps {
        let [start, took, cpu] = [*start, *end - *start, cpu_time(log)].map(minutes);
        println!("{name:20} {start:>6} {took:>6} {cpu:>6}  {}", verdict.text());
    }
    let end = steps.iter().map(|(_, outcome, _)| outcome.end).max().unwrap_or_default();
    let cpu = steps.iter().map(|(_, _, log)| cpu_time(log)).sum();
    println!("{:20} {:>13} {:>6}\n", "all", minutes(end), minutes(cpu));
    for (name, _, log) in steps {
        checks_not_run(log).for_each(|line| println!("{name}: {}", line.trim()));
    }
    for (name, _, log) in steps.iter().filter(|it| it.1.verdict == Verdict::Failed) {
        println!("\n{name} has failed:\n{}\n", failure(log).join("\n"));
    }
}
