//! Records the values of all metrics, and renders them for Prometheus.
//!
//! A process has one recorder. If several nodes share a process, as in tests, counters cover all of
//! them. Gauges describe the node whose page is requested. The page then starts with a note about
//! this.

use std::fmt::Write as _;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use parking_lot::Mutex;

use super::{Kind, ProcessUsage, TABLE};
use crate::log;

/// Upper bounds of the histogram buckets, in seconds. They start at a round trip on loopback.
const BUCKETS_S: [f64; 15] = [
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0,
];

#[derive(Debug)]
struct Recorder {
    /// `None` if another library installed a recorder first. That one then receives the values.
    handle: Option<PrometheusHandle>,
    /// Number of nodes in this process.
    exporters: AtomicUsize,
    /// Held while gauges are set and rendered, so that nodes in one process don't mix their gauges.
    scrape: Mutex<()>,
}

static RECORDER: OnceLock<Recorder> = OnceLock::new();

/// Renders the metrics page of one node.
#[derive(Debug)]
pub struct Exporter {
    recorder: &'static Recorder,
}

impl Exporter {
    /// Installs the process's recorder if there is none yet.
    pub fn install() -> Self {
        let recorder = RECORDER.get_or_init(|| Recorder {
            handle: install_recorder(),
            exporters: AtomicUsize::new(0),
            scrape: Mutex::new(()),
        });
        recorder.exporters.fetch_add(1, Ordering::Relaxed);
        Self { recorder }
    }

    /// Renders the page in the Prometheus text format. `refresh` sets the gauges first. The page
    /// has the series of a peer only while `is_member` holds for its name.
    pub fn render(&self, refresh: impl FnOnce(), is_member: impl Fn(&str) -> bool) -> String {
        let _one_at_a_time = self.recorder.scrape.lock();
        refresh();
        let mut page = String::new();
        let nodes = self.recorder.exporters.load(Ordering::Relaxed);
        if nodes > 1 {
            let _ = writeln!(
                page,
                "# {nodes} nodes share this process: counters cover all of them, gauges only this node."
            );
        }
        match &self.recorder.handle {
            Some(handle) => {
                let is_shown = |line: &&str| peer_of(line).is_none_or(&is_member);
                page.extend(handle.render().split_inclusive('\n').filter(is_shown));
            }
            None => page.push_str(
                "# Another metrics recorder in this process has the counters and gauges.\n",
            ),
        }
        add_unused(&mut page);
        add_process(&mut page);
        page
    }

    /// Merges recorded samples into histograms. Without this call, samples accumulate until the
    /// page is rendered.
    pub fn upkeep(&self) {
        if let Some(handle) = &self.recorder.handle {
            handle.run_upkeep();
        }
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        self.recorder.exporters.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The label `peer` of a series. It comes first, and names need no escapes.
fn peer_of(line: &str) -> Option<&str> {
    line.split_once('{')?.1.strip_prefix("peer=\"")?.split('"').next()
}

fn install_recorder() -> Option<PrometheusHandle> {
    let recorder = PrometheusBuilder::new()
        .set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), &BUCKETS_S)
        .expect("the list of buckets is not empty")
        .build_recorder();
    let handle = recorder.handle();
    if metrics::set_global_recorder(recorder).is_err() {
        log::warn!("another metrics recorder is installed; /metrics shows only process_* metrics");
        return None;
    }
    for metric in TABLE {
        match metric.kind {
            Kind::Counter => metrics::describe_counter!(metric.name, metric.help),
            Kind::Gauge => metrics::describe_gauge!(metric.name, metric.help),
            Kind::Histogram => metrics::describe_histogram!(metric.name, metric.help),
        }
        if metric.kind == Kind::Counter && metric.labels.is_empty() {
            metrics::counter!(metric.name).increment(0);
        }
    }
    Some(handle)
}

/// Adds the metrics that have no value yet, so that the page lists every metric.
fn add_unused(page: &mut String) {
    for metric in TABLE {
        if !page.contains(&format!("# TYPE {} ", metric.name)) {
            add_head(page, metric.name, metric.kind, metric.help);
        }
    }
}

fn add_head(page: &mut String, name: &str, kind: Kind, help: &str) {
    let _ = writeln!(page, "# HELP {name} {help}\n# TYPE {name} {}", kind.as_str());
}

/// Adds the standard `process_*` metrics that this operating system provides.
fn add_process(page: &mut String) {
    let process = ProcessUsage::read();
    let count = |n: Option<u64>| n.map(|n| n as f64);
    let rows = [
        (
            "process_cpu_seconds_total",
            Kind::Counter,
            process.cpu_seconds,
            "User and system CPU time.",
        ),
        ("process_open_fds", Kind::Gauge, count(process.open_fds), "Open file descriptors."),
        ("process_max_fds", Kind::Gauge, count(process.max_fds), "Limit of open file descriptors."),
        (
            "process_virtual_memory_bytes",
            Kind::Gauge,
            count(process.virtual_bytes),
            "Virtual memory.",
        ),
        (
            "process_resident_memory_bytes",
            Kind::Gauge,
            count(process.resident_bytes),
            "Resident memory.",
        ),
        (
            "process_start_time_seconds",
            Kind::Gauge,
            count(process.start_seconds),
            "Start time, in seconds since 1970.",
        ),
        ("process_threads", Kind::Gauge, count(process.threads), "Threads."),
    ];
    for (name, kind, value, help) in rows {
        if let Some(value) = value {
            add_head(page, name, kind, help);
            let _ = writeln!(page, "{name} {value}");
        }
    }
}
