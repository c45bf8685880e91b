//! Selects the claim that represents a presence.
//!
//! Within one session, the claim of the latest attachment wins: the highest epoch, then the highest
//! claim number. Between sessions, the highest claim number wins. A claim with an owner wins over a
//! released one. Ties go to the higher replica, so all nodes select the same claim.

use super::claim_state::ClaimState;
use super::ids::{PresenceId, SlotId};
use super::replica::Replicas;
use super::set::{Set, Slot};
use super::{InjectedBug, NO_SESSION};

/// Id and slot of a claim.
pub(super) type Candidate<'a> = (SlotId, &'a Slot);

/// Order of claims, which depends on the names of replicas.
#[derive(Clone, Copy)]
pub(super) struct Order<'a> {
    pub(super) replicas: &'a Replicas,
    pub(super) injected_bug: Option<InjectedBug>,
}

impl<'a> Order<'a> {
    /// Whether `a` wins over `b` of the same session.
    fn within(self, a: &Slot, b: &Slot) -> bool {
        let rank = |slot: &Slot| {
            let (epoch, number) = (slot.claim.epoch(), slot.claim.number());
            if self.injected_bug == Some(InjectedBug::ClaimBeforeEpoch) {
                (number, epoch)
            } else {
                (epoch, number)
            }
        };
        let replica = |slot: &Slot| &self.replicas[slot.replica].replica;
        rank(a).cmp(&rank(b)).then_with(|| replica(a).cmp(replica(b))).is_gt()
    }

    /// Whether `a` wins over `b` of another session.
    pub(super) fn between(self, a: &Slot, b: &Slot) -> bool {
        let replica = |slot: &Slot| &self.replicas[slot.replica].replica;
        // A released claim wins only if no session has the presence.
        let by_owner = (a.claim.session() != NO_SESSION).cmp(&(b.claim.session() != NO_SESSION));
        let by_number = by_owner.then_with(|| a.claim.number().cmp(&b.claim.number()));
        by_number.then_with(|| replica(a).cmp(replica(b))).is_gt()
    }

    /// The claim that represents a presence, selected from all its claims.
    #[expect(clippy::needless_pass_by_value, reason = "callers pass a temporary iterator")]
    pub(super) fn best(
        self,
        claims: impl Iterator<Item = Candidate<'a>> + Clone,
    ) -> Option<Candidate<'a>> {
        let mut best: Option<Candidate<'a>> = None;
        for (id, slot) in claims.clone() {
            let session = slot.claim.session();
            let outdone = |(other, than): Candidate<'_>| {
                other != id && than.claim.session() == session && self.within(than, slot)
            };
            let beats = |(_, than): Candidate<'_>| {
                than.claim.session() != session && self.between(slot, than)
            };
            if best.is_none_or(|best| best.1.claim.session() == session || beats(best))
                && !claims.clone().any(outdone)
            {
                best = Some((id, slot));
            }
        }
        best
    }

    /// The claim whose metadata is shown for the winner: the winner itself, unless its session made
    /// a later request through another node.
    pub(super) fn content(
        self,
        winner: Candidate<'a>,
        claims: impl Iterator<Item = Candidate<'a>>,
    ) -> Candidate<'a> {
        let session = winner.1.claim.session();
        claims.filter(|(_, slot)| slot.claim.session() == session).fold(winner, |best, other| {
            let as_late = best.0 != winner.0 && !Self::is_later(best.1, other.1);
            let is_better = as_late && self.within(other.1, best.1);
            if Self::is_later(other.1, best.1) || is_better { other } else { best }
        })
    }

    /// Whether `a` has a later request than `b`, for claims of one session. A request is later if
    /// its attachment is later or its client counted a higher revision.
    ///
    /// The revisions that nodes show don't matter here. A node that missed a leave continues the
    /// old count. For released claims they do matter, because different sessions had them.
    pub(super) fn is_later(a: &Slot, b: &Slot) -> bool {
        let request = |slot: &Slot| match slot.claim.session() {
            NO_SESSION => (0, slot.claim.revision().cast_signed()),
            _ => (slot.claim.requested().epoch, slot.claim.own_revision()),
        };
        request(a) > request(b)
    }
}

/// Claims that are not hidden.
pub(super) fn visible(
    set: &Set,
    presence: PresenceId,
) -> impl Iterator<Item = Candidate<'_>> + Clone {
    set.claims(presence).filter(|(_, slot)| slot.state != ClaimState::Hidden)
}
