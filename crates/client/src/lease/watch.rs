//! Watches leases. After a reconnect, the watcher receives only the differences.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::backoff::Backoff;

use super::codec::{Calls, Changes};
use super::types::{LeaseChange, LeaseEntry, LeaseError, LeaseWatched};

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// Limit for the remembered tokens of free leases.
const FREED_MAX: usize = 1_000;

/// Reports existing leases and their changes. It continues on another node if the connection
/// breaks.
#[derive(Debug)]
pub struct LeaseWatch {
    calls: Arc<Calls>,
    watched: LeaseWatched,
    stream: Option<Changes>,
    known: KnownLeases,
    pause: Backoff,
    must_pause: bool,
}

impl LeaseWatch {
    pub(super) const fn new(calls: Arc<Calls>, watched: LeaseWatched, stream: Changes) -> Self {
        let pause = Backoff::new(PAUSE_MIN, PAUSE_MAX);
        let known = KnownLeases::new();
        Self { calls, watched, stream: Some(stream), known, pause, must_pause: false }
    }

    /// Returns the next change. An error means that a retry would fail too. Dropping the future
    /// loses no change.
    pub async fn next(&mut self) -> Result<LeaseChange, LeaseError> {
        loop {
            if let Some(change) = self.known.changes.pop_front() {
                return Ok(change);
            }
            let Some(stream) = &mut self.stream else {
                if std::mem::take(&mut self.must_pause) {
                    let pause = self.pause.next(self.calls.clock.now().as_micros());
                    tokio::time::sleep(pause).await;
                }
                self.must_pause = true;
                match self.calls.watch(&self.watched).await {
                    Ok(stream) => self.stream = Some(stream),
                    Err(error) if error.is_passing() => {}
                    Err(error) => return Err(error),
                }
                continue;
            };
            match stream.next().await? {
                Some(change) => {
                    if change == LeaseChange::Current {
                        *self.calls.is_list_fresh.lock() = stream.is_fresh;
                    }
                    self.pause.reset();
                    self.must_pause = false;
                    self.known.take(change);
                }
                None => {
                    self.stream = None;
                    self.known.restart();
                }
            }
        }
    }
}

/// The leases that the watcher knows.
#[derive(Debug)]
struct KnownLeases {
    leases: BTreeMap<String, LeaseEntry>,
    /// Tokens of the leases that are held according to the present node.
    reported: BTreeMap<String, u64>,
    /// The present node has sent its `Current`.
    is_complete: bool,
    /// The highest tokens of leases that became free.
    freed: BTreeMap<String, u64>,
    is_current: bool,
    changes: VecDeque<LeaseChange>,
}

impl KnownLeases {
    const fn new() -> Self {
        Self {
            leases: BTreeMap::new(),
            reported: BTreeMap::new(),
            is_complete: false,
            freed: BTreeMap::new(),
            is_current: false,
            changes: VecDeque::new(),
        }
    }

    fn restart(&mut self) {
        self.reported.clear();
        self.is_complete = false;
    }

    fn take(&mut self, change: LeaseChange) {
        match change {
            LeaseChange::Held(entry) => {
                self.reported.insert(entry.name.clone(), entry.token);
                self.hold(entry);
            }
            LeaseChange::Free(name) => {
                if let Some(token) = self.reported.remove(&name) {
                    if self.freed.len() >= FREED_MAX {
                        self.freed.clear();
                    }
                    let freed = self.freed.entry(name.clone()).or_default();
                    *freed = token.max(*freed);
                }
                self.free(name);
            }
            LeaseChange::Current => {
                if !std::mem::replace(&mut self.is_complete, true) {
                    let names = self.leases.keys();
                    let gone = names.filter(|name| !self.reported.contains_key(*name));
                    let gone: Vec<String> = gone.cloned().collect();
                    gone.into_iter().for_each(|name| self.free(name));
                }
                if !std::mem::replace(&mut self.is_current, true) {
                    self.changes.push_back(LeaseChange::Current);
                }
            }
        }
    }

    fn hold(&mut self, entry: LeaseEntry) {
        // A node that is behind may report an earlier holder.
        let known = self.leases.get(&entry.name);
        if known.is_some_and(|known| known.token > entry.token || *known == entry)
            || self.freed.get(&entry.name).is_some_and(|freed| *freed >= entry.token)
        {
            return;
        }
        self.leases.insert(entry.name.clone(), entry.clone());
        self.changes.push_back(LeaseChange::Held(entry));
    }

    fn free(&mut self, name: String) {
        if self.leases.remove(&name).is_some() {
            self.changes.push_back(LeaseChange::Free(name));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(name: &str, token: u64) -> LeaseChange {
        LeaseChange::Held(LeaseEntry { name: name.to_owned(), token, ..LeaseEntry::default() })
    }

    fn free(name: &str) -> LeaseChange {
        LeaseChange::Free(name.to_owned())
    }

    #[test]
    fn reconnected_watch_reports_only_differences() {
        let mut known = KnownLeases::new();
        let report = |known: &mut KnownLeases, changes: Vec<LeaseChange>| {
            changes.into_iter().for_each(|change| known.take(change));
            known.changes.drain(..).collect::<Vec<_>>()
        };
        let first = vec![held("a", 1), held("b", 2), held("c", 3), LeaseChange::Current];
        assert_eq!(report(&mut known, first.clone()), first);
        known.restart();
        // b is free, c has another holder, and d is new.
        let current = vec![held("a", 1), held("c", 4), held("d", 5), LeaseChange::Current];
        let differs = vec![held("c", 4), held("d", 5), free("b")];
        assert_eq!(report(&mut known, current), differs);
        // A node that is behind reports an earlier holder of c.
        known.restart();
        let behind = vec![held("a", 1), held("c", 3), held("d", 5), LeaseChange::Current];
        assert_eq!(report(&mut known, behind), vec![]);
        assert_eq!(report(&mut known, vec![free("c"), free("c")]), vec![free("c")]);
    }

    #[test]
    fn freed_lease_is_not_held_again_by_old_holder() {
        let mut known = KnownLeases::new();
        let report = |known: &mut KnownLeases, changes: Vec<LeaseChange>| {
            changes.into_iter().for_each(|change| known.take(change));
            known.changes.drain(..).collect::<Vec<_>>()
        };
        report(&mut known, vec![held("a", 1), LeaseChange::Current]);
        assert_eq!(report(&mut known, vec![free("a")]), vec![free("a")]);
        // The next node is behind, and then catches up.
        known.restart();
        assert_eq!(report(&mut known, vec![held("a", 1), LeaseChange::Current]), vec![]);
        assert_eq!(report(&mut known, vec![free("a"), held("a", 2)]), vec![held("a", 2)]);
    }
}
