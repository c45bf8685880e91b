//! Writers that keep presences over HTTP, without a session. When a writer's key expires or is
//! revoked, its presences end too.
//!
//! The table is used only if the node requires keys. It drops a writer when the writer's presence
//! ends. It receives no report when a session or another node takes the presence over. So each put
//! also checks a few other writers. Their number therefore stays close to the number of presences,
//! and no put visits all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_control::model::AccessChange;

use crate::AuthContext;
use crate::auth::revocation::ByKey;

/// How many writers each put checks. Writers without a presence are then at most a third of the
/// others, apart from recent takeovers.
const CHECKS_PER_PUT: usize = 4;

#[derive(Debug, Default)]
pub(crate) struct HttpWriters {
    by_session: BTreeMap<SessionId, HttpWriter>,
    by_key: ByKey<SessionId>,
    due: BTreeSet<(Time, SessionId)>,
    /// The writer that was checked last.
    last_checked: Option<SessionId>,
}

#[derive(Debug)]
struct HttpWriter {
    auth: AuthContext,
    due: Time,
    shard: u8,
    /// Whether the key expires at `due`. Otherwise the presence ends then, and the replicator ends
    /// it itself.
    is_auth_expired: bool,
}

/// A new presence in `shard`. It ends at `until`, or earlier if the key expires.
#[derive(Debug)]
pub(crate) struct WriterEntry {
    pub(crate) shard: usize,
    pub(crate) auth: AuthContext,
    pub(crate) until: Time,
    pub(crate) auth_expires_at: Option<Time>,
}

impl HttpWriters {
    pub(crate) fn put(&mut self, session: SessionId, put: WriterEntry) {
        self.forget(session);
        let WriterEntry { shard, auth, until, auth_expires_at } = put;
        let auth_expires_at = auth_expires_at.filter(|ends| *ends < until);
        let (due, is_auth_expired) = (auth_expires_at.unwrap_or(until), auth_expires_at.is_some());
        self.due.insert((due, session));
        self.by_key.insert(&auth, session);
        let writer = HttpWriter { auth, due, shard: shard as u8, is_auth_expired };
        self.by_session.insert(session, writer);
    }

    /// Checks the next few writers, and drops those without a presence.
    pub(crate) fn forget_idle(&mut self, has_presence: impl Fn(SessionId, usize) -> bool) {
        let from = self.last_checked.map_or(Bound::Unbounded, Bound::Excluded);
        let next = self.by_session.range((from, Bound::Unbounded)).take(CHECKS_PER_PUT);
        let checked: Vec<_> = next.map(|(id, writer)| (*id, usize::from(writer.shard))).collect();
        // After the last writer, the first one follows.
        self.last_checked =
            checked.last().map(|(id, _)| *id).filter(|_| checked.len() == CHECKS_PER_PUT);
        for (session, shard) in checked {
            if !has_presence(session, shard) {
                self.forget(session);
            }
        }
    }

    pub(crate) fn forget(&mut self, session: SessionId) {
        self.take(session);
    }

    fn take(&mut self, session: SessionId) -> Option<HttpWriter> {
        let writer = self.by_session.remove(&session)?;
        self.due.remove(&(writer.due, session));
        self.by_key.remove(&writer.auth, session);
        Some(writer)
    }

    pub(crate) fn has_deadlines(&self) -> bool {
        !self.due.is_empty()
    }

    pub(crate) fn has_due(&self, now: Time) -> bool {
        self.due.first().is_some_and(|(due, _)| *due <= now)
    }

    /// Drops a slice of the writers that are due. Returns those whose key has expired.
    pub(crate) fn take_expired(&mut self, now: Time) -> Vec<SessionId> {
        let mut expired = Vec::new();
        for _ in 0..SLICE {
            let Some(&(_, session)) = self.due.first().filter(|(due, _)| *due <= now) else {
                break;
            };
            self.due.pop_first();
            let writer = self.take(session);
            expired.extend(writer.filter(|writer| writer.is_auth_expired).map(|_| session));
        }
        expired
    }

    /// See `ByKey::affected`.
    pub(crate) fn affected(&self, changes: Option<&BTreeSet<AccessChange>>) -> Vec<SessionId> {
        self.by_key.affected(changes)
    }

    /// The writers with a token of this user.
    pub(crate) fn of_user(&self, namespace: &Namespace, user: &str) -> Vec<SessionId> {
        let is_own =
            |id: &SessionId| self.auth_of(*id).is_some_and(|it| it.subject() == Some(user));
        self.by_key.with_tokens(namespace).filter(is_own).collect()
    }

    /// The context of the latest put.
    pub(crate) fn auth_of(&self, session: SessionId) -> Option<&AuthContext> {
        self.by_session.get(&session).map(|writer| &writer.auth)
    }
}

#[cfg(test)]
mod tests {
    use waxwing_base::types::{Namespace, SessionId, Time};

    use super::{HttpWriters, WriterEntry};
    use crate::AuthContext;

    fn session(n: u32) -> SessionId {
        let mut id = [0; 16];
        // Real ids are hashes, so they are not in order either.
        id[..4].copy_from_slice(&n.wrapping_mul(0x9e37_79b1).to_be_bytes());
        SessionId(id)
    }

    fn put(until_ms: u64, auth_expires_ms: Option<u64>) -> WriterEntry {
        let auth = AuthContext::anonymous(Namespace::default());
        let (until, auth_expires_at) =
            (Time::from_millis(until_ms), auth_expires_ms.map(Time::from_millis));
        WriterEntry { shard: 3, auth, until, auth_expires_at }
    }

    #[test]
    fn later_put_replaces_key_expiry() {
        let (mut http_writers, at) = (HttpWriters::default(), Time::from_millis);
        http_writers.put(session(1), put(50, Some(20)));
        http_writers.put(session(2), put(30, Some(40)));
        http_writers.put(session(3), put(50, Some(20)));
        http_writers.put(session(4), put(50, Some(20)));
        http_writers.put(session(1), put(50, Some(60)));
        http_writers.forget(session(4));
        assert_eq!(http_writers.take_expired(at(19)), []);
        assert_eq!(http_writers.take_expired(at(20)), [session(3)]);
        assert_eq!(http_writers.by_session.len(), 2);
        assert_eq!(http_writers.take_expired(at(100)), []);
        assert_eq!((http_writers.by_session.len(), http_writers.due.len()), (0, 0));
    }

    #[test]
    fn puts_drop_writers_without_presence() {
        let mut http_writers = HttpWriters::default();
        let (mut most, kept) = (0, 50);
        for n in 0..2_000 {
            http_writers.put(session(n), put(3_600_000, None));
            // The first writers keep their presences. All others lose theirs to a takeover at once.
            http_writers.forget_idle(|id, shard| {
                assert_eq!(shard, 3);
                (0..kept).any(|n| session(n) == id) || session(n) == id
            });
            most = most.max(http_writers.by_session.len());
        }
        assert!(most <= kept as usize * 4 / 3 + 4, "{most}");
        assert!((0..kept).all(|n| http_writers.auth_of(session(n)).is_some()));
        assert_eq!(http_writers.due.len(), http_writers.by_session.len());
    }
}
