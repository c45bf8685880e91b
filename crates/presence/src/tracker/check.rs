//! Consistency checks and dumps for tests.

use std::fmt::Write as _;

#[cfg(test)]
use waxwing_base::types::Replica;

use super::super::Tracker;
use super::super::claim_state::ClaimState;
use super::super::order::visible;
#[cfg(test)]
use super::super::replica::ReplicaStatus;
use crate::ids::SlotId;

impl Tracker {
    /// For tests: checks that all indexes and counters agree.
    #[doc(hidden)]
    pub fn check(&self) -> Result<(), String> {
        let fail = |what: &str| Err(format!("{}: {what}", self.me()));
        let mut shown = 0;
        let mut keys = 0;
        for (_, topic_entry) in self.set.topic_entries.iter() {
            let names: Vec<_> = topic_entry
                .order
                .iter()
                .map(|id| (self.set.presences[id].name.key(), self.set.presences[id].name.id()))
                .collect();
            if !names.is_sorted() {
                return fail("a topic is out of order");
            }
            let showing = topic_entry.order.iter().filter(|id| self.set.presences[*id].shown);
            let mut keys_shown: Vec<_> =
                showing.map(|id| self.set.presences[id].name.key()).collect();
            if keys_shown.len() != topic_entry.shown {
                return fail("a topic's count is wrong");
            }
            keys_shown.dedup();
            if keys_shown.len() != topic_entry.keys {
                return fail("a topic's count of keys is wrong");
            }
            shown += topic_entry.shown;
            keys += topic_entry.keys;
        }
        if (shown, keys) != (self.shown, self.keys) {
            return fail("the totals are wrong");
        }
        for (id, presence) in self.set.presences.iter() {
            if presence.touched || self.view(id).is_some() != presence.shown {
                return fail("a presence is not settled");
            }
            let mut replicas: Vec<_> = self.set.claims(id).map(|(_, slot)| slot.replica).collect();
            replicas.sort_unstable();
            let before = replicas.len();
            replicas.dedup();
            if replicas.len() != before || before == 0 {
                return fail("a presence has no claim, or two of one replica");
            }
            if visible(&self.set, id).count() == 0 && presence.shown {
                return fail("a presence shows without a claim");
            }
        }
        let mut claims = 0;
        for (id, known) in self.replicas.iter() {
            let slots: Vec<_> = known.dots.iter().map(|slot| &self.set.slots[slot]).collect();
            claims += slots.len();
            let settled = slots.iter().filter(|slot| slot.state != ClaimState::Withdrawn);
            let digest = settled.fold(0, |sum, slot| sum ^ super::hash_of_counter(slot.counter));
            let shown = slots.iter().filter(|slot| slot.state != ClaimState::Hidden);
            if digest != known.digest
                || shown.filter(|slot| self.is_record(slot.presence)).count() != known.records
                || slots.iter().filter(|slot| slot.state == ClaimState::Hidden).count()
                    != known.hidden
                || slots.iter().any(|slot| slot.replica != id)
                || !slots.is_sorted_by_key(|slot| slot.counter)
            {
                return fail("the indexes of a replica are wrong");
            }
        }
        let withdrawn = |(_, slot): &(SlotId, &super::Slot)| slot.state == ClaimState::Withdrawn;
        let waiting = self.set.slots.iter().filter(withdrawn).count();
        if claims != self.set.slots.len() || waiting != self.waiting.len() {
            return fail("claims are lost");
        }
        let is_own =
            |id: &SlotId| self.set.slots.get(*id).is_some_and(|slot| slot.replica == self.me);
        if !self.local.keys().all(is_own) {
            return fail("details of a removed claim are left");
        }
        Ok(())
    }

    #[cfg(test)]
    pub(in super::super) fn is_up(&self, replica: &Replica) -> bool {
        let id = self.replicas.find(replica);
        id.is_some_and(|id| self.replicas[id].status == ReplicaStatus::Up)
    }

    /// Hash of the data that `dump` shows.
    #[cfg(test)]
    pub(in super::super) fn fingerprint(&self) -> u64 {
        use std::hash::{Hash, Hasher};
        let mut hash = siphasher::sip::SipHasher13::new_with_keys(1, 2);
        for (id, known) in self.replicas.iter() {
            (&known.replica, known.counter, known.covered, known.seen_up).hash(&mut hash);
            (known.status.rank(), known.status.down_since(), known.knew).hash(&mut hash);
            (known.end_reported, known.returning).hash(&mut hash);
            for slot in known.dots.iter() {
                let at = &self.set.slots[slot];
                let claim = at.claim.fields();
                (at.counter, claim.key, claim.id, claim.meta, claim.session).hash(&mut hash);
                (claim.epoch, claim.number, claim.revision, claim.base).hash(&mut hash);
                (claim.linger, claim.requested, at.state, self.local.get(&slot)).hash(&mut hash);
                at.abandoned.hash(&mut hash);
                let wait = self.waiting.get(slot).map(|wait| (&wait.successor, wait.since));
                wait.hash(&mut hash);
            }
            known.log.fingerprint(&mut hash);
            self.applying.contains_key(&id).hash(&mut hash);
        }
        self.replicas.forgotten().hash(&mut hash);
        self.sessions.fingerprint(&mut hash);
        self.waiting.all_forwards().hash(&mut hash);
        hash.finish()
    }

    /// All data as text. Trackers with equal dumps behave in the same way.
    #[doc(hidden)]
    pub fn dump(&self) -> String {
        let mut text = String::new();
        for (id, known) in self.replicas.iter() {
            let (replica, counter, status) = (&known.replica, known.counter, known.status);
            let _ = write!(text, "{replica} {counter} {status:?} {}", known.seen_up);
            for slot in known.dots.iter() {
                let at = &self.set.slots[slot];
                let claim = &at.claim;
                let _ = write!(text, " [{} {claim:?} {:?}", at.counter, at.state);
                let _ = write!(text, " abandoned: {}", at.abandoned);
                let _ = write!(text, " {:?}]", self.waiting.get(slot).map(|wait| &wait.successor));
            }
            let _ = writeln!(text, " {:?} {}", known.log, self.applying.contains_key(&id));
        }
        let _ = writeln!(text, "{:?} {:?}", self.sessions.sorted(), self.waiting.all_forwards());
        text
    }
}
