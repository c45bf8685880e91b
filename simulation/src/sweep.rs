//! Runs many simulations, each in its own process, because a simulation changes statics.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

use anyhow::Context as _;
use serde::Serialize;
use waxwing_base::injected_bugs::InjectedBug;

use crate::verdict::{RARE, Verdict};
use crate::{groups, history, operator, progress, rules, tabs};

/// Number of simulations from which a sweep must contain each rare situation.
const MIN_SIMULATIONS_FOR_RARE: usize = 100;
/// Kinds of faults that these simulations must contain.
const FAULTS: [&str; 4] = ["kill", "drain", "partition", "one-way cut"];
/// The first seed of each other kind of simulation. A sweep adds one for this many of its seeds.
const OTHER_KINDS: &[(u64, u64)] = &[
    (history::FIRST_SEED, 3),
    (rules::FIRST_SEED, 10),
    (progress::FIRST_SEED, 10),
    (tabs::FIRST_SEED, 20),
    (groups::FIRST_SEED, 20),
    (operator::FIRST_SEED, 10),
];
/// One in this many simulations with history has a counted finding.
const RUNS_PER_COUNTED: u64 = 1_000;
/// Limit of lines shown for each failed seed.
const SHOWN: usize = 5;

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    #[serde(rename = "worlds")]
    simulations: u64,
    #[serde(skip)]
    with_history: u64,
    simulated_s: u64,
    published: u64,
    delivered: u64,
    gaps: u64,
    tracked: u64,
    #[serde(rename = "told")]
    presence_events: u64,
    faults: BTreeMap<String, u64>,
    met: BTreeMap<String, u64>,
    /// The sweep is long, and has all kinds of simulations.
    #[serde(skip)]
    needs_rare: bool,
    /// Violations by seed.
    broken: BTreeMap<u64, Vec<String>>,
    /// `Verdict::counted` by seed.
    counted: BTreeMap<u64, Vec<String>>,
}

/// The limit for runs with a counted finding. Chance exceeds it in about one of 500 sweeps.
pub(crate) fn counted_max(runs: u64) -> usize {
    let expected = runs as f64 / RUNS_PER_COUNTED as f64;
    (expected + 3.0 * expected.sqrt()) as usize + 1
}

pub(crate) fn run(
    from: u64,
    count: u64,
    jobs: usize,
    bug: Option<InjectedBug>,
) -> anyhow::Result<Report> {
    let mut report = Report::default();
    let others = OTHER_KINDS
        .iter()
        .flat_map(|(first, each)| first + from / each..first + (from + count) / each);
    let is_general = from < history::FIRST_SEED;
    let seeds: Vec<u64> = (from..from + count).chain(others.filter(|_| is_general)).collect();
    report.needs_rare = is_general && seeds.len() >= MIN_SIMULATIONS_FOR_RARE;
    let has_history = |seed: &&u64| (history::FIRST_SEED..progress::FIRST_SEED).contains(*seed);
    report.with_history = seeds.iter().filter(has_history).count() as u64;
    let arguments = |seed: &u64| {
        let bug = bug.map(|bug| format!("--bug={}", bug.name()));
        ["run".to_owned(), seed.to_string()].into_iter().chain(bug).collect()
    };
    run_each(&seeds, jobs, arguments, |seed, output| {
        report.add(*seed, &output);
        // The report of a long sweep comes many minutes later.
        if report.broken.contains_key(seed) {
            eprintln!("seed {seed} has failed; the sweep continues");
        }
    })?;
    Ok(report)
}

/// Runs this program once for each case, so many times at once.
pub(crate) fn run_each<Case: Sync>(
    cases: &[Case],
    jobs: usize,
    arguments: impl Fn(&Case) -> Vec<String> + Sync,
    mut on_output: impl FnMut(&Case, Output),
) -> anyhow::Result<()> {
    let program = std::env::current_exe().context("find this program")?;
    let next = AtomicUsize::new(0);
    let (sender, outputs) = mpsc::channel();
    let work = || {
        while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
            _ = sender.send((case, Command::new(&program).args(arguments(case)).output()));
        }
    };
    thread::scope(|scope| {
        (0..jobs.max(1)).for_each(|_| _ = scope.spawn(work));
        for (case, output) in outputs.iter().take(cases.len()) {
            on_output(case, output.context("run a simulation")?);
        }
        Ok(())
    })
}

/// Returns the first seed whose simulation detects the injected bug, and the first violation.
pub(crate) fn find(
    injected_bug: InjectedBug,
    from: u64,
    count: u64,
) -> anyhow::Result<Option<(u64, String)>> {
    let program = std::env::current_exe().context("find this program")?;
    for seed in from..from + count {
        let output = Command::new(&program)
            .args(["run", &seed.to_string(), "--bug", injected_bug.name()])
            .stdin(Stdio::null())
            .output()
            .context("run a simulation")?;
        let verdict: Verdict = serde_json::from_slice(&output.stdout)
            .with_context(|| format!("seed {seed}: no verdict ({})", output.status))?;
        if let Some(violation) = verdict.violations.into_iter().chain(verdict.counted).next() {
            return Ok(Some((seed, violation)));
        }
    }
    Ok(None)
}

impl Report {
    fn add(&mut self, seed: u64, output: &Output) {
        self.simulations += 1;
        let Ok(verdict) = serde_json::from_slice::<Verdict>(&output.stdout) else {
            let stderr = String::from_utf8_lossy(&output.stderr);
            let last: Vec<&str> = stderr.lines().rev().take(SHOWN).collect();
            self.broken.insert(seed, vec![format!("no verdict ({}): {last:?}", output.status)]);
            return;
        };
        self.simulated_s += verdict.simulated_ms / 1_000;
        self.published += verdict.published;
        self.delivered += verdict.delivered;
        self.gaps += verdict.gaps;
        self.tracked += verdict.tracked;
        self.presence_events += verdict.presence_events;
        for (kind, count) in verdict.faults {
            *self.faults.entry(kind).or_default() += count;
        }
        for (name, count) in verdict.met {
            *self.met.entry(name).or_default() += count;
        }
        if !verdict.violations.is_empty() {
            self.broken.insert(verdict.seed, verdict.violations);
        }
        if !verdict.counted.is_empty() {
            self.counted.insert(verdict.seed, verdict.counted);
        }
    }

    /// Rare situations and faults that occurred in no simulation.
    fn missing_situations(&self) -> Vec<&'static str> {
        let met = |name: &str| {
            self.met.get(name).or(self.faults.get(name)).is_some_and(|count| *count > 0)
        };
        let names = RARE
            .iter()
            .map(|(name, _)| *name)
            .chain(history::RARE)
            .chain(rules::RARE)
            .chain(FAULTS);
        names.filter(|name| self.needs_rare && !met(name)).collect()
    }

    pub(crate) fn is_good(&self) -> bool {
        self.broken.is_empty()
            && self.counted.len() <= counted_max(self.with_history)
            && self.missing_situations().is_empty()
    }

    pub(crate) fn write(&self, file: &Path) -> anyhow::Result<()> {
        std::fs::write(file, serde_json::to_string_pretty(self)?)?;
        Ok(())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "simulations           {:>10}", self.simulations)?;
        writeln!(f, "simulated seconds     {:>10}", self.simulated_s)?;
        writeln!(f, "messages published    {:>10}", self.published)?;
        writeln!(f, "messages delivered    {:>10}", self.delivered)?;
        writeln!(f, "gaps reported         {:>10}", self.gaps)?;
        writeln!(f, "presences tracked     {:>10}", self.tracked)?;
        writeln!(f, "presence events       {:>10}", self.presence_events)?;
        for (kind, count) in &self.faults {
            writeln!(f, "fault {kind:<15} {count:>10}")?;
        }
        for (name, count) in &self.met {
            writeln!(f, "situation: {name:<45} {count:>10}")?;
        }
        for name in self.missing_situations() {
            writeln!(f, "NEVER OCCURRED: {name}")?;
        }
        let counted = self.counted.iter().map(|it| ("counted", it));
        for (class, (seed, violations)) in
            counted.chain(self.broken.iter().map(|it| ("BROKEN", it)))
        {
            writeln!(f, "{class}: seed {seed}; repeat it: cargo xtask sim run {seed} --log")?;
            for violation in violations.iter().take(SHOWN) {
                writeln!(f, "    {violation}")?;
            }
            if violations.len() > SHOWN {
                writeln!(f, "    and {} more", violations.len() - SHOWN)?;
            }
        }
        let (counted, max) = (self.counted.len(), counted_max(self.with_history));
        writeln!(f, "{counted} simulations have counted findings, and the limit is {max}")?;
        let verdict = if self.is_good() { "passed" } else { "FAILED" };
        write!(f, "{verdict}")
    }
}
