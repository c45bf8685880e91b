//! Plan of a simulation with history. The plan is a pure function of the seed.

use std::time::Duration;

use cluster_tests::faults::{Choice, Fault, FaultKind};
use cluster_tests::rng::Rng;
use waxwing_pubsub::history::copies::OMITTED_AFTER;

use super::{FIRST_LATEST_SEED, latest};
use crate::plan::Plan;

const FAULTS: &[Choice] = &[
    (5, FaultKind::Kill, |rng| rng.ms(50..12_000)),
    (1, FaultKind::Stop, |rng| rng.ms(300..3_000)),
    (1, FaultKind::Stop, |rng| Duration::from_secs(*rng.pick(&[10, 40]))),
    (1, FaultKind::OneWay, |rng| rng.ms(500..12_000)),
    (1, FaultKind::Cut, |_| Duration::ZERO),
    (2, FaultKind::Drain, |rng| rng.ms(0..5_000)),
    (1, FaultKind::RollingRestart, |_| Duration::ZERO),
];

#[derive(Debug)]
pub(crate) struct RecoveryPlan {
    /// Settings of the nodes. It has no steps.
    pub(crate) settings: Plan,
    /// Faults that follow each other, each with the time in front of it.
    pub(crate) faults: Vec<(Duration, Fault)>,
    /// The topics keep their latest value, and one client checks it.
    pub(crate) has_latest: bool,
}

impl RecoveryPlan {
    pub(crate) fn of(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let nodes = *rng.pick(&[2, 3, 3, 3, 4, 5]);
        let (small_mailboxes, latency_max) = (rng.one_in(3), rng.ms(5..40));
        let settings = Plan { nodes, small_mailboxes, latency_max, ..Plan::default() };
        if seed >= FIRST_LATEST_SEED {
            return Self::with_latest(Plan { nodes: 3, ..settings }, &mut rng);
        }
        let faults = (0..rng.within(2..6)).map(|_| {
            // A short pause often finds subscribers that are away since the last fault.
            let pause = if rng.one_in(2) { rng.ms(0..300) } else { rng.ms(500..5_000) };
            (pause, Fault::choose(FAULTS, rng.pair(nodes), &mut rng))
        });
        Self { settings, faults: faults.collect(), has_latest: false }
    }

    /// Two deployments and a killed node. Before the second deployment, positions begin to omit the
    /// starts that the first one has ended.
    fn with_latest(settings: Plan, rng: &mut Rng) -> Self {
        let deployment = Fault::of_node(FaultKind::RollingRestart, 0);
        let of_any_node = |kind, rng: &mut Rng| Fault::of_node(kind, rng.below(settings.nodes));
        let (first, second) = (rng.ms(4_000..6_000), rng.ms(0..5_000));
        let mut kill = of_any_node(FaultKind::Kill, rng);
        kill.lasts = rng.ms(50..5_000);
        let faults = vec![
            (first, deployment),
            (second, kill),
            (latest::AGE + OMITTED_AFTER, deployment),
            (rng.ms(3_000..6_000), of_any_node(FaultKind::Drain, rng)),
        ];
        Self { settings, faults, has_latest: true }
    }
}
