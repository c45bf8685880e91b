//! The mailboxes that subscribe to one topic. A push iterates over an array, and removing a mailbox
//! takes constant time.

use std::collections::HashMap;
use std::sync::Arc;

use waxwing_base::shrink::shrink_list;

use super::split_map::{SplitKey, SplitMap};
use super::{Batch, Mailbox};

/// Up to this length, searching the list is as fast as an index.
const INDEX_FROM: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Subscribers {
    list: List,
    /// Position of each mailbox by its id. Only long lists have an index.
    index: Option<Box<SplitMap<MailboxId, u32>>>,
    /// Created when the topic first needs slices.
    slices: Option<Box<SlicedPush>>,
}

/// The ids are consecutive, so they need a hash.
#[derive(Debug, PartialEq, Eq, Hash)]
struct MailboxId(u64);

impl SplitKey for MailboxId {}

/// Most topics have one subscriber, which needs no memory of its own.
#[derive(Debug)]
enum List {
    One(Arc<Mailbox>),
    Many(Vec<Arc<Mailbox>>),
}

/// A push in slices.
#[derive(Debug, Default)]
struct SlicedPush {
    /// Publishers take turns with it.
    turn: Arc<tokio::sync::Mutex<()>>,
    /// During a push: the first position that has not been pushed to.
    cursor: Option<u32>,
    /// The batch that is being pushed, if it has a position.
    batch: Option<Arc<Batch>>,
}

impl Default for List {
    fn default() -> Self {
        Self::Many(Vec::new())
    }
}

impl List {
    #[inline]
    fn as_slice(&self) -> &[Arc<Mailbox>] {
        match self {
            Self::One(mailbox) => std::slice::from_ref(mailbox),
            Self::Many(list) => list,
        }
    }

    fn push(&mut self, mailbox: Arc<Mailbox>) {
        match self {
            Self::One(first) => *self = Self::Many(vec![first.clone(), mailbox]),
            Self::Many(list) if list.is_empty() => *self = Self::One(mailbox),
            Self::Many(list) => list.push(mailbox),
        }
    }

    fn swap(&mut self, a: usize, b: usize) {
        if let Self::Many(list) = self {
            list.swap(a, b);
        }
    }

    fn swap_remove(&mut self, at: usize) {
        match self {
            Self::One(_) => *self = Self::default(),
            Self::Many(list) => {
                list.swap_remove(at);
                shrink_list(list);
            }
        }
    }
}

impl Subscribers {
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.as_slice().len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.as_slice().is_empty()
    }

    #[inline]
    pub(super) fn as_slice(&self) -> &[Arc<Mailbox>] {
        self.list.as_slice()
    }

    pub(super) fn position(&self, mailbox: u64) -> Option<usize> {
        match &self.index {
            Some(index) => index.get(&MailboxId(mailbox)).map(|&at| at as usize),
            None => self.as_slice().iter().position(|one| one.id() == mailbox),
        }
    }

    /// Returns false if the mailbox was present already.
    pub(super) fn add(&mut self, mailbox: &Arc<Mailbox>) -> bool {
        if self.position(mailbox.id()).is_some() {
            return false;
        }
        let at = u32::try_from(self.len()).expect("fewer than 4 billion subscribers");
        self.list.push(mailbox.clone());
        if let Some(index) = &mut self.index {
            index.insert(MailboxId(mailbox.id()), at);
        } else if self.len() > INDEX_FROM {
            let all = self.as_slice().iter().enumerate();
            let index = all.map(|(at, one)| (MailboxId(one.id()), at as u32)).collect();
            self.index = Some(Box::new(index));
        }
        true
    }

    /// Returns false if the mailbox was not present.
    pub(super) fn remove(&mut self, mailbox: u64) -> bool {
        let Some(mut at) = self.position(mailbox) else { return false };
        let cursor = self.slices.as_mut().and_then(|slices| slices.cursor.as_mut());
        if let Some(cursor) = cursor.filter(|cursor| at < **cursor as usize) {
            // `swap_remove` moves the last mailbox to the removed position, which a later slice
            // would skip. So swap with the last position before the cursor and remove that one.
            *cursor -= 1;
            let last_pushed = *cursor as usize;
            self.list.swap(at, last_pushed);
            if let Some(index) = &mut self.index {
                index.insert(MailboxId(self.list.as_slice()[at].id()), at as u32);
            }
            at = last_pushed;
        }
        self.list.swap_remove(at);
        if let Some(index) = &mut self.index {
            index.remove(&MailboxId(mailbox));
            if let Some(moved) = self.list.as_slice().get(at) {
                index.insert(MailboxId(moved.id()), at as u32);
            }
        }
        true
    }

    /// A publisher holds the turn during its push in slices.
    pub(super) fn turn(&mut self) -> Arc<tokio::sync::Mutex<()>> {
        self.slices.get_or_insert_default().turn.clone()
    }

    /// Starts a push in slices. The caller has the turn.
    pub(super) fn begin(&mut self, batch: Option<Arc<Batch>>) {
        let slices = self.slices.get_or_insert_default();
        debug_assert!(slices.cursor.is_none(), "one push in slices at a time");
        (slices.cursor, slices.batch) = (Some(0), batch);
    }

    /// The next slice of at most `most` mailboxes. Call `end_if_pushed` after it.
    pub(super) fn next_slice(&mut self, most: usize) -> &[Arc<Mailbox>] {
        let Some(cursor) = self.slices.as_mut().and_then(|it| it.cursor.as_mut()) else {
            return &[];
        };
        let (list, start) = (self.list.as_slice(), *cursor as usize);
        let end = list.len().min(start + most);
        *cursor = u32::try_from(end).expect("fewer than 4 billion subscribers");
        &list[start..end]
    }

    /// Ends the push after its last slice. Returns whether it has ended.
    pub(super) fn end_if_pushed(&mut self) -> bool {
        let is_pushed = self.cursor().is_none_or(|cursor| cursor >= self.len());
        if let Some(slices) = self.slices.as_mut().filter(|_| is_pushed) {
            (slices.cursor, slices.batch) = (None, None);
        }
        is_pushed
    }

    #[inline]
    pub(super) fn in_slices(&self) -> bool {
        self.cursor().is_some()
    }

    #[inline]
    fn cursor(&self) -> Option<usize> {
        self.slices.as_ref()?.cursor.map(|cursor| cursor as usize)
    }

    /// The batch that is being pushed in slices, if it has a position.
    pub(super) fn batch_in_slices(&self) -> Option<&Arc<Batch>> {
        self.slices.as_ref()?.batch.as_ref()
    }

    /// The mailbox doesn't get the batch that is being pushed in slices, unless it has it already.
    pub(super) fn leave_out(&mut self, mailbox: u64) {
        let Some(cursor) = self.cursor() else { return };
        let Some(at) = self.position(mailbox).filter(|at| *at >= cursor) else { return };
        self.list.swap(at, cursor);
        if let Some(index) = &mut self.index {
            index.insert(MailboxId(self.list.as_slice()[at].id()), at as u32);
            index.insert(MailboxId(mailbox), cursor as u32);
        }
        if let Some(slices) = &mut self.slices {
            slices.cursor = Some(cursor as u32 + 1);
        }
    }

    /// Whether the mailbox still has to get the batch that is being pushed in slices.
    pub(super) fn awaits_slice(&self, mailbox: u64) -> bool {
        self.cursor().is_some_and(|cursor| self.position(mailbox).is_some_and(|at| at >= cursor))
    }
}

#[derive(Debug, Default)]
pub(super) struct PatternSubscribers {
    all: Subscribers,
    /// Number of each subscription that gets a copy for each match. Copies are delivered in this
    /// order.
    since: HashMap<u64, u64>,
}

impl PatternSubscribers {
    pub(super) fn as_slice(&self) -> &[Arc<Mailbox>] {
        self.all.as_slice()
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Whether any mailbox gets a copy for each match.
    pub(super) fn any_each_match(&self) -> bool {
        !self.since.is_empty()
    }

    /// Number of the mailbox's subscription, if the mailbox gets a copy for each match.
    pub(super) fn since(&self, mailbox: u64) -> Option<u64> {
        self.since.get(&mailbox).copied()
    }

    /// `number` increases with every subscription. Returns false if the mailbox was present
    /// already.
    pub(super) fn add(&mut self, mailbox: &Arc<Mailbox>, number: u64) -> bool {
        let added = self.all.add(mailbox);
        if added && mailbox.wants_each_match() {
            self.since.insert(mailbox.id(), number);
        }
        added
    }

    /// Returns false if the mailbox was not present.
    pub(super) fn remove(&mut self, mailbox: u64) -> bool {
        self.since.remove(&mailbox);
        self.all.remove(mailbox)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;
    use waxwing_base::types::SessionId;

    use super::*;

    #[derive(Debug, Clone)]
    enum Op {
        Add(u64),
        Remove(u64),
        LeaveOut(u64),
        Slice,
    }

    fn op() -> impl Strategy<Value = Op> {
        prop_oneof![
            3 => (0u64..60).prop_map(Op::Add),
            3 => (0u64..60).prop_map(Op::Remove),
            1 => (0u64..60).prop_map(Op::LeaveOut),
            3 => Just(Op::Slice),
        ]
    }

    proptest! {
        /// A mailbox that stays subscribed during a push gets it exactly once, whatever else
        /// changes. One that is left out gets nothing from then on.
        #[test]
        fn push_in_slices_reaches_each_subscriber_once(before in prop::collection::btree_set(0u64..60, 0..50), ops in prop::collection::vec(op(), 0..120)) {
            let mailboxes: Vec<Arc<Mailbox>> = (0..60).map(|id| Arc::new(Mailbox::new(id, SessionId([0; 16]), 1))).collect();
            let mut subscribers = Subscribers::default();
            let mut model = BTreeSet::new();
            for &id in &before {
                subscribers.add(&mailboxes[id as usize]);
                model.insert(id);
            }
            let mut stayed = before;
            let mut pushed: Vec<u64> = Vec::new();
            let mut left_out = BTreeSet::<u64>::new();
            subscribers.begin(None);
            for op in ops {
                match op {
                    Op::Add(id) => prop_assert_eq!(subscribers.add(&mailboxes[id as usize]), model.insert(id)),
                    Op::Remove(id) => {
                        prop_assert_eq!(subscribers.remove(id), model.remove(&id));
                        stayed.remove(&id);
                        left_out.remove(&id);
                    }
                    Op::LeaveOut(id) if subscribers.awaits_slice(id) => {
                        subscribers.leave_out(id);
                        prop_assert!(!subscribers.awaits_slice(id));
                        stayed.remove(&id);
                        left_out.insert(id);
                        pushed.retain(|one| *one != id);
                    }
                    Op::LeaveOut(id) => subscribers.leave_out(id),
                    Op::Slice => {
                        pushed.extend(subscribers.next_slice(4).iter().map(|one| one.id()));
                        subscribers.end_if_pushed();
                    }
                }
            }
            while !subscribers.end_if_pushed() {
                pushed.extend(subscribers.next_slice(4).iter().map(|one| one.id()));
            }
            for id in stayed {
                prop_assert_eq!(pushed.iter().filter(|&&one| one == id).count(), 1, "mailbox {}", id);
            }
            prop_assert!(pushed.iter().all(|one| !left_out.contains(one)));
            let listed: BTreeSet<u64> = subscribers.as_slice().iter().map(|one| one.id()).collect();
            prop_assert_eq!(listed, model);
            for (at, one) in subscribers.as_slice().iter().enumerate() {
                prop_assert_eq!(subscribers.position(one.id()), Some(at));
            }
        }
    }
}
