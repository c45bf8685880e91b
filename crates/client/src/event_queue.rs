//! Queues events for the application.
//!
//! The client stops reading from the node while the queue is full. HTTP/2 flow control then stops
//! the node, which queues messages in the session's mailbox and reports its own gaps.
//!
//! The client continues to read only while a caller waits for a reply that may follow unread
//! messages. The queue may then reach its hard limit. It drops new events until it is half empty,
//! and puts one gap in their place. Topics with history go to `CatchUp` instead.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;

use super::message::{Event, Gap, GapReason};

/// The hard limit, as a multiple of the limit at which reading stops.
const HARD_FACTOR: usize = 4;
/// Estimated memory use of an event without its messages.
const EVENT_BYTES: usize = 160;
/// Maximum number of topics in a gap that this queue reports. A gap with more topics lists none.
const GAP_TOPICS_MAX: usize = 1_024;

#[derive(Debug)]
pub(crate) struct EventQueue {
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    events: VecDeque<(Event, usize)>,
    bytes: usize,
    bytes_max: usize,
    dropping: Option<Dropped>,
    /// Watched topics with a dropped event. The queue skips their events until the next snapshot.
    /// The value is true if the snapshot was requested.
    lost_watches: BTreeMap<String, bool>,
    /// No further events will arrive.
    closed: bool,
    /// The application has dropped its `Events`.
    receiver_gone: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

#[derive(Debug, Default)]
struct Dropped {
    topics: BTreeSet<String>,
    any_topic: bool,
    origin: Option<String>,
    any_origin: bool,
    missing: u64,
    /// Whether `missing` is the exact number of lost messages.
    counted: bool,
}

impl EventQueue {
    pub(crate) fn new(bytes_max: usize) -> Self {
        let state = State {
            events: VecDeque::new(),
            bytes: 0,
            bytes_max,
            dropping: None,
            lost_watches: BTreeMap::new(),
            closed: false,
            receiver_gone: false,
            reader: None,
            writer: None,
        };
        Self { state: Mutex::new(state) }
    }

    pub(crate) fn push(&self, event: Event) {
        let mut state = self.state.lock();
        if state.receiver_gone {
            return;
        }
        state.push(event);
        if let Some(reader) = state.reader.take() {
            drop(state);
            reader.wake();
        }
    }

    /// Whether `push` would drop a batch of this size.
    pub(crate) fn would_drop(&self, bytes: usize) -> bool {
        let state = self.state.lock();
        state.dropping.is_some()
            || state.bytes + EVENT_BYTES + bytes > HARD_FACTOR * state.bytes_max
    }

    /// Returns `Pending` while the queue drops events, or is three quarters full.
    pub(crate) fn poll_room_for_history(&self, cx: &Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        let quarters = if state.dropping.is_some() { 2 } else { 3 };
        if state.bytes <= state.bytes_max / 4 * quarters {
            return Poll::Ready(());
        }
        state.writer = Some(cx.waker().clone());
        Poll::Pending
    }

    /// Returns a topic that needs a new snapshot, once the queue has room for it. The caller must
    /// request the snapshot.
    pub(crate) fn take_lost_watch(&self, cx: &Context<'_>) -> Option<String> {
        let mut state = self.state.lock();
        if state.lost_watches.values().all(|is_requested| *is_requested) {
            return None;
        }
        if state.bytes > state.bytes_max / 2 {
            state.writer = Some(cx.waker().clone());
            return None;
        }
        let (topic, is_requested) =
            state.lost_watches.iter_mut().find(|(_, is_requested)| !**is_requested)?;
        *is_requested = true;
        Some(topic.clone())
    }

    /// The topic's next event starts a snapshot.
    pub(crate) fn watching(&self, topic: &str) {
        self.state.lock().lost_watches.remove(topic);
    }

    /// Returns `Pending` while the queue is full. Wakes `cx` when the queue is half empty.
    pub(crate) fn poll_room(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if state.receiver_gone || state.bytes < state.bytes_max {
            return Poll::Ready(());
        }
        state.writer = Some(cx.waker().clone());
        Poll::Pending
    }

    pub(crate) fn poll_next(&self, cx: &mut Context<'_>) -> Poll<Option<Event>> {
        let mut state = self.state.lock();
        let Some((event, size)) = state.events.pop_front() else {
            return if let Some(dropped) = state.dropping.take() {
                Poll::Ready(Some(Event::Gap(dropped.gap())))
            } else if state.closed {
                Poll::Ready(None)
            } else {
                state.reader = Some(cx.waker().clone());
                Poll::Pending
            };
        };
        state.bytes -= size;
        let writer = if state.bytes <= state.bytes_max / 2 { state.writer.take() } else { None };
        drop(state);
        if let Some(writer) = writer {
            writer.wake();
        }
        Poll::Ready(Some(event))
    }

    /// The application can still read the queued events.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.closed = true;
        let reader = state.reader.take();
        drop(state);
        if let Some(reader) = reader {
            reader.wake();
        }
    }

    /// Discards all events, because the application has dropped its `Events`.
    pub(crate) fn stop_receiving(&self) {
        let mut state = self.state.lock();
        state.receiver_gone = true;
        state.events.clear();
        state.bytes = 0;
        state.dropping = None;
        let writer = state.writer.take();
        drop(state);
        if let Some(writer) = writer {
            writer.wake();
        }
    }
}

impl State {
    fn push(&mut self, event: Event) {
        if let Event::Presence(event) = &event
            && self.lost_watches.contains_key(&event.topic)
        {
            return;
        }
        // Repeated refusals must not fill the queue, which would stop the client's publishes.
        if let Event::Refused { topic: None, error } = &event
            && self.bytes > self.bytes_max / 2
            && let Some((Event::Refused { topic: None, error: last }, _)) = self.events.back()
            && last.code == error.code
        {
            return;
        }
        let size = EVENT_BYTES
            + match &event {
                Event::Presence(event) => event.bytes(),
                Event::Messages(batch) => batch.encoded_len(),
                Event::Gap(gap) => gap.topics.iter().map(String::len).sum(),
                _ => 0,
            };
        if let Some(dropped) = &mut self.dropping {
            if self.bytes > self.bytes_max / 2 {
                // The watcher's list would miss a change, so it needs a new snapshot.
                if let Event::Presence(event) = event {
                    self.lost_watches.insert(event.topic, false);
                } else {
                    dropped.add(&event);
                }
                return;
            }
            let gap = Event::Gap(std::mem::take(dropped).gap());
            self.dropping = None;
            self.events.push_back((gap, EVENT_BYTES));
            self.bytes += EVENT_BYTES;
        } else if self.bytes + size > HARD_FACTOR * self.bytes_max && self.bytes > self.bytes_max {
            if let Event::Presence(event) = event {
                self.lost_watches.insert(event.topic, false);
                return;
            }
            let mut dropped = Dropped { counted: true, ..Dropped::default() };
            dropped.add(&event);
            self.dropping = Some(dropped);
            return;
        }
        self.events.push_back((event, size));
        self.bytes += size;
    }
}

impl Dropped {
    fn add(&mut self, event: &Event) {
        match event {
            Event::Messages(batch) => {
                self.missing += batch.len() as u64;
                self.topic(batch.topic());
                self.origin(Some(batch.origin()));
            }
            Event::Gap(gap) => {
                match gap.missing {
                    Some(missing) if gap.certain => self.missing += missing,
                    _ => self.counted = false,
                }
                if gap.topics.is_empty() {
                    self.any_topic = true;
                }
                gap.topics.iter().for_each(|topic| self.topic(topic));
                self.origin(gap.origin.as_deref());
            }
            // These events contain no messages, but their loss hides possible gaps.
            Event::Presence(_)
            | Event::Disconnected { .. }
            | Event::Reconnected { .. }
            | Event::Moved { .. }
            | Event::Refused { .. } => {
                self.counted = false;
                self.any_topic = true;
                self.any_origin = true;
            }
        }
    }

    fn topic(&mut self, topic: &str) {
        if self.topics.contains(topic) {
            return;
        }
        if self.topics.len() == GAP_TOPICS_MAX {
            self.any_topic = true;
        } else {
            self.topics.insert(topic.to_owned());
        }
    }

    fn origin(&mut self, origin: Option<&str>) {
        match (&self.origin, origin) {
            (None, Some(origin)) => self.origin = Some(origin.to_owned()),
            (Some(known), Some(origin)) if known == origin => {}
            _ => self.any_origin = true,
        }
    }

    fn gap(self) -> Gap {
        Gap {
            topics: if self.any_topic { Vec::new() } else { self.topics.into_iter().collect() },
            origin: self.origin.filter(|_| !self.any_origin),
            missing: self.counted.then_some(self.missing),
            reason: GapReason::SlowSubscriber,
            certain: self.counted,
        }
    }
}
