//! Finds clients for an operator who knows a user, a key, a server, a session or an address.
//!
//! Invariants:
//!
//! - A search holds the lock of the session table no longer than the reaper does. Only a search for
//!   an address visits all clients.
//! - It returns nothing of a namespace that the view leaves out.

mod access;
mod search_term;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use waxwing_base::types::{Namespace, SessionId};
use waxwing_pubsub::mailbox::MailboxReport;
use waxwing_runtime::supervise::blocking_if_large;

use crate::diagnosis::incidents::{ClientName, EndedConnection, RefusedRequest, short};
use crate::diagnosis::reports::Row;
use crate::sessions::state::ClientInfo;
use crate::sessions::table::Table;
use crate::{Broker, BrokerError, BrokerInner, NamespaceWatch, RefusalCounts, Requester, View};
use search_term::SearchTerm;
pub use search_term::without_secret;

/// The maximum number of clients, refusals and ended connections in a result, each.
pub const FOUND_MAX: usize = 50;

/// The maximum number of topics, and of patterns, of a found client.
const NAMES_MAX: usize = 100;

/// What an operator knows about a client.
#[derive(Debug, Clone, Copy)]
pub struct ClientSearch<'a> {
    /// A user, the id of a key or of a session, the name of a server, or the address of a client
    /// with or without its port. Empty for all refusals of `topic`, and for ended connections that
    /// were subscribed to it.
    pub text: &'a str,
    /// The topic that should reach the client. May be empty.
    pub topic: &'a str,
    pub view: &'a View,
}

#[derive(Debug, Clone, Default)]
pub struct FoundClients {
    /// Connected and lingering sessions, the latest first.
    pub clients: Vec<FoundClient>,
    /// The number of all clients, including those that are not in `clients`.
    pub total: u64,
    /// The latest first. One row more than `FOUND_MAX` shows that there are others.
    pub refused: Vec<RefusedRequest>,
    pub ended: Vec<EndedConnection>,
}

/// The session of a client.
#[derive(Debug, Clone)]
pub struct FoundClient {
    pub name: ClientName,
    /// The name of the client program.
    pub program: String,
    /// As `name`, `group` and `users` of `SessionReport`.
    pub server: String,
    pub group: String,
    pub users: u64,
    /// `false` while the node waits for its return.
    pub is_connected: bool,
    /// When its latest connection here began, in Unix time.
    pub since_ms: u64,
    /// Seconds until its key or token expires.
    pub expires_in_s: Option<u64>,
    pub mailbox: MailboxReport,
    /// The first topics and patterns, sorted, and the number of all.
    pub topics: Vec<String>,
    pub patterns: Vec<String>,
    pub subscriptions: u64,
    /// Whether the client receives `ClientSearch::topic`. `None` without a topic.
    pub access: Option<TopicAccess>,
}

/// Whether a client receives a topic, and whether it could.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicAccess {
    pub is_subscribed: bool,
    /// A pattern of the client that matches the topic. Empty if none does.
    pub pattern: String,
    /// Why the node would refuse a join now. `None` if a handler has to decide.
    pub refusal: Option<BrokerError>,
    /// The first patterns that the client may subscribe to. Empty if it needs no key.
    pub allowed: Vec<String>,
}

/// The clients of a view, in numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ClientFigures {
    /// Different users of signed tokens.
    pub users: u64,
    pub connections: u64,
    pub refused: RefusalCounts,
}

impl Broker {
    pub fn find_clients(&self, search: &ClientSearch<'_>) -> FoundClients {
        let ClientSearch { text, topic, view } = *search;
        let incidents = self.authenticator().incidents();
        let Some(term) = SearchTerm::parse(text) else {
            if !text.trim().is_empty() || topic.is_empty() {
                return FoundClients::default();
            }
            let topic = short(topic);
            let is_refused = |it: &RefusedRequest| it.topic == topic && view.sees(&it.client);
            let was_in = |it: &EndedConnection| it.topics.contains(&topic) && view.sees(&it.client);
            let (refused, ended) = incidents.find(FOUND_MAX + 1, &is_refused, &was_in);
            return FoundClients { refused, ended, ..FoundClients::default() };
        };
        let clients = self.shared.clients_like(&term, view);
        let latest: Vec<SessionId> = clients.iter().take(FOUND_MAX).map(|(id, _)| *id).collect();
        let fits = |client: &ClientName| term.fits(client) && view.sees(client);
        let has_ended = |it: &EndedConnection| {
            fits(&it.client) || (*it.server == *term.name && view.sees(&it.client))
        };
        let (refused, ended) = incidents.find(FOUND_MAX + 1, &|it| fits(&it.client), &has_ended);
        FoundClients {
            clients: self.shared.describe_clients(&latest, Some(topic)),
            total: clients.len() as u64,
            refused,
            ended,
        }
    }

    /// The clients with these sessions that are in the view, without `access`, topics and patterns.
    pub fn clients(&self, sessions: &[SessionId], view: &View) -> Vec<FoundClient> {
        let mut clients = self.shared.describe_clients(sessions, None);
        clients.retain(|client| view.sees(&client.name));
        clients
    }

    /// Those of these clients that are in the view and receive the topic.
    pub fn receivers(&self, sessions: &[SessionId], topic: &str, view: &View) -> Vec<FoundClient> {
        let mut clients = self.shared.describe_clients(sessions, Some(topic));
        clients.retain(|client| {
            let access = client.access.as_ref();
            let receives = access.is_some_and(|it| it.is_subscribed || !it.pattern.is_empty());
            receives && view.sees(&client.name)
        });
        clients
    }

    /// Takes constant time for all namespaces. For a single one, it visits the refusals.
    pub fn client_figures(&self, view: &View) -> ClientFigures {
        let refused = self.authenticator().incidents().counts(view);
        let table = self.shared.table.lock();
        let connections = match view {
            View::All => table.attachments.len() as u64,
            View::Namespace(name) => table.by_namespace.get(name).copied().unwrap_or_default(),
        };
        ClientFigures { users: table.users.count(view), connections, refused }
    }

    /// The namespaces with a connected client.
    pub fn namespaces(&self) -> BTreeSet<Namespace> {
        self.shared.table.lock().by_namespace.keys().cloned().collect()
    }

    /// As in `Authenticator::watch_namespace`.
    pub fn watch_namespace(&self, namespace: &Namespace) -> Option<NamespaceWatch> {
        self.authenticator().watch_namespace(namespace)
    }
}

impl BrokerInner {
    /// The sessions that fit the search, the latest first.
    fn clients_like(
        &self,
        term: &SearchTerm<'_>,
        view: &View,
    ) -> Vec<(SessionId, Arc<ClientInfo>)> {
        let named = self.servers().filter(|(_, server, _)| *server.name == *term.name);
        let named = BTreeSet::from_iter(named.map(|(id, ..)| id));
        let fits = |(id, info): &(SessionId, Arc<ClientInfo>)| {
            let auth = &info.auth;
            let names = [auth.subject(), auth.key_id()].map(Option::unwrap_or_default);
            view.includes(auth.namespace())
                && (named.contains(id) || term.fits_any(names, Some(*id), &info.address))
        };
        let table = self.table.lock();
        let sessions = if term.address.is_some() {
            table.clients.keys().copied().collect()
        } else {
            let mut sessions = table.users.sessions(view, &term.name);
            sessions.extend(table.clients_by_key.of(&term.name));
            sessions.extend(term.session.iter().chain(&named));
            sessions
        };
        drop(table);
        let mut clients = blocking_if_large(sessions.len(), || {
            let sessions = Vec::from_iter(BTreeSet::from_iter(sessions));
            let client = |table: &Table, id| Some((id, table.clients.get(&id)?.clone()));
            Vec::from_iter(self.look_up(&sessions, client).into_iter().filter(fits))
        });
        clients.sort_by_key(|(_, info)| Reverse(info.since_ms));
        clients
    }

    /// Describes the sessions that are still here. With `topic`, also their topics and patterns,
    /// and their access to this topic, unless its name is empty.
    fn describe_clients(&self, sessions: &[SessionId], topic: Option<&str>) -> Vec<FoundClient> {
        let rows: Vec<Row> = {
            let table = self.table.lock();
            sessions.iter().filter_map(|id| table.row(*id)).collect()
        };
        let now = self.clock.now();
        let describe = |row: Row| {
            let mut report = row.report();
            self.count_users(&mut report);
            let ClientInfo { auth, address, ends, .. } = &*row.info;
            let (session, front) = (Some(report.id), row.info.front());
            let requester = Requester { auth, session, front, address };
            let (topics, patterns) = topic.map(|_| row.names(NAMES_MAX)).unwrap_or_default();
            FoundClient {
                name: requester.name(),
                program: report.client,
                server: report.name,
                group: report.group,
                users: report.users,
                is_connected: report.attached,
                since_ms: report.since_ms,
                expires_in_s: ends.map(|ends| ends.since(now).as_secs()),
                mailbox: report.mailbox,
                topics,
                patterns,
                subscriptions: report.subscriptions as u64,
                access: topic.filter(|it| !it.is_empty()).map(|topic| self.access(&row, topic)),
            }
        };
        rows.into_iter().map(describe).collect()
    }
}
