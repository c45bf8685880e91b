//! The events that one reader has not taken yet. A full inbox never delays other readers.
//!
//! Invariant: a full inbox drops events until it is empty, and then reports what it has dropped.

use std::collections::{BTreeMap, VecDeque};
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;

use crate::{Batch, Error, Gap, Update};

/// Estimated memory use of an item without its messages.
const ITEM_BYTES: usize = 256;

#[derive(Debug, Clone)]
pub(crate) enum InboxItem {
    Batch(Batch),
    Gap(Gap),
    /// A change of a person.
    Presence(Update),
    /// The reader has all messages of the topic up to this position.
    Mark {
        topic: String,
        position: String,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Overflow {
    /// The number of messages of each topic that the reader has named.
    pub(crate) messages: BTreeMap<String, u64>,
    /// The inbox has dropped a gap, a change of a person, or a message for a pattern.
    pub(crate) has_others: bool,
}

#[derive(Debug)]
pub(crate) enum InboxRead {
    Item(InboxItem),
    Overflow(Overflow),
    /// The end, with its error at the first time.
    End(Option<Error>),
}

#[derive(Debug)]
pub(crate) struct Inbox {
    /// The topics that the reader has named, in order and without repeats.
    pub(crate) topics: Vec<String>,
    bytes_max: usize,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    items: VecDeque<InboxItem>,
    bytes: usize,
    dropped: Option<Overflow>,
    has_ended: bool,
    error: Option<Error>,
    reader: Option<Waker>,
}

impl InboxItem {
    fn bytes(&self) -> usize {
        match self {
            Self::Batch(batch) => ITEM_BYTES + batch.encoded_len(),
            Self::Presence(Update::Joined(it) | Update::Changed(it) | Update::Left(it)) => {
                it.presences.iter().map(|presence| ITEM_BYTES + presence.meta.len()).sum()
            }
            _ => ITEM_BYTES,
        }
    }
}

impl Inbox {
    pub(crate) fn new(mut topics: Vec<String>, bytes_max: usize) -> Self {
        topics.sort_unstable();
        topics.dedup();
        // The first marks must fit.
        let bytes_max = bytes_max.saturating_add(topics.len() * ITEM_BYTES);
        Self { topics, bytes_max, state: Mutex::default() }
    }

    pub(crate) fn push(&self, item: InboxItem) {
        let mut state = self.state.lock();
        match item {
            _ if state.has_ended => {}
            _ if state.dropped.is_none() && state.bytes <= self.bytes_max => {
                state.bytes += item.bytes();
                state.items.push_back(item);
            }
            // A later mark replaces this one.
            InboxItem::Mark { .. } => {}
            InboxItem::Batch(batch)
                if self.topics.binary_search_by(|it| (**it).cmp(batch.topic())).is_ok() =>
            {
                let messages = &mut state.dropped.get_or_insert_default().messages;
                *messages.entry(batch.topic().to_owned()).or_default() += batch.len() as u64;
            }
            _ => state.dropped.get_or_insert_default().has_others = true,
        }
        let reader = state.reader.take();
        drop(state);
        reader.into_iter().for_each(Waker::wake);
    }

    /// The reader still receives the queued items.
    pub(crate) fn end(&self, error: Option<Error>) {
        let mut state = self.state.lock();
        if !state.has_ended {
            (state.has_ended, state.error) = (true, error);
        }
        state.reader.take().into_iter().for_each(Waker::wake);
    }

    /// Takes the topic and the position of each mark that precedes all other items.
    pub(crate) fn take_first_marks(&self) -> Vec<(String, String)> {
        let (mut state, mut marks) = (self.state.lock(), Vec::new());
        while let Some(InboxItem::Mark { topic, position }) = state.items.front_mut() {
            marks.push((std::mem::take(topic), std::mem::take(position)));
            state.items.pop_front();
            state.bytes -= ITEM_BYTES;
        }
        marks
    }

    pub(crate) fn poll_take(&self, cx: &Context<'_>) -> Poll<InboxRead> {
        let mut state = self.state.lock();
        if let Some(item) = state.items.pop_front() {
            state.bytes -= item.bytes();
            Poll::Ready(InboxRead::Item(item))
        } else if let Some(dropped) = state.dropped.take() {
            Poll::Ready(InboxRead::Overflow(dropped))
        } else if state.has_ended {
            Poll::Ready(InboxRead::End(state.error.take()))
        } else {
            state.items.shrink_to(16);
            state.reader = Some(cx.waker().clone());
            Poll::Pending
        }
    }
}
