//! Random faults, and their injection into real processes. Each test has its own table of faults.
//! Simulations with history choose their faults here too, and inject them themselves.

use std::collections::BTreeMap;
use std::time::Duration;

use nix::sys::signal::Signal;
use waxwing_dev::proxy::ProxyHandle;

use crate::cluster::{Cluster, Lab};
use crate::history::Recorder;
use crate::rng::Rng;

const DRAINED_WITHIN: Duration = Duration::from_secs(60);
const CONVERGED_WITHIN: Duration = Duration::from_secs(60);
const SLOW_NODE_DELAY: Duration = Duration::from_millis(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultKind {
    /// The node is killed, and starts again.
    Kill,
    /// The node's process is suspended.
    Stop,
    /// The node drains, and starts again.
    Drain,
    /// All nodes drain and start again, one after another.
    RollingRestart,
    /// The node is killed and the other one is suspended. Three nodes lose their quorum.
    KillAndStop,
    /// The connections between the node and all others break.
    Isolate,
    /// The data between the node and all others is delayed.
    SlowNode,
    /// The connections between the two nodes break.
    Cut,
    /// No data from the node reaches the other one.
    OneWay,
    /// No data passes between the two nodes, and their connections stay open.
    HalfOpen,
    /// The data between the two nodes is delayed.
    Delay,
    /// The data between the two nodes waits, and then arrives at once.
    Hold,
    /// Datagrams between the two nodes are lost, repeated and reordered.
    BadDatagrams,
}

/// A row in a table of faults: a weight, a kind, and a function that chooses the duration.
pub type Choice = (usize, FaultKind, fn(&mut Rng) -> Duration);

/// Number of faults by the name of their kind.
pub type Tally = BTreeMap<&'static str, u64>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    pub kind: FaultKind,
    pub node: usize,
    /// The second node, for the kinds that need two.
    pub other: usize,
    pub lasts: Duration,
}

/// Nodes and the connections between them.
pub trait Testbed {
    fn cluster(&self) -> &Cluster;

    /// The proxy that `from` uses to reach `to`. `None` if the nodes are connected directly.
    fn proxy(&self, from: usize, to: usize) -> Option<&ProxyHandle>;

    /// The network of the direct connections.
    fn lab(&self) -> Option<&Lab>;
}

/// Faults between nodes need `Options::proxied`.
impl Testbed for Cluster {
    fn cluster(&self) -> &Cluster {
        self
    }

    fn proxy(&self, from: usize, to: usize) -> Option<&ProxyHandle> {
        Some(self.mesh().pair(from, to))
    }

    fn lab(&self) -> Option<&Lab> {
        None
    }
}

impl FaultKind {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Stop => "stop",
            Self::Drain => "drain",
            Self::RollingRestart => "rolling restart",
            Self::KillAndStop => "kill and stop",
            Self::Isolate => "isolate",
            Self::SlowNode => "slow node",
            Self::Cut => "cut",
            Self::OneWay => "one-way cut",
            Self::HalfOpen => "half-open",
            Self::Delay => "delay",
            Self::Hold => "hold",
            Self::BadDatagrams => "bad datagrams",
        }
    }
}

impl Fault {
    /// A fault of one node that ends as soon as possible.
    pub const fn of_node(kind: FaultKind, node: usize) -> Self {
        Self { kind, node, other: node, lasts: Duration::ZERO }
    }

    /// Chooses a fault of these nodes from a table.
    pub fn choose(table: &[Choice], [node, other]: [usize; 2], rng: &mut Rng) -> Self {
        let rows: Vec<&Choice> =
            table.iter().flat_map(|row| std::iter::repeat_n(row, row.0)).collect();
        let (_, kind, lasts) = **rng.pick(&rows);
        Self { kind, node, other, lasts: lasts(rng) }
    }

    /// Injects the fault, and returns when it has ended. Fails if a node doesn't drain.
    pub async fn inject(
        self,
        testbed: &impl Testbed,
        recorder: &Recorder,
        rng: &mut Rng,
    ) -> Result<(), String> {
        let cluster = testbed.cluster();
        let Self { kind, node, other, lasts } = self;
        self.record(cluster, recorder, true);
        match kind {
            FaultKind::Kill => {
                cluster.kill9(node);
                tokio::time::sleep(lasts).await;
                cluster.restart(node);
            }
            FaultKind::Stop => {
                cluster.sigstop(node);
                tokio::time::sleep(lasts).await;
                cluster.sigcont(node);
            }
            FaultKind::Drain => {
                drain(cluster, node).await?;
                tokio::time::sleep(lasts).await;
                cluster.restart(node);
            }
            FaultKind::RollingRestart => {
                let names = cluster.names();
                for node in 0..cluster.len() {
                    drain(cluster, node).await?;
                    cluster.restart(node);
                    cluster.eventually_all_see("the node is back", CONVERGED_WITHIN, &names).await;
                }
            }
            FaultKind::KillAndStop => {
                cluster.kill9(node);
                cluster.sigstop(other);
                tokio::time::sleep(lasts).await;
                cluster.sigcont(other);
                cluster.restart(node);
            }
            _ => self.disturb_paths(testbed, rng).await,
        }
        self.record(cluster, recorder, false);
        Ok(())
    }

    /// Disturbs the paths between nodes. A direct path can only be cut.
    async fn disturb_paths(self, testbed: &impl Testbed, rng: &mut Rng) {
        let Self { kind, node, other, lasts } = self;
        let paths = match kind {
            FaultKind::Isolate | FaultKind::SlowNode => {
                let others = (0..testbed.cluster().len()).filter(|other| *other != node);
                others.flat_map(|other| [(node, other), (other, node)]).collect()
            }
            FaultKind::OneWay => vec![(node, other)],
            _ => vec![(node, other), (other, node)],
        };
        let lab = || testbed.lab().expect("direct paths are in a lab");
        let (delay, seed) = (rng.ms(10..400), rng.draw());
        for &(from, to) in &paths {
            match (testbed.proxy(from, to), kind) {
                (None, _) => lab().cut_one_way(from, to).expect("cut one direction"),
                (Some(proxy), FaultKind::OneWay | FaultKind::HalfOpen) => proxy.half_open(),
                (Some(proxy), FaultKind::SlowNode) => proxy.delay(SLOW_NODE_DELAY),
                (Some(proxy), FaultKind::Delay) => proxy.delay(delay),
                (Some(proxy), FaultKind::Hold) => proxy.hold(),
                (Some(proxy), FaultKind::BadDatagrams) => {
                    proxy.datagram_loss(0.3, seed);
                    proxy.datagram_duplication(0.2, seed);
                    proxy.datagram_reordering(0.3, seed);
                }
                (Some(proxy), _) => proxy.cut(),
            }
        }
        tokio::time::sleep(lasts).await;
        for (from, to) in paths {
            match testbed.proxy(from, to) {
                None => lab().heal_one_way(from, to).expect("heal one direction"),
                Some(proxy) => proxy.heal(),
            }
        }
    }

    /// Adds the start or the end of the fault to the history.
    pub fn record(self, cluster: &Cluster, recorder: &Recorder, begin: bool) {
        let Self { kind, node, other, .. } = self;
        let affected = match kind {
            FaultKind::RollingRestart | FaultKind::KillAndStop => Vec::new(),
            FaultKind::Kill
            | FaultKind::Stop
            | FaultKind::Drain
            | FaultKind::Isolate
            | FaultKind::SlowNode => vec![node],
            _ => vec![node, other],
        };
        let names = affected.into_iter().map(|node| cluster.node(node).name.clone()).collect();
        recorder.fault_of(kind.name(), begin, names, kind == FaultKind::Kill);
    }
}

async fn drain(cluster: &Cluster, node: usize) -> Result<(), String> {
    let node = cluster.node(node);
    node.signal(Signal::SIGTERM);
    let (status, _) = node.exit(DRAINED_WITHIN).await?;
    status.success().then_some(()).ok_or_else(|| format!("drain of {}: {status}", node.name))
}
