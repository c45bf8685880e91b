//! CPU time and memory of the nodes during a benchmark, as the nodes report them.

use waxwing_runtime::supervise::Clock;

use super::codec::Node;
use super::measure::{CpuCost, CpuReading};

#[derive(Debug)]
pub(super) struct Nodes {
    nodes: Vec<Node>,
    clock: Clock,
}

/// Counters at one moment. Sums over the nodes are `None` if any node did not report its value.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading {
    cpu: CpuReading,
    pub(super) nodes_rss: Option<f64>,
}

impl Nodes {
    pub(super) fn new(nodes: Vec<Node>, clock: Clock) -> Self {
        Self { nodes, clock }
    }

    pub(super) async fn read(&self) -> Reading {
        let (mut cpu_s, mut rss) = (Some(0.0), Some(0.0));
        for node in &self.nodes {
            let status = node.status().await;
            let field = |name: &str| status.as_ref().and_then(|s| s.pointer(name)?.as_f64());
            cpu_s = cpu_s.zip(field("/node/cpu_s")).map(|(sum, one)| sum + one);
            rss = rss.zip(field("/node/rss_bytes")).map(|(sum, one)| sum + one);
        }
        Reading { cpu: CpuReading::now(self.clock, cpu_s), nodes_rss: rss }
    }
}

impl Reading {
    pub(super) fn since(&self, earlier: &Self) -> CpuCost {
        self.cpu.since(&earlier.cpu)
    }
}
