//! The command `ci`: runs steps side by side, and reports their results and times.
//!
//! Each step is a process group with its own log. No process of a step outlives the step or xtask.

pub(crate) mod cache;
pub(crate) mod checkout;
mod newest;
pub(crate) mod plan;
mod released;
pub(crate) mod report;
pub(crate) mod schedule;
pub(crate) mod steps;

use std::fs::{self, File};
use std::io::{Error, Result};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;
use std::{process, thread};

use self::checkout::Checkout;
use self::plan::Plan;
use self::report::Verdict;
use self::schedule::{NodeClient, schedule};
use self::steps::{PACKAGED_PROGRAM, STEPS};
use crate::changes;
use crate::shell::{Run as _, command, is_not_run, minutes, result_of, usage};
use crate::workspace::{root, target};

const HELP: &str = "\
Runs the checks of a change side by side, with logs in target/ci/logs.

Usage: cargo xtask ci                  the gate, and each slow step whose own script has changed
       cargo xtask ci --plan           list these steps, also those that have passed
       cargo xtask ci --full           all steps
       cargo xtask ci --continue       continue --full after an interruption or a fix
       cargo xtask ci STEP ...         these steps, and the steps that they need
       cargo xtask ci --only STEP ...  only these steps, one by one, with their output

The change is the difference from the upstream main. If there is none, it is the commits of the last
24 hours. A slow step that has passed runs again only after a change of its own script, or with
--full. --continue also repeats the gate if any file has changed. It repeats no finished sweep.

Without an option, slow steps follow the gate, and none starts after 50 minutes. The summary lists
the remaining ones.

Named steps run in this folder, and check WAXWING_BIN if it is set. The other runs of a clone copy
its files to ~/.cache/waxwing-ci/checkout, which keeps its builds. So you can edit during a run. You
can delete ~/.cache/waxwing-ci.

Needs Linux. The steps install their tools into target/ci, and packages of Debian with apt. A failed
step does not stop the others. The summary lists each check that has not run, with the reason.

Steps:
";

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
    Gate,
    /// If its own script has changed: a file whose path begins with one of these words.
    Changed(&'static str),
    /// If a step that runs needs it.
    Needed,
    Never,
    /// Like `Never`. It has fresh seeds each time, so `--continue` does not repeat it.
    Sweep,
}

#[derive(Clone, Copy)]
pub(crate) struct CiStep {
    pub(crate) name: &'static str,
    about: &'static str,
    /// Earlier steps that must have passed.
    pub(crate) needs: &'static [&'static str],
    lanes: usize,
    node_client: NodeClient,
    priority: Priority,
    pub(crate) when: When,
    /// Whether the step checks the program of the packages instead of the debug program.
    pub(crate) is_packaged: bool,
    run: fn() -> Result<()>,
}

impl CiStep {
    /// Whether the file belongs to the script of this slow step.
    fn owns(&self, file: &str) -> bool {
        matches!(self.when, When::Changed(own) if own.split(' ').any(|path| file.starts_with(path)))
    }
}

pub(crate) fn help() -> String {
    let steps = STEPS.iter().map(|step| {
        let tier = match step.when {
            When::Gate => "gate",
            When::Changed(_) | When::Needed | When::Never => "slow",
            When::Sweep => "sweep",
        };
        format!("  {:20} {tier:6} {}\n", step.name, step.about)
    });
    HELP.to_owned() + &steps.collect::<String>()
}

/// Runs the gate, or all steps. A source archive has no checkout, and keeps no passes.
fn gate_or_full(option: Option<&str>) -> Result<()> {
    let is_clone = root().join(".git").exists();
    let checkout = is_clone.then(|| Checkout::of(&root(), &cache::folder()?)).transpose()?;
    let has_passed = |step: &CiStep| checkout.as_ref().is_some_and(|it| it.has_passed(step));
    if option == Some("--full") {
        checkout.iter().try_for_each(|it| it.forget_passes(false))?;
    }
    let (plan, again) = match option {
        None => (Plan::gate(&changes::recent(&root())?, has_passed), ".ci/run"),
        Some(_) => (Plan::full(has_passed), ".ci/run --continue"),
    };
    run_plan(&plan, checkout.as_ref(), again)
}

pub(crate) fn ci(arguments: &[&str]) -> Result<()> {
    let (with_needs, names) = match arguments {
        [] | ["--full" | "--continue"] => return gate_or_full(arguments.first().copied()),
        ["--full", "--continue"] => return gate_or_full(Some("--continue")),
        ["--plan"] => {
            let plan = Plan::gate(&changes::recent(&root())?, |_| false);
            plan.steps.iter().for_each(|step| println!("{}", step.name));
            return Ok(());
        }
        ["--only"] => return Err(usage("--only needs a step")),
        ["--only", names @ ..] => (false, names),
        names => (true, names),
    };
    if let Some(name) = names.iter().find(|name| STEPS.iter().all(|step| step.name != **name)) {
        return Err(usage(format!("there is no step {name:?}")));
    }
    let plan = Plan::named(names);
    if with_needs && plan.steps.len() > 1 {
        return run_plan(&plan, None, &format!("cargo xtask ci {}", names.join(" ")));
    }
    fs::create_dir_all(target("ci"))?;
    let mut result = Ok(());
    for step in STEPS.iter().filter(|step| names.contains(&step.name)) {
        match (step.run)() {
            Err(error) if is_not_run(&error) => result = Err(error),
            other => other?,
        }
    }
    result
}

fn log(step: &CiStep) -> PathBuf {
    target(format!("ci/logs/{}.log", step.name))
}

fn read_log(step: &CiStep) -> String {
    String::from_utf8_lossy(&fs::read(log(step)).unwrap_or_default()).into_owned()
}

/// Runs the steps in the checkout, or else in this folder. `again` is the command for after a fix.
pub(crate) fn run_plan(plan: &Plan, checkout: Option<&Checkout>, again: &str) -> Result<()> {
    let Plan { steps, left_out, last_start } = plan;
    // This path names the running program, also after another build of xtask.
    let xtask = PathBuf::from(format!("/proc/{}/exe", process::id()));
    fs::create_dir_all(target("ci/logs"))?;
    steps.iter().try_for_each(|step| fs::write(log(step), ""))?;
    // A step has its own process group, in which sudo can't ask for a password. If this fails, the
    // step reports it.
    if steps.iter().any(|step| step.name == "apt") && command("id -u").read()? != "0" {
        _ = ci(&["--only", "apt"]);
    }
    let lanes = thread::available_parallelism().map_or(1, usize::from);
    let outcomes = schedule(steps, lanes, *last_start, |step| {
        let verdict = run_step(&xtask, step, checkout);
        if let Some(Err(error)) = checkout.map(|it| it.record(step, verdict)) {
            eprintln!("xtask: can't record the result of {}: {error}", step.name);
        }
        verdict
    });
    let rows = steps.iter().zip(outcomes).map(|(step, it)| (step.name, it, read_log(step)));
    let rows: Vec<_> = rows.collect();
    report::print(&rows);
    for (reason, names) in left_out {
        println!("{}: not run ({reason})", names.join(", "));
    }
    println!("the build stage of Dockerfile: not run (it downloads images)\n");
    let failed = rows.iter().filter(|(_, outcome, _)| outcome.verdict == Verdict::Failed);
    let failed = failed.map(|(name, ..)| *name).collect::<Vec<_>>().join(" ");
    if !failed.is_empty() {
        return Err(Error::other(format!("ci: failed: {failed}; after a fix, run `{again}`")));
    }
    println!("ci: passed");
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "the clock of a node is not needed here")]
fn run_step(xtask: &Path, step: &CiStep, checkout: Option<&Checkout>) -> Verdict {
    /// The number of lines that a step which has passed prints of its log.
    const LINES: usize = 25;
    println!("==== {}: started", step.name);
    let timed = format!(r#"TIMEFORMAT='{} %0U %0S'; time "$0" "$@""#, report::CPU_TIME);
    let mut process = step.priority.command();
    // A script's background job ignores SIGINT, but checks stop programs with that signal.
    process.args(["env", "--default-signal=INT"]);
    let folder = checkout.map_or_else(root, |it| it.folder.clone());
    if let Some(checkout) = checkout {
        let packaged = step.is_packaged.then(|| folder.join("target").join(PACKAGED_PROGRAM));
        checkout.enter(&mut process).envs(packaged.map(|it| ("WAXWING_BIN", it)));
    }
    process.env("CARGO_MANIFEST_DIR", folder.join("xtask")).args(["bash", "-c", &timed]);
    let start = Instant::now();
    let result = run_in_group(process.arg(xtask).args(["ci", "--only", step.name]), &log(step));
    let log = read_log(step);
    let (mut verdict, lines) = (Verdict::of(&result, &log), log.lines().collect::<Vec<_>>());
    // A release needs each of its checks.
    if step.is_packaged && verdict == Verdict::NotRun {
        verdict = Verdict::Failed;
    }
    let (text, first) = match result {
        Err(error) if verdict == Verdict::Failed => (format!("FAILED: {error}"), 0),
        _ => (verdict.text().to_owned(), lines.len().saturating_sub(LINES)),
    };
    let time = minutes(start.elapsed());
    println!("\n==== {} ({time}): {text}\n{}\n", step.name, lines[first..].join("\n"));
    verdict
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
    result_of(status, || Error::other(status.to_string()))
}
