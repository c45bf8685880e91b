//! Reports that members send about their sessions, and the leader about members. Each is a
//! difference between local knowledge and the replicated state.
//!
//! Nothing remembers earlier reports. A lost report is made again at the next comparison, and a
//! repeated one changes nothing.
//!
//! No comparison can show that a session has ended, so `of_ended` reports it when it happens. If
//! that report is lost, the session's leases expire.

use std::collections::BTreeSet;

use waxwing_base::types::SessionId;

use super::command::{SessionReport, SessionStatus};
use super::records::{LeaseState, MemberAt, Owner};
use super::state::ControlState;

/// State of a session in a member's session table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionState {
    Attached {
        epoch: u64,
    },
    /// The connection is lost, but the session may resume.
    Lingering {
        epoch: u64,
    },
    /// The session has ended here, moved away, or was never here.
    Unknown,
}

/// Reports of member `me` about all sessions that hold leases.
pub fn of_sessions(
    state: &ControlState,
    me: &MemberAt,
    known: impl Fn(SessionId) -> SessionState,
) -> Vec<SessionReport> {
    state
        .lease_sessions()
        .filter_map(|session| of_session(state, me, session, known(session)))
        .collect()
}

/// The report about one session, if the replicated state differs from `known`.
pub fn of_session(
    state: &ControlState,
    me: &MemberAt,
    session: SessionId,
    known: SessionState,
) -> Option<SessionReport> {
    let (epoch, what) = state.leases_of(session).find_map(|(_, lease)| {
        let Owner::Session { epoch, at, .. } = &lease.owner else { return None };
        let (current, what, held) = match known {
            SessionState::Attached { epoch } => {
                (epoch, SessionStatus::Attached, LeaseState::Attached)
            }
            SessionState::Lingering { epoch } => (epoch, SessionStatus::Lost, LeaseState::Expiring),
            SessionState::Unknown => (*epoch, SessionStatus::Lost, LeaseState::Expiring),
        };
        // An older incarnation of this member had the same session table, or its process has ended.
        let is_mine = current == *epoch && at.name == me.name && at.incarnation <= me.incarnation;
        let is_known = lease.state == held && (*at == *me || held == LeaseState::Expiring);
        (current > *epoch || (is_mine && !is_known)).then_some((current, what))
    })?;
    Some(SessionReport { session, epoch, at: me.clone(), what })
}

/// The report about a session that has ended here at `epoch`.
pub fn of_ended(
    state: &ControlState,
    me: &MemberAt,
    session: SessionId,
    epoch: u64,
) -> Option<SessionReport> {
    let concerns = state.leases_of(session).any(|(_, lease)| match &lease.owner {
        Owner::Session { epoch: held, at, .. } => {
            epoch > *held || (epoch == *held && at.name == me.name)
        }
        Owner::Alone { .. } => false,
    });
    let what = SessionStatus::Ended;
    concerns.then(|| SessionReport { session, epoch, at: me.clone(), what })
}

/// Members that have attached leases but are down, as the leader sees it.
pub fn of_members(state: &ControlState, is_live: impl Fn(&MemberAt) -> bool) -> BTreeSet<MemberAt> {
    let attached = state.leases().filter(|(_, lease)| lease.state == LeaseState::Attached);
    let members = attached.filter_map(|(_, lease)| match &lease.owner {
        Owner::Session { at, .. } => Some(at),
        Owner::Alone { .. } => None,
    });
    members.filter(|at| !is_live(at)).cloned().collect()
}
