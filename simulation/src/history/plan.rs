//! The nodes, topics and faults of a simulation with history. They are a pure function of the seed.

use std::time::Duration;

use cluster_tests::rng::Rng;
use waxwing_base::history_rules::{HistoryRules, Keep, PatternHistory};
use waxwing_pubsub::history::copies::OMITTED_AFTER;

/// `limits.history` of the plans that fill it.
pub(super) const SMALL_LIMIT: usize = 1 << 20;
/// 42 such messages fill `SMALL_LIMIT`.
const LARGE_BYTES: usize = 24_000;
/// The rule of the topic `short` keeps this many messages.
pub(super) const SHORT: usize = 5;
/// For how long topics with `latest` keep their earlier values.
pub(super) const VALUE_AGE: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// The rule keeps all messages.
    Log,
    /// Like `Log`, without `store`.
    Unstored,
    Short,
    /// Its messages fill the limit.
    Bulk,
    /// Receives many messages before and after the faults.
    Replayed,
    /// Has `latest`, and changes often.
    Price,
    /// Has `latest`, and one message.
    Device,
}

#[derive(Debug, Clone)]
pub(super) struct TopicPlan {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) is_stored: bool,
    /// Publishers send keys, and repeat their publishes.
    pub(super) has_keys: bool,
    pub(super) bytes: usize,
    /// Whether a limit can evict a message that a client needs.
    pub(super) may_evict: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Fault {
    Kill,
    Drain,
    RollingRestart,
    /// A node's tasks stop, nothing reaches it and nothing leaves it. Then everything arrives.
    Pause,
    /// A node reaches only its clients.
    Isolate,
    OneWay,
    Cut,
    /// A node is killed at the end of another one's pause.
    PauseAndKill,
    PowerCut,
    DrainAll,
    /// One node starts long after a power cut.
    LateNode,
    /// New positions begin to omit the starts that have ended.
    Idle,
    /// After a power cut, the clock of one node is a day off for a while.
    WrongClock,
    /// The same happens to a running node, so the others refuse it.
    ClockJump,
    /// A node's disk takes no further bytes for a while. Then the node is killed.
    FullDisk,
    ReadOnlyDisk,
    /// After a power cut, all nodes start once without rules.
    NoRules,
}

#[derive(Debug, Default)]
pub(super) struct HistoryPlan {
    pub(super) nodes: usize,
    pub(super) zones: usize,
    pub(super) latency_max: Duration,
    pub(super) has_disks: bool,
    /// Number of nodes, from the last one, that have no disk despite `has_disks`.
    pub(super) diskless: usize,
    /// `cluster.expect`.
    pub(super) expect: usize,
    pub(super) has_clock_steps: bool,
    pub(super) has_small_mailboxes: bool,
    pub(super) has_small_limit: bool,
    pub(super) topics: Vec<TopicPlan>,
    /// Each with the time in front of it, and its length.
    pub(super) faults: Vec<(Duration, Fault, Duration)>,
}

impl Kind {
    pub(super) const fn has_value(self) -> bool {
        matches!(self, Self::Price | Self::Device)
    }
}

impl HistoryPlan {
    pub(super) fn of(seed: u64) -> Self {
        use Fault::*;
        const SINGLE: &[Fault] =
            &[Kill, Kill, Kill, Drain, RollingRestart, Pause, Pause, Isolate, OneWay, Cut];
        const MIXED: &[Fault] = &[
            Kill,
            Drain,
            RollingRestart,
            Pause,
            Isolate,
            PauseAndKill,
            PauseAndKill,
            PowerCut,
            PowerCut,
            DrainAll,
            LateNode,
            LateNode,
        ];
        let rng = &mut Rng::new(seed);
        let mut plan = Self {
            nodes: *rng.pick(&[2, 3, 3, 3, 3, 4]),
            zones: *rng.pick(&[1, 1, 2, 3]),
            latency_max: rng.ms(5..40),
            has_disks: true,
            has_small_mailboxes: rng.one_in(3),
            has_small_limit: rng.one_in(4),
            ..Self::default()
        };
        let draw = |all: &[Fault], count, rng: &mut Rng| -> Vec<Fault> {
            (0..rng.within(count)).map(|_| *rng.pick(all)).collect()
        };
        let (mut values, mut is_busy) = (3, true);
        let faults = match seed % 40 {
            0 => {
                (plan.nodes, plan.has_clock_steps, plan.has_small_limit) = (3, true, false);
                (plan.has_disks, is_busy) = (false, false);
                vec![RollingRestart, Kill, Idle, RollingRestart, Drain]
            }
            // Values fill three quarters of the limit, or more than all of it.
            rest @ 1..=3 => {
                (plan.nodes, plan.zones, plan.has_small_limit, is_busy) = (3, 1, true, false);
                values = if rest == 3 { 140 } else { 48 };
                vec![RollingRestart]
            }
            4..=7 => {
                (plan.nodes, plan.has_small_limit) = (1, rng.one_in(2));
                draw(&[PowerCut, DrainAll], 12..37, rng)
            }
            8..=19 => {
                (plan.has_disks, plan.has_clock_steps) = (rng.one_in(2), rng.one_in(2));
                plan.has_small_limit &= plan.has_disks;
                draw(SINGLE, 2..5, rng)
            }
            32..=35 => {
                plan.nodes = *rng.pick(&[2, 3, 3]);
                let slow = [WrongClock, ClockJump, FullDisk, ReadOnlyDisk, NoRules, Kill, PowerCut];
                draw(&slow, 2..4, rng)
            }
            _ => draw(MIXED, 2..4, rng),
        };
        plan.add_topics(values, is_busy);
        for (index, fault) in faults.into_iter().enumerate() {
            // A short pause often finds subscribers that are away since the last fault.
            let is_soon = index > 0 && rng.one_in(2);
            let pause = if is_soon { rng.ms(0..300) } else { rng.ms(500..3_000) };
            let lasts = match fault {
                Pause if rng.one_in(10) => Duration::from_secs(40),
                Pause | Isolate | OneWay => rng.ms(300..10_000),
                Kill | Drain | PauseAndKill => rng.ms(50..6_000),
                LateNode | WrongClock | ClockJump | FullDisk | ReadOnlyDisk | NoRules => {
                    rng.ms(2_000..6_000)
                }
                Idle => VALUE_AGE + OMITTED_AFTER,
                RollingRestart | Cut | PowerCut | DrainAll => rng.ms(50..600),
            };
            plan.faults.push((pause, fault, lasts));
        }
        plan
    }

    /// A plan without faults, whose packets all take the same time. `words` are the first step of a
    /// scenario.
    pub(super) fn of_scenario(words: &[&str]) -> Option<Self> {
        let ["nodes", nodes, ref rest @ ..] = *words else { return None };
        let (nodes, latency_max, mut rest) = (nodes.parse().ok()?, Duration::from_millis(1), rest);
        let mut plan = Self { nodes, zones: 1, latency_max, ..Self::default() };
        let mut is_busy = true;
        while !rest.is_empty() {
            rest = match rest {
                ["with", "disks", rest @ ..] => {
                    plan.has_disks = true;
                    rest
                }
                ["with", "pages", rest @ ..] => {
                    plan.has_small_mailboxes = true;
                    rest
                }
                ["with", disks, "disks", rest @ ..] => {
                    (plan.has_disks, plan.diskless) =
                        (true, nodes.checked_sub(disks.parse().ok()?)?);
                    rest
                }
                ["in", zones, "zones", rest @ ..] => {
                    plan.zones = zones.parse().ok()?;
                    rest
                }
                ["expecting", expect, rest @ ..] => {
                    plan.expect = expect.parse().ok()?;
                    rest
                }
                ["for", "values", rest @ ..] => {
                    is_busy = false;
                    rest
                }
                _ => return None,
            };
        }
        plan.add_topics(0, is_busy);
        Some(plan)
    }

    fn add_topics(&mut self, values: usize, is_busy: bool) {
        let has_large_values = self.has_small_limit && !is_busy;
        let busy = usize::from(is_busy);
        for (kind, count, with_keys) in [
            (Kind::Log, 5 * busy, 2),
            (Kind::Unstored, 2 * busy, 0),
            (Kind::Short, busy, 0),
            (Kind::Bulk, usize::from(is_busy && self.has_small_limit), 0),
            (Kind::Replayed, usize::from(is_busy && self.has_small_mailboxes), 0),
            (Kind::Price, 2 * usize::from(!has_large_values), 1),
            (Kind::Device, values, 0),
        ] {
            let is_large = kind == Kind::Bulk || has_large_values;
            let bytes = if is_large { LARGE_BYTES } else { 8 };
            self.topics.extend((0..count).map(|number| TopicPlan {
                name: format!("{kind:?}:{number}").to_lowercase(),
                kind,
                is_stored: self.has_disks && kind != Kind::Unstored,
                has_keys: number + with_keys >= count,
                bytes,
                may_evict: matches!(kind, Kind::Short | Kind::Bulk)
                    || count * bytes > 2 * SMALL_LIMIT,
            }));
        }
    }

    pub(super) fn rules(&self) -> HistoryRules {
        let rule = |topic: &TopicPlan| {
            let all = Keep { messages: 1_000, latest: false, store: topic.is_stored, ..Keep::MAX };
            let keep = match topic.kind {
                Kind::Short => Keep { messages: SHORT as u32, ..all },
                Kind::Price | Kind::Device => {
                    Keep { messages: 1, age: VALUE_AGE, latest: true, ..all }
                }
                _ => all,
            };
            PatternHistory::keeping(&topic.name, keep)
        };
        HistoryRules::of_default_namespace(&self.topics.iter().map(rule).collect::<Vec<_>>())
    }
}
