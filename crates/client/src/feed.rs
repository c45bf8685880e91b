//! Reads an inbox, and fills its holes from history.
//!
//! The inbox collects new messages while the feed reads history up to the present. The feed then
//! skips the collected messages that history has delivered.
//!
//! Invariant: a position never passes a message that the reader has neither received nor been
//! warned of.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use crate::inbox::{Inbox, InboxItem, InboxRead, Overflow};
use crate::queries::{HistoryPage, Queries};
use crate::session::{Positions, position_before};
use crate::{Error, Gap, GapReason};

pub(crate) struct Feed {
    pub(crate) inbox: Arc<Inbox>,
    /// The reader's positions. The caller advances them for each message that it passes on.
    pub(crate) positions: Positions,
    queries: Queries,
    /// Items that precede the next read of history.
    ready: VecDeque<InboxItem>,
    /// Topics whose history precedes the inbox.
    behind: VecDeque<String>,
    /// The lock only makes the feed `Sync`.
    read: Option<Mutex<BoxFuture<'static, Result<HistoryPage, Error>>>>,
    /// How far history has delivered each topic.
    replayed: Positions,
    /// The inbox may have marks that are older than the last page.
    skips_marks: bool,
    has_failed: bool,
}

impl fmt::Debug for Feed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Feed").field("topics", &self.inbox.topics).finish_non_exhaustive()
    }
}

impl Feed {
    pub(crate) fn new(inbox: Arc<Inbox>, queries: Queries) -> Self {
        Self {
            inbox,
            positions: Positions::default(),
            queries,
            ready: VecDeque::new(),
            behind: VecDeque::new(),
            read: None,
            replayed: Positions::default(),
            skips_marks: false,
            has_failed: false,
        }
    }

    /// Takes the first positions from the inbox.
    pub(crate) fn begin(&mut self) {
        for (topic, position) in self.inbox.take_first_marks() {
            self.positions.set(&topic, &position);
        }
    }

    /// Lets the feed begin with a page that was read with this `since`.
    pub(crate) fn begin_with(&mut self, since: &str, page: HistoryPage) {
        self.positions.set(&page.topic, since);
        if page.is_recovered && !self.positions.has(&page.topic) {
            self.positions.set(&page.topic, &position_before(&page.batches, &page.position));
        }
        self.add_page(page, GapReason::Reconnected);
    }

    /// Lets the feed begin with the topic's history after this position.
    pub(crate) fn catch_up(&mut self, topic: &str, position: &str) {
        self.positions.set(topic, position);
        self.behind.push_back(topic.to_owned());
    }

    pub(crate) fn is_reading_history(&self) -> bool {
        self.read.is_some()
    }

    pub(crate) fn replayed(&self) -> &Positions {
        &self.replayed
    }

    /// Returns the next batch, gap or change of a person. An error is the last result.
    pub(crate) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<InboxItem, Error>>> {
        while !self.has_failed {
            if let Some(item) = self.ready.pop_front() {
                let InboxItem::Mark { topic, position } = item else {
                    return Poll::Ready(Some(Ok(item)));
                };
                self.positions.set(&topic, &position);
            } else if let Some(read) = &mut self.read {
                let page = ready!(read.get_mut().poll_unpin(cx));
                (self.read, self.has_failed) = (None, page.is_err());
                self.add_page(page?, GapReason::SlowSubscriber);
            } else if let Some(topic) = self.behind.pop_front() {
                let since = self.positions.get(&topic);
                self.read = Some(Mutex::new(self.queries.clone().history(topic, since).boxed()));
            } else {
                let taken = self.inbox.poll_take(cx);
                self.skips_marks &= taken.is_ready();
                match ready!(taken) {
                    InboxRead::Item(item) => self.add_item(item),
                    InboxRead::Overflow(dropped) => self.add_dropped(dropped),
                    InboxRead::End(error) => return Poll::Ready(error.map(Err)),
                }
            }
        }
        Poll::Ready(None)
    }

    fn add_item(&mut self, mut item: InboxItem) {
        let is_outdated = match &mut item {
            InboxItem::Batch(batch) => {
                // An older mark may have removed this start from the position.
                if let Some(replayed) = self.replayed.hide_covered(batch) {
                    self.positions.advance(batch.topic(), replayed);
                }
                batch.is_empty()
            }
            InboxItem::Mark { topic, .. } => self.skips_marks && self.replayed.has(topic),
            InboxItem::Gap(_) | InboxItem::Presence(_) => false,
        };
        if !is_outdated {
            self.ready.push_back(item);
        }
    }

    fn add_page(&mut self, page: HistoryPage, reason: GapReason) {
        let HistoryPage { topic, batches, position, is_recovered, has_more } = page;
        let mark = |position| InboxItem::Mark { topic: topic.clone(), position };
        if !is_recovered {
            let gap = Gap { topics: vec![topic.clone()], reason, ..Gap::default() };
            self.ready.extend([InboxItem::Gap(gap), mark(position_before(&batches, &position))]);
        }
        self.replayed.set(&topic, &position);
        self.skips_marks = true;
        self.ready.extend(batches.into_iter().map(InboxItem::Batch).chain([mark(position)]));
        if has_more {
            self.behind.push_back(topic);
        }
    }

    fn add_dropped(&mut self, Overflow { messages, has_others }: Overflow) {
        let gap = Gap { reason: GapReason::SlowSubscriber, ..Gap::default() };
        for (topic, count) in messages {
            if self.positions.has(&topic) {
                self.behind.push_back(topic);
            } else {
                let (topics, missing) = (vec![topic], Some(count));
                self.ready.push_back(InboxItem::Gap(Gap {
                    topics,
                    missing,
                    certain: true,
                    ..gap.clone()
                }));
            }
        }
        self.ready.extend(has_others.then_some(InboxItem::Gap(gap)));
    }
}
