//! Passes the changes of records to a reader on this node. Records are the presences of one
//! namespace that only nodes use.
//!
//! Invariants:
//!
//! - The reader receives the last change of each record, also if the record has ended.
//! - There is at most one change for each record, so a slow reader needs little memory.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use waxwing_base::types::{Namespace, Topic};
use waxwing_presence::{Change, Diff, SHARDS, VisiblePresence, shard_of};
use waxwing_runtime::supervise::blocking_if_large;

use super::ReplicatorHandle;

/// The namespace of the records. No key and no token can use it.
pub const RECORDS: &str = "_handlers";

/// The last change of one record. `before` is the state that `after` has replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordChange {
    pub topic: Topic,
    pub before: Option<VisiblePresence>,
    pub after: Option<VisiblePresence>,
}

/// Receives the changes of records. There is one reader for each node.
#[derive(Debug, Clone)]
pub struct Records(Arc<RecordChanges>);

/// The topic, the key and the id of a record.
type RecordId = (Topic, Box<str>, Box<str>);

#[derive(Debug)]
pub(super) struct RecordChanges {
    namespace: Namespace,
    changes: Mutex<HashMap<RecordId, RecordChange>>,
    changed: Notify,
}

impl RecordChanges {
    pub(super) const fn namespace(&self) -> &Namespace {
        &self.namespace
    }

    /// Adds the changes of records. The caller holds the lock of their shard, so that they arrive
    /// in order.
    pub(super) fn note(&self, diff: &Diff) {
        let is_record = |change: &&Change| *change.topic.namespace() == self.namespace;
        let mut has_news = false;
        for Change { topic, before, after, .. } in diff.0.iter().filter(is_record) {
            let Some(shown) = after.as_ref().or(before.as_ref()) else { continue };
            let record = (topic.clone(), shown.key().into(), shown.id().into());
            let (before, after) = (before.clone(), after.clone());
            let change = RecordChange { topic: topic.clone(), before, after };
            self.changes.lock().insert(record, change);
            has_news = true;
        }
        if has_news {
            self.changed.notify_one();
        }
    }
}

impl Records {
    /// Returns the changes since the last call. Waits until there are any.
    pub async fn next(&self) -> Vec<RecordChange> {
        loop {
            let changes = std::mem::take(&mut *self.0.changes.lock());
            if !changes.is_empty() {
                return blocking_if_large(changes.len(), || changes.into_values().collect());
            }
            self.0.changed.notified().await;
        }
    }
}

impl ReplicatorHandle {
    /// The changes of records from now on. The first call decides which namespace has the records.
    pub fn records(&self, namespace: &Namespace) -> Records {
        let noted = || {
            (0..SHARDS).for_each(|at| self.0.shards.lock(at).tracker.count_records(namespace));
            let (changes, changed) = (Mutex::default(), Notify::new());
            Arc::new(RecordChanges { namespace: namespace.clone(), changes, changed })
        };
        Records(self.0.shards.records.get_or_init(noted).clone())
    }

    /// The current records of all nodes.
    pub fn all_records(&self, namespace: &Namespace) -> Vec<VisiblePresence> {
        let topics = self.topics();
        blocking_if_large(topics.len(), || {
            let topics = topics.into_iter().filter(|(topic, _)| topic.namespace() == namespace);
            let list = |topic: &Topic| self.0.shards.lock(shard_of(topic)).tracker.snapshot(topic);
            topics.flat_map(|(topic, _)| list(&topic)).collect()
        })
    }
}
