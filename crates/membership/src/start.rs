//! Starts the membership: queries the seeds about this node's name, chooses a higher incarnation,
//! and starts gossip.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use waxwing_base::types::{Incarnation, NodeName, Replica};
use waxwing_runtime::log;
use waxwing_runtime::net::Datagrams;
use waxwing_runtime::supervise::{Clock, Supervisor, Task};

use super::config::{MembershipConfig, MembershipError};
use super::driver::{next_incarnation, store_incarnation};
use super::envelope::INCARNATION_MAX;
use super::expected::ExpectedMembers;
use super::gossip_socket::{GossipSocket, GossipSocketConfig};
use super::member::{Load, MemberState};
use super::record::{FailedPaths, NodeRecord};
use super::seal::Keyring;
use super::search::Searcher;
use super::seeds::OwnAddresses;
use super::shared::{Core, MembershipInner, Reply};
use super::view::{LocalNode, Timing, View};
use super::{MembershipHandle, driver, own_address, receiver, seeds};

const QUERY_WITHIN: Duration = Duration::from_secs(1);
/// A holder of the name that has just died still counts as alive. A node that restarts at another
/// address therefore queries several times.
const QUERIES: usize = 7;
const QUERY_AGAIN: Duration = Duration::from_millis(500);

/// The running membership of one node. Its tasks belong to the supervisor, and end with it.
#[derive(Debug)]
pub struct Membership {
    handle: MembershipHandle,
}

impl Membership {
    /// `socket` must be bound to the peer port. Each query waits up to one second for the seeds.
    pub fn start(
        config: MembershipConfig,
        socket: impl Into<Datagrams>,
        supervisor: &Supervisor,
        clock: Clock,
    ) -> BoxFuture<'_, Result<Self, MembershipError>> {
        Self::start_on(config, socket.into(), supervisor, clock)
    }

    fn start_on(
        config: MembershipConfig,
        socket: Datagrams,
        supervisor: &Supervisor,
        clock: Clock,
    ) -> BoxFuture<'_, Result<Self, MembershipError>> {
        Box::pin(async move {
            config.check()?;
            let shared = Arc::new(prepare(config, socket, clock).await?);
            let (taken, shutdown) = (shared.clone(), supervisor.shutdown().clone());
            let make = move || receiver::run(taken.clone(), shutdown.clone());
            let receiver = supervisor.spawn_restarting(Task::GossipReceiver, make);
            if let Err(error) = settle(&shared).await {
                receiver.abort();
                return Err(error);
            }
            let (driven, shutdown) = (shared.clone(), supervisor.shutdown().clone());
            let make = move || driver::run(driven.clone(), shutdown.clone());
            supervisor.spawn_restarting(Task::Membership, make);
            Ok(Self { handle: MembershipHandle::new(shared) })
        })
    }

    pub fn handle(&self) -> MembershipHandle {
        self.handle.clone()
    }
}

async fn prepare(
    config: MembershipConfig,
    socket: Datagrams,
    clock: Clock,
) -> Result<MembershipInner, MembershipError> {
    let bound = socket.local_addr().map_err(|source| MembershipError::Socket { source })?;
    let mut advertised = own_address::resolve(&config.advertised.peer, bound).await?;
    let own = OwnAddresses { bound, advertised };
    if own_address::is_loopback_name(&config.advertised.peer, own) {
        let seeds = seeds::resolve(&config.seeds_at_start(), own).await;
        advertised = own_address::towards(&seeds, own).unwrap_or(advertised);
    }
    let boot = getrandom::u64().map_err(|error| MembershipError::Random(error.to_string()))?;
    let keyring = Keyring::new(&config.cluster, &config.secrets);
    let gossip_socket = GossipSocketConfig {
        name: config.name.clone(),
        own: OwnAddresses { bound, advertised },
        boot,
        message_max: config.message_max,
        peers_max: config.members_max * 4,
        dial: config.dial.clone(),
    };
    let gossip_socket = GossipSocket::new(socket, clock, keyring, gossip_socket);
    let now = clock.now();
    let me = LocalNode {
        replica: Replica { name: config.name.clone(), incarnation: Incarnation(0) },
        address: advertised,
        record: NodeRecord {
            addresses: config.advertised.clone(),
            version: config.version.clone(),
            state: MemberState::Joining,
            load: Load::default(),
            control: None,
            rules: None,
            apps: None,
            traits: config.traits,
            is_settled: false,
            history_digest: None,
            is_full: false,
            sentinel_names: String::new(),
            zone: config.zone.clone(),
            failed_paths: FailedPaths::of([]),
        },
        since: now,
    };
    let timing = Timing::new(config.gossip_interval, config.forget_after);
    let view = View::new(timing, config.members_max, now);
    Ok(MembershipInner::new(config, clock, gossip_socket, me, view))
}

/// Chooses this node's incarnation, and creates a view that has only this node.
async fn settle(shared: &MembershipInner) -> Result<(), MembershipError> {
    let SeedReport { highest: heard, members } = query_seeds(shared).await?;
    let store = shared.config.incarnations.as_ref();
    let incarnation = next_incarnation(heard, store, shared.clock.unix_ms());
    store_incarnation(store, incarnation)
        .await
        .map_err(|source| MembershipError::Store { incarnation, source })?;
    let mut core = shared.core.lock();
    core.me.replica.incarnation = incarnation;
    core.me.since = shared.clock.now();
    core.expected = ExpectedMembers::new(members, shared.clock.now());
    shared.gossip_socket.set_incarnation(incarnation);
    let Core { view, me, .. } = &mut *core;
    shared.members.send_replace(view.tick(shared.clock.now(), me, &[]).members);
    Ok(())
}

/// Combined answers of the seeds.
#[derive(Default)]
struct SeedReport {
    /// The highest incarnation of this node's name that any seed knows.
    highest: Incarnation,
    /// The live members that the seeds see, without this node.
    members: BTreeSet<NodeName>,
}

async fn query_seeds(shared: &MembershipInner) -> Result<SeedReport, MembershipError> {
    let mut found = SeedReport::default();
    for left in (0..QUERIES).rev() {
        let (seeds, lost) =
            tokio::join!(shared.resolve(&shared.config.seeds), shared.resolve_lost());
        let all = Vec::from_iter(BTreeSet::from_iter([&seeds[..], &lost].concat()));
        let mut replies = shared.query(&all, QUERY_WITHIN, all.len()).await;
        replies.retain(|reply| {
            seeds.contains(&reply.address)
                || Searcher::of(&shared.config, &shared.core.lock()).knows(reply)
        });
        let heard = replies.iter().map(|reply| reply.answer.highest);
        let highest = heard.filter(|heard| *heard < INCARNATION_MAX).max().unwrap_or(0);
        found.highest = found.highest.max(Incarnation(highest));
        let members = replies.iter().flat_map(|reply| &reply.answer.members);
        found.members = members.filter_map(|name| NodeName::parse(name).ok()).collect();
        found.members.remove(&shared.config.name);
        match in_use(&replies, shared.gossip_socket.address(), &shared.config.name) {
            Some(error) if left == 0 => return Err(error),
            Some(error) => log::warn!(%error, "the name is in use; querying the seeds again"),
            None => break,
        }
        tokio::time::sleep(QUERY_AGAIN).await;
    }
    Ok(found)
}

/// Returns an error if a live node at another address has the name.
pub(super) fn in_use(
    replies: &[Reply],
    address: SocketAddr,
    name: &NodeName,
) -> Option<MembershipError> {
    let holders = replies.iter().filter_map(|reply| reply.answer.holder);
    let other = holders.filter(|holder| holder.address != address);
    let holder = other.min_by_key(|holder| holder.silent_ms)?;
    Some(MembershipError::NameInUse {
        name: name.clone(),
        holder: holder.address,
        seen: Duration::from_millis(holder.silent_ms.into()),
    })
}
