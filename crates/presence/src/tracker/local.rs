//! Requests of sessions on this node.

use std::collections::BTreeSet;
use std::time::Duration;

use waxwing_base::types::{NodeName, SessionId, Time};

use super::super::claim::check_name;
use super::super::claim_state::ClaimEvent;
use super::super::order::visible;
use super::super::replica::ADOPTION_TRAVELS;
use super::super::sessions::{IDLE_KEPT, SessionState};
use super::super::timers::Due;
use super::super::{
    Claim, Diff, Fields, NO_SESSION, Outcome, Owner, RequestStamp, SHARDS, Track, TrackError,
    Tracked, Tracker, Untrack, Untracked, VisiblePresence,
};
use super::work::{TURN, Work};
use super::{Slot, hash_of_name};
use crate::ids::{PresenceId, SlotId};

/// Clients count from 1 and never reach this revision.
const REVISION_MAX: u64 = 1 << 48;

impl Tracker {
    /// `unix_ms` is the time of the request, for display only.
    pub fn track(
        &mut self,
        owner: &Owner,
        track: &Track,
        now: Time,
        unix_ms: u64,
        diff: &mut Diff,
    ) -> Result<Tracked, TrackError> {
        self.track_unless(owner, track, (now, unix_ms), diff, |_, _| false)
    }

    /// Like `track`, for a presence that the session had before it lost its connection. If another
    /// session has the presence, this one waits for it.
    pub fn restore(
        &mut self,
        owner: &Owner,
        track: &Track,
        now: Time,
        unix_ms: u64,
        diff: &mut Diff,
    ) -> Result<Tracked, TrackError> {
        let is_taken = |tracker: &Self, presence| {
            tracker.holder(presence).is_some_and(|holder| holder != owner.session)
        };
        self.track_unless(owner, track, (now, unix_ms), diff, is_taken)
    }

    /// Tracks the presence, or lets the session wait for it if it `is_taken`.
    fn track_unless(
        &mut self,
        owner: &Owner,
        track: &Track,
        (now, unix_ms): (Time, u64),
        diff: &mut Diff,
        is_taken: impl FnOnce(&Self, PresenceId) -> bool,
    ) -> Result<Tracked, TrackError> {
        let default_id;
        let id = if let Some(id) = &track.id {
            &**id
        } else {
            default_id = owner.session.text();
            &*default_id
        };
        check_name(&track.key).map_err(TrackError::BadKey)?;
        check_name(id).map_err(TrackError::BadId)?;
        if track.revision > REVISION_MAX {
            return Err(TrackError::BadRevision);
        }
        let requested = self.request_stamp(owner.epoch, 1);
        let session = self.sessions.admit(owner, now).ok_or(TrackError::Moved)?;
        let again = session.clear_untracked(hash_of_name(&track.topic, &track.key, id));

        let fields = Fields {
            key: &track.key,
            id,
            meta: &track.meta,
            session: owner.session,
            epoch: owner.epoch,
            requested,
            number: 1,
            revision: track.revision.max(1),
            base: 0,
            since_ms: unix_ms,
            linger: owner.linger,
        };
        let found = self.set.find(&track.topic, &track.key, id);
        let before = found.and_then(|presence| self.view(presence));
        if let (Some(presence), Some(listed)) = (found, &before) {
            if is_taken(self, presence) {
                self.stand_by(presence, Claim::new(&fields).map_err(TrackError::BadKey)?);
                return Ok(Tracked { reference: listed.reference(), outcome: Outcome::Unchanged });
            }
            self.end_standby(presence, owner.session);
        }
        let (claim, mut outcome) = match found {
            None => (Some(fields), Outcome::Joined),
            Some(presence) => self.next_claim(presence, track.revision, again, fields)?,
        };
        // The claim borrows from other claims, so it is created before anything changes.
        let claim = claim.map(|fields| Claim::new(&fields)).transpose();
        if let Some(claim) = claim.map_err(TrackError::BadKey)? {
            let presence = self.set.presence(&track.topic, &claim, None);
            self.create_claim(presence, claim, now);
            self.settle(now, diff);
        }
        let found = self.set.find(&track.topic, &track.key, id);
        let after = found.and_then(|presence| self.view(presence));
        let reference =
            |shown: &Option<VisiblePresence>| shown.as_ref().map(VisiblePresence::reference);
        if before.is_none() {
            outcome = Outcome::Joined;
        } else if reference(&before) != reference(&after) {
            outcome = Outcome::Updated;
        }
        // The claim that this session has just made is visible.
        let reference = reference(&after).ok_or(TrackError::NotOwner)?;
        Ok(Tracked { reference, outcome })
    }

    /// Stamp of a request. The operation that carries it out is number `next` from now on.
    pub(super) fn request_stamp(&self, epoch: u64, next: u64) -> RequestStamp {
        RequestStamp { epoch, counter: self.replicas[self.me].counter + next }
    }

    /// How a session claims a presence that has claims. `again` means that the session had
    /// untracked it. Returns no fields if the session needs no new claim.
    pub(super) fn next_claim<'a>(
        &'a self,
        presence: PresenceId,
        revision: u64,
        again: bool,
        fields: Fields<'a>,
    ) -> Result<(Option<Fields<'a>>, Outcome), TrackError> {
        let order = self.order();
        let shows = order.best(visible(&self.set, presence));
        let Some(prior) = shows.or_else(|| order.best(self.set.claims(presence))) else {
            return Ok((Some(fields), Outcome::Joined));
        };
        let content = match shows {
            Some(winner) => order.content(winner, visible(&self.set, presence)),
            None => prior,
        };
        let (prior, content) = (prior.1, &content.1.claim);
        let known = self.set.claims(presence).map(|(_, slot)| slot.claim.revision());
        let highest_revision = known.max().unwrap_or(0);
        let mut claim = Fields { number: self.highest_number(presence) + 1, ..fields };
        if shows.is_some() {
            claim.since_ms = prior.claim.since_ms();
        }
        let same_meta = content.meta() == fields.meta;

        if prior.claim.session() != fields.session {
            // Another session has the presence. The visible revision continues, and the new client
            // counts from its own start.
            claim.revision =
                if same_meta { content.revision() } else { highest_revision.saturating_add(1) };
            claim.base = claim.revision.cast_signed().wrapping_sub(revision.cast_signed());
            return Ok((Some(claim), Outcome::Adopted));
        }
        if prior.claim.epoch() > fields.epoch {
            return Err(TrackError::Moved);
        }
        claim.base = content.base();
        claim.revision = match revision {
            0 if same_meta => content.revision(),
            0 => content.revision().saturating_add(1),
            given => content.base().saturating_add_unsigned(given).max(1).cast_unsigned(),
        };
        let mut outcome = Outcome::Adopted;
        if claim.revision < content.revision() {
            claim = Fields { revision: content.revision(), meta: content.meta(), ..claim };
            outcome = Outcome::Ignored;
        }
        if prior.replica == self.me && prior.claim.epoch() == fields.epoch {
            // The session already has the presence here, so the claim keeps its number.
            claim.number = prior.claim.number();
            let requested = std::mem::replace(&mut claim.requested, prior.claim.requested());
            let is_same = claim == prior.claim.fields();
            if is_same && outcome == Outcome::Adopted {
                outcome = Outcome::Unchanged;
            }
            let stands = claim.requested.epoch == requested.epoch && !again;
            if is_same && stands {
                return Ok((None, outcome));
            }
            if !stands {
                claim.requested = requested;
            }
        }
        Ok((Some(claim), outcome))
    }

    /// Whether the presence exists, with smaller metadata.
    pub fn would_grow(&self, owner: &Owner, track: &Track) -> bool {
        let default_id = owner.session.text();
        let found =
            self.set.find(&track.topic, &track.key, track.id.as_deref().unwrap_or(&default_id));
        let winner = found.and_then(|presence| self.order().best(visible(&self.set, presence)));
        winner.is_some_and(|(_, slot)| slot.claim.meta().len() < track.meta.len())
    }

    /// Like `track`, but only for presences that this session already tracks.
    pub fn update(
        &mut self,
        owner: &Owner,
        track: &Track,
        now: Time,
        diff: &mut Diff,
    ) -> Result<Tracked, TrackError> {
        let default_id = owner.session.text();
        let id = track.id.as_deref().unwrap_or(&default_id);
        let found = self.set.find(&track.topic, &track.key, id);
        let presence = found.ok_or(TrackError::NotTracked)?;
        let winner = self.order().best(visible(&self.set, presence));
        let winner = winner.filter(|(_, slot)| slot.claim.session() != NO_SESSION);
        let (_, winner) = winner.ok_or(TrackError::NotTracked)?;
        if winner.claim.session() != owner.session {
            if !self.may_stand_by(presence, owner.session) {
                return Err(TrackError::NotOwner);
            }
            let since_ms = winner.claim.since_ms();
            return self.restore(owner, track, now, since_ms, diff);
        }
        let (requested, presence) = (winner.claim.requested(), self.hash_of(presence));
        let known = self.sessions.get(owner.session);
        if known.is_some_and(|session| session.has_untracked(presence, requested)) {
            return Err(TrackError::NotTracked);
        }
        let since_ms = winner.claim.since_ms();
        self.track(owner, track, now, since_ms, diff)
    }

    pub fn untrack(
        &mut self,
        session: SessionId,
        untrack: &Untrack,
        now: Time,
        diff: &mut Diff,
    ) -> Untracked {
        let default_id = session.text();
        let id = untrack.id.as_deref().unwrap_or(&default_id);
        let found = self.set.find(&untrack.topic, &untrack.key, id);
        found.into_iter().for_each(|presence| self.end_standby(presence, session));
        if let Some(presence) = found.filter(|_| !self.work.is_empty()) {
            self.adopt_now(presence, session, now);
        }
        let epoch = self.sessions.get(session).map_or(0, |known| known.epoch);
        let at = self.request_stamp(epoch, 0);
        let presence = hash_of_name(&untrack.topic, &untrack.key, id);
        self.sessions.remember_untracked(session, presence, at);
        let own = found.and_then(|presence| self.claim_of(presence, self.me));
        let Some(slot) = own.filter(|slot| {
            let slot = &self.set.slots[*slot];
            slot.claim.session() == session
        }) else {
            return Untracked::Nothing;
        };
        match untrack.release {
            Some(time) if !time.is_zero() => self.release(slot, now + time, time, now),
            _ => {
                let requested = self.set.slots[slot].claim.requested();
                self.local.entry(slot).or_default().untracked = Some(at.max(requested));
                let presence = self.set.slots[slot].presence;
                self.end(slot, now);
                self.abandon_untracked(presence, session, at, now);
            }
        }
        self.settle(now, diff);
        Untracked::Done
    }

    /// Untracks each presence that the attachment has adopted and not tracked again. It adopts no
    /// further ones. `release` is that of [`Untrack`].
    pub fn untrack_forgotten(
        &mut self,
        owner: &Owner,
        release: Option<Duration>,
        now: Time,
        diff: &mut Diff,
    ) {
        let Owner { session, epoch, .. } = *owner;
        let is_attached = self.sessions.attached(session) == Some(epoch);
        if is_attached && !self.work.is_empty() {
            self.finish_adoption(session, now, diff);
        }
        let Some(known) = self.sessions.get_mut(session).filter(|_| is_attached) else { return };
        known.adopts_from = epoch;
        let is_forgotten =
            |slot: &Slot| slot.replica == self.me && slot.claim.requested().epoch < epoch;
        let own = self.set.owned_by(session).filter(|(_, slot)| is_forgotten(slot));
        let forgotten = own.map(|(_, slot)| Untrack {
            topic: self.set.topic(slot.presence).clone(),
            key: slot.claim.key().into(),
            id: Some(slot.claim.id().into()),
            release,
        });
        for untrack in forgotten.collect::<Vec<_>>() {
            self.untrack(session, &untrack, now, diff);
        }
    }

    /// The sessions that this shard has added (`true`) or forgotten since the last call, in order.
    /// The first call starts the record.
    pub fn take_session_changes(&mut self) -> impl Iterator<Item = (SessionId, bool)> {
        self.sessions.changes.get_or_insert_default().drain(..)
    }

    /// The attachments that have lost a presence to another node since the last call, as sessions
    /// and epochs. The other node knows an attachment of the session that seems to be later.
    pub fn take_displaced(&mut self) -> BTreeSet<(SessionId, u64)> {
        std::mem::take(&mut self.displaced)
    }

    /// Removes the owner of a claim. Otherwise the session, attached to another node, would adopt
    /// the presence that it released.
    fn release(&mut self, slot: SlotId, until: Time, linger: Duration, now: Time) {
        let Slot { presence, claim, .. } = &self.set.slots[slot];
        let (presence, claim) = (*presence, claim.clone());
        let number = self.highest_number(presence) + 1;
        let fields = Fields { session: NO_SESSION, epoch: 0, number, linger, ..claim.fields() };
        let slot = self.create_claim(presence, claim.renewed(&fields), now);
        self.change_state(slot, ClaimEvent::Release);
        self.local.entry(slot).or_default().adoptable_until = Some(until);
        self.timers.set(until, Due::Claim(slot));
    }

    /// Call it after every welcome. The session's presences on other nodes are adopted, including
    /// those that arrive later.
    pub fn attached(&mut self, owner: &Owner, now: Time, diff: &mut Diff) {
        let has_claims = self.set.owner_head(owner.session).is_some();
        if owner.epoch <= 1 && !has_claims {
            // This is the first attachment, so no other node can have presences of the session.
            return;
        }
        self.finish_end(owner.session, now, diff);
        if self.sessions.admit(owner, now).is_some() {
            self.timers.set(now + IDLE_KEPT, Due::Session(owner.session));
            if has_claims {
                self.work.push_back(Work::Adopt { session: owner.session });
                // The caller attaches the session in all shards.
                self.proceed_with(TURN / SHARDS, now, diff);
            }
        }
    }

    /// The session is attached to another node with this epoch. Presences that are not adopted
    /// there within their linger leave.
    pub fn moved(&mut self, session: SessionId, epoch: u64, now: Time) {
        let Some(known) = self.sessions.get_mut(session) else { return };
        if known.epoch >= epoch || known.state == SessionState::Ended {
            return;
        }
        known.epoch = epoch;
        known.expires = None;
        known.state = SessionState::Moved { since: now };
        known.standby.clear();
        if known.holds == 0 {
            self.sessions.remove(session);
        } else {
            self.lingers.set(now + ADOPTION_TRAVELS, Due::Session(session));
        }
    }

    /// The attachment to this node has ended for good. Nothing changes if the session is attached
    /// to another node or held after a drain, because both have their own deadlines.
    ///
    /// The caller ends the session in all shards that know it, so this handles few claims. `tick`
    /// ends the others.
    pub fn ended(&mut self, session: SessionId, now: Time, diff: &mut Diff) {
        let Some(known) = self.sessions.get_mut(session) else { return };
        if !matches!(known.state, SessionState::Attached { .. }) {
            return;
        }
        if known.holds == 0 {
            self.sessions.remove(session);
            return;
        }
        known.state = SessionState::Ended;
        known.standby.clear();
        self.work.push_back(Work::End { session });
        self.proceed_with(TURN / SHARDS, now, diff);
    }

    /// Ends the session at this time, unless it is attached, moved or given another time before.
    pub fn expire(&mut self, session: SessionId, at: Time) {
        if let Some(known) = self.sessions.get_mut(session) {
            known.expires = Some(at);
            self.timers.set(at, Due::Session(session));
        }
    }

    /// The highest epoch of the session that this shard knows, from any node. 0 if it knows none.
    pub fn last_epoch(&self, session: SessionId) -> u64 {
        let claimed = self.set.owned_by(session).map(|(_, slot)| slot.claim.epoch()).max();
        let known = self.sessions.get(session).map(|known| known.epoch);
        claimed.max(known).unwrap_or(0)
    }

    /// The highest epoch in the session's claims, and the node of such a claim.
    pub fn last_attachment(&self, session: SessionId) -> Option<(u64, &NodeName)> {
        let claims = self.set.owned_by(session);
        claims
            .map(|(_, slot)| (slot.claim.epoch(), &self.replicas[slot.replica].replica.name))
            .max()
    }

    /// Epoch for the requests of a writer that has no attachments. The writer keeps its claims on
    /// this node. It takes over its claims on other nodes, and those nodes don't take them back.
    pub fn local_epoch(&self, session: SessionId) -> u64 {
        let last = self.last_epoch(session);
        match self.sessions.get(session) {
            Some(known)
                if known.holds > 0
                    && matches!(known.state, SessionState::Attached { .. })
                    && known.epoch == last =>
            {
                last
            }
            _ => last.saturating_add(1),
        }
    }

    /// Number of presences in this shard that the session has on this node, or waits for.
    pub fn tracked_by(&self, session: SessionId) -> usize {
        self.sessions.get(session).map_or(0, |session| session.holds + session.standby.len())
    }

    /// Time when a claim of a moved session ends.
    pub(super) fn moved_until(since: Time, linger: Duration) -> Time {
        // Even without a linger, the claims of the other node need time to arrive.
        since + linger.max(ADOPTION_TRAVELS)
    }
}
