//! Simulations of a group on three nodes. Each round has one change under load.
//!
//! Members handle no message twice. They handle each confirmed message of a round without a fault.
//! After a fault, a node sends the group a gap if a message is missing.
//!
//! Seeds from `FIRST_SEED` on run these simulations.

mod clients;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::rng::Rng;
use waxwing_base::injected_bugs::InjectedBug;

use crate::cluster::{CLIENTS, Cluster};
use crate::host;
use crate::plan::Plan;
use crate::verdict::{self, Verdict};
use clients::{Clients, Progress, Stage};

pub(crate) const FIRST_SEED: u64 = 6_000_000;
const NODES: usize = 3;
/// Time limit for each step.
const WITHIN: Duration = Duration::from_secs(40);
/// Lets the gaps of a fault arrive, so that they excuse no loss of the next round.
const QUIET: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy)]
enum Change {
    Join,
    /// The members of two nodes leave in order, at the same time.
    Leave,
    Drain,
    /// The members of a node disconnect without a bye.
    Vanish,
    /// The members of a node begin to leave in order, and disconnect before their last message.
    VanishInDrain,
    /// The connections between two nodes break.
    Cut,
    Kill,
}

impl Change {
    const ALL: [Self; 7] = [
        Self::Join,
        Self::Leave,
        Self::Drain,
        Self::Vanish,
        Self::VanishInDrain,
        Self::Cut,
        Self::Kill,
    ];

    const fn is_fault(self) -> bool {
        matches!(self, Self::Vanish | Self::VanishInDrain | Self::Cut | Self::Kill)
    }
}

struct Simulation {
    cluster: Cluster,
    rng: Rng,
    clients: Rc<Clients>,
}

/// Whether only these simulations can find the bug.
pub(crate) fn finds(bug: InjectedBug) -> bool {
    matches!(
        bug,
        InjectedBug::LeavingMemberDropsBacklog
            | InjectedBug::LostMemberWithoutGap
            | InjectedBug::DrainWithoutGap
    )
}

pub(crate) fn run(seed: u64) -> anyhow::Result<Verdict> {
    let mut simulation = Simulation::build(seed)?;
    let mut changes = Change::ALL;
    simulation.rng.shuffle(&mut changes);
    let ended = changes.into_iter().try_for_each(|change| {
        simulation.round(change).map_err(|error| format!("{change:?}: {error}"))
    });
    let progress = simulation.clients.progress.take();
    let mut violations = verdict::of_process(&verdict::metrics());
    violations.extend(progress.violations.into_iter().chain(ended.err()));
    Ok(Verdict {
        counted: Vec::new(),
        seed,
        trace: format!("{:016x}", progress.trace),
        simulated_ms: u64::try_from(simulation.cluster.sim.elapsed().as_millis())?,
        published: progress.published,
        delivered: progress.handled.len() as u64,
        gaps: progress.gaps,
        tracked: 0,
        presence_events: 0,
        faults: BTreeMap::new(),
        met: BTreeMap::new(),
        violations,
    })
}

impl Simulation {
    fn build(seed: u64) -> anyhow::Result<Self> {
        let mut rng = Rng::new(seed);
        let plan = Plan { nodes: NODES, latency_max: rng.ms(5..25), ..Plan::default() };
        let mut cluster = Cluster::new(NODES, plan.latency_max, &mut rng);
        for node in 0..NODES {
            cluster.add_node(host::config(&plan, node, &cluster)?, || 0);
        }
        let (nodes, recorder) = (cluster.as_nodes(), cluster.recorder.clone());
        let clients = Rc::new(Clients { nodes, recorder, progress: Progress::default().into() });
        cluster.sim.client(CLIENTS, clients.clone().run(rng.fork()));
        Ok(Self { cluster, rng, clients })
    }

    fn round(&mut self, change: Change) -> turmoil::Result {
        let progress = &self.clients.clone().progress;
        self.until("the nodes are ready", |cluster, _| cluster.is_settled(NODES))?;
        progress.borrow_mut().fill_nodes();
        self.until("each node has a member", |_, it| it.is_steady())?;
        let gaps_before = progress.borrow().gaps;

        progress.borrow_mut().has_load = true;
        self.cluster.run_for(self.rng.ms(200..600))?;
        self.apply(change)?;
        self.until("the members have joined or ended", |_, it| it.is_steady())?;
        self.cluster.run_for(self.rng.ms(200..600))?;
        progress.borrow_mut().has_load = false;

        self.until("the publishers have stopped", |_, it| it.publishing == 0)?;
        if change.is_fault() {
            self.until("a loss has a gap", |_, it| it.missing.is_empty() || it.gaps > gaps_before)?;
            progress.borrow_mut().missing.clear();
            self.cluster.run_for(QUIET)
        } else {
            self.until("all messages are handled", |_, it| it.missing.is_empty())
        }
    }

    fn apply(&mut self, change: Change) -> turmoil::Result {
        let (progress, [node, other]) = (&self.clients.progress, self.rng.pair(NODES));
        match change {
            Change::Join => _ = progress.borrow_mut().add_member(node),
            Change::Leave => progress.borrow_mut().end_members(&[node, other], Stage::Leaves),
            Change::Vanish => progress.borrow_mut().end_members(&[node], Stage::Vanishes),
            Change::VanishInDrain => {
                progress.borrow_mut().end_members(&[node], Stage::LeavesAndVanishes)
            }
            Change::Cut => {
                let at = &self.cluster.addresses;
                self.cluster.shared.switchboard.cut(at[node], at[other]);
            }
            Change::Drain => {
                self.cluster.drain(node, WITHIN)?;
                self.cluster.start(node);
            }
            Change::Kill => {
                progress.borrow_mut().end_members(&[node], Stage::Ended);
                self.cluster.kill(node);
                self.cluster.run_for(self.rng.ms(0..2_000))?;
                self.cluster.start(node);
            }
        }
        Ok(())
    }

    fn until(
        &mut self,
        what: &str,
        is_done: impl Fn(&Cluster, &Progress) -> bool,
    ) -> turmoil::Result {
        let progress = &self.clients.progress;
        if self.cluster.run_until(WITHIN, |cluster| is_done(cluster, &progress.borrow()))? {
            return Ok(());
        }
        let Progress { missing, members, .. } = &*progress.borrow();
        let (count, first) = (missing.len(), missing.first());
        Err(format!("not within {WITHIN:?}: {what}: {count} missing from {first:?}, {members:?}")
            .into())
    }
}
