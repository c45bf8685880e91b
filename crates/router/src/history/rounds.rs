//! Lets a join that reads history settle in the round of its subscribe.
//!
//! The requests for a summary and for a marker follow the interest in the same write. If a peer's
//! answer is missing or proves too little, the join takes the separate steps of `settled`.
//!
//! Invariant: a marker is valid only if the barrier of the join's interest is ahead of it.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use tokio::sync::oneshot;
use waxwing_base::types::{NodeName, Topic};
use waxwing_history::{Join, Round, Summaries};

use super::super::Router;
use super::super::codec::{Control, control};
use super::super::pending_requests::PendingRequest;

/// Further topics of a round get no summary.
const TOPICS_MAX: usize = 500;

/// The round that new joins share, until it is sent.
#[derive(Debug)]
pub(super) struct NextRound {
    topics: HashSet<Topic>,
    /// The same topics, in the order of their joins.
    request: Vec<Topic>,
    /// The version of the interest that has all subscriptions of the round.
    version: u64,
    sent: oneshot::Sender<SentRound>,
    round: Round,
}

#[derive(Debug)]
struct SentRound {
    wanted: Summaries,
    version: u64,
    recipients: Vec<NodeName>,
    markers: PendingRequest<Option<u64>>,
    summaries: PendingRequest<Bytes>,
}

impl Router {
    /// Adds the joins that read history to the next round. Call it when the interest has their
    /// topics. Returns whether the caller has to wake the links.
    pub(crate) fn add_to_round(&self, joins: &mut [Join]) -> bool {
        if !joins.iter().any(Join::reads) || self.peers.read().is_empty() {
            return false;
        }
        let version = self.interest.lock().version();
        let mut next = self.history_links.next_round.lock();
        let next = next.get_or_insert_with(|| {
            let ((sent, is_sent), router) = (oneshot::channel(), self.this.clone());
            let round = async move {
                let sent = is_sent.await.ok()?;
                router.upgrade()?.finish_round(sent).await
            };
            let (topics, request) = (HashSet::new(), Vec::new());
            NextRound { topics, request, version, sent, round: round.boxed().shared() }
        });
        next.version = next.version.max(version);
        for join in joins.iter_mut().filter(|join| join.reads()) {
            join.round = Some(next.round.clone());
            if next.topics.len() < TOPICS_MAX && next.topics.insert(join.topic.clone()) {
                next.request.push(join.topic.clone());
            }
        }
        true
    }

    /// Queues the requests of the next round. The caller wakes the links.
    pub(crate) fn send_history_round(&self) {
        let Some(next) = self.history_links.next_round.lock().take() else { return };
        let NextRound { request, version, sent, .. } = next;
        let markers = self.requests.syncs.issue();
        let (ticket, summaries) =
            (markers.number, self.requests.summaries.issue_as(markers.number));
        let (payload, wanted) = self.history.request_summaries(request);
        let with_summary = control(&Control::SummaryWanted { ticket, payload, may_omit: true });
        let mut recipients = Vec::new();
        for peer in self.peers.all().iter().filter(|peer| !peer.is_slow()) {
            if let Some(up) = &peer.state.lock().inward
                && up.source.queue_after_interest(&with_summary)
            {
                markers.expect(&peer.name);
                recipients.push(peer.name.clone());
            }
        }
        let _ = sent.send(SentRound { wanted, version, recipients, markers, summaries });
    }

    async fn finish_round(&self, sent: SentRound) -> Option<Arc<Summaries>> {
        let SentRound { wanted, version, recipients, markers, summaries } = sent;
        let ticket = markers.number;
        let mut markers = markers.answers(&recipients, self.confirm_limit()).await;
        markers.retain(|(_, marker)| marker.is_some_and(|(barrier, _)| barrier >= Some(version)));
        let marked = markers.into_iter().map(|(peer, _)| peer).collect();
        // A summary arrives ahead of its marker.
        let answers =
            summaries.arrived().into_iter().filter_map(|(peer, answer)| Some((peer, answer?.0)));
        self.history.settle_round(wanted, ticket, &marked, answers)
    }
}
