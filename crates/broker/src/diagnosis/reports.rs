//! Session reports for operators.

use std::ops::Bound;
use std::sync::Arc;

use parking_lot::Mutex;
use waxwing_base::types::{Namespace, SessionId};
use waxwing_pubsub::mailbox::MailboxReport;

use crate::sessions::decisions::SessionView;
use crate::sessions::servers::Server;
use crate::sessions::state::{AttachmentState, ClientInfo};
use crate::{Broker, BrokerError, BrokerInner, Table, View};

/// The maximum number of topics, and of patterns, in the description of a session.
const NAMES_MAX: usize = 1_000;

/// The number of sessions that a list visits under one lock.
const VISITED_AT_ONCE: usize = 1_000;

/// Selects sessions.
#[derive(Debug, Clone, Default)]
pub struct SessionFilter {
    /// Only sessions whose mailbox is over half full.
    pub slow: bool,
    /// Only sessions of this front. Empty for all fronts.
    pub front: String,
    /// Only sessions with a higher id. The total includes the others.
    pub after: Option<SessionId>,
    pub limit: usize,
}

#[derive(Debug, Clone)]
pub struct SessionReport {
    pub id: SessionId,
    pub namespace: Namespace,
    pub front: &'static str,
    pub client: String,
    /// The name of the application server. Empty for other clients.
    pub name: String,
    /// The group that the session is a member of, or empty.
    pub group: String,
    /// Different presence keys of a server's session.
    pub users: u64,
    pub address: String,
    pub attached: bool,
    pub epoch: u64,
    /// When the latest attachment here began, in Unix time.
    pub since_ms: u64,
    pub subscriptions: usize,
    pub mailbox: MailboxReport,
    /// The first `NAMES_MAX` topics. Only `Broker::describe` returns topics and patterns.
    pub topics: Vec<String>,
    pub patterns: Vec<String>,
}

impl Broker {
    /// Returns the matching sessions in order of id, and how many sessions match in total. Visits
    /// only the returned sessions if the filter includes all sessions.
    pub fn list(&self, filter: &SessionFilter, view: &View) -> (Vec<SessionReport>, u64) {
        let mut listing = Listing::new(filter, view);
        while listing.visit_next(&self.shared.table) {}
        listing.found.iter_mut().for_each(|report| self.shared.count_users(report));
        (listing.found, listing.total)
    }

    /// Like `list`, but yields to other tasks.
    pub async fn list_in_parts(
        &self,
        filter: &SessionFilter,
        view: &View,
    ) -> (Vec<SessionReport>, u64) {
        let mut listing = Listing::new(filter, view);
        while listing.visit_next(&self.shared.table) {
            tokio::task::yield_now().await;
        }
        for report in &mut listing.found {
            self.shared.count_users(report);
            tokio::task::coop::consume_budget().await;
        }
        (listing.found, listing.total)
    }

    /// A session outside the view is unknown.
    pub fn describe(&self, id: &str, view: &View) -> Result<SessionReport, BrokerError> {
        let session = SessionId::parse(id);
        let row = session.and_then(|session| self.shared.table.lock().row(session));
        let Some(row) = row.filter(|row| row.is_in(view)) else {
            return Err(BrokerError::UnknownSession(id.chars().take(64).collect()));
        };
        let (topics, patterns) = row.names(NAMES_MAX);
        let mut report = SessionReport { topics, patterns, ..row.report() };
        self.shared.count_users(&mut report);
        Ok(report)
    }
}

impl BrokerInner {
    pub(crate) fn count_users(&self, report: &mut SessionReport) {
        if !report.name.is_empty() {
            report.users = self.replicator.users_of(report.id);
        }
    }
}

/// A list that is being made.
struct Listing<'a> {
    filter: &'a SessionFilter,
    view: &'a View,
    /// Whether every session matches.
    includes_all: bool,
    found: Vec<SessionReport>,
    total: u64,
    /// The last session that was visited, or the one that the list begins after.
    visited: Option<SessionId>,
}

impl<'a> Listing<'a> {
    fn new(filter: &'a SessionFilter, view: &'a View) -> Self {
        let includes_all = !filter.slow && filter.front.is_empty() && *view == View::All;
        // The total of some sessions is known only after a visit to all.
        let visited = filter.after.filter(|_| includes_all);
        Self { filter, view, includes_all, found: Vec::new(), total: 0, visited }
    }

    /// Returns `false` if the list is complete.
    fn visit_next(&mut self, table: &Mutex<Table>) -> bool {
        let SessionFilter { after, limit, .. } = *self.filter;
        let includes_all = self.includes_all;
        let left = limit - self.found.len();
        let most = if includes_all { left.min(VISITED_AT_ONCE) } else { VISITED_AT_ONCE };
        let (ids, rows, count) = {
            let table = table.lock();
            let from = self.visited.map_or(Bound::Unbounded, Bound::Excluded);
            let next = table.clients.range((from, Bound::Unbounded)).take(most);
            let ids: Vec<SessionId> = next.map(|(id, _)| *id).collect();
            let rows: Vec<Row> = ids.iter().filter_map(|id| table.row(*id)).collect();
            (ids, rows, table.clients.len() as u64)
        };
        let matching: Vec<&Row> =
            rows.iter().filter(|row| row.is_in(self.view) && self.filter.matches(row)).collect();
        self.total = if includes_all { count } else { self.total + matching.len() as u64 };
        let listed = matching.into_iter().filter(|row| after.is_none_or(|after| row.id > after));
        self.found.extend(listed.take(left).map(Row::report));
        self.visited = ids.last().copied().or(self.visited);
        ids.len() == most && !(includes_all && self.found.len() == limit)
    }
}

/// A session and its client. Reading it needs no lock of the table.
pub(crate) struct Row {
    id: SessionId,
    view: SessionView,
    pub(crate) info: Arc<ClientInfo>,
    /// `None` if the session has no attachment here.
    pub(crate) state: Option<Arc<AttachmentState>>,
    server: Option<Arc<Server>>,
}

impl Table {
    pub(crate) fn row(&self, id: SessionId) -> Option<Row> {
        let view = self.sessions.view(id)?;
        let state =
            view.attachment.or(view.older).and_then(|at| self.attachments.get(&at)).cloned();
        let info = state.as_ref().map(|state| state.info());
        let info = info.or_else(|| self.clients.get(&id).cloned())?;
        Some(Row { id, view, info, state, server: self.servers.by_session.get(&id).cloned() })
    }
}

impl Row {
    fn is_in(&self, view: &View) -> bool {
        view.includes(self.info.auth.namespace())
    }

    fn mailbox(&self) -> MailboxReport {
        self.state.as_ref().map(|state| state.mailbox.report()).unwrap_or_default()
    }

    /// The first `most` topics and patterns, sorted.
    pub(crate) fn names(&self, most: usize) -> (Vec<String>, Vec<String>) {
        let Some(state) = &self.state else { return (Vec::new(), Vec::new()) };
        let text = |glob: &[u8]| String::from_utf8_lossy(glob).into_owned();
        let held = state.mailbox.subscriptions.lock();
        let mut topics: Vec<_> = held.topics.iter().take(most).map(ToString::to_string).collect();
        let mut patterns: Vec<_> =
            held.patterns.iter().take(most).map(|pattern| text(&pattern.glob)).collect();
        drop(held);
        topics.sort();
        patterns.sort();
        (topics, patterns)
    }

    pub(crate) fn report(&self) -> SessionReport {
        let server = self.server.as_deref();
        SessionReport {
            id: self.id,
            name: server.map(|it| it.name.to_string()).unwrap_or_default(),
            group: server
                .and_then(|it| it.group.get())
                .map(ToString::to_string)
                .unwrap_or_default(),
            users: 0,
            namespace: self.info.auth.namespace().clone(),
            front: self.info.front(),
            client: String::from(&**self.info.client.lock()),
            address: String::from(&*self.info.address),
            attached: self.view.attachment.is_some() || self.view.older.is_some(),
            epoch: self.view.epoch,
            since_ms: self.info.since_ms,
            subscriptions: self
                .state
                .as_ref()
                .map_or(0, |state| state.mailbox.subscriptions.lock().len()),
            mailbox: self.mailbox(),
            topics: Vec::new(),
            patterns: Vec::new(),
        }
    }
}

impl SessionFilter {
    fn matches(&self, row: &Row) -> bool {
        if !self.front.is_empty() && self.front != row.info.front() {
            return false;
        }
        if !self.slow {
            return true;
        }
        let mailbox = row.mailbox();
        mailbox.bytes > mailbox.limit / 2
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use waxwing_base::types::Time;

    use super::*;
    use crate::AuthContext;
    use crate::sessions::decisions::{AttachmentId, Hello, Input};

    /// A table with sessions of two fronts by turns, in the order of their ids.
    fn table(count: u16) -> Mutex<Table> {
        let mut table = Table::default();
        for n in 0..count {
            let session = session(n);
            let front = if n % 2 == 0 { "grpc" } else { "redis" };
            let info = ClientInfo {
                auth: AuthContext { front, ..AuthContext::anonymous(Namespace::default()) },
                ends: None,
                client: Mutex::default(),
                address: Box::default(),
                since_ms: 0,
            };
            table.set_client(session, &Arc::new(info));
            let hello = Hello {
                session,
                namespace: Namespace::default(),
                attachment: AttachmentId(n.into()),
                epoch: 0,
                linger: Duration::ZERO,
                overlap: false,
                fresh: true,
            };
            let _ = table.handle(Input::Hello(hello), Time::ZERO);
        }
        Mutex::new(table)
    }

    fn session(n: u16) -> SessionId {
        let mut id = [0; 16];
        id[..2].copy_from_slice(&n.to_be_bytes());
        SessionId(id)
    }

    #[test]
    fn list_starts_after_session_and_counts_all() {
        let table = table(2_500);
        for (front, after, limit, expected) in [
            ("", None, 3, vec![0, 1, 2]),
            ("", Some(1_999), 2, vec![2_000, 2_001]),
            ("", Some(2_497), 5, vec![2_498, 2_499]),
            ("redis", None, 2, vec![1, 3]),
            ("redis", Some(2_400), 2, vec![2_401, 2_403]),
            ("http", None, 2, vec![]),
        ] {
            let (front, after) = (front.to_owned(), after.map(session));
            let filter = SessionFilter { slow: false, front, after, limit };
            let mut listing = Listing::new(&filter, &View::All);
            while listing.visit_next(&table) {}
            let found: Vec<SessionId> = listing.found.iter().map(|report| report.id).collect();
            assert_eq!(found, expected.into_iter().map(session).collect::<Vec<_>>(), "{filter:?}");
            let total = match &filter.front[..] {
                "" => 2_500,
                "redis" => 1_250,
                _ => 0,
            };
            assert_eq!(listing.total, total, "{filter:?}");
        }
    }

    #[test]
    fn list_of_all_visits_only_returned_sessions() {
        let table = table(2_500);
        let filter = SessionFilter { limit: 1_200, ..SessionFilter::default() };
        let mut listing = Listing::new(&filter, &View::All);
        assert!(listing.visit_next(&table));
        assert_eq!(listing.visited, Some(session(999)));
        assert!(!listing.visit_next(&table));
        assert_eq!((listing.visited, listing.found.len()), (Some(session(1_199)), 1_200));
    }
}
