//! All limits. One entry declares the field of a limit, its default, its setting, and its rows in
//! `docs/reference/limits.md` and in the status.

mod declare;
mod handle;

use std::time::Duration;

use waxwing_base::types::topic::TOPIC_LEN_CEILING;

use crate::table::{DAY, GIB, KIB, MEMBERS_MAX, MIB};
use declare::limits;
pub use handle::LimitsHandle;

/// Upper limits for `payload` and `headers`. A link carries such a message in one frame. It must
/// stay below `link::FRAME_LEN_MAX`, or it would end every link that carries it.
pub const PAYLOAD_CEILING: usize = 6 << 20;
pub const HEADERS_CEILING: usize = 1 << 20;

/// Upper limits for the key, the id and the metadata of a presence. Every node accepts this much
/// from its peers.
pub const KEY_LEN_CEILING: usize = 256;
pub const METADATA_CEILING: usize = 64 << 10;

limits! {
    memory: usize = 0, unit "bytes",
        about "Memory of the node. 0 means the limit of its container or service, or the memory of its host.",
        at_limit "slow clients are closed, and then new ones are refused.",
        setting size(0..=1_024 * GIB) needs_restart;

    sessions: usize = 100_000, unit "sessions",
        about "Connected sessions on this node. Lingering sessions have a separate limit of the same size.",
        at_limit "the next one is refused with `too_many_sessions`. Of the lingering sessions, the namespace with the most loses the one that would end first.",
        setting count(1..=10_000_000);

    subscriptions: usize = 100_000, unit "subscriptions per session",
        about "Subscriptions of one session.",
        at_limit "the next one is refused with `too_many_subscriptions`.",
        setting count(1..=10_000_000);

    patterns: usize = 10_000, unit "patterns per session",
        about "Pattern subscriptions of one session.",
        at_limit "the next one is refused with `too_many_patterns`.",
        setting count(0..=10_000_000);

    topics: usize = 10_000_000, unit "topics",
        about "Topics with subscribers on this node.",
        at_limit "the next one is refused with `too_many_topics`.",
        setting count(1..=1_000_000_000);

    topic: usize = 1 << 10, unit "bytes",
        about "Length of a topic or pattern.",
        at_limit "it is refused with `topic_too_long`.",
        setting size(1..=TOPIC_LEN_CEILING as u64);

    payload: usize = 1 << 20, unit "bytes",
        about "Payload of one message.",
        at_limit "it is refused with `payload_too_large`.",
        setting size(1..=PAYLOAD_CEILING as u64);

    headers: usize = 16 << 10, unit "bytes",
        about "Event name and headers of one message together.",
        at_limit "they are refused with `headers_too_large`.",
        setting size(0..=HEADERS_CEILING as u64);

    presences: usize = 100_000, unit "presences per session",
        about "Presences that one session tracks.",
        at_limit "the next one is refused with `too_many_presences`.",
        setting count(0..=10_000_000);

    namespace_presences: usize = 10_000_000, unit "presences per namespace",
        about "Presences of one namespace in the cluster, as this node sees it.",
        at_limit "tracking a new one is refused with `namespace_full`.",
        setting count(0..=1_000_000_000);

    watches: usize = 10_000, unit "watches per session",
        about "Topics whose presence one session watches.",
        at_limit "the next one is refused with `too_many_watches`.",
        setting count(0..=1_000_000);

    key: usize = KEY_LEN_CEILING, unit "bytes",
        about "Length of a presence's key, and of its id.",
        at_limit "it is refused with `key_too_long` or `id_too_long`.",
        setting size(1..=KEY_LEN_CEILING as u64);

    metadata: usize = 4 << 10, unit "bytes",
        about "Metadata of one presence.",
        at_limit "it is refused with `metadata_too_large`.",
        setting size(0..=METADATA_CEILING as u64);

    presence_transfer: usize = 1 << 30, unit "bytes",
        about "Full presence states that peers are sending, one per peer.",
        at_limit "the state is refused and counted, and requested again.",
        setting size(MIB..=1_024 * GIB) needs_restart;

    history: usize = 256 << 20, unit "bytes",
        about "Messages that are kept for topics with history, with the copies of other nodes' messages.",
        at_limit "spare copies are removed, then the oldest messages of the largest namespace's largest topic, and its latest values last.",
        setting size(MIB..=1_024 * GIB);

    namespace_history: usize = 128 << 20, unit "bytes per namespace",
        about "Messages of one namespace that are kept for topics with history.",
        at_limit "the namespace loses messages in the same order.",
        setting size(MIB..=1_024 * GIB);

    mailbox: usize = 8 << 20, unit "bytes per session",
        about "Bytes that wait for one client.",
        at_limit "the newest messages are dropped until half of it is free. One gap replaces them.",
        setting size(64 * KIB..=16 * GIB);

    mailbox_stall: Duration = Duration::from_secs(30), unit "ms",
        about "How long a client may read nothing while messages wait.",
        at_limit "it is closed with the reason.",
        setting time(Duration::from_secs(1)..=DAY);

    link_window: usize = 64 << 20, unit "bytes per link",
        about "Bytes that are kept for one peer until it acknowledges them, and for how long.",
        at_limit "the newest messages are dropped and counted, and after the time all of them. A gap replaces them.",
        setting size_and_age(64 * KIB..=64 * GIB, link_window_age: Duration::from_secs(1)..=DAY);

    link_window_age: Duration = Duration::from_secs(30), unit "ms",
        about "Messages that wait longer for their link are dropped. `limits.link_window` sets it.";

    http_connections: usize = 1_024, unit "connections",
        about "Connections to the HTTP port. Event streams may use half of them.",
        at_limit "the next one gets 503 and is closed, unless it reads health, metrics or status.",
        setting count(1..=1_000_000);

    web_connections: usize = 1_000, unit "connections per address",
        about "Connections of one address to the port for browsers. Load balancers in web.proxies have no such limit.",
        at_limit "the next one gets 429 and is closed.",
        setting count(1..=10_000_000);

    web_requests: usize = 1_000, unit "requests per second and address",
        about "HTTP requests of one address to the port for browsers in a second. An address may send as many at once as it may have connections. Load balancers in web.proxies have no such limit.",
        at_limit "the next one gets 429.",
        setting count(1..=10_000_000);

    web_channels: usize = 1_000, unit "channels per connection",
        about "Channels of one browser's connection.",
        at_limit "the next join is refused with `too_many_channels`.",
        setting count(1..=100_000);

    web_joins: usize = 50, unit "joins per second",
        about "Joins of one browser's connection in a second. It may join all its channels at once.",
        at_limit "the next ones wait.",
        setting count(1..=100_000);

    web_events: usize = 100, unit "events per second",
        about "Events that one browser's connection sends in a second.",
        at_limit "the next one is refused with `too_many_events`. An event with an idempotency key waits.",
        setting count(1..=1_000_000);

    web_bytes: usize = 1 << 20, unit "bytes per second",
        about "Bytes that one browser's connection sends in a second.",
        at_limit "the node reads the rest later.",
        setting size(4 * KIB..=GIB);

    web_waiting: usize = 256 << 10, unit "bytes per connection",
        about "Bytes that wait for one browser. One message may be larger. A WebSocket can hold 16 times as much while the node is busy, and as much again in latest values while its line is slow.",
        at_limit "the newest messages are dropped until half of it is free. An event `gap` replaces them.",
        setting size(16 * KIB..=GIB);

    web_presences: usize = 1_000, unit "presences per list",
        about "Presences in the list that one browser receives.",
        at_limit "the browser receives an empty list and the event `presence_count`.",
        setting count(0..=1_000_000);

    handler_calls: usize = 10_000, unit "calls per handler",
        about "Calls that one handler of a namespace has not answered.",
        at_limit "the client receives the error `busy`.",
        setting count(1..=10_000_000);

    handler_bytes: usize = 16 << 20, unit "bytes per handler",
        about "Bytes of the calls that one handler of a namespace has not answered.",
        at_limit "the client receives the error `busy`.",
        setting size(64 * KIB..=GIB);

    handler_requests: usize = 32, unit "requests per handler",
        about "Requests that a node sends to one handler of a namespace at the same time.",
        at_limit "the next calls wait.",
        setting count(1..=10_000);

    live_state: usize = 16 << 10, unit "bytes per part",
        about "Size of the state of a live part, as JSON.",
        at_limit "the event fails with `state_too_large`, and changes nothing in the page.",
        setting size(KIB..=24 * KIB);

    live_bytes: usize = 256 << 20, unit "bytes",
        about "HTML that a node keeps to compute the deltas of live parts. Parts with a shared render count once.",
        at_limit "further parts receive their complete HTML at each render.",
        setting size(KIB..=GIB);

    live_pause: Duration = Duration::from_millis(100), unit "ms",
        about "Time between two renders of a live part after messages. Each KiB of its HTML adds 2 ms.",
        at_limit "the next render covers all messages that have arrived.",
        setting time(Duration::from_millis(10)..=Duration::from_secs(5));

    live_renders: usize = 4, unit "renders per name",
        about "Renders after messages that a node requests at the same time, for the parts with one name in one namespace.",
        at_limit "the next ones wait. Events and joins don't.",
        setting count(1..=10_000);

    frame: usize = 4 << 20, unit "bytes",
        about "Size of one message from a gRPC client or a browser.",
        at_limit "the stream ends with RESOURCE_EXHAUSTED, and a WebSocket with the code 1009.",
        setting size(4 * KIB..=64 * MIB);

    streams: u32 = 1_000, unit "streams per connection",
        about "Sessions, subscriptions and watches on one gRPC connection. Other calls have 100 more streams.",
        at_limit "the next one fails with too_many_streams. A proxy that sends X-Forwarded-For may use all streams.",
        setting count(1..=1_000_000) needs_restart;

    handshake: Duration = Duration::from_secs(10), unit "ms",
        about "Time from the connection to the first request.",
        at_limit "the connection is closed.",
        setting time(Duration::from_millis(100)..=Duration::from_secs(600));

    http_idle: Duration = Duration::from_secs(75), unit "ms",
        about "Time between two HTTP requests of a connection, but at least `limits.handshake`. It must be longer than the idle time of a load balancer.",
        at_limit "the connection is closed.",
        setting time(Duration::from_millis(100)..=DAY);

    idle: Duration = Duration::from_secs(30), unit "ms",
        about "How long a client connection may be silent although the node sends keepalives.",
        at_limit "it is closed.",
        setting time(Duration::from_secs(1)..=DAY);

    linger: Duration = Duration::from_secs(5), unit "ms",
        about "How long a session outlives its last attachment by default. `presence.linger` sets it.";

    linger_max: Duration = Duration::from_secs(600), unit "ms",
        about "Longest linger that a client may request.",
        at_limit "a longer one is reduced to it.",
        setting time(Duration::ZERO..=DAY);

    confirm: Duration = Duration::from_secs(1), unit "ms",
        about "How long a subscribe waits for other nodes, and a publish for its confirmation. Distant nodes add four round trips.",
        at_limit "the answer has the confirmations that arrived.",
        setting time(Duration::from_millis(10)..=Duration::from_secs(60));

    gossip_message: usize = 64 << 10, unit "bytes",
        about "Decompressed size of one gossip datagram.",
        at_limit "it is dropped and counted.",
        setting size(4 * KIB..=MIB) needs_restart;

    members: usize = 256, unit "members",
        about "Members of the cluster, including those that are down.",
        at_limit "the next one is refused.",
        setting count(1..=MEMBERS_MAX) needs_restart;
}
