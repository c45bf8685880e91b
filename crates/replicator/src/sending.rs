//! Decides when each peer receives this node's operations.
//!
//! Invariants:
//!
//! - A peer receives an operation at once if it watches the topic, or if the operation is urgent.
//! - Every other peer receives it within `POSTPONED_MAX`, together with all others of that time.
//! - A peer that begins to watch a topic receives its operations in the write that confirms the
//!   watch. A peer that may adopt the presences of a session receives its operations at once.
//! - An operation that has waited for half of the time joins any write with control frames.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{NodeName, SessionId};
use waxwing_link::PostponedPresences;
use waxwing_presence::{Recipients, Urgency};
use waxwing_runtime::supervise::LazyTicks;

use super::Replicator;
use super::peer::{ALL_SHARDS, PeerState, ShardSet};

const POSTPONED_MAX: Duration = Duration::from_millis(200);
/// An operation is due for all peers at the second tick, and forgotten at the next one.
const RECENT_TICKS: u8 = 3;

/// A reason why a peer may need an operation early.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Concern {
    /// By `Topic::interest_hash`.
    Topic(u64),
    Session(SessionId),
}

/// The topics and sessions whose operations may be postponed, with their shards and their age in
/// ticks.
#[derive(Debug, Default)]
pub(super) struct RecentOperations(foldhash::HashMap<Concern, (ShardSet, u8)>);

impl RecentOperations {
    fn add(&mut self, concerns: impl Iterator<Item = Concern>, shard: usize) {
        for concern in concerns {
            let (shards, age) = self.0.entry(concern).or_default();
            (*shards, *age) = (*shards | 1 << shard, 0);
        }
    }

    fn shards_of(&self, concerns: impl Iterator<Item = Concern>) -> ShardSet {
        concerns.filter_map(|concern| self.0.get(&concern)).fold(0, |all, (shards, _)| all | shards)
    }

    fn tick(&mut self) {
        self.0.retain(|_, (_, age)| {
            *age += 1;
            *age < RECENT_TICKS
        });
        shrink_map(&mut self.0);
    }
}

impl Replicator {
    /// Wakes the links to the peers that need these operations of a shard at once.
    pub(super) fn send(&self, shard: usize, recipients: Option<Recipients>) {
        let Some(Recipients { mut urgency, topics, sessions, claimants }) = recipients else {
            return;
        };
        let peers = self.peers();
        if peers.is_empty() {
            return;
        }
        if self.is_draining.load(Ordering::Acquire) {
            urgency = Urgency::All;
        }
        let mut watching_peers = claimants;
        if injected_bugs::is(InjectedBug::AdoptionPostponed) {
            watching_peers.clear();
        }
        watching_peers.sort_unstable();
        if urgency != Urgency::All {
            // This comes first, so that a watch that the search misses finds the operation.
            let of_topics = topics.iter().map(|(topic, _)| Concern::Topic(topic.interest_hash()));
            let concerns = of_topics.chain(sessions.into_iter().map(Concern::Session));
            self.recent_operations.lock().add(concerns, shard);
            for (topic, _) in topics.iter().filter(|(_, is_for_watchers)| *is_for_watchers) {
                watching_peers.append(&mut self.watch_interest.watching_peers(topic));
                watching_peers.sort_unstable();
                watching_peers.dedup();
            }
        }
        let mut needs_copy = urgency == Urgency::WatchersAndCopy;
        let mut is_postponed = false;
        // Watching peers come first, so that one of them can be the copy.
        for is_watching in [true, false] {
            let group = |peer: &&Arc<PeerState>| {
                watching_peers.binary_search(&peer.name).is_ok() == is_watching
            };
            for peer in peers.iter().filter(group) {
                let mut state = peer.state.lock();
                if !state.is_up() {
                    continue;
                }
                if is_watching
                    || needs_copy
                    || urgency == Urgency::All
                    || !state.announces_watches()
                {
                    needs_copy = false;
                    state.due |= 1 << shard;
                    peer.wake(state);
                } else {
                    is_postponed = true;
                }
            }
        }
        if is_postponed {
            self.has_postponed.notify_one();
        }
    }

    /// Sends each peer all operations that it lacks.
    pub(super) fn send_all(&self) {
        self.peers().iter().for_each(|peer| self.send_unsent(peer, ALL_SHARDS));
    }

    fn send_unsent(&self, peer: &PeerState, shards: ShardSet) {
        let mut state = peer.state.lock();
        let unsent = shards & !state.sent_shards(&self.shards);
        if unsent != 0 {
            state.due |= unsent;
            peer.wake(state);
        }
    }

    /// Sends the operations that no other write has taken between two ticks. Never returns.
    pub(super) async fn send_postponed(&self) {
        let (mut ticks, mut has_waiting) = (LazyTicks::new(self.clock, POSTPONED_MAX / 2), false);
        loop {
            ticks.tick(std::mem::take(&mut has_waiting), &self.has_postponed).await;
            for peer in self.peers().iter() {
                let mut state = peer.state.lock();
                if !std::mem::take(&mut state.has_waited) {
                    state.has_waited =
                        state.is_up() && state.sent_shards(&self.shards) != ALL_SHARDS;
                    has_waiting |= state.has_waited;
                } else if !injected_bugs::is(InjectedBug::PostponedForever) {
                    drop(state);
                    self.send_unsent(peer, ALL_SHARDS);
                }
            }
            self.recent_operations.lock().tick();
        }
    }

    fn send_of(&self, peer: &NodeName, concerns: impl Iterator<Item = Concern>) {
        let shards = self.recent_operations.lock().shards_of(concerns);
        if shards != 0 && !injected_bugs::is(InjectedBug::PostponedForever) {
            self.send_unsent(&self.peer(peer), shards);
        }
    }
}

impl PostponedPresences for Replicator {
    fn send_of_topics(&self, peer: &NodeName, hashes: &mut dyn Iterator<Item = u64>) {
        self.send_of(peer, hashes.map(Concern::Topic));
    }

    fn send_of_session(&self, peer: &NodeName, session: SessionId) {
        self.send_of(peer, std::iter::once(Concern::Session(session)));
    }
}
