//! The node as a session sees it.

use subtle::ConstantTimeEq as _;
use waxwing_base::types::Namespace;
use waxwing_broker::{AuthContext, BrokerError};
use waxwing_config::Secret;
use waxwing_runtime::log;
use waxwing_runtime::metrics::names;

use super::clients::ClientEntry;
use super::cluster::ClusterLayout;
use super::command::advice;
use super::connection::ClientSession;
use super::frame::Command;
use super::script::ScriptCache;
use super::sentinel::SentinelLayout;
use super::server_info::{NodeInfo, NodeStats, ServerStats};
use super::session::{AuthFailure, ServerContext};
use super::{RespDeps, RespInner};

/// `DEBUG LOG` messages are truncated to this many characters.
const LOGGED_LEN_MAX: usize = 256;

pub(super) struct NodeContext<'a> {
    shared: &'a RespInner,
    entry: &'a ClientEntry,
    auth: Option<&'a AuthContext>,
}

impl<'a> NodeContext<'a> {
    pub(super) fn of(
        shared: &'a RespInner,
        entry: &'a ClientEntry,
        client: Option<&'a ClientSession>,
    ) -> Self {
        let auth = client.map(ClientSession::auth);
        Self { shared, entry, auth }
    }
}

impl ServerContext for NodeContext<'_> {
    fn client_id(&self) -> u64 {
        self.entry.id
    }

    fn requires_auth(&self) -> bool {
        self.shared.requires_auth()
    }

    /// With authentication on, the secret is a key or token, and the user is its namespace. The
    /// user `default` leaves the namespace to the key.
    fn authenticate(&self, user: &[u8], secret: &[u8]) -> Result<AuthContext, AuthFailure> {
        let RespDeps { broker, config, .. } = &self.shared.deps;
        let user = String::from_utf8_lossy(user);
        let user = Some(&*user).filter(|user| *user != "default");
        if broker.authenticator().requires_auth() {
            let requested = user.map(Namespace::parse).transpose();
            let requested = requested.map_err(|_| AuthFailure::Wrong)?;
            let auth = broker.authenticator().authenticate(super::FRONT, Some(secret), requested);
            return auth.map_err(|error| match error {
                BrokerError::RulesUnknown => AuthFailure::RulesUnknown,
                BrokerError::Auth(why) if why.is_pending() => AuthFailure::KeyPending,
                _ => AuthFailure::Wrong,
            });
        }
        let wanted = config.password.as_ref().map(Secret::expose);
        if user.is_none() && wanted.is_none_or(|wanted| wanted.ct_eq(secret).into()) {
            let namespace = self.shared.channels.clone();
            return Ok(broker.authenticator().without_key(super::FRONT, namespace));
        }
        metrics::counter!(names::AUTH_FAILURES, "front" => super::FRONT, "reason" => "password")
            .increment(1);
        Err(AuthFailure::Wrong)
    }

    fn unix_us(&self) -> u64 {
        self.shared.deps.clock.unix_ms() * 1_000
    }

    fn log(&self, line: &str) {
        let short: String = line.chars().take(LOGGED_LEN_MAX).collect();
        log::debug!(line = ?short, "DEBUG LOG from a Redis client");
    }

    fn node(&self) -> NodeInfo {
        let deps = &self.shared.deps;
        NodeInfo {
            name: deps.broker.node().to_string(),
            id: self.shared.id.clone(),
            port: self.entry.local().port(),
            uptime_s: (deps.clock.now() - self.shared.started).as_secs(),
            is_ready: !self.is_loading(),
        }
    }

    /// Returns the node's statistics if the client may observe the node, else only those of its
    /// namespace.
    fn server_stats(&self) -> ServerStats {
        let deps = &self.shared.deps;
        let clients_max = deps.limits.get().sessions as u64;
        if let Some(counts) =
            self.auth.filter(|it| it.may_observe().is_err()).map(AuthContext::namespace_counts)
        {
            return ServerStats {
                clients: counts.redis,
                clients_max: counts.sessions_max.map_or(clients_max, |most| most.min(clients_max)),
                channels: counts.topics,
                node_stats: None,
            };
        }
        let router = deps.router.report();
        ServerStats {
            clients: deps.broker.session_counts().redis,
            clients_max,
            channels: router.topics,
            node_stats: Some(NodeStats {
                patterns: router.patterns,
                published: router.published.saturating_sub(deps.status.probes_published()),
                delivered: router.delivered,
            }),
        }
    }

    fn cluster(&self) -> ClusterLayout {
        self.shared.layout(self.entry.local())
    }

    fn is_loading(&self) -> bool {
        self.shared.is_loading()
    }

    fn sentinel(&self, name: &[u8]) -> Option<(SentinelLayout, Vec<String>)> {
        if !name.is_empty() {
            self.shared.note_master_name(self.namespace(), name);
        }
        let layout = self.shared.sentinel_layout(self.entry.address().ip())?;
        Some((layout, self.shared.master_names(self.namespace())))
    }

    fn note_unsupported(&self, name: &'static str, command: Command<'_>) {
        if let Some(auth) = self.auth {
            self.shared.deps.status.note_unsupported_redis(name, auth.namespace(), advice(command));
        }
    }

    fn namespace(&self) -> &Namespace {
        self.auth.map_or(&self.shared.channels, AuthContext::namespace)
    }

    fn scripts(&self) -> &ScriptCache {
        &self.shared.scripts
    }
}
