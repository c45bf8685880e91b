//! The configuration of a node: one struct with all settings.
//!
//! A flag overrides the environment, the environment overrides the file, and the file overrides the
//! default. Settings marked *same on all nodes* are compared when two nodes connect.

#![expect(clippy::disallowed_methods, reason = "`clippy.toml` lists the functions that read files")]

pub mod address;
pub mod apps;
mod document;
mod fault;
pub mod fuzz;
mod host;
pub mod keys;
pub mod level;
pub mod limits;
mod load;
mod memory;
mod reference;
pub mod secrets;
mod sources;
mod table;
pub mod text;
pub mod unknown;
mod validate;
pub mod value;
pub mod web;

#[cfg(test)]
mod tests;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub use fault::{Fault, Faults, Origin};
pub use host::{Host, source_address};
pub use limits::Limits;
pub use load::{Loaded, Origins, Reloaded, read_expect_file};
pub use sources::Sources;
use waxwing_base::types::{ClusterName, NodeName};
use waxwing_rights::AccessPolicy;
use waxwing_rights::derive::ClusterSecret;
use waxwing_runtime::tls::Material;
pub use web::WebConfig;

/// The folder in an application's project in which Waxwing keeps data.
pub const OWN_FOLDER: &str = ".waxwing";

#[derive(Debug, Clone)]
pub struct Config {
    pub node: NodeConfig,
    pub cluster: ClusterConfig,
    pub listen: ListenConfig,
    pub advertise: AdvertiseConfig,
    pub tls: TlsConfig,
    pub redis: RedisConfig,
    pub web: WebConfig,
    pub presence: PresenceConfig,
    pub database: DatabaseConfig,
    pub limits: Limits,
    /// Bytes that the process may use: `limits.memory`, or what the host allows.
    pub memory_budget: Option<u64>,
    pub log: LogConfig,
    pub security: SecurityConfig,
    /// The sources of this configuration, for a reload.
    pub sources: Sources,
    /// The files whose change causes a reload, as they were before they were read.
    pub watched: apps::FileStates,
}

impl Config {
    /// The configuration if no source sets anything.
    pub fn defaults(name: NodeName) -> Self {
        let loopback = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        Self {
            node: NodeConfig { name, zone: String::new(), data_dir: None, platform: false },
            cluster: ClusterConfig {
                name: valid(ClusterName::parse("waxwing")),
                seeds: Vec::new(),
                expect: 0,
                expect_file: None,
                secrets: Vec::new(),
                secret_file: None,
                dial: Vec::new(),
                gossip_interval: Duration::from_millis(200),
                forget_after: Duration::from_secs(600),
            },
            listen: ListenConfig {
                grpc: loopback(7400),
                peer: loopback(7401),
                http: Some(loopback(7402)),
                redis: None,
                redis_cluster: None,
                web: None,
            },
            advertise: AdvertiseConfig::default(),
            tls: TlsConfig::default(),
            redis: RedisConfig::default(),
            web: WebConfig::default(),
            presence: PresenceConfig::default(),
            database: DatabaseConfig::default(),
            limits: Limits::default(),
            memory_budget: None,
            log: LogConfig { format: LogFormat::Text, level: "info".to_owned() },
            security: SecurityConfig::default(),
            sources: Sources::default(),
            watched: apps::FileStates::default(),
        }
    }

    /// A node on loopback with free ports, for tests in one process.
    pub fn for_test(name: &str) -> Self {
        let free = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let mut config = Self::defaults(valid(NodeName::parse(name)));
        config.listen = ListenConfig {
            grpc: free,
            peer: free,
            http: Some(free),
            redis: Some(free),
            redis_cluster: None,
            web: None,
        };
        config
    }

    fn fallback_name() -> NodeName {
        valid(NodeName::parse("node"))
    }
}

/// Takes a name that this program contains.
fn valid<T>(parsed: Result<T, waxwing_base::types::node::BadName>) -> T {
    match parsed {
        Ok(name) => name,
        Err(error) => panic!("{error}"),
    }
}

/// At most one of the two is set.
#[derive(Debug, Clone, Default)]
pub struct DatabaseConfig {
    pub url: Option<Secret>,
    pub url_file: Option<PathBuf>,
}

#[derive(Debug, Clone)]
pub struct NodeConfig {
    pub name: NodeName,
    /// Nodes of one zone can fail together. Empty if the node has none.
    pub zone: String,
    /// Keeps the highest incarnation, so that it rises even if the clock steps back, and the
    /// control state. `None` keeps both in memory.
    pub data_dir: Option<PathBuf>,
    /// Whether the node runs alone, and its port for browsers also serves backends.
    pub platform: bool,
}

#[derive(Debug, Clone)]
pub struct ClusterConfig {
    /// Same on all nodes.
    pub name: ClusterName,
    /// `host:port` of other nodes. The node tries every address of a host name, and skips itself.
    pub seeds: Vec<String>,
    /// Expected number of nodes. A node waits some time for them before it is ready. 0 means
    /// unknown.
    pub expect: usize,
    /// File with the value of `expect`. `expect` keeps the value from the start.
    pub expect_file: Option<PathBuf>,
    /// Secrets that encrypt gossip and authenticate links. The first one encrypts, and all decrypt.
    /// Without any, the node listens on loopback only.
    pub secrets: Vec<Secret>,
    pub secret_file: Option<PathBuf>,
    /// Addresses to use for members instead of their advertised peer addresses. Fault proxies need
    /// this.
    pub dial: Vec<(NodeName, SocketAddr)>,
    pub gossip_interval: Duration,
    /// A member that is down is forgotten after this time.
    pub forget_after: Duration,
}

impl ClusterConfig {
    /// The cluster secrets. Returns an error if one is short or public.
    pub fn deriving_secrets(&self) -> Result<Vec<ClusterSecret>, String> {
        ClusterSecret::all(self.secrets.iter().map(Secret::expose))
    }
}

#[derive(Debug, Clone)]
pub struct ListenConfig {
    pub grpc: SocketAddr,
    /// TCP for links and UDP for gossip, on the same port number.
    pub peer: SocketAddr,
    /// `None` turns HTTP off.
    pub http: Option<SocketAddr>,
    /// `None` turns the Redis port off.
    pub redis: Option<SocketAddr>,
    /// A second Redis port, which `CLUSTER SLOTS` names in place of the first.
    pub redis_cluster: Option<SocketAddr>,
    /// `None` turns the port for browsers off.
    pub web: Option<SocketAddr>,
}

/// Settings for Redis clients.
#[derive(Debug, Clone)]
pub struct RedisConfig {
    pub on_gap: OnGap,
    /// A client with more bytes than this waiting is disconnected.
    pub output_hard: usize,
    /// A client with more bytes than this waiting for `output_soft_for` is disconnected.
    pub output_soft: usize,
    pub output_soft_for: Duration,
    /// The master names that `SENTINEL MASTERS` always lists.
    pub sentinel_names: Vec<String>,
    pub password_file: Option<PathBuf>,
    /// `None` if Redis clients need no password.
    pub password: Option<Secret>,
}

/// What to do when messages for a Redis client may be lost. The Redis protocol cannot report this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnGap {
    Ignore,
    Disconnect,
}

impl Default for RedisConfig {
    fn default() -> Self {
        Self {
            on_gap: OnGap::Ignore,
            output_hard: 32 << 20,
            output_soft: 8 << 20,
            output_soft_for: Duration::from_secs(60),
            sentinel_names: vec!["mymaster".to_owned()],
            password_file: None,
            password: None,
        }
    }
}

#[derive(Debug, Clone)]
pub struct PresenceConfig {
    /// How long changes are collected before watchers receive them. The default linger is in
    /// `limits.linger`.
    pub diff_interval: Duration,
}

impl Default for PresenceConfig {
    fn default() -> Self {
        Self { diff_interval: Duration::from_millis(50) }
    }
}

/// The `host:port` that others receive. `None` means the bound address.
#[derive(Debug, Clone, Default)]
pub struct AdvertiseConfig {
    pub grpc: Option<String>,
    /// Whether the node has chosen `grpc` among the addresses of its host.
    pub is_grpc_guessed: bool,
    pub peer: Option<String>,
    pub http: Option<String>,
    pub redis: Option<String>,
    pub redis_plain: Option<String>,
}

/// PEM files. Without a certificate, only gossip is encrypted.
#[derive(Debug, Clone, Default)]
pub struct TlsConfig {
    /// The certificate chain of this node. All client ports use TLS if it is set.
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
    /// The CA of client certificates. `None` if clients need no certificate.
    pub client_ca: Option<PathBuf>,
    /// The CA of node certificates. `None` if links use no TLS.
    pub peer_ca: Option<PathBuf>,
    /// Whether the node issues its own certificate, from the cluster secret.
    pub derive: bool,
    /// The content of the files above.
    pub material: Option<Arc<Material>>,
}

#[derive(Debug, Clone)]
pub struct LogConfig {
    pub format: LogFormat,
    /// A level, or a filter as in RUST_LOG.
    pub level: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    Text,
    Json,
}

#[derive(Debug, Clone, Default)]
pub struct SecurityConfig {
    /// Allows ports without TLS on addresses that other hosts can reach.
    pub allow_plaintext: bool,
    /// Allows client ports without keys on addresses that other hosts can reach.
    pub allow_anonymous: bool,
    /// The apps with their rules. Their keys come from the cluster secret.
    pub app_file: Option<PathBuf>,
    /// The keys of other clients.
    pub access_file: Option<PathBuf>,
    /// The content of both files.
    pub access: Option<Arc<AccessPolicy>>,
    /// Clients need a key that is stored in the cluster or in the access file.
    pub control_keys: bool,
    pub stale_keys: StaleKeys,
    /// Handlers in these networks need no TLS, like those in private networks.
    pub handler_networks: Vec<web::AddressRange>,
}

/// What a node without a Raft leader does with keys stored in the cluster, which may have been
/// revoked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StaleKeys {
    #[default]
    Allow,
    Refuse,
}

impl SecurityConfig {
    /// Whether clients need a key.
    pub const fn requires_keys(&self) -> bool {
        self.app_file.is_some() || self.access_file.is_some() || self.control_keys
    }

    /// Whether clients of other hosts need no key. A file with keys overrides `allow_anonymous`.
    pub const fn is_anonymous(&self) -> bool {
        self.allow_anonymous && !self.requires_keys()
    }

    /// Whether the access file admits no client, and cluster keys are off.
    pub fn has_no_keys(&self) -> bool {
        !self.control_keys && self.access.as_ref().is_some_and(|access| access.is_empty())
    }
}

/// A secret. `Debug` shows `Secret(..)` and never its bytes.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Vec<u8>);

impl Secret {
    pub const fn new(bytes: Vec<u8>) -> Self {
        Self(bytes)
    }

    pub fn expose(&self) -> &[u8] {
        &self.0
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret(..)")
    }
}
