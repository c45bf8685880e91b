//! Simulations of topics with history. One fault follows another, and the next one waits until all
//! messages have a second copy. So no confirmed message may be lost.
//!
//! Seeds from `FIRST_SEED` on run these simulations. From `FIRST_LATEST_SEED` on, their topics
//! keep the latest value.

mod clients;
mod latest;
mod plan;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster_tests::history::Recorder;
use cluster_tests::recovery::Journal;
use cluster_tests::rng::Rng;
use turmoil::Sim;
use waxwing::injected_bugs::InjectedBug;

use crate::clients::as_nodes;
use crate::host::{self, Disks, DrainState};
use crate::network::SimulatedNetwork;
use crate::run::new_sim;
use crate::switchboard::Switchboard;
use crate::verdict::{self, Verdict};
use clients::Stage;
use plan::{Fault, RecoveryPlan};

pub(crate) const FIRST_SEED: u64 = 1_000_000;
pub(crate) const FIRST_LATEST_SEED: u64 = 2_000_000;
/// Situations that many simulations must contain.
pub(crate) const RARE: [&str; 1] = [RECOVERED];
const RECOVERED: &str = "returned to a topic and received everything";
const NOT_RECOVERED: &str = "returned to a topic while a node was silent";

const CLIENTS: &str = "clients";
/// Steps of a host's wall clock. Each start of the node selects one. Nodes whose clocks differ by
/// more than 30 s refuse each other.
const CLOCK_STEPS_MS: [u64; 4] = [0, 0, 10_000, 25_000];
/// Time limit for the nodes to connect and to copy their messages after a fault.
const COPIED_WITHIN: Duration = Duration::from_secs(60);
const DRAINED_WITHIN: Duration = Duration::from_secs(60);
/// After this time, publishers expect no answer.
const ANSWERED_WITHIN: Duration = Duration::from_secs(5);
/// Time limit for all messages to arrive. A subscriber may have to return once more.
const ARRIVED_WITHIN: Duration = Duration::from_secs(40);
const ENDED_WITHIN: Duration = Duration::from_secs(20);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

struct Simulation<'a> {
    sim: Sim<'a>,
    addresses: Vec<IpAddr>,
    /// Address of the clients' host.
    clients: IpAddr,
    shared: host::Shared,
    journal: Journal,
    now_us: Arc<AtomicU64>,
    stage: Rc<Cell<Stage>>,
    latest: Rc<RefCell<latest::Findings>>,
    faults: BTreeMap<String, u64>,
    violations: Vec<String>,
    /// The last field, because the directories must outlive the nodes.
    _disks: Disks,
}

/// Whether only simulations with history can find the bug.
pub(crate) fn finds(bug: InjectedBug) -> bool {
    matches!(
        bug,
        InjectedBug::ReceiversBeforeNumber
            | InjectedBug::AnswerBeforeInterest
            | InjectedBug::CopyWithHole
    )
}

/// Whether only simulations with `latest` can find the bug.
pub(crate) fn finds_with_latest(bug: InjectedBug) -> bool {
    matches!(
        bug,
        InjectedBug::WallClocksDecide
            | InjectedBug::EndOfStartForgotten
            | InjectedBug::SupersededValueStays
            | InjectedBug::DeletionUncoversValue
    )
}

/// Runs the simulation of this seed and checks what the subscribers received.
pub(crate) fn run(seed: u64) -> anyhow::Result<Verdict> {
    let plan = RecoveryPlan::of(seed);
    let mut simulation = Simulation::build(seed, &plan)?;
    if let Err(error) = simulation.execute(&plan) {
        simulation.violations.push(format!("the simulation ended early: {error}"));
    }
    Ok(simulation.verdict(seed))
}

impl Simulation<'_> {
    fn build(seed: u64, plan: &RecoveryPlan) -> anyhow::Result<Self> {
        let mut rng = Rng::new(seed ^ 0x7265_636f_7665_7279);
        let mut sim = new_sim(plan.settings.latency_max, &mut rng);
        let switchboard = Switchboard::new(rng.fork());
        let history_rules = plan.has_latest.then(latest::rules);
        let shared = host::Shared { history_rules, ..host::Shared::new(switchboard.clone()) };
        let nodes = plan.settings.nodes;
        let addresses: Vec<IpAddr> = (0..nodes).map(|node| sim.lookup(host::name(node))).collect();
        let disks = Disks::new();
        for node in 0..nodes {
            let mut config = host::config(&plan.settings, node, &addresses, &disks)?;
            // Topics that begin with `history:` then have history.
            config.web.development = true;
            let (shared, clock) = (shared.clone(), RefCell::new(rng.fork()));
            sim.host(host::name(node), move || {
                let step_ms = *clock.borrow_mut().pick(&CLOCK_STEPS_MS);
                host::run(config.clone(), shared.clone(), host::EPOCH_MS + step_ms)
            });
        }
        let now_us = Arc::new(AtomicU64::new(0));
        let recorder = Recorder::for_simulation(now_us.clone());
        let (journal, latest) = (Journal::new(&recorder), Rc::default());
        let stage = Rc::new(Cell::new(Stage::Form));
        let clients = sim.lookup(CLIENTS);
        let grpc = addresses.iter().map(|address| format!("{address}:{}", host::GRPC)).collect();
        let nodes = as_nodes(SimulatedNetwork { local: clients, switchboard }, grpc);
        if plan.has_latest {
            let findings = Rc::clone(&latest);
            sim.client(CLIENTS, latest::run(nodes, recorder, rng.fork(), stage.clone(), findings));
        } else {
            sim.client(CLIENTS, clients::run(nodes, journal.clone(), rng.fork(), stage.clone()));
        }
        Ok(Self {
            sim,
            addresses,
            clients,
            shared,
            journal,
            now_us,
            stage,
            latest,
            faults: BTreeMap::new(),
            violations: Vec::new(),
            _disks: disks,
        })
    }

    fn execute(&mut self, plan: &RecoveryPlan) -> turmoil::Result {
        self.until_copied("at the start")?;
        self.stage.set(Stage::Publish);
        for (pause, fault) in &plan.faults {
            if !self.latest.borrow().violations.is_empty() {
                return Ok(());
            }
            self.run_for(*pause)?;
            *self.faults.entry(fault.kind().to_owned()).or_default() += 1;
            self.inject(fault)?;
            self.until_copied(&format!("after {fault:?}"))?;
        }
        self.stage.set(Stage::Receive);
        self.run_for(ANSWERED_WITHIN)?;
        if plan.has_latest {
            self.run_for(latest::AGE)?;
        }
        let until = self.sim.elapsed() + ARRIVED_WITHIN;
        while self.journal.check().lost.count > 0 && self.sim.elapsed() < until {
            self.run_for(CHECK_INTERVAL)?;
        }
        self.stage.set(Stage::Over);
        let until = self.sim.elapsed() + ENDED_WITHIN;
        while self.sim.elapsed() < until {
            if self.step()? {
                return Ok(());
            }
        }
        Err(format!("clients still run after {ENDED_WITHIN:?}").into())
    }

    fn step(&mut self) -> turmoil::Result<bool> {
        let now_us = u64::try_from(self.sim.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.now_us.store(now_us, Ordering::Relaxed);
        self.sim.step()
    }

    fn run_for(&mut self, time: Duration) -> turmoil::Result {
        let until = self.sim.elapsed() + time;
        while self.sim.elapsed() < until {
            self.step()?;
        }
        Ok(())
    }

    /// Runs until `is_done` returns true. Returns false if that takes longer than `within`.
    fn run_until(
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

    /// Runs until the nodes are connected and the death of any one loses nothing.
    fn until_copied(&mut self, when: &str) -> turmoil::Result {
        let is_copied = |simulation: &Self| {
            let observations = simulation.shared.observations.borrow();
            let nodes = simulation.addresses.len();
            observations.len() == nodes
                && observations.values().all(|one| one.is_settled(nodes) && one.history_is_copied)
        };
        if !self.run_until(COPIED_WITHIN, is_copied)? {
            let observations = self.shared.observations.borrow();
            self.violations.push(format!(
                "not all messages are copied {COPIED_WITHIN:?} {when}: {observations:?}"
            ));
        }
        Ok(())
    }

    fn inject(&mut self, fault: &Fault) -> turmoil::Result {
        match *fault {
            Fault::Kill(node, down) => {
                self.kill(node);
                self.run_for(down)?;
                self.start(node);
            }
            Fault::Stop(node, time) => {
                let stop = self.journal.stopped(&host::name(node));
                let at = self.addresses[node];
                let others = self.addresses.iter().copied().filter(|other| *other != at);
                let others: Vec<IpAddr> = others.chain([self.clients]).collect();
                others.iter().for_each(|other| self.sim.hold(at, *other));
                self.run_for(time)?;
                others.iter().for_each(|other| self.sim.release(at, *other));
                self.journal.continued(stop);
            }
            Fault::OneWay(a, b, time) => {
                let stop =
                    self.journal.stopped(&format!("{}, for {}", host::name(a), host::name(b)));
                let (a, b) = (self.addresses[a], self.addresses[b]);
                self.shared.switchboard.set_partition(a, b, true);
                self.sim.partition_oneway(a, b);
                self.run_for(time)?;
                self.shared.switchboard.set_partition(a, b, false);
                self.sim.repair_oneway(a, b);
                self.journal.continued(stop);
            }
            Fault::Cut(a, b) => {
                self.shared.switchboard.cut(self.addresses[a], self.addresses[b]);
            }
            Fault::Drain(node, away) => self.drain(node, away)?,
            Fault::RollingRestart => {
                for node in 0..self.addresses.len() {
                    self.drain(node, Duration::ZERO)?;
                    self.until_copied("during a rolling restart")?;
                }
            }
        }
        Ok(())
    }

    fn kill(&mut self, node: usize) {
        self.shared.observations.borrow_mut().remove(&host::name(node));
        self.sim.crash(self.addresses[node]);
    }

    fn start(&mut self, node: usize) {
        self.shared.drains.borrow_mut().remove(&host::name(node));
        self.sim.bounce(self.addresses[node]);
    }

    fn drain(&mut self, node: usize, away: Duration) -> turmoil::Result {
        let name = host::name(node);
        self.shared.drains.borrow_mut().insert(name.clone(), DrainState::Requested);
        let has_ended = |simulation: &Self| {
            simulation.shared.drains.borrow().get(&name) == Some(&DrainState::Ended)
        };
        if !self.run_until(DRAINED_WITHIN, has_ended)? {
            self.violations.push(format!("{name} has not drained after {DRAINED_WITHIN:?}"));
        }
        self.kill(node);
        self.run_for(away)?;
        self.start(node);
        Ok(())
    }

    fn verdict(self, seed: u64) -> Verdict {
        let report = self.journal.check();
        let mut violations = verdict::of_process(&verdict::metrics());
        violations.extend(self.violations);
        violations.extend(report.violations());
        let latest = self.latest.take();
        violations.extend(latest.violations);
        let met =
            [(RECOVERED, report.recovered), (NOT_RECOVERED, report.not_recovered.len() as u64)];
        Verdict {
            seed,
            trace: format!("{:016x}", self.journal.fingerprint()),
            simulated_ms: u64::try_from(self.sim.elapsed().as_millis()).unwrap_or(u64::MAX),
            published: report.confirmed + report.unconfirmed + latest.published,
            delivered: report.received + latest.received,
            gaps: 0,
            tracked: 0,
            presence_events: 0,
            faults: self.faults,
            met: met.into_iter().map(|(name, count)| (name.to_owned(), count)).collect(),
            violations,
        }
    }
}
