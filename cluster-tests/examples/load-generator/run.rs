//! What the measured loads share: the servers, and their CPU time and memory. The generator reads
//! these itself, so that they cover the same time as its count of messages.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use cluster_tests::process::resident_bytes;
use waxwing::cli::bench::measure::{CpuCost, CpuReading};
use waxwing_runtime::supervise::Clock;

pub(crate) const WARM_UP: Duration = Duration::from_millis(500);
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
/// Ticks per second in `/proc`. This value is the same on every Linux system.
const TICKS: f64 = 100.0;

pub(crate) type Figures = BTreeMap<&'static str, f64>;

#[derive(Debug, clap::Args)]
pub(crate) struct Run {
    /// Addresses of the servers
    #[arg(long, required = true, value_delimiter = ',')]
    pub(crate) servers: Vec<SocketAddr>,
    /// Process ids of the servers
    #[arg(long, required = true, value_delimiter = ',')]
    pids: Vec<u32>,
    /// Duration of the measurement, after the warm-up
    #[arg(long)]
    seconds: u64,
    #[arg(skip = Clock::new())]
    pub(crate) clock: Clock,
}

impl Run {
    pub(crate) const fn duration(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }

    pub(crate) fn read(&self) -> Reading {
        let servers_s = self.pids.iter().copied().map(process_s).sum();
        Reading { cpu: CpuReading::now(self.clock, servers_s), machine_s: machine_s() }
    }

    pub(crate) fn resident_bytes(&self) -> f64 {
        self.pids.iter().copied().filter_map(resident_bytes).sum::<u64>() as f64
    }
}

/// CPU time used until one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reading {
    cpu: CpuReading,
    machine_s: f64,
}

/// CPU time between two readings.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cost {
    cpu: CpuCost,
    /// CPU seconds of all other processes.
    others_s: Option<f64>,
}

impl Reading {
    pub(crate) fn since(&self, earlier: &Self) -> Cost {
        let cpu = self.cpu.since(&earlier.cpu);
        let machine_s = self.machine_s - earlier.machine_s;
        let others_s = cpu.servers_s.map(|servers_s| (machine_s - servers_s - cpu.own_s).max(0.0));
        Cost { cpu, others_s }
    }
}

impl Cost {
    pub(crate) fn per_second(&self, count: u64) -> f64 {
        count as f64 / self.cpu.wall.as_secs_f64()
    }

    /// The figures of a time in which `count` messages arrived.
    pub(crate) fn of_deliveries(&self, count: u64) -> Figures {
        known([
            ("cpu_us_per_delivery", self.cpu.servers_us_each(count)),
            ("server_cores", self.cpu.servers_cores()),
            ("generator_cores", Some(self.cpu.own_cores())),
            ("others_cores", self.others_s.map(|cpu_s| self.cpu.cores(cpu_s))),
        ])
    }

    /// The figures of a time in which `count` connections opened, which need `bytes` of memory.
    pub(crate) fn of_connections(&self, count: usize, bytes: f64) -> Figures {
        known([
            ("opened_per_s", Some(self.per_second(count as u64))),
            ("open_cpu_us", self.cpu.servers_us_each(count as u64)),
            ("rss_bytes_per_connection", Some(bytes / count as f64)),
        ])
    }
}

fn known<const N: usize>(figures: [(&'static str, Option<f64>); N]) -> Figures {
    figures.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

/// Returns `utime` and `stime` of `/proc/PID/stat`, or `None` if the process has ended.
fn process_s(id: u32) -> Option<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
    // The process name in parentheses may contain spaces.
    let (_, fields) = stat.rsplit_once(')')?;
    let ticks = fields.split_whitespace().skip(11).take(2).map(|ticks| ticks.parse::<f64>().ok());
    Some(ticks.sum::<Option<f64>>()? / TICKS)
}

/// Returns the user, nice, system, irq and softirq time of all processors.
fn machine_s() -> f64 {
    let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
    let fields = stat.lines().next().unwrap_or_default().split_whitespace().skip(1);
    let ticks = fields.enumerate().filter(|(i, _)| matches!(i, 0..=2 | 5..=6));
    ticks.filter_map(|(_, ticks)| ticks.parse::<f64>().ok()).sum::<f64>() / TICKS
}

#[expect(clippy::disallowed_methods, reason = "paces a load")]
pub(crate) fn pause(time: Duration) {
    std::thread::sleep(time);
}
