//! The clients of one round: the workload of `cluster_tests`, lease clients, and clients of HTTP
//! and Redis.

use std::time::Duration;

use cluster_tests::faults::{Fault, FaultKind, Testbed as _};
use cluster_tests::history::Recorder;
use cluster_tests::leases::{self, LeaseClients};
use cluster_tests::rng::Rng;
use cluster_tests::wait;
use cluster_tests::workload::{self, Away, NodeControl, Phase, Profile, Workload};
use tokio::task::JoinSet;

use crate::sessionless;
use crate::testbed::{NODES, SURVIVOR, Testbed};

/// Each node's publisher sends about 300 messages per second.
const PROFILE: Profile = Profile {
    subscribers_per_node: 3,
    owners_per_node: 2,
    meetings: 2,
    batch: 30,
    confirms: false,
    reads_per_change: 2_000,
    subscribers_move: true,
    marks_within: Duration::from_secs(40),
};
const LEASES: leases::Plan = leases::Plan { operations: u64::MAX, clients: 10, names: 5, seed: 0 };
const LATE_MEETINGS: usize = 20;
const PHASE_WITHIN: Duration = Duration::from_secs(60);
/// Time after the last fault until the lists are final. Nodes detect suspended nodes, sessions
/// return and lingers end in this time.
const GONE_AFTER: Duration = Duration::from_secs(12);
/// Time in which the marks of the owners reach all nodes.
const SPREAD_WITHIN: Duration = Duration::from_secs(2);

pub(crate) struct Load<'a> {
    testbed: &'a Testbed,
    workload: Workload,
    /// The publishers over HTTP and Redis. They end with the faults.
    publishers: JoinSet<()>,
    others: JoinSet<()>,
    holders: LeaseClients,
}

impl<'a> Load<'a> {
    pub(crate) fn start(
        testbed: &'a Testbed,
        recorder: &Recorder,
        rng: &mut Rng,
        round: u32,
    ) -> Self {
        let nodes = testbed.cluster().as_nodes();
        let workload = Workload::new(nodes.clone(), recorder, PROFILE, &format!("{round}-"));
        let mut others: JoinSet<()> = workload.clients(rng).into_iter().collect();
        let mut publishers = JoinSet::new();
        for node in 0..NODES {
            let (http, redis) = (testbed.cluster().node(node).ports.http, testbed.redis(node));
            publishers.spawn(sessionless::publish_by_http(
                workload.clone(),
                node,
                http,
                rng.fork(),
            ));
            publishers.spawn(sessionless::publish_by_redis(
                workload.clone(),
                node,
                redis,
                rng.fork(),
            ));
            others.spawn(sessionless::subscribe_by_redis(
                workload.clone(),
                node,
                redis,
                rng.fork(),
            ));
        }
        let plan = leases::Plan { seed: rng.draw(), ..LEASES };
        let holders = LeaseClients::start(nodes, recorder, &plan, &format!("lease:{round}-"));
        Self { testbed, workload, publishers, others, holders }
    }

    /// Leads the clients through the phases after the faults. Then runs the scenarios that need a
    /// cluster without faults. Returns the failures of the clients.
    pub(crate) async fn finish(self, rng: &mut Rng) -> Vec<String> {
        let Self { testbed, workload, publishers, others, holders } = self;
        workload.begin(Phase::Settle);
        let gone = tokio::time::sleep(GONE_AFTER);
        if let Err(why) = holders.finish().await {
            workload.report_problem(format!("leases: {why}"));
        }
        join(&workload, publishers).await;
        run_phase(&workload, Phase::Final).await;
        tokio::join!(gone, tokio::time::sleep(SPREAD_WITHIN));
        run_phase(&workload, Phase::Quiet).await;
        workload.begin(Phase::Over);
        join(&workload, others).await;

        workload::meet_without_faults(&workload, LATE_MEETINGS, rng).await;
        let control = Control { testbed, recorder: &workload.recorder };
        for (number, away) in [Away::Briefly, Away::Long].into_iter().enumerate() {
            let name = workload.name("restart", number);
            workload::restart(&workload, &control, &name, away, rng).await;
            if let Err(why) = testbed.until_converged().await {
                workload.report_problem(format!("after {name}: {why}"));
            }
        }
        workload.problems()
    }
}

async fn run_phase(workload: &Workload, phase: Phase) {
    workload.begin(phase);
    let finished = async || match &workload.pending()[..] {
        [] => Ok(()),
        pending => Err(format!("{pending:?} didn't finish phase {phase:?} in {PHASE_WITHIN:?}")),
    };
    if let Err(why) = wait::poll(workload.recorder.clock(), PHASE_WITHIN, finished).await {
        workload.report_problem(why);
    }
}

async fn join(workload: &Workload, mut clients: JoinSet<()>) {
    while let Some(ended) = clients.join_next().await {
        if let Err(error) = ended {
            workload.report_problem(format!("a client failed: {error}"));
        }
    }
}

struct Control<'a> {
    testbed: &'a Testbed,
    recorder: &'a Recorder,
}

impl NodeControl for Control<'_> {
    fn choose(&self, nodes: usize, rng: &mut Rng) -> [usize; 2] {
        let node = rng.other(SURVIVOR, nodes);
        [node, rng.other(node, nodes)]
    }

    async fn kill(&self, node: usize) {
        Fault::of_node(FaultKind::Kill, node).record(self.testbed.cluster(), self.recorder, true);
        self.testbed.cluster().kill9(node);
    }

    async fn start(&self, node: usize) {
        Fault::of_node(FaultKind::Kill, node).record(self.testbed.cluster(), self.recorder, false);
        self.testbed.cluster().restart(node);
    }
}
