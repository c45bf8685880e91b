//! Requests to peers that wait for answers, such as delivery counts and session lookups.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use smallvec::SmallVec;
use tokio::sync::oneshot;
use waxwing_base::types::{NodeName, Time};
use waxwing_link::{Direction, LinkInfo};

use super::sessions::SessionAnswer;

/// The pending requests of all kinds.
#[derive(Debug, Default)]
pub(super) struct PeerRequests {
    pub(super) deliveries: Arc<PendingRequests<u64>>,
    pub(super) session_lookups: Arc<PendingRequests<SessionAnswer>>,
    /// The names of a page, and the cursor of the next one.
    pub(super) names: Arc<PendingRequests<(Vec<Bytes>, Option<Bytes>)>>,
    /// The answer of a marker has the last interest barrier ahead of it.
    pub(super) syncs: Arc<PendingRequests<Option<u64>>>,
    /// No caller waits for these, because a summary arrives ahead of its marker.
    pub(super) summaries: Arc<PendingRequests<Bytes>>,
}

impl PeerRequests {
    /// Ends the waits for answers on this link.
    pub(super) fn link_down(&self, link: &LinkInfo) {
        match link.direction {
            Direction::Out => {
                self.deliveries.gone(&link.peer);
                self.session_lookups.gone(&link.peer);
                self.names.gone(&link.peer);
            }
            Direction::In => self.syncs.gone(&link.peer),
        }
    }
}

/// The answer of one peer, and when it arrived. `None` if the peer can no longer answer.
pub(super) type Answer<A> = (NodeName, Option<(A, Time)>);

#[derive(Debug)]
struct OpenRequest<A> {
    /// Both lists are sorted by name.
    waiting: SmallVec<NodeName, 8>,
    answers: SmallVec<Answer<A>, 8>,
    done: Option<oneshot::Sender<()>>,
}

/// All pending requests of one kind. Each caller limits the time of its request, and removes it.
#[derive(Debug)]
pub(super) struct PendingRequests<A> {
    next: AtomicU64,
    open: Mutex<HashMap<u64, OpenRequest<A>>>,
}

impl<A> Default for PendingRequests<A> {
    fn default() -> Self {
        Self { next: AtomicU64::new(1), open: Mutex::default() }
    }
}

/// A pending request. Dropping it removes the request.
#[derive(Debug)]
pub(super) struct PendingRequest<A> {
    pub(super) number: u64,
    requests: Arc<PendingRequests<A>>,
}

impl<A> PendingRequests<A> {
    /// Creates a request that was not sent to any peer yet.
    pub(super) fn issue(self: &Arc<Self>) -> PendingRequest<A> {
        self.issue_as(self.next.fetch_add(1, Ordering::Relaxed))
    }

    /// Like `issue`, for a second answer to a request of another kind.
    pub(super) fn issue_as(self: &Arc<Self>, number: u64) -> PendingRequest<A> {
        self.open.lock().insert(
            number,
            OpenRequest { waiting: SmallVec::new(), answers: SmallVec::new(), done: None },
        );
        PendingRequest { number, requests: self.clone() }
    }

    pub(super) fn answer(&self, number: u64, peer: &NodeName, answer: A, now: Time) {
        if let Some(open) = self.open.lock().get_mut(&number) {
            open.settle(peer, Some((answer, now)));
        }
    }

    /// The peer can no longer answer.
    pub(super) fn gone(&self, peer: &NodeName) {
        for open in self.open.lock().values_mut() {
            if open.waiting.binary_search(peer).is_ok() {
                open.settle(peer, None);
            }
        }
    }
}

impl<A> OpenRequest<A> {
    fn settle(&mut self, peer: &NodeName, answer: Option<(A, Time)>) {
        let Err(at) = self.answers.binary_search_by(|(name, _)| name.cmp(peer)) else { return };
        self.answers.insert(at, (peer.clone(), answer));
        if let Ok(at) = self.waiting.binary_search(peer) {
            self.waiting.remove(at);
        }
        if self.waiting.is_empty()
            && let Some(done) = self.done.take()
        {
            let _ = done.send(());
        }
    }
}

impl<A> PendingRequest<A> {
    /// Lets `gone` apply to this peer before `answers` is called.
    pub(super) fn expect(&self, peer: &NodeName) {
        if let Some(open) = self.requests.open.lock().get_mut(&self.number)
            && let Err(at) = open.waiting.binary_search(peer)
        {
            open.waiting.insert(at, peer.clone());
        }
    }

    /// Waits for the answers of the peers that received the request. Answers may have arrived
    /// before this call.
    pub(super) async fn answers(
        self,
        recipients: &[NodeName],
        wait: Duration,
    ) -> SmallVec<Answer<A>, 8> {
        let done = {
            let mut all = self.requests.open.lock();
            all.get_mut(&self.number).and_then(|open| {
                let is_awaited = |peer: &&NodeName| find(&open.answers, peer).is_none();
                open.waiting = recipients.iter().filter(is_awaited).cloned().collect();
                open.waiting.sort_unstable();
                if open.waiting.is_empty() {
                    return None;
                }
                let (send, receive) = oneshot::channel();
                open.done = Some(send);
                Some(receive)
            })
        };
        if let Some(done) = done {
            let _ = tokio::time::timeout(wait, done).await;
        }
        self.arrived()
    }

    /// The answers so far, sorted by name.
    pub(super) fn arrived(self) -> SmallVec<Answer<A>, 8> {
        let open = self.requests.open.lock().remove(&self.number);
        open.map_or_else(SmallVec::new, |open| open.answers)
    }
}

/// Searches answers that are sorted by name.
pub(super) fn find<'a, A>(answers: &'a [Answer<A>], peer: &NodeName) -> Option<&'a Answer<A>> {
    answers.binary_search_by(|(name, _)| name.cmp(peer)).ok().map(|at| &answers[at])
}

/// A request for markers or for the observation of a stamp, and the peers that have received it.
#[derive(Debug)]
pub(super) struct SyncRequest {
    pub(super) request: PendingRequest<Option<u64>>,
    pub(super) recipients: Vec<NodeName>,
}

impl SyncRequest {
    /// Returns the peers that answer within this time, sorted by name.
    pub(super) async fn answered_by(self, wait: Duration) -> Vec<NodeName> {
        let answers = self.request.answers(&self.recipients, wait).await;
        answers.into_iter().filter_map(|(peer, answer)| answer.map(|_| peer)).collect()
    }
}

impl<A> Drop for PendingRequest<A> {
    fn drop(&mut self) {
        self.requests.open.lock().remove(&self.number);
    }
}
