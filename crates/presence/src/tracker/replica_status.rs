//! Status of replicas, and its effect on their claims.

use std::time::Duration;

use waxwing_base::injected_bugs;
use waxwing_base::types::{Replica, Time};

use super::super::claim_state::{ClaimEvent, ClaimState};
use super::super::replica::{GONE_KEPT, LastHeard, RETURN_TAKES, Rejoin, ReplicaStatus};
use super::super::timers::Due;
use super::super::waiting::UNKNOWN_REPLICA_WAIT;
use super::super::{Diff, InjectedBug, Tracker};
use super::work::Work;
use crate::ids::{ReplicaId, SlotId};

impl Tracker {
    /// The replica is up. Returns false and changes nothing if it can't return: it was forgotten,
    /// has left, or its name has a newer incarnation.
    pub fn replica_up(&mut self, replica: &Replica, now: Time, diff: &mut Diff) -> bool {
        if self.replicas.is_outdated(replica) {
            return false;
        }
        match self.replicas.find(replica) {
            None => {
                self.replicas.insert(replica, ReplicaStatus::Up);
            }
            Some(id) => {
                let known = &mut self.replicas[id];
                known.seen_up = true;
                match known.status {
                    ReplicaStatus::Up => return true,
                    ReplicaStatus::Down { since } => {
                        known.status = ReplicaStatus::Up;
                        if known.hidden > 0 {
                            let until = now + RETURN_TAKES;
                            known.returning =
                                Some(Rejoin { counter: None, until, down_since: since });
                            self.timers.set(until, Due::Replica(id));
                        }
                    }
                    ReplicaStatus::Gone { .. } | ReplicaStatus::Forgotten => return false,
                }
                self.review_all(id);
            }
        }
        let older: Vec<Replica> = self
            .replicas
            .of_name(&replica.name)
            .filter(|(_, known)| known.replica.incarnation < replica.incarnation)
            .map(|(_, known)| known.replica.clone())
            .collect();
        for older in older {
            self.lose(&older, now, now, true);
        }
        self.proceed(now, diff);
        true
    }

    /// The replica has been silent since `since` and may return. An unknown replica is added.
    pub fn replica_down(&mut self, replica: &Replica, since: Time, now: Time, diff: &mut Diff) {
        self.lose(replica, since, now, self.replicas.is_outdated(replica));
        self.proceed(now, diff);
    }

    /// The replica can't return: it has left, or its name has a newer incarnation. The claims end
    /// like those of a replica that is down. The replica is forgotten when none of its claims is
    /// visible.
    pub fn replica_gone(&mut self, replica: &Replica, since: Time, now: Time, diff: &mut Diff) {
        self.lose(replica, since, now, true);
        self.proceed(now, diff);
    }

    /// Rejects all data of this incarnation, and of older ones with the same name, from now on.
    pub fn forget(&mut self, replica: &Replica, now: Time, diff: &mut Diff) {
        if *replica != *self.me() {
            self.drop_replica(replica, now);
            self.proceed(now, diff);
        }
    }

    /// Number of a replica that the membership reported, or of an earlier incarnation of this node.
    /// Claims of an earlier incarnation are orphaned, as on the other nodes.
    pub(super) fn know(&mut self, replica: &Replica, now: Time) -> Option<ReplicaId> {
        let me = self.me();
        let former = replica.name == me.name && replica.incarnation < me.incarnation;
        if former && self.replicas.find(replica).is_none() && !self.replicas.is_forgotten(replica) {
            self.lose(replica, now, now, true);
        }
        self.replicas.find(replica)
    }

    fn lose(&mut self, replica: &Replica, since: Time, now: Time, gone: bool) {
        if *replica == *self.me() || self.replicas.is_forgotten(replica) {
            return;
        }
        let known = self.replicas.find(replica);
        let returning = known.and_then(|id| self.replicas[id].returning.take());
        // This node had not caught up with the replica, so the earlier time still applies.
        let since = returning.map_or(since.into(), |returning| returning.down_since);
        let status =
            if gone { ReplicaStatus::Gone { since } } else { ReplicaStatus::Down { since } };
        let id = match known {
            None => self.replicas.insert(replica, status),
            Some(id) => {
                let known = &mut self.replicas[id];
                known.status = match known.status {
                    ReplicaStatus::Up => status,
                    ReplicaStatus::Down { since } if gone => ReplicaStatus::Gone { since },
                    ReplicaStatus::Down { .. }
                    | ReplicaStatus::Gone { .. }
                    | ReplicaStatus::Forgotten => return,
                };
                id
            }
        };
        if gone {
            self.timers.set(now + GONE_KEPT, Due::Replica(id));
        }
        self.review_all(id);
        for slot in self.waiting.on(replica, u64::MAX) {
            self.review(slot, now);
        }
    }

    /// Another node reports replicas that are down, and for how long they have been down.
    pub fn report_down(&mut self, down: &[(Replica, Duration)], now: Time, diff: &mut Diff) {
        for (replica, down_for) in down {
            if let Some(id) = self.know(replica, now) {
                self.down_for(id, *down_for, now);
            }
        }
        self.proceed(now, diff);
    }

    /// Another node has considered the replica down for this time, possibly since before this node
    /// started. The report is ignored if this node has seen the replica up.
    pub(super) fn down_for(&mut self, id: ReplicaId, down_for: Duration, now: Time) {
        let forgets_earlier = self.injected_bug == Some(InjectedBug::EndBeforeStartForgotten)
            || injected_bugs::is(injected_bugs::InjectedBug::GhostAfterRestart);
        let down_for =
            if forgets_earlier { down_for.min(now.since(Time::NODE_START)) } else { down_for };
        if self.replicas[id].report_end(LastHeard::before(now, down_for)) {
            self.review_all(id);
        }
    }

    fn review_all(&mut self, replica: ReplicaId) {
        self.work.retain(
            |work| !matches!(work, Work::Review { replica: other, .. } if *other == replica),
        );
        self.work.push_back(Work::Review { replica, after: 0 });
    }

    pub(super) fn drop_replica(&mut self, replica: &Replica, now: Time) {
        self.replicas.set_forgotten(replica);
        let all = self.replicas.of_name(&replica.name);
        let all = all.filter(|(id, known)| {
            *id != self.me && known.replica.incarnation <= replica.incarnation
        });
        let all: Vec<(ReplicaId, Replica)> =
            all.map(|(id, known)| (id, known.replica.clone())).collect();
        for (id, replica) in all {
            self.replicas[id].status = ReplicaStatus::Forgotten;
            self.stages.retain(|(of, _), _| *of != id);
            self.applying.remove(&id);
            self.lags.retain(|_, lag| {
                lag.dots.remove(&replica);
                !lag.is_empty()
            });
            if !self
                .work
                .iter()
                .any(|work| matches!(work, Work::Forget { replica } if *replica == id))
            {
                self.work.push_back(Work::Forget { replica: id });
            }
            self.resolve(&replica, u64::MAX, now);
        }
        // Claims that wait for an incarnation that this node never knew don't have to wait any
        // more.
        self.resolve(replica, u64::MAX, now);
    }

    /// Shows the claims of a returned replica if this node has caught up, or if `now` is after the
    /// deadline for that.
    pub(super) fn show_returned(&mut self, id: ReplicaId, now: Option<Time>) {
        if self.replicas.get(id).is_some() && self.replicas[id].has_returned(now) {
            self.review_all(id);
        }
    }

    /// Forgets a replica that can't return, once none of its claims is visible.
    pub(super) fn forget_if_gone(&mut self, id: ReplicaId, now: Time) {
        let Some(known) = self.replicas.get(id) else { return };
        if !matches!(known.status, ReplicaStatus::Gone { .. }) {
            return;
        }
        if known.dots.len() > known.hidden {
            self.timers.set(now + GONE_KEPT, Due::Replica(id));
            return;
        }
        self.drop_replica(&known.replica.clone(), now);
    }

    /// Handles claims that waited for operations of this replica up to `counter`. They are removed,
    /// or wait for the next claim in the chain of successors.
    pub(super) fn resolve(&mut self, replica: &Replica, counter: u64, now: Time) {
        for slot in self.waiting.on(replica, counter) {
            let Some(wait) = self.waiting.get(slot) else { continue };
            match self.waiting.blocker(&self.replicas, &wait.successor) {
                None => self.drop_claim(slot),
                Some(next) => {
                    let since = wait.since;
                    self.waiting.add(slot, next, since);
                    self.review(slot, now);
                }
            }
        }
    }

    /// Removes a claim of any replica.
    pub(super) fn drop_claim(&mut self, slot: SlotId) {
        self.touch(self.set.slots[slot].presence);
        self.take(slot);
    }

    /// Checks whether a claim must be hidden, shown or removed, and sets the deadline for the next
    /// check.
    pub(super) fn review(&mut self, id: SlotId, now: Time) {
        self.review_at(id, self.linger_time(now), now);
    }

    /// Like `review`. A visible claim stays if its linger ends after `linger_time`.
    pub(super) fn review_at(&mut self, id: SlotId, linger_time: Time, now: Time) {
        let Some(slot) = self.set.slots.get(id) else { return };
        let (linger, replica) = (slot.claim.linger(), slot.replica);
        if let Some(wait) = self.waiting.get(id) {
            let successor = &wait.successor.actor;
            let until = match self.replicas.find(successor) {
                Some(id) => self.replicas[id].status.hidden_from(linger),
                None => Some(wait.since + linger.max(UNKNOWN_REPLICA_WAIT)),
            };
            match until {
                Some(until) if until <= now => self.drop_claim(id),
                Some(until) => self.timers.set(until, Due::Claim(id)),
                None => (),
            }
            return;
        }
        if slot.state == ClaimState::Released {
            let until = self.local.get(&id).and_then(|local| local.adoptable_until);
            if until.is_none_or(|until| until <= now) {
                self.end(id, now);
            }
            return;
        }
        let known = &self.replicas[replica];
        let from = known.status.hidden_from(linger);
        // A node that is down can't withdraw the claim.
        let from = if slot.abandoned { from.map(|from| from.min(now)) } else { from };
        let is_hidden = slot.state == ClaimState::Hidden;
        let may_be_adopted = !is_hidden && !slot.abandoned && known.seen_up && !linger.is_zero();
        let time = if may_be_adopted { linger_time } else { now };
        let hide = from.is_some_and(|from| from <= time) || is_hidden && known.returning.is_some();
        if hide != is_hidden {
            self.touch(slot.presence);
            self.change_state(id, if hide { ClaimEvent::Hide } else { ClaimEvent::Show });
        }
        if let Some(from) = from.filter(|from| *from > time)
            && !self.set.slots[id].timed
        {
            self.set.slots[id].timed = true;
            let timers = if may_be_adopted { &mut self.lingers } else { &mut self.timers };
            timers.set(from, Due::Claim(id));
        }
    }
}
