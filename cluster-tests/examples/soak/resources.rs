//! The memory, tasks and open files of the node that is never killed.
//!
//! Invariant: each sample is from the end of a round, when no client is connected.

use std::time::Duration;

use cluster_tests::cluster::Node;
use serde::Serialize;

/// A run needs this many samples for a verdict: two for each third.
pub(crate) const SAMPLES_MIN: usize = 6;
const ANSWERED_WITHIN: Duration = Duration::from_secs(30);

#[derive(Debug, Serialize)]
pub(crate) struct Resource {
    pub(crate) name: &'static str,
    pub(crate) samples: Vec<u64>,
    #[serde(skip)]
    metric: &'static str,
    /// The divisor from the metric to a sample.
    #[serde(skip)]
    unit: f64,
    /// The largest tolerated rise from one third of the run to the next.
    #[serde(skip)]
    tolerance: u64,
}

impl Resource {
    /// Whether the lowest sample rises from each third of the run to the next. So neither a peak
    /// nor a cache that fills once is growth.
    pub(crate) fn keeps_growing(&self) -> bool {
        let count = self.samples.len();
        let lowest = |third: usize| {
            let samples = &self.samples[third * count / 3..(third + 1) * count / 3];
            samples.iter().min().copied().unwrap_or_default()
        };
        count >= SAMPLES_MIN && (0..2).all(|it| lowest(it + 1) > lowest(it) + self.tolerance)
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct Resources(pub(crate) [Resource; 3]);

impl Default for Resources {
    fn default() -> Self {
        let resource = |name, metric, unit, tolerance| Resource {
            name,
            samples: Vec::new(),
            metric,
            unit,
            tolerance,
        };
        Self([
            resource("memory in KiB", "process_resident_memory_bytes", 1024.0, 2048),
            resource("tasks", "waxwing_tasks", 1.0, 1),
            resource("open files", "process_open_fds", 1.0, 1),
        ])
    }
}

impl Resources {
    pub(crate) async fn sample(&mut self, node: &Node) -> anyhow::Result<()> {
        let metrics = tokio::time::timeout(ANSWERED_WITHIN, node.metrics()).await??;
        for Resource { samples, metric, unit, .. } in &mut self.0 {
            let value = metrics.sum(metric, &[]);
            anyhow::ensure!(value > 0.0, "/metrics lacks {metric}");
            samples.push((value / *unit) as u64);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_rise_is_growth() {
        for (samples, is_growth) in [
            (&[50, 51, 52, 53, 54, 55][..], true),
            (&[50, 90, 51, 54, 53, 99, 57, 56, 58], true),
            (&[50, 51, 52, 53, 54], false),
            (&[50, 50, 51, 51, 52, 52], false),
            (&[20, 40, 50, 50, 50, 50], false),
            (&[50, 60, 50, 70, 50, 80], false),
        ] {
            let [_, tasks, _] = Resources::default().0;
            let tasks = Resource { samples: samples.to_vec(), ..tasks };
            assert_eq!(tasks.keeps_growing(), is_growth, "{samples:?}");
        }
    }
}
