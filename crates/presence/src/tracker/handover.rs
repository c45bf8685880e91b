//! Presences that continue on another node, or under a new incarnation of this node.

use std::collections::HashMap;

use waxwing_base::types::{Replica, SessionId, Time};

use super::super::order::visible;
use super::super::replica::{ADOPTION_TRAVELS, ReplicaStatus};
use super::super::sessions::SessionState;
use super::super::timers::Due;
use super::super::{Diff, Fields, HandoverEntry, Tracker};
use super::work::TURN;
use crate::ids::SlotId;

/// Time for which this node would have held a session that is handed over.
#[derive(Debug, Clone, Copy)]
enum HoldPeriod {
    /// Each claim for its linger, from this time on.
    Since(Time),
    Until(Time),
}

/// The progress of `Tracker::hand_over_slice` in one shard.
#[derive(Debug, Default)]
pub struct HandoverScan {
    /// The counter of the last claim that was visited.
    after: u64,
    /// For each session, the time for which this node would have held it.
    held: HashMap<SessionId, HoldPeriod>,
}

impl Tracker {
    /// All slices of `hand_over_slice`.
    #[cfg(test)]
    pub(crate) fn hand_over(
        &mut self,
        lingering: &HashMap<SessionId, Time>,
        now: Time,
    ) -> Vec<HandoverEntry> {
        let mut scan = HandoverScan::default();
        std::iter::from_fn(|| self.hand_over_slice(&mut scan, lingering, now)).flatten().collect()
    }

    /// The next presences of this node's sessions, for another node to adopt. The sessions count as
    /// moved from then on. `None` after the last slice.
    ///
    /// `lingering` has the sessions without an attachment, and the time when each ends. Time that
    /// has passed before `now` is not granted again.
    pub fn hand_over_slice(
        &mut self,
        scan: &mut HandoverScan,
        lingering: &HashMap<SessionId, Time>,
        now: Time,
    ) -> Option<Vec<HandoverEntry>> {
        let slots = self.next_of(self.me, scan.after, TURN);
        scan.after = self.set.slots[*slots.last()?].counter;
        let mut entries = Vec::new();
        for slot in slots {
            let slot = &self.set.slots[slot];
            let session = slot.claim.session();
            let Some(known) = self.sessions.get_mut(session) else { continue };
            if known.state == SessionState::Ended {
                continue;
            }
            let held = *scan.held.entry(session).or_insert_with(|| match known.state {
                SessionState::Moved { since } => HoldPeriod::Since(since),
                _ => known
                    .expires
                    .or_else(|| lingering.get(&session).copied())
                    .map_or(HoldPeriod::Since(now), HoldPeriod::Until),
            });
            if !matches!(known.state, SessionState::Moved { .. }) {
                known.state = SessionState::Moved { since: now };
                known.expires = None;
                self.lingers.set(now + ADOPTION_TRAVELS, Due::Session(session));
            }
            let (topic, claim) = (self.set.topic(slot.presence).clone(), slot.claim.clone());
            let until = match held {
                HoldPeriod::Since(since) => since + claim.linger(),
                HoldPeriod::Until(until) => until,
            };
            entries.push(HandoverEntry { topic, remaining: until.since(now), claim });
        }
        Some(entries)
    }

    /// Adopts presences that another node hands over.
    pub fn adopt(&mut self, entries: Vec<HandoverEntry>, now: Time, diff: &mut Diff) {
        for HandoverEntry { topic, claim, remaining } in entries {
            let session = claim.session();
            let before = self.sessions.get(session).and_then(|known| known.expires);
            self.sessions.hold(session, claim.epoch(), claim.linger(), now + remaining);
            let Some(known) = self.sessions.get(session) else { continue };
            let (epoch, linger) = match known.state {
                SessionState::Attached { .. } => (known.epoch, known.linger),
                SessionState::Held => (claim.epoch(), claim.linger()),
                SessionState::Moved { .. } | SessionState::Ended => continue,
            };
            if let Some(until) = known.expires.filter(|until| Some(*until) != before) {
                self.lingers.set(until, Due::Session(session));
            }
            let presence = self.set.presence(&topic, &claim, None);
            let shows = self.order().best(visible(&self.set, presence));
            let outdone = shows.is_some_and(|(_, shows)| {
                let (shows, handed) = (&shows.claim, &claim);
                let newer = (shows.epoch(), shows.number()) > (handed.epoch(), handed.number());
                if shows.session() == session { newer } else { shows.number() > handed.number() }
            });
            if outdone {
                // The presence has a newer claim. A session without claims needs no record.
                self.set.drop_if_empty(presence);
                if known.holds == 0 && known.state == SessionState::Held {
                    self.sessions.remove(session);
                }
                continue;
            }
            let number = self.highest_number(presence).max(claim.number()) + 1;
            let fields = Fields { epoch, linger, number, ..claim.fields() };
            self.create_claim(presence, claim.renewed(&fields), now);
        }
        self.settle(now, diff);
    }

    /// Continues under a new incarnation. All claims of this node are made again, and nothing
    /// visible changes.
    pub fn reincarnate(&mut self, me: &Replica, now: Time, diff: &mut Diff) {
        let old = self.me;
        if self.replicas[old].replica == *me {
            return;
        }
        let slots: Vec<SlotId> = self.replicas[old].dots.iter().collect();
        let counters: Vec<u64> = slots.iter().map(|slot| self.set.slots[*slot].counter).collect();
        // The new claims have the counters from 1, in the same order.
        self.replicas
            .renumber_known(|known| counters.partition_point(|counter| *counter <= known) as u64);
        self.me = self.replicas.insert(me, ReplicaStatus::Up);
        for id in slots {
            let slot = &self.set.slots[id];
            let (presence, claim, state) = (slot.presence, slot.claim.clone(), slot.state);
            // The numbers stay the same. Of two incarnations with one name, the later one wins, and
            // claims that lost still lose.
            let slot = self.create_claim(presence, claim, now);
            self.set.slots[slot].state = state;
            if let Some(details) = self.local.remove(&id) {
                self.local.insert(slot, details);
                if let Some(until) = details.adoptable_until {
                    self.timers.set(until, Due::Claim(slot));
                }
            }
            // The new claim replaces the old one, so count it once.
            self.release_claim(self.set.slots[id].claim.session());
            self.take(id);
        }
        self.replicas.set_forgotten(&self.replicas[old].replica.clone());
        self.replicas.remove(old);
        self.settle(now, diff);
    }
}
