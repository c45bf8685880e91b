//! Merges the messages of a topic from several logs into those that a client has missed.
//!
//! - Of each start, one log counts: that of its node, or else the copy that its node has announced
//!   last. Messages that only another copy lacks were never confirmed.
//! - If only outdated copies answer, the client receives the messages of the longest, and a loss.
//! - Messages of one start keep their order. Between starts, their stamps decide.
//! - Messages behind the bound arrive live, so they are left out. Only a latest value is read
//!   wherever it is.
//!
//! Invariant: without a `Loss`, every confirmed message after the client's position and up to the
//! bound is in the result, once, and the new position passes no message that a copy lacks.

mod evidence;
mod repeats;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};

use self::evidence::{Evidence, Reader};
use super::copies::OLD_AFTER;
use super::log::{NOT_STORED, TopicItems};
use super::position::{Position, Since, Start};
use super::stamp::{ReplacedValues, Stamp};
use crate::Batch;
use crate::once::KeyUse;

/// What one log has of a topic.
#[derive(Debug, Clone)]
pub struct LogPart {
    pub start: Start,
    /// Of a copy. `None` for the log of the start's own node.
    pub generation: Option<u64>,
    /// The log has everything up to this number.
    pub upto: u64,
    pub items: TopicItems,
    /// `items.floor` is where the topic's rule began.
    pub is_newer: bool,
    /// The start ended so long ago that new positions omit it. It matters only for positions that
    /// have it.
    pub is_old: bool,
}

/// The answers of all live nodes for one topic.
#[derive(Debug, Clone, Default)]
pub struct Answers {
    pub parts: Vec<LogPart>,
    /// What the nodes know of each start.
    pub heard: Arc<HashMap<Start, StartInfo>>,
    /// Starts that were live a moment ago. Their nodes may answer soon.
    pub recent: Arc<BTreeSet<Start>>,
    /// Starts whose end the reader has not read, because they run or have just ended.
    pub unread: Arc<BTreeSet<Start>>,
    /// Starts that the reader has learned of after their end, and after its own beginning.
    pub late: Arc<BTreeSet<Start>>,
    /// See `Progress::unused`.
    pub unused: Vec<Start>,
    /// For how long the topic keeps messages.
    pub age: Duration,
    /// Whether the topic has `latest`.
    pub has_latest: bool,
    /// The topic's positions omit starts that ended before this time, in milliseconds since 1970.
    pub omitted_ms: u64,
    /// The time of the read, in the same form.
    pub now_ms: u64,
    /// Whether a live node did not answer.
    pub is_incomplete: bool,
    /// Whether the reader has lost at least half of the nodes. They may be live and have the logs.
    pub is_cut_off: bool,
}

impl Answers {
    /// Whether a later copy of the log has counted. It may have had further confirmed messages.
    fn is_outdated(&self, log: &LogPart) -> bool {
        let latest = self.heard.get(&log.start).map_or(0, |it| it.generation);
        log.generation.is_some_and(|generation| generation < latest)
    }
}

/// What all nodes together know of a start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StartInfo {
    /// The node of the start.
    pub node: Arc<str>,
    /// The highest generation of its copies that any node knows. 0 if no node knows a copy.
    pub generation: u64,
    /// If the start has ended: for each node that noticed it, the node's own start, and the number
    /// that it had reached. A position with one of these numbers is from after the end.
    pub ended: Position,
    /// How long ago the start ended, at least. `None` if no node knows it.
    pub ended_ago: Option<Duration>,
    /// A node has found no log of the start, so it lists the start until that may return.
    pub is_missing: bool,
}

/// The messages of a topic that a client requests.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ReadRange {
    pub since: Since,
    /// Later messages arrive live. `None` for a client that only reads.
    pub upto: Option<Position>,
    /// Number of messages. `u32::MAX` if only the size is limited.
    pub most: u32,
}

impl ReadRange {
    /// The client's position, if it has sent one.
    pub fn position(&self) -> Option<&Position> {
        match &self.since {
            Since::Position(position) => Some(position),
            Since::Time(_) | Since::Last(_) | Since::Replay { .. } | Since::Latest => None,
        }
    }
}

/// Why messages may be missing. Clients get its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Loss {
    Evicted,
    UnknownStart,
    NoAnswer,
    RuleIsNewer,
    InvalidPosition,
}

impl Loss {
    /// In the order of their discriminants.
    pub const ALL: [Self; 5] = [
        Self::Evicted,
        Self::UnknownStart,
        Self::NoAnswer,
        Self::RuleIsNewer,
        Self::InvalidPosition,
    ];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Evicted => "evicted",
            Self::UnknownStart => "unknown_start",
            Self::NoAnswer => "no_answer",
            Self::RuleIsNewer => "rule_is_newer",
            Self::InvalidPosition => "invalid_position",
        }
    }
}

/// The messages that a client has missed.
#[derive(Debug, Clone, Default)]
pub struct MissedMessages {
    /// Each has the position that the client has with it.
    pub batches: Vec<Arc<Batch>>,
    /// The client's position after these messages. If there are no `more`, it covers
    /// `ReadRange::upto`, apart from the *ceilings*: the ends of copies that are shorter.
    pub position: Position,
    /// For a latest value, the last numbers of the logs above `ReadRange::upto`. The mailbox skips
    /// messages up to them.
    pub beyond: Position,
    /// The stamp of the latest value, even if the value is gone.
    pub value_stamp: Option<Stamp>,
    /// The messages that the value has replaced. The caller of `merge` sets it.
    pub replaced: Option<ReplacedValues>,
    /// Further messages follow.
    pub more: bool,
    pub loss: Option<Loss>,
    /// The keys of these messages and of the last ones before them.
    pub keys: Arc<[KeyUse]>,
}

/// Selects and orders the messages of a topic that a client wants. `Evidence` lists what a read can
/// find of a start. After a loss, the position includes the lost messages, so that the client
/// learns of each loss once.
pub fn merge(mut answers: Answers, wanted: &ReadRange) -> MissedMessages {
    let mut logs = best_versions(std::mem::take(&mut answers.parts), &answers);
    // Without a bound, the messages of an unknown start may be missing.
    let mut losses =
        Vec::from_iter((answers.is_incomplete && wanted.upto.is_none()).then_some(Loss::NoAnswer));
    let highest = logs.values().map(|log| log.items.highest).max().unwrap_or_default();
    let (mut wanted, mut beyond) = (Cow::Borrowed(wanted), Position::default());
    let mut value_stamp = None;
    if wanted.since == Since::Latest {
        if let Some(upto) = &mut wanted.to_mut().upto {
            beyond = extend_to_values(upto, &logs);
        }
        losses.extend(select_value(&mut logs, highest));
        value_stamp = highest.non_zero();
    }
    let (wanted, keys) = (&*wanted, repeats::keys(logs.values(), &wanted));
    let reader = Reader { answers: &answers, wanted, value: answers.has_latest.then_some(highest) };
    let known = wanted.position().into_iter().chain(&wanted.upto).flat_map(Position::iter);
    let starts = known.map(|(start, _)| start).chain(answers.heard.keys().copied());
    let mut starts: BTreeSet<Start> = starts.chain(logs.keys().copied()).collect();
    for start in &answers.unused {
        let is_bound = wanted.upto.as_ref().is_some_and(|upto| upto.get(*start).is_some());
        if !is_bound && logs.get(start).is_none_or(|log| log.items.batches.is_empty()) {
            starts.remove(start);
        }
    }
    let classify = |start| (start, reader.classify(start, logs.remove(&start)));
    let found: Vec<(Start, Evidence)> = starts.into_iter().map(classify).collect();

    let logs = || found.iter().filter_map(|(_, evidence)| evidence.log());
    let oldest_ms = LazyCell::new(|| oldest_wanted_ms(logs(), &wanted.since));
    losses.extend(found.iter().filter_map(|(start, it)| reader.missing(*start, it, || *oldest_ms)));
    if let Since::Last(most) | Since::Replay { most, .. } = wanted.since {
        let found: u64 =
            logs().flat_map(|it| &it.items.batches).map(|it| u64::from(it.count())).sum();
        let is_short = found < u64::from(most);
        losses.extend((is_short && logs().any(|it| it.items.has_hidden)).then_some(Loss::Evicted));
    }
    let has_keys = || logs().flat_map(|log| &log.items.batches).any(|it| it.once().is_some());
    if found.iter().any(|(start, it)| reader.lacks_keys(*start, it)) && has_keys() {
        losses.push(Loss::NoAnswer);
    }
    let sources = found.into_iter().filter_map(|(start, evidence)| reader.source(start, evidence));
    let (mut sources, evictions): (Vec<Source>, Vec<_>) = sources.unzip();
    losses.extend(evictions.into_iter().flatten());
    // `NoAnswer` comes first, because its caller can try again.
    let reasons = [Loss::NoAnswer, Loss::UnknownStart, Loss::Evicted, Loss::RuleIsNewer];
    let loss = reasons.into_iter().find(|reason| losses.contains(reason));

    let mut position = Position::default();
    for source in &mut sources {
        let bound = loss.and(wanted.upto.as_ref()).and_then(|upto| upto.get(source.start));
        source.upto = source.upto.max(bound.unwrap_or_default());
        source.note(&mut position);
    }
    position.receipts = repeats::find(&mut sources, &keys, wanted);
    let (batches, more) = select(&mut sources, wanted, &mut position);
    for source in sources.iter().filter(|it| it.is_omitted && !more) {
        position.remove(source.start);
    }
    debug_assert!(follow(wanted.position(), &batches), "a read repeats or reorders messages");
    MissedMessages {
        batches,
        position,
        beyond,
        value_stamp,
        replaced: None,
        more,
        loss,
        keys: keys.into(),
    }
}

/// Whether the messages of each start rise, and are new to a client at this position.
pub(crate) fn follow(position: Option<&Position>, batches: &[Arc<Batch>]) -> bool {
    let mut has = position.cloned().unwrap_or_default();
    let mut kept = batches.iter().filter_map(|batch| Some((batch.start()?, batch)));
    kept.all(|(start, batch)| {
        let is_new = has.get(start) < Some(batch.head().first);
        has.set(start, batch.last());
        is_new
    })
}

/// For each start, the log that counts, or else the longest outdated copy.
fn best_versions(parts: Vec<LogPart>, answers: &Answers) -> BTreeMap<Start, LogPart> {
    // Two nodes with the same copy may have evicted different messages.
    let rank = |log: &LogPart| {
        let generation = log.generation.filter(|_| !answers.is_outdated(log));
        let (floor, has_messages) = (Reverse(log.items.floor), !log.items.batches.is_empty());
        (log.generation.is_none(), generation, log.upto, floor, has_messages)
    };
    let mut logs = BTreeMap::<Start, LogPart>::new();
    for mut part in parts {
        // The holder of a copy judges by the longest age of all topics.
        let ended_ago = answers.heard.get(&part.start).and_then(|it| it.ended_ago);
        part.is_old |= part.generation.is_some() && ended_ago >= Some(answers.age + OLD_AFTER);
        // A node that has not answered may have the copy that counts. Of an old start, no read
        // reports that.
        let is_served = !answers.is_outdated(&part) || !answers.is_incomplete || part.is_old;
        if !is_served {
            continue;
        }
        if let Some(mut other) = logs.remove(&part.start) {
            if rank(&part) <= rank(&other) {
                std::mem::swap(&mut part, &mut other);
            }
            // A restored copy lacks the keys of evicted messages, and a new one can lack some.
            if other.items.keys.len() > part.items.keys.len() {
                let floor = part.items.floor;
                part.items.keys.retain(|used| used.first > floor);
                part.items.keys.extend(other.items.keys.iter().filter(|used| used.first <= floor));
            }
        }
        logs.insert(part.start, part);
    }
    logs
}

/// Raises the bound to the newest message of each log, and returns the raised numbers. Otherwise an
/// earlier value could arrive after the latest one, or the latest one could fail to arrive.
/// Adds a receipt for each value beyond the bound, because a repeat can reach the node first.
fn extend_to_values(upto: &mut Position, logs: &BTreeMap<Start, LogPart>) -> Position {
    let mut beyond = Position::default();
    for LogPart { start, generation, items, .. } in logs.values() {
        let last = items.batches.last().map_or(items.floor, |batch| batch.last());
        // A copy without a bound is read to its end in any case.
        let bound = upto.get(*start).or(generation.is_none().then_some(0));
        if last != NOT_STORED && bound.is_some_and(|bound| bound < last) {
            upto.set(*start, last);
            beyond.set(*start, last);
            if let Some(used) = items.batches.last().and_then(|batch| batch.key_use()) {
                upto.receipts.add(used.key, used.time_ms);
            }
        }
    }
    beyond
}

/// Removes the messages that precede the highest stamp of the topic. If the message with this stamp
/// is gone, none is left. That is a loss unless the message was deleted.
fn select_value(logs: &mut BTreeMap<Start, LogPart>, highest: Stamp) -> Option<Loss> {
    if injected_bugs::is(InjectedBug::DeletionUncoversValue) {
        return None;
    }
    for log in logs.values_mut() {
        log.items.batches.retain(|batch| !batch.precedes(highest));
    }
    let is_lost =
        |it: &TopicItems| it.is_value_lost && it.highest.non_zero().is_none_or(|it| it == highest);
    let mut items = logs.values().map(|log| &log.items);
    (items.clone().all(|it| it.batches.is_empty()) && items.any(is_lost)).then_some(Loss::Evicted)
}

/// Older messages don't matter to a client without a position.
fn oldest_wanted_ms<'a>(logs: impl Iterator<Item = &'a LogPart>, since: &Since) -> u64 {
    let (from_ms, most) = match *since {
        Since::Position(_) => return 0,
        Since::Time(ms) => return ms,
        Since::Last(most) => (0, most),
        Since::Replay { from_ms, most } => (from_ms, most),
        Since::Latest => (0, 1),
    };
    let batches = logs.flat_map(|log| &log.items.batches);
    let mut times: Vec<_> =
        batches.flat_map(|it| (0..it.count()).map(|_| it.head().time_ms)).collect();
    times.sort_unstable();
    let oldest = times.len().checked_sub(most as usize);
    oldest.map_or(0, |at| times.get(at).copied().unwrap_or(u64::MAX)).max(from_ms)
}

/// Takes messages in the order of their stamps. Returns whether more follow.
fn select(
    sources: &mut [Source],
    wanted: &ReadRange,
    position: &mut Position,
) -> (Vec<Arc<Batch>>, bool) {
    let found: u64 = sources.iter().map(Source::messages).sum();
    let mut skipped = match wanted.since {
        _ if sources.iter().any(|source| source.is_cut) => 0,
        Since::Last(most) | Since::Replay { most, .. } => found.saturating_sub(u64::from(most)),
        Since::Latest => found.saturating_sub(1),
        Since::Position(_) | Since::Time(_) => 0,
    };
    let replay_from =
        if let Since::Replay { from_ms, .. } = wanted.since { Some(from_ms) } else { None };
    let (mut batches, mut left) = (Vec::new(), u64::from(wanted.most));
    loop {
        let unread = sources.iter_mut().filter(|source| !source.is_read());
        let Some(source) = unread.min_by_key(|source| source.next_stamp()) else {
            return (batches, false);
        };
        let next = source.batches.pop_front().filter(|_| left > 0);
        let Some((batch, numbers)) = next else { return (batches, true) };
        let mut first = numbers.end;
        if !source.repeats.contains(&batch.last()) {
            first = first.min(numbers.start + skipped);
            skipped -= first - numbers.start;
        }
        let end = numbers.end.min(first + left);
        if end < numbers.end {
            source.batches.push_front((batch.clone(), end..numbers.end));
        } else if let Some(key) = batch.once() {
            repeats::pass(&mut position.receipts, key, wanted);
        }
        source.has = end - 1;
        source.note(position);
        if first < end && replay_from.is_none_or(|from_ms| batch.head().time_ms >= from_ms) {
            left -= end - first;
            let part = batch.part(first..end, Some(position.clone()));
            batches.push(Arc::new(part.read_from_log(replay_from.is_some())));
        }
    }
}

/// What the client misses of one start.
#[derive(Debug, Default)]
struct Source {
    start: Start,
    /// The client has everything up to this number, or does not need it.
    has: u64,
    /// The client needs messages up to this number.
    upto: u64,
    /// Each with the numbers that the client needs.
    batches: VecDeque<(Arc<Batch>, Range<u64>)>,
    /// The log has further messages behind the last batch.
    is_cut: bool,
    /// The stamp of the first one, if it is known.
    next: Option<Stamp>,
    /// The client's position does not need the start once everything is read.
    is_omitted: bool,
    /// The position keeps such a start until the last page. Otherwise a later page would repeat it.
    has_messages: bool,
    /// The last numbers of the batches that the client must not receive.
    repeats: HashSet<u64>,
}

impl Source {
    fn without_messages(start: Start, has: u64) -> Self {
        Self { start, has, upto: has, ..Self::default() }
    }

    /// The log's messages up to this number, and the loss if the client needs evicted ones.
    fn new(log: LogPart, upto: u64, wanted: &ReadRange) -> (Self, Option<Loss>) {
        let LogPart { start, items, is_newer, is_old, .. } = log;
        let has = wanted.position().map(|position| position.get(start));
        let is_omitted = is_old && wanted.upto.as_ref().is_none_or(|it| it.get(start).is_none());
        let has_messages = has.flatten().is_some() || !items.batches.is_empty();
        let before_first = items.batches.first().map(|batch| batch.head().first.saturating_sub(1));
        let has = match has {
            Some(has) => has.unwrap_or_default(),
            None => before_first.map_or(upto, |before| before.min(upto)),
        };
        let upto = upto.max(has);
        let floor = items.floor.min(upto);
        let is_whole = match wanted.since {
            Since::Position(_) => has >= floor,
            Since::Time(_) => floor == 0,
            Since::Last(_) | Since::Replay { .. } | Since::Latest => true,
        };
        let loss = if is_newer { Loss::RuleIsNewer } else { Loss::Evicted };
        // The log may still have some of the messages below the floor.
        let is_above = items.batches.first().is_none_or(|batch| batch.head().first > floor);
        let has = if is_above { has.max(floor) } else { has };
        let is_cut = items.more && items.batches.last().is_none_or(|batch| batch.last() < upto);
        let needed = |batch: Arc<Batch>| {
            let end = batch.last().min(upto).saturating_add(1);
            let numbers = batch.head().first.max(has.saturating_add(1))..end;
            (!numbers.is_empty()).then_some((batch, numbers))
        };
        let batches = items.batches.into_iter().filter_map(needed).collect();
        let next = items.next.non_zero();
        let source = Self {
            start,
            has,
            upto,
            batches,
            is_cut,
            next,
            is_omitted,
            has_messages,
            ..Self::default()
        };
        (source, (!is_whole).then_some(loss))
    }

    fn messages(&self) -> u64 {
        let new = self.batches.iter().filter(|(batch, _)| !self.repeats.contains(&batch.last()));
        new.map(|(_, numbers)| numbers.end - numbers.start).sum()
    }

    fn is_read(&self) -> bool {
        self.batches.is_empty() && !self.is_cut
    }

    /// The stamp of the next batch. `None` if only another read can show it.
    fn next_stamp(&self) -> Option<Stamp> {
        self.batches.front().map(|(batch, _)| batch.stamp()).or(self.next)
    }

    /// Puts into the client's position what it has of the start.
    fn note(&self, position: &mut Position) {
        if !self.is_read() {
            position.set(self.start, self.has);
        } else if self.is_omitted && !self.has_messages {
            position.remove(self.start);
        } else {
            position.set(self.start, self.upto);
        }
    }
}
