//! The steps `probe` and `meet` of a scenario. They check the promise of history with `model`, so
//! the scenario need not list what its clients receive.
//!
//! Each node has one subscriber, which returns to it after a restart. The client of each read keeps
//! its position, and subscribes with it when all nodes have met. Deletions repeat until no node is
//! missing.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use cluster_tests::rng::Rng;
use futures_util::future::{join_all, join3};
use tokio::task::spawn_local;
use tokio::time::sleep;

use super::clients::{Clients, Subscriber};
use super::model::{Event, Finding, ReadKind, Trouble, TroubleKind};
use super::{CHECK_INTERVAL, DONE_WITHIN, Simulation};

/// The indexes of `log:1` and `unstored:1`.
const TOPICS: [usize; 2] = [1, 6];
/// The index of `log:2`, whose messages are deleted.
const MODERATED: usize = 2;
/// Nodes that have met exchange their deletions and logs in this time.
const EXCHANGED_WITHIN: std::time::Duration = std::time::Duration::from_secs(3);

#[derive(Default)]
pub(super) struct Probes {
    stopped: BTreeSet<usize>,
    has_subscribers: bool,
    readers: Rc<RefCell<Vec<Subscriber>>>,
    pub(super) counted: Vec<String>,
}

impl Probes {
    /// Notes a step that changes these nodes. Its trouble lasts until the next recovery.
    pub(super) fn note(&mut self, simulation: &mut Simulation, verb: &str, nodes: &[usize]) {
        let is_stop = matches!(verb, "kill" | "drain");
        let kind = match verb {
            _ if is_stop && nodes.len() == simulation.clients.plan.nodes => {
                Some(TroubleKind::Outage)
            }
            _ if is_stop => Some(TroubleKind::Away),
            "cut" | "freeze" => Some(TroubleKind::CutOff),
            "wipe" | "damage" | "rewind" => Some(TroubleKind::LostDisk),
            "purge" => Some(TroubleKind::Purge),
            _ => None,
        };
        if is_stop {
            self.stopped.extend(nodes);
        } else if verb == "start" {
            self.stopped.retain(|it| !nodes.contains(it));
        }
        let is_further = kind.is_some() || verb == "start" && !self.stopped.is_empty();
        let has_open = simulation.troubles.iter().any(|it| *it.time.end() == u64::MAX);
        let several = (is_further && has_open).then_some(TroubleKind::Several);
        let time = simulation.clients.now()..=u64::MAX;
        let trouble = |kind| Trouble { kind, nodes: nodes.to_vec(), time: time.clone() };
        simulation.troubles.extend(kind.into_iter().chain(several).map(trouble));
    }

    pub(super) fn note_recovery(&self, Simulation { troubles, clients, .. }: &mut Simulation) {
        for Trouble { time, .. } in troubles {
            *time = *time.start()..=clients.now().min(*time.end());
        }
    }

    /// Returns when each running node has answered.
    pub(super) fn probe(&mut self, simulation: &mut Simulation) -> turmoil::Result {
        let clients = simulation.clients.clone();
        let running = (0..clients.plan.nodes).filter(|it| !self.stopped.contains(it));
        let running: Vec<usize> = running.collect();
        if !std::mem::replace(&mut self.has_subscribers, true) {
            for node in running.clone() {
                simulation.spawn(stay(
                    clients.clone(),
                    clients.new_subscriber(TOPICS.into()),
                    node,
                ));
            }
            simulation.until("all subscribers have joined", |_| {
                clients.model(TOPICS[0]).streams.values().all(|events| !events.is_empty())
            })?;
        }
        let (readers, rng) = (self.readers.clone(), simulation.rng.fork());
        simulation.call("each running node has answered", async move {
            let pairs = || running.iter().flat_map(|node| TOPICS.map(|topic| (topic, *node)));
            let publish = async |(topic, node)| {
                answered(async || clients.publish_once(topic, node).await).await
            };
            let read = async |(topic, node)| {
                answered(async || clients.read_as_subscriber(topic, node).await).await
            };
            let moderation = moderate(clients.clone(), running.first().copied(), rng);
            let (_, read, ()) =
                join3(join_all(pairs().map(publish)), join_all(pairs().map(read)), moderation)
                    .await;
            readers.borrow_mut().extend(read);
            true
        })
    }

    /// Fails with the blocking findings.
    pub(super) fn meet(&mut self, simulation: &mut Simulation) -> turmoil::Result {
        let clients = simulation.clients.clone();
        let nodes = clients.plan.nodes;
        (0..nodes).for_each(|node| simulation.cluster.set_isolated(node, false));
        std::mem::take(&mut self.stopped).into_iter().for_each(|it| simulation.cluster.start(it));
        simulation.cluster.run_for(CHECK_INTERVAL)?;
        simulation.until_recovered(nodes)?;
        simulation.cluster.run_for(EXCHANGED_WITHIN)?;
        self.note_recovery(simulation);
        clients.disconnect();
        let (readers, returning) = (self.readers.take(), clients.clone());
        simulation.spawn(async move {
            let stay = |(index, reader)| stay(returning.clone(), reader, index % nodes);
            join_all(readers.into_iter().enumerate().map(stay)).await;
        });
        let until = simulation.cluster.sim.elapsed() + DONE_WITHIN;
        simulation.cluster.run_for(CHECK_INTERVAL)?;
        while simulation.cluster.sim.elapsed() < until
            && simulation.judge(|it| it.has_all_arrived()).contains(&false)
        {
            simulation.cluster.run_for(CHECK_INTERVAL)?;
        }
        simulation.call("all nodes have answered the last reads", async move {
            let topics = TOPICS.into_iter().chain([MODERATED]);
            let pairs = topics.flat_map(|topic| (0..nodes).map(move |node| (topic, node)));
            let reads = pairs.map(|(topic, node)| clients.read(topic, node, ReadKind::Final, ""));
            join_all(reads).await.iter().all(Option::is_some)
        })?;
        let (blocking, counted) = Finding::split(simulation.judge(|it| it.findings()).concat());
        self.counted = counted;
        if blocking.is_empty() { Ok(()) } else { Err(blocking.join("\n").into()) }
    }

    /// The reports that subscribers and readers have received.
    pub(super) fn reports(simulation: &Simulation) -> usize {
        let models = simulation.clients.models.borrow();
        let events = models.iter().flat_map(|it| it.streams.values().flatten());
        let reads = models.iter().flat_map(|it| &it.reads).filter(|it| it.kind == ReadKind::Final);
        events.filter(|(_, it)| matches!(it, Event::Loss(_))).count()
            + reads.filter(|it| it.loss.is_some()).count()
    }
}

/// Repeats a request until the node answers. A node that starts refuses it.
async fn answered<T>(request: impl AsyncFn() -> Option<T>) -> T {
    loop {
        if let Some(answer) = request().await {
            return answer;
        }
        sleep(CHECK_INTERVAL / 5).await;
    }
}

/// Subscribes to the node whenever it runs. Never returns.
async fn stay(clients: Rc<Clients>, mut subscriber: Subscriber, node: usize) {
    loop {
        clients.follow(&mut subscriber, node).await;
        sleep(CHECK_INTERVAL / 5).await;
    }
}

/// Begins the deletion of the last probe's message, and publishes the next one.
async fn moderate(clients: Rc<Clients>, node: Option<usize>, mut rng: Rng) {
    let Some(node) = node else { return };
    let last = clients.model(MODERATED).messages.iter().rposition(|it| it.confirmed.is_some());
    if let Some(number) = last {
        let clients = clients.clone();
        spawn_local(async move { clients.delete(MODERATED, Some(number), &mut rng).await });
    }
    answered(async || clients.publish_once(MODERATED, node).await).await;
}
