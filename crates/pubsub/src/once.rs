//! Keys that make a publish safe to repeat. A key travels with its batch, and each node drops the
//! *repeats*: batches whose key it has seen. docs/internals/stored-history.md explains the rules.
//!
//! Invariant: the keys of different topics, of different users, and of users and backends differ.

mod seen;

use std::num::NonZeroU64;

use sha2::{Digest as _, Sha256};
use waxwing_base::types::Topic;

use crate::history::Start;
pub use seen::{Durability, SeenKey, SeenKeys};

/// How long a key is valid, in milliseconds.
pub const WINDOW_MS: u64 = 300_000;
const KEY_BYTES_MAX: usize = 255;

/// The low bits of a key identify the kind of sender.
const KIND_BITS: u64 = 3;
const OF_BACKEND: u64 = 1;
const OF_USER: u64 = 2;
const OF_OUTBOX: u64 = 3;

/// The hash of a key. It is part of the link protocol and of the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct OnceKey(NonZeroU64);

impl OnceKey {
    /// The key as a client has sent it. `scoped` must follow.
    pub fn parse(text: &[u8]) -> Result<Self, String> {
        match text.len() {
            1..=KEY_BYTES_MAX => Ok(Self::hash(OF_BACKEND, &[text])),
            len => Err(format!(
                "the idempotency key has {len} bytes; use 1 to {KEY_BYTES_MAX}, such as a UUID"
            )),
        }
    }

    /// `rows` identifies rows of the outbox.
    pub fn of_outbox(rows: &[u8]) -> Self {
        Self::hash(OF_OUTBOX, &[rows])
    }

    /// The key for one of several publishes that share this key.
    #[must_use]
    pub fn numbered(self, index: usize) -> Self {
        Self::hash(self.kind(), &[&self.bits().to_le_bytes(), &(index as u64).to_le_bytes()])
    }

    #[must_use]
    pub fn scoped(self, topic: &Topic, user: Option<&str>) -> Self {
        let kind = if user.is_some() { OF_USER } else { OF_BACKEND };
        let [namespace, user] =
            [topic.namespace().as_str(), user.unwrap_or_default()].map(str::as_bytes);
        Self::hash(kind, &[&self.bits().to_le_bytes(), namespace, topic.name(), user])
    }

    /// `None` for 0.
    pub fn from_bits(bits: u64) -> Option<Self> {
        NonZeroU64::new(bits).map(Self)
    }

    pub const fn bits(self) -> u64 {
        self.0.get()
    }

    pub const fn is_of_outbox(self) -> bool {
        self.kind() == OF_OUTBOX
    }

    const fn kind(self) -> u64 {
        self.bits() & KIND_BITS
    }

    fn hash(kind: u64, parts: &[&[u8]]) -> Self {
        let mut hash = Sha256::new();
        for part in parts {
            hash.update((part.len() as u64).to_le_bytes());
            hash.update(part);
        }
        let hash = hash.finalize();
        let bits = u64::from_le_bytes(std::array::from_fn(|at| hash[at]));
        Self::from_bits(bits & !KIND_BITS | kind).expect("no kind is 0")
    }
}

/// A batch with a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyUse {
    pub key: OnceKey,
    /// The default for another node's batch without history.
    pub start: Start,
    /// Number of the first message.
    pub first: u64,
    pub time_ms: u64,
}

impl KeyUse {
    /// Whether one of the two repeats the other. A start publishes no repeat of its own batch.
    pub(crate) fn repeats(&self, other: &Self) -> bool {
        self.key == other.key
            && (self.start != other.start || self.start == Start::default())
            && self.time_ms.abs_diff(other.time_ms) < WINDOW_MS
    }
}
