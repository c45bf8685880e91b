//! Checks the events that presence watchers received.
//!
//! Most functions check the records of one watcher and return the errors. `validate` checks the
//! complete history: all watchers, the requests of clients and the faults.

mod faults;
mod key_flags;
mod requests;
#[cfg(test)]
mod story;
#[cfg(test)]
mod tests;
mod validate;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_client::{PresenceEntry, PresenceEvent};

pub(super) use validate::validate;
pub use validate::{GONE_BRIEFLY, GONE_LONG, met};

/// Key and id of a presence.
pub type Name = (String, String);
/// References of the listed presences.
pub type List = BTreeMap<Name, String>;

/// An event of a watcher, with its time.
#[derive(Debug, Clone)]
pub struct WatchRecord {
    pub at: Time,
    pub event: WatchEvent,
}

#[derive(Debug, Clone)]
pub enum WatchEvent {
    Presence(PresenceEvent),
    /// The watcher moved to another node. The next event is a snapshot.
    Moved,
}

/// Snapshots and changes with this many entries may be split into several events. Each event counts
/// the complete list.
const SPLIT_FROM: usize = 32;

fn name(entry: &PresenceEntry) -> Name {
    (entry.key.clone(), entry.id.clone())
}

/// A change of a watcher's list. A snapshot after the first one causes a step for each difference
/// from the previous list.
#[derive(Debug, Clone, PartialEq, Eq)]
struct WatchStep {
    at: Time,
    name: Name,
    before: Option<String>,
    after: Option<String>,
    /// Index of the record that contains the change.
    record: usize,
}

/// A watcher's first complete snapshot.
struct First {
    at: Time,
    list: List,
    record: usize,
}

/// The result of replaying a watcher's records: the final list, the changes after the first
/// snapshot, and the errors.
struct Replay {
    list: List,
    steps: Vec<WatchStep>,
    first: Option<First>,
    /// Whether a complete snapshot of the current node has arrived.
    is_known: bool,
    errors: Vec<String>,
}

fn replay(history: &[WatchRecord]) -> Replay {
    let mut replay = Replay {
        list: List::new(),
        steps: Vec::new(),
        first: None,
        is_known: false,
        errors: Vec::new(),
    };
    let mut partial: Option<List> = None;
    let mut snapshot_expected = true;
    let mut last = None;
    for (record, WatchRecord { at, event }) in history.iter().enumerate() {
        let event = match event {
            WatchEvent::Moved => {
                partial = None;
                snapshot_expected = true;
                replay.is_known = false;
                continue;
            }
            WatchEvent::Presence(event) => event,
        };
        last = Some((*at, event));
        if event.snapshot {
            if partial.is_none() && !snapshot_expected && !event.reset {
                replay.errors.push(format!("{at:?}: unexpected snapshot"));
            }
            let is_single = partial.is_none() && !event.more && event.joins.len() < SPLIT_FROM;
            let parts = partial.get_or_insert_default();
            let before = parts.last_key_value().map(|((key, _), _)| key.clone());
            replay.errors.extend(key_flags::snapshot_errors(event, before.as_deref(), *at));
            for entry in &event.joins {
                if parts.insert(name(entry), entry.reference.clone()).is_some() {
                    replay.errors.push(format!("{at:?}: {:?} is twice in a snapshot", name(entry)));
                }
            }
            if !event.more {
                snapshot_expected = false;
                let list = partial.take().unwrap_or_default();
                replay.snapshot(*at, record, list);
                if is_single {
                    replay.check_count(*at, event);
                }
            }
            continue;
        }
        if replay.first.is_none() || partial.is_some() || snapshot_expected {
            replay.errors.push(format!("{at:?}: changes before the snapshot"));
        }
        let had = key_flags::keys(&replay.list);
        replay.diff(*at, record, event);
        let has = key_flags::keys(&replay.list);
        replay.errors.extend(key_flags::change_errors(event, &had, &has, *at));
        if event.joins.len() + event.updates.len() + event.leaves.len() < SPLIT_FROM {
            replay.check_count(*at, event);
        }
    }
    if let Some((at, event)) = last
        && partial.is_none()
    {
        replay.check_count(at, event);
    }
    replay.errors.dedup();
    replay
}

impl Replay {
    /// Returns all changes. The entries of the first snapshot count as joins.
    fn all_steps(&self) -> impl Iterator<Item = WatchStep> {
        let first = self.first.iter().flat_map(|First { at, list, record }| {
            list.iter().map(|(name, reference)| WatchStep {
                at: *at,
                name: name.clone(),
                before: None,
                after: Some(reference.clone()),
                record: *record,
            })
        });
        first.chain(self.steps.iter().cloned())
    }

    /// Checks that the event's counts match the list.
    fn check_count(&mut self, at: Time, event: &PresenceEvent) {
        let keys: BTreeSet<&String> = self.list.keys().map(|(key, _)| key).collect();
        let (presences, keys) = (self.list.len() as u64, keys.len() as u64);
        let count = event.count;
        if (count.presences, count.keys) != (presences, keys) {
            self.errors.push(format!(
                "{at:?}: the event counts {count:?}, but the list has {presences} presences and \
                 {keys} keys"
            ));
        }
    }

    fn snapshot(&mut self, at: Time, record: usize, list: List) {
        self.is_known = true;
        if self.first.is_none() {
            self.first = Some(First { at, list: list.clone(), record });
        } else {
            let names: BTreeSet<Name> = self.list.keys().chain(list.keys()).cloned().collect();
            for name in names {
                let (before, after) = (self.list.get(&name).cloned(), list.get(&name).cloned());
                if before != after {
                    self.steps.push(WatchStep { at, name, before, after, record });
                }
            }
        }
        self.list = list;
    }

    fn diff(&mut self, at: Time, record: usize, event: &PresenceEvent) {
        let mut touched = BTreeSet::new();
        let joins = event.joins.iter().map(|entry| ("join", entry));
        let updates = event.updates.iter().map(|entry| ("update", entry));
        let leaves = event.leaves.iter().map(|entry| ("leave", entry));
        for (what, entry) in joins.chain(updates).chain(leaves) {
            let name = name(entry);
            let mut report = |why: &str| {
                self.errors.push(format!("{at:?}: {what} of {name:?}: {why}"));
            };
            if !touched.insert(name.clone()) {
                report("the event has another change of it");
            }
            let before = self.list.get(&name).cloned();
            match (what, &before) {
                ("join", Some(_)) => report("it is listed already"),
                ("update" | "leave", None) => report("it isn't listed"),
                ("update", Some(before)) if entry.reference_before != *before => {
                    report("the previous reference is wrong");
                }
                ("update", Some(before)) if entry.reference == *before => {
                    report("the reference is unchanged");
                }
                _ => {}
            }
            let after = (what != "leave").then(|| entry.reference.clone());
            match &after {
                Some(after) => self.list.insert(name.clone(), after.clone()),
                None => self.list.remove(&name),
            };
            self.steps.push(WatchStep { at, name, before, after, record });
        }
    }
}

/// Returns the watcher's final list.
pub fn list(history: &[WatchRecord]) -> List {
    replay(history).list
}

/// Finds invalid sequences: joins of listed presences, updates and leaves of unlisted ones,
/// unexpected snapshots, and wrong counts or flags.
pub fn sequence_errors(history: &[WatchRecord]) -> Vec<String> {
    replay(history).errors
}

/// Finds changes after the first snapshot, references included. Use it when no presence changes.
/// Snapshots may repeat.
pub fn unexpected_changes(history: &[WatchRecord]) -> Vec<String> {
    let replay = replay(history);
    replay.steps.iter().map(|step| format!("unexpected change: {step:?}")).collect()
}

/// Checks that each of `names` leaves exactly once after `since` and does not return, and that no
/// other presence changes.
pub fn one_leave_each(history: &[WatchRecord], names: &BTreeSet<Name>, since: Time) -> Vec<String> {
    let mut errors = Vec::new();
    let mut left: BTreeMap<&Name, u32> = BTreeMap::new();
    let replay = replay(history);
    for step in replay.steps.iter().filter(|step| step.at >= since) {
        match (&step.before, &step.after) {
            (Some(_), None) => *left.entry(&step.name).or_default() += 1,
            (None, Some(_)) => errors.push(format!("unexpected join: {step:?}")),
            _ => errors.push(format!("unexpected update: {step:?}")),
        }
    }
    for name in names {
        match left.remove(name) {
            Some(1) => {}
            times => errors.push(format!("{name:?} left {} times", times.unwrap_or(0))),
        }
    }
    errors.extend(left.keys().map(|name| format!("{name:?} left, but its client is alive")));
    errors
}

/// Finds leaves of presences whose clients are alive all the time.
pub fn no_false_leaves(history: &[WatchRecord], living: &BTreeSet<Name>) -> Vec<String> {
    let replay = replay(history);
    let left = |step: &&WatchStep| step.after.is_none() && living.contains(&step.name);
    replay.steps.iter().filter(left).map(|step| format!("false leave: {step:?}")).collect()
}

/// Finds presences that are listed later than `within` after their client's death, or return.
/// `died` has the times of death.
pub fn no_ghosts(
    history: &[WatchRecord],
    died: &BTreeMap<Name, Time>,
    within: Duration,
) -> Vec<String> {
    let replay = replay(history);
    let mut errors = Vec::new();
    for (name, at) in died {
        if replay.list.contains_key(name) {
            errors.push(format!("{name:?} is still listed"));
        }
        for step in replay.steps.iter().filter(|step| step.name == *name) {
            let late = step.at > *at + within;
            let comes = step.before.is_none() && step.at > *at;
            if late || comes {
                errors.push(format!("change after the death at {at:?}: {step:?}"));
            }
        }
    }
    errors
}
