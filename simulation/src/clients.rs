//! Clients of a simulation with many faults at a time: the workload of `cluster_tests`, and clients
//! of the Raft group.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use cluster_tests::leases::{self, LeaseClients};
use cluster_tests::namespaces;
use cluster_tests::rng::Rng;
use cluster_tests::workload::{self, Away, NodeControl, Phase, Profile, Workload};
use tokio::task::JoinSet;

use crate::plan::Action;

pub(crate) const PROFILE: Profile = Profile {
    subscribers_per_node: 1,
    owners_per_node: 1,
    meetings: 1,
    batch: 1,
    confirms: true,
    reads_per_change: 30,
    subscribers_move: false,
    // A node answers a subscribe after `limits.confirm` at the latest.
    marks_within: Duration::from_secs(6),
};
const LATE_MEETINGS: usize = 8;
const HOLDERS: usize = 4;
const LEASES: usize = 3;
const STEP: Duration = Duration::from_millis(1);

/// What `run.rs` shares with the clients.
#[derive(Debug)]
pub(crate) struct Clients {
    pub(crate) workload: Workload,
    /// Kills and starts of nodes that clients request. `run.rs` performs them between two steps.
    pub(crate) requested: RefCell<VecDeque<Action>>,
    /// The nodes have a Raft group, and its clients have not finished `Phase::Quiet`.
    pub(crate) group_is_pending: Cell<bool>,
}

impl Clients {
    /// Runs the workload, and then the scenarios that need a cluster without faults.
    pub(crate) async fn run(self: Rc<Self>, mut rng: Rng) -> turmoil::Result {
        let mut all = JoinSet::new();
        for client in self.workload.clients(&mut rng) {
            all.spawn_local(client);
        }
        if self.group_is_pending.get() {
            all.spawn_local(self.clone().use_group(rng.fork()));
        }
        while let Some(ended) = all.join_next().await {
            ended?;
        }
        workload::meet_without_faults(&self.workload, LATE_MEETINGS, &mut rng).await;
        let away = if rng.one_in(3) { Away::Briefly } else { Away::Long };
        workload::restart(&self.workload, &*self, "restart", away, &mut rng).await;
        Ok(())
    }

    /// Holds leases and creates namespaces.
    async fn use_group(self: Rc<Self>, mut rng: Rng) {
        let workload @ Workload { nodes, recorder, .. } = &self.workload;
        let seed = rng.draw();
        let plan = leases::Plan { operations: u64::MAX, clients: HOLDERS, names: LEASES, seed };
        let holders = LeaseClients::start(nodes.clone(), recorder, &plan, "lease:");
        namespaces::make(nodes, recorder, &mut rng, || workload.phase() >= Phase::Final).await;
        if let Err(error) = holders.finish().await {
            workload.report_problem(format!("leases fail after the faults: {error}"));
        }
        workload.until(Phase::Quiet).await;
        for node in 0..nodes.names.len() {
            if let Err(error) = namespaces::list(nodes, recorder, node).await {
                workload.report_problem(format!("node {node} doesn't list namespaces: {error}"));
            }
        }
        self.group_is_pending.set(false);
    }

    /// Returns the clients that have not finished the phase.
    pub(crate) fn pending(&self) -> Vec<String> {
        let mut pending = self.workload.pending();
        if self.workload.phase() == Phase::Quiet && self.group_is_pending.get() {
            pending.push("the clients of the group".to_owned());
        }
        pending
    }

    /// Requests an action of the simulation and waits until it has happened.
    async fn request(&self, action: Action) {
        self.requested.borrow_mut().push_back(action);
        while !self.requested.borrow().is_empty() {
            tokio::time::sleep(STEP).await;
        }
    }
}

impl NodeControl for Clients {
    async fn kill(&self, node: usize) {
        self.request(Action::Crash(node)).await;
    }

    async fn start(&self, node: usize) {
        self.request(Action::Restart(node)).await;
    }
}
