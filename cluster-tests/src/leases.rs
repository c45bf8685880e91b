//! Lease clients for tests: many clients compete for a few leases, with and without sessions.
//!
//! A shared resource rejects writes with an outdated token. The checker in `check::lease` validates
//! the recorded calls.

mod caller;
mod holder;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::task::JoinSet;

use crate::cluster::{Cluster, Options};
use crate::connector::Nodes;
use crate::faults::{Choice, Fault, FaultKind, Tally};
use crate::history::Recorder;
use crate::rng::Rng;
use crate::wait;

/// Time limit for acquiring a lease after all clients have ended. It includes the time until the
/// lease expires.
const FREE_WITHIN: Duration = Duration::from_secs(30);
const CONVERGED_WITHIN: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Most of these faults leave a quorum. `Faults::rolling_restarts` enables the first row.
const FAULTS: &[Choice] = &[
    (1, FaultKind::RollingRestart, |_| Duration::ZERO),
    (3, FaultKind::Kill, mostly_short),
    (2, FaultKind::Stop, mostly_short),
    (2, FaultKind::Cut, mostly_short),
    (1, FaultKind::Isolate, mostly_short),
    (1, FaultKind::OneWay, mostly_short),
    (1, FaultKind::SlowNode, |rng| rng.ms(1_500..6_000)),
    (1, FaultKind::KillAndStop, |rng| rng.ms(50..1_200)),
];

fn mostly_short(rng: &mut Rng) -> Duration {
    if rng.one_in(3) { rng.ms(1_500..6_000) } else { rng.ms(50..1_200) }
}

/// Faults of a run, one at a time.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    /// Range of the pause between two faults, in milliseconds. If it is empty, there are no faults.
    pub pause_ms: std::ops::Range<usize>,
    /// Restarts the nodes one after another with SIGTERM, as an operator would.
    pub rolling_restarts: bool,
}

#[derive(Debug, Clone)]
pub struct Plan {
    /// Number of lease calls. Writes are not counted.
    pub operations: u64,
    pub clients: usize,
    pub names: usize,
    pub seed: u64,
}

/// Running lease clients.
#[derive(Debug)]
pub struct LeaseClients {
    shared: LeaseRun,
    clients: JoinSet<()>,
}

/// State that the clients of a run share.
#[derive(Debug, Clone)]
pub(crate) struct LeaseRun {
    nodes: Nodes,
    recorder: Recorder,
    names: usize,
    /// Prefix of the lease names. Each history has its own.
    prefix: String,
    remaining: Arc<AtomicU64>,
    calls: Arc<AtomicU64>,
    /// The resource that the leases protect: the highest token it has seen, by lease.
    resource: Arc<Mutex<BTreeMap<String, u64>>>,
}

impl LeaseRun {
    fn new(nodes: Nodes, recorder: &Recorder, plan: &Plan, prefix: &str) -> Self {
        Self {
            nodes,
            recorder: recorder.clone(),
            names: plan.names,
            prefix: prefix.to_owned(),
            remaining: Arc::new(AtomicU64::new(plan.operations)),
            calls: Arc::default(),
            resource: Arc::default(),
        }
    }

    fn lease(&self, number: usize) -> String {
        format!("{}{number}", self.prefix)
    }

    /// Starts an operation. Returns false if enough have been started.
    fn start_operation(&self) -> bool {
        let decrement = |remaining: u64| remaining.checked_sub(1);
        self.remaining.try_update(Ordering::Relaxed, Ordering::Relaxed, decrement).is_ok()
    }

    fn is_over(&self) -> bool {
        self.remaining.load(Ordering::Relaxed) == 0
    }

    fn call_id(&self) -> u64 {
        self.calls.fetch_add(1, Ordering::Relaxed)
    }

    /// Writes to the resource. Returns whether it accepts the token.
    fn write(&self, lease: &str, token: u64) -> bool {
        let mut resource = self.resource.lock().unwrap_or_else(PoisonError::into_inner);
        let highest = resource.entry(lease.to_owned()).or_default();
        let accepted = *highest <= token;
        *highest = token.max(*highest);
        accepted
    }
}

/// Options for nodes that form a Raft group. With `durable`, each node stores its data in its own
/// folder there. Without it, all data is in memory.
pub fn options(nodes: usize, durable: Option<&std::path::Path>) -> Options {
    let mut options = Options { proxied: true, ..Options::default() };
    options.flags = vec!["--expect".to_owned(), nodes.to_string()];
    if let Some(dir) = durable {
        options.flags_of = (0..nodes)
            .map(|node| {
                let dir = dir.join(format!("data-{node}"));
                vec!["--data-dir".to_owned(), dir.display().to_string()]
            })
            .collect();
    }
    options
}

/// Runs the planned operations under `faults`. Then ends all faults and checks that every lease can
/// be acquired. The cluster's recorder has the history.
pub async fn run(cluster: &Cluster, plan: &Plan, faults: Faults) -> Result<Tally, String> {
    let shared = LeaseRun::new(cluster.as_nodes(), cluster.recorder(), plan, "lease:");
    acquire_all(&shared, "first").await?;
    let mut rng = Rng::new(plan.seed);
    let holders = LeaseClients::spawn(shared.clone(), plan.clients, &mut rng);
    let table = if faults.rolling_restarts { FAULTS } else { &FAULTS[1..] };
    let mut tally = Tally::new();
    let clock = cluster.clock();
    let mut next = clock.now() + rng.ms(faults.pause_ms.clone());
    while !shared.is_over() {
        if faults.pause_ms.is_empty() || clock.now() < next {
            tokio::time::sleep(POLL_INTERVAL).await;
            continue;
        }
        let fault = Fault::choose(table, rng.pair(cluster.len()), &mut rng);
        fault.inject(cluster, cluster.recorder(), &mut rng).await?;
        *tally.entry(fault.kind.name()).or_default() += 1;
        next = clock.now() + rng.ms(faults.pause_ms.clone());
    }
    cluster.eventually_all_see("all nodes are connected", CONVERGED_WITHIN, &cluster.names()).await;
    holders.end().await?;
    Ok(tally)
}

/// Waits until the nodes have formed their Raft group and every node can acquire leases. Call it
/// before the first fault, because faults can delay the bootstrap.
pub async fn until_available(nodes: Nodes, recorder: &Recorder) -> Result<(), String> {
    let plan = Plan { operations: u64::MAX, clients: 0, names: 1, seed: 0 };
    acquire_all(&LeaseRun::new(nodes, &recorder.discarding(), &plan, "first:"), "first").await
}

impl LeaseClients {
    /// Starts the clients. `prefix` begins the lease names. No other history may use the same
    /// prefix, because the checker knows only the holders in its own history.
    pub fn start(nodes: Nodes, recorder: &Recorder, plan: &Plan, prefix: &str) -> Self {
        let shared = LeaseRun::new(nodes, recorder, plan, prefix);
        Self::spawn(shared, plan.clients, &mut Rng::new(plan.seed))
    }

    fn spawn(shared: LeaseRun, clients: usize, rng: &mut Rng) -> Self {
        let mut holders = JoinSet::new();
        for number in 0..clients {
            holders.spawn(holder::run(shared.clone(), number, rng.fork()));
        }
        Self { shared, clients: holders }
    }

    /// Ends the clients and checks that every lease can be acquired on every node. Call it when all
    /// faults have ended.
    pub async fn finish(self) -> Result<(), String> {
        self.shared.remaining.store(0, Ordering::Relaxed);
        self.end().await
    }

    async fn end(mut self) -> Result<(), String> {
        while let Some(ended) = self.clients.join_next().await {
            ended.map_err(|error| format!("a lease client failed: {error}"))?;
        }
        acquire_all(&self.shared, "last").await
    }
}

/// Acquires every lease on every node, with a new owner each time.
async fn acquire_all(shared: &LeaseRun, client: &str) -> Result<(), String> {
    let clock = shared.recorder.clock();
    for node in 0..shared.nodes.names.len() {
        for name in 0..shared.names {
            let acquired = async || holder::acquire_once(shared, node, name, client).await;
            let acquired = wait::poll(clock, FREE_WITHIN, acquired).await;
            acquired.map_err(|why| format!("{client}: on node {node}: {why}"))?;
        }
    }
    Ok(())
}
