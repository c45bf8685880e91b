//! Configuration of the membership, and the errors of its start.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use waxwing_base::types::{ClusterName, Incarnation, NodeName};
use waxwing_config::{Config, Secret};

use super::member::{Addresses, MemberTraits};
use super::record;
use super::remembered::RememberedMembers;

/// Stores the highest incarnation that this node has used.
pub trait IncarnationStore: Send + Sync + fmt::Debug {
    fn highest(&self) -> Incarnation;
    /// The incarnation is durable when this returns. A number below the stored one is ignored.
    /// Blocks on the disk.
    fn store(&self, incarnation: Incarnation) -> io::Result<()>;
}

#[derive(Debug, Clone)]
pub struct MembershipConfig {
    pub name: NodeName,
    /// Empty if the node has none.
    pub zone: String,
    pub cluster: ClusterName,
    /// Peer addresses of the seeds, as `host:port`.
    pub seeds: Vec<String>,
    /// The members that this node remembered before its start.
    pub remembered: RememberedMembers,
    /// The Raft id in this node's data directory, or 0.
    pub raft_id: u64,
    /// The first secret seals, and every secret opens. Without secrets, the key is derived from the
    /// cluster's name.
    pub secrets: Vec<Secret>,
    /// Addresses to use for these members instead of their advertised ones, and instead of relays.
    pub dial: BTreeMap<NodeName, SocketAddr>,
    pub gossip_interval: Duration,
    pub forget_after: Duration,
    /// Addresses that the other members receive. They must be able to reach `peer`, so it is never
    /// `0.0.0.0`.
    pub advertised: Addresses,
    /// The program's version.
    pub version: String,
    pub traits: MemberTraits,
    /// Limit for the members of the cluster, including this one and those that are down.
    pub members_max: usize,
    /// Limit in bytes for a gossip message on the network. Decompressed, it may be sixteen times as
    /// long.
    pub message_max: usize,
    /// Without a store, only the other nodes remember the incarnation.
    pub incarnations: Option<Arc<dyn IncarnationStore>>,
}

impl MembershipConfig {
    pub fn new(
        config: &Config,
        advertised: Addresses,
        incarnations: Option<Arc<dyn IncarnationStore>>,
    ) -> Self {
        let requires_keys = config.security.access.is_some() || config.security.control_keys;
        Self {
            name: config.node.name.clone(),
            zone: config.node.zone.clone(),
            cluster: config.cluster.name.clone(),
            seeds: config.cluster.seeds.clone(),
            remembered: RememberedMembers::new(),
            raft_id: 0,
            secrets: config.cluster.secrets.clone(),
            dial: config.cluster.dial.iter().cloned().collect(),
            gossip_interval: config.cluster.gossip_interval,
            forget_after: config.cluster.forget_after,
            advertised,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            traits: MemberTraits { requires_keys, decrypts_state: true },
            members_max: config.limits.members,
            message_max: config.limits.gossip_message,
            incarnations,
        }
    }

    /// The seeds, and the addresses of the remembered members.
    pub(super) fn seeds_at_start(&self) -> Vec<String> {
        let remembered = self.remembered.values().map(|member| &member.address);
        self.seeds.iter().chain(remembered).cloned().collect()
    }

    pub(super) fn check(&self) -> Result<(), MembershipError> {
        let Addresses { grpc, peer, http, redis, redis_plain } = &self.advertised;
        for (what, text) in [
            ("grpc", grpc),
            ("peer", peer),
            ("http", http),
            ("redis", redis),
            ("redis_plain", redis_plain),
        ] {
            if !record::is_valid(what, text) {
                return Err(MembershipError::Advertised { what, text: text.clone() });
            }
        }
        if self.gossip_interval.is_zero() {
            return Err(MembershipError::GossipInterval);
        }
        Ok(())
    }
}

/// Errors that prevent the start of the membership.
#[derive(Debug, thiserror::Error)]
pub enum MembershipError {
    #[error("the advertised {what} address {text:?} must be at most 1,024 ASCII characters")]
    Advertised { what: &'static str, text: String },
    #[error("the gossip interval must be above zero")]
    GossipInterval,
    #[error("cannot resolve the advertised peer address {address}")]
    Resolve { address: String, source: io::Error },
    #[error(
        "no other node can reach the advertised peer address {address}; set \
         advertise.peer"
    )]
    Unreachable { address: SocketAddr },
    #[error(
        "name `{name}` is in use by {holder}, seen {:.1} s ago; choose another --name, or stop that \
         node first (the name of a dead node becomes free within seconds)",
        seen.as_secs_f64()
    )]
    NameInUse { name: NodeName, holder: SocketAddr, seen: Duration },
    #[error("cannot store incarnation {incarnation}")]
    Store { incarnation: Incarnation, source: io::Error },
    #[error("cannot get random bytes: {0}")]
    Random(String),
    #[error("cannot read the gossip socket's address")]
    Socket { source: io::Error },
}
