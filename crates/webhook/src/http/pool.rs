//! Idle connections for the next requests.
//!
//! Invariant: even a busy connection ends after some time, so that a changed address in DNS takes
//! effect.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use waxwing_base::types::Time;
use waxwing_runtime::http_client::{Connection, Origin};
use waxwing_runtime::supervise::Clock;

/// A connection is not used again after this many calls of `close_idle`.
pub(super) const ROUNDS_MAX: u64 = 4;

#[derive(Debug)]
pub(super) struct Pool {
    state: Mutex<State>,
    clock: Clock,
}

#[derive(Debug, Default)]
struct State {
    /// Number of calls of `close_idle`.
    round: u64,
    idle: HashMap<Origin, Vec<Pooled>>,
}

/// A connection with the rounds in which it was opened and last used.
#[derive(Debug)]
pub(super) struct Pooled {
    pub(super) connection: Connection,
    opened: u64,
    used: u64,
    idle_since: Time,
}

impl Default for Pool {
    fn default() -> Self {
        Self { state: Mutex::default(), clock: Clock::new() }
    }
}

impl Pool {
    pub(super) fn adopt(&self, connection: Connection) -> Pooled {
        let round = self.state.lock().round;
        Pooled { connection, opened: round, used: round, idle_since: self.clock.now() }
    }

    /// Takes the connection that was used last and is still open. Closes it if it was idle for
    /// `idle_max`, so that the caller's new connection replaces it.
    pub(super) fn take(&self, to: &Origin, idle_max: Duration) -> Option<Pooled> {
        loop {
            let mut pooled = self.state.lock().idle.get_mut(to)?.pop()?;
            if pooled.connection.is_ready() {
                return (self.clock.now().since(pooled.idle_since) < idle_max).then_some(pooled);
            }
        }
    }

    /// Keeps a connection after a complete answer, unless it is too old.
    pub(super) fn put(&self, to: Origin, pooled: Pooled) {
        let State { round, idle } = &mut *self.state.lock();
        if *round < pooled.opened + ROUNDS_MAX {
            let (used, idle_since) = (*round, self.clock.now());
            idle.entry(to).or_default().push(Pooled { used, idle_since, ..pooled });
        }
    }

    /// Closes the connections that were not used since the last call of this function.
    pub(super) fn close_idle(&self) {
        let State { round, idle } = &mut *self.state.lock();
        idle.retain(|_, idle| {
            idle.retain(|pooled| pooled.used == *round);
            !idle.is_empty()
        });
        *round += 1;
    }
}
