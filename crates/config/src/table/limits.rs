//! Limits.

use std::time::Duration;

use toml::Value as Toml;

use super::{DAY, GIB, KIB, MEMBERS_MAX, MIB, duration, number, size, text, to_usize};
use crate::keys::Key;
use crate::limits::{HEADERS_CEILING, KEY_LEN_CEILING, METADATA_CEILING, PAYLOAD_CEILING};
use crate::value::{show_duration, show_size};

pub(super) const KEYS: &[Key] = &[
    Key::limit(
        "sessions",
        "N",
        "Attachments on this node. Lingering sessions have a separate limit of the same size.",
        "the next one is refused with `too_many_sessions`. Of the lingering sessions, the namespace with the most loses the one that would end first.",
        |c, v| v.count(1..=10_000_000).map(|n| c.limits.sessions = to_usize(n)),
        |c| number(c.limits.sessions),
    ),
    Key::limit(
        "subscriptions",
        "N",
        "Subscriptions of one session.",
        "the next one is refused with `too_many_subscriptions`.",
        |c, v| v.count(1..=10_000_000).map(|n| c.limits.subscriptions = to_usize(n)),
        |c| number(c.limits.subscriptions),
    ),
    Key::limit(
        "patterns",
        "N",
        "Pattern subscriptions of one session.",
        "the next one is refused with `too_many_patterns`.",
        |c, v| v.count(0..=10_000_000).map(|n| c.limits.patterns = to_usize(n)),
        |c| number(c.limits.patterns),
    ),
    Key::limit(
        "topics",
        "N",
        "Topics with subscribers on this node.",
        "the next one is refused with `too_many_topics`.",
        |c, v| v.count(1..=1_000_000_000).map(|n| c.limits.topics = to_usize(n)),
        |c| number(c.limits.topics),
    ),
    Key::limit(
        "topic",
        "SIZE",
        "Length of a topic or pattern.",
        "it is refused with `topic_too_long`.",
        |c, v| {
            v.size(1..=waxwing_base::types::topic::TOPIC_LEN_CEILING as u64)
                .map(|n| c.limits.topic = to_usize(n))
        },
        |c| size(c.limits.topic),
    ),
    Key::limit(
        "payload",
        "SIZE",
        "Payload of one message.",
        "it is refused with `payload_too_large`.",
        |c, v| v.size(1..=PAYLOAD_CEILING as u64).map(|n| c.limits.payload = to_usize(n)),
        |c| size(c.limits.payload),
    ),
    Key::limit(
        "headers",
        "SIZE",
        "Event name and headers of one message together.",
        "they are refused with `headers_too_large`.",
        |c, v| v.size(0..=HEADERS_CEILING as u64).map(|n| c.limits.headers = to_usize(n)),
        |c| size(c.limits.headers),
    ),
    Key::limit(
        "presences",
        "N",
        "Presences that one session tracks.",
        "the next one is refused with `too_many_presences`.",
        |c, v| v.count(0..=10_000_000).map(|n| c.limits.presences = to_usize(n)),
        |c| number(c.limits.presences),
    ),
    Key::limit(
        "namespace_presences",
        "N",
        "Presences of one namespace in the cluster, as this node sees it.",
        "tracking a new one is refused with `namespace_full`.",
        |c, v| v.count(0..=1_000_000_000).map(|n| c.limits.namespace_presences = to_usize(n)),
        |c| number(c.limits.namespace_presences),
    ),
    Key::limit(
        "watches",
        "N",
        "Topics whose presence one session watches.",
        "the next one is refused with `too_many_watches`.",
        |c, v| v.count(0..=1_000_000).map(|n| c.limits.watches = to_usize(n)),
        |c| number(c.limits.watches),
    ),
    Key::limit(
        "key",
        "SIZE",
        "Length of a presence's key, and of its id.",
        "it is refused with `key_too_long` or `id_too_long`.",
        |c, v| v.size(1..=KEY_LEN_CEILING as u64).map(|n| c.limits.key = to_usize(n)),
        |c| size(c.limits.key),
    ),
    Key::limit(
        "metadata",
        "SIZE",
        "Metadata of one presence.",
        "it is refused with `metadata_too_large`.",
        |c, v| v.size(0..=METADATA_CEILING as u64).map(|n| c.limits.metadata = to_usize(n)),
        |c| size(c.limits.metadata),
    ),
    Key::limit(
        "presence_transfer",
        "SIZE",
        "Full presence states that peers are sending, one per peer.",
        "the state is refused and counted, and requested again.",
        |c, v| v.size(MIB..=1_024 * GIB).map(|n| c.limits.presence_transfer = to_usize(n)),
        |c| size(c.limits.presence_transfer),
    )
    .needs_restart(),
    Key::limit(
        "history",
        "SIZE",
        "Messages that are kept for topics with history. Half of it is for copies of other nodes' messages.",
        "the oldest messages of the largest topic are removed.",
        |c, v| v.size(MIB..=1_024 * GIB).map(|n| c.limits.history = to_usize(n)),
        |c| size(c.limits.history),
    ),
    Key::limit(
        "namespace_history",
        "SIZE",
        "Messages of one namespace that are kept for topics with history.",
        "the oldest messages of its largest topic are removed.",
        |c, v| v.size(MIB..=1_024 * GIB).map(|n| c.limits.namespace_history = to_usize(n)),
        |c| size(c.limits.namespace_history),
    ),
    Key::limit(
        "mailbox",
        "SIZE",
        "Bytes that wait for one attachment.",
        "the newest messages are dropped until half of it is free. One gap replaces them.",
        |c, v| v.size(64 * KIB..=16 * GIB).map(|n| c.limits.mailbox = to_usize(n)),
        |c| size(c.limits.mailbox),
    ),
    Key::limit(
        "mailbox_stall",
        "TIME",
        "How long an attachment may read nothing while messages wait.",
        "it is closed with the reason.",
        |c, v| v.duration(Duration::from_secs(1)..=DAY).map(|it| c.limits.mailbox_stall = it),
        |c| duration(c.limits.mailbox_stall),
    ),
    Key::limit(
        "link_window",
        "SIZE [TIME]",
        "Bytes that are kept for one peer until it acknowledges them, and for how long.",
        "the newest messages are dropped and counted, and after the time all of them. A gap replaces them.",
        |c, v| {
            let ages = Duration::from_secs(1)..=DAY;
            let (bytes, age) = v.size_and_age(64 * KIB..=64 * GIB, ages)?;
            c.limits.link_window = to_usize(bytes);
            c.limits.link_window_age = age.unwrap_or(c.limits.link_window_age);
            Ok(())
        },
        |c| {
            let bytes = show_size(c.limits.link_window as u64);
            text(&format!("{bytes} {}", show_duration(c.limits.link_window_age)))
        },
    ),
    Key::limit(
        "http_connections",
        "N",
        "Connections to the HTTP port. Event streams may use half of them.",
        "the next one gets 503 and is closed.",
        |c, v| v.count(1..=1_000_000).map(|n| c.limits.http_connections = to_usize(n)),
        |c| number(c.limits.http_connections),
    ),
    Key::limit(
        "web_connections",
        "N",
        "Connections of one address to the port for browsers. Load balancers in web.proxies have no such limit.",
        "the next one gets 429 and is closed.",
        |c, v| v.count(1..=10_000_000).map(|n| c.limits.web_connections = to_usize(n)),
        |c| number(c.limits.web_connections),
    ),
    Key::limit(
        "web_requests",
        "N",
        "HTTP requests of one address to the port for browsers in a second. An address may send as many at once as it may have connections. Load balancers in web.proxies have no such limit.",
        "the next one gets 429.",
        |c, v| v.count(1..=10_000_000).map(|n| c.limits.web_requests = to_usize(n)),
        |c| number(c.limits.web_requests),
    ),
    Key::limit(
        "web_channels",
        "N",
        "Channels of one browser's connection.",
        "the next join is refused with `too_many_channels`.",
        |c, v| v.count(1..=100_000).map(|n| c.limits.web_channels = to_usize(n)),
        |c| number(c.limits.web_channels),
    ),
    Key::limit(
        "web_joins",
        "N",
        "Joins of one browser's connection in a second. It may join all its channels at once.",
        "the next ones wait.",
        |c, v| v.count(1..=100_000).map(|n| c.limits.web_joins = to_usize(n)),
        |c| number(c.limits.web_joins),
    ),
    Key::limit(
        "web_events",
        "N",
        "Events that one browser's connection sends in a second.",
        "the next one is refused with `too_many_events`.",
        |c, v| v.count(1..=1_000_000).map(|n| c.limits.web_events = to_usize(n)),
        |c| number(c.limits.web_events),
    ),
    Key::limit(
        "web_bytes",
        "SIZE",
        "Bytes that one browser's connection sends in a second.",
        "the node reads the rest later.",
        |c, v| v.size(4 * KIB..=GIB).map(|n| c.limits.web_bytes = to_usize(n)),
        |c| size(c.limits.web_bytes),
    ),
    Key::limit(
        "web_waiting",
        "SIZE",
        "Bytes that wait for one browser. One message may be larger.",
        "the newest messages are dropped until half of it is free. An event `gap` replaces them.",
        |c, v| v.size(16 * KIB..=GIB).map(|n| c.limits.web_waiting = to_usize(n)),
        |c| size(c.limits.web_waiting),
    ),
    Key::limit(
        "web_presences",
        "N",
        "Presences in the list that one browser receives.",
        "the browser receives an empty list and the event `presence_count`.",
        |c, v| v.count(0..=1_000_000).map(|n| c.limits.web_presences = to_usize(n)),
        |c| number(c.limits.web_presences),
    ),
    Key::limit(
        "handler_calls",
        "N",
        "Calls that one handler of a namespace has not answered.",
        "the client receives the error `busy`.",
        |c, v| v.count(1..=10_000_000).map(|n| c.limits.handler_calls = to_usize(n)),
        |c| number(c.limits.handler_calls),
    ),
    Key::limit(
        "handler_bytes",
        "SIZE",
        "Bytes of the calls that one handler of a namespace has not answered.",
        "the client receives the error `busy`.",
        |c, v| v.size(64 * KIB..=GIB).map(|n| c.limits.handler_bytes = to_usize(n)),
        |c| size(c.limits.handler_bytes),
    ),
    Key::limit(
        "handler_requests",
        "N",
        "Requests that a node sends to one handler of a namespace at the same time.",
        "the next calls wait.",
        |c, v| v.count(1..=10_000).map(|n| c.limits.handler_requests = to_usize(n)),
        |c| number(c.limits.handler_requests),
    ),
    Key::limit(
        "frame",
        "SIZE",
        "Size of one message from a gRPC client or a browser.",
        "the stream ends with RESOURCE_EXHAUSTED, and a WebSocket with the code 1009.",
        |c, v| v.size(4 * KIB..=64 * MIB).map(|n| c.limits.frame = to_usize(n)),
        |c| size(c.limits.frame),
    ),
    Key::limit(
        "streams",
        "N",
        "HTTP/2 streams of one client connection.",
        "HTTP/2 refuses the next one.",
        |c, v| {
            c.limits.streams = u32::try_from(v.count(1..=1_000_000)?).unwrap_or(u32::MAX);
            Ok(())
        },
        |c| Toml::Integer(c.limits.streams.into()),
    )
    .needs_restart(),
    Key::limit(
        "handshake",
        "TIME",
        "Time from the connection to the first request.",
        "the connection is closed.",
        |c, v| {
            v.duration(Duration::from_millis(100)..=Duration::from_secs(600))
                .map(|it| c.limits.handshake = it)
        },
        |c| duration(c.limits.handshake),
    ),
    Key::limit(
        "idle",
        "TIME",
        "How long a client connection may leave keepalives unanswered.",
        "it is closed.",
        |c, v| v.duration(Duration::from_secs(1)..=DAY).map(|it| c.limits.idle = it),
        |c| duration(c.limits.idle),
    ),
    Key::limit(
        "linger_max",
        "TIME",
        "Longest linger that a client may request.",
        "a longer one is reduced to it.",
        |c, v| v.duration(Duration::ZERO..=DAY).map(|it| c.limits.linger_max = it),
        |c| duration(c.limits.linger_max),
    ),
    Key::limit(
        "confirm",
        "TIME",
        "How long a subscribe waits for other nodes, and a publish for its confirmation.",
        "the answer has the confirmations that arrived.",
        |c, v| {
            v.duration(Duration::from_millis(10)..=Duration::from_secs(60))
                .map(|it| c.limits.confirm = it)
        },
        |c| duration(c.limits.confirm),
    ),
    Key::limit(
        "gossip_message",
        "SIZE",
        "Decompressed size of one gossip datagram.",
        "it is dropped and counted.",
        |c, v| v.size(4 * KIB..=MIB).map(|n| c.limits.gossip_message = to_usize(n)),
        |c| size(c.limits.gossip_message),
    )
    .needs_restart(),
    Key::limit(
        "members",
        "N",
        "Members of the cluster, including those that are down.",
        "the next one is refused.",
        |c, v| v.count(1..=MEMBERS_MAX).map(|n| c.limits.members = to_usize(n)),
        |c| number(c.limits.members),
    )
    .needs_restart(),
];
