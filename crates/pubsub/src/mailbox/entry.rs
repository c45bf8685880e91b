//! Entries of a mailbox.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use crate::history::Start;
use crate::once::Durability;
use crate::{Batch, Gap, PatternRun, encode};

pub(super) const GAP_COST: usize = 256;
const BARRIER_COST: usize = 128;
/// Memory that a reply needs besides its bytes. Many small replies would otherwise exceed the
/// limit.
pub(super) const EVENT_OVERHEAD: usize = 128;

/// Entry of the queue. Each delivery writes one, so the large ones are boxed.
#[derive(Debug, Clone)]
pub enum MailboxEntry {
    Batch(Arc<Batch>),
    /// Copies for subscriptions of which at least one is a pattern. Only mailboxes with
    /// `Copies::EachMatch` have it.
    Match(Arc<PatternRun>),
    Gap(Box<Gap>),
    /// One or more complete messages in the wire format of the front.
    Event(Box<Bytes>),
    /// Marks where the peer's interest of this version takes effect. Only send queues have it.
    InterestBarrier(u64),
    /// Shows a peer that all entries so far have arrived. Only send queues have it.
    Marker(Box<Marker>),
}

/// A place in a send queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Marker {
    /// Number of the request that it answers.
    pub ticket: u64,
    /// This node's start.
    pub start: Start,
    /// The marker follows all messages of topics with history that have lower numbers. 0 if some
    /// may be missing, and their gap follows.
    pub next: u64,
    /// `None` if the node has seen no key.
    pub durability: Option<Durability>,
}

impl Marker {
    pub(super) const fn without_claim(self) -> Self {
        Self { next: 0, ..self }
    }
}

impl MailboxEntry {
    pub fn gap(gap: Gap) -> Self {
        Self::Gap(Box::new(gap))
    }

    pub fn event(run: Bytes) -> Self {
        Self::Event(Box::new(run))
    }

    /// Approximate memory that the entry pins, in bytes.
    pub fn cost(&self) -> usize {
        match self {
            Self::Batch(batch) => batch.cost(),
            Self::Match(run) => run.cost(),
            Self::Gap(_) => GAP_COST,
            Self::Event(run) => run.len() + EVENT_OVERHEAD,
            Self::InterestBarrier(_) | Self::Marker(_) => BARRIER_COST,
        }
    }

    /// Number of messages that a client receives with the entry.
    pub(super) fn messages(&self) -> u64 {
        match self {
            Self::Batch(batch) => u64::from(batch.count()),
            Self::Match(run) => u64::from(run.batch().count()) * run.copies(),
            Self::Gap(_) | Self::Event(_) | Self::InterestBarrier(_) | Self::Marker(_) => 0,
        }
    }

    pub(super) fn batch(&self) -> Option<&Arc<Batch>> {
        match self {
            Self::Batch(batch) => Some(batch),
            Self::Match(run) => Some(run.batch()),
            Self::Gap(_) | Self::Event(_) | Self::InterestBarrier(_) | Self::Marker(_) => None,
        }
    }
}

/// Makes one buffer from encoded entries, each of which has one or more complete messages.
pub type JoinRuns = fn(&[Bytes]) -> Bytes;

/// A `JoinRuns` that leaves each message as it is.
pub fn concat_runs(runs: &[Bytes]) -> Bytes {
    let mut joined = BytesMut::with_capacity(runs.iter().map(Bytes::len).sum());
    runs.iter().for_each(|run| joined.extend_from_slice(run));
    joined.freeze()
}

/// The gRPC form of an entry.
pub(super) fn run_of(entry: &MailboxEntry) -> Bytes {
    match entry {
        MailboxEntry::Batch(batch) => batch.grpc_for_subscriber().clone(),
        MailboxEntry::Match(run) => run.batch().grpc().clone(),
        MailboxEntry::Gap(gap) => encode::gap(gap),
        MailboxEntry::Event(run) => Bytes::clone(run),
        // Only links have these, and links take entries without encoding them here.
        MailboxEntry::InterestBarrier(_) | MailboxEntry::Marker(_) => Bytes::new(),
    }
}
