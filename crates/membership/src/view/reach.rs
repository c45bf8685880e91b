//! Combines this node's paths with those that the other members announce.
//!
//! Invariant: a member is unreachable only if no linked member has a direct path to it, or if it
//! has none to any of them. Otherwise such a member relays its links.

use std::net::SocketAddr;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{NodeName, Time};

use super::View;
use super::observation::Observation;
use crate::member::MemberState;
use crate::record::FailedPaths;

impl Observation {
    /// Whether the member announces a direct path to `name`. `None` until its record arrives.
    fn reaches(&self, name: &NodeName) -> Option<bool> {
        Some(!self.record.as_ref()?.failed_paths.contains(name))
    }
}

impl View {
    pub(super) fn observation_of(&self, name: &NodeName) -> Option<&Observation> {
        self.observations.get(name)?.get(&self.holders.get(name)?.key)
    }

    fn peers(&self) -> impl Iterator<Item = (&NodeName, &Observation)> {
        self.holders.keys().filter_map(|name| Some((name, self.observation_of(name)?)))
    }

    /// The members with a link from this node, except `name`.
    fn others_linked(
        &self,
        name: &NodeName,
        now: Time,
    ) -> impl Iterator<Item = (&NodeName, &Observation)> {
        self.peers()
            .filter(move |(other, seen)| *other != name && seen.path.linked_for(now).is_some())
    }

    /// Decides whether the member is slow or unreachable. `passed` is the time since the last tick.
    pub(super) fn update_path(
        &mut self,
        me: &NodeName,
        name: &NodeName,
        passed: Duration,
        now: Time,
    ) {
        let Some((holder, seen)) = self.holders.get(name).zip(self.observation_of(name)) else {
            return;
        };
        let is_down = holder.down_since.is_some();
        // A member that drains closes its ports while it lives.
        let is_unreachable =
            matches!(seen.state(), Some(MemberState::Joining | MemberState::Ready))
                && !is_down
                && !self.muted(now)
                && seen.path.is_unanswered_for(self.timing.detection, now)
                && self
                    .others_linked(name, now)
                    .all(|(_, other)| other.reaches(name) == Some(false))
                && !injected_bugs::is(InjectedBug::UnreachableStaysLive);
        let reaches_none = (seen.path.reaches_none || seen.path.is_slow(now))
            && seen.reaches(me) == Some(false)
            && self.others_linked(name, now).all(|(other, _)| seen.reaches(other) == Some(false));
        if let Some(seen) = self.observations.get_mut(name).and_then(|it| it.get_mut(&holder.key)) {
            seen.path.is_unreachable |= is_unreachable;
            seen.path.reaches_none = reaches_none;
            seen.path.tick(is_down, passed, now);
        }
    }

    /// The members that can relay connections to `name`. Empty if it needs no relay, or is silent.
    pub(crate) fn relays(&self, name: &NodeName, now: Time) -> Vec<NodeName> {
        let needs_relay = self.observation_of(name).is_some_and(|seen| {
            seen.path.needs_relay(now) && seen.silent(self.awake) < self.timing.down_after
        });
        if !needs_relay || injected_bugs::is(InjectedBug::NoRelay) {
            return Vec::new();
        }
        let usable = self.others_linked(name, now).filter(|(_, seen)| {
            seen.reaches(name) == Some(true)
                && seen.path.is_direct()
                && !seen.path.is_slow(now)
                && seen.state().is_some_and(MemberState::is_live)
        });
        usable.map(|(name, _)| name.clone()).collect()
    }

    pub(crate) fn has_direct_path(&self, name: &NodeName) -> bool {
        self.observation_of(name).is_none_or(|seen| seen.path.is_direct())
    }

    pub(crate) fn failed_paths(&self, now: Time) -> FailedPaths {
        FailedPaths::of(self.peers().filter(|(_, it)| it.path.has_failed(now)).map(|it| it.0))
    }

    /// The round trip to the farthest member that is neither slow nor down.
    pub(crate) fn distance(&self, now: Time) -> Duration {
        let live = self.peers().filter(|(name, _)| self.holders[*name].down_since.is_none());
        let healthy = live.filter(|(_, seen)| !seen.path.is_slow(now));
        healthy.map(|(_, seen)| seen.path.distance()).max().unwrap_or_default()
    }

    /// The live members whose link has been up for this time.
    pub(crate) fn linked(
        &self,
        time: Duration,
        now: Time,
    ) -> impl Iterator<Item = (&NodeName, SocketAddr)> {
        self.addresses().filter(move |(name, _)| {
            self.holders[*name].down_since.is_none()
                && self.observation_of(name).is_some_and(|it| it.path.linked_for(now) >= Some(time))
        })
    }
}
