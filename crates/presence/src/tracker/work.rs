//! Deadlines, and work that is too much for one call. A call handles about 1,000 claims, so that
//! the shard is not locked for long.

use waxwing_base::shrink::shrink_queue;
use waxwing_base::slices::SLICE;
use waxwing_base::types::{SessionId, Time};

use super::super::claim_state::ClaimState;
use super::super::log::KEPT;
use super::super::replica::ReplicaStatus;
use super::super::sessions::{IDLE_KEPT, SessionState};
use super::super::timers::Due;
use super::super::{Diff, Owner, Tracker};
use crate::ids::{PresenceId, ReplicaId, SlotId};

/// Number of claims that one call handles.
pub(super) const TURN: usize = SLICE;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    /// Review each claim of a replica after counter `after`, because the replica's status has
    /// changed.
    Review { replica: ReplicaId, after: u64 },
    /// Remove each claim of a replica.
    Forget { replica: ReplicaId },
    /// End each claim that a session has on this node.
    End { session: SessionId },
    /// Adopt each claim of a session.
    Adopt { session: SessionId },
    /// Apply a full state.
    FullState { replica: ReplicaId },
}

impl Tracker {
    /// Does the work that is due. Call it when `next_deadline` has passed, and repeat the call
    /// while it has.
    pub fn tick(&mut self, now: Time, diff: &mut Diff) {
        let (mut visited, linger_time) = (0, self.linger_time(now));
        while visited < TURN {
            let due = self.timers.pop(now).or_else(|| self.lingers.pop(linger_time));
            let Some(due) = due else { break };
            visited += 1;
            match due {
                Due::Claim(slot) => {
                    if let Some(slot) = self.set.slots.get_mut(slot) {
                        slot.timed = false;
                    }
                    self.review(slot, now);
                }
                Due::Session(session) => visited += self.review_session(session, now),
                Due::Replica(replica) => {
                    self.forget_if_gone(replica, now);
                    self.show_returned(replica, Some(now));
                }
                Due::Housekeeping => self.housekeeping(now),
            }
        }
        self.proceed(now, diff);
    }

    /// Returns `Time::ZERO` if there is work left.
    pub fn next_deadline(&self) -> Option<Time> {
        if !self.work.is_empty() {
            return Some(Time::ZERO);
        }
        let linger = self.lingers.next().filter(|at| self.linger_time(*at) == *at);
        self.timers.next().into_iter().chain(linger).min()
    }

    /// Does the work of one call, and settles the touched presences.
    pub(super) fn proceed(&mut self, now: Time, diff: &mut Diff) {
        self.proceed_with(TURN, now, diff);
    }

    /// Like `proceed`, for `left` claims.
    pub(super) fn proceed_with(&mut self, mut left: usize, now: Time, diff: &mut Diff) {
        while left > 0 {
            let Some(work) = self.work.pop_front() else { break };
            let before = left;
            match self.run_work(work, &mut left, now) {
                Some(rest) => self.work.push_back(rest),
                // Finding that nothing is left is work too.
                None => left = left.min(before - 1),
            }
        }
        shrink_queue(&mut self.work);
        self.settle(now, diff);
    }

    /// Ends what an ended session still has on this node. Its next attachment must not adopt that.
    pub(super) fn finish_end(&mut self, session: SessionId, now: Time, diff: &mut Diff) {
        let mut left = usize::MAX;
        if self.run_work(Work::End { session }, &mut left, now).is_some() {
            self.settle(now, diff);
        }
    }

    /// Like `adopt_now`, for all presences of the session.
    pub(super) fn finish_adoption(&mut self, session: SessionId, now: Time, diff: &mut Diff) {
        let mut left = usize::MAX;
        if self.run_work(Work::Adopt { session }, &mut left, now).is_some() {
            self.settle(now, diff);
        }
    }

    /// Returns the remaining work.
    fn run_work(&mut self, work: Work, left: &mut usize, now: Time) -> Option<Work> {
        match work {
            Work::Review { replica, after } => {
                self.replicas.get(replica)?;
                let slots = self.next_of(replica, after, *left);
                *left -= slots.len();
                let last = slots.last().map(|slot| self.set.slots[*slot].counter);
                for slot in slots {
                    self.review(slot, now);
                }
                last.map(|after| Work::Review { replica, after })
            }
            Work::Forget { replica } => {
                self.replicas
                    .get(replica)
                    .filter(|known| known.status == ReplicaStatus::Forgotten)?;
                let slots = self.next_of(replica, 0, *left);
                *left -= slots.len();
                for slot in slots {
                    self.drop_claim(slot);
                }
                if self.replicas[replica].dots.is_empty() {
                    self.replicas.remove(replica);
                    return None;
                }
                Some(work)
            }
            Work::End { session } => {
                let ended = |state: SessionState| state == SessionState::Ended;
                self.sessions.get(session).filter(|session| ended(session.state))?;
                let own = self.set.owned_by(session);
                let own = own.filter(|(_, slot)| self.can_end(slot));
                let own: Vec<SlotId> = own.take(*left).map(|(slot, _)| slot).collect();
                *left -= own.len();
                for slot in &own {
                    self.end(*slot, now);
                }
                (!own.is_empty()).then_some(work)
            }
            Work::Adopt { session } => {
                let (owner, since) = self.adopter(session)?;
                let presences = self.to_adopt(&owner, since, *left);
                *left -= presences.len();
                for presence in &presences {
                    self.claim_for(*presence, &owner, now);
                }
                (!presences.is_empty()).then_some(work)
            }
            Work::FullState { replica } => {
                self.apply_full_state(replica, left, now).then_some(work)
            }
        }
    }

    /// Whether this is a claim of this node that is not ending yet.
    fn can_end(&self, slot: &super::Slot) -> bool {
        slot.replica == self.me && slot.state != ClaimState::Ending
    }

    /// Claims of a replica after a counter.
    pub(super) fn next_of(&self, replica: ReplicaId, after: u64, most: usize) -> Vec<SlotId> {
        let slots = &self.set.slots;
        let dots = &self.replicas[replica].dots;
        let place = dots.seek(|slot| slots[slot].counter.cmp(&(after + 1)));
        dots.iter_from(place).take(most).collect()
    }

    /// The session's attachment to this node, and the time of its start.
    fn adopter(&self, session: SessionId) -> Option<(Owner, Time)> {
        let known = self.sessions.get(session)?;
        let SessionState::Attached { since } = known.state else { return None };
        Some((Owner { session, epoch: known.epoch, linger: known.linger }, since))
    }

    /// Visible presences of a session that its latest attachment doesn't have on this node yet.
    fn to_adopt(&self, owner: &Owner, attached: Time, most: usize) -> Vec<PresenceId> {
        let mut found: Vec<PresenceId> = self
            .set
            .owned_by(owner.session)
            .filter(|(_, slot)| !matches!(slot.state, ClaimState::Hidden | ClaimState::Withdrawn))
            .map(|(_, slot)| slot.presence)
            .filter(|presence| self.can_adopt(*presence, owner, attached))
            .take(most)
            .collect();
        found.sort_unstable();
        found.dedup();
        found
    }

    fn can_adopt(&self, presence: PresenceId, owner: &Owner, attached: Time) -> bool {
        let visible = super::visible(&self.set, presence);
        let Some((_, winner)) = self.order().best(visible) else { return false };
        let until = self.replicas[winner.replica].status.adoptable_until(winner.claim.linger());
        winner.claim.session() == owner.session
            && self.owner_for(winner).is_some()
            && winner.claim.epoch() <= owner.epoch
            && !(winner.replica == self.me && winner.claim.epoch() == owner.epoch)
            && winner.state != ClaimState::Withdrawn
            && until.is_none_or(|until| attached < until)
    }

    /// Adopts a presence before its turn, because only a claim of this node can be untracked.
    pub(super) fn adopt_now(&mut self, presence: PresenceId, session: SessionId, now: Time) {
        if let Some((owner, since)) = self.adopter(session)
            && self.can_adopt(presence, &owner, since)
        {
            self.claim_for(presence, &owner, now);
        }
    }

    fn claim_for(&mut self, presence: PresenceId, owner: &Owner, now: Time) {
        let visible = super::visible(&self.set, presence);
        let Some(winner) = self.order().best(visible.clone()) else { return };
        let (like, _) = self.order().content(winner, visible);
        self.copy_claim(presence, like, owner, now);
    }

    /// Returns the number of claims that it has visited.
    fn review_session(&mut self, session: SessionId, now: Time) -> usize {
        let linger_time = self.linger_time(now);
        let Some(known) = self.sessions.get_mut(session) else { return 0 };
        match (known.expires.filter(|at| *at <= now), known.state) {
            (Some(_), _) if known.holds == 0 => self.sessions.remove(session),
            (Some(at), SessionState::Held) if at > linger_time => {
                self.lingers.set(at, Due::Session(session));
            }
            (Some(_), _) => {
                known.state = SessionState::Ended;
                self.work.push_back(Work::End { session });
            }
            (None, SessionState::Attached { since }) => {
                if known.holds == 0 && known.standby.is_empty() && now.since(since) >= IDLE_KEPT {
                    self.sessions.remove(session);
                }
            }
            (None, SessionState::Moved { since }) => return self.end_moved(session, since, now),
            (None, SessionState::Held | SessionState::Ended) => (),
        }
        0
    }

    /// Ends the claims of a moved session whose linger is over. Returns the number of its claims.
    fn end_moved(&mut self, session: SessionId, since: Time, now: Time) -> usize {
        let own = self.set.owned_by(session).filter(|(_, slot)| self.can_end(slot));
        let until = |slot: &super::Slot| Self::moved_until(since, slot.claim.linger());
        let (due, later): (Vec<_>, Vec<_>) = own
            .map(|(id, slot)| (until(slot), id))
            .partition(|(until, _)| *until <= self.linger_time(now));
        for (_, slot) in due.iter().take(TURN) {
            self.end(*slot, now);
        }
        if let Some((at, _)) = due.iter().skip(TURN).chain(&later).min() {
            self.lingers.set(*at, Due::Session(session));
        }
        due.len() + later.len()
    }

    fn housekeeping(&mut self, now: Time) {
        self.housekeeping = false;
        let ids: Vec<ReplicaId> = self.replicas.iter().map(|(id, _)| id).collect();
        let mut busy = self.waiting.forwards() > 0;
        for id in ids {
            let log = &mut self.replicas[id].log;
            log.trim(now, usize::MAX);
            busy |= !log.is_empty();
        }
        self.waiting.prune(&self.replicas);
        if busy {
            self.housekeeping = true;
            self.timers.set(now + KEPT / 4, Due::Housekeeping);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::tests::{Nodes, owner, session, track};
    use super::*;

    /// A node with 500 presences of one session.
    fn crowded() -> Nodes {
        let mut nodes = Nodes::new(1);
        for client in 0..500 {
            nodes.track(0, &owner(1, 1, 0), &track(&client.to_string(), "1", "", 0));
        }
        nodes
    }

    /// The end of a session visits all shards in one call, so it must not take long in any of them.
    #[test]
    fn many_presences_of_ended_session_leave_in_steps() {
        let (mut nodes, mut diff) = (crowded(), Diff::new());
        let (node, now) = (&mut nodes.all[0], nodes.now);
        node.ended(session(1), now, &mut diff);
        assert!((1..100).contains(&diff.0.len()), "{}", diff.0.len());
        while node.next_deadline().is_some_and(|due| due <= now) {
            node.tick(now, &mut diff);
        }
        assert_eq!((diff.0.len(), nodes.list(0).len()), (500, 0));
    }

    /// A client can connect again before all presences of its ended session have left.
    #[test]
    fn next_attachment_does_not_keep_ended_presences() {
        let (mut nodes, mut diff) = (crowded(), Diff::new());
        let (node, now) = (&mut nodes.all[0], nodes.now);
        node.ended(session(1), now, &mut diff);
        node.attached(&owner(1, 2, 0), now, &mut diff);
        while node.next_deadline().is_some_and(|due| due <= now) {
            node.tick(now, &mut diff);
        }
        assert_eq!((diff.0.len(), nodes.list(0).len()), (500, 0));
    }
}
