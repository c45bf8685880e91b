//! Measures the CPU time of the servers, of this load generator and of all other processes.

use cluster_tests::process::Process;
use waxwing::cli::bench::measure::{CpuCost, CpuReading};
use waxwing_runtime::supervise::Clock;

/// Ticks per second in `/proc`. This value is the same on every Linux system.
const TICKS: f64 = 100.0;

/// CPU time used until one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reading {
    cpu: CpuReading,
    machine_s: f64,
}

/// CPU time between two readings.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cost {
    pub(crate) cpu: CpuCost,
    /// CPU seconds of all other processes.
    others_s: Option<f64>,
}

impl Reading {
    pub(crate) fn take(clock: Clock, servers: &[Process]) -> Self {
        let servers_s = servers.iter().map(|server| process_s(server.id())).sum();
        Self { cpu: CpuReading::now(clock, servers_s), machine_s: machine_s() }
    }

    pub(crate) fn since(&self, earlier: &Self) -> Cost {
        let cpu = self.cpu.since(&earlier.cpu);
        let machine_s = self.machine_s - earlier.machine_s;
        let others_s = cpu.servers_s.map(|servers_s| (machine_s - servers_s - cpu.own_s).max(0.0));
        Cost { cpu, others_s }
    }
}

impl Cost {
    pub(crate) fn others_cores(&self) -> Option<f64> {
        self.others_s.map(|cpu_s| self.cpu.cores(cpu_s))
    }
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

pub(crate) fn resident_bytes(servers: &[Process]) -> f64 {
    servers.iter().filter_map(Process::resident_bytes).sum::<u64>() as f64
}
