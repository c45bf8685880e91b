//! A node as a host of the simulated network.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::{Sender, channel};
use waxwing_base::history_rules::HistoryRules;
use waxwing_config::{Config, ListenConfig, Secret};
use waxwing_membership::MemberState;
use waxwing_node::telemetry::LogLevel;
use waxwing_node::{Environment, Node, NodeHandle};
use waxwing_runtime::supervise::Clock;
use waxwing_store::SharedStore;

use crate::cluster::Cluster;
use crate::network::SimulatedNetwork;
use crate::plan::Plan;
use crate::switchboard::Switchboard;

pub(crate) const GRPC: u16 = 7400;
pub(crate) const PEER: u16 = 7401;
/// Wall clock of the simulation when it starts.
const EPOCH_MS: u64 = 1_700_000_000_000;
const LOCAL_CLIENTS_MAX: usize = 16;
const OBSERVE_EVERY: Duration = Duration::from_millis(50);
/// Grace period of a drain, which clients may use to move.
const GRACE: Duration = Duration::from_secs(10);

/// Latest state that a node reported. A stopped node has none.
#[derive(Debug, Default)]
pub(crate) struct NodeObservation {
    /// Reason why the node isn't ready.
    pub(crate) problem: Option<String>,
    /// Ready members with a link in both directions, and the node itself.
    pub(crate) connected: Vec<String>,
    /// The node and each peer know each other's interest.
    pub(crate) knows_interests: bool,
    /// Another node has everything that this node has confirmed on topics with history. False for a
    /// node that is alone.
    pub(crate) history_is_copied: bool,
    /// Size of its log and its copies.
    pub(crate) history_bytes: u64,
    /// The members that are down.
    pub(crate) down: Vec<String>,
    /// The codes of its problems, while `HostContext::wants_problems` is set.
    pub(crate) problems: Vec<String>,
}

/// Progress of a drain that the simulation has requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DrainState {
    Requested,
    LeaveRequested,
    Running,
    /// The process would end now.
    Ended,
}

/// Starts a client inside the host of a node.
pub(crate) type LocalClient = Box<dyn FnOnce(NodeHandle)>;

/// What the simulation shares with its nodes.
#[derive(Debug, Clone)]
pub(crate) struct HostContext {
    pub(crate) switchboard: Switchboard,
    /// By name of the node.
    pub(crate) observations: Rc<RefCell<BTreeMap<String, NodeObservation>>>,
    /// By name of the node.
    pub(crate) drains: Rc<RefCell<BTreeMap<String, DrainState>>>,
    /// The milliseconds at which a node has listed a peer as slow.
    pub(crate) slow: Rc<RefCell<Vec<u64>>>,
    /// Replaces the rules for history of each node that starts.
    pub(crate) history_rules: Option<HistoryRules>,
    /// The names of the nodes that start without these rules.
    pub(crate) without_rules: Rc<RefCell<BTreeSet<String>>>,
    /// By how many milliseconds the wall clock of a node is wrong, by its name.
    pub(crate) clock_errors: Rc<RefCell<BTreeMap<String, i64>>>,
    /// The disk of the node that is added next.
    pub(crate) disk: Option<SharedStore>,
    /// A complete status costs too much for each observation.
    pub(crate) wants_problems: Rc<Cell<bool>>,
    /// By name of the node.
    pub(crate) local_clients: Rc<RefCell<BTreeMap<String, Sender<LocalClient>>>>,
}

impl HostContext {
    pub(crate) fn new(switchboard: Switchboard) -> Self {
        Self {
            switchboard,
            observations: Rc::default(),
            drains: Rc::default(),
            slow: Rc::default(),
            history_rules: None,
            without_rules: Rc::default(),
            clock_errors: Rc::default(),
            disk: None,
            wants_problems: Rc::default(),
            local_clients: Rc::default(),
        }
    }
}

/// Name of a node. Names sort in the order of the addresses.
pub(crate) fn name(node: usize) -> String {
    format!("n{node}")
}

pub(crate) fn config(
    plan: &Plan,
    node: usize,
    Cluster { addresses, disks, .. }: &Cluster,
) -> anyhow::Result<Config> {
    let mut config = Config::for_test(&name(node));
    let any = |port| ([0, 0, 0, 0], port).into();
    config.listen = ListenConfig {
        grpc: any(GRPC),
        peer: any(PEER),
        http: None,
        redis: None,
        redis_cluster: None,
        web: None,
    };
    config.advertise.grpc = Some(format!("{}:{GRPC}", addresses[node]));
    config.advertise.peer = Some(format!("{}:{PEER}", addresses[node]));
    let others = addresses.iter().enumerate().filter(|(other, _)| *other != node);
    config.cluster.seeds = others.map(|(_, address)| format!("{address}:{PEER}")).collect();
    config.cluster.secrets = vec![Secret::new(b"secret of the simulated cluster".to_vec())];
    if plan.small_windows {
        config.limits.link_window = 4 << 10;
        config.limits.link_window_age = Duration::from_secs(4);
    }
    if plan.small_mailboxes {
        config.limits.mailbox = 16 << 10;
    }
    if plan.group {
        config.cluster.expect = plan.nodes;
        config.node.data_dir = Some(disks.create(&name(node))?);
    }
    Ok(config)
}

/// Data directories of the nodes. Dropping this value deletes them.
#[derive(Debug)]
pub(crate) struct Disks(PathBuf);

impl Disks {
    /// Uses a file system in memory if the host has one, because nodes wait for each write.
    pub(crate) fn new() -> Self {
        let memory = PathBuf::from("/dev/shm");
        let parent = if memory.is_dir() { memory } else { std::env::temp_dir() };
        Self(parent.join(format!("waxwing-simulation-{}", std::process::id())))
    }

    /// Returns the directory with this name. It is empty at the first call.
    pub(crate) fn create(&self, name: &str) -> std::io::Result<PathBuf> {
        let disk = self.0.join(name);
        std::fs::create_dir_all(&disk).map(|()| disk)
    }
}

impl Drop for Disks {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Runs the node until the host crashes. The host's wall clock is ahead by `clock_step_ms`.
pub(crate) async fn run(
    config: Config,
    shared: HostContext,
    clock_step_ms: u64,
) -> turmoil::Result {
    let HostContext {
        switchboard,
        observations,
        drains,
        slow,
        history_rules,
        without_rules,
        clock_errors,
        disk,
        wants_problems,
        local_clients,
    } = shared;
    let name = config.node.name.as_str().to_owned();
    let local = config.advertise.peer.as_deref().unwrap_or_default().parse::<SocketAddr>()?.ip();
    let elapsed = turmoil::sim_elapsed().unwrap_or_default();
    let clock = Clock::at(EPOCH_MS + clock_step_ms + u64::try_from(elapsed.as_millis())?);
    let mut applied_ms = 0;
    let mut follow_error = || {
        let error_ms = clock_errors.borrow().get(&name).copied().unwrap_or_default();
        clock.jump(error_ms - std::mem::replace(&mut applied_ms, error_ms));
    };
    follow_error();
    let environment = Environment {
        disk,
        pages: None,
        network: Arc::new(SimulatedNetwork { local, switchboard }),
        clock,
    };
    let node = Node::start_in(config, LogLevel::detached(), environment)
        .await
        .map_err(|error| format!("{name} does not start: {error:#}"))?;
    let handle = node.handle();
    if let Some(rules) = history_rules.filter(|_| !without_rules.borrow().contains(&name)) {
        handle.router().history().note_rules_file();
        handle.router().history().set_rules(rules);
    }
    tokio::task::spawn_local(note_slow_peers(handle.clone(), slow));
    let (sender, mut clients) = channel(LOCAL_CLIENTS_MAX);
    local_clients.borrow_mut().insert(name.clone(), sender);
    loop {
        follow_error();
        observations
            .borrow_mut()
            .insert(name.clone(), observe(&name, &handle, wants_problems.get()));
        let request = drains.borrow().get(&name).copied();
        if let Some(how @ (DrainState::Requested | DrainState::LeaveRequested)) = request {
            drains.borrow_mut().insert(name.clone(), DrainState::Running);
            match how {
                DrainState::LeaveRequested => handle.commands().leave().await?,
                _ => handle.drain(GRACE).await,
            }
            handle.ended().await;
            observations.borrow_mut().remove(&name);
            drains.borrow_mut().insert(name.clone(), DrainState::Ended);
            // The simulation ends the process, which closes its connections.
            std::future::pending::<()>().await;
        }
        if handle.supervisor().shutdown().is_cancelled() {
            return Err(format!("{name} has stopped: {:?}", handle.supervisor().fatal()).into());
        }
        if let Ok(Some(start)) = tokio::time::timeout(OBSERVE_EVERY, clients.recv()).await {
            start(handle.clone());
        }
    }
}

/// Follows each change of the members, because a peer can be slow for only a moment.
async fn note_slow_peers(node: NodeHandle, slow: Rc<RefCell<Vec<u64>>>) {
    let mut members = node.membership().watch();
    while members.wait_for(|all| all.live_peers().any(|it| it.network.is_slow)).await.is_ok() {
        slow.borrow_mut().push(turmoil::sim_elapsed().unwrap_or_default().as_millis() as u64);
        tokio::time::sleep(OBSERVE_EVERY).await;
    }
}

fn observe(name: &str, node: &NodeHandle, wants_problems: bool) -> NodeObservation {
    let members = node.membership().members();
    let is_connected = |member: &&waxwing_membership::Member| {
        member.state == MemberState::Ready
            && (member.name.as_str() == name
                || node.links().connected(&member.name, member.incarnation))
    };
    let connected =
        members.iter().filter(is_connected).map(|member| member.name.as_str().to_owned());
    let down = members.iter().filter(|member| member.state == MemberState::Down);
    let problems = if wants_problems { node.status().report().problems } else { Vec::new() };
    let history = node.router().history().report();
    NodeObservation {
        down: down.map(|member| member.name.to_string()).collect(),
        problems: problems.into_iter().map(|problem| problem.code).collect(),
        problem: node.status().ready().err(),
        connected: connected.collect(),
        knows_interests: node.router().connected_to_all(),
        history_is_copied: history.is_copied,
        history_bytes: history.bytes + history.copied_bytes,
    }
}
