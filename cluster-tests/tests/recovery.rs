//! Subscribers of topics with history miss no confirmed message, whatever happens to one node at a
//! time. `scripts/recovery.sh` does the same for longer and with more clients.

use std::time::Duration;

use cluster_tests::client::TIMEOUT;
use cluster_tests::cluster::{Cluster, FORM_TIMEOUT, Options};
use cluster_tests::recovery::{Journal, Load, PREFIX, Publisher, Report, Subscriber};
use cluster_tests::rng::Rng;
use nix::sys::signal::Signal;
use waxwing::proto::v1::{Confirm, PublishRequest};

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

/// The deletion names no missing node, because the others have forgotten the paused one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forgotten_node_brings_no_deleted_message_back() {
    let options = Options::with_flags(&["--development", "--cluster-forget-after", "2s"]);
    let cluster = Cluster::start(NODES, options).await;
    let (deleted, other) = (format!("{PREFIX}deleted"), format!("{PREFIX}other"));
    for (node, topic) in [(0, &deleted), (1, &other)] {
        let (topic, text, confirm) = (topic.clone(), "secret".into(), Confirm::Cluster.into());
        let request = PublishRequest { topic, text, confirm, ..PublishRequest::default() };
        let mut client = cluster.client(node, "publisher").await;
        client.publish_request(request).await.expect("the node accepts the message");
    }
    cluster.history_copied(FORM_TIMEOUT).await.expect("all messages are copied");
    cluster.sigstop(0);
    let is_deleted = async || {
        let members = cluster.status(1).await.members().len();
        let output = cluster.cli(1, &["history", "delete", &deleted, "-o", "json"]).await;
        let is_done = members < NODES && output.json()["missing"] == serde_json::json!([]);
        is_done.then_some(()).ok_or_else(|| format!("{members} members, {output:?}"))
    };
    cluster.eventually("the deletion names no missing node", TIMEOUT * 2, is_deleted).await;
    cluster.sigcont(0);
    cluster.eventually_all_see("the node is back", FORM_TIMEOUT, &cluster.names()).await;
    for (topic, is_kept) in [(&deleted, false), (&other, true)] {
        let output = cluster.cli(0, &["history", topic]).await.expect_code(0);
        assert_eq!(output.stdout.contains("secret"), is_kept, "{output:?}");
    }
}
