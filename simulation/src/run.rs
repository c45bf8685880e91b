//! Runs one simulation with many faults at a time, from its seed to its verdict.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::history::Op;
use cluster_tests::rng::Rng;
use cluster_tests::workload::{Phase, Workload};
use waxwing_base::injected_bugs::InjectedBug;

use crate::clients::{Clients, PROFILE};
use crate::cluster::{CLIENTS, Cluster};
use crate::host;
use crate::plan::{Action, FAULTS_UNTIL, Mode, Plan, PlanStep};
use crate::verdict::{self, Verdict};

/// Time in which the majority detects dead nodes and broken links.
const CORE_AFTER: Duration = Duration::from_secs(7);
/// Time in which the nodes detect a link that has lost bytes.
const SILENCE: Duration = Duration::from_secs(4);
/// Limit for the nodes to detect, connect and exchange their interest after the last fault.
const SETTLED_WITHIN: Duration = Duration::from_secs(30);
/// Limit for all clients to finish a phase.
const PHASE_WITHIN: Duration = Duration::from_secs(20);
/// Time after the last fault in which nodes detect a death and the longest linger ends.
const GONE_AFTER: Duration = Duration::from_millis(6_500);
/// Time in which a change of presence reaches all nodes.
const SPREAD_WITHIN: Duration = Duration::from_millis(1_200);
/// Limit for the clients that run after all faults have ended.
const CALM_WITHIN: Duration = Duration::from_secs(90);

struct Simulation {
    cluster: Cluster,
    plan: Plan,
    clients: Rc<Clients>,
    /// Whether each node is stopped.
    crashed: Vec<bool>,
    faults: BTreeMap<&'static str, u64>,
    violations: Vec<String>,
}

/// Runs the simulation of this seed and validates its history.
pub(crate) fn run(
    seed: u64,
    injected_bug: Option<InjectedBug>,
    history: Option<&Path>,
) -> anyhow::Result<Verdict> {
    let mut simulation = Simulation::build(seed)?;
    let steps = std::mem::take(&mut simulation.plan.steps);
    if let Err(error) = simulation.execute(&steps) {
        simulation.violations.push(format!("the simulation ended early: {error}"));
    }
    simulation.violations.extend(simulation.clients.workload.problems());
    if let Some(file) = history {
        simulation.cluster.recorder.write(file)?;
    }
    let simulated = simulation.cluster.sim.elapsed();
    let mut history = simulation.cluster.recorder.history();
    if injected_bug == Some(InjectedBug::EqualHashes) {
        // With this bug, a receiver count includes the subscriptions of all topics with the same
        // hash.
        history.retain(|record| !matches!(record.op, Op::Counted { .. }));
    }
    Ok(verdict::of(seed, simulated, &history, simulation.faults, simulation.violations))
}

impl Simulation {
    fn build(seed: u64) -> anyhow::Result<Self> {
        let plan = Plan::of(seed);
        let mut rng = Rng::new(seed ^ 0x0077_6f72_6c64);
        let mut cluster = Cluster::new(plan.nodes, plan.latency_max, &mut rng);
        cluster.shared.switchboard.set_datagrams(plan.loss_percent, plan.twice_percent);
        for node in 0..plan.nodes {
            cluster.add_node(host::config(&plan, node, &cluster)?, || 0);
        }
        let clients = Rc::new(Clients {
            workload: Workload::new(cluster.as_nodes(), &cluster.recorder, PROFILE, ""),
            requested: RefCell::default(),
            group_is_pending: Cell::new(plan.group),
        });
        cluster.sim.client(CLIENTS, clients.clone().run(rng.fork()));
        let crashed = vec![false; plan.nodes];
        Ok(Self {
            cluster,
            plan,
            clients,
            crashed,
            faults: BTreeMap::new(),
            violations: Vec::new(),
        })
    }

    fn execute(&mut self, steps: &[PlanStep]) -> turmoil::Result {
        let workload = self.clients.workload.clone();
        let liveness = self.plan.mode == Mode::Liveness;
        // In liveness mode, only the first half of the plan runs, so that some faults don't end.
        let until = if liveness { FAULTS_UNTIL / 2 } else { FAULTS_UNTIL + Duration::from_secs(1) };
        for step in steps.iter().filter(|step| step.at < until) {
            self.cluster.run_to(step.at)?;
            self.apply(&step.action);
        }
        self.cluster.run_to(until)?;
        if liveness {
            self.heal(&self.plan.core.clone());
            self.cluster.run_to(until + CORE_AFTER)?;
            workload.begin_on(Phase::Core, self.plan.core.clone());
            self.finish_phase()?;
        }
        self.heal(&Vec::from_iter(0..self.plan.nodes));
        self.cluster.recorder.fault("all", false);
        self.cluster.shared.switchboard.set_datagrams(0, 0);
        let ended = self.cluster.sim.elapsed();
        workload.begin(Phase::Settle);
        self.settle()?;
        workload.begin(Phase::Final);
        self.finish_phase()?;
        self.cluster.run_for(SPREAD_WITHIN)?;
        self.cluster.run_to(ended + GONE_AFTER)?;
        workload.begin(Phase::Quiet);
        self.finish_phase()?;
        workload.begin(Phase::Over);
        let over = self.cluster.sim.elapsed() + CALM_WITHIN;
        while self.cluster.sim.elapsed() < over {
            let requested = self.clients.requested.borrow_mut().pop_front();
            requested.iter().for_each(|action| self.apply(action));
            if self.cluster.step()? {
                return Ok(());
            }
        }
        Err(format!("clients still run after {CALM_WITHIN:?}").into())
    }

    /// Runs until all clients have finished the phase. A timeout is a violation.
    fn finish_phase(&mut self) -> turmoil::Result {
        if !self.cluster.run_until(PHASE_WITHIN, |_| self.clients.pending().is_empty())? {
            let (phase, pending) = (self.clients.workload.phase(), self.clients.pending());
            self.violations
                .push(format!("{pending:?} didn't finish phase {phase:?} in {PHASE_WITHIN:?}"));
        }
        Ok(())
    }

    /// Runs until every node is ready and connected to every other node. A timeout is a violation.
    fn settle(&mut self) -> turmoil::Result {
        self.cluster.run_for(SILENCE)?;
        if !self.cluster.run_until(SETTLED_WITHIN - SILENCE, |it| it.is_settled(self.plan.nodes))? {
            self.violations.push(format!(
                "nodes aren't connected {SETTLED_WITHIN:?} after the last fault: {:?}",
                self.cluster.shared.observations.borrow()
            ));
        }
        Ok(())
    }

    fn apply(&mut self, action: &Action) {
        *self.faults.entry(action.kind()).or_default() += 1;
        self.record(action);
        let Cluster { sim, addresses: at, shared, .. } = &self.cluster;
        match *action {
            Action::Cut(a, b) => {
                shared.switchboard.cut(at[a], at[b]);
            }
            Action::HalfOpen(a, b) => shared.switchboard.half_open(at[a], at[b]),
            Action::Partition(a, b) => self.cluster.set_partition(a, b, true),
            Action::Heal(a, b) => self.cluster.set_partition(a, b, false),
            Action::PartitionOneWay(a, b) => self.cluster.set_one_way(a, b, true),
            Action::HealOneWay(a, b) => self.cluster.set_one_way(a, b, false),
            Action::Hold(a, b) => sim.hold(at[a], at[b]),
            Action::Release(a, b) => sim.release(at[a], at[b]),
            Action::Slow(a, b, latency) => sim.set_link_max_message_latency(at[a], at[b], latency),
            Action::Crash(node) => self.crash(node),
            Action::Restart(node) => self.restart(node),
        }
    }

    /// Adds the fault to the history.
    fn record(&self, action: &Action) {
        let nodes: Vec<String> = action.nodes().into_iter().map(host::name).collect();
        let death = matches!(action, Action::Crash(_) | Action::Restart(_));
        let normal =
            matches!(action, Action::Slow(.., latency) if *latency == self.plan.latency_max);
        let begin = action.kind() != "end" && !normal;
        let fault = format!("{action:?}");
        self.cluster.recorder.fault_of(&fault, begin, nodes.clone(), death);
        if let Action::Cut(..) | Action::HalfOpen(..) = action {
            self.cluster.recorder.fault_of(&fault, false, nodes, death);
        }
    }

    fn crash(&mut self, node: usize) {
        if !std::mem::replace(&mut self.crashed[node], true) {
            self.cluster.kill(node);
        }
    }

    fn restart(&mut self, node: usize) {
        if std::mem::replace(&mut self.crashed[node], false) {
            self.cluster.start(node);
            self.cluster.recorder.fault_of("started", false, vec![host::name(node)], true);
        }
    }

    /// Ends the faults of these nodes and of the paths between them.
    fn heal(&mut self, nodes: &[usize]) {
        for &a in nodes {
            self.restart(a);
            let Cluster { sim, addresses: at, .. } = &self.cluster;
            for &b in nodes.iter().filter(|b| **b < a) {
                sim.release(at[a], at[b]);
                self.cluster.set_partition(a, b, false);
                sim.set_link_max_message_latency(at[a], at[b], self.plan.latency_max);
            }
        }
    }
}
