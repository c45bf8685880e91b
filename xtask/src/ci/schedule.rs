//! Decides when each step starts.
//!
//! Invariant: the running steps use at most one lane for each processor, and none of them uses the
//! client for Node.js while another one builds it.

use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use super::report::{Outcome, Verdict};
use super::{CiStep, When};

/// Checks with nodes have time limits, so each of them takes a lane, or all of them.
pub(crate) const ALL_LANES: usize = usize::MAX;

/// What a step does with `clients/typescript/dist`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NodeClient {
    Unused,
    Read,
    Built,
}

/// Runs each step as soon as its needs and the running steps allow. Earlier steps come first.
///
/// With `last_start`, slow steps wait for the end of the gate, and none starts after that time.
#[expect(clippy::disallowed_methods, reason = "the clock of a node is not needed here")]
pub(crate) fn schedule(
    steps: &[CiStep],
    lanes: usize,
    last_start: Option<Duration>,
    run: impl Fn(&CiStep) -> Verdict + Sync,
) -> Vec<Outcome> {
    let begin = Instant::now();
    let mut starts: Vec<Option<Duration>> = vec![None; steps.len()];
    let mut outcomes: Vec<Option<Outcome>> = vec![None; steps.len()];
    let (sender, ended) = mpsc::channel();
    thread::scope(|scope| {
        for _ in steps {
            let mut are_lanes_reserved = false;
            let has_pending_gate_steps =
                steps.iter().zip(&outcomes).any(|it| it.0.when == When::Gate && it.1.is_none());
            for (index, step) in steps.iter().enumerate() {
                let last_start = last_start.filter(|_| step.when != When::Gate);
                if last_start.is_some() && has_pending_gate_steps {
                    continue;
                }
                let needs =
                    steps.iter().zip(&outcomes).filter(|it| step.needs.contains(&it.0.name));
                let needs: Option<Vec<_>> = needs.map(|it| it.1.map(|it| it.verdict)).collect();
                let (None, Some(needs)) = (starts[index], needs) else { continue };
                let is_running = |it: &usize| starts[*it].is_some() && outcomes[*it].is_none();
                let mut running = (0..steps.len()).filter(is_running).map(|it| &steps[it]);
                let free = lanes - running.clone().map(|it| it.lanes.min(lanes)).sum::<usize>();
                // Later steps must not keep a step from getting all lanes.
                are_lanes_reserved |= step.lanes.min(lanes) > free;
                if step.lanes > 0 && are_lanes_reserved || running.any(|it| collide(it, step)) {
                    continue;
                }
                let start = *starts[index].insert(begin.elapsed());
                let (sender, run) = (sender.clone(), &run);
                scope.spawn(move || {
                    let verdict = if needs.iter().any(|it| it.blocks_later_steps()) {
                        Verdict::Blocked
                    } else if last_start.is_some_and(|it| start >= it) {
                        Verdict::Late
                    } else {
                        run(step)
                    };
                    sender.send((index, Outcome { verdict, start, end: begin.elapsed() }))
                });
            }
            if let Ok((index, outcome)) = ended.recv() {
                outcomes[index] = Some(outcome);
            }
        }
    });
    outcomes.into_iter().flatten().collect()
}

fn collide(one: &CiStep, other: &CiStep) -> bool {
    let (one, other) = (one.node_client, other.node_client);
    one.max(other) == NodeClient::Built && one.min(other) != NodeClient::Unused
}
