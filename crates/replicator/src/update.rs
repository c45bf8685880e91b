//! Updates for watchers and pages for readers, as plain values. All recipients of an update share
//! it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use waxwing_base::types::{NodeName, Time, Topic};
use waxwing_presence::{Count, VisiblePresence};

/// Limit for the entries of one update. Further entries follow in other updates.
pub const ENTRIES_MAX: usize = 1_000;
/// Approximate limit for the keys and metadata in one update, in bytes. A single larger entry is
/// allowed.
pub const UPDATE_BYTES_MAX: usize = 256 << 10;

/// Number of encodings for web clients. Each form in `pubsub::web` has two.
pub const WEB_FORMS: usize = 12;

/// One step of a watched topic. It is built once, and all watchers share it.
pub struct Update {
    pub topic: Topic,
    pub kind: UpdateKind,
    /// Version of the list after the step, which all updates of the step share. Comparable on one
    /// node only.
    pub version: Arc<str>,
    /// Counts after the step.
    pub count: Count,
    /// The other parts of a snapshot, if this update is the last one.
    pub(crate) earlier_parts: Box<[Arc<Update>]>,
    frame: OnceLock<Bytes>,
    event: OnceLock<Bytes>,
    text: OnceLock<Bytes>,
    web: [OnceLock<Bytes>; WEB_FORMS],
    pusher: OnceLock<Bytes>,
}

#[derive(Debug)]
pub enum UpdateKind {
    /// All entries, sorted by key and id. `first` marks the first part of the list, and `more` means
    /// that another part follows. `reset` means that the watcher must drop its old list.
    Snapshot { entries: Vec<Listed>, first: bool, more: bool, reset: bool },
    /// Net changes, to be applied in this order: joins, updates, leaves. A large step has several
    /// updates. A changed presence comes with its earlier state.
    Diff { joins: Vec<Listed>, updates: Vec<(Listed, VisiblePresence)>, leaves: Vec<Listed> },
    /// For watchers that receive counts only.
    Count,
}

/// A presence in an update or a page.
#[derive(Debug, Clone)]
pub struct Listed {
    pub shown: VisiblePresence,
    /// In a join: the key had no presence before this step. In a snapshot: this is the first entry
    /// of the key.
    pub first_of_key: bool,
    /// In a leave: the key has no presence after this step.
    pub last_of_key: bool,
}

impl Update {
    pub fn new(topic: Topic, kind: UpdateKind, version: Arc<str>, count: Count) -> Self {
        let (earlier_parts, frame, event, text, web, pusher) = Default::default();
        Self { topic, kind, version, count, earlier_parts, frame, event, text, web, pusher }
    }

    /// The entries of all parts of a snapshot, if this update is the last part.
    pub fn complete_list(&self) -> impl Iterator<Item = &Listed> {
        let parts = self.earlier_parts.iter().map(Arc::as_ref).chain([self]);
        parts.flat_map(|part| match &part.kind {
            UpdateKind::Snapshot { entries, .. } => &entries[..],
            _ => &[],
        })
    }

    /// The frame for a session. The first call encodes it.
    pub fn frame(&self, encode: impl FnOnce(&Self) -> Bytes) -> &Bytes {
        self.frame.get_or_init(|| encode(self))
    }

    /// The message for a streaming call. The first call encodes it.
    pub fn event(&self, encode: impl FnOnce(&Self) -> Bytes) -> &Bytes {
        self.event.get_or_init(|| encode(self))
    }

    /// The event of an HTTP event stream. The first call encodes it.
    pub fn text(&self, encode: impl FnOnce(&Self) -> Bytes) -> &Bytes {
        self.text.get_or_init(|| encode(self))
    }

    /// The messages for web clients that use this form. The first call encodes them.
    pub fn web(&self, form: usize, encode: impl FnOnce(&Self) -> Bytes) -> &Bytes {
        self.web[form].get_or_init(|| encode(self))
    }

    /// The frames for Pusher's clients. The first call encodes them.
    pub fn pusher(&self, encode: impl FnOnce(&Self) -> Bytes) -> &Bytes {
        self.pusher.get_or_init(|| encode(self))
    }

    /// Number of entries in the update.
    pub fn entries(&self) -> usize {
        match &self.kind {
            UpdateKind::Snapshot { entries, .. } => entries.len(),
            UpdateKind::Diff { joins, updates, leaves } => {
                joins.len() + updates.len() + leaves.len()
            }
            UpdateKind::Count => 0,
        }
    }
}

impl fmt::Debug for Update {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Update")
            .field("topic", &self.topic)
            .field("kind", &self.kind)
            .field("version", &self.version)
            .field("count", &self.count)
            .finish_non_exhaustive()
    }
}

/// A watcher of one topic. The replicator calls it with locks held, so it must not block and must
/// not call the replicator.
pub trait Watcher: Send + Sync + 'static {
    /// Returns `false` if there was no room, so that the update was not taken.
    fn push(&self, update: &Arc<Update>) -> bool;
    /// Whether a watcher that had no room can start again.
    fn has_room(&self) -> bool;
}

/// Options of a watch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Watching {
    pub counts_only: bool,
    /// The longest list that the watcher wants. While the list is longer, the watcher gets an empty
    /// one, and then counts.
    pub list_max: Option<usize>,
}

/// Identifies a watch, to end it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct WatchId {
    pub(super) topic: Topic,
    pub(super) number: u64,
}

/// Selects the entries of a page.
#[derive(Debug, Clone, Default)]
pub struct Query {
    pub key: Option<String>,
    /// Limit for the entries of the page. 0 stands for the largest possible page.
    pub limit: usize,
    pub after: Option<PageToken>,
}

/// The last entry of the previous page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageToken {
    pub key: String,
    pub id: String,
}

/// Entries sorted by key and id, as they were at one moment. Other pages may show other moments.
#[derive(Debug, Clone)]
pub struct Page {
    pub entries: Vec<Listed>,
    /// Set if there are more entries. Pass it as `after` of the next query.
    pub next: Option<PageToken>,
    pub count: Count,
    pub version: Arc<str>,
    /// When it was read, on this node's clock.
    pub at: Time,
}

/// Numbers for status and metrics.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PresenceReport {
    /// Visible presences, on all nodes.
    pub presences: u64,
    pub keys: u64,
    /// Visible presences of nodes that are down.
    pub orphaned: u64,
    /// All stored claims, including those that are not visible.
    pub claims: u64,
    /// Requested deltas that have not arrived, and withdrawn claims that wait for their successor.
    pub pending_repairs: u64,
    pub watches: u64,
    /// Memory of full states that peers have not completely sent.
    pub transfer_bytes: u64,
    /// Nodes that are down and have presences.
    pub orphans: BTreeMap<NodeName, Orphans>,
}

/// The presences of a node that is down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Orphans {
    pub presences: u64,
    /// The longest time until the last of them is removed.
    pub left: Duration,
}
