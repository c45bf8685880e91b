//! Storage for claims, with indexes by presence (topic, key, id), by dot and by owner. The module
//! contains no rules.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use waxwing_base::shrink::shrink_map;
use waxwing_base::types::{SessionId, Topic};

use super::claim_state::ClaimState;
use super::ids::{Id as _, PresenceId, ReplicaId, SlotId, TopicId};
use super::name::Name;
use super::names::{Names, Position};
use super::owners::Owners;
use super::slab::Slab;
use super::{Claim, Count, DeltaEntry};

/// A claim with its links to other claims.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Slot {
    pub(super) claim: Claim,
    pub(super) counter: u64,
    pub(super) replica: ReplicaId,
    pub(super) presence: PresenceId,
    /// The next claim of the same presence.
    next: SlotId,
    owner_before: SlotId,
    owner_next: SlotId,
    pub(super) state: ClaimState,
    /// A deadline for the next review of the claim is set.
    pub(super) timed: bool,
    /// Another node's claim that its session has given up. Only that node can withdraw it.
    pub(super) abandoned: bool,
}

/// Most claims are of other nodes, and there may be millions.
const _: () = assert!(size_of::<Option<Slot>>() <= 40);

/// A (topic, key, id) for which there are claims.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Presence {
    /// Any claim of the presence, which has the key and the id.
    pub(super) name: Claim,
    pub(super) topic: TopicId,
    head: SlotId,
    pub(super) shown: bool,
    /// No other presence has the same key. False if one has or had it.
    alone: bool,
    /// The running call has changed the presence.
    pub(super) touched: bool,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct TopicPresences {
    pub(super) topic: Topic,
    /// In the order of (key, id).
    pub(super) order: Names,
    pub(super) shown: usize,
    pub(super) keys: usize,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub(super) struct Set {
    pub(super) slots: Slab<SlotId, Slot>,
    pub(super) presences: Slab<PresenceId, Presence>,
    pub(super) topic_entries: Slab<TopicId, TopicPresences>,
    by_topic: HashMap<Topic, TopicId, RandomState>,
    owners: Owners,
}

impl Set {
    pub(super) fn new() -> Self {
        Self {
            slots: Slab::default(),
            presences: Slab::default(),
            topic_entries: Slab::default(),
            by_topic: HashMap::default(),
            owners: Owners::default(),
        }
    }

    pub(super) fn topic_entry(&self, topic: &Topic) -> Option<TopicId> {
        self.by_topic.get(topic).copied()
    }

    fn search(&self, topic_entry: TopicId, name: Name<'_>) -> Result<Position, Position> {
        self.search_near(topic_entry, name, None)
    }

    fn search_near(
        &self,
        topic_entry: TopicId,
        name: Name<'_>,
        near: Option<usize>,
    ) -> Result<Position, Position> {
        self.topic_entries[topic_entry]
            .order
            .search(name, near, |presence| self.presences[presence].name.name())
    }

    /// Presences of a topic in order, starting at (key, id).
    pub(super) fn from(
        &self,
        topic_entry: TopicId,
        key: &str,
        id: &str,
    ) -> impl Iterator<Item = PresenceId> + '_ {
        let place = self.search(topic_entry, Name::new(key, id)).unwrap_or_else(|place| place);
        self.topic_entries[topic_entry].order.iter_from(place)
    }

    pub(super) fn find(&self, topic: &Topic, key: &str, id: &str) -> Option<PresenceId> {
        let topic_entry = self.topic_entry(topic)?;
        let place = self.search(topic_entry, Name::new(key, id)).ok()?;
        self.topic_entries[topic_entry].order.get(place)
    }

    /// The presence of a claim. A new presence is created without claims. `near` is the result of
    /// `fetch`, if that was called.
    pub(super) fn presence(
        &mut self,
        topic: &Topic,
        claim: &Claim,
        near: Option<usize>,
    ) -> PresenceId {
        let topic_entry = match self.by_topic.get(topic) {
            Some(topic_entry) => *topic_entry,
            None => {
                let order = Names::default();
                let topic_entry = TopicPresences { topic: topic.clone(), order, shown: 0, keys: 0 };
                let topic_entry = self.topic_entries.insert(topic_entry);
                self.by_topic.insert(topic.clone(), topic_entry);
                topic_entry
            }
        };
        let place = match self.search_near(topic_entry, claim.name(), near) {
            Err(place) => place,
            Ok(place) => {
                let found = self.topic_entries[topic_entry].order.get(place);
                return found.unwrap_or_else(|| unreachable!("`search` has found it there"));
            }
        };
        let name_of = |other: PresenceId| self.presences[other].name.name();
        let beside =
            self.topic_entries[topic_entry].order.neighbours_with_key(place, claim.name(), name_of);
        for other in beside.into_iter().flatten() {
            self.presences[other].alone = false;
        }
        let presence = self.presences.insert(Presence {
            name: claim.clone(),
            topic: topic_entry,
            head: SlotId::NONE,
            shown: false,
            alone: beside == [None, None],
            touched: false,
        });
        let presences = &self.presences;
        let name_of = |other: PresenceId| presences[other].name.name();
        self.topic_entries[topic_entry].order.insert(place, claim.name(), presence, name_of);
        presence
    }

    /// Removes a presence without claims. Also removes its topic if that has no other presence.
    pub(super) fn drop_if_empty(&mut self, presence: PresenceId) {
        let Some(Presence { head: SlotId::NONE, topic: topic_entry, name, .. }) =
            self.presences.get(presence)
        else {
            return;
        };
        let topic_entry = *topic_entry;
        if let Ok(place) = self.search(topic_entry, name.name()) {
            let presences = &self.presences;
            self.topic_entries[topic_entry]
                .order
                .remove(place, |other| presences[other].name.name());
        }
        self.presences.remove(presence);
        if self.topic_entries[topic_entry].order.is_empty()
            && let Some(topic_entry) = self.topic_entries.remove(topic_entry)
        {
            self.by_topic.remove(&topic_entry.topic);
            shrink_map(&mut self.by_topic);
        }
    }

    /// Loads the memory that adding these entries will read. Independent reads run in parallel,
    /// which is much faster than waiting for each of them. Returns the run of each entry for
    /// `presence`.
    pub(super) fn fetch(&self, entries: &[DeltaEntry]) -> Vec<Option<usize>> {
        let name_of = |presence: PresenceId| self.presences[presence].name.name();
        let runs = entries.iter().map(|entry| {
            let order = &self.topic_entries[self.topic_entry(&entry.topic)?].order;
            Some((order, order.run_of(entry.claim.name(), name_of)?))
        });
        let runs: Vec<Option<(&Names, usize)>> = runs.collect();
        let fetched = runs.iter().flatten().fold(0, |sum, (order, run)| sum ^ order.fetch(*run));
        let owners = entries.iter().filter_map(|entry| self.owner_head(entry.claim.session()));
        std::hint::black_box(owners.fold(fetched, |sum, owner| sum ^ owner.index() as u64));
        runs.into_iter().map(|run| run.map(|(_, run)| run)).collect()
    }

    /// Adds a claim to its presence and to its owner.
    pub(super) fn insert(
        &mut self,
        presence: PresenceId,
        claim: Claim,
        replica: ReplicaId,
        counter: u64,
    ) -> SlotId {
        let session = claim.session();
        let name = claim.clone();
        let slot = Slot {
            claim,
            counter,
            replica,
            presence,
            next: self.presences[presence].head,
            owner_before: SlotId::NONE,
            owner_next: SlotId::NONE,
            state: ClaimState::Active,
            timed: false,
            abandoned: false,
        };
        let slot = self.slots.insert(slot);
        let entry = &mut self.presences[presence];
        (entry.head, entry.name) = (slot, name);
        let slots = &self.slots;
        if let Some(first) = self.owners.put(session, slot, |slot| slots[slot].claim.session()) {
            self.slots[slot].owner_next = first;
            self.slots[first].owner_before = slot;
        }
        slot
    }

    /// Removes a claim. The presence stays until `drop_if_empty`, even without claims.
    pub(super) fn remove(&mut self, id: SlotId) -> Option<Slot> {
        let slot = self.slots.remove(id)?;
        let presence = &mut self.presences[slot.presence];
        if presence.head == id {
            presence.head = slot.next;
        } else {
            let mut at = presence.head;
            while self.slots[at].next != id {
                at = self.slots[at].next;
            }
            self.slots[at].next = slot.next;
        }
        // Release the memory of the removed claim, which may have provided the name.
        if let Some(head) = self.slots.get(presence.head) {
            presence.name = head.claim.clone();
        }
        if let Some(next) = self.slots.get_mut(slot.owner_next) {
            next.owner_before = slot.owner_before;
        }
        if let Some(before) = self.slots.get_mut(slot.owner_before) {
            before.owner_next = slot.owner_next;
        } else {
            let next = Some(slot.owner_next).filter(|next| *next != SlotId::NONE);
            self.owners.replace(slot.claim.session(), id, next);
        }
        Some(slot)
    }

    pub(super) fn owner_head(&self, session: SessionId) -> Option<SlotId> {
        self.owners.head(session, |slot| self.slots[slot].claim.session())
    }

    /// All claims of a session, made by any node.
    pub(super) fn owned_by(&self, session: SessionId) -> impl Iterator<Item = (SlotId, &Slot)> {
        let first = self.owner_head(session);
        std::iter::successors(first, |slot| Some(self.slots.get(*slot)?.owner_next))
            .map_while(|slot| Some((slot, self.slots.get(slot)?)))
    }

    /// All claims of a presence, including hidden and withdrawn ones.
    pub(super) fn claims(
        &self,
        presence: PresenceId,
    ) -> impl Iterator<Item = (SlotId, &Slot)> + Clone {
        let first = self.presences[presence].head;
        std::iter::successors(Some(first), |slot| Some(self.slots.get(*slot)?.next))
            .map_while(|slot| Some((slot, self.slots.get(slot)?)))
    }

    pub(super) fn topic(&self, presence: PresenceId) -> &Topic {
        &self.topic_entries[self.presences[presence].topic].topic
    }

    pub(super) fn count(&self, topic: &Topic) -> Count {
        self.topic_entry(topic).map_or_else(Count::default, |topic_entry| {
            let topic_entry = &self.topic_entries[topic_entry];
            Count { presences: topic_entry.shown, keys: topic_entry.keys }
        })
    }

    /// Whether another presence with the same key is visible. Such presences are neighbours in the
    /// order.
    pub(super) fn key_shows_beside(&self, presence: PresenceId) -> bool {
        let this = &self.presences[presence];
        if this.alone {
            return false;
        }
        let order = &self.topic_entries[this.topic].order;
        let Ok(here) = self.search(this.topic, this.name.name()) else { return false };
        let key = this.name.name().key;
        let of_key = |at: Position| {
            // The key and the byte that ends it.
            let differs = order.differ_within(here, at, key.len() + 1);
            let other = order.get(at).filter(|_| !differs)?;
            let other = &self.presences[other];
            (other.name.name().key == key).then_some(other.shown)
        };
        let below = std::iter::successors(order.before(here), |at| order.before(*at));
        let above = std::iter::successors(order.after(here), |at| order.after(*at));
        below.map_while(of_key).any(|shown| shown) || above.map_while(of_key).any(|shown| shown)
    }
}
