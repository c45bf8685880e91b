//! The report of a soak: a table and JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::time::Duration;

use cluster_tests::check;
use cluster_tests::history::{Kind, Op, Record};
use serde::Serialize;

use crate::nemesis::Tally;
use crate::resources::{Resources, SAMPLES_MIN};

/// Minimums of a conclusive run. The counts are for 30 minutes.
const RATE_MIN: f64 = 5_000.0;
const FAULTS_MIN: u64 = 150;
const OVERLAPPING_MIN: u64 = 40;
const EACH_MIN: u64 = 10;
const RENEWED_MIN: u64 = 200;
const KINDS: [&str; 3] = ["kill", "one-way cut", "stop"];
/// Situations that a conclusive run must include.
const SITUATIONS: [&str; 6] = [
    check::COUNTED_EARLY,
    check::SUBSCRIBED_AT_ONCE,
    check::WATCHED_AT_ONCE,
    check::LEASE_RAN_OUT,
    check::presence::GONE_BRIEFLY,
    check::presence::GONE_LONG,
];
const SHOWN: usize = 20;

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    minutes: u64,
    seed: u64,
    rounds: u64,
    pub(crate) load_s: f64,
    faults: BTreeMap<&'static str, u64>,
    overlapping: u64,
    /// Certain gaps of links. Gaps of one node within a second count as one.
    windows_outrun: u64,
    /// Sessions of subscribers that resumed on another node.
    resumes: u64,
    /// Number of operations by kind and outcome.
    operations: BTreeMap<String, u64>,
    /// Complete visits of `churn`.
    pub(crate) visits: u64,
    messages_published: u64,
    messages_checked: u64,
    /// Number of events that watchers received.
    presence_events: u64,
    /// Number of changes in these events.
    presence_changes: u64,
    /// Number of entries in the lists at the end of each round.
    presence_listed: u64,
    presence_met: BTreeMap<&'static str, u64>,
    /// Number of lease calls by kind and outcome.
    leases: BTreeMap<String, u64>,
    /// Number of rare situations, which depend on timing.
    situations: BTreeMap<&'static str, u64>,
    gaps: BTreeMap<String, u64>,
    convergence_ms: Vec<u64>,
    detection_ms: Vec<u64>,
    pub(crate) resources: Resources,
    violations: Vec<String>,
    not_run: Vec<String>,
    /// Reasons why the run is inconclusive.
    inconclusive: Vec<String>,
}

impl Report {
    pub(crate) fn new(minutes: u64, seed: u64, not_run: Vec<String>) -> Self {
        Self { minutes, seed, not_run, ..Self::default() }
    }

    pub(crate) fn converged(&mut self, took: Duration) {
        self.convergence_ms.push(millis(took));
    }

    #[expect(clippy::print_stderr, reason = "a run lasts too long to wait for its report")]
    pub(crate) fn violation(&mut self, round: u32, what: &str) {
        eprintln!("violation in round {round}: {what}");
        self.violations.push(format!("round {round}: {what}"));
    }

    /// Call this after the last round.
    pub(crate) fn check_growth(&mut self) {
        let growing = self.resources.0.iter().filter(|it| it.keeps_growing());
        self.violations.extend(growing.map(|it| format!("{} rose in each third", it.name)));
        if self.rounds < SAMPLES_MIN as u64 {
            let reason = format!("it needs {SAMPLES_MIN} rounds, about 15 minutes");
            self.not_run.push(format!("the check for growing resources: {reason}"));
        }
    }

    /// Returns 1 for a broken guarantee or a growing resource, and 2 if the run is inconclusive.
    pub(crate) const fn exit_code(&self) -> u8 {
        match (self.violations.is_empty(), self.inconclusive.is_empty()) {
            (false, _) => 1,
            (true, false) => 2,
            (true, true) => 0,
        }
    }

    pub(crate) fn add(&mut self, history: &[Record], tally: &Tally) {
        self.rounds += 1;
        for (kind, count) in &tally.by_kind {
            *self.faults.entry(kind).or_default() += count;
        }
        self.overlapping += tally.overlapping;
        self.detection_ms.extend(tally.detections.iter().copied().map(millis));
        let mut outrun = BTreeSet::new();
        // The last node of each subscriber.
        let mut nodes = BTreeMap::new();
        for record in history {
            let name = match &record.op {
                Op::Subscribe { .. } => "subscribe",
                Op::Unsubscribe { .. } => "unsubscribe",
                Op::Publish(_) => "publish",
                Op::Message { .. } => {
                    self.messages_checked += 1;
                    continue;
                }
                Op::Gap { origin, reason, certain, .. } => {
                    let certainly = if *certain { "certain" } else { "possible" };
                    *self.gaps.entry(format!("{reason}, {certainly}")).or_default() += 1;
                    if reason == "LINK" && *certain {
                        outrun.insert((record.t_us / 1_000_000, origin.clone()));
                    }
                    continue;
                }
                Op::Track { .. } => "track",
                Op::Untrack { .. } => "untrack",
                Op::Watch { .. } => "watch",
                Op::Unwatch { .. } => "unwatch",
                Op::Presence(update) => {
                    let changes = update.joins.len() + update.updates.len() + update.leaves.len();
                    self.presence_events += 1;
                    self.presence_changes += changes as u64;
                    continue;
                }
                Op::Listed { entries, .. } => {
                    self.presence_listed += entries.len() as u64;
                    continue;
                }
                Op::Lease(_) if record.kind == Kind::Invoke => continue,
                Op::Lease(call) => {
                    let what = format!("{:?} {:?}", call.what, record.kind).to_lowercase();
                    *self.leases.entry(what).or_default() += 1;
                    continue;
                }
                Op::Attached { resumed, .. } if record.proc.starts_with('s') => {
                    let before = nodes.insert(&record.proc, &record.node);
                    self.resumes += u64::from(*resumed && before != Some(&record.node));
                    continue;
                }
                Op::Attached { .. }
                | Op::Bye { .. }
                | Op::GoAway
                | Op::Counted { .. }
                | Op::MakeNamespace { .. }
                | Op::Namespaces { .. }
                | Op::Ended { .. }
                | Op::Fault { .. } => continue,
            };
            self.messages_published += u64::from(name == "publish" && record.kind == Kind::Ok);
            *self
                .operations
                .entry(format!("{name} {:?}", record.kind).to_lowercase())
                .or_default() += 1;
        }
        self.windows_outrun += outrun.len() as u64;
        for (what, count) in check::presence::met(history) {
            *self.presence_met.entry(what).or_default() += count;
        }
        for (what, count) in check::met(history) {
            *self.situations.entry(what).or_default() += count;
        }
        self.check_minimums();
    }

    /// Published and delivered messages per second.
    fn rate(&self) -> f64 {
        (self.messages_published + self.messages_checked) as f64 / self.load_s.max(1.0)
    }

    fn check_minimums(&mut self) {
        let share = |least: u64| (least * self.minutes).div_ceil(30);
        let faults: u64 = self.faults.values().sum();
        let mut counts = vec![
            ("faults", faults, FAULTS_MIN),
            ("overlapping faults", self.overlapping, OVERLAPPING_MIN),
            ("full link windows", self.windows_outrun, EACH_MIN),
            ("sessions resumed on another node", self.resumes, EACH_MIN),
        ];
        let renewed = self.leases.get("renew ok").copied().unwrap_or_default();
        counts.push(("renewed leases", renewed, RENEWED_MIN));
        for kind in KINDS {
            counts.push((kind, self.faults.get(kind).copied().unwrap_or_default(), EACH_MIN));
        }
        let few = counts.iter().filter(|(_, count, least)| *count < share(*least));
        self.inconclusive = few
            .map(|(what, count, least)| format!("{what}: {count} of {}", share(*least)))
            .collect();
        let met = self.situations.iter().chain(&self.presence_met);
        let met: BTreeSet<&str> =
            met.filter(|(_, count)| **count > 0).map(|(what, _)| *what).collect();
        let never = SITUATIONS.iter().filter(|what| !met.contains(*what));
        self.inconclusive.extend(never.map(|what| format!("{what}: never happened")));
        let rate = self.rate();
        if rate < RATE_MIN {
            self.inconclusive.push(format!("{rate:.0} messages/s of {RATE_MIN}"));
        }
    }

    pub(crate) fn line(&self) -> String {
        let resources = self.resources.0.iter();
        let resources =
            resources.filter_map(|it| Some(format!("{} {}", it.name, it.samples.last()?)));
        format!(
            "{} faults, {:.0} messages/s, {} violations; {}",
            self.faults.values().sum::<u64>(),
            self.rate(),
            self.violations.len(),
            resources.collect::<Vec<_>>().join(", ")
        )
    }

    pub(crate) fn write(&self, file: &Path) -> anyhow::Result<()> {
        std::fs::write(file, serde_json::to_string_pretty(self)?)?;
        Ok(())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut row = |name: &str, value: String| writeln!(f, "{name:<48} {value:>12}");
        row("minutes, seed, rounds", format!("{}, {}, {}", self.minutes, self.seed, self.rounds))?;
        row("churn: visits", self.visits.to_string())?;
        row("messages published", self.messages_published.to_string())?;
        row("messages delivered and checked", self.messages_checked.to_string())?;
        row("messages/s", format!("{:.0}", self.rate()))?;
        for (kind, count) in &self.faults {
            row(&format!("fault: {kind}"), count.to_string())?;
        }
        row("overlapping faults", self.overlapping.to_string())?;
        row("full link windows", self.windows_outrun.to_string())?;
        row("sessions resumed on another node", self.resumes.to_string())?;
        for (what, count) in &self.operations {
            row(&format!("operation: {what}"), count.to_string())?;
        }
        for (what, count) in &self.gaps {
            row(&format!("gap: {what}"), count.to_string())?;
        }
        row("presence: events checked", self.presence_events.to_string())?;
        row("presence: changes in these events", self.presence_changes.to_string())?;
        row("presence: entries in final lists", self.presence_listed.to_string())?;
        for (what, count) in &self.presence_met {
            row(&format!("presence: {what}"), count.to_string())?;
        }
        for (what, count) in &self.leases {
            row(&format!("lease: {what}"), count.to_string())?;
        }
        for (what, count) in &self.situations {
            row(what, count.to_string())?;
        }
        row("convergence ms, p50 p99 max", quantiles(&self.convergence_ms))?;
        row("detection ms, p50 p99 max", quantiles(&self.detection_ms))?;
        for resource in &self.resources.0 {
            let samples: Vec<_> = resource.samples.iter().map(u64::to_string).collect();
            row(&format!("{} after each round", resource.name), samples.join(" "))?;
        }
        row("violations", self.violations.len().to_string())?;
        for violation in self.violations.iter().take(SHOWN) {
            writeln!(f, "    {violation}")?;
        }
        for what in &self.not_run {
            writeln!(f, "not run: {what}")?;
        }
        for why in &self.inconclusive {
            writeln!(f, "inconclusive: {why}")?;
        }
        let verdict = match self.exit_code() {
            0 => "every guarantee was met",
            1 => "BROKEN",
            _ => "inconclusive",
        };
        write!(f, "soak: {verdict}")
    }
}

fn quantiles(all: &[u64]) -> String {
    let mut sorted = all.to_vec();
    sorted.sort_unstable();
    let at = |share: f64| sorted.get(((sorted.len() as f64 - 1.0) * share).round() as usize);
    match (at(0.5), at(0.99), sorted.last()) {
        (Some(middle), Some(high), Some(most)) => format!("{middle} {high} {most}"),
        _ => "none".to_owned(),
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
