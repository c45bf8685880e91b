//! The gRPC sessions of application servers: their names for operators, and their moves to other
//! nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use waxwing_base::slices::SLICE;
use waxwing_base::types::{Namespace, SessionId};

use crate::sessions::decisions::AttachmentId;
use crate::sessions::open::presentable;
use crate::sessions::state::ClientInfo;
use crate::{Attachment, Broker, BrokerInner, GoAway};

/// How long a client has for a move between two running nodes.
pub const MOVE_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) name: Box<str>,
    /// The group that the session is a member of.
    pub(crate) group: OnceLock<Box<str>>,
}

#[derive(Debug, Default)]
pub(crate) struct Servers {
    /// Includes lingering sessions.
    pub(crate) by_session: BTreeMap<SessionId, Arc<Server>>,
    pub(crate) by_attachment: BTreeMap<AttachmentId, Arc<Server>>,
    /// The attachments that follow a GOAWAY without a loss.
    movable: BTreeMap<Rank, (AttachmentId, Arc<Server>)>,
    /// The part of `movable` that has been requested to move.
    leaving: BTreeSet<Rank>,
}

/// The place of an attachment in the order of moves.
type Rank = u64;

/// Mixes old and new attachments. The oldest ones are often of one kind, such as all subscribers.
const fn rank(id: AttachmentId) -> Rank {
    id.0.wrapping_mul(0x9E37_79B9_7F4A_7C15)
}

impl Servers {
    pub(crate) fn remove_attachment(&mut self, id: AttachmentId) -> Option<Arc<Server>> {
        self.movable.remove(&rank(id));
        self.leaving.remove(&rank(id));
        self.by_attachment.remove(&id)
    }
}

/// The sessions of one application server on this node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerReport {
    pub namespace: Namespace,
    pub name: String,
    /// Its client library.
    pub program: String,
    pub sessions: u64,
    pub groups: BTreeSet<String>,
    /// Different presence keys, for each session.
    pub users: u64,
}

/// The attachments of this node that can move. Attachments are numbered in the order of their
/// arrival.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Movable {
    pub count: u64,
    /// The number of the next attachment.
    pub next: u64,
    /// How many are still here after a request to move.
    pub leaving: u64,
}

/// Selects attachments to move.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MoveRequest {
    /// Continues after this rank. 0 at first.
    pub after: u64,
    /// Only attachments with a lower number.
    pub until: u64,
    pub most: u64,
    /// So many attachments stay, even if two operators move clients at the same time.
    pub keep: u64,
    /// The address of their new node.
    pub address: String,
}

impl Attachment {
    /// Lists the session as an application server, unless it belongs to a user. Without a name, it
    /// has that of its host.
    pub fn set_server(&self, name: &str, can_move: bool) {
        let name = match presentable(name.trim()) {
            name if name.is_empty() => host(&self.info.address),
            name => name,
        };
        let server = Arc::new(Server { name, group: OnceLock::new() });
        let mut table = self.shared.table.lock();
        if can_move {
            table.servers.movable.insert(rank(self.id()), (self.id(), server.clone()));
        }
        // An operator may have ended the session since its welcome.
        if self.info.auth.subject().is_none() && table.clients.contains_key(&self.session()) {
            table.servers.by_session.insert(self.session(), server.clone());
            table.servers.by_attachment.insert(self.id(), server);
        }
    }
}

fn host(address: &str) -> Box<str> {
    address.parse::<SocketAddr>().map_or_else(|_| address.into(), |it| it.ip().to_string().into())
}

impl BrokerInner {
    /// All sessions of servers. The table is locked only while a slice is read.
    pub(crate) fn servers(
        &self,
    ) -> impl Iterator<Item = (SessionId, Arc<Server>, Arc<ClientInfo>)> {
        let mut after = Unbounded;
        let slices = std::iter::from_fn(move || {
            let table = self.table.lock();
            let next = table.servers.by_session.range((after, Unbounded)).take(SLICE);
            let slice =
                Vec::from_iter(next.filter_map(|(id, it)| {
                    Some((*id, it.clone(), table.clients.get(id)?.clone()))
                }));
            after = Excluded(slice.last()?.0);
            Some(slice)
        });
        slices.flatten()
    }
}

impl Broker {
    /// The servers of all namespaces. This visits their sessions and presences.
    pub fn servers(&self) -> Vec<ServerReport> {
        let mut all = BTreeMap::<_, ServerReport>::new();
        for (session, server, info) in self.shared.servers() {
            let namespace = info.auth.namespace();
            let first = || ServerReport {
                namespace: namespace.clone(),
                name: server.name.to_string(),
                program: info.client.lock().to_string(),
                ..ServerReport::default()
            };
            let report = all.entry((namespace.clone(), server.name.clone())).or_insert_with(first);
            report.sessions += 1;
            report.groups.extend(server.group.get().map(ToString::to_string));
            report.users += self.shared.replicator.users_of(session);
        }
        all.into_values().collect()
    }

    pub fn movable(&self) -> Movable {
        let servers = &self.shared.table.lock().servers;
        Movable {
            count: servers.movable.len() as u64,
            next: self.shared.next.load(Ordering::Relaxed),
            leaving: servers.leaving.len() as u64,
        }
    }

    /// Requests clients to move, and returns the rank and the name of each. A client with a
    /// backlog stays, because its move would end before it has read all.
    pub fn move_sessions(&self, request: &MoveRequest) -> Vec<(u64, String)> {
        let MoveRequest { after, until, most, keep, address } = request;
        let (reason, endpoints) = ("rebalance".to_owned(), vec![address.clone()]);
        let away = GoAway { reason, grace: MOVE_MAX, endpoints };
        let (mut moved, mut after) = (Vec::new(), *after);
        while (moved.len() as u64) < *most {
            let table = self.shared.table.lock();
            let mut later = table.servers.movable.range((Excluded(after), Unbounded));
            let Some((&rank, (id, server))) = later.find(|(_, (id, _))| id.0 < *until) else {
                break;
            };
            let (name, state) = (server.name.to_string(), table.attachments[id].clone());
            drop(table);
            after = rank;
            let mailbox = state.mailbox.report();
            if mailbox.bytes > mailbox.limit / 8 {
                continue;
            }
            let mut table = self.shared.table.lock();
            let Servers { movable, leaving, .. } = &mut table.servers;
            if (movable.len() - leaving.len()) as u64 <= *keep {
                break;
            }
            if movable.contains_key(&rank) && leaving.insert(rank) {
                drop(table);
                state.encoder.go_away(&away).map(|event| state.mailbox.push_event(event));
                moved.push((rank, name));
            }
        }
        moved
    }

    /// Ends the moves. Returns the number of sessions of each name that have not left, or that have
    /// arrived from this number on.
    pub fn end_moves(&self, from: u64) -> BTreeMap<String, u64> {
        let servers = &mut self.shared.table.lock().servers;
        let stayed = std::mem::take(&mut servers.leaving);
        let mut names = BTreeMap::new();
        let here =
            servers.movable.iter().filter(|(rank, (id, _))| id.0 >= from || stayed.contains(rank));
        for (_, (_, server)) in here {
            *names.entry(server.name.to_string()).or_default() += 1;
        }
        names
    }
}
