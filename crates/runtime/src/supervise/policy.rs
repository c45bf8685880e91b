//! All tasks of a node, with a rule for the end of each.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use waxwing_base::types::{CompactAddress, NodeName};

/// A background task of a node.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Task {
    Membership,
    GossipReceiver,
    LinkAcceptor,
    /// Authenticates a connection to the peer port.
    LinkHandshake,
    LinkDialer(NodeName),
    /// Drives HTTP/2 for a dialed link.
    LinkConnection(NodeName),
    /// Drives the connection for calls to a member.
    LinkCalls(NodeName),
    /// Reads what the peer sends on a link, in either direction.
    LinkReader(NodeName),
    InterestAnnouncer,
    /// Looks up the topics that a peer requests, and sends their names.
    TopicNames,
    /// Confirms a batch of a peer, or waits for such a confirmation.
    Checkpoint,
    /// Publishes to a topic with very many subscribers.
    LargePublish,
    /// Passes the changes of one presence shard to its watchers.
    PresenceTicker,
    /// Decides which of two nodes keeps a session that both have opened.
    SharedSession,
    /// Ends the subscriptions and watches of a client that had many.
    EndedClient,
    /// Keeps a copy of this node's log on another node.
    HistoryCopier,
    /// Reads logs from all nodes.
    HistoryReads,
    /// Gives subscribers the messages that they missed.
    HistoryCatchUp,
    /// Removes old messages from the logs.
    HistoryUpkeep,
    /// Restores logs from the store, and writes their changes.
    HistoryStore,
    /// Exchanges messages with other instances through the database.
    InstanceRelay,
    /// Drives presence: ticks of watched topics, members, and deadlines.
    Replicator,
    /// Keeps this node in the Raft group, and runs the leader's tasks.
    Control,
    /// Writes submitted changes to the Raft log.
    ControlWriter,
    /// Reports to control what happens to sessions that hold leases.
    ControlReports,
    /// Applies changes of the keys stored in the cluster.
    ControlAccess,
    /// Keeps the node closed while it may lack topic rules.
    ControlRules,
    /// Ends the clients of removed users.
    ControlRemovals,
    /// Reads the keys that token issuers publish.
    IssuerKeys,
    /// Sends a request to a handler, publishes the messages of an answer, or closes unused
    /// connections.
    HandlerCalls,
    /// One of the tasks for jobs and the outbox, with its name.
    Database(&'static str),
    /// Sends the changes of some tables to their channels.
    TableChanges,
    /// Serves the live parts of one namespace.
    LivePages,
    /// Sends handlers a `leave` for each client that has left.
    HandlerLeaves,
    /// Reports occupied topics and their members to applications.
    Occupancy,
    /// Collects the state of all nodes while an operator looks at it.
    Overview,
    /// Stores the usage of starts that have ended.
    Usage,
    /// Records when messages of a topic arrive, for an operator who follows the topic.
    TopicFollower,
    FrontGrpc,
    FrontHttp,
    FrontRedis,
    /// Serves browsers and phones.
    FrontWeb,
    /// Accepts Redis clients, on its own thread.
    RedisAcceptor,
    /// The stream of one client connection, with a label.
    Session(String),
    /// A call on a gRPC connection.
    GrpcCall,
    /// The connection of one Redis client. There are very many, so each has no text of its own.
    RedisClient(SocketAddr),
    /// The connection of one browser. There are very many, too.
    WebClient(SocketAddr),
    SessionReaper,
    /// Probes the peers, maintains the metrics exporter and observes the status.
    Probe,
    LoadReport,
    /// Runs from the start until the node is ready.
    Readiness,
    /// Drains or leaves. Its end stops the node.
    DrainRun,
    /// Follows `cluster.expect_file`.
    ExpectFile,
    /// Repeats important warnings.
    Notices,
    /// Restores the log level after a given time.
    LogLevel,
    /// Stops the node when the process that started it ends.
    ParentWatch,
    /// Keeps the process within its memory limit.
    MemoryBudget,
    /// A client in this process: the command line, a benchmark, or a test.
    Client(String),
}

/// `Task::RedisClient` in less memory, for tasks without a row in the status.
#[derive(Debug)]
pub struct RedisClient(CompactAddress);

impl RedisClient {
    pub fn new(from: SocketAddr) -> Self {
        Self(from.into())
    }
}

impl From<RedisClient> for Task {
    fn from(RedisClient(from): RedisClient) -> Self {
        Self::RedisClient(from.get())
    }
}

/// What to do if a task ends while the node runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnExit {
    /// Restart it. If it fails repeatedly, the pause grows from `first` to `most`.
    Restart { first: Duration, most: Duration },
    /// Stop the node, because it cannot work without this task.
    StopNode,
    /// Do nothing. The task has done its work, or served a single client.
    Forget,
}

impl Task {
    pub const fn on_exit(&self) -> OnExit {
        match self {
            Self::Membership
            | Self::GossipReceiver
            | Self::LinkDialer(_)
            | Self::InterestAnnouncer
            | Self::HistoryCopier
            | Self::HistoryReads
            | Self::HistoryCatchUp
            | Self::HistoryUpkeep
            | Self::HistoryStore
            | Self::InstanceRelay
            | Self::Replicator
            | Self::Control
            | Self::ControlWriter
            | Self::ControlReports
            | Self::ControlAccess
            | Self::ControlRules
            | Self::ControlRemovals
            | Self::IssuerKeys
            | Self::HandlerLeaves
            | Self::Occupancy
            | Self::Usage
            | Self::Database(_)
            | Self::Probe
            | Self::SessionReaper
            | Self::LoadReport
            | Self::Readiness
            | Self::ExpectFile
            | Self::Notices => {
                OnExit::Restart { first: Duration::from_millis(100), most: Duration::from_secs(5) }
            }
            Self::LinkAcceptor
            | Self::FrontGrpc
            | Self::FrontHttp
            | Self::FrontRedis
            | Self::FrontWeb
            | Self::RedisAcceptor
            | Self::DrainRun
            | Self::MemoryBudget
            | Self::ParentWatch => OnExit::StopNode,
            Self::LinkHandshake
            | Self::LinkConnection(_)
            | Self::LinkCalls(_)
            | Self::LinkReader(_)
            | Self::TopicNames
            | Self::Checkpoint
            | Self::LargePublish
            | Self::PresenceTicker
            | Self::SharedSession
            | Self::EndedClient
            | Self::HandlerCalls
            | Self::LivePages
            | Self::TableChanges
            | Self::Overview
            | Self::TopicFollower
            | Self::Session(_)
            | Self::GrpcCall
            | Self::RedisClient(_)
            | Self::WebClient(_)
            | Self::LogLevel
            | Self::Client(_) => OnExit::Forget,
        }
    }

    /// The label in metrics. It is the same for all tasks of a kind.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Membership => "membership",
            Self::GossipReceiver => "gossip-receiver",
            Self::LinkAcceptor => "link-acceptor",
            Self::LinkHandshake => "link-greeting",
            Self::LinkDialer(_) => "link-dialer",
            Self::LinkConnection(_) => "link-connection",
            Self::LinkCalls(_) => "link-calls",
            Self::LinkReader(_) => "link-reader",
            Self::InterestAnnouncer => "interest-announcer",
            Self::TopicNames => "names-told",
            Self::Checkpoint => "checkpoint",
            Self::LargePublish => "large-publish",
            Self::PresenceTicker => "presence-ticker",
            Self::SharedSession => "shared-session",
            Self::EndedClient => "ended-client",
            Self::HistoryCopier => "history-copier",
            Self::HistoryReads => "history-reads",
            Self::HistoryCatchUp => "history-catch-up",
            Self::HistoryUpkeep => "history-upkeep",
            Self::HistoryStore => "history-store",
            Self::InstanceRelay => "instance-relay",
            Self::Replicator => "replicator",
            Self::Control => "control",
            Self::ControlWriter => "control-writer",
            Self::ControlReports => "control-reports",
            Self::ControlAccess => "control-access",
            Self::ControlRules => "control-rules",
            Self::ControlRemovals => "control-removals",
            Self::IssuerKeys => "issuer-keys",
            Self::HandlerCalls => "handler-calls",
            Self::LivePages => "live-pages",
            Self::TableChanges => "table-changes",
            Self::Database(_) => "database",
            Self::HandlerLeaves => "handler-leaves",
            Self::Occupancy => "occupancy",
            Self::Overview => "overview",
            Self::Usage => "usage",
            Self::TopicFollower => "topic-follower",
            Self::FrontGrpc => "front-grpc",
            Self::FrontHttp => "front-http",
            Self::FrontRedis => "front-redis",
            Self::FrontWeb => "front-web",
            Self::RedisAcceptor => "redis-greeter",
            Self::Session(_) | Self::GrpcCall | Self::RedisClient(_) | Self::WebClient(_) => {
                "session"
            }
            Self::SessionReaper => "session-reaper",
            Self::Probe => "probe",
            Self::LoadReport => "load-report",
            Self::Readiness => "readiness",
            Self::DrainRun => "departure",
            Self::ExpectFile => "expect-file",
            Self::Notices => "notices",
            Self::LogLevel => "log-level",
            Self::MemoryBudget => "memory-budget",
            Self::ParentWatch => "parent-watch",
            Self::Client(_) => "client",
        }
    }
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LinkDialer(peer)
            | Self::LinkConnection(peer)
            | Self::LinkCalls(peer)
            | Self::LinkReader(peer) => {
                write!(f, "{} {peer}", self.kind())
            }
            Self::Database(name) => write!(f, "{} {name}", self.kind()),
            Self::RedisClient(from) => write!(f, "{} redis {from}", self.kind()),
            Self::WebClient(from) => write!(f, "{} web {from}", self.kind()),
            Self::Session(label) | Self::Client(label) => write!(f, "{} {label}", self.kind()),
            _ => f.write_str(self.kind()),
        }
    }
}
