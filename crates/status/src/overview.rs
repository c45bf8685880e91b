//! One document about the whole cluster, made every second while an operator watches.
//!
//! - Every node keeps `samples` of its counters. Without watchers, nodes do nothing else.
//! - The first watcher starts the task in `rounds`. Each second, the task requests the `summary` of
//!   all nodes, and `merge` makes the document. All watchers of this node share it. The task ends
//!   soon after the last watcher.
//!
//! Invariants:
//!
//! - The time for a summary depends only on the number of members. It visits no topics, sessions or
//!   tasks. Values that need such a visit come from the last regular one. `servers` limits the
//!   share of time for its own visits.
//! - A node that does not answer delays the document by `ANSWER_MAX` at most.
//! - A watcher with the view of one namespace gets no figure of another one.

pub(super) mod document;
mod headline;
mod merge;
mod namespaces;
mod past;
mod rounds;
pub(super) mod samples;
mod servers;
pub(super) mod summary;
#[cfg(test)]
mod tests;
mod watcher;

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{Stream, stream};
use waxwing_base::types::Namespace;
use waxwing_broker::View;

use super::StatusHandle;
use super::peers::{Call, Reply};
use document::Overview;
use merge::{NodeAnswer, OverviewInputs};
pub(super) use namespaces::WatchedNamespaces;
pub(super) use rounds::Overviews;
use rounds::Round;
pub(super) use servers::ServerCache;

/// The document has no figures of a node that answers later.
const ANSWER_MAX: Duration = Duration::from_millis(700);

/// An `Overview` as JSON, every second. The stream ends when the node has drained.
pub type OverviewStream = Pin<Box<dyn Stream<Item = Arc<str>> + Send>>;

impl StatusHandle {
    /// Sends the state of all nodes every second. The first document has `past`.
    pub fn watch_overview(&self, view: View) -> OverviewStream {
        Box::pin(stream::unfold(self.watcher(view), |mut watcher| async move {
            let document = watcher.document().await?;
            Some((document, watcher))
        }))
    }

    /// The state of all nodes now, with `past`.
    pub fn overview<'a>(&'a self, view: &'a View) -> BoxFuture<'a, Overview> {
        // The box keeps each caller's crate from compiling the calls to peers again.
        Box::pin(async move {
            // Callers share the rounds, so frequent requests cost the other nodes no more.
            if let Some(round) = self.watcher(view.clone()).round().await {
                return round.overview(view);
            }
            // This node has drained.
            let namespaces: Vec<_> = view.namespace().cloned().into_iter().collect();
            let collected = self.collect(true, &namespaces).await;
            Round::first(collected, namespaces).overview(view)
        })
    }

    /// Requests the summaries of all nodes.
    async fn collect(&self, with_past: bool, namespaces: &[Namespace]) -> OverviewInputs {
        let names = namespaces.iter().map(ToString::to_string).collect();
        let call = Call::Summary { with_past, namespaces: names };
        let time_ms = self.shared.deps.clock.unix_ms();
        let replies = self.call_peers_timed(&call, ANSWER_MAX).await;
        // After the calls, so that the report shows a node that has died meanwhile as down.
        let (report, summary) = self.report_and_summary(with_past, namespaces);
        let me =
            NodeAnswer { name: report.node.name.clone(), summary: Ok((summary, Duration::ZERO)) };
        let answers = replies.into_iter().map(|(peer, reply)| {
            let summary = reply.and_then(|(reply, took)| match reply {
                Reply::Summary(summary) => Ok((*summary, took)),
                _ => Err("its answer belongs to another call".to_owned()),
            });
            NodeAnswer { name: peer.to_string(), summary }
        });
        let answers: Vec<_> = std::iter::once(me).chain(answers).collect();
        let followed = self.followed_topics(&answers);
        OverviewInputs { report, answers, time_ms, followed }
    }

    /// Those of the busy topics that an operator follows on this node.
    fn followed_topics(&self, answers: &[NodeAnswer]) -> BTreeSet<(String, String)> {
        let hasher = self.shared.deps.router.hasher();
        let summaries = answers.iter().filter_map(|answer| answer.summary.as_ref().ok());
        let loads = summaries.flat_map(|(summary, _)| {
            let of_namespaces = summary.namespaces.values().flat_map(|one| &one.topics);
            summary.topics.iter().chain(of_namespaces)
        });
        let names: BTreeSet<_> = loads.map(|load| (&load.namespace, &load.topic)).collect();
        let is_followed = |(namespace, name): &(&String, &String)| {
            let namespace = Namespace::parse(namespace).ok();
            let topic = namespace.and_then(|own| hasher.topic(&own, name, usize::MAX).ok());
            topic.is_some_and(|topic| self.followers(&topic) > 0)
        };
        let followed = names.into_iter().filter(is_followed);
        followed.map(|(namespace, name)| (namespace.clone(), name.clone())).collect()
    }
}
