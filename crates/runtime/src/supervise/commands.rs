//! Commands for the complete node. The `node` module implements them, and the fronts call them.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::mpsc;
use waxwing_base::types::NodeName;

pub trait NodeCommands: Send + Sync + 'static {
    /// Sends gossip to these seeds at once. Returns the names of the members that are then known,
    /// this node included.
    fn join(&self, seeds: Vec<String>) -> BoxFuture<'_, Result<Vec<NodeName>, String>>;
    /// Refuses new clients, moves the existing ones to other nodes, and then stops the node. Sends
    /// each step when it begins. A second call follows the drain that runs.
    fn drain(
        &self,
        grace: Duration,
        steps: mpsc::Sender<DrainStep>,
    ) -> BoxFuture<'_, Result<(), String>>;
    /// Stops the node at once, after it has informed the members and closed the attachments.
    fn leave(&self) -> BoxFuture<'_, Result<(), String>>;
    /// Sets the log level and returns the previous one. After `for_time`, if set, the previous
    /// level returns.
    fn set_log_level(&self, level: &str, for_time: Option<Duration>) -> Result<String, String>;
}

#[derive(Debug, Clone)]
pub struct DrainStep {
    pub step: &'static str,
    pub detail: String,
    pub done: bool,
}

pub type SharedCommands = Arc<dyn NodeCommands>;
