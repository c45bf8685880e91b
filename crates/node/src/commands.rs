//! Commands that fronts can give to the node.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::mpsc;
use waxwing_base::types::NodeName;
use waxwing_membership::MembershipHandle;
use waxwing_runtime::supervise::{DrainStep, NodeCommands};

use super::drain::DrainRun;
use super::log_level::LogLevels;

#[derive(Debug)]
pub(super) struct Commands {
    pub(super) membership: MembershipHandle,
    pub(super) drain_run: Arc<DrainRun>,
    pub(super) log: LogLevels,
}

impl NodeCommands for Commands {
    fn join(&self, seeds: Vec<String>) -> BoxFuture<'_, Result<Vec<NodeName>, String>> {
        Box::pin(
            async move { self.membership.join(seeds).await.map_err(|error| format!("{error:#}")) },
        )
    }

    fn drain(
        &self,
        grace: Duration,
        steps: mpsc::Sender<DrainStep>,
    ) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            self.drain_run.drain(grace, steps).await;
            Ok(())
        })
    }

    fn leave(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            self.drain_run.leave().await;
            Ok(())
        })
    }

    fn set_log_level(&self, level: &str, for_time: Option<Duration>) -> Result<String, String> {
        self.log.set(level, for_time)
    }
}
