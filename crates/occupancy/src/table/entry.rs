//! The state of one subject on this node, and its next step.
//!
//! Invariant: the reporter records an event `REPLICATION_TIME` before it sends the event.

use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_webhook::CallError;

use super::{Facts, Retry};
use crate::subject::{Phase, Progress};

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
/// Other nodes replace a lost record if the reporter has not done so in this time.
const REWRITE_DELAY: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct SubjectEntry {
    pub(super) progress: Option<Progress>,
    changed: Time,
    /// The progress in this node's record.
    pub(super) written: Option<Progress>,
    unrecorded_since: Option<Time>,
    pub(super) absent_since: Option<Time>,
    pub(super) is_sending: bool,
    next_attempt: Time,
    /// The last pause between two attempts.
    pause: Duration,
    /// Whether the node's queue had no room for the last attempt.
    was_busy: bool,
    /// Whether a request with the current event has failed.
    pub(super) has_failed: bool,
    /// The subject's key in `Table::due`.
    pub(super) due: Option<(Time, u64)>,
}

/// How the other subjects of the table affect this one.
#[derive(Debug, Clone, Copy)]
pub(super) struct Surroundings {
    /// The lowest epoch of a beginning. `None` for a member whose topic is not reported as occupied.
    pub(super) epoch_min: Option<u64>,
    pub(super) no_end_before: Time,
    pub(super) has_open_members: bool,
    /// The namespace has too many absent subjects.
    pub(super) is_full: bool,
}

#[derive(Debug)]
pub(super) enum SubjectStep {
    Idle,
    WaitUntil(Time),
    Advance(Progress),
    Send(Progress),
    GiveUp(Progress),
    Forget,
}

impl SubjectEntry {
    /// Whether the subject has begun and not ended.
    pub(super) fn is_open(&self) -> bool {
        self.progress.is_some_and(|progress| progress.phase != Phase::Ended)
    }

    pub(super) fn set_progress(&mut self, progress: Option<Progress>, margin: Duration, now: Time) {
        (self.progress, self.changed, self.has_failed) = (progress, now, false);
        (self.next_attempt, self.pause) = (now + REPLICATION_TIME + margin, Duration::ZERO);
    }

    pub(super) fn back_off(&mut self, Retry { earliest, error }: Retry, now: Time) {
        self.was_busy = error == Some(CallError::Busy);
        self.has_failed |= error == Some(CallError::NoAnswer);
        self.pause = (self.pause * 2).clamp(RETRY_MIN, RETRY_MAX);
        self.next_attempt = earliest.max(now + self.pause);
    }

    /// Ends an outdated record of this node, and replaces a lost one of any node. Returns when to
    /// look again.
    pub(super) fn update_written(&mut self, facts: Facts, now: Time) -> Option<Time> {
        let is_lost = facts.recorded.is_none() && self.is_open();
        self.unrecorded_since = self.unrecorded_since.or(Some(now)).filter(|_| is_lost);
        let delay = if facts.is_reporter { Duration::ZERO } else { REWRITE_DELAY };
        let rewrite_at = self.unrecorded_since.map(|since| since + delay);
        // The writer of such a record was behind a partition.
        let is_outdated = facts.recorded.is_some() && facts.recorded < self.progress;
        let must_write = is_outdated || rewrite_at.is_some_and(|at| at <= now);
        self.written = self.progress.filter(|_| must_write || self.written == self.progress);
        rewrite_at.filter(|at| *at > now)
    }

    pub(super) fn step(&self, facts: Facts, around: Surroundings, now: Time) -> SubjectStep {
        use SubjectStep::{Advance, Forget, GiveUp, Idle, Send, WaitUntil};
        let after = |time: Time, step| if now < time { WaitUntil(time) } else { step };
        let progress = self.progress.unwrap_or(Progress { epoch: 0, phase: Phase::Ended });
        let Progress { epoch, phase } = progress;
        // Each end follows a confirmed beginning, so the receiver's speed limits their number.
        let is_queued_end = phase == Phase::Ending && self.was_busy;
        let is_hopeless = |absent_since: Time| {
            now >= absent_since.max(self.changed) + GIVE_UP_AFTER
                || around.is_full && self.pause == RETRY_MAX && !is_queued_end
        };
        match (phase, self.absent_since) {
            _ if self.is_sending => Idle,
            _ if !facts.is_wanted => Forget,
            (_, Some(_)) if self.progress.is_none() => Forget,
            (Phase::Ended, Some(_)) if facts.is_any_node_down && !around.is_full => {
                after(self.changed + PARTITION_ENDED_TIME, Forget)
            }
            (Phase::Ended, Some(_)) => after(self.changed + ENDED_TIME, Forget),
            _ if !facts.is_reporter => Idle,
            // A member also begins again if the other side of a partition has vacated its topic.
            (Phase::Ended | Phase::Begun, None) => match around.epoch_min {
                Some(min) if phase == Phase::Ended || epoch < min => {
                    let epoch = facts.unix_ms.max(epoch.saturating_add(1)).max(min);
                    Advance(Progress { epoch, phase: Phase::Beginning })
                }
                _ => Idle,
            },
            (Phase::Begun, Some(_)) if around.has_open_members => Idle,
            (Phase::Begun, Some(since)) => {
                let delay = if facts.is_cut_off { CUT_OFF_END_DELAY } else { END_DELAY };
                after(
                    around.no_end_before.max(since + delay),
                    Advance(Progress { epoch, phase: Phase::Ending }),
                )
            }
            (_, Some(since)) if is_hopeless(since) => {
                GiveUp(Progress { epoch, phase: Phase::Ended })
            }
            (Phase::Beginning | Phase::Ending, _) => after(self.next_attempt, Send(progress)),
        }
    }
}
