//! The checker of progress. A client of each node repeats each kind of request until it succeeds.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context as _;
use cluster_tests::connector::Nodes;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use waxwing_proto::v1;
use waxwing_proto::v1::control_client::ControlClient;
use waxwing_proto::v1::pub_sub_client::PubSubClient;

use crate::host;

const TOPIC: &str = "history:probes";
const LEASE_TTL: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Longer than any node takes for an answer.
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Request {
    /// Raft decides who gets a lease.
    Lease,
    /// A message gets a second copy, and reaches all healthy nodes.
    Publish,
    /// A new subscriber requests earlier messages.
    Join,
}

#[derive(Debug)]
pub(super) struct Probes {
    pub(super) healthy: RefCell<Vec<usize>>,
    bound: Duration,
    /// Since when each request has waited for its success, and its last error.
    waiting: RefCell<BTreeMap<(usize, Request), (Duration, String)>>,
    /// Until when the last holder of the lease may rely on it.
    held_until: Cell<Duration>,
    has_two_holders: Cell<bool>,
}

impl Probes {
    pub(super) fn new(round_trip: Duration, has_loss: bool) -> Self {
        // In one data centre, the bound is below each time limit of a node.
        let base = Duration::from_millis(if has_loss { 2_000 } else { 700 });
        Self {
            healthy: RefCell::default(),
            bound: base + round_trip * 14,
            waiting: RefCell::default(),
            held_until: Cell::default(),
            has_two_holders: Cell::default(),
        }
    }

    /// Fails if a healthy node's request has waited too long. The time before `from` is free.
    pub(super) fn check(&self, from: Duration, now: Duration) -> Result<(), String> {
        if self.has_two_holders.get() {
            return Err("a lease has two holders".to_owned());
        }
        for ((node, request), (since, error)) in &*self.waiting.borrow() {
            if self.healthy.borrow().contains(node) && now > from.max(*since) + self.bound {
                let name = host::name(*node);
                return Err(format!("{request:?} on {name} has waited since {since:?} ({error})"));
            }
        }
        Ok(())
    }

    pub(super) async fn run(self: Rc<Self>, nodes: Nodes) {
        let mut all = JoinSet::new();
        for node in 0..nodes.names.len() {
            all.spawn_local(listen(nodes.clone(), node));
            for request in [Request::Lease, Request::Publish, Request::Join] {
                all.spawn_local(self.clone().repeat(nodes.clone(), node, request));
            }
        }
        all.join_all().await;
    }

    async fn repeat(self: Rc<Self>, nodes: Nodes, node: usize, request: Request) {
        loop {
            let (since, mut error) = (now(), String::new());
            loop {
                self.waiting.borrow_mut().insert((node, request), (since, error));
                error = match timeout(ANSWERED_WITHIN, self.send(&nodes, node, request)).await {
                    Ok(Ok(())) => break,
                    Ok(Err(error)) => error.to_string(),
                    Err(error) => error.to_string(),
                };
                sleep(RETRY_DELAY).await;
            }
            self.waiting.borrow_mut().remove(&(node, request));
            sleep(PAUSE).await;
        }
    }

    async fn send(&self, nodes: &Nodes, node: usize, request: Request) -> anyhow::Result<()> {
        let (channel, sent) = (nodes.connector.connect(node).await?, now());
        match request {
            Request::Lease => {
                let mut control = ControlClient::new(channel);
                let lease = |name: String| {
                    let ttl = LEASE_TTL.try_into().ok();
                    v1::AcquireLeaseRequest { name, ttl, ..Default::default() }
                };
                // A node can refuse a held lease from its own copy, so only a new one shows
                // progress.
                let (mut other, own) = (control.clone(), format!("{node}-{}", sent.as_millis()));
                let shared = async {
                    let answer = other.acquire_lease(lease("shared".to_owned())).await;
                    if answer.is_ok_and(|it| it.get_ref().granted) && now() < sent + LEASE_TTL {
                        let is_held = now() < self.held_until.replace(sent + LEASE_TTL);
                        self.has_two_holders.set(self.has_two_holders.get() || is_held);
                    }
                };
                let (answer, ()) = tokio::join!(control.acquire_lease(lease(own)), shared);
                anyhow::ensure!(answer?.get_ref().granted, "not granted");
            }
            Request::Publish => {
                let (topic, confirm) = (TOPIC.to_owned(), v1::Confirm::Cluster.into());
                let publish = v1::PublishRequest { topic, confirm, ..Default::default() };
                let answer = PubSubClient::new(channel).publish(publish).await?.into_inner();
                let has_all = answer.members as usize >= self.healthy.borrow().len();
                anyhow::ensure!(answer.copies == 2 && has_all, "{answer:?}");
            }
            Request::Join => {
                let new = format!("history:{node}-{}", sent.as_millis());
                let topics = vec![TOPIC.to_owned(), new];
                let since = topics.iter().map(|topic| (topic.clone(), "5".to_owned())).collect();
                let join = v1::SubscribeRequest { topics, since, ..Default::default() };
                let mut frames = PubSubClient::new(channel).subscribe(join).await?.into_inner();
                let is_batch = |it: &v1::Event| matches!(it.kind, Some(v1::event::Kind::Batch(_)));
                while !frames.message().await?.context("ended")?.events.iter().any(is_batch) {}
            }
        }
        Ok(())
    }
}

/// Keeps a subscriber on the node, so that each publish has to reach it.
async fn listen(nodes: Nodes, node: usize) {
    loop {
        let join = v1::SubscribeRequest { topics: vec![TOPIC.to_owned()], ..Default::default() };
        if let Ok(channel) = nodes.connector.connect(node).await
            && let Ok(mut frames) = PubSubClient::new(channel).subscribe(join).await
        {
            while let Ok(Some(_)) = frames.get_mut().message().await {}
        }
        sleep(RETRY_DELAY).await;
    }
}

fn now() -> Duration {
    turmoil::sim_elapsed().unwrap_or_default()
}
