//! Log messages about the node itself: its addresses at the start, and a repeated warning if it is
//! insecure.

use std::sync::Arc;
use std::time::Duration;

use waxwing_config::Config;
use waxwing_runtime::log;

use super::Parts;

const INSECURE_INTERVAL: Duration = Duration::from_secs(3_600);

/// Logs one line for each port.
pub(super) fn started(parts: &Parts) {
    let config = &parts.config;
    let advertised = &parts.addresses;
    let bound = parts.bound;
    log::info!(
        name = %config.node.name,
        cluster = %config.cluster.name,
        version = env!("CARGO_PKG_VERSION"),
        seeds = config.cluster.seeds.join(","),
        "starting"
    );
    log::info!(listen = %bound.grpc, advertise = advertised.grpc, "gRPC for clients and the command line");
    log::info!(listen = %bound.peer, advertise = advertised.peer, "links (TCP) and gossip (UDP) for other nodes");
    match bound.http {
        Some(listen) => {
            log::info!(%listen, advertise = advertised.http, "HTTP for status, metrics, health")
        }
        None => log::info!("HTTP is off"),
    }
    if let Some(listen) = bound.redis_cluster {
        log::info!(%listen, "Redis cluster clients' pub/sub");
    }
    match bound.redis {
        Some(listen) => log::info!(%listen, "Redis clients' pub/sub"),
        None => log::info!("the Redis port is off"),
    }
    if let Some(listen) = bound.web {
        log::info!(%listen, "browsers and phones");
    }
    if config.security.has_no_keys() {
        log::warn!(
            "the access file has no key and no issuer, so it admits no client; create a key: waxwing key create --file FILE"
        );
    }
    let policy = parts.broker.authenticator().policy();
    if parts.dispatcher.is_none() && policy.is_some_and(|policy| policy.needs_database()) {
        log::warn!(
            "this node runs no jobs and no events, although the application's file has them; set database.url"
        );
    }
    let has_users = parts.broker.authenticator().accepts_tokens();
    if let Some(dir) = &config.node.data_dir {
        log::info!(path = %dir.display(), "the data directory");
    } else if parts.dispatcher.is_none() && has_users {
        log::warn!(
            "removing a user fails unless a member has a data directory; set node.data_dir or database.url"
        );
    } else {
        log::info!("no data directory: the incarnation and the Raft state are kept in memory only");
    }
}

/// Why the node is insecure, if it is.
pub(super) fn insecure(config: &Config) -> Option<&'static str> {
    match (config.security.allow_plaintext, config.security.is_anonymous()) {
        (true, true) => Some("clients may connect from anywhere, without TLS and without keys"),
        (true, false) => Some("clients may connect from anywhere without TLS"),
        (false, true) => Some("clients may connect from anywhere without keys"),
        (false, false) => None,
    }
}

/// Logs the warning at once, and then every hour.
pub(super) async fn repeat_insecure(parts: Arc<Parts>, what: &'static str) {
    loop {
        log::warn!("insecure: {what}");
        tokio::select! {
            () = tokio::time::sleep(INSECURE_INTERVAL) => {}
            () = parts.supervisor.shutdown().cancelled() => return,
        }
    }
}
