//! The command `ci`: runs steps side by side, and reports their results and times.
//!
//! Each step is a process group with its own log. No process of a step outlives the step or xtask.

pub(crate) mod paths;
mod released;
pub(crate) mod steps;

use std::fs::{self, File};
use std::io::{Error, Result};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use std::{env, thread};

use self::steps::STEPS;
use crate::changes;
use crate::shell::{Run as _, command, usage};
use crate::workspace::{root, target};

const HELP: &str = "\
Runs the checks of a change side by side, with logs in target/ci/logs.

Usage: cargo xtask ci                  the quick steps, and the slow steps that the change affects
       cargo xtask ci --full           all steps
       cargo xtask ci --plan           list the steps that the first form would run
       cargo xtask ci STEP ...         these steps, after the steps that they need
       cargo xtask ci --only STEP ...  only these steps

The change is the difference from the upstream main. If there is none, it is the commits of the last
24 hours. xtask/src/ci/paths.rs lists the paths that each slow step depends on.

Needs Linux. The steps install their tools into target/ci, and packages of Debian as root. A failed
step does not stop the others. A check that can't run reports \"not run\".

Steps:
";

/// Something that only one step may use at a time. Steps get it in the order of their table.
#[derive(PartialEq)]
pub(crate) enum Lane {
    /// Cargo locks the folder of debug builds.
    Cargo,
    /// The two processors. Checks with nodes have time limits, so at most two run at a time.
    First,
    Second,
}

/// Which steps get the processors first.
#[derive(Clone, Copy)]
enum Priority {
    Normal,
    /// The step has no time limits, and uses only the time that others leave.
    Idle,
    /// Like `Idle`, but it also yields to those steps. No step waits for it, so its work remains
    /// for the moments in which a processor is free.
    Last,
}

impl Priority {
    /// Returns the command that runs its arguments with this priority.
    fn command(self) -> Command {
        match self {
            Self::Normal => command("env"),
            Self::Last if command("chrt --idle 0 true").succeeds() => command("chrt --idle 0"),
            Self::Idle | Self::Last => command("nice -n 19"),
        }
    }
}

/// When a step runs without `--full`.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum When {
    Always,
    /// If a file has changed whose path begins with a word of this list.
    Changed(&'static str),
    Never,
}

#[derive(Clone, Copy)]
pub(crate) struct CiStep {
    pub(crate) name: &'static str,
    about: &'static str,
    /// Earlier steps that must have passed.
    pub(crate) needs: &'static [&'static str],
    lanes: &'static [Lane],
    priority: Priority,
    pub(crate) when: When,
    run: fn() -> Result<()>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Verdict {
    Passed,
    Failed,
    /// A step that it needs has not passed.
    Skipped,
}

pub(crate) struct Outcome {
    pub(crate) verdict: Verdict,
    start: Duration,
    end: Duration,
}

pub(crate) fn help() -> String {
    let steps = STEPS.iter().map(|step| {
        let tier = match step.when {
            When::Always => "quick",
            When::Changed(_) => "slow",
            When::Never => "--full",
        };
        format!("  {:18} {tier:7} {}\n", step.name, step.about)
    });
    HELP.to_owned() + &steps.collect::<String>()
}

pub(crate) fn ci(arguments: &[&str]) -> Result<()> {
    let (with_needs, mut names) = match arguments {
        [] => return run_steps(&affected_by(changes::recent(&root())?.as_deref())),
        ["--full"] => return run_steps(STEPS),
        ["--plan"] => {
            let steps = affected_by(changes::recent(&root())?.as_deref());
            steps.iter().for_each(|step| println!("{}", step.name));
            return Ok(());
        }
        ["--only"] => return Err(usage("--only needs a step")),
        ["--only", names @ ..] => (false, names.to_vec()),
        names => (true, names.to_vec()),
    };
    if let Some(name) = names.iter().find(|name| STEPS.iter().all(|step| step.name != **name)) {
        return Err(usage(format!("there is no step {name:?}")));
    }
    for step in STEPS.iter().rev() {
        if with_needs && names.contains(&step.name) {
            names.extend(step.needs);
        }
    }
    fs::create_dir_all(target("ci"))?;
    STEPS.iter().filter(|step| names.contains(&step.name)).try_for_each(|step| (step.run)())
}

/// Returns the steps for a change of these files. With `None`, any file may have changed.
pub(crate) fn affected_by(files: Option<&[String]>) -> Vec<CiStep> {
    let has_changed = |path| files.is_none_or(|files| files.iter().any(|it| it.starts_with(path)));
    let is_affected = |step: &CiStep| match step.when {
        When::Always => true,
        When::Changed(own) => own.split(' ').chain(paths::ALL_STEPS.split(' ')).any(has_changed),
        When::Never => false,
    };
    STEPS.iter().copied().filter(is_affected).collect()
}

fn log(step: &CiStep) -> PathBuf {
    target(format!("ci/logs/{}.log", step.name))
}

fn read_log(step: &CiStep) -> String {
    String::from_utf8_lossy(&fs::read(log(step)).unwrap_or_default()).into_owned()
}

fn run_steps(steps: &[CiStep]) -> Result<()> {
    /// The number of lines that a step which has passed prints of its log.
    const LINES: usize = 25;
    let xtask = env::current_exe()?;
    fs::create_dir_all(target("ci/logs"))?;
    let outcomes = schedule(steps, |step| {
        println!("==== {}: started", step.name);
        let mut process = step.priority.command();
        process.env("CARGO_MANIFEST_DIR", root().join("xtask"));
        let result =
            run_in_group(process.arg(&xtask).args(["ci", "--only", step.name]), &log(step));
        let log = read_log(step);
        let lines: Vec<_> = log.lines().collect();
        let (verdict, first) = match &result {
            Ok(()) => ("passed".to_owned(), lines.len().saturating_sub(LINES)),
            Err(error) => (format!("FAILED: {error}"), 0),
        };
        println!("\n==== {}: {verdict}\n{}\n", step.name, lines[first..].join("\n"));
        result.is_ok()
    });
    report(steps, &outcomes)
}

/// Runs each step as soon as its needs and its lanes allow. `run` returns whether it has passed.
#[expect(clippy::disallowed_methods, reason = "the clock of a node is not needed here")]
pub(crate) fn schedule(steps: &[CiStep], run: impl Fn(&CiStep) -> bool + Sync) -> Vec<Outcome> {
    let begin = Instant::now();
    let outcomes: Vec<OnceLock<Outcome>> = steps.iter().map(|_| OnceLock::new()).collect();
    let run_in_turn = |index: usize, step: &CiStep| {
        let mut can_run = true;
        for (earlier, outcome) in steps[..index].iter().zip(&outcomes) {
            if step.needs.contains(&earlier.name) {
                can_run &= outcome.wait().verdict == Verdict::Passed;
            } else if step.lanes.iter().any(|lane| earlier.lanes.contains(lane)) {
                outcome.wait();
            }
        }
        let start = begin.elapsed();
        let verdict = match can_run.then(|| run(step)) {
            Some(true) => Verdict::Passed,
            Some(false) => Verdict::Failed,
            None => Verdict::Skipped,
        };
        Outcome { verdict, start, end: begin.elapsed() }
    };
    thread::scope(|scope| {
        for (index, step) in steps.iter().enumerate() {
            let (outcome, run_in_turn) = (&outcomes[index], &run_in_turn);
            scope.spawn(move || outcome.get_or_init(|| run_in_turn(index, step)));
        }
    });
    outcomes.into_iter().filter_map(OnceLock::into_inner).collect()
}

/// Runs a command in a new process group, and ends the processes that it leaves behind.
pub(crate) fn run_in_group(process: &mut Command, log: &Path) -> Result<()> {
    /// Ends a group when its own input closes, which also happens if xtask is killed. The processes
    /// get 10 seconds, because some have files and networks to remove.
    const GUARD: &str = r#"
        read -r _
        kill -s TERM -- "-$0"
        for _ in $(seq 100); do
            kill -s 0 -- "-$0" || exit 0
            sleep 0.1
        done
        kill -s KILL -- "-$0""#;
    let log = File::create(log)?;
    let mut process = process.stdout(log.try_clone()?).stderr(log).process_group(0).spawn()?;
    let guard = command("sh -c")
        .args([GUARD, &process.id().to_string()])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0)
        .spawn();
    let status = process.wait()?;
    // `wait` closes the input.
    guard?.wait()?;
    if status.success() { Ok(()) } else { Err(Error::other(status.to_string())) }
}

fn report(steps: &[CiStep], outcomes: &[Outcome]) -> Result<()> {
    let time = |time: Duration| format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60);
    let (mut failed, mut not_run) = (Vec::new(), Vec::new());
    println!("{:18} {:>6} {:>6}  result", "step", "start", "time");
    for (step, Outcome { verdict, start, end }) in steps.iter().zip(outcomes) {
        let result = match verdict {
            Verdict::Passed => "passed",
            Verdict::Failed => "FAILED",
            Verdict::Skipped => "skipped",
        };
        println!("{:18} {:>6} {:>6}  {result}", step.name, time(*start), time(*end - *start));
        if *verdict == Verdict::Passed {
            let log = read_log(step);
            let lines = log.lines().filter(|line| line.to_lowercase().contains("not run"));
            not_run.extend(lines.map(str::to_owned));
        } else if *verdict == Verdict::Failed {
            failed.push(step.name);
        }
    }
    let total = outcomes.iter().map(|outcome| outcome.end).max().unwrap_or_default();
    println!("{:18} {:>13}\n", "all", time(total));
    let mut others: Vec<_> = STEPS.iter().map(|step| step.name).collect();
    others.retain(|name| steps.iter().all(|step| step.name != *name));
    if !others.is_empty() {
        not_run.push(format!("{}: not run (--full runs these steps)", others.join(", ")));
    }
    not_run.push("docker build: not run (it downloads images)".to_owned());
    println!("{}\n", not_run.join("\n"));
    if !failed.is_empty() {
        let failed = failed.join(" ");
        return Err(Error::other(format!("ci: failed; repeat it: cargo xtask ci {failed}")));
    }
    println!("ci: passed");
    Ok(())
}
