//! Decides the next step of a drain, from the node's status and the time.
//!
//! The order is: announce the drain, send GOAWAYs, close the ports, wait for the clients and for
//! their calls to handlers, send each `leave` if no other member is ready, hand over presences,
//! wait until the peers have all messages and presences and copies of all logs, leave, close.
//!
//! Each wait has a deadline, so a drain ends within its grace period. Another member takes over the
//! node's Raft vote meanwhile, and the node waits for that before it leaves.
//!
//! Only a request to leave at once skips steps. The node then announces a drain, hands over its
//! vote, ends all connections of clients, and waits briefly until the peers have all messages.

use std::time::Duration;

use waxwing_base::types::Time;
use waxwing_runtime::supervise::DrainStep;

/// The part of the grace period that is reserved for acknowledgements. A client that never leaves
/// must not cost the messages of the others. A node that leaves at once also waits this long.
const ACKNOWLEDGE_TIME: Duration = Duration::from_secs(2);
/// How long the node accepts new clients after the announcement. A load balancer that checks every
/// second then sends them to other nodes. One that does not check uses other nodes when a
/// connection is refused.
const OPEN_TIME: Duration = Duration::from_millis(1_500);
/// How long clients can read their messages if no other member can take them.
const READ_TIME: Duration = Duration::from_secs(1);
/// How long the node waits for a member that starts, before it sends each `leave` itself. Gossip
/// may not have reported yet that the member is ready.
const START_TIME: Duration = Duration::from_secs(3);
/// How many checks in a row must find everything acknowledged. A message on its way from a send
/// queue to a link is in neither count.
const QUIET_CHECKS: u32 = 3;
/// How long the node waits until another member has its Raft vote. A group with a quorum needs
/// less.
const VOTE_HANDOVER_TIME: Duration = Duration::from_secs(5);
/// The shortest time between two progress reports of a step.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// What the node does before the next call of `Steps::next`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    /// Change the gossip entry to *draining*.
    Announce,
    SendGoAway,
    /// Wait a moment.
    Wait,
    /// Close all ports but HTTP for new connections, and disconnect the clients without a GOAWAY.
    ClosePorts,
    /// Close the remaining attachments. Pages that wait for a handler receive the answer first.
    CloseAttachments,
    /// End all connections of clients. Then send handlers a `leave` for each client, within this
    /// time.
    SendLeaves(Duration),
    /// End all connections of clients after their requests. Then hand the presences of sessions
    /// over to a peer, within this time.
    HandOver(Duration),
    /// End all connections of clients after their requests, and hand nothing over.
    EndClients,
    /// Change the gossip entry to *leaving*.
    Leave,
    /// Close the node.
    Close,
}

/// The node's status at one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct DrainStatus {
    pub(super) attached: u64,
    /// Members that can take clients.
    pub(super) others: usize,
    /// Members that are not ready yet.
    pub(super) starting: usize,
    /// Joins and events that wait for a handler, or whose effects are not carried out.
    pub(super) calls: u64,
    /// Pages that must leave, and may still receive answers of handlers.
    pub(super) finishing: u64,
    /// Handlers may still need a `leave`.
    pub(super) has_stays: bool,
    /// What live peers have not acknowledged, including what has not been sent.
    pub(super) unacked_bytes: u64,
    /// Live peers that do not have all presence changes of this node.
    pub(super) behind: usize,
    /// Other members lack messages of topics with history that this node has.
    pub(super) has_only_copy: bool,
    /// The node has a Raft vote that another member can take over.
    pub(super) has_raft_vote: bool,
    /// An operator requires the node to leave at once.
    pub(super) hurry: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Announcing,
    SendingGoAway,
    Attachments,
    Calls,
    HandingOver,
    Acknowledging,
    /// After a request to leave at once, the node waits only for handlers and acknowledgements.
    Hurrying,
    Leaving,
    Closing,
}

#[derive(Debug)]
pub(super) struct Steps {
    stage: Stage,
    until: Time,
    attachments_until: Time,
    /// Since when no other member can take the clients.
    alone_since: Option<Time>,
    /// When the ports close. `None` after that.
    ports_until: Option<Time>,
    /// The deadline for the handover of the vote. Set when the node waits for nothing else.
    vote_until: Option<Time>,
    quiet_checks: u32,
    /// The last progress, and when it was reported.
    reported: Option<(Time, String)>,
    /// Reports that have not been taken, oldest first.
    steps: Vec<DrainStep>,
}

impl Steps {
    pub(super) fn new(grace: Duration, now: Time) -> Self {
        let kept = ACKNOWLEDGE_TIME.min(grace / 4);
        Self {
            stage: Stage::Announcing,
            until: now + grace,
            attachments_until: now + (grace - kept),
            alone_since: None,
            ports_until: Some(now + OPEN_TIME),
            vote_until: None,
            quiet_checks: 0,
            reported: None,
            steps: Vec::new(),
        }
    }

    /// Returns the reports since the last call.
    pub(super) fn take_reports(&mut self) -> Vec<DrainStep> {
        std::mem::take(&mut self.steps)
    }

    #[must_use]
    pub(super) fn next(&mut self, status: DrainStatus, now: Time) -> Action {
        if status.hurry && !matches!(self.stage, Stage::Hurrying | Stage::Leaving | Stage::Closing)
        {
            if self.stage == Stage::Announcing {
                return self.announce();
            }
            if self.awaits_vote(status, false, now) {
                return Action::Wait;
            }
            (self.stage, self.until) = (Stage::Hurrying, now + ACKNOWLEDGE_TIME);
            self.quiet_checks = 0;
            return Action::EndClients;
        }
        match self.stage {
            Stage::Announcing => self.announce(),
            Stage::SendingGoAway => {
                self.stage = Stage::Attachments;
                self.note_others(status.others, now);
                let destination = match status.others {
                    0 => "no other member can take them".to_owned(),
                    1 => "1 other member can take them".to_owned(),
                    n => format!("{n} other members can take them"),
                };
                self.report(
                    "clients",
                    format!("{} must move; {destination}", status.attached),
                    true,
                );
                Action::SendGoAway
            }
            Stage::Attachments => self.await_attachments(status, now),
            Stage::Calls => self.await_calls(status, now),
            // `handed_over` reports the outcome.
            Stage::HandingOver => self.hand_over(now),
            Stage::Acknowledging => self.await_acknowledgements(status, now),
            Stage::Hurrying => {
                let waits = self.awaits_quiet(status.unacked_bytes == 0 && status.calls == 0, now);
                if waits { Action::Wait } else { self.leave(status) }
            }
            Stage::Leaving => {
                self.stage = Stage::Closing;
                self.report("leave", "the members are informed".to_owned(), true);
                self.report("close", "all ports".to_owned(), true);
                Action::Close
            }
            Stage::Closing => Action::Close,
        }
    }

    fn announce(&mut self) -> Action {
        self.stage = Stage::SendingGoAway;
        self.report("draining", "no longer ready for clients".to_owned(), true);
        Action::Announce
    }

    /// Whether the node still waits for another member to take over its vote.
    fn awaits_vote(&mut self, status: DrainStatus, is_late: bool, now: Time) -> bool {
        let vote_until = *self.vote_until.get_or_insert(now + VOTE_HANDOVER_TIME);
        if status.has_raft_vote && !is_late && now < vote_until {
            let progress = "another member takes over the Raft vote".to_owned();
            self.report_progress("control", progress, now);
            return true;
        }
        if status.has_raft_vote {
            let outcome = "no other member has taken over the Raft vote in time";
            self.report("control", outcome.to_owned(), true);
        }
        false
    }

    /// The other members may drain, too, as when an operator stops the complete cluster.
    fn note_others(&mut self, others: usize, now: Time) {
        self.alone_since = (others == 0).then(|| self.alone_since.unwrap_or(now));
    }

    fn await_attachments(&mut self, status: DrainStatus, now: Time) -> Action {
        self.note_others(status.others, now);
        let is_alone = self.alone_since.is_some_and(|since| now.since(since) >= READ_TIME);
        let is_late = is_alone || now >= self.attachments_until;
        let is_open = self.ports_until.is_some_and(|until| now < until);
        // Load balancers may still send clients here, even if none is connected.
        if !is_late && (status.attached > 0 || is_open && status.others > 0) {
            if !is_open && self.ports_until.take().is_some() {
                return Action::ClosePorts;
            }
            if status.attached > 0 {
                let progress = format!("{} still connected", status.attached);
                self.report_progress("attachments", progress, now);
            }
            return Action::Wait;
        }
        self.stage = Stage::Calls;
        self.reported = None;
        if status.attached == 0 {
            self.report("attachments", "all have disconnected".to_owned(), true);
            // While the node waits, no new client may connect.
            let waits = status.calls > 0 || self.awaits_start(status, now);
            return if waits { Action::CloseAttachments } else { self.await_calls(status, now) };
        }
        self.report(
            "attachments",
            format!("{} closed by the node, because they did not leave in time", status.attached),
            true,
        );
        Action::CloseAttachments
    }

    /// The messages in the answers of handlers are published here, so the later steps cover them.
    fn await_calls(&mut self, status: DrainStatus, now: Time) -> Action {
        self.note_others(status.others, now);
        if now < self.attachments_until {
            if status.calls > 0 {
                let progress = format!("{} wait for handlers", status.calls);
                self.report_progress("calls", progress, now);
            }
            if status.calls > 0 || status.finishing > 0 || self.awaits_start(status, now) {
                return Action::Wait;
            }
        }
        let has_waited = self.reported.take().is_some();
        if status.calls > 0 {
            self.report(
                "calls",
                format!("{} not answered by handlers in time", status.calls),
                true,
            );
        } else if has_waited {
            self.report("calls", "all have ended".to_owned(), true);
        }
        if status.others > 0 || !status.has_stays {
            return self.hand_over(now);
        }
        self.stage = Stage::HandingOver;
        Action::SendLeaves(self.until.since(now) * 3 / 4)
    }

    /// Whether a member that starts may still take over the stays.
    fn awaits_start(&self, status: DrainStatus, now: Time) -> bool {
        let is_early = self.alone_since.is_some_and(|since| now.since(since) < START_TIME);
        status.has_stays && status.starting > 0 && is_early
    }

    /// Reports the outcome of `Action::SendLeaves`.
    pub(super) fn leaves_sent(&mut self, ended: usize, unanswered: usize) {
        let outcome = match (ended, unanswered) {
            (0, 0) => return,
            (_, 0) => format!("{ended} sent to handlers, because no other member is ready"),
            _ => format!("{unanswered} not answered by handlers; no other member repeats them"),
        };
        self.report("leaves", outcome, true);
    }

    fn hand_over(&mut self, now: Time) -> Action {
        self.stage = Stage::Acknowledging;
        Action::HandOver(self.until.since(now) / 2)
    }

    /// Reports the outcome of `Action::HandOver`.
    pub(super) fn handed_over(&mut self, entries: usize, to: Option<&str>) {
        let outcome = match (entries, to) {
            (0, _) => "none to hand over".to_owned(),
            (_, Some(peer)) => format!("{entries} handed over to {peer}"),
            (_, None) => format!("{entries} not handed over; they end after their linger"),
        };
        self.report("presences", outcome, true);
    }

    /// Reports that the node must leave before `Action::HandOver` has ended.
    pub(super) fn handover_interrupted(&mut self) {
        let outcome = "handover interrupted; presences that are left end after their linger";
        self.report("presences", outcome.to_owned(), true);
    }

    /// Counts a check, and returns whether the node needs more of them and has time for one.
    fn awaits_quiet(&mut self, is_quiet: bool, now: Time) -> bool {
        self.quiet_checks = if is_quiet { self.quiet_checks + 1 } else { 0 };
        self.quiet_checks < QUIET_CHECKS && now < self.until
    }

    fn await_acknowledgements(&mut self, status: DrainStatus, now: Time) -> Action {
        let quiet = status.unacked_bytes == 0 && status.behind == 0 && !status.has_only_copy;
        if self.awaits_quiet(quiet, now) {
            if status.unacked_bytes > 0 {
                let progress = format!("{} bytes unacknowledged", status.unacked_bytes);
                self.report_progress("messages", progress, now);
            } else if status.behind > 0 {
                let progress = format!("members without all changes: {}", status.behind);
                self.report_progress("presences", progress, now);
            } else if status.has_only_copy {
                let progress = "another member copies the messages of topics".to_owned();
                self.report_progress("history", progress, now);
            }
            return Action::Wait;
        }
        if self.awaits_vote(status, now >= self.until, now) {
            return Action::Wait;
        }
        let outcome = match status.unacked_bytes {
            0 => "all acknowledged".to_owned(),
            bytes => format!("{bytes} bytes not acknowledged in time"),
        };
        self.report("messages", outcome, true);
        if status.behind > 0 {
            let outcome =
                format!("{} members have not received all changes in time", status.behind);
            self.report("presences", outcome, true);
        }
        if status.has_only_copy {
            let outcome = "no other member has copied all messages of topics in time";
            self.report("history", outcome.to_owned(), true);
        }
        self.leave(status)
    }

    fn leave(&mut self, status: DrainStatus) -> Action {
        if status.unacked_bytes > 0 {
            // Peers report no gap for a member that announces its leave. Without the announcement,
            // they detect a lost member and report that messages may be missing.
            self.stage = Stage::Closing;
            self.report("leave", "not announced, because members miss messages".to_owned(), true);
            self.report("close", "all ports".to_owned(), true);
            return Action::Close;
        }
        self.stage = Stage::Leaving;
        self.report("leave", "informs the members".to_owned(), false);
        Action::Leave
    }

    fn report(&mut self, step: &'static str, detail: String, done: bool) {
        self.steps.push(DrainStep { step, detail, done });
    }

    /// Reports the first progress at once. Later progress follows if it has changed, at most once
    /// per `REPORT_INTERVAL`.
    fn report_progress(&mut self, step: &'static str, progress: String, now: Time) {
        let due = self
            .reported
            .as_ref()
            .is_none_or(|(at, reported)| *reported != progress && now - *at >= REPORT_INTERVAL);
        if due {
            self.reported = Some((now, progress.clone()));
            self.report(step, progress, false);
        }
    }
}

#[cfg(test)]
mod tests;
