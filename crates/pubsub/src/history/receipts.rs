//! A *receipt* in a position says that the client has the message with a key. Positions have one
//! while a kill can lose the message. No node would know the key then, but the client still does.

use crate::Batch;
use crate::once::{OnceKey, WINDOW_MS};

/// Keys, with the times of their messages in seconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Receipts(Vec<(OnceKey, u64)>);

impl Receipts {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn keys(&self) -> impl Iterator<Item = OnceKey> {
        self.0.iter().map(|(key, _)| *key)
    }

    /// The keys, with their times in milliseconds.
    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (OnceKey, u64)> {
        self.0.iter().map(|(key, time_s)| (*key, time_s * 1_000))
    }

    pub(crate) fn add(&mut self, key: OnceKey, time_ms: u64) {
        self.remove(Some(key));
        self.0.push((key, time_ms / 1_000));
    }

    pub fn add_all(&mut self, other: &Self) {
        other.iter().for_each(|(key, time_ms)| self.add(key, time_ms));
    }

    pub fn remove(&mut self, key: Option<OnceKey>) {
        self.0.retain(|(other, _)| Some(*other) != key);
    }

    pub(crate) fn retain(&mut self, mut is_kept: impl FnMut(OnceKey, u64) -> bool) {
        self.0.retain(|(key, time_s)| is_kept(*key, time_s * 1_000));
    }

    /// Whether the client has the batch, or one that it repeats.
    pub(crate) fn has(&self, batch: &Batch) -> bool {
        let is_valid = |time_ms: u64| time_ms.abs_diff(batch.head().time_ms) < WINDOW_MS;
        self.iter().any(|(key, time_ms)| batch.once() == Some(key) && is_valid(time_ms))
    }
}
