//! Settings of the node, its cluster and its addresses.

use std::time::Duration;

use toml::Value as Toml;
use waxwing_base::types::{ClusterName, NodeName};

use super::{
    ADDRESSES, BOOL, DAY, MEMBERS_MAX, duration, number, path, shown_path, text, to_usize,
};
use crate::address;
use crate::keys::Key;
use crate::value::{InvalidValue, Value, quoted};

pub(super) const KEYS: &[Key] = &[
    Key::new(
        "node",
        "name",
        "NAME",
        "Name of this node, unique in its cluster. Empty: the host's name.",
        |c, v| {
            match v {
                // The default file has an empty name. In other sources it is probably an unset
                // variable of a script.
                Value::Text(text) if text.is_empty() => Ok(()),
                _ => NodeName::parse(v.text()?)
                    .map(|name| c.node.name = name)
                    .map_err(|error| name_wrong(&error.got)),
            }
        },
        |c| text(c.node.name.as_str()),
    )
    .flag_named("name")
    .detected(),
    Key::new(
        "node",
        "zone",
        "NAME",
        "Name of the rack, data centre or region in which nodes can fail together. Copies of history go to another zone, and Raft's voters are spread over all zones. Empty: no zone.",
        |c, v| zone(v.text()?).map(|it| c.node.zone = it),
        |c| text(&c.node.zone),
    )
    .flag_named("zone"),
    Key::new(
        "node",
        "data_dir",
        "DIR",
        "Directory for data that survives a restart: the highest incarnation, the control state, usage and stored history. Empty: in memory only. With an application's file and no database, the default is a folder in .waxwing beside that file, if the node may write there.",
        |c, v| path(v).map(|it| c.node.data_dir = it),
        |c| shown_path(c.node.data_dir.as_ref()),
    )
    .flag_named("data-dir"),
    Key::new(
        "node",
        "platform",
        BOOL,
        "Run alone behind a platform's TLS, and serve pages and backends on one public port. The node reads PORT, DATABASE_URL, WAXWING_CLUSTER_SECRET and waxwing.app.toml, and migrates the database.",
        |c, v| v.boolean().map(|it| c.node.platform = it),
        |c| Toml::Boolean(c.node.platform),
    )
    .flag_named("platform"),
    Key::new(
        "cluster",
        "name",
        "NAME",
        "Name of the cluster, the same on all its nodes.",
        |c, v| {
            c.cluster.name =
                ClusterName::parse(v.text()?).map_err(|error| name_wrong(&error.got))?;
            Ok(())
        },
        |c| text(c.cluster.name.as_str()),
    ),
    Key::new(
        "cluster",
        "seeds",
        ADDRESSES,
        "Peer addresses of some nodes to join. The node tries every address of a host name, and skips itself.",
        |c, v| {
            c.cluster.seeds =
                v.list()?.iter().map(|seed| address::dial(seed)).collect::<Result<_, _>>()?;
            Ok(())
        },
        |c| Toml::Array(c.cluster.seeds.iter().map(|seed| text(seed)).collect()),
    )
    .flag_named("join"),
    Key::new(
        "cluster",
        "expect",
        "N",
        "Expected number of nodes. The node waits up to 5 s for them before it is ready, or 35 s if DNS may be outdated. 0: unknown.",
        |c, v| v.count(0..=MEMBERS_MAX).map(|n| c.cluster.expect = to_usize(n)),
        |c| number(c.cluster.expect),
    )
    .flag_named("expect"),
    Key::new(
        "cluster",
        "expect_file",
        "FILE",
        "File with a number that replaces cluster.expect. The node follows its changes.",
        |c, v| path(v).map(|it| c.cluster.expect_file = it),
        |c| shown_path(c.cluster.expect_file.as_ref()),
    ),
    Key::new(
        "cluster",
        "secret_file",
        "FILE",
        "File with the cluster secrets, one per line. The first encrypts, and all decrypt. Only its owner may read it. Alternative: WAXWING_CLUSTER_SECRET.",
        |c, v| path(v).map(|it| c.cluster.secret_file = it),
        |c| shown_path(c.cluster.secret_file.as_ref()),
    )
    .flag_named("secret-file"),
    Key::new(
        "cluster",
        "gossip_interval",
        "TIME",
        "Time between gossip rounds while the cluster changes. A quiet cluster gossips up to ten times less often. A shorter one detects dead nodes sooner and costs more.",
        |c, v| v.duration(Duration::from_millis(20)..=Duration::from_secs(5)).map(|it| c.cluster.gossip_interval = it),
        |c| duration(c.cluster.gossip_interval),
    ),
    Key::new(
        "cluster",
        "forget_after",
        "TIME",
        "Time after which a member that is down is forgotten.",
        |c, v| v.duration(Duration::from_secs(1)..=7 * DAY).map(|it| c.cluster.forget_after = it),
        |c| duration(c.cluster.forget_after),
    ),
    Key::new(
        "listen",
        "grpc",
        "IP:PORT",
        "Address for gRPC clients and the command line.",
        |c, v| address::listen(v.text()?).map(|it| c.listen.grpc = it),
        |c| text(&c.listen.grpc.to_string()),
    ),
    Key::new(
        "listen",
        "peer",
        "IP:PORT",
        "Address for other nodes: TCP for links, and UDP for gossip.",
        |c, v| address::listen(v.text()?).map(|it| c.listen.peer = it),
        |c| text(&c.listen.peer.to_string()),
    ),
    Key::new(
        "listen",
        "http",
        "IP:PORT",
        "Address for HTTP: status, metrics, health, publish and presence. Empty: off.",
        |c, v| {
            let text = v.text()?;
            c.listen.http = if text.is_empty() { None } else { Some(address::listen(text)?) };
            Ok(())
        },
        |c| text(&c.listen.http.map(|address| address.to_string()).unwrap_or_default()),
    ),
    Key::new(
        "listen",
        "redis",
        "IP:PORT",
        "Address for Redis clients. Empty: off.",
        |c, v| {
            let text = v.text()?;
            c.listen.redis = if text.is_empty() { None } else { Some(address::listen(text)?) };
            Ok(())
        },
        |c| text(&c.listen.redis.map(|address| address.to_string()).unwrap_or_default()),
    ),
    Key::new(
        "listen",
        "redis_cluster",
        "IP:PORT",
        "Address that Redis cluster clients move to. There, PUBSUB NUMSUB counts only this node's subscribers. Empty: they stay on listen.redis.",
        |c, v| {
            let text = v.text()?;
            c.listen.redis_cluster = if text.is_empty() { None } else { Some(address::listen(text)?) };
            Ok(())
        },
        |c| text(&c.listen.redis_cluster.map(|address| address.to_string()).unwrap_or_default()),
    ),
    Key::new(
        "listen",
        "web",
        "IP:PORT",
        "Address for browsers and phones: Phoenix and Supabase clients, and Server-Sent Events. Empty: off.",
        |c, v| {
            let text = v.text()?;
            c.listen.web = if text.is_empty() { None } else { Some(address::listen(text)?) };
            Ok(())
        },
        |c| text(&c.listen.web.map(|address| address.to_string()).unwrap_or_default()),
    ),
    Key::new(
        "advertise",
        "grpc",
        "HOST:PORT",
        "Address that clients receive for this node. Empty: the listen address.",
        |c, v| advertised(v).map(|it| c.advertise.grpc = it),
        |c| text(c.advertise.grpc.as_deref().unwrap_or_default()),
    )
    .detected(),
    Key::new(
        "advertise",
        "peer",
        "HOST:PORT",
        "Address that other nodes use for this node. Empty: the listen address.",
        |c, v| advertised(v).map(|it| c.advertise.peer = it),
        |c| text(c.advertise.peer.as_deref().unwrap_or_default()),
    )
    .detected(),
    Key::new(
        "advertise",
        "http",
        "HOST:PORT",
        "HTTP address that the status shows. Empty: the listen address.",
        |c, v| advertised(v).map(|it| c.advertise.http = it),
        |c| text(c.advertise.http.as_deref().unwrap_or_default()),
    )
    .detected(),
    Key::new(
        "advertise",
        "redis",
        "HOST:PORT",
        "Address that Redis cluster clients receive for this node. Empty: listen.redis_cluster, or else listen.redis.",
        |c, v| advertised(v).map(|it| c.advertise.redis = it),
        |c| text(c.advertise.redis.as_deref().unwrap_or_default()),
    )
    .detected(),
    Key::new(
        "advertise",
        "redis_plain",
        "HOST:PORT",
        "Address of listen.redis that Sentinel clients receive for this node. Empty: the address for Redis cluster clients, with the port of listen.redis if listen.redis_cluster is set.",
        |c, v| advertised(v).map(|it| c.advertise.redis_plain = it),
        |c| text(c.advertise.redis_plain.as_deref().unwrap_or_default()),
    ),
];

fn name_wrong(got: &str) -> InvalidValue {
    format!("is {}; must be 1 to 64 characters of a-z A-Z 0-9 . _ -", quoted(got))
}

/// A zone has the characters of a node's name. `Paris` and `paris` are one zone.
fn zone(text: &str) -> Result<String, InvalidValue> {
    if !text.is_empty() {
        NodeName::parse(text).map_err(|error| name_wrong(&error.got))?;
    }
    Ok(text.to_ascii_lowercase())
}

fn advertised(value: &Value) -> Result<Option<String>, InvalidValue> {
    let text = value.text()?;
    if text.is_empty() { Ok(None) } else { address::advertise(text).map(Some) }
}
