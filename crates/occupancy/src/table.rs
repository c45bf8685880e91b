//! The subjects that this node knows, and the next step of each.
//!
//! Invariant: a topic is occupied before a member is added, and its members are removed before it
//! is vacated.

mod entry;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use waxwing_base::types::{Namespace, Time};
use waxwing_pubsub::split_map::{SplitKey, SplitMap};
use waxwing_runtime::supervise::blocking_if_large;
use waxwing_webhook::CallError;

use crate::subject::{Phase, Progress, Subject};
use entry::{SubjectEntry, SubjectStep, Surroundings};

/// The number of absent subjects above which a namespace drops failed events after about 30
/// seconds. No quota limits these subjects.
const ABSENT_MAX: usize = if cfg!(test) { 5 } else { 50_000 };

/// The state of a subject and the cluster, as this node sees it at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Facts {
    /// Whether the application's file still requests the reports.
    pub(crate) is_wanted: bool,
    pub(crate) is_present: bool,
    pub(crate) is_reporter: bool,
    /// The highest progress in the records of all nodes.
    pub(crate) recorded: Option<Progress>,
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

/// The result of an event that the receiver has not confirmed.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Retry {
    /// The earliest time for the next attempt.
    pub(crate) earliest: Time,
    /// `None` if the event has no receiver.
    pub(crate) error: Option<CallError>,
}

#[derive(Debug, Default)]
pub(crate) struct Table {
    /// Extra time for the distance, added to the time that a record needs.
    pub(crate) margin: Duration,
    pub(crate) no_end_before: Time,
    entries: SplitMap<Subject, SubjectEntry>,
    /// By the subject of their topic.
    members: SplitMap<Subject, TopicMembers>,
    /// Number of absent subjects.
    absent: HashMap<Namespace, usize>,
    /// Has at most one item for each entry. The number tells equal times apart.
    due: BTreeMap<(Time, u64), Subject>,
    last_number: u64,
}

impl SplitKey for Subject {}

#[derive(Debug, Default)]
struct TopicMembers {
    all: HashSet<Subject>,
    /// Number of members that have begun and not ended.
    open: usize,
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
        blocking_if_large(self.entries.len(), || {
            self.entries.iter().map(|(subject, _)| subject.clone()).collect()
        })
    }

    /// The subjects that have begun and not ended.
    pub(crate) fn open(&self) -> Vec<(Subject, Progress)> {
        let open = self.entries.iter().filter(|(_, entry)| entry.is_open());
        open.filter_map(|(subject, entry)| Some((subject.clone(), entry.progress?))).collect()
    }

    /// The subject that is due first, with its time. Pass it to `step` then.
    pub(crate) fn next_due(&self) -> Option<(Time, &Subject)> {
        self.due.first_key_value().map(|((time, _), subject)| (*time, subject))
    }

    pub(crate) fn step(&mut self, subject: &Subject, facts: Facts, now: Time) -> Vec<Action> {
        self.set_absent(subject, !facts.is_present, now);
        let around = self.surroundings(subject);
        let entry = self.entry(subject);
        let before = entry.written;
        let rewrite_at = entry.update_written(facts, now);
        let mut actions =
            Vec::from_iter((entry.written != before).then_some(Action::Record(entry.written)));
        let due = match entry.step(facts, around, now) {
            SubjectStep::Idle => None,
            SubjectStep::WaitUntil(time) => Some(time),
            SubjectStep::Advance(progress) => {
                actions.push(self.advance(subject, progress, now));
                Some(now)
            }
            SubjectStep::GiveUp(progress) => {
                actions.extend([self.advance(subject, progress, now), Action::GiveUp]);
                Some(now)
            }
            SubjectStep::Send(progress) => {
                entry.is_sending = true;
                actions.push(Action::Send(progress));
                None
            }
            SubjectStep::Forget => {
                actions.extend(entry.written.map(|_| Action::Record(None)));
                self.forget(subject, now);
                return actions;
            }
        };
        self.schedule(subject, due.into_iter().chain(rewrite_at).min());
        actions
    }

    /// Whether a request with the subject's current event has failed.
    pub(crate) fn has_failed(&self, subject: &Subject) -> bool {
        self.entries.get(subject).is_some_and(|entry| entry.has_failed)
    }

    /// Notes the result of `Action::Send`.
    pub(crate) fn sent(
        &mut self,
        subject: &Subject,
        sent: Progress,
        result: Result<(), Retry>,
        now: Time,
    ) -> Option<Action> {
        self.schedule(subject, Some(now));
        let entry = self.entry(subject);
        entry.is_sending = false;
        if entry.progress != Some(sent) {
            return None;
        }
        if let Err(retry) = result {
            entry.back_off(retry, now);
            return None;
        }
        let phase = if sent.phase == Phase::Beginning { Phase::Begun } else { Phase::Ended };
        Some(self.advance(subject, Progress { phase, ..sent }, now))
    }

    fn entry(&mut self, subject: &Subject) -> &mut SubjectEntry {
        self.entries.get_or_insert_with(subject.clone(), || {
            if subject.user.is_some() {
                self.members
                    .get_or_insert_with(subject.of_topic(), TopicMembers::default)
                    .all
                    .insert(subject.clone());
            }
            SubjectEntry::default()
        })
    }

    fn forget(&mut self, subject: &Subject, now: Time) {
        self.set_progress(subject, None, now);
        self.set_absent(subject, false, now);
        self.schedule(subject, None);
        self.entries.remove(subject);
        if let Some(members) = self.members.get_mut(&subject.of_topic())
            && members.all.remove(subject)
            && members.all.is_empty()
        {
            self.members.remove(&subject.of_topic());
        }
    }

    fn surroundings(&self, subject: &Subject) -> Surroundings {
        let of_topic = self.entries.get(&subject.of_topic()).and_then(|entry| entry.progress);
        let topic_epoch = of_topic.filter(|it| it.phase == Phase::Begun).map(|it| it.epoch);
        Surroundings {
            epoch_min: if subject.user.is_some() { topic_epoch } else { Some(0) },
            no_end_before: self.no_end_before,
            has_open_members: self.members.get(subject).is_some_and(|members| members.open > 0),
            is_full: self.absent.get(subject.topic.namespace()) > Some(&ABSENT_MAX),
        }
    }

    fn set_absent(&mut self, subject: &Subject, is_absent: bool, now: Time) {
        let (entry, namespace) = (self.entry(subject), subject.topic.namespace());
        if entry.absent_since.is_some() == is_absent {
            return;
        }
        entry.absent_since = is_absent.then_some(now);
        let count = self.absent.entry(namespace.clone()).or_default();
        *count = if is_absent { *count + 1 } else { *count - 1 };
        if *count == 0 {
            self.absent.remove(namespace);
        }
    }

    fn advance(&mut self, subject: &Subject, progress: Progress, now: Time) -> Action {
        self.set_progress(subject, Some(progress), now);
        self.entry(subject).written = Some(progress);
        Action::Record(Some(progress))
    }

    /// Also makes the subjects due that have waited for this one.
    fn set_progress(&mut self, subject: &Subject, progress: Option<Progress>, now: Time) {
        let margin = self.margin;
        let entry = self.entry(subject);
        let was_open = entry.is_open();
        entry.set_progress(progress, margin, now);
        let is_open = entry.is_open();
        let Some(members) = self.members.get_mut(&subject.of_topic()) else { return };
        if subject.user.is_some() {
            members.open = members.open + usize::from(is_open) - usize::from(was_open);
            if was_open && members.open == 0 {
                self.schedule(&subject.of_topic(), Some(now));
            }
        } else if progress.is_some_and(|it| it.phase == Phase::Begun) {
            members.all.clone().iter().for_each(|member| self.schedule(member, Some(now)));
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
