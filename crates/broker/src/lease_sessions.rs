//! Changes of sessions that hold leases. The node reports them to control.
//!
//! The local Raft state tells which sessions hold leases. Sessions that are acquiring a lease count
//! too. All other sessions cost one lookup. A session that changes twice is noted once, which
//! bounds the notes.

pub(crate) mod reports;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use foldhash::fast::RandomState;
use tokio::sync::Notify;
use waxwing_base::types::SessionId;
use waxwing_control::model::reports::SessionState;

use crate::error::SessionNotHere;
use crate::sessions::decisions::Output;
use crate::sessions::open::parse_token;
use crate::{AuthContext, Broker, BrokerError, BrokerInner, Table};

#[derive(Debug, Default)]
pub(crate) struct LeaseSessions {
    held: HashSet<SessionId, RandomState>,
    acquiring: HashMap<SessionId, PendingAcquire, RandomState>,
    changes: ChangeSet,
    wake: Arc<Notify>,
}

/// What happened since the last `take`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ChangeSet {
    pub(crate) touched: HashSet<SessionId, RandomState>,
    /// Each ended session, with its last epoch.
    pub(crate) ended: HashMap<SessionId, u64, RandomState>,
}

/// A session with requests to acquire a lease.
#[derive(Debug, Default)]
struct PendingAcquire {
    calls: usize,
    /// The epoch of the session if it ended meanwhile. A lease that is granted later must be
    /// released.
    ended: Option<u64>,
}

impl LeaseSessions {
    /// Whether no session holds or acquires a lease.
    pub(crate) fn is_empty(&self) -> bool {
        self.held.is_empty() && self.acquiring.is_empty()
    }

    fn concerns(&self, session: SessionId) -> bool {
        self.held.contains(&session) || self.acquiring.contains_key(&session)
    }

    /// Notes a change of `session`, and of each session that `outputs` end.
    pub(crate) fn note(&mut self, session: Option<SessionId>, outputs: &[Output]) {
        let mut has_changes = false;
        if let Some(session) = session
            && self.concerns(session)
        {
            has_changes |= self.changes.touched.insert(session);
        }
        for output in outputs {
            let Output::Ended { session, epoch, requested } = *output else { continue };
            if !self.concerns(session) {
                continue;
            }
            has_changes = true;
            if !requested {
                // The client may not know it yet, and rely on the TTL. So its leases run out, as
                // after a lost connection.
                self.changes.touched.insert(session);
                continue;
            }
            self.changes.ended.insert(session, epoch);
            if let Some(acquiring) = self.acquiring.get_mut(&session) {
                acquiring.ended = Some(epoch);
            }
        }
        if has_changes {
            self.wake.notify_one();
        }
    }

    fn begin_acquire(&mut self, session: SessionId) {
        self.acquiring.entry(session).or_default().calls += 1;
    }

    /// Call this for a granted and for a refused lease.
    fn end_acquire(&mut self, session: SessionId) {
        let Some(acquiring) = self.acquiring.get_mut(&session) else { return };
        acquiring.calls -= 1;
        let ended = acquiring.ended;
        if acquiring.calls == 0 {
            self.acquiring.remove(&session);
        }
        self.held.insert(session);
        self.changes.touched.insert(session);
        if let Some(epoch) = ended {
            self.changes.ended.insert(session, epoch);
        }
        self.wake.notify_one();
    }

    fn take(&mut self) -> ChangeSet {
        std::mem::take(&mut self.changes)
    }

    /// Puts back changes that could not be reported. Newer changes take precedence.
    fn restore(&mut self, changes: ChangeSet) {
        self.changes.touched.extend(changes.touched);
        for (session, epoch) in changes.ended {
            self.changes.ended.entry(session).or_insert(epoch);
        }
    }

    fn add_held(&mut self, sessions: impl IntoIterator<Item = SessionId>) {
        self.held.extend(sessions);
    }

    /// Replaces the set of sessions that hold leases.
    fn set_held(&mut self, sessions: HashSet<SessionId, RandomState>) {
        self.held = sessions;
    }
}

/// A session that is attached here and acquires a lease. Until the guard is dropped, the changes of
/// the session are noted.
#[derive(Debug)]
pub struct LeaseSessionGuard {
    shared: Arc<BrokerInner>,
    session: SessionId,
    epoch: u64,
}

impl LeaseSessionGuard {
    pub const fn session(&self) -> SessionId {
        self.session
    }

    /// The epoch of the session's attachment here.
    pub const fn epoch(&self) -> u64 {
        self.epoch
    }
}

impl Drop for LeaseSessionGuard {
    fn drop(&mut self) {
        self.shared.table.lock().lease_sessions.end_acquire(self.session);
    }
}

impl Broker {
    /// Returns the session with this resume token in the client's namespace. Fails unless the
    /// session is attached to this node.
    pub fn guard_lease_session(
        &self,
        auth: &AuthContext,
        token: &[u8],
    ) -> Result<LeaseSessionGuard, BrokerError> {
        let session = self.session_of_token(auth, token)?;
        let mut table = self.shared.table.lock();
        let view = table
            .sessions
            .view(session)
            .ok_or(BrokerError::SessionNotHere(SessionNotHere::Unknown))?;
        if view.attachment.is_none() {
            let why = if view.lingering { SessionNotHere::Lost } else { SessionNotHere::Elsewhere };
            return Err(BrokerError::SessionNotHere(why));
        }
        table.lease_sessions.begin_acquire(session);
        drop(table);
        Ok(LeaseSessionGuard { shared: self.shared.clone(), session, epoch: view.epoch })
    }

    /// Returns the session with this resume token, on whichever node it is.
    pub fn session_of_token(
        &self,
        auth: &AuthContext,
        token: &[u8],
    ) -> Result<SessionId, BrokerError> {
        Ok(parse_token(token)?.session_id(auth.namespace()))
    }
}

impl Table {
    /// The session's state as control receives it.
    fn known(&self, session: SessionId) -> SessionState {
        match self.sessions.view(session) {
            Some(view) if view.attachment.is_some() => SessionState::Attached { epoch: view.epoch },
            Some(view) if view.lingering => SessionState::Lingering { epoch: view.epoch },
            _ => SessionState::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::SessionId;

    use super::{ChangeSet, LeaseSessions};
    use crate::sessions::decisions::Output;

    fn session(n: u8) -> SessionId {
        SessionId([n; 16])
    }

    fn ended(n: u8, epoch: u64) -> Output {
        Output::Ended { session: session(n), epoch, requested: true }
    }

    fn changes(touched: &[u8], ended: &[(u8, u64)]) -> ChangeSet {
        ChangeSet {
            touched: touched.iter().copied().map(session).collect(),
            ended: ended.iter().map(|(n, epoch)| (session(*n), *epoch)).collect(),
        }
    }

    #[test]
    fn only_sessions_with_leases_are_noted() {
        let mut lease_sessions = LeaseSessions::default();
        lease_sessions.note(Some(session(1)), &[ended(1, 1), ended(2, 1)]);
        assert!(lease_sessions.is_empty() && lease_sessions.take() == ChangeSet::default());
        lease_sessions.add_held([session(1)]);
        lease_sessions.note(Some(session(2)), &[ended(2, 1)]);
        assert_eq!(lease_sessions.take(), ChangeSet::default());
        lease_sessions.note(Some(session(1)), &[]);
        // A tick ends sessions without naming one.
        lease_sessions.note(None, &[ended(1, 7), ended(2, 7)]);
        assert_eq!(lease_sessions.take(), changes(&[1], &[(1, 7)]));
        lease_sessions.set_held([session(2)].into_iter().collect());
        lease_sessions.note(Some(session(1)), &[]);
        assert_eq!(lease_sessions.take(), ChangeSet::default());
    }

    #[test]
    fn end_during_acquire_is_noted_again_afterwards() {
        let mut lease_sessions = LeaseSessions::default();
        lease_sessions.begin_acquire(session(1));
        lease_sessions.begin_acquire(session(1));
        lease_sessions.note(Some(session(1)), &[ended(1, 3)]);
        assert_eq!(lease_sessions.take(), changes(&[1], &[(1, 3)]));
        lease_sessions.end_acquire(session(1));
        assert_eq!(lease_sessions.take(), changes(&[1], &[(1, 3)]));
        lease_sessions.end_acquire(session(1));
        assert_eq!(lease_sessions.take(), changes(&[1], &[(1, 3)]));
        assert!(lease_sessions.acquiring.is_empty());
    }

    #[test]
    fn restored_changes_keep_newer_ones() {
        let mut lease_sessions = LeaseSessions::default();
        lease_sessions.add_held([session(1), session(2)]);
        lease_sessions.note(Some(session(1)), &[ended(1, 3), ended(2, 1)]);
        let lost = lease_sessions.take();
        lease_sessions.note(None, &[ended(1, 5)]);
        lease_sessions.restore(lost);
        assert_eq!(lease_sessions.take(), changes(&[1], &[(1, 5), (2, 1)]));
    }
}
