//! Messages that must follow an answer which is not in the queue yet.
//!
//! - A subscription can receive messages before the answer to its request. The first of these
//!   messages waits for the answer. All later messages wait too, because their order is guaranteed
//!   across topics. A subscribe holds no entry that arrived before it, so a client that subscribes
//!   all the time still receives its messages.
//! - While a Redis client publishes, all messages wait for the answer (`hold`).
//!
//! Replies don't wait. Replies keep their own order and pass the held messages.

use std::collections::{HashMap, VecDeque};
use std::task::Waker;

use bytes::Bytes;
use foldhash::fast::RandomState;
use parking_lot::MutexGuard;
use waxwing_base::types::{Pattern, Topic};

use super::queue::QueueState;
use super::{Mailbox, MailboxEntry, wake};
use crate::Gap;
use crate::pattern::PatternMap;

/// Number of names that are indexed at once. Publishers get the lock of the mailbox in between.
const NAMES_AT_ONCE: usize = 64;

/// New subscriptions that are answered together.
#[derive(Debug, Default)]
pub struct Unanswered {
    topics: Vec<Topic>,
    patterns: Vec<Pattern>,
}

impl Unanswered {
    pub fn new(topics: Vec<Topic>, patterns: Vec<Pattern>) -> Self {
        Self { topics, patterns }
    }

    pub fn topics(&self) -> &[Topic] {
        &self.topics
    }

    pub fn join(&mut self, later: Self) {
        self.topics.extend(later.topics);
        self.patterns.extend(later.patterns);
    }

    /// Splits the subscriptions into parts of at most `NAMES_AT_ONCE`.
    pub(super) fn parts(&self) -> impl Iterator<Item = (&[Topic], &[Pattern])> {
        let topics = self.topics.chunks(NAMES_AT_ONCE).map(|some| (some, &[][..]));
        topics.chain(self.patterns.chunks(NAMES_AT_ONCE).map(|some| (&[][..], some)))
    }
}

/// Subscriptions whose answers are missing, and the messages that wait for these answers.
#[derive(Debug, Default)]
pub(super) struct HeldMessages {
    topics: HashMap<Topic, MissingAnswers, RandomState>,
    patterns: PatternMap<MissingAnswers>,
    /// The number of the first entry in `queue`. Entries have consecutive numbers.
    first: u64,
    /// The number of the first entry after the newest subscribe.
    after_subscribes: u64,
    /// Whether all messages wait.
    all: bool,
    pub(super) queue: VecDeque<MailboxEntry>,
    /// The entries of each topic of `Mailbox::set_aside`. These topics are not in `topics`.
    pub(super) aside: HashMap<Topic, Vec<MailboxEntry>, RandomState>,
    /// Number of entries in `queue` that `held_up_to` has checked.
    checked: usize,
}

/// The missing answers for a topic or a pattern.
#[derive(Debug, Clone, Copy)]
struct MissingAnswers {
    count: u32,
    /// The number of the first entry that they can hold.
    from: u64,
}

impl HeldMessages {
    /// The number of the next new entry.
    fn end(&self) -> u64 {
        self.first + self.queue.len() as u64
    }

    pub(super) fn add(&mut self, topics: &[Topic], patterns: &[Pattern]) {
        let from = self.end();
        self.after_subscribes = from;
        for topic in topics.iter().filter(|topic| !self.aside.contains_key(topic)) {
            self.topics.entry(topic.clone()).or_insert(MissingAnswers { count: 0, from }).count +=
                1;
        }
        for pattern in patterns {
            match self.patterns.get_mut(pattern) {
                Some(answers) => answers.count += 1,
                None => {
                    self.patterns.insert(pattern, MissingAnswers { count: 1, from });
                }
            }
        }
    }

    pub(super) fn remove(&mut self, topics: &[Topic], patterns: &[Pattern]) {
        for topic in topics {
            self.queue.extend(self.aside.remove(topic).into_iter().flatten());
            match self.topics.get_mut(topic) {
                Some(answers) if answers.count > 1 => answers.count -= 1,
                _ => {
                    self.topics.remove(topic);
                }
            }
        }
        for pattern in patterns {
            match self.patterns.get_mut(pattern) {
                Some(answers) if answers.count > 1 => answers.count -= 1,
                _ => {
                    self.patterns.remove(pattern);
                }
            }
        }
    }

    fn is_answered(&self) -> bool {
        self.topics.is_empty() && self.patterns.is_empty()
    }

    fn covers(&self, topic: &Topic, number: u64) -> bool {
        self.topics.get(topic).is_some_and(|answers| answers.from <= number)
            || self.patterns.matching(topic).any(|(_, answers)| answers.from <= number)
    }

    fn covers_gap(&self, gap: &Gap, number: u64) -> bool {
        if gap.topics.is_empty() {
            let patterns = self.patterns.values();
            return self.topics.values().chain(patterns).any(|answers| answers.from <= number);
        }
        gap.topics.iter().any(|topic| self.covers(topic, number))
    }

    /// Whether the entry with this number must follow an answer that is still missing.
    fn needs_answer(&self, entry: &MailboxEntry, number: u64) -> bool {
        match entry {
            MailboxEntry::Gap(gap) => self.covers_gap(gap, number),
            _ => entry.batch().is_some_and(|batch| self.covers(batch.topic(), number)),
        }
    }

    /// Whether the new entry must wait here.
    pub(super) fn must_hold(&self, entry: &MailboxEntry) -> bool {
        !matches!(entry, MailboxEntry::Event(_))
            && (self.all || !self.queue.is_empty() || self.needs_answer(entry, self.end()))
    }

    /// Whether the gap may be the first entry that waits for some answer.
    pub(super) fn begins_with(&self, gap: &Gap) -> bool {
        let is_first = self.queue.is_empty() || self.after_subscribes == self.end();
        is_first && (self.all || self.covers_gap(gap, self.end()))
    }
}

impl Mailbox {
    /// Registers subscriptions that are about to receive messages. The writer gets none of these
    /// messages before `answer` or `release` is called.
    pub fn await_answer(&self, request: &Unanswered) {
        let mut state = self.state.lock();
        for (topics, patterns) in request.parts() {
            if state.is_closed() {
                return;
            }
            state.held.get_or_insert_default().add(topics, patterns);
            MutexGuard::bump(&mut state);
        }
    }

    /// Appends the encoded answer after earlier replies and before the first message for these
    /// subscriptions.
    pub fn answer(&self, run: Bytes, request: &Unanswered) {
        let mut state = self.state.lock();
        if state.is_closed() {
            return;
        }
        state.append(MailboxEntry::event(run));
        release(state, request);
    }

    /// Lets all later messages wait until `release`.
    pub fn hold(&self) {
        let mut state = self.state.lock();
        if !state.is_closed() {
            state.held.get_or_insert_default().all = true;
        }
    }

    /// Ends `hold`. Messages for the subscriptions in `answered` no longer wait either.
    pub fn release(&self, answered: &Unanswered) {
        let mut state = self.state.lock();
        if let Some(held) = &mut state.held {
            (held.all, held.checked) = (false, 0);
        }
        release(state, answered);
    }

    /// Drops the messages that wait for this answer, because it will not be sent. The subscriptions
    /// must have ended.
    pub fn discard(&self, request: &Unanswered) {
        request.topics.iter().for_each(|topic| self.drop_aside(topic));
        let mut state = self.state.lock();
        let mut freed = 0;
        if let Some(held) = &mut state.held {
            held.checked = 0;
            let end = held.end();
            held.queue.retain(|entry| {
                let batch = entry.batch();
                let is_unanswered = batch.is_some_and(|it| request.topics.contains(it.topic()));
                freed += if is_unanswered { entry.cost() } else { 0 };
                !is_unanswered
            });
            // No entry gets a lower number, so none passes its answer.
            held.first = end - held.queue.len() as u64;
        }
        state.bytes -= freed;
        let waiters = state.ready_waiters();
        release(state, request);
        waiters.into_iter().for_each(Waker::wake);
    }

    /// Whether a message waits for an answer.
    pub fn holds_messages(&self) -> bool {
        self.state.lock().held.as_ref().is_some_and(|held| !held.queue.is_empty())
    }

    /// Lets the first `count` held messages follow the replies so far. The others continue to wait.
    pub fn release_first(&self, count: usize) {
        let mut state = self.state.lock();
        state.release_first(count);
        let waker = state.waker();
        drop(state);
        wake(waker);
    }

    /// Counts the held messages up to the last one from these batches. Returns 0 if none is held.
    /// This node has published the batches. `published` has the number of each first message, in
    /// order.
    pub fn held_up_to(&self, published: &[u64]) -> usize {
        let mut state = self.state.lock();
        let Some(held) = &mut state.held else { return 0 };
        let before = std::mem::replace(&mut held.checked, held.queue.len());
        let last = held.queue.range(before..).rposition(|entry| {
            entry.batch().is_some_and(|batch| {
                batch.is_local() && published.binary_search(&batch.head().first).is_ok()
            })
        });
        last.map_or(0, |last| before + last + 1)
    }
}

/// Removes answered subscriptions, and lets their messages pass.
fn release(mut state: MutexGuard<'_, QueueState>, answered: &Unanswered) {
    for (topics, patterns) in answered.parts() {
        if let Some(held) = &mut state.held {
            held.remove(topics, patterns);
        }
        MutexGuard::bump(&mut state);
    }
    state.release();
    let waker = state.waker();
    drop(state);
    wake(waker);
}

impl QueueState {
    /// Moves entries that no longer wait for an answer to the queue.
    pub(super) fn release(&mut self) {
        let Some(held) = self.held.as_mut().filter(|held| !held.all) else { return };
        while let Some(entry) = held.queue.pop_front() {
            if held.needs_answer(&entry, held.first) {
                held.queue.push_front(entry);
                break;
            }
            held.first += 1;
            self.queue.push_back(entry);
        }
        if held.is_answered() && held.aside.is_empty() {
            self.held = None;
        }
    }

    /// Moves the first `count` held entries to the queue.
    fn release_first(&mut self, count: usize) {
        let Some(held) = &mut self.held else { return };
        let count = count.min(held.queue.len());
        self.queue.extend(held.queue.drain(..count));
        held.first += count as u64;
        held.checked = held.checked.saturating_sub(count);
    }

    /// Drops messages whose answers will never be sent. The client doesn't know that it has these
    /// subscriptions.
    pub(super) fn drop_unanswered(&mut self) {
        let Some(mut held) = self.held.take() else { return };
        self.bytes -= held.aside.values().flatten().map(MailboxEntry::cost).sum::<usize>();
        for (number, entry) in (held.first..).zip(std::mem::take(&mut held.queue)) {
            if entry.batch().is_some() && held.needs_answer(&entry, number) {
                self.bytes -= entry.cost();
            } else {
                self.queue.push_back(entry);
            }
        }
    }
}
