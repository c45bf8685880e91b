//! Merges the messages of a topic from several logs into those that a client has missed.
//!
//! - Of each start, one log counts: that of its node, or else the copy that its node has announced
//!   last. Messages that only another copy lacks were never confirmed.
//! - Messages of one start keep their order. Between starts, their stamps decide.
//! - Messages behind the bound arrive live, so they are left out.
//!
//! Invariant: without a `Loss`, every confirmed message after the client's position and up to the
//! bound is in the result, once.

mod repeats;
#[cfg(test)]
mod tests;

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};

use super::copies::OLD_AFTER;
use super::log::{NOT_STORED, TopicItems};
use super::position::{Position, Since, Start};
use super::stamp::Stamp;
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
    /// Starts that were live a moment ago. They may still confirm messages that no copy has yet.
    pub recent: Arc<BTreeSet<Start>>,
    /// For how long the topic keeps messages.
    pub age: Duration,
    /// The topic's positions omit starts that ended before this time, in milliseconds since 1970.
    pub omitted_ms: u64,
    /// The time of the read, in the same form.
    pub now_ms: u64,
    /// Whether a live node did not answer.
    pub is_incomplete: bool,
    /// Whether the reader has lost at least half of the nodes. They may be live and have the logs.
    pub is_cut_off: bool,
    /// Whether the nodes behind such a cut can confirm messages of the topic. One node can do so
    /// only with `store`.
    pub is_confirmable_elsewhere: bool,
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

impl StartInfo {
    /// Whether a client with this position left before the start ended. `None` if no node knows the
    /// end.
    fn ended_after(&self, position: &Position) -> Option<bool> {
        let mut ends = self.ended.iter().peekable();
        ends.peek()?;
        Some(ends.all(|(start, number)| position.get(start).is_none_or(|has| has < number)))
    }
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
    fn position(&self) -> Option<&Position> {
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
    /// `ReadRange::upto`.
    pub position: Position,
    /// Further messages follow.
    pub more: bool,
    pub loss: Option<Loss>,
    /// The keys of these messages and of the last ones before them.
    pub keys: Arc<[KeyUse]>,
}

/// Selects and orders the messages of a topic that a client wants.
///
/// For each start:
///
/// - its own log counts, or else the copy whose generation is the highest that any node knows;
/// - if the client has a higher number than the copy, nothing is missing: those messages were never
///   confirmed;
/// - if the bound is higher than the end of the copy, the same is true of the messages in between.
///   But `Loss::NoAnswer` if the start is `recent`: its node may have been silent for a short time
///   only, and then confirms them. So may nodes behind a cut;
/// - if the client's number is below the floor, `Loss::Evicted` or `Loss::RuleIsNewer`;
/// - if the position or the bound has a start without any log that counts, `Loss::UnknownStart`. It
///   is `Loss::NoAnswer` if another node may have the log, or if the start is `recent`. Nothing is
///   missing if no node knows a copy, because then nothing was confirmed;
/// - the same holds for any listed start that ended after the client's position. Without a
///   position, it holds if the start may have had a message that the client wants;
/// - if only other positions have the start, it counts if the client left before its end. Nodes
///   that learned of the start after its end are not sure of that. So a client that has a later
///   start of the same node gets the messages that are left, but no loss. It has the messages from
///   before `Answers::omitted_ms`.
///
/// The position then includes the lost messages, so that the client learns of each loss once.
pub fn merge(answers: Answers, wanted: &ReadRange) -> MissedMessages {
    let may_be_elsewhere = answers.is_incomplete || answers.is_cut_off;
    let may_be_confirmed = answers.is_incomplete || answers.is_confirmable_elsewhere;
    let Answers { parts, heard, recent, age, omitted_ms, now_ms, is_incomplete, .. } = answers;
    let mut logs = counting(parts, &heard);
    for copy in logs.values_mut().filter(|log| log.generation.is_some()) {
        // Its holder judges by the longest age of all topics.
        copy.is_old |= heard.get(&copy.start).and_then(|it| it.ended_ago) >= Some(age + OLD_AFTER);
    }
    let mut position = Position::default();
    // Without a bound, the messages of an unknown start may be missing.
    let mut losses =
        Vec::from_iter((is_incomplete && wanted.upto.is_none()).then_some(Loss::NoAnswer));
    if wanted.since == Since::Latest {
        losses.extend(select_value(&mut logs));
    }

    let known = [wanted.position(), wanted.upto.as_ref()];
    let starts = known.into_iter().flatten().flat_map(Position::iter).map(|(start, _)| start);
    for start in starts.filter(|start| !logs.contains_key(start)) {
        let [has, upto] = known.map(|position| position?.get(start));
        if upto.is_none_or(|upto| has.unwrap_or_default() < upto) {
            losses.extend(match heard.get(&start).map(|it| it.generation) {
                _ if may_be_elsewhere || recent.contains(&start) => Some(Loss::NoAnswer),
                Some(0) => None,
                None if upto.is_some() => None,
                Some(_) | None => Some(Loss::UnknownStart),
            });
        }
        // A client that tries again needs its number.
        let has = has.filter(|_| may_be_elsewhere || upto.is_some());
        if let Some(number) = has.max(upto) {
            position.set(start, number);
        }
    }
    let is_unfinished = |log: &LogPart| {
        let [has, upto] = known.map(|position| position?.get(log.start));
        let is_short = upto > has && upto > Some(log.upto);
        log.generation.is_some() && is_short && (may_be_confirmed || recent.contains(&log.start))
    };
    losses.extend(logs.values().any(is_unfinished).then_some(Loss::NoAnswer));

    let ended_after_client = |start: &Start| heard.get(start)?.ended_after(wanted.position()?);
    let has_later = |start: Start| {
        let Some(StartInfo { node, .. }) = heard.get(&start) else { return false };
        let is_later = |(other, _): (Start, u64)| {
            other > start && heard.get(&other).is_some_and(|other| other.node == *node)
        };
        wanted.position().is_some_and(|it| it.iter().any(is_later))
    };
    // A client that has been back since has learned of a missing log.
    let was_away =
        |start: &Start| ended_after_client(start).map(|is_after| is_after && !has_later(*start));
    let oldest_ms = LazyCell::new(|| oldest_wanted_ms(&logs, &wanted.since));
    for (start, it) in heard.iter().filter(|(_, it)| it.generation > 0) {
        let floor = logs.get(start).map(|log| log.items.floor);
        let is_lost = match (wanted.position(), it.ended_ago) {
            _ if floor.is_some_and(|floor| floor != NOT_STORED) => false,
            // `Source::new` judges a log without the topic.
            (Some(_), _) => floor.is_none() && was_away(start) == Some(true),
            // A bound has all starts that have not ended.
            (None, None) => wanted.upto.is_none(),
            (None, Some(ago)) => {
                let has_value = it.is_missing && wanted.since == Since::Latest;
                let ended_ms = u128::from(now_ms).saturating_sub(ago.as_millis());
                (has_value || ago < age + OLD_AFTER) && ended_ms >= u128::from(*oldest_ms)
            }
        };
        let is_silent = may_be_elsewhere && floor.is_none();
        losses.extend(is_lost.then_some(if is_silent {
            Loss::NoAnswer
        } else {
            Loss::UnknownStart
        }));
    }

    let has_only_later =
        |start| has_later(start) && wanted.position().is_some_and(|it| it.get(start).is_none());
    let (keys, mut sources) = (repeats::keys(logs.values(), wanted), Vec::new());
    let needed = logs.into_values().filter_map(|log| {
        let start = log.start;
        let is_stored = log.items.floor != NOT_STORED;
        let ended_later = if is_stored { ended_after_client(&start) } else { was_away(&start) };
        let ended_later = ended_later.filter(|_| log.generation.is_some());
        let (source, loss) = Source::new(log, wanted, ended_later)?;
        Some((source, loss.filter(|_| !has_only_later(start))))
    });
    for (mut source, loss) in needed {
        losses.extend(loss);
        if has_only_later(source.start) {
            source.batches.retain(|(batch, _)| batch.head().time_ms >= omitted_ms);
        }
        source.note(&mut position);
        sources.push(source);
    }
    position.receipts = repeats::find(&mut sources, &keys, wanted);
    let (batches, more) = select(&mut sources, wanted, &mut position);
    // `NoAnswer` comes first, because its caller can try again.
    let reasons = [Loss::NoAnswer, Loss::UnknownStart, Loss::Evicted, Loss::RuleIsNewer];
    let loss = reasons.into_iter().find(|reason| losses.contains(reason));
    MissedMessages { batches, position, more, loss, keys: keys.into() }
}

/// The log that counts for each start.
fn counting(parts: Vec<LogPart>, heard: &HashMap<Start, StartInfo>) -> BTreeMap<Start, LogPart> {
    // Two nodes with the same copy may have evicted different messages.
    let rank = |log: &LogPart| {
        (log.generation.is_none(), log.generation, log.upto, Reverse(log.items.floor))
    };
    let mut logs = BTreeMap::<Start, LogPart>::new();
    for part in parts {
        let latest = heard.get(&part.start).map_or(0, |it| it.generation);
        let counts = part.generation.is_none_or(|generation| generation >= latest);
        if counts && logs.get(&part.start).is_none_or(|log| rank(log) < rank(&part)) {
            logs.insert(part.start, part);
        }
    }
    logs
}

/// Removes the messages that precede the highest stamp of the topic. If the message with this stamp
/// is gone, none is left. That is a loss unless the message was deleted.
fn select_value(logs: &mut BTreeMap<Start, LogPart>) -> Option<Loss> {
    if injected_bugs::is(InjectedBug::DeletionUncoversValue) {
        return None;
    }
    let highest = logs.values().map(|log| log.items.highest).max().unwrap_or_default();
    for log in logs.values_mut() {
        log.items.batches.retain(|batch| !batch.precedes(highest));
    }
    let is_lost =
        |it: &TopicItems| it.is_value_lost && it.highest.non_zero().is_none_or(|it| it == highest);
    let mut items = logs.values().map(|log| &log.items);
    (items.clone().all(|it| it.batches.is_empty()) && items.any(is_lost)).then_some(Loss::Evicted)
}

/// Older messages don't matter to a client without a position.
fn oldest_wanted_ms(logs: &BTreeMap<Start, LogPart>, since: &Since) -> u64 {
    let (from_ms, most) = match *since {
        Since::Position(_) => return 0,
        Since::Time(ms) => return ms,
        Since::Last(most) => (0, most),
        Since::Replay { from_ms, most } => (from_ms, most),
        Since::Latest => (0, 1),
    };
    let batches = logs.values().flat_map(|log| &log.items.batches);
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
    /// The last numbers of the batches that the client must not receive.
    repeats: HashSet<u64>,
}

impl Source {
    /// `ended_later` is the result of `StartInfo::ended_after` for a copy. Returns `None` if the
    /// start doesn't matter to the client.
    fn new(
        log: LogPart,
        wanted: &ReadRange,
        ended_later: Option<bool>,
    ) -> Option<(Self, Option<Loss>)> {
        let LogPart { start, generation, upto: end, items, is_newer, is_old, .. } = log;
        let has = wanted.position().map(|position| position.get(start));
        let bound = wanted.upto.as_ref().map(|upto| upto.get(start));
        let is_omitted = is_old && bound.flatten().is_none();
        let is_needed = match (has, bound) {
            // Positions can lack a start that was over, or one that had not begun.
            (Some(None), _) if ended_later.is_some() => ended_later == Some(true),
            (Some(None), _) if is_old => false,
            (None, Some(None)) if injected_bugs::is(InjectedBug::EndOfStartForgotten) => is_old,
            // The start has ended, and positions no longer have it.
            (None, Some(None)) if generation.is_some() => true,
            // The start is so new that all its messages arrive live.
            (None | Some(None), Some(None)) => is_old,
            _ => true,
        };
        if !is_needed {
            let has = bound.flatten()?;
            let source = Self { start, has, upto: has, is_omitted, ..Self::default() };
            return Some((source, None));
        }
        if items.floor == NOT_STORED {
            // The log may have continued behind its stored end, so no number proves anything.
            let is_lost = has.is_some() && ended_later != Some(false);
            let is_omitted = bound.flatten().is_none();
            let has = has.flatten().max(bound.flatten())?;
            let source = Self { start, has, upto: has, is_omitted, ..Self::default() };
            return Some((source, is_lost.then_some(Loss::UnknownStart)));
        }
        let upto = bound.flatten().unwrap_or(end);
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
        let source =
            Self { start, has, upto, batches, is_cut, next, is_omitted, ..Self::default() };
        Some((source, (!is_whole).then_some(loss)))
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
        } else if self.is_omitted {
            position.remove(self.start);
        } else {
            position.set(self.start, self.upto);
        }
    }
}
