//! One shard, and the entry point of the presence module.
//!
//! Every call has three steps. The call *touches* each presence that it is going to change, which
//! stores the visible state. Then it changes claims. Finally it *settles* each touched presence.
//! The rules in `ownership` decide whether this node makes or withdraws a claim. The new visible
//! state is compared with the stored one.

mod abandoned;
mod answer;
mod check;
mod delta_requests;
mod full_state;
mod handover;
mod lingers;
mod local;
mod merge;
mod ownership;
mod replica_status;
mod standby;
mod work;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use foldhash::fast::RandomState;
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{Namespace, NodeName, Replica, SessionId, Time, Topic};

use super::claim_state::{ClaimEvent, ClaimState, LocalDetails};
use super::ids::{PresenceId, ReplicaId, SlotId};
use super::order::{Order, visible};
use super::replica::{ReplicaState, ReplicaStatus, Replicas, hash_of_counter};
use super::sessions::{SessionState, Sessions};
use super::set::{Set, Slot, TopicPresences};
use super::timers::{Due, Timers};
use super::waiting::PendingWithdrawals;
use super::{
    Change, Claim, Count, Diff, Dot, InjectedBug, Recipients, Reference, Removal, Report,
    UntrackRecord, Urgency, VisiblePresence,
};
use full_state::{ApplyingFullState, IncomingFullState};
use work::{TURN, Work};

pub use answer::{FullStateScan, ScanProgress};
pub use handover::HandoverScan;

/// All presences of one shard, as this node knows them. This is plain data without locks and
/// clocks. Calls append their changes to a [`Diff`].
///
/// A call handles about 1,000 claims at most, unless it copies complete lists. [`Tracker::tick`]
/// does the rest. Until then, [`Tracker::next_deadline`] returns a time that has passed.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub struct Tracker {
    /// Id of this node in `replicas`.
    me: ReplicaId,
    set: Set,
    replicas: Replicas,
    sessions: Sessions,
    waiting: PendingWithdrawals,
    timers: Timers,
    /// Deadlines that also wait for `lingers_end_until`.
    lingers: Timers,
    /// See `end_lingers_until`.
    lingers_end_until: Option<Time>,
    /// Work that was too much for one call.
    work: VecDeque<Work>,
    /// Incomplete full states, by replica and sender.
    stages: BTreeMap<(ReplicaId, NodeName), IncomingFullState>,
    /// Extra time for the distance, added to the time for a part of a full state.
    part_margin: std::time::Duration,
    /// Complete full states that are being applied.
    applying: BTreeMap<ReplicaId, ApplyingFullState>,
    /// Details of this node's claims, by slot.
    local: HashMap<SlotId, LocalDetails, RandomState>,
    /// The sessions that wait for each presence, the latest last. Some may have stopped waiting.
    awaited: BTreeMap<PresenceId, Vec<SessionId>>,
    /// Presences that the running call has touched, and their previous visible state.
    touched: Vec<(PresenceId, Option<VisiblePresence>)>,
    /// For each peer, the part of its version vector that this node lacked at the last comparison.
    lags: BTreeMap<NodeName, crdts::VClock<Replica>>,
    /// See `take_displaced`.
    displaced: BTreeSet<(SessionId, u64)>,
    /// See `take_recipients`.
    recipients: Recipients,
    /// See `count_records`.
    records: Option<Namespace>,
    shown: usize,
    keys: usize,
    version: u64,
    housekeeping: bool,
    injected_bug: Option<InjectedBug>,
}

impl Tracker {
    pub fn new(me: Replica) -> Self {
        Self::with_injected_bug(me, None)
    }

    /// Creates a tracker with a bug that tests must find.
    #[doc(hidden)]
    #[expect(clippy::needless_pass_by_value, reason = "same signature as `new`")]
    pub fn with_injected_bug(me: Replica, injected_bug: Option<InjectedBug>) -> Self {
        let mut replicas = Replicas::default();
        let me = replicas.insert(&me, ReplicaStatus::Up);
        Self {
            me,
            set: Set::new(),
            replicas,
            sessions: Sessions::default(),
            waiting: PendingWithdrawals::default(),
            timers: Timers::default(),
            lingers: Timers::default(),
            lingers_end_until: None,
            work: VecDeque::new(),
            stages: BTreeMap::new(),
            part_margin: std::time::Duration::ZERO,
            applying: BTreeMap::new(),
            local: HashMap::default(),
            awaited: BTreeMap::new(),
            touched: Vec::new(),
            lags: BTreeMap::new(),
            displaced: BTreeSet::new(),
            recipients: Recipients::default(),
            records: None,
            shown: 0,
            keys: 0,
            version: 0,
            housekeeping: false,
            injected_bug,
        }
    }

    #[cfg(test)]
    pub(super) fn sessions_known(&self) -> usize {
        self.sessions.len()
    }

    pub fn me(&self) -> &Replica {
        &self.replicas[self.me].replica
    }

    fn order(&self) -> Order<'_> {
        Order { replicas: &self.replicas, injected_bug: self.injected_bug }
    }

    fn dot(&self, slot: &Slot) -> Dot {
        Dot { actor: self.replicas[slot.replica].replica.clone(), counter: slot.counter }
    }

    fn slot_of(&self, replica: ReplicaId, counter: u64) -> Option<SlotId> {
        let slots = &self.set.slots;
        self.replicas[replica].dots.find(|slot| slots[slot].counter.cmp(&counter))
    }

    /// This replica's claim of a presence. There is at most one.
    fn claim_of(&self, presence: PresenceId, replica: ReplicaId) -> Option<SlotId> {
        self.set.claims(presence).find(|(_, slot)| slot.replica == replica).map(|(id, _)| id)
    }

    fn highest_number(&self, presence: PresenceId) -> u64 {
        let numbers = self.set.claims(presence).map(|(_, slot)| slot.claim.number());
        numbers.max().unwrap_or(0)
    }

    /// The visible state of a presence.
    fn view(&self, presence: PresenceId) -> Option<VisiblePresence> {
        let order = self.order();
        let winner = order.best(visible(&self.set, presence))?;
        let content = order.content(winner, visible(&self.set, presence));
        let known = &self.replicas[winner.1.replica];
        Some(VisiblePresence {
            claim: content.1.claim.clone(),
            node: known.replica.name.clone(),
            session: winner.1.claim.session(),
            since_ms: winner.1.claim.since_ms(),
            reference: Reference::of(self.set.topic(presence), &content.1.claim),
            leaves_at: match known.status {
                ReplicaStatus::Up => None,
                // The replica was forgotten, so its claims are about to be removed.
                status => Some(status.hidden_from(winner.1.claim.linger()).unwrap_or_default()),
            },
        })
    }

    /// Call it before every change to a presence.
    fn touch(&mut self, presence: PresenceId) {
        if !self.set.presences[presence].touched {
            let before = self.view(presence);
            self.set.presences[presence].touched = true;
            self.touched.push((presence, before));
        }
    }

    /// Call it at the end of every call that may have touched a presence.
    fn settle(&mut self, now: Time, diff: &mut Diff) {
        let mut touched = std::mem::take(&mut self.touched);
        diff.0.reserve(touched.len());
        for (presence, before) in touched.drain(..) {
            self.resolve_ownership(presence, now);
            if !self.awaited.is_empty() {
                self.promote_standby(presence, now);
            }
            self.set.presences[presence].touched = false;
            let after = self.view(presence);
            self.announce(presence, before, after, diff);
            self.set.drop_if_empty(presence);
        }
        touched.shrink_to(2 * TURN);
        self.touched = touched;
    }

    fn announce(
        &mut self,
        presence: PresenceId,
        before: Option<VisiblePresence>,
        after: Option<VisiblePresence>,
        diff: &mut Diff,
    ) {
        let reference =
            |shown: &Option<VisiblePresence>| shown.as_ref().map(VisiblePresence::reference);
        if reference(&before) == reference(&after) {
            return;
        }
        self.version += 1;
        let (mut first_of_key, mut last_of_key) = (false, false);
        if before.is_some() != after.is_some() {
            let joins = after.is_some();
            let alone = !self.set.key_shows_beside(presence);
            (first_of_key, last_of_key) = (alone && joins, alone && !joins);
            self.set.presences[presence].shown = joins;
            let topic_entry = &mut self.set.topic_entries[self.set.presences[presence].topic];
            if joins {
                (topic_entry.shown, topic_entry.keys) =
                    (topic_entry.shown + 1, topic_entry.keys + usize::from(alone));
                (self.shown, self.keys) = (self.shown + 1, self.keys + usize::from(alone));
            } else {
                (topic_entry.shown, topic_entry.keys) =
                    (topic_entry.shown - 1, topic_entry.keys - usize::from(alone));
                (self.shown, self.keys) = (self.shown - 1, self.keys - usize::from(alone));
            }
        }
        let topic = self.set.topic(presence).clone();
        diff.0.push(Change { topic, before, after, first_of_key, last_of_key });
    }

    fn hash_of(&self, presence: PresenceId) -> u64 {
        let name = &self.set.presences[presence].name;
        hash_of_name(self.set.topic(presence), name.key(), name.id())
    }

    /// One operation: makes a claim of this node, which replaces the node's previous claim. Returns
    /// its slot.
    fn create_claim(&mut self, presence: PresenceId, claim: Claim, now: Time) -> SlotId {
        self.touch(presence);
        let (me, counter) = (self.me, self.replicas[self.me].counter + 1);
        let old = self.claim_of(presence, me);
        let keeps_owner = old.is_some_and(|old| {
            let old = &self.set.slots[old].claim;
            (old.session(), old.epoch()) == (claim.session(), claim.epoch())
        });
        if (!keeps_owner || self.is_contested(presence)) && has_chosen_id(&claim) {
            self.recipients.urgency = Urgency::All;
        }
        // Watchers see nothing of an adoption.
        self.add_recipients(presence, claim.session(), !claim.is_adopted());
        let slot = self.put(presence, claim, me, counter);
        if let Some(old) = old {
            let replaced = self.set.slots[old].counter;
            let dot = Dot { actor: self.me().clone(), counter };
            let removal = Removal { counter: replaced, because: Some(dot), untracked: None };
            self.log(me, (counter - 1, counter), &removal, now);
            self.take(old);
        }
        self.advance(me, counter);
        slot
    }

    /// One operation: withdraws a claim of this node.
    fn withdraw(&mut self, slot: SlotId, because: Option<Dot>, now: Time) {
        self.touch(self.set.slots[slot].presence);
        let (me, counter) = (self.me, self.replicas[self.me].counter + 1);
        let because = because.filter(|_| self.injected_bug != Some(InjectedBug::NoBecause));
        let untracked = self.untrack_record(slot).filter(|_| because.is_none());
        let Slot { presence, claim, counter: removed, .. } = &self.set.slots[slot];
        if has_chosen_id(claim) {
            self.recipients.urgency = Urgency::All;
        } else if untracked.is_some() {
            self.recipients.urgency = self.recipients.urgency.max(Urgency::WatchersAndCopy);
        }
        let removal = Removal { counter: *removed, because, untracked };
        self.add_recipients(*presence, claim.session(), true);
        self.log(me, (counter - 1, counter), &removal, now);
        self.take(slot);
        self.advance(me, counter);
    }

    /// Whether another replica has a claim of the presence.
    fn is_contested(&self, presence: PresenceId) -> bool {
        self.set.claims(presence).any(|(_, slot)| slot.replica != self.me)
    }

    /// Notes which peers need an operation on a claim of this session.
    fn add_recipients(&mut self, presence: PresenceId, session: SessionId, is_for_watchers: bool) {
        let recipients = &mut self.recipients;
        recipients.add_topic(self.set.topic(presence), is_for_watchers);
        if recipients.urgency != Urgency::All && recipients.sessions.last() != Some(&session) {
            recipients.sessions.push(session);
        }
        for (_, slot) in self.set.claims(presence) {
            let known = &self.replicas[slot.replica];
            if slot.claim.session() != session || known.status != ReplicaStatus::Up {
                recipients.urgency = Urgency::All;
            } else if slot.replica != self.me && !recipients.claimants.contains(&known.replica.name)
            {
                recipients.claimants.push(known.replica.name.clone());
            }
        }
    }

    /// The peers that need this node's operations since the last call at once.
    pub fn take_recipients(&mut self) -> Recipients {
        std::mem::take(&mut self.recipients)
    }

    /// Record for other nodes that the owner untracked this claim.
    fn untrack_record(&self, slot: SlotId) -> Option<UntrackRecord> {
        let at = self.local.get(&slot)?.untracked?;
        let slot = self.set.slots.get(slot)?;
        Some(UntrackRecord {
            session: slot.claim.session(),
            at,
            presence: self.hash_of(slot.presence),
        })
    }

    /// Ends a claim of this node because of its owner or a deadline. If another claim wins, this
    /// one is withdrawn in its favour.
    ///
    /// No claim yields to one with a lower number (see `decide`). If the winner has a lower number,
    /// this claim stays until the other node has claimed again.
    fn end(&mut self, slot: SlotId, now: Time) {
        let own = &self.set.slots[slot];
        let best = self.order().best(visible(&self.set, own.presence));
        let best = best
            .filter(|(_, best)| best.replica != self.me && best.state != ClaimState::Withdrawn)
            .filter(|_| self.injected_bug != Some(InjectedBug::LingerNotCancelled));
        match best {
            Some((_, best)) if !self.order().between(best, own) => {
                self.change_state(slot, ClaimEvent::End);
            }
            best => {
                let because = best.map(|(_, best)| self.dot(best));
                self.withdraw(slot, because, now);
            }
        }
    }

    /// Records that one of the replica's operations in (since, at] did this removal.
    fn log(&mut self, replica: ReplicaId, (since, at): (u64, u64), removal: &Removal, now: Time) {
        let known = &mut self.replicas[replica];
        let here = removal.because.as_ref().is_some_and(|dot| dot.actor == known.replica);
        known.log.push((since, at), removal, here, now);
        self.schedule_housekeeping(now);
    }

    fn advance(&mut self, replica: ReplicaId, counter: u64) {
        let known = &mut self.replicas[replica];
        known.counter = known.counter.max(counter);
        known.covered = known.covered.max(counter);
        self.show_returned(replica, None);
    }

    /// Adds a claim to all indexes. The caller has touched its presence.
    fn put(
        &mut self,
        presence: PresenceId,
        claim: Claim,
        replica: ReplicaId,
        counter: u64,
    ) -> SlotId {
        let session = claim.session();
        let slot = self.set.insert(presence, claim, replica, counter);
        self.replicas[replica].records += usize::from(self.is_record(presence));
        let slots = &self.set.slots;
        let known = &mut self.replicas[replica];
        known.longest_linger = known.longest_linger.max(slots[slot].claim.linger());
        let place = known.dots.seek(|slot| slots[slot].counter.cmp(&counter));
        known.dots.insert(place, slot);
        known.digest ^= hash_of_counter(counter);
        if replica == self.me
            && let Some(session) = self.sessions.get_mut(session)
        {
            session.holds += 1;
        }
        slot
    }

    /// Changes the state of a claim, and the indexes that depend on it.
    fn change_state(&mut self, id: SlotId, event: ClaimEvent) {
        let records = usize::from(self.is_record(self.set.slots[id].presence));
        let slot = &mut self.set.slots[id];
        let Some(next) = slot.state.after(event) else {
            debug_assert!(false, "{event:?} is impossible in state {:?}", slot.state);
            return;
        };
        slot.state = next;
        let known = &mut self.replicas[slot.replica];
        match event {
            ClaimEvent::Hide => {
                (known.hidden, known.records) = (known.hidden + 1, known.records - records);
            }
            ClaimEvent::Show => {
                (known.hidden, known.records) = (known.hidden - 1, known.records + records);
            }
            ClaimEvent::Withdraw => known.digest ^= hash_of_counter(slot.counter),
            ClaimEvent::Release | ClaimEvent::End => (),
        }
    }

    /// Removes a claim from all indexes. The caller has touched its presence.
    fn take(&mut self, id: SlotId) {
        let slot = &self.set.slots[id];
        let (replica, counter, session) = (slot.replica, slot.counter, slot.claim.session());
        let is_record = slot.state != ClaimState::Hidden && self.is_record(slot.presence);
        let slots = &self.set.slots;
        let known = &mut self.replicas[replica];
        known.records -= usize::from(is_record);
        let place = known.dots.seek(|slot| slots[slot].counter.cmp(&counter));
        known.dots.remove(place);
        let Some(slot) = self.set.remove(id) else { return };
        known.hidden -= usize::from(slot.state == ClaimState::Hidden);
        if slot.state == ClaimState::Withdrawn {
            self.waiting.remove(id);
        } else {
            known.digest ^= hash_of_counter(counter);
        }
        if replica == self.me {
            self.local.remove(&id);
            shrink_map(&mut self.local);
            self.release_claim(session);
        }
    }

    fn is_record(&self, presence: PresenceId) -> bool {
        self.records.as_ref().is_some_and(|it| self.set.topic(presence).namespace() == it)
    }

    /// Decreases the number of claims that a session has on this node.
    fn release_claim(&mut self, session: SessionId) {
        if let Some(known) = self.sessions.get_mut(session) {
            debug_assert!(known.holds > 0, "the session must have had the claim");
            known.holds = known.holds.saturating_sub(1);
            // A session with a deadline has no attachment that could make more claims.
            let is_attached =
                matches!(known.state, SessionState::Attached { .. }) && known.expires.is_none();
            if known.holds == 0 && !is_attached {
                self.sessions.remove(session);
            }
        }
    }

    /// Schedules the trimming of logs.
    fn schedule_housekeeping(&mut self, now: Time) {
        if !self.housekeeping {
            self.housekeeping = true;
            self.timers.set(now + super::log::KEPT, Due::Housekeeping);
        }
    }
}

/// Whether the id is not the session's own. Another session can then take the presence over.
fn has_chosen_id(claim: &Claim) -> bool {
    claim.id() != &*claim.session().text()
}

/// Hash of a presence, for the untracked presences of sessions.
fn hash_of_name(topic: &Topic, key: &str, id: &str) -> u64 {
    use std::hash::Hasher;
    let mut hash = siphasher::sip::SipHasher13::new_with_keys(topic.hash64(), 0);
    hash.write_u64(key.len() as u64);
    hash.write(key.as_bytes());
    hash.write(id.as_bytes());
    hash.finish()
}

impl Tracker {
    pub fn count(&self, topic: &Topic) -> Count {
        self.set.count(topic)
    }

    /// Number of visible presences with this key.
    pub fn count_of_key(&self, topic: &Topic, key: &str) -> usize {
        let Some(topic_entry) = self.set.topic_entry(topic) else { return 0 };
        let presences = self.set.from(topic_entry, key, "");
        let presences = presences.map(|presence| &self.set.presences[presence]);
        let of_key = presences.take_while(|presence| presence.name.key() == key);
        of_key.filter(|presence| presence.shown).count()
    }

    /// Visible presences after `after`, in the order of (key, id). Returns only presences with
    /// `key`, if it is given.
    pub fn page(
        &self,
        topic: &Topic,
        key: Option<&str>,
        after: Option<(&str, &str)>,
        limit: usize,
    ) -> Vec<VisiblePresence> {
        let Some(topic_entry) = self.set.topic_entry(topic) else { return Vec::new() };
        let start = after.max(key.map(|key| (key, ""))).unwrap_or(("", ""));
        let name = |presence: PresenceId| &self.set.presences[presence].name;
        let past = |presence: &PresenceId| {
            let name = name(*presence);
            after.is_none_or(|after| (name.key(), name.id()) > after)
        };
        let of_key = |presence: &PresenceId| key.is_none_or(|key| name(*presence).key() == key);
        let found = self.set.from(topic_entry, start.0, start.1).filter(past);
        let found = found.take_while(of_key).filter(|id| self.set.presences[*id].shown);
        found.filter_map(|presence| self.view(presence)).take(limit).collect()
    }

    /// All visible presences of a topic, in the order of (key, id).
    pub fn snapshot(&self, topic: &Topic) -> Vec<VisiblePresence> {
        self.page(topic, None, None, usize::MAX)
    }

    /// A slice of the topics with visible presences, in no particular order. `None` after the last
    /// slice. A topic stays in its slice while it has presences.
    pub fn topic_slice(&self, slice: usize) -> Option<impl Iterator<Item = (&Topic, Count)>> {
        let count = |it: &TopicPresences| Count { presences: it.shown, keys: it.keys };
        let shown = self.set.topic_entries.block(slice)?.filter(|it| it.shown > 0);
        Some(shown.map(move |it| (&it.topic, count(it))))
    }

    /// The keys of the presences that the session has on this node. A key can occur several times.
    pub fn keys_of(&self, session: SessionId) -> impl Iterator<Item = &str> {
        let own = self.set.owned_by(session).filter(|(_, slot)| slot.replica == self.me);
        own.map(|(_, slot)| slot.claim.key())
    }

    /// Increases with every visible change.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Nodes that are down and have visible claims: the number of these claims, and the latest time
    /// when the last of them leaves.
    pub fn orphans(&self) -> impl Iterator<Item = (&NodeName, usize, Time)> {
        let down = self.replicas.iter().filter(|(_, known)| known.status != ReplicaStatus::Up);
        let shows = down.map(|(_, known)| {
            let until = known.status.hidden_from(known.longest_linger).unwrap_or_default();
            (&known.replica.name, known.dots.len() - known.hidden, until)
        });
        shows.filter(|(_, claims, _)| *claims > 0)
    }

    /// Names the namespace whose presences are records. Call it once, when the node starts.
    pub fn count_records(&mut self, namespace: &Namespace) {
        self.records = Some(namespace.clone());
        for (_, slot) in self.set.slots.iter().filter(|(_, it)| it.state != ClaimState::Hidden) {
            self.replicas[slot.replica].records += usize::from(self.is_record(slot.presence));
        }
    }

    /// Like `orphans`, for the records.
    pub fn orphaned_records(&self) -> impl Iterator<Item = (&NodeName, usize)> {
        let down = self.replicas.iter().filter(|(_, known)| known.status != ReplicaStatus::Up);
        down.map(|(_, known)| (&known.replica.name, known.records))
    }

    pub fn report(&self) -> Report {
        let down = self.replicas.iter().filter(|(_, known)| known.status != ReplicaStatus::Up);
        Report {
            presences: self.shown,
            keys: self.keys,
            orphaned: down
                .map(|(_, known): (_, &ReplicaState)| known.dots.len() - known.hidden)
                .sum(),
            waiting: self.waiting.len(),
            claims: self.set.slots.len(),
            own: self.replicas[self.me].dots.len(),
        }
    }
}
