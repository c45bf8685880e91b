//! Deadlines of leases on the leader, by its monotonic clock. They are not part of the replicated
//! state.
//!
//! A lease expires one TTL after this leader first saw its current version. A new leader starts
//! again from `ControlState`, so each expiring lease gets a full TTL. A change of leader or a slow
//! clock therefore makes leases longer, never shorter.
//!
//! An expired lease stays due until `ControlState` no longer has it. `due` returns it again after
//! `RETRY_AFTER`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use waxwing_base::types::Time;

use super::bounds::ITEMS_MAX;
use super::command::Due;
use super::records::{Lease, LeaseKey, LeaseState};
use super::state::ControlState;

/// A proposal may get lost, so it is repeated after this time.
const RETRY_AFTER: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Default)]
pub struct Deadlines {
    running: BTreeMap<LeaseKey, Running>,
    by_time: BTreeSet<(Time, LeaseKey)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Running {
    token: u64,
    version: u64,
    at: Time,
}

impl Deadlines {
    /// The deadlines of a new leader.
    pub fn of(state: &ControlState, now: Time) -> Self {
        let mut this = Self::default();
        for (key, lease) in state.leases() {
            this.note(key, Some(lease), now);
        }
        this
    }

    /// Takes the current state of a lease, or `None` if the lease is gone.
    pub fn note(&mut self, key: &LeaseKey, lease: Option<&Lease>, now: Time) {
        let running = lease.filter(|lease| lease.state == LeaseState::Expiring);
        let before = self.running.get(key).copied();
        if let (Some(before), Some(lease)) = (before, running)
            && (before.token, before.version) == (lease.token, lease.version)
        {
            return;
        }
        if let Some(before) = before {
            self.by_time.remove(&(before.at, key.clone()));
            self.running.remove(key);
        }
        if let Some(lease) = running {
            let at = now + Duration::from_millis(lease.ttl_ms);
            self.put(key, Running { token: lease.token, version: lease.version, at });
        }
    }

    /// Leases that have expired, at most as many as one command can hold.
    pub fn due(&mut self, now: Time) -> Vec<Due> {
        let mut due = Vec::new();
        while due.len() < ITEMS_MAX
            && let Some((at, key)) = self.by_time.first()
            && *at <= now
        {
            let key = key.clone();
            self.by_time.pop_first();
            let Some(running) = self.running.get(&key).copied() else { continue };
            due.push(Due { lease: key.clone(), token: running.token, version: running.version });
            self.put(&key, Running { at: now + RETRY_AFTER, ..running });
        }
        due
    }

    /// When `due` will return the next lease.
    pub fn next(&self) -> Option<Time> {
        self.by_time.first().map(|(at, _)| *at)
    }

    fn put(&mut self, key: &LeaseKey, running: Running) {
        self.by_time.insert((running.at, key.clone()));
        self.running.insert(key.clone(), running);
    }
}
