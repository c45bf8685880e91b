//! Members as replicas: which are up, which are down, and which cannot return.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use waxwing_base::types::{NodeName, Replica, Time};
use waxwing_membership::{Member, MemberState, Members};
use waxwing_presence::SHARDS;

use super::Replicator;

/// The status of every replica that the shards know.
#[derive(Debug, Default)]
pub(super) struct ReplicaStatuses(BTreeMap<Replica, ReplicaStatus>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReplicaStatus {
    Up,
    Down {
        since: Time,
    },
    /// Peers report the replica as down, but the membership of this node does not know it yet.
    Reported {
        until: Time,
    },
    /// It left, was forgotten by the membership, or has a newer incarnation.
    Gone,
}

/// The membership of a new node learns of dead members in less time.
const REPORTED_KEPT: Duration = Duration::from_secs(60);
/// Limit for known replicas. Above the limit, reports of peers add none.
const REPORTED_MAX: usize = 1_024;

#[derive(Debug, Clone, PartialEq, Eq)]
enum StatusChange {
    Up(Replica),
    Down(Replica, Time),
    Gone(Replica, Time),
}

impl ReplicaStatuses {
    /// Returns what has changed since the last call.
    fn changes(&mut self, view: &Members, now: Time) -> Vec<StatusChange> {
        let mut changes = Vec::new();
        let is_current = |replica: &Replica| {
            view.get(&replica.name)
                .is_some_and(|member| !member.me && member.incarnation == replica.incarnation)
        };
        for (replica, status) in &mut self.0 {
            if is_current(replica) || *status == ReplicaStatus::Gone {
                continue;
            }
            let since = match *status {
                ReplicaStatus::Reported { until }
                    if now < until && view.get(&replica.name).is_none() =>
                {
                    continue;
                }
                ReplicaStatus::Down { since } => since,
                ReplicaStatus::Up | ReplicaStatus::Reported { .. } | ReplicaStatus::Gone => now,
            };
            *status = ReplicaStatus::Gone;
            changes.push(StatusChange::Gone(replica.clone(), since));
        }
        for member in view.iter().filter(|member| !member.me) {
            let replica = member.replica();
            let before = self.0.get(&replica).copied();
            let status = match (member.state, before) {
                (MemberState::Down, Some(down @ ReplicaStatus::Down { .. })) => down,
                (MemberState::Down, _) => ReplicaStatus::Down { since: now },
                _ => ReplicaStatus::Up,
            };
            if before == Some(status) {
                continue;
            }
            self.0.insert(replica.clone(), status);
            changes.push(match status {
                ReplicaStatus::Down { since } => StatusChange::Down(replica, since),
                ReplicaStatus::Up | ReplicaStatus::Reported { .. } | ReplicaStatus::Gone => {
                    StatusChange::Up(replica)
                }
            });
        }
        changes
    }

    /// Handles a peer's report that a replica is down. Returns `None` if the replica is known here,
    /// or if the membership will report it.
    fn reported(&mut self, replica: &Replica, view: &Members, now: Time) -> Option<StatusChange> {
        if self.0.contains_key(replica) || self.0.len() >= REPORTED_MAX {
            return None;
        }
        let (status, change) = match view.get(&replica.name) {
            None => {
                let until = now + REPORTED_KEPT;
                (ReplicaStatus::Reported { until }, StatusChange::Down(replica.clone(), now))
            }
            Some(member) if !member.me && member.incarnation > replica.incarnation => {
                (ReplicaStatus::Gone, StatusChange::Gone(replica.clone(), now))
            }
            Some(_) => return None,
        };
        self.0.insert(replica.clone(), status);
        Some(change)
    }

    fn has_overdue(&self, now: Time) -> bool {
        self.0
            .values()
            .any(|status| matches!(status, ReplicaStatus::Reported { until } if *until <= now))
    }
}

impl Replicator {
    /// Applies the current membership. A later call never sees an earlier view.
    pub(super) fn follow_members(&self) {
        let mut statuses = self.statuses.lock();
        let view = self.members();
        let now = self.now();
        if let Some(me) = view.me().map(Member::replica)
            && me != self.shards.me()
        {
            self.shards.reincarnate(&me, now);
            for peer_state in self.peers().iter() {
                let mut state = peer_state.state.lock();
                state.start_over();
                peer_state.wake(state);
            }
        }
        let is_draining = view
            .me()
            .is_some_and(|me| matches!(me.state, MemberState::Draining | MemberState::Leaving));
        if self.is_draining.swap(is_draining, Ordering::AcqRel) != is_draining {
            self.send_all();
        }
        self.take(statuses.changes(&view, now));
        drop(statuses);
        let mut peers = self.peers.write();
        let stays = |peer_state: &super::PeerState| {
            view.get(&peer_state.name).is_some() || peer_state.state.lock().is_up()
        };
        if !peers.iter().all(|peer_state| stays(peer_state)) {
            *peers =
                peers.iter().filter(|peer_state| stays(peer_state)).cloned().collect::<Arc<[_]>>();
        }
    }

    fn take(&self, changes: Vec<StatusChange>) {
        if changes.is_empty() {
            return;
        }
        for change in changes {
            self.change_all(|tracker, diff, now| match &change {
                StatusChange::Up(replica) => {
                    // A forgotten replica stays forgotten. Its next incarnation is another replica.
                    let _known = tracker.replica_up(replica, now, diff);
                }
                StatusChange::Down(replica, since) => {
                    tracker.replica_down(replica, *since, now, diff)
                }
                StatusChange::Gone(replica, since) => {
                    tracker.replica_gone(replica, *since, now, diff)
                }
            });
            if let StatusChange::Up(replica) = change {
                self.request_versions(&replica.name);
            }
        }
        self.note_unlinked();
    }

    /// Requests the version vector of a member that is up again, because its presences are shown
    /// once they are complete. A new link sends it without a request.
    fn request_versions(&self, peer: &NodeName) {
        let peers = self.peers();
        let Some(peer_state) = peers.iter().find(|peer_state| peer_state.name == *peer) else {
            return;
        };
        let mut state = peer_state.state.lock();
        if state.is_up() {
            state.request_comparison();
            peer_state.wake(state);
        }
    }

    /// Applies a peer's report of replicas that are down, and for how long. A new node may not know
    /// them yet, but it lists their presences.
    pub(super) fn report_down(&self, down: &[(Replica, Duration)]) {
        if down.is_empty() {
            return;
        }
        let mut statuses = self.statuses.lock();
        let (view, now) = (self.members(), self.now());
        let new = down.iter().filter_map(|(replica, _)| statuses.reported(replica, &view, now));
        self.take(new.collect());
        drop(statuses);
        self.change_all(|tracker, diff, now| tracker.report_down(down, now, diff));
    }

    /// Removes replicas that every shard has forgotten.
    pub(super) fn expire_statuses(&self) {
        if self.statuses.lock().has_overdue(self.now()) {
            self.follow_members();
        }
        let mut statuses = self.statuses.lock();
        statuses.0.retain(|replica, status| {
            let known = |shard| self.shards.lock(shard).tracker.counter_of(replica).is_some();
            *status != ReplicaStatus::Gone || (0..SHARDS).any(known)
        });
    }
}
