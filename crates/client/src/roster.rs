//! The `Roster` keeps the list of a watched topic.

use std::collections::BTreeMap;

use super::presence::{PresenceEntry, PresenceEvent};

/// The changes that an event made to a roster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Changes {
    pub joins: Vec<PresenceEntry>,
    /// Entries before and after the update.
    pub updates: Vec<(PresenceEntry, PresenceEntry)>,
    pub leaves: Vec<PresenceEntry>,
}

impl Changes {
    pub fn is_empty(&self) -> bool {
        self.joins.is_empty() && self.updates.is_empty() && self.leaves.is_empty()
    }
}

/// The presences of one topic. Apply each event of the topic to keep the list up to date.
///
/// A snapshot replaces the list. Only the differences are reported as changes, so a reconnect
/// without real changes reports nothing.
#[derive(Debug, Clone, Default)]
pub struct Roster {
    entries: Entries,
    /// The received parts of an incomplete snapshot.
    partial: Option<PartialSnapshot>,
    is_known: bool,
}

/// Entries by key and id.
type Entries = BTreeMap<(String, String), PresenceEntry>;

#[derive(Debug, Clone)]
struct PartialSnapshot {
    /// Equal in all parts of a snapshot.
    version: String,
    entries: Entries,
}

impl Roster {
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns whether a complete snapshot has arrived.
    pub fn is_known(&self) -> bool {
        self.is_known
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The entries, ordered by key and id.
    pub fn entries(&self) -> impl Iterator<Item = &PresenceEntry> {
        self.entries.values()
    }

    pub fn get(&self, key: &str, id: &str) -> Option<&PresenceEntry> {
        self.entries.get(&(key.to_owned(), id.to_owned()))
    }

    pub(crate) fn of_key(&self, key: &str) -> impl Iterator<Item = &PresenceEntry> {
        let from_key = self.entries.range((key.to_owned(), String::new())..);
        from_key.map(|(_, entry)| entry).take_while(move |entry| entry.key == key)
    }

    pub fn apply(&mut self, event: PresenceEvent) -> Changes {
        if event.snapshot {
            // An interrupted snapshot never continues, so a snapshot with a new version starts
            // empty.
            let earlier = self.partial.take().filter(|earlier| earlier.version == event.version);
            let mut entries = earlier.map(|earlier| earlier.entries).unwrap_or_default();
            entries.extend(event.joins.into_iter().map(|entry| (name(&entry), entry)));
            if event.more {
                self.partial = Some(PartialSnapshot { version: event.version, entries });
                return Changes::default();
            }
            self.is_known = true;
            return self.replace(entries);
        }
        let mut changes = Changes::default();
        for leave in event.leaves {
            if let Some(left) = self.entries.remove(&name(&leave)) {
                changes.leaves.push(PresenceEntry { last_of_key: leave.last_of_key, ..left });
            }
        }
        for entry in event.joins.into_iter().chain(event.updates) {
            match self.entries.insert(name(&entry), entry.clone()) {
                None => changes.joins.push(entry),
                Some(before) if before.reference != entry.reference => {
                    changes.updates.push((before, entry));
                }
                Some(_) => {}
            }
        }
        changes
    }

    /// Replaces the list and derives the changes. Snapshots have no `first_of_key` and
    /// `last_of_key` marks, so they follow from comparing both lists.
    fn replace(&mut self, after: Entries) -> Changes {
        let before = std::mem::replace(&mut self.entries, after);
        let mut changes = Changes::default();
        for (name, entry) in &self.entries {
            match before.get(name) {
                None => {
                    let follows = changes.joins.last().is_some_and(|join| join.key == entry.key);
                    let first_of_key = !follows && !has_key(&before, &entry.key);
                    changes.joins.push(PresenceEntry { first_of_key, ..entry.clone() });
                }
                Some(before) if before.reference != entry.reference => {
                    changes.updates.push((before.clone(), entry.clone()));
                }
                Some(_) => {}
            }
        }
        let left = before.into_iter().filter(|(name, _)| !self.entries.contains_key(name));
        changes.leaves.extend(left.map(|(_, entry)| entry));
        let mut next: Option<&str> = None;
        for leave in changes.leaves.iter_mut().rev() {
            leave.last_of_key =
                next != Some(leave.key.as_str()) && !has_key(&self.entries, &leave.key);
            next = Some(&leave.key);
        }
        changes
    }
}

fn has_key(entries: &Entries, key: &str) -> bool {
    let of_key = entries.range((key.to_owned(), String::new())..).next();
    of_key.is_some_and(|((other, _), _)| other == key)
}

fn name(entry: &PresenceEntry) -> (String, String) {
    (entry.key.clone(), entry.id.clone())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    /// References by key and id.
    type List = BTreeMap<(u8, u8), u8>;

    fn has_key(list: &List, key: u8) -> bool {
        list.keys().any(|(other, _)| *other == key)
    }

    /// Entries of `list` that `other` lacks. The first one of each key that `other` lacks is
    /// marked.
    fn joins(list: &List, other: &List) -> Vec<PresenceEntry> {
        let mut marked = BTreeSet::new();
        let new = list.iter().filter(|(name, _)| !other.contains_key(name));
        let join = |((key, id), reference): (&(u8, u8), &u8)| PresenceEntry {
            first_of_key: !has_key(other, *key) && marked.insert(*key),
            ..entry((*key, *id), *reference)
        };
        new.map(join).collect()
    }

    /// Entries of `list` that `other` lacks. The last one of each key that `other` lacks is marked.
    fn leaves(list: &List, other: &List) -> Vec<PresenceEntry> {
        let mut marked = BTreeSet::new();
        let gone = list.iter().rev().filter(|(name, _)| !other.contains_key(name));
        let leave = |((key, id), reference): (&(u8, u8), &u8)| PresenceEntry {
            last_of_key: !has_key(other, *key) && marked.insert(*key),
            ..entry((*key, *id), *reference)
        };
        let mut leaves: Vec<_> = gone.map(leave).collect();
        leaves.reverse();
        leaves
    }

    fn updates(list: &List, after: &List) -> Vec<PresenceEntry> {
        let changed =
            after.iter().filter(|(name, now)| list.get(name).is_some_and(|was| was != *now));
        changed.map(|(name, reference)| entry(*name, *reference)).collect()
    }

    fn entry((key, id): (u8, u8), reference: u8) -> PresenceEntry {
        PresenceEntry {
            key: key.to_string(),
            id: id.to_string(),
            reference: reference.to_string(),
            ..PresenceEntry::default()
        }
    }

    fn names(roster: &Roster) -> List {
        let name = |entry: &PresenceEntry| (entry.key.parse().unwrap(), entry.id.parse().unwrap());
        roster.entries().map(|entry| (name(entry), entry.reference.parse().unwrap())).collect()
    }

    type Marks = Vec<(String, String, bool)>;

    fn firsts(joins: &[PresenceEntry]) -> Marks {
        joins.iter().map(|e| (e.key.clone(), e.id.clone(), e.first_of_key)).collect()
    }

    fn lasts(leaves: &[PresenceEntry]) -> Marks {
        leaves.iter().map(|e| (e.key.clone(), e.id.clone(), e.last_of_key)).collect()
    }

    fn snapshot(list: &List, version: usize, parts: usize) -> Vec<PresenceEvent> {
        let entries = joins(list, &List::new());
        let size = entries.len().div_ceil(parts).max(1);
        let chunks: Vec<_> = entries.chunks(size).map(<[_]>::to_vec).collect();
        let chunks = if chunks.is_empty() { vec![Vec::new()] } else { chunks };
        let last = chunks.len() - 1;
        let part = |(at, joins)| PresenceEvent {
            snapshot: true,
            more: at < last,
            joins,
            version: version.to_string(),
            ..Default::default()
        };
        chunks.into_iter().enumerate().map(part).collect()
    }

    /// How the next list is reported.
    #[derive(Debug, Clone, Copy)]
    enum How {
        Diff,
        Snapshot {
            parts: usize,
        },
        /// The node fails after the first part. The next node reports another list.
        CutOff,
    }

    fn how() -> impl Strategy<Value = How> {
        prop_oneof![
            Just(How::Diff),
            (1..4_usize).prop_map(|parts| How::Snapshot { parts }),
            Just(How::CutOff),
        ]
    }

    proptest! {
        #[test]
        fn changes_match_difference_between_lists(
            steps in prop::collection::vec(
                (prop::collection::btree_map((0..4_u8, 0..3_u8), 0..3_u8, 0..8), how()), 1..12),
        ) {
            let mut roster = Roster::new();
            let mut now = List::new();
            for (n, (next, how)) in steps.into_iter().enumerate() {
                let how = if n == 0 { How::Snapshot { parts: 1 } } else { how };
                let changes = match how {
                    How::Diff => roster.apply(PresenceEvent {
                        joins: joins(&next, &now),
                        updates: updates(&now, &next),
                        leaves: leaves(&now, &next),
                        ..Default::default()
                    }),
                    How::Snapshot { parts } => {
                        let mut parts = snapshot(&next, n, parts);
                        let last = parts.pop().unwrap();
                        for part in parts {
                            prop_assert!(roster.apply(part).is_empty());
                        }
                        roster.apply(last)
                    }
                    How::CutOff => {
                        let first = snapshot(&next, n, 2).remove(0);
                        if first.more {
                            prop_assert!(roster.apply(first).is_empty());
                        }
                        continue;
                    }
                };
                prop_assert_eq!(firsts(&changes.joins), firsts(&joins(&next, &now)));
                prop_assert_eq!(lasts(&changes.leaves), lasts(&leaves(&now, &next)));
                let updated = changes.updates.into_iter().map(|(_, entry)| entry);
                let updated = updated.map(|entry| PresenceEntry { first_of_key: false, ..entry });
                prop_assert_eq!(updated.collect::<Vec<_>>(), updates(&now, &next));
                prop_assert_eq!(&names(&roster), &next);
                now = next;
            }
        }
    }
}
