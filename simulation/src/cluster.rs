//! A simulated cluster: its hosts, its time, and the ways to stop and start a node.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster_tests::client::ClientError;
use cluster_tests::connector::{Connecting, NodeConnector, Nodes};
use cluster_tests::history::Recorder;
use cluster_tests::rng::Rng;
use hyper_util::rt::TokioIo;
use tonic::transport::{Channel, Endpoint};
use turmoil::Sim;
use waxwing_node::NodeHandle;

use crate::host::{self, Disks, DrainState, NodeObservation};
use crate::network::SimulatedNetwork;
use crate::switchboard::Switchboard;

/// Name of the host that runs all clients.
pub(crate) const CLIENTS: &str = "clients";
const TICK: Duration = Duration::from_millis(4);
const CONNECTED_WITHIN: Duration = Duration::from_secs(2);

pub(crate) struct Cluster {
    pub(crate) sim: Sim<'static>,
    /// Addresses of the nodes.
    pub(crate) addresses: Vec<IpAddr>,
    /// Names of the nodes that run at these addresses.
    pub(crate) names: Vec<String>,
    pub(crate) shared: host::HostContext,
    /// Has the simulated time.
    pub(crate) recorder: Recorder,
    now_us: Arc<AtomicU64>,
    /// The last field, because the directories must outlive the nodes.
    pub(crate) disks: Disks,
}

impl Cluster {
    /// Creates the network. The caller adds the hosts.
    pub(crate) fn new(nodes: usize, latency_max: Duration, rng: &mut Rng) -> Self {
        Self::with_timing(nodes, TICK, Duration::from_millis(1)..=latency_max, rng)
    }

    /// Like `new`, with round trips of one millisecond. Its ticks last as long.
    pub(crate) fn on_fast_network(nodes: usize, rng: &mut Rng) -> Self {
        Self::with_timing(nodes, Duration::from_millis(1), Duration::ZERO..=Duration::ZERO, rng)
    }

    fn with_timing(
        nodes: usize,
        tick: Duration,
        latency: RangeInclusive<Duration>,
        rng: &mut Rng,
    ) -> Self {
        let sim = turmoil::Builder::new()
            .tick_duration(tick)
            .simulation_duration(Duration::from_secs(3_600))
            .min_message_latency(*latency.start())
            .max_message_latency(*latency.end())
            .tcp_capacity(4_096)
            .udp_capacity(4_096)
            .rng_seed(rng.draw())
            .build();
        let shared = host::HostContext::new(Switchboard::new(rng.fork()));
        let addresses = (0..nodes).map(|node| sim.lookup(host::name(node))).collect();
        let now_us = Arc::new(AtomicU64::new(0));
        let recorder = Recorder::for_simulation(now_us.clone());
        let names = (0..nodes).map(host::name).collect();
        Self { sim, addresses, names, shared, recorder, now_us, disks: Disks::new() }
    }

    /// Adds the host of a node. Each start calls `clock_step_ms` to set its wall clock ahead.
    pub(crate) fn add_node(
        &mut self,
        config: waxwing_config::Config,
        clock_step_ms: impl Fn() -> u64 + 'static,
    ) {
        let (name, shared) = (config.node.name.to_string(), self.shared.clone());
        self.sim.host(name, move || host::run(config.clone(), shared.clone(), clock_step_ms()));
    }

    /// Lets a node's wall clock jump, so that it is ahead by this time until the next call.
    pub(crate) fn set_clock_error(&self, node: usize, hours: i64) {
        self.shared.clock_errors.borrow_mut().insert(host::name(node), hours * 3_600_000);
    }

    /// Sets whether the next starts of a node have the rules for history.
    pub(crate) fn set_rules(&self, node: usize, has_rules: bool) {
        let (mut without, name) = (self.shared.without_rules.borrow_mut(), host::name(node));
        _ = if has_rules { without.remove(&name) } else { without.insert(name) };
    }

    /// The nodes as clients reach them.
    pub(crate) fn as_nodes(&self) -> Nodes {
        let switchboard = self.shared.switchboard.clone();
        let network = SimulatedNetwork { local: self.sim.lookup(CLIENTS), switchboard };
        let connector = Arc::new(Connector { network, addresses: self.addresses.clone() });
        Nodes { connector, names: Arc::new(self.names.clone()) }
    }

    /// Advances the time by one tick. Returns whether the clients have ended.
    pub(crate) fn step(&mut self) -> turmoil::Result<bool> {
        self.now_us.store(u64::try_from(self.sim.elapsed().as_micros())?, Ordering::Relaxed);
        self.sim.step()
    }

    /// Runs until this time since the start.
    pub(crate) fn run_to(&mut self, time: Duration) -> turmoil::Result {
        while self.sim.elapsed() < time {
            self.step()?;
        }
        Ok(())
    }

    pub(crate) fn run_for(&mut self, time: Duration) -> turmoil::Result {
        self.run_to(self.sim.elapsed() + time)
    }

    /// Runs until `is_done` returns true. Returns false if that takes longer than `within`.
    pub(crate) fn run_until(
        &mut self,
        within: Duration,
        is_done: impl Fn(&Self) -> bool,
    ) -> turmoil::Result<bool> {
        let until = self.sim.elapsed() + within;
        while !is_done(self) {
            if self.sim.elapsed() > until {
                return Ok(false);
            }
            self.step()?;
        }
        Ok(true)
    }

    /// Whether exactly this many nodes run, and each is ready and connected to the others.
    pub(crate) fn is_settled(&self, nodes: usize) -> bool {
        let observations = self.shared.observations.borrow();
        let is_settled = |one: &NodeObservation| {
            one.problem.is_none() && one.connected.len() == nodes && one.knows_interests
        };
        observations.len() == nodes && observations.values().all(is_settled)
    }

    pub(crate) fn kill(&mut self, node: usize) {
        self.shared.observations.borrow_mut().remove(&self.names[node]);
        self.sim.crash(self.addresses[node]);
    }

    pub(crate) fn start(&mut self, node: usize) {
        self.shared.drains.borrow_mut().remove(&self.names[node]);
        self.sim.bounce(self.addresses[node]);
    }

    /// Drains a node and ends its process. Fails if the drain takes longer than `within`.
    pub(crate) fn drain(&mut self, node: usize, within: Duration) -> turmoil::Result {
        self.end(node, DrainState::Requested, within)
    }

    /// Lets a node begin its drain or leave, unless it has begun one.
    pub(crate) fn request_end(&self, node: usize, how: DrainState) {
        self.shared.drains.borrow_mut().entry(self.names[node].clone()).or_insert(how);
    }

    /// Like `drain`, with a choice between a drain and a leave.
    pub(crate) fn end(
        &mut self,
        node: usize,
        how: DrainState,
        within: Duration,
    ) -> turmoil::Result {
        let name = self.names[node].clone();
        self.request_end(node, how);
        let has_ended =
            |it: &Self| it.shared.drains.borrow().get(&name) == Some(&DrainState::Ended);
        if !self.run_until(within, has_ended)? {
            return Err(format!("{name} has not drained after {within:?}").into());
        }
        self.kill(node);
        Ok(())
    }

    /// Starts or ends a partition between two nodes.
    pub(crate) fn set_partition(&self, a: usize, b: usize, partitioned: bool) {
        let (a, b) = (self.addresses[a], self.addresses[b]);
        self.shared.switchboard.set_partition(a, b, partitioned);
        self.shared.switchboard.set_partition(b, a, partitioned);
        if partitioned {
            self.sim.partition(a, b);
        } else {
            self.sim.repair(a, b);
        }
    }

    /// Starts or ends a partition between a node and all others.
    pub(crate) fn set_isolated(&self, node: usize, is_isolated: bool) {
        let others = (0..self.addresses.len()).filter(|other| *other != node);
        others.for_each(|other| self.set_partition(node, other, is_isolated));
    }

    /// Stops a node's tasks and holds its packets, or lets both continue. Its clock runs on.
    pub(crate) fn set_frozen(&self, node: usize, is_frozen: bool) {
        let freeze = Box::new(move |node: NodeHandle| node.supervisor().set_frozen(is_frozen));
        let sent = self.shared.local_clients.borrow()[&self.names[node]].try_send(freeze);
        assert!(sent.is_ok(), "only a running node can freeze");
        let at = self.addresses[node];
        let all = self.addresses.iter().copied().chain([self.sim.lookup(CLIENTS)]);
        for other in all.filter(|other| *other != at) {
            if is_frozen {
                self.sim.hold(at, other);
            } else {
                self.sim.release(at, other);
            }
        }
    }

    /// Starts or ends a partition that stops only the data from one node to another.
    pub(crate) fn set_one_way(&self, from: usize, to: usize, partitioned: bool) {
        let (from, to) = (self.addresses[from], self.addresses[to]);
        self.shared.switchboard.set_partition(from, to, partitioned);
        if partitioned {
            self.sim.partition_oneway(from, to);
        } else {
            self.sim.repair_oneway(from, to);
        }
    }
}

#[derive(Debug)]
struct Connector {
    network: SimulatedNetwork,
    addresses: Vec<IpAddr>,
}

impl NodeConnector for Connector {
    fn connect(&self, node: usize) -> Connecting {
        Box::pin(connect(self.network.clone(), format!("{}:{}", self.addresses[node], host::GRPC)))
    }
}

async fn connect(network: SimulatedNetwork, address: String) -> Result<Channel, ClientError> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    let connector = tower::service_fn(move |_| {
        let (network, address) = (network.clone(), address.clone());
        async move { network.dial(&address).await.map(TokioIo::new) }
    });
    Ok(endpoint.connect_timeout(CONNECTED_WITHIN).connect_with_connector(connector).await?)
}
