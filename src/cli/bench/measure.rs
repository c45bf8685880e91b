//! CPU accounting and figures of load generators. `waxwing bench` and the example
//! `load-generator` of `cluster-tests` share them.

use std::time::Duration;

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use waxwing_base::types::Time;
use waxwing_runtime::supervise::Clock;

use crate::cli::output::thousands;

/// CPU seconds of this process.
fn own_cpu_s() -> f64 {
    getrusage(UsageWho::RUSAGE_SELF).map_or(0.0, |usage| {
        (usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e6
    })
}

/// CPU time that the load generator and the servers have used until one moment.
#[derive(Debug, Clone, Copy)]
pub struct CpuReading {
    at: Time,
    own_s: f64,
    servers_s: Option<f64>,
}

/// CPU time between two readings.
#[derive(Debug, Clone, Copy)]
pub struct CpuCost {
    pub wall: Duration,
    pub own_s: f64,
    pub servers_s: Option<f64>,
}

impl CpuReading {
    /// `servers_s` has the CPU seconds of all servers. It is `None` if one of them is unknown.
    pub fn now(clock: Clock, servers_s: Option<f64>) -> Self {
        Self { at: clock.now(), own_s: own_cpu_s(), servers_s }
    }

    pub fn since(&self, earlier: &Self) -> CpuCost {
        CpuCost {
            wall: self.at - earlier.at,
            own_s: self.own_s - earlier.own_s,
            servers_s: self.servers_s.zip(earlier.servers_s).map(|(now, then)| now - then),
        }
    }
}

impl CpuCost {
    /// Average number of cores that a CPU time of `cpu_s` seconds kept busy.
    pub fn cores(&self, cpu_s: f64) -> f64 {
        cpu_s / self.wall.as_secs_f64().max(1e-9)
    }

    pub fn own_cores(&self) -> f64 {
        self.cores(self.own_s)
    }

    pub fn servers_cores(&self) -> Option<f64> {
        self.servers_s.map(|cpu_s| self.cores(cpu_s))
    }

    /// CPU microseconds of the servers, divided by `count`.
    pub fn servers_us_each(&self, count: u64) -> Option<f64> {
        self.servers_s.filter(|_| count > 0).map(|cpu_s| cpu_s * 1e6 / count as f64)
    }
}

/// Returns 0 if there are no values. `sorted` must be in ascending order.
pub fn median(sorted: &[f64]) -> f64 {
    match sorted.len() {
        0 => 0.0,
        len if len.is_multiple_of(2) => f64::midpoint(sorted[len / 2 - 1], sorted[len / 2]),
        len => sorted[len / 2],
    }
}

/// Formats a measured value for people. A value that was not measured is `-`.
pub fn format_figure(value: Option<f64>) -> String {
    match value {
        None => "-".to_owned(),
        Some(value) if value >= 1_000.0 => thousands(value.round() as u64),
        Some(value) if value >= 10.0 => format!("{value:.1}"),
        Some(value) => format!("{value:.3}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cost_is_the_difference_of_two_readings() {
        let reading =
            |at, own_s, servers_s| CpuReading { at: Time::from_micros(at), own_s, servers_s };
        let earlier = reading(1_000_000, 1.0, Some(3.0));
        let cost = reading(3_000_000, 2.0, Some(7.0)).since(&earlier);
        assert_eq!((cost.own_cores(), cost.servers_cores()), (0.5, Some(2.0)));
        assert_eq!((cost.servers_us_each(8), cost.servers_us_each(0)), (Some(500_000.0), None));
        let unknown = reading(3_000_000, 2.0, None).since(&earlier);
        assert_eq!((unknown.servers_cores(), unknown.servers_us_each(8)), (None, None));
    }

    #[test]
    fn median_of_odd_and_even_counts() {
        for (sorted, expected) in
            [(&[1.0, 2.0, 9.0][..], 2.0), (&[1.0, 2.0, 4.0, 9.0], 3.0), (&[], 0.0)]
        {
            assert_eq!(median(sorted), expected, "{sorted:?}");
        }
    }

    #[test]
    fn figures_have_few_digits() {
        for (value, text) in [
            (None, "-"),
            (Some(0.0584), "0.058"),
            (Some(9.126), "9.126"),
            (Some(226.44), "226.4"),
            (Some(8_263_000.4), "8,263,000"),
        ] {
            assert_eq!(format_figure(value), text);
        }
    }
}
