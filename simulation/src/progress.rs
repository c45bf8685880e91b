//! Simulations of networks that are far, lossy and half broken. Each one has one long fault.
//!
//! They check progress: while a majority is connected, its requests succeed within a bound, none of
//! its nodes takes another one for down, and a status names the cause. Clients with history
//! use all nodes meanwhile, and check that answers stay honest.
//!
//! Seeds from `FIRST_SEED` on run these simulations.

mod clients;
mod faults;
mod probes;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::recovery::Journal;
use cluster_tests::rng::Rng;
use waxwing_base::injected_bugs::InjectedBug;

use self::clients::Stage;
use self::faults::{NetworkFault, Topology};
use self::probes::Probes;
use crate::cluster::{CLIENTS, Cluster};
use crate::host;
use crate::plan::Plan;
use crate::verdict::{self, Verdict};

pub(crate) const FIRST_SEED: u64 = 3_000_000;

/// The nodes have this long to adapt to a fault, or to its end.
const ADAPTED_WITHIN: Duration = Duration::from_secs(10);
/// Longer than the bound of each request.
const JUDGED_FOR: Duration = Duration::from_secs(8);
const NOTICED_WITHIN: Duration = Duration::from_secs(4);
const SETTLED_WITHIN: Duration = Duration::from_secs(40);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

struct Simulation {
    cluster: Cluster,
    topology: Topology,
    journal: Journal,
    stage: Rc<Cell<Stage>>,
    probes: Rc<Probes>,
}

/// Whether only these simulations can find the bug.
pub(crate) fn finds(bug: InjectedBug) -> bool {
    matches!(
        bug,
        InjectedBug::NoRelay
            | InjectedBug::GossipStaysQuiet
            | InjectedBug::GossipNeedsUdp
            | InjectedBug::UnreachableStaysLive
            | InjectedBug::AppendsTimeOut
            | InjectedBug::WaitsForSlowPeer
    )
}

pub(crate) fn run(seed: u64) -> anyhow::Result<Verdict> {
    let mut rng = Rng::new(seed);
    let fault = NetworkFault::ALL[(seed - FIRST_SEED) as usize % NetworkFault::ALL.len()];
    let mut simulation = Simulation::build(Topology::draw(fault, &mut rng), &mut rng)?;
    // The first node begins as the leader of Raft.
    let pair = if rng.one_in(2) { [0, 2] } else { rng.pair(simulation.topology.nodes) };
    let ended = simulation.execute(fault, pair);
    let Simulation { cluster, topology, journal, .. } = &simulation;
    let (report, elapsed) = (journal.check(), cluster.sim.elapsed());
    let mut violations = verdict::of_process(&verdict::metrics());
    match ended {
        Ok(()) => violations.extend(report.violations()),
        Err(error) => {
            violations
                .push(format!("at {elapsed:?}: {error}; {fault:?} of {pair:?}, {topology:?}"));
        }
    }
    Ok(Verdict {
        counted: Vec::new(),
        seed,
        trace: format!("{:016x}", journal.fingerprint()),
        simulated_ms: u64::try_from(elapsed.as_millis())?,
        published: report.confirmed + report.unconfirmed,
        delivered: report.received,
        gaps: 0,
        tracked: 0,
        presence_events: 0,
        faults: BTreeMap::from([(format!("{fault:?}"), 1)]),
        met: BTreeMap::new(),
        violations,
    })
}

impl Simulation {
    fn build(topology: Topology, rng: &mut Rng) -> anyhow::Result<Self> {
        let plan = Plan { nodes: topology.nodes, group: true, ..Plan::default() };
        let mut cluster = Cluster::new(plan.nodes, Duration::from_millis(2), rng);
        for node in 0..plan.nodes {
            let mut config = host::config(&plan, node, &cluster)?;
            // Topics that begin with `history:` then have history.
            config.web.development = true;
            config.node.zone = format!("zone-{}", topology.zone(node));
            cluster.add_node(config, || 0);
        }
        topology.restore(&cluster);
        let (journal, stage) = (Journal::new(&cluster.recorder), Rc::new(Cell::new(Stage::Form)));
        let probes = Rc::new(Probes::new(topology.round_trip_max(), topology.loss_percent > 0));
        let probing = probes.clone().run(cluster.as_nodes());
        let others = clients::run(cluster.as_nodes(), journal.clone(), rng.fork(), stage.clone());
        let formed = stage.clone();
        cluster.sim.client(CLIENTS, async move {
            while formed.get() == Stage::Form {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
            tokio::join!(others, probing).0
        });
        Ok(Self { cluster, topology, journal, stage, probes })
    }

    fn execute(&mut self, fault: NetworkFault, pair: [usize; 2]) -> turmoil::Result {
        let all = Vec::from_iter(0..self.topology.nodes);
        self.until_settled()?;
        self.stage.set(Stage::Publish);
        self.expect_progress(&all, ADAPTED_WITHIN / 2)?;

        let sick = fault.inject(pair, &self.topology, &mut self.cluster);
        // Only this fault may hide a log together with its copy.
        let silent = if fault == NetworkFault::LogAndCopyCut { &sick[..] } else { &pair[..1] };
        let stops: Vec<_> =
            silent.iter().map(|it| self.journal.stopped(&host::name(*it))).collect();
        let healthy: Vec<_> = all.iter().copied().filter(|node| !sick.contains(node)).collect();
        let began = self.cluster.sim.elapsed();
        if fault == NetworkFault::ZoneLost {
            let is_noticed = |it: &Cluster| {
                it.shared.observations.borrow().values().all(|seen| seen.down.len() == sick.len())
            };
            let within = NOTICED_WITHIN + self.topology.round_trip_max() * 6;
            if !self.cluster.run_until(within, is_noticed)? {
                return Err(format!("the lost nodes are not down after {within:?}").into());
            }
        }
        self.expect_progress(&healthy, began + ADAPTED_WITHIN - self.cluster.sim.elapsed())?;
        let problems = self.problems(&healthy)?;
        if !problems.iter().any(|code| code == fault.problem()) {
            return Err(format!("no status has {}, only {problems:?}", fault.problem()).into());
        }

        self.topology.restore(&self.cluster);
        if fault == NetworkFault::ZoneLost {
            sick.iter().for_each(|node| self.cluster.start(*node));
        }
        self.until_settled()?;
        self.expect_progress(&all, ADAPTED_WITHIN / 2)?;
        stops.into_iter().for_each(|stop| self.journal.continued(stop));
        if self.problems(&all)?.iter().any(|code| code == fault.problem()) {
            return Err(format!("a status still has {}", fault.problem()).into());
        }

        self.stage.set(Stage::Receive);
        let until = self.cluster.sim.elapsed() + SETTLED_WITHIN;
        while self.journal.check().lost.count > 0 && self.cluster.sim.elapsed() < until {
            self.cluster.run_for(CHECK_INTERVAL * 5)?;
        }
        Ok(())
    }

    fn until_settled(&mut self) -> turmoil::Result {
        if self.cluster.run_until(SETTLED_WITHIN, |it| it.is_settled(it.addresses.len()))? {
            return Ok(());
        }
        Err(format!("the nodes don't connect: {:?}", self.cluster.shared.observations).into())
    }

    /// Judges the requests of these nodes after `grace`, and their views of each other at once.
    fn expect_progress(&mut self, healthy: &[usize], grace: Duration) -> turmoil::Result {
        let judged_from = self.cluster.sim.elapsed() + grace;
        let names: Vec<_> = healthy.iter().copied().map(host::name).collect();
        self.probes.healthy.replace(healthy.to_vec());
        while self.cluster.sim.elapsed() < judged_from + JUDGED_FOR {
            self.cluster.run_for(CHECK_INTERVAL)?;
            self.probes.check(judged_from, self.cluster.sim.elapsed())?;
            let observations = self.cluster.shared.observations.borrow();
            for (name, seen) in observations.iter().filter(|(name, _)| names.contains(name)) {
                if seen.problem.is_some() || seen.down.iter().any(|it| names.contains(it)) {
                    return Err(format!("{name} is healthy, but reports {seen:?}").into());
                }
            }
        }
        Ok(())
    }

    fn problems(&mut self, nodes: &[usize]) -> turmoil::Result<Vec<String>> {
        self.cluster.shared.wants_problems.set(true);
        self.cluster.run_for(CHECK_INTERVAL)?;
        self.cluster.shared.wants_problems.set(false);
        let observations = self.cluster.shared.observations.borrow();
        Ok(nodes.iter().flat_map(|it| observations[&host::name(*it)].problems.clone()).collect())
    }
}
