//! The mailboxes of a node's attachments, and which of them are *active*. A mailbox becomes active
//! with an entry, a gap or its end. Periodic work visits only active mailboxes, so an idle client
//! costs it one bit.
//!
//! Invariants:
//!
//! - A mailbox keeps its place, so a pass in slices visits it once.
//! - Its bit changes only under its lock.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use waxwing_base::shrink::shrink_list;
use waxwing_base::slices::SLICE;
use waxwing_base::types::Time;

use super::Mailbox;
use crate::gap::GapCounts;

const BLOCK: usize = u64::BITS as usize;

#[derive(Debug, Default)]
pub struct MailboxList {
    blocks: Vec<Block>,
    /// The blocks that have a free place.
    open: BTreeSet<usize>,
    len: usize,
}

/// The masks have one bit for each mailbox.
#[derive(Debug)]
struct Block {
    mailboxes: Box<[Option<Arc<Mailbox>>; BLOCK]>,
    used: u64,
    active: Arc<AtomicU64>,
}

/// The mailboxes that a pass visits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Selection {
    All,
    Active,
}

impl MailboxList {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn add(&mut self, mut mailbox: Mailbox) -> Arc<Mailbox> {
        let index = self.open.first().copied().unwrap_or_else(|| {
            let mailboxes = Box::new([const { None }; BLOCK]);
            self.blocks.push(Block { mailboxes, used: 0, active: Arc::default() });
            self.open.insert(self.blocks.len() - 1);
            self.blocks.len() - 1
        });
        let block = &mut self.blocks[index];
        let bit = block.used.trailing_ones() as u8;
        block.used |= 1 << bit;
        if block.used == u64::MAX {
            self.open.remove(&index);
        }
        mailbox.block = u32::try_from(index).expect("fewer than 4 billion blocks");
        let state = mailbox.state.get_mut();
        (state.active_mask, state.bit) = (Some(block.active.clone()), bit);
        self.len += 1;
        block.mailboxes[usize::from(bit)].insert(Arc::new(mailbox)).clone()
    }

    /// Does nothing if the mailbox is not in the list.
    pub fn remove(&mut self, mailbox: &Mailbox) {
        let mut state = mailbox.state.lock();
        let Some(active) = state.active_mask.take() else { return };
        let (index, bit) = (mailbox.block as usize, state.bit);
        active.fetch_and(!(1 << bit), Ordering::Relaxed);
        drop(state);
        self.blocks[index].mailboxes[usize::from(bit)] = None;
        self.blocks[index].used &= !(1 << bit);
        self.open.insert(index);
        self.len -= 1;
        while self.blocks.pop_if(|block| block.used == 0).is_some() {
            self.open.remove(&self.blocks.len());
        }
        shrink_list(&mut self.blocks);
    }

    /// The next slice of a pass. `next` is 0 at its beginning. Returns `None` after the last one.
    pub fn slice(&self, next: &mut usize, selection: Selection) -> Option<Vec<Arc<Mailbox>>> {
        let mut found = Vec::new();
        for block in self.blocks.get(*next..).filter(|rest| !rest.is_empty())?.iter().take(SLICE) {
            if found.len() + BLOCK > SLICE {
                break;
            }
            let mut mask = match selection {
                Selection::All => block.used,
                Selection::Active => block.active.load(Ordering::Relaxed),
            };
            while mask != 0 {
                found.extend(block.mailboxes[mask.trailing_zeros() as usize].clone());
                mask &= mask - 1;
            }
            *next += 1;
        }
        Some(found)
    }
}

impl super::queue::QueueState {
    #[inline]
    pub(super) fn activate(&mut self) {
        if !std::mem::replace(&mut self.is_active, true)
            && let Some(active) = &self.active_mask
        {
            active.fetch_or(1 << self.bit, Ordering::Relaxed);
        }
    }
}

impl Mailbox {
    /// The gaps since the last call.
    pub fn take_gaps(&self) -> GapCounts {
        self.state.lock().take_gaps()
    }

    /// Makes the mailbox inactive if it is open and empty, and its gaps are taken.
    pub fn deactivate_if_idle(&self) {
        let mut state = self.state.lock();
        let is_empty = state.bytes == 0 && state.is_empty();
        if is_empty && !state.is_closed() && state.gaps() == GapCounts::default() {
            state.rest();
            (state.is_active, state.seen_at) = (false, Time::ZERO);
            if let Some(active) = &state.active_mask {
                active.fetch_and(!(1 << state.bit), Ordering::Relaxed);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bytes::Bytes;
    use waxwing_base::slices::SLICE;
    use waxwing_base::types::{SessionId, Time};

    use super::{MailboxList, Selection};
    use crate::mailbox::Closed;
    use crate::{GapReason, Mailbox};

    fn filled(count: u64) -> (MailboxList, Vec<Arc<Mailbox>>) {
        let mut list = MailboxList::default();
        let all = (0..count).map(|id| list.add(Mailbox::new(id, SessionId([0; 16]), 1 << 20)));
        let all = all.collect();
        (list, all)
    }

    fn active(list: &MailboxList) -> Vec<u64> {
        let mut next = 0;
        let slices = std::iter::from_fn(|| list.slice(&mut next, Selection::Active));
        slices.flatten().map(|mailbox| mailbox.id()).collect()
    }

    #[test]
    fn entry_gap_or_close_activates_mailbox() {
        let (mut list, all) = filled(10_000);
        assert!(active(&list).is_empty());
        all[7].push_event(Bytes::from_static(b"waits"));
        all[5_000].count_gap(GapReason::Link);
        all[9_999].close(Closed::Overflow);
        all.iter().for_each(|mailbox| mailbox.deactivate_if_idle());
        assert_eq!(active(&list), [7, 5_000, 9_999]);

        all[7].take_entries(usize::MAX, &mut drop);
        assert_eq!(all[5_000].take_gaps().iter().sum::<u64>(), 1);
        list.remove(&all[9_999]);
        all.iter().for_each(|mailbox| mailbox.deactivate_if_idle());
        assert!(active(&list).is_empty());
        all[7].push_event(Bytes::from_static(b"again"));
        assert_eq!(active(&list), [7]);
    }

    #[test]
    fn entry_after_long_idle_keeps_mailbox_open() {
        let (_list, all) = filled(1);
        let limit = Duration::from_secs(30);
        all[0].close_if_stalled(Time::from_millis(1_000), limit);
        all[0].deactivate_if_idle();
        all[0].push_event(Bytes::from_static(b"late"));
        all[0].close_if_stalled(Time::from_millis(100_000), limit);
        assert_eq!(all[0].closed(), None);
    }

    #[test]
    fn pass_visits_remaining_mailboxes_once() {
        let (mut list, all) = filled(5_000);
        let (mut next, mut visited) = (0, Vec::new());
        while let Some(slice) = list.slice(&mut next, Selection::All) {
            assert!(slice.len() <= SLICE);
            visited.extend(slice.iter().map(|mailbox| mailbox.id()));
            slice.iter().for_each(|mailbox| list.remove(mailbox));
        }
        assert!(visited.into_iter().eq(0..5_000));
        list.remove(&all[0]);
        assert!(list.is_empty() && list.blocks.is_empty() && list.open.is_empty());
    }
}
