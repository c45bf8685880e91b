//! Replies to commands about the server: `HELLO`, `INFO`, `CONFIG` and `TIME`.

use std::fmt::Write as _;

use super::frame::Command;
use super::print::Printer;

/// The Redis version whose pub/sub commands this front supports. Clients choose features by it.
pub(super) const REDIS_VERSION: &str = "7.2.0";

/// Information about the node.
#[derive(Debug, Clone, Default)]
pub(super) struct NodeInfo {
    pub(super) name: String,
    /// 40 hexadecimal digits.
    pub(super) id: String,
    pub(super) port: u16,
    pub(super) uptime_s: u64,
    pub(super) is_ready: bool,
}

/// Statistics that the client may see: those of the node, or only those of its namespace.
#[derive(Debug, Clone, Default)]
pub(super) struct ServerStats {
    pub(super) clients: u64,
    pub(super) clients_max: u64,
    pub(super) channels: u64,
    /// `None` if the client may not observe the node.
    pub(super) node_stats: Option<NodeStats>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct NodeStats {
    pub(super) patterns: u64,
    pub(super) published: u64,
    pub(super) delivered: u64,
}

pub(super) fn hello(printer: &mut Printer<'_>, id: u64) {
    let proto = match printer.resp {
        waxwing_pubsub::Resp::Two => 2,
        waxwing_pubsub::Resp::Three => 3,
    };
    printer.map(7);
    printer.bulk(b"server");
    printer.bulk(b"redis");
    printer.bulk(b"version");
    printer.bulk(REDIS_VERSION.as_bytes());
    printer.bulk(b"proto");
    printer.integer(proto);
    printer.bulk(b"id");
    printer.integer(id);
    printer.bulk(b"mode");
    printer.bulk(b"standalone");
    printer.bulk(b"role");
    printer.bulk(b"master");
    printer.bulk(b"modules");
    printer.array(0);
}

pub(super) fn time(printer: &mut Printer<'_>, unix_us: u64) {
    printer.array(2);
    printer.bulk((unix_us / 1_000_000).to_string().as_bytes());
    printer.bulk((unix_us % 1_000_000).to_string().as_bytes());
}

pub(super) fn info(
    printer: &mut Printer<'_>,
    command: Command<'_>,
    node: &NodeInfo,
    server_stats: &ServerStats,
) {
    let mut stats = format!("pubsub_channels:{}\r\n", server_stats.channels);
    if let Some(NodeStats { patterns, published, delivered }) = &server_stats.node_stats {
        let _ = write!(
            stats,
            "pubsub_patterns:{patterns}\r\nwaxwing_messages_published:{published}\r\nwaxwing_messages_delivered:{delivered}\r\n"
        );
    }
    let sections: [(&str, &str, String); 6] = [
        (
            "server",
            "Server",
            format!(
                "redis_version:{REDIS_VERSION}\r\nredis_mode:standalone\r\nwaxwing_version:{}\r\nwaxwing_node:{}\r\n\
                 os:{}\r\narch_bits:{}\r\nprocess_id:{}\r\nrun_id:{}\r\ntcp_port:{}\r\nuptime_in_seconds:{}\r\n\
                 uptime_in_days:{}\r\n",
                env!("CARGO_PKG_VERSION"),
                node.name,
                std::env::consts::OS,
                usize::BITS,
                std::process::id(),
                node.id,
                node.port,
                node.uptime_s,
                node.uptime_s / 86_400,
            ),
        ),
        (
            "clients",
            "Clients",
            format!(
                "connected_clients:{}\r\nmaxclients:{}\r\n",
                server_stats.clients, server_stats.clients_max
            ),
        ),
        (
            "persistence",
            "Persistence",
            // Clients wait until `loading` is 0 before they send commands.
            format!("loading:{}\r\n", u8::from(!node.is_ready)),
        ),
        ("stats", "Stats", stats),
        (
            "replication",
            "Replication",
            format!("role:master\r\nconnected_slaves:0\r\nmaster_replid:{}\r\n", node.id),
        ),
        ("cluster", "Cluster", "cluster_enabled:0\r\n".to_owned()),
    ];
    let is_wanted = |name: &str| {
        command.len() == 1
            || command.from(1).any(|wanted| {
                [name, "all", "default", "everything"]
                    .iter()
                    .any(|one| wanted.eq_ignore_ascii_case(one.as_bytes()))
            })
    };
    let mut out = String::new();
    for (name, title, lines) in sections {
        if is_wanted(name) {
            let separator = if out.is_empty() { "" } else { "\r\n" };
            let _ = write!(out, "{separator}# {title}\r\n{lines}");
        }
    }
    printer.text(&out);
}

/// The settings that clients read with `CONFIG GET`.
const SETTINGS: &[(&str, &str)] = &[
    ("appendonly", "no"),
    ("databases", "16"),
    ("replica-read-only", "yes"),
    ("save", ""),
    ("slave-read-only", "yes"),
    ("timeout", "0"),
];

pub(super) fn config(printer: &mut Printer<'_>, subcommand: &str, command: Command<'_>) {
    if subcommand != "get" {
        let lines = &["CONFIG <subcommand> [<arg> ...]. Subcommands are:", "GET <pattern>", "HELP"];
        return printer.help(lines);
    }
    let found: Vec<_> = SETTINGS
        .iter()
        .filter(|(name, _)| {
            command.from(2).any(|glob| {
                waxwing_base::glob::matches(&glob.to_ascii_lowercase(), name.as_bytes())
            })
        })
        .collect();
    printer.map(found.len());
    for (name, value) in found {
        printer.bulk(name.as_bytes());
        printer.bulk(value.as_bytes());
    }
}
