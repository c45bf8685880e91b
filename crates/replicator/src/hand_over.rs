//! Gives this node's presences to a peer before the node leaves, and checks that all peers have its
//! operations.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use waxwing_base::slices::{SLICE, drop_table};
use waxwing_base::types::{NodeName, SessionId, Time};
use waxwing_membership::MemberState;
use waxwing_presence::{HandoverEntry, HandoverScan, SHARDS};
use waxwing_runtime::supervise::blocking_if_large;

use super::peer::ALL_SHARDS;
use super::{Replicator, ReplicatorHandle};

/// Pause after every peer was tried once.
const AGAIN_AFTER: Duration = Duration::from_millis(20);

/// Handovers that wait for the answer of a peer, by ticket.
#[derive(Debug, Default)]
pub(super) struct PendingHandovers(Mutex<HashMap<u64, Handover>>);

#[derive(Debug)]
struct Handover {
    peer: NodeName,
    done: oneshot::Sender<u64>,
}

impl PendingHandovers {
    /// Frames to this peer may be lost, so its handovers have failed.
    pub(super) fn gone(&self, peer: &NodeName) {
        self.0.lock().retain(|_, handover| handover.peer != *peer);
    }

    pub(super) fn answered(&self, ticket: u64, peer: &NodeName, entries: u64) {
        let mut all = self.0.lock();
        if all.get(&ticket).is_some_and(|handover| handover.peer == *peer)
            && let Some(handover) = all.remove(&ticket)
        {
            // The receiver is gone if the time limit has passed.
            let _ = handover.done.send(entries);
        }
    }
}

/// The result of handing over this node's presences.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HandoverResult {
    /// Presences that were still on this node.
    pub entries: usize,
    /// The peer that has confirmed that it owns them.
    pub to: Option<NodeName>,
}

impl ReplicatorHandle {
    /// Gives everything that this node's sessions still hold to a ready peer. Returns after the
    /// peer's answer, or after `within`. No session may track anything here after this call.
    /// `lingering` has the sessions without an attachment, and when they end.
    pub async fn hand_over(
        &self,
        lingering: HashMap<SessionId, Time>,
        within: Duration,
    ) -> HandoverResult {
        let replicator = &self.0;
        let since = replicator.now();
        let deadline = since + within;
        // The peers may be adopting most of these presences already.
        while replicator.shards.report().own > SLICE
            && replicator.now() < since + within / 2
            && replicator.adoptions_known_until(since, replicator.now()) < since
        {
            tokio::time::sleep(AGAIN_AFTER).await;
        }
        let since = replicator.now();
        let handed = replicator.entries_to_hand_over(&lingering, since).await;
        let entries = handed.len();
        if entries == 0 {
            return HandoverResult::default();
        }
        let to = replicator.hand_to_any(&handed, since, deadline).await;
        drop_table(entries, handed);
        HandoverResult { entries, to }
    }

    /// Number of live, linked peers that have not confirmed all of this node's operations. Requests
    /// their positions, so that the next call knows more.
    pub fn behind(&self) -> usize {
        let replicator = &self.0;
        let own: [u64; SHARDS] = std::array::from_fn(|shard| replicator.shards.own_counter(shard));
        let view = replicator.members();
        replicator.send_all();
        let mut behind = 0;
        for peer_state in replicator.peers().iter() {
            let live = view.get(&peer_state.name).is_some_and(|member| member.state.is_live());
            let mut state = peer_state.state.lock();
            if !live || !state.is_up() || state.has == own {
                continue;
            }
            behind += 1;
            state.versions_request_due = true;
            peer_state.wake(state);
        }
        behind
    }
}

/// The same entries some time later.
fn after(handed: &[HandoverEntry], time: Duration) -> Vec<HandoverEntry> {
    let later = |one: &HandoverEntry| HandoverEntry {
        remaining: one.remaining.saturating_sub(time),
        ..one.clone()
    };
    blocking_if_large(handed.len(), || handed.iter().map(later).collect())
}

impl Replicator {
    async fn entries_to_hand_over(
        &self,
        lingering: &HashMap<SessionId, Time>,
        now: Time,
    ) -> Vec<HandoverEntry> {
        let mut all = Vec::new();
        for shard in 0..SHARDS {
            let mut scan = HandoverScan::default();
            while let Some(mut entries) = self
                .change(shard, |tracker, _, _| tracker.hand_over_slice(&mut scan, lingering, now))
            {
                all.append(&mut entries);
                tokio::task::yield_now().await;
            }
        }
        all
    }

    /// Returns the peer that has adopted the entries. Their remaining times start at `since`.
    async fn hand_to_any(
        &self,
        handed: &[HandoverEntry],
        since: Time,
        deadline: Time,
    ) -> Option<NodeName> {
        let mut tried: Vec<NodeName> = Vec::new();
        loop {
            let now = self.now();
            let left = deadline.since(now);
            match self.choose_recipient(&tried) {
                Some(peer) if self.hand_to(&peer, after(handed, now.since(since)), left).await => {
                    return Some(peer);
                }
                // The peer's link has changed. Try the others first.
                Some(peer) => tried.push(peer),
                None if self.has_no_recipient() => return None,
                None => {
                    tried.clear();
                    tokio::time::sleep(AGAIN_AFTER).await;
                }
            }
            if self.now() >= deadline {
                return None;
            }
        }
    }

    /// Returns the peer with the fewest known presences that is ready, linked and not in `tried`.
    fn choose_recipient(&self, tried: &[NodeName]) -> Option<NodeName> {
        let view = self.members();
        let ready = view.live_peers().filter(|member| {
            member.state == MemberState::Ready
                && !tried.contains(&member.name)
                && self.peer(&member.name).state.lock().is_up()
        });
        ready.min_by_key(|member| member.load.presences).map(|member| member.name.clone())
    }

    /// Whether there is no ready peer, linked or not.
    fn has_no_recipient(&self) -> bool {
        !self.members().live_peers().any(|member| member.state == MemberState::Ready)
    }

    async fn hand_to(&self, peer: &NodeName, handed: Vec<HandoverEntry>, within: Duration) -> bool {
        let ticket = self.handover_tickets.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let (done, answer) = oneshot::channel();
        self.handovers.0.lock().insert(ticket, Handover { peer: peer.clone(), done });
        let peer_state = self.peer(peer);
        {
            let mut state = peer_state.state.lock();
            state.start_handover(ticket, handed);
            state.due = ALL_SHARDS;
            peer_state.wake(state);
        }
        let answered = tokio::time::timeout(within, answer).await;
        self.handovers.0.lock().remove(&ticket);
        matches!(answered, Ok(Ok(_)))
    }
}
