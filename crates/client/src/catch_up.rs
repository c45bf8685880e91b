//! Lets `Events` catch up from history when its queue overflows.
//!
//! The messages of such a topic pass through a `Feed` until that has caught up. One topic at a time
//! reads history and collects new messages, so the memory does not grow with the number of topics.
//!
//! Invariant: each message of such a topic reaches the queue, or a gap does.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Context, Poll};

use crate::event_queue::EventQueue;
use crate::feed::Feed;
use crate::inbox::{Inbox, InboxItem};
use crate::queries::Queries;
use crate::session::Positions;
use crate::{Batch, Event, Gap, GapReason};

pub(crate) struct CatchUp {
    queue: Arc<EventQueue>,
    queries: Queries,
    bytes_max: usize,
    /// The topics that wait for their turn, each with its position.
    waiting: BTreeMap<String, String>,
    current: Option<(String, Feed)>,
    /// The current topic has delivered a message in its turn.
    has_delivered: bool,
    /// How far history has delivered each topic. The session's stream may be behind that.
    replayed: Positions,
}

impl CatchUp {
    pub(crate) fn new(queue: Arc<EventQueue>, queries: Queries, bytes_max: usize) -> Self {
        let (waiting, replayed) = Default::default();
        Self { queue, queries, bytes_max, waiting, current: None, has_delivered: false, replayed }
    }

    /// `positions` must not cover the batch yet.
    pub(crate) fn begin_if_full(&mut self, batch: &Batch, positions: &Positions) {
        let topic = batch.topic();
        if positions.has(topic)
            && !self.waiting.contains_key(topic)
            && self.feed_of(topic).is_none()
            && self.queue.would_drop(batch.encoded_len())
        {
            self.waiting.insert(topic.to_owned(), positions.get(topic));
        }
    }

    /// Returns the event if it goes directly to the queue.
    pub(crate) fn route(&self, event: Event) -> Option<Event> {
        let Event::Messages(mut batch) = event else { return Some(event) };
        if let Some(feed) = self.feed_of(batch.topic()) {
            feed.inbox.push(InboxItem::Batch(batch));
            return None;
        }
        self.replayed.hide_covered(&mut batch);
        let passes = !batch.is_empty() && !self.waiting.contains_key(batch.topic());
        passes.then_some(Event::Messages(batch))
    }

    fn feed_of(&self, topic: &str) -> Option<&Feed> {
        self.current.as_ref().filter(|(current, _)| current == topic).map(|(_, feed)| feed)
    }

    /// Leaves a quarter of the queue for the session's stream.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) {
        while (self.current.is_some() || !self.waiting.is_empty())
            && self.queue.poll_room_for_history(cx).is_ready()
        {
            let Some((topic, feed)) = &mut self.current else {
                self.begin_turn("");
                continue;
            };
            match feed.poll_next(cx) {
                Poll::Ready(Some(Ok(InboxItem::Batch(mut batch)))) => {
                    feed.positions.receive(&batch);
                    self.has_delivered = true;
                    self.replayed.hide_covered(&mut batch);
                    if !batch.is_empty() {
                        self.queue.push(Event::Messages(batch));
                    }
                }
                Poll::Ready(Some(Ok(InboxItem::Gap(gap)))) => self.queue.push(Event::Gap(gap)),
                Poll::Ready(Some(_)) => self.queue.push(gap(vec![topic.clone()])),
                Poll::Pending
                    if feed.is_reading_history()
                        && (!self.has_delivered || self.waiting.is_empty()) =>
                {
                    return;
                }
                Poll::Pending | Poll::Ready(None) => self.end_turn(),
            }
        }
    }

    /// A turn lasts for one page of history if other topics wait.
    fn end_turn(&mut self) {
        let Some((topic, feed)) = self.current.take() else { return };
        if feed.replayed().has(&topic) {
            self.replayed.set(&topic, &feed.replayed().get(&topic));
        }
        self.begin_turn(&topic);
        if feed.is_reading_history() {
            let position = feed.positions.get(&topic);
            self.waiting.insert(topic, position);
        }
    }

    fn begin_turn(&mut self, after: &str) {
        let next = self.waiting.range(after.to_owned()..).chain(&self.waiting).next();
        let next = next.map(|(topic, _)| topic.clone());
        self.has_delivered = false;
        self.current =
            next.and_then(|it| self.waiting.remove_entry(&it)).map(|(topic, position)| {
                let inbox = Arc::new(Inbox::new(vec![topic.clone()], self.bytes_max));
                let mut feed = Feed::new(inbox, self.queries.clone());
                feed.catch_up(&topic, &position);
                (topic, feed)
            });
    }

    /// The application has unsubscribed.
    pub(crate) fn forget(&mut self, topic: &str) {
        let current = self.current.take_if(|(current, _)| current == topic);
        if self.waiting.remove(topic).is_some() || current.is_some() {
            self.queue.push(gap(vec![topic.to_owned()]));
        }
        self.replayed.remove(topic);
    }

    pub(crate) fn close(&mut self) {
        let (waiting, current) = (std::mem::take(&mut self.waiting), self.current.take());
        let topics: Vec<_> = waiting.into_keys().chain(current.map(|it| it.0)).collect();
        if !topics.is_empty() {
            self.queue.push(gap(topics));
        }
    }
}

fn gap(topics: Vec<String>) -> Event {
    Event::Gap(Gap { topics, reason: GapReason::SlowSubscriber, ..Gap::default() })
}
