//! Compares this node's copy of an ended start with the copies of its peers. A restore does the
//! same, but only with the peers that it reaches.
//!
//! Invariant: a copy is dropped only for one that counts and has all its stored messages.

use super::{Copies, Start};

/// This node's copy of an ended start.
#[derive(Debug, Clone, Copy)]
struct Version {
    generation: u64,
    upto: u64,
    /// It is from a store, so it can have messages that were stored without a copy.
    is_restored: bool,
    /// The start was a run of this node.
    is_own: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Choice {
    Keep,
    Drop,
    /// The copy counts, with this generation.
    Count(u64),
}

/// `counting` is the generation that counts, and `peer_upto` the end of a peer's copy that has it.
const fn choose(own: Version, counting: u64, peer_upto: Option<u64>) -> Choice {
    let is_outdated = own.generation < counting;
    match peer_upto {
        Some(upto) if own.is_restored && own.upto > upto => Choice::Count(counting + 1),
        Some(_) if is_outdated => Choice::Drop,
        // A node's own store has all its stored messages, whatever copies others have had.
        None if is_outdated && own.is_restored && own.is_own => Choice::Count(counting),
        Some(_) | None => Choice::Keep,
    }
}

impl Copies {
    /// `peer_upto` is the end of a peer's copy that counts, and `me` this node's name. Returns the
    /// last number and the generation of this node's copy if it has begun to count.
    pub fn compare(
        &mut self,
        start: Start,
        peer_upto: Option<u64>,
        me: &str,
    ) -> Option<(u64, u64)> {
        let known = self.starts.get_mut(&start)?;
        let copy = known.copy.as_mut().filter(|copy| copy.is_closed)?;
        let (upto, is_restored) = (copy.log.upto(), copy.log.is_restored());
        let own =
            Version { generation: copy.generation?, upto, is_restored, is_own: *known.node == *me };
        match choose(own, known.heard, peer_upto) {
            Choice::Keep => None,
            Choice::Drop => {
                debug_assert!(peer_upto.is_some_and(|peer| !is_restored || peer >= upto));
                known.copy = None;
                None
            }
            Choice::Count(generation) => {
                (copy.generation, copy.first_holder) = (Some(generation), None);
                (known.heard, known.is_missing) = (generation, false);
                Some((upto, generation))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_better_copy_replaces_a_version() {
        let memory = Version { generation: 2, upto: 10, is_restored: false, is_own: false };
        let stored = Version { is_restored: true, ..memory };
        let own = Version { is_own: true, ..stored };
        for (version, counting, peer_upto, expected) in [
            (memory, 3, None, Choice::Keep),
            (stored, 3, None, Choice::Keep),
            (own, 3, None, Choice::Count(3)),
            (own, 2, None, Choice::Keep),
            (own, 3, Some(10), Choice::Drop),
            (own, 2, Some(10), Choice::Keep),
            (stored, 2, Some(9), Choice::Count(3)),
            (stored, 3, Some(9), Choice::Count(4)),
            (memory, 2, Some(9), Choice::Keep),
            (memory, 3, Some(9), Choice::Drop),
        ] {
            let chosen = choose(version, counting, peer_upto);
            assert_eq!(chosen, expected, "{version:?}, {counting}, {peer_upto:?}");
        }
    }
}
