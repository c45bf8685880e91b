//! Subscribers of topics with history miss no confirmed message, whatever happens to one node at a
//! time. `cargo xtask soak recovery` does the same for longer and with more clients.

use std::time::Duration;

use cluster_tests::client::TIMEOUT;
use cluster_tests::cluster::{Cluster, FORM_TIMEOUT, Options};
use cluster_tests::recovery::{Journal, Load, PREFIX, Publisher, Report, Subscriber};
use cluster_tests::rng::Rng;
use nix::sys::signal::Signal;
use waxwing_proto::v1::{Confirm, PublishRequest};

const NODES: usize = 3;
/// Nodes keep 100 messages of each topic. With these numbers, that covers 30 seconds.
const TOPICS: usize = 20;
const PUBLISHERS: usize = 3;
const SUBSCRIBERS: usize = 8;
const TOPICS_EACH: usize = 10;

struct Run {
    cluster: Cluster,
    journal: Journal,
    load: Load,
}

impl Run {
    async fn start() -> Self {
        let cluster = Cluster::start(NODES, Options::with_flags(&["--development"])).await;
        let journal = Journal::new(cluster.recorder());
        let mut load = Load::new(cluster.as_nodes(), &journal, Rng::new(1));
        let topics: Vec<String> = (0..TOPICS).map(|topic| format!("{PREFIX}{topic}")).collect();
        for number in 0..PUBLISHERS {
            let (name, topics) = (format!("publisher-{number}"), topics.clone());
            load.publish(Publisher { name, topics, burst: 2, every: Duration::from_millis(100) });
        }
        for number in 0..SUBSCRIBERS {
            let first = number * TOPICS_EACH / 2 % (TOPICS - TOPICS_EACH + 1);
            let topics = topics[first..first + TOPICS_EACH].to_vec();
            let name = format!("subscriber-{number}");
            load.subscribe(Subscriber { name, topics, stays_ms: 500..4_000, away_ms: 0..1_000 });
        }
        Self { cluster, journal, load }
    }

    /// Waits until the death of any node loses nothing.
    async fn copied(&self) {
        self.publish_more().await;
        self.cluster.history_copied(FORM_TIMEOUT).await.expect("all messages are copied");
    }

    /// Waits for further confirmed messages.
    async fn publish_more(&self) {
        let before = self.journal.confirmed();
        let published = async || {
            let more = self.journal.confirmed() - before;
            (more >= 50).then_some(()).ok_or_else(|| format!("{more} messages"))
        };
        self.cluster.eventually("50 messages are confirmed", TIMEOUT * 2, published).await;
    }

    async fn finish(self) -> Report {
        self.copied().await;
        let report = self.load.finish().await;
        assert!(report.is_good(), "{report}");
        assert!(report.recovered > 0, "no subscriber has returned: {report}");
        report
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_node_loses_no_confirmed_message() {
    let run = Run::start().await;
    for node in 0..2 {
        run.copied().await;
        run.cluster.kill9(node);
        run.publish_more().await;
        run.cluster.restart(node);
    }
    let report = run.finish().await;
    assert!(report.not_recovered.is_empty(), "{report}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rolling_restart_recovers_every_subscriber() {
    let run = Run::start().await;
    for at in 0..NODES {
        run.copied().await;
        let node = run.cluster.node(at);
        node.signal(Signal::SIGTERM);
        let (status, _) = node.exit(Duration::from_secs(40)).await.expect("the node drains");
        assert!(status.success(), "{status}");
        run.cluster.restart(at);
    }
    let report = run.finish().await;
    assert!(report.not_recovered.is_empty(), "{report}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn silent_node_that_returns_repeats_nothing() {
    let run = Run::start().await;
    run.copied().await;
    let (silent, other) = (run.cluster.node(0), run.cluster.node(1));
    let stop = run.journal.stopped(&silent.name);
    run.cluster.sigstop(0);
    let is_lost = async || {
        let status = other.status().await.map_err(|error| format!("{error:#}"))?;
        let is_ready = status.ready().contains(&silent.name);
        (!is_ready).then_some(()).ok_or_else(|| format!("{:?}", status.members()))
    };
    run.cluster.eventually("the others take it for dead", TIMEOUT * 2, is_lost).await;
    run.publish_more().await;
    run.cluster.sigcont(0);
    run.journal.continued(stop);
    run.finish().await;
}

/// Starts nodes that forget each other soon. Each has one confirmed message in a topic of its own.
async fn forgetful_cluster() -> Cluster {
    let options = Options::with_flags(&["--development", "--cluster-forget-after", "3s"]);
    let cluster = Cluster::start(NODES, Options { proxied: true, ..options }).await;
    for node in 0..NODES {
        let (topic, confirm) = (format!("{PREFIX}{node}"), Confirm::Cluster.into());
        let request = PublishRequest { topic, text: "kept".into(), confirm, ..Default::default() };
        let mut client = cluster.client(node, "publisher").await;
        client.publish_request(request).await.expect("the node accepts the message");
    }
    cluster.history_copied(FORM_TIMEOUT).await.expect("all messages are copied");
    cluster
}

async fn until_members(cluster: &Cluster, node: usize, count: usize) {
    let has_forgotten = async || {
        let members = cluster.status(node).await.members();
        (members.len() == count).then_some(()).ok_or_else(|| format!("{members:?}"))
    };
    cluster.eventually("the node forgets the others", TIMEOUT * 2, has_forgotten).await;
}

/// Waits until all nodes are members again. Returns the nodes whose messages are kept.
async fn kept_after_return(cluster: &Cluster) -> Vec<usize> {
    cluster.eventually_all_see("all nodes are back", TIMEOUT * 3, &cluster.names()).await;
    let mut kept = Vec::new();
    for node in 0..NODES {
        let output = cluster.cli(0, &["history", &format!("{PREFIX}{node}")]).await;
        kept.extend(output.stdout.contains("kept").then_some(node));
    }
    kept
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forgotten_node_brings_no_deleted_message_back() {
    let cluster = forgetful_cluster().await;
    cluster.sigstop(0);
    until_members(&cluster, 1, NODES - 1).await;
    cluster.cli(1, &["history", "delete", &format!("{PREFIX}0")]).await;
    cluster.sigcont(0);
    assert_eq!(kept_after_return(&cluster).await, [1, 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_side_against_a_majority_drops_history() {
    // The number of members on each node's side, and the nodes whose messages remain.
    let cases: [([usize; NODES], &[usize]); 2] = [([1, 2, 2], &[1, 2]), ([1, 1, 1], &[0, 1, 2])];
    let run = async |(sides, expected): ([usize; NODES], &[usize])| {
        let cluster = forgetful_cluster().await;
        for alone in (0..NODES).filter(|node| sides[*node] == 1) {
            cluster.mesh().of_node(alone).for_each(|proxy| proxy.cut());
        }
        for (node, members) in sides.into_iter().enumerate() {
            until_members(&cluster, node, members).await;
        }
        cluster.mesh().all().for_each(|proxy| proxy.heal());
        assert_eq!(kept_after_return(&cluster).await, expected, "{sides:?}");
    };
    for case in cases {
        run(case).await;
    }
}
