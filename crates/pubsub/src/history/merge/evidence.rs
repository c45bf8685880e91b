//! What the answers of the nodes prove about one start, and what follows for a client.

use std::time::Duration;

use waxwing_base::injected_bugs::{self, InjectedBug};

use super::{Answers, LogPart, Loss, ReadRange, Since, Source, Stamp, Start, StartInfo};
use crate::Batch;
use crate::history::copies::OLD_AFTER;
use crate::history::log::NOT_STORED;

/// What a read has found of a start.
#[derive(Debug)]
pub(super) enum Evidence {
    /// The log of the start's node, or a copy that has all that the client lacks up to the bound.
    Complete(LogPart),
    /// A copy that ends before the bound. The rest is unconfirmed, but the start may return with
    /// it. So the client's position stops at the end of the copy.
    Short(LogPart),
    /// Like `Short`, but the copy may still grow, or a silent node may have a longer one.
    Unfinished(LogPart),
    /// The copy that counts is missing, and this one may lack confirmed messages.
    Outdated(LogPart),
    /// A restored log that has not stored the topic.
    Unstored(LogPart),
    /// No copy has ever counted, so no message is confirmed. Like `Short`, with an empty copy.
    Uncopied,
    /// A node that has not answered may have the log.
    Silent,
    /// The log and its copy are gone.
    Lost,
}

impl Evidence {
    pub(super) const fn log(&self) -> Option<&LogPart> {
        match self {
            Self::Complete(log)
            | Self::Short(log)
            | Self::Unfinished(log)
            | Self::Outdated(log)
            | Self::Unstored(log) => Some(log),
            Self::Uncopied | Self::Silent | Self::Lost => None,
        }
    }
}

/// One client's view of the answers.
pub(super) struct Reader<'a> {
    pub(super) answers: &'a Answers,
    pub(super) wanted: &'a ReadRange,
    /// The stamp of the latest value, if the topic has `latest`.
    pub(super) value: Option<Stamp>,
}

impl Reader<'_> {
    /// `log` is the best version that a node has.
    pub(super) fn classify(&self, start: Start, log: Option<LogPart>) -> Evidence {
        let Answers { recent, unread, is_incomplete, is_cut_off, .. } = self.answers;
        let (has, bound) = self.numbers(start);
        let is_useless =
            |it: &LogPart| self.answers.is_outdated(it) && it.items.floor == NOT_STORED;
        let Some(log) = log.filter(|it| !is_useless(it)) else {
            let generation = self.info(start).map(|it| it.generation);
            let is_uncopied = generation.map_or(bound.is_some(), |it| it == 0);
            let is_open = recent.contains(&start) || is_uncopied && unread.contains(&start);
            return match is_uncopied {
                _ if *is_incomplete || *is_cut_off || is_open => Evidence::Silent,
                true => Evidence::Uncopied,
                false => Evidence::Lost,
            };
        };
        let is_short = log.generation.is_some() && bound > has && bound > Some(log.upto);
        if self.answers.is_outdated(&log) {
            Evidence::Outdated(log)
        } else if is_short && (*is_incomplete || unread.contains(&start)) {
            Evidence::Unfinished(log)
        } else if log.items.floor == NOT_STORED {
            Evidence::Unstored(log)
        } else if is_short {
            Evidence::Short(log)
        } else {
            Evidence::Complete(log)
        }
    }

    /// The loss that follows from a missing log. Older messages than `oldest_ms` don't matter to a
    /// client without a position.
    pub(super) fn missing(
        &self,
        start: Start,
        evidence: &Evidence,
        oldest_ms: impl FnOnce() -> u64,
    ) -> Option<Loss> {
        let (has, bound) = self.numbers(start);
        let lacks_some = bound.map_or(has.is_some(), |bound| has.unwrap_or_default() < bound);
        let is_lost = match evidence {
            Evidence::Complete(_) | Evidence::Short(_) | Evidence::Uncopied => false,
            Evidence::Unfinished(_) => true,
            Evidence::Silent | Evidence::Lost => {
                lacks_some || self.may_miss_listed(start, oldest_ms)
            }
            // A client that has been connected since the end has received the loss already.
            Evidence::Outdated(log) => {
                let may_have_left = lacks_some && self.ended_after_client(start).is_none();
                let has_value = self.wanted.since == Since::Latest && !log.items.batches.is_empty();
                bound > has.max(Some(log.upto))
                    || has_value
                    || may_have_left
                    || self.may_miss_listed(start, oldest_ms)
            }
            // The log may have continued behind its stored end, so no number proves anything.
            Evidence::Unstored(log) if self.wanted.position().is_some() => {
                let was_away = self.was_away(start);
                let has_only_later = has.is_none() && self.has_later(start);
                // The client's node may have taken the start for ended while it ran.
                let was_unknown = has.is_none() && !log.is_old;
                has.or(bound).is_some()
                    && (was_unknown || was_away != Some(false) && self.needs(log, was_away))
                    && !has_only_later
            }
            Evidence::Unstored(_) => self.may_miss_listed(start, oldest_ms),
        };
        let may_answer = match evidence {
            Evidence::Outdated(_) => {
                self.answers.is_cut_off || self.answers.recent.contains(&start)
            }
            other => matches!(other, Evidence::Unfinished(_) | Evidence::Silent),
        };
        is_lost.then_some(if may_answer { Loss::NoAnswer } else { Loss::UnknownStart })
    }

    /// Whether the client has messages of a start whose node has just failed to answer. Only that
    /// log or its copy shows whether a batch of another log repeats one of them.
    pub(super) fn lacks_keys(&self, start: Start, evidence: &Evidence) -> bool {
        matches!(evidence, Evidence::Silent)
            && self.answers.is_incomplete
            && self.answers.unread.contains(&start)
            && self.numbers(start).0 > Some(0)
    }

    /// What the client misses of the start, and whether the log has evicted some of it. `None` if
    /// the client's position does not need the start.
    pub(super) fn source(
        &self,
        start: Start,
        evidence: Evidence,
    ) -> Option<(Source, Option<Loss>)> {
        let (has, bound) = self.numbers(start);
        let (end, log) = match evidence {
            Evidence::Complete(log) | Evidence::Unfinished(log) | Evidence::Outdated(log) => {
                (bound.unwrap_or(log.upto), log)
            }
            Evidence::Short(log) => (log.upto, log),
            other => {
                let number = match other {
                    Evidence::Uncopied => bound.map(|_| has.unwrap_or_default()),
                    // A client that tries again needs its number.
                    Evidence::Silent => has.max(bound),
                    _ => bound.and(has.max(bound)),
                };
                return Some((Source::without_messages(start, number?), None));
            }
        };
        let ended_later = self.ended_after_client(start).filter(|_| log.generation.is_some());
        // A position omits no start with such a message, unless its node did not know the start.
        let is_new = |batch: &Batch| {
            let is_value = self.value.is_some_and(|it| !batch.precedes(it));
            batch.head().time_ms >= self.answers.omitted_ms
                || is_value && self.answers.late.contains(&start)
        };
        let was_unknown = has.is_none()
            && (ended_later == Some(false) || self.has_later(start))
            && (log.items.more || log.items.batches.iter().any(|batch| is_new(batch)));
        if !was_unknown && !self.needs(&log, ended_later) {
            return Some((Source::without_messages(start, bound?), None));
        }
        let (mut source, mut loss) = Source::new(log, end, self.wanted);
        if was_unknown || has.is_none() && self.has_later(start) {
            // The client may have the other messages, and a later value.
            source.batches.retain(|(batch, _)| is_new(batch));
            let new = source.batches.len();
            source.batches.retain(|(batch, _)| self.value.is_none_or(|it| !batch.precedes(it)));
            let skipped = (source.batches.len() < new).then_some(Loss::UnknownStart);
            loss = skipped.or(loss).filter(|_| was_unknown);
        }
        Some((source, loss))
    }

    /// The start's numbers in the client's position and in the bound.
    fn numbers(&self, start: Start) -> (Option<u64>, Option<u64>) {
        let has = self.wanted.position().and_then(|position| position.get(start));
        (has, self.wanted.upto.as_ref().and_then(|upto| upto.get(start)))
    }

    fn info(&self, start: Start) -> Option<&StartInfo> {
        self.answers.heard.get(&start)
    }

    /// Whether the log matters to the client. `ended_later` is that of `ended_after_client`.
    fn needs(&self, log: &LogPart, ended_later: Option<bool>) -> bool {
        let has = self.wanted.position().map(|position| position.get(log.start));
        let bound = self.wanted.upto.as_ref().map(|upto| upto.get(log.start));
        match (has, bound) {
            // Positions can lack a start that was over, or one that had not begun.
            (Some(None), _) if ended_later.is_some() => ended_later == Some(true),
            (Some(None), _) if log.is_old => false,
            (None, Some(None)) if injected_bugs::is(InjectedBug::EndOfStartForgotten) => log.is_old,
            // The start has ended, and positions no longer have it.
            (None, Some(None)) if log.generation.is_some() => true,
            // The start is so new that all its messages arrive live.
            (None | Some(None), Some(None)) => log.is_old,
            _ => true,
        }
    }

    /// Whether a start that had a copy may have had a message for the client, although no number
    /// shows that.
    fn may_miss_listed(&self, start: Start, oldest_ms: impl FnOnce() -> u64) -> bool {
        let Some(info) = self.info(start).filter(|it| it.generation > 0) else { return false };
        match (self.wanted.position(), info.ended_ago) {
            (Some(_), _) => self.was_away(start) == Some(true),
            // A bound has all starts that have not ended.
            (None, None) => self.wanted.upto.is_none(),
            (None, Some(ago)) => {
                let has_value = info.is_missing && self.wanted.since == Since::Latest;
                let ended = Duration::from_millis(self.answers.now_ms).saturating_sub(ago);
                (has_value || ago < self.answers.age + OLD_AFTER)
                    && ended >= Duration::from_millis(oldest_ms())
            }
        }
    }

    /// Whether the client left before the start ended. `None` if no node knows the end.
    fn ended_after_client(&self, start: Start) -> Option<bool> {
        let (position, mut ends) =
            (self.wanted.position()?, self.info(start)?.ended.iter().peekable());
        ends.peek()?;
        Some(ends.all(|(start, number)| position.get(start).is_none_or(|has| has < number)))
    }

    /// Like `ended_after_client`. A client that has been back since has learned of a missing log.
    fn was_away(&self, start: Start) -> Option<bool> {
        self.ended_after_client(start).map(|is_after| is_after && !self.has_later(start))
    }

    /// Whether the client's position has a later start of the same node.
    fn has_later(&self, start: Start) -> bool {
        let Some(StartInfo { node, .. }) = self.info(start) else { return false };
        let is_later = |(other, _): (Start, u64)| {
            other > start && self.info(other).is_some_and(|other| other.node == *node)
        };
        self.wanted.position().is_some_and(|it| it.iter().any(is_later))
    }
}
