//! Lets a join that reads history settle in the round of its subscribe.
//!
//! The requests for a summary and for a marker follow the interest in the same write. If a peer's
//! answer is missing or proves too little, the join takes the separate steps of `Router::settled`.
//!
//! Invariant: a marker is valid only if the barrier of the join's interest is ahead of it.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use tokio::sync::oneshot;
use waxwing_base::types::{NodeName, Topic};
use waxwing_pubsub::history::{Since, Start};

use super::super::Router;
use super::super::codec::{Control, control};
use super::super::pending_requests::PendingRequest;
use super::Join;
use super::codec::{self, Call, Read};
use super::summaries::Summaries;

/// Further topics of a round get no summary.
const TOPICS_MAX: usize = 500;

/// Ends when the peers have answered a round. `None` if the answers don't settle this node.
pub(super) type Round = Shared<BoxFuture<'static, Option<Arc<Summaries>>>>;

/// The round that new joins share, until it is sent.
#[derive(Debug)]
pub(super) struct NextRound {
    /// Each with its place in the request.
    topics: HashMap<Topic, usize>,
    request: Vec<(Topic, Since)>,
    /// The version of the interest that has all subscriptions of the round.
    version: u64,
    sent: oneshot::Sender<SentRound>,
    round: Round,
}

#[derive(Debug)]
struct SentRound {
    topics: HashMap<Topic, usize>,
    version: u64,
    ended: Vec<Start>,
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
        let mut next = self.history.next_round.lock();
        let next = next.get_or_insert_with(|| {
            let ((sent, is_sent), router) = (oneshot::channel(), self.this.clone());
            let round = async move {
                let sent = is_sent.await.ok()?;
                router.upgrade()?.finish_round(sent).await
            };
            let (topics, request) = (HashMap::new(), Vec::new());
            NextRound { topics, request, version, sent, round: round.boxed().shared() }
        });
        next.version = next.version.max(version);
        for join in joins.iter_mut().filter(|join| join.reads()) {
            join.round = Some(next.round.clone());
            if next.topics.len() < TOPICS_MAX && !next.topics.contains_key(&join.topic) {
                next.topics.insert(join.topic.clone(), next.request.len());
                next.request.push((join.topic.clone(), Since::Last(1)));
            }
        }
        true
    }

    /// Queues the requests of the next round. The caller wakes the links.
    pub(crate) fn send_history_round(&self) {
        let Some(next) = self.history.next_round.lock().take() else { return };
        let NextRound { topics, request, version, sent, .. } = next;
        let markers = self.syncs.issue();
        let (ticket, summaries) = (markers.number, self.summaries.issue_as(markers.number));
        let ended = self.starts_read_from_copies();
        let read = Call::Read(Read { topics: request, ended: ended.clone(), bytes_max: 0 });
        let payload = codec::call(&read, self.clock.now());
        let with_summary = control(&Control::SummaryWanted { ticket, payload });
        let mut recipients = Vec::new();
        for peer in self.peers().iter().filter(|peer| !peer.is_slow()) {
            if let Some(up) = &peer.state.lock().inward
                && up.source.queue_after_interest(&with_summary)
            {
                markers.expect(&peer.name);
                recipients.push(peer.name.clone());
            }
        }
        let _ = sent.send(SentRound { topics, version, ended, recipients, markers, summaries });
    }

    async fn finish_round(&self, sent: SentRound) -> Option<Arc<Summaries>> {
        let SentRound { topics, version, ended, recipients, markers, summaries } = sent;
        let ticket = markers.number;
        let mut markers = markers.answers(&recipients, self.confirm_limit()).await;
        markers.retain(|(_, marker)| marker.is_some_and(|(barrier, _)| barrier >= Some(version)));
        let live = self.live_origins();
        let has_marker =
            |origin: &Arc<str>| markers.iter().any(|(peer, _)| *peer.as_str() == **origin);
        let is_settled = live.iter().all(has_marker)
            && self.registry.history().progress.lock().is_settled(ticket, &live);
        // A summary arrives ahead of its marker.
        let answers = summaries.arrived().into_iter().filter_map(|(peer, answer)| {
            Some((peer, codec::parse_reply(answer?.0, &self.hasher).ok()?))
        });
        is_settled.then(|| Arc::new(Summaries::new(topics, ended, answers)))
    }
}
