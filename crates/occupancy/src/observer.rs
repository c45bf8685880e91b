//! Collects the subjects whose presences, subscribers or records have changed.
//!
//! Invariants:
//!
//! - The router and the replicator call the observer with their locks held, so it calls neither.
//! - There is at most one change for each subject, so a slow task needs little memory.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use tokio::sync::Notify;
use waxwing_base::types::{Topic, TopicHasher};
use waxwing_presence::{Change, VisiblePresence};
use waxwing_replicator::{PresenceObserver, RECORDS};
use waxwing_rights::AccessPolicy;
use waxwing_router::SubscriptionObserver;

use crate::record::Recorded;
use crate::subject::{Progress, Subject};

#[derive(Debug)]
pub(crate) struct Observer {
    hasher: TopicHasher,
    /// The policy that selects the subjects.
    pub(crate) policy: RwLock<Arc<AccessPolicy>>,
    changes: Mutex<Changes>,
    pub(crate) changed: Notify,
}

#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// With the highest progress in the new records.
    pub(crate) subjects: HashMap<Subject, Option<Progress>>,
    /// Topics whose local subscriptions have changed, and whether one has begun.
    pub(crate) subscriptions: HashMap<Topic, bool>,
}

impl Observer {
    pub(crate) fn new(hasher: TopicHasher) -> Self {
        Self {
            hasher,
            policy: RwLock::default(),
            changes: Mutex::default(),
            changed: Notify::new(),
        }
    }

    pub(crate) fn take(&self) -> Changes {
        std::mem::take(&mut self.changes.lock())
    }

    pub(crate) fn is_reported(&self, topic: &Topic) -> bool {
        Subject::all(&self.policy.read(), topic, None).next().is_some()
    }

    /// Notes a presence or a record that has appeared, changed or ended.
    pub(crate) fn note_presence(&self, topic: &Topic, shown: &VisiblePresence, is_visible: bool) {
        if topic.namespace().as_str() != RECORDS {
            self.note_all(topic, None);
            return self.note_all(topic, Some(shown.key()));
        }
        match Recorded::read(shown, &self.hasher) {
            Some(Recorded::Subscribers(topic)) => self.note_all(&topic, None),
            Some(Recorded::Progress(subject, it)) => self.note(subject, is_visible.then_some(it)),
            None => {}
        }
    }

    fn note_all(&self, topic: &Topic, user: Option<&str>) {
        Subject::all(&self.policy.read(), topic, user).for_each(|subject| self.note(subject, None));
    }

    fn note(&self, subject: Subject, progress: Option<Progress>) {
        let mut changes = self.changes.lock();
        let highest = changes.subjects.entry(subject).or_default();
        *highest = progress.max(*highest);
        self.changed.notify_one();
    }
}

impl PresenceObserver for Observer {
    fn changed(&self, changes: &[Change]) {
        for Change { topic, before, after, .. } in changes {
            let is_update = before.is_some() && after.is_some();
            if let Some(shown) = after.as_ref().or(before.as_ref())
                && (!is_update || topic.namespace().as_str() == RECORDS)
            {
                self.note_presence(topic, shown, after.is_some());
            }
        }
    }
}

impl SubscriptionObserver for Observer {
    fn changed(&self, topics: &[Topic], have_begun: bool) {
        for topic in topics.iter().filter(|topic| self.is_reported(topic)) {
            *self.changes.lock().subscriptions.entry(topic.clone()).or_default() |= have_begun;
            self.changed.notify_one();
        }
    }
}
