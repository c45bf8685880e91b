//! Three nodes restart one after another, each with a drain, while clients publish 5,000 messages
//! per second. gRPC clients, the Rust client, phoenix.js and Server-Sent Events must miss nothing.

use std::time::Duration;

use cluster_tests::cluster::Cluster;
use cluster_tests::faults::{Fault, FaultKind};
use cluster_tests::recovery::{self, Journal, Load, Publisher, Subscriber};
use cluster_tests::rng::Rng;

use crate::verdict::Verdict;
use crate::{browsers, rust_client, until_copied, web_options};

const NODES: usize = 3;
const PUBLISHERS: usize = 10;
const EVERY: Duration = Duration::from_millis(20);
/// Nodes keep 100 messages of each topic, so this many cover 10 seconds.
const TOPIC_RATE: usize = 10;
const SUBSCRIBERS: usize = 10;
const RUST_CLIENTS: usize = 4;
/// How long the load runs without a restart, before and after each one.
const PAUSE: Duration = Duration::from_secs(4);

pub(crate) async fn run(rate: usize, seed: u64) -> Verdict {
    let (options, web) = web_options(NODES, &[]);
    let cluster = Cluster::start(NODES, options).await;
    let journal = Journal::new(cluster.recorder());
    let count = (rate / TOPIC_RATE).max(SUBSCRIBERS);
    let topics = recovery::topics(count);
    let mut rng = Rng::new(seed);
    let mut load = Load::new(cluster.as_nodes(), &journal, rng.fork());
    let not_run = browsers::start(&mut load, &journal, &web, count).await.err();
    for (number, topics) in topics.chunks(count.div_ceil(SUBSCRIBERS)).enumerate() {
        let (name, topics) = (format!("subscriber-{number}"), topics.to_vec());
        // They leave only when their node drains.
        let stays_ms = 86_400_000..86_400_001;
        load.subscribe(Subscriber { name, topics, stays_ms, away_ms: 0..200 });
    }
    let addresses: Vec<String> =
        cluster.nodes().iter().map(|node| node.ports.grpc.to_string()).collect();
    for (number, topics) in topics.chunks(count.div_ceil(RUST_CLIENTS)).enumerate() {
        let (name, is_over) = (format!("rust-client-{number}"), load.is_received());
        let (addresses, topics) = (addresses.clone(), topics.to_vec());
        load.receive(rust_client::run(addresses, name, topics, journal.clone(), is_over));
    }
    let bursts = PUBLISHERS * (1_000 / EVERY.as_millis() as usize);
    for number in 0..PUBLISHERS {
        let name = format!("publisher-{number}");
        let burst = rate.div_ceil(bursts);
        load.publish(Publisher { name, topics: topics.clone(), burst, every: EVERY });
    }

    let start = cluster.clock().now();
    for node in 0..NODES {
        pause(&cluster, &journal).await;
        let drain = Fault::of_node(FaultKind::Drain, node);
        if let Err(why) = drain.inject(&cluster, cluster.recorder(), &mut rng).await {
            journal.problem(why);
            break;
        }
    }
    pause(&cluster, &journal).await;
    let took = cluster.clock().now().since(start);
    let reached = journal.confirmed() as f64 / took.as_secs_f64();

    let mut verdict = Verdict::new("restart", cluster, load.finish().await);
    verdict.figures.insert("confirmed messages per second", format!("{reached:.0}"));
    if reached < rate as f64 * 0.9 {
        verdict.inconclusive.push(format!("{reached:.0} messages/s of {rate}"));
    }
    verdict
        .inconclusive
        .extend(not_run.map(|why| format!("phoenix.js and SSE did not run: {why}")));
    if !verdict.report.not_recovered.is_empty() {
        verdict.broken.push("a client was not recovered in a rolling restart".to_owned());
    }
    verdict
}

/// Waits until the cluster is complete, and then for a while.
async fn pause(cluster: &Cluster, journal: &Journal) {
    until_copied(cluster, journal).await;
    tokio::time::sleep(PAUSE).await;
}
