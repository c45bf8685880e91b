//! Ownership rules: whether this node makes, keeps or withdraws a claim after its knowledge of a
//! presence has changed.

use std::collections::{BTreeMap, HashMap};

use waxwing_base::types::{SessionId, Time};

use super::super::claim_state::ClaimState;
use super::super::order::{Order, visible};
use super::super::replica::ReplicaStatus;
use super::super::sessions::SessionState;
use super::super::set::Slot;
use super::super::{Fields, InjectedBug, NO_SESSION, Owner, RequestStamp, Tracker, UntrackRecord};
use crate::ids::{PresenceId, SlotId};

/// Change that the ownership rules require.
enum OwnershipChange {
    /// Make a claim for this session, with the content of claim `like`.
    Claim { like: SlotId, owner: Owner },
    /// Withdraw claim `slot` in favour of claim `to`.
    Yield { slot: SlotId, to: SlotId },
    /// Keep claim `slot` although another claim wins, which was made without knowing of it.
    Keep { slot: SlotId, concurrent: (SessionId, u64) },
    /// Withdraw claim `slot`, because no other claim delays its end any more.
    End { slot: SlotId },
}

impl Tracker {
    /// Applies the ownership rules to a presence until they require no change.
    pub(super) fn resolve_ownership(&mut self, presence: PresenceId, now: Time) {
        // Making or withdrawing a claim settles the presence, so a third round is never needed.
        for _ in 0..4 {
            match self.decide(presence, now) {
                None => return,
                Some(OwnershipChange::Claim { like, owner }) => {
                    self.copy_claim(presence, like, &owner, now);
                }
                Some(OwnershipChange::End { slot }) => self.withdraw(slot, None, now),
                Some(OwnershipChange::Keep { slot, concurrent }) => {
                    self.local.entry(slot).or_default().concurrent = Some(concurrent);
                }
                Some(OwnershipChange::Yield { slot, to }) => {
                    if self.set.slots[to].claim.session() == self.set.slots[slot].claim.session() {
                        self.note_displaced(slot);
                    }
                    let because = self.dot(&self.set.slots[to]);
                    self.withdraw(slot, Some(because), now);
                }
            }
        }
    }

    /// Makes a claim for a session, with the content of one of its claims. The session has not
    /// requested this. If it has untracked the presence and the record is still on its way, that
    /// record also ends this claim.
    pub(super) fn copy_claim(
        &mut self,
        presence: PresenceId,
        like: SlotId,
        owner: &Owner,
        now: Time,
    ) {
        let claims = self.set.claims(presence);
        let of_session = claims.filter(|(_, slot)| slot.claim.session() == owner.session);
        let requested =
            of_session.map(|(_, slot)| slot.claim.requested()).max().unwrap_or_default();
        let like = self.set.slots[like].claim.clone();
        let number = self.highest_number(presence) + 1;
        let (session, epoch, linger) = (owner.session, owner.epoch, owner.linger);
        let fields = Fields { session, epoch, linger, number, requested, ..like.fields() };
        self.create_claim(presence, like.renewed(&fields), now);
    }

    /// Handles presences that sessions have untracked on other nodes. Claims that this node adopted
    /// without a request end, and older ones are not adopted any more. The claims of each session
    /// are visited once, however many presences it untracked.
    pub(super) fn untrack_adopted(
        &mut self,
        all: impl IntoIterator<Item = UntrackRecord>,
        now: Time,
    ) {
        let mut of_holders: BTreeMap<SessionId, HashMap<u64, RequestStamp>> = BTreeMap::new();
        for UntrackRecord { session, at, presence } in all {
            self.sessions.remember_untracked(session, presence, at);
            if self.sessions.get(session).is_some_and(|known| known.holds > 0) {
                let latest = of_holders.entry(session).or_default().entry(presence).or_insert(at);
                *latest = at.max(*latest);
            }
        }
        for (session, untracked) in of_holders {
            let own = self.set.owned_by(session).filter(|(_, slot)| slot.replica == self.me);
            let adopted = |(id, slot): (SlotId, &Slot)| {
                let at = *untracked.get(&self.hash_of(slot.presence))?;
                (slot.claim.requested() <= at).then_some((id, at))
            };
            let ended: Vec<(SlotId, RequestStamp)> = own.filter_map(adopted).collect();
            for (own, at) in ended {
                self.note_displaced(own);
                self.local.entry(own).or_default().untracked = Some(at);
                self.end(own, now);
            }
        }
    }

    /// Call it before another node ends this claim in the name of its own session.
    fn note_displaced(&mut self, slot: SlotId) {
        let claim = &self.set.slots[slot].claim;
        let (session, epoch) = (claim.session(), claim.requested().epoch);
        if self.sessions.attached(session) == Some(epoch) {
            self.displaced.insert((session, epoch));
        }
    }

    fn decide(&self, presence: PresenceId, now: Time) -> Option<OwnershipChange> {
        let order = self.order();
        let (winner_id, winner) = order.best(visible(&self.set, presence))?;
        let (like, content) = order.content((winner_id, winner), visible(&self.set, presence));
        let session = winner.claim.session();
        if winner.replica == self.me && winner.state == ClaimState::Ending {
            return Some(OwnershipChange::End { slot: winner_id });
        }
        if winner.replica == self.me {
            // This node has the winning claim. If another claim of the session has a later request
            // or a higher number, this node claims again with that content. A claim with a higher
            // number but an older attachment waits for this before it yields.
            let (epoch, linger) = (winner.claim.epoch(), winner.claim.linger());
            let owner = Owner { session, epoch, linger };
            let outdated = Order::is_later(content, winner)
                || visible(&self.set, presence).any(|(_, slot)| {
                    slot.claim.session() == session
                        && slot.replica != self.me
                        && order.between(slot, winner)
                });
            return outdated.then_some(OwnershipChange::Claim { like, owner });
        }
        let known = &self.replicas[winner.replica];
        if let Some(owner) = self.owner_for(winner)
            && winner.state != ClaimState::Withdrawn
            && known.status.adoptable_until(winner.claim.linger()).is_none_or(|until| now < until)
            && (owner.epoch, self.me()) > (winner.claim.epoch(), &known.replica)
        {
            return Some(OwnershipChange::Claim { like, owner });
        }
        let slot = self.claim_of(presence, self.me)?;
        let own = &self.set.slots[slot];
        // Don't yield to a claim that is about to end.
        let stands = |slot: &Slot| {
            slot.replica == self.me
                || slot.state != ClaimState::Withdrawn
                    && self.replicas[slot.replica].status == ReplicaStatus::Up
        };
        let (to, best) =
            order.best(visible(&self.set, presence).filter(|(_, slot)| stands(slot)))?;
        if best.replica == self.me {
            return None;
        }
        // Don't yield to a claim with a lower number. Each of several claims may know only some of
        // the others, and this rule always keeps the highest one. Don't yield to an older request
        // of the same session either. The other node has to see this claim first, and then claims
        // again.
        let older = best.claim.session() == own.claim.session() && Order::is_later(own, best);
        // A released claim loses to any session, but the lower claim may already have yielded to it.
        let is_lower =
            own.claim.session() == NO_SESSION && best.claim.number() < own.claim.number();
        if older || is_lower || !order.between(best, own) {
            return None;
        }
        if self.injected_bug == Some(InjectedBug::LingerNotCancelled) && self.lingers(slot) {
            return None;
        }
        // A session that didn't know of this claim has not taken the presence over. The session on
        // this node is still attached when the other one leaves.
        if best.claim.session() != own.claim.session()
            && self.sessions.attached(own.claim.session()).is_some()
        {
            let concurrent = (best.claim.session(), best.claim.number());
            if self.local.get(&slot).and_then(|local| local.concurrent) == Some(concurrent) {
                return None;
            }
            if self.is_concurrent(own, best) {
                return Some(OwnershipChange::Keep { slot, concurrent });
            }
        }
        Some(OwnershipChange::Yield { slot, to })
    }

    /// Whether the other claim was certainly made without knowing of `own`, which is a claim of
    /// this node. Either its number is not higher, or its replica has reported that it knew fewer
    /// operations of this node at that time.
    fn is_concurrent(&self, own: &Slot, other: &Slot) -> bool {
        let knew = self.replicas[other.replica].knew;
        own.claim.number() == other.claim.number()
            || knew.is_some_and(|(its, ours)| other.counter <= its && ours < own.counter)
    }

    /// Whether the claim ends at a deadline.
    fn lingers(&self, slot: SlotId) -> bool {
        let session = self.set.slots[slot].claim.session();
        let state = self.sessions.get(session).map(|session| session.state);
        self.set.slots[slot].state == ClaimState::Released
            || matches!(state, Some(SessionState::Moved { .. } | SessionState::Held))
    }

    /// The session of this claim, if it is attached to this node and has not untracked the
    /// presence.
    pub(super) fn owner_for(&self, slot: &Slot) -> Option<Owner> {
        let session = slot.claim.session();
        let epoch = self.sessions.attached(session)?;
        let known = self.sessions.get(session)?;
        let requested = slot.claim.requested();
        if requested.epoch < known.adopts_from
            || known.has_untracked(self.hash_of(slot.presence), requested)
        {
            return None;
        }
        Some(Owner { session, epoch, linger: known.linger })
    }
}
