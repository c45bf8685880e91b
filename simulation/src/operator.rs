//! Simulations of an operator who restarts, renames, moves, rebuilds and replaces nodes. Between
//! two steps, the operator only waits until one node reports that the cluster has converged.
//! `troubles` has the steps with a disk that hangs, a node that returns late, and a copied disk.
//!
//! A client creates namespaces and revokes keys meanwhile. No ready member of a converged cluster
//! may accept a revoked key. In the end, each node must have all namespaces that were confirmed,
//! and must be able to create another one.
//!
//! Seeds from `FIRST_SEED` on run these simulations.

mod client;
mod troubles;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::rng::{self, Rng};
use waxwing_config::Config;
use waxwing_node::NodeHandle;

use crate::cluster::{CLIENTS, Cluster};
use crate::host::{self, DrainState};
use crate::plan::Plan;
use crate::verdict::{self, Verdict};
use client::Progress;

pub(crate) const FIRST_SEED: u64 = 7_000_000;

const NODES: usize = 3;
/// The spare hosts give nodes new addresses.
const HOSTS: usize = 5;
/// No member has had the address of this host.
const HOST_OF_COPY: usize = HOSTS;
/// A revocation reaches a healthy member within this time.
const REVOKED_WITHIN: Duration = Duration::from_secs(1);
const STEPS: usize = 4;
/// Time limit for each wait.
const WITHIN: Duration = Duration::from_secs(40);

/// What the operator does with one node, or with all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Restart,
    Rename,
    NewAddress,
    WipeDisk,
    /// Starts a node with an empty disk, and then stops an old one.
    Replace,
    PowerCut,
    RenameAll,
    HungDisk,
    LateReturn,
    CopyDisk,
}

/// A running node.
#[derive(Debug, Clone, Copy)]
struct Node {
    host: usize,
    /// Numbers of its name and its data directory.
    name: usize,
    disk: usize,
}

struct Simulation {
    cluster: Cluster,
    rng: Rng,
    /// Without seeds, the operator connects each node with an empty disk by `waxwing join`.
    has_seeds: bool,
    nodes: Vec<Node>,
    /// The node that will return.
    away: Option<Node>,
    /// The last number of a name or a data directory.
    number: usize,
    /// By host, the configuration of its next start.
    configs: Rc<RefCell<BTreeMap<usize, Config>>>,
    progress: Rc<Progress>,
    steps: Vec<Step>,
}

/// Runs the simulation of this seed.
pub(crate) fn run(seed: u64) -> anyhow::Result<Verdict> {
    let mut simulation = Simulation::build(seed);
    let ended = simulation.execute();
    let Simulation { cluster, has_seeds, progress, steps, .. } = &simulation;
    let mut violations = verdict::of_process(&verdict::metrics());
    violations.extend(ended.err().map(|it| format!("after {steps:?}, seeds: {has_seeds}: {it}")));
    let simulated_ms = u64::try_from(cluster.sim.elapsed().as_millis())?;
    let mut met = BTreeMap::new();
    for step in steps {
        *met.entry(format!("operator: {step:?}")).or_default() += 1;
    }
    met.insert("operator: revoked keys".to_owned(), progress.revoked.borrow().len() as u64);
    let created = progress.created.borrow().len() as u64;
    Ok(Verdict {
        counted: Vec::new(),
        seed,
        trace: format!("{:016x}", rng::mix(created ^ simulated_ms)),
        simulated_ms,
        published: 0,
        delivered: 0,
        gaps: 0,
        tracked: 0,
        presence_events: 0,
        faults: BTreeMap::new(),
        met,
        violations,
    })
}

impl Simulation {
    fn build(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut cluster = Cluster::new(HOSTS + 1, rng.ms(5..25), &mut rng);
        let configs: Rc<RefCell<BTreeMap<usize, Config>>> = Rc::default();
        for at in 0..=HOST_OF_COPY {
            let (configs, shared) = (configs.clone(), cluster.shared.clone());
            cluster.sim.host(host::name(at), move || {
                let (config, shared) = (configs.borrow_mut().remove(&at), shared.clone());
                async move {
                    let Some(config) = config else { return Ok(()) };
                    host::run(config, shared, 0).await
                }
            });
        }
        let progress = Rc::new(Progress::default());
        cluster.sim.client(CLIENTS, client::run(cluster.as_nodes(), progress.clone(), rng.fork()));
        let nodes = (0..NODES).map(|at| Node { host: at, name: at, disk: at }).collect();
        let has_seeds = rng.one_in(2);
        let steps = Vec::new();
        Self { cluster, rng, has_seeds, nodes, away: None, number: NODES, configs, progress, steps }
    }

    fn execute(&mut self) -> turmoil::Result {
        use Step::{NewAddress, PowerCut, Rename, RenameAll, Replace, Restart, WipeDisk};
        (0..NODES).try_for_each(|at| self.start(at))?;
        (1..NODES).try_for_each(|at| self.join(at, 0))?;
        self.until_converged()?;
        self.until_created(0)?;
        let all = [Restart, Rename, NewAddress, WipeDisk, WipeDisk, Replace, PowerCut, RenameAll];
        let mut all = [&all[..], &[Step::HungDisk, Step::LateReturn, Step::CopyDisk]].concat();
        for _ in 0..STEPS {
            let step = *self.rng.pick(&all);
            all.retain(|other| (*other, step) != (Step::CopyDisk, Step::CopyDisk));
            self.steps.push(step);
            self.take(step)?;
            self.until_converged()?;
        }
        (0..NODES).try_for_each(|at| self.until_created(at))?;
        (0..NODES).try_for_each(|at| self.expect_namespaces(at))
    }

    fn take(&mut self, step: Step) -> turmoil::Result {
        let at = self.rng.below(NODES);
        let old = self.nodes[at];
        let new = self.new_node();
        let changed = match step {
            Step::Restart => old,
            Step::Rename => Node { name: new.name, ..old },
            Step::NewAddress => Node { host: new.host, ..old },
            Step::WipeDisk => Node { disk: new.disk, ..old },
            Step::Replace => return self.replace(at).map(drop),
            Step::HungDisk => return self.hang_disk(at),
            Step::LateReturn => return self.return_late(at),
            Step::CopyDisk => return self.copy_disk(old, Node { host: HOST_OF_COPY, ..new }),
            Step::PowerCut | Step::RenameAll => return self.cut_power(step == Step::RenameAll),
        };
        self.stop(old)?;
        self.nodes[at] = changed;
        self.start(at)?;
        if changed.disk == old.disk { Ok(()) } else { self.join(at, (at + 1) % NODES) }
    }

    /// A node with a free host, a new name and an empty disk.
    fn new_node(&mut self) -> Node {
        self.number += 1;
        let is_free = |host: &usize| self.nodes.iter().chain(&self.away).all(|it| it.host != *host);
        let host = *self.rng.pick(&Vec::from_iter((0..HOSTS).filter(is_free)));
        Node { host, name: self.number, disk: self.number }
    }

    /// Returns the old node.
    fn replace(&mut self, at: usize) -> turmoil::Result<Node> {
        let new = self.new_node();
        self.nodes.push(new);
        self.start(NODES)?;
        self.join(NODES, at)?;
        self.shrink(at)
    }

    /// Stops one of the nodes when the cluster has converged, and returns it.
    fn shrink(&mut self, at: usize) -> turmoil::Result<Node> {
        self.until_converged()?;
        let old = self.nodes.swap_remove(at);
        self.stop(old).map(|()| old)
    }

    fn cut_power(&mut self, renames: bool) -> turmoil::Result {
        self.nodes.iter().for_each(|node| self.cluster.kill(node.host));
        for at in 0..NODES {
            if renames {
                self.number += 1;
                self.nodes[at].name = self.number;
            }
            self.cluster.run_for(self.rng.ms(0..500))?;
            self.start(at)?;
        }
        Ok(())
    }

    /// Kills or drains a node, or lets it leave.
    fn stop(&mut self, node: Node) -> turmoil::Result {
        self.progress.hosts.borrow_mut().retain(|host| *host != node.host);
        match self.rng.below(4) {
            0 => self.cluster.drain(node.host, WITHIN)?,
            1 => self.cluster.end(node.host, DrainState::LeaveRequested, WITHIN)?,
            _ => self.cluster.kill(node.host),
        }
        // The peers notice that its connections have closed.
        self.cluster.run_for(self.rng.ms(50..500))
    }

    fn start(&mut self, at: usize) -> turmoil::Result {
        self.start_with(at, self.has_seeds)
    }

    fn start_with(&mut self, at: usize, has_seeds: bool) -> turmoil::Result {
        let Node { host, name, disk } = self.nodes[at];
        let name = format!("m{name}");
        let mut config = host::config(&Plan::default(), host, &self.cluster)?;
        config.node.name = Config::for_test(&name).node.name;
        config.node.data_dir = Some(self.cluster.disks.create(&disk.to_string())?);
        config.security.access = Some(crate::rules::clients::access()?);
        config.cluster.seeds.clear();
        if has_seeds {
            config.cluster.seeds = self.nodes.iter().map(|node| self.address(*node)).collect();
            config.cluster.expect = NODES;
        }
        self.cluster.shared.local_clients.borrow_mut().remove(&name);
        self.cluster.names[host] = name;
        self.configs.borrow_mut().insert(host, config);
        self.cluster.start(host);
        Ok(())
    }

    fn address(&self, node: Node) -> String {
        format!("{}:{}", self.cluster.addresses[node.host], host::PEER)
    }

    fn join(&mut self, at: usize, member: usize) -> turmoil::Result {
        if self.has_seeds {
            return Ok(());
        }
        let seeds = vec![self.address(self.nodes[member])];
        self.ask(at, async move |node| node.commands().join(seeds).await)??;
        Ok(())
    }

    /// Does what `waxwing wait --members N --converged` does, on any node.
    fn until_converged(&mut self) -> turmoil::Result {
        let (at, members) = (self.rng.below(self.nodes.len()), self.nodes.len());
        self.until(at, "the cluster converges", move |node| {
            let cluster = node.status().report().cluster;
            let has_converged = cluster.members == members && cluster.converged;
            has_converged.then_some(()).ok_or_else(|| format!("{cluster:?}"))
        })?;
        self.progress.hosts.replace(self.nodes.iter().map(|node| node.host).collect());
        self.expect_keys_refused(REVOKED_WITHIN)
    }

    /// Fails if a ready node accepts a key that was revoked at least this long ago.
    fn expect_keys_refused(&mut self, age: Duration) -> turmoil::Result {
        let mut keys = self.progress.revoked.borrow().clone();
        keys.retain(|(at, _)| *at + age <= self.cluster.sim.elapsed());
        for at in 0..self.nodes.len() {
            let keys = keys.clone();
            let accepted = self.ask(at, async move |node| {
                let authenticator = node.broker().authenticator();
                let accepts =
                    |key: &str| authenticator.authenticate("grpc", Some(key.as_bytes()), None);
                let accepted = keys.into_iter().find(|(_, key)| accepts(key).is_ok());
                accepted.filter(|_| node.status().ready().is_ok())
            })?;
            if let Some((revoked, _)) = accepted {
                let (name, now) = (self.nodes[at].name, self.cluster.sim.elapsed());
                return Err(
                    format!("at {now:?}, m{name} accepts a key revoked at {revoked:?}").into()
                );
            }
        }
        Ok(())
    }

    fn until_created(&mut self, at: usize) -> turmoil::Result {
        let (host, before) = (self.nodes[at].host, self.progress.created.borrow().len());
        let hosts = self.progress.hosts.replace(vec![host]);
        let has_more = |_: &Cluster| self.progress.created.borrow().len() > before;
        if !self.cluster.run_until(WITHIN, has_more)? {
            return Err(format!("{} has no quorum", self.cluster.names[host]).into());
        }
        self.progress.hosts.replace(hosts);
        Ok(())
    }

    fn expect_namespaces(&mut self, at: usize) -> turmoil::Result {
        let created = self.progress.created.borrow().clone();
        self.until(at, "a node has all confirmed namespaces", move |node| {
            let state = node.control().state();
            let lost = created.iter().find(|name| state.namespace(name).is_none());
            lost.map_or(Ok(()), |name| Err(format!("{name} is lost")))
        })
    }

    /// Runs until `check` succeeds on a node.
    fn until(
        &mut self,
        at: usize,
        what: &str,
        check: impl Fn(&NodeHandle) -> Result<(), String> + 'static,
    ) -> turmoil::Result {
        let checked = self.ask(at, async move |node| {
            let until = node.clock().now() + WITHIN;
            while check(&node).is_err() && node.clock().now() < until {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            check(&node)
        })?;
        Ok(checked.map_err(|why| format!("not within {WITHIN:?}: {what}: {why}"))?)
    }

    /// Runs `question` on the host of a node, as soon as the node has started.
    fn ask<T: 'static>(
        &mut self,
        at: usize,
        question: impl AsyncFnOnce(NodeHandle) -> T + 'static,
    ) -> turmoil::Result<T> {
        let name = self.cluster.names[self.nodes[at].host].clone();
        let clients = self.cluster.shared.local_clients.clone();
        self.cluster.run_until(WITHIN, |_| clients.borrow().contains_key(&name))?;
        let sender = clients.borrow().get(&name).cloned();
        let answer = Rc::new(RefCell::new(None));
        let slot = answer.clone();
        let client: host::LocalClient = Box::new(move |node| {
            tokio::task::spawn_local(async move { slot.replace(Some(question(node).await)) });
        });
        if sender.is_some_and(|sender| sender.try_send(client).is_ok()) {
            self.cluster.run_until(WITHIN * 2, |_| answer.borrow().is_some())?;
        }
        Ok(answer.take().ok_or_else(|| format!("{name} does not answer"))?)
    }
}
