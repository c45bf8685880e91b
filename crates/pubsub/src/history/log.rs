//! The log of one start: the published messages, in the order of their numbers. This node's own log
//! and its copies of other logs have the same form.
//!
//! - **Limits.** The rule of a topic decides how much it keeps. If all topics together exceed the
//!   limit of their namespace or of the node, the largest topic loses messages first (`sizes`).
//!   `budget` applies the same limits to all logs together.
//! - **Completeness.** The log always knows up to which number messages of a topic may be missing.
//!   If the last messages of a topic are evicted, an item without content stays in their place.
//!   After a long time, or if there are too many such items, one number counts for all topics
//!   without an item (`floor`).
//! - **Copies** find in a topic's next item which messages the log had evicted before. So if the
//!   last messages are deleted, an item without content takes their place too.
//! - **Deletions** are items too, so a copy carries them out in their place.
//! - **Changes of many topics** happen in slices (`passes`).
//! - **Restored logs** hide messages while the clock is in doubt (`downtime`).
//! - **Idempotency keys** outlast their evicted messages (`evicted_keys`).
//! - **Latest values** stay until a later message supersedes them (`latest`).
//!
//! Invariant: above the floor that `read` returns, no message of the topic is missing, apart from
//! deleted ones.

mod deletions;
mod downtime;
mod evicted_keys;
mod eviction;
mod journal;
mod keys;
mod latest;
mod passes;
mod read;
mod sizes;
#[cfg(test)]
pub(crate) mod tests;
mod topic;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use foldhash::fast::RandomState;
use waxwing_base::history_rules::{Coverage, HistoryRules, Keep};
use waxwing_base::slices::{SLICE, drop_table};
use waxwing_base::types::{Namespace, Time, Topic};

pub use self::deletions::DeletedCount;
pub use self::downtime::{CLOCK_JUMP, Downtime};
use self::evicted_keys::EvictedKeys;
use self::journal::Journal;
pub use self::journal::LogChanges;
pub use self::keys::TopicKeys;
use self::passes::Pass;
use self::sizes::Sizes;
pub(super) use self::sizes::{Rank, Size};
use self::topic::{Floor, LoggedBatch, TopicLog};
use super::budget::Usage;
use super::copies::OLD_AFTER;
use super::position::{Since, Start};
use super::stamp::Stamp;
use crate::Batch;
use crate::once::KeyUse;
use crate::split_map::SplitMap;

/// Limits for all topics of a node together, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogLimits {
    pub bytes: u64,
    pub namespace_bytes: u64,
    /// For `Usage::memory`.
    pub memory: u64,
    /// The longest age that a rule has.
    pub age: Duration,
}

impl LogLimits {
    /// For logs before `Log::set_limits`.
    pub const NONE: Self =
        Self { bytes: u64::MAX, namespace_bytes: u64::MAX, memory: u64::MAX, age: Keep::MAX.age };

    pub(super) const fn has_room(self, usage: Usage) -> bool {
        usage.bytes <= self.bytes && usage.memory <= self.memory
    }

    /// The memory that items without messages may use.
    pub(super) fn for_traces(self) -> u64 {
        (self.bytes / 2).min(self.memory / 4)
    }

    /// The lifetime of an item without messages, in a log that has `traces` such items.
    fn trace_age(self, traces: u64) -> Duration {
        if traces > FEW_TRACES { TRACE_AGE.min(self.age * 3 + OLD_AFTER) } else { TRACE_AGE }
    }

    /// The memory that the keys of one log's evicted messages may use.
    fn for_keys(self) -> u64 {
        self.for_traces() / 2
    }
}

/// `TopicItems::floor` of a topic that a restored log does not cover.
pub const NOT_STORED: u64 = u64::MAX;

/// For topics whose rule this node does not know yet, although another node has kept messages.
const KEEP_UNKNOWN: Keep = Keep { latest: false, ..Keep::MAX };

/// How long an item without messages stays. This is longer than any rule keeps messages. So a
/// client that returns in that time learns that it has missed nothing on a quiet topic.
const TRACE_AGE: Duration = Duration::from_secs(Keep::MAX.age.as_secs() * 3 / 2);
/// Number of items without messages that stay for `TRACE_AGE`.
const FEW_TRACES: u64 = 4_096;

/// Approximate size of an item without messages in a call.
const TRACE_BYTES: usize = 256;
/// Approximate size of an evicted key in a call.
const KEY_BYTES: usize = 32;
/// Memory of an item without messages, and of its topic.
pub(super) const TRACE_MEMORY: u64 = 512;
/// Memory of a batch beyond `Batch::cost`, with its entries in the indexes.
const BATCH_MEMORY: u64 = 500;
/// The same for a topic with messages.
const TOPIC_MEMORY: u64 = 900;

/// Number of batches that one append evicts at most because of the limits for all topics.
const EVICTIONS_PER_APPEND: usize = 16;
/// Number of items that one call of `topics_after` visits at most.
const VISITED_MAX: usize = 50_000;

#[derive(Debug)]
pub struct Log {
    start: Start,
    /// Topics with messages.
    topics: SplitMap<Topic, TopicLog>,
    /// The topic of each batch, by the number of its last message.
    batches: BTreeMap<u64, Topic>,
    /// Deletions, and topics whose messages are all evicted.
    traces: BTreeMap<u64, Item>,
    /// Where `traces` has the item of a topic, and up to where its messages may be missing.
    quiet: SplitMap<Topic, (u64, Floor)>,
    /// Number of topics in `quiet`, for each namespace that has any.
    quiet_counts: HashMap<Namespace, usize, RandomState>,
    sizes: Sizes,
    evicted_keys: EvictedKeys,
    /// The topics, by the time when to look for old messages, and by their ids.
    due: BTreeMap<(Time, u64), Topic>,
    /// For topics without an item.
    floor: Floor,
    /// Only in a copy: topics without a later message may have had more messages up to this number.
    /// The other log evicted them before the copy received them, and left no item.
    unsure: u64,
    /// Whether topics without an item may have lost their latest value.
    has_lost_values: bool,
    /// Only in a copy: the last messages of topics that it has deleted by itself. The other log may
    /// name them as `Item::before`.
    deleted_ends: BTreeSet<u64>,
    /// Only in a copy: the number of messages that it has deleted by itself.
    pub(super) deleted_alone: u64,
    /// `take_grown` has returned the topics up to this number.
    grown: u64,
    /// Everything up to this number was appended.
    upto: u64,
    /// The time in milliseconds since 1970 at `Time::ZERO`, when the newest batch was published.
    epoch_ms: u64,
    /// Only in a restored log.
    downtime: Option<Downtime>,
    coverage: Coverage,
    journal: Journal,
    /// The oldest first.
    passes: VecDeque<Pass>,
    /// Whether a topic with messages has begun to keep its latest one.
    pub(super) has_new_latest: bool,
}

impl Drop for Log {
    fn drop(&mut self) {
        use std::mem::take;
        let len = self.batches.len() + self.traces.len();
        let sizes = std::mem::replace(&mut self.sizes, Sizes::new(LogLimits::NONE));
        let items = (take(&mut self.batches), take(&mut self.traces), take(&mut self.journal));
        let topics = (take(&mut self.topics), take(&mut self.quiet), take(&mut self.due), sizes);
        drop_table(len, (items, topics, take(&mut self.evicted_keys)));
    }
}

/// The content at a number.
#[derive(Debug, Clone, Copy)]
enum LogContent<'a> {
    /// The last message of a batch.
    Batch(&'a Topic),
    Trace(&'a Item),
}

impl Log {
    pub fn new(start: Start) -> Self {
        Self {
            start,
            topics: SplitMap::default(),
            batches: BTreeMap::new(),
            traces: BTreeMap::new(),
            quiet: SplitMap::default(),
            quiet_counts: HashMap::default(),
            sizes: Sizes::new(LogLimits::NONE),
            evicted_keys: EvictedKeys::default(),
            due: BTreeMap::new(),
            floor: Floor::default(),
            unsure: 0,
            has_lost_values: false,
            deleted_ends: BTreeSet::new(),
            deleted_alone: 0,
            grown: 0,
            upto: 0,
            epoch_ms: u64::MAX,
            downtime: None,
            coverage: Coverage::default(),
            journal: Journal::default(),
            passes: VecDeque::new(),
            has_new_latest: false,
        }
    }

    /// Later appends and `expire` follow these limits.
    pub fn set_limits(&mut self, limits: LogLimits) {
        self.sizes.set_limits(limits);
    }

    pub fn limits(&self) -> LogLimits {
        self.sizes.limits()
    }

    pub fn usage(&self) -> Usage {
        let (bytes, topics) = (self.sizes.total().bytes, self.topics.len() as u64 * TOPIC_MEMORY);
        let items = self.batches.len() as u64 * BATCH_MEMORY + self.traces() * TRACE_MEMORY;
        Usage { bytes, memory: bytes + topics + items + self.evicted_keys.memory() }
    }

    pub fn start(&self) -> Start {
        self.start
    }

    /// Whether it has no messages.
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    pub fn upto(&self) -> u64 {
        self.upto
    }

    /// The start has no further item up to this number.
    pub fn advance(&mut self, upto: u64) {
        self.upto = self.upto.max(upto);
    }

    /// Topics without an item may have had messages up to this number. If it rises above the end of
    /// an interrupted copy, the copy has to begin again.
    pub fn floor(&self) -> u64 {
        self.floor.number
    }

    /// Appends a batch that was just published, without its encoded forms. The time does not depend
    /// on the size of the log.
    pub fn append(&mut self, batch: &Batch, user: Option<Arc<str>>, keep: Keep, now: Time) {
        self.finish_topic(batch.topic());
        let logged = LoggedBatch::new(Arc::new(batch.without_forms()), now, user);
        self.push(logged, None, keep);
        if keep.store {
            self.note_appended(batch);
        }
    }

    /// Appends a batch. `before` is the number of the topic's previous message in the log that this
    /// one copies.
    fn push(&mut self, logged: LoggedBatch, before: Option<u64>, keep: Keep) {
        let (topic, last, at) = (logged.batch.topic().clone(), logged.last, logged.at);
        self.upto = last;
        self.epoch_ms = logged.batch.head().time_ms.saturating_sub(at.as_millis());
        let log = self.topics.get_or_insert_with(topic.clone(), || {
            let (trace, known) = self.quiet.remove(&topic).unzip();
            if let Some(trace) = trace {
                self.journal.note(trace);
                eviction::uncount(&mut self.quiet_counts, &topic);
            }
            let trace = trace.and_then(|trace| self.traces.remove(&trace));
            let highest = trace.map(|trace| trace.highest).unwrap_or_default();
            let copied = before.map(|number| Floor { number, at });
            let floor = copied.into_iter().chain(known).max_by_key(|floor| floor.number);
            TopicLog::new(last, floor.unwrap_or(self.floor), keep, highest)
        });
        log.keep = keep;
        log.push(logged);
        while log.has_too_much(Size::default())
            && let Some(oldest) = log.pop()
        {
            self.batches.remove(&oldest.last);
            self.journal.note(oldest.last);
            if log.keeps_keys() {
                self.evicted_keys.add(&oldest, self.sizes.limits().for_keys());
            }
        }
        log.schedule(&topic, &mut self.due);
        self.sizes.update(&topic, log);
        self.batches.insert(last, topic);
        for _ in 0..EVICTIONS_PER_APPEND {
            if !self.make_room() {
                break;
            }
        }
    }

    /// Appends the next items of the log that this one is a copy of. Items that it has are skipped.
    pub fn extend(&mut self, items: Items, rules: &HistoryRules) {
        if !items.coverage.is_complete() {
            self.coverage = items.coverage;
        }
        // A restored value of any age must stay until the node has the rules.
        let unknown = if self.is_restored() { Keep::MAX } else { KEEP_UNKNOWN };
        self.floor.number = self.floor.number.max(items.floor);
        self.has_lost_values |= items.has_lost_values;
        if items.floor > self.upto {
            self.unsure = self.unsure.max(items.floor);
        }
        for Item { last, before, at, user, highest, keys, content } in items.items {
            if last <= self.upto {
                continue;
            }
            let at = self.downtime.map_or(at, |downtime| at + downtime.length);
            match content {
                Content::Batch(batch) => {
                    self.finish_topic(batch.topic());
                    let before = Some(before).filter(|it| !self.deleted_ends.remove(it));
                    if self.topics.get(batch.topic()).is_some_and(|log| Some(log.last()) < before) {
                        // The other log has evicted messages before they came here.
                        self.evict_all(batch.topic());
                    }
                    self.adopt_keys(batch.topic(), &keys, at);
                    let keep = rules.of(batch.topic()).unwrap_or(unknown);
                    let superseded = (highest > batch.stamp()).then(|| batch.topic().clone());
                    self.push(LoggedBatch::new(batch, at, user), before, keep);
                    if let Some(topic) = superseded {
                        self.supersede(&topic, highest);
                    }
                }
                Content::Evicted(topic) => {
                    self.finish_topic(&topic);
                    self.evict_all(&topic);
                    self.adopt_keys(&topic, &keys, at);
                    self.leave_trace(topic, (last, at), Floor { number: before, at }, highest);
                }
                Content::Deletion(deletion) => {
                    self.delete(last, &deletion, at);
                }
            }
            self.upto = last;
        }
        self.upto = self.upto.max(items.upto);
        if items.floor > 0 && items.floor == self.floor.number {
            // The next item is later than everything up to the floor.
            let next = self.entries(items.floor).next();
            let at = next.and_then(|(last, entry)| self.published(last, entry));
            self.floor.at = at.unwrap_or(Time::from_micros(u64::MAX));
        }
    }

    /// The items after a number, with about `bytes_max` bytes.
    pub fn after(&self, number: u64, bytes_max: usize) -> Items {
        self.after_with_keys(number, |_| number, bytes_max)
    }

    /// Like `after`, for a copy that has the keys of evicted messages only up to `keys_upto`.
    pub(super) fn after_with_keys(
        &self,
        number: u64,
        keys_upto: impl Fn(&Topic) -> u64,
        bytes_max: usize,
    ) -> Items {
        let (mut items, mut bytes, cleared) = (Vec::<Item>::new(), 0, self.cleared_upto());
        let mut upto = self.upto.max(number);
        for (last, entry) in self.entries(number.max(cleared)) {
            let Some(mut item) = self.item(last, entry) else { continue };
            if let Some(topic) = entry.topic() {
                item.keys = self.keys_before(topic, last, || keys_upto(topic));
            }
            bytes += item.keys.len() * KEY_BYTES;
            bytes += match &item.content {
                Content::Batch(batch) => batch.cost(),
                Content::Evicted(_) | Content::Deletion(_) => TRACE_BYTES,
            };
            if let Some(previous) = items.last().filter(|_| bytes > bytes_max) {
                upto = previous.last;
                break;
            }
            items.push(item);
        }
        let (floor, has_lost_values) = (self.floor.number.max(cleared), self.has_lost_values);
        Items { items, upto, floor, has_lost_values, coverage: self.coverage.clone() }
    }

    /// Topics with messages after a number, in the order in which the log has them. Returns at most
    /// `most`. The next answer can have the same topics again.
    pub fn topics_after(&self, number: u64, most: usize) -> NewerTopics {
        let (mut topics, mut upto, mut more) = (Vec::new(), number, false);
        let mut seen = HashSet::with_hasher(RandomState::default());
        for (visited, (last, entry)) in self.entries(number).enumerate() {
            let topic = entry.topic().filter(|topic| !seen.contains(topic));
            more = visited >= VISITED_MAX || (topic.is_some() && topics.len() == most);
            if more {
                break;
            }
            if let Some(topic) = topic {
                seen.insert(topic);
                topics.push((topic.clone(), self.last_of(topic)));
            }
            upto = last;
        }
        if !more {
            upto = self.upto.max(number);
        }
        NewerTopics { topics, upto, more, floor: self.floor.number }
    }

    /// Evicts what is too old. Handles a limited number of items, and returns whether there are
    /// more.
    pub fn expire(&mut self, now: Time) -> bool {
        let now = self.eviction_time(now);
        let step = |_| self.evict_old(now) || self.forget_old_trace(now) || self.make_room();
        (0..SLICE).all(step) | self.evicted_keys.expire(now)
    }

    /// Takes the same time for all logs.
    pub fn report(&self) -> LogReport {
        let first = self.batches.first_key_value();
        let oldest =
            first.and_then(|(last, topic)| self.published(*last, LogContent::Batch(topic)));
        let topics = self.topics.len() as u64;
        let Usage { bytes, memory } = self.usage();
        LogReport { topics, messages: self.sizes.total().messages, bytes, memory, oldest }
    }

    /// What follows a number, in order.
    fn entries(&self, number: u64) -> impl Iterator<Item = (u64, LogContent<'_>)> {
        let behind = (Excluded(number), Unbounded);
        let batches =
            self.batches.range(behind).map(|(last, topic)| (*last, LogContent::Batch(topic)));
        let traces = self.traces.range(behind).map(|(last, item)| (*last, LogContent::Trace(item)));
        let (mut batches, mut traces) = (batches.peekable(), traces.peekable());
        std::iter::from_fn(move || {
            let is_trace = match (batches.peek(), traces.peek()) {
                (Some((batch, _)), Some((trace, _))) => trace < batch,
                (batch, _) => batch.is_none(),
            };
            if is_trace { traces.next() } else { batches.next() }
        })
    }

    fn item(&self, last: u64, entry: LogContent<'_>) -> Option<Item> {
        let mut item = match entry {
            LogContent::Batch(topic) => self.topics.get(topic)?.item(last),
            LogContent::Trace(item) => Some(item.clone()),
        };
        if let (Some(item), Some(downtime)) = (&mut item, &self.downtime) {
            item.at = downtime.added_to(item.at);
        }
        item
    }

    fn published(&self, last: u64, entry: LogContent<'_>) -> Option<Time> {
        match entry {
            LogContent::Batch(topic) => self.topics.get(topic)?.published(last),
            LogContent::Trace(item) => Some(item.at),
        }
    }

    /// Up to where messages of the topic may be missing.
    fn floor_of(&self, topic: &Topic) -> Floor {
        let log = self.topics.get(topic).map(|log| (log.floor, log.last()));
        let trace = || self.quiet.get(topic).map(|(last, floor)| (*floor, *last));
        let Some((floor, last)) = log.or_else(trace) else { return self.floor };
        if last > self.unsure || floor.number >= self.unsure {
            return floor;
        }
        Floor { number: self.unsure, at: self.floor.at }
    }

    /// Number of the topic's last message, or a higher one if that is unknown.
    fn last_of(&self, topic: &Topic) -> u64 {
        let quiet = || self.quiet.get(topic).map_or(self.floor.number, |(last, _)| *last);
        self.topics.get(topic).map_or_else(quiet, TopicLog::last)
    }

    /// Converts milliseconds since 1970.
    fn time(&self, ms: u64) -> Time {
        Time::from_micros(ms.saturating_sub(self.epoch_ms).saturating_mul(1_000))
    }
}

impl<'a> LogContent<'a> {
    fn topic(self) -> Option<&'a Topic> {
        match self {
            Self::Batch(topic) => Some(topic),
            Self::Trace(item) => item.topic(),
        }
    }
}

/// One entry of a log.
#[derive(Debug, Clone)]
pub struct Item {
    /// Number of the last message, or of the deletion.
    pub last: u64,
    /// Number of the previous message on the topic, which may be evicted. It can be higher if the
    /// log no longer knows it exactly. No message of the topic is between this number and the item.
    /// For `Content::Evicted`: the last evicted message. Those behind it are deleted.
    pub before: u64,
    pub at: Time,
    /// The user who published the messages, if a token named one.
    pub user: Option<Arc<str>>,
    /// For the last item of a topic with `latest`: `TopicItems::highest`.
    pub highest: Stamp,
    /// Only on the way to a copy, for the oldest item of a topic: the keys of evicted messages.
    pub keys: Vec<KeyUse>,
    pub content: Content,
}

impl Item {
    /// `None` for a deletion.
    pub(super) fn topic(&self) -> Option<&Topic> {
        match &self.content {
            Content::Batch(batch) => Some(batch.topic()),
            Content::Evicted(topic) => Some(topic),
            Content::Deletion(_) => None,
        }
    }
}

#[derive(Debug, Clone)]
pub enum Content {
    Batch(Arc<Batch>),
    /// The last messages of a topic, which are evicted or deleted.
    Evicted(Topic),
    Deletion(Arc<Deletion>),
}

/// Which messages are deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deletion {
    pub namespace: Namespace,
    /// `None` means all topics of the namespace.
    pub topic: Option<Topic>,
    /// One message. `None` means all.
    pub message: Option<(Start, u64)>,
    /// Only messages of this user.
    pub user: Option<Arc<str>>,
    /// The key of `message`. Its repeats in other logs are deleted too.
    pub key: Option<KeyUse>,
}

/// Consecutive items, for a copy.
#[derive(Debug, Clone, Default)]
pub struct Items {
    pub items: Vec<Item>,
    /// With these items, a copy has everything up to this number.
    pub upto: u64,
    /// Topics without an item in the copy may have had messages up to this number.
    pub floor: u64,
    /// Whether such topics may have lost their latest value.
    pub has_lost_values: bool,
    pub coverage: Coverage,
}

impl Items {
    /// Approximate size of the messages and keys.
    pub fn bytes(&self) -> usize {
        let size =
            |item: &Item| if let Content::Batch(batch) = &item.content { batch.cost() } else { 0 };
        self.items.iter().map(|item| size(item) + item.keys.len() * KEY_BYTES).sum()
    }

    /// Consecutive parts with at most `SLICE` items. There is at least one.
    pub fn into_slices(self) -> impl Iterator<Item = Self> {
        let Self { items, upto, floor, has_lost_values, coverage } = self;
        let (count, mut rest) = (items.len().div_ceil(SLICE).max(1), items.into_iter());
        (1..=count).map(move |number| {
            let items = Vec::from_iter(rest.by_ref().take(SLICE));
            let upto = items.last().filter(|_| number < count).map_or(upto, |item| item.last);
            Self { items, upto, floor, has_lost_values, coverage: coverage.clone() }
        })
    }
}

/// Topics with messages after a number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NewerTopics {
    /// Each with the number of its last message.
    pub topics: Vec<(Topic, u64)>,
    /// The answer covers the log up to this number.
    pub upto: u64,
    /// The rest of the log needs another call. Only then are all topics known.
    pub more: bool,
    /// Topics that are not listed may have had messages up to this number.
    pub floor: u64,
}

/// What a log has of one topic.
#[derive(Debug, Clone, Default)]
pub struct TopicItems {
    /// The oldest first.
    pub batches: Vec<Arc<Batch>>,
    /// Messages up to this number may be missing. 0 if the client requests messages since a
    /// time, and all missing messages are older.
    pub floor: u64,
    /// The read would include messages that are hidden.
    pub has_hidden: bool,
    /// Further messages follow the last batch.
    pub more: bool,
    /// With `more`, the stamp of the next batch.
    pub next: Stamp,
    /// Whether a limit has evicted the latest value.
    pub is_value_lost: bool,
    /// The highest stamp of the topic that the log knows. The message may be deleted, or in another
    /// log.
    pub highest: Stamp,
    /// Of the last messages before `batches`.
    pub keys: Vec<KeyUse>,
    /// `keys` lacks those of the messages up to this number. `Log::keys_after` has them.
    pub unlisted_upto: u64,
}

/// The topics with `latest` in a part of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LatestStamps {
    /// Each with `TopicItems::highest`.
    pub topics: Vec<(Topic, Stamp)>,
    /// The part ends with this number.
    pub upto: u64,
}

/// Current values of a log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogReport {
    pub topics: u64,
    pub messages: u64,
    pub bytes: u64,
    /// See `Usage::memory`.
    pub memory: u64,
    /// When the oldest kept message was published.
    pub oldest: Option<Time>,
}
