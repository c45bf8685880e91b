//! Interest of a peer, as received from it.

use std::sync::Arc;

use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::types::{Namespace, Topic};

use super::{Change, Subject, digest_of};
use crate::pattern::PatternMap;
use crate::split_map::SplitMap;

/// Interest of a peer.
#[derive(Debug, Default)]
pub struct PeerInterest {
    pub(super) current: InterestState,
    staged: Option<InterestState>,
    /// Whether a complete snapshot has been applied.
    pub(super) complete: bool,
}

#[derive(Debug, Default)]
pub(super) struct InterestState {
    pub(super) topics: SplitMap<u64, u32>,
    pub(super) patterns: PatternMap<u32>,
    pub(super) version: u64,
    pub(super) digest: u64,
}

/// A message from the peer doesn't continue its known interest. A new snapshot repairs this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InterestMismatch {
    #[error("changes continue version {from}, but the known version is {at}")]
    Gap { from: u64, at: u64 },
    #[error("the first part of the snapshot is missing")]
    NoBeginning,
    #[error("the digests differ at version {0}")]
    Digest(u64),
}

impl InterestState {
    pub(super) fn apply(&mut self, change: &Change) {
        let before = match &change.subject {
            Subject::Topic(topic) => match change.subscriptions {
                0 => self.topics.remove(topic),
                count => self.topics.insert(*topic, count),
            },
            Subject::Pattern(pattern) => match change.subscriptions {
                0 => self.patterns.remove(pattern),
                count => self.patterns.insert(pattern, count),
            },
        };
        self.digest ^= digest_of(&change.subject, before.unwrap_or(0))
            ^ digest_of(&change.subject, change.subscriptions);
    }
}

impl PeerInterest {
    /// Version of the known interest, or `None` before the first snapshot.
    pub fn version(&self) -> Option<u64> {
        self.complete.then_some(self.current.version)
    }

    /// Number of the peer's subscriptions that match the topic.
    pub fn subscriptions(&self, topic: &Topic) -> u64 {
        let exact = self.current.topics.get(&topic.interest_hash()).copied().unwrap_or(0);
        let by_pattern: u64 = if self.current.patterns.is_empty() {
            0
        } else {
            self.current.patterns.matching(topic).map(|(_, &count)| u64::from(count)).sum()
        };
        u64::from(exact) + by_pattern
    }

    /// Number of the peer's subscriptions to the topic itself.
    pub fn exact(&self, topic: &Topic) -> u64 {
        self.current.topics.get(&topic.interest_hash()).copied().unwrap_or(0).into()
    }

    /// Patterns of the namespace that the peer has subscriptions for, in order. Returns at most
    /// `limit` patterns that come after `after`.
    pub fn globs(
        &self,
        namespace: &Namespace,
        after: Option<&[u8]>,
        limit: usize,
    ) -> Vec<Arc<[u8]>> {
        self.current.patterns.globs(namespace, after, limit)
    }

    /// Applies one part of a snapshot. The last part contains the digest. The previous interest
    /// stays in effect until the last part arrives. Returns true for the last part.
    pub fn snapshot_part(
        &mut self,
        version: u64,
        first: bool,
        last: Option<u64>,
        changes: &[Change],
    ) -> Result<bool, InterestMismatch> {
        if first {
            self.staged = Some(InterestState { version, ..InterestState::default() });
        }
        let staged = self
            .staged
            .as_mut()
            .filter(|staged| staged.version == version)
            .ok_or(InterestMismatch::NoBeginning)?;
        changes.iter().for_each(|change| staged.apply(change));
        let Some(digest) = last else { return Ok(false) };
        if staged.digest != digest {
            self.staged = None;
            return Err(InterestMismatch::Digest(version));
        }
        if let Some(mut staged) = self.staged.take() {
            if !self.complete && injected_bugs::is(InjectedBug::InterestDiffers) {
                staged.digest ^= 1;
            }
            self.current = staged;
            self.complete = true;
        }
        Ok(true)
    }

    /// Applies changes from `from + 1` on. Changes that are applied already are skipped.
    pub fn changes(&mut self, from: u64, changes: &[Change]) -> Result<(), InterestMismatch> {
        let at = self.current.version;
        if !self.complete || from > at {
            return Err(InterestMismatch::Gap { from, at });
        }
        for (version, change) in (from + 1..).zip(changes) {
            if version > at {
                self.current.apply(change);
                self.current.version = version;
            }
        }
        Ok(())
    }

    /// Compares the digests if the versions are equal. Different versions can't be compared.
    pub fn check(&self, version: u64, digest: u64) -> Result<(), InterestMismatch> {
        if self.complete && self.current.version == version && self.current.digest != digest {
            return Err(InterestMismatch::Digest(version));
        }
        Ok(())
    }
}
