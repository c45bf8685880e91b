//! CPU time and memory of the nodes during a benchmark, as the nodes report them.

use std::time::Duration;

use http::HeaderMap;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use waxwing_proto::v1;
use waxwing_proto::v1::admin_client::AdminClient;
use waxwing_runtime::supervise::Clock;

use super::measure::{CpuCost, CpuReading};

const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone)]
pub(super) struct Node {
    admin: AdminClient<Channel>,
    metadata: HeaderMap,
}

impl Node {
    /// `channel` must not carry the load, which would delay the answers.
    pub(super) fn new(channel: Channel, metadata: HeaderMap) -> Self {
        Self { admin: AdminClient::new(channel), metadata }
    }

    /// Returns the document of `/status`, or `None` if the node does not answer.
    async fn status(&self) -> Option<serde_json::Value> {
        let mut request = tonic::Request::new(v1::StatusRequest {});
        *request.metadata_mut() = MetadataMap::from_headers(self.metadata.clone());
        let mut admin = self.admin.clone();
        let response = tokio::time::timeout(TIMEOUT, admin.status(request)).await.ok()?.ok()?;
        serde_json::from_str(&response.into_inner().json).ok()
    }
}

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
