//! Connections from clients to nodes, over this machine's network or a simulated one.

use std::fmt;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tonic::transport::Channel;
use waxwing_proto::v1::Hello;

use crate::client::{Client, ClientError, channel};
use crate::history::Recorder;

pub type Connecting = BoxFuture<'static, Result<Channel, ClientError>>;

/// Connects clients to nodes, by index.
pub trait NodeConnector: fmt::Debug + Send + Sync {
    fn connect(&self, node: usize) -> Connecting;
}

/// Names of the nodes and a way to connect to them.
#[derive(Debug, Clone)]
pub struct Nodes {
    pub connector: Arc<dyn NodeConnector>,
    /// By index.
    pub names: Arc<Vec<String>>,
}

impl Nodes {
    /// Connects to a node and opens an attachment. `attachment` is its number in the history.
    pub async fn attach(
        &self,
        node: usize,
        name: &str,
        attachment: u32,
        hello: Hello,
        recorder: &Recorder,
    ) -> Result<Client, ClientError> {
        Client::over(self.connector.connect(node).await?, name, attachment, hello, recorder).await
    }
}

/// `host:port` of each node.
#[derive(Debug)]
pub struct Addresses(pub Vec<String>);

impl NodeConnector for Addresses {
    fn connect(&self, node: usize) -> Connecting {
        let address = self.0[node].clone();
        Box::pin(async move { channel(&address).await })
    }
}
