//! One watcher of the overview.

use std::sync::Arc;

use waxwing_broker::View;
use waxwing_runtime::supervise::Shutdown;

use super::rounds::{Round, Rounds, encode};
use crate::StatusHandle;

/// Receives the rounds that have the namespace of its view.
#[derive(Debug)]
pub(super) struct Watcher {
    status: StatusHandle,
    view: View,
    rounds: Rounds,
    has_first: bool,
    /// All sessions have ended. The port waits for its streams.
    ended: Shutdown,
}

impl StatusHandle {
    pub(super) fn watcher(&self, view: View) -> Watcher {
        // Before the task starts, so that its first round has the namespace.
        if let Some(namespace) = view.namespace() {
            self.shared.overviews.enter(namespace);
        }
        let ended = self.shared.deps.broker.drain_signals().sessions_ended.clone();
        Watcher { status: self.clone(), view, rounds: self.rounds(), has_first: false, ended }
    }
}

impl Watcher {
    /// The next round. The first one can be up to a second old. `None` if the node has drained.
    pub(super) async fn round(&mut self) -> Option<Arc<Round>> {
        let Self { view, rounds, has_first, ended, .. } = self;
        let next = async {
            if *has_first {
                rounds.changed().await.ok()?;
            }
            let has_view =
                |round: &Option<Arc<Round>>| round.as_ref().is_some_and(|round| round.has(view));
            let round = rounds.wait_for(has_view).await.ok()?.clone();
            *has_first = true;
            round
        };
        tokio::select! {
            biased;
            () = ended.cancelled() => None,
            round = next => round,
        }
    }

    /// The next document. The first one has `past`.
    pub(super) async fn document(&mut self) -> Option<Arc<str>> {
        let is_first = !self.has_first;
        let round = self.round().await?;
        Some(if is_first {
            encode(&round.overview(&self.view))
        } else {
            round.document(&self.view)
        })
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        if let Some(namespace) = self.view.namespace() {
            self.status.shared.overviews.leave(namespace);
        }
    }
}
