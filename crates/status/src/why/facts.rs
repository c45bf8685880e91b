//! What the nodes know about a client and a topic. `causes` uses nothing else.
//!
//! Nodes send these types to each other, and the answer for operators contains them. They have ages
//! instead of times, because the clocks of nodes differ. Missing fields get default values when
//! read.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::question::About;
use crate::HandlerStatus;
use crate::database::TopicDelay;
use crate::overview::document::LinkRow;

/// A topic of a namespace.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct TopicName {
    pub namespace: String,
    pub topic: String,
}

/// A search for clients on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ClientQuery {
    /// A user, a key, a server, a session or an address. Empty for all refusals of `topic`,
    /// its ended connections, and its slow receivers.
    pub text: String,
    pub topic: String,
    /// The only namespace to search. Empty for all.
    pub namespace: String,
}

/// What one node knows about the clients of a question, and the state that explains it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeClients {
    /// As in `NodeStatus::state`.
    pub state: String,
    /// Wall-clock time in milliseconds since 1970.
    pub time_ms: u64,
    pub broken_links: Vec<LinkRow>,
    pub clients: Vec<ClientRow>,
    /// The number of all clients, including those that are not in `clients`.
    pub total: u64,
    pub refused: Vec<RefusedRow>,
    pub ended: Vec<EndedRow>,
    /// Receivers of the topic whose mailboxes are among the fullest. Only for a question about a
    /// topic alone.
    pub slow: Vec<ClientRow>,
    /// Handlers of live pages with a failure, in the namespaces of these clients or of the topic.
    pub live_handlers: Vec<HandlerStatus>,
}

/// Who a client is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WhoRow {
    pub node: String,
    /// Empty if the credential is not genuine. `user` can then be a false name.
    pub namespace: String,
    /// The user that the token names.
    pub user: String,
    /// Id of the key.
    pub key: String,
    pub session: String,
    /// `grpc`, `http`, `redis` or `web`.
    pub front: String,
    /// The name of the client program.
    pub program: String,
    /// The name of the application server. Empty for other clients.
    pub name: String,
    pub address: String,
}

/// A connected client, or one whose session waits for its return.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientRow {
    #[serde(flatten)]
    pub who: WhoRow,
    pub is_connected: bool,
    pub since_s: f64,
    /// Until its key or token expires.
    pub expires_in_s: Option<u64>,
    pub waiting_bytes: u64,
    pub waiting_max: u64,
    pub delivered: u64,
    /// Messages that it has lost, because it reads too slowly.
    pub dropped: u64,
    /// The first topics and patterns, and the number of all.
    pub topics: Vec<String>,
    pub patterns: Vec<String>,
    pub subscriptions: u64,
    /// The group that the session is a member of, or empty.
    pub group: String,
    /// Different presence keys of a server's session.
    pub users: u64,
    /// About the topic of the question, if it names one.
    pub access: Option<AccessRow>,
    /// The parts of its live page. `topics` and `access` include their channels and topics.
    pub parts: Vec<PartRow>,
}

/// A part of a live page.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartRow {
    pub channel: String,
    pub name: String,
    /// A message in one of these topics renders the part again.
    pub topics: Vec<String>,
    /// The code of the error if its last render has failed. Otherwise empty.
    pub failure: String,
}

impl PartRow {
    /// Whether this is the name of its channel, or of one of its topics.
    pub(super) fn has(&self, topic: &str) -> bool {
        self.channel == topic || self.topics.iter().any(|own| own == topic)
    }
}

/// Whether a client receives the topic of the question, and whether it could.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AccessRow {
    pub is_subscribed: bool,
    /// The pattern by which it receives the topic.
    pub pattern: String,
    /// Why the node would refuse a join now. Empty if it would not.
    pub code: String,
    pub message: String,
    /// The first patterns that it may subscribe to.
    pub allowed: Vec<String>,
}

/// Equal refusals of one client.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RefusedRow {
    #[serde(flatten)]
    pub who: WhoRow,
    /// `connect`, `join`, `publish` or `presence`.
    pub request: String,
    pub topic: String,
    pub code: String,
    /// A `RefusalReason`.
    pub reason: String,
    pub message: String,
    pub count: u64,
    pub first_s: f64,
    pub last_s: f64,
    pub allowed: Vec<String>,
    /// Whether the credential is not genuine, so that `who` can be a false name.
    pub is_unverified: bool,
    /// Seconds since the token was issued, when it was last refused. Negative if that was in the
    /// future.
    pub issued_s: Option<i64>,
    /// Like `issued_s`, for the time at which the token expired.
    pub expired_s: Option<i64>,
    /// Seconds until the token became valid, when it was last refused.
    pub valid_in_s: Option<i64>,
    /// As in `RefusedRequest::has_new_tokens`.
    pub has_new_tokens: bool,
    /// Whether `topic` is the channel of a part. The request `publish` is then an event.
    pub is_live: bool,
}

/// A connection that has ended.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct EndedRow {
    #[serde(flatten)]
    pub who: WhoRow,
    /// `DisconnectReason::label`.
    pub code: String,
    pub message: String,
    pub ended_s: f64,
    pub lasted_s: f64,
    pub delivered: u64,
    pub dropped: u64,
    pub topics: Vec<String>,
}

/// What one node knows about a topic.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TopicFacts {
    pub node: String,
    #[serde(flatten)]
    pub name: TopicName,
    /// Subscriptions on this node, also by patterns, without operators who follow the topic.
    pub subscriptions: u64,
    /// Who decides who joins: `token`, `handler`, `live` or `off`.
    pub join: String,
    /// The topic's handler. Without `join = handler`, it only answers events. Empty if there is
    /// none.
    pub handler: String,
    /// Why its last request from this node failed. Empty while it answers.
    pub handler_failure: String,
    /// Whether several requests in a row have not reached the handler, so that most calls fail at
    /// once.
    pub is_handler_down: bool,
    /// Whether the node keeps messages of the topic.
    pub has_history: bool,
    /// How long this node continues to record messages of the topic. 0 if no operator follows it
    /// here.
    pub followed_s: u64,
    /// Messages that were recorded here, the latest first.
    pub messages: Vec<MessageRow>,
    /// Recorded messages that no longer have a row.
    pub more_messages: u64,
}

/// A message, without its content.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MessageRow {
    pub id: String,
    /// The node that it was published on.
    pub node: String,
    pub ago_s: f64,
    pub event: String,
    pub bytes: u64,
    /// Subscriptions at that time. `None` for kept messages.
    pub receivers: Option<u64>,
}

/// Everything that the answer depends on.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Facts {
    pub about: About,
    /// The node that answers, first.
    pub nodes: Vec<NodeFacts>,
    /// Refused publishes to the topic, of all clients.
    pub publishes: Vec<RefusedRow>,
    /// One entry for each node and topic. Includes topics with the same name in other namespaces.
    pub topics: Vec<TopicFacts>,
    /// Messages that the nodes keep of these topics, the latest first.
    pub kept: BTreeMap<TopicName, Vec<MessageRow>>,
    /// Topics with a similar name and subscribers. Empty if the topic itself has subscribers.
    pub similar: Vec<String>,
    /// The client's new connection, if the one of the question has ended.
    pub moved: Option<ClientRow>,
    /// A connected client whose name differs from that of the question only in upper case. Empty if
    /// there is none.
    pub other_name: String,
    /// A topic that has a presence with the name of an unknown client. `nodes` then has the session
    /// of this presence. Empty if there is none.
    pub present_in: String,
    /// The name of the application's file, unless the topic belongs to no app.
    pub app_file: Option<String>,
    /// What keeps its events waiting, if the topic has state.
    pub delay: TopicDelay,
    /// The namespaces that the question can mean, if they are several and one is a tenant.
    pub tenants: Vec<String>,
}

/// A member of the cluster, also one that is down.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct NodeFacts {
    pub name: String,
    /// `ready`, `draining`, `down`, ...
    pub state: String,
    /// Why it has not answered. Empty if it has.
    pub silence: String,
    /// How much its clock is ahead of that of the node that answers.
    pub clock_ahead_ms: i64,
    pub clients: NodeClients,
}

impl NodeClients {
    /// Every client in these rows. A client can occur several times.
    pub(super) fn who(&self) -> impl Iterator<Item = &WhoRow> {
        let clients = self.clients.iter().map(|row| &row.who);
        let refused = self.refused.iter().map(|row| &row.who);
        clients.chain(refused).chain(self.ended.iter().map(|row| &row.who))
    }
}
