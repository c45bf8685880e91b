//! Plan of a simulation: its size, settings and faults. The plan is a pure function of the seed.

use std::time::Duration;

use cluster_tests::rng::Rng;

/// Time of the first fault. The cluster has formed by then.
pub(crate) const FAULTS_FROM: Duration = Duration::from_secs(4);
const FAULTS_FOR_MS: usize = 16_000;
/// Time by which all faults have ended.
pub(crate) const FAULTS_UNTIL: Duration = Duration::from_secs(22);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Mode {
    /// All faults end. Then the cluster must work as before the faults.
    #[default]
    Safety,
    /// The faults of a minority continue at first, and the majority must work without it.
    Liveness,
}

#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) mode: Mode,
    pub(crate) nodes: usize,
    /// Majority of the nodes, which must work in liveness mode while the others have faults.
    pub(crate) core: Vec<usize>,
    pub(crate) small_windows: bool,
    pub(crate) small_mailboxes: bool,
    pub(crate) loss_percent: usize,
    pub(crate) twice_percent: usize,
    pub(crate) latency_max: Duration,
    /// Nodes store a wrong digest of a peer's first interest snapshot and have to request another.
    pub(crate) interest_differs: bool,
    /// The nodes bootstrap a Raft group, and clients use leases and namespaces.
    pub(crate) group: bool,
    pub(crate) steps: Vec<PlanStep>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PlanStep {
    pub(crate) at: Duration,
    pub(crate) action: Action,
}

/// Start or end of a fault. The numbers are those of nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Action {
    /// Every connection between the nodes breaks. They can connect again at once.
    Cut(usize, usize),
    /// Like `Cut`, but only the first node notices. The second node keeps reading until a newer
    /// link replaces this one or this one times out.
    HalfOpen(usize, usize),
    Partition(usize, usize),
    Heal(usize, usize),
    /// A partition that stops only the data from the first node to the second.
    PartitionOneWay(usize, usize),
    HealOneWay(usize, usize),
    /// Sent data waits until the release and then arrives in a burst.
    Hold(usize, usize),
    Release(usize, usize),
    Slow(usize, usize, Duration),
    Crash(usize),
    Restart(usize),
}

impl Plan {
    pub(crate) fn of(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let nodes = *rng.pick(&[2, 3, 3, 3, 4, 5]);
        let mode = if nodes > 2 && rng.one_in(4) { Mode::Liveness } else { Mode::Safety };
        let mut core = rng.sample(&Vec::from_iter(0..nodes), nodes / 2 + 1);
        core.sort_unstable();
        let (loss_percent, twice_percent) =
            if rng.one_in(3) { (rng.below(20), rng.below(20)) } else { (0, 0) };
        let mut plan = Self {
            mode,
            nodes,
            core,
            small_windows: rng.one_in(3),
            small_mailboxes: rng.one_in(5),
            loss_percent,
            twice_percent,
            latency_max: rng.ms(5..60),
            ..Self::default()
        };
        for _ in 0..rng.within(3..12) {
            plan.add_fault(&mut rng);
        }
        plan.steps.sort_by_key(|step| step.at);
        plan.interest_differs = rng.one_in(10);
        plan.group = rng.one_in(3);
        plan
    }

    fn add_fault(&mut self, rng: &mut Rng) {
        let from = FAULTS_FROM + rng.ms(0..FAULTS_FOR_MS);
        // Most faults are short. Some last longer than every timeout that detects them.
        let duration = if rng.one_in(3) { rng.ms(2_000..9_000) } else { rng.ms(30..1_500) };
        let until = (from + duration).min(FAULTS_UNTIL);
        let [a, b] = rng.pair(self.nodes);
        match rng.below(10) {
            0..=2 => {
                let mut at = from;
                for _ in 0..rng.within(1..8) {
                    // The time decides. A random number would change the later faults of each seed.
                    let half = at.as_millis().is_multiple_of(3);
                    let cut = if half { Action::HalfOpen(a, b) } else { Action::Cut(a, b) };
                    self.step(at, cut);
                    at = (at + rng.ms(20..900)).min(FAULTS_UNTIL);
                }
            }
            3 => self.during(from, until, Action::Partition(a, b), Action::Heal(a, b)),
            4 => self.isolate_swizzled(rng, from, until, a),
            5 => self.during(from, until, Action::PartitionOneWay(a, b), Action::HealOneWay(a, b)),
            6 => self.during(from, until, Action::Hold(a, b), Action::Release(a, b)),
            7 => {
                // Some links stall. Their data arrives long after a new link has replaced them.
                let (slow, until) = if rng.one_in(3) {
                    (rng.ms(5_000..9_000), from + rng.ms(50..500))
                } else {
                    (rng.ms(50..700), until)
                };
                let normal = self.latency_max;
                self.during(from, until, Action::Slow(a, b, slow), Action::Slow(a, b, normal));
            }
            _ => self.during(from, until, Action::Crash(a), Action::Restart(a)),
        }
    }

    /// Partitions a node from one peer after another. The partitions end in a different order.
    fn isolate_swizzled(&mut self, rng: &mut Rng, from: Duration, until: Duration, a: usize) {
        let mut others: Vec<usize> = (0..self.nodes).filter(|other| *other != a).collect();
        for (i, other) in others.iter().enumerate() {
            self.step(from + Duration::from_millis(200) * i as u32, Action::Partition(a, *other));
        }
        rng.shuffle(&mut others);
        for (i, other) in others.iter().enumerate() {
            let at = until + Duration::from_millis(200) * i as u32;
            self.step(at, Action::Heal(a, *other));
        }
    }

    fn during(&mut self, from: Duration, until: Duration, begin: Action, end: Action) {
        self.step(from, begin);
        self.step(until, end);
    }

    fn step(&mut self, at: Duration, action: Action) {
        self.steps.push(PlanStep { at, action });
    }
}

impl Action {
    /// Nodes that the fault affects.
    pub(crate) fn nodes(&self) -> Vec<usize> {
        match *self {
            Self::Cut(a, b)
            | Self::HalfOpen(a, b)
            | Self::Partition(a, b)
            | Self::Heal(a, b)
            | Self::PartitionOneWay(a, b)
            | Self::HealOneWay(a, b)
            | Self::Hold(a, b)
            | Self::Release(a, b)
            | Self::Slow(a, b, _) => vec![a, b],
            Self::Crash(a) | Self::Restart(a) => vec![a],
        }
    }

    pub(crate) const fn kind(&self) -> &'static str {
        match self {
            Self::Cut(..) => "cut",
            Self::HalfOpen(..) => "half-open",
            Self::Partition(..) => "partition",
            Self::PartitionOneWay(..) => "one-way cut",
            Self::Hold(..) => "hold",
            Self::Slow(..) => "slow",
            Self::Crash(_) => "kill",
            Self::Heal(..) | Self::HealOneWay(..) | Self::Release(..) | Self::Restart(_) => "end",
        }
    }
}
