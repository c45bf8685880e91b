//! Simulations of topic rules. Three nodes store a rule that closes a topic. Most of them die, and
//! new nodes start without a quorum. No node may ever let a client into the topic.
//!
//! Before that, one node restarts and another one dies. The two that run must be a quorum.
//!
//! Seeds from `FIRST_SEED` on run these simulations.

pub(crate) mod clients;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::faults::FaultKind;
use cluster_tests::rng::{self, Rng};
use waxwing_base::injected_bugs::InjectedBug;

use crate::cluster::{CLIENTS, Cluster};
use crate::host;
use crate::plan::Plan;
use crate::verdict::{self, Verdict};
use clients::{Answers, CLOSED, Change, Progress, UNKNOWN};

pub(crate) const FIRST_SEED: u64 = 9_000_000;
/// Situations that many simulations must contain.
pub(crate) const RARE: [&str; 2] = [BESIDE_COPY, ALONE];
const BESIDE_COPY: &str = "new node without a quorum";
const ALONE: &str = "new node without any other";

/// The nodes that form the group. The others start later.
const OLD: usize = 3;
const NODES: usize = 5;
/// Time limit for each step.
const WITHIN: Duration = Duration::from_secs(40);

struct Simulation {
    cluster: Cluster,
    rng: Rng,
    progress: Rc<Progress>,
    faults: BTreeMap<String, u64>,
    met: BTreeMap<String, u64>,
}

/// Whether only these simulations can find the bug.
pub(crate) fn finds(bug: InjectedBug) -> bool {
    matches!(bug, InjectedBug::OpenWithoutRules | InjectedBug::VoteLostAtRestart)
}

/// Runs the simulation of this seed and checks the answers of the nodes.
pub(crate) fn run(seed: u64) -> anyhow::Result<Verdict> {
    let mut simulation = Simulation::build(seed)?;
    let ended = simulation.execute();
    let mut violations = verdict::of_process(&verdict::metrics());
    violations.extend(simulation.progress.violations.take());
    violations.extend(ended.err().map(|error| error.to_string()));
    let simulated_ms = u64::try_from(simulation.cluster.sim.elapsed().as_millis())?;
    Ok(Verdict {
        counted: Vec::new(),
        seed,
        trace: format!("{:016x}", rng::mix(simulation.progress.trace.get() ^ simulated_ms)),
        simulated_ms,
        published: 0,
        delivered: 0,
        gaps: 0,
        tracked: 0,
        presence_events: 0,
        faults: simulation.faults,
        met: simulation.met,
        violations,
    })
}

impl Simulation {
    fn build(seed: u64) -> anyhow::Result<Self> {
        let mut rng = Rng::new(seed);
        let plan = Plan { nodes: OLD, latency_max: rng.ms(5..25), group: true, ..Plan::default() };
        let mut cluster = Cluster::new(NODES, plan.latency_max, &mut rng);
        for node in 0..NODES {
            let mut config = host::config(&plan, node, &cluster)?;
            config.security.access = Some(clients::access()?);
            // Only old nodes are seeds. New nodes that find only each other are a new cluster.
            config.cluster.seeds.truncate(if node < OLD { OLD - 1 } else { OLD });
            config.node.data_dir.take_if(|_| node >= OLD && rng.one_in(2));
            cluster.add_node(config, || 0);
        }
        (OLD..NODES).for_each(|new| cluster.kill(new));
        let progress = Rc::new(Progress::default());
        cluster.sim.client(CLIENTS, clients::run(cluster.as_nodes(), progress.clone(), rng.fork()));
        Ok(Self { cluster, rng, progress, faults: BTreeMap::new(), met: BTreeMap::new() })
    }

    fn execute(&mut self) -> turmoil::Result {
        let mut old: Vec<usize> = (0..OLD).collect();
        self.until_settled(OLD)?;
        self.change(Change::Namespace("default"), "the new group")?;
        self.rng.shuffle(&mut old);
        self.restart_beside_death(old[0], old[1])?;
        self.change(Change::Rule, "the complete group")?;
        self.rng.shuffle(&mut old);
        self.lose_quorum(old[0], &old[1..])
    }

    fn restart_beside_death(&mut self, drains: usize, dies: usize) -> turmoil::Result {
        self.count(FaultKind::Drain);
        self.cluster.drain(drains, WITHIN)?;
        self.pause(0..12_000)?;
        self.kill(dies);
        self.cluster.start(drains);
        self.change(Change::Namespace("other"), "two of three nodes with their disks")?;
        self.cluster.start(dies);
        self.until_settled(OLD)
    }

    /// The node `last` keeps running, or is the first to return.
    fn lose_quorum(&mut self, last: usize, others: &[usize]) -> turmoil::Result {
        let is_alone = self.rng.one_in(2);
        others.iter().for_each(|node| self.kill(*node));
        if is_alone {
            self.kill(last);
        }
        *self.met.entry(if is_alone { ALONE } else { BESIDE_COPY }.to_owned()).or_default() += 1;
        for new in OLD..NODES {
            self.pause(0..3_000)?;
            self.cluster.start(new);
        }
        // Longer than all time limits of a start.
        self.pause(12_000..20_000)?;
        self.expect_closed()?;
        if !is_alone {
            self.kill(last);
            self.pause(0..10_000)?;
        }
        self.cluster.start(last);
        self.until_answer(last, CLOSED)?;
        self.expect_closed()?;
        others.iter().for_each(|node| self.cluster.start(*node));
        self.until_settled(NODES)?;
        (0..NODES).try_for_each(|node| self.until_answer(node, CLOSED))
    }

    fn expect_closed(&mut self) -> turmoil::Result {
        for new in OLD..NODES {
            self.until_answer(new, UNKNOWN)?;
            let name = host::name(new);
            if self.cluster.shared.observations.borrow()[&name].problem.is_none() {
                return Err(format!("{name} is ready without the rules").into());
            }
        }
        Ok(())
    }

    /// Runs until the node refuses the closed topic with this code, and serves the namespace of the
    /// access file.
    fn until_answer(&mut self, node: usize, code: &str) -> turmoil::Result {
        self.progress.answers.borrow_mut().remove(&node);
        let expected = Answers { of_cluster: Err(code.to_owned()), of_file: Ok(()) };
        self.until(&format!("{} answers {expected:?}", host::name(node)), |_, progress| {
            progress.answers.borrow().get(&node) == Some(&expected)
        })
    }

    fn change(&mut self, change: Change, who: &str) -> turmoil::Result {
        self.progress.change.set(Some(change));
        self.until(&format!("{who} can store {change:?}"), |_, progress| {
            progress.change.get().is_none()
        })
    }

    fn until_settled(&mut self, nodes: usize) -> turmoil::Result {
        self.until(&format!("{nodes} nodes are ready"), |cluster, _| cluster.is_settled(nodes))
    }

    fn until(
        &mut self,
        what: &str,
        is_done: impl Fn(&Cluster, &Progress) -> bool,
    ) -> turmoil::Result {
        if self.cluster.run_until(WITHIN, |cluster| is_done(cluster, &self.progress))? {
            return Ok(());
        }
        let (nodes, answers) = (self.cluster.shared.observations.borrow(), &self.progress.answers);
        Err(format!("not within {WITHIN:?}: {what}: {nodes:?}, {answers:?}").into())
    }

    fn pause(&mut self, ms: std::ops::Range<usize>) -> turmoil::Result {
        self.cluster.run_for(self.rng.ms(ms))
    }

    fn kill(&mut self, node: usize) {
        self.count(FaultKind::Kill);
        self.cluster.kill(node);
    }

    fn count(&mut self, fault: FaultKind) {
        *self.faults.entry(fault.name().to_owned()).or_default() += 1;
    }
}
