//! The measured cases: the load of each mode, and the values that the report shows.

use std::time::Duration;

use clap::ValueEnum as _;

use crate::backends::Backend;
use crate::load::Load;
use crate::rooms::{Rooms, Senders, Variant};
use crate::systems::System;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Mode {
    #[value(name = "1x1")]
    OneToOne,
    #[value(name = "1x100")]
    OneTo100,
    #[value(name = "1x1000")]
    OneTo1000,
    Latency,
    Fanout,
    Idle,
    /// Clients enter a room at once, and each learns who is there. Only for browsers.
    Room,
    #[value(name = "cross-1x1")]
    Cross,
    #[value(name = "cross-1x100")]
    Cross100,
    CrossLatency,
    /// Pages connect and join one room with a key, and send nothing.
    Joins,
    /// 10 rooms of 50 pages, which all send.
    Cursors,
    /// One page sends to 100.
    BusyRoom,
    /// One page sends to 1,000.
    LargeRoom,
    /// 500 rooms of 2 pages, of which one sends.
    Pairs,
    /// 500 rooms of 10 pages, of which one sends.
    SmallRooms,
    /// One page sends to as many as `--connections`.
    Stadium,
    /// `cursors` with the frames of supabase-js.
    CursorsSupabase,
    /// `cursors` with TLS.
    CursorsTls,
    /// `cursors` on three nodes.
    CursorsCluster,
    /// `cursors` in topics with history.
    CursorsHistory,
    /// `cursors` with a handler that publishes each event.
    CursorsHandler,
    /// 50 backends publish single messages to 10 rooms of 50 pages, over HTTP.
    BackendsHttp,
    /// The same over the Redis port.
    BackendsRedis,
    /// The same over gRPC.
    BackendsGrpc,
    /// `backends-redis` to streams of Server-Sent Events.
    BackendsSse,
}

impl Mode {
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Whether the system has what the mode measures.
    pub(crate) fn suits(self, system: System) -> bool {
        match (self.load(0), system) {
            (Load::Rooms(rooms), System::Bun) => {
                rooms.variant == Variant::Plain && rooms.backend().is_none()
            }
            (Load::Rooms(_), _) => system == System::WaxwingWeb,
            (Load::Room { .. }, _) => matches!(system, System::WaxwingWeb | System::SocketIo),
            (Load::Idle { .. }, _) => !matches!(system, System::WaxwingGrpc | System::Minimum),
            (Load::Throughput { .. }, System::WaxwingGrpc)
            | (_, System::SocketIo | System::Minimum) => !self.is_across(),
            _ => !matches!(system, System::WaxwingGrpc | System::Bun),
        }
    }

    /// Whether the publisher and the subscribers use different nodes of a cluster of three.
    pub(crate) const fn is_across(self) -> bool {
        matches!(self, Self::Cross | Self::Cross100 | Self::CrossLatency)
    }

    pub(crate) const fn load(self, connections: usize) -> Load {
        match self {
            Self::OneToOne | Self::Cross => Load::Throughput { subscribers: 1 },
            Self::OneTo100 | Self::Cross100 => Load::Throughput { subscribers: 100 },
            Self::OneTo1000 => Load::Throughput { subscribers: 1000 },
            Self::Latency => Load::Latency { subscribers: 10, rate: 5_000 },
            Self::CrossLatency => Load::Latency { subscribers: 1, rate: 200 },
            Self::Fanout => Load::Fanout { subscribers: connections },
            Self::Idle => Load::Idle { connections },
            Self::Room => Load::Room { clients: connections / 5 },
            Self::Joins => rooms(1, connections, Senders::None, Variant::Plain),
            Self::Cursors => cursors(Variant::Plain),
            Self::BusyRoom => rooms(1, 101, Senders::First(256), Variant::Plain),
            Self::LargeRoom => rooms(1, 1001, Senders::First(32), Variant::Plain),
            Self::Pairs => rooms(500, 2, Senders::First(1), Variant::Plain),
            Self::SmallRooms => rooms(500, 10, Senders::First(1), Variant::Plain),
            Self::Stadium => rooms(1, connections + 1, Senders::First(1), Variant::Plain),
            Self::CursorsSupabase => cursors(Variant::Supabase),
            Self::CursorsTls => cursors(Variant::Tls),
            Self::CursorsCluster => cursors(Variant::Cluster),
            Self::CursorsHistory => cursors(Variant::History),
            Self::CursorsHandler => cursors(Variant::Handler),
            Self::BackendsHttp => backends(Backend::Http, Variant::Plain),
            Self::BackendsRedis => backends(Backend::Redis, Variant::Plain),
            Self::BackendsGrpc => backends(Backend::Grpc, Variant::Plain),
            Self::BackendsSse => backends(Backend::Redis, Variant::Sse),
        }
    }

    /// At a low rate the measurement takes longer, because quantiles need many messages.
    pub(crate) const fn duration(self, given: Duration) -> Duration {
        match self {
            Self::CrossLatency => given.saturating_mul(2),
            Self::Idle => Duration::from_secs(1),
            _ => given,
        }
    }

    pub(crate) const fn figures(self) -> &'static [&'static str] {
        match self.load(0) {
            Load::Rooms(Rooms { senders: Senders::None, .. }) => {
                &["open_cpu_us", "opened_per_s", "rss_bytes_per_connection"]
            }
            Load::Throughput { .. } | Load::Rooms(_) => &[
                "deliveries_per_s",
                "cpu_us_per_delivery",
                "server_cores",
                "generator_cores",
                "others_cores",
            ],
            Load::Latency { .. } => &[
                "p50_us",
                "p99_us",
                "p999_us",
                "cpu_us_per_delivery",
                "server_cores",
                "others_cores",
            ],
            Load::Fanout { .. } => &[
                "last_ms",
                "last_ms_best",
                "last_ms_worst",
                "cpu_us_per_delivery",
                "rss_bytes_per_connection",
                "open_cpu_us",
                "others_cores",
            ],
            Load::Idle { .. } => &[
                "rss_bytes_per_connection",
                "open_cpu_us",
                "opened_per_s",
                "idle_server_cores",
                "others_cores",
            ],
            Load::Room { .. } => {
                &["all_entered_ms", "server_cores", "generator_cores", "others_cores"]
            }
        }
    }
}

const fn rooms(count: usize, members: usize, senders: Senders, variant: Variant) -> Load {
    Load::Rooms(Rooms { count, members, senders, variant })
}

const fn cursors(variant: Variant) -> Load {
    rooms(10, 50, Senders::Members, variant)
}

const fn backends(backend: Backend, variant: Variant) -> Load {
    rooms(10, 50, Senders::Backends(backend), variant)
}
