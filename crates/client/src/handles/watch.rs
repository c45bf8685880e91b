//! The people of a topic. All its rooms share one watch.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use tokio::sync::Notify;

use super::{HandleId, Person, Update};
use crate::inbox::{Inbox, InboxItem};
use crate::{Changes, PresenceEntry, PresenceEvent, Roster};

#[derive(Debug, Default)]
pub(super) struct Watch {
    pub(super) roster: Roster,
    /// `None`: the room still waits for the list.
    pub(super) rooms: HashMap<HandleId, Option<Arc<Inbox>>>,
    pub(super) changed: Arc<Notify>,
}

impl Watch {
    pub(super) fn apply(&mut self, event: PresenceEvent) {
        let changes = self.roster.apply(event);
        for update in self.updates(changes) {
            self.rooms
                .values()
                .flatten()
                .for_each(|room| room.push(InboxItem::Presence(update.clone())));
        }
        self.changed.notify_waiters();
    }

    /// One update for each person with a change.
    fn updates(&self, changes: Changes) -> impl Iterator<Item = Update> {
        let mut by_key = BTreeMap::<String, (usize, Vec<PresenceEntry>)>::new();
        for entry in changes.joins {
            by_key.entry(entry.key).or_default().0 += 1;
        }
        for (_, entry) in changes.updates {
            by_key.entry(entry.key).or_default();
        }
        for entry in changes.leaves {
            by_key.entry(entry.key.clone()).or_default().1.push(entry);
        }
        by_key.into_iter().map(|(key, (joins, leaves))| {
            let presences: Vec<_> = self.roster.of_key(&key).cloned().collect();
            if presences.is_empty() {
                Update::Left(Arc::new(Person { key, presences: leaves }))
            } else if presences.len() == joins && leaves.is_empty() {
                Update::Joined(Arc::new(Person { key, presences }))
            } else {
                Update::Changed(Arc::new(Person { key, presences }))
            }
        })
    }
}
