//! All limits with their defaults and units. `docs/reference/limits.md` and the status show them.

use std::time::Duration;

/// Upper limits for `payload` and `headers`. A link carries such a message in one frame. It must
/// stay below `link::FRAME_LEN_MAX`, or it would end every link that carries it.
pub const PAYLOAD_CEILING: usize = 6 << 20;
pub const HEADERS_CEILING: usize = 1 << 20;

/// Upper limits for the key, the id and the metadata of a presence. Every node accepts this much
/// from its peers.
pub const KEY_LEN_CEILING: usize = 256;
pub const METADATA_CEILING: usize = 64 << 10;

/// Limits of a node. Sizes are in bytes. SIGHUP replaces the complete struct, but some modules keep
/// the old value of a limit. `Key::reload` lists these limits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Attachments on this node. The next one is refused with `too_many_sessions`.
    pub sessions: usize,
    /// Subscriptions of one session. The next one is refused with `too_many_subscriptions`.
    pub subscriptions: usize,
    /// Pattern subscriptions of one session. Refused with `too_many_patterns`.
    pub patterns: usize,
    /// Topics with local subscribers on this node. Refused with `too_many_topics`.
    pub topics: usize,
    /// Length of a topic or pattern. Refused with `topic_too_long`.
    pub topic: usize,
    /// Payload of one message. Refused with `payload_too_large`.
    pub payload: usize,
    /// Event name and headers of one message together. Refused with `headers_too_large`.
    pub headers: usize,
    /// Presences that one session tracks. The next one is refused with `too_many_presences`.
    pub presences: usize,
    /// Presences of one namespace in the cluster, as this node sees it. The next one is refused with
    /// `namespace_full`.
    pub namespace_presences: usize,
    /// Topics whose presence one session watches. Refused with `too_many_watches`.
    pub watches: usize,
    /// Length of a presence's key, and of its id. Refused with `key_too_long` or `id_too_long`.
    pub key: usize,
    /// Metadata of one presence. Refused with `metadata_too_large`.
    pub metadata: usize,
    /// Bytes of full presence states that peers are sending, one per peer. A state that exceeds
    /// this is refused and requested again.
    pub presence_transfer: usize,
    /// Bytes of messages that are kept for topics with history. Half of them are for copies of other
    /// nodes' messages. When full, the oldest messages of the largest topic are removed.
    pub history: usize,
    /// The same for one namespace.
    pub namespace_history: usize,
    /// Bytes that wait for one attachment. When full, it drops the newest messages until it is half
    /// empty, and one gap replaces them.
    pub mailbox: usize,
    /// An attachment that reads nothing for this long while messages wait is closed.
    pub mailbox_stall: Duration,
    /// Bytes that are kept for one peer until it acknowledges them. When full, the newest messages
    /// are dropped and counted, and a gap replaces them.
    pub link_window: usize,
    /// Messages that wait longer for their link are dropped as well.
    pub link_window_age: Duration,
    /// Connections to the HTTP port. The next one gets 503 and is closed.
    pub http_connections: usize,
    /// Connections of one address to the port for browsers. The next one gets 429 and is closed.
    pub web_connections: usize,
    /// Requests of one address to the port for browsers in a second, or as many as it may have
    /// connections if those are more. The next one gets 429.
    pub web_requests: usize,
    /// Channels of one browser's connection. The next join is refused.
    pub web_channels: usize,
    /// Joins of one connection in a second, and as many as it may have channels at once. More wait.
    pub web_joins: usize,
    /// Events of one connection in a second. More are refused with `too_many_events`.
    pub web_events: usize,
    /// Bytes that one connection may send in a second. The node reads no faster.
    pub web_bytes: usize,
    /// Bytes that wait for one browser, or one message if that is larger. When full, the newest
    /// messages are dropped, and a `gap` event replaces them.
    pub web_waiting: usize,
    /// Presences in the list that one browser receives. In a topic with more, it receives counts.
    pub web_presences: usize,
    /// Calls that one handler of a namespace has not answered. Further ones fail with `busy`.
    pub handler_calls: usize,
    /// Bytes of these calls. Further ones fail with `busy`.
    pub handler_bytes: usize,
    /// Requests to one handler of a namespace at the same time. Further calls wait.
    pub handler_requests: usize,
    /// Size of one message from a gRPC client or a browser. The stream ends with RESOURCE_EXHAUSTED,
    /// and a WebSocket with the code 1009.
    pub frame: usize,
    /// Streams of one client connection. HTTP/2 refuses the next one.
    pub streams: u32,
    /// Time from the connection to the first request. The connection is closed.
    pub handshake: Duration,
    /// A client connection that leaves keepalives unanswered for this long is closed.
    pub idle: Duration,
    /// How long a session outlives its last attachment, unless its hello sets another time.
    pub linger: Duration,
    /// Longest linger that a hello may request. A longer one is reduced to it.
    pub linger_max: Duration,
    /// How long a subscribe waits for other nodes, and a publish for its confirmation.
    pub confirm: Duration,
    /// Decompressed size of one gossip datagram. A larger one is dropped and counted.
    pub gossip_message: usize,
    /// Members of the cluster, including those that are down. The next one is refused.
    pub members: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            sessions: 100_000,
            subscriptions: 100_000,
            patterns: 10_000,
            topics: 10_000_000,
            topic: 1 << 10,
            payload: 1 << 20,
            headers: 16 << 10,
            presences: 100_000,
            namespace_presences: 10_000_000,
            watches: 10_000,
            key: KEY_LEN_CEILING,
            metadata: 4 << 10,
            presence_transfer: 1 << 30,
            history: 256 << 20,
            namespace_history: 128 << 20,
            mailbox: 8 << 20,
            mailbox_stall: Duration::from_secs(30),
            link_window: 64 << 20,
            link_window_age: Duration::from_secs(30),
            http_connections: 1_024,
            web_connections: 1_000,
            web_requests: 1_000,
            web_channels: 100,
            web_joins: 50,
            web_events: 100,
            web_bytes: 1 << 20,
            web_waiting: 256 << 10,
            web_presences: 1_000,
            handler_calls: 10_000,
            handler_bytes: 16 << 20,
            handler_requests: 32,
            frame: 4 << 20,
            streams: 1_000,
            handshake: Duration::from_secs(10),
            idle: Duration::from_secs(30),
            linger: Duration::from_secs(5),
            linger_max: Duration::from_secs(600),
            confirm: Duration::from_secs(1),
            gossip_message: 64 << 10,
            members: 256,
        }
    }
}

/// The current limits, which a reload replaces. Reading takes a lock and a reference count, so read
/// them once per batch and not once per message.
#[derive(Debug, Clone, Default)]
pub struct LimitsHandle(std::sync::Arc<parking_lot::RwLock<std::sync::Arc<Limits>>>);

impl LimitsHandle {
    pub fn new(limits: Limits) -> Self {
        Self(std::sync::Arc::new(parking_lot::RwLock::new(std::sync::Arc::new(limits))))
    }

    pub fn get(&self) -> std::sync::Arc<Limits> {
        self.0.read().clone()
    }

    pub fn set(&self, limits: Limits) {
        *self.0.write() = std::sync::Arc::new(limits);
    }
}
