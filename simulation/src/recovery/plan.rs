//! Plan of a simulation with history. The plan is a pure function of the seed.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_tests::rng::Rng;
use waxwing::pubsub::history::copies::OMITTED_AFTER;

use super::{FIRST_LATEST_SEED, latest};
use crate::plan::{Mode, Plan};

#[derive(Debug)]
pub(crate) struct RecoveryPlan {
    /// Settings of the nodes. It has no steps.
    pub(crate) settings: Plan,
    /// Faults that follow each other, each with the time in front of it.
    pub(crate) faults: Vec<(Duration, Fault)>,
    /// The topics keep their latest value, and one client checks it.
    pub(crate) has_latest: bool,
}

/// A fault. The numbers are those of nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The process is killed, and starts again after this time.
    Kill(usize, Duration),
    /// Nothing reaches the node and nothing leaves it, as if its process were stopped. Then
    /// everything arrives.
    Stop(usize, Duration),
    /// Nothing arrives from the first node at the second.
    OneWay(usize, usize, Duration),
    /// The connections between the nodes break. They can connect again at once.
    Cut(usize, usize),
    /// The node drains, and starts again after this time.
    Drain(usize, Duration),
    /// All nodes drain and start again, one after another.
    RollingRestart,
}

impl RecoveryPlan {
    pub(crate) fn of(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let nodes = *rng.pick(&[2, 3, 3, 3, 4, 5]);
        let settings = Plan {
            mode: Mode::Safety,
            nodes,
            core: BTreeSet::new(),
            small_windows: false,
            small_mailboxes: rng.one_in(3),
            loss_percent: 0,
            twice_percent: 0,
            latency_max: rng.ms(5..40),
            interest_differs: false,
            group: false,
            steps: Vec::new(),
        };
        if seed >= FIRST_LATEST_SEED {
            return Self::with_latest(Plan { nodes: 3, ..settings }, &mut rng);
        }
        let faults = (0..rng.within(2..6)).map(|_| {
            // A short pause often finds subscribers that are away since the last fault.
            let pause = if rng.one_in(2) { rng.ms(0..300) } else { rng.ms(500..5_000) };
            (pause, Fault::of(&mut rng, nodes))
        });
        Self { settings, faults: faults.collect(), has_latest: false }
    }

    /// Two deployments and a killed node. Before the second deployment, positions begin to omit the
    /// starts that the first one has ended.
    fn with_latest(settings: Plan, rng: &mut Rng) -> Self {
        let faults = vec![
            (rng.ms(4_000..6_000), Fault::RollingRestart),
            (rng.ms(0..5_000), Fault::Kill(rng.below(settings.nodes), rng.ms(50..5_000))),
            (latest::AGE + OMITTED_AFTER, Fault::RollingRestart),
            (rng.ms(3_000..6_000), Fault::Drain(rng.below(settings.nodes), Duration::ZERO)),
        ];
        Self { settings, faults, has_latest: true }
    }
}

impl Fault {
    fn of(rng: &mut Rng, nodes: usize) -> Self {
        let a = rng.below(nodes);
        let b = (a + rng.within(1..nodes)) % nodes;
        match rng.below(12) {
            0..=4 => Self::Kill(a, rng.ms(50..12_000)),
            5 => Self::Stop(a, rng.ms(300..3_000)),
            6 => Self::Stop(a, *rng.pick(&[Duration::from_secs(10), Duration::from_secs(40)])),
            7 => Self::OneWay(a, b, rng.ms(500..12_000)),
            8 => Self::Cut(a, b),
            9..=10 => Self::Drain(a, rng.ms(0..5_000)),
            _ => Self::RollingRestart,
        }
    }

    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self::Kill(..) => "crash",
            Self::Stop(..) => "stop",
            Self::OneWay(..) => "one_way",
            Self::Cut(..) => "cut",
            Self::Drain(..) => "drain",
            Self::RollingRestart => "rolling_restart",
        }
    }
}
