//! Verdict of a simulation: violations, counts of events and rare situations, and a hash of the
//! trace.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_tests::check::{self, presence};
use cluster_tests::history::{Kind, Op, Record};
use cluster_tests::rng;
use serde::{Deserialize, Serialize};
use waxwing_runtime::metrics::Exporter;

/// Result of one simulation. `simulation run` prints it as one line of JSON.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Verdict {
    pub(crate) seed: u64,
    /// Hash of the history. Two runs of one seed have the same.
    pub(crate) trace: String,
    pub(crate) simulated_ms: u64,
    pub(crate) published: u64,
    pub(crate) delivered: u64,
    pub(crate) gaps: u64,
    pub(crate) tracked: u64,
    /// Number of presence events that watchers received.
    #[serde(rename = "told")]
    pub(crate) presence_events: u64,
    /// Number of injected faults by kind.
    pub(crate) faults: BTreeMap<String, u64>,
    /// Number of occurrences of each situation in `RARE`.
    pub(crate) met: BTreeMap<String, u64>,
    pub(crate) violations: Vec<String>,
    /// Duplicates, wrong orders and needless reports of history. They fail no sweep.
    pub(crate) counted: Vec<String>,
}

/// Evidence that a rare situation occurred.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Evidence {
    /// A counter whose labels contain the second text.
    Counter(&'static str, &'static str),
    /// A gap that a client received, with this reason. `true` if the gap is certain.
    Gap(&'static str, bool),
    /// A situation that `presence::met` counts.
    Presence(&'static str),
    /// A situation that `check::met` counts.
    Met(&'static str),
}

/// Rare situations that a sweep must contain.
pub(crate) const RARE: &[(&str, Evidence)] = &[
    ("hello refused", Evidence::Counter("waxwing_link_refused_total", "")),
    (
        "interest requested again after a mismatch",
        Evidence::Counter("waxwing_interest_snapshots_total", "reason=\"asked"),
    ),
    (
        "new link while the old one was still read",
        Evidence::Counter("waxwing_link_superseded_total", ""),
    ),
    ("link reconnected", Evidence::Counter("waxwing_link_reconnects_total", "")),
    (
        "subscribe not confirmed in time",
        Evidence::Counter("waxwing_subscribe_unconfirmed_total", ""),
    ),
    ("gap reported by the receiver", Evidence::Gap("MEMBER_LOST", false)),
    ("retransmit window exceeded", Evidence::Gap("LINK", true)),
    ("mailbox exceeded", Evidence::Gap("SLOW_SUBSCRIBER", true)),
    ("session resumed", Evidence::Gap("RECONNECTED", false)),
    ("presences moved with their session", Evidence::Presence("moved")),
    ("presence taken over by another session", Evidence::Presence("taken over")),
    ("linger ended", Evidence::Presence("linger ended")),
    ("orphan left", Evidence::Presence("orphan left")),
    (check::COUNTED_EARLY, Evidence::Met(check::COUNTED_EARLY)),
    (check::SUBSCRIBED_AT_ONCE, Evidence::Met(check::SUBSCRIBED_AT_ONCE)),
    (check::LEASE_RAN_OUT, Evidence::Met(check::LEASE_RAN_OUT)),
    (check::WATCHED_AT_ONCE, Evidence::Met(check::WATCHED_AT_ONCE)),
    (presence::GONE_BRIEFLY, Evidence::Presence(presence::GONE_BRIEFLY)),
    (presence::GONE_LONG, Evidence::Presence(presence::GONE_LONG)),
    (
        "missing presence interval repaired",
        Evidence::Counter("waxwing_presence_repairs_total", "interval"),
    ),
];

/// The metrics page of all nodes together.
pub(crate) fn metrics() -> String {
    Exporter::install().render(|| {}, |_| true)
}

/// Violations that the metrics and this process show.
pub(crate) fn of_process(metrics: &str) -> Vec<String> {
    let panics = crate::PANICS.load(std::sync::atomic::Ordering::Relaxed);
    let counts = [
        (panics, "panics"),
        (sum(metrics, "waxwing_task_restarts_total", ""), "tasks failed and restarted"),
        (sum(metrics, "waxwing_link_jumps_total", ""), "sequence gaps on links"),
    ];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    counts.map(|(count, what)| format!("{count} {what}")).collect()
}

pub(crate) fn of(
    seed: u64,
    simulated: Duration,
    history: &[Record],
    faults: BTreeMap<&'static str, u64>,
    mut violations: Vec<String>,
) -> Verdict {
    let page = metrics();
    violations.extend(of_process(&page));
    let broken = check::validate(history);
    violations.extend(broken.iter().map(|one| format!("{:?}: {}", one.guarantee, one.what)));
    let (presences, situations) = (presence::met(history), check::met(history));
    let met = RARE.iter().map(|(name, sign)| {
        let count = match *sign {
            Evidence::Counter(metric, label) => sum(&page, metric, label),
            Evidence::Gap(reason, certain) => gaps(history, reason, certain),
            Evidence::Met(name) => situations.get(name).copied().unwrap_or_default(),
            Evidence::Presence(name) => presences.get(name).copied().unwrap_or_default(),
        };
        ((*name).to_owned(), count)
    });
    let count =
        |wanted: fn(&Record) -> bool| history.iter().filter(|one| wanted(one)).count() as u64;
    Verdict {
        seed,
        trace: format!("{:016x}", hash(history)),
        simulated_ms: u64::try_from(simulated.as_millis()).unwrap_or(u64::MAX),
        published: count(|one| one.kind == Kind::Ok && matches!(one.op, Op::Publish(_))),
        delivered: count(|one| matches!(one.op, Op::Message { .. })),
        gaps: count(|one| matches!(one.op, Op::Gap { .. })),
        tracked: count(|one| one.kind == Kind::Ok && matches!(one.op, Op::Track { .. })),
        presence_events: count(|one| matches!(one.op, Op::Presence(_))),
        faults: faults.into_iter().map(|(kind, count)| (kind.to_owned(), count)).collect(),
        met: met.collect(),
        violations,
        counted: Vec::new(),
    }
}

fn gaps(history: &[Record], wanted: &str, wanted_certain: bool) -> u64 {
    let is_wanted = |record: &&Record| matches!(&record.op, Op::Gap { reason, certain, .. } if reason == wanted && *certain == wanted_certain);
    history.iter().filter(is_wanted).count() as u64
}

/// Adds up the values of `metric` on a metrics page, for label sets that contain `label`.
fn sum(page: &str, metric: &str, label: &str) -> u64 {
    let rows = page.lines().filter(|line| {
        let rest = line.strip_prefix(metric).unwrap_or_default();
        rest.starts_with(['{', ' ']) && line.contains(label)
    });
    rows.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum::<f64>() as u64
}

fn hash(history: &[Record]) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325;
    for record in history {
        for byte in format!("{record:?}").bytes() {
            hash = rng::mix(hash ^ u64::from(byte));
        }
    }
    hash
}
