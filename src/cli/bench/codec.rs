//! Reads a node's status during a benchmark.

use std::time::Duration;

use http::HeaderMap;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use waxwing_proto::v1;
use waxwing_proto::v1::admin_client::AdminClient;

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
    pub(super) async fn status(&self) -> Option<serde_json::Value> {
        let mut request = tonic::Request::new(v1::StatusRequest {});
        *request.metadata_mut() = MetadataMap::from_headers(self.metadata.clone());
        let mut admin = self.admin.clone();
        let response = tokio::time::timeout(TIMEOUT, admin.status(request)).await.ok()?.ok()?;
        serde_json::from_str(&response.into_inner().json).ok()
    }
}
