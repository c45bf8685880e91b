//! Decides whether gossip is fast or quiet, and with whom this node gossips.
//!
//! A node is *settled* if all members are ready, linked and heard. It announces that in its record.
//! Gossip is *quiet* while all members are settled and no record has news.
//!
//! Invariant: a member that needs fast gossip gets it from all members, and so does an older
//! version. Heartbeats therefore spread quickly whenever silence counts.

use std::net::SocketAddr;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{NodeName, Replica, Time};

use super::View;
use super::observation::{Key, Observation};
use crate::member::MemberState;

/// How often `View::tick` is called while gossip is quiet.
const QUIET_TICK: Duration = Duration::from_millis(500);
/// Each member sends this node a datagram every second. Its datagram is overdue after this time.
pub(crate) const OVERDUE: Duration = Duration::from_millis(1_250);
/// Members that a round of fast gossip chooses at random.
const PARTNERS: usize = 3;

impl View {
    pub(crate) const fn is_quiet(&self) -> bool {
        self.is_quiet
    }

    pub(crate) const fn tick_period(&self) -> Duration {
        if self.is_quiet { QUIET_TICK } else { self.timing.tick }
    }

    /// Keeps gossip fast from the next `set_pace` on.
    pub(crate) const fn note_news(&mut self, now: Time) {
        self.last_news = now;
    }

    /// Whether this incarnation is a member.
    pub(crate) fn has_member(&self, replica: &Replica, address: SocketAddr) -> bool {
        self.is_holder(&replica.name, &Key { incarnation: replica.incarnation, address })
    }

    /// Whether this node needs no fast gossip. `heard_ago` returns the age of the last datagram
    /// from an address.
    pub(crate) fn is_settled(&self, heard_ago: impl Fn(SocketAddr) -> Option<Duration>) -> bool {
        self.all().all(|(name, key, seen)| {
            if !self.is_holder(name, key) {
                return seen.silent(self.awake) >= self.timing.recent;
            }
            seen.state() == Some(MemberState::Ready)
                && seen.failing_since().is_none()
                && heard_ago(key.address).is_some_and(|ago| ago < OVERDUE)
        })
    }

    /// Decides after a tick whether gossip is quiet. `is_settled` is what this node announces.
    pub(crate) fn set_pace(&mut self, is_settled: bool, now: Time) {
        if self.is_quiet && injected_bugs::is(InjectedBug::GossipStaysQuiet) {
            return;
        }
        let is_member_settled = |(name, key, seen): (_, _, &Observation)| {
            !self.is_holder(name, key) || seen.record.as_ref().is_some_and(|it| it.is_settled)
        };
        if !is_settled || !self.all().all(is_member_settled) {
            self.note_news(now);
        }
        self.is_quiet = now.since(self.last_news) >= self.timing.spread;
    }

    /// Chooses the addresses for one round of fast gossip: some members at random, some that will
    /// soon count as down, and one node that is down or was never heard.
    pub(crate) fn gossip_partners(&self, mut random: impl FnMut() -> u32) -> Vec<SocketAddr> {
        let (mut heard, mut doubtful, mut silent) = (Vec::new(), Vec::new(), Vec::new());
        for (_, key, seen) in self.all().filter(|(_, _, seen)| !seen.departed) {
            let silence = seen.silent(self.awake);
            if !seen.has_been_heard() || silence >= self.timing.down_after {
                silent.push(key.address);
            } else if silence >= self.timing.down_after / 2 {
                doubtful.push(key.address);
            } else {
                heard.push(key.address);
            }
        }
        let mut partners = Vec::new();
        for (mut group, count) in [(heard, PARTNERS), (doubtful, PARTNERS), (silent, 1)] {
            for _ in 0..count.min(group.len()) {
                partners.push(group.swap_remove(random() as usize % group.len()));
            }
        }
        partners.sort_unstable();
        partners.dedup();
        partners
    }

    fn is_holder(&self, name: &NodeName, key: &Key) -> bool {
        self.holders.get(name).is_some_and(|holder| holder.key == *key)
    }

    fn all(&self) -> impl Iterator<Item = (&NodeName, &Key, &Observation)> {
        let names = self.observations.iter();
        names.flat_map(|(name, all)| all.iter().map(move |(key, seen)| (name, key, seen)))
    }
}
