//! Merges chitchat's entries, received datagrams and link reports into one member per name.
//!
//! Invariants:
//! - The incarnation shown for a name never falls, and does not return after it was forgotten.
//! - A name stays with its holder while the holder is alive, unless a newer run starts at the
//!   holder's address.
//! - A node that was paused itself declares no member down.
//! - Silence counts only while gossip is fast (`pace`).
//! - A member that no peer can reach is down, but is not forgotten while it sends (`reach`).

mod observation;
mod pace;
mod path;
mod reach;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::types::{Incarnation, NodeName, Replica, Time};

use self::observation::{Awake, Down, Key, Observation};
pub(crate) use self::pace::OVERDUE;
pub(crate) use self::path::MARGIN_ROUND_TRIPS;
use super::LinkEvidence;
use super::envelope::{Holder, Refusal};
use super::member::{Member, MemberNetwork, MemberState, Members, SharedMembers};
use super::record::NodeRecord;
use super::tombstones::Tombstones;

/// A tick that is this late shows that the node was paused or overloaded.
const LATE: Duration = Duration::from_secs(1);
const FLOORS_MAX: usize = 4_096;
/// Limit for the incarnations that are tracked for one name.
const OF_ONE_NAME_MAX: usize = 8;

#[derive(Debug)]
pub(super) struct View {
    timing: Timing,
    members_max: usize,
    observations: BTreeMap<NodeName, BTreeMap<Key, Observation>>,
    holders: BTreeMap<NodeName, NameHolder>,
    /// The highest forgotten incarnation of each name, and when it was forgotten.
    floors: BTreeMap<NodeName, (Incarnation, Time)>,
    /// The names in `floors` whose incarnation has announced its end.
    left: BTreeSet<NodeName>,
    pub(super) tombstones: Tombstones,
    last_tick: Time,
    awake: Awake,
    muted_until: Option<Time>,
    /// When a member was last unsettled, or a record had news.
    last_news: Time,
    is_quiet: bool,
}

/// The incarnation that holds a name.
#[derive(Debug, Clone)]
struct NameHolder {
    key: Key,
    down_since: Option<Time>,
}

impl View {
    pub(super) fn new(timing: Timing, members_max: usize, now: Time) -> Self {
        Self {
            timing,
            members_max,
            observations: BTreeMap::new(),
            holders: BTreeMap::new(),
            floors: BTreeMap::new(),
            left: BTreeSet::new(),
            tombstones: Tombstones::default(),
            last_tick: now,
            awake: Awake::ZERO,
            muted_until: None,
            last_news: now,
            is_quiet: false,
        }
    }

    pub(super) const fn timing(&self) -> &Timing {
        &self.timing
    }

    fn awake(&self, now: Time) -> Awake {
        if self.is_quiet {
            return self.awake;
        }
        self.awake + now.since(self.last_tick).min(self.timing.tick * 2)
    }

    /// Whether this node was paused recently. It then knows too little to declare others down.
    pub(super) fn muted(&self, now: Time) -> bool {
        self.muted_until.is_some_and(|until| now < until)
    }

    fn observation_mut(
        &mut self,
        replica: &Replica,
        address: SocketAddr,
        now: Time,
    ) -> &mut Observation {
        let awake = self.awake(now);
        let of_name = self.observations.entry(replica.name.clone()).or_default();
        let key = Key { incarnation: replica.incarnation, address };
        if of_name.len() >= OF_ONE_NAME_MAX && !of_name.contains_key(&key) {
            let shown = self.holders.get(&replica.name).map(|shown| &shown.key);
            let oldest = of_name.keys().find(|key| Some(*key) != shown).cloned();
            oldest.and_then(|oldest| of_name.remove(&oldest));
        }
        of_name.entry(key).or_insert_with(|| Observation::new(now, awake))
    }

    /// Records a datagram that this replica sent.
    pub(super) fn opened(&mut self, replica: &Replica, address: SocketAddr, now: Time) {
        let room = self.observations.len() < self.members_max * 4
            || self.observations.contains_key(&replica.name);
        if replica.incarnation.0 > 0 && room {
            let awake = self.awake(now);
            self.observation_mut(replica, address, now).opened(awake);
        }
    }

    pub(super) fn depart(&mut self, replica: &Replica, address: SocketAddr, now: Time) {
        self.opened(replica, address, now);
        let key = Key { incarnation: replica.incarnation, address };
        let seen = self.observations.get_mut(&replica.name).and_then(|seen| seen.get_mut(&key));
        if let Some(seen) = seen {
            seen.departed = true;
        }
    }

    pub(super) fn evidence(
        &mut self,
        name: &NodeName,
        incarnation: Incarnation,
        evidence: LinkEvidence,
        now: Time,
    ) {
        if evidence == LinkEvidence::OtherIncarnation(incarnation) {
            return;
        }
        let awake = self.awake(now);
        for (key, seen) in self.observations.get_mut(name).into_iter().flatten() {
            if key.incarnation == incarnation {
                seen.evidence(evidence, awake, now);
            }
        }
    }

    /// The highest forgotten incarnation of the name, or zero.
    pub(super) fn floor(&self, name: &NodeName) -> Incarnation {
        self.floors.get(name).map_or(Incarnation(0), |(floor, _)| *floor)
    }

    pub(super) fn forget(&mut self, name: &NodeName, incarnation: Incarnation, now: Time) {
        if self.floors.len() >= FLOORS_MAX && !self.floors.contains_key(name) {
            let oldest = self.floors.iter().min_by_key(|(_, (_, at))| *at);
            if let Some(oldest) = oldest.map(|(name, _)| name.clone()) {
                self.floors.remove(&oldest);
                self.left.remove(&oldest);
            }
        }
        let floor = self.floor(name).max(incarnation);
        self.floors.insert(name.clone(), (floor, now));
        self.left.remove(name);
        self.holders.remove(name);
    }

    pub(super) fn tick(
        &mut self,
        now: Time,
        me: &LocalNode,
        entries: &[GossipEntry],
    ) -> MergedView {
        let passed = now.since(self.last_tick).min(self.tick_period());
        self.wake_up(now);
        self.record_entries(now, entries);
        let mut merged = MergedView {
            members: SharedMembers::default(),
            newer_incarnation: self.newer_incarnation(me),
            conflicts: Vec::new(),
            left_out: Vec::new(),
        };
        let mut members = Members::default();
        members.by_name.insert(me.replica.name.clone(), self.own_member(me, &mut merged.conflicts));
        let names: Vec<_> =
            self.observations.keys().filter(|name| **name != me.replica.name).cloned().collect();
        for name in names {
            self.choose_holder(now, &name, &mut merged);
            self.update_path(&me.replica.name, &name, passed, now);
            if let Some(member) = self.update_member(now, &name, &merged.conflicts) {
                members.by_name.insert(name, member);
            }
        }
        self.prune();
        merged.members = Arc::new(members);
        merged
    }

    /// Replaces `tick` while no other node is known. Otherwise returns `false`.
    pub(super) fn tick_alone(&mut self, now: Time) -> bool {
        let is_alone = self.observations.is_empty();
        if is_alone {
            self.wake_up(now);
        }
        is_alone
    }

    fn wake_up(&mut self, now: Time) {
        let passed = now.since(self.last_tick);
        if passed > self.tick_period() + LATE {
            self.muted_until = Some(now + self.timing.detection);
        }
        self.awake = self.awake(now);
        self.last_tick = now;
    }

    fn record_entries(&mut self, now: Time, entries: &[GossipEntry]) {
        self.observations
            .values_mut()
            .flat_map(BTreeMap::values_mut)
            .for_each(|seen| seen.listed = false);
        for entry in entries {
            let awake = self.awake;
            if self.observation_mut(&entry.replica, entry.address, now).entry(entry, awake) {
                self.note_news(now);
            }
        }
    }

    fn newer_incarnation(&self, me: &LocalNode) -> Option<Incarnation> {
        let mine = self.observations.get(&me.replica.name)?;
        let higher =
            |key: &&Key| key.address == me.address && key.incarnation > me.replica.incarnation;
        mine.keys().filter(higher).map(|key| key.incarnation).max()
    }

    fn own_member(&self, me: &LocalNode, conflicts: &mut Vec<Conflict>) -> Member {
        let namesake = self.fresh_of(&me.replica.name).find(|key| key.address != me.address);
        let mut member = me.member();
        if let Some(other) = namesake {
            conflicts.push(Conflict {
                name: me.replica.name.clone(),
                holder: me.address,
                claimant: other.address,
            });
            member.problem = Some(format!("another node at {} uses this name too", other.address));
        }
        member
    }

    fn fresh_of(&self, name: &NodeName) -> impl Iterator<Item = &Key> {
        let floor = self.floor(name);
        self.observations.get(name).into_iter().flatten().filter_map(move |(key, seen)| {
            let alive = seen.record.is_some() && !seen.departed && key.incarnation > floor;
            (alive && seen.fresh(self.awake, &self.timing)).then_some(key)
        })
    }

    /// Chooses the holder of a name. The current holder keeps the name while it is alive. A newer
    /// run at its address replaces it at once, and a node at another address only after its
    /// silence.
    fn choose_holder(&mut self, now: Time, name: &NodeName, merged: &mut MergedView) {
        let shown = self.holders.get(name);
        let holder = match shown {
            Some(shown) => {
                let key = &shown.key;
                let alive = self.fresh_of(name).any(|fresh| fresh == key);
                let next = self.fresh_of(name).filter(|fresh| {
                    fresh.incarnation > key.incarnation && (fresh.address == key.address || !alive)
                });
                let next = next.max().unwrap_or(key).clone();
                if let Some(claimant) =
                    self.fresh_of(name).find(|fresh| fresh.address != next.address)
                    && (alive || next != *key)
                {
                    merged.conflicts.push(Conflict {
                        name: name.clone(),
                        holder: next.address,
                        claimant: claimant.address,
                    });
                }
                Some(next)
            }
            None => {
                let oldest = self.oldest_fresh(name);
                let holder =
                    oldest.or_else(|| self.unheard_holder(name).filter(|_| !self.muted(now)));
                let full = self.holders.len() + 1 >= self.members_max;
                if holder.is_some() && full {
                    merged.left_out.push(name.clone());
                }
                holder.filter(|_| !full)
            }
        };
        if let Some(key) = holder
            && shown.is_none_or(|shown| shown.key != key)
        {
            self.holders.insert(name.clone(), NameHolder { key, down_since: None });
        }
    }

    /// Returns the oldest live incarnation of a name that has no holder yet. Every node chooses the
    /// same one.
    fn oldest_fresh(&self, name: &NodeName) -> Option<Key> {
        let address = self.fresh_of(name).min()?.address;
        self.fresh_of(name).filter(|key| key.address == address).max().cloned()
    }

    /// Returns a node that others know and that was never heard here. It is shown as down after it
    /// had time to be heard.
    fn unheard_holder(&self, name: &NodeName) -> Option<Key> {
        let floor = self.floor(name);
        let unheard_holder = self.observations.get(name)?.iter().filter(|(key, seen)| {
            let stays = seen.state().is_some_and(|state| state != MemberState::Leaving);
            stays
                && seen.listed
                && !seen.departed
                && key.incarnation > floor
                && seen.silent(self.awake) >= self.timing.detection
        });
        unheard_holder.map(|(key, _)| key).max().cloned()
    }

    /// Updates the member with this name. Returns `None` if it is gone.
    fn update_member(
        &mut self,
        now: Time,
        name: &NodeName,
        conflicts: &[Conflict],
    ) -> Option<Member> {
        let key = self.holders.get(name)?.key.clone();
        let seen = self.observations.get(name)?.get(&key)?;
        let record = seen.record.as_ref()?;
        let silent = seen.silent(self.awake);
        let left = record.state == MemberState::Leaving && silent >= self.timing.leaving;
        if seen.departed || left {
            self.forget(name, key.incarnation, now);
            self.left.insert(name.clone());
            return None;
        }
        let muted = self.muted(now);
        let was_down = self.holders.get(name).and_then(|shown| shown.down_since);
        // After a pause, this node declares no member down. A member that was down stays down until
        // it shows a sign of life.
        let down = seen
            .down(self.awake, &self.timing)
            .filter(|_| record.state != MemberState::Leaving && (!muted || was_down.is_some()));
        let down_since =
            down.map(|why| was_down.filter(|_| why != Down::Unreachable).unwrap_or(now));
        let forgotten =
            down_since.is_some_and(|since| now.since(since) >= self.timing.forget_after);
        let is_removed = down.is_some() && self.tombstones.covers(name, key.incarnation);
        if is_removed || forgotten && !muted {
            self.forget(name, key.incarnation, now);
            return None;
        }
        let replica = Replica { name: name.clone(), incarnation: key.incarnation };
        let mut member = member(&replica, record, seen.since);
        member.network.is_unreachable = down == Some(Down::Unreachable);
        member.network.silent_since = down_since.filter(|_| down == Some(Down::Silent));
        member.network.is_slow = down.is_none() && seen.path.is_slow(now);
        member.network.is_relayed = !seen.path.is_direct() && seen.path.linked_for(now).is_some();
        if let Some(down) = down {
            member.state = MemberState::Down;
            member.problem = Some(down.as_str().to_owned());
        } else if let Some(conflict) = conflicts.iter().find(|conflict| conflict.name == *name) {
            member.problem = Some(format!("a node at {} uses this name too", conflict.claimant));
        }
        if let Some(shown) = self.holders.get_mut(name) {
            shown.down_since = down_since;
        }
        Some(member)
    }

    /// Drops observations that are neither current, nor known to chitchat, nor fresh.
    fn prune(&mut self) {
        let (awake, keep_for) = (self.awake, self.timing.recent);
        let shown = &self.holders;
        self.observations.retain(|name, of_name| {
            let holder = shown.get(name).map(|shown| &shown.key);
            of_name.retain(|key, seen| {
                seen.listed || Some(key) == holder || seen.silent(awake) < keep_for
            });
            !of_name.is_empty()
        });
    }
}

impl View {
    /// Whether the replica is proven dead or was replaced, so that it cannot come back.
    pub(crate) fn confirmed_dead(&self, replica: &Replica, now: Time) -> bool {
        if self.floor(&replica.name) >= replica.incarnation {
            return true;
        }
        let Some(shown) = self.holders.get(&replica.name) else { return false };
        if shown.key.incarnation != replica.incarnation {
            return shown.key.incarnation > replica.incarnation;
        }
        let seen = self.observations.get(&replica.name).and_then(|seen| seen.get(&shown.key));
        shown.down_since.is_some()
            && seen.is_some_and(|seen| seen.proven_death(self.awake(now)).is_some())
    }

    /// Whether the member has shown a sign of life just now. A silent member is down a little
    /// later.
    pub(crate) fn is_heard(&self, name: &NodeName, now: Time) -> bool {
        self.observation_of(name).is_some_and(|seen| seen.fresh(self.awake(now), &self.timing))
    }

    pub(crate) fn has_left(&self, name: &NodeName) -> bool {
        match self.observations.get(name).and_then(BTreeMap::last_key_value) {
            // A node that has started later learns of the end from gossip.
            Some((key, seen)) if key.incarnation > self.floor(name) => {
                seen.departed || seen.state() == Some(MemberState::Leaving)
            }
            _ => self.left.contains(name),
        }
    }

    /// Returns the highest known incarnation of a name, and its live holder. `me` always holds its
    /// own name.
    pub(crate) fn holder(
        &self,
        name: &NodeName,
        me: &LocalNode,
        now: Time,
    ) -> (Incarnation, Option<Holder>) {
        let heard =
            self.observations.get(name).into_iter().flatten().map(|(key, _)| key.incarnation);
        let mut highest = heard.max().unwrap_or_default().max(self.floor(name));
        if *name == me.replica.name {
            highest = highest.max(me.replica.incarnation);
            return (highest, Some(Holder { address: me.address, silent_ms: 0 }));
        }
        let awake = self.awake(now);
        let holder = self.holders.get(name).and_then(|shown| {
            let seen = self.observations.get(name)?.get(&shown.key)?;
            seen.fresh(awake, &self.timing).then(|| Holder {
                address: shown.key.address,
                silent_ms: u32::try_from(seen.silent(awake).as_millis()).unwrap_or(u32::MAX),
            })
        });
        (highest, holder)
    }

    /// Returns why the sender of a datagram is refused. `None` if it is a member, or can become
    /// one.
    pub(crate) fn refusal(
        &self,
        replica: &Replica,
        address: SocketAddr,
        me: &LocalNode,
        now: Time,
    ) -> Option<Refusal> {
        let Replica { name, incarnation } = replica;
        if *name == me.replica.name {
            // If two nodes with one name meet, the older run keeps the name. Both nodes decide the
            // same.
            let older = (me.replica.incarnation, me.address) < (*incarnation, address);
            return (older && address != me.address)
                .then_some(Refusal::NameInUse(Holder { address: me.address, silent_ms: 0 }));
        }
        let floor = self.floor(name);
        if *incarnation <= floor {
            return Some(Refusal::Floor(floor.0));
        }
        let Some(shown) = self.holders.get(name) else {
            let full = self.holders.len() + 1 >= self.members_max;
            let max = u32::try_from(self.members_max).unwrap_or(u32::MAX);
            return full.then_some(Refusal::Full { max });
        };
        if shown.key == (Key { incarnation: *incarnation, address }) {
            return None;
        }
        match self.holder(name, me, now).1 {
            Some(holder) if holder.address != address => Some(Refusal::NameInUse(holder)),
            _ => (*incarnation < shown.key.incarnation)
                .then_some(Refusal::Floor(shown.key.incarnation.0)),
        }
    }

    /// Addresses of all other members, including those that are down.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = (&NodeName, SocketAddr)> {
        self.holders.iter().map(|(name, shown)| (name, shown.key.address))
    }

    /// All known addresses, for routing.
    pub(crate) fn all_addresses(&self) -> impl Iterator<Item = (&NodeName, SocketAddr)> {
        self.observations
            .iter()
            .flat_map(|(name, of_name)| of_name.keys().map(move |key| (name, key.address)))
    }

    /// Links to all other members, including those that are down.
    pub(crate) fn link_statuses(&self, now: Time) -> impl Iterator<Item = PeerLinkStatus> {
        self.holders.iter().filter_map(move |(name, shown)| {
            let seen = self.observations.get(name)?.get(&shown.key)?;
            let live = shown.down_since.is_none() && seen.state().is_some_and(MemberState::is_live);
            let failing = seen.failing_since().map(|since| now.since(since));
            let is_unreachable = seen.down(self.awake, &self.timing) == Some(Down::Unreachable);
            let is_linked = live && seen.path.linked_for(now).is_some();
            Some(PeerLinkStatus {
                address: shown.key.address,
                live,
                is_linked,
                is_unreachable,
                failing,
            })
        })
    }
}

/// An entry of chitchat.
#[derive(Debug, Clone)]
pub(crate) struct GossipEntry {
    pub(crate) replica: Replica,
    pub(crate) address: SocketAddr,
    pub(crate) heartbeat: u64,
    pub(crate) live: bool,
    pub(crate) record: Option<NodeRecord>,
}

#[derive(Debug, Clone)]
pub(crate) struct Timing {
    /// How often `tick` is called while gossip is fast.
    pub(crate) tick: Duration,
    /// A member can lose its name after this long without a sign of life.
    pub(crate) silence: Duration,
    /// A member is down after this long without a sign of life.
    pub(crate) down_after: Duration,
    /// An incarnation that is no member is ignored after this long without a sign of life.
    pub(crate) recent: Duration,
    /// Gossip stays fast for this long after a record has changed, so that all members receive it.
    pub(crate) spread: Duration,
    /// Usual upper limit for the time to detect a failure.
    pub(crate) detection: Duration,
    /// A silent leaving member is removed after this time.
    pub(crate) leaving: Duration,
    pub(crate) forget_after: Duration,
}

impl Timing {
    pub(crate) fn new(gossip_interval: Duration, forget_after: Duration) -> Self {
        let silence = (gossip_interval * 6).max(Duration::from_millis(1_200));
        Self {
            tick: (gossip_interval / 2)
                .clamp(Duration::from_millis(10), Duration::from_millis(100)),
            silence,
            down_after: silence * 4 / 3,
            recent: silence * 5,
            spread: gossip_interval * 10,
            detection: silence * 5 / 2,
            leaving: gossip_interval * 3,
            forget_after,
        }
    }
}

/// This node, in its own view.
#[derive(Debug, Clone)]
pub(crate) struct LocalNode {
    pub(crate) replica: Replica,
    pub(crate) address: SocketAddr,
    pub(crate) record: NodeRecord,
    pub(crate) since: Time,
}

impl LocalNode {
    pub(crate) fn member(&self) -> Member {
        Member { me: true, ..member(&self.replica, &self.record, self.since) }
    }
}

/// Address and link of a peer, for the isolation check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PeerLinkStatus {
    pub(crate) address: SocketAddr,
    pub(crate) live: bool,
    pub(crate) is_linked: bool,
    pub(crate) is_unreachable: bool,
    /// How long every attempt to link has failed.
    pub(crate) failing: Option<Duration>,
}

/// The result of a tick.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MergedView {
    pub(crate) members: SharedMembers,
    /// A higher incarnation of this node's name at its own address. This node must rise above it.
    pub(crate) newer_incarnation: Option<Incarnation>,
    pub(crate) conflicts: Vec<Conflict>,
    /// Names without room in the cluster.
    pub(crate) left_out: Vec<NodeName>,
}

/// Two live nodes with one name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Conflict {
    pub(crate) name: NodeName,
    pub(crate) holder: SocketAddr,
    pub(crate) claimant: SocketAddr,
}

pub(crate) fn member(replica: &Replica, record: &NodeRecord, since: Time) -> Member {
    Member {
        name: replica.name.clone(),
        incarnation: replica.incarnation,
        addresses: record.addresses.clone(),
        version: record.version.clone(),
        state: record.state,
        load: record.load,
        control: record.control,
        rules: record.rules,
        apps: record.apps,
        traits: record.traits,
        network: MemberNetwork {
            zone: record.zone.clone(),
            history_digest: record.history_digest,
            is_full: record.is_full,
            sentinel_names: record.sentinel_names.clone(),
            ..MemberNetwork::default()
        },
        me: false,
        since,
        problem: None,
    }
}

#[cfg(test)]
mod tests;
