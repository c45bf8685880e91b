//! Simulations of topics with history. `plan` mixes faults, stores, keys and limits, `clients`
//! publish, delete, read and subscribe meanwhile, and `model` judges what they have seen.
//!
//! The next fault waits until the cluster has recovered. Seeds from `FIRST_SEED` on run these
//! simulations. `scenario` runs explicit steps on the same cluster, and `orders` makes scenarios
//! whose troubles don't wait for a recovery.

mod clients;
mod disk;
mod model;
pub(crate) mod orders;
mod plan;
mod probes;
pub(crate) mod scenario;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cluster_tests::rng::Rng;
use futures_util::future::join_all;
use tokio::sync::mpsc::{Sender, channel};
use waxwing_base::injected_bugs::InjectedBug;

use self::clients::Clients;
use self::disk::SimulatedDisk;
use self::model::{
    CUT_OFF_AFTER, Event, Finding, Judge, ReadKind, TopicModel, Trouble, TroubleKind,
};
use self::plan::{Fault, HistoryPlan, Kind, SMALL_LIMIT, VALUE_AGE};
use crate::cluster::{CLIENTS, Cluster};
use crate::host::{self, DrainState};
use crate::plan::Plan;
use crate::verdict::{self, Verdict};

pub(crate) const FIRST_SEED: u64 = 1_000_000;
/// Situations that many simulations must contain.
pub(crate) const RARE: [&str; 4] = [
    "returned to a topic and received everything",
    "messages evicted",
    "messages restored",
    "messages deleted",
];

/// Steps of a host's wall clock. Each start of the node selects one. Nodes whose clocks differ by
/// more than 30 s refuse each other.
const CLOCK_STEPS_MS: [u64; 4] = [0, 0, 10_000, 25_000];
/// Time limit for each step of the simulation.
const DONE_WITHIN: Duration = Duration::from_secs(60);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Messages of `Kind::Replayed` before the faults, and after them.
const REPLAYED: usize = 60;

type ClientTask = Pin<Box<dyn Future<Output = ()>>>;

struct Simulation {
    cluster: Cluster,
    clients: Rc<Clients>,
    disks: Vec<Arc<SimulatedDisk>>,
    /// The host of the clients runs these tasks.
    tasks: Sender<ClientTask>,
    troubles: Vec<Trouble>,
    faults: BTreeMap<String, u64>,
    rng: Rng,
}

/// Whether only these simulations can find the bug.
pub(crate) fn finds(bug: InjectedBug) -> bool {
    use InjectedBug::*;
    matches!(
        bug,
        ReceiversBeforeNumber
            | AnswerBeforeInterest
            | CopyWithHole
            | StaleSummary
            | WallClocksDecide
            | EndOfStartForgotten
            | SupersededValueStays
            | DeletionUncoversValue
            | StoredBeforeSync
            | KeyStaysAtOrigin
            | KeysNotStored
            | ReadsKeepRepeats
            | NoReceipts
            | MissedDeletionIgnored
            | UnstoredTopicRecovered
    )
}

pub(crate) fn run(seed: u64) -> anyhow::Result<Verdict> {
    let mut simulation = Simulation::build(HistoryPlan::of(seed), seed)?;
    let ended = simulation.execute();
    let mut verdict = simulation.verdict(seed);
    verdict.violations.extend(ended.err().map(|it| format!("at {}: {it}", verdict.simulated_ms)));
    for findings in
        [&mut verdict.violations, &mut verdict.counted].into_iter().filter(|it| !it.is_empty())
    {
        let HistoryPlan { nodes, has_disks, has_small_limit, .. } = simulation.clients.plan;
        let setting = format!("{nodes} nodes, disks: {has_disks}, small limit: {has_small_limit}");
        findings.insert(1, format!("with {setting}, and {:?}", simulation.troubles));
    }
    Ok(verdict)
}

impl Simulation {
    fn build(plan: HistoryPlan, seed: u64) -> anyhow::Result<Self> {
        let (mut rng, mut disks) = (Rng::new(!seed), Vec::new());
        let mut cluster = Cluster::new(plan.nodes, plan.latency_max, &mut rng);
        cluster.shared.history_rules = Some(plan.rules());
        let small_mailboxes = plan.has_small_mailboxes;
        let settings = Plan { nodes: plan.nodes, small_mailboxes, ..Plan::default() };
        for node in 0..plan.nodes {
            cluster.shared.disk = None;
            if plan.has_disks && node + plan.diskless < plan.nodes {
                let disk = Arc::new(SimulatedDisk::new(rng.fork()));
                cluster.shared.disk = Some(disk.clone());
                disks.push(disk);
            }
            let mut config = host::config(&settings, node, &cluster)?;
            config.cluster.expect = plan.expect.max(1);
            if plan.faults.iter().any(|it| matches!(it.1, Fault::WrongClock)) {
                // Its file keeps the incarnations of the node in order.
                config.node.data_dir = Some(cluster.disks.create(&host::name(node))?);
            }
            config.node.zone = format!("zone-{}", node % plan.zones);
            if plan.has_small_limit && seed % 5 == 4 {
                config.limits.namespace_history = SMALL_LIMIT;
            } else if plan.has_small_limit {
                config.limits.history = SMALL_LIMIT;
            }
            let steps = if plan.has_clock_steps { &CLOCK_STEPS_MS[..] } else { &[0] };
            let clock = RefCell::new(rng.fork());
            cluster.add_node(config, move || *clock.borrow_mut().pick(steps));
        }
        let (tasks, mut queued) = channel::<ClientTask>(32);
        cluster.sim.client(CLIENTS, async move {
            while let Some(task) = queued.recv().await {
                tokio::task::spawn_local(task);
            }
            Ok(())
        });
        let clients = Rc::new(Clients::new(plan, cluster.as_nodes(), cluster.recorder.clone()));
        let (troubles, faults) = Default::default();
        Ok(Self { cluster, clients, disks, tasks, troubles, faults, rng })
    }

    fn execute(&mut self) -> turmoil::Result {
        let clients = self.clients.clone();
        self.until_recovered(clients.plan.nodes)?;
        self.publish_each(Kind::Device, 1)?;
        self.publish_each(Kind::Replayed, REPLAYED)?;
        self.start_clients();
        for (pause, fault, lasts) in &clients.plan.faults {
            self.cluster.run_for(*pause)?;
            *self.faults.entry(format!("{fault:?}")).or_default() += 1;
            self.inject(*fault, *lasts).map_err(|error| format!("in {fault:?}: {error}"))?;
        }
        clients.is_changing.set(false);
        let quiet = self.cluster.sim.elapsed();
        self.until("all changes have ended", |_| clients.open_changes.get() == 0)?;
        let ended = self.cluster.sim.elapsed();
        self.publish_each(Kind::Replayed, REPLAYED)?;
        while self.cluster.sim.elapsed() < quiet + DONE_WITHIN
            && self.judge(|it| it.has_all_arrived()).contains(&false)
        {
            self.cluster.run_for(CHECK_INTERVAL)?;
        }
        // Only some simulations take the time that earlier values need to leave.
        let has_aged = self.rng.one_in(8) || clients.topics(|it| it == Kind::Log).is_empty();
        let aged = if has_aged { VALUE_AGE } else { Duration::ZERO };
        self.cluster.run_to(ended + aged + 3 * CHECK_INTERVAL)?;
        self.read_all(has_aged)?;
        let observations = self.cluster.shared.observations.borrow();
        match observations.iter().find(|(_, it)| it.history_bytes > SMALL_LIMIT as u64) {
            Some((node, it)) if clients.plan.has_small_limit => {
                Err(format!("{node} keeps {} bytes", it.history_bytes).into())
            }
            _ => Ok(()),
        }
    }

    fn start_clients(&mut self) {
        let (clients, mut rng) = (self.clients.clone(), self.rng.fork());
        let streams = clients.topics(|it| !it.has_value() && it != Kind::Replayed);
        // A topic has few subscribers, so that nodes often gain and lose interest.
        for number in (0..6).filter(|_| !streams.is_empty()) {
            self.spawn(clients.clone().run_subscriber(number, rng.sample(&streams, 3), rng.fork()));
        }
        let changing = clients.topics(|it| !matches!(it, Kind::Device | Kind::Replayed));
        let publishers =
            [changing.clone(), changing, streams, clients.topics(|it| it == Kind::Bulk)];
        for topics in publishers.into_iter().filter(|it| !it.is_empty()) {
            self.spawn(clients.clone().run_publisher(topics, rng.fork()));
        }
        let moderated = clients.topics(|it| matches!(it, Kind::Log | Kind::Price));
        if !moderated.is_empty() {
            self.spawn(clients.clone().run_moderator(moderated, rng.fork()));
        }
        self.spawn(clients.clone().run_reader(rng.fork()));
    }

    /// Publishes so many messages to each topic of a kind, through the nodes in turn.
    fn publish_each(&mut self, kind: Kind, count: usize) -> turmoil::Result {
        let (clients, rng) = (self.clients.clone(), self.rng.fork());
        self.call("messages are published", async move {
            let (topics, rng) = (clients.topics(|it| it == kind).repeat(count), RefCell::new(rng));
            let publish = async |(index, topic): (usize, &usize)| {
                let mut rng = rng.borrow_mut().fork();
                clients.publish(*topic, index % clients.plan.nodes, &mut rng).await;
            };
            for some in topics.chunks(12) {
                join_all(some.iter().enumerate().map(&publish)).await;
            }
            true
        })
    }

    fn read_all(&mut self, has_aged: bool) -> turmoil::Result {
        let clients = self.clients.clone();
        clients.disconnect();
        self.call("all topics are read", async move {
            let read = async |topic: usize| {
                let (node, kind) = (topic % clients.plan.nodes, clients.plan.topics[topic].kind);
                if !kind.has_value() || has_aged {
                    clients.read(topic, node, ReadKind::Final, "").await?;
                }
                match kind {
                    Kind::Replayed => clients.replay(topic, node).await,
                    _ if kind.has_value() => clients.watch(topic, node, Duration::ZERO).await,
                    _ => Some(()),
                }
            };
            join_all((0..clients.plan.topics.len()).map(read)).await.iter().all(Option::is_some)
        })
    }

    fn inject(&mut self, fault: Fault, lasts: Duration) -> turmoil::Result {
        let all: Vec<usize> = (0..self.clients.plan.nodes).collect();
        let [node, other] = if all.len() == 1 { [0, 0] } else { self.rng.pair(all.len()) };
        let others: Vec<usize> = all.iter().copied().filter(|it| *it != node).collect();
        let (kind, nodes) = match fault {
            Fault::RollingRestart => return all.iter().try_for_each(|it| self.restart(*it, lasts)),
            Fault::Drain => return self.restart(node, lasts),
            Fault::Idle => return self.cluster.run_for(lasts),
            Fault::Kill | Fault::FullDisk | Fault::ReadOnlyDisk => (TroubleKind::Away, vec![node]),
            Fault::Pause if lasts < CUT_OFF_AFTER => (TroubleKind::Paused, vec![node]),
            Fault::Pause | Fault::Isolate | Fault::ClockJump => (TroubleKind::CutOff, vec![node]),
            Fault::OneWay | Fault::Cut => (TroubleKind::OneWay, vec![node, other]),
            Fault::PowerCut | Fault::DrainAll => (TroubleKind::Outage, all.clone()),
            Fault::PauseAndKill => (TroubleKind::PausedAndAway, vec![node, other]),
            // The others refuse the node, so it starts alone.
            Fault::WrongClock => (TroubleKind::Several, all.clone()),
            Fault::LateNode | Fault::NoRules => (TroubleKind::Double, all.clone()),
        };
        let (begun, short) = (self.clients.now(), self.rng.ms(1_000..2_500));
        self.troubles.push(Trouble { kind, nodes, time: begun..=u64::MAX });
        match fault {
            Fault::Pause => self.pause(node, |cluster| cluster.run_for(lasts))?,
            Fault::Isolate => {
                self.cluster.set_isolated(node, true);
                self.cluster.run_for(lasts)?;
                self.cluster.set_isolated(node, false);
            }
            Fault::OneWay => {
                self.cluster.set_one_way(node, other, true);
                self.cluster.run_for(lasts)?;
                self.cluster.set_one_way(node, other, false);
            }
            Fault::Cut => {
                let Cluster { shared, addresses, .. } = &self.cluster;
                shared.switchboard.cut(addresses[node], addresses[other]);
            }
            Fault::PauseAndKill => {
                self.pause(other, |cluster| cluster.run_for(short).map(|()| cluster.kill(node)))?;
                self.cluster.run_for(lasts)?;
                self.cluster.start(node);
            }
            Fault::LateNode => {
                self.kill_for(&all, short / 4, &others)?;
                self.until_recovered(others.len())?;
                self.kill_for(&[], lasts, &[node])?;
            }
            Fault::DrainAll => {
                let requests = all.iter().map(|node| (host::name(*node), DrainState::Requested));
                self.cluster.shared.drains.borrow_mut().extend(requests);
                self.until("all nodes have drained", |cluster| {
                    cluster.shared.drains.borrow().values().all(|it| *it == DrainState::Ended)
                })?;
                self.kill_for(&all, lasts, &all)?;
            }
            Fault::WrongClock => {
                self.clients.has_wrong_clock.set(true);
                all.iter().for_each(|it| self.cluster.kill(*it));
                self.cluster.set_clock_error(node, *self.rng.pick(&[25, -25]));
                self.kill_for(&[], short / 4, &all)?;
                self.cluster.run_for(lasts)?;
                self.cluster.set_clock_error(node, 0);
                self.end_trouble()?;
                let (kind, time) = (TroubleKind::WrongClock, begun..=self.clients.now());
                self.troubles.push(Trouble { kind, nodes: vec![node], time });
                return Ok(());
            }
            Fault::ClockJump => {
                self.cluster.set_clock_error(node, *self.rng.pick(&[25, -25]));
                self.cluster.run_for(lasts)?;
                self.cluster.set_clock_error(node, 0);
            }
            Fault::FullDisk | Fault::ReadOnlyDisk => {
                let disk = self.disks[node].clone();
                disk.change(if matches!(fault, Fault::FullDisk) { "fill" } else { "protect" });
                self.cluster.run_for(lasts)?;
                self.kill_for(&[node], short, &[])?;
                disk.change("enlarge");
                disk.restart();
                self.cluster.start(node);
            }
            Fault::NoRules => {
                all.iter().for_each(|it| self.cluster.set_rules(*it, false));
                self.kill_for(&all, short / 4, &all)?;
                self.cluster.run_for(lasts)?;
                all.iter().for_each(|it| self.cluster.set_rules(*it, true));
                let (kind, time) = (TroubleKind::NoRules, begun..=self.clients.now());
                self.troubles.insert(0, Trouble { kind, nodes: all.clone(), time });
                self.kill_for(&all, short / 4, &all)?;
            }
            Fault::PowerCut => self.kill_for(&all, lasts, &all)?,
            _ => self.kill_for(&[node], lasts, &[node])?,
        }
        self.end_trouble()
    }

    fn restart(&mut self, node: usize, lasts: Duration) -> turmoil::Result {
        let time = self.clients.now()..=u64::MAX;
        self.troubles.push(Trouble { kind: TroubleKind::Away, nodes: vec![node], time });
        self.cluster.drain(node, DONE_WITHIN)?;
        self.kill_for(&[], lasts, &[node])?;
        self.end_trouble()
    }

    fn end_trouble(&mut self) -> turmoil::Result {
        // Observations are some milliseconds old.
        self.cluster.run_for(CHECK_INTERVAL / 4)?;
        self.until_recovered(self.clients.plan.nodes)?;
        self.clients.has_wrong_clock.set(false);
        let trouble = self.troubles.last_mut().ok_or("no fault has begun")?;
        trouble.time = *trouble.time.start()..=self.clients.now();
        Ok(())
    }

    fn kill_for(&mut self, killed: &[usize], time: Duration, started: &[usize]) -> turmoil::Result {
        killed.iter().for_each(|node| self.cluster.kill(*node));
        self.cluster.run_for(time)?;
        started.iter().for_each(|node| self.cluster.start(*node));
        Ok(())
    }

    fn pause(
        &mut self,
        node: usize,
        during: impl FnOnce(&mut Cluster) -> turmoil::Result,
    ) -> turmoil::Result {
        self.cluster.set_frozen(node, true);
        during(&mut self.cluster)?;
        self.cluster.set_frozen(node, false);
        Ok(())
    }

    /// Runs until the request has ended. It must return true.
    fn call(
        &mut self,
        what: &str,
        request: impl Future<Output = bool> + 'static,
    ) -> turmoil::Result {
        let answer = Rc::new(Cell::new(None));
        let result = answer.clone();
        self.spawn(async move { result.set(Some(request.await)) });
        self.until(what, |_| answer.get() == Some(true))
    }

    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.tasks.try_send(Box::pin(task)).expect("the queue has room for all clients");
    }

    /// Runs until so many nodes are connected, and the death of any one loses nothing.
    fn until_recovered(&mut self, nodes: usize) -> turmoil::Result {
        self.until(&format!("{nodes} nodes are ready, with copies"), |cluster| {
            let is_copied =
                cluster.shared.observations.borrow().values().all(|it| it.history_is_copied);
            cluster.is_settled(nodes) && (nodes == 1 || is_copied)
        })
    }

    fn until(&mut self, what: &str, is_true: impl Fn(&Cluster) -> bool) -> turmoil::Result {
        if !self.cluster.run_until(DONE_WITHIN, is_true)? {
            return Err(format!("not true after {DONE_WITHIN:?}: {what}").into());
        }
        Ok(())
    }

    /// One result for each topic.
    fn judge<T>(&self, judge: impl Fn(Judge<'_>) -> T) -> Vec<T> {
        let (plan, troubles) = (&self.clients.plan, &self.troubles[..]);
        let (models, slow) = (self.clients.models.borrow(), &self.cluster.shared.slow.borrow()[..]);
        let topics = plan.topics.iter().zip(models.iter());
        topics.map(|(topic, model)| judge(Judge { plan, topic, model, troubles, slow })).collect()
    }

    /// Counts the confirmed messages that the last read lacks, and those that it has from before a
    /// stop of all nodes.
    fn evicted_and_restored(&self, model: &TopicModel) -> [u64; 2] {
        let Some(read) = model.reads.iter().rfind(|it| it.kind == ReadKind::Final) else {
            return [0; 2];
        };
        let outages = self.troubles.iter().filter(|it| it.kind == TroubleKind::Outage);
        let outage = outages.map(|it| *it.time.start()).max().unwrap_or_default();
        let kept: BTreeSet<usize> = read.messages.iter().copied().collect();
        let all = model.messages.iter().enumerate();
        let gone = all.filter(|(number, it)| {
            it.confirmed.is_some() && !it.may_be_deleted && !kept.contains(number)
        });
        let restored = kept.iter().filter(|it| model.messages[**it].begun < outage);
        [gone.count() as u64, restored.count() as u64]
    }

    fn verdict(&self, seed: u64) -> Verdict {
        let simulated_ms = self.clients.now();
        let mut verdict =
            Verdict { seed, simulated_ms, faults: self.faults.clone(), ..Verdict::default() };
        verdict.violations = verdict::of_process(&verdict::metrics());
        let (blocking, counted) = Finding::split(self.judge(|it| it.findings()).concat());
        verdict.violations.extend(blocking);
        verdict.counted = counted;
        let (mut met, mut trace) = ([self.clients.recovered.get(), 0, 0, 0], DefaultHasher::new());
        for (topic, model) in
            self.clients.plan.topics.iter().zip(self.clients.models.borrow().iter())
        {
            let [evicted, restored] = self.evicted_and_restored(model);
            met[1] += if topic.may_evict { evicted } else { 0 };
            met[2] += restored;
            met[3] += model.messages.iter().filter(|it| it.deleted.is_some()).count() as u64;
            verdict.published += model.messages.len() as u64;
            verdict.delivered += model.reads.iter().map(|it| it.messages.len() as u64).sum::<u64>();
            for (_, event) in model.streams.values().flatten() {
                verdict.delivered += u64::from(matches!(event, Event::Message(_)));
                verdict.gaps += u64::from(matches!(event, Event::Loss(_)));
            }
            format!("{model:?}").hash(&mut trace);
        }
        verdict.trace = format!("{:016x}", trace.finish());
        verdict.met = RARE.into_iter().map(str::to_owned).zip(met).collect();
        verdict
    }
}
