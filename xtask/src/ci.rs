//! The command `ci`: runs steps side by side, and reports their results and times.
//!
//! Each step is a process group with its own log. No process of a step outlives the step or xtask.

pub(crate) mod cache;
pub(crate) mod paths;
mod released;
pub(crate) mod report;
pub(crate) mod schedule;
pub(crate) mod steps;

use std::collections::BTreeMap;
use std::env;
use std::fs::{self, File};
use std::io::{Error, Result};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use self::cache::Cache;
use self::report::Verdict;
use self::schedule::{NodeClient, schedule};
use self::steps::STEPS;
use crate::changes;
use crate::shell::{Run as _, command, is_not_run, result_of, usage};
use crate::workspace::{root, target};

const HELP: &str = "\
Runs the checks of a change side by side, with logs in target/ci/logs.

Usage: cargo xtask ci                  the quick steps, and the slow steps that the change affects
       cargo xtask ci --full           all steps
       cargo xtask ci --continue       all steps, except those that have passed on this commit
       cargo xtask ci --plan           list the steps that the first form would run
       cargo xtask ci STEP ...         these steps, and the steps that they need
       cargo xtask ci --only STEP ...  only these steps, one by one, with their output

The change is the difference from the upstream main. If there is none, it is the commits of the last
24 hours. xtask/src/ci/paths.rs lists the paths that the slow steps depend on. A slow step does not
run again if it has passed with the same files and compiler. ~/.cache/waxwing-ci has these records
and compiled dependencies, and you can delete it.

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
    Always,
    /// If a file has changed whose path begins with a word of these lists.
    Changed(&'static [&'static str]),
    /// If a step that runs needs it.
    Needed,
    Never,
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
    run: fn() -> Result<()>,
}

impl CiStep {
    /// Whether this is a slow step that depends on the file.
    fn reads(&self, file: &str) -> bool {
        let When::Changed(own) = self.when else { return false };
        let lists = own.iter().chain([&paths::ALL_STEPS]);
        lists.flat_map(|list| list.split(' ')).any(|path| file.starts_with(path))
    }

    fn pass_record(&self, cache: &Cache) -> Option<PathBuf> {
        let When::Changed(_) = self.when else { return None };
        cache.pass_record(&root(), self.name, |file| self.reads(file))
    }

    /// Returns the file that exists if the step has passed on this commit.
    fn commit_record(&self, cache: &Cache, commit: &str) -> PathBuf {
        cache.file(&format!("commit-passed-{}", self.name), commit)
    }
}

/// Writes or removes the file that exists if a step has passed. `is_current` is false if the step's
/// inputs have changed during the run.
pub(crate) fn update_record(record: &Path, verdict: Verdict, is_current: bool) {
    if verdict == Verdict::Failed {
        _ = fs::remove_file(record);
    } else if verdict == Verdict::Passed
        && is_current
        && let Err(error) = fs::write(record, "")
    {
        eprintln!("xtask: can't write {}: {error}", record.display());
    }
}

/// The steps of one run.
#[derive(Default)]
pub(crate) struct Plan {
    pub(crate) steps: Vec<CiStep>,
    /// The names of all other steps, by the reason why they don't run.
    left_out: BTreeMap<&'static str, Vec<&'static str>>,
}

impl Plan {
    /// Returns the plan for a change of these files. With `None`, any file may have changed.
    pub(crate) fn new(files: Option<&[String]>, has_passed: impl Fn(&CiStep) -> bool) -> Self {
        let mut plan = Self::default();
        for step in STEPS.iter().rev() {
            let is_affected = files.is_none_or(|files| files.iter().any(|it| step.reads(it)));
            let reason = match step.when {
                _ if plan.steps.iter().any(|it| it.needs.contains(&step.name)) => None,
                When::Changed(_) if !is_affected => Some("their files have not changed"),
                When::Changed(_) if has_passed(step) => Some("passed before with the same files"),
                When::Always | When::Changed(_) => None,
                When::Needed => Some("no step needs them"),
                When::Never => Some("only --full runs them"),
            };
            match reason {
                Some(reason) => plan.left_out.entry(reason).or_default().insert(0, step.name),
                None => plan.steps.insert(0, *step),
            }
        }
        plan
    }

    /// Returns the plan for these steps and the steps that they need.
    pub(crate) fn with_needs(mut names: Vec<&str>) -> Self {
        for step in STEPS.iter().rev() {
            if names.contains(&step.name) {
                names.extend(step.needs);
            }
        }
        let steps = STEPS.iter().filter(|step| names.contains(&step.name));
        Self { steps: steps.copied().collect(), ..Self::default() }
    }

    /// Returns the plan for the steps that have not passed, and the steps that they need.
    pub(crate) fn remaining(has_passed: impl Fn(&CiStep) -> bool) -> Self {
        let names = STEPS.iter().filter(|step| !has_passed(step)).map(|step| step.name);
        let mut plan = Self::with_needs(names.collect());
        for step in STEPS.iter().filter(|step| plan.steps.iter().all(|it| it.name != step.name)) {
            plan.left_out.entry("passed before on this commit").or_default().push(step.name);
        }
        plan
    }

    fn for_commit() -> Result<Self> {
        let (cache, commit) = (Cache::open()?, changes::clean_commit(&root())?);
        Ok(Self::remaining(|step| step.commit_record(&cache, &commit).exists()))
    }

    fn for_checkout() -> Result<Self> {
        let cache = Cache::open()?;
        let has_passed = |step: &CiStep| step.pass_record(&cache).is_some_and(|it| it.exists());
        Ok(Self::new(changes::recent(&root())?.as_deref(), has_passed))
    }
}

pub(crate) fn help() -> String {
    let steps = STEPS.iter().map(|step| {
        let tier = match step.when {
            When::Always => "quick",
            When::Changed(_) | When::Needed => "slow",
            When::Never => "--full",
        };
        format!("  {:18} {tier:7} {}\n", step.name, step.about)
    });
    HELP.to_owned() + &steps.collect::<String>()
}

pub(crate) fn ci(arguments: &[&str]) -> Result<()> {
    let (with_needs, names) = match arguments {
        [] => return run_plan(&Plan::for_checkout()?),
        ["--full"] => return run_plan(&Plan { steps: STEPS.to_vec(), ..Plan::default() }),
        ["--continue"] => return run_plan(&Plan::for_commit()?),
        ["--plan"] => {
            Plan::for_checkout()?.steps.iter().for_each(|step| println!("{}", step.name));
            return Ok(());
        }
        ["--only"] => return Err(usage("--only needs a step")),
        ["--only", names @ ..] => (false, names.to_vec()),
        names => (true, names.to_vec()),
    };
    if let Some(name) = names.iter().find(|name| STEPS.iter().all(|step| step.name != **name)) {
        return Err(usage(format!("there is no step {name:?}")));
    }
    let plan = Plan::with_needs(names.clone());
    if with_needs && plan.steps.len() > 1 {
        return run_plan(&plan);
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

fn run_plan(Plan { steps, left_out }: &Plan) -> Result<()> {
    let (xtask, cache) = (env::current_exe()?, Cache::open()?);
    fs::create_dir_all(target("ci/logs"))?;
    steps.iter().try_for_each(|step| fs::write(log(step), ""))?;
    // A step has its own process group, in which sudo can't ask for a password. If this fails, the
    // step reports it.
    if steps.iter().any(|step| step.name == "apt") && command("id -u").read()? != "0" {
        _ = ci(&["--only", "apt"]);
    }
    let records: BTreeMap<_, _> =
        steps.iter().map(|it| (it.name, it.pass_record(&cache))).collect();
    let clean_commit = || changes::clean_commit(&root()).ok();
    let (commit, has_changed) = (clean_commit(), AtomicBool::new(false));
    let outcomes = schedule(steps, |step| {
        let verdict = run_step(&xtask, step);
        if let Some(record) = &records[step.name] {
            update_record(record, verdict, step.pass_record(&cache).as_ref() == Some(record));
        }
        if let Some(commit) = &commit {
            // A change that is undone later may still be in the build.
            has_changed.fetch_or(clean_commit().as_ref() != Some(commit), Ordering::Relaxed);
            let is_current = !has_changed.load(Ordering::Relaxed);
            update_record(&step.commit_record(&cache, commit), verdict, is_current);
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
        return Err(Error::other(format!("ci: failed; repeat it: cargo xtask ci {failed}")));
    }
    println!("ci: passed");
    Ok(())
}

fn run_step(xtask: &Path, step: &CiStep) -> Verdict {
    /// The number of lines that a step which has passed prints of its log.
    const LINES: usize = 25;
    println!("==== {}: started", step.name);
    let timed = format!(r#"TIMEFORMAT='{} %0U %0S'; time "$0" "$@""#, report::CPU_TIME);
    let mut process = step.priority.command();
    // A script's background job ignores SIGINT, but checks stop programs with that signal.
    process.args(["env", "--default-signal=INT"]);
    process.env("CARGO_MANIFEST_DIR", root().join("xtask")).args(["bash", "-c", &timed]);
    let result = run_in_group(process.arg(xtask).args(["ci", "--only", step.name]), &log(step));
    let log = read_log(step);
    let (verdict, lines) = (Verdict::of(&result, &log), log.lines().collect::<Vec<_>>());
    let (text, first) = match result {
        Err(error) if verdict == Verdict::Failed => (format!("FAILED: {error}"), 0),
        _ => (verdict.text().to_owned(), lines.len().saturating_sub(LINES)),
    };
    println!("\n==== {}: {text}\n{}\n", step.name, lines[first..].join("\n"));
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
