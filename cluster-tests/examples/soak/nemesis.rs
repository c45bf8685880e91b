//! Injects random faults, several at a time.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_tests::faults::{self, Choice, Fault, FaultKind, Testbed as _};
use cluster_tests::history::Recorder;
use cluster_tests::rng::Rng;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::testbed::{NODES, SURVIVOR, Testbed};

/// Time between the starts of two faults.
const PAUSE_MS: std::ops::Range<usize> = 750..5_250;

/// Faults for two nodes that are connected directly.
const DIRECT: &[Choice] = &[
    (2, FaultKind::Kill, mostly_short),
    (2, FaultKind::Stop, mostly_short),
    (4, FaultKind::OneWay, mostly_short),
    (2, FaultKind::Cut, mostly_short),
];

/// Faults for two nodes that are connected through proxies.
const PROXIED: &[Choice] = &[
    (2, FaultKind::Kill, mostly_short),
    (2, FaultKind::Stop, mostly_short),
    (1, FaultKind::Cut, mostly_short),
    (1, FaultKind::HalfOpen, mostly_short),
    (1, FaultKind::Delay, mostly_short),
    // Long enough to fill the window of a link.
    (2, FaultKind::Hold, |rng| rng.ms(2_000..9_000)),
    (1, FaultKind::BadDatagrams, mostly_short),
];

fn mostly_short(rng: &mut Rng) -> Duration {
    if rng.one_in(3) { rng.ms(2_500..9_000) } else { rng.ms(50..1_500) }
}

#[derive(Debug, Default, Clone)]
pub(crate) struct Tally {
    pub(crate) by_kind: faults::Tally,
    pub(crate) overlapping: u64,
    pub(crate) detections: Vec<Duration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Node(usize),
    Pair(usize, usize),
}

/// Starts faults for the time `length`, and waits until all have ended.
pub(crate) async fn run(
    testbed: &Testbed,
    recorder: &Recorder,
    mut rng: Rng,
    length: Duration,
) -> Tally {
    let clock = recorder.clock();
    let until = clock.now() + length;
    let mut tally = Tally::default();
    // Nodes and pairs with an active fault.
    let mut busy = BTreeSet::new();
    let mut running = FuturesUnordered::new();
    let mut pause = std::pin::pin!(tokio::time::sleep(rng.ms(PAUSE_MS)));
    loop {
        tokio::select! {
            () = &mut pause, if clock.now() < until => {
                pause.set(tokio::time::sleep(rng.ms(PAUSE_MS)));
                let Some((target, fault)) = choose(testbed, &busy, &mut rng) else { continue };
                tally.overlapping += u64::from(!busy.is_empty());
                *tally.by_kind.entry(fault.kind.name()).or_default() += 1;
                busy.insert(target);
                let injecting = inject(fault, testbed, recorder, rng.fork());
                running.push(async move { (target, injecting.await) });
            }
            Some((target, detected)) = running.next() => {
                busy.remove(&target);
                tally.detections.extend(detected);
            }
            else => return tally,
        }
    }
}

/// Returns `None` if the chosen nodes can't have another fault now.
fn choose(testbed: &Testbed, busy: &BTreeSet<Target>, rng: &mut Rng) -> Option<(Target, Fault)> {
    let [a, b] = rng.pair(NODES);
    let table = if testbed.proxy(a, b).is_some() { PROXIED } else { DIRECT };
    let fault = Fault::choose(table, [a, b], rng);
    // At most two nodes have a fault, so that a majority keeps running.
    let nodes = busy.iter().filter(|busy| matches!(busy, Target::Node(_))).count();
    let target = match fault.kind {
        FaultKind::Kill if a == SURVIVOR => return None,
        FaultKind::Kill | FaultKind::Stop if nodes >= 2 => return None,
        FaultKind::Kill | FaultKind::Stop => Target::Node(a),
        _ => Target::Pair(a.min(b), a.max(b)),
    };
    (!busy.contains(&target)).then_some((target, fault))
}

/// For a kill, returns the time until all other nodes had detected it, if that happened.
async fn inject(
    fault: Fault,
    testbed: &Testbed,
    recorder: &Recorder,
    mut rng: Rng,
) -> Option<Duration> {
    let detecting = async {
        if fault.kind != FaultKind::Kill {
            return None;
        }
        tokio::time::timeout(fault.lasts, detection(testbed, fault.node)).await.ok()
    };
    let (injected, detected) = tokio::join!(fault.inject(testbed, recorder, &mut rng), detecting);
    injected.expect("only a drain can fail");
    detected
}

/// Returns the time until no responding node lists the dead node as ready.
async fn detection(testbed: &Testbed, dead: usize) -> Duration {
    const POLL_INTERVAL: Duration = Duration::from_millis(50);
    let cluster = testbed.cluster();
    let (start, name) = (cluster.clock().now(), &cluster.node(dead).name);
    loop {
        let mut is_listed = Vec::new();
        for node in cluster.nodes().iter().filter(|node| node.name != *name) {
            if let Ok(Ok(status)) = tokio::time::timeout(POLL_INTERVAL * 4, node.status()).await {
                is_listed.push(status.ready().contains(name));
            }
        }
        if !is_listed.is_empty() && !is_listed.contains(&true) {
            return cluster.clock().now().since(start);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
