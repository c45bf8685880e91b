//! The stays that this node holds, and what it must do for them. Has no tasks and no clock.
//!
//! | phase | begins when | next phase |
//! | --- | --- | --- |
//! | here | the client joins | lost, or leaving; done if the handler refuses a new client |
//! | lost | the connection is lost | here if the client returns; leaving after the linger |
//! | orphaned | the stay's node has died | leaving, unless another node takes the stay over |
//! | leaving | the client has left, or its linger is over | done when the handler answers; here if the client returns first |
//! | done | the handler needs no `leave` any more | none; the stay is removed when all nodes know of its end |
//!
//! Invariants:
//!
//! - Changes with an earlier epoch than that of the stay have no effect.
//! - The record of a stay depends only on its entry, so it can be written again at any time.
//! - `due` has exactly the entries with a due time.

use std::collections::BTreeSet;
use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_pubsub::split_map::{SplitKey, SplitMap};

use super::StayEnd;
use super::record::{Record, StayState};
use crate::call::Channel;

/// How long a stay is kept in the phase `Done`.
const DONE_TIME: Duration = Duration::from_secs(60);
/// Like `DONE_TIME`, for a stay of a dead node. If that node was only cut off and returns in this
/// time, it can see that the handler considers its clients gone.
const INHERITED_DONE_TIME: Duration = Duration::from_secs(3_600);
/// Like `DONE_TIME`, for a new client that the handler has refused. There can be many of them.
const REFUSED_TIME: Duration = Duration::from_secs(10);
/// Pause before a `leave` is repeated. It doubles up to `REPEAT_MAX`. Later, it is the time since
/// the first attempt divided by `REPEAT_PART`, if that is longer.
const REPEAT_MIN: Duration = Duration::from_millis(500);
const REPEAT_MAX: Duration = Duration::from_secs(10);
const REPEAT_PART: u32 = 50;
/// The node stops repeating a `leave` after this time.
const REPEAT_FOR: Duration = Duration::from_secs(24 * 3_600);
/// A `leave` without a result is sent again after this time.
const RESULT_WITHIN: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(super) struct Table {
    entries: SplitMap<Channel, Entry>,
    due: BTreeSet<(Time, Channel)>,
    /// Number of entries with `Phase::has_failed`.
    failed: usize,
    /// Whether `end_all` was called.
    is_ending: bool,
}

impl SplitKey for Channel {}

#[derive(Debug)]
struct Entry {
    epoch: u64,
    user: Option<Box<str>>,
    /// See `Record::last_call`.
    last_call: Option<Box<str>>,
    known: Knowledge,
    phase: Phase,
    /// When the phase ends. `None` in the phase `Here`.
    due: Option<Time>,
    /// Whether the stay began on a node that has died.
    is_inherited: bool,
}

/// What the handler knows of a client, in ascending order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Knowledge {
    /// The handler needs no `leave`.
    Nothing,
    /// The handler may consider the client present, or gone.
    Perhaps,
    /// The handler has accepted the client, and no `leave` was due since.
    Accepted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Here,
    Lost,
    Orphaned,
    Leaving { since: Time, pause: Duration },
    Done,
}

/// What the node must do now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum DueAction {
    /// Send the `leave`, and then call `confirmed` or `not_confirmed`.
    Leave(Leave),
    /// Like `Leave`, for a stay of a dead node. Do nothing if another node has written the record.
    Inherit(Leave),
    /// End the record.
    Forget(Channel),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Leave {
    pub(super) channel: Channel,
    pub(super) epoch: u64,
    pub(super) user: Option<Box<str>>,
    pub(super) last_call: Option<Box<str>>,
    /// Time of the first attempt.
    pub(super) since: Time,
}

/// The last known version of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SeenRecord {
    pub(super) epoch: u64,
    pub(super) state: StayState,
    /// Whether this node holds the record.
    pub(super) is_own: bool,
    /// Whether the record still exists.
    pub(super) is_there: bool,
}

/// The effect of a changed record on a stay of this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FollowResult {
    Unchanged,
    /// The stay was removed, because another node has a later one or has sent its `leave`.
    Dropped,
    /// Another node has sent the `leave`, although the client is still connected to this one.
    Reported,
}

impl Phase {
    const fn leaving(since: Time) -> Self {
        Self::Leaving { since, pause: REPEAT_MIN }
    }

    const fn is_leaving(self) -> bool {
        matches!(self, Self::Leaving { .. })
    }

    /// Whether a `leave` has failed, and is repeated.
    fn has_failed(self) -> bool {
        matches!(self, Self::Leaving { pause, .. } if pause > REPEAT_MIN)
    }
}

impl StayState {
    /// What the handler knows of a client whose record has this state.
    pub(super) const fn known(self) -> Knowledge {
        match self {
            Self::In => Knowledge::Accepted,
            Self::Joining | Self::Left => Knowledge::Perhaps,
            Self::Done => Knowledge::Nothing,
        }
    }
}

impl Table {
    pub(super) fn last_epoch(&self, channel: &Channel) -> Option<u64> {
        self.entries.get(channel).map(|entry| entry.epoch)
    }

    /// Begins a stay. Returns whether it continues the client's last one. This is not the case
    /// after a `leave` was due, because the handler may have received it. `elsewhere` comes from
    /// the record of another node, and matters only if this node has no stay of the client.
    pub(super) fn begin(
        &mut self,
        channel: &Channel,
        epoch: u64,
        user: Option<&str>,
        elsewhere: Knowledge,
    ) -> bool {
        let known = self.remove(channel).map_or(elsewhere, |last| match last.phase {
            Phase::Here | Phase::Lost => last.known,
            Phase::Orphaned | Phase::Leaving { .. } => Knowledge::Perhaps,
            Phase::Done => Knowledge::Nothing,
        });
        let (user, phase) = (user.map(Into::into), Phase::Here);
        self.put(
            channel,
            Entry { epoch, user, last_call: None, known, phase, due: None, is_inherited: false },
        );
        known == Knowledge::Accepted
    }

    /// Notes that the handler has accepted the client. Returns `false` if the stay has ended.
    pub(super) fn accepted(&mut self, channel: &Channel, epoch: u64) -> bool {
        let is_here = |phase: Phase| phase == Phase::Here;
        self.change(channel, epoch, is_here, |entry| entry.known = Knowledge::Accepted)
    }

    /// Returns whether this changes the stay.
    pub(super) fn set_last_call(
        &mut self,
        channel: &Channel,
        epoch: u64,
        call: Option<&str>,
    ) -> bool {
        self.entries.get(channel).is_some_and(|entry| entry.last_call.as_deref() != call)
            && self.change(
                channel,
                epoch,
                |phase| phase != Phase::Done,
                |entry| entry.last_call = call.map(Into::into),
            )
    }

    /// Ends a stay. A client that has lost its connection can return within `linger`. Returns
    /// `false` if the stay had ended before.
    pub(super) fn end(
        &mut self,
        channel: &Channel,
        epoch: u64,
        end: StayEnd,
        now: Time,
        linger: Duration,
    ) -> bool {
        let is_here = |phase: Phase| phase == Phase::Here;
        self.change(channel, epoch, is_here, |entry| {
            if end == StayEnd::Lost {
                entry.known = entry.known.max(Knowledge::Perhaps);
            }
            let (phase, due) = match end {
                _ if entry.known == Knowledge::Nothing => (Phase::Done, now + REFUSED_TIME),
                StayEnd::Lost | StayEnd::NotCalled => (Phase::Lost, now + linger),
                StayEnd::Left | StayEnd::Refused => (Phase::leaving(now), now),
            };
            (entry.phase, entry.due) = (phase, Some(due));
        })
    }

    /// Applies a changed record to the stay.
    pub(super) fn follow(
        &mut self,
        channel: &Channel,
        seen: &SeenRecord,
        now: Time,
    ) -> FollowResult {
        let Some(entry) = self.entries.get(channel).filter(|entry| entry.epoch <= seen.epoch)
        else {
            return FollowResult::Unchanged;
        };
        let is_current = entry.epoch == seen.epoch;
        let is_reported = is_current && matches!(seen.state, StayState::Left | StayState::Done);
        let followed = match entry.phase {
            Phase::Here if is_reported => FollowResult::Reported,
            _ => FollowResult::Dropped,
        };
        if !seen.is_own {
            self.remove(channel);
            return followed;
        }
        // This node writes these states only in later phases. So another node wrote them while it
        // considered this one dead, and this node has its record back.
        let is_early = |phase: Phase| matches!(phase, Phase::Here | Phase::Lost);
        let is_changed = is_reported
            && seen.is_there
            && self.change(channel, seen.epoch, is_early, |entry| {
                (entry.phase, entry.due) = match seen.state {
                    StayState::Done => (Phase::Done, Some(now + DONE_TIME)),
                    _ => (Phase::leaving(now), Some(now)),
                };
            });
        if is_changed && followed == FollowResult::Reported {
            followed
        } else {
            FollowResult::Unchanged
        }
    }

    /// Adds a stay whose node has died. `after` is the time in which a better candidate can take
    /// the stay over.
    pub(super) fn inherit(
        &mut self,
        channel: &Channel,
        epoch: u64,
        user: Option<&str>,
        now: Time,
        after: Duration,
    ) {
        if self.last_epoch(channel).is_some_and(|known| known >= epoch) {
            return;
        }
        self.remove(channel);
        let (user, known) = (user.map(Into::into), Knowledge::Perhaps);
        let (phase, due) = (Phase::Orphaned, Some(now + after));
        self.put(
            channel,
            Entry { epoch, user, last_call: None, known, phase, due, is_inherited: true },
        );
    }

    /// Makes the `leave` of each stay due, because the node stops. Returns the stays that have
    /// changed.
    pub(super) fn end_all(&mut self, with_orphans: bool, now: Time) -> Vec<Channel> {
        if !std::mem::replace(&mut self.is_ending, true) {
            // A failed `leave` gets another attempt, however long its pause is.
            let failed = self.entries.iter().filter(|(_, entry)| entry.phase.has_failed());
            let failed: Vec<_> = failed.map(|(channel, it)| (channel.clone(), it.epoch)).collect();
            for (channel, epoch) in failed {
                self.change(&channel, epoch, Phase::is_leaving, |entry| entry.due = Some(now));
            }
        }
        let ends = |phase: Phase| match phase {
            Phase::Here | Phase::Lost => true,
            Phase::Orphaned => with_orphans,
            Phase::Leaving { .. } | Phase::Done => false,
        };
        let ending = self.entries.iter().filter(|(_, entry)| ends(entry.phase));
        let ending: Vec<_> =
            ending.map(|(channel, entry)| (channel.clone(), entry.epoch)).collect();
        for (channel, epoch) in &ending {
            self.change(channel, *epoch, ends, |entry| {
                (entry.phase, entry.due) = (Phase::leaving(now), Some(now));
            });
        }
        ending.into_iter().map(|(channel, _)| channel).collect()
    }

    /// Whether the node sends each `leave` that is due, even if another node holds the record.
    pub(super) const fn is_ending(&self) -> bool {
        self.is_ending
    }

    /// Number of `leave` calls that the node sends, and that have no answer yet.
    pub(super) fn leaving(&self) -> usize {
        self.entries.iter().filter(|(_, entry)| entry.phase.is_leaving()).count()
    }

    pub(super) fn forget(&mut self, channel: &Channel) {
        self.remove(channel);
    }

    /// Notes that the handler needs no further `leave`. Returns `false` if the client has returned.
    pub(super) fn confirmed(&mut self, channel: &Channel, epoch: u64, now: Time) -> bool {
        self.change(channel, epoch, Phase::is_leaving, |entry| {
            let time = if entry.is_inherited { INHERITED_DONE_TIME } else { DONE_TIME };
            (entry.phase, entry.due, entry.last_call) = (Phase::Done, Some(now + time), None);
        })
    }

    /// Notes that a `leave` has failed. The handler wants it again at `retry_at` or later. Returns
    /// `true` if the node does not repeat it any more.
    pub(super) fn not_confirmed(
        &mut self,
        channel: &Channel,
        epoch: u64,
        now: Time,
        retry_at: Time,
    ) -> bool {
        let mut is_over = false;
        self.change(channel, epoch, Phase::is_leaving, |entry| {
            if let Phase::Leaving { since, pause } = &mut entry.phase {
                let passed = now.since(*since);
                is_over = passed >= REPEAT_FOR;
                entry.due = Some(retry_at.max(now + *pause));
                *pause = (*pause * 2).min(REPEAT_MAX.max(passed / REPEAT_PART));
            }
        });
        is_over && self.confirmed(channel, epoch, now)
    }

    /// What is due at this time, the earliest first. Returns no more than `max` actions.
    pub(super) fn take_due(&mut self, now: Time, max: usize) -> Vec<DueAction> {
        let mut all = Vec::new();
        while all.len() < max
            && let Some((_, channel)) = self.due.first().filter(|(due, _)| *due <= now).cloned()
            && let Some(mut entry) = self.remove(&channel)
        {
            let since = match entry.phase {
                Phase::Done => {
                    all.push(DueAction::Forget(channel));
                    continue;
                }
                Phase::Leaving { since, .. } => since,
                Phase::Here | Phase::Lost | Phase::Orphaned => now,
            };
            let (epoch, user, last_call) =
                (entry.epoch, entry.user.clone(), entry.last_call.clone());
            let leave = Leave { channel: channel.clone(), epoch, user, last_call, since };
            let is_orphaned = entry.phase == Phase::Orphaned;
            all.push(if is_orphaned { DueAction::Inherit(leave) } else { DueAction::Leave(leave) });
            if !entry.phase.is_leaving() {
                entry.phase = Phase::leaving(now);
            }
            entry.due = Some(now + RESULT_WITHIN);
            self.put(&channel, entry);
        }
        all
    }

    pub(super) fn next_due(&self) -> Option<Time> {
        self.due.first().map(|(due, _)| *due)
    }

    /// The record for a stay. `None` if this node must not write one.
    pub(super) fn record(&self, channel: &Channel) -> Option<Record> {
        let entry = self.entries.get(channel)?;
        let state = match entry.phase {
            Phase::Here | Phase::Lost if entry.known == Knowledge::Accepted => StayState::In,
            Phase::Here | Phase::Lost => StayState::Joining,
            Phase::Orphaned => return None,
            Phase::Leaving { .. } => StayState::Left,
            Phase::Done => StayState::Done,
        };
        let (namespace, topic) = (channel.namespace.to_string(), channel.topic.to_string());
        let user = entry.user.as_deref().map(str::to_owned);
        let last_call = entry.last_call.clone();
        Some(Record { namespace, topic, user, last_call, epoch: entry.epoch, state })
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Number of `leave` calls that have failed. The node repeats them.
    pub(super) const fn failed(&self) -> usize {
        self.failed
    }

    /// Stays of clients that are not connected, with the time when the `leave` is due. `None` if
    /// the node already sends it.
    pub(super) fn ending(&self) -> impl Iterator<Item = (&Channel, Option<Time>)> {
        self.entries.iter().filter_map(|(channel, entry)| match entry.phase {
            Phase::Lost => Some((channel, entry.due)),
            Phase::Leaving { .. } => Some((channel, None)),
            Phase::Here | Phase::Orphaned | Phase::Done => None,
        })
    }

    /// Changes an entry if it has this epoch and its phase passes the test. Returns whether it
    /// does.
    fn change(
        &mut self,
        channel: &Channel,
        epoch: u64,
        test: impl FnOnce(Phase) -> bool,
        change: impl FnOnce(&mut Entry),
    ) -> bool {
        if !self.entries.get(channel).is_some_and(|it| it.epoch == epoch && test(it.phase)) {
            return false;
        }
        let Some(mut entry) = self.remove(channel) else { return false };
        change(&mut entry);
        self.put(channel, entry);
        true
    }

    fn put(&mut self, channel: &Channel, entry: Entry) {
        self.failed += usize::from(entry.phase.has_failed());
        self.due.extend(entry.due.map(|due| (due, channel.clone())));
        self.entries.insert(channel.clone(), entry);
    }

    fn remove(&mut self, channel: &Channel) -> Option<Entry> {
        let entry = self.entries.remove(channel)?;
        self.failed -= usize::from(entry.phase.has_failed());
        if let Some(due) = entry.due {
            self.due.remove(&(due, channel.clone()));
        }
        Some(entry)
    }
}

#[cfg(test)]
mod tests;
