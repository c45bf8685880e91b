//! The JSON document of `GET /status/cluster`: the state of all nodes at one moment. The status
//! page and `waxwing top` show it. Missing fields get default values when read.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use waxwing_membership::MemberState;

use crate::{LiveStatus, ProblemStatus};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Overview {
    pub cluster: String,
    /// The node that has collected the document.
    pub node: String,
    /// The only namespace whose clients and topics are included. Empty if all are.
    pub namespace: String,
    /// Wall-clock time of `node`, in milliseconds since 1970.
    pub time_ms: u64,
    pub headline: Headline,
    pub now: Figures,
    /// The last five minutes, the oldest first. Only in the first document of a stream, and in a
    /// single one. Empty for one namespace.
    pub past: Vec<Figures>,
    /// Refused requests of the last five minutes by `RefusalReason`. Reasons without any are
    /// missing. For one namespace, these are all that the nodes remember.
    pub refused: BTreeMap<String, u64>,
    /// Reported gaps of the last five minutes by reason. Empty for one namespace.
    pub gaps: BTreeMap<String, u64>,
    /// Every member, also those that are down.
    pub nodes: Vec<NodeRow>,
    /// Links between live nodes that are not up. The nodes at both ends report a link, and their
    /// states can differ.
    pub broken_links: Vec<LinkRow>,
    /// The most urgent first. Each problem is listed once, with all nodes that report it.
    pub problems: Vec<ProblemRow>,
    /// Clients that read too slowly, the fullest queue first.
    pub slow: Vec<SlowClient>,
    /// The group with the most waiting messages first.
    pub groups: Vec<GroupRow>,
    /// The busiest topics.
    pub topics: Vec<TopicLoad>,
    pub handlers: Vec<HandlerRow>,
    /// Application servers, those with the most users first.
    pub servers: Vec<ServerRow>,
    /// The users of all servers, also of those without a row.
    pub server_users: u64,
    /// The names of the lists that lack rows.
    pub cut: Vec<String>,
    /// The sum of all nodes. 0 for one namespace.
    pub live: LiveStatus,
    pub leases: LeasesRow,
    pub history: HistoryRow,
    /// Whether `node` has a database, and so serves `GET /status/jobs`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_database: bool,
}

/// The state of the cluster in one sentence.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Headline {
    /// `ok`, `info`, `warning` or `error`.
    pub level: String,
    pub text: String,
    /// What to do first. Empty if there is nothing to do.
    pub next_step: String,
}

/// What the clients of all nodes do.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Figures {
    /// 0 in `Overview::now`.
    pub seconds_ago: f64,
    /// Users with a signed token. One who is connected to two nodes counts twice.
    pub users: u64,
    pub connections: u64,
    /// Messages per second.
    pub published: f64,
    /// Missing for one namespace.
    pub delivered: Option<f64>,
    /// Refused requests per second.
    pub refused: f64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeRow {
    pub name: String,
    /// Whether this is `Overview::node`.
    pub me: bool,
    /// As in `MemberStatus::state`.
    pub state: String,
    pub version: String,
    pub up_s: f64,
    /// Whether the node has sent the values below. A node that is down or has an earlier version
    /// has not.
    pub answers: bool,
    /// Why it has not answered. Empty if it has.
    pub silence: String,
    /// Connections of the clients in `Overview::namespace`.
    pub connections: u64,
    /// Messages per second.
    pub published: f64,
    /// Used processors, such as 0.4.
    pub cpu: f64,
    pub memory_bytes: u64,
    /// Expiry dates. Empty without a certificate.
    pub certificate_expires: String,
    pub web_certificate_expires: String,
    /// How much its clock is ahead of that of `Overview::node`.
    pub clock_ahead_ms: i64,
    /// Advertised address of the HTTP port, where it has the same page. May be empty.
    pub http: String,
}

impl NodeRow {
    pub(super) fn is_live(&self) -> bool {
        [MemberState::Down, MemberState::Leaving].iter().all(|state| self.state != state.as_str())
    }

    /// Whether the node is live, and the document lacks its figures.
    pub fn is_silent(&self) -> bool {
        self.is_live() && !self.answers
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkRow {
    /// The node that reports the link.
    pub node: String,
    pub peer: String,
    /// `in` or `out`, from `node`.
    pub direction: String,
    /// As in `LinkStatus`.
    pub state: String,
    pub reason: String,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProblemRow {
    /// The nodes that report it.
    pub nodes: Vec<String>,
    #[serde(flatten)]
    pub problem: ProblemStatus,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupRow {
    pub namespace: String,
    pub name: String,
    pub members: u64,
    pub waiting: u64,
    /// The age of the oldest waiting message, and its topic.
    pub oldest_ms: u64,
    pub oldest_topic: String,
}

/// The gRPC clients of a namespace that have the same name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServerRow {
    pub namespace: String,
    pub name: String,
    /// Its client library.
    pub program: String,
    pub nodes: Vec<String>,
    pub sessions: u64,
    pub groups: BTreeSet<String>,
    /// Different presence keys, for each session.
    pub users: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SlowClient {
    pub node: String,
    pub session: String,
    pub namespace: String,
    /// Its user, else the name of its server, else the id of its key. May be empty.
    pub user: String,
    /// The name of the client program.
    pub program: String,
    pub address: String,
    pub waiting_bytes: u64,
    pub waiting_max: u64,
    /// Messages that it has lost.
    pub dropped: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct TopicLoad {
    pub namespace: String,
    pub topic: String,
    /// Messages per second. This is an estimate.
    pub published: f64,
    pub subscriptions: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct HandlerRow {
    pub namespace: String,
    pub url: String,
    /// As in `HandlerStatus::is_live`.
    pub is_live: bool,
    /// The worst state of all nodes: `up`, `failing` or `down`.
    pub state: String,
    pub waiting: u64,
    /// Mean time until the answer on the node for which this takes longest.
    pub mean_ms: f64,
    /// Why the last request failed. Empty while the handler answers.
    pub failure: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LeasesRow {
    /// The number of leases with a holder. 0 for one namespace.
    pub held: u64,
    /// The Raft leader. Empty if no node knows one.
    pub leader: String,
    /// Whether leases, keys and namespaces can be changed.
    pub can_change: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HistoryRow {
    pub is_on: bool,
    /// Messages that all nodes keep, without copies. 0 for one namespace.
    pub messages: u64,
    pub bytes: u64,
    /// Whether each kept message is on two nodes.
    pub is_copied: bool,
}
