//! Reports to control what happened to sessions that hold leases.
//!
//! The task compares the session table with the local Raft state, but only for sessions that
//! changed in either. A lost report is sent again, because the two still differ.

use std::collections::HashSet;
use std::time::Duration;

use foldhash::fast::RandomState;
use waxwing_base::types::SessionId;
use waxwing_control::model::bounds::ITEMS_MAX;
use waxwing_control::model::command::SessionReport;
use waxwing_control::model::records::Owner;
use waxwing_control::model::reports::{SessionState, of_ended, of_session};
use waxwing_control::model::{Answer, Change, ControlState, MemberAt};
use waxwing_control::service::{ChangeCursor, ControlHandle};
use waxwing_runtime::log;
use waxwing_runtime::supervise::Shutdown;

use super::ChangeSet;
use crate::Broker;

/// Changes within this time are reported together.
const BATCH_TIME: Duration = Duration::from_millis(2);
/// The time until a failed report is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How many sessions without a lease may stay in `LeaseSessions::held`.
const STALE_MAX: usize = 1_024;

/// The author of these changes in the audit.
const AUTHOR: &str = "sessions";

/// Runs until the shutdown.
pub async fn report(broker: Broker, control: ControlHandle, shutdown: Shutdown) {
    let mut changes = control.changes();
    let mut reporter = Reporter { broker, control, seen: ChangeCursor::default() };
    let wake = reporter.broker.shared.table.lock().lease_sessions.wake.clone();
    loop {
        changes.mark_unchanged();
        let is_reported = tokio::select! {
            is_reported = reporter.once() => is_reported,
            () = shutdown.cancelled() => return,
        };
        tokio::select! {
            _ = changes.changed(), if is_reported => {}
            () = wake.notified(), if is_reported => {}
            () = tokio::time::sleep(RETRY_DELAY), if !is_reported => {}
            () = shutdown.cancelled() => return,
        }
        tokio::select! {
            () = tokio::time::sleep(BATCH_TIME) => {}
            () = shutdown.cancelled() => return,
        }
    }
}

struct Reporter {
    broker: Broker,
    control: ControlHandle,
    seen: ChangeCursor,
}

impl Reporter {
    /// Returns `false` if there is still something to report.
    async fn once(&mut self) -> bool {
        let changed = self.control.leases_since(&mut self.seen, |_| true);
        let ChangeSet { mut touched, ended } =
            self.broker.shared.table.lock().lease_sessions.take();
        match changed {
            None => {
                let lease_sessions: HashSet<SessionId, RandomState> =
                    self.control.read(|state| state.lease_sessions().collect());
                touched.extend(lease_sessions.iter().copied());
                self.broker.shared.table.lock().lease_sessions.set_held(lease_sessions);
            }
            Some(keys) => {
                let (owners, lease_sessions) = self.control.read(|state| {
                    let leases = keys.iter().filter_map(|key| state.lease(key));
                    let owners = leases.filter_map(|lease| match &lease.owner {
                        Owner::Session { id, .. } => Some(*id),
                        Owner::Alone { .. } => None,
                    });
                    (owners.collect::<Vec<_>>(), state.lease_sessions().len())
                });
                touched.extend(owners.iter().copied());
                let mut table = self.broker.shared.table.lock();
                table.lease_sessions.add_held(owners);
                let is_stale = table.lease_sessions.held.len() > lease_sessions + STALE_MAX;
                drop(table);
                if is_stale {
                    let lease_sessions =
                        self.control.read(|state| state.lease_sessions().collect());
                    self.broker.shared.table.lock().lease_sessions.set_held(lease_sessions);
                }
            }
        }
        self.send(ChangeSet { touched, ended }).await
    }

    async fn send(&self, changes: ChangeSet) -> bool {
        let me = self.control.me();
        let mut reports = Vec::new();
        let mut sessions = changes.sessions();
        // A hash set has no fixed order. Sorted reports make logs of a repeated run equal.
        sessions.sort();
        for part in sessions.chunks(ITEMS_MAX) {
            let known: Vec<SessionState> = {
                let table = self.broker.shared.table.lock();
                part.iter().map(|session| table.known(*session)).collect()
            };
            let part_reports = self.control.read(|state| {
                let each = part.iter().zip(known);
                let reports = each.filter_map(|(session, known)| {
                    let ended = changes.ended.get(session).copied();
                    report_of(state, &me, *session, known, ended)
                });
                reports.collect::<Vec<SessionReport>>()
            });
            reports.extend(part_reports);
        }
        let mut is_reported = true;
        for part in reports.chunks(ITEMS_MAX) {
            let result = self.control.change(AUTHOR, Change::Sessions(part.to_vec())).await;
            match result {
                Ok(Answer::Changed { .. }) => {}
                Ok(answer) => {
                    log::error!(?answer, "control refused a report about sessions of this node");
                }
                Err(error) => {
                    log::debug!(%error, "cannot report sessions to control; will retry");
                    is_reported = false;
                    break;
                }
            }
        }
        if !is_reported {
            self.broker.shared.table.lock().lease_sessions.restore(changes);
        }
        is_reported
    }
}

/// Returns the report about one session. If the session has returned since it ended, its present
/// state counts.
fn report_of(
    state: &ControlState,
    me: &MemberAt,
    session: SessionId,
    known: SessionState,
    ended: Option<u64>,
) -> Option<SessionReport> {
    match (known, ended) {
        (SessionState::Unknown, Some(epoch)) => of_ended(state, me, session, epoch),
        _ => of_session(state, me, session, known),
    }
}

impl ChangeSet {
    fn sessions(&self) -> Vec<SessionId> {
        let ended = self.ended.keys().filter(|session| !self.touched.contains(*session));
        self.touched.iter().chain(ended).copied().collect()
    }
}
