//! The memory, tasks and open files of the two nodes that are never killed, and the disk of the one
//! that stores history.
//!
//! Invariant: each sample is from the end of a round, when no client is connected.

use std::time::Duration;

use cluster_tests::cluster::Node;
use serde::Serialize;

use crate::churn::Churn;

/// A run needs this many samples for a verdict: two for each third.
pub(crate) const SAMPLES_MIN: usize = 6;
const ANSWERED_WITHIN: Duration = Duration::from_secs(30);

#[derive(Debug, Serialize)]
pub(crate) struct Resource {
    pub(crate) name: &'static str,
    pub(crate) samples: Vec<u64>,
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
pub(crate) struct Resources(pub(crate) [Resource; 7]);

impl Default for Resources {
    fn default() -> Self {
        let resource = |(name, tolerance)| Resource { name, samples: Vec::new(), tolerance };
        let all = [
            ("memory in KiB", 2048),
            ("tasks", 1),
            ("open files", 1),
            ("churn: memory in KiB", 2048),
            ("churn: tasks", 1),
            ("churn: open files", 1),
            ("churn: disk in KiB", 2048),
        ];
        Self(all.map(resource))
    }
}

impl Resources {
    pub(crate) async fn sample(&mut self, node: &Node, churn: &Churn) -> anyhow::Result<()> {
        let (mixed, churned) = (of_node(node).await?, of_node(churn.survivor()).await?);
        let values = mixed.into_iter().chain(churned).chain([churn.disk_bytes()? >> 10]);
        self.0.iter_mut().zip(values).for_each(|(resource, value)| resource.samples.push(value));
        Ok(())
    }
}

/// Memory in KiB, tasks and open files.
async fn of_node(node: &Node) -> anyhow::Result<[u64; 3]> {
    let metrics = tokio::time::timeout(ANSWERED_WITHIN, node.metrics()).await??;
    let names = ["process_resident_memory_bytes", "waxwing_tasks", "process_open_fds"];
    let [memory, tasks, files] = names.map(|name| metrics.sum(name, &[]) as u64);
    anyhow::ensure!(memory > 0 && tasks > 0 && files > 0, "/metrics lacks one of {names:?}");
    Ok([memory >> 10, tasks, files])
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
            let [_, tasks, ..] = Resources::default().0;
            let tasks = Resource { samples: samples.to_vec(), ..tasks };
            assert_eq!(tasks.keeps_growing(), is_growth, "{samples:?}");
        }
    }
}
