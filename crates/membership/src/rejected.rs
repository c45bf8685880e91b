//! Reasons to drop a datagram. Every reason is counted, and no dropped datagram is answered.

use std::sync::atomic::{AtomicU64, Ordering};

use waxwing_runtime::metrics::names;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rejected {
    /// Shorter or longer than any datagram that a node sends.
    Length,
    Version,
    /// Sealed with a key that this node does not have.
    Key,
    /// Too many datagrams from this source.
    Rate,
    /// The seal is invalid: the datagram is forged, damaged, or from another cluster.
    Seal,
    Decode,
    /// Sent by this node's current run.
    Reflected,
    /// Sent by an earlier run of this node, from the same address.
    EarlierSelf,
    Replay,
    Clock,
    /// Too old, because it has waited in a buffer while this node was paused.
    Late,
    /// A piece that does not fit its message, or a message whose pieces did not all arrive.
    Fragment,
    /// A message over the size limit, as sent or decompressed.
    Size,
    /// A message that chitchat could not process safely.
    Content,
    /// Gossip arrived faster than chitchat could process it.
    Overrun,
}

const ALL: [Rejected; 15] = [
    Rejected::Length,
    Rejected::Version,
    Rejected::Key,
    Rejected::Rate,
    Rejected::Seal,
    Rejected::Decode,
    Rejected::Reflected,
    Rejected::EarlierSelf,
    Rejected::Replay,
    Rejected::Clock,
    Rejected::Late,
    Rejected::Fragment,
    Rejected::Size,
    Rejected::Content,
    Rejected::Overrun,
];

impl Rejected {
    /// Whether the reason is normal, because a restart or a pause leaves such datagrams behind.
    pub(super) const fn is_harmless(self) -> bool {
        matches!(self, Self::EarlierSelf | Self::Late)
    }

    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Length => "length",
            Self::Version => "version",
            Self::Key => "key",
            Self::Rate => "rate",
            Self::Seal => "seal",
            Self::Decode => "decode",
            Self::Reflected => "reflected",
            Self::EarlierSelf => "earlier_self",
            Self::Replay => "replay",
            Self::Clock => "clock",
            Self::Late => "late",
            Self::Fragment => "fragment",
            Self::Size => "size",
            Self::Content => "content",
            Self::Overrun => "overrun",
        }
    }
}

/// Counts of this node. The metric counts for the process.
#[derive(Debug, Default)]
pub(super) struct Rejections {
    counts: [AtomicU64; ALL.len()],
}

impl Rejections {
    /// Counts a rejection. Returns `true` when the count reaches a power of two, so that a flood
    /// causes few log lines.
    pub(super) fn count(&self, why: Rejected) -> bool {
        metrics::counter!(names::GOSSIP_REJECTED, "reason" => why.as_str()).increment(1);
        (self.counts[why as usize].fetch_add(1, Ordering::Relaxed) + 1).is_power_of_two()
    }

    pub(super) fn get(&self, why: Rejected) -> u64 {
        self.counts[why as usize].load(Ordering::Relaxed)
    }

    /// The reasons that occurred, with their counts.
    pub(super) fn all(&self) -> Vec<(&'static str, u64)> {
        ALL.into_iter()
            .map(|why| (why.as_str(), self.get(why)))
            .filter(|(_, count)| *count > 0)
            .collect()
    }
}
