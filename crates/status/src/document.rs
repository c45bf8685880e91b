//! The JSON document of `GET /status`. Missing fields get default values when read, so that a newer
//! command line can read the status of an older node.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::database::DatabaseStatus;
use super::handlers::{HandlersStatus, LiveStatus};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StatusReport {
    /// The only namespace whose problems, handlers and load are listed. Empty if all are. The
    /// other figures always count all namespaces.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    pub node: NodeStatus,
    pub cluster: ClusterStatus,
    pub members: Vec<MemberStatus>,
    pub sessions: SessionsStatus,
    pub pubsub: PubsubStatus,
    pub history: HistoryStatus,
    pub presence: PresenceStatus,
    pub control: ControlStatus,
    pub handlers: HandlersStatus,
    pub live: LiveStatus,
    /// `None` without a database.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub database: Option<DatabaseStatus>,
    /// The busiest namespaces, in descending order.
    pub load: Vec<LoadStatus>,
    pub limits: Vec<LimitStatus>,
    pub tasks: Vec<TaskStatus>,
    pub problems: Vec<ProblemStatus>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeStatus {
    pub name: String,
    /// Name and incarnation. Each start of a node has another id.
    pub id: String,
    pub incarnation: u64,
    pub version: String,
    /// `joining`, `ready`, `draining`, `leaving`, `down` or `isolated`.
    pub state: String,
    pub uptime_s: f64,
    pub insecure: bool,
    /// Expiry date of the certificate that the ports present. Empty without TLS.
    pub certificate_expires: String,
    /// Expiry date of the certificate for browsers. Empty without one.
    pub web_certificate_expires: String,
    /// User and system CPU time of the process.
    pub cpu_s: f64,
    pub rss_bytes: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterStatus {
    pub name: String,
    /// Number of live members, including this node.
    pub members: usize,
    pub ready: usize,
    /// Every live member is ready and linked with this node, and no copy of the Raft state, vote
    /// or copy of history is on its way. Always false while none of the configured seeds answers.
    pub converged: bool,
    /// Why the cluster has not converged, as text for people.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub awaited: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberStatus {
    pub name: String,
    pub state: String,
    pub me: bool,
    pub incarnation: u64,
    pub version: String,
    /// Its `node.zone`, which can be empty.
    pub zone: String,
    pub addresses: AddressesStatus,
    /// Seconds since this incarnation of the member began. 0 while the member is down.
    pub up_s: f64,
    pub link: LinkStatus,
    pub sessions: u64,
    pub presences: u64,
    pub problems: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AddressesStatus {
    pub grpc: String,
    pub peer: String,
    pub http: String,
}

/// The links with a peer. A link is `connecting`, `up`, `down`, `refused`, or `silent` if it is
/// still open but the member is down. Both are empty for the node itself.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkStatus {
    pub out: String,
    #[serde(rename = "in")]
    pub inward: String,
    pub rtt_ms: Option<f64>,
    pub unacked_bytes: u64,
    pub lag_ms: Option<f64>,
    /// Batches sent again because a link broke before the peer acknowledged them.
    pub retransmitted: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SessionsStatus {
    pub grpc: u64,
    pub redis: u64,
    pub http: u64,
    pub web: u64,
    pub lingering: u64,
}

/// What the clients of a namespace have cost this node in the last seconds.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LoadStatus {
    /// Empty for clients that have not authenticated.
    pub namespace: String,
    /// The average number of threads that served the clients.
    pub threads: f64,
    /// The share of the time in which some of them waited for a thread, from 0 to 1.
    pub waiting: f64,
}

/// Pub/sub counts of clients, without the node's own probes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PubsubStatus {
    pub topics: u64,
    pub subscriptions: u64,
    pub patterns: u64,
    pub published_total: u64,
    pub delivered_total: u64,
    pub forwarded_total: u64,
    pub dropped_total: u64,
    pub gaps_total: u64,
    pub group_members: u64,
    /// Messages that wait for a member of their group.
    pub group_waiting: u64,
    /// The age of the oldest of them.
    pub group_oldest_ms: u64,
}

/// Messages that this node keeps for topics with history.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HistoryStatus {
    /// Whether any topic has history.
    pub is_on: bool,
    /// Topics, messages and bytes that were published on this node.
    pub topics: u64,
    pub messages: u64,
    pub bytes: u64,
    /// Age of the oldest of these messages.
    pub oldest_s: f64,
    /// The node that has a copy of them. Empty without one.
    pub keeper: String,
    /// Whether other nodes have copies of everything that was confirmed.
    pub is_copied: bool,
    /// What is lost if this node is killed. Empty if nothing is.
    pub at_risk: String,
    /// Copies of what was published on other nodes, or before a restart.
    pub copies: u64,
    pub copied_bytes: u64,
    /// Clients that returned to a topic and received everything that they had missed.
    pub recovered_total: u64,
    /// The others, by reason.
    pub not_recovered_total: BTreeMap<String, u64>,
    /// Times that a connected subscriber received missed messages instead of a gap.
    pub caught_up_total: u64,
}

/// The presences that this node sees, including those of other nodes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PresenceStatus {
    pub presences: u64,
    pub keys: u64,
    /// Presences of nodes that are down. They leave after their linger.
    pub orphaned: u64,
    /// Missing changes that this node has requested.
    pub pending_repairs: u64,
    pub watches: u64,
}

/// The replicated control state of this node.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ControlStatus {
    /// Raft role: `leader`, `voter`, `learner`, or `none` if this node has no group yet.
    pub role: String,
    /// Name of the leader. Empty if this node knows none.
    pub leader: String,
    pub term: u64,
    /// Whether namespaces, keys and leases can be changed, as far as this node knows.
    pub quorum: bool,
    /// Whether a leader with a quorum has recently confirmed that this node's copy lacks nothing.
    pub fresh: bool,
    /// Whether this node stores the state on disk.
    pub durable: bool,
    /// Id of the Raft group. Empty if this node has no group yet.
    pub group: String,
    /// Index of the last log entry that this node applied.
    pub applied: u64,
    pub namespaces: u64,
    pub keys: u64,
    pub leases: u64,
    /// Whether clients can use this node without a key.
    pub ignores_keys: bool,
    /// Whether this node applies neither quotas nor topic rules.
    pub ignores_rules: bool,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LimitStatus {
    pub name: String,
    /// `None` if the limit does not apply to the node as a whole, such as the length of a topic.
    pub used: Option<u64>,
    pub max: u64,
    pub unit: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskStatus {
    /// Name of the task. Tasks of which there are many, such as sessions, share one row.
    pub name: String,
    pub state: String,
    pub restarts: u64,
    /// Number of tasks in this row.
    pub count: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProblemStatus {
    /// Age of the problem in seconds.
    pub since_s: f64,
    /// `error`, `warning` or `info`.
    pub severity: String,
    /// Stable identifier for programs.
    pub code: String,
    /// What the problem is about, such as the name of a peer. May be empty.
    pub subject: String,
    /// The only namespace that the problem is about. Empty for problems of nodes. `_` for a
    /// problem that the view of a single namespace leaves out.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    pub message: String,
    pub hint: String,
}
