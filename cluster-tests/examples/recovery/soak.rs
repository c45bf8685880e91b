//! Five nodes are killed, stopped and drained, one at a time. The next fault waits until all
//! messages have a second copy.

use std::time::Duration;

use cluster_tests::cluster::{Cluster, Options};
use cluster_tests::faults::{Choice, Fault, FaultKind, Tally};
use cluster_tests::recovery::{self, Journal, Load, Publisher, Subscriber};
use cluster_tests::rng::Rng;

use crate::verdict::Verdict;
use crate::{rust_client, until_copied};

const NODES: usize = 5;
/// Nodes keep 100 messages of each topic. With these numbers, that covers 20 seconds.
const TOPICS: usize = 80;
const PUBLISHERS: usize = 8;
const EVERY: Duration = Duration::from_millis(20);
const SUBSCRIBERS: usize = 12;
const RUST_CLIENTS: usize = 4;
const TOPICS_EACH: usize = 20;
const FAULTS: &[Choice] = &[
    (2, FaultKind::Kill, |rng| rng.ms(0..12_000)),
    // The others take a silent node for dead after 5 s.
    (1, FaultKind::Stop, |rng| rng.ms(300..12_000)),
    (1, FaultKind::Drain, |rng| rng.ms(0..5_000)),
];
/// Number of faults of each kind in 30 minutes.
const EACH_MIN: u64 = 15;

pub(crate) async fn run(length: Duration, seed: u64) -> Verdict {
    let mut rng = Rng::new(seed);
    let cluster = Cluster::start(NODES, Options::with_flags(&["--development"])).await;
    let journal = Journal::new(cluster.recorder());
    let topics = recovery::topics(TOPICS);
    let mut load = Load::new(cluster.as_nodes(), &journal, rng.fork());
    for number in 0..PUBLISHERS {
        let name = format!("publisher-{number}");
        load.publish(Publisher { name, topics: topics.clone(), burst: 1, every: EVERY });
    }
    for number in 0..SUBSCRIBERS {
        let (name, topics) = (format!("subscriber-{number}"), rng.sample(&topics, TOPICS_EACH));
        load.subscribe(Subscriber { name, topics, stays_ms: 3_000..40_000, away_ms: 0..5_000 });
    }
    let addresses: Vec<String> =
        cluster.nodes().iter().map(|node| node.ports.grpc.to_string()).collect();
    for number in 0..RUST_CLIENTS {
        let (name, topics) = (format!("rust-client-{number}"), rng.sample(&topics, TOPICS_EACH));
        let (addresses, is_over) = (addresses.clone(), load.is_received());
        load.receive(rust_client::run(addresses, name, topics, journal.clone(), is_over));
    }
    let faults = disturb(&cluster, &journal, &mut rng, length).await;
    until_copied(&cluster, &journal).await;
    let mut verdict = Verdict::new("soak", cluster, load.finish().await);
    let minutes = length.as_secs() / 60;
    for kind in FAULTS.iter().map(|(_, kind, _)| kind.name()) {
        let count = faults.get(kind).copied().unwrap_or_default();
        let least = (EACH_MIN * minutes).div_ceil(30);
        if count < least {
            verdict.inconclusive.push(format!("{kind}: {count} of {least}"));
        }
        verdict.figures.insert(kind, count.to_string());
    }
    verdict.figures.insert("minutes", minutes.to_string());
    verdict
}

/// Injects faults for the time `length`. Returns their number by kind.
#[expect(clippy::print_stderr, reason = "shows the progress")]
async fn disturb(cluster: &Cluster, journal: &Journal, rng: &mut Rng, length: Duration) -> Tally {
    let clock = cluster.clock();
    let start = clock.now();
    let mut faults = Tally::new();
    let mut minutes = 0;
    while clock.now().since(start) < length {
        tokio::time::sleep(rng.ms(500..5_000)).await;
        until_copied(cluster, journal).await;
        let fault = Fault::choose(FAULTS, rng.pair(NODES), rng);
        *faults.entry(fault.kind.name()).or_default() += 1;
        let is_stop = fault.kind == FaultKind::Stop;
        let stop = is_stop.then(|| journal.stopped(&cluster.node(fault.node).name));
        if let Err(why) = fault.inject(cluster, cluster.recorder(), rng).await {
            journal.problem(why);
            break;
        }
        stop.into_iter().for_each(|stop| journal.continued(stop));
        if clock.now().since(start).as_secs() / 60 > minutes {
            minutes = clock.now().since(start).as_secs() / 60;
            let report = journal.check();
            let unexcused = report.not_recovered.iter().filter(|one| one.excuse.is_none()).count();
            eprintln!(
                "{minutes} min: {} faults, {} confirmed messages, {} repeated, {} out of order, {} returns, {unexcused} not recovered without an excuse",
                faults.values().sum::<u64>(),
                report.confirmed,
                report.repeated.count,
                report.disordered.count,
                report.recovered,
            );
        }
    }
    faults
}
