//! A *store* has rows that survive a restart, in the order of their keys. `DiskStore` is in the
//! data directory, and the crate `database` has one in PostgreSQL.
//!
//! Invariant: a write applies completely or not at all, and returns after its sync.

mod disk;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;

pub use disk::DiskStore;

pub type Key = Vec<u8>;
pub type SharedStore = Arc<dyn Store>;

/// The first byte of a key. docs/internals/formats.md describes the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Section {
    LastRun = b'a',
    Deletions = b'd',
    Headers = b'h',
    Items = b'i',
    OnceKeys = b'k',
    Notes = b'n',
    Occupancy = b'o',
    Relay = b'r',
    Usage = b'u',
}

impl Section {
    pub fn key(self, parts: &[&[u8]]) -> Key {
        [&[self as u8][..], &parts.concat()].concat()
    }

    pub fn all(self) -> Range<Key> {
        vec![self as u8]..vec![self as u8 + 1]
    }
}

/// The content of one write.
#[derive(Debug, Clone, Default)]
pub struct Changes {
    /// The rows in these ranges are deleted first.
    pub cleared: Vec<Range<Key>>,
    /// Has each key once. `None` deletes the row.
    pub rows: Vec<(Key, Option<Vec<u8>>)>,
}

impl Changes {
    pub fn is_empty(&self) -> bool {
        self.cleared.is_empty() && self.rows.is_empty()
    }
}

/// Errors are texts for the status. A call that has failed can be repeated.
#[async_trait]
pub trait Store: fmt::Debug + Send + Sync {
    /// Returns keys and values. A long read may see writes that happen meanwhile.
    async fn read(&self, keys: Range<Key>) -> Result<Vec<(Key, Vec<u8>)>, String>;

    async fn write(&self, changes: Arc<Changes>) -> Result<(), String>;

    /// The highest key in the range.
    async fn last_key(&self, keys: Range<Key>) -> Result<Option<Key>, String> {
        Ok(self.read(keys).await?.pop().map(|(key, _)| key))
    }

    /// Whether the last write has failed for lack of space.
    fn is_full(&self) -> bool {
        false
    }

    /// Like `write`, for changes that make room in a full store. It may write the rows in several
    /// steps, in their order, and clears the ranges after them.
    async fn shrink(&self, changes: Changes) -> Result<(), String> {
        self.write(Arc::new(changes)).await
    }

    /// The time in milliseconds since 1970, if the store has a clock of its own.
    async fn clock_ms(&self) -> Result<Option<u64>, String> {
        Ok(None)
    }

    /// Whether other nodes read and write the same rows.
    fn is_shared(&self) -> bool {
        false
    }

    /// Describes the damage if this process has lost rows to it.
    fn damage(&self) -> Option<String> {
        None
    }

    /// Whether a write has failed since the last `set_caught_up`, also in an earlier process.
    fn is_behind(&self) -> bool {
        false
    }

    /// Whether a write has failed, and the next process would not learn it from `is_behind`.
    fn hides_loss(&self) -> bool {
        false
    }

    async fn set_caught_up(&self) {}

    /// Lets another node open the store.
    fn close(&self) {}
}
