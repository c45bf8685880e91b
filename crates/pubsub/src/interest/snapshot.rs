//! Snapshots of this node's interest, for a link that has just come up. A snapshot is read in
//! parts, so that others get the lock of the interest in between.
//!
//! The interest can change between two parts, but a snapshot is that of one version. So its last
//! parts correct what has changed since: they repeat these subjects with their counts at the
//! snapshot's version.

use std::collections::VecDeque;

use super::{Change, LocalInterest, Subject};
use crate::split_map::PARTS;

/// What a snapshot reads next.
#[derive(Debug, Clone, Copy)]
enum Next {
    /// One of the parts of `LocalInterest::topics`.
    Topics(usize),
    Patterns,
    /// Changes up to this version, the latest first.
    Corrections(u64),
    Nothing,
}

/// A snapshot that is being read.
#[derive(Debug)]
pub struct Snapshot {
    version: u64,
    digest: u64,
    next: Next,
    /// What was read, and is in no part yet.
    pub(super) read: VecDeque<Change>,
    is_begun: bool,
}

/// An argument of `PeerInterest::snapshot_part`.
#[derive(Debug)]
pub struct SnapshotPart {
    pub version: u64,
    pub first: bool,
    /// The digest, in the last part.
    pub last: Option<u64>,
    pub changes: Vec<Change>,
}

impl Snapshot {
    pub fn version(&self) -> u64 {
        self.version
    }
}

impl LocalInterest {
    /// Begins a snapshot of the interest as it is announced now.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot {
            version: self.version(),
            digest: self.digest(),
            next: Next::Topics(0),
            read: VecDeque::new(),
            is_begun: false,
        }
    }

    /// The next part of a snapshot, with at most `most` changes. Returns `None` if the log no
    /// longer has all changes since the snapshot began. Then it has to begin again.
    pub fn next_part(&self, snapshot: &mut Snapshot, most: usize) -> Option<SnapshotPart> {
        while snapshot.read.len() <= most && !matches!(snapshot.next, Next::Nothing) {
            self.read(snapshot, most)?;
        }
        let len = snapshot.read.len().min(most);
        let changes = snapshot.read.drain(..len).collect();
        let is_last = snapshot.read.is_empty() && matches!(snapshot.next, Next::Nothing);
        Some(SnapshotPart {
            version: snapshot.version,
            first: !std::mem::replace(&mut snapshot.is_begun, true),
            last: is_last.then_some(snapshot.digest),
            changes,
        })
    }

    /// Reads the next piece. One of `Corrections` has at most `most` changes.
    fn read(&self, snapshot: &mut Snapshot, most: usize) -> Option<()> {
        let read = &mut snapshot.read;
        snapshot.next = match snapshot.next {
            Next::Topics(part) => {
                let announced = self.topics.part(part).filter(|(_, count)| count.announced > 0);
                read.extend(announced.map(|(topic, count)| Change {
                    subject: Subject::Topic(*topic),
                    subscriptions: count.announced,
                }));
                if part + 1 < PARTS { Next::Topics(part + 1) } else { Next::Patterns }
            }
            Next::Patterns => {
                let announced = self.pattern_counts.iter().filter(|(_, count)| count.announced > 0);
                read.extend(announced.map(|(pattern, count)| Change {
                    subject: Subject::Pattern(pattern.clone()),
                    subscriptions: count.announced,
                }));
                Next::Corrections(self.version())
            }
            Next::Corrections(upto) => {
                // The oldest change of a subject comes last, because its earlier count is the right
                // one. Nothing was read after `upto`, so later changes don't matter.
                let first = self.logged_after(snapshot.version)?;
                let end = self.logged_after(upto)?;
                let from = first.max(end.saturating_sub(most));
                read.extend(self.log.range(from..end).rev().map(|logged| Change {
                    subject: logged.subject.clone(),
                    subscriptions: logged.before,
                }));
                if from == first {
                    Next::Nothing
                } else {
                    Next::Corrections(upto - (end - from) as u64)
                }
            }
            Next::Nothing => Next::Nothing,
        };
        Some(())
    }
}
