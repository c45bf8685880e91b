//! Settings for clients: TLS, access, Redis and presence.

use std::time::Duration;

use toml::Value as Toml;

use super::{BOOL, DAY, GIB, KIB, NETWORKS, duration, path, shown_path, size, text, to_usize};
use crate::keys::Key;
use crate::value::{quoted, show_duration, show_size};
use crate::web::AddressRange;
use crate::{OnGap, StaleKeys};

pub(super) const KEYS: &[Key] = &[
    Key::new(
        "tls",
        "cert",
        "FILE",
        "Certificate chain of this node, in PEM. With it, every client port uses TLS. `waxwing certs node` creates one.",
        |c, v| path(v).map(|it| c.tls.cert = it),
        |c| shown_path(c.tls.cert.as_ref()),
    )
    .live(),
    Key::new(
        "tls",
        "key",
        "FILE",
        "Private key of the certificate, in PEM. Only its owner may read the file.",
        |c, v| path(v).map(|it| c.tls.key = it),
        |c| shown_path(c.tls.key.as_ref()),
    )
    .live(),
    Key::new(
        "tls",
        "client_ca",
        "FILE",
        "CA of client certificates, in PEM. With it, clients must present a certificate. Empty: clients need none.",
        |c, v| path(v).map(|it| c.tls.client_ca = it),
        |c| shown_path(c.tls.client_ca.as_ref()),
    )
    .live(),
    Key::new(
        "tls",
        "peer_ca",
        "FILE",
        "CA of node certificates, in PEM, the same on all nodes. With it, links use TLS with certificates on both sides. Each certificate must name its node.",
        |c, v| path(v).map(|it| c.tls.peer_ca = it),
        |c| shown_path(c.tls.peer_ca.as_ref()),
    )
    .live(),
    Key::new(
        "tls",
        "derive",
        BOOL,
        "Issue this node's certificate from an authority that is derived from the cluster secret. Links and all client ports except that for browsers then use TLS.",
        |c, v| v.boolean().map(|it| c.tls.derive = it),
        |c| Toml::Boolean(c.tls.derive),
    ),
    Key::new(
        "security",
        "allow_plaintext",
        BOOL,
        "Allow ports without TLS on addresses that other hosts can reach.",
        |c, v| v.boolean().map(|it| c.security.allow_plaintext = it),
        |c| Toml::Boolean(c.security.allow_plaintext),
    )
    .flag_named("allow-plaintext"),
    Key::new(
        "security",
        "allow_anonymous",
        BOOL,
        "Allow client ports without keys on addresses that other hosts can reach, and beside members that require keys.",
        |c, v| v.boolean().map(|it| c.security.allow_anonymous = it),
        |c| Toml::Boolean(c.security.allow_anonymous),
    )
    .flag_named("allow-anonymous"),
    Key::new(
        "security",
        "handler_networks",
        NETWORKS,
        "Networks in which a handler may use http, besides the private ones. A link-local address is allowed only if it is listed by itself. Nodes never call the metadata service of a cloud.",
        |c, v| {
            c.security.handler_networks =
                v.list()?.iter().map(|it| AddressRange::parse(it)).collect::<Result<_, _>>()?;
            Ok(())
        },
        |c| {
            let networks = c.security.handler_networks.iter();
            Toml::Array(networks.map(|it| text(&it.to_string())).collect())
        },
    ),
    Key::new(
        "security",
        "app_file",
        "FILE",
        "The application's file (waxwing init). The node requires keys, and derives those of the apps and the admin key from the cluster secret. It reads its settings again when this file or cluster.secret_file is saved.",
        |c, v| path(v).map(|it| c.security.app_file = it),
        |c| shown_path(c.security.app_file.as_ref()),
    )
    .flag_named("app-file"),
    Key::new(
        "security",
        "access_file",
        "FILE",
        "File with the hashed keys of clients (waxwing key create). Only its owner may read it. Empty: clients need no key, unless security.app_file or security.control_keys is set.",
        |c, v| path(v).map(|it| c.security.access_file = it),
        |c| shown_path(c.security.access_file.as_ref()),
    )
    .flag_named("access-file"),
    Key::new(
        "security",
        "control_keys",
        BOOL,
        "Require a key that is stored in the cluster (waxwing key create), even without an access file. Keys in the access file are valid too.",
        |c, v| v.boolean().map(|it| c.security.control_keys = it),
        |c| Toml::Boolean(c.security.control_keys),
    )
    .flag_named("control-keys"),
    Key::new(
        "security",
        "stale_keys",
        "allow|refuse",
        "Whether to accept new clients with keys stored in the cluster when no Raft leader has confirmed this node's copy for 10 s. Such a key may have been revoked.",
        |c, v| {
            c.security.stale_keys = match v.text()? {
                "allow" => StaleKeys::Allow,
                "refuse" => StaleKeys::Refuse,
                other => {
                    return Err(format!(
                        "is {}; must be \"allow\" or \"refuse\"",
                        quoted(other)
                    ));
                }
            };
            Ok(())
        },
        |c| {
            Toml::String(
                match c.security.stale_keys {
                    StaleKeys::Allow => "allow",
                    StaleKeys::Refuse => "refuse",
                }
                .to_owned(),
            )
        },
    ),
    Key::new(
        "redis",
        "on_gap",
        "ignore|disconnect",
        "What to do when messages for a Redis client may be lost. The Redis protocol cannot report this.",
        |c, v| {
            c.redis.on_gap = match v.text()? {
                "ignore" => OnGap::Ignore,
                "disconnect" => OnGap::Disconnect,
                other => {
                    return Err(format!(
                        "is {}; must be \"ignore\" or \"disconnect\"",
                        quoted(other)
                    ));
                }
            };
            Ok(())
        },
        |c| {
            text(match c.redis.on_gap {
                OnGap::Ignore => "ignore",
                OnGap::Disconnect => "disconnect",
            })
        },
    ),
    Key::new(
        "redis",
        "sentinel_names",
        "NAME,...",
        "Master names that SENTINEL MASTERS lists. redis-py needs its name here. Other Sentinel clients send theirs, and may use any.",
        |c, v| {
            let names: Vec<String> = v.list()?.iter().map(ToString::to_string).collect();
            if let Some(bad) = names.iter().find(|it| it.contains(char::is_whitespace)) {
                return Err(format!("has {}; a master name has no spaces", quoted(bad)));
            }
            c.redis.sentinel_names = names;
            Ok(())
        },
        |c| Toml::Array(c.redis.sentinel_names.iter().map(|it| text(it)).collect()),
    ),
    Key::new(
        "redis",
        "output_hard",
        "SIZE",
        "Bytes that may wait for a Redis client. A client with more is disconnected.",
        |c, v| v.size(64 * KIB..=16 * GIB).map(|n| c.redis.output_hard = to_usize(n)),
        |c| size(c.redis.output_hard),
    ),
    Key::new(
        "redis",
        "output_soft",
        "SIZE [TIME]",
        "Bytes that may wait for a Redis client for the given time. A client with more for longer is disconnected.",
        |c, v| {
            let (bytes, age) = v.size_and_age(64 * KIB..=16 * GIB, Duration::ZERO..=DAY)?;
            c.redis.output_soft = to_usize(bytes);
            c.redis.output_soft_for = age.unwrap_or(c.redis.output_soft_for);
            Ok(())
        },
        |c| {
            let bytes = show_size(c.redis.output_soft as u64);
            text(&format!("{bytes} {}", show_duration(c.redis.output_soft_for)))
        },
    ),
    Key::new(
        "redis",
        "password_file",
        "FILE",
        "File with the password for Redis clients, in one line. Only its owner may read it. Empty: no password. Alternative: WAXWING_REDIS_PASSWORD.",
        |c, v| path(v).map(|it| c.redis.password_file = it),
        |c| shown_path(c.redis.password_file.as_ref()),
    ),
    Key::new(
        "presence",
        "linger",
        "TIME",
        "How long a session and its presences outlive its last connection, unless the client requests another time.",
        |c, v| v.duration(Duration::ZERO..=DAY).map(|it| c.limits.linger = it),
        |c| duration(c.limits.linger),
    )
    .live(),
    Key::new(
        "presence",
        "diff_interval",
        "TIME",
        "How long the presence changes of a topic are collected before its watchers receive them.",
        |c, v| {
            v.duration(Duration::from_millis(5)..=Duration::from_secs(10))
                .map(|it| c.presence.diff_interval = it)
        },
        |c| duration(c.presence.diff_interval),
    ),
];
