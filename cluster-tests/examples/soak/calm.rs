//! Runs the scenarios of `cluster_tests::meetings` and `cluster_tests::restarts` in a soak.

use std::time::Duration;

use cluster_tests::meetings::meet;
use cluster_tests::restarts::{Away, NodeControl, restart};
use cluster_tests::rng::Rng;
use cluster_tests::rooms::TestEnvironment as _;
use cluster_tests::wait;

use crate::load::Round;
use crate::testbed::NODES;

const MEETINGS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(200);
const CONVERGED_WITHIN: Duration = Duration::from_secs(60);

/// Runs meetings one after another, until the faults end.
pub(crate) async fn meet_during_faults(round: Round, i: u32, mut rng: Rng) {
    let mut number = 0;
    while !round.is_over() {
        let name = format!("early{}-{i}-{number}", round.number);
        // A fault may end the sessions. The history shows how far the meeting got.
        let _ = meet(&round, &name, pair(&mut rng), &mut rng).await;
        number += 1;
        tokio::time::sleep(PAUSE).await;
    }
}

/// Runs the scenarios after all faults of the round have ended. So the checkers accept no loss and
/// no wrong list.
pub(crate) async fn run(round: &Round, rng: &mut Rng) {
    for number in 0..MEETINGS {
        let name = format!("late{}-{number}", round.number);
        if let Err(error) = meet(round, &name, pair(rng), rng).await {
            round.report_problem(format!("{name} failed without a fault: {error}"));
        }
    }
    for away in [Away::Briefly, Away::Long] {
        let name = format!("restart{}-{away:?}", round.number).to_lowercase();
        if let Err(error) = restart(round, &name, away, rng).await {
            round.report_problem(format!("clients failed during {name}: {error}"));
        }
        let clock = round.recorder.clock();
        let converging =
            wait::poll(clock, CONVERGED_WITHIN, async || round.testbed.converged().await);
        if let Err(why) = converging.await {
            round.report_problem(format!("not converged after {name}: {why}"));
        }
    }
}

fn pair(rng: &mut Rng) -> [usize; 2] {
    let one = rng.below(NODES);
    [one, (one + rng.within(1..NODES)) % NODES]
}

impl NodeControl for Round {
    async fn kill(&self, node: usize) {
        let name = self.node_name(node);
        self.recorder.fault_of(&format!("kill {name}"), true, vec![name], true);
        self.testbed.cluster().kill9(node);
    }

    async fn start(&self, node: usize) {
        let name = self.node_name(node);
        self.recorder.fault_of(&format!("kill {name}"), false, vec![name], true);
        self.testbed.cluster().restart(node);
    }
}
