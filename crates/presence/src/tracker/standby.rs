//! Sessions that wait for a presence.
//!
//! A client that returns tracks its presences again, although another session may have taken some
//! over. No node knows which of the two clients still has the user, so the presence stays until
//! both have ended it. The returning session's claim is on *standby*. Only its node knows the
//! claim. The node makes it when no other session has the presence.
//!
//! Invariant: a presence in `Session::standby` has a visible claim of another session.

use waxwing_base::types::{SessionId, Time};

use super::super::claim_state::ClaimState;
use super::super::order::visible;
use super::super::{Claim, Fields, NO_SESSION, Tracker};
use crate::ids::PresenceId;

impl Tracker {
    /// The session that has the presence. `None` if it is hidden or released.
    pub(super) fn holder(&self, presence: PresenceId) -> Option<SessionId> {
        let (_, winner) = self.order().best(visible(&self.set, presence))?;
        Some(winner.claim.session()).filter(|session| *session != NO_SESSION)
    }

    /// Lets the claim's session wait for the presence. The session must be attached.
    pub(super) fn stand_by(&mut self, presence: PresenceId, claim: Claim) {
        let (session, sessions) = (claim.session(), &mut self.sessions);
        let waiting = self.awaited.entry(presence).or_default();
        waiting.retain(|other| {
            *other != session
                && sessions.get(*other).is_some_and(|known| known.standby.contains_key(&presence))
        });
        if let Some(known) = sessions.get_mut(session) {
            known.standby.insert(presence, claim);
            waiting.push(session);
        }
    }

    pub(super) fn end_standby(&mut self, presence: PresenceId, session: SessionId) {
        if self.awaited.contains_key(&presence)
            && let Some(known) = self.sessions.get_mut(session)
        {
            known.standby.remove(&presence);
        }
    }

    /// Whether the session waits for the presence, or has lost it only because its node is down.
    pub(super) fn may_stand_by(&self, presence: PresenceId, session: SessionId) -> bool {
        let mut hidden = self.set.claims(presence).filter(|(_, it)| it.state == ClaimState::Hidden);
        self.sessions.get(session).is_some_and(|known| known.standby.contains_key(&presence))
            || hidden.any(|(_, slot)| slot.claim.session() == session)
    }

    /// Gives a presence without a session to the latest one that waits for it.
    pub(super) fn promote_standby(&mut self, presence: PresenceId, now: Time) {
        if !self.awaited.contains_key(&presence) || self.holder(presence).is_some() {
            return;
        }
        let mut waiting = self.awaited.remove(&presence).unwrap_or_default();
        while let Some(session) = waiting.pop() {
            if let Some(claim) = self.take_standby(presence, session) {
                self.create_claim(presence, claim, now);
                self.resolve_ownership(presence, now);
                break;
            }
        }
        if !waiting.is_empty() {
            self.awaited.insert(presence, waiting);
        }
    }

    /// The next claim of a session that waits for the presence, and is still attached.
    fn take_standby(&mut self, presence: PresenceId, session: SessionId) -> Option<Claim> {
        let claim = self.sessions.get_mut(session)?.standby.remove(&presence)?;
        let epoch = self.sessions.attached(session)?;
        let fields = Fields { epoch, requested: self.request_stamp(epoch, 1), ..claim.fields() };
        let (next, _) = self.next_claim(presence, claim.revision(), false, fields).ok()?;
        Some(claim.renewed(&next?))
    }
}
