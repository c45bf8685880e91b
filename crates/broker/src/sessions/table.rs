//! The sessions and attachments of this node. `decisions` decides what happens to them, and this
//! module carries out its decisions.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::{Arc, Weak};

use parking_lot::MutexGuard;
use tokio::sync::Notify;
use waxwing_base::injected_bugs::{self, InjectedBug};
use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, SessionId, Time};
use waxwing_pubsub::split_map::SplitMap;
use waxwing_router::{
    AnnouncedSession, PageProbe, PageState, SessionDirectory, SessionKnown, SessionMoved,
};
use waxwing_runtime::supervise::blocking_if_large;

use crate::auth::http_writers::HttpWriters;
use crate::auth::revocation::ByKey;
use crate::lease_sessions::LeaseSessions;
use crate::sessions::decisions::{AttachmentId, Input, Output, Sessions};
use crate::sessions::departures::Departures;
use crate::sessions::late_ends::LateEnds;
use crate::sessions::servers::Servers;
use crate::sessions::state::{AttachmentState, ClientInfo};
use crate::sessions::users::Users;
use crate::usage::SessionPermit;
use crate::{AuthContext, BrokerError, BrokerInner, DisconnectReason};

#[derive(Debug, Default)]
pub(crate) struct Table {
    pub(crate) sessions: Sessions,
    /// Ordered, so that a pass can release the lock and continue later.
    pub(crate) attachments: BTreeMap<AttachmentId, Arc<AttachmentState>>,
    /// The attachments whose protocol needs keep-alives. Pages need none.
    pub(crate) kept_alive: BTreeSet<AttachmentId>,
    pub(crate) attachments_by_key: ByKey<AttachmentId>,
    /// The sessions of pages that have brought their own secret, also while they linger.
    pub(crate) announced: SplitMap<SessionId, AnnouncedSession>,
    /// The client of each session, lingering sessions included. Ordered, so that a list of some
    /// sessions doesn't visit the others.
    pub(crate) clients: BTreeMap<SessionId, Arc<ClientInfo>>,
    pub(crate) clients_by_key: ByKey<SessionId>,
    /// The sessions of `clients` by user.
    pub(crate) users: Users,
    pub(crate) servers: Servers,
    /// One permit per session of an authenticated client. Lingering sessions keep theirs, so that a
    /// client cannot exceed its quota by abandoning sessions.
    pub(crate) session_permits: SplitMap<SessionId, SessionPermit>,
    pub(crate) http_writers: HttpWriters,
    /// The number of attachments of each front.
    pub(crate) by_front: BTreeMap<&'static str, u64>,
    /// The number of attachments of each namespace.
    pub(crate) by_namespace: foldhash::HashMap<Namespace, u64>,
    /// When the key of each attachment expires.
    pub(crate) expiries: BTreeSet<(Time, AttachmentId)>,
    pub(crate) departures: Departures,
    pub(crate) lease_sessions: LeaseSessions,
    pub(crate) late_ends: LateEnds,
    /// Wakes the reaper. See `note_deadlines`.
    pub(crate) new_deadline: Arc<Notify>,
}

/// A change to an attachment, to apply when no lock is held.
#[derive(Debug)]
pub(crate) enum AttachmentEffect {
    ReceiveOnly(Arc<AttachmentState>),
    End(Arc<AttachmentState>, DisconnectReason),
    /// The client and the announcement of an ended session.
    Free(Option<Arc<ClientInfo>>, Option<AnnouncedSession>),
}

impl BrokerInner {
    /// All attachments in slices. The table is locked only while a slice is read.
    pub(crate) fn attachment_slices(&self) -> impl Iterator<Item = Vec<Arc<AttachmentState>>> {
        let mut after = AttachmentId(0);
        std::iter::from_fn(move || {
            let table = self.table.lock();
            let next = table.attachments.range((Excluded(after), Unbounded)).take(SLICE);
            let slice = Vec::from_iter(next.map(|(_, state)| state.clone()));
            after = slice.last()?.id;
            Some(slice)
        })
    }

    /// Like `attachment_slices`, for the selected ones of `Table::kept_alive`.
    pub(crate) fn kept_alive_slices(
        &self,
        is_selected: impl Fn(AttachmentId) -> bool,
    ) -> impl Iterator<Item = Vec<Arc<AttachmentState>>> {
        let mut after = AttachmentId(0);
        std::iter::from_fn(move || {
            let (table, mut slice, before) = (self.table.lock(), Vec::new(), after);
            for id in table.kept_alive.range((Excluded(after), Unbounded)).take(SLICE) {
                slice.extend(is_selected(*id).then(|| table.attachments[id].clone()));
                after = *id;
            }
            (after != before).then_some(slice)
        })
    }

    /// Visits all attachments without the table's lock. Other tasks continue on another thread.
    pub(crate) fn each_attachment(&self, visit: impl FnMut(Arc<AttachmentState>)) {
        let len = self.table.lock().attachments.len();
        blocking_if_large(len, || self.attachment_slices().flatten().for_each(visit));
    }

    /// Looks the ids up in the table, with one lock for each slice.
    pub(crate) fn look_up<I: Copy, T>(
        &self,
        ids: &[I],
        find: impl Fn(&Table, I) -> Option<T>,
    ) -> Vec<T> {
        let mut found = Vec::with_capacity(ids.len());
        for slice in ids.chunks(SLICE) {
            let table = self.table.lock();
            found.extend(slice.iter().filter_map(|id| find(&table, *id)));
            MutexGuard::unlock_fair(table);
        }
        found
    }

    /// The attachments of a session that the table has not closed.
    pub(crate) fn attachments_of(&self, session: SessionId) -> Vec<Arc<AttachmentState>> {
        let table = self.table.lock();
        let ids = table.sessions.view(session).into_iter().flat_map(|it| [it.attachment, it.older]);
        ids.filter_map(|id| table.attachments.get(&id?).cloned()).collect()
    }

    /// Applies an input to the session table and returns the outputs. Outputs that need no waiting
    /// are carried out already.
    pub(crate) fn decide(&self, input: Input) -> Vec<Output> {
        self.decide_if(input, |_| true)
    }

    /// Like `decide`, but does nothing unless `condition` is true for the table.
    pub(crate) fn decide_if(
        &self,
        input: Input,
        condition: impl FnOnce(&Table) -> bool,
    ) -> Vec<Output> {
        let now = self.clock.now();
        let mut table = self.table.lock();
        if !condition(&table) {
            return Vec::new();
        }
        let outputs = table.handle(input, now);
        let effects = table.effects(&outputs);
        self.notify_replicator(&outputs);
        drop(table);
        apply_effects(effects);
        outputs
    }

    /// Reports moved and ended sessions to the replicator, which keeps their presences. The caller
    /// holds the table's lock, or uses `LateEnds`. Otherwise an end could remove what the next
    /// attachment of the session owns.
    pub(crate) fn notify_replicator(&self, outputs: &[Output]) {
        for output in outputs {
            match *output {
                Output::Ended { .. } if injected_bugs::is(InjectedBug::EndUnreported) => {}
                Output::Elsewhere { session, .. } if injected_bugs::is(InjectedBug::MoveEnds) => {
                    self.replicator.ended(session);
                }
                Output::Ended { session, epoch, requested: true } => {
                    self.replicator.ended_everywhere(session, epoch);
                }
                Output::Ended { session, .. } => self.replicator.ended(session),
                Output::Elsewhere { session, epoch } => self.replicator.moved(session, epoch),
                _ => {}
            }
        }
    }

    pub(crate) async fn announce(&self, outputs: &[Output]) {
        for output in outputs {
            if let Output::Announce(moved) = output {
                self.router.session_moved(*moved, false).await;
            }
        }
    }
}

impl Table {
    /// Changes the session table. All changes go through here, so that those of sessions with
    /// leases are noted. It also wakes the reaper if the table has any deadline.
    pub(crate) fn handle(&mut self, input: Input, now: Time) -> Vec<Output> {
        self.late_ends.wait_for(input.session());
        let session = (!self.lease_sessions.is_empty()).then(|| self.sessions.session_of(&input));
        let outputs = self.sessions.handle(input, now);
        if let Some(session) = session {
            self.lease_sessions.note(session, &outputs);
        }
        self.note_deadlines();
        outputs
    }

    /// Replaces the client of a session. Returns the earlier one, to drop without the lock.
    pub(crate) fn set_client(
        &mut self,
        session: SessionId,
        info: &Arc<ClientInfo>,
    ) -> Option<Arc<ClientInfo>> {
        let before = self.clients.insert(session, info.clone());
        // The next page of a tab usually has the same user.
        if before.as_ref().is_none_or(|before| !before.auth.is_same_client(&info.auth)) {
            self.remove_from_indexes(session, before.as_deref());
            self.clients_by_key.insert(&info.auth, session);
            self.users.insert(&info.auth, session);
        }
        before
    }

    fn remove_from_indexes(&mut self, session: SessionId, info: Option<&ClientInfo>) {
        if let Some(info) = info {
            self.clients_by_key.remove(&info.auth, session);
            self.users.remove(&info.auth, session);
        }
    }

    /// Counts an attachment of this client. `is_attached` is `false` when it ends.
    pub(crate) fn count_attached(&mut self, info: &ClientInfo, is_attached: bool) {
        let of_front = self.by_front.entry(info.front()).or_default();
        let of_namespace = self.by_namespace.entry(info.auth.namespace().clone()).or_default();
        if is_attached {
            *of_front += 1;
            *of_namespace += 1;
        } else {
            *of_front -= 1;
            *of_namespace -= 1;
            if *of_namespace == 0 {
                self.by_namespace.remove(info.auth.namespace());
            }
        }
        if let Some(usage) = info.auth.usage() {
            usage.count_attached(info.front(), is_attached);
        }
    }

    /// Counts the session against its quota, once for all its attachments, until nothing of it is
    /// left on this node.
    pub(crate) fn acquire_session_permit(
        &mut self,
        session: SessionId,
        auth: &AuthContext,
    ) -> Result<(), BrokerError> {
        if let Some(usage) = auth.usage()
            && self.session_permits.get(&session).is_none()
        {
            self.session_permits.insert(session, usage.acquire_session()?);
        }
        Ok(())
    }

    pub(crate) fn effects(&mut self, outputs: &[Output]) -> Vec<AttachmentEffect> {
        let mut effects = Vec::new();
        for output in outputs {
            match output {
                Output::ReceiveOnly(id) => {
                    effects.extend(
                        self.attachments.get(id).cloned().map(AttachmentEffect::ReceiveOnly),
                    );
                }
                Output::Close { attachment, why } => {
                    let state = self.attachments.get(attachment).cloned();
                    effects.extend(state.map(|state| AttachmentEffect::End(state, (*why).into())));
                }
                Output::Gone(session) => {
                    let info = self.clients.remove(session);
                    self.remove_from_indexes(*session, info.as_deref());
                    self.session_permits.remove(session);
                    self.servers.by_session.remove(session);
                    effects.push(AttachmentEffect::Free(info, self.announced.remove(session)));
                }
                Output::Ended { session, .. } => self.http_writers.forget(*session),
                Output::QueryPeers { .. }
                | Output::Announce(_)
                | Output::Welcome { .. }
                | Output::Elsewhere { .. }
                | Output::Known(_) => {}
            }
        }
        effects
    }
}

pub(crate) fn apply_effects(effects: Vec<AttachmentEffect>) {
    for effect in effects {
        match effect {
            AttachmentEffect::ReceiveOnly(state) => state.set_receive_only(),
            AttachmentEffect::End(state, reason) => state.end(reason),
            AttachmentEffect::Free(client, announced) => drop((client, announced)),
        }
    }
}

/// Answers the router's requests about sessions. The reference is weak, because the broker owns the
/// router.
pub(crate) struct Directory(pub(crate) Weak<BrokerInner>);

impl SessionDirectory for Directory {
    fn moved(&self, moved: SessionMoved) -> SessionKnown {
        let Some(shared) = self.0.upgrade() else { return SessionKnown::default() };
        let outputs = shared.decide(Input::Moved(moved));
        let known = outputs.iter().find_map(|output| match output {
            Output::Known(known) => Some(*known),
            _ => None,
        });
        known.unwrap_or_default()
    }

    fn probe_page(&self, probe: PageProbe) -> (SessionKnown, PageState) {
        self.0.upgrade().map(|shared| shared.probe_page(probe)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;
    use waxwing_base::types::SessionId;
    use waxwing_rights::development;
    use waxwing_runtime::supervise::Clock;

    use super::Table;
    use crate::sessions::decisions::Output;
    use crate::sessions::state::ClientInfo;
    use crate::{Authenticator, View};

    fn client(user: &str) -> Arc<ClientInfo> {
        let authenticator = Authenticator::new(Some(development::policy().into()), Clock::new());
        let token = development::token(user, u64::from(u32::MAX));
        Arc::new(ClientInfo {
            auth: authenticator.authenticate("web", Some(token.as_bytes()), None).unwrap(),
            ends: None,
            client: Mutex::default(),
            address: Box::default(),
            since_ms: 0,
        })
    }

    #[test]
    fn users_follow_the_clients_of_sessions() {
        let (mut table, [a, b]) = (Table::default(), [1, 2].map(|n| SessionId([n; 16])));
        let [guest, ann] = ["", "ann"].map(client);
        table.set_client(a, &guest);
        assert_eq!(table.users.count(&View::All), 0);
        // The guest logs in as `ann`, and opens another page.
        table.set_client(a, &ann);
        table.set_client(b, &ann);
        assert_eq!(table.users.count(&View::All), 1);
        // A lingering session keeps its client until nothing of it is left.
        table.count_attached(&ann, true);
        table.count_attached(&ann, false);
        assert_eq!((table.users.count(&View::All), table.by_namespace.len()), (1, 0));
        table.effects(&[Output::Gone(a)]);
        assert_eq!(table.users.sessions(&View::All, "ann"), [b]);
        table.effects(&[Output::Gone(b)]);
        assert_eq!((table.users.count(&View::All), table.clients.len()), (0, 0));
        assert!(table.clients_by_key.affected(None).is_empty());
    }
}
