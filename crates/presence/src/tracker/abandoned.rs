//! Claims that their session has given up: it has ended, or has untracked the presence. Only the
//! node that made a claim can withdraw it. If that node is down, the others hide the claim at once,
//! instead of after its linger.

use waxwing_base::types::{NodeName, SessionId, Time};

use super::super::claim_state::ClaimState;
use super::super::replica::ReplicaStatus;
use super::super::sessions::SessionState;
use super::super::{Diff, RequestStamp, Tracker};
use super::Slot;
use super::work::TURN;
use crate::ids::{PresenceId, SlotId};

impl Tracker {
    /// The session has ended on all nodes. `epoch` is that of its last attachment.
    pub fn ended_everywhere(&mut self, session: SessionId, epoch: u64, now: Time, diff: &mut Diff) {
        if let Some(known) = self.sessions.get_mut(session)
            && matches!(known.state, SessionState::Moved { .. } | SessionState::Held)
            && known.epoch <= epoch
        {
            // What is left here waited for the session, which doesn't return.
            known.state = SessionState::Attached { since: now };
        }
        self.ended(session, now, diff);
        let is_older = |slot: &Slot| slot.replica != self.me && slot.claim.epoch() <= epoch;
        // The linger ends the other claims of a very large session.
        let claims = self.set.owned_by(session).take(TURN).filter(|(_, slot)| is_older(slot));
        let claims: Vec<SlotId> = claims.map(|(id, _)| id).collect();
        self.abandon_claims(&claims, now);
        self.settle(now, diff);
    }

    /// The session has untracked the presence by the request `at`.
    pub(super) fn abandon_untracked(
        &mut self,
        presence: PresenceId,
        session: SessionId,
        at: RequestStamp,
        now: Time,
    ) {
        let is_older = |slot: &Slot| {
            slot.replica != self.me
                && slot.claim.session() == session
                && slot.claim.requested() <= at
        };
        let claims = self.set.claims(presence).filter(|(_, slot)| is_older(slot));
        let claims: Vec<SlotId> = claims.map(|(id, _)| id).collect();
        self.abandon_claims(&claims, now);
    }

    fn abandon_claims(&mut self, claims: &[SlotId], now: Time) {
        for id in claims {
            let slot = &mut self.set.slots[*id];
            slot.abandoned = true;
            if self.replicas[slot.replica].status != ReplicaStatus::Up {
                self.review(*id, now);
            }
        }
    }

    /// A node that still has to withdraw a visible claim of the session.
    pub fn awaits_withdrawal(&self, session: SessionId) -> Option<&NodeName> {
        let is_left = |slot: &Slot| slot.abandoned && slot.state == ClaimState::Active;
        let (_, slot) = self.set.owned_by(session).find(|(_, slot)| is_left(slot))?;
        Some(&self.replicas[slot.replica].replica.name)
    }
}
