//! The subjects that this node knows, and the next step of each.
//!
//! Invariants:
//!
//! - The reporter records an event `REPLICATION_TIME` before it sends the event.
//! - A topic is occupied before a member is added, and its members are removed before it is vacated.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use waxwing_base::types::Time;

use crate::subject::{Phase, Progress, Subject};

/// The time that a record has to reach the other nodes.
const REPLICATION_TIME: Duration = Duration::from_millis(100);
/// A subject that returns within this time does not end, as when a page is loaded again.
const END_DELAY: Duration = Duration::from_secs(3);
/// The same on a node that is probably cut off. The clients of the others may still be connected.
const CUT_OFF_END_DELAY: Duration = Duration::from_secs(60);
/// How long nodes remember an end, so that the next epoch is higher whatever their clocks show.
const ENDED_TIME: Duration = Duration::from_secs(30);
/// The same while a node is down. It may be behind a partition, and must learn of the end.
const PARTITION_ENDED_TIME: Duration = Duration::from_secs(600);
/// The events of a subject that has been absent for this long are dropped.
const GIVE_UP_AFTER: Duration = Duration::from_secs(3_600);
const RETRY_MIN: Duration = Duration::from_millis(250);
const RETRY_MAX: Duration = Duration::from_secs(30);

/// What this node knows of a subject and the cluster at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Facts {
    /// Whether the application's file still requests the reports.
    pub(crate) is_wanted: bool,
    pub(crate) is_present: bool,
    pub(crate) is_reporter: bool,
    /// Whether any node has a record of the progress.
    pub(crate) is_recorded: bool,
    pub(crate) is_any_node_down: bool,
    pub(crate) is_cut_off: bool,
    pub(crate) unix_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// Writes this node's record, or ends it.
    Record(Option<Progress>),
    /// Sends the event. `Table::sent` must follow.
    Send(Progress),
    /// Logs that the receiver has missed an event.
    GiveUp,
}

#[derive(Debug, Default)]
pub(crate) struct Table {
    entries: HashMap<Subject, Entry>,
    /// The number of members of each topic that have begun and not ended.
    open_members: HashMap<Subject, usize>,
    /// Has at most one item for each entry. The number tells equal times apart.
    due: BTreeMap<(Time, u64), Subject>,
    last_number: u64,
}

#[derive(Debug, Default)]
struct Entry {
    progress: Option<Progress>,
    changed: Time,
    /// The progress in this node's record.
    written: Option<Progress>,
    absent_since: Option<Time>,
    is_sending: bool,
    /// The earliest time of the next attempt, and the pause before it.
    retry: (Time, Duration),
    due: Option<(Time, u64)>,
}

/// The next step of a subject.
enum Step {
    Idle,
    WaitUntil(Time),
    /// Waits for the topic of this member, or for the members of this topic.
    Blocked,
    Advance(Progress),
    Send(Progress),
    GiveUp(Progress),
    Forget,
}

impl Entry {
    fn step(&self, facts: Facts, is_blocked: bool, now: Time) -> Step {
        let after = |time: Time, step| if now < time { Step::WaitUntil(time) } else { step };
        let advance = |epoch, phase| {
            if is_blocked { Step::Blocked } else { Step::Advance(Progress { epoch, phase }) }
        };
        let progress = self.progress.unwrap_or(Progress { epoch: 0, phase: Phase::Ended });
        let Progress { epoch, phase } = progress;
        match (phase, self.absent_since) {
            _ if self.is_sending => Step::Idle,
            _ if !facts.is_wanted => Step::Forget,
            (_, Some(_)) if self.progress.is_none() => Step::Forget,
            (Phase::Ended, Some(_)) => {
                let time = if facts.is_any_node_down { PARTITION_ENDED_TIME } else { ENDED_TIME };
                after(self.changed + time, Step::Forget)
            }
            _ if !facts.is_reporter => Step::Idle,
            (Phase::Ended, None) => {
                advance(facts.unix_ms.max(epoch.saturating_add(1)), Phase::Beginning)
            }
            (Phase::Begun, None) => Step::Idle,
            (Phase::Begun, Some(since)) => {
                let delay = if facts.is_cut_off { CUT_OFF_END_DELAY } else { END_DELAY };
                after(since + delay, advance(epoch, Phase::Ending))
            }
            (_, Some(since)) if now >= since.max(self.changed) + GIVE_UP_AFTER => {
                Step::GiveUp(Progress { epoch, phase: Phase::Ended })
            }
            (Phase::Beginning | Phase::Ending, _) => after(self.retry.0, Step::Send(progress)),
        }
    }

    /// Doubles the pause if the last one is over. Returns the end of the pause.
    fn back_off(&mut self, now: Time) -> Time {
        if now >= self.retry.0 {
            let pause = (self.retry.1 * 2).clamp(RETRY_MIN, RETRY_MAX);
            self.retry = (now + pause, pause);
        }
        self.retry.0
    }
}

fn is_open(progress: Option<Progress>) -> bool {
    progress.is_some_and(|progress| progress.phase != Phase::Ended)
}

impl Table {
    /// Makes the subject due. `seen` is the progress in a record of any node.
    pub(crate) fn note(&mut self, subject: &Subject, seen: Option<Progress>, now: Time) {
        if seen > self.entry(subject).progress {
            self.set_progress(subject, seen, now);
        }
        self.schedule(subject, Some(now));
    }

    pub(crate) fn subjects(&self) -> Vec<Subject> {
        self.entries.keys().cloned().collect()
    }

    /// The subject that is due first, with its time. Pass it to `step` then.
    pub(crate) fn next_due(&self) -> Option<(Time, &Subject)> {
        self.due.first_key_value().map(|((time, _), subject)| (*time, subject))
    }

    pub(crate) fn step(&mut self, subject: &Subject, facts: Facts, now: Time) -> Vec<Action> {
        let is_blocked = self.is_blocked(subject, facts.is_present);
        let entry = self.entry(subject);
        entry.absent_since = if facts.is_present { None } else { entry.absent_since.or(Some(now)) };
        // The reporter replaces the record of a dead node. Each node ends its outdated record.
        let is_missing = facts.is_reporter && !facts.is_recorded && is_open(entry.progress);
        let record = entry.progress.filter(|_| is_missing || entry.written == entry.progress);
        let mut actions = Vec::new();
        if std::mem::replace(&mut entry.written, record) != record {
            actions.push(Action::Record(record));
        }
        let due = match entry.step(facts, is_blocked, now) {
            Step::Idle => None,
            Step::WaitUntil(time) => Some(time),
            Step::Blocked => Some(entry.back_off(now)),
            Step::Advance(progress) => {
                actions.push(self.advance(subject, progress, now));
                Some(now)
            }
            Step::GiveUp(progress) => {
                actions.extend([self.advance(subject, progress, now), Action::GiveUp]);
                Some(now)
            }
            Step::Send(progress) => {
                entry.is_sending = true;
                actions.push(Action::Send(progress));
                None
            }
            Step::Forget => {
                actions.extend(record.map(|_| Action::Record(None)));
                self.set_progress(subject, None, now);
                self.schedule(subject, None);
                self.entries.remove(subject);
                return actions;
            }
        };
        self.schedule(subject, due);
        actions
    }

    /// Notes the result of `Action::Send`. An error has the earliest time for the next attempt.
    pub(crate) fn sent(
        &mut self,
        subject: &Subject,
        sent: Progress,
        result: Result<(), Time>,
        now: Time,
    ) -> Option<Action> {
        self.schedule(subject, Some(now));
        let entry = self.entry(subject);
        entry.is_sending = false;
        if entry.progress != Some(sent) {
            return None;
        }
        if let Err(earliest) = result {
            entry.retry.0 = entry.back_off(now).max(earliest);
            return None;
        }
        let phase = if sent.phase == Phase::Beginning { Phase::Begun } else { Phase::Ended };
        Some(self.advance(subject, Progress { phase, ..sent }, now))
    }

    fn entry(&mut self, subject: &Subject) -> &mut Entry {
        self.entries.entry(subject.clone()).or_default()
    }

    fn is_blocked(&self, subject: &Subject, is_present: bool) -> bool {
        if subject.user.is_none() {
            return !is_present && self.open_members.contains_key(subject);
        }
        let of_topic = self.entries.get(&subject.of_topic()).and_then(|entry| entry.progress);
        is_present && of_topic.is_none_or(|progress| progress.phase != Phase::Begun)
    }

    fn advance(&mut self, subject: &Subject, progress: Progress, now: Time) -> Action {
        self.set_progress(subject, Some(progress), now);
        self.entry(subject).written = Some(progress);
        Action::Record(Some(progress))
    }

    fn set_progress(&mut self, subject: &Subject, progress: Option<Progress>, now: Time) {
        let entry = self.entry(subject);
        let before = std::mem::replace(&mut entry.progress, progress);
        (entry.changed, entry.retry) = (now, (now + REPLICATION_TIME, Duration::ZERO));
        if subject.user.is_some() && is_open(before) != is_open(progress) {
            let count = self.open_members.entry(subject.of_topic()).or_default();
            *count = if is_open(progress) { *count + 1 } else { *count - 1 };
            if *count == 0 {
                self.open_members.remove(&subject.of_topic());
            }
        }
    }

    fn schedule(&mut self, subject: &Subject, at: Option<Time>) {
        self.last_number += 1;
        let due = at.map(|at| (at, self.last_number));
        if let Some(earlier) = std::mem::replace(&mut self.entry(subject).due, due) {
            self.due.remove(&earlier);
        }
        self.due.extend(due.map(|due| (due, subject.clone())));
    }
}
